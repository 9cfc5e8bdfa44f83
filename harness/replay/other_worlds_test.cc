#include "harness/replay/other_worlds.h"

#include <gtest/gtest.h>

#include <set>

#include "io/ports/assert.h"

namespace reel::harness {
namespace {

Trial trial_with(const char* plan) {
  Trial trial;
  trial.options.cuts.plan = sim::FaultPlan::parse(plan).value();
  return trial;
}

constexpr const char* kTwoPrograms =
    "node.crash id=1 start=400000000 end=2000000000 mean=900000000\n"
    "net.isolate id=2 start=900000000 end=1000000000 targets=2\n";

// Of 400 worlds.
int far_ones(OtherWorlds& worlds, const Trial& candidate, bool far_fail) {
  int far = 0;
  for (int i = 0; i < 400; ++i) {
    const Trial tried = worlds.next(candidate);
    const bool is_far = tried.options.cuts.respin != 0;
    worlds.learn(candidate, tried, is_far == far_fail);
    far += is_far ? 1 : 0;
  }
  return far;
}

// The budget of a rare failure could go to worlds that never show it, or that of a common one to worlds that change little.
TEST(OtherWorlds, AreFarWhereFarOnesFail) {
  const Trial candidate = trial_with(kTwoPrograms);
  OtherWorlds common, rare;
  EXPECT_GT(far_ones(common, candidate, true), 260);
  EXPECT_FALSE(common.is_rare());
  (void)far_ones(rare, candidate, false);
  EXPECT_TRUE(rare.is_rare());
  EXPECT_LT(far_ones(rare, candidate, false), 80);
  EXPECT_EQ(far_ones(rare, trial_with(""), false), 400) << "nothing is there to be shifted";
}

// A near world could tell another story, or be one that was tried already.
TEST(OtherWorlds, NearOnesOnlyShiftProgramsALittle) {
  const Trial candidate = trial_with(kTwoPrograms);
  OtherWorlds worlds;
  std::set<std::map<std::string, std::string>> seen{candidate.options.to_map()};
  for (int i = 0; i < 200; ++i) {
    Trial tried = worlds.next(candidate);
    EXPECT_TRUE(seen.insert(tried.options.to_map()).second);
    for (sim::FaultProgram& program : tried.options.cuts.plan->programs) {
      const io::Duration shift = program.start - candidate.options.cuts.plan->programs[program.id - 1].start;
      EXPECT_LT(std::abs(shift.ns), io::milliseconds(100).ns);
      program.start = program.start - shift;
      program.end = program.end - shift;
    }
    EXPECT_EQ(tried.options.cuts.plan, candidate.options.cuts.plan);
  }
}

// A counterexample that only misses its moment could pass for mended; or another failure could pass for it.
TEST(OtherWorlds, BringBackAFailureThatHasMoved) {
  Trial trial = trial_with("node.crash id=1 start=400000000 end=900000000 mean=100000000\n");
  trial.options.nodes = 3;
  trial.options.setting = Setting::calm;
  trial.options.cuts.storm = io::seconds(1);
  trial.options.cuts.requests = 1;
  // Its bug: a boot at another time than in its own world.
  std::set<io::Instant> boots;
  const auto learn = [&boots](NodeId, io::Ports& ports) -> io::Ports& {
    boots.insert(ports.clock.now().monotonic);
    return ports;
  };
  ASSERT_FALSE(Simulation(trial.options, {}, learn).run().failure.has_value());
  trial.between = [&boots](NodeId, io::Ports& ports) -> io::Ports& {
    REEL_CHECK(boots.contains(ports.clock.now().monotonic));
    return ports;
  };
  std::uint64_t tried = 0;
  const auto search = [&tried](const Trial& from, const std::string& signature, std::uint64_t worlds) {
    return first_failing_world(from, signature, worlds, {}, [&tried](std::uint64_t done) { tried = done; });
  };
  EXPECT_FALSE(search(trial, "", 0).has_value());
  const std::optional<Trial> moved = search(trial, "", 20);
  ASSERT_TRUE(moved.has_value());
  EXPECT_TRUE(search(*moved, signature_of(run_trial(*moved, {}).failure), 0).has_value());
  EXPECT_FALSE(search(trial, "another", 20).has_value());
  EXPECT_EQ(tried, 20u);
}

}  // namespace
}  // namespace reel::harness
