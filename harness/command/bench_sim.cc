// reel bench sim. reel-sim has it too, so that a tuned build can be measured.
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <memory>
#include <nlohmann/json.hpp>

#include "harness/bench/figures.h"
#include "harness/bench/process.h"
#include "harness/bench/sim_costs.h"
#include "harness/campaign/campaign.h"
#include "harness/campaign/campaign_report.h"
#include "harness/command/bench_flags.h"
#include "harness/command/command.h"
#include "harness/command/simulation_flags.h"
#include "harness/process/progress.h"

namespace reel::harness {
namespace {

// Of the time of the measured runs, for what they cost to watch.
constexpr double kCostsShare = 0.3;
constexpr std::uint32_t kMemoryRuns = 20;

double own_cpu_seconds() { return static_cast<double>(cpu_ns_of(getpid())) / 1e9; }

struct SimBench {
  SimulationFlags flags;
  std::string seeds;
  double seconds = 60;
  bool json = false;

  Exit run() const;
};

// On one thread. Rates are per second of processor time, so that they hold on a machine that others use too; on an idle
// one that is the same as a second on the clock.
Exit SimBench::run() const {
  check_bounds("--seconds", seconds, 0.1, 86'400);
  CampaignOptions options;
  options.simulation = flags.options();
  options.seeds.last = kNoLastSeed;
  options.jobs = 0;  // in this process, whose processor time is measured
  options.minutes = seconds / 60;
  if (!seeds.empty()) {
    parse_seeds(seeds, options.seeds.first, options.seeds.last);
    options.minutes = 0;
  }
  const SeedMemory memory = measure_seed_memory(options.simulation, options.seeds.first, kMemoryRuns);
  const double cpu_before = own_cpu_seconds();
  const auto found = run_campaign(options, [](const CampaignReport& so_far) {
    show(fmt::format("sim: {} seeds, {:.0f}/min, {:.2f} M events/s", so_far.seeds,
                     so_far.seeds_per_second() * 60, so_far.events_per_second() / 1e6));
  });
  const double cpu = std::max(own_cpu_seconds() - cpu_before, 1e-9);
  show_done();
  if (!found) refuse(found.error());
  const CampaignReport& report = *found;
  show("sim: what recording costs");
  const SimCosts costs = measure_sim_costs(options.simulation, options.seeds.first, cpu * kCostsShare);
  show_done();
  const auto per_second = [cpu](auto count) { return static_cast<double>(count) / cpu; };
  const double wall = report.wall_seconds.value_or(0);
  if (json) {
    using Json = nlohmann::ordered_json;
    Json out;
    out["what"] = "sim";
    out["nodes"] = flags.nodes ? Json(*flags.nodes) : Json();  // drawn by each seed
    out["size"] = nullptr;                                     // likewise
    out["outstanding"] = nullptr;
    out["seconds"] = rounded(wall);
    out["cpu_us_per_txn"] = rounded(cpu * 1e6 / std::max(1.0, static_cast<double>(report.commits)));
    out["cpu_cores"] = rounded(cpu / std::max(wall, 1e-9));
    out["peak_rss_mib"] = rounded(mebibytes(peak_rss_bytes_of(getpid())));
    out["events_per_s"] = std::round(per_second(report.events));
    out["seeds_per_min"] = rounded(per_second(report.seeds) * 60);
    out["sim_to_wall"] = rounded(per_second(report.simulated_seconds()));
    out["commits_per_cpu_s"] = rounded(per_second(report.commits));
    out["elections_per_cpu_s"] = rounded(per_second(report.elections));
    out["faults_per_s"] = rounded(per_second(report.faults.fired_total()));
    out["situations_per_cpu_min"] = rounded(per_second(report.situations.size()) * 60);
    out["trace_percent"] = rounded(costs.trace_percent);
    out["trace_bytes_per_event"] = rounded(costs.trace_bytes_per_event);
    out["seed_mib"] = {{"median", rounded(memory.median_mib)}, {"max", rounded(memory.largest_mib)}};
    out["seeds"] = report.seeds;
    out["failures"] = report.failures;
    out["median_commits"] = median_of(report.commits_of);
    out["median_faults"] = median_of(report.faults_of);
    out["median_elections"] = median_of(report.elections_of);
    fmt::print("{}\n", out.dump());
  } else {
    fmt::print(
        "sim: {} seeds in {:.1f} s of processor time ({:.1f} s on the clock), one thread, {} failures\n",
        report.seeds, cpu, wall, report.failures);
    fmt::print("  {:.0f} events/s, {:.0f} seeds/min, {:.0f} simulated seconds a second\n",
               per_second(report.events), per_second(report.seeds) * 60,
               per_second(report.simulated_seconds()));
    fmt::print(
        "  {:.0f} commits/s, {:.1f} elections/s, {:.0f} faults/s; the median seed: {} commits, {} faults, {} "
        "elections\n",
        per_second(report.commits), per_second(report.elections), per_second(report.faults.fired_total()),
        median_of(report.commits_of), median_of(report.faults_of), median_of(report.elections_of));
    fmt::print(
        "  {:.0f} different situations a minute; recording: {:.1f} % more processor time, {:.2f} bytes an "
        "event; {:.0f} "
        "MiB for the median seed, {:.0f} for the largest\n",
        per_second(report.situations.size()) * 60, costs.trace_percent, costs.trace_bytes_per_event,
        memory.median_mib, memory.largest_mib);
  }
  return report.failures == 0 ? Exit::ok : Exit::finding;
}

}  // namespace

void add_bench_sim(CLI::App& bench, Run& run) {
  CLI::App* command =
      bench.add_subcommand("sim", "How fast the seeded world runs, all oracles on, on one core");
  command->footer("Example: reel bench sim --seconds 60 --json");
  auto sim = std::make_shared<SimBench>();
  sim->flags.add_to(*command);
  command->add_option("--seconds", sim->seconds, "stop starting seeds after this long")
      ->capture_default_str();
  command->add_option("--seeds", sim->seeds, "A..B: these seeds instead, however long they take");
  add_json_flag(*command, sim->json);
  command->callback([sim, &run] { run = [sim] { return sim->run(); }; });
}

}  // namespace reel::harness
