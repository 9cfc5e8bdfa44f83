// The time of day that a node goes by: its own wall clock's, as far as a majority of the voters' clocks bear it out.
//
// What is done by that time cannot be undone. Commit times never fall, so one that is a year ahead stays in the log, ends every session
// and stops the log's time for that year; and an age limit drops all history at once. One that is a year behind makes new transactions
// look old. So each message says what its sender's wall clock shows, and nobody believes its own alone (the idea is TigerBeetle's).
//
// - The *agreed time* is the latest that a majority of the clocks have reached; with an odd number, all heard, their median. A peer's
//   clock is taken to go on from its last reading as this node's monotonic one does.
// - time() is the own clock's, but no further than kTolerance from the agreed time.
// - So no minority of wrong clocks makes it late by more than that; nor early, once a majority of right ones has been heard, by more
//   than their last messages were under way.
// - Who has not heard a majority, and so leads nothing, knows no bound below its own clock. A peer whose release tells no time counts as
//   agreeing with this node.
//
// Cost: time() is O(1); hear() O(peers), and sorts them when a reading is news.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "io/ports/time.h"
#include "node/message.h"

namespace reel::node {

class QuorumClock {
 public:
  // More than readings are late as a rule, and little beside the hours after which sessions end or history goes.
  static constexpr io::Duration kTolerance = io::seconds(10);

  // What this node tells its peers: PeerMessage::wall.
  static io::WallTime reading_of(const io::Now& now) {
    return {std::clamp<std::int64_t>(now.wall.ns, 1, kWallMax.ns)};
  }

  // `peer` is one of so many `voters`, and `told` its PeerMessage::wall.
  void hear(NodeId peer, io::WallTime told, io::Instant at, std::size_t voters);

  io::WallTime time(const io::Now& now) const {
    return {now.monotonic.ns + std::clamp(reading_of(now).ns - now.monotonic.ns, earliest_, latest_)};
  }
  // Of the own clock against the agreed time, negative if it is behind; 0 within kTolerance.
  io::Duration ahead(const io::Now& now) const;

 private:
  // Clocks are kept as their distance from this node's monotonic one, in ns.
  struct Peer {
    NodeId id;
    std::optional<std::int64_t> clock;  // none: it tells no time
  };
  void reckon_bounds(std::size_t voters);

  std::vector<Peer> peers_;
  std::int64_t earliest_ = INT64_MIN;
  std::int64_t latest_ = INT64_MAX;
};

}  // namespace reel::node
