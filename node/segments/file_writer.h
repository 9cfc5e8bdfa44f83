// Makes one sealed file out of blocks, in a way that a crash can interrupt anywhere: blocks and index are written
// and synced, then the seal in the last sector, then its copy in the first one, then the directory. A file with
// either seal is whole; one with neither, and nothing at all in its first sector, was never done.
//
// The file has the length that a bound of its content asks for; what is not used of it stays a hole. When something
// fails, what was made is removed first, as far as the disk allows, and then failure() says so: the same file may
// be tried again, once what was left_behind() is gone.
#pragma once

#include <deque>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "node/disk_queue.h"
#include "node/knob.h"
#include "node/segments/draft_reader.h"
#include "node/segments/format.h"

namespace reel::segments {

class CompressionContext;

struct WriterOptions {
  REEL_KNOBS(WriterOptions, "segments");
  REEL_KNOB(std::uint32_t, block_bytes, 64u << 10, 256, 1u << 16)        // before compression; [1, 1 MiB]
  REEL_KNOB(std::uint32_t, level, 1, 1, 3)                               // of zstd, [1, 19]
  REEL_KNOB(std::uint32_t, write_bytes, 256u << 10, 1u << 12, 1u << 16)  // of one write; whole sectors
  REEL_KNOB(std::uint64_t, unwritten_bytes_max, 4u << 20, 1u << 12, 1u << 18)  // has_room() until then
  CompressionContext* compression = nullptr;  // that writers share (block.h); none in production
};

// What a file is to hold, at most.
struct Bound {
  std::uint32_t blocks = 0;     // [1, kBlocksMax]
  std::uint64_t raw_bytes = 0;  // of all blocks
};

class FileWriter {
 public:
  // `summary` says everything but what is counted here: blocks, bytes, and the end of a segment. A successor is made beside the
  // file of its name, for Archive::replace().
  FileWriter(const Stamp& stamp, Summary summary, const Bound& bound, const WriterOptions& options,
             bool successor = false);

  void start(node::DiskQueue& out);
  // The same, of a snapshot that comes from another node and may be long in coming: what a crash leaves of it is found at the next
  // boot (Archive::take_draft), and another writer of the same facts and the same bound can go on with it.
  void start_draft(node::DiskQueue& out);
  // In place of a start: there is no room until it is known which blocks are there, and written() counts them then.
  void resume(node::DiskQueue& out);
  // Wait for the disk before appending more: what waits for it stays bounded then.
  bool has_room() const { return !why_.empty() || (!reader_ && unwritten_ <= options_.unwritten_bytes_max); }
  // Is a block of so many raw bytes within the bound, behind another one of `before` (0: none)?
  bool fits(std::uint32_t raw_bytes, std::size_t before = 0) const;
  // Requires that it fits and that a segment's block follows the one before.
  void append(const BlockHead& head, std::span<const std::byte> stored, node::DiskQueue& out);
  // No block comes any more. Requires one.
  void seal(node::DiskQueue& out);
  // The file is not wanted after all: ends in failure(). Requires that it is neither done nor failed.
  void give_up(std::string why, node::DiskQueue& out);
  // False if the result is not one of its own.
  bool on_disk(const io::DiskResult& result, node::DiskQueue& out);

  bool done() const { return step_ == Step::done; }
  const std::optional<std::string>& failure() const { return failure_; }
  // After a failure: the file, if it could not be removed or was there before (Archive::add_leftover). Of a successor, the one
  // that it was to replace (Archive::add_stray).
  const std::optional<FileName>& left_behind() const { return left_behind_; }
  const Seal& written() const { return seal_; }  // what lies there, when done(); its blocks also before

 private:
  enum class Step : std::uint8_t {
    idle,
    creating,
    opening,
    reading,
    writing,
    syncing,
    writing_last,
    syncing_last,
    writing_first,
    syncing_first,
    syncing_directory,
    closing,
    done,
    cleaning_up,
    failed
  };
  struct Awaited {
    io::DiskOpId op;
    std::uint64_t bytes = 0;  // of content
  };
  void submit(Step next, io::DiskVerb verb, node::DiskQueue& out);
  void put(std::span<const std::byte> bytes);
  void end_buffer();
  void write_full(node::DiskQueue& out);
  Seal draft() const;
  void read_draft(node::DiskQueue& out);
  void write_seal(Step next, std::uint64_t offset, node::DiskQueue& out);
  void advance(node::DiskQueue& out);
  void clean_up(node::DiskQueue& out);

  std::string name() const;

  WriterOptions options_;
  Bound bound_;
  bool successor_;
  Seal seal_;
  bool drafts_ = false;
  std::optional<DraftReader> reader_;  // while it is resumed
  std::vector<BlockPlace> blocks_;
  Step step_ = Step::idle;
  bool sealing_ = false;
  io::FileId file_;
  bool open_ = false;
  bool there_ = false;  // in the directory
  io::Buffer buffer_;
  std::size_t filled_ = 0;  // of buffer_
  std::deque<Bytes> full_;  // wait until the file is there
  std::uint64_t write_at_ = kSectorBytes;
  std::uint64_t unwritten_ = 0;  // in full_ and on their way
  std::vector<Awaited> awaited_;
  std::string why_;  // not empty: this came to nothing
  std::optional<std::string> failure_;
  std::optional<FileName> left_behind_;
};

}  // namespace reel::segments
