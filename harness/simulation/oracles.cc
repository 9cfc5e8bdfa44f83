#include "harness/simulation/oracles.h"

#include <map>

#include "harness/simulation/moments.h"
#include "harness/simulation/workloads/bank_operation.h"
#include "node/log/record.h"

namespace reel::harness {
namespace {

model::Transaction model_of(const log::Transaction& transaction) {
  model::Transaction result;
  result.session = transaction.session;
  result.sequence = transaction.sequence;
  result.time = transaction.time;
  result.digest = io::digest64(transaction.record.data, transaction.record.header);
  return result;
}

model::Shown shown_of(const log::Transaction& transaction) {
  model::Shown result;
  result.time = transaction.time;
  result.header = transaction.record.header;
  io::Hasher hasher;
  hasher.add(transaction.session.high).add(transaction.session.low).add(transaction.sequence.value);
  result.digest = hasher.add(transaction.record.data).value();
  for (std::uint32_t lock = 0; lock < transaction.record.lock_count(); ++lock) {
    result.locks.push_back(transaction.record.lock(lock));
  }
  return result;
}

// By position alone: which of them counts as checked, or as a change, is for the oracle to say, not for the code under test.
model::LockRequest request_of(const log::RecordView& record) {
  model::LockRequest request;
  request.based_on = record.based_on;
  std::uint32_t lock = 0;
  for (std::uint32_t i = 0; i < record.write_locks; ++i) request.writes.push_back(record.lock(lock++));
  for (std::uint32_t i = 0; i < record.read_locks; ++i) request.reads.push_back(record.lock(lock++));
  for (std::uint32_t i = 0; i < record.append_locks; ++i) request.appends.push_back(record.lock(lock++));
  return request;
}

std::uint64_t digest_of_snapshot(const node::StateMachine& state) {
  io::Hasher hasher;
  for (const auto next = state.snapshot(); const auto item = next();) hasher.add(item->span());
  return hasher.value();
}

// Digests of what a replica would save.
struct Saved {
  Saved(NodeId of, const node::Group& group)
      : node(of),
        log(digest_of_snapshot(group.state())),
        cluster(group.id() == kClusterGroup ? digest_of_snapshot(group.coordinator()->state()) : 0) {}
  NodeId node;
  std::uint64_t log;
  std::uint64_t cluster;
};

}  // namespace

Oracles::Oracles(std::vector<NodeId> voters, const OracleOptions& options,
                 std::function<void(std::string_view)> marked)
    : times_(voters),
      consensus_(std::move(voters)),
      logs_(options.partitions),
      locks_(options.partitions, model::LockOracle(options.lock_keys_max)),
      last_transactions_(options.partitions),
      has_bank_(options.bank),
      has_lists_(options.lists),
      feeds_(options.partitions),
      machines_(options.machines ? options.partitions : 0),
      marked_(std::move(marked)) {
  if (options.backups) backups_.emplace();
  for (model::ReaderGroupOracle& oracle : reader_groups_) oracle.removed();  // history may go before it comes
}

void Oracles::on_step(const node::Node& node, const io::Now& now, const node::Event& event,
                      const node::Effects& effects) {
  if (violation_) return;
  const NodeId id = node.stamp().node;
  on_event(node, now, event);
  for (const node::Note& note : effects.notes) on_note(id, node.stamp().incarnation, note);
  if (backups_) keep_for_backups(node, effects);
  if (const auto* done = std::get_if<node::DiskDone>(&event))
    take(retries_.answered(id, done->result, now.monotonic));
  for (const io::DiskRequest& request : effects.disk.requests())
    take(retries_.asked(id, request, now.monotonic));
  for (std::size_t i = 1; i <= logs_.size(); ++i) {
    const node::Group* group = node.group(GroupId(static_cast<std::uint32_t>(i)));
    if (group == nullptr) break;
    const node::Admission& admission = group->admission();
    const bool is_empty = admission.calls() == 0 && admission.bytes() == 0 && group->queued() == 0;
    if (!is_empty) {
      take(model::OverloadOracle::queue(
          id, group->id(), {admission.calls(), admission.bytes(), group->queued(), admission.limit_max()}));
    }
    if (!machines_.empty()) on_machine(*group);
  }
}

void Oracles::on_event(const node::Node& node, const io::Now& now, const node::Event& event) {
  times_.read_clocks(node.stamp().node, now);
  if (const auto* received = std::get_if<node::ReceivedParcel>(&event)) {
    if (node.ready() && received->parcel.is<PeerBatch>()) times_.heard(node.stamp().node, received->from);
  } else if (moment_of(event) == Awaited::restoring) {
    excuse_times();
  }
}

void Oracles::on_note(NodeId node, Incarnation life, const node::Note& note) {
  if (const auto* mark = std::get_if<node::NoteMark>(&note)) return marked_(mark->name);
  if (const auto* booted = std::get_if<node::NoteBooted>(&note)) log_of(booted->group).restarted(node);
  take(consensus_.observe(node, life, note));
  if (const auto* role = std::get_if<node::NoteRole>(&note); role != nullptr && role->role == Role::leader)
    times_.elected(node, role->group, role->term);
  if (const auto* restored = std::get_if<node::NoteRestored>(&note))
    take(log_of(restored->group).restored(node, restored->next));
  if (const auto* applied = std::get_if<node::NoteApplied>(&note)) on_applied(node, *applied);
}

void Oracles::on_applied(NodeId node, const node::NoteApplied& applied) {
  if (applied.identity.kind == EntryKind::cluster) return on_commands(applied);
  if (applied.identity.kind != EntryKind::transactions) return;
  model::LogOracle& log = log_of(applied.group);
  if (applied.payload.size() == log::kEntryHeaderBytes) return on_base(node, applied);
  const std::uint64_t known = log.size();
  const bool readable =
      log::for_each_transaction(applied.payload.span(), TxnId(0), [&](const log::Transaction& transaction) {
        take(log.applied(node, transaction.id, model_of(transaction)));
        if (forbidden_ && transaction.session == *forbidden_) {
          complain("garbage", "a call that must be refused has become transaction " +
                                  std::to_string(transaction.id.value));
        }
        model::FeedOracle& feeds = feeds_of(applied.group);
        if (!feeds.knows(transaction.id)) feeds.applied(transaction.id, shown_of(transaction));
        if (!has_lists_ || applied.group != kListGroup) {
          take(locks_of(applied.group).committed(transaction.id, request_of(transaction.record)));
        }
        if (has_bank_ && applied.group == kBankGroup) on_bank(transaction);
        if (!machines_.empty() && machines_[applied.group.value - 1].truth.next() == transaction.id) {
          Machine& machine = machines_[applied.group.value - 1];
          machine.truth.apply_transaction(transaction);
          take(machine.oracle.committed(machine.truth.digest()));
        }
      });
  if (!readable) complain("entry-format", "an applied entry cannot be parsed");
  if (!readable || log.size() == known) return;
  last_transactions_[applied.group.value - 1] = applied.identity.index;
  const std::uint64_t time = feeds_of(applied.group).time_of(TxnId(applied.next.value - 1));
  take(times_.committed(applied.group, applied.identity.term, time));
}

bool Oracles::logs_the_last_transaction(const node::Group& group) const {
  const Index last = last_transactions_[group.id().value - 1];
  return last > Index() && group.core().at(last).has_value();
}

// Of which the lock and feed oracles hear from the first node alone.
void Oracles::on_base(NodeId node, const node::NoteApplied& applied) {
  model::LogOracle& log = log_of(applied.group);
  if (log.size() == 0) {
    locks_of(applied.group).began(applied.next);
    feeds_of(applied.group).began(applied.next);
  }
  take(log.began(node, applied.next));
}

// One by one: a reader group may go and come within one entry.
void Oracles::on_commands(const node::NoteApplied& applied) {
  if (applied.identity.index <= cluster_applied_) return;
  cluster_applied_ = applied.identity.index;
  const auto commands = cluster::decode(applied.payload.span());
  if (!commands) return complain("entry-format", "applied commands cannot be parsed");
  for (const cluster::Command& command : *commands) {
    if (const auto* limit = std::get_if<cluster::LimitHistory>(&command))
      times_.limited(limit->group, limit->limits);
    if (const auto* raised = std::get_if<cluster::RaiseLowWater>(&command)) on_low_water(*raised);
    REEL_CHECK(cluster_.apply(cluster::encode({&command, 1})).has_value());
    for (std::size_t readers = 0; readers < kReaderGroups.size(); ++readers)
      follow_reader_group(readers, command);
  }
}

void Oracles::follow_reader_group(std::size_t readers, const cluster::Command& applied) {
  model::ReaderGroupOracle& oracle = reader_groups_[readers];
  const cluster::ReaderGroup* there = cluster_.find(kReaderGroups[readers]);
  const auto* removal = std::get_if<cluster::RemoveReaderGroup>(&applied);
  if (removal != nullptr && removal->name == kReaderGroups[readers]) oracle.removed();
  if (there == nullptr || !oracle.is_removed()) return;
  for (GroupId group(1); group.value <= cluster_.partitions(); ++group)
    take(oracle.began(group, there->find(group)->epoch, cluster_.low_water(group)));
}

// What came before a base was never here.
void Oracles::on_low_water(const cluster::RaiseLowWater& raised) {
  const TxnId last(raised.next.value - 1);
  if (raised.group.value > feeds_.size() || !feeds_of(raised.group).knows(last)) return;
  take(times_.dropped(raised.group, raised.next, feeds_of(raised.group).time_of(last)));
}

void Oracles::keep_for_backups(const node::Node& node, const node::Effects& effects) {
  for (const node::Note& note : effects.notes) {
    const auto* applied = std::get_if<node::NoteApplied>(&note);
    if (applied == nullptr || applied->identity.kind != EntryKind::transactions) continue;
    const auto entry = log::parse_entry(applied->payload.span());
    if (!entry || log::base_in(entry->header)) continue;
    const Index index = applied->identity.index + node.group(applied->group)->state().base_index().value;
    backups_->applied(applied->group, index, entry->header.first_id, applied->next, applied->payload);
  }
}

void Oracles::on_bank(const log::Transaction& transaction) {
  const auto operation = parse_bank_operation(transaction.record.data);
  if (!operation) return complain("bank-rule", "the bank's log holds something else");
  take(bank_.committed(transaction.id, *operation));
}

void Oracles::on_machine(const node::Group& group) {
  const auto& machine = static_cast<const SimulatedMachine&>(*group.machine());
  if (machine.next() != group.state().next_id()) {
    complain("machine-state", "a state machine has not as many transactions as the log beside it");
  }
  take(machines_[group.id().value - 1].oracle.stands(machine.next(), machine.digest()));
}

void Oracles::saves(GroupId group, const SimulatedMachine& machine) {
  take(machines_[group.value - 1].oracle.stands(machine.next(), machine.digest()));
}

void Oracles::answered(const QueryCall& asked, TxnId before, const QueryResult& result) {
  model::StateMachineOracle& oracle = machines_[asked.group.value - 1].oracle;
  const auto digest = oracle.digest_at(result.applied);
  if (!digest || result.answer != SimulatedMachine::answer(asked.question, *digest)) {
    complain("machine-state", "an answer is not of the state that it says it is of");
  }
  if (asked.linearizable) take(oracle.answered(before, result.applied));
  oracle.told(result.applied);
}

void Oracles::crashed(NodeId node) {
  consensus_.crashed(node);
  retries_.crashed(node);
  times_.crashed(node);
}

void Oracles::session_opened(GroupId group, SessionId session, bool ordered) {
  if (ordered) log_of(group).declare_ordered(session);
}

void Oracles::submitted(GroupId group, SessionId session, Sequence sequence,
                        const log::TransactionInput& input) {
  log_of(group).submitted(session, sequence, io::digest64(input.data, input.header));
}

void Oracles::acknowledged(GroupId group, SessionId session, const CommittedRun& run) {
  for (std::uint32_t i = 0; i < run.count; ++i) {
    take(log_of(group).acknowledged(session, run.first + i, run.id + i, run.time + i));
  }
  if (!machines_.empty()) machines_[group.value - 1].oracle.told(run.id + run.count);
  acknowledged_ += run.count;
}

void Oracles::conflicted(GroupId group, const model::LockRequest& request, std::uint32_t lock, TxnId by) {
  take(locks_of(group).conflicted(request, lock, by));
}

void Oracles::stale(GroupId group, const model::LockRequest& request, TxnId floor) {
  take(locks_of(group).stale(request, floor));
}

void Oracles::burned(GroupId group, SessionId session, Sequence sequence) {
  take(log_of(group).burned(session, sequence));
}

void Oracles::banked(const model::BankRequest& request, model::BankOutcome outcome, TxnId id,
                     std::uint64_t attempt) {
  take(bank_.told(request, outcome, id, attempt));
}

void Oracles::feed_opened(GroupId group, NodeId reader, TxnId from) {
  log_of(group).feed_opened(reader.value, from);
}

void Oracles::fed(GroupId group, NodeId reader, const log::Transaction& transaction) {
  take(log_of(group).fed(reader.value, transaction.id, model_of(transaction)));
}

void Oracles::selection_opened(GroupId group, NodeId reader, TxnId from, const model::Wanted& wanted) {
  feeds_of(group).opened(reader.value, from, wanted);
}

void Oracles::selected(GroupId group, NodeId reader, const log::Transaction& transaction) {
  take(feeds_of(group).fed(reader.value, transaction.id, shown_of(transaction)));
}

void Oracles::passed(GroupId group, NodeId reader, TxnId next) {
  take(feeds_of(group).passed(reader.value, next));
}

void Oracles::truncated(GroupId group, NodeId reader, TxnId next, std::uint64_t time_min, TxnId begins) {
  take(feeds_of(group).truncated(reader.value, next, time_min, begins, cluster_.low_water(group)));
}

void Oracles::told_to_wait(NodeId client, NodeId node, io::Instant until) {
  marked_("client.told_to_wait");
  overload_.told_to_wait(client, node, until);
}

void Oracles::asks(NodeId client, NodeId node, io::Instant at) { take(overload_.asks(client, node, at)); }

void Oracles::waited_too_long(NodeId client) { take(model::OverloadOracle::timed_out(client)); }

void Oracles::bore_load(std::span<const model::ClientLoad> clients, std::span<const std::uint64_t> answered) {
  take(model::OverloadOracle::fair(clients));
  take(model::OverloadOracle::steady(answered));
}

void Oracles::demand_leases() {
  for (model::ReaderGroupOracle& oracle : reader_groups_) oracle.demand_leases();
}

void Oracles::group_gained(std::size_t readers, const MemberId& member, GroupId group, Epoch epoch,
                           TxnId next) {
  take(reader_groups_.at(readers).gained(member, group, epoch, next));
}

void Oracles::group_handed(std::size_t readers, const MemberId& member, GroupId group, Epoch epoch,
                           TxnId id) {
  take(reader_groups_.at(readers).handed(member, group, epoch, id));
}

void Oracles::group_skipped(std::size_t readers, const MemberId& member, GroupId group, Epoch epoch,
                            TxnId id) {
  take(reader_groups_.at(readers).skipped(member, group, epoch, id));
}

void Oracles::group_done(std::size_t readers, const MemberId& member, GroupId group, Epoch epoch,
                         TxnId next) {
  take(reader_groups_.at(readers).done(member, group, epoch, next));
}

void Oracles::group_kept(std::size_t readers, const MemberId& member, GroupId group, Epoch epoch,
                         TxnId next) {
  take(reader_groups_.at(readers).kept(member, group, epoch, next));
}

void Oracles::group_described(std::size_t readers, model::ReaderGroupOracle::Position before,
                              const ReaderPosition& answer) {
  take(reader_groups_.at(readers).described(answer.group, before, {answer.epoch, answer.next}));
}

void Oracles::group_gone(std::size_t readers, GroupId group, model::ReaderGroupOracle::Position before) {
  take(reader_groups_.at(readers).gone(group, before));
}

void Oracles::finish(std::span<const NodeId> core) {
  for (const model::LogOracle& log : logs_) take(log.finish(core));
  take(bank_.finish());
}

void Oracles::compare_states(std::span<const node::Node* const> nodes) {
  for (GroupId id(1); id.value <= logs_.size(); ++id) {
    std::map<Index, Saved> first_at;
    for (const node::Node* node : nodes) {
      const node::Group* group = node->group(id);
      if (group == nullptr) continue;
      const Saved saved(node->stamp().node, *group);
      const auto& [applied, first] = *first_at.try_emplace(group->state().applied(), saved).first;
      if (saved.log == first.log && saved.cluster == first.cluster) continue;
      take(model::violation(
          "state-identity", "nodes ", first.node, " and ", saved.node, " have applied group ", id,
          " up to entry ", applied, ", and differ in their ",
          saved.log != first.log ? "sessions or locks" : "partitions, limits or reader groups"));
    }
  }
}

bool Oracles::is_shut_out(NodeId client, const std::string& why) {
  if (!is_shut_out_ || !is_shut_out_(client, why)) return false;
  mark("client.shut_out");
  return true;
}

void Oracles::gave_up(NodeId client, const std::string& oracle, const std::string& why) {
  if (!is_shut_out(client, why)) complain(oracle, why);
}

void Oracles::complain(const std::string& oracle, const std::string& text) {
  if (violation_) return;
  complaint_ = oracle;
  violation_ = model::Violation{complaint_.c_str(), text};
}

}  // namespace reel::harness
