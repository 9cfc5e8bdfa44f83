// Elections as transcripts: who votes for whom, when, and who hands the lead over. The numbers S… are as in raft_test.cc.
#include <gtest/gtest.h>

#include "node/raft/raft.h"
#include "node/raft/test_steps.h"

namespace reel::raft::election_test {
namespace {

// ---- elections

TEST(Raft, IsolatedNodeKeepsItsTerm) {
  // Without PreVote a node that was cut off comes back with a high term and deposes a healthy leader.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.isolate(kC);
  for (int i = 0; i < 10; ++i) {
    network.fire(kC, Timer::election);
    network.settle();
  }
  EXPECT_EQ(network.core(kC).term(), Term(1));
  EXPECT_EQ(network.core(kC).role(), Role::pre_candidate);
  network.heal();
  network.fire(kC, Timer::election);
  network.settle();
  EXPECT_EQ(network.core(kA).role(), Role::leader);
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kC).leader(), kA);
  EXPECT_EQ(network.core(kA).term(), Term(1));
  EXPECT_SOUND(network);
}

TEST(Raft, NoPreVoteNearALeaderNorForAnOldLog) {
  // A pre-vote for somebody who could not win, or who need not, starts elections that disturb.
  Core core = core_with({1, 2}, {Term(2), NodeId()});
  const auto asks = [&](Term term, EntryId last) {
    const Output out = step(core, Received{kB, message(term, VoteRequest{true, false, last})});
    const auto replies = sent<VoteReply>(out);
    EXPECT_EQ(replies.size(), 1u);
    EXPECT_EQ(core.term(), Term(2));
    EXPECT_EQ(replies.at(0).second.asked, term);
    return replies.at(0).second.granted;
  };
  EXPECT_TRUE(asks(Term(3), id(2, 2)));
  EXPECT_TRUE(asks(Term(3), id(2, 9)));
  EXPECT_FALSE(asks(Term(3), id(2, 1)));
  EXPECT_FALSE(asks(Term(3), id(1, 9)));
  EXPECT_FALSE(asks(Term(2), id(1, 1)));
  step(core, Received{kC, message(Term(2), AppendRequest{id(2, 2), Index(), 1, {}})});
  EXPECT_FALSE(asks(Term(3), id(2, 9)));
  step(core, TimedOut{Timer::contact});
  EXPECT_TRUE(asks(Term(3), id(2, 9)));
}

TEST(Raft, NoVoteForAnOldLog) {
  // A vote that ignores the log lets a node lead that lacks committed entries (Raft §5.4.1).
  for (const auto& [last, granted] : std::vector<std::pair<EntryId, bool>>{
           {id(1, 9), false}, {id(2, 2), false}, {id(2, 3), true}, {id(2, 4), true}, {id(3, 1), true}}) {
    Core core = core_with({1, 2, 2}, {Term(3), NodeId()});
    const Output out = step(core, Received{kB, message(Term(4), VoteRequest{false, false, last})});
    ASSERT_EQ(sent<VoteReply>(out).size(), 1u);
    EXPECT_EQ(sent<VoteReply>(out)[0].second.granted, granted);
    EXPECT_EQ(core.term(), Term(4));
  }
}

TEST(Raft, OneVoteInATerm) {
  // Two votes of one node in one term make two leaders; a repeated request must get the same answer.
  Core core = core_with({}, {});
  const auto granted = [&](NodeId from) {
    const Output out = step(core, Received{from, message(Term(1), VoteRequest{false, false, {}})});
    return sent<VoteReply>(out).at(0).second.granted;
  };
  EXPECT_TRUE(granted(kB));
  EXPECT_FALSE(granted(kC));
  EXPECT_TRUE(granted(kB));
}

TEST(Raft, StickinessIgnoresLaterTerms) {
  // A removed or confused node must not depose a leader that the others hear (thesis §4.2.3).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  for (const NodeId node : {kA, kB}) {
    network.input(node, Received{kC, message(Term(9), VoteRequest{false, false, id(8, 100)})});
    EXPECT_EQ(network.core(node).term(), Term(1));
  }
  ASSERT_EQ(network.flights().size(), 2u);
  for (const Flight& flight : network.flights())
    EXPECT_FALSE(std::get<VoteReply>(flight.message.body).granted);
  network.fire(kB, Timer::contact);
  network.input(kB, Received{kC, message(Term(9), VoteRequest{false, false, id(8, 100)})});
  EXPECT_EQ(network.core(kB).term(), Term(9));
}

TEST(Raft, HigherTermNodeIsNotStuck) {
  // A node with a larger term ignores the leader, and stickiness ignores the node: without an answer both
  // stay (S14).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.isolate(kC);
  network.fire(kC, Timer::contact);
  network.input(kC, Received{kB, message(Term(5), VoteRequest{false, false, id(4, 9)})});
  EXPECT_EQ(network.core(kC).term(), Term(5));
  network.heal();
  network.flights().clear();
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kA).role(), Role::follower);
  EXPECT_EQ(network.core(kA).term(), Term(5));
  network.lose_contact();
  ASSERT_TRUE(network.elect(kA));
  EXPECT_EQ(network.core(kC).leader(), kA);
  EXPECT_SOUND(network);
}

