#include "harness/simulation/simulation.h"

#include <gtest/gtest.h>

#include <memory>
#include <set>

#include "harness/replay/recording.h"
#include "harness/simulation/tampering_for_tests.h"
#include "io/wire/codec.h"

namespace reel::harness {
namespace {

SimulationOptions seeded(std::uint64_t seed, Setting setting = Setting::normal) {
  SimulationOptions options;
  options.seed = seed;
  options.setting = setting;
  return options;
}

// Harshly, and by no other kind.
SimulationOptions struck_by(std::uint64_t seed, Workload workload, sim::FaultKind kind) {
  SimulationOptions options = seeded(seed, Setting::harsh);
  options.workload = workload;
  options.faults = std::vector{kind};
  return options;
}

std::string failure_of(const RunReport& report) {
  return report.failure ? report.failure->oracle + ": " + report.failure->text : "";
}

// A run that depends on addresses, on time or on what ran before it could never be played again.
TEST(Simulation, TheSameSeedIsTheSameRun) {
  for (const std::uint64_t seed : {1, 2, 3}) {
    const RunReport first = Simulation(seeded(seed)).run();
    const RunReport second = Simulation(seeded(seed)).run();
    EXPECT_EQ(first.chain, second.chain);
    EXPECT_EQ(first.events, second.events);
    EXPECT_EQ(first.marks, second.marks);
  }
}

// A seed that is not mixed into every choice would test the same run a thousand times.
TEST(Simulation, DifferentSeedsAreDifferentRuns) {
  std::set<std::uint64_t> chains;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) chains.insert(Simulation(seeded(seed)).run().chain);
  EXPECT_EQ(chains.size(), 8u);
}

// Without faults a cluster could stall, elect again and again, or lose what clients asked for.
TEST(Simulation, ACalmClusterAnswersEverythingUnderOneLeader) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    Simulation simulation(seeded(seed, Setting::calm));
    const RunReport report = simulation.run();
    EXPECT_EQ(failure_of(report), "");
    EXPECT_GT(report.commits, 0u);
    const auto count_of = [&](const char* mark) {
      const auto found = report.marks.find(mark);
      return found == report.marks.end() ? 0 : found->second;
    };
    // One for each partition, from the start or created, and one for each that a node hands over to spread the load.
    EXPECT_LE(report.elections, simulation.partitions() + count_of("node.hands_over")) << "seed " << seed;
    EXPECT_EQ(report.faults.fired_total(), 0u);
  }
}

// A run under faults could fail, or the storm could pass without a single one.
TEST(Simulation, AStormIsSurvived) {
  std::uint64_t fired = 0;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    const RunReport report = Simulation(seeded(seed, Setting::harsh)).run();
    EXPECT_EQ(failure_of(report), "");
    EXPECT_GT(report.commits, 0u);
    fired += report.faults.fired_total();
  }
  EXPECT_GT(fired, 100u);
}

// A default run could go on with all of its load when the storm is over; or begin nothing, and so never see a healed core refuse.
TEST(Simulation, TheHealedCoreIsAskedForSomethingNewButNotForEverything) {
  std::uint64_t cut_short = 0;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    Simulation simulation(seeded(seed));
    const RunReport report = simulation.run();
    EXPECT_EQ(failure_of(report), "");
    std::uint64_t least = 0;
    std::uint64_t all = 0;
    for (const ClientShape& client : simulation.shape().appenders) {
      if (client.kind != ClientKind::counted) continue;
      EXPECT_NE(client.after_storm, std::uint64_t{0});
      least += std::min(client.total, client.after_storm.value_or(client.total));
      all += client.total;
    }
    EXPECT_GE(report.commits, least) << "seed " << seed;
    cut_short += report.commits < all ? 1 : 0;
  }
  EXPECT_GT(cut_short, 0u);
}

