// The third phase, of some runs: every node comes back, one that is beyond mending with a new disk, and the cluster must come to rest (rest_watch.h). Then all of
// it loses its power, and must do so once more: what has healed has healed on the disks. In half of them an operator then drops all
// history, and it must go. In some the operator does so first, and whoever comes back finds that the others have moved on.
#include <algorithm>
#include <utility>

#include "harness/simulation/simulation.h"

namespace reel::harness {
namespace {

// For each unit of `scale`.
constexpr io::Duration kRestMax = io::seconds(120);
constexpr io::Duration kRestLook = io::milliseconds(500);
constexpr io::Duration kDropInCoreMax = io::seconds(20);
constexpr io::Duration kPowerReturns = io::milliseconds(10);

// A scrubber takes the time of a piece for each file, however small, and of whole pieces for the identities of a journal file
// (node/scrubber.h). It has up to two rounds to end.
io::Duration time_for_files(const sim::Disk& disk, const node::NodeOptions& options) {
  const std::uint64_t piece = options.scrubber.piece_bytes;
  const std::uint64_t of_identities = (options.journal.geometry().body_begin() + piece - 1) / piece;
  std::uint64_t pieces = 0;
  for (const io::FileEntry& file : disk.files())
    pieces += 1 + (journal::sequence_of(file.name) != 0 ? of_identities : 0);
  return io::milliseconds(
      static_cast<std::int64_t>(2 * pieces * piece * 1000 / options.scrubber.bytes_per_second));
}

// What it has found in this life, and the scrubber of the last one should have. That leaves out journal files behind the one in use:
// they hold nothing.
const DiskFinding* overlooked_damage(const node::Node& node, std::uint64_t journal_file) {
  for (const auto& found : node.findings().newest_first()) {
    if (journal::sequence_of(found.finding.file) <= journal_file) return &found.finding;
  }
  return nullptr;
}

// Nodes may differ in their settings. Whose heartbeats come after a majority has timed out loses each lead, and is rightly passed over.
std::vector<NodeId> able_to_lead(const SimulatedCluster& cluster, const std::vector<NodeId>& nodes) {
  const auto settings = [&](NodeId node) -> auto& { return cluster.driver(node)->node().options().group; };
  std::vector<NodeId> able;
  for (const NodeId node : nodes) {
    const auto times_out = [&](NodeId peer) {
      return settings(peer).election_timeout <= settings(node).heartbeat_interval;
    };
    if (2 * std::ranges::count_if(nodes, times_out) <= std::ssize(nodes)) able.push_back(node);
  }
  return able;
}

// Each is asked for itself: a follower whose timeout is shorter than its leader's heartbeats knows of no leader most of the time.
std::optional<std::string> imbalance(const SimulatedCluster& cluster, const std::vector<NodeId>& nodes) {
  const auto led_by = [&](NodeId node) {
    return std::ranges::count(cluster.driver(node)->node().status().groups, node, &GroupStatus::leader);
  };
  const auto [idle, busy] = std::ranges::minmax(nodes, {}, led_by);
  if (led_by(busy) <= led_by(idle) + 1) return std::nullopt;
  return "leaders are not spread; node " + std::to_string(busy.value) + " has " +
         std::to_string(led_by(busy)) + " partitions";
}

// What shares a segment with a transaction that is kept, stays. A status says what can be read; after a start the log may hold more.
std::optional<std::string> history_before(TxnId mark, const node::Node& node, GroupId id,
                                          const Oracles& oracles) {
  const GroupStatus group = node.status().groups.at(id.value - 1);
  const bool has_risen = node.cluster_state().low_water(id) >= mark;
  if (has_risen && mark < group.high_water) return std::nullopt;
  if (has_risen && group.first_kept >= mark) {
    if (!oracles.logs_the_last_transaction(*node.group(id))) return std::nullopt;
    return "dropped transactions stay in a log; of group " + std::to_string(id.value) + " at node " +
           std::to_string(node.stamp().node.value);
  }
  return std::string(has_risen ? "dropped history stays" : "a low-water mark does not rise") + "; node " +
         std::to_string(node.stamp().node.value) + " keeps group " + std::to_string(id.value) +
         " from transaction " + std::to_string(group.first_kept.value) + ", not from " +
         std::to_string(mark.value);
}

}  // namespace

void Simulation::rest() {
  const auto drops = [this](Drawn when, std::uint32_t one_in) {
    return obstacle_to(sim::FaultKind::admin_truncate, options_) == nullptr &&
           world().decisions().one_in(key(when, NodeId()), one_in);
  };
  // Seldom: what is dropped need not be mended. And not while readers may wait for what only the others have.
  const bool drops_early = core_ != voters_ && !core_lacks_history() && drops(Drawn::early_limit, 4);
  const Unrest undropped = drops_early ? dropping_all_history() : Unrest();
  if (undropped && !drop_in_core(undropped)) return;
  for (const NodeId id : voters_) {
    if (std::ranges::binary_search(core_, id) || !ledger_.beyond_mending(id)) continue;
    without_disk_.insert(id);
    world().crash(id, {.disk = {.power = true}});
  }
  core_ = voters_;
  faults_->widen(undropped ? healed_and_operator() : healed());
  if (!come_to_rest(undropped)) return;
  if (obstacle_to(sim::FaultKind::node_restart_all, options_) == nullptr && !rests_after_power_loss()) return;
  if (undropped || (drops(Drawn::last_limit, 2) && come_to_rest(dropping_all_history())))
    noticed_->marked("harness.history_is_gone", world().time());
}

bool Simulation::rests_after_power_loss() {
  const RestWatch before = *rest_watch_;
  sim::CrashOrder order{.restart_after = kPowerReturns};
  order.disk.power = true;
  order.disk.loss = obstacle_to(sim::FaultKind::disk_crash_loss, options_) == nullptr;
  order.disk.dirents = obstacle_to(sim::FaultKind::disk_dirent_loss, options_) == nullptr;
  for (const NodeId id : core_) world().crash(id, order);
  // Not before: a node that has lost what it was given is passed over for minutes.
  const auto unbalanced = [this] {
    return is_gentle() ? imbalance(*cluster_, able_to_lead(*cluster_, core_)) : std::nullopt;
  };
  if (!come_to_rest(unbalanced)) return false;
  for (const NodeId id : core_) {
    if (const DiskFinding* found = overlooked_damage(driver(id)->node(), before.scrubbed_file(id)))
      world().fail("rest", "rest",
                   "a node that was whole finds damage after a restart; " + found->what + ", in " +
                       found->file + " of node " + std::to_string(id.value));
  }
  return !over();
}

std::vector<NodeId> Simulation::healed_and_operator() const {
  std::vector<NodeId> machines = healed();
  machines.push_back(mischief_->machine());
  return machines;
}

// All that reader groups have read: by its end, or by an age if no clock is behind it. Each look gives the orders that are not in
// force yet: one may meet no leader.
Simulation::Unrest Simulation::dropping_all_history() {
  faults_->widen(healed_and_operator());
  std::map<GroupId, std::pair<HistoryLimits, TxnId>> orders;
  const node::Node& any = driver(core_.front())->node();
  for (GroupId id(1); const node::Group* group = any.group(id); ++id) {
    const TxnId mark = std::min(group->state().next_id(), any.cluster_state().read_by_all(id));
    const bool is_past = std::ranges::all_of(core_, [&](NodeId node) {
      return std::cmp_less(group->state().last_time(), world().now_at(node).wall.ns);
    });
    const bool by_age = is_past && world().decisions().one_in(key(Drawn::last_limit, NodeId(), id.value), 2);
    orders[id] = {by_age ? HistoryLimits{0, io::seconds(1)} : HistoryLimits{0, {}, false, mark}, mark};
  }
  return [this, orders]() -> std::optional<std::string> {
    std::optional<std::string> unrest;
    for (const auto& [id, order] : orders) {
      const auto& [limits, mark] = order;
      if (driver(core_.front())->node().cluster_state().limits_of(id) != limits)
        mischief_->order(RetentionCall{id, limits});
      for (const NodeId node : core_) {
        if (!unrest) unrest = history_before(mark, driver(node)->node(), id, oracles());
      }
    }
    return unrest;
  };
}

// Not judged yet: the core may need what only the others have. False: as of come_to_rest().
bool Simulation::drop_in_core(const Unrest& undropped) {
  for (const io::Instant end = world().time() + kDropInCoreMax; world().time() < end;) {
    if (!settles_again()) return false;
    if (undropped()) continue;
    noticed_->marked("harness.history_is_gone_from_the_core", world().time());
    break;
  }
  return true;
}

bool Simulation::settles_again() {
  settled_ = false;
  wait(kRestLook);
  if (!over()) settle();
  return !over() && settled_;
}

// False: the run is over, or waits for an operator.
bool Simulation::come_to_rest(const Unrest& also) {
  rest_watch_.emplace(journal_bytes_kept_, shape_.rare_seed != 0);
  io::Duration for_files;
  for (const NodeId id : core_)
    for_files = std::max(for_files, time_for_files(world().disk(id), cluster_->options(id)));
  const io::Instant end = world().time() + kRestMax * options_.scale + for_files;
  while (true) {
    if (!settles_again()) return false;
    std::optional<std::string> unrest = also ? also() : std::nullopt;
    if (!unrest) unrest = first_unrest();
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
