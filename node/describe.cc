#include "node/describe.h"

#include <algorithm>

#include "io/ports/hex.h"
#include "node/log/record.h"

namespace reel::node {
namespace {

constexpr std::size_t kSharesMax = 16;  // of one reader group that are shown

std::string number(std::uint64_t value) { return std::to_string(value); }

// "5", or "5..7".
std::string span_of(std::uint64_t first, std::uint64_t last) {
  return first == last ? number(first) : number(first) + ".." + number(last);
}

std::string in_group(GroupId group) { return group == kClusterGroup ? "" : "g" + number(group.value) + " "; }

// Milliseconds from now, or "-".
std::string in_time(io::Instant at, io::Instant now) {
  if (at == io::kNever) return "-";
  return number(static_cast<std::uint64_t>(std::max<std::int64_t>(0, (at - now).ns) / 1'000'000)) + " ms";
}

std::string first_digits(std::uint64_t value) { return io::hex(value >> 32, 8); }

// "5 7 8"
std::string list_of(const std::vector<EntryId>& ids) {
  std::string text;
  for (const EntryId id : ids) text += (text.empty() ? "" : " ") + number(id.index.value);
  return text;
}

const char* word_for(Holding holding) {
  switch (holding) {
    case Holding::have: return "have";
    case Holding::nack: return "nack";
    case Holding::faulty: return "faulty";
    case Holding::undecided: return "undecided";
    case Holding::covered: return "covered";
  }
  return "?";
}

// ", 5 have, 7 nack"
std::string answers_of(const std::vector<Answer>& answers) {
  std::string text;
  for (const Answer& answer : answers)
    text += ", " + number(answer.entry.index.value) + " " + word_for(answer.holding);
  return text;
}

struct Body {
  Term term;
  std::string operator()(const VoteRequest& request) const {
    return std::string(request.pre ? "prevote? t" : "vote? t") + number(term.value) + " last " +
           number(request.last.index.value) + "/t" + number(request.last.term.value) +
           (request.questions.empty() ? "" : " lacks " + list_of(request.questions));
  }
  std::string operator()(const VoteReply& reply) const {
    return std::string(reply.pre ? "prevote " : "vote ") + (reply.granted ? "yes" : "no") + " t" +
           number(reply.asked.value) + answers_of(reply.answers);
  }
  std::string operator()(const AppendRequest& request) const {
    if (request.entries.empty()) return "";
    return "append " +
           span_of(request.entries.front().identity.index.value,
                   request.entries.back().identity.index.value) +
           " t" + number(term.value) + " c" + number(request.commit.value);
  }
  std::string operator()(const AppendReply& reply) const {
    const std::string also = reply.lacks_space ? ", its disk is full" : "";
    if (reply.forgot)
      return (reply.accepted ? "stores " + number(reply.match.value)
                             : "lacks " + number(reply.rejected.value)) +
             also;
    if (reply.accepted) return "holds " + number(reply.match.value) + also;
    return "rejects " + number(reply.rejected.value) + ", hint " + number(reply.hint.index.value) + also;
  }
  std::string operator()(const TimeoutNow&) const { return "campaign! t" + number(term.value); }
  std::string operator()(const TermRequest&) const { return "term?"; }
  std::string operator()(const TermReply& reply) const {
    return "term " + number(term.value) + (reply.remembers ? "" : ", forgot");
  }
  std::string operator()(const SnapshotOffer& offer) const {
    return "snapshot at " + number(offer.last.index.value) + "/t" + number(offer.last.term.value);
  }
  std::string operator()(const ArchiveRequest& request) const {
    return (request.snapshot ? "wants snapshot " : "wants history from ") + number(request.index.value) +
           (request.snapshot ? " from block " + number(request.block) : "");
  }
  std::string operator()(const ArchiveReply& reply) const {
    return (reply.snapshot ? "snapshot " : "history from ") + number(reply.index.value) + ", " +
           number(reply.blocks.size()) + " blocks";
  }
  std::string operator()(const Reminder& reminder) const {
    const bool entry = reminder.entry.index.value > 0;
    return "you lived in " + number(reminder.life.value) +
           (entry ? " and held " + number(reminder.entry.index.value) : "");
  }
  std::string operator()(const LowWaterNotice& notice) const {
    return "history begins with " + number(notice.next.value);
  }
  std::string operator()(const FetchRequest& request) const { return "fetch " + list_of(request.wanted); }
  std::string operator()(const FetchReply& reply) const {
    std::string text = "bodies";
    for (const Entry& entry : reply.entries) text += " " + number(entry.identity.index.value);
    return text;
  }
};

struct Call {
  std::string operator()(const AppendCall& call) const {
    return in_group(call.group) + "append #" +
           span_of(call.first.value, call.first.value + std::max(1u, call.count) - 1);
  }
  std::string operator()(const FeedCall& call) const {
    std::string text = in_group(call.group) + "feed from " + number(call.from.value);
    if (call.entry) text += " by entry " + number(call.entry->value);
    if (call.from_time != 0) text += " since time " + number(call.from_time);
    if (call.filter.header_mask != 0)
      text += ", header & " + number(call.filter.header_mask) + " = " + number(call.filter.header_value);
    if (call.filter.lock) text += ", key " + first_digits(call.filter.lock->high);
    return text;
  }
  std::string operator()(const HighWaterCall& call) const { return in_group(call.group) + "high water?"; }
  std::string operator()(const StatusCall&) const { return "status?"; }
  std::string operator()(const ResolveCall& call) const {
    return in_group(call.group) + (call.burn ? "resolve #" : "look #") + number(call.sequence.value);
  }
  std::string operator()(const TransactionCall& call) const {
    return in_group(call.group) + "lookup " + number(call.id.value);
  }
  std::string operator()(const CreatePartitionsCall& call) const {
    return "partitions " + number(call.total);
  }
  std::string operator()(const ReaderGroupCall& call) const {
    return call.verb == ReaderGroupCall::Verb::join    ? "join"
           : call.verb == ReaderGroupCall::Verb::leave ? "leave"
                                                       : "report";
  }
  std::string operator()(const ReaderGroupsCall&) const { return "groups?"; }
  std::string operator()(const RemoveReaderGroupCall&) const { return "remove group"; }
  std::string operator()(const TransferCall& call) const {
    return in_group(call.group) + "transfer to " + number(call.to.value);
  }
  std::string operator()(const RetentionCall& call) const {
    const std::string whose = call.group == GroupId() ? "" : in_group(call.group);
    return whose + (call.limits ? "limit history" : "retention?");
  }
  std::string operator()(const RestoreCall& call) const {
    return in_group(call.group) + "restore " + number(call.entries.size()) + " entries";
  }
  std::string operator()(const MarkForcedCall&) const { return "mark as forced"; }
  std::string operator()(const QueryCall& call) const { return in_group(call.group) + "query"; }
  std::string operator()(const PauseCommitsCall& call) const {
    return in_group(call.group) + "pause commits";
  }
};

struct Answer {
  std::string operator()(const CallError& error) const { return name_of(error.code); }
  std::string operator()(const AppendResult& result) const {
    std::string text;
    for (const CommittedRun& run : result.runs) {
      text += (text.empty() ? "#" : ", #") + span_of(run.first.value, run.first.value + run.count - 1) +
              " is " + span_of(run.id.value, run.id.value + run.count - 1);
    }
    for (const Refusal& refusal : result.refusals) {
      text += (text.empty() ? "#" : ", #") + number(refusal.sequence.value) + " " + name_of(refusal.code);
    }
    return text;
  }
  std::string operator()(const FeedResult& result) const {
    std::vector<TxnId> ids;
    for (const Bytes& payload : result.entries) {
      log::for_each_transaction(payload.span(), TxnId(),
                                [&ids](const log::Transaction& one) { ids.push_back(one.id); });
    }
    for (const CommittedRecord& match : result.matches) ids.push_back(match.id);
    return "feeds " + (result.matches.size() > 1 ? number(ids.size()) + " of " : "") +
           (ids.empty() ? "nothing" : span_of(ids.front().value, ids.back().value)) +
           (result.next ? ", next " + number(result.next->value) : "") + ", high water " +
           number(result.high_water.value);
  }
  std::string operator()(const HighWaterResult& result) const {
    return "high water " + number(result.high_water.value);
  }
  std::string operator()(const StatusResult&) const { return "status"; }
  std::string operator()(const ResolveResult& result) const {
    switch (result.outcome()) {
      case ResolveOutcome::committed: return "resolved: is " + number(result.committed->id.value);
      case ResolveOutcome::burned: return "resolved: burned";
      case ResolveOutcome::undecided: return "undecided";
    }
    return "?";
  }
  std::string operator()(const TransactionResult& result) const {
    return result.transaction ? "found " + number(result.transaction->id.value) : "not found";
  }
  std::string operator()(const TransferResult&) const { return "transferring"; }
  std::string operator()(const RetentionResult&) const { return "retention"; }
  std::string operator()(const PartitionsResult& result) const {
    return number(result.total) + " partitions";
  }
  std::string operator()(const ReaderGroupResult& result) const {
    return number(result.shares.size()) + " shares";
  }
  std::string operator()(const ReaderGroupsResult&) const { return "groups"; }
  std::string operator()(const QueryResult& result) const {
    return "answer as of " + number(result.applied.value);
  }
  std::string operator()(const PauseCommitsResult&) const { return "pausing"; }
};

void describe_log(const raft::Core& core, std::size_t lines_max, std::string& out) {
  const std::span<const EntryIdentity> log = core.log();
  const std::size_t from = log.size() > lines_max ? log.size() - lines_max : 0;
  if (!core.faults().empty()) {
    out += "  damaged: " + number(core.faults().size()) + " bodies, from entry " +
           number(core.faults().front().index.value) + " on\n";
  }
  out += "  log " + number(core.first_index().value) + ".." + number(core.last_index().value) + ", durable " +
         number(core.durable_index().value) + ", committed " + number(core.commit().value) +
         (core.commits_paused() ? ", which is paused" : "") + "\n";
  for (std::size_t i = from; i < log.size(); ++i) {
    out += "    " + number(log[i].index.value) + "/t" + number(log[i].term.value) + " " +
           name_of(log[i].kind) + ", " + number(log[i].size) + " bytes" +
           (log[i].index > core.durable_index() ? ", not durable" : "") +
           (log[i].index > core.commit() ? ", not committed" : "") + "\n";
  }
}

void describe_progress(const raft::Core& core, std::string& out) {
  for (const auto& [peer, progress] : core.progress()) {
    out += "  peer " + number(peer.value) + " " +
           (progress.state == raft::Progress::State::probe ? "probed" : "pipelined") + ", match " +
           number(progress.match.value) + ", next " + number(progress.next.value) + ", in flight " +
           number(progress.inflight.size()) + (progress.is_alive() ? "" : ", silent") + "\n";
  }
}

void describe_state(const log::LogState& state, std::size_t lines_max, std::string& out) {
  out += "  applied " + number(state.applied().value) + ", next transaction " +
         number(state.next_id().value) + ", digest " + first_digits(state.digest()) + "\n";
  out += "  sessions " + number(state.sessions().size()) + "\n";
  for (const SessionId& id : state.sessions().newest(lines_max)) {
    const log::Session* session = state.sessions().find(id);
    out += "    session " + first_digits(id.high) + "… up to #" + number(session->last().value) + "\n";
  }
  out += "  lock keys " + number(state.locks().size()) + ", all changes from " +
         number(state.locks().floor().value) + " on are known\n";
  for (const auto& [key, id] : state.locks().newest(lines_max)) {
    out += "    key " + first_digits(key.high) + "… changed by " + number(id.value) + "\n";
  }
}

void describe_locks_in_flight(const log::LockOverlay& locks, std::size_t lines_max, std::string& out) {
  if (locks.size() == 0) return;
  out += "  lock keys in flight " + number(locks.size()) + "\n";
  for (const auto& [key, change] : locks.newest(lines_max)) {
    out += "    key " + first_digits(key.high) + "… to be changed by " + number(change.id.value) +
           " in entry " + number(change.index.value) + "\n";
  }
}

void describe_cluster(const cluster::ClusterState& state, std::size_t lines_max, std::string& out) {
  if (state.partitions() != 0) out += "  partitions " + number(state.partitions()) + "\n";
  for (const auto& [name, readers] : state.groups()) {
    if (lines_max-- == 0) {
      out += "  ...\n";
      return;
    }
    out += "  readers " + name + ": " + number(readers.members().size()) + " members, " +
           number(readers.waiting()) + " partitions handed over\n";
    for (std::size_t i = 0; i < std::min(readers.shares().size(), kSharesMax); ++i) {
      const cluster::ReaderGroup::Share& share = readers.shares()[i];
      const auto name_of = [](const MemberId& member) {
        return member == MemberId() ? std::string("nobody") : first_digits(member.high) + "…";
      };
      out += "    g" + number(i + 1) + " next " + number(share.next.value) + ", epoch " +
             number(share.epoch.value) + ", owner " + name_of(share.owner) +
             (share.heir == MemberId() ? "" : ", then " + name_of(share.heir)) + "\n";
    }
    if (readers.shares().size() > kSharesMax) out += "    ...\n";
  }
}

void describe_history(const Group& group, const segments::Archive& archive, std::string& out) {
  const segments::Position end = archive.reach(group.id());
  if (const segments::Summary* oldest = archive.segment(group.id(), 0)) {
    out += "  history " + span_of(oldest->begin.entry.index.value + 1, end.entry.index.value) +
           ", transactions from " + number(oldest->begin.next_id.value) + " to before " +
           number(end.next_id.value) + "\n";
  }
  if (const Index base = group.core().base().index; end.entry.index < base)
    out += "  lacks " + span_of(end.entry.index.value + 1, base.value) + " before its log\n";
  for (const segments::Damage& damage : archive.damages(group.id())) {
    out += "  " + text_of(damage.file) + ": " + name_of(damage.problem);
    out += damage.last == Index() ? "\n" : ", " + span_of(damage.first.value, damage.last.value) + "\n";
  }
  for (const segments::Summary& snapshot : archive.files(group.id(), segments::FileKind::snapshot))
    out += "  snapshot at " + number(snapshot.end.entry.index.value) + "\n";
  if (const auto& catch_up = group.catching_up()) {
    const auto question = catch_up->question();
    out += "  catches up: " + (question ? Body{}(*question) : "waits for its disk") + "\n";
  }
  if (group.mends()) out += "  mends a segment\n";
}

void describe_group(const Group& group, const segments::Archive& archive, io::Instant now,
                    std::size_t lines_max, std::string& out) {
  const raft::Core& core = group.core();
  out += "group " + number(group.id().value) + ": " + name_of(core.role()) + ", term " +
         number(core.term().value) + ", vote " +
         (core.vote().value == 0 ? "none" : number(core.vote().value)) +
         (core.hard_state_durable() ? "" : " (not durable)") + ", leader " +
         (core.leader().value == 0 ? "unknown" : number(core.leader().value)) +
         (core.in_contact() ? "" : ", no contact") + (group.replayed() ? "" : ", replaying") + "\n";
  out += "  timers: election " + in_time(group.timer(raft::Timer::election), now) + ", contact " +
         in_time(group.timer(raft::Timer::contact), now) + ", heartbeat " +
         in_time(group.timer(raft::Timer::heartbeat), now) + ", quorum " +
         in_time(group.timer(raft::Timer::quorum), now) + "\n";
  describe_log(core, lines_max, out);
  describe_history(group, archive, out);
  describe_progress(core, out);
  out += "  waiting: " + number(group.queued()) + " calls in the queue, " + number(group.held()) +
         " messages for durability\n";
  describe_state(group.state(), lines_max, out);
  describe_locks_in_flight(group.locks_in_flight(), lines_max, out);
  if (group.coordinator()) describe_cluster(group.coordinator()->state(), lines_max, out);
  if (group.failure()) out += "  failed: " + group.failure()->why + "\n";
}

}  // namespace

const char* name_of(EntryKind kind) {
  switch (kind) {
    case EntryKind::empty: return "empty";
    case EntryKind::transactions: return "transactions";
    case EntryKind::configuration: return "configuration";
    case EntryKind::cluster: return "cluster";
  }
  return "unknown";
}

std::string describe(const PeerMessage& message) {
  const std::string text = std::visit(Body{message.term}, message.body);
  return text.empty() ? text : in_group(message.group) + text;
}

std::string describe(const ClientCall& call) { return std::visit(Call{}, call); }
std::string describe(const ClientReply& reply) { return std::visit(Answer{}, reply); }

std::string describe(const Node& node, io::Instant now, std::size_t lines_max) {
  const StatusResult status = node.status();
  std::string out =
      "node " + number(node.stamp().node.value) + ", life " + number(node.stamp().incarnation.value) + ": " +
      (node.halted()  ? "halted"
       : node.ready() ? "serving"
                      : "recovering") +
      ", disk " + status.disk + ", journal durable up to " + number(status.durable.value) + "\n";
  for (const GroupStatus& each : status.groups) {
    if (const Group* group = node.group(each.group))
      describe_group(*group, *node.archive(), now, lines_max, out);
  }
  return out;
}

}  // namespace reel::node
