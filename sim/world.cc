#include "sim/world.h"

#include <algorithm>
#include <exception>
#include <tuple>
#include <utility>

#include "io/ports/assert.h"
#include "sim/machine.h"

namespace reel::sim {
namespace {

constexpr std::size_t kMachinesMax = 4096;
constexpr std::uint64_t kNodeIdMax = 65'535;
constexpr std::uint32_t kVainWakesMax = 100;
constexpr std::uint32_t kSilentWakesMax = 10'000;

// Leaves simulated code after an assertion, up to the step that ran it.
struct AssertionFailure {
  std::string text;
  const char* file;
  int line;
};

[[noreturn]] void throw_assertion(const char* text, const char* file, int line) {
  throw AssertionFailure{text, file, line};
}

std::uint64_t digest_of(const io::DiskResult& result, const Disk& disk) {
  io::Hasher hasher;
  hasher.add(result.op.value)
      .add((static_cast<std::uint64_t>(result.verb) << 40) |
           (static_cast<std::uint64_t>(result.status) << 32) | result.file.value);
  hasher.add(result.size);
  if (!result.data.empty()) hasher.add(result.data.size()).add(disk.read_digest());
  for (const io::FileEntry& entry : result.files) {
    hasher.add(std::as_bytes(std::span(entry.name))).add(entry.size);
  }
  return hasher.value();
}

std::uint64_t digest_of(const CrashOrder& order) {
  const DiskCrash& disk = order.disk;
  return (disk.power ? 1u : 0u) | (disk.loss ? 2u : 0u) | (disk.torn ? 4u : 0u) | (disk.durable ? 8u : 0u);
}

}  // namespace

// ---- the ports of a life ----------------------------------------------------------------------------------

io::Now World::LifePorts::now() const { return world_.now_at(machine_); }

void World::LifePorts::wake_at(io::Instant time) {
  if (!dead_) world_.wake_at(machine_, time);
}

void World::LifePorts::send(io::NodeId to, io::Parcel parcel) {
  if (swallowed()) return;
  const std::optional<std::uint32_t> target = world_.find(to);
  if (target) world_.network_.send(machine_.index, *target, std::move(parcel));
}

void World::LifePorts::submit(io::DiskRequest request) {
  if (swallowed()) return;
  if (request.verb == io::DiskVerb::create && disk_after_create_ != kUnlimited) [[unlikely]]
    disk_left_ = std::exchange(disk_after_create_, kUnlimited);
  world_.submit(machine_, std::move(request));
  if (disk_left_ == kUnlimited) [[likely]]
    return;
  if (disk_left_ == 0) {
    dead_ = true;
  } else {
    --disk_left_;
  }
}

void World::LifePorts::reply(io::CallId call, io::Parcel body) {
  if (!swallowed()) world_.network_.reply(machine_.index, call, std::move(body));
}

void World::LifePorts::call(io::NodeId to, io::CallId call, io::Parcel body) {
  if (swallowed()) return;
  const std::optional<std::uint32_t> target = world_.find(to);
  if (target) world_.network_.call(machine_.index, *target, call, std::move(body));
}

void World::LifePorts::cancel(io::CallId call) {
  if (!swallowed()) world_.network_.cancel(machine_.index, call);
}

// ---- machines ---------------------------------------------------------------------------------------------

World::World(const WorldOptions& options)
    : options_(options),
      decisions_(options.seed, options.missing, options.neutral, options.steady),
      network_(*this, options.network) {}

World::~World() {
  // Hosts go first, with dead ports: their destructors may still try to send.
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (machine->ports) machine->ports->kill();
    machine->host.reset();
  }
}

