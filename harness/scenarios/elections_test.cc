// Elections and their liveness: S14 to S25 of the list of known hard bugs of consensus systems.
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "harness/scenarios/script.h"

namespace reel::testing {
namespace {

// It campaigns, and nobody hears of it. Only an order of the leader gets it past the pre-vote.
void campaign_unheard(Cluster& cluster, Client& client, std::uint32_t node) {
  client.sleep(io::milliseconds(10));  // it has acknowledged everything
  const std::uint64_t term = cluster.term(node);
  for (std::uint32_t other = 1; other <= 3; ++other) {
    if (other != node) cluster.cut(node, other);
  }
  ASSERT_TRUE(client.transfer(node));
  wait_for(client, [&] { return cluster.term(node) > term; });
}

// A node raised its term while it was alone, and deposed the leader when it came back.
TEST(Scenarios, S14ANodeThatWasAloneComesBackUnderTheSameLeader) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t leader = cluster.leader();
      const std::uint64_t term = cluster.term(leader);
      const std::uint32_t alone = cluster.follower(1);
      cluster.cut_from_peers(alone);
      client.sleep(io::seconds(5));
      commit(client, "meanwhile");
      cluster.heal();
      client.sleep(io::seconds(2));
      EXPECT_EQ(cluster.leader(), leader) << "deposed by somebody who only came back";
      EXPECT_EQ(cluster.term(leader), term);
      commit(client, "after");
      expect_agreement(cluster, client, 3);
    });
  });
}

// A node whose term was ahead ignored the leader, and the others, who heard the leader, ignored it: it stayed outside for ever.
TEST(Scenarios, S14ANodeWhoseTermIsAheadIsTakenBack) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t ahead = cluster.follower(1);
      campaign_unheard(cluster, client, ahead);
      commit(client, "meanwhile");
      ASSERT_GT(cluster.term(ahead), cluster.term(cluster.leader()));
      cluster.heal();
      expect_agreement(cluster, client, 3);
    });
  });
}

// A candidate with an old term and a long log refused everybody, and nobody could win against it.
TEST(Scenarios, S15AnOldTermWithALongLogDoesNotStandInTheWay) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    bool cut = false;
    bool others_lead = false;
    cluster.start([&](Client& other) {
      wait_for(other, [&] { return cut; });
      // Of the old leader alone: its log grows, and nothing of it can commit.
      for (int i = 0; i < 20 && !others_lead; ++i)
        (void)other.append({.data = "lost"}, 0, io::milliseconds(200));
    });
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t old = cluster.leader();
      cluster.cut_from_peers(old);
      cut = true;
      (void)next_leader(cluster, client, old);
      commit(client, "by the others");
      others_lead = true;
      cluster.crash(cluster.leader());
      cluster.heal();
      wait_for(client, [&] {
        return cluster.leader() != 0 && cluster.term(cluster.leader()) > cluster.term(old) - 1;
      });
      commit(client, "by the rest");
      EXPECT_EQ(times(client, "by the others"), 1u);
    });
  });
}

// Of the two that were left, one was refused for its short log, the other for its old term, of which it never learned.
TEST(Scenarios, S15WhoAloneCanWinLearnsTheTermFromARefusal) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t ahead = cluster.follower(1);
      const std::uint32_t longer = cluster.follower(2);
      campaign_unheard(cluster, client, ahead);
      commit(client, "meanwhile");
      cluster.crash(cluster.leader());
      ASSERT_GT(cluster.term(ahead), cluster.term(longer));
      cluster.heal();
      commit(client, "after");
      EXPECT_EQ(cluster.leader(), longer);
    });
  });
}

// A leader that heard nobody, and one that nobody heard, went on suppressing elections.
TEST(Scenarios, S16ALeaderWithOneWayLinksIsReplaced) {
  for_seeds([](std::uint64_t seed) {
    for (const bool deaf : {true, false}) {
      SCOPED_TRACE(deaf ? "it hears nobody" : "nobody hears it");
      Cluster cluster({.seed = seed});
      expect_run(cluster, [&](Client& client) {
        commit(client, "before");
        const std::uint32_t leader = cluster.leader();
        for (std::uint32_t other = 1; other <= 3; ++other) {
          if (other == leader) continue;
          deaf ? cluster.cut(other, leader) : cluster.cut(leader, other);
        }
        commit(client, "after");
        EXPECT_NE(cluster.leader(), leader);
        cluster.heal();
        expect_agreement(cluster, client, 3);
      });
    }
  });
}

