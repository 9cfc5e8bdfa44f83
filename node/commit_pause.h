// CommitPause: how long a leader commits nothing because somebody asked (PauseCommitsCall), and how soon that may happen again. A
// backup wants the high-water marks of all partitions at one moment, and under load that moment has to be made.
//
// Whoever appends waits for it. So the node is the one that bounds it: a pause is no longer than kLongest, nor than a quarter of an
// election timeout, and from its beginning until the next one ten times as long passes. Whatever anybody asks, a partition commits for
// nine tenths of the time. One that is under way is never made longer.
#pragma once

#include <algorithm>
#include <expected>

#include "io/ports/time.h"

namespace reel::node {

class CommitPause {
 public:
  static constexpr io::Duration kLongest = io::milliseconds(100);
  static constexpr std::int64_t kOfTime = 10;  // one part in so many

  explicit CommitPause(io::Duration election_timeout) : longest_(std::min(kLongest, election_timeout / 4)) {}

  // Begins one of this length, or of the longest that there is. What is left of it, or of the one that is under way; as an error:
  // after which time the next one may begin.
  std::expected<io::Duration, io::Duration> begin(io::Instant now, io::Duration wanted);
  // When ends() has to be asked; kNever: none is under way.
  io::Instant end() const { return end_; }
  // True once for each, when its time has come.
  bool ends(io::Instant now) {
    if (end_ > now) return false;
    end_ = io::kNever;
    return true;
  }

 private:
  io::Duration longest_;
  io::Instant end_ = io::kNever;
  io::Instant next_{};
};

}  // namespace reel::node
