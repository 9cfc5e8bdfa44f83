#include "harness/simulation/forgetting.h"

#include <algorithm>

namespace reel::harness {
namespace {

bool holds(const raft::Core& core, EntryId entry) {
  if (core.condition() == raft::Condition::forgetful) return false;  // it remembers no votes
  if (!core.faults().empty() || core.durable_index() < entry.index) return false;
  const auto held = core.at(entry.index);
  return entry.index <= core.base().index || (held && held->id() == entry);
}

}  // namespace

bool may_forget(const node::Node& node, std::span<const node::Node* const> others) {
  const auto serves = [](const node::Node* other) { return other != nullptr && other->ready(); };
  const std::size_t voters = others.size() + 1;
  if (others.size() <= voters / 2) return false;
  if (!node.ready() || !std::all_of(others.begin(), others.end(), serves)) return false;
  for (std::uint32_t id = 1; const node::Group* group = node.group(GroupId(id)); ++id) {
    const EntryId last = group->core().last_id();
    if (last.term != group->core().term()) return false;
    const bool all_hold = std::all_of(others.begin(), others.end(), [&](const node::Node* other) {
      const node::Group* there = other->group(GroupId(id));
      return there != nullptr && holds(there->core(), last);
    });
    if (!all_hold) return false;
  }
  return true;
}

}  // namespace reel::harness
