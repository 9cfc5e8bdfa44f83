// Mending: what is damaged of a group on this node's disk is looked for, and made whole again (group.h, mender.h).
#include <algorithm>
#include <ranges>
#include <utility>

#include "io/ports/assert.h"
#include "node/group.h"
#include "node/retention.h"

namespace reel::node {
namespace {

// Questions without an answer that helps, after which other damage has its turn: everybody was asked by then.
constexpr std::uint32_t kAsksInVain = 16;
// And in so many times of an election, somebody who can help may have come back.
constexpr std::int64_t kMendAgain = 10;

// The entry before the segment that holds `entry`, if that has damage behind it; else `entry`. History reaches up to `end`.
Index before_damaged_file(const std::vector<segments::Damage>& damages, Index entry, Index end) {
  const auto found = std::ranges::find_if(damages, [&](const segments::Damage& damage) {
    return damage.file.kind == segments::FileKind::segment && damage.problem != segments::Problem::missing &&
           damage.first != Index() && damage.file.index <= entry && entry < damage.last_or(end);
  });
  return found == damages.end() ? entry : Index(found->file.index.value - 1);
}

// Its rest was made anew, and no transaction precedes that (mender.h). Segments without any may precede the file, too.
bool is_superseded_without_a_mark(const segments::Archive& archive, const segments::FileName& name) {
  for (std::size_t i = 0;; ++i) {
    const segments::Summary* next = archive.segment(name.group, i + 1);
    if (next == nullptr || next->begin.next_id > TxnId()) return false;
    const segments::Summary& file = *archive.segment(name.group, i);
    if (file.name() == name) return is_superseded(file, *next, TxnId());
  }
}

}  // namespace

// A slice of it, if it is due, and the next question to others.
void Group::mend(Context& context) {
  REEL_ASSERT(mender_);
  const io::Instant now = context.now.monotonic;
  if (const segments::Seal* made = mender_->written()) {
    note(NoteMark{"group.segment_mended", id_}, context);
    context.archive.replace(*made, context.out.disk);
    if (mender_->last() == tries_.tried_to()) tries_.succeeded(made->summary.end.entry.index);
    mender_.reset();
    mend_at_ = now + options_.heartbeat_interval;  // hundreds more may wait
    return;
  }
  if (const auto name = mender_->left_behind()) context.archive.add_stray(*name);
  if (mender_->failed() && mender_->rest()) {
    note(NoteMark{"group.mends_the_rest"}, context);
    mender_.emplace(context.stamp, id_, options_.compactor, Mending(*mender_->rest()));
    mend_at_ = mend_ask_at_ = now;
  }
  if (mender_->failed()) return end_failed_mending(context);
  if (mend_at_ <= now) {
    const bool any = mender_->step(context.archive, context.out.disk) || mend_from_log(context);
    mend_at_ = any ? now + options_.compaction_pause : io::kNever;
  }
  const auto question = mender_->question();
  if (!question || mend_ask_at_ > now) return;
  mend_ask_at_ = now + options_.election_timeout;
  if (next_from_log()) return;
  if (++mends_in_vain_ > kAsksInVain) {
    mend_behind_ = mender_->place(mend_behind_);
    mender_->end_here(context.out.disk);
    mend_at_ = now;
    return;
  }
  if (mends_in_vain_ > 1) note(NoteMark{"group.mending_asked_in_vain"}, context);
  // Who has helped is asked again: the next in turn may be gone, and costs a timeout.
  const NodeId to = mend_helper_ != NodeId() ? std::exchange(mend_helper_, NodeId()) : whom_to_ask();
  if (to == NodeId()) return;
  send({to, {}, {}, {id_, core_.term(), core_.options().incarnation, *question}}, context);
}

void Group::end_failed_mending(Context& context) {
  note(NoteMark{"group.mending_failed"}, context);
  mend_at_ = context.now.monotonic + options_.election_timeout * 2;  // whoever wanted it gone comes first
  if (mender_->was_refused() && mender_->last() == tries_.tried_to()) {
    note(NoteMark{"group.disk_refuses_a_try", id_}, context);
    tries_.refused(mender_->first(), mend_at_);
  }
  mend_behind_.in_front = mender_->place(mend_behind_).in_front;  // else the round never ends
  mender_.reset();
  mend_helper_ = NodeId();
}

bool Group::can_mend_from_log(Index entry) const {
  return entry >= core_.first_index() && entry <= state_.applied() && core_.fault_at(entry) == nullptr;
}

// Of what the segment lacks, the next entry, if it can be read in the log still.
std::optional<Index> Group::next_from_log() const {
  const std::optional<Index> next = mender_->wanted_of_log();
  return next && can_mend_from_log(*next) ? next : std::nullopt;
}

// A slice of it, as far as it is at hand.
bool Group::mend_from_log(Context& context) {
  std::uint64_t bytes = 0;
  while (bytes < kSliceBytes) {
    const std::optional<Index> next = next_from_log();
    if (!next) break;
    const std::optional<Entry> entry = entry_at_hand(*next, context);
    if (!entry) break;
    mender_->take(*entry, context.out.disk);
    bytes += entry->identity.size + sizeof(EntryIdentity);
  }
  return bytes > 0;
}

// History lacks some of the log's entries up to this one that are not dropped. A damaged one counts: by its identity another log's copy is
// known to be the committed one.
bool Group::has_last_copies(Index last, const Context& context) const {
  if (context.archive.holds(id_, core_.first_index(), last)) return false;
  const auto entries = std::views::iota(core_.first_index().value, last.value + 1);
  const auto needed = std::ranges::partition_point(
      entries, [&](std::uint64_t entry) { return is_before_low_water(Index(entry), context); });
  return needed != entries.end() && !context.archive.holds(id_, Index(*needed), last);
}

// Among the transactions, if a state says so and the log can give its first entry to the mender.
std::optional<segments::Position> Group::place_of_log(const Context& context) const {
  if (!can_mend_from_log(core_.first_index())) return std::nullopt;
  if (core_.base() == EntryId()) return segments::Position();
  for (const segments::Summary& state : context.archive.files(id_, segments::FileKind::snapshot)) {
    if (state.end.entry == core_.base()) return state.end;
  }
  return std::nullopt;
}

// The next segment that lacks entries which the log has, and would lose to a snapshot of another node or to a full journal.
std::optional<Mending> Group::mending_before_log_goes(const Context& context) const {
  if (is_loading()) return std::nullopt;
  const segments::Position written = std::max(compactor_->written(), context.archive.reach(id_));
  const Index last = std::min(written.entry.index, state_.applied());
  const Index done = std::max(core_.base().index, tries_.tried_to());
  if (last <= done || !has_last_copies(last, context)) return std::nullopt;
  const std::vector<segments::Damage> damages = context.archive.damages(id_);
  for (Index behind = before_damaged_file(damages, done, last);;) {
    const auto what = next_mending(context.archive, id_, written, low_water(context.cluster),
                                   {.behind = {behind, behind}, .log = place_of_log(context)});
    if (!what || what->first > last) return std::nullopt;
    const bool goes = std::ranges::any_of(damages, [&](const segments::Damage& damage) {
      return damage.file == segments::FileName{id_, segments::FileKind::segment, what->first} &&
             why_needless(damage, context) != nullptr;
    });
    if (!goes && what->last > done) return what;
    REEL_ASSERT(what->last > behind);
    behind = what->last;
  }
}

// Of what the mender lacks before the log goes. A node that is behind or full may be missed in the quorum, so it waits for its own disk only.
// But a file is replaced as a whole: for what it has before the log, the others are asked for one round.
bool Group::is_mending_in_vain() const {
  const auto question = mender_->question();
  if (!question || next_from_log()) return false;
  const std::size_t round = 2 * core_.configuration().members().size();  // every other turn is the leader's
  return question->index >= core_.first_index() || mends_in_vain_ >= round;
}

// True while the mender or the archive is at work on the files. Each try (mending_tries.h) begins with this mark.
bool Group::mends_before_log_goes(const char* mark, Context& context) {
  if (mender_ && !mender_->written()) {
    if (mender_->last() != tries_.tried_to()) {
      mender_->give_up(context.out.disk);
    } else if (is_mending_in_vain()) {
      mender_->end_here(context.out.disk);
    }
  }
  if (mender_ || context.archive.is_busy(id_)) return true;
  const auto what = mending_before_log_goes(context);
  if (!what) return false;
  if (tries_.pauses(context.now.monotonic)) return true;
  note(NoteMark{mark, id_}, context);
  tries_.begin(what->last);
  begin_mending(*what, context);
  return true;
}

void Group::begin_mending(const Mending& what, Context& context) {
  REEL_ASSERT(!mender_ && !catch_up_);
  note(NoteMark{"group.mends_a_segment"}, context);
  mender_.emplace(context.stamp, id_, options_.compactor, what);
  mends_in_vain_ = 0;
  mend_at_ = mend_ask_at_ = context.now.monotonic;
}

// Whoever brings a whole new history does not need the old one mended.
void Group::look_for_damage(Context& context) {
  mend_at_ = context.now.monotonic + options_.election_timeout;
  if (context.archive.resume_replacing(id_, context.out.disk))
    return note(NoteMark{"group.successor_is_tried_again"}, context);
  if (lacks_snapshot()) return turn_to_own_files(context);
  if (is_loading() || catch_up_ || context.archive.is_busy(id_)) return;
  if (compactor_->idle()) compactor_->skip_to(context.archive.reach(id_));  // what was opened again
  const segments::Position& written = compactor_->written();
  const Index reopens_to =
      compactor_->idle() && has_unopened_ahead(context) ? Index(UINT64_MAX) : written.entry.index;
  if (may_reopen(context) && context.archive.reopen(id_, reopens_to, context.out.disk))
    return note(NoteMark{"group.reopens_files"}, context);
  if (!context.archive.has_unopened(id_, segments::FileKind::segment)) mend_at_ = io::kNever;
  remove_needless_damage(context);
  give_up_damaged_snapshots(context);
  if (std::exchange(front_waits_, false)) choose_front(context.pinned == id_, context);
  if (mender_) return;
  const TxnId mark = context.cluster == nullptr ? TxnId(UINT64_MAX) : low_water(context.cluster);
  const std::uint64_t draw =
      io::keyed_hash(id_.value, {static_cast<std::uint64_t>(context.now.monotonic.ns)});
  const Index log_lacks_to = core_.faults().empty() ? core_.base().index : core_.faults().back().index;
  const auto what = next_mending(context.archive, id_, written, mark,
                                 {mend_behind_, draw, place_of_log(context), log_lacks_to});
  if (!what) {
    const bool has_passed_some = std::exchange(mend_behind_, {}) != MendingPlace();
    // Of what precedes the first transaction nobody may have anything left (is_empty_and_gone): for an end of that, one round will do.
    const bool goes_round_again =
        has_passed_some && (written.next_id > TxnId() || !context.archive.damages(id_).empty());
    const bool makes_a_successor =
        !compactor_->idle() && compactor_->replaces();  // which may have a stray's name
    if (goes_round_again || makes_a_successor || context.archive.remove_strays(id_, context.out.disk))
      mend_at_ = context.now.monotonic + options_.election_timeout * kMendAgain;
    return;
  }
  begin_mending(*what, context);
}

// What precedes the first transaction nobody needs, so whoever came by a snapshot has not fetched it: it was asked for in vain.
bool Group::is_empty_and_gone(const segments::Damage& damage, const Context& context) const {
  if (damage.file.index > mend_behind_.entry) return false;
  if (damage.last == Index())
    return context.archive.broken(damage.file) && compactor_->written().next_id == TxnId();
  const auto next = context.archive.next_file(damage.file);
  return next && next->group == id_ && next->kind == segments::FileKind::segment &&
         next->begin.next_id == TxnId();
}

// A mark that says why this damaged file goes instead of being mended, or the segments before this hole; nullptr: they stay.
const char* Group::why_needless(const segments::Damage& damage, const Context& context) const {
  if (damage.problem == segments::Problem::missing)
    return is_empty_and_gone(damage, context) ? "group.empty_front_goes" : nullptr;
  const segments::Position& written = compactor_->written();
  // The log may not be able to read all that such a segment has, so it goes only when the journal can wait no longer.
  const bool must_pack = context.pinned == id_ && core_.faults().empty();
  if (damage.first > written.entry.index && damage.file.kind == segments::FileKind::segment &&
      context.archive.is_unopened(damage.file) && !must_pack)
    return nullptr;
  // Nothing here rests on files of what this node has yet to apply or to pack, and their names are needed for that.
  const bool ahead = damage.file.kind == segments::FileKind::segment
                         ? damage.last.value == 0 && damage.first > written.entry.index
                         : damage.file.index > state_.applied();
  if (ahead) return "group.damage_ahead_goes";
  if (damage.file.kind != segments::FileKind::segment) return nullptr;
  // Nobody can mend what the cluster has dropped, and retention waits for a segment that may never follow.
  const TxnId mark = low_water(context.cluster);
  if (mark > TxnId() && written.next_id <= mark) return "group.dropped_damage_goes";
  if (is_empty_and_gone(damage, context)) return "group.empty_damage_goes";
  // Without a mark there is no retention that would remove it. Behind other files it leaves a hole, which is treated like any other.
  if (is_superseded_without_a_mark(context.archive, damage.file)) return "group.covered_damage_goes";
  // A catch-up cuts history where others do, and may have brought all that a broken file held under another name.
  const Index last = damage.last_or(written.entry.index);
  const bool brought =
      context.archive.broken(damage.file) && context.archive.has_whole_segment(id_, damage.first, last);
  return brought ? "group.covered_damage_goes" : nullptr;
}

void Group::remove_needless_damage(Context& context) {
  for (const segments::Damage& damage : context.archive.damages(id_)) {
    const char* const why = why_needless(damage, context);
    if (why == nullptr) continue;
    note(NoteMark{why}, context);
    if (damage.problem == segments::Problem::missing) {
      for (const segments::Summary& front : context.archive.files(id_, segments::FileKind::segment)) {
        if (front.end.entry.index < damage.first) context.archive.remove(front.name(), context.out.disk);
      }
    } else {
      context.archive.remove(damage.file, context.out.disk);
    }
    mend_at_ = context.now.monotonic + options_.election_timeout;  // if the disk refuses: not again at once
  }
}

std::vector<segments::FileName> Group::damaged_snapshots(const Context& context) const {
  std::vector<segments::FileName> damaged;
  if (!context.archive.is_damaged(id_)) return damaged;
  for (const segments::Damage& damage : context.archive.damages(id_)) {
    if (damage.file.kind == segments::FileKind::snapshot) damaged.push_back(damage.file);
  }
  return damaged;
}

std::vector<segments::Summary> Group::whole_snapshots(const Context& context) const {
  auto snapshots = context.archive.files(id_, segments::FileKind::snapshot);
  for (const segments::FileName& damaged : damaged_snapshots(context))
    std::erase_if(snapshots, [&](const segments::Summary& one) { return one.name() == damaged; });
  return snapshots;
}

// One is enough to start with, unless it was brought from elsewhere and the log does not reach it, or the log is about to leave it
// behind. If none is whole, the state is saved anew first.
void Group::give_up_damaged_snapshots(Context& context) {
  const std::vector<segments::FileName> damaged = damaged_snapshots(context);
  if (damaged.empty()) return;
  const Index base = front_ ? front_->last.index : core_.base().index;
  const Index reached = std::min(state_.applied(), core_.durable_index());
  saves_anew_ = std::ranges::none_of(whole_snapshots(context), [&](const segments::Summary& one) {
    return one.end.entry.index >= base && one.end.entry.index <= reached;
  });
  if (saves_anew_) return;
  // One that the disk has not let go of comes back as unreadable. Only then a pause: other damage has to wait for its end, too.
  if (context.archive.is_unreadable(id_, segments::FileKind::snapshot))
    mend_at_ = context.now.monotonic + options_.election_timeout;
  for (const segments::FileName& name : damaged) {
    note(NoteMark{"group.damaged_snapshot_goes"}, context);
    context.archive.remove(name, context.out.disk);
  }
}

std::optional<Group::Verified> Group::verify_bodies(Index from, Index to, std::uint64_t bytes_max,
                                                    Context& context) {
  if (!replayed_ || reads_.size() >= options_.reads_in_flight_max) return Verified{from};
  const Index first = core_.first_index();
  // What did not hold once is read again, until that is certain.
  const auto suspect = suspects_.lower_bound(first);
  Index at = std::max(first, suspect == suspects_.end() ? from : std::min(from, suspect->first));
  if (!suspects_.empty()) to = std::max(to, suspects_.rbegin()->first);
  const Index last = std::min({to, core_.last_index(), core_.durable_index()});
  while (at <= last && core_.fault_at(at) != nullptr) ++at;
  // What is being read may have to be read again; a few times, and not at once.
  const bool reading = std::ranges::any_of(reads_, [](const auto& read) { return read.second.verifies; });
  if (reading && (at > last || suspects_.contains(at))) return Verified{at};
  if (at > last) return std::nullopt;
  ReadInFlight read;
  read.first = at;
  read.verifies = true;
  const std::uint64_t bytes = read_bodies(std::move(read), bytes_max, context);
  if (bytes == 0) return Verified{at + 1};  // it is on its way to a new place
  return Verified{at + reads_.rbegin()->second.identities.size(), bytes};
}

}  // namespace reel::node
