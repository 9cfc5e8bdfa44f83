// Damage to what is committed, in the log and behind it: S56 and S57 of the list of known hard bugs of consensus systems, and damage
// on a disk that nobody reads, which must be found before it is needed.
#include <gtest/gtest.h>

#include <string>

#include "harness/scenarios/script.h"
#include "node/mending_tries.h"

namespace reel::testing {
namespace {

// The node has applied transactions that it had no room to pack, and the others have dropped them; then one of them rots there.
void rot_what_others_dropped(Cluster& cluster, Client& client, std::uint32_t node, std::uint64_t others = 2) {
  commit(client, "first");
  cluster.fill_disk(node);
  for (std::uint64_t i = 1; i < 120; ++i) commit(client, noise(i));
  ASSERT_TRUE(client.drop_before(60));
  wait_for(client, [&] { return cluster.seen("node.drops_history") >= others; });
  client.sleep(io::milliseconds(20));  // until the files are gone
  ASSERT_EQ(cluster.log_begins(node), 1u);
  ASSERT_GT(cluster.rot(node, noise(5).substr(100, 20)), 0u);
  cluster.fill_disk(node, false);
}

// The one before the `newer` ones, while the node is down.
void ruin_a_segment(Cluster& cluster, std::uint32_t node, std::size_t newer) {
  cluster.crash(node);
  ASSERT_GT(cluster.rot_segments(node, true, newer + 1, newer), 0u);
  cluster.restart(node);
}

// Nobody could bring the body, and nothing behind it ever left the journal.
TEST(Scenarios, WhatRotsHereAndIsDroppedElsewhereIsLeftBehind) {
  for (const bool leads : {false, true}) {
    for_seeds([leads](std::uint64_t seed) {
      Cluster cluster({.seed = seed, .segment_bytes = 8192, .cache_bytes = 1});
      expect_run(cluster, [&](Client& client) {
        const std::uint32_t leader = next_leader(cluster, client);
        const std::uint32_t node = leads ? leader : cluster.follower(1);
        rot_what_others_dropped(cluster, client, node);
        client.sleep(kSoon);
        EXPECT_EQ(cluster.seen("group.snapshot_for_the_trailing_state"), 1u);
        EXPECT_GT(cluster.log_begins(node), 60u);
        for (std::uint64_t i = 120; i < 240; ++i) commit(client, noise(i));
        client.sleep(kSoon);
        EXPECT_GT(cluster.log_begins(node), 130u) << "it goes on packing";
        cluster.power_loss();
        expect_agreement(cluster, client, 3);
        for (const std::uint32_t other : others_than(node)) cluster.crash(other);
        const auto kept = client.read(60);
        ASSERT_TRUE(kept && !kept->empty());
        EXPECT_EQ(kept->front().data, noise(60));
      });
    });
  }
}

// Seed 11000157. The order to drop it lay behind the entry that the leader could not apply: it never learned that it asked in vain.
TEST(Scenarios, ALeaderWhoseStateStandsAtDamageMakesRoom) {
  for (const bool all_are_there : {false, true}) {
    for_seeds([all_are_there](std::uint64_t seed) {
      Cluster cluster({.seed = seed, .segment_bytes = 8192, .cache_bytes = 1});
      expect_run(cluster, [&](Client& client) {
        const std::uint32_t old = next_leader(cluster, client);
        const auto [node, other] = others_than(old);
        cluster.fill_disk(node);  // it packs nothing
        for (std::uint64_t i = 0; i < 120; ++i) commit(client, noise(i));
        ASSERT_TRUE(client.drop_before(60));
        wait_for(client, [&] { return cluster.first_kept(old) > 5 && cluster.first_kept(other) > 5; });
        client.sleep(io::milliseconds(20));  // until the files are gone
        cluster.crash(other);
        commit(client, "without this nobody is elected");
        for (const std::uint32_t each : {old, node}) cluster.crash(each);
        cluster.fill_disk(node, false);
        cluster.restart(node);
        client.sleep(io::seconds(1));
        const std::uint64_t term = cluster.term(node);
        cluster.restart(other);
        // Who knows of damage when it is elected asks its voters, and hears of their snapshots.
        wait_for(client, [&] { return cluster.term(node) > term; }, io::microseconds(50));
        ASSERT_EQ(cluster.applied(node), 0u);
        ASSERT_GT(cluster.rot(node, noise(5).substr(100, 20)), 0u);
        if (all_are_there) cluster.restart(old);
        commit(client, "goes on");
        client.sleep(kSoon);
        EXPECT_EQ(cluster.applied(node), 122u);
      });
    });
  }
}

// After a start the state places nothing before its snapshot: the node could not tell that this body was dropped, and asked for ever.
TEST(Scenarios, WhatRotsBeforeTheStateAndIsDroppedIsLeftBehind) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 4096, .cache_bytes = 1});
    expect_run(cluster, [&](Client& client) {
      for (std::uint64_t i = 0; i < 600; ++i) commit(client, noise(i));
      const std::uint32_t node = cluster.follower(1);
      const std::uint64_t first = cluster.log_begins(node);
      cluster.crash(node);
      ASSERT_TRUE(client.drop_before(first + 70));
      client.sleep(kSoon);
      ASSERT_TRUE(client.drop_before(0));  // with a limit, it would trim its log anyway
      for (std::uint64_t i = first; i < first + 30; ++i)
        ASSERT_GT(cluster.rot(node, noise(i).substr(100, 20)), 0u);
      cluster.restart(node);
      wait_for(client, [&] { return cluster.seen("group.body_damaged") > 0; });
      client.sleep(kSoon);
      EXPECT_GT(cluster.log_begins(node), first + 70);
      EXPECT_EQ(cluster.damaged(node), 0u);
    });
  });
}

