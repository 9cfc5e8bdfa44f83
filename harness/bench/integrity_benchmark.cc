// integrity_benchmark: what identity sectors and checksums of entries cost appends. Disks change their speed by more than that from
// one run to the next, so one cluster does with and without them in turns, twenty times a second, all nodes by the same clock.
//
// The nodes are those of `reel node`. Two of their calls are led here by the linker (--wrap), so that no program that keeps
// anybody's data has a switch for this: what these nodes write is of no use to any node. Their scrubber is off.
#include <fcntl.h>
#include <fmt/core.h>
#include <liburing.h>

#include <cmath>
#include <cstring>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "harness/bench/figures.h"
#include "harness/bench/load.h"
#include "harness/bench/local_cluster.h"
#include "harness/command/bench_flags.h"
#include "harness/command/command.h"
#include "harness/process/progress.h"
#include "harness/serving/serve_node.h"
#include "io/real/clock.h"

namespace reel::harness {
namespace {

constexpr io::Duration kTurn = io::milliseconds(50);
// Answers at the beginning of a turn are to what was written in the one before.
constexpr io::Duration kCarriedOver = io::milliseconds(15);
// Of anything longer, only so much goes into its checksum.
constexpr std::size_t kHeadBytes = 256;
constexpr std::string_view kIdentityMagic = "REELIDNT";  // node/journal/FORMAT.md
constexpr std::string_view kLeftOut = "identities are left out";

std::int64_t pair_at(io::Instant time) { return time.ns / kTurn.ns / 2; }

// Of each pair of turns one has identities and checksums. Which one is drawn, or whatever a node does regularly could fall on the
// same kind each time.
bool is_protected(io::Instant time) {
  const std::uint64_t first = io::keyed_hash(0, {static_cast<std::uint64_t>(pair_at(time))});
  return (first + static_cast<std::uint64_t>(time.ns / kTurn.ns)) % 2 == 0;
}

bool writes_an_identity(const io_uring_sqe& entry) {
  if (entry.opcode != IORING_OP_WRITEV || entry.len != 1) return false;
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the kernel's interface has addresses as numbers.
  const auto* part = reinterpret_cast<const iovec*>(entry.addr);
  return std::memcmp(part->iov_base, kIdentityMagic.data(), kIdentityMagic.size()) == 0;
}

int open_nowhere() {
  fmt::print(stderr, "{}\n", kLeftOut);
  return ::open("/dev/null", O_WRONLY | O_CLOEXEC);
}

}  // namespace

io::Checksum real_checksum(std::span<const std::byte> content) asm("__real_" REEL_CHECKSUM_SYMBOL);
io::Checksum checksum_in_turns(std::span<const std::byte> content) asm("__wrap_" REEL_CHECKSUM_SYMBOL);
int real_submit(io_uring* ring) asm("__real_io_uring_submit");
int submit_in_turns(io_uring* ring) asm("__wrap_io_uring_submit");

// The value is the same in both turns, for what is made in one is verified in the other.
io::Checksum checksum_in_turns(std::span<const std::byte> content) {
  if (content.size() <= kHeadBytes) return real_checksum(content);
  if (is_protected(real::monotonic_now())) (void)real_checksum(content);
  return real_checksum(content.first(kHeadBytes));
}

int submit_in_turns(io_uring* ring) {
  if (is_protected(real::monotonic_now())) return real_submit(ring);
  for (unsigned at = ring->sq.sqe_head; at != ring->sq.sqe_tail; ++at) {
    io_uring_sqe& entry = ring->sq.sqes[at & ring->sq.ring_mask];
    if (!writes_an_identity(entry)) continue;
    static const int nowhere = open_nowhere();
    entry.fd = nowhere;
  }
  return real_submit(ring);
}

namespace {

struct Flags : ClusterFlags {
  std::uint32_t outstanding = 4096;
  double seconds = 300;
};

// Transactions that were answered in two turns that follow each other.
struct Pair {
  double with = 0;
  double without = 0;
};

struct Cost {
  std::size_t pairs = 0;
  double tps = 0;
  double unprotected_tps = 0;
  double percent = 0;
  double error_percent = 0;  // one standard error, by the delta method for a ratio of sums
};

// The first and the last pair are not whole. One in which nothing was answered counts, too.
Cost cost_of(std::map<std::int64_t, Pair> pairs) {
  if (pairs.size() < 4) refuse("the cluster has hardly answered: give it more --seconds");
  const auto count = static_cast<double>(pairs.rbegin()->first - pairs.begin()->first - 1);
  pairs.erase(pairs.begin());
  pairs.erase(std::prev(pairs.end()));
  Pair all;
  for (const auto& [number, pair] : pairs) all = {all.with + pair.with, all.without + pair.without};
  if (all.without == 0) refuse("the cluster has hardly answered: give it more --seconds");
  const double ratio = all.with / all.without;
  double squares = 0;
  for (const auto& [number, pair] : pairs) squares += std::pow(pair.with - ratio * pair.without, 2);
  const double seconds = count * static_cast<double>((kTurn - kCarriedOver).ns) / 1e9;
  return {static_cast<std::size_t>(count), all.with / seconds, all.without / seconds, 100 * (1 - ratio),
          100 * std::sqrt(squares * count / (count - 1)) / all.without};
}

Cost measure(const Flags& flags) {
  real::Loop::capture_stop_signals();
  const BenchDirectory directory(flags.dir);
  LocalCluster cluster(ClusterKind::replicas, directory.path() + "/replicas", flags.nodes);
  real::Loop loop;
  loop.on_stop_signal([&loop](int) { loop.stop(); });
  (void)cluster.await_ready(loop, kReadyMax);
  RealClient client(loop, cluster.connect_flags());
  std::map<std::int64_t, Pair> pairs;
  LoadOptions options;
  options.size = flags.size;
  options.outstanding = flags.outstanding;
  options.duration = duration_of(flags.seconds);
  options.answered = [&pairs](io::Instant time, std::uint32_t count) {
    Pair& pair = pairs[pair_at(time)];
    if (time.ns % kTurn.ns >= kCarriedOver.ns) (is_protected(time) ? pair.with : pair.without) += count;
  };
  const auto watched = watch(cluster, "in turns");
  Load load(loop, client, options, [](bool) {}, [&](const LoadReport& so_far) { watched(so_far.seconds); });
  (void)load.run();
  show_done();
  for (std::uint32_t node = 1; node <= flags.nodes; ++node) {
    if (!cluster.has_said(node, kLeftOut))
      refuse(fmt::format("node {} has left no identity out: give it more --seconds", node));
  }
  return cost_of(std::move(pairs));
}

Exit run_benchmark(const Flags& flags) {
  flags.check_nodes();
  flags.check_size();
  check_bounds("--outstanding", flags.outstanding, 1, kOutstandingMax);
  check_bounds("--seconds", flags.seconds, 1, 86'400);
  const Cost cost = measure(flags);
  if (flags.json) {
    const nlohmann::ordered_json json{{"what", "integrity"},
                                      {"nodes", flags.nodes},
                                      {"size", flags.size},
                                      {"outstanding", flags.outstanding},
                                      {"pairs", cost.pairs},
                                      {"tps", std::round(cost.tps)},
                                      {"unprotected_tps", std::round(cost.unprotected_tps)},
                                      {"cost_percent", rounded(cost.percent)},
                                      {"error_percent", rounded(cost.error_percent)}};
    fmt::print("{}\n", json.dump());
  } else {
    fmt::print(
        "{:.0f} transactions/s with identities and checksums, {:.0f} without: they cost {:.1f} ± {:.1f} %\n",
        cost.tps, cost.unprotected_tps, cost.percent, cost.error_percent);
  }
  return Exit::ok;
}

// The process that LocalCluster starts.
Exit run_node(const std::string& path) {
  NodeConfig config = read_node_config(path);
  config.disk_engine = "uring";
  config.options.scrubber.bytes_per_second = 1;  // it would find what was left out
  if (const auto served = serve_node(std::move(config)); !served) refuse(served.error());
  return Exit::ok;
}

}  // namespace
}  // namespace reel::harness

int main(int argc, char** argv) {
  using namespace reel::harness;
  CLI::App app("Appends with identity sectors and checksums, in turns with appends without them",
               "integrity_benchmark");
  app.footer("Example: integrity_benchmark --seconds 300 --json");
  Flags flags;
  flags.add_to(app);
  app.add_option("--outstanding", flags.outstanding, "transactions without an answer at once")
      ->capture_default_str();
  app.add_option("--seconds", flags.seconds, "of both kinds together")->capture_default_str();
  add_json_flag(app, flags.json);
  Run run = [&] { return run_benchmark(flags); };
  add_bench_node(app, run, "node", run_node);
  return run_command_line(app, run, argc, argv);
}
