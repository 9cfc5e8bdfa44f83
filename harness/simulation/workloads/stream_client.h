// Somebody who runs `reel append` time after time: each stream is a few transactions of an Appender in a new session. It writes where
// the lock clients do, so sessions are dropped before a stream begins and while it goes on; no transaction may commit twice for that.
#pragma once

#include <cstdint>
#include <memory>

#include "harness/simulation/oracles.h"
#include "harness/simulation/workloads/operation_count.h"
#include "node/client/appender.h"
#include "sim/decisions.h"

namespace reel::harness {

// Survives the client's crashes.
struct StreamMemory {
  OperationCount operations;  // each is a stream
  std::uint64_t draws = 0;
};

struct StreamPlan {
  NodeId self;
  client::AppenderOptions appender;  // without a session
  std::uint32_t streams = 0;
  io::Duration think_mean;  // before each burst
};

[[nodiscard]] std::unique_ptr<io::Host> make_stream_client(io::Ports& ports, const StreamPlan& plan,
                                                           StreamMemory& memory, Oracles& oracles,
                                                           sim::Decisions& decisions);

}  // namespace reel::harness
