// Holds the states of a search against liveness.h: all of their nodes, and every smallest majority; where not all vote, every quorum.
// States that differ only in messages, bounds or silent nodes share the verdict. 8/0.75 bytes for each healing that was tried.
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
  // The last two outlive it.
  DeadEnds(const Bounds& bounds, const Steps& steps, const Histories& histories)
      : bounds_(bounds), steps_(steps), histories_(histories) {}

  [[nodiscard]] std::optional<DeadEnd> find(const std::array<ReplicaNumber, kNodesMax>& nodes,
                                            std::uint32_t history);
  std::uint64_t healings() const { return healings_; }
  std::uint64_t bytes() const { return tried_.bytes(); }

 private:
  Bounds bounds_;
  const Steps& steps_;
  const Histories& histories_;
  Visited tried_;
  std::uint64_t healings_ = 0;
};

}  // namespace reel::explorer
