// What watching a simulated run costs: its trace, in processor time and in bytes, and its memory.
#pragma once

#include <cstdint>

#include "harness/simulation/options.h"

namespace reel::harness {

struct SimCosts {
  std::uint64_t runs = 0;
  double trace_percent =
      0;  // processor time to keep and to encode all events of a run, of that of the run alone
  double trace_bytes_per_event = 0;  // of the encoded trace: events, ends, options
};

// Runs seeds from `first` on, in `seconds` of processor time or a little more: each alone and recorded, in turns, so that a
// machine that changes its pace does it to both.
[[nodiscard]] SimCosts measure_sim_costs(SimulationOptions options, std::uint64_t first, double seconds);

// Memory of `runs` processes that each run one seed, their program included. To be asked for before anything else: a child begins
// with what its parent holds.
struct SeedMemory {
  double median_mib = 0;
  double largest_mib = 0;
};
[[nodiscard]] SeedMemory measure_seed_memory(SimulationOptions options, std::uint64_t first,
                                             std::uint32_t runs);

}  // namespace reel::harness
