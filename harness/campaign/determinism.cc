#include "harness/campaign/determinism.h"

#include <algorithm>

#include "harness/replay/inspection.h"
#include "harness/replay/recording.h"
#include "io/ports/hex.h"

namespace reel::harness {
namespace {

// What differs now and then may not differ when it is looked at.
constexpr int kAttempts = 5;

// What a machine tells of itself after so many events.
std::string state_after(const SimulationOptions& options, std::uint64_t events, NodeId machine) {
  Simulation simulation(options);
  simulation.between_events([&] { return simulation.world().events() < events; });
  (void)simulation.run();
  return inspect(simulation, machine);
}

// The first line in which they differ, of both.
std::string difference_of(std::string_view left, std::string_view right) {
  while (!left.empty() || !right.empty()) {
    const std::string_view one = left.substr(0, left.find('\n'));
    const std::string_view other = right.substr(0, right.find('\n'));
    if (one != other) return "'" + std::string(one) + "' against '" + std::string(other) + "'";
    left.remove_prefix(std::min(left.size(), one.size() + 1));
    right.remove_prefix(std::min(right.size(), other.size() + 1));
  }
  return {};
}

}  // namespace

FailureRecord explain_difference(const SimulationOptions& options, std::uint64_t one, std::uint64_t other) {
  FailureRecord failure{
      FailureClass::determinism, "determinism", "repeated", "determinism | repeated", {}, {}};
  failure.text =
      "the same seed was another run the second time: chain " + io::hex(one) + ", then " + io::hex(other);
  const Recorded recorded = record(options);
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    Simulation again(options);
    sim::Replayer replayer(again.world(), recorded.trace);
    (void)again.run();
    const auto divergence = replayer.finish();
    if (!divergence) continue;
    failure.text += "; " + divergence->text;
    const auto& event = divergence->live ? divergence->live : divergence->recorded;
    if (!event || event->machine == 0) return failure;
    const NodeId machine(event->machine);
    const std::uint64_t events = again.world().events();
    const std::string state = inspect(again, machine);
    failure.text += "; machine " + std::to_string(machine.value) + " after it: ";
    const std::string difference = difference_of(state, state_after(options, events, machine));
    failure.text +=
        difference.empty() ? "no difference that it tells of, and it tells:\n" + state : difference;
    return failure;
  }
  failure.text += "; " + std::to_string(kAttempts) + " more runs did not differ from a recording";
  return failure;
}

}  // namespace reel::harness
