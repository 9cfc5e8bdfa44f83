// Logs that begin behind a snapshot, as transcripts (Raft §7). The numbers S… are those of the project's list of bugs that broke
// other systems.
#include <gtest/gtest.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "io/ports/checksum.h"
#include "node/raft/configuration_codec.h"
#include "node/raft/test_network.h"

namespace reel::raft::compaction_test {
namespace {

constexpr NodeId kA(1);
constexpr NodeId kB(2);
constexpr NodeId kC(3);

#define EXPECT_SOUND(network) EXPECT_EQ((network).failure().value_or(""), "")

EntryId id(std::uint64_t term, std::uint64_t index) { return {Term(term), Index(index)}; }

Entry entry(std::uint64_t term, std::uint64_t index) {
  return {{Term(term), Index(index), EntryKind::transactions, 0, Checksum()}, {}};
}

Entry entry(std::uint64_t term, std::uint64_t index, const Configuration& configuration) {
  const Bytes payload = encode_configuration(configuration);
  return {{Term(term), Index(index), EntryKind::configuration, static_cast<std::uint32_t>(payload.size()),
           io::checksum(payload.span())},
          payload};
}

ConfigurationAt three_voters() { return {Index(), {{kA, kB, kC}, {}, {}}}; }

// Node A alone, whose log begins behind `base` and has entries of these terms, all durable.
Core core_behind(EntryId base, const std::vector<std::uint64_t>& terms, Index commit = {}) {
  Options options;
  options.self = kA;
  options.group = GroupId(1);
  options.incarnation = Incarnation(1);
  Recovered recovered;
  recovered.base = base;
  recovered.configuration = three_voters();
  recovered.commit = commit;
  for (std::size_t i = 0; i < terms.size(); ++i)
    recovered.log.push_back(entry(terms[i], base.index.value + i + 1).identity);
  recovered.hard_state.term = recovered.log.empty() ? base.term : recovered.log.back().term;
  return Core(options, std::move(recovered));
}

Output step(Core& core, const Input& input) {
  Output out;
  core.step(input, out);
  EXPECT_EQ(check(core).value_or(""), "");
  return out;
}

Output receive(Core& core, NodeId from, std::uint64_t term, PeerBody body) {
  return step(core, Received{from, {GroupId(1), Term(term), Incarnation(1), std::move(body)}});
}

template <class Body>
std::vector<Body> sent(const Output& out) {
  std::vector<Body> found;
  for (const Effect& effect : out) {
    const auto* outgoing = std::get_if<Outgoing>(&effect);
    const auto* body = outgoing == nullptr ? nullptr : std::get_if<Body>(&outgoing->message.body);
    if (body != nullptr) found.push_back(*body);
  }
  return found;
}

template <class Kind>
std::size_t count(const Output& out) {
  return static_cast<std::size_t>(std::count_if(
      out.begin(), out.end(), [](const Effect& effect) { return std::holds_alternative<Kind>(effect); }));
}

// A leads and has forgotten everything but `kept` entries, of which C has none. No snapshot reaches C before it is let.
void leave_behind(TestNetwork& network, int kept = 0) {
  ASSERT_TRUE(network.elect(kA));
  network.isolate(kC);
  for (int i = 0; i < 5; ++i) network.propose(kA);
  network.settle();
  ASSERT_TRUE(network.compact(kA, network.core(kA).commit()));
  for (int i = 0; i < kept; ++i) network.propose(kA);
  network.settle();
  network.hold_disk(kC, true);
  network.heal();
  network.heartbeat(kA);  // the next one asks for what was sent and not acknowledged (S36)
}

// ---- a log and its base

TEST(Compaction, ALogIsWhatIsLeftOfIt) {
  // Two nodes that hold the same must behave and compare alike, whether one forgot much at once, little by little, or booted so.
  const std::vector<std::uint64_t> terms(100, 1);
  Core at_once = core_behind({}, terms, Index(100));
  Core slowly = at_once;
  step(at_once, Compact{Index(90)});
  for (std::uint64_t index = 1; index <= 90; ++index) {
    step(slowly, Compact{Index(index)});
    EXPECT_EQ(slowly.log().size(), 100 - index);
    EXPECT_EQ(slowly.log().front().index, slowly.first_index());
  }
  const Core booted = core_behind(id(1, 90), std::vector<std::uint64_t>(10, 1), Index(100));
  for (const Core* other : std::vector<const Core*>{&slowly, &booted}) {
    EXPECT_EQ(at_once, *other);
    EXPECT_EQ(at_once.digest(), other->digest());
  }
  step(slowly, Compact{Index(50)});  // of a snapshot that was overtaken
  EXPECT_EQ(at_once, slowly);
  EXPECT_EQ(slowly.term_at(Index(90)), Term(1));
  EXPECT_FALSE(slowly.at(Index(90)));
  step(slowly, Compact{Index(91)});
  EXPECT_NE(at_once, slowly);
  EXPECT_NE(at_once.digest(), slowly.digest());
}

TEST(Compaction, AnEmptyLogVotesWithItsBase) {
  // Whoever forgot its whole log could give its vote to one that lacks committed entries, or get none itself.
  Core core = core_behind(id(3, 7), {});
  EXPECT_EQ(core.last_id(), id(3, 7));
  EXPECT_EQ(core.commit(), Index(7));
  EXPECT_FALSE(sent<VoteReply>(receive(core, kB, 4, VoteRequest{false, false, id(3, 6)})).at(0).granted);
  EXPECT_FALSE(sent<VoteReply>(receive(core, kB, 5, VoteRequest{false, false, id(2, 9)})).at(0).granted);
  EXPECT_EQ(sent<VoteRequest>(step(core, TimedOut{Timer::election})).at(0).last, id(3, 7));
  EXPECT_TRUE(sent<VoteReply>(receive(core, kB, 6, VoteRequest{false, false, id(3, 7)})).at(0).granted);
}

TEST(Compaction, AppendsThatBeginBeforeTheBaseAreTakenFromBehindIt) {
  // A late append, or one of a leader that does not know how much we have, would be refused for ever (S34).
  Core core = core_behind(id(1, 5), {1});
  const auto match = [&](EntryId previous, std::vector<Entry> entries) {
    const auto replies =
        sent<AppendReply>(receive(core, kB, 1, AppendRequest{previous, Index(), 0, std::move(entries)}));
    return replies.empty() || !replies[0].accepted ? Index() : replies[0].match;
  };
  EXPECT_EQ(match(id(1, 2), {entry(1, 3), entry(1, 4)}), Index(4));
  EXPECT_EQ(match(id(1, 3), {entry(1, 4), entry(1, 5), entry(1, 6), entry(1, 7)}), Index(7));
  EXPECT_EQ(core.last_index(), Index(7));
  EXPECT_EQ(core.first_index(), Index(6));
  // What is committed was not so: that leader was overtaken long ago.
  EXPECT_EQ(match(id(1, 3), {entry(1, 4)}), Index(4));
  EXPECT_EQ(core.counters().impossible, 0u);
  Core other = core_behind(id(2, 5), {});
  const AppendRequest wrong{id(1, 3), Index(), 0, {entry(1, 4), entry(1, 5), entry(1, 6)}};
  EXPECT_TRUE(sent<AppendReply>(receive(other, kB, 2, wrong)).empty());
  EXPECT_EQ(other.last_index(), Index(5));
  EXPECT_EQ(other.counters().impossible, 1u);
}

// ---- a snapshot of another node

TEST(Compaction, ATailThatAgreesIsKept) {
  // Whoever threw it away could lose what it had acknowledged (S42).
  Core core = core_behind({}, {1, 1, 2, 2}, Index(1));
  step(core, Restored{id(2, 3), three_voters()});
  EXPECT_EQ(core.base(), id(2, 3));
  EXPECT_EQ(core.commit(), Index(3));
  EXPECT_EQ(core.last_id(), id(2, 4));
  step(core, Restored{id(1, 2), three_voters()});  // an older one comes later (S41)
  EXPECT_EQ(core.base(), id(2, 3));
}

TEST(Compaction, ATailThatConflictsGoes) {
  // Entries behind one that was overwritten elsewhere would be taken for its successors (S42), and an uncommitted configuration
  // would outlive them (S9).
  Core core = core_behind({}, {1, 1}, Index(1));
  const Configuration alone{{kA}, {}, {}};
  receive(core, kB, 1, AppendRequest{id(1, 2), Index(), 0, {entry(1, 3, alone), entry(1, 4)}});
  EXPECT_EQ(core.configuration(), alone);
  const ConfigurationAt settled{Index(2), {{kA, kB}, {}, {}}};
  const Output out = step(core, Restored{id(2, 3), settled});
  EXPECT_EQ(core.last_id(), id(2, 3));
  EXPECT_TRUE(core.log().empty());
  EXPECT_EQ(core.configurations(), std::vector{settled});
  EXPECT_EQ(core.term(), Term(2));
  EXPECT_EQ(count<SaveHardState>(out), 1u);
}

TEST(Compaction, OldTicketsSayNothingOfANewLog) {
  // The completion of a write that the snapshot replaced would make durable what is still on its way (S30).
  Core core = core_behind({}, {1, 1}, Index(1));
  const auto written = [](const Output& out) {
    for (const Effect& effect : out) {
      if (const auto* append = std::get_if<AppendToLog>(&effect)) return append->ticket;
    }
    return Ticket();
  };
  const Ticket old = written(
      receive(core, kB, 2,
              AppendRequest{id(1, 2), Index(), 0, {entry(2, 3), entry(2, 4), entry(2, 5), entry(2, 6)}}));
  step(core, Restored{id(2, 7), three_voters()});
  EXPECT_EQ(core.durable_index(), Index(7));
  const Ticket next =
      written(receive(core, kB, 2, AppendRequest{id(2, 7), Index(), 0, {entry(2, 8), entry(2, 9)}}));
  step(core, AppendDurable{old});
  EXPECT_EQ(core.durable_index(), Index(7));
  step(core, AppendDurable{next});
  EXPECT_EQ(core.durable_index(), Index(9));
}

TEST(Compaction, OldTicketsSayNothingOfAShorterLog) {
  // Likewise if the snapshot ends before what was on its way: the same indexes are written again in the same term.
  Core core = core_behind({}, {1, 1}, Index(1));
  const AppendRequest lost{id(1, 2), Index(), 0, {entry(1, 3), entry(1, 4), entry(1, 5), entry(1, 6)}};
  ASSERT_EQ(count<AppendToLog>(receive(core, kB, 3, lost)), 1u);
  step(core, Restored{id(2, 3), three_voters()});
  ASSERT_EQ(core.last_id(), id(2, 3));
  receive(core, kB, 3, AppendRequest{id(2, 3), Index(), 0, {entry(3, 4), entry(3, 5)}});
  step(core, AppendDurable{Ticket(1)});
  step(core, AppendDurable{Ticket(2)});
  EXPECT_EQ(core.durable_index(), Index(3));
}

TEST(Compaction, ACandidateWhoseLogIsReplacedGivesUp) {
  // Its votes were given to another log.
  Core core = core_behind({}, {1, 1}, Index(1));
  step(core, TimedOut{Timer::election});
  ASSERT_EQ(core.role(), Role::pre_candidate);
  step(core, Restored{id(1, 5), three_voters()});
  EXPECT_EQ(core.role(), Role::follower);
  EXPECT_EQ(core.last_id(), id(1, 5));
}

// ---- followers that need what their leader forgot

TEST(Compaction, WhoLagsTooFarGetsASnapshotAndGoesOn) {
  // A follower behind the start of its leader's log would be probed for ever (S40).
  TestNetwork network(3);
  leave_behind(network, 2);
  const EntryId base = network.core(kA).base();
  for (int i = 0; i < 3; ++i) {
    network.fire(kA, Timer::heartbeat);
    network.settle();
    ASSERT_TRUE(network.node(kC).wanted);  // each time anew: an offer may be lost, or come to nothing
    EXPECT_EQ(network.node(kC).wanted->last, base);
    EXPECT_EQ(network.node(kC).wanted->from, kA);
    network.node(kC).wanted.reset();
  }
  network.heartbeat(kA);
  ASSERT_TRUE(network.restore(kC));
  EXPECT_EQ(network.core(kC).last_id(), base);
  network.hold_disk(kC, false);
  network.heartbeat(kA);
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kC).commit(), network.core(kA).commit());
  EXPECT_EQ(network.restorations, 1u);
  network.propose(kA);
  network.settle();
  EXPECT_EQ(network.core(kC).last_id(), network.core(kA).last_id());
  EXPECT_SOUND(network);
}

