#include "node/group.h"

#include <algorithm>
#include <tuple>

#include "io/ports/assert.h"
#include "node/signs.h"

namespace reel::node {
namespace {

// Of messages that wait for the disk.
constexpr std::size_t kHeldMax = 1024;
// Whoever was refused because the disk is full may ask again.
constexpr io::Duration kFullDiskRetry = io::seconds(1);

std::size_t slot(raft::Timer timer) { return static_cast<std::size_t>(timer); }

raft::Options with_group(const GroupOptions& options, GroupId id) {
  raft::Options own = options.raft;
  own.group = id;
  own.rare = options.rare;
  return own;
}

AdmissionOptions with_rares(AdmissionOptions options, const Rares& rare) {
  options.rare = rare;
  return options;
}

}  // namespace

Group::Group(GroupId id, const GroupOptions& options, const raft::Recovered& recovered,
             std::vector<segments::Summary> snapshots, std::optional<cluster::Coordinator> coordinator)
    : id_(id),
      options_(options),
      core_(with_group(options, id), recovered),
      state_(options.log),
      coordinator_(std::move(coordinator)),
      pause_(options.election_timeout),
      noted_(recovered.hard_state),
      noted_durable_(core_.durable_index()),
      admission_(with_rares(options.admission, options.rare)),
      tail_first_(core_.last_index() + 1),
      boot_commit_(recovered.commit),
      found_log_(core_.last_index().value > 0) {
  REEL_ASSERT(options.transaction_bytes_max <= kTransactionBytesMax);
  REEL_ASSERT(options.call_bytes_max <= kAppendCallBytesMax);
  REEL_ASSERT(options.call_transactions_max <= kAppendCallCountMax);
  deadlines_.fill(io::kNever);
  lock_overlay_ = log::LockOverlay(options.log.secret);
  machine_ = state_kind().begin_machine();
  if (!snapshots.empty() || core_.base() != EntryId()) reader_.emplace(std::move(snapshots), state_kind());
}

// ---- replay -------------------------------------------------------------------------------------------------------

void Group::replay(Context& context) {
  if (replayed_) return;
  if (!std::exchange(boot_noted_, true)) {
    note(NoteBooted{id_, noted_, core_.first_index(), core_.last_id(), boot_commit_}, context);
  }
  if (!load_state(context)) return;
  if (!compactor_ && core_.base() == EntryId()) begin_states(context);
  while (replay_next_ <= core_.last_index()) {
    const bool damaged = core_.fault_at(replay_next_) != nullptr;
    if (!damaged && replay_next_ <= boot_commit_ && state_.applied() + 1 == replay_next_) {
      apply(context);
      if (failure_) return;
      if (state_.applied() < replay_next_) {
        if (core_.fault_at(replay_next_) != nullptr) continue;
        return;  // waits for a body
      }
      replay_next_ = state_.applied() + 1;
      continue;
    }
    if (!damaged && body_of(replay_next_) == nullptr) {
      want(replay_next_, context);
      return;
    }
    ++replay_next_;  // its checksum was verified on arrival; what is damaged, peers bring back
  }
  replayed_ = true;
  // The state that the manifest speaks of was gone, and the log begins behind a later one. As long as nobody says so, what lies between
  // the two is kept, and its damage, though nobody reads it.
  if (compactor_ && context.manifest.groups().at(id_).first <= core_.base().index) {
    const auto snapshots = context.archive.files(id_, segments::FileKind::snapshot);
    const auto front = std::ranges::find(snapshots, core_.base(),
                                         [](const segments::Summary& one) { return one.end.entry; });
    if (front != snapshots.end()) {
      note(NoteMark{"group.front_corrected"}, context);
      front_ = Front{core_.base(), save_front(*front, context)};
    }
  }
  mend_at_ = context.now.monotonic;
  effects_.clear();
  core_.start(effects_);
  raft::Output starting;
  starting.swap(effects_);
  note_changes(context);
  for (raft::Effect& effect : starting) {
    std::visit([&](auto& one) { handle(one, context); }, effect);
  }
}

// ---- the core and its effects ------------------------------------------------------------------------------------

void Group::run(const raft::Input& input, Context& context) {
  REEL_ASSERT(effects_.empty());
  if (context.out.wants_notes) {
    Signs signs(core_, input);
    core_.step(input, effects_);
    for (const char* sign : signs.after(core_, effects_)) note(NoteMark{sign}, context);
  } else {
    core_.step(input, effects_);
  }
  raft::Output effects;
  effects.swap(effects_);
  note_changes(context);
  for (raft::Effect& effect : effects) {
    std::visit([&](auto& one) { handle(one, context); }, effect);
  }
  effects.clear();
  effects_.swap(effects);  // keeps the capacity
}

// Before anything of it can reach the disk or a peer.
void Group::note_changes(Context& context) {
  if (core_.durable_index() != noted_durable_) {
    noted_durable_ = core_.durable_index();
    note(NoteDurable{id_, noted_durable_}, context);
  }
  const HardState now = core_.hard_state();
  if (now != noted_) {
    noted_ = now;
    note(NoteHardState{id_, now}, context);
  }
}

void Group::handle(raft::SetTimer& effect, Context& context) {
  const std::int64_t timeout = options_.election_timeout.ns;
  io::Duration delay = options_.election_timeout;
  const auto at = static_cast<std::uint64_t>(context.now.monotonic.ns);
  if (effect.timer == raft::Timer::heartbeat) {
    delay = options_.heartbeat_interval;
    if (REEL_BUGGIFY(options_.rare, "group.heartbeat_early", at)) delay = delay / 4;
    if (REEL_BUGGIFY(options_.rare, "group.heartbeat_late", at)) delay = delay * 2;
  }
  if (effect.timer == raft::Timer::notice) {
    delay = notice_delay();
    if (REEL_BUGGIFY(options_.rare, "group.notice_late", at)) delay = delay * 20;
  }
  if (effect.timer == raft::Timer::election) {
    const std::uint64_t draw =
        io::keyed_hash(context.seed, {0x656c656374ull, id_.value, core_.term().value, ++elections_timed_});
    delay.ns = timeout + static_cast<std::int64_t>(draw % static_cast<std::uint64_t>(timeout));
    if (REEL_BUGGIFY(options_.rare, "group.election_timer_short", at)) delay = delay / 8;
    if (REEL_BUGGIFY(options_.rare, "group.election_timer_long", at)) delay = delay * 2;
  }
  deadlines_[slot(effect.timer)] = context.now.monotonic + delay;
}

// Entries that follow each other tell what was committed. A notice between two of them would cost every node as much as a small
// entry, so where they come soon the next one is awaited.
io::Duration Group::notice_delay() const {
  constexpr std::int64_t kSoon = 4;
  const bool soon = entry_interval_ <= options_.commit_notice * kSoon;
  return soon ? options_.commit_notice + entry_interval_ : options_.commit_notice;
}

void Group::handle(raft::StopTimer& effect, Context&) { deadlines_[slot(effect.timer)] = io::kNever; }

void Group::handle(raft::Outgoing& effect, Context& context) {
  if (may_leave(effect)) {
    send(std::move(effect), context);
  } else {
    if (held_.size() == kHeldMax) held_.pop_front();  // the disk hangs, and the oldest help nobody any more
    held_.push_back(std::move(effect));
  }
}

void Group::handle(raft::AppendToLog& effect, Context& context) {
  Lsn lsn;
  if (effect.truncate_from) {
    note(NoteTruncated{id_, *effect.truncate_from}, context);
    lsn = context.journal.truncate(id_, *effect.truncate_from);
    forget_from(*effect.truncate_from);
  }
  for (Entry& entry : effect.entries) {
    note(NoteAppended{id_, entry.identity}, context);
    // The leader's own proposal is already in a journal buffer; what came from a peer is copied into one, once.
    const bool own = entry.payload.data() != nullptr && entry.payload.data() == proposing_.payload().data();
    journal::Body body = own ? proposing_ : journal::BodyBuilder::copy_of(entry.payload.span());
    lsn = context.journal.append(id_, entry.identity, body);
    remember(entry.identity.index, std::move(body));
  }
  appends_.push_back(
      {effect.ticket, lsn, effect.entries.empty() ? Index() : effect.entries.back().identity.index});
}

void Group::handle(raft::SaveHardState& effect, Context& context) {
  if (saves_.empty()) saving_since_ = context.now.monotonic;
  saves_.push_back({effect.ticket, context.hard_states.save(id_, effect.state)});
}

void Group::handle(raft::Committed& effect, Context& context) {
  note(NoteCommitted{id_, effect.index}, context);
  campaign_backoff_ = {};
  // What the notice was to tell is told: it is about this commit now.
  io::Instant& notice = deadlines_[slot(raft::Timer::notice)];
  if (notice != io::kNever) notice = context.now.monotonic + notice_delay();
  if (core_.durable_index() < effect.index) {
    note(
        NoteMark{core_.role() == Role::leader ? "group.leader_disk_is_last" : "group.commit_before_own_disk"},
        context);
  }
}

void Group::handle(raft::RoleChanged& effect, Context& context) {
  note(NoteRole{id_, effect.role, effect.term, effect.leader}, context);
  found_leader_ = found_leader_ || effect.leader != NodeId();
  base_ = Index();
  overlay_.clear();
  lock_overlay_.clear();
  if (effect.role != Role::leader) {
    inherits_ = false;
    fail_clients(context);
  } else {
    leads_since_ = context.now.monotonic;
    inherits_ = true;
    for (const NodeId member : core_.configuration().members()) spaces_[member].heard = context.now.monotonic;
  }
}

void Group::handle(raft::ReadReady& effect, Context&) {
  const auto it = read_contexts_.find(effect.context);
  if (it == read_contexts_.end()) return;  // cancelled meanwhile
  it->second.index = effect.index;
  reads_ready_.push_back(it->second);
  read_contexts_.erase(it);
}

void Group::handle(raft::ReadRefused& effect, Context& context) {
  const auto it = read_contexts_.find(effect.context);
  if (it == read_contexts_.end()) return;
  refuse(it->second.call, ErrorCode::not_leader, context);
  read_contexts_.erase(it);
}

void Group::handle(raft::Proposed& effect, Context&) { proposed_ = effect.id; }

io::Instant Group::next_timer() const {
  return std::apply([](auto... deadlines) { return io::earliest(deadlines...); }, deadlines_);
}

bool Group::fire_timers(Context& context) {
  bool fired = false;
  for (std::size_t i = 0; i < raft::kTimers; ++i) {
    if (deadlines_[i] > context.now.monotonic) continue;
    if (context.now.monotonic - deadlines_[i] > options_.heartbeat_interval) {
      note(NoteMark{"group.timer_late"}, context);  // this process, or its machine, stood still
    }
    if (static_cast<raft::Timer>(i) == raft::Timer::election && !found_leader_ && found_log_) {
      note(NoteMark{"group.nobody_leads_after_boot"}, context);
    }
    // Pre-votes need no disk. Whose disk hangs would win them again and again, never ask for a vote, and end every other campaign with
    // its ever later term.
    if (static_cast<raft::Timer>(i) == raft::Timer::election && !saves_.empty()) {
      note(NoteMark{"group.term_is_not_durable_in_time"}, context);
      run(raft::DiskFailed{}, context);
    }
    deadlines_[i] = io::kNever;
    time_out(static_cast<raft::Timer>(i), context);
    fired = true;
  }
  return fired;
}

void Group::time_out(raft::Timer timer, Context& context) {
  const io::Instant now = context.now.monotonic;
  const bool backs_off = campaign_backoff_.waits(now) && lacks_what_others_may_need();
  if (timer == raft::Timer::election && (backs_off || is_loyal(now))) {
    note(NoteMark{backs_off ? "group.campaign_backs_off" : "group.waits_for_a_large_append"}, context);
    raft::SetTimer again{timer};
    return handle(again, context);
  }
  if (timer == raft::Timer::quorum) mind_stall(context);
  const bool waits_for_the_silent = core_.resolving() && misses_a_voter(now);
  run(raft::TimedOut{timer}, context);
  if (waits_for_the_silent && core_.role() != Role::leader && !core_.faults().empty())
    campaign_backoff_.gave_up(now, options_.election_timeout);
}

// Leadership may have ended in it, and with that the core's part.
bool Group::end_pause(Context& context) {
  if (!pause_.ends(context.now.monotonic)) return false;
  run(raft::PauseCommits{false}, context);
  return true;
}

// A disk that hangs is a reason to make room when a quorum commits without it. Else the others are no better, or too few of them
// are there, or they lack what lies on this very disk: then whoever has more than it may lead better in the end.
void Group::mind_disk(Context& context) {
  const Index durable = core_.durable_index();
  const bool overtaken = core_.commit() > durable;
  if (overtaken) context.patience.overtaken();
  if (core_.role() != Role::leader) return;
  const auto has_more = [&](const auto& peer) {
    return peer.second.match > durable && core_.configuration().is_voter(peer.first);
  };
  const bool lost = context.patience.is_at_its_limit() ? std::ranges::any_of(core_.progress(), has_more)
                                                       : overtaken && context.patience.is_lost();
  if (lost) run(raft::DiskFailed{}, context);
}

// A leader that cannot read what it has to send or to apply holds everybody up, though nobody has more than it. No write need be under way
// whose end would let it campaign again.
void Group::mind_silent_disk(Context& context) {
  if (std::exchange(left_silent_disk_, false)) return run(raft::DiskRecovered{}, context);
  if (core_.role() != Role::leader || (waiting_sends_.empty() && state_.applied() == core_.commit())) return;
  const auto is_another_here = [this](NodeId node) -> std::uint64_t {
    const raft::Progress* peer = core_.progress_of(node);
    return peer != nullptr && peer->is_alive() && !peer->forgot ? 1 : 0;
  };
  if (raft::quorum_value(core_.configuration(), is_another_here) == 0) return;
  note(NoteMark{"group.leaves_a_silent_disk"}, context);
  left_silent_disk_ = true;
  run(raft::DiskFailed{}, context);
}

// A leader whose disk is full refuses its clients, while others might not.
void Group::mind_space(Context& context) {
  if (context.lacks_space) make_room("group.leaves_a_full_disk", context);
}

// A damaged entry that the others may have dropped is left behind with a snapshot, and only followers are offered one.
void Group::mind_damage(Context& context) {
  if (!core_.faults().empty() && leads() && is_before_low_water(core_.faults().front().index, context))
    make_room("group.leaves_for_a_snapshot", context);
}

bool Group::lacks_what_others_may_need() const { return !core_.faults().empty() || lacks_snapshot(); }

// Once in an election timeout (partial_partition.h). Nobody can take over who waits for an entry, or a state, that is lost here.
// A state that stands at one needs no silent voter: the order by which all others have dropped it may lie behind it.
void Group::mind_stall(Context& context) {
  if (core_.role() != Role::leader || core_.resolving()) return;
  const io::Instant now = context.now.monotonic;
  const bool has_committed = std::exchange(commit_at_look_, core_.commit()) != core_.commit();
  const bool waits = !has_committed && core_.commit() < core_.last_index();
  const bool stands = state_.applied() < core_.commit() && core_.fault_at(state_.applied() + 1) != nullptr;
  stall_patience_.look(stands || waits || refuses_for_space(context), stands || misses_a_voter(now));
  if (!stall_patience_.is_over()) return;
  if (hand_over_by_lot(core_.last_index(), context)) return stall_patience_.made_room();
  if (!waits || !lacks_what_others_may_need()) return;
  note(NoteMark{"group.steps_down_for_a_stall"}, context);
  stall_patience_.made_room();
  run(raft::Resign{}, context);
  campaign_backoff_.gave_up(now, options_.election_timeout);
}

// By lot: two that are both cut off could take turns for ever.
bool Group::hand_over_by_lot(Index held, Context& context) {
  std::vector<NodeId> able = able_to_lead();
  std::erase_if(able, [&](NodeId node) { return core_.progress_of(node)->match < held; });
  if (able.empty()) return false;
  note(NoteMark{"group.hands_over_for_a_stall"}, context);
  const std::uint64_t draw =
      io::keyed_hash(context.seed, {static_cast<std::uint64_t>(context.now.monotonic.ns)});
  transfer(able[draw % able.size()], context);
  return true;
}

void Group::make_room(const char* mark, Context& context) {
  if (core_.role() != Role::leader || core_.transfer_target() != NodeId()) return;
  const std::vector<NodeId> able = able_to_lead();
  if (able.empty()) return;
  note(NoteMark{mark}, context);
  transfer(able.front(), context);
}

// While this disk is full another node may take what clients send; while too few have space, nobody could commit it. Whoever is silent,
// or does not count yet, has none.
bool Group::refuses_for_space(const Context& context) const {
  if (context.lacks_space) return able_to_lead().empty();
  if (!any_peer_lacks_space()) return false;
  const auto has_space = [&](NodeId node) -> std::uint64_t {
    if (node == core_.options().self) return 1;
    const auto told = spaces_.find(node);
    if (told == spaces_.end() || told->second.lacks || told->second.forgot) return 0;
    return context.now.monotonic - told->second.heard < options_.election_timeout * 2 ? 1 : 0;
  };
  return raft::quorum_value(core_.configuration(), has_space) == 0;
}

// What a full disk has left is for the order that makes room. So clients get no further ahead of a quorum of disks that have space
// than they may of the commit. That a peer is not known to lack space proves nothing: one that is stuck may not have told a new leader
// yet, and one that lags has yet to write.
bool Group::waits_for_space(const Context& context) const {
  if (context.lacks_space) return true;  // for whoever leads next
  if (!any_peer_lacks_space()) return false;
  const auto held_with_space = [&](NodeId node) -> std::uint64_t {
    if (node == core_.options().self) return core_.last_index().value;
    const raft::Progress* progress = core_.progress_of(node);
    return progress == nullptr || progress->forgot || lacks_space(node) ? 0 : progress->match.value;
  };
  const Index held(raft::quorum_value(core_.configuration(), held_with_space));
  return core_.last_index() - held >= options_.entries_in_flight_max;
}

bool Group::any_peer_lacks_space() const {
  return std::ranges::any_of(spaces_, [](const auto& one) { return one.second.lacks; });
}

bool Group::lacks_space(NodeId peer) const {
  const auto told = spaces_.find(peer);
  return told != spaces_.end() && told->second.lacks;
}

std::vector<NodeId> Group::able_to_lead() const {
  std::vector<NodeId> able;
  for (const auto& [node, progress] : core_.progress()) {
    const bool is_here = progress.is_alive() && !progress.forgot && progress.match >= core_.commit();
    if (is_here && core_.configuration().is_voter(node) && !lacks_space(node)) able.push_back(node);
  }
  return able;
}

bool Group::misses_a_voter(io::Instant now) const {
  return std::ranges::any_of(spaces_, [&](const auto& one) {
    return one.first != core_.options().self && core_.configuration().is_voter(one.first) &&
           now - one.second.heard >= options_.election_timeout;
  });
}

bool Group::collect_durability(Context& context) {
  bool any = false;
  while (!appends_.empty() && appends_.front().number <= context.journal.durable()) {
    append_durable_ = appends_.front().ticket;
    const Index last = appends_.front().last;
    appends_.pop_front();
    run(raft::AppendDurable{append_durable_}, context);
    // The core does not count a write that a later leader's has overtaken. Its acknowledgement leaves all the same, and is true.
    if (last > core_.durable_index()) note(NoteDurable{id_, last}, context);
    any = true;
  }
  if (!repairs_.empty()) any |= collect_repairs(context);
  while (!saves_.empty() && saves_.front().number <= context.hard_states.saved()) {
    hard_state_durable_ = saves_.front().ticket;
    saves_.pop_front();
    saving_since_ = context.now.monotonic;
    run(raft::HardStateDurable{hard_state_durable_}, context);
    any = true;
  }
  return any;
}

bool Group::may_leave(const raft::Outgoing& message) const {
  return message.after_append <= append_durable_ && message.after_hard_state <= hard_state_durable_;
}

bool Group::release_held(Context& context) {
  bool any = false;
  for (auto message = held_.begin(); message != held_.end();) {
    if (!may_leave(*message)) {
      ++message;
      continue;
    }
    send(std::move(*message), context);
    message = held_.erase(message);
    any = true;
  }
  return any;
}

void Group::send(raft::Outgoing&& message, Context& context) {
  if (auto* reply = std::get_if<AppendReply>(&message.message.body)) reply->lacks_space = context.lacks_space;
  if (fill(message.message, context)) {
    if (!copies_.admits(message.to, message.message.body, context.now.monotonic))
      return note(NoteMark{"group.answer_may_be_on_its_way"}, context);
    context.out.sends.push_back({message.to, {}});
    context.out.sends.back().batch.messages.push_back(std::move(message.message));
  } else if (waiting_sends_.size() < options_.sends_waiting_max) {
    note(NoteMark{"group.send_waits_for_body"}, context);
    waiting_sends_.push_back(std::move(message));
  }
}

// ---- peers --------------------------------------------------------------------------------------------------------

void Group::on_message(NodeId from, const PeerMessage& message, Context& context) {
  if (!replayed_) return;
  const bool asks_for_bodies = std::holds_alternative<FetchRequest>(message.body);
  const bool asks = asks_for_bodies || std::holds_alternative<ArchiveRequest>(message.body);
  if (asks) on_ask(from, message.body, context);
  if (asks && !asks_for_bodies) return;
  if (const auto* fetched = std::get_if<FetchReply>(&message.body)) return take_bodies(*fetched, context);
  if (const auto* brought = std::get_if<ArchiveReply>(&message.body))
    return take_archive(from, *brought, context);
  if (const auto* reminder = std::get_if<Reminder>(&message.body))
    return take_reminder(from, message.term, *reminder, context);
  if (const auto* notice = std::get_if<LowWaterNotice>(&message.body)) {
    if (notice->next > low_water(context.cluster)) note(NoteMark{"group.is_told_a_later_low_water"}, context);
    told_low_water_ = std::max(told_low_water_, notice->next);
    return;
  }
  if (const auto* reply = std::get_if<AppendReply>(&message.body)) {
    if (!reply->accepted) on_refused_append(from, message, context);
    spaces_[from] = {reply->lacks_space, reply->forgot, context.now.monotonic};
  }
  // The vote would never follow: on the strength of it a candidate could begin term after term, and end every other campaign.
  const auto* request = std::get_if<VoteRequest>(&message.body);
  if (request != nullptr && request->pre && is_save_overdue(context.now.monotonic))
    return note(NoteMark{"group.pre_vote_withheld"}, context);
  if (request != nullptr && request->pre && is_loyal(context.now.monotonic)) return;
  if (const auto* append = std::get_if<AppendRequest>(&message.body))
    mind_append(message.term, *append, context);
  run(raft::Received{from, message}, context);
  const auto* vote = std::get_if<VoteReply>(&message.body);
  if (vote != nullptr && !vote->answers.empty())
    fetch_at_ = context.now.monotonic;  // somebody may have said where
}

void Group::mind_append(Term term, const AppendRequest& append, const Context& context) {
  const bool is_late = term < core_.term();
  if (!is_late) late_appends_.heard_leader(context.now.monotonic);
  if (!LateAppends::is_large(append) || holds(append.entries.back().identity.id())) return;
  if (is_late) return late_appends_.came_late(term, context.now.monotonic, options_.election_timeout);
  late_appends_.came_in_time();
}

// To a leader that it does not hear, perhaps because of what that is sending.
bool Group::is_loyal(io::Instant now) const {
  return core_.role() == Role::follower && core_.leader() != NodeId() &&
         late_appends_.waits(now, options_.election_timeout);
}

bool Group::is_save_overdue(io::Instant now) const {
  return !saves_.empty() && now - saving_since_ > options_.election_timeout * 4;
}

void Group::on_peer_reset(NodeId peer, Context& context) {
  copies_.forget(peer);
  if (replayed_) run(raft::PeerReset{peer}, context);
}

void Group::transfer(NodeId target, Context& context) {
  if (replayed_) run(raft::Transfer{target}, context);
}

void Group::on_transfer(io::CallId call, const TransferCall& wanted, Context& context) {
  if (core_.role() != Role::leader) return refuse(call, ErrorCode::not_leader, context);
  if (!core_.configuration().is_voter(wanted.to)) return refuse(call, ErrorCode::malformed, context);
  if (wanted.to != core_.options().self) {
    note(NoteMark{"group.transfer_ordered"}, context);
    transfer(wanted.to, context);
  }
  reply(call, TransferResult{}, context);
}

void Group::on_pause(io::CallId call, const PauseCommitsCall& wanted, Context& context) {
  if (core_.role() != Role::leader) return refuse(call, ErrorCode::not_leader, context);
  if (!leads()) return refuse(call, ErrorCode::unavailable, context);
  const auto left = pause_.begin(context.now.monotonic, wanted.length);
  if (!left) {
    return refuse_for_now(call, left.error(),
                          "this partition was paused a moment ago: repeat the request after the time given",
                          context);
  }
  note(NoteMark{"group.commits_paused"}, context);
  run(raft::PauseCommits{true}, context);
  reply(call, PauseCommitsResult{*left}, context);
}

void Group::limit_memory(std::uint64_t bytes) {
  constexpr std::uint64_t kParts = 3;  // queue, tail, bodies that were read back
  memory_bytes_ = bytes == 0 ? UINT64_MAX : std::max<std::uint64_t>(bytes / kParts, 1);
  admission_.limit(memory_bytes_);
  if (bytes == 0) return;
  evict();
  trim_read_cache();
}

// ---- the turn -----------------------------------------------------------------------------------------------------

// Most turns have one thing to do, or none: what is not called does not push the rest out of the processor's cache.
bool Group::pump(Context& context) {
  if (failure_) return false;
  if (!replayed_) {
    replay(context);
    trim_read_cache();
    return false;
  }
  bool any = next_timer() <= context.now.monotonic && fire_timers(context);
  any |= end_pause(context);
  if (!appends_.empty() || !repairs_.empty() || !saves_.empty()) any |= collect_durability(context);
  mind_disk(context);
  if (left_silent_disk_ != context.patience.is_silent()) mind_silent_disk(context);
  mind_space(context);
  mind_damage(context);
  if (!held_.empty()) any |= release_held(context);
  if (reader_ && compact_at_ <= context.now.monotonic) any |= load_state(context);
  const bool advanced = state_.applied() < core_.commit() && apply(context);
  const bool bodies = std::exchange(bodies_arrived_, false);
  any |= advanced;
  if (bodies) any |= retry_sends(context);
  if ((bodies && !asks_.empty()) || asks_at_ <= context.now.monotonic) retry_asks(context);
  if (bodies && compacts()) compact_at_ = context.now.monotonic;
  if (bodies && mender_) mend_at_ = context.now.monotonic;
  if (!catch_up_ && lacks_snapshot()) begin_catch_up(core_.base().index, whom_to_ask(), context);
  if (catch_up_) catch_up(context);
  if (front_waits_ && context.lacks_room) mind_full_journal(context);
  if (!mender_ && mend_at_ <= context.now.monotonic) look_for_damage(context);
  if (mender_) mend(context);
  compact(context);
  if (!restoring_.empty()) any |= propose_restored(context);
  watch_disk(context);
  if (core_.role() == Role::leader) any |= propose(context);
  // A damaged body that has left the log never arrives: who waits for it reads history now.
  const bool faults_are_gone = fetch_at_ != io::kNever && core_.faults().empty();
  const bool looks_for_bodies = bodies || faults_are_gone || fetch_at_ <= context.now.monotonic;
  if (core_.faults().empty()) {
    fetch_at_ = io::kNever;
  } else {
    any |= ask_for_bodies(context);
    look_for_loss(context);
  }
  if (faults_are_gone && !bodies) any |= retry_sends(context);
  if (advanced || looks_for_bodies || feed_deadline_ <= context.now.monotonic) wake_feeds();
  if (feeds_due_ > 0) any |= answer_feeds(context);
  if (looks_for_bodies && !lookups_.empty()) any |= answer_lookups(context);
  if (!reads_ready_.empty() || answers_at_ != io::kNever) any |= answer_reads(context);
  if (read_bytes_ > 0) trim_read_cache();
  return any;
}

io::Instant Group::deadline() const {
  if (!replayed_) return io::kNever;  // until then it goes on when the disk answers, and minds no time
  const io::Instant members = coordinator_ ? coordinator_->deadline() : io::kNever;
  const io::Instant ask = catch_up_ && catch_up_->question() ? ask_at_ : io::kNever;
  const bool proposes_later = !queue_.empty() || (coordinator_ && coordinator_->has_commands());
  const io::Instant quorum = proposes_later ? io::earliest(quorum_until_, gathering_.until()) : io::kNever;
  const io::Instant ask_mending = mender_ && mender_->question() ? mend_ask_at_ : io::kNever;
  return io::earliest(feed_deadline_, feeds_at_, answers_at_, members, pause_.end(), quorum, fetch_at_,
                      compact_at_, ask, mend_at_, ask_mending, asks_at_, next_timer());
}

// What waits for something that the node shares out has to look for it: the disk, the manifest, a turn to compact.
bool Group::rests() const {
  if (failure_ || coordinator_ || is_loading()) return false;
  if (!replayed_) return !reads_.empty();
  const bool log_rests = core_.last_index() == state_.applied() && core_.commit() == state_.applied() &&
                         !is_writing() && core_.faults().empty();
  const bool writes = !appends_.empty() || !saves_.empty() || !repairs_.empty() || !held_.empty();
  const bool reads = !reads_.empty() || !waiting_sends_.empty() || !asks_.empty() || !lookups_.empty();
  const bool serves = !queue_.empty() || !waiters_.empty() || !restoring_.empty() || !reads_ready_.empty();
  const bool waits_for_more = was_writing_ || quorum_until_ != io::kNever || gathering_.until() != io::kNever;
  const bool saves = !compactor_->idle() || compacts_later_ || saves_anew_ || saves_now_ || packs_early_ ||
                     trims_to_ > Index() || front_ || catch_up_ || installing_ || mender_;
  return log_rests && !writes && !reads && !serves && !waits_for_more && !saves && !inherits_ &&
         !bodies_arrived_;
}

Group::Footprint Group::footprint() const {
  const std::size_t to_leader = queue_.size() + waiters_.size() + restoring_.size() + read_contexts_.size() +
                                (coordinator_ ? coordinator_->calls() : 0);
  return {.calls = to_leader + feeds_.size() + lookups_.size() + reads_ready_.size(),
          .calls_to_leader = to_leader,
          .asks = asks_.size(),
          .sessions_in_flight = overlay_.sessions(),
          .first_in_tail = core_.last_index() + 1 - tail_.size(),
          .bodies_read = bodies_read_,
          .loading = is_loading()};
}

std::uint64_t Group::bytes_read() const {
  std::uint64_t bytes = 0;
  std::uint64_t largest = 0;
  for (const auto& [index, body] : read_cache_) {
    bytes += body.size();
    largest = std::max<std::uint64_t>(largest, body.size());
  }
  return bytes - largest;
}

GroupStatus Group::status() const {
  GroupStatus status;
  status.group = id_;
  status.role = core_.resolving() ? Role::candidate : core_.role();
  status.lost = lost().value_or(Index());
  status.term = core_.term();
  status.base_index = state_.base_index();
  status.leader = core_.leader();
  status.first = core_.first_index();
  status.last = core_.last_index();
  status.commit = core_.commit();
  status.applied = state_.applied();
  status.high_water = state_.next_id();
  status.sessions = state_.sessions().size();
  if (status.role == Role::leader) {
    for (const auto& [node, progress] : core_.progress()) {
      status.peers.push_back({node, progress.match, progress.is_alive()});
    }
  }
  return status;
}

void Group::reply(io::CallId call, ClientReply body, Context& context) const {
  context.out.replies.push_back({call, std::move(body)});
}

void Group::reply_for_cluster(cluster::Answer answer, Context& context) const {
  if (auto* error = std::get_if<CallError>(&answer.body)) {
    if (error->code == ErrorCode::not_leader) error->hint = core_.leader();
    if (error->code == ErrorCode::expired) note(NoteMark{"group.member_expired"}, context);
  }
  reply(answer.call, std::move(answer.body), context);
}

void Group::reply_all(cluster::Answers answers, Context& context) const {
  for (cluster::Answer& answer : answers) reply_for_cluster(std::move(answer), context);
}

void Group::refuse(io::CallId call, ErrorCode code, Context& context, std::uint64_t limit) const {
  CallError error;
  error.code = code;
  error.limit = limit;
  switch (code) {
    case ErrorCode::not_leader:
      error.hint = core_.leader();
      error.text = "this node does not lead the partition: ask the leader and repeat the request";
      break;
    case ErrorCode::too_large:
      error.text = "the call is above the limit: send fewer or smaller transactions";
      break;
    case ErrorCode::out_of_order:
      error.text = "an earlier request of this session is missing: repeat from the sequence given";
      break;
    case ErrorCode::expired:
      error.text =
          "the session was dropped, or has moved on too far, and what became of this request is not known "
          "any more: draw a new one";
      break;
    case ErrorCode::unavailable:
      error.retry_after = io::milliseconds(20);
      error.text = "this node does not know yet what the call is about: repeat it soon";
      break;
    case ErrorCode::truncated:
      error.text = "history begins with transaction " + std::to_string(limit) +
                   ", older ones are dropped: begin there, with a copy of what was before";
      break;
    case ErrorCode::no_such_partition: error.text = "there is no such partition: see `reel status`"; break;
    case ErrorCode::no_state_machine:
      error.text = "the partition has no state machine that could be asked: start the nodes with one";
      break;
    default: error.text = "the call is malformed"; break;
  }
  reply(call, std::move(error), context);
}

void Group::refuse_for_space(io::CallId call, Context& context) const {
  note(NoteMark{"group.refuses_for_want_of_space"}, context);
  const std::string who =
      context.lacks_space ? "the disk of the node that leads is" : "the disks of too many nodes are";
  refuse_for_now(call, kFullDiskRetry,
                 who + " full: free some space, or drop history by `reel admin retention`", context);
}

void Group::refuse_overloaded(io::CallId call, io::Duration retry_after, Context& context) const {
  note(NoteMark{"group.overloaded"}, context);
  refuse_for_now(call, retry_after, "too much is waiting here: repeat the request after the time given",
                 context);
}

void Group::refuse_for_now(io::CallId call, io::Duration retry_after, std::string why,
                           Context& context) const {
  CallError error = error_of(ErrorCode::overloaded, std::move(why));
  error.retry_after = retry_after;
  reply(call, std::move(error), context);
}

}  // namespace reel::node
