#include "node/journal/doubt.h"

#include <utility>

#include "io/ports/checksum.h"

namespace reel::journal {

bool Doubt::believes(std::span<const std::byte> bytes) {
  const std::uint64_t before = std::exchange(digest_, io::digest64(bytes));
  ++reads_;
  return reads_ > 2 || (reads_ == 2 && digest_ == before);
}

}  // namespace reel::journal