// Appenders that are slow beside a chronic fault could hide that readers get nothing as long as it lasts.
TEST(Simulation, WhoGetsFurtherHidesNobodyWhoStandsStill) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    SimulationOptions options = seeded(seed);
    options.workload = Workload::feed;
    options.cuts.requests = 5;
    options.cuts.plan =
        sim::FaultPlan::parse("net.duplicate id=1 start=400000000 end=500000000 permille=1").value();
    Tampering tampering;
    Simulation simulation(options, {}, tampering.between());
    tampering.replies = [&](ClientReply& reply) {
      if (!simulation.core().empty() && simulation.faults().chronic() == nullptr) return;
      const bool is_early = simulation.world().time() < simulation.storm_end() + io::seconds(50);
      if (std::holds_alternative<FeedResult>(reply) ||
          (is_early && std::holds_alternative<AppendResult>(reply)))
        reply = error_of(ErrorCode::unavailable, "ask again");
    };
    const std::string failure = failure_of(simulation.run());
    if (failure.empty()) continue;
    EXPECT_TRUE(failure.starts_with("liveness: while net.duplicate goes on") &&
                failure.contains("a reader is behind"))
        << failure;
    return;
  }
  FAIL() << "no run was stuck";
}

// The production adapters could see nothing of what the network does to their bytes, or bring something of the real world into
// a run, which then could never be played again.
TEST(Simulation, TheProductionAdaptersAreRepeatable) {
  std::set<std::string> reached;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SimulationOptions options = seeded(seed, Setting::harsh);
    options.wire = Wire::rpc;
    const RunReport first = Simulation(options).run();
    EXPECT_EQ(failure_of(first), "") << "seed " << seed;
    EXPECT_GT(first.commits, 0u);
    for (const auto& [mark, times] : first.marks) reached.insert(mark);
    if (seed > 3) continue;
    const RunReport second = Simulation(options).run();
    EXPECT_EQ(first.chain, second.chain) << "seed " << seed;
    EXPECT_EQ(first.marks, second.marks);
  }
  for (const char* mark : {"stream.connection_lost", "stream.damaged", "stream.out_of_order", "stream.reset",
                           "stream.sent_again", "stream.silent"}) {
    EXPECT_TRUE(reached.contains(mark)) << mark;
  }
}

// Bytes would be damaged in a run that is to have no faults, and counted in none.
TEST(Simulation, DamageToStreamsIsAFaultLikeAnyOther) {
  SimulationOptions options = seeded(1, Setting::harsh);
  options.wire = Wire::rpc;
  options.workload = Workload::log;
  options.nodes = 3;
  std::uint64_t noticed =
      0;  // not in every run: beside rare branches no fault is credited with a lost connection
  for (; options.seed <= 4; ++options.seed) {
    options.faults.emplace();
    EXPECT_FALSE(Simulation(options).run().marks.contains("stream.damaged"));
    options.faults = {sim::FaultKind::net_corrupt};
    RunReport report = Simulation(options).run();
    EXPECT_EQ(report.faults[sim::FaultKind::net_corrupt].fired, report.marks["stream.damaged"]);
    noticed += report.faults[sim::FaultKind::net_corrupt].noticed;
  }
  EXPECT_GT(noticed, 0u);
}

// While nodes are upgraded one by one, those of the other release could be left out, or be told what they do not know.
TEST(Simulation, TwoReleasesAreOneCluster) {
  SimulationOptions options = seeded(1, Setting::harsh);
  options.wire = Wire::rpc;
  options.faults = {sim::FaultKind::node_upgrade, sim::FaultKind::disk_full};
  std::uint64_t met = 0;
  for (; options.seed <= 8; ++options.seed) {
    const RunReport report = Simulation(options).run();
    EXPECT_EQ(failure_of(report), "") << "seed " << options.seed;
    EXPECT_GT(report.commits, 0u);
    met += report.marks.contains("wire.peer_is_older") ? 1 : 0;
  }
  EXPECT_GE(met, 4u);
}

// Nodes that live behind others could make a run that nobody can repeat, stay behind when the storm is over, or change runs that
// have no such nodes.
TEST(Simulation, PrioritiesAreRepeatableAndEnd) {
  std::uint32_t others = 0;
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    SimulationOptions options = seeded(seed);
    const std::uint64_t plain = Simulation(options).run().chain;
    options.priorities = true;
    const RunReport first = Simulation(options).run();
    EXPECT_EQ(failure_of(first), "") << "seed " << seed;
    EXPECT_EQ(first.chain, Simulation(options).run().chain);
    others += first.chain != plain ? 1 : 0;
    options.cuts.neutral.set(static_cast<std::size_t>(sim::Choice::priority));
    EXPECT_EQ(Simulation(options).run().chain, plain) << "a shrinker can take them away";
  }
  EXPECT_GE(others, 1u);
  EXPECT_LE(others, 4u);
}