// A snapshot had to wait for the end of a segment, which waited for such a body: the node never applied anything again.
TEST(Scenarios, WhoCannotEndASegmentCatchesUpAllTheSame) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192, .cache_bytes = 1});
    expect_run(cluster, [&](Client& client) {
      (void)next_leader(cluster, client);
      const std::uint32_t node = cluster.follower(1);
      rot_what_others_dropped(cluster, client, node);
      cluster.isolate(node);
      for (std::uint64_t i = 120; i < 300; ++i) commit(client, noise(i));
      client.sleep(io::seconds(2));
      cluster.heal();
      expect_agreement(cluster, client, 3);
      EXPECT_GT(cluster.seen("group.compaction_given_up"), 0u);
    });
  });
}

// The longest log wins each election. It could neither get past a dropped entry, nor send an end that it could not read.
TEST(Scenarios, ALogThatIsDamagedAtBothEndsLetsAnotherOneLead) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .nodes = 2, .segment_bytes = 8192, .cache_bytes = 1});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t node = next_leader(cluster, client);
      rot_what_others_dropped(cluster, client, node, 1);
      cluster.fill_disk(node);  // no room for a snapshot
      ASSERT_EQ(cluster.leader(), node);
      cluster.crash(3 - node);
      ASSERT_FALSE(client.append({.data = noise(200)}, 0, io::milliseconds(100)));
      cluster.crash(node);
      ASSERT_GT(cluster.rot(node, noise(200).substr(100, 20)), 0u);
      for (const std::uint32_t each : {1, 2}) cluster.restart(each);
      client.sleep(kSoon);
      ASSERT_EQ(cluster.seen("group.body_repaired"), 0u);
      EXPECT_EQ(cluster.seen("raft.ruled_out"), 1u);
      EXPECT_EQ(cluster.leader(), 3 - node);
      commit(client, "last");
    });
  });
}

// A node kept damaged history for years, until it was the last one that had it.
TEST(Scenarios, HistoryThatRotsComesBackBeforeAnybodyAsks) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      std::uint64_t count = 0;
      const auto all_compacted = [&] {
        return cluster.log_begins(1) > 3 && cluster.log_begins(2) > 3 && cluster.log_begins(3) > 3;
      };
      while (!all_compacted() && count < 2000) commit(client, noise(count++));
      ASSERT_TRUE(all_compacted());
      EXPECT_GT(cluster.rot(2, noise(0).substr(100, 20)), 0u);
      client.sleep(io::seconds(10));
      for (const std::uint32_t other : {1, 3}) cluster.crash(other);
      const auto found = client.read(0, 0, io::seconds(20));
      ASSERT_TRUE(found && !found->empty());
      EXPECT_EQ(found->front().data, noise(0));
    });
  });
}

