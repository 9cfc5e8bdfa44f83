// Who decides in an explored world, as bits. A configuration entry carries them in its checksum, so a log of identities tells
// them, and judge.h asks neither the core's configurations nor its quorum arithmetic.
#pragma once

#include <bitset>
#include <cstdint>
#include <optional>
#include <span>

#include "model/explorer/bounds.h"

namespace reel::explorer {

using NodeSet = std::bitset<kNodesMax>;  // by place, from 0

struct Voters {
  std::uint8_t incoming = 0;  // the bits of a NodeSet
  std::uint8_t outgoing = 0;  // 0 unless joint
  bool operator==(const Voters&) const = default;
  NodeSet all() const { return NodeSet(incoming) | NodeSet(outgoing); }
  // A majority of each half (Raft §6).
  bool have_quorum_in(NodeSet nodes) const;
};

[[nodiscard]] inline NodeSet only(NodeId node) { return NodeSet().set(node.value - 1); }

[[nodiscard]] Voters first_voters(const Bounds& bounds);
[[nodiscard]] Voters voters_of(const raft::Configuration& configuration);
// nullopt: it is no configuration entry.
[[nodiscard]] std::optional<Voters> voters_of(const EntryIdentity& entry);
// Those of the last configuration entry, else `before`.
[[nodiscard]] Voters voters_after(std::span<const EntryIdentity> entries, Voters before);

// The first Bounds::learners of the other nodes are learners.
[[nodiscard]] raft::Configuration configuration_of(Voters voters, const Bounds& bounds);
// In force after a log that begins at index 1.
[[nodiscard]] raft::ConfigurationAt configuration_after(std::span<const EntryIdentity> log,
                                                        const Bounds& bounds);
[[nodiscard]] raft::Propose proposal_of(Voters voters, const Bounds& bounds);

}  // namespace reel::explorer
