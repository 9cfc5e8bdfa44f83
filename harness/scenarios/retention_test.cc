// What is dropped has to go, also where no entry ever follows. fuzz/cluster_property_test.cc looks for more of these.
#include <gtest/gtest.h>

#include "harness/scenarios/script.h"

namespace reel::testing {
namespace {

constexpr std::uint32_t kQuietPartition = 1;

// The log has one transaction, and a new leader's entry behind it. A follower saves there and starts from that; it is returned.
std::uint32_t start_from_a_late_state(Cluster& cluster, Client& client) {
  client.sleep(io::seconds(5));  // leaders are spread
  EXPECT_TRUE(client.append({.data = noise(1)}, kQuietPartition).has_value());
  const std::uint32_t node = cluster.leader(kQuietPartition);
  const std::uint32_t next = others_than(node)[others_than(node)[0] == cluster.leader() ? 1 : 0];
  EXPECT_TRUE(client.transfer(next, kQuietPartition));
  client.sleep(io::seconds(1));
  cluster.save(node);
  client.sleep(io::seconds(1));
  cluster.crash(node);
  cluster.restart(node);
  client.sleep(io::seconds(1));
  return node;
}

void expect_nothing_kept(Cluster& cluster, Client& client, std::uint32_t node) {
  client.sleep(io::seconds(15));
  EXPECT_EQ(cluster.first_kept(node, kQuietPartition), 1u) << cluster.inspect(node);
  EXPECT_FALSE(cluster.logs_the_last_transaction(node, kQuietPartition)) << cluster.inspect(node);
}

// The follower waited for an entry behind its only segment. The leader's ended earlier, so it appended none.
TEST(Scenarios, AFollowerDropsHistoryThoughNoEntryFollowsItsState) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .partitions = 2});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t node = start_from_a_late_state(cluster, client);
      ASSERT_TRUE(client.drop_before(1, kQuietPartition));
      expect_nothing_kept(cluster, client, node);
    });
  });
}

// With each time between some rot and an order to drop history.
void for_leads(const std::function<void(Cluster&, io::Duration)>& scenario) {
  for (int lead_ms = 0; lead_ms < 200 && !::testing::Test::HasFailure(); lead_ms += 20) {
    SCOPED_TRACE("rot " + std::to_string(lead_ms) + " ms before the order");
    Cluster cluster({.partitions = 2, .segment_bytes = 8192});
    scenario(cluster, io::milliseconds(lead_ms));
  }
}

// Only that segment had told where the dropped transactions lie in the log. The mark has to rise when the log's copy is repaired, and
// the segment is not mended yet.
TEST(Scenarios, TheLogLetsGoOfWhatADamagedSegmentHeld) {
  std::uint64_t removed = 0;
  for_leads([&](Cluster& cluster, io::Duration lead) {
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t node = start_from_a_late_state(cluster, client);
      ASSERT_GT(cluster.rot(node, noise(1)), 0u);
      client.sleep(lead);
      ASSERT_TRUE(client.drop_before(1, kQuietPartition));
      expect_nothing_kept(cluster, client, node);
    });
    removed += cluster.seen("group.dropped_damage_goes");
  });
  EXPECT_GT(removed, 0u);
}

// Likewise, when the state that the node had started from has gone as damaged, too.
TEST(Scenarios, TheLogLetsGoOfWhatADamagedStateHeld) {
  for_leads([&](Cluster& cluster, io::Duration lead) {
    expect_run(cluster, [&](Client& client) {
      client.sleep(io::seconds(5));
      save_everywhere(cluster, client);
      const std::uint32_t node = start_from_a_late_state(cluster, client);
      ASSERT_GT(cluster.rot_snapshots(node, false, 1), 0u);
      wait_for(client, [&] { return cluster.seen("group.damaged_snapshot_goes") > 0; });
      ASSERT_GT(cluster.rot(node, noise(1)), 0u);
      client.sleep(lead);
      ASSERT_TRUE(client.drop_before(1, kQuietPartition));
      expect_nothing_kept(cluster, client, node);
    });
  });
}

// A segment goes only when another one follows it. That one had gone as damaged, and the log had nothing more to pack.
TEST(Scenarios, ASegmentIsDroppedThoughItsSuccessorWasDamaged) {
  for_leads([&](Cluster& cluster, io::Duration lead) {
    expect_run(cluster, [&](Client& client) {
      client.sleep(io::seconds(5));
      ASSERT_TRUE(client.append({.data = noise(1)}, kQuietPartition).has_value());
      save_everywhere(cluster, client);
      ASSERT_TRUE(client.transfer(cluster.follower(1, kQuietPartition), kQuietPartition));
      save_everywhere(cluster, client);
      for (const std::uint32_t node : {1, 2}) ASSERT_GT(cluster.rot_segments(node, true, 1), 0u);
      client.sleep(lead);
      ASSERT_TRUE(client.drop_before(1, kQuietPartition));
      for (const std::uint32_t node : {1, 2}) expect_nothing_kept(cluster, client, node);
    });
  });
}

}  // namespace
}  // namespace reel::testing
