// Replication as transcripts: followers' logs, windows, acknowledgements, and members that come and go. The numbers S… are as in
// raft_test.cc.
#include <gtest/gtest.h>

#include "node/raft/raft.h"
#include "node/raft/test_steps.h"

namespace reel::raft::replication_test {
namespace {

// ---- the follower's log

TEST(Raft, LateAppendsCutNothing) {
  // An old append that arrives after a newer one must not take the newer one's entries away (S29).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.settle();
  network.propose(kA);
  network.propose(kA);
  network.propose(kA);
  std::vector<Flight> to_b;
  for (const Flight& flight : network.flights()) {
    if (flight.to == kB && carries_entries(flight)) to_b.push_back(flight);
  }
  ASSERT_EQ(to_b.size(), 3u);
  network.settle();
  const Core before = network.core(kB);
  for (const std::size_t late : {0u, 2u, 1u, 0u}) network.input(kB, Received{kA, to_b[late].message});
  EXPECT_TRUE(std::ranges::equal(network.core(kB).log(), before.log()));
  EXPECT_EQ(network.core(kB).durable_index(), before.durable_index());
  network.settle();
  EXPECT_SOUND(network);
}

TEST(Raft, ReorderedPipelineCatchesUp) {
  // Appends that overtake each other are rejected; the leader must come back to them by itself.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  EntryId last;
  for (int i = 0; i < 8; ++i) last = network.propose(kA);
  std::reverse(network.flights().begin(), network.flights().end());
  network.settle();
  network.heartbeat(kA);
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kB).last_id(), last);
  EXPECT_EQ(network.core(kA).commit(), last.index);
  EXPECT_SOUND(network);
}

TEST(Raft, ARefusalOfAnEarlierTermsAppendIsAnAnswerWhereverThatBegan) {
  // Before the first entry, or behind a log that has been cut since: its sender is there all the same, and has broken no rule.
  for (const Index previous : {Index(0), Index(1), Index(99)}) {
    TestNetwork network(3);
    ASSERT_TRUE(network.elect(kA));
    network.settle();
    network.isolate(kA);
    network.input(kA, TimedOut{Timer::quorum});
    const Core& core = network.core(kA);
    const Index next = core.progress_of(kB)->next;
    network.input(kA, Received{kB, message(core.term(), AppendReply{false, {}, {}, previous, 0})});
    EXPECT_EQ(core.counters().impossible, 0u);
    EXPECT_EQ(core.progress_of(kB)->next, next);
    EXPECT_EQ(core.progress_of(kB)->state, Progress::State::replicate);
    network.input(kA, TimedOut{Timer::quorum});
    EXPECT_EQ(core.role(), Role::leader);
  }
}

TEST(Raft, CommittedEntriesStay) {
  // Whoever asks to overwrite a committed entry is wrong; obeying loses data, aborting lets a peer kill us
  // (S29, S33).
  Core core = core_with({1, 1, 1}, {Term(1), NodeId()}, 3, Index(2));
  const Output out =
      step(core, Received{kB, message(Term(2), AppendRequest{id(1, 1), Index(), 1, {entry(2, 2)}})});
  EXPECT_TRUE(sent<AppendReply>(out).empty());
  EXPECT_TRUE(only<AppendToLog>(out).empty());
  EXPECT_EQ(core.last_index(), Index(3));
  EXPECT_EQ(core.counters().impossible, 1u);
  step(core, Received{kB, message(Term(2), AppendRequest{id(1, 2), Index(), 1, {entry(2, 3)}})});
  EXPECT_EQ(core.last_id(), id(2, 3));
}

TEST(Raft, AnotherEntryWithTheSameIdIsRefused) {
  // Log Matching is broken by somebody: neither side may silently win.
  Core core = core_with({1, 1}, {Term(1), NodeId()});
  step(core, Received{kB, message(Term(1), AppendRequest{id(1, 1), Index(2), 1, {entry(1, 2, "other")}})});
  EXPECT_EQ(core.counters().impossible, 1u);
  EXPECT_EQ(core.commit(), Index(0));
}

