#include "harness/testing/cluster.h"

#include <algorithm>
#include <map>
#include <set>

#include "harness/disk/provision.h"
#include "harness/simulation/simulated_cluster.h"
#include "harness/simulation/stopping.h"
#include "harness/simulation/workloads/insistent_caller.h"
#include "io/wire/codec.h"
#include "node/client/reader.h"
#include "node/describe.h"
#include "node/log/record.h"
#include "node/segments/format.h"
#include "sim/fiber.h"

namespace reel::testing {
namespace {

constexpr std::uint64_t kFirstClient = 101;
constexpr std::uint64_t kCluster = 1;

enum class Place : std::uint32_t { entropy = 200, session };

sim::ChoiceKey key(Place place, std::uint64_t machine, std::uint64_t counter) {
  return {sim::Choice::harness, static_cast<std::uint32_t>(place), static_cast<std::uint32_t>(machine),
          counter};
}

constexpr std::uint32_t kPartitionsMax = 16;

GroupId group_of(std::uint32_t partition) { return GroupId(partition + 1); }

std::vector<log::LockKey> keys_of(const std::vector<std::string>& names) {
  std::vector<log::LockKey> keys;
  keys.reserve(names.size());
  for (const std::string& name : names) keys.push_back(log::lock_key(name, kCluster));
  return keys;
}

model::LockRequest request_of(const Transaction& transaction) {
  model::LockRequest request{keys_of(transaction.write_locks),
                             keys_of(transaction.read_locks),
                             keys_of(transaction.append_locks),
                             {}};
  if (transaction.based_on) request.based_on = TxnId(*transaction.based_on);
  return request;
}

Bytes block_of(const Transaction& transaction) {
  const model::LockRequest request = request_of(transaction);
  log::TransactionInput input;
  input.header = transaction.header;
  input.data = std::as_bytes(std::span(transaction.data.data(), transaction.data.size()));
  input.write_locks = request.writes;
  input.read_locks = request.reads;
  input.append_locks = request.appends;
  input.based_on = request.based_on;
  std::vector<std::byte> block;
  log::append_record(block, input);
  return Bytes::copy_of(block);
}

std::string key_of(const Transaction& transaction, std::uint32_t lock) {
  for (const auto* names : {&transaction.write_locks, &transaction.read_locks, &transaction.append_locks}) {
    if (lock < names->size()) return (*names)[lock];
    lock -= static_cast<std::uint32_t>(names->size());
  }
  return {};
}

Read read_of(const log::Transaction& transaction) {
  const auto data = transaction.record.data;
  return {transaction.id.value, transaction.time, transaction.record.header,
          std::string(reinterpret_cast<const char*>(data.data()), data.size())};
}

// Makes its next call, or sits out its pause.
void drive(client::Reader& reader, client::Calls& calls, sim::FiberHost& host) {
  reader.pump(host.now(), calls);
  calls.cancels().clear();  // the host has given them up by itself
  const io::Duration left = reader.deadline() - host.now().monotonic;
  if (calls.calls().empty()) return host.sleep(left);
  const client::OutgoingCall call = std::exchange(calls.calls(), {}).front();
  const auto reply = host.call(call.to, io::Parcel::of(call.body, wire::kClientCallCodec), left);
  if (reply && reply->is<ClientReply>()) {
    reader.on_reply(call.call, reply->get<ClientReply>(), host.now(), calls);
  } else if (host.now().monotonic < reader.deadline()) {
    reader.on_failed(call.call, host.now(), calls);
  }
}

bool holds(const sim::Disk& disk, const sim::DiskSector& sector, std::string_view bytes) {
  return disk.durable_page(sector).text().find(bytes) != std::string_view::npos;
}

void rot_sector(sim::Disk& disk, const sim::DiskSector& sector) { disk.rot(sector); }

sim::FaultKind kind_of(DiskError error) {
  switch (error) {
    case DiskError::device: return sim::FaultKind::disk_eio;
    case DiskError::cut_short: return sim::FaultKind::disk_short;
    case DiskError::sync: break;
  }
  return sim::FaultKind::disk_sync_error;
}

}  // namespace

struct Cluster::World final : node::StepObserver {
  explicit World(const ClusterOptions& wanted)
      : options(wanted),
        voters(voters_of(wanted.nodes + wanted.joining)),
        cluster({.seed = wanted.seed}, voters_of(wanted.nodes),
                {.partitions = kPartitionsMax, .lock_keys_max = log::LogOptions{}.lock_keys_max},
                [this](std::string_view mark) { ++seen[std::string(mark)]; }) {
    cluster.add_step_observer(this);
  }

