// Commit and replication: S26 to S39 of the list of known hard bugs of consensus systems.
#include <gtest/gtest.h>

#include <string>

#include "harness/scenarios/script.h"
#include "node/raft/raft.h"

namespace reel::testing {
namespace {

// Of calls, where a tail is to be longer than one entry: each costs a timeout, and its leader soon misses its quorum.
constexpr io::Duration kImpatient = io::milliseconds(8);
// Shorter than a message takes, although timers are a little late.
constexpr io::Duration kAtOnce = io::microseconds(1);
// Of a disk: a write takes about two seconds, even if the disk is fast again meanwhile.
constexpr std::int64_t kCrawling = 25'000;

// Puts entries into the log of the leader, and of `with`, that cannot commit there: everybody else is cut off from it.
void leave_a_tail(Cluster& cluster, Client& client, std::uint32_t nodes, std::uint32_t with = 0,
                  int entries = 1) {
  const std::uint32_t leader = next_leader(cluster, client);
  for (std::uint32_t other = 1; other <= nodes; ++other) {
    if (other == leader || other == with) continue;
    cluster.cut(leader, other);
    cluster.cut(other, leader);
  }
  for (int i = 0; i < entries; ++i) {
    (void)client.append({.data = "tail of " + std::to_string(leader)}, 0, io::milliseconds(150 / entries));
  }
}

// The leader of three is deposed while the last write of a long tail is under way. Returns its successor, who has told nobody yet.
std::uint32_t depose_while_writing(Cluster& cluster, Client& client) {
  const std::uint32_t slow = cluster.leader();
  leave_a_tail(cluster, client, 3, 0, 20);
  cluster.slow_disk(slow, kCrawling);
  (void)client.append({.data = "overtaken"}, 0, kImpatient);
  cluster.slow_disk(slow, 1);
  wait_for(client, [&] { return cluster.leader() != 0 && cluster.leader() != slow; }, kAtOnce);
  cluster.heal();
  return cluster.leader();
}

// The oracles believe what a node calls durable until its power fails.
void expect_durable(Cluster& cluster, Client& client, std::uint32_t node) {
  cluster.crash(node, true);
  cluster.slow_disk(node, 1);
  cluster.restart(node);
  commit(client, "after");
}

// Figure 8 of the Raft paper: an entry of an earlier term on a majority was called committed, and then overwritten.
TEST(Scenarios, S26AnEntryOfAnEarlierTermDoesNotCommitByCounting) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .nodes = 5});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      // (a) a leader and one other hold an entry; (b) the leader dies, another one takes over and leaves a tail of its own;
      // (c) the first comes back and may lead again, and what it had is replicated further.
      for (int round = 0; round < 4; ++round) {
        const std::uint32_t leader = next_leader(cluster, client);
        leave_a_tail(cluster, client, 5, cluster.follower(1));
        cluster.crash(leader);
        cluster.heal();
        const std::uint32_t second = next_leader(cluster, client);
        leave_a_tail(cluster, client, 5);
        cluster.crash(second);
        cluster.restart(leader);
        cluster.heal();
        cluster.crash(next_leader(cluster, client));
        cluster.restart(second);
        client.sleep(io::milliseconds(20));
        for (std::uint32_t node = 1; node <= 5; ++node) {
          if (cluster.term(node) == 0) cluster.restart(node);
        }
      }
      commit(client, "after");
      expect_agreement(cluster, client, 5);
      EXPECT_EQ(times(client, "before"), 1u);
    });
  });
}

// The same step by step. The tail is too large for one message, so its beginning travels without an entry of the leader's term.
TEST(Scenarios, S26WhatAMajorityHoldsMayStillBeOverwritten) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .call_timeout = kImpatient});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t first = cluster.leader();
      client.sleep(io::milliseconds(10));
      cluster.cut_from_peers(first);
      const std::string small = "fits into a probe", large(raft::Options{}.append_bytes_max, 'x');
      for (const std::string& data : {small, large}) (void)client.append({.data = data}, 0, kImpatient);
      // (b) The second leader has an entry in the same place, and nobody else gets it.
      wait_for(client, [&] { return cluster.leader() != 0 && cluster.leader() != first; }, kAtOnce);
      const std::uint32_t second = cluster.leader();
      const std::uint32_t third = 6 - first - second;
      cluster.heal();
      cluster.cut_from_peers(second);
      // (c) The first leads again. The third refuses one append, takes the next, and gets no more.
      wait_for(
          client,
          [&] { return cluster.leader() != 0 && cluster.term(cluster.leader()) > cluster.term(second); },
          kAtOnce);
      ASSERT_EQ(cluster.leader(), first) << "the second was cut off too late";
      cluster.clog(third, first, io::milliseconds(10));
      client.sleep(io::milliseconds(5));
      cluster.hang_disk(third, io::milliseconds(30));
      client.sleep(io::milliseconds(20));
      cluster.cut(first, third);
      client.sleep(io::milliseconds(50));
      EXPECT_EQ(cluster.applied(first), 1u);
      // (d) The second overwrites it.
      cluster.crash(first);
      cluster.heal();
      commit(client, "after");
      EXPECT_EQ(cluster.seen("raft.truncated"), 1u) << "the third never held it";
      EXPECT_EQ(times(client, small) + times(client, large), 0u);
    });
  });
}

