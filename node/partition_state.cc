#include "node/partition_state.h"

#include "io/ports/assert.h"

namespace reel::node {

std::expected<void, std::string_view> PartitionState::apply(const EntryIdentity& identity,
                                                            std::span<const std::byte> payload) {
  if (identity.kind == EntryKind::cluster && !cluster) return std::unexpected(kNotOfTheCluster);
  StateMachine* const parts[] = {&log, cluster ? &*cluster : nullptr, machine.get()};
  for (StateMachine* part : parts) {
    if (part == nullptr) continue;
    if (auto applied = part->apply(identity, payload); !applied) return applied;
  }
  return {};
}

PartitionState StateKind::begin() const {
  PartitionState state{log::LogState(log)};
  if (with_cluster) state.cluster.emplace();
  state.machine = begin_machine();
  return state;
}

std::unique_ptr<StateMachine> StateKind::begin_machine() const {
  if (!machine) return nullptr;
  auto begun = machine();
  if (begun) {
    const std::size_t name_bytes = begun->name().size();
    // Else a state could not say whose it is.
    REEL_CHECK(name_bytes > 0 && name_bytes <= kMachineNameBytesMax);
  }
  return begun;
}

}  // namespace reel::node
