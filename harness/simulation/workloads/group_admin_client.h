// Somebody who does what `reel admin group` does while the members are at work: describes a reader group, and now and then removes it.
// Its members must then begin anew, and come to the end once more (model/reader_group_oracle.h).
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "harness/simulation/oracles.h"
#include "sim/decisions.h"

namespace reel::harness {

// Survives its crashes.
struct GroupAdminMemory {
  std::uint32_t answered = 0;
  std::uint64_t draws = 0;
};

struct GroupAdminPlan {
  std::vector<NodeId> nodes;
  NodeId self;
  std::uint32_t operations = 0;
  std::size_t reader_groups = 1;  // the first so many
  std::uint32_t partitions = 1;   // that there will be
  io::Duration think_mean = io::milliseconds(300);
};

[[nodiscard]] std::unique_ptr<io::Host> make_group_admin(io::Ports& ports, const GroupAdminPlan& plan,
                                                         GroupAdminMemory& memory, Oracles& oracles,
                                                         sim::Decisions& decisions);

}  // namespace reel::harness
