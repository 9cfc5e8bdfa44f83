#include "harness/simulation/simulated_cluster.h"

#include "harness/disk/provision.h"
#include "harness/simulation/rpc_machine.h"
#include "io/wire/codec.h"
#include "node/peer_lives.h"

namespace reel::harness {

namespace {

void install(sim::World& world, const SimulatedNode& node, Incarnation life, journal::Past past) {
  const auto image = format_image({node.cluster, node.id, life}, node.options.journal, node.groups, past);
  for (const auto& [name, content] : image) world.disk(node.id).install(name, content);
}

}  // namespace

SimulatedCluster::SimulatedCluster(const sim::WorldOptions& world, std::vector<NodeId> voters,
                                   const OracleOptions& oracles, std::function<void(std::string_view)> marked)
    : oracles_(std::move(voters), oracles, std::move(marked)), world_(world) {
  world_.add_observer(this);
}

SimulatedCluster::~SimulatedCluster() { world_.remove_observer(this); }

void SimulatedCluster::add_node(const SimulatedNode& node) {
  Replica& replica = replicas_[node.id];
  replica.node = node;
  sim::MachineOptions machine;
  machine.id = node.id;
  machine.role = sim::MachineRole::node;
  machine.clock.monotonic_offset_ns = node.clock_offset.ns;
  machine.factory = [this, &replica](io::Ports& ports) { return boot(replica, ports); };
  world_.add(machine);
  install(world_, node, Incarnation(0), journal::Past::none);
}

void SimulatedCluster::make_disk_anew(NodeId node) {
  install(world_, replicas_.at(node).node, node::life_that_formats(world_.life(node) + 1),
          journal::Past::lost);
}

node::Driver* SimulatedCluster::driver(NodeId node) const {
  const auto found = replicas_.find(node);
  return found == replicas_.end() || !world_.running(node) ? nullptr : found->second.driver;
}

std::unique_ptr<io::Host> SimulatedCluster::boot(Replica& replica, io::Ports& ports) {
  const SimulatedNode& node = replica.node;
  if (node.boots) node.boots();
  node::DriverOptions driver;
  driver.node = node.options;
  driver.cluster = node.cluster;
  driver.id = node.id;
  driver.entropy = node.entropy();
  driver.peer_batch_codec = &wire::kPeerBatchCodec;
  driver.client_reply_codec = &wire::kClientReplyCodec;
  std::unique_ptr<RpcMachine> around;
  if (node.rpc) {
    around = std::make_unique<RpcMachine>(ports, node.rpc());
    driver.booted = [online = around.get()](const journal::Stamp& stamp) {
      online->go_online(stamp.incarnation);
    };
  }
  io::Ports& given = around ? around->ports() : ports;
  auto host = std::make_unique<node::Driver>(driver, node.between ? node.between(node.id, given) : given,
                                             static_cast<node::StepObserver*>(this), node.halted);
  replica.driver = host.get();
  if (!around) return host;
  around->run(std::move(host));
  return around;
}

void SimulatedCluster::on_event(const sim::EventRecord& record) {
  if (record.kind == sim::EventKind::crash) oracles_.crashed(record.machine);
  check();
}

void SimulatedCluster::on_step(const node::Node& node, const io::Now& now, const node::Event& event,
                               const node::Effects& effects) {
  oracles_.on_step(node, now, event, effects);
  const NodeId id = node.stamp().node;
  if (const auto lost = replicas_.at(id).history.on_step(node, effects, world_.disk(id), oracles_.cluster()))
    oracles_.complain(lost->oracle, lost->sentence + ", on node " + std::to_string(id.value));
  for (node::StepObserver* const observer : step_observers_) observer->on_step(node, now, event, effects);
}

void SimulatedCluster::check() {
  const auto& violation = oracles_.violation();
  if (violation && !world_.failed()) world_.fail(violation->oracle, violation->oracle, violation->sentence);
}

}  // namespace reel::harness
