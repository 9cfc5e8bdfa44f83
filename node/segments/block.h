// Blocks as values: packing entries, compressing, and the way back, where nothing is believed.
//
// What does not get smaller by a quarter is stored as it is, so that reading it costs nothing, and the next few
// blocks are not even tried: where data is noise, most of it costs no more than a checksum.
#pragma once

#include <expected>
#include <memory>
#include <span>
#include <vector>

#include "node/segments/format.h"

// zstd's own names for its working memory; its header stays in block.cc.
struct ZSTD_CCtx_s;
struct ZSTD_DCtx_s;

namespace reel::segments {

// Which transactions an entry holds, or stands for; {}: none.
struct Transactions {
  TxnId first;
  std::uint64_t count = 0;
  std::uint64_t time = 0;  // commit time of the first; each later one's is one more
};
// May this entry come right behind `at`?
[[nodiscard]] bool may_follow(const Position& at, const EntryIdentity& identity,
                              const Transactions& transactions);
// Where the log stands behind the entry that comes after `at`. Requires that it may follow.
[[nodiscard]] Position behind(const Position& at, const EntryIdentity& identity,
                              const Transactions& transactions);

// Appends one entry to the raw content of a segment's block.
void pack_entry(const Entry& entry, std::vector<std::byte>& raw);

// A block of a segment, unpacked. Payloads are slices of one buffer: holding one holds the block.
struct EntryBlock {
  Position begin;
  Position end;
  std::vector<Entry> entries;  // at least one
};
// `raw` as its head describes it. Costs some nanoseconds an entry; payloads are not touched, the block's checksum
// covers them.
[[nodiscard]] std::expected<EntryBlock, DecodeError> unpack_entries(const BlockHead& head, const Bytes& raw);

// zstd's working memory, some hundred KiB, and what it has made of the last blocks. The replicas of one simulation share one: they
// pack the same blocks at about the same time. A result depends on block and level alone, so none of them can tell. For one thread.
class CompressionContext {
 public:
  // Results are remembered, by the checksum of their blocks, as long as they take no more than this together.
  explicit CompressionContext(std::size_t remembered_bytes_max = 0);
  // Empty: it does not get smaller by a quarter. Valid until the next call.
  [[nodiscard]] std::span<const std::byte> compress(std::span<const std::byte> raw, int level);
  std::size_t remembered_bytes() const { return remembered_bytes_; }

 private:
  struct Free {
    void operator()(ZSTD_CCtx_s* context) const;
  };
  struct Result {
    io::Checksum raw;
    int level = 0;
    std::vector<std::byte> stored;
    std::size_t bytes() const { return sizeof(Result) + stored.size(); }
  };
  std::span<const std::byte> compress_anew(std::span<const std::byte> raw, int level);

  std::unique_ptr<ZSTD_CCtx_s, Free> context_;
  std::vector<std::byte> out_;
  std::size_t remembered_bytes_max_;
  std::size_t remembered_bytes_ = 0;
  std::vector<Result> results_;  // the oldest first
};

// Of the blocks of one file.
class Compressor {
 public:
  // `shared` outlives it; nullptr: it has one of its own.
  explicit Compressor(std::uint32_t level, CompressionContext* shared = nullptr);
  // What to store of `raw`; valid until its context is used again, and as long as `raw`. Sets codec, sizes and content
  // checksum of the head.
  [[nodiscard]] std::span<const std::byte> compress(std::span<const std::byte> raw, BlockHead& head);

 private:
  // nullopt: not tried, or not worth it.
  std::optional<std::span<const std::byte>> attempt(std::span<const std::byte> raw);

  int level_;
  std::unique_ptr<CompressionContext> own_;
  CompressionContext* context_;
  std::uint32_t untried_ = 0;  // so many blocks from here on
};

class Decompressor {
 public:
  // The raw content of a block that begins with this head, checked in full. Without a codec it is a slice of
  // `block`.
  [[nodiscard]] std::expected<Bytes, DecodeError> decompress(const BlockHead& head, const Bytes& block);

 private:
  struct Free {
    void operator()(ZSTD_DCtx_s* context) const;
  };
  // From the first compressed block on: most writers never see one.
  std::unique_ptr<ZSTD_DCtx_s, Free> context_;
};
// The stored bytes behind the head, and nothing else, with the checksum that the head gives them.
[[nodiscard]] bool content_holds(const BlockHead& head, std::span<const std::byte> block);

}  // namespace reel::segments
