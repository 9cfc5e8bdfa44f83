// Inputs, terms and the hard state. Campaigns: election.cc; the own log: log.cc; leader and followers:
// replication.cc; whoever forgot what it promised: readmission.cc.
#include "node/raft/raft.h"

#include <algorithm>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"
#include "node/raft/configuration_codec.h"

namespace reel::raft {
namespace {

// Far beyond any real term or round, and far from where adding one could wrap.
constexpr std::uint64_t kCounterMax = std::uint64_t{1} << 62;

bool is_plausible_id(EntryId id) {
  return (id.index.value == 0) == (id.term.value == 0) && id.index.value <= kCounterMax &&
         id.term.value <= kCounterMax;
}

bool is_plausible_entry(const Entry& entry) {
  const EntryIdentity& identity = entry.identity;
  if (identity.kind > kEntryKindMax || identity.size > kEntryBytesMax) return false;
  if (identity.kind != EntryKind::configuration) return true;
  // Its payload takes effect here, so it must be present and sound even where the host keeps no bodies.
  return entry.payload.size() == identity.size && decode_configuration(entry.payload.span()).has_value();
}

// Contiguous behind `previous`, terms never fall and never exceed the sender's (S34).
bool is_plausible_run(const AppendRequest& request, Term term) {
  if (request.entries.size() > kAppendEntriesMax || !is_plausible_id(request.previous)) return false;
  EntryId before = request.previous;
  for (const Entry& entry : request.entries) {
    const EntryId id = entry.identity.id();
    if (id.index != before.index + 1 || id.term < before.term || id.term > term || id.term.value == 0)
      return false;
    if (!is_plausible_entry(entry)) return false;
    before = id;
  }
  return before.term <= term;
}

bool is_plausible_body(const PeerMessage& message, const VoteRequest& request) {
  if (request.questions.size() > kQuestionsMax || (request.pre && !request.questions.empty())) return false;
  for (const EntryId entry : request.questions) {
    if (!is_plausible_id(entry) || entry.index.value == 0 || entry.term >= message.term) return false;
  }
  // Nobody holds an entry of the term it campaigns in.
  return is_plausible_id(request.last) && request.last.term < message.term &&
         !(request.pre && request.transfer);
}
bool is_plausible_body(const PeerMessage& message, const VoteReply& reply) {
  if (reply.asked.value == 0 || reply.asked.value > kCounterMax) return false;
  if (reply.answers.size() > kQuestionsMax || (reply.pre && !reply.answers.empty())) return false;
  if (!reply.granted) return true;
  return reply.pre ? message.term <= reply.asked : message.term == reply.asked;
}
bool is_plausible_body(const PeerMessage& message, const AppendRequest& request) {
  return is_plausible_run(request, message.term);
}
bool is_plausible_body(const PeerMessage&, const AppendReply& reply) {
  if (reply.accepted) return true;
  return is_plausible_id(reply.hint) && reply.hint.index <= reply.rejected;
}
bool is_plausible_body(const PeerMessage&, const TimeoutNow&) { return true; }
bool is_plausible_body(const PeerMessage& message, const SnapshotOffer& offer) {
  return is_plausible_id(offer.last) && offer.last.index.value > 0 && offer.last.term <= message.term;
}
bool is_plausible_body(const PeerMessage&, const FetchRequest&) { return true; }
bool is_plausible_body(const PeerMessage&, const ArchiveRequest&) { return false; }  // the host's alone
bool is_plausible_body(const PeerMessage&, const ArchiveReply&) { return false; }
bool is_plausible_body(const PeerMessage&, const FetchReply&) { return true; }
bool is_plausible_body(const PeerMessage&, const TermRequest&) { return true; }
bool is_plausible_body(const PeerMessage&, const TermReply&) { return true; }
bool is_plausible_body(const PeerMessage&, const Reminder&) { return false; }        // the host's alone
bool is_plausible_body(const PeerMessage&, const LowWaterNotice&) { return false; }  // likewise

}  // namespace

Core::Core(const Options& options, Recovered recovered)
    : options_(options),
      hard_(recovered.hard_state),
      saving_(recovered.hard_state),
      log_(recovered.base, std::move(recovered.log)),
      faults_(std::move(recovered.faults)),
      commit_(std::max(recovered.commit, recovered.base.index)),
      durable_(last_index()),
      accepted_term_(last_id().term) {
  REEL_ASSERT(options_.self != NodeId());
  REEL_ASSERT(commit_ <= last_index());
  REEL_ASSERT(log().empty() || log().front().term >= base().term);
  REEL_ASSERT(faults_.empty() ||
              (faults_.front().index >= first_index() && faults_.back().index <= last_index()));
  // Journal and hard state are two streams: a crash may keep an entry and lose the term that came with it.
  // Whoever holds an entry of a term has seen that term; it cannot have answered in it, so no vote of it was
  // heard of.
  if (last_id().term > hard_.term) hard_ = {last_id().term, NodeId(), hard_.forgot};
  REEL_ASSERT(recovered.configuration.index <= base().index);
  configurations_.push_back(std::move(recovered.configuration));
  for (ConfigurationAt& later : recovered.configurations) {
    REEL_ASSERT(later.index > configurations_.back().index && later.index <= last_index());
    configurations_.push_back(std::move(later));
  }
  forget_old_configurations();
}

void Core::start(Output& out) {
  save_hard_state(out);
  out.push_back(SetTimer{Timer::election});
}

void Core::step(const Input& input, Output& out) {
  std::visit([&](const auto& one) { on(one, out); }, input);
}

void Core::on(const TimedOut& input, Output& out) {
  switch (input.timer) {
    case Timer::election: return on_election_timeout(out);
    case Timer::contact: contact_ = false; return;
    case Timer::heartbeat: return heartbeat(out);
    case Timer::quorum: return on_quorum_timeout(out);
    case Timer::notice: return tell_commit(out);
  }
}

void Core::on(const Received& input, Output& out) {
  if (!is_plausible(input)) {
    ++counters_.malformed;
    return;
  }
  std::visit(
      [&]<class Body>(const Body& body) {
        constexpr bool kIsTheHosts = std::is_same_v<Body, ArchiveRequest> ||
                                     std::is_same_v<Body, ArchiveReply> || std::is_same_v<Body, Reminder> ||
                                     std::is_same_v<Body, LowWaterNotice>;
        if constexpr (!kIsTheHosts) receive(input.from, input.message, body, out);
      },
      input.message.body);
}

// What no correct peer sends is refused here, so that the protocol below may rely on it.
bool Core::is_plausible(const Received& received) const {
  const PeerMessage& message = received.message;
  if (received.from == NodeId() || received.from == options_.self || message.group != options_.group)
    return false;
  if (message.term.value > kCounterMax) return false;
  // Only a node that never saw an election has term 0, and it can say no more than what it thinks of a
  // candidate, and that it has forgotten more than that, or not.
  const bool says_nothing = std::holds_alternative<VoteReply>(message.body) ||
                            std::holds_alternative<TermRequest>(message.body) ||
                            std::holds_alternative<TermReply>(message.body);
  if (message.term.value == 0 && !says_nothing) return false;
  return std::visit([&](const auto& body) { return is_plausible_body(message, body); }, message.body);
}

void Core::on(const Propose& input, Output& out) {
  std::optional<Configuration> next;
  bool refused =
      role_ != Role::leader || resolving_ || transfer_target_ != NodeId() || input.size > kEntryBytesMax;
  if (!refused && input.kind == EntryKind::configuration) {
    next = decode_configuration(input.payload.span());
    refused = !next || !may_propose_configuration(*next);
  }
  if (refused) {
    out.push_back(Proposed{});
    return;
  }
  const Entry entry{{term(), last_index() + 1, input.kind, input.size, input.checksum}, input.payload};
  out.push_back(Proposed{entry.identity.id()});
  append({}, {&entry, 1}, out);
  replicate(out);
}

void Core::on(const AppendDurable& input, Output& out) {
  REEL_ASSERT(input.ticket <= last_ticket_);
  disk_failed_ = false;
  const auto later = std::find_if(pending_.begin(), pending_.end(), [&](const PendingAppend& pending) {
    return pending.ticket > input.ticket;
  });
  for (auto done = pending_.begin(); done != later; ++done) durable_ = std::max(durable_, proven_by(*done));
  pending_.erase(pending_.begin(), later);
  REEL_ASSERT(durable_ <= last_index());
  if (role_ == Role::leader) commit_by_quorum(out);
  readmit(out);
}

void Core::on(const HardStateDurable& input, Output& out) {
  REEL_ASSERT(input.ticket <= hard_ticket_);
  disk_failed_ = false;
  hard_durable_ = std::max(hard_durable_, input.ticket);
  if (!hard_.forgot && hard_state_durable()) barrier_.reset();
  if (role_ == Role::candidate) count_campaign(out);
}

void Core::on(const PeerReset& input, Output& out) {
  Progress* peer = mutable_progress_of(input.peer);
  if (peer == nullptr) return;
  // A probe goes on where it is: of who has acknowledged nothing to this leader yet, match says nothing.
  probe(*peer, peer->state == Progress::State::probe ? peer->next : peer->match + 1);
  replicate_to(input.peer, *peer, out);
}

void Core::on(const DiskFailed&, Output& out) {
  disk_failed_ = true;
  on(Resign{}, out);
}

void Core::on(const Resign&, Output& out) {
  if (role_ == Role::leader) name_successor(out);
  if (role_ != Role::follower) become_follower(term(), {}, out);
}

void Core::on(const DiskRecovered&, Output&) { disk_failed_ = false; }

// Every way down leads through here: another leader, a later term, a lost quorum, a failed disk. The caller
// saves the hard state, so that a vote in the same step costs no second write.
void Core::become_follower(Term new_term, NodeId new_leader, Output& out) {
  REEL_ASSERT(new_term >= term());
  REEL_ASSERT(new_leader != options_.self);
  const bool later = new_term > term();
  if (later) hard_ = {new_term, NodeId(), hard_.forgot};
  if (role_ == Role::leader) {
    out.push_back(StopTimer{Timer::heartbeat});
    out.push_back(StopTimer{Timer::quorum});
    if (std::exchange(notice_armed_, false)) out.push_back(StopTimer{Timer::notice});
    out.push_back(SetTimer{Timer::election});
    progress_.clear();
    transfer_target_ = {};
    resolving_ = false;
    resolving_checked_ = false;
    campaign_deferred_ = false;
    commits_paused_ = false;
  }
  votes_.clear();
  said_.clear();
  set_contact(false, out);
  set_role(Role::follower, new_leader, later, out);
  refuse_reads(out);
}

void Core::set_role(Role role, NodeId new_leader, bool term_changed, Output& out) {
  const bool changed = term_changed || role != role_ || new_leader != leader_;
  role_ = role;
  leader_ = new_leader;
  if (changed) out.push_back(RoleChanged{role, term(), new_leader});
}

void Core::set_contact(bool contact, Output& out) {
  if (contact) {
    out.push_back(SetTimer{Timer::contact});
  } else if (contact_) {
    out.push_back(StopTimer{Timer::contact});
  }
  contact_ = contact;
}

void Core::save_hard_state(Output& out) {
  if (hard_ == saving_) return;
  REEL_ASSERT(hard_.term > saving_.term || saving_.vote == NodeId());  // a vote is never changed (Raft §5.2)
  saving_ = hard_;
  hard_ticket_ = ++last_ticket_;
  out.push_back(SaveHardState{hard_ticket_, hard_});
}

// Rule: term and vote are durable before anybody hears of a vote or an acknowledgement given in them (S18).
Ticket Core::promise_ticket() const { return hard_state_durable() ? Ticket() : hard_ticket_; }

void Core::send(NodeId to, PeerBody&& body, Output& out, Ticket after_append, Ticket after_hard_state) {
  REEL_ASSERT(to != options_.self);
  out.push_back(Outgoing{
      to, after_append, after_hard_state, {options_.group, term(), options_.incarnation, std::move(body)}});
}

std::optional<EntryIdentity> Core::at(Index index) const {
  if (index < first_index() || index > last_index()) return {};
  return log_.at(index);
}

std::uint64_t Core::digest() const {
  io::Hasher hash;
  const auto add = [&hash](auto... values) { (hash.add(static_cast<std::uint64_t>(values)), ...); };
  add(options_.self.value, options_.group.value, options_.incarnation.value, options_.inflight_messages_max,
      options_.inflight_bytes_max, options_.append_entries_max, options_.append_bytes_max,
      options_.rare.digest());
  add(role_, leader_.value, contact_, disk_failed_, campaign_deferred_);
  add(hard_.term.value, hard_.vote.value, saving_.term.value, saving_.vote.value, hard_ticket_.value,
      hard_durable_.value, last_ticket_.value);
  add(hard_.forgot, saving_.forgot, barrier_ ? barrier_->value + 1 : 0, recalled_.size());
  for (const Recalled& one : recalled_) add(one.node.value, one.term.value, one.remembers);
  add(base().term.value, base().index.value, log_.size());
  for (const EntryIdentity& entry : log()) {
    add(entry.term.value, entry.kind, entry.size, entry.checksum.low, entry.checksum.high);
  }
  add(faults_.size());
  for (const Fault& fault : faults_) add(fault.index.value, fault.undecided);
  add(commit_.value, durable_.value, accepted_term_.value, pending_.size());
  for (const PendingAppend& pending : pending_)
    add(pending.ticket.value, pending.last.value, pending.accepted.value);
  add(configurations_.size());
  for (const ConfigurationAt& at : configurations_) {
    add(at.index.value);
    for (const VoterSet* part :
         {&at.configuration.voters, &at.configuration.outgoing, &at.configuration.learners}) {
      add(part->size());
      for (const NodeId node : *part) add(node.value);
    }
  }
  add(votes_.size());
  for (const auto& [node, granted] : votes_) add(node.value, granted);
  add(said_.size(), resolving_, resolving_checked_);
  for (const Said& said : said_) add(said.index.value, said.node.value, said.holding);
  add(progress_.size());
  for (const auto& [node, peer] : progress_) {
    add(node.value, peer.state, peer.match.value, peer.next.value, peer.probe_sent, peer.stalled,
        peer.recently_active, peer.active_before, peer.round, peer.told.value, peer.incarnation.value,
        peer.forgot, peer.inflight.digest());
  }
  add(round_, reads_.size());
  for (const PendingRead& read : reads_) add(read.context, read.index.value, read.round);
  add(notice_armed_, transfer_target_.value, transfer_checked_);
  if (commits_paused_) add(commits_paused_);
  return hash.value();
}

}  // namespace reel::raft
