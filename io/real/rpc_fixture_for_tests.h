// A server, clients and peers on one loop, over loopback sockets: what tests of the RPC adapters begin with.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "io/real/rpc_host_for_tests.h"
#include "io/real/rpc_messages.h"
#include "io/real/rpc_network.h"
#include "io/real/rpc_remote.h"
#include "io/real/rpc_server.h"

namespace reel::real {

inline constexpr io::ClusterId kCluster(77);

inline RpcServerOptions server_options(NodeId self) {
  RpcServerOptions options;
  options.self = self;
  options.cluster = kCluster;
  options.tokens = {{"reader", io::Rights::read},
                    {"writer", io::Rights::read | io::Rights::append},
                    {"operator", io::Rights::read | io::Rights::append | io::Rights::admin}};
  options.peer_token = "peers";
  return options;
}

class Rpc : public testing::Test {
 protected:
  ~Rpc() noexcept override {}  // KJ's destructors may throw, GoogleTest's may not

  // A server on a free port of this machine, or on the given one.
  void serve(RpcServerOptions options, unsigned port = 0) {
    server.reset();
    server.emplace(transport, std::move(options));
    server->attach(&host);
    host.service = &*server;
    auto address = loop.io().provider->getNetwork().parseAddress("127.0.0.1", port).wait(loop.wait_scope());
    auto receiver = address->listen();
    port_ = receiver->getPort();
    server->listen(kj::mv(receiver));
  }
  void stop_serving() {
    host.service = nullptr;
    server.reset();
  }
  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }

  RpcRemote& remote(const std::string& token) {
    RpcRemoteOptions options;
    options.token = token;
    remote_.emplace(transport, dialer, options);
    remote_->attach(&client);
    remote_->set_address(NodeId(1), address());
    return *remote_;
  }
  RpcNetwork& network(NodeId self, const std::string& token = "peers", io::ClusterId cluster = kCluster) {
    RpcNetworkOptions options;
    options.self = self;
    options.cluster = cluster;
    options.token = token;
    options.backoff_max = io::milliseconds(50);
    network_.emplace(transport, dialer, options);
    network_->attach(&sender);
    return *network_;
  }
  bool until(const std::function<bool()>& done) { return loop.run_until(done, io::seconds(10)); }
  void settle() {
    (void)loop.run_until([] { return false; }, io::milliseconds(50));
  }

  // A connection of a stranger who speaks what he likes.
  kj::Own<kj::AsyncIoStream> stranger() { return dialer.dial(address()).wait(loop.wait_scope()); }
  // A client that was written from the schema alone.
  capnp::Capability::Client raw_client() {
    raw = kj::heap<RpcConnection>(transport, stranger(), Framing::plain);
    return raw->bootstrap();
  }
  schema::Session::Client raw_session(const std::string& token) {
    auto request = raw_client().castAs<schema::Reel>().loginRequest();
    request.setToken(token.c_str());
    write(request, wire::kVersions);
    return request.send().wait(loop.wait_scope()).getSession();
  }
  schema::PeerLink::Client raw_link(std::uint64_t node) {
    auto request = raw_client().castAs<schema::PeerEntrance>().loginRequest();
    request.setToken("peers");
    auto link = request.send().getPeers().linkRequest();
    link.setNode(node);
    link.setCluster(kCluster.value);
    return link.send().getLink();
  }

  Loop loop;
  LoopReactor reactor{loop};
  std::vector<std::string> notices;
  Transport transport{reactor, [this](const std::string& line) { notices.push_back(line); }};
  SocketDialer dialer{loop.io().provider->getNetwork()};
  RecordingHost host;
  RecordingHost client;
  RecordingHost sender;
  std::optional<RpcServer> server;
  kj::Own<RpcConnection> raw;
  unsigned port_ = 0;
  std::optional<RpcRemote> remote_;
  std::optional<RpcNetwork> network_;
};

}  // namespace reel::real
