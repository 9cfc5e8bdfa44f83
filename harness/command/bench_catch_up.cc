#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>

#include "harness/bench/catch_up_watch.h"
#include "harness/bench/cluster_status.h"
#include "harness/bench/figures.h"
#include "harness/bench/interval.h"
#include "harness/bench/load.h"
#include "harness/bench/load_data.h"
#include "harness/bench/machine.h"
#include "harness/bench/stretch.h"
#include "harness/command/bench_flags.h"
#include "harness/command/command.h"
#include "harness/process/progress.h"
#include "harness/serving/readmission.h"
#include "io/real/clock.h"

namespace reel::harness {
namespace {

constexpr io::Duration kDiskEach = io::seconds(1);
constexpr io::Duration kCatchUpMax = io::seconds(3600);
constexpr double kLoadSeconds = 3;  // that the peak, and the load alone, are measured for

struct CatchUpFlags : ClusterFlags {
  std::uint32_t clients = 16;
  std::uint64_t history_bytes = std::uint64_t{512} << 20;
  double load = 0;  // share of the peak

  void check() const {
    check_nodes(3, ": the others have to serve");
    check_size();
    check_bounds("--clients", clients, 1, 1000);
    if (history_bytes < 1u << 20 || history_bytes > std::uint64_t{1} << 40) {
      misuse("--history must be from 1MiB to 1TiB");
    }
    check_bounds("--load", load, 0, 1);
  }
  std::uint64_t record_bytes() const { return bytes_in_log(size); }
};

struct CaughtUp {
  double seconds = 0;  // from the node's start until it had everything
  std::uint64_t transactions = 0;
  std::vector<std::int64_t> cpu_ns;
  // With a load beside it, transactions a second:
  double peak_tps = 0;
  double before_tps = 0;  // with all nodes
  double tps = 0;         // meanwhile

