#include "model/explorer/explorer.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <tuple>

#include "model/explorer/message_sets.h"
#include "model/explorer/playback.h"
#include "model/explorer/steps.h"

namespace reel::explorer {
namespace {

Bounds small(std::uint32_t nodes, std::uint32_t terms) {
  Bounds bounds;
  bounds.nodes = nodes;
  bounds.terms = terms;
  bounds.entries = 1;
  bounds.crashes = 0;
  bounds.slow_disks = 0;
  return bounds;
}

struct Reached {
  Exploration found;
  std::vector<std::uint64_t> shapes;  // rising, each once
  std::vector<std::uint64_t> judged;  // likewise
};

void keep_each_once(std::vector<std::uint64_t>& shapes) {
  std::sort(shapes.begin(), shapes.end());
  shapes.erase(std::unique(shapes.begin(), shapes.end()), shapes.end());
}

Reached reach(const Bounds& bounds, const Reductions& reductions = {}) {
  Reached reached;
  Limits limits;
  limits.shapes = &reached.shapes;
  limits.judged = &reached.judged;
  reached.found = explore(bounds, limits, reductions);
  EXPECT_EQ(reached.found.end, End::exhausted)
      << (reached.found.violation ? reached.found.violation->sentence : "");
  EXPECT_FALSE(reached.found.stale_heeded);
  keep_each_once(reached.shapes);
  keep_each_once(reached.judged);
  return reached;
}

// Campaigns that a refused vote ended are states, too, and are not reached without refusals: there the judge's view decides.
void expect_all_reach_the_same(const Bounds& bounds) {
  Reductions reductions;
  reductions.refusals = false;
  const Reached all = reach(bounds, reductions);
  EXPECT_EQ(reach(bounds).judged, all.judged);
  constexpr int kAll = 6;
  for (int without = 0; without <= kAll; ++without) {
    reductions = {};
    reductions.refusals = false;
    if (without == 0 || without == kAll) reductions.symmetry = false;
    if (without == 1 || without == kAll) reductions.lazy_loss = false;
    if (without == 2 || without == kAll) reductions.lazy_contact = false;
    if (without == 3 || without == kAll) reductions.stale_messages = false;
    if (without == 4 || without == kAll) reductions.overtaking = false;
    if (without == 5 || without == kAll) reductions.sleep_sets = false;
    EXPECT_EQ(reach(bounds, reductions).shapes, all.shapes) << "without reduction " << without;
  }
}

// A reduction that leaves out a state that it should not is a claim that is not true.
TEST(Explorer, ReductionsOfABoundedNetworkLoseNothing) {
  Bounds bounds = small(2, 2);
  bounds.in_flight = 1;
  bounds.heartbeats = 1;
  bounds.step_downs = 1;
  expect_all_reach_the_same(bounds);
  bounds = small(3, 1);
  bounds.in_flight = 1;
  expect_all_reach_the_same(bounds);
}

// Likewise where messages last: dominated states, answers at once and stale messages.
TEST(Explorer, ReductionsOfALastingNetworkLoseNothing) {
  Bounds bounds = small(2, 2);
  bounds.crashes = 1;
  bounds.slow_disks = 1;
  expect_all_reach_the_same(bounds);
  bounds = small(3, 1);
  bounds.slow_disks = 1;
  expect_all_reach_the_same(bounds);
}

// What is stale, or alike, among fixed voters that elect by their timers could matter where leaders do more.
TEST(Explorer, ReductionsLoseNothingOfWhatLeadersAreTold) {
  for (const auto bound : {&Bounds::changes, &Bounds::transfers, &Bounds::resets, &Bounds::stalls}) {
    Bounds bounds = small(2, 2);
    bounds.slow_disks = 1;
    bounds.*bound = 2;
    expect_all_reach_the_same(bounds);
  }
  Bounds bounds = small(3, 2);
  bounds.entries = 0;
  bounds.transfers = 1;
  expect_all_reach_the_same(bounds);
}

// By shape, the depth that the search had claimed when it met it first.
std::map<std::uint64_t, std::size_t> depths_of_shapes(const Bounds& bounds, const Reductions& reductions,
                                                      std::uint64_t& states) {
  std::vector<std::uint64_t> shapes;
  std::vector<std::uint64_t> before;
  Limits limits;
  limits.shapes = &shapes;
  limits.states_before_depth = &before;
  const Exploration found = explore(bounds, limits, reductions);
  EXPECT_EQ(found.end, End::exhausted);
  states = found.progress.states;
  std::map<std::uint64_t, std::size_t> depths;
  for (std::size_t i = 0; i < shapes.size(); ++i)
    depths.emplace(shapes[i], std::ranges::upper_bound(before, i) - before.begin());
  return depths;
}

// A search that is ended claims a depth: what follows an overtaken state could be missing there. Or overtaking could save nothing.
TEST(Explorer, WhoOvertakesComesNoLater) {
  Bounds bounds = small(3, 2);
  bounds.crashes = 1;
  Reductions plain;
  plain.overtaking = false;
  std::uint64_t all = 0;
  std::uint64_t fewer = 0;
  const auto due = depths_of_shapes(bounds, plain, all);
  const auto met = depths_of_shapes(bounds, {}, fewer);
  ASSERT_EQ(met.size(), due.size());
  for (const auto& [shape, depth] : due) ASSERT_LE(met.at(shape), depth);
  EXPECT_LT(fewer * 4, all * 3);
}

// Most states can be reached in many ways, so one that a sleeping step alone leads to could be missed without a trace in the
// nodes' states. Where nobody is renamed and nothing is stale the claim is exact: as many states at every depth.
TEST(Explorer, SleepSetsLeaveOutStepsAndNoState) {
  std::vector<Bounds> worlds(5, small(3, 1));
  worlds[0].terms = 2;
  worlds[1].slow_disks = worlds[1].crashes = 1;
  worlds[2].reads = worlds[2].heartbeats = 1;
  worlds[2].entries = 0;
  worlds[3].snapshots = worlds[3].rots = 1;
  worlds[4] = small(2, 2);
  worlds[4].slow_disks = 2;
  worlds[4].power_losses = 1;
  const auto search = [](const Bounds& bounds, bool sleep_sets) {
    std::vector<std::uint64_t> shapes;
    std::vector<std::uint64_t> before;
    Limits limits;
    limits.shapes = &shapes;
    limits.states_before_depth = &before;
    const Exploration found =
        explore(bounds, limits, {.symmetry = false, .stale_messages = false, .sleep_sets = sleep_sets});
    EXPECT_EQ(found.end, End::exhausted);
    std::ranges::sort(shapes);
    return std::tuple(found.progress.transitions, before, shapes);
  };
  for (const Bounds& world : worlds) {
    const auto [all_steps, all_before, all_shapes] = search(world, false);
    const auto [steps, before, shapes] = search(world, true);
    EXPECT_EQ(before, all_before);
    EXPECT_TRUE(shapes == all_shapes);
    EXPECT_LT(steps, all_steps);
  }
}

// A replica stands for all that have its words. If they did not behave alike, the order of the search would decide what it reaches.
TEST(Explorer, TheOrderOfTheSearchChangesNothing) {
  Bounds bounds = small(3, 2);
  bounds.slow_disks = 1;
  Reductions overtaking;
  overtaking.refusals = false;
  Reductions plain = overtaking;
  plain.overtaking = false;
  EXPECT_TRUE(reach(bounds, overtaking).shapes == reach(bounds, plain).shapes);
}

// One node under every move and every message that turns up, whether they can meet or not.
class OneNodeWorld {
 public:
  OneNodeWorld(const Bounds& bounds, std::size_t replicas_max) : steps(bounds, false) {
    for (std::uint32_t node = 0; node < bounds.nodes; ++node) meet(steps.initial(node));
    for (std::size_t i = 0; i < replicas.size() && replicas.size() < replicas_max; ++i) {
      for (const MoveCode move : moves_of(replicas[i])) take(replicas[i], move);
    }
  }

