// Moments of the protocol that fault programs may wait for (sim::FaultProgram::moment): the short times in which something is
// promised and not yet kept. Faults that come by the clock seldom hit them.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "node/node.h"

namespace reel::harness {

// Values are part of plans in old traces: append, never renumber.
enum class Awaited : std::uint32_t {
  campaign = 1,        // a node became a candidate
  vote_unsynced,       // term or vote changed, and its sync has not even begun
  append_unsynced,     // a follower took entries that are not durable
  leader_uncommitted,  // a new leader has committed nothing of its own term
  truncation,          // entries leave a log
  rebalance,           // the cluster's partition applies something: members come and go, shares move
  transfer,            // leadership is on its way to another node
  recovering,          // a node has read its disk, and serves nothing yet
  restoring,           // entries of a backup have come to a node
};
inline constexpr std::uint32_t kMoments = 9;

[[nodiscard]] constexpr std::uint32_t number_of(Awaited moment) { return static_cast<std::uint32_t>(moment); }
[[nodiscard]] std::string_view name_of(Awaited moment);
// What a note of this node tells; called with the node as it is after the step.
[[nodiscard]] std::optional<Awaited> moment_of(const node::Node& node, const node::Note& note);
[[nodiscard]] std::optional<Awaited> moment_of(const node::Event& event);
// How many of each a plan may let pass (sim::PlanOptions): about as many as a run has. Without `restoring`, which few runs have.
[[nodiscard]] std::vector<std::uint32_t> moment_skips_max();

}  // namespace reel::harness
