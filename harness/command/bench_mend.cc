#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <iterator>
#include <memory>
#include <nlohmann/json.hpp>

#include "harness/bench/figures.h"
#include "harness/bench/journal_bodies.h"
#include "harness/bench/load.h"
#include "harness/bench/load_data.h"
#include "harness/bench/local_cluster.h"
#include "harness/bench/mend_client.h"
#include "harness/command/bench_flags.h"
#include "harness/command/command.h"
#include "harness/process/progress.h"
#include "io/real/clock.h"
#include "node/log/selection.h"

namespace reel::harness {
namespace {

// Next to nothing stays in memory, and all of the log in the journal.
constexpr const char* kReadsItsDisk = "cache_mib = 1\nsegment_mib = 1024\nverify_mib_per_s = 1\n";
constexpr std::uint64_t kLogBytes = std::uint64_t{48} << 20;
constexpr std::uint64_t kCachedBytes = std::uint64_t{12} << 20;  // of its end, more than what a node keeps
constexpr std::uint32_t kAppendsPerSecond = 200;
// Between two questions: until the disk has nothing to do for the one before.
constexpr io::Duration kPause = io::milliseconds(30);
constexpr io::Duration kMendedMax = io::seconds(30);

struct MendFlags : ClusterFlags {
  std::uint32_t outstanding = 512;
  std::uint32_t times = 100;

  void check() const {
    check_nodes(3, ": others have to have what is damaged");
    check_bounds("--size", size, 1, 4096);
    check_bounds("--outstanding", outstanding, 1, 4096);
    check_bounds("--times", times, 1, 10'000);
  }
};

struct Mended {
  std::vector<double> read_ms;     // of whole entries, from the disk
  std::vector<double> damaged_ms;  // of damaged ones that a node noticed
  std::vector<std::string> errors;
  std::uint32_t unnoticed = 0;
  std::uint64_t entry_bytes = 0;  // of all that were damaged
};

double quantile(std::vector<double> values, double part) {
  if (values.empty()) return 0;
  std::sort(values.begin(), values.end());
  return values[static_cast<std::size_t>(part * static_cast<double>(values.size() - 1))];
}

void write_log(real::Loop& loop, LocalCluster& cluster, const MendFlags& flags) {
  (void)cluster.await_ready(loop, kReadyMax);
  RealClient client(loop, cluster.connect_flags());
  LoadOptions options;
  options.size = flags.size;
  options.outstanding = flags.outstanding;
  options.warm_up = {};
  options.duration = io::seconds(3600);
  options.transactions_max = kLogBytes / bytes_in_log(flags.size);
  Load load(loop, client, options, [](bool) {}, [](const LoadReport&) {});
  (void)load.run();
}

// Damages entries of one node after the other and asks that node for them, from the end of the log to its front: a node reads ahead,
// so what lies before the last question is not in its memory.
class Mending {
 public:
  Mending(real::Loop& loop, const LocalCluster& cluster, MendClient& client, const MendFlags& flags)
      : loop_(loop), cluster_(cluster), client_(client), flags_(flags) {
    for (std::uint32_t node = 1; node <= cluster.nodes(); ++node)
      bodies_.push_back(bodies_in(cluster.config(node).dir));
    std::uint64_t bytes = 0;
    for (auto body = bodies_.front().rbegin(); body != bodies_.front().rend(); ++body) {
      if (bytes > kCachedBytes) entries_.push_back(body->first);
      bytes += body->second.bytes;
    }
    if (entries_.size() < 2 * std::size_t{flags.times}) {
      misuse("--times is too large for a log with " + std::to_string(entries_.size()) +
             " entries: damage fewer, or write smaller ones with a smaller --outstanding");
    }
  }

  Mended run() {
    const std::size_t stride = entries_.size() / (2 * std::size_t{flags_.times});
    for (std::uint32_t i = 0; i < flags_.times; ++i) {
      const std::uint32_t node = i % cluster_.nodes() + 1;
      cluster_.check();
      show(fmt::format("mend: {} of {}", i + 1, flags_.times));
      read(node, entries_[2 * i * stride], false);
      read(node, entries_[(2 * i + 1) * stride], true);
    }
    return std::move(mended_);
  }

 private:
  void read(std::uint32_t node, Index index, bool damaged) {
    const std::string directory = cluster_.config(node).dir;
    const auto body = bodies_[node - 1].find(index);
    const auto payload = body == bodies_[node - 1].end() ? std::nullopt : read_body(directory, body->second);
    std::optional<CommittedRecord> wanted;
    if (payload) {
      log::for_each_transaction(payload->span(), TxnId(), [&](const log::Transaction& transaction) {
        wanted = log::cut_out(*payload, transaction);
        return false;
      });
    }
    if (!wanted) refuse("an entry of the benchmark is not where it was written");
    if (damaged) damage_body(directory, body->second);
    pause();
    const auto took = client_.look_up(NodeId(node), wanted->id, wanted->record);
    if (!took) return mended_.errors.push_back(took.error());
    const double ms = static_cast<double>(took->ns) / 1e6;
    if (!damaged) return mended_.read_ms.push_back(ms);
    if (!has_noticed(node, body->second)) {
      ++mended_.unnoticed;
      return;
    }
    mended_.damaged_ms.push_back(ms);
    mended_.entry_bytes += body->second.bytes;
  }

  bool has_noticed(std::uint32_t node, const JournalBody& body) {
    const auto status = client_.status(NodeId(node));
    return status && std::ranges::any_of(status->findings, [&](const DiskFinding& finding) {
             return finding.file == body.file && finding.offset == body.offset;
           });
  }

  void pause() {
    if (!loop_.run_for(kPause)) refuse("interrupted");
  }

