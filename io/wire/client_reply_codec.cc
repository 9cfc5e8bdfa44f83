// ClientReply as bytes (frame.h draws the frame). Every layout begins with u8 body, u8 flags, u16 zero.
//
//   reply
//   1 error       u8 code, u64 hint, u64 retry_after in ns, u64 limit, text
//   2 append      u32 count, then runs: u64 first, u32 count, u64 id, u64 time; u32 count, then refusals:
//                 u64 sequence, u8 code, u32 lock, u64 id
//   3 feed        u64 high water, u32 count, then entries: u32 size, u64 XXH3-64; payloads are blobs
//                 flags 1 of a filter: u64 high water, u64 next, u32 count, then transactions: u64 id, u64 time,
//                 u64 session high, u64 session low, u64 sequence, u32 size, u64 XXH3-64; records are blobs
//                 flags 2 by entry: behind high water u64 next entry, not zero
//   4 high water  u64 high water; flags 1: u64 applied; 2: u64 base index; neither is zero
//   5 status      flags 1 ready; u64 node, u64 cluster, u64 incarnation, text version, text disk,
//                 u64 journal bytes, u64 journal files, u64 syncs, u64 durable, u32 count, then groups:
//                 u32 group, u8 role, u64 term, u64 leader, u64 first, u64 last, u64 commit, u64 applied,
//                 u64 high water, u64 sessions, u32 count, then peers:
//                 u64 node, u64 match, u8 flags (1 connected)
//                 flags 2 history: behind them, for each group u64 first_kept, u64 history bytes
//                 flags 4 forced: at the end u32 time in s, not zero
//                 flags 8 findings: behind that u32 count, not zero, then findings: text what, text file, u64 offset,
//                 u32 time in s, u8 flags (1 healed)
//                 flags 16 needs: behind that, for each group text kept_for
//                 flags 32 lost: behind that, for each group u64 index
//                 flags 64 health: behind that u8 disk, u64 median wait in ns, u64 p99.9, text last stop, u32 its time in s;
//                 with 128 added to the first of them, i64 ns that its clock is ahead
//                 flags 128 bases: behind that, for each group u64 index
//   6 resolve     flags 1 committed, then its run, of one sequence; 2 undecided; else burned, then nothing
//   7 transaction flags 1 found; u64 high water; found: a transaction as in feed
//   8 partitions  u32 total
//   9 reader group  u32 members, u32 partitions, u32 count, then shares: u32 group, u64 epoch, u64 next,
//                 u8 flags (1 revoked)
//  10 reader groups  u32 count, then groups: text name, u32 count, then members: u64 high, u64 low, u64 patience in ns;
//                 u32 count, then positions: u32 group, u64 owner high, u64 low, u64 heir high, u64 low, u64 epoch,
//                 u64 next
//  11 transfer    nothing
//  12 retention   u32 count, then partitions: u32 group, u64 bytes_max, u64 age_max in ns (highest bit: once read),
//                 u64 low-water mark
//                 flags 1 more: behind them, for each partition u64 before, text kept_for
//  13 query       u64 applied, u32 size, u64 XXH3-64 of the answer, which is a blob
//  14 pause commits  u64 time left in ns
//   A text is u32 size and that many bytes.
#include <algorithm>
#include <iterator>

#include "io/ports/assert.h"
#include "io/wire/client_codec_parts.h"

