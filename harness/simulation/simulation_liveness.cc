// The second phase of a run: a core heals, and must answer every request and agree within a bound. What it
// cannot do for want of those who stay broken is told apart from being stuck.
#include <algorithm>

#include "harness/simulation/simulation.h"
#include "harness/simulation/workloads/bank_operation.h"

namespace reel::harness {
namespace {

// How long the healed core may take to answer everything and to agree, for each unit of `scale`: that multiplies what clients have
// left to ask, and how long they think.
constexpr io::Duration kSettleMax = io::seconds(120);
// Of that, readers of everything may begin again at 0 for so long. As other clients, they give themselves no more work than fits the bound.
constexpr io::Duration kRereadsFor = io::seconds(10);
// Where nobody promises that it can: what it does wrong, it does soon.
constexpr io::Duration kSettleUnbounded = io::seconds(10);
// What has not settled beside a chronic fault by then is slow, or stands still.
constexpr io::Duration kChronicFor = io::seconds(40);
// Until then a core may seem to have a leader that is gone.
constexpr io::Duration kLeaderIsMissed = io::seconds(2);

// What was dropped is not lacking.
bool lacks_in_history(const segments::Archive& archive, GroupId group, Index entry) {
  if (archive.reach(group).entry.index < entry) return true;
  return std::ranges::any_of(archive.damages(group), [entry](const segments::Damage& damage) {
    return damage.file.kind == segments::FileKind::segment && damage.first != Index() &&
           damage.first <= entry && entry <= damage.last;
  });
}

// nullptr: it is down, or has no segment of the group.
const segments::Archive* history_of(const node::Driver* replica, GroupId group) {
  const segments::Archive* archive = replica == nullptr ? nullptr : replica->node().archive();
  return archive == nullptr || archive->segment(group, 0) == nullptr ? nullptr : archive;
}

}  // namespace

// As World::run_while, for so long after healing.
template <class Predicate>
bool Simulation::advance_while(const Predicate& keep_going, io::Duration span) {
  settles_until_ = world().time() + span;
  const io::Instant limit = std::min(settles_until_, stop_at_.value_or(settles_until_));
  if (!between_events_) return world().run_while(keep_going, limit);
  stopped_ = !between_events_();
  while (!over() && world().next_time() <= limit) {
    if (!keep_going()) return true;
    world().step();
    stopped_ = !between_events_();
  }
  if (stopped_) return false;
  world().run_until(limit);
  return !world().failed() && !keep_going();
}

void Simulation::wait(io::Duration span) {
  advance_while([] { return true; }, span);
}

// The operator has created and filled its partitions.
bool Simulation::operator_done() const {
  if (!operator_memory_ || !operator_takes_part_) return true;
  if (std::max(operator_memory_->partitions, partitions_) < total_) return false;
  for (std::uint32_t group = partitions_ + 1; group <= total_; ++group) {
    const auto stream = operator_memory_->streams.find(GroupId(group));
    if (stream == operator_memory_->streams.end()) return false;
    if (stream->second.answered < capped(shape_.group_transactions)) return false;
  }
  return true;
}

// visit(who, the next transaction that it will see of who.group), of the clients that have to see all of them.
template <class Visit>
void Simulation::for_each_following_client(const Visit& visit) const {
  for (std::size_t i = 0; i < reader_memories_.size(); ++i) {
    const ReaderMemory& reader = *reader_memories_[i];
    if (reader.takes_part) visit(Party{"a reader", i, reader.group}, reader.position);
  }
  const auto each_of = [&](const char* name, const auto& memories, GroupId group) {
    for (std::size_t i = 0; i < memories.size(); ++i) {
      if (memories[i]->lives > 0) visit(Party{name, i, group}, memories[i]->position);
    }
  };
  each_of("a teller", bank_memories_, kBankGroup);
  each_of("a list client", list_memories_, kListGroup);
  for (const std::size_t readers : working_readers_) {
    for (GroupId group(1); group.value <= total_; ++group)
      visit(Party{"the reader group", readers, group}, oracles().reader_group(readers).done_with(group));
  }
  for (std::size_t i = 0; i < view_memories_.size(); ++i) {
    if (view_memories_[i]->closed) continue;
    for (const auto& [group, next] : view_memories_[i]->applied) visit(Party{"a view", i, group}, next);
  }
}

bool Simulation::clients_done() const {
  const auto is_done = [](const Asker& asker) { return asker.progress().is_done(); };
  return std::ranges::all_of(askers_, is_done) && operator_done();
}

std::uint64_t Simulation::answered_to_operator() const {
  std::uint64_t sum = 0;
  if (!operator_memory_) return sum;
  for (const auto& [group, stream] : operator_memory_->streams) sum += stream.answered;
  return sum;
}

std::uint64_t Simulation::requests_ended() const {
  std::uint64_t sum = answered_to_operator();
  for (const Asker& asker : askers_) sum += asker.progress().ended;
  return sum;
}

bool Simulation::is_settled() const { return clients_done() && !first_laggard(); }

// True if all is answered and agreed on by then.
bool Simulation::settle_within(io::Duration span) {
  const auto waiting = [this] { return !is_settled(); };
  const io::Instant end = world().time() + span;
  while (true) {
    const std::uint64_t before = requests_ended();
    if (advance_while(waiting, std::min(patience_.value_or(span), end - world().time()))) return true;
    if (over() || settles_until_ == end || requests_ended() == before) return false;
  }
}

// nullptr: the replica has applied all that is committed, and whatever can heal has healed.
const char* Simulation::lack_of(NodeId node, const node::Group* group) const {
  if (group == nullptr) return "a node lacks a partition";
  if (group->state().applied() < oracles().committed(group->id())) return "a replica is behind";
  for (const raft::Fault& fault : group->core().faults()) {
    if (is_whole_in_core(group->id(), group->core().at(fault.index)->id()))
      return "a damaged entry is not repaired";
  }
  if (history_may_heal(node, group->id())) return "a damaged segment is not mended";
  if (history_may_grow(node, group->id())) return "an end of history is not brought";
  return nullptr;
}

// Nothing, if everybody in the core has applied everything that is committed, and readers have seen it.
std::optional<Simulation::Laggard> Simulation::first_laggard() const {
  std::vector<TxnId> high_water(total_);
  const std::uint32_t there = operator_memory_ && !operator_takes_part_ ? partitions_ : total_;
  for (const NodeId id : core_) {
    const node::Driver* replica = driver(id);
    if (replica == nullptr || !replica->node().ready()) return Laggard{"a node does not serve", id, {}};
    for (std::uint32_t id_of_group = 1; id_of_group <= there; ++id_of_group) {
      const node::Group* group = replica->node().group(GroupId(id_of_group));
      if (const char* lack = partly_cut_.empty() ? lack_of(id, group) : nullptr)
        return Laggard{lack, id, GroupId(id_of_group)};
      if (group != nullptr)
        high_water[id_of_group - 1] = std::max(high_water[id_of_group - 1], group->state().next_id());
    }
  }
  std::optional<Laggard> behind;
  for_each_following_client([&](const Party& party, TxnId next) {
    if (!behind && next < high_water[party.group.value - 1] && !is_lost_in_core(party.group, next))
      behind = Laggard{" is behind", {}, party.group, party.name};
  });
  if (behind) return behind;
  // Where nothing more is written, a share that nobody reads is not behind.
  for (const auto& memory : member_memories_) {
    for (const MemberMemory::Part& part : memory->parts) {
      for (const client::ShareState& share : part.unsettled) {
        if (!is_lost_in_core(share.partition, share.next))
          return Laggard{"a member does not read all of its shares", {}, share.partition};
      }
    }
  }
  return std::nullopt;
}

// The segment with this transaction is damaged or missing on all who are left, though nobody could know when the last one that
// had it whole went for good: whoever reads there gets no further.
bool Simulation::is_lost_in_core(GroupId group, TxnId next) const {
  // What nothing has destroyed, and nobody has taken along, the nodes have dropped themselves.
  if (core_.size() == voters_.size() && !something_was_destroyed()) return false;
  return std::all_of(core_.begin(), core_.end(), [&](NodeId id) {
    const node::Node& node = driver(id)->node();
    const bool is_stranded =
        node.group(group) == nullptr || (node.group(group)->state().next_id() <= next &&
                                         node.group(group)->state().applied() < oracles().committed(group));
    if (!partly_cut_.empty() && is_stranded) return true;
    if (next >= node.group(group)->state().first_id() || node.archive()->is_busy(group)) return false;
    const std::vector<segments::Summary> files = node.archive()->files(group, segments::FileKind::segment);
    const auto file = std::find_if(files.begin(), files.end(), [next](const segments::Summary& one) {
      return one.begin.next_id <= next && next < one.end.next_id;
    });
    if (file == files.end()) return true;
    const std::vector<segments::Damage> damages = node.archive()->damages(group);
    return std::any_of(damages.begin(), damages.end(),
                       [&](const segments::Damage& damage) { return damage.file == file->name(); });
  });
}

// Of all that is kept; asked only of a core that agrees.
bool Simulation::core_lacks_history() const {
  if (first_laggard()) return false;
  const node::Node& node = foremost_in(kClusterGroup);
  for (GroupId group(1); node.group(group) != nullptr; ++group) {
    const TxnId end = foremost_in(group).group(group)->state().next_id();
    for (TxnId id = node.cluster_state().low_water(group); id < end; ++id) {
      if (is_lost_in_core(group, id)) return true;
    }
  }
  return false;
}

// Has it damage in its segments that somebody in the core could mend?
bool Simulation::history_may_heal(NodeId node, GroupId group) const {
  const std::vector<segments::Damage> damages = driver(node)->node().archive()->damages(group);
  const TxnId mark = driver(node)->node().cluster_state().low_water(group);
  for (const segments::Damage& damage : damages) {
    if (damage.file.kind != segments::FileKind::segment) continue;
    if (damage.first == Index()) {
      // Of a seal or the index. A file is made anew as a whole: this heals by itself, or together with the content that is damaged.
      const auto is_of_content = [&](const segments::Damage& other) {
        return other.file == damage.file && other.first != Index();
      };
      if (std::ranges::none_of(damages, is_of_content)) return true;
      continue;
    }
    const auto could_bring = [&](NodeId other) {
      const segments::Archive* there = history_of(driver(other), group);
      if (other == node || there == nullptr) return false;
      // What it has dropped, nobody needs.
      const segments::Position begin = there->segment(group, 0)->begin;
      const Index first =
          begin.next_id <= mark ? std::max(damage.first, begin.entry.index + 1) : damage.first;
      return first <= damage.last && there->holds(group, first, damage.last);
    };
    if (std::ranges::any_of(core_, could_bring)) return true;
  }
  return false;
}

// Does it lack transactions before its first segment, or between its last one and its log, that somebody in the core could bring?
bool Simulation::history_may_grow(NodeId node, GroupId group) const {
  const node::Node& here = driver(node)->node();
  const TxnId mark = here.cluster_state().low_water(group);
  const segments::Summary* oldest = here.archive()->segment(group, 0);
  const segments::Position begin = oldest == nullptr ? segments::Position{} : oldest->begin;
  const segments::Position end = here.archive()->reach(group);
  const Index base = here.group(group)->core().base().index;
  const bool lacks_end = end.entry.index < base && mark < here.group(group)->state().first_id();
  if (begin.next_id <= mark && !lacks_end) return false;
  return std::ranges::any_of(core_, [&](NodeId other) {
    const segments::Archive* there = history_of(driver(other), group);
    if (there == nullptr) return false;
    const Index first = there->segment(group, 0)->begin.entry.index + 1;
    const auto brings = [&](Index from, Index to) { return from <= to && there->holds(group, from, to); };
    return (begin.next_id > mark && brings(first, begin.entry.index)) ||
           (lacks_end && brings(std::max(first, end.entry.index + 1), base));
  });
}

void Simulation::heal_and_settle() {
  // In a calm run nothing breaks, not even for good.
  core_ = options_.setting == Setting::calm ? voters_ : ledger_.pick_core(world().decisions(), voters_);
  noticed_->storm_is_over();
  if (priorities_) priorities_->end();
  faults_->heal(healed());
  faults_->relapse(healed(), kib_per_second_min());
  partly_cut_ = faults_->partly_cut_from(core_);
  if (faults_->chronic() != nullptr) bear_chronic_fault();
  if (!over()) settle();
  end_partial_cuts();
}

// Of a link on which heartbeats leave room for something else.
std::uint32_t Simulation::kib_per_second_min() const {
  // A quarter of it is the heartbeat; over RPC more than half, with the call around it and what the stream acknowledges.
  const std::int64_t bytes_per_heartbeat = shape_.rpc ? 1024 : 512;
  const auto interval_of = [this](NodeId id) { return cluster_->options(id).group.heartbeat_interval.ns; };
  const std::int64_t shortest = interval_of(std::ranges::min(voters_, {}, interval_of));
  return static_cast<std::uint32_t>(io::seconds(bytes_per_heartbeat * total_).ns / shortest / 1024);
}

// Of a replica that is down, or lacks the partition: 0.
TxnId Simulation::next_id_at(NodeId node, GroupId id) const {
  const node::Group* group = driver(node) == nullptr ? nullptr : driver(node)->node().group(id);
  return group == nullptr ? TxnId() : group->state().next_id();
}

void Simulation::sealed_a_segment(const node::Node& node) {
  if (!faults_->healed()) return;
  for (GroupId group(1); group.value <= total_; ++group) {
    TxnId& furthest = sealed_to_[{node.stamp().node, group}];
    furthest = std::max(furthest, node.archive()->reach(group).next_id);
  }
}

// One that catches up applies nothing until all history has come, which over a slow link takes minutes. So a segment counts too; but
// not for a second time.
TxnId Simulation::progress_at(NodeId node, GroupId group) const {
  const auto sealed = sealed_to_.find({node, group});
  return std::max(next_id_at(node, group), sealed == sealed_to_.end() ? TxnId() : sealed->second);
}

// Changes whenever a client or a replica of the core gets further. Elections do not change it.
std::uint64_t Simulation::work_done() const {
  std::uint64_t sum = requests_ended();
  for_each_following_client([&sum](const Party&, TxnId next) { sum += next.value; });
  for (GroupId group(1); group.value <= total_; ++group) {
    for (const NodeId node : core_) sum += progress_at(node, group).value;
  }
  return sum;
}

// Who has something left to do, and how far each has come.
std::map<Simulation::Party, std::uint64_t> Simulation::unfinished() const {
  std::map<Party, std::uint64_t> parties;
  for (const Asker& asker : askers_) {
    const Asker::Progress progress = asker.progress();
    if (!progress.is_done()) parties[{asker.name, asker.client.value}] = progress.ended;
  }
  if (!operator_done()) parties[{"the operator"}] = answered_to_operator();
  const auto is_behind = [this](GroupId group, TxnId next) {
    return std::ranges::any_of(core_, [&](NodeId node) { return next < next_id_at(node, group); });
  };
  for_each_following_client([&](const Party& party, TxnId next) {
    if (is_behind(party.group, next)) parties[party] = next.value;
  });
  for (GroupId group(1); group.value <= total_; ++group) {
    for (const NodeId node : core_) {
      if (is_behind(group, next_id_at(node, group)))
        parties[{"a replica", node.value, group}] = progress_at(node, group).value;
    }
  }
  return parties;
}

// True as soon as everybody who has something left to do now has got further, or all has settled. Some may have to wait for others, and
// for as long as those have work; so it is false only when nobody has got further for `span`.
bool Simulation::everybody_moves(io::Duration span) {
  std::map<Party, std::uint64_t> unmoved = unfinished();
  do {
    const auto stands_still = [this, before = work_done()] { return work_done() == before && !is_settled(); };
    if (!advance_while(stands_still, span)) return false;
    std::erase_if(unmoved, [now = unfinished()](const auto& was) {
      const auto is = now.find(was.first);
      return is == now.end() || is->second != was.second;
    });
  } while (!unmoved.empty() && !is_settled());
  return true;
}

// Meanwhile the core may be as slow as it likes, but nobody must stand still. Then the fault ends, and the usual bounds hold.
void Simulation::bear_chronic_fault() {
  const sim::FaultProgram fault = *faults_->chronic();
  const bool bounded = options_.mode == Mode::bounded;
  const bool done = settle_within(bounded ? kChronicFor : kSettleUnbounded);
  if (!done && !over() && bounded) {
    const bool has_moved = everybody_moves(patience_.value_or(kSettleMax * options_.scale));
    if (!has_moved && !over() && !needs_the_silent())
      world().fail("liveness", "liveness",
                   "while " + std::string(name_of(fault.kind)) + " goes on, " + who_waits());
  }
  if (over()) return;
  if (done) noticed_->marked("harness.served_despite_a_chronic_fault", world().time());
  faults_->widen(healed());
  partly_cut_ = faults_->partly_cut_from(core_);
  const io::Duration queued = fault.kind == sim::FaultKind::net_bandwidth ? fault.length : io::Duration{};
  wait(kLeaderIsMissed + queued);
}

// A leader keeps its office while a majority hears it, so a replica that does not may stay behind for ever; clients must be served
// all the same. Only when such a node is gone altogether must the core agree. Whoever an operator brings back meanwhile may be cut
// from another one, which then has to go, too.
void Simulation::end_partial_cuts() {
  while (!partly_cut_.empty() && !over()) {
    if (settled_ && options_.mode == Mode::bounded) send_canaries();
    if (over()) return;
    if (settled_ && !partly_cut_.empty())
      noticed_->marked("harness.served_despite_a_partial_cut", world().time());
    for (const NodeId node : std::exchange(partly_cut_, {})) faults_->isolate(node);
    settled_ = false;
    wait(kLeaderIsMissed);
    if (!over()) settle();
  }
}

// The core and the clients; not those who take no part, for healing starts who is down.
std::vector<NodeId> Simulation::healed() const {
  std::vector<NodeId> machines = core_;
  for (const NodeId client : clients_) {
    if (takes_part(client)) machines.push_back(client);
  }
  return machines;
}

bool Simulation::needs_the_silent() const {
  // A log client insists on its read: it gets no further while only the silent have that history whole.
  const auto reads_what_is_lost = [this](const auto& memory) {
    return memory->operations.any_open() && !first_laggard() &&
           is_lost_in_core(LogClientPlan().group, memory->position);
  };
  return waits_for_the_silent() || (backup_memory_ && core_lacks_history()) ||
         std::ranges::any_of(log_memories_, reads_what_is_lost);
}

void Simulation::settle() {
  const bool bounded = options_.mode == Mode::bounded;
  const io::Instant end = world().time() + kSettleMax * options_.scale;
  bool done = settle_within(bounded ? kRereadsFor : kSettleUnbounded);
  if (!done && !over() && bounded) {
    for (const auto& reader : reader_memories_) reader->winds_down = true;
    done = settle_within(end - world().time());
  }
  if (!done && !over() && bounded && needs_the_silent()) {
    noticed_->marked("harness.a_group_waits_for_the_silent", world().time());
    widen_core();
    done = settle_within(kSettleMax * options_.scale);
  }
  settled_ = done;
  if (done || over() || is_left_to_an_operator()) return;
  if (bounded) world().fail("liveness", "liveness", who_waits());
}

// Crashes alone leave nothing that all voters together could not decide.
bool Simulation::is_left_to_an_operator() {
  if (!something_was_destroyed() || !waits_for_the_silent()) return false;
  noticed_->marked("harness.a_group_waits_for_an_operator", world().time());
  return true;
}

bool Simulation::something_was_destroyed() const {
  return std::ranges::any_of(ledger_.bookings(), [](const sim::Booking& booking) {
    return booking.loss == sim::LossClass::damage || booking.loss == sim::LossClass::content ||
           booking.loss == sim::LossClass::much_content || booking.loss == sim::LossClass::amnesia;
  });
}

// Whether a group of the core has an entry that nobody in the core can read, and too few of it know that it was never
// acknowledged: it has to wait for who is out of the core (recovery.md, correction 2).
bool Simulation::waits_for_the_silent() const {
  for (const NodeId id : core_) {
    const node::Driver* replica = driver(id);
    if (replica == nullptr) continue;
    for (std::uint32_t number = 1; number <= total_; ++number) {
      const node::Group* group = replica->node().group(GroupId(number));
      if (group == nullptr) continue;
      for (const raft::Fault& fault : group->core().faults()) {
        const EntryId entry = group->core().at(fault.index)->id();
        if (!is_whole_in_core(group->id(), entry) && !is_ruled_out_by_core(group->id(), entry)) return true;
      }
    }
  }
  return false;
}

bool Simulation::is_whole_in_core(GroupId group, EntryId entry) const {
  return std::any_of(core_.begin(), core_.end(), [&](NodeId id) {
    const node::Driver* replica = driver(id);
    const node::Group* there = replica == nullptr ? nullptr : replica->node().group(group);
    if (there == nullptr) return false;
    // Who has the state is as good as who has the entry, but not for a node that will not give up its log.
    if (entry.index <= there->core().base().index) {
      return !lacks_in_history(*replica->node().archive(), group, entry.index) ||
             !noticed_->marks().contains("group.waits_with_its_log");
    }
    const auto held = there->core().at(entry.index);
    return held && held->id() == entry && there->core().fault_at(entry.index) == nullptr;
  });
}

// So many who have forgotten nothing lack it that no majority can have held it.
bool Simulation::is_ruled_out_by_core(GroupId group, EntryId entry) const {
  const auto lacking = std::ranges::count_if(core_, [&](NodeId id) {
    const node::Driver* replica = driver(id);
    const node::Group* there = replica == nullptr ? nullptr : replica->node().group(group);
    if (there == nullptr || there->core().condition() == raft::Condition::forgetful) return false;
    if (entry.index <= there->core().base().index) return false;
    const auto held = there->core().at(entry.index);
    return !held || held->id() != entry;
  });
  return 2 * lacking >= std::ssize(voters_);
}

// An operator brings back everybody who is not lost.
void Simulation::widen_core() {
  for (const NodeId voter : voters_) {
    if (ledger_.lost(voter) || std::find(core_.begin(), core_.end(), voter) != core_.end()) continue;
    core_.push_back(voter);
  }
  std::sort(core_.begin(), core_.end());
  faults_->widen(healed());
  partly_cut_ = faults_->partly_cut_from(core_);
}

// For whoever has to find out why nothing moves: who waits, and where every node of the core is. What stands before the first
// semicolon is the signature (trial.h): a campaign keeps one seed of each, and the shrinker does not slip from one to another.
std::string Simulation::who_waits() const {
  const std::optional<Laggard> laggard = clients_done() ? first_laggard() : std::nullopt;
  if (!laggard)
    return "the healed core did not answer every request within the bound" + unanswered_clients() +
           core_state({});
  std::string text =
      "the healed core did not agree within the bound: " + std::string(laggard->who) + laggard->what;
  if (laggard->node == NodeId()) {
    text += reader_positions(laggard->group);
  } else {
    text += "; it is node " + std::to_string(laggard->node.value);
  }
  return text + core_state(laggard->group);
}

std::string Simulation::unanswered_clients() const {
  std::string text;
  for (const Asker& asker : askers_) {
    const Asker::Progress progress = asker.progress();
    if (progress.is_done()) continue;
    text += "; client " + std::to_string(asker.client.value) + ", " + std::string(asker.name) +
            ", has ended " + std::to_string(progress.ended) + " of " + std::to_string(progress.all) +
            " operations";
  }
  if (!operator_done()) {
    text += "; the operator knows of " + std::to_string(operator_memory_->partitions) + " of " +
            std::to_string(total_) + " partitions";
  }
  return text;
}

// Of the core, which is up: a node that has applied the most of it.
const node::Node& Simulation::foremost_in(GroupId group) const {
  const auto applied = [&](NodeId id) {
    const node::Group* replica = driver(id)->node().group(group);
    return replica == nullptr ? std::nullopt : std::optional(replica->state().applied());
  };
  return driver(std::ranges::max(core_, {}, applied))->node();
}

// Requires that the core serves the group.
std::string Simulation::reader_positions(GroupId group) const {
  const TxnId end = foremost_in(group).group(group)->state().next_id();
  std::string text =
      "; group " + std::to_string(group.value) + " has " + std::to_string(end.value) + " transactions";
  for (const std::size_t readers : working_readers_) {
    text += std::string(", the reader group '") + kReaderGroups[readers] + "' is done with " +
            std::to_string(oracles().reader_group(readers).done_with(group).value);
  }
  for (const auto& reader : reader_memories_) {
    if (reader->takes_part && reader->group == group)
      text += ", a reader is at " + std::to_string(reader->position.value);
  }
  for (const auto& memory : view_memories_) {
    const auto view = memory->applied.find(group);
    if (!memory->closed && view != memory->applied.end())
      text += ", a view is at " + std::to_string(view->second.value);
  }
  return text;
}

// Of one group; of all, if none is named.
std::string Simulation::core_state(GroupId only) const {
  std::string text;
  for (const NodeId id : core_) {
    const node::Driver* replica = driver(id);
    text += "; node " + std::to_string(id.value);
    if (replica == nullptr || !replica->node().ready()) {
      text += replica == nullptr ? " is down" : " is not ready";
      continue;
    }
    for (const GroupStatus& group : replica->node().status().groups) {
      if (only != GroupId() && group.group != only) continue;
      text += " [group " + std::to_string(group.group.value) + " " + name_of(group.role) + " term " +
              std::to_string(group.term.value) + " leader " + std::to_string(group.leader.value) +
              " commit " + std::to_string(group.commit.value) + " applied " +
              std::to_string(group.applied.value) + " last " + std::to_string(group.last.value) + "]";
    }
  }
  return text;
}

}  // namespace reel::harness
