#include "node/commit_pause.h"

namespace reel::node {

std::expected<io::Duration, io::Duration> CommitPause::begin(io::Instant now, io::Duration wanted) {
  if (end_ == io::kNever) {
    if (now < next_) return std::unexpected(next_ - now);
    const io::Duration length = std::clamp(wanted, io::Duration{0}, longest_);
    end_ = now + length;
    next_ = now + length * kOfTime;
  }
  return std::max(end_ - now, io::Duration{0});
}

}  // namespace reel::node