// Three transactions, each in a segment of its own, of which the logs have the last one. Every node loses the segment of that, and
// one that nobody can mend, which its mender asks for first.
void leave_last_copies_in_logs(Cluster& cluster, Client& client, bool and_the_one_between) {
  commit_and_save_each(cluster, client, 0, 3);
  for (const std::uint32_t node : {1, 2, 3}) cluster.crash(node);
  for (const std::uint32_t node : {1, 2, 3}) {
    ASSERT_GT(cluster.rot_segments(node, true, and_the_one_between ? 2 : 1), 0u);
    ASSERT_GT(cluster.rot_segments(node, true, 3, 2), 0u);
    cluster.restart(node);
  }
}

// The next saved state let the log go while its mender was busy with older damage.
TEST(Scenarios, ALogWaitsForTheMender) {
  for (const bool and_the_one_between : {false, true}) {
    for_seeds([and_the_one_between](std::uint64_t seed) {
      Cluster cluster({.seed = seed});
      expect_run(cluster, [&](Client& client) {
        leave_last_copies_in_logs(cluster, client, and_the_one_between);
        commit(client, noise(3));
        const std::uint64_t began = cluster.log_begins(1);
        save_everywhere(cluster, client);
        client.sleep(io::seconds(30));
        expect_to_read(client, 2, noise(2));
        EXPECT_GT(cluster.log_begins(1), began) << "it goes when it is not needed any more";
      });
    });
  }
}

// Seed 3793. A journal that lacked room took the last copy along, which the mender had not even looked at.
TEST(Scenarios, AFullJournalWaitsForWhatTheLogCanMend) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster(
        {.seed = seed, .segment_bytes = 1u << 20, .journal_writes = 32, .journal_bytes = 4u << 20});
    expect_run(cluster, [&](Client& client) {
      leave_last_copies_in_logs(cluster, client, false);
      const std::uint64_t began = cluster.log_begins(1);
      for (std::uint64_t i = 3; i < 300; ++i) ASSERT_NO_FATAL_FAILURE(commit(client, noise(i)));
      ASSERT_GT(cluster.log_begins(1), began);
      client.sleep(io::seconds(30));
      expect_to_read(client, 2, noise(2));
    });
  });
}

// The mender ends a segment when it is large enough. What remained of the ruined one counted as tried, and went with the log.
TEST(Scenarios, AFullJournalWaitsForAllOfALargeSegment) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192, .journal_writes = 32, .journal_bytes = 8u << 20});
    expect_run(cluster, [&](Client& client) {
      commit_and_save_each(cluster, client, 0, 2);
      const std::uint32_t node = cluster.follower(1);
      cluster.fill_disk(node);  // all of these go into one segment
      for (std::uint64_t i = 2; i < 12; ++i) commit(client, noise(i, 9000));
      client.sleep(io::seconds(1));
      cluster.fill_disk(node, false);
      client.sleep(io::seconds(3));
      const std::uint64_t began = cluster.log_begins(node);
      for (const std::uint32_t each : {1, 2, 3}) cluster.crash(each);
      for (const std::uint32_t each : {1, 2, 3}) ASSERT_GT(cluster.rot_segments(each, true), 0u);
      for (const std::uint32_t each : {1, 2, 3}) cluster.restart(each);
      for (std::uint64_t i = 12; i < 400; ++i) ASSERT_NO_FATAL_FAILURE(commit(client, noise(i)));
      ASSERT_GT(cluster.log_begins(node), began);
      client.sleep(io::seconds(60));
      expect_to_read(client, 6, noise(6, 9000));
    });
  });
}

// A follower is cut off when the segment of transaction 2 rots on the others, whose logs have let go of that. Who it is.
std::uint32_t leave_last_copy_behind(Cluster& cluster, Client& client) {
  commit_and_save_each(cluster, client, 0, 3);
  const std::uint32_t behind = cluster.follower(1);
  cluster.cut_from_peers(behind);
  commit_and_save_each(cluster, client, 3, 6);
  for (const std::uint32_t other : others_than(behind))
    EXPECT_GT(cluster.rot_segments(other, false, 4, 3), 0u);
  return behind;
}

// The node knows of damage in its newest segment, and has had no room to mend it when it reaches the others again; nor
// for so many tries after that.
void return_with_damage(Cluster& cluster, Client& client, std::uint32_t node,
                        const std::function<std::size_t()>& rot, std::uint64_t refusals = 0) {
  cluster.fill_disk(node);
  ASSERT_GT(rot(), 0u);
  wait_for(client, [&] { return cluster.damaged(node) > 0; });
  client.sleep(io::seconds(1));
  cluster.heal();
  wait_for(client, [&] { return cluster.seen("group.disk_refuses_a_try") >= refusals; });
  cluster.fill_disk(node, false);
}