TEST(Raft, LowerTermPreVoteIsAnswered) {
  // A candidate of the past must learn the present term, or it asks in vain for ever (S15).
  Core core = core_with({1, 5}, {Term(5), NodeId()});
  const Output out = step(core, Received{kB, message(Term(2), VoteRequest{true, false, id(1, 1)})});
  ASSERT_EQ(sent<VoteReply>(out).size(), 1u);
  EXPECT_EQ(sent<VoteReply>(out)[0].first.message.term, Term(5));
  Core behind = core_with({1}, {Term(1), NodeId()});
  step(behind, TimedOut{Timer::election});
  step(behind, Received{kB, message(Term(5), VoteReply{true, false, Term(2)})});
  EXPECT_EQ(behind.term(), Term(5));
}

TEST(Raft, VoteWaitsForTheDisk) {
  // A vote that is heard before it is durable can be given again after a crash (S18).
  TestNetwork network(3);
  network.hold_disk(kB, true);
  network.isolate(kC);
  network.fire(kA, Timer::election);
  network.settle();
  EXPECT_EQ(network.core(kB).vote(), kA);
  EXPECT_EQ(network.core(kA).role(), Role::candidate);
  network.crash(kB);
  network.restart(kB);
  EXPECT_EQ(network.core(kB).vote(), NodeId());
  network.hold_disk(kB, false);
  network.heal();
  network.isolate(kA);
  EXPECT_TRUE(network.elect(kC));  // in the same term, with B's vote: legal only because A never got it
  network.heal();
  network.settle();
  EXPECT_SOUND(network);
}

TEST(Raft, CandidateAsksOnlyOnceItsOwnVoteIsDurable) {
  // Otherwise it can win, crash, forget, and win the same term again with another log.
  TestNetwork network(3);
  network.hold_disk(kA, true);
  network.fire(kA, Timer::election);
  network.deliver_all();
  EXPECT_EQ(network.core(kA).role(), Role::candidate);
  EXPECT_EQ(network.core(kB).term(), Term());
  network.hold_disk(kA, false);
  network.settle();
  EXPECT_EQ(network.core(kA).role(), Role::leader);
  EXPECT_SOUND(network);
}

TEST(Raft, AnswersOfAnotherCampaignDoNotCount) {
  // Late votes or pre-votes of an earlier term could be added to those of a later one (S19).
  Core core = core_with({}, {}, 5);
  step(core, TimedOut{Timer::election});
  step(core, Received{kB, message(Term(0), VoteReply{true, true, Term(1)})});
  EXPECT_EQ(core.role(), Role::pre_candidate);
  step(core, Received{kB, message(Term(0), VoteReply{true, true, Term(1)})});  // the same again
  step(core, Received{kC, message(Term(0), VoteReply{true, true, Term(9)})});
  EXPECT_EQ(core.role(), Role::pre_candidate);
  Output out = step(core, Received{kC, message(Term(0), VoteReply{true, true, Term(1)})});
  EXPECT_EQ(core.role(), Role::candidate);
  step(core, HardStateDurable{only<SaveHardState>(out).at(0).ticket});
  step(core, Received{kD, message(Term(1), VoteReply{true, true, Term(1)})});  // a pre-vote is no vote
  step(core, Received{kE, message(Term(1), VoteReply{true, true, Term(1)})});
  step(core, Received{kB, message(Term(1), VoteReply{false, true, Term(1)})});
  EXPECT_EQ(core.role(), Role::candidate);
  step(core, Received{kC, message(Term(1), VoteReply{false, true, Term(1)})});
  EXPECT_EQ(core.role(), Role::leader);
  EXPECT_GT(core.counters().stale, 0u);
}

TEST(Raft, AVoteOfAnEarlierTermDoesNotCount) {
  // B voted in term 1, the answer is late, and the candidate is in term 2 by now (S19).
  Core core = core_with({}, {});
  for (const std::uint64_t term : {1u, 2u}) {
    step(core, TimedOut{Timer::election});
    const Output out = step(core, Received{kB, message(Term(term - 1), VoteReply{true, true, Term(term)})});
    step(core, HardStateDurable{only<SaveHardState>(out).at(0).ticket});
  }
  ASSERT_EQ(core.role(), Role::candidate);
  ASSERT_EQ(core.term(), Term(2));
  step(core, Received{kB, message(Term(1), VoteReply{false, true, Term(1)})});
  EXPECT_EQ(core.role(), Role::candidate);
  step(core, Received{kB, message(Term(2), VoteReply{false, true, Term(2)})});
  EXPECT_EQ(core.role(), Role::leader);
}

