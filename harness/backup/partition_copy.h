// Copies entries of one partition from a running cluster into a backup. The first run begins where history begins; if that is not
// the first transaction, with a base (node/log/record.h) that stands for those before.
#pragma once

#include <cstdint>
#include <optional>

#include "harness/backup/directory.h"
#include "harness/backup/questions.h"
#include "harness/backup/writer.h"
#include "node/log/record.h"

namespace reel::harness {

class PartitionCopy {
 public:
  // `low_water`: what the cluster keeps at least, as far as that is known.
  PartitionCopy(BackupQuestions& cluster, const BackupDirectory& backup, io::ClusterId number, GroupId group,
                TxnId low_water);

  // Copies everything before `until` from where the backup ends, and nothing that is behind it; then it is durable. What is missing
  // in between is fetched first; and requests that `leader` (0: there is none) knows to be burned by now, if no later transaction
  // stands before them. Refuses (CommandError) when the cluster has not got it any more, has another log, or brings nothing for a minute, and a backup whose end
  // cannot be read.
  void run(TxnId until, NodeId leader);

  TxnId first() const { return first_; }  // that is, or would be, in the backup
  TxnId next() const { return next_; }    // behind what was copied
  std::uint64_t written_bytes() const { return written_bytes_; }
  bool met_damage() const { return met_damage_; }  // in the backup

 private:
  void fill(const BackupDirectory::Gap& gap);
  void copy(BackupWriter& writer, NodeId leader);
  void add(BackupWriter& writer, const Bytes& entry);
  void finish(BackupWriter& writer);
  [[nodiscard]] std::optional<Bytes> entry_before(const segments::Position& place) const;
  [[nodiscard]] std::vector<Bytes> first_entries();
  [[nodiscard]] std::vector<Bytes> entries_behind(const segments::Position& place);
  [[nodiscard]] std::vector<Bytes> next_entries(const segments::Position& place);
  [[noreturn]] void refuse_gap(TxnId next, TxnId first) const;
  [[noreturn]] void refuse_other() const;

  BackupQuestions& cluster_;
  const BackupDirectory& backup_;
  io::ClusterId number_;
  GroupId group_;
  std::optional<Bytes> last_;  // the entry before what is copied next
  TxnId first_;
  bool promised_ = false;  // an earlier run has said that the backup begins with `first_`
  bool bare_ = false;      // there is a base, and nothing behind it: that is made anew
  TxnId until_;
  TxnId next_;
  std::uint64_t written_bytes_ = 0;
  bool met_damage_ = false;
  std::optional<io::Instant> idle_since_;  // nodes answer, and have no more
};

}  // namespace reel::harness
