#include "io/real/discovery.h"

#include <algorithm>

#include "io/ports/assert.h"

namespace reel::real {
namespace {

using Cause = NotDiscovered::Cause;

NotDiscovered why_nobody(const std::vector<Found>& found) {
  for (const Found& one : found) {
    if (one.unauthorized)
      return {Cause::unauthorized, "the node at " + one.address + " does not know this token"};
    if (one.incompatible)
      return {Cause::incompatible, "cannot talk to the node at " + one.address + ": " + one.error};
  }
  return {Cause::silence, "no node answers at " + found.front().address +
                              (found.size() > 1 ? " or the other addresses" : "") + " (" +
                              found.front().error + ")"};
}

}  // namespace

std::expected<Discovered, NotDiscovered> learn_cluster(RpcRemote& remote, const std::vector<Found>& found) {
  REEL_CHECK(!found.empty());
  Discovered known;
  const auto add = [&known](const Member& member) {
    const bool is_new = std::ranges::count(known.nodes, member.node, &Member::node) == 0;
    if (is_new) known.nodes.push_back(member);
    return is_new;
  };
  for (const Found& one : found) {
    if (one.node.value == 0) continue;
    if (!known.nodes.empty() && one.cluster != known.cluster) {
      const std::string both = known.nodes.front().address + " and " + one.address;
      return std::unexpected(NotDiscovered{Cause::two_clusters, both + " belong to different clusters"});
    }
    known.cluster = one.cluster;
    add({one.node, one.address});
  }
  known.answered = known.nodes.size();
  if (known.answered == 0) return std::unexpected(why_nobody(found));
  for (const Found& one : found) {
    for (const Member& member : one.members) {
      if (add(member)) remote.set_address(member.node, member.address);
    }
  }
  return known;
}

}  // namespace reel::real