  real::Loop& loop_;
  const LocalCluster& cluster_;
  MendClient& client_;
  const MendFlags& flags_;
  std::vector<std::map<Index, JournalBody>> bodies_;  // [0] of node 1
  std::vector<Index> entries_;                        // the last one first
  Mended mended_;
};

void await_whole(real::Loop& loop, LocalCluster& cluster) {
  const io::Instant until = real::monotonic_now() + kMendedMax;
  while (true) {
    const auto statuses = cluster.await_ready(loop, kReadyMax);
    if (std::ranges::all_of(statuses, [](const StatusResult& status) { return status.damaged == 0; })) return;
    if (real::monotonic_now() > until) refuse("a node still has damage that others could have mended");
  }
}

void print_json(const MendFlags& flags, const Mended& mended, const MendClient& client,
                const std::vector<std::int64_t>& cpu_ns, double seconds, const LocalCluster& cluster) {
  const double read_ms = quantile(mended.read_ms, 0.5);
  const double cpu_us = microseconds_of(cpu_ns);
  nlohmann::ordered_json json;
  json["what"] = "mend";
  json["nodes"] = flags.nodes;
  json["size"] = flags.size;
  json["outstanding"] = flags.outstanding;
  json["seconds"] = rounded(seconds);
  json["cpu_us_per_txn"] =
      rounded(cpu_us / static_cast<double>(std::max<std::uint64_t>(client.appends().count(), 1)));
  json["cpu_cores"] = rounded(cpu_us / 1e6 / std::max(1e-9, seconds));
  json["peak_rss_mib"] = rounded(mebibytes(cluster.peak_rss_bytes()));
  json["damaged"] = mended.damaged_ms.size();
  json["unnoticed"] = mended.unnoticed;
  json["entry_bytes"] = mended.entry_bytes / std::max<std::size_t>(mended.damaged_ms.size(), 1);
  json["mend_ms"] = {{"p50", rounded(std::max(0.0, quantile(mended.damaged_ms, 0.5) - read_ms))},
                     {"max", rounded(std::max(0.0, quantile(mended.damaged_ms, 1) - read_ms))}};
  json["read_ms"] = {{"p50", rounded(read_ms)}, {"max", rounded(quantile(mended.read_ms, 1))}};
  json["append_ms"] = {{"p50", rounded(microseconds(client.appends().quantile_ns(500'000)) / 1e3)},
                       {"max", rounded(microseconds(client.appends().max_ns()) / 1e3)}};
  json["errors"] = mended.errors.size();
  fmt::print("{}\n", json.dump());
}

Exit run_mend(const MendFlags& flags) {
  flags.check();
  real::Loop::capture_stop_signals();
  BenchDirectory directory(flags.dir);
  LocalCluster cluster(ClusterKind::replicas, directory.path() + "/replicas", flags.nodes, {kReadsItsDisk});
  real::Loop loop;
  loop.on_stop_signal([&loop](int) { loop.stop(); });
  show("writing the log");
  write_log(loop, cluster, flags);
  (void)cluster.await_ready(loop, kReadyMax);
  RealClient connection(loop, cluster.connect_flags());
  MendClient client(loop, connection, flags.size, kAppendsPerSecond);
  std::vector<std::int64_t> cpu_ns;
  Mending mending(loop, cluster, client, flags);
  const auto cpu = count_cpu(cluster, cpu_ns);
  const io::Instant began = real::monotonic_now();
  cpu(true);
  Mended mended = mending.run();
  cpu(false);
  const double seconds = static_cast<double>((real::monotonic_now() - began).ns) / 1e9;
  await_whole(loop, cluster);
  show_done();
  if (!client.append_error().empty()) mended.errors.push_back(client.append_error());
  if (mended.damaged_ms.empty() && mended.errors.empty()) refuse("no node noticed any damage");
  if (flags.json) {
    print_json(flags, mended, client, cpu_ns, seconds, cluster);
    return Exit::ok;
  }
  const double read_ms = quantile(mended.read_ms, 0.5);
  fmt::print(
      "mend: {} damaged entries of {:.0f} KiB were whole again {:.2f} ms after a node read them, the slowest "
      "after "
      "{:.2f} ms; {} errors\n",
      mended.damaged_ms.size(),
      static_cast<double>(mended.entry_bytes) / 1024 /
          std::max(1.0, static_cast<double>(mended.damaged_ms.size())),
      std::max(0.0, quantile(mended.damaged_ms, 0.5) - read_ms),
      std::max(0.0, quantile(mended.damaged_ms, 1) - read_ms), mended.errors.size());
  fmt::print("  reading an undamaged one from the disk takes {:.2f} ms, {:.2f} at most\n", read_ms,
             quantile(mended.read_ms, 1));
  if (!mended.errors.empty()) fmt::print("  the first error: {}\n", mended.errors.front());
  return Exit::ok;
}

}  // namespace

void add_bench_mend(CLI::App& bench, Run& run) {
  CLI::App* command = bench.add_subcommand(
      "mend", "How long damage on a node's disk lasts, from when it is read until others have mended it");
  command->footer(
      "Example: reel bench mend --times 300 --json\n"
      "What a reader waits longer for a damaged entry than, in the median, for a whole one; both are read "
      "from the "
      "disk.");
  auto flags = std::make_shared<MendFlags>();
  flags->add_to(*command, {.nodes = "processes, 3 to 7; each is damaged in its turn"});
  command
      ->add_option("--outstanding", flags->outstanding,
                   "transactions without an answer while the log is written: more make larger entries")
      ->capture_default_str();
  command->add_option("--times", flags->times, "entries to damage, one after the other")
      ->capture_default_str();
  add_json_flag(*command, flags->json);
  command->callback([flags, &run] { run = [flags] { return run_mend(*flags); }; });
}

}  // namespace reel::harness
