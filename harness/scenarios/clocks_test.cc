// Wall clocks that are wrong by a year.
#include "harness/scenarios/script.h"

namespace reel::testing {
namespace {

constexpr io::Duration kYear = io::seconds(365 * 86'400);
constexpr io::Duration kWeek = io::seconds(7 * 86'400);
constexpr std::uint64_t kMinuteNs = 60'000'000'000;

std::uint64_t time_of_an_append(Client& client) {
  const auto committed = client.append({.data = "now"});
  EXPECT_TRUE(committed.has_value()) << committed.error().text;
  return committed ? committed->time : 0;
}

TEST(Scenarios, AClockThatIsAheadEndsNoSessionAndStaysInNoLog) {
  // Commit times never fall: after one append by that clock the log's time would stand still for a year.
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      const std::uint64_t before = time_of_an_append(client);
      const std::uint32_t leader = cluster.leader();
      cluster.put_clock(leader, kYear);
      EXPECT_LT(time_of_an_append(client), before + kMinuteNs);
      EXPECT_EQ(cluster.seen("group.session_expired"), 0u);
      EXPECT_GT(cluster.clock_ahead(leader), kYear - io::seconds(1));
      for (const std::uint32_t other : others_than(leader)) EXPECT_EQ(cluster.clock_ahead(other).ns, 0);
    });
  });
}

TEST(Scenarios, AClockThatIsAheadDropsNoHistory) {
  // By that clock everything is older than the limit, and what is dropped on all nodes never comes back.
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "kept");
      ASSERT_TRUE(client.keep_for(kWeek));
      cluster.put_clock(cluster.leader(), kYear);
      client.sleep(io::seconds(10));
      EXPECT_EQ(cluster.seen("node.drops_history"), 0u);
      for (const std::uint32_t other : others_than(cluster.leader())) cluster.put_clock(other, kYear);
      wait_for(client, [&] { return cluster.seen("node.drops_history") > 0; });  // now it is true
    });
  });
}

TEST(Scenarios, AClockThatIsBehindMakesNothingLookOld) {
  // The first transaction after a quiet time would get the time of the last one, and an age limit would take it at once.
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      const std::uint64_t before = time_of_an_append(client);
      cluster.put_clock(cluster.leader(), io::Duration() - kYear);
      client.sleep(io::seconds(90));
      EXPECT_GT(time_of_an_append(client), before + kMinuteNs);
    });
  });
}

}  // namespace
}  // namespace reel::testing
