// The feed oracle: what readers with filters were shown, held against the log. One oracle watches one partition. It judges
// every transaction for itself: neither the node's nor the client's idea of a match is asked.
//
// A reader walks through the ids. Whatever it passes by, because it got a later transaction or was told that the node
// looked further, must not match; whatever it gets must match, and be what stands there. Nodes show only what they have
// applied, and say so first; so each fact is judged at once.
//
// Names of what can be violated (stable):
//   filtered-feed  a reader was not shown a match, or twice, or what does not match, or not what stands in the log; or it
//                  was told that something was looked at that no node has applied
//   truncated      a reader was told that history is dropped which the cluster keeps, or which it had not asked for
//
// Cost: O(locks) for each transaction and each reader that passes it. Memory: about 60 bytes a transaction, and 16 a lock.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "model/violation.h"
#include "node/types.h"

namespace reel::model {

// What a reader may see of a transaction.
struct Shown {
  std::uint64_t time = 0;  // commit time
  std::uint32_t header = 0;
  std::uint64_t digest = 0;    // of everything else
  std::vector<LockKey> locks;  // of all modes
  bool operator==(const Shown&) const = default;
};

// What a reader asked for: all of it must hold.
struct Wanted {
  std::uint64_t time_min = 0;
  std::uint32_t header_mask = 0;
  std::uint32_t header_value = 0;
  std::optional<LockKey> lock;
};

class FeedOracle {
 public:
  using Finding = std::optional<Violation>;
  // Numbers the readers; chosen by the caller.
  using Reader = std::uint64_t;

  // Ids come as 0, 1, 2, …, or from `first` on; what is known (from another node) need not be told again, and changes nothing.
  void began(TxnId first) { first_ = first; }
  bool knows(TxnId id) const { return id - first_ < log_.size(); }
  std::uint64_t time_of(TxnId id) const { return log_.at(id - first_).time; }  // requires knows()
  void applied(TxnId id, const Shown& transaction);
  // The reader starts, or starts again, at `from`.
  void opened(Reader reader, TxnId from, const Wanted& wanted);
  [[nodiscard]] Finding fed(Reader reader, TxnId id, const Shown& transaction);
  // The reader goes on at `next`: there is nothing for it before that.
  [[nodiscard]] Finding passed(Reader reader, TxnId next);
  // Whoever asked for `next`, or the first one from there on of `time_min` or later, was told that history begins with `begins`;
  // the cluster has let go of what is before `low_water`. Of any reader or lookup, with a filter or not.
  [[nodiscard]] Finding truncated(Reader reader, TxnId next, std::uint64_t time_min, TxnId begins,
                                  TxnId low_water) const;

 private:
  struct Progress {
    Wanted wanted;
    TxnId next;
  };
  TxnId first_;
  std::vector<Shown> log_;  // from there on
  std::map<Reader, Progress> readers_;
};

}  // namespace reel::model
