// The entries of a partition that a backup lacks, fetched from a running cluster: all of them, in order, also those that only burn
// requests. A backup begins where history does; if that is not the first transaction, with a base (node/log/record.h) that stands
// for those before.
//
// Burns right before the first transaction that is kept count as dropped. A session that one of them opened is expired after a restore.
// Memory: one answer to a feed.
#pragma once

#include <deque>
#include <optional>

#include "harness/backup/questions.h"

namespace reel::harness {

class NewEntries {
 public:
  struct Range {
    std::optional<Bytes> last;  // that the backup has; never a base
    TxnId first;                // that it has, or else that the cluster keeps, as far as that is known
    bool promised = false;      // an earlier run has said that it begins with `first`
    TxnId until;                // no transaction from here on
    Index through;              // burns behind the last one before it, up to this entry at least
  };

  NewEntries(BackupQuestions& cluster, GroupId group, Range range);

  // Nothing: that was all. Refuses (CommandError) when the cluster has dropped it, has another log, or brings nothing for a minute.
  [[nodiscard]] std::optional<Bytes> next();
  TxnId first() const { return range_.first; }

  [[noreturn]] static void refuse_other(GroupId group);

 private:
  [[nodiscard]] bool has_fetched_all() const;
  void fetch();
  [[nodiscard]] bool is_new(const Bytes& entry);
  void go_on_at(TxnId kept);
  [[nodiscard]] std::optional<Bytes> base();

  BackupQuestions& cluster_;
  GroupId group_;
  Range range_;
  TxnId end_;    // of the backup, with what was fetched
  TxnId from_;   // of the next feed
  Index entry_;  // likewise
  bool begun_;   // the backup has an entry
  std::deque<Bytes> fetched_;
};

}  // namespace reel::harness
