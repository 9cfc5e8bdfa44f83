#include "node/late_appends.h"

#include <gtest/gtest.h>

namespace reel::node {
namespace {

constexpr io::Duration kElectionTimeout = io::milliseconds(300);

AppendRequest append_of(std::initializer_list<std::uint32_t> sizes) {
  AppendRequest append;
  for (const std::uint32_t size : sizes) append.entries.emplace_back().identity.size = size;
  return append;
}

// For how many election timeouts it stays with a leader that it has heard now, and hears no more.
std::int64_t timeouts_of_loyalty(LateAppends& late, io::Instant now) {
  late.heard_leader(now);
  std::int64_t timeouts = 0;
  while (timeouts < 1000 && late.waits(now + kElectionTimeout * timeouts, kElectionTimeout)) ++timeouts;
  return timeouts;
}

// Small ones come late on any network that holds messages back; a failover must not be slower for that.
TEST(LateAppends, OnlyLargeOnesCount) {
  EXPECT_FALSE(LateAppends::is_large(append_of({})));
  EXPECT_FALSE(LateAppends::is_large(append_of({2047})));
  EXPECT_TRUE(LateAppends::is_large(append_of({1024, 1024})));
}

// It could stay too short for a thin link; or grow, also by copies of one append, until a dead leader is never replaced.
TEST(LateAppends, LoyaltyDoublesWithEachTermUpToItsLimit) {
  LateAppends late;
  Term term;
  for (const std::int64_t timeouts : {0, 4, 8, 16, 32, 32}) {
    term = Term(term.value + 1);
    for (int copy = 0; copy < 2; ++copy) late.came_late(term, {}, kElectionTimeout);
    EXPECT_EQ(timeouts_of_loyalty(late, {}), timeouts) << "term " << term.value;
  }
}

// Its sender may have stepped down meanwhile, and the successor would lack this vote.
TEST(LateAppends, LoyaltyEndsWhenOneComesInTime) {
  LateAppends late;
  for (const Term term : {Term(1), Term(2)}) late.came_late(term, {}, kElectionTimeout);
  late.came_in_time();
  EXPECT_EQ(timeouts_of_loyalty(late, {}), 0);
}

// A link that was thin for a minute could slow down every failover from then on.
TEST(LateAppends, WhatWasLongAgoIsForgotten) {
  LateAppends late;
  for (const Term term : {Term(1), Term(2)}) late.came_late(term, {}, kElectionTimeout);
  const io::Instant later = io::Instant{} + kElectionTimeout * 100;
  EXPECT_EQ(timeouts_of_loyalty(late, later), 0);
  late.came_late(Term(3), later, kElectionTimeout);
  EXPECT_EQ(timeouts_of_loyalty(late, later), 0) << "it counts from one again";
}

}  // namespace
}  // namespace reel::node
