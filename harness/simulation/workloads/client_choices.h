// What one simulated client chooses, one choice after the other. They are counted through all its lives, so that no life repeats
// another; and the shrinker cuts stretches out of that count (shrink.cc).
#pragma once

#include <cstdint>

#include "io/ports/time.h"
#include "node/types.h"
#include "sim/decisions.h"

namespace reel::harness {

// Each function is that of sim::Decisions, which says what is neutral.
class ClientChoices {
 public:
  // `place` tells the kind of client from others, and is part of old traces. `count` outlives the client's crashes.
  ClientChoices(sim::Decisions& decisions, std::uint32_t place, NodeId client, std::uint64_t& count)
      : decisions_(decisions),
        place_(place),
        client_(static_cast<std::uint32_t>(client.value)),
        count_(count) {}

  std::uint64_t below(std::uint64_t bound, std::uint64_t neutral = 0) {
    return decisions_.below(next(), bound, neutral);
  }
  bool one_in(std::uint64_t count) { return decisions_.one_in(next(), count); }
  std::uint64_t bits() { return decisions_.bits(next()); }
  io::Duration pause(io::Duration mean) {
    return {static_cast<std::int64_t>(decisions_.pause(next(), static_cast<std::uint64_t>(mean.ns)))};
  }

 private:
  sim::ChoiceKey next() { return {sim::Choice::workload, place_, client_, ++count_}; }

  sim::Decisions& decisions_;
  std::uint32_t place_;
  std::uint32_t client_;
  std::uint64_t& count_;
};

}  // namespace reel::harness
