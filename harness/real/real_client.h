// RealClient: a client program on an event loop of its own, talking RPC to a cluster. The program is an io::Host, most
// often a client::Driver: the very code that the simulator runs.
//
// One address that answers is enough: each node tells where the others live, also those that are down just now.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "io/real/clock.h"
#include "io/real/discovery.h"
#include "io/real/event_loop.h"
#include "node/types.h"

namespace reel::harness {

struct ConnectFlags {
  std::string connect = "127.0.0.1:7101";  // HOST:PORT[,HOST:PORT…]
  std::string token_file;
};

// A node of the cluster, or an address that was named and where nobody answered.
struct ClusterMember {
  NodeId node;  // 0: unknown
  std::string address;
  std::string error;  // why it did not answer; empty if it did, or was not asked
};

inline constexpr io::Duration kConnectPatience = io::seconds(10);

class RealClient {
 public:
  // Reads the token and finds out who lives at the addresses; refuses (CommandError) when nobody answers within
  // `patience`, or when the token is not known. `beside`: another one on this loop; what both say in a turn is written out
  // together.
  RealClient(real::Loop& loop, const ConnectFlags& flags, io::Duration patience = kConnectPatience,
             const RealClient* beside = nullptr);
  ~RealClient();

  io::Ports& ports();
  void attach(io::Host& host);
  // Those of --connect that answered, in its order: for programs that ask who they were told to ask.
  const std::vector<NodeId>& nodes() const { return nodes_; }
  // All nodes of the cluster that can be called, those that answered first: for programs that need its leader.
  std::vector<NodeId> everyone() const;
  // Its number, which keys the hashes of locks (log::lock_key).
  io::ClusterId cluster() const { return cluster_; }
  // Those, and the addresses of --connect where nobody answered.
  const std::vector<ClusterMember>& members() const { return members_; }
  // Why calls to this node fail; empty if they do not.
  std::string last_error(NodeId node) const;

 private:
  struct Wire;
  struct World;
  void discover(const std::vector<std::string>& addresses, io::Duration patience);
  void take(const real::Discovered& known, const std::vector<real::Found>& found);

  real::Loop& loop_;
  std::unique_ptr<World> world_;
  io::ClusterId cluster_;
  std::vector<NodeId> nodes_;
  std::vector<ClusterMember> members_;
};

}  // namespace reel::harness
