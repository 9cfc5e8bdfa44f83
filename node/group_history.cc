// History: what has left a group's log, or never was in it: segments and snapshots, made here or brought from others (group.h).
#include <algorithm>

#include "io/ports/assert.h"
#include "node/group.h"

namespace reel::node {
namespace {

// Payload that one slice of compaction takes: about one block to compress.
constexpr std::uint64_t kSliceBytes = 32u << 10;
// Tries that came to nothing, after which a node is content with the state, unless its log has more to lose.
constexpr std::uint32_t kCatchUpsWithHistory = 8;
// Times of an election between later tries of a node that waits with its log: each of them fetches a whole state.
constexpr std::int64_t kCatchUpPause = 4;
// Times of an election between two tries of files that could not be opened.
constexpr std::int64_t kReopenPause = 4;
// Of other nodes, that wait for this one's disk; beyond: they ask again.
constexpr std::size_t kAsksMax = 16;

// Those that no state can be read from. Not for a seal, which has a twin.
std::vector<segments::FileName> useless_snapshots(const segments::Archive& archive, GroupId group) {
  std::vector<segments::FileName> useless;
  if (!archive.is_damaged(group)) return useless;
  for (const segments::Damage& damage : archive.damages(group)) {
    if (damage.file.kind == segments::FileKind::snapshot && damage.first != Index())
      useless.push_back(damage.file);
  }
  return useless;
}

// A seal has room for more than a message, and may be anybody's.
std::vector<EntryId> latest_terms(std::span<const EntryId> ends) {
  ends = ends.last(std::min<std::size_t>(ends.size(), kTermEndsMax));
  return {ends.begin(), ends.end()};
}

// Of a writer that has failed. `replaces`: it made its snapshot as a successor.
void keep_leftover(segments::Archive& archive, const segments::FileName& name, bool replaces) {
  if (replaces && name.kind == segments::FileKind::snapshot) return archive.add_stray(name);
  archive.add_leftover(name);
}

}  // namespace

// ---- the state, from a snapshot on this disk

StateKind Group::state_kind() const {
  StateKind kind{options_.log, coordinator_.has_value()};
  kind.passes_over_machine = options_.passes_over_machines;
  if (options_.machine) kind.machine = [make = options_.machine, id = id_] { return make(id.value - 1); };
  return kind;
}

// True when there is nothing (more) to load. While others are served, one block for each call.
bool Group::load_state(Context& context) {
  while (reader_) {
    const StateReader::Outcome outcome = reader_->step(context.archive, context.out.disk);
    compact_at_ = io::kNever;
    if (outcome == StateReader::Outcome::waiting) return false;
    if (outcome == StateReader::Outcome::nothing) {
      reader_.reset();
      if (core_.base() == EntryId()) return true;  // the log has everything
      if (core_.configuration().members().size() > 1) {
        note(NoteMark{"group.no_snapshot_can_be_read"}, context);
        replay_next_ = core_.first_index();
        return true;
      }
      const bool may_pass = context.archive.is_unreadable(id_, segments::FileKind::snapshot);
      fail("no snapshot of partition " + std::to_string(id_.value - 1) +
           " can be read, and there is no other node that has its state: " +
           (may_pass ? journal::kDeviceFirst : "") + "restore this one from a backup");
      return false;
    }
    if (outcome == StateReader::Outcome::refused) {
      fail("the saved state of partition " + std::to_string(id_.value - 1) +
           " cannot be used: " + reader_->refusal());
      return false;
    }
    if (outcome == StateReader::Outcome::reading) {
      if (!replayed_) continue;
      compact_at_ = context.now.monotonic + options_.compaction_pause;
      return false;
    }
    const segments::Summary snapshot = reader_->snapshot();
    auto [live, trailing] = reader_->take();
    reader_.reset();
    take_state(std::move(live), std::move(trailing), snapshot, context);
    wake_feeds();
  }
  return true;
}

void Group::take_state(PartitionState live, PartitionState trailing, const segments::Summary& snapshot,
                       Context& context) {
  if (live.log.applied() > state_.applied()) {  // else only the trailing one was wanted (install)
    state_ = std::move(live.log);
    machine_ = std::move(live.machine);
    if (coordinator_) coordinator_->install(std::move(*live.cluster));
    restored_ = snapshot.end;
  }
  auto configuration = decode_configuration_at(snapshot.configuration);
  REEL_ASSERT(
      configuration.has_value());  // checked when it was brought, and by its checksum when it was read
  segments::Position written = snapshot.end;
  if (const auto end = context.archive.end(id_); end && end->entry.index > written.entry.index)
    written = *end;
  compactor_ = std::make_unique<Compactor>(
      context.stamp, id_, options_.compactor,
      Compactor::Start{std::move(trailing), std::move(*configuration), written, snapshot.raw_bytes,
                       snapshot.term_ends, snapshot.end.entry});
  uncompacted_bytes_ = 0;
  for (Index i = snapshot.end.entry.index + 1; i <= state_.applied(); ++i)
    uncompacted_bytes_ += core_.at(i)->size;
  compact_at_ = context.now.monotonic;
  if (!replayed_) {
    note(NoteRestored{id_, snapshot.end.entry, snapshot.end.next_id, snapshot.digest}, context);
    replay_next_ = state_.applied() + 1;
  }
}

// Nothing was ever saved: both states begin with the log.
void Group::begin_states(Context& context) {
  compactor_ =
      std::make_unique<Compactor>(context.stamp, id_, options_.compactor,
                                  Compactor::Start{state_kind().begin(),
                                                   {Index(), context.manifest.groups().at(id_).configuration},
                                                   context.archive.reach(id_),
                                                   0});
}

// ---- out of the journal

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

// Blocks that were read for this group are there.
void Group::on_history(Context& context) {
  bodies_arrived_ = true;
  if (reader_) compact_at_ = context.now.monotonic;
  if (mender_ || (mend_at_ == io::kNever && context.archive.is_damaged(id_))) {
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
    const bool saved = summary.kind == segments::FileKind::snapshot;
    if (saved) aged_at_ = context.now.wall;
    if (saved && (catch_up_ ? catch_up_->replaces() : compactor_->replaces())) {
      context.archive.replace(seal, context.out.disk);
    } else {
      context.archive.add(seal);
    }
    note(NoteMark{saved ? "group.snapshot_saved" : "group.segment_sealed"}, context);
    const bool leaves_a_hole = !saved && end && end->entry.index < summary.begin.entry.index;
    if (leaves_a_hole && mend_at_ == io::kNever) mend_at_ = context.now.monotonic;
    if (saved && !catch_up_) choose_front(context.pinned == id_, context);
  }
}

// The log begins behind the oldest snapshot that is kept. Whoever holds up the whole journal keeps no more than it must.
// What history lacks stays until it is mended; if the journal has no room for it, until the mender has tried.
void Group::choose_front(bool newest, Context& context) {
  if (front_) return;
  const auto snapshots = context.archive.files(id_, segments::FileKind::snapshot);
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
  front_waits_ = has_last && (!is_urgent ||
                              mends_before_log_goes(NoteMark{"group.journal_waits_for_the_mender"}, context));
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
    if (mend_at_ == io::kNever && (leftover || context.archive.is_damaged(id_)))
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

// ---- from other nodes

void Group::handle(raft::SnapshotNeeded& effect, Context& context) {
  if (effect.last.index <= state_.applied() && repair_from_history(effect.last.index, context)) return;
  if (catch_up_) catch_up_->want(effect.last.index);
  if (is_loading()) return;  // it is said again
  if (compactor_->wants_entry() && core_.fault_at(compactor_->next()) != nullptr) {
    note(NoteMark{"group.compaction_given_up"}, context);
    compactor_->give_up(context.out.disk);
  }
  if (may_need_unopened(context)) return note(NoteMark{"group.waits_for_its_segments"}, context);
  if (compactor_->idle()) begin_catch_up(effect.last.index, effect.from, context);
}

// Bodies are missing, no state, and they have left the others' logs. They may lie in a segment here, or come from one there.
// False: one may never, since the cluster has dropped it; the trailing state gets past it only by a snapshot.
bool Group::repair_from_history(Index last, Context& context) {
  FetchReply found;
  std::optional<Index> lacking;  // the first one
  for (const raft::Fault& fault : core_.faults()) {
    if (fault.index > last) break;
    if (auto entry = entry_in_history(fault.index, context)) {
      found.entries.push_back(std::move(*entry));
    } else if (entry.error() != segments::Lack::pending && !lacking) {
      lacking = fault.index;
    }
  }
  const bool dropped = lacking && is_before_low_water(*lacking, context);
  if (!found.entries.empty()) take_bodies(found, context);
  return !dropped;
}

// Also of a mark that never rose: earlier releases dropped segments without transactions then.
bool Group::is_before_low_water(Index entry, const Context& context) const {
  const TxnId mark = low_water(context.cluster);
  if (mark >= state_.first_id()) return mark >= state_.next_id() || entry < state_.entry_of(mark);
  // The log reaches further back than a state that was loaded knows places in it; the seals know some.
  const auto lies_between = [&](const segments::Position& edge) {
    return entry <= edge.entry.index && edge.next_id <= mark;
  };
  return std::ranges::any_of(
      context.archive.files(id_, segments::FileKind::segment),
      [&](const segments::Summary& one) { return lies_between(one.begin) || lies_between(one.end); });
}

// Nothing happens while others are at work on the files.
void Group::begin_catch_up(Index wanted, NodeId from, Context& context) {
  if (context.now.monotonic < catch_up_again_at_) return;
  if (catch_up_ || mends_before_log_goes(NoteMark{"group.catch_up_waits_for_the_mender"}, context)) return;
  note(NoteMark{"group.needs_a_snapshot"}, context);
  std::optional<segments::Summary> here;
  segments::Position history = context.archive.reach(id_);
  for (const segments::Summary& snapshot : usable_snapshots(context)) {
    if (snapshot.end.entry.index >= wanted) here = snapshot;
    // What was missing before the log already is left to the mender: the log is to be reached.
    if (snapshot.end.entry == core_.base()) history = std::max(history, snapshot.end);
  }
  // Likewise what lies in segments that may be opened again.
  if (compactor_ && history.entry.index < core_.base().index &&
      context.archive.has_unopened(id_, segments::FileKind::segment))
    history = compactor_->written();
  catch_up_.emplace(context.stamp, id_, options_.compactor, wanted, history, here);
  if (!here && !waits_for_its_segments(context)) {
    if (const auto draft = context.archive.take_draft(id_, wanted))
      catch_up_->resume(*draft, context.out.disk);
    context.archive.remove_drafts(id_, wanted, context.out.disk);
  }
  catch_up_from_ = from;
  made_way_ = Index();
  ask_at_ = context.now.monotonic;
}

// None of the snapshots here can be read, and no other has come yet. They stay until somebody has brought one: the cause may pass (an
// error of the device, a wrong owner), and may be the same on all nodes.
bool Group::lacks_snapshot() const {
  return !compactor_ && !reader_ && !(catch_up_ && catch_up_->has_snapshot());
}

// A segment that cannot be opened may have the last copy of what the log cannot read. A catch-up would take its name, and not try it again.
bool Group::may_need_unopened(const Context& context) const {
  return !core_.faults().empty() && context.archive.has_unopened(id_, segments::FileKind::segment);
}

// Or nothing else here tells where the log begins among the transactions, and without that none of it can be packed: a later state would
// take the place of what may be the last copy.
bool Group::waits_for_its_segments(const Context& context) const {
  return lacks_snapshot() && context.archive.has_unopened(id_, segments::FileKind::segment) &&
         (may_need_unopened(context) || context.archive.reach(id_).entry.index < core_.base().index);
}

// Of what is yet to be packed here, an earlier life has made a segment that cannot be opened.
bool Group::has_unopened_ahead(const Context& context) const {
  return context.archive.has_unopened(id_, segments::FileKind::segment,
                                      compactor_->written().entry.index + 1);
}

// Once in a while. The pause begins when the last try has ended: of many files that takes long, and nothing is mended meanwhile.
bool Group::may_reopen(const Context& context) {
  if (context.archive.is_busy(id_)) return false;
  if (reopen_at_ == io::kNever) reopen_at_ = context.now.monotonic + options_.election_timeout * kReopenPause;
  if (context.now.monotonic < reopen_at_) return false;
  reopen_at_ = io::kNever;
  return true;
}

// While no other snapshot is on its way. One of those here that is of this log is installed as if it had been brought, when history has
// again what the log can give it; else what could not be opened is tried again, and a new catch-up goes by what comes of that.
void Group::turn_to_own_files(Context& context) {
  if ((catch_up_ && catch_up_->has_begun()) || !may_reopen(context)) return;
  const std::vector<segments::FileName> useless = useless_snapshots(context.archive, id_);
  const Index reached = std::max(core_.base().index, context.archive.reach(id_).entry.index);
  const bool may_open_more = context.archive.has_unopened(id_, segments::FileKind::snapshot) ||
                             context.archive.has_unopened(id_, segments::FileKind::segment);
  for (const segments::Summary& own : context.archive.files(id_, segments::FileKind::snapshot)) {
    const EntryId last = own.end.entry;
    if (!holds(last) || last.index > core_.durable_index() || std::ranges::count(useless, own.name()) > 0)
      continue;
    if (last.index > reached && may_open_more) break;  // the log would go, and is not packed
    note(NoteMark{"group.returns_to_its_own_snapshot"}, context);
    const segments::Position history = context.archive.reach(id_);
    const bool packs_first = history.entry.index >= core_.base().index && history.entry.index < last.index;
    catch_up_.emplace(context.stamp, id_, options_.compactor, last.index, packs_first ? history : own.end,
                      own);
    if (!packs_first) return install(context);
    note(NoteMark{"group.packs_its_log_again"}, context);
    setbacks_.skipped = true;
    ask_at_ = context.now.monotonic;
    return;
  }
  if (context.archive.reopen(id_, Index(UINT64_MAX), context.out.disk)) catch_up_.reset();
}

// In its log, or right before it.
bool Group::holds(EntryId entry) const {
  return entry.index >= core_.base().index && entry.index <= core_.last_index() &&
         core_.term_at(entry.index) == entry.term;
}

std::vector<segments::Summary> Group::usable_snapshots(const Context& context) const {
  if (lacks_snapshot()) return {};
  return context.archive.files(id_, segments::FileKind::snapshot);
}

// For one that begins to come. Its sender may be gone before it is whole, so those here stay that could still serve. False: not now.
bool Group::make_way_for_snapshot(Index last, Context& context) {
  segments::Archive& archive = context.archive;
  for (const segments::Summary& snapshot : archive.files(id_, segments::FileKind::snapshot)) {
    if (snapshot.end.entry.index < core_.base().index) archive.remove(snapshot.name(), context.out.disk);
  }
  for (const segments::FileName& name : useless_snapshots(archive, id_)) {
    if (name.index < core_.base().index || !archive.is_unopened(name)) archive.remove(name, context.out.disk);
  }
  catch_up_->set_replaces(!archive.free({id_, segments::FileKind::snapshot, last}));
  return !archive.is_busy(id_);
}

// After a catch-up that has failed.
void Group::remove_brought_snapshots(Context& context) {
  for (const segments::Summary& snapshot : usable_snapshots(context)) {
    const bool is_new = !catch_up_->found_snapshot() && !catch_up_->replaces();
    const bool was_here = !compactor_ && !(is_new && snapshot.name() == catch_up_->snapshot().name());
    if (snapshot.end.entry.index > state_.applied() && !was_here)
      context.archive.remove(snapshot.name(), context.out.disk);
  }
}

// Of the history that is yet to be brought, the log here has the first entry, or one that was never committed in its place.
bool Group::may_rescue() const {
  return catch_up_->brings_history() && catch_up_->next_entry() >= core_.first_index() &&
         catch_up_->next_entry() <= core_.durable_index();
}

// Of that history, the first entry that the log can read and knows to be committed.
std::optional<Index> Group::next_to_rescue() const {
  if (!may_rescue()) return std::nullopt;
  const Index end = std::min(catch_up_->snapshot().end.entry.index, core_.durable_index());
  Index last = std::min(end, core_.commit());
  // Whoever made a committed entry made all of its term before it, on top of the same log (Raft §5.3).
  for (const EntryId committed : catch_up_->landmarks()) {
    const Index here = std::min(end, committed.index);
    if (here > last && core_.term_at(here) == committed.term) last = here;
  }
  Index next = catch_up_->next_entry();
  while (next <= last && core_.fault_at(next) != nullptr) ++next;
  return next <= last ? std::optional(next) : std::nullopt;
}

// A slice of it. True: more is to come from there, and nobody needs to be asked.
bool Group::rescue_from_log(Context& context) {
  for (std::uint64_t bytes = 0; catch_up_->question() && next_to_rescue() == catch_up_->next_entry();) {
    const std::optional<Entry> entry = entry_at_hand(catch_up_->next_entry(), context);
    ask_at_ = context.now.monotonic + (entry ? options_.compaction_pause : options_.election_timeout);
    if (!entry || bytes >= kSliceBytes) return true;
    if (bytes == 0) note(NoteMark{"group.history_from_its_own_log"}, context);
    catch_up_->take(*entry, context.out.disk);
    bytes += entry->identity.size + sizeof(EntryIdentity);
  }
  return false;
}

bool Group::can_begin_segment(const Context& context) const {
  return context.archive.free({id_, segments::FileKind::segment, catch_up_->next_entry()});
}

// For a segment whose first entry is at hand. Nothing is mended during a catch-up, so a broken file of that name goes; one try,
// since a disk that does not let go of it must not keep the state from coming.
bool Group::waits_for_name(Index first, Context& context) {
  const segments::FileName name{id_, segments::FileKind::segment, first};
  if (context.archive.is_unopened(name) && may_need_unopened(context)) {
    note(NoteMark{"group.catch_up_yields_to_a_segment"}, context);
    catch_up_->give_up(context.out.disk);
    return true;
  }
  if (context.archive.broken(name) && std::exchange(made_way_, first) != first) {
    note(NoteMark{"group.broken_segment_makes_way"}, context);
    context.archive.remove(name, context.out.disk);
  }
  return context.archive.removes_from(name);
}

// Whether the answer can be taken now. A file that may be read again some day gives way only if the log has something to lose: else
// the state alone will do, and the mender replaces it as a whole.
bool Group::has_name_for(const ArchiveReply& reply, Context& context) {
  const std::optional<Index> first = catch_up_->segment_begun_by(reply);
  if (!first) return true;
  const auto problem = context.archive.broken({id_, segments::FileKind::segment, *first});
  if (problem != segments::Problem::unreadable || next_to_rescue()) return !waits_for_name(*first, context);
  note(NoteMark{"group.state_alone_will_do"}, context);
  catch_up_->leave_history_out();
  return false;
}

// Both states can do without a snapshot of this entry.
bool Group::log_was_faster(Index last) const {
  return compactor_ && last <= state_.applied() && !core_.is_damaged_up_to(last);
}

void Group::catch_up(Context& context) {
  REEL_ASSERT(catch_up_);
  if (catch_up_->failed()) {
    remove_brought_snapshots(context);
    end_catch_up(context);
    if (++setbacks_.failures > kCatchUpsWithHistory)
      catch_up_again_at_ = context.now.monotonic + options_.election_timeout * kCatchUpPause;
    return;
  }
  const bool rescues =
      setbacks_.any() || REEL_BUGGIFY(options_.rare, "group.prefers_its_log", core_.last_index().value);
  if (rescues && next_to_rescue() == catch_up_->next_entry() &&
      waits_for_name(catch_up_->next_entry(), context)) {
    ask_at_ = context.now.monotonic + options_.heartbeat_interval;
    return;
  }
  const bool can_write = can_begin_segment(context);
  if (rescues && can_write && rescue_from_log(context)) return;
  const bool looks = rescues && may_rescue() && !next_to_rescue() && catch_up_->look_ahead();
  if (looks) note(NoteMark{"group.asks_what_is_committed"}, context);
  if (setbacks_.failures >= kCatchUpsWithHistory && catch_up_->brings_history() && !looks) {
    const bool serves = compactor_ && catch_up_->snapshot().end.entry.index <= state_.applied();
    const bool waits = serves || (can_write && next_to_rescue());
    note(NoteMark{waits ? "group.waits_with_its_log" : "group.state_alone_will_do"}, context);
    if (!waits) catch_up_->leave_history_out();
  }
  // History may take hours, and all that other groups write meanwhile stays in the journal behind this one's old entries. Once
  // those are in segments, the rest can come later.
  if (context.pinned == id_ && catch_up_->brings_history() &&
      context.archive.reach(id_).entry.index >= core_.last_index()) {
    note(NoteMark{"group.history_comes_later"}, context);
    catch_up_->leave_history_out();
  }
  if (catch_up_->brings_history() && !may_rescue() &&
      REEL_BUGGIFY(options_.rare, "group.state_comes_first", catch_up_->next_entry().value)) {
    catch_up_->leave_history_out();
  }
  if (catch_up_->whole()) return install(context);
  if (ask_at_ > context.now.monotonic) return;
  const auto question = catch_up_->question();
  if (!question) return;
  // Perhaps nobody has that state, and during a catch-up nothing is packed or saved here.
  const bool holds_up = saves_anew_ || saves_now_ || context.pinned == id_ || trims_to_ != Index();
  if (holds_up && !catch_up_->has_begun() && log_was_faster(question->index)) return end_catch_up(context);
  if (std::exchange(asked_, true)) {  // no answer: somebody else may know, or only who has begun it
    const NodeId source = catch_up_->source();
    catch_up_from_ = source == NodeId() || source == catch_up_from_ ? whom_to_ask() : source;
  }
  ask_at_ = context.now.monotonic + options_.election_timeout;
  if (catch_up_from_ == NodeId()) return;
  if (waits_for_its_segments(context)) {
    note(NoteMark{"group.waits_for_its_segments"}, context);
  } else {
    send({catch_up_from_, {}, {}, {id_, core_.term(), core_.options().incarnation, *question}}, context);
  }
  // Without a state nothing can be proposed: whoever has one had better lead.
  const bool leads = core_.role() == Role::leader && core_.transfer_target() == NodeId();
  if (is_loading() && leads && core_.configuration().is_voter(catch_up_from_))
    transfer(catch_up_from_, context);
}

void Group::take_archive(NodeId from, const ArchiveReply& reply, Context& context) {
  if (mender_ && mender_->take(reply, context.out.disk)) {
    mends_in_vain_ = 0;
    mend_helper_ = from;
    mend_ask_at_ = mend_at_ = context.now.monotonic;
    return;
  }
  if (!catch_up_ || waits_for_its_segments(context)) return;  // an earlier life may have asked
  const bool begins = reply.snapshot && !reply.blocks.empty() && !catch_up_->has_begun();
  if (begins && lacks_snapshot() && !make_way_for_snapshot(reply.index, context)) return;
  const auto kind = reply.snapshot ? segments::FileKind::snapshot : segments::FileKind::segment;
  if (context.archive.removes_from({id_, kind, reply.index}))
    return note(NoteMark{"group.waits_for_a_name"}, context);  // it asks again
  const bool skips = may_rescue() && catch_up_->skips(reply, low_water(context.cluster));
  if (skips && (!setbacks_.any() || (can_begin_segment(context) && next_to_rescue() == reply.index))) {
    setbacks_.skipped = true;  // the log comes first
  } else if (!has_name_for(reply, context) || !catch_up_->take(from, reply, context.out.disk)) {
    return;
  }
  catch_up_from_ = from;
  asked_ = false;
  ask_at_ = context.now.monotonic;
}

// All of it is durable: first the manifest says where the log begins, then the journal, then the core goes on from there, and
// the state is read from what was brought. A serving state that has come further stays.
void Group::install(Context& context) {
  if (catch_up_->replaces() && context.archive.is_busy(id_)) return;
  const segments::Summary snapshot = catch_up_->snapshot();
  const EntryId last = snapshot.end.entry;
  const bool applied = last.index <= state_.applied();
  if (!installing_ && log_was_faster(last.index)) return end_catch_up(context);
  if (!installing_ && mending_before_log_goes(context)) {  // found meanwhile; what was brought stays
    note(NoteMark{"group.catch_up_yields_to_the_mender"}, context);
    return end_catch_up(context);
  }
  if (applied && core_.durable_index() < last.index) return;
  if (catch_up_->history_is_gone() && !installing_) note(NoteMark{"group.history_is_gone"}, context);
  if (!installing_) installing_ = save_front(snapshot, context);
  if (context.manifest.saved() < *installing_) return;
  end_catch_up(context);
  setbacks_ = {};
  front_.reset();
  if (applied) {
    note(NoteMark{"group.snapshot_for_the_trailing_state"}, context);
    forget_to(last.index, context);
  } else {
    restore_log(snapshot, context);
  }
  compactor_.reset();
  reader_.emplace(std::vector{snapshot}, state_kind());
  compact_at_ = context.now.monotonic;
}

void Group::restore_log(const segments::Summary& snapshot, Context& context) {
  const EntryId last = snapshot.end.entry;
  const bool held = holds(last);
  note(NoteMark{held ? "group.snapshot_is_of_the_log" : "group.snapshot_replaces_the_log"}, context);
  if (held) {
    context.journal.forget(id_, last.index + 1);
  } else {
    context.journal.restart(id_, last.index + 1);
    forget_from(Index());
    repairs_.clear();
  }
  note(NoteRestored{id_, last, snapshot.end.next_id, snapshot.digest}, context);
  run(raft::Restored{last, *decode_configuration_at(snapshot.configuration)}, context);
}

void Group::end_catch_up(const Context& context) {
  installing_.reset();
  catch_up_.reset();
  mend_at_ = context.now.monotonic;  // whoever was asked may lack history that others have
  if (compactor_) compactor_->skip_to(context.archive.reach(id_));
}

// ---- for other nodes

// Whoever asks for history wants one thing at a time: a later question takes the turn of the one before.
void Group::on_ask(NodeId from, const PeerBody& body, Context& context) {
  Ask ask{from, body, {}};
  if (std::holds_alternative<ArchiveRequest>(body)) {
    const auto before = std::ranges::find_if(asks_, [from](const Ask& one) {
      return one.from == from && std::holds_alternative<ArchiveRequest>(one.body);
    });
    if (before != asks_.end()) {
      ask.turn = before->turn;
      asks_.erase(before);
    } else {
      ask.turn = context.pace.turn(context.now.monotonic);
    }
  }
  if (answer_ask(ask, context)) return;
  if (asks_.size() == kAsksMax) asks_.pop_front();
  asks_.push_back(std::move(ask));
}

bool Group::answer_ask(Ask& ask, Context& context) {
  if (auto* wanted = std::get_if<FetchRequest>(&ask.body)) return bring_bodies(ask.from, *wanted, context);
  const io::Instant opens = context.pace.opens(ask.turn);
  if (opens > context.now.monotonic) {
    note(NoteMark{"group.history_has_to_wait"}, context);
    asks_at_ = std::min(asks_at_, opens);
    return false;
  }
  return answer_archive(ask, context);
}

void Group::retry_asks(Context& context) {
  asks_at_ = io::kNever;
  for (std::size_t i = asks_.size(); i > 0; --i) {
    Ask ask = std::move(asks_.front());
    asks_.pop_front();
    if (!answer_ask(ask, context)) asks_.push_back(std::move(ask));
  }
}

// False: it waits for the disk. An answer without blocks says that there are none.
bool Group::answer_archive(const Ask& ask, Context& context) {
  const auto& request = std::get<ArchiveRequest>(ask.body);
  ArchiveReply reply{request.snapshot, request.index, request.block, {}, {}};
  const bool ready = request.snapshot ? add_snapshot(reply, context) : add_history(reply, context);
  if (!ready) return false;
  std::uint64_t bytes = 0;
  for (const Bytes& block : reply.blocks) bytes += block.size();
  context.pace.brought(ask.turn, bytes);
  note(NoteMark{request.snapshot ? "group.brings_a_snapshot" : "group.brings_history"}, context);
  send({ask.from, {}, {}, {id_, core_.term(), core_.options().incarnation, std::move(reply)}}, context);
  return true;
}

bool Group::add_snapshot(ArchiveReply& reply, Context& context) {
  const auto snapshots = usable_snapshots(context);
  const auto found = std::find_if(snapshots.begin(), snapshots.end(), [&](const segments::Summary& one) {
    const bool serves = reply.block == 0 && &one == &snapshots.back() && one.end.entry.index > reply.index;
    return serves || one.end.entry.index == reply.index;
  });
  if (found == snapshots.end()) {
    // Whoever lost its state has a log that begins behind all that is saved here.
    if (reply.block == 0 && !is_loading() && state_.applied() >= reply.index) saves_anew_ = true;
    return true;
  }
  reply.index = found->end.entry.index;
  if (reply.block == 0) {
    reply.head =
        SnapshotHead{found->end.entry, found->end.next_id, found->end.time,  found->configuration,
                     found->digest,    found->blocks,      found->raw_bytes, latest_terms(found->term_ends)};
  }
  const std::uint64_t bytes_max = context.pace.answer_bytes(context.now.monotonic);
  std::uint64_t bytes = 0;
  while (bytes < bytes_max) {
    const auto number = reply.block + static_cast<std::uint32_t>(reply.blocks.size());
    auto block = context.archive.read_stored(found->name(), number, context.out.disk);
    if (!block) return !reply.blocks.empty() || block.error() != segments::Lack::pending;
    bytes += block->size();
    reply.blocks.push_back(std::move(*block));
  }
  return true;
}

// From the block that holds the entry on; if history begins later, from there on. What is damaged is not what is gone.
bool Group::add_history(ArchiveReply& reply, Context& context) {
  Index next = reply.index;
  const std::uint64_t bytes_max = context.pace.answer_bytes(context.now.monotonic);
  std::uint64_t bytes = 0;
  while (bytes < bytes_max) {
    auto block = context.archive.read_stored(id_, next, context.out.disk);
    if (!block && block.error() == segments::Lack::before && reply.blocks.empty()) {
      next = context.archive.segment(id_, 0)->begin.entry.index + 1;
      block = context.archive.read_stored(id_, next, context.out.disk);
    }
    if (!block) {
      // What is asked for may be in the log only; the next time it is asked for, it is in a segment.
      const bool unpacked = block.error() == segments::Lack::beyond && next <= state_.applied();
      packs_early_ |= unpacked && reply.blocks.empty();
      return !reply.blocks.empty() || block.error() != segments::Lack::pending;
    }
    bytes += block->size();
    next = segments::decode_block_head(block->span().first(segments::kBlockHeadBytes))->end.entry.index + 1;
    reply.blocks.push_back(std::move(*block));
  }
  return true;
}

// ---- for readers ----------------------------------------------------------------------------------------------------

// Payloads with transactions, from the one that holds `from` on, up to where the log begins; that one in any case, since the log
// may reach further back than the state knows places in it. Behind it everything comes, requests that were burned too, though
// they have no id. An error says that none is at hand.
std::expected<Group::History, segments::Lack> Group::read_history(TxnId from, std::uint64_t bytes_max,
                                                                  Context& context, Index first) {
  History history;
  std::uint64_t bytes = 0;
  const bool by_id = first == Index();
  segments::Target target = by_id ? segments::Target(from) : segments::Target(first);
  while ((history.last == Index() || history.last + 1 < core_.first_index()) && bytes < bytes_max) {
    const auto block = context.archive.read(id_, target, context.out.disk);
    if (!block && history.last == Index()) return std::unexpected(block.error());
    if (!block) break;
    for (const Entry& entry : (*block)->entries) {
      if (entry.identity.kind != EntryKind::transactions || entry.identity.index < first) continue;
      const auto transactions = transactions_in(entry);
      if (!transactions) return std::unexpected(segments::Lack::damaged);
      if (by_id && history.payloads.empty() && transactions->first + transactions->count <= from) continue;
      if (!feed_has_room(history.payloads.size(), bytes + entry.payload.size(), bytes_max)) return history;
      bytes += entry.payload.size();
      history.payloads.push_back(entry.payload);
      history.last = entry.identity.index;
    }
    history.last = (*block)->end.entry.index;
    target = history.last + 1;
  }
  return history;
}

std::expected<Entry, segments::Lack> Group::entry_in_history(Index index, Context& context) {
  const auto block = context.archive.read(id_, index, context.out.disk);
  if (!block) return std::unexpected(block.error());
  return (*block)->entries.at(index - (*block)->begin.entry.index - 1);
}

// The first transaction of this time or later, if history knows: an error says why not. The log's first one if history has none
// and reaches that far: it does not, for a while, on a node that has taken a state alone.
std::expected<TxnId, segments::Lack> Group::first_in_history(std::uint64_t time, Context& context) {
  const auto block = context.archive.read(id_, segments::CommitTime(time), context.out.disk);
  const bool joins = context.archive.reach(id_).next_id >= state_.first_id();
  if (!block && block.error() == segments::Lack::beyond && joins) return state_.first_id();
  if (!block) return std::unexpected(block.error());
  for (const Entry& entry : (*block)->entries) {
    const auto transactions = transactions_in(entry);
    if (!transactions) return std::unexpected(segments::Lack::damaged);
    if (transactions->count == 0 || transactions->time + transactions->count <= time) continue;
    const std::uint64_t skipped = time > transactions->time ? time - transactions->time : 0;
    return std::min(transactions->first + skipped, state_.first_id());
  }
  return state_.first_id();
}

}  // namespace reel::node
