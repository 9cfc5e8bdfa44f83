// node.upgrade on the wire: a run with this fault is in the middle of an upgrade from one release to the next, and perhaps back.
// Each life of each machine, clients too, is of one of the two: this one, and the release before it or behind it, as the run
// draws. What changes is which versions of the protocol a machine speaks (io/wire/versions.h); so only runs notice whose
// messages go through the production RPC adapters.
#pragma once

#include "io/wire/versions.h"
#include "sim/fault.h"
#include "sim/world.h"

namespace reel::harness {

// What the machine speaks in the life that begins; the fault has fired if a node comes as another release than this one.
[[nodiscard]] wire::Versions versions_of_life(sim::World& world, const sim::FaultPlan& plan,
                                              io::NodeId machine, bool is_node);

}  // namespace reel::harness
