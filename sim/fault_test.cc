#include "sim/fault.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "sim/test_faults.h"
#include "sim/test_hosts.h"

namespace reel::sim {
namespace {

using io::NodeId;

// Writes down what it is asked for.
class Accomplice final : public Mischief {
 public:
  bool strike(const FaultProgram&, NodeId node, std::uint64_t) override {
    struck.push_back(node);
    return willing;
  }
  bool hold(const FaultProgram&, NodeId, bool on) override {
    held += on ? 1 : -1;
    return true;
  }
  std::optional<std::string> retune(NodeId node) override {
    struck.push_back(node);
    return willing ? std::optional<std::string>("all") : std::nullopt;
  }

  std::vector<NodeId> struck;
  bool willing = true;
  int held = 0;
};

// Five gossiping nodes and a client under one plan.
struct Cluster {
  Cluster(std::uint64_t seed, FaultPlan plan, LedgerMode mode = LedgerMode::bounded)
      : world({.seed = seed, .network = {.codec_permille = 300}}),
        ledger(mode),
        faults(world, ledger, std::move(plan)) {
    add_gossip(world, 5);
    MachineOptions client;
    client.id = NodeId(100);
    client.role = MachineRole::client;
    client.factory = [](io::Ports& ports) -> std::unique_ptr<io::Host> {
      return std::make_unique<GossipHost>(ports, 77, 100, 5);
    };
    world.add(std::move(client));
    world.boot_all();
    faults.set_mischief(&mischief);
    faults.start();
  }
  void run_ms(std::int64_t span) {
    world.run_for(io::milliseconds(span));
    ASSERT_FALSE(world.failed()) << world.failure()->text;
  }
  std::uint64_t fired(FaultKind kind) { return world.counters()[kind].fired; }
  std::uint32_t lives() {
    std::uint32_t sum = 0;
    for (const NodeId node : kNodes) sum += world.life(node);
    return sum;
  }

