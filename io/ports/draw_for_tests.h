// Draw: the numbers that a test makes its cases of. A keyed counter, so case `n` of a seed is the same in every build.
#pragma once

#include <cstdint>

#include "io/ports/checksum.h"

namespace reel::io {

class Draw {
 public:
  explicit Draw(std::uint64_t seed) : seed_(seed) {}
  std::uint64_t u64() { return keyed_hash(seed_, {++count_}); }
  std::uint64_t below(std::uint64_t bound) { return u64() % bound; }
  bool chance(std::uint64_t percent) { return below(100) < percent; }

 private:
  std::uint64_t seed_;
  std::uint64_t count_ = 0;
};

}  // namespace reel::io
