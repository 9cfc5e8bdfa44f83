#include "model/explorer/voters.h"

#include "node/raft/configuration_codec.h"

namespace reel::explorer {

bool Voters::have_quorum_in(NodeSet nodes) const {
  const auto has_majority = [nodes](NodeSet half) { return (half & nodes).count() * 2 > half.count(); };
  return has_majority(incoming) && (outgoing == 0 || has_majority(outgoing));
}

Voters first_voters(const Bounds& bounds) {
  return {static_cast<std::uint8_t>((1u << (bounds.nodes - bounds.spares)) - 1), 0};
}

Voters voters_of(const raft::Configuration& configuration) {
  const auto bits_of = [](const raft::VoterSet& half) {
    NodeSet bits;
    for (const NodeId node : half) bits |= only(node);
    return static_cast<std::uint8_t>(bits.to_ulong());
  };
  return {bits_of(configuration.voters), bits_of(configuration.outgoing)};
}

std::optional<Voters> voters_of(const EntryIdentity& entry) {
  if (entry.kind != EntryKind::configuration) return std::nullopt;
  return Voters{static_cast<std::uint8_t>(entry.checksum.low),
                static_cast<std::uint8_t>(entry.checksum.high)};
}

Voters voters_after(std::span<const EntryIdentity> entries, Voters before) {
  for (const EntryIdentity& entry : entries) before = voters_of(entry).value_or(before);
  return before;
}

raft::Configuration configuration_of(Voters voters, const Bounds& bounds) {
  raft::Configuration configuration;
  for (std::uint32_t place = 0; place < bounds.nodes; ++place) {
    const NodeId node(place + 1);
    if (NodeSet(voters.incoming).test(place)) configuration.voters.push_back(node);
    if (NodeSet(voters.outgoing).test(place)) configuration.outgoing.push_back(node);
    if (!voters.all().test(place) && configuration.learners.size() < bounds.learners)
      configuration.learners.push_back(node);
  }
  return configuration;
}

raft::ConfigurationAt configuration_after(std::span<const EntryIdentity> log, const Bounds& bounds) {
  while (!log.empty() && !voters_of(log.back())) log = log.first(log.size() - 1);
  return {Index(log.size()), configuration_of(voters_after(log, first_voters(bounds)), bounds)};
}

raft::Propose proposal_of(Voters voters, const Bounds& bounds) {
  const Bytes payload = raft::encode_configuration(configuration_of(voters, bounds));
  return {EntryKind::configuration, static_cast<std::uint32_t>(payload.size()),
          Checksum{voters.incoming, voters.outgoing}, payload};
}

}  // namespace reel::explorer
