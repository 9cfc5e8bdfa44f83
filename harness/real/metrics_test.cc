#include "harness/real/metrics.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <sstream>

namespace reel::harness {
namespace {

std::map<NodeId, StatusResult> two_nodes() {
  std::map<NodeId, StatusResult> statuses;
  for (const std::uint64_t node : {1, 2}) {
    StatusResult& status = statuses[NodeId(node)];
    status.node = NodeId(node);
    status.ready = true;
    GroupStatus& group = status.groups.emplace_back();
    group.group = GroupId(1);
    group.role = node == 1 ? Role::leader : Role::follower;
    group.commit = group.applied = Index(node == 1 ? 70 : 60);
  }
  statuses[NodeId(2)].health = {DiskCondition::full,
                                {io::milliseconds(2), io::milliseconds(70)},
                                {"a sync failed", 9},
                                io::seconds(-40)};
  return statuses;
}

TEST(Metrics, SayWhatStatusSays) {
  // An alarm could look at a value that is another node's, or never there.
  const std::string text = metrics_of(two_nodes(), {NodeId(3)});
  for (const char* line :
       {"reel_up{node=\"1\"} 1", "reel_up{node=\"3\"} 0",
        "reel_disk_condition{node=\"2\",condition=\"full\"} 1",
        "reel_disk_condition{node=\"2\",condition=\"ok\"} 0",
        "reel_disk_condition{node=\"1\",condition=\"unknown\"} 1",
        "reel_disk_wait_seconds{node=\"2\",quantile=\"0.999\"} 0.070000",
        "reel_last_stop_timestamp_seconds{node=\"2\"} 9", "reel_leads{node=\"1\",partition=\"0\"} 1",
        "reel_clock_ahead_seconds{node=\"2\"} -40", "reel_lag_entries{node=\"2\",partition=\"0\"} 10"}) {
    EXPECT_NE(text.find("\n" + std::string(line) + "\n"), std::string::npos) << line << "\n" << text;
  }
}

TEST(Metrics, AreWhatPrometheusReads) {
  // It refuses all of a text in which one value stands twice, or apart from its kind.
  std::istringstream lines(metrics_of(two_nodes(), {NodeId(3)}));
  std::set<std::string> names;
  std::set<std::string> series;
  std::string name;
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("# HELP ")) {
      name = line.substr(7, line.find(' ', 7) - 7);
      EXPECT_TRUE(names.insert(name).second) << line;
    } else if (!line.starts_with("# TYPE " + name + " ")) {
      EXPECT_TRUE(line.starts_with(name + "{")) << line;
      EXPECT_TRUE(series.insert(line.substr(0, line.find(' '))).second) << line;
    }
  }
}

}  // namespace
}  // namespace reel::harness
