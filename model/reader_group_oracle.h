// The reader-group oracle: one reader group, judged by what its members were given, handed over and told.
// It keeps no idea of who should own what.
//
// A *share* is a partition in an epoch; it belongs to one life of one member. Members tell what happens as it happens.
// A group that is removed begins anew with its next member, as another *generation*: it has everything to do again, and what members
// still do in shares of the one before does not count for it. When that happens only the log can tell.
//
// Names of what can be violated (stable):
//   group-epoch     one share was given to two members; or an epoch fell
//   group-lease     a transaction was handed to one member when another had been given the partition after it
//   group-order     a share's transactions were not handed over in order, without gaps, from where it begins
//   group-skip      a share begins behind a transaction that nobody in the group is done with
//   group-position  a share of a later epoch begins before a position that an earlier owner had been told is kept
//   group-removal   a group is there that was said to be removed; or is said to be missing, and was never removed
//
// Cost: O(log epochs) a fact. Memory: about 100 bytes an epoch of each partition.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "model/violation.h"
#include "node/types.h"

namespace reel::model {

class ReaderGroupOracle {
 public:
  using Finding = std::optional<Violation>;

  // All clocks keep their pace, but for drift. Else a member cannot know that its time is over.
  void demand_leases() { leases_hold_ = true; }

  // The member was given the partition. It may be given the same share again (it lost its answers, or gave it up).
  [[nodiscard]] Finding gained(const MemberId& member, GroupId group, Epoch epoch, TxnId next);
  // A transaction of its share was handed over.
  [[nodiscard]] Finding handed(const MemberId& member, GroupId group, Epoch epoch, TxnId id);
  // The member has skipped one at which it had stopped. That applies nothing, and needs no lease.
  [[nodiscard]] Finding skipped(const MemberId& member, GroupId group, Epoch epoch, TxnId id);
  // The member is done with all before `next`. Before it reports that.
  [[nodiscard]] Finding done(const MemberId& member, GroupId group, Epoch epoch, TxnId next);
  // It was told that the group's position is `next` at least.
  [[nodiscard]] Finding kept(const MemberId& member, GroupId group, Epoch epoch, TxnId next);

  // From the log: it is removed; and, for each partition, it is there again, from this epoch and this low-water mark on.
  void removed() { removed_ = true; }
  [[nodiscard]] Finding began(GroupId group, Epoch epoch, TxnId next);

  struct Position {
    Epoch epoch;  // 0: none was given yet
    TxnId next;
    auto operator<=>(const Position&) const = default;
  };
  // The newest that a member was told.
  Position told(GroupId group) const;
  // Answers to an operator who asked when that was `before`: where the group stands; that it is removed, or missing.
  [[nodiscard]] Finding described(GroupId group, Position before, Position answer);
  [[nodiscard]] Finding gone(GroupId group, Position before);

  bool is_removed() const { return removed_; }
  // Up to where somebody of the newest generation was done with everything; 0 while the group is removed.
  TxnId done_with(GroupId group) const;

 private:
  struct Share {
    MemberId member;
    TxnId begins;
    TxnId next;  // to be handed over
    TxnId kept;
  };
  struct Generation {
    std::map<Epoch, Share> shares;
    TxnId done;  // by anybody, without gaps: each share's work begins where all before is done
  };
  struct Partition {
    std::map<Epoch, Generation> generations{{Epoch(), {}}};  // by their first epochs
    Position told;
  };
  Generation& generation_of(GroupId group, Epoch epoch);
  Share* find(const MemberId& member, GroupId group, Epoch epoch);

  std::map<GroupId, Partition> partitions_;
  bool removed_ = false;
  bool leases_hold_ = false;
};

}  // namespace reel::model
