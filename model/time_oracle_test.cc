#include "model/time_oracle.h"

#include <gtest/gtest.h>

namespace reel::model {
namespace {

constexpr std::uint64_t kToday = 1'700'000'000'000'000'000;
constexpr std::uint64_t kHour = io::seconds(3600).ns;
constexpr GroupId kGroup{1};

class Times : public testing::Test {
 protected:
  Times() {
    for (const std::uint64_t node : {1, 2, 3}) shows(node, kToday);
  }
  void shows(std::uint64_t node, std::uint64_t wall) {
    oracle.read_clocks(NodeId(node), {{}, {static_cast<std::int64_t>(wall)}, {}});
  }
  bool accepts(std::uint64_t time, std::uint64_t term = 1) const {
    return !oracle.committed(kGroup, Term(term), time);
  }
  bool lets_go(std::uint64_t next, std::uint64_t last_time) const {
    return !oracle.dropped(kGroup, TxnId(next), last_time);
  }

  TimeOracle oracle{{NodeId(1), NodeId(2), NodeId(3)}};
};

TEST_F(Times, ALateOneNeedsAMajority) {
  // One clock could excuse it, or two could not.
  shows(1, kToday + kHour);
  EXPECT_TRUE(accepts(kToday));
  EXPECT_FALSE(accepts(kToday + kHour));
  shows(3, kToday + 2 * kHour);
  EXPECT_TRUE(accepts(kToday + kHour));
  EXPECT_FALSE(accepts(kToday + 2 * kHour));
  oracle.excuse_times();
  EXPECT_TRUE(accepts(kToday + 2 * kHour));
}

TEST_F(Times, AnEarlyOneIsJudgedByWhomItsLeaderHadHeard) {
  // A leader could be blamed for not going by clocks that it cannot know in this life.
  shows(1, kToday - kHour);
  for (const std::uint64_t peer : {2, 3}) oracle.heard(NodeId(1), NodeId(peer));
  oracle.elected(NodeId(1), kGroup, Term(1));
  oracle.crashed(NodeId(1));
  oracle.heard(NodeId(1), NodeId(2));
  oracle.elected(NodeId(1), kGroup, Term(2));
  EXPECT_FALSE(accepts(kToday - kHour, 1));
  EXPECT_TRUE(accepts(kToday - kHour, 2));
  EXPECT_FALSE(accepts(kToday - 2 * kHour, 2));
}

TEST_F(Times, HistoryGoesOnlyByALimit) {
  // Any limit, of any partition, could excuse anything.
  EXPECT_FALSE(lets_go(5, kToday - 2 * kHour));
  oracle.limited(GroupId(2), {1, {}});
  oracle.limited(kGroup, {0, {}, false, TxnId(3)});
  oracle.limited(GroupId(), {0, io::seconds(3600)});
  shows(1, kToday + 9 * kHour);
  EXPECT_TRUE(lets_go(3, kToday));
  EXPECT_FALSE(lets_go(4, kToday));
  EXPECT_TRUE(lets_go(4, kToday - 2 * kHour));
  oracle.limited(kGroup, {1, {}});
  oracle.limited(kGroup, {});  // a mark may be on its way
  EXPECT_TRUE(lets_go(4, kToday));
}

}  // namespace
}  // namespace reel::model
