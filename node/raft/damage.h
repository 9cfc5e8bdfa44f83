// What may become of an entry whose body the leader cannot read: the rules of recovery.md §4.6 with its corrections 2 and 6,
// as pure functions. The core asks (election.cc); the enumeration of damage_test.cc holds them against what could have
// been committed.
#pragma once

#include <optional>
#include <span>

#include "node/message.h"
#include "node/raft/quorum.h"

namespace reel::raft {

// Enough of a half to keep everything from being committed without them: |V| - majority + 1.
[[nodiscard]] constexpr std::size_t blocking(std::size_t voters) { return voters - majority(voters) + 1; }

// True if no quorum of this configuration can have acknowledged the entry. answer(node) is what a voter said after it had
// promised this term durably; nullopt: nothing yet. The asking node `self` holds a damaged copy: it is no nack.
//
// Never what somebody holds behind the start of its log: that is committed. Else either a blocking set of a half never held it;
// or, where the own copy is undecided, every other voter of that half never held it or has such a copy too: then a power loss
// explains all of them, and whoever had been told of a commit would have left an intact copy on one of a quorum. Of a joint
// configuration a commit needs both halves, so one that is blocked is enough: but the configuration may have been left, or not
// yet been entered, when the entry was acknowledged, so each half is demanded (recovery.md: "for joint ones demand it in each
// half separately").
template <class AnswerOf>
[[nodiscard]] bool is_ruled_out(const Configuration& configuration, NodeId self, bool undecided,
                                const AnswerOf& answer) {
  const auto half = [&](const VoterSet& voters) {
    std::size_t nacks = 0;
    bool never_whole = undecided;
    for (const NodeId voter : voters) {
      if (voter == self) continue;
      const std::optional<Holding> said = answer(voter);
      if (said == Holding::covered) return false;
      if (said == Holding::nack) {
        ++nacks;
      } else if (said != Holding::undecided) {
        never_whole = false;
      }
    }
    return never_whole || nacks >= blocking(voters.size());
  };
  return half(configuration.voters) && (!configuration.joint() || half(configuration.outgoing));
}

}  // namespace reel::raft
