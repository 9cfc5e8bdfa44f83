#include "node/segments/format.h"

#include <charconv>

#include "io/ports/assert.h"
#include "io/ports/endian.h"
#include "io/ports/hex.h"
#include "node/journal/sector.h"

namespace reel::segments {
namespace {

using journal::Reader;
using journal::Writer;

constexpr std::uint64_t kSealMagic = journal::magic("REELSEAL");
constexpr std::uint64_t kDraftMagic = journal::magic("REELDRFT");
constexpr std::uint64_t kBlockMagic = journal::magic("REELBLCK");
constexpr std::size_t kSealHeadBytes = 176;
static_assert(kSealHeadBytes + kConfigurationBytesMax + journal::kChecksumBytes == kSectorBytes);

// Far beyond any log: no sum or difference of what decodes can overflow.
constexpr std::uint64_t kNumberMax = UINT64_MAX / 4;
constexpr std::uint64_t kFileBytesMax = std::uint64_t{1} << 42;
static_assert(std::uint64_t{kBlocksMax} * (kRawBytesMax + kBlockHeadBytes + kIndexEntryBytes) <
              kFileBytesMax);

struct Prefix {
  std::string_view text;
  FileKind kind;
};
constexpr Prefix kPrefixes[] = {{"segment-", FileKind::segment}, {"snapshot-", FileKind::snapshot}};
constexpr std::size_t kGroupDigits = 8;
constexpr std::size_t kIndexDigits = 16;

template <class Number>
bool from_hex(std::string_view text, Number& value) {
  for (const char c : text) {
    if (c >= 'A' && c <= 'F') return false;  // one file, one name
  }
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, 16);
  return error == std::errc{} && end == text.data() + text.size();
}

void put(Writer& to, const Position& position) {
  to.u64(position.entry.term.value);
  to.u64(position.entry.index.value);
  to.u64(position.next_id.value);
  to.u64(position.time);
}

Position get_position(Reader& from) {
  Position position;
  position.entry.term = Term(from.u64());
  position.entry.index = Index(from.u64());
  position.next_id = TxnId(from.u64());
  position.time = from.u64();
  from.require(position.entry.term.value <= kNumberMax && position.entry.index.value <= kNumberMax &&
               position.next_id.value <= kNumberMax && position.time <= kNumberMax);
  return position;
}

FileKind get_kind(Reader& from) {
  const std::uint8_t kind = from.u8();
  from.require(kind == static_cast<std::uint8_t>(FileKind::segment) ||
               kind == static_cast<std::uint8_t>(FileKind::snapshot));
  return static_cast<FileKind>(kind);
}

// A snapshot begins with the log.
bool positions_agree(FileKind kind, const Position& begin, const Position& end) {
  return follows(end, begin) && (kind == FileKind::segment || begin == Position{});
}

bool is_valid(const Seal& seal) {
  const Summary& summary = seal.summary;
  if (summary.group.value == 0 || !positions_agree(summary.kind, summary.begin, summary.end)) return false;
  if (summary.blocks == 0 || summary.blocks > kBlocksMax) return false;
  const std::uint64_t heads = std::uint64_t{summary.blocks} * kBlockHeadBytes;
  if (summary.raw_bytes < summary.blocks || summary.raw_bytes > std::uint64_t{summary.blocks} * kRawBytesMax)
    return false;
  if (summary.stored_bytes < heads + summary.blocks || summary.stored_bytes > heads + summary.raw_bytes)
    return false;
  if (seal.file_bytes % kSectorBytes != 0 || seal.file_bytes > kFileBytesMax) return false;
  if (seal.file_bytes < seal.index_at() + seal.index_bytes() + kSectorBytes) return false;
  if (seal.offset != 0 && seal.offset != seal.last_sector()) return false;
  const bool nothing_else = summary.configuration.empty() && summary.digest == 0 && summary.term_ends.empty();
  return summary.configuration.size() + summary.term_ends.size() * kTermEndBytes <= kConfigurationBytesMax &&
         are_term_ends(summary.term_ends, summary.end.entry) &&
         (summary.kind == FileKind::snapshot || nothing_else);
}

bool is_valid(const BlockHead& head) {
  if (head.group.value == 0 || !positions_agree(head.kind, head.begin, head.end)) return false;
  if (head.raw_bytes == 0 || head.raw_bytes > kRawBytesMax || head.stored_bytes == 0) return false;
  const bool sizes =
      head.codec == Codec::none ? head.stored_bytes == head.raw_bytes : head.stored_bytes < head.raw_bytes;
  if (head.kind == FileKind::snapshot) return sizes && head.offset <= kNumberMax;
  const std::uint64_t entries = head.end.entry.index - head.begin.entry.index;
  return sizes && head.offset == 0 && entries <= head.raw_bytes / kEntryHeadBytes;
}

// Does the index go on from one block to the next?
bool continues(FileKind kind, const BlockPlace& before, const BlockPlace& block) {
  if (block.bytes <= kBlockHeadBytes || block.raw_bytes == 0 || block.raw_bytes > kRawBytesMax) return false;
  if (block.bytes - kBlockHeadBytes > block.raw_bytes) return false;
  if (kind == FileKind::snapshot) {
    return block.end == before.end + block.raw_bytes && block.next_id.value == 0 && block.time == 0;
  }
  return block.end > before.end && block.next_id >= before.next_id && block.time >= before.time;
}

constexpr const char* kSuccessor = ".new";

}  // namespace

