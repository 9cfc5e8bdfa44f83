#include "model/raft_specification.h"

#include <algorithm>
#include <utility>

namespace reel::model {
namespace {

constexpr const char* kOracle = "refinement";

template <class Note>
GroupId group_of(const Note& note) {
  return note.group;
}
GroupId group_of(const node::NoteMark&) { return {}; }

}  // namespace

std::optional<Violation> RaftSpecification::observe(NodeId node, const node::Note& note) {
  return std::visit(
      [&](const auto& one) -> Finding {
        const GroupId id = group_of(one);
        if (id == GroupId()) return {};
        ++steps_;
        return on(groups_[id], node, one);
      },
      note);
}

void RaftSpecification::forgot(NodeId node) {
  for (auto& [id, group] : groups_) group.replicas[node].forgot = true;
}

// ---- restart

// A vote may be lost with what was not synced, but not one that made a leader.
RaftSpecification::Finding RaftSpecification::forget_votes(Group& group, NodeId node, HardState now) {
  const Term first = std::max(now.term, group.replicas[node].forgotten + 1);
  for (auto at = group.terms.lower_bound(first); at != group.terms.end(); ++at) {
    auto& [term, state] = *at;
    const auto vote = state.votes.find(node);
    if (vote == state.votes.end() || (term == now.term && vote->second == now.vote)) continue;
    const NodeId candidate = vote->second;
    state.votes.erase(vote);
    if (state.leader != candidate || is_elected(state, candidate)) continue;
    return violation(kOracle, "restart: node ", node, " forgot its vote for node ", candidate,
                     ", which leads term ", term, " by it");
  }
  return {};
}

RaftSpecification::Finding RaftSpecification::on(Group& group, NodeId node, const node::NoteBooted& note) {
  Replica& replica = group.replicas[node];
  auto log = chain_to(group, note.last);
  if (!log) return violation(kOracle, "restart: node ", node, " holds an entry that was never made");
  const bool forgot = note.hard_state.forgot;
  const bool amnesia = std::exchange(replica.forgot, false);
  if (forgot && !replica.hard_state.forgot)
    replica.lost.assign(replica.log.begin(),
                        replica.log.begin() + static_cast<std::ptrdiff_t>(replica.durable.value));
  // The step "install", of which the node had not heard yet.
  const bool installed =
      note.last.index + 1 == note.first && !replica.holds(note.last) && is_committed(group, note.last);
  for (std::size_t i = 0; !forgot && !amnesia && !installed && i < replica.durable.value; ++i) {
    if (i < log->size() && (*log)[i] == replica.log[i]) continue;
    return violation(kOracle, "restart: node ", node, " lost entry ", i + 1, ", which was durable");
  }
  if (amnesia) replica.forgotten = std::max(replica.forgotten, replica.hard_state.term);
  if (!forgot) {
    if (auto wrong = forget_votes(group, node, note.hard_state)) return wrong;
  }
  replica.log = *std::move(log);
  replica.durable = note.last.index;
  replica.hard_state = note.hard_state;
  replica.role = Role::follower;
  replica.commit = std::max(note.commit, note.first - 1);
  if (replica.commit > note.last.index)
    return violation(kOracle, "restart: node ", node, " knows of ", note.commit, " commits and holds ",
                     note.last.index, " entries");
  return {};
}

std::optional<std::vector<EntryId>> RaftSpecification::chain_to(const Group& group, EntryId last) const {
  std::vector<EntryId> log(last.index.value);
  for (std::size_t i = log.size(); i-- > 0;) {
    const auto known = group.entries.find(last);
    if (known == group.entries.end() || last.index.value != i + 1) return {};
    log[i] = last;
    last = known->second.previous;
  }
  return log;
}

// ---- snapshots

bool RaftSpecification::is_committed(const Group& group, EntryId id) const {
  return std::any_of(group.terms.begin(), group.terms.end(), [id](const auto& one) {
    const TermState& term = one.second;
    return id.index.value > 0 && id.index <= term.commit && id.index.value <= term.log.size() &&
           term.log[id.index.value - 1] == id;
  });
}

RaftSpecification::Finding RaftSpecification::on(Group& group, NodeId node, const node::NoteCompacted& note) {
  const Replica& replica = group.replicas[node];
  if (replica.holds(note.base) && note.base.index <= std::min(replica.commit, replica.durable)) return {};
  return violation(kOracle, "compact: node ", node, " forgets its log up to entry ", note.base.index,
                   ", and does not have it, durable and committed");
}

RaftSpecification::Finding RaftSpecification::on(Group& group, NodeId node, const node::NoteRestored& note) {
  Replica& replica = group.replicas[node];
  auto log = chain_to(group, note.last);
  if (!log || !is_committed(group, note.last))
    return violation(kOracle, "install: node ", node, " has a snapshot up to entry ", note.last.index,
                     ", which no leader committed");
  if (!replica.holds(note.last)) {
    replica.log = *std::move(log);
    replica.durable = note.last.index;
  }
  replica.durable = std::max(replica.durable, note.last.index);
  replica.commit = std::max(replica.commit, note.last.index);
  if (replica.role == Role::leader) {
    TermState& term = group.terms[replica.hard_state.term];
    term.commit = std::max(term.commit, note.last.index);
  }
  return {};
}

// ---- terms and votes

RaftSpecification::Finding RaftSpecification::on(Group& group, NodeId node, const node::NoteHardState& note) {
  Replica& replica = group.replicas[node];
  const HardState was = replica.hard_state;
  const HardState now = note.state;
  replica.hard_state = now;
  if (now.term < was.term)
    return violation(kOracle, "raise-term: node ", node, " went from term ", was.term, " back to ", now.term);
  TermState& term = group.terms[now.term];
  if (now.term > was.term) replica.role = Role::follower;
  if (now.vote == node) {
    if (now.term != was.term + 1)
      return violation(kOracle, "campaign: node ", node, " went from term ", was.term, " to ", now.term);
    term.candidates[node] = replica.last();
    term.votes[node] = node;
    return {};
  }
  // Whoever forgot what it promised leaves the terms of its past behind by itself.
  term.fled_to = term.fled_to || now.forgot;
  if (!term.fled_to && now.term > was.term && term.candidates.empty() && replica.last().term != now.term)
    return violation(kOracle, "raise-term: node ", node, " is in term ", now.term,
                     ", in which nobody campaigned");
  if (now.vote == NodeId()) return {};
  if (now.term == was.term && was.vote != NodeId() && was.vote != now.vote)
    return violation(kOracle, "grant-vote: node ", node, " voted twice in term ", now.term);
  const auto candidate = term.candidates.find(now.vote);
  if (candidate == term.candidates.end())
    return violation(kOracle, "grant-vote: node ", node, " voted for node ", now.vote,
                     ", which did not campaign in term ", now.term);
  if (candidate->second < replica.last())
    return violation(kOracle, "grant-vote: node ", node, " voted for node ", now.vote, " in term ", now.term,
                     ", whose last entry is of index ", candidate->second.index, " and term ",
                     candidate->second.term, "; its own of index ", replica.last().index, " and term ",
                     replica.last().term);
  term.votes[node] = now.vote;
  return {};
}

bool RaftSpecification::is_elected(const TermState& term, NodeId leader) const {
  const auto votes = std::count_if(voters_.begin(), voters_.end(), [&](NodeId voter) {
    const auto vote = term.votes.find(voter);
    return vote != term.votes.end() && vote->second == leader;
  });
  return static_cast<std::size_t>(votes) > voters_.size() / 2;
}

RaftSpecification::Finding RaftSpecification::on(Group& group, NodeId node, const node::NoteRole& note) {
  Replica& replica = group.replicas[node];
  replica.role = note.role;
  if (note.role != Role::leader) return {};
  TermState& term = group.terms[note.term];
  if (replica.hard_state.term != note.term || replica.hard_state.vote != node)
    return violation(kOracle, "become-leader: node ", node, " is no candidate of term ", note.term);
  if (term.leader != NodeId())
    return violation(kOracle, "become-leader: term ", note.term, " was led by node ", term.leader,
                     " before node ", node);
  if (!is_elected(term, node))
    return violation(kOracle, "become-leader: node ", node, " has no majority of the votes of term ",
                     note.term);
  term.leader = node;
  term.log = replica.log;
  term.commit = replica.commit;
  return {};
}

// ---- logs

RaftSpecification::Finding RaftSpecification::on(Group& group, NodeId node, const node::NoteTruncated& note) {
  Replica& replica = group.replicas[node];
  TermState& term = group.terms[replica.hard_state.term];
  const std::size_t at = note.from.value - 1;
  if (at >= replica.log.size() || note.from <= replica.commit)
    return violation(kOracle, "cut: node ", node, " cuts its log at index ", note.from,
                     ", behind its end or committed");
  if (replica.role == Role::leader) return cut_before_leading(group, term, node, replica, note.from);
  if (term.leader == NodeId())
    return violation(kOracle, "cut: node ", node, " cuts its log at index ", note.from,
                     ", and follows nobody");
  if (at >= term.log.size() || term.log[at] == replica.log[at])
    return violation(kOracle, "cut: node ", node, " cuts its log at index ", note.from,
                     ", where its leader has no other entry");
  replica.log.resize(at);
  replica.durable = std::min(replica.durable, Index(at));
  return {};
}

// What it cannot read, and nobody can have committed: no majority has it durably, and nobody knows it for committed.
RaftSpecification::Finding RaftSpecification::cut_before_leading(Group& group, TermState& term, NodeId node,
                                                                 Replica& replica, Index from) {
  const EntryId entry = replica.log[from.value - 1];
  if (term.leader != node || replica.last().term == replica.hard_state.term)
    return violation(kOracle, "rule-out: node ", node, " cuts its log at index ", from, ", and has led term ",
                     replica.hard_state.term, " already");
  for (const auto& [other, theirs] : group.replicas) {
    if (theirs.commit >= from && theirs.holds(entry))
      return violation(kOracle, "rule-out: node ", node, " cuts its log at index ", from, ", which node ",
                       other, " knows to be committed");
  }
  replica.log.resize(from.value - 1);
  replica.durable = std::min(replica.durable, from - 1);
  term.log = replica.log;
  return {};
}

RaftSpecification::Finding RaftSpecification::on(Group& group, NodeId node, const node::NoteAppended& note) {
  Replica& replica = group.replicas[node];
  if (note.identity.index.value != replica.log.size() + 1)
    return violation(kOracle, "follow: node ", node, " appends index ", note.identity.index, " to a log of ",
                     replica.log.size(), " entries");
  return replica.role == Role::leader ? make_entry(group, node, replica, note.identity)
                                      : follow(group, node, replica, note.identity);
}

RaftSpecification::Finding RaftSpecification::make_entry(Group& group, NodeId node, Replica& replica,
                                                         const EntryIdentity& identity) {
  TermState& term = group.terms[replica.hard_state.term];
  if (identity.term != replica.hard_state.term || term.leader != node)
    return violation(kOracle, "make-entry: node ", node, " made an entry of term ", identity.term,
                     " in term ", replica.hard_state.term);
  group.entries[identity.id()] = {identity, replica.last()};
  replica.log.push_back(identity.id());
  term.log.push_back(identity.id());
  return {};
}

RaftSpecification::Finding RaftSpecification::follow(Group& group, NodeId node, Replica& replica,
                                                     const EntryIdentity& identity) {
  const TermState& term = group.terms[replica.hard_state.term];
  const std::size_t at = identity.index.value - 1;
  if (at >= term.log.size() || term.log[at] != identity.id() ||
      group.entries[identity.id()].identity != identity)
    return violation(kOracle, "follow: node ", node, " took entry ", identity.index, " of term ",
                     identity.term, ", which the leader of term ", replica.hard_state.term,
                     " does not have there");
  if (at > 0 && term.log[at - 1] != replica.log[at - 1])
    return violation(kOracle, "follow: node ", node, " took entry ", identity.index,
                     " behind one that is not its leader's");
  replica.log.push_back(identity.id());
  return {};
}

RaftSpecification::Finding RaftSpecification::on(Group& group, NodeId node, const node::NoteDurable& note) {
  Replica& replica = group.replicas[node];
  if (note.index.value > replica.log.size())
    return violation(kOracle, "durable: node ", node, " has ", replica.log.size(), " entries, and ",
                     note.index, " of them are durable");
  replica.durable = note.index;
  return {};
}

// ---- commits

bool RaftSpecification::is_durable(const Group& group, EntryId id) const {
  const auto copies = std::count_if(voters_.begin(), voters_.end(), [&](NodeId voter) {
    const auto found = group.replicas.find(voter);
    if (found == group.replicas.end()) return false;
    const Replica& replica = found->second;
    const bool lost = id.index.value <= replica.lost.size() && replica.lost[id.index.value - 1] == id;
    return lost || (!replica.hard_state.forgot && replica.durable >= id.index && replica.holds(id));
  });
  return static_cast<std::size_t>(copies) > voters_.size() / 2;
}

RaftSpecification::Finding RaftSpecification::on(Group& group, NodeId node, const node::NoteCommitted& note) {
  Replica& replica = group.replicas[node];
  TermState& term = group.terms[replica.hard_state.term];
  if (note.index <= replica.commit || note.index.value > replica.log.size())
    return violation(kOracle, "commit: node ", node, " goes from ", replica.commit, " commits to ",
                     note.index, ", of ", replica.log.size(), " entries");
  const EntryId id = replica.log[note.index.value - 1];
  replica.commit = note.index;
  if (replica.role == Role::leader) {
    if (id.term != replica.hard_state.term)
      return violation(kOracle, "commit: node ", node, " committed entry ", id.index, " of term ", id.term,
                       " in term ", replica.hard_state.term);
    if (!is_durable(group, id))
      return violation(kOracle, "commit: node ", node, " committed entry ", id.index,
                       ", durable on no majority");
    term.commit = std::max(term.commit, note.index);
    return {};
  }
  if (note.index > term.commit)
    return violation(kOracle, "learn-commit: node ", node, " believes in ", note.index,
                     " commits; the leader of term ", replica.hard_state.term, " committed ", term.commit);
  if (term.log.size() < note.index.value || term.log[note.index.value - 1] != id)
    return violation(kOracle, "learn-commit: node ", node, " took entry ", note.index,
                     " for committed, which is not its leader's");
  return {};
}

}  // namespace reel::model
