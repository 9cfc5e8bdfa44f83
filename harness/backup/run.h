// One run of a backup: what it is to copy, and its steps. Each of them may refuse (CommandError).
//
// Whatever ends a run, what the last finished one has copied can be restored.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "harness/backup/one_moment.h"
#include "harness/backup/partition_copy.h"

namespace reel::harness {

struct PartitionChoice {
  std::vector<std::uint32_t> only;  // none: all
  std::vector<std::uint32_t> except;

  // Of a cluster with so many; at least one.
  [[nodiscard]] std::set<GroupId> groups(std::uint32_t partitions) const;
};

// What is to be copied, as it was when the run began.
struct BackupExtent {
  BackupManifest manifest;  // what the cluster has told
  Marks ends;
  Marks low_water;
  bool unsafe = false;  // no leader has vouched for it
};

[[nodiscard]] BackupExtent extent_of(BackupQuestions& cluster, const PartitionChoice& choice);

class BackupRun {
 public:
  // `before` is of open_for_writing(). It and `cluster` outlive this.
  BackupRun(BackupQuestions& cluster, const BackupDirectory& before, BackupExtent extent,
            CopyOptions options);

  // Once for each partition of the extent. Returns what is new.
  CopiedRange copy(GroupId group);
  // From here on this is the last finished run.
  void finish();
  // Then: refuses if the backup cannot be restored. Runs that keep succeeding would hide that until the history that could mend it is
  // gone. Content is read only on suspicion.
  void check();

  const BackupManifest& manifest() const { return extent_.manifest; }
  std::uint64_t written_bytes() const { return written_bytes_; }

 private:
  void inherit(const BackupManifest& earlier);

  BackupQuestions& cluster_;
  const BackupDirectory& before_;
  BackupExtent extent_;
  CopyOptions options_;
  std::set<std::uint32_t> forced_runs_;  // as BackupDirectory's, with this one
  std::uint64_t written_bytes_ = 0;
};

}  // namespace reel::harness
