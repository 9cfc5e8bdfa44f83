// Scenarios of the core, as transcripts: who times out, what is delivered, held or lost, which disk is slow,
// who crashes. The numbers S… are those of the project's list of bugs that broke other systems.
#include "node/raft/raft.h"

#include <gtest/gtest.h>

#include "node/raft/test_steps.h"

namespace reel::raft::raft_test {
namespace {

// ---- the ordinary course

TEST(Raft, OneNodeAlone) {
  // A single voter could wait for ever for somebody else's vote or acknowledgement.
  TestNetwork network(1);
  EXPECT_TRUE(network.elect(kA));
  const EntryId first = network.propose(kA);
  network.settle();
  EXPECT_EQ(network.core(kA).commit(), first.index);
  network.read(kA, 7);
  ASSERT_EQ(network.node(kA).ready.size(), 1u);
  EXPECT_EQ(network.node(kA).ready[0].index, first.index);
  EXPECT_SOUND(network);
}

TEST(Raft, ElectsReplicatesCommits) {
  // The plain case: one leader, and every entry reaches every log and every commit index.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  EXPECT_EQ(network.core(kA).term(), Term(1));
  for (int i = 0; i < 10; ++i) EXPECT_EQ(network.propose(kA).term, Term(1));
  network.settle();
  network.heartbeat(kA);
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_EQ(network.core(node).leader(), kA);
    EXPECT_EQ(network.core(node).commit(), Index(11));
    EXPECT_EQ(network.node(node).disk.log.size(), 11u);
  }
  EXPECT_TRUE(network.core(kA).has_committed_in_term());
  EXPECT_SOUND(network);
}

TEST(Raft, OnlyALeaderTakesProposals) {
  // A follower that took a proposal would make an entry that no leader of its term created.
  TestNetwork network(3);
  EXPECT_EQ(network.propose(kB), EntryId{});
  ASSERT_TRUE(network.elect(kA));
  EXPECT_EQ(network.propose(kB), EntryId{});
  EXPECT_SOUND(network);
}

TEST(Raft, IdleFollowersLearnOfCommits) {
  // Followers that hear of a commit only with new entries never apply the last one (S37).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  const EntryId last = network.propose(kA);
  network.settle();
  EXPECT_EQ(network.core(kA).commit(), last.index);
  EXPECT_LT(network.core(kB).commit(), last.index);
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kB).commit(), last.index);
  EXPECT_EQ(network.core(kC).commit(), last.index);
  EXPECT_SOUND(network);
}

TEST(Raft, WhoeverHoldsACommitHearsOfItSoon) {
  // Who reads at a follower would see what is committed one heartbeat late, and who tells followers of everything at once pays
  // a message for each commit.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.fire(kA, Timer::notice);
  network.settle();
  const EntryId first = network.propose(kA);
  network.settle();
  EXPECT_LT(network.core(kB).commit(), first.index);
  network.propose(kA);  // tells it along the way
  network.settle();
  EXPECT_EQ(network.core(kB).commit(), first.index);
  network.hold_disk(kC, true);
  const EntryId last = network.propose(kA);
  network.settle();
  EXPECT_EQ(network.core(kA).commit(), last.index);
  network.fire(kA, Timer::notice);
  network.settle();
  EXPECT_EQ(network.core(kB).commit(), last.index);
  EXPECT_LT(network.core(kC).commit(), last.index);  // it does not hold it, so there is nothing to tell
  EXPECT_EQ(network.fire(kA, Timer::notice), false);
  network.hold_disk(kC, false);
  network.settle();
  network.fire(kA, Timer::notice);
  network.settle();
  EXPECT_EQ(network.core(kC).commit(), last.index);
  EXPECT_SOUND(network);
}

TEST(Raft, WholeClusterPowerLoss) {
  // What was acknowledged must survive the loss of every memory at once.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  EntryId last;
  for (int i = 0; i < 20; ++i) last = network.propose(kA);
  network.settle();
  for (const NodeId node : {kA, kB, kC}) network.crash(node);
  for (const NodeId node : {kA, kB, kC}) network.restart(node);
  ASSERT_TRUE(network.elect(kC));
  EXPECT_GT(network.core(kC).term(), Term(1));
  network.heartbeat(kC);
  EXPECT_GE(network.core(kA).commit(), last.index);
  EXPECT_EQ(network.core(kA).at(last.index)->id(), last);
  EXPECT_SOUND(network);
}

// ---- commit

