// No state is a dead end. Whatever is in flight is lost, some nodes fall silent for good, and the others are left to themselves with
// disks, a network and timers that do what they should. They must come to one leader and one log, all of it committed and whole, with
// all that was committed before; every read has its answer, who forgot is readmitted, a change of the voters is finished. (The idea is
// that of Killian et al., "Life, death, and the critical transition", 2007, with one fair schedule in place of random walks.)
//
// Then they must stay so cheaply. No node that misses the leader, member or not, deposes it (thesis §9.6, §4.2.3). The leader can hand
// over, and its successor sends nothing that all have, even if its connections are new.
//
// No timer helps that would not fire: a leader whom a majority answers stays, however little it gets done. Pre-votes are messages.
// When nothing is owed: obligation.h.
//
// Cost: a copy of the nodes and some eighty moves.
#pragma once

#include <optional>
#include <span>

#include "model/explorer/judge.h"

namespace reel::explorer {

// Requires are_a_quorum(); the others are not looked at. The oracle is "liveness", or one of judge.h that is broken on the way.
[[nodiscard]] std::optional<model::Violation> judge_liveness(const Bounds& bounds,
                                                             std::span<const Replica* const> nodes,
                                                             NodeSet healed, const History& history);

}  // namespace reel::explorer
