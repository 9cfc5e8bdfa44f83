// Mender: makes a damaged or missing segment anew, with the same entries: from what can still be read of it here, from the log as
// far as that reaches back, and from other nodes' history for all else.
//
// The old file stays and serves until the new one is whole and durable (Archive::replace), so neither a crash nor other nodes
// with damage of their own can make it worse. Nothing of what comes is believed: blocks and payloads must hold their checksums,
// follow each other, and lead to where the next segment begins. A file with entries that nobody has keeps its other damage, too.
//
// A log does not let go of entries that history lacks before they are mended (Group::choose_front). A journal that lacks room, and a
// catch-up, which takes the log's place, wait for a try of each such segment (mending_tries.h); for other nodes only where that begins before the log
// (Group::mends_before_log_goes).
//
// Of a file that could never be opened, only the next name tells where it ends; but a catch-up may have made it across the name of a broken
// one. So it is replaced only when all behind it is whole in history or in the log. If nobody has some of that, it stays.
//
// Nodes cut their history in different places, so others may have dropped the front of the segment that holds the low-water mark. Then
// its rest is made anew under a name of its own, and the old file goes (is_superseded). Likewise if they lack what precedes the first
// transaction.
//
// Memory: one answer, and what WriterOptions allows to wait for the disk. Cost of a step: one block.
#pragma once

#include <optional>

#include "node/compactor.h"
#include "node/message.h"
#include "node/segments/archive.h"

namespace reel::node {

// Entries that some segment is to hold.
struct Mending {
  Index first;
  Index last;
  std::optional<segments::Position> begin{};  // before the first entry; nullopt: others know it
  std::optional<segments::Position> end{};    // behind the last one, if this node knows it
  segments::Bound bound{};                    // of the old file; {}: nothing is left of that
  bool is_gap = false;                        // there is no old file, not even a broken one
  bool may_be_whole = false;                  // the old file, which could not be read
  // Of the front, which may begin later, where others' history does. Not before this: retention would undo that.
  std::optional<TxnId> low_water{};
  // Of an old file: the low-water mark. What lies before it is left out if others do not have it any more.
  std::optional<TxnId> needed_from{};
};
// How far a round of mending has come: nobody had these entries, and all before them waits for the next round.
struct MendingPlace {
  Index entry{};
  Index in_front{};  // of the first segment, which comes last: often it is only dropped
  bool operator==(const MendingPlace&) const = default;
};
// Where to look. If `behind` lies in a gap, the rest of that comes next, from a place that `draw` chooses: O(log entries) tries are
// expected to find where a loss ends, and each round tries other places.
struct MendingRound {
  MendingPlace behind{};
  std::uint64_t draw = 0;
  std::optional<segments::Position> log{};  // where the node's log begins, if that can be read: tried first
  Index log_lacks_to{};                     // all later entries can be read in the log
};
// What to make anew next: the first segment of the group that has damage, or the first gap. `written`: history reaches so far,
// says whoever wrote it; nothing behind that is mended. `low_water`: it begins there or earlier, unless something is lost.
// nullopt: nothing that others could help with. A file that was never opened is passed over while something behind it is lacking (above).
[[nodiscard]] std::optional<Mending> next_mending(const segments::Archive& archive, GroupId group,
                                                  const segments::Position& written, TxnId low_water,
                                                  const MendingRound& round = {});

class Mender {
 public:
  Mender(const journal::Stamp& stamp, GroupId group, const CompactorOptions& options, const Mending& what);

  // Takes the next block from this disk; false: it waits, for the disk, for another node, or for nothing any more.
  bool step(segments::Archive& archive, DiskQueue& out);
  // What another node has to tell, if it is its turn.
  [[nodiscard]] std::optional<ArchiveRequest> question() const;
  // The entry that the question is for, if the log here may answer it: where it lies among the transactions is known.
  [[nodiscard]] std::optional<Index> wanted_of_log() const;
  void take(const Entry& entry, DiskQueue& out);
  // True if it was an answer to the question, and said something.
  bool take(const ArchiveReply& reply, DiskQueue& out);
  // False if the result is not one of its own.
  bool on_disk(const io::DiskResult& result, DiskQueue& out);
  // For next_mending(), if nobody has what it lacks.
  [[nodiscard]] MendingPlace place(MendingPlace before) const {
    (what_.low_water && !file_ ? before.in_front : before.entry) = next();
    return before;
  }
  // Nobody has. Of a gap it keeps what has come; else as give_up().
  void end_here(DiskQueue& out);
  // It is not wanted any more: ends in failed(), at once if nothing was begun.
  void give_up(DiskQueue& out);

  // Of what it is to make.
  Index first() const { return what_.first; }
  Index last() const { return what_.last; }
  // Whole and durable: for Archive::replace(). What is larger than a segment should be ends earlier, and the rest is a gap then;
  // but in place of a file that may be whole it is begun again, with more room.
  const segments::Seal* written() const { return file_ && file_->done() ? &file_->written() : nullptr; }
  bool failed() const { return failed_; }
  // It has failed by the disk, and not for what it lacked or because it was sent away.
  bool was_refused() const { return failed_ && !gave_up_; }
  // If it has failed: for Archive::add_stray().
  std::optional<segments::FileName> left_behind() const {
    return file_ ? file_->left_behind() : std::nullopt;
  }
  // If it has failed because another's history begins later, or for lack of room: what is to be made instead.
  const std::optional<Mending>& rest() const { return rest_; }

 private:
  Index next() const { return file_ ? file_->end().entry.index + 1 : what_.first; }
  void begin(const segments::Position& at, DiskQueue& out);
  bool take_block(const Bytes& block, DiskQueue& out);
  bool skip_to(const segments::Position& later, DiskQueue& out);
  void add(const Entry& entry, const segments::Transactions& transactions, DiskQueue& out);
  void end_if_full(DiskQueue& out);

  journal::Stamp stamp_;
  GroupId group_;
  CompactorOptions options_;
  Mending what_;
  std::optional<Mending> rest_;
  Index elsewhere_;  // up to here others are asked; 0: this disk has what comes next, as far as is known
  std::uint64_t raw_bytes_ = 0;
  segments::Decompressor decompressor_;
  std::optional<segments::SegmentWriter> file_;
  bool sealing_ = false;
  bool gave_up_ = false;
  bool failed_ = false;
};

}  // namespace reel::node
