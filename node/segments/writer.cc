#include "node/segments/writer.h"

#include <algorithm>

#include "io/ports/assert.h"

namespace reel::segments {
namespace {

constexpr std::uint32_t kBlockBytesMax = 1u << 20;

std::uint32_t checked(const WriterOptions& options) {
  REEL_ASSERT(options.block_bytes > 0 && options.block_bytes <= kBlockBytesMax);
  REEL_ASSERT(options.level >= 1 && options.level <= 19);
  return options.block_bytes;
}

Bound bound(std::uint64_t blocks, std::uint64_t raw_bytes) {
  REEL_ASSERT(blocks > 0 && blocks <= kBlocksMax);
  return {static_cast<std::uint32_t>(blocks), raw_bytes};
}

Summary summary_of(GroupId group, const Position& begin) {
  return {.kind = FileKind::segment, .group = group, .begin = begin};
}

Summary summary_of(const SnapshotFacts& facts) {
  REEL_ASSERT(facts.configuration.size() <= kConfigurationBytesMax);
  const std::size_t room = (kConfigurationBytesMax - facts.configuration.size()) / kTermEndBytes;
  const auto kept = std::span(facts.term_ends).last(std::min(room, facts.term_ends.size()));
  return {.kind = FileKind::snapshot,
          .group = facts.group,
          .end = facts.end,
          .configuration = facts.configuration,
          .digest = facts.digest,
          .term_ends = {kept.begin(), kept.end()}};
}

// Could every entry have been committed with this payload? Blocks of other nodes only.
bool payloads_hold(const EntryBlock& block) {
  return std::ranges::all_of(block.entries, [](const Entry& entry) {
    return io::checksum(entry.payload.span()) == entry.identity.checksum;
  });
}

}  // namespace

// Two neighbours are larger than one block together, or they would be one.
Bound bound_of_entries(std::uint64_t entries, std::uint64_t payload_bytes, const WriterOptions& options) {
  const std::uint64_t raw_bytes = payload_bytes + entries * kEntryHeadBytes;
  return bound(std::min(entries, 2 * (raw_bytes / options.block_bytes) + 2), raw_bytes);
}

WriterOptions options_for_stream(std::uint64_t bytes, WriterOptions options) {
  static_assert(kStreamBytesMax / kBlocksMax < kBlockBytesMax);
  REEL_ASSERT(bytes <= kStreamBytesMax);
  options.block_bytes = std::max(options.block_bytes, static_cast<std::uint32_t>(bytes / kBlocksMax + 1));
  return options;
}

Bound bound_of_stream(std::uint64_t bytes, const WriterOptions& options) {
  return bound(bytes / options.block_bytes + 1, bytes);
}

// ---- segments

SegmentWriter::SegmentWriter(const Stamp& stamp, GroupId group, const Position& begin, const Bound& bound,
                             const WriterOptions& options, bool successor)
    : block_bytes_(checked(options)),
      cluster_(stamp.cluster),
      group_(group),
      cut_(begin),
      end_(begin),
      compressor_(options.level, options.compression),
      file_(stamp, summary_of(group, begin), bound, options, successor) {}

void SegmentWriter::add(const Entry& entry, const Transactions& transactions, node::DiskQueue& out) {
  const std::size_t bytes = kEntryHeadBytes + entry.payload.size();
  if (!raw_.empty() && raw_.size() + bytes > block_bytes_) cut(out);
  if (raw_.empty()) raw_.reserve(std::max<std::size_t>(block_bytes_, bytes));
  end_ = behind(end_, entry.identity, transactions);
  pack_entry(entry, raw_);
  REEL_ASSERT(io::checksum(std::span(raw_).last(entry.payload.size())) == entry.identity.checksum);
}

void SegmentWriter::cut(node::DiskQueue& out) {
  BlockHead head{.cluster = cluster_, .group = group_, .kind = FileKind::segment, .begin = cut_, .end = end_};
  const std::span<const std::byte> stored = compressor_.compress(raw_, head);
  file_.append(head, stored, out);
  cut_ = end_;
  raw_.clear();
}

std::expected<void, DecodeError> SegmentWriter::add_stored(const Bytes& block, node::DiskQueue& out) {
  const auto head = decode_block_head(block.span());
  if (!head) return std::unexpected(head.error());
  const bool belongs = head->cluster == cluster_ && head->group == group_ && head->kind == FileKind::segment;
  if (!belongs || head->begin != end_) return std::unexpected(DecodeError::malformed);
  const auto raw = decompressor_.decompress(*head, block);
  if (!raw) return std::unexpected(raw.error());
  const auto entries = unpack_entries(*head, *raw);
  if (!entries) return std::unexpected(entries.error());
  if (!payloads_hold(*entries) || !file_.fits(head->raw_bytes, raw_.size()))
    return std::unexpected(DecodeError::malformed);
  if (!raw_.empty()) cut(out);
  file_.append(*head, block.span().subspan(kBlockHeadBytes), out);
  cut_ = end_ = head->end;
  return {};
}

void SegmentWriter::seal(node::DiskQueue& out) {
  if (!raw_.empty()) cut(out);
  file_.seal(out);
}

// ---- snapshots

SnapshotWriter::SnapshotWriter(const Stamp& stamp, const SnapshotFacts& facts, const Bound& bound,
                               const WriterOptions& options, bool successor)
    : block_bytes_(checked(options)),
      cluster_(stamp.cluster),
      group_(facts.group),
      end_(facts.end),
      compressor_(options.level, options.compression),
      file_(stamp, summary_of(facts), bound, options, successor) {}

void SnapshotWriter::add(std::span<const std::byte> piece, node::DiskQueue& out) {
  while (!piece.empty()) {
    const std::size_t part = std::min<std::size_t>(piece.size(), block_bytes_ - raw_.size());
    raw_.insert(raw_.end(), piece.begin(), piece.begin() + static_cast<std::ptrdiff_t>(part));
    piece = piece.subspan(part);
    if (raw_.size() == block_bytes_) cut(out);
  }
}

void SnapshotWriter::cut(node::DiskQueue& out) {
  BlockHead head{
      .cluster = cluster_, .group = group_, .kind = FileKind::snapshot, .offset = cut_, .end = end_};
  const std::span<const std::byte> stored = compressor_.compress(raw_, head);
  file_.append(head, stored, out);
  cut_ += raw_.size();
  raw_.clear();
}

std::expected<void, DecodeError> SnapshotWriter::add_stored(const Bytes& block, node::DiskQueue& out) {
  const auto head = decode_block_head(block.span());
  if (!head) return std::unexpected(head.error());
  const bool belongs = head->cluster == cluster_ && head->group == group_ && head->kind == FileKind::snapshot;
  if (!belongs || head->end != end_ || head->offset != bytes())
    return std::unexpected(DecodeError::malformed);
  if (const auto raw = decompressor_.decompress(*head, block); !raw) return std::unexpected(raw.error());
  if (!file_.fits(head->raw_bytes, raw_.size())) return std::unexpected(DecodeError::malformed);
  if (!raw_.empty()) cut(out);
  file_.append(*head, block.span().subspan(kBlockHeadBytes), out);
  cut_ += head->raw_bytes;
  return {};
}

void SnapshotWriter::resume(node::DiskQueue& out) {
  resumes_ = true;
  file_.resume(out);
}

bool SnapshotWriter::on_disk(const io::DiskResult& result, node::DiskQueue& out) {
  const bool own = file_.on_disk(result, out);
  if (resumes_ && file_.has_room()) {
    resumes_ = false;
    cut_ = file_.written().summary.raw_bytes;
  }
  return own;
}

void SnapshotWriter::seal(node::DiskQueue& out) {
  if (!raw_.empty()) cut(out);
  file_.seal(out);
}

}  // namespace reel::segments
