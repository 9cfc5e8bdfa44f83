// What the directory of a backup promises, wherever a command ends.
//
//   backup-kept    only damage makes it unrestorable, or gives `--verify` a finding: no kill, loss of power or failed operation does.
//                  What would be restored is what the last finished run has copied, or a later one
//   backup         that is the log, entry by entry (model/backup_oracle.h); with damage, too, unless it is refused
//   backup-moment  and of one moment, if it says so
//
// Cost: a judgement reads all of the backup twice.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "harness/backup/run.h"
#include "model/backup_oracle.h"

namespace reel::harness {

// Of one directory.
class BackupWatch {
 public:
  // A run that began then is about to finish.
  void finishing(const BackupManifest& manifest, const Marks& ends, model::BackupOracle::Moment begun);
  void finished();
  // The cluster has said so.
  void dropped(GroupId group, TxnId before);
  void damaged() { is_damaged_ = true; }
  // A command has not come to its end. A seal or an index that it has written again may be damaged once more after a loss of power.
  void interrupted() { may_relapse_ = may_relapse_ || is_damaged_; }
  // The advice of `--verify` was followed, and a run of all partitions has finished since.
  void mended() {
    is_damaged_ = false;
    gaps_begun_.clear();
  }

  [[nodiscard]] model::BackupOracle::Finding judge(Files& files, const model::BackupOracle& logs) const;
  // A run begins to copy this partition into the backup as it is.
  void copies(const BackupDirectory& backup, GroupId group);
  // The cluster has dropped something that the backup lacks.
  [[nodiscard]] bool is_overtaken(const BackupDirectory& backup, GroupId group,
                                  const model::BackupOracle& logs) const;
  bool is_damaged() const { return is_damaged_; }

 private:
  struct Run {
    BackupManifest manifest;
    Marks ends;
    model::BackupOracle::Moment begun = 0;
  };

  std::optional<TxnId> dropped_before(GroupId group) const;

  std::vector<Run> runs_;  // the last finished one, if there is one, and those since
  Marks dropped_;
  bool has_finished_ = false;
  bool is_damaged_ = false;
  bool may_relapse_ = false;
  std::set<std::pair<GroupId, TxnId>> gaps_begun_;  // that runs have found since it was last mended
};

// What a restore would commit, but for the base.
[[nodiscard]] std::vector<Bytes> restored_entries(const BackupDirectory& backup, GroupId group);

}  // namespace reel::harness