std::string text_of(const FileName& name) {
  const Prefix& prefix = kPrefixes[name.kind == FileKind::segment ? 0 : 1];
  return std::string(prefix.text) + io::hex(name.group.value, kGroupDigits) + "-" +
         io::hex(name.index.value, kIndexDigits);
}

std::optional<FileName> name_from(std::string_view text) {
  for (const Prefix& prefix : kPrefixes) {
    if (!text.starts_with(prefix.text)) continue;
    text.remove_prefix(prefix.text.size());
    if (text.size() != kGroupDigits + 1 + kIndexDigits || text[kGroupDigits] != '-') return std::nullopt;
    FileName name;
    name.kind = prefix.kind;
    if (!from_hex(text.substr(0, kGroupDigits), name.group.value)) return std::nullopt;
    if (!from_hex(text.substr(kGroupDigits + 1), name.index.value)) return std::nullopt;
    if (name.group.value == 0 || name.index.value == 0) return std::nullopt;
    return name;
  }
  return std::nullopt;
}

std::string text_of_successor(const FileName& name) { return text_of(name) + kSuccessor; }

std::optional<FileName> successor_from(std::string_view text) {
  if (!text.ends_with(kSuccessor)) return std::nullopt;
  return name_from(text.substr(0, text.size() - std::string_view(kSuccessor).size()));
}

bool follows(const Position& end, const Position& begin) {
  if (end.entry.index <= begin.entry.index || end.entry.term < begin.entry.term || end.entry.term.value == 0)
    return false;
  if (end.next_id < begin.next_id || end.time < begin.time) return false;
  const std::uint64_t transactions = end.next_id - begin.next_id;
  return transactions == 0 ? end.time == begin.time : end.time - begin.time >= transactions;
}

bool are_term_ends(std::span<const EntryId> ends, EntryId last) {
  const auto precedes = [](EntryId one, EntryId next) {
    return one.term < next.term && one.index < next.index;
  };
  EntryId before;
  for (const EntryId end : ends) {
    if (!precedes(before, end) || !precedes(end, last)) return false;
    before = end;
  }
  return true;
}

// ---- the seal, and what lies in its place before