  static std::vector<NodeId> voters_of(std::uint32_t nodes) {
    REEL_CHECK(nodes >= 1 && nodes <= 7);
    std::vector<NodeId> all;
    for (std::uint32_t node = 1; node <= nodes; ++node) all.push_back(NodeId(node));
    return all;
  }
  // As this node knows them.
  std::vector<journal::GroupManifest> groups_of(NodeId node) const {
    auto groups = harness::initial_groups(voters_of(options.nodes), options.partitions);
    const bool in_between = options.joining > 0 && (node == voters.front() || node.value > options.nodes);
    for (journal::GroupManifest& group : groups) {
      if (!in_between) continue;
      group.configuration.outgoing = group.configuration.voters;
      group.configuration.voters.resize(1);
      group.configuration.voters.insert(group.configuration.voters.end(), voters.begin() + options.nodes,
                                        voters.end());
    }
    return groups;
  }

  std::map<std::string, std::uint64_t, std::less<>> seen;  // marks

  // nullptr: it is down, or has none such.
  const node::Group* group_at(std::uint64_t node, std::uint32_t partition) const {
    const node::Driver* driver = cluster.driver(NodeId(node));
    return driver == nullptr ? nullptr : driver->node().group(group_of(partition));
  }

  void on_step(const node::Node& node, const io::Now&, const node::Event&,
               const node::Effects& effects) override {
    for (const node::Note& note : effects.notes) {
      const auto* applied = std::get_if<node::NoteApplied>(&note);
      if (applied == nullptr) continue;
      Index& most = session_indexes[applied->group];
      most = std::max(most, node.group(applied->group)->state().session_index());
    }
  }

  void for_each_peer_link(const std::function<void(sim::LinkFaults&)>& change) {
    for (const NodeId from : voters) {
      for (const NodeId to : voters) {
        if (from != to) change(world.network().faults(world.index_of(from), world.index_of(to)));
      }
    }
  }
  void cut(NodeId from, NodeId to) {
    sim::LinkFaults& faults = world.network().faults(world.index_of(from), world.index_of(to));
    faults.cut = true;
    faults.cut_kind = sim::FaultKind::net_isolate;
  }

  void deny(NodeId node, segments::FileKind kind, bool is_denied) {
    denied.erase({node, kind});
    if (is_denied) denied.insert({node, kind});
    world.tap_disks([this](NodeId whose, const io::DiskRequest& request) {
      const auto name = request.verb == io::DiskVerb::open ? segments::name_from(request.name) : std::nullopt;
      const bool fails = name && denied.contains({whose, name->kind});
      return fails ? sim::RequestFault{.fails = sim::FaultKind::disk_denied} : sim::RequestFault{};
    });
  }

  template <class Wanted, class Damage>
  std::size_t damage(std::uint32_t node, Wanted wanted, Damage apply) {
    sim::Disk& disk = world.disk(NodeId(node));
    std::vector<sim::DiskSector> sectors = disk.settled_sectors();
    std::erase_if(sectors, [&wanted](const sim::DiskSector& sector) { return !wanted(sector); });
    for (const sim::DiskSector& sector : sectors) apply(disk, sector);
    return sectors.size();
  }

  std::size_t rot_files(std::uint32_t node, segments::FileKind kind, bool entirely, std::size_t newest,
                        std::size_t spared) {
    const sim::Disk& disk = world.disk(NodeId(node));
    std::vector<std::string> names;  // in order of what they cover, within a partition
    for (const io::FileEntry& file : disk.files()) {
      const auto name = segments::name_from(file.name);
      if (name && name->kind == kind) names.push_back(file.name);
    }
    if (names.size() > newest) names.erase(names.begin(), names.end() - static_cast<std::ptrdiff_t>(newest));
    names.resize(names.size() - std::min(spared, names.size()));
    const auto wanted = [&](const sim::DiskSector& sector) {
      const bool seal = sector.page == 0 || sector.page + 1 == disk.durable_pages(sector.file);
      return std::ranges::find(names, sector.file) != names.end() && (entirely || !seal);
    };
    return damage(node, wanted, rot_sector);
  }

