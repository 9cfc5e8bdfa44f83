// What the entries of a partition's log amount to: the log's own state, in partition 0 that of the cluster, and a user's state
// machine, if it was given one. A pure function of the entries.
//
// Each of the three is a StateMachine. The first two are known by their types, too: every append asks them.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "node/cluster/cluster_state.h"
#include "node/log/log_state.h"
#include "node/state_machine.h"

namespace reel::node {

// Why such an entry cannot be applied.
inline constexpr std::string_view kNotOfTheCluster =
    "it concerns the cluster, and stands in another partition's log";

struct PartitionState {
  log::LogState log;
  std::optional<cluster::ClusterState> cluster{};
  std::unique_ptr<StateMachine> machine{};

  // The next entry. An error is of one that cannot be read: the host stops the group.
  std::expected<void, std::string_view> apply(const EntryIdentity& identity,
                                              std::span<const std::byte> payload);
};

// Of which parts the state of a partition consists. The same on every node.
struct StateKind {
  log::LogOptions log{};
  bool with_cluster = false;                                 // of partition 0
  std::function<std::unique_ptr<StateMachine>()> machine{};  // may be empty, and may give none
  bool passes_over_machine = false;                          // GroupOptions::passes_over_machines

  // Before the first entry.
  [[nodiscard]] PartitionState begin() const;
  [[nodiscard]] std::unique_ptr<StateMachine> begin_machine() const;
};

}  // namespace reel::node