TEST(Raft, Figure8) {
  // Counting copies of an earlier term's entry commits what a later leader may still overwrite (Raft figure
  // 8, S26).
  TestNetwork network(5);
  ASSERT_TRUE(network.elect(kA));  // term 1
  network.lose = carries_entries;
  const EntryId two = network.propose(kA);
  // (a) term 1's second entry reaches B only.
  network.lose = [](const Flight& flight) { return carries_entries(flight) && flight.to != kB; };
  network.input(kA, PeerReset{kB});
  network.settle();
  EXPECT_EQ(holders(network, two), 2u);
  EXPECT_LT(network.core(kA).commit(), two.index);
  // (b) A crashes; E leads with the votes of C and D and writes an entry of its own that goes nowhere.
  network.crash(kA);
  network.lose_contact();
  network.lose = carries_entries;
  ASSERT_TRUE(network.elect(kE));
  EXPECT_EQ(network.core(kE).last_id(), (EntryId{Term(2), two.index}));
  network.crash(kE);
  // (c) A is back, leads again, and replicates the old entry to C: a majority holds it.
  network.restart(kA);
  network.lose_contact();
  network.lose = [](const Flight& flight) {
    const auto* append = std::get_if<AppendRequest>(&flight.message.body);
    if (append == nullptr || append->entries.empty()) return false;
    return flight.to == kD || append->entries.back().identity.term == flight.message.term;
  };
  EXPECT_FALSE(network.elect(kA));  // hears of E's term
  ASSERT_TRUE(network.elect(kA));
  // Only the old entry travels: as a message of one entry to C.
  network.input(kC, Received{kA, message(network.core(kA).term(),
                                         AppendRequest{id(1, 1), Index(1), 1, {network.node(kA).bodies[1]}},
                                         Incarnation(2))});
  network.heartbeat(kA);
  EXPECT_EQ(holders(network, two), 3u);
  EXPECT_EQ(network.core(kA).progress()[0].second.match, two.index);
  EXPECT_EQ(network.core(kA).progress()[1].second.match, two.index);
  EXPECT_EQ(network.core(kA).commit(), Index(1));
  // (d) A crashes; E leads and overwrites it everywhere. Nothing committed was lost.
  network.crash(kA);
  network.restart(kE);
  network.lose = nullptr;
  network.lose_contact();
  network.fire(kE, Timer::election);
  network.settle();
  if (network.core(kE).role() != Role::leader) {
    network.lose_contact();
    ASSERT_TRUE(network.elect(kE));
  }
  network.heartbeat(kE);
  EXPECT_EQ(holders(network, two), 1u);  // the crashed A
  EXPECT_SOUND(network);
}

TEST(Raft, CommitNoMoreThanThisMessageChecked) {
  // A heartbeat's commit index could cover a tail of ours that the leader does not have (S27, S28).
  Core core = core_with({1, 1, 2, 2, 2}, {Term(3), NodeId()});
  step(core, Received{kB, message(Term(3), AppendRequest{id(1, 1), Index(5), 1, {}})});
  EXPECT_EQ(core.commit(), Index(1));
  step(core, Received{kB, message(Term(3), AppendRequest{id(1, 1), Index(5), 1, {entry(1, 2)}})});
  EXPECT_EQ(core.commit(), Index(2));
  step(core, Received{kB, message(Term(3), AppendRequest{id(3, 5), Index(5), 1, {}})});
  EXPECT_EQ(core.commit(), Index(2));
  step(core, Received{kB, message(Term(3), AppendRequest{id(1, 2), Index(3), 1, {entry(3, 3)}})});
  EXPECT_EQ(core.commit(), Index(3));
  EXPECT_EQ(core.last_index(), Index(3));
}

TEST(Raft, CommitIndexNeverFalls) {
  // A late message carries an older commit index.
  Core core = core_with({1, 1}, {Term(1), NodeId()});
  step(core, Received{kB, message(Term(1), AppendRequest{id(1, 2), Index(2), 1, {}})});
  step(core, Received{kB, message(Term(1), AppendRequest{id(1, 2), Index(1), 1, {}})});
  EXPECT_EQ(core.commit(), Index(2));
}

