#include "harness/campaign/search.h"

#include <gtest/gtest.h>

namespace reel::harness {
namespace {

using SeedAndRespin = std::pair<std::uint64_t, std::uint64_t>;

// A search that knows twenty seeds, which are alike.
class Novelty : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kEvents = 20'000;

  Novelty() {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) learn({seed, 0});
  }
  void learn(SeedAndRespin which, const std::string& mark = "usual", std::uint64_t events = kEvents,
             std::uint64_t fresh = 0) {
    RunRecord run;
    std::tie(run.seed, run.respin) = which;
    run.events = events;
    run.marks = {"always", mark};
    search_.learn(run, fresh);
  }
  // When it is not the turn of a new seed anyway.
  std::optional<SeedAndRespin> next() { return search_.next(1); }

  NoveltySearch search_;
};

// Could half of a campaign go to old shapes that promise no more than a new one?
TEST_F(Novelty, ShapesThatAreAlikeAreNotTriedAgain) { EXPECT_EQ(next(), std::nullopt); }

// The largest clusters meet most situations, and had got most of the runs, whatever they reached of the code.
TEST_F(Novelty, ARareMarkComesBeforeManySituations) {
  for (std::uint64_t seed = 21; seed <= 80; ++seed) learn({seed, 0}, "usual", kEvents, 100);
  learn({81, 0}, "usual", kEvents, 180);
  learn({82, 0}, "rare");
  EXPECT_EQ(next(), SeedAndRespin(82, 1));
  EXPECT_EQ(next(), SeedAndRespin(81, 1));
}

// Could the longest runs, which reach most, take most of the time?
TEST_F(Novelty, OfTwoThatReachAsMuchTheShorterComesFirst) {
  learn({21, 0}, "rare", 3 * kEvents);
  learn({22, 0}, "other");
  EXPECT_EQ(next(), SeedAndRespin(22, 1));
}

// Could two workers get the same run?
TEST_F(Novelty, AShapeHasOneRunAtATime) {
  learn({21, 0}, "rare");
  EXPECT_EQ(next(), SeedAndRespin(21, 1));
  EXPECT_EQ(next(), std::nullopt);
  learn({21, 1}, "rare");
  EXPECT_EQ(next(), SeedAndRespin(21, 2));
}

// Could a shape stay for ever, because it was lucky once, or because no other has its mark?
TEST_F(Novelty, EveryShapeIsLeftInTheEnd) {
  for (const std::uint64_t seed : {21u, 22u}) {
    const std::string own = "of " + std::to_string(seed);
    learn({seed, 0}, own);
    int runs = 0;
    for (auto again = next(); again && runs < 100; again = next(), ++runs)
      learn(*again, seed == 21 ? own : "usual");
    EXPECT_GT(runs, 1) << seed;
    EXPECT_LT(runs, 20) << seed;
  }
}

// Could a campaign of a night keep every shape, or lose its best one?
TEST_F(Novelty, OnlyTheBestShapesAreKept) {
  learn({21, 0}, "rare");
  for (std::uint64_t seed = 22; seed < 8 * NoveltySearch::kShapesKept; ++seed) {
    learn({seed, 0});
    ASSERT_LT(search_.shapes(), 2 * NoveltySearch::kShapesKept);
  }
  EXPECT_EQ(next(), SeedAndRespin(21, 1));
}

}  // namespace
}  // namespace reel::harness
