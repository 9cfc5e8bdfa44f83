// Of which healed nodes liveness.h may demand that they recover.
#pragma once

#include <span>

#include "model/explorer/judge.h"

namespace reel::explorer {

// Of the voters that were committed last, and of all that follow those in the log of one of the healed.
[[nodiscard]] bool are_a_quorum(const Bounds& bounds, std::span<const Replica* const> nodes, NodeSet healed,
                                const History& history);

// One of them has it whole.
[[nodiscard]] bool can_bring(std::span<const Replica> nodes, EntryId entry);

// Nothing is owed while a member forgot, unless all voters are there and a quorum remembers; nor while whoever can win has an
// entry damaged that may be committed, and none of them can bring it.
// `nodes`: the healed ones, at rest.
[[nodiscard]] bool is_excused(std::span<const Replica> nodes);

}  // namespace reel::explorer