// In a chain A - B - C the two ends took the lead from each other for hours (a switch that failed by halves).
TEST(Scenarios, S16AChainOfNodesKeepsOneLeader) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t leader = cluster.leader();
      const std::uint32_t end = cluster.follower(1);
      cluster.cut(leader, end);
      cluster.cut(end, leader);
      client.sleep(io::seconds(3));
      const std::uint32_t settled = cluster.leader();
      EXPECT_EQ(settled, leader) << "the one in the middle has left a leader that it hears";
      const std::uint64_t term = cluster.term(settled);
      for (int i = 0; i < 20; ++i) {
        commit(client, "through the chain");
        client.sleep(io::milliseconds(250));
      }
      EXPECT_EQ(cluster.leader(), settled) << "the lead goes back and forth";
      EXPECT_EQ(cluster.term(settled), term);
    });
  });
}

// A link that fails and comes back faster than elections end made a new leader at each turn.
TEST(Scenarios, S16AFlappingLinkDoesNotStopTheCluster) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint64_t term = cluster.term(cluster.leader());
      for (int i = 0; i < 45; ++i) {
        if (i == 30) cluster.crash(cluster.follower(2));  // from now on the quorum hangs on this link
        const std::uint32_t leader = cluster.leader();
        const std::uint32_t other = cluster.follower(1);
        if (leader != 0 && other != 0) cluster.cut(other, leader);
        client.sleep(io::milliseconds(120));
        cluster.heal();
        client.sleep(io::milliseconds(60));
        if (i % 5 == 0) commit(client, "meanwhile " + std::to_string(i));
      }
      commit(client, "after");
      EXPECT_EQ(cluster.term(cluster.leader()), term) << "no gap was as long as an election timeout";
    });
  });
}

// Heartbeats need no disk: a leader whose disk hung kept its lead, and nothing was committed.
TEST(Scenarios, S17ALeaderWhoseDiskHangsLosesTheLead) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t leader = cluster.leader();
      const io::Duration hung = cluster.now();
      cluster.hang_disk(leader, io::seconds(10));
      commit(client, "by the disks of the others");
      (void)next_leader(cluster, client, leader);
      EXPECT_LT(cluster.now() - hung, io::milliseconds(330)) << "an election timeout of 300 ms";
      commit(client, "after");
    });
  });
}

// A disk that somebody else wrote to as well: with each sync that took longer than an election timeout leadership moved, and
// everybody waited for that, too.
TEST(Scenarios, AHeavyNeighbourOfItsDiskDoesNotMoveTheLead) {
  for_seeds_under_load([](Cluster& cluster, Client& client, Load& load) {
    commit(client, "before");
    const std::uint32_t leader = cluster.leader();
    const std::uint64_t term = cluster.term(leader);
    for (std::uint32_t round = 0; round < 60; ++round) {
      const io::Duration span = io::milliseconds(150 + 15 * round);
      cluster.hang_disk(leader, span);
      client.sleep(span + io::milliseconds(100));
    }
    // All of them at once, and longer than ever: no other leader would do better.
    for (std::uint32_t node = 1; node <= 3; ++node) cluster.hang_disk(node, io::seconds(4));
    client.sleep(io::seconds(5));
    EXPECT_EQ(cluster.leader(), leader);
    EXPECT_EQ(cluster.term(leader), term);
    EXPECT_GT(load.committed, 60u);
    load.stop = true;
  });
}