TEST(Raft, CompletionOfAnOverwrittenEntryProvesNothing) {
  // A, B and C in turn write index 1 of our log; the first write's completion must not be taken for the
  // third's, though both have the same term and index (ABA, S30).
  Core core = core_with({}, {}, 5);
  const auto ticket = [](const Output& out) { return only<AppendToLog>(out).at(0).ticket; };
  Output out =
      step(core, Received{kB, message(Term(1), AppendRequest{{}, Index(), 1, {entry(1, 1), entry(1, 2)}})});
  const Ticket first = ticket(out);
  out = step(core, Received{kC, message(Term(2), AppendRequest{{}, Index(), 1, {entry(2, 1)}})});
  const Ticket second = ticket(out);
  EXPECT_EQ(only<AppendToLog>(out)[0].truncate_from, Index(1));
  out = step(core, Received{kD, message(Term(3), AppendRequest{{}, Index(), 1, {entry(1, 1), entry(1, 2)}})});
  const Ticket third = ticket(out);
  EXPECT_EQ(sent<AppendReply>(out).at(0).first.after_append, third);
  step(core, AppendDurable{first});
  EXPECT_EQ(core.durable_index(), Index(0));
  // Asked again meanwhile, the answer still waits for the third write.
  out = step(core, Received{kD, message(Term(3), AppendRequest{{}, Index(), 1, {entry(1, 1)}})});
  EXPECT_EQ(sent<AppendReply>(out).at(0).first.after_append, third);
  step(core, AppendDurable{second});
  EXPECT_EQ(core.durable_index(), Index(0));
  step(core, AppendDurable{third});
  EXPECT_EQ(core.durable_index(), Index(2));
}

TEST(Raft, OwnCompletionAfterLosingAndRegainingTheLead) {
  // The completion of a write from an earlier leadership must not count for what stands at that index now
  // (S31).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.hold_disk(kA, true);
  network.isolate(kA);
  for (int i = 0; i < 3; ++i) network.propose(kA);
  network.fire(kA, Timer::quorum);
  network.fire(kA, Timer::quorum);
  EXPECT_EQ(network.core(kA).role(), Role::follower);
  network.lose_contact();
  ASSERT_TRUE(network.elect(kB));
  network.propose(kB);
  network.settle();
  network.heal();
  network.heartbeat(kB);  // A hears of the new term
  ASSERT_TRUE(network.complete_save(kA));
  network.settle();
  EXPECT_EQ(network.core(kA).last_id(), network.core(kB).last_id());
  const Index durable = network.core(kA).durable_index();
  network.complete_append(kA);
  EXPECT_EQ(network.core(kA).durable_index(), durable);
  network.complete_all(kA);
  EXPECT_EQ(network.core(kA).durable_index(), network.core(kA).last_index());
  EXPECT_SOUND(network);
}

// ---- replication

TEST(Raft, DivergenceOverManyTermsMeetsQuickly) {
  // Two logs that differ in many terms could take a round trip per entry to meet (S35).
  constexpr std::uint64_t kTerms = 12;
  constexpr std::uint64_t kEach = 50;
  std::vector<std::uint64_t> odd;
  std::vector<std::uint64_t> even;
  odd.reserve(kTerms * kEach);
  even.reserve(kTerms * kEach);
  for (std::uint64_t term = 1; term <= kTerms; ++term) {
    for (std::uint64_t i = 0; i < kEach; ++i) {
      odd.push_back(term % 2 == 1 ? term : term - (term > 1 ? 1 : 0));
      even.push_back(term % 2 == 0 ? term : (term > 1 ? term - 1 : 1));
    }
  }
  TestNetwork network(3);
  for (const NodeId node : {kA, kB, kC}) network.crash(node);
  const auto load = [&](NodeId node, const std::vector<std::uint64_t>& terms) {
    std::vector<Entry> log;
    log.reserve(terms.size());
    for (std::size_t i = 0; i < terms.size(); ++i) log.push_back(entry(terms[i], i + 1));
    network.preload(node, {Term(kTerms + 1), NodeId()}, std::move(log));
  };
  load(kA, even);
  load(kC, even);
  load(kB, odd);
  for (const NodeId node : {kA, kB, kC}) network.restart(node);
  network.cut_both(kA, kB);
  ASSERT_TRUE(network.elect(kA));
  network.heal();
  network.sent = 0;
  std::size_t rejections = 0;
  network.lose = [&](const Flight& flight) {
    const auto* reply = std::get_if<AppendReply>(&flight.message.body);
    if (reply != nullptr && !reply->accepted) ++rejections;
    return false;
  };
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kB).last_id(), network.core(kA).last_id());
  EXPECT_GT(rejections, 1u);
  EXPECT_LE(rejections, kTerms + 1);
  EXPECT_SOUND(network);
}