  ClusterOptions options;
  std::vector<NodeId> voters;
  harness::SimulatedCluster cluster;
  sim::World& world = cluster.world();
  harness::Oracles& oracles = cluster.oracles();
  std::set<std::pair<NodeId, segments::FileKind>> denied;
  std::map<NodeId, std::string> stopped;
  // What a session is opened with that is drawn now, or it could be one that was dropped. Whoever knows that may be down.
  std::map<GroupId, Index> session_indexes;
  std::uint64_t clients = 0;
  std::uint64_t running = 0;  // programs that have not ended
  std::uint32_t requests_to_lose = 0;
  std::uint32_t answers_to_lose = 0;
  bool feeds_held = false;
};

// ---- a client

struct Client::Inside {
  struct Session {
    SessionId id;
    Index opened;
    Sequence last;
    Transaction transaction;  // of the last append
  };

  Inside(Cluster::World& cluster, NodeId self)
      : owner(cluster),
        id(self),
        caller(cluster.voters, self, wire::kClientCallCodec, cluster.options.seed) {}

  Session& session(std::uint32_t partition) {
    REEL_CHECK(partition < kPartitionsMax);
    auto found = sessions.find(partition);
    if (found == sessions.end()) {
      sim::Decisions& decisions = owner.world.decisions();
      const std::uint64_t high = decisions.bits(key(Place::session, id.value, std::uint64_t{partition} * 2));
      const std::uint64_t low =
          decisions.bits(key(Place::session, id.value, std::uint64_t{partition} * 2 + 1));
      found =
          sessions
              .emplace(partition, Session{{high, low}, owner.session_indexes[group_of(partition)], {}, {}})
              .first;
    }
    return found->second;
  }
  template <class Result>
  std::expected<Result, CallError> ask(const ClientCall& call, io::Duration limit) {
    return caller.insist<Result>(*host, call, owner.options.call_timeout, host->now().monotonic + limit);
  }
  NotCommitted unknown(const CallError& error) const {
    return {NotCommitted::Reason::unknown, {}, 0, std::string(name_of(error.code)) + ": " + error.text};
  }
  // The one answer of a call of one transaction.
  std::expected<Committed, NotCommitted> outcome(std::uint32_t partition, const Session& session,
                                                 const AppendResult& result) {
    const GroupId group = group_of(partition);
    if (!result.runs.empty()) {
      owner.oracles.acknowledged(group, session.id, result.runs.front());
      return Committed{result.runs.front().id.value, result.runs.front().time};
    }
    const Refusal& refusal = result.refusals.front();
    switch (refusal.code) {
      case RefusalCode::conflict:
        owner.oracles.conflicted(group, request_of(session.transaction), refusal.lock, refusal.id);
        return std::unexpected(NotCommitted{
            NotCommitted::Reason::conflict, key_of(session.transaction, refusal.lock), refusal.id.value, {}});
      case RefusalCode::stale:
        owner.oracles.stale(group, request_of(session.transaction), refusal.id);
        return std::unexpected(NotCommitted{NotCommitted::Reason::stale, {}, refusal.id.value, {}});
      case RefusalCode::burned: owner.oracles.burned(group, session.id, refusal.sequence); break;
    }
    return std::unexpected(NotCommitted{NotCommitted::Reason::burned, {}, 0, {}});
  }

