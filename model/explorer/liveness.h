// No state is a dead end. Whatever is in flight is lost, some nodes fall silent for good, and the others are left to themselves with
// disks, a network and timers that do what they should. They must come to one leader and one log, all of it committed and whole, with
// all that was committed before; every read has its answer, who forgot is readmitted, and the leader can hand over. (The idea is
// that of Killian et al., "Life, death, and the critical transition", 2007, with one fair schedule in place of random walks.)
//
// No timer helps that would not fire: a leader whom a majority answers stays, however little it gets done. Pre-votes are messages.
//
// Nothing is owed while somebody forgot, unless all are there and a majority remembers; nor while an entry that may be committed is
// damaged, and none of them can bring it.
//
// Cost: a copy of the nodes and some sixty moves.
#pragma once

#include <bitset>
#include <optional>
#include <span>

#include "model/explorer/judge.h"

namespace reel::explorer {

using NodeSet = std::bitset<kNodesMax>;  // by place, from 0

// `healed`: a majority of `nodes`; the others are not looked at. The oracle is "liveness", or one of judge.h that is broken on the way.
[[nodiscard]] std::optional<model::Violation> judge_liveness(const Bounds& bounds,
                                                             std::span<const Replica* const> nodes,
                                                             NodeSet healed, const History& history);

}  // namespace reel::explorer