void World::add(MachineOptions options) {
  REEL_CHECK(options.id.value > 0 && options.id.value <= kNodeIdMax && machines_.size() < kMachinesMax);
  REEL_CHECK(!find(options.id) && options.factory);
  const auto index = static_cast<std::uint32_t>(machines_.size());
  if (index_by_id_.size() <= options.id.value) index_by_id_.resize(options.id.value + 1);
  index_by_id_[options.id.value] = index + 1;
  const DiskOptions disk = options.disk.value_or(options_.disk);
  machines_.push_back(std::make_unique<Machine>(std::move(options), index, disk, *this));
  network_.add_machine();
}

std::optional<std::uint32_t> World::find(io::NodeId id) const {
  if (id.value >= index_by_id_.size() || index_by_id_[id.value] == 0) return std::nullopt;
  return index_by_id_[id.value] - 1;
}

std::uint32_t World::index_of(io::NodeId id) const {
  const std::optional<std::uint32_t> index = find(id);
  REEL_CHECK(index.has_value() && "no machine of this id");
  return *index;
}

void World::boot(io::NodeId id, io::Duration after) {
  Machine& booted = machine(id);
  if (booted.running || booted.boot_due) return;
  booted.boot_due = true;
  const EventSlot slot = queue_.make();
  Event& event = queue_[slot];
  event.kind = EventKind::boot;
  event.machine = booted.index;
  event.a = ++booted.boot_ticket;
  schedule(now_ + after, {Choice::tie, 1, booted.index, booted.boot_ticket}, slot);
}

void World::boot_all() {
  for (const std::unique_ptr<Machine>& machine : machines_) boot(machine->id);
}

bool World::boot_is_due(io::NodeId id) const { return machine(id).boot_due; }

void World::cancel_boot(io::NodeId id) {
  Machine& cancelled = machine(id);
  cancelled.boot_due = false;
  ++cancelled.boot_ticket;
}

void World::crash(io::NodeId id, const CrashOrder& order) {
  Machine& crashed = machine(id);
  if (!crashed.running) return;
  if (in_step_ == &crashed) {
    crashed.ports->kill();
    crashed.dying = order;
    return;
  }
  die(crashed, order);
}

void World::crash_within(io::NodeId id, std::uint32_t effects, const CrashOrder& order) {
  Machine& crashed = machine(id);
  if (!crashed.running || crashed.ports->dead()) return;
  crashed.dying = order;
  crashed.ports->allow_effects(effects);
}

void World::crash_on_disk(io::NodeId id, std::uint32_t operations, const CrashOrder& order) {
  Machine& crashed = machine(id);
  if (!crashed.running || crashed.ports->dead()) return;
  crashed.dying = order;
  crashed.ports->allow_disk(operations);
}

void World::crash_on_create(io::NodeId id, std::uint32_t operations, const CrashOrder& order) {
  Machine& crashed = machine(id);
  if (!crashed.running || crashed.ports->dead()) return;
  crashed.dying = order;
  crashed.ports->allow_disk_after_create(operations);
}

void World::disarm(io::NodeId id) {
  Machine& spared = machine(id);
  spared.next_life.reset();
  if (!spared.dying || spared.ports->dead()) return;
  spared.dying.reset();
  spared.ports->allow_effects(LifePorts::kUnlimited);
  spared.ports->allow_disk(LifePorts::kUnlimited);
  spared.ports->allow_disk_after_create(LifePorts::kUnlimited);
}

void World::power_loss(MachineRole role, const CrashOrder& order) {
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (machine->role == role) crash(machine->id, order);
  }
}

void World::die(Machine& machine, const CrashOrder& order) {
  machine.ports->kill();
  machine.running = false;
  machine.paused = false;
  machine.stands_at.reset();
  machine.dying.reset();
  machine.next_life.reset();
  machine.alarm = io::kNever;
  machine.wake_queued = io::kNever;
  machine.busy_until = {};
  ++machine.wake_ticket;
  ++machine.crashes;
  for (const EventSlot slot : machine.inbox) {
    network_.discard(queue_[slot]);
    queue_.recycle(slot);
  }
  machine.inbox.clear();
  network_.on_crash(machine.index);
  machine.disk.crash(order.disk);
  machine.host.reset();
  if (order.cause) counters_.fire(*order.cause, machine.index);
  record(EventKind::crash, machine.id, digest_of(order));
  if (!order.restart_after) return;
  if (order.loops > 0) {
    machine.next_life = order;
    --machine.next_life->loops;
  }
  boot(machine.id, *order.restart_after);
}

