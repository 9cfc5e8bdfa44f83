// Disks that fail, lie or are slow, and power that fails meanwhile: S52, S59, S60 and S62 of the list of known hard bugs of
// consensus systems.
#include <gtest/gtest.h>

#include <string>

#include "harness/scenarios/script.h"

namespace reel::testing {
namespace {

// A sync failed, the next one succeeded, and what the first had covered was taken for durable.
TEST(Scenarios, S52AFailedSyncIsNotTriedAgain) {
  for_seeds_under_load([](Cluster& cluster, Client& client, Load& load) {
    for (int round = 0; round < 6; ++round) {
      const std::uint32_t leader = next_leader(cluster, client);
      const std::uint32_t failing = round % 2 == 0 ? leader : cluster.follower(1);
      cluster.fail_disk_once(failing, DiskError::sync);
      wait_for(client, [&] { return !cluster.stopped(failing).empty(); });
      // Whoever else acknowledged something has it, and no other.
      const std::uint64_t answered = load.committed;
      commit(client, "without it");
      EXPECT_GE(client.high_water(0, kSoon).value_or(0), answered);
      cluster.restart(failing);
      expect_agreement(cluster, client, 3);
    }
    load.stop = true;
    commit(client, "after");
    expect_agreement(cluster, client, 3);
  });
}

// What befalls a disk for a while, so that its node must stop.
struct Trouble {
  std::function<void(Cluster&, std::uint32_t node)> begins;
  std::function<void(Cluster&, std::uint32_t node)> ends = [](Cluster&, std::uint32_t) {};
  std::string says;  // the node, of why it stopped
};

// The leader meets it, and a follower, and so on: each stops and says why, the others have whatever was answered, and it comes back.
void expect_an_honest_stop(const Trouble& trouble) {
  constexpr std::size_t kBytes = 10'000;  // a write of one sector cannot be cut short
  const auto scenario = [&trouble](Cluster& cluster, Client& client, Load& load) {
    for (int round = 0; round < 4; ++round) {
      const std::uint32_t leader = next_leader(cluster, client);
      const std::uint32_t failing = round % 2 == 0 ? leader : cluster.follower(1);
      while (cluster.stopped(failing).empty()) {
        trouble.begins(cluster, failing);  // again, if it met what can be repeated
        client.sleep(io::milliseconds(5));
      }
      EXPECT_NE(cluster.stopped(failing).find(trouble.says), std::string::npos) << cluster.stopped(failing);
      const std::uint64_t answered = load.committed;
      commit(client, "without it");
      EXPECT_GE(client.high_water(0, kSoon).value_or(0), answered);
      trouble.ends(cluster, failing);
      cluster.restart(failing);
      expect_agreement(cluster, client, 3);
      EXPECT_EQ(cluster.stopped(failing), "");
    }
    load.stop = true;
  };
  for_seeds_under_load(scenario, kBytes);
}

// A write failed, or was cut short, and counted as written.
TEST(Scenarios, AWriteThatFailsIsNotTakenForOne) {
  for (const DiskError error : {DiskError::device, DiskError::cut_short}) {
    SCOPED_TRACE(error == DiskError::device ? "EIO" : "cut short");
    expect_an_honest_stop(
        {.begins = [error](Cluster& cluster, std::uint32_t node) { cluster.fail_disk_once(node, error); },
         .says = "I/O error"});
  }
}

// There was no room, but nobody said so before the write, or before the sync: what it was to make durable was gone.
TEST(Scenarios, ADiskThatIsFullAtTheSyncHoldsNothing) {
  for (const DiskFull refuses : {DiskFull::writes, DiskFull::syncs}) {
    SCOPED_TRACE(refuses == DiskFull::writes ? "writes" : "syncs");
    expect_an_honest_stop(
        {.begins = [refuses](Cluster& cluster,
                             std::uint32_t node) { cluster.fill_disk(node, true, refuses); },
         .ends = [](Cluster& cluster, std::uint32_t node) { cluster.fill_disk(node, false); },
         .says = "no space): free some space"});
  }
}

// The kernel had made a file system read-only, and its node went on as if it could keep its word.
TEST(Scenarios, WhoseDiskIsReadOnlyStops) {
  expect_an_honest_stop(
      {.begins = [](Cluster& cluster, std::uint32_t node) { cluster.protect_disk(node); },
       .ends = [](Cluster& cluster, std::uint32_t node) { cluster.protect_disk(node, false); },
       .says = "read-only"});
}

// A vote was given that the disk did not take, and after a restart it was given to somebody else, too.
TEST(Scenarios, AVoteThatCannotBeKeptIsNotGiven) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t leader = next_leader(cluster, client);
      const std::uint32_t voter = cluster.follower(1);
      client.sleep(io::milliseconds(200));
      cluster.protect_disk(voter);
      cluster.crash(leader);
      for (int i = 0; i < 1000; ++i) {
        ASSERT_EQ(cluster.leader(), 0u) << "elected by a vote that nobody remembers";
        client.sleep(io::milliseconds(5));
      }
      EXPECT_NE(cluster.stopped(voter), "");
      cluster.protect_disk(voter, false);
      cluster.restart(voter);
      commit(client, "after");
      cluster.restart(leader);
      expect_agreement(cluster, client, 3);
    });
  });
}

