// Fill sealed files in the background (file_writer.h says what a crash leaves): a segment with entries, a snapshot
// with a stream of bytes. Either also takes blocks as they lie in another node's file of the same kind.
//
// One call compresses at most one block of the usual size, about 0.1 ms; an entry that is larger is a block of its
// own.
#pragma once

#include <expected>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "node/segments/block.h"
#include "node/segments/file_writer.h"

namespace reel::segments {

// Of entries that are added one by one.
[[nodiscard]] Bound bound_of_entries(std::uint64_t entries, std::uint64_t payload_bytes,
                                     const WriterOptions& options);
// For a snapshot's stream of so many bytes, at most kStreamBytesMax: with larger blocks, if it would have too many.
inline constexpr std::uint64_t kStreamBytesMax = std::uint64_t{255} << 30;
[[nodiscard]] WriterOptions options_for_stream(std::uint64_t bytes, WriterOptions options);
// Of such a stream, with those options.
[[nodiscard]] Bound bound_of_stream(std::uint64_t bytes, const WriterOptions& options);
// Of another node's file whose blocks are passed through.
[[nodiscard]] inline Bound bound_of(const Summary& other) { return {other.blocks, other.raw_bytes}; }

class SegmentWriter {
 public:
  // Its first entry is the one behind `begin`. `successor`: as in FileWriter.
  SegmentWriter(const Stamp& stamp, GroupId group, const Position& begin, const Bound& bound,
                const WriterOptions& options, bool successor = false);

  void start(node::DiskQueue& out) { file_.start(out); }
  // False: wait for the disk before adding more.
  bool has_room() const { return file_.has_room(); }
  // The next committed entry. Requires that all entries stay within the bound, and a payload that is what its
  // identity says: this may soon be the only copy.
  void add(const Entry& entry, const Transactions& transactions, node::DiskQueue& out);
  // A whole block, as Archive::read_stored() gives it. What waits to be packed is cut off before it. Nothing has
  // changed after an error: `malformed` is also a block of another place than end(), or one beyond the bound.
  [[nodiscard]] std::expected<void, DecodeError> add_stored(const Bytes& block, node::DiskQueue& out);
  // That was all. Requires an entry.
  void seal(node::DiskQueue& out);
  void give_up(std::string why, node::DiskQueue& out) { file_.give_up(std::move(why), out); }
  // False if the result is not one of its own.
  bool on_disk(const io::DiskResult& result, node::DiskQueue& out) { return file_.on_disk(result, out); }

  const Position& end() const { return end_; }  // behind the last entry that was added
  bool done() const { return file_.done(); }
  const std::optional<std::string>& failure() const { return file_.failure(); }
  const std::optional<FileName>& left_behind() const { return file_.left_behind(); }
  const Seal& written() const { return file_.written(); }  // when done(): for Archive::add

 private:
  void cut(node::DiskQueue& out);

  std::uint32_t block_bytes_;
  io::ClusterId cluster_;
  GroupId group_;
  Position cut_;  // behind the last block
  Position end_;
  std::vector<std::byte> raw_;  // of the next block
  Compressor compressor_;
  Decompressor decompressor_;
  FileWriter file_;
};

// What is known of a snapshot before its first byte.
struct SnapshotFacts {
  GroupId group;
  Position end;              // where it was taken
  Bytes configuration;       // at most kConfigurationBytesMax
  std::uint64_t digest = 0;  // of the state machine
  // They must pass are_term_ends(). The latest ones are kept, as many as the seal has room for.
  std::vector<EntryId> term_ends{};
};

class SnapshotWriter {
 public:
  // `successor`: as in FileWriter.
  SnapshotWriter(const Stamp& stamp, const SnapshotFacts& facts, const Bound& bound,
                 const WriterOptions& options, bool successor = false);

  void start(node::DiskQueue& out) { file_.start(out); }
  void start_draft(node::DiskQueue& out) { file_.start_draft(out); }
  // In place of a start: bytes() and blocks() say where to go on, once there is room.
  void resume(node::DiskQueue& out);
  bool has_room() const { return file_.has_room(); }
  // The next bytes of the stream. Pieces of at most block_bytes keep a call short.
  void add(std::span<const std::byte> piece, node::DiskQueue& out);
  // As in SegmentWriter; the place is bytes().
  [[nodiscard]] std::expected<void, DecodeError> add_stored(const Bytes& block, node::DiskQueue& out);
  // That was all. Requires a byte.
  void seal(node::DiskQueue& out);
  void give_up(std::string why, node::DiskQueue& out) { file_.give_up(std::move(why), out); }
  bool on_disk(const io::DiskResult& result, node::DiskQueue& out);

  std::uint64_t bytes() const { return cut_ + raw_.size(); }  // of the stream so far
  std::uint32_t blocks() const { return file_.written().summary.blocks; }
  bool done() const { return file_.done(); }
  const std::optional<std::string>& failure() const { return file_.failure(); }
  const std::optional<FileName>& left_behind() const { return file_.left_behind(); }
  const Seal& written() const { return file_.written(); }

 private:
  void cut(node::DiskQueue& out);

  std::uint32_t block_bytes_;
  io::ClusterId cluster_;
  GroupId group_;
  Position end_;
  std::uint64_t cut_ = 0;  // offset in the stream behind the last block
  bool resumes_ = false;
  std::vector<std::byte> raw_;
  Compressor compressor_;
  Decompressor decompressor_;
  FileWriter file_;
};

}  // namespace reel::segments
