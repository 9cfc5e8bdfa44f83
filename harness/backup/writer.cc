#include "harness/backup/writer.h"

#include <algorithm>

#include "harness/process/durable_file.h"
#include "io/ports/assert.h"
#include "node/compactor.h"
#include "node/log/foreign_entry.h"

namespace reel::harness {
namespace {

using segments::BlockHead;
using segments::FileKind;
using segments::kBlockHeadBytes;
using segments::kSectorBytes;

constexpr Term kTerm{1};
constexpr std::uint32_t kLevel = 3;  // of zstd

std::uint64_t whole_sectors(std::uint64_t bytes) {
  return (bytes + kSectorBytes - 1) / kSectorBytes * kSectorBytes;
}

}  // namespace

BackupWriter::BackupWriter(Files& files, io::ClusterId cluster, GroupId group,
                           const segments::Position& begin, const BackupSizes& sizes)
    : files_(files),
      sizes_(sizes),
      cluster_(cluster),
      group_(group),
      begin_(begin),
      cut_(begin),
      end_(begin),
      compressor_(kLevel) {}

bool BackupWriter::take_over(const SealedFile& last) {
  REEL_ASSERT(begin_ == end_ && last.seal.summary.end == begin_);
  const segments::Summary& summary = last.seal.summary;
  if (summary.stored_bytes > sizes_.small_file_bytes || last.blocks.size() != summary.blocks) return true;
  SegmentReader reader(files_);
  std::vector<std::byte> body;
  for (std::uint32_t i = 0; i < last.blocks.size(); ++i) {
    const auto stored = reader.read_stored(last, i);
    if (!stored || !reader.read(last, i)) return false;
    body.insert(body.end(), stored->span().begin(), stored->span().end());
  }
  body_ = std::move(body);
  blocks_ = last.blocks;
  raw_bytes_ = summary.raw_bytes;
  begin_ = summary.begin;
  return true;
}

std::expected<void, std::string> BackupWriter::add(const Bytes& payload) {
  const auto entry = log::parse_foreign_entry(payload.span());
  if (!entry) return std::unexpected("the cluster sent a damaged entry (" + std::string(entry.error()) + ")");
  const log::EntryHeader& header = entry->header;
  const bool follows = log::base_in(header) ? end_ == segments::Position{}
                                            : header.first_id == end_.next_id && header.time > end_.time;
  if (!follows) {
    return std::unexpected("the cluster sent transaction " + std::to_string(header.first_id.value) +
                           " where " + std::to_string(end_.next_id.value) + " must be");
  }
  if (!raw_.empty() && raw_.size() + segments::kEntryHeadBytes + payload.size() > sizes_.block_bytes) cut();
  const EntryIdentity identity{kTerm, end_.entry.index + 1, EntryKind::transactions,
                               static_cast<std::uint32_t>(payload.size()), io::checksum(payload.span())};
  const Entry numbered{identity, payload};
  end_ = segments::behind(end_, identity, node::transactions_in(numbered).value());
  segments::pack_entry(numbered, raw_);
  ++fresh_;
  if (raw_bytes_ + raw_.size() < sizes_.file_bytes) return {};
  return finish();
}

void BackupWriter::cut() {
  BlockHead head{.cluster = cluster_, .group = group_, .kind = FileKind::segment, .begin = cut_, .end = end_};
  const std::span<const std::byte> stored = compressor_.compress(raw_, head);
  segments::BlockPlace place;
  place.at = kSectorBytes + body_.size();
  place.bytes = static_cast<std::uint32_t>(kBlockHeadBytes + stored.size());
  place.raw_bytes = head.raw_bytes;
  place.end = end_.entry.index.value;
  place.next_id = end_.next_id;
  place.time = end_.time;
  body_.resize(body_.size() + kBlockHeadBytes);
  place.head = encode_block_head(head, std::span(body_).last<kBlockHeadBytes>());
  body_.insert(body_.end(), stored.begin(), stored.end());
  blocks_.push_back(place);
  raw_bytes_ += raw_.size();
  cut_ = end_;
  raw_.clear();
}

std::expected<void, std::string> BackupWriter::finish() {
  if (fresh_ == 0) return {};
  if (!raw_.empty()) cut();
  auto written = write_file();
  if (!written) return written;
  begin_ = end_;
  body_.clear();
  blocks_.clear();
  raw_bytes_ = fresh_ = 0;
  return {};
}

std::expected<void, std::string> BackupWriter::write_file() {
  const std::vector<std::byte> index = encode_index(blocks_);
  segments::Seal seal;
  seal.stamp = {cluster_, NodeId(), Incarnation()};
  seal.file_bytes = 2 * kSectorBytes + whole_sectors(body_.size() + index.size());
  seal.index = io::checksum(index);
  seal.summary = {.kind = FileKind::segment,
                  .group = group_,
                  .begin = begin_,
                  .end = end_,
                  .blocks = static_cast<std::uint32_t>(blocks_.size()),
                  .raw_bytes = raw_bytes_,
                  .stored_bytes = body_.size()};
  std::array<std::byte, kSectorBytes> first{}, last{};
  encode_seal(seal, first);
  seal.offset = seal.last_sector();
  encode_seal(seal, last);
  const std::vector<std::byte> hole(seal.last_sector() - seal.index_at() - index.size());
  written_bytes_ += seal.file_bytes;
  return write_durably(files_, text_of(seal.summary.name()), {first, body_, index, hole, last});
}

}  // namespace reel::harness
