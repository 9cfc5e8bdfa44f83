// A node comes back with an empty directory, because the old one was damaged, swapped, lost or restored. The new one knows which
// life was the last one, and that promises were forgotten: the node brings everything from the others, and neither votes nor
// counts until it can break no promise (node/peer_lives.h).
//
// The old directory is never changed: it is moved aside, and stays until somebody removes it. The new one is made beside it first,
// so whatever ends this in between, the next call or start goes on where it was.
#pragma once

#include <cstdint>
#include <expected>
#include <string>

#include "harness/real/node_config.h"
#include "io/real/event_loop.h"
#include "node/stop.h"

namespace reel::harness {

struct Readmission {
  std::uint32_t partitions = 0;
  std::string aside;     // where the old directory is now; empty: there was nothing in it
  std::string stranger;  // whose it was, as "node 1 of cluster 7"; empty: this node's, or nobody can tell
};

// A crash may have come when the old directory was moved aside and the new one had not got its name. Call it before a node starts.
void finish_readmission(const NodeConfig& config);

// `partitions`, `after_life`: what the old directory does not say any more; 0: it does. The node must not be running. An error is
// one sentence (also: there is no other node, or the configuration names other ones than the directory does), and everything is where it was.
[[nodiscard]] std::expected<Readmission, std::string> readmit(const NodeConfig& config,
                                                              std::uint32_t partitions = 0,
                                                              std::uint64_t after_life = 0);

// Whether a node that stopped like this may do that by itself: its own directory is damaged, nothing was moved aside before,
// a second copy of everything has room, and a majority that has forgotten nothing serves without it, with a leader for every
// partition. Asks the others until that is so, for kOthersPatience at most, or until `told` says that the process is to end.
inline constexpr io::Duration kOthersPatience = io::seconds(15);
[[nodiscard]] bool may_readmit_itself(real::Loop& loop, const NodeConfig& config, node::StopCode code,
                                      const bool& told);

}  // namespace reel::harness
