// The time oracle: what is done by the time of day is done by a majority's. It knows what each node's wall clock has ever shown, and
// nothing of what nodes make of it; so its bounds are loose by the length of the run, and tight beside a clock that is hours wrong.
//
//   commit-time   a commit time is later than anything that a majority of the clocks have shown; or earlier than a majority's, although
//                 the leader had heard those nodes when it was elected
//   retention     history goes that no limit has ever let go: nobody named it, and it is younger than every age limit
//
// Cost: O(1) for a step, O(nodes log nodes) for an entry that is new. Memory: a set of nodes for each election that was won.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "io/ports/time.h"
#include "model/violation.h"
#include "node/client_message.h"

namespace reel::model {

class TimeOracle {
 public:
  using Finding = std::optional<Violation>;
  // What a node's time may differ from the majority's (README.md), and a second for the transactions of one entry.
  static constexpr io::Duration kTolerance = io::seconds(11);

  // At most kVotersMax.
  explicit TimeOracle(const std::vector<NodeId>& voters);

  // First of all, in each step.
  void read_clocks(NodeId node, const io::Now& now);
  // A message has come to a node that serves.
  void heard(NodeId node, NodeId from);
  void crashed(NodeId node);
  void elected(NodeId node, GroupId group, Term term);
  // From now on times may be anything: they come from a backup, or a node cannot tell its own.
  void excuse_times() { judges_times_ = false; }

  [[nodiscard]] Finding committed(GroupId group, Term term, std::uint64_t time) const;

  // Group 0: each.
  void limited(GroupId group, const HistoryLimits& limits);
  // History is to begin with `next`; `last_time` is the commit time of the transaction before it.
  [[nodiscard]] Finding dropped(GroupId group, TxnId next, std::uint64_t last_time) const;

 private:
  using Nodes = std::uint64_t;  // a bit for each
  struct Clock {
    NodeId node;
    std::int64_t lowest = INT64_MAX;
    std::int64_t highest = 0;
    std::optional<io::Instant> booted{};
    Nodes heard = 0;  // in this life
  };
  Clock* find(NodeId node);
  Nodes bit_of(const Clock& clock) const { return Nodes{1} << (&clock - clocks_.data()); }
  std::int64_t reached_by_majority(std::int64_t Clock::* reading, Nodes among) const;
  std::int64_t latest() const;

  std::vector<Clock> clocks_;
  io::Duration longest_life_;  // for so long a node may have reckoned a reading forward
  std::map<std::pair<GroupId, Term>, Nodes> heard_by_leader_;
  std::map<GroupId, HistoryLimits> strictest_;  // of all that it has had, limit by limit
  bool judges_times_ = true;
};

}  // namespace reel::model