// While a node started, a read failed once, or brought only a part: what it had not seen of its log was forgotten.
TEST(Scenarios, AReadThatFailsOnceHidesNothingFromANodeThatStarts) {
  for (const DiskError error : {DiskError::device, DiskError::cut_short}) {
    for_seeds([error](std::uint64_t seed) {
      SCOPED_TRACE(error == DiskError::device ? "EIO" : "cut short");
      Cluster cluster({.seed = seed, .nodes = 1});  // nobody else has anything
      expect_run(cluster, [&](Client& client) {
        std::uint64_t count = 0;
        bool has_read_all = false;
        for (int round = 0; !has_read_all; ++round) {
          for (int i = 0; i < 3; ++i, ++count) commit(client, "entry " + std::to_string(count));
          const std::uint64_t boots = cluster.seen("journal.found");
          cluster.crash(1);
          cluster.restart(1);
          client.sleep(io::microseconds(100) * round);
          has_read_all = cluster.seen("journal.found") > boots;
          cluster.fail_disk_once(1, error);
          client.sleep(io::milliseconds(20));
          if (!cluster.stopped(1).empty()) cluster.restart(1);  // it was a write
        }
        commit(client, "last");
        EXPECT_EQ(log_of(client).size(), count + 1);
      });
    });
  }
}

// The power failed while damage was being repaired, and the repair was what was damaged then.
TEST(Scenarios, S59PowerFailsWhileANodeIsRepaired) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      for (int i = 0; i < 12; ++i) commit(client, "body " + std::to_string(i) + ";");
      client.sleep(io::milliseconds(300));
      for (std::uint32_t round = 0; round < 9; ++round) {
        const std::uint32_t node = round % 3 + 1;
        cluster.crash(node);
        for (const char* body : {"body 3;", "body 4;", "body 7;"}) ASSERT_GT(cluster.rot(node, body), 0u);
        cluster.restart(node);
        const io::Duration moment =
            io::microseconds(50) * round + io::microseconds(10) * static_cast<std::int64_t>(seed);
        for (int times = 0; times < 3; ++times) {
          const std::uint64_t before = cluster.seen("group.brings_bodies");
          const auto is_under_way = [&] { return cluster.seen("group.brings_bodies") > before; };
          for (int i = 0; i < 1000 && !is_under_way(); ++i) client.sleep(io::microseconds(50));
          ASSERT_TRUE(is_under_way() || times > 0);
          client.sleep(moment);
          cluster.power_loss();
        }
        client.sleep(io::seconds(2));
        ASSERT_EQ(cluster.stopped(node), "");
        commit(client, "meanwhile");
      }
      const auto log = log_of(client);
      ASSERT_EQ(log.size(), 21u);
      for (std::uint64_t i = 0; i < 12; ++i) EXPECT_EQ(log.at(i), "body " + std::to_string(i) + ";");
    });
  });
}

