#include "model/explorer/known_states.h"

#include <algorithm>
#include <utility>

#include "io/ports/assert.h"

namespace reel::explorer {

inline bool KnownStates::dominates(const Known& one, const Known& other) const {
  if ((other.mark & ~one.mark) != 0) return false;
  bool more = false;
  for (std::size_t i = 0; i < kBudgets; ++i) more |= one.used.counts[i] > other.used.counts[i];
  return !more && sets_.includes(one.sent, other.sent);
}

bool KnownStates::covers(const Sighting& sighting) {
  const Known asked = known_of(sighting);
  std::vector<Known>& states = slots_[place_of(sighting.key)].states;
  const auto found =
      std::ranges::find_if(states, [&](const Known& known) { return dominates(known, asked); });
  if (found == states.end()) return false;
  std::iter_swap(states.begin(), found);  // who covered one covers the next, often
  return true;
}

bool KnownStates::add(const Sighting& sighting, std::uint32_t number) {
  REEL_CHECK(sighting.key != 0 && number >= overtaken_.size());
  while (overtaken_.size() <= number) overtaken_.push_back(false);
  if ((keys_ + 1) * 3 > slots_.size() * 2) grow();
  Slot& slot = slots_[place_of(sighting.key)];
  if (std::exchange(slot.key, sighting.key) == 0) ++keys_;
  Known added = known_of(sighting);
  added.number = number;
  const std::size_t overtaken = std::erase_if(slot.states, [&](const Known& known) {
    if (!dominates(added, known)) return false;
    overtaken_[known.number] = true;
    return true;
  });
  room_ -= slot.states.capacity();
  slot.states.push_back(added);
  room_ += slot.states.capacity();
  return overtaken > 0;
}

void KnownStates::grow() {
  for (Slot& slot : std::exchange(slots_, std::vector<Slot>(slots_.size() * 2))) {
    if (slot.key != 0) slots_[place_of(slot.key)] = std::move(slot);
  }
}

std::size_t KnownStates::bytes() const {
  return slots_.size() * sizeof(Slot) + room_ * sizeof(Known) + overtaken_.size() / 8;
}

}  // namespace reel::explorer
