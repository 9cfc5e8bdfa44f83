// Retention: when history goes (design.md §4). Each partition has limits that stand in the cluster's log: of bytes, of age, what all
// reader groups have read, what precedes a transaction that an operator named. By them partition 0's leader judges its own copy, and
// has the low-water marks raised (cluster/cluster_state.h). Every node, that one too, removes what lies before the marks it knows. So a
// node that lags keeps more, and none drops what a reader group needs: groups and marks stand in the same log. Who lags in that log for
// longer than a look is told the marks by its leader (LowWaterNotice): on a full disk it could never catch up and read them there.
//
// A partition's oldest segment is to go when one of these holds
// - without it there is still as much history as `bytes_max`: what is kept is that, and less than a segment more;
// - its last transaction is older than `age_max`, by the time that most nodes' clocks bear out (quorum_clock.h), as early as that may be;
// - all of it precedes `before`, or was read by all reader groups, if `once_read` says so;
// and no reader group has any of it left to read. Whatever the limits say, a node keeps
// - what its own log still holds: that begins behind a snapshot, and recovery needs nothing before it;
// - its newest segment, which says where history ends, unless it is damaged (group_mending.cc);
// - all whole segments, until a first mark has risen.
//
// A partition with little traffic would not fill a segment for weeks, and keep everything in its log. Unless bytes are its only limit
// - its marks also go up to what its log still holds, and each node packs that early, lets its log begin behind it, and with that its
//   newest segment be followed by another one (group_trimming.cc); if there is nothing to follow, the leader appends an empty entry,
//   and a follower whose segment ends later than the leader's does without;
// - with an age limit, whatever is older than a quarter of it is packed, so that no segment holds young and old together.
// Both happen no more often than trim_pause() says. So what is older than `age_max` is gone when half of that has passed again, or
// twenty looks if that is longer, and the time that packing takes; and it costs each node four or five small segments and two saved
// states for each `age_max` in which something was appended. What an operator named goes at once, and what was read within 600 looks.
// A look at each partition takes `retention_interval`, or more of them where there are very many; one that had
// kSegmentsAtOnce to drop is looked at in the next one again.
//
// Cost: O(reader groups) for a partition, and no more than kSegmentsAtOnce of its segments at a time.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "io/ports/time.h"
#include "node/cluster/cluster_state.h"
#include "node/log/log_state.h"
#include "node/segments/archive.h"

namespace reel::node {

inline constexpr std::size_t kSegmentsAtOnce = 16;  // of one partition

// Whether a segment has served its time. `last_time`: of its last transaction, 0 if there never was one; `bytes_behind`: of all
// segments that follow it.
[[nodiscard]] bool is_outdated(const HistoryLimits& limits, std::uint64_t last_time,
                               std::uint64_t bytes_behind, io::WallTime now);

// Where history is to begin.
struct Beginning {
  TxnId wanted;   // by the limits alone
  TxnId allowed;  // by the reader groups too
};
// By what lies here in segments; the mark that there is, if it may stay. `log_begins`: the last entry before this node's log.
[[nodiscard]] Beginning beginning_by_segments(const cluster::ClusterState& cluster,
                                              const segments::Archive& archive, GroupId group,
                                              Index log_begins, io::WallTime now);
// By what this node's log still holds; 0 if none of that is to go.
[[nodiscard]] Beginning beginning_in_log(const cluster::ClusterState& cluster, const log::LogState& log,
                                         GroupId group, io::WallTime now);
// Whether marks may lie in what logs still hold.
[[nodiscard]] bool trims_logs(const HistoryLimits& limits);
// Between two such marks of a partition, and how old what is not packed may get if age is limited. `look`: between two looks at it.
[[nodiscard]] io::Duration trim_pause(const HistoryLimits& limits, io::Duration look);

// Who needs what is to go, in words: the reader group that has read least, or this node's recovery. Empty: nobody.
// `first_kept`: of this node.
[[nodiscard]] std::string kept_for(const cluster::ClusterState& cluster, GroupId group, TxnId wanted,
                                   TxnId first_kept);

// The next one has all of it that is kept: it was made from its rest (mender.h).
[[nodiscard]] bool is_superseded(const segments::Summary& segment, const segments::Summary& next,
                                 TxnId low_water);

// Segments that lie before the mark or are superseded, the oldest first, and then what is left of damaged ones there.
[[nodiscard]] std::vector<segments::FileName> unneeded_segments(const segments::Archive& archive,
                                                                GroupId group, Index log_begins,
                                                                TxnId low_water);

}  // namespace reel::node