// A follower with a longer log of its own took the commit index of a heartbeat for its tail, and applied what was never
// committed.
TEST(Scenarios, S27S28ACommitIndexDoesNotCoverAForeignTail) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t old = cluster.leader();
      leave_a_tail(cluster, client, 3, 0, 15);
      (void)next_leader(cluster, client, old);
      for (int i = 0; i < 10; ++i) commit(client, "committed " + std::to_string(i));
      cluster.heal();
      expect_agreement(cluster, client, 3);
      EXPECT_EQ(log_of(client).size(), cluster.applied(old));
    });
  });
}

// An append that came late, or twice, cut away entries that were newer and acknowledged.
TEST(Scenarios, S29LateAppendsDoNotTruncate) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    cluster.shuffle(400);
    Load one;
    Load other;
    cluster.start(one.program());
    cluster.start(other.program());
    expect_run(cluster, [&](Client& client) {
      client.sleep(io::seconds(3));
      one.stop = other.stop = true;
      cluster.heal();
      client.sleep(io::seconds(1));
      EXPECT_GT(one.committed + other.committed, 100u);
      EXPECT_GE(client.high_water().value_or(0), one.committed + other.committed);
      expect_agreement(cluster, client, 3);
    });
  });
}

// The completion of a write that had been overwritten meanwhile was taken for that of what overwrote it.
TEST(Scenarios, S30ACompletionSpeaksOfItsOwnWrite) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .nodes = 5});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t slow = cluster.follower(4);
      for (int round = 0; round < 3; ++round) {
        // Its disk holds back what three leaders in a row write to the same place.
        cluster.hang_disk(slow, io::milliseconds(900));
        const std::uint32_t leader = next_leader(cluster, client);
        leave_a_tail(cluster, client, 5, slow);
        cluster.crash(leader);
        cluster.heal();
        (void)next_leader(cluster, client);
        cluster.restart(leader);
        commit(client, "over it " + std::to_string(round));
      }
      cluster.crash(slow, true);
      cluster.restart(slow);
      commit(client, "after");
      expect_agreement(cluster, client, 5);
    });
  });
}

// The same, when a commit hangs on this follower, and the earlier write ends long before the later one.
TEST(Scenarios, S30AnOvertakenWriteAcknowledgesNothing) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .call_timeout = kImpatient});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t slow = cluster.leader();
      const std::uint32_t leader = depose_while_writing(cluster, client);
      wait_for(client, [&] { return cluster.seen("raft.truncated") > 0; });
      client.sleep(io::milliseconds(20));
      cluster.crash(6 - slow - leader);
      cluster.slow_disk(slow, kCrawling / 10);
      (void)client.append({.data = "needs both disks"}, 0, io::milliseconds(50));
      wait_for(client, [&] { return cluster.applied(leader) == 2; });
      expect_durable(cluster, client, slow);
    });
  });
}

// A leader's own acknowledgement, of a term in which it had led, was counted in the next one.
TEST(Scenarios, S31OwnAcknowledgementsOfAnEarlierTermDoNotCount) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t slow = cluster.leader();
      cluster.hang_disk(slow, io::milliseconds(700));
      leave_a_tail(cluster, client, 3);
      (void)next_leader(cluster, client, slow);
      commit(client, "of another");
      cluster.heal();
      make_leader(cluster, client, slow);
      commit(client, "again");
      expect_agreement(cluster, client, 3);
      EXPECT_EQ(times(client, "of another"), 1u);
    });
  });
}

// The same, when the write of the earlier term ends while the first one of the new term is under way.
TEST(Scenarios, S31AnOvertakenWriteCommitsNothingForWhoLeadsAgain) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .call_timeout = kImpatient});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t slow = cluster.leader();
      const std::uint32_t between = depose_while_writing(cluster, client);
      const std::uint32_t third = 6 - slow - between;
      cluster.cut(between, third);  // so nothing commits, and the third cannot win
      wait_for(client, [&] { return cluster.seen("raft.truncated") > 0; });
      client.sleep(io::milliseconds(20));
      cluster.crash(between);
      wait_for(client, [&] { return cluster.leader() != 0; }, kAtOnce);
      ASSERT_EQ(cluster.leader(), slow);
      // No leader bears such a disk once a follower has more: both stand still until the old write has ended.
      for (const std::uint32_t node : {slow, third}) cluster.suspend(node);
      client.sleep(io::seconds(10));
      cluster.slow_disk(slow, 100);
      cluster.resume(slow);
      client.sleep(io::milliseconds(1));  // its sync has begun, and the next write waits for that
      cluster.slow_disk(slow, kCrawling / 10);
      client.sleep(io::milliseconds(30));
      cluster.resume(third);
      client.sleep(io::milliseconds(20));  // the third acknowledges
      EXPECT_EQ(cluster.leader(), slow);
      expect_durable(cluster, client, slow);
    });
  });
}

