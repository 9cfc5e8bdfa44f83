// Copies what a backup lacks of one partition (new_entries.h) into its files.
#pragma once

#include <cstdint>
#include <optional>

#include "harness/backup/directory.h"
#include "harness/backup/questions.h"
#include "harness/backup/writer.h"

namespace reel::harness {

class PartitionCopy {
 public:
  // `low_water`: what the cluster keeps at least, as far as that is known.
  PartitionCopy(BackupQuestions& cluster, const BackupDirectory& backup, io::ClusterId number, GroupId group,
                TxnId low_water);

  // Copies everything before `until` from where the backup ends, and nothing that is behind it; then it is durable. What is missing
  // in between is fetched first. Requests that are burned behind the last transaction are copied `through` this entry; 0: no leader
  // could say. Refuses (CommandError) as NewEntries does, and a backup whose end cannot be read.
  void run(TxnId until, Index through);

  TxnId first() const { return first_; }  // that is, or would be, in the backup
  TxnId next() const { return next_; }    // behind what was copied
  std::uint64_t written_bytes() const { return written_bytes_; }
  bool met_damage() const { return met_damage_; }  // in the backup

 private:
  void fill(const BackupDirectory::Gap& gap);
  void add(BackupWriter& writer, const Bytes& entry) const;
  void finish(BackupWriter& writer);
  [[nodiscard]] std::optional<Bytes> entry_before(const segments::Position& place) const;

  BackupQuestions& cluster_;
  const BackupDirectory& backup_;
  io::ClusterId number_;
  GroupId group_;
  TxnId first_;
  bool promised_ = false;  // an earlier run has said that the backup begins with `first_`
  bool bare_ = false;      // there is a base, and nothing behind it: that is made anew
  TxnId next_;
  std::uint64_t written_bytes_ = 0;
  bool met_damage_ = false;
};

}  // namespace reel::harness