// A catch-up sent the mender away, and then took the place of the log from which it would have mended.
TEST(Scenarios, ACatchUpWaitsForWhatTheLogCanMend) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t behind = leave_last_copy_behind(cluster, client);
      return_with_damage(cluster, client, behind, [&] { return cluster.rot_segments(behind, false, 1); });
      expect_agreement(cluster, client, 3);
      client.sleep(io::seconds(30));
      expect_to_read(client, 2, noise(2));
    });
  });
}

// A follower is cut off, whose newest segment has transactions 1 to 3, and whose log begins with 3: it got its state from another
// node. Each of them fills several sectors. Who it is.
constexpr std::size_t kSectorsOfBytes = 18000;
std::uint32_t leave_behind_with_a_state_within_a_segment(Cluster& cluster, Client& client) {
  commit_and_save_each(cluster, client, 0, 1);
  const std::uint32_t behind = cluster.follower(1);
  for (const std::uint64_t i : {1u, 2u}) {
    commit(client, noise(i, kSectorsOfBytes));
    client.sleep(io::seconds(1));
    for (const std::uint32_t other : others_than(behind)) cluster.save(other);
  }
  commit(client, noise(3, kSectorsOfBytes));
  client.sleep(io::seconds(1));
  cluster.save(behind);
  client.sleep(io::seconds(1));
  cluster.crash(behind);
  EXPECT_GT(cluster.rot_snapshots(behind, true), 0u);
  cluster.restart(behind);
  expect_agreement(cluster, client, 3);
  EXPECT_EQ(cluster.log_begins(behind), 5u);
  cluster.cut_from_peers(behind);
  commit_and_save_each(cluster, client, 4, 7);
  return behind;
}

// In the middle of such a transaction.
std::size_t rot_packed(Cluster& cluster, std::uint32_t node, std::uint64_t id) {
  return cluster.rot_history(node, noise(id, kSectorsOfBytes).substr(kSectorsOfBytes / 2, 20));
}

// Seed 12120305. That segment was passed over, as if it preceded the log.
TEST(Scenarios, ACatchUpWaitsForASegmentThatBeginsBeforeTheLog) {
  for (const bool needs_help : {false, true}) {
    for_seeds([needs_help](std::uint64_t seed) {
      Cluster cluster({.seed = seed, .segment_bytes = 1u << 17});
      expect_run(cluster, [&](Client& client) {
        const std::uint32_t behind = leave_behind_with_a_state_within_a_segment(cluster, client);
        for (const std::uint32_t other : others_than(behind)) ASSERT_GT(rot_packed(cluster, other, 3), 0u);
        if (needs_help) {  // of the one node that can give it
          ASSERT_GT(rot_packed(cluster, behind, 1), 0u);
          ASSERT_GT(rot_packed(cluster, others_than(behind)[seed % 2], 1), 0u);
        }
        return_with_damage(cluster, client, behind, [&] { return rot_packed(cluster, behind, 3); });
        expect_agreement(cluster, client, 3);
        client.sleep(io::seconds(30));
        expect_to_read(client, 3, noise(3, kSectorsOfBytes));
      });
    });
  }
}

// The disk was still full when the node came back. That counted as the segment's try, and with the first room the log went.
TEST(Scenarios, ACatchUpWaitsAgainWhenTheDiskHasRecovered) {
  for (const std::uint32_t refusals : {1u, node::MendingTries::kRefusalsMax}) {
    for_seeds([refusals](std::uint64_t seed) {
      Cluster cluster({.seed = seed, .segment_bytes = 1u << 17});
      expect_run(cluster, [&](Client& client) {
        const std::uint32_t behind = leave_behind_with_a_state_within_a_segment(cluster, client);
        for (const std::uint32_t other : others_than(behind)) ASSERT_GT(rot_packed(cluster, other, 3), 0u);
        return_with_damage(cluster, client, behind, [&] { return rot_packed(cluster, behind, 3); }, refusals);
        expect_agreement(cluster, client, 3);
        client.sleep(io::seconds(30));
        expect_to_read(client, 3, noise(3, kSectorsOfBytes));
      });
    });
  }
}

