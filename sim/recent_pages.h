// The full pages that the disks of one world wrote last. Replicas write the same segments at about the same time, and so hold them
// once. Pages never change, and a run cannot tell whether two are shared. Holds 1 MiB at most, and costs a page one copy or one comparison.
#pragma once

#include <array>
#include <cstddef>
#include <cstring>
#include <span>
#include <utility>

#include "io/ports/assert.h"
#include "io/ports/bytes.h"
#include "io/ports/checksum.h"
#include "sim/pages.h"

namespace reel::sim {

class RecentPages {
 public:
  // A page of this content. Never a slice of what was written: that would keep the whole buffer.
  [[nodiscard]] Page like(std::span<const std::byte> sector) {
    REEL_CHECK(sector.size() == io::kSectorBytes);
    Page& page = pages_[io::digest64(sector.subspan(kSampleAt, kSampleBytes)) % pages_.size()];
    if (page != io::Bytes::unowned(sector)) {
      // Not Bytes::copy_of: its owner lies before the content, and the two would take the allocator's next size.
      io::Buffer copy = io::Buffer::allocate(io::kSectorBytes);
      std::memcpy(copy.data(), sector.data(), io::kSectorBytes);
      page = std::move(copy).freeze();
    }
    return page;
  }

 private:
  // What a page is looked for by: behind any header, and before any padding.
  static constexpr std::size_t kSampleAt = 1024;
  static constexpr std::size_t kSampleBytes = 64;

  std::array<Page, 256> pages_;
};

}  // namespace reel::sim
