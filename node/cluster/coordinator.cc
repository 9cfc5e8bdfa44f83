#include "node/cluster/coordinator.h"

#include <algorithm>

#include "io/ports/assert.h"

namespace reel::cluster {
namespace {

CallError not_leader() {
  return error_of(ErrorCode::not_leader,
                  "this node does not lead partition 0: ask the leader and repeat the request");
}

CallError not_now(std::string why) {
  CallError error =
      error_of(ErrorCode::overloaded, std::move(why) + ": repeat the request after the time given");
  error.retry_after = io::milliseconds(20);
  return error;
}

// What every node can read again from the log: an entry that one of them cannot apply stops them all, for good.
bool is_well_formed(const ReaderGroupCall& call) {
  const io::Duration least = call.verb == ReaderGroupCall::Verb::join ? kReaderPatienceMin : io::Duration{0};
  const bool patient = call.patience >= least && call.patience <= kReaderPatienceMax;
  return is_reader_group_name(call.name) && call.member != MemberId() && patient &&
         call.progress.size() <= kReaderProgressMax;
}
bool is_well_formed(const ReaderGroupsCall& call) {
  return call.name.empty() || is_reader_group_name(call.name);
}
bool is_well_formed(const RemoveReaderGroupCall& call) { return is_reader_group_name(call.name); }
bool is_well_formed(const CreatePartitionsCall& call) { return call.total > 0; }
bool is_well_formed(const RetentionCall& call) {
  if (!call.limits) return true;
  return call.limits->age_max.ns >= 0 && (call.limits->before == TxnId() || call.group != GroupId());
}
bool is_well_formed(const MarkForcedCall& call) { return call.at_s != 0; }
template <class Other>
bool is_well_formed(const Other&) {
  return false;
}

ReaderGroupStatus status_of(const std::string& name, const ReaderGroup& group) {
  ReaderGroupStatus status;
  status.name = name;
  for (const auto& [member, patience] : group.members()) status.members.push_back({member, patience});
  for (std::size_t i = 0; i < group.shares().size(); ++i) {
    const ReaderGroup::Share& share = group.shares()[i];
    status.positions.push_back(
        {GroupId(static_cast<std::uint32_t>(i + 1)), share.owner, share.heir, share.epoch, share.next});
  }
  return status;
}

}  // namespace

std::uint32_t Coordinator::partitions() const { return std::max(booted_with_, state_.partitions()); }

std::expected<void, std::string_view> Coordinator::apply(std::span<const std::byte> payload) {
  changed_ = true;
  const auto applied = state_.apply(payload);
  if (applied && leads_) {
    for (const ClusterState::Joined& joined : state_.joined())
      joined_.push_back({joined.name, joined.member});
    // At once: the owner may be told to read on, and then the same heir may come back.
    releases_.clear_if([this](const ShareKey& key) { return awaited(key) == nullptr; });
  }
  return applied;
}

void Coordinator::install(ClusterState state) {
  REEL_ASSERT(!leads_);
  state_ = std::move(state);
  changed_ = true;
}

// ---- calls

bool Coordinator::on_call(io::CallId call, const ClientCall& body, const io::Now& now, Answers& out) {
  const bool sound = std::visit([](const auto& known) { return is_well_formed(known); }, body);
  if (!sound) {
    out.push_back({call, error_of(ErrorCode::malformed, "the call is malformed")});
    return false;
  }
  if (const auto* report = std::get_if<ReaderGroupCall>(&body)) hear(*report, now);
  const auto at = static_cast<std::uint64_t>(now.monotonic.ns);
  const bool again = std::holds_alternative<ReaderGroupCall>(body) &&
                     REEL_BUGGIFY(rare_, "cluster.says_it_again", call.value, at);
  if (std::holds_alternative<ReaderGroupsCall>(body) || (leads_ && !again && !says_something_new(body)))
    return true;
  const bool full = queue_.size() + waiters_.size() >= kWaitingCallsMax;
  if (full || REEL_BUGGIFY(rare_, "cluster.overloaded_early", call.value, at)) {
    out.push_back({call, not_now("too much is waiting here")});
    return false;
  }
  queue_.push_back({call, body});
  return false;
}

// Whether its command would change what is applied. What is in flight may change that: then the command changes nothing,
// or the next call finds out.
bool Coordinator::says_something_new(const ClientCall& body) const {
  if (const auto* create = std::get_if<CreatePartitionsCall>(&body)) {
    return create->total > partitions() && create->total <= partitions_max_ &&
           state_.has_room_for(create->total);
  }
  if (const auto* remove = std::get_if<RemoveReaderGroupCall>(&body)) {
    return state_.find(remove->name) != nullptr;
  }
  // Whether it is so already may change with what is in flight: then the order in the log counts.
  if (const auto* wanted = std::get_if<RetentionCall>(&body)) {
    return wanted->limits && wanted->group.value <= partitions();
  }
  if (const auto* forced = std::get_if<MarkForcedCall>(&body)) return forced->at_s > state_.forced_at_s();
  const auto* report = std::get_if<ReaderGroupCall>(&body);
  if (report == nullptr) return false;
  const ReaderGroup* group = state_.find(report->name);
  if (group == nullptr) return report->verb == ReaderGroupCall::Verb::join;
  const auto member = group->members().find(report->member);
  const bool is_member = member != group->members().end();
  switch (report->verb) {
    case ReaderGroupCall::Verb::report: break;
    case ReaderGroupCall::Verb::join:
      if (!is_member || member->second != report->patience) return true;
      break;
    case ReaderGroupCall::Verb::leave:
      if (is_member) return true;
      break;
  }
  return std::any_of(report->progress.begin(), report->progress.end(), [&](const ReaderProgress& progress) {
    return group->is_news(report->member, progress);
  });
}

ClientReply Coordinator::retention_of(GroupId wanted) const {
  if (wanted.value > partitions()) {
    return error_of(ErrorCode::no_such_partition, "there is no such partition: `reel status` lists them");
  }
  RetentionResult result;
  const std::uint32_t first = wanted == GroupId() ? 1 : wanted.value;
  const std::uint32_t last = wanted == GroupId() ? partitions() : wanted.value;
  for (std::uint32_t id = first; id <= last; ++id) {
    const GroupId group(id);
    result.partitions.push_back({group, state_.limits_of(group), state_.low_water(group), need_of(group)});
  }
  return result;
}

ClientReply Coordinator::answer(const ClientCall& body) const {
  if (const auto* retention = std::get_if<RetentionCall>(&body)) return retention_of(retention->group);
  if (std::holds_alternative<MarkForcedCall>(body)) return PartitionsResult{partitions()};
  if (const auto* create = std::get_if<CreatePartitionsCall>(&body)) {
    if (create->total <= partitions()) return PartitionsResult{partitions()};
    const bool too_many = create->total > partitions_max_;
    return error_of(ErrorCode::too_large,
                    too_many ? "so many partitions are more than a node is set up for"
                             : "the reader groups have no room for so many partitions: remove some",
                    too_many ? partitions_max_ : kReaderSharesMax);
  }
  if (const auto* wanted = std::get_if<ReaderGroupsCall>(&body)) {
    ReaderGroupsResult result;
    if (wanted->name.empty()) {
      for (const auto& [name, group] : state_.groups()) result.groups.push_back({name, {}, {}});
      return result;
    }
    const ReaderGroup* group = state_.find(wanted->name);
    if (group == nullptr) {
      return error_of(ErrorCode::no_such_reader_group, "there is no such reader group");
    }
    result.groups.push_back(status_of(wanted->name, *group));
    return result;
  }
  const auto* report = std::get_if<ReaderGroupCall>(&body);
  if (report == nullptr) return ReaderGroupsResult{};  // there is no such group, any more or from the start
  const ReaderGroup* group = state_.find(report->name);
  const bool is_member = group != nullptr && group->members().contains(report->member);
  const bool room =
      group == nullptr ? state_.has_room_for_group() : group->members().size() < kReaderGroupMembersMax;
  if (!is_member && report->verb == ReaderGroupCall::Verb::join && !room) {
    return error_of(ErrorCode::too_large, "there are too many reader groups, or members of this one",
                    group == nullptr ? kReaderGroupsMax : kReaderGroupMembersMax);
  }
  // One that just joined may be out again by the time it is told.
  if (!is_member && report->verb != ReaderGroupCall::Verb::leave) {
    return error_of(ErrorCode::expired, "this is no member of the reader group: join it again");
  }
  if (is_member && losers_.contains({report->name, report->member}))
    return not_now("this member was late, and its shares are changing hands");
  ReaderGroupResult result;
  if (group != nullptr) {
    result.members = static_cast<std::uint32_t>(group->members().size());
    result.shares = group->shares_of(report->member);
  }
  result.partitions = partitions();
  return result;
}

bool Coordinator::speaks_of_a_lost_share(const ClientCall& body) const {
  const auto* report = std::get_if<ReaderGroupCall>(&body);
  const ReaderGroup* group = report == nullptr ? nullptr : state_.find(report->name);
  if (group == nullptr) return false;
  return std::ranges::any_of(report->progress, [&](const ReaderProgress& progress) {
    const ReaderGroup::Share* share = group->find(progress.group);
    return share != nullptr && (share->owner != report->member || share->epoch != progress.epoch);
  });
}

void Coordinator::on_cancelled(std::span<const io::CallId> calls) {
  const auto is_one = [calls](io::CallId call) {
    return std::binary_search(calls.begin(), calls.end(), call);
  };
  // What it said stands; only nobody waits for the answer.
  for (Queued& queued : queue_) {
    if (is_one(queued.call)) queued.call = io::CallId();
  }
  std::erase_if(waiters_, [&](const auto& waiter) { return is_one(waiter.second.call); });
}

std::size_t Coordinator::calls() const {
  const auto without_caller = std::ranges::count(queue_, io::CallId(), &Queued::call);
  return waiters_.size() + queue_.size() - static_cast<std::size_t>(without_caller);
}

// ---- leading

void Coordinator::raise_low_water(const std::vector<LowWater>& marks) {
  const auto raises = [](const Queued& queued) {
    const Command* command = std::get_if<Command>(&queued.what);
    return command != nullptr && std::holds_alternative<RaiseLowWater>(*command);
  };
  if (!leads_ || std::ranges::any_of(queue_, raises)) return;
  for (const LowWater& mark : marks) {
    queue_.push_back({io::CallId(), Command(RaiseLowWater{partitions(), mark.group, mark.next})});
  }
}

void Coordinator::set_need(GroupId group, std::string who) {
  if (who.empty()) {
    needs_.erase(group);
  } else {
    needs_.insert_or_assign(group, std::move(who));
  }
}

std::string Coordinator::need_of(GroupId group) const {
  const auto it = needs_.find(group);
  return it == needs_.end() ? std::string() : it->second;
}

void Coordinator::lead(const io::Now& now) {
  leads_ = true;
  changed_ = true;
  for (const auto& [name, group] : state_.groups()) {
    for (const auto& [member, patience] : group.members()) {
      silences_.set({name, member}, now.monotonic + patience);
    }
  }
}

void Coordinator::follow(Answers& out) {
  for (const Queued& queued : queue_) {
    if (queued.call.value != 0) out.push_back({queued.call, not_leader()});
  }
  for (const auto& [index, waiter] : waiters_) out.push_back({waiter.call, not_leader()});
  queue_.clear();
  waiters_.clear();
  silences_.clear();
  joined_.clear();
  releases_.clear();
  losers_.clear();
  losses_.clear();
  leads_ = false;
}

// Of a member; one that joins is listened for as soon as it is one (wake). Another patience counts from then, too: the call may be refused.
void Coordinator::hear(const ReaderGroupCall& call, const io::Now& now) {
  const ReaderGroup* group = state_.find(call.name);
  if (group == nullptr) return;
  const auto member = group->members().find(call.member);
  if (member == group->members().end()) return;
  silences_.set({call.name, call.member}, now.monotonic + member->second);
}

// Partitions that wait to be released, from when this was noticed.
void Coordinator::watch_releases(const io::Now& now) {
  for (const auto& [name, group] : state_.groups()) {
    if (group.waiting() == 0) continue;
    for (std::size_t i = 0; i < group.shares().size(); ++i) {
      const ReaderGroup::Share& share = group.shares()[i];
      if (share.heir == MemberId()) continue;
      const ShareKey key{name, GroupId(static_cast<std::uint32_t>(i + 1)), share.epoch, share.heir};
      if (!releases_.has(key)) releases_.set(key, now.monotonic + group.members().at(share.owner));
    }
  }
}

void Coordinator::wake(const io::Now& now) {
  if (!leads_) return;
  if (std::exchange(changed_, false)) watch_releases(now);
  for (const MemberKey& key : joined_) {
    const ReaderGroup* group = state_.find(key.name);
    const bool is_member = group != nullptr && group->members().contains(key.member);
    // An alarm that is set already may be from before it was out.
    if (is_member) silences_.set(key, now.monotonic + group->members().at(key.member));
  }
  joined_.clear();
  while (const auto late = silences_.take_due(now.monotonic)) {
    const ReaderGroup* group = state_.find(late->name);
    if (group == nullptr || !group->members().contains(late->member)) continue;
    take_from(*late, ExpireMember{late->name, late->member});
  }
  while (const auto due = releases_.take_due(now.monotonic)) {
    const ReaderGroup::Share* share = awaited(*due);
    REEL_ASSERT(share != nullptr);
    take_from({due->name, share->owner}, RevokeShare{due->name, due->group, due->epoch});
  }
}

const ReaderGroup::Share* Coordinator::awaited(const ShareKey& key) const {
  const ReaderGroup* group = state_.find(key.name);
  const ReaderGroup::Share* share = group == nullptr ? nullptr : group->find(key.group);
  return share != nullptr && share->epoch == key.epoch && share->heir == key.heir ? share : nullptr;
}

void Coordinator::take_from(const MemberKey& loser, Command command) {
  losers_.insert(loser);
  queue_.push_back({io::CallId(), std::move(command), loser});
}

io::Instant Coordinator::deadline() const {
  return leads_ ? std::min(silences_.first(), releases_.first()) : io::kNever;
}

Command Coordinator::command_of(const ClientCall& body, const raft::Configuration& configuration) const {
  if (const auto* create = std::get_if<CreatePartitionsCall>(&body)) {
    return CreatePartitions{partitions(), create->total, configuration};
  }
  if (const auto* remove = std::get_if<RemoveReaderGroupCall>(&body)) return RemoveReaderGroup{remove->name};
  if (const auto* forced = std::get_if<MarkForcedCall>(&body)) return MarkForced{forced->at_s};
  if (const auto* retention = std::get_if<RetentionCall>(&body)) {
    return LimitHistory{partitions(), retention->group, *retention->limits};
  }
  return Report{std::get<ReaderGroupCall>(body), partitions()};
}

std::vector<std::byte> Coordinator::take_entry(Index index, const raft::Configuration& configuration) {
  std::vector<Command> commands;
  std::size_t bytes = kCommandsHeaderBytes;
  const std::size_t count_max =
      REEL_BUGGIFY(rare_, "cluster.one_command", index.value) ? 1 : kEntryCommandsMax;
  while (!queue_.empty() && commands.size() < count_max) {
    Queued& first = queue_.front();
    const auto* body = std::get_if<ClientCall>(&first.what);
    if (body != nullptr && !std::holds_alternative<ReaderGroupCall>(*body) && !says_something_new(*body)) {
      // Answered as soon as all that is applied is known here: now, but not from within a proposal.
      if (first.call.value != 0) waiters_.emplace(index - 1, Waiter{first.call, *body});
      queue_.pop_front();
      continue;
    }
    const auto* own = std::get_if<Command>(&first.what);
    Command command = own != nullptr ? *own : command_of(std::get<ClientCall>(first.what), configuration);
    const std::size_t more = encoded_bytes(command);
    if (!commands.empty() && bytes + more > kEntryBytes) break;
    bytes += more;
    commands.push_back(std::move(command));
    if (first.loser) losses_.emplace_back(index, std::move(*first.loser));
    if (own == nullptr && first.call.value != 0) {
      waiters_.emplace(index, Waiter{first.call, std::move(std::get<ClientCall>(first.what))});
    }
    queue_.pop_front();
  }
  return commands.empty() ? std::vector<std::byte>() : encode(commands);
}

void Coordinator::answer_applied(Index applied, Answers& out) {
  for (; !losses_.empty() && losses_.front().first <= applied; losses_.pop_front())
    losers_.erase(losers_.find(losses_.front().second));
  while (!waiters_.empty() && waiters_.begin()->first <= applied) {
    const Waiter& waiter = waiters_.begin()->second;
    out.push_back({waiter.call, answer(waiter.body)});
    waiters_.erase(waiters_.begin());
  }
}

}  // namespace reel::cluster