  std::vector<MoveCode> moves_of(ReplicaNumber replica) const {
    const ReplicaInfo info = steps.info(replica);
    std::vector<MoveCode> moves;
    for (const MoveKind kind : {MoveKind::campaign, MoveKind::lose_quorum, MoveKind::append_durable,
                                MoveKind::hard_state_durable, MoveKind::heartbeat}) {
      if (info.may(kind)) moves.push_back(Steps::simple(kind));
    }
    if (info.may(MoveKind::propose)) moves.push_back(Steps::simple(MoveKind::propose, 1));
    for (std::uint32_t index = 1; index <= info.facts.length; ++index) {
      if (info.is_damaged(index)) moves.push_back(Steps::simple(MoveKind::repair, index));
      if (info.may_rot(index)) moves.push_back(Steps::simple(MoveKind::rot, index));
    }
    for (std::uint32_t saves = 0; saves <= info.saves; ++saves) {
      for (std::uint32_t torn = 0; torn <= std::min<std::uint32_t>(info.appends, 1); ++torn)
        moves.push_back(Steps::crash(info.appends, saves, false, torn));
    }
    for (const Flight& flight : flights) {
      if (flight.to == info.node) moves.push_back(Steps::receive(flight.from, flight.message));
    }
    return moves;
  }