void World::pause(io::NodeId id) {
  Machine& stopped = machine(id);
  if (!stopped.running || stopped.paused) return;
  stopped.paused = true;
  record(EventKind::pause, id, stopped.life);
}

void World::suspend(io::NodeId id) {
  Machine& stopped = machine(id);
  if (!stopped.running || stopped.paused) return;
  stopped.stands_at = local_time(stopped.clock, now_);
  pause(id);
}

void World::resume(io::NodeId id) {
  Machine& resumed = machine(id);
  if (!resumed.running || !resumed.paused) return;
  resumed.paused = false;
  if (const auto stands_at = std::exchange(resumed.stands_at, std::nullopt)) {
    Clocks& clock = resumed.clock;
    clock.frozen_until = io::Instant();
    clock.then_ns = stands_at->ns;
    clock.since = now_;
    reckon_wake_anew(resumed);
  }
  resumed.woke_at = local_time(resumed.clock, now_);
  record(EventKind::resume, id, resumed.inbox.size());
  // Tie 0 keeps the order of arrival. What had waited for its turn on a slow machine had arrived before the pause, and came into
  // the inbox later.
  for (const bool had_waited : {true, false}) {
    for (const EventSlot slot : resumed.inbox) {
      if (((queue_[slot].flags & kHadToWait) != 0) == had_waited) queue_.schedule(now_, 0, slot);
    }
  }
  resumed.inbox.clear();
}

bool World::running(io::NodeId id) const { return machine(id).running; }
bool World::paused(io::NodeId id) const { return machine(id).paused; }
io::Instant World::woke_at(io::NodeId id) const { return machine(id).woke_at; }

std::size_t World::waiting_for(io::NodeId id) const { return machine(id).inbox.size(); }
std::uint32_t World::life(io::NodeId id) const { return machine(id).life; }
io::Host* World::host(io::NodeId id) { return machine(id).host.get(); }
Disk& World::disk(io::NodeId id) { return machine(id).disk; }
io::NodeId World::id_of(std::uint32_t index) const { return machines_[index]->id; }
bool World::up(std::uint32_t index) const { return machines_[index]->running; }
std::uint32_t World::life_at(std::uint32_t index) const { return machines_[index]->life; }
io::Rights World::rights_at(std::uint32_t index) const { return machines_[index]->rights; }

std::vector<io::NodeId> World::machines(MachineRole role) const {
  std::vector<io::NodeId> ids;
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (machine->role == role) ids.push_back(machine->id);
  }
  return ids;
}

// ---- clocks -----------------------------------------------------------------------------------------------

namespace {
// What has passed on a clock of this rate; rounded down, so it never runs ahead of the promised drift.
std::int64_t passed(std::int64_t ns, std::int64_t rate_ppb) {
  constexpr std::int64_t kSecond = 1'000'000'000;
  if (rate_ppb == 0) return ns;
  return ns + ns / kSecond * rate_ppb + ns % kSecond * rate_ppb / kSecond;  // no product leaves 64 bits
}
}  // namespace

io::Instant World::local_time(const Clocks& clock, io::Instant world) {
  if (world < clock.frozen_until && world > clock.frozen_from) [[unlikely]]
    world = clock.frozen_from;
  return io::Instant{clock.then_ns + passed((world - clock.since).ns, clock.rate_ppb)};
}