namespace reel::wire {
namespace {

constexpr std::size_t kRunBytes = 28;
constexpr std::size_t kRefusalBytes = 21;
constexpr std::size_t kMatchBytes = 52;
constexpr std::size_t kGroupBytes = 73;
constexpr std::size_t kPeerBytes = 17;
constexpr std::size_t kShareBytes = 21;
constexpr std::size_t kReaderGroupBytes = 12;
constexpr std::size_t kMemberBytes = 24;
constexpr std::size_t kPositionBytes = 52;
constexpr std::size_t kRetentionBytes = 28;
constexpr std::size_t kFindingBytes = 21;  // without its texts
constexpr std::uint8_t kClockIsOff = 128;  // beside the condition of a disk

bool has_history(const StatusResult& result) {
  return std::any_of(result.groups.begin(), result.groups.end(), [](const GroupStatus& group) {
    return group.first_kept != TxnId() || group.history_bytes > 0;
  });
}
bool has_needs(const StatusResult& result) {
  return std::ranges::any_of(result.groups, [](const GroupStatus& group) { return !group.kept_for.empty(); });
}
bool says_more(const RetentionResult& result) {
  return std::ranges::any_of(result.partitions, [](const PartitionRetention& partition) {
    return partition.limits.before > TxnId() || !partition.kept_for.empty();
  });
}
bool has_loss(const StatusResult& result) {
  return std::ranges::any_of(result.groups, [](const GroupStatus& group) { return group.lost != Index(); });
}
bool has_bases(const StatusResult& result) {
  return std::ranges::any_of(result.groups,
                             [](const GroupStatus& group) { return group.base_index != Index(); });
}
std::uint8_t flags_of(const StatusResult& result) {
  return static_cast<std::uint8_t>((result.ready ? 1 : 0) | (has_history(result) ? 2 : 0) |
                                   (result.forced_at_s != 0 ? 4 : 0) | (result.findings.empty() ? 0 : 8) |
                                   (has_needs(result) ? 16 : 0) | (has_loss(result) ? 32 : 0) |
                                   (result.health != NodeHealth() ? 64 : 0) | (has_bases(result) ? 128 : 0));
}
std::uint8_t flags_of(const RetentionResult& result) { return says_more(result) ? 1 : 0; }
std::uint8_t flags_of(const ResolveResult& result) {
  return static_cast<std::uint8_t>((result.committed ? 1 : 0) | (result.undecided ? 2 : 0));
}
std::uint8_t flags_of(const FeedResult& result) {
  return static_cast<std::uint8_t>((result.next ? 1 : 0) | (result.next_entry != Index() ? 2 : 0));
}
std::uint8_t flags_of(const HighWaterResult& result) {
  return static_cast<std::uint8_t>((result.applied != Index() ? 1 : 0) |
                                   (result.base_index != Index() ? 2 : 0));
}
std::uint8_t flags_of(const TransactionResult& result) { return result.transaction ? 1 : 0; }
template <class Result>
std::uint8_t flags_of(const Result&) {
  return 0;
}

void write_body(FieldWriter& out, const CallError& error) {
  out.u8(static_cast<std::uint8_t>(error.code));
  out.u64(error.hint.value);
  out.u64(static_cast<std::uint64_t>(error.retry_after.ns));
  out.u64(error.limit);
  out.text(error.text);
}
void write_run(FieldWriter& out, const CommittedRun& run) {
  out.u64(run.first.value);
  out.u32(run.count);
  out.u64(run.id.value);
  out.u64(run.time);
}
void write_body(FieldWriter& out, const AppendResult& result) {
  out.u32(static_cast<std::uint32_t>(result.runs.size()));
  for (const CommittedRun& run : result.runs) write_run(out, run);
  out.u32(static_cast<std::uint32_t>(result.refusals.size()));
  for (const Refusal& refusal : result.refusals) {
    out.u64(refusal.sequence.value);
    out.u8(static_cast<std::uint8_t>(refusal.code));
    out.u32(refusal.lock);
    out.u64(refusal.id.value);
  }
}
void write_match(FieldWriter& out, const CommittedRecord& match) {
  out.u64(match.id.value);
  out.u64(match.time);
  out.u64(match.session.high);
  out.u64(match.session.low);
  out.u64(match.sequence.value);
  out.u32(static_cast<std::uint32_t>(match.record.size()));
  out.u64(io::digest64(match.record.span()));
  out.blob(match.record);
}
void write_body(FieldWriter& out, const FeedResult& result) {
  out.u64(result.high_water.value);
  if (result.next_entry != Index()) out.u64(result.next_entry.value);
  if (result.next) {
    out.u64(result.next->value);
    out.u32(static_cast<std::uint32_t>(result.matches.size()));
    for (const CommittedRecord& match : result.matches) write_match(out, match);
    return;
  }
  write_entries(out, result.entries);
}
void write_body(FieldWriter& out, const HighWaterResult& result) {
  out.u64(result.high_water.value);
  if (result.applied != Index()) out.u64(result.applied.value);
  if (result.base_index != Index()) out.u64(result.base_index.value);
}
void write_body(FieldWriter& out, const ResolveResult& result) {
  if (result.committed) write_run(out, *result.committed);
}
void write_body(FieldWriter& out, const TransactionResult& result) {
  out.u64(result.high_water.value);
  if (result.transaction) write_match(out, *result.transaction);
}

void write_body(FieldWriter& out, const QueryResult& result) {
  out.u64(result.applied.value);
  write_checked(out, result.answer);
}

void write_group(FieldWriter& out, const GroupStatus& group) {
  out.u32(group.group.value);
  out.u8(static_cast<std::uint8_t>(group.role));
  out.u64(group.term.value);
  out.u64(group.leader.value);
  out.u64(group.first.value);
  out.u64(group.last.value);
  out.u64(group.commit.value);
  out.u64(group.applied.value);
  out.u64(group.high_water.value);
  out.u64(group.sessions);
  out.u32(static_cast<std::uint32_t>(group.peers.size()));
  for (const PeerStatus& peer : group.peers) {
    out.u64(peer.node.value);
    out.u64(peer.match.value);
    out.u8(peer.connected ? 1 : 0);
  }
}
void write_findings(FieldWriter& out, const std::vector<DiskFinding>& findings) {
  if (findings.empty()) return;
  out.u32(static_cast<std::uint32_t>(findings.size()));
  for (const DiskFinding& finding : findings) {
    out.text(finding.what);
    out.text(finding.file);
    out.u64(finding.offset);
    out.u32(finding.found_at_s);
    out.u8(finding.healed ? 1 : 0);
  }
}
void write_health(FieldWriter& out, const NodeHealth& health) {
  const bool clock_is_off = health.clock_ahead.ns != 0;
  out.u8(static_cast<std::uint8_t>(health.disk) | (clock_is_off ? kClockIsOff : 0));
  out.u64(static_cast<std::uint64_t>(health.waits.median.ns));
  out.u64(static_cast<std::uint64_t>(health.waits.p999.ns));
  out.text(health.last_stop.why);
  out.u32(health.last_stop.at_s);
  if (clock_is_off) out.u64(static_cast<std::uint64_t>(health.clock_ahead.ns));
}
void write_body(FieldWriter& out, const StatusResult& result) {
  out.u64(result.node.value);
  out.u64(result.cluster);
  out.u64(result.incarnation.value);
  out.text(result.version);
  out.text(result.disk);
  out.u64(result.journal_bytes);
  out.u64(result.journal_files);
  out.u64(result.syncs);
  out.u64(result.durable.value);
  out.u64(result.damaged);
  out.u64(result.verified_bytes);
  out.u64(result.verified_rounds);
  out.u32(static_cast<std::uint32_t>(result.groups.size()));
  for (const GroupStatus& group : result.groups) write_group(out, group);
  if (has_history(result)) {
    for (const GroupStatus& group : result.groups) {
      out.u64(group.first_kept.value);
      out.u64(group.history_bytes);
    }
  }
  if (result.forced_at_s != 0) out.u32(result.forced_at_s);
  write_findings(out, result.findings);
  if (has_needs(result)) {
    for (const GroupStatus& group : result.groups) out.text(group.kept_for);
  }
  if (has_loss(result)) {
    for (const GroupStatus& group : result.groups) out.u64(group.lost.value);
  }
  if (result.health != NodeHealth()) write_health(out, result.health);
  if (has_bases(result)) {
    for (const GroupStatus& group : result.groups) out.u64(group.base_index.value);
  }
}

void write_body(FieldWriter& out, const PartitionsResult& result) { out.u32(result.total); }
void write_body(FieldWriter&, const TransferResult&) {}
void write_body(FieldWriter& out, const PauseCommitsResult& result) {
  out.u64(static_cast<std::uint64_t>(result.left.ns));
}
void write_body(FieldWriter& out, const RetentionResult& result) {
  out.u32(static_cast<std::uint32_t>(result.partitions.size()));
  for (const PartitionRetention& partition : result.partitions) {
    out.u32(partition.group.value);
    write_limits(out, partition.limits);
    out.u64(partition.low_water.value);
  }
  if (!says_more(result)) return;
  for (const PartitionRetention& partition : result.partitions) {
    out.u64(partition.limits.before.value);
    out.text(partition.kept_for);
  }
}
void write_body(FieldWriter& out, const ReaderGroupResult& result) {
  out.u32(result.members);
  out.u32(result.partitions);
  out.u32(static_cast<std::uint32_t>(result.shares.size()));
  for (const ReaderShare& share : result.shares) {
    out.u32(share.group.value);
    out.u64(share.epoch.value);
    out.u64(share.next.value);
    out.u8(share.revoked ? 1 : 0);
  }
}
void write_body(FieldWriter& out, const ReaderGroupsResult& result) {
  out.u32(static_cast<std::uint32_t>(result.groups.size()));
  for (const ReaderGroupStatus& group : result.groups) {
    out.text(group.name);
    out.u32(static_cast<std::uint32_t>(group.members.size()));
    for (const ReaderMember& member : group.members) {
      write_member(out, member.member);
      out.u64(static_cast<std::uint64_t>(member.patience.ns));
    }
    out.u32(static_cast<std::uint32_t>(group.positions.size()));
    for (const ReaderPosition& position : group.positions) {
      out.u32(position.group.value);
      write_member(out, position.owner);
      write_member(out, position.heir);
      out.u64(position.epoch.value);
      out.u64(position.next.value);
    }
  }
}

CallError read_error(FieldReader& in) {
  CallError error;
  error.code = static_cast<ErrorCode>(in.u8());
  error.hint = NodeId(in.u64());
  error.retry_after.ns = static_cast<std::int64_t>(in.u64());
  error.limit = in.u64();
  error.text = in.text();
  return error;
}

CommittedRun read_run(FieldReader& in) {
  CommittedRun run;
  run.first = Sequence(in.u64());
  run.count = in.u32();
  run.id = TxnId(in.u64());
  run.time = in.u64();
  return run;
}

Refusal read_refusal(FieldReader& in) {
  Refusal refusal;
  refusal.sequence = Sequence(in.u64());
  refusal.code = static_cast<RefusalCode>(in.u8());
  refusal.lock = in.u32();
  refusal.id = TxnId(in.u64());
  return refusal;
}

AppendResult read_append_result(FieldReader& in) {
  AppendResult result;
  const std::uint32_t runs = in.count(kAppendCallCountMax, kRunBytes);
  result.runs.reserve(runs);
  for (std::uint32_t i = 0; i < runs && !in.failed(); ++i) result.runs.push_back(read_run(in));
  const std::uint32_t refusals = in.count(kAppendCallCountMax, kRefusalBytes);
  result.refusals.reserve(refusals);
  for (std::uint32_t i = 0; i < refusals && !in.failed(); ++i) result.refusals.push_back(read_refusal(in));
  return result;
}

ResolveResult read_resolve_result(FieldReader& in, std::uint8_t flags) {
  ResolveResult result;
  if ((flags & 1) != 0) result.committed = read_run(in);
  result.undecided = (flags & 2) != 0;
  return result;
}

CommittedRecord read_match(FieldReader& in) {
  CommittedRecord match;
  match.id = TxnId(in.u64());
  match.time = in.u64();
  match.session.high = in.u64();
  match.session.low = in.u64();
  match.sequence = Sequence(in.u64());
  match.record = in.checked_blob(kEntryBytesMax);
  return match;
}

TransactionResult read_transaction_result(FieldReader& in, std::uint8_t flags) {
  TransactionResult result;
  result.high_water = TxnId(in.u64());
  if (flags != 0) result.transaction = read_match(in);
  return result;
}

Index read_index(FieldReader& in) {
  const Index index(in.u64());
  if (index == Index()) in.refuse("reply names an entry that is none");
  return index;
}

HighWaterResult read_high_water(FieldReader& in, std::uint8_t flags) {
  HighWaterResult result{TxnId(in.u64())};
  if ((flags & 1) != 0) result.applied = read_index(in);
  if ((flags & 2) != 0) result.base_index = read_index(in);
  return result;
}

FeedResult read_feed_result(FieldReader& in, std::uint8_t flags) {
  FeedResult result;
  result.high_water = TxnId(in.u64());
  if ((flags & 2) != 0) result.next_entry = read_index(in);
  if ((flags & 1) != 0) {
    result.next = TxnId(in.u64());
    const std::uint32_t matches = in.count(kFeedMatchesMax, kMatchBytes);
    result.matches.reserve(matches);
    for (std::uint32_t i = 0; i < matches && !in.failed(); ++i) result.matches.push_back(read_match(in));
    return result;
  }
  const std::uint32_t count = in.count(kFeedEntriesMax, kFeedEntryBytes);
  result.entries.reserve(count);
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i)
    result.entries.push_back(in.checked_blob(kEntryBytesMax));
  return result;
}

GroupStatus read_group(FieldReader& in) {
  GroupStatus group;
  group.group = GroupId(in.u32());
  group.role = static_cast<Role>(in.u8());
  group.term = Term(in.u64());
  group.leader = NodeId(in.u64());
  group.first = Index(in.u64());
  group.last = Index(in.u64());
  group.commit = Index(in.u64());
  group.applied = Index(in.u64());
  group.high_water = TxnId(in.u64());
  group.sessions = in.u64();
  const std::uint32_t count = in.count(kPeerStatusesMax, kPeerBytes);
  group.peers.reserve(count);
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) {
    PeerStatus peer;
    peer.node = NodeId(in.u64());
    peer.match = Index(in.u64());
    peer.connected = in.flags(1) != 0;
    group.peers.push_back(peer);
  }
  return group;
}

