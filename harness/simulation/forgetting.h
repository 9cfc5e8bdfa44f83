// May a node forget all that it has promised? The ledger asks before a fault that makes it come back with an older disk, or with
// one that has lost what it had confirmed (sim/ledger.h, amnesia).
//
// The rule: the others make a quorum without it; and in each partition the node's last entry is of its own term, and every other
// voter holds it durably and whole. Then
//   - whatever it acknowledged is held by all others, so it may be counted on although it is forgotten;
//   - nobody campaigns any more in a term that it may have voted in: who holds an entry of a term campaigns in later ones only;
//   - it cannot lead such a term itself: either it still has an entry of the last one, and so the term, or it lacks one that all
//     voters hold, and gets no vote.
#pragma once

#include <span>

#include "node/node.h"

namespace reel::harness {

// `others`: every other voter; nullptr: it is down, and nobody knows what it holds.
[[nodiscard]] bool may_forget(const node::Node& node, std::span<const node::Node* const> others);

}  // namespace reel::harness