// Could a node stay out of the quorum while it asks for the beginning of that segment, which nobody has?
TEST(Scenarios, ACatchUpDoesNotWaitLongForWhatPrecedesTheLog) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 1u << 17});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t behind = leave_behind_with_a_state_within_a_segment(cluster, client);
      for (std::uint32_t node = 1; node <= 3; ++node) ASSERT_GT(rot_packed(cluster, node, 1), 0u);
      return_with_damage(cluster, client, behind, [&] { return rot_packed(cluster, behind, 3); });
      client.sleep(io::seconds(3));
      EXPECT_EQ(cluster.applied(behind), 7u) << cluster.inspect(behind);
    });
  });
}

// A catch-up may take hours, and nothing is mended meanwhile.
TEST(Scenarios, ACatchUpYieldsToDamageThatIsFoundMeanwhile) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t behind = leave_last_copy_behind(cluster, client);
      for (std::uint64_t i = 6; i < 100; ++i) commit(client, noise(i, 4000));
      cluster.heal();
      cluster.throttle(64);
      wait_for(client, [&] { return cluster.seen("group.needs_a_snapshot") > 0; });
      ASSERT_GT(cluster.rot_segments(behind, false, 1), 0u);
      wait_for(client, [&] { return cluster.applied(behind) == 100; });
      client.sleep(io::seconds(30));
      expect_to_read(client, 2, noise(2));
    });
  });
}

// Could a node stay out of the quorum while it asks for what neither its log nor anybody has?
TEST(Scenarios, ACatchUpDoesNotWaitForWhatTheLogCannotMend) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192, .cache_bytes = 1});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t behind = leave_last_copy_behind(cluster, client);
      return_with_damage(cluster, client, behind,
                         [&] { return cluster.rot(behind, noise(2).substr(100, 20)); });
      client.sleep(io::seconds(3));
      EXPECT_EQ(cluster.applied(behind), 6u) << cluster.inspect(behind);
    });
  });
}

// Could a log that waits for what nobody has fill the disk, with its journal or with states?
TEST(Scenarios, ALogThatWaitsInVainGivesWayToAFullJournal) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster(
        {.seed = seed, .segment_bytes = 1u << 20, .journal_writes = 32, .journal_bytes = 4u << 20});
    expect_run(cluster, [&](Client& client) {
      commit_and_save_each(cluster, client, 0, 2);
      const std::uint64_t began = cluster.log_begins(1);
      cluster.crash(1);
      ASSERT_GT(cluster.rot(1, noise(1).substr(100, 20)), 0u);
      commit(client, noise(2));
      save_everywhere(cluster, client);
      for (const std::uint32_t node : {2, 3}) ruin_a_segment(cluster, node, 1);
      ruin_a_segment(cluster, 1, 0);
      commit(client, noise(3));
      save_everywhere(cluster, client);
      ASSERT_GT(cluster.rot(1, "REELIDNT"), 0u);  // so its journal would like to leave these files
      client.sleep(io::seconds(10));
      ASSERT_GT(cluster.seen("node.damaged_journal_file"), 0u);
      commit(client, "into the next file");
      client.sleep(io::seconds(10));
      ASSERT_EQ(cluster.log_begins(1), began) << cluster.inspect(1);
      const std::uint64_t saved = cluster.seen("group.snapshot_saved");
      for (std::uint64_t i = 4; cluster.log_begins(1) == began; ++i) {
        ASSERT_LT(i, 1000u);
        ASSERT_NO_FATAL_FAILURE(commit(client, noise(i)));
      }
      EXPECT_LE(cluster.seen("group.snapshot_saved"), saved + 9);
    });
  });
}

// The others' history began with the first transaction, a node's own before it. Without a low-water mark it wanted all of that, for ever.
TEST(Scenarios, TheFirstSegmentIsMendedWithoutWhatPrecedesTheFirstTransaction) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      client.sleep(io::seconds(2));
      for (const std::uint32_t node : {2, 3}) cluster.save(node);
      client.sleep(io::seconds(1));
      commit(client, noise(0));
      save_everywhere(cluster, client);
      commit(client, noise(1));
      save_everywhere(cluster, client);
      cluster.crash(1);
      for (const std::uint32_t node : {2, 3}) ruin_a_segment(cluster, node, 2);
      client.sleep(io::seconds(30));
      ASSERT_EQ(cluster.seen("group.empty_damage_goes"), 2u);
      ASSERT_GT(cluster.rot(1, noise(0)), 0u);
      cluster.restart(1);
      client.sleep(io::seconds(20));
      EXPECT_EQ(cluster.damaged(1), 0u) << cluster.inspect(1);
      for (const std::uint32_t node : {2, 3}) cluster.crash(node);
      expect_to_read(client, 0, noise(0));
    });
  });
}

