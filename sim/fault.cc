#include "sim/fault.h"

#include <algorithm>

#include "io/ports/assert.h"

namespace reel::sim {
namespace {

bool contains(std::span<const io::NodeId> nodes, io::NodeId node) {
  return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
}

}  // namespace

// ---- running a plan ---------------------------------------------------------------------------------------

Faults::Faults(World& world, Ledger& ledger, FaultPlan plan)
    : world_(world),
      ledger_(ledger),
      plan_(std::move(plan)),
      programs_(plan_.programs),
      states_(programs_.size()) {
  for (const FaultProgram& program : programs_) {
    REEL_CHECK(program.id > 0 && program.id <= kProgramIdMax && program.start <= program.end);
    REEL_CHECK(program.sites == Sites::none ||
               (program.odds > 0 && can_strike_at(program.sites, program.kind)));
  }
}

void Faults::start() {
  REEL_CHECK(!started_);
  started_ = true;
  watch_sites();
  everybody_ = world_.machines(MachineRole::node);
  const std::vector<io::NodeId> clients = world_.machines(MachineRole::client);
  everybody_.insert(everybody_.end(), clients.begin(), clients.end());
  for (const FaultProgram& program : programs_) last_end_ = std::max(last_end_, program.end);
  for (std::size_t i = 0; i < programs_.size(); ++i) {
    const FaultProgram& program = programs_[i];
    world_.counters().arm(program.kind);
    if (program.moment != 0) {
      states_[i].skips = program.skip;
      awaited_.set(program.moment);
      continue;
    }
    world_.at(std::max(program.start, world_.time()), [this, i] { begin(i); });
    world_.at(std::max(program.end, world_.time()), [this, i] { end(i); });
  }
}

// Those that wait for it begin right behind the step in which it came, and strike whom it is about.
void Faults::moment(std::uint32_t number, io::NodeId whose) {
  if (!awaits(number) || healed_) return;
  bool others = false;
  for (std::size_t i = 0; i < programs_.size(); ++i) {
    FaultProgram& program = programs_[i];
    State& state = states_[i];
    if (program.moment != number || state.begun) continue;
    const bool passes = world_.time() < program.start || state.skips > 0;
    if (passes || world_.time() >= last_end_) {
      if (world_.time() >= program.start && state.skips > 0) --state.skips;
      others = true;
      continue;
    }
    state.begun = true;
    if (aims(program.kind)) program.targets = {whose};
    const io::Duration lasts = program.end - program.start;
    program.start = world_.time();
    program.end = std::min(program.start + lasts, last_end_);
    world_.at(program.start, [this, i] {
      begin(i);
      if (strikes(programs_[i].kind))
        strike(i, false);  // at this very moment; those that follow are planned already
    });
    world_.at(program.end, [this, i] { end(i); });
  }
  if (!others) awaited_.reset(number);
}

void Faults::begin(std::size_t index) {
  if (healed_ && index != chronic_) return;
  const FaultProgram& program = programs_[index];
  if (is_disk_state(program.kind) && program.kind != FaultKind::disk_latency) {
    const auto granted = [&](io::NodeId node) {
      return ledger_.grant({node, LossClass::device, program.kind});
    };
    const std::vector<io::NodeId> nodes = subjects(program);
    if (!std::all_of(nodes.begin(), nodes.end(), granted)) return world_.counters().downgrade(program.kind);
  }
  if (is_clock_state(program.kind)) {
    for (const io::NodeId node : subjects(program)) {
      const bool wild = program.kind == FaultKind::clock_wild && ledger_.mode() == LedgerMode::bounded;
      if (wild || !ledger_.grant({node, LossClass::clock, program.kind}))
        return world_.counters().downgrade(program.kind);
    }
  }
  if (is_mischief(program.kind) && mischief_ == nullptr) return world_.counters().downgrade(program.kind);
  states_[index].active = true;
  world_.record_fault(program.kind, io::NodeId(), program.id);
  if (program.kind == FaultKind::node_memory) hold(program, true);
  if (is_rate(program.kind) || is_cut(program.kind)) apply_links();
  if (is_cut(program.kind)) break_cut_connections(index);
  if (program.kind == FaultKind::net_swizzle) swizzle(index);
  if (program.kind == FaultKind::admin_revoke) revoke(index);
  if (is_clock_state(program.kind)) set_clock(program, true);
  if (program.kind == FaultKind::node_slow) {
    for (const io::NodeId node : subjects(program)) world_.slow_down(node, program.mean);
  }
  if (is_disk_state(program.kind)) apply_disks();
  if (makes_forget(program.kind)) begin_to_forget(program, true);
  if (strikes(program.kind) && program.sites == Sites::none) plan_strike(index);
}

std::vector<FaultProgram> Faults::active() const {
  std::vector<FaultProgram> active;
  for (std::size_t i = 0; i < programs_.size(); ++i) {
    if (states_[i].active) active.push_back(programs_[i]);
  }
  return active;
}

void Faults::end(std::size_t index) {
  if (!states_[index].active) return;
  const FaultProgram& program = programs_[index];
  states_[index].active = false;
  states_[index].out.clear();
  if (is_clock_state(program.kind)) set_clock(program, false);
  if (program.kind == FaultKind::node_memory) hold(program, false);
  if (makes_forget(program.kind)) begin_to_forget(program, false);
  if (std::exchange(states_[index].refused, false)) world_.counters().downgrade(program.kind);
  if (program.kind == FaultKind::node_slow) {
    for (const io::NodeId node : subjects(program)) world_.slow_down(node, {});
  }
  world_.record_fault(program.kind, io::NodeId(), program.id);
  const bool revokes = program.kind == FaultKind::admin_revoke;
  if (is_rate(program.kind) || is_cut(program.kind) || revokes) apply_links();
  if (is_disk_state(program.kind)) apply_disks();
  if (revokes) give_new_token(program);
}

void Faults::plan_strike(std::size_t index) {
  const FaultProgram& program = programs_[index];
  State& state = states_[index];
  const ChoiceKey key{Choice::fault_time, program.id, 0, state.strikes++};
  const std::uint64_t gap = world_.decisions().exponential(key, static_cast<std::uint64_t>(program.mean.ns));
  // A floor, so that a mean of zero cannot stop time.
  constexpr std::int64_t kGapMin = 1'000;
  const io::Instant next =
      world_.time() + io::nanoseconds(std::max<std::int64_t>(static_cast<std::int64_t>(gap), kGapMin));
  if (next < program.end) world_.at(next, [this, index] { strike(index, true); });
}

void Faults::strike(std::size_t index, bool goes_on) {
  if (!states_[index].active) return;
  const FaultProgram& program = programs_[index];
  const std::uint64_t number = goes_on ? states_[index].strikes : states_[index].strikes++;
  if (!world_.decisions().happens({Choice::fault_strike, program.id, 0, number})) {
    if (goes_on) plan_strike(index);
    return;
  }
  if (makes_forget(program.kind)) return forget(index, number);  // once
  carry_out(program, number);
  if (goes_on) plan_strike(index);
}

void Faults::carry_out(const FaultProgram& program, std::uint64_t strike) {
  switch (program.kind) {
    case FaultKind::net_clog: clog(program, strike); break;
    case FaultKind::net_reset:
    case FaultKind::net_half_open: reset(program, strike); break;
    case FaultKind::node_restart_all: restart_all(program, strike); break;
    case FaultKind::disk_rot_quorum: rot_quorum(program, strike); break;
    case FaultKind::client_garbage:
    case FaultKind::load_burst:
    case FaultKind::load_hot_key:
    case FaultKind::admin_transfer:
    case FaultKind::admin_snapshot:
    case FaultKind::admin_truncate:
    case FaultKind::admin_pause: act(program, strike); break;
    default: strike_nodes(program, strike);
  }
}

// Whoever knows the protocol does it.
void Faults::act(const FaultProgram& program, std::uint64_t strike) {
  const std::vector<io::NodeId> candidates = subjects(program);
  if (candidates.empty()) return;
  const io::NodeId node = pick(program, strike, candidates, 0);
  const ChoiceKey key{Choice::fault_target, place_of(program, 6), 0, strike};
  const std::uint64_t draw = world_.decisions().below(key, std::uint64_t{1} << 32);
  world_.record_fault(program.kind, node, program.id);
  if (mischief_->strike(program, node, draw)) return world_.fire(program.kind, node);
  world_.counters().downgrade(program.kind);
}

void Faults::hold(const FaultProgram& program, bool on) {
  for (const io::NodeId node : subjects(program)) {
    if (mischief_->hold(program, node, on) && on) world_.fire(program.kind, node);
  }
}

bool Faults::aims(FaultKind kind) {
  if (kind == FaultKind::net_isolate || kind == FaultKind::node_slow || is_disk_state(kind)) return true;
  const bool links =
      kind == FaultKind::net_clog || kind == FaultKind::net_reset || kind == FaultKind::net_half_open;
  return links || kind == FaultKind::node_crash || kind == FaultKind::node_crash_loop ||
         kind == FaultKind::node_pause || kind == FaultKind::clock_step || kind == FaultKind::clock_freeze ||
         kind == FaultKind::disk_stall || kind == FaultKind::disk_sync_error || kind == FaultKind::disk_eio ||
         kind == FaultKind::disk_short || kind == FaultKind::disk_read_outage ||
         kind == FaultKind::disk_scratch || kind == FaultKind::disk_lost_file ||
         kind == FaultKind::disk_denied || kind == FaultKind::node_retune ||
         kind == FaultKind::admin_snapshot;
}

std::vector<io::NodeId> Faults::subjects(const FaultProgram& program) const {
  if (!program.targets.empty()) return program.targets;
  return world_.machines(strikes_clients(program.kind) ? MachineRole::client : MachineRole::node);
}

io::NodeId Faults::pick(const FaultProgram& program, std::uint64_t strike, std::span<const io::NodeId> from,
                        std::uint32_t which) {
  return from[world_.decisions().below({Choice::fault_target, place_of(program, which), 0, strike},
                                       from.size())];
}

io::Duration Faults::length_of(const FaultProgram& program, std::uint64_t strike, std::uint32_t which) {
  const ChoiceKey key{Choice::fault_length, place_of(program, which), 0, strike};
  return io::nanoseconds(static_cast<std::int64_t>(
      world_.decisions().exponential(key, static_cast<std::uint64_t>(program.length.ns))));
}

void Faults::strike_nodes(const FaultProgram& program, std::uint64_t strike) {
  const std::vector<io::NodeId> candidates = subjects(program);
  if (candidates.empty()) return;
  const io::NodeId node = pick(program, strike, candidates, 0);
  if (!world_.running(node)) return;
  if (program.kind == FaultKind::node_retune) return retune(program, strike, node);
  world_.record_fault(program.kind, node, program.id);
  if (program.kind == FaultKind::node_pause) {
    pause(program, strike, node);
  } else if (program.kind == FaultKind::client_zombie) {
    outlive_lease(program, strike, node);
  } else if (!strikes_clock(program, strike, node) && !strikes_disk(program, strike, node)) {
    crash(program, strike, node);
  }
}

bool Faults::active_on(FaultKind kind, io::NodeId node) const {
  for (std::size_t i = 0; i < states_.size(); ++i) {
    const FaultProgram& program = programs_[i];
    if (!states_[i].active || program.kind != kind) continue;
    if (program.targets.empty() || contains(program.targets, node)) return true;
  }
  return false;
}

// A crash takes the power, too, in three of four cases in which it could matter; a whole-cluster one always
// does.
DiskCrash Faults::disk_crash(io::NodeId node, const FaultProgram& program, std::uint64_t strike) {
  DiskCrash crash;
  crash.loss = active_on(FaultKind::disk_crash_loss, node);
  crash.torn = active_on(FaultKind::disk_crash_torn, node);
  crash.durable = active_on(FaultKind::disk_crash_durable, node);
  const ChoiceKey key{Choice::fault_target, place_of(program, 5), static_cast<std::uint32_t>(node.value),
                      strike};
  const bool may = crash.loss || crash.torn || crash.durable;
  crash.power = program.kind == FaultKind::node_restart_all || (may && world_.decisions().permille(key, 750));
  return crash;
}

CrashOrder Faults::crash_order(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  CrashOrder order;
  order.cause = program.kind;
  order.restart_after = length_of(program, strike, 0);
  order.disk = disk_crash(node, program, strike);
  if (order.disk.loss && !ledger_.grant({node, LossClass::crash_loss, program.kind})) order.disk.loss = false;
  return order;
}

void Faults::crash(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  if (!ledger_.grant({node, LossClass::down, program.kind})) return;
  CrashOrder order = crash_order(program, strike, node);
  if (program.kind == FaultKind::node_crash_loop) {
    const ChoiceKey loops{Choice::fault_target, place_of(program, 3), 0, strike};
    order.loops = static_cast<std::uint32_t>(
        world_.decisions().range(loops, 1, std::max<std::uint32_t>(1, program.count)));
  }
  // A third comes between two effects of a step, where a promise is out and its ground is not, or the other way
  // round; a third with a disk request in flight.
  constexpr std::uint64_t kCountMean = 6;
  const ChoiceKey point{Choice::crash_point, place_of(program, 1), 0, strike};
  const ChoiceKey count{Choice::crash_point, place_of(program, 2), 0, strike};
  const std::uint64_t where = world_.decisions().below(point, 3);
  const auto further = static_cast<std::uint32_t>(world_.decisions().exponential(count, kCountMean));
  if (where == 0) world_.crash(node, order);
  if (where == 1) world_.crash_within(node, further, order);
  if (where == 2) world_.crash_on_disk(node, further, order);
}

void Faults::retune(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  std::optional<std::string> changes = mischief_->retune(node);
  if (!changes) return world_.counters().downgrade(program.kind);
  world_.record_fault(program.kind, node, program.id, std::move(*changes));
  crash(program, strike, node);
}

void Faults::restart_all(const FaultProgram& program, std::uint64_t strike) {
  world_.record_fault(program.kind, io::NodeId(), program.id);
  for (const io::NodeId node : subjects(program)) {
    if (!world_.running(node) || !ledger_.grant({node, LossClass::down, program.kind})) continue;
    CrashOrder order;
    order.cause = program.kind;
    const ChoiceKey key{Choice::fault_length, place_of(program, 0), static_cast<std::uint32_t>(node.value),
                        strike};
    const std::uint64_t down =
        world_.decisions().exponential(key, static_cast<std::uint64_t>(program.length.ns));
    order.restart_after = io::nanoseconds(static_cast<std::int64_t>(down));
    order.disk = disk_crash(node, program, strike);
    world_.crash(node, order);
  }
}

void Faults::pause(const FaultProgram& program, std::uint64_t strike, io::NodeId node) {
  if (world_.paused(node) || !ledger_.grant({node, LossClass::down, program.kind})) return;
  world_.pause(node);
  world_.fire(program.kind, node);
  const std::uint32_t life = world_.life(node);
  world_.after(length_of(program, strike, 0), [this, node, life] {
    // A pause of a node outside the core lasts for ever; one that crashed meanwhile is another process now.
    if ((healed_ && node != ailing_) || world_.life(node) != life) return;
    world_.resume(node);
    ledger_.settle(node, LossClass::down);
  });
}

// It strikes when the client goes on, and says what was true when it stopped. Most cannot know that time has passed.
void Faults::outlive_lease(const FaultProgram& program, std::uint64_t strike, io::NodeId client) {
  constexpr std::uint32_t kUnawarePermille = 750;
  if (world_.paused(client) || !ledger_.grant({client, LossClass::down, program.kind})) return;
  const ChoiceKey key{Choice::fault_target, place_of(program, 1), 0, strike};
  if (world_.decisions().permille(key, kUnawarePermille)) {
    world_.suspend(client);
  } else {
    world_.pause(client);
  }
  const std::uint32_t life = world_.life(client);
  world_.after(program.length + length_of(program, strike, 0) / 4, [this, client, life] {
    if (healed_ || world_.life(client) != life || !world_.paused(client)) return;
    world_.fire(FaultKind::client_zombie, client);
    world_.resume(client);
    ledger_.settle(client, LossClass::down);
  });
}

// A target and anybody else; nothing if the draw hits one machine twice.
std::optional<std::pair<io::NodeId, io::NodeId>> Faults::pick_pair(const FaultProgram& program,
                                                                   std::uint64_t strike) {
  if (everybody_.size() < 2) return std::nullopt;
  const std::vector<io::NodeId>& from = program.targets.empty() ? everybody_ : program.targets;
  const io::NodeId near = pick(program, strike, from, 0);
  const io::NodeId far = pick(program, strike, everybody_, 1);
  if (near == far) return std::nullopt;
  return std::pair{near, far};
}

void Faults::clog(const FaultProgram& program, std::uint64_t strike) {
  const auto pair = pick_pair(program, strike);
  if (!pair) return;
  const auto [near, far] = *pair;
  const io::Instant until = world_.time() + length_of(program, strike, 0);
  world_.record_fault(program.kind, near, program.id);
  // Which direction hangs: out of the near end, into it, or both.
  const std::uint64_t ways =
      world_.decisions().below({Choice::fault_target, place_of(program, 2), 0, strike}, 3);
  if (ways != 1) world_.network().clog(world_.index_of(near), world_.index_of(far), until);
  if (ways != 0) world_.network().clog(world_.index_of(far), world_.index_of(near), until);
}

void Faults::reset(const FaultProgram& program, std::uint64_t strike) {
  const auto pair = pick_pair(program, strike);
  if (!pair) return;
  const auto [near, far] = *pair;
  if (program.kind == FaultKind::net_half_open) {
    const io::Instant until = world_.time() + length_of(program, strike, 0);
    if (world_.network().half_open(world_.index_of(near), world_.index_of(far), until))
      world_.record_fault(program.kind, near, program.id);
    return;
  }
  if (!world_.network().reset(world_.index_of(near), world_.index_of(far))) return;
  world_.record_fault(program.kind, near, program.id);
  world_.fire(program.kind, near);
}

// ---- links and disks --------------------------------------------------------------------------------------

bool Faults::cuts(std::size_t index, io::NodeId from, io::NodeId to) const {
  const FaultProgram& program = programs_[index];
  const std::vector<io::NodeId>& out = states_[index].out;
  const bool near_from = contains(program.targets, from);
  const bool near_to = contains(program.targets, to);
  switch (program.kind) {
    case FaultKind::net_partition: return near_from != near_to;
    case FaultKind::net_partition_oneway: return near_from && !near_to;
    case FaultKind::net_isolate: return near_from || near_to;
    case FaultKind::net_swizzle: return contains(out, from) || contains(out, to);
    case FaultKind::net_partition_partial:
      for (std::size_t i = 0; i + 1 < program.targets.size(); i += 2) {
        const io::NodeId a = program.targets[i];
        const io::NodeId b = program.targets[i + 1];
        if ((from == a && to == b) || (from == b && to == a)) return true;
      }
      return false;
    default: return false;
  }
}

void Faults::add_rates(const FaultProgram& program, LinkFaults& faults) {
  switch (program.kind) {
    case FaultKind::net_drop: faults.drop_permille = std::max(faults.drop_permille, program.permille); break;
    case FaultKind::net_duplicate:
      faults.duplicate_permille = std::max(faults.duplicate_permille, program.permille);
      break;
    case FaultKind::net_reorder:
      faults.reorder_permille = std::max(faults.reorder_permille, program.permille);
      break;
    case FaultKind::net_flaky_link:
      faults.flaky_permille = std::max(faults.flaky_permille, program.permille);
      break;
    case FaultKind::net_corrupt:
      faults.corrupt_permille = std::max(faults.corrupt_permille, program.permille);
      break;
    case FaultKind::net_stream: faults.stream = true; break;
    case FaultKind::client_duplicate:
      faults.copy_permille = std::max(faults.copy_permille, program.permille);
      break;
    case FaultKind::net_bandwidth:
      if (faults.kib_per_second == 0 || program.permille < faults.kib_per_second)
        faults.kib_per_second = program.permille;
      faults.queue_max = program.length;
      break;
    case FaultKind::net_delay:
      faults.delay_mean = std::max(faults.delay_mean, program.mean);
      faults.tail_permille = std::max(faults.tail_permille, program.permille);
      faults.tail_mean = std::max(faults.tail_mean, program.length);
      break;
    default: break;
  }
}

void Faults::apply_rates(const FaultProgram& program) {
  struct End {
    std::uint32_t index;
    bool is_target;
  };
  std::vector<End> ends;
  ends.reserve(everybody_.size());
  for (const io::NodeId id : everybody_) ends.push_back({world_.index_of(id), contains(program.targets, id)});
  const bool needs_both = program.kind == FaultKind::net_flaky_link;
  for (const End& from : ends) {
    for (const End& to : ends) {
      const bool suffers = needs_both ? from.is_target && to.is_target
                                      : program.targets.empty() || from.is_target || to.is_target;
      if (suffers && from.index != to.index)
        add_rates(program, world_.network().faults(from.index, to.index));
    }
  }
}

void Faults::apply_cut(std::size_t index) {
  for (const io::NodeId from : everybody_) {
    for (const io::NodeId to : everybody_) {
      if (from == to || !cuts(index, from, to)) continue;
      LinkFaults& faults = world_.network().faults(world_.index_of(from), world_.index_of(to));
      faults.cut = true;
      faults.cut_kind = programs_[index].kind;
      faults.program = programs_[index].id;
    }
  }
}

// Rebuilds what every link suffers from the programs that are active: they start and end rarely, parcels are
// many.
void Faults::apply_links() {
  world_.network().clear_faults();
  for (std::size_t i = 0; i < states_.size(); ++i) {
    if (!states_[i].active) continue;
    if (is_cut(programs_[i].kind)) apply_cut(i);
    if (is_rate(programs_[i].kind)) apply_rates(programs_[i]);
    if (programs_[i].kind == FaultKind::admin_revoke) apply_revocation(i);
  }
  for (const auto& [from, to] : cut_for_good_) {
    world_.network().faults(world_.index_of(from), world_.index_of(to)).cut = true;
  }
}

// Cut off one by one in the first third, and back in another order in the last one.
void Faults::swizzle(std::size_t index) {
  const FaultProgram& program = programs_[index];
  const io::Duration third = (program.end - program.start) / 3;
  const auto count = static_cast<std::int64_t>(program.targets.size());
  std::vector<io::NodeId> left = program.targets;
  for (std::int64_t i = 0; i < count; ++i) {
    const io::NodeId goes = program.targets[static_cast<std::size_t>(i)];
    const ChoiceKey key{Choice::fault_target, place_of(program, 1), 0, static_cast<std::uint64_t>(i)};
    const std::uint64_t which = world_.decisions().below(key, left.size());
    const io::NodeId comes = left[which];
    left.erase(left.begin() + static_cast<std::ptrdiff_t>(which));
    world_.after(third * i / count, [this, index, goes] { put_out(index, goes, true); });
    world_.after(third * 2 + third * i / count, [this, index, comes] { put_out(index, comes, false); });
  }
}

void Faults::put_out(std::size_t index, io::NodeId node, bool out) {
  if (!states_[index].active) return;
  std::vector<io::NodeId>& list = states_[index].out;
  std::erase(list, node);
  if (out) list.push_back(node);
  apply_links();
}

// Half of the connections across a new cut break at once, the others only stall.
void Faults::break_cut_connections(std::size_t index) {
  const FaultProgram& program = programs_[index];
  for (std::size_t i = 0; i < everybody_.size(); ++i) {
    for (std::size_t j = i + 1; j < everybody_.size(); ++j) {
      const io::NodeId a = everybody_[i];
      const io::NodeId b = everybody_[j];
      if (!cuts(index, a, b) && !cuts(index, b, a)) continue;
      const std::uint32_t link = (world_.index_of(a) << 12) | world_.index_of(b);
      const ChoiceKey key{Choice::net_reset, program.id, link, 1};
      if (world_.decisions().permille(key, 500))
        world_.network().reset(world_.index_of(a), world_.index_of(b));
    }
  }
}

void Faults::apply_disks() {
  for (const io::NodeId node : everybody_) {
    io::Duration extra;
    DiskFaults faults;
    faults.full = contains(full_for_good_, node);
    for (std::size_t i = 0; i < states_.size(); ++i) {
      const FaultProgram& program = programs_[i];
      if (!states_[i].active || !is_disk_state(program.kind) || program.sites != Sites::none) continue;
      if (!program.targets.empty() && !contains(program.targets, node)) continue;
      if (program.kind == FaultKind::disk_latency) extra = std::max(extra, program.mean);
      if (program.kind == FaultKind::disk_sync_error_sticky) faults.sync_fails = true;
      if (program.kind == FaultKind::disk_read_only) faults.read_only = true;
      if (program.kind != FaultKind::disk_full) continue;
      faults.full = true;
      faults.full_at_write = faults.full_at_write || program.count == 1;
      faults.full_at_sync = faults.full_at_sync || program.count == 2;
      faults.room_bytes = std::max(faults.room_bytes, std::uint64_t{program.permille} * io::kSectorBytes);
    }
    world_.disk(node).set_extra_latency(extra);
    world_.disk(node).set_faults(faults);
  }
}

// ---- the second phase -------------------------------------------------------------------------------------

void Faults::heal(std::span<const io::NodeId> core) {
  REEL_CHECK(started_ && !healed_);
  healed_ = true;
  // A cut of the first phase between nodes stays for ever unless both belong to the core. No other: nobody would miss a leader that
  // only its clients cannot reach.
  const std::vector<io::NodeId> nodes = world_.machines(MachineRole::node);
  for (const io::NodeId from : nodes) {
    for (const io::NodeId to : nodes) {
      if (from == to || (contains(core, from) && contains(core, to))) continue;
      if (world_.network().faults(world_.index_of(from), world_.index_of(to)).cut)
        cut_for_good_.emplace_back(from, to);
    }
  }
  for (std::size_t i = 0; i < states_.size(); ++i) {
    const bool active = std::exchange(states_[i].active, false);
    if (active && programs_[i].kind == FaultKind::node_memory) hold(programs_[i], false);
    if (active && makes_forget(programs_[i].kind)) begin_to_forget(programs_[i], false);
    if (active && programs_[i].kind == FaultKind::admin_revoke) give_new_token(programs_[i]);
  }
  for (std::size_t i = 0; i < swapped_.size(); ++i) swap_back(i);
  for (std::size_t i = 0; i < downgrades_.size(); ++i) upgrade_again(i);
  for (const io::NodeId node : everybody_) {
    if (contains(core, node)) {
      mend(node);
    } else {
      break_for_good(node);
    }
  }
  open_links(core);
}

// Nothing holds back any more what they say to each other.
void Faults::open_links(std::span<const io::NodeId> core) {
  std::erase_if(cut_for_good_,
                [&](const auto& link) { return contains(core, link.first) && contains(core, link.second); });
  apply_links();
  apply_disks();
  for (const io::NodeId a : core) {
    for (const io::NodeId b : core) world_.network().unclog(world_.index_of(a), world_.index_of(b));
  }
}

void Faults::widen(std::span<const io::NodeId> core) {
  REEL_CHECK(healed_);
  end_chronic();
  for (const io::NodeId node : core) mend(node);
  open_links(core);
}

std::vector<io::NodeId> Faults::partly_cut_from(std::span<const io::NodeId> core) const {
  std::vector<io::NodeId> nodes = world_.machines(MachineRole::node);
  std::erase_if(nodes, [&](io::NodeId node) {
    if (node == ailing_) return false;
    const auto is_cut = [&](io::NodeId other) {
      return std::ranges::count(cut_for_good_, std::pair(node, other)) > 0 ||
             std::ranges::count(cut_for_good_, std::pair(other, node)) > 0;
    };
    const bool is_gone = !world_.running(node) && !world_.boot_is_due(node);
    return is_gone || std::ranges::none_of(core, is_cut) || std::ranges::all_of(core, is_cut);
  });
  return nodes;
}

void Faults::isolate(io::NodeId node) {
  REEL_CHECK(healed_);
  for (const io::NodeId other : world_.machines(MachineRole::node)) {
    if (other == node) continue;
    cut_for_good_.emplace_back(node, other);
    cut_for_good_.emplace_back(other, node);
  }
  apply_links();
}

void Faults::mend(io::NodeId node) {
  world_.disarm(node);
  world_.disk(node).end_failures();
  std::erase(full_for_good_, node);
  mend_clocks(node);
  world_.slow_down(node, {});
  world_.disk(node).stall_until(world_.time());
  world_.resume(node);
  world_.cancel_boot(node);  // the drawn downtime ends now
  world_.boot(node);
  ledger_.settle(node, LossClass::down);
  ledger_.settle(node, LossClass::device);
}

// A gray failure (Huang et al., HotOS 2017): it goes on with its heartbeats, and has to see for itself that it is of no use. Only of a kind
// that the storm had.
bool Faults::breaks_disk_for_good(io::NodeId node) {
  const auto is_drawn = [&](FaultKind kind) {
    const ChoiceKey key{Choice::core, 4, static_cast<std::uint32_t>(node.value),
                        static_cast<std::uint64_t>(kind)};
    return std::ranges::count(programs_, kind, &FaultProgram::kind) > 0 && world_.decisions().one_in(key, 4);
  };
  if (is_drawn(FaultKind::disk_stall)) {
    world_.disk(node).stall_until(io::kNever);
    return true;
  }
  if (!is_drawn(FaultKind::disk_full)) return false;
  full_for_good_.push_back(node);
  return true;
}

// Each of its links to other nodes is whole, or cut in one direction or both: it may lead, and yet be unknown to some of the core
// (Alfatafta et al., OSDI 2020). Only if the storm had such a cut.
bool Faults::cuts_some_links_for_good(io::NodeId node) {
  const auto is_partial = [](const FaultProgram& program) {
    return program.kind == FaultKind::net_partition_partial;
  };
  const auto number = static_cast<std::uint32_t>(node.value);
  if (std::ranges::none_of(programs_, is_partial) ||
      !world_.decisions().one_in({Choice::core, 5, number, 0}, 2))
    return false;
  enum Direction : std::uint64_t { kBoth, kOut, kIn, kDirections };
  for (const io::NodeId other : world_.machines(MachineRole::node)) {
    if (other == node || !world_.decisions().one_in({Choice::core, 6, number, other.value}, 2)) continue;
    const std::uint64_t direction =
        world_.decisions().below({Choice::core, 7, number, other.value}, kDirections);
    if (direction != kIn) cut_for_good_.emplace_back(node, other);
    if (direction != kOut) cut_for_good_.emplace_back(other, node);
  }
  return true;
}

// What is down or paused stays so. A healthy machine outside the core must not be what the core leans on: it
// dies, hangs, is cut off, or is only heard, or only hears, or goes on as it is. Half of the cuts spare the clients: who
// answers with what it once knew is harder to leave than who is silent.
void Faults::break_for_good(io::NodeId node) {
  world_.cancel_boot(node);
  if (!world_.running(node) || world_.paused(node) || breaks_disk_for_good(node)) return;
  if (cuts_some_links_for_good(node)) return;
  enum End : std::uint64_t { kGoesOn, kDies, kHangs, kIsolated, kMute, kDeaf, kEnds };
  const auto number = static_cast<std::uint32_t>(node.value);
  const std::uint64_t end = world_.decisions().below({Choice::core, 2, number, 0}, kEnds);
  if (end == kDies) world_.crash(node, CrashOrder{});
  if (end == kHangs) world_.pause(node);
  const bool serves = end >= kIsolated && world_.decisions().one_in({Choice::core, 3, number, 0}, 2);
  for (const io::NodeId other : serves ? world_.machines(MachineRole::node) : everybody_) {
    if (other == node) continue;
    if (end == kIsolated || end == kMute) cut_for_good_.emplace_back(node, other);
    if (end == kIsolated || end == kDeaf) cut_for_good_.emplace_back(other, node);
  }
}

}  // namespace reel::sim
