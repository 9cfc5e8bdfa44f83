#include "harness/simulation/leadership_watch.h"

#include <algorithm>
#include <array>
#include <utility>

namespace reel::harness {
namespace {

// What node/late_appends.h and node/partial_partition.h promise, said once more: by the node's own functions no bug in them would show.
bool is_large(const AppendRequest& append) {
  std::uint64_t bytes = 0;
  for (const Entry& entry : append.entries) bytes += entry.identity.size;
  return bytes >= 2048;
}

io::Duration loyalty_max(std::uint32_t late_terms, io::Duration timeout) {
  constexpr std::array<std::int64_t, 6> kTimeouts{0, 0, 4, 8, 16, 32};
  return timeout * kTimeouts[std::min<std::size_t>(late_terms, kTimeouts.size() - 1)];
}

io::Duration pause_max(io::Duration timeout) { return std::max(io::seconds(6), timeout * 8); }

}  // namespace

// One step of one node.
class LeadershipWatch::Step {
 public:
  Step(const node::Node& node, Life& life, io::Instant now)
      : node_(node), life_(life), now_(now), timeout_(node.options().group.election_timeout) {}

  void received(NodeId from, const PeerMessage& message);
  void noted(const node::Note& note);
  void sent(NodeId to, const PeerMessage& message);
  void audit(const node::Group& group);

  std::optional<model::Violation> found;

 private:
  void took_role(const node::NoteRole& role);
  void audit_leader(GroupId group, const Replica& leader);

  Replica& replica(GroupId group) {
    while (life_.replicas.size() < group.value)
      life_.replicas.emplace_back().peers.resize(life_.peers.size());
    return life_.replicas[group.value - 1];
  }
  bool is_armed(std::size_t place) const { return node_.options().rare.armed(place); }
  bool is_in_contact(const Replica& one) const {
    return one.heard_leader > now_ - timeout_ && !is_armed(rare_place("group.election_timer_short"));
  }
  // Together with this node.
  template <class Predicate>
  bool is_majority(const Replica& one, const Predicate& counts) const {
    std::size_t count = 0;
    for (std::size_t i = 0; i < one.peers.size(); ++i) count += is_self(i) || counts(one.peers[i]) ? 1 : 0;
    return 2 * count > one.peers.size();
  }
  bool is_self(std::size_t peer) const { return peer + 1 == node_.stamp().node.value; }
  // It remembers its promises, and does not wait for its disk.
  bool is_fit(const raft::Core& core) const {
    const node::DiskPatience& disk = node_.disk_patience();
    return !disk.is_silent() && disk.waited() < disk.patience() && core.hard_state_durable() &&
           core.condition() != raft::Condition::forgetful && core.durable_index() == core.last_index();
  }
  void complain(GroupId group, const char* sentence) {
    if (!found) found = model::violation("leadership", sentence, "; in group ", group);
  }

