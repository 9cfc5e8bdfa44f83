#include "node/retention.h"

#include <gtest/gtest.h>

#include "node/log/record.h"
#include "node/segments/test_shelf.h"
#include "node/test_alone.h"

namespace reel::node {
namespace {

TEST(Retention, ASegmentGoesWhenOneLimitIsPassed) {
  // A limit read the wrong way drops what was to be kept, or fills the disk.
  constexpr std::int64_t kNow = 1'000'000'000'000;
  struct Case {
    HistoryLimits limits;
    std::int64_t age_s;
    std::uint64_t bytes_behind;
    bool goes;
  };
  const Case cases[] = {
      {{0, {}}, 900, UINT64_MAX, false},
      {{100, {}}, 900, 99, false},
      {{100, {}}, 0, 100, true},
      {{0, io::seconds(60)}, 60, 0, false},
      {{0, io::seconds(60)}, 61, 0, true},
      {{100, io::seconds(60)}, 61, 5, true},
      {{100, io::seconds(60)}, 5, 100, true},
      {{100, io::seconds(60)}, 5, 5, false},
      {{0, io::seconds(1001)}, 1000, 0, false},  // longer than there was time
  };
  for (const Case& one : cases) {
    const auto last_time = static_cast<std::uint64_t>(kNow - io::seconds(one.age_s).ns);
    EXPECT_EQ(is_outdated(one.limits, last_time, one.bytes_behind, io::WallTime{kNow}), one.goes)
        << one.limits.bytes_max << " bytes, " << one.limits.age_max.ns << " ns, " << one.age_s << " s old, "
        << one.bytes_behind << " bytes behind";
  }
}

TEST(Retention, WhatIsLeftOfADamagedFileGoesToo) {
  // Without its seals it counts as no segment, and would be mended or lie there for ever.
  const segments::History history = segments::test_history(6, 60, 500);
  segments::WriterOptions small;
  small.block_bytes = 1000;
  small.write_bytes = 4096;
  segments::Shelf writing;
  std::vector<segments::Seal> seals;
  for (const std::size_t from : {0, 20, 40}) seals.push_back(writing.write(history, from, from + 20, small));
  journal::TestDisk::Image image = writing.disk.image();
  const segments::FileName name = seals[0].summary.name();
  for (const std::uint64_t sector : {std::uint64_t{0}, seals[0].last_sector() / io::kSectorBytes}) {
    image.at(text_of(name)).sectors[sector] = Bytes::copy_of(std::vector(io::kSectorBytes, std::byte{0x5a}));
  }
  const segments::Shelf shelf{journal::TestDisk(image)};
  const auto unneeded = [&](std::size_t log_begins, TxnId low_water) {
    return unneeded_segments(shelf.archive, history.group, history.positions[log_begins].entry.index,
                             low_water);
  };
  const std::vector nothing = std::vector<segments::FileName>{};
  ASSERT_EQ(shelf.archive.damages(history.group).size(), 1u);
  const TxnId second = history.positions[20].next_id;
  const TxnId third = history.positions[40].next_id;
  EXPECT_EQ(unneeded(60, TxnId(second.value - 1)), nothing);
  EXPECT_EQ(unneeded(19, third), nothing);
  EXPECT_EQ(unneeded(20, second), std::vector{name});
  EXPECT_EQ(unneeded(60, third), (std::vector{seals[1].summary.name(), name}));
}

TEST(Retention, SegmentsWithoutTransactionsStayUntilAMarkHasRisen) {
  // Only a mark tells a replica that lacks them that they are gone; without one it asks everybody for them in vain.
  segments::History history{GroupId(1), {}, {}};
  history.add({{Term(1), Index(1), EntryKind::empty, 0, io::checksum({})}, {}});
  history.add({{Term(1), Index(2), EntryKind::transactions, 0, io::checksum({})}, {}}, {TxnId(), 1, 1});
  segments::Shelf shelf;
  const segments::Summary empty = shelf.write(history, 0, 1, {}).summary;
  const segments::Summary next = shelf.write(history, 1, 2, {}).summary;
  ASSERT_EQ(empty.end.next_id, TxnId());
  const Index log_begins = next.end.entry.index;
  EXPECT_TRUE(unneeded_segments(shelf.archive, history.group, log_begins, TxnId()).empty());
  EXPECT_EQ(unneeded_segments(shelf.archive, history.group, log_begins, TxnId(1)), std::vector{empty.name()});
}

TEST(Retention, MarksMoveIntoLogsNowAndThen) {
  // Each time costs every node two saved states.
  const io::Duration look = io::seconds(1);
  EXPECT_EQ(trim_pause({0, io::seconds(86400)}, look), io::seconds(21600));
  EXPECT_EQ(trim_pause({0, io::seconds(4)}, look), io::seconds(10));
  EXPECT_EQ(trim_pause({0, io::seconds(86400), true}, look), io::seconds(600));
  EXPECT_EQ(trim_pause({0, {}, true}, look), io::seconds(600));
  EXPECT_FALSE(trims_logs({1, {}}));
}

// A node whose segments are small, with a client that appends and asks.
class RetentionTest : public testing::Test {
 protected:
  explicit RetentionTest(const NodeOptions& options = RetentionTest::options())
      : alone(fresh(options.journal), 1, options) {}
  static NodeOptions options() {
    NodeOptions options = small();
    options.group.compactor.segment_bytes = 4096;
    options.group.compactor.growth_per_snapshot = 1;
    options.journal.manifest_pages = 8;
    options.retention_interval = io::milliseconds(20);
    return options;
  }
  void SetUp() override {
    ASSERT_TRUE(alone.until([&] { return alone.leads(1); })) << alone.halted;
  }

