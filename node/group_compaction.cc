// Compaction: what a group has applied goes into segments and snapshots, and then leaves its log (group.h, compactor.h).
#include <algorithm>

#include "node/group.h"

namespace reel::node {
namespace {

// Of a writer that has failed. `replaces`: it made its snapshot as a successor.
void keep_leftover(segments::Archive& archive, const segments::FileName& name, bool replaces) {
  if (replaces && name.kind == segments::FileKind::snapshot) return archive.add_stray(name);
  archive.add_leftover(name);
}

}  // namespace

// One slice of it, if it is due. Time passes between two, so that whoever is served does not notice.
void Group::compact(Context& context) {
  if (is_loading()) return;
  if (front_) advance_front(context);
  const bool due = compact_at_ <= context.now.monotonic;
  if (compactor_->idle()) {
    if (!due && compact_at_ != io::kNever) return;  // after a failure
    compact_at_ = io::kNever;
    if (catch_up_) return;
    compacts_later_ = false;
    context.archive.remove_drafts(id_, state_.applied(), context.out.disk);
    if (!has_reason_to_compact(context) || !begin_compaction(context)) return;
  } else if (!due) {
    return;
  }
  const bool any = compactor_->wants_entry() ? hand_over(context) : compactor_->save(context.out.disk);
  compact_at_ = any ? context.now.monotonic + options_.compaction_pause : io::kNever;
}

// Whether the log can begin behind `last`, as far as the state is concerned.
bool Group::is_saved(Index last, const Context& context) const {
  const auto snapshots = context.archive.files(id_, segments::FileKind::snapshot);
  return last <= core_.base().index || (!snapshots.empty() && snapshots.back().end.entry.index >= last);
}

// What goes into one segment: all up to `end`, but no more than a file can hold.
std::pair<Index, std::uint64_t> Group::next_compaction(Index end) const {
  if (end < compactor_->written().entry.index) return {end, 0};
  if (end == state_.applied() && uncompacted_bytes_ <= kCompactionBytesMax) return {end, uncompacted_bytes_};
  Index last = compactor_->written().entry.index;
  std::uint64_t bytes = 0;
  while (last < end && bytes < kCompactionBytesMax) {
    last = last + 1;
    bytes += core_.at(last)->size;
  }
  return {last, std::min(bytes, uncompacted_bytes_)};
}

// For the journal. While the log waits for the mender, another state would free nothing.
bool Group::makes_room(const Context& context) const { return context.pinned == id_ && !front_waits_; }

// In most turns there is none.
bool Group::has_reason_to_compact(const Context& context) const {
  return makes_room(context) || saves_anew_ || saves_now_ || has_enough_to_pack() || trims_to_ != Index() ||
         options_.rare.armed(rare_place("group.compacts_early"));
}

// The state is to be saved under the name of one that is damaged, or that was brought when the log turned out to be faster. Until the
// trailing state has come as far, the log cannot begin behind that; and a partition may never get another entry.
bool Group::is_in_the_way(const segments::FileName& snapshot, const Context& context) const {
  if (std::ranges::count(damaged_snapshots(context), snapshot) > 0) return true;
  if (snapshot.index < compactor_->next()) return false;
  const auto whole = context.archive.files(id_, segments::FileKind::snapshot);
  return std::ranges::count(whole, snapshot, &segments::Summary::name) > 0;
}

bool Group::begin_compaction(Context& context) {
  // History may grow by what is being opened again.
  if (context.archive.is_busy(id_) && has_unopened_ahead(context)) return false;
  compactor_->skip_to(context.archive.reach(id_));
  const bool pins = makes_room(context);
  const bool all = pins || saves_anew_ || saves_now_;
  const bool enough = has_enough_to_pack();
  const std::optional<Index> trim = all ? std::nullopt : next_trim(context);
  const auto [last, bytes] =
      next_compaction(trim.value_or(std::min(state_.applied(), core_.durable_index())));
  if (saves_now_ && is_saved(last, context)) saves_now_ = false;
  const bool anew = saves_anew_ || saves_now_ || trim;
  if (!pins && !enough && !anew && !REEL_BUGGIFY(options_.rare, "group.compacts_early", last.value))
    return false;
  if (last < compactor_->next()) {
    packs_early_ = false;
    if (pins) choose_front(true, context);  // what is saved only has to be forgotten
    if (!anew && (!pins || is_saved(last, context))) return false;
  }
  if (last == Index()) return false;  // somebody asked for the state of a partition that has none yet
  compacts_later_ = true;
  if (context.compactions >= options_.compactions_max || last < compactor_->written().entry.index)
    return false;
  const segments::FileName snapshot{id_, segments::FileKind::snapshot, last};
  const bool replaces = is_in_the_way(snapshot, context);
  if ((replaces ? context.archive.is_busy(id_) : !context.archive.free(snapshot)) ||
      !context.archive.free({id_, segments::FileKind::segment, compactor_->written().entry.index + 1})) {
    return false;  // saved already, or on its way out
  }
  compacts_later_ = false;
  note(NoteMark{pins ? "group.compacts_for_the_journal" : "group.compacts"}, context);
  if (saves_now_) note(NoteMark{"group.saves_as_told"}, context);
  compactor_->begin(last, bytes, pins || anew, context.out.disk, replaces);
  saves_anew_ = saves_now_ = packs_early_ = false;
  compacted_bytes_ = bytes;
  uncompacted_bytes_ -= bytes;
  ++context.compactions;
  return true;
}

// Entries for the segment, as far as they are at hand.
bool Group::hand_over(Context& context) {
  std::uint64_t bytes = 0;
  while (compactor_->wants_entry() && bytes < kSliceBytes) {
    const Index next = compactor_->next();
    const std::optional<Entry> entry = entry_at_hand(next, context);
    if (!entry) return false;
    if (const auto taken = compactor_->take(*entry, context.out.disk); !taken) {
      fail("entry " + std::to_string(next.value) + " cannot be saved: " + std::string(taken.error()));
      return false;
    }
    bytes += entry->identity.size + sizeof(EntryIdentity);
  }
  return bytes > 0;
}

void Group::on_history(Context& context) {
  bodies_arrived_ = true;
  if (reader_) compact_at_ = context.now.monotonic;
  if (mender_ || (mend_at_ == io::kNever && context.archive.needs_mending(id_))) {
    mend_at_ = context.now.monotonic;
  }
}

void Group::keep_sealed(const std::vector<segments::Seal>& sealed, Context& context) {
  for (const segments::Seal& seal : sealed) {
    const segments::Summary& summary = seal.summary;
    const auto end = context.archive.end(id_);
    // Behind a gap, what is older stays, and the gap is filled (mender.h); unless it is of what the cluster has dropped.
    const bool dropped = context.cluster != nullptr && summary.begin.next_id <= low_water(context.cluster);
    if (catch_up_ && summary.kind == segments::FileKind::segment && end && *end != summary.begin && dropped) {
      note(NoteMark{"group.history_begins_anew"}, context);
      for (const segments::Summary& old : context.archive.files(id_, segments::FileKind::segment)) {
        context.archive.remove(old.name(), context.out.disk);
      }
    }
    if (catch_up_) tries_.disk_took_a_file();
    const bool saved = summary.kind == segments::FileKind::snapshot;
    if (saved) aged_at_ = context.now.wall;
    if (saved && (catch_up_ ? catch_up_->replaces() : compactor_->replaces())) {
      context.archive.replace(seal, context.out.disk);
    } else {
      context.archive.add(seal);
    }
    note(NoteMark{saved ? "group.snapshot_saved" : "group.segment_sealed"}, context);
    if (saved && !catch_up_) choose_front(context.pinned == id_, context);
  }
}

// The log begins behind the oldest snapshot that is kept, of those not known to be damaged. Whoever holds up the whole journal keeps
// no more than it must. What history lacks stays until it is mended; if the journal has no room for it, until the mender has tried.
void Group::choose_front(bool newest, Context& context) {
  if (front_) return;
  const auto snapshots = whole_snapshots(context);
  const std::size_t kept = newest ? 1 : states_kept(snapshots);
  if (snapshots.size() < kept) return;
  const segments::Summary& front = snapshots[snapshots.size() - kept];
  const Index last = front.end.entry.index;
  if (last <= core_.base().index || last > std::min(core_.commit(), core_.durable_index())) return;
  // One that came from elsewhere may be ahead of the state that trails, which needs the log up to there.
  if (last > compactor_->written().entry.index || last >= compactor_->next())
    return note(NoteMark{"group.log_waits_for_its_state"}, context);
  const bool has_last = has_last_copies(last, context);
  const bool is_urgent = newest && context.lacks_room;
  front_waits_ =
      has_last && (!is_urgent || mends_before_log_goes("group.journal_waits_for_the_mender", context));
  if (front_waits_) return note(NoteMark{"group.log_waits_for_the_mender"}, context);
  if (has_last) note(NoteMark{"group.log_cannot_wait_for_the_mender"}, context);
  front_ = Front{front.end.entry, save_front(front, context)};
}

// In each turn while the log waits: the mender's tries follow each other, and end.
void Group::mind_full_journal(Context& context) {
  if (context.pinned != id_ || is_loading() || catch_up_) return;
  front_waits_ = false;
  choose_front(true, context);
}

std::uint64_t Group::save_front(const segments::Summary& snapshot, Context& context) {
  journal::GroupManifest next = context.manifest.groups().at(id_);
  next.first = snapshot.end.entry.index + 1;
  next.base_term = snapshot.end.entry.term;
  next.raise_commit(snapshot.end.entry);
  next.configuration = decode_configuration_at(snapshot.configuration)->configuration;
  const std::uint64_t number = context.manifest.update(next);
  context.manifest.pump(context.out.disk);
  return number;
}

// Nothing is forgotten before the manifest says so.
void Group::advance_front(Context& context) {
  if (context.manifest.saved() < front_->saved) return;
  const Index last = front_->last.index;
  front_.reset();
  forget_to(last, context);
}

void Group::forget_to(Index last, Context& context) {
  tries_.log_went();
  run(raft::Compact{last}, context);
  context.journal.forget(id_, last + 1);
  state_.forget_before(last + 1);
  for (; !tail_.empty() && tail_first_ <= last; ++tail_first_) {
    tail_bytes_ -= tail_.front().whole().size();
    tail_.pop_front();
  }
  note(NoteCompacted{id_, core_.base()}, context);
  for (const segments::Summary& old : context.archive.files(id_, segments::FileKind::snapshot)) {
    if (old.end.entry.index < last) context.archive.remove(old.name(), context.out.disk);
  }
}

bool Group::on_archive(const io::DiskResult& result, Context& context) {
  if (compactor_ && compactor_->on_disk(result, context.out.disk)) {
    keep_sealed(compactor_->take_sealed(), context);
    const auto leftover = compactor_->take_leftover();
    if (leftover) keep_leftover(context.archive, *leftover, compactor_->replaces());
    if (mend_at_ == io::kNever && (leftover || context.archive.needs_mending(id_)))
      mend_at_ = context.now.monotonic;
    if (compactor_->take_failure()) {
      note(NoteMark{"group.compaction_failed"}, context);
      uncompacted_bytes_ += compacted_bytes_;  // all of it again, after a while
      compact_at_ = context.now.monotonic + options_.election_timeout;
    } else if (compact_at_ == io::kNever) {
      compact_at_ = context.now.monotonic;
    }
    return true;
  }
  if (mender_ && mender_->on_disk(result, context.out.disk)) {
    mend_at_ = context.now.monotonic;
    return true;
  }
  const bool resumed = catch_up_ && catch_up_->resumed();
  if (!catch_up_ || !catch_up_->on_disk(result, context.out.disk)) return false;
  if (!resumed && catch_up_->resumed()) note(NoteMark{"group.snapshot_resumed"}, context);
  keep_sealed(catch_up_->take_sealed(), context);
  if (const auto name = catch_up_->take_leftover())
    keep_leftover(context.archive, *name, catch_up_->replaces());
  return true;
}

}  // namespace reel::node
