#include "harness/replay/refinement.h"

#include <gtest/gtest.h>

namespace reel::harness {
namespace {

// Code that does what no rule of the protocol allows may get away with it for as long as nothing is lost by it.
TEST(Refinement, EveryStepOfARunIsAStepOfTheSpecification) {
  std::uint64_t steps = 0;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    options.setting = seed % 3 == 0 ? Setting::harsh : Setting::normal;
    Simulation simulation(options);
    const Refinement refinement(simulation);
    const RunReport report = simulation.run();
    EXPECT_FALSE(report.failure) << report.failure->text;
    ASSERT_FALSE(refinement.violation()) << "seed " << seed << ": " << refinement.violation()->sentence;
    steps += refinement.steps();
  }
  EXPECT_GT(steps, 10'000u);
}

}  // namespace
}  // namespace reel::harness
