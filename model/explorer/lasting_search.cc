#include "model/explorer/lasting_search.h"

#include <algorithm>
#include <array>
#include <bit>
#include <deque>
#include <functional>
#include <span>
#include <utility>

#include "io/ports/assert.h"
#include "model/explorer/dead_ends.h"
#include "model/explorer/known_states.h"
#include "model/explorer/message_sets.h"
#include "model/explorer/reactions.h"
#include "model/explorer/world.h"

namespace reel::explorer {
namespace {

constexpr std::uint64_t kSituationsBetweenReports = 512;
constexpr std::uint32_t kNone = UINT32_MAX;
constexpr FlightNumber kUnnumbered = UINT16_MAX;

struct State {
  std::array<ReplicaNumber, kNodesMax> nodes{};
  std::uint32_t history = 0;
  SetNumber sent = 0;
  Used used;
  std::uint32_t number = 0;  // in order of discovery

  // As words, because this is asked of every successor.
  using Words = std::array<std::uint32_t, kNodesMax + 3 + kBudgets / 4>;
  friend bool operator==(const State& one, const State& other) {
    const auto a = std::bit_cast<Words>(one);
    const auto b = std::bit_cast<Words>(other);
    std::uint32_t differ = 0;
    for (std::size_t i = 0; i < a.size(); ++i) differ |= a[i] ^ b[i];
    return differ == 0;
  }
};

// Successors that were made lately. Two nodes that move one after the other may do so in either order, so many a state is made
// again soon, and is known then: whatever dominated it, something does.
class RecentStates {
 public:
  // False: it is one of them. The state has no number yet.
  bool add(const State& state) {
    std::uint64_t sum = state.history;
    for (const std::uint32_t part : state.nodes) sum = (sum + part) * 0x9e3779b97f4a7c15ull;
    State& last = states_[((sum + state.sent) * 0x9e3779b97f4a7c15ull) >> (64 - kBits)];
    if (last == state) return false;
    last = state;
    return true;
  }

 private:
  static constexpr unsigned kBits = 11;
  std::vector<State> states_ = std::vector<State>(std::size_t{1} << kBits);
};

// The steps of a state that need not be taken (lasting_search.h): those of these nodes that are not judged and read no news.
struct SleepSet {
  std::uint32_t news = 0;   // a bit for each message that the parent had not, folded
  std::uint32_t nodes = 0;  // a bit for each

  static std::uint32_t bit_of(FlightNumber flight) { return 1u << flight % 32; }
  bool holds(std::uint32_t node) const { return (nodes >> node & 1) != 0; }
  bool holds(std::uint32_t node, FlightNumber flight) const {
    return holds(node) && (news & bit_of(flight)) == 0;
  }
};

// A step, enough to play it again.
struct Step {
  std::uint8_t node = 0;
  bool forgets = false;
  MoveCode move = 0;
};

// A set of messages that is asked for its members all the time.
class Marks {
 public:
  void begin_with(std::span<const FlightNumber> members) {
    ++round_;
    for (const FlightNumber member : members) add(member);
  }
  // False: it was there.
  bool add(FlightNumber number) {
    if (number >= rounds_.size()) rounds_.resize(number + 1u);
    return std::exchange(rounds_[number], round_) != round_;
  }
  void remove(FlightNumber number) { rounds_[number] = 0; }

 private:
  std::vector<std::uint64_t> rounds_;  // in which it was added last
  std::uint64_t round_ = 0;
};

class LastingSearch {
 public:
  LastingSearch(const Bounds& bounds, const Limits& limits, const Reductions& reductions)
      : bounds_(bounds),
        limits_(limits),
        reductions_(reductions),
        own_moves_(bounds, reductions.lazy_contact),
        steps_(bounds, true),
        histories_(steps_),
        sets_(bounds, steps_),
        reactions_(steps_, sets_),
        known_(sets_),
        dead_ends_(bounds, steps_, histories_, reductions.symmetry) {
    // A node without memory begins at term 0 again.
    if (bounds.wipes > 0) reductions_.stale_messages = reductions_.refusals = false;
  }

  Exploration run();

