// Trimming: the log lets go of what is before the low-water mark, although that fills no segment (retention.h). Where it ends, a
// segment ends too and the state is saved; both once more an entry later, or when followers that lag a little no longer need what is
// before. Then the log begins behind the first of the two states.
// The second is there in case that one is damaged, and the small segment in between says where history ends, when those before it go.
// Where no entry follows, one state has to do.
#include <algorithm>
#include <utility>

#include "io/ports/assert.h"
#include "node/group.h"
#include "node/retention.h"

namespace reel::node {
namespace {

// By then the leader has had a look of its own. It appends an entry only if its own history needs one, and that may end earlier.
constexpr std::uint64_t kLooksForAnEntry = 3;

// How many states are of this entry or a later one.
std::size_t count_from(Index entry, const std::vector<segments::Summary>& snapshots) {
  return static_cast<std::size_t>(std::ranges::count_if(
      snapshots, [entry](const segments::Summary& one) { return one.end.entry.index >= entry; }));
}

// Of the places before the mark at which a file ends, the earliest one with the most transactions before it; 0: none has any.
// States count, too: a segment that is damaged goes as soon as it is dropped, and the log may hold the same entries. So does
// the one that was `restored`, whose file may have gone as well.
Index last_by_seals(const segments::Archive& archive, GroupId group, TxnId mark,
                    const segments::Position& restored) {
  segments::Position last;
  const auto take = [&](const segments::Position& end) {
    const bool is_earlier = end.next_id == last.next_id && end.entry.index < last.entry.index;
    if (end.next_id <= mark && (end.next_id > last.next_id || is_earlier)) last = end;
  };
  for (std::size_t i = 0; i < kSegmentsAtOnce; ++i) {
    const segments::Summary* segment = archive.segment(group, i);
    if (segment == nullptr || segment->end.next_id > mark) break;
    take(segment->has_transactions() ? segment->end : segment->begin);
  }
  for (const segments::Summary& state : archive.files(group, segments::FileKind::snapshot)) take(state.end);
  take(restored);
  return last.entry.index;
}

}  // namespace

TxnId Group::low_water(const cluster::ClusterState* cluster) const {
  return std::max(told_low_water_, cluster == nullptr ? TxnId() : cluster->low_water(id_));
}

std::vector<NodeId> Group::peers_behind(Index entry) const {
  std::vector<NodeId> behind;
  for (const auto& [peer, progress] : core_.progress()) {
    if (progress.match < entry) behind.push_back(peer);
  }
  return behind;
}

void Group::tell_low_water(NodeId peer, Context& context) {
  const TxnId mark = low_water(context.cluster);
  if (mark > TxnId())
    send({peer, {}, {}, {id_, core_.term(), core_.options().incarnation, LowWaterNotice{mark}}}, context);
}

void Group::trim(TxnId mark, Context& context) {
  const Index before = std::exchange(trims_to_, Index());
  aged_at_ = context.now.wall;
  if (!replayed_ || is_loading() || catch_up_ || mark == TxnId() || mark > state_.next_id()) return;
  trims_to_ = last_before(mark, context);
  if (trims_to_ == Index()) return;
  looks_at_the_end_ = trims_to_ == before && trims_to_ == core_.last_index() ? looks_at_the_end_ + 1 : 0;
  choose_front(false, context);
  if (core_.last_index() > trims_to_ || !has_room_for_entry(context) || context.lacks_space) return;
  if (std::exchange(inherits_, false)) take_over(context);
  note(NoteMark{"group.appends_behind_history"}, context);
  propose_entry(EntryKind::empty, journal::BodyBuilder::copy_of({}), context);
}

// The last entry before the one that holds the mark, if anything before it still has to leave the log, or lies in the newest segment.
Index Group::last_before(TxnId mark, const Context& context) const {
  if (mark > state_.first_id()) {
    const Index holds_last = state_.entry_of(TxnId(mark.value - 1));
    const bool is_cut = mark < state_.next_id() && state_.entry_of(mark) == holds_last;
    if (!is_cut) return holds_last;
    if (state_.entry_of(state_.first_id()) < holds_last) return Index(holds_last.value - 1);
  }
  // After a start the state places nothing before its snapshot, and the log may begin behind an older one.
  const Index sealed = last_by_seals(context.archive, id_, mark, restored_);
  const Index in_log = sealed > core_.base().index ? sealed : Index();
  const auto end = context.archive.end(id_);
  if (!end || end->next_id > mark) return in_log;
  const segments::Summary newest = context.archive.files(id_, segments::FileKind::segment).back();
  return newest.has_transactions() ? std::max(in_log, newest.end.entry.index) : in_log;
}

// What is in it is so old that no follower lacks it but one that was away. Or the log's time is ahead, perhaps by years, and tells nothing.
bool Group::is_settled(const segments::Summary& snapshot) const {
  const std::int64_t age_ns = aged_at_.ns - static_cast<std::int64_t>(snapshot.end.time);
  return std::abs(age_ns) > (options_.election_timeout * 4).ns;
}

// Where the state is to be saved next on the way there; nullopt: nowhere, or what comes there is not here yet.
std::optional<Index> Group::next_trim(const Context& context) const {
  if (trims_to_ == Index() || front_) return std::nullopt;
  const auto end = context.archive.end(id_);
  if (core_.base().index >= trims_to_ && end && end->entry.index > trims_to_) return std::nullopt;
  auto snapshots = context.archive.files(id_, segments::FileKind::snapshot);
  // One that came from elsewhere frees the log only when the trailing state has come as far (choose_front).
  std::erase_if(snapshots,
                [this](const segments::Summary& one) { return one.end.entry.index > compactor_->taken(); });
  const std::size_t behind = count_from(trims_to_, snapshots);
  if (behind > 1 || (behind == 1 && !is_settled(snapshots.back()))) return std::nullopt;
  const Index next = behind == 0 ? trims_to_ : snapshots.back().end.entry.index + 1;
  const Index last = std::max({next, compactor_->written().entry.index, compactor_->taken()});
  if (last > std::min(state_.applied(), core_.durable_index())) return std::nullopt;
  return last;
}

// How many of the newest states stay.
std::size_t Group::states_kept(const std::vector<segments::Summary>& snapshots) const {
  const std::size_t kept = options_.compactor.snapshots_kept;
  if (trims_to_ == Index()) return kept;
  const std::size_t behind = count_from(trims_to_, snapshots);
  if (behind > 1) return std::min(kept, behind);
  // Nothing follows that could be saved, too.
  const bool is_last =
      behind == 1 && snapshots.back().end.entry.index == state_.applied() && is_settled(snapshots.back());
  const bool awaits_an_entry = state_.applied() == trims_to_ && looks_at_the_end_ < kLooksForAnEntry;
  return is_last && !awaits_an_entry ? 1 : kept;
}

}  // namespace reel::node