  Cluster::World& owner;
  NodeId id;
  harness::InsistentCaller caller;
  sim::FiberHost* host = nullptr;
  std::map<std::uint32_t, Session> sessions;
};

std::expected<Committed, NotCommitted> Client::append(const Transaction& transaction, std::uint32_t partition,
                                                      io::Duration limit) {
  Cluster::World& owner = inside_.owner;
  Inside::Session& session = inside_.session(partition);
  ++session.last;
  session.transaction = transaction;
  AppendCall call;
  call.group = group_of(partition);
  call.session = session.id;
  call.opened = session.opened;
  call.first = session.last;
  call.count = 1;
  call.block = block_of(transaction);
  if (owner.requests_to_lose > 0) {
    --owner.requests_to_lose;
    inside_.host->sleep(owner.options.call_timeout);
  }
  if (owner.answers_to_lose > 0) {
    --owner.answers_to_lose;
    [[maybe_unused]] const auto lost = inside_.ask<AppendResult>(call, limit);
    inside_.host->sleep(owner.options.call_timeout);
  }
  const auto result = inside_.ask<AppendResult>(call, limit);
  if (!result) return std::unexpected(inside_.unknown(result.error()));
  return inside_.outcome(partition, session, *result);
}

std::expected<Committed, NotCommitted> Client::resolve(std::uint32_t partition, io::Duration limit) {
  const Inside::Session& session = inside_.session(partition);
  REEL_CHECK(session.last.value > 0);  // there was an append
  const ResolveCall call{group_of(partition), session.id, session.opened, session.last};
  const auto result = inside_.ask<ResolveResult>(call, limit);
  if (!result) return std::unexpected(inside_.unknown(result.error()));
  AppendResult as;
  if (result->committed) {
    as.runs.push_back(*result->committed);
  } else {
    as.refusals.push_back({session.last, RefusalCode::burned, 0, {}});
  }
  return inside_.outcome(partition, session, as);
}

std::optional<std::vector<Read>> Client::read(std::uint64_t from, std::uint32_t partition,
                                              io::Duration limit) {
  return feed({group_of(partition), TxnId(from), kFeedCallBytesMax, {}}, limit);
}

std::optional<std::vector<Read>> Client::read_since(std::uint64_t time, std::uint32_t partition,
                                                    io::Duration limit) {
  FeedCall call{group_of(partition), TxnId(), kFeedCallBytesMax, {}};
  call.from_time = time;
  return feed(call, limit);
}

std::optional<std::vector<Read>> Client::feed(const FeedCall& call, io::Duration limit) {
  if (inside_.owner.feeds_held) return std::vector<Read>();
  const auto result = inside_.ask<FeedResult>(call, limit);
  if (!result) return std::nullopt;
  std::vector<Read> read;
  for (const Bytes& payload : result->entries) {
    log::for_each_transaction(payload.span(), call.from, [&](const log::Transaction& transaction) {
      if (transaction.time >= call.from_time) read.push_back(read_of(transaction));
    });
  }
  return read;
}

bool Client::follow(std::uint64_t from, const std::function<bool(const Read&)>& visit,
                    std::uint32_t partition) {
  const Cluster::World& owner = inside_.owner;
  client::ReaderOptions options;
  options.nodes = owner.voters;
  options.group = group_of(partition);
  options.from = TxnId(from);
  options.call_timeout = owner.options.call_timeout;
  options.seed = owner.options.seed;
  client::Reader reader(options);
  client::Calls calls;
  bool wants_more = true;
  while (wants_more && !reader.failure()) {
    drive(reader, calls, *inside_.host);
    while (owner.feeds_held) sleep(options.backoff_min);
    reader.drain(
        [&](const log::Transaction& transaction) { wants_more = wants_more && visit(read_of(transaction)); });
  }
  return !wants_more;
}

bool Client::begin_at(std::uint64_t first, std::uint32_t partition, io::Duration limit) {
  const auto now = static_cast<std::uint64_t>(inside_.host->now().wall.ns);
  const log::Base base{TxnId(first), first + now, Index(now / 1000)};
  const RestoreCall call{group_of(partition), {Bytes::copy_of(log::encode_base(base))}};
  return inside_.ask<HighWaterResult>(call, limit).has_value();
}

std::optional<std::uint32_t> Client::create_partitions(std::uint32_t total, io::Duration limit) {
  REEL_CHECK(total <= kPartitionsMax);
  const auto result = inside_.ask<PartitionsResult>(CreatePartitionsCall{total}, limit);
  if (!result) return std::nullopt;
  return result->total;
}

std::optional<std::uint64_t> Client::high_water(std::uint32_t partition, io::Duration limit) {
  const auto result = inside_.ask<HighWaterResult>(HighWaterCall{group_of(partition), true}, limit);
  if (!result) return std::nullopt;
  return result->high_water.value;
}

std::optional<Answer> Client::query(std::string_view question, std::uint32_t partition, io::Duration limit) {
  const QueryCall call{group_of(partition), true, Bytes::copy_of(question)};
  const auto result = inside_.ask<QueryResult>(call, limit);
  if (!result) return std::nullopt;
  return Answer{std::string(result->answer.text()), result->applied.value};
}

bool Client::transfer(std::uint32_t to, std::uint32_t partition, io::Duration limit) {
  return inside_.ask<TransferResult>(TransferCall{group_of(partition), NodeId(to)}, limit).has_value();
}

bool Client::drop_before(std::uint64_t id, std::uint32_t partition, io::Duration limit) {
  HistoryLimits limits;
  limits.before = TxnId(id);
  return inside_.ask<RetentionResult>(RetentionCall{group_of(partition), limits}, limit).has_value();
}

bool Client::keep_for(io::Duration age, std::uint32_t partition, io::Duration limit) {
  const RetentionCall call{group_of(partition), HistoryLimits{0, age}};
  return inside_.ask<RetentionResult>(call, limit).has_value();
}

void Client::sleep(io::Duration span) { inside_.host->sleep(span); }

// ---- the cluster

Cluster::Cluster(const ClusterOptions& options) : world_(std::make_unique<World>(options)) {
  REEL_CHECK(options.partitions >= 1 && options.partitions <= kPartitionsMax);
  World& world = *world_;
  harness::SimulatedNode node;
  node.options.group.election_timeout = io::milliseconds(300);
  node.options.group.heartbeat_interval = io::milliseconds(50);
  if (options.session_expiry) {
    REEL_CHECK(options.session_expiry->ns > 0);
    node.options.group.log.sessions.session_expiry = static_cast<std::uint64_t>(options.session_expiry->ns);
  }
  if (options.segment_bytes) {
    node.options.group.compactor.segment_bytes = *options.segment_bytes;
    node.options.group.compactor.writer.block_bytes = 1024;
    node.options.scrubber.pause = io::milliseconds(100);
  }
  if (options.cache_bytes) {
    node.options.group.cache_bytes = *options.cache_bytes;
    node.options.group.read_cache_bytes = *options.cache_bytes;
  }
  node.options.group.machine = options.machine;
  node.options.journal.file_bytes = options.journal_writes ? 1u << 20 : 8u << 20;
  node.options.journal.identity_sectors = options.journal_writes.value_or(512);
  if (options.journal_bytes) node.options.journal_bytes_max = *options.journal_bytes;
  node.options.journal.hard_state_pages = 1;
  node.options.journal.manifest_pages = 1;
  for (const NodeId id : world.voters) {
    node.id = id;
    node.groups = world.groups_of(id);
    node.entropy = [&world, id] {
      return world.world.decisions().bits(key(Place::entropy, id.value, world.world.life(id)));
    };
    node.halted = [&world, id](const node::Stop& stop) {
      world.stopped[id] = stop.why;
      if (harness::explains(world.world.disk(id), harness::verdict_of_stop(stop.why))) return;
      world.oracles.complain("node-halted", "node " + std::to_string(id.value) + " stopped: " + stop.why);
    };
    world.cluster.add_node(node);
    world.world.boot(id);
  }
  // Else what a test does to a node first may come before its boot, and to nothing.
  while (!std::ranges::all_of(world.voters, [&world](NodeId id) { return world.world.running(id); }))
    world.world.step();
}

Cluster::~Cluster() = default;

void Cluster::start(Program program) {
  World& world = *world_;
  const NodeId id(kFirstClient + world.clients++);
  ++world.running;
  sim::MachineOptions machine;
  machine.id = id;
  machine.role = sim::MachineRole::client;
  machine.rights = machine.rights | io::Rights::admin;
  auto inside = std::make_shared<Client::Inside>(world, id);
  machine.factory = [&world, inside,
                     program = std::move(program)](io::Ports& ports) -> std::unique_ptr<io::Host> {
    return std::make_unique<sim::FiberHost>(ports, [&world, inside, program](sim::FiberHost& host) {
      inside->host = &host;
      Client client(*inside);
      program(client);
      --world.running;
    });
  };
  world.world.add(machine);
  world.world.boot(id);
}

bool Cluster::run(io::Duration limit) {
  World& world = *world_;
  const bool ended =
      world.world.run_while([&world] { return world.running > 0; }, world.world.time() + limit);
  world.oracles.finish({});  // as at the end of a random run that has not settled
  world.cluster.check();
  return ended && !world.world.failed();
}

bool Cluster::run(Program program, io::Duration limit) {
  start(std::move(program));
  return run(limit);
}

void Cluster::run_for(io::Duration span) { world_->world.run_for(span); }

std::uint32_t Cluster::leader(std::uint32_t partition) const {
  Term newest;
  std::uint32_t leader = 0;
  for (const NodeId id : world_->voters) {
    const node::Group* group = world_->group_at(id.value, partition);
    if (group == nullptr || group->core().role() != Role::leader || group->core().term() <= newest) continue;
    newest = group->core().term();
    leader = static_cast<std::uint32_t>(id.value);
  }
  return leader;
}

std::uint32_t Cluster::follower(std::uint32_t nth, std::uint32_t partition) const {
  const std::uint32_t leading = leader(partition);
  for (const NodeId id : world_->voters) {
    if (id.value == leading || !world_->world.running(id)) continue;
    if (--nth == 0) return static_cast<std::uint32_t>(id.value);
  }
  return 0;
}

std::uint32_t Cluster::cut_off(std::uint32_t nth) const {
  sim::World& world = world_->world;
  for (const NodeId id : world_->voters) {
    const bool alone = std::ranges::all_of(world_->voters, [&](NodeId other) {
      return other == id || world.network().state_of(world.index_of(id), world.index_of(other)).cut;
    });
    if (alone && world.running(id) && --nth == 0) return static_cast<std::uint32_t>(id.value);
  }
  return 0;
}

std::uint64_t Cluster::term(std::uint32_t node, std::uint32_t partition) const {
  const node::Group* group = world_->group_at(node, partition);
  return group == nullptr ? 0 : group->core().term().value;
}

std::uint64_t Cluster::applied(std::uint32_t node, std::uint32_t partition) const {
  const node::Group* group = world_->group_at(node, partition);
  return group == nullptr ? 0 : group->state().next_id().value;
}

std::optional<Answer> Cluster::ask(std::uint32_t node, std::string_view question,
                                   std::uint32_t partition) const {
  const node::Group* group = world_->group_at(node, partition);
  if (group == nullptr || group->machine() == nullptr) return std::nullopt;
  const Bytes answer = group->machine()->query(Bytes::copy_of(question));
  return Answer{std::string(answer.text()), group->state().next_id().value};
}

std::uint64_t Cluster::log_begins(std::uint32_t node, std::uint32_t partition) const {
  const node::Group* group = world_->group_at(node, partition);
  return group == nullptr ? 0 : group->core().first_index().value;
}

std::uint64_t Cluster::seen(std::string_view mark) const {
  const auto found = world_->seen.find(mark);
  return found == world_->seen.end() ? 0 : found->second;
}

std::uint64_t Cluster::first_kept(std::uint32_t node, std::uint32_t partition) const {
  if (world_->group_at(node, partition) == nullptr) return 0;
  return world_->cluster.driver(NodeId(node))->node().status().groups.at(partition).first_kept.value;
}

bool Cluster::logs_the_last_transaction(std::uint32_t node, std::uint32_t partition) const {
  const node::Group* group = world_->group_at(node, partition);
  return group != nullptr && world_->oracles.logs_the_last_transaction(*group);
}

std::string Cluster::inspect(std::uint32_t node) const {
  const node::Driver* driver = world_->cluster.driver(NodeId(node));
  if (driver == nullptr || !driver->stamp()) return "node " + std::to_string(node) + " is down\n";
  return node::describe(driver->node(), world_->world.now_at(NodeId(node)).monotonic);
}

void Cluster::save(std::uint32_t node) {
  if (node::Driver* const driver = world_->cluster.driver(NodeId(node))) driver->save_now();
}

void Cluster::crash(std::uint32_t node, bool power) {
  sim::CrashOrder order;
  order.disk.power = order.disk.loss = power;
  world_->world.crash(NodeId(node), order);
}

void Cluster::restart(std::uint32_t node) {
  if (world_->stopped.erase(NodeId(node)) > 0 && world_->world.running(NodeId(node))) crash(node);
  world_->world.boot(NodeId(node));
}

void Cluster::replace_disk(std::uint32_t node) {
  if (world_->world.running(NodeId(node))) crash(node, true);
  world_->world.disk(NodeId(node)).wipe();
  world_->cluster.make_disk_anew(NodeId(node));
}

void Cluster::copy_disk(std::uint32_t node) { world_->world.disk(NodeId(node)).keep_image(true); }

void Cluster::restore_disk(std::uint32_t node) {
  if (world_->world.running(NodeId(node))) crash(node, true);
  world_->world.disk(NodeId(node)).restore_image();
  world_->oracles.forgot(NodeId(node));
}

void Cluster::restore_file(std::uint32_t node, const std::string& name) {
  if (world_->world.running(NodeId(node))) crash(node, true);
  sim::Disk& disk = world_->world.disk(NodeId(node));
  sim::Disk old = disk;
  old.restore_image();
  const auto content = old.durable(name);
  REEL_CHECK(content.has_value());
  disk.install(name, *content);
  disk.fired(sim::FaultKind::disk_lying_sync);
  world_->oracles.forgot(NodeId(node));
}

void Cluster::power_loss() {
  sim::CrashOrder order;
  order.disk = {.power = true, .loss = true, .torn = true, .durable = false};
  order.restart_after = io::milliseconds(10);
  world_->world.power_loss(sim::MachineRole::node, order);
}

void Cluster::isolate(std::uint32_t node) {
  cut_from_peers(node);
  for (const NodeId client : world_->world.machines(sim::MachineRole::client)) {
    world_->cut(NodeId(node), client);
    world_->cut(client, NodeId(node));
  }
}

void Cluster::cut_from_peers(std::uint32_t node) {
  for (const NodeId other : world_->voters) {
    if (other == NodeId(node)) continue;
    world_->cut(NodeId(node), other);
    world_->cut(other, NodeId(node));
  }
}

void Cluster::cut(std::uint32_t from, std::uint32_t to) { world_->cut(NodeId(from), NodeId(to)); }

void Cluster::clog(std::uint32_t from, std::uint32_t to, io::Duration span) {
  sim::World& world = world_->world;
  world.network().clog(world.index_of(NodeId(from)), world.index_of(NodeId(to)), world.time() + span);
}

void Cluster::shuffle(std::uint32_t permille) {
  world_->for_each_peer_link([permille](sim::LinkFaults& faults) {
    faults.duplicate_permille = permille;
    faults.reorder_permille = permille;
  });
}

void Cluster::throttle(std::uint32_t kib_per_second) {
  constexpr std::int64_t kQueueKib = 32 << 10;
  REEL_CHECK(kib_per_second > 0);
  world_->for_each_peer_link([kib_per_second](sim::LinkFaults& faults) {
    faults.kib_per_second = kib_per_second;
    faults.queue_max = io::seconds(kQueueKib) / kib_per_second;
  });
}

void Cluster::pause(std::uint32_t node) { world_->world.pause(NodeId(node)); }
void Cluster::suspend(std::uint32_t node) { world_->world.suspend(NodeId(node)); }
void Cluster::resume(std::uint32_t node) { world_->world.resume(NodeId(node)); }

void Cluster::put_clock(std::uint32_t node, io::Duration ahead) {
  world_->world.put_wall_clock(NodeId(node), ahead.ns);
}

io::Duration Cluster::clock_ahead(std::uint32_t node) const {
  const node::Driver* driver = world_->cluster.driver(NodeId(node));
  return driver == nullptr ? io::Duration() : driver->node().status().health.clock_ahead;
}

void Cluster::hang_disk(std::uint32_t node, io::Duration span) {
  world_->world.disk(NodeId(node)).stall_until(world_->world.time() + span);
}

void Cluster::slow_disk(std::uint32_t node, std::int64_t factor) {
  sim::DiskOptions disk;
  for (io::Duration* span : {&disk.read_base, &disk.write_base, &disk.sync_base, &disk.jitter_mean}) {
    *span = *span * factor;
  }
  disk.ns_per_kib *= factor;
  disk.capacity_bytes = world_->world.disk(NodeId(node)).options().capacity_bytes;
  world_->world.disk(NodeId(node)).set_options(disk);
}

void Cluster::fill_disk(std::uint32_t node, bool full, DiskFull refuses) {
  sim::DiskFaults faults = world_->world.disk(NodeId(node)).faults();
  faults.full = full;
  faults.full_at_write = refuses == DiskFull::writes;
  faults.full_at_sync = refuses == DiskFull::syncs;
  world_->world.disk(NodeId(node)).set_faults(faults);
}

void Cluster::limit_disk(std::uint32_t node, std::uint64_t bytes) {
  sim::DiskOptions disk = world_->world.disk(NodeId(node)).options();
  disk.capacity_bytes = bytes;
  world_->world.disk(NodeId(node)).set_options(disk);
}

void Cluster::protect_disk(std::uint32_t node, bool read_only) {
  sim::DiskFaults faults = world_->world.disk(NodeId(node)).faults();
  faults.read_only = read_only;
  world_->world.disk(NodeId(node)).set_faults(faults);
}

std::size_t Cluster::rot(std::uint32_t node, std::string_view bytes) {
  const sim::Disk& disk = world_->world.disk(NodeId(node));
  return world_->damage(
      node, [&](const sim::DiskSector& sector) { return holds(disk, sector, bytes); }, rot_sector);
}

std::size_t Cluster::rot_snapshots(std::uint32_t node, bool entirely, std::size_t newest,
                                   std::size_t spared) {
  return world_->rot_files(node, segments::FileKind::snapshot, entirely, newest, spared);
}

std::size_t Cluster::rot_segments(std::uint32_t node, bool entirely, std::size_t newest, std::size_t spared) {
  return world_->rot_files(node, segments::FileKind::segment, entirely, newest, spared);
}

std::size_t Cluster::rot_history(std::uint32_t node, std::string_view bytes) {
  const sim::Disk& disk = world_->world.disk(NodeId(node));
  const auto wanted = [&](const sim::DiskSector& sector) {
    const auto name = segments::name_from(sector.file);
    return name && name->kind == segments::FileKind::segment && holds(disk, sector, bytes);
  };
  return world_->damage(node, wanted, rot_sector);
}

void Cluster::deny_snapshots(std::uint32_t node, bool denied) {
  world_->deny(NodeId(node), segments::FileKind::snapshot, denied);
}

void Cluster::deny_segments(std::uint32_t node, bool denied) {
  world_->deny(NodeId(node), segments::FileKind::segment, denied);
}

std::size_t Cluster::mistake(std::uint32_t node, std::string_view bytes, DiskMistake mistake) {
  const sim::Disk& disk = world_->world.disk(NodeId(node));
  const auto wanted = [&](const sim::DiskSector& sector) { return holds(disk, sector, bytes); };
  return world_->damage(node, wanted, [mistake](sim::Disk& of, const sim::DiskSector& sector) {
    if (of.misread_is_due()) return;
    sim::DiskSector neighbour{sector.file, sector.page + 1};
    if (!of.settled(neighbour)) neighbour.page = sector.page - 1;
    switch (mistake) {
      case DiskMistake::lost_write: of.lose_write(sector); break;
      case DiskMistake::misdirected_write: of.misdirect_write(sector, neighbour); break;
      case DiskMistake::stale_read: of.stale_once(sector); break;
      case DiskMistake::misdirected_read: of.misread_once(sector, neighbour); break;
    }
  });
}

void Cluster::fail_disk_once(std::uint32_t node, DiskError error) {
  world_->world.disk(NodeId(node)).fail_next(kind_of(error));
}

std::set<std::uint32_t> Cluster::connected(std::uint32_t node, std::uint32_t partition) const {
  std::set<std::uint32_t> peers;
  const node::Driver* driver = world_->cluster.driver(NodeId(node));
  if (driver == nullptr) return peers;
  const StatusResult status = driver->node().status();
  for (const PeerStatus& peer : status.groups.at(partition).peers) {
    if (peer.connected) peers.insert(peer.node.value);
  }
  return peers;
}

std::uint64_t Cluster::damaged(std::uint32_t node) const {
  const node::Driver* driver = world_->cluster.driver(NodeId(node));
  return driver == nullptr ? 0 : driver->node().status().damaged;
}

std::string Cluster::disk_status(std::uint32_t node) const {
  const node::Driver* driver = world_->cluster.driver(NodeId(node));
  return driver == nullptr ? "" : driver->node().disk_report().text;
}

std::string Cluster::stopped(std::uint32_t node) const {
  const auto found = world_->stopped.find(NodeId(node));
  return found == world_->stopped.end() ? "" : found->second;
}

void Cluster::silence(std::uint32_t node) {
  for (const NodeId client : world_->world.machines(sim::MachineRole::client)) {
    world_->cut(NodeId(node), client);
  }
}

void Cluster::heal() { world_->world.network().clear_faults(); }
void Cluster::lose_requests(std::uint32_t count) { world_->requests_to_lose = count; }
void Cluster::lose_answers(std::uint32_t count) { world_->answers_to_lose = count; }
void Cluster::hold_feeds(bool held) { world_->feeds_held = held; }

void Cluster::change_key(Client& client, const std::string& key, std::uint32_t partition) {
  // An append lock changes the key whatever it was based on, so this cannot be refused itself.
  Transaction other;
  other.data = "somebody else changed " + key;
  other.append_locks = {key};
  const std::uint32_t requests = std::exchange(world_->requests_to_lose, 0);
  const std::uint32_t answers = std::exchange(world_->answers_to_lose, 0);
  REEL_CHECK(client.append(other, partition).has_value());
  world_->requests_to_lose = requests;
  world_->answers_to_lose = answers;
}

std::optional<model::Violation> Cluster::violation() const {
  if (const auto& found = world_->oracles.violation()) return found;
  if (!world_->world.failed()) return std::nullopt;
  return model::Violation{"world", world_->world.failure()->text};
}
io::Duration Cluster::now() const { return {world_->world.time().ns}; }
std::uint64_t Cluster::chain() const { return world_->world.chain(); }

}  // namespace reel::testing
