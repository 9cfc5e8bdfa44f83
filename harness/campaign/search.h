// Which run comes next. Seeds in their order, or by novelty: a shape that reaches what few others do is tried again in other worlds.
// Priorities and sites are seeds in their order, too: what is other there are the runs (sim/priorities.h, sim/fault.h).
//
// A shape is the cluster, the workload and the knobs of a seed; its world can be spun anew (Cuts::respin). Each coverage mark is one
// point of credit, shared among all runs that have reached it; and some more points are shared among those that first met a situation.
// A shape's worth is the credit of its runs for their work. So a rare mark is worth much and a long run little, as in the power
// schedules of fuzzers (Böhme et al., "Coverage-based Greybox Fuzzing as Markov Chain", 2016); and a shape loses worth with each run,
// whether that reaches its marks again or not. Every other run is of the best shape, if that stands out; all others are new seeds.
// sim/README.md has what was measured.
//
// What comes next depends on the order in which runs end; each run is repeatable all the same, from its seed and its respin.
// Each shard searches by itself, among its own seeds.
//
// Memory: the marks of 2 kShapesKept shapes. Cost: next() looks at all of these, and so does one learn() in kShapesKept.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "harness/campaign/run_record.h"

namespace reel::harness {

enum class Strategy : std::uint8_t { uniform, novelty, priorities, sites };
[[nodiscard]] const char* name_of(Strategy strategy);
[[nodiscard]] std::optional<Strategy> strategy_by_name(std::string_view name);

class NoveltySearch {
 public:
  static constexpr std::size_t kShapesKept = 256;

  // After so many runs were begun: the seed and the respin of an old shape, of which no run is under way; nullopt: it is time for a
  // new seed.
  [[nodiscard]] std::optional<std::pair<std::uint64_t, std::uint64_t>> next(std::uint64_t runs);
  // `fresh`: of its situations, so many were new. All that a search knows follows from these calls, so one that is told the runs of
  // another goes on as that would have.
  void learn(const RunRecord& run, std::uint64_t fresh);
  [[nodiscard]] std::size_t shapes() const { return shapes_.size(); }

 private:
  // Of some runs, together.
  struct Tally {
    std::map<std::size_t, std::uint64_t> reached;  // by a mark's number: how many of them did
    std::uint64_t fresh = 0;
    double work = 0;  // in events
  };
  struct Shape {
    Tally runs;
    std::uint64_t respin = 0;  // of the last one
    bool is_under_way = false;
  };
  double worth(const Tally& runs) const;
  void forget_the_poorest();

  std::map<std::string, std::size_t, std::less<>> numbers_;  // of marks
  Tally all_;
  std::map<std::uint64_t, Shape> shapes_;  // by seed
};

}  // namespace reel::harness
