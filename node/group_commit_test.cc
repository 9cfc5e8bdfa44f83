// What is proposed together, and what waits for more.
#include <gtest/gtest.h>

#include "node/test_pair.h"

namespace reel::node {
namespace {

class GroupCommit : public testing::Test {
 protected:
  const raft::Core& core() const { return leader_.node.group(GroupId(1))->core(); }
  // Nothing is on its way, and none of it had to wait.
  void SetUp() override {
    ASSERT_TRUE(pair_.until([&] { return core().commit() == core().last_index(); })) << pair_.halted;
    pair_.cut = true;
  }
  Pair pair_;
  Pair::Replica& leader_ = pair_.leader();
};

TEST_F(GroupCommit, CallsThatComeTogetherAreOneEntry) {
  // The first would be written alone, and the others wait for that: twice the work for half as much.
  const Index before = core().last_index();
  for (int i = 0; i < 3; ++i) pair_.ask(leader_);
  pair_.cut = false;
  ASSERT_TRUE(pair_.until([&] { return leader_.node.group(GroupId(1))->status().high_water == TxnId(3); }));
  EXPECT_EQ(core().last_index(), before + 1);
}

TEST_F(GroupCommit, LittleWaitsForAQuorumThatIsNearButNotForOneThatIsFar) {
  // Each entry would cost a write everywhere; or a leader far from its followers would have one on its way at a time.
  const Index before = core().last_index();
  pair_.ask(leader_);
  ASSERT_TRUE(pair_.until([&] { return core().last_index() == before + 1 && leader_.disk.pending() == 0; }));
  pair_.ask(leader_);
  const io::Instant asked = pair_.time();
  ASSERT_TRUE(pair_.until([&] { return core().last_index() == before + 2; }));
  EXPECT_EQ(core().commit(), before);
  EXPECT_GT(pair_.time() - asked, io::microseconds(2800));
  EXPECT_LT(pair_.time() - asked, io::microseconds(3100));
  pair_.cut = false;
  ASSERT_TRUE(pair_.until([&] { return core().commit() == before + 2; })) << pair_.halted;
}

TEST_F(GroupCommit, WhoeverWasAnsweredMayJoinThoseWhoWaited) {
  // Clients that wait for each answer would stay two halves for ever, each waiting for the entries of both.
  pair_.cut = false;
  const auto committed = [&](std::uint64_t count) {
    return leader_.node.group(GroupId(1))->status().high_water == TxnId(count);
  };
  const Index before = core().last_index();
  pair_.ask(leader_);
  ASSERT_TRUE(pair_.until([&] { return core().last_index() == before + 1; }));
  pair_.ask(leader_);
  ASSERT_TRUE(pair_.until([&] { return committed(1); }));
  pair_.ask(leader_);  // the first one again
  ASSERT_TRUE(pair_.until([&] { return committed(3); })) << pair_.halted;
  EXPECT_EQ(core().last_index(), before + 2);
  // Nobody comes: who waits goes on alone, and soon.
  pair_.ask(leader_);
  ASSERT_TRUE(pair_.until([&] { return core().last_index() == before + 3; }));
  pair_.ask(leader_);
  ASSERT_TRUE(pair_.until([&] { return committed(4); }));
  const io::Instant answered = pair_.time();
  ASSERT_TRUE(pair_.until([&] { return core().last_index() == before + 4; }));
  EXPECT_LT(pair_.time() - answered, io::milliseconds(2));
}

TEST_F(GroupCommit, CommandsThatNeverPauseLeaveRoomForAppends) {
  // Each entry of commands could be one more that little has to wait for: on partition 0, beside many readers, for ever.
  pair_.cut = false;
  const Index before = core().last_index();
  for (std::uint64_t turn = 1; turn < 300; ++turn) {
    pair_.order(leader_, RetentionCall{GroupId(1), HistoryLimits{turn << 30, {}}});
    if (turn == 50) pair_.ask(leader_);
    pair_.go_on();
  }
  EXPECT_GT(core().commit(), before + 10);
  EXPECT_EQ(leader_.node.group(GroupId(1))->status().high_water, TxnId(1));
}

TEST(Answers, WhatWasTakenIsNotRefusedAsExpired) {
  // Its session is dropped before it is answered. The client would take the call for untouched, and commit it again in another.
  NodeOptions options = small();
  options.group.log.sessions.sessions_max = 1;
  Alone alone(fresh(), 1, options);
  ASSERT_TRUE(alone.until([&] { return alone.leads(1); }));
  const auto append = [&](std::uint64_t call, std::uint64_t session) {
    alone.ask(call, single_append(GroupId(1), {1, session}, Sequence(1)));
  };
  append(1, 1);
  append(2, 2);
  ASSERT_TRUE(alone.until([&] { return alone.answered<CallError>(1); }));
  ASSERT_EQ(alone.node().group(GroupId(1))->status().high_water, TxnId(2));
  EXPECT_EQ(alone.answer<CallError>(1)->code, ErrorCode::unavailable);
  append(3, 1);
  ASSERT_TRUE(alone.until([&] { return alone.answered<CallError>(3); }));
  EXPECT_EQ(alone.answer<CallError>(3)->code, ErrorCode::expired);
}

}  // namespace
}  // namespace reel::node
