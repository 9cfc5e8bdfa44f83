// Somebody who runs `reel append` time after time: each stream is a few transactions of an Appender in a new session. It writes where
// the lock clients do, so sessions are dropped before a stream begins and while it goes on; no transaction may commit twice for that.
// Some transactions are too large for some nodes. What an appender says it has not brought into the log never commits (`burn`).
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
  io::Duration think_mean;                           // before each burst
  std::uint32_t bytes_max = 0;                       // of a transaction's data
  std::uint32_t bytes_taken = kTransactionBytesMax;  // of that, by every node
};

[[nodiscard]] std::unique_ptr<io::Host> make_stream_client(io::Ports& ports, const StreamPlan& plan,
                                                           StreamMemory& memory, Oracles& oracles,
                                                           sim::Decisions& decisions);

}  // namespace reel::harness