std::vector<DiskFinding> read_findings(FieldReader& in) {
  std::vector<DiskFinding> findings;
  const std::uint32_t count = in.count(kFindingsMax, kFindingBytes);
  if (count == 0) in.refuse("status has findings that are none");
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) {
    DiskFinding finding;
    finding.what = in.text();
    finding.file = in.text();
    finding.offset = in.u64();
    finding.found_at_s = in.u32();
    finding.healed = in.flags(1) != 0;
    findings.push_back(std::move(finding));
  }
  return findings;
}

NodeHealth read_health(FieldReader& in) {
  NodeHealth health;
  const std::uint8_t first = in.u8();
  const auto disk = static_cast<std::uint8_t>(first & ~kClockIsOff);
  if (disk > static_cast<std::uint8_t>(kDiskConditionMax))
    in.refuse("status has an unknown condition of a disk");
  health.disk = static_cast<DiskCondition>(disk);
  health.waits.median.ns = static_cast<std::int64_t>(in.u64());
  health.waits.p999.ns = static_cast<std::int64_t>(in.u64());
  health.last_stop.why = in.text();
  health.last_stop.at_s = in.u32();
  if (first != disk) health.clock_ahead.ns = static_cast<std::int64_t>(in.u64());
  if (first != disk && health.clock_ahead.ns == 0) in.refuse("status has a clock that is off by nothing");
  if (health == NodeHealth()) in.refuse("status has a health that says nothing");
  return health;
}

