#include "model/explorer/step_rules.h"

#include <algorithm>

namespace reel::explorer {
namespace {

// Raft §5.1; and who forgot passes all terms that it was told (node/raft/readmission.cc).
bool has_reason_for_its_term(const raft::Input& input, const raft::Core& core) {
  if (core.role() == Role::candidate || core.hard_state().forgot) return true;
  if (const auto* restored = std::get_if<raft::Restored>(&input)) return restored->last.term == core.term();
  const auto* received = std::get_if<raft::Received>(&input);
  return received != nullptr && received->message.term == core.term();
}

// Terms never fall along a log, so one that ends in `last` cannot hold it.
bool is_beyond(EntryId entry, EntryId last) { return entry.index > last.index || entry.term > last.term; }

// While two look for where their logs meet, neither names an entry that the other has just ruled out (Raft §5.3, S35).
bool names_what_is_ruled_out(const raft::Received& heard, const PeerBody& said, const raft::Core& core) {
  if (const auto* request = std::get_if<AppendRequest>(&heard.message.body)) {
    const auto* reply = std::get_if<AppendReply>(&said);
    return reply != nullptr && !reply->accepted && is_beyond(reply->hint, request->previous);
  }
  const auto* refusal = std::get_if<AppendReply>(&heard.message.body);
  const auto* probe = std::get_if<AppendRequest>(&said);
  const raft::Progress* peer = core.progress_of(heard.from);
  if (refusal == nullptr || refusal->accepted || probe == nullptr || probe->entries.empty() ||
      peer == nullptr)
    return false;
  // A refusal may be older than an acknowledgement, and a log may begin behind what it names.
  return probe->previous.index > std::max(peer->match, core.base().index) &&
         is_beyond(probe->previous, refusal->hint);
}

// A round has its number within a term (node/message.h). To see one of another term confirm a stale read takes three of them and a crash.
bool echoes_another_term(const PeerMessage& heard, const PeerMessage& said) {
  const auto* reply = std::get_if<AppendReply>(&said.body);
  return reply != nullptr && reply->round != 0 && said.term != heard.term;
}

}  // namespace

std::optional<std::string> judge_step(Term before, const raft::Input& input, const raft::Core& core,
                                      const raft::Output& out) {
  if (core.term() > before && !has_reason_for_its_term(input, core))
    return "enters a term that it has not heard of, and does not campaign in it";
  const auto* heard = std::get_if<raft::Received>(&input);
  if (heard == nullptr) return std::nullopt;
  for (const raft::Effect& effect : out) {
    const auto* sent = std::get_if<raft::Outgoing>(&effect);
    if (sent == nullptr || sent->to != heard->from) continue;
    if (echoes_another_term(heard->message, sent->message)) return "confirms a round of one term in another";
    if (names_what_is_ruled_out(*heard, sent->message.body, core))
      return "looks for a common entry where it was just told that there is none";
  }
  return std::nullopt;
}

}  // namespace reel::explorer
