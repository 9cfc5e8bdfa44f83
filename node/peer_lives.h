// The lives of nodes, and what this node has heard of those of the others: who comes back with an old copy of its disk, or with a
// device that lost what it had confirmed, has forgotten votes and acknowledgements that others count on.
//
// A life's number says in its upper bits when the directory was made, and counts boots below: a directory that was made anew is
// later than all lives of the one before, and answers for none of them.
//
// The latest life of each peer is kept on disk beside this node's own promises (journal/tables.h), so a restart does not forget
// it. It is told to whoever connects, so that those hear of it too who have nothing else to say to each other. An image of the life
// before the last one boots with the number of the last one, and is found out by what that acknowledged to a leader
// (group_lives.cc), or not at all.
#pragma once

#include <map>

#include "node/types.h"

namespace reel::node {

inline constexpr unsigned kBootBits = 20;

// Of a directory that is made then; the first boot raises it by one.
[[nodiscard]] constexpr Incarnation life_that_formats(std::uint64_t unix_seconds) {
  return Incarnation(unix_seconds << kBootBits);
}
[[nodiscard]] constexpr bool same_directory(Incarnation a, Incarnation b) {
  return a.value >> kBootBits == b.value >> kBootBits;
}

class PeerLives {
 public:
  enum class Heard : std::uint8_t {
    known,  // the latest one
    first,  // of this peer
    later,  // it has come back since
    over,   // a late message, or an old copy of its disk: what it promises counts nothing
  };
  Heard hear(NodeId peer, Incarnation life);
  // Zero: none was heard of.
  Incarnation latest(NodeId peer) const {
    const auto at = latest_.find(peer);
    return at == latest_.end() ? Incarnation() : at->second;
  }

 private:
  std::map<NodeId, Incarnation> latest_;  // of peers, which the network has let in
};

}  // namespace reel::node
