// Backups and what is restored from them, held against the logs as nodes applied them. Entry by entry, for one that only burns
// requests takes no id, and no oracle of transactions would miss it. Bases are left out everywhere.
//
// Memory: every entry once. A judgement walks one log.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "model/violation.h"
#include "node/types.h"

namespace reel::model {

class BackupOracle {
 public:
  using Finding = std::optional<Violation>;
  using Moment = std::uint64_t;  // so many entries of all logs had been applied anywhere

  struct Applied {
    Index index;  // as sessions count
    TxnId first;
    TxnId next;
    Bytes payload;
    Moment moment = 0;  // right before it
  };
  struct Copy {
    std::span<const Bytes> entries;
    TxnId first;
    TxnId until;
    Moment begun = 0;  // its last run
    // What the cluster has said to be dropped: that is missing, and burns right behind it may be.
    std::optional<TxnId> dropped_before;
  };

  // By any node; what another one has told before changes nothing.
  void applied(GroupId group, Index index, TxnId first, TxnId next, const Bytes& payload);
  Moment now() const { return now_; }
  std::span<const Applied> log(GroupId group) const;

  // There was a moment at which these were the high-water marks.
  [[nodiscard]] Finding of_one_moment(const std::map<GroupId, TxnId>& marks) const;
  // It is a stretch of that log, and has all that was there when its last run began.
  [[nodiscard]] Finding copied(GroupId group, const Copy& copy) const;
  // That log is these entries.
  [[nodiscard]] Finding restored(GroupId group, std::span<const Bytes> entries) const;

 private:
  std::map<GroupId, std::vector<Applied>> logs_;
  Moment now_ = 0;
};

}  // namespace reel::model