TEST(Raft, LeaderCommitsBeforeItsOwnDisk) {
  // The leader's disk is one of three: a slow one must not hold the others up, and a crash must not lose the
  // entry.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.hold_disk(kA, true);
  const EntryId last = network.propose(kA);
  network.settle();
  EXPECT_EQ(network.core(kA).commit(), last.index);
  EXPECT_LT(network.core(kA).durable_index(), last.index);
  network.crash(kA);
  network.hold_disk(kA, false);
  network.restart(kA);
  EXPECT_LT(network.core(kA).last_index(), last.index);
  network.lose_contact();
  EXPECT_FALSE(network.elect(kA));
  network.lose_contact();
  ASSERT_TRUE(network.elect(kB));
  network.heartbeat(kB);
  EXPECT_EQ(network.core(kA).at(last.index)->id(), last);
  EXPECT_SOUND(network);
}

TEST(Raft, OwnLogCountsOnlyWhenDurable) {
  // A leader that counts its memory commits with one disk too few (S54).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.hold_disk(kA, true);
  network.cut_both(kA, kC);
  const EntryId last = network.propose(kA);
  network.settle();
  EXPECT_EQ(holders(network, last), 1u);
  EXPECT_LT(network.core(kA).commit(), last.index);
  network.complete_all(kA);
  EXPECT_EQ(network.core(kA).commit(), last.index);
  EXPECT_SOUND(network);
}

TEST(Raft, AcknowledgementWaitsForTheDisk) {
  // An append that is acknowledged from memory is lost by a power cut (S53); a heartbeat must not wait for a
  // slow disk.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.isolate(kC);
  network.hold_disk(kB, true);
  const EntryId last = network.propose(kA);
  network.settle();
  EXPECT_EQ(network.core(kB).last_id(), last);
  EXPECT_LT(network.core(kA).commit(), last.index);
  network.heartbeat(kA);
  network.heartbeat(kA);
  EXPECT_LT(network.core(kA).commit(), last.index);
  network.fire(kA, Timer::quorum);
  EXPECT_EQ(network.core(kA).role(), Role::leader);
  network.complete_all(kB);
  network.settle();
  EXPECT_EQ(network.core(kA).commit(), last.index);
  EXPECT_SOUND(network);
}

TEST(Raft, AcknowledgementWaitsForTheTerm) {
  // An acknowledgement in a term that a crash forgets lets the node vote in that term again.
  Core core = core_with({}, {});
  const Output out = step(core, Received{kB, message(Term(4), AppendRequest{{}, Index(), 1, {entry(4, 1)}})});
  const auto replies = sent<AppendReply>(out);
  ASSERT_EQ(replies.size(), 1u);
  EXPECT_TRUE(replies[0].second.accepted);
  EXPECT_EQ(replies[0].first.after_hard_state, only<SaveHardState>(out).at(0).ticket);
  EXPECT_EQ(replies[0].first.after_append, only<AppendToLog>(out).at(0).ticket);
}

// ---- reads

TEST(Raft, ReadWaitsForAQuorum) {
  // A leader that was replaced without knowing it would answer with the past.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.isolate(kA);
  network.read(kA, 1);
  network.settle();
  EXPECT_TRUE(network.node(kA).ready.empty());
  network.lose_contact();
  ASSERT_TRUE(network.elect(kB));
  network.propose(kB);
  network.settle();
  network.heal();
  network.heartbeat(kA);
  EXPECT_TRUE(network.node(kA).ready.empty());
  ASSERT_EQ(network.node(kA).refused.size(), 1u);
  EXPECT_EQ(network.node(kA).refused[0].context, 1u);
  EXPECT_SOUND(network);
}

TEST(Raft, FreshLeaderReadsOnlyAfterItsOwnCommit) {
  // A new leader does not know yet how far its predecessor committed (S46).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  const EntryId last = network.propose(kA);
  network.settle();
  EXPECT_LT(network.core(kB).commit(), last.index);
  network.crash(kA);
  network.lose_contact();
  network.lose = carries_entries;
  ASSERT_TRUE(network.elect(kB));
  network.read(kB, 5);
  network.settle();
  EXPECT_TRUE(network.node(kB).ready.empty());
  network.lose = nullptr;
  network.heartbeat(kB);
  network.heartbeat(kB);
  ASSERT_EQ(network.node(kB).ready.size(), 1u);
  EXPECT_GE(network.node(kB).ready[0].index, last.index);
  EXPECT_SOUND(network);
}

