#include "model/explorer/judge.h"

#include <algorithm>

namespace reel::explorer {
namespace {

using Finding = std::optional<model::Violation>;
using Nodes = std::span<const Facts* const>;

bool holds(const Facts& node, std::size_t index, Code code) {
  return index < node.length && node.log[index] == code;
}

std::uint64_t named(std::size_t node) { return node + 1; }

// From the highest entry on which they agree downward everything must be equal.
Finding match_logs(Nodes nodes, std::size_t one, std::size_t other) {
  const Facts& a = *nodes[one];
  const Facts& b = *nodes[other];
  bool met = false;
  for (std::size_t at = std::min(a.length, b.length); at-- > 0;) {
    if (a.log[at] == b.log[at]) {
      met = true;
    } else if (met || a.log[at] / 16 == b.log[at] / 16) {
      return model::violation("log-matching", "nodes ", named(one), " and ", named(other),
                              " agree on an entry and differ at or before it, at index ", at + 1);
    }
  }
  return {};
}

Finding elect(History& history, Nodes nodes, std::size_t node) {
  const Facts& leader = *nodes[node];
  std::uint8_t& known = history.leader[leader.term];
  if (known != 0) {
    return model::violation("election-safety", "nodes ", std::uint64_t{known}, " and ", named(node),
                            " both became leader of term ", std::uint64_t{leader.term});
  }
  known = static_cast<std::uint8_t>(named(node));
  for (std::size_t i = 0; i < history.count; ++i) {
    if (history.committed_in[i] >= leader.term || holds(leader, i, history.committed[i])) continue;
    return model::violation("leader-completeness", "node ", named(node), " leads term ",
                            std::uint64_t{leader.term}, " without entry ", i + 1,
                            ", which was committed in term ", std::uint64_t{history.committed_in[i]});
  }
  return {};
}

// A later leader must hold it already: Leader Completeness from the other side.
Finding later_leaders_hold(const History& history, Nodes nodes, std::size_t index, std::uint8_t term) {
  for (std::size_t other = 0; other < nodes.size(); ++other) {
    const Facts& node = *nodes[other];
    if (node.role != Role::leader || node.term <= term || holds(node, index, history.committed[index]))
      continue;
    return model::violation("leader-completeness", "entry ", index + 1, " was committed in term ",
                            std::uint64_t{term}, ", and node ", named(other), " leads term ",
                            std::uint64_t{node.term}, " without it");
  }
  return {};
}

Finding commit(History& history, Nodes nodes, std::size_t node, std::uint8_t before) {
  const Facts& mover = *nodes[node];
  if (mover.commit > mover.length)
    return model::violation("core", "node ", named(node), " committed more than its log holds");
  // Who commits its own removal steps down in the same move.
  const bool led = mover.role == Role::leader || (!mover.voters.all()[node] && mover.term <= kTermsMax &&
                                                  history.leader[mover.term] == named(node));
  for (std::size_t i = before; i < mover.commit; ++i) {
    if (i < history.count) {
      if (mover.log[i] == history.committed[i]) continue;
      return model::violation("state-machine-safety", "node ", named(node),
                              " committed another entry at index ", i + 1, " than others before");
    }
    if (!led)
      return model::violation("commit-own-term", "node ", named(node), " heard of the commit of entry ",
                              i + 1, ", and no leader committed it");
    history.committed[i] = mover.log[i];
    history.committed_in[i] = mover.term;
    history.committed_by[i] = mover.voters;
    history.count = static_cast<std::uint8_t>(i + 1);
    if (auto wrong = later_leaders_hold(history, nodes, i, mover.term)) return wrong;
  }
  if (led && mover.commit > before && mover.log[mover.commit - 1] / 16 != mover.term)
    return model::violation("commit-own-term", "node ", named(node), " committed entry ",
                            std::uint64_t{mover.commit}, " of an earlier term by counting copies");
  return {};
}

Finding on_majority(const History& history, Nodes nodes) {
  for (std::size_t i = 0; i < history.count; ++i) {
    NodeSet copies;
    for (std::size_t node = 0; node < nodes.size(); ++node)
      copies[node] = i < nodes[node]->kept && nodes[node]->disk[i] == history.committed[i];
    const Voters voters = history.committed_by[i];
    if (voters.have_quorum_in(copies)) continue;
    return model::violation("durability", "entry ", i + 1, " is committed and durable on ",
                            (copies & voters.all()).count(), " of ", voters.all().count(), " voters",
                            voters.outgoing == 0 ? "" : ", no majority of each half");
  }
  return {};
}

}  // namespace

Facts facts_of(const Replica& replica) {
  const raft::Core& core = replica.core();
  Facts facts;
  for (const EntryIdentity& entry : replica.covered()) facts.log[facts.length++] = code_of(entry);
  for (const EntryIdentity& entry : core.log()) facts.log[facts.length++] = code_of(entry);
  for (const EntryIdentity& entry : replica.acknowledged()) facts.disk[facts.kept++] = code_of(entry);
  for (const raft::Fault& fault : replica.disk_faults()) {
    if (fault.undecided && !replica.saved().forgot) facts.disk[fault.index.value - 1] = 0;
  }
  facts.commit = static_cast<std::uint8_t>(core.commit().value);
  facts.term = static_cast<std::uint8_t>(core.term().value);
  facts.role = core.role();
  facts.voters = replica.voters();
  return facts;
}

Happening happening_of(const Replica& after, const Replica::Outcome& outcome) {
  Happening happening;
  happening.node = static_cast<std::uint8_t>(after.core().options().self.value - 1);
  happening.became_leader = outcome.became_leader;
  happening.committed = outcome.committed;
  happening.truncated = outcome.truncated;
  for (const raft::ReadReady& ready : outcome.ready) {
    happening.ready[(ready.context - 1) % kReadsMax] = static_cast<std::uint8_t>(ready.index.value + 1);
  }
  return happening;
}

std::optional<model::Violation> judge(History& history, std::span<const Facts* const> nodes,
                                      std::uint8_t commit_before, const Happening& happening) {
  const std::size_t mover = happening.node;
  for (std::size_t other = 0; other < nodes.size(); ++other) {
    if (other == mover) continue;
    if (auto wrong = match_logs(nodes, mover, other)) return wrong;
  }
  if (happening.became_leader) {
    if (auto wrong = elect(history, nodes, mover)) return wrong;
  }
  if (happening.committed) {
    if (auto wrong = commit(history, nodes, mover, commit_before)) return wrong;
  }
  if (happening.committed || happening.truncated) {
    if (auto wrong = on_majority(history, nodes)) return wrong;
  }
  for (std::size_t read = 0; read < kReadsMax; ++read) {
    if (happening.ready[read] == 0 || happening.ready[read] >= history.asked_at[read]) continue;
    return model::violation("stale-read", "node ", named(mover), " answers a read at index ",
                            std::uint64_t{happening.ready[read]} - 1, ", and ",
                            std::uint64_t{history.asked_at[read]} - 1,
                            " entries were committed when it was asked");
  }
  return {};
}

}  // namespace reel::explorer
