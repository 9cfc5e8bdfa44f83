#include "node/client/group_reader.h"

#include <gtest/gtest.h>

#include "node/log/test_entry.h"

namespace reel::client::group_reader_test {
namespace {

constexpr MemberId kSelf{7, 7};

// The member against a coordinator and feeds that the test plays.
class GroupReaderTest : public testing::Test {
 protected:
  GroupReaderTest() {
    GroupReaderOptions options;
    options.nodes = {NodeId(1), NodeId(2), NodeId(3)};
    options.name = "g";
    options.member = kSelf;
    options.patience = io::seconds(3);
    reader.emplace(options);
    pump();
  }

  void pump() {
    reader->pump(now, out);
    for (OutgoingCall& call : std::exchange(out.calls(), {})) {
      if (std::holds_alternative<ReaderGroupCall>(call.body)) {
        reports.push_back(std::move(call));
      } else {
        feeds.push_back(std::move(call));
      }
    }
    for (const io::CallId call : std::exchange(out.cancels(), {})) cancelled.push_back(call);
    for (const ShareChange& change : reader->take_changes()) changes.push_back(change);
  }
  void pass(io::Duration time) {
    now.monotonic = now.monotonic + time;
    pump();
  }
  const ReaderGroupCall& report() const { return std::get<ReaderGroupCall>(reports.back().body); }
  void answer(const ClientReply& reply) {
    EXPECT_TRUE(reader->on_reply(reports.back().call, reply, now, out));
    pump();
  }
  void assign(std::vector<ReaderShare> shares) { answer(ReaderGroupResult{1, 3, std::move(shares)}); }
  // The feed of a group answers with `count` transactions from where it was asked.
  void feed(GroupId group, std::uint32_t count) {
    const auto it = std::find_if(feeds.rbegin(), feeds.rend(), [&](const OutgoingCall& call) {
      return std::get<FeedCall>(call.body).group == group;
    });
    ASSERT_NE(it, feeds.rend());
    const TxnId from = std::get<FeedCall>(it->body).from;
    const auto payload =
        log::test_payload(from, 1000, {{1, 1}, Sequence(1), count}, log::test_records(count));
    FeedResult result;
    result.high_water = from + count;
    result.entries.push_back(Bytes::copy_of(payload));
    EXPECT_TRUE(reader->on_reply(it->call, result, now, out));
    reader->drain([&](GroupId id, Epoch epoch, const log::Transaction& transaction) {
      handed.emplace_back(id, epoch, transaction.id);
    });
    pump();
  }

