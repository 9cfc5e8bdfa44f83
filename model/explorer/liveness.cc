#include "model/explorer/liveness.h"

#include <algorithm>
#include <deque>
#include <vector>

#include "io/ports/assert.h"
#include "model/explorer/obligation.h"

namespace reel::explorer {
namespace {

constexpr std::size_t kTurnsOfANode = 6;  // to campaign in
constexpr int kHeartbeatsOfATurn = 3;
constexpr int kMovesMax = 10'000;

Move move_of_kind(MoveKind kind, std::uint64_t number = 0) {
  Move move;
  move.kind = kind;
  move.number = static_cast<std::uint8_t>(number);
  return move;
}

// The nodes that are left, and the one schedule.
class Calm {
 public:
  Calm(const Bounds& bounds, std::vector<Replica> nodes, NodeSet healed)
      : bounds_(bounds), nodes_(std::move(nodes)), healed_(healed) {
    bounds_.terms = UINT32_MAX;
    bounds_.pre_campaigns = 1;
    for (const Replica& node : nodes_) last_term_ = std::max(last_term_, node.core().term());
  }

  std::optional<model::Violation> judge(const History& history);

 private:
  struct Flight {
    NodeId from;
    Replica::Sent sent;
  };

  bool make(Replica& node, const Move& move);
  void make_everywhere(MoveKind kind);
  bool deliver();
  bool fetch(Replica& node);
  void rest();
  bool settle();
  void mind(Replica& leads);
  void disturb();
  void hand_over();
  Replica* leader();
  bool is_settled();
  void fail(const char* what);

