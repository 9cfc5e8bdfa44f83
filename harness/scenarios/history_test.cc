// Snapshots and what has left the log: S34, S40 to S45 of the list of known hard bugs of consensus systems.
#include <gtest/gtest.h>

#include <string>

#include "harness/scenarios/script.h"
#include "harness/simulation/stopping.h"

namespace reel::testing {
namespace {

constexpr std::uint64_t kSegmentBytes = 8192;
constexpr std::uint64_t kFirst = 5000;  // transaction of a log without its beginning

// Until no node that runs has its first entries in its log any more.
void append_until_compacted(Cluster& cluster, Client& client, std::uint32_t nodes, std::size_t bytes = 200) {
  const std::string text(bytes, 'x');
  for (int i = 0; i < 2000; ++i) {
    bool all = true;
    for (std::uint32_t node = 1; node <= nodes; ++node) {
      all = all && (cluster.term(node) == 0 || cluster.log_begins(node) > 1);
    }
    if (all) return;
    commit(client, text + std::to_string(i));
  }
  FAIL() << "nothing ever leaves the log";
}

// The log gave up its beginning while an append was put together: what went out had a gap in it.
TEST(Scenarios, S34NoAppendSkipsWhatLeavesTheLogMeanwhile) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = kSegmentBytes});
    Load load;
    cluster.start(load.program());
    expect_run(cluster, [&](Client& client) {
      const std::string text(200, 'z');
      std::uint32_t close = 0;
      for (int round = 0; round < 6; ++round) {
        const std::uint32_t leader = next_leader(cluster, client);
        const std::uint32_t away = cluster.follower(1);
        if (away == 0) continue;
        cluster.cut_from_peers(away);
        // Back when what it needs next is about to go, or has just gone.
        const std::uint64_t needs = cluster.applied(away) + 1;
        const std::uint64_t distance = 5 * static_cast<std::uint64_t>(round);
        for (int i = 0; i < 1000 && cluster.log_begins(leader) + 20 < needs + distance; ++i) {
          (void)client.append({.data = text}, 0, io::milliseconds(200));
        }
        close += cluster.log_begins(leader) <= needs ? 1 : 0;
        cluster.heal();
        for (int i = 0; i < 30; ++i) (void)client.append({.data = text}, 0, io::milliseconds(200));
      }
      load.stop = true;
      commit(client, "last");
      expect_agreement(cluster, client, 3);
      EXPECT_GT(close, 0u) << "its entries were never there any more";
      EXPECT_EQ(log_of(client).size(), client.high_water().value_or(0));
    });
  });
}

// The same, of an append that waits for a slow read of its first bodies. A follower refuses a gap, but none may be sent.
TEST(Scenarios, S34AnAppendThatWaitsForTheDiskGetsNoGap) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 4 * kSegmentBytes, .cache_bytes = 6 * kSegmentBytes});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t leader = cluster.leader();
      const std::uint32_t away = cluster.follower(1);
      const auto append = [&](int entries) {
        for (int i = 0; i < entries; ++i) {
          commit(client, std::string(3000, 'z'));
          client.sleep(io::milliseconds(10));
        }
      };
      for (int round = 0; round < 12; ++round) {
        cluster.cut(leader, away);
        append(17 + round % 4);
        cluster.slow_disk(leader, 4000);
        cluster.heal();
        client.sleep(io::milliseconds(110));  // two heartbeats find out what it lacks
        cluster.slow_disk(leader, 1);
        append(8);
        expect_agreement(cluster, client, 3);
      }
      EXPECT_GT(cluster.seen("group.send_waits_for_body"), 0u);
      EXPECT_EQ(cluster.seen("raft.malformed_message"), 0u) << "an append with a gap";
    });
  });
}

// A follower that was away until the leader's log began behind its end was probed for ever: the snapshot lay exactly at the
// last index, or the first append behind it was refused.
TEST(Scenarios, S40WhoWasAwayForTooLongGetsASnapshotAndGoesOn) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = kSegmentBytes});
    expect_run(cluster, [&](Client& client) {
      commit(client, "first");
      const std::uint32_t away = cluster.follower(1);
      const std::uint64_t had = cluster.applied(away);
      cluster.crash(away);
      append_until_compacted(cluster, client, 3);
      cluster.restart(away);
      expect_agreement(cluster, client, 3);
      EXPECT_GT(cluster.log_begins(away), had + 1);
      commit(client, "last");
      expect_agreement(cluster, client, 3);
      // It serves what it never had in its log.
      make_leader(cluster, client, away);
      EXPECT_EQ(times(client, "first"), 1u);
      EXPECT_EQ(times(client, "last"), 1u);
    });
  });
}

