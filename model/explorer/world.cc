#include "model/explorer/world.h"

#include <algorithm>
#include <bit>
#include <span>
#include <utility>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"

namespace reel::explorer {
namespace {

constexpr std::uint64_t kHistoryPurpose = 0x68;
constexpr std::uint64_t kLinkPurpose = 0x6c;
constexpr std::uint64_t kFactsPurpose = 0x66;
constexpr std::uint64_t kBudgetPurpose = 0x62;

}  // namespace

model::Violation violation_of(const Steps& steps, const Transition& transition, std::uint32_t node) {
  const std::string& sentence = steps.sentence(transition);
  const bool assertion = sentence.starts_with("assertion: ");
  return model::violation(assertion ? "assertion" : "core", "node ", std::uint64_t{node} + 1, ": ", sentence);
}

void add_acts(const Steps& steps, std::uint32_t node, MoveCode code, bool forgets, ActKind delivery,
              std::vector<Act>& acts) {
  const NodeId id(node + 1u);
  if (forgets) {
    Act& act = acts.emplace_back(Act{ActKind::move, id, {}, {}, 0});
    act.move.kind = MoveKind::forget_leader;
  }
  Act& act = acts.emplace_back(Act{ActKind::move, id, steps.move_of(code), {}, 0});
  if (act.move.kind != MoveKind::receive) return;
  act.kind = delivery;
  act.from = act.move.from;
  act.digest = digest_of(*act.move.message);
  act.move = {};
}

// ---- histories

Histories::Histories(const Steps& steps) : steps_(steps), permutations_(steps.permutations()) {}

std::uint32_t Histories::number_of(const History& history) {
  const auto digest = [&](std::size_t permutation) {
    io::Hasher hash(kHistoryPurpose);
    for (const Code code : history.committed) hash.add(code);
    for (const std::uint8_t term : history.committed_in) hash.add(term);
    hash.add(std::as_bytes(std::span(history.committed_by)));  // where nodes are renamed, all of them vote
    for (const std::uint8_t leader : history.leader) {
      hash.add(leader == 0 ? 0 : 1 + steps_.name_of(permutation, static_cast<std::uint32_t>(leader - 1)));
    }
    for (const std::uint8_t asked : history.asked_at) hash.add(asked);
    return mixed(hash.value());
  };
  const std::uint64_t key = digest(0) | 1;
  const std::uint32_t known = numbers_.find(key);
  if (known != NumberTable::kAbsent) {
    REEL_CHECK(known_[known] == history);
    return known;
  }
  const auto number = static_cast<std::uint32_t>(known_.size());
  numbers_.insert(key, number);
  known_.push_back(history);
  for (std::size_t permutation = 0; permutation < permutations_; ++permutation)
    digests_.push_back(digest(permutation));
  return number;
}

std::uint64_t shape_of(const Steps& steps, const Histories& histories,
                       const std::array<ReplicaNumber, kNodesMax>& nodes, std::uint32_t history) {
  std::uint64_t least = UINT64_MAX;
  for (std::size_t permutation = 0; permutation < steps.permutations(); ++permutation) {
    std::uint64_t total = histories.digests(history)[permutation];
    for (std::uint32_t node = 0; node < steps.nodes(); ++node)
      total += steps.skeletons(nodes[node])[permutation];
    least = std::min(least, mixed(total));
  }
  return mixed(least);
}

std::uint64_t judged_shape_of(const Steps& steps, const Histories& histories,
                              const std::array<ReplicaNumber, kNodesMax>& nodes, std::uint32_t history) {
  std::array<std::uint64_t, kNodesMax> seen{};
  for (std::uint32_t node = 0; node < steps.nodes(); ++node) {
    const Facts& facts = steps.info(nodes[node]).facts;
    io::Hasher hash(kFactsPurpose);
    for (const Code code : facts.log) hash.add(code);
    for (std::size_t i = 0; i < facts.kept; ++i) hash.add(facts.disk[i]);
    hash.add(facts.kept).add(facts.commit).add(facts.term).add(facts.role == Role::leader ? 1 : 0);
    hash.add(facts.voters.incoming).add(facts.voters.outgoing);
    seen[node] = hash.value();
  }
  std::uint64_t least = UINT64_MAX;
  for (std::size_t permutation = 0; permutation < steps.permutations(); ++permutation) {
    std::uint64_t total = histories.digests(history)[permutation];
    for (std::uint32_t node = 0; node < steps.nodes(); ++node)
      total += mixed(seen[node] + steps.name_of(permutation, node));
    least = std::min(least, mixed(total));
  }
  return mixed(least);
}

// ---- successors

Successors::Successors(const Bounds& bounds, const Reductions& reductions, Steps& steps)
    : bounds_(bounds),
      reductions_(reductions),
      own_moves_(bounds, reductions.lazy_contact),
      steps_(steps),
      histories_(steps),
      permutations_(reductions.symmetry ? steps.permutations() : 1),
      sums_(permutations_) {
  link_salts_.resize(permutations_ * kLinks);
  for (std::size_t permutation = 0; permutation < permutations_; ++permutation) {
    for (std::uint32_t from = 0; from < bounds.nodes; ++from) {
      for (std::uint32_t to = 0; to < bounds.nodes; ++to) {
        link_salts_[permutation * kLinks + link(from, to)] =
            io::keyed_hash(kLinkPurpose, {steps.name_of(permutation, from), steps.name_of(permutation, to)});
      }
    }
  }
}

World Successors::initial() {
  World world;
  for (std::uint32_t node = 0; node < bounds_.nodes; ++node) world.nodes[node] = steps_.initial(node);
  world.history = histories_.number_of({});
  return world;
}

std::uint64_t Successors::budget_weight(const World& world) const {
  std::uint64_t word = kBudgetPurpose;
  for (const std::uint64_t used : std::bit_cast<std::array<std::uint64_t, kBudgets / 8>>(world.used))
    word = mixed(word + used);
  return word;
}

void Successors::sum(const World& world, Sums& sums) const {
  const std::size_t links = std::size_t{bounds_.nodes} * bounds_.nodes;
  for (std::size_t permutation = 0; permutation < permutations_; ++permutation) {
    std::uint64_t total = histories_.digests(world.history)[permutation];
    for (std::uint32_t node = 0; node < bounds_.nodes; ++node)
      total += steps_.digests(world.nodes[node])[permutation];
    for (std::size_t at = 0; at < links; ++at) {
      for (std::size_t i = 0; i < bounds_.in_flight; ++i) {
        const MessageNumber message = world.in_flight[at * bounds_.in_flight + i];
        if (message == 0) break;
        total += weight(permutation, at, message);
      }
    }
    sums[permutation] = total;
  }
}

std::uint64_t Successors::least(const World& world, const Sums& sums) const {
  const std::uint64_t budgets = budget_weight(world);
  std::uint64_t least = UINT64_MAX;
  for (std::size_t permutation = 0; permutation < permutations_; ++permutation)
    least = std::min(least, mixed(sums[permutation] + budgets));
  return mixed(least);  // the least of several is small: spread it again
}

std::uint64_t Successors::fingerprint(const World& world) {
  Sums sums(permutations_);
  sum(world, sums);
  return least(world, sums);
}

void Successors::of(const World& world, std::vector<Successor>& out) {
  world_ = &world;
  out_ = &out;
  out.clear();
  sum(world, sums_);
  for (std::uint32_t node = 0; node < bounds_.nodes; ++node) {
    for (const OwnMove& move : own_moves_.of(steps_.info(world.nodes[node]), world.used)) {
      Draft draft{world, {}, sums_};
      draft.world.used = move.used;
      apply(draft, node, move.code);
    }
    for (std::uint32_t from = 0; from < bounds_.nodes; ++from) {
      if (from != node) deliveries(from, node);
    }
  }
  if (!reductions_.lazy_loss) losses();
}

void Successors::deliveries(std::uint32_t from, std::uint32_t to) {
  const std::size_t first = link(from, to) * bounds_.in_flight;
  for (std::size_t i = 0; i < bounds_.in_flight; ++i) {
    const MessageNumber message = world_->in_flight[first + i];
    if (message == 0) break;
    if (i > 0 && world_->in_flight[first + i - 1] == message) continue;
    deliver(from, to, message, false);
    if (own_moves_.has(world_->used, Budget::duplicates)) deliver(from, to, message, true);
  }
}

void Successors::deliver(std::uint32_t from, std::uint32_t to, MessageNumber message, bool keeps) {
  Draft draft{*world_, {}, sums_};
  draft.choice.keeps = keeps;
  if (keeps) {
    draft.world.used.spend(Budget::duplicates);
  } else {
    take(draft, link(from, to), message);
  }
  const MoveCode code = Steps::receive(from, message);
  const bool asks = std::holds_alternative<VoteRequest>(steps_.message(message).body);
  if (asks && reductions_.lazy_contact && steps_.info(world_->nodes[to]).heeds_contact) {
    Draft forgetting = draft;
    forgetting.choice.forgets = true;
    const Transition forgot = steps_.transition(world_->nodes[to], Steps::simple(MoveKind::forget_leader));
    replace_node(forgetting, to, forgot.next);
    apply(forgetting, to, code);
  }
  apply(draft, to, code);
}

void Successors::losses() {
  const std::size_t links = std::size_t{bounds_.nodes} * bounds_.nodes;
  for (std::size_t at = 0; at < links; ++at) {
    for (std::size_t i = 0; i < bounds_.in_flight; ++i) {
      const MessageNumber message = world_->in_flight[at * bounds_.in_flight + i];
      if (message == 0) break;
      Draft draft{*world_, {}, sums_};
      draft.choice.loses_only = true;
      take(draft, at, message);
      lose(draft, at, message);
      finish(draft);
    }
  }
}

void Successors::apply(Draft& draft, std::uint32_t node, MoveCode code) {
  const ReplicaNumber before = draft.world.nodes[node];
  const Transition transition = steps_.transition(before, code);
  const std::uint8_t commit_before = steps_.info(before).facts.commit;
  draft.choice.move = code;
  draft.choice.node = static_cast<std::uint8_t>(node);
  replace_node(draft, node, transition.next);
  if (transition.violation != 0) {
    return break_off(draft, violation_of(steps_, transition, node));
  }
  if (transition.judged || Steps::kind_of(code) == MoveKind::read) {
    if (auto wrong = judge_move(draft, node, transition, commit_before))
      return break_off(draft, std::move(*wrong));
  }
  send(draft, node, transition, 0);
}

std::optional<model::Violation> Successors::judge_move(Draft& draft, std::uint32_t node,
                                                       const Transition& transition,
                                                       std::uint8_t commit_before) {
  History history = histories_.at(draft.world.history);
  if (Steps::kind_of(draft.choice.move) == MoveKind::read) {
    const std::size_t read = draft.world.used.of(Budget::reads) - 1u;
    history.asked_at[read] = static_cast<std::uint8_t>(history.count + 1);
  }
  std::array<const Facts*, kNodesMax> facts{};
  for (std::uint32_t i = 0; i < bounds_.nodes; ++i) facts[i] = &steps_.info(draft.world.nodes[i]).facts;
  auto wrong = judge(history, std::span(facts.data(), bounds_.nodes), commit_before, transition.happening);
  REEL_CHECK(transition.happening.node == node);
  replace_history(draft, history);
  return wrong;
}

void Successors::replace_node(Draft& draft, std::uint32_t node, ReplicaNumber next) const {
  const ReplicaNumber before = std::exchange(draft.world.nodes[node], next);
  if (before == next) return;
  const std::uint64_t* const old = steps_.digests(before);
  const std::uint64_t* const now = steps_.digests(next);
  for (std::size_t permutation = 0; permutation < permutations_; ++permutation)
    draft.sums[permutation] += now[permutation] - old[permutation];
}

void Successors::replace_history(Draft& draft, const History& history) {
  const std::uint32_t next = histories_.number_of(history);
  const std::uint32_t before = std::exchange(draft.world.history, next);
  if (before == next) return;
  const std::uint64_t* const old = histories_.digests(before);
  const std::uint64_t* const now = histories_.digests(next);
  for (std::size_t permutation = 0; permutation < permutations_; ++permutation)
    draft.sums[permutation] += now[permutation] - old[permutation];
}

// ---- messages

// Requires room.
void Successors::put(Draft& draft, std::size_t link, MessageNumber message) const {
  MessageNumber* const slots = &draft.world.in_flight[link * bounds_.in_flight];
  REEL_CHECK(slots[bounds_.in_flight - 1] == 0);
  std::size_t at = bounds_.in_flight - 1;
  for (; at > 0 && slots[at - 1] < message; --at) slots[at] = slots[at - 1];
  slots[at] = message;
  for (std::size_t permutation = 0; permutation < permutations_; ++permutation)
    draft.sums[permutation] += weight(permutation, link, message);
}

// Requires that it is there.
void Successors::take(Draft& draft, std::size_t link, MessageNumber message) const {
  MessageNumber* const slots = &draft.world.in_flight[link * bounds_.in_flight];
  std::size_t at = 0;
  while (slots[at] != message) ++at;
  for (; at + 1 < bounds_.in_flight; ++at) slots[at] = slots[at + 1];
  slots[at] = 0;
  for (std::size_t permutation = 0; permutation < permutations_; ++permutation)
    draft.sums[permutation] -= weight(permutation, link, message);
}

void Successors::lose(Draft& draft, std::size_t link, MessageNumber message) const {
  Choice& choice = draft.choice;
  REEL_CHECK(choice.lost < choice.lost_link.size());
  choice.lost_link[choice.lost] = static_cast<std::uint8_t>(link);
  choice.lost_message[choice.lost] = message;
  ++choice.lost;
}

// From the `next` message of the transition on; branches where a link is full.
void Successors::send(Draft& draft, std::uint32_t from, const Transition& transition, std::size_t next) {
  for (; next < transition.sent; ++next) {
    const SentMessage sent = steps_.sent(transition)[next];
    const std::size_t at = link(from, sent.to);
    const MessageNumber* const slots = &draft.world.in_flight[at * bounds_.in_flight];
    if (slots[bounds_.in_flight - 1] == 0) {
      put(draft, at, sent.message);
      continue;
    }
    for (std::size_t i = 0; reductions_.lazy_loss && i < bounds_.in_flight; ++i) {
      if (slots[i] == sent.message || (i > 0 && slots[i] == slots[i - 1])) continue;
      Draft other = draft;
      take(other, at, slots[i]);
      lose(other, at, slots[i]);
      put(other, at, sent.message);
      send(other, from, transition, next + 1);
    }
    lose(draft, at, sent.message);
  }
  finish(draft);
}

void Successors::finish(const Draft& draft) {
  Successor& successor = out_->emplace_back();
  successor.world = draft.world;
  successor.choice = draft.choice;
  successor.fingerprint = least(draft.world, draft.sums);
}

void Successors::break_off(const Draft& draft, model::Violation violation) {
  finish(draft);
  out_->back().broken = static_cast<std::uint32_t>(violations_.size());
  violations_.push_back(std::move(violation));
}

}  // namespace reel::explorer
