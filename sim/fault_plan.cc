// Plans: drawn by swarm, told as text and read back. Carrying them out: fault.cc.
#include <algorithm>
#include <array>
#include <charconv>

#include "io/ports/assert.h"
#include "sim/fault.h"

namespace reel::sim {
namespace {

constexpr std::size_t kProgramsMax = 4'096;
constexpr std::size_t kTargetsMax = 4'096;
constexpr std::size_t kPlanTextMax = 1u << 20;

}  // namespace

FaultSet all_faults() { return FaultSet().set(); }

std::expected<FaultSet, std::string> parse_fault_set(std::string_view list) {
  FaultSet set;
  if (list == "none" || list.empty()) return set;
  if (list == "all") return all_faults();
  while (!list.empty()) {
    const std::size_t comma = std::min(list.find(','), list.size());
    const std::string_view word = list.substr(0, comma);
    list.remove_prefix(std::min(comma + 1, list.size()));
    bool known = false;
    for (std::size_t i = 0; i < kFaultKinds; ++i) {
      const std::string_view name = name_of(static_cast<FaultKind>(i));
      if (name != word && name.substr(0, name.find('.')) != word) continue;
      set.set(i);
      known = true;
    }
    if (!known)
      return std::unexpected("unknown fault '" + std::string(word) + "'; try all, none, net, net.drop, …");
  }
  return set;
}

void FaultPlan::keep(const FaultSet& kinds) {
  std::erase_if(programs,
                [&](const FaultProgram& program) { return !kinds[static_cast<std::size_t>(program.kind)]; });
}

// ---- drawing a plan ---------------------------------------------------------------------------------------

namespace {

// One draw of a plan: which kind, which of its programs, which field.
class PlanDraw {
 public:
  PlanDraw(Decisions& decisions, const PlanOptions& options) : decisions_(decisions), options_(options) {}

