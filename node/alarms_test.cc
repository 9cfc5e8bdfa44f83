// Whatever waits for a time is in a node's alarm. Else the next heartbeat would do it, a little late, and nothing would fail. The simulator
// looks for that by chance (harness/simulation/alarm_watch.h); here it is looked for before every alarm, also of rare waits.
#include <gtest/gtest.h>

#include <optional>

#include "node/test_pair.h"

namespace reel::node {
namespace {

constexpr GroupId kPartition{1};

class Alarms : public testing::Test {
 protected:
  void begin(const NodeOptions& of_one = pair_options()) {
    pair_.emplace(of_one);
    pair_->leader();
    pair_->wakes_early = true;
  }
  template <class Condition>
  void expect_no_oversleeping_until(Condition condition) {
    ASSERT_FALSE(condition());
    ASSERT_TRUE(pair_->until(condition)) << pair_->halted;
    EXPECT_EQ(pair_->overslept, 0);
  }

  std::optional<Pair> pair_;
};

// A reader could hear late that there is nothing new.
TEST_F(Alarms, ForAFeedThatWaitsInVain) {
  begin();
  Pair::Replica& leader = pair_->leader();
  FeedCall feed;
  feed.group = kPartition;
  feed.bytes_max = kFeedCallBytesMax;
  feed.wait = io::milliseconds(777);
  pair_->order(leader, feed);
  expect_no_oversleeping_until([&] { return leader.node.group(kPartition)->footprint().calls == 0; });
}

// Its partitions could go to others later than it had agreed to.
TEST_F(Alarms, ForAMemberThatFallsSilent) {
  begin();
  Pair::Replica& leader = pair_->leader();
  const auto has_a_member = [&] {
    const auto* readers = leader.node.group(kPartition)->coordinator()->state().find("readers");
    return readers != nullptr && !readers->members().empty();
  };
  pair_->order(leader,
               ReaderGroupCall{"readers", {1, 1}, ReaderGroupCall::Verb::join, io::milliseconds(3333), {}});
  ASSERT_TRUE(pair_->until(has_a_member)) << pair_->halted;
  expect_no_oversleeping_until([&] { return !has_a_member(); });
}

// A question that was lost could wait for the next message, which may never come.
TEST_F(Alarms, ForAskingAgainForADamagedBody) {
  begin();
  pair_->append();
  pair_->cut = true;
  rot_bodies(pair_->two.disk);
  const raft::Core& core = pair_->two.node.group(kPartition)->core();
  ASSERT_TRUE(pair_->until([&] { return !core.faults().empty(); })) << pair_->halted;
  const io::Instant later = pair_->time() + io::seconds(1);
  expect_no_oversleeping_until([&] { return pair_->time() > later; });
}

// A mender whose helper is gone could wait for that as well.
TEST_F(Alarms, ForAskingAgainForADamagedSegment) {
  begin();
  pair_->pack_and_rot(pair_->two);
  pair_->cut = true;
  expect_no_oversleeping_until([&] { return pair_->two.marks["group.mending_asked_in_vain"] >= 3; });
}

// Mending could crawl at one block for each heartbeat.
TEST_F(Alarms, ForEachSliceOfMendingAndEachTurnOfWhoHelps) {
  NodeOptions options = pair_options();
  options.archive_pace.bytes_per_second = 10'000;
  begin(options);
  pair_->pack_and_rot(pair_->two);
  expect_no_oversleeping_until([&] {
    if (pair_->one.marks["group.history_has_to_wait"] == 0)
      pair_->append();  // only who is busy makes others wait
    return pair_->two.marks["group.segment_mended"] >= 4;
  });
  EXPECT_GT(pair_->one.marks["group.history_has_to_wait"], 0);
}

}  // namespace
}  // namespace reel::node