// A vote that was forgotten with the power was given again, and a term had two leaders.
TEST(Scenarios, S18AVoteSurvivesThePower) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      for (int round = 0; round < 8; ++round) {
        commit(client, "round " + std::to_string(round));
        const std::uint32_t leader = cluster.leader();
        const std::uint64_t term = cluster.term(leader);
        const std::uint32_t one = cluster.follower(1);
        const std::uint32_t other = cluster.follower(2);
        cluster.crash(leader, true);
        // The first whose term rises asks; the second votes, and loses its power in that moment.
        const auto has_risen = [&](std::uint32_t node) { return cluster.term(node) > term; };
        while (!has_risen(one) && !has_risen(other)) client.sleep(io::microseconds(50));
        const std::uint32_t voter = has_risen(one) ? other : one;
        const std::uint32_t candidate = has_risen(one) ? one : other;
        while (!has_risen(voter)) client.sleep(io::microseconds(50));
        client.sleep(io::microseconds(30) * round);
        cluster.crash(voter, true);
        client.sleep(io::milliseconds(2));
        // The other two are asked for the same term.
        cluster.cut_from_peers(candidate);
        cluster.restart(voter);
        cluster.restart(leader);
        (void)next_leader(cluster, client, candidate);
        cluster.heal();
      }
      expect_agreement(cluster, client, 3);
    });
  });
}

// Votes of an older campaign, late or twice, were counted in a newer one.
TEST(Scenarios, S19VotesThatComeLateOrTwiceElectNobody) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .nodes = 5});
    cluster.shuffle(300);
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      for (int i = 0; i < 8; ++i) {
        const std::uint32_t leader = next_leader(cluster, client);
        cluster.crash(leader);
        (void)next_leader(cluster, client);
        cluster.restart(leader);
        commit(client, "round " + std::to_string(i));
      }
      cluster.heal();
      expect_agreement(cluster, client, 5);
    });
  });
}

// The same, of one vote that is on its way until its candidate campaigns again.
TEST(Scenarios, S19AVoteOfAnEarlierCampaignElectsNobody) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t leader = cluster.leader();
      const std::uint32_t candidate = cluster.follower(1);
      const io::Duration late = io::milliseconds(250);
      const io::Duration arrives = cluster.now() + late;
      cluster.clog(cluster.follower(2), candidate, late);
      for (const std::uint32_t to : {candidate, leader}) {
        ASSERT_TRUE(client.transfer(to));
        wait_for(client, [&] { return cluster.leader() == to; });
      }
      campaign_unheard(cluster, client, candidate);
      ASSERT_LT(cluster.now(), arrives);
      client.sleep(late);
      EXPECT_EQ(cluster.leader(), leader);
      cluster.heal();
      expect_agreement(cluster, client, 3);
    });
  });
}

// A transfer was refused by everybody who had heard of the old leader a moment ago, or taken back by a pre-vote of the old
// leader, which did not know better.
TEST(Scenarios, S20ATransferIsNoIntrusion) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .nodes = 5});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      for (int i = 0; i < 6; ++i) {
        const std::uint32_t from = next_leader(cluster, client);
        const std::uint32_t to = cluster.follower(1 + static_cast<std::uint32_t>(i % 4));
        client.sleep(io::milliseconds(100));  // everybody has heard of the leader
        const io::Duration asked = cluster.now();
        const std::uint64_t term = cluster.term(from);
        ASSERT_TRUE(client.transfer(to));
        wait_for(client, [&] { return cluster.leader() == to || cluster.now() - asked > io::seconds(2); });
        EXPECT_EQ(cluster.leader(), to) << "asked " << from;
        EXPECT_LT((cluster.now() - asked).ns, io::milliseconds(200).ns) << "nobody's timer was waited for";
        EXPECT_EQ(cluster.term(to), term + 1) << "one campaign";
        commit(client, "under " + std::to_string(i));
        client.sleep(io::seconds(1));
        EXPECT_EQ(cluster.leader(), to) << "it came to stay";
      }
      // To whom cannot take over: the order comes to nothing, and the old leader goes on.
      const std::uint32_t leader = next_leader(cluster, client);
      const std::uint32_t dead = cluster.follower(1);
      cluster.crash(dead);
      ASSERT_TRUE(client.transfer(dead));
      commit(client, "after");
      EXPECT_EQ(cluster.leader(), leader);
      cluster.restart(dead);
      expect_agreement(cluster, client, 5);
    });
  });
}

