// Catching up: a group that lacks what the others' logs have no more brings a state, and the history before it (group.h, catch_up.h).
#include <algorithm>

#include "io/ports/assert.h"
#include "node/group.h"

namespace reel::node {
namespace {

// Tries that came to nothing, after which a node is content with the state, unless its log has more to lose.
constexpr std::uint32_t kCatchUpsWithHistory = 8;
// Times of an election between later tries of a node that waits with its log: each of them fetches a whole state.
constexpr std::int64_t kCatchUpPause = 4;
// Times of an election between two tries of files that could not be opened.
constexpr std::int64_t kReopenPause = 4;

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

}  // namespace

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
  if (catch_up_ || mends_before_log_goes("group.catch_up_waits_for_the_mender", context)) return;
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
  tries_ = {};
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

}  // namespace reel::node