  const node::Node& node_;
  Life& life_;
  io::Instant now_;
  io::Duration timeout_;
};

// The replica is still as it was before the step, the core as it is after it.
void LeadershipWatch::Step::received(NodeId from, const PeerMessage& message) {
  if (!node_.ready()) return;  // it hears nothing yet, not even of a later life
  Incarnation& latest = life_.peers[from.value - 1];
  latest = std::max(latest, message.incarnation);
  const node::Group* group = node_.group(message.group);
  if (group == nullptr || message.incarnation < latest) return;
  const raft::Core& core = group->core();
  Replica& one = replica(message.group);
  Peer& peer = one.peers[from.value - 1];
  const bool is_of_the_leader = message.term == core.term() && from == core.leader();
  if (const auto* reply = std::get_if<AppendReply>(&message.body)) {
    if (message.term != one.term) return;
    if (!reply->forgot) peer.answered = life_.awake;
    const raft::Progress* known = core.progress_of(from);
    const bool counts = !reply->forgot && known != nullptr && known->incarnation == message.incarnation;
    peer.counted = counts ? now_ : kLongAgo;
  } else if (std::holds_alternative<AppendRequest>(message.body) ||
             std::holds_alternative<SnapshotOffer>(message.body)) {
    const auto* append = std::get_if<AppendRequest>(&message.body);
    if (append != nullptr && message.term < core.term() && is_large(*append) &&
        std::exchange(one.late_term, message.term) != message.term)
      ++one.late_terms;
    if (!is_of_the_leader) return;
    one.heard_leader = now_;
    one.idle_since.reset();
  } else if (const auto* vote = std::get_if<VoteReply>(&message.body)) {
    if (vote->pre && vote->granted && vote->asked == one.term + 1) peer.grants_pre_vote = true;
  } else if (const auto* request = std::get_if<VoteRequest>(&message.body)) {
    if (request->pre) return;
    if (request->transfer && message.term > one.term) one.heard_leader = kLongAgo;
    if (core.hard_state().vote != from || core.term() != message.term) return;
    one.idle_since.reset();
    if (message.term > one.term && !is_of_the_leader && is_in_contact(one))
      complain(message.group, "a node that hears its leader votes for another");
  } else if (std::holds_alternative<TimeoutNow>(message.body)) {
    one.ordered = std::max(one.ordered, message.term + 1);
    if (is_of_the_leader && is_in_contact(one) && is_fit(core))
      complain(message.group, "a node that is told to take the lead does not campaign");
  }
}

void LeadershipWatch::Step::noted(const node::Note& note) {
  if (const auto* role = std::get_if<node::NoteRole>(&note)) {
    took_role(*role);
  } else if (const auto* committed = std::get_if<node::NoteCommitted>(&note)) {
    Replica& one = replica(committed->group);
    one.has_committed = true;
    one.committed_at = now_;
    one.led_in_vain = false;
  } else if (const auto* durable = std::get_if<node::NoteDurable>(&note)) {
    replica(durable->group).idle_since.reset();
  } else if (const auto* booted = std::get_if<node::NoteBooted>(&note)) {
    replica(booted->group).term = booted->hard_state.term;
  }
}

void LeadershipWatch::Step::took_role(const node::NoteRole& role) {
  Replica& one = replica(role.group);
  if (role.role == Role::pre_candidate && role.term == one.term && is_in_contact(one))
    complain(role.group, "a node that hears its leader campaigns");
  const auto grants = [](const Peer& peer) { return peer.grants_pre_vote; };
  if (role.role == Role::candidate && one.ordered < role.term && !is_majority(one, grants))
    complain(role.group, "a node begins a term without the pre-votes of a majority");
  const raft::Core& core = node_.group(role.group)->core();
  // Only an election decides about damage to what is not committed.
  const bool must_ask = !core.faults().empty() && core.faults().back().index > core.commit();
  const auto has_answered = [this](const Peer& peer) { return peer.counted > now_ - timeout_; };
  // Or a peer that is silent may have what the others wait for.
  const bool is_stalled = !core.faults().empty() && core.commit() < core.last_index() &&
                          one.committed_at <= now_ - timeout_ &&
                          std::ranges::count_if(one.peers, has_answered) + 1 < std::ssize(one.peers);
  if (one.role == Role::leader && role.term == one.term && one.has_committed && is_fit(core) && !must_ask &&
      !is_stalled && is_majority(one, has_answered) && !is_armed(rare_place("raft.needless_step_down")))
    complain(role.group, "a leader that a majority answers steps down");
  if (one.role == Role::leader && !core.faults().empty()) one.led_in_vain = true;
  if (role.term != one.term) one.heard_leader = kLongAgo;
  one.role = role.role;
  one.term = role.term;
  one.has_committed = false;
  one.idle_since.reset();
  std::ranges::fill(one.peers, Peer{life_.awake, life_.awake});
}

void LeadershipWatch::Step::sent(NodeId to, const PeerMessage& message) {
  if (std::holds_alternative<AppendRequest>(message.body)) {
    replica(message.group).peers[to.value - 1].told = life_.awake;
  } else if (std::holds_alternative<VoteRequest>(message.body)) {
    replica(message.group).idle_since.reset();
  } else if (const auto* vote = std::get_if<VoteReply>(&message.body)) {
    const Replica& one = replica(message.group);
    if (vote->pre && vote->granted && one.heard_leader < now_ && is_in_contact(one))
      complain(message.group, "a node that hears its leader grants a pre-vote");
  }
}

void LeadershipWatch::Step::audit(const node::Group& group) {
  Replica& one = replica(group.id());
  if (one.role == Role::leader) return audit_leader(group.id(), one);
  if (!group.replayed() || !is_fit(group.core())) return one.idle_since.reset();
  if (!one.idle_since) one.idle_since = life_.awake;
  // A timer takes up to 2 T, and a node with damage lets one pass.
  const io::Duration timers = timeout_ * (is_armed(rare_place("group.election_timer_long")) ? 8 : 4);
  const io::Duration pause = one.led_in_vain ? pause_max(timeout_) : io::Duration{};
  if (life_.awake - *one.idle_since > timers + pause + loyalty_max(one.late_terms, timeout_))
    complain(group.id(), "a node that hears no leader does not campaign");
}

void LeadershipWatch::Step::audit_leader(GroupId group, const Replica& leader) {
  if (!is_majority(leader, [this](const Peer& peer) { return life_.awake - peer.answered <= timeout_ * 2; }))
    complain(group, "a leader that no majority answers goes on leading");
  const io::Duration interval =
      node_.options().group.heartbeat_interval * (is_armed(rare_place("group.heartbeat_late")) ? 2 : 1);
  for (std::size_t i = 0; i < leader.peers.size(); ++i) {
    if (!is_self(i) && life_.awake - leader.peers[i].told > interval)
      complain(group, "a leader leaves a peer without a heartbeat");
  }
}

std::optional<model::Violation> LeadershipWatch::on_step(const node::Node& node, io::Instant now,
                                                         const node::Event& event,
                                                         const node::Effects& effects) {
  if (node.halted()) return std::nullopt;
  Life& life = lives_[node.stamp().node.value - 1];
  if (std::holds_alternative<node::Boot>(event)) {
    life = {};
    life.peers.resize(lives_.size());
  }
  if (life.alarm > life.stepped_at) life.awake = life.awake + (std::min(now, life.alarm) - life.stepped_at);
  life.stepped_at = now;
  life.alarm = effects.wake_at.value_or(life.alarm);
  Step step(node, life, now);
  if (const auto* received = std::get_if<node::ReceivedParcel>(&event);
      received != nullptr && received->parcel.is<PeerBatch>()) {
    for (const PeerMessage& message : received->parcel.get<PeerBatch>().messages)
      step.received(received->from, message);
  }
  for (const node::Note& note : effects.notes) step.noted(note);
  for (const node::Send& send : effects.sends) {
    for (const PeerMessage& message : send.batch.messages) step.sent(send.to, message);
  }
  if (++life.steps % kStepsPerAudit == 0) {
    for (GroupId id(1); const node::Group* group = node.group(id); ++id) step.audit(*group);
  }
  return std::move(step.found);
}

}  // namespace reel::harness