// What a leader knew of its followers from before it was deposed was wrong: others had cut their logs meanwhile, or a power
// loss had.
TEST(Scenarios, S32WhatALeaderKnewOfOthersIsForgottenWithTheLead) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      for (int round = 0; round < 4; ++round) {
        commit(client, "round " + std::to_string(round));
        const std::uint32_t leader = next_leader(cluster, client);
        const std::uint32_t with = cluster.follower(1);
        leave_a_tail(cluster, client, 3);
        (void)next_leader(cluster, client, leader);
        cluster.heal();
        cluster.crash(with, true);
        cluster.restart(with);
        make_leader(cluster, client, leader);
      }
      commit(client, "after");
      expect_agreement(cluster, client, 3);
      for (int round = 0; round < 4; ++round) EXPECT_EQ(times(client, "round " + std::to_string(round)), 1u);
    });
  });
}

// The same, when what one follower had acknowledged then would complete a quorum now.
TEST(Scenarios, S32AnAcknowledgementOfACutTailCompletesNoQuorum) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .nodes = 5, .call_timeout = kImpatient});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t leader = cluster.leader();
      const std::uint32_t with = cluster.follower(1);
      const std::uint32_t other = cluster.follower(2);
      leave_a_tail(cluster, client, 5, with, 20);
      cluster.cut_from_peers(with);
      (void)next_leader(cluster, client, leader);
      commit(client, "over it");
      cluster.heal();
      expect_agreement(cluster, client, 5);
      ASSERT_EQ(cluster.seen("raft.truncated"), 2u);
      ASSERT_TRUE(client.transfer(leader));
      wait_for(client, [&] { return cluster.leader() == leader; }, kAtOnce);
      leave_a_tail(cluster, client, 5, other);
      EXPECT_EQ(cluster.applied(leader), 2u) << "committed by two of five";
      cluster.heal();
      commit(client, "after");
      expect_agreement(cluster, client, 5);
    });
  });
}

// A majority that came back without what it had acknowledged elected one of its own, and the others were rolled back.
TEST(Scenarios, S33AMajorityThatLosesItsPowerForgetsNothing) {
  for_seeds_under_load([](Cluster& cluster, Client& client, Load& load) {
    for (int round = 0; round < 8; ++round) {
      client.sleep(io::milliseconds(130) + io::milliseconds(7) * round);
      const std::uint32_t one = cluster.follower(1);
      const std::uint32_t other = cluster.follower(2);
      if (one == 0 || other == 0) continue;
      cluster.crash(one, true);
      cluster.crash(other, true);
      client.sleep(io::milliseconds(20));
      cluster.restart(one);
      cluster.restart(other);
      (void)next_leader(cluster, client);
    }
    load.stop = true;
    commit(client, "after");
    EXPECT_GE(client.high_water().value_or(0), load.committed);
    expect_agreement(cluster, client, 3);
  });
}

// The same, when one of them has lost what it had not acknowledged, and asks for votes first.
TEST(Scenarios, S33WhoLostItsTailIsNotVotedIn) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      for (int round = 0; round < 4; ++round) {
        expect_agreement(cluster, client, 3);
        const std::uint32_t leader = cluster.leader();
        const std::uint32_t behind = cluster.follower(1);
        const std::uint32_t whole = cluster.follower(2);
        cluster.hang_disk(behind, io::milliseconds(50));
        commit(client, "round " + std::to_string(round));
        cluster.cut_from_peers(leader);
        for (const std::uint32_t node : {behind, whole}) cluster.crash(node, true);
        cluster.restart(behind);
        client.sleep(io::milliseconds(300));
        cluster.restart(whole);
        EXPECT_EQ(next_leader(cluster, client, leader), whole);
        cluster.heal();
        EXPECT_EQ(times(client, "round " + std::to_string(round)), 1u);
      }
    });
  });
}