// A disk whose syncs lie keeps the entries behind a snapshot, and loses the manifest that explains the gap before them. The node
// could go on with a log that has a hole, or stop with words for which the oracles know no verdict.
TEST(Scenarios, WhoLosesTheManifestBehindASnapshotRefusesToStart) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = kSegmentBytes});
    expect_run(cluster, [&](Client& client) {
      commit(client, "first");
      expect_agreement(cluster, client, 3);
      const std::uint32_t away = cluster.follower(1);
      cluster.crash(away);
      cluster.copy_disk(away);
      append_until_compacted(cluster, client, 3);
      cluster.restart(away);
      commit(client, "behind it");
      expect_agreement(cluster, client, 3);
      ASSERT_EQ(cluster.seen("group.snapshot_replaces_the_log"), 1u);
      cluster.restore_file(away, "manifest");
      cluster.restart(away);
      client.sleep(io::seconds(1));
      EXPECT_STREQ(harness::verdict_of_stop(cluster.stopped(away)), "node.stopped_by.a_gap_in_a_log")
          << cluster.stopped(away);
      cluster.replace_disk(away);
      cluster.restart(away);
      commit(client, "last");
      expect_agreement(cluster, client, 3);
    });
  });
}

// The other way round: it keeps the manifest, and loses the cut of the log that came before. What had been cut stands at the commit
// index again, and could be applied.
TEST(Scenarios, WhoLosesACutBelowItsCommitIndexRefusesToStart) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "first");
      const std::uint32_t deposed = cluster.leader();
      cluster.cut_from_peers(deposed);
      ASSERT_FALSE(client.append({.data = "cut"}, 0, io::milliseconds(50)).has_value());
      cluster.copy_disk(deposed);
      (void)next_leader(cluster, client, deposed);
      cluster.heal();
      client.sleep(io::seconds(5));  // the manifest is written now and then
      ASSERT_EQ(cluster.seen("raft.truncated"), 1u);
      cluster.restore_file(deposed, "journal-0000000000000001");
      cluster.restart(deposed);
      client.sleep(io::seconds(1));
      EXPECT_STREQ(harness::verdict_of_stop(cluster.stopped(deposed)), "node.stopped_by.damage")
          << cluster.stopped(deposed);
      EXPECT_EQ(times(client, "cut"), 0u);
    });
  });
}

// Whoever was restarted while it was brought up began from the beginning each time, and never came to an end if the state was large.
TEST(Scenarios, WhoCrashesWhileItIsBroughtUpGoesOn) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = kSegmentBytes});
    expect_run(cluster, [&](Client& client) {
      commit(client, "first");
      const std::uint32_t away = cluster.follower(1);
      cluster.crash(away);
      append_until_compacted(cluster, client, 3);
      cluster.slow_disk(away, 200);
      for (int i = 0; i < 100 && cluster.seen("group.snapshot_resumed") == 0; ++i) {
        const std::uint64_t before = cluster.seen("group.needs_a_snapshot");
        cluster.restart(away);
        wait_for(client, [&] { return cluster.seen("group.needs_a_snapshot") > before; });
        client.sleep(io::milliseconds(5) * i);
        cluster.crash(away);
      }
      EXPECT_GT(cluster.seen("group.snapshot_resumed"), 0u);
      cluster.slow_disk(away, 1);
      cluster.restart(away);
      commit(client, "last");
      expect_agreement(cluster, client, 3);
      make_leader(cluster, client, away);
      EXPECT_EQ(times(client, "first"), 1u);
    });
  });
}

