// Damaged bodies, as transcripts: recovery.md §4.6 with its traps and corrections.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>

#include "io/ports/checksum.h"
#include "node/raft/test_network.h"

namespace reel::raft::repair_test {
namespace {

constexpr NodeId kA(1);
constexpr NodeId kB(2);
constexpr NodeId kC(3);

#define EXPECT_SOUND(network) EXPECT_EQ((network).failure().value_or(""), "")

bool is_fetch(const Flight& flight) { return std::holds_alternative<FetchRequest>(flight.message.body); }
bool brings_entries(const Flight& flight) {
  const auto* append = std::get_if<AppendRequest>(&flight.message.body);
  return append != nullptr && !append->entries.empty();
}
bool answers(const Flight& flight) {
  const auto* reply = std::get_if<VoteReply>(&flight.message.body);
  return reply != nullptr && !reply->answers.empty();
}

// A leads, and `count` entries behind its first one are on every disk and committed.
void commit_some(TestNetwork& network, int count) {
  ASSERT_TRUE(network.elect(kA));
  for (int i = 0; i < count; ++i) network.propose(kA);
  network.settle();
  network.heartbeat(kA);
}

// The last entry is committed: A knows it, and the others hold it, but B was not told.
EntryId commit_untold(TestNetwork& network) {
  commit_some(network, 1);
  const EntryId committed = network.propose(kA);
  network.settle();
  EXPECT_EQ(network.core(kA).commit(), committed.index);
  EXPECT_LT(network.core(kB).commit(), committed.index);
  return committed;
}

// The node whose log is damaged waits once before it campaigns, so that an intact one may win.
bool elect_damaged(TestNetwork& network, NodeId node) {
  network.lose_contact();
  network.fire(node, Timer::election);
  return network.elect(node);
}

// A's unacknowledged entry is in C's journal too, and in both the body never became whole; B never saw it.
EntryId tear_at_a_power_loss(TestNetwork& network, std::size_t copies) {
  for (const NodeId node : {kA, kB, kC}) network.hold_disk(node, true);
  if (copies < 3) network.cut_both(kA, kB);
  const EntryId entry = network.propose(kA);
  network.deliver_all();
  for (const NodeId node : {kA, kB, kC}) {
    network.crash(node, 1);
    network.tear(node, 1);
  }
  network.heal();
  network.flights().clear();
  for (const NodeId node : {kA, kB, kC}) {
    network.hold_disk(node, false);
    network.restart(node);
  }
  return entry;
}

// B alone got so many entries of a leader that died, and the first of them rots. A stays away, C never had them.
EntryId rot_what_b_alone_has(TestNetwork& network, int entries) {
  commit_some(network, 1);
  network.cut_both(kA, kC);
  network.hold_disk(kA, true);
  const EntryId first = network.propose(kA);
  for (int i = 1; i < entries; ++i) network.propose(kA);
  network.deliver_all();
  network.crash(kA);
  network.crash(kB);
  network.heal();
  EXPECT_TRUE(network.rot(kB, first.index));
  network.hold_disk(kA, false);
  network.restart(kB);
  return first;
}

TEST(Repair, AFollowersBodyComesFromItsLeader) {
  // What is damaged must come back in its place, without dropping what follows it.
  TestNetwork network(3);
  commit_some(network, 4);
  ASSERT_TRUE(network.rot(kB, Index(3)));
  EXPECT_EQ(network.core(kB).condition(), Condition::repairing);
  network.settle();
  EXPECT_EQ(network.core(kB).condition(), Condition::normal);
  EXPECT_EQ(network.core(kB).last_index(), Index(5));
  EXPECT_EQ(network.cuts_of_logs, 0u);
  EXPECT_SOUND(network);
}

TEST(Repair, AServingLeadersBodyComesFromAFollower) {
  // A committed entry is on a quorum: its leader goes on leading, and fetches it.
  TestNetwork network(3);
  commit_some(network, 4);
  ASSERT_TRUE(network.rot(kA, Index(2)));
  network.settle();
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kA).role(), Role::leader);
  EXPECT_EQ(network.core(kA).condition(), Condition::normal);
  network.propose(kA);
  network.settle();
  EXPECT_EQ(network.core(kA).commit(), Index(6));
  EXPECT_SOUND(network);
}

