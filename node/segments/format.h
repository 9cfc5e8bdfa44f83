// The layout of sealed files, in one place: what has left the journal lies in them. FORMAT.md draws it, golden/
// holds a sample of every structure.
//
// Two kinds, one container. A segment holds consecutive committed entries of one group, a snapshot the encoded
// state machine after one entry. Both are cut into blocks, and both count only when they are sealed.
//
// These bytes may be anything: what does not obey every bound stated here is a DecodeError, never an assertion.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "node/journal/format.h"
#include "node/types.h"

namespace reel::segments {

using journal::DecodeError;
using journal::kSectorBytes;
using journal::Stamp;

inline constexpr std::uint32_t kFormatVersion = 1;
inline constexpr std::uint32_t kSealVersionWithTermEnds = 2;  // and of no other seal
inline constexpr std::size_t kBlockHeadBytes = 144;
inline constexpr std::size_t kEntryHeadBytes = 32;   // before each payload in a segment's block
inline constexpr std::size_t kIndexEntryBytes = 48;  // of one block
inline constexpr std::uint32_t kRawBytesMax = kEntryBytesMax + kEntryHeadBytes;  // of one block
inline constexpr std::uint32_t kBlocksMax = 1u << 18;                            // of one file
inline constexpr std::size_t kConfigurationBytesMax = 3904;  // and of the ends of terms, together
inline constexpr std::size_t kTermEndBytes = 16;

enum class FileKind : std::uint8_t { segment = 1, snapshot = 2 };

// What a file is called.
struct FileName {
  GroupId group;
  FileKind kind{};
  Index index;  // segment: of its first entry; snapshot: of the last entry that it covers
  auto operator<=>(const FileName&) const = default;
};
// segment-%08x-%016x, snapshot-%08x-%016x
[[nodiscard]] std::string text_of(const FileName& name);
// What the file that is to take its place is called until it does: text_of() and ".new".
[[nodiscard]] std::string text_of_successor(const FileName& name);
// nullopt: it is not the name of a sealed file.
[[nodiscard]] std::optional<FileName> name_from(std::string_view text);
[[nodiscard]] std::optional<FileName> successor_from(std::string_view text);

// A place between two entries of a group's log. Two logs that agree on one agree on everything before it.
struct Position {
  EntryId entry;           // the last one before it; {0, 0}: none
  TxnId next_id;           // of the next transaction
  std::uint64_t time = 0;  // commit time of the last transaction before it; 0: there is none
  auto operator<=>(const Position&) const = default;
};
// Could a log go on from `begin` to `end`, by at least one entry? Every transaction has a later commit time than
// the one before.
[[nodiscard]] bool follows(const Position& end, const Position& begin);

// Could these be the last entries of terms of a log that has come to `last` in a later one?
[[nodiscard]] bool are_term_ends(std::span<const EntryId> ends, EntryId last);

// What a file holds.
struct Summary {
  FileKind kind{};
  GroupId group;
  Position begin{};                // of a segment's entries; snapshot: {}
  Position end{};                  // of a segment's entries; where a snapshot was taken
  Bytes configuration{};           // snapshot: what its owner must know first, at most kConfigurationBytesMax
  std::uint64_t digest = 0;        // snapshot: of the state machine, by its owner
  std::uint32_t blocks = 0;        // [1, kBlocksMax]
  std::uint64_t raw_bytes = 0;     // of all blocks, before compression
  std::uint64_t stored_bytes = 0;  // of all blocks as they lie there, heads included
  // Of a snapshot: the last entry of each of the latest terms before its own, in order.
  std::vector<EntryId> term_ends{};
  FileName name() const {
    return {group, kind, kind == FileKind::segment ? begin.entry.index + 1 : end.entry.index};
  }
  bool has_transactions() const { return begin.next_id < end.next_id; }  // of a segment
  bool operator==(const Summary&) const = default;
};

// The first and the last sector of a sealed file.
struct Seal {
  Stamp stamp;
  std::uint64_t file_bytes = 0;  // whole sectors
  std::uint64_t offset = 0;      // of this copy: 0 or last_sector()
  Checksum index;                // of the index
  Summary summary;
  std::uint64_t last_sector() const { return file_bytes - kSectorBytes; }
  std::uint64_t index_at() const { return kSectorBytes + summary.stored_bytes; }
  std::uint64_t index_bytes() const { return std::uint64_t{summary.blocks} * kIndexEntryBytes; }
  bool operator==(const Seal&) const = default;
};
void encode_seal(const Seal& seal, std::span<std::byte, kSectorBytes> out);
[[nodiscard]] std::expected<Seal, DecodeError> decode_seal(std::span<const std::byte> sector);
// What lies in the last sector of a snapshot that comes from another node, until the seal takes its place: the seal that it is going
// to have, but for the index and the stored bytes, which are not known yet. Whoever finds one may go on where its blocks end.
void encode_draft(const Seal& draft, std::span<std::byte, kSectorBytes> out);
[[nodiscard]] std::expected<Seal, DecodeError> decode_draft(std::span<const std::byte> sector);

enum class Codec : std::uint8_t { none = 0, zstd = 1 };

// Before the stored bytes of each block. It says where in the history of its cluster the block belongs, and nothing
// of the node or the file, so that a block goes from one node's file into another's as it is.
struct BlockHead {
  io::ClusterId cluster;
  GroupId group;
  FileKind kind{};
  Codec codec{};
  std::uint32_t raw_bytes = 0;     // [1, kRawBytesMax]
  std::uint32_t stored_bytes = 0;  // behind the head: raw_bytes without a codec, else fewer
  std::uint64_t offset = 0;        // snapshot: of the block's first byte in the stream; segment: 0
  Position begin{};                // segment: of the block's entries; snapshot: as in Summary
  Position end{};
  Checksum content{};   // of the stored bytes
  Checksum checksum{};  // of this head; set by decoding, ignored by encoding
  bool operator==(const BlockHead&) const = default;
};
// Returns the head's checksum.
Checksum encode_block_head(const BlockHead& head, std::span<std::byte, kBlockHeadBytes> out);
[[nodiscard]] std::expected<BlockHead, DecodeError> decode_block_head(std::span<const std::byte> bytes);

// Where a block lies and where it ends: what it takes to find an entry, a transaction or a time.
struct BlockPlace {
  std::uint64_t at = 0;     // of its head in the file; not stored: the blocks before it say it
  std::uint32_t bytes = 0;  // head included
  std::uint32_t raw_bytes = 0;
  std::uint64_t end = 0;   // segment: index of its last entry; snapshot: offset in the stream behind it
  TxnId next_id;           // segment: as in its end's Position; snapshot: 0
  std::uint64_t time = 0;  // likewise
  Checksum head;           // BlockHead::checksum: this block and no other
  bool operator==(const BlockPlace&) const = default;
};
// Of a block that lies there.
[[nodiscard]] BlockPlace place_of(const BlockHead& head, std::uint64_t at);
[[nodiscard]] std::vector<std::byte> encode_index(std::span<const BlockPlace> blocks);
// The index of exactly this file, which is as long as the seal says.
[[nodiscard]] std::expected<std::vector<BlockPlace>, DecodeError> decode_index(
    const Seal& seal, std::span<const std::byte> bytes);

}  // namespace reel::segments
