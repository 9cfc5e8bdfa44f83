#include "node/raft/test_network.h"

#include <algorithm>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"
#include "node/raft/configuration_codec.h"

namespace reel::raft {
namespace {

Configuration first_voters(std::size_t count) {
  Configuration configuration;
  for (std::size_t i = 1; i <= count; ++i) configuration.voters.push_back(NodeId(i));
  return configuration;
}

void write(std::vector<Entry>& log, EntryId base, const AppendToLog& operation) {
  if (operation.truncate_from) log.resize(*operation.truncate_from - base.index - 1);
  log.insert(log.end(), operation.entries.begin(), operation.entries.end());
}

}  // namespace

bool TestDisk::holds(EntryId id) const {
  if (id.index <= base.index) return true;
  return id.index <= last_index() && log[place(id.index)].identity.id() == id;
}

TestNetwork::TestNetwork(std::size_t nodes, std::optional<Configuration> initial, Options options)
    : initial_(initial ? *initial : first_voters(nodes)), options_(options), nodes_(nodes) {
  for (TestNode& one : nodes_) {
    one.disk.configuration = {Index(), initial_};
    boot(one);
  }
}

void TestNetwork::boot(TestNode& node) {
  Options options = options_;
  options.self = id_of(node);
  options.group = GroupId(1);
  options.incarnation = ++node.incarnation;
  Recovered recovered;
  recovered.hard_state = node.disk.hard_state;
  recovered.base = node.disk.base;
  recovered.configuration = node.disk.configuration;
  recovered.commit = node.disk.commit;
  for (const Entry& entry : node.disk.log) {
    recovered.log.push_back(entry.identity);
    if (entry.identity.kind != EntryKind::configuration) continue;
    recovered.configurations.push_back({entry.identity.index, *decode_configuration(entry.payload.span())});
  }
  for (const auto& [index, undecided] : node.disk.faults) recovered.faults.push_back({index, undecided});
  node.bodies = node.disk.log;
  node.applied = node.disk.base.index;
  node.wanted.reset();
  node.append_durable = {};
  node.hard_state_durable = {};
  node.core.emplace(options, std::move(recovered));
  node.before = remember(*node.core);
  Output out;
  node.core->start(out);
  perform(node, out);
}

NodeId TestNetwork::leader() const {
  NodeId best;
  Term term;
  for (const TestNode& one : nodes_) {
    if (!one.core || one.core->role() != Role::leader || one.core->term() < term) continue;
    best = one.core->leader();
    term = one.core->term();
  }
  return best;
}

void TestNetwork::fail(const TestNode& node, const std::string& what) {
  if (!failure_) failure_ = "node " + std::to_string(id_of(node).value) + ": " + what;
}

// ---- inputs

void TestNetwork::input(NodeId id, const Input& input) {
  TestNode& one = node(id);
  if (failure_ || !one.core) return;
  Output out;
  one.core->step(input, out);
  perform(one, out);
  if (!holding_.contains(id)) flush(one);
}

bool TestNetwork::fire(NodeId id, Timer timer) {
  TestNode& one = node(id);
  bool& armed = one.armed[static_cast<std::size_t>(timer)];
  if (!one.core || !armed) return false;
  armed = false;
  input(id, TimedOut{timer});
  return true;
}

EntryId TestNetwork::propose(NodeId id) {
  const std::string content = "transaction " + std::to_string(++contents_);
  const Bytes payload = Bytes::copy_of(content);
  node(id).proposed = {};
  input(id, Propose{EntryKind::transactions, static_cast<std::uint32_t>(payload.size()),
                    io::checksum(payload.span()), payload});
  return node(id).proposed;
}

EntryId TestNetwork::propose(NodeId id, const Configuration& next) {
  const Bytes payload = encode_configuration(next);
  node(id).proposed = {};
  input(id, Propose{EntryKind::configuration, static_cast<std::uint32_t>(payload.size()),
                    io::checksum(payload.span()), payload});
  return node(id).proposed;
}

void TestNetwork::read(NodeId id, std::uint64_t context) {
  node(id).reads[context] = committed_.size();
  input(id, Read{context});
}

// ---- network

void TestNetwork::cut_both(NodeId a, NodeId b) {
  cut(a, b);
  cut(b, a);
}

void TestNetwork::isolate(NodeId id) {
  for (std::size_t other = 1; other <= nodes_.size(); ++other) {
    if (NodeId(other) != id) cut_both(id, NodeId(other));
  }
}

void TestNetwork::deliver(std::size_t flight) {
  Flight message = std::move(flights_.at(flight));
  drop(flight);
  if (cuts_.contains({message.from, message.to})) return;
  if (!alive(message.to)) return;
  if (const auto* wanted = std::get_if<FetchRequest>(&message.message.body))
    bring_bodies(node(message.to), message.from, *wanted);
  if (const auto* bodies = std::get_if<FetchReply>(&message.message.body))
    return take_bodies(node(message.to), *bodies);
  input(message.to, Received{message.from, std::move(message.message)});
}

void TestNetwork::drop(std::size_t flight) {
  flights_.erase(flights_.begin() + static_cast<std::ptrdiff_t>(flight));
}

void TestNetwork::duplicate(std::size_t flight) { flights_.push_back(flights_.at(flight)); }

std::size_t TestNetwork::deliver_all(std::size_t limit) {
  std::size_t count = 0;
  for (; !flights_.empty() && count < limit && !failure_; ++count) deliver(0);
  return count;
}

// ---- disks

bool TestNetwork::hold_disk(NodeId id, bool hold) {
  const bool before = holding_.contains(id);
  if (hold) {
    holding_.insert(id);
  } else {
    holding_.erase(id);
    flush(node(id));
  }
  return before;
}

bool TestNetwork::complete_append(NodeId id) {
  TestNode& one = node(id);
  if (!one.core || one.disk.appends.empty()) return false;
  const AppendToLog done = std::move(one.disk.appends.front());
  one.disk.appends.pop_front();
  put_on_disk(one, done);
  one.append_durable = done.ticket;
  input(id, AppendDurable{done.ticket});
  release(one);
  return true;
}

bool TestNetwork::complete_save(NodeId id) {
  TestNode& one = node(id);
  if (!one.core || one.disk.saves.empty()) return false;
  const SaveHardState done = one.disk.saves.front();
  one.disk.saves.pop_front();
  one.disk.hard_state = done.state;
  one.hard_state_durable = done.ticket;
  input(id, HardStateDurable{done.ticket});
  release(one);
  return true;
}

void TestNetwork::complete_all(NodeId id) {
  while (!failure_ && (complete_save(id) || complete_append(id))) {
  }
}

void TestNetwork::flush(TestNode& node) {
  if (node.core && !(node.disk.appends.empty() && node.disk.saves.empty())) complete_all(id_of(node));
}

void TestNetwork::crash(NodeId id, std::size_t appends, std::size_t saves) {
  TestNode& one = node(id);
  if (!one.core) return;
  one.disk.commit = std::max(one.disk.commit, std::min(one.core->commit(), one.core->durable_index()));
  one.crash_kept = 0;
  for (; appends > 0 && !one.disk.appends.empty(); --appends) {
    put_on_disk(one, one.disk.appends.front());
    one.crash_kept += one.disk.appends.front().entries.size();
    one.disk.appends.pop_front();
  }
  for (; saves > 0 && !one.disk.saves.empty(); --saves) {
    one.disk.hard_state = one.disk.saves.front().state;
    one.disk.saves.pop_front();
  }
  one.disk.appends.clear();
  one.disk.saves.clear();
  one.held.clear();
  one.armed = {};
  one.reads.clear();
  one.core.reset();
}

void TestNetwork::tear(NodeId id, std::size_t torn) {
  TestNode& one = node(id);
  REEL_CHECK(!one.core);
  for (std::size_t i = 0; i < std::min({torn, one.crash_kept, one.disk.log.size()}); ++i) {
    one.disk.faults.try_emplace(one.disk.last_index() - i, true);
  }
}

void TestNetwork::wipe(NodeId id) {
  TestNode& one = node(id);
  REEL_CHECK(!one.core);
  if (!one.disk.hard_state.forgot) one.lost = std::move(one.disk);  // else it acknowledged nothing since
  one.disk = {};
  one.disk.configuration = {Index(), initial_};
  one.disk.hard_state.forgot = true;
}

bool TestNetwork::rot(NodeId id, Index index) {
  TestNode& one = node(id);
  const Index durable = one.core ? one.core->durable_index() : one.disk.last_index();
  if (index <= one.disk.base.index || index > durable || one.disk.faults.contains(index)) return false;
  one.disk.faults[index] = false;
  if (one.core) input(id, Damaged{index});
  return true;
}

// What is cut or written anew is not damaged any more.
void TestNetwork::put_on_disk(TestNode& node, const AppendToLog& operation) {
  write(node.disk.log, node.disk.base, operation);
  if (operation.truncate_from) {
    node.disk.faults.erase(node.disk.faults.lower_bound(*operation.truncate_from), node.disk.faults.end());
  }
}

// ---- bodies: what a host does about those that are damaged

void TestNetwork::ask_for_bodies(TestNode& node) {
  const Core& core = *node.core;
  if (core.faults().empty()) return;
  NodeId from;
  for (const Fault& fault : core.faults()) {
    if (from == NodeId()) from = core.holder_of(fault.index);
  }
  if (from == NodeId() && core.leader() != id_of(node)) from = core.leader();
  // A leader does not know who can read what it once acknowledged: one after the other.
  if (from == NodeId() && core.role() == Role::leader && !core.resolving() && nodes_.size() > 1) {
    from = NodeId(node.asked_last.value % nodes_.size() + 1);
    if (from == id_of(node)) from = NodeId(from.value % nodes_.size() + 1);
    node.asked_last = from;
  }
  const auto asks = [&](const Flight& flight) {
    return flight.from == id_of(node) && flight.to == from &&
           std::holds_alternative<FetchRequest>(flight.message.body);
  };
  if (from == NodeId() || std::any_of(flights_.begin(), flights_.end(), asks)) return;
  FetchRequest request;
  for (const Fault& fault : core.faults()) request.wanted.push_back(core.at(fault.index)->id());
  leave(node, {from, {}, {}, {GroupId(1), core.term(), node.incarnation, std::move(request)}});
}

void TestNetwork::bring_bodies(TestNode& node, NodeId to, const FetchRequest& request) {
  FetchReply reply;
  for (const EntryId wanted : request.wanted) {
    const auto entry = node.core->at(wanted.index);
    if (!entry || entry->id() != wanted || node.core->fault_at(wanted.index) != nullptr) continue;
    reply.entries.push_back(node.bodies.at(node.disk.place(wanted.index)));
  }
  if (reply.entries.empty()) return;
  leave(node, {to, {}, {}, {GroupId(1), node.core->term(), node.incarnation, std::move(reply)}});
}

void TestNetwork::take_bodies(TestNode& node, const FetchReply& reply) {
  for (const Entry& entry : reply.entries) {
    const Index index = entry.identity.index;
    if (node.core->fault_at(index) == nullptr || node.core->at(index) != entry.identity) continue;
    node.bodies.at(node.disk.place(index)) = entry;
    node.disk.log.at(node.disk.place(index)) = entry;
    node.disk.faults.erase(index);
    input(id_of(node), Repaired{entry.identity.id()});
  }
}

// ---- snapshots

bool TestNetwork::compact(NodeId id, Index index) {
  TestNode& one = node(id);
  if (!one.core || failure_) return false;
  index = std::min({index, one.applied, one.core->durable_index()});
  if (index <= one.disk.base.index) return false;
  ConfigurationAt configuration = one.disk.configuration;
  for (const Entry& entry : std::span(one.bodies).first(one.disk.place(index) + 1)) {
    if (entry.identity.kind != EntryKind::configuration) continue;
    configuration = {entry.identity.index, *decode_configuration(entry.payload.span())};
  }
  forget(one, index, configuration);
  ++compactions;
  input(id, Compact{index});
  return true;
}

void TestNetwork::forget(TestNode& node, Index index, const ConfigurationAt& configuration) {
  const std::size_t count = node.disk.place(index) + 1;
  const EntryId base = node.bodies.at(count - 1).identity.id();
  for (std::vector<Entry>* log : {&node.bodies, &node.disk.log})
    log->erase(log->begin(), log->begin() + static_cast<std::ptrdiff_t>(count));
  node.disk.faults.erase(node.disk.faults.begin(), node.disk.faults.upper_bound(index));
  node.disk.base = base;
  node.disk.configuration = configuration;
}

bool TestNetwork::restore(NodeId id) {
  TestNode& one = node(id);
  if (!one.core || !one.wanted || failure_) return false;
  const TestDisk* best = nullptr;
  for (const TestNode& other : nodes_) {
    const NodeId from = id_of(other);
    if (!other.core || from == id || cuts_.contains({from, id}) || cuts_.contains({id, from})) continue;
    if (other.disk.base.index < one.wanted->last.index || other.disk.base.index <= one.disk.base.index)
      continue;
    if (best == nullptr || other.disk.base > best->base) best = &other.disk;
  }
  if (best == nullptr) return false;
  install(id, best->base, ConfigurationAt(best->configuration));
  return true;
}

// What was being written is there before the snapshot is, for the journal is one stream; it is reported later.
void TestNetwork::install(NodeId id, EntryId last, const ConfigurationAt& configuration) {
  TestNode& one = node(id);
  REEL_CHECK(one.core && last.index > one.disk.base.index && last.index.value <= committed_.size());
  if (committed_[last.index.value - 1].id() != last) return fail(one, "a snapshot of what was not committed");
  for (AppendToLog& pending : one.disk.appends) {
    put_on_disk(one, pending);
    pending.truncate_from.reset();
    pending.entries.clear();
  }
  if (one.disk.holds(last)) {
    forget(one, last.index, configuration);
  } else {
    one.bodies.clear();
    one.disk.log.clear();
    one.disk.faults.clear();
    one.disk.base = last;
    one.disk.configuration = configuration;
  }
  one.applied = std::max(one.applied, last.index);
  one.wanted.reset();
  ++restorations;
  input(id, Restored{last, configuration});
}

void TestNetwork::restart(NodeId id) {
  TestNode& one = node(id);
  if (one.core || failure_) return;
  boot(one);
  if (!holding_.contains(id)) flush(one);
}

void TestNetwork::preload(NodeId id, HardState hard_state, std::vector<Entry> log) {
  TestNode& one = node(id);
  REEL_CHECK(!one.core);
  one.disk.hard_state = hard_state;
  one.disk.log = log;
  one.bodies = std::move(log);
  for (const Entry& entry : one.bodies) judge_created(one, entry.identity, true);
}

// ---- outputs

void TestNetwork::perform(TestNode& node, Output& out) {
  for (Effect& effect : out) std::visit([&](auto& one) { perform(node, one); }, effect);
  judge(node);
  ask_for_bodies(node);
}

void TestNetwork::perform(TestNode& node, SetTimer& effect) {
  node.armed[static_cast<std::size_t>(effect.timer)] = true;
}

void TestNetwork::perform(TestNode& node, StopTimer& effect) {
  node.armed[static_cast<std::size_t>(effect.timer)] = false;
}

void TestNetwork::perform(TestNode& node, Outgoing& effect) {
  node.held.push_back(std::move(effect));
  release(node);
}

// In order where possible; what waits for a disk is overtaken.
void TestNetwork::release(TestNode& node) {
  std::vector<Outgoing> still;
  for (Outgoing& message : node.held) {
    if (message.after_append <= node.append_durable && message.after_hard_state <= node.hard_state_durable) {
      leave(node, std::move(message));
    } else {
      still.push_back(std::move(message));
    }
  }
  node.held = std::move(still);
}

void TestNetwork::leave(TestNode& node, Outgoing message) {
  if (auto* append = std::get_if<AppendRequest>(&message.message.body)) {
    for (Entry& entry : append->entries) {
      // A host sends it when it has the body; until then it is as good as lost.
      if (node.core->fault_at(entry.identity.index) != nullptr) return;
      entry.payload = node.bodies.at(node.disk.place(entry.identity.index)).payload;
    }
  }
  ++sent;
  Flight flight{id_of(node), message.to, std::move(message.message)};
  if (cuts_.contains({flight.from, flight.to}) || (lose && lose(flight))) return;
  flights_.push_back(std::move(flight));
}

void TestNetwork::perform(TestNode& node, AppendToLog& effect) {
  if (effect.truncate_from && effect.truncate_from->value <= committed_.size()) {
    const Index from = *effect.truncate_from;
    if (node.before.commit >= from) fail(node, "cuts entries that it knew to be committed");
    if (node.bodies.at(node.disk.place(from)).identity == committed_[from.value - 1])
      fail(node, "cuts a committed entry");
  }
  if (effect.truncate_from) ++cuts_of_logs;
  write(node.bodies, node.disk.base, effect);
  // Who cuts a damaged end makes room in the same step.
  const bool led = node.core->role() == Role::leader || (node.before.resolving && effect.truncate_from);
  for (const Entry& entry : effect.entries) {
    const auto leader = leaders_.find(entry.identity.term);
    judge_created(node, entry.identity, led && leader != leaders_.end() && leader->second == id_of(node));
  }
  node.disk.appends.push_back(std::move(effect));
}

// Log Matching: a term and an index name one entry with one predecessor, and its term's leader made it.
void TestNetwork::judge_created(TestNode& node, const EntryIdentity& identity, bool may_create) {
  const std::size_t at = node.disk.place(identity.index);
  const EntryId previous = at == 0 ? node.disk.base : node.bodies.at(at - 1).identity.id();
  const auto [known, fresh] = created_.try_emplace(identity.id(), Created{identity, previous});
  if (known->second.identity != identity || known->second.previous != previous) {
    fail(node, "log matching: one term and index, two entries or two predecessors");
  }
  if (fresh && !may_create) fail(node, "an entry that no leader created");
}

void TestNetwork::perform(TestNode& node, SaveHardState& effect) { node.disk.saves.push_back(effect); }

void TestNetwork::perform(TestNode& node, Committed& effect) {
  if (node.core->role() == Role::leader) judge_commit_quorum(node, effect.index);
  for (Index index = std::max(node.before.commit, node.disk.base.index) + 1; index <= effect.index; ++index) {
    const EntryIdentity mine = node.bodies.at(node.disk.place(index)).identity;
    if (index.value <= committed_.size()) {
      if (committed_[index.value - 1] != mine)
        fail(node, "state machine safety: another entry was committed here");
    } else {
      committed_.push_back(mine);
      committed_in_.push_back(node.core->term());
    }
  }
  // Whoever leads a later term must hold it already (Leader Completeness, from the other side).
  for (const TestNode& other : nodes_) {
    if (!other.core || other.core->role() != Role::leader || other.core->term() <= node.core->term())
      continue;
    const auto entry = other.core->at(effect.index);
    if (effect.index > other.disk.base.index && entry != committed_[effect.index.value - 1])
      fail(other, "leads without a committed entry");
  }
  node.before.commit = effect.index;
  node.before.committed = node.core->term_at(effect.index);
}

void TestNetwork::judge_commit_quorum(const TestNode& leader, Index to) {
  const EntryId id{leader.core->term_at(to), to};
  const Index held = quorum_index(leader.core->configuration(), [&](NodeId voter) {
    // What a node acknowledged before its disk was lost counts, since no quorum has it until it holds that again.
    const TestNode& one = nodes_.at(voter.value - 1);
    if (one.lost.last_index() >= to && one.lost.holds(id)) return to;
    const TestDisk& disk = one.disk;
    if (disk.hard_state.forgot || !disk.holds(id)) return Index();
    // A body that never became whole is no copy. One that rotted since was.
    const auto fault = disk.faults.find(to);
    return fault != disk.faults.end() && fault->second ? Index() : to;
  });
  // A voter may have lost it again only by following a later leader, which then holds it.
  if (held != to && leaders_.rbegin()->first <= leader.core->term()) {
    fail(leader, "committed what no quorum holds on disk");
  }
  if (id.term != leader.core->term()) {
    fail(leader, "committed an entry of an earlier term by counting");
  }
}

void TestNetwork::perform(TestNode& node, RoleChanged& effect) {
  if (effect.role != Role::leader) return;
  const auto [known, fresh] = leaders_.try_emplace(effect.term, effect.leader);
  if (!fresh) {
    return fail(node, known->second == effect.leader ? "leads a term twice"
                                                     : "election safety: two leaders in a term");
  }
  for (Index index = node.disk.base.index + 1; index.value <= committed_.size(); ++index) {
    const std::size_t i = index.value - 1;
    if (committed_in_[i] >= effect.term) continue;
    if (node.core->at(index) != committed_[i])
      return fail(node, "leader completeness: elected without committed entry " + std::to_string(i + 1));
  }
}

void TestNetwork::perform(TestNode& node, ReadReady& effect) {
  const auto asked = node.reads.find(effect.context);
  if (asked == node.reads.end()) return fail(node, "answers a read twice or unasked");
  if (effect.index.value < asked->second) fail(node, "a read misses what was committed before it was asked");
  if (effect.index > node.core->commit()) fail(node, "a read waits for what is not committed");
  node.reads.erase(asked);
  node.ready.push_back(effect);
}

void TestNetwork::perform(TestNode& node, ReadRefused& effect) {
  if (node.reads.erase(effect.context) == 0) fail(node, "refuses a read twice or unasked");
  node.refused.push_back(effect);
}

void TestNetwork::perform(TestNode& node, Proposed& effect) { node.proposed = effect.id; }

void TestNetwork::perform(TestNode& node, SnapshotNeeded& effect) {
  const TestNode& from = nodes_.at(effect.from.value - 1);
  if (std::max(from.disk.base, from.lost.base).index < effect.last.index)
    fail(node, "asks for a snapshot where there is none");
  node.wanted = effect;
}

// ---- judgement

void TestNetwork::judge(TestNode& node) {
  const Core& core = *node.core;
  if (auto wrong = check(core)) fail(node, *wrong);
  if (auto wrong = check_since(node.before, core)) fail(node, *wrong);
  const bool leads = core.role() == Role::leader;
  const auto armed = [&](Timer timer) { return node.armed[static_cast<std::size_t>(timer)]; };
  if (armed(Timer::election) == leads) fail(node, "the election timer does not fit the role");
  if (armed(Timer::heartbeat) != leads || armed(Timer::quorum) != leads)
    fail(node, "a leader's timers do not fit");
  if (!leads && armed(Timer::contact) != core.in_contact()) fail(node, "the contact timer does not fit");
  if (!leads && armed(Timer::notice)) fail(node, "a follower keeps a leader's timer");
  if (leads && armed(Timer::contact)) fail(node, "a leader keeps a contact timer");
  judge_disk(node);
  while (node.applied < core.commit() && core.fault_at(node.applied + 1) == nullptr) ++node.applied;
  node.before = remember(core);
}

void TestNetwork::judge_disk(TestNode& node) {
  const Core& core = *node.core;
  if (node.bodies.size() != core.log().size())
    return fail(node, "the log told to the host is another length");
  if (core.base() != node.disk.base) return fail(node, "its log begins elsewhere than the host was told");
  const Index durable = core.durable_index();
  if (node.disk.last_index() < durable) return fail(node, "calls durable what the disk does not hold");
  // What is on the disk must be what the core says, and stay so whatever prefix of the pending writes
  // survives.
  Index least = node.disk.last_index();
  for (const AppendToLog& pending : node.disk.appends) {
    if (pending.truncate_from) least = std::min(least, *pending.truncate_from - 1);
  }
  if (durable > least) return fail(node, "calls durable what a pending write will cut");
  if (!node.disk.holds({core.term_at(durable), durable})) {
    fail(node, "calls durable another entry than the disk holds");
  }
}

// ---- convenience

void TestNetwork::settle(std::size_t limit) {
  for (std::size_t count = 0; count < limit && !failure_;) {
    bool moved = false;
    for (std::size_t i = 1; i <= nodes_.size(); ++i) {
      while (!holding_.contains(NodeId(i)) && (complete_save(NodeId(i)) || complete_append(NodeId(i))))
        moved = true;
      if (!holding_.contains(NodeId(i)) && restore(NodeId(i))) moved = true;
    }
    if (!flights_.empty()) {
      deliver(0);
      moved = true;
    }
    ++count;
    if (!moved) return;
  }
}

bool TestNetwork::elect(NodeId id) {
  fire(id, Timer::election);
  settle();
  return alive(id) && core(id).role() == Role::leader;
}

void TestNetwork::heartbeat(NodeId id) {
  fire(id, Timer::heartbeat);
  settle();
}

void TestNetwork::lose_contact() {
  for (std::size_t i = 1; i <= nodes_.size(); ++i) fire(NodeId(i), Timer::contact);
}

}  // namespace reel::raft
