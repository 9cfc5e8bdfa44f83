// Replicas, messages and moves as numbers. Worlds are products of few parts: every replica and every message is kept once,
// and a move is made by the production core the first time, looked up afterwards. So the search copies no core, and a
// state of the world is a handful of integers.
//
// Numbers are given in order of discovery and mean nothing outside of one Steps. Two replicas get the same number exactly
// if their words are equal (by 128 bits of them). O(1) amortised per move; about 2 KiB for each replica, 40 bytes for each
// move that was made.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "model/explorer/bounds.h"
#include "model/explorer/judge.h"
#include "model/explorer/replica.h"

namespace reel::explorer {

// A multiply-xorshift finaliser: every bit of the input reaches every bit of the output.
[[nodiscard]] constexpr std::uint64_t mixed(std::uint64_t word) {
  word = (word ^ (word >> 32)) * 0xd6e8feb86659fd93ull;
  word = (word ^ (word >> 32)) * 0xd6e8feb86659fd93ull;
  return word ^ (word >> 32);
}

using ReplicaNumber = std::uint32_t;
using MessageNumber = std::uint16_t;  // 0: none

// A move as a word, within one Steps: 0 is none.
using MoveCode = std::uint32_t;

// Everything about a replica that the search looks at.
struct ReplicaInfo {
  Facts facts;
  std::uint32_t moves = 0;  // a bit for each kind that it allows, whatever the number
  bool heeds_contact = false;
  std::uint8_t node = 0;        // from 0
  std::uint8_t node_class = 0;  // message_sets.h
  std::uint8_t appends = 0;     // unfinished
  std::uint8_t saves = 0;
  bool may_mark = false;  // a crash may find its commit index persisted higher than before
  bool may_seem_torn = false;
  std::uint16_t damaged = 0;  // a bit for each index
  std::uint16_t may_rots = 0;
  // Of a crash that so many of the unfinished appends survive.
  std::uint32_t torn_max(std::uint32_t surviving) const {
    return surviving == 0 && may_seem_torn ? 1 : std::min(surviving, kTornMax);
  }
  bool is_damaged(std::uint32_t index) const { return (damaged >> index & 1) != 0; }
  bool may_rot(std::uint32_t index) const { return (may_rots >> index & 1) != 0; }
  bool may(MoveKind kind) const { return (moves >> static_cast<unsigned>(kind) & 1) != 0; }
};

struct Transition {
  static constexpr std::uint32_t kUnknown = UINT32_MAX;
  ReplicaNumber next = 0;
  std::uint32_t first_sent = 0;
  std::uint32_t violation = 0;  // 1 + place among the sentences
  std::uint8_t sent = 0;
  bool judged = false;  // something happened that has to be held against the others
  Happening happening;
};
struct SentMessage {
  std::uint8_t to = 0;  // place of the node, from 0
  MessageNumber message = 0;
};

// Open addressing from a word to a number. No entry is ever removed.
class NumberTable {
 public:
  static constexpr std::uint32_t kAbsent = UINT32_MAX;
  NumberTable() : slots_(1024) {}
  std::uint32_t find(std::uint64_t key) const;
  // The key must be absent, and not 0.
  void insert(std::uint64_t key, std::uint32_t number);
  std::size_t bytes() const { return slots_.size() * sizeof(Slot); }

 private:
  struct Slot {
    std::uint64_t key = 0;
    std::uint32_t number = 0;
  };
  std::vector<Slot> slots_;
  std::size_t used_ = 0;
};

// The moves that were made of one replica, likewise. Those of a replica lie together, because they are asked for together.
class MoveTable {
 public:
  static constexpr std::uint32_t kAbsent = UINT32_MAX;
  std::uint32_t find(MoveCode move) const {
    if (slots_.empty()) return kAbsent;
    const std::size_t mask = slots_.size() - 1;
    for (std::size_t at = place(move) & mask;; at = (at + 1) & mask) {
      if (slots_[at].move == move) return slots_[at].number;
      if (slots_[at].move == 0) return kAbsent;
    }
  }
  // The move must be absent, and not 0. Returns the bytes that it took.
  std::size_t insert(MoveCode move, std::uint32_t number);

 private:
  struct Slot {
    MoveCode move = 0;
    std::uint32_t number = 0;
  };
  static std::size_t place(MoveCode move) { return (move * 0x9e3779b97f4a7c15ull) >> 40; }
  std::vector<Slot> slots_;
  std::uint32_t used_ = 0;
};

// What a move does to who makes it, or a message to who gets it.
enum class Effect : std::uint8_t {
  none,
  answered,  // nothing but that
  changes,   // the receiver, and that concerns nobody else
  judged,    // something happens that is held against the others, or breaks a rule
};

// Of messages, and of messages on their links: a search that has so many ends, well before there are no more numbers.
inline constexpr std::size_t kNumbersMax = UINT16_MAX - 4096;

class Steps {
 public:
  // All permutations of the nodes that keep slow disks slow are named; the identity is the first, and unless the bounds are
  // symmetric the only one.
  Steps(const Bounds& bounds, bool skeletons);
  ~Steps();

