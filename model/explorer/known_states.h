// The states of a search where messages last that no other one dominates (lasting_search.h): under each key an antichain.
// 32 bytes for each such state and 50 to 100 for each key; a question reads its key's states, which lie side by side, and the
// messages of hardly any but the one that answers it.
#pragma once

#include <cstdint>
#include <vector>

#include "model/explorer/message_sets.h"
#include "model/explorer/own_moves.h"

namespace reel::explorer {

// A state in the names under which it is known.
struct Sighting {
  std::uint64_t key = 0;  // of all that must be equal; not 0
  SetNumber sent = 0;
  Used used;
  std::uint8_t in_contact = 0;  // a bit for each node that is, with its leader
};

class KnownStates {
 public:
  explicit KnownStates(const MessageSets& sets) : sets_(sets), slots_(1024) {}

  // One after the other, with other work in between, these make a question about the key cheap. All such are inlined by force: to
  // GCC 12 a function that only prefetches has no effect, and it drops the calls.
  [[gnu::always_inline]] void prefetch_key(std::uint64_t key) const {
    __builtin_prefetch(&slots_[key & (slots_.size() - 1)]);
  }
  [[gnu::always_inline]] void prefetch_states(std::uint64_t key) const {
    constexpr std::size_t kInLine = 64 / sizeof(Known);
    const std::vector<Known>& states = slots_[place_of(key)].states;
    for (std::size_t i = 0; i < states.size() && i < 4 * kInLine; i += kInLine)
      __builtin_prefetch(&states[i]);
  }

  // Does one of them dominate it, or is it one of them?
  [[nodiscard]] bool covers(const Sighting& sighting);
  // Requires that it is not covered, and a number above all earlier ones. True if it dominates some: those are overtaken.
  bool add(const Sighting& sighting, std::uint32_t number);
  [[nodiscard]] bool is_overtaken(std::uint32_t number) const { return overtaken_[number]; }
  [[nodiscard]] std::size_t bytes() const;

 private:
  struct Known {
    std::uint64_t mark = 0;  // of its messages, and below that Sighting::in_contact
    Used used;
    SetNumber sent = 0;
    std::uint32_t number = 0;
  };
  struct Slot {
    std::uint64_t key = 0;
    std::vector<Known> states;
  };

  Known known_of(const Sighting& sighting) const {
    return {sets_.mark(sighting.sent) << kNodesMax | sighting.in_contact, sighting.used, sighting.sent};
  }
  bool dominates(const Known& one, const Known& other) const;
  // Where the key is, or would be.
  std::size_t place_of(std::uint64_t key) const {
    const std::size_t mask = slots_.size() - 1;
    std::size_t at = key & mask;
    while (slots_[at].key != key && slots_[at].key != 0) at = (at + 1) & mask;
    return at;
  }
  void grow();

  const MessageSets& sets_;
  std::vector<Slot> slots_;  // open addressing, at most two thirds full
  std::size_t keys_ = 0;
  std::size_t room_ = 0;         // for states, under all keys
  std::vector<bool> overtaken_;  // by number
};

}  // namespace reel::explorer
