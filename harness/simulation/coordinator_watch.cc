#include "harness/simulation/coordinator_watch.h"

#include <algorithm>

namespace reel::harness {
namespace {

bool is_balanced(const cluster::ReaderGroup& group) {
  if (group.members().empty()) return true;
  std::map<MemberId, std::size_t> loads;
  for (const auto& [member, patience] : group.members()) loads[member] = 0;
  for (const auto& share : group.shares()) ++loads[share.heir == MemberId() ? share.owner : share.heir];
  const std::size_t least = group.shares().size() / group.members().size();
  return loads.size() == group.members().size() && std::ranges::all_of(loads, [least](const auto& load) {
           return load.second == least || load.second == least + 1;
         });
}

bool may_change_heirs(const cluster::Command& command) {
  return std::holds_alternative<cluster::Report>(command) ||
         std::holds_alternative<cluster::ExpireMember>(command) ||
         std::holds_alternative<cluster::CreatePartitions>(command);
}

template <class Key>
void extend_lease(std::map<Key, io::Instant>& leases, const Key& key, io::Instant end) {
  io::Instant& known = leases.try_emplace(key, end).first->second;
  known = std::max(known, end);
}

template <class Key>
bool is_leased(const std::map<Key, io::Instant>& leases, const Key& key, io::Instant now) {
  const auto lease = leases.find(key);
  return lease != leases.end() && now < lease->second;
}

}  // namespace

std::optional<model::Violation> CoordinatorWatch::on_step(const node::Node& node, io::Instant now,
                                                          const node::Event& event,
                                                          const node::Effects& effects) {
  if (node.halted()) return std::nullopt;
  std::optional<Tenure>& tenure = tenures_[node.stamp().node.value - 1];
  const node::Group* group = node.group(kClusterGroup);
  if (group == nullptr || !group->coordinator()->leads()) {
    tenure.reset();
  } else if (!tenure || tenure->term() != group->core().term()) {
    tenure.emplace(*group, now);  // what this step has applied is its predecessors'
  } else if (const char* wrong = tenure->on_step(*group, now, event, effects)) {
    return model::violation("coordination", wrong);
  }
  return std::nullopt;
}

CoordinatorWatch::Tenure::Tenure(const node::Group& group, io::Instant now) : term_(group.core().term()) {
  const cluster::ClusterState& state = group.coordinator()->state();
  for (const auto& [name, readers] : state.groups()) {
    for (const auto& [member, patience] : readers.members()) {
      std::vector<ReaderShare> shares = readers.shares_of(member);
      for (ReaderShare& share : shares) share.revoked = false;
      grant(state, {name, member}, shares, now);
    }
  }
}

const char* CoordinatorWatch::Tenure::on_step(const node::Group& group, io::Instant now,
                                              const node::Event& event, const node::Effects& effects) {
  const cluster::ClusterState& state = group.coordinator()->state();
  const auto* request = std::get_if<node::Request>(&event);
  if (request != nullptr && request->body.is<ClientCall>()) {
    if (const auto* call = std::get_if<ReaderGroupCall>(&request->body.get<ClientCall>())) {
      arrivals_[request->call] = {{call->name, call->member}, now};
      silent_since_.erase({call->name, call->member});
    }
  }
  if (state.groups().empty()) return nullptr;
  bool has_changed = false;
  for (const node::Note& note : effects.notes) {
    const auto* entry = std::get_if<node::NoteApplied>(&note);
    if (entry == nullptr || entry->identity.kind != EntryKind::cluster) continue;
    const auto commands = cluster::decode(entry->payload.span());
    for (const cluster::Command& command : commands.value()) {
      if (const char* wrong = applied(command, now)) return wrong;
    }
    has_changed = true;
  }
  if (has_changed &&
      !std::ranges::all_of(state.groups(), [](const auto& named) { return is_balanced(named.second); }))
    return "the partitions of a reader group are not shared evenly";
  for (const node::Reply& reply : effects.replies) {
    const auto arrival = arrivals_.extract(reply.call);
    const auto* result = std::get_if<ReaderGroupResult>(&reply.body);
    if (arrival && result != nullptr)
      grant(state, arrival.mapped().first, result->shares, arrival.mapped().second);
  }
  if (++steps_ < kStepsPerAudit || effects.wake_at.value_or(now) <= now ||
      group.coordinator()->has_commands() || group.state().applied() < group.core().last_index())
    return nullptr;
  steps_ = 0;
  return sleeps(state, now, *effects.wake_at);
}

void CoordinatorWatch::Tenure::grant(const cluster::ClusterState& state, const Member& member,
                                     const std::vector<ReaderShare>& shares, io::Instant from) {
  const cluster::ReaderGroup* readers = state.find(member.first);
  if (readers == nullptr || !readers->members().contains(member.second)) return;
  const io::Instant end = from + readers->members().at(member.second);
  extend_lease(member_leases_, member, end);
  for (const ReaderShare& share : shares) {
    if (!share.revoked) extend_lease(share_leases_, {member.first, share.group, share.epoch}, end);
  }
}

const char* CoordinatorWatch::Tenure::applied(const cluster::Command& command, io::Instant now) {
  if (const auto* expiry = std::get_if<cluster::ExpireMember>(&command)) {
    if (is_leased(member_leases_, {expiry->name, expiry->member}, now))
      return "a member is put out before its patience is over";
  } else if (const auto* taken = std::get_if<cluster::RevokeShare>(&command)) {
    if (is_leased(share_leases_, {taken->name, taken->group, taken->epoch}, now))
      return "a share is taken from a member that may still read it";
  } else if (const auto* report = std::get_if<cluster::Report>(&command)) {
    if (report->call.verb == ReaderGroupCall::Verb::report) return nullptr;
    const Member member{report->call.name, report->call.member};
    silent_since_.erase(member);
    // Who asks for less patience gives up the rest of its lease.
    const auto lease = member_leases_.find(member);
    if (report->call.verb == ReaderGroupCall::Verb::join && lease != member_leases_.end())
      lease->second = std::min(lease->second, now + report->call.patience);
  }
  if (may_change_heirs(command)) awaited_since_.clear();
  return nullptr;
}

const char* CoordinatorWatch::Tenure::sleeps(const cluster::ClusterState& state, io::Instant now,
                                             io::Instant until) {
  for (const auto& [name, readers] : state.groups()) {
    for (const auto& [member, patience] : readers.members()) {
      if (until > silent_since_.try_emplace({name, member}, now).first->second + patience)
        return "a silent member is not put out in time";
    }
    for (GroupId id(1); const auto* share = readers.find(id); ++id) {
      if (share->heir == MemberId()) continue;
      const io::Instant since = awaited_since_.try_emplace({name, id, share->epoch}, now).first->second;
      if (until > since + readers.members().at(share->owner))
        return "a share that a member waits for is not taken in time";
    }
  }
  return nullptr;
}

}  // namespace reel::harness
