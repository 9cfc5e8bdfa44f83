// Files that are whole and cannot be opened, as if they had another owner. The cause may be the same on all nodes, and passes.
#include <gtest/gtest.h>

#include "harness/scenarios/script.h"

namespace reel::testing {
namespace {

using Deny = void (Cluster::*)(std::uint32_t node, bool denied);

void deny_everywhere(Cluster& cluster, Deny deny, bool denied) {
  for (std::uint32_t node = 1; node <= 3; ++node) (cluster.*deny)(node, denied);
}

// Two transactions, from `first` on, and a state behind each: so the node's log begins behind the first one.
void commit_and_save_at(Cluster& cluster, Client& client, std::uint32_t node, std::uint64_t first) {
  for (const std::uint64_t id : {first, first + 1}) {
    commit(client, noise(id));
    wait_for(client, [&] { return cluster.applied(node) > id; });
    cluster.save(node);
    client.sleep(io::milliseconds(100));
  }
}

// For one start no node could open its saved states. Each removed them, to fetch another one's.
TEST(Scenarios, StatesThatNobodyCanReadStay) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint64_t count = commit_until_compacted(cluster, client, 3);
      deny_everywhere(cluster, &Cluster::deny_snapshots, true);
      cluster.power_loss();
      client.sleep(kSoon);
      ASSERT_EQ(cluster.seen("group.no_snapshot_can_be_read"), 3u);
      for (std::uint32_t node = 1; node <= 3; ++node) EXPECT_GT(cluster.damaged(node), 0u);
      deny_everywhere(cluster, &Cluster::deny_snapshots, false);
      cluster.crash(1);  // one is enough
      cluster.restart(1);
      commit(client, "last");
      expect_agreement(cluster, client, 3);
      EXPECT_EQ(log_of(client).size(), count + 1);
    });
  });
}

// When the files had their owner back, the nodes went on asking each other for a state until somebody started one of them again.
TEST(Scenarios, StatesThatCanBeOpenedAgainServe) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint64_t count = commit_until_compacted(cluster, client, 3);
      deny_everywhere(cluster, &Cluster::deny_snapshots, true);
      cluster.power_loss();
      client.sleep(kSoon);
      deny_everywhere(cluster, &Cluster::deny_snapshots, false);
      ASSERT_NO_FATAL_FAILURE(commit(client, "last"));
      expect_agreement(cluster, client, 3);
      EXPECT_EQ(log_of(client).size(), count + 1);
    });
  });
}

// Likewise for history, whether the start had found out, or whoever read it later.
TEST(Scenarios, HistoryThatCanBeOpenedAgainServes) {
  for (const bool at_the_start : {true, false}) {
    for_seeds([at_the_start](std::uint64_t seed) {
      Cluster cluster({.seed = seed, .segment_bytes = 8192});
      expect_run(cluster, [&](Client& client) {
        for (std::uint64_t i = 0; i < 200; ++i) commit(client, noise(i));
        if (at_the_start) deny_everywhere(cluster, &Cluster::deny_segments, true);
        cluster.power_loss();
        client.sleep(io::milliseconds(20));
        deny_everywhere(cluster, &Cluster::deny_segments, true);
        ASSERT_FALSE(client.read(100, 0, kSoon).has_value());
        deny_everywhere(cluster, &Cluster::deny_segments, false);
        client.sleep(io::seconds(20));
        for (std::uint32_t node = 1; node <= 3; ++node) EXPECT_EQ(cluster.damaged(node), 0u);
        expect_to_read(client, 100, noise(100));
      });
    });
  }
}

// The README promises a minute: a hundred times of an election.
constexpr io::Duration kFilesServeAgainWithin = io::milliseconds(300) * 100;

// Could many files that the start could not open take longer than that?
TEST(Scenarios, ManyFilesServeSoonAfterTheyCanBeOpenedAgain) {
  for (const bool states_too : {false, true}) {
    for_seeds([&](std::uint64_t seed) {
      Cluster cluster({.seed = seed, .segment_bytes = 4096});
      expect_run(cluster, [&](Client& client) {
        for (std::uint64_t i = 0; i < 150; ++i) commit(client, noise(i, 2000));
        const auto deny = [&](bool denied) {
          deny_everywhere(cluster, &Cluster::deny_segments, denied);
          deny_everywhere(cluster, &Cluster::deny_snapshots, denied && states_too);
        };
        deny(true);
        cluster.power_loss();
        client.sleep(io::milliseconds(2300) * static_cast<std::int64_t>(seed));
        ASSERT_GT(cluster.damaged(1), 40u);
        deny(false);
        const io::Duration since = cluster.now();
        wait_for(client, [&] { return cluster.damaged(1) + cluster.damaged(2) + cluster.damaged(3) == 0; });
        commit(client, "last");
        expect_to_read(client, 0, noise(0, 2000));
        EXPECT_LT(cluster.now() - since, kFilesServeAgainWithin);
      });
    });
  }
}

