// admin.revoke: an operator takes rights from a client's token. Nodes read tokens when they start, so they are started again, one by one, in
// the first half of the program. At its end the client is, with a new token.
#include <algorithm>

#include "sim/fault.h"

namespace reel::sim {
namespace {

std::vector<io::NodeId> targets_among(const FaultProgram& program, const std::vector<io::NodeId>& machines) {
  std::vector<io::NodeId> targets = program.targets;
  std::erase_if(targets, [&](io::NodeId id) { return std::ranges::count(machines, id) == 0; });
  return targets;
}

}  // namespace

void Faults::revoke(std::size_t index) {
  const FaultProgram& program = programs_[index];
  const std::vector<io::NodeId> nodes = targets_among(program, world_.machines(MachineRole::node));
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const io::Duration step = (program.end - program.start) / static_cast<std::int64_t>(2 * nodes.size());
    world_.after(step * static_cast<std::int64_t>(i), [this, index, i, node = nodes[i]] {
      if (!states_[index].active) return;
      put_out(index, node, true);
      if (!world_.running(node)) return;
      world_.record_fault(FaultKind::admin_revoke, node, programs_[index].id);
      crash(programs_[index], i, node);
    });
  }
}

void Faults::apply_revocation(std::size_t index) {
  const FaultProgram& program = programs_[index];
  for (const io::NodeId client : targets_among(program, world_.machines(MachineRole::client))) {
    for (const io::NodeId node : states_[index].out) {
      world_.network().faults(world_.index_of(client), world_.index_of(node)).rights_left =
          program.count == 0 ? io::Rights::none : io::Rights::read;
    }
  }
}

void Faults::give_new_token(const FaultProgram& program) {
  CrashOrder order;
  order.cause = program.kind;
  order.restart_after = io::milliseconds(1);
  for (const io::NodeId client : targets_among(program, world_.machines(MachineRole::client)))
    world_.crash(client, order);
}

}  // namespace reel::sim