// For each moment of what `begins` starts on a follower: its disk changes nothing for a while, so it removes nothing either. A node
// that has nothing to write to its journal just then lives through that, and no start tidies up behind it.
void for_read_only_moments(const std::function<void(Cluster&, Client&, std::uint32_t)>& begins,
                           const std::function<void(Cluster&, Client&)>& expect) {
  constexpr int kMoments = 50;
  int survived = 0;
  for (int moment = 0; moment < kMoments; ++moment) {
    SCOPED_TRACE("moment " + std::to_string(moment));
    Cluster cluster({.segment_bytes = kSegmentBytes});
    expect_run(cluster, [&](Client& client) {
      (void)next_leader(cluster, client);
      const std::uint32_t node = cluster.follower(1);
      begins(cluster, client, node);
      client.sleep(io::microseconds(150) * moment);
      cluster.protect_disk(node);
      client.sleep(io::milliseconds(2));
      cluster.protect_disk(node, false);
      if (!cluster.stopped(node).empty()) return;
      ++survived;
      expect(cluster, client);
    });
  }
  EXPECT_GT(survived, kMoments / 2);
}

constexpr io::Duration kClosely = io::microseconds(20);

// What a failed attempt has left of a snapshot or of history could hold its name against every later one.
TEST(Scenarios, WhoCannotRemoveWhatItWasBroughtIsBroughtUpAllTheSame) {
  for_read_only_moments(
      [](Cluster& cluster, Client& client, std::uint32_t node) {
        cluster.crash(node);
        append_until_compacted(cluster, client, 3);
        cluster.restart(node);
        wait_for(client, [&] { return cluster.seen("group.needs_a_snapshot") > 0; }, kClosely);
      },
      [](Cluster& cluster, Client& client) { expect_agreement(cluster, client, 3); });
}

// The same of a segment that it made itself: nothing would ever leave its journal again.
TEST(Scenarios, WhoCannotRemoveHalfASegmentCompactsAllTheSame) {
  for_read_only_moments(
      [](Cluster& cluster, Client& client, std::uint32_t node) {
        commit(client, std::string(kSegmentBytes, 'x'));
        wait_for(client, [&] { return cluster.applied(node) > 0; }, kClosely);
      },
      [](Cluster& cluster, Client& client) {
        client.sleep(io::seconds(1));
        append_until_compacted(cluster, client, 3);
      });
}

// A snapshot was installed over what was newer, and the state went back. Here it is offered, twice and out of order, by a leader whose
// log begins too late for a follower; and before it has come another node leads, whose log still has everything.
TEST(Scenarios, S41AStateThatComesTooLateTakesNothingBack) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = kSegmentBytes});
    expect_run(cluster, [&](Client& client) {
      const std::string text(200, 'x');
      commit(client, text);
      const std::uint32_t leader = next_leader(cluster, client);
      const std::uint32_t away = cluster.follower(1);
      const std::uint32_t next = cluster.follower(2);
      cluster.crash(away);
      cluster.slow_disk(next, 200);  // so it saves its own state later
      for (int i = 0; i < 2000 && cluster.log_begins(leader) == 1; ++i) commit(client, text);
      cluster.shuffle(400);
      cluster.restart(away);
      wait_for(client, [&] { return cluster.term(away) != 0; });
      cluster.slow_disk(away, 300);
      client.sleep(io::milliseconds(60));
      ASSERT_EQ(cluster.log_begins(next), 1u);
      EXPECT_TRUE(client.transfer(next));
      std::uint64_t had = 0;
      for (int i = 0; i < 200; ++i) {
        (void)client.append({.data = text}, 0, io::milliseconds(10));
        EXPECT_GE(cluster.applied(away), had) << "it went back";
        had = cluster.applied(away);
      }
      EXPECT_GT(had, 100u);
      cluster.heal();
      expect_agreement(cluster, client, 3);
    });
  });
}

