// The contract of the ports on the simulated world, at several seeds; with parcels as values and really encoded.
#include <gtest/gtest.h>

#include <array>
#include <memory>

#include "harness/conformance/port_world.h"
#include "sim/world.h"

namespace reel::harness {
namespace {

sim::WorldOptions options_of(std::uint64_t seed) {
  sim::WorldOptions options;
  options.seed = seed;
  options.network.codec_permille = seed % 2 == 0 ? 1000 : 0;
  options.network.reset_permille = 1000;  // as on loopback, where no end of a connection goes unheard
  return options;
}

class SimulatedPorts final : public PortWorld {
 public:
  explicit SimulatedPorts(std::uint64_t seed) : world_(options_of(seed)) {
    for (std::size_t who = 0; who < kContractParticipants; ++who) {
      sim::MachineOptions machine;
      machine.id = id_of(who);
      machine.role = who == kContractClient ? sim::MachineRole::client : sim::MachineRole::node;
      machine.factory = [this, who](io::Ports& ports) {
        hosts_[who].ports = &ports;
        return std::make_unique<Relay>(hosts_[who]);
      };
      world_.add(machine);
    }
    for (std::size_t who = 0; who < kContractParticipants; ++who) start(who);
  }

  ContractHost& host(std::size_t who) override { return hosts_[who]; }
  bool run_until(const std::function<bool()>& done, io::Duration limit) override {
    const io::Instant end = world_.time() + limit;
    while (!done()) {
      if (world_.next_time() > end) {
        world_.run_until(end);
        return done();
      }
      (void)world_.step();
      EXPECT_FALSE(world_.failed()) << world_.failure()->text;
      if (world_.failed()) return false;
    }
    return true;
  }
  void stop(std::size_t who) override { world_.crash(id_of(who), sim::CrashOrder{}); }
  void start(std::size_t who) override {
    world_.boot(id_of(who));
    while (!world_.running(id_of(who)) && world_.step()) {
    }
  }
  void reset(std::size_t node) override {
    for (std::size_t other = 0; other < kContractParticipants; ++other) {
      if (other != node)
        (void)world_.network().reset(world_.index_of(id_of(node)), world_.index_of(id_of(other)));
    }
  }

 private:
  // Hosts die with their machine; what they heard does not.
  class Relay final : public io::Host {
   public:
    explicit Relay(ContractHost& host) : host_(host) {}
    void on_start() override { host_.on_start(); }
    void on_wake() override { host_.on_wake(); }
    void on_received(io::NodeId from, io::Parcel parcel) override {
      host_.on_received(from, std::move(parcel));
    }
    void on_peer_up(io::NodeId peer, io::ConnectionId connection) override {
      host_.on_peer_up(peer, connection);
    }
    void on_peer_down(io::NodeId peer, io::ConnectionId connection) override {
      host_.on_peer_down(peer, connection);
    }
    void on_call(io::CallId call, io::Rights rights, io::Parcel body) override {
      host_.on_call(call, rights, std::move(body));
    }
    void on_call_cancelled(io::CallId call) override { host_.on_call_cancelled(call); }
    void on_reply(io::CallId call, io::Parcel reply) override { host_.on_reply(call, std::move(reply)); }
    void on_call_failed(io::CallId call) override { host_.on_call_failed(call); }

   private:
    ContractHost& host_;
  };

  std::array<ContractHost, kContractParticipants> hosts_;
  sim::World world_;
};

class SimulatedPortContract : public testing::TestWithParam<std::size_t> {};

// The simulated world could promise more than the real one, and what is proved in it would not hold; or less, and bugs would
// be found that are none.
TEST_P(SimulatedPortContract, Holds) {
  for (std::uint64_t seed = 1; seed <= 20 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SimulatedPorts world(seed);
    port_contract()[GetParam()].check(world);
    for (std::size_t who = 0; who < kContractParticipants; ++who)
      EXPECT_EQ(world.host(who).entered_twice, 0u);
  }
}

INSTANTIATE_TEST_SUITE_P(Ports, SimulatedPortContract, testing::Range<std::size_t>(0, port_contract().size()),
                         [](const testing::TestParamInfo<std::size_t>& one) {
                           return std::string(port_contract()[one.param].name);
                         });

}  // namespace
}  // namespace reel::harness