StatusResult read_status(FieldReader& in, std::uint8_t flags) {
  StatusResult result;
  result.ready = (flags & 1) != 0;
  result.node = NodeId(in.u64());
  result.cluster = in.u64();
  result.incarnation = Incarnation(in.u64());
  result.version = in.text();
  result.disk = in.text();
  result.journal_bytes = in.u64();
  result.journal_files = in.u64();
  result.syncs = in.u64();
  result.durable = Lsn(in.u64());
  result.damaged = in.u64();
  result.verified_bytes = in.u64();
  result.verified_rounds = in.u64();
  const std::uint32_t count = in.count(kGroupsMax, kGroupBytes);
  result.groups.reserve(count);
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) result.groups.push_back(read_group(in));
  if ((flags & 2) != 0) {
    for (GroupStatus& group : result.groups) {
      group.first_kept = TxnId(in.u64());
      group.history_bytes = in.u64();
    }
    if (!has_history(result)) in.refuse("status has a history that says nothing");
  }
  if ((flags & 4) != 0) {
    result.forced_at_s = in.u32();
    if (result.forced_at_s == 0) in.refuse("status has a time that is none");
  }
  if ((flags & 8) != 0) result.findings = read_findings(in);
  if ((flags & 16) != 0) {
    for (GroupStatus& group : result.groups) group.kept_for = in.text();
    if (!has_needs(result)) in.refuse("status has needs that say nothing");
  }
  if ((flags & 32) != 0) {
    for (GroupStatus& group : result.groups) group.lost = Index(in.u64());
    if (!has_loss(result)) in.refuse("status has losses that are none");
  }
  if ((flags & 64) != 0) result.health = read_health(in);
  if ((flags & 128) != 0) {
    for (GroupStatus& group : result.groups) group.base_index = Index(in.u64());
    if (!has_bases(result)) in.refuse("status has bases that are none");
  }
  return result;
}

