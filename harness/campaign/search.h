// Which run comes next. Seeds in their order, or by novelty: what found new situations lately is tried again in other worlds.
// Priorities and sites are seeds in their order, too: what is other there are the runs (sim/priorities.h, sim/fault.h).
//
// Novelty (after coverage-guided fuzzing, with situations in the place of branches): a third of the runs are new seeds; the
// others take the cluster, the workload and the knobs of an old seed, whose last run met the most situations that no run had
// met before, and spin its world anew (Cuts::respin). What a shape finds falls with each run of it, so no shape stays for ever.
// What comes next depends on the order in which runs end; each run is repeatable all the same, from its seed and its respin.
// Each shard searches by itself, among its own seeds.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

namespace reel::harness {

enum class Strategy : std::uint8_t { uniform, novelty, priorities, sites };
[[nodiscard]] const char* name_of(Strategy strategy);
[[nodiscard]] std::optional<Strategy> strategy_by_name(std::string_view name);

class NoveltySearch {
 public:
  // After so many runs were begun: the seed and the respin of an old shape; nullopt: it is time for a new seed.
  [[nodiscard]] std::optional<std::pair<std::uint64_t, std::uint64_t>> next(std::uint64_t runs);
  // This run met so many situations that were new. All that a search knows follows from these calls, so one that is told the runs of
  // another goes on as that would have.
  void learn(std::uint64_t seed, std::uint64_t respin, std::uint64_t fresh);

 private:
  struct LastRun {
    std::uint64_t fresh = 0;
    std::uint64_t number = 0;  // of two that found as much, the later one is better
    std::uint64_t seed = 0;
    std::uint64_t respin = 0;
    auto operator<=>(const LastRun&) const = default;
  };
  void forget(std::uint64_t seed);

  std::set<LastRun> promising_;  // of shapes, if it found something; those that are under way are not in it
  std::map<std::uint64_t, LastRun> by_seed_;  // the same
  std::uint64_t learned_ = 0;
};

}  // namespace reel::harness
