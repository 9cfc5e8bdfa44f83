#include "node/partial_partition.h"

#include <gtest/gtest.h>

namespace reel::node {
namespace {

constexpr io::Duration kTimeout = io::milliseconds(500);

// It could stay too short for slower nodes; or grow until the only one that can win is hours late.
TEST(CampaignBackoff, DoublesUpToItsLimit) {
  CampaignBackoff backoff;
  io::Instant now{};
  EXPECT_FALSE(backoff.waits(now));
  for (const std::int64_t ms : {500, 1000, 2000, 4000, 6000, 6000}) {
    backoff.gave_up(now, kTimeout);
    now = now + io::milliseconds(ms);
    EXPECT_TRUE(backoff.waits(now - io::nanoseconds(1))) << ms;
    EXPECT_FALSE(backoff.waits(now)) << ms;
  }
}

int looks_until_over(StallPatience& patience) {
  int looks = 0;
  for (; !patience.is_over() && looks < 10'000; ++looks) patience.look(true, true);
  patience.made_room();
  return looks;
}

// With a dead node and a partition that is lost, the lead would go to and fro every few seconds.
TEST(StallPatience, GrowsUntilTheStallEnds) {
  StallPatience patience;
  for (const int looks : {8, 16, 32, 64, 128, 256, 512, 1024, 1024}) {
    patience.look(true, false);  // a new leader misses nobody yet
    EXPECT_EQ(looks_until_over(patience), looks);
  }
  patience.look(false, true);
  EXPECT_EQ(looks_until_over(patience), 8);
}

// Ordinary elections could add up to a stall.
TEST(StallPatience, CountsOnlyLooksInARow) {
  StallPatience patience;
  for (int i = 1; i < 100; ++i) {
    patience.look(i % 16 != 0, i % 16 != 8);
    ASSERT_FALSE(patience.is_over()) << i;
  }
}

}  // namespace
}  // namespace reel::node
