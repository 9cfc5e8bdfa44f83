#include "harness/bench/sim_costs.h"

#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "harness/bench/process.h"
#include "harness/process/child_process.h"
#include "harness/replay/recording.h"
#include "harness/simulation/simulation.h"
#include "io/ports/assert.h"
#include "sim/trace.h"

namespace reel::harness {
namespace {

constexpr std::uint64_t kRunsMin = 3;

template <class Work>
double cpu_seconds_of(Work&& work) {
  const std::int64_t before = cpu_ns_of(getpid());
  work();
  return static_cast<double>(cpu_ns_of(getpid()) - before) / 1e9;
}

double peak_mib_of(const SimulationOptions& options) {
  const pid_t child = fork_child();
  if (child == 0) {
    (void)Simulation(options).run();
    _exit(0);
  }
  int status = 0;
  rusage used{};
  while (wait4(child, &status, 0, &used) < 0 && errno == EINTR) {
  }
  return static_cast<double>(used.ru_maxrss) / 1024;
}

}  // namespace

SimCosts measure_sim_costs(SimulationOptions options, std::uint64_t first, double seconds) {
  SimCosts costs;
  double alone = 0;
  double recorded = 0;
  std::uint64_t events = 0;
  std::uint64_t bytes = 0;
  options.seed = first;
  for (; costs.runs < kRunsMin || alone + recorded < seconds; ++costs.runs, ++options.seed) {
    const auto run_alone = [&] { alone += cpu_seconds_of([&] { (void)Simulation(options).run(); }); };
    const auto run_recorded = [&] {
      recorded += cpu_seconds_of([&] {
        Recorded run = record(options);
        sim::thin(run.trace);
        bytes += sim::encode_trace(run.trace).size();
        events += run.trace.events;
      });
    };
    // Whoever is second finds the caches warm.
    if (costs.runs % 2 == 0) run_alone();
    run_recorded();
    if (costs.runs % 2 == 1) run_alone();
  }
  costs.trace_percent = 100 * (recorded / alone - 1);
  costs.trace_bytes_per_event = static_cast<double>(bytes) / static_cast<double>(events);
  return costs;
}

SeedMemory measure_seed_memory(SimulationOptions options, std::uint64_t first, std::uint32_t runs) {
  REEL_CHECK(runs > 0);
  std::vector<double> peaks;
  for (std::uint32_t i = 0; i < runs; ++i) {
    options.seed = first + i;
    peaks.push_back(peak_mib_of(options));
  }
  std::sort(peaks.begin(), peaks.end());
  return {peaks[peaks.size() / 2], peaks.back()};
}

}  // namespace reel::harness
