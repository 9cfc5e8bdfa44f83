#include <fmt/core.h>

#include <algorithm>
#include <ctime>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>

#include "harness/command/command.h"
#include "harness/command/connect_flags.h"
#include "harness/real/cluster_survey.h"
#include "harness/real/metrics.h"

namespace reel::harness {
namespace {

struct StatusFlags {
  ConnectFlags connect;
  bool json = false;
  bool metrics = false;
};

nlohmann::ordered_json json_of(const std::map<NodeId, StatusResult>& results, const StatusResult& status,
                               const std::string& address) {
  nlohmann::ordered_json node{{"node", status.node.value},
                              {"address", address},
                              {"reachable", true},
                              {"cluster", status.cluster},
                              {"incarnation", status.incarnation.value},
                              {"version", status.version},
                              {"ready", status.ready},
                              {"disk", status.disk},
                              {"disk_condition", name_of(status.health.disk)},
                              {"disk_wait_median_us", status.health.waits.median.ns / 1000},
                              {"disk_wait_p999_us", status.health.waits.p999.ns / 1000},
                              {"clock_ahead_s", status.health.clock_ahead.ns / 1'000'000'000},
                              {"journal_bytes", status.journal_bytes},
                              {"journal_files", status.journal_files},
                              {"syncs", status.syncs},
                              {"damaged", status.damaged},
                              {"verified_bytes", status.verified_bytes},
                              {"verified_rounds", status.verified_rounds},
                              {"forced_at_s", status.forced_at_s}};
  const LastStop& stop = status.health.last_stop;
  node["last_stop"] = nullptr;
  if (!stop.why.empty()) node["last_stop"] = {{"why", stop.why}, {"at_s", stop.at_s}};
  node["findings"] = nlohmann::ordered_json::array();
  for (const DiskFinding& finding : status.findings) {
    node["findings"].push_back({{"what", finding.what},
                                {"file", finding.file},
                                {"offset", finding.offset},
                                {"found_at_s", finding.found_at_s},
                                {"healed", finding.healed}});
  }
  node["partitions"] = nlohmann::ordered_json::array();
  for (const GroupStatus& group : status.groups) {
    nlohmann::ordered_json one{{"partition", group.group.value - 1},
                               {"role", name_of(group.role)},
                               {"term", group.term.value},
                               {"leader", group.leader.value},
                               {"commit", group.commit.value},
                               {"applied", group.applied.value},
                               {"last", group.last.value},
                               {"high_water", group.high_water.value},
                               {"lag", lag_of(results, group)},
                               {"sessions", group.sessions},
                               {"first_kept", group.first_kept.value},
                               {"history_bytes", group.history_bytes},
                               {"kept_for", group.kept_for},
                               {"lost_from", group.lost.value}};
    node["partitions"].push_back(one);
    if (group.group != GroupId(1)) continue;
    // Partition 0 in the node's own object too: most clusters begin with one.
    for (const char* key : {"role", "term", "leader", "commit", "applied", "high_water", "lag"})
      node[key] = one[key];
  }
  return node;
}

// What is wrong with it, how long it takes, and how much of it was looked at since the node started.
std::string disk_of(const StatusResult& status) {
  std::string text = status.disk;
  if (const DiskWaits& waits = status.health.waits; waits.median.ns > 0) {
    text += fmt::format(", durable in {:.1f} ms (p99.9 {:.1f})", static_cast<double>(waits.median.ns) / 1e6,
                        static_cast<double>(waits.p999.ns) / 1e6);
  }
  if (status.verified_rounds > 0) return text + fmt::format(", verified {}x", status.verified_rounds);
  return text + fmt::format(", verified {} MiB", status.verified_bytes >> 20);
}

void print_node(const std::map<NodeId, StatusResult>& results, const StatusResult& status,
                const std::string& address) {
  if (status.groups.empty()) {
    fmt::print("{:>4}  {:<21} {}\n", status.node.value, address, status.ready ? "" : "recovering");
  }
  for (const GroupStatus& group : status.groups) {
    fmt::print("{:>4}  {:<21} {:>4} {:<13} {:>6} {:>9} {:>9} {:>11} {:>11} {:>5}  {}\n", status.node.value,
               address, group.group.value - 1, name_of(group.role), group.term.value, group.commit.value,
               group.applied.value, group.first_kept.value, group.high_water.value, lag_of(results, group),
               disk_of(status));
  }
}

std::string utc(std::uint32_t at_s) {
  const auto seconds = static_cast<std::time_t>(at_s);
  std::tm time{};
  gmtime_r(&seconds, &time);
  return fmt::format("{:04}-{:02}-{:02} {:02}:{:02} UTC", time.tm_year + 1900, time.tm_mon + 1, time.tm_mday,
                     time.tm_hour, time.tm_min);
}

void print_findings(const std::map<NodeId, StatusResult>& results) {
  bool first = true;
  for (const auto& [node, status] : results) {
    for (const DiskFinding& finding : status.findings) {
      if (std::exchange(first, false)) fmt::print("\ndamage found on disks since their nodes started:\n");
      fmt::print("{:>4}  {} at byte {}: {}, found {}, {}\n", node.value, finding.file, finding.offset,
                 finding.what, utc(finding.found_at_s), finding.healed ? "healed" : "not healed yet");
    }
  }
}

void print_needs(const std::map<NodeId, StatusResult>& results) {
  bool first = true;
  for (const auto& [node, status] : results) {
    for (const GroupStatus& group : status.groups) {
      if (group.kept_for.empty()) continue;
      if (std::exchange(first, false))
        fmt::print("\nhistory that stays although its limits would let it go:\n");
      fmt::print("{:>4}  partition {} from {} on, for {}\n", node.value, group.group.value - 1,
                 group.first_kept.value, group.kept_for);
    }
  }
}

void print_stops(const std::map<NodeId, StatusResult>& results) {
  bool first = true;
  for (const auto& [node, status] : results) {
    const LastStop& stop = status.health.last_stop;
    if (stop.why.empty()) continue;
    if (std::exchange(first, false)) fmt::print("\nnodes that started again by themselves, and why:\n");
    fmt::print("{:>4}  {}: {}\n", node.value, utc(stop.at_s), stop.why);
  }
}

void print_clocks(const std::map<NodeId, StatusResult>& results) {
  bool first = true;
  for (const auto& [node, status] : results) {
    const std::int64_t seconds = status.health.clock_ahead.ns / 1'000'000'000;
    if (seconds == 0) continue;
    if (std::exchange(first, false))
      fmt::print("\nwall clocks that most others do not bear out, and that their nodes do not go by:\n");
    fmt::print("{:>4}  {} s {}\n", node.value, std::abs(seconds), seconds > 0 ? "ahead" : "behind");
  }
}

void print_forced(const std::map<NodeId, StatusResult>& results) {
  std::uint32_t latest = 0;
  for (const auto& [node, status] : results) latest = std::max(latest, status.forced_at_s);
  if (latest == 0) return;
  fmt::print(
      "\nthis cluster was restored without a majority: what was "
      "acknowledged before {} may be missing\n",
      utc(latest));
}

Exit print_metrics(const std::map<NodeId, StatusResult>& results, const std::vector<ClusterMember>& members) {
  std::vector<NodeId> silent;
  for (const ClusterMember& member : members) {
    if (member.node.value != 0 && !results.contains(member.node)) silent.push_back(member.node);
  }
  fmt::print("{}", metrics_of(results, silent));
  return results.empty() ? Exit::finding : Exit::ok;
}

Exit status(const StatusFlags& flags) {
  real::Loop loop;
  RealClient client(loop, flags.connect, kSurveyPatience);
  const auto results = survey(loop, client);
  if (flags.metrics) return print_metrics(results, members_by_node(client));
  nlohmann::ordered_json nodes = nlohmann::ordered_json::array();
  if (!flags.json) {
    fmt::print("{:>4}  {:<21} {:>4} {:<13} {:>6} {:>9} {:>9} {:>11} {:>11} {:>5}  {}\n", "node", "address",
               "part", "role", "term", "commit", "applied", "first kept", "high water", "lag", "disk");
  }
  for (const ClusterMember& member : members_by_node(client)) {
    const auto it = results.find(member.node);
    if (it == results.end()) {
      const std::string why = why_silent(client, member);
      nodes.push_back(
          {{"node", member.node.value}, {"address", member.address}, {"reachable", false}, {"error", why}});
      const std::string name = member.node.value == 0 ? "?" : std::to_string(member.node.value);
      if (!flags.json) fmt::print("{:>4}  {:<21} unreachable: {}\n", name, member.address, why);
      continue;
    }
    nodes.push_back(json_of(results, it->second, member.address));
    if (!flags.json) print_node(results, it->second, member.address);
  }
  if (flags.json) {
    fmt::print("{}\n", nlohmann::ordered_json{{"nodes", nodes}}.dump());
  } else {
    print_findings(results);
    print_needs(results);
    print_stops(results);
    print_clocks(results);
    print_forced(results);
  }
  return results.empty() ? Exit::finding : Exit::ok;
}

}  // namespace

void add_status(CLI::App& app, Run& run) {
  CLI::App* command =
      app.add_subcommand("status", "Roles, terms, commit and lag of every node of the cluster");
  command->footer(
      "Example: reel status --connect 127.0.0.1:7101,127.0.0.1:7102 --token-file reel-data/token");
  auto flags = std::make_shared<StatusFlags>();
  add_connect_flags(*command, flags->connect);
  CLI::Option* json = command->add_flag("--json", flags->json, "one JSON object");
  command->add_flag("--metrics", flags->metrics, "the figures in the text format of Prometheus")
      ->excludes(json);
  command->callback([flags, &run] { run = [flags] { return status(*flags); }; });
}

}  // namespace reel::harness