  template <class Result>
  const Result* ask(const ClientCall& call) {
    alone.ask(++calls, call);
    alone.until([&] { return alone.answered<Result>(calls) || alone.answered<CallError>(calls); });
    return alone.answer<Result>(calls);
  }
  void append(std::uint32_t count) {
    const std::vector<std::byte> data(1024, std::byte{7});
    log::TransactionInput input;
    input.data = data;
    for (std::uint32_t i = 0; i < count; ++i) {
      const AppendCall call = single_append(group, {1, 1}, Sequence(++appended), input);
      ASSERT_NE(ask<AppendResult>(call), nullptr) << alone.halted;
    }
  }
  void join(const MemberId& member) {
    ASSERT_NE(ask<ReaderGroupResult>(
                  ReaderGroupCall{"g", member, ReaderGroupCall::Verb::join, kReaderPatienceMax, {}}),
              nullptr);
  }
  void report(const MemberId& member, TxnId next) {
    ASSERT_NE(ask<ReaderGroupResult>(ReaderGroupCall{
                  "g", member, ReaderGroupCall::Verb::report, {}, {{GroupId(1), Epoch(1), next, false}}}),
              nullptr);
  }
  PartitionRetention limit(const HistoryLimits& limits) {
    const auto* result = ask<RetentionResult>(RetentionCall{group, limits});
    return result == nullptr ? PartitionRetention{} : result->partitions.at(0);
  }
  bool begins_with(TxnId first) {
    return alone.until([&] { return status().first_kept == first; });
  }
  TxnId low_water() const { return alone.node().cluster_state().low_water(GroupId(1)); }
  GroupStatus status() const { return alone.node().status().groups.at(group.value - 1); }

