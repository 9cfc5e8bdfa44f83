#include "harness/simulation/simulated_node.h"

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

void make_disk_anew(sim::World& world, const SimulatedNode& node) {
  install(world, node, node::life_that_formats(world.life(node.id) + 1), journal::Past::lost);
}

void add_simulated_node(sim::World& world, const SimulatedNode& node) {
  sim::MachineOptions machine;
  machine.id = node.id;
  machine.role = sim::MachineRole::node;
  machine.clock.monotonic_offset_ns = node.clock_offset.ns;
  machine.factory = [node](io::Ports& ports) -> std::unique_ptr<io::Host> {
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
                                               node.observer, node.halted);
    node.born(host.get());
    if (!around) return host;
    around->run(std::move(host));
    return around;
  };
  world.add(machine);
  install(world, node, Incarnation(0), journal::Past::none);
}

}  // namespace reel::harness