namespace {

void encode(std::uint64_t magic, const Seal& seal, std::span<std::byte, kSectorBytes> out) {
  REEL_ASSERT(is_valid(seal));
  const Summary& summary = seal.summary;
  Writer to(out);
  to.u64(magic);
  to.u32(summary.term_ends.empty() ? kFormatVersion : kSealVersionWithTermEnds);
  to.u8(static_cast<std::uint8_t>(summary.kind));
  to.u8(0);
  to.u16(0);
  to.u64(seal.stamp.cluster.value);
  to.u64(seal.stamp.node.value);
  to.u64(seal.stamp.incarnation.value);
  to.u32(summary.group.value);
  to.u32(summary.blocks);
  to.u64(seal.offset);
  to.u64(seal.file_bytes);
  put(to, summary.begin);
  put(to, summary.end);
  to.u64(summary.raw_bytes);
  to.u64(summary.stored_bytes);
  to.u64(summary.digest);
  to.checksum(seal.index);
  to.u32(static_cast<std::uint32_t>(summary.configuration.size()));
  to.u32(static_cast<std::uint32_t>(summary.term_ends.size()));
  REEL_ASSERT(to.at() == kSealHeadBytes);
  to.bytes(summary.configuration.span());
  for (const EntryId end : summary.term_ends) {
    to.u64(end.term.value);
    to.u64(end.index.value);
  }
  to.zeros();
  journal::seal(out);
}

std::expected<Seal, DecodeError> decode(std::uint64_t magic, std::span<const std::byte> sector) {
  const bool has_term_ends =
      sector.size() >= kSectorBytes && io::load<std::uint32_t>(sector.data() + 8) == kSealVersionWithTermEnds;
  const std::uint32_t version = has_term_ends ? kSealVersionWithTermEnds : kFormatVersion;
  if (auto whole = journal::check_sealed(sector, kSectorBytes, magic, version); !whole) {
    return std::unexpected(whole.error());
  }
  Reader from(sector.first(kSectorBytes - journal::kChecksumBytes));
  from.skip(12);
  Seal seal;
  Summary& summary = seal.summary;
  summary.kind = get_kind(from);
  from.require(from.u8() == 0);
  from.require(from.u16() == 0);
  seal.stamp.cluster = io::ClusterId(from.u64());
  seal.stamp.node = NodeId(from.u64());
  seal.stamp.incarnation = Incarnation(from.u64());
  summary.group = GroupId(from.u32());
  summary.blocks = from.u32();
  seal.offset = from.u64();
  seal.file_bytes = from.u64();
  summary.begin = get_position(from);
  summary.end = get_position(from);
  summary.raw_bytes = from.u64();
  summary.stored_bytes = from.u64();
  summary.digest = from.u64();
  seal.index = from.checksum();
  const std::uint32_t configuration_bytes = from.u32();
  const std::uint64_t term_ends = from.u32();
  from.require((term_ends > 0) == has_term_ends);
  from.require(configuration_bytes + term_ends * kTermEndBytes <= kConfigurationBytesMax);
  if (from.ok()) {
    summary.configuration = Bytes::copy_of(from.bytes(configuration_bytes));
    summary.term_ends.resize(term_ends);
    for (EntryId& end : summary.term_ends) {
      end.term = Term(from.u64());
      end.index = Index(from.u64());
    }
    from.require_zeros();
  }
  if (!from.ok() || !is_valid(seal)) return std::unexpected(DecodeError::malformed);
  return seal;
}

}  // namespace

void encode_seal(const Seal& seal, std::span<std::byte, kSectorBytes> out) { encode(kSealMagic, seal, out); }

std::expected<Seal, DecodeError> decode_seal(std::span<const std::byte> sector) {
  return decode(kSealMagic, sector);
}

void encode_draft(const Seal& draft, std::span<std::byte, kSectorBytes> out) {
  REEL_ASSERT(draft.summary.kind == FileKind::snapshot && draft.offset == draft.last_sector());
  encode(kDraftMagic, draft, out);
}

std::expected<Seal, DecodeError> decode_draft(std::span<const std::byte> sector) {
  auto draft = decode(kDraftMagic, sector);
  const bool in_place = draft && draft->offset == draft->last_sector();
  if (draft && (!in_place || draft->summary.kind != FileKind::snapshot))
    return std::unexpected(DecodeError::malformed);
  return draft;
}

// ---- blocks

Checksum encode_block_head(const BlockHead& head, std::span<std::byte, kBlockHeadBytes> out) {
  REEL_ASSERT(is_valid(head));
  Writer to(out);
  to.u64(kBlockMagic);
  to.u32(kFormatVersion);
  to.u8(static_cast<std::uint8_t>(head.kind));
  to.u8(static_cast<std::uint8_t>(head.codec));
  to.u16(0);
  to.u64(head.cluster.value);
  to.u32(head.group.value);
  to.u32(head.raw_bytes);
  to.u32(head.stored_bytes);
  to.u32(0);
  to.u64(head.offset);
  put(to, head.begin);
  put(to, head.end);
  to.checksum(head.content);
  journal::seal(out);
  REEL_ASSERT(to.at() == kBlockHeadBytes - journal::kChecksumBytes);
  return journal::sealed_checksum(out);
}

