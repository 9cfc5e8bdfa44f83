#include "harness/simulation/state_contents.h"

#include <algorithm>
#include <tuple>

namespace reel::harness {
namespace {

bool restores(const node::BuiltInMachine& from, node::BuiltInMachine& to) {
  for (const auto next = from.snapshot(); const auto item = next();) {
    if (!to.restore(*item)) return false;
  }
  return to.wants() == 0;
}

bool has_the_same(const log::Session& one, const log::Session& other) {
  if (one.floor() != other.floor() || one.last() != other.last() || one.runs() != other.runs()) return false;
  for (Sequence at = one.floor() + 1; at <= one.last();) {
    const auto outcome = one.outcome(at);
    if (outcome != other.outcome(at)) return false;
    at += outcome ? outcome->count : one.undecided(at, log::kSessionWindow);
  }
  return true;
}

bool has_the_same(const log::LogState& one, const log::LogState& other) {
  const auto of = [](const log::LogState& state) {
    const log::SessionTable& sessions = state.sessions();
    return std::tuple(state.applied(), state.next_id(), state.last_time(), state.digest(), state.base(),
                      state.locks().floor(), state.locks().newest(state.locks().size()), sessions.floor(),
                      sessions.runs(), sessions.shortened(), sessions.newest(sessions.size()));
  };
  return of(one) == of(other) &&
         std::ranges::all_of(one.sessions().newest(one.sessions().size()), [&](const SessionId& id) {
           return has_the_same(*one.sessions().find(id), *other.sessions().find(id));
         });
}

bool has_the_same(const cluster::ClusterState& one, const cluster::ClusterState& other) {
  const auto of = [](const cluster::ClusterState& state, GroupId group) {
    const raft::Configuration* created = state.configuration_of(group);
    return std::tuple(state.partitions(), state.forced_at_s(), state.digest(), state.limits_of(group),
                      state.low_water(group), created == nullptr ? raft::Configuration() : *created);
  };
  // One more, for the limits of those that are to come.
  for (GroupId group(1); group.value <= one.partitions() + 1; ++group) {
    if (of(one, group) != of(other, group)) return false;
  }
  const auto of_readers = [](const auto& named) {
    return std::tuple(named.first, named.second.members(), named.second.shares(), named.second.waiting());
  };
  return std::ranges::equal(one.groups(), other.groups(), {}, of_readers, of_readers);
}

}  // namespace

const char* lost_by_a_snapshot(const node::Group& group, const log::LogOptions& options) {
  if (group.state().applied() == Index()) return nullptr;  // nobody saves that
  log::LogState log(options);
  if (!restores(group.state(), log) || !has_the_same(group.state(), log)) return "sessions or locks";
  if (!group.coordinator()) return nullptr;
  const cluster::ClusterState& live = group.coordinator()->state();
  cluster::ClusterState cluster;
  return restores(live, cluster) && has_the_same(live, cluster) ? nullptr
                                                                : "partitions, limits or reader groups";
}

}  // namespace reel::harness
