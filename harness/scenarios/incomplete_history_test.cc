// A node catches up while nobody can bring all of history: what it keeps of its own log, and what it says of what it lacks.
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "harness/scenarios/script.h"
#include "node/message.h"

namespace reel::testing {
namespace {

// Rot strikes anywhere in a sector. This has sectors to itself: the same transaction is hit on every node, and no other one.
constexpr std::size_t kFrailBytes = 12'000;
std::string frail(std::uint64_t id) { return noise(id, kFrailBytes); }
void rot_frail(Cluster& cluster, std::uint32_t node, std::uint64_t id) {
  ASSERT_GT(cluster.rot(node, frail(id).substr(kFrailBytes / 2, 20)), 0u);
}

void lose_first_block(Cluster& cluster, std::uint32_t node) {
  ASSERT_GT(cluster.mistake(node, noise(0).substr(100, 20), DiskMistake::lost_write), 0u);
}

void expect_noise(Client& client, std::uint64_t from, std::uint64_t end,
                  const std::set<std::uint64_t>& frail_ones = {}) {
  for (std::uint64_t id = from; id < end; ++id) {
    const auto kept = client.read(id, 0, kSoon);
    ASSERT_TRUE(kept && !kept->empty()) << "transaction " << id << " is lost";
    EXPECT_TRUE(kept->front().data == (frail_ones.contains(id) ? frail(id) : noise(id))) << id;
  }
}

// A follower misses 200 transactions, of which one rots on both other nodes before it is back. Who it is; its disk is
// left full, so that no segment of its own follows.
std::uint32_t catch_up_without(Cluster& cluster, Client& client, std::uint64_t lost) {
  (void)next_leader(cluster, client);
  const std::uint32_t late = cluster.follower(1);
  cluster.crash(late);
  for (std::uint64_t i = 0; i < 200; ++i) commit(client, i == lost ? frail(i) : noise(i));
  for (const std::uint32_t other : others_than(late)) rot_frail(cluster, other, lost);
  cluster.restart(late);
  wait_for(client, [&] { return cluster.log_begins(late) > 1; }, io::microseconds(100));
  cluster.fill_disk(late);
  wait_for(client, [&] { return cluster.applied(late) == 200; });
  EXPECT_EQ(cluster.damaged(late), 1u) << "its history ends before its log begins";
  return late;
}

// Of five nodes and 200 transactions: 4 and 5 have caught up from 1, which lacks its first block. 2 and 3 have that, and are down.
void leave_two_without_a_beginning(Cluster& cluster, Client& client) {
  for (const std::uint32_t each : {4, 5}) cluster.crash(each);
  for (std::uint64_t i = 0; i < 120; ++i) commit(client, noise(i));
  for (const std::uint32_t each : {1, 2, 3}) cluster.crash(each);
  lose_first_block(cluster, 1);
  for (const std::uint32_t each : {1, 4, 5}) cluster.restart(each);
  wait_for(client, [&] { return cluster.applied(4) > 0 && cluster.applied(5) > 0; });
  for (std::uint64_t i = 120; i < 200; ++i) commit(client, noise(i));
}

// A node that was behind took the state alone, since the leader's history was damaged, and gave up its log: the last copy of that.
TEST(Scenarios, WhoCatchesUpKeepsWhatOnlyItsLogHas) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192, .cache_bytes = 1});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t leader = next_leader(cluster, client);
      const std::uint32_t behind = cluster.follower(1), gone = cluster.follower(2);
      for (std::uint64_t i = 0; i < 10; ++i) commit(client, noise(i));
      expect_agreement(cluster, client, 3);
      cluster.crash(behind);  // and forgets that they are committed
      for (std::uint64_t i = 10; i < 200; ++i) commit(client, noise(i));
      cluster.crash(gone);
      lose_first_block(cluster, leader);
      wait_for(client, [&] { return cluster.seen("group.mending_failed") > 0; });
      cluster.restart(behind);
      commit(client, "two are a quorum");
      cluster.crash(leader);
      expect_noise(client, 0, 10);
    });
  });
}

// Two nodes lead by turns, until their next snapshots name the end of no term before. The second one leads again then.
void let_terms_pass(Cluster& cluster, Client& client, std::uint32_t first, std::uint32_t second) {
  for (std::uint32_t i = 0; i < kTermEndsMax; i += 2) {
    for (const std::uint32_t next : {first, second}) {
      ASSERT_TRUE(client.transfer(next));
      wait_for(client, [&] { return cluster.leader() == next; });
      (void)client.high_water();  // its term has an entry
    }
  }
}

