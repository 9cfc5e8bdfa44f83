// What a node's two clocks show when they are held against each other: the wall clock was put, one of them runs at another
// rate, or both stand still. Nothing that a node decides rests on its own wall clock's being right (quorum_clock.h),
// so these are signs for people and campaigns (node/signs.h), read only when somebody listens.
#pragma once

#include <cstdint>

#include "io/ports/time.h"

namespace reel::node {

class ClockSigns {
 public:
  // The marks that this step's time reaches, of static storage; nullptr: none. At most one a step.
  const char* look(const io::Now& now) {
    if (!seen_) return start(now);
    const io::Duration monotonic = now.monotonic - last_.monotonic;
    const std::int64_t apart = (now.wall.ns - last_.wall.ns) - monotonic.ns;
    last_ = now;
    if (magnitude(apart) > kStep.ns + monotonic.ns / kDriftShare) {
      start(now);
      return "node.wall_clock_stepped";
    }
    if (monotonic.ns == 0) return ++still_ == kStillSteps ? "node.clocks_stand_still" : nullptr;
    still_ = 0;
    const io::Duration span = now.monotonic - begin_.monotonic;
    if (span < kSpan) return nullptr;
    const std::int64_t drifted = (now.wall.ns - begin_.wall.ns) - span.ns;
    begin_ = now;
    return magnitude(drifted) > span.ns / kDriftShare ? "node.clocks_drift_apart" : nullptr;
  }

 private:
  static constexpr io::Duration kStep = io::milliseconds(2);
  static constexpr io::Duration kSpan = io::milliseconds(500);
  static constexpr std::int64_t kDriftShare = 25'000;  // 40 ppm: more than a healthy crystal
  static constexpr std::uint32_t kStillSteps = 64;

  static std::int64_t magnitude(std::int64_t ns) { return ns < 0 ? -ns : ns; }
  const char* start(const io::Now& now) {
    seen_ = true;
    begin_ = last_ = now;
    still_ = 0;
    return nullptr;
  }

  bool seen_ = false;
  io::Now begin_{};
  io::Now last_{};
  std::uint32_t still_ = 0;
};

}  // namespace reel::node