  World world;
  Ledger ledger;
  Faults faults;
  Accomplice mischief;
};

TEST(Faults, EveryKindFiresInItsIntervalOnly) {
  // A fault could be listed, counted as armed, and never happen; or go on after its end.
  for (std::size_t i = 0; i < kFaultKinds; ++i) {
    const auto kind = static_cast<FaultKind>(i);
    if (is_of_disks(kind)) continue;                    // fault_disk_test.cc
    if (kind == FaultKind::client_duplicate) continue;  // network_test.cc: nobody calls here
    if (kind == FaultKind::node_upgrade)
      continue;  // harness/simulation/noticed_test.cc: needs files with a version
    FaultPlan plan = plan_of(program_of(kind, 200, 2000));
    FaultProgram& program = plan.programs.front();
    if (kind == FaultKind::net_partition || kind == FaultKind::net_partition_oneway) {
      program.targets = {NodeId(1), NodeId(2)};
    }
    if (kind == FaultKind::net_isolate) program.targets = {NodeId(3)};
    if (kind == FaultKind::net_swizzle || kind == FaultKind::admin_revoke) program.targets = kNodes;
    if (kind == FaultKind::net_flaky_link) program.targets = {NodeId(1), NodeId(2)};
    if (kind == FaultKind::net_bandwidth) program.permille = 1;
    if (kind == FaultKind::node_slow) program.mean = io::milliseconds(2);
    if (kind == FaultKind::net_partition_partial) program.targets = {NodeId(1), NodeId(2)};
    if (kind == FaultKind::net_delay) program.mean = io::milliseconds(2);
    if (kind == FaultKind::disk_crash_loss || kind == FaultKind::disk_crash_torn ||
        kind == FaultKind::disk_crash_durable) {
      FaultProgram crash = program_of(FaultKind::node_crash, 200, 2000);
      crash.id = 2;
      plan.programs.push_back(crash);
    }
    Cluster run(11, plan, only_unbounded(kind) ? LedgerMode::unbounded : LedgerMode::bounded);
    run.run_ms(199);
    EXPECT_EQ(run.world.counters().fired_total(), 0u) << name_of(kind);
    EXPECT_EQ(run.world.counters()[kind].armed, 1u);
    run.run_ms(1801);
    EXPECT_GT(run.fired(kind), 0u) << name_of(kind);
    run.run_ms(1000);  // what was ordered inside a step has happened by now
    const std::uint64_t before = run.fired(kind);
    run.run_ms(1000);
    EXPECT_EQ(run.fired(kind), before) << name_of(kind);
  }
}

TEST(Faults, WhatNeedsTheProtocolIsDowngradedWithoutSomebodyWhoKnowsIt) {
  // A world of somebody's own program would count bursts that nobody made.
  for (const FaultKind kind :
       {FaultKind::load_burst, FaultKind::node_memory, FaultKind::admin_transfer, FaultKind::admin_snapshot,
        FaultKind::admin_truncate, FaultKind::admin_pause, FaultKind::node_retune}) {
    Cluster run(5, plan_of(program_of(kind, 100, 1000)));
    run.faults.set_mischief(nullptr);
    run.world.run_for(io::seconds(2));
    EXPECT_EQ(run.world.counters()[kind].fired, 0u) << name_of(kind);
    EXPECT_EQ(run.world.counters()[kind].downgraded, 1u) << name_of(kind);
  }
}

TEST(Faults, AStrikeThatIsDeclinedIsDowngraded) {
  // History that was not dropped, because somebody reads it, could count as dropped.
  Cluster run(5, plan_of(program_of(FaultKind::admin_truncate, 100, 1000)));
  run.mischief.willing = false;
  run.run_ms(1500);
  EXPECT_GT(run.mischief.struck.size(), 0u);
  EXPECT_EQ(run.fired(FaultKind::admin_truncate), 0u);
  EXPECT_EQ(run.world.counters()[FaultKind::admin_truncate].downgraded, run.mischief.struck.size());
}

TEST(Faults, ANodeThatIsRetunedBeginsAnotherLife) {
  // Its settings could change on paper only; or it could be stopped for nothing.
  for (const bool willing : {true, false}) {
    Cluster run(5, plan_of(program_of(FaultKind::node_retune, 100, 1000)));
    run.mischief.willing = willing;
    run.run_ms(1500);
    EXPECT_GT(run.mischief.struck.size(), 0u);
    EXPECT_EQ(run.fired(FaultKind::node_retune) > 0, willing);
    EXPECT_EQ(run.lives(), kNodes.size() + run.fired(FaultKind::node_retune));
  }
}

TEST(Faults, AZombieOutlivesItsLeaseAndSeldomKnows) {
  // One that goes on before anybody missed it proves nothing about the nodes; nor does one that sees that it is late.
  const NodeId client(100);
  FaultProgram program = program_of(FaultKind::client_zombie, 100, 20'000);
  program.length = io::milliseconds(500);
  Cluster run(9, plan_of(program));
  std::uint64_t aware = 0, unaware = 0;
  while (run.world.time() < program.end && !run.world.failed()) {
    run.run_ms(1);
    if (!run.world.paused(client)) continue;
    const io::Instant from = run.world.time();
    const io::Instant believed = run.world.now_at(client).monotonic;
    while (run.world.paused(client) && !run.world.failed()) run.run_ms(1);
    EXPECT_GE((run.world.time() - from).ns, io::milliseconds(499).ns);
    const bool knows = run.world.now_at(client).monotonic - believed > io::milliseconds(2);
    ++(knows ? aware : unaware);
  }
  EXPECT_EQ(run.fired(FaultKind::client_zombie), aware + unaware);
  EXPECT_GT(aware, 0u);
  EXPECT_GT(unaware, aware);
  EXPECT_EQ(run.lives(), 5u);
}

TEST(Faults, ATokenIsRevokedNodeByNodeAndReplacedInTheEnd) {
  // All nodes could learn of it at once, or those that are not told; a client that has given up could stay as it is when all heals.
  const NodeId client(100);
  for (const bool heals : {false, true}) {
    FaultProgram program = program_of(FaultKind::admin_revoke, 100, 2100);
    program.targets = {client, NodeId(4), NodeId(2)};
    program.count = 1;
    Cluster run(5, plan_of(program));
    const auto told = [&] {
      std::vector<NodeId> nodes = kNodes;
      std::erase_if(nodes, [&](NodeId node) {
        const LinkFaults& link =
            run.world.network().faults(run.world.index_of(client), run.world.index_of(node));
        return link.rights_left != io::Rights::read;
      });
      return nodes;
    };
    run.run_ms(500);
    EXPECT_EQ(told(), std::vector{NodeId(4)});
    run.run_ms(1500);
    EXPECT_EQ(told(), (std::vector{NodeId(2), NodeId(4)}));
    EXPECT_EQ(run.lives(), kNodes.size() + 2);
    EXPECT_EQ(run.world.life(client), 1u);
    std::vector<NodeId> core = kNodes;
    core.push_back(client);
    if (heals) run.faults.heal(core);
    run.run_ms(heals ? 1 : 200);
    EXPECT_TRUE(told().empty());
    EXPECT_EQ(run.world.life(client), 2u);
  }
}

TEST(Faults, HealingEndsWhatIsHeld) {
  // A process that is short of memory for ever could not answer what the healed core must answer.
  Cluster run(5, plan_of(program_of(FaultKind::node_memory, 100, 5000)));
  run.run_ms(500);
  EXPECT_EQ(run.mischief.held, 5);
  run.faults.heal(kNodes);
  EXPECT_EQ(run.mischief.held, 0);
}

TEST(Faults, AProgramWaitsForItsMoment) {
  // It could begin by the clock all the same, or at another moment.
  FaultProgram program = program_of(FaultKind::node_pause, 100, 4000);
  program.moment = 3;
  Cluster run(7, plan_of(program));
  run.faults.moment(3, NodeId(1));  // before its start: does not count
  run.faults.moment(2, NodeId(1));  // another
  run.run_ms(1000);
  EXPECT_EQ(run.fired(FaultKind::node_pause), 0u);
  EXPECT_TRUE(run.faults.awaits(3));
  EXPECT_FALSE(run.faults.awaits(4));
  EXPECT_EQ(run.faults.plan(), plan_of(program)) << "the plan is what was given";
}

TEST(Faults, TheMomentThatIsNotSkippedIsStruckAtOnce) {
  // A strike that comes a drawn time later misses what the moment is there for; so does one at somebody else, or at the first
  // moment instead of the third.
  FaultProgram program = program_of(FaultKind::node_pause, 100, 4000);
  program.moment = 3;
  program.skip = 2;
  program.mean = io::seconds(100);
  program.length = io::seconds(10);
  Cluster run(7, plan_of(program));
  run.run_ms(200);
  for (const std::uint64_t whose : {1, 2, 4}) {
    EXPECT_EQ(run.fired(FaultKind::node_pause), 0u);
    run.faults.moment(3, NodeId(whose));
    run.run_ms(1);
  }
  EXPECT_EQ(run.fired(FaultKind::node_pause), 1u);
  EXPECT_TRUE(run.world.paused(NodeId(4)));
  EXPECT_FALSE(run.faults.awaits(3));
  run.faults.moment(3, NodeId(2));
  run.run_ms(10);
  EXPECT_FALSE(run.world.paused(NodeId(2)));
}

TEST(Faults, ClocksGoWrongWhileTheirProgramLastsAndAreRightAgainWhenItHeals) {
  // A clock could stay wrong in the core after healing, where nobody promises anything for it.
  for (const FaultKind kind : {FaultKind::clock_offset, FaultKind::clock_drift, FaultKind::clock_step,
                               FaultKind::clock_freeze, FaultKind::clock_wild}) {
    FaultProgram program = program_of(kind, 100, 3000);
    program.targets = {NodeId(2)};
    program.backward = true;
    program.length = io::seconds(2);
    Cluster run(5, plan_of(program), LedgerMode::unbounded);
    run.run_ms(90);
    const auto elapsed = [&run](std::uint64_t node) {
      const io::Now now = run.world.now_at(NodeId(node));
      const std::int64_t wall = now.wall.ns - run.world.options().wall_epoch_ns;
      return std::pair(now.monotonic.ns - run.world.time().ns, wall - run.world.time().ns);
    };
    const auto right = elapsed(2);
    run.run_ms(1500);
    EXPECT_NE(elapsed(2), right) << name_of(kind);
    EXPECT_EQ(elapsed(3), right) << name_of(kind);
    const bool of_the_wall = kind == FaultKind::clock_offset || kind == FaultKind::clock_step;
    EXPECT_EQ(elapsed(2).first == right.first, of_the_wall) << name_of(kind);
    const std::int64_t before = run.world.now_at(NodeId(2)).monotonic.ns;
    run.faults.heal(kNodes);
    EXPECT_GE(run.world.now_at(NodeId(2)).monotonic.ns, before) << name_of(kind) << ": it ran backward";
    const auto healed = elapsed(2);
    EXPECT_EQ(healed.second, right.second) << name_of(kind);
    run.run_ms(1000);
    EXPECT_EQ(elapsed(2), healed) << name_of(kind);
  }
}

TEST(Faults, NoClockIsWildInBoundedMode) {
  // What only unbounded mode may do could happen in a run that must become live again.
  FaultProgram program = program_of(FaultKind::clock_wild, 100, 1000);
  Cluster run(5, plan_of(program));
  run.run_ms(2000);
  EXPECT_EQ(run.fired(FaultKind::clock_wild), 0u);
  EXPECT_EQ(run.world.counters()[FaultKind::clock_wild].downgraded, 1u);
}

TEST(Faults, SwizzledNodesComeBackInAnotherOrder) {
  // They could all be cut at once, or come back as they went: then it is an ordinary isolation.
  FaultProgram program = program_of(FaultKind::net_swizzle, 0, 3000);
  program.targets = kNodes;
  Cluster run(5, plan_of(program));
  const auto out = [&run] {
    std::set<std::uint64_t> cut;
    for (const NodeId node : kNodes) {
      if (run.world.network().faults(run.world.index_of(node), run.world.index_of(NodeId(100))).cut)
        cut.insert(node.value);
    }
    return cut;
  };
  std::vector<std::size_t> sizes;
  std::vector<std::set<std::uint64_t>> sets;
  for (int i = 0; i < 62; ++i) {
    run.run_ms(50);
    if (!sets.empty() && sets.back() == out()) continue;
    sets.push_back(out());
    sizes.push_back(out().size());
  }
  EXPECT_EQ(sizes, (std::vector<std::size_t>{1, 2, 3, 4, 5, 4, 3, 2, 1, 0}));
  EXPECT_EQ(sets[0], (std::set<std::uint64_t>{1}));
  ASSERT_EQ(sets.size(), 10u);
  std::vector<std::uint64_t> back;
  for (std::size_t i = 4; i < 9; ++i) {
    for (const std::uint64_t id : sets[i]) {
      if (!sets[i + 1].contains(id)) back.push_back(id);
    }
  }
  EXPECT_NE(back, (std::vector<std::uint64_t>{1, 2, 3, 4, 5}));
}

TEST(Faults, CrashesRestart) {
  // A crash program could leave everybody dead, or crash nobody.
  Cluster run(3, plan_of(program_of(FaultKind::node_crash, 100, 3000)));
  run.run_ms(5000);
  EXPECT_GT(run.lives(), 15u);
  for (const NodeId node : kNodes) EXPECT_TRUE(run.world.running(node));
  EXPECT_EQ(run.world.life(NodeId(100)), 1u);
}

TEST(Faults, AStrikeThatIsTakenOutLeavesTheOthers) {
  // Taking one strike out of a plan could move or lose those behind it: then nothing could be shrunk.
  const auto lives_with = [](std::vector<Override> overrides) {
    Cluster cluster(3, plan_of(program_of(FaultKind::node_crash, 100, 2000)));
    cluster.world.decisions().override_with(overrides);
    cluster.run_ms(3000);
    return cluster.lives();
  };
  const auto no = [](std::uint64_t strike) { return Override{{Choice::fault_strike, 1, 0, strike}, 0}; };
  const std::uint32_t all = lives_with({});
  ASSERT_GT(all, 12u);
  EXPECT_LT(lives_with({no(1)}), all + 1);
  EXPECT_GT(lives_with({no(1)}), all / 2);
  std::vector<Override> none;
  for (std::uint64_t strike = 1; strike < 200; ++strike) none.push_back(no(strike));
  EXPECT_EQ(lives_with(none), 5u);
}

TEST(Faults, RestartAllTakesAllAtOnce) {
  // The loss of all power could miss a node, so that one always remembers.
  Cluster run(3, plan_of(program_of(FaultKind::node_restart_all, 100, 1000)));
  run.run_ms(3000);
  const std::uint64_t strikes = run.fired(FaultKind::node_restart_all);
  EXPECT_GT(strikes, 3u);
  for (const NodeId node : kNodes) EXPECT_GT(run.world.life(node), 3u);
}

TEST(Faults, PartitionsSeparateTheirSides) {
  // Parcels could cross a partition, or be lost inside a side.
  struct Crossing final : Observer {
    explicit Crossing(World& observed) : world(observed) {}
    void on_event(const EventRecord& record) override {
      if (record.kind == EventKind::message) ++messages[record.machine.value];
    }
    World& world;
    std::map<std::uint64_t, std::uint64_t> messages;
  };
  FaultProgram isolate = program_of(FaultKind::net_isolate, 200, 5000);
  isolate.targets = {NodeId(3)};
  Cluster run(4, plan_of(isolate));
  run.run_ms(300);  // what was under way when the cut came has arrived or is lost
  Crossing crossing(run.world);
  run.world.add_observer(&crossing);
  run.run_ms(1000);
  // Gossip goes to itself, too; that needs no network.
  const std::uint64_t alone = crossing.messages[3];
  EXPECT_LT(alone * 2, crossing.messages[1]);
  EXPECT_GT(crossing.messages[1], 500u);
  run.world.remove_observer(&crossing);
}

TEST(Faults, SomeNodesOutsideOfTheCoreStayPartlyCut) {
  // Drawn programs end before healing, so no partial cut would ever last; or one could be told of that is none.
  const std::span<const NodeId> core = std::span(kNodes).first(3);
  std::size_t seen = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    FaultProgram program = program_of(FaultKind::net_partition_partial, 100, 200);
    program.targets = {NodeId(1), NodeId(2)};
    Cluster run(seed, plan_of(program));
    run.run_ms(300);
    run.faults.heal(core);
    for (const NodeId node : run.faults.partly_cut_from(core)) {
      const auto is_cut = [&](NodeId other) {
        const std::uint32_t a = run.world.index_of(node), b = run.world.index_of(other);
        return run.world.network().faults(a, b).cut || run.world.network().faults(b, a).cut;
      };
      EXPECT_TRUE(std::ranges::any_of(core, is_cut) && !std::ranges::all_of(core, is_cut)) << seed;
      run.faults.isolate(node);
      EXPECT_TRUE(std::ranges::all_of(core, is_cut)) << seed;
      ++seen;
    }
    EXPECT_TRUE(run.faults.partly_cut_from(core).empty()) << seed;
  }
  EXPECT_GE(seen, 5u);
}

TEST(Faults, AChronicFaultGoesOnUntilTheCoreIsWidened) {
  // It could end with its program, or never; or crash a node that the core needs.
  const std::span<const NodeId> core = std::span(kNodes).first(3);
  for (const FaultKind kind : {FaultKind::net_duplicate, FaultKind::node_crash, FaultKind::node_pause}) {
    std::size_t seen = 0;
    for (std::uint64_t seed = 1; seed <= 12; ++seed) {
      Cluster run(seed, plan_of(program_of(kind, 100, 200)));
      const auto fires = [&] {
        const std::uint64_t before = run.fired(kind);
        run.run_ms(1500);
        return run.fired(kind) > before;
      };
      run.run_ms(300);
      run.faults.heal(core);
      run.faults.relapse(core, 0);
      if (run.faults.chronic() == nullptr) continue;
      ++seen;
      const NodeId ailing = run.faults.ailing();
      EXPECT_EQ(ailing > core.back(), kind != FaultKind::net_duplicate);
      EXPECT_EQ(run.faults.chronic()->targets, run.faults.partly_cut_from(core));
      EXPECT_TRUE(fires() && fires()) << name_of(kind) << seed;
      run.faults.widen(core);
      EXPECT_TRUE(run.faults.partly_cut_from(core).empty());
      run.run_ms(100);
      EXPECT_FALSE(fires()) << name_of(kind) << seed;
    }
    EXPECT_GT(seen, 0u);
  }
}

TEST(Faults, HealMendsTheCoreAndBreaksTheRestForGood) {
  // After healing, the core could still suffer, or lean on a machine outside of it.
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    World world({.seed = seed});
    const FaultPlan plan = FaultPlan::draw(world.decisions(), {.nodes = kNodes,
                                                               .clients = {NodeId(100)},
                                                               .start = {},
                                                               .end = io::Instant{4'000'000'000},
                                                               .calm_permille = 0});
    Cluster run(seed, plan);
    run.ledger.describe(1, 0, kNodes);
    run.run_ms(1000 + static_cast<std::int64_t>(seed) * 90);
    std::vector<NodeId> core = run.ledger.pick_core(run.world.decisions(), kNodes);
    EXPECT_GE(core.size(), 3u);
    core.push_back(NodeId(100));
    run.faults.heal(core);
    run.run_ms(100);
    std::map<std::uint64_t, std::uint32_t> lives;
    for (const NodeId node : core) {
      EXPECT_TRUE(run.world.running(node));
      EXPECT_FALSE(run.world.paused(node));
      EXPECT_FALSE(run.ledger.booked(node, LossClass::down));
      lives[node.value] = run.world.life(node);
    }
    std::set<std::uint64_t> broken;
    for (const NodeId node : kNodes) {
      if (!run.world.running(node) || run.world.paused(node)) broken.insert(node.value);
    }
    const std::uint64_t crashes = run.fired(FaultKind::node_crash) + run.fired(FaultKind::node_crash_loop);
    run.run_ms(3000);
    for (const NodeId node : core) EXPECT_EQ(run.world.life(node), lives[node.value]) << seed;
    for (const std::uint64_t id : broken) {
      EXPECT_TRUE(!run.world.running(NodeId(id)) || run.world.paused(NodeId(id))) << seed;
    }
    EXPECT_EQ(run.fired(FaultKind::node_crash) + run.fired(FaultKind::node_crash_loop), crashes);
    for (const NodeId a : core) {
      for (const NodeId b : core) {
        if (a == b) continue;
        const LinkFaults& link = run.world.network().faults(run.world.index_of(a), run.world.index_of(b));
        EXPECT_FALSE(link.cut);
        EXPECT_EQ(link.drop_permille + link.duplicate_permille + link.reorder_permille + link.tail_permille,
                  0u);
      }
    }
  }
}

TEST(FaultPlan, SwarmSwitchesHalfTheKindsOff) {
  // Every run could have every fault, so that combinations that need one of them absent never come up.
  std::array<int, kFaultKinds> runs_with{};
  constexpr int kRuns = 400;
  int calm = 0;
  for (std::uint64_t seed = 1; seed <= kRuns; ++seed) {
    Decisions decisions(seed);
    const FaultPlan plan = FaultPlan::draw(decisions, {.nodes = kNodes,
                                                       .clients = {NodeId(100), NodeId(101)},
                                                       .start = {},
                                                       .end = io::Instant{20'000'000'000},
                                                       .token_holders = {NodeId(100)}});
    std::set<FaultKind> kinds;
    std::set<std::uint32_t> ids;
    for (const FaultProgram& program : plan.programs) {
      kinds.insert(program.kind);
      EXPECT_TRUE(ids.insert(program.id).second);
      EXPECT_LE(program.start, program.end);
      EXPECT_LE(program.end.ns, 20'000'000'000);
    }
    calm += kinds.empty() ? 1 : 0;
    for (const FaultKind kind : kinds) ++runs_with[static_cast<std::size_t>(kind)];
  }
  for (std::size_t i = 0; i < kFaultKinds; ++i) {
    const auto kind = static_cast<FaultKind>(i);
    // What stops nodes is rarer: half of the runs have a quarter of those kinds.
    const bool rare = stops_nodes(kind);
    if (only_unbounded(kind)) {
      EXPECT_EQ(runs_with[i], 0) << name_of(kind);
    } else if (rare) {
      EXPECT_GT(runs_with[i], kRuns * 6 / 100) << name_of(kind);
      EXPECT_LT(runs_with[i], kRuns * 20 / 100) << name_of(kind);
    }
    if (rare || only_unbounded(kind)) continue;
    EXPECT_GT(runs_with[i], kRuns * 35 / 100) << name_of(static_cast<FaultKind>(i));
    EXPECT_LT(runs_with[i], kRuns * 80 / 100) << name_of(static_cast<FaultKind>(i));
  }
  EXPECT_GT(calm, 5);
}

// Two faults that are rare by themselves would hardly ever meet.
TEST(FaultPlan, FaultsThatAreWorstTogetherMeet) {
  int both = 0;
  constexpr int kRuns = 4000;
  for (std::uint64_t seed = 1; seed <= kRuns; ++seed) {
    Decisions decisions(seed);
    const FaultPlan plan =
        FaultPlan::draw(decisions, {.nodes = kNodes, .start = {}, .end = io::Instant{20'000'000'000}});
    const auto has = [&](FaultKind kind) {
      return std::ranges::any_of(plan.programs,
                                 [&](const FaultProgram& program) { return program.kind == kind; });
    };
    both += has(FaultKind::disk_wiped) && has(FaultKind::admin_transfer) ? 1 : 0;
  }
  EXPECT_GT(both, kRuns * 66 / 1000) << "by chance it would be some 5.6 %";
}

TEST(FaultPlan, SomeProgramsWaitForAMoment) {
  // All by the clock, or all by moments: then half of what can go wrong is never tried.
  std::array<int, 4> waiting{};
  int skips_max = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    Decisions decisions(seed);
    const FaultPlan plan = FaultPlan::draw(decisions, {.nodes = kNodes,
                                                       .clients = {NodeId(100)},
                                                       .start = {},
                                                       .end = io::Instant{20'000'000'000},
                                                       .moment_skips_max = {0, 8, 500}});
    for (const FaultProgram& program : plan.programs) {
      ASSERT_LE(program.moment, 3u);
      ++waiting[program.moment];
      if (program.moment == 3) skips_max = std::max(skips_max, static_cast<int>(program.skip));
      EXPECT_TRUE(program.moment != 1 || program.skip == 0);
      EXPECT_TRUE(program.moment != 2 || program.skip <= 8);
      EXPECT_FALSE(program.moment != 0 && program.kind == FaultKind::net_drop);
    }
    const auto again = FaultPlan::parse(plan.text());
    ASSERT_TRUE(again.has_value()) << again.error();
    EXPECT_EQ(*again, plan);
  }
  for (std::size_t moment = 1; moment < waiting.size(); ++moment) EXPECT_GT(waiting[moment], 100);
  EXPECT_GT(waiting[0], 3 * waiting[1]);
  EXPECT_GT(skips_max, 100);
  EXPECT_LE(skips_max, 500);
}

TEST(FaultPlan, OnlyAllowedKindsAreDrawn) {
  // `--faults` could be a suggestion.
  const auto allowed = parse_fault_set("net.drop,disk,client.crash");
  ASSERT_TRUE(allowed.has_value());
  std::size_t of_disks = 0;
  for (std::size_t i = 0; i < kFaultKinds; ++i)
    of_disks += name_of(static_cast<FaultKind>(i)).starts_with("disk.") ? 1 : 0;
  EXPECT_EQ(allowed->count(), of_disks + 2);
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    Decisions decisions(seed);
    const FaultPlan plan = FaultPlan::draw(decisions, {.allowed = *allowed,
                                                       .nodes = kNodes,
                                                       .clients = {NodeId(100)},
                                                       .start = {},
                                                       .end = io::Instant{20'000'000'000}});
    for (const FaultProgram& program : plan.programs) {
      EXPECT_TRUE((*allowed)[static_cast<std::size_t>(program.kind)]) << name_of(program.kind);
    }
  }
  EXPECT_EQ(parse_fault_set("none")->count(), 0u);
  EXPECT_EQ(parse_fault_set("all")->count(), kFaultKinds);
  EXPECT_FALSE(parse_fault_set("net.dorp").has_value());
  EXPECT_FALSE(parse_fault_set("net,").value_or(FaultSet()).none());
}

TEST(FaultPlan, NamesAreThoseOfTheCatalogue) {
  // A renamed fault would silently drop out of traces and of --faults.
  std::set<std::string_view> names;
  for (std::size_t i = 0; i < kFaultKinds; ++i) {
    const auto kind = static_cast<FaultKind>(i);
    EXPECT_EQ(fault_by_name(name_of(kind)), kind);
    names.insert(name_of(kind));
  }
  EXPECT_EQ(names.size(), kFaultKinds);
  for (const char* name : {"net.partition_oneway", "disk.crash_torn", "node.restart_all", "client.crash"}) {
    EXPECT_TRUE(names.contains(name)) << name;
  }
  EXPECT_FALSE(fault_by_name("net").has_value());
}

TEST(FaultPlan, TextRoundTrip) {
  // A plan in a trace could come back as another one.
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Decisions decisions(seed);
    const FaultPlan plan = FaultPlan::draw(decisions, {.nodes = kNodes,
                                                       .clients = {NodeId(100)},
                                                       .start = io::Instant{5},
                                                       .end = io::Instant{9'000'000'000},
                                                       .at_sites = seed % 2 == 0});
    const auto parsed = FaultPlan::parse(plan.text());
    ASSERT_TRUE(parsed.has_value()) << parsed.error();
    EXPECT_EQ(*parsed, plan);
  }
}

TEST(FaultPlan, StrikesNeedAMean) {
  // Whoever left it out got a million strikes a second, and a run that seemed to hang.
  EXPECT_FALSE(FaultPlan::parse("load.burst id=1 end=9 mean=999999").has_value());
  EXPECT_TRUE(FaultPlan::parse("load.burst id=1 end=9 mean=1000000").has_value());
}

TEST(FaultPlan, BadTextIsRefused) {
  // A hostile plan could overflow a number, or run programs that share an id.
  for (const char* bad :
       {"net.dorp id=1 start=0 end=1\n", "net.drop start=0 end=1\n", "net.drop id=0 start=0 end=1\n",
        "net.drop id=1 start=2 end=1\n", "net.drop id=1 start=0 end=1\nnet.drop id=1 start=0 end=1\n",
        "net.drop id=1 start=0 end=99999999999999999999\n", "net.drop id=1 start=0 end=-1\n",
        "net.drop id=1 start=0 end=1 targets=1,x\n", "net.drop id=1 start=0 end=1 permille=1001\n",
        "net.drop id=1 start=0 end=1 colour=3\n", "net.drop id=70000 start=0 end=1\n", "net.drop id\n",
        "net.drop id=1 start=0 end=1 targets=70000\n", "net.drop id=1 start=0 end=1 parcels=0\n",
        "net.drop id=1 start=0 end=1 requests=2\n", "net.drop id=1 start=0 end=1 marks=2\n",
        "node.crash id=1 start=0 end=1 marks=2 moment=1\n"}) {
    EXPECT_FALSE(FaultPlan::parse(bad).has_value()) << bad;
  }
  EXPECT_TRUE(FaultPlan::parse("")->programs.empty());
}

TEST(Faults, RunsWithTheSameSeedAndPlanAgree) {
  // A fault program could draw from something outside of the run.
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    std::array<std::uint64_t, 2> chains{};
    for (std::uint64_t& chain : chains) {
      Decisions decisions(seed);
      Cluster run(seed, FaultPlan::draw(decisions, {.nodes = kNodes,
                                                    .clients = {NodeId(100)},
                                                    .start = {},
                                                    .end = io::Instant{3'000'000'000}}));
      run.run_ms(3000);
      chain = run.world.chain();
    }
    EXPECT_EQ(chains[0], chains[1]) << seed;
  }
}

TEST(Faults, RemovingAProgramLeavesTheOthersAsTheyWere) {
  // Taking one program out of a plan could move the strikes of the others, and no run could be made smaller.
  struct Crashes final : Observer {
    void on_event(const EventRecord& record) override {
      if (record.kind == EventKind::fault) times.push_back(record.time.ns);
    }
    std::vector<std::int64_t> times;
  };
  FaultProgram crash = program_of(FaultKind::node_crash, 100, 3000);
  crash.id = 7;
  FaultPlan with = plan_of(crash), without = plan_of(crash);
  FaultProgram clog = program_of(FaultKind::net_delay, 0, 5000);
  clog.id = 3;
  with.programs.push_back(clog);
  std::array<std::vector<std::int64_t>, 2> times;
  for (int i = 0; i < 2; ++i) {
    Cluster run(5, i == 0 ? with : without);
    Crashes crashes;
    run.world.add_observer(&crashes);
    run.run_ms(2900);
    std::erase(crashes.times, 0);
    times[static_cast<std::size_t>(i)] = crashes.times;
    run.world.remove_observer(&crashes);
  }
  // A strike that meets a dead node is not recorded, so the lists may differ in a few entries; the times are the same.
  std::size_t common = 0;
  for (const std::int64_t time : times[0]) {
    common += std::find(times[1].begin(), times[1].end(), time) != times[1].end() ? 1 : 0;
  }
  EXPECT_GT(common, 20u);
  EXPECT_GE(common * 10, times[0].size() * 8);
}

TEST(Ledger, CoresHoldAQuorumOfEveryHalf) {
  // The healed core could miss a quorum of one half of a joint configuration, and being stuck would be right.
  Ledger ledger(LedgerMode::bounded);
  ledger.describe(1, 0, {NodeId(1), NodeId(2), NodeId(3)});
  ledger.describe(1, 1, {NodeId(3), NodeId(4), NodeId(5)});
  ledger.describe(2, 0, {NodeId(2)});
  std::set<std::vector<NodeId>> cores;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    Decisions decisions(seed);
    const std::vector<NodeId> core = ledger.pick_core(decisions, kNodes);
    EXPECT_TRUE(std::is_sorted(core.begin(), core.end()));
    const auto in = [&](std::uint64_t id) {
      return std::find(core.begin(), core.end(), NodeId(id)) != core.end() ? 1 : 0;
    };
    EXPECT_GE(in(1) + in(2) + in(3), 2);
    EXPECT_GE(in(3) + in(4) + in(5), 2);
    EXPECT_EQ(in(2), 1);
    cores.insert(core);
  }
  EXPECT_GT(cores.size(), 5u);
  ledger.forget(1, 1);
  ledger.forget(2, 0);
  Decisions decisions(1);
  EXPECT_GE(ledger.pick_core(decisions, kNodes).size(), 2u);
}

TEST(Ledger, BooksAndSettles) {
  // A loss could be booked twice and settled once.
  Ledger ledger(LedgerMode::bounded);
  EXPECT_TRUE(ledger.grant({NodeId(1), LossClass::down, FaultKind::node_crash}));
  EXPECT_TRUE(ledger.grant({NodeId(1), LossClass::down, FaultKind::node_pause}));
  EXPECT_TRUE(ledger.grant({NodeId(1), LossClass::crash_loss, FaultKind::node_crash}));
  EXPECT_EQ(ledger.bookings().size(), 2u);
  ledger.settle(NodeId(1), LossClass::down);
  EXPECT_FALSE(ledger.booked(NodeId(1), LossClass::down));
  EXPECT_TRUE(ledger.booked(NodeId(1), LossClass::crash_loss));
}

}  // namespace
}  // namespace reel::sim