TEST(Compaction, AnOfferCostsOneMessageAHeartbeat) {
  // Whoever cannot be served must not be sent every new entry, nor offers without end.
  TestNetwork network(3);
  leave_behind(network);
  network.crash(kB);
  network.heartbeat(kA);
  std::size_t appends = 0;
  std::size_t offers = 0;
  network.lose = [&](const Flight& flight) {
    const bool offers_snapshot = std::holds_alternative<SnapshotOffer>(flight.message.body);
    if (flight.to == kC) ++(offers_snapshot ? offers : appends);
    return false;
  };
  for (int i = 0; i < 10; ++i) network.propose(kA);
  network.settle();
  EXPECT_EQ(appends + offers, 0u);
  network.heartbeat(kA);
  EXPECT_EQ(appends, 1u);
  EXPECT_EQ(offers, 1u);
  EXPECT_SOUND(network);
}

TEST(Compaction, WhoNeedsASnapshotStillAnswers) {
  // Without its voice a leader would lose its quorum, and reads would wait, for as long as the transfer lasts.
  TestNetwork network(3);
  leave_behind(network);
  network.crash(kB);
  for (int i = 0; i < 4; ++i) {
    network.fire(kA, Timer::heartbeat);
    network.settle();
    network.complete_all(kC);
    network.deliver_all();
    network.fire(kA, Timer::quorum);
    ASSERT_EQ(network.core(kA).role(), Role::leader);
  }
  network.read(kA, 9);
  network.deliver_all();
  EXPECT_EQ(network.node(kA).ready.size(), 1u);
  EXPECT_TRUE(network.core(kC).in_contact());
  EXPECT_SOUND(network);
}