// A run with faults at sites could be another one when it is made from its options as text, or from its plan, as a shrinker does.
TEST(Simulation, SitesAreRepeatable) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    SimulationOptions options = seeded(seed);
    const std::uint64_t plain = Simulation(options).run().chain;
    options.sites = true;
    Simulation simulation(options);
    const RunReport first = simulation.run();
    EXPECT_EQ(failure_of(first), "") << "seed " << seed;
    EXPECT_NE(first.chain, plain);
    for (const auto& plan : {std::optional<sim::FaultPlan>(), std::optional(simulation.faults().plan())}) {
      options.cuts.plan = plan;
      SimulationOptions read = SimulationOptions::from_map(options.to_map()).value();
      read.seed = seed;
      EXPECT_EQ(Simulation(read).run().chain, first.chain);
    }
  }
}

// What KJ calls may assert, too: an assertion that KJ takes for the failure of a promise would be seen by nobody.
TEST(Simulation, AnAssertionBehindTheProductionAdaptersEndsTheRun) {
  Tampering tampering;
  tampering.messages = [](PeerMessage& message) {
    REEL_CHECK(!std::holds_alternative<AppendReply>(message.body));
  };
  SimulationOptions options = seeded(1, Setting::calm);
  options.wire = Wire::rpc;
  options.nodes = 3;
  const RunReport report = tampering.run(options);
  ASSERT_TRUE(report.failure.has_value());
  EXPECT_EQ(report.failure->oracle, "assertion");
}

// An operator's order could drop what a client still reads: then the client would fail, and no node be to blame. Or it could spare
// the clients that are made to go on, too, and none would ever have to.
TEST(Simulation, HistoryIsDroppedOnlyUnderReadersThatCanGoOn) {
  sim::FaultCount sparing;
  sim::FaultCount overtaking;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    Simulation simulation(struck_by(seed, Workload::views, sim::FaultKind::admin_truncate));
    sim::FaultCount& orders = simulation.shape().overtakes_readers ? overtaking : sparing;
    const RunReport report = simulation.run();
    EXPECT_EQ(failure_of(report), "");
    orders += report.faults[sim::FaultKind::admin_truncate];
  }
  EXPECT_EQ(sparing.fired, 0u);
  EXPECT_GT(sparing.downgraded, 0u);
  EXPECT_GT(overtaking.fired, 0u);
}

// In unbounded mode only safety is checked: being stuck must not count as a failure there.
TEST(Simulation, UnboundedRunsAreNotJudgedOnLiveness) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    SimulationOptions options = seeded(seed, Setting::harsh);
    options.mode = Mode::unbounded;
    EXPECT_EQ(failure_of(Simulation(options).run()), "");
  }
}

// A rare branch that nothing reaches is not tested, however often it is armed.
TEST(Simulation, EveryRareBranchIsTaken) {
  std::set<std::string> taken;
  std::uint64_t armed = 0;
  for (std::uint64_t seed = 1; seed <= 400; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    if (seed % 5 == 0) options.workload = Workload::views;
    if (seed % 5 == 1) options.workload = Workload::groups;
    sim::Decisions decisions(seed);
    if (draw_shape(options, decisions).rare_seed == 0) continue;
    ++armed;
    const RunReport report = Simulation(options).run();
    ASSERT_FALSE(report.failure.has_value()) << seed << ": " << report.failure->text;
    for (const auto& [mark, count] : report.marks) {
      if (mark.starts_with("rare.")) taken.insert(mark.substr(5));
    }
  }
  EXPECT_GT(armed, 60u);
  for (const RarePlace& place : kRarePlaces)
    EXPECT_TRUE(taken.contains(std::string(place.name))) << place.name;
}

// Every cluster size and workload that the command line offers must run.
TEST(Simulation, EverySizeAndWorkloadRuns) {
  for (const std::uint32_t nodes : {1u, 2u, 3u, 5u, 7u}) {
    SimulationOptions options = seeded(nodes);
    options.nodes = nodes;
    options.workload = static_cast<Workload>(nodes % 6);
    const RunReport report = Simulation(options).run();
    EXPECT_EQ(failure_of(report), "");
    EXPECT_EQ(report.nodes, nodes);
    EXPECT_GT(report.commits, 0u);
  }
}

