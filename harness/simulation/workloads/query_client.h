// A client that asks partitions' state machines, one question after the other: of the leader, to know all that anybody was told, or
// of any node, to know what that has. Every answer goes to the oracles.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "harness/simulation/oracles.h"
#include "harness/simulation/workloads/operation_count.h"
#include "sim/decisions.h"
#include "sim/fiber.h"

namespace reel::harness {

// Survives the client's crashes.
struct QueryMemory {
  OperationCount operations;
};

struct QueryPlan {
  const io::ParcelCodec* call_codec = nullptr;
  GroupId group{1};
  std::vector<NodeId> nodes;
  NodeId self;
  std::uint32_t operations = 0;
  io::Duration think_mean = io::milliseconds(30);
  io::Duration call_timeout = io::milliseconds(400);
  std::uint64_t seed = 0;
};

[[nodiscard]] std::unique_ptr<io::Host> make_query_client(io::Ports& ports, const QueryPlan& plan,
                                                          QueryMemory& memory, Oracles& oracles,
                                                          sim::Decisions& decisions);

}  // namespace reel::harness