// Of files that it could, the mender knows the ends, and asks in vain for one after the other. Could that keep all from being tried again?
TEST(Scenarios, ManyFilesThatWereOpenOnceServeSoonAgain) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 4096});
    expect_run(cluster, [&](Client& client) {
      for (std::uint64_t i = 0; i < 150; ++i) commit(client, noise(i, 2000));
      cluster.power_loss();
      client.sleep(kSoon);
      deny_everywhere(cluster, &Cluster::deny_segments, true);
      for (std::uint64_t i = 0; i < 100; ++i) (void)client.read(i, 0, io::milliseconds(200));
      client.sleep(io::milliseconds(2300) * static_cast<std::int64_t>(seed));
      ASSERT_GT(cluster.damaged(1), 10u);
      deny_everywhere(cluster, &Cluster::deny_segments, false);
      const io::Duration since = cluster.now();
      wait_for(client, [&] { return cluster.damaged(1) + cluster.damaged(2) + cluster.damaged(3) == 0; });
      expect_to_read(client, 0, noise(0, 2000));
      EXPECT_LT(cluster.now() - since, kFilesServeAgainWithin);
    });
  });
}

// A node removed its own states when the first block of another one's came. That was never whole, and its sender never came back.
TEST(Scenarios, AStateStaysUntilItsSuccessorIsWhole) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      const std::uint64_t count = commit_until_compacted(cluster, client, 3);
      for (const std::uint32_t node : {1, 2}) {
        cluster.deny_snapshots(node);
        cluster.fill_disk(node);
        cluster.crash(node);
        cluster.restart(node);
      }
      client.sleep(kSoon);
      ASSERT_GT(cluster.seen("group.brings_a_snapshot"), 1u);
      cluster.crash(3);
      for (const std::uint32_t node : {1, 2}) {
        cluster.deny_snapshots(node, false);
        cluster.fill_disk(node, false);
      }
      ASSERT_NO_FATAL_FAILURE(commit(client, "last"));
      expect_agreement(cluster, client, 2);
      EXPECT_EQ(log_of(client).size(), count + 1);
    });
  });
}

// The state that its log began behind was damaged. The later one was of an entry that it did not know to be committed, and nobody could
// tell it so without that state.
TEST(Scenarios, AStateBeyondTheKnownCommitServesWhenItCanBeOpenedAgain) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      cluster.crash(3);
      commit_and_save_at(cluster, client, 1, 0);
      for (const std::uint32_t node : {1, 2}) cluster.crash(node);
      ASSERT_GT(cluster.rot_snapshots(1, true, SIZE_MAX, 1), 0u);
      cluster.deny_snapshots(1);
      for (const std::uint32_t node : {1, 3}) cluster.restart(node);
      client.sleep(kSoon);
      cluster.deny_snapshots(1, false);
      commit(client, "last");
    });
  });
}

// Could a node let its log go for a later state of its own, before it can tell that history reaches there?
TEST(Scenarios, ALogStaysForAStateOfItsOwnUntilItsSegmentsOpen) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      commit_and_save_at(cluster, client, 1, 0);
      const std::uint64_t began = cluster.log_begins(1);
      for (const std::uint32_t node : {1, 2, 3}) cluster.crash(node);
      ASSERT_GT(cluster.rot_snapshots(1, true, SIZE_MAX, 1), 0u);
      cluster.deny_snapshots(1);
      cluster.deny_segments(1);
      cluster.restart(1);
      client.sleep(kSoon);
      cluster.deny_snapshots(1, false);
      client.sleep(kSoon);
      EXPECT_EQ(cluster.log_begins(1), began) << cluster.inspect(1);
      cluster.deny_segments(1, false);
      client.sleep(kSoon);
      EXPECT_EQ(cluster.applied(1), 2u) << cluster.inspect(1);
    });
  });
}

