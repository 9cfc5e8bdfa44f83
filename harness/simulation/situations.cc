#include "harness/simulation/situations.h"

#include <algorithm>

#include "io/ports/checksum.h"

namespace reel::harness {
namespace {

constexpr std::array<const char*, kPhases> kPhaseNames = {
    "starting", "voting", "electing", "fresh", "handover", "writing", "awaiting", "quiet", "rebalance"};
constexpr std::array<const char*, kStandings> kStandingNames = {"follower", "candidate", "leader"};
// Faults are of one situation with what follows them for so long.
constexpr io::Duration kAfterwards = io::seconds(1);
// A run in which everything is new all the time is not worth more memory than this, nor a longer line in a campaign's report.
constexpr std::size_t kSeenMax = 1u << 15;

// The class of a fault is what its name begins with.
std::size_t class_of(sim::FaultKind kind) {
  switch (sim::name_of(kind).front()) {
    case 'n': return sim::name_of(kind).starts_with("net") ? 0 : 1;
    case 'd': return 2;
    case 'c': return sim::name_of(kind).starts_with("clock") ? 3 : 4;
    case 'a': return 5;
    case 'l': return 6;
    default: return 7;
  }
}

Standing standing_of(Role role) {
  if (role == Role::leader) return Standing::leader;
  return role == Role::follower ? Standing::follower : Standing::candidate;
}

Phase phase_of(const raft::Core& core) {
  if (!core.hard_state_durable()) return Phase::voting;
  if (core.leader() == NodeId() && core.role() != Role::leader) return Phase::electing;
  if (core.role() == Role::leader && !core.has_committed_in_term()) return Phase::fresh;
  if (core.transfer_target() != NodeId()) return Phase::handover;
  if (core.durable_index() < core.last_index()) return Phase::writing;
  return core.commit() < core.last_index() ? Phase::awaiting : Phase::quiet;
}

bool rebalances(const node::Group& group) {
  return group.coordinator() &&
         std::ranges::any_of(group.coordinator()->state().groups(),
                             [](const auto& each) { return each.second.waiting() > 0; });
}

}  // namespace

const char* name_of(Phase phase) { return kPhaseNames[static_cast<std::size_t>(phase)]; }
const char* name_of(Standing standing) { return kStandingNames[static_cast<std::size_t>(standing)]; }

bool is_possible(Phase phase, Standing standing) {
  switch (phase) {
    case Phase::starting: return standing == Standing::follower;
    case Phase::voting: return true;
    case Phase::electing: return standing != Standing::leader;
    case Phase::fresh:
    case Phase::handover: return standing == Standing::leader;
    // A candidate knows no leader, so it is electing.
    default: return standing != Standing::candidate;
  }
}

Situations::Replica Situations::look_at(const node::Node& node) {
  Replica replica;
  replica.up = true;
  Phase first = Phase::quiet;
  bool any = false;
  for (std::uint64_t id = 1;; ++id) {
    const node::Group* const group = node.group(GroupId(id));
    if (group == nullptr) break;
    any = true;
    replica.rebalances = replica.rebalances || rebalances(*group);
    const raft::Core& core = group->core();
    first = std::min(first, phase_of(core));
    replica.standing = std::max(replica.standing, standing_of(core.role()));
    replica.term += core.term().value;
    replica.last += core.last_index().value;
  }
  replica.phase = any ? first : Phase::starting;
  // With several partitions a node may lead one and know no leader of another.
  if (!is_possible(replica.phase, replica.standing)) {
    replica.standing = is_possible(replica.phase, Standing::follower) ? Standing::follower : Standing::leader;
  }
  return replica;
}

void Situations::on_step(const node::Node& node, io::Instant now) {
  Replica& replica = replicas_[node.stamp().node.value - 1];
  const Replica before = replica;
  replica = look_at(node);
  const bool served = before.phase >= Phase::writing && replica.phase >= Phase::writing;
  const bool same = before.up && (served || before.phase == replica.phase) &&
                    before.standing == replica.standing && before.term == replica.term;
  if (!same) take(now);
}

void Situations::down(NodeId node, io::Instant now) {
  Replica& replica = replicas_[node.value - 1];
  replica.up = false;
  replica.phase = Phase::starting;
  replica.standing = Standing::follower;
  take(now);
}

void Situations::struck(sim::FaultKind kind, NodeId machine, io::Instant now) {
  struck_at_[class_of(kind)] = now;
  const auto meet = [&](const Replica& replica) {
    const Phase phase =
        replica.rebalances && replica.phase >= Phase::writing ? Phase::rebalance : replica.phase;
    ++cells_[{kind, phase, replica.standing}];
  };
  if (machine.value <= replicas_.size()) return meet(replicas_[machine.value - 1]);
  if (sim::name_of(kind).starts_with("client.")) std::ranges::for_each(replicas_, meet);
}

void Situations::take(io::Instant now) {
  std::uint64_t term = 0;
  std::uint64_t last = 0;
  for (const Replica& replica : replicas_) {
    term = std::max(term, replica.term);
    last = std::max(last, replica.last);
  }
  std::array<std::uint8_t, 16> words{};
  const std::size_t count = std::min(replicas_.size(), words.size());
  for (std::size_t i = 0; i < count; ++i) {
    const Replica& replica = replicas_[i];
    if (!replica.up) continue;
    // Who serves is writing, waiting or quiet by turns, whatever else there is: that makes no situation of its own.
    const auto phase = static_cast<unsigned>(std::min(replica.phase, Phase::writing));
    const auto standing = static_cast<unsigned>(replica.standing);
    words[i] = static_cast<std::uint8_t>(1 + (standing * kPhases + phase) * 4 +
                                         (replica.term == term ? 2 : 0) + (replica.last == last ? 1 : 0));
  }
  std::sort(words.begin(), words.begin() + static_cast<std::ptrdiff_t>(count));
  std::uint64_t struck = 0;
  for (std::size_t i = 0; i < struck_at_.size(); ++i)
    struck |= now - struck_at_[i] <= kAfterwards ? 1u << i : 0u;
  io::Hasher hasher;
  hasher.add(struck).add(count);
  for (std::size_t i = 0; i < count; ++i) hasher.add(words[i]);
  if (seen_.size() < kSeenMax && known_.insert(hasher.value()).second) seen_.push_back(hasher.value());
}

}  // namespace reel::harness
