// CallTimeout: how long a call may take before it counts as lost. A fixed time would let nothing through a link that needs
// longer for a large call; one that grows with every silence (as in RFC 6298 §5.5) would make a client slow to leave a dead node.
// So it grows only when as many calls in a row were late as there are nodes, and only for large calls; small ones that have little
// time on purpose get more, too, and also when an answer was only just in time.
//
// Bounds: a call of n bytes gets `base` at least, and at most as much more as n bytes take at kSlowestBytesPerS.
#pragma once

#include <cstddef>
#include <cstdint>

#include "io/ports/time.h"

namespace reel::client {

class CallTimeout {
 public:
  static constexpr std::uint64_t kSlowestBytesPerS = 16u << 10;

  CallTimeout(io::Duration base, std::size_t nodes);

  // `bytes`: what the call or its answer may carry; below 4 GiB.
  [[nodiscard]] io::Duration of(std::uint64_t bytes) const;
  // Once for all calls that are given up together.
  void expired(std::uint64_t bytes);
  // The same two for small calls whose `base` is short on purpose: they may get so much more.
  [[nodiscard]] io::Duration of(io::Duration more_max) const;
  void expired(io::Duration more_max);
  // A call has done what it was for, with so much of its time left.
  void succeeded(io::Duration left);
  // Likewise, of a small one. With less than a quarter left the time doubles: where answers take about that long, some are late, but
  // hardly ever enough in a row.
  void succeeded(io::Duration left, io::Duration more_max);

 private:
  void grow(io::Duration more_max);

  io::Duration base_;
  io::Duration more_{};  // for the largest calls
  std::size_t nodes_;
  std::size_t late_ = 0;  // since a call succeeded, or more_ grew
};

}  // namespace reel::client
