// A partition's state comes from peers and disks. Whatever the bytes: refused, or a state that is saved as the same bytes again
// and that goes on: entries can be applied to it, and members join its reader groups.
//
// input: byte 0: odd for a state of partition 0, the rest says how it is cut into pieces; then the state, with kOptions and, if it
// names one, a TestMachine
#include "node/state_snapshot.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "io/ports/assert.h"
#include "io/ports/endian.h"
#include "node/log/test_entry.h"
#include "node/test_machine.h"

namespace {
using namespace reel;

constexpr log::LogOptions kOptions{.lock_keys_max = 4,
                                   .sessions = {.sessions_max = 3, .runs_max = 9, .session_expiry = 1000}};
constexpr std::uint64_t kFar = std::uint64_t{1} << 62;  // no log comes so far

std::vector<std::byte> save(const node::PartitionState& state) {
  std::vector<std::byte> saved;
  node::StateSaver saver(state);
  while (!saver.measure(64)) {
  }
  while (!saver.done()) saver.next(saved, 64);
  REEL_CHECK(saved.size() <= saver.bytes_bound());
  return saved;
}

// One transaction that changes a key, of a session that nobody knew.
void go_on(log::LogState& state) {
  if (state.applied().value >= kFar || state.next_id().value >= kFar || state.last_time() >= kFar) return;
  std::vector<std::byte> records;
  const std::array<LockKey, 1> key{LockKey{5, 5}};
  log::TransactionInput input;
  input.write_locks = key;
  log::append_record(records, input);
  log::SectionHeader section{
      .session = {77, 77}, .first = Sequence(1), .count = 1, .opens = true, .changes = 1};
  if (const log::Session* known = state.sessions().find(section.session)) section.first = known->last() + 1;
  const auto payload = log::test_payload(state.next_id(), state.last_time() + 1, section, records);
  EntryIdentity identity;
  identity.kind = EntryKind::transactions;
  for (int entry = 0; entry < 2; ++entry) {
    identity.index = state.applied() + 1;
    REEL_CHECK(
        state.apply(identity, entry == 0 ? std::span<const std::byte>(payload) : std::span<const std::byte>())
            .has_value());
    identity.kind = EntryKind::empty;
  }
  REEL_CHECK(state.locks().changed(key[0]) == state.next_id() - 1);
  REEL_CHECK(state.entry_of(state.first_id()) == state.applied() - 1);
}

void go_on(cluster::ClusterState& state) {
  if (state.partitions() == 0) return;
  for (const auto verb : {ReaderGroupCall::Verb::join, ReaderGroupCall::Verb::leave}) {
    const cluster::Command command =
        cluster::Report{{"g", MemberId{7, 7}, verb, io::seconds(1), {}}, state.partitions()};
    REEL_CHECK(state.apply(cluster::encode(std::span(&command, 1))).has_value());
  }
}

// The name that the state's header gives a user's machine.
std::string machine_in(std::span<const std::byte> state) {
  if (state.size() < 8) return {};
  const auto bytes = io::load<std::uint32_t>(state.data() + 4);
  if (bytes > std::min(state.size() - 8, node::kMachineNameBytesMax)) return {};
  return {reinterpret_cast<const char*>(state.data()) + 8, bytes};
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const auto state = std::as_bytes(std::span(data, size)).subspan(1);
  const std::size_t piece = 1 + data[0] / 2;
  node::StateKind kind{kOptions, data[0] % 2 == 1};
  if (const std::string name = machine_in(state); !name.empty()) {
    kind.machine = [name] { return std::make_unique<node::TestMachine>(name); };
  }
  node::StateLoader loader(kind);
  for (std::size_t at = 0; at < state.size(); at += piece) {
    if (!loader.take(state.subspan(at, std::min(piece, state.size() - at)))) return 0;
  }
  auto loaded = loader.finish();
  if (!loaded) return 0;
  const std::vector<std::byte> again = save(*loaded);
  REEL_CHECK(std::equal(again.begin(), again.end(), state.begin(), state.end()));
  go_on(loaded->log);
  if (loaded->cluster) go_on(*loaded->cluster);
  return 0;
}