ReaderGroupResult read_reader_group_result(FieldReader& in) {
  ReaderGroupResult result;
  result.members = in.u32();
  result.partitions = in.u32();
  const std::uint32_t count = in.count(kGroupsMax, kShareBytes);
  result.shares.reserve(count);
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) {
    ReaderShare share;
    share.group = GroupId(in.u32());
    share.epoch = Epoch(in.u64());
    share.next = TxnId(in.u64());
    share.revoked = in.flags(1) != 0;
    result.shares.push_back(share);
  }
  return result;
}

ReaderGroupStatus read_reader_group_status(FieldReader& in) {
  ReaderGroupStatus group;
  group.name = in.text();
  const std::uint32_t members = in.count(kReaderGroupMembersMax, kMemberBytes);
  group.members.reserve(members);
  for (std::uint32_t i = 0; i < members && !in.failed(); ++i) {
    ReaderMember member;
    member.member = read_member(in);
    member.patience.ns = static_cast<std::int64_t>(in.u64());
    group.members.push_back(member);
  }
  const std::uint32_t positions = in.count(kGroupsMax, kPositionBytes);
  group.positions.reserve(positions);
  for (std::uint32_t i = 0; i < positions && !in.failed(); ++i) {
    ReaderPosition position;
    position.group = GroupId(in.u32());
    position.owner = read_member(in);
    position.heir = read_member(in);
    position.epoch = Epoch(in.u64());
    position.next = TxnId(in.u64());
    group.positions.push_back(position);
  }
  return group;
}