TEST(Repair, AServingLeaderMakesRoomForWhatIsNotCommitted) {
  // It has written in its term already: if it cut its own entry, it would make the same term and index twice (trap 1).
  TestNetwork network(3);
  commit_some(network, 2);
  network.isolate(kA);
  const EntryId lost = network.propose(kA);
  network.settle();
  ASSERT_TRUE(network.rot(kA, lost.index));
  EXPECT_EQ(network.core(kA).role(), Role::follower);
  EXPECT_EQ(network.core(kA).last_index(), lost.index);
  EXPECT_SOUND(network);
}

TEST(Repair, ACandidateWaitsForAnIntactOneFirst) {
  // An intact node can lead at once; a damaged one would have to ask.
  TestNetwork network(3);
  commit_some(network, 2);
  network.crash(kA);
  network.cut_both(kB, kC);
  ASSERT_TRUE(network.rot(kB, Index(3)));
  network.lose_contact();
  EXPECT_TRUE(network.fire(kB, Timer::election));
  EXPECT_EQ(network.core(kB).role(), Role::follower);
  EXPECT_TRUE(network.fire(kB, Timer::election));
  EXPECT_EQ(network.core(kB).role(), Role::pre_candidate);
  EXPECT_SOUND(network);
}

TEST(Repair, ANewLeaderWritesNothingBeforeItKnows) {
  // The last entry is committed, and rotten at who is elected: it must be brought before the term's first entry is made.
  TestNetwork network(3);
  commit_some(network, 2);
  network.crash(kA);
  network.crash(kB);
  ASSERT_TRUE(network.rot(kB, Index(3)));
  network.restart(kB);
  network.lose = is_fetch;
  EXPECT_TRUE(elect_damaged(network, kB));
  EXPECT_TRUE(network.core(kB).resolving());
  EXPECT_EQ(network.core(kB).last_index(), Index(3));
  EXPECT_EQ(network.core(kB).holder_of(Index(3)), kC);
  EXPECT_EQ(network.propose(kB), EntryId{});
  network.lose = nullptr;
  network.heartbeat(kB);
  EXPECT_FALSE(network.core(kB).resolving());
  EXPECT_EQ(network.core(kB).last_id(), (EntryId{Term(2), Index(4)}));
  EXPECT_EQ(network.core(kB).commit(), Index(4));
  EXPECT_EQ(network.cuts_of_logs, 0u);
  EXPECT_SOUND(network);
}

TEST(Repair, EnoughWhoNeverHeldItRuleItOut) {
  // B alone got the entry of a leader that died; it rots. Both others say that they never had it, so it goes, and the
  // term's first entry takes its place.
  TestNetwork network(3);
  const EntryId lost = rot_what_b_alone_has(network, 1);
  network.restart(kA);
  EXPECT_TRUE(elect_damaged(network, kB));
  EXPECT_FALSE(network.core(kB).resolving());
  EXPECT_EQ(network.core(kB).last_id(), (EntryId{Term(2), lost.index}));
  EXPECT_EQ(network.cuts_of_logs, 1u);
  EXPECT_SOUND(network);
}

TEST(Repair, OneWhoNeverHeldItIsNotEnough) {
  // A and B committed it, B's copy rots, A is gone: C alone cannot say that it was never committed.
  TestNetwork network(3);
  commit_some(network, 1);
  network.isolate(kC);
  const EntryId committed = network.propose(kA);
  network.settle();
  ASSERT_EQ(network.core(kA).commit(), committed.index);
  network.crash(kA);
  network.crash(kB);
  ASSERT_TRUE(network.rot(kB, committed.index));
  network.heal();
  network.restart(kB);
  EXPECT_TRUE(elect_damaged(network, kB));
  network.heartbeat(kB);
  EXPECT_TRUE(network.core(kB).resolving());
  EXPECT_EQ(network.core(kB).last_index(), committed.index);
  // Whoever waits in vain makes room; with A back the entry is brought.
  network.fire(kB, Timer::quorum);
  network.heartbeat(kB);
  network.fire(kB, Timer::quorum);
  EXPECT_EQ(network.core(kB).role(), Role::follower);
  network.restart(kA);
  EXPECT_TRUE(elect_damaged(network, kB));
  network.heartbeat(kB);
  EXPECT_FALSE(network.core(kB).resolving());
  EXPECT_EQ(network.core(kB).at(committed.index)->id(), committed);
  EXPECT_SOUND(network);
}