// Four on each node, of leaders' first entries.
void make_segments_without_transactions(Cluster& cluster, Client& client) {
  for (int segments = 0; segments < 4; ++segments) {
    (void)next_leader(cluster, client);
    ASSERT_TRUE(client.transfer(cluster.follower(1)));
    save_everywhere(cluster, client);
  }
}

void expect_mending_to_end(Cluster& cluster, Client& client) {
  client.sleep(io::seconds(30));
  const std::uint64_t begun = cluster.seen("group.mends_a_segment");
  client.sleep(io::seconds(20));
  EXPECT_EQ(cluster.seen("group.mends_a_segment"), begun);
}

// Seed 75090155. The rest of a damaged segment was made anew, but the old file went only if no other lay in front of it.
TEST(Scenarios, ASegmentBehindEmptyOnesIsMendedWithoutWhatPrecedesTheFirstTransaction) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      make_segments_without_transactions(cluster, client);
      ASSERT_TRUE(client.transfer(cluster.follower(1)));
      client.sleep(io::seconds(2));
      for (const std::uint32_t node : {2, 3}) cluster.save(node);
      client.sleep(io::seconds(1));
      commit_and_save_each(cluster, client, 0, 2);
      cluster.crash(1);
      for (const std::uint32_t node : {2, 3}) ruin_a_segment(cluster, node, 2);
      client.sleep(io::seconds(40));
      ASSERT_EQ(cluster.seen("group.empty_damage_goes"), 2u);
      ASSERT_GT(cluster.rot(1, noise(0)), 0u);
      cluster.restart(1);
      expect_mending_to_end(cluster, client);
      EXPECT_EQ(cluster.seen("group.mends_the_rest"), 1u);
      EXPECT_EQ(cluster.damaged(1), 0u) << cluster.inspect(1);
      for (const std::uint32_t node : {2, 3}) cluster.crash(node);
      expect_to_read(client, 0, noise(0));
    });
  });
}

// A damaged segment without a transaction went, and left a hole behind an older one. Nobody had what belonged there.
TEST(Scenarios, AHoleBeforeTheFirstTransactionIsNotAskedForForEver) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      make_segments_without_transactions(cluster, client);
      for (const std::uint32_t node : {1, 2, 3}) ruin_a_segment(cluster, node, 2);
      expect_mending_to_end(cluster, client);
      EXPECT_EQ(cluster.seen("group.empty_front_goes"), 3u) << cluster.inspect(1);
    });
  });
}

// Likewise between history and the log, of a node that had come by a state whose history nobody had any more.
TEST(Scenarios, AnEndBeforeTheFirstTransactionIsNotAskedForForEver) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      make_segments_without_transactions(cluster, client);
      for (const std::uint32_t node : {1, 2, 3}) ruin_a_segment(cluster, node, 1);
      client.sleep(io::seconds(40));
      cluster.replace_disk(1);
      cluster.restart(1);
      expect_mending_to_end(cluster, client);
    });
  });
}

// Could the next segment make a hole of such an end when mending is over, and that stay until the next start?
TEST(Scenarios, AHoleThatANewSegmentLeavesIsLookedAt) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      (void)next_leader(cluster, client);
      save_everywhere(cluster, client);
      cluster.crash(1);
      make_segments_without_transactions(cluster, client);
      for (const std::uint32_t node : {2, 3}) ASSERT_GT(cluster.rot_segments(node, true), 0u);
      for (const std::uint32_t node : {2, 3}) cluster.crash(node);
      for (const std::uint32_t node : {2, 3}) cluster.restart(node);
    });
    cluster.run_for(io::seconds(120));  // until they have given all of that up
    expect_run(cluster, [&](Client& client) {
      cluster.restart(1);
      expect_mending_to_end(cluster, client);
      const std::uint64_t gone = cluster.seen("group.empty_front_goes");
      commit(client, noise(0));
      save_everywhere(cluster, client);
      client.sleep(io::seconds(30));
      EXPECT_GT(cluster.seen("group.empty_front_goes"), gone) << cluster.inspect(1);
    });
  });
}

