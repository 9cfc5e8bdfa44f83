#include "node/segments/block.h"

#include <zstd.h>

#include <algorithm>

#include "io/ports/assert.h"
#include "io/ports/endian.h"

namespace reel::segments {
namespace {

// What compressed bytes may take up at most: less than a quarter saved is not worth a decompression for every
// reader.
constexpr std::size_t worth(std::size_t raw_bytes) { return raw_bytes - raw_bytes / 4 - 1; }

constexpr std::uint32_t kUntried =
    7;  // blocks that are stored as they are behind one that did not get smaller

}  // namespace

bool may_follow(const Position& at, const EntryIdentity& identity, const Transactions& transactions) {
  const bool term_follows = identity.term >= at.entry.term && identity.term.value > 0;
  if (identity.index != at.entry.index + 1 || !term_follows) return false;
  if (transactions.count == 0) return true;
  const std::uint64_t room = UINT64_MAX - transactions.count;
  return transactions.first == at.next_id && at.next_id.value <= room && transactions.time > at.time &&
         transactions.time <= room;
}

Position behind(const Position& at, const EntryIdentity& identity, const Transactions& transactions) {
  REEL_ASSERT(may_follow(at, identity, transactions));
  Position end{identity.id(), at.next_id, at.time};
  if (transactions.count > 0) {
    end.next_id += transactions.count;
    end.time = transactions.time + transactions.count - 1;
  }
  REEL_ASSERT(follows(end, at));
  return end;
}

// ---- entries

void pack_entry(const Entry& entry, std::vector<std::byte>& raw) {
  const EntryIdentity& identity = entry.identity;
  REEL_ASSERT(identity.size == entry.payload.size() && identity.size <= kEntryBytesMax);
  const std::size_t start = raw.size();
  raw.resize(start + kEntryHeadBytes);  // zeros where nothing is said
  std::byte* to = raw.data() + start;
  io::store<std::uint64_t>(to, identity.term.value);
  io::store<std::uint64_t>(to + 8, identity.checksum.low);
  io::store<std::uint64_t>(to + 16, identity.checksum.high);
  io::store<std::uint32_t>(to + 24, identity.size);
  io::store<std::uint8_t>(to + 28, static_cast<std::uint8_t>(identity.kind));
  const std::span<const std::byte> payload = entry.payload.span();
  raw.insert(raw.end(), payload.begin(), payload.end());
}

std::expected<EntryBlock, DecodeError> unpack_entries(const BlockHead& head, const Bytes& raw) {
  REEL_ASSERT(head.kind == FileKind::segment && raw.size() == head.raw_bytes);
  const std::uint64_t count = head.end.entry.index - head.begin.entry.index;
  EntryBlock block{head.begin, head.end, {}};
  block.entries.reserve(count);  // the head has room for no more than its raw bytes hold
  EntryId last = head.begin.entry;
  std::size_t at = 0;
  while (block.entries.size() < count) {
    if (raw.size() - at < kEntryHeadBytes) return std::unexpected(DecodeError::malformed);
    const std::byte* from = raw.data() + at;
    at += kEntryHeadBytes;
    EntryIdentity identity;
    identity.term = Term(io::load<std::uint64_t>(from));
    identity.index = last.index + 1;
    identity.checksum = {io::load<std::uint64_t>(from + 8), io::load<std::uint64_t>(from + 16)};
    identity.size = io::load<std::uint32_t>(from + 24);
    const auto kind = io::load<std::uint32_t>(from + 28);  // and three zeros
    identity.kind = static_cast<EntryKind>(kind);
    if (kind > static_cast<std::uint32_t>(kEntryKindMax) || identity.term < last.term ||
        identity.size > kEntryBytesMax || identity.size > raw.size() - at) {
      return std::unexpected(DecodeError::malformed);
    }
    block.entries.push_back({identity, raw.slice(at, identity.size)});
    at += identity.size;
    last = identity.id();
  }
  if (at != raw.size() || last != head.end.entry) return std::unexpected(DecodeError::malformed);
  return block;
}

// ---- compression

void CompressionContext::Free::operator()(ZSTD_CCtx_s* context) const { ZSTD_freeCCtx(context); }
void Decompressor::Free::operator()(ZSTD_DCtx_s* context) const { ZSTD_freeDCtx(context); }

CompressionContext::CompressionContext(std::size_t remembered_bytes_max)
    : context_(ZSTD_createCCtx()), remembered_bytes_max_(remembered_bytes_max) {
  REEL_CHECK(context_ != nullptr);
}

std::span<const std::byte> CompressionContext::compress(std::span<const std::byte> raw, int level) {
  if (remembered_bytes_max_ == 0) return compress_anew(raw, level);
  const io::Checksum checksum = io::checksum(raw);
  for (const Result& result : results_) {
    if (result.raw == checksum && result.level == level) return result.stored;
  }
  const std::span<const std::byte> stored = compress_anew(raw, level);
  results_.push_back({checksum, level, {stored.begin(), stored.end()}});
  remembered_bytes_ += results_.back().bytes();
  auto kept = results_.begin();
  for (; remembered_bytes_ > remembered_bytes_max_; ++kept) remembered_bytes_ -= kept->bytes();
  results_.erase(results_.begin(), kept);
  return stored;
}

std::span<const std::byte> CompressionContext::compress_anew(std::span<const std::byte> raw, int level) {
  const std::size_t room = worth(raw.size());
  if (out_.size() < room) out_.resize(room);
  const std::size_t size =
      ZSTD_compressCCtx(context_.get(), out_.data(), room, raw.data(), raw.size(), level);
  if (ZSTD_isError(size) != 0) return {};  // the only error that there can be: no room
  return std::span(out_).first(size);
}

Compressor::Compressor(std::uint32_t level, CompressionContext* shared)
    : level_(static_cast<int>(level)),
      own_(shared == nullptr ? std::make_unique<CompressionContext>() : nullptr),
      context_(shared == nullptr ? own_.get() : shared) {}

std::optional<std::span<const std::byte>> Compressor::attempt(std::span<const std::byte> raw) {
  if (untried_ > 0) {
    --untried_;
    return std::nullopt;
  }
  const std::span<const std::byte> smaller = context_->compress(raw, level_);
  if (!smaller.empty()) return smaller;
  untried_ = kUntried;
  return std::nullopt;
}

std::span<const std::byte> Compressor::compress(std::span<const std::byte> raw, BlockHead& head) {
  REEL_ASSERT(!raw.empty() && raw.size() <= kRawBytesMax);
  const auto smaller = attempt(raw);
  const std::span<const std::byte> stored = smaller.value_or(raw);
  head.codec = smaller ? Codec::zstd : Codec::none;
  head.raw_bytes = static_cast<std::uint32_t>(raw.size());
  head.stored_bytes = static_cast<std::uint32_t>(stored.size());
  head.content = io::checksum(stored);
  return stored;
}

bool content_holds(const BlockHead& head, std::span<const std::byte> block) {
  return block.size() == kBlockHeadBytes + std::size_t{head.stored_bytes} &&
         io::checksum(block.subspan(kBlockHeadBytes)) == head.content;
}

std::expected<Bytes, DecodeError> Decompressor::decompress(const BlockHead& head, const Bytes& block) {
  if (!content_holds(head, block.span())) return std::unexpected(DecodeError::damaged);
  Bytes stored = block.slice(kBlockHeadBytes, head.stored_bytes);
  if (head.codec == Codec::none) return stored;
  if (!context_) context_.reset(ZSTD_createDCtx());
  REEL_CHECK(context_ != nullptr);
  io::Buffer raw = io::Buffer::allocate_unaligned(head.raw_bytes);
  const std::size_t size =
      ZSTD_decompressDCtx(context_.get(), raw.data(), raw.size(), stored.data(), stored.size());
  if (ZSTD_isError(size) != 0 || size != raw.size()) return std::unexpected(DecodeError::malformed);
  return std::move(raw).freeze();
}

}  // namespace reel::segments
