// A core's state as words that are equal for two cores exactly if they will behave alike, whatever their nodes and
// tickets are called. So an exhaustive search meets a state again although tickets only rise, and takes two states for
// one that differ by nothing but who is who.
//
// Why names do not matter: ids enter the core as keys of sorted vectors, where they only fix the order in which messages
// leave and votes are counted, and in comparisons for equality. The rare branches of a simulation hash them; so the
// caller must not arm any (Options::rare). And after DiskFailed or Resign the first of two equal successors is named.
// Why tickets do not matter: they are compared with each other alone, and those that are done are never asked for again.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "node/raft/raft.h"

namespace reel::raft {

// What nothing that the caller still does can depend on, and may be left out.
struct Ignored {
  // No read is ever asked: rounds are counted, and nobody looks.
  bool rounds = false;
  // The notice timer never fires: what followers were told of commits.
  bool told = false;
  // The quorum timer never fires alone: who answered since it did.
  bool activity = false;
  // The contact timer fires whenever it matters.
  bool contact = false;
};

class NormalForm {
 public:
  // `names[i]` is what node i + 1 is called, for every node that the core has heard of; `unfinished` are the tickets of
  // operations that are not done, one stream behind the other. Both outlive the NormalForm.
  NormalForm(std::span<const NodeId> names, std::span<const Ticket> unfinished, const Ignored& ignored)
      : names_(names), unfinished_(unfinished), ignored_(ignored) {}

  // Appends the core's words. O(log + nodes log nodes).
  void put(const Core& core, std::vector<std::uint64_t>& words) const;

  NodeId name_of(NodeId node) const { return node == NodeId() ? node : names_[node.value - 1]; }
  // 1 + its place among the unfinished ones; 0: it is done, or none.
  std::uint64_t place_of(Ticket ticket) const;

 private:
  void put_nodes(const VoterSet& nodes, std::vector<std::uint64_t>& words) const;
  void put_configurations(const Core& core, std::vector<std::uint64_t>& words) const;
  void put_damage(const Core& core, std::vector<std::uint64_t>& words) const;
  void put_progress(const Core& core, std::vector<std::uint64_t>& words) const;
  void put_recalled(const Core& core, std::vector<std::uint64_t>& words) const;
  void put_votes(const Core& core, std::vector<std::uint64_t>& words) const;

  std::span<const NodeId> names_;
  std::span<const Ticket> unfinished_;
  Ignored ignored_;
};

}  // namespace reel::raft
