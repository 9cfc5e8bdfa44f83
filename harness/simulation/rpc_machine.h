// A machine of a simulated world whose network and calls are the production RPC adapters (io/real: RpcServer, RpcNetwork,
// RpcRemote, on Cap'n Proto), over byte streams that the simulated network carries (byte_streams.h). What runs on the machine
// is written against io::Ports and notices nothing; clock and disk are the world's own.
//
// Each life has a KJ event loop of its own, which is the thread's loop only while the machine makes a step: the world calls,
// the loop runs until nothing is left to do, what was said leaves as parcels, and the earliest of all timers becomes the
// machine's alarm. KJ's time is the machine's monotonic clock. So nothing of KJ waits, and a run is repeated bit for bit.
//
// Assertions of code that KJ calls would end in KJ's own handling of exceptions. They are seen here first, the loop stops, and
// they go on to the world when it has been left.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "harness/simulation/byte_streams.h"
#include "io/ports/host.h"
#include "io/real/rpc_frame.h"
#include "io/wire/versions.h"

namespace reel::harness {

struct RpcMachineOptions {
  io::NodeId self;
  io::ClusterId cluster{1};
  std::vector<io::NodeId> nodes;  // that can be dialled
  bool serves = false;            // it is one of them: it has peers and is called; else it calls
  io::Rights rights{};            // of the calls that it makes
  bool holds_own_token = false;   // it logs in with one that can be revoked (tokens.h)
  std::map<io::NodeId, io::Rights> own_tokens;  // what those are worth here, by client
  wire::Versions versions = wire::kVersions;
  real::Framing framing_to_peers = real::Framing::checked;  // clients' frames are checked in any case
  ByteStreamOptions streams;
};

class RpcMachine final : public io::Host {
 public:
  RpcMachine(io::Ports& outside, const RpcMachineOptions& options);
  ~RpcMachine() override;
  RpcMachine(const RpcMachine&) = delete;
  RpcMachine& operator=(const RpcMachine&) = delete;

  // What the program on this machine is given.
  io::Ports& ports();
  // The program. Once, before on_start().
  void run(std::unique_ptr<io::Host> program);
  // The node knows who it is: it may be dialled from now on, and dials its peers.
  void go_online(io::Incarnation incarnation);

  void on_start() override;
  void on_wake() override;
  void on_disk(io::DiskResult result) override;
  void on_received(io::NodeId from, io::Parcel parcel) override;
  void on_peer_up(io::NodeId, io::ConnectionId) override {}  // who is connected, the adapters find out
  void on_peer_down(io::NodeId peer, io::ConnectionId) override;
  // Calls of the world itself, as fault programs make them (mischief.h), go to the program past the adapters.
  void on_call(io::CallId call, io::Rights rights, io::Parcel body) override;
  void on_call_cancelled(io::CallId call) override;

 private:
  struct Loop;
  struct Inside;
  template <class Step>
  void step(Step&& what);

  std::unique_ptr<Loop> loop_;  // outlives what runs on it
  std::unique_ptr<Inside> inside_;
};

}  // namespace reel::harness