// A snapshot that was installed kept a tail behind it that contradicts it. Here it ends in the middle of one that nobody else has.
TEST(Scenarios, S42ATailThatContradictsTheSnapshotGoes) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .call_timeout = io::milliseconds(4), .segment_bytes = kSegmentBytes});
    expect_run(cluster, [&](Client& client) {
      commit(client, "first");
      const std::uint32_t old = next_leader(cluster, client);
      cluster.cut_from_peers(old);
      constexpr std::uint64_t kTail = 60;
      for (std::uint64_t i = 0; i < kTail; ++i) (void)client.append({.data = "tail"}, 0, io::Duration{});
      const std::uint32_t next = next_leader(cluster, client, old);
      cluster.crash(old);
      append_until_compacted(cluster, client, 3, 8000);
      EXPECT_LT(cluster.log_begins(next), kTail);
      cluster.heal();
      cluster.restart(old);
      expect_agreement(cluster, client, 3);
      // Its disk agrees with that, too.
      commit(client, "behind it");
      expect_agreement(cluster, client, 3);
      cluster.crash(old, true);
      cluster.restart(old);
      expect_agreement(cluster, client, 3);
      EXPECT_EQ(cluster.stopped(old), "");
      make_leader(cluster, client, old);
      EXPECT_EQ(log_of(client).size(), client.high_water().value_or(0));
      EXPECT_LE(times(client, "tail"), kTail);
    });
  });
}

// A crash between the snapshot's file, the manifest and the journal left a gap, or a log that began in the wrong place.
TEST(Scenarios, S43PowerFailsWhileStatesAreSavedAndInstalled) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = kSegmentBytes});
    expect_run(cluster, [&](Client& client) {
      const std::string text(300, 'y');
      for (int round = 0; round < 12; ++round) {
        const std::uint32_t away = cluster.follower(1);
        if (away != 0) cluster.crash(away, true);
        for (int i = 0; i < 60; ++i) commit(client, text);
        if (away != 0) cluster.restart(away);
        client.sleep(io::milliseconds(7) * round);
        cluster.power_loss();
      }
      expect_agreement(cluster, client, 3);
      EXPECT_EQ(log_of(client).size(), client.high_water().value_or(0));
    });
  });
}

// A crash found files of the journal gone that the superblock still told of. Here each segment frees more of them than are kept, and
// the power fails at every moment behind that.
TEST(Scenarios, S43PowerFailsWhileTheJournalGivesFilesBack) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .nodes = 1, .segment_bytes = kSegmentBytes, .journal_writes = 2});
    std::uint64_t committed = 0;
    bool stop = false;
    cluster.start([&](Client& writer) {
      const std::string text(1000, 'y');
      while (!stop) committed += writer.append({.data = text}, 0, io::seconds(60)).has_value() ? 1 : 0;
    });
    expect_run(cluster, [&](Client& client) {
      for (int round = 0; round < 10; ++round) {
        const std::uint64_t begins = cluster.log_begins(1);
        while (cluster.log_begins(1) == begins) client.sleep(io::microseconds(50));
        client.sleep(io::microseconds(90) * round +
                     io::microseconds(18) * static_cast<std::int64_t>(seed - 1));
        const std::uint64_t answered = committed;
        cluster.power_loss();
        EXPECT_GE(client.high_water(0, kSoon).value_or(0), answered);
      }
      stop = true;
    });
  });
}

// A state came back without its sessions, so a repeated request was taken for a new one.
TEST(Scenarios, S44SessionsComeBackWithTheState) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = kSegmentBytes});
    bool appended = false;
    bool compacted = false;
    cluster.start([&](Client& client) {
      const auto committed = client.append({.data = "once"});
      ASSERT_TRUE(committed.has_value());
      appended = true;
      wait_for(client, [&] { return compacted; });
      expect_fate(client, *committed);
    });
    expect_run(cluster, [&](Client& client) {
      wait_for(client, [&] { return appended; });
      append_until_compacted(cluster, client, 3);
      cluster.power_loss();
      compacted = true;
      EXPECT_EQ(times(client, "once"), 1u);
    });
  });
}

// The newest of several snapshots could not be read, and between the older one and the log there was a hole.
TEST(Scenarios, S44bAnOlderSnapshotAndTheLogMakeUpForTheNewest) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .nodes = 1, .segment_bytes = kSegmentBytes});  // nobody else has anything
    expect_run(cluster, [&](Client& client) {
      const std::string text(200, 'x');
      std::uint64_t count = 0;
      for (int round = 0; round < 4; ++round) {
        commit(client, text + std::to_string(count++));
        const std::uint64_t begins = cluster.log_begins(1);
        while (count < 2000 && cluster.log_begins(1) == begins)
          commit(client, text + std::to_string(count++));
        client.sleep(io::milliseconds(500));
        cluster.crash(1);
        ASSERT_GT(cluster.rot_snapshots(1, seed % 2 == 0, 1), 0u);
        cluster.restart(1);
        commit(client, text + std::to_string(count++));
        EXPECT_EQ(cluster.stopped(1), "");
        EXPECT_EQ(cluster.applied(1), count);
        client.sleep(io::seconds(2));  // until there are two whole ones again
      }
      EXPECT_EQ(log_of(client).size(), count);
    });
  });
}

