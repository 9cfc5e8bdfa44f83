#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <memory>
#include <nlohmann/json.hpp>

#include "harness/bench/figures.h"
#include "harness/bench/load.h"
#include "harness/bench/load_data.h"
#include "harness/bench/local_cluster.h"
#include "harness/command/bench_flags.h"
#include "harness/command/command.h"
#include "harness/process/progress.h"
#include "harness/serving/serve_node.h"

namespace reel::harness {
namespace {

constexpr int kTurns = 2;
constexpr std::uint64_t kWholeJournalMibMax = 960;
constexpr std::uint64_t kWholeJournalMibPerSecond = 256;

struct HistoryFlags : ClusterFlags {
  std::uint32_t outstanding = 4096;
  double seconds = 60;
  bool compressible = false;

  void check() const {
    check_nodes();
    check_size();
    check_bounds("--outstanding", outstanding, 1, kOutstandingMax);
    check_bounds("--seconds", seconds, 0.5, 86'400);
  }
};

// Appends of one kind, all turns together.
struct Streamed {
  double seconds = 0;
  double transactions = 0;
  double written_bytes = 0;  // by all nodes
  std::vector<std::int64_t> cpu_ns;
  std::uint64_t peak_rss = 0;  // of a node

  double tps() const { return transactions / std::max(1e-9, seconds); }
  double disk_mb_s() const { return written_bytes / 1e6 / std::max(1e-9, seconds); }
};

// What a load is given.
struct Turn {
  double seconds = 0;
  double warm_up = 0;
  std::uint64_t transactions_max = UINT64_MAX;
  const char* name = "";
};

void stream(real::Loop& loop, LocalCluster& cluster, const HistoryFlags& flags, const Turn& turn,
            Streamed& streamed) {
  (void)cluster.await_ready(loop, kReadyMax);
  RealClient client(loop, cluster.connect_flags());
  LoadOptions options;
  options.size = flags.size;
  options.all_new = !flags.compressible;
  options.outstanding = flags.outstanding;
  options.warm_up = duration_of(turn.warm_up);
  options.duration = duration_of(turn.seconds);
  options.transactions_max = turn.transactions_max;
  std::vector<std::int64_t> cpu_ns;
  const auto count = count_cpu(cluster, cpu_ns);
  std::uint64_t written = 0;
  const auto mark = [&](bool begin) {
    count(begin);
    written = cluster.written_bytes() - (begin ? 0 : written);
  };
  Load load(loop, client, options, mark, [&](const LoadReport& so_far) {
    cluster.check();
    show(fmt::format("{}: {:.0f} s, {:.0f} transactions/s", turn.name, so_far.seconds,
                     per_second(so_far.transactions, so_far.seconds)));
  });
  const LoadReport report = load.run();
  streamed.seconds += report.seconds;
  streamed.transactions += static_cast<double>(report.transactions);
  streamed.written_bytes += static_cast<double>(written);
  streamed.cpu_ns.resize(cpu_ns.size());
  for (std::size_t i = 0; i < cpu_ns.size(); ++i) streamed.cpu_ns[i] += cpu_ns[i];
  streamed.peak_rss = std::max(streamed.peak_rss, cluster.peak_rss_bytes());
}

// The process that LocalCluster starts; not for people, since nothing bounds its journal and its memory.
Exit run_unpacked_node(const std::string& path) {
  NodeConfig config = read_node_config(path);
  config.options.journal_bytes_max = config.options.group.compactor.segment_bytes = UINT64_MAX / 4;
  if (const auto served = serve_node(std::move(config)); !served) refuse(served.error());
  return Exit::ok;
}

// To a new cluster with segments off.
void stream_unpacked(real::Loop& loop, const std::string& parent, const Tuning& tuning,
                     const HistoryFlags& flags, const Turn& turn, Streamed& streamed) {
  const BenchDirectory directory(parent);
  LocalCluster cluster(ClusterKind::unpacked, directory.path() + "/unpacked", flags.nodes, tuning);
  stream(loop, cluster, flags, turn, streamed);
  for (const StatusResult& status : cluster.await_ready(loop, kReadyMax)) {
    if (status.groups.front().history_bytes > 0) refuse("history was packed although segments are off");
  }
}

// What no cluster can keep up: it neither packs nor makes files. All that it is given has room in the first file of its journal,
// which is made before it starts. It ends when that is full.
void stream_burst(real::Loop& loop, const std::string& parent, const HistoryFlags& flags,
                  Streamed& streamed) {
  const double seconds = std::clamp(flags.seconds / 6, 0.3, 4.0);
  const auto mib = std::clamp(static_cast<std::uint64_t>(seconds * kWholeJournalMibPerSecond),
                              std::uint64_t{64}, kWholeJournalMibMax);
  show("making a journal that holds everything");
  // A quarter of the file is for identities, and bodies are rounded up to sectors.
  const Turn turn{seconds, std::min(0.3, seconds / 4), (mib << 20) * 5 / 8 / bytes_in_log(flags.size),
                  "burst"};
  stream_unpacked(loop, parent, {"journal_file_mib = 8\n", mib}, flags, turn, streamed);
}

void print_json(const HistoryFlags& flags, const Streamed& packed, const Streamed& unpacked,
                const Streamed& burst) {
  const double cpu_us = microseconds_of(packed.cpu_ns);
  nlohmann::ordered_json json;
  json["what"] = "history";
  json["nodes"] = flags.nodes;
  json["size"] = flags.size;
  json["outstanding"] = flags.outstanding;
  json["seconds"] = rounded(packed.seconds);
  json["cpu_us_per_txn"] = rounded(cpu_us / std::max(1.0, packed.transactions));
  json["cpu_cores"] = rounded(cpu_us / 1e6 / std::max(1e-9, packed.seconds));
  json["peak_rss_mib"] = rounded(mebibytes(packed.peak_rss));
  json["compressible"] = flags.compressible;
  json["tps"] = std::round(packed.tps());
  json["unpacked_tps"] = std::round(unpacked.tps());
  json["ratio"] = rounded(packed.tps() / std::max(1.0, unpacked.tps()));
  json["disk_mb_s"] = rounded(packed.disk_mb_s());
  json["unpacked_disk_mb_s"] = rounded(unpacked.disk_mb_s());
  json["unpacked_cpu_us_per_txn"] =
      rounded(microseconds_of(unpacked.cpu_ns) / std::max(1.0, unpacked.transactions));
  json["burst_tps"] = std::round(burst.tps());
  json["of_burst"] = rounded(packed.tps() / std::max(1.0, burst.tps()));
  json["burst_disk_mb_s"] = rounded(burst.disk_mb_s());
  fmt::print("{}\n", json.dump());
}

// In turns, so that neither has the disk while it is fresh.
Exit run_history(const HistoryFlags& flags) {
  flags.check();
  real::Loop::capture_stop_signals();
  BenchDirectory directory(flags.dir);
  LocalCluster cluster(ClusterKind::replicas, directory.path() + "/replicas", flags.nodes);
  real::Loop loop;
  loop.on_stop_signal([&loop](int) { loop.stop(); });
  Streamed packed;
  Streamed unpacked;
  Streamed burst;
  for (int turn = 0; turn < kTurns; ++turn) {
    // The first time until its journal goes round, and makes no new files.
    const double warm_up = std::clamp(flags.seconds / (turn == 0 ? 4 : 20), 0.2, turn == 0 ? 10.0 : 1.0);
    stream(loop, cluster, flags, {flags.seconds / kTurns, warm_up, UINT64_MAX, "with packing"}, packed);
    stream_unpacked(loop, directory.path(), {}, flags,
                    {flags.seconds / kTurns, std::min(warm_up, 2.0), UINT64_MAX, "without packing"},
                    unpacked);
    stream_burst(loop, directory.path(), flags, burst);
  }
  show_done();
  if (flags.json) {
    print_json(flags, packed, unpacked, burst);
    return Exit::ok;
  }
  fmt::print(
      "history: {:.0f} transactions/s for {:.0f} s while it is packed into segments, {:.0f} while it is not: "
      "{:.2f} of it\n",
      packed.tps(), packed.seconds, unpacked.tps(), packed.tps() / std::max(1.0, unpacked.tps()));
  fmt::print(
      "  for moments, into a journal that was made beforehand: {:.0f}/s; packing keeps {:.2f} of that\n",
      burst.tps(), packed.tps() / std::max(1.0, burst.tps()));
  fmt::print("  the nodes wrote {:.0f}, {:.0f} and {:.0f} MB/s\n", packed.disk_mb_s(), unpacked.disk_mb_s(),
             burst.disk_mb_s());
  return Exit::ok;
}

}  // namespace

void add_bench_history(CLI::App& bench, Run& run) {
  CLI::App* command = bench.add_subcommand(
      "history", "Appends while history is packed into segments, next to the same without packing");
  command->footer("Example: reel bench history --seconds 60 --json");
  auto flags = std::make_shared<HistoryFlags>();
  flags->add_to(*command);
  command->add_option("--outstanding", flags->outstanding, "transactions without an answer at once")
      ->capture_default_str();
  command->add_option("--seconds", flags->seconds, "with packing, and as many without")
      ->capture_default_str();
  command->add_flag("--compressible", flags->compressible,
                    "data that compresses to a fraction; else to nothing, which is the most to write");
  add_json_flag(*command, flags->json);
  command->callback([flags, &run] { run = [flags] { return run_history(*flags); }; });
  add_bench_node(bench, run, "unpacked-node", run_unpacked_node);
}

}  // namespace reel::harness