// A disk wrote to the wrong place, or not at all, or read from there, and said that all was well. Each node's disk does so with the
// same body, one after the other: only what was brought back in between can be brought back from.
TEST(Scenarios, S60WhatADiskMixesUpComesFromTheOthers) {
  for (const DiskMistake mistake : {DiskMistake::lost_write, DiskMistake::misdirected_write,
                                    DiskMistake::stale_read, DiskMistake::misdirected_read}) {
    for_seeds([mistake](std::uint64_t seed) {
      SCOPED_TRACE("mistake " + std::to_string(static_cast<int>(mistake)));
      Cluster cluster({.seed = seed});
      expect_run(cluster, [&](Client& client) {
        for (int i = 0; i < 10; ++i) commit(client, "body " + std::to_string(i));
        client.sleep(io::milliseconds(300));
        for (std::uint32_t node = 1; node <= 3; ++node) {
          cluster.crash(node);
          ASSERT_GT(cluster.mistake(node, "body 4", mistake), 0u);
          cluster.restart(node);
          client.sleep(io::seconds(2));
          ASSERT_EQ(cluster.stopped(node), "");
          commit(client, "meanwhile");
        }
        const auto log = log_of(client);
        ASSERT_EQ(log.size(), 13u);
        for (std::uint64_t i = 0; i < 10; ++i) EXPECT_EQ(log.at(i), "body " + std::to_string(i));
      });
    });
  }
}

// How many transactions the load gets committed in a second.
std::uint64_t commits_of_a_second(Client& client, const Load& load) {
  const std::uint64_t before = load.committed;
  client.sleep(io::seconds(1));
  return load.committed - before;
}

// The slowest of three disks set the pace of all.
TEST(Scenarios, S62AFollowerWithASlowDiskHoldsNobodyUp) {
  for_seeds_under_load([](Cluster& cluster, Client& client, Load& load) {
    commit(client, "before");
    const std::uint32_t leader = cluster.leader();
    const std::uint64_t usual = commits_of_a_second(client, load);
    cluster.slow_disk(cluster.follower(1), 100);
    EXPECT_GE(commits_of_a_second(client, load), usual / 2);
    EXPECT_EQ(cluster.leader(), leader);
    load.stop = true;
    expect_agreement(cluster, client, 3);
  });
}

// A leader whose disk was a hundred times slower than the others' kept the lead, and everybody waited for it.
TEST(Scenarios, S62ALeaderWithASlowDiskMakesRoom) {
  for_seeds_under_load([](Cluster& cluster, Client& client, Load& load) {
    commit(client, "before");
    const std::uint32_t slow = cluster.leader();
    const std::uint64_t usual = commits_of_a_second(client, load);
    cluster.slow_disk(slow, 100);
    EXPECT_GE(commits_of_a_second(client, load), usual / 20) << "writes go on";
    (void)next_leader(cluster, client, slow);
    client.sleep(io::seconds(1));
    EXPECT_GE(commits_of_a_second(client, load), usual / 4);
    EXPECT_NE(cluster.leader(), slow);
    load.stop = true;
    expect_agreement(cluster, client, 3);
  });
}

// A disk ran full, and its node stopped, or went on leading and refused everybody while others had room.
TEST(Scenarios, WhoseDiskIsFullLetsAnotherOneLead) {
  for_seeds_under_load([](Cluster& cluster, Client& client, Load& load) {
    for (int round = 0; round < 3; ++round) {
      const std::uint32_t full = next_leader(cluster, client);
      cluster.fill_disk(full);
      (void)next_leader(cluster, client, full);
      commit(client, "elsewhere");
      client.sleep(io::milliseconds(500));  // what is left of its log is used up
      commit(client, "without it");
      EXPECT_EQ(cluster.stopped(full), "");
      cluster.fill_disk(full, false);
      expect_agreement(cluster, client, 3);
    }
    load.stop = true;
  });
}

