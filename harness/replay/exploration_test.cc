#include "harness/replay/exploration.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include "harness/replay/lines_for_tests.h"

namespace reel::harness {
namespace {

// Node 1 campaigns on a disk that takes its time; then its vote is durable, and it asks the others.
Counterexample a_campaign() {
  Counterexample counterexample;
  for (const char* act : {"campaign 1", "durable-state 1"})
    counterexample.acts.push_back(explorer::parse_act(act).value());
  return counterexample;
}

// What is kept of a counterexample could be less than it takes to play it.
TEST(Counterexample, IsTheSameAfterItWasATrace) {
  const sim::Trace trace = trace_of(a_campaign());
  const PlayedCounterexample played = play(counterexample_of(trace).value());
  EXPECT_EQ(played.chain, trace.chain);
  EXPECT_EQ(played.steps.size(), 2u);
}

// What a node remembers could be shown for what is on its disk: the difference is what most counterexamples are about.
TEST(Counterexample, ShowsMemoryDiskAndLinksAfterEachStep) {
  const auto state = [](std::uint64_t steps, const char* node) {
    return inspect(a_campaign(), steps, node).value_or("none");
  };
  EXPECT_NE(state(1, "node1").find("candidate t1, voted for 1"), std::string::npos) << state(1, "node1");
  EXPECT_NE(state(1, "node1").find("disk: t0, voted for nobody"), std::string::npos);
  EXPECT_NE(state(2, "node1").find("disk: t1, voted for 1"), std::string::npos);
  EXPECT_EQ(state(0, "node2").find("under way"), std::string::npos);
  EXPECT_NE(state(2, "node2").find("under way from 1: vote? t1"), std::string::npos) << state(2, "node2");
  EXPECT_EQ(state(9, ""), state(2, "1") + state(2, "2") + state(2, "3"));
  EXPECT_EQ(state(1, "node4"), "none");
}

// Beyond either end, and at a time, of which there is none, stepping could die.
TEST(Counterexample, IsSteppedThroughBothWays) {
  const std::string commands = "b\nn 9\ng 1s\nb\ni node1\n";
  int ends[2];
  ASSERT_EQ(pipe(ends), 0);
  ASSERT_EQ(write(ends[1], commands.data(), commands.size()), static_cast<ssize_t>(commands.size()));
  close(ends[1]);
  testing::internal::CaptureStdout();
  step_through(a_campaign(), ends[0]);
  const std::string said = testing::internal::GetCapturedStdout();
  close(ends[0]);
  const std::vector<std::string> lines = lines_of(said);
  ASSERT_GT(lines.size(), 5u) << said;
  EXPECT_EQ(lines[1], "step 0: nothing has happened");
  EXPECT_TRUE(lines[2].starts_with("step 2: node 1 its oldest")) << said;
  EXPECT_EQ(lines[3], kCounterexamplesHaveNoTime);
  EXPECT_TRUE(lines[4].starts_with("step 1: node 1 hears of no leader")) << said;
  EXPECT_TRUE(said.ends_with(inspect(a_campaign(), 1, "node1").value_or("none")));
}

}  // namespace
}  // namespace reel::harness
