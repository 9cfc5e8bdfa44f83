// What comes back of a backup's files.
#pragma once

#include "harness/backup/directory.h"
#include "harness/backup/one_moment.h"
#include "harness/backup/partition_restore.h"
#include "harness/process/progress.h"

namespace reel::harness {

// Reads all of it. An error is a sentence: it cannot be restored. What is damaged and lies there twice stands in nobody's way.
// `unfinished`: also what interrupted runs have left.
[[nodiscard]] std::expected<BackupDirectory, std::string> open_for_restoring(Files& files, bool unfinished,
                                                                             ShowProgress progress);

// Of each partition everything before this. One that was empty gets its base all the same.
[[nodiscard]] Marks ends_of(const BackupDirectory& backup, bool unfinished);

// `backup` outlives it. Its `opened_max` is what the manifest knows. Reading refuses (CommandError) what is damaged.
[[nodiscard]] PartitionRestore::Source source_of(const BackupDirectory& backup, GroupId group, TxnId until,
                                                 ShowProgress progress);

}  // namespace reel::harness