TEST(Raft, WindowIsBounded) {
  // A leader that pipelines without bound drowns a slow follower and its own memory.
  Options options;
  options.inflight_messages_max = 4;
  options.append_entries_max = 2;
  TestNetwork network(3, {}, options);
  ASSERT_TRUE(network.elect(kA));
  network.isolate(kC);
  network.settle();
  EntryId last;
  for (int i = 0; i < 50; ++i) last = network.propose(kA);
  EXPECT_EQ(std::count_if(network.flights().begin(), network.flights().end(), carries_entries), 4);
  network.settle();
  EXPECT_EQ(network.core(kB).last_id(), last);
  EXPECT_SOUND(network);
}

TEST(Raft, WindowIsBoundedInBytes) {
  // A few large entries weigh as much as many small ones.
  Options options;
  options.inflight_bytes_max = 60;
  options.append_bytes_max = 40;
  TestNetwork network(2, {}, options);
  ASSERT_TRUE(network.elect(kA));
  for (int i = 0; i < 50; ++i) network.propose(kA);  // some 14 bytes each
  std::size_t bytes = 0;
  for (const Flight& flight : network.flights()) {
    std::size_t one = 0;
    for (const Entry& sent_entry : std::get<AppendRequest>(flight.message.body).entries)
      one += sent_entry.payload.size();
    EXPECT_LE(one, 40u);
    bytes += one;
  }
  EXPECT_GT(bytes, 20u);
  EXPECT_LE(bytes, 100u);
  network.settle();
  EXPECT_EQ(network.core(kB).last_index(), Index(51));
  EXPECT_SOUND(network);
}

TEST(Raft, LostWindowIsSentAgain) {
  // The window is full, all of it was lost, and nobody will ever acknowledge it (S36).
  Options options;
  options.inflight_messages_max = 4;
  TestNetwork network(3, {}, options);
  ASSERT_TRUE(network.elect(kA));
  network.settle();
  network.lose = carries_entries;
  EntryId last;
  for (int i = 0; i < 10; ++i) last = network.propose(kA);
  network.settle();
  network.lose = nullptr;
  network.heartbeat(kA);  // notices that nothing comes
  network.heartbeat(kA);  // asks
  EXPECT_EQ(network.core(kB).last_id(), last);
  EXPECT_EQ(network.core(kA).commit(), last.index);
  EXPECT_SOUND(network);
}

TEST(Raft, LostProbeIsSentAgain) {
  // In probe one message is out; if it is lost, only the heartbeat can free the peer.
  TestNetwork network(3);
  network.lose = carries_entries;
  network.fire(kA, Timer::election);
  network.settle();
  ASSERT_EQ(network.core(kA).role(), Role::leader);
  network.lose = nullptr;
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kB).last_id(), network.core(kA).last_id());
  EXPECT_EQ(network.core(kA).commit(), Index(1));
  EXPECT_SOUND(network);
}

TEST(Raft, LostAcknowledgementsAreRepeated) {
  // Everything arrived and was written, and every acknowledgement was lost.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.lose = is_append_reply;
  const EntryId last = network.propose(kA);
  network.settle();
  EXPECT_LT(network.core(kA).commit(), last.index);
  network.lose = nullptr;
  network.heartbeat(kA);
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kA).commit(), last.index);
  EXPECT_SOUND(network);
}

TEST(Raft, NewLeadershipKnowsNothing) {
  // Match values of a former leadership speak of entries that others have cut meanwhile (S32).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.cut_both(kA, kC);
  network.cut_both(kB, kC);
  for (int i = 0; i < 5; ++i) network.propose(kA);
  network.settle();
  EXPECT_EQ(network.core(kA).progress()[0].second.match, Index(6));
  network.lose_contact();
  network.lose = [](const Flight& flight) { return std::holds_alternative<TimeoutNow>(flight.message.body); };
  network.input(kA, DiskFailed{});
  EXPECT_TRUE(network.core(kA).progress().empty());
  network.propose(kA);
  network.heartbeat(kB);
  network.hold_disk(kA, false);
  network.input(kA, HardStateDurable{});
  network.lose = is_append;
  ASSERT_TRUE(network.elect(kA));
  for (const auto& [node, peer] : network.core(kA).progress()) EXPECT_EQ(peer.match, Index(0));
  EXPECT_SOUND(network);
}