// Histories in which nothing was at stake would be judged legal whatever the cluster did.
TEST(Simulation, ListClientsContend) {
  std::map<std::string, std::uint64_t> marks;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    SimulationOptions options = seeded(seed);
    options.workload = Workload::lists;
    const RunReport report = Simulation(options).run();
    EXPECT_EQ(failure_of(report), "");
    EXPECT_GT(report.commits, 0u);
    for (const auto& [mark, count] : report.marks) marks[mark] += count;
  }
  EXPECT_GT(marks["submit.committed"], 1'000u);
  EXPECT_GT(marks["group.conflict"], 500u);
  for (const char* mark : {"submit.conflict", "submit.burned", "submit.unknown", "raft.leader_lost"}) {
    EXPECT_GT(marks[mark], 0u) << mark;
  }
}

// A client library that is hardly ever poisoned, closed or lied to would pass by doing nothing.
TEST(Simulation, ViewsMeetWhatTheyArePromisedToSurvive) {
  std::set<std::string> reached;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    SimulationOptions options = seeded(seed);
    options.workload = Workload::views;
    const RunReport report = Simulation(options).run();
    EXPECT_EQ(failure_of(report), "") << "seed " << seed;
    if (seed <= 2) {
      EXPECT_EQ(report.chain, Simulation(options).run().chain) << "seed " << seed;
    }
    for (const auto& [mark, times] : report.marks) reached.insert(mark);
  }
  for (const char* mark : {"client.closed", "client.flushed", "client.flush_late", "client.garbled",
                           "client.high_water", "client.lookup_absent", "client.lookup_found",
                           "client.own_applied", "client.own_skipped", "client.queried", "client.reentered",
                           "client.poison", "client.resolved", "client.unmounted", "client.view_stopped"}) {
    EXPECT_TRUE(reached.contains(mark)) << mark;
  }
}

// When nodes died, against the calls of restores.
struct RestoreWatch final : node::StepObserver, sim::Observer {
  void on_step(const node::Node& node, const io::Now&, const node::Event& event,
               const node::Effects&) override {
    if (moment_of(event) == Awaited::restoring) asked = node.stamp().node;
  }
  void on_event(const sim::EventRecord& record) override {
    if (asked) called_at[*std::exchange(asked, std::nullopt)] = record.time;
    if (record.kind != sim::EventKind::crash) return;
    crashed_before = crashed_before || called_at.empty();
    const auto call = called_at.find(record.machine);
    if (call != called_at.end() && record.time - call->second < io::milliseconds(100))
      crashed_at_a_call = true;
  }

  std::optional<NodeId> asked;  // in this event
  std::map<NodeId, io::Instant> called_at;
  bool crashed_before = false;
  bool crashed_at_a_call = false;
};

// Behind a backup that the storm has held up, restores would meet nothing but a healed cluster.
TEST(Simulation, AStormThatWaitsForARestoreBreaksIntoIt) {
  std::uint64_t waiting = 0;
  std::uint64_t struck = 0;
  for (std::uint64_t seed = 1; seed <= 16; ++seed) {
    Simulation simulation(struck_by(seed, Workload::backups, sim::FaultKind::node_crash));
    if (!simulation.shape().strikes_restores) continue;
    RestoreWatch watch;
    simulation.add_step_observer(&watch);
    simulation.world().add_observer(&watch);
    EXPECT_EQ(failure_of(simulation.run()), "") << "seed " << seed;
    simulation.world().remove_observer(&watch);
    EXPECT_FALSE(watch.crashed_before) << "seed " << seed;
    ++waiting;
    struck += watch.crashed_at_a_call ? 1 : 0;
  }
  EXPECT_GT(2 * struck, waiting);
}

// No workload has as many readers as a node takes: the limit, and what a reader does at it, would never be tried.
TEST(Simulation, ACrowdLeavesReadersNoRoom) {
  std::uint64_t crowded = 0;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    Simulation simulation(struck_by(seed, Workload::feed, sim::FaultKind::load_burst));
    const RunReport report = simulation.run();
    EXPECT_EQ(failure_of(report), "") << "seed " << seed;
    if (simulation.shape().crowds_readers) crowded += report.marks.count("group.no_room_for_a_reader");
  }
  EXPECT_GT(crowded, 0u);
}

