#include "harness/real/cluster_directory.h"

#include <arpa/inet.h>
#include <fmt/core.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <vector>

#include "harness/process/random_bits.h"
#include "harness/process/refusal.h"
#include "harness/real/real_node.h"

namespace reel::harness {
namespace {

// Whether a socket could be bound there. If it is to `stay`, it does so as long as the process.
template <class Address>
bool binds(int family, const Address& address, std::size_t size, bool stay) {
  const int probe = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe < 0) return false;
  const bool bound =
      bind(probe, reinterpret_cast<const sockaddr*>(&address), static_cast<socklen_t>(size)) == 0;
  if (!bound || !stay) close(probe);
  return bound;
}

// A port that stays free while its node is down: none of those that Linux gives to whoever connects (from 32768 on), and
// claimed against other clusters by an abstract socket of its name, as in real_cluster.py.
std::uint32_t claim_port() {
  for (int attempt = 0; attempt < 100; ++attempt) {
    const auto port = static_cast<std::uint16_t>(10000 + random_bits() % (32768 - 10000));
    const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
    sockaddr_un claim{AF_UNIX, {}};
    const std::size_t name_size =
        1 + fmt::format("reel-port-{}", port).copy(claim.sun_path + 1, sizeof claim.sun_path - 1);
    if (binds(AF_UNIX, claim, sizeof claim.sun_family + name_size, true) &&
        binds(AF_INET, address, sizeof address, false))
      return port;
  }
  refuse("the system has no free port on 127.0.0.1");
}

io::ClusterId random_cluster() { return io::ClusterId((random_bits() >> 2) + 1); }

std::string data_path(const std::string& directory, std::uint32_t node) {
  return directory + "/node" + std::to_string(node);
}

void make_data_directories(const ClusterPlan& plan, io::ClusterId cluster) {
  std::vector<NodeId> voters;
  for (std::uint32_t node = 1; node <= plan.nodes; ++node) voters.push_back(NodeId(node));
  for (const NodeId node : voters) {
    const std::string directory = data_path(plan.directory, static_cast<std::uint32_t>(node.value));
    if (!plan.format_disks) {
      std::error_code error;
      std::filesystem::create_directory(directory, error);
      if (error) refuse("cannot make the directory '" + directory + "': " + error.message());
      continue;
    }
    const auto made = init_directory(directory, {cluster, node, Incarnation(0)}, voters, plan.partitions,
                                     journal_options(plan.first_file_mib));
    if (!made) refuse(made.error());
  }
}

// As TOML, in ASCII.
std::string quoted(const std::string& text) {
  std::string all = "\"";
  for (std::size_t at = 0; at < text.size();) {
    const auto first = static_cast<unsigned char>(text[at]);
    const std::size_t length = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    std::uint32_t code = length == 1 ? first : first & (0x7fu >> length);
    bool good = (first & 0xc0) != 0x80 && first < 0xf8 && at + length <= text.size();
    for (std::size_t i = 1; good && i < length; ++i) {
      const auto more = static_cast<unsigned char>(text[at + i]);
      good = (more & 0xc0) == 0x80;
      code = code << 6 | (more & 0x3fu);
    }
    if (!good) refuse("the path '" + shown(text) + "' is not UTF-8: choose another directory");
    const bool plain = code >= 0x20 && code < 0x7f && code != '"' && code != '\\';
    all += plain ? std::string(1, static_cast<char>(code)) : fmt::format("\\U{:08X}", code);
    at += length;
  }
  return all + "\"";
}

void write_configurations(const ClusterPlan& plan, io::ClusterId cluster,
                          const std::vector<std::string>& addresses) {
  std::string peers;
  for (std::uint32_t node = 1; node <= plan.nodes; ++node) {
    peers += fmt::format("  {{ node = {}, address = \"{}\" }},\n", node, addresses[node - 1]);
  }
  const std::string directory = std::filesystem::absolute(plan.directory).string();
  for (std::uint32_t node = plan.nodes; node >= 1; --node) {
    std::ofstream file(config_path(plan.directory, node));
    file << fmt::format(
        "cluster = {}\nnode = {}\ndir = {}\nlisten = \"{}\"\ntoken_file = {}\n{}peers = [\n{}]\n",
        cluster.value, node, quoted(data_path(directory, node)), addresses[node - 1],
        quoted(token_path(directory)), plan.settings, peers);
    file.close();
    if (!file) refuse("cannot write " + config_path(plan.directory, node));
  }
}

void fill_directory(const ClusterPlan& plan) {
  const io::ClusterId cluster = plan.cluster.value != 0 ? plan.cluster : random_cluster();
  std::vector<std::string> addresses;
  for (std::uint32_t node = 1; node <= plan.nodes; ++node) {
    addresses.push_back("127.0.0.1:" +
                        std::to_string(plan.first_port != 0 ? plan.first_port + node - 1 : claim_port()));
  }
  make_data_directories(plan, cluster);
  write_configurations(plan, cluster, addresses);
}

// Half a cluster would be in the way of the next attempt.
void remove_parts(const ClusterPlan& plan) {
  std::error_code ignored;
  for (std::uint32_t node = 1; node <= plan.nodes; ++node) {
    std::filesystem::remove(config_path(plan.directory, node), ignored);
    std::filesystem::remove_all(data_path(plan.directory, node), ignored);
  }
  std::filesystem::remove(token_path(plan.directory), ignored);
}

}  // namespace

std::string config_path(const std::string& directory, std::uint32_t node) {
  return data_path(directory, node) + ".toml";
}

std::string token_path(const std::string& directory) { return directory + "/token"; }

void make_cluster(const ClusterPlan& plan) {
  std::error_code error;
  if (std::filesystem::exists(plan.directory, error) && !std::filesystem::is_empty(plan.directory, error)) {
    refuse("'" + plan.directory + "' is not empty and holds no development cluster: choose another --dir");
  }
  std::filesystem::create_directories(plan.directory, error);
  if (error) refuse("cannot make the directory '" + plan.directory + "': " + error.message());
  make_token_file(token_path(plan.directory));  // of two that begin here at once, one is refused
  try {
    fill_directory(plan);
  } catch (...) {
    remove_parts(plan);
    throw;
  }
}

}  // namespace reel::harness
