// The sectors of a simulated file. Files are made larger than what they will hold, and end with a sector that says so: what lies
// between takes next to no memory.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "io/ports/assert.h"
#include "io/ports/bytes.h"

namespace reel::sim {

using Page =
    io::Bytes;  // a sector's content without the zeros at its end; empty: zeros that nobody has written

class Pages {
 public:
  std::uint64_t size() const { return size_; }
  void resize(std::uint64_t size) {
    for (std::uint64_t number = size; number < size_ && number % kChunk != 0; ++number) set(number, {});
    size_ = size;
    chunks_.resize((size + kChunk - 1) / kChunk);
  }
  const Page& operator[](std::uint64_t number) const {
    REEL_CHECK(number < size_);
    const std::vector<Page>& chunk = chunks_[number / kChunk];
    return chunk.empty() ? empty_ : chunk[number % kChunk];
  }
  // Returns what was there.
  Page set(std::uint64_t number, Page page) {
    REEL_CHECK(number < size_);
    std::vector<Page>& chunk = chunks_[number / kChunk];
    if (chunk.empty() && page.empty()) return {};
    if (chunk.empty()) chunk.resize(kChunk);
    return std::exchange(chunk[number % kChunk], std::move(page));
  }
  // The number of each page that is not empty, in order.
  template <class Take>
  void each(const Take& take) const {
    for (std::uint64_t chunk = 0; chunk < chunks_.size(); ++chunk) {
      for (std::uint64_t i = 0; i < chunks_[chunk].size(); ++i) {
        if (!chunks_[chunk][i].empty()) take(chunk * kChunk + i);
      }
    }
  }
  std::uint64_t held() const {
    std::uint64_t count = 0;
    each([&count](std::uint64_t) { ++count; });
    return count;
  }

 private:
  static constexpr std::uint64_t kChunk = 32;
  std::uint64_t size_ = 0;
  std::vector<std::vector<Page>> chunks_;  // each empty, or full
  Page empty_;                             // stays so
};

}  // namespace reel::sim
