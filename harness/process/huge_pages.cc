#include "harness/process/huge_pages.h"

#include <sys/mman.h>

#include <cstdlib>
#include <vector>

namespace reel::harness {

void prefer_huge_pages(std::uint64_t bytes) {
  constexpr std::size_t kHugePageBytes = std::size_t{2} << 20;
  constexpr std::size_t kPieceBytes = std::size_t{512} << 20;  // of a whole GiB tcmalloc tells on stderr
  constexpr std::size_t kPiecesMax = 128;
  std::vector<void*> pieces;
  while (pieces.size() < kPiecesMax && pieces.size() * kPieceBytes < bytes) {
    void* piece = std::aligned_alloc(kHugePageBytes, kPieceBytes);
    if (piece == nullptr) break;
    pieces.push_back(piece);
    if (madvise(piece, kPieceBytes, MADV_HUGEPAGE) != 0) break;
  }
  for (void* piece : pieces) std::free(piece);
}

}  // namespace reel::harness
