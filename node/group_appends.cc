// Appends: from the queue into the log, and their answers (group.h).
#include <algorithm>
#include <cstring>

#include "io/ports/assert.h"
#include "node/group.h"

namespace reel::node {
namespace {

// An entry counts its sections in 16 bits; one call alone may add as many as it has transactions.
constexpr std::size_t kSectionsEnough = UINT16_MAX / 2;
static_assert(kSectionsEnough + kAppendCallCountMax <= UINT16_MAX);

// A wall clock so far behind the log's last commit time is wrong, or the one that stamped that entry was.
constexpr io::Duration kWallBehind = io::milliseconds(5);

// That wait to be proposed: enough for an entry beside one that is on its way.
constexpr std::uint64_t kPipelinedBytesMin = 64u << 10;

// A quorum in the same data centre has an entry so long after this disk has it, on a machine that is busy.
constexpr io::Duration kQuorumSoon = io::milliseconds(3);

// What stands in the queue, which may be small itself.
bool is_little(const Admission& queued) {
  return queued.bytes() < std::min(kPipelinedBytesMin, queued.limit() / 4);
}

}  // namespace

bool Group::leads() const {
  // Only when everything inherited is applied does this node know every id, time and session that it must respect.
  return core_.role() == Role::leader && core_.has_committed_in_term();
}

// Whoever has nothing on its way to the disk gets one entry through, whatever other partitions have there: so their load does not
// keep it waiting, and a leader whose disk hangs finds out, and others lead.
bool Group::has_room_for_entry(const Context& context) const {
  if (!leads() || core_.transfer_target() != NodeId() || state_.applied() < core_.commit()) return false;
  const bool has_room = context.journal.has_room() || !is_writing();
  return has_room && core_.last_index() - core_.commit() < options_.entries_in_flight_max;
}

// Nor while a base is on its way: what its sessions and locks amount to is known when it is applied.
bool Group::may_propose(const Context& context) const {
  return has_room_for_entry(context) && !is_worth_waiting() && base_ <= state_.applied();
}

// Little more would make an entry of its own, which costs as much as a large one: it goes with what else comes until what is
// under way is committed. Not for a quorum that is far away: a little longer than for the disk, and no more; nor when the
// queue fills up, small as it may be.
bool Group::is_worth_waiting() const {
  if (core_.last_index() <= core_.commit()) return is_gathering();
  if (!is_writing() && quorum_until_ == io::kNever) return false;
  const std::uint64_t last = core_.last_index().value;
  if (REEL_BUGGIFY(options_.rare, "group.proposes_at_once", last)) return false;
  if (REEL_BUGGIFY(options_.rare, "group.waits_for_the_disk", last)) return true;
  return is_little(admission_);
}

// Whoever was answered may ask again at once (gathering.h).
bool Group::is_gathering() const { return gathering_.waits(queue_.size()) && is_little(admission_); }

// At the first moment in which this leader may propose: everything inherited is applied, nothing is in flight.
void Group::take_over(const Context& context) {
  REEL_ASSERT(core_.last_index() == state_.applied());
  next_id_ = state_.next_id();
  last_time_ = state_.last_time();
  if (coordinator_) coordinator_->lead(context.now);
}

void Group::on_append(io::CallId call, const AppendCall& append, Context& context) {
  if (core_.role() != Role::leader) return refuse(call, ErrorCode::not_leader, context);
  const auto too_large = [&](std::uint64_t limit) {
    note(NoteMark{"group.refused_call"}, context);
    refuse(call, ErrorCode::too_large, context, limit);
  };
  const auto malformed = [&] {
    note(NoteMark{"group.refused_call"}, context);
    refuse(call, ErrorCode::malformed, context);
  };
  if (append.block.size() > options_.call_bytes_max) return too_large(options_.call_bytes_max);
  if (append.count > options_.call_transactions_max) return too_large(options_.call_transactions_max);
  if (append.count == 0 || append.first.value == 0 ||
      append.first.value > kSequenceMax - (append.count - 1)) {
    return malformed();
  }
  const auto survey = log::survey(append.block.span(), append.count);
  if (!survey) return malformed();
  if (survey->data_max > options_.transaction_bytes_max) return too_large(options_.transaction_bytes_max);
  enqueue({call, append, *survey}, context);
}

void Group::on_resolve(io::CallId call, const ResolveCall& resolve, Context& context) {
  if (core_.role() != Role::leader) return refuse(call, ErrorCode::not_leader, context);
  if (resolve.sequence.value == 0 || resolve.sequence.value > kSequenceMax) {
    return refuse(call, ErrorCode::malformed, context);
  }
  AppendCall as;
  as.group = resolve.group;
  as.session = resolve.session;
  as.opened = resolve.opened;
  as.first = resolve.sequence;
  as.count = 1;
  enqueue({call, as, {}, true, resolve.burn}, context);
}

void Group::enqueue(QueuedCall queued, Context& context) {
  const AppendCall& append = queued.append;
  const auto at = static_cast<std::uint64_t>(context.now.monotonic.ns);
  if (REEL_BUGGIFY(options_.rare, "group.redirects", append.first.value, at)) {
    return refuse(queued.call, ErrorCode::not_leader, context);
  }
  if (REEL_BUGGIFY(options_.rare, "group.overloaded_early", append.first.value, at)) {
    return refuse_overloaded(queued.call, options_.admission.retry_min, context);
  }
  if (refuses_for_space(context)) return refuse_for_space(queued.call, context);
  if (const auto retry_after =
          admission_.refuses(append.session, append.block.size(), context.now.monotonic)) {
    if (admission_.flooded()) note(NoteMark{"group.flooded_by_a_session"}, context);
    if (admission_.short_of_memory()) note(NoteMark{"group.no_memory_for_an_append"}, context);
    return refuse_overloaded(queued.call, *retry_after, context);
  }
  gathering_.on_call(append.session, context.now.monotonic);
  queue_.push_back(std::move(queued));
}

// What can be said of a call as a whole, before its sequences are looked at; true if it was refused.
bool Group::refuses(const QueuedCall& queued, Context& context) const {
  const AppendCall& append = queued.append;
  const log::Session* session = state_.sessions().find(append.session);
  // One that was dropped while its last requests were on their way is not known any more, though they still are.
  const bool known = session != nullptr || overlay_.opens(append.session);
  if (!known && append.opened < state_.sessions().floor()) {
    note(NoteMark{"group.session_expired"}, context);
    refuse(queued.call, ErrorCode::expired, context, state_.session_index().value);
    return true;
  }
  if (session != nullptr && append.first <= session->floor()) {
    refuse(queued.call, ErrorCode::expired, context, state_.session_index().value);
    return true;
  }
  const Sequence last =
      std::max(session == nullptr ? Sequence() : session->last(), overlay_.last(append.session));
  if (!queued.resolve && append.ordered && append.first > last + 1) {
    note(NoteMark{"group.out_of_order"}, context);
    refuse(queued.call, ErrorCode::out_of_order, context, last.value + 1);
    return true;
  }
  if (append.ordered && queued.survey.checked > 0) {  // a stream cannot go on behind a refusal
    refuse(queued.call, ErrorCode::malformed, context);
    return true;
  }
  // Whoever leads has applied all that any node may show; so another one leads, and this one does not know it yet.
  if (queued.survey.based_on && *queued.survey.based_on >= state_.next_id()) {
    note(NoteMark{"group.based_on_the_future"}, context);
    refuse(queued.call, ErrorCode::unavailable, context);
    return true;
  }
  return false;
}

// Decides every sequence of one call: decided or in flight (joined), or new (a section of the next entry, or refused by
// the lock rule).
void Group::admit(const QueuedCall& queued, Proposal& proposal, Context& context) {
  if (refuses(queued, context)) return;
  const AppendCall& append = queued.append;
  const log::Session* session = state_.sessions().find(append.session);
  Waiter waiter{queued.call, append.session, append.first, append.count, queued.resolve, {}};
  Index wait_for;
  std::size_t offset = 0;
  for (std::uint32_t done = 0; done < append.count;) {
    const Sequence at = append.first + done;
    const std::uint32_t left = append.count - done;
    std::uint32_t count = 0;
    bool fresh = false;
    if (const auto outcome = session == nullptr ? std::nullopt : session->outcome(at)) {
      note(NoteMark{outcome->burned ? "group.burned" : "group.duplicate_committed"}, context);
      count = std::min(left, outcome->count);
    } else if (const auto pending = overlay_.pending(append.session, at)) {
      note(NoteMark{"group.duplicate_in_flight"}, context);
      count = std::min(left, pending->count);
      wait_for = std::max(wait_for, pending->index);
    } else if (queued.resolve && !queued.burn) {
      return reply(queued.call, ResolveResult{std::nullopt, true}, context);
    } else if (session != nullptr && !overlay_.has(append.session) &&
               state_.sessions().is_too_old(append.session, next_time(context))) {
      // Whatever else is in the entry may drop it, and with it what became of this.
      note(NoteMark{"group.session_expired"}, context);
      return refuse(queued.call, ErrorCode::expired, context, state_.session_index().value);
    } else {
      count = session == nullptr ? left : session->undecided(at, left);
      count = overlay_.unseen(append.session, at, count);
      fresh = true;
    }
    const std::size_t bytes = count == left ? append.block.size() - offset
                                            : log::prefix_bytes(append.block.span().subspan(offset), count);
    if (fresh) {
      Section section{&queued, done, count, offset, bytes};
      section.kind = queued.resolve ? log::SectionKind::burn : log::SectionKind::transactions;
      if (queued.survey.locks > 0) {
        judge(section, proposal, waiter, wait_for, context);
      } else {
        add(section, proposal);
        wait_for = proposal.index;
      }
    }
    offset += bytes;
    done += count;
  }
  waiters_.emplace(wait_for, std::move(waiter));
}

// The lock rule for every record of a section: neighbours that commit stay together. Each sees what the ones before it
// change, in this entry too.
void Group::judge(Section all, Proposal& proposal, Waiter& waiter, Index& wait_for, Context& context) {
  const AppendCall& append = all.from->append;
  Section accepted = all;
  accepted.count = 0;
  accepted.bytes = 0;
  const auto close = [&] {
    if (accepted.count == 0) return;
    add(accepted, proposal);
    wait_for = proposal.index;
  };
  std::size_t offset = all.offset;
  for (std::uint32_t i = 0; i < all.count; ++i) {
    const auto record = log::parse_record(append.block.span().subspan(offset));
    REEL_ASSERT(record.has_value());
    const TxnId id = proposal.next_id + accepted.count;
    const log::LockVerdict verdict = log::judge(*record, state_.locks(), lock_overlay_);
    offset += record->size;
    if (verdict.kind == log::LockVerdict::Kind::free) {
      for (std::uint32_t lock = 0; lock < record->lock_count(); ++lock) {
        if (!record->lock_is_changed(lock)) continue;
        lock_overlay_.change(record->lock(lock), {id, proposal.index});
        ++accepted.changes;
      }
      ++accepted.count;
      accepted.bytes += record->size;
      continue;
    }
    close();
    accepted = Section{all.from, all.skip + i + 1, 0, offset, 0};
    const bool conflict = verdict.kind == log::LockVerdict::Kind::conflict;
    const bool in_flight = verdict.released_by != Index();
    note(NoteMark{!conflict   ? "group.stale"
                  : in_flight ? "group.conflict_in_flight"
                              : "group.conflict"},
         context);
    waiter.refusals.push_back({append.first + all.skip + i,
                               conflict ? RefusalCode::conflict : RefusalCode::stale, verdict.lock,
                               verdict.id});
    wait_for = std::max(wait_for, verdict.released_by);
  }
  close();
}

void Group::add(const Section& section, Proposal& proposal) {
  const AppendCall& append = section.from->append;
  Section& added = proposal.sections.emplace_back(section);
  added.opens = state_.sessions().find(append.session) == nullptr && !overlay_.has(append.session);
  overlay_.add(append.session, {append.first + section.skip, section.count, proposal.index, added.opens});
  proposal.bytes += log::kSectionHeaderBytes + section.bytes;
  if (section.kind == log::SectionKind::transactions) proposal.next_id += section.count;
}

void Group::watch_disk(const Context& context) {
  gathering_.look(context.now.monotonic);
  if (is_writing()) {
    was_writing_ = true;
    quorum_until_ = io::kNever;
  } else if (std::exchange(was_writing_, false)) {
    quorum_until_ = context.now.monotonic + kQuorumSoon;
  } else if (quorum_until_ <= context.now.monotonic) {
    quorum_until_ = io::kNever;
  }
}

bool Group::propose(Context& context) {
  if (coordinator_) coordinator_->wake(context.now);  // also if what it wants has to wait
  const bool refused = !queue_.empty() && refuses_for_space(context);
  for (; refused && !queue_.empty(); queue_.pop_front()) {
    const QueuedCall& queued = queue_.front();
    admission_.release(queued.append.session, queued.append.block.size(), context.now.monotonic);
    refuse_for_space(queued.call, context);
  }
  if (!may_propose(context)) return refused;
  if (std::exchange(inherits_, false)) take_over(context);
  // By turns: there is seldom room for two entries at once, and commands may never pause.
  const auto last = coordinator_ ? core_.at(core_.last_index()) : std::nullopt;
  const bool appends_first = last && last->kind == EntryKind::cluster;
  bool any = coordinator_ && !appends_first && propose_commands(context);
  while (!queue_.empty() && may_propose(context) && waiters_.size() < options_.answers_waiting_max) {
    if (waits_for_space(context)) break;
    Proposal proposal{core_.last_index() + 1, next_id_, log::kEntryHeaderBytes, {}};
    while (!queue_.empty() && proposal.sections.size() < kSectionsEnough) {
      const std::size_t more = queue_.front().append.block.size() + log::kSectionHeaderBytes;
      const std::size_t bytes_max = REEL_BUGGIFY(options_.rare, "group.tiny_entry", proposal.index.value)
                                        ? 0
                                        : options_.entry_bytes_max;
      if (!taken_.empty() && proposal.bytes + more > bytes_max) break;
      taken_.push_back(std::move(queue_.front()));
      queue_.pop_front();
      const AppendCall& append = taken_.back().append;
      admission_.release(append.session, append.block.size(), context.now.monotonic);
      admit(taken_.back(), proposal, context);
    }
    if (!proposal.sections.empty()) build_entry(proposal, context);
    taken_.clear();
    any = true;
  }
  if (appends_first) any = propose_commands(context) || any;
  if (any) answer_waiters(context);  // repeated requests whose original is applied
  return any || refused;
}

bool Group::propose_commands(Context& context) {
  bool any = false;
  while (coordinator_->has_commands() && may_propose(context)) {
    any = true;
    const std::vector<std::byte> payload =
        coordinator_->take_entry(core_.last_index() + 1, core_.configuration());
    if (!payload.empty()) {
      propose_entry(EntryKind::cluster, journal::BodyBuilder::copy_of(payload), context);
    }
  }
  return any;
}

void Group::propose_entry(EntryKind kind, journal::Body body, Context& context) {
  proposing_ = std::move(body);
  proposed_.reset();
  entry_interval_ = context.now.monotonic - proposed_at_;
  proposed_at_ = context.now.monotonic;
  const Bytes payload = proposing_.payload();
  run(raft::Propose{kind, static_cast<std::uint32_t>(payload.size()), io::checksum(payload.span()), payload},
      context);
  proposing_ = {};
  REEL_ASSERT(proposed_.has_value() && proposed_->index.value != 0);
}

// Of the next entry.
std::uint64_t Group::next_time(const Context& context) const {
  return std::max(last_time_ + 1, static_cast<std::uint64_t>(std::max<std::int64_t>(context.now.wall.ns, 1)));
}

void Group::build_entry(const Proposal& proposal, Context& context) {
  journal::BodyBuilder builder(proposal.bytes);
  std::span<std::byte> room = builder.room();
  std::size_t at = log::kEntryHeaderBytes;
  for (const Section& section : proposal.sections) {
    const AppendCall& append = section.from->append;
    log::write_section_header(
        room.subspan(at).first<log::kSectionHeaderBytes>(),
        {append.session, append.first + section.skip, section.count,
         static_cast<std::uint32_t>(section.bytes), section.kind, section.opens, section.changes});
    at += log::kSectionHeaderBytes;
    if (section.bytes > 0) std::memcpy(room.data() + at, append.block.data() + section.offset, section.bytes);
    at += section.bytes;
  }
  REEL_ASSERT(at == proposal.bytes);
  const auto transactions = static_cast<std::uint32_t>(proposal.next_id - next_id_);
  if (context.now.wall.ns + kWallBehind.ns < static_cast<std::int64_t>(last_time_)) {
    note(NoteMark{"group.wall_clock_behind_the_log"}, context);
  }
  const std::uint64_t time = next_time(context);
  log::write_entry_header(
      room.first<log::kEntryHeaderBytes>(),
      {static_cast<std::uint16_t>(proposal.sections.size()), transactions, next_id_, time});
  next_id_ = proposal.next_id;
  last_time_ = time + std::max(transactions, 1u) - 1;
  propose_entry(EntryKind::transactions, std::move(builder).finish(at), context);
}

// nullopt only when the session was dropped, or its window has passed a slow call's first sequences, between admission
// and commit.
std::optional<ClientReply> Group::answer_of(const Waiter& waiter) const {
  AppendResult result;
  const log::Session* session = state_.sessions().find(waiter.session);
  auto refusal = waiter.refusals.begin();
  for (std::uint32_t done = 0; done < waiter.count;) {
    const Sequence at = waiter.first + done;
    if (refusal != waiter.refusals.end() && refusal->sequence == at) {
      result.refusals.push_back(*refusal++);
      ++done;
      continue;
    }
    const auto outcome = session == nullptr ? std::nullopt : session->outcome(at);
    if (!outcome) return std::nullopt;
    const std::uint32_t count = std::min(outcome->count, waiter.count - done);
    if (outcome->burned) {
      for (std::uint32_t i = 0; i < count; ++i)
        result.refusals.push_back({at + i, RefusalCode::burned, 0, {}});
    } else {
      result.runs.push_back({at, count, outcome->id, outcome->time});
    }
    done += count;
  }
  if (!waiter.resolve) return result;
  if (result.runs.empty()) return ResolveResult{};
  return ResolveResult{result.runs.front(), false};
}

void Group::answer_waiters(Context& context) {
  const std::size_t before = waiters_.size();
  std::vector<SessionId> idle;
  while (!waiters_.empty() && waiters_.begin()->first <= state_.applied()) {
    const Waiter& waiter = waiters_.begin()->second;
    if (auto answer = answer_of(waiter)) {
      reply(waiter.call, std::move(*answer), context);
    } else {
      // Not `expired`, which says that nothing was done with this call. That is what a repetition hears.
      refuse(waiter.call, ErrorCode::unavailable, context);
    }
    if (!overlay_.has(waiter.session) && !admission_.has(waiter.session)) idle.push_back(waiter.session);
    waiters_.erase(waiters_.begin());
  }
  if (const std::size_t answered = before - waiters_.size(); answered > 0) {
    const io::Instant now = context.now.monotonic;
    gathering_.begin(now, now - proposed_at_, queue_.size(), answered, std::move(idle));
  }
  answer_restored(context);
  if (!coordinator_) return;
  cluster::Answers answers;
  coordinator_->answer_applied(state_.applied(), answers);
  reply_all(std::move(answers), context);
}

// Leadership is gone: whatever is queued or in flight may or may not commit under the next leader. Repeating a request
// is always safe, so "not the leader" is an honest answer.
void Group::fail_clients(Context& context) {
  for (const QueuedCall& queued : queue_) refuse(queued.call, ErrorCode::not_leader, context);
  queue_.clear();
  admission_.clear();
  for (const auto& [index, waiter] : waiters_) refuse(waiter.call, ErrorCode::not_leader, context);
  waiters_.clear();
  for (const Restoring& one : restoring_) refuse(one.call, ErrorCode::not_leader, context);
  restoring_.clear();
  if (!coordinator_) return;
  cluster::Answers answers;
  coordinator_->follow(answers);
  reply_all(std::move(answers), context);
}

}  // namespace reel::node
