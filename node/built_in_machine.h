// The state machines that Reel brings itself: the log's (log/log_state.h) and the cluster's (cluster/cluster_state.h). They are
// applied, saved and restored as any other. Beyond that they know their sizes beforehand, so that they are walked once, not twice,
// and are stored without a size before each item.
#pragma once

#include <string_view>
#include <vector>

#include "node/state_machine.h"

namespace reel::node {

class BuiltInMachine : public StateMachine {
 public:
  // No less than all items of snapshot() together.
  virtual std::uint64_t snapshot_bytes_max() const = 0;
  // The least that restore() can take next, in bytes; 0: the state is whole. Until then it is as before the first entry.
  virtual std::size_t wants() = 0;

  // Untrusted bytes, of which it keeps none.
  std::expected<void, std::string> restore(const Bytes& item) override {
    for (std::span<const std::byte> left = item.span(); !left.empty();) {
      const std::size_t bytes = wants();
      if (bytes == 0 || bytes > left.size()) return std::unexpected("an item of another size than is due");
      const std::string_view wrong = take(left.first(bytes));
      if (!wrong.empty()) return std::unexpected(std::string(wrong));
      left = left.subspan(bytes);
    }
    return {};
  }

 protected:
  // Exactly what it wants. What is wrong with that; empty for nothing.
  virtual std::string_view take(std::span<const std::byte> bytes) = 0;

  // What a saver writes: its header, and then about a KiB at a time.
  template <class Saver>
  static Snapshot items_of(Saver saver) {
    return [saver, item = std::vector<std::byte>()]() mutable -> std::optional<Bytes> {
      if (saver.done()) return std::nullopt;
      const std::size_t enough = item.empty() ? 1 : 1024;
      item.clear();
      while (item.size() < enough && !saver.done()) saver.write(item);
      return Bytes::copy_of(item);
    };
  }
};

}  // namespace reel::node