TEST(Raft, AnEarlierRoundConfirmsNoLaterRead) {
  // Delayed or repeated answers to an older round say nothing about a read that came after it (S47).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.fire(kA, Timer::heartbeat);
  std::vector<Flight> late;
  while (!network.flights().empty()) {
    if (is_append_reply(network.flights().front())) {
      late.push_back(network.flights().front());
      network.drop(0);
    } else {
      network.deliver(0);
    }
  }
  ASSERT_EQ(late.size(), 2u);
  network.isolate(kA);
  network.read(kA, 1);
  for (int twice = 0; twice < 2; ++twice) {
    for (const Flight& flight : late) network.input(kA, Received{flight.from, flight.message});
  }
  EXPECT_TRUE(network.node(kA).ready.empty());
  network.heal();
  network.heartbeat(kA);
  EXPECT_EQ(network.node(kA).ready.size(), 1u);
  EXPECT_SOUND(network);
}

TEST(Raft, ARoundOfAnEarlierLifeConfirmsNoRead) {
  // The refusal of a heartbeat from before a leader's restart could pass for an answer to the round that has its number now.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  for (int i = 0; i < 3; ++i) network.heartbeat(kA);
  network.fire(kA, Timer::heartbeat);
  const std::uint64_t round = network.core(kA).round();
  const Flight heartbeat = std::exchange(network.flights(), {}).front();
  network.crash(kA);
  network.restart(kA);
  network.lose_contact();
  ASSERT_TRUE(network.elect(kA));
  network.input(heartbeat.to, Received{kA, heartbeat.message});
  const Flight refusal = std::exchange(network.flights(), {}).back();
  network.isolate(kA);
  network.lose_contact();
  ASSERT_TRUE(network.elect(kC));
  while (network.core(kA).round() + 1 < round) network.heartbeat(kA);
  network.read(kA, 1);
  ASSERT_EQ(network.core(kA).round(), round);
  network.input(kA, Received{refusal.from, refusal.message});
  EXPECT_TRUE(network.node(kA).ready.empty());
  EXPECT_SOUND(network);
}

TEST(Raft, LostReadRoundIsRepeated) {
  // A read whose round was lost must not hang until the client gives up (S49).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.lose = is_append;
  network.read(kA, 1);
  network.read(kA, 2);
  network.settle();
  EXPECT_TRUE(network.node(kA).ready.empty());
  network.lose = nullptr;
  network.heartbeat(kA);
  EXPECT_EQ(network.node(kA).ready.size(), 2u);
  EXPECT_SOUND(network);
}

TEST(Raft, ManyReadsShareARound) {
  // A round per read would send thousands of messages where one will do.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.sent = 0;
  for (std::uint64_t i = 0; i < 100; ++i) network.read(kA, i);
  network.settle();
  EXPECT_EQ(network.node(kA).ready.size(), 100u);
  EXPECT_LE(network.sent, 8u);
  EXPECT_SOUND(network);
}

TEST(Raft, FollowerRefusesReadsAndNamesTheLeader) {
  // A read at the wrong node must end, and say where to go.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.read(kB, 3);
  ASSERT_EQ(network.node(kB).refused.size(), 1u);
  EXPECT_EQ(network.node(kB).refused[0].leader, kA);
}

// ---- disks

TEST(Raft, FailedDiskGivesUpTheLead) {
  // A leader that cannot write blocks everybody while its heartbeats go out (S17).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.input(kA, DiskFailed{});
  EXPECT_EQ(network.core(kA).role(), Role::follower);
  network.fire(kA, Timer::election);
  EXPECT_EQ(network.core(kA).role(), Role::follower);
  network.lose_contact();
  EXPECT_TRUE(network.elect(kB));
  EXPECT_SOUND(network);
}

TEST(Raft, RecoveredDiskMayLeadAgain) {
  // Only reads have hung: no write ends that would say so, and nobody else may be able to win.
  TestNetwork network(3);
  network.input(kA, DiskFailed{});
  EXPECT_FALSE(network.elect(kA));
  network.input(kA, DiskRecovered{});
  EXPECT_TRUE(network.elect(kA));
  EXPECT_SOUND(network);
}

TEST(Raft, WhoeverResignsMayLeadAgain) {
  // It could be barred as if its disk had failed, though no write is under way whose end would lift that.
  TestNetwork network(1);
  ASSERT_TRUE(network.elect(kA));
  network.input(kA, Resign{});
  EXPECT_EQ(network.core(kA).role(), Role::follower);
  EXPECT_TRUE(network.elect(kA));
  EXPECT_SOUND(network);
}