// A restart forgets what is committed, and a snapshot of a later term does not say it again: the last copy went all the same.
TEST(Scenarios, HistoryBehindTheDamageTellsWhatIsCommitted) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t first = next_leader(cluster, client);
      const std::uint32_t behind = cluster.follower(1), second = cluster.follower(2);
      cluster.fill_disk(behind);
      for (std::uint64_t i = 0; i < 10; ++i) commit(client, i == 5 ? frail(i) : noise(i));
      expect_agreement(cluster, client, 3);
      cluster.crash(behind);
      cluster.fill_disk(behind, false);
      for (std::uint64_t i = 10; i < 100; ++i) commit(client, noise(i));
      ASSERT_TRUE(client.transfer(second));
      (void)next_leader(cluster, client, first);
      let_terms_pass(cluster, client, first, second);
      for (std::uint64_t i = 100; i < 200; ++i) commit(client, noise(i));
      for (const std::uint32_t each : {first, second}) cluster.crash(each);
      rot_frail(cluster, second, 5);
      for (const std::uint32_t each : {second, behind}) cluster.restart(each);
      wait_for(client, [&] { return cluster.applied(behind) == 200; });
      cluster.crash(second);
      expect_noise(client, 0, 10, {5});
    });
  });
}

// The term ended right behind the damage, and the search leapt into the next one: the last copy went all the same.
TEST(Scenarios, TheFirstBlockBehindTheDamageTellsWhatIsCommitted) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t first = next_leader(cluster, client);
      const std::uint32_t behind = cluster.follower(1), second = cluster.follower(2);
      const std::set<std::uint64_t> rotten{1, 2, 3, 4, 5, 6, 7, 8, 9};
      cluster.fill_disk(behind);
      for (std::uint64_t i = 0; i < 10; ++i) commit(client, frail(i));
      expect_agreement(cluster, client, 3);
      cluster.crash(behind);
      cluster.fill_disk(behind, false);
      ASSERT_TRUE(client.transfer(second));
      (void)next_leader(cluster, client, first);
      for (std::uint64_t i = 10; i < 20; ++i) commit(client, frail(i));
      let_terms_pass(cluster, client, first, second);
      for (std::uint64_t i = 20; i < 30; ++i) commit(client, frail(i));
      client.sleep(io::seconds(1));
      for (const std::uint32_t each : {first, second}) cluster.crash(each);
      for (const std::uint64_t id : rotten) rot_frail(cluster, second, id);
      for (const std::uint32_t each : {second, behind}) cluster.restart(each);
      wait_for(client, [&] { return cluster.applied(behind) == 30; });
      cluster.crash(second);
      expect_noise(client, 1, 10, rotten);
    });
  });
}

// The end of the term was lost with the rest, so nothing that others could read said that the last copy is committed.
TEST(Scenarios, ASnapshotTellsWhatIsCommitted) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t first = next_leader(cluster, client);
      const std::uint32_t behind = cluster.follower(1), second = cluster.follower(2);
      for (std::uint64_t i = 0; i < 10; ++i) commit(client, noise(i));
      expect_agreement(cluster, client, 3);
      cluster.crash(behind);
      ASSERT_TRUE(client.transfer(second));
      (void)next_leader(cluster, client, first);
      commit_and_save_each(cluster, client, 10, 12);
      for (const std::uint32_t each : {first, second}) cluster.crash(each);
      for (const std::uint32_t each : {first, second}) {
        ASSERT_GT(cluster.rot_segments(each, false, 2, 1), 0u);
        cluster.restart(each);
      }
      commit_and_save_each(cluster, client, 12, 14);  // states of this life know the ends of terms before it
      cluster.restart(behind);
      wait_for(client, [&] { return cluster.applied(behind) == 14; });
      expect_noise(client, 0, 10);
    });
  });
}

// Whoever was asked had no older history, which passed for dropped: the log that had it was given up.
TEST(Scenarios, WhatAnotherNodeLacksIsNotDropped) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t lacking = 3;
      cluster.crash(lacking);
      const std::uint32_t leader = next_leader(cluster, client), keeper = cluster.follower(1);
      cluster.fill_disk(keeper);
      for (std::uint64_t i = 0; i < 120; ++i) commit(client, noise(i));
      for (const std::uint32_t each : {keeper, leader}) cluster.crash(each);
      cluster.fill_disk(keeper, false);
      lose_first_block(cluster, leader);
      for (const std::uint32_t each : {leader, lacking}) cluster.restart(each);
      for (std::uint64_t i = 120; i < 240; ++i) commit(client, noise(i));
      ASSERT_GT(cluster.seen("group.state_alone_will_do"), 0u);
      EXPECT_EQ(cluster.damaged(lacking), 1u) << "its history has no beginning";
      cluster.crash(leader);
      cluster.restart(keeper);
      wait_for(client, [&] { return cluster.applied(keeper) == 240; });
      expect_noise(client, 0, 240);
    });
  });
}

