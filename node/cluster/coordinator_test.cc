#include "node/cluster/coordinator.h"

#include <gtest/gtest.h>

namespace reel::cluster::coordinator_test {
namespace {

constexpr MemberId kAnn{0, 1};
constexpr MemberId kBob{0, 2};

// One leader whose entries commit when the test says so.
class CoordinatorTest : public testing::Test {
 protected:
  CoordinatorTest() { coordinator.lead(now); }

  void call(std::uint64_t id, const ClientCall& body) {
    if (coordinator.on_call(io::CallId(id), body, now, answers)) {
      answers.push_back({io::CallId(id), coordinator.answer(body)});  // confirmed
    }
  }
  void join(std::uint64_t id, MemberId member, io::Duration patience = io::seconds(3)) {
    call(id, ReaderGroupCall{"g", member, ReaderGroupCall::Verb::join, patience, {}});
  }
  // Proposes all that is due; true if there was anything.
  bool propose() {
    coordinator.wake(now);
    bool any = false;
    while (coordinator.has_commands()) {
      auto payload = coordinator.take_entry(Index(log.size() + 1), three);
      if (payload.empty()) continue;
      log.push_back(std::move(payload));
      any = true;
    }
    return any;
  }
  void commit() {
    while (applied < log.size()) {
      ASSERT_TRUE(coordinator.apply(log[applied++]).has_value());
    }
    coordinator.answer_applied(Index(applied), answers);
  }
  void settle() {
    while (propose()) commit();
  }
  void pass(io::Duration time) { now.monotonic = now.monotonic + time; }
  const ClientReply* answer(std::uint64_t id) const {
    for (const Answer& one : answers) {
      if (one.call == io::CallId(id)) return &one.body;
    }
    return nullptr;
  }
  template <class Result>
  Result take(std::uint64_t id) {
    const ClientReply* reply = answer(id);
    if (reply == nullptr || !std::holds_alternative<Result>(*reply)) {
      ADD_FAILURE() << "call " << id << " has another answer, or none";
      return {};
    }
    return std::get<Result>(*reply);
  }