TEST(Repair, AllCopiesRottenStopTheGroupAndNothingElse) {
  // Nobody may guess: an entry that was acknowledged and can be read nowhere must stay what it is (trap 12).
  TestNetwork network(3);
  commit_some(network, 1);
  for (const NodeId node : {kA, kB, kC}) network.crash(node);
  for (const NodeId node : {kA, kB, kC}) {
    ASSERT_TRUE(network.rot(node, Index(2)));
    network.restart(node);
  }
  for (int i = 0; i < 3; ++i) {
    elect_damaged(network, kA);
    network.heartbeat(kA);
  }
  EXPECT_EQ(network.cuts_of_logs, 0u);
  for (const NodeId node : {kA, kB, kC}) EXPECT_EQ(network.core(node).last_index(), Index(2));
  EXPECT_SOUND(network);
}

TEST(Repair, WhatIsDamagedEverywhereIsKnownWhenAllHaveSaidSo) {
  // An operator could give up a partition that one more node would have brought back.
  TestNetwork network(3);
  commit_some(network, 4);
  for (const NodeId node : {kA, kB, kC}) network.crash(node);
  for (const NodeId node : {kA, kB, kC}) {
    ASSERT_TRUE(network.rot(node, Index(3)));
    network.restart(node);
  }
  network.isolate(kC);
  ASSERT_TRUE(elect_damaged(network, kA));
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kA).lost(), std::nullopt);
  network.heal();
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kA).lost(), Index(3));
  EXPECT_TRUE(network.core(kA).resolving());
  EXPECT_SOUND(network);
}

TEST(Repair, ARottenCopyRulesNothingOut) {
  // As before, but whoever is elected was not told that the entry is committed: only the others' copies speak for it.
  TestNetwork network(3);
  const EntryId committed = commit_untold(network);
  for (const NodeId node : {kA, kB, kC}) network.crash(node);
  for (const NodeId node : {kA, kB, kC}) {
    ASSERT_TRUE(network.rot(node, committed.index));
    network.restart(node);
  }
  EXPECT_TRUE(elect_damaged(network, kB));
  network.heartbeat(kB);
  EXPECT_TRUE(network.core(kB).resolving());
  EXPECT_EQ(network.core(kB).last_id(), committed);
  EXPECT_SOUND(network);
}

TEST(Repair, APowerLossLeavesNobodyStuck) {
  // Identities of an unacknowledged entry survive on all nodes and bodies on none: nobody has it, nobody never held it
  // (correction 2). The group must come back by itself.
  for (const std::size_t copies : {2u, 3u}) {
    TestNetwork network(3);
    commit_some(network, 1);
    const EntryId torn = tear_at_a_power_loss(network, copies);
    ASSERT_NE(network.core(kA).fault_at(torn.index), nullptr);
    EXPECT_TRUE(elect_damaged(network, kA));
    EXPECT_FALSE(network.core(kA).resolving()) << copies << " copies";
    network.propose(kA);
    network.settle();
    EXPECT_EQ(network.core(kA).commit(), network.core(kA).last_index());
    EXPECT_SOUND(network);
  }
}

TEST(Repair, UndecidedNeedsEveryVoter) {
  // With one voter silent, an undecided copy proves nothing: the silent one may have acknowledged the entry.
  TestNetwork network(3);
  commit_some(network, 1);
  const EntryId torn = tear_at_a_power_loss(network, 3);
  network.isolate(kC);
  EXPECT_TRUE(elect_damaged(network, kA));
  network.heartbeat(kA);
  EXPECT_TRUE(network.core(kA).resolving());
  network.heal();
  network.heartbeat(kA);
  EXPECT_FALSE(network.core(kA).resolving());
  EXPECT_EQ(network.core(kA).last_id(), (EntryId{Term(2), torn.index}));
  EXPECT_SOUND(network);
}

