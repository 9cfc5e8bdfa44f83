#include "model/explorer/obligation.h"

#include <algorithm>
#include <vector>

#include "node/raft/damage.h"

namespace reel::explorer {
namespace {

// In its log or behind its snapshot, whole or not.
bool has_entry(const Replica& node, EntryId entry) {
  return entry.index.value <= node.disk().size() && node.disk()[entry.index.value - 1].id() == entry;
}

// Of its log, from this index on, if it has that entry there; index 0: the first ones and all that follow.
std::vector<Voters> voters_since(const Replica& node, Index index, Code code, const Bounds& bounds) {
  std::vector<Voters> all;
  if (index == Index()) all.push_back(first_voters(bounds));
  for (const auto part : {node.covered(), node.core().log()}) {
    for (const EntryIdentity& entry : part) {
      const auto voters = voters_of(entry);
      if (voters && (!all.empty() || (entry.index == index && code_of(entry) == code)))
        all.push_back(*voters);
    }
  }
  return all;
}

NodeSet remembering(std::span<const Replica> nodes) {
  NodeSet remember;
  for (const Replica& node : nodes) remember[node.id().value - 1] = !node.has_forgotten();
  return remember;
}

// recovery.md §4.6, by what is on the disks.
bool can_rule_out(std::span<const Replica> nodes, EntryId entry, bool own_undecided, NodeSet half) {
  if (half.none()) return true;
  std::size_t without = 0, undecided = 0;
  for (const Replica& node : nodes) {
    if (node.has_forgotten() || !half[node.id().value - 1]) continue;
    if (!has_entry(node, entry)) {
      ++without;
    } else if (const raft::Fault* fault = node.core().fault_at(entry.index);
               fault != nullptr && fault->undecided) {
      ++undecided;
    }
  }
  return (own_undecided && without + undecided == half.count()) || without >= raft::blocking(half.count());
}

// Where one leads, only its members matter.
bool cannot_readmit(std::span<const Replica> nodes) {
  const NodeSet remember = remembering(nodes);
  NodeSet healed;
  for (const Replica& node : nodes) healed |= only(node.id());
  if (remember == healed) return false;
  const bool is_led = std::ranges::any_of(nodes, &Replica::leads);
  return std::ranges::any_of(nodes, [&](const Replica& node) {
    if (is_led && !node.leads()) return false;
    return std::ranges::any_of(node.core().configurations(), [&](const raft::ConfigurationAt& at) {
      const Voters voters = voters_of(at.configuration);
      const auto waits = [&](const Replica& one) {
        return one.has_forgotten() && at.configuration.is_member(one.id());
      };
      return std::ranges::any_of(nodes, waits) &&
             ((voters.all() & ~healed).any() || !voters.have_quorum_in(remember));
    });
  });
}

bool can_win(std::span<const Replica> nodes, const Replica& node) {
  NodeSet votes = remembering(nodes);
  for (const Replica& voter : nodes) {
    if (voter.core().last_id() > node.core().last_id()) votes &= ~only(voter.id());
  }
  const auto names_it = [&](const raft::ConfigurationAt& at) { return at.configuration.is_voter(node.id()); };
  return !node.has_forgotten() && std::ranges::any_of(node.core().configurations(), names_it) &&
         node.voters().have_quorum_in(votes);
}

// By what this node knows of commits, and so of the voters.
bool cannot_resolve(std::span<const Replica> nodes, const raft::Core& core) {
  return std::ranges::any_of(core.faults(), [&](const raft::Fault& fault) {
    const EntryId entry = core.at(fault.index)->id();
    const auto may_have_committed = [&](const raft::ConfigurationAt& at) {
      const Voters voters = voters_of(at.configuration);
      return !can_rule_out(nodes, entry, fault.undecided, voters.incoming) ||
             !can_rule_out(nodes, entry, fault.undecided, voters.outgoing);
    };
    return !can_bring(nodes, entry) &&
           (entry.index <= core.commit() || std::ranges::any_of(core.configurations(), may_have_committed));
  });
}

}  // namespace

bool are_a_quorum(const Bounds& bounds, std::span<const Replica* const> nodes, NodeSet healed,
                  const History& history) {
  std::size_t last = history.count;
  while (last > 0 && history.committed[last - 1] % 16 != kConfigurationNumber) --last;
  const Code code = last == 0 ? Code() : history.committed[last - 1];
  bool known = false;
  for (std::size_t node = 0; node < nodes.size(); ++node) {
    if (!healed[node]) continue;
    for (const Voters voters : voters_since(*nodes[node], Index(last), code, bounds)) {
      if (!voters.have_quorum_in(healed)) return false;
      known = true;
    }
  }
  return known;
}

bool can_bring(std::span<const Replica> nodes, EntryId entry) {
  return std::ranges::any_of(nodes, [entry](const Replica& node) {
    return has_entry(node, entry) && node.core().fault_at(entry.index) == nullptr;
  });
}

bool is_excused(std::span<const Replica> nodes) {
  if (cannot_readmit(nodes)) return true;
  // What one that can win lacks is not committed, and only has to be overwritten.
  bool some = false;
  for (const Replica& node : nodes) {
    if (!can_win(nodes, node)) continue;
    if (!cannot_resolve(nodes, node.core())) return false;
    some = true;
  }
  return some;
}

}  // namespace reel::explorer
