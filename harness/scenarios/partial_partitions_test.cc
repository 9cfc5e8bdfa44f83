// A leader that a majority answers and that gets nothing done, while a healthy majority that it does not reach could.
#include "harness/scenarios/script.h"

namespace reel::testing {
namespace {

void cut_both_ways(Cluster& cluster, std::uint32_t one, std::uint32_t other) {
  cluster.cut(one, other);
  cluster.cut(other, one);
}

// It could keep the follower loyal with heartbeats, and never bring it the entry that it lacks.
TEST(Scenarios, ALeaderWithDamageMakesRoomForWhomItCannotReach) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .cache_bytes = 1024});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t leader = next_leader(cluster, client);
      const auto [behind, whole] = others_than(leader);
      cluster.cut_from_peers(behind);
      for (std::uint64_t i = 0; i < 30; ++i) commit(client, noise(i));
      ASSERT_GT(cluster.rot(leader, noise(5).substr(100, 20)), 0u);
      cluster.heal();
      cut_both_ways(cluster, leader, whole);
      commit(client, "behind it");
      EXPECT_EQ(times(client, noise(5)), 1u);
    });
  });
}

// The leader of five reaches two, and `breaks` is done to one of them.
void commit_beside(const std::function<void(Cluster&, std::uint32_t)>& breaks) {
  for_seeds([&](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .nodes = 5, .journal_writes = 16});
    expect_run(cluster, [&](Client& client) {
      commit(client, "first");
      const std::uint32_t leader = next_leader(cluster, client);
      breaks(cluster, cluster.follower(1));
      for (const std::uint32_t nth : {3u, 4u}) cut_both_ways(cluster, leader, cluster.follower(nth));
      for (std::uint64_t i = 0; i < 100 && !::testing::Test::HasFailure(); ++i) commit(client, noise(i));
      EXPECT_NE(cluster.leader(), leader);
    });
  });
}

// Heartbeats need no disk, so it could take that node for a part of its majority for ever.
TEST(Scenarios, ALeaderWhoseMajorityHasAHungDiskHandsOver) {
  commit_beside([](Cluster& cluster, std::uint32_t node) { cluster.hang_disk(node, io::seconds(1000)); });
}

// It could refuse every append for lack of space, though four nodes have some.
TEST(Scenarios, ALeaderWhoseMajorityHasAFullDiskHandsOver) {
  commit_beside([](Cluster& cluster, std::uint32_t node) { cluster.fill_disk(node); });
}

}  // namespace
}  // namespace reel::testing
