// The stable names of the faults that this simulator injects (faults.md), and their counters. armed: a program
// of this kind is part of the run. fired: it changed what would have happened. noticed: the code under test
// took a branch that it would not have taken otherwise; counted by the harness, never by the injector.
// downgraded: the ledger refused what a strike asked for, so something lesser happened, or nothing.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace reel::sim {

// Values are part of the trace format: append, never renumber.
enum class FaultKind : std::uint8_t {
  net_delay,
  net_drop,
  net_duplicate,
  net_reorder,
  net_clog,
  net_partition,
  net_partition_oneway,
  net_partition_partial,
  net_isolate,
  net_reset,
  disk_latency,
  disk_stall,
  disk_crash_loss,
  disk_crash_torn,
  disk_crash_durable,
  node_crash,
  node_crash_loop,
  node_restart_all,
  node_pause,
  client_crash,
  disk_dirent_loss,
  disk_rot,
  disk_latent,
  disk_misdirect_write,
  disk_misdirect_read,
  disk_lost_write,
  disk_stale_read,
  disk_sync_error,
  disk_sync_error_sticky,
  disk_eio,
  disk_short,
  disk_full,
  disk_read_only,
  disk_wiped,
  disk_swapped,
  disk_rot_quorum,
  clock_offset,
  clock_drift,
  clock_step,
  clock_freeze,
  clock_wild,
  net_swizzle,
  net_flaky_link,
  net_bandwidth,
  net_half_open,
  net_corrupt,
  node_slow,
  client_duplicate,
  client_garbage,
  load_burst,
  load_hot_key,
  admin_transfer,
  node_memory,
  net_stream,
  disk_lying_sync,
  disk_old_copy,
  node_upgrade,
  client_zombie,
  admin_snapshot,
  admin_truncate,
  admin_pause,
  disk_read_outage,
  disk_scratch,
  node_retune,
  disk_lost_file,
  disk_denied,
  admin_revoke,
};
inline constexpr std::size_t kFaultKinds = 67;
// Beyond what the ledger ever allows in bounded mode: only `--mode unbounded` has it.
[[nodiscard]] constexpr bool only_unbounded(FaultKind kind) {
  return kind == FaultKind::disk_rot_quorum || kind == FaultKind::clock_wild;
}
// Among fewer, no plan has it.
[[nodiscard]] constexpr std::uint32_t nodes_needed_by(FaultKind kind) {
  switch (kind) {
    case FaultKind::net_partition_partial: return 3;
    case FaultKind::net_flaky_link:
    case FaultKind::disk_swapped:
    case FaultKind::client_duplicate: return 2;
    default: return 1;
  }
}

// ---- how a kind goes about it
// Links that carry nothing.
[[nodiscard]] bool is_cut(FaultKind kind);
// Links that treat a share of what they carry badly, or all of it.
[[nodiscard]] bool is_rate(FaultKind kind);
// At instants within the program's interval, rather than throughout it.
[[nodiscard]] bool strikes(FaultKind kind);
// A state of a disk as long as it lasts.
[[nodiscard]] bool is_disk_state(FaultKind kind);
// What a crash does to a disk: nothing without one.
[[nodiscard]] bool is_of_a_crash(FaultKind kind);
// A clock that is wrong as long as it lasts.
[[nodiscard]] bool is_clock_state(FaultKind kind);
// Whoever meets it stops, for a while or for good.
[[nodiscard]] bool stops_nodes(FaultKind kind);
// A node comes back without what it had promised.
[[nodiscard]] bool makes_forget(FaultKind kind);
// One read is wrong, and not the bytes for good.
[[nodiscard]] bool misreads(FaultKind kind);
// What only somebody can do who knows the protocol (fault.h, Mischief).
[[nodiscard]] bool is_mischief(FaultKind kind);
// Whom it strikes are clients.
[[nodiscard]] bool strikes_clients(FaultKind kind);

// "net.delay" and so on; of static storage.
[[nodiscard]] std::string_view name_of(FaultKind kind);
[[nodiscard]] std::optional<FaultKind> fault_by_name(std::string_view name);

struct FaultCount {
  std::uint64_t armed = 0;
  std::uint64_t fired = 0;
  std::uint64_t noticed = 0;
  std::uint64_t downgraded = 0;
  FaultCount& operator+=(const FaultCount& other) {
    armed += other.armed;
    fired += other.fired;
    noticed += other.noticed;
    downgraded += other.downgraded;
    return *this;
  }
  bool operator==(const FaultCount&) const = default;
};

// Hears of each firing at once, before its consequences. `machine`: as FaultCounters::fire.
class FiringListener {
 public:
  virtual void on_firing(FaultKind kind, std::uint32_t machine) = 0;

 protected:
  ~FiringListener() = default;
};

class FaultCounters {
 public:
  // It must outlive this and all copies of it; `+=` takes counts alone.
  void set_listener(FiringListener* listener) { listener_ = listener; }
  FaultCount& operator[](FaultKind kind) { return counts_[static_cast<std::size_t>(kind)]; }
  const FaultCount& operator[](FaultKind kind) const { return counts_[static_cast<std::size_t>(kind)]; }
  void arm(FaultKind kind) { ++(*this)[kind].armed; }
  // `machine`: the index of whom it struck; of a parcel, of who sent it.
  void fire(FaultKind kind, std::uint32_t machine) {
    ++(*this)[kind].fired;
    if (listener_ != nullptr) listener_->on_firing(kind, machine);
  }
  void notice(FaultKind kind) { ++(*this)[kind].noticed; }
  void downgrade(FaultKind kind) { ++(*this)[kind].downgraded; }
  FaultCounters& operator+=(const FaultCounters& other) {
    for (std::size_t kind = 0; kind < kFaultKinds; ++kind) counts_[kind] += other.counts_[kind];
    return *this;
  }
  std::uint64_t fired_total() const {
    std::uint64_t total = 0;
    for (const FaultCount& count : counts_) total += count.fired;
    return total;
  }

 private:
  std::array<FaultCount, kFaultKinds> counts_{};
  FiringListener* listener_ = nullptr;
};

}  // namespace reel::sim