TEST(Raft, WhoeverHasMostSucceedsALeaderWhoseDiskHangs) {
  // Followers that have just heard of their leader would wait for it, and nothing would be committed meanwhile.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.cut_both(kA, kB);
  network.propose(kA);
  network.settle();
  network.heal();
  network.hold_disk(kA, true);
  network.input(kA, DiskFailed{});
  EXPECT_EQ(network.core(kA).role(), Role::follower);
  network.settle();
  EXPECT_EQ(network.core(kC).role(), Role::leader);
  EXPECT_TRUE(network.core(kC).has_committed_in_term());
  EXPECT_SOUND(network);
}

TEST(Raft, LogAheadOfTheHardState) {
  // Journal and hard state are two streams: a crash can keep an entry and lose its term. The node has seen
  // that term.
  Core core = core_with({1, 3}, {Term(2), kC});
  EXPECT_EQ(core.term(), Term(3));
  EXPECT_EQ(core.vote(), NodeId());
  Output out;
  core.start(out);
  ASSERT_EQ(only<SaveHardState>(out).size(), 1u);
  EXPECT_EQ(only<SaveHardState>(out)[0].state, (HardState{Term(3), NodeId()}));
}

// ---- what peers must not be able to do

TEST(Raft, MalformedMessagesAreRefusedAndCounted) {
  // Bytes from a peer could break an assumption of the protocol code and abort the node or poison its log.
  const Bytes junk = Bytes::copy_of("junk");
  Entry bad_configuration = entry(1, 1, "junk");
  bad_configuration.identity.kind = EntryKind::configuration;
  Entry too_large = entry(1, 1);
  too_large.identity.size = kEntryBytesMax + 1;
  Entry bad_kind = entry(1, 1);
  bad_kind.identity.kind = static_cast<EntryKind>(99);
  const std::uint64_t huge = ~std::uint64_t{0};
  const std::vector<Received> bad{
      {NodeId(), message(Term(1), AppendRequest{})},
      {kA, message(Term(1), AppendRequest{})},
      {kB, message(Term(0), AppendRequest{})},
      {kB, message(Term(huge), AppendRequest{})},
      {kB, {GroupId(2), Term(1), Incarnation(1), AppendRequest{}}},
      {kB, message(Term(1), AppendRequest{id(0, 3), {}, 0, {}})},
      {kB, message(Term(1), AppendRequest{id(2, 3), {}, 0, {}})},
      {kB, message(Term(1), AppendRequest{{}, {}, 0, {entry(1, 2)}})},
      {kB, message(Term(1), AppendRequest{{}, {}, 0, {entry(1, 1), entry(1, 3)}})},
      {kB, message(Term(2), AppendRequest{{}, {}, 0, {entry(2, 1), entry(1, 2)}})},
      {kB, message(Term(1), AppendRequest{{}, {}, 0, {entry(2, 1)}})},
      {kB, message(Term(1), AppendRequest{{}, {}, 0, {bad_configuration}})},
      {kB, message(Term(1), AppendRequest{{}, {}, 0, {too_large}})},
      {kB, message(Term(1), AppendRequest{{}, {}, 0, {bad_kind}})},
      {kB,
       message(Term(1), AppendRequest{{}, {}, 0, std::vector<Entry>(kAppendEntriesMax + 1, entry(1, 1))})},
      {kB, message(Term(1), VoteRequest{false, false, id(1, 1)})},
      {kB, message(Term(2), VoteRequest{true, true, id(1, 1)})},
      {kB, message(Term(1), VoteReply{false, true, Term(2)})},
      {kB, message(Term(3), VoteReply{true, true, Term(2)})},
      {kB, message(Term(1), VoteReply{true, false, Term(0)})},
      {kB, message(Term(1), AppendReply{false, {}, id(1, 5), Index(4), 0})},
  };
  Core core = core_with({}, {});
  const Core before = core;
  for (std::size_t i = 0; i < bad.size(); ++i) {
    EXPECT_TRUE(step(core, bad[i]).empty()) << i;
    EXPECT_EQ(core.counters().malformed, i + 1) << i;
    EXPECT_EQ(core, before) << i;
  }
}