// Likewise when no whole segment follows, and tells that the broken ones have no transaction.
TEST(Scenarios, BrokenSegmentsWithoutATransactionGoThoughNoneFollows) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      make_segments_without_transactions(cluster, client);
      for (const std::uint32_t node : {1, 2, 3}) {
        ASSERT_GT(cluster.rot_segments(node, true), 0u);
        ASSERT_GT(cluster.rot_snapshots(node, true, SIZE_MAX, 1),
                  0u);  // else the log makes the last one anew
      }
      cluster.power_loss();
      client.sleep(io::seconds(40));
      expect_mending_to_end(cluster, client);
      for (const std::uint32_t node : {1, 2, 3})
        EXPECT_EQ(cluster.damaged(node), 0u) << cluster.inspect(node);
    });
  });
}

// The scrubber ran behind the end of a log, or of a history, that grew faster than it read, and never came to anything else.
TEST(Scenarios, ADiskIsVerifiedAlthoughItsLogsGrow) {
  for (const std::uint64_t segment_bytes : {4096u, 4u << 20}) {
    for_seeds([segment_bytes](std::uint64_t seed) {
      Cluster cluster({.seed = seed, .nodes = 1, .partitions = 2, .segment_bytes = segment_bytes});
      expect_run(cluster, [&](Client& client) {
        const std::string text(2000, 'x');
        const auto append = [&] {
          for (const std::uint32_t partition : {0, 1}) EXPECT_TRUE(client.append({.data = text}, partition));
          client.sleep(io::milliseconds(15));
        };
        for (int i = 0; i < 30; ++i) append();
        const std::uint64_t rounds = cluster.seen("node.disk_verified") + 1;
        for (int i = 0; i < 2000 && cluster.seen("node.disk_verified") < rounds; ++i) append();
        EXPECT_EQ(cluster.seen("node.disk_verified"), rounds);
      });
    });
  }
}

// A node asked the others by turns, block by block, and one of them was gone: every fourth block cost an election timeout.
TEST(Scenarios, WhoMendsStaysWithWhoHelps) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      for (std::uint64_t i = 0; i < 600; ++i) commit(client, noise(i));
      client.sleep(io::seconds(2));
      const std::uint32_t node = cluster.follower(1);
      ASSERT_GT(cluster.log_begins(node), 400u);
      cluster.crash(cluster.follower(2));
      for (std::uint64_t i = 0; i < 400; i += 10) ASSERT_GT(cluster.rot(node, noise(i).substr(100, 20)), 0u);
      client.sleep(io::seconds(20));
      EXPECT_GT(cluster.seen("group.segment_mended"), 10u);
      EXPECT_LE(cluster.seen("group.mending_asked_in_vain"), 1u);
    });
  });
}

// What a journal hangs on rotted while its node led, nobody looked at it but the next start, and that refused.
TEST(Scenarios, AJournalThatRotsUnderALeaderIsLeftBehind) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      for (int i = 0; i < 10; ++i) commit(client, "entry " + std::to_string(i));
      client.sleep(io::milliseconds(100));
      const std::uint32_t leader = next_leader(cluster, client);
      ASSERT_GT(cluster.rot(leader, "REELIDNT"), 0u);  // so begin the identities of each batch
      commit(client, "meanwhile");
      client.sleep(io::seconds(10));
      EXPECT_GT(cluster.log_begins(leader), 1u) << "its state is saved, and the log begins behind it";
      cluster.crash(leader);
      cluster.restart(leader);
      commit(client, "after");
      expect_agreement(cluster, client, 3);
      EXPECT_EQ(cluster.stopped(leader), "");
      EXPECT_EQ(log_of(client).size(), 12u);
    });
  });
}

// A node whose saved states were all damaged could not start again, although the others had everything.
TEST(Scenarios, AStateThatRotsComesFromAnotherNode) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint64_t count = commit_until_compacted(cluster, client, 3);
      // Its log begins where it will, and the others' newest states are older or newer than that; then nothing is appended.
      client.sleep(io::milliseconds(50) * static_cast<std::int64_t>(seed));
      for (const std::uint32_t node : {cluster.leader(), cluster.follower(1)}) {
        cluster.crash(node);
        ASSERT_GT(cluster.rot_snapshots(node, seed % 2 == 0), 0u);
        cluster.restart(node);
        expect_agreement(cluster, client, 3);
        EXPECT_EQ(cluster.stopped(node), "");
      }
      cluster.power_loss();
      commit(client, "last");
      expect_agreement(cluster, client, 3);
      EXPECT_EQ(log_of(client).size(), count + 1);
    });
  });
}

