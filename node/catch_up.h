// CatchUp: brings what this node lacks from the sealed files of another one: the newest snapshot of a partition's state, and
// the history between the end of its own and that (Raft §7). It asks for one thing at a time, as it lies in the other's files,
// and goes on with whoever answers; that another one lacks it says little. What became durable stays, so an interruption costs
// the segment that was being made, and nothing that is whole of a snapshot.
//
// Invariants
// - Nothing of what comes is believed: heads, checksums and places must hold, and blocks must follow each other.
// - History ends where the snapshot was taken. It follows the own one, or, if nobody has what comes in between any more,
//   takes its place.
// - A snapshot is sealed only with all the bytes that its head has promised, however those who answer have cut theirs into blocks.
// - whole() only when all of it is durable.
//
// The log here may have the last copy of what others cannot bring. So once somebody has failed to, history is taken from it as far
// as that goes, and the snapshot alone does not do while more of it waits behind a damaged entry (group_catch_up.cc). A restart forgets
// what is committed; any later committed entry of the same term says it again (Raft §5.3), and a snapshot names the last ones of
// kTermEndsMax terms. The log still goes with last copies
// - of a term that the snapshot does not name, if others can read no such entry close behind them, nor the one that follows it;
// - behind a damaged entry, if the history of whoever answers begins later: a node that is behind cannot know that it is not dropped;
// - of a damaged segment whose tries from the log fail (mending_tries.h), or that gets none, since it could never be opened (mender.h);
// - if a restart finds a snapshot that was brought, and fits that log, and the journal is full, and those tries fail.
//
// Memory: an answer, and what WriterOptions allows to wait for the disk.
#pragma once

#include <optional>
#include <vector>

#include "node/compactor.h"
#include "node/message.h"
#include "node/segments/writer.h"

namespace reel::node {

class CatchUp {
 public:
  // `wanted`: a snapshot of the state after this entry or a later one. `history`: where the own one ends. `snapshot`: such a one
  // that is here already, from an attempt before.
  CatchUp(const journal::Stamp& stamp, GroupId group, const CompactorOptions& options, Index wanted,
          const segments::Position& history, const std::optional<segments::Summary>& snapshot);

  // Goes on with a snapshot that a life before had begun to bring (Archive::take_draft), of what is wanted. Before the first
  // question, and if none is here already.
  void resume(const segments::Seal& draft, DiskQueue& out);
  // Some of its blocks were there.
  bool resumed() const { return resumed_; }
  // Who leads now offers a snapshot of this entry: whoever had the one that was wanted may be gone. One that has begun to come
  // is brought to its end.
  void want(Index offered);
  // The snapshot alone will do: what is missing of history is brought later, if anybody has it (mender.h).
  // A segment that has begun to come is brought to its end.
  void leave_history_out() {
    with_history_ = false;
    if (step_ == Step::history && !segment_) step_ = Step::whole;
  }
  // It fails, as soon as a segment that has begun is gone. Requires that the snapshot is whole, and history is not.
  void give_up(DiskQueue& out);
  bool brings_history() const { return with_history_ && step_ == Step::history; }
  // Whether a file here has the name of the snapshot that is about to come: then that is made as its successor, for Archive::replace(),
  // and no later life goes on with it. Requires !has_begun().
  void set_replaces(bool replaces) { replaces_ = replaces; }
  bool replaces() const { return replaces_; }
  // Who brought something last; nobody, before that.
  NodeId source() const { return source_; }
  // What to ask next; nothing while the disk is behind, and at the end.
  [[nodiscard]] std::optional<ArchiveRequest> question() const;
  // True if it was an answer to the question, and said something.
  bool take(NodeId from, const ArchiveReply& reply, DiskQueue& out);
  // Of history that is being brought, the entry that comes next.
  Index next_entry() const { return (segment_ ? segment_->end() : history_).entry.index + 1; }
  // The answer is to the question, and begins behind what was asked for although the cluster has not dropped all that.
  [[nodiscard]] bool skips(const ArchiveReply& reply, TxnId low_water) const;
  // The first entry of the segment that take() would begin with this answer, if any.
  [[nodiscard]] std::optional<Index> segment_begun_by(const ArchiveReply& reply) const;
  // Before next_entry() is asked for, finds a block that holds it or soon follows it: at twice the distance each time, up to the
  // snapshot, and then back by halves, since its term may end in between. Once for each next_entry(). True until that has ended.
  // Requires brings_history().
  bool look_ahead();
  // Entries that are committed: the snapshot's last one and its ends of terms, and those at both ends of the blocks that the last such search has found.
  [[nodiscard]] std::vector<EntryId> landmarks() const;
  // The next entry, committed, out of the log here. Requires that the question is for it.
  void take(const Entry& entry, DiskQueue& out);
  // False if the result is not one of its own.
  bool on_disk(const io::DiskResult& result, DiskQueue& out);
  // What has become whole and durable since the last call, in order.
  [[nodiscard]] std::vector<segments::Seal> take_sealed() { return std::exchange(sealed_, {}); }
  // What has failed since the last call, and could not be removed.
  [[nodiscard]] std::optional<segments::FileName> take_leftover() { return std::exchange(leftover_, {}); }
  // Else nothing is on its way to the disk, and it can be dropped.
  bool has_begun() const { return step_ != Step::snapshot || snapshot_file_.has_value(); }
  // The snapshot is durable here, whatever becomes of the history.
  bool has_snapshot() const { return has_snapshot_; }
  // It was here before this attempt.
  bool found_snapshot() const { return found_snapshot_; }
  bool whole() const { return step_ == Step::whole; }
  // Others had no history up to the snapshot any more.
  bool history_is_gone() const { return history_is_gone_; }
  // Requires has_snapshot().
  const segments::Summary& snapshot() const { return snapshot_; }
  // It came to nothing: begin again, when the disk allows.
  bool failed() const { return step_ == Step::failed; }

