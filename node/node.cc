#include "node/node.h"

#include <algorithm>

#include "io/ports/assert.h"

namespace reel::node {
namespace {

// Peer input is checked before the core sees it: entries must be what their identities say, and bounded.
bool plausible(const PeerMessage& message, bool verified) {
  const std::span<const Entry> entries = entries_of(message);
  if (entries.size() > kAppendEntriesMax) return false;
  for (const Entry& entry : entries) {
    const EntryIdentity& identity = entry.identity;
    if (identity.size > kEntryBytesMax || identity.kind > kEntryKindMax ||
        entry.payload.size() != identity.size) {
      return false;
    }
    if (!verified && io::checksum(entry.payload.span()) != identity.checksum) return false;
  }
  return true;
}

io::Rights rights_for(const ClientCall& call) {
  // Resolving may burn: it writes to the log.
  if (std::holds_alternative<AppendCall>(call) || std::holds_alternative<ResolveCall>(call)) {
    return io::Rights::append;
  }
  if (std::holds_alternative<CreatePartitionsCall>(call) ||
      std::holds_alternative<RemoveReaderGroupCall>(call) || std::holds_alternative<TransferCall>(call) ||
      std::holds_alternative<RetentionCall>(call) || std::holds_alternative<RestoreCall>(call) ||
      std::holds_alternative<MarkForcedCall>(call) || std::holds_alternative<PauseCommitsCall>(call)) {
    return io::Rights::admin;
  }
  return io::Rights::read;
}

std::string describe_loss(GroupId group, Index index) {
  const std::string partition = std::to_string(group.value - 1);
  const std::string entry = std::to_string(index.value);
  return "partition " + partition + " serves nothing from entry " + entry +
         " on, which is damaged on every node: start one with a disk that has it, or save the others by "
         "`reel admin backup --except " +
         partition + "`, and what is before that entry by `--unsafe --partition " + partition + "`";
}

// Of an election timeout: what a leader gives a disk that is usually fast. By its end another one leads.
constexpr std::int64_t kPatienceOfFour = 3;

// A disk that is full is asked again so often.
constexpr io::Duration kLookForSpace = io::seconds(1);

// So long does a disk hang that is said to.
constexpr io::Duration kDiskHangs = io::seconds(1);

}  // namespace

Node::Node(const NodeOptions& options)
    : options_(options),
      patience_(options.group.election_timeout * kPatienceOfFour / 4, options.disk_patience_max,
                options.group.heartbeat_interval),
      pace_(options.archive_pace, options.group.election_timeout / 4),
      scrubber_(options.scrubber) {}

Context Node::context(const io::Now& now, Effects& out) {
  std::optional<GroupId> pinned;
  if (journal_->is_pressed(options_.journal_bytes_max)) pinned = journal_->pinned_by();
  const cluster::ClusterState* cluster = groups_.empty() ? nullptr : &groups_.front()->coordinator()->state();
  const io::Now agreed{now.monotonic, clock_.time(now), now.wall_error};
  const bool lacks_room = pinned && journal_->lacks_room(options_.journal_bytes_max);
  return Context{agreed,  out,          *journal_, *hard_states_, *manifest_,   *archive_,
                 cluster, compactions_, pinned,    lacks_room,    lacks_space_, patience_,
                 pace_,   findings_,    stamp_,    seed_};
}

Group* Node::find(GroupId id) {
  if (id.value == 0 || id.value > groups_.size()) return nullptr;
  wake(id.value - 1);
  return groups_[id.value - 1].get();
}

void Node::step(const io::Now& now, const Event& event, Effects& out) {
  if (halted_) return;
  const std::size_t before = out.disk.requests().size();
  on_event(now, event, out);
  if (!halted_) patience_.asked(out.disk.requests().size() - before);
}

void Node::on_event(const io::Now& now, const Event& event, Effects& out) {
  if (const auto* boot = std::get_if<Boot>(&event)) return on_boot(*boot, out);
  REEL_ASSERT(booted_);
  if (out.wants_notes) {
    if (const char* sign = clocks_.look(now)) out.notes.push_back(NoteMark{sign});
  }
  if (const auto* done = std::get_if<DiskDone>(&event)) {
    patience_.answered();
    on_disk(done->result, now, out);
  } else if (const auto* received = std::get_if<ReceivedParcel>(&event)) {
    if (serving_) {
      hear_time(*received, now);
      Context shared = context(now, out);
      on_batch(*received, shared);
    }
  } else if (const auto* request = std::get_if<Request>(&event)) {
    if (serving_) {
      Context shared = context(now, out);
      on_request(*request, shared);
    } else {
      on_request_early(*request, out);
    }
  } else if (!std::holds_alternative<Tick>(event)) {
    on_order(event);
    if (serving_) on_connection(event, now, out);
  }
  if (halted_) return;
  // Calls that come together go into the log together: the wake-up that follows at once looks at all of them.
  const bool more_may_come =
      std::holds_alternative<Request>(event) || std::holds_alternative<Cancelled>(event);
  if (more_may_come &&
      !REEL_BUGGIFY(options_.rare, "node.looks_at_each_call", static_cast<std::uint64_t>(now.monotonic.ns))) {
    out.wake_at = idle_until_ = now.monotonic;
  } else {
    settle(now, out);
  }
  tell_time(now, out);
}

void Node::hear_time(const ReceivedParcel& received, const io::Now& now) {
  if (!received.parcel.is<PeerBatch>() || groups_.empty()) return;
  const std::vector<PeerMessage>& messages = received.parcel.get<PeerBatch>().messages;
  const raft::Configuration& cluster = groups_.front()->core().configuration();
  if (!messages.empty() && cluster.is_voter(received.from))
    clock_.hear(received.from, messages.back().wall, now.monotonic, cluster.voters.size());
}

void Node::tell_time(const io::Now& now, Effects& out) {
  for (Send& send : out.sends) {
    for (PeerMessage& message : send.batch.messages) message.wall = QuorumClock::reading_of(now);
  }
  const bool was_right = std::exchange(clock_ahead_, clock_.ahead(now)).ns == 0;
  if (was_right && clock_ahead_.ns != 0 && out.wants_notes)
    out.notes.push_back(NoteMark{"node.wall_clock_outvoted"});
}

// ---- boot ---------------------------------------------------------------------------------------------------------

void Node::on_boot(const Boot& boot, Effects& out) {
  REEL_ASSERT(!booted_);
  booted_ = true;
  stamp_ = boot.stamp;
  journal_front_ = boot.journal_front;
  options_.rare = options_.rare.of({stamp_.node.value, stamp_.incarnation.value});
  options_.journal.rare = options_.rare;
  seed_ = io::keyed_hash(boot.entropy, {stamp_.node.value, stamp_.incarnation.value});
  hard_states_.emplace(stamp_, options_.rare);
  manifest_.emplace(stamp_, options_.rare);
  archive_.emplace(stamp_, options_.archive);
  hard_states_->recover(out.disk);
  manifest_->recover(out.disk);
  archive_->recover(out.disk);
}

void Node::continue_boot(const io::Now& now, Effects& out) {
  for (const auto& error : {hard_states_->error(), manifest_->error()}) {
    if (error) return halt(*error, out);
  }
  if (archive_->failure()) {
    return halt({StopCode::other, *archive_->failure()}, out,
                archive_->device_failed() ? DiskCondition::failed : DiskCondition::stopped);
  }
  if (journal_) return;
  if (!hard_states_->recovered() || !manifest_->recovered() || !archive_->recovered()) return;
  if (!recovery_) {
    std::map<GroupId, journal::GroupMarks> marks;
    for (const auto& [id, group] : manifest_->groups()) marks[id] = group.marks();
    recovery_.emplace(options_.journal, stamp_, std::move(marks), journal_front_);
    recovery_->start(out.disk);
    return;
  }
  if (!recovery_->done()) return;
  auto recovered = recovery_->take();
  recovery_.reset();
  if (!recovered) return halt(recovered.error(), out);
  if (out.wants_notes) note_recovery(*recovered, out);
  std::map<GroupId, journal::GroupLog> logs;
  for (const auto& [id, group_log] : recovered->groups) {
    logs[id].before = group_log.before;
    logs[id].first = group_log.first;
    logs[id].entries = group_log.entries;
    logs[id].damages = group_log.damages;
  }
  journal_.emplace(options_.journal, stamp_, std::move(*recovered));
  for (const auto& [peer, life] : hard_states_->lives()) peer_lives_.hear(peer, life);
  while (manifest_->groups().contains(GroupId(creating_ + 1))) ++creating_;
  for (const auto& [id, in_manifest] : manifest_->groups()) {
    journal::GroupLog& log = logs[id];
    for (const journal::Damage& damage : log.damages) {
      const auto at = journal_->find(id, damage.index);
      if (at && !damage.undecided) findings_.add(Findings::Body{id, damage.index, *at}, now.wall);
    }
    if (id.value <= creating_) {
      add_group(in_manifest, std::move(log), out);
      if (halted_) return;  // the next one would take its place
    } else if (!log.entries.empty() || hard_states_->get(id).term != Term()) {
      return halt({StopCode::damaged, std::string("the manifest skips a group: ") + journal::kMakeAnew}, out);
    } else if (out.wants_notes) {
      // A crash came while it was created: the cluster's log has it created again.
      out.notes.push_back(NoteMark{"node.partition_behind_a_gap"});
    }
  }
  manifest_at_ = now.monotonic + options_.manifest_interval;
  balance_.emplace(stamp_.node, options_.balance_interval);
}

// The log begins behind the snapshot that the manifest speaks of, or, if that is gone, behind the newest one that is of this log
// and that history reaches: one that was brought may be ahead of it, and the log have the last copy of what lies between. Without either
// the manifest knows the entry before the log; one of an earlier version does not, but a segment may.
// States that are newer than the log are of no use: whoever installed them was cut short, and begins again.
void Node::add_group(const journal::GroupManifest& group, journal::GroupLog log, Effects& out) {
  raft::Recovered state;
  state.hard_state = hard_states_->get(group.group);
  state.configuration = {Index(), group.configuration};
  std::vector<segments::Summary> snapshots = archive_->files(group.group, segments::FileKind::snapshot);
  std::reverse(snapshots.begin(), snapshots.end());
  const auto is_front = [&](const segments::Summary& one) { return one.end.entry.index + 1 == group.first; };
  const auto is_of_the_log = [&](const segments::Summary& one) {
    const EntryId last = one.end.entry;
    if (last.index < group.first) return is_front(one);
    const std::uint64_t at = last.index - group.first;
    return at < log.entries.size() && log.entries[at].id() == last;
  };
  if (group.first > Index(1)) {
    auto front = std::find_if(snapshots.begin(), snapshots.end(), is_front);
    const Index packed = archive_->reach(group.group).entry.index;
    const auto spares_the_log = [&](const segments::Summary& one) {
      return is_of_the_log(one) && (one.end.entry.index <= packed || group.base_term == Term());
    };
    if (front == snapshots.end()) front = std::find_if(snapshots.begin(), snapshots.end(), spares_the_log);
    if (front != snapshots.end()) {
      state.base = front->end.entry;
      state.configuration = decode_configuration_at(front->configuration).value();
    } else if (group.base_term != Term()) {
      state.base = {group.base_term, group.first - std::uint64_t{1}};
    } else if (const auto before = archive_->entry_before(group.group, group.first)) {
      state.base = *before;
    } else {
      const bool may_pass = archive_->is_unreadable(group.group, segments::FileKind::snapshot);
      return halt({StopCode::damaged, "no snapshot that partition " + std::to_string(group.group.value - 1) +
                                          " could begin with is whole: " +
                                          (may_pass ? journal::kDeviceFirst : "") + journal::kMakeAnew},
                  out);
    }
    // The snapshot took this log's place, and a crash came before the journal said so. The entry before it may be gone already.
    const bool falls = !log.entries.empty() && log.entries.front().term < state.base.term;
    if (state.base.index + 1 == group.first && (falls || log.before.value_or(state.base) != state.base)) {
      journal_->restart(group.group, group.first);
      log = {};
    }
  }
  std::erase_if(snapshots, [&](const segments::Summary& one) {
    return one.end.entry.index < state.base.index || !is_of_the_log(one);
  });
  const std::uint64_t covered = state.base.index + 1 - group.first;
  log.entries.erase(log.entries.begin(), log.entries.begin() + static_cast<std::ptrdiff_t>(covered));
  state.log = std::move(log.entries);
  for (const journal::Damage& damage : log.damages) {
    if (damage.index > state.base.index) state.faults.push_back({damage.index, damage.undecided});
  }
  state.commit = std::max(group.commit, state.base.index);
  if (!snapshots.empty()) state.commit = std::max(state.commit, snapshots.front().end.entry.index);
  GroupOptions options = options_.group;
  options.raft.self = stamp_.node;
  options.raft.incarnation = stamp_.incarnation;
  options.rare = options_.rare.of({group.group.value});
  options.log.secret = io::keyed_hash(seed_, {0x6b657973});
  std::optional<cluster::Coordinator> coordinator;
  if (group.group == kClusterGroup) {
    const std::uint32_t room = journal::groups_max(options_.journal, group.configuration);
    coordinator.emplace(creating_, std::min(options_.partitions_max, room), options.rare);
  }
  REEL_ASSERT(group.group.value == groups_.size() + 1);
  groups_.push_back(std::make_unique<Group>(group.group, options, std::move(state), std::move(snapshots),
                                            std::move(coordinator)));
  groups_.back()->limit_memory(memory_bytes_);
  due_.push_back(kAwake);
}

// The cluster's log says that there are more.
bool Node::lacks_groups() const {
  if (groups_.empty() || !groups_.front()->replayed()) return false;
  return creating_ != groups_.size() || creating_ < cluster_state().partitions();
}

void Node::create_groups(Effects& out) {
  const cluster::Coordinator& coordinator = *groups_.front()->coordinator();
  for (; creating_ < coordinator.state().partitions(); ++creating_) {
    const GroupId id(creating_ + 1);
    const raft::Configuration* configuration = coordinator.state().configuration_of(id);
    if (configuration == nullptr) {
      return halt({StopCode::other,
                   "the cluster had more partitions from the start than this node's directory: make it anew"},
                  out);
    }
    if (out.wants_notes) out.notes.push_back(NoteMark{"node.partition_created"});
    creating_saved_ = manifest_->update({id, Index(1), Index(), *configuration});
  }
  manifest_->pump(out.disk);
  if (manifest_->saved() < creating_saved_) return;
  while (groups_.size() < creating_) {
    add_group(manifest_->groups().at(GroupId(static_cast<std::uint32_t>(groups_.size() + 1))), {}, out);
  }
}

void Node::balance(const io::Now& now, Effects& out) {
  if (balance_->due() == io::kNever) balance_->start(now.monotonic);
  const bool early =
      REEL_BUGGIFY(options_.rare, "node.balances_early", static_cast<std::uint64_t>(balance_->due().ns));
  if (balance_->due() - (early ? options_.balance_interval * 3 / 4 : io::Duration{0}) > now.monotonic) return;
  std::vector<LeadershipView> views;
  for (const auto& group : groups_) {
    const raft::Core& core = group->core();
    LeadershipView view{group->id(), core.leader(), core.transfer_target() != NodeId(), {}};
    if (core.role() == Role::leader) {
      view.leader = stamp_.node;
      view.can_lead = group->able_to_lead();
      view.since = group->leads_since();
    }
    views.push_back(std::move(view));
  }
  Context shared = context(now, out);
  for (const Handover& handover : balance_->decide(views, now.monotonic)) {
    if (out.wants_notes) out.notes.push_back(NoteMark{"node.hands_over"});
    find(handover.group)->transfer(handover.to, shared);
  }
}

// Nodes learn of new partitions from the leader of the cluster's own. One that does not reach it lacks them, and may be needed for their
// majority (partial_partition.h). This needs no timer: a leader has its heartbeats.
void Node::watch_created_groups(Context& context) {
  const Group& cluster = *groups_.front();
  if (cluster.core().role() != Role::leader) return;
  const io::Instant now = context.now.monotonic;
  if (now >= stall_look_at_) {
    stall_look_at_ = now + options_.group.election_timeout;
    const bool has_stalled = std::ranges::any_of(groups_, [this](const auto& group) {
      const bool commits = group->core().leader() != NodeId() && group->core().has_committed_in_term();
      return !commits && cluster_state().configuration_of(group->id()) != nullptr;
    });
    stall_patience_.look(has_stalled, cluster.misses_a_voter(now));
  }
  if (stall_patience_.is_over() && find(kClusterGroup)->hand_over_by_lot(Index(), context))
    stall_patience_.made_room();
}

// What the disk of an earlier life told.
void Node::note_recovery(const journal::Recovered& recovered, Effects& out) const {
  auto mark = [&out](const char* name) { out.notes.push_back(NoteMark{name}); };
  if (recovered.last_life.value > 0) mark("journal.found");
  if (recovered.cut_records > 0) mark("journal.cut");
  for (const auto& [group, log] : recovered.groups) {
    for (const journal::Damage& damage : log.damages) {
      mark(damage.undecided ? "journal.undecided_body" : "journal.rotten_body");
    }
  }
  if (recovered.mark_due) mark("journal.kept_above_the_mark");
  if (recovered.damaged_identities > 0) mark("journal.damaged_identity");
  if (recovered.misreads > 0) mark("journal.misread");
  if (recovered.unreadable > 0) mark("journal.unreadable");
  if (recovered.half_made_files > 0) mark("journal.half_made_file");
  const journal::Geometry wanted = options_.journal.geometry();
  if (recovered.files[recovered.current].geometry != wanted) mark("journal.file_of_other_settings");
  if (recovered.last_life.value > 0 && recovered.current + 1 == recovered.files.size())
    mark("journal.no_file_ready");
  // The life before this one raised the incarnation and died before it had opened the journal.
  if (recovered.last_life.value + 1 < stamp_.incarnation.value) mark("journal.life_without_opening");
}

void Node::on_disk(const io::DiskResult& result, const io::Now& now, Effects& out) {
  switch (DiskQueue::owner_of(result.op)) {
    case DiskOwner::hard_state: hard_states_->on_disk(result, out.disk); break;
    case DiskOwner::manifest: manifest_->on_disk(result, out.disk); break;
    case DiskOwner::journal:
      if (journal_) {
        journal_->on_disk(result, out.disk);
      } else if (recovery_) {
        recovery_->on_disk(result, out.disk);
      }
      break;
    case DiskOwner::reader: {
      Context shared = context(now, out);
      if (scrubber_.on_disk(result, shared)) break;
      for (std::size_t i = 0; i < groups_.size(); ++i) {
        if (!groups_[i]->on_read(result, shared)) continue;
        wake(i);
        break;
      }
      break;
    }
    case DiskOwner::archive: on_archive(result, now, out); break;
    case DiskOwner::superblock:
    case DiskOwner::device_check: break;  // the Driver's
  }
  if (!serving_ && !halted_) continue_boot(now, out);
}

// Readers of a block ask again before the next result comes, so that it cannot leave the cache unseen.
void Node::on_archive(const io::DiskResult& result, const io::Now& now, Effects& out) {
  const bool own = archive_->on_disk(result, out.disk);
  if (!journal_) return;
  Context shared = context(now, out);
  for (std::size_t i = 0; !own && i < groups_.size(); ++i) {
    if (!groups_[i]->on_archive(result, shared)) continue;
    wake(i);
    break;
  }
  for (const GroupId served : archive_->take_served()) {
    if (Group* group = find(served)) group->on_history(shared);
  }
}

// ---- events -------------------------------------------------------------------------------------------------------

void Node::on_order(const Event& event) {
  if (const auto* limited = std::get_if<MemoryLimited>(&event)) {
    memory_bytes_ = limited->bytes;
    for (auto& group : groups_) group->limit_memory(memory_bytes_);
    wake_all();
  }
  if (std::holds_alternative<SaveNow>(event)) {
    for (auto& group : groups_) group->save_now();
    wake_all();
  }
}

// Of a peer, or of a client that waits no longer.
void Node::on_connection(const Event& event, const io::Now& now, Effects& out) {
  Context shared = context(now, out);
  if (const auto* up = std::get_if<PeerUp>(&event)) {
    for (auto& group : groups_) group->on_peer_reset(up->peer, shared);
    greet(up->peer, shared);
    wake_all();
  }
  if (const auto* down = std::get_if<PeerDown>(&event)) {
    if (out.wants_notes) out.notes.push_back(NoteMark{"node.connection_lost"});
    for (auto& group : groups_) group->on_peer_reset(down->peer, shared);
    wake_all();
  }
  if (const auto* cancelled = std::get_if<Cancelled>(&event)) {
    if (out.wants_notes) out.notes.push_back(NoteMark{"node.call_cancelled"});
    cancelled_.push_back(cancelled->call);
  }
}

void Node::on_batch(const ReceivedParcel& received, Context& context) {
  if (!received.parcel.is<PeerBatch>()) {
    ++refused_;
    return;
  }
  for (const PeerMessage& message : received.parcel.get<PeerBatch>().messages) {
    if (is_of_a_life_that_is_over(received.from, message, context)) continue;
    Group* group = find(message.group);
    if (group == nullptr && message.group.value > 0 && message.group.value <= kGroupsMax) {
      // Created elsewhere already: its leader tries again.
      if (context.out.wants_notes) context.out.notes.push_back(NoteMark{"node.partition_not_here_yet"});
      continue;
    }
    if (group == nullptr || !plausible(message, options_.network_verifies)) {
      ++refused_;
      if (context.out.wants_notes) context.out.notes.push_back(NoteMark{"node.refused_message"});
      continue;
    }
    // Who is told a term may vote again in any later one: no restart must let us hear its former life (readmission.cc). It asks again.
    if (std::holds_alternative<TermRequest>(message.body) && !hard_states_->are_lives_durable()) continue;
    const auto* told = std::get_if<Reminder>(&message.body);
    if (told != nullptr && told->entry == EntryId() && told->life < stamp_.incarnation)
      greet(received.from, context);
    group->on_message(received.from, message, context);
  }
}

// Says in which life this node is, and which one of the other it knows. Whoever is in a later one says so, too.
void Node::greet(NodeId peer, Context& context) {
  if (groups_.empty()) return;
  groups_.front()->remind(peer, {peer_lives_.latest(peer), {}}, context);
}

// Rule: whoever has forgotten what it promised promises nothing that counts.
bool Node::is_of_a_life_that_is_over(NodeId from, const PeerMessage& message, Context& context) {
  const PeerLives::Heard heard = peer_lives_.hear(from, message.incarnation);
  if (heard == PeerLives::Heard::first || heard == PeerLives::Heard::later) {
    hard_states_->save_life(from, message.incarnation);
  }
  if (heard == PeerLives::Heard::later) {
    for (auto& group : groups_) group->on_new_life(from);
  }
  if (heard != PeerLives::Heard::over) return false;
  if (context.out.wants_notes) context.out.notes.push_back(NoteMark{"node.message_of_a_former_life"});
  greet(from, context);  // the life that goes on knows that this was but a late message
  return true;
}

void Node::on_request_early(const Request& request, Effects& out) const {
  if (call_in<StatusCall>(request.body) != nullptr) {
    out.replies.push_back({request.call, status()});
    return;
  }
  if (out.wants_notes) out.notes.push_back(NoteMark{"node.call_while_recovering"});
  CallError error = error_of(ErrorCode::unavailable, "the node is still recovering: repeat the request soon");
  error.retry_after = io::milliseconds(50);
  out.replies.push_back({request.call, std::move(error)});
}

void Node::on_request(const Request& request, Context& context) {
  auto refuse = [&](ErrorCode code, std::string text) {
    ++refused_;
    if (context.out.wants_notes) context.out.notes.push_back(NoteMark{"node.refused_call"});
    context.out.replies.push_back({request.call, error_of(code, std::move(text))});
  };
  if (!request.body.is<ClientCall>()) return refuse(ErrorCode::malformed, "the call is malformed");
  const ClientCall& call = request.body.get<ClientCall>();
  if (!io::includes(request.rights, rights_for(call))) {
    return refuse(ErrorCode::unauthorized, "the token does not allow this call: ask for one that does");
  }
  if (std::holds_alternative<StatusCall>(call)) {
    context.out.replies.push_back({request.call, status()});
    return;
  }
  if (REEL_BUGGIFY(options_.rare, "node.unavailable", request.call.value,
                   static_cast<std::uint64_t>(context.now.monotonic.ns))) {
    CallError error = error_of(ErrorCode::unavailable, "the node is busy: repeat the request soon");
    error.retry_after = io::milliseconds(20);
    context.out.replies.push_back({request.call, std::move(error)});
    return;
  }
  const GroupId wanted_group = *group_of(call);
  if (wanted_group == GroupId())
    return refuse(ErrorCode::no_such_partition, "there is no partition of this number");
  Group* group = find(wanted_group);
  if (group == nullptr && !groups_.empty()) {
    return groups_.front()->on_unknown_partition(request.call, wanted_group, context);
  }
  if (group == nullptr) return refuse(ErrorCode::no_such_partition, "this node has no partitions at all");
  if (const auto* append = std::get_if<AppendCall>(&call))
    return group->on_append(request.call, *append, context);
  if (const auto* resolve = std::get_if<ResolveCall>(&call))
    return group->on_resolve(request.call, *resolve, context);
  if (const auto* feed = std::get_if<FeedCall>(&call)) return group->on_feed(request.call, *feed, context);
  if (const auto* lookup = std::get_if<TransactionCall>(&call))
    return group->on_lookup(request.call, *lookup, context);
  if (const auto* wanted = std::get_if<HighWaterCall>(&call))
    return group->on_high_water(request.call, *wanted, context);
  if (const auto* query = std::get_if<QueryCall>(&call))
    return group->on_query(request.call, *query, context);
  if (const auto* transfer = std::get_if<TransferCall>(&call))
    return group->on_transfer(request.call, *transfer, context);
  if (const auto* pause = std::get_if<PauseCommitsCall>(&call))
    return group->on_pause(request.call, *pause, context);
  if (const auto* restore = std::get_if<RestoreCall>(&call))
    return group->on_restore(request.call, *restore, context);
  group->on_cluster_call(request.call, call, context);
}

// ---- the end of every step ----------------------------------------------------------------------------------------

// Runs the groups until nothing moves any more, lets the journal form batches, and asks for the next wake-up.
void Node::settle(const io::Now& now, Effects& out) {
  if (!journal_) return;
  // All at once: a connection that ends may leave very many.
  if (!cancelled_.empty()) {
    std::sort(cancelled_.begin(), cancelled_.end());
    for (std::size_t i = 0; i < groups_.size(); ++i) {
      if (groups_[i]->on_cancelled(cancelled_)) wake(i);
    }
    cancelled_.clear();
  }
  patience_.look(now.monotonic, journal_->durable(), journal_->last());
  if (lacks_space_ != journal_->lacks_space()) {
    lacks_space_ = !lacks_space_;
    wake_all();
  }
  Context shared = context(now, out);
  if (lacks_groups()) create_groups(out);
  if (halted_) return;
  if (groups_.size() > 1 && serving_) {
    balance(now, out);
    watch_created_groups(shared);
  }
  drop_history(now, out);
  const bool served = serving_;
  pump_groups(shared);
  if (serving_ && !served && !groups_.empty()) {  // whoever greeted it before was not heard
    for (const NodeId member : groups_.front()->core().configuration().members()) {
      if (member != stamp_.node) greet(member, shared);
    }
  }
  if (serving_) scrubber_.step(groups_, shared);
  for (const segments::Archive::Found& found : archive_->take_found()) findings_.add(found, now.wall);
  if (lacks_groups()) create_groups(out);
  if (halted_) return;
  journal_->pump(out.disk);
  hard_states_->pump(out.disk);
  pace_.look(now.monotonic, journal_->last());
  keep_tables(now, out);
  check_failures(out);
  const auto at = static_cast<std::uint64_t>(now.monotonic.ns);
  if (out.sends.size() > 1 && !REEL_BUGGIFY(options_.rare, "node.sends_apart", at)) merge_sends(out);
  io::Instant next = io::earliest(mark_at_, manifest_at_, space_at_, balance_->due(), retention_at_);
  if (serving_) next = io::earliest(next, scrubber_.due());
  for (std::size_t i = 0; i < groups_.size(); ++i) {
    next = io::earliest(next, due_[i] == kAwake ? groups_[i]->deadline() : due_[i]);
  }
  idle_until_ = next;
  constexpr io::Duration kWorthHalving = io::milliseconds(1);  // or a step could ask for itself again
  const bool far = next != io::kNever && next > now.monotonic + kWorthHalving;
  if (far && REEL_BUGGIFY(options_.rare, "node.wakes_early", at)) {
    next = now.monotonic + (next - now.monotonic) / 2;
  }
  out.wake_at = next;
}

void Node::pump_groups(Context& context) {
  compactions_ = 0;
  for (std::size_t i = 0; i < groups_.size(); ++i) {
    if (due_[i] == kAwake && groups_[i]->compacts()) ++compactions_;
  }
  for (std::size_t i = 0; i < groups_.size(); ++i) {
    const GroupId id(static_cast<std::uint32_t>(i + 1));
    if (due_[i] > context.now.monotonic && context.pinned != id) {
      // In production this is nothing. A simulation looks now and then, and nothing must come of it.
      const auto at = static_cast<std::uint64_t>(context.now.monotonic.ns);
      if (i < replayed_ && REEL_BUGGIFY(options_.rare, "node.looks_at_a_partition_at_rest", id.value, at)) {
        pump_resting(i, context);
      }
      continue;
    }
    Group& group = *groups_[i];
    while (group.pump(context)) {
    }
    has_other_marks_ = has_other_marks_ || group.state().base().next > TxnId() || group.was_told_low_water();
    due_[i] = group.rests() ? group.deadline() : kAwake;
  }
  while (replayed_ < groups_.size() && groups_[replayed_]->replayed()) ++replayed_;
  serving_ = replayed_ == groups_.size();
}

void Node::pump_resting(std::size_t at, Context& context) {
  Group& group = *groups_[at];
  const std::size_t before = context.out.size();
  const bool any = group.pump(context);
  REEL_CHECK(!any && context.out.size() == before && group.deadline() == due_[at]);
}

// The synced mark when idle, and commit indexes in the manifest now and then: both lazy, both only save work at boot.
void Node::keep_tables(const io::Now& now, Effects& out) {
  if (mark_at_ <= now.monotonic) {
    mark_at_ = io::kNever;
    if (journal_->mark_is_due()) journal_->mark_synced(out.disk);
  }
  if (journal_->durable() != marked_) {
    marked_ = journal_->durable();
    mark_at_ = now.monotonic + options_.mark_delay;
    if (REEL_BUGGIFY(options_.rare, "node.marks_at_once", marked_.value)) mark_at_ = now.monotonic;
  }
  if (!journal_->waits_for_space()) {
    space_at_ = io::kNever;
  } else if (space_at_ == io::kNever) {
    if (out.wants_notes) out.notes.push_back(NoteMark{"node.no_space_for_a_journal_file"});
    space_at_ = now.monotonic + kLookForSpace;
  } else if (space_at_ <= now.monotonic) {
    space_at_ = io::kNever;
    journal_->look_for_space();
    journal_->pump(out.disk);
  }
  if (manifest_at_ > now.monotonic) return;
  manifest_at_ = now.monotonic + options_.manifest_interval;
  if (REEL_BUGGIFY(options_.rare, "node.saves_positions_early",
                   static_cast<std::uint64_t>(now.monotonic.ns))) {
    manifest_at_ = now.monotonic + options_.manifest_interval / 8;
  }
  for (const auto& group : groups_) {
    const GroupId id = group->id();
    const journal::GroupManifest& known = manifest_->groups().at(id);
    // Only what is durable here may be called committed here: recovery takes damage below this for rot.
    Index commit =
        std::min({group->core().commit(), group->core().durable_index(), group->state().applied()});
    // A snapshot may have brought the state past a body that never became whole.
    const auto& faults = group->core().faults();
    const auto torn = std::ranges::find_if(faults, &raft::Fault::undecided);
    if (torn != faults.end()) commit = std::min(commit, Index(torn->index.value - 1));
    if (commit <= known.commit) continue;
    journal::GroupManifest next = known;
    next.raise_commit({group->core().term_at(commit), commit});
    manifest_->update(next);
  }
  manifest_->pump(out.disk);
  end_amnesia(out);
}

// This node's directory was made anew. When it counts again in every partition that there was until then, those that come are
// new.
void Node::end_amnesia(Effects& out) {
  if (!hard_states_->distrusts_new_groups() || groups_.size() != creating_) return;
  const Group& cluster = *groups_.front();
  // Only a commit of its present term is sure to come after all that the lost disk knew: a restart lowers the commit index.
  if (!cluster.core().has_committed_in_term()) return;
  if (cluster.state().applied() < cluster.core().commit()) return;
  const bool all = std::ranges::all_of(groups_, [](const auto& group) {
    const raft::Core& core = group->core();
    return core.condition() != raft::Condition::forgetful && core.hard_state_durable();
  });
  if (!all) return;
  if (out.wants_notes) out.notes.push_back(NoteMark{"node.readmitted"});
  hard_states_->trust_new_groups();
  hard_states_->pump(out.disk);
}

void Node::check_failures(Effects& out) {
  for (std::size_t i = 0; i < groups_.size(); ++i) {
    if (due_[i] == kAwake && groups_[i]->failure()) return halt(*groups_[i]->failure(), out);
  }
  if (journal_->failed()) return halt(journal_->failure(), out, DiskCondition::failed);
  if (hard_states_->full() || manifest_->full()) {
    halt({StopCode::other,
          "there are more partitions than this node's tables have room for: make its directory anew with "
          "more"},
         out);
  } else if (hard_states_->failed() || manifest_->failed()) {
    const journal::PageTable& table = hard_states_->failed() ? hard_states_->table() : manifest_->table();
    halt({StopCode::other, table.failure()}, out, DiskCondition::failed);
  }
}

void Node::halt(const journal::RecoveryError& error, Effects& out) {
  const bool device = error.code == journal::RecoveryError::Code::io;
  halt(journal::stop_of(error), out, device ? DiskCondition::failed : DiskCondition::stopped);
}

void Node::halt(Stop stop, Effects& out, DiskCondition condition) {
  halted_ = true;
  halted_by_ = condition;
  halt_reason_ = stop.why;
  // Nothing that this step wanted to say leaves any more: what it would promise may not be durable.
  out.sends.clear();
  out.replies.clear();
  out.disk.requests().clear();
  out.halt = std::move(stop);
}

// One batch per peer and step.
void Node::merge_sends(Effects& out) const {
  std::vector<Send>& sends = out.sends;
  std::size_t kept = 0;
  for (std::size_t i = 0; i < sends.size(); ++i) {
    std::size_t into = 0;
    while (into < kept && sends[into].to != sends[i].to) ++into;
    if (into == kept) {
      if (kept != i) sends[kept] = std::move(sends[i]);
      ++kept;
    } else {
      auto& messages = sends[into].batch.messages;
      std::move(sends[i].batch.messages.begin(), sends[i].batch.messages.end(), std::back_inserter(messages));
    }
  }
  sends.resize(kept);
}

bool Node::ready() const { return serving_ && !halted_; }

// For which there is not even a damaged file: between its segments, behind them, or before them.
bool Node::lacks_history(const Group& group) const {
  const Group& cluster = *groups_.front();
  const TxnId wanted = std::max(group.low_water(&cluster.coordinator()->state()), group.state().base().next);
  // Of segments that were dropped together a crash may leave any.
  if (archive_->has_hole(group.id(), wanted + 1)) return true;
  const TxnId end = archive_->reach(group.id()).next_id;
  if (std::max(wanted, end) < group.state().first_id()) return true;
  // After a start, the mark by which segments went may have yet to be applied again.
  const raft::Core& core = cluster.core();
  const bool knows_marks = core.leader() != NodeId() && core.term_at(core.commit()) == core.term() &&
                           cluster.state().applied() == core.commit();
  return knows_marks && first_kept(group) > wanted;
}

std::uint64_t Node::damaged_places() const {
  std::uint64_t places = archive_ ? archive_->totals().damaged : 0;
  for (const auto& group : groups_) {
    places += group->core().faults().size();
    if (archive_ && !archive_->is_damaged(group->id()) && lacks_history(*group)) ++places;
  }
  return places;
}

bool Node::is_healed(const Findings::Cause& cause) const {
  if (const auto* file = std::get_if<Findings::JournalFile>(&cause))
    return journal_->first_file() > file->sequence;
  if (const auto* body = std::get_if<Findings::Body>(&cause)) {
    const Group* owner = group(body->group);
    const bool damaged = owner != nullptr && owner->core().fault_at(body->index) != nullptr;
    return !damaged || journal_->find(body->group, body->index) != body->at;
  }
  if (const auto* file = std::get_if<segments::FileName>(&cause)) {
    return std::ranges::none_of(archive_->damages(file->group),
                                [file](const segments::Damage& damage) { return damage.file == *file; });
  }
  return std::holds_alternative<Findings::Mended>(cause);
}

DiskReport Node::disk_report() const {
  if (halted_) return {halted_by_, halt_reason_};
  if (journal_ && journal_->waits_for_space()) {
    return {DiskCondition::full, "full: free some of it, or drop history by `reel admin retention`"};
  }
  if (patience_.waited() >= kDiskHangs) {
    return {DiskCondition::hangs,
            "hangs: nothing became durable for " + std::to_string(patience_.waited().ns / 1'000'000) + " ms"};
  }
  if (patience_.is_silent()) {
    return {DiskCondition::hangs, "hangs: no request was answered for " +
                                      std::to_string(patience_.silence().ns / 1'000'000) + " ms"};
  }
  const auto forgetful = std::ranges::count_if(
      groups_, [](const auto& group) { return group->core().condition() == raft::Condition::forgetful; });
  if (forgetful > 0) {
    return {DiskCondition::anew,
            "made anew: in " + std::to_string(forgetful) +
                " partitions this node counts again when every other node has answered it"};
  }
  const auto lost =
      std::ranges::find_if(groups_, [](const auto& group) { return group->lost().has_value(); });
  if (lost != groups_.end()) return {DiskCondition::damaged, describe_loss((*lost)->id(), *(*lost)->lost())};
  if (const std::size_t files = archive_ ? archive_->unopened() : 0; files > 0) {
    return {DiskCondition::damaged,
            std::to_string(files) +
                " files cannot be opened: see to their owner and the device; they are tried again"};
  }
  if (const std::uint64_t places = damaged_places(); places > 0) {
    return {DiskCondition::damaged,
            std::to_string(places) + " damaged places, mended as soon as another node brings them"};
  }
  if (journal_ && journal_->lets_go()) {
    return {DiskCondition::damaged,
            "a journal file is damaged, and what it holds is moved: keep the node running until then"};
  }
  return {DiskCondition::ok, "ok"};
}

StatusResult Node::status() const {
  StatusResult status;
  status.node = stamp_.node;
  status.cluster = stamp_.cluster.value;
  status.incarnation = stamp_.incarnation;
  status.version = options_.version;
  status.ready = ready();
  status.damaged = damaged_places();
  DiskReport disk = disk_report();
  status.disk = std::move(disk.text);
  status.health = {disk.condition, patience_.waits(), options_.last_stop, clock_ahead_};
  status.verified_bytes = scrubber_.bytes();
  status.verified_rounds = scrubber_.rounds();
  if (journal_) {
    status.journal_bytes = journal_->bytes();
    status.journal_files = journal_->files();
    status.syncs = journal_->syncs();
    status.durable = journal_->durable();
  }
  for (const Findings::Found& found : findings_.newest_first()) {
    status.findings.push_back(found.finding);
    status.findings.back().healed = is_healed(found.cause);
  }
  if (!groups_.empty()) status.forced_at_s = cluster_state().forced_at_s();
  for (const auto& group : groups_) {
    GroupStatus& one = status.groups.emplace_back(group->status());
    one.first_kept = first_kept(*group);
    one.history_bytes = archive_->segment_bytes(one.group);
    one.kept_for = groups_.front()->coordinator()->need_of(one.group);
  }
  return status;
}

}  // namespace reel::node