  Alone alone;
  GroupId group{1};
  std::uint64_t calls = 0;
  std::uint64_t appended = 0;
};

TEST_F(RetentionTest, WhatACrashLeavesOfDroppedSegmentsIsNoDamage) {
  // Removals become durable in any order: the hole behind a segment that is back could be taken for lost history.
  const auto kept = [&] { return alone.node().archive()->files(group, segments::FileKind::segment).size(); };
  for (std::size_t count = 1; count <= 4; ++count) {
    append(20);
    ASSERT_TRUE(alone.until([&] { return kept() >= count; })) << alone.halted;
  }
  const std::string first = text_of(alone.node().archive()->segment(group, 0)->name());
  const journal::TestDisk::File before = alone.disk.image().at(first);
  limit({1, {}});
  ASSERT_TRUE(alone.until([&] { return kept() <= 2 && alone.disk.pending() == 0; }));
  journal::TestDisk::Image image = alone.disk.image();
  image[first] = before;
  NodeOptions slow = small();
  slow.retention_interval = io::seconds(60);
  Alone next(image, 2, slow);
  ASSERT_TRUE(next.until([&] { return next.leads(1) && next.disk.pending() == 0; })) << next.halted;
  ASSERT_TRUE(next.node().archive()->has_hole(group));
  EXPECT_EQ(next.node().disk_report().text, "ok");
}

TEST_F(RetentionTest, WhatIsDroppedIsSaidToBe) {
  // A reader that is sent on to what cannot be read either never gets anywhere.
  append(60);
  ASSERT_NE(ask<RetentionResult>(RetentionCall{GroupId(1), HistoryLimits{1, {}}}), nullptr);
  ASSERT_TRUE(alone.until([&] { return status().first_kept > TxnId(0); })) << alone.halted;
  EXPECT_GT(status().history_bytes, 0u);  // the newest segment stays
  EXPECT_EQ(ask<FeedResult>(FeedCall{GroupId(1), TxnId(0), 4096, {}}), nullptr);
  const auto* refusal = alone.answer<CallError>(calls);
  ASSERT_NE(refusal, nullptr);
  EXPECT_EQ(refusal->code, ErrorCode::truncated);
  const TxnId begins(refusal->limit);
  EXPECT_EQ(begins, low_water());
  const auto* rest = ask<TransactionResult>(TransactionCall{GroupId(1), begins});
  ASSERT_NE(rest, nullptr);
  EXPECT_EQ(rest->transaction->id, begins);
  EXPECT_EQ(ask<TransactionResult>(TransactionCall{GroupId(1), TxnId(begins.value - 1)}), nullptr);
}

TEST_F(RetentionTest, AReaderGroupThatHasNotReadKeepsIt) {
  // What goes before the group has read it is skipped for good.
  const MemberId ann{0, 1};
  const ReaderGroupCall join{"g", ann, ReaderGroupCall::Verb::join, kReaderPatienceMax, {}};
  ASSERT_NE(ask<ReaderGroupResult>(join), nullptr);
  append(60);
  ASSERT_NE(ask<RetentionResult>(RetentionCall{GroupId(), HistoryLimits{1, {}}}), nullptr);
  append(10);
  EXPECT_EQ(low_water(), TxnId(0));
  EXPECT_EQ(status().first_kept, TxnId(0));
  const ReaderGroupCall report{
      "g", ann, ReaderGroupCall::Verb::report, {}, {{GroupId(1), Epoch(1), TxnId(30), false}}};
  ASSERT_NE(ask<ReaderGroupResult>(report), nullptr);
  ASSERT_TRUE(alone.until([&] { return status().first_kept > TxnId(0); })) << alone.halted;
  EXPECT_LE(low_water(), TxnId(30));
}

TEST_F(RetentionTest, WhoHasMuchToDropDoesNotWaitForItsTurn) {
  // Among many partitions each is seldom looked at: one that grows fast could outgrow its limit for ever.
  constexpr std::uint32_t kPartitions = 256;  // four looks for all of them
  for (std::size_t i = 0; i < 8 * kSegmentsAtOnce; ++i) {
    append(4);
    ASSERT_TRUE(alone.until([&] { return alone.node().archive()->segment(group, i) != nullptr; }));
  }
  ASSERT_NE(ask<PartitionsResult>(CreatePartitionsCall{kPartitions}), nullptr);
  ASSERT_TRUE(alone.until([&] { return alone.node().group(GroupId(kPartitions)) != nullptr; }))
      << alone.halted;
  limit({1, {}});
  const auto left = [&] { return alone.node().archive()->segment(group, kSegmentsAtOnce) != nullptr; };
  const io::Instant begin = alone.time();
  while (left() && alone.halted.empty() && alone.time() - begin < options().retention_interval * 20)
    alone.go_on();
  EXPECT_FALSE(left()) << alone.halted;
}

class ManyStatesRetentionTest : public RetentionTest {
 protected:
  static NodeOptions options() {
    NodeOptions options = RetentionTest::options();
    options.group.compactor.snapshots_kept = 4;
    return options;
  }
  ManyStatesRetentionTest() : RetentionTest(options()) {}
};

TEST_F(ManyStatesRetentionTest, WhatPrecedesTheStateOfAStartLeavesTheLog) {
  // That state places no transaction before itself, and the log begins behind an older one.
  const auto states = [&] { return alone.node().archive()->files(group, segments::FileKind::snapshot); };
  for (std::size_t count = 1; count <= 3; ++count) {
    append(4);
    ASSERT_TRUE(alone.until([&] { return states().size() >= count; })) << alone.halted;
  }
  const TxnId mark = states()[1].end.next_id;
  Alone next(alone.disk.image(), 2, options());
  ASSERT_TRUE(next.until([&] { return next.leads(1); })) << next.halted;
  next.ask(1, RetentionCall{group, HistoryLimits{0, {}, false, mark}});
  EXPECT_TRUE(next.until([&] { return next.node().status().groups.at(0).first_kept == mark; }))
      << next.halted;
}

// Its segments are as large as they are in production: what a test appends fills none.
class QuietRetentionTest : public RetentionTest {
 protected:
  static NodeOptions options() {
    NodeOptions options = small();
    options.retention_interval = io::milliseconds(20);
    return options;
  }
  QuietRetentionTest() : RetentionTest(options()) {}
};

TEST_F(QuietRetentionTest, AgeHoldsThoughNoSegmentIsFull) {
  // Somebody promised that nothing is kept longer, and a partition with little traffic keeps it for weeks.
  append(5);
  limit({0, io::milliseconds(400)});
  ASSERT_TRUE(begins_with(TxnId(5))) << alone.halted << status().first_kept.value;
  EXPECT_EQ(low_water(), TxnId(5));
  EXPECT_EQ(ask<FeedResult>(FeedCall{GroupId(1), TxnId(4), 4096, {}}), nullptr);
  const auto* refusal = alone.answer<CallError>(calls);
  ASSERT_NE(refusal, nullptr);
  EXPECT_EQ(refusal->code, ErrorCode::truncated);
  EXPECT_EQ(refusal->limit, 5u);
  append(1);
  const auto* next = ask<TransactionResult>(TransactionCall{GroupId(1), TxnId(5)});
  ASSERT_NE(next, nullptr);
  EXPECT_TRUE(next->transaction.has_value());
  // What is left is enough to start with.
  Alone again(alone.disk.image(), 2, small());
  ASSERT_TRUE(again.until([&] { return again.leads(1); })) << again.halted;
  EXPECT_EQ(again.node().status().groups.at(0).high_water, TxnId(6));
}

TEST_F(QuietRetentionTest, SoItDoesWhereNothingFollows) {
  // The last transactions of a partition that nobody writes to any more are the first that somebody asks about. In partition 0 the
  // marks themselves follow.
  ASSERT_NE(ask<PartitionsResult>(CreatePartitionsCall{2}), nullptr);
  ASSERT_TRUE(alone.until([&] { return alone.leads(2); })) << alone.halted;
  group = GroupId(2);
  append(3);
  limit({0, io::milliseconds(400)});
  ASSERT_TRUE(begins_with(TxnId(3))) << alone.halted << status().first_kept.value;
  const Index last = status().last;
  for (int i = 0; i < 500; ++i) alone.go_on();
  EXPECT_EQ(status().last, last);  // once is enough
}

TEST_F(QuietRetentionTest, AnOperatorsMarkDoesNotWaitForALogWhoseTimeIsAhead) {
  // All clocks were a year ahead once: what was to go at once would stay until the saved state looks old enough.
  ASSERT_NE(ask<PartitionsResult>(CreatePartitionsCall{2}), nullptr);
  ASSERT_TRUE(alone.until([&] { return alone.leads(2); })) << alone.halted;
  group = GroupId(2);
  alone.clock_ahead = io::seconds(std::int64_t{365} * 86'400);
  append(3);
  alone.clock_ahead = {};
  limit({0, {}, false, TxnId(3)});
  EXPECT_TRUE(begins_with(TxnId(3))) << alone.halted << status().first_kept.value;
}

TEST_F(QuietRetentionTest, NothingIsPackedForLimitsThatAreFarAway) {
  // A segment for every few transactions would cost more than it brings.
  append(5);
  limit({0, io::seconds(86400)});
  for (int i = 0; i < 500; ++i) alone.go_on();
  EXPECT_EQ(status().history_bytes, 0u);
  EXPECT_EQ(status().first_kept, TxnId(0));
}

TEST_F(QuietRetentionTest, WhatAllGroupsHaveReadGoes) {
  // Without it the log grows for ever, though everybody is done with it; too much of it, and somebody is not.
  const MemberId ann{0, 1};
  append(5);
  limit({0, {}, true});
  for (int i = 0; i < 600; ++i) alone.go_on();
  EXPECT_EQ(low_water(), TxnId(0));  // nobody reads, so nobody has read it
  join(ann);
  ASSERT_TRUE(alone.until([&] { return status().kept_for == "reader group g"; })) << status().kept_for;
  report(ann, TxnId(3));
  ASSERT_TRUE(begins_with(TxnId(3))) << alone.halted << status().first_kept.value;
  EXPECT_EQ(limit({0, {}, true}).kept_for, "reader group g");
}

TEST_F(QuietRetentionTest, WhatPrecedesAnOperatorsMarkGoesOnceItIsRead) {
  // An order that overtakes a reader group takes transactions away from it; one that comes to nothing needs a reason.
  const MemberId ann{0, 1};
  join(ann);
  append(5);
  report(ann, TxnId(2));
  limit({0, {}, false, TxnId(4)});
  ASSERT_TRUE(begins_with(TxnId(2))) << alone.halted << status().first_kept.value;
  ASSERT_TRUE(alone.until([&] { return status().kept_for == "reader group g"; })) << status().kept_for;
  report(ann, TxnId(5));
  ASSERT_TRUE(begins_with(TxnId(4))) << alone.halted << status().first_kept.value;
  ASSERT_TRUE(alone.until([&] { return status().kept_for.empty(); })) << status().kept_for;
  EXPECT_EQ(low_water(), TxnId(4));
}

TEST_F(QuietRetentionTest, AnOperatorsMarkDoesNotWaitForTheTurnOfWhatWasRead) {
  // What was read goes only now and then, and more than the operator names may have been read.
  const MemberId ann{0, 1};
  join(ann);
  append(5);
  report(ann, TxnId(1));
  limit({0, {}, true});
  ASSERT_TRUE(begins_with(TxnId(1))) << alone.halted;
  report(ann, TxnId(5));
  const io::Instant ordered = alone.time();
  limit({0, {}, true, TxnId(3)});
  ASSERT_TRUE(alone.until([&] { return low_water() >= TxnId(3); })) << alone.halted;
  EXPECT_LT(alone.time() - ordered, options().retention_interval * 20);
}

TEST_F(QuietRetentionTest, ADroppedTimeStopsOnlyWhoHasNotPassedIt) {
  // A reader that has missed nothing could be told that it has; or one that has, not.
  append(5);
  limit({0, {}, false, TxnId(3)});
  ASSERT_TRUE(begins_with(TxnId(3))) << alone.halted;
  EXPECT_EQ(ask<FeedResult>(FeedCall{group, TxnId(2), 4096, {}, 1}), nullptr);
  const auto* rest = ask<FeedResult>(FeedCall{group, TxnId(3), 4096, {}, 1});
  ASSERT_NE(rest, nullptr);
  EXPECT_FALSE(rest->entries.empty());
}

}  // namespace
}  // namespace reel::node