// Every node has transaction 1 in its log alone, and of its states only the one behind that, which it cannot open.
void leave_states_beyond_history(Cluster& cluster, Client& client) {
  commit_and_save_each(cluster, client, 0, 2);
  for (const std::uint32_t node : {1, 2, 3}) cluster.crash(node);
  for (const std::uint32_t node : {1, 2, 3}) {
    ASSERT_GT(cluster.rot_snapshots(node, true, SIZE_MAX, 1), 0u);
    ASSERT_GT(cluster.rot_segments(node, true, 1), 0u);
    cluster.deny_snapshots(node);
    cluster.restart(node);
  }
  client.sleep(kSoon);
}

// When that state could be opened again, a node let its log go. And a disk that has no room at first must not cost the state.
TEST(Scenarios, ALogIsPackedAgainBeforeAStateOfItsOwnTakesItsPlace) {
  for (const bool full : {false, true}) {
    for_seeds([full](std::uint64_t seed) {
      Cluster cluster({.seed = seed});
      expect_run(cluster, [&](Client& client) {
        leave_states_beyond_history(cluster, client);
        for (const std::uint32_t node : {1, 2, 3}) cluster.fill_disk(node, full);
        deny_everywhere(cluster, &Cluster::deny_snapshots, false);
        client.sleep(kSoon);
        for (const std::uint32_t node : {1, 2, 3}) cluster.fill_disk(node, false);
        client.sleep(kSoon);
        expect_to_read(client, 1, noise(1));
      });
    });
  }
}

// Nodes 1 and 2 have transaction 2, the one in its history and the other in its log. Nobody can open a segment.
void leave_a_copy_in_a_log(Cluster& cluster, Client& client) {
  commit_and_save_each(cluster, client, 0, 2);
  cluster.crash(3);
  deny_everywhere(cluster, &Cluster::deny_segments, true);
  commit_and_save_at(cluster, client, 1, 2);
  cluster.crash(2);
}

void expect_the_copy_to_serve(Cluster& cluster, Client& client) {
  cluster.crash(1);
  cluster.deny_snapshots(2, false);
  deny_everywhere(cluster, &Cluster::deny_segments, false);
  cluster.restart(3);
  client.sleep(io::seconds(20));
  expect_to_read(client, 2, noise(2));
}

// A node could open nothing, and took a later state from one whose history could not be opened either. With that its log went.
TEST(Scenarios, ALogStaysWhileNothingTellsWhereItBegins) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      leave_a_copy_in_a_log(cluster, client);
      cluster.deny_snapshots(2);
      cluster.restart(2);
      client.sleep(io::seconds(20));
      EXPECT_TRUE(cluster.disk_status(2).contains("cannot be opened")) << cluster.disk_status(2);
      expect_the_copy_to_serve(cluster, client);
    });
  });
}

// A state had come, and its history had not, when the node died. At the start its own could not be read, and the log began behind that one.
TEST(Scenarios, ALogDoesNotBeginBehindAStateThatHistoryDoesNotReach) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      leave_a_copy_in_a_log(cluster, client);
      cluster.deny_segments(2, false);
      cluster.deny_snapshots(2);
      cluster.restart(2);
      wait_for(client, [&] { return cluster.seen("group.brings_history") > 0; }, io::microseconds(20));
      for (const std::uint32_t node : {1, 2}) cluster.crash(node);
      cluster.deny_snapshots(2, false);
      ASSERT_GT(cluster.rot_snapshots(2, true, SIZE_MAX, 1), 0u);
      cluster.restart(2);
      expect_the_copy_to_serve(cluster, client);
    });
  });
}

