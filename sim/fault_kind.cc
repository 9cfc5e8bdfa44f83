#include "sim/fault_kind.h"

namespace reel::sim {
namespace {
constexpr std::array<std::string_view, kFaultKinds> kNames{
    "net.delay",
    "net.drop",
    "net.duplicate",
    "net.reorder",
    "net.clog",
    "net.partition",
    "net.partition_oneway",
    "net.partition_partial",
    "net.isolate",
    "net.reset",
    "disk.latency",
    "disk.stall",
    "disk.crash_loss",
    "disk.crash_torn",
    "disk.crash_durable",
    "node.crash",
    "node.crash_loop",
    "node.restart_all",
    "node.pause",
    "client.crash",
    "disk.dirent_loss",
    "disk.rot",
    "disk.latent",
    "disk.misdirect_write",
    "disk.misdirect_read",
    "disk.lost_write",
    "disk.stale_read",
    "disk.sync_error",
    "disk.sync_error_sticky",
    "disk.eio",
    "disk.short",
    "disk.full",
    "disk.read_only",
    "disk.wiped",
    "disk.swapped",
    "disk.rot_quorum",
    "clock.offset",
    "clock.drift",
    "clock.step",
    "clock.freeze",
    "clock.wild",
    "net.swizzle",
    "net.flaky_link",
    "net.bandwidth",
    "net.half_open",
    "net.corrupt",
    "node.slow",
    "client.duplicate",
    "client.garbage",
    "load.burst",
    "load.hot_key",
    "admin.transfer",
    "node.memory",
    "net.stream",
    "disk.lying_sync",
    "disk.old_copy",
    "node.upgrade",
    "client.zombie",
    "admin.snapshot",
    "admin.truncate",
    "admin.pause",
    "disk.read_outage",
    "disk.scratch",
    "node.retune",
    "disk.lost_file",
    "disk.denied",
    "admin.revoke",
};
static_assert(static_cast<std::size_t>(FaultKind::admin_revoke) + 1 == kFaultKinds);
}  // namespace

std::string_view name_of(FaultKind kind) {
  const auto index = static_cast<std::size_t>(kind);
  return index < kFaultKinds ? kNames[index] : std::string_view("?");
}

std::optional<FaultKind> fault_by_name(std::string_view name) {
  for (std::size_t i = 0; i < kFaultKinds; ++i) {
    if (kNames[i] == name) return static_cast<FaultKind>(i);
  }
  return std::nullopt;
}

bool is_cut(FaultKind kind) {
  return kind == FaultKind::net_partition || kind == FaultKind::net_partition_oneway ||
         kind == FaultKind::net_partition_partial || kind == FaultKind::net_isolate ||
         kind == FaultKind::net_swizzle;
}

bool is_rate(FaultKind kind) {
  return kind == FaultKind::net_delay || kind == FaultKind::net_drop || kind == FaultKind::net_duplicate ||
         kind == FaultKind::net_reorder || kind == FaultKind::net_flaky_link ||
         kind == FaultKind::net_bandwidth || kind == FaultKind::net_corrupt ||
         kind == FaultKind::net_stream || kind == FaultKind::client_duplicate;
}

bool misreads(FaultKind kind) {
  return kind == FaultKind::disk_misdirect_read || kind == FaultKind::disk_stale_read;
}

bool strikes(FaultKind kind) {
  switch (kind) {
    case FaultKind::net_clog:
    case FaultKind::net_reset:
    case FaultKind::disk_stall:
    case FaultKind::node_crash:
    case FaultKind::node_crash_loop:
    case FaultKind::node_restart_all:
    case FaultKind::node_pause:
    case FaultKind::client_crash:
    case FaultKind::clock_step:
    case FaultKind::clock_freeze:
    case FaultKind::net_half_open:
    case FaultKind::disk_dirent_loss:
    case FaultKind::disk_rot:
    case FaultKind::disk_latent:
    case FaultKind::disk_misdirect_write:
    case FaultKind::disk_misdirect_read:
    case FaultKind::disk_lost_write:
    case FaultKind::disk_stale_read:
    case FaultKind::disk_sync_error:
    case FaultKind::disk_eio:
    case FaultKind::disk_short:
    case FaultKind::disk_read_outage:
    case FaultKind::disk_scratch:
    case FaultKind::disk_lost_file:
    case FaultKind::disk_denied:
    case FaultKind::disk_wiped:
    case FaultKind::disk_swapped:
    case FaultKind::disk_rot_quorum:
    case FaultKind::disk_lying_sync:
    case FaultKind::disk_old_copy:
    case FaultKind::node_upgrade:
    case FaultKind::node_retune:
    case FaultKind::client_zombie:
    case FaultKind::client_garbage:
    case FaultKind::load_burst:
    case FaultKind::load_hot_key:
    case FaultKind::admin_transfer:
    case FaultKind::admin_snapshot:
    case FaultKind::admin_truncate:
    case FaultKind::admin_pause: return true;
    default: return false;
  }
}

bool is_disk_state(FaultKind kind) {
  return kind == FaultKind::disk_latency || kind == FaultKind::disk_sync_error_sticky ||
         kind == FaultKind::disk_full || kind == FaultKind::disk_read_only;
}

bool is_of_a_crash(FaultKind kind) {
  return kind == FaultKind::disk_crash_loss || kind == FaultKind::disk_crash_torn ||
         kind == FaultKind::disk_crash_durable;
}

bool stops_nodes(FaultKind kind) {
  return (kind >= FaultKind::disk_rot && kind <= FaultKind::disk_rot_quorum) || makes_forget(kind) ||
         kind == FaultKind::node_upgrade || kind == FaultKind::disk_read_outage ||
         kind == FaultKind::disk_scratch || kind == FaultKind::disk_lost_file ||
         kind == FaultKind::disk_denied || kind == FaultKind::node_retune || kind == FaultKind::admin_revoke;
}

bool makes_forget(FaultKind kind) {
  return kind == FaultKind::disk_lying_sync || kind == FaultKind::disk_old_copy;
}

bool is_clock_state(FaultKind kind) {
  return kind == FaultKind::clock_offset || kind == FaultKind::clock_drift || kind == FaultKind::clock_wild;
}

bool is_mischief(FaultKind kind) {
  return kind == FaultKind::client_garbage || kind == FaultKind::load_burst ||
         kind == FaultKind::load_hot_key || kind == FaultKind::admin_transfer ||
         kind == FaultKind::admin_snapshot || kind == FaultKind::admin_truncate ||
         kind == FaultKind::admin_pause || kind == FaultKind::node_memory || kind == FaultKind::node_retune;
}

bool strikes_clients(FaultKind kind) {
  return kind == FaultKind::client_crash || kind == FaultKind::client_zombie;
}

}  // namespace reel::sim