TEST(Compaction, LeadershipWaitsForTheSnapshot) {
  // Handed to a node without a log, it would be lost (S21).
  TestNetwork network(3);
  leave_behind(network);
  network.input(kA, Transfer{kC});
  network.fire(kA, Timer::heartbeat);
  network.settle();
  EXPECT_EQ(network.leader(), kA);
  network.input(kA, PeerReset{kC});
  network.hold_disk(kC, false);
  for (int i = 0; i < 3; ++i) network.heartbeat(kA);
  EXPECT_EQ(network.leader(), kC);
  EXPECT_SOUND(network);
}

TEST(Compaction, WhoWasJustRestoredCanLead) {
  // Its log is empty; everything that it needs to win and to lead is in the base.
  TestNetwork network(3);
  leave_behind(network);
  network.hold_disk(kC, false);
  network.heartbeat(kA);
  ASSERT_TRUE(network.core(kC).log().empty());
  network.crash(kC);  // and it may boot with it
  network.restart(kC);
  network.crash(kA);
  network.lose_contact();
  ASSERT_TRUE(network.elect(kC));
  const EntryId next = network.propose(kC);
  network.settle();
  EXPECT_EQ(network.core(kC).commit(), next.index);
  network.restart(kA);
  network.heartbeat(kC);
  network.heartbeat(kC);
  EXPECT_EQ(network.core(kA).commit(), next.index);
  EXPECT_SOUND(network);
}

