// How a node looks at its partitions' history, raises their low-water marks and drops what lies before; the rules are in retention.h.
#include <algorithm>

#include "node/node.h"
#include "node/retention.h"

namespace reel::node {
namespace {

// The only segment, if its transactions are dropped and nothing could follow it: a catch-up has left it behind a gap that is dropped, too;
// or what followed it has gone as damaged; or a follower's log ends with it. The leader appends an entry only if its own segment needs
// one, and that may end earlier.
const segments::Summary* dead_end(const Group& group, const segments::Archive& archive, TxnId low_water) {
  if (group.catching_up() || group.mends() || archive.segment(group.id(), 1) != nullptr) return nullptr;
  const segments::Summary* only = archive.segment(group.id(), 0);
  if (only == nullptr || !only->has_transactions() || only->end.next_id > low_water) return nullptr;
  const raft::Core& core = group.core();
  const Index base = core.base().index;
  if (only->end.entry.index < base)
    return group.state().applied() >= base && group.state().first_id() <= low_water ? only : nullptr;
  const segments::Position packed = group.packed();
  if (only->end.entry.index == base && packed.entry.index > base && packed.next_id <= low_water) return only;
  const bool ends_the_log = core.last_index() == base && only->end.entry == core.base();
  return ends_the_log && core.role() != Role::leader ? only : nullptr;
}

}  // namespace

// A few partitions at a time: what lies before the low-water marks goes; if this node leads the cluster, marks go up.
void Node::drop_history(const io::Now& now, Effects& out) {
  if (!serving_ || groups_.empty()) return;
  const cluster::ClusterState& cluster = cluster_state();
  const bool begins = retention_at_ == io::kNever;
  const bool drops = cluster.drops_history() || has_other_marks_;
  if (!drops && !begins) groups_.front()->forget_needs();
  if (!drops) retention_at_ = io::kNever;
  if (!drops || (!begins && retention_at_ > now.monotonic)) return;
  retention_at_ = now.monotonic + options_.retention_interval;
  constexpr std::size_t kLooksAtOnce = 1024;  // at a partition, and at where a reader group stands in it
  const std::size_t partitions =
      std::min(groups_.size(), std::max<std::size_t>(1, kLooksAtOnce / (16 + cluster.groups().size())));
  const auto rounds = static_cast<std::int64_t>((groups_.size() + partitions - 1) / partitions);
  const bool leads = groups_.front()->coordinator()->leads();
  if (!leads) trims_.clear();
  const Index earlier = std::exchange(commit_at_look_, groups_.front()->core().commit());
  const std::vector<NodeId> lagging = leads ? groups_.front()->peers_behind(earlier) : std::vector<NodeId>();
  Context shared = context(now, out);
  std::vector<cluster::LowWater> marks;
  std::vector<GroupId> due = std::exchange(overgrown_, {});
  for (std::size_t left = partitions; left > 0; --left) {
    const GroupId id(static_cast<std::uint32_t>(1 + retained_++ % groups_.size()));
    if (std::ranges::find(due, id) == due.end()) due.push_back(id);
  }
  for (const GroupId id : due) {
    Group& group = *find(id);
    const io::Duration look = options_.retention_interval * rounds;
    if (drop_segments(group, look, shared) && rounds > 1 && overgrown_.size() < partitions)
      overgrown_.push_back(id);
    for (const NodeId peer : lagging) group.tell_low_water(peer, shared);
    const TxnId next = next_low_water(group, look, shared);
    if (leads && next > cluster.low_water(group.id())) marks.push_back({group.id(), next});
  }
  groups_.front()->raise_low_water(marks);
}

// True if there may be more.
bool Node::drop_segments(Group& group, io::Duration look, Context& context) {
  const cluster::ClusterState& cluster = cluster_state();
  const TxnId low_water = group.low_water(&cluster);
  const HistoryLimits limits = cluster.limits_of(group.id());
  const std::int64_t packed_ns = context.now.wall.ns - trim_pause(limits, look).ns;
  if (limits.age_max.ns > 0 && packed_ns > 0)
    group.pack_before(group.state().first_at(static_cast<std::uint64_t>(packed_ns)).value_or(TxnId()));
  group.trim(trims_logs(limits) ? low_water : TxnId(), context);
  auto unneeded = unneeded_segments(*archive_, group.id(), group.core().base().index, low_water);
  if (const auto* last = trims_logs(limits) ? dead_end(group, *archive_, low_water) : nullptr) {
    if (context.out.wants_notes) context.out.notes.push_back(NoteMark{"node.drops_its_last_segment"});
    unneeded.push_back(last->name());
  }
  for (const segments::FileName& name : unneeded) archive_->remove(name, context.out.disk);
  if (unneeded.empty()) return false;
  if (context.out.wants_notes) context.out.notes.push_back(NoteMark{"node.drops_history"});
  group.on_history(context);
  return unneeded.size() >= kSegmentsAtOnce;
}

// What was never here, since the log came back without it, is dropped as well: reader groups begin behind it. One that joined before
// that was restored stays where it is, and is told that this is gone.
TxnId Node::next_low_water(const Group& group, io::Duration look, const Context& context) {
  const cluster::ClusterState& cluster = cluster_state();
  const GroupId id = group.id();
  const io::WallTime earliest{context.now.wall.ns - context.now.wall_error.ns};
  const Beginning packed = beginning_by_segments(cluster, *archive_, id, group.core().base().index, earliest);
  const Beginning held = beginning_in_log(cluster, group.state(), id, earliest);
  groups_.front()->set_need(id,
                            kept_for(cluster, id, std::max(packed.wanted, held.wanted), first_kept(group)));
  const TxnId read_by_all = cluster.read_by_all(id);
  const TxnId base = group.state().base().next;
  const TxnId next = std::max(base <= read_by_all ? base : TxnId(), packed.allowed);
  if (held.allowed <= std::max(next, cluster.low_water(id)) || !groups_.front()->coordinator()->leads())
    return next;
  const HistoryLimits limits = cluster.limits_of(id);
  const auto last = trims_.find(id);
  if (last != trims_.end()) {
    const Trim& trim = last->second;
    if (trim.mark > cluster.low_water(id) && trim.mark <= read_by_all)
      return std::max(next, std::min(trim.mark, held.allowed));  // it was said in vain
    const bool early = context.now.monotonic - trim.at < trim_pause(limits, look);
    const bool is_named = cluster.low_water(id) < limits.before && limits.before <= held.allowed;
    if (early && !is_named) return next;
  }
  trims_[id] = {held.allowed, context.now.monotonic};
  return held.allowed;
}

TxnId Node::first_kept(const Group& group) const {
  TxnId first = group.state().first_id();
  // A segment without transactions may be all that is left, far in front of the log.
  const auto* oldest = archive_->segment(group.id(), 0);
  if (oldest != nullptr && oldest->begin.next_id < archive_->end(group.id()).value_or(oldest->end).next_id)
    first = std::min(first, oldest->begin.next_id);
  return std::max(first, group.state().base().next);
}

}  // namespace reel::node
