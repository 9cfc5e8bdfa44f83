// What a node may do without a message, and what that uses of the bounds. Both searches ask here.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "model/explorer/steps.h"

namespace reel::explorer {

enum class Budget : std::uint8_t {
  crashes,
  duplicates,
  proposals,
  heartbeats,
  reads,
  pre_campaigns,
  step_downs,
  rots,
  torn,
  snapshots,
  wipes,
  power_losses,
  changes,
  transfers,
  resets,
  stalls
};
inline constexpr std::size_t kBudgets = static_cast<std::size_t>(Budget::stalls) + 1;

// So much of each budget.
struct Used {
  std::array<std::uint8_t, kBudgets> counts{};

  std::uint8_t of(Budget budget) const { return counts[static_cast<std::size_t>(budget)]; }
  void spend(Budget budget) { ++counts[static_cast<std::size_t>(budget)]; }
  [[nodiscard]] Used and_one_of(Budget budget) const {
    Used more = *this;
    more.spend(budget);
    return more;
  }
};

struct OwnMove {
  MoveCode code = 0;
  Used used;  // after it
};

class OwnMoves {
 public:
  // `lazy_contact`: the contact timer's firing is no move of its own (explorer.h).
  OwnMoves(const Bounds& bounds, bool lazy_contact);

  bool has(const Used& used, Budget budget) const {
    return used.of(budget) < most_[static_cast<std::size_t>(budget)];
  }
  // Valid until the next call.
  [[nodiscard]] const std::vector<OwnMove>& of(const ReplicaInfo& info, const Used& used);
  // Whatever a crash may leave of what is not synced. `used` counts the crash already.
  void add_crashes(const ReplicaInfo& info, const Used& used, std::vector<OwnMove>& moves) const;

 private:
  void add_changes(const ReplicaInfo& info, const Used& used);

  Bounds bounds_;
  bool lazy_contact_;
  std::array<std::uint32_t, kBudgets> most_{};
  std::vector<OwnMove> moves_;
};

}  // namespace reel::explorer
