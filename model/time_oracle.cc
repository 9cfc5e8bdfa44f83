#include "model/time_oracle.h"

#include <algorithm>
#include <array>
#include <functional>

#include "io/ports/assert.h"

namespace reel::model {
namespace {

std::uint64_t seconds_of(std::int64_t ns) { return static_cast<std::uint64_t>(ns / 1'000'000'000); }

}  // namespace

TimeOracle::TimeOracle(const std::vector<NodeId>& voters) {
  REEL_CHECK(!voters.empty() && voters.size() <= kVotersMax);
  for (const NodeId node : voters) clocks_.push_back({node});
}

TimeOracle::Clock* TimeOracle::find(NodeId node) {
  const auto found = std::ranges::find(clocks_, node, &Clock::node);
  return found == clocks_.end() ? nullptr : &*found;
}

void TimeOracle::read_clocks(NodeId node, const io::Now& now) {
  Clock* clock = find(node);
  if (clock == nullptr) return;
  clock->lowest = std::min(clock->lowest, now.wall.ns);
  clock->highest = std::max(clock->highest, now.wall.ns);
  if (!clock->booted) clock->booted = now.monotonic;
  longest_life_ = std::max(longest_life_, now.monotonic - *clock->booted);
}

void TimeOracle::heard(NodeId node, NodeId from) {
  Clock* clock = find(node);
  const Clock* other = find(from);
  if (clock != nullptr && other != nullptr) clock->heard |= bit_of(*other);
}

void TimeOracle::crashed(NodeId node) {
  if (Clock* clock = find(node)) *clock = {node, clock->lowest, clock->highest};
}

void TimeOracle::elected(NodeId node, GroupId group, Term term) {
  if (const Clock* clock = find(node)) heard_by_leader_[{group, term}] = clock->heard | bit_of(*clock);
}

// The others count as showing 0.
std::int64_t TimeOracle::reached_by_majority(std::int64_t Clock::* reading, Nodes among) const {
  std::array<std::int64_t, kVotersMax> readings{};
  auto end = readings.begin();
  for (const Clock& clock : clocks_) *end++ = (among & bit_of(clock)) != 0 ? clock.*reading : 0;
  std::sort(readings.begin(), end, std::greater());
  return readings[clocks_.size() / 2];
}

std::int64_t TimeOracle::latest() const {
  return reached_by_majority(&Clock::highest, ~Nodes{0}) + longest_life_.ns + kTolerance.ns;
}

TimeOracle::Finding TimeOracle::committed(GroupId group, Term term, std::uint64_t time) const {
  if (!judges_times_) return std::nullopt;
  const auto stamped = static_cast<std::int64_t>(time);
  if (const std::int64_t bound = latest(); stamped > bound) {
    return violation("commit-time", "a commit time is later than most clocks have ever shown; by more than ",
                     seconds_of(stamped - bound), " s, in group ", group, ", term ", term);
  }
  const auto leader = heard_by_leader_.find({group, term});
  if (leader == heard_by_leader_.end()) return std::nullopt;
  const std::int64_t bound = reached_by_majority(&Clock::lowest, leader->second) - kTolerance.ns;
  if (stamped >= bound) return std::nullopt;
  return violation("commit-time", "a commit time is earlier than most clocks have ever shown; by more than ",
                   seconds_of(bound - stamped), " s, in group ", group, ", term ", term);
}

void TimeOracle::limited(GroupId group, const HistoryLimits& limits) {
  HistoryLimits& strictest = strictest_[group];
  const auto lower = [](auto& kept, auto limit) {
    if (limit != 0 && (kept == 0 || limit < kept)) kept = limit;
  };
  lower(strictest.bytes_max, limits.bytes_max);
  lower(strictest.age_max.ns, limits.age_max.ns);
  strictest.once_read = strictest.once_read || limits.once_read;
  strictest.before = std::max(strictest.before, limits.before);
}

// How many bytes there are it does not know, and what was read is the reader group's oracle's to judge.
TimeOracle::Finding TimeOracle::dropped(GroupId group, TxnId next, std::uint64_t last_time) const {
  if (!judges_times_) return std::nullopt;
  const std::int64_t age = latest() - static_cast<std::int64_t>(last_time);
  for (const auto& [of, limits] : strictest_) {
    if (of != group && of != GroupId()) continue;
    const bool is_old = limits.age_max.ns > 0 && age > limits.age_max.ns;
    if (is_old || limits.bytes_max > 0 || limits.once_read || next <= limits.before) return std::nullopt;
  }
  return violation("retention", "history goes that no limit lets go; before transaction ", next, " of group ",
                   group, ", which is at most ", seconds_of(std::max<std::int64_t>(age, 0)), " s old");
}

}  // namespace reel::model