// All disks ran full, and what would have made room for more could not be said any more: clients had taken the rest of the log,
// or those who still had room had let the others use up theirs.
TEST(Scenarios, FullDisksLeaveRoomForOrders) {
  for (const io::Duration between : {io::Duration{}, io::milliseconds(700)}) {
    for_seeds_under_load([&](Cluster& cluster, Client& client, Load& load) {
      const std::uint32_t leader = next_leader(cluster, client);
      for (const std::uint32_t node : {cluster.follower(1), cluster.follower(2), leader}) {
        cluster.fill_disk(node);
        client.sleep(between);
      }
      while (client.append({.data = "more"}, 0, io::seconds(3)).has_value()) {
      }
      EXPECT_EQ(client.create_partitions(2, kSoon), 2u);
      for (std::uint32_t node = 1; node <= 3; ++node) cluster.crash(node);
      for (std::uint32_t node = 1; node <= 3; ++node) cluster.restart(node);
      client.sleep(io::seconds(1));
      for (std::uint32_t node = 1; node <= 3; ++node) {
        EXPECT_EQ(cluster.stopped(node), "");
        cluster.fill_disk(node, false);
      }
      commit(client, "there is room");
      expect_agreement(cluster, client, 3);
      load.stop = true;
    });
  }
}

TEST(Scenarios, DisksThatFillInTurnLeaveRoomForOrders) {
  // The second full disk was the leader's, so another node led. That one had yet to hear of the first, which was stuck, and let clients
  // take what the second had left.
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .journal_writes = 128});
    expect_run(cluster, [&](Client& client) {
      const std::string large = noise(seed, 16'000);
      const std::uint32_t leader = next_leader(cluster, client);
      cluster.fill_disk(cluster.follower(1));
      for (int i = 0; i < 40; ++i) commit(client, large);
      cluster.fill_disk(leader);
      while (client.append({.data = large}, 0, io::seconds(3)).has_value()) {
      }
      EXPECT_EQ(client.create_partitions(2, kSoon), 2u);
    });
  });
}

TEST(Scenarios, ALeaderWithSpaceSaysThatOthersHaveNone) {
  // Its clients could wait for their timeouts, and never hear what to do.
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .journal_writes = 128});
    expect_run(cluster, [&](Client& client) {
      for (const std::uint32_t node : others_than(next_leader(cluster, client))) cluster.fill_disk(node);
      while (client.append({.data = "more"}, 0, io::seconds(3)).has_value()) {
      }
      EXPECT_GT(cluster.seen("group.refuses_for_want_of_space"), 0u);
      EXPECT_EQ(client.create_partitions(2, kSoon), 2u);
    });
  });
}

// History fills these disks; then an operator drops most of it, as `reel status` advises.
void fill_and_drop(std::uint64_t seed, const std::vector<std::uint32_t>& small) {
  constexpr std::uint64_t kCapacity = 6u << 20;
  constexpr std::size_t kBytes = 16'000;
  Cluster cluster(
      {.seed = seed, .segment_bytes = 1u << 16, .journal_writes = 128, .journal_bytes = 2u << 20});
  for (const std::uint32_t node : small) cluster.limit_disk(node, kCapacity);
  expect_run(cluster, [&](Client& client) {
    std::uint64_t appended = 0;
    while (appended < kCapacity / kBytes &&
           client.append({.data = noise(appended, kBytes)}, 0, io::seconds(3)))
      ++appended;
    ASSERT_GT(cluster.seen("node.no_space_for_a_journal_file"), 0u);
    ASSERT_TRUE(client.drop_before(appended - appended / 4, 0, kSoon));
    client.sleep(io::seconds(10));
    commit(client, "there is room");
    expect_agreement(cluster, client, 3);
  });
}

TEST(Scenarios, DroppingHistoryMakesRoomOnAllDisks) {
  // The order, or what it sets off, could need the very space that it is to free.
  for_seeds([](std::uint64_t seed) { fill_and_drop(seed, {1, 2, 3}); });
}

TEST(Scenarios, DroppingHistoryMakesRoomOnADiskThatCannotWriteTheOrder) {
  // The others went on without it, so the order lay far behind what its log had room for; it stayed full, and out of the quorum.
  for_seeds([](std::uint64_t seed) { fill_and_drop(seed, {2}); });
}

}  // namespace
}  // namespace reel::testing
