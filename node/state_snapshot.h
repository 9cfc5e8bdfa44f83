// The replicated state of a partition (partition_state.h) as bytes, written and read in pieces.
//
//   0  u16 version = 1     2  u16 parts (1: the cluster's follows; 2: the log has a base; 4: that has an index)
//   4  u32 n: bytes of the name of a user's state machine
//   8  that name; without a machine n is zero, and nothing of one follows
//      the log's (node/log/log_snapshot.h), then the cluster's (node/cluster/cluster_snapshot.h), then the machine's: its items,
//      each behind its size as u32, and u32 zero at the end
//
// The bytes do not depend on how they are cut, and equal states give equal bytes on every node. They carry no checksum of
// their own: whoever keeps or sends them has one.
//
// A state that was loaded goes on exactly as the original: the same digests, verdicts and outcomes, the same things
// forgotten at the same entries.
//
// Cost: O(bytes) a piece, whatever the size of the state: 60 µs for kStatePieceBytes of a million keys, scattered in memory. An item
// of a user's machine is written at once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "node/partition_state.h"

namespace reel::node {

inline constexpr std::size_t kStatePieceBytes = 4u << 10;

// The states must stand still, and stay, until all is written.
class StateSaver {
 public:
  // `cluster` is nullptr but for partition 0, `machine` where there is none.
  explicit StateSaver(const log::LogState& log, const cluster::ClusterState* cluster = nullptr,
                      const StateMachine* machine = nullptr);
  explicit StateSaver(const PartitionState& state)
      : StateSaver(state.log, state.cluster ? &*state.cluster : nullptr, state.machine.get()) {}

  // How much a machine has to say, only it knows: looks at about `bytes_max` more of that. True: all is known, at once if there is
  // no machine.
  [[nodiscard]] bool measure(std::size_t bytes_max);
  // No less than all pieces together. Requires that all is measured.
  std::uint64_t bytes_bound() const;
  bool done() const { return item_.empty(); }
  // Appends the next `bytes_max` bytes, or what is left. Requires !done() and bytes_max > 0.
  void next(std::vector<std::byte>& out, std::size_t bytes_max);

 private:
  void fetch();

  struct Part {
    StateMachine::Snapshot items;
    bool with_sizes = false;  // a user's
  };
  std::vector<Part> parts_;          // of which something is left to fetch
  StateMachine::Snapshot measured_;  // empty: nothing (more) to measure
  std::uint64_t bytes_bound_ = 0;
  std::vector<std::byte> item_;  // that is written next, from `item_at_` on
  std::size_t item_at_ = 0;
};

// Takes untrusted bytes: counts are checked before memory is taken, and what loads obeys every invariant.
class StateLoader {
 public:
  // A state of another kind, or with other options, is refused.
  explicit StateLoader(const StateKind& kind);

  // The next piece, cut anywhere. After an error every call gives the same one.
  std::expected<void, std::string> take(std::span<const std::byte> piece);
  // Once, after the last piece: an error if anything is missing.
  std::expected<PartitionState, std::string> finish();
  // The error is about the user's machine: there is another one here than the state is of, or it refuses its own. No other copy of
  // the state will do.
  bool refused_by_machine() const { return refused_by_machine_; }

 private:
  enum class Step : std::uint8_t { header, name, parts, item_size, item, end };
  std::size_t wants();
  std::string take_item(std::span<const std::byte> item);
  std::string take_header(const std::byte* at);
  std::string take_name(std::string_view saved);
  std::string take_part(std::span<const std::byte> item);
  std::string take_machine_item(std::span<const std::byte> item);
  BuiltInMachine* next_part();  // nullptr: all are whole

  PartitionState state_;
  bool passes_over_machine_;
  bool machine_follows_ = false;
  Step step_ = Step::header;
  std::uint32_t size_ = 0;       // of the name, or of the machine's next item
  std::vector<std::byte> part_;  // of an item that was cut
  std::string error_;
  bool refused_by_machine_ = false;
};

}  // namespace reel::node
