#include "node/raft/invariants.h"

#include <algorithm>

namespace reel::raft {
namespace {

std::optional<std::string> check_log(const Core& core) {
  if ((core.base().index == Index()) != (core.base().term == Term())) return "the log begins behind nothing";
  if (core.commit() < core.base().index) return "the log begins behind what is not committed";
  if (core.durable_index() < core.base().index) return "the log begins behind what is not durable";
  Term before = core.base().term;
  Index next = core.first_index();
  for (const EntryIdentity& entry : core.log()) {
    if (entry.index != next) return "the log has a gap";
    if (entry.term < before) return "terms fall along the log";
    if (entry.term.value == 0) return "an entry has no term";
    before = entry.term;
    ++next;
  }
  if (before > core.term()) return "the log's last term is above the current term";
  if (core.commit() > core.last_index()) return "the commit index is above the log";
  if (core.durable_index() > core.last_index()) return "the durable index is above the log";
  Index fault = core.base().index;
  for (const Fault& one : core.faults()) {
    if (one.index <= fault || one.index > core.last_index()) return "damaged entries are out of order";
    fault = one.index;
  }
  return {};
}

std::optional<std::string> check_peers(const Core& core) {
  if (core.role() != Role::leader) {
    return core.progress().empty() ? std::nullopt
                                   : std::optional<std::string>("a follower keeps progress of others");
  }
  NodeId before;
  for (const auto& [node, peer] : core.progress()) {
    if (node <= before) return "progress is not in order";
    before = node;
    if (node == core.options().self || !core.configuration().is_member(node))
      return "progress of a non-member";
    if (peer.match >= peer.next) return "match is not below next";
    if (peer.match > core.last_index()) return "match is above the log";
    if (peer.next > core.last_index() + 1) return "next is beyond the log";
    if (peer.next < core.first_index()) return "next is what the log has no more";
    if (peer.round > core.round()) return "a peer answered a round that never was";
    if (peer.inflight.size() > core.options().inflight_messages_max)
      return "a window holds too many messages";
    const bool probing = peer.state == Progress::State::probe;
    if (probing && !peer.inflight.empty()) return "a probed peer has a window";
    if (!probing && peer.inflight.empty() && peer.next != std::max(peer.match + 1, core.first_index()))
      return "sent, but neither held nor in flight";
    if (!peer.inflight.empty() && peer.inflight.last() + 1 != peer.next) return "the window ends before next";
  }
  return {};
}

std::optional<std::string> check_role(const Core& core) {
  const NodeId self = core.options().self;
  switch (core.role()) {
    case Role::leader:
      if (core.leader() != self) return "a leader follows another";
      if (core.vote() != self) return "a leader did not vote for itself";
      if (!core.hard_state_durable()) return "a leader's own vote is not durable";
      if (!core.resolving() && core.last_id().term != core.term())
        return "a leader without an entry of its own term";
      if (core.resolving() && core.last_id().term == core.term())
        return "a leader wrote before it knew what is damaged";
      if (core.resolving() && core.faults().empty()) return "a leader waits although nothing is damaged";
      if (core.condition() == Condition::forgetful) return "a leader does not know what it promised";
      break;
    case Role::candidate:
      if (core.vote() != self) return "a candidate did not vote for itself";
      [[fallthrough]];
    case Role::pre_candidate:
      if (core.leader() != NodeId()) return "a candidate knows a leader";
      break;
    case Role::follower:
      if (core.leader() == self) return "a follower follows itself";
      break;
  }
  if (core.role() != Role::leader && core.transfer_target() != NodeId())
    return "only a leader hands leadership over";
  if (core.role() != Role::leader && core.resolving()) return "only a leader finds out what is damaged";
  if (core.commits_paused() && (core.role() != Role::leader || !core.has_committed_in_term()))
    return "only a leader that has committed pauses commits";
  return {};
}

// In its log, or behind a snapshot.
bool still_holds(const Core& core, EntryId id) {
  if (id.index < core.base().index) return true;
  return id.index <= core.last_index() && core.term_at(id.index) == id.term;
}

}  // namespace

std::optional<std::string> check(const Core& core) {
  if (auto wrong = check_log(core)) return wrong;
  if (auto wrong = check_role(core)) return wrong;
  if (auto wrong = check_peers(core)) return wrong;
  const bool campaigns = core.role_ == Role::candidate || core.role_ == Role::pre_candidate;
  if (campaigns && !core.may_campaign()) return "a candidate may not campaign";
  if (core.contact_ && core.leader_ == NodeId()) return "in contact with nobody";
  if (core.hard_ != core.saving_) return "term or vote changed and was not handed out to be saved";
  if (core.hard_durable_ > core.hard_ticket_) return "a hard state is durable that was never saved";
  if (core.role_ != Role::leader && !core.reads_.empty()) return "only a leader serves reads";
  if (!core.said_.empty() && core.role_ != Role::candidate && !core.resolving_)
    return "answers about damaged entries outlived their question";
  for (const Fault& fault : core.faults_) {
    const auto covers = [&](const Core::Said& said) {
      return said.index == fault.index && said.holding == Holding::covered;
    };
    if (!core.resolving_ || fault.index <= core.commit_ || std::ranges::any_of(core.said_, covers)) continue;
    for (const auto& [node, peer] : core.progress_) {
      if (peer.match >= fault.index) return "a peer acknowledged what may still be cut";
    }
  }
  Ticket before;
  for (const Core::PendingAppend& pending : core.pending_) {
    if (pending.ticket <= before) return "tickets are out of order";
    before = pending.ticket;
  }
  if (core.pending_.empty() && core.durable_ != core.last_index())
    return "the log is not durable and nothing is pending";
  if (!core.pending_.empty() && core.pending_.back().last != core.last_index())
    return "the last write is not the log's";
  // The configuration in force is the log's last one.
  Index configured;
  for (const EntryIdentity& entry : core.log()) {
    if (entry.kind == EntryKind::configuration) configured = entry.index;
  }
  if (core.configurations_.back().index > core.last_index())
    return "the configuration is of an entry that was cut";
  if (configured > core.commit() && core.configurations_.back().index != configured) {
    return "the configuration in force is not the log's last";
  }
  return {};
}

Remembered remember(const Core& core) {
  Remembered now;
  now.role = core.role();
  now.hard_state = core.hard_state();
  now.leader = core.leader();
  now.base = core.base();
  now.commit = core.commit();
  now.committed = core.term_at(core.commit());
  now.last = core.last_id();
  now.round = core.round();
  now.resolving = core.resolving();
  return now;
}

std::optional<std::string> check_since(const Remembered& before, const Core& now) {
  if (now.term() < before.hard_state.term) return "the term fell";
  if (now.commit() < before.commit) return "the commit index fell";
  if (now.round() < before.round) return "a round was used again";
  if (now.base() < before.base) return "the log begins earlier than it did";
  if (!still_holds(now, {before.committed, before.commit})) return "a committed entry changed";
  if (now.term() != before.hard_state.term) return {};
  if (before.hard_state.vote != NodeId() && now.vote() != before.hard_state.vote)
    return "the vote of a term changed";
  if (before.leader != NodeId() && now.leader() != NodeId() && now.leader() != before.leader) {
    return "the leader of a term changed";
  }
  if (before.role == Role::leader && now.role() == Role::leader && !before.resolving) {
    if (!still_holds(now, before.last)) return "a leader cut its own log";
  }
  return {};
}

}  // namespace reel::raft