// A node with its state fell behind, when the snapshot that its log began behind had gone as damaged. It wanted history from the start,
// got none, and gave up its log.
TEST(Scenarios, ALogIsPackedThoughTheSegmentsBeforeItCannotBeOpened) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      leave_a_copy_in_a_log(cluster, client);
      cluster.crash(1);  // its files were open
      for (const std::uint32_t node : {1, 2}) cluster.restart(node);
      client.sleep(io::seconds(1));
      ASSERT_GT(cluster.rot_snapshots(2, false, SIZE_MAX, 1), 0u);
      wait_for(client, [&] { return cluster.seen("group.damaged_snapshot_goes") > 0; });
      cluster.restart(3);
      client.sleep(kSoon);  // asked by 3, node 2 packs what it has; to that its mender sees
      commit(client, noise(4));
      expect_agreement(cluster, client, 3);
      cluster.isolate(2);
      for (const std::uint32_t node : {1, 3}) cluster.deny_segments(node, false);  // else their logs wait
      client.sleep(kSoon);
      for (const std::uint64_t first : {5, 7}) commit_and_save_at(cluster, client, 3, first);
      for (const std::uint32_t node : {1, 3}) cluster.crash(node);
      cluster.deny_segments(3);
      cluster.restart(3);
      cluster.heal();
      client.sleep(io::seconds(20));
      EXPECT_EQ(cluster.applied(2), 9u);
      EXPECT_GT(cluster.log_begins(2), 8u) << "it has come by a snapshot";
      cluster.crash(3);
      cluster.deny_segments(2, false);
      client.sleep(io::seconds(20));
      for (const std::uint64_t id : {2, 4}) expect_to_read(client, id, noise(id));
    });
  });
}

const std::string kOnlyLogsShowIt(3000, 'x');  // segments have it compressed

// Node 3 is down. Transactions 1 and 2 are in its log, and in a segment that it cannot open, behind the last state that it can read.
void deny_a_segment_behind_the_state(Cluster& cluster, Client& client) {
  commit(client, noise(0));
  save_everywhere(cluster, client);
  for (const std::string& each : {std::string(3000, 'y'), kOnlyLogsShowIt}) commit(client, each);
  save_everywhere(cluster, client);
  cluster.crash(3);
  ASSERT_GT(cluster.rot_snapshots(3, false, 1), 0u);
  cluster.deny_segments(3);
}

// A node removed such a segment at once, to pack its log anew. But that was damaged, and so was the other node's history.
TEST(Scenarios, ASegmentThatCannotBeOpenedStaysThoughTheLogHasItsEntries) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      deny_a_segment_behind_the_state(cluster, client);
      ASSERT_GT(cluster.rot(3, kOnlyLogsShowIt), 0u);
      commit_and_save_at(cluster, client, 2, 3);
      for (const std::uint32_t node : {1, 2}) cluster.crash(node);
      ASSERT_GT(cluster.rot_segments(2, false), 0u);
      for (const std::uint32_t node : {2, 3}) cluster.restart(node);
      client.sleep(io::seconds(20));
      cluster.deny_segments(3, false);
      client.sleep(io::seconds(40));
      expect_to_read(client, 2, kOnlyLogsShowIt);
    });
  });
}

// Could a catch-up take its name, when the damage of the log comes to light only after that has begun?
TEST(Scenarios, ACatchUpYieldsToASegmentThatCannotBeOpened) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192});
    expect_run(cluster, [&](Client& client) {
      deny_a_segment_behind_the_state(cluster, client);
      commit_and_save_at(cluster, client, 1, 3);
      commit_and_save_at(cluster, client, 2, 5);
      const std::uint64_t saved = cluster.seen("group.snapshot_saved");
      cluster.restart(3);
      wait_for(client, [&] { return cluster.seen("group.snapshot_saved") > saved; }, io::microseconds(20));
      for (const std::uint32_t node : {1, 2}) cluster.clog(node, 3, kSoon);  // history comes before any body
      ASSERT_GT(cluster.rot(3, kOnlyLogsShowIt), 0u);
      client.sleep(kSoon * 2);
      EXPECT_EQ(cluster.seen("group.catch_up_yields_to_a_segment"), 1u);
      cluster.deny_segments(3, false);
      client.sleep(kSoon);
      expect_agreement(cluster, client, 3);
    });
  });
}

// Could one that is never opened again keep a node from packing, until its disk is full?
TEST(Scenarios, ASegmentThatCannotBeOpenedGivesWayToAFullJournal) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 8192, .journal_writes = 16, .journal_bytes = 8u << 20});
    expect_run(cluster, [&](Client& client) {
      deny_a_segment_behind_the_state(cluster, client);
      cluster.restart(3);
      client.sleep(kSoon);
      const std::uint64_t began = cluster.log_begins(3);
      for (std::uint64_t i = 3; i < 2000 && cluster.log_begins(3) == began; ++i) commit(client, noise(i));
      EXPECT_GT(cluster.log_begins(3), began) << cluster.inspect(3);
    });
  });
}

}  // namespace
}  // namespace reel::testing