TEST(Compaction, AppendsInFlightArrive) {
  // A leader that forgets what it has sent must neither send it again from its new start, nor offer a snapshot for it.
  TestNetwork network(3);
  ASSERT_TRUE(network.elect(kA));
  network.hold_disk(kC, true);
  for (int i = 0; i < 6; ++i) network.propose(kA);
  for (int i = 0; i < 30; ++i) network.deliver_all(1);  // C has them, and cannot say so
  network.settle();
  ASSERT_TRUE(network.compact(kA, Index(5)));
  network.heartbeat(kA);
  network.heartbeat(kA);
  EXPECT_FALSE(network.node(kC).wanted);
  network.propose(kA);
  network.hold_disk(kC, false);
  network.settle();
  network.heartbeat(kA);
  EXPECT_EQ(network.core(kC).commit(), Index(8));
  EXPECT_EQ(network.restorations, 0u);
  EXPECT_SOUND(network);
}

TEST(Compaction, AnEmptyLogFindsWhoLacksItsBase) {
  // With nothing to send, no append would ever be refused, and an old answer made the follower look up to date.
  TestNetwork network(3);
  leave_behind(network);
  ASSERT_TRUE(network.core(kA).log().empty());
  network.heartbeat(kA);
  ASSERT_TRUE(network.node(kC).wanted);
  network.node(kC).wanted.reset();
  const Index old = network.core(kC).last_index();
  network.input(kA, Received{kC,
                             {GroupId(1), network.core(kA).term(), Incarnation(1),
                              AppendReply{true, old, {}, {}, network.core(kA).round()}}});
  ASSERT_EQ(network.core(kA).progress().back().second.state, Progress::State::replicate);
  network.heartbeat(kA);
  network.heartbeat(kA);
  EXPECT_TRUE(network.node(kC).wanted);
  EXPECT_SOUND(network);
}

// ---- damage

