// What the leader of partition 0 owes the members of reader groups (oracle `coordination`). Epochs keep positions safe without any of
// this; but two members would apply the same partition at once, or nobody would. With P a member's patience:
//
//   lease     an answer holds for P from when its call arrived: the member is not put out before, and no share is taken from it that the
//             answer did not call revoked. A new leader cannot know what others have answered, and grants everybody P
//   eviction  a member that is silent for P is put out; a share that another has waited for as long is taken
//   balance   each partition is meant for a member, and each member gets as many as any other, give or take one
//
// Each leader is judged by its own clock, so this holds under every fault. Eviction is asked only of one that has applied all it proposed.
//
// Cost: O(1) for a step of a follower, or without reader groups; O(members + shares) for a step that applies commands, and every kStepsPerAudit steps.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "model/violation.h"
#include "node/node.h"

namespace reel::harness {

class CoordinatorWatch {
 public:
  // They have the ids from 1 to `nodes`.
  explicit CoordinatorWatch(std::size_t nodes) : tenures_(nodes) {}

  // Of every step of every node.
  [[nodiscard]] std::optional<model::Violation> on_step(const node::Node& node, io::Instant now,
                                                        const node::Event& event,
                                                        const node::Effects& effects);

 private:
  static constexpr std::uint32_t kStepsPerAudit = 16;

  // Of one node in one term. What returns a text says what is wrong; nullptr: nothing.
  class Tenure {
   public:
    Tenure(const node::Group& group, io::Instant now);
    Term term() const { return term_; }
    const char* on_step(const node::Group& group, io::Instant now, const node::Event& event,
                        const node::Effects& effects);

   private:
    using Member = std::pair<std::string, MemberId>;
    using Share = std::tuple<std::string, GroupId, Epoch>;

    void grant(const cluster::ClusterState& state, const Member& member,
               const std::vector<ReaderShare>& shares, io::Instant from);
    const char* applied(const cluster::Command& command, io::Instant now);
    const char* sleeps(const cluster::ClusterState& state, io::Instant now, io::Instant until);

    Term term_;
    std::uint32_t steps_ = 0;  // since the last audit
    std::map<io::CallId, std::pair<Member, io::Instant>> arrivals_;
    std::map<Member, io::Instant> member_leases_;  // their ends
    std::map<Share, io::Instant> share_leases_;
    // As an audit has found.
    std::map<Member, io::Instant> silent_since_;
    std::map<Share, io::Instant> awaited_since_;
  };

  std::vector<std::optional<Tenure>> tenures_;  // by node
};

}  // namespace reel::harness
