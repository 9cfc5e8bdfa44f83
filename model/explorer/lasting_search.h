// The search where messages last: a network that forgets nothing may deliver whatever was ever sent at any time, late,
// never, or again and again. That is every loss, order, delay and duplicate at once, so what it exhausts holds for any
// number of messages in flight and of duplicates. It is also far smaller than a search that counts them: what is in
// flight only grows, and so a state is known already if one was seen with the same nodes and at least its messages.
//
// Reductions beyond those that explorer.h names, and why each loses nothing:
//
// - Dominance. State S dominates S' if nodes, log of commits and proposals are equal, every message of S' is in S, S has
//   used no more of each other bound, and every follower that is in contact in S' is in S. Whatever S' can do, S can do, and
//   then dominates what S' became: messages are only added, a bound that S' may still use S may use, and contact can be
//   given up silently (explorer.h). So S' is not kept if S is known.
// - Overtaking. If S is found after S', then S' is not expanded any more, and S is expanded before all that only wait for
//   their depth: so what follows S catches up with what follows S', which would else all be found twice (the idea is that
//   of Herbreteau and Tran, "Improving search order for reachability testing in timed automata", 2015). S takes its turn no
//   later than S' would have: whatever so many steps reach is still dominated by a state of that depth. But the way to S may
//   be longer than its depth says, so a violation is looked for once more without overtaking, among four times as many states.
// - Answers at once. A message that does not change its receiver only adds answers to what is in flight. Doing so at once
//   leads to a state that dominates the one without. It is no step of its own.
// - Sleep sets (Godefroid, "Partial-order methods for the verification of concurrent systems", 1996, ch. 5). Steps of two nodes
//   commute, so of the two orders one is enough. Let S come from P by step b of one node, and let a be a step that an earlier
//   node could have taken in P. If that node has answered nothing new in S, then P·a·b dominates S·a (but for what is stale
//   in one order and not yet in the other, and the answers to it). P·a was looked at before S, so a state that dominates it
//   has its turn before S, and what b makes of that is known then (if b sleeps there, by induction over the turns). So a is
//   not taken in S. Two kinds never sleep: steps that are judged, which see the other nodes; and the steps of who overtakes,
//   whose turn comes early. Of the default bounds' steps this leaves out three in ten.
// - Stale messages are forgotten: those that their receiver is past for good (message_sets.h). That they really say
//   nothing is not believed: the core is asked for every message and every state of its receiver that turn up, whether
//   they can meet or not; of those that differ only in who is who, for one. If one is heeded, the search says so, and
//   begins again without this reduction.
// - Refused votes are forgotten, unless they bring a later term or say something about damaged entries. All that one can do
//   is to end a campaign, and who has given up can do nothing that a candidate cannot: whatever happens next, it comes to
//   the same as if the refusal arrived after it, or as if it had not happened, and nothing more is sent. So, step by step,
//   each run with refusals has one without that reaches the same states but for candidates in place of followers, and
//   sends no less. The judge sees no difference between these two. explorer_test.cc asks the core for each candidate,
//   refusal and next move that turn up, whether they can meet or not, and compares all that is judged.
#pragma once

#include "model/explorer/explorer.h"

namespace reel::explorer {

// Requires bounds.check() and bounds.in_flight == 0.
[[nodiscard]] Exploration explore_lasting(const Bounds& bounds, const Limits& limits,
                                          const Reductions& wanted);

}  // namespace reel::explorer
