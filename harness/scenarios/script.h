// What scenarios share. A scenario reads like a protocol of what happened somewhere; it runs at several seeds, which move every
// message, and all oracles watch it.
#pragma once

#include <gtest/gtest.h>

#include <array>
#include <functional>
#include <map>
#include <string>

#include "harness/testing/cluster.h"
#include "io/ports/checksum.h"

namespace reel::testing {

using Reason = NotCommitted::Reason;

inline void expect_run(Cluster& cluster, const Cluster::Program& program) {
  const bool ended = cluster.run(program);
  const auto violation = cluster.violation();
  EXPECT_TRUE(ended) << (violation ? violation->sentence : "a program did not end in time");
}

inline void expect_fate(Client& client, const Committed& committed) {
  const auto fate = client.resolve();
  ASSERT_TRUE(fate.has_value()) << fate.error().text;
  EXPECT_EQ(*fate, committed);
}

inline void for_seeds(const std::function<void(std::uint64_t)>& scenario) {
  for (std::uint64_t seed = 1; seed <= 5 && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    scenario(seed);
  }
}

inline void wait_for(Client& client, const std::function<bool()>& condition,
                     io::Duration interval = io::milliseconds(5)) {
  while (!condition()) client.sleep(interval);
}

// In a cluster of three.
inline std::array<std::uint32_t, 2> others_than(std::uint32_t node) {
  return {node % 3 + 1, (node + 1) % 3 + 1};
}

// Waits until somebody else than `not_this` leads; who does.
inline std::uint32_t next_leader(Cluster& cluster, Client& client, std::uint32_t not_this = 0) {
  wait_for(client, [&] { return cluster.leader() != 0 && cluster.leader() != not_this; });
  return cluster.leader();
}

// What must get through, within a time that leaves room for some elections, and no more.
inline constexpr io::Duration kSoon = io::seconds(8);
inline void commit(Client& client, const std::string& data) {
  const auto committed = client.append({.data = data}, 0, kSoon);
  ASSERT_TRUE(committed.has_value()) << data << ": " << committed.error().text;
}
// Nothing that could be compressed: it lies on the disk as it is.
inline std::string noise(std::uint64_t seed, std::size_t bytes = 300) {
  std::string text(bytes, ' ');
  for (std::size_t i = 0; i < text.size(); ++i) text[i] = static_cast<char>(io::keyed_hash(seed, {i}) & 0xff);
  return text;
}
// Until the logs of the first so many nodes begin behind a snapshot; how many transactions that took.
inline std::uint64_t commit_until_compacted(Cluster& cluster, Client& client, std::uint32_t nodes) {
  std::uint64_t count = 0;
  for (std::uint32_t node = 1; node <= nodes; ++node) {
    while (cluster.log_begins(node) < 4 && count < 2000) commit(client, noise(count++));
  }
  return count;
}
// Of a cluster of three, when all have heard of what is committed.
inline void save_everywhere(Cluster& cluster, Client& client) {
  client.sleep(io::seconds(1));
  for (std::uint32_t node = 1; node <= 3; ++node) cluster.save(node);
  client.sleep(io::seconds(1));
}
// The noise of [first, end), each in a segment of its own, with a state behind it.
inline void commit_and_save_each(Cluster& cluster, Client& client, std::uint64_t first, std::uint64_t end) {
  for (std::uint64_t i = first; i < end; ++i) {
    commit(client, noise(i));
    save_everywhere(cluster, client);
  }
}
// Every node has applied what is committed.
inline void expect_agreement(Cluster& cluster, Client& client, std::uint32_t nodes) {
  const auto end = client.high_water(0, kSoon);
  ASSERT_TRUE(end.has_value());
  for (std::uint32_t node = 1; node <= nodes; ++node) {
    for (int i = 0; i < 400 && cluster.applied(node) < *end; ++i) client.sleep(io::milliseconds(10));
    EXPECT_GE(cluster.applied(node), *end) << "node " << node << " hears of no commit";
  }
}
// Appends, one after the other, until it is told to stop; what was answered must be there at the end.
struct Load {
  std::size_t bytes = 0;  // more, of each
  bool stop = false;
  std::uint64_t committed = 0;
  Cluster::Program program() {
    return [this](Client& client) {
      const std::string more(bytes, ' ');
      for (std::uint64_t i = 0; !stop; ++i) {
        const std::string data = "load " + std::to_string(i) + more;
        if (client.append({.data = data}, 0, io::seconds(60)).has_value()) ++committed;
      }
    };
  }
};

// A scenario while somebody appends all the time.
inline void for_seeds_under_load(const std::function<void(Cluster&, Client&, Load&)>& scenario,
                                 std::size_t bytes = 0) {
  for_seeds([&](std::uint64_t seed) {
    Cluster cluster({.seed = seed});
    Load load{.bytes = bytes};
    cluster.start(load.program());
    expect_run(cluster, [&](Client& client) { scenario(cluster, client, load); });
  });
}

// Leaders die until this node leads.
inline void make_leader(Cluster& cluster, Client& client, std::uint32_t node) {
  while (cluster.leader() != node) {
    const std::uint32_t other = next_leader(cluster, client);
    if (other == node) break;
    cluster.crash(other);
    (void)next_leader(cluster, client);
    cluster.restart(other);
    client.sleep(io::milliseconds(300));
  }
}

// What the log holds, by id.
inline std::map<std::uint64_t, std::string> log_of(Client& client) {
  std::map<std::uint64_t, std::string> log;
  const std::uint64_t end = client.high_water().value_or(0);
  while (log.size() < end) {
    for (const Read& read : client.read(log.size()).value_or(std::vector<Read>())) log[read.id] = read.data;
  }
  return log;
}

// A reader that begins with this transaction gets it soon.
inline void expect_to_read(Client& client, std::uint64_t id, const std::string& data) {
  const auto found = client.read(id, 0, kSoon);
  ASSERT_TRUE(found && !found->empty()) << "transaction " << id;
  EXPECT_EQ(found->front().data, data);
}

inline std::uint64_t times(Client& client, const std::string& data) {
  std::uint64_t count = 0;
  for (const auto& [id, each] : log_of(client)) count += each == data ? 1 : 0;
  return count;
}

}  // namespace reel::testing
