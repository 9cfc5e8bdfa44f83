// What one step of a core must not do, although no entry would be lost by it: waste a term, or a round trip, or confirm a round of another
// term. A small world is too small for the harm to be seen.
#pragma once

#include <optional>
#include <string>

#include "node/raft/raft.h"

namespace reel::explorer {

// `core` is what `input` made of one in term `before`. One sentence about the first rule that is broken.
[[nodiscard]] std::optional<std::string> judge_step(Term before, const raft::Input& input,
                                                    const raft::Core& core, const raft::Output& out);

}  // namespace reel::explorer
