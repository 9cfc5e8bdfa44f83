// Whether a node gives up history that it could still read (oracle `history-loss`). As a rule its peers bring that back, and nobody
// notices; the run in which theirs is gone, too, is one of very many. So the act itself is judged. Of transactions that are not before a
// low-water mark,
// - those that a segment has in whole blocks when it is removed are whole in another file of that disk, or behind the beginning of the
//   node's log and not damaged there. A successor counts as such a file, and must stay from then on;
// - those that a life has applied and holds durably, and has not found damaged, are in a segment when its log lets go of them. That
//   one may be damaged, or have gone as such;
// - those that any life has applied are in segments without known damage when its log decides to let go of them: it waits for the mender.
//   Unless the journal is full or a catch-up takes its place, and this life has let that partition wait for the mender. A try that the disk
//   has refused is no such wait: not the first two of a life, and not the first time that the disk takes a catch-up's state afterwards.
//
// It reads the disk by FORMAT.md, and does not believe the node that a file is damaged: one that cannot be opened just now is whole.
//
// Cost: a look at each note and each request to the disk, and 32 bytes for each entry of a log. When a log lets go, the seals of its
// partition; for the removal of a segment that is behind the mark, all of it and of those that overlap it.
#pragma once

#include <deque>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "model/violation.h"
#include "node/node.h"
#include "sim/disk.h"

namespace reel::harness {

// Of one node, in all of its lives.
class HistoryWatch {
 public:
  // Before the step's requests have any effect. `cluster`: the furthest that any node has applied.
  [[nodiscard]] std::optional<model::Violation> on_step(const node::Node& node, const node::Effects& effects,
                                                        const sim::Disk& disk,
                                                        const cluster::ClusterState& cluster);

 private:
  struct Applied {
    Index entry;
    TxnId next;  // behind it
  };
  // Of a catch-up or a full journal, for the mender.
  struct Waits {
    bool any = false;
    bool was_refused = false;  // the last one
    std::uint32_t refusals = 0;
    bool disk_recovered = false;
    bool owes_a_try = false;

    bool suffice() const { return any && !owes_a_try; }
    void on_mark(std::string_view name);
    void on_state_brought();
  };
  struct Partition {
    Index damaged_to{};           // the furthest that a segment reached which has gone with damage
    std::deque<Applied> known{};  // as `entries`, but also of earlier lives, and damaged ones
    // All else is of this life.
    std::optional<Index> lets_go{};  // as last seen
    bool installs = false;           // likewise
    Index durable{};  // when it was last seen without a catch-up, which decides by what is durable
    Waits waits{};
    TxnId next{};
    std::deque<Applied> entries{};  // of its log, with transactions
  };

  Partition& partition(GroupId group);
  std::optional<model::Violation> on_note(const node::Note& note, const sim::Disk& disk,
                                          const cluster::ClusterState& cluster);
  std::optional<model::Violation> on_group(const node::Group& group, const node::Effects& effects,
                                           const segments::Archive& archive,
                                           const cluster::ClusterState& cluster);
  std::optional<model::Violation> lets_go(GroupId group, Index last, const sim::Disk& disk, TxnId mark);
  std::optional<model::Violation> decides(const node::Group& group, Index last,
                                          const segments::Archive& archive, TxnId mark);
  std::optional<model::Violation> on_name(const node::Node& node, const io::DiskRequest& request,
                                          const sim::Disk& disk, const cluster::ClusterState& cluster);
  std::optional<model::Violation> removes(const node::Group& group, const segments::Archive& archive,
                                          const io::FileEntry& file, const sim::Disk& disk, TxnId mark);

  std::vector<Partition> partitions_;
  std::set<std::string> heirs_;      // successors for whose sake a segment was removed
  std::set<std::string> abandoned_;  // by their writers, in this life: nobody has counted on them
};

}  // namespace reel::harness
