#include "node/disk_patience.h"

#include <bit>
#include <numeric>
#include <utility>

#include "io/ports/assert.h"

namespace reel::node {
namespace {

constexpr int kShortestBits = 17;                     // 131 us
constexpr io::Duration kFast{std::int64_t{1} << 24};  // 17 ms: no disk is judged by less
constexpr io::Duration kHalvedEvery = io::seconds(600);
constexpr std::uint64_t kUsualOfOne = 1000;  // one wait among so many may be longer than what is usual
constexpr std::int64_t kHeartbeatsLate = 3;

}  // namespace

DiskPatience::DiskPatience(io::Duration least, io::Duration most, io::Duration heartbeat)
    : least_(least), most_(std::max(least, most)), heartbeat_(heartbeat), patience_(least) {
  REEL_ASSERT(least.ns > 0 && heartbeat.ns > 0);
}

void DiskPatience::look(io::Instant now, Lsn durable, Lsn last) {
  REEL_ASSERT(looked_at_ <= now && durable_ <= durable && durable <= last);
  // Of a time when nobody was here to see it, no more than this counts.
  const io::Duration seen = std::min(now - looked_at_, heartbeat_ * kHeartbeatsLate);
  since_ = since_ + (now - looked_at_ - seen);
  looked_at_ = now;
  if (std::exchange(was_awaited_, unanswered_ > 0)) silence_ = silence_ + seen;
  if (now - halved_at_ >= kHalvedEvery) {
    for (std::uint32_t& count : waits_of_) count /= 2;
    halved_at_ = now;
    decide();
  }
  if (waits_ && durable == durable_) return;
  if (waits_) remember(waited());
  durable_ = durable;
  waits_ = last > durable;
  since_ = now;
  overtaken_at_ = io::kNever;
}

void DiskPatience::answered() {
  REEL_ASSERT(unanswered_ > 0);
  --unanswered_;
  was_awaited_ = false;
  silence_ = {};
}

void DiskPatience::remember(io::Duration wait) {
  if (wait >= most_) return;
  const auto units = static_cast<std::uint64_t>(wait.ns) >> kShortestBits;
  std::uint32_t& count = waits_of_[std::min<std::size_t>(std::bit_width(units), kLengths - 1)];
  if (count < UINT32_MAX) ++count;
  decide();
}

std::uint64_t DiskPatience::count() const {
  return std::accumulate(waits_of_.begin(), waits_of_.end(), std::uint64_t{0});
}

io::Duration DiskPatience::longest_but(std::uint64_t exceptions) const {
  std::size_t length = kLengths - 1;
  for (std::uint64_t longer = waits_of_[length]; length > 0 && longer <= exceptions;)
    longer += waits_of_[--length];
  return io::Duration{std::int64_t{1} << (kShortestBits + length)};
}

void DiskPatience::decide() {
  const io::Duration usual = std::max(longest_but(1 + count() / kUsualOfOne), kFast);
  patience_ = std::clamp(usual * 2, least_, most_);
}

DiskWaits DiskPatience::waits() const {
  const std::uint64_t all = count();
  if (all == 0) return {};
  return {longest_but(all / 2), longest_but(all / kUsualOfOne)};
}

}  // namespace reel::node
