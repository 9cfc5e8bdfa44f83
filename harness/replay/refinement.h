// Holds a simulated run against the abstract specification of Raft (model/raft_specification.h), step by step.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <variant>

#include "harness/simulation/simulation.h"
#include "model/raft_specification.h"

namespace reel::harness {

class Refinement final : public node::StepObserver {
 public:
  // Listens until it is destroyed; the simulation outlives it.
  explicit Refinement(Simulation& simulation)
      : simulation_(simulation), specification_(simulation.replicas()) {
    simulation_.add_step_observer(this);
  }
  ~Refinement() override { simulation_.remove_step_observer(this); }
  Refinement(const Refinement&) = delete;
  Refinement& operator=(const Refinement&) = delete;

  void on_step(const node::Node& node, const io::Now&, const node::Event& event,
               const node::Effects& effects) override {
    if (std::holds_alternative<node::Boot>(event)) {
      const std::uint64_t amnesias = simulation_.world().disk(node.stamp().node).amnesias();
      if (std::exchange(amnesias_[node.stamp().node], amnesias) != amnesias)
        specification_.forgot(node.stamp().node);
    }
    for (const node::Note& note : effects.notes) {
      if (violation_) return;
      violation_ = specification_.observe(node.stamp().node, note);
    }
  }
  // The first note that was no step of the specification.
  const std::optional<model::Violation>& violation() const { return violation_; }
  std::uint64_t steps() const { return specification_.steps(); }

 private:
  Simulation& simulation_;
  model::RaftSpecification specification_;
  std::map<NodeId, std::uint64_t> amnesias_;  // of their disks, that the specification knows of
  std::optional<model::Violation> violation_;
};

}  // namespace reel::harness
