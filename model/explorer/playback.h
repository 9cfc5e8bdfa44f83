// A counterexample as it is kept and played again: one act after the other, on real replicas and a network without bounds
// or reductions. So a counterexample proves itself, whatever the search that found it believed.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/explorer/bounds.h"
#include "model/explorer/judge.h"
#include "model/explorer/liveness.h"
#include "model/explorer/replica.h"
#include "model/violation.h"

namespace reel::explorer {

// heal: what would come of it if some were left to themselves now (liveness.h); it changes no node.
enum class ActKind : std::uint8_t { move, deliver, deliver_and_keep, lose, heal };

// One thing that happens. Messages are named by their digest: a link may carry several.
struct Act {
  ActKind kind{};
  NodeId node;  // who moves, or is the message for
  Move move;    // its message is never set; of deliveries nothing is
  NodeId from;
  std::uint64_t digest = 0;
  NodeSet healed{};  // `node` is the first of them
};

[[nodiscard]] std::uint64_t digest_of(const PeerMessage& message);

// As it stands in a trace: "deliver 2 1 1f00…", "campaign 3", "crash 1 1 0 0 0", "heal 1 3".
[[nodiscard]] std::string to_text(const Act& act);
[[nodiscard]] std::expected<Act, std::string> parse_act(std::string_view text);

class Playback {
 public:
  explicit Playback(const Bounds& bounds);

  struct Done {
    std::vector<Replica::Sent> sent;
    std::optional<PeerMessage> delivered;
  };
  // The error is a sentence: this cannot happen here. After a violation nothing happens any more.
  [[nodiscard]] std::expected<Done, std::string> play(const Act& act);
  const std::optional<model::Violation>& violation() const { return violation_; }
  const Replica& replica(NodeId node) const { return replicas_[node.value - 1]; }
  struct Flight {
    NodeId from;
    NodeId to;
    PeerMessage message;
  };
  const std::vector<Flight>& in_flight() const { return flights_; }
  // Of everything that happened so far: equal for equal runs.
  std::uint64_t chain() const { return chain_; }

 private:
  void move(NodeId node, const Move& move, Done& done);
  void judge(NodeId node, std::uint8_t commit_before, const Replica::Outcome& outcome);

  Bounds bounds_;
  std::vector<Replica> replicas_;
  std::vector<Flight> flights_;
  History history_;
  std::optional<model::Violation> violation_;
  std::uint32_t proposals_ = 0;
  std::uint32_t changes_ = 0;
  std::uint64_t chain_ = 0;
};

// As few of the acts as still lead to a violation by the same oracle: each that can be left out is. O(acts²).
[[nodiscard]] std::vector<Act> shortened(const Bounds& bounds, std::vector<Act> acts);

}  // namespace reel::explorer
