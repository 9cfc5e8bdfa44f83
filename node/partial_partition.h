// Two ways in which a leader that some voter cannot reach makes room, though a majority follows it. Raft would keep it, or elect it
// again, for as long as the cut lasts. Neither knows whether that voter is cut off or dead, so both back off.
//
// Only liveness depends on them. T is the election timeout. Cost: O(1).
#pragma once

#include <algorithm>
#include <cstdint>

#include "io/ports/time.h"

namespace reel::node {

// A leader with a damaged entry, or without a state, gives up its term if nobody brings it. The silent voter may have it, and would win; but if
// its timers are slower, it is always a term too late. So the next campaign waits: T, and twice as long each time.
class CampaignBackoff {
 public:
  // Time for a voter to miss its leader, and for two campaigns, of which the first only learns the term: five timeouts of the others.
  static constexpr io::Duration pause_max(io::Duration timeout) {
    return std::max(io::seconds(6), timeout * 8);
  }

  void gave_up(io::Instant now, io::Duration timeout) {
    pause_ = std::clamp(pause_ * 2, timeout, pause_max(timeout));
    until_ = now + pause_;
  }
  [[nodiscard]] bool waits(io::Instant now) const { return now < until_; }

 private:
  io::Duration pause_{};
  io::Instant until_{INT64_MIN};
};

// Heartbeats are answered by whose disk hangs or is full, too, and by who waits for what the leader cannot give. So a leader makes room
// when its work has stood still for 8 T while a voter was silent, or its state at a damaged entry; the next time after twice as
// long, up to 1024 T.
class StallPatience {
 public:
  // Once in T.
  void look(bool has_stalled, bool misses_a_voter) {
    if (!has_stalled) looks_max_ = kLooksFirst;
    looks_ = has_stalled && misses_a_voter ? std::min(looks_ + 1, looks_max_) : 0;
  }
  [[nodiscard]] bool is_over() const { return looks_ == looks_max_; }
  void made_room() {
    looks_ = 0;
    looks_max_ = std::min(2 * looks_max_, kLooksMost);
  }

 private:
  static constexpr std::uint32_t kLooksFirst = 8;
  static constexpr std::uint32_t kLooksMost = 1024;

  std::uint32_t looks_ = 0;  // in a row
  std::uint32_t looks_max_ = kLooksFirst;
};

}  // namespace reel::node