// Two logs that differed in many terms were brought together an entry at a time.
TEST(Scenarios, S35LogsThatDifferInManyTermsMeetSoon) {
  for_seeds([](std::uint64_t seed) {
    for (const bool crashes : {true, false}) {
      SCOPED_TRACE(crashes ? "leaders crash" : "leaders hand over");
      Cluster cluster({.seed = seed, .call_timeout = kImpatient});
      expect_run(cluster, [&](Client& client) {
        commit(client, "before");
        const std::uint32_t old = cluster.leader();
        leave_a_tail(cluster, client, 3, 0, 30);
        (void)next_leader(cluster, client, old);
        // Every ten commits under a leader of a term of its own.
        for (int i = 0; i < 6; ++i) {
          for (int entry = 0; entry < 10; ++entry) commit(client, "term " + std::to_string(i));
          const std::uint32_t leader = cluster.leader();
          if (leader == 0 || leader == old) continue;
          if (crashes) {
            cluster.crash(leader);
            cluster.restart(leader);
          } else {
            ASSERT_TRUE(client.transfer(6 - leader - old));
          }
          (void)next_leader(cluster, client, crashes ? 0 : leader);
        }
        const std::uint64_t end = client.high_water().value_or(0);
        ASSERT_GT(end, 0u);
        cluster.heal();
        const io::Duration healed = cluster.now();
        // Its answers pass once in each turn.
        int round_trips = 0;
        for (; cluster.applied(old) < end; ++round_trips) {
          cluster.clog(old, cluster.leader(), io::milliseconds(25));
          client.sleep(io::milliseconds(25) + kAtOnce);
        }
        EXPECT_LE(round_trips, 8) << "more than there are terms";
        EXPECT_LT(cluster.now() - healed, io::seconds(2)) << "round trips by the thousand";
      });
    }
  });
}

// Everything that was under way was lost, the window was full, and nobody ever said a word again.
TEST(Scenarios, S36AWindowThatWasLostIsSentAgain) {
  for_seeds_under_load([](Cluster& cluster, Client& client, Load& load) {
    commit(client, "before");
    const std::uint32_t behind = cluster.follower(1);
    for (int i = 0; i < 10; ++i) {
      if (cluster.leader() != 0) cluster.cut(cluster.leader(), behind);
      client.sleep(io::milliseconds(60));
      cluster.heal();
      client.sleep(io::milliseconds(40));
    }
    load.stop = true;
    commit(client, "after");
    expect_agreement(cluster, client, 3);
    // Each commit is a message of its own: more are lost than the window holds, and then nobody appends.
    cluster.cut(cluster.leader(), cluster.follower(1));
    for (std::uint32_t i = 0; i <= raft::Options{}.inflight_messages_max; ++i) commit(client, "unheard");
    cluster.heal();
    expect_agreement(cluster, client, 3);
  });
}

// Followers that learned of commits with the next entries only never applied the last one.
TEST(Scenarios, S37AnIdleClusterAppliesItsLastEntry) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "the only one");
      const std::uint32_t follower = cluster.follower(1);
      client.sleep(io::milliseconds(200));
      EXPECT_EQ(cluster.applied(follower), 1u);
      // What tells it of the commit is lost, too.
      const std::uint32_t leader = cluster.leader();
      commit(client, "the last one");
      cluster.cut(leader, follower);
      client.sleep(io::milliseconds(150));
      cluster.heal();
      client.sleep(io::seconds(1));
      EXPECT_EQ(cluster.applied(follower), 2u);
    });
  });
}

// What leaders counted as uncommitted was never given back when they lost the lead, and at last they refused everything.
TEST(Scenarios, S39WhatCannotCommitIsGivenBackWithTheLead) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      const std::string large(200'000, 'x');
      for (int round = 0; round < 6; ++round) {
        const std::uint32_t leader = next_leader(cluster, client);
        cluster.cut_from_peers(leader);
        for (int i = 0; i < 10; ++i) (void)client.append({.data = large}, 0, io::milliseconds(30));
        (void)next_leader(cluster, client, leader);
        cluster.heal();
        commit(client, "round " + std::to_string(round));
        make_leader(cluster, client, leader);
        commit(client, "under the first again");
      }
    });
  });
}

// The same, of a queue that is full when the lead is lost.
TEST(Scenarios, S39AFullQueueIsGivenBackWithTheLead) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .call_timeout = kImpatient});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t leader = cluster.leader();
      const std::string large(500'000, 'x');
      cluster.cut_from_peers(leader);
      ASSERT_TRUE(client.transfer(cluster.follower(1)));  // who hands over proposes nothing
      for (int i = 0; i < 10; ++i) (void)client.append({.data = large}, 0, kImpatient);
      ASSERT_GT(cluster.seen("group.overloaded"), 0u);
      (void)next_leader(cluster, client, leader);
      cluster.heal();
      commit(client, "of another");
      ASSERT_TRUE(client.transfer(leader));
      wait_for(client, [&] { return cluster.leader() == leader; });
      EXPECT_TRUE(client.append({.data = large}, 0, kSoon).has_value()) << "no room in an empty queue";
    });
  });
}

}  // namespace
}  // namespace reel::testing
