#include "sim/ledger.h"

#include <algorithm>
#include <iterator>

#include "io/ports/assert.h"

namespace reel::sim {

void Ledger::describe(std::uint64_t group, std::uint32_t half, std::vector<io::NodeId> voters) {
  REEL_CHECK(!voters.empty());
  forget(group, half);
  halves_.push_back({group, half, std::move(voters)});
}

void Ledger::forget(std::uint64_t group, std::uint32_t half) {
  std::erase_if(halves_, [&](const Half& known) { return known.group == group && known.half == half; });
}

bool Ledger::allows(const Booking& booking) const {
  // The other classes take nothing that was acknowledged, so no number of them can strand a healed core.
  const bool forgets = booking.loss == LossClass::amnesia;
  if (forgets && may_forget_ && !may_forget_(booking.node)) return false;
  const bool strands =
      (booking.loss == LossClass::damage || booking.loss == LossClass::much_content || forgets) &&
      (!quorums_remain_without(booking.node) || !contents_remain_without(booking.node));
  return !strands || mode_ != LedgerMode::bounded;
}

bool Ledger::grant(const Booking& booking) {
  if (!allows(booking)) return false;
  if (!booked(booking.node, booking.loss)) bookings_.push_back(booking);
  return true;
}

bool Ledger::grant_content(const Booking& booking, const DiskItem& item, std::span<const io::NodeId> nodes) {
  REEL_CHECK(booking.loss == LossClass::content && item.same != 0);
  contents_.push_back({item.same, item.from, item.to, booking.node, {nodes.begin(), nodes.end()}});
  if (mode_ == LedgerMode::bounded && !is_held(contents_.back(), io::NodeId())) {
    contents_.pop_back();
    return false;
  }
  if (!booked(booking.node, booking.loss)) bookings_.push_back(booking);
  return true;
}

// Whole, on a node that is there: what was damaged once may have come back, or not.
bool Ledger::is_held(const Content& wanted, io::NodeId except) const {
  return std::any_of(wanted.nodes.begin(), wanted.nodes.end(), [&](io::NodeId node) {
    const bool damaged = std::any_of(contents_.begin(), contents_.end(), [&](const Content& content) {
      const bool apart = content.to != 0 && (content.to <= wanted.from || wanted.to <= content.from);
      return content.same == wanted.same && content.node == node && !apart;
    });
    return node != except && !damaged && !lost(node) && holds(node, wanted);
  });
}

// Its items together, without a gap.
bool Ledger::holds(io::NodeId node, const Content& wanted) const {
  std::vector<DiskItem> items = items_of(node);
  std::erase_if(items, [&](const DiskItem& item) {
    return item.same != wanted.same || item.exposure != Exposure::detectable;
  });
  std::sort(items.begin(), items.end(), [](const DiskItem& a, const DiskItem& b) { return a.from < b.from; });
  std::uint64_t reached = wanted.from;
  for (const DiskItem& item : items) {
    if (item.from <= reached) reached = std::max(reached, item.to);
  }
  return !items.empty() && reached >= wanted.to;
}

bool Ledger::contents_remain_without(io::NodeId node) const {
  return std::all_of(contents_.begin(), contents_.end(),
                     [&](const Content& content) { return is_held(content, node); });
}

void Ledger::settle(io::NodeId node, LossClass loss) {
  std::erase_if(bookings_,
                [&](const Booking& booking) { return booking.node == node && booking.loss == loss; });
}

bool Ledger::booked(io::NodeId node, LossClass loss) const {
  return std::any_of(bookings_.begin(), bookings_.end(),
                     [&](const Booking& booking) { return booking.node == node && booking.loss == loss; });
}

bool Ledger::quorums_remain_without(io::NodeId node) const {
  return std::all_of(halves_.begin(), halves_.end(), [&](const Half& half) {
    const auto whole = std::count_if(half.voters.begin(), half.voters.end(),
                                     [&](io::NodeId voter) { return voter != node && !lost(voter); });
    return static_cast<std::size_t>(whole) > half.voters.size() / 2;
  });
}

bool Ledger::holds_quorums(std::span<const io::NodeId> core) const {
  return std::all_of(halves_.begin(), halves_.end(), [&](const Half& half) {
    const auto members = std::count_if(half.voters.begin(), half.voters.end(), [&](io::NodeId voter) {
      return std::find(core.begin(), core.end(), voter) != core.end();
    });
    return static_cast<std::size_t>(members) > half.voters.size() / 2;
  });
}

std::vector<io::NodeId> Ledger::pick_core(Decisions& decisions, std::span<const io::NodeId> nodes,
                                          std::uint64_t counter) const {
  std::vector<io::NodeId> left;
  std::copy_if(nodes.begin(), nodes.end(), std::back_inserter(left),
               [this](io::NodeId node) { return !lost(node); });
  if (!holds_quorums(left)) left.assign(nodes.begin(), nodes.end());
  std::vector<io::NodeId> core;
  // Nodes join in a random order until every half has its quorum, then each further one with even odds.
  for (std::uint32_t round = 0; !left.empty(); ++round) {
    const bool enough = holds_quorums(core);
    const std::uint64_t index = decisions.below({Choice::core, 0, round, counter}, left.size());
    const io::NodeId joining = left[index];
    left.erase(left.begin() + static_cast<std::ptrdiff_t>(index));
    if (!enough || decisions.permille({Choice::core, 1, round, counter}, 500)) core.push_back(joining);
  }
  REEL_CHECK(holds_quorums(core) && "the nodes hold no quorum of a described group");
  std::sort(core.begin(), core.end());
  return core;
}

}  // namespace reel::sim
