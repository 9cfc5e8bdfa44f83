// A node that may have forgotten what it promised comes back (recovery.md §4.6): its disk was lost and made anew, or an old copy.
//
// Until then it stores what a leader sends, and neither votes nor counts, so every quorum is one of nodes that remember.
//
// 1. It asks all other voters for their terms. Whoever it ever voted for in some term has been in that term, and so has a voter
//    of each leader that it acknowledged anything to, as long as a majority remembers. So no promise of its own is of a term above
//    the highest one, B. But for a vote that is still on its way to a candidate that has lost its disk, too, and may come to that term
//    once more: that one's host must not let it in (raft.h, Received).
// 2. It enters term B + 1, which makes the leader of a term up to B give way (§5.1), and waits for the next one.
// 3. That one, of a term above B, was elected by a majority of others, and so has every entry that this node helped to commit.
//    Once an entry of such a term is committed, and durable here, everything before it is here as well, and the node is as good as
//    any other.
//
// All other voters have to answer once: one that is gone for good has to be replaced first, and until then nobody else may be. A
// restart begins anew.
#include <algorithm>

#include "node/raft/raft.h"

namespace reel::raft {

// With every heartbeat, and whenever nobody leads: messages get lost.
void Core::ask_for_terms(Output& out) {
  if (!hard_.forgot) return;
  for (const NodeId voter : other_voters()) {
    const auto told = recalled_of(voter);
    if (told == recalled_.end() || !told->remembers) send(voter, TermRequest{}, out);
  }
  raise_barrier(out);  // the voters may have changed since the last answer
}

// The answer leaves when the term is durable: it must not fall behind what was said.
void Core::receive(NodeId from, const PeerMessage& message, const TermRequest&, Output& out) {
  send(from, TermReply{message.incarnation, !hard_.forgot}, out, {}, promise_ticket());
}

void Core::receive(NodeId from, const PeerMessage& message, const TermReply& reply, Output& out) {
  // An answer to an earlier life may be older than what that promised.
  if (!hard_.forgot || reply.asked != options_.incarnation) {
    ++counters_.stale;
    return;
  }
  const auto at = std::lower_bound(recalled_.begin(), recalled_.end(), from,
                                   [](const Recalled& one, NodeId node) { return one.node < node; });
  if (at != recalled_.end() && at->node == from) {
    // What it said without memory may be below what it knew. Once there is a barrier, its term may be one that followed from ours.
    if (!barrier_ && !at->remembers && reply.remembers) at->term = std::max(at->term, message.term);
    at->remembers = reply.remembers;
  } else {
    recalled_.insert(at, {from, message.term, reply.remembers});
  }
  raise_barrier(out);
}

Term Core::highest_recalled() const {
  Term highest = barrier_.value_or(term());
  for (const Recalled& one : recalled_) highest = std::max(highest, one.term);
  return highest;
}

void Core::raise_barrier(Output& out) {
  if (!all_recalled()) return;
  const Term highest = highest_recalled();
  if (highest == barrier_) return;
  barrier_ = highest;
  if (term() > highest) return;
  become_follower(highest + 1, {}, out);
  save_hard_state(out);
}

std::vector<Core::Recalled>::const_iterator Core::recalled_of(NodeId node) const {
  return std::find_if(recalled_.begin(), recalled_.end(),
                      [node](const Recalled& one) { return one.node == node; });
}

bool Core::all_recalled() const {
  const std::vector<NodeId> voters = other_voters();
  const auto told = [this](NodeId voter) { return recalled_of(voter) != recalled_.end(); };
  if (!std::all_of(voters.begin(), voters.end(), told)) return false;
  return quorum_value(configuration(), [this](NodeId node) -> std::uint64_t {
           const auto found = recalled_of(node);
           return found != recalled_.end() && found->remembers ? 1 : 0;
         }) == 1;
}

void Core::readmit(Output& out) {
  if (!hard_.forgot || !barrier_) return;
  const Index held = std::min(commit_, durable_);
  if (term_at(held) <= highest_recalled() || is_damaged_up_to(held) || !all_recalled()) return;
  hard_.forgot = false;  // the barrier stays until that is durable
  recalled_.clear();
  save_hard_state(out);
}

}  // namespace reel::raft