// Everybody has four committed entries; B and C have them in snapshots alone, and A cannot read the third.
void cover_what_rots(TestNetwork& network) {
  ASSERT_TRUE(network.elect(kA));
  for (int i = 0; i < 3; ++i) network.propose(kA);
  network.settle();
  network.heartbeat(kA);
  for (const NodeId node : {kB, kC}) ASSERT_TRUE(network.compact(node, Index(4)));
  network.crash(kA);
  ASSERT_TRUE(network.rot(kA, Index(3)));
  network.restart(kA);
}

TEST(Compaction, ABodyThatIsCoveredElsewhereComesAsASnapshot) {
  // Nobody can bring it any more: its node would wait for ever.
  TestNetwork network(3);
  cover_what_rots(network);
  network.lose_contact();
  ASSERT_TRUE(network.elect(kB));
  network.heartbeat(kB);
  EXPECT_EQ(network.core(kA).condition(), Condition::normal);
  EXPECT_EQ(network.core(kA).base(), id(1, 4));
  EXPECT_EQ(network.core(kA).commit(), network.core(kB).commit());
  EXPECT_SOUND(network);
}

TEST(Compaction, CoveredIsNoNack) {
  // A new leader that took "behind the start of my log" for "never seen" would cut what is committed (recovery.md §4.6, trap 3).
  TestNetwork network(3);
  cover_what_rots(network);
  network.hold_disk(kA, true);
  network.lose_contact();
  network.fire(kA, Timer::election);  // an intact one might have won
  network.fire(kA, Timer::election);
  for (int i = 0; i < 4; ++i) {
    network.complete_all(kA);
    network.deliver_all();
  }
  ASSERT_EQ(network.core(kA).role(), Role::leader);
  EXPECT_TRUE(network.core(kA).resolving());
  EXPECT_EQ(network.core(kA).last_index(), Index(4));
  ASSERT_TRUE(network.node(kA).wanted);
  network.hold_disk(kA, false);
  network.settle();
  EXPECT_FALSE(network.core(kA).resolving());
  EXPECT_EQ(network.core(kA).last_id(), id(2, 5));
  EXPECT_EQ(network.core(kA).commit(), Index(5));
  EXPECT_SOUND(network);
}

void tell_term(Core& core, NodeId from, Term term) {
  Output out;
  core.step(Received{from, {GroupId(1), term, Incarnation(1), TermReply{Incarnation(1), true}}}, out);
}

// Node A on a new disk, which both others have told that they are in term 1.
Core core_without_memory() {
  Core core({.self = kA, .group = GroupId(1), .incarnation = Incarnation(1)},
            {{{}, {}, true}, {}, three_voters(), {}, {}, {}, {}});
  for (const NodeId from : {kB, kC}) tell_term(core, from, Term(1));
  return core;
}

TEST(Compaction, ARefusalWaitsUntilAReadmissionIsDurable) {
  // A refusal could make a leader count a node that a crash would leave without memory again.
  Core core = core_without_memory();
  Output out;
  core.step(Restored{id(3, 5), three_voters()}, out);
  ASSERT_EQ(core.condition(), Condition::normal);
  const Ticket readmitted = std::get<SaveHardState>(out.back()).ticket;
  const auto refusal_waits_for = [&] {
    core.step(Received{kB, {GroupId(1), Term(3), Incarnation(1), AppendRequest{id(3, 9), {}, 0, {}}}}, out);
    return std::get<Outgoing>(out.back()).after_hard_state;
  };
  EXPECT_EQ(refusal_waits_for(), readmitted);
  core.step(HardStateDurable{readmitted}, out);
  EXPECT_EQ(refusal_waits_for(), Ticket());
}

TEST(Compaction, WhoForgotPassesTheTermsOfVotersThatCameLater) {
  // The term of a new voter could be overlooked, if it is told while another one is silent that a snapshot then removes.
  const NodeId late(4);
  const NodeId silent(5);
  Core core = core_without_memory();
  Output out;
  core.step(Restored{id(2, 5), {Index(5), {{kA, late, silent}, {}, {}}}}, out);
  tell_term(core, late, Term(7));
  core.step(Restored{id(2, 9), {Index(9), {{kA, kB, late}, {}, {}}}}, out);
  EXPECT_EQ(core.condition(), Condition::forgetful);
  core.step(TimedOut{Timer::election}, out);
  EXPECT_EQ(core.term(), Term(8));
}

}  // namespace
}  // namespace reel::raft::compaction_test