  io::Now now{};
  raft::Configuration three{{NodeId(1), NodeId(2), NodeId(3)}, {}, {}};
  Coordinator coordinator{4, 100};
  Answers answers;
  std::vector<std::vector<std::byte>> log;
  std::size_t applied = 0;
};

TEST_F(CoordinatorTest, AnswersOnlyWhatIsApplied) {
  // Told before it is committed, a member would work on what a new leader gives to another.
  join(1, kAnn);
  EXPECT_TRUE(propose());
  EXPECT_EQ(answer(1), nullptr);
  commit();
  EXPECT_EQ(take<ReaderGroupResult>(1).shares.size(), 4u);
}

TEST_F(CoordinatorTest, NoNewsCostNoEntry) {
  // Thousands of members report all the time; the log is for what changes.
  join(1, kAnn);
  settle();
  const std::size_t before = log.size();
  call(2, ReaderGroupCall{"g", kAnn, ReaderGroupCall::Verb::report, {}, {}});
  join(3, kAnn);
  settle();
  EXPECT_EQ(log.size(), before);
  EXPECT_EQ(take<ReaderGroupResult>(2).shares.size(), 4u);
  EXPECT_EQ(take<ReaderGroupResult>(3).members, 1u);
  call(4, ReaderGroupCall{
              "g", kAnn, ReaderGroupCall::Verb::report, {}, {{GroupId(1), Epoch(1), TxnId(7), false}}});
  settle();
  EXPECT_EQ(log.size(), before + 1);
  EXPECT_EQ(take<ReaderGroupResult>(4).shares[0].next, TxnId(7));
}

TEST_F(CoordinatorTest, TheSilentArePutOut) {
  // The partitions of a dead member would be read by nobody.
  join(1, kAnn);
  join(2, kBob);
  settle();
  pass(io::seconds(2));
  call(3, ReaderGroupCall{"g", kAnn, ReaderGroupCall::Verb::report, {}, {}});
  EXPECT_EQ(coordinator.deadline(), io::Instant{} + io::seconds(3));
  pass(io::seconds(2));
  settle();
  EXPECT_FALSE(coordinator.state().find("g")->members().contains(kBob));
  EXPECT_TRUE(coordinator.state().find("g")->members().contains(kAnn));
  call(4, ReaderGroupCall{"g", kBob, ReaderGroupCall::Verb::report, {}, {}});
  EXPECT_EQ(take<CallError>(4).code, ErrorCode::expired);
}

TEST_F(CoordinatorTest, WhoeverWasPutOutMovesNothing) {
  // A member that stood still does not know that its partitions are another's: its old position would have them read again.
  const ReaderGroupCall report{
      "g", kAnn, ReaderGroupCall::Verb::report, {}, {{GroupId(1), Epoch(1), TxnId(7), false}}};
  join(1, kAnn, io::seconds(1));
  settle();
  EXPECT_FALSE(coordinator.speaks_of_a_lost_share(report));
  join(2, kBob, io::seconds(60));
  settle();
  pass(io::seconds(2));
  settle();
  EXPECT_TRUE(coordinator.speaks_of_a_lost_share(report));
  call(3, report);
  settle();
  EXPECT_EQ(take<CallError>(3).code, ErrorCode::expired);
  const ReaderGroup::Share* share = coordinator.state().find("g")->find(GroupId(1));
  EXPECT_EQ(share->owner, kBob);
  EXPECT_EQ(share->next, TxnId(0));
  join(4, kAnn);
  settle();
  EXPECT_TRUE(coordinator.speaks_of_a_lost_share(report)) << "a member again, but not in that epoch";
}

TEST_F(CoordinatorTest, AJoiningThatTakesLongerThanPatienceIsWatchedAllTheSame) {
  // A delayed copy of a call of somebody who is long gone would make a member for ever, and its partitions be read by nobody.
  join(1, kAnn, io::seconds(1));
  propose();
  pass(io::seconds(5));  // the disk hangs
  coordinator.wake(now);
  commit();
  EXPECT_EQ(take<ReaderGroupResult>(1).shares.size(), 4u);
  settle();
  pass(io::seconds(1));
  settle();
  EXPECT_TRUE(coordinator.state().find("g")->members().empty());
}

TEST_F(CoordinatorTest, OfTwoJoiningsUnderWayTheLastPatienceCounts) {
  // The member would be put out within the lease that it was told of.
  join(1, kAnn, io::seconds(1));
  propose();
  join(2, kAnn, io::seconds(5));
  commit();
  settle();
  pass(io::seconds(4));
  settle();
  EXPECT_TRUE(coordinator.state().find("g")->members().contains(kAnn));
  pass(io::seconds(1));
  settle();
  EXPECT_TRUE(coordinator.state().find("g")->members().empty());
}

TEST_F(CoordinatorTest, GoesOnFromAStateThatWasLoaded) {
  // A leader that began with a snapshot would not know of members whose joining it never applied, and never put them out.
  join(1, kAnn);
  settle();
  const ClusterState loaded = coordinator.state();
  coordinator = Coordinator(4, 100);
  coordinator.install(loaded);
  coordinator.lead(now);
  EXPECT_TRUE(coordinator.state().find("g")->members().contains(kAnn));
  pass(io::seconds(3));
  settle();
  EXPECT_TRUE(coordinator.state().find("g")->members().empty());
}

TEST_F(CoordinatorTest, ANewLeaderCountsAnew) {
  // It has heard of nobody: without that, every change of leaders would put all members out.
  join(1, kAnn);
  settle();
  coordinator.follow(answers);
  pass(io::seconds(100));
  coordinator.lead(now);
  settle();
  EXPECT_TRUE(coordinator.state().find("g")->members().contains(kAnn));
  pass(io::seconds(3));
  settle();
  EXPECT_TRUE(coordinator.state().find("g")->members().empty());
}

TEST_F(CoordinatorTest, WhatIsNotReleasedIsTaken) {
  // A member that hangs in its work would keep others waiting for ever.
  join(1, kAnn);
  settle();
  join(2, kBob);
  settle();
  EXPECT_TRUE(take<ReaderGroupResult>(2).shares.empty());
  for (int i = 0; i < 4; ++i) {  // Ann lives, and does not let go
    pass(io::seconds(1));
    call(10 + static_cast<std::uint64_t>(i),
         ReaderGroupCall{"g", kAnn, ReaderGroupCall::Verb::report, {}, {}});
    call(20 + static_cast<std::uint64_t>(i),
         ReaderGroupCall{"g", kBob, ReaderGroupCall::Verb::report, {}, {}});
    settle();
  }
  EXPECT_EQ(coordinator.state().find("g")->shares_of(kBob).size(), 2u);
  EXPECT_EQ(coordinator.state().find("g")->waiting(), 0u);
}

TEST_F(CoordinatorTest, WhoIsBeingPutOutGetsNoLease) {
  // It would read for a whole patience what is another's a moment later.
  join(1, kAnn);
  settle();
  pass(io::seconds(3));
  ASSERT_TRUE(propose());
  join(2, kAnn);
  EXPECT_EQ(take<CallError>(2).code, ErrorCode::overloaded);
  commit();
  pass(io::seconds(2));
  join(3, kAnn);
  settle();
  EXPECT_EQ(take<ReaderGroupResult>(3).shares.size(), 4u);
  EXPECT_EQ(coordinator.deadline(), now.monotonic + io::seconds(3));
}

TEST_F(CoordinatorTest, AnHeirThatComesBackWaitsAnew) {
  // Meanwhile the owner was told to read on.
  join(1, kAnn);
  join(2, kBob, io::seconds(2));
  settle();
  pass(io::seconds(2));
  settle();
  call(3, ReaderGroupCall{"g", kAnn, ReaderGroupCall::Verb::report, {}, {}});
  for (const ReaderShare& share : take<ReaderGroupResult>(3).shares) EXPECT_FALSE(share.revoked);
  join(4, kBob);
  settle();
  pass(io::seconds(2));
  settle();
  EXPECT_EQ(coordinator.state().find("g")->shares_of(kAnn).size(), 4u);
}

TEST_F(CoordinatorTest, WhoeverWaitsNextWaitsAsLong) {
  // With the time that another one has waited, a share would be taken from an owner that was only just asked for it.
  constexpr MemberId kCid{0, 3};
  auto hear_ann = [&, id = std::uint64_t{10}]() mutable {
    call(id++, ReaderGroupCall{"g", kAnn, ReaderGroupCall::Verb::report, {}, {}});
    settle();
  };
  join(1, kAnn);
  settle();
  join(2, kBob);
  settle();
  for (int i = 0; i < 2; ++i) {
    pass(io::seconds(1));
    hear_ann();
  }
  call(3, ReaderGroupCall{"g", kBob, ReaderGroupCall::Verb::leave, {}, {}});
  settle();
  join(4, kCid, io::seconds(10));
  settle();
  pass(io::seconds(2));
  hear_ann();
  EXPECT_EQ(coordinator.state().find("g")->waiting(), 2u) << "it was taken too early";
  pass(io::seconds(1));
  hear_ann();
  EXPECT_EQ(coordinator.state().find("g")->shares_of(kCid).size(), 2u);
}

TEST_F(CoordinatorTest, WhoeverIsRefusedIsNotRemembered) {
  // Anybody who may read could fill the leader's memory with members that never come to be.
  coordinator.lead(now);
  for (std::uint64_t i = 1; i <= 100; ++i) {
    join(i, MemberId{7, i}, io::seconds(3600));
    coordinator.on_cancelled(std::vector{io::CallId(i)});
  }
  EXPECT_EQ(coordinator.deadline(), io::kNever);
}

TEST_F(CoordinatorTest, EndedLeadershipTellsEverybody) {
  // Callers would wait for answers that nobody owes them any more.
  join(1, kAnn);
  propose();
  join(2, kBob);
  coordinator.follow(answers);
  EXPECT_EQ(take<CallError>(1).code, ErrorCode::not_leader);
  EXPECT_EQ(take<CallError>(2).code, ErrorCode::not_leader);
  EXPECT_FALSE(coordinator.has_commands());
  EXPECT_EQ(coordinator.deadline(), io::kNever);
}

TEST_F(CoordinatorTest, PartitionsAreCreatedOnce) {
  // A repeated call would create more partitions than were asked for.
  call(1, CreatePartitionsCall{6});
  call(2, CreatePartitionsCall{6});
  call(3, CreatePartitionsCall{5});
  settle();
  for (const std::uint64_t id : {1, 2, 3}) EXPECT_EQ(take<PartitionsResult>(id).total, 6u);
  call(4, CreatePartitionsCall{2});
  EXPECT_EQ(take<PartitionsResult>(4).total, 6u);
  call(5, CreatePartitionsCall{101});
  EXPECT_EQ(take<CallError>(5).limit, 100u);
  call(6, CreatePartitionsCall{0});
  EXPECT_EQ(take<CallError>(6).code, ErrorCode::malformed);
}

TEST_F(CoordinatorTest, AGroupCanBeForgotten) {
  // Positions of groups that nobody uses would be kept for ever.
  join(1, kAnn);
  settle();
  call(2, RemoveReaderGroupCall{"g"});
  call(3, RemoveReaderGroupCall{"other"});
  settle();
  take<ReaderGroupsResult>(2);
  take<ReaderGroupsResult>(3);  // it is not there: that is what was wanted
  call(4, ReaderGroupsCall{"g"});
  EXPECT_EQ(take<CallError>(4).code, ErrorCode::no_such_reader_group);
}

TEST_F(CoordinatorTest, HistoryIsLimitedAsSaid) {
  // An operator who was told a limit must be able to count on it, and a question must not set any.
  call(1, RetentionCall{GroupId(), {}});
  EXPECT_EQ(take<RetentionResult>(1).partitions.size(), coordinator.partitions());
  const HistoryLimits limits{1u << 20, io::seconds(60)};
  call(2, RetentionCall{GroupId(2), limits});
  EXPECT_EQ(answer(2), nullptr);
  settle();
  const std::vector<PartitionRetention> limited{{GroupId(2), limits, TxnId()}};
  EXPECT_EQ(take<RetentionResult>(2).partitions, limited);
  call(3, RetentionCall{GroupId(1), {}});
  EXPECT_EQ(take<RetentionResult>(3).partitions[0].limits, HistoryLimits());
  call(4, RetentionCall{GroupId(99), limits});
  EXPECT_EQ(take<CallError>(4).code, ErrorCode::no_such_partition);
  call(5, RetentionCall{GroupId(1), HistoryLimits{0, io::seconds(-1)}});
  EXPECT_EQ(take<CallError>(5).code, ErrorCode::malformed);
  // A transaction's number means something else in each partition.
  call(6, RetentionCall{GroupId(), HistoryLimits{0, {}, false, TxnId(5)}});
  EXPECT_EQ(take<CallError>(6).code, ErrorCode::malformed);
}

TEST_F(CoordinatorTest, LowWaterMarksAreProposedOneRoundAtATime) {
  // Without a majority they would pile up without a bound; behind calls that never pause, they would never rise.
  call(1, RetentionCall{GroupId(1), HistoryLimits{1, {}}});
  coordinator.raise_low_water({{GroupId(1), TxnId(5)}, {GroupId(2), TxnId(7)}});
  coordinator.raise_low_water({{GroupId(1), TxnId(6)}});
  settle();
  EXPECT_EQ(coordinator.state().low_water(GroupId(1)), TxnId(5));
  EXPECT_EQ(coordinator.state().low_water(GroupId(2)), TxnId(7));
  answers.clear();
  coordinator.follow(answers);
  coordinator.raise_low_water({{GroupId(1), TxnId(6)}});
  EXPECT_FALSE(propose());
}

TEST_F(CoordinatorTest, WhatIsProposedCanBeApplied) {
  // An entry that nodes cannot read stops all of them, for good: anybody who may read could say so of a patience that means
  // nothing.
  join(1, kAnn);
  settle();
  std::uint64_t id = 10;
  for (const auto verb :
       {ReaderGroupCall::Verb::report, ReaderGroupCall::Verb::join, ReaderGroupCall::Verb::leave}) {
    for (const std::int64_t ns :
         {std::int64_t{INT64_MIN}, std::int64_t{-1}, kReaderPatienceMax.ns + 1, std::int64_t{INT64_MAX}}) {
      ++id;
      call(id,
           ReaderGroupCall{"g", kAnn, verb, io::Duration{ns}, {{GroupId(1), Epoch(1), TxnId(id), false}}});
      settle();
      EXPECT_EQ(take<CallError>(id).code, ErrorCode::malformed) << ns;
    }
  }
}

TEST_F(CoordinatorTest, MalformedCallsAreRefused) {
  // They would be written to the log, and every node would have to live with them.
  call(1, ReaderGroupCall{"g h", kAnn, ReaderGroupCall::Verb::join, io::seconds(1), {}});
  call(2, ReaderGroupCall{"g", MemberId(), ReaderGroupCall::Verb::join, io::seconds(1), {}});
  call(3, ReaderGroupCall{"g", kAnn, ReaderGroupCall::Verb::join, io::Duration{1}, {}});
  for (const std::uint64_t id : {1, 2, 3}) EXPECT_EQ(take<CallError>(id).code, ErrorCode::malformed);
}

}  // namespace
}  // namespace reel::cluster::coordinator_test