  io::Now now{};
  Calls out;
  std::optional<GroupReader> reader;
  std::vector<OutgoingCall> reports;
  std::vector<OutgoingCall> feeds;
  std::vector<io::CallId> cancelled;
  std::vector<ShareChange> changes;
  std::vector<std::tuple<GroupId, Epoch, TxnId>> handed;
};

TEST_F(GroupReaderTest, JoinsAndReadsFromTheGroupsPosition) {
  // Begun elsewhere, it would skip or repeat what the group did before.
  EXPECT_EQ(report().verb, ReaderGroupCall::Verb::join);
  assign({{GroupId(2), Epoch(5), TxnId(40), false}});
  ASSERT_EQ(feeds.size(), 1u);
  EXPECT_EQ(std::get<FeedCall>(feeds[0].body).from, TxnId(40));
  feed(GroupId(2), 3);
  ASSERT_EQ(handed.size(), 3u);
  EXPECT_EQ(handed[0], std::make_tuple(GroupId(2), Epoch(5), TxnId(40)));
}

TEST_F(GroupReaderTest, ReportsWhatIsDoneAndNoMore) {
  // What is reported and not done would be skipped when this process dies.
  assign({{GroupId(1), Epoch(1), TxnId(0), false}});
  feed(GroupId(1), 5);
  pass(io::seconds(1));
  EXPECT_TRUE(report().progress.empty());
  assign({{GroupId(1), Epoch(1), TxnId(0), false}});
  reader->done(GroupId(1), Epoch(1), TxnId(9));  // never handed over
  reader->done(GroupId(1), Epoch(1), TxnId(3));
  pass(io::seconds(1));
  ASSERT_EQ(report().progress.size(), 1u);
  EXPECT_EQ(report().progress[0], (ReaderProgress{GroupId(1), Epoch(1), TxnId(3), false}));
  // Not answered: said again.
  EXPECT_TRUE(reader->on_failed(reports.back().call, now, out));
  pass(io::seconds(1));
  EXPECT_EQ(report().progress.size(), 1u);
  assign({{GroupId(1), Epoch(1), TxnId(3), false}});
  pass(io::seconds(1));
  EXPECT_TRUE(report().progress.empty());
}

TEST_F(GroupReaderTest, ARevokedShareIsReleasedWhenItsWorkIsDone) {
  // Released earlier, the next owner would do again what is being done.
  assign({{GroupId(1), Epoch(1), TxnId(0), false}});
  feed(GroupId(1), 5);
  pass(io::seconds(1));
  assign({{GroupId(1), Epoch(1), TxnId(0), true}});
  const std::size_t before = feeds.size();
  pass(io::seconds(1));
  EXPECT_EQ(feeds.size(), before) << "it is read no more";
  EXPECT_TRUE(report().progress.empty());
  assign({{GroupId(1), Epoch(1), TxnId(0), true}});
  reader->done(GroupId(1), Epoch(1), TxnId(5));
  pump();  // at once: somebody waits
  ASSERT_EQ(report().progress.size(), 1u);
  EXPECT_EQ(report().progress[0], (ReaderProgress{GroupId(1), Epoch(1), TxnId(5), true}));
  assign({});
  EXPECT_EQ(reader->shares(), 0u);
  EXPECT_EQ(changes.back(), (ShareChange{GroupId(1), Epoch(1), false, TxnId(0)}));
}

TEST_F(GroupReaderTest, AShareThatNobodyWaitsForAnyMoreIsReadOn) {
  // The heir died before the release: without that, its owner would sit on the partition and read nothing of it.
  assign({{GroupId(1), Epoch(1), TxnId(0), false}});
  feed(GroupId(1), 5);
  pass(io::seconds(1));
  assign({{GroupId(1), Epoch(1), TxnId(0), true}});
  pass(io::seconds(1));
  assign({{GroupId(1), Epoch(1), TxnId(0), false}});
  EXPECT_EQ(std::get<FeedCall>(feeds.back().body).from, TxnId(5));
  feed(GroupId(1), 2);
  EXPECT_EQ(handed.size(), 7u);
}

TEST_F(GroupReaderTest, RetiresWhenAReleasedShareComesBack) {
  // A late copy of the release would give the next heir what is being read here.
  assign({{GroupId(1), Epoch(1), TxnId(0), true}, {GroupId(2), Epoch(1), TxnId(0), false}});
  ASSERT_TRUE(report().progress.at(0).released);
  feed(GroupId(2), 5);
  const std::size_t calls = feeds.size() + reports.size();
  assign({{GroupId(1), Epoch(1), TxnId(0), false}, {GroupId(2), Epoch(1), TxnId(0), false}});
  EXPECT_EQ(feeds.size() + reports.size(), calls) << "it waits for its work";
  reader->done(GroupId(2), Epoch(1), TxnId(5));
  pump();
  EXPECT_EQ(report().verb, ReaderGroupCall::Verb::leave);
  EXPECT_EQ(report().progress.at(1).next, TxnId(5));
  assign({});
  EXPECT_FALSE(reader->has_left());
  EXPECT_EQ(report().verb, ReaderGroupCall::Verb::join);
  EXPECT_NE(report().member, kSelf);
}

TEST_F(GroupReaderTest, RemembersAReleaseBeyondALapse) {
  // The report that was never answered is the likeliest to come late.
  assign({{GroupId(1), Epoch(1), TxnId(0), true}});
  pass(io::seconds(3));
  pass(io::seconds(1));
  ASSERT_EQ(report().verb, ReaderGroupCall::Verb::join);
  assign({{GroupId(1), Epoch(1), TxnId(0), false}});
  EXPECT_TRUE(feeds.empty());
  EXPECT_EQ(report().verb, ReaderGroupCall::Verb::leave);
}

TEST_F(GroupReaderTest, AllowsForDrift) {
  // With its clock 500 ppm slow, and the leader's as much fast, it is put out 3 ms early.
  assign({{GroupId(1), Epoch(1), TxnId(0), false}});
  pass(io::milliseconds(2997));
  EXPECT_EQ(reader->shares(), 0u);
}

TEST_F(GroupReaderTest, WithoutAnswersItGivesItsSharesUp) {
  // By then the coordinator may have given them to others: two would work on one partition.
  assign({{GroupId(1), Epoch(1), TxnId(0), false}});
  for (int i = 0; i < 29; ++i) {
    pass(io::milliseconds(100));
    if (!reports.empty()) static_cast<void>(reader->on_failed(reports.back().call, now, out));
  }
  EXPECT_EQ(reader->shares(), 1u);
  pass(io::milliseconds(200));
  EXPECT_EQ(reader->shares(), 0u);
  pass(io::seconds(1));
  EXPECT_EQ(report().verb, ReaderGroupCall::Verb::join);
}

TEST_F(GroupReaderTest, PutOutItJoinsAgain) {
  // A member that was put out once would read nothing any more.
  assign({{GroupId(1), Epoch(1), TxnId(0), false}});
  pass(io::seconds(1));
  CallError error;
  error.code = ErrorCode::expired;
  answer(error);
  EXPECT_EQ(reader->shares(), 0u);
  EXPECT_EQ(report().verb, ReaderGroupCall::Verb::join);
  assign({{GroupId(1), Epoch(3), TxnId(2), false}});
  EXPECT_EQ(changes.back(), (ShareChange{GroupId(1), Epoch(3), true, TxnId(2)}));
}

TEST_F(GroupReaderTest, ANewEpochIsANewShare) {
  // Lost and regained between two reports: others worked on it meanwhile.
  assign({{GroupId(1), Epoch(1), TxnId(0), false}});
  feed(GroupId(1), 5);
  reader->done(GroupId(1), Epoch(1), TxnId(2));
  pass(io::seconds(1));
  assign({{GroupId(1), Epoch(3), TxnId(4), false}});
  ASSERT_EQ(changes.size(), 3u);
  EXPECT_FALSE(changes[1].gained);
  EXPECT_EQ(changes[2], (ShareChange{GroupId(1), Epoch(3), true, TxnId(4)}));
  EXPECT_EQ(std::get<FeedCall>(feeds.back().body).from, TxnId(4));
  reader->done(GroupId(1), Epoch(1), TxnId(5));  // of the lost one
  pass(io::seconds(1));
  EXPECT_TRUE(report().progress.empty());
}

TEST_F(GroupReaderTest, LeavesWithItsProgress) {
  // Work that was done would be done again by who comes next.
  assign({{GroupId(1), Epoch(1), TxnId(0), false}});
  feed(GroupId(1), 5);
  reader->done(GroupId(1), Epoch(1), TxnId(5));
  reader->leave();
  pump();
  EXPECT_EQ(report().verb, ReaderGroupCall::Verb::leave);
  ASSERT_EQ(report().progress.size(), 1u);
  EXPECT_FALSE(reader->has_left());
  assign({});
  EXPECT_TRUE(reader->has_left());
  EXPECT_EQ(reader->deadline(), io::kNever);
}

TEST_F(GroupReaderTest, JoinsWhereAnswersTakeLongerThanItsTimeout) {
  // Each call to join was committed, and given up just before its answer came.
  const io::Duration answer_takes = io::milliseconds(1200);
  reader.emplace(GroupReaderOptions{.nodes = {NodeId(1), NodeId(2), NodeId(3)},
                                    .name = "g",
                                    .member = kSelf,
                                    .patience = io::seconds(3),
                                    .call_timeout = io::seconds(1)});
  for (int i = 0; i < 20; ++i) {
    const std::size_t before = reports.size();
    if (reader->shares() == 0) {
      while (reports.size() == before) pass(io::milliseconds(1));
    }
    cancelled.clear();
    pass(answer_takes);
    if (std::ranges::count(cancelled, reports.back().call) == 0)
      assign({{GroupId(1), Epoch(1), TxnId(0), false}});
  }
  EXPECT_EQ(changes, (std::vector<ShareChange>{{GroupId(1), Epoch(1), true, TxnId(0)}}))
      << "gained, and kept";
  EXPECT_EQ(reader->repeats().timed_out, 3u);
}

TEST_F(GroupReaderTest, FollowsTheLeader) {
  // A report that keeps going to a follower lets the member be put out.
  CallError error;
  error.code = ErrorCode::not_leader;
  error.hint = NodeId(3);
  answer(error);
  pass(io::seconds(1));
  EXPECT_EQ(reports.back().to, NodeId(3));
}

// A member that nobody answers could be counted as one that stood still, or one that did could go unnoticed.
TEST_F(GroupReaderTest, TellsStandingStillFromGettingNoAnswer) {
  assign({});
  pass(io::seconds(3));
  EXPECT_EQ(report().verb, ReaderGroupCall::Verb::join);
  EXPECT_EQ(reader->repeats().overslept, 0u);
  assign({});
  pass(io::seconds(4));
  EXPECT_EQ(reader->repeats().overslept, 1u);
  pass(io::seconds(4));
  EXPECT_EQ(reader->repeats().overslept, 1u);
}

class SlowFeed : public GroupReaderTest {
 protected:
  static constexpr ReaderShare kShare{GroupId(1), Epoch(1), TxnId(0), false};
  SlowFeed() {
    for (int lapses = 0; lapses < 2; ++lapses) {
      assign({kShare});
      pass(io::seconds(3));
      pass(io::seconds(1));
    }
  }
  bool is_cancelled(const OutgoingCall& call) const { return std::ranges::count(cancelled, call.call) > 0; }
};

// An answer that takes longer than the patience could be asked for, and given up, for ever.
TEST_F(SlowFeed, OutlastsTheSecondLapseAndIsHandedOverOnlyWithTheShare) {
  ASSERT_EQ(feeds.size(), 2u);
  EXPECT_TRUE(is_cancelled(feeds[0]));
  EXPECT_FALSE(is_cancelled(feeds[1]));
  feed(kShare.group, 2);
  EXPECT_TRUE(handed.empty());
  assign({kShare});
  EXPECT_TRUE(reader->has_news(kShare.group));
  EXPECT_EQ(feeds.size(), 2u);
}

// Two members could put each other out by turns, and each throw away what it had waited for.
TEST_F(SlowFeed, IsKeptWhileThePartitionIsAnothers) {
  feed(kShare.group, 2);
  assign({});
  pass(io::seconds(3));
  pass(io::seconds(1));
  EXPECT_TRUE(handed.empty());
  assign({{kShare.group, Epoch(3), kShare.next, false}});
  EXPECT_TRUE(reader->has_news(kShare.group));
  EXPECT_EQ(feeds.size(), 2u);
}

// It could hand over from where the group stood before.
TEST_F(SlowFeed, IsGivenUpWhenTheGroupHasGoneOn) {
  assign({{kShare.group, Epoch(3), TxnId(7), false}});
  EXPECT_TRUE(is_cancelled(feeds.at(1)));
  EXPECT_EQ(std::get<FeedCall>(feeds.back().body).from, TxnId(7));
}

// Likewise from an answer that it has kept.
TEST_F(SlowFeed, IsNotReadOnWhenTheGroupHasGoneOnMeanwhile) {
  feed(kShare.group, 2);
  assign({});
  pass(io::seconds(1));
  assign({{kShare.group, Epoch(3), TxnId(7), false}});
  EXPECT_FALSE(reader->has_news(kShare.group));
  EXPECT_EQ(std::get<FeedCall>(feeds.back().body).from, TxnId(7));
}

class DroppedHistory : public GroupReaderTest {
 protected:
  static constexpr ReaderShare kShare{GroupId(1), Epoch(1), TxnId(0), false};
  void refuse_feed() {
    CallError error;
    error.code = ErrorCode::truncated;
    error.text = "dropped";
    EXPECT_TRUE(reader->on_reply(feeds.back().call, error, now, out));
    pump();
    pump();
  }
};

// A member whose clock stood still believes in a share that another one has read on: it could end for good over that.
TEST_F(DroppedHistory, OfAShareThatIsAnothersByNowEndsNothing) {
  assign({kShare});
  refuse_feed();
  ASSERT_EQ(reports.size(), 2u);
  assign({{GroupId(1), Epoch(3), TxnId(9), false}});
  EXPECT_FALSE(reader->failure());
  EXPECT_EQ(std::get<FeedCall>(feeds.back().body).from, TxnId(9));
}

// It got the share again, in the same epoch, before the group heard how far it had come the first time.
TEST_F(DroppedHistory, BehindALateReportOfItsOwnEndsNothing) {
  assign({kShare});
  refuse_feed();
  ASSERT_EQ(reports.size(), 2u);
  assign({{kShare.group, kShare.epoch, kShare.next + 9, false}});
  EXPECT_FALSE(reader->failure());
  EXPECT_EQ(std::get<FeedCall>(feeds.back().body).from, kShare.next + 9);
}

// It could wait for ever for what is gone, or believe an answer that is older than the refusal.
TEST_F(DroppedHistory, OfItsOwnShareEndsTheMember) {
  assign({kShare});
  pass(io::seconds(1));
  refuse_feed();
  ASSERT_EQ(reports.size(), 2u);
  assign({kShare});
  EXPECT_FALSE(reader->failure());
  ASSERT_EQ(reports.size(), 3u);
  assign({kShare});
  EXPECT_EQ(reader->failure(), "dropped");
}

}  // namespace
}  // namespace reel::client::group_reader_test
