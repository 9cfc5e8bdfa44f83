// The third phase, of some runs: every node comes back, one that is beyond mending with a new disk, and the cluster must come to rest (rest_watch.h). Then all of
// it loses its power, and must do so once more: what has healed has healed on the disks.
#include <algorithm>

#include "harness/simulation/simulation.h"

namespace reel::harness {
namespace {

// For each unit of `scale`.
constexpr io::Duration kRestMax = io::seconds(120);
constexpr io::Duration kRestLook = io::milliseconds(500);
constexpr io::Duration kPowerReturns = io::milliseconds(10);

// A scrubber takes the time of a piece for each file, however small (node/scrubber.h), and has up to two rounds to end.
io::Duration time_to_open(std::size_t files, const node::ScrubberOptions& scrubber) {
  return io::milliseconds(
      static_cast<std::int64_t>(2 * files * scrubber.piece_bytes * 1000 / scrubber.bytes_per_second));
}

// What it has found in this life, and the scrubber of the last one should have. That leaves out journal files behind the one in use:
// they hold nothing.
const DiskFinding* overlooked_damage(const node::Node& node, std::uint64_t journal_file) {
  for (const auto& found : node.findings().newest_first()) {
    if (journal::sequence_of(found.finding.file) <= journal_file) return &found.finding;
  }
  return nullptr;
}

}  // namespace

void Simulation::rest() {
  for (const NodeId id : voters_) {
    if (std::ranges::binary_search(core_, id) || !ledger_.beyond_mending(id)) continue;
    without_disk_.insert(id);
    world().crash(id, {.disk = {.power = true}});
  }
  core_ = voters_;
  faults_->widen(healed());
  if (!come_to_rest() || obstacle_to(sim::FaultKind::node_restart_all, options_) != nullptr) return;
  sim::CrashOrder order{.restart_after = kPowerReturns};
  order.disk.power = true;
  order.disk.loss = obstacle_to(sim::FaultKind::disk_crash_loss, options_) == nullptr;
  order.disk.dirents = obstacle_to(sim::FaultKind::disk_dirent_loss, options_) == nullptr;
  std::map<NodeId, std::uint64_t> journal_files;
  for (const NodeId id : core_) {
    journal_files[id] = driver(id)->node().journal_file();
    world().crash(id, order);
  }
  if (!come_to_rest()) return;
  for (const auto& [id, journal_file] : journal_files) {
    if (const DiskFinding* found = overlooked_damage(driver(id)->node(), journal_file))
      return world().fail("rest", "rest",
                          "a node that was whole finds damage after a restart; " + found->what + ", in " +
                              found->file + " of node " + std::to_string(id.value));
  }
}

// False: the run is over, or waits for an operator.
bool Simulation::come_to_rest() {
  rest_watch_.emplace(journal_bytes_kept_, shape_.rare_seed != 0);
  io::Duration opening;
  for (const NodeId id : core_) {
    const std::size_t files = world().disk(id).files().size();
    opening = std::max(opening, time_to_open(files, cluster_->options(id).scrubber));
  }
  const io::Instant end = world().time() + kRestMax * options_.scale + opening;
  while (true) {
    settled_ = false;
    wait(kRestLook);
    if (!over()) settle();
    if (over() || !settled_) return false;
    const std::optional<std::string> unrest = first_unrest();
    if (!unrest) break;
    if (world().time() < end) continue;
    if (!is_left_to_an_operator())
      world().fail("rest", "rest", "the cluster did not come to rest within the bound: " + *unrest);
    return false;
  }
  noticed_->marked("harness.came_to_rest", world().time());
  return true;
}

std::optional<std::string> Simulation::first_unrest() {
  for (const NodeId id : core_) {
    const auto unrest = rest_watch_->unrest(driver(id)->node(), world().disk(id), world().time());
    if (unrest) return *unrest + "; it is node " + std::to_string(id.value);
  }
  return std::nullopt;
}

}  // namespace reel::harness