  Bounds bounds_;
  std::vector<Replica> nodes_;
  NodeSet healed_;
  Index common_;    // all members hold the log up to here, and their leader has heard so
  Term last_term_;  // in which the silent may have said anything to these
  std::deque<Flight> flights_;
  int moves_ = 0;
  std::optional<model::Violation> wrong_;
};

// False: it is not allowed, or all is over.
bool Calm::make(Replica& node, const Move& move) {
  if (wrong_ || !node.allows(move, bounds_)) return false;
  const NodeId id = node.id();
  auto outcome = step_guarded(node, move, bounds_);
  if (!outcome || !outcome->violation.empty()) {
    wrong_ = model::violation(outcome ? "core" : "assertion", "node ", id,
                              ", after healing: ", outcome ? outcome->violation : outcome.error());
    return false;
  }
  for (Replica::Sent& sent : outcome->sent) {
    const auto* append = std::get_if<AppendRequest>(&sent.message.body);
    if (append != nullptr && !append->entries.empty() && append->previous.index < common_ &&
        healed_[sent.to.value - 1])
      fail("send each other entries that all of them have");
    flights_.push_back({id, std::move(sent)});
  }
  if (node.core().term() > last_term_ && node.core().lost() && (node.voters().all() & ~healed_).any())
    fail("call an entry lost that a silent one may have");
  if (++moves_ == kMovesMax) fail("never come to rest");
  if (outcome->became_leader && common_ != Index()) {
    for (const Replica& other : nodes_) make(node, move_of_kind(MoveKind::reset, other.id().value));
  }
  return true;
}

void Calm::make_everywhere(MoveKind kind) {
  for (Replica& node : nodes_) make(node, move_of_kind(kind));
  rest();
}

bool Calm::deliver() {
  if (flights_.empty()) return false;
  const Flight flight = std::move(flights_.front());
  flights_.pop_front();
  const auto to = std::ranges::find(nodes_, flight.sent.to, &Replica::id);
  if (to != nodes_.end()) make(*to, {MoveKind::receive, flight.from, &flight.sent.message});
  return true;
}

// What its host does.
bool Calm::fetch(Replica& node) {
  for (const raft::Fault& fault : node.core().faults()) {
    if (can_bring(nodes_, node.core().at(fault.index)->id()))
      return make(node, move_of_kind(MoveKind::repair, fault.index.value));
  }
  return false;
}

// Until nothing happens without a timer. A body is fetched when no disk has anything to do.
void Calm::rest() {
  const auto writes = [this](Replica& node) {
    return make(node, move_of_kind(MoveKind::hard_state_durable)) ||
           make(node, move_of_kind(MoveKind::append_durable));
  };
  const auto fetches = [this](Replica& node) { return fetch(node); };
  while (std::ranges::any_of(nodes_, writes) || deliver() || std::ranges::any_of(nodes_, fetches)) {
  }
}

Replica* Calm::leader() {
  const auto found = std::ranges::find_if(nodes_, &Replica::leads);
  return found == nodes_.end() ? nullptr : &*found;
}

bool Calm::is_settled() {
  const Replica* const leads = leader();
  return leads != nullptr && leads->core().has_committed_in_term() && leads->voters().outgoing == 0 &&
         leads->core().transfer_target() == NodeId() &&
         std::ranges::all_of(nodes_, [leads](const Replica& node) {
           const raft::Core& core = node.core();
           if (!leads->core().configuration().is_member(node.id())) return !node.leads();
           const raft::Progress* known = leads->core().progress_of(node.id());
           if (known != nullptr && (known->forgot || known->match != core.last_index())) return false;
           return core.leader() == leads->id() && core.condition() == raft::Condition::normal &&
                  core.last_id() == leads->core().last_id() && core.commit() == core.last_index() &&
                  node.open_reads() == 0;
         });
}

bool Calm::settle() {
  rest();
  std::size_t campaigns = 0;
  for (std::size_t turn = 0; turn < kTurnsOfANode * nodes_.size(); ++turn) {
    for (int beat = 0; beat < kHeartbeatsOfATurn; ++beat) {
      make_everywhere(MoveKind::heartbeat);
      if (wrong_ || is_settled()) return !wrong_;
    }
    for (Replica& node : nodes_) {
      if (node.leads()) mind(node);
    }
    // Who has a leader is in contact again with the next heartbeat.
    make_everywhere(MoveKind::forget_leader);
    if (leader() != nullptr) continue;
    make(nodes_[campaigns++ % nodes_.size()], move_of_kind(MoveKind::campaign));
    rest();
  }
  return false;
}

// What a leader's quorum timer and its host come to. Who cannot begin makes room by itself.
void Calm::mind(Replica& leads) {
  const Voters voters = leads.voters();
  if (!voters.have_quorum_in(healed_)) {
    make(leads, move_of_kind(MoveKind::lose_quorum));
  } else if (leads.core().resolving() || leads.core().transfer_target() != NodeId()) {
    make(leads, move_of_kind(MoveKind::check_quorum));
  } else if (voters.outgoing != 0) {
    make(leads, move_of_kind(MoveKind::set_voters, voters.incoming));
  }
}

void Calm::disturb() {
  const Replica* const leads = leader();
  for (Replica& node : nodes_) {
    make(node, move_of_kind(MoveKind::forget_leader));
    if (!make(node, move_of_kind(MoveKind::campaign))) continue;
    rest();
    make_everywhere(MoveKind::heartbeat);
    if (leader() != leads || !is_settled()) return fail("lose their leader because one of them misses it");
  }
}

// It takes no timer (thesis §3.10).
void Calm::hand_over() {
  Replica* const from = leader();
  const auto to = std::ranges::find_if(nodes_, [from](const Replica& node) {
    return &node != from && from->core().configuration().is_voter(node.id());
  });
  if (to == nodes_.end()) return;
  make(*from, move_of_kind(MoveKind::transfer, to->id().value));
  rest();
  if (leader() != &*to) fail("cannot hand the lead over");
}

void Calm::fail(const char* what) {
  if (wrong_) return;
  wrong_ = model::violation("liveness", "the healed nodes ", what);
  for (const Replica& node : nodes_) {
    const raft::Core& core = node.core();
    std::string& text = wrong_->sentence;
    text += "; node " + std::to_string(node.id().value) + " ends as " + std::string(name_of(core.role())) +
            " of term " + std::to_string(core.term().value) + " with " + std::to_string(core.commit().value) +
            " of " + std::to_string(core.last_index().value) + " entries committed";
    if (!core.faults().empty())
      text += ", entry " + std::to_string(core.faults().front().index.value) + " damaged";
    if (node.has_forgotten()) text += ", without memory";
    if (node.open_reads() > 0) text += ", a read unanswered";
  }
}

std::optional<model::Violation> Calm::judge(const History& history) {
  if (!settle()) {
    if (!wrong_ && !is_excused(nodes_)) fail("get no further");
    return wrong_;
  }
  const std::vector<EntryIdentity>& log = leader()->disk();
  for (std::size_t i = 0; i < history.count; ++i) {
    if (i < log.size() && log[i].term.value <= kTermsMax && code_of(log[i]) == history.committed[i]) continue;
    return model::violation("leader-completeness", "the healed nodes agree on a log without entry ", i + 1,
                            ", which was committed");
  }
  common_ = leader()->core().last_index();
  disturb();
  if (!wrong_) hand_over();
  return wrong_;
}

}  // namespace

std::optional<model::Violation> judge_liveness(const Bounds& bounds, std::span<const Replica* const> nodes,
                                               NodeSet healed, const History& history) {
  std::vector<Replica> left;
  for (std::size_t node = 0; node < nodes.size(); ++node) {
    if (healed[node]) left.push_back(*nodes[node]);
  }
  REEL_CHECK(!left.empty());
  return Calm(bounds, std::move(left), healed).judge(history);
}

}  // namespace reel::explorer
