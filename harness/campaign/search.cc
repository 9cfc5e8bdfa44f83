#include "harness/campaign/search.h"

namespace reel::harness {
namespace {

constexpr std::uint64_t kNewSeedOneIn = 3;
// More shapes than can be tried again are not remembered.
constexpr std::size_t kPromisingMax = 4096;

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
  if (runs % kNewSeedOneIn == 0 || promising_.empty()) return std::nullopt;
  const LastRun best = *promising_.rbegin();
  forget(best.seed);
  return std::pair{best.seed, best.respin + 1};
}

void NoveltySearch::learn(std::uint64_t seed, std::uint64_t respin, std::uint64_t fresh) {
  forget(seed);
  if (fresh == 0) return;
  promising_.insert(by_seed_[seed] = {fresh, ++learned_, seed, respin});
  if (promising_.size() > kPromisingMax) forget(promising_.begin()->seed);
}

void NoveltySearch::forget(std::uint64_t seed) {
  if (const auto last = by_seed_.extract(seed)) promising_.erase(last.mapped());
}

}  // namespace reel::harness
