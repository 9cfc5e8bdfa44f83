// Gathering: who is waited for, and for how long.
#include "node/gathering.h"

#include <gtest/gtest.h>

namespace reel::node {
namespace {

constexpr io::Duration kTook = io::microseconds(800);

io::Instant at(std::int64_t us) { return io::Instant{1'000'000'000} + io::microseconds(us); }
std::vector<SessionId> sessions(std::uint64_t count) {
  std::vector<SessionId> all;
  for (std::uint64_t i = count; i > 0; --i) all.push_back({0, i});
  return all;
}

// Sixty-four clients on as many connections need longer to ask again than an entry takes. Half of them would go into the next entry
// while the others are on their way, and that would never change.
TEST(Gathering, WaitsForAllWhoAskAtOnce) {
  Gathering gathering;
  gathering.begin(at(0), kTook, 0, 64, sessions(64));
  for (std::uint64_t i = 1; i <= 64; ++i) {
    const io::Instant now = at(static_cast<std::int64_t>(i) * 30);
    gathering.look(now);
    EXPECT_TRUE(gathering.waits(i - 1)) << i;
    gathering.on_call({0, i}, now);
  }
  EXPECT_FALSE(gathering.waits(64));
}

// Sending sixty-four answers takes longer than half an entry. A leader that gave up meanwhile would propose the first call alone.
TEST(Gathering, OutlastsTheSendingOfTheAnswers) {
  Gathering gathering;
  gathering.begin(at(0), kTook, 0, 64, sessions(64));
  gathering.look(at(1000));
  gathering.on_call({0, 1}, at(1000));
  EXPECT_TRUE(gathering.waits(1));
}

// Those who did not ask again may have nothing to say: the others must not wait for them.
TEST(Gathering, EndsSoonWhenNobodyComes) {
  Gathering gathering;
  gathering.begin(at(0), kTook, 3, 10, sessions(10));
  gathering.look(at(599));
  EXPECT_TRUE(gathering.waits(3));
  gathering.look(at(600));
  EXPECT_FALSE(gathering.waits(3));
  EXPECT_EQ(gathering.until(), io::kNever);
}

// Calls that come anyway never end. If each made the leader wait for the next one, every call would take as long as a leader may
// wait at all.
TEST(Gathering, OthersAreWaitedForNoLongerThanTheEntryTook) {
  Gathering gathering;
  gathering.begin(at(0), kTook, 0, 1000, {});
  for (std::int64_t us = 100; us <= 800; us += 100) {
    gathering.on_call({7, static_cast<std::uint64_t>(us)}, at(us));
    EXPECT_LE(gathering.until(), at(800));
  }
  gathering.look(at(800));
  EXPECT_FALSE(gathering.waits(8));
}

// However many clients there are, the first of them waits for an answer.
TEST(Gathering, EndsWhileTheyStillCome) {
  Gathering gathering;
  gathering.begin(at(0), kTook, 0, 10'000, sessions(10'000));
  std::int64_t us = 0;
  for (std::uint64_t i = 1; gathering.until() != io::kNever; ++i, us += 30) {
    ASSERT_LE(us, 5000);
    gathering.on_call({0, i}, at(us));
    gathering.look(at(us));
  }
  EXPECT_GE(us, 3000);
}

}  // namespace
}  // namespace reel::node
