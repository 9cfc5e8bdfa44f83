// The cluster that random runs (simulation.h) and scripts (harness/testing/cluster.h) both play on: a seeded world, replicas of the
// production code on its machines, and the oracles. Those hear of every step and every death, whoever has caused it, and the world
// fails with the event in which one of them complains. Clients and faults are the owner's.
#pragma once

#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "harness/simulation/history_watch.h"
#include "harness/simulation/oracles.h"
#include "node/driver.h"
#include "node/journal/tables.h"
#include "sim/world.h"

namespace reel::harness {

struct RpcMachineOptions;

struct SimulatedNode {
  NodeId id;
  io::ClusterId cluster{1};
  node::NodeOptions options;
  std::vector<journal::GroupManifest> groups;  // of a new disk
  io::Duration clock_offset;                   // its monotonic clock at the world's time 0
  std::function<std::uint64_t()> entropy;      // of the life that begins
  // What stands between the replica and its ports, for tests that break things; may be empty. Outlives the world.
  std::function<io::Ports&(NodeId, io::Ports&)> between;
  // Given at each boot: its network and calls are the production RPC adapters over simulated byte streams. May be empty.
  std::function<RpcMachineOptions()> rpc;
  std::function<void(const node::Stop&)> halted;  // it stopped for good
  std::function<void()> boots;                    // before every boot: its disk may be changed; may be empty
};

class SimulatedCluster final : private sim::Observer, private node::StepObserver {
 public:
  // `voters`: at the beginning. `marked` hears of every coverage mark that the code under test reaches.
  SimulatedCluster(const sim::WorldOptions& world, std::vector<NodeId> voters, const OracleOptions& oracles,
                   std::function<void(std::string_view)> marked);
  ~SimulatedCluster() override;
  SimulatedCluster(const SimulatedCluster&) = delete;
  SimulatedCluster& operator=(const SimulatedCluster&) = delete;

  sim::World& world() { return world_; }
  Oracles& oracles() { return oracles_; }

  // A machine with a formatted disk, which is down until it is booted.
  void add_node(const SimulatedNode& node);
  // Its disk was lost, and whoever runs it makes another one. Requires that it is down and the disk empty.
  void make_disk_anew(NodeId node);
  // What its next life begins with.
  node::NodeOptions& options(NodeId node) { return replicas_.at(node).node.options; }
  // nullptr while it is down, and of what is no replica.
  [[nodiscard]] node::Driver* driver(NodeId node) const;

  // Hears of every step of every replica, after the oracles and those that were added earlier.
  void add_step_observer(node::StepObserver* observer) { step_observers_.push_back(observer); }
  void remove_step_observer(node::StepObserver* observer) { std::erase(step_observers_, observer); }
  // Fails the world if an oracle has complained: for what they are told outside of an event.
  void check();

 private:
  struct Replica {
    SimulatedNode node;
    node::Driver* driver = nullptr;  // of its last life
    HistoryWatch history;
  };

  std::unique_ptr<io::Host> boot(Replica& replica, io::Ports& ports);
  void on_event(const sim::EventRecord& record) override;
  void on_step(const node::Node& node, const io::Now& now, const node::Event& event,
               const node::Effects& effects) override;

  std::map<NodeId, Replica> replicas_;
  std::vector<node::StepObserver*> step_observers_;
  Oracles oracles_;
  sim::World world_;  // its hosts refer to all of the above
};

}  // namespace reel::harness
