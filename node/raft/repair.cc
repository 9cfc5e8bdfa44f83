// Entries whose bodies are damaged here (recovery.md §4.6): what others are asked of them, what a voter answers, and what a
// new leader does with the answers before it writes anything.
//
// A new leader resolves the lowest damaged entry first. Whoever has it brings it (the host fetches; Repaired says so); or
// enough voters, bound to this term, never held it, and then it and all behind it are cut; or it waits for more answers,
// and makes room after a while. Whoever has it behind a snapshot can bring no body, and knows that it was committed: then the
// host fetches the snapshot. Only when nothing can be cut any more it writes the first entry of its term, which
// takes the place of what was cut: so no (index, term) is ever made twice.
#include <algorithm>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"
#include "node/raft/damage.h"
#include "node/raft/raft.h"

namespace reel::raft {

const Fault* Core::fault_at(Index index) const {
  const auto at = std::lower_bound(faults_.begin(), faults_.end(), index,
                                   [](const Fault& fault, Index wanted) { return fault.index < wanted; });
  return at != faults_.end() && at->index == index ? &*at : nullptr;
}

NodeId Core::who_said(Index index, Holding holding) const {
  for (const Said& said : said_) {
    if (said.index == index && said.holding == holding) return said.node;
  }
  return {};
}

void Core::on(const Damaged& input, Output& out) {
  if (input.index < first_index() || input.index > last_index() || fault_at(input.index) != nullptr) return;
  const auto at = std::upper_bound(faults_.begin(), faults_.end(), input.index,
                                   [](Index wanted, const Fault& fault) { return wanted < fault.index; });
  faults_.insert(at, Fault{input.index, false});
  if (role_ == Role::leader && input.index > commit_) become_follower(term(), {}, out);
}

void Core::on(const Repaired& input, Output& out) {
  if (fault_at(input.entry.index) == nullptr || !holds(input.entry)) return;
  std::erase_if(faults_, [&](const Fault& fault) { return fault.index == input.entry.index; });
  std::erase_if(said_, [&](const Said& said) { return said.index == input.entry.index; });
  if (role_ != Role::leader) return;
  if (resolving_) return resolve(out);
  commit_by_quorum(out);
}

// The lowest ones; what lies behind them is asked when they are resolved.
std::vector<EntryId> Core::questions() const {
  std::vector<EntryId> questions;
  for (const Fault& fault : faults_) {
    if (questions.size() == kQuestionsMax) break;
    questions.push_back(id_at(fault.index));
  }
  return questions;
}

std::vector<Answer> Core::answers_to(const std::vector<EntryId>& questions) const {
  std::vector<Answer> answers;
  answers.reserve(questions.size());
  for (const EntryId entry : questions) answers.push_back({entry, holding_of(entry)});
  return answers;
}

// Rule: a damaged copy is no nack, and neither is a log that may have lost its end.
Holding Core::holding_of(EntryId entry) const {
  if (entry.index <= base().index) return Holding::covered;
  if (!holds(entry)) return hard_.forgot ? Holding::faulty : Holding::nack;
  const Fault* fault = fault_at(entry.index);
  if (fault == nullptr) return Holding::have;
  return fault->undecided && !hard_.forgot ? Holding::undecided : Holding::faulty;
}

bool Core::has_voter(NodeId node) const {
  return std::any_of(configurations_.begin(), configurations_.end(),
                     [node](const ConfigurationAt& at) { return at.configuration.is_voter(node); });
}

// Rule: an answer counts only in the term that it was given in: whoever gave it has promised to take nothing older since.
void Core::note_answers(NodeId from, const PeerMessage& message, const VoteReply& reply) {
  const bool asks = role_ == Role::candidate || resolving_;
  if (!asks || reply.pre || reply.asked != term() || message.term != term() || !has_voter(from)) return;
  for (const Answer& answer : reply.answers) {
    if (fault_at(answer.entry.index) == nullptr || !holds(answer.entry)) continue;
    const Said said{answer.entry.index, from, answer.holding};
    const auto at = std::lower_bound(said_.begin(), said_.end(), said, [](const Said& a, const Said& b) {
      return std::pair(a.index, a.node) < std::pair(b.index, b.node);
    });
    if (at != said_.end() && at->index == said.index && at->node == from) {
      if (at->holding != Holding::covered) *at = said;  // committed for good
    } else {
      said_.insert(at, said);
    }
  }
}

// With every heartbeat: answers get lost, and copies elsewhere heal.
void Core::ask_again(Output& out) {
  const std::vector<EntryId> asked = questions();
  for (const NodeId voter : other_voters()) send(voter, VoteRequest{false, false, last_id(), asked}, out);
}

std::vector<NodeId> Core::other_voters() const {
  std::vector<NodeId> voters;
  for (const ConfigurationAt& at : configurations_) {
    for (const NodeId member : at.configuration.members()) {
      if (member != options_.self && at.configuration.is_voter(member)) voters.push_back(member);
    }
  }
  std::sort(voters.begin(), voters.end());
  voters.erase(std::unique(voters.begin(), voters.end()), voters.end());
  return voters;
}

// By every configuration that may have governed the entry: from the last one known committed on.
bool Core::is_ruled_out(const Fault& fault) const {
  return std::all_of(configurations_.begin(), configurations_.end(), [&](const ConfigurationAt& at) {
    return raft::is_ruled_out(at.configuration, options_.self, fault.undecided,
                              [&](NodeId node) -> std::optional<Holding> {
                                for (const Said& said : said_) {
                                  if (said.index == fault.index && said.node == node) return said.holding;
                                }
                                return {};
                              });
  });
}

// The lowest first. Nothing that is committed is ever cut, whatever anybody says.
void Core::resolve(Output& out) {
  REEL_ASSERT(role_ == Role::leader && resolving_);
  if (faults_.empty()) return begin_term({}, out);
  const Fault lowest = faults_.front();
  if (holder_of(lowest.index) != NodeId()) return;
  if (const NodeId from = who_said(lowest.index, Holding::covered); from != NodeId())
    return out.push_back(SnapshotNeeded{from, id_at(lowest.index)});
  if (lowest.index > commit_ && is_ruled_out(lowest)) begin_term(lowest.index, out);
}

const Fault* Core::first_uncertain() const {
  const auto found = std::ranges::find_if(faults_, [this](const Fault& fault) {
    return fault.index > commit_ && who_said(fault.index, Holding::covered) == NodeId();
  });
  return found == faults_.end() ? nullptr : &*found;
}

// Rule: nothing is sent that may still be cut. Once that is over it does not begin again: new damage there ends the leadership.
bool Core::withholds_its_log() const {
  return resolving_ && (!resolving_checked_ || first_uncertain() != nullptr);
}

// Nobody else can win while this log is the longest, so they are given its end first, from the next heartbeat on. An end that
// is damaged too can be given to nobody; if it is ruled out, it goes out of turn, and that is all that this term does.
void Core::prepare_to_make_room(Output& out) {
  REEL_ASSERT(role_ == Role::leader && resolving_);
  resolving_checked_ = true;
  const Fault* uncertain = first_uncertain();
  const bool cuts = uncertain != nullptr && !is_alone() && holder_of(uncertain->index) == NodeId() &&
                    is_ruled_out(*uncertain);
  if (uncertain != nullptr && !cuts) return;
  const Index end = cuts ? uncertain->index : last_index() + 1;
  for (auto& [node, peer] : progress_) probe(peer, end);
  if (!cuts) return;
  begin_term(end, out);
  become_follower(term(), {}, out);
}

// What one can bring as a body no more, it has in a snapshot.
void Core::receive(NodeId from, const PeerMessage&, const FetchRequest& request, Output& out) {
  const bool covers = std::any_of(request.wanted.begin(), request.wanted.end(),
                                  [this](EntryId wanted) { return wanted.index <= base().index; });
  if (covers && role_ == Role::leader) offer_snapshot(from, out);
}

// An entry of the own term commits everything before it (Raft §8).
void Core::begin_term(std::optional<Index> cut, Output& out) {
  REEL_ASSERT(cut ? first_uncertain() != nullptr && first_uncertain()->index == *cut : faults_.empty());
  resolving_ = false;
  resolving_checked_ = false;
  said_.clear();
  const Index at = cut.value_or(last_index() + 1);
  const Entry empty{{term(), at, EntryKind::empty, 0, io::checksum(std::span<const std::byte>())}, {}};
  append(cut, {&empty, 1}, out);
  replicate(out);
}

std::optional<Index> Core::lost() const {
  if (!resolving_ || faults_.empty()) return std::nullopt;
  const Index lowest = faults_.front().index;
  const std::vector<NodeId> others = other_voters();
  const bool all = std::all_of(others.begin(), others.end(), [&](NodeId voter) {
    return std::any_of(said_.begin(), said_.end(), [&](const Said& said) {
      const bool brings = said.holding == Holding::have || said.holding == Holding::covered;
      return said.index == lowest && said.node == voter && !brings;
    });
  });
  return all ? std::optional(lowest) : std::nullopt;
}

}  // namespace reel::raft
