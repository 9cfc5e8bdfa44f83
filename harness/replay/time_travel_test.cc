#include "harness/replay/time_travel.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>

#include "harness/replay/culprit.h"
#include "harness/replay/lines_for_tests.h"
#include "harness/replay/recording.h"
#include "harness/simulation/tampering_for_tests.h"

namespace reel::harness {
namespace {

SimulationOptions harsh_appends(std::uint64_t seed) {
  SimulationOptions options;
  options.seed = seed;
  options.setting = Setting::harsh;
  options.workload = Workload::append;
  options.cuts.storm = io::seconds(2);
  return options;
}

// What stepping through the trace prints for these commands.
std::string steps(const sim::Trace& trace, const std::string& commands) {
  int ends[2];
  EXPECT_EQ(pipe(ends), 0);
  EXPECT_EQ(write(ends[1], commands.data(), commands.size()), static_cast<ssize_t>(commands.size()));
  close(ends[1]);
  testing::internal::CaptureStdout();
  const auto stepped = step_through(trace, ends[0]);
  const std::string said = testing::internal::GetCapturedStdout();
  close(ends[0]);
  EXPECT_TRUE(stepped.has_value());
  return said;
}

// A moment that is misread shows the state of another one.
TEST(Moment, IsATimeOrANumberOfEvents) {
  EXPECT_EQ(parse_moment("12.3s")->time.ns, 12'300'000'000);
  EXPECT_EQ(parse_moment("450ms")->time.ns, 450'000'000);
  EXPECT_EQ(parse_moment("1.5us")->time.ns, 1'500);
  EXPECT_EQ(parse_moment("7ns")->time.ns, 7);
  EXPECT_EQ(parse_moment("1234")->events, 1234u);
  for (const char* bad : {"", "s", "1.s", "-1s", "1h", "one", "1 s", "1.2.3s", "99999999999999s", "-3"}) {
    EXPECT_FALSE(parse_moment(bad).has_value()) << bad;
  }
}

// Looking could come too late or too early, or be at another run than the recorded one.
TEST(PlayUntil, StopsAtItsMomentOfThatVeryRun) {
  sim::Trace trace = record(harsh_appends(1)).trace;
  ASSERT_GT(trace.events, 2000u);
  std::uint64_t events = 0;
  std::string state, log;
  ASSERT_TRUE(play_until(trace, *parse_moment("1500"), [&](Simulation& simulation) {
                events = simulation.world().events();
                state = inspect(simulation, NodeId(1));
                const raft::Core& core = simulation.driver(NodeId(1))->node().group(GroupId(1))->core();
                log = "  log " + std::to_string(core.first_index().value) + ".." +
                      std::to_string(core.last_index().value) + ", durable ";
              }).has_value());
  EXPECT_GE(events, 1500u);
  EXPECT_LE(events, 1503u);  // one entry of the queue may be several events
  EXPECT_NE(state.find("group 1: "), std::string::npos) << state;
  for (const char* words : {"node 1 at ", "term ", "vote ", "timers: election", log.c_str(), "sessions ",
                            "lock keys ", "disk: ", "journal-", "under way to it: "}) {
    EXPECT_NE(state.find(words), std::string::npos) << words;
  }
  io::Instant time, next;
  ASSERT_TRUE(play_until(trace, *parse_moment("1.25s"), [&](Simulation& simulation) {
                time = simulation.world().time();
                next = simulation.world().next_time();
              }).has_value());
  EXPECT_LE(time.ns, 1'250'000'000);
  EXPECT_GT(next.ns, 1'250'000'000);
  trace.records[700].chain ^= 1;
  EXPECT_FALSE(play_until(trace, *parse_moment("1500"), [](Simulation&) {}).has_value());
  EXPECT_TRUE(play_until(trace, *parse_moment("100"), [](Simulation&) {}).has_value());
}

// Healing is no entry of the queue: a node that it had stopped was shown running, and its events at a later time.
TEST(PlayUntil, StopsRightBehindHealing) {
  const sim::Trace trace = record(harsh_appends(1)).trace;
  const io::Instant end = Simulation(harsh_appends(1)).storm_end();
  for (const io::Instant time : {io::Instant{end.ns - 1}, end}) {
    const auto look = [&](Simulation& simulation) {
      EXPECT_EQ(simulation.core().empty(), time < end);
      EXPECT_LE(simulation.world().time(), time);
    };
    EXPECT_TRUE(play_until(trace, {std::nullopt, time}, look).has_value());
  }
}

// Where a trace has kept no chain, a state could be shown that the recorded run never had.
TEST(PlayUntil, GoesOnUntilTheTraceVouchesForWhatItShows) {
  sim::Trace trace = record(harsh_appends(1)).trace;
  sim::thin(trace);
  trace.records[700].chain ^= 1;
  const std::uint64_t vouched = sim::events_before(trace, 697);
  ASSERT_LT(vouched + 1, sim::events_before(trace, 700));
  EXPECT_TRUE(play_until(trace, {vouched, {}}, [](Simulation&) {}).has_value());
  const auto played = play_until(trace, {vouched + 1, {}}, [](Simulation&) {});
  ASSERT_FALSE(played.has_value());
  EXPECT_TRUE(played.error().contains("from event " + std::to_string(vouched + 1) + " on")) << played.error();
}

// The last moments before a process dies are what one looks for, and a step further the looker dies too.
TEST(PlayUntil, ComesAsFarAsARunThatEndsItsProcess) {
  Tampering dies;
  int replies = 0;
  dies.replies = [&replies](ClientReply&) {
    if (++replies == 50) _exit(1);
  };
  const Trial trial{harsh_appends(1), {}, dies.between()};
  const TrialOutcome end = run_trial(trial, {}, true);
  ASSERT_EQ(end.end, TrialEnd::crashed);
  std::uint64_t events = 0;
  const auto look = [&events](Simulation& simulation) { events = simulation.world().events(); };
  ASSERT_TRUE(play_until(trace_of_end(trial, end), *parse_moment("99s"), look, end.entries).has_value());
  EXPECT_EQ(events, end.events);
}

// A fault is no event: whoever steps over it, or is told the culprit, would see only the bystander that comes next.
TEST(Narrator, TellsOfFaultsAndOfWhatClientsHear) {
  SimulationOptions options = harsh_appends(1);
  options.nodes = 3;
  options.faults = std::vector{sim::FaultKind::disk_stall};
  options.workload = Workload::mixed;
  options.cuts.storm = io::seconds(3);
  Simulation simulation(options);
  const Narrator narrator(simulation);
  std::map<std::uint64_t, std::string> events;
  std::string told;
  simulation.between_events([&] {
    const std::uint64_t event = simulation.world().events();
    events.emplace(event, narrator.last());
    if (event % 500 == 0) told += inspect(simulation, NodeId(1));
    return true;
  });
  (void)simulation.run();
  for (const auto& [event, text] : events) told += text;
  for (const char* words : {": FAULT disk.stall", "ALL FAULTS END", ", to \"append #1", "\": feeds 0",
                            "\nfault disk.stall #", "  history 1..", "  snapshot at "})
    EXPECT_TRUE(told.contains(words)) << words;
}

// Over RPC all that is under way would be "message", and nothing more.
TEST(Inspect, TellsOfTheStreamsOfRpc) {
  SimulationOptions options = harsh_appends(1);
  options.nodes = 3;
  options.wire = Wire::rpc;
  Simulation simulation(options);
  std::string states;
  simulation.between_events([&] {
    states += inspect(simulation, NodeId(1));
    return simulation.world().events() < 300;
  });
  (void)simulation.run();
  for (const char* words : {"opens RPC stream ", "bytes 0 to ", "acknowledges "})
    EXPECT_TRUE(states.contains(words)) << words;
}

// Other bytes could be read as segments of RPC: long ones would be told wrong, and short ones end the program.
TEST(Inspect, TellsOtherBytesFromSegmentsOfRpc) {
  SimulationOptions options = harsh_appends(1);
  options.nodes = 1;
  options.wire = Wire::rpc;
  options.faults = {sim::FaultKind::net_stream};
  Simulation simulation(options);
  std::string state;
  simulation.between_events([&] {
    sim::World& world = simulation.world();
    if (!world.running(NodeId(1)) || !world.running(NodeId(kFirstClient))) return true;
    const std::uint32_t from = world.index_of(NodeId(kFirstClient)), to = world.index_of(NodeId(1));
    const io::Parcel byte = io::parcel_of(Bytes::copy_of("x"));
    world.network().call(from, to, io::CallId(1), byte);
    world.network().faults(from, to).stream = true;
    world.network().send(from, to, byte);
    state = inspect(simulation, NodeId(1));
    return false;
  });
  (void)simulation.run();
  EXPECT_TRUE(state.contains(" call from client 101\n")) << state;
  EXPECT_TRUE(state.contains(" message from client 101: a piece of ")) << state;
}

// Over RPC the world sees bytes alone, and nobody would seem to wait for anything; or what has arrived would be listed for ever.
TEST(Inspect, TellsWhatIsSaidOverRpc) {
  SimulationOptions options = harsh_appends(1);
  options.nodes = 3;
  options.wire = Wire::rpc;
  options.setting = Setting::calm;
  Simulation simulation(options);
  std::vector<std::string> wanted{"or lost: vote", "  from client 101: ", "  to node ", " of session "};
  bool all_arrived = false;
  simulation.between_events([&] {
    const std::string client = inspect(simulation, NodeId(101));
    std::string all = client;
    for (const NodeId node : simulation.replicas()) all += inspect(simulation, node);
    std::erase_if(wanted, [&all](const std::string& words) { return all.contains(words); });
    all_arrived =
        wanted.empty() && client.contains("calls without an answer: 0") && !all.contains("in RPC from");
    return !all_arrived;
  });
  (void)simulation.run();
  EXPECT_TRUE(all_arrived) << ::testing::PrintToString(wanted);
}

// Inspecting a machine that is not there, or is down, must say so.
TEST(Inspect, KnowsTheMachinesOfTheRun) {
  Simulation simulation(harsh_appends(1));
  EXPECT_EQ(machine_by_name(simulation, "node1"), NodeId(1));
  EXPECT_EQ(machine_by_name(simulation, "node 1"), NodeId(1));
  EXPECT_EQ(machine_by_name(simulation, "client101"), NodeId(101));
  EXPECT_EQ(machine_by_name(simulation, "101"), NodeId(101));
  EXPECT_EQ(machine_by_name(simulation, "node99"), std::nullopt);
  EXPECT_EQ(machine_by_name(simulation, "client1"), std::nullopt);
  EXPECT_EQ(machine_by_name(simulation, "leader"), std::nullopt);
  EXPECT_NE(inspect(simulation, NodeId(1)).find("down"), std::string::npos);
}

// Whoever looks for why nothing arrives could not see that a link is cut or clogged, or that a machine stands still.
TEST(Inspect, TellsOfLinksThatDoNotDeliverAndOfMachinesThatStandStill) {
  SimulationOptions options = harsh_appends(1);
  options.nodes = 3;
  Simulation simulation(options);
  sim::World& world = simulation.world();
  const std::uint32_t one = world.index_of(NodeId(1));
  const std::uint32_t two = world.index_of(NodeId(2));
  std::string before, during;
  int phase = 0;
  simulation.between_events([&] {
    if (phase == 0 && world.time() > io::Instant{} + io::milliseconds(200)) {
      before = inspect(simulation, NodeId(1));
      world.network().clog(two, one, world.time() + io::seconds(2));
      phase = 1;
    } else if (phase == 1 && world.time() > io::Instant{} + io::milliseconds(300)) {
      world.pause(NodeId(1));
      phase = 2;
    } else if (phase == 2 && world.waiting_for(NodeId(1)) > 0) {
      // A program that begins or ends says anew what is cut.
      world.network().faults(one, two).cut = true;
      world.network().faults(one, two).cut_kind = sim::FaultKind::net_isolate;
      world.network().faults(one, two).program = 7;
      during = inspect(simulation, NodeId(1));
      return false;
    }
    return true;
  });
  (void)simulation.run();
  EXPECT_EQ(before.find("->"), std::string::npos) << before;
  EXPECT_NE(during.find("node 1 -> node 2: cut by net.isolate, "), std::string::npos) << during;
  EXPECT_NE(during.find("node 2 -> node 1: clogged until 2.2"), std::string::npos) << during;
  EXPECT_NE(during.find("stands still, "), std::string::npos) << during;
  EXPECT_EQ(during.find("stands still, 0"), std::string::npos) << during;
}

// Going back could lead to another state than the one that was there.
TEST(StepThrough, BackwardIsWhereItWasBefore) {
  const sim::Trace trace = record(harsh_appends(2)).trace;
  ASSERT_GT(trace.events, 5000u);
  const std::string there = steps(trace, "g 4000\ni node1\nq\n");
  EXPECT_EQ(there.substr(0, there.find(' ', 6)), "event 0:");
  const std::string back = steps(trace, "g 4500\nb 500\ni node1\nq\n");
  const std::string further = steps(trace, "g 5000\nb 999\nb\ni node1\nn\nb\nq\n");
  const std::string state = there.substr(there.find("event 4000"));
  EXPECT_NE(state.find("group 1: "), std::string::npos) << state;
  EXPECT_EQ(back.substr(back.find("event 4000")), state);
  const std::string again = further.substr(further.find("event 4000"));
  EXPECT_EQ(again.substr(0, state.size()), state);
  const std::vector<std::string> lines = lines_of(further);
  EXPECT_EQ(lines.back().substr(0, 11), "event 4000 ");
  EXPECT_EQ(lines[lines.size() - 2].substr(0, 11), "event 4001 ");
}

// Where two events are one step of the world, going back could end where it began.
TEST(StepThrough, BackwardPassesEveryPlaceThatForwardDoes) {
  const sim::Trace trace = record(harsh_appends(2)).trace;
  constexpr int kSteps = 100;
  std::string commands;
  for (const char* step : {"n\n", "b\n"}) {
    for (int i = 0; i < kSteps; ++i) commands += step;
  }
  const std::vector<std::string> lines = lines_of(steps(trace, commands));
  ASSERT_EQ(lines.size(), 2u * kSteps + 1);
  ASSERT_FALSE(lines[kSteps].starts_with("event 100 ")) << "there is no such step among these";
  EXPECT_TRUE(std::equal(lines.begin(), lines.end(), lines.rbegin()));
}

// Requests of a disk could all look alike, or one that is done be told as the one that has taken its slot.
TEST(StepThrough, NamesWhatADiskIsAskedAndHasDone) {
  SimulationOptions options = harsh_appends(1);
  options.nodes = 1;
  std::string commands;
  for (int i = 0; i < 12; ++i) commands += "next\ninspect\n";
  const std::string said = steps(record(options).trace, commands);
  for (const char* words :
       {"node 1: disk open of superblock\n", " s disk read of superblock, sectors 0..3\n"})
    EXPECT_TRUE(said.contains(words)) << words << said;
}

// At the run's end, before its beginning, and at nonsense, stepping could hang or die.
TEST(StepThrough, EndsAreNoTrap) {
  const sim::Trace trace = record(harsh_appends(3)).trace;
  const std::string said = steps(trace, "b 10\nwhat\ng never\ni node77\ng 100000000\nn\nb 1\ng 0\nn\n");
  EXPECT_NE(said.find("event 0: nothing has happened"), std::string::npos);
  EXPECT_NE(said.find("'what' is no command"), std::string::npos);
  EXPECT_NE(said.find("'never' is no moment"), std::string::npos);
  EXPECT_NE(said.find("no machine 'node77'"), std::string::npos);
  EXPECT_NE(said.find("the run is over"), std::string::npos);
  EXPECT_NE(said.find("event " + std::to_string(trace.events - 1) + " "), std::string::npos);
  EXPECT_EQ(lines_of(said).back().substr(0, 8), "event 1 ");
}

// Futures that are all the same, or the past itself, say nothing; and they must not depend on how many run at once.
TEST(Futures, AreManyAndRepeatable) {
  Tampering tampering;
  tampering.messages = [](PeerMessage& message) {
    if (auto* reply = std::get_if<VoteReply>(&message.body)) reply->granted = true;
  };
  SimulationOptions options = harsh_appends(1);
  RunReport report;
  for (; options.seed <= 20; ++options.seed) {
    report = tampering.run(options);
    if (report.failure) break;
  }
  ASSERT_TRUE(report.failure.has_value());
  const Past past{{options, {}, tampering.between()},
                  report.events,
                  signature_of({report.failure->oracle, report.failure->signature, report.failure->text})};
  const Moment middle{report.events / 2, {}};
  const Futures alone = fork_at(past, middle, 6, 1);
  const Futures together = fork_at(past, middle, 6, 3);
  EXPECT_EQ(alone.signatures, together.signatures);
  EXPECT_EQ(alone.failed, together.failed);
  EXPECT_EQ(alone.count, 6u);
  // At the very end there is nothing left to choose.
  const Futures end = fork_at(past, {report.events, {}}, 4, 2);
  EXPECT_EQ(end.alike, 4u);
  EXPECT_EQ(fork_at(past, middle, 2, 2).failed + fork_at(past, middle, 4, 2, 2).failed, alone.failed);
  const auto search = [](const Past& of) {
    return find_culprit(of.events, 1, [&of](std::uint64_t events, std::uint32_t first, std::uint32_t count) {
      return fork_at(of, {events, {}}, count, 2, first);
    });
  };
  const Culprit culprit = search(past);
  EXPECT_GT(culprit.jump, 0u);
  EXPECT_EQ(culprit.curve.back().alike, culprit.curve.back().count);
  for (std::size_t i = 1; i < culprit.curve.size(); ++i)
    EXPECT_LT(culprit.curve[i - 1].events, culprit.curve[i].events);
  // Where the curve is flat, no event may be blamed.
  Past other = past;
  other.signature = "what no future does";
  EXPECT_EQ(search(other).jump, 0u);
}

// A future that is killed, or that a sanitizer ends, says nothing: it could count as one that passes.
TEST(Futures, ThatDoNotEndDoNotPass) {
  for (const bool killed : {false, true}) {
    Tampering tampering;
    tampering.replies = [killed, past = getpid()](ClientReply&) {
      if (getpid() == past) return;
      if (killed) (void)raise(SIGKILL);
      _exit(1);
    };
    const std::string its_end = "process | dead | the process died: exit status 1, at somewhere";
    const Futures futures =
        fork_at({{harsh_appends(1), {}, tampering.between()}, 0, its_end}, {100, {}}, 3, 2);
    EXPECT_EQ(futures.unended, killed ? 3u : 0u);
    EXPECT_EQ(futures.failed, killed ? 0u : 3u);
    EXPECT_EQ(futures.alike, futures.failed);
  }
}

}  // namespace
}  // namespace reel::harness