ReaderGroupsResult read_reader_groups_result(FieldReader& in) {
  ReaderGroupsResult result;
  const std::uint32_t count = in.count(kReaderGroupsMax, kReaderGroupBytes);
  result.groups.reserve(count);
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) {
    result.groups.push_back(read_reader_group_status(in));
  }
  return result;
}

RetentionResult read_retention_result(FieldReader& in, std::uint8_t flags) {
  RetentionResult result;
  const std::uint32_t count = in.count(kGroupsMax, kRetentionBytes);
  result.partitions.reserve(count);
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) {
    PartitionRetention partition;
    partition.group = GroupId(in.u32());
    partition.limits = read_limits(in);
    partition.low_water = TxnId(in.u64());
    result.partitions.push_back(std::move(partition));
  }
  if (flags == 0) return result;
  for (PartitionRetention& partition : result.partitions) {
    partition.limits.before = TxnId(in.u64());
    partition.kept_for = in.text();
  }
  if (!says_more(result)) in.refuse("retention says no more");
  return result;
}

QueryResult read_query_result(FieldReader& in) {
  QueryResult result;
  result.applied = TxnId(in.u64());
  result.answer = in.checked_blob(kQueryAnswerBytesMax);
  return result;
}

ClientReply read_reply(FieldReader& in) {
  constexpr std::uint8_t kFlags[] = {0, 0, 0, 3, 3, 255, 3, 1, 0, 0, 0, 0, 1, 0, 0};
  static_assert(std::size(kFlags) == std::variant_size_v<ClientReply> + 1);
  const std::uint8_t kind = in.u8();
  if (kind == 0 || kind > std::variant_size_v<ClientReply>) in.refuse("unknown reply");
  const std::uint8_t flags = in.flags(in.failed() ? 0 : kFlags[kind]);
  in.zero(2);
  if (in.failed()) return HighWaterResult{};
  switch (kind) {
    case 1: return read_error(in);
    case 2: return read_append_result(in);
    case 3: return read_feed_result(in, flags);
    case 4: return read_high_water(in, flags);
    case 5: return read_status(in, flags);
    case 6: return read_resolve_result(in, flags);
    case 7: return read_transaction_result(in, flags);
    case 8: return PartitionsResult{in.u32()};
    case 9: return read_reader_group_result(in);
    case 10: return read_reader_groups_result(in);
    case 11: return TransferResult{};
    case 12: return read_retention_result(in, flags);
    case 13: return read_query_result(in);
    default: return PauseCommitsResult{io::Duration{static_cast<std::int64_t>(in.u64())}};
  }
}

