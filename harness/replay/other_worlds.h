// A candidate of a shrinker that passes may only have missed its moment, so it is tried again in other worlds. A *far* one has the
// same cluster and plan, and every choice drawn anew (Cuts::respin): it finds a common failure wherever that has moved. A *near* one has
// the same choices, and fault programs that come a little earlier or later: it keeps the story of a rare failure, which no far world
// tells again. Neither costs a decision. Far ones move more, so most are far once one of them has failed.
#pragma once

#include <cstdint>

#include "harness/replay/trial.h"

namespace reel::harness {

class OtherWorlds {
 public:
  // The candidate, which has a plan, in a world that none was given before. Depends on nothing but the calls so far.
  [[nodiscard]] Trial next(Trial candidate);
  // What became of `tried`, which next() made of `candidate`.
  void learn(const Trial& candidate, const Trial& tried, bool failed);
  // Far worlds have had their chance, and none has failed.
  [[nodiscard]] bool is_rare() const;

 private:
  std::uint64_t far_in_vain_ = 0;
  bool far_failed_ = false;
  std::uint64_t made_ = 0;
};

// A change of the code moves moments, too: a counterexample that passes need not be mended. This is the trial itself, or the first of
// so many other worlds, that fails with this signature (as of first_with); nullopt if none does. `progress` hears how many were run.
[[nodiscard]] std::optional<Trial> first_failing_world(const Trial& trial, const std::string& signature,
                                                       std::uint64_t worlds, const TrialLimits& limits,
                                                       const std::function<void(std::uint64_t)>& progress);

}  // namespace reel::harness
