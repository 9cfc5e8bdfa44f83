#include "node/retention.h"

#include <algorithm>

namespace reel::node {
namespace {

// The number-th segment, if it may go as far as this node itself is concerned.
const segments::Summary* spare_segment(const segments::Archive& archive, GroupId group, Index log_begins,
                                       std::size_t number) {
  const segments::Summary* segment = archive.segment(group, number);
  const bool spare = number < kSegmentsAtOnce && segment != nullptr &&
                     segment->end.entry.index <= log_begins && archive.segment(group, number + 1) != nullptr;
  return spare ? segment : nullptr;
}

}  // namespace

bool is_outdated(const HistoryLimits& limits, std::uint64_t last_time, std::uint64_t bytes_behind,
                 io::WallTime now) {
  if (limits.bytes_max > 0 && bytes_behind >= limits.bytes_max) return true;
  if (limits.age_max.ns <= 0 || now.ns < limits.age_max.ns) return false;
  return last_time < static_cast<std::uint64_t>(now.ns - limits.age_max.ns);
}

Beginning beginning_by_segments(const cluster::ClusterState& cluster, const segments::Archive& archive,
                                GroupId group, Index log_begins, io::WallTime now) {
  const HistoryLimits limits = cluster.limits_of(group);
  const TxnId mark = cluster.low_water(group);
  Beginning begins{mark, mark};
  if (limits == HistoryLimits()) return begins;
  const TxnId read_by_all = cluster.read_by_all(group);
  const bool drops_read = limits.once_read && !cluster.groups().empty();
  std::uint64_t bytes_behind = archive.segment_bytes(group);
  for (std::size_t i = 0; const auto* segment = spare_segment(archive, group, log_begins, i); ++i) {
    const TxnId end = segment->end.next_id;
    bytes_behind -= segment->stored_bytes;
    const bool goes =
        drops_read || end <= limits.before || is_outdated(limits, segment->end.time, bytes_behind, now);
    if (!goes) break;
    begins.wanted = std::max(begins.wanted, end);
    if (end <= read_by_all) begins.allowed = std::max(begins.allowed, end);
  }
  return begins;
}

Beginning beginning_in_log(const cluster::ClusterState& cluster, const log::LogState& log, GroupId group,
                           io::WallTime now) {
  const HistoryLimits limits = cluster.limits_of(group);
  TxnId wanted = std::min(limits.before, log.next_id());
  if (limits.once_read && !cluster.groups().empty()) wanted = log.next_id();
  if (limits.age_max.ns > 0 && now.ns > limits.age_max.ns) {
    const auto oldest = static_cast<std::uint64_t>(now.ns - limits.age_max.ns);
    wanted = std::max(wanted, log.first_at(oldest).value_or(TxnId()));
  }
  return {wanted, std::min(wanted, cluster.read_by_all(group))};
}

bool trims_logs(const HistoryLimits& limits) {
  return limits.age_max.ns > 0 || limits.once_read || limits.before > TxnId();
}

io::Duration trim_pause(const HistoryLimits& limits, io::Duration look) {
  io::Duration pause = look * 600;
  if (limits.age_max.ns > 0) {
    const io::Duration quarter = limits.age_max / 4;
    pause = limits.once_read ? std::min(pause, quarter) : quarter;
  }
  return std::max(pause, look * 10);
}

std::string kept_for(const cluster::ClusterState& cluster, GroupId group, TxnId wanted, TxnId first_kept) {
  if (wanted > cluster.read_by_all(group))
    return "reader group " + std::string(cluster.slowest_reader(group));
  return first_kept < cluster.low_water(group) ? "recovery" : "";
}

bool is_superseded(const segments::Summary& segment, const segments::Summary& next, TxnId low_water) {
  return next.end == segment.end && next.begin.next_id <= low_water;
}

std::vector<segments::FileName> unneeded_segments(const segments::Archive& archive, GroupId group,
                                                  Index log_begins, TxnId low_water) {
  std::vector<segments::FileName> names;
  for (std::size_t i = 0; const auto* segment = spare_segment(archive, group, log_begins, i); ++i) {
    // Without a mark not even what has no transactions: nothing would tell others, who lack it, that it was dropped.
    if (low_water == TxnId() || segment->end.next_id > low_water) break;
    names.push_back(segment->name());
  }
  const segments::Summary* oldest = archive.segment(group, names.size());
  const segments::Summary* next = archive.segment(group, names.size() + 1);
  if (next != nullptr && is_superseded(*oldest, *next, low_water)) names.push_back(oldest->name());
  if (!archive.is_damaged(group)) return names;
  // A file without a seal does not say where it ends: the one behind it does.
  Index dropped;
  for (std::size_t i = 0; i < kSegmentsAtOnce; ++i) {
    const segments::Summary* segment = archive.segment(group, i);
    if (segment == nullptr || segment->begin.next_id > low_water || segment->begin.entry.index > log_begins)
      break;
    dropped = segment->begin.entry.index;
  }
  for (const segments::Damage& damage : archive.damages(group)) {
    const bool segment = damage.file.kind == segments::FileKind::segment;
    if (segment && damage.last.value > 0 && damage.last <= dropped) names.push_back(damage.file);
  }
  return names;
}

}  // namespace reel::node