// Two that ask at the same moment, again and again, elected nobody.
TEST(Scenarios, S24ADuelEnds) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed, .nodes = 2});
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      for (int i = 0; i < 3; ++i) {
        cluster.crash(1);
        cluster.crash(2);
        cluster.restart(1);
        cluster.restart(2);
        commit(client, "after " + std::to_string(i));
      }
    });
  }
}

// A machine that stood still for longer than its lease believed in it when it went on, and answered from the past.
TEST(Scenarios, S25ALeaderThatWasPausedDoesNotAnswerFromThePast) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    bool committed = false;
    bool resumed = false;
    cluster.start([&](Client& other) {
      wait_for(other, [&] { return committed; });
      // Asked in the moment in which it goes on.
      for (int i = 0; i < 30; ++i) {
        const auto end = other.high_water();
        ASSERT_TRUE(end.has_value());
        EXPECT_GE(*end, 2u) << "an answer from the past";
        if (resumed && i > 10) return;
        other.sleep(io::milliseconds(10));
      }
    });
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      const std::uint32_t leader = cluster.leader();
      cluster.pause(leader);
      wait_for(client, [&] {
        return cluster.term(cluster.follower(1)) > cluster.term(leader) || cluster.leader() != leader;
      });
      commit(client, "meanwhile");
      committed = true;
      client.sleep(io::milliseconds(20));
      cluster.resume(leader);
      resumed = true;
      commit(client, "after");
      expect_agreement(cluster, client, 3);
    });
  });
}

// The same, when its clock has stood still too, and a read reaches it before any of its peers does.
TEST(Scenarios, S25ALeaderWhoseClockStoodStillDoesNotAnswerFromThePast) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    std::uint32_t old = 0;
    bool committed = false;
    cluster.start([&](Client& writer) {
      wait_for(writer, [&] { return old != 0; });
      commit(writer, "meanwhile");
      committed = true;
    });
    expect_run(cluster, [&](Client& client) {
      commit(client, "before");
      old = cluster.leader();
      cluster.cut_from_peers(old);
      cluster.suspend(old);
      wait_for(client, [&] { return committed; });
      cluster.resume(old);
      // A client asks first who has answered it last.
      EXPECT_EQ(client.high_water().value_or(0), 2u) << "an answer from the past";
    });
  });
}

// A node that an operator had given a partition led too many, and handed that very one back.
TEST(Scenarios, ATransferOutlastsTheBalance) {
  for_seeds([](std::uint64_t seed) {
    constexpr std::uint32_t kPartitions = 6;
    Cluster cluster({.seed = seed, .partitions = kPartitions});
    expect_run(cluster, [&](Client& client) {
      client.sleep(kSoon);
      for (std::uint32_t partition = 0; partition < kPartitions; ++partition) {
        const std::uint32_t to = others_than(cluster.leader(partition))[0];
        ASSERT_TRUE(client.transfer(to, partition));
        client.sleep(kSoon);
        EXPECT_EQ(cluster.leader(partition), to);
        std::uint32_t led = 0;
        for (std::uint32_t each = 0; each < kPartitions; ++each) led += cluster.leader(each) == to ? 1 : 0;
        EXPECT_EQ(led, kPartitions / 3) << "another one has moved in its place";
      }
    });
  });
}

// From each check of its quorum to its next heartbeat a leader took nobody to be there: so it told operators, and its own balance.
TEST(Scenarios, ALeaderKnowsAtEveryMomentWhoIsThere) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    expect_run(cluster, [&](Client& client) {
      ASSERT_TRUE(client.append({.data = "first"}, 0, kSoon));
      client.sleep(kSoon);
      const std::uint32_t leader = cluster.leader();
      const auto [one, other] = others_than(leader);
      for (int look = 0; look < 3000; ++look) {
        ASSERT_EQ(cluster.connected(leader), (std::set{one, other})) << "look " << look;
        client.sleep(io::milliseconds(1));
      }
      cluster.crash(one);
      client.sleep(kSoon);
      EXPECT_EQ(cluster.connected(leader), std::set{other});
    });
  });
}

}  // namespace
}  // namespace reel::testing
