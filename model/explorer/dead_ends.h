// Holds the states of a search against liveness.h: all of their nodes, and every smallest majority; where not all vote, every quorum.
// States that differ only in messages, bounds, silent nodes or (with symmetry) in who is who share the verdict.
// 8/0.75 bytes for each healing that was tried.
#pragma once

#include <array>
#include <optional>

#include "model/explorer/playback.h"
#include "model/explorer/visited.h"
#include "model/explorer/world.h"

namespace reel::explorer {

struct DeadEnd {
  model::Violation violation;
  Act healing;  // that shows it
};

class DeadEnds {
 public:
  // Steps and histories outlive it.
  DeadEnds(const Bounds& bounds, const Steps& steps, const Histories& histories, bool symmetry)
      : bounds_(bounds),
        steps_(steps),
        histories_(histories),
        permutations_(symmetry ? steps.permutations() : 1) {}

  [[nodiscard]] std::optional<DeadEnd> find(const std::array<ReplicaNumber, kNodesMax>& nodes,
                                            std::uint32_t history);
  std::uint64_t healings() const { return healings_; }
  std::uint64_t bytes() const { return tried_.bytes(); }

 private:
  std::uint64_t key_of(const std::array<ReplicaNumber, kNodesMax>& nodes, std::uint32_t history,
                       NodeSet healed) const;

  Bounds bounds_;
  const Steps& steps_;
  const Histories& histories_;
  std::size_t permutations_;
  Visited tried_;
  std::uint64_t healings_ = 0;
};

}  // namespace reel::explorer
