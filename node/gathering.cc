#include "node/gathering.h"

#include <algorithm>
#include <utility>

namespace reel::node {
namespace {

// Half as long as the entry took, as long again as more of them come.
constexpr std::int64_t kPart = 2;
constexpr io::Duration kMax = io::milliseconds(2);
constexpr io::Duration kPause = io::microseconds(300);

// Of those who ask at once: a client with many connections answers a batch of them at a time.
constexpr io::Duration kIdleMax = io::milliseconds(4);
constexpr io::Duration kIdlePause = io::microseconds(600);
// For each of them: nobody is heard before all answers have left, each on its connection.
constexpr io::Duration kAnswer = io::microseconds(20);

}  // namespace

void Gathering::begin(io::Instant now, io::Duration took, std::size_t queued, std::size_t answered,
                      std::vector<SessionId> idle) {
  calls_ = queued + answered;
  end_ = now + std::min(kMax, took);
  idle_end_ = now + kIdleMax;
  until_ = std::min(idle_end_, now + std::min(kMax, took / kPart) + kAnswer * std::ssize(idle));
  idle_ = std::move(idle);
  std::ranges::sort(idle_);
}

void Gathering::on_call(const SessionId& session, io::Instant now) {
  if (until_ == io::kNever) return;
  const bool was_idle = std::ranges::binary_search(idle_, session);
  const io::Instant more = was_idle ? std::min(idle_end_, now + kIdlePause) : std::min(end_, now + kPause);
  until_ = std::max(until_, more);
}

void Gathering::look(io::Instant now) {
  if (until_ <= now) until_ = io::kNever;
}

}  // namespace reel::node
