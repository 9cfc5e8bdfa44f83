// Commits a backup's entries of one partition again, behind a base (node/log/log_state.h), in a cluster whose log is a beginning of
// that, or empty. Several calls are on their way at once; when one fails, it looks how far the log has come.
#pragma once

#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <optional>

#include "harness/backup/questions.h"

namespace reel::harness {

class PartitionRestore {
 public:
  // Entry after entry, and at the end nothing.
  using Entries = std::function<std::optional<Bytes>()>;
  struct Source {
    std::function<Entries(TxnId)> open;     // at the entry that holds this transaction; 0: at the first
    TxnId until;                            // what is restored is before it; no more than there is
    Index opened_max;                       // no session of the copied log was drawn later; not 0
    std::uint64_t call_bytes = 512u << 10;  // an entry that is larger goes alone
  };

  PartitionRestore(BackupQuestions& cluster, GroupId group, Source source)
      : cluster_(cluster), group_(group), source_(std::move(source)) {}

  // Up to which transaction the cluster has it already. Refuses (CommandError) when they are others than the backup's.
  TxnId compare();
  // Everything that is missing. The content was checked before; an interrupted run is gone on with.
  void run();

 private:
  void begin();
  [[nodiscard]] std::expected<void, CallError> send_rest();
  [[nodiscard]] bool has_more();
  [[nodiscard]] std::vector<Bytes> next_call();
  [[noreturn]] void refuse_other(TxnId here) const;

  BackupQuestions& cluster_;
  GroupId group_;
  Source source_;
  NodeId leader_;           // as of compare()
  std::deque<Bytes> read_;  // and not sent yet
  Entries rest_;            // behind those; empty: there is no more
};

}  // namespace reel::harness