std::expected<BlockHead, DecodeError> decode_block_head(std::span<const std::byte> bytes) {
  if (auto whole = journal::check_sealed(bytes, kBlockHeadBytes, kBlockMagic, kFormatVersion); !whole) {
    return std::unexpected(whole.error());
  }
  Reader from(bytes.first(kBlockHeadBytes - journal::kChecksumBytes));
  from.skip(12);
  BlockHead head;
  head.kind = get_kind(from);
  const std::uint8_t codec = from.u8();
  from.require(codec <= static_cast<std::uint8_t>(Codec::zstd));
  head.codec = static_cast<Codec>(codec);
  from.require(from.u16() == 0);
  head.cluster = io::ClusterId(from.u64());
  head.group = GroupId(from.u32());
  head.raw_bytes = from.u32();
  head.stored_bytes = from.u32();
  from.require(from.u32() == 0);
  head.offset = from.u64();
  head.begin = get_position(from);
  head.end = get_position(from);
  head.content = from.checksum();
  if (!from.ok() || !is_valid(head)) return std::unexpected(DecodeError::malformed);
  head.checksum = journal::sealed_checksum(bytes.first(kBlockHeadBytes));
  return head;
}

// ---- the index

BlockPlace place_of(const BlockHead& head, std::uint64_t at) {
  BlockPlace place{.at = at,
                   .bytes = static_cast<std::uint32_t>(kBlockHeadBytes + head.stored_bytes),
                   .raw_bytes = head.raw_bytes,
                   .end = head.offset + head.raw_bytes,
                   .next_id = {},
                   .time = 0,
                   .head = head.checksum};
  if (head.kind == FileKind::snapshot) return place;
  place.end = head.end.entry.index.value;
  place.next_id = head.end.next_id;
  place.time = head.end.time;
  return place;
}

std::vector<std::byte> encode_index(std::span<const BlockPlace> blocks) {
  std::vector<std::byte> bytes(blocks.size() * kIndexEntryBytes);
  std::byte* to = bytes.data();
  for (const BlockPlace& block : blocks) {
    io::store<std::uint32_t>(to, block.bytes);
    io::store<std::uint32_t>(to + 4, block.raw_bytes);
    io::store<std::uint64_t>(to + 8, block.end);
    io::store<std::uint64_t>(to + 16, block.next_id.value);
    io::store<std::uint64_t>(to + 24, block.time);
    io::store<std::uint64_t>(to + 32, block.head.low);
    io::store<std::uint64_t>(to + 40, block.head.high);
    to += kIndexEntryBytes;
  }
  return bytes;
}

std::expected<std::vector<BlockPlace>, DecodeError> decode_index(const Seal& seal,
                                                                 std::span<const std::byte> bytes) {
  const Summary& summary = seal.summary;
  if (bytes.size() != seal.index_bytes() || io::checksum(bytes) != seal.index)
    return std::unexpected(DecodeError::damaged);
  const bool segment = summary.kind == FileKind::segment;
  BlockPlace last;
  last.at = kSectorBytes;
  if (segment) {
    last.end = summary.begin.entry.index.value;
    last.next_id = summary.begin.next_id;
    last.time = summary.begin.time;
  }
  std::uint64_t raw_bytes = 0;
  std::vector<BlockPlace> blocks;
  blocks.reserve(summary.blocks);
  for (const std::byte* at = bytes.data(); blocks.size() < summary.blocks; at += kIndexEntryBytes) {
    const BlockPlace block{last.at + last.bytes,
                           io::load<std::uint32_t>(at),
                           io::load<std::uint32_t>(at + 4),
                           io::load<std::uint64_t>(at + 8),
                           TxnId(io::load<std::uint64_t>(at + 16)),
                           io::load<std::uint64_t>(at + 24),
                           {io::load<std::uint64_t>(at + 32), io::load<std::uint64_t>(at + 40)}};
    if (!continues(summary.kind, last, block)) return std::unexpected(DecodeError::malformed);
    raw_bytes += block.raw_bytes;
    blocks.push_back(block);
    last = block;
  }
  const bool ends = !segment || (last.end == summary.end.entry.index.value &&
                                 last.next_id == summary.end.next_id && last.time == summary.end.time);
  if (!ends || raw_bytes != summary.raw_bytes || last.at + last.bytes != seal.index_at()) {
    return std::unexpected(DecodeError::malformed);
  }
  return blocks;
}

}  // namespace reel::segments
