#include "harness/simulation/simulation.h"

#include <algorithm>

#include "harness/disk/provision.h"
#include "harness/simulation/alarm_watch.h"
#include "harness/simulation/coordinator_watch.h"
#include "harness/simulation/disk_survey.h"
#include "harness/simulation/forgetting.h"
#include "harness/simulation/leadership_watch.h"
#include "harness/simulation/rolling_upgrade.h"
#include "harness/simulation/rpc_machine.h"
#include "harness/simulation/service_watch.h"
#include "harness/simulation/state_contents.h"
#include "harness/simulation/stopping.h"
#include "harness/simulation/tokens.h"
#include "harness/simulation/workloads/bank_operation.h"
#include "io/wire/limits.h"

namespace reel::harness {
namespace {

// Until elections are over, and queues know how fast they drain.
constexpr io::Duration kWarm = io::seconds(2);

// A node that reads its superblock hears no calls yet. Later lives of nodes meet clients at any moment; the first ones
// do not, so that calm runs are calm.
constexpr io::Duration kClientsWait = io::milliseconds(50);

// Until whoever runs a node that stopped starts it again.
constexpr io::Duration kRestartMean = io::milliseconds(300);

// How long after a handover of leadership others may stumble over it.
constexpr io::Duration kHandoverShows = io::seconds(1);

// Of the runs of that strategy; the others are what they would be without it.
constexpr std::uint32_t kPrioritiesPermille = 500;

// Of any nodes.
constexpr std::uint64_t kStepsPerStatus = 256;

// Keys the seed of a world whose shape has another one (Cuts::respin).
constexpr std::uint64_t kRespin = 0x7265'7370'696e;

// That are there from the start.
std::uint32_t first_partitions(const Shape& shape) {
  if (shape.backup_generations > 0) return kCopiedPartitions * (shape.backup_generations + 1);
  if (shape.view_clients > 0) return shape.view_partitions;
  if (shape.list_clients > 0) return kListGroup.value;
  if (shape.bank_clients > 0) return kBankGroup.value;
  if (shape.lock_clients > 0) return kLockGroup.value;
  return shape.log_clients > 0 ? LogClientPlan().group.value : 1;
}

// What lies there is another node's, or of a later version, and is to be put right.
bool belongs_elsewhere(const sim::Disk& disk) {
  return disk.ever(sim::FaultKind::disk_swapped) || disk.ever(sim::FaultKind::node_upgrade);
}

// A monotonic clock stands still, or runs wild.
bool voids_leases(const sim::FaultProgram& program) {
  return program.kind == sim::FaultKind::clock_freeze || program.kind == sim::FaultKind::clock_wild ||
         program.kind == sim::FaultKind::client_zombie;
}

}  // namespace

Simulation::Simulation(const SimulationOptions& options, std::span<const sim::Override> overrides,
                       Between between, sim::DecisionListener* listener)
    : options_(options),
      between_(std::move(between)),
      ledger_(options.mode == Mode::bounded ? sim::LedgerMode::bounded : sim::LedgerMode::unbounded) {
  sim::Decisions drawn(options.seed);
  drawn.override_with(overrides);
  drawn.set_listener(listener);
  shape_ = draw_shape(options, drawn);
  shape_.world.neutral = options.cuts.neutral;
  shape_.world.steady = options.cuts.steady;
  if (options.cuts.respin != 0)
    shape_.world.seed = io::keyed_hash(options.seed, {kRespin, options.cuts.respin});
  for (std::uint32_t node = 1; node <= shape_.nodes; ++node) voters_.push_back(NodeId(node));
  partitions_ = first_partitions(shape_);
  total_ = partitions_ + shape_.group_partitions;
  cluster_ = std::make_unique<SimulatedCluster>(
      shape_.world, voters_,
      OracleOptions{total_, shape_.node.group.log.lock_keys_max, shape_.bank_clients > 0,
                    shape_.list_clients > 0, shape_.machines, shape_.backup_generations > 0},
      [this](std::string_view mark) { reached(mark); });
  world().decisions().override_with(overrides);
  world().decisions().set_listener(listener);
  if (shape_.rare_seed != 0) rare_ = Rares::arm(shape_.rare_seed, &rare_counts_);
  shape_.node.rare = rare_;
  shape_.node.group.compactor.writer.compression = &compression_;
  if (options.priorities && options.setting != Setting::calm &&
      world().decisions().permille({.kind = sim::Choice::priority}, kPrioritiesPermille)) {
    priorities_ = std::make_unique<sim::Priorities>(world(), voters_);
  }
  noticed_ = std::make_unique<Noticed>(world().counters(), shape_.rare_seed != 0 || priorities_ != nullptr);
  situations_ = std::make_unique<Situations>(voters_);
  service_watch_ = std::make_unique<ServiceWatch>();
  leadership_watch_ = std::make_unique<LeadershipWatch>(voters_.size());
  coordinator_watch_ = std::make_unique<CoordinatorWatch>(voters_.size());
  alarm_watch_ = std::make_unique<AlarmWatch>(voters_.size());
  add_step_observer(this);
  world().add_observer(this);
  world().counters().set_listener(this);
  add_nodes();
  if (shape_.rpc) add_step_observer(&traffic_);
  add_clients();
  add_mischief();
  for (std::uint32_t group = 1; group <= total_; ++group) ledger_.describe(group, 0, voters_);
  ledger_.describe_disks([this](NodeId node) { return survey_disk(world().disk(node)); });
  ledger_.describe_memories([this](NodeId node) { return nobody_needs_the_memory_of(node); });
  faults_ = std::make_unique<sim::Faults>(world(), ledger_, draw_plan());
  faults_->set_mischief(mischief_.get());
  if (std::ranges::none_of(faults_->plan().programs, voids_leases)) oracles().demand_leases();
  oracles().allow_refusals([this](NodeId client, const std::string& why) {
    return traffic_.quotes_unauthorized(client, why) && may_be_shut_out(world(), client, shape_.rpc);
  });
}

Simulation::~Simulation() {
  world().counters().set_listener(nullptr);
  world().remove_observer(this);
}

RpcMachineOptions Simulation::rpc_machine(NodeId id) {
  RpcMachineOptions machine;
  machine.self = id;
  machine.nodes = voters_;
  machine.serves = id.value <= voters_.size();
  machine.versions = versions_of_life(world(), faults_->plan(), id, machine.serves);
  machine.holds_own_token = !machine.serves && holds_own_token(world(), *faults_, id);
  if (machine.serves) machine.own_tokens = own_tokens_at(world(), faults_->plan(), id);
  if (shape_.plain_frames) machine.framing_to_peers = real::Framing::plain;
  machine.streams.seed = world().decisions().bits(key(Drawn::streams, id, world().life(id)));
  machine.streams.reached = [this](std::string_view mark) { reached(mark); };
  if (machine.serves && machine.versions.newest < wire::kTellsTime) oracles().excuse_times();
  machine.streams.damages = [this, id](NodeId peer, std::uint64_t offset, std::uint32_t drawn) {
    // The checksums of batches do not cover who a peer is and what it may do, which is said first.
    constexpr std::uint64_t kIntroductionBytes = 4096;
    const bool is_plain = shape_.plain_frames && std::max(id, peer).value <= voters_.size();
    if (is_plain && offset < kIntroductionBytes) return false;
    const std::uint32_t from = world().index_of(peer);
    const std::uint32_t planned = world().network().faults(from, world().index_of(id)).corrupt_permille;
    if (planned == 0 || drawn >= std::max(planned, shape_.stream_damage_permille)) return false;
    world().fire(sim::FaultKind::net_corrupt, peer);
    return true;
  };
  return machine;
}

void Simulation::add_nodes() {
  const auto groups = initial_groups(voters_, partitions_);
  if (shape_.machines) {
    shape_.node.group.machine = [this](std::uint32_t partition) {
      return std::make_unique<SimulatedMachine>(
          [this, group = GroupId(partition + 1)](const SimulatedMachine& machine) {
            oracles().saves(group, machine);
          });
    };
  }
  journal_bytes_kept_ = RestWatch::bytes_kept_by(shape_.node.journal);
  for (const NodeId id : voters_) {
    SimulatedNode node;
    node.id = id;
    node.options = shape_.node;
    if (!shape_.call_limits.empty()) {
      const CallLimits& limits = shape_.call_limits[id.value - 1];
      node.options.group.transaction_bytes_max = limits.transaction_bytes_max;
      node.options.group.call_transactions_max = limits.call_transactions_max;
    }
    node.groups = groups;
    node.clock_offset = {static_cast<std::int64_t>(
        world().decisions().range(key(Drawn::clock_offset, id), 0, 1'000'000'000'000))};
    node.entropy = [this, id] { return world().decisions().bits(key(Drawn::entropy, id, world().life(id))); };
    node.between = between_;
    if (shape_.rpc) node.rpc = [this, id] { return rpc_machine(id); };
    node.halted = [this, id](const node::Stop& stop) { stopped(id, stop); };
    node.boots = [this, id] {
      if (without_disk_.erase(id) == 0) return;
      sim::Disk& disk = world().disk(id);
      if (belongs_elsewhere(disk) && !faults_->healed()) return;
      disk.replace();
      cluster_->make_disk_anew(id);
    };
    cluster_->add_node(node);
  }
}

void Simulation::add_mischief() {
  MischiefOptions options;
  options.self = NodeId(kFirstClient + clients_.size());
  options.powerless = options.self + 1;
  options.partitions = partitions_;
  options.writes = shape_.view_clients == 0 && shape_.backup_generations == 0;
  options.reads = shape_.crowds_readers;
  options.call_bytes_max = shape_.node.group.call_bytes_max;
  options.spare_histories = [this] { return spare_histories(); };
  options.keeps_an_hour = world().decisions().one_in(key(Drawn::keeps_an_hour, NodeId()), 4);
  options.retune = [this](NodeId id) { return retune(id); };
  mischief_ =
      std::make_unique<ClusterMischief>(world(), options, [this](NodeId id) { return cluster_->driver(id); });
  oracles().forbid(kGarbageSession);
  world().boot(options.self);
  world().boot(options.powerless);
}

std::optional<std::string> Simulation::retune(NodeId id) {
  node::NodeOptions& options = cluster_->options(id);
  std::string changes = draw_other_settings(shape_, id, world().life(id), world().decisions(), options);
  if (changes.empty()) return std::nullopt;
  journal_bytes_kept_ = std::max(journal_bytes_kept_, RestWatch::bytes_kept_by(options.journal));
  return changes;
}

// Partitions whose clients can go on without it. What a reader group has not read is kept, once there is such a group.
std::vector<GroupId> Simulation::spare_histories() const {
  if (shape_.backup_generations > 0) return {GroupId(partitions_)};
  std::vector<GroupId> spare;
  const bool group_is_to_come =
      shape_.group_members > 0 && oracles().reader_group().done_with(GroupId(1)) == TxnId();
  if ((shape_.view_clients > 0 && !shape_.overtakes_readers) || group_is_to_come) return spare;
  std::set<GroupId> read;
  if (!shape_.overtakes_readers) {
    for (const auto& reader : reader_memories_) read.insert(reader->group);
  }
  if (shape_.log_clients > 0) read.insert(LogClientPlan().group);
  if (shape_.lock_clients > 0) read.insert(kLockGroup);
  if (shape_.bank_clients > 0) read.insert(kBankGroup);
  if (shape_.list_clients > 0) read.insert(kListGroup);
  for (GroupId group(1); group.value <= total_; ++group) {
    if (!read.contains(group)) spare.push_back(group);
  }
  return spare;
}

bool Simulation::takes_part(NodeId client) const {
  const std::vector<NodeId>& without = options_.cuts.without;
  return std::find(without.begin(), without.end(), client) == without.end();
}

std::uint64_t Simulation::capped(std::uint64_t requests) const {
  return std::min<std::uint64_t>(requests, options_.cuts.requests.value_or(UINT32_MAX));
}

sim::FaultPlan Simulation::draw_plan() {
  if (options_.cuts.plan) {
    std::vector<NodeId> machines = voters_;
    machines.insert(machines.end(), clients_.begin(), clients_.end());
    sim::FaultPlan given = options_.cuts.plan_among(machines);
    quiet_ = given.programs.empty() && is_gentle();
    return given;
  }
  sim::PlanOptions plan;
  plan.nodes = voters_;
  plan.clients = clients_;
  plan.start = io::Instant{kQuietStart.ns};
  plan.end = plan.start + shape_.storm;
  if (options_.faults) {
    plan.allowed.reset();
    for (const sim::FaultKind kind : *options_.faults) plan.allowed.set(static_cast<std::size_t>(kind));
  }
  if (options_.setting == Setting::calm) plan.allowed.reset();
  plan.bounded = options_.mode == Mode::bounded;
  plan.at_sites = options_.sites;
  plan.moment_skips_max = moment_skips_max();
  if (shape_.group_members > 0) plan.client_lease = shape_.group_patience;
  plan.lease_holders = members_;
  plan.token_holders = token_holders_;
  if (options_.workload == Workload::overload)
    plan.calm_permille = 500;  // only they say what load alone does
  if (options_.setting == Setting::harsh) {
    plan.calm_permille = 0;
    plan.kind_permille = options_.faults ? 1000 : 750;
    plan.intensity = 2;
  }
  sim::FaultPlan drawn = sim::FaultPlan::draw(world().decisions(), plan);
  if (shape_.strikes_restores) hold_back_for_a_restore(drawn);
  quiet_ = drawn.programs.empty() && is_gentle();
  return drawn;
}

// In a storm a backup seldom comes to its end, and the restore behind it meets a cluster that has healed. So this storm begins with the
// restore, each program at a call of its own. What a crash does to a disk, and the image of a disk that is to forget, cannot wait.
void Simulation::hold_back_for_a_restore(sim::FaultPlan& plan) {
  constexpr std::uint64_t kCallsMax = 32;  // about as many as a partition takes
  for (sim::FaultProgram& program : plan.programs) {
    const bool can_wait = !sim::is_of_a_crash(program.kind) && !sim::makes_forget(program.kind);
    if (!can_wait || program.sites != sim::Sites::none) continue;
    program.end = io::Instant{kQuietStart.ns} + (program.end - program.start);
    program.start = io::Instant{kQuietStart.ns};
    program.moment = number_of(Awaited::restoring);
    program.skip = static_cast<std::uint32_t>(
        world().decisions().below(key(Drawn::restore_calls, NodeId(), program.id), kCallsMax));
  }
}

bool Simulation::nobody_needs_the_memory_of(NodeId node) const {
  const node::Driver* forgets = driver(node);
  std::vector<const node::Node*> others;
  for (const NodeId other : voters_) {
    const node::Driver* there = driver(other);
    if (other != node) others.push_back(there == nullptr ? nullptr : &there->node());
  }
  return forgets != nullptr && may_forget(forgets->node(), others);
}

void Simulation::on_event(const sim::EventRecord& record) {
  if (record.kind == sim::EventKind::boot && record.machine.value <= voters_.size()) {
    const sim::Disk& disk = world().disk(record.machine);
    const bool forgot = disk.in_this_life(sim::FaultKind::disk_lying_sync) ||
                        disk.in_this_life(sim::FaultKind::disk_old_copy);
    if (forgot) oracles().forgot(record.machine);
  }
  if (record.kind == sim::EventKind::crash && record.machine.value <= voters_.size()) {
    situations_->down(record.machine, record.time);
  }
  const sim::NetworkCounters& network = world().network().counters();
  for (; refused_ < network.refused; ++refused_) reached("wire.refused");
  for (; pieced_ < network.pieced; ++pieced_) reached("wire.frame_in_pieces");
}

void Simulation::on_firing(sim::FaultKind kind, std::uint32_t machine) {
  noticed_->fired(kind, world().time());
  situations_->struck(kind, world().id_of(machine), world().time());
}

void Simulation::on_step(const node::Node& node, const io::Now& now, const node::Event& event,
                         const node::Effects& effects) {
  const auto* received = std::get_if<node::ReceivedParcel>(&event);
  if (received != nullptr && received->from.value > voters_.size() && received->parcel.is<PeerBatch>())
    return oracles().complain("protocol", "a node is told of messages from a peer that does not exist");
  if (const auto moment = moment_of(event)) faults_->moment(number_of(*moment), node.stamp().node);
  for (const node::Note& note : effects.notes) {
    const auto moment = moment_of(node, note);
    if (moment) faults_->moment(number_of(*moment), node.stamp().node);
    const auto* mark = std::get_if<node::NoteMark>(&note);
    if (mark == nullptr) continue;
    faults_->mark(mark->name, node.stamp().node);
    if (node::is_mark(note, "group.no_snapshot_can_be_read")) lost_its_state(node.stamp().node);
    if (node::is_mark(note, "group.segment_sealed")) sealed_a_segment(node);
  }
  situations_->on_step(node, world().time());
  if (!bad_service_) {
    auto found = service_watch_->on_step(node, now, event, effects);
    if (!found) found = leadership_watch_->on_step(node, now.monotonic, event, effects);
    if (!found) found = coordinator_watch_->on_step(node, now.monotonic, event, effects);
    if (!found) found = alarm_watch_->on_step(node, now.monotonic, event, effects);
    if (found)
      bad_service_ = model::violation(found->oracle, found->sentence, "; it was node ", node.stamp().node,
                                      ", in event ", world().events());
  }
  if (rest_watch_) rest_watch_->on_step(node, effects, world().time());
  if (!node.findings().newest_first().empty()) found_damage(node);
  if (++steps_ % kStepsPerStatus == 0 || effects.halt) judge_status(node);
}

// An operator may ask at any moment. Lacking history counts as damage, and may come later without any fault of a disk; but an alarm
// that stays when all is well is a false one.
void Simulation::judge_status(const node::Node& node) {
  const ClientReply reply = node.status();
  const auto& status = std::get<StatusResult>(reply);
  const auto complain = [&](const std::string& text) {
    oracles().complain("status", "the status of node " + std::to_string(status.node.value) + text);
  };
  if (const auto verdict = wire::check(reply); !verdict)
    return complain(" cannot be sent: " + std::string(verdict.error()));
  if (!status.groups.empty() && status.groups.back().group.value != status.groups.size())
    return complain(" leaves out a partition");
  if (!settled_ || status.health.disk != DiskCondition::damaged || core_.size() < voters_.size()) return;
  const auto was_struck = [this](NodeId id) { return explains_damage(world().disk(id)); };
  if (!something_was_destroyed() && std::ranges::none_of(voters_, was_struck))
    complain(" tells of damage when all is well: " + status.disk);
}

// A node that damages its own files heals them from the others, and no client sees it; until all of them lose their power at once.
void Simulation::found_damage(const node::Node& node) {
  const NodeId id = node.stamp().node;
  if (explains_damage(world().disk(id))) return;
  const DiskFinding& found = node.findings().newest_first().front().finding;
  oracles().complain("unexplained-damage", "node " + std::to_string(id.value) +
                                               " finds damage that no fault of its disk has done: " +
                                               found.what + "; it is in " + found.file);
}

// The others bring it another one, as a rule. But the ledger counts on this one, and may have let theirs be damaged.
void Simulation::lost_its_state(NodeId node) {
  if (ledger_.lost(node) || world().disk(node).in_this_life(sim::FaultKind::disk_denied)) return;
  oracles().complain("lost-state", "node " + std::to_string(node.value) +
                                       " can read no snapshot, though no fault has taken one from it");
}

// A node that its disk failed says so and stops. Some who run one do what it advises, and it gets another directory. Others start it
// again, although what is damaged stays damaged: then it must refuse again.
void Simulation::stopped(NodeId node, const node::Stop& stop) {
  const char* const verdict = verdict_of_stop(stop.why);
  reached(verdict);
  const sim::Disk& disk = world().disk(node);
  if (!explains(disk, verdict)) {
    return oracles().complain("node-halted", "node " + std::to_string(node.value) + " stopped: " + stop.why);
  }
  if (is_for_lack_of_a_state(verdict)) lost_its_state(node);
  const bool could_go_on = !ledger_.beyond_mending(node) && (voters_.size() > 1 || !ledger_.lost(node));
  if (stop.code == node::StopCode::damaged && could_go_on) {
    return oracles().complain(
        "needless-stop",
        "node " + std::to_string(node.value) + " gives up a directory that it could go on with: " + stop.why);
  }
  sim::CrashOrder order;
  // What it held is lost then, also if only a read had gone wrong; so the core that heals is left alone.
  const bool is_advised =
      stop.code == node::StopCode::no_directory || (!faults_->healed() && stop.code != node::StopCode::other);
  const bool is_heeded = is_advised && !belongs_elsewhere(disk) &&
                         world().decisions().below(key(Drawn::new_disk, node, 0), 4) > 0;
  if (is_heeded && ledger_.grant({node, sim::LossClass::damage, sim::FaultKind::disk_wiped})) {
    without_disk_.insert(node);
    order.disk.power = true;
  }
  const bool may_start = stop.code != node::StopCode::forgotten || without_disk_.contains(node);
  if (may_start && (!faults_->healed() || node == faults_->ailing() || std::ranges::count(core_, node) > 0)) {
    const auto mean = static_cast<std::uint64_t>(kRestartMean.ns);
    const std::uint64_t after =
        world().decisions().exponential(key(Drawn::restart, node, world().life(node)), mean);
    order.restart_after = io::milliseconds(1) + io::nanoseconds(static_cast<std::int64_t>(after));
  }
  world().crash(node, order);
}

void Simulation::reached(std::string_view mark) {
  if (mark == "node.hands_over" || mark == "group.transfer_ordered") handed_over_ = world().time();
  const bool is_refusal = mark == "node.refused_call";
  const bool is_for_a_token = is_refusal && std::ranges::any_of(token_holders_, [this](NodeId id) {
                                return is_revoked(world(), id);
                              });
  noticed_->marked(mark, world().time(), is_for_a_token || is_deliberate(mark));
  // Here every peer and every client is a correct one, and checksums stand between them.
  const bool is_refused_for_nothing =
      is_refusal && !is_for_a_token && world().counters()[sim::FaultKind::client_garbage].fired == 0;
  if (mark == "raft.malformed_message" || mark == "node.refused_message" ||
      mark == "wire.beyond_the_version" || is_refused_for_nothing) {
    oracles().complain("protocol",
                       "a node was sent what no correct peer or client sends (" + std::string(mark) + ")");
  }
}

bool Simulation::is_deliberate(std::string_view mark) const {
  if (mark.starts_with("group.duplicate_")) {
    return shape_.lock_clients > 0 || shape_.bank_clients > 0 || shape_.list_clients > 0 ||
           shape_.view_clients > 0;
  }
  if (mark == "node.call_cancelled")
    return shape_.group_members > 0 || shape_.view_clients > 0;  // they lose partitions, or leave them
  if (mark.starts_with("group.conflict")) {
    return shape_.lock_clients > 0 || shape_.bank_clients > 0 || shape_.list_clients > 0 ||
           shape_.view_clients > 0;
  }
  if (mark == "node.drops_history") return shape_.group_retention || shape_.backup_generations > 0;
  const bool moved = handed_over_ >= world().time() - kHandoverShows;
  return moved && (mark == "client.leader_changed" || mark == "raft.append_of_a_past_term");
}

// ---- the run ------------------------------------------------------------------------------------------------------

RunReport Simulation::run() {
  for (const NodeId id : voters_) world().boot(id);
  for (const NodeId id : clients_) {
    if (takes_part(id)) world().boot(id, kClientsWait);
  }
  faults_->start();
  if (priorities_) world().at(io::Instant{kQuietStart.ns}, [this] { priorities_->start(); });
  storm();
  if (!over()) heal_and_settle();
  if (!over() && settled_ && options_.mode == Mode::bounded) send_canaries();
  end_partial_cuts();  // canaries may have called for an operator
  if (!over()) judge();
  // Only there does it show whether a node that nobody counted on has mended itself.
  const bool lost_much =
      std::ranges::count(ledger_.bookings(), sim::LossClass::much_content, &sim::Booking::loss) > 0;
  if (!over() && settled_ && (shape_.rests || (shape_.can_rest && lost_much))) {
    rest();
    if (!over()) judge_replicas();
  }
  if (!over()) judge_service();
  RunReport report;
  report.seed = options_.seed;
  report.failure = world().failure();
  report.chain = world().chain();
  report.events = world().events();
  report.simulated_ns = world().time().ns;
  report.commits = oracles().acknowledged_total();
  report.elections = oracles().consensus().elections;
  report.faults += world().counters();
  report.marks = noticed_->marks();
  for (std::size_t place = 0; place < kRares; ++place) {
    if (rare_counts_[place] > 0)
      report.marks["rare." + std::string(kRarePlaces[place].name)] = rare_counts_[place];
  }
  report.cells = situations_->cells();
  report.situations = situations_->seen();
  report.nodes = shape_.nodes;
  return report;
}

// As World::run_until, with whoever looks on between two events.
void Simulation::advance(io::Instant until) {
  if (between_events_) {
    while (!over() && world().next_time() <= until) {
      world().step();
      stopped_ = !between_events_();
    }
    if (stopped_) return;
  }
  world().run_until(until);
}

io::Instant Simulation::next_time() const {
  return std::min(world().next_time(), core_.empty() ? storm_end() : settles_until_);
}

io::Instant Simulation::storm_end() const {
  return io::Instant{kQuietStart.ns} + std::min(shape_.storm, options_.cuts.storm.value_or(shape_.storm));
}

void Simulation::storm() {
  const io::Instant end = storm_end();
  const io::Instant limit = std::min(end, stop_at_.value_or(end));
  io::Instant second = io::Instant{kQuietStart.ns} + kWarm;
  std::uint64_t before = 0;
  for (; second <= limit && !over(); second = second + io::seconds(1)) {
    advance(second);
    const std::uint64_t answered = oracles().acknowledged_total();
    if (second > io::Instant{kQuietStart.ns} + kWarm) answered_by_second_.push_back(answered - before);
    before = answered;
  }
  advance(limit);
  if (!over()) end_load();
}

// What was submitted is to be answered, whatever is not begun any more. What clients that submit by the clock got until now is judged.
void Simulation::end_load() {
  std::vector<model::ClientLoad> loads;
  for (std::size_t i = 0; i < append_memories_.size(); ++i) {
    const std::optional<std::uint64_t> more = shape_.appenders[i].after_storm;
    if (!more || !takes_part(NodeId(kFirstClient + i))) continue;
    AppendMemory& memory = *append_memories_[i];
    memory.total = std::min(memory.total, memory.submitted.value + *more);
    memory.winds_down = true;
    if (overload_memories_[i] == nullptr) continue;
    const OverloadMemory& load = *overload_memories_[i];
    loads.push_back({NodeId(kFirstClient + i), load.greedy, memory.submitted.value,
                     memory.answered.value + memory.answered_beyond.size(), load.calls, load.refused});
  }
  if (quiet_ && options_.workload == Workload::overload) oracles().bore_load(loads, answered_by_second_);
  cluster_->check();
}

bool Simulation::over() const {
  return stopped_ || world().failed() || (stop_at_ && *stop_at_ <= world().time());
}

void Simulation::judge_replicas() {
  oracles().finish(settled_ ? std::span<const NodeId>(core_) : std::span<const NodeId>());
  for (const NodeId id : core_) {
    if (settled_) judge_status(driver(id)->node());
  }
  std::vector<const node::Node*> serving;
  for (const NodeId id : voters_) {
    if (driver(id) != nullptr && driver(id)->node().ready()) serving.push_back(&driver(id)->node());
  }
  oracles().compare_states(serving);
  cluster_->check();
}

void Simulation::judge() {
  judge_replicas();
  if (!log_memories_.empty()) {
    const LogVerdict verdict = judge_log_histories(log_memories_);
    if (!verdict.legal) oracles().complain("linearizability", verdict.text);
    if (!verdict.known) noticed_->marked(kUndecidedMark, world().time());
  }
  judge_transactions();
  cluster_->check();
}

// Last of all: the same bug may well lose data later in the run, and that says more.
void Simulation::judge_service() {
  if (const auto& found = bad_service_ ? bad_service_ : traffic_.misconduct())
    oracles().complain(found->oracle, found->sentence);
  for (GroupId id(1); settled_ && id.value <= total_; ++id) {
    const node::Group* group = driver(core_.front())->node().group(id);
    if (const char* lost = group == nullptr ? nullptr : lost_by_a_snapshot(*group, shape_.node.group.log))
      oracles().complain("snapshot-loss",
                         "a snapshot of group " + std::to_string(id.value) + " would change its " + lost);
  }
  cluster_->check();
}

// Each of them from what its clients saw, and nothing else.
void Simulation::judge_transactions() {
  std::vector<const ClientHistory*> lists, bank;
  for (const auto& memory : list_memories_) lists.push_back(&memory->history);
  for (const auto& memory : bank_memories_) bank.push_back(&memory->history);
  for (const auto& histories : {lists, bank}) {
    const auto wrong = judge_histories(histories);
    if (wrong) oracles().complain("strict-serializability", *wrong);
  }
}

}  // namespace reel::harness