  std::uint64_t range(FaultKind kind, std::uint32_t program, std::uint32_t field, std::uint64_t low,
                      std::uint64_t high) {
    const std::uint32_t place = (static_cast<std::uint32_t>(kind) << 8) | field;
    return decisions_.range({Choice::fault_plan, place, program, 0}, low, high);
  }
  bool coin(FaultKind kind, std::uint32_t program, std::uint32_t field, std::uint64_t which) {
    const std::uint32_t place = (static_cast<std::uint32_t>(kind) << 8) | field;
    return decisions_.below({Choice::fault_plan, place, program, which}, 2) == 1;
  }
  bool permille(std::uint32_t place, std::uint32_t share) {
    return decisions_.permille({Choice::fault_plan, 0xff'0000 | place, 0, 0}, share);
  }

  void interval(FaultProgram& program, std::uint32_t number, std::uint64_t shortest, std::uint64_t longest);
  void side(FaultProgram& program, std::uint32_t number);
  void one_target(FaultProgram& program, std::uint32_t number);
  void fill(FaultProgram& program, std::uint32_t number);
  void await(FaultProgram& program, std::uint32_t number);
  std::uint32_t programs_of(FaultKind kind);
  void thin_out(FaultSet& on);
  std::vector<FaultProgram> programs_at_sites();

 private:
  std::uint64_t phase() const { return static_cast<std::uint64_t>((options_.end - options_.start).ns); }
  io::Duration clock_error(FaultKind kind, std::uint32_t number, std::uint32_t field);
  void fill_rate(FaultProgram& program, std::uint32_t number);
  void fill_cut(FaultProgram& program, std::uint32_t number);
  void fill_strikes(FaultProgram& program, std::uint32_t number);
  void fill_revocation(FaultProgram& program, std::uint32_t number);

  Decisions& decisions_;
  const PlanOptions& options_;
};

constexpr std::uint64_t kMs = 1'000'000;

// Most bugs that others found late needed not one fault but two together: damage and an election, or somebody who has not heard that
// another one leads. So some runs have a pair of these for sure.
constexpr std::array<std::pair<FaultKind, FaultKind>, 10> kPairs = {{
    {FaultKind::disk_rot, FaultKind::node_crash},
    {FaultKind::disk_latent, FaultKind::admin_transfer},
    {FaultKind::disk_lost_write, FaultKind::node_restart_all},
    {FaultKind::disk_crash_torn, FaultKind::node_crash_loop},
    {FaultKind::disk_full, FaultKind::node_crash},
    {FaultKind::disk_wiped, FaultKind::admin_transfer},
    {FaultKind::disk_stall, FaultKind::net_isolate},
    {FaultKind::net_partition_oneway, FaultKind::node_pause},
    {FaultKind::net_half_open, FaultKind::admin_transfer},
    {FaultKind::clock_freeze, FaultKind::net_isolate},
}};
constexpr std::uint32_t kPairPermille = 250;

// What may strike at sites, and in which share of the runs that have such programs.
struct AtSites {
  Sites sites;
  FaultKind kind;
  std::uint32_t permille;
};
constexpr AtSites kAtSites[] = {
    {Sites::requests, FaultKind::node_crash, 500},
    {Sites::requests, FaultKind::disk_stall, 400},
    {Sites::requests, FaultKind::disk_eio, 150},
    {Sites::requests, FaultKind::disk_sync_error, 150},
    {Sites::parcels, FaultKind::net_drop, 250},
    {Sites::parcels, FaultKind::net_reorder, 400},
    {Sites::parcels, FaultKind::net_duplicate, 400},
    {Sites::marks, FaultKind::disk_wiped, 100},
    {Sites::marks, FaultKind::node_crash, 200},
    {Sites::marks, FaultKind::node_restart_all, 100},
    {Sites::marks, FaultKind::node_pause, 200},
    {Sites::marks, FaultKind::disk_rot, 150},
    {Sites::marks, FaultKind::admin_transfer, 150},
    {Sites::marks, FaultKind::admin_snapshot, 200},
    {Sites::marks, FaultKind::admin_truncate, 150},
    {Sites::requests, FaultKind::disk_rot, 300},
    {Sites::requests, FaultKind::disk_latent, 100},
    {Sites::requests, FaultKind::disk_full, 100},
    {Sites::requests, FaultKind::disk_lost_write, 100},
    {Sites::requests, FaultKind::disk_stale_read, 150},
    {Sites::requests, FaultKind::disk_misdirect_read, 150},
    {Sites::marks, FaultKind::net_clog, 150},
    {Sites::marks, FaultKind::net_reset, 150},
    {Sites::marks, FaultKind::disk_stall, 100},
    {Sites::marks, FaultKind::clock_step, 100},
    {Sites::marks, FaultKind::admin_pause, 100},
    {Sites::requests, FaultKind::disk_read_outage, 100},
    {Sites::requests, FaultKind::disk_short, 100},
    {Sites::marks, FaultKind::disk_scratch, 100},
    {Sites::marks, FaultKind::disk_lost_file, 100},
    {Sites::marks, FaultKind::disk_denied, 100},
};

// Milliseconds as often as minutes. One in three is a wrong time zone, day or year: longer than sessions last and history is kept.
io::Duration PlanDraw::clock_error(FaultKind kind, std::uint32_t number, std::uint32_t field) {
  const bool is_far = range(kind, number, 14, 0, 2) == 2;
  return span_of((5 * kMs) << (is_far ? range(kind, number, 15, 20, 33) : range(kind, number, field, 0, 18)));
}

std::uint32_t PlanDraw::programs_of(FaultKind kind) {
  if (is_cut(kind)) return static_cast<std::uint32_t>(range(kind, 0, 1, 1, 3)) * options_.intensity;
  if (is_rate(kind)) return static_cast<std::uint32_t>(range(kind, 0, 1, 1, 2)) * options_.intensity;
  if (makes_forget(kind)) return 4;  // moments at which a node may forget are rare
  return 1;
}

void PlanDraw::interval(FaultProgram& program, std::uint32_t number, std::uint64_t shortest,
                        std::uint64_t longest) {
  const std::uint64_t high = std::max(std::min(longest, phase()), std::uint64_t{1});
  const std::uint64_t length = range(program.kind, number, 2, std::min(shortest, high), high);
  const std::uint64_t start = range(program.kind, number, 3, 0, phase() - std::min(length, phase()));
  program.start = options_.start + span_of(start);
  program.end = std::min(program.start + span_of(length), options_.end);
}

// A side of a partition: some nodes, not all, and some clients.
void PlanDraw::side(FaultProgram& program, std::uint32_t number) {
  const std::vector<io::NodeId>& nodes = options_.nodes;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (coin(program.kind, number, 4, i)) program.targets.push_back(nodes[i]);
  }
  if (program.targets.empty() || program.targets.size() == nodes.size()) {
    program.targets = {nodes[range(program.kind, number, 5, 0, nodes.size() - 1)]};
  }
  for (std::size_t i = 0; i < options_.clients.size(); ++i) {
    if (coin(program.kind, number, 6, i)) program.targets.push_back(options_.clients[i]);
  }
}

void PlanDraw::one_target(FaultProgram& program, std::uint32_t number) {
  program.targets = {options_.nodes[range(program.kind, number, 5, 0, options_.nodes.size() - 1)]};
}

void PlanDraw::fill_rate(FaultProgram& program, std::uint32_t number) {
  constexpr std::uint32_t kShares[] = {5, 20, 50, 100, 250};
  interval(program, number, phase() / 8, phase());
  program.permille = kShares[range(program.kind, number, 7, 0, std::size(kShares) - 1)];
  if (program.kind == FaultKind::net_flaky_link) {
    // Bad for long: the pair that Raft's leader election can chase itself over.
    constexpr std::uint32_t kBad[] = {300, 500, 800, 950};
    program.permille = kBad[range(program.kind, number, 11, 0, std::size(kBad) - 1)];
    const std::uint64_t a = range(program.kind, number, 12, 0, options_.nodes.size() - 1);
    const std::uint64_t step = range(program.kind, number, 13, 1, options_.nodes.size() - 1);
    program.targets = {options_.nodes[a], options_.nodes[(a + step) % options_.nodes.size()]};
    return;
  }
  if (program.kind == FaultKind::net_corrupt) program.permille = std::min(program.permille, 50u);
  if (coin(program.kind, number, 8, 0)) one_target(program, number);
  if (program.kind == FaultKind::net_bandwidth) {
    program.permille = static_cast<std::uint32_t>(range(program.kind, number, 9, 20, 1000));
    program.length = span_of(range(program.kind, number, 10, 20 * kMs, 500 * kMs));
  }
  if (program.kind != FaultKind::net_delay) return;
  program.permille = std::min(program.permille, 50u);
  program.mean = span_of(range(program.kind, number, 9, kMs / 4, 20 * kMs));
  program.length = span_of(range(program.kind, number, 10, 50 * kMs, 1000 * kMs));
}

// Short ones are as likely as long ones, by powers of two: a cluster that is cut most of the time decides little.
void PlanDraw::fill_cut(FaultProgram& program, std::uint32_t number) {
  const std::uint64_t shortest = (50 * kMs) << range(program.kind, number, 12, 0, 6);
  interval(program, number, shortest, 2 * shortest);
  if (program.kind == FaultKind::net_isolate) {
    one_target(program, number);
  } else if (program.kind == FaultKind::net_swizzle) {
    program.targets = options_.nodes;
    const std::uint64_t first = range(program.kind, number, 7, 0, program.targets.size() - 1);
    std::rotate(program.targets.begin(), program.targets.begin() + static_cast<std::ptrdiff_t>(first),
                program.targets.end());
    program.targets.resize(range(program.kind, number, 8, 1, program.targets.size()));
  } else if (program.kind != FaultKind::net_partition_partial) {
    side(program, number);
  } else {
    // Non-transitive: one or two pairs of nodes that do not see each other, though both see the others.
    const std::uint64_t pairs = range(program.kind, number, 7, 1, 2);
    for (std::uint32_t i = 0; i < pairs; ++i) {
      const std::uint64_t a = range(program.kind, number, 8 + 2 * i, 0, options_.nodes.size() - 1);
      const std::uint64_t step = range(program.kind, number, 9 + 2 * i, 1, options_.nodes.size() - 1);
      program.targets.push_back(options_.nodes[a]);
      program.targets.push_back(options_.nodes[(a + step) % options_.nodes.size()]);
    }
  }
}

void PlanDraw::fill_strikes(FaultProgram& program, std::uint32_t number) {
  const auto between = [&](std::uint64_t often, std::uint64_t seldom) {
    const std::uint64_t mean = range(program.kind, number, 7, phase() / often, phase() / seldom);
    program.mean = span_of(std::max(mean / options_.intensity, kMs));
  };
  const auto lasting = [&](std::uint64_t low_ms, std::uint64_t high_ms) {
    program.length = span_of(range(program.kind, number, 8, low_ms * kMs, high_ms * kMs));
  };
  program.start = options_.start;
  program.end = options_.end;
  switch (program.kind) {
    case FaultKind::net_clog:
      between(40, 8);
      lasting(20, 800);
      break;
    case FaultKind::net_reset: between(40, 6); break;
    case FaultKind::net_half_open:
      between(40, 6);
      lasting(50, 3000);
      break;
    case FaultKind::clock_step:
      between(16, 3);
      program.length = clock_error(program.kind, number, 8);
      break;
    case FaultKind::clock_freeze:
      between(16, 4);
      lasting(10, 600);
      break;
    case FaultKind::client_garbage: between(40, 8); break;
    case FaultKind::admin_transfer:
    case FaultKind::admin_snapshot: between(16, 3); break;
    case FaultKind::admin_truncate:
      between(6, 2);
      lasting(1000, 4000);
      break;
    case FaultKind::admin_pause:
      between(40, 8);
      lasting(1, 200);
      break;
    case FaultKind::load_burst:
      between(6, 2);
      program.count = static_cast<std::uint32_t>(range(program.kind, number, 9, 24, 96));
      break;
    case FaultKind::load_hot_key:
      between(16, 3);
      program.count = static_cast<std::uint32_t>(range(program.kind, number, 9, 2, 8));
      break;
    case FaultKind::disk_stall:
      between(12, 3);
      lasting(100, 2000);
      break;
    case FaultKind::node_crash:
      between(16, 3);
      lasting(5, 2000);
      break;
    case FaultKind::node_crash_loop:
      between(8, 2);
      lasting(5, 300);
      program.count = static_cast<std::uint32_t>(range(program.kind, number, 9, 1, 4));
      break;
    case FaultKind::disk_lost_file:
    case FaultKind::node_retune:
      between(12, 2);
      lasting(5, 500);
      break;
    case FaultKind::disk_denied:
      between(6, 1);
      lasting(200, 8000);
      break;
    case FaultKind::node_restart_all:
      between(4, 1);
      lasting(5, 500);
      break;
    case FaultKind::node_pause:
      between(12, 3);
      lasting(20, 3000);
      break;
    case FaultKind::client_crash:
      between(16, 3);
      lasting(5, 500);
      break;
    case FaultKind::client_zombie: {
      between(8, 2);
      const auto lease = static_cast<std::uint64_t>(options_.client_lease.ns);
      program.length = span_of(range(program.kind, number, 8, lease, 3 * lease));
      program.targets = options_.lease_holders;
      break;
    }
    // What stops a node strikes one of them, so that others have damage of their own elsewhere.
    case FaultKind::disk_sync_error:
    case FaultKind::disk_eio:
    case FaultKind::disk_short: between(6, 2); break;
    // From the time of one read to that of some elections.
    case FaultKind::disk_read_outage:
      between(16, 3);
      program.length = span_of((kMs / 10) << range(program.kind, number, 8, 0, 14));
      break;
    case FaultKind::disk_rot:
    case FaultKind::disk_latent:
    case FaultKind::disk_misdirect_write:
    case FaultKind::disk_misdirect_read:
    case FaultKind::disk_lost_write:
    case FaultKind::disk_stale_read:
    case FaultKind::disk_scratch:
    case FaultKind::disk_rot_quorum: between(6, 2); break;
    case FaultKind::disk_dirent_loss:
      between(16, 3);
      lasting(5, 500);
      break;
    // There must be something to forget, and an image be old enough for a life or two.
    case FaultKind::disk_lying_sync:
    case FaultKind::disk_old_copy: {
      const std::uint64_t shortest = (200 * kMs) << range(program.kind, number, 12, 0, 5);
      interval(program, number, shortest, 2 * shortest);
      one_target(program, number);
      program.mean = (program.end - program.start) / 4;
      lasting(5, 1000);
      break;
    }
    case FaultKind::disk_wiped:
    case FaultKind::disk_swapped:
    case FaultKind::node_upgrade:
      between(4, 1);
      lasting(5, 1000);
      break;
    default: break;
  }
}

// Often the operator does not get as far as all nodes.
void PlanDraw::fill_revocation(FaultProgram& program, std::uint32_t number) {
  const std::uint64_t shortest = (200 * kMs) << range(program.kind, number, 12, 0, 3);
  interval(program, number, shortest, 2 * shortest);
  const std::vector<io::NodeId>& clients = options_.token_holders;
  const std::vector<io::NodeId>& nodes = options_.nodes;
  program.targets = {clients[range(program.kind, number, 5, 0, clients.size() - 1)]};
  const std::uint64_t first = range(program.kind, number, 6, 0, nodes.size() - 1);
  const std::uint64_t told =
      coin(program.kind, number, 7, 0) ? nodes.size() : range(program.kind, number, 10, 1, nodes.size());
  for (std::uint64_t i = 0; i < told; ++i) program.targets.push_back(nodes[(first + i) % nodes.size()]);
  program.length = span_of(range(program.kind, number, 8, 5 * kMs, 100 * kMs));
  program.count = static_cast<std::uint32_t>(range(program.kind, number, 9, 0, 1));
}

void PlanDraw::fill(FaultProgram& program, std::uint32_t number) {
  if (program.kind == FaultKind::admin_revoke) return fill_revocation(program, number);
  if (is_rate(program.kind)) return fill_rate(program, number);
  if (is_cut(program.kind)) return fill_cut(program, number);
  if (strikes(program.kind)) return fill_strikes(program, number);
  if (program.kind == FaultKind::disk_latency) {
    interval(program, number, phase() / 8, phase());
    program.mean = span_of(range(program.kind, number, 9, kMs / 5, 10 * kMs));
    if (coin(program.kind, number, 8, 0)) one_target(program, number);
    return;
  }
  if (is_disk_state(program.kind)) {
    const std::uint64_t shortest = (50 * kMs) << range(program.kind, number, 12, 0, 5);
    interval(program, number, shortest, 2 * shortest);
    one_target(program, number);
    // Replicas hold the same, and fill up together; that shows when the files that were ready are used up.
    if (range(program.kind, number, 13, 0, 2) == 2) {
      program.targets = options_.nodes;
      if (program.kind == FaultKind::disk_full) interval(program, number, phase() / 2, phase());
    }
    if (program.kind != FaultKind::disk_full) return;
    // One in three has some room left, for a long time: the node itself fills it, and may make some.
    if (range(program.kind, number, 14, 0, 2) == 2) {
      program.permille = 1u << range(program.kind, number, 15, 0, 9);
      return interval(program, number, phase() / 2, phase());
    }
    program.count = static_cast<std::uint32_t>(range(program.kind, number, 9, 0, 2));
    return;
  }
  if (program.kind == FaultKind::node_slow) {
    const std::uint64_t shortest = (100 * kMs) << range(program.kind, number, 12, 0, 5);
    interval(program, number, shortest, 2 * shortest);
    one_target(program, number);
    program.mean = span_of((kMs / 4) << range(program.kind, number, 9, 0, 8));
    return;
  }
  if (program.kind == FaultKind::node_memory) {
    const std::uint64_t shortest = (200 * kMs) << range(program.kind, number, 12, 0, 4);
    interval(program, number, shortest, 2 * shortest);
    program.count = static_cast<std::uint32_t>(std::uint64_t{1} << range(program.kind, number, 9, 2, 7));
    return;
  }
  if (program.kind == FaultKind::clock_offset || program.kind == FaultKind::clock_drift ||
      program.kind == FaultKind::clock_wild) {
    interval(program, number, phase() / 8, phase());
    one_target(program, number);
    program.backward = coin(program.kind, number, 7, 0);
    if (program.kind == FaultKind::clock_offset) program.mean = clock_error(program.kind, number, 9);
    if (program.kind == FaultKind::clock_drift)
      program.count = static_cast<std::uint32_t>(range(program.kind, number, 9, 50, 500));
    if (program.kind == FaultKind::clock_wild)
      program.permille = static_cast<std::uint32_t>(range(program.kind, number, 9, 20, 1000));
    return;
  }
  // disk.crash_*: throughout, so that every crash may meet it.
  program.start = options_.start;
  program.end = options_.end;
  if (range(program.kind, number, 8, 0, 3) == 0) one_target(program, number);
}

// Some programs begin at a moment of the protocol rather than at a time: what happens then seldom happens to be struck.
void PlanDraw::await(FaultProgram& program, std::uint32_t number) {
  const std::vector<std::uint32_t>& moments = options_.moment_skips_max;
  if (makes_forget(program.kind)) return;
  const bool can = strikes(program.kind) || is_cut(program.kind) || is_disk_state(program.kind) ||
                   program.kind == FaultKind::node_slow;
  if (moments.empty() || !can) return;
  if (range(program.kind, number, 20, 0, 999) < 1000 - std::min(options_.moment_permille, 1000u)) return;
  const std::uint64_t which = range(program.kind, number, 21, 0, moments.size() - 1);
  program.moment = static_cast<std::uint32_t>(which + 1);
  // Small numbers are as likely as large ones, by powers of two.
  std::uint64_t doublings = 0;
  while ((std::uint64_t{2} << doublings) <= moments[which]) ++doublings;
  const std::uint64_t most = (std::uint64_t{1} << range(program.kind, number, 22, 0, doublings)) - 1;
  program.skip = static_cast<std::uint32_t>(range(program.kind, number, 23, 0, most));
}

// In a whole storm little gets as far as a rare site. What a crash does to a disk stays in any case.
void PlanDraw::thin_out(FaultSet& on) {
  constexpr std::uint32_t kKeptPermille = 300;
  for (std::uint32_t i = 0; i < kFaultKinds; ++i) {
    const auto kind = static_cast<FaultKind>(i);
    on[i] = is_of_a_crash(kind) ? options_.allowed[i] : on[i] && permille(0x300 + i, kKeptPermille);
  }
}

// Of a strike at sites, if it is not what it would be by the clock. They are many, so most are short; but a parcel that is late
// keeps nobody from working.
std::optional<std::uint64_t> shortest_ns(Sites sites, const FaultProgram& program) {
  if (sites == Sites::parcels && program.kind != FaultKind::net_drop) return 8 * kMs;
  if (program.kind == FaultKind::disk_read_outage) return kMs / 10;
  if (program.length.ns > 0 && !is_mischief(program.kind)) return 2 * kMs;
  return std::nullopt;
}

// Without ids.
std::vector<FaultProgram> PlanDraw::programs_at_sites() {
  std::vector<FaultProgram> programs;
  std::uint32_t number = 0x200;  // beyond those of other programs
  for (const auto& [sites, kind, share] : kAtSites) {
    ++number;
    if (!options_.allowed[static_cast<std::size_t>(kind)] || options_.nodes.size() < nodes_needed_by(kind))
      continue;
    if (!permille(number, options_.kind_permille == 1000 ? 1000 : share)) continue;
    FaultProgram program{.kind = kind, .sites = sites};
    fill_strikes(program, number);
    program.mean = {};
    const std::uint64_t doublings = range(kind, number, 24, 0, 8);
    if (const auto shortest = shortest_ns(sites, program)) program.length = span_of(*shortest << doublings);
    program.odds = 1u << range(kind, number, 25, 0, 3);
    if (sites == Sites::requests && coin(kind, number, 26, 0)) {
      one_target(program, number);  // it is struck often, while the others go on
    } else if (sites != Sites::parcels) {
      program.odds *= static_cast<std::uint32_t>(options_.nodes.size());
    }
    programs.push_back(std::move(program));
  }
  return programs;
}

}  // namespace

FaultPlan FaultPlan::draw(Decisions& decisions, const PlanOptions& options) {
  REEL_CHECK(!options.nodes.empty() && options.start < options.end);
  FaultPlan plan;
  PlanDraw draw(decisions, options);
  if (!options.at_sites && draw.permille(0, options.calm_permille)) return plan;
  FaultSet on;
  // Half of the runs have none of the faults that stop nodes; the others a few of the many.
  const bool stopping = draw.permille(0x100, options.kind_permille);
  for (std::size_t i = 0; i < kFaultKinds; ++i) {
    const auto kind = static_cast<FaultKind>(i);
    const std::uint32_t share =
        stops_nodes(kind) ? options.kind_permille * options.kind_permille / 1000 : options.kind_permille;
    on[i] = options.allowed[i] && (!stops_nodes(kind) || stopping) &&
            draw.permille(1 + static_cast<std::uint32_t>(i), share) &&
            !(options.bounded && only_unbounded(kind));
  }
  const auto index = [](FaultKind kind) { return static_cast<std::size_t>(kind); };
  if (options.kind_permille > 0 && draw.permille(0x101, kPairPermille)) {
    const std::uint64_t which = draw.range(FaultKind::net_delay, 0, 0xff, 0, kPairs.size() - 1);
    for (const FaultKind kind : {kPairs[which].first, kPairs[which].second})
      on[index(kind)] = on[index(kind)] || options.allowed[index(kind)];
  }
  // What a crash does to a disk needs a crash.
  const bool disk_crash = on[index(FaultKind::disk_crash_loss)] || on[index(FaultKind::disk_crash_torn)] ||
                          on[index(FaultKind::disk_crash_durable)];
  const bool crash = on[index(FaultKind::node_crash)] || on[index(FaultKind::node_crash_loop)] ||
                     on[index(FaultKind::node_restart_all)];
  if (disk_crash && !crash) on[index(FaultKind::node_crash)] = options.allowed[index(FaultKind::node_crash)];
  if (options.at_sites) draw.thin_out(on);
  std::uint32_t id = 0;
  for (std::size_t i = 0; i < kFaultKinds; ++i) {
    const auto kind = static_cast<FaultKind>(i);
    if (!on[i]) continue;
    if (is_cut(kind) && options.nodes.size() + options.clients.size() < 2) continue;
    if (options.nodes.size() < nodes_needed_by(kind)) continue;
    if (strikes_clients(kind) && options.clients.empty()) continue;
    if (kind == FaultKind::admin_revoke && options.token_holders.empty()) continue;
    for (std::uint32_t number = 0; number < draw.programs_of(kind); ++number) {
      FaultProgram program;
      program.id = ++id;
      program.kind = kind;
      draw.fill(program, number);
      draw.await(program, number);
      plan.programs.push_back(std::move(program));
    }
  }
  if (!options.at_sites) return plan;
  for (FaultProgram& program : draw.programs_at_sites()) {
    program.id = ++id;
    plan.programs.push_back(std::move(program));
  }
  return plan;
}

// ---- text -------------------------------------------------------------------------------------------------

std::string FaultPlan::text() const {
  std::string out;
  for (const FaultProgram& program : programs) {
    out += std::string(name_of(program.kind)) + " id=" + std::to_string(program.id);
    out += " start=" + std::to_string(program.start.ns) + " end=" + std::to_string(program.end.ns);
    if (!program.targets.empty()) {
      out += " targets=";
      for (std::size_t i = 0; i < program.targets.size(); ++i) {
        out += (i == 0 ? "" : ",") + std::to_string(program.targets[i].value);
      }
    }
    if (program.permille != 0) out += " permille=" + std::to_string(program.permille);
    if (program.backward) out += " backward=1";
    if (program.count != 0) out += " count=" + std::to_string(program.count);
    if (program.mean.ns != 0) out += " mean=" + std::to_string(program.mean.ns);
    if (program.length.ns != 0) out += " length=" + std::to_string(program.length.ns);
    if (program.moment != 0) out += " moment=" + std::to_string(program.moment);
    if (program.skip != 0) out += " skip=" + std::to_string(program.skip);
    if (program.sites != Sites::none)
      out += " " + std::string(name_of(program.sites)) + "=" + std::to_string(program.odds);
    out += '\n';
  }
  return out;
}

namespace {

// Cuts the next word off `rest`, up to `separator`.
std::string_view take(std::string_view& rest, char separator) {
  const std::size_t at = std::min(rest.find(separator), rest.size());
  const std::string_view word = rest.substr(0, at);
  rest.remove_prefix(std::min(at + 1, rest.size()));
  return word;
}

bool read_number(std::string_view word, std::uint64_t highest, std::uint64_t& value) {
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), value);
  return error == std::errc() && end == word.data() + word.size() && value <= highest;
}

bool read_targets(std::string_view list, std::vector<io::NodeId>& targets) {
  while (!list.empty()) {
    std::uint64_t id = 0;
    if (!read_number(take(list, ','), 65'535, id) || targets.size() >= kTargetsMax) return false;
    targets.emplace_back(id);
  }
  return true;
}

bool read_sites(std::string_view name, std::uint64_t odds, FaultProgram& program) {
  for (const Sites sites : {Sites::requests, Sites::parcels, Sites::marks}) {
    if (name != name_of(sites)) continue;
    program.sites = sites;
    program.odds = static_cast<std::uint32_t>(odds);
    return odds > 0 && odds <= 1'000'000 && can_strike_at(sites, program.kind);
  }
  return false;
}

bool read_field(std::string_view name, std::string_view text, FaultProgram& program) {
  constexpr std::uint64_t kSpanMax = 1ull << 56;
  std::uint64_t value = 0;
  if (name == "targets") return read_targets(text, program.targets);
  if (!read_number(text, kSpanMax - 1, value)) return false;
  if (name == "id" && value > 0 && value <= kProgramIdMax) {
    program.id = static_cast<std::uint32_t>(value);
  } else if (name == "start") {
    program.start.ns = static_cast<std::int64_t>(value);
  } else if (name == "end") {
    program.end.ns = static_cast<std::int64_t>(value);
  } else if (name == "permille" && value <= 1000) {
    program.permille = static_cast<std::uint32_t>(value);
  } else if (name == "backward" && value == 1) {
    program.backward = true;
  } else if (name == "count" && value <= 1000) {
    program.count = static_cast<std::uint32_t>(value);
  } else if (name == "moment" && value > 0 && value < kMomentsMax) {
    program.moment = static_cast<std::uint32_t>(value);
  } else if (name == "skip" && value <= 1'000'000) {
    program.skip = static_cast<std::uint32_t>(value);
  } else if (name == "mean") {
    program.mean.ns = static_cast<std::int64_t>(value);
  } else if (name == "length") {
    program.length.ns = static_cast<std::int64_t>(value);
  } else {
    return read_sites(name, value, program);
  }
  return true;
}

}  // namespace

std::expected<FaultPlan, std::string> FaultPlan::parse(std::string_view text) {
  FaultPlan plan;
  if (text.size() > kPlanTextMax) return std::unexpected("a fault plan of more than 1 MiB");
  std::bitset<kProgramIdMax + 1> ids;
  while (!text.empty()) {
    std::string_view line = take(text, '\n');
    if (line.empty()) continue;
    FaultProgram program;
    const std::string_view name = take(line, ' ');
    const std::optional<FaultKind> kind = fault_by_name(name);
    if (!kind)
      return std::unexpected("a fault plan names the unknown fault '" + std::string(name.substr(0, 40)) +
                             "'");
    program.kind = *kind;
    while (!line.empty()) {
      std::string_view value = take(line, ' ');
      const std::string_view field = take(value, '=');
      if (!read_field(field, value, program)) {
        return std::unexpected("a fault plan has a bad field '" + std::string(field.substr(0, 40)) + "'");
      }
    }
    if (program.id == 0 || ids[program.id] || program.end < program.start ||
        plan.programs.size() >= kProgramsMax) {
      return std::unexpected(
          "a fault plan has a program without an id of its own, or one that ends before it starts");
    }
    if (program.sites != Sites::none && program.moment != 0)
      return std::unexpected("a fault plan has a program with both sites and a moment");
    const bool repeats = strikes(program.kind) && !makes_forget(program.kind) && program.sites == Sites::none;
    if (repeats && program.mean < span_of(kMs))
      return std::unexpected("a fault plan has a program with a mean of less than 1 ms between its strikes");
    ids.set(program.id);
    plan.programs.push_back(std::move(program));
  }
  return plan;
}

}  // namespace reel::sim
