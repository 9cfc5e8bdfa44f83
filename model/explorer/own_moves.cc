#include "model/explorer/own_moves.h"

namespace reel::explorer {
namespace {

std::uint32_t most_of(const Bounds& bounds, Budget budget) {
  switch (budget) {
    case Budget::crashes: return bounds.crashes;
    case Budget::duplicates: return bounds.duplicates;
    case Budget::proposals: return bounds.entries;
    case Budget::heartbeats: return bounds.heartbeats;
    case Budget::reads: return bounds.reads;
    case Budget::pre_campaigns: return bounds.pre_campaigns;
    case Budget::step_downs: return bounds.step_downs;
    case Budget::rots: return bounds.rots;
    case Budget::torn: return bounds.torn;
    case Budget::snapshots: return bounds.snapshots;
    case Budget::wipes: return bounds.wipes;
    case Budget::power_losses: return bounds.power_losses;
    case Budget::changes: return bounds.changes;
    case Budget::transfers: return bounds.transfers;
    case Budget::resets: return bounds.resets;
    case Budget::stalls: return bounds.stalls;
  }
  return 0;
}

}  // namespace

OwnMoves::OwnMoves(const Bounds& bounds, bool lazy_contact) : bounds_(bounds), lazy_contact_(lazy_contact) {
  for (std::size_t budget = 0; budget < kBudgets; ++budget)
    most_[budget] = most_of(bounds, static_cast<Budget>(budget));
}

const std::vector<OwnMove>& OwnMoves::of(const ReplicaInfo& info, const Used& used) {
  moves_.clear();
  const auto free = [&](MoveKind kind) {
    if (info.may(kind)) moves_.push_back({Steps::simple(kind), used});
  };
  const auto spend = [&](MoveKind kind, Budget budget, std::uint32_t number) {
    if (has(used, budget)) moves_.push_back({Steps::simple(kind, number), used.and_one_of(budget)});
  };
  const auto bounded = [&](MoveKind kind, Budget budget, std::uint32_t number = 0) {
    if (info.may(kind)) spend(kind, budget, number);
  };
  free(MoveKind::append_durable);
  free(MoveKind::hard_state_durable);
  if (!lazy_contact_) free(MoveKind::forget_leader);
  if (bounds_.pre_campaigns == 0) free(MoveKind::campaign);
  bounded(MoveKind::campaign, Budget::pre_campaigns);
  bounded(MoveKind::heartbeat, Budget::heartbeats);
  bounded(MoveKind::lose_quorum, Budget::step_downs);
  bounded(MoveKind::propose, Budget::proposals, used.of(Budget::proposals) + 1u);
  bounded(MoveKind::read, Budget::reads, used.of(Budget::reads) + 1u);
  bounded(MoveKind::compact, Budget::snapshots);
  bounded(MoveKind::wipe, Budget::wipes);
  bounded(MoveKind::stall, Budget::stalls);
  for (std::uint32_t index = 1; index <= info.facts.length; ++index) {
    if (info.is_damaged(index)) moves_.push_back({Steps::simple(MoveKind::repair, index), used});
    if (info.may_rot(index)) spend(MoveKind::rot, Budget::rots, index);
  }
  if (info.facts.role == Role::leader) {
    for (std::uint32_t other = 0; other < bounds_.nodes; ++other) {
      if (other == info.node) continue;
      bounded(MoveKind::transfer, Budget::transfers, other + 1);
      bounded(MoveKind::reset, Budget::resets, other + 1);
    }
    if (has(used, Budget::changes)) add_changes(info, used.and_one_of(Budget::changes));
  }
  if (has(used, Budget::crashes)) add_crashes(info, used.and_one_of(Budget::crashes), moves_);
  return moves_;
}

// Legal or not, and at any time: to refuse is the core's job.
void OwnMoves::add_changes(const ReplicaInfo& info, const Used& used) {
  const Voters now = info.facts.voters;
  for (std::uint32_t voters = 1; voters < 1u << bounds_.nodes; ++voters) {
    if (voters != now.incoming) moves_.push_back({Steps::simple(MoveKind::enter_joint, voters), used});
    if (voters != now.incoming || now.outgoing != 0)
      moves_.push_back({Steps::simple(MoveKind::set_voters, voters), used});
  }
}

void OwnMoves::add_crashes(const ReplicaInfo& info, const Used& used, std::vector<OwnMove>& moves) const {
  const bool tears = has(used, Budget::torn);
  for (std::uint32_t appends = 0; appends <= info.appends; ++appends) {
    for (std::uint32_t saves = 0; saves <= info.saves; ++saves) {
      for (std::uint32_t mark = 0; mark <= (info.may_mark ? 1u : 0u); ++mark) {
        for (std::uint32_t torn = 0; torn <= (tears ? info.torn_max(appends) : 0u); ++torn)
          moves.push_back({Steps::crash(appends, saves, mark != 0, torn),
                           torn > 0 ? used.and_one_of(Budget::torn) : used});
      }
    }
  }
}

}  // namespace reel::explorer
