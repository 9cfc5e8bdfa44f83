// What a node owes each single caller, and what it may keep in memory for them. Clients hide all of this: after a timeout they ask again,
// or elsewhere, and the run ends well.
//
//   call-lost     a node holds fewer calls than it has yet to answer
//   call-overdue  it holds a call that only a leader can go on with, and does not lead; or it has nothing to do, and holds a lookup, or a
//                 feed whose time is up or whose transactions are there; the repair of a body may take two election timeouts
//   call-answer   a second answer; an append above the limits that is not refused; an error without its advice; a feed that ends early and
//                 empty, or exceeds its credit; a high-water mark that was not the node's while it had the call; a reader that is sent
//                 away although there is room
//   footprint     it keeps calls that are over, sessions or locks of what is applied, more bodies than its caches may hold, or more
//                 readers than may wait
//
// Cost: O(log open calls) for a call and its answer; every kStepsPerAudit steps of a node O(partitions + open calls), and so much
// for a reader that is sent away.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "model/violation.h"
#include "node/node.h"

namespace reel::harness {

class ServiceWatch {
 public:
  using Finding = std::optional<model::Violation>;

  // Of every step of every node, whose ids are small. After a finding it is of no more use.
  [[nodiscard]] Finding on_step(const node::Node& node, const io::Now& now, const node::Event& event,
                                const node::Effects& effects);

 private:
  static constexpr std::uint32_t kStepsPerAudit = 32;

  struct Call {
    io::Parcel body;
    io::Instant asked_at;
    std::optional<TxnId> high_water;  // of the partition that it reads, then; none: there was none
    bool outlives_its_caller = false;
    GroupId
        confirmed_by{};  // the partition whose majority a linearizable read waits for; 0: none that was here
  };
  struct Life {
    std::map<io::CallId, Call> open;
    std::vector<io::CallId>
        cancelled;  // since the last audit, and still among the open ones: an answer may cross that
    std::uint64_t on_disk = 0;  // requests without a result
    std::uint32_t steps = 0;    // since the last audit
    std::vector<std::uint64_t>
        bodies_read;  // by partition, at the last audit: a cache is counted only if it got more
  };

  static void on_event(Life& life, const node::Node& node, io::Instant now, const node::Event& event);
  static Finding check_answer(const node::Node& node, const Call& call, const ClientReply& reply,
                              io::Instant now);
  static Finding check_rooms(const node::Node& node, const Life& life);
  static Finding check_sent_away(const node::Node& node, const Life& life, const Call& call,
                                 const ClientReply& reply);
  static Finding check_idle(const node::Node& node, const Call& call, io::Instant now);

  std::vector<Life> lives_;  // by node
};

}  // namespace reel::harness
