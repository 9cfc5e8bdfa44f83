// admin.revoke, as nodes and clients meet it. The client holds a token of its own until the program ends, and a node reads at boot what
// that is worth there; without RPC the simulated network takes the rights off each call (sim::LinkFaults::rights_left).
#pragma once

#include <map>

#include "io/ports/service.h"
#include "sim/fault.h"
#include "sim/world.h"

namespace reel::harness {

// In a life that begins now.
[[nodiscard]] bool holds_own_token(const sim::World& world, const sim::Faults& faults, io::NodeId client);
// By client, for a life of the node that begins now; Rights::none: it does not know that token.
[[nodiscard]] std::map<io::NodeId, io::Rights> own_tokens_at(sim::World& world, const sim::FaultPlan& plan,
                                                             io::NodeId node);
// At some node, now.
[[nodiscard]] bool is_revoked(sim::World& world, io::NodeId client);
// Whether the client may be told that it is unauthorized. One node can say so; but one that refuses its login over RPC is as good as down
// until most do (io/real/rpc_remote.h).
[[nodiscard]] bool may_be_shut_out(sim::World& world, io::NodeId client, bool rpc);

}  // namespace reel::harness
