// An operator who copies two partitions in some runs and restores them into two empty ones, by the code of `reel admin backup` and
// `restore`, with files (backup_store.h). Then requests of the old logs are repeated in the new ones, before and after new sessions
// have pushed theirs out. What was restored may be copied and restored again: a second generation.
//
// Others write to the last two partitions. Each generation lies two below the one before, so the last has the cluster's own.
// Whatever a fault interrupts is begun again, as one would with the commands. A refusal needs a reason (oracle `client-refused`):
// a fault that it tells of, a cluster that was waited for in vain, damage that nobody has seen to, retention, or a revoked token; and
// what it advises must help. A command whose token is refused ends at once (`conduct`).
// A partition with a state machine must refuse a log without its beginning, and stay empty.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "harness/simulation/oracles.h"
#include "sim/decisions.h"
#include "sim/fault_kind.h"

namespace reel::harness {

inline constexpr std::uint32_t kCopiedPartitions = 2;

class BackupStore;

// Survives the client's crashes.
struct BackupMemory {
  BackupMemory();
  ~BackupMemory();
  std::unique_ptr<BackupStore> store;  // of this generation
  std::map<GroupId, TxnId> restored;   // of each original that was: up to where
  std::uint32_t steps = 0;             // that are done
  std::uint64_t draws = 0;
};

struct BackupPlan {
  std::vector<NodeId> nodes;
  NodeId self;
  std::uint32_t generations = 1;
  std::uint32_t runs = 1;  // of the backup, in each
  bool machines = false;   // partitions have state machines
  io::Duration think_mean;
  std::function<bool(sim::FaultKind)> is_allowed;  // now, for its files
};

// Runs, a restore and repeated requests, for each generation.
[[nodiscard]] constexpr std::uint32_t backup_steps(std::uint32_t generations, std::uint32_t runs) {
  return generations * (runs + 2);
}

[[nodiscard]] std::unique_ptr<io::Host> make_backup_client(io::Ports& ports, const BackupPlan& plan,
                                                           BackupMemory& memory, Oracles& oracles,
                                                           sim::Decisions& decisions);

}  // namespace reel::harness
