#include "model/explorer/bounds.h"

#include <charconv>

namespace reel::explorer {
namespace {

// visit(name, value, least, most) of each.
template <class Any, class Visit>
void for_each_bound(Any& bounds, const Visit& visit) {
  visit("nodes", bounds.nodes, 1u, kNodesMax);
  visit("terms", bounds.terms, 1u, kTermsMax);
  visit("entries", bounds.entries, 0u, kProposalsMax);
  visit("crashes", bounds.crashes, 0u, kBudgetMax);
  visit("power_losses", bounds.power_losses, 0u, kBudgetMax);
  visit("duplicates", bounds.duplicates, 0u, kBudgetMax);
  visit("in_flight", bounds.in_flight, 0u, kInFlightMax);
  visit("heartbeats", bounds.heartbeats, 0u, kBudgetMax);
  visit("step_downs", bounds.step_downs, 0u, kBudgetMax);
  visit("rots", bounds.rots, 0u, kBudgetMax);
  visit("torn", bounds.torn, 0u, kBudgetMax);
  visit("snapshots", bounds.snapshots, 0u, kBudgetMax);
  visit("wipes", bounds.wipes, 0u, kBudgetMax);
  visit("slow_disks", bounds.slow_disks, 0u, kNodesMax);
  visit("reads", bounds.reads, 0u, 2u);
  visit("pre_campaigns", bounds.pre_campaigns, 0u, kBudgetMax);
  visit("changes", bounds.changes, 0u, kProposalsMax);
  visit("spares", bounds.spares, 0u, kNodesMax - 1);
  visit("learners", bounds.learners, 0u, kNodesMax - 1);
  visit("transfers", bounds.transfers, 0u, kBudgetMax);
  visit("resets", bounds.resets, 0u, kBudgetMax);
  visit("stalls", bounds.stalls, 0u, kBudgetMax);
  visit("window", bounds.window, 0u, kLogMax);
  visit("batch", bounds.batch, 0u, kLogMax);
}

}  // namespace

std::expected<void, std::string> Bounds::check() const {
  std::expected<void, std::string> good;
  for_each_bound(*this, [&](const char* name, std::uint32_t value, std::uint32_t least, std::uint32_t most) {
    if (!good || (value >= least && value <= most)) return;
    good = std::unexpected(std::string("the bound ") + name + " is " + std::to_string(value) +
                           "; it may be " + std::to_string(least) + " to " + std::to_string(most));
  });
  if (!good) return good;
  if (spares >= nodes) return std::unexpected("somebody has to vote: there must be fewer spares than nodes");
  if (entries + changes > kProposalsMax)
    return std::unexpected("entries and changes may be " + std::to_string(kProposalsMax) + " together");
  if (learners > 0 && all_vote())
    return std::unexpected("learners need spares or changes: else all nodes vote");
  if (stalls > 0 && slow_disks == 0)
    return std::unexpected("only a slow disk stalls: slow_disks is 1 or more then");
  if (power_losses > 0 && in_flight > 0)
    return std::unexpected("a power loss is explored where messages last: in_flight is 0 then");
  return good;
}

std::map<std::string, std::string> Bounds::to_map() const {
  std::map<std::string, std::string> map;
  for_each_bound(*this, [&](const char* name, std::uint32_t value, std::uint32_t, std::uint32_t) {
    map[name] = std::to_string(value);
  });
  return map;
}

std::expected<Bounds, std::string> Bounds::from_map(const std::map<std::string, std::string>& map) {
  Bounds bounds;
  std::expected<void, std::string> good;
  for_each_bound(bounds, [&](const char* name, std::uint32_t& value, std::uint32_t, std::uint32_t) {
    const auto found = map.find(name);
    if (found == map.end()) {
      // A trace may be older than a bound that is off unless asked for.
      if (value != 0) good = std::unexpected(std::string("there is no bound ") + name);
      return;
    }
    const char* const end = found->second.data() + found->second.size();
    const auto [after, error] = std::from_chars(found->second.data(), end, value);
    if (error != std::errc() || after != end)
      good = std::unexpected(std::string("the bound ") + name + " is no number");
  });
  if (good) good = bounds.check();
  if (!good) return std::unexpected(good.error());
  return bounds;
}

}  // namespace reel::explorer
