#include "model/explorer/liveness.h"

#include <algorithm>
#include <deque>
#include <vector>

#include "io/ports/assert.h"
#include "node/raft/damage.h"

namespace reel::explorer {
namespace {

constexpr std::size_t kTurnsOfANode = 6;  // to campaign in
constexpr int kHeartbeatsOfATurn = 3;
constexpr int kMovesMax = 10'000;

NodeId id_of(const Replica& node) { return node.core().options().self; }
bool has_forgotten(const Replica& node) { return node.core().hard_state().forgot; }

// In its log or behind its snapshot, whole or not.
bool has_entry(const Replica& node, EntryId entry) {
  return entry.index.value <= node.disk().size() && node.disk()[entry.index.value - 1].id() == entry;
}

Move move_of_kind(MoveKind kind, std::uint64_t number = 0) {
  Move move;
  move.kind = kind;
  move.number = static_cast<std::uint8_t>(number);
  return move;
}

// The nodes that are left, and the one schedule.
class Calm {
 public:
  Calm(const Bounds& bounds, std::vector<Replica> nodes) : bounds_(bounds), nodes_(std::move(nodes)) {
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
  void hand_over();
  Replica* leader();
  bool is_settled();
  bool is_excused() const;
  bool can_bring(EntryId entry) const;
  bool can_rule_out(EntryId entry) const;
  void fail(const char* what);

  Bounds bounds_;
  std::vector<Replica> nodes_;
  Term last_term_;  // in which the silent may have said anything to these
  std::deque<Flight> flights_;
  int moves_ = 0;
  std::optional<model::Violation> wrong_;
};

// False: it is not allowed, or all is over.
bool Calm::make(Replica& node, const Move& move) {
  if (wrong_ || !node.allows(move, bounds_)) return false;
  const NodeId id = id_of(node);
  auto outcome = step_guarded(node, move, bounds_);
  if (!outcome || !outcome->violation.empty()) {
    wrong_ = model::violation(outcome ? "core" : "assertion", "node ", id,
                              ", after healing: ", outcome ? outcome->violation : outcome.error());
    return false;
  }
  for (Replica::Sent& sent : outcome->sent) flights_.push_back({id, std::move(sent)});
  if (nodes_.size() < bounds_.nodes && node.core().term() > last_term_ && node.core().lost())
    fail("call an entry lost that a silent one may have");
  if (++moves_ == kMovesMax) fail("never come to rest");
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
  const auto to = std::ranges::find(nodes_, flight.sent.to, id_of);
  if (to != nodes_.end()) make(*to, {MoveKind::receive, flight.from, &flight.sent.message});
  return true;
}

// What its host does.
bool Calm::fetch(Replica& node) {
  for (const raft::Fault& fault : node.core().faults()) {
    if (can_bring(node.core().at(fault.index)->id()))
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
  const auto fetches = [this](Replica& node) { return !wrong_ && fetch(node); };
  while (std::ranges::any_of(nodes_, writes) || deliver() || std::ranges::any_of(nodes_, fetches)) {
  }
}

Replica* Calm::leader() {
  const auto found =
      std::ranges::find(nodes_, Role::leader, [](const Replica& node) { return node.core().role(); });
  return found == nodes_.end() ? nullptr : &*found;
}

bool Calm::is_settled() {
  const Replica* const leads = leader();
  return leads != nullptr && leads->core().has_committed_in_term() &&
         std::ranges::all_of(nodes_, [leads](const Replica& node) {
           const raft::Core& core = node.core();
           const raft::Progress* known = leads->core().progress_of(id_of(node));
           if (known != nullptr && (known->forgot || known->match != core.last_index())) return false;
           return core.leader() == id_of(*leads) && core.condition() == raft::Condition::normal &&
                  core.last_id() == leads->core().last_id() && core.commit() == core.last_index() &&
                  node.open_reads() == 0;
         });
}

bool Calm::settle() {
  rest();
  for (std::size_t turn = 0; turn < kTurnsOfANode * nodes_.size(); ++turn) {
    for (int beat = 0; beat < kHeartbeatsOfATurn; ++beat) {
      make_everywhere(MoveKind::heartbeat);
      if (wrong_ || is_settled()) return !wrong_;
    }
    // Who cannot begin makes room by itself.
    if (Replica* leads = leader(); leads != nullptr && leads->core().resolving())
      make(*leads, move_of_kind(MoveKind::lose_quorum));
    if (leader() != nullptr) continue;
    make_everywhere(MoveKind::forget_leader);
    make(nodes_[turn % nodes_.size()], move_of_kind(MoveKind::campaign));
    rest();
  }
  return false;
}

// It takes no timer (thesis §3.10).
void Calm::hand_over() {
  Replica* const from = leader();
  const Replica* const to = from == &nodes_.front() ? &nodes_.back() : &nodes_.front();
  make(*from, move_of_kind(MoveKind::transfer, id_of(*to).value));
  rest();
  if (leader() != to) fail("cannot hand the lead over");
}

bool Calm::can_bring(EntryId entry) const {
  return std::ranges::any_of(nodes_, [entry](const Replica& node) {
    return has_entry(node, entry) && node.core().fault_at(entry.index) == nullptr;
  });
}

// recovery.md §4.6, by what is on the disks.
bool Calm::can_rule_out(EntryId entry) const {
  std::size_t without = 0, undecided = 0;
  for (const Replica& node : nodes_) {
    if (has_forgotten(node)) continue;
    if (!has_entry(node, entry)) {
      ++without;
    } else if (const raft::Fault* fault = node.core().fault_at(entry.index);
               fault != nullptr && fault->undecided) {
      ++undecided;
    }
  }
  return without >= raft::blocking(bounds_.nodes) || without + undecided == bounds_.nodes;
}

bool Calm::is_excused() const {
  const auto forgetful = static_cast<std::size_t>(std::ranges::count_if(nodes_, has_forgotten));
  if (forgetful > 0 && (nodes_.size() < bounds_.nodes || forgetful >= raft::blocking(bounds_.nodes)))
    return true;
  // What the most recent log lacks is not committed, and only has to be overwritten.
  const raft::Core& best = std::ranges::max_element(nodes_, {}, [](const Replica& node) {
                             return std::pair(!has_forgotten(node), node.core().last_id());
                           })->core();
  return std::ranges::any_of(best.faults(), [&](const raft::Fault& fault) {
    const EntryId entry = best.at(fault.index)->id();
    return !can_bring(entry) && !can_rule_out(entry);
  });
}

void Calm::fail(const char* what) {
  if (wrong_) return;
  wrong_ = model::violation("liveness", "the healed nodes ", what);
  for (const Replica& node : nodes_) {
    const raft::Core& core = node.core();
    std::string& text = wrong_->sentence;
    text += "; node " + std::to_string(id_of(node).value) + " ends as " + std::string(name_of(core.role())) +
            " of term " + std::to_string(core.term().value) + " with " + std::to_string(core.commit().value) +
            " of " + std::to_string(core.last_index().value) + " entries committed";
    if (!core.faults().empty())
      text += ", entry " + std::to_string(core.faults().front().index.value) + " damaged";
    if (has_forgotten(node)) text += ", without memory";
    if (node.open_reads() > 0) text += ", a read unanswered";
  }
}

std::optional<model::Violation> Calm::judge(const History& history) {
  if (!settle()) {
    if (!wrong_ && !is_excused()) fail("get no further");
    return wrong_;
  }
  const std::vector<EntryIdentity>& log = leader()->disk();
  for (std::size_t i = 0; i < history.count; ++i) {
    if (i < log.size() && log[i].term.value <= kTermsMax && code_of(log[i]) == history.committed[i]) continue;
    return model::violation("leader-completeness", "the healed nodes agree on a log without entry ", i + 1,
                            ", which was committed");
  }
  hand_over();
  return wrong_;
}

}  // namespace

std::optional<model::Violation> judge_liveness(const Bounds& bounds, std::span<const Replica* const> nodes,
                                               NodeSet healed, const History& history) {
  std::vector<Replica> left;
  for (std::size_t node = 0; node < nodes.size(); ++node) {
    if (healed[node]) left.push_back(*nodes[node]);
  }
  REEL_CHECK(left.size() >= raft::majority(bounds.nodes));
  return Calm(bounds, std::move(left)).judge(history);
}

}  // namespace reel::explorer
