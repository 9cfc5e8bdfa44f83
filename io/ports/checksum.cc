#include "io/ports/checksum.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "io/ports/checksum_wide.h"

namespace reel::io {
namespace {

bool is_for_wide([[maybe_unused]] std::size_t size) {
#if defined(__x86_64__)
  return size >= wide::kBytesMin && __builtin_cpu_supports("avx2") != 0;
#else
  return false;
#endif
}

}  // namespace

Checksum checksum(std::span<const std::byte> content) {
  if (is_for_wide(content.size())) {
    std::uint64_t halves[2];
    wide::checksum(content.data(), content.size(), halves);
    return {halves[0], halves[1]};
  }
  const XXH128_hash_t hash = XXH3_128bits(content.data(), content.size());
  return {hash.low64, hash.high64};
}

Checksum checksum(std::span<const std::byte> first, std::span<const std::byte> second) {
  XXH3_state_t state;
  XXH3_128bits_reset(&state);
  XXH3_128bits_update(&state, first.data(), first.size());
  XXH3_128bits_update(&state, second.data(), second.size());
  const XXH128_hash_t hash = XXH3_128bits_digest(&state);
  return {hash.low64, hash.high64};
}

std::uint64_t digest64(std::span<const std::byte> content, std::uint64_t seed) {
  if (is_for_wide(content.size())) return wide::digest64(content.data(), content.size(), seed);
  return XXH3_64bits_withSeed(content.data(), content.size(), seed);
}

}  // namespace reel::io
