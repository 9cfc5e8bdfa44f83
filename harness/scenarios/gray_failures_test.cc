// Nodes that answer, and are of no use (Huang et al., "Gray Failure", HotOS 2017): what readers and operators see of them.
#include <algorithm>

#include "harness/scenarios/script.h"

namespace reel::testing {
namespace {

// Follows the log, and knows how old a transaction has been when it came.
class Tail {
 public:
  explicit Tail(Cluster& cluster) : cluster_(cluster) {
    cluster.start([this](Client& client) {
      EXPECT_TRUE(client.follow(0, [this](const Read& read) {
        if (read.id < committed_.size()) lag_max = std::max(lag_max, cluster_.now() - committed_[read.id]);
        return !read.data.empty();
      }));
    });
  }
  void append(Client& client, int count, io::Duration pause) {
    for (int i = 0; i < count; ++i) append_one(client, noise(committed_.size()), pause);
  }
  void end(Client& client) { append_one(client, "", {}); }

  io::Duration lag_max{};

 private:
  void append_one(Client& client, const std::string& data, io::Duration pause) {
    commit(client, data);
    committed_.push_back(cluster_.now());
    client.sleep(pause);
  }

  Cluster& cluster_;
  std::vector<io::Duration> committed_;  // when, by id
};

// Of a busy log, after a quiet time that is long ago. Each node is broken in one of the runs: so is the reader's, and the leader.
io::Duration lag_beside(const std::function<void(Cluster&, std::uint32_t)>& breaks) {
  io::Duration lag{};
  for (std::uint32_t node = 1; node <= 3; ++node) {
    Cluster cluster({.journal_writes = 64});
    Tail tail(cluster);
    expect_run(cluster, [&](Client& client) {
      tail.append(client, 1, io::seconds(4));
      tail.append(client, 120, io::milliseconds(250));
      breaks(cluster, node);
      tail.append(client, 600, io::milliseconds(20));
      tail.end(client);
    });
    lag = std::max(lag, tail.lag_max);
  }
  return lag;
}

// It sat out a long poll of ten seconds there, while the others committed.
TEST(Scenarios, TheReaderOfABusyLogSoonLeavesANodeThatHasNoNews) {
  const std::map<std::string, std::function<void(Cluster&, std::uint32_t)>> failures = {
      {"cut off", [](Cluster& cluster, std::uint32_t node) { cluster.cut_from_peers(node); }},
      {"hung disk", [](Cluster& cluster, std::uint32_t node) { cluster.hang_disk(node, io::seconds(100)); }},
      {"full disk", [](Cluster& cluster, std::uint32_t node) { cluster.fill_disk(node); }},
      {"paused", [](Cluster& cluster, std::uint32_t node) { cluster.pause(node); }}};
  for (const auto& [name, breaks] : failures) {
    const io::Duration lag = lag_beside(breaks);
    EXPECT_GT(lag.ns, io::milliseconds(500).ns) << name << ": the reader has not met it";
    EXPECT_LT(lag.ns, io::seconds(2).ns) << name;
  }
}

// With short polls it would go round between two bursts, and be at the broken node again and again.
TEST(Scenarios, TheReaderOfAQuietLogStaysWithANodeThatHasNews) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    cluster.cut_from_peers(1 + seed % 3);
    Tail tail(cluster);
    expect_run(cluster, [&](Client& client) {
      for (int burst = 0; burst < 16; ++burst) {
        if (burst == 6) tail.lag_max = {};  // it knows the pauses by now
        tail.append(client, 30, io::milliseconds(5));
        client.sleep(io::milliseconds(4200));
      }
      tail.end(client);
    });
    EXPECT_LT(tail.lag_max.ns, io::milliseconds(100).ns);
  });
}

// In an idle partition nobody has more than the leader, so it kept the lead, and whoever needed bodies from its disk stayed behind.
TEST(Scenarios, ALeaderWhoseDiskAnswersNoReadMakesRoom) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .cache_bytes = 1});
    expect_run(cluster, [&](Client& client) {
      const std::uint32_t leader = next_leader(cluster, client);
      const std::uint32_t behind = cluster.follower(1);
      cluster.cut_from_peers(behind);
      for (std::uint64_t i = 0; i < 20; ++i) commit(client, noise(i));
      client.sleep(io::seconds(2));
      cluster.hang_disk(leader, io::seconds(100));
      cluster.heal();
      client.sleep(kSoon);
      EXPECT_EQ(cluster.applied(behind), 20u);
    });
  });
}

// Nothing is written, so nothing fails to become durable: the status said `ok` while the scrubber waited for ever.
TEST(Scenarios, AnIdleNodeSaysThatItsDiskHangs) {
  for_seeds([](std::uint64_t seed) {
    Cluster cluster({.seed = seed, .segment_bytes = 4096});
    expect_run(cluster, [&](Client& client) {
      commit(client, "first");
      client.sleep(io::seconds(10));
      EXPECT_EQ(cluster.disk_status(1), "ok");
      cluster.hang_disk(1, io::seconds(8));
      client.sleep(io::seconds(7));
      EXPECT_TRUE(cluster.disk_status(1).starts_with("hangs: no request")) << cluster.disk_status(1);
      client.sleep(io::seconds(2));
      EXPECT_EQ(cluster.disk_status(1), "ok");
    });
  });
}

}  // namespace
}  // namespace reel::testing