TEST(Raft, LostElectionEndsTheCampaign) {
  // A candidate that a majority refused waits for its timer instead of counting on.
  Core core = core_with({}, {});
  step(core, TimedOut{Timer::election});
  step(core, Received{kB, message(Term(1), VoteReply{true, false, Term(1)})});
  EXPECT_EQ(core.role(), Role::follower);
  EXPECT_EQ(core.term(), Term(1));
}

TEST(Raft, CheckQuorum) {
  // A leader that hears nobody must not go on believing that it leads (S16).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.fire(kA, Timer::quorum);
  EXPECT_EQ(network.core(kA).role(), Role::leader);
  for (const NodeId other : {kB, kC}) network.cut(other, kA);  // it can send, not hear
  network.heartbeat(kA);
  network.fire(kA, Timer::quorum);
  EXPECT_EQ(network.core(kA).role(), Role::follower);
  network.lose_contact();
  EXPECT_TRUE(network.elect(kB));
  EXPECT_SOUND(network);
}

TEST(Raft, APeerIsAliveUntilASecondCheckFindsItSilent) {
  // Whoever asks just after a check of the quorum could find nobody there; or the dead could stay for ever.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  const auto is_alive = [&](NodeId peer) { return network.core(kA).progress_of(peer)->is_alive(); };
  network.cut(kC, kA);
  network.fire(kA, Timer::quorum);
  EXPECT_TRUE(is_alive(kB));
  EXPECT_TRUE(is_alive(kC));
  network.heartbeat(kA);
  network.fire(kA, Timer::quorum);
  EXPECT_TRUE(is_alive(kB));
  EXPECT_FALSE(is_alive(kC));
}

// ---- transfer

TEST(Raft, TransferToALaggingTarget) {
  // The target must first get everything, then win although the others still hear the leader (S20, S21).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.cut_both(kA, kC);
  for (int i = 0; i < 5; ++i) network.propose(kA);
  network.settle();
  network.heal();
  network.input(kA, Transfer{kC});
  EXPECT_EQ(network.propose(kA), EntryId{});
  network.settle();
  EXPECT_EQ(network.core(kA).role(), Role::leader);
  network.heartbeat(kA);
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kC).role(), Role::leader);
  EXPECT_EQ(network.core(kA).role(), Role::follower);
  EXPECT_EQ(network.core(kC).term(), Term(2));
  EXPECT_SOUND(network);
}

TEST(Raft, TransferIsGivenUp) {
  // A target that died must not keep the leader from taking proposals for ever (S21).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.crash(kC);
  network.input(kA, Transfer{kC});
  network.settle();
  EXPECT_EQ(network.propose(kA), EntryId{});
  network.heartbeat(kA);
  network.fire(kA, Timer::quorum);
  EXPECT_EQ(network.core(kA).transfer_target(), kC);
  network.heartbeat(kA);
  network.fire(kA, Timer::quorum);
  EXPECT_EQ(network.core(kA).transfer_target(), NodeId());
  EXPECT_NE(network.propose(kA), EntryId{});
  EXPECT_SOUND(network);
}

TEST(Raft, NoRareBranchLosesEveryTransferOrder) {
  // In a group where nothing else happens, each repetition could draw with the same key (rare.h).
  std::uint64_t elected = 0;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    Options options;
    options.rare = Rares::arm_all(seed);
    TestNetwork network(3, {}, options);
    if (!network.elect(kA)) continue;
    ++elected;
    const Term term = network.core(kA).term();
    network.input(kA, Transfer{kB});
    for (int i = 0; i < 30 && network.core(kB).term() == term; ++i) network.heartbeat(kA);
    EXPECT_GT(network.core(kB).term(), term) << seed;
  }
  EXPECT_GE(elected, 20u);
}

TEST(Raft, LostTransferOrderIsRepeated) {
  // TimeoutNow is one message, and messages get lost.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.lose = [](const Flight& flight) { return std::holds_alternative<TimeoutNow>(flight.message.body); };
  network.input(kA, Transfer{kB});
  network.settle();
  network.lose = nullptr;
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kB).role(), Role::leader);
  EXPECT_SOUND(network);
}

TEST(Raft, TransferToNobodyUseful) {
  // To itself, to a stranger, to a learner, at a follower: nothing may change.
  TestNetwork network(4, Configuration{{kA, kB, kC}, {}, {kD}});
  ASSERT_TRUE(network.elect(kA));
  for (const NodeId target : {kA, kD, NodeId(9)}) network.input(kA, Transfer{target});
  network.input(kB, Transfer{kC});
  EXPECT_EQ(network.core(kA).transfer_target(), NodeId());
  EXPECT_NE(network.propose(kA), EntryId{});
  EXPECT_SOUND(network);
}

}  // namespace
}  // namespace reel::raft::election_test
