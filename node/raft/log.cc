// The own log: what it holds, what of it is durable, what is committed, which configuration it implies.
#include <algorithm>

#include "io/ports/assert.h"
#include "node/raft/configuration_codec.h"
#include "node/raft/raft.h"

namespace reel::raft {

EntryId Core::id_at(Index index) const { return index == base().index ? base() : log_.at(index).id(); }

// By Log Matching (Raft §5.3), everything before it is then equal too. What lies before the base is committed, and whoever
// leads us has it as we had it (Leader Completeness, §5.4).
bool Core::holds(EntryId id) const {
  if (id.index < base().index) return true;
  return id.index <= last_index() && term_at(id.index) == id.term;
}

// The last entry with index <= index_max and term <= term_max, the base included; {0, 0} if there is none.
EntryId Core::last_with(Index index_max, Term term_max) const {
  if (index_max < base().index || term_max < base().term) return {};
  const auto entries = log().first(std::min(index_max, last_index()) - base().index);
  const auto above =
      std::upper_bound(entries.begin(), entries.end(), term_max,
                       [](Term term, const EntryIdentity& entry) { return term < entry.term; });
  return above == entries.begin() ? base() : std::prev(above)->id();
}

// Rule: only a real conflict cuts the log. A late append that ends earlier than our log says nothing about
// what follows it (Raft §5.3, S29).
Core::Fit Core::fit(const std::vector<Entry>& entries) const {
  Fit fit;
  for (const Entry& entry : entries) {
    const EntryIdentity& theirs = entry.identity;
    if (theirs.index > last_index()) break;
    if (theirs.index <= base().index) {
      fit.impossible = !holds(theirs.id());
      if (fit.impossible) break;
      ++fit.held;
      continue;
    }
    const EntryIdentity& ours = log_.at(theirs.index);
    if (ours.term != theirs.term) {
      fit.conflict = true;
      break;
    }
    if (ours != theirs) {
      fit.impossible = true;
      break;
    }
    ++fit.held;
  }
  return fit;
}

// Rule: what is committed stays, whoever says otherwise (S29, S33).
bool Core::may_truncate(Index from) const { return from > commit_; }

// The only place where entries leave the log at its end.
void Core::truncate(Index from) {
  REEL_ASSERT(from > commit_ && from <= last_index());
  log_.truncate(from);
  durable_ = std::min(durable_, last_index());
  while (configurations_.size() > 1 && configurations_.back().index >= from) configurations_.pop_back();
  while (!faults_.empty() && faults_.back().index >= from) faults_.pop_back();
}

// The only place where the log begins later than before, and keeps what follows. What is covered is whole for good.
void Core::forget_to(Index index) {
  REEL_ASSERT(index <= commit_ && index <= durable_);
  log_.forget_to(index);
  std::erase_if(faults_, [index](const Fault& fault) { return fault.index <= index; });
  std::erase_if(said_, [index](const Said& said) { return said.index <= index; });
  for (auto& [node, peer] : progress_) {
    if (peer.next < first_index()) probe(peer, first_index());
  }
}

void Core::on(const Compact& input, Output& out) {
  if (input.index <= base().index) return;
  forget_to(input.index);
  if (resolving_) resolve(out);
}

void Core::on(const Restored& input, Output& out) {
  REEL_ASSERT(input.configuration.index <= input.last.index);
  if (input.last.index <= base().index) return;
  if (!holds(input.last)) {
    replace_log(input, out);
    return readmit(out);
  }
  durable_ = std::max(durable_, input.last.index);
  if (input.last.index > commit_) {
    commit_ = input.last.index;
    forget_old_configurations();
  }
  forget_to(input.last.index);
  // Who campaigned because its removal might not be committed knows better now.
  if (role_ != Role::leader && role_ != Role::follower && !may_campaign()) become_follower(term(), {}, out);
  if (role_ != Role::leader) return readmit(out);
  if (resolving_) return resolve(out);
  commit_by_quorum(out);
  release_reads(out);
}

// Rule: a log that lacks a committed entry has nothing behind it that can be committed (Log Matching), and the snapshot's
// configuration replaces whatever the log said (S9). Whoever led, or asked for votes, did so with a log that is gone.
void Core::replace_log(const Restored& input, Output& out) {
  REEL_ASSERT(input.last.index > commit_);
  if (role_ != Role::follower || input.last.term > term()) {
    become_follower(std::max(term(), input.last.term), {}, out);
    save_hard_state(out);
  }
  log_.restart(input.last);
  faults_.clear();
  // Their tickets say nothing any more, even if later writes reach the same indexes in the same term.
  pending_.clear();
  configurations_ = {input.configuration};
  commit_ = durable_ = input.last.index;
  accepted_term_ = input.last.term;
}

void Core::append(std::optional<Index> truncate_from, std::span<const Entry> entries, Output& out) {
  REEL_ASSERT(!entries.empty());
  // A leader, too, may go back to a former configuration: it cuts what it cannot read (repair.cc).
  bool reconfigured = truncate_from && *truncate_from <= configurations_.back().index;
  if (truncate_from) truncate(*truncate_from);
  for (const Entry& entry : entries) {
    REEL_ASSERT(entry.identity.index == last_index() + 1 && entry.identity.term >= last_id().term);
    log_.push_back(entry.identity);
    if (entry.identity.kind != EntryKind::configuration) continue;
    std::optional<Configuration> next = decode_configuration(entry.payload.span());
    REEL_ASSERT(next.has_value());  // checked when it was received or proposed
    configurations_.push_back({entry.identity.index, std::move(*next)});
    reconfigured = true;
  }
  accepted_term_ = term();
  const Ticket ticket = ++last_ticket_;
  pending_.push_back({ticket, last_index(), accepted_term_});
  out.push_back(AppendToLog{ticket, truncate_from, {entries.begin(), entries.end()}});
  if (reconfigured) configuration_changed();
}

// Rule: a completion speaks of the log that was written then. If another leader's entries were accepted
// meanwhile, the same index, even the same term and index, may be something that is still on its way to the
// disk (ABA: S30, S31). Nothing is lost by waiting: the later write has its own completion.
Index Core::proven_by(const PendingAppend& pending) const {
  if (pending.accepted != accepted_term_) return durable_;
  return std::min(pending.last, last_index());
}

// What an acknowledgement of everything up to `index` must wait for; 0 if it is durable.
Ticket Core::append_ticket(Index index) const {
  REEL_ASSERT(index <= last_index());
  if (index <= durable_) return {};
  for (const PendingAppend& pending : pending_) {
    if (pending.accepted == accepted_term_ && pending.last >= index) return pending.ticket;
  }
  REEL_ASSERT(false);  // the last write of the log always covers all of it
  return last_ticket_;
}

// A copy whose body cannot be read counts for nobody, and neither does what follows it (recovery.md §4.6, correction 6). What
// is committed needs no more counting.
Index Core::countable(Index index) const {
  for (const Fault& fault : faults_) {
    if (fault.index > commit_) return std::min(index, fault.index - 1);
  }
  return index;
}

// Rule: only entries of the own term are committed by counting copies; earlier ones follow with them (Raft
// §5.4.2, Figure 8, S26).
bool Core::may_commit_by_count(Index index) const { return term_at(index) == term(); }

// The only place where a leader moves its commit index. Its own disk is one voice like the others', and may
// be the slowest of them.
void Core::commit_by_quorum(Output& out) {
  REEL_ASSERT(role_ == Role::leader);
  if (commits_paused_) return;
  const Index reached = quorum_index(configuration(), [this](NodeId node) { return match_of(node); });
  if (reached <= commit_ || !may_commit_by_count(reached)) return;
  set_commit(reached, out);
  if (!progress_.empty()) arm_notice(out);
  release_reads(out);
  // A leader that removed itself leads until its removal is committed (Raft §6, S6).
  if (!configuration().is_voter(options_.self) && configurations_.back().index <= commit_) {
    become_follower(term(), {}, out);
  }
}

void Core::on(const PauseCommits& input, Output& out) {
  if (role_ != Role::leader) return;
  commits_paused_ = input.on && has_committed_in_term();
  commit_by_quorum(out);
}

// Rule: a follower takes over no more of the leader's commit index than this message has compared with its
// own log (Raft figure 2, S27, S28).
Index Core::checked_commit(Index leader_commit, Index checked) const {
  return std::min(leader_commit, checked);
}

void Core::set_commit(Index index, Output& out) {
  REEL_ASSERT(index > commit_ && index <= last_index());
  commit_ = index;
  forget_old_configurations();
  out.push_back(Committed{index});
}

bool Core::may_propose_configuration(const Configuration& next) const {
  if (!has_committed_in_term() || configurations_.back().index > commit_) return false;
  return is_legal_step(configuration(), next);
}

// A committed configuration is never rolled back, so what came before it is not needed again.
void Core::forget_old_configurations() {
  std::size_t old = 0;
  while (old + 1 < configurations_.size() && configurations_[old + 1].index <= commit_) ++old;
  const auto first = configurations_.begin();
  configurations_.erase(first, first + static_cast<std::ptrdiff_t>(old));
}

// A configuration takes effect when it is appended (Raft §6): new members get the log, former ones don't.
void Core::configuration_changed() {
  if (role_ != Role::leader) return;
  Progress fresh;
  fresh.next = last_index();  // the entry that was just appended is its first probe
  std::vector<std::pair<NodeId, Progress>> next;
  for (const NodeId member : configuration().members()) {
    if (member == options_.self) continue;
    Progress* known = mutable_progress_of(member);
    next.emplace_back(member, known == nullptr ? Progress(fresh) : std::move(*known));
  }
  progress_ = std::move(next);
  if (!configuration().is_voter(transfer_target_)) transfer_target_ = {};
}

}  // namespace reel::raft
