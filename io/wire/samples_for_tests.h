// One value of every message, drawn from a seed: shared by the tests of both codecs.
#pragma once

#include <vector>

#include "io/ports/draw_for_tests.h"
#include "node/client_message.h"
#include "node/message.h"

namespace reel::wire {

class Draw : public io::Draw {
 public:
  using io::Draw::Draw;
  bool flag() { return (u64() & 1) != 0; }
  Bytes bytes(std::size_t size_max) {
    std::vector<std::byte> content(below(size_max + 1));
    for (std::byte& byte : content) byte = static_cast<std::byte>(u64());
    return Bytes::copy_of(content);
  }
  std::string text(std::size_t size_max) { return std::string(bytes(size_max).text()); }
};

inline EntryId sample_id(Draw& draw) {
  EntryId id;
  id.term = Term(draw.below(50));
  id.index = Index(draw.below(1000));
  return id;
}

inline AppendRequest sample_append_request(Draw& draw, std::size_t entries_max = 5,
                                           std::size_t bytes_max = 300) {
  AppendRequest request;
  request.previous = sample_id(draw);
  request.commit = Index(draw.u64());
  request.round = draw.u64();
  EntryId last = request.previous;
  for (std::uint64_t left = draw.below(entries_max + 1); left > 0; --left) {
    Entry entry;
    entry.identity.term = last.term + draw.below(2);
    entry.identity.index = last.index + 1;
    entry.identity.kind = static_cast<EntryKind>(draw.below(3));
    entry.payload = draw.bytes(bytes_max);
    entry.identity.size = static_cast<std::uint32_t>(entry.payload.size());
    entry.identity.checksum = io::checksum(entry.payload.span());
    last = entry.identity.id();
    request.entries.push_back(std::move(entry));
  }
  return request;
}

// Rising, of no term above 100.
inline std::vector<EntryId> sample_ids(Draw& draw) {
  std::vector<EntryId> ids;
  EntryId last{Term(1), Index(1)};
  for (std::uint64_t left = draw.below(4); left > 0; --left) {
    last.term = last.term + draw.below(2);
    last.index = last.index + (1 + draw.below(3));
    ids.push_back(last);
  }
  return ids;
}

inline PeerBody sample_body(Draw& draw, std::uint64_t which) {
  switch (which) {
    case 0: {
      VoteRequest body;
      body.pre = draw.flag();
      body.transfer = draw.flag();
      body.last = sample_id(draw);
      if (!body.pre) body.questions = sample_ids(draw);
      return body;
    }
    case 1: {
      VoteReply body;
      body.pre = draw.flag();
      body.granted = draw.flag();
      body.asked = Term(100 + draw.below(1000));
      if (body.pre) return body;
      for (const EntryId id : sample_ids(draw)) {
        body.answers.push_back({id, static_cast<Holding>(draw.below(5))});
      }
      return body;
    }
    case 2: return sample_append_request(draw);
    case 3: {
      AppendReply body;
      body.accepted = draw.flag();
      body.match = Index(draw.u64());
      body.hint = sample_id(draw);
      body.rejected = Index(draw.u64());
      body.round = draw.u64();
      body.forgot = draw.flag();
      body.lacks_space = draw.flag();
      return body;
    }
    case 4: return TimeoutNow{};
    case 5: return FetchRequest{sample_ids(draw)};
    case 6: return FetchReply{sample_append_request(draw).entries};
    case 7: return SnapshotOffer{{Term(draw.below(100)), Index(1 + draw.below(1000))}};
    case 8: {
      const bool snapshot = draw.flag();
      return ArchiveRequest{snapshot, Index(draw.below(1000)),
                            snapshot ? static_cast<std::uint32_t>(draw.below(9)) : 0};
    }
    case 10: return TermRequest{};
    case 11: return TermReply{Incarnation(draw.u64()), draw.flag()};
    case 12: return Reminder{Incarnation(draw.u64()), {Term(draw.below(100)), Index(draw.below(1000))}};
    case 13: return LowWaterNotice{TxnId(1 + draw.below(1000))};
    default: {
      ArchiveReply reply{draw.flag(), Index(draw.below(1000)), 0, {}, {}};
      if (reply.snapshot) {
        reply.head = SnapshotHead{
            {Term(7), reply.index}, TxnId(draw.u64()), draw.u64(), draw.bytes(99), draw.u64(), 3, draw.u64()};
        if (reply.head->digest % 2 == 0) reply.head->term_ends = {{Term(2), Index(1)}, {Term(5), Index(4)}};
      }
      for (std::uint64_t i = draw.below(4); i > 0; --i) reply.blocks.push_back(draw.bytes(500));
      return reply;
    }
  }
}

inline PeerMessage sample_message(Draw& draw, std::uint64_t which) {
  PeerMessage message;
  message.group = GroupId(static_cast<std::uint32_t>(draw.u64()));
  message.term = Term(100 + draw.below(1000));
  message.incarnation = Incarnation(draw.u64());
  message.body = sample_body(draw, which);
  return message;
}

// Each of the first so many bodies once, then some at random.
inline PeerBatch sample_batch(std::uint64_t seed, std::uint64_t bodies = std::variant_size_v<PeerBody>) {
  Draw draw(seed);
  PeerBatch batch;
  for (std::uint64_t which = 0; which < bodies; ++which) {
    batch.messages.push_back(sample_message(draw, which));
  }
  for (std::uint64_t left = draw.below(6); left > 0; --left) {
    const std::uint64_t which = draw.below(bodies);
    batch.messages.push_back(sample_message(draw, which));
  }
  return batch;
}

inline std::string sample_name(Draw& draw) {
  std::string name;
  for (std::uint64_t left = 1 + draw.below(9); left > 0; --left)
    name += static_cast<char>('a' + draw.below(26));
  return name;
}

inline MemberId sample_member(Draw& draw) {
  MemberId member;
  member.high = draw.u64();
  member.low = draw.u64();
  return member;
}

inline HistoryLimits sample_limits(Draw& draw) {
  HistoryLimits limits;
  limits.bytes_max = draw.u64();
  limits.age_max = io::milliseconds(static_cast<std::int64_t>(draw.below(1u << 30)));
  limits.once_read = draw.flag();
  return limits;
}

inline ClientCall sample_call(std::uint64_t seed, std::uint64_t which) {
  Draw draw(seed);
  const GroupId group(static_cast<std::uint32_t>(1 + draw.below(9)));
  switch (which) {
    case 0: {
      AppendCall call;
      call.group = group;
      call.session.high = draw.u64();
      call.session.low = draw.u64();
      call.first = Sequence(1 + draw.below(1u << 20));
      call.count = static_cast<std::uint32_t>(draw.below(100));
      call.ordered = draw.flag();
      call.block = draw.bytes(2000);
      call.opened = Index(draw.u64());
      return call;
    }
    case 1: {
      FeedCall call;
      call.group = group;
      call.from = TxnId(draw.u64());
      call.bytes_max = static_cast<std::uint32_t>(draw.below(kFeedCallBytesMax + 1));
      call.wait = io::milliseconds(static_cast<std::int64_t>(draw.below(5000)));
      call.from_time = draw.u64();
      if (draw.flag()) {
        call.filter.header_mask = 1 + static_cast<std::uint32_t>(draw.below(1u << 20));
        call.filter.header_value = call.filter.header_mask & static_cast<std::uint32_t>(draw.u64());
      }
      if (draw.flag()) {
        call.filter.lock.emplace().low = draw.u64();
        call.filter.lock->high = draw.u64();
      }
      if (call.filter.empty() && draw.flag()) call.entry = Index(std::exchange(call.from_time, 0) % 3);
      return call;
    }
    case 2: return HighWaterCall{group, draw.flag()};
    case 3: return StatusCall{};
    case 5: {
      TransactionCall call;
      call.group = group;
      call.id = TxnId(draw.u64());
      return call;
    }
    case 6: return CreatePartitionsCall{static_cast<std::uint32_t>(draw.u64())};
    case 7: {
      ReaderGroupCall call;
      call.name = sample_name(draw);
      call.member = sample_member(draw);
      call.verb = static_cast<ReaderGroupCall::Verb>(draw.below(3));
      call.patience = io::milliseconds(static_cast<std::int64_t>(draw.below(5000)));
      for (std::uint64_t left = draw.below(5); left > 0; --left) {
        ReaderProgress progress;
        progress.group = GroupId(static_cast<std::uint32_t>(1 + draw.below(100)));
        progress.epoch = Epoch(draw.u64());
        progress.next = TxnId(draw.below(1u << 20));
        progress.released = draw.flag();
        call.progress.push_back(progress);
      }
      return call;
    }
    case 8: return ReaderGroupsCall{draw.flag() ? sample_name(draw) : ""};
    case 9: return RemoveReaderGroupCall{sample_name(draw)};
    case 10: return TransferCall{group, NodeId(draw.u64())};
    case 11: {
      RetentionCall call{draw.flag() ? group : GroupId(), {}};
      if (draw.flag()) call.limits = sample_limits(draw);
      if (call.limits && call.group != GroupId()) call.limits->before = TxnId(draw.below(3));
      return call;
    }
    case 12: {
      RestoreCall call{group, {}};
      for (std::uint64_t left = draw.below(5); left > 0; --left) call.entries.push_back(draw.bytes(500));
      return call;
    }
    case 13: return MarkForcedCall{static_cast<std::uint32_t>(1 + draw.below(1u << 30))};
    case 14: {
      QueryCall call{group, draw.flag(), {}};
      call.question = draw.bytes(300);
      return call;
    }
    case 15:
      return PauseCommitsCall{group, io::microseconds(static_cast<std::int64_t>(draw.below(1u << 20)))};
    default: {
      ResolveCall call;
      call.group = group;
      call.session.high = draw.u64();
      call.session.low = draw.u64();
      call.opened = Index(draw.u64());
      call.sequence = Sequence(1 + draw.below(1u << 20));
      call.burn = draw.flag();
      return call;
    }
  }
}

inline CommittedRecord sample_committed(Draw& draw, TxnId id) {
  CommittedRecord committed;
  committed.id = id;
  committed.time = draw.u64();
  committed.session.high = draw.u64();
  committed.session.low = draw.u64();
  committed.sequence = Sequence(draw.u64());
  committed.record = draw.bytes(200);
  return committed;
}

inline FeedResult sample_feed(Draw& draw) {
  FeedResult result;
  result.high_water = TxnId(draw.u64());
  for (std::uint64_t left = draw.below(5); left > 0; --left) result.entries.push_back(draw.bytes(500));
  result.next_entry = Index(draw.below(3));
  return result;
}

inline FeedResult sample_matches(Draw& draw) {
  FeedResult result;
  result.high_water = TxnId(draw.u64());
  TxnId id(draw.below(100));
  for (std::uint64_t left = draw.below(5); left > 0; --left) {
    result.matches.push_back(sample_committed(draw, id));
    id += 1 + draw.below(9);
  }
  result.next = id;
  return result;
}

inline GroupStatus sample_group(Draw& draw) {
  GroupStatus group;
  group.group = GroupId(static_cast<std::uint32_t>(draw.below(100)));
  group.role = static_cast<Role>(draw.below(4));
  group.term = Term(draw.u64());
  group.leader = NodeId(draw.u64());
  group.first = Index(draw.u64());
  group.last = Index(draw.u64());
  group.commit = Index(draw.u64());
  group.applied = Index(draw.u64());
  group.high_water = TxnId(draw.u64());
  group.sessions = draw.u64();
  for (std::uint64_t left = draw.below(4); left > 0; --left) {
    PeerStatus peer;
    peer.node = NodeId(draw.u64());
    peer.match = Index(draw.u64());
    peer.connected = draw.flag();
    group.peers.push_back(peer);
  }
  return group;
}

inline NodeHealth sample_health(Draw& draw) {
  NodeHealth health;
  health.disk = static_cast<DiskCondition>(1 + draw.below(static_cast<std::uint64_t>(kDiskConditionMax)));
  health.waits.median.ns = static_cast<std::int64_t>(draw.u64() >> 1);
  health.waits.p999.ns = static_cast<std::int64_t>(draw.u64() >> 1);
  if (draw.flag()) return health;
  health.last_stop.why = draw.text(40);
  health.last_stop.at_s = static_cast<std::uint32_t>(draw.below(1u << 30));
  return health;
}

inline StatusResult sample_status(Draw& draw) {
  StatusResult result;
  result.node = NodeId(draw.u64());
  result.cluster = draw.u64();
  result.incarnation = Incarnation(draw.u64());
  result.version = draw.text(20);
  result.ready = draw.flag();
  result.disk = draw.text(40);
  result.journal_bytes = draw.u64();
  result.journal_files = draw.u64();
  result.syncs = draw.u64();
  result.durable = Lsn(draw.u64());
  result.damaged = draw.u64();
  result.verified_bytes = draw.u64();
  result.verified_rounds = draw.u64();
  for (std::uint64_t left = draw.below(4); left > 0; --left) result.groups.push_back(sample_group(draw));
  if (draw.flag()) return result;  // of a node without a history
  for (GroupStatus& group : result.groups) {
    group.first_kept = TxnId(draw.u64());
    group.history_bytes = draw.u64();
    if (draw.flag()) group.kept_for = draw.text(40);
  }
  if (draw.flag()) result.forced_at_s = static_cast<std::uint32_t>(1 + draw.below(1u << 30));
  if (!result.groups.empty() && draw.below(4) == 0)
    result.groups.back().lost = Index(1 + draw.below(1u << 20));
  if (draw.flag()) result.health = sample_health(draw);
  if (!result.groups.empty() && draw.below(4) == 0)
    result.groups.back().base_index = Index(1 + draw.below(1u << 20));
  return result;
}

inline DiskFinding sample_finding(Draw& draw) {
  DiskFinding finding;
  finding.what = draw.text(30);
  finding.file = draw.text(30);
  finding.offset = draw.u64();
  finding.found_at_s = static_cast<std::uint32_t>(draw.u64());
  finding.healed = draw.flag();
  return finding;
}

inline CommittedRun sample_run(Draw& draw) {
  CommittedRun run;
  run.first = Sequence(draw.u64());
  run.count = static_cast<std::uint32_t>(draw.u64());
  run.id = TxnId(draw.u64());
  run.time = draw.u64();
  return run;
}

inline Refusal sample_refusal(Draw& draw) {
  Refusal refusal;
  refusal.sequence = Sequence(draw.u64());
  refusal.code = static_cast<RefusalCode>(1 + draw.below(3));
  refusal.lock = static_cast<std::uint32_t>(draw.below(kTransactionLocksMax));
  refusal.id = TxnId(draw.u64());
  return refusal;
}

inline ReaderGroupResult sample_shares(Draw& draw) {
  ReaderGroupResult result;
  result.members = static_cast<std::uint32_t>(draw.u64());
  result.partitions = static_cast<std::uint32_t>(draw.u64());
  for (std::uint64_t left = draw.below(5); left > 0; --left) {
    ReaderShare share;
    share.group = GroupId(static_cast<std::uint32_t>(1 + draw.below(100)));
    share.epoch = Epoch(draw.u64());
    share.next = TxnId(draw.u64());
    share.revoked = draw.flag();
    result.shares.push_back(share);
  }
  return result;
}

inline ReaderGroupStatus sample_reader_group(Draw& draw) {
  ReaderGroupStatus group;
  group.name = sample_name(draw);
  for (std::uint64_t left = draw.below(4); left > 0; --left) {
    ReaderMember member;
    member.member = sample_member(draw);
    member.patience = io::milliseconds(static_cast<std::int64_t>(draw.below(5000)));
    group.members.push_back(member);
  }
  for (std::uint64_t left = draw.below(4); left > 0; --left) {
    ReaderPosition position;
    position.group = GroupId(static_cast<std::uint32_t>(1 + draw.below(100)));
    position.owner = sample_member(draw);
    position.heir = sample_member(draw);
    position.epoch = Epoch(draw.u64());
    position.next = TxnId(draw.u64());
    group.positions.push_back(position);
  }
  return group;
}

inline ClientReply sample_reply(std::uint64_t seed, std::uint64_t which) {
  Draw draw(seed);
  switch (which) {
    case 0: {
      CallError error;
      error.code = static_cast<ErrorCode>(1 + draw.below(12));
      error.hint = NodeId(draw.u64());
      error.retry_after.ns = static_cast<std::int64_t>(draw.u64());
      error.limit = draw.u64();
      error.text = draw.text(60);
      return error;
    }
    case 1: {
      AppendResult result;
      for (std::uint64_t left = draw.below(5); left > 0; --left) result.runs.push_back(sample_run(draw));
      for (std::uint64_t left = draw.below(5); left > 0; --left) {
        result.refusals.push_back(sample_refusal(draw));
      }
      return result;
    }
    case 2: {
      if (draw.below(2) == 0) return sample_matches(draw);
      return sample_feed(draw);
    }
    case 3: {
      const std::uint64_t mark = draw.u64();
      return HighWaterResult{TxnId(mark), Index(mark % 3), Index(mark % 5)};
    }
    case 4: {
      StatusResult result = sample_status(draw);
      if (seed % 2 == 1) return result;  // of a node whose disk is whole
      for (std::uint64_t left = draw.below(kFindingsMax + 1); left > 0; --left)
        result.findings.push_back(sample_finding(draw));
      return result;
    }
    case 6: {
      TransactionResult result;
      result.high_water = TxnId(draw.u64());
      if (draw.flag()) result.transaction = sample_committed(draw, TxnId(draw.u64()));
      return result;
    }
    case 7: return PartitionsResult{static_cast<std::uint32_t>(draw.u64())};
    case 8: return sample_shares(draw);
    case 9: {
      ReaderGroupsResult result;
      for (std::uint64_t left = draw.below(3); left > 0; --left) {
        result.groups.push_back(sample_reader_group(draw));
      }
      return result;
    }
    case 10: return TransferResult{};
    case 11: {
      RetentionResult result;
      for (std::uint64_t left = 1 + draw.below(3); left > 0; --left) {
        const GroupId group(static_cast<std::uint32_t>(1 + draw.below(100)));
        const HistoryLimits limits = sample_limits(draw);
        result.partitions.push_back({group, limits, TxnId(draw.u64())});
      }
      if (draw.flag()) {
        result.partitions.back().limits.before = TxnId(1 + draw.below(9));
        result.partitions.front().kept_for = draw.text(40);
      }
      return result;
    }
    case 12: {
      QueryResult result{TxnId(draw.u64()), {}};
      result.answer = draw.bytes(700);
      return result;
    }
    case 13: return PauseCommitsResult{io::microseconds(static_cast<std::int64_t>(draw.below(1u << 20)))};
    default: {
      ResolveResult result;  // half of them: burned, or not decided
      if (!draw.flag()) {
        result.undecided = draw.flag();
        return result;
      }
      result.committed = sample_run(draw);
      result.committed->count = 1;
      return result;
    }
  }
}

}  // namespace reel::wire
