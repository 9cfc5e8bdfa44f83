// Entries of one cluster's log, taken by another as they are.
#include <gtest/gtest.h>

#include "io/ports/checksum.h"
#include "node/log/record.h"
#include "node/test_alone.h"

namespace reel::node {
namespace {

constexpr SessionId kSession{7, 1};

class RestoringTest : public testing::Test {
 protected:
  void SetUp() override {
    for (Alone* each : {&from, &to}) {
      ASSERT_TRUE(each->until([&] { return each->leads(1); })) << each->halted;
    }
  }

  template <class Result>
  const Result* ask(Alone& whom, const ClientCall& call) {
    whom.ask(++calls, call);
    whom.until([&] { return whom.answered<Result>(calls) || whom.answered<CallError>(calls); });
    return whom.answer<Result>(calls);
  }
  // Changes `key`, having applied what is before `based_on`.
  static AppendCall change(std::uint64_t sequence, std::uint64_t key, TxnId based_on) {
    const std::vector<std::byte> data(100 + sequence, std::byte{7});
    const LockKey lock{key, key};
    log::TransactionInput input;
    input.data = data;
    input.write_locks = {&lock, 1};
    input.based_on = based_on;
    std::vector<std::byte> block;
    log::append_record(block, input);
    AppendCall call;
    call.group = GroupId(1);
    call.session = kSession;
    call.first = Sequence(sequence);
    call.count = 1;
    call.block = Bytes::copy_of(block);
    return call;
  }
  // Twenty transactions, and one request that was burned in the middle.
  void make_history() {
    for (std::uint64_t sequence = 1; sequence <= 21; ++sequence) {
      if (sequence == 10) {
        ASSERT_NE(ask<ResolveResult>(from, ResolveCall{GroupId(1), kSession, {}, Sequence(10)}), nullptr);
      } else {
        const TxnId based_on = from.node().group(GroupId(1))->state().next_id();
        ASSERT_NE(ask<AppendResult>(from, change(sequence, sequence % 3, TxnId(based_on.value - 1))),
                  nullptr);
      }
    }
  }
  std::vector<Bytes> entries_of(Alone& whom, TxnId first = TxnId(0)) {
    const auto* fed = ask<FeedResult>(whom, FeedCall{GroupId(1), first, 1u << 20, {}});
    return fed == nullptr ? std::vector<Bytes>() : fed->entries;
  }
  // The history without its first seven transactions, behind a base that stands for them.
  std::vector<Bytes> late_entries() {
    make_history();
    const std::vector<Bytes> all = entries_of(from);
    std::vector<Bytes> late(all.begin() + 7, all.end());
    late_time = log::parse_entry(late.front().span())->header.time;
    late.insert(late.begin(), Bytes::copy_of(log::encode_base({TxnId(7), late_time - 1})));
    return late;
  }
  // The error that the call must end in.
  template <class Result>
  CallError refusal(Alone& whom, const ClientCall& call) {
    EXPECT_EQ(ask<Result>(whom, call), nullptr);
    const CallError* error = whom.answer<CallError>(calls);
    return error == nullptr ? CallError{} : *error;
  }

