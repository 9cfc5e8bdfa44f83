#include "harness/real/metrics.h"

#include <fmt/core.h>

#include "harness/real/cluster_survey.h"

namespace reel::harness {
namespace {

using Statuses = std::map<NodeId, StatusResult>;

struct NodeMetric {
  const char* name;
  const char* type;
  const char* help;
  std::uint64_t (*value)(const StatusResult&);
};

constexpr NodeMetric kOfNodes[] = {
    {"reel_ready", "gauge", "1: the node has recovered and serves",
     [](const StatusResult& status) -> std::uint64_t { return status.ready ? 1 : 0; }},
    {"reel_damaged_places", "gauge", "places on its disk that are being mended",
     [](const StatusResult& status) { return status.damaged; }},
    {"reel_journal_bytes", "gauge", "size of the journal's files",
     [](const StatusResult& status) { return status.journal_bytes; }},
    {"reel_syncs_total", "counter", "data syncs of the journal since the node started",
     [](const StatusResult& status) { return status.syncs; }},
    {"reel_verified_bytes_total", "counter", "read again to find damage, since the node started",
     [](const StatusResult& status) { return status.verified_bytes; }},
    {"reel_life", "gauge", "rises whenever the node starts",
     [](const StatusResult& status) { return status.incarnation.value; }},
    {"reel_last_stop_timestamp_seconds", "gauge",
     "when the node stopped and started again by itself; 0: never",
     [](const StatusResult& status) -> std::uint64_t { return status.health.last_stop.at_s; }},
};

struct PartitionMetric {
  const char* name;
  const char* help;
  std::uint64_t (*value)(const Statuses&, const GroupStatus&);
};

constexpr PartitionMetric kOfPartitions[] = {
    {"reel_leads", "1: the node leads the partition",
     [](const Statuses&, const GroupStatus& group) -> std::uint64_t {
       return group.role == Role::leader ? 1 : 0;
     }},
    {"reel_term", "the partition's term",
     [](const Statuses&, const GroupStatus& group) { return group.term.value; }},
    {"reel_high_water", "transactions before this one are committed",
     [](const Statuses&, const GroupStatus& group) { return group.high_water.value; }},
    {"reel_first_kept", "the first transaction that the node can bring",
     [](const Statuses&, const GroupStatus& group) { return group.first_kept.value; }},
    {"reel_lag_entries", "how far the node is behind the furthest",
     [](const Statuses& statuses, const GroupStatus& group) { return lag_of(statuses, group); }},
    {"reel_history_bytes", "what has left the journal, as it lies on the disk",
     [](const Statuses&, const GroupStatus& group) { return group.history_bytes; }},
    {"reel_sessions", "append sessions that are remembered",
     [](const Statuses&, const GroupStatus& group) { return group.sessions; }},
};

std::string head_of(const char* name, const char* type, const char* help) {
  return fmt::format("# HELP {} {}\n# TYPE {} {}\n", name, help, name, type);
}

// One of them is 1.
std::string disk_conditions(const Statuses& statuses) {
  std::string text = head_of("reel_disk_condition", "gauge", "1: how the node finds its disk");
  for (const auto& [node, status] : statuses) {
    for (auto each = DiskCondition::unknown; each <= kDiskConditionMax;
         each = static_cast<DiskCondition>(static_cast<int>(each) + 1)) {
      text += fmt::format("reel_disk_condition{{node=\"{}\",condition=\"{}\"}} {}\n", node.value,
                          name_of(each), status.health.disk == each ? 1 : 0);
    }
  }
  return text;
}

std::string disk_waits(const Statuses& statuses) {
  std::string text =
      head_of("reel_disk_wait_seconds", "gauge", "until something is durable on the node's disk");
  for (const auto& [node, status] : statuses) {
    const DiskWaits& waits = status.health.waits;
    for (const auto& [quantile, wait] : {std::pair{"0.5", waits.median}, std::pair{"0.999", waits.p999}}) {
      text += fmt::format("reel_disk_wait_seconds{{node=\"{}\",quantile=\"{}\"}} {:.6f}\n", node.value,
                          quantile, static_cast<double>(wait.ns) / 1e9);
    }
  }
  return text;
}

std::string clocks(const Statuses& statuses) {
  std::string text = head_of("reel_clock_ahead_seconds", "gauge",
                             "the node's wall clock against most others'; 0 within ten seconds");
  for (const auto& [node, status] : statuses) {
    text += fmt::format("reel_clock_ahead_seconds{{node=\"{}\"}} {}\n", node.value,
                        status.health.clock_ahead.ns / 1'000'000'000);
  }
  return text;
}

}  // namespace

std::string metrics_of(const Statuses& statuses, const std::vector<NodeId>& silent) {
  std::string text = head_of("reel_up", "gauge", "1: the node answers");
  for (const auto& [node, status] : statuses) text += fmt::format("reel_up{{node=\"{}\"}} 1\n", node.value);
  for (const NodeId node : silent) text += fmt::format("reel_up{{node=\"{}\"}} 0\n", node.value);
  text += disk_conditions(statuses) + disk_waits(statuses) + clocks(statuses);
  for (const NodeMetric& metric : kOfNodes) {
    text += head_of(metric.name, metric.type, metric.help);
    for (const auto& [node, status] : statuses)
      text += fmt::format("{}{{node=\"{}\"}} {}\n", metric.name, node.value, metric.value(status));
  }
  for (const PartitionMetric& metric : kOfPartitions) {
    text += head_of(metric.name, "gauge", metric.help);
    for (const auto& [node, status] : statuses) {
      for (const GroupStatus& group : status.groups) {
        text += fmt::format("{}{{node=\"{}\",partition=\"{}\"}} {}\n", metric.name, node.value,
                            group.group.value - 1, metric.value(statuses, group));
      }
    }
  }
  return text;
}

}  // namespace reel::harness