TEST(Repair, AnAnswerWaitsForTheTermItPromises) {
  // Whoever says "never held" and forgets the term could still take the entry from an older leader (trap 2): the answer must
  // not leave before the term is durable, also with a refused vote.
  TestNetwork network(3);
  commit_some(network, 2);
  network.crash(kA);
  network.crash(kB);
  ASSERT_TRUE(network.rot(kB, Index(2)));
  network.restart(kB);
  network.lose_contact();
  network.hold_disk(kC, true);
  VoteRequest request{
      false, false, {}, {{Term(1), Index(2)}, {Term(1), Index(9)}}};  // no vote for an empty log
  network.input(kC, Received{kB, {GroupId(1), Term(5), Incarnation(2), request}});
  EXPECT_EQ(std::count_if(network.flights().begin(), network.flights().end(), answers), 0);
  network.complete_save(kC);
  const auto reply = std::find_if(network.flights().begin(), network.flights().end(), answers);
  ASSERT_NE(reply, network.flights().end());
  const auto& said = std::get<VoteReply>(reply->message.body);
  EXPECT_FALSE(said.granted);
  EXPECT_EQ(said.answers.at(0).holding, Holding::have);
  EXPECT_EQ(said.answers.at(1).holding, Holding::nack);
  EXPECT_SOUND(network);
}

TEST(Repair, AnswersOfAnotherTermDoNotCount) {
  // What was said for an earlier campaign binds nobody now: both others would rule out what is committed.
  TestNetwork network(3);
  const EntryId committed = commit_untold(network);
  network.crash(kB);
  ASSERT_TRUE(network.rot(kB, committed.index));
  network.restart(kB);
  network.crash(kA);
  network.lose = is_fetch;
  ASSERT_TRUE(elect_damaged(network, kB));
  ASSERT_TRUE(network.core(kB).resolving());
  const Term term = network.core(kB).term();
  const VoteReply late{false, false, term - 1, {{committed, Holding::nack}}};
  for (const NodeId from : {kA, kC}) {
    network.input(kB, Received{from, {GroupId(1), term - 1, Incarnation(1), late}});
    network.input(kB, Received{from, {GroupId(1), term, Incarnation(1), late}});
  }
  EXPECT_TRUE(network.core(kB).resolving());
  EXPECT_EQ(network.core(kB).last_id(), committed);
  EXPECT_SOUND(network);
}

TEST(Repair, ACopyThatCannotBeReadDoesNotCount) {
  // B acknowledges what follows its undecided entry: two readable copies would be believed in, and there is one.
  TestNetwork network(3);
  commit_some(network, 1);
  network.hold_disk(kB, true);
  network.isolate(kC);
  const EntryId torn = network.propose(kA);
  network.deliver_all();
  network.crash(kB, 1);
  network.tear(kB, 1);
  network.flights().clear();
  network.hold_disk(kB, false);
  network.lose = is_fetch;
  network.restart(kB);
  network.heartbeat(kA);
  network.propose(kA);
  network.settle();
  network.heartbeat(kA);
  EXPECT_LT(network.core(kA).commit(), torn.index);
  network.lose = nullptr;
  network.heartbeat(kA);
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kB).condition(), Condition::normal);
  network.heartbeat(kA);
  EXPECT_GT(network.core(kA).commit(), torn.index);
  EXPECT_SOUND(network);
}

TEST(Repair, NothingOfALaterEntryIsComparedWhileItMayBeCut) {
  // An acknowledgement of what a resolving leader cuts would count for the entries that take its place.
  TestNetwork network(3);
  const EntryId lost = rot_what_b_alone_has(network, 2);
  network.lose_contact();
  EXPECT_TRUE(elect_damaged(network, kB));  // C never had it; that is not enough
  network.heartbeat(kB);
  ASSERT_TRUE(network.core(kB).resolving());
  EXPECT_EQ(std::count_if(network.flights().begin(), network.flights().end(), brings_entries), 0);
  for (const auto& [node, peer] : network.core(kB).progress()) EXPECT_LT(peer.match, lost.index);
  network.restart(kA);
  network.heartbeat(kB);
  network.heartbeat(kB);
  EXPECT_FALSE(network.core(kB).resolving());
  EXPECT_EQ(network.core(kB).commit(), lost.index);
  EXPECT_SOUND(network);
}

