#include "harness/simulation/tokens.h"

#include <algorithm>
#include <optional>
#include <vector>

namespace reel::harness {
namespace {

bool revokes(const sim::FaultProgram& program, io::NodeId client) {
  return program.kind == sim::FaultKind::admin_revoke && std::ranges::count(program.targets, client) > 0;
}

std::optional<io::Rights> rights_left(sim::World& world, io::NodeId client, io::NodeId node) {
  return world.network().faults(world.index_of(client), world.index_of(node)).rights_left;
}

}  // namespace

bool holds_own_token(const sim::World& world, const sim::Faults& faults, io::NodeId client) {
  return !faults.healed() && std::ranges::any_of(faults.plan().programs, [&](const auto& program) {
    return revokes(program, client) && world.time() < program.end;
  });
}

std::map<io::NodeId, io::Rights> own_tokens_at(sim::World& world, const sim::FaultPlan& plan,
                                               io::NodeId node) {
  std::map<io::NodeId, io::Rights> tokens;
  for (const io::NodeId client : world.machines(sim::MachineRole::client)) {
    if (std::ranges::none_of(plan.programs, [&](const auto& program) { return revokes(program, client); }))
      continue;
    tokens[client] = rights_left(world, client, node).value_or(world.rights_of(client));
  }
  return tokens;
}

bool is_revoked(sim::World& world, io::NodeId client) {
  return std::ranges::any_of(world.machines(sim::MachineRole::node),
                             [&](io::NodeId node) { return rights_left(world, client, node).has_value(); });
}

bool may_be_shut_out(sim::World& world, io::NodeId client, bool rpc) {
  if (!rpc) return is_revoked(world, client);
  const std::vector<io::NodeId> nodes = world.machines(sim::MachineRole::node);
  std::size_t refuse_its_login = 0;
  for (const io::NodeId node : nodes) {
    const std::optional<io::Rights> left = rights_left(world, client, node);
    if (!left) continue;
    if (*left != io::Rights::none) return true;
    ++refuse_its_login;
  }
  return refuse_its_login > nodes.size() / 2;
}

}  // namespace reel::harness
