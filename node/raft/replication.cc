// Leader to follower and back (Raft §5.3), with pipelining, and linearizable reads (thesis §6.4).
#include <algorithm>

#include "io/ports/assert.h"
#include "node/raft/raft.h"

namespace reel::raft {
namespace {

// Reads that wait for a round or for the own term's first commit; more are refused.
constexpr std::size_t kReadsMax = 65536;
// A probe that would have more payload goes without any. On a thin link its refusal could come only when the term is over, and so in
// every term.
constexpr std::uint32_t kProbeBytesMax = 4096;

}  // namespace

// ---- follower

void Core::receive(NodeId from, const PeerMessage& message, const AppendRequest& request, Output& out) {
  if (message.term < term()) {
    ++counters_.stale;
    // The answer's term tells a leader of the past that its time is over (S14). It may lead this term, too, in a life that counts
    // rounds anew: so none is echoed.
    return answer(from, {false, {}, {}, request.previous.index, 0}, out);
  }
  if (heed_leader(from, message.term, out)) follow(from, request, out);
}

// Follows whoever speaks as the leader of a term that is not over; false if it cannot be.
bool Core::heed_leader(NodeId from, Term of, Output& out) {
  REEL_ASSERT(of >= term());
  const bool known = of == term() && leader_ != NodeId();
  if (known && leader_ != from) {  // Election Safety: no term has two leaders
    ++counters_.impossible;
    return false;
  }
  if (of > term() || role_ != Role::follower || leader_ != from) become_follower(of, from, out);
  save_hard_state(out);
  set_contact(true, out);
  out.push_back(SetTimer{Timer::election});
  return true;
}

// Needs no answer: the next probe tells the leader what became of it.
void Core::receive(NodeId from, const PeerMessage& message, const SnapshotOffer& offer, Output& out) {
  if (message.term < term()) {
    ++counters_.stale;
    return;
  }
  if (!heed_leader(from, message.term, out)) return;
  if (!holds(offer.last) || is_damaged_up_to(offer.last.index))
    out.push_back(SnapshotNeeded{from, offer.last});
}

void Core::follow(NodeId leader, const AppendRequest& request, Output& out) {
  if (!holds(request.previous)) return reject(leader, request, out);
  if (request.previous.index > commit_ && REEL_BUGGIFY(options_.rare, "raft.append_rejected", term().value,
                                                       request.previous.index.value, request.round)) {
    return reject(leader, request, out);
  }
  const Fit met = fit(request.entries);
  if (met.impossible || (met.conflict && !may_truncate(request.entries[met.held].identity.index))) {
    ++counters_.impossible;
    return;
  }
  const std::span<const Entry> fresh = std::span(request.entries).subspan(met.held);
  if (!fresh.empty()) {
    append(met.conflict ? std::optional(fresh.front().identity.index) : std::nullopt, fresh, out);
  }
  const Index checked = request.previous.index + request.entries.size();
  const Index commit = checked_commit(request.commit, checked);
  const bool deaf =
      REEL_BUGGIFY(options_.rare, "raft.commit_heard_late", term().value, commit.value, request.round);
  if (commit > commit_ && !deaf) set_commit(commit, out);
  // A heartbeat is answered at once with what is durable: a slow disk must not look like a lost node.
  const bool heartbeat = request.entries.empty();
  const Index match = countable(heartbeat ? std::min(checked, durable_) : checked);
  readmit(out);
  answer(leader, {true, match, {}, {}, request.round}, out, append_ticket(match), promise_ticket());
  if (heartbeat) ask_for_terms(out);
}

// Each answer says whether it counts: a single one that does not would make a quorum of a node without memory.
void Core::answer(NodeId leader, AppendReply reply, Output& out, Ticket after_append,
                  Ticket after_hard_state) {
  reply.forgot = hard_.forgot;
  // To count again is a promise, even in a refusal: it makes all that was acknowledged before count.
  if (!hard_.forgot && barrier_) after_hard_state = promise_ticket();
  send(leader, reply, out, after_append, after_hard_state);
}

// Names the last entry that can still be common, so that a leader passes a whole term of ours per round trip
// (S35).
void Core::reject(NodeId leader, const AppendRequest& request, Output& out) {
  const bool mute = REEL_BUGGIFY(options_.rare, "raft.hint_forgotten", term().value, request.round);
  const EntryId hint = mute ? EntryId{} : last_with(request.previous.index, request.previous.term);
  answer(leader, {false, {}, hint, request.previous.index, request.round}, out);
  ask_for_terms(out);
}

// ---- leader

const Progress* Core::progress_of(NodeId node) const {
  for (const auto& [member, peer] : progress_) {
    if (member == node) return &peer;
  }
  return nullptr;
}

Progress* Core::mutable_progress_of(NodeId node) { return const_cast<Progress*>(progress_of(node)); }

// Whoever has forgotten its promises answers, and does not count.
const Progress* Core::voice_of(NodeId node) const {
  const Progress* peer = progress_of(node);
  return peer != nullptr && peer->forgot ? nullptr : peer;
}

Index Core::match_of(NodeId node) const {
  if (node == options_.self) return countable(durable_);
  const Progress* peer = voice_of(node);
  return peer == nullptr ? Index() : peer->match;
}

// Rule: a new leadership knows nothing of what anybody holds: others may have cut it meanwhile (S32).
Progress Core::fresh_progress() const {
  Progress fresh;
  // What this leadership may still cut is not compared with anybody: an acknowledgement of it could arrive when other
  // entries stand in its place.
  fresh.next = resolving_ && !faults_.empty() ? faults_.front().index : last_index() + 1;
  return fresh;
}

// Rule: what a former life acknowledged is void (recovery.md §4.6).
void Core::notice_life(Progress& peer, Incarnation incarnation) {
  if (peer.incarnation == incarnation) return;
  if (peer.incarnation != Incarnation()) {
    const Index from = peer.match + 1;
    peer.match = {};
    probe(peer, from);
  }
  peer.incarnation = incarnation;
}

void Core::receive(NodeId from, const PeerMessage& message, const AppendReply& reply, Output& out) {
  if (message.term > term()) {
    become_follower(message.term, {}, out);
    save_hard_state(out);
    return;
  }
  Progress* peer = message.term == term() && role_ == Role::leader ? mutable_progress_of(from) : nullptr;
  if (peer == nullptr || message.incarnation < peer->incarnation) {
    ++counters_.stale;
    return;
  }
  const Index about = reply.accepted ? reply.match : reply.rejected;
  // What is being resolved was sent to nobody, and may be cut.
  const Fault* uncertain = resolving_ ? first_uncertain() : nullptr;
  const bool unsent = reply.accepted && uncertain != nullptr && uncertain->index <= about;
  // A request of an earlier term is refused wherever it begins, and the log may have been longer then.
  const bool may_be_of_the_past = !reply.accepted && reply.round == 0;
  const bool is_beside_the_log = about > last_index() || (!reply.accepted && about == Index());
  if (reply.round > round_ || (is_beside_the_log && !may_be_of_the_past) || unsent) {
    ++counters_.impossible;
    return;
  }
  notice_life(*peer, message.incarnation);
  const bool readmitted = std::exchange(peer->forgot, reply.forgot) && !reply.forgot;
  peer->recently_active = true;
  peer->round = std::max(peer->round, reply.round);
  if (reply.accepted) {
    on_accepted(from, *peer, reply, out);
  } else {
    on_rejected(from, *peer, reply, out);
  }
  if (readmitted && role_ == Role::leader) commit_by_quorum(out);
  release_reads(out);
}

// From `from` on, or from where the log begins now.
void Core::probe(Progress& peer, Index from) const { peer.become_probe(std::max(from, first_index())); }

void Core::offer_snapshot(NodeId to, Output& out) { send(to, SnapshotOffer{base()}, out); }

void Core::on_accepted(NodeId from, Progress& peer, const AppendReply& reply, Output& out) {
  const bool advanced = peer.acknowledge(reply.match);
  if (peer.state == Progress::State::probe) peer.become_replicate(first_index());
  if (advanced) commit_by_quorum(out);
  if (role_ != Role::leader) return;  // it committed its own removal
  if (advanced && transfer_target_ == from) finish_transfer(out);
  replicate_to(from, peer, out);
  if (lacks_commit(peer)) arm_notice(out);
}

void Core::on_rejected(NodeId from, Progress& peer, const AppendReply& reply, Output& out) {
  const bool probing = peer.state == Progress::State::probe;
  if (reply.rejected <= peer.match || reply.rejected > last_index() ||
      (probing && reply.rejected + 1 != peer.next)) {
    ++counters_.stale;
    return;
  }
  // Both sides skip a term: the follower named its last entry of a term that we may share, we go to our last
  // entry that can be equal or older. Each round trip passes at least one term.
  const EntryId meet = last_with(reply.hint.index, reply.hint.term);
  probe(peer, std::max(std::min(meet.index + 1, reply.rejected), peer.match + 1));
  // It lacks what the log has no more. The next heartbeat probes again, and so the offer is repeated (S40).
  peer.probe_sent = reply.rejected <= base().index;
  if (peer.probe_sent) return offer_snapshot(from, out);
  replicate_to(from, peer, out);
}

void Core::replicate(Output& out) {
  if (REEL_BUGGIFY(options_.rare, "raft.sends_later", term().value, last_index().value)) return;
  for (auto& [node, peer] : progress_) replicate_to(node, peer, out);
}

// Sends what the window allows.
void Core::replicate_to(NodeId node, Progress& peer, Output& out) {
  if (withholds_its_log()) return;
  const std::uint32_t messages_max =
      REEL_BUGGIFY(options_.rare, "raft.tiny_window", term().value, peer.next.value)
          ? 1
          : options_.inflight_messages_max;
  const bool probing = peer.state == Progress::State::probe;
  while (peer.next <= last_index()) {
    if (probing ? peer.probe_sent : !peer.inflight.has_room(messages_max, options_.inflight_bytes_max))
      return;
    const Index from = peer.next;
    std::vector<Entry> entries;
    const std::uint32_t bytes = take_entries(from, entries);
    const Index last = entries.back().identity.index;
    if (probing && bytes > kProbeBytesMax) entries.clear();
    send_append(node, peer, from - 1, std::move(entries), out);
    if (probing) {
      peer.probe_sent = true;
      return;
    }
    peer.next = last + 1;
    peer.inflight.push(last, bytes);
  }
}

// At least one entry, then as many as fit into one message. Returns the bytes of their payloads.
std::uint32_t Core::take_entries(Index from, std::vector<Entry>& entries) const {
  REEL_ASSERT(from >= first_index() && from <= last_index());
  const bool tiny = REEL_BUGGIFY(options_.rare, "raft.tiny_append", term().value, from.value);
  const std::size_t count_max = tiny ? 1 : options_.append_entries_max;
  const auto left = log().subspan(from - first_index());
  std::uint32_t bytes = left.front().size;
  std::size_t count = 1;
  while (count < left.size() && count < count_max && bytes + left[count].size <= options_.append_bytes_max) {
    bytes += left[count++].size;
  }
  entries.reserve(count);
  for (const EntryIdentity& entry : left.first(count)) entries.push_back({entry, {}});
  return bytes;
}

// Requires previous not to be before the base, but for a heartbeat: that begins where everybody agrees, before the first
// entry of all.
void Core::send_append(NodeId to, Progress& peer, Index previous, std::vector<Entry> entries, Output& out) {
  if (previous < base().index && entries.empty()) previous = {};
  const EntryId meets = previous == Index() ? EntryId{} : id_at(previous);
  peer.told = std::max(peer.told, std::min(commit_, previous + entries.size()));
  if (REEL_BUGGIFY(options_.rare, "raft.append_sent_twice", term().value, to.value, previous.value, round_)) {
    send(to, AppendRequest{meets, commit_, round_, entries}, out);
  }
  send(to, AppendRequest{meets, commit_, round_, std::move(entries)}, out);
}

// ---- heartbeats and reads

// The timer's heartbeat keeps followers, tells them of commits when nothing else does (S37), and finds lost
// windows.
void Core::heartbeat(Output& out) {
  if (role_ != Role::leader) return;
  ++round_;
  for (auto& [node, peer] : progress_) {
    if (REEL_BUGGIFY(options_.rare, "raft.follower_forgotten", term().value, node.value, round_)) {
      probe(peer, peer.match + 1);
    }
    send_append(node, peer, heartbeat_position(peer), {}, out);
  }
  finish_transfer(out);
  if (resolving_) ask_again(out);
  out.push_back(SetTimer{Timer::heartbeat});
}

// Whoever reads at a follower would wait for the next append, or the next heartbeat. Most often an append comes soon and tells
// it, so it is given some time: a message of its own costs as much as a transaction.
void Core::arm_notice(Output& out) {
  if (!notice_armed_ &&
      REEL_BUGGIFY(options_.rare, "raft.commit_told_at_once", term().value, commit_.value)) {
    return tell_commit(out);
  }
  if (!std::exchange(notice_armed_, true)) out.push_back(SetTimer{Timer::notice});
}

// It holds something that is committed, and no message said so.
bool Core::lacks_commit(const Progress& peer) const {
  return peer.state == Progress::State::replicate && peer.match >= base().index &&
         peer.told < std::min(commit_, peer.match);
}

void Core::tell_commit(Output& out) {
  notice_armed_ = false;
  if (role_ != Role::leader) return;
  for (auto& [node, peer] : progress_) {
    if (lacks_commit(peer)) send_append(node, peer, peer.match, {}, out);
  }
}

// Normally the last acknowledged entry, which nobody rejects, or the base, so that it is known who lacks it. If a whole heartbeat
// interval brought no acknowledgement although appends are in flight, the last one sent: who missed one of them rejects, and the
// window starts anew (S36).
Index Core::heartbeat_position(Progress& peer) {
  if (peer.state == Progress::State::probe) return peer.next - 1;
  if (peer.inflight.empty()) {
    const bool behind = REEL_BUGGIFY(options_.rare, "raft.heartbeat_behind", term().value, round_);
    return behind && peer.match.value > 0 ? peer.match - 1 : std::max(peer.match, base().index);
  }
  const bool ask = peer.stalled || REEL_BUGGIFY(options_.rare, "raft.spurious_probe", term().value, round_);
  peer.stalled = true;
  return ask ? peer.next - 1 : peer.match;
}

void Core::on(const Read& input, Output& out) {
  if (role_ != Role::leader || reads_.size() >= kReadsMax ||
      REEL_BUGGIFY(options_.rare, "raft.read_refused", term().value, input.context)) {
    out.push_back(ReadRefused{input.context, leader_});
    return;
  }
  const Index index = has_committed_in_term() ? commit_ : Index();
  // Only a round that starts after the read arrived proves anything about it; those that arrive while one is
  // on its way share the next.
  reads_.push_back({input.context, index, round_ + 1});
  if (REEL_BUGGIFY(options_.rare, "raft.read_round_at_once", term().value, input.context)) start_round(out);
  release_reads(out);
}

std::uint64_t Core::confirmed_round() const {
  return quorum_value(configuration(), [this](NodeId node) {
    if (node == options_.self) return round_;
    const Progress* peer = voice_of(node);
    return peer == nullptr ? 0 : peer->round;
  });
}

// Answers the reads whose round a quorum (of both halves, S48) has answered, then starts the next round if
// one is due.
void Core::release_reads(Output& out) {
  if (role_ != Role::leader || reads_.empty()) return;
  for (bool started = true; started;) {
    const std::uint64_t confirmed = confirmed_round();
    const auto waiting = std::find_if(reads_.begin(), reads_.end(), [confirmed](const PendingRead& read) {
      return read.round > confirmed;
    });
    started = waiting != reads_.end() && waiting->round > round_;
    if (has_committed_in_term()) {
      for (auto read = reads_.begin(); read != waiting; ++read) {
        out.push_back(ReadReady{read->context, read->index == Index() ? commit_ : read->index});
      }
      reads_.erase(reads_.begin(), waiting);
    }
    if (started) start_round(out);
  }
}

void Core::start_round(Output& out) {
  ++round_;
  for (auto& [node, peer] : progress_) {
    const Index position = peer.state == Progress::State::probe ? peer.next - 1 : peer.match;
    send_append(node, peer, position, {}, out);
  }
}

void Core::refuse_reads(Output& out) {
  for (const PendingRead& read : reads_) out.push_back(ReadRefused{read.context, leader_});
  reads_.clear();
}

}  // namespace reel::raft
