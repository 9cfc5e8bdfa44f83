// What must hold of all nodes of an explored world together: Figure 3 of the Raft paper, and that what was committed is
// on the disks of a quorum, whatever becomes of unfinished writes. History is what a state alone cannot tell: who led,
// what was committed; it is part of the explored state, so two states with another history are never taken for one.
//
// Names of what can be violated:
//   election-safety       two leaders in a term, or one twice
//   leader-completeness   a leader lacks an entry that was committed in an earlier term (Raft §5.4)
//   log-matching          two logs agree on an entry and not on all before it (Raft §5.3)
//   state-machine-safety  another entry was committed at this index
//   commit-own-term       a leader committed an entry of an earlier term by counting (§5.4.2), or others before it
//   durability            a committed entry is not durable on a quorum of the voters that committed it
//   stale-read            a read misses what was committed before it was asked (thesis §6.4)
//   core                  one of the core's own invariants (node/raft/invariants.h), of its contract with its disk, or of step_rules.h
//   assertion             an assertion of the core
//
// O(nodes · log) where a log or a commit index changed, else nothing.
#pragma once

#include <array>
#include <optional>
#include <span>

#include "model/explorer/replica.h"
#include "model/violation.h"

namespace reel::explorer {

inline constexpr std::uint32_t kReadsMax = 2;

struct History {
  CodeLog committed{};                               // by any node, from index 1
  std::array<std::uint8_t, kLogMax> committed_in{};  // the term of the leader that committed it
  std::array<Voters, kLogMax> committed_by{};        // those that its log named then
  std::uint8_t count = 0;
  std::array<std::uint8_t, kTermsMax + 1> leader{};  // by term: node id; 0: none
  std::array<std::uint8_t, kReadsMax>
      asked_at{};  // by read: 1 + entries committed when it was asked; 0: not asked
  bool operator==(const History&) const = default;
};

// What of a replica is held against the others. What a snapshot stands for is part of its logs.
struct Facts {
  CodeLog log{};
  CodeLog disk{};           // what of the disk's log stays; 0: its body never was whole, so it is no copy
  std::uint8_t length = 0;  // of log
  std::uint8_t kept = 0;    // of disk
  std::uint8_t commit = 0;
  std::uint8_t term = 0;
  Role role{};
  Voters voters;
};
[[nodiscard]] Facts facts_of(const Replica& replica);

// What a move of one node brought about.
struct Happening {
  std::uint8_t node = 0;  // its place, from 0
  bool became_leader = false;
  bool committed = false;
  bool truncated = false;
  std::array<std::uint8_t, kReadsMax> ready{};  // by read: 1 + the index that it waits for; 0: no answer
  bool operator==(const Happening&) const = default;
};

// All but the node.
[[nodiscard]] Happening happening_of(const Replica& after, const Replica::Outcome& outcome);

// `nodes` after the move; `commit_before`: the mover's commit index before it. Changes the history as the move demands.
[[nodiscard]] std::optional<model::Violation> judge(History& history, std::span<const Facts* const> nodes,
                                                    std::uint8_t commit_before, const Happening& happening);

}  // namespace reel::explorer
