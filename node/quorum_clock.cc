#include "node/quorum_clock.h"

#include <cstdlib>
#include <functional>

#include "io/ports/assert.h"
#include "node/raft/quorum.h"

namespace reel::node {
namespace {

// Readings that differ by less are the same clock, over a network.
constexpr io::Duration kJitter = io::milliseconds(100);

}  // namespace

void QuorumClock::hear(NodeId peer, io::WallTime told, io::Instant at, std::size_t voters) {
  REEL_ASSERT(told.ns >= 0 && told.ns <= kWallMax.ns);
  std::optional<std::int64_t> clock;
  if (told.ns != 0) clock = told.ns - at.ns;
  const auto known = std::ranges::find(peers_, peer, &Peer::id);
  if (known == peers_.end()) {
    peers_.push_back({peer, clock});
  } else {
    if (clock && known->clock ? std::abs(*clock - *known->clock) < kJitter.ns : clock == known->clock) return;
    known->clock = clock;
  }
  reckon_bounds(voters);
}

// With this node's own among them, the agreed time lies between two neighbours of the peers' clocks.
void QuorumClock::reckon_bounds(std::size_t voters) {
  std::vector<std::int64_t> clocks;
  for (const Peer& peer : peers_) {
    if (peer.clock) clocks.push_back(*peer.clock);
  }
  std::ranges::sort(clocks, std::greater());
  const std::size_t agreeing = 1 + peers_.size() - clocks.size();
  earliest_ = INT64_MIN;
  latest_ = INT64_MAX;
  if (agreeing < raft::majority(voters) && raft::majority(voters) <= 1 + peers_.size())
    latest_ = clocks[raft::majority(voters) - agreeing - 1] + kTolerance.ns;
  if (raft::majority(voters) <= clocks.size()) earliest_ = clocks[raft::majority(voters) - 1] - kTolerance.ns;
  REEL_ASSERT(earliest_ < latest_);
}

io::Duration QuorumClock::ahead(const io::Now& now) const {
  const std::int64_t beyond = reading_of(now).ns - time(now).ns;
  if (beyond == 0) return {};
  return {beyond + (beyond > 0 ? kTolerance.ns : -kTolerance.ns)};
}

}  // namespace reel::node
