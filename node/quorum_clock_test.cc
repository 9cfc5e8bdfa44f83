#include "node/quorum_clock.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "io/ports/checksum.h"

namespace reel::node {
namespace {

constexpr std::int64_t kToday = 1'700'000'000'000'000'000;
constexpr std::int64_t kYear = io::seconds(365 * 86'400).ns;
constexpr std::int64_t kTolerance = QuorumClock::kTolerance.ns;
constexpr io::Instant kStart{5'000};

io::Now showing(std::int64_t wall_ns, io::Duration later = {}) { return {kStart + later, {wall_ns}, {}}; }

// Of a node that has heard these from its peers.
QuorumClock clock_among(std::size_t voters, const std::vector<std::int64_t>& told) {
  QuorumClock clock;
  for (std::size_t i = 0; i < told.size(); ++i) clock.hear(NodeId(2 + i), {told[i]}, kStart, voters);
  return clock;
}

TEST(QuorumClock, KeepsToTheLatestTimeThatAMajorityHasReached) {
  // A bound from the wrong neighbour lets one clock decide, in clusters of some size.
  for (std::uint64_t round = 0; round < 5'000; ++round) {
    const std::size_t voters = 1 + round % 7;
    std::vector<std::int64_t> clocks;
    for (std::size_t i = 0; i < voters; ++i) {
      const std::int64_t unit = io::keyed_hash(round, {i, 0}) % 2 == 0 ? kYear : kTolerance / 3;
      clocks.push_back(kToday + unit * (static_cast<std::int64_t>(io::keyed_hash(round, {i, 1}) % 9) - 4));
    }
    const std::int64_t own = clocks.front();
    const QuorumClock clock = clock_among(voters, {clocks.begin() + 1, clocks.end()});
    std::ranges::sort(clocks);
    const std::int64_t agreed = clocks[(voters - 1) / 2];
    ASSERT_EQ(clock.time(showing(own)).ns, std::clamp(own, agreed - kTolerance, agreed + kTolerance))
        << round;
    ASSERT_EQ(clock.ahead(showing(own)).ns, std::abs(own - agreed) > kTolerance ? own - agreed : 0) << round;
  }
}

TEST(QuorumClock, WhoIsNotHeardBearsNothingOut) {
  // A leader that one follower has elected could believe its own clock, which is a year ahead, for want of a third.
  EXPECT_EQ(clock_among(3, {kToday}).time(showing(kToday + kYear)).ns, kToday + kTolerance);
  EXPECT_EQ(clock_among(3, {kToday + kYear}).time(showing(kToday)).ns, kToday);
  EXPECT_EQ(clock_among(5, {kToday}).time(showing(kToday + kYear)).ns, kToday + kYear);  // it leads nothing
}

TEST(QuorumClock, ReadingsGoOnUntilThereAreNewOnes) {
  // The clock of a peer that is down could hold the time back; one that was put right could count as wrong for ever.
  const io::Duration hour = io::seconds(3600);
  QuorumClock clock = clock_among(3, {kToday, kToday - kYear});
  EXPECT_EQ(clock.time(showing(kToday + hour.ns, hour)).ns, kToday + hour.ns);
  clock.hear(NodeId(2), {kToday - kYear}, kStart, 3);
  EXPECT_EQ(clock.ahead(showing(kToday)).ns, kYear);
  clock.hear(NodeId(3), {kToday}, kStart, 3);
  EXPECT_EQ(clock.ahead(showing(kToday)).ns, 0);
}

TEST(QuorumClock, PeersThatTellNoTimeAgree) {
  // In the middle of an upgrade the time could stand still.
  EXPECT_EQ(clock_among(3, {0, kToday - kYear}).time(showing(kToday)).ns, kToday);
  EXPECT_EQ(clock_among(5, {0, kToday, kToday}).time(showing(kToday + kYear)).ns, kToday + kTolerance);
  EXPECT_EQ(clock_among(5, {0, kToday, kToday, kToday}).time(showing(1)).ns, kToday - kTolerance);
}

TEST(QuorumClock, WhateverAClockShowsCanBeTold) {
  // Peers hang up on a time that is impossible, and take 0 for none.
  for (const std::int64_t shown : {INT64_MIN, std::int64_t{0}, INT64_MAX}) {
    const io::WallTime told = QuorumClock::reading_of(showing(shown));
    EXPECT_TRUE(told.ns > 0 && told <= kWallMax) << shown;
  }
}

}  // namespace
}  // namespace reel::node
