// A state of the explored world as numbers, its successors, and its fingerprint. What the numbers mean: steps.h.
//
// The fingerprint is a sum of mixed digests (of nodes, messages with their link, history, budgets), one sum for each
// permutation of the nodes, of which the least counts. A sum does not care in which order messages were sent, and a
// successor's differs from its parent's by what the step changed.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "model/explorer/bounds.h"
#include "model/explorer/explorer.h"
#include "model/explorer/judge.h"
#include "model/explorer/own_moves.h"
#include "model/explorer/steps.h"

namespace reel::explorer {

inline constexpr std::size_t kPermutationsMax = 120;

struct World {
  std::array<ReplicaNumber, kNodesMax> nodes{};
  std::uint32_t history = 0;
  Used used;
  // By link (from · nodes + to) · in_flight; each link's falling, 0 behind the last.
  std::array<MessageNumber, std::size_t{kLinks} * kInFlightMax> in_flight{};
};

// Histories as numbers, with a digest for each permutation.
class Histories {
 public:
  explicit Histories(const Steps& steps);
  const History& at(std::uint32_t number) const { return known_[number]; }
  const std::uint64_t* digests(std::uint32_t number) const { return &digests_[number * permutations_]; }
  std::uint32_t number_of(const History& history);
  std::size_t bytes() const { return known_.size() * sizeof(History) + digests_.size() * 8; }

 private:
  const Steps& steps_;
  std::size_t permutations_;
  std::vector<History> known_;
  std::vector<std::uint64_t> digests_;
  NumberTable numbers_;
};

// How a successor came about, enough to play it again.
struct Choice {
  MoveCode move = 0;
  std::uint8_t node = 0;    // from 0
  bool forgets = false;     // the contact timer fires first
  bool keeps = false;       // the message that is delivered stays in flight
  bool loses_only = false;  // no move: what is lost is all (without lazy loss)
  std::uint8_t lost = 0;
  std::array<std::uint8_t, kLogMax + kNodesMax> lost_link{};
  std::array<MessageNumber, kLogMax + kNodesMax> lost_message{};
};

struct Successor {
  World world;
  Choice choice;
  std::uint64_t fingerprint = 0;
  std::optional<std::uint32_t> broken;  // place of its violation
};

// A digest of nodes and history under the permutation that makes it least. Needs the skeletons of `steps`.
[[nodiscard]] std::uint64_t shape_of(const Steps& steps, const Histories& histories,
                                     const std::array<ReplicaNumber, kNodesMax>& nodes,
                                     std::uint32_t history);
// Likewise, of nothing but what the judge looks at.
[[nodiscard]] std::uint64_t judged_shape_of(const Steps& steps, const Histories& histories,
                                            const std::array<ReplicaNumber, kNodesMax>& nodes,
                                            std::uint32_t history);
// Of a transition that broke a rule of its node alone.
[[nodiscard]] model::Violation violation_of(const Steps& steps, const Transition& transition,
                                            std::uint32_t node);
// What a move is in a trace.
void add_acts(const Steps& steps, std::uint32_t node, MoveCode code, bool forgets, ActKind delivery,
              std::vector<Act>& acts);

class Successors {
 public:
  Successors(const Bounds& bounds, const Reductions& reductions, Steps& steps);

  [[nodiscard]] World initial();
  [[nodiscard]] std::uint64_t fingerprint(const World& world);
  [[nodiscard]] std::uint64_t shape(const World& world) const {
    return shape_of(steps_, histories_, world.nodes, world.history);
  }
  // Fills `out` with everything that one step can lead to; ends with the first violation.
  void of(const World& world, std::vector<Successor>& out);
  const model::Violation& violation(std::uint32_t place) const { return violations_[place]; }
  const Histories& histories() const { return histories_; }
  std::size_t bytes() const { return histories_.bytes(); }

 private:
  // One for each permutation; a copy copies no more.
  struct Sums {
    explicit Sums(std::size_t permutations) : count(permutations) {}
    Sums(const Sums& other) : count(other.count) { *this = other; }
    Sums& operator=(const Sums& other) {
      std::copy_n(other.values.begin(), count, values.begin());
      return *this;
    }
    std::uint64_t& operator[](std::size_t permutation) { return values[permutation]; }
    std::uint64_t operator[](std::size_t permutation) const { return values[permutation]; }
    std::size_t count;
    std::array<std::uint64_t, kPermutationsMax> values;
  };
  // A successor in the making.
  struct Draft {
    World world;
    Choice choice;
    Sums sums;
  };

  std::size_t link(std::size_t from, std::size_t to) const { return from * bounds_.nodes + to; }
  std::uint64_t weight(std::size_t permutation, std::size_t link, MessageNumber message) const {
    return mixed(steps_.digest(message) ^ link_salts_[permutation * kLinks + link]);
  }
  std::uint64_t budget_weight(const World& world) const;
  std::uint64_t least(const World& world, const Sums& sums) const;
  void sum(const World& world, Sums& sums) const;
  void deliveries(std::uint32_t from, std::uint32_t to);
  void deliver(std::uint32_t from, std::uint32_t to, MessageNumber message, bool keeps);
  void losses();
  void apply(Draft& draft, std::uint32_t node, MoveCode code);
  void replace_node(Draft& draft, std::uint32_t node, ReplicaNumber next) const;
  void replace_history(Draft& draft, const History& history);
  void send(Draft& draft, std::uint32_t from, const Transition& transition, std::size_t next);
  void lose(Draft& draft, std::size_t link, MessageNumber message) const;
  void put(Draft& draft, std::size_t link, MessageNumber message) const;
  void take(Draft& draft, std::size_t link, MessageNumber message) const;
  void finish(const Draft& draft);
  void break_off(const Draft& draft, model::Violation violation);
  std::optional<model::Violation> judge_move(Draft& draft, std::uint32_t node, const Transition& transition,
                                             std::uint8_t commit_before);

  Bounds bounds_;
  Reductions reductions_;
  OwnMoves own_moves_;
  Steps& steps_;
  Histories histories_;
  std::size_t permutations_;  // that are taken for one
  std::vector<std::uint64_t> link_salts_;
  std::vector<model::Violation> violations_;
  // Of the state that is being expanded.
  const World* world_ = nullptr;
  Sums sums_;
  std::vector<Successor>* out_ = nullptr;
};

}  // namespace reel::explorer
