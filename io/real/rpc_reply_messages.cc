// What clients are answered.
#include <variant>

#include "io/ports/checksum.h"
#include "io/real/rpc_messages.h"
#include "io/real/rpc_parts.h"
#include "io/wire/codec.h"
#include "io/wire/limits.h"

namespace reel::real {
capnp::MessageSize size_hint(const ClientReply& reply) {
  std::uint64_t words = 32;
  if (const auto* found = std::get_if<TransactionResult>(&reply); found != nullptr && found->transaction) {
    words += 8 + found->transaction->record.size() / sizeof(capnp::word);
  }
  if (const auto* append = std::get_if<AppendResult>(&reply)) {
    words += append->runs.size() * 4 + append->refusals.size() * 3;
  }
  if (const auto* feed = std::get_if<FeedResult>(&reply)) {
    for (const Bytes& entry : feed->entries) words += 2 + entry.size() / sizeof(capnp::word);
    for (const CommittedRecord& match : feed->matches) {
      words += 8 + match.record.size() / sizeof(capnp::word);
    }
  }
  if (const auto* answered = std::get_if<QueryResult>(&reply)) {
    words += answered->answer.size() / sizeof(capnp::word);
  }
  if (const auto* status = std::get_if<StatusResult>(&reply)) words += 32 + status->groups.size() * 28;
  if (const auto* retention = std::get_if<RetentionResult>(&reply))
    words += retention->partitions.size() * 12;
  if (const auto* shares = std::get_if<ReaderGroupResult>(&reply)) words += shares->shares.size() * 4;
  if (const auto* groups = std::get_if<ReaderGroupsResult>(&reply)) {
    for (const ReaderGroupStatus& group : groups->groups) {
      words +=
          8 + group.name.size() / sizeof(capnp::word) + group.members.size() * 3 + group.positions.size() * 7;
    }
  }
  return {words, 0};
}

namespace {

void write(schema::CommittedRun::Builder to, const CommittedRun& run) {
  to.setFirst(run.first.value);
  to.setCount(run.count);
  to.setId(run.id.value);
  to.setTime(run.time);
}

CommittedRun read(schema::CommittedRun::Reader from) {
  return {Sequence(from.getFirst()), from.getCount(), TxnId(from.getId()), from.getTime()};
}

void write(schema::Transaction::Builder to, const CommittedRecord& transaction) {
  to.setId(transaction.id.value);
  to.setTime(transaction.time);
  to.setSessionHigh(transaction.session.high);
  to.setSessionLow(transaction.session.low);
  to.setSequence(transaction.sequence.value);
  to.setRecord(data_of(transaction.record));
}

CommittedRecord read(schema::Transaction::Reader from, const FrameMemory& memory) {
  CommittedRecord transaction;
  transaction.id = TxnId(from.getId());
  transaction.time = from.getTime();
  transaction.session = {from.getSessionHigh(), from.getSessionLow()};
  transaction.sequence = Sequence(from.getSequence());
  transaction.record = memory.share(from.getRecord());
  return transaction;
}

void write(schema::Refusal::Builder to, const Refusal& refusal) {
  to.setSequence(refusal.sequence.value);
  to.setReason(static_cast<schema::Refusal::Reason>(refusal.code));
  to.setLock(refusal.lock);
  to.setId(refusal.id.value);
}

std::expected<Refusal, std::string> read(schema::Refusal::Reader from) {
  // Before it becomes a byte: wire::check would find 257 to be 1.
  const auto reason = static_cast<std::uint16_t>(from.getReason());
  if (reason > static_cast<std::uint16_t>(RefusalCode::burned)) return refuse("unknown refusal code");
  return Refusal{Sequence(from.getSequence()), static_cast<RefusalCode>(reason), from.getLock(),
                 TxnId(from.getId())};
}

}  // namespace

void write(schema::AppendResult::Builder to, const ClientReply& reply) {
  if (const auto* error = std::get_if<CallError>(&reply)) return write(to.initError(), *error);
  const auto* result = std::get_if<AppendResult>(&reply);
  REEL_CHECK(result != nullptr);
  auto runs = to.initCommitted(static_cast<unsigned>(result->runs.size()));
  for (unsigned i = 0; i < runs.size(); ++i) write(runs[i], result->runs[i]);
  if (result->refusals.empty()) return;
  auto refusals = to.initRefusals(static_cast<unsigned>(result->refusals.size()));
  for (unsigned i = 0; i < refusals.size(); ++i) write(refusals[i], result->refusals[i]);
}

void write(schema::ResolveResult::Builder to, const ClientReply& reply) {
  if (const auto* error = std::get_if<CallError>(&reply)) return write(to.initError(), *error);
  const auto* result = std::get_if<ResolveResult>(&reply);
  REEL_CHECK(result != nullptr);
  switch (result->outcome()) {
    case ResolveOutcome::committed: return write(to.initCommitted(), *result->committed);
    case ResolveOutcome::burned: return to.setBurned();
    case ResolveOutcome::undecided: return to.setUndecided();
  }
}

void write(schema::TransactionResult::Builder to, const ClientReply& reply) {
  if (const auto* error = std::get_if<CallError>(&reply)) return write(to.initError(), *error);
  const auto* result = std::get_if<TransactionResult>(&reply);
  REEL_CHECK(result != nullptr);
  to.setHighWater(result->high_water.value);
  to.setChecksum(wire::checksum_of(*result));
  if (result->transaction) {
    write(to.initTransaction(), *result->transaction);
  } else {
    to.setAbsent();
  }
}

namespace {

void write(schema::MatchBatch::Builder to, const FeedResult& result) {
  to.setHighWater(result.high_water.value);
  to.setNext(result.next->value);
  to.setChecksum(wire::checksum_of(result));
  auto matches = to.initMatches(static_cast<unsigned>(result.matches.size()));
  for (unsigned i = 0; i < matches.size(); ++i) write(matches[i], result.matches[i]);
}

}  // namespace

void write(schema::FeedResult::Builder to, const ClientReply& reply) {
  if (const auto* error = std::get_if<CallError>(&reply)) return write(to.initError(), *error);
  const auto* result = std::get_if<FeedResult>(&reply);
  REEL_CHECK(result != nullptr);
  if (result->next) return write(to.initMatches(), *result);
  auto batch = to.initEntries();
  batch.setHighWater(result->high_water.value);
  batch.setNextEntry(result->next_entry.value);
  batch.setChecksum(wire::checksum_of(*result));
  auto entries = batch.initEntries(static_cast<unsigned>(result->entries.size()));
  for (unsigned i = 0; i < entries.size(); ++i) entries.set(i, data_of(result->entries[i]));
}

void write(schema::QueryResult::Builder to, const ClientReply& reply) {
  if (const auto* error = std::get_if<CallError>(&reply)) return write(to.initError(), *error);
  const auto* result = std::get_if<QueryResult>(&reply);
  REEL_CHECK(result != nullptr);
  to.setAnswer(data_of(result->answer));
  to.setApplied(result->applied.value);
  to.setChecksum(wire::checksum_of(*result));
}

void write(schema::HighWaterResult::Builder to, const ClientReply& reply) {
  if (const auto* error = std::get_if<CallError>(&reply)) return write(to.initError(), *error);
  const auto* result = std::get_if<HighWaterResult>(&reply);
  REEL_CHECK(result != nullptr);
  to.setHighWater(result->high_water.value);
  to.setApplied(result->applied.value);
  to.setBaseIndex(result->base_index.value);
}

namespace {

void write(schema::Status::Group::Builder to, const GroupStatus& group) {
  to.setGroup(group.group.value);
  to.setRole(static_cast<schema::Role>(group.role));
  to.setTerm(group.term.value);
  to.setLeader(group.leader.value);
  to.setFirstIndex(group.first.value);
  to.setLastIndex(group.last.value);
  to.setCommitIndex(group.commit.value);
  to.setAppliedIndex(group.applied.value);
  to.setHighWater(group.high_water.value);
  to.setSessions(group.sessions);
  to.setFirstKept(group.first_kept.value);
  to.setHistoryBytes(group.history_bytes);
  if (!group.kept_for.empty()) to.setKeptFor(text_of(group.kept_for));
  to.setBaseIndex(group.base_index.value);
  to.setLostIndex(group.lost.value);
  auto peers = to.initPeers(static_cast<unsigned>(group.peers.size()));
  for (unsigned i = 0; i < peers.size(); ++i) {
    peers[i].setNode(group.peers[i].node.value);
    peers[i].setMatchIndex(group.peers[i].match.value);
    peers[i].setConnected(group.peers[i].connected);
  }
}

std::expected<GroupStatus, std::string> read(schema::Status::Group::Reader from) {
  GroupStatus group;
  group.group = GroupId(from.getGroup());
  const auto role = static_cast<std::uint16_t>(from.getRole());
  if (role > static_cast<std::uint16_t>(Role::leader)) return refuse("unknown role");
  group.role = static_cast<Role>(role);
  group.term = Term(from.getTerm());
  group.leader = NodeId(from.getLeader());
  group.first = Index(from.getFirstIndex());
  group.last = Index(from.getLastIndex());
  group.commit = Index(from.getCommitIndex());
  group.applied = Index(from.getAppliedIndex());
  group.high_water = TxnId(from.getHighWater());
  group.sessions = from.getSessions();
  group.first_kept = TxnId(from.getFirstKept());
  group.history_bytes = from.getHistoryBytes();
  group.kept_for = string_of(from.getKeptFor());
  group.base_index = Index(from.getBaseIndex());
  group.lost = Index(from.getLostIndex());
  const auto peers = from.getPeers();
  if (peers.size() > wire::kPeerStatusesMax) return refuse("status of a group has too many peers");
  for (const auto peer : peers) {
    PeerStatus status;
    status.node = NodeId(peer.getNode());
    status.match = Index(peer.getMatchIndex());
    status.connected = peer.getConnected();
    group.peers.push_back(status);
  }
  return group;
}

void write_health(schema::Status::Builder to, const NodeHealth& health) {
  to.setDiskCondition(static_cast<schema::Status::DiskCondition>(health.disk));
  to.setDiskWaitMedian(static_cast<std::uint64_t>(health.waits.median.ns));
  to.setDiskWaitP999(static_cast<std::uint64_t>(health.waits.p999.ns));
  to.setLastStop(text_of(health.last_stop.why));
  to.setLastStopAt(health.last_stop.at_s);
  to.setClockAhead(health.clock_ahead.ns);
}

// What a later version calls a disk is unknown here.
NodeHealth read_health(schema::Status::Reader from) {
  NodeHealth health;
  const auto disk = static_cast<std::uint16_t>(from.getDiskCondition());
  if (disk <= static_cast<std::uint16_t>(kDiskConditionMax)) health.disk = static_cast<DiskCondition>(disk);
  health.waits.median.ns = duration_of(from.getDiskWaitMedian()).ns;
  health.waits.p999.ns = duration_of(from.getDiskWaitP999()).ns;
  health.last_stop = {string_of(from.getLastStop()), from.getLastStopAt()};
  health.clock_ahead.ns = from.getClockAhead();
  return health;
}

}  // namespace

void write(schema::StatusResult::Builder to, const ClientReply& reply) {
  if (const auto* error = std::get_if<CallError>(&reply)) return write(to.initError(), *error);
  const auto* result = std::get_if<StatusResult>(&reply);
  REEL_CHECK(result != nullptr);
  auto out = to.initStatus();
  out.setNode(result->node.value);
  out.setCluster(result->cluster);
  out.setIncarnation(result->incarnation.value);
  out.setVersion(text_of(result->version));
  out.setReady(result->ready);
  out.setDisk(text_of(result->disk));
  out.setJournalBytes(result->journal_bytes);
  out.setJournalFiles(result->journal_files);
  out.setSyncs(result->syncs);
  out.setDurableLsn(result->durable.value);
  out.setDamaged(result->damaged);
  out.setVerifiedBytes(result->verified_bytes);
  out.setVerifiedRounds(result->verified_rounds);
  out.setForcedAt(result->forced_at_s);
  write_health(out, result->health);
  auto groups = out.initGroups(static_cast<unsigned>(result->groups.size()));
  for (unsigned i = 0; i < groups.size(); ++i) write(groups[i], result->groups[i]);
  auto findings = out.initFindings(static_cast<unsigned>(result->findings.size()));
  for (unsigned i = 0; i < findings.size(); ++i) {
    const DiskFinding& finding = result->findings[i];
    findings[i].setWhat(text_of(finding.what));
    findings[i].setFile(text_of(finding.file));
    findings[i].setOffset(finding.offset);
    findings[i].setFoundAt(finding.found_at_s);
    findings[i].setHealed(finding.healed);
  }
}

void write(schema::PartitionsResult::Builder to, const ClientReply& reply) {
  if (const auto* error = std::get_if<CallError>(&reply)) return write(to.initError(), *error);
  const auto* result = std::get_if<PartitionsResult>(&reply);
  REEL_CHECK(result != nullptr);
  to.setTotal(result->total);
}

void write(schema::RetentionResult::Builder to, const ClientReply& reply) {
  if (const auto* error = std::get_if<CallError>(&reply)) return write(to.initError(), *error);
  const auto* result = std::get_if<RetentionResult>(&reply);
  REEL_CHECK(result != nullptr);
  auto partitions = to.initPartitions(static_cast<unsigned>(result->partitions.size()));
  for (unsigned i = 0; i < partitions.size(); ++i) {
    const PartitionRetention& from = result->partitions[i];
    partitions[i].setPartition(partition_of(from.group));
    write(partitions[i].initLimits(), from.limits);
    partitions[i].setLowWater(from.low_water.value);
    if (!from.kept_for.empty()) partitions[i].setKeptFor(text_of(from.kept_for));
  }
}

void write(schema::ReaderGroupResult::Builder to, const ClientReply& reply) {
  if (const auto* error = std::get_if<CallError>(&reply)) return write(to.initError(), *error);
  const auto* result = std::get_if<ReaderGroupResult>(&reply);
  REEL_CHECK(result != nullptr);
  auto out = to.initAssignment();
  out.setMembers(result->members);
  out.setPartitions(result->partitions);
  auto shares = out.initShares(static_cast<unsigned>(result->shares.size()));
  for (unsigned i = 0; i < shares.size(); ++i) {
    shares[i].setPartition(partition_of(result->shares[i].group));
    shares[i].setEpoch(result->shares[i].epoch.value);
    shares[i].setNext(result->shares[i].next.value);
    shares[i].setRevoked(result->shares[i].revoked);
  }
  out.setChecksum(wire::checksum_of(*result));
}

namespace {

void write(schema::ReaderGroupsResult::Group::Builder to, const ReaderGroupStatus& group) {
  to.setName(capnp::Text::Reader(group.name.c_str(), group.name.size()));
  auto members = to.initMembers(static_cast<unsigned>(group.members.size()));
  for (unsigned i = 0; i < members.size(); ++i) {
    members[i].setHigh(group.members[i].member.high);
    members[i].setLow(group.members[i].member.low);
    members[i].setPatienceNs(static_cast<std::uint64_t>(group.members[i].patience.ns));
  }
  auto positions = to.initPositions(static_cast<unsigned>(group.positions.size()));
  for (unsigned i = 0; i < positions.size(); ++i) {
    const ReaderPosition& position = group.positions[i];
    positions[i].setPartition(partition_of(position.group));
    positions[i].setOwnerHigh(position.owner.high);
    positions[i].setOwnerLow(position.owner.low);
    positions[i].setHeirHigh(position.heir.high);
    positions[i].setHeirLow(position.heir.low);
    positions[i].setEpoch(position.epoch.value);
    positions[i].setNext(position.next.value);
  }
}

std::expected<ReaderGroupStatus, std::string> read(schema::ReaderGroupsResult::Group::Reader from) {
  ReaderGroupStatus group;
  if (from.getName().size() > kReaderGroupNameBytesMax) return refuse("name of a reader group is too long");
  group.name = string_of(from.getName());
  if (from.getMembers().size() > kReaderGroupMembersMax) return refuse("reader group has too many members");
  for (const auto member : from.getMembers()) {
    group.members.push_back({{member.getHigh(), member.getLow()}, duration_of(member.getPatienceNs())});
  }
  if (from.getPositions().size() > kGroupsMax) return refuse("reader group has too many partitions");
  for (const auto position : from.getPositions()) {
    group.positions.push_back({group_of(position.getPartition()),
                               {position.getOwnerHigh(), position.getOwnerLow()},
                               {position.getHeirHigh(), position.getHeirLow()},
                               Epoch(position.getEpoch()),
                               TxnId(position.getNext())});
  }
  return group;
}

}  // namespace

void write(schema::ReaderGroupsResult::Builder to, const ClientReply& reply) {
  if (const auto* error = std::get_if<CallError>(&reply)) return write(to.initError(), *error);
  const auto* result = std::get_if<ReaderGroupsResult>(&reply);
  REEL_CHECK(result != nullptr);
  auto groups = to.initGroups(static_cast<unsigned>(result->groups.size()));
  for (unsigned i = 0; i < groups.size(); ++i) write(groups[i], result->groups[i]);
}

namespace {

ReadReply checked(ClientReply reply) {
  if (auto verdict = wire::check(reply); !verdict) return std::unexpected(verdict.error());
  return reply;
}

}  // namespace

ReadReply read(schema::AppendResult::Reader from) {
  if (from.isError()) return read(from.getError());
  if (!from.isCommitted()) return refuse("unknown answer to an append");
  const auto runs = from.getCommitted();
  const auto refusals = from.getRefusals();
  if (std::uint64_t{runs.size()} + refusals.size() > kAppendCallCountMax) {
    return refuse("append result has too many outcomes");
  }
  AppendResult result;
  result.runs.reserve(runs.size());
  for (const auto run : runs) result.runs.push_back(read(run));
  result.refusals.reserve(refusals.size());
  for (const auto refusal : refusals) {
    auto value = read(refusal);
    if (!value) return std::unexpected(value.error());
    result.refusals.push_back(*value);
  }
  return checked(std::move(result));
}

ReadReply read(schema::ResolveResult::Reader from) {
  if (from.isError()) return read(from.getError());
  ResolveResult result;
  if (from.isCommitted()) {
    result.committed = read(from.getCommitted());
  } else if (from.isUndecided()) {
    result.undecided = true;
  } else if (!from.isBurned()) {
    return refuse("unknown answer to a resolve");
  }
  return checked(result);
}

ReadReply read(schema::TransactionResult::Reader from, const FrameMemory& memory) {
  if (from.isError()) return read(from.getError());
  TransactionResult result;
  result.high_water = TxnId(from.getHighWater());
  if (from.isTransaction()) {
    if (from.getTransaction().getRecord().size() > kEntryBytesMax) {
      return refuse("record is larger than allowed");
    }
    result.transaction = read(from.getTransaction(), memory);
  } else if (!from.isAbsent()) {
    return refuse("unknown answer to a look for a transaction");
  }
  if (wire::checksum_of(result) != from.getChecksum()) {
    return refuse("transaction differs from its checksum");
  }
  return checked(std::move(result));
}

namespace {

ReadReply read(schema::MatchBatch::Reader from, const FrameMemory& memory) {
  const auto matches = from.getMatches();
  if (matches.size() > kFeedMatchesMax) return refuse("feed result has too many matches");
  FeedResult result;
  result.high_water = TxnId(from.getHighWater());
  result.next = TxnId(from.getNext());
  result.matches.reserve(matches.size());
  std::uint64_t bytes = 0;
  for (const auto match : matches) {
    bytes += match.getRecord().size();
    if (bytes > wire::kFeedResultBytesMax) return refuse("feed result is larger than allowed");
    result.matches.push_back(read(match, memory));
  }
  if (wire::checksum_of(result) != from.getChecksum()) {
    return refuse("feed result differs from its checksum");
  }
  return checked(std::move(result));
}

}  // namespace

ReadReply read(schema::FeedResult::Reader from, const FrameMemory& memory) {
  if (from.isError()) return read(from.getError());
  if (from.isMatches()) return read(from.getMatches(), memory);
  if (!from.isEntries()) return refuse("unknown answer to a feed");
  const auto batch = from.getEntries();
  const auto entries = batch.getEntries();
  if (entries.size() > kFeedEntriesMax) return refuse("feed result has too many entries");
  FeedResult result;
  result.high_water = TxnId(batch.getHighWater());
  result.next_entry = Index(batch.getNextEntry());
  result.entries.reserve(entries.size());
  std::uint64_t bytes = 0;
  for (const auto entry : entries) {
    bytes += entry.size();
    if (entry.size() > kEntryBytesMax || bytes > wire::kFeedResultBytesMax) {
      return refuse("feed result is larger than allowed");
    }
    result.entries.push_back(memory.share(entry));
  }
  if (wire::checksum_of(result) != batch.getChecksum())
    return refuse("feed result differs from its checksum");
  return result;
}

ReadReply read(schema::QueryResult::Reader from, const FrameMemory& memory) {
  if (from.isError()) return read(from.getError());
  if (!from.isAnswer()) return refuse("unknown answer to a query");
  if (from.getAnswer().size() > kQueryAnswerBytesMax) return refuse("answer is larger than allowed");
  QueryResult result{TxnId(from.getApplied()), memory.share(from.getAnswer())};
  if (wire::checksum_of(result) != from.getChecksum()) return refuse("answer differs from its checksum");
  return checked(std::move(result));
}

ReadReply read(schema::HighWaterResult::Reader from) {
  if (from.isError()) return read(from.getError());
  if (!from.isHighWater()) return refuse("unknown answer to a high-water call");
  return HighWaterResult{TxnId(from.getHighWater()), Index(from.getApplied()), Index(from.getBaseIndex())};
}

ReadReply read(schema::PartitionsResult::Reader from) {
  if (from.isError()) return read(from.getError());
  if (!from.isTotal()) return refuse("unknown answer to the creation of partitions");
  return PartitionsResult{from.getTotal()};
}

ReadReply read(schema::RetentionResult::Reader from) {
  if (from.isError()) return read(from.getError());
  if (!from.isPartitions()) return refuse("unknown answer to a question for retention");
  const auto partitions = from.getPartitions();
  if (partitions.size() > kGroupsMax) return refuse("retention of too many partitions");
  RetentionResult result;
  for (const auto partition : partitions) {
    result.partitions.push_back({group_of(partition.getPartition()), read(partition.getLimits()),
                                 TxnId(partition.getLowWater()), string_of(partition.getKeptFor())});
  }
  return checked(std::move(result));
}

ReadReply read(schema::ReaderGroupResult::Reader from) {
  if (from.isError()) return read(from.getError());
  if (!from.isAssignment()) return refuse("unknown answer to a report");
  const auto assignment = from.getAssignment();
  if (assignment.getShares().size() > kGroupsMax) return refuse("member has too many partitions");
  ReaderGroupResult result;
  result.members = assignment.getMembers();
  result.partitions = assignment.getPartitions();
  result.shares.reserve(assignment.getShares().size());
  for (const auto share : assignment.getShares()) {
    result.shares.push_back({group_of(share.getPartition()), Epoch(share.getEpoch()), TxnId(share.getNext()),
                             share.getRevoked()});
  }
  if (wire::checksum_of(result) != assignment.getChecksum()) {
    return refuse("assignment differs from its checksum");
  }
  return checked(std::move(result));
}

ReadReply read(schema::ReaderGroupsResult::Reader from) {
  if (from.isError()) return read(from.getError());
  if (!from.isGroups()) return refuse("unknown answer to a question for reader groups");
  const auto groups = from.getGroups();
  if (groups.size() > kReaderGroupsMax) return refuse("too many reader groups");
  ReaderGroupsResult result;
  for (const auto group : groups) {
    auto value = read(group);
    if (!value) return std::unexpected(value.error());
    result.groups.push_back(std::move(*value));
  }
  return checked(std::move(result));
}

ReadReply read(schema::StatusResult::Reader from) {
  if (from.isError()) return read(from.getError());
  if (!from.isStatus()) return refuse("unknown answer to a status call");
  const auto status = from.getStatus();
  StatusResult result;
  result.node = NodeId(status.getNode());
  result.cluster = status.getCluster();
  result.incarnation = Incarnation(status.getIncarnation());
  result.version = string_of(status.getVersion());
  result.ready = status.getReady();
  result.disk = string_of(status.getDisk());
  result.journal_bytes = status.getJournalBytes();
  result.journal_files = status.getJournalFiles();
  result.syncs = status.getSyncs();
  result.durable = Lsn(status.getDurableLsn());
  result.damaged = status.getDamaged();
  result.verified_bytes = status.getVerifiedBytes();
  result.verified_rounds = status.getVerifiedRounds();
  result.forced_at_s = status.getForcedAt();
  result.health = read_health(status);
  const auto groups = status.getGroups();
  if (groups.size() > kGroupsMax) return refuse("status has too many groups");
  for (const auto group : groups) {
    auto value = read(group);
    if (!value) return std::unexpected(value.error());
    result.groups.push_back(std::move(*value));
  }
  const auto findings = status.getFindings();
  if (findings.size() > kFindingsMax) return refuse("status has too many findings");
  for (const auto finding : findings) {
    result.findings.push_back({string_of(finding.getWhat()), string_of(finding.getFile()),
                               finding.getOffset(), finding.getFoundAt(), finding.getHealed()});
  }
  return result;
}

}  // namespace reel::real