  Alone from{fresh(), 1};
  Alone to{fresh(), 1};
  std::uint64_t calls = 0;
  std::uint64_t late_time = 0;  // of the first of late_entries() that is a transaction's
};

TEST_F(RestoringTest, NothingIsForgotten) {
  // A restored log that does not know its requests or locks any more commits twice what clients repeat, or lets through
  // what is in conflict.
  make_history();
  const std::vector<Bytes> entries = entries_of(from);
  ASSERT_EQ(entries.size(), 21u);
  const std::vector<Bytes> first(entries.begin(), entries.begin() + 7);
  const std::vector<Bytes> rest(entries.begin() + 7, entries.end());
  const auto* some = ask<HighWaterResult>(to, RestoreCall{GroupId(1), first});
  ASSERT_NE(some, nullptr) << to.halted;
  EXPECT_EQ(some->high_water, TxnId(7));
  EXPECT_EQ(ask<HighWaterResult>(to, RestoreCall{GroupId(1), first}), nullptr);
  EXPECT_EQ(to.answer<CallError>(calls)->code, ErrorCode::out_of_order);
  EXPECT_EQ(to.answer<CallError>(calls)->limit, 7u);
  ASSERT_NE(ask<HighWaterResult>(to, RestoreCall{GroupId(1), rest}), nullptr) << to.halted;
  EXPECT_EQ(entries_of(to), entries);

  const auto* again = ask<AppendResult>(to, change(5, 5 % 3, TxnId(3)));
  ASSERT_NE(again, nullptr);
  ASSERT_EQ(again->runs.size(), 1u);
  EXPECT_EQ(again->runs[0].id, TxnId(4));
  const auto* burned = ask<AppendResult>(to, change(10, 0, TxnId(19)));
  ASSERT_NE(burned, nullptr);
  ASSERT_EQ(burned->refusals.size(), 1u);
  EXPECT_EQ(burned->refusals[0].code, RefusalCode::burned);
  const auto* stale = ask<AppendResult>(to, change(22, 0, TxnId(5)));
  ASSERT_NE(stale, nullptr);
  ASSERT_EQ(stale->refusals.size(), 1u);
  EXPECT_EQ(stale->refusals[0].code, RefusalCode::conflict);
  const auto* next = ask<AppendResult>(to, change(23, 0, TxnId(19)));
  ASSERT_NE(next, nullptr);
  ASSERT_EQ(next->runs.size(), 1u);
  EXPECT_EQ(next->runs[0].id, TxnId(20));
}

TEST_F(RestoringTest, WhatNoLeaderWroteStopsNobody) {
  // The state machine asserts what a leader decides: one bad entry in the log, and no node starts any more.
  make_history();
  const std::vector<Bytes> entries = entries_of(from);
  std::uint64_t taken = 0;
  for (std::uint64_t round = 0; round < 4000; ++round) {
    std::vector<std::byte> bytes(entries[taken].span().begin(), entries[taken].span().end());
    const std::uint64_t draw = io::keyed_hash(11, {round});
    const std::size_t heads = log::kEntryHeaderBytes + log::kSectionHeaderBytes + log::kRecordHeaderBytes;
    bytes[draw % std::min(heads, bytes.size())] ^= std::byte{1} << ((draw >> 32) % 8);
    if (ask<HighWaterResult>(to, RestoreCall{GroupId(1), {Bytes::copy_of(bytes)}}) != nullptr) ++taken;
    ASSERT_EQ(to.halted, "");
    if (taken == entries.size()) break;
  }
  EXPECT_GT(taken, 3u);  // a header of another value, another session: as good as any
  EXPECT_EQ(ask<HighWaterResult>(to, RestoreCall{GroupId(1), {}}), nullptr);
  AppendCall append = change(100, 9, TxnId(0));
  append.session = {9, 9};
  append.opened = Index(1000);  // sessions that entries go on with, and nobody has opened, count as dropped
  ASSERT_NE(ask<AppendResult>(to, append), nullptr) << to.answer<CallError>(calls)->text;
  Alone next(to.disk.crash(std::vector(to.disk.units().size(), journal::TestDisk::Fate::kept)), 2);
  EXPECT_TRUE(next.until([&] { return next.leads(1); })) << next.halted;
}

TEST_F(RestoringTest, ALogWithoutItsBeginningHasTheSameIds) {
  // A backup that began late could come back with other ids, or its readers wait for ever for what nobody has.
  const std::vector<Bytes> late = late_entries();
  const auto* done = ask<HighWaterResult>(to, RestoreCall{GroupId(1), late});
  ASSERT_NE(done, nullptr) << to.halted << to.answer<CallError>(calls)->text;
  EXPECT_EQ(done->high_water, TxnId(20));
  const auto expect_late = [&](Alone& whom) {
    EXPECT_EQ(entries_of(whom, TxnId(7)), std::vector<Bytes>(late.begin() + 1, late.end()));
    FeedCall feed{GroupId(1), TxnId(6), 1u << 20, {}};
    CallError dropped = refusal<FeedResult>(whom, feed);
    EXPECT_EQ(dropped.code, ErrorCode::truncated);
    EXPECT_EQ(dropped.limit, 7u);
    dropped = refusal<TransactionResult>(whom, TransactionCall{GroupId(1), TxnId(0)});
    EXPECT_EQ(dropped.code, ErrorCode::truncated);
    feed.from = TxnId(0);
    feed.from_time = late_time - 1;  // there may have been one
    EXPECT_EQ(refusal<FeedResult>(whom, feed).code, ErrorCode::truncated);
    feed.from_time = late_time;
    EXPECT_NE(ask<FeedResult>(whom, feed), nullptr);
    EXPECT_EQ(whom.node().status().groups.front().first_kept, TxnId(7));
  };
  expect_late(to);
  // Reader groups begin where the log does.
  const auto low_water = [&] { return to.node().cluster_state().low_water(GroupId(1)); };
  EXPECT_TRUE(to.until([&] { return low_water() == TxnId(7); })) << to.halted;
  Alone next(to.disk.crash(std::vector(to.disk.units().size(), journal::TestDisk::Fate::kept)), 2);
  ASSERT_TRUE(next.until([&] { return next.leads(1); })) << next.halted;
  expect_late(next);
}

TEST_F(RestoringTest, WhatNobodyKnowsAnyMoreIsNotCommittedAgain) {
  // Requests and locks of what was dropped could count as new.
  const std::vector<Bytes> late = late_entries();
  ASSERT_NE(ask<HighWaterResult>(to, RestoreCall{GroupId(1), {late.front()}}), nullptr) << to.halted;
  AppendCall old = change(5, 1, TxnId(6));  // was committed as transaction 4
  CallError expired = refusal<AppendResult>(to, old);
  EXPECT_EQ(expired.code, ErrorCode::expired);
  old.opened = from.node().group(GroupId(1))->state().applied();  // whatever its own cluster said
  expired = refusal<AppendResult>(to, old);
  EXPECT_EQ(expired.code, ErrorCode::expired);
  const std::vector<Bytes> rest(late.begin() + 1, late.end());
  ASSERT_NE(ask<HighWaterResult>(to, RestoreCall{GroupId(1), rest}), nullptr) << to.halted;
  expired = refusal<AppendResult>(to, old);
  EXPECT_EQ(expired.code, ErrorCode::expired);  // though it did more later

  AppendCall fresh = change(1, 1, TxnId(5));
  fresh.session = {8, 8};
  fresh.opened = Index(expired.limit);
  const auto* stale = ask<AppendResult>(to, fresh);
  ASSERT_NE(stale, nullptr) << to.answer<CallError>(calls)->text;
  ASSERT_EQ(stale->refusals.size(), 1u);
  EXPECT_EQ(stale->refusals[0].code, RefusalCode::conflict);  // with one that came later
  fresh = change(2, 99, TxnId(5));
  fresh.session = {8, 8};
  fresh.opened = Index(expired.limit);
  stale = ask<AppendResult>(to, fresh);
  ASSERT_NE(stale, nullptr);
  ASSERT_EQ(stale->refusals.size(), 1u);
  EXPECT_EQ(stale->refusals[0].code, RefusalCode::stale);
  EXPECT_EQ(stale->refusals[0].id, TxnId(7));
  fresh = change(3, 99, TxnId(6));
  fresh.session = {8, 8};
  fresh.opened = Index(expired.limit);
  const auto* next = ask<AppendResult>(to, fresh);
  ASSERT_NE(next, nullptr);
  ASSERT_EQ(next->runs.size(), 1u);
  EXPECT_EQ(next->runs[0].id, TxnId(20));
}

TEST_F(RestoringTest, OnlyAnEmptyPartitionTakesABase) {
  // A base in the middle of a log would lose what is before it.
  const std::vector<Bytes> late = late_entries();
  const RestoreCall base{GroupId(1), {late.front()}};
  EXPECT_EQ(refusal<HighWaterResult>(from, base).code, ErrorCode::out_of_order);
  ASSERT_NE(ask<HighWaterResult>(to, base), nullptr);
  ASSERT_NE(ask<HighWaterResult>(to, base), nullptr);  // it is passed over
  const Bytes other = Bytes::copy_of(log::encode_base({TxnId(8), late_time}));
  EXPECT_EQ(refusal<HighWaterResult>(to, RestoreCall{GroupId(1), {other}}).code, ErrorCode::out_of_order);
  const Bytes impossible = Bytes::copy_of(log::encode_base({TxnId(7), 6}));
  EXPECT_EQ(refusal<HighWaterResult>(to, RestoreCall{GroupId(1), {impossible}}).code, ErrorCode::malformed);
  const std::vector<Bytes> rest(late.begin() + 1, late.end());
  ASSERT_NE(ask<HighWaterResult>(to, RestoreCall{GroupId(1), rest}), nullptr);
  EXPECT_EQ(entries_of(to, TxnId(7)), rest);
  EXPECT_EQ(refusal<HighWaterResult>(to, base).code, ErrorCode::out_of_order);
}

}  // namespace
}  // namespace reel::node
