#include "model/explorer/dead_ends.h"

#include <algorithm>
#include <bit>

#include "model/explorer/liveness.h"
#include "model/explorer/obligation.h"
#include "node/raft/quorum.h"

namespace reel::explorer {

std::uint64_t DeadEnds::key_of(const std::array<ReplicaNumber, kNodesMax>& nodes, std::uint32_t history,
                               NodeSet healed) const {
  std::uint64_t least = UINT64_MAX;
  for (std::size_t permutation = 0; permutation < permutations_; ++permutation) {
    std::uint64_t total = histories_.digests(history)[permutation];
    for (std::uint32_t node = 0; node < bounds_.nodes; ++node) {
      if (healed[node]) total += steps_.digests(nodes[node])[permutation];
    }
    least = std::min(least, total);
  }
  return mixed(least);
}

std::optional<DeadEnd> DeadEnds::find(const std::array<ReplicaNumber, kNodesMax>& nodes,
                                      std::uint32_t history) {
  std::array<const Replica*, kNodesMax> places{};
  for (std::uint32_t node = 0; node < bounds_.nodes; ++node) places[node] = &steps_.replica(nodes[node]);
  const auto replicas = std::span(places).first(bounds_.nodes);
  for (std::uint32_t bits = (1u << bounds_.nodes) - 1; bits > 0; --bits) {
    const NodeSet healed(bits);
    if (bounds_.all_vote() && healed.count() != bounds_.nodes &&
        healed.count() != raft::majority(bounds_.nodes))
      continue;
    if (!tried_.insert(key_of(nodes, history, healed)) ||
        !are_a_quorum(bounds_, replicas, healed, histories_.at(history)))
      continue;
    ++healings_;
    auto wrong = judge_liveness(bounds_, replicas, healed, histories_.at(history));
    const NodeId first(static_cast<std::uint64_t>(std::countr_zero(bits)) + 1);
    if (wrong) return DeadEnd{*std::move(wrong), {ActKind::heal, first, {}, {}, 0, healed}};
  }
  return std::nullopt;
}

}  // namespace reel::explorer
