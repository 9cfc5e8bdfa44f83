// Where a run has been: which faults met a replica in which phase of the protocol and in which role, and how many different
// situations of the whole cluster there were. Both say what a campaign has not tried yet; neither decides anything.
//
// A situation is what matters of all replicas at one moment, without names and numbers: each one's role and phase, who is in
// the newest term and who holds the longest log; and which classes of faults struck within the last second.
// It is taken when a replica's role, phase or term changes, so the cost is a few comparisons for each step.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <unordered_set>
#include <vector>

#include "io/ports/time.h"
#include "node/node.h"
#include "sim/fault_kind.h"

namespace reel::harness {

// Of a replica: the first of these that any of its partitions is in.
enum class Phase : std::uint8_t {
  starting,  // it reads its disk
  voting,    // its term or vote is not durable yet
  electing,  // it knows no leader
  fresh,     // it leads, and nothing of its own term is committed
  handover,  // it hands the lead over
  writing,   // its disk does not hold all of its log yet
  awaiting,  // all of its log is durable, and not all of it committed
  quiet,
  rebalance,  // of faults only, in place of the last three: it knows of a reader group's share that is on its way to another member
};
inline constexpr std::size_t kPhases = 9;
[[nodiscard]] const char* name_of(Phase phase);

enum class Standing : std::uint8_t { follower, candidate, leader };
inline constexpr std::size_t kStandings = 3;
[[nodiscard]] const char* name_of(Standing standing);

// A fault that struck a replica (or, of the network's, what it said) in this phase and role. One of clients meets all replicas.
struct Cell {
  sim::FaultKind kind{};
  Phase phase{};
  Standing standing{};
  auto operator<=>(const Cell&) const = default;
};
// Can it be? Nobody leads while he reads his disk.
[[nodiscard]] bool is_possible(Phase phase, Standing standing);

class Situations {
 public:
  explicit Situations(std::span<const NodeId> replicas) : replicas_(replicas.size()) {}

  // After each step of a replica.
  void on_step(const node::Node& node, io::Instant now);
  // The replica has died, or boots.
  void down(NodeId node, io::Instant now);
  // A fault strikes this replica, or somebody else.
  void struck(sim::FaultKind kind, NodeId machine, io::Instant now);

  const std::map<Cell, std::uint64_t>& cells() const { return cells_; }
  // Hashes, in the order in which they were first met.
  const std::vector<std::uint64_t>& seen() const { return seen_; }

 private:
  struct Replica {
    Phase phase = Phase::starting;
    Standing standing = Standing::follower;
    bool up = false;
    bool rebalances = false;
    std::uint64_t term = 0;
    std::uint64_t last = 0;
  };
  void take(io::Instant now);
  static Replica look_at(const node::Node& node);

  std::vector<Replica> replicas_;  // by id
  std::array<io::Instant, 8> struck_at_ = [] {
    std::array<io::Instant, 8> never;
    never.fill(io::Instant{INT64_MIN / 2});
    return never;
  }();  // by class
  std::map<Cell, std::uint64_t> cells_;
  std::unordered_set<std::uint64_t> known_;  // looked up, never iterated
  std::vector<std::uint64_t> seen_;
};

}  // namespace reel::harness
