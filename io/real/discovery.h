// What a client knows of a cluster when it has asked some addresses (RpcRemote::discover). One that answers is enough: each node tells
// where the others live, also those that are down, or have not been started with this token yet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <string>
#include <vector>

#include "io/real/rpc_remote.h"

namespace reel::real {

struct Discovered {
  io::ClusterId cluster;
  std::vector<Member> nodes;  // each once
  // Those that have answered stand first, in the order of their addresses. At least one has.
  std::size_t answered = 0;
};

struct NotDiscovered {
  // Only silence may pass by itself.
  enum class Cause : std::uint8_t { silence, unauthorized, incompatible, two_clusters };
  Cause cause{};
  std::string text;  // without advice: that names the caller's own options
};

// `found` is not empty. Afterwards `remote` can call all of the nodes.
[[nodiscard]] std::expected<Discovered, NotDiscovered> learn_cluster(RpcRemote& remote,
                                                                     const std::vector<Found>& found);

}  // namespace reel::real