// A replay that does not notice a difference proves nothing; one that always finds one is useless.
TEST(Simulation, AReplayStopsAtTheFirstDifference) {
  Recorded recorded = record(seeded(4), {{"journal.found"}});
  const auto same = replay(recorded.trace);
  ASSERT_TRUE(same.has_value());
  EXPECT_FALSE(same->divergence.has_value());
  ASSERT_GT(recorded.trace.records.size(), 500u);
  recorded.trace.records[500].chain ^= 1;
  recorded.trace.marks = {"no.such_mark"};
  const auto other = replay(recorded.trace);
  ASSERT_TRUE(other.has_value());
  ASSERT_TRUE(other->divergence.has_value());
  EXPECT_EQ(other->divergence->index, 500u);
  EXPECT_EQ(other->missed, recorded.trace.marks);
}

// A run that is stopped for inspection could go on, or differ from the one that is not stopped.
TEST(Simulation, ARunStopsWhereItIsTold) {
  Simulation simulation(seeded(1));
  const io::Instant time = io::Instant{io::seconds(2).ns};
  simulation.stop_at(time);
  const RunReport report = simulation.run();
  EXPECT_EQ(failure_of(report), "");
  EXPECT_EQ(report.simulated_ns, time.ns);
  ASSERT_NE(simulation.driver(NodeId(1)), nullptr);
}

// ---- the oracles bite: replicas whose messages are tampered with ------------------------------------------

// Ports in between could change a run by themselves; then what the tests below find would mean nothing.
TEST(Oracles, TamperingWithNothingChangesNothing) {
  Tampering nothing;
  const RunReport report = nothing.run(seeded(2));
  EXPECT_EQ(failure_of(report), "");
  EXPECT_EQ(report.chain, Simulation(seeded(2)).run().chain);
}

// A client could be told an id that its transaction does not have.
TEST(Oracles, AWrongIdInAnAcknowledgementIsFound) {
  Tampering tampering;
  tampering.replies = [](ClientReply& reply) {
    auto* result = std::get_if<AppendResult>(&reply);
    if (result == nullptr || result->runs.empty() || result->runs.front().id.value < 50) return;
    ++result->runs.front().id;
  };
  EXPECT_EQ(tampering.oracle(seeded(1, Setting::calm)), "durability");
}

// An acknowledgement of something that never enters the log could go unnoticed.
TEST(Oracles, AnInventedAcknowledgementIsFound) {
  Tampering tampering;
  tampering.replies = [](ClientReply& reply) {
    const auto* error = std::get_if<CallError>(&reply);
    if (error == nullptr || error->code != ErrorCode::not_leader) return;
    reply = AppendResult{{{Sequence(1), 1, TxnId(1'000'000), 1}}, {}};
  };
  SimulationOptions options = seeded(1, Setting::calm);
  options.workload = Workload::append;
  EXPECT_NE(tampering.oracle(options), "");
}

// A feed could hand over other data than what was committed.
TEST(Oracles, ADamagedFeedIsFound) {
  Tampering tampering;
  tampering.replies = [](ClientReply& reply) {
    auto* result = std::get_if<FeedResult>(&reply);
    if (result == nullptr || result->entries.empty() || result->high_water.value < 100) return;
    std::vector<std::byte> bytes(result->entries.back().span().begin(), result->entries.back().span().end());
    bytes.back() ^= std::byte{1};
    result->entries.back() = Bytes::copy_of(bytes);
  };
  SimulationOptions options = seeded(1, Setting::calm);
  options.workload = Workload::feed;
  EXPECT_EQ(tampering.oracle(options), "feed");
}

// Two leaders of one term, or an elected one that misses committed entries, could go unnoticed.
TEST(Oracles, VotesForEverybodyAreFound) {
  Tampering tampering;
  tampering.messages = [](PeerMessage& message) {
    auto* vote = std::get_if<VoteReply>(&message.body);
    if (vote == nullptr) return;
    vote->granted = true;
    if (!vote->pre) message.term = vote->asked;
  };
  EXPECT_NE(tampering.oracle(seeded(1, Setting::harsh)), "");
}

// Followers that claim to hold what they do not could make a leader commit too early, unnoticed.
TEST(Oracles, AcknowledgementsOfEntriesThatAreNotThereAreFound) {
  Tampering tampering;
  tampering.messages = [](PeerMessage& message) {
    auto* reply = std::get_if<AppendReply>(&message.body);
    if (reply != nullptr && !reply->accepted && reply->rejected.value > 0) {
      *reply = AppendReply{true, reply->rejected, {}, {}, reply->round};
    }
  };
  EXPECT_NE(tampering.oracle(seeded(1, Setting::harsh)), "");
}

}  // namespace
}  // namespace reel::harness
