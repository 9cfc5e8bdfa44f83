// Sectors as a simulated disk keeps them: without the zeros at their end. One that ends in its checksum, as most do that a journal
// writes, is packed: without the zeros before that. A packed page is told by its length: others have whole words, or one byte.
// Inline, for the disk alone.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "io/ports/assert.h"
#include "io/ports/bytes.h"

namespace reel::sim {

// What stands at the end of a packed sector; one byte follows it, for the length.
inline constexpr std::size_t kPackedTail = 16;

inline constexpr std::byte kZeros[1024]{};

[[nodiscard]] inline bool is_packed(const io::Bytes& page) { return page.size() > 1 && page.size() % 8 == 1; }

// Up to the last word that is not zero.
[[nodiscard]] inline std::size_t used_bytes_of(std::span<const std::byte> page) {
  std::size_t used = page.size();
  for (const std::size_t step : {sizeof kZeros, sizeof kZeros / 4, sizeof kZeros / 16}) {
    while (used >= step && std::memcmp(page.data() + used - step, kZeros, step) == 0) used -= step;
  }
  for (std::uint64_t word = 0; used >= sizeof word; used -= sizeof word) {
    std::memcpy(&word, page.data() + used - sizeof word, sizeof word);
    if (word != 0) break;
  }
  return used;
}

// At least a byte, also of zeros; nothing if that would save less than half.
[[nodiscard]] inline io::Bytes packed(std::span<const std::byte> sector) {
  REEL_CHECK(sector.size() == io::kSectorBytes);
  const std::size_t all = used_bytes_of(sector);
  if (all == 0) return io::Bytes::unowned(std::span(kZeros).first(1));
  if (all <= io::kSectorBytes / 2) return io::Bytes::copy_of(sector.first(all));
  const std::size_t used = used_bytes_of(sector.first(io::kSectorBytes - kPackedTail));
  if (used > io::kSectorBytes / 2) return {};
  std::byte kept[io::kSectorBytes / 2 + kPackedTail + 1];
  std::memcpy(kept, sector.data(), used);
  std::memcpy(kept + used, sector.data() + io::kSectorBytes - kPackedTail, kPackedTail);
  kept[used + kPackedTail] = std::byte{0};
  return io::Bytes::copy_of(std::span(kept).first(used + kPackedTail + 1));
}

// The whole sector, of any page.
inline void unpack(const io::Bytes& page, std::byte* sector) {
  const std::size_t tail = is_packed(page) ? kPackedTail : 0;
  const std::size_t head = page.size() - (tail > 0 ? tail + 1 : 0);
  if (head > 0) std::memcpy(sector, page.data(), head);
  std::memset(sector + head, 0, io::kSectorBytes - tail - head);
  if (tail > 0) std::memcpy(sector + io::kSectorBytes - tail, page.data() + head, tail);
}

}  // namespace reel::sim
