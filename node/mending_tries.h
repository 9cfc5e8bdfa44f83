// MendingTries: for which damaged segments a log still has to wait before a catch-up or a full journal takes it (mender.h).
//
// Each segment has one try, in the order of entries: a node that is behind or full may be missed in the quorum, and what nobody could
// give a moment ago is unlikely to come now. But a try that this node's own disk has refused says nothing of that. It is repeated
// after a pause, up to kRefusalsMax refusals in all. If that is not enough, and the disk then takes a file of a catch-up, it has
// recovered: all tries begin anew, once.
//
// So until a log goes, refusals cost at most 2 (kRefusalsMax - 1) pauses. Cost: O(1).
#pragma once

#include <cstdint>
#include <utility>

#include "io/ports/assert.h"
#include "io/ports/time.h"
#include "node/message.h"

namespace reel::node {

class MendingTries {
 public:
  static constexpr std::uint32_t kRefusalsMax = 3;

  // Up to this entry each segment has had its try, or has it just now.
  [[nodiscard]] Index tried_to() const { return tried_to_; }
  [[nodiscard]] bool pauses(io::Instant now) const { return now < again_at_; }

  // Of the segment that ends here.
  void begin(Index last) {
    REEL_CHECK(last > tried_to_);
    tried_to_ = last;
  }
  // Its successor is whole. Where that has ended early, the rest is a gap, which has a try of its own.
  void succeeded(Index last) { tried_to_ = last; }
  // The disk has not taken its successor, which begins with `first`.
  void refused(Index first, io::Instant again_at) {
    REEL_CHECK(Index() < first && first <= tried_to_);
    if (refusals_ < kRefusalsMax) ++refusals_;
    if (refusals_ == kRefusalsMax) return;
    tried_to_ = Index(first.value - 1);
    again_at_ = again_at;
  }
  void disk_took_a_file() {
    if (refusals_ < kRefusalsMax || std::exchange(began_anew_, true)) return;
    refusals_ = 0;
    tried_to_ = Index();
  }
  // Some of it. What was tried of the rest stays so.
  void log_went() {
    refusals_ = 0;
    began_anew_ = false;
  }

 private:
  Index tried_to_;
  io::Instant again_at_{INT64_MIN};
  std::uint32_t refusals_ = 0;
  bool began_anew_ = false;
};

}  // namespace reel::node
