#include "model/explorer/liveness.h"

#include <algorithm>
#include <deque>
#include <vector>

#include "io/ports/assert.h"
#include "node/raft/damage.h"

namespace reel::explorer {
namespace {

constexpr std::size_t kTurnsOfANode = 8;  // to campaign in
constexpr int kHeartbeatsOfATurn = 3;
constexpr int kMovesMax = 10'000;

NodeId id_of(const Replica& node) { return node.core().options().self; }
bool is_leader(const Replica& node) { return node.core().role() == Role::leader; }
bool has_forgotten(const Replica& node) { return node.core().hard_state().forgot; }

// In its log or behind its snapshot, whole or not.
bool has_entry(const Replica& node, EntryId entry) {
  return entry.index.value <= node.disk().size() && node.disk()[entry.index.value - 1].id() == entry;
}

// Of its log, from this index on, if it has that entry there; index 0: the first ones and all that follow.
std::vector<Voters> voters_since(const Replica& node, Index index, Code code, const Bounds& bounds) {
  std::vector<Voters> all;
  if (index == Index()) all.push_back(first_voters(bounds));
  for (const auto part : {node.covered(), node.core().log()}) {
    for (const EntryIdentity& entry : part) {
      const auto voters = voters_of(entry);
      if (voters && (!all.empty() || (entry.index == index && code_of(entry) == code)))
        all.push_back(*voters);
    }
  }
  return all;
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
  bool is_excused() const;
  bool can_bring(EntryId entry) const;
  bool can_rule_out(EntryId entry, NodeSet half) const;
  bool cannot_readmit() const;
  NodeSet remembering() const;
  bool can_win(const Replica& node) const;
  bool cannot_resolve(const raft::Core& core) const;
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
  const NodeId id = id_of(node);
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
    for (const Replica& other : nodes_) make(node, move_of_kind(MoveKind::reset, id_of(other).value));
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
  const auto fetches = [this](Replica& node) { return fetch(node); };
  while (std::ranges::any_of(nodes_, writes) || deliver() || std::ranges::any_of(nodes_, fetches)) {
  }
}

Replica* Calm::leader() {
  const auto found = std::ranges::find_if(nodes_, is_leader);
  return found == nodes_.end() ? nullptr : &*found;
}

bool Calm::is_settled() {
  const Replica* const leads = leader();
  return leads != nullptr && leads->core().has_committed_in_term() && leads->voters().outgoing == 0 &&
         leads->core().transfer_target() == NodeId() &&
         std::ranges::all_of(nodes_, [leads](const Replica& node) {
           const raft::Core& core = node.core();
           if (!leads->core().configuration().is_member(id_of(node))) return !is_leader(node);
           const raft::Progress* known = leads->core().progress_of(id_of(node));
           if (known != nullptr && (known->forgot || known->match != core.last_index())) return false;
           return core.leader() == id_of(*leads) && core.condition() == raft::Condition::normal &&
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
      if (is_leader(node)) mind(node);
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
    return &node != from && from->core().configuration().is_voter(id_of(node));
  });
  if (to == nodes_.end()) return;
  make(*from, move_of_kind(MoveKind::transfer, id_of(*to).value));
  rest();
  if (leader() != &*to) fail("cannot hand the lead over");
}

bool Calm::can_bring(EntryId entry) const {
  return std::ranges::any_of(nodes_, [entry](const Replica& node) {
    return has_entry(node, entry) && node.core().fault_at(entry.index) == nullptr;
  });
}

// recovery.md §4.6, by what is on the disks.
bool Calm::can_rule_out(EntryId entry, NodeSet half) const {
  std::size_t without = 0, undecided = 0;
  for (const Replica& node : nodes_) {
    if (has_forgotten(node) || !half[id_of(node).value - 1]) continue;
    if (!has_entry(node, entry)) {
      ++without;
    } else if (const raft::Fault* fault = node.core().fault_at(entry.index);
               fault != nullptr && fault->undecided) {
      ++undecided;
    }
  }
  return without + undecided == half.count() || without >= raft::blocking(half.count());
}

// Where one leads, only its members matter.
bool Calm::cannot_readmit() const {
  const NodeSet remember = remembering();
  if (remember == healed_) return false;
  const bool is_led = std::ranges::any_of(nodes_, is_leader);
  return std::ranges::any_of(nodes_, [&](const Replica& node) {
    if (is_led && !is_leader(node)) return false;
    return std::ranges::any_of(node.core().configurations(), [&](const raft::ConfigurationAt& at) {
      const Voters voters = voters_of(at.configuration);
      const auto waits = [&](const Replica& one) {
        return has_forgotten(one) && at.configuration.is_member(id_of(one));
      };
      return std::ranges::any_of(nodes_, waits) &&
             ((voters.all() & ~healed_).any() || !voters.have_quorum_in(remember));
    });
  });
}

NodeSet Calm::remembering() const {
  NodeSet remember;
  for (const Replica& node : nodes_) remember[id_of(node).value - 1] = !has_forgotten(node);
  return remember;
}

bool Calm::can_win(const Replica& node) const {
  NodeSet votes = remembering();
  for (const Replica& voter : nodes_) {
    if (voter.core().last_id() > node.core().last_id()) votes &= ~only(id_of(voter));
  }
  const auto names_it = [&](const raft::ConfigurationAt& at) {
    return at.configuration.is_voter(id_of(node));
  };
  return !has_forgotten(node) && std::ranges::any_of(node.core().configurations(), names_it) &&
         node.voters().have_quorum_in(votes);
}

// By what this node knows of commits, and so of the voters.
bool Calm::cannot_resolve(const raft::Core& core) const {
  return std::ranges::any_of(core.faults(), [&](const raft::Fault& fault) {
    const EntryId entry = core.at(fault.index)->id();
    const auto may_have_committed = [&](const raft::ConfigurationAt& at) {
      const Voters voters = voters_of(at.configuration);
      return !can_rule_out(entry, voters.incoming) || !can_rule_out(entry, voters.outgoing);
    };
    return !can_bring(entry) &&
           (entry.index <= core.commit() || std::ranges::any_of(core.configurations(), may_have_committed));
  });
}

bool Calm::is_excused() const {
  if (cannot_readmit()) return true;
  // What one that can win lacks is not committed, and only has to be overwritten.
  bool some = false;
  for (const Replica& node : nodes_) {
    if (!can_win(node)) continue;
    if (!cannot_resolve(node.core())) return false;
    some = true;
  }
  return some;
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
  common_ = leader()->core().last_index();
  disturb();
  if (!wrong_) hand_over();
  return wrong_;
}

}  // namespace

bool are_a_quorum(const Bounds& bounds, std::span<const Replica* const> nodes, NodeSet healed,
                  const History& history) {
  std::size_t last = history.count;
  while (last > 0 && history.committed[last - 1] % 16 != kConfigurationNumber) --last;
  const Code code = last == 0 ? Code() : history.committed[last - 1];
  bool known = false;
  for (std::size_t node = 0; node < nodes.size(); ++node) {
    if (!healed[node]) continue;
    for (const Voters voters : voters_since(*nodes[node], Index(last), code, bounds)) {
      if (!voters.have_quorum_in(healed)) return false;
      known = true;
    }
  }
  return known;
}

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