  std::vector<std::pair<std::uint8_t, MessageNumber>> sent(const Transition& made) const {
    std::vector<std::pair<std::uint8_t, MessageNumber>> all;
    all.reserve(made.sent);
    for (std::size_t i = 0; i < made.sent; ++i)
      all.emplace_back(steps.sent(made)[i].to, steps.sent(made)[i].message);
    std::sort(all.begin(), all.end());
    return all;
  }

  Steps steps;
  std::vector<ReplicaNumber> replicas;
  std::vector<Flight> flights;

 private:
  void meet(ReplicaNumber replica) {
    if (std::ranges::find(replicas, replica) == replicas.end()) replicas.push_back(replica);
  }
  void take(ReplicaNumber replica, MoveCode move) {
    const Transition made = steps.transition(replica, move);
    if (made.violation != 0) return;  // it cannot happen
    meet(made.next);
    for (const auto& [to, message] : sent(made)) {
      const Flight flight{steps.info(replica).node, to, message};
      const auto same = [&](const Flight& one) {
        return one.from == flight.from && one.to == flight.to && one.message == flight.message;
      };
      if (std::ranges::none_of(flights, same)) flights.push_back(flight);
    }
  }
};

// Refused votes are left out because a campaign that one ended can do nothing that it could not (lasting_search.h).
TEST(Explorer, WhoGaveUpACampaignCanDoNothingMore) {
  Bounds bounds = small(3, 2);
  bounds.slow_disks = 1;
  OneNodeWorld world(bounds, 1500);
  std::size_t ended = 0;
  const std::vector<ReplicaNumber> replicas = world.replicas;
  for (const ReplicaNumber candidate : replicas) {
    const ReplicaInfo info = world.steps.info(candidate);
    for (const Flight& flight : world.flights) {
      if (flight.to != info.node || !is_mere_refusal(world.steps.message(flight.message), info.node_class))
        continue;
      const MoveCode refusal = Steps::receive(flight.from, flight.message);
      const Transition refused = world.steps.transition(candidate, refusal);
      ASSERT_EQ(refused.violation, 0u);
      EXPECT_EQ(refused.sent, 0u);
      if (refused.next == candidate) continue;
      ++ended;
      for (const MoveCode move : world.moves_of(refused.next)) {
        const Transition late = world.steps.transition(refused.next, move);
        const Transition free = world.steps.transition(candidate, move);
        if (free.violation != 0) continue;
        ASSERT_EQ(late.violation, 0u) << world.steps.sentence(late);
        const bool nothing = late.next == refused.next && late.sent == 0;
        EXPECT_TRUE(nothing || late.next == free.next ||
                    late.next == world.steps.transition(free.next, refusal).next);
        EXPECT_TRUE(std::ranges::includes(world.sent(free), world.sent(late)));
      }
    }
  }
  EXPECT_GT(ended, 10u);
}

// A refusal that is left out could have led to a state that breaks a promise.
TEST(Explorer, RefusedVotesChangeNothingThatIsJudged) {
  std::vector<Bounds> worlds(6, small(3, 2));
  worlds[1].slow_disks = 1;
  worlds[1].entries = 0;
  worlds[2].rots = 1;
  worlds[2].entries = 0;
  worlds[3].step_downs = 1;
  worlds[4] = small(2, 3);
  worlds[4].crashes = worlds[4].slow_disks = worlds[4].torn = 1;
  worlds[4].entries = 0;
  worlds[5] = small(2, 2);
  worlds[5].pre_campaigns = 3;
  worlds[5].heartbeats = 1;
  Reductions with_refusals;
  with_refusals.refusals = false;
  for (const Bounds& world : worlds) {
    const Reached all = reach(world, with_refusals);
    const Reached fewer = reach(world);
    EXPECT_EQ(fewer.judged, all.judged);
    EXPECT_LE(fewer.found.progress.states, all.found.progress.states);
  }
}

// Messages that last stand for every bound on them: what a bounded network reaches must be among what they reach.
TEST(Explorer, ALastingNetworkReachesWhateverABoundedOneDoes) {
  for (const std::uint32_t nodes : {2u, 3u}) {
    Bounds bounds = small(nodes, nodes == 2 ? 2 : 1);
    bounds.duplicates = nodes == 2 ? 1 : 0;
    bounds.heartbeats = nodes == 2 ? 1 : 0;
    bounds.crashes = nodes == 2 ? 1 : 0;
    Reductions reductions;
    reductions.refusals = false;
    const Reached lasting = reach(bounds, reductions);
    bounds.in_flight = nodes == 2 ? 2 : 1;
    const Reached bounded = reach(bounds);
    EXPECT_TRUE(std::includes(lasting.shapes.begin(), lasting.shapes.end(), bounded.shapes.begin(),
                              bounded.shapes.end()))
        << nodes << " nodes";
    EXPECT_LT(lasting.found.progress.states * 5, bounded.found.progress.states);
  }
}

// Whoever looks only at crashes that lose nothing finds no bug in what is durable when.
TEST(Explorer, CrashesLoseAnyPartOfWhatIsNotSynced) {
  Bounds bounds = small(1, 1);
  bounds.entries = 0;
  bounds.slow_disks = 1;
  // Alone: before the campaign; its vote not durable; leading with its entry not durable; with it durable and committed.
  EXPECT_EQ(reach(bounds).shapes.size(), 4u);
  // A second life with nothing on the disk; the vote; the vote, although it led; the vote and the entry; those, although
  // the entry was committed; that, too. In the first of them it may go on as in the first life: three more.
  bounds.crashes = 1;
  EXPECT_EQ(reach(bounds).shapes.size(), 4u + 6u + 3u);
  bounds.in_flight = 1;
  EXPECT_EQ(reach(bounds).shapes.size(), 4u + 6u + 3u);
}

// What is exhausted is a number that changes only when the core or the bounds do: then this one is looked at again. By a few
// it changes with the digests, which say whom of two equals is looked at first, and so who dominates whom.
TEST(Explorer, ThreeNodesElectAndCommitInTwoTerms) {
  Bounds bounds = small(3, 2);
  const Exploration found = explore(bounds);
  EXPECT_EQ(found.end, End::exhausted);
  EXPECT_NEAR(static_cast<double>(found.progress.states), 3318, 5);
  Reductions plain;
  plain.overtaking = false;
  EXPECT_NEAR(static_cast<double>(explore(bounds, {}, plain).progress.states), 3945, 5);
}

// A body that cannot be read must neither be counted, nor be taken for one that was never there (recovery.md §4.6).
TEST(Explorer, DamagedBodiesLoseNothing) {
  Bounds bounds = small(3, 2);
  bounds.entries = 0;
  bounds.crashes = 0;
  bounds.slow_disks = 0;
  bounds.rots = 1;
  EXPECT_EQ(explore(bounds).end, End::exhausted);
  bounds = small(2, 3);
  bounds.entries = 0;
  bounds.crashes = 1;
  bounds.slow_disks = 1;
  bounds.rots = 0;
  bounds.torn = 1;
  const Exploration torn = explore(bounds);
  EXPECT_EQ(torn.end, End::exhausted);
  bounds.torn = 0;
  EXPECT_GT(torn.progress.states, explore(bounds).progress.states);
}

// What a snapshot stands for must count as held, and whoever needs one must not end with another log (Raft §7).
TEST(Explorer, SnapshotsLoseNothing) {
  Bounds bounds = small(2, 2);
  bounds.crashes = 1;
  bounds.slow_disks = 1;
  bounds.heartbeats = 1;
  const std::uint64_t without = explore(bounds).progress.states;
  bounds.snapshots = 1;
  const Exploration found = explore(bounds);
  EXPECT_EQ(found.end, End::exhausted) << (found.violation ? found.violation->sentence : "");
  EXPECT_GT(found.progress.states, without);
  bounds = small(3, 2);
  bounds.entries = 0;
  bounds.snapshots = 1;
  EXPECT_EQ(explore(bounds).end, End::exhausted);
}

// A node that lost its disk must not vote, count or come back in a way that loses what it had acknowledged.
TEST(Explorer, LostDisksLoseNothing) {
  Bounds bounds = small(3, 2);
  bounds.entries = 0;
  bounds.crashes = 0;
  bounds.slow_disks = 0;
  bounds.in_flight = 1;
  bounds.duplicates = 0;
  const std::uint64_t without = explore(bounds).progress.states;
  bounds.wipes = 1;
  const Exploration found = explore(bounds);
  EXPECT_EQ(found.end, End::exhausted) << (found.violation ? found.violation->sentence : "");
  EXPECT_GT(found.progress.states, without);
}

// What a voter says without memory could overtake what it said before, and its term be taken for the one that it remembered.
TEST(Explorer, ATermIsTakenFromWhoRemembersIt) {
  Bounds bounds = small(2, 1);
  bounds.spares = bounds.learners = 1;
  bounds.wipes = 2;
  EXPECT_EQ(explore(bounds).end, End::exhausted);
}

// A read that is answered from an old leader's memory is stale.
TEST(Explorer, ReadsAreNeverStale) {
  Bounds bounds = small(3, 2);
  bounds.entries = 0;
  bounds.reads = 1;
  const Exploration found = explore(bounds);
  EXPECT_EQ(found.end, End::exhausted) << (found.violation ? found.violation->sentence : "");
}

// Pre-votes that are granted whenever wanted must stand for those that are asked.
TEST(Explorer, AskedPreVotesReachNothingNew) {
  Bounds bounds = small(2, 2);
  bounds.entries = 0;
  bounds.pre_campaigns = 2;
  EXPECT_EQ(explore(bounds).end, End::exhausted);
}

// A search that claims more than it did is worse than none.
TEST(Explorer, SaysHowFarItCame) {
  Limits limits;
  limits.states_max = 3000;
  const Exploration stopped = explore(small(3, 2), limits);
  EXPECT_EQ(stopped.end, End::stopped);
  EXPECT_GT(stopped.progress.frontier, 0u);
  limits = {};
  limits.bytes_max = 1 << 20;
  EXPECT_EQ(explore(small(3, 2), limits).end, End::out_of_memory);
}

// A trace whose acts are read otherwise than they were written proves something else.
TEST(Playback, ActsSurviveBeingWritten) {
  std::vector<Act> acts;
  for (std::uint8_t kind = 2; kind <= kMoveKindMax; ++kind) {
    Act& act = acts.emplace_back(Act{ActKind::move, NodeId(2), {}, {}, 0});
    act.move.kind = static_cast<MoveKind>(kind);
    if (act.move.kind == MoveKind::propose || act.move.kind == MoveKind::read) act.move.number = 2;
    if (act.move.kind == MoveKind::rot || act.move.kind == MoveKind::repair) act.move.number = 3;
    if (act.move.kind == MoveKind::transfer || act.move.kind == MoveKind::reset) act.move.number = 1;
    if (act.move.kind == MoveKind::enter_joint || act.move.kind == MoveKind::set_voters) act.move.number = 31;
    if (act.move.kind == MoveKind::crash) act.move.appends = act.move.torn = 1;
  }
  for (const ActKind kind : {ActKind::deliver, ActKind::deliver_and_keep, ActKind::lose})
    acts.push_back({kind, NodeId(1), {}, NodeId(3), 0xfedcba9876543210ull});
  for (const Act& act : acts) {
    const auto read = parse_act(to_text(act));
    ASSERT_TRUE(read) << to_text(act);
    EXPECT_EQ(to_text(*read), to_text(act));
  }
}

// A counterexample could become unreadable with each new bound.
TEST(Playback, BoundsThatAreOffNeedNotBeNamed) {
  auto map = Bounds().to_map();
  map.erase("changes");
  EXPECT_TRUE(Bounds::from_map(map) == Bounds());
  map.erase("nodes");
  EXPECT_FALSE(Bounds::from_map(map));
}

// Traces come from strangers: what cannot be must be refused, not played.
TEST(Playback, RefusesWhatCannotHappen) {
  for (const char* const text :
       {"", "campaign", "campaign 0", "campaign 9", "campaign 1 2", "deliver 1", "deliver 1 2 xyz",
        "receive 1", "propose 1", "crash 1 1", "crash 1 1 0 0", "rot 1", "repair 1 0", "fly 1"}) {
    EXPECT_FALSE(parse_act(text)) << text;
  }
  Playback playback(small(2, 1));
  for (const char* const text :
       {"campaign 3", "heartbeat 1", "propose 1 1", "lose 1 2 0000000000000000", "durable 1"})
    EXPECT_FALSE(playback.play(*parse_act(text))) << text;
  EXPECT_TRUE(playback.play(*parse_act("campaign 1")));
}

}  // namespace
}  // namespace reel::explorer
