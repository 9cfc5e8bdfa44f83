#include "harness/command/bench_overload.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <memory>
#include <nlohmann/json.hpp>

#include "harness/bench/figures.h"
#include "harness/bench/local_cluster.h"
#include "harness/bench/stretch.h"
#include "harness/command/command.h"
#include "harness/process/progress.h"
#include "harness/real/insistent_call.h"

namespace reel::harness {
namespace {

using Json = nlohmann::ordered_json;

void check(const OverloadFlags& flags) {
  flags.check_nodes();
  flags.check_size();
  check_bounds("--clients", flags.clients, 1, 1000);
  check_bounds("--outstanding", flags.outstanding, 1, kOutstandingMax);
  check_bounds("--rate", flags.rate, 0, 1e8);
  check_bounds("--seconds", flags.seconds, 0.1, 86'400);
  check_bounds("--times", flags.times, 1, 100);
}

OpenLoadOptions options_of(const OverloadFlags& flags) {
  OpenLoadOptions options;
  options.clients = flags.clients;
  options.rate = flags.rate;
  options.outstanding = flags.outstanding;
  options.size = flags.size;
  options.duration = duration_of(flags.seconds);
  options.warm_up = duration_of(std::clamp(flags.seconds / 4, 0.2, 2.0));
  return options;
}

Json shared(const char* what, const OverloadFlags& flags, const Stretch& measured,
            const LocalCluster& cluster) {
  const OpenLoadReport& load = measured.load;
  Json json;
  json["what"] = what;
  json["nodes"] = flags.nodes;
  json["size"] = flags.size;
  json["outstanding"] = flags.outstanding;
  json["seconds"] = rounded(load.seconds);
  json["cpu_us_per_txn"] = rounded(microseconds_of(measured.cpu_ns) /
                                   static_cast<double>(std::max<std::uint64_t>(load.transactions, 1)));
  json["cpu_cores"] = rounded(microseconds_of(measured.cpu_ns) / 1e6 / std::max(1e-9, load.seconds));
  json["peak_rss_mib"] = rounded(mebibytes(cluster.peak_rss_bytes()));
  json["clients"] = flags.clients;
  json["tps"] = measured.tps();
  json["p50_us"] = rounded(microseconds(load.latencies.quantile_ns(500'000)));
  json["p99_us"] = rounded(microseconds(load.latencies.quantile_ns(990'000)));
  json["p999_us"] = rounded(microseconds(load.latencies.quantile_ns(999'000)));
  json["sent_p50_us"] = rounded(microseconds(load.sent_latencies.quantile_ns(500'000)));
  json["sent_p99_us"] = rounded(microseconds(load.sent_latencies.quantile_ns(990'000)));
  json["refused"] = load.refused;
  json["repeated"] = load.repeated;
  json["leader_changes"] = measured.elections;
  json["slowest_over_fastest"] = rounded(static_cast<double>(load.slowest) /
                                         static_cast<double>(std::max<std::uint64_t>(load.fastest, 1)));
  return json;
}

void limit_history(real::Loop& loop, const LocalCluster& cluster, std::uint64_t bytes) {
  RealClient client(loop, cluster.connect_flags(), kReadyMax);
  RetentionCall call;
  call.limits = HistoryLimits{bytes, {}};
  const ClientReply reply = insist(loop, client, call, kReadyMax, "the limit of history");
  if (const auto* error = std::get_if<CallError>(&reply)) refuse("--history: " + error->text);
}

Exit run_overload(OverloadFlags flags) {
  check(flags);
  real::Loop::capture_stop_signals();
  BenchDirectory directory(flags.dir);
  LocalCluster cluster(ClusterKind::replicas, directory.path() + "/replicas", flags.nodes);
  real::Loop loop;
  loop.on_stop_signal([&loop](int) { loop.stop(); });
  if (flags.history_bytes > 0) {
    (void)cluster.await_ready(loop, kReadyMax);
    limit_history(loop, cluster, flags.history_bytes);
  }
  const Burst burst = find_burst(loop, cluster, options_of(flags), flags.seconds);
  // What is left of the peak is only worth something if the cluster could have gone on at that: for as long as disks take to slow
  // down, before and after.
  const double sustained = std::clamp(flags.seconds / 10, 0.3, 60.0);
  double peak_tps = sustained_tps(loop, cluster, options_of(flags), burst, sustained);
  flags.rate = std::max(1.0, flags.rate > 0 ? flags.rate : peak_tps * flags.times);
  const Stretch overload = run_stretch(loop, cluster, options_of(flags), "overload");
  peak_tps = std::max(peak_tps, sustained_tps(loop, cluster, options_of(flags), burst, sustained));
  show("");
  const OpenLoadReport& load = overload.load;
  const double tps = overload.tps();
  if (flags.json) {
    Json json = shared("overload", flags, overload, cluster);
    json["peak_tps"] = peak_tps;
    json["burst_tps"] = burst.tps;
    json["offered_tps"] = per_second(load.due, load.seconds);
    json["goodput_ratio"] = rounded(tps / std::max(1.0, peak_tps));
    json["given_up"] = load.given_up;
    fmt::print("{}\n", json.dump());
    return Exit::ok;
  }
  fmt::print(
      "overload: {} clients, {} B; peak {:.0f} transactions/s for {:.1f} s ({:.0f} in a burst), offered "
      "{:.0f}, answered {:.0f} ({:.0f} %)\n",
      flags.clients, flags.size, peak_tps, sustained, burst.tps, per_second(load.due, load.seconds), tps,
      100 * tps / std::max(1.0, peak_tps));
  fmt::print(
      "  p50 {:.1f} ms, p99 {:.1f} ms once handed over; {} calls refused; {} given up at the client; {} "
      "leader "
      "changes; {:.0f} MiB\n",
      microseconds(load.sent_latencies.quantile_ns(500'000)) / 1e3,
      microseconds(load.sent_latencies.quantile_ns(990'000)) / 1e3, load.refused, load.given_up,
      overload.elections, mebibytes(cluster.peak_rss_bytes()));
  return Exit::ok;
}

}  // namespace

Exit run_append_of_many(const OverloadFlags& flags) {
  check(flags);
  real::Loop::capture_stop_signals();
  BenchDirectory directory(flags.dir);
  LocalCluster cluster(ClusterKind::replicas, directory.path() + "/replicas", flags.nodes);
  real::Loop loop;
  loop.on_stop_signal([&loop](int) { loop.stop(); });
  const Stretch measured = run_stretch(loop, cluster, options_of(flags), "append");
  show("");
  const OpenLoadReport& load = measured.load;
  if (flags.json) {
    Json json = shared("append", flags, measured, cluster);
    json["loop"] = flags.rate > 0 ? "open" : "closed";
    json["rate"] = flags.rate;
    json["offered_tps"] = flags.rate > 0 ? Json(per_second(load.due, load.seconds)) : Json();
    json["given_up"] = load.given_up;
    fmt::print("{}\n", json.dump());
    return Exit::ok;
  }
  fmt::print("append: {} clients, {} B, {}, {:.1f} s\n", flags.clients, flags.size,
             flags.rate > 0 ? fmt::format("{:.0f} transactions due a second", flags.rate)
                            : fmt::format("{} outstanding each", flags.outstanding),
             load.seconds);
  fmt::print(
      "  {:.0f} transactions/s; p50 {:.0f} us, p99 {:.0f} us, p99.9 {:.0f} us{}; {} given up, {} calls "
      "refused\n",
      per_second(load.transactions, load.seconds), microseconds(load.latencies.quantile_ns(500'000)),
      microseconds(load.latencies.quantile_ns(990'000)), microseconds(load.latencies.quantile_ns(999'000)),
      flags.rate > 0 ? " from when they were due" : "", load.given_up, load.refused);
  return Exit::ok;
}

void add_bench_overload(CLI::App& bench, Run& run) {
  CLI::App* command =
      bench.add_subcommand("overload", "The cluster's peak, and what it still does when asked for far more");
  command->footer(
      "Example: reel bench overload --seconds 600 --history 4GiB --json\n"
      "The peak is what the clients get in a closed loop for a tenth of --seconds (60 s at most), right "
      "before and "
      "right after\nthe overload: the larger one. What the best moments gave is told as the burst.");
  auto flags = std::make_shared<OverloadFlags>();
  flags->clients = 64;
  flags->outstanding = 8192;
  flags->add_to(*command);
  command->add_option("--clients", flags->clients, "each with a connection of its own")
      ->capture_default_str();
  command
      ->add_option("--outstanding", flags->outstanding,
                   "of each client under overload; what is due beyond waits at the client, for a second")
      ->capture_default_str();
  command->add_option("--times", flags->times, "what is offered, in peaks")->capture_default_str();
  command->add_option("--rate", flags->rate, "what is offered a second instead");
  command->add_option("--seconds", flags->seconds, "of overload")->capture_default_str();
  command
      ->add_option("--history", flags->history_bytes,
                   "that each node keeps, like 4GiB: for a long run on a small disk; all if left out")
      ->transform(CLI::AsSizeValue(false))
      ->check(CLI::PositiveNumber);
  add_json_flag(*command, flags->json);
  command->callback([flags, &run] { run = [flags] { return run_overload(*flags); }; });
}

}  // namespace reel::harness
