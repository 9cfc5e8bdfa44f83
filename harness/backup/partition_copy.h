// Copies what a backup lacks of one partition (new_entries.h) into its files.
#pragma once

#include <cstdint>
#include <optional>

#include "harness/backup/directory.h"
#include "harness/backup/new_entries.h"
#include "harness/backup/questions.h"
#include "harness/backup/writer.h"
#include "harness/process/progress.h"

namespace reel::harness {

struct CopyOptions {
  io::ClusterId cluster;
  ShowProgress progress = show_nothing;
  BackupSizes sizes{};
};

class PartitionCopy {
 public:
  // `low_water`: what the cluster keeps at least, as far as that is known. Refuses (CommandError) if it cannot tell what the backup has.
  PartitionCopy(BackupQuestions& cluster, const BackupDirectory& backup, const CopyOptions& options,
                GroupId group, TxnId low_water);

  // Copies everything before `until` from where the backup ends, and nothing that is behind it; then it is durable. What is missing
  // in between is fetched first. Requests that are burned behind the last transaction are copied `through` this entry; 0: no leader
  // could say. Refuses (CommandError) as NewEntries does, and a backup whose end cannot be read, or that had more.
  void run(TxnId until, Index through);

  // What the backup has. If that is nothing, `first` is where it would begin.
  CopiedRange range() const { return {first_, end_.next_id, end_.entry.index}; }
  std::uint64_t written_bytes() const { return written_bytes_; }
  bool met_damage() const { return met_damage_; }  // in the backup

 private:
  void refuse_if_unread() const;
  void fill(const BackupDirectory::Gap& gap);
  [[nodiscard]] bool joins(const Bytes& last, NewEntries& rest, const segments::Position& place) const;
  void add(BackupWriter& writer, const Bytes& entry) const;
  void finish(BackupWriter& writer);
  [[nodiscard]] std::optional<Bytes> entry_before(const segments::Position& place) const;
  // The one before `place`, or the one behind it.
  [[nodiscard]] Bytes entry_near(const segments::Position& place, Index index) const;

  BackupQuestions& cluster_;
  const BackupDirectory& backup_;
  CopyOptions options_;
  GroupId group_;
  TxnId first_;
  bool promised_ = false;  // an earlier run has said that the backup begins with `first_`
  bool bare_ = false;      // there is a base, and nothing behind it: that is made anew
  segments::Position end_;
  std::uint64_t written_bytes_ = 0;
  bool met_damage_ = false;
};

}  // namespace reel::harness