 private:
  enum class Step : std::uint8_t {
    snapshot,
    sealing_snapshot,
    history,
    sealing_history,
    whole,
    giving_up,
    failed
  };
  struct Ahead {
    Index from;
    std::optional<Index> asks;
    Index lacking;               // the last that was asked for in vain
    std::optional<Index> found;  // the first that need not be asked for
    std::vector<EntryId> landmarks;
  };
  std::optional<segments::BlockHead> head_of_history(const Bytes& block) const;
  std::optional<segments::BlockHead> head_of_answer(const ArchiveReply& reply) const;
  void take_ahead(const ArchiveReply& reply);
  bool take_answer(const ArchiveReply& reply, DiskQueue& out);
  bool take_snapshot(const ArchiveReply& reply, DiskQueue& out);
  bool drop_snapshot(DiskQueue& out);
  bool begin_snapshot(const ArchiveReply& reply, DiskQueue& out);
  void make_snapshot_file();
  void seal_snapshot(DiskQueue& out);
  bool take_history(const Bytes& block, DiskQueue& out);
  bool unpack_history(const segments::BlockHead& head, const Bytes& block, DiskQueue& out);
  void begin_segment(const segments::Position& at, DiskQueue& out);
  void count_and_seal(std::uint64_t raw_bytes, DiskQueue& out);
  void next_segment();

  journal::Stamp stamp_;
  GroupId group_;
  CompactorOptions options_;
  Index wanted_;
  segments::Position history_;  // where what is durable ends
  bool with_history_ = true;
  bool has_snapshot_ = false;
  bool found_snapshot_ = false;
  bool replaces_ = false;
  bool history_is_gone_ = false;
  Step step_ = Step::snapshot;
  segments::Summary snapshot_;  // once its first block is there
  std::uint32_t block_ = 0;     // of it, that comes next
  bool resumes_ = false;        // until it is known which are there
  bool resumed_ = false;
  Ahead ahead_;
  NodeId source_;
  // In a row: of others than the source, or blocks of the snapshot that do not fit.
  std::uint32_t refusals_ = 0;
  std::uint64_t segment_bytes_ = 0;
  segments::Decompressor decompressor_;
  std::optional<segments::SnapshotWriter> snapshot_file_;
  std::optional<segments::SegmentWriter> segment_;
  std::vector<segments::Seal> sealed_;
  std::optional<segments::FileName> leftover_;
};

}  // namespace reel::node