 private:
  struct Successor {
    State state;
    Step taken;
    std::uint32_t transition = 0;
    bool repeats = false;  // another one
    Sighting sighting;
    SleepSet asleep;
  };
  struct Waiting {
    State state;
    SleepSet asleep;
  };
  // The first replica that is another one but for who is who; and what nodes are called there.
  struct Twin {
    ReplicaNumber replica = 0;
    std::array<std::uint8_t, kNodesMax> names{};
  };
  struct Origin {
    std::uint32_t parent = 0;
    Step step;
  };

  State initial();
  void expand(const State& state, SleepSet asleep);
  void moves(const State& state, std::uint32_t node, const ReplicaInfo& info);
  void lose_power(const State& from, const State& state, std::uint32_t node);
  void deliveries(const State& state, std::uint32_t node, const ReplicaInfo& info);
  bool is_judged(const State& state, const Step& step);
  void plan(const State& state, const Step& step) {
    successors_.push_back({state, step, 0, false, {}, {}});
    successors_.back().state.number = 0;
  }
  void take_steps(const State& from);
  bool repeats_another(std::size_t place) const;
  void look_up_transitions();
  void keep_new_ones(const State& from);
  std::uint32_t origin_of(std::uint32_t parent, std::span<const Step> steps);
  ReplicaNumber mover_of(const State& state, const Step& step);
  std::uint32_t transition_of(const State& state, const Step& step) {
    return steps_.transition_number(mover_of(state, step), step.move);
  }
  bool step(State& state, const Step& step) { return step_by(state, step, transition_of(state, step)); }
  bool step_by(State& state, const Step& step, std::uint32_t number);
  SleepSet sleep_set_after(const Step& step) const;
  SetNumber remaining(const State& state, bool all);
  bool is_mere_refusal(const State& state, FlightNumber number, NodeClass receiver);
  void show(const State& state);
  void show_power_lost(const State& state);
  std::optional<model::Violation> judge_move(State& state, const Step& step, const Transition& transition,
                                             ReplicaNumber before);
  FlightNumber flight_of(std::uint32_t from, std::size_t place);
  void take_at_hand(SetNumber set);
  void send(std::uint32_t from, SentSpan answer);
  void answer(const State& state, std::uint32_t changed);
  void answer_one(const State& state, FlightNumber number);
  Sighting sighting_of(const State& state);
  void keep(State state, const Sighting& sighting, std::uint32_t number, SleepSet asleep = {});
  std::size_t canonical(const State& state, std::uint64_t& key) const;
  void doubt();
  Twin find_twin(ReplicaNumber replica);
  bool is_asked_of_twin(ReplicaNumber replica, const Flight& flight);
  bool is_heeded(ReplicaNumber replica, FlightNumber flight);
  std::size_t waiting() const { return frontier_.size() + overtakers_.size(); }
  Waiting take_next();
  std::optional<End> must_end();
  std::uint64_t bytes() const;
  Progress progress() const;
  std::vector<Act> path();