TEST(Raft, AFormerLifesAcknowledgementIsVoid) {
  // A node that came back with less than it acknowledged must get it again, and counts only for what it says
  // now.
  Core core = core_with({1}, {Term(1), NodeId()});
  Output out = step(core, TimedOut{Timer::election});
  out = step(core, Received{kB, message(Term(1), VoteReply{true, true, Term(2)})});
  step(core, HardStateDurable{only<SaveHardState>(out).at(0).ticket});
  step(core, Received{kB, message(Term(2), VoteReply{false, true, Term(2)})});
  ASSERT_EQ(core.role(), Role::leader);
  const auto answer = [&](std::uint64_t incarnation, AppendReply reply) {
    return step(core, Received{kC, message(Term(2), reply, Incarnation(incarnation))});
  };
  answer(4, {true, Index(2), {}, {}, 0});
  const auto match = [&] { return core.progress().at(1).second.match; };
  EXPECT_EQ(match(), Index(2));
  // Life 5 holds nothing: it is sent everything.
  out = answer(5, {false, {}, {}, Index(2), 0});
  EXPECT_EQ(match(), Index(0));
  ASSERT_EQ(sent<AppendRequest>(out).size(), 1u);
  EXPECT_EQ(sent<AppendRequest>(out)[0].second.previous, EntryId{});
  answer(4, {true, Index(2), {}, {}, 0});  // late, from the former life
  EXPECT_EQ(match(), Index(0));
  answer(5, {true, Index(1), {}, {}, 0});
  EXPECT_EQ(match(), Index(1));
}

TEST(Raft, AWipedFollowerIsRefilled) {
  // The whole way: a follower crashes with its last writes lost, and gets them again in the same leadership.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  for (int i = 0; i < 5; ++i) network.propose(kA);
  network.settle();
  network.hold_disk(kB, true);
  const EntryId last = network.propose(kA);
  network.settle();
  network.crash(kB);
  network.hold_disk(kB, false);
  network.restart(kB);
  EXPECT_LT(network.core(kB).last_index(), last.index);
  for (int i = 0; i < 3; ++i) network.heartbeat(kA);
  EXPECT_EQ(network.core(kB).last_id(), last);
  EXPECT_SOUND(network);
}

// ---- membership

TEST(Raft, LearnersReplicateAndDoNotCount) {
  // A learner that counts lets a minority commit; one that campaigns disturbs.
  TestNetwork network(4, Configuration{{kA, kB, kC}, {}, {kD}});
  ASSERT_TRUE(network.elect(kA));
  network.isolate(kB);
  network.isolate(kC);
  const EntryId last = network.propose(kA);
  network.settle();
  EXPECT_EQ(network.core(kD).last_id(), last);
  EXPECT_LT(network.core(kA).commit(), last.index);
  network.fire(kD, Timer::election);
  EXPECT_EQ(network.core(kD).role(), Role::follower);
  network.heal();
  network.heartbeat(kA);
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kA).commit(), last.index);
  EXPECT_SOUND(network);
}

TEST(Raft, ConfigurationTakesEffectOnAppendAndRollsBack) {
  // A configuration that outlives its entry leaves nodes with different quorums (S2).
  TestNetwork network(5, Configuration{{kA, kB, kC}, {}, {}});
  ASSERT_TRUE(network.elect(kA));
  network.heartbeat(kA);
  const Configuration before = network.core(kA).configuration();
  const Configuration joint{{kA, kD, kE}, {kA, kB, kC}, {}};
  network.isolate(kA);
  ASSERT_NE(network.propose(kA, joint), EntryId{});
  EXPECT_EQ(network.core(kA).configuration(), joint);
  EXPECT_EQ(network.core(kA).progress().size(), 4u);
  EXPECT_EQ(network.propose(kA, joint), EntryId{});  // one at a time
  network.lose_contact();
  ASSERT_TRUE(network.elect(kB));
  network.heal();
  network.heartbeat(kB);
  network.heartbeat(kB);
  EXPECT_EQ(network.core(kA).configuration(), before);
  EXPECT_SOUND(network);
}

TEST(Raft, RolledBackConfigurationAfterARestart) {
  // The same, when the node restarted in between: it must still know what was in force before.
  TestNetwork network(5, Configuration{{kA, kB, kC}, {}, {}});
  ASSERT_TRUE(network.elect(kA));
  network.heartbeat(kA);
  const Configuration before = network.core(kA).configuration();
  network.isolate(kA);
  ASSERT_NE(network.propose(kA, {{kA, kD, kE}, {kA, kB, kC}, {}}), EntryId{});
  network.crash(kA);
  network.restart(kA);
  EXPECT_TRUE(network.core(kA).configuration().joint());
  network.lose_contact();
  ASSERT_TRUE(network.elect(kB));
  network.heal();
  network.heartbeat(kB);
  network.heartbeat(kB);
  EXPECT_EQ(network.core(kA).configuration(), before);
  EXPECT_SOUND(network);
}

