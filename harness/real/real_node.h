// RealNode: one production node on one event loop: the Driver between a real clock, disk and network. The very code
// that the simulator runs, with other ports.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "harness/process/progress.h"
#include "harness/real/node_config.h"
#include "harness/real/node_recorder.h"
#include "harness/unused_ports.h"
#include "io/real/clock.h"
#include "io/real/disk.h"
#include "io/real/event_loop.h"
#include "io/real/rpc_network.h"
#include "io/real/rpc_server.h"
#include "node/driver.h"

namespace reel::harness {

// Why no node should be started in this process; it would stop sooner or later, and blame its disk.
[[nodiscard]] std::optional<std::string> refusal_for_few_files();

// The parts of a real node that do not depend on which host runs on it (a replica, or the writers of `bench floor`).
class RealWorld {
 public:
  // Takes a line for the operator.
  using Say = std::function<void(const std::string&)>;
  // Opens the directory and takes the port. The error is one sentence.
  [[nodiscard]] static std::expected<std::unique_ptr<RealWorld>, std::string> open(real::Loop& loop,
                                                                                   const NodeConfig& config,
                                                                                   const Say& log = say);
  ~RealWorld();

  io::Ports& ports() { return *ports_; }
  // Events go to this host from now on; it is started by the caller.
  void attach(io::Host& host);
  // From now on peers and clients are served and told this life, and connections to peers begin. Once.
  void go_online(const journal::Stamp& stamp);
  const std::string& notice() const { return disk_->notice(); }
  std::string hidden_cause() const { return disk_->hidden_cause(); }
  // Watches the node's steps when its configuration asks for a recording; else nullptr.
  NodeRecorder* recorder() { return recorder_.get(); }

 private:
  RealWorld(real::Loop& loop, const NodeConfig& config, std::unique_ptr<real::RealDisk> disk,
            std::vector<Token> tokens, const Say& log);
  std::expected<void, std::string> listen();
  std::expected<void, std::string> start_recording();

  real::Loop& loop_;
  NodeConfig config_;
  std::vector<Token> tokens_;
  real::RealClock clock_;
  real::LoopReactor reactor_;
  real::Transport transport_;
  real::SocketDialer dialer_;
  std::unique_ptr<real::RealDisk> disk_;
  std::unique_ptr<NodeRecorder> recorder_;
  real::RpcNetwork network_;
  real::RpcServer server_;
  kj::Own<kj::ConnectionReceiver> receiver_;  // until go_online()
  NoRemote remote_;
  std::optional<io::Ports> ports_;
};

class RealNode {
 public:
  struct Events {
    std::function<void()> online;  // the data directory is this node's; peers and clients are served
    std::function<void(const node::Stop&)> halted;  // the node stops for good
    // What can be said of the disk has changed; a second late at most. Not when the node halts.
    std::function<void(const node::DiskReport&)> disk{};
    RealWorld::Say log = say;  // of connections
  };
  // Refuses a directory that holds no node's data, and leaves it as it is. The error is one sentence.
  [[nodiscard]] static std::expected<std::unique_ptr<RealNode>, std::string> start(real::Loop& loop,
                                                                                   const NodeConfig& config,
                                                                                   Events events);

  const node::Node& node() const { return driver_->node(); }
  const std::string& notice() const { return world_->notice(); }
  // Once halted: the device gave an error, and to start again may help.
  bool device_failed() const { return driver_->device_failed(); }
  bool has_served() const { return driver_->node().has_served(); }

 private:
  kj::Promise<void> watch_disk();

  std::unique_ptr<RealWorld> world_;
  std::unique_ptr<node::Driver> driver_;
  real::Loop* loop_ = nullptr;
  std::function<void(const node::DiskReport&)> tell_;
  DiskCondition told_ = DiskCondition::ok;
  kj::Promise<void> watching_ = nullptr;
};

// Makes a data directory. The clock numbers its first life, which is later than that of `who`. The error is one sentence.
[[nodiscard]] std::expected<void, std::string> init_directory(
    const std::string& directory, const journal::SuperblockContent& who, const std::vector<NodeId>& voters,
    std::uint32_t partitions, const journal::Options& options, journal::Past past = journal::Past::none);

}  // namespace reel::harness
