#include "harness/real/real_client.h"

#include <algorithm>

#include "harness/process/random_bits.h"
#include "harness/process/refusal.h"
#include "harness/real/node_config.h"
#include "harness/unused_ports.h"

namespace reel::harness {
namespace {

std::vector<std::string> split(const std::string& list) {
  std::vector<std::string> addresses;
  for (std::size_t at = 0; at <= list.size();) {
    const std::size_t comma = std::min(list.find(',', at), list.size());
    addresses.push_back(list.substr(at, comma - at));
    check_address(addresses.back(), "--connect", Exit::usage);
    at = comma + 1;
  }
  return addresses;
}

using Cause = real::NotDiscovered::Cause;

const char* advice_on(Cause cause) {
  switch (cause) {
    case Cause::silence: return ": start the cluster, or correct --connect";
    case Cause::unauthorized: return ": use its cluster's token file";
    case Cause::two_clusters: return ": correct --connect";
    case Cause::incompatible: break;  // its text has some
  }
  return "";
}

real::RpcRemoteOptions remote_options(const std::string& token) {
  real::RpcRemoteOptions options;
  options.token = token;
  options.seed = random_bits();
  return options;
}

}  // namespace

struct RealClient::Wire {
  explicit Wire(real::Loop& loop)
      : reactor(loop), transport(reactor), dialer(loop.io().provider->getNetwork()) {}

  real::LoopReactor reactor;
  real::Transport transport;
  real::SocketDialer dialer;
};

struct RealClient::World {
  World(real::Loop& loop, const std::string& token, std::shared_ptr<Wire> its)
      : clock(loop), wire(std::move(its)), remote(wire->transport, wire->dialer, remote_options(token)) {}

  real::RealClock clock;
  std::shared_ptr<Wire> wire;
  real::RpcRemote remote;
  NoDisk disk;
  NoNetwork network;
  NoService service;
  io::Ports ports{clock, network, disk, service, remote};
};

RealClient::RealClient(real::Loop& loop, const ConnectFlags& flags, io::Duration patience,
                       const RealClient* beside)
    : loop_(loop) {
  if (flags.token_file.empty()) misuse("--token-file is missing: `reel up` makes one in its directory");
  const std::vector<Token> tokens = read_tokens(flags.token_file);
  world_ = std::make_unique<World>(loop, tokens.front().secret,
                                   beside != nullptr ? beside->world_->wire : std::make_shared<Wire>(loop));
  discover(split(flags.connect), patience);
}

RealClient::~RealClient() = default;

void RealClient::discover(const std::vector<std::string>& addresses, io::Duration patience) {
  const io::Instant deadline = real::monotonic_now() + patience;
  while (true) {
    const std::vector<real::Found> found = world_->remote.discover(addresses).wait(loop_.wait_scope());
    if (loop_.heard_stop_signal()) refuse("interrupted: nothing was sent");
    const auto known = real::learn_cluster(world_->remote, found);
    if (known) return take(*known, found);
    const real::NotDiscovered& why = known.error();
    if (why.cause != Cause::silence || real::monotonic_now() >= deadline)
      refuse(why.text + advice_on(why.cause));
    loop_.io().provider->getTimer().afterDelay(200 * kj::MILLISECONDS).wait(loop_.wait_scope());
  }
}

void RealClient::take(const real::Discovered& known, const std::vector<real::Found>& found) {
  cluster_ = known.cluster;
  for (const real::Member& member : known.nodes) {
    if (nodes_.size() < known.answered) nodes_.push_back(member.node);
    members_.push_back({member.node, member.address, ""});
  }
  for (const real::Found& one : found) {
    if (one.node.value != 0) continue;
    const auto listed = std::ranges::find(members_, one.address, &ClusterMember::address);
    if (listed == members_.end()) {
      members_.push_back({NodeId(), one.address, one.error});
    } else {
      listed->error = one.error;
    }
  }
}

std::vector<NodeId> RealClient::everyone() const {
  std::vector<NodeId> nodes;
  for (const ClusterMember& member : members_) {
    if (member.node.value != 0) nodes.push_back(member.node);
  }
  return nodes;
}

std::string RealClient::last_error(NodeId node) const { return world_->remote.last_error(node); }

io::Ports& RealClient::ports() { return world_->ports; }

void RealClient::attach(io::Host& host) {
  world_->clock.attach(&host);
  world_->remote.attach(&host);
}

}  // namespace reel::harness
