// The contract of the ports on the real world: sockets on loopback, the kernel's clocks, all participants in one process.
#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>

#include "harness/conformance/port_world.h"
#include "io/real/clock.h"
#include "io/real/rpc_network.h"
#include "io/real/rpc_remote.h"
#include "io/real/rpc_server.h"

namespace reel::harness {
namespace {

constexpr io::ClusterId kCluster(77);
constexpr int kDescriptorsMax = 1024;

// No participant of this contract has one.
class NoDisk final : public io::Disk {
 public:
  void submit(io::DiskRequest) override {}
};

class RealPorts final : public PortWorld {
 public:
  RealPorts() {
    for (std::string& address : addresses_) {
      std::string one;
      do {
        one = free_address();  // what was free is free again at once
      } while (std::ranges::find(addresses_, one) != addresses_.end());
      address = one;
    }
    for (std::size_t who = 0; who < kContractParticipants; ++who) start(who);
    // Links are made in the background; the contract begins when they could all be used.
    (void)run_until(
        [this] {
          for (std::size_t who = 0; who < kContractNodes; ++who) {
            if (hosts_[who].ups.size() < kContractNodes - 1) return false;
          }
          return true;
        },
        io::seconds(10));
  }
  ~RealPorts() noexcept override {}  // KJ's destructors may throw, GoogleTest's may not

  ContractHost& host(std::size_t who) override { return hosts_[who]; }
  bool run_until(const std::function<bool()>& done, io::Duration limit) override {
    // Whatever is asked of a port outside of its host's steps leaves with the turn that begins here.
    loop_.request_flush();
    return loop_.run_until(done, limit);
  }
  void stop(std::size_t who) override { lives_[who].reset(); }
  void start(std::size_t who) override {
    lives_[who].reset();
    lives_[who] = std::make_unique<Life>(*this, who);
  }
  void reset(std::size_t node) override {
    for (int descriptor = 0; descriptor < kDescriptorsMax; ++descriptor) {
      sockaddr_in peer{};
      socklen_t size = sizeof peer;
      if (getpeername(descriptor, reinterpret_cast<sockaddr*>(&peer), &size) != 0 ||
          peer.sin_family != AF_INET)
        continue;
      if (addresses_[node] == inet_ntoa(peer.sin_addr) + (":" + std::to_string(ntohs(peer.sin_port))))
        shutdown(descriptor, SHUT_RDWR);
    }
  }

 private:
  struct Life {
    Life(RealPorts& world, std::size_t who)
        : clock(world.loop_),
          reactor(world.loop_),
          transport(reactor),
          dialer(world.loop_.io().provider->getNetwork()),
          network(transport, dialer, network_options(who)),
          server(transport, server_options(who)),
          remote(transport, dialer, remote_options()),
          ports{clock, network, disk, server, remote} {
      ContractHost& host = world.hosts_[who];
      host.ports = &ports;
      clock.attach(&host);
      network.attach(&host);
      server.attach(&host);
      remote.attach(&host);
      const bool is_node = who < kContractNodes;
      if (is_node) {
        server.set_incarnation(Incarnation(1));
        network.set_incarnation(Incarnation(1));
        auto address = world.loop_.io()
                           .provider->getNetwork()
                           .parseAddress(world.addresses_[who].c_str())
                           .wait(world.loop_.wait_scope());
        server.listen(address->listen());
      }
      for (std::size_t other = 0; other < kContractNodes; ++other) {
        if (!is_node) remote.set_address(id_of(other), world.addresses_[other]);
        if (is_node && other != who) network.set_peer(id_of(other), world.addresses_[other]);
      }
      host.on_start();
    }
    ~Life() noexcept {}

    real::RealClock clock;
    real::LoopReactor reactor;
    real::Transport transport;
    real::SocketDialer dialer;
    real::RpcNetwork network;
    real::RpcServer server;
    real::RpcRemote remote;
    NoDisk disk;
    io::Ports ports;
  };

  static real::RpcNetworkOptions network_options(std::size_t who) {
    real::RpcNetworkOptions options;
    options.self = id_of(who);
    options.cluster = kCluster;
    options.token = "peers";
    options.backoff_max = io::milliseconds(50);
    return options;
  }
  static real::RpcServerOptions server_options(std::size_t who) {
    real::RpcServerOptions options;
    options.self = id_of(who);
    options.cluster = kCluster;
    options.tokens = {{"writer", io::Rights::read | io::Rights::append}};
    options.peer_token = "peers";
    return options;
  }
  static real::RpcRemoteOptions remote_options() {
    real::RpcRemoteOptions options;
    options.token = "writer";
    options.backoff_max = io::milliseconds(50);
    return options;
  }

  // Of an address that only this process uses: between asking for a free port and listening on it, another test that runs beside
  // this one must not get the same.
  std::string free_address() {
    const auto process = static_cast<unsigned>(getpid());
    const std::string host =
        "127." + std::to_string(1 + process % 250) + "." + std::to_string(process / 250 % 250) + ".1";
    auto any = loop_.io().provider->getNetwork().parseAddress(host.c_str(), 0).wait(loop_.wait_scope());
    return host + ":" + std::to_string(any->listen()->getPort());
  }

  real::Loop loop_;
  std::array<std::string, kContractNodes> addresses_;
  std::array<ContractHost, kContractParticipants> hosts_;
  std::array<std::unique_ptr<Life>, kContractParticipants> lives_;
};

class RealPortContract : public testing::TestWithParam<std::size_t> {};

// What the real adapters do could be another thing than what every simulated run takes for granted.
TEST_P(RealPortContract, Holds) {
  RealPorts world;
  port_contract()[GetParam()].check(world);
  for (std::size_t who = 0; who < kContractParticipants; ++who) EXPECT_EQ(world.host(who).entered_twice, 0u);
}

INSTANTIATE_TEST_SUITE_P(Ports, RealPortContract, testing::Range<std::size_t>(0, port_contract().size()),
                         [](const testing::TestParamInfo<std::size_t>& one) {
                           return std::string(port_contract()[one.param].name);
                         });

}  // namespace
}  // namespace reel::harness
