// Somebody who runs `reel submit` time after time: each file is some transactions for several partitions, under a session of its own.
// Lines contend for the lock clients' keys; some have little time, and some are too large for some nodes. A file is run again, as the
// command advises, when it was interrupted, its program has crashed or an outcome is unknown; now and then for no reason.
//
// Outcomes go to the oracles of the log and of the lock rule. Each must come in time (`submit-deadline`), and one that the lock rule
// has not given needs a reason (`submit-outcome`).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "harness/simulation/oracles.h"
#include "harness/simulation/workloads/operation_count.h"
#include "node/rare.h"
#include "sim/decisions.h"

namespace reel::harness {

// Survives the client's crashes.
struct BulkMemory {
  struct Line {
    GroupId group;
    model::LockRequest locks;
    Bytes record;
    bool is_oversized = false;               // for some node
    std::optional<io::Duration> patience{};  // nothing: no end of it
  };
  struct File {
    SessionId session;
    std::map<GroupId, Index> opened;
    std::vector<Line> lines;
  };
  OperationCount operations;  // each is a file, with all its runs
  std::optional<File> file;   // that is open
  std::uint64_t draws = 0;
};

struct BulkPlan {
  NodeId self;
  std::vector<NodeId> nodes;
  Rares rare;
  std::uint32_t files = 0;
  std::uint32_t keys = 1;                            // that lock clients contend for
  io::Duration think_mean;                           // before each run
  bool impatient = false;                            // gives lines little time, interrupts and repeats
  std::uint32_t bytes_max = 0;                       // of a transaction's data
  std::uint32_t bytes_taken = kTransactionBytesMax;  // of that, by every node
  std::function<io::Instant()> woke_at;              // as in SubmitWatch::ended
};

[[nodiscard]] std::unique_ptr<io::Host> make_bulk_client(io::Ports& ports, const BulkPlan& plan,
                                                         BulkMemory& memory, Oracles& oracles,
                                                         sim::Decisions& decisions);

}  // namespace reel::harness
