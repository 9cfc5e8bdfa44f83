#include "harness/bench/stretch.h"

#include <fmt/core.h>

#include <algorithm>

#include "harness/process/progress.h"

namespace reel::harness {
namespace {

Term term_of(const std::vector<StatusResult>& statuses) {
  Term term;
  for (const StatusResult& status : statuses) {
    for (const GroupStatus& group : status.groups) term = std::max(term, group.term);
  }
  return term;
}

OpenLoadOptions closed_loop(OpenLoadOptions load, double seconds, double warm_up) {
  load.rate = 0;
  load.duration = duration_of(seconds);
  load.warm_up = duration_of(warm_up);
  return load;
}

}  // namespace

Stretch run_stretch(real::Loop& loop, LocalCluster& cluster, const OpenLoadOptions& options,
                    const std::string& name) {
  Stretch measured;
  const Term before = term_of(cluster.await_ready(loop, kReadyMax));
  {
    OpenLoad load(loop, cluster.connect_flags(), options);
    measured.load =
        load.run(count_cpu(cluster, measured.cpu_ns), [&](double seconds, std::uint64_t answered) {
          cluster.check();
          show(fmt::format("{}: {:.0f} s, {:.0f} transactions/s", name, seconds,
                           per_second(answered, std::max(seconds, 0.001))));
        });
  }
  measured.elections = term_of(cluster.await_ready(loop, kReadyMax)) - before;
  return measured;
}

// A cluster that was just made prepares its journal's files beside the load, and does a third of what it does some seconds later: so
// until it gets no faster.
Burst find_burst(real::Loop& loop, LocalCluster& cluster, const OpenLoadOptions& load, double seconds) {
  constexpr int kRoundsMax = 8;
  constexpr double kFaster = 1.1;
  OpenLoadOptions closed =
      closed_loop(load, std::clamp(seconds / 8, 0.3, 5.0), std::clamp(seconds / 16, 0.2, 1.0));
  Burst best;
  for (int round = 0; round < kRoundsMax; ++round) {
    const double before = best.tps;
    for (const std::uint32_t part : {64u, 8u, 2u}) {
      closed.outstanding = std::max(1u, load.outstanding / part);
      const double tps = run_stretch(loop, cluster, closed, "burst").tps();
      if (tps > best.tps) best = {tps, closed.outstanding};
    }
    if (best.tps < before * kFaster) break;
  }
  return best;
}

double sustained_tps(real::Loop& loop, LocalCluster& cluster, const OpenLoadOptions& load, const Burst& burst,
                     double seconds) {
  OpenLoadOptions closed = closed_loop(load, seconds, std::clamp(seconds / 4, 0.2, 1.0));
  closed.outstanding = burst.outstanding;
  return run_stretch(loop, cluster, closed, "peak").tps();
}

}  // namespace reel::harness
