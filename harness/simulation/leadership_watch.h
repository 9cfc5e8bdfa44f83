// When a replica may campaign, vote and lead, and when it must (oracle `leadership`). Raft is safe without any of this, and gets done in
// the end; but one bad link would depose leaders, and a leader that is cut off would keep its clients. With T the election timeout:
//
//   stickiness    who has heard its leader within T neither campaigns nor grants a vote or a pre-vote, but for a transfer (thesis §4.2.3)
//   PreVote       a term is begun only with the pre-votes of a majority, or by order of the leader (§9.6); that order is obeyed (§3.10)
//   CheckQuorum   a leader that no majority has answered for 2 T is none any more; one that a majority has answered within T stays (§6.2),
//                 unless it has damage, misses a peer, and has committed nothing within T
//   timers        a leader speaks to each peer once in a heartbeat interval; who hears no leader campaigns within 4 T,
//                 and a pause more if it has led in vain with damage (node/partial_partition.h), or large appends came late (node/late_appends.h)
//
// Each node is judged by its own clock, and by what it was told, so all of this holds under every fault. Time in which it had asked to be
// woken, and was not, does not count against it. Rare branches that bend a rule excuse that rule.
//
// Cost: O(1) for a message; every kStepsPerAudit steps of a node O(partitions × nodes).
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "model/violation.h"
#include "node/node.h"

namespace reel::harness {

class LeadershipWatch {
 public:
  // All nodes from 1 to `nodes` vote in every partition.
  explicit LeadershipWatch(std::size_t nodes) : lives_(nodes) {}

  // Of every step of every node. After a finding it is of no more use.
  [[nodiscard]] std::optional<model::Violation> on_step(const node::Node& node, io::Instant now,
                                                        const node::Event& event,
                                                        const node::Effects& effects);

 private:
  static constexpr std::uint32_t kStepsPerAudit = 32;
  static constexpr io::Instant kLongAgo{INT64_MIN};

  // Instants are the node's; durations are values of Life::awake.
  struct Peer {
    io::Duration told{};
    io::Duration answered{};
    io::Instant counted = kLongAgo;  // its last answer, if that is sure to count
    bool grants_pre_vote = false;
  };
  struct Replica {
    Role role = Role::follower;
    Term term;
    io::Instant heard_leader = kLongAgo;     // in this term
    std::optional<io::Duration> idle_since;  // without a reason not to campaign, as an audit has found
    Term ordered;                            // the last one that it was told to begin
    bool has_committed = false;              // in this role
    io::Instant committed_at = kLongAgo;     // the last time
    bool led_in_vain = false;                // with damage, and nothing was committed since
    Term late_term;                          // of the last large append that came when its term was over
    std::uint32_t late_terms = 0;            // how often that was another one
    std::vector<Peer> peers;                 // by node; anew with each role
  };
  struct Life {
    io::Instant stepped_at;
    io::Instant alarm = kLongAgo;
    io::Duration awake{};
    std::uint32_t steps = 0;
    std::vector<Incarnation> peers;  // the latest that has spoken, by node
    std::vector<Replica> replicas;   // by group
  };
  class Step;

  std::vector<Life> lives_;  // by node
};

}  // namespace reel::harness