// One transaction was lost everywhere. Every node that came later lacked all behind it, too, and so would the cluster some day.
TEST(Scenarios, WhatNobodyHasHoldsUpNothingBehindIt) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t late = catch_up_without(cluster, client, 50);
      cluster.fill_disk(late, false);
      client.sleep(io::seconds(60));
      for (const std::uint32_t other : others_than(late)) cluster.crash(other);
      expect_noise(client, 51, 200);
    });
  });
}

// The very first block was lost everywhere. Once a node that came later had a segment of its own, it asked for nothing else.
TEST(Scenarios, ALostBeginningHoldsUpNothingBehindIt) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t late = 3;
      cluster.crash(late);
      for (std::uint64_t i = 0; i < 200; ++i) commit(client, noise(i));
      for (const std::uint32_t other : others_than(late)) lose_first_block(cluster, other);
      cluster.restart(late);
      wait_for(client, [&] { return cluster.applied(late) == 200; });
      for (std::uint64_t i = 200; i < 300; ++i) commit(client, noise(i));
      client.sleep(io::seconds(60));
      for (const std::uint32_t other : others_than(late)) cluster.crash(other);
      expect_noise(client, 30, 300);
    });
  });
}

// The same, when another node lacks the beginning too: its "nor have I" ended the search before anything else was asked for.
TEST(Scenarios, WhoLacksTheSameEndsNoSearch) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .nodes = 5, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) { leave_two_without_a_beginning(cluster, client); });
    cluster.run_for(io::seconds(300));
    cluster.crash(1);
    expect_run(cluster, [](Client& client) { expect_noise(client, 30, 200); });
  });
}

// Could every round of the search pass over the few transactions between two losses?
TEST(Scenarios, WhatLiesBetweenTwoLossesIsFound) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      cluster.crash(3);
      for (std::uint64_t i = 0; i < 200; ++i) commit(client, i >= 50 && i < 60 ? frail(i) : noise(i));
      for (const std::uint32_t other : {1, 2}) {
        for (const std::uint64_t id : {50, 54, 55, 56, 57, 58, 59}) rot_frail(cluster, other, id);
      }
      cluster.restart(3);
    });
    cluster.run_for(io::seconds(300));
    for (const std::uint32_t other : {1, 2}) cluster.crash(other);
    expect_run(cluster, [](Client& client) { expect_noise(client, 51, 54, {51, 52, 53}); });
  });
}

// A node keeps its newest segment, for the next one to follow. Behind a gap none does, and what was dropped stayed on its disk.
TEST(Scenarios, ASegmentBeforeAGapIsDroppedWithIt) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      for (std::uint64_t i = 0; i < 40; ++i) commit(client, noise(i));
      client.sleep(io::seconds(1));
      const std::uint32_t late = cluster.follower(1);
      cluster.isolate(late);
      for (std::uint64_t i = 40; i < 200; ++i) commit(client, noise(i));
      ASSERT_TRUE(client.drop_before(200));
      client.sleep(kSoon);
      cluster.heal();
      client.sleep(kSoon * 2);
      EXPECT_EQ(cluster.first_kept(late), 200u);
    });
  });
}

// A node that lacked what was dropped told its reader to try again, for ever, since it lacked more than that.
TEST(Scenarios, WhatIsDroppedIsNotWaitedFor) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t late = catch_up_without(cluster, client, 0);
      ASSERT_TRUE(client.drop_before(100));
      client.sleep(kSoon);
      for (const std::uint32_t other : others_than(late)) cluster.crash(other);
      EXPECT_FALSE(client.read(100, 0, kSoon).has_value());
      EXPECT_EQ(cluster.seen("group.history_is_dropped"), 0u) << "others have that";
      EXPECT_FALSE(client.read(10, 0, kSoon).has_value());
      EXPECT_GT(cluster.seen("group.history_is_dropped"), 0u);
    });
  });
}