void add_body(io::Hasher& hasher, const CallError& error) {
  hasher.add(static_cast<std::uint64_t>(error.code)).add(error.hint.value);
  hasher.add(static_cast<std::uint64_t>(error.retry_after.ns)).add(error.limit);
  add_text(hasher, error.text);
}
void add_run(io::Hasher& hasher, const CommittedRun& run) {
  hasher.add(run.first.value).add(run.count).add(run.id.value).add(run.time);
}
void add_body(io::Hasher& hasher, const AppendResult& result) {
  hasher.add(result.runs.size());
  for (const CommittedRun& run : result.runs) add_run(hasher, run);
  for (const Refusal& refusal : result.refusals) {
    hasher.add(refusal.sequence.value).add(static_cast<std::uint64_t>(refusal.code));
    hasher.add(refusal.lock).add(refusal.id.value);
  }
}
void add_match(io::Hasher& hasher, const CommittedRecord& match) {
  hasher.add(match.id.value).add(match.time).add(match.session.high).add(match.session.low);
  hasher.add(match.sequence.value).add(match.record.span());
}
void add_body(io::Hasher& hasher, const FeedResult& result) {
  hasher.add(result.high_water.value);
  for (const Bytes& entry : result.entries) hasher.add(entry.span());
  if (result.next_entry != Index()) hasher.add(result.next_entry.value);
  if (!result.next) return;
  hasher.add(result.next->value);
  for (const CommittedRecord& match : result.matches) add_match(hasher, match);
}
void add_body(io::Hasher& hasher, const TransactionResult& result) {
  hasher.add(result.high_water.value);
  if (result.transaction) add_match(hasher, *result.transaction);
}
void add_body(io::Hasher& hasher, const HighWaterResult& result) {
  hasher.add(result.high_water.value);
  if (result.applied != Index()) hasher.add(result.applied.value);
  if (result.base_index != Index()) hasher.add(result.base_index.value);
}
void add_body(io::Hasher& hasher, const ResolveResult& result) {
  if (result.committed) add_run(hasher, *result.committed);
}
void add_body(io::Hasher& hasher, const GroupStatus& group) {
  hasher.add((std::uint64_t{group.group.value} << 8) | static_cast<std::uint64_t>(group.role));
  hasher.add(group.term.value).add(group.leader.value).add(group.first.value).add(group.last.value);
  hasher.add(group.commit.value).add(group.applied.value).add(group.high_water.value).add(group.sessions);
  if (group.base_index != Index()) hasher.add(group.base_index.value);
  hasher.add(group.peers.size());
  for (const PeerStatus& peer : group.peers) {
    hasher.add(peer.node.value).add(peer.match.value).add(peer.connected ? 1 : 0);
  }
}
void add_body(io::Hasher& hasher, const StatusResult& result) {
  hasher.add(result.node.value).add(result.cluster).add(result.incarnation.value);
  add_text(hasher, result.version);
  add_text(hasher, result.disk);
  hasher.add(result.journal_bytes).add(result.journal_files).add(result.syncs).add(result.durable.value);
  hasher.add(result.damaged).add(result.verified_bytes).add(result.verified_rounds);
  hasher.add(result.groups.size());
  for (const GroupStatus& group : result.groups) add_body(hasher, group);
  if (result.forced_at_s != 0) hasher.add(result.forced_at_s);
  for (const GroupStatus& group : result.groups) {
    if (group.lost != Index()) hasher.add(group.group.value).add(group.lost.value);
  }
  if (const NodeHealth& health = result.health; health != NodeHealth()) {
    hasher.add(static_cast<std::uint64_t>(health.disk));
    hasher.add(static_cast<std::uint64_t>(health.waits.median.ns));
    hasher.add(static_cast<std::uint64_t>(health.waits.p999.ns));
    add_text(hasher, health.last_stop.why);
    hasher.add(health.last_stop.at_s);
    if (health.clock_ahead.ns != 0) hasher.add(static_cast<std::uint64_t>(health.clock_ahead.ns));
  }
  for (const DiskFinding& finding : result.findings) {
    add_text(hasher, finding.what);
    add_text(hasher, finding.file);
    hasher.add(finding.offset).add(finding.found_at_s).add(finding.healed ? 1 : 0);
  }
  for (const GroupStatus& group : result.groups) {
    if (!group.kept_for.empty()) add_text(hasher, group.kept_for);
  }
  if (!has_history(result)) return;
  for (const GroupStatus& group : result.groups) hasher.add(group.first_kept.value).add(group.history_bytes);
}

void add_body(io::Hasher& hasher, const PartitionsResult& result) { hasher.add(result.total); }
void add_body(io::Hasher&, const TransferResult&) {}
void add_body(io::Hasher& hasher, const PauseCommitsResult& result) {
  hasher.add(static_cast<std::uint64_t>(result.left.ns));
}
void add_body(io::Hasher& hasher, const QueryResult& result) {
  hasher.add(result.applied.value).add(result.answer.span());
}
void add_body(io::Hasher& hasher, const RetentionResult& result) {
  hasher.add(result.partitions.size());
  for (const PartitionRetention& partition : result.partitions) {
    hasher.add(partition.group.value).add(partition.low_water.value);
    add_limits(hasher, partition.limits);
    if (!partition.kept_for.empty()) add_text(hasher, partition.kept_for);
  }
}
void add_body(io::Hasher& hasher, const ReaderGroupResult& result) {
  hasher.add(result.members).add(result.partitions).add(result.shares.size());
  for (const ReaderShare& share : result.shares) {
    hasher.add(share.group.value).add(share.epoch.value).add(share.next.value).add(share.revoked ? 1 : 0);
  }
}
void add_body(io::Hasher& hasher, const ReaderGroupsResult& result) {
  hasher.add(result.groups.size());
  for (const ReaderGroupStatus& group : result.groups) {
    add_text(hasher, group.name);
    hasher.add(group.members.size()).add(group.positions.size());
    for (const ReaderMember& member : group.members) {
      hasher.add(member.member.high).add(member.member.low);
      hasher.add(static_cast<std::uint64_t>(member.patience.ns));
    }
    for (const ReaderPosition& position : group.positions) {
      hasher.add(position.group.value).add(position.owner.high).add(position.owner.low);
      hasher.add(position.heir.high)
          .add(position.heir.low)
          .add(position.epoch.value)
          .add(position.next.value);
    }
  }
}

