#include "harness/replay/shrink.h"

#include <gtest/gtest.h>

#include "harness/replay/recording.h"
#include "harness/replay/space_time.h"
#include "harness/simulation/tampering_for_tests.h"

namespace reel::harness {
namespace {

SimulationOptions seeded(std::uint64_t seed, Setting setting, Workload workload) {
  SimulationOptions options;
  options.seed = seed;
  options.setting = setting;
  options.workload = workload;
  options.cuts.storm = io::seconds(2);  // short runs: these tests make many of them
  return options;
}

// The first seed that fails, as a trial.
Trial failing(Tampering& tampering, SimulationOptions options) {
  for (options.seed = 1; options.seed <= 20; ++options.seed) {
    if (tampering.run(options).failure) break;
  }
  return {options, {}, tampering.between()};
}

// Everybody gives every vote: two leaders of one term, if two ask for it.
void give_every_vote(PeerMessage& message) {
  if (auto* reply = std::get_if<VoteReply>(&message.body)) reply->granted = true;
}

// Three nodes, no clients, and these faults. `sent` hears of each message, with the time of the world.
class Watched {
 public:
  Watched(const char* plan, std::function<void(const PeerMessage&, io::Duration)> sent)
      : trial_{seeded(1, Setting::normal, Workload::append)} {
    trial_.options.nodes = 3;
    trial_.options.wire = Wire::values;
    trial_.options.cuts.storm = io::seconds(6);
    trial_.options.cuts.plan = sim::FaultPlan::parse(plan).value();
    trial_.options.cuts.without = Simulation(trial_.options).clients();
    tampering_.messages = [this, sent = std::move(sent)](PeerMessage& message) {
      sent(message, tampering_.time());
    };
    trial_.between = tampering_.between();
  }
  Shrunk shrunk(std::uint64_t runs) const {
    return shrink(trial_, {.runs_max = runs, .seconds_max = 0, .jobs = 2, .progress = {}}).value();
  }