// A node that lacked history fell behind again. Its log did not join its history, and was given up unseen.
TEST(Scenarios, ALogBehindAGapIsKeptToo) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t late = catch_up_without(cluster, client, 50);
      commit(client, frail(200));
      expect_agreement(cluster, client, 3);
      cluster.isolate(late);
      for (std::uint64_t i = 201; i < 400; ++i) commit(client, noise(i));
      for (const std::uint32_t other : others_than(late)) rot_frail(cluster, other, 200);
      cluster.crash(late);
      cluster.fill_disk(late, false);
      cluster.heal();
      cluster.restart(late);
      wait_for(client, [&] { return cluster.applied(late) == 400; });
      EXPECT_GT(cluster.log_begins(late), 210u);
      for (const std::uint32_t other : others_than(late)) cluster.crash(other);
      expect_noise(client, 200, 201, {200});
    });
  });
}

// Two nodes lacked the same beginning of history. Each took the other's "nor have I" for help, and neither ever asked the third.
TEST(Scenarios, WhoLacksTheSameIsNotAskedForEver) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .nodes = 5, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      leave_two_without_a_beginning(cluster, client);
      client.sleep(io::seconds(20));
      cluster.restart(2);
      client.sleep(io::seconds(20));
      for (const std::uint32_t each : {1, 2}) cluster.crash(each);
      expect_noise(client, 0, 200);
    });
  });
}

// A node that had come up without a part of history said that its disk was well.
TEST(Scenarios, AHoleInHistoryCountsAsDamage) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t leader = next_leader(cluster, client);
      const std::uint32_t behind = cluster.follower(1), away = cluster.follower(2);
      cluster.crash(behind);
      for (std::uint64_t i = 0; i < 200; ++i) commit(client, noise(i));
      for (const std::uint32_t each : {away, leader}) cluster.crash(each);
      ASSERT_GT(cluster.rot(leader, noise(50).substr(100, 20)), 0u);
      for (const std::uint32_t each : {leader, behind}) cluster.restart(each);
      for (std::uint64_t i = 200; i < 260; ++i) commit(client, noise(i));
      EXPECT_GT(cluster.seen("group.state_alone_will_do"), 0u);
      EXPECT_EQ(cluster.damaged(behind), 1u);
      cluster.restart(away);
      wait_for(client, [&] { return cluster.damaged(behind) == 0; });
      for (const std::uint32_t each : {leader, away}) cluster.crash(each);
      expect_noise(client, 0, 200);
    });
  });
}

// One entry had rotted on both nodes that ran. The one that started again gave up all of its log behind it, for a snapshot.
TEST(Scenarios, NoLogIsGivenUpForOneEntryThatNobodyCanBring) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t leader = next_leader(cluster, client);
      const std::uint32_t node = cluster.follower(1), away = cluster.follower(2);
      commit(client, "first");
      cluster.fill_disk(node);
      for (std::uint64_t i = 1; i < 120; ++i) commit(client, i == 5 ? frail(i) : noise(i));
      for (const std::uint32_t each : {away, node, leader}) cluster.crash(each);
      for (const std::uint32_t each : {leader, node}) rot_frail(cluster, each, 5);
      cluster.fill_disk(node, false);
      for (const std::uint32_t each : {leader, node}) cluster.restart(each);
      wait_for(client, [&] { return cluster.seen("group.waits_with_its_log") > 0; });
      client.sleep(kSoon);
      EXPECT_LT(cluster.log_begins(node), 10u);
      EXPECT_LT(cluster.seen("group.needs_a_snapshot"), 20u)
          << "it waits without fetching states all the time";
      commit(client, "it takes part meanwhile");
      const bool comes_back = seed % 2 == 1;  // else an operator gives the entry up
      if (comes_back) cluster.restart(away);
      ASSERT_TRUE(comes_back || client.drop_before(40));
      wait_for(client, [&] { return cluster.applied(node) > 120; });
      for (const std::uint32_t each : {leader, away}) cluster.crash(each);
      expect_noise(client, comes_back ? 1 : 40, 120, {5});
    });
  });
}

// A node whose history ended long before its log took a time in between for one in its log: a reader silently missed all up to there.
TEST(Scenarios, AFeedFromATimeSkipsNothingThatANodeLacks) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t late = catch_up_without(cluster, client, 50);
      const std::uint64_t time = client.read(100).value().at(0).time;
      for (const std::uint32_t other : others_than(late)) cluster.crash(other);
      EXPECT_FALSE(client.read_since(time, 0, kSoon).has_value());
      for (const std::uint32_t other : others_than(late)) cluster.restart(other);
      EXPECT_EQ(client.read_since(time).value().at(0).id, 100u);
    });
  });
}

}  // namespace
}  // namespace reel::testing
