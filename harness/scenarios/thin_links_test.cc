// Links on which one large message takes longer than an election timeout. Nothing is lost on them, so whoever takes a late answer for a
// lost one fills them with copies.
#include "harness/scenarios/script.h"

namespace reel::testing {
namespace {

constexpr std::uint32_t kKibPerSecond = 512;
constexpr std::uint32_t kEntryKib = 64;
constexpr std::uint64_t kTwoAnswers = 2u << 20;  // bytes

std::string large(std::uint64_t number) { return noise(number, kEntryKib << 10); }

void commit_large(Client& client, std::uint64_t entries, std::uint32_t partition = 0) {
  for (std::uint64_t i = 0; i < entries; ++i)
    ASSERT_TRUE(client.append({.data = large(i)}, partition).has_value());
}

// Throttles the links. `is_done` must hold, and a commit get through, in twice the time that so many entries take.
void expect_at_link_speed(Cluster& cluster, Client& client, std::int64_t entries,
                          const std::function<bool()>& is_done) {
  cluster.throttle(kKibPerSecond);
  const io::Duration begin = cluster.now();
  const io::Duration least = io::seconds(entries * kEntryKib) / kKibPerSecond;
  wait_for(client, [&] { return is_done() || cluster.now() - begin > least * 2; });
  EXPECT_TRUE(client.append({.data = "behind it"}).has_value());
  EXPECT_LT((cluster.now() - begin).ns, (least * 2).ns);
}

// A node comes back, and lacks so many entries of each partition.
void catch_up(ClusterOptions options, std::uint32_t entries, bool is_needed) {
  for_seeds([&](std::uint64_t seed) {
    options.seed = seed;
    Cluster cluster(options);
    expect_run(cluster, [&](Client& client) {
      const auto [behind, other] = others_than(next_leader(cluster, client));
      cluster.crash(behind);
      for (std::uint32_t partition = 0; partition < options.partitions; ++partition)
        commit_large(client, entries, partition);
      client.sleep(io::seconds(1));
      if (is_needed) cluster.crash(other);
      cluster.restart(behind);
      expect_at_link_speed(cluster, client, std::int64_t{entries} * options.partitions, [&] {
        for (std::uint32_t partition = 0; partition < options.partitions; ++partition) {
          if (cluster.applied(behind, partition) < entries) return false;
        }
        return true;
      });
    });
  });
}

// Appends hold up heartbeats, so terms are short; each leader could send anew what the last one had sent.
TEST(Scenarios, LogsComeOverAThinLink) { catch_up({.partitions = 4}, 30, true); }

// Each piece was asked for again at every timeout, and sent again.
TEST(Scenarios, HistoryComesOverAThinLink) { catch_up({.segment_bytes = kTwoAnswers}, 120, false); }

// Each leader probed with a large append, and had lost its term when the refusal came: none got to offer its snapshot.
TEST(Scenarios, AMajorityFormsOverAThinLink) { catch_up({.segment_bytes = kTwoAnswers}, 120, true); }

// What one partition waits for could lie behind ever more copies of the others.
TEST(Scenarios, PartitionsShareAThinLink) {
  catch_up({.partitions = 4, .segment_bytes = kTwoAnswers / 2}, 60, true);
}

// On links on which one entry takes two, seven and eighteen election timeouts.
void for_trickles(std::uint32_t nodes,
                  const std::function<void(Cluster&, Client&, std::uint32_t)>& scenario) {
  for (const std::uint32_t kib_per_second : {100, 32, 12}) {
    SCOPED_TRACE(std::to_string(kib_per_second) + " KiB/s");
    for_seeds([&](std::uint64_t seed) {
      Cluster cluster({.seed = seed, .nodes = nodes});
      expect_run(cluster, [&](Client& client) { scenario(cluster, client, kib_per_second); });
    });
  }
}

// Two leaders took turns: the entry of each one came when the other one had won, over a link that was free.
TEST(Scenarios, AnEntryThatOutlastsATermReachesWhoIsNeeded) {
  for_trickles(5, [](Cluster& cluster, Client& client, std::uint32_t kib_per_second) {
    cluster.crash(5);
    commit_large(client, 1);
    client.sleep(io::seconds(1));
    for (const std::uint32_t node : {3, 4}) cluster.crash(node);
    cluster.throttle(kib_per_second);
    cluster.restart(5);
    EXPECT_TRUE(client.append({.data = "behind it"}, 0, io::seconds(100)).has_value());
  });
}

// Those who waited for it elected one of themselves, who did not have it; and the client began again with that one.
TEST(Scenarios, AnEntryThatOutlastsATermIsCommitted) {
  for_trickles(3, [](Cluster& cluster, Client& client, std::uint32_t kib_per_second) {
    commit(client, "first");
    cluster.throttle(kib_per_second);
    EXPECT_TRUE(client.append({.data = large(0)}, 0, io::seconds(100)).has_value());
  });
}

// Could those who wait for an append stay with a leader whose append will never come?
TEST(Scenarios, ALeaderThatIsWaitedForInVainIsReplaced) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    cluster.throttle(32);
    cluster.start([](Client& client) { (void)client.append({.data = large(0)}); });
    expect_run(cluster, [&](Client& client) {
      std::uint32_t leader = 0;
      wait_for(client, [&] {
        if (cluster.leader() != 0) leader = cluster.leader();
        return cluster.seen("group.waits_for_a_large_append") > 0;
      });
      cluster.heal();
      cluster.isolate(leader);
      commit(client, "without it");
    });
  });
}

// A node that the majority needs comes back, and the first of its entries have rotted.
void repair(ClusterOptions options, std::uint32_t entries, std::uint32_t damaged) {
  for_seeds([&](std::uint64_t seed) {
    options.seed = seed;
    Cluster cluster(options);
    expect_run(cluster, [&](Client& client) {
      const auto [victim, other] = others_than(next_leader(cluster, client));
      commit_large(client, entries);
      client.sleep(io::seconds(1));
      cluster.crash(victim);
      for (std::uint64_t i = 0; i < damaged; ++i)
        ASSERT_GT(cluster.rot(victim, large(i).substr(9000, 12)), 0u);
      cluster.crash(other);
      cluster.restart(victim);
      bool knows = false;
      expect_at_link_speed(cluster, client, damaged, [&] {
        knows = knows || cluster.damaged(victim) > 0;
        return knows && cluster.damaged(victim) == 0;
      });
    });
  });
}

// They were asked for again at every heartbeat, and sent again.
TEST(Scenarios, BodiesComeOverAThinLink) { repair({}, 70, 64); }

// Of each answer one block was used, and the rest asked for again.
TEST(Scenarios, SegmentsAreMendedOverAThinLink) { repair({.segment_bytes = kTwoAnswers}, 110, 48); }

// Clients that time out and ask again could crowd out what is under way.
TEST(Scenarios, LoadFillsAThinLinkAndNoMore) {
  for_seeds([&](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    Load load{.bytes = kEntryKib << 10};
    for (int i = 0; i < 12; ++i) cluster.start(load.program());
    expect_run(cluster, [&](Client& client) {
      expect_at_link_speed(cluster, client, 120, [&] { return load.stop = load.committed >= 120; });
      load.stop = true;
    });
  });
}

}  // namespace
}  // namespace reel::testing
