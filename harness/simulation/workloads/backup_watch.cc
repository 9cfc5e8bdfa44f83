#include "harness/simulation/workloads/backup_watch.h"

#include <algorithm>

#include "harness/backup/entries.h"
#include "harness/backup/restorable.h"

namespace reel::harness {

void BackupWatch::finishing(const BackupManifest& manifest, const Marks& ends,
                            model::BackupOracle::Moment begun) {
  runs_.push_back({manifest, ends, begun});
  runs_.back().manifest.suspect = false;  // it may be written once more, for that
}

void BackupWatch::finished() {
  runs_.erase(runs_.begin(), runs_.end() - 1);
  has_finished_ = true;
}

void BackupWatch::dropped(GroupId group, TxnId before) {
  dropped_[group] = std::max(dropped_[group], before);
}

std::optional<TxnId> BackupWatch::dropped_before(GroupId group) const {
  const auto found = dropped_.find(group);
  return found == dropped_.end() ? std::nullopt : std::optional(found->second);
}

model::BackupOracle::Finding BackupWatch::judge(Files& files, const model::BackupOracle& logs) const {
  if (!is_damaged_) {
    const auto backup = open_backup(files);
    if (!backup) return model::violation("backup-kept", backup.error());
    for (const SealedFinding& finding : backup->findings) {
      if (!may_relapse_ || finding.first != Index())
        return model::violation("backup-kept", "nothing was damaged, but of a segment: ", finding.verdict);
    }
  }
  const auto backup = open_for_restoring(files, false, show_nothing);
  if (!backup && (is_damaged_ || !has_finished_)) return std::nullopt;
  if (!backup) return model::violation("backup-kept", backup.error());
  BackupManifest manifest = backup->manifest.value();
  manifest.suspect = false;
  const auto run = std::ranges::find(runs_, manifest, &Run::manifest);
  if (run == runs_.end())
    return model::violation("backup-kept",
                            "the manifest is not of the last finished run, nor of a later one");

  const Marks ends = ends_of(*backup, false);
  if (!std::ranges::includes(ends, run->ends))
    return model::violation("backup-kept", "a restore would not end where the run did");
  for (const auto& [group, until] : ends) {
    const std::vector<Bytes> entries = restored_entries(*backup, group);
    const TxnId first = manifest.copied.at(group.value - 1).first;
    const auto begun = run->ends.contains(group) ? run->begun : 0;
    if (auto finding = logs.copied(group, {entries, first, until, begun, dropped_before(group)}))
      return finding;
  }
  return manifest.one_moment ? logs.of_one_moment(ends) : std::nullopt;
}

bool BackupWatch::is_overtaken(const BackupDirectory& backup, GroupId group,
                               const model::BackupOracle& logs) const {
  const auto gaps = backup.gaps(group);
  const TxnId lacked = std::max((gaps.empty() ? backup.end(group) : gaps.front().begin).next_id,
                                backup.promised(group).value_or(CopiedRange{}).first);
  if (dropped_before(group) > lacked) return true;
  if (gaps.empty()) return false;
  // A gap needs the burns at its beginning, too. A run that did not get them may have filled all but its end.
  const auto is_lacked_burn = [&](const auto& entry) {
    return entry.first == entry.next && entry.first <= dropped_before(group) &&
           (entry.first == lacked || gaps_begun_.contains({group, entry.first}));
  };
  return std::ranges::any_of(logs.log(group), is_lacked_burn);
}

void BackupWatch::copies(const BackupDirectory& backup, GroupId group) {
  for (const BackupDirectory::Gap& gap : backup.gaps(group)) gaps_begun_.emplace(group, gap.begin.next_id);
}

std::vector<Bytes> restored_entries(const BackupDirectory& backup, GroupId group) {
  const TxnId until = backup.cut(group);
  const PartitionRestore::Entries next = source_of(backup, group, until, show_nothing).open(TxnId());
  std::vector<Bytes> entries;
  for (auto entry = next(); entry && !lies_behind(header_of(*entry), until); entry = next()) {
    if (!log::base_in(header_of(*entry))) entries.push_back(*entry);
  }
  return entries;
}

}  // namespace reel::harness
