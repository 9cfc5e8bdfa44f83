#include "harness/simulation/rolling_upgrade.h"

#include <algorithm>

namespace reel::harness {
namespace {

// Places of Choice::harness; shape.cc, simulation.cc and testing/cluster.cc have others.
constexpr std::uint32_t kUpgradesForward = 150;
constexpr std::uint32_t kIsOfTheOtherRelease = 151;

}  // namespace

wire::Versions versions_of_life(sim::World& world, const sim::FaultPlan& plan, io::NodeId machine,
                                bool is_node) {
  const bool upgrades = std::any_of(plan.programs.begin(), plan.programs.end(), [](const auto& program) {
    return program.kind == sim::FaultKind::node_upgrade;
  });
  const sim::ChoiceKey other{sim::Choice::harness, kIsOfTheOtherRelease,
                             static_cast<std::uint32_t>(machine.value), world.life(machine)};
  if (!upgrades || !world.decisions().permille(other, 500)) return wire::kVersions;
  const bool forward = world.decisions().permille({sim::Choice::harness, kUpgradesForward, 0, 0}, 500);
  if (is_node) world.fire(sim::FaultKind::node_upgrade, machine);
  return wire::of_release(forward ? wire::kVersions.newest + 1 : wire::kVersions.newest - 1);
}

}  // namespace reel::harness
