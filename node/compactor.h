// Compactor: moves what a partition has applied from the journal into segments, and saves its state, so that the journal's
// front is needed no more (Raft §7).
//
// It keeps a second state machine that trails behind the serving one: it takes the entries that go into a segment, and stands
// still where that ends while it is written out. So nothing that serves is ever copied, locked or stalled. The price is the
// memory of a second state, and applying everything twice.
//
// Invariants
// - Segments follow each other without gaps; a snapshot is taken where one of them ends.
// - Only entries that are committed, applied and durable here are taken, in order.
// - A file is told of (take_sealed) when it is whole and durable, a segment before the snapshot behind it.
// - After a failure the same entries are asked for again: whoever holds them may forget them only behind a snapshot.
//
// Cost: one block compressed, or one piece of the state encoded, for each call. Memory: the trailing state, and what
// WriterOptions allows to wait for the disk.
#pragma once

#include <expected>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "node/knob.h"
#include "node/message.h"
#include "node/raft/raft.h"
#include "node/segments/writer.h"
#include "node/state_snapshot.h"

namespace reel::node {

// Of payloads in one segment.
inline constexpr std::uint64_t kCompactionBytesMax = std::uint64_t{1} << 30;
// Of payloads that one slice of background work puts into a segment: about one block to compress.
inline constexpr std::uint64_t kSliceBytes = 32u << 10;

struct CompactorOptions {
  REEL_KNOBS(CompactorOptions, "compactor");
  // Of payloads that a segment is begun with. Below what a tail cache holds, or all of them are read back first.
  REEL_KNOB(std::uint64_t, segment_bytes, 32u << 20, 4096, 1u << 16)
  // A state is saved when so many times its size was added since the last time.
  REEL_KNOB(std::uint32_t, growth_per_snapshot, 4, 1, 8)
  // The log begins behind the oldest of so many states: one that is damaged has another one behind it, and followers that lag find
  // in the log what they lack.
  REEL_KNOB(std::uint32_t, snapshots_kept, 2, 1, 4)
  segments::WriterOptions writer{};
};

// What a snapshot's file says of the configuration in force where it was taken: u64 index, then configuration_codec.h.
[[nodiscard]] Bytes encode_configuration_at(const raft::ConfigurationAt& at);
[[nodiscard]] std::optional<raft::ConfigurationAt> decode_configuration_at(const Bytes& bytes);
// Which transactions an entry holds; nullopt if it cannot be read. A base (log/record.h) stands for all those before it, so that
// positions in segments go on from there.
[[nodiscard]] std::optional<segments::Transactions> transactions_in(const Entry& entry);

class Compactor {
 public:
  struct Start {
    PartitionState state;                 // the trailing one
    raft::ConfigurationAt configuration;  // in force there
    segments::Position written;           // where the last segment ends; at the state, or behind it
    std::uint64_t snapshot_bytes = 0;     // of the one that the state came from
    std::vector<EntryId> term_ends{};     // likewise
    EntryId last{};                       // of the state
  };
  Compactor(const journal::Stamp& stamp, GroupId group, const CompactorOptions& options, Start start);

  bool idle() const { return phase_ == Phase::idle; }
  // Requires idle(), and that everything from next() to `last` is at hand; `payload_bytes` is no less than all of that
  // together. `save`: the state, too, however little was added, even nothing: then `last` is the one before next().
  // `replaces`: there is a damaged snapshot of that place, and a saved state is its successor (Archive::replace).
  void begin(Index last, std::uint64_t payload_bytes, bool save, DiskQueue& out, bool replaces = false);
  bool replaces() const { return replaces_; }
  // The entry to be taken next.
  Index next() const;
  bool wants_entry() const;
  // An error is of an entry that cannot be applied.
  std::expected<void, std::string_view> take(const Entry& entry, DiskQueue& out);
  // The entry that it wants is not to be had. It is idle at once, or after a failure.
  void give_up(DiskQueue& out);
  // Saves the next piece of the state; false: nothing to do, or the disk is behind.
  bool save(DiskQueue& out);
  // False if the result is not one of its own.
  bool on_disk(const io::DiskResult& result, DiskQueue& out);
  // What has become whole and durable since the last call, in order.
  [[nodiscard]] std::vector<segments::Seal> take_sealed() { return std::exchange(sealed_, {}); }
  // What has failed since the last call, and could not be removed.
  [[nodiscard]] std::optional<segments::FileName> take_leftover() { return std::exchange(leftover_, {}); }
  // The last work came to nothing: a sentence, told once.
  [[nodiscard]] std::optional<std::string> take_failure() { return std::exchange(failure_, {}); }
  // Where the last segment ends.
  const segments::Position& written() const { return written_; }
  // The last entry that the trailing state has: begin() takes none before it for the last.
  Index taken() const { return state_.log.applied(); }
  // Segments that it has not made end here; nothing changes unless that is further. Requires idle().
  void skip_to(const segments::Position& written);

 private:
  enum class Phase : std::uint8_t { idle, taking, sealing, saving, sealing_snapshot, giving_up };
  std::expected<void, std::string_view> apply(const Entry& entry);
  void end_segment(DiskQueue& out);
  void begin_snapshot(DiskQueue& out);
  void start_snapshot(DiskQueue& out);

  journal::Stamp stamp_;
  GroupId group_;
  CompactorOptions options_;
  PartitionState state_;
  raft::ConfigurationAt configuration_;
  std::vector<EntryId> term_ends_;  // the latest ones before the term of `applied_`
  EntryId applied_;                 // by the trailing state
  segments::Position written_;
  Phase phase_ = Phase::idle;
  Index last_;         // that is taken now
  bool save_ = false;  // behind it
  bool replaces_ = false;
  std::uint64_t snapshot_bytes_ = 0;  // of the last one
  std::uint64_t added_bytes_ = 0;     // since then
  std::optional<segments::SegmentWriter> segment_;
  std::optional<StateSaver> saver_;
  std::optional<segments::SnapshotWriter> snapshot_;  // once it is known how large it may get
  std::vector<std::byte> piece_;
  std::vector<segments::Seal> sealed_;
  std::optional<segments::FileName> leftover_;
  std::optional<std::string> failure_;
};

}  // namespace reel::node
