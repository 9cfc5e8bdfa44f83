// Doubt: how often a boot reads a place that is not whole, before it judges by what it has read.
//
// A read may bring stale bytes, or those of another place, and say nothing. The read that is made to be sure may be that one, and then
// its bytes say that a half-made file is a stranger's, or that a ruined one was never finished. So bytes count when two reads in a
// row bring them, or else the third does: a single misread changes no verdict, whichever read it is.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace reel::journal {

class Doubt {
 public:
  // Of what a read has brought, which is not whole. False: it is to be read again.
  [[nodiscard]] bool believes(std::span<const std::byte> bytes);
  // Some read was not whole.
  [[nodiscard]] bool has_arisen() const { return reads_ > 0; }

 private:
  std::uint64_t digest_ = 0;  // of the last of them
  std::uint32_t reads_ = 0;
};

}  // namespace reel::journal
