#include "node/mending_tries.h"

#include <gtest/gtest.h>

namespace reel::node {
namespace {

constexpr io::Instant kLater = io::Instant{} + io::seconds(1);

// Of the segment with entries 11 to 20, on a disk that refuses all of them.
int tries_until_it_may_go(MendingTries& tries) {
  int count = 0;
  for (; tries.tried_to() < Index(20) && count < 100; ++count) {
    tries.begin(Index(20));
    tries.refused(Index(11), kLater);
  }
  return count;
}

// One error could use up all tries at once; or what nobody has could be asked for again.
TEST(MendingTries, ARefusedTryIsRepeatedAfterAPauseAndNoEarlierOne) {
  MendingTries tries;
  tries.begin(Index(10));
  tries.begin(Index(20));
  EXPECT_FALSE(tries.pauses(io::Instant{}));
  tries.refused(Index(11), kLater);
  EXPECT_EQ(tries.tried_to(), Index(10));
  EXPECT_TRUE(tries.pauses(io::Instant{}));
  EXPECT_FALSE(tries.pauses(kLater));
}

// A node that is behind could stay out of the quorum for good.
TEST(MendingTries, ADiskThatTakesStatesAndNoSegmentsDoesNotHoldALogForEver) {
  MendingTries tries;
  EXPECT_EQ(tries_until_it_may_go(tries), 3);
  tries.disk_took_a_file();
  EXPECT_EQ(tries_until_it_may_go(tries), 3);
  tries.disk_took_a_file();
  EXPECT_EQ(tries_until_it_may_go(tries), 0);
}

// Every catch-up could be done twice.
TEST(MendingTries, WhatNobodyHadIsNotTriedAgainBecauseTheDiskWorks) {
  MendingTries tries;
  tries.begin(Index(20));
  tries.disk_took_a_file();
  EXPECT_EQ(tries.tried_to(), Index(20));
}

// A node that has run for long could have no patience left.
TEST(MendingTries, RefusalsAreCountedAnewWhenTheLogHasGone) {
  MendingTries tries;
  for (int i = 0; i < 2; ++i) {
    tries.begin(Index(10));
    tries.refused(Index(1), kLater);
  }
  tries.log_went();
  EXPECT_EQ(tries_until_it_may_go(tries), 3);
}

}  // namespace
}  // namespace reel::node
