#include "harness/campaign/search.h"

#include <algorithm>
#include <tuple>
#include <vector>

namespace reel::harness {
namespace {

constexpr std::uint64_t kNewSeedOneIn = 2;
// A shape is tried again if it is worth so many times as much as all runs are in the mean, which is what a new seed promises.
constexpr double kStandsOut = 1.5;
// A tenth of what the default swarm's marks are. Most new situations are those of the largest clusters, whatever the code does there.
constexpr double kCreditOfSituations = 30;
// In events. A run is counted dearer than its beginning and its end are, since a very short one has no time to go wrong.
constexpr double kWorkOfACommit = 10;
constexpr double kWorkOfARun = 15'000;

double share(std::uint64_t part, std::uint64_t whole) {
  return part == 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
}

}  // namespace

const char* name_of(Strategy strategy) {
  switch (strategy) {
    case Strategy::uniform: return "uniform";
    case Strategy::novelty: return "novelty";
    case Strategy::priorities: return "priorities";
    case Strategy::sites: return "sites";
  }
  return "?";
}

std::optional<Strategy> strategy_by_name(std::string_view name) {
  for (const Strategy strategy :
       {Strategy::uniform, Strategy::novelty, Strategy::priorities, Strategy::sites}) {
    if (name == name_of(strategy)) return strategy;
  }
  return std::nullopt;
}

std::optional<std::pair<std::uint64_t, std::uint64_t>> NoveltySearch::next(std::uint64_t runs) {
  if (runs % kNewSeedOneIn == 0 || shapes_.empty()) return std::nullopt;
  auto best = shapes_.end();
  double best_worth = kStandsOut * worth(all_);
  for (auto each = shapes_.begin(); each != shapes_.end(); ++each) {
    if (each->second.is_under_way) continue;
    const double its_worth = worth(each->second.runs);
    if (its_worth > best_worth) std::tie(best, best_worth) = std::pair(each, its_worth);
  }
  if (best == shapes_.end()) return std::nullopt;
  best->second.is_under_way = true;
  return std::pair{best->first, best->second.respin + 1};
}

void NoveltySearch::learn(const RunRecord& run, std::uint64_t fresh) {
  Shape& shape = shapes_[run.seed];
  shape.respin = run.respin;
  shape.is_under_way = false;
  for (Tally* tally : {&all_, &shape.runs}) {
    for (const std::string& mark : run.marks)
      ++tally->reached[numbers_.try_emplace(mark, numbers_.size()).first->second];
    tally->fresh += fresh;
    tally->work +=
        static_cast<double>(run.events) + kWorkOfACommit * static_cast<double>(run.commits) + kWorkOfARun;
  }
  if (shapes_.size() == 2 * kShapesKept) forget_the_poorest();
}

double NoveltySearch::worth(const Tally& runs) const {
  double credit = kCreditOfSituations * share(runs.fresh, all_.fresh);
  for (const auto& [mark, count] : runs.reached) credit += share(count, all_.reached.at(mark));
  return credit / runs.work;
}

// Also those that are under way, of which a search that goes on from a file knows nothing.
void NoveltySearch::forget_the_poorest() {
  std::vector<std::pair<double, std::uint64_t>> ranks;
  ranks.reserve(shapes_.size());
  for (const auto& [seed, shape] : shapes_) ranks.emplace_back(worth(shape.runs), seed);
  std::ranges::sort(ranks);
  for (std::size_t rank = 0; shapes_.size() > kShapesKept; ++rank) shapes_.erase(ranks[rank].second);
}

}  // namespace reel::harness