 private:
  Tampering tampering_;
  Trial trial_;
};

// The same bug told with other numbers would count as two, or two bugs as one.
TEST(Signature, IsTheComplaintWithoutItsNumbers) {
  const auto of = [](const char* oracle, const char* site, const char* text) {
    return signature_of({oracle, site, text});
  };
  EXPECT_EQ(of("election-safety", "election-safety", "nodes 1 and 3 lead term 7"),
            of("election-safety", "election-safety", "nodes 2 and 1 lead term 12"));
  EXPECT_NE(of("election-safety", "election-safety", "nodes 1 and 3 lead term 7"),
            of("leader-completeness", "leader-completeness", "nodes 1 and 3 lead term 7"));
  EXPECT_EQ(of("assertion", "a < b /one/x.cc", "assertion failed: a < b (/one/x.cc:10)"),
            of("assertion", "a < b /two/x.cc", "assertion failed: a < b (/two/x.cc:12)"));
  EXPECT_NE(of("assertion", "a < b /one/x.cc", "assertion failed: a < b (/one/x.cc:10)"),
            of("assertion", "a < c /one/x.cc", "assertion failed: a < c (/one/x.cc:10)"));
  EXPECT_EQ(of("liveness", "liveness", "the core did not answer; client 101 answered 3 of 7"),
            of("liveness", "liveness", "the core did not answer; node 1 is down"));
  EXPECT_EQ(of("strict-serializability", "strict-serializability", "G1c: T1 wrote 7"),
            of("strict-serializability", "strict-serializability", "G1c: T4 read 1, 2"));
  EXPECT_NE(of("strict-serializability", "strict-serializability", "G1c: T1 wrote 7"),
            of("strict-serializability", "strict-serializability", "G0: T1 wrote 7"));
}

// A trial that aborts or never ends would take the shrinker with it.
TEST(Trial, AProcessThatDiesOrHangsIsAnOutcome) {
  Trial trial{
      seeded(1, Setting::calm, Workload::append), {}, [](NodeId, io::Ports&) -> io::Ports& { std::abort(); }};
  const TrialOutcome died = run_trial(trial, {});
  EXPECT_EQ(died.end, TrialEnd::crashed);
  EXPECT_EQ(died.signal, SIGABRT);
  trial.between = {};
  TrialLimits limits;
  limits.events_max = 1000;
  EXPECT_EQ(run_trial(trial, limits).end, TrialEnd::unending);
  EXPECT_EQ(run_trial(trial, {}).end, TrialEnd::passed);
}

// A run in a child process could be another one than here.
TEST(Trial, TellsWhatTheRunDid) {
  const SimulationOptions options = seeded(4, Setting::harsh, Workload::mixed);
  const RunReport here = Simulation(options).run();
  const TrialOutcome there = run_trial({options, {}, {}}, {}, true);
  EXPECT_EQ(there.events, here.events);
  EXPECT_EQ(there.commits, here.commits);
  EXPECT_EQ(there.time_ns, here.simulated_ns);
  EXPECT_FALSE(there.draws.empty());
}

// The first of several that fail must not depend on which process is the fastest.
TEST(Trial, TheFirstOfSeveralIsTheFirstInTheirOrder) {
  Tampering tampering;
  tampering.messages = give_every_vote;
  const Trial bad = failing(tampering, seeded(1, Setting::harsh, Workload::append));
  const std::string signature = signature_of(run_trial(bad, {}).failure);
  Trial good = bad;
  good.between = {};
  const std::vector<Trial> trials{good, good, bad, good, bad};
  for (const std::uint32_t jobs : {1u, 2u, 4u}) {
    TrialLimits limits;
    limits.jobs = jobs;
    const auto found = first_with(signature, trials, limits);
    ASSERT_TRUE(found.has_value());
    EXPECT_EQ(found->index, 2u);
    EXPECT_TRUE(found->outcome.has(signature));
    EXPECT_FALSE(first_with("another", trials, limits).has_value());
  }
}

// A run that ends its process, or one whose step never ends, could be told from others only by a person; or what is left of it
// could end in another way.
TEST(Shrink, ShrinksWhatDiesAndWhatNeverEnds) {
  for (const bool dies : {true, false}) {
    Tampering tampering;
    tampering.messages = [dies](PeerMessage& message) {
      const auto* reply = std::get_if<VoteReply>(&message.body);
      if (reply == nullptr || !reply->granted || message.term < Term(3)) return;
      if (dies) std::abort();
      for (volatile bool forever = true; forever;) {
      }
    };
    Trial trial{seeded(1, Setting::harsh, Workload::append), {}, tampering.between()};
    TrialOutcome before;
    for (; trial.options.seed <= 20; ++trial.options.seed) {
      before = run_trial(trial, {}, true);
      if (before.end != TrialEnd::passed) break;
    }
    ASSERT_EQ(before.end, dies ? TrialEnd::crashed : TrialEnd::unending);
    EXPECT_GT(before.events, 0u);
    EXPECT_FALSE(before.draws.empty());
    ShrinkOptions options;
    options.runs_max = dies ? 150 : 40;  // a candidate that never ends takes its time
    options.seconds_max = 0;
    options.jobs = 2;
    const auto shrunk = shrink(trial, options);
    ASSERT_TRUE(shrunk.has_value()) << shrunk.error();
    EXPECT_EQ(shrunk->signature, signature_of(before.failure));
    EXPECT_EQ(shrunk->end.end, before.end);
    EXPECT_LE(shrunk->after.decisions, dies ? 30u : shrunk->before.decisions);
    // What is kept of it is enough to see the same end again, and to see when it is another one.
    const sim::Trace trace = trace_of_end(shrunk->trial, shrunk->end);
    EXPECT_TRUE(ends_its_process(trace));
    EXPECT_EQ(replay_end(trace, shrunk->trial.options).difference,
              "the run comes to its end");  // without the tampering
    const std::string text = draw_space_time(shrunk->trial, {}, shrunk->end.entries);
    EXPECT_NE(text.find("boots"), std::string::npos) << text;
  }
}

// What is left could fail in another way, be no smaller, or not be the run that was reported.
TEST(Shrink, KeepsTheFailureAndLittleElse) {
  Tampering tampering;
  tampering.messages = give_every_vote;
  const Trial trial = failing(tampering, seeded(1, Setting::harsh, Workload::append));
  ShrinkOptions options;
  options.runs_max = 200;
  options.seconds_max = 0;
  options.jobs = 2;
  const auto shrunk = shrink(trial, options);
  ASSERT_TRUE(shrunk.has_value()) << shrunk.error();
  EXPECT_EQ(shrunk->signature, signature_of(run_trial(trial, {}).failure));
  EXPECT_EQ(signature_of(shrunk->end.failure), shrunk->signature);
  EXPECT_GT(shrunk->before.decisions, 500u);
  EXPECT_LE(shrunk->after.decisions, 20u);
  EXPECT_LT(shrunk->after.events, shrunk->before.events);
  EXPECT_LE(shrunk->after.clients, shrunk->before.clients);
  // Told again from what a trace holds: options as text, and overrides.
  const auto told = SimulationOptions::from_map(shrunk->trial.options.to_map());
  ASSERT_TRUE(told.has_value());
  SimulationOptions same = *told;
  same.seed = shrunk->trial.options.seed;
  const RunReport report = Simulation(same, shrunk->trial.overrides, tampering.between()).run();
  ASSERT_TRUE(report.failure.has_value());
  EXPECT_EQ(report.failure->text, shrunk->end.failure.text);
  EXPECT_EQ(report.events, shrunk->after.events);
}

// What a client asked for before the request that matters could stay, for its choices are counted.
TEST(Shrink, LeavesLittleOfWhatClientsChoose) {
  Tampering tampering;
  tampering.replies = [](ClientReply& reply) {
    auto* result = std::get_if<AppendResult>(&reply);
    if (result == nullptr || result->refusals.empty()) return;
    Refusal& refusal = result->refusals.front();
    if (refusal.code == RefusalCode::conflict && refusal.lock > 0) ++refusal.id;
  };
  ShrinkOptions options;
  options.runs_max = 1500;
  options.seconds_max = 0;
  options.jobs = 2;
  const auto shrunk = shrink(failing(tampering, seeded(1, Setting::calm, Workload::locks)), options);
  ASSERT_TRUE(shrunk.has_value()) << shrunk.error();
  EXPECT_GT(shrunk->before.decisions, 500u);
  EXPECT_LE(shrunk->after.decisions, 5u);  // six stay unless stretches are cut out
}

// Whoever has no more patience would lose all that was gained.
TEST(Shrink, ThatIsInterruptedKeepsWhatItHas) {
  Tampering tampering;
  tampering.messages = give_every_vote;
  std::uint64_t runs = 0;
  ShrinkOptions options;
  options.seconds_max = 0;
  options.progress = [&runs](const ShrinkProgress& progress) { runs = progress.runs; };
  options.interrupted = [&runs] { return runs >= 20; };
  const auto shrunk = shrink(failing(tampering, seeded(1, Setting::harsh, Workload::append)), options);
  ASSERT_TRUE(shrunk.has_value()) << shrunk.error();
  EXPECT_FALSE(shrunk->complete);
  EXPECT_LT(shrunk->runs, 100u);
  EXPECT_LT(shrunk->after.decisions, shrunk->before.decisions);
}

// All that its clients choose while they wait for two minutes could stay; or what is left could be stuck by the cuts alone.
TEST(Shrink, LeavesLittleOfARunThatIsStuck) {
  Tampering tampering;
  tampering.replies = withhold_shares;
  SimulationOptions stuck = seeded(1, Setting::normal, Workload::groups);
  stuck.nodes = 1;
  ShrinkOptions options;
  options.runs_max = 60;
  options.seconds_max = 0;
  options.jobs = 2;
  const auto shrunk = shrink(failing(tampering, stuck), options);
  ASSERT_TRUE(shrunk.has_value()) << shrunk.error();
  EXPECT_TRUE(shrunk->signature.ends_with("the reader group is behind")) << shrunk->signature;
  EXPECT_LE(shrunk->after.decisions, 20u);
  EXPECT_FALSE(Simulation(shrunk->trial.options, shrunk->trial.overrides).run().failure.has_value());
}

// A candidate that is only slow could be taken for one that is stuck: here a lone node, which gives shares after half a minute.
TEST(Shrink, UndoesWhatIsOnlySlow) {
  Tampering tampering;
  bool alone = true;
  tampering.messages = [&](PeerMessage&) { alone = false; };
  tampering.replies = [&](ClientReply& reply) {
    if (tampering.time() < io::seconds(30) || !alone) withhold_shares(reply);
  };
  Trial trial{seeded(1, Setting::calm, Workload::groups)};
  trial.between = tampering.between();
  trial.options.cuts.requests = 3;
  trial.options.nodes = 1;
  ASSERT_EQ(run_trial(trial, {}).end, TrialEnd::passed);
  const TrialOutcome given_up = run_trial(trial, {.patience = io::seconds(4)});
  EXPECT_LT(given_up.time_ns, io::seconds(15).ns);
  trial.options.nodes = 3;
  const auto shrunk = shrink(trial, {.runs_max = 150, .seconds_max = 0, .jobs = 2, .progress = {}});
  ASSERT_TRUE(shrunk.has_value()) << shrunk.error();
  EXPECT_TRUE(given_up.has(shrunk->signature)) << given_up.failure.text;
  EXPECT_EQ(shrunk->after.nodes, 2u);
  EXPECT_GT(shrunk->after.time_ns, io::seconds(120).ns);
}

// Of a failure that needs a slow disk, each of its delays could stay.
TEST(Shrink, KeepsWhatIsSlowWithoutItsNoise) {
  bool first = true;
  const Watched watched("disk.latency id=1 start=0 end=6000000000 mean=200000000",
                        [&](const PeerMessage&, io::Duration time) {
                          REEL_CHECK(!std::exchange(first, false) || time < io::seconds(2));
                        });
  EXPECT_EQ(watched.shrunk(300).after.decisions, 2u);  // the program, and that its delays are steady
}

// Of a failure that needs most parcels lost, each of them could stay.
TEST(Shrink, MakesCertainWhatBefallsManyParcels) {
  int asked = 0;
  const Watched watched("net.drop id=1 start=0 end=6000000000 permille=950",
                        [&](const PeerMessage& message, io::Duration) {
                          REEL_CHECK(!std::holds_alternative<VoteRequest>(message.body) || ++asked < 25);
                        });
  EXPECT_EQ(watched.shrunk(500).after.decisions, 1u);
}

// Clients whose choices are all neutral could give up every request, or never end: no run would lose their choices then, and one
// that is stuck would seem to be so still without its bug.
TEST(Shrink, ClientsThatChooseNothingGetTheirWorkDone) {
  for (const Workload workload :
       {Workload::locks, Workload::bank, Workload::lists, Workload::views, Workload::append, Workload::feed,
        Workload::log, Workload::groups, Workload::machines, Workload::overload, Workload::backups}) {
    SimulationOptions options = seeded(1, Setting::normal, workload);
    options.cuts.neutral.set(static_cast<std::size_t>(sim::Choice::workload));
    options.cuts.plan.emplace();
    const RunReport report = Simulation(options).run();
    EXPECT_FALSE(report.failure.has_value()) << report.failure->text;
    EXPECT_FALSE(report.marks.contains("group.burned")) << name_of(workload);
    EXPECT_FALSE(report.marks.contains("submit.burned")) << name_of(workload);
  }
}

// With a budget in runs the result must not depend on the machine, or nobody gets the same minimum twice.
TEST(Shrink, DoesNotDependOnJobs) {
  Tampering tampering;
  tampering.replies = [](ClientReply& reply) {
    auto* result = std::get_if<AppendResult>(&reply);
    if (result != nullptr && !result->runs.empty() && result->runs.front().id.value >= 20)
      ++result->runs.front().id;
  };
  const Trial trial = failing(tampering, seeded(1, Setting::normal, Workload::append));
  ShrinkOptions options;
  options.runs_max = 30;
  options.seconds_max = 0;
  const auto alone = shrink(trial, options);
  options.jobs = 3;
  const auto together = shrink(trial, options);
  ASSERT_TRUE(alone.has_value() && together.has_value());
  EXPECT_EQ(alone->trial.options.to_map(), together->trial.options.to_map());
  EXPECT_EQ(alone->trial.overrides, together->trial.overrides);
  EXPECT_EQ(alone->runs, together->runs);
  EXPECT_LE(alone->runs, 31u);
}

// Shrinking what does not fail would end with an empty run and prove nothing.
TEST(Shrink, RefusesWhatDoesNotFail) {
  const auto shrunk = shrink({seeded(1, Setting::calm, Workload::append), {}, {}}, {});
  ASSERT_FALSE(shrunk.has_value());
  EXPECT_NE(shrunk.error().find("does not fail"), std::string::npos);
}

}  // namespace
}  // namespace reel::harness