// A crash had left a state that was brought, and that the log did not reach. The node relied on it, and removed its damaged own.
TEST(Scenarios, AStateBeyondTheLogReplacesNoOther) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint64_t count = commit_until_compacted(cluster, client, 3);
      client.sleep(kSoon);
      const std::uint32_t node = cluster.follower(1);
      cluster.crash(node);
      for (std::uint64_t i = 0; i < 2 * count; ++i) commit(client, noise(count + i));
      client.sleep(kSoon);
      cluster.restart(node);
      while (cluster.seen("group.brings_history") == 0) client.sleep(io::microseconds(50));
      cluster.crash(node);
      cluster.isolate(node);
      cluster.restart(node);
      client.sleep(kSoon);
      ASSERT_GT(cluster.rot_snapshots(node, false, SIZE_MAX, 1), 0u);
      client.sleep(io::seconds(10));
      cluster.crash(node);
      cluster.restart(node);
      client.sleep(kSoon);
      EXPECT_EQ(cluster.seen("group.no_snapshot_can_be_read"), 0u);
      cluster.heal();
      expect_agreement(cluster, client, 3);
    });
  });
}

// The end of a log was damaged, passed for a write that power had cut short, and was cut off: with two such nodes, for good.
TEST(Scenarios, S56AnEndThatRotsIsNoTornOne) {
  for (const int rotten : {1, 2, 5}) {
    for_seeds([rotten](std::uint64_t seed) {
      SCOPED_TRACE("the last " + std::to_string(rotten));
      Cluster cluster({.seed = seed});
      expect_run(cluster, [&](Client& client) {
        for (int i = 0; i < 10; ++i) commit(client, "entry " + std::to_string(i) + ";");
        client.sleep(io::milliseconds(
            seed % 2 == 0 ? 0 : 200));  // sometimes no disk says yet how much is acknowledged
        const std::uint32_t whole = static_cast<std::uint32_t>(seed % 3 + 1);
        for (std::uint32_t node = 1; node <= 3; ++node) cluster.crash(node, true);
        for (std::uint32_t node = 1; node <= 3; ++node) {
          for (int i = 10 - rotten; i < 10 && node != whole; ++i)
            (void)cluster.rot(node, "entry " + std::to_string(i) + ";");
          if (node != whole) cluster.restart(node);
        }
        const auto over_it = client.append({.data = "over it"}, 0, io::seconds(2));
        EXPECT_FALSE(over_it.has_value()) << "two nodes with damage agree on less than what is committed";
        cluster.restart(whole);
        commit(client, "behind it");
        const auto log = log_of(client);
        for (std::uint64_t i = 0; i < 10; ++i) EXPECT_EQ(log.at(i), "entry " + std::to_string(i) + ";");
        expect_agreement(cluster, client, 3);
      });
    });
  }
}

// Damage in the middle of a log, or of a saved state, was met while nobody led: whoever was elected then could not go on, or went on
// without it.
TEST(Scenarios, S57TheMiddleRotsWhileNobodyLeads) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      std::uint64_t count = commit_until_compacted(cluster, client, 1);
      for (int i = 0; i < 6; ++i, ++count) commit(client, "entry " + std::to_string(i) + ";");
      for (int round = 0; round < 3; ++round) {
        const std::uint32_t leader = next_leader(cluster, client);
        const std::uint32_t other = cluster.follower(1);
        for (const std::uint32_t node : {leader, other}) cluster.crash(node);
        (void)cluster.rot(leader, "entry " + std::to_string(round) + ";");
        (void)cluster.rot(other, "entry " + std::to_string(round + 3) + ";");
        ASSERT_GT(cluster.rot_snapshots(other, round % 2 == 0, 1), 0u);
        for (const std::uint32_t node : {leader, other}) cluster.restart(node);
        commit(client, "after " + std::to_string(round));
        ++count;
        expect_agreement(cluster, client, 3);
        for (const std::uint32_t node : {leader, other}) EXPECT_EQ(cluster.stopped(node), "");
      }
      EXPECT_EQ(log_of(client).size(), count);
    });
  });
}

}  // namespace
}  // namespace reel::testing
