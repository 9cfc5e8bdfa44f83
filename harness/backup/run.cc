#include "harness/backup/run.h"

#include <algorithm>
#include <utility>

#include "harness/backup/marks.h"
#include "harness/backup/reader.h"
#include "harness/process/refusal.h"

namespace reel::harness {
namespace {

std::vector<ReaderMark> marks_of(const std::vector<ReaderGroupStatus>& groups) {
  std::vector<ReaderMark> marks;
  for (const ReaderGroupStatus& group : groups) {
    for (const ReaderPosition& position : group.positions) {
      // At least one: a group that has read nothing yet keeps history from being dropped.
      if (position.next != TxnId() || position.group == kClusterGroup)
        marks.push_back({group.name, position.group.value - 1, position.next});
    }
  }
  return marks;
}

}  // namespace

std::set<GroupId> PartitionChoice::groups(std::uint32_t partitions) const {
  const auto group_of = [partitions](std::uint32_t partition) {
    if (partition >= partitions) {
      refuse("there is no partition " + std::to_string(partition) + ": the cluster has 0.." +
             std::to_string(partitions - 1));
    }
    return GroupId(partition + 1);
  };
  std::set<GroupId> groups;
  for (const std::uint32_t partition : only) groups.insert(group_of(partition));
  for (std::uint32_t id = 1; only.empty() && id <= partitions; ++id) groups.insert(GroupId(id));
  for (const std::uint32_t partition : except) groups.erase(group_of(partition));
  if (groups.empty()) refuse("--except leaves no partition to copy: name fewer");
  return groups;
}

BackupExtent extent_of(BackupQuestions& cluster, const PartitionChoice& choice) {
  BackupExtent extent;
  const auto kept = cluster.ask<RetentionResult>(RetentionCall{}, "the cluster's partitions").partitions;
  for (const PartitionRetention& partition : kept) extent.low_water[partition.group] = partition.low_water;
  extent.manifest.partitions = static_cast<std::uint32_t>(kept.size());
  extent.manifest.readers =
      marks_of(cluster.reader_groups());  // before the ends, so that none is behind them
  Cut cut = MarkReader(cluster.calls()).read(choice.groups(extent.manifest.partitions));
  extent.ends = std::move(cut.marks);
  extent.manifest.one_moment = cut.one_moment;
  return extent;
}

BackupRun::BackupRun(BackupQuestions& cluster, const BackupDirectory& before, BackupExtent extent,
                     CopyOptions options)
    : cluster_(cluster),
      before_(before),
      extent_(std::move(extent)),
      options_(options),
      forced_runs_(before.forced_runs) {
  extent_.manifest.cluster = options.cluster.value;
  if (before.manifest) inherit(*before.manifest);
  if (manifest().forced_at_s <= before.forced_at_s(false)) return;
  if (const auto added = add_forced_run(before.files, manifest().forced_at_s); !added) refuse(added.error());
  forced_runs_.insert(manifest().forced_at_s);
}

void BackupRun::inherit(const BackupManifest& earlier) {
  BackupManifest& manifest = extent_.manifest;
  manifest.copied = earlier.copied;
  manifest.opened_max = std::max(manifest.opened_max, earlier.opened_max);
  manifest.suspect = earlier.suspect;
  manifest.partitions = std::max(manifest.partitions, earlier.partitions);  // survivors may know fewer
  if (extent_.unsafe) manifest.readers = earlier.readers;                   // only a leader could tell
  if (extent_.ends.size() < manifest.partitions)
    manifest.forced_at_s = std::max(manifest.forced_at_s, earlier.forced_at_s);
  const auto stays_older = [this](const auto& one) { return !extent_.ends.contains(GroupId(one.first + 1)); };
  if (std::ranges::any_of(manifest.copied, stays_older)) manifest.one_moment = false;
}

CopiedRange BackupRun::copy(GroupId group) {
  BackupManifest& manifest = extent_.manifest;
  PartitionCopy partition(cluster_, before_, options_, group, extent_.low_water[group]);
  const TxnId had = partition.range().next;
  const TxnId end = extent_.ends.at(group);
  const HighWaterResult now = extent_.unsafe ? HighWaterResult{} : cluster_.high_water(group);
  manifest.opened_max = std::max(manifest.opened_max, now.session_index());
  // What an earlier run copied may be more than survivors know.
  partition.run(extent_.unsafe ? std::max(end, had) : end, now.applied);
  CopiedRange range = manifest.copied[group.value - 1] = partition.range();
  manifest.suspect = manifest.suspect || partition.met_damage();
  written_bytes_ += partition.written_bytes();
  range.first = std::max(had, range.first);
  return range;
}

void BackupRun::finish() {
  if (const auto written = write_manifest(before_.files, manifest()); !written) refuse(written.error());
  const bool is_of_all = extent_.ends.size() == manifest().partitions;  // it has taken in whatever was left
  for (const std::uint32_t at_s : std::exchange(forced_runs_, {})) {
    if (is_of_all || at_s <= manifest().forced_at_s) remove_forced_run(before_.files, at_s);
  }
}

void BackupRun::check() {
  auto backup = open_backup(before_.files);
  if (!backup) refuse(backup.error());
  if (manifest().suspect) check_content(*backup, [](std::uint64_t) {});
  for (const SealedFinding& finding : backup->findings) {
    if (finding.first == Index()) continue;
    refuse("what is new was copied, but the backup cannot be restored: " +
           before_.files.path_of(finding.file) + ": " + finding.verdict + ": " + advice_for(finding));
  }
  // When the run began, a read may have failed that was needed for that.
  if (const auto mended = mend_seals_and_indexes(*backup, options_.cluster); !mended) refuse(mended.error());
  if (std::exchange(extent_.manifest.suspect, false)) finish();
}

}  // namespace reel::harness
