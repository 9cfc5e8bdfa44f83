// What a partition's own state machines hold, as their accessors tell it. Their snapshots cannot be asked: whatever a saver forgets,
// it forgets on every replica. Cost: O(state).
#pragma once

#include "node/group.h"

namespace reel::harness {

// What is not the same when the group's state is saved and restored; nullptr: nothing.
[[nodiscard]] const char* lost_by_a_snapshot(const node::Group& group, const log::LogOptions& options);

}  // namespace reel::harness
