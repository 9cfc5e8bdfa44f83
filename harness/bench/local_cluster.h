// A cluster of real processes on this machine for the time of a benchmark: directories on a real disk, addresses on
// loopback, `reel node` (or the writers of `bench floor`) as children, all gone afterwards.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "harness/bench/process.h"
#include "harness/real/node_config.h"
#include "harness/real/real_client.h"
#include "io/real/event_loop.h"
#include "node/client_message.h"

namespace reel::harness {

// A new directory below `parent`, removed with everything in it at the end. Refuses (CommandError) what is no disk.
class BenchDirectory {
 public:
  explicit BenchDirectory(const std::string& parent);
  ~BenchDirectory();
  BenchDirectory(const BenchDirectory&) = delete;
  BenchDirectory& operator=(const BenchDirectory&) = delete;
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

enum class ClusterKind : std::uint8_t {
  replicas,  // `reel node`
  unpacked,  // the same with segments off: their journals grow for ever
  floor,     // the same processes and calls without consensus (floor_node.h)
};

// What is not as in any other cluster.
struct Tuning {
  std::string settings{};             // further lines of each configuration
  std::uint64_t first_file_mib = 64;  // of each journal: its first file, which is made before anything runs
};

class LocalCluster {
 public:
  // Makes the data directories in `directory` and starts every node.
  LocalCluster(ClusterKind kind, const std::string& directory, std::uint32_t nodes,
               const Tuning& tuning = {});

  // Waits until all nodes are ready and returns what they say; refuses (CommandError) with a node's own words if one
  // ends, or if it takes longer than `patience`.
  std::vector<StatusResult> await_ready(real::Loop& loop, io::Duration patience);
  [[nodiscard]] ConnectFlags connect_flags() const;
  [[nodiscard]] NodeConfig config(std::uint32_t node) const;
  // Whether it accepts connections.
  [[nodiscard]] bool listens(std::uint32_t node) const;
  // Whether its output has this line.
  [[nodiscard]] bool has_said(std::uint32_t node, std::string_view line) const;

  // Refuses (CommandError), with a node's own last words, if it has ended by itself.
  void check() const;
  void kill(std::uint32_t node);
  void start(std::uint32_t node);
  std::uint32_t nodes() const { return static_cast<std::uint32_t>(children_.size()); }

  // Of node `node`, 1 … nodes().
  [[nodiscard]] std::int64_t cpu_ns(std::uint32_t node) const;
  // Of this process, which is their client, and of nodes 1 … nodes().
  [[nodiscard]] std::vector<std::int64_t> cpu_ns_of_each() const;
  [[nodiscard]] std::uint64_t peak_rss_bytes(std::uint32_t node) const;
  [[nodiscard]] std::uint64_t peak_rss_bytes() const;  // of the node that had the most
  [[nodiscard]] std::uint64_t rss_bytes(std::uint32_t node) const;
  // Of all nodes, handed to the disk since they started.
  [[nodiscard]] std::uint64_t written_bytes() const;

 private:
  ClusterKind kind_;
  std::string directory_;
  std::vector<std::string> addresses_;
  std::vector<std::unique_ptr<Child>> children_;  // [0] is node 1
};

// For whoever marks the beginning (true) and the end of measuring: `cpu_ns` becomes what each process used meanwhile, as
// cpu_ns_of_each(). Both arguments outlive it.
[[nodiscard]] std::function<void(bool)> count_cpu(const LocalCluster& cluster,
                                                  std::vector<std::int64_t>& cpu_ns);
// Likewise: shows how long it has measured, and looks whether all nodes still run. The cluster outlives it.
[[nodiscard]] std::function<void(double)> watch(const LocalCluster& cluster, const std::string& name);

}  // namespace reel::harness
