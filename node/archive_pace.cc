#include "node/archive_pace.h"

#include <algorithm>

#include "io/ports/assert.h"

namespace reel::node {
namespace {

// After the last record: whoever appends one after the other is not gone in between.
constexpr io::Duration kQuietAfter = io::milliseconds(100);
// Of time in which nobody asked, as when a segment is sealed there: without it the rate would only hold between such pauses.
constexpr io::Duration kMadeGoodMax = io::milliseconds(100);
constexpr std::uint64_t kPaceMax = std::uint64_t{1} << 40;  // bytes a second
constexpr io::Duration kMomentMax = io::seconds(10);

}  // namespace

ArchivePace::ArchivePace(const ArchivePaceOptions& options, io::Duration moment) : options_(options) {
  REEL_ASSERT(options.bytes_per_second > 0 && options.answer_bytes > 0 && moment.ns > 0);
  options_.bytes_per_second = std::min(options.bytes_per_second, kPaceMax);
  const auto moment_ms = static_cast<std::uint64_t>(std::min(moment, kMomentMax).ns / 1'000'000);
  slice_ = std::clamp<std::uint64_t>(options_.bytes_per_second * moment_ms / 1000, 1, options.answer_bytes);
  usual_ = slice_;
}

io::Duration ArchivePace::span_of(std::uint64_t bytes) const {
  constexpr std::uint64_t kSecond = 1'000'000'000;
  REEL_ASSERT(bytes < UINT64_MAX / kSecond);
  return io::nanoseconds(static_cast<std::int64_t>(bytes * kSecond / options_.bytes_per_second));
}

void ArchivePace::look(io::Instant now, Lsn last) {
  if (last == last_) return;
  last_ = last;
  if (!is_busy(now)) next_turn_ = now;
  busy_until_ = now + kQuietAfter;
}

ArchivePace::Turn ArchivePace::turn(io::Instant now) {
  if (!is_busy(now)) return {now};
  const io::Instant due = std::max(now - kMadeGoodMax, next_turn_);
  next_turn_ = due + span_of(usual_);
  return {std::max(now, due), usual_};
}

void ArchivePace::brought(const Turn& turn, std::uint64_t bytes) {
  next_turn_ = next_turn_ + (span_of(bytes) - span_of(turn.bytes));
  if (bytes > 0) usual_ = std::min(bytes, slice_);
}

}  // namespace reel::node