// The earliest world time at which the machine's clock has reached `local`.
io::Instant World::world_time(const Clocks& clock, io::Instant local) {
  __extension__ using Wide = __int128;
  const std::int64_t elapsed = local.ns - clock.then_ns;
  io::Instant world = clock.since + io::nanoseconds(elapsed);
  if (clock.rate_ppb != 0) {
    const Wide rate = 1'000'000'000 + clock.rate_ppb;
    world = clock.since +
            io::nanoseconds(static_cast<std::int64_t>(static_cast<Wide>(elapsed) * 1'000'000'000 / rate));
    constexpr int kRoundingStepsMax = 4;
    for (int i = 0; i < kRoundingStepsMax && local_time(clock, world) < local; ++i) ++world.ns;
  }
  if (world < clock.frozen_until && world > clock.frozen_from) [[unlikely]]
    return clock.frozen_until;
  return world;
}

io::Now World::now_at(io::NodeId id) const { return now_at(machine(id)); }

io::Now World::now_at(const Machine& asked) const {
  const Clocks& clock = asked.clock;
  io::Instant shown = now_;
  if (shown < clock.frozen_until && shown > clock.frozen_from) [[unlikely]]
    shown = clock.frozen_from;
  const std::int64_t wall =
      passed(shown.ns, clock.made.drift_ppb) + clock.made.wall_offset_ns + clock.wall_wrong_ns;
  return {asked.stands_at ? *asked.stands_at : local_time(clock, now_),
          io::WallTime{options_.wall_epoch_ns + wall}, clock.made.wall_error};
}

void World::set_clock_rate(io::NodeId id, std::int64_t ppb) {
  Machine& changed = machine(id);
  REEL_CHECK(ppb > -1'000'000'000 && ppb <= 1'000'000'000);
  Clocks& clock = changed.clock;
  clock.frozen_until = io::Instant();  // one that stands still goes on from where it would be
  clock.then_ns = local_time(clock, now_).ns;
  clock.since = now_;
  clock.rate_ppb = clock.made.drift_ppb + ppb;
  reckon_wake_anew(changed);
}

void World::put_wall_clock(io::NodeId id, std::int64_t wrong_by_ns) {
  machine(id).clock.wall_wrong_ns = std::clamp(wrong_by_ns, -kWallWrongMax.ns, kWallWrongMax.ns);
}
std::int64_t World::wall_clock_wrong_by(io::NodeId id) const { return machine(id).clock.wall_wrong_ns; }
bool World::clocks_frozen(io::NodeId id) const { return now_ < machine(id).clock.frozen_until; }

void World::freeze_clocks(io::NodeId id, io::Instant until) {
  Machine& frozen = machine(id);
  if (now_ >= frozen.clock.frozen_until) frozen.clock.frozen_from = now_;
  frozen.clock.frozen_until = until;
  reckon_wake_anew(frozen);
}

void World::reckon_wake_anew(Machine& machine) {
  if (machine.running && machine.alarm != io::kNever) queue_wake(machine);
}

void World::wake_at(Machine& machine, io::Instant local) {
  if (machine.alarm == local) return;
  machine.alarm = local;
  if (local == io::kNever) return;
  // A wake that is queued for no later than this will look at the alarm then.
  if (machine.wake_queued <= world_time(machine.clock, local)) return;
  queue_wake(machine);
}

void World::queue_wake(Machine& machine) {
  const ChoiceKey key{Choice::wake_late, 0, machine.index, machine.wakes++};
  const auto mean = static_cast<std::uint64_t>(machine.clock.made.wake_late_mean.ns);
  const auto late = static_cast<std::int64_t>(decisions_.exponential(key, mean));
  // At least a nanosecond, so that a host which always asks for "now" cannot stop time.
  const io::Instant due = std::max(world_time(machine.clock, machine.alarm), now_ + io::nanoseconds(1));
  machine.wake_queued = due + io::nanoseconds(late);
  const EventSlot slot = queue_.make();
  Event& event = queue_[slot];
  event.kind = EventKind::wake;
  event.machine = machine.index;
  event.life = machine.life;
  event.a = ++machine.wake_ticket;
  schedule(machine.wake_queued, {Choice::tie, 2, machine.index, key.counter}, slot);
}

void World::submit(Machine& machine, io::DiskRequest&& request) {
  const RequestFault fault = disk_tap_ ? disk_tap_(machine.id, request) : RequestFault{};
  const Disk::Submitted submitted = machine.disk.submit(std::move(request), now_, fault);
  fold(submitted.digest);
  const EventSlot slot = queue_.make();
  Event& event = queue_[slot];
  event.kind = EventKind::disk;
  event.machine = machine.index;
  event.life = machine.life;
  event.a = submitted.slot;
  schedule(submitted.done, {Choice::tie, 3, machine.index, machine.disk_events++}, slot);
}

std::vector<World::UnderWay> World::under_way(io::NodeId to) const {
  const Machine& receiver = machine(to);
  std::vector<UnderWay> found;
  queue_.visit([&](io::Instant time, const Event& event) {
    if (event.kind == EventKind::control || event.machine != receiver.index) return;
    const bool boot = event.kind == EventKind::boot;
    if (boot ? !receiver.boot_due || event.a != receiver.boot_ticket : event.life != receiver.life) return;
    if (!boot && !receiver.running) return;  // it went with that life
    if (event.kind == EventKind::wake && event.a != receiver.wake_ticket) return;
    const bool travels = !boot && event.kind != EventKind::wake && event.kind != EventKind::disk;
    found.push_back({time, event.kind, travels ? id_of(event.peer) : io::NodeId(), event.parcel, {}});
    found.back().is_piece = Network::is_piece(event);
    if (event.kind == EventKind::disk)
      found.back().request = receiver.disk.describe_pending(static_cast<std::uint32_t>(event.a));
  });
  std::sort(found.begin(), found.end(), [](const UnderWay& a, const UnderWay& b) {
    return std::tuple(a.time.ns, a.kind, a.peer.value, a.parcel.digest(), a.request) <
           std::tuple(b.time.ns, b.kind, b.peer.value, b.parcel.digest(), b.request);
  });
  return found;
}

// ---- running ----------------------------------------------------------------------------------------------

World::Running::Running(World& world) : outermost_(!world.inside_), world_(world) {
  if (!outermost_) return;
  world_.inside_ = true;
  world_.outer_hook_ = io::set_assertion_hook(&throw_assertion);
  guard_.emplace();
}

World::Running::~Running() {
  if (!outermost_) return;
  guard_.reset();
  io::set_assertion_hook(world_.outer_hook_);
  world_.inside_ = false;
}

bool World::step() {
  const Running running(*this);
  if (failed() || queue_.empty()) return false;
  step_inside();
  return !failed();
}

void World::run_until(io::Instant time) {
  const Running running(*this);
  while (!failed() && queue_.next_time() <= time) step_inside();
  if (!failed() && now_ < time) now_ = time;
}

void World::step_inside() {
  io::Instant time;
  const EventSlot slot = queue_.pop(&time);
  REEL_CHECK(time >= now_);
  now_ = time;
  try {
    dispatch(slot);
  } catch (const AssertionFailure& failure) {
    in_step_ = nullptr;
    const std::string where = std::string(failure.file) + ":" + std::to_string(failure.line);
    fail("assertion", failure.text + " " + failure.file,
         "assertion failed: " + failure.text + " (" + where + ")");
  } catch (const std::exception& exception) {
    in_step_ = nullptr;
    fail("exception", exception.what(), std::string("an exception left a host: ") + exception.what());
  }
}

void World::dispatch(EventSlot slot) {
  const Event& event = queue_[slot];
  if (event.kind == EventKind::control && event.flags == kReleasesLink) {
    const std::uint32_t from = event.peer;
    const std::uint32_t to = event.machine;
    queue_.recycle(slot);
    network_.release(from, to);
    return;
  }
  if (event.kind == EventKind::control) {
    const auto index = static_cast<std::uint32_t>(event.a);
    queue_.recycle(slot);
    run_control(index);
    return;
  }
  Machine& machine = *machines_[event.machine];
  if (machine.paused && event.kind != EventKind::boot && event.life == machine.life) {
    machine.inbox.push_back(slot);
    return;
  }
  const bool is_late = machine.step.ns > 0 || machine.lag.ns > 0 || now_ < machine.busy_until;
  if (is_late && waits_its_turn(machine, slot)) [[unlikely]]
    return;
  dispatch_to(machine, slot);
}

// Each event gets its turn when it arrives, so that their order stays.
bool World::waits_its_turn(Machine& machine, EventSlot slot) {
  Event& event = queue_[slot];
  if ((event.flags & kHadToWait) != 0 || event.kind == EventKind::boot) return false;
  // Nothing waits longer than this: then the machine would be as good as gone, and healing it would not help.
  constexpr io::Duration kBacklogMax = io::seconds(1);
  const io::Instant start = std::min(std::max(now_ + machine.lag, machine.busy_until), now_ + kBacklogMax);
  machine.busy_until = start + machine.step;
  if (start == now_) return false;
  if (machine.lag.ns > 0) machine.lags_until = start;
  if (now_ >= machine.lags_until) counters_.fire(FaultKind::node_slow, machine.index);
  event.flags |= kHadToWait;
  queue_.schedule(start, 0, slot);
  return true;
}

void World::slow_down(io::NodeId id, io::Duration step) { machine(id).step = step; }
void World::lag(io::NodeId id, io::Duration span) { machine(id).lag = span; }

void World::dispatch_to(Machine& machine, EventSlot slot) {
  const Event& event = queue_[slot];
  bool kept = false;
  switch (event.kind) {
    case EventKind::boot: deliver_boot(machine, event); break;
    case EventKind::wake: deliver_wake(machine, event); break;
    case EventKind::disk: kept = deliver_disk(machine, slot); break;
    default: network_.deliver(slot, &kept);
  }
  if (!kept) queue_.recycle(slot);
}

void World::run_control(std::uint32_t index) {
  const std::function<void()> function = std::exchange(controls_[index], nullptr);
  free_controls_.push_back(index);
  fold(static_cast<std::uint64_t>(EventKind::control));
  function();
}

void World::at(io::Instant time, std::function<void()> function) {
  REEL_CHECK(time >= now_ && function);
  if (free_controls_.empty()) {
    free_controls_.push_back(static_cast<std::uint32_t>(controls_.size()));
    controls_.emplace_back();
  }
  const std::uint32_t index = free_controls_.back();
  free_controls_.pop_back();
  controls_[index] = std::move(function);
  const EventSlot slot = queue_.make();
  Event& event = queue_[slot];
  event.kind = EventKind::control;
  event.a = index;
  // Tie 0: functions of one instant run in the order in which they were planned, before everything else.
  queue_.schedule(time, 0, slot);
}

void World::deliver_boot(Machine& machine, const Event& event) {
  if (!machine.boot_due || machine.boot_ticket != event.a || machine.running) return;
  machine.boot_due = false;
  ++machine.life;
  machine.running = true;
  machine.ports = std::make_unique<LifePorts>(*this, machine);
  if (machine.next_life) {
    constexpr std::uint64_t kEffectsMean = 12;  // recovery is some dozens of reads and writes
    const ChoiceKey key{Choice::crash_point, 0, machine.index, machine.life};
    const std::uint64_t effects = decisions_.exponential(key, kEffectsMean);
    machine.dying = std::exchange(machine.next_life, std::nullopt);
    machine.ports->allow_effects(static_cast<std::uint32_t>(effects));
  }
  machine.host = machine.factory(machine.ports->ports());
  REEL_CHECK(machine.host != nullptr);
  enter(machine, EventKind::boot, machine.life, [](io::Host& host) { host.on_start(); });
}

void World::deliver_wake(Machine& machine, const Event& event) {
  if (!machine.running || machine.life != event.life || machine.wake_ticket != event.a) return;
  machine.wake_queued = io::kNever;
  if (machine.alarm == io::kNever) return;
  if (world_time(machine.clock, machine.alarm) > now_) {
    queue_wake(machine);
    return;
  }
  const io::Instant due = std::exchange(machine.alarm, io::kNever);
  enter(machine, EventKind::wake, 0, [&](io::Host& host) {
    const std::uint64_t effects = machine.ports->effects();
    host.on_wake();
    const io::Instant now = now_at(machine).monotonic;
    const bool spins = machine.ports->effects() == effects && machine.alarm <= now;
    machine.silent_wakes = spins ? machine.silent_wakes + 1 : 0;
    // Not of a clock that stands still: there "now" is the same each time.
    machine.vain_wakes = spins && machine.alarm == due && due < now ? machine.vain_wakes + 1 : 0;
  });
  const bool vain = machine.vain_wakes >= kVainWakesMax;
  if (!vain && machine.silent_wakes < kSilentWakesMax) return;
  fail("busy-loop", "busy-loop",
       "machine " + std::to_string(machine.id.value) + " was woken " +
           std::to_string(vain ? kVainWakesMax : kSilentWakesMax) +
           " times in a row, did nothing, and asked " +
           (vain ? "for the same past time again" : "to be woken again at once"));
}

// True if the operation has to wait on: the device hangs.
bool World::deliver_disk(Machine& machine, EventSlot slot) {
  const Event& event = queue_[slot];
  if (!machine.running || machine.life != event.life) return false;
  if (now_ < machine.disk.stalled_until()) {
    if (machine.disk.stall_begins_to_bite()) counters_.fire(FaultKind::disk_stall, machine.index);
    // One without an end may be given one.
    const io::Instant end = machine.disk.stalled_until();
    schedule(end == io::kNever ? now_ + io::seconds(1) : end,
             {Choice::tie, 3, machine.index, machine.disk_events++}, slot);
    return true;
  }
  io::DiskResult result = machine.disk.complete(static_cast<std::uint32_t>(event.a));
  enter(machine, EventKind::disk, digest_of(result, machine.disk),
        [&result](io::Host& host) { host.on_disk(std::move(result)); });
  return false;
}

void World::after_step(Machine& machine, EventKind kind, std::uint64_t digest) {
  tell(kind, machine.id, digest);
  if (machine.dying && machine.ports->dead()) {
    const CrashOrder order = *machine.dying;
    die(machine, order);
  }
}

void World::fold_event(EventKind kind, io::NodeId machine, std::uint64_t digest) {
  if (is_counted(kind)) ++events_;
  chain_.add(static_cast<std::uint64_t>(now_.ns));
  chain_.add((machine.value << 8) | static_cast<std::uint64_t>(kind));
  chain_.add(digest);
}

void World::tell(EventKind kind, io::NodeId machine, std::uint64_t digest) {
  if (observers_.empty()) return;
  const EventRecord record{now_, machine, kind, digest, chain_.value()};
  for (Observer* const observer : observers_) observer->on_event(record);
}

void World::record_fault(FaultKind kind, io::NodeId machine, std::uint64_t detail, std::string where) {
  last_fault_ = {kind, detail, std::move(where)};
  record(EventKind::fault, machine, io::Hasher().add(static_cast<std::uint64_t>(kind)).add(detail).value());
}

void World::remove_observer(Observer* observer) { std::erase(observers_, observer); }

void World::fail(std::string oracle, std::string signature, std::string text) {
  if (failure_) return;
  failure_ = Failure{std::move(oracle), std::move(signature), std::move(text), now_, events_};
}

}  // namespace reel::sim
