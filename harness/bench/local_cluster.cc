#include "harness/bench/local_cluster.h"

#include <arpa/inet.h>
#include <fmt/core.h>
#include <linux/magic.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "harness/bench/cluster_status.h"
#include "harness/bench/figures.h"
#include "harness/process/progress.h"
#include "harness/process/refusal.h"
#include "harness/real/cluster_directory.h"
#include "harness/real/node_config.h"
#include "io/real/clock.h"

namespace reel::harness {

namespace {

// Whether somebody accepts connections at 127.0.0.1:PORT.
bool accepts(const std::string& address) {
  const int probe = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in to{};
  to.sin_family = AF_INET;
  to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  to.sin_port = htons(static_cast<std::uint16_t>(std::stoul(address.substr(address.rfind(':') + 1))));
  const bool accepted = connect(probe, reinterpret_cast<sockaddr*>(&to), sizeof to) == 0;
  close(probe);
  return accepted;
}

std::string log_path(const std::string& directory, std::uint32_t node) {
  return directory + "/node" + std::to_string(node) + ".log";
}

}  // namespace

BenchDirectory::BenchDirectory(const std::string& parent) {
  struct statfs system{};
  if (statfs(parent.c_str(), &system) != 0) {
    refuse("cannot use the directory '" + parent + "': " + std::strerror(errno) + "; choose another --dir");
  }
  if (system.f_type == TMPFS_MAGIC || system.f_type == RAMFS_MAGIC) {
    refuse("'" + parent + "' lies in memory, where durable writes cost nothing: choose a --dir on a disk");
  }
  std::string name = std::filesystem::absolute(parent).string() + "/reel-bench-XXXXXX";
  if (mkdtemp(name.data()) == nullptr) {
    refuse("cannot make a directory in '" + parent + "': " + std::strerror(errno) + "; choose another --dir");
  }
  path_ = name;
}

BenchDirectory::~BenchDirectory() {
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
}

LocalCluster::LocalCluster(ClusterKind kind, const std::string& directory, std::uint32_t nodes,
                           const Tuning& tuning)
    : kind_(kind), directory_(directory) {
  ClusterPlan plan;
  plan.directory = directory;
  plan.nodes = nodes;
  plan.settings = tuning.settings;
  plan.first_file_mib = tuning.first_file_mib;
  plan.format_disks = kind != ClusterKind::floor;
  make_cluster(plan);
  children_.resize(nodes);
  for (std::uint32_t node = 1; node <= nodes; ++node) {
    addresses_.push_back(read_node_config(config_path(directory_, node)).listen);
    start(node);
  }
}

void LocalCluster::start(std::uint32_t node) {
  std::vector<std::string> arguments{"node"};
  if (kind_ != ClusterKind::replicas)
    arguments = {"bench", kind_ == ClusterKind::floor ? "floor-node" : "unpacked-node"};
  arguments.insert(arguments.end(), {"--config", config_path(directory_, node)});
  children_[node - 1] = std::make_unique<Child>(arguments, log_path(directory_, node));
}

void LocalCluster::kill(std::uint32_t node) { children_[node - 1]->kill(); }

void LocalCluster::check() const {
  for (std::size_t i = 0; i < children_.size(); ++i) {
    if (!children_[i]->running()) {
      refuse("node " + std::to_string(i + 1) + " of the benchmark ended: " + children_[i]->last_words());
    }
  }
}

std::vector<StatusResult> LocalCluster::await_ready(real::Loop& loop, io::Duration patience) {
  const io::Instant deadline = real::monotonic_now() + patience;
  for (const std::string& address : addresses_) {
    while (!accepts(address) && real::monotonic_now() < deadline) {
      check();
      usleep(1000);
    }
  }
  return harness::await_ready(loop, connect_flags(), nodes(), patience, [this] { check(); });
}

ConnectFlags LocalCluster::connect_flags() const {
  ConnectFlags flags;
  flags.connect.clear();
  for (const std::string& address : addresses_) flags.connect += (flags.connect.empty() ? "" : ",") + address;
  flags.token_file = token_path(directory_);
  return flags;
}

NodeConfig LocalCluster::config(std::uint32_t node) const {
  return read_node_config(config_path(directory_, node));
}
bool LocalCluster::listens(std::uint32_t node) const { return accepts(addresses_[node - 1]); }

bool LocalCluster::has_said(std::uint32_t node, std::string_view line) const {
  std::ifstream log(log_path(directory_, node));
  for (std::string said; std::getline(log, said);) {
    if (said == line) return true;
  }
  return false;
}

std::int64_t LocalCluster::cpu_ns(std::uint32_t node) const { return cpu_ns_of(children_[node - 1]->id()); }
std::vector<std::int64_t> LocalCluster::cpu_ns_of_each() const {
  std::vector<std::int64_t> cpu{cpu_ns_of(getpid())};
  for (std::uint32_t node = 1; node <= nodes(); ++node) cpu.push_back(cpu_ns(node));
  return cpu;
}
std::uint64_t LocalCluster::peak_rss_bytes(std::uint32_t node) const {
  return peak_rss_bytes_of(children_[node - 1]->id());
}
std::uint64_t LocalCluster::peak_rss_bytes() const {
  std::uint64_t peak = 0;
  for (std::uint32_t node = 1; node <= nodes(); ++node) peak = std::max(peak, peak_rss_bytes(node));
  return peak;
}
std::uint64_t LocalCluster::rss_bytes(std::uint32_t node) const {
  return rss_bytes_of(children_[node - 1]->id());
}
std::uint64_t LocalCluster::written_bytes() const {
  std::uint64_t bytes = 0;
  for (const auto& child : children_) bytes += written_bytes_of(child->id());
  return bytes;
}

std::function<void(bool)> count_cpu(const LocalCluster& cluster, std::vector<std::int64_t>& cpu_ns) {
  return [&](bool begin) {
    std::vector<std::int64_t> now = cluster.cpu_ns_of_each();
    for (std::size_t i = 0; !begin && i < now.size(); ++i) now[i] -= cpu_ns[i];
    cpu_ns = std::move(now);
  };
}

std::function<void(double)> watch(const LocalCluster& cluster, const std::string& name) {
  return [&cluster, name](double seconds) {
    cluster.check();
    show(fmt::format("{}: {:.0f} s", name, seconds));
  };
}

}  // namespace reel::harness