  std::uint32_t nodes() const { return bounds_.nodes; }
  std::size_t permutations() const { return names_.size(); }
  // What node (from 0) is called (from 0).
  std::uint32_t name_of(std::size_t permutation, std::uint32_t node) const {
    return static_cast<std::uint32_t>(names_[permutation][node].value - 1);
  }
  ReplicaNumber initial(std::uint32_t node);
  const ReplicaInfo& info(ReplicaNumber replica) const { return infos_[replica]; }
  // Two parts of it, for those who ask all the time.
  std::uint8_t node_class(ReplicaNumber replica) const { return briefs_[replica].node_class; }
  bool heeds_contact(ReplicaNumber replica) const { return briefs_[replica].heeds_contact; }
  // Of a replica whose digests are wanted soon.
  [[gnu::always_inline]] void prefetch(ReplicaNumber replica) const {
    __builtin_prefetch((keeps_skeletons_ ? skeletons_ : digests_).data() + replica * names_.size());
  }
  // Of the replica under each permutation: [0, permutations()).
  const std::uint64_t* digests(ReplicaNumber replica) const { return &digests_[replica * names_.size()]; }
  // The same, but for whether it is in contact with its leader. Only if they were asked for.
  const std::uint64_t* skeletons(ReplicaNumber replica) const { return &skeletons_[replica * names_.size()]; }
  std::uint64_t digest(MessageNumber message) const { return message_digests_[message]; }
  const PeerMessage& message(MessageNumber number) const { return *messages_[number]; }
  const Replica& replica(ReplicaNumber number) const { return *replicas_[number]; }

  static MoveCode receive(std::uint32_t from, MessageNumber message) {
    return code(MoveKind::receive, from, message);
  }
  static MoveCode simple(MoveKind kind, std::uint32_t number = 0) { return code(kind, 0, number); }
  static MoveCode crash(std::uint32_t appends, std::uint32_t saves, bool mark, std::uint32_t torn) {
    return code(MoveKind::crash, (mark ? 1u : 0u) | torn << 1, appends << 8 | saves);
  }
  static MoveKind kind_of(MoveCode code) { return static_cast<MoveKind>(code >> 24); }
  Move move_of(MoveCode code) const;
  // Is this that replica, in another copy?
  bool is(ReplicaNumber number, const Replica& replica);

  const Transition& transition(ReplicaNumber replica, MoveCode move) {
    return transitions_[made(replica, move) >> 2];
  }
  std::uint32_t transition_number(ReplicaNumber replica, MoveCode move) { return made(replica, move) >> 2; }
  const Transition& transition(std::uint32_t number) const { return transitions_[number]; }
  // Cheaper than to look at the transition.
  Effect effect(ReplicaNumber replica, MoveCode move) { return static_cast<Effect>(made(replica, move) & 3); }
  const SentMessage* sent(const Transition& transition) const { return &sent_[transition.first_sent]; }
  const SentMessage& sent(std::size_t place) const { return sent_[place]; }
  const std::string& sentence(const Transition& transition) const {
    return sentences_[transition.violation - 1];
  }

  std::size_t replicas() const { return replicas_.size(); }
  std::size_t messages() const { return messages_.size() - 1; }
  std::size_t transitions() const { return transitions_.size(); }
  std::size_t bytes() const;

 private:
  static MoveCode code(MoveKind kind, std::uint32_t from, std::uint32_t rest) {
    return static_cast<MoveCode>(kind) << 24 | from << 20 | rest;
  }
  ReplicaNumber number_of(Replica&& replica);
  MessageNumber number_of(const PeerMessage& message);
  // The place of the transition · 4 + its effect.
  std::uint32_t made(ReplicaNumber replica, MoveCode move) {
    const std::uint32_t known = moves_[replica].find(move);
    return known != MoveTable::kAbsent ? known : make_first(replica, move);
  }
  std::uint32_t make_first(ReplicaNumber replica, MoveCode move);
  Transition make(ReplicaNumber replica, MoveCode move);
  ReplicaInfo info_of(const Replica& replica) const;

  Bounds bounds_;
  bool keeps_skeletons_;
  std::vector<std::vector<NodeId>> names_;  // by permutation; the identity is the first
  std::vector<std::unique_ptr<Replica>> replicas_;
  std::vector<ReplicaInfo> infos_;
  struct Brief {
    std::uint8_t node_class = 0;
    bool heeds_contact = false;
  };
  std::vector<Brief> briefs_;
  std::vector<std::uint64_t> digests_;
  std::vector<std::uint64_t> skeletons_;
  std::vector<std::uint64_t> second_digests_;  // the other half of the identity's
  NumberTable replica_numbers_;
  std::vector<std::unique_ptr<PeerMessage>> messages_;
  std::vector<std::uint64_t> message_digests_;
  NumberTable message_numbers_;
  std::vector<Transition> transitions_;
  std::vector<SentMessage> sent_;
  std::vector<std::string> sentences_;
  std::vector<MoveTable> moves_;  // by replica
  std::size_t moves_bytes_ = 0;
  std::vector<std::uint64_t> words_;  // scratch
};

}  // namespace reel::explorer