TEST(Repair, WhatMayBeCutIsNotAcknowledged) {
  // Of five, B and C got an entry of a leader that died, and B's copy rots. What C says of it before B knows that it can go
  // would count for the entry that takes its place.
  constexpr NodeId kD(4);
  constexpr NodeId kE(5);
  TestNetwork network(5);
  commit_some(network, 1);
  network.hold_disk(kA, true);
  network.cut_both(kA, kD);
  network.cut_both(kA, kE);
  const EntryId lost = network.propose(kA);
  network.deliver_all();
  network.crash(kA);
  network.crash(kB);
  network.heal();
  network.hold_disk(kA, false);
  ASSERT_TRUE(network.rot(kB, lost.index));
  network.restart(kB);
  std::optional<PeerMessage> late;
  network.lose = [&late](const Flight& flight) {
    if (flight.from == kC && std::holds_alternative<AppendReply>(flight.message.body)) late = flight.message;
    return flight.from == kC;
  };
  EXPECT_TRUE(elect_damaged(network, kB));
  network.heartbeat(kB);
  ASSERT_TRUE(network.core(kB).resolving());
  ASSERT_TRUE(late.has_value());
  network.cut_both(kB, kC);
  network.restart(kA);
  network.heartbeat(kB);
  ASSERT_EQ(network.core(kB).last_id(), (EntryId{network.core(kB).term(), lost.index}));
  network.input(kB, Received{kC, *late});
  EXPECT_LT(network.core(kB).progress_of(kC)->match, lost.index);
  EXPECT_SOUND(network);
}

TEST(Repair, ALoneNodeDecidesForItself) {
  // Of one voter an unfinished entry was never acknowledged, and nobody else is to be asked; a rotten one may have been, and
  // nobody can bring it (trap 13).
  TestNetwork network(1);
  ASSERT_TRUE(network.elect(kA));
  network.hold_disk(kA, true);
  network.propose(kA);
  network.crash(kA, 1);
  network.tear(kA, 1);
  network.hold_disk(kA, false);
  network.restart(kA);
  EXPECT_TRUE(elect_damaged(network, kA));
  EXPECT_EQ(network.core(kA).commit(), Index(2));
  network.crash(kA);
  ASSERT_TRUE(network.rot(kA, Index(2)));
  network.restart(kA);
  network.node(kA).disk.commit = {};
  elect_damaged(network, kA);
  for (int i = 0; i < 4; ++i) network.fire(kA, Timer::quorum);
  EXPECT_TRUE(network.core(kA).resolving());
  EXPECT_EQ(network.core(kA).last_index(), Index(2));
  EXPECT_SOUND(network);
}

TEST(Repair, AnAnswerAboutWhatIsCommittedCountsWhileMoreOfItRots) {
  // Followers that confirm where they were asked could be taken for liars, and so for silent.
  TestNetwork network(3);
  commit_some(network, 2);
  const Index commit = network.core(kA).commit();
  network.crash(kA);
  ASSERT_TRUE(network.rot(kA, Index(3)));
  network.node(kA).disk.commit = commit;
  network.lose = is_fetch;
  network.restart(kA);
  ASSERT_TRUE(elect_damaged(network, kA));
  ASSERT_TRUE(network.rot(kA, Index(2)));
  network.heartbeat(kA);
  ASSERT_TRUE(network.core(kA).resolving());
  EXPECT_EQ(network.core(kA).counters().impossible, 0u);
  EXPECT_SOUND(network);
}

TEST(Repair, WhoCannotLeadGivesTheEndOfItsLogToWhoCan) {
  // The longest log wins each election. If nobody brings a committed entry of it, it could keep all others from leading for ever.
  TestNetwork network(3);
  commit_some(network, 2);
  network.crash(kC);
  network.cut_both(kA, kB);
  const EntryId end = network.propose(kA);
  network.settle();
  const Index commit = network.core(kA).commit();
  network.crash(kA);
  ASSERT_TRUE(network.rot(kA, Index(2)));
  network.node(kA).disk.commit = commit;
  network.heal();
  network.lose = is_fetch;
  network.restart(kA);
  ASSERT_TRUE(elect_damaged(network, kA));
  for (int timeouts = 0; timeouts < 2; ++timeouts) {
    network.heartbeat(kA);
    ASSERT_TRUE(network.core(kA).resolving());
    network.fire(kA, Timer::quorum);
  }
  EXPECT_EQ(network.core(kB).last_id(), end);
  network.lose_contact();
  ASSERT_TRUE(network.elect(kB));
  network.heartbeat(kB);
  EXPECT_GT(network.core(kB).commit(), end.index);
  EXPECT_SOUND(network);
}

}  // namespace
}  // namespace reel::raft::repair_test
