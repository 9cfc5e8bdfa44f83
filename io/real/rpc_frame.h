// One message of the RPC system as bytes: Cap'n Proto's framing (capnproto.org/encoding.html, "Serialization Over a Stream"), and the
// checksums that Reel's own programs put where other readers do not look. io/schema/README.md says the same to a stranger.
//
//   plain     | u32 segments - 1 | u32 words of each | padding to a word | the segments |
//   checked   | u32 segments - 1 | u32 words of each | u32 table checksum | the segments | u64 checksum |
//
// In a checked frame the checksum is one more segment, the last, to which nothing points. An empty one before it makes their number even
// where that is needed, for only then has the table padding.
//
//   table checksum  the low 31 bits of XXH3 of the table before it, and the highest bit set
//   checksum        begin with sum = 0; for each segment before it sum = XXH3 of the segment, seeded with sum
//
// Why: TCP's 16 bits let damage through (Stone and Partridge, "When the CRC and TCP Checksum Disagree", 2000), and checksums in fields
// cannot cover what the RPC system says around them: which object is called, and which call is answered.
// The table has its own, so that nobody waits for bytes that a damaged length has promised. Where a damaged count takes it for a
// length, that is more than any frame may have.
//
// Cost: at most 24 bytes a frame, and one pass over it at each end.
#pragma once

#include <capnp/common.h>

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace reel::real {

enum class Framing : std::uint8_t { plain, checked };
using Segments = kj::ArrayPtr<const kj::ArrayPtr<const capnp::word>>;
inline constexpr std::uint32_t kSegmentsMax = 256;  // of a frame that is read

// ---- writing

[[nodiscard]] std::size_t frame_bytes(Segments segments, Framing framing);
void append_frame(std::vector<std::byte>& to, Segments segments, Framing framing);
// For who writes the segments from where they lie: what comes before them, and what behind those of a checked frame.
void append_table(std::vector<std::byte>& to, Segments segments, Framing framing);
[[nodiscard]] std::uint64_t frame_checksum(Segments segments);

// ---- reading untrusted bytes

// What the beginning of a frame says.
struct FrameHead {
  std::size_t needed = 0;   // bytes that must be there before more can be said; 0: the table is whole
  std::uint64_t bytes = 0;  // of the frame, its table included; while the table is not whole, at least
  Framing framing{};        // of a whole table: checked if its padding is not zero
  bool has_too_many_segments = false;  // then nothing else is said
};
[[nodiscard]] FrameHead head_of_frame(std::span<const std::byte> begun);
// As that of a checked frame; the table is whole.
[[nodiscard]] bool is_table_intact(std::span<const std::byte> begun);
// Likewise the segments of a whole frame, whose table is intact.
[[nodiscard]] bool are_segments_intact(std::span<const std::byte> frame);

}  // namespace reel::real