std::size_t size_of(const ClientReply& reply) {
  std::size_t bytes = kFrameHeaderBytes + 32;
  if (const auto* append = std::get_if<AppendResult>(&reply)) {
    bytes += append->runs.size() * kRunBytes + append->refusals.size() * kRefusalBytes;
  }
  if (const auto* feed = std::get_if<FeedResult>(&reply)) {
    for (const Bytes& entry : feed->entries) bytes += kFeedEntryBytes + entry.size();
    for (const CommittedRecord& match : feed->matches) bytes += kMatchBytes + match.record.size();
  }
  if (const auto* found = std::get_if<TransactionResult>(&reply); found != nullptr && found->transaction) {
    bytes += kMatchBytes + found->transaction->record.size();
  }
  if (const auto* answered = std::get_if<QueryResult>(&reply)) bytes += answered->answer.size();
  if (const auto* status = std::get_if<StatusResult>(&reply)) {
    bytes += 64 + status->groups.size() * kGroupBytes + status->health.last_stop.why.size();
    for (const GroupStatus& group : status->groups) bytes += group.kept_for.size();
    for (const DiskFinding& finding : status->findings)
      bytes += kFindingBytes + finding.what.size() + finding.file.size();
  }
  if (const auto* retention = std::get_if<RetentionResult>(&reply)) {
    for (const PartitionRetention& one : retention->partitions)
      bytes += kRetentionBytes + one.kept_for.size();
  }
  if (const auto* shares = std::get_if<ReaderGroupResult>(&reply))
    bytes += shares->shares.size() * kShareBytes;
  if (const auto* groups = std::get_if<ReaderGroupsResult>(&reply)) {
    for (const ReaderGroupStatus& group : groups->groups) {
      bytes += kReaderGroupBytes + group.name.size() + group.members.size() * kMemberBytes +
               group.positions.size() * kPositionBytes;
    }
  }
  return bytes;
}

std::uint8_t flags_of_any(const ClientReply& reply) {
  return std::visit([](const auto& body) { return flags_of(body); }, reply);
}

}  // namespace

Bytes encode(const ClientReply& reply) {
  REEL_ASSERT(check(reply).has_value());
  FieldWriter out;
  write_head(out, reply.index(), flags_of_any(reply));
  std::visit([&](const auto& body) { write_body(out, body); }, reply);
  return out.frame(Kind::client_reply);
}

std::expected<ClientReply, std::string> decode_client_reply(const Bytes& frame) {
  return decode_message<ClientReply>(frame, Kind::client_reply, read_reply);
}

std::uint64_t digest(const ClientReply& reply) {
  io::Hasher hasher;
  hasher.add(reply.index()).add(flags_of_any(reply));
  std::visit([&](const auto& body) { add_body(hasher, body); }, reply);
  return hasher.value();
}

const io::ParcelCodec kClientReplyCodec{
    .name = "client_reply",
    .size = [](const void* value) { return size_of(*static_cast<const ClientReply*>(value)); },
    .encode = [](const void* value) { return encode(*static_cast<const ClientReply*>(value)); },
    .decode = [](const Bytes& bytes) -> std::expected<io::Parcel, std::string> {
      auto reply = decode_client_reply(bytes);
      if (!reply) return std::unexpected(reply.error());
      return parcel(std::move(*reply));
    },
    .digest = [](const void* value) { return digest(*static_cast<const ClientReply*>(value)); },
};

io::Parcel parcel(ClientReply reply) { return io::Parcel::of(std::move(reply), kClientReplyCodec); }

}  // namespace reel::wire
