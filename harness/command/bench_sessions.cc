#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <memory>
#include <nlohmann/json.hpp>

#include "harness/bench/cluster_status.h"
#include "harness/bench/figures.h"
#include "harness/bench/local_cluster.h"
#include "harness/bench/session_load.h"
#include "harness/command/bench_flags.h"
#include "harness/command/command.h"
#include "harness/process/progress.h"

namespace reel::harness {
namespace {

struct SessionFlags : ClusterFlags {
  std::uint32_t sessions = 64;
  std::uint32_t connections = 1;
  double seconds = 10;

  void check() const {
    check_nodes();
    check_size();
    check_bounds("--sessions", sessions, 1, 10'000);
    if (connections < 1 || connections > sessions)
      misuse("--connections must be from 1 to the number of sessions");
    check_bounds("--seconds", seconds, 0.1, 3600);
  }
};

Exit run_sessions(const SessionFlags& flags) {
  flags.check();
  real::Loop::capture_stop_signals();
  BenchDirectory directory(flags.dir);
  LocalCluster cluster(ClusterKind::replicas, directory.path() + "/replicas", flags.nodes);
  real::Loop loop;
  loop.on_stop_signal([&loop](int) { loop.stop(); });
  const std::uint64_t syncs_before = syncs_of(cluster.await_ready(loop, io::seconds(30)));
  SessionLoadOptions options;
  options.sessions = flags.sessions;
  options.connections = flags.connections;
  options.size = flags.size;
  options.duration = {static_cast<std::int64_t>(flags.seconds * 1e9)};
  std::vector<std::int64_t> cpu_ns;
  const SessionLoadReport report = SessionLoad(loop, cluster.connect_flags(), options)
                                       .run(count_cpu(cluster, cpu_ns), watch(cluster, "sessions"));
  const std::uint64_t syncs = syncs_of(cluster.await_ready(loop, io::seconds(30))) - syncs_before;
  show("");
  const auto answered = static_cast<double>(std::max<std::uint64_t>(report.transactions, 1));
  const auto quantile = [&](std::uint32_t millionths) {
    return rounded(static_cast<double>(report.latencies.quantile_ns(millionths)) / 1e3);
  };
  if (flags.json) {
    nlohmann::ordered_json json;
    json["what"] = "sessions";
    json["nodes"] = flags.nodes;
    json["size"] = flags.size;
    json["outstanding"] = flags.sessions;
    json["sessions"] = flags.sessions;
    json["connections"] = flags.connections;
    json["seconds"] = rounded(report.seconds);
    json["tps"] = std::round(answered / report.seconds);
    json["p50_us"] = quantile(500'000);
    json["p99_us"] = quantile(990'000);
    json["p999_us"] = quantile(999'000);
    json["cpu_us_per_txn"] = rounded(microseconds_of(cpu_ns) / answered);
    json["cpu_us_per_txn_of"] = nlohmann::ordered_json::array();  // client, node 1, node 2, …
    for (const std::int64_t cpu : cpu_ns)
      json["cpu_us_per_txn_of"].push_back(rounded(static_cast<double>(cpu) / 1e3 / answered));
    json["cpu_cores"] = rounded(microseconds_of(cpu_ns) / 1e6 / report.seconds);
    json["syncs_per_1000"] = rounded(1e3 * static_cast<double>(syncs) /
                                     static_cast<double>(std::max<std::uint64_t>(report.answered, 1)));
    json["slowest_over_fastest"] =
        rounded(static_cast<double>(report.slowest) / std::max(1.0, static_cast<double>(report.fastest)));
    json["peak_rss_mib"] = rounded(static_cast<double>(cluster.peak_rss_bytes(1)) / (1u << 20));
    fmt::print("{}\n", json.dump());
    return Exit::ok;
  }
  fmt::print("sessions: {} over {} connections, one transaction of {} B each at a time, {:.1f} s\n",
             flags.sessions, flags.connections, flags.size, report.seconds);
  fmt::print("  {:.0f} transactions/s; p50 {:.0f} us, p99 {:.0f} us; {:.2f} us of CPU each\n",
             answered / report.seconds, quantile(500'000), quantile(990'000),
             microseconds_of(cpu_ns) / answered);
  return Exit::ok;
}

}  // namespace

void add_bench_sessions(CLI::App& bench, Run& run) {
  CLI::App* command =
      bench.add_subcommand("sessions", "Many sessions, each with one durable append at a time");
  command->footer("Example: reel bench sessions --sessions 256 --connections 1 --json");
  auto flags = std::make_shared<SessionFlags>();
  flags->add_to(*command);
  command->add_option("--sessions", flags->sessions, "each waits for its answer")->capture_default_str();
  command->add_option("--connections", flags->connections, "that they share")->capture_default_str();
  command->add_option("--seconds", flags->seconds, "measured time")->capture_default_str();
  add_json_flag(*command, flags->json);
  command->callback([flags, &run] { run = [flags] { return run_sessions(*flags); }; });
}

}  // namespace reel::harness
