#include "io/wire/limits.h"

namespace reel::wire {
namespace {

Verdict refuse(const char* why) { return std::unexpected(why); }

Verdict check_entry(const Entry& entry) {
  const EntryIdentity& identity = entry.identity;
  if (identity.kind > kEntryKindMax) return refuse("entry is of an unknown kind");
  if (identity.size > kEntryBytesMax) return refuse("entry is larger than allowed");
  if (identity.size != entry.payload.size()) return refuse("entry has not the size that its identity says");
  return {};
}

// Each behind the one before it, in index and not before it in term; none of a term above `term`.
template <class Ids, class IdOf>
Verdict check_order(const Ids& ids, Term term, const IdOf& id_of) {
  EntryId last;
  for (const auto& one : ids) {
    const EntryId id = id_of(one);
    if (id.index <= last.index) return refuse("entries of a message are out of order");
    if (id.index.value > kCounterMax) return refuse("entry has an impossible index");
    if (id.term < last.term) return refuse("terms of a message fall");
    if (id.term > term) return refuse("entry has a term above its sender's");
    last = id;
  }
  return {};
}

Verdict check_body(const AppendRequest& request, Term term) {
  if (request.entries.size() > kAppendEntriesMax) return refuse("append request has too many entries");
  if (request.previous.index.value > kCounterMax) return refuse("append request has an impossible index");
  EntryId last = request.previous;
  std::uint64_t bytes = 0;
  for (const Entry& entry : request.entries) {
    const EntryIdentity& identity = entry.identity;
    if (identity.index != last.index + 1) return refuse("entries of an append request have gaps");
    if (identity.term < last.term) return refuse("terms of an append request fall");
    if (const Verdict verdict = check_entry(entry); !verdict) return verdict;
    bytes += identity.size;
    last = identity.id();
  }
  if (bytes > kAppendBytesMax) return refuse("append request is larger than allowed");
  if (!request.entries.empty() && last.term > term) return refuse("entry has a term above its sender's");
  return {};
}

Verdict check_body(const VoteRequest& request, Term term) {
  if (request.questions.size() > kQuestionsMax) return refuse("vote request has too many questions");
  if (request.pre && !request.questions.empty()) return refuse("nothing is asked with a pre-vote");
  return check_order(request.questions, term, [](EntryId id) { return id; });
}
Verdict check_body(const VoteReply& reply, Term) {
  if (reply.answers.size() > kQuestionsMax) return refuse("vote reply has too many answers");
  if (reply.pre && !reply.answers.empty()) return refuse("nothing is answered with a pre-vote");
  return check_order(reply.answers, reply.asked, [](const Answer& answer) { return answer.entry; });
}
Verdict check_body(const AppendReply&, Term) { return {}; }
Verdict check_body(const TimeoutNow&, Term) { return {}; }
Verdict check_body(const TermRequest&, Term) { return {}; }
Verdict check_body(const TermReply&, Term) { return {}; }
Verdict check_body(const SnapshotOffer& offer, Term term) {
  if (offer.last.index.value == 0 || offer.last.index.value > kCounterMax)
    return refuse("snapshot has an impossible index");
  if (offer.last.term > term) return refuse("snapshot has a term above its sender's");
  return {};
}
Verdict check_body(const LowWaterNotice& notice, Term) {
  if (notice.next == TxnId() || notice.next.value > kCounterMax)
    return refuse("an impossible low-water mark");
  return {};
}
Verdict check_body(const Reminder& reminder, Term term) {
  if (reminder.entry.index.value > kCounterMax || reminder.entry.term > term)
    return refuse("a reminder of an entry that its sender cannot have");
  return {};
}
Verdict check_body(const ArchiveRequest& request, Term) {
  if (request.index.value > kCounterMax) return refuse("archive request has an impossible index");
  if (!request.snapshot && request.block > 0) return refuse("history is asked for by entries");
  return {};
}
Verdict check_body(const ArchiveReply& reply, Term) {
  if (reply.index.value > kCounterMax) return refuse("archive reply has an impossible index");
  if (reply.head && (!reply.snapshot || reply.block > 0))
    return refuse("only a snapshot's first block has a head");
  if (reply.head && reply.head->configuration.size() > kSnapshotConfigurationBytesMax)
    return refuse("snapshot has too large a configuration");
  if (reply.head && reply.head->term_ends.size() > kTermEndsMax)
    return refuse("snapshot has too many ends of terms");
  if (reply.blocks.size() > kArchiveBlocksMax) return refuse("archive reply has too many blocks");
  std::uint64_t bytes = 0;
  for (const Bytes& block : reply.blocks) {
    if (block.size() > kArchiveBlockBytesMax) return refuse("archive reply has too large a block");
    bytes += block.size();
  }
  if (bytes > kAppendBytesMax) return refuse("archive reply is larger than allowed");
  return {};
}
Verdict check_body(const FetchRequest& request, Term term) {
  if (request.wanted.size() > kQuestionsMax) return refuse("fetch asks for too many entries");
  return check_order(request.wanted, term, [](EntryId id) { return id; });
}
Verdict check_body(const FetchReply& reply, Term) {
  if (reply.entries.size() > kQuestionsMax) return refuse("fetch brings too many entries");
  std::uint64_t bytes = 0;
  for (const Entry& entry : reply.entries) {
    if (const Verdict verdict = check_entry(entry); !verdict) return verdict;
    bytes += entry.identity.size;
  }
  if (bytes > kAppendBytesMax) return refuse("fetch brings more than allowed");
  return check_order(reply.entries, Term(kCounterMax),
                     [](const Entry& entry) { return entry.identity.id(); });
}

Verdict check_call(const AppendCall& call) {
  if (call.count > kAppendCallCountMax) return refuse("append has too many transactions");
  if (call.block.size() > kAppendCallBytesMax) return refuse("append is larger than allowed");
  if (call.first.value > kCounterMax) return refuse("append has an impossible sequence");
  return {};
}

Verdict check_call(const FeedCall& call) {
  if (call.bytes_max > kFeedCallBytesMax) return refuse("feed asks for more than allowed");
  if (call.wait.ns < 0) return refuse("feed has a negative wait");
  if (call.entry && (call.from_time != 0 || !call.filter.empty()))
    return refuse("feed by entry has a time or a filter");
  if ((call.filter.header_value & ~call.filter.header_mask) != 0) {
    return refuse("filter's header value has bits outside of its mask");
  }
  return {};
}

Verdict check_call(const HighWaterCall&) { return {}; }
Verdict check_call(const StatusCall&) { return {}; }

Verdict check_call(const ResolveCall& call) {
  if (call.sequence.value > kCounterMax) return refuse("resolve has an impossible sequence");
  return {};
}

Verdict check_call(const TransactionCall&) { return {}; }
Verdict check_call(const CreatePartitionsCall&) { return {}; }

// Which names are legal is for the receiver to say; here it is only short.
Verdict check_name(const std::string& name) {
  if (name.size() > kReaderGroupNameBytesMax) return refuse("name of a reader group is longer than allowed");
  return {};
}
Verdict check_call(const ReaderGroupCall& call) {
  if (call.patience.ns < 0) return refuse("member has a negative patience");
  if (call.progress.size() > kReaderProgressMax) return refuse("report is about too many partitions");
  for (const ReaderProgress& progress : call.progress) {
    if (progress.next.value > kCounterMax) return refuse("report has an impossible position");
  }
  return check_name(call.name);
}
Verdict check_call(const ReaderGroupsCall& call) { return check_name(call.name); }
Verdict check_call(const RemoveReaderGroupCall& call) { return check_name(call.name); }
Verdict check_call(const TransferCall&) { return {}; }
Verdict check_call(const RetentionCall& call) {
  if (!call.limits) return {};
  if (call.limits->age_max.ns < 0) return refuse("history is limited to a negative age");
  if (call.limits->before > TxnId() && call.group == GroupId())
    return refuse("history of all partitions is limited by a transaction of one");
  return {};
}

Verdict check_call(const RestoreCall& call) {
  if (call.entries.size() > kRestoreCallEntriesMax) return refuse("restore has too many entries");
  std::uint64_t bytes = 0;
  for (const Bytes& entry : call.entries) bytes += entry.size();
  if (bytes > kRestoreCallBytesMax) return refuse("restore is larger than allowed");
  return {};
}

Verdict check_call(const MarkForcedCall&) { return {}; }
Verdict check_call(const QueryCall& call) {
  if (call.question.size() > kQueryBytesMax) return refuse("question is larger than allowed");
  return {};
}

Verdict check_call(const PauseCommitsCall& call) {
  if (call.length.ns < 0) return refuse("pause of a negative length");
  return {};
}

Verdict check_reply(const CallError& error) {
  if (error.code < ErrorCode::not_leader || error.code > kErrorCodeMax) return refuse("unknown error code");
  return {};
}

Verdict check_reply(const AppendResult& result) {
  // Each is about another sequence of the call.
  if (result.runs.size() + result.refusals.size() > kAppendCallCountMax) {
    return refuse("append result has too many outcomes");
  }
  for (const Refusal& refusal : result.refusals) {
    if (refusal.code < RefusalCode::conflict || refusal.code > RefusalCode::burned) {
      return refuse("unknown refusal code");
    }
    if (refusal.lock >= kTransactionLocksMax) return refuse("refusal names an impossible lock");
  }
  return {};
}

Verdict check_reply(const ResolveResult& result) {
  if (result.committed && result.committed->count != 1) {
    return refuse("resolve result is not about one sequence");
  }
  if (result.committed && result.undecided) return refuse("resolve result contradicts itself");
  return {};
}

Verdict check_matches(const FeedResult& result) {
  if (!result.entries.empty() || result.next_entry != Index())
    return refuse("feed result has both entries and matches");
  if (result.matches.size() > kFeedMatchesMax) return refuse("feed result has too many matches");
  std::uint64_t bytes = 0;
  std::optional<TxnId> last;
  for (const CommittedRecord& match : result.matches) {
    if ((last && match.id <= *last) || match.id >= *result.next) {
      return refuse("matches of a feed are not in order below its next");
    }
    last = match.id;
    bytes += match.record.size();
  }
  if (bytes > kFeedResultBytesMax) return refuse("feed result is larger than allowed");
  return {};
}

Verdict check_reply(const FeedResult& result) {
  if (result.entries.size() > kFeedEntriesMax) return refuse("feed result has too many entries");
  std::uint64_t bytes = 0;
  for (const Bytes& entry : result.entries) {
    if (entry.size() > kEntryBytesMax) return refuse("entry of a feed is larger than allowed");
    bytes += entry.size();
  }
  if (bytes > kFeedResultBytesMax) return refuse("feed result is larger than allowed");
  if (result.next) return check_matches(result);
  if (!result.matches.empty()) return refuse("feed result has matches and no place to go on from");
  return {};
}

Verdict check_reply(const TransactionResult& result) {
  if (result.transaction && result.transaction->record.size() > kEntryBytesMax) {
    return refuse("record is larger than allowed");
  }
  return {};
}

Verdict check_reply(const HighWaterResult&) { return {}; }
Verdict check_reply(const PartitionsResult&) { return {}; }
Verdict check_reply(const TransferResult&) { return {}; }
Verdict check_reply(const PauseCommitsResult& result) {
  if (result.left.ns < 0) return refuse("pause of a negative length");
  return {};
}
Verdict check_reply(const QueryResult& result) {
  if (result.answer.size() > kQueryAnswerBytesMax) return refuse("answer is larger than allowed");
  return {};
}
Verdict check_reply(const RetentionResult& result) {
  if (result.partitions.size() > kGroupsMax) return refuse("retention of too many partitions");
  for (const PartitionRetention& partition : result.partitions) {
    if (partition.limits.age_max.ns < 0) return refuse("history is limited to a negative age");
    if (partition.kept_for.size() > kTextBytesMax) return refuse("text is longer than allowed");
  }
  return {};
}

Verdict check_reply(const ReaderGroupResult& result) {
  if (result.shares.size() > kGroupsMax) return refuse("member has too many partitions");
  return {};
}

Verdict check_reply(const ReaderGroupsResult& result) {
  if (result.groups.size() > kReaderGroupsMax) return refuse("too many reader groups");
  for (const ReaderGroupStatus& group : result.groups) {
    if (const Verdict name = check_name(group.name); !name) return name;
    if (group.members.size() > kReaderGroupMembersMax) return refuse("reader group has too many members");
    if (group.positions.size() > kGroupsMax) return refuse("reader group has too many partitions");
  }
  return {};
}

Verdict check_reply(const StatusResult& result) {
  if (result.groups.size() > kGroupsMax) return refuse("status has too many groups");
  for (const GroupStatus& group : result.groups) {
    if (group.role > Role::leader) return refuse("unknown role");
    if (group.peers.size() > kPeerStatusesMax) return refuse("status of a group has too many peers");
    if (group.kept_for.size() > kTextBytesMax) return refuse("text is longer than allowed");
  }
  if (result.findings.size() > kFindingsMax) return refuse("status has too many findings");
  return {};
}

}  // namespace

Verdict check(const PeerMessage& message) {
  if (message.wall.ns < 0 || message.wall.ns > kWallMax.ns) return refuse("message tells an impossible time");
  return std::visit([&](const auto& body) { return check_body(body, message.term); }, message.body);
}

Verdict check(const ClientCall& call) {
  return std::visit([](const auto& body) { return check_call(body); }, call);
}

Verdict check(const ClientReply& reply) {
  return std::visit([](const auto& body) { return check_reply(body); }, reply);
}

}  // namespace reel::wire
