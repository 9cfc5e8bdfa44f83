// A fault that outlasts the storm. Whatever ends in seconds is survived by waiting; a livelock shows only while its cause goes on.
#include <algorithm>

#include "io/ports/assert.h"
#include "sim/fault.h"

namespace reel::sim {
namespace {

// They slow a cluster down at most, whomever they strike.
bool is_bearable(FaultKind kind) {
  using enum FaultKind;
  constexpr std::array kKinds{net_drop,       net_duplicate,  net_reorder,    net_stream,
                              net_bandwidth,  net_corrupt,    net_reset,      client_duplicate,
                              client_garbage, disk_latency,   node_memory,    clock_offset,
                              clock_step,     admin_snapshot, admin_transfer, admin_pause};
  return std::ranges::count(kKinds, kind) > 0;
}

// They may make a node useless, and destroy nothing. Not node.slow: a leader that answers everybody, but late, keeps its office.
bool can_ail(FaultKind kind) {
  using enum FaultKind;
  constexpr std::array kKinds{
      net_delay,   net_flaky_link,   net_clog,        net_half_open,          disk_stall,
      disk_full,   disk_read_only,   disk_sync_error, disk_sync_error_sticky, disk_eio,
      disk_short,  disk_read_outage, node_crash,      node_crash_loop,        node_pause,
      clock_freeze};
  return std::ranges::count(kKinds, kind) > 0;
}

// A share of losses that lets a long exchange come to its end; and a queue that delays, as TCP's does, where the storm's drops.
void fit_rates(FaultProgram& program, std::uint32_t kib_per_second_min) {
  constexpr std::uint32_t kLostPermilleMax = 20;
  constexpr std::int64_t kDeeper = 16;
  if (program.kind == FaultKind::net_drop || program.kind == FaultKind::net_corrupt)
    program.permille = std::min(program.permille, kLostPermilleMax);
  if (program.kind != FaultKind::net_bandwidth) return;
  program.permille = std::max(program.permille, kib_per_second_min);
  program.length = std::min(program.length, io::milliseconds(500)) * kDeeper;
}

}  // namespace

// Each program has a lot of its own, so the same one wins in a plan that was cut down. The neutral lot never wins.
std::optional<std::size_t> Faults::draw_chronic(bool has_outsiders) {
  constexpr std::uint64_t kLots = 1024;
  std::optional<std::size_t> winner;
  std::uint64_t highest = 0;
  for (std::size_t i = 0; i < programs_.size(); ++i) {
    const FaultProgram& program = programs_[i];
    const bool fits = is_bearable(program.kind) || (has_outsiders && can_ail(program.kind));
    if (!fits || program.sites != Sites::none) continue;
    const std::uint64_t lot = world_.decisions().below({Choice::core, 9, 0, program.id}, kLots);
    if (lot > std::exchange(highest, std::max(highest, lot))) winner = i;
  }
  return winner;
}

void Faults::relapse(std::span<const io::NodeId> core, std::uint32_t kib_per_second_min) {
  REEL_CHECK(healed_ && programs_.size() == plan_.programs.size());
  if (!world_.decisions().one_in({Choice::core, 8, 0, 0}, 4)) return;
  std::vector<io::NodeId> inside;
  std::vector<io::NodeId> outside;
  for (const io::NodeId node : world_.machines(MachineRole::node)) {
    if (!ledger_.lost(node)) (std::ranges::count(core, node) > 0 ? inside : outside).push_back(node);
  }
  const std::optional<std::size_t> drawn = draw_chronic(!inside.empty() && !outside.empty());
  if (!drawn) return;
  FaultProgram program = programs_[*drawn];
  const std::uint64_t strikes = states_[*drawn].strikes + 1;  // its draws go on
  program.start = world_.time();
  program.end = io::kNever;
  program.moment = program.skip = 0;
  fit_rates(program, kib_per_second_min);
  if (can_ail(program.kind)) {
    ailing_ = pick(program, strikes, outside, 0);
    program.targets = {ailing_};
    if (program.kind == FaultKind::net_flaky_link)
      program.targets.push_back(pick(program, strikes, inside, 1));
    std::vector<io::NodeId> whole(core.begin(), core.end());
    whole.push_back(ailing_);
    mend(ailing_);
    open_links(whole);
  }
  chronic_ = programs_.size();
  programs_.push_back(std::move(program));
  states_.push_back({.strikes = strikes});
  begin(*chronic_);
}

void Faults::end_chronic() {
  if (!chronic_) return;
  end(*std::exchange(chronic_, std::nullopt));
  if (ailing_ != io::NodeId()) isolate(std::exchange(ailing_, {}));
}

}  // namespace reel::sim