  Bounds bounds_;
  Limits limits_;
  Reductions reductions_;
  OwnMoves own_moves_;
  Steps steps_;
  Histories histories_;
  MessageSets sets_;
  Reactions reactions_;
  KnownStates known_;
  DeadEnds dead_ends_;
  std::deque<Waiting> frontier_;
  std::uint64_t left_ = 1;  // of those, at this depth
  std::deque<Waiting> overtakers_;
  std::deque<Origin> origins_;  // by number of state
  std::uint64_t states_ = 0;
  std::uint64_t transitions_ = 0;
  std::uint64_t expanded_ = 0;
  std::uint32_t depth_ = 0;
  std::optional<model::Violation> violation_;
  Origin broken_;
  std::optional<Act> healing_;         // that broke it instead of a step
  std::vector<Step> fallen_;           // the crashes of a power loss in the making
  SleepSet asleep_;                    // of the state that is being expanded
  std::vector<Successor> successors_;  // likewise; node by node, rising
  RecentStates recent_;
  // Messages that are at hand, also by receiver; most steps from one state begin with the same.
  SetNumber at_hand_ = kNone;
  Marks marks_;
  std::array<std::vector<FlightNumber>, kNodesMax> inboxes_;
  // Of the successor in the making: messages that its parent had not; those that are to be answered; all that remain.
  std::vector<FlightNumber> fresh_;
  std::vector<FlightNumber> unanswered_;
  std::vector<FlightNumber> remaining_;
  std::vector<FlightNumber> sent_flights_;  // by place among what transitions send
  std::vector<Act>* told_ = nullptr;        // while a path is told: what is answered at once, too
  NumberTable first_twins_;
  std::vector<Twin> twins_;  // by replica
  std::size_t doubted_replicas_ = 0;
  std::size_t doubted_flights_ = 0;
  bool heeded_ = false;
};

State LastingSearch::initial() {
  State state;
  for (std::uint32_t node = 0; node < bounds_.nodes; ++node) state.nodes[node] = steps_.initial(node);
  state.history = histories_.number_of({});
  return state;
}

// ---- known states

// The permutation under which the nodes' digest is least, and that digest with what must be equal beside them.
std::size_t LastingSearch::canonical(const State& state, std::uint64_t& key) const {
  std::array<const std::uint64_t*, kNodesMax> digests{};
  for (std::uint32_t node = 0; node < bounds_.nodes; ++node)
    digests[node] =
        reductions_.lazy_contact ? steps_.skeletons(state.nodes[node]) : steps_.digests(state.nodes[node]);
  std::uint64_t least = UINT64_MAX;
  std::uint64_t least_sent = UINT64_MAX;
  std::size_t best = 0;
  const std::size_t permutations = reductions_.symmetry ? steps_.permutations() : 1;
  for (std::size_t permutation = 0; permutation < permutations; ++permutation) {
    std::uint64_t total = histories_.digests(state.history)[permutation];
    for (std::uint32_t node = 0; node < bounds_.nodes; ++node) total += digests[node][permutation];
    total = mixed(total);
    const std::uint64_t sent = sets_.digests(state.sent)[permutation];
    if (total > least || (total == least && sent >= least_sent)) continue;
    least = total;
    least_sent = sent;
    best = permutation;
  }
  // Proposals and reads are numbered: another number is another content.
  key = mixed(least + mixed(state.used.of(Budget::proposals) * 256u + state.used.of(Budget::reads) + 1u));
  if (key == 0) key = 1;
  return best;
}

Sighting LastingSearch::sighting_of(const State& state) {
  Sighting sighting;
  const std::size_t permutation = canonical(state, sighting.key);
  sighting.sent = sets_.renamed(state.sent, permutation);
  sighting.used = state.used;
  for (std::uint32_t node = 0; node < bounds_.nodes; ++node) {
    if (steps_.heeds_contact(state.nodes[node]))
      sighting.in_contact |= static_cast<std::uint8_t>(1u << steps_.name_of(permutation, node));
  }
  return sighting;
}

// Requires that no known state covers it.
void LastingSearch::keep(State state, const Sighting& sighting, std::uint32_t number, SleepSet asleep) {
  state.number = number;
  ++states_;
  show(state);
  const bool overtakes = known_.add(sighting, number);
  if (overtakes && reductions_.overtaking) {
    overtakers_.push_back({state, {}});
  } else {
    frontier_.push_back({state, asleep});
  }
}

void LastingSearch::show(const State& state) {
  if (limits_.shapes != nullptr)
    limits_.shapes->push_back(shape_of(steps_, histories_, state.nodes, state.history));
  if (limits_.judged != nullptr)
    limits_.judged->push_back(judged_shape_of(steps_, histories_, state.nodes, state.history));
}

void LastingSearch::show_power_lost(const State& state) {
  if (!limits_.power_lost) return;
  std::array<const Replica*, kNodesMax> nodes{};
  for (std::uint32_t node = 0; node < bounds_.nodes; ++node) nodes[node] = &steps_.replica(state.nodes[node]);
  limits_.power_lost(std::span(nodes.data(), bounds_.nodes));
}

// ---- steps

void LastingSearch::expand(const State& state, SleepSet asleep) {
  if (auto dead = limits_.liveness ? dead_ends_.find(state.nodes, state.history) : std::nullopt) {
    violation_ = std::move(dead->violation);
    broken_.parent = state.number;
    healing_ = dead->healing;
    return;
  }
  asleep_ = asleep;
  if (own_moves_.has(state.used, Budget::power_losses)) {
    State next = state;
    next.used.spend(Budget::power_losses);
    lose_power(state, next, 0);
  }
  take_at_hand(state.sent);
  for (std::uint32_t node = 0; node < bounds_.nodes && !violation_; ++node) {
    const ReplicaInfo info = steps_.info(state.nodes[node]);
    moves(state, node, info);
    deliveries(state, node, info);
  }
  take_steps(state);
}

// Stage by stage for all of them, so that the memory is on its way when it is asked.
void LastingSearch::take_steps(const State& from) {
  look_up_transitions();
  std::size_t unknown = 0;  // so many are kept, at the front
  for (std::size_t i = 0; i < successors_.size() && !violation_; ++i) {
    ++transitions_;
    Successor& successor = successors_[i];
    if (successor.repeats) continue;
    if (!step_by(successor.state, successor.taken, successor.transition)) {
      broken_ = {from.number, successor.taken};
    } else if (recent_.add(successor.state)) {
      successor.sighting = sighting_of(successor.state);
      successor.asleep = sleep_set_after(successor.taken);
      successors_[unknown++] = successor;
    }
  }
  successors_.resize(unknown);
  keep_new_ones(from);
  successors_.clear();
}

// One before it does the same: it leaves the same node, sends the same, and has used as much.
bool LastingSearch::repeats_another(std::size_t place) const {
  const Successor& successor = successors_[place];
  const Transition& made = steps_.transition(successor.transition);
  for (std::size_t i = place; i-- > 0;) {
    if (successors_[i].taken.node != successor.taken.node) break;
    const Transition& other = steps_.transition(successors_[i].transition);
    if (other.next == made.next && other.violation == made.violation && other.happening == made.happening &&
        successors_[i].state == successor.state &&
        reactions_.are_equal(Reactions::sent_by(other), Reactions::sent_by(made)))
      return true;
  }
  return false;
}

void LastingSearch::look_up_transitions() {
  for (Successor& successor : successors_) {
    successor.transition = transition_of(successor.state, successor.taken);
    __builtin_prefetch(&steps_.transition(successor.transition));
  }
  for (std::size_t i = 0; i < successors_.size(); ++i) {
    successors_[i].repeats = repeats_another(i);
    if (successors_[i].repeats) continue;
    const ReplicaNumber next = steps_.transition(successors_[i].transition).next;
    steps_.prefetch(next);
    reactions_.prefetch(next);
  }
}

void LastingSearch::keep_new_ones(const State& from) {
  // Side by side: a prefetch waits until its page is found, and only neighbours wait together.
  for (const Successor& successor : successors_) known_.prefetch_key(successor.sighting.key);
  for (const Successor& successor : successors_) known_.prefetch_states(successor.sighting.key);
  for (const Successor& successor : successors_) {
    if (known_.covers(successor.sighting)) continue;
    keep(successor.state, successor.sighting, origin_of(from.number, {&successor.taken, 1}),
         successor.asleep);
  }
}

void LastingSearch::moves(const State& state, std::uint32_t node, const ReplicaInfo& info) {
  for (const OwnMove& move : own_moves_.of(info, state.used)) {
    const Step taken{static_cast<std::uint8_t>(node), false, move.code};
    if (asleep_.holds(node) && !is_judged(state, taken)) continue;
    plan(state, taken);
    successors_.back().state.used = move.used;
  }
}

// From this node on: one crash right after the other, with nothing but answers in between. Ways to crash that leave the same
// are one.
void LastingSearch::lose_power(const State& from, const State& state, std::uint32_t node) {
  if (node == bounds_.nodes) {
    ++transitions_;
    const Sighting sighting = sighting_of(state);
    if (known_.covers(sighting)) return;
    keep(state, sighting, origin_of(from.number, fallen_));
    return show_power_lost(state);
  }
  std::vector<ReplicaNumber> left;
  std::vector<OwnMove> crashes;
  own_moves_.add_crashes(steps_.info(state.nodes[node]), state.used, crashes);
  for (const auto& [crash, used] : crashes) {
    if (violation_) return;
    const Transition crashed = steps_.transition(state.nodes[node], crash);
    if (crashed.violation == 0 && std::ranges::find(left, crashed.next) != left.end()) continue;
    left.push_back(crashed.next);
    State next = state;
    next.used = used;
    const Step taken{static_cast<std::uint8_t>(node), false, crash};
    if (!step(next, taken)) {
      broken_ = {origin_of(from.number, fallen_), taken};
      return;
    }
    fallen_.push_back(taken);
    lose_power(from, next, node + 1);
    fallen_.pop_back();
  }
}

void LastingSearch::deliveries(const State& state, std::uint32_t node, const ReplicaInfo& info) {
  const auto place = static_cast<std::uint8_t>(node);
  for (const FlightNumber number : inboxes_[node]) {
    const Flight& flight = sets_.flight(number);
    const MoveCode code = Steps::receive(flight.from, flight.message);
    const bool asleep = asleep_.holds(node, number);
    if (info.heeds_contact && reductions_.lazy_contact &&
        std::holds_alternative<VoteRequest>(steps_.message(flight.message).body)) {
      const Step forgetting{place, true, code};
      if (!asleep || is_judged(state, forgetting)) plan(state, forgetting);
    }
    const Effect effect = reactions_.effect(state.nodes[node], number);
    if (effect == Effect::judged || (effect == Effect::changes && !asleep)) plan(state, {place, false, code});
  }
}

// A read notes in the history when it was asked.
bool LastingSearch::is_judged(const State& state, const Step& taken) {
  return Steps::kind_of(taken.move) == MoveKind::read ||
         steps_.effect(mover_of(state, taken), taken.move) == Effect::judged;
}

// The number of what these steps lead to.
std::uint32_t LastingSearch::origin_of(std::uint32_t parent, std::span<const Step> steps) {
  for (const Step& step : steps) {
    REEL_CHECK(origins_.size() < kNone);
    origins_.push_back({parent, step});
    parent = static_cast<std::uint32_t>(origins_.size() - 1);
  }
  return parent;
}

ReplicaNumber LastingSearch::mover_of(const State& state, const Step& taken) {
  const ReplicaNumber replica = state.nodes[taken.node];
  return taken.forgets ? steps_.transition(replica, Steps::simple(MoveKind::forget_leader)).next : replica;
}

// False: it broke a rule.
bool LastingSearch::step_by(State& state, const Step& taken, std::uint32_t number) {
  const Transition transition = steps_.transition(number);
  const ReplicaNumber before = std::exchange(state.nodes[taken.node], transition.next);
  if (auto wrong = judge_move(state, taken, transition, before)) {
    violation_ = std::move(wrong);
    return false;
  }
  take_at_hand(state.sent);
  fresh_.clear();
  send(taken.node, {transition.first_sent, transition.sent});
  answer(state, taken.node);
  for (const FlightNumber fresh : fresh_) marks_.remove(fresh);
  const bool all = steps_.node_class(before) != steps_.node_class(transition.next);
  if (all || !fresh_.empty()) state.sent = remaining(state, all);
  return true;
}

// Of the step that was taken last.
SleepSet LastingSearch::sleep_set_after(const Step& taken) const {
  if (!reductions_.sleep_sets) return {};
  SleepSet asleep{.news = 0, .nodes = (1u << taken.node) - 1};
  for (const FlightNumber fresh : fresh_) {
    asleep.news |= SleepSet::bit_of(fresh);
    asleep.nodes &= ~(1u << sets_.flight(fresh).from);
  }
  return asleep;
}

// Of the messages that were there and the fresh ones what may still matter. While all nodes' classes are what they were, that
// is to be asked of new ones only.
SetNumber LastingSearch::remaining(const State& state, bool all) {
  std::array<NodeClass, kNodesMax> classes{};
  for (std::uint32_t node = 0; node < bounds_.nodes; ++node)
    classes[node] = steps_.node_class(state.nodes[node]);
  const auto matters = [&](FlightNumber number) {
    const Flight& flight = sets_.flight(number);
    if (reductions_.stale_messages && sets_.is_stale(number, classes[flight.from], classes[flight.to]))
      return false;
    return !reductions_.refusals || !is_mere_refusal(state, number, classes[flight.to]);
  };
  std::erase_if(fresh_, std::not_fn(matters));
  if (!all && fresh_.empty()) return state.sent;
  std::ranges::sort(fresh_);
  const std::span<const FlightNumber> before = sets_.of(state.sent);
  remaining_.clear();
  auto next = fresh_.begin();
  for (const FlightNumber number : before) {
    while (next != fresh_.end() && *next < number) remaining_.push_back(*next++);
    if (!all || matters(number)) remaining_.push_back(number);
  }
  remaining_.insert(remaining_.end(), next, fresh_.end());
  return std::ranges::equal(remaining_, before) ? state.sent : sets_.number_of(remaining_);
}

// The core is asked what it makes of it all the same: if that is more than the end of a campaign, the message stays.
bool LastingSearch::is_mere_refusal(const State& state, FlightNumber number, NodeClass receiver) {
  if (!sets_.is_mere_refusal(number, receiver)) return false;
  const Flight& flight = sets_.flight(number);
  const Transition& made =
      steps_.transition(state.nodes[flight.to], Steps::receive(flight.from, flight.message));
  return made.violation == 0 && made.sent == 0 && !made.judged;
}

std::optional<model::Violation> LastingSearch::judge_move(State& state, const Step& taken,
                                                          const Transition& transition,
                                                          ReplicaNumber before) {
  if (transition.violation != 0) return violation_of(steps_, transition, taken.node);
  const bool reads = Steps::kind_of(taken.move) == MoveKind::read;
  if (!transition.judged && !reads) return {};
  History history = histories_.at(state.history);
  if (reads)
    history.asked_at[state.used.of(Budget::reads) - 1u] = static_cast<std::uint8_t>(history.count + 1);
  std::array<const Facts*, kNodesMax> facts{};
  for (std::uint32_t node = 0; node < bounds_.nodes; ++node)
    facts[node] = &steps_.info(state.nodes[node]).facts;
  auto wrong = judge(history, std::span(facts.data(), bounds_.nodes), steps_.info(before).facts.commit,
                     transition.happening);
  if (history != histories_.at(state.history)) state.history = histories_.number_of(history);
  return wrong;
}

// ---- messages

// A message that a node sent, by its place among what transitions send.
FlightNumber LastingSearch::flight_of(std::uint32_t from, std::size_t place) {
  if (place >= sent_flights_.size()) sent_flights_.resize(place + 1, kUnnumbered);
  FlightNumber& number = sent_flights_[place];
  if (number == kUnnumbered) {
    const SentMessage sent = steps_.sent(place);
    number = sets_.flight_number({static_cast<std::uint8_t>(from), sent.to, sent.message});
  }
  return number;
}

void LastingSearch::take_at_hand(SetNumber set) {
  if (at_hand_ == set) return;
  at_hand_ = set;
  marks_.begin_with(sets_.of(set));
  for (std::vector<FlightNumber>& inbox : inboxes_) inbox.clear();
  for (const FlightNumber number : sets_.of(set)) inboxes_[sets_.flight(number).to].push_back(number);
}

void LastingSearch::send(std::uint32_t from, SentSpan answer) {
  for (std::uint32_t i = 0; i < answer.count; ++i) {
    const FlightNumber number = flight_of(from, answer.first + i);
    if (!marks_.add(number)) continue;
    fresh_.push_back(number);
    unanswered_.push_back(number);
  }
}

// Who did not change has answered all but the new ones.
void LastingSearch::answer(const State& state, std::uint32_t changed) {
  const ReplicaNumber replica = state.nodes[changed];
  for (const FlightNumber number : inboxes_[changed]) {
    if (reactions_.effect(replica, number) == Effect::answered) unanswered_.push_back(number);
  }
  while (!unanswered_.empty()) {
    const FlightNumber number = unanswered_.back();
    unanswered_.pop_back();
    answer_one(state, number);
  }
}

void LastingSearch::answer_one(const State& state, FlightNumber number) {
  const Flight flight = sets_.flight(number);
  const ReplicaNumber receiver = state.nodes[flight.to];
  if (reactions_.effect(receiver, number) != Effect::answered) return;
  if (told_ != nullptr) {
    Act act{ActKind::deliver_and_keep, NodeId(flight.to + 1u), {}, NodeId(flight.from + 1u), 0};
    act.digest = digest_of(steps_.message(flight.message));
    told_->push_back(act);
  }
  send(flight.to, reactions_.answer(receiver, number));
}

// ---- doubt

// Holds what became known since the last time against all that is known.
void LastingSearch::doubt() {
  const std::size_t replicas = steps_.replicas();
  const std::size_t flights = sets_.flights();
  const std::size_t settled = flights == doubted_flights_ ? doubted_replicas_ : 0;
  for (std::size_t replica = settled; replica < replicas && !heeded_; ++replica) {
    const std::size_t first = replica < doubted_replicas_ ? doubted_flights_ : 0;
    const std::uint8_t self = steps_.info(static_cast<ReplicaNumber>(replica)).node;
    for (std::size_t number = first; number < flights && !heeded_; ++number) {
      const auto flight = static_cast<FlightNumber>(number);
      if (sets_.flight(flight).to == self) heeded_ = is_heeded(static_cast<ReplicaNumber>(replica), flight);
    }
  }
  doubted_replicas_ = replicas;
  doubted_flights_ = flights;
}

LastingSearch::Twin LastingSearch::find_twin(ReplicaNumber replica) {
  const auto least_of = [&](ReplicaNumber number) {
    const std::span digests(steps_.digests(number), reductions_.symmetry ? steps_.permutations() : 1);
    return static_cast<std::size_t>(std::ranges::min_element(digests) - digests.begin());
  };
  const std::size_t own = least_of(replica);
  const std::uint64_t key = steps_.digests(replica)[own] | 1;
  Twin twin;
  twin.replica = first_twins_.find(key);
  if (twin.replica == NumberTable::kAbsent) first_twins_.insert(key, twin.replica = replica);
  const std::size_t other = least_of(twin.replica);
  for (std::uint32_t node = 0; node < bounds_.nodes; ++node) {
    for (std::uint32_t called = 0; called < bounds_.nodes; ++called) {
      if (steps_.name_of(own, node) == steps_.name_of(other, called))
        twin.names[node] = static_cast<std::uint8_t>(called);
    }
  }
  return twin;
}

// Another replica and another message that are these but for who is who.
bool LastingSearch::is_asked_of_twin(ReplicaNumber replica, const Flight& flight) {
  while (twins_.size() <= replica) twins_.push_back(find_twin(static_cast<ReplicaNumber>(twins_.size())));
  const Twin& twin = twins_[replica];
  return twin.replica != replica &&
         sets_.knows({twin.names[flight.from], twin.names[flight.to], flight.message});
}

// A message that counts as stale changes the receiver, or its answer could matter.
bool LastingSearch::is_heeded(ReplicaNumber number, FlightNumber flight_number) {
  const Flight& flight = sets_.flight(flight_number);
  const PeerMessage& message = steps_.message(flight.message);
  const NodeClass gone = class_past(bounds_.terms);
  if (!sets_.is_stale(flight_number, gone, steps_.node_class(number))) return false;
  if (is_asked_of_twin(number, flight)) return false;
  Replica replica = steps_.replica(number);
  Move move;
  move.kind = MoveKind::receive;
  move.from = NodeId(flight.from + 1u);
  move.message = &message;
  const auto outcome = step_guarded(replica, move, bounds_);
  if (!outcome || !outcome->violation.empty() || outcome->committed || outcome->became_leader) return true;
  if (!steps_.is(number, replica)) return true;
  const bool is_request = std::holds_alternative<VoteRequest>(message.body) ||
                          std::holds_alternative<AppendRequest>(message.body);
  return std::any_of(outcome->sent.begin(), outcome->sent.end(), [&](const Replica::Sent& sent) {
    return !is_request || !is_stale(sent.message, gone, gone, bounds_.terms);
  });
}

// ---- the search

std::uint64_t LastingSearch::bytes() const {
  return steps_.bytes() + histories_.bytes() + sets_.bytes() + reactions_.bytes() + known_.bytes() +
         dead_ends_.bytes() + first_twins_.bytes() + waiting() * sizeof(Waiting) +
         origins_.size() * sizeof(Origin);
}

Progress LastingSearch::progress() const { return {states_, transitions_, depth_, waiting(), bytes()}; }

std::optional<End> LastingSearch::must_end() {
  if (violation_) return End::violated;
  if (sets_.flights() > kNumbersMax || steps_.messages() > kNumbersMax) return End::out_of_memory;
  if (expanded_ % kSituationsBetweenReports != 0) return {};
  if (reductions_.stale_messages) doubt();
  if (heeded_) return End::stopped;
  if (bytes() > limits_.bytes_max) return End::out_of_memory;
  if (states_ >= limits_.states_max) return End::stopped;
  if (limits_.go_on && !limits_.go_on(progress())) return End::stopped;
  return {};
}

// Requires that one waits. A depth ends when its states are expanded, and all that overtook any.
LastingSearch::Waiting LastingSearch::take_next() {
  if (overtakers_.empty()) {
    if (left_ == 0) {
      left_ = frontier_.size();
      ++depth_;
      if (limits_.states_before_depth != nullptr) limits_.states_before_depth->push_back(states_);
    }
    --left_;
  }
  std::deque<Waiting>& queue = overtakers_.empty() ? frontier_ : overtakers_;
  const Waiting next = queue.front();
  queue.pop_front();
  return next;
}

Exploration LastingSearch::run() {
  const State first = initial();
  origins_.push_back({});
  keep(first, sighting_of(first), 0);
  std::optional<End> end;
  while (waiting() > 0 && !end) {
    const auto [state, asleep] = take_next();
    if (reductions_.overtaking && known_.is_overtaken(state.number)) continue;
    expand(state, asleep);
    ++expanded_;
    end = must_end();
  }
  if (!violation_ && reductions_.stale_messages) doubt();
  Exploration done;
  done.end = end.value_or(End::exhausted);
  done.progress = progress();
  done.replicas = steps_.replicas();
  done.messages = steps_.messages();
  done.moves = steps_.transitions();
  done.healings = dead_ends_.healings();
  done.stale_heeded = heeded_;
  done.violation = violation_;
  if (violation_) done.acts = path();
  return done;
}

std::vector<Act> LastingSearch::path() {
  std::vector<Step> taken;
  if (!healing_) taken.push_back(broken_.step);
  for (std::uint32_t at = broken_.parent; at != 0; at = origins_[at].parent)
    taken.push_back(origins_[at].step);
  std::reverse(taken.begin(), taken.end());
  std::vector<Act> acts;
  told_ = &acts;
  State state = initial();
  for (const Step& one : taken) {
    add_acts(steps_, one.node, one.move, one.forgets, ActKind::deliver_and_keep, acts);
    // The bounds were kept when the path was found; what judges reads needs to know which one it is.
    if (Steps::kind_of(one.move) == MoveKind::read) state.used.spend(Budget::reads);
    if (!step(state, one)) break;
  }
  told_ = nullptr;
  if (healing_) acts.push_back(*healing_);
  return shortened(bounds_, acts);
}

// Who overtakes may have come a long way round. The plain order finds a shortest one, if it gets there soon enough.
void look_for_a_shorter_way(const Bounds& bounds, Limits limits, Reductions reductions, Exploration& found) {
  constexpr std::uint64_t kStatesFactor = 4;
  reductions.overtaking = false;
  limits.states_max = std::min(limits.states_max, found.progress.states * kStatesFactor);
  Exploration plain = LastingSearch(bounds, limits, reductions).run();
  if (!plain.violation) return;
  found.violation = std::move(plain.violation);
  found.acts = std::move(plain.acts);
}

}  // namespace

Exploration explore_lasting(const Bounds& bounds, const Limits& limits, const Reductions& wanted) {
  REEL_CHECK(bounds.in_flight == 0);
  Reductions reductions = wanted;
  Exploration found = LastingSearch(bounds, limits, reductions).run();
  if (found.stale_heeded && !found.violation) {
    reductions.stale_messages = false;
    found = LastingSearch(bounds, limits, reductions).run();
    found.stale_heeded = true;
  }
  if (found.violation && reductions.overtaking) look_for_a_shorter_way(bounds, limits, reductions, found);
  return found;
}

}  // namespace reel::explorer
