#include "node/client/call_timeout.h"

#include <algorithm>

#include "io/ports/assert.h"

namespace reel::client {
namespace {

io::Duration at_slowest(std::uint64_t bytes) {
  REEL_ASSERT(bytes <= UINT32_MAX);
  return io::milliseconds(static_cast<std::int64_t>(bytes * 1000 / CallTimeout::kSlowestBytesPerS));
}

}  // namespace

CallTimeout::CallTimeout(io::Duration base, std::size_t nodes) : base_(base), nodes_(nodes) {}

io::Duration CallTimeout::of(std::uint64_t bytes) const { return of(at_slowest(bytes)); }

void CallTimeout::expired(std::uint64_t bytes) { expired(at_slowest(bytes)); }

io::Duration CallTimeout::of(io::Duration more_max) const { return base_ + std::min(more_, more_max); }

void CallTimeout::expired(io::Duration more_max) {
  if (++late_ < nodes_) return;
  late_ = 0;
  grow(more_max);
}

void CallTimeout::succeeded(io::Duration left) {
  late_ = 0;
  if (left > (base_ + more_) / 2) more_ = more_ / 2;
}

void CallTimeout::succeeded(io::Duration left, io::Duration more_max) {
  if (left < of(more_max) / 4) grow(more_max);
  succeeded(left);
}

void CallTimeout::grow(io::Duration more_max) {
  more_ = std::max(more_, std::min(base_ + more_ * 2, more_max));  // the whole doubles
}

}  // namespace reel::client