  double mb_s(const CatchUpFlags& flags) const {
    return static_cast<double>(transactions * flags.record_bytes()) / 1e6 / std::max(1e-9, seconds);
  }
  double loss_percent() const { return 100 * (1 - tps / std::max(1.0, before_tps)); }
};

void fill(real::Loop& loop, LocalCluster& cluster, const CatchUpFlags& flags) {
  (void)cluster.await_ready(loop, kReadyMax);
  RealClient client(loop, cluster.connect_flags());
  LoadOptions options;
  options.size = flags.size;
  options.all_new = true;
  options.outstanding = 4096;
  options.warm_up = {};
  options.duration = io::seconds(86'400);
  options.transactions_max = flags.history_bytes / flags.record_bytes() + 1;
  Load load(
      loop, client, options, [](bool) {},
      [&](const LoadReport& so_far) {
        cluster.check();
        show(fmt::format("filling the log: {:.0f} MiB", mebibytes(so_far.answered * flags.record_bytes())));
      });
  (void)load.run();
}

// A follower loses all that it has.
std::uint32_t lose_one(real::Loop& loop, LocalCluster& cluster) {
  const auto node = static_cast<std::uint32_t>(follower_of(cluster.await_ready(loop, kReadyMax)).value);
  cluster.kill(node);
  const auto anew = readmit(cluster.config(node));
  if (!anew) refuse(anew.error());
  std::error_code ignored;
  std::filesystem::remove_all(anew->aside, ignored);
  return node;
}

CaughtUp measure_idle(real::Loop& loop, LocalCluster& cluster) {
  const std::uint32_t node = lose_one(loop, cluster);
  CaughtUp measured;
  CatchUpWatch catching_up(loop, cluster, node);
  const auto cpu = count_cpu(cluster, measured.cpu_ns);
  cpu(true);
  const io::Instant began = real::monotonic_now();
  cluster.start(node);
  const auto enough = [&] { return catching_up.done(); };
  (void)run_measured(loop, {{}, kCatchUpMax, enough}, {}, [](bool) {}, watch(cluster, "catching up"));
  if (!enough()) refuse("the node did not catch up within an hour");
  cpu(false);
  measured.seconds = static_cast<double>((catching_up.when() - began).ns) / 1e9;
  measured.transactions = catching_up.transactions();
  return measured;
}

OpenLoadOptions load_of(const CatchUpFlags& flags) {
  OpenLoadOptions load;
  load.clients = flags.clients;
  load.outstanding = kOutstandingMax;
  load.size = flags.size;
  load.all_new = true;
  load.duration = duration_of(kLoadSeconds);
  return load;
}

CaughtUp measure_beside_load(real::Loop& loop, LocalCluster& cluster, const CatchUpFlags& flags) {
  CaughtUp measured;
  OpenLoadOptions load = load_of(flags);
  const Burst burst = find_burst(loop, cluster, load, kLoadSeconds);
  measured.peak_tps = sustained_tps(loop, cluster, load, burst, kLoadSeconds);
  load.rate = std::max(1.0, measured.peak_tps * flags.load);
  measured.before_tps = run_stretch(loop, cluster, load, "load alone").tps();
  const std::uint32_t node = lose_one(loop, cluster);
  CatchUpWatch catching_up(loop, cluster, node);
  load.duration = kCatchUpMax;
  load.enough = [&] { return catching_up.done(); };
  OpenLoad beside(loop, cluster.connect_flags(), load);
  const auto cpu = count_cpu(cluster, measured.cpu_ns);
  io::Instant began;
  const auto mark = [&](bool begin) {
    cpu(begin);
    if (!begin) return;
    began = real::monotonic_now();
    cluster.start(node);
  };
  const OpenLoadReport report = beside.run(mark, [&](double seconds, std::uint64_t) {
    if (began != io::Instant()) cluster.check();
    show(fmt::format("catching up beside a load: {:.0f} s", seconds));
  });
  if (!catching_up.done()) refuse("the node did not catch up within an hour");
  measured.seconds = static_cast<double>((catching_up.when() - began).ns) / 1e9;
  measured.transactions = catching_up.transactions();
  measured.tps = per_second(report.transactions, report.seconds);
  return measured;
}

void print_json(const CatchUpFlags& flags, const CaughtUp& measured, const SequentialRate& disk,
                const LocalCluster& cluster) {
  const double cpu_us = microseconds_of(measured.cpu_ns);
  const auto if_loaded = [&](double figure) {
    return flags.load > 0 ? nlohmann::ordered_json(rounded(figure)) : nlohmann::ordered_json();
  };
  nlohmann::ordered_json json;
  json["what"] = "catch-up";
  json["nodes"] = flags.nodes;
  json["size"] = flags.size;
  json["outstanding"] = nullptr;
  json["seconds"] = rounded(measured.seconds);
  json["cpu_us_per_txn"] =
      rounded(cpu_us / static_cast<double>(std::max<std::uint64_t>(measured.transactions, 1)));
  json["cpu_cores"] = rounded(cpu_us / 1e6 / std::max(1e-9, measured.seconds));
  json["peak_rss_mib"] = rounded(mebibytes(cluster.peak_rss_bytes()));
  json["log_bytes"] = measured.transactions * flags.record_bytes();
  json["mb_s"] = rounded(measured.mb_s(flags));
  json["disk_write_mb_s"] = rounded(disk.write_mb_s);
  json["disk_read_mb_s"] = rounded(disk.read_mb_s);
  json["of_disk"] = rounded(measured.mb_s(flags) / std::max(1e-9, disk.write_mb_s));
  json["load"] = flags.load;
  json["peak_tps"] = if_loaded(measured.peak_tps);
  json["before_tps"] = if_loaded(measured.before_tps);
  json["tps"] = if_loaded(measured.tps);
  json["loss_percent"] = if_loaded(measured.loss_percent());
  fmt::print("{}\n", json.dump());
}

Exit run_catch_up(const CatchUpFlags& flags) {
  flags.check();
  real::Loop::capture_stop_signals();
  BenchDirectory directory(flags.dir);
  show("measuring the disk");
  const SequentialRate disk = measure_sequential(directory.path(), kDiskEach);
  LocalCluster cluster(ClusterKind::replicas, directory.path() + "/replicas", flags.nodes);
  real::Loop loop;
  loop.on_stop_signal([&loop](int) { loop.stop(); });
  fill(loop, cluster, flags);
  const CaughtUp measured =
      flags.load > 0 ? measure_beside_load(loop, cluster, flags) : measure_idle(loop, cluster);
  show_done();
  if (flags.json) {
    print_json(flags, measured, disk, cluster);
    return Exit::ok;
  }
  fmt::print(
      "catch-up: a node without anything had {:.0f} MiB of log after {:.2f} s: {:.0f} MB/s, {:.0f} % of what "
      "the disk writes in sequence ({:.0f} MB/s; it reads {:.0f})\n",
      mebibytes(measured.transactions * flags.record_bytes()), measured.seconds, measured.mb_s(flags),
      100 * measured.mb_s(flags) / std::max(1e-9, disk.write_mb_s), disk.write_mb_s, disk.read_mb_s);
  if (flags.load > 0) {
    fmt::print(
        "  beside {:.0f} % of the peak of {:.0f} transactions/s: {:.0f} answered a second, {:.0f} before; "
        "{:.1f} % "
        "lost\n",
        100 * flags.load, measured.peak_tps, measured.tps, measured.before_tps, measured.loss_percent());
  }
  return Exit::ok;
}

}  // namespace

void add_bench_catch_up(CLI::App& bench, Run& run) {
  CLI::App* command = bench.add_subcommand(
      "catch-up", "How fast a node whose directory was made anew gets everything from the others");
  command->footer("Example: reel bench catch-up --history 4GiB --load 0.3 --json");
  auto flags = std::make_shared<CatchUpFlags>();
  flags->add_to(*command, {.nodes = "processes, 3 to 7",
                           .size = "bytes of a transaction's data; they do not compress"});
  command->add_option("--history", flags->history_bytes, "of transactions, to write first, like 4GiB")
      ->transform(CLI::AsSizeValue(false))
      ->default_str("512MiB");
  command
      ->add_option("--load", flags->load,
                   "appends meanwhile, by the clock: this share of the most that the cluster takes")
      ->capture_default_str();
  command->add_option("--clients", flags->clients, "that append, each with a connection of its own")
      ->capture_default_str();
  add_json_flag(*command, flags->json);
  command->callback([flags, &run] { run = [flags] { return run_catch_up(*flags); }; });
}

}  // namespace reel::harness