TEST(Raft, ImpossibleAnswersAreRefusedAndCounted) {
  // Acknowledgements of what was never sent would commit what nobody holds.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.settle();
  network.hold_disk(kA, true);
  network.isolate(kA);
  network.propose(kA);
  network.input(kA, TimedOut{Timer::heartbeat});  // round 1: a refusal that echoes it is of this term
  Core& core = network.core(kA);
  const std::uint64_t before = core.counters().impossible;
  const Term term = core.term();
  network.input(kA, Received{kB, message(term, AppendReply{true, Index(99), {}, {}, 0})});
  network.input(kA, Received{kB, message(term, AppendReply{true, Index(1), {}, {}, 99})});
  network.input(kA, Received{kB, message(term, AppendReply{false, {}, {}, Index(99), 1})});
  network.input(kA, Received{kB, message(term, AppendReply{false, {}, {}, Index(0), 1})});
  network.input(kA, Received{kB, message(term, AppendRequest{})});  // another leader of our term
  EXPECT_EQ(core.counters().impossible, before + 5);
  EXPECT_EQ(core.role(), Role::leader);
  network.input(kA,
                Received{NodeId(9), message(term, AppendReply{true, Index(2), {}, {}, 0})});  // a stranger
  EXPECT_EQ(core.commit(), Index(1));
  EXPECT_SOUND(network);
}

TEST(Raft, UnsureOfItsHead) {
  // A node that may have forgotten what it acknowledged must neither vote, campaign nor count (recovery.md
  // §4.6).
  Options options;
  options.self = kA;
  options.group = GroupId(1);
  options.incarnation = Incarnation(1);
  Recovered recovered;
  recovered.configuration.configuration.voters = {kA, kB, kC};
  recovered.hard_state.forgot = true;
  Core core(options, recovered);
  step(core, TimedOut{Timer::election});
  EXPECT_EQ(core.role(), Role::follower);
  for (const bool pre : {true, false}) {
    const Output out = step(core, Received{kB, message(Term(2), VoteRequest{pre, false, id(1, 9)})});
    EXPECT_FALSE(sent<VoteReply>(out).at(0).second.granted);
  }
  const Output out = step(core, Received{kB, message(Term(2), AppendRequest{{}, Index(), 1, {entry(1, 1)}})});
  EXPECT_EQ(core.last_index(), Index(1));
  EXPECT_TRUE(sent<AppendReply>(out).at(0).second.forgot);
}

// ---- a regular value

TEST(Raft, CopiesBehaveAndCompareAlike) {
  // The explorer merges states by digest and goes on from copies: hidden state would make both wrong.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.propose(kA);
  Core copy = network.core(kA);
  EXPECT_EQ(copy, network.core(kA));
  EXPECT_EQ(copy.digest(), network.core(kA).digest());
  const Output left = step(copy, TimedOut{Timer::heartbeat});
  EXPECT_FALSE(copy == network.core(kA));
  EXPECT_NE(copy.digest(), network.core(kA).digest());
  const Output right = step(network.core(kA), TimedOut{Timer::heartbeat});
  EXPECT_EQ(copy, network.core(kA));
  EXPECT_EQ(copy.digest(), network.core(kA).digest());
  EXPECT_EQ(left.size(), right.size());
}

TEST(Raft, RareBranchesAreLegal) {
  // Armed rare branches (tiny messages, tiny windows, spurious probes, refused votes) may slow things down and break
  // nothing; each of them is taken.
  RareCounts counts{};
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    Options options;
    options.rare = seed % 2 == 0 ? Rares::arm_all(seed, &counts) : Rares::arm(seed, &counts);
    TestNetwork network(3, {}, options);
    bool elected = false;
    for (int i = 0; i < 20 && !elected; ++i) elected = network.elect(kA);
    ASSERT_TRUE(elected) << seed;
    EntryId last;
    for (int i = 0; i < 20; ++i) last = network.propose(kA);
    network.settle();
    for (int i = 0; i < 12; ++i) network.heartbeat(kA);
    EXPECT_EQ(network.core(kA).commit(), last.index) << seed;
    EXPECT_EQ(network.core(kC).commit(), last.index) << seed;
    EXPECT_SOUND(network);
  }
}

TEST(Raft, WhoComesBackIsNotSentWhatItHas) {
  // A leader that has never heard of it could begin with its first entry: the whole log, after every failover.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  for (int i = 0; i < 50; ++i) (void)network.propose(kA);
  network.settle();
  network.crash(kA);
  network.lose_contact();
  ASSERT_TRUE(network.elect(kB));
  network.restart(kA);
  std::size_t sent = 0;
  network.lose = [&sent](const Flight& flight) {
    if (carries_entries(flight)) sent += std::get<AppendRequest>(flight.message.body).entries.size();
    return false;
  };
  network.input(kB, PeerReset{kA});
  network.settle();
  EXPECT_EQ(network.core(kA).last_id(), network.core(kB).last_id());
  EXPECT_EQ(sent, 1u);
  EXPECT_SOUND(network);
}

}  // namespace
}  // namespace reel::raft::raft_test
