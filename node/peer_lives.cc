#include "node/peer_lives.h"

namespace reel::node {

PeerLives::Heard PeerLives::hear(NodeId peer, Incarnation life) {
  const auto [at, first] = latest_.try_emplace(peer, life);
  if (first) return Heard::first;
  if (life == at->second) return Heard::known;
  if (life < at->second) return Heard::over;
  at->second = life;
  return Heard::later;
}

}  // namespace reel::node
