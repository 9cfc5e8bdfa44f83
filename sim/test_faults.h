// Programs and plans for tests of faults.
#pragma once

#include <utility>
#include <vector>

#include "sim/fault.h"

namespace reel::sim {

inline const std::vector<io::NodeId> kNodes = {io::NodeId(1), io::NodeId(2), io::NodeId(3), io::NodeId(4),
                                               io::NodeId(5)};

inline FaultProgram program_of(FaultKind kind, std::int64_t start_ms, std::int64_t end_ms) {
  FaultProgram program;
  program.id = 1;
  program.kind = kind;
  program.start = io::Instant{start_ms * 1'000'000};
  program.end = io::Instant{end_ms * 1'000'000};
  program.mean = io::milliseconds(50);
  program.length = io::milliseconds(20);
  program.permille = 200;
  program.count = 3;
  return program;
}

inline bool is_of_disks(FaultKind kind) {
  return (kind >= FaultKind::disk_dirent_loss && kind <= FaultKind::disk_rot_quorum) || makes_forget(kind) ||
         kind == FaultKind::disk_read_outage || kind == FaultKind::disk_scratch ||
         kind == FaultKind::disk_lost_file || kind == FaultKind::disk_denied;
}

inline FaultPlan plan_of(FaultProgram program) {
  FaultPlan plan;
  plan.programs.push_back(std::move(program));
  return plan;
}

}  // namespace reel::sim