TEST(Raft, JointConfigurationNeedsBothHalves) {
  // A majority of only one half must neither commit nor confirm a read (S11, S48).
  const std::vector<std::pair<NodeId, NodeId>> absent{{kD, kE}, {kB, kC}};
  for (const auto& [one, other] : absent) {
    TestNetwork network(5, Configuration{{kA, kB, kC}, {}, {}});
    ASSERT_TRUE(network.elect(kA));
    network.heartbeat(kA);
    network.isolate(one);
    network.isolate(other);
    const EntryId joint = network.propose(kA, {{kA, kD, kE}, {kA, kB, kC}, {}});
    network.settle();
    network.read(kA, 1);
    for (int i = 0; i < 3; ++i) network.heartbeat(kA);
    EXPECT_EQ(holders(network, joint), 3u);
    EXPECT_LT(network.core(kA).commit(), joint.index);
    EXPECT_TRUE(network.node(kA).ready.empty());
    network.heal();
    for (int i = 0; i < 3; ++i) network.heartbeat(kA);
    EXPECT_EQ(network.core(kA).commit(), joint.index);
    EXPECT_EQ(network.node(kA).ready.size(), 1u);
    const EntryId left = network.propose(kA, {{kA, kD, kE}, {}, {}});
    network.settle();
    EXPECT_EQ(network.core(kA).commit(), left.index);
    EXPECT_EQ(network.core(kA).progress().size(), 2u);
    EXPECT_SOUND(network);
  }
}

TEST(Raft, ConfigurationChangeWaitsForTheOwnTerm) {
  // A new leader that changes the voters before it committed anything may form a quorum disjoint from the old
  // (S1).
  TestNetwork network(3);
  network.lose = carries_entries;
  network.fire(kA, Timer::election);
  network.settle();
  ASSERT_EQ(network.core(kA).role(), Role::leader);
  EXPECT_EQ(network.propose(kA, {{kA, kB}, {kA, kB, kC}, {}}), EntryId{});
  network.lose = nullptr;
  network.heartbeat(kA);
  EXPECT_NE(network.propose(kA, {{kA, kB}, {kA, kB, kC}, {}}), EntryId{});
}

TEST(Raft, RemovedLeaderLeavesOnceItsRemovalIsCommitted) {
  // A leader outside the configuration must not count itself, and not lead on (S6).
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.heartbeat(kA);
  ASSERT_NE(network.propose(kA, {{kB, kC}, {kA, kB, kC}, {}}), EntryId{});
  network.settle();
  ASSERT_NE(network.propose(kA, {{kB, kC}, {}, {}}), EntryId{});
  network.settle();
  EXPECT_EQ(network.core(kA).role(), Role::follower);
  network.fire(kA, Timer::election);
  EXPECT_EQ(network.core(kA).role(), Role::follower);
  network.lose_contact();
  EXPECT_TRUE(network.elect(kB));
  EXPECT_SOUND(network);
}

TEST(Raft, RemovedNodeWithTheLongestLogIsStillNeeded) {
  // Only A holds the entry that removes A: nobody else can win, and if A may not campaign nobody ever leads
  // (S13).
  TestNetwork network(2);
  ASSERT_TRUE(network.elect(kA));
  ASSERT_NE(network.propose(kA, {{kB}, {kA, kB}, {}}), EntryId{});
  network.settle();
  network.isolate(kA);
  ASSERT_NE(network.propose(kA, {{kB}, {}, {}}), EntryId{});
  network.crash(kA);
  network.restart(kA);
  network.heal();
  network.lose_contact();
  EXPECT_FALSE(network.elect(kB));
  network.lose_contact();
  network.fire(kA, Timer::election);
  network.settle();
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kB).configuration(), (Configuration{{kB}, {}, {}}));
  EXPECT_EQ(network.core(kA).role(), Role::follower);  // committed its removal
  network.lose_contact();
  EXPECT_TRUE(network.elect(kB));
  EXPECT_SOUND(network);
}

}  // namespace
}  // namespace reel::raft::replication_test