// The log was compacted away again before a slow follower had the snapshot: it never arrived.
TEST(Scenarios, S45ASlowFollowerArrivesAlthoughTheLogMovesOn) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = kSegmentBytes});
    Load load;
    cluster.start(load.program());
    expect_run(cluster, [&](Client& client) {
      commit(client, "first");
      const std::uint32_t away = cluster.follower(1);
      const std::uint64_t had = cluster.applied(away);
      cluster.crash(away);
      append_until_compacted(cluster, client, 3);
      cluster.slow_disk(away, 50);
      cluster.restart(away);
      // More than a state, which is old when it comes: it follows the log again.
      const auto arrived = [&] {
        return cluster.log_begins(away) > had + 1 &&
               cluster.applied(away) + 50 >= cluster.applied(cluster.leader());
      };
      for (int i = 0; i < 2000 && !arrived(); ++i) client.sleep(io::milliseconds(10));
      EXPECT_TRUE(arrived());
      load.stop = true;
    });
  });
}

// While a long history came for one partition, its old entries kept all that the others wrote in the journal.
TEST(Scenarios, WhoHoldsUpTheJournalTakesItsHistoryLater) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed,
                     .partitions = 2,
                     .segment_bytes = kSegmentBytes,
                     .journal_writes = 8,
                     .journal_bytes = 1});
    expect_run(cluster, [&](Client& client) {
      commit(client, "first");
      expect_agreement(cluster, client, 3);
      const std::uint32_t away = cluster.follower(1);
      cluster.crash(away);
      for (int i = 0; i < 400; ++i) commit(client, std::string(1000, 'x'));
      cluster.restart(away);
      while (cluster.applied(away) < 400) ASSERT_TRUE(client.append({.data = "meanwhile"}, 1));
      expect_agreement(cluster, client, 3);
      EXPECT_EQ(cluster.seen("group.history_comes_later"), 1u);
      client.sleep(io::seconds(20));  // an election timeout for each of fifty segments
      for (const std::uint32_t other : others_than(away)) cluster.crash(other);
      for (std::uint64_t id = 0; id <= 400; id += 10) {
        const auto kept = client.read(id);
        ASSERT_TRUE(kept && !kept->empty()) << id;
        EXPECT_EQ(kept->front().id, id);
      }
    });
  });
}

// A log that came back from a backup without its beginning. Whoever takes its state from a snapshot must know where it begins, or
// readers of what is gone wait for ever, and locks that nobody remembers count as free.
TEST(Scenarios, ALogWithoutItsBeginningIsTheSameOnWhoeverCatchesUp) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = kSegmentBytes});
    expect_run(cluster, [&](Client& client) {
      ASSERT_TRUE(client.begin_at(kFirst));
      (void)next_leader(cluster, client);
      const std::uint32_t away = cluster.follower(1);
      cluster.crash(away);
      commit(client, "first");
      append_until_compacted(cluster, client, 3);
      cluster.restart(away);
      expect_agreement(cluster, client, 3);
      make_leader(cluster, client, away);
      const auto late =
          client.append({.data = "late", .write_locks = {"key"}, .based_on = kFirst - 2}, 0, kSoon);
      ASSERT_FALSE(late.has_value());
      EXPECT_EQ(late.error().reason, Reason::stale);
      EXPECT_EQ(late.error().id, kFirst);
      EXPECT_TRUE(client.append({.data = "in time", .write_locks = {"key"}, .based_on = kFirst - 1}, 0, kSoon)
                      .has_value());
      EXPECT_FALSE(client.read(kFirst - 1).has_value()) << "nobody has it";
      const auto all = client.read(kFirst);
      ASSERT_TRUE(all.has_value() && !all->empty());
      EXPECT_EQ(all->front().id, kFirst);
      EXPECT_EQ(all->front().data, "first");
    });
  });
}

}  // namespace
}  // namespace reel::testing
