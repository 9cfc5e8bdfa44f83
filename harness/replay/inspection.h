// What can be read of a simulated run at one moment, and where such a moment is.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "harness/simulation/simulation.h"

namespace reel::harness {

// A moment of a run: after so many events, or before the first event that is later than a time.
struct Moment {
  std::optional<std::uint64_t> events;
  io::Instant time;  // if there is no number of events
};
// "12.3s", "450ms", "70us" or "5ns" into the run, or a number of events; the error is a sentence.
[[nodiscard]] std::expected<Moment, std::string> parse_moment(std::string_view text);
// Nothing of the run is missing before the moment: the next event would be beyond it.
[[nodiscard]] bool is_reached(const Moment& moment, const Simulation& simulation);

// "node2", "node 2", "client101" or a number; nullopt: it is none of these.
[[nodiscard]] std::optional<NodeId> machine_by_name(std::string_view name);
// And nullopt if this run has none such.
[[nodiscard]] std::optional<NodeId> machine_by_name(const Simulation& simulation, std::string_view name);

// A machine, readable: whether it runs; of a replica everything that its node tells (node/describe.h); its disk; faults at work; its
// links that are cut or clogged; calls from it or to it for which clients wait; what is under way to it, and when it wakes.
[[nodiscard]] std::string inspect(Simulation& simulation, NodeId machine);

// Says of each event in a few words what it was. Outlived by the simulation.
class Narrator final : private sim::Observer, private node::StepObserver {
 public:
  explicit Narrator(Simulation& simulation);
  ~Narrator() override;
  Narrator(const Narrator&) = delete;
  Narrator& operator=(const Narrator&) = delete;

  // One line about the last event: its number, time, machine, kind, and what was received or asked. Then an indented one for
  // each fault that has begun, struck or ended since the last earlier event.
  [[nodiscard]] std::string last() const;

 private:
  void on_event(const sim::EventRecord& record) override;
  void on_step(const node::Node& node, const io::Now& now, const node::Event& event,
               const node::Effects& effects) override;

  Simulation& simulation_;
  sim::EventRecord record_;
  std::uint64_t number_ = 0;
  std::string step_;  // of the event that is under way
  std::string text_;
  std::string faults_;  // before the last event
  std::string coming_;  // and behind it
  bool healed_ = false;
};

}  // namespace reel::harness
