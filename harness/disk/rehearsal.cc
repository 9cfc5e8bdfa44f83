#include "harness/disk/rehearsal.h"

#include <algorithm>

#include "harness/disk/forgotten.h"
#include "harness/disk/shadow_disk.h"
#include "harness/unused_ports.h"
#include "io/wire/codec.h"
#include "node/driver.h"

namespace reel::harness {
namespace {

// Of the node's time: nothing at its start waits that long.
constexpr io::Duration kPatience = io::seconds(60);

// Time goes on when there is nothing else to do.
class SteppingClock final : public io::Clock {
 public:
  io::Now now() const override { return now_; }
  void wake_at(io::Instant when) override { alarm_ = when; }
  // False: there is no alarm, or it is later than that.
  bool advance(io::Duration until) {
    if (alarm_ > io::Instant{} + until) return false;
    now_.wall.ns += std::max(alarm_, now_.monotonic).ns - now_.monotonic.ns;
    now_.monotonic = std::max(alarm_, now_.monotonic);
    alarm_ = io::kNever;
    return true;
  }

 private:
  io::Now now_{};
  io::Instant alarm_ = io::kNever;
};

}  // namespace

Rehearsal rehearse_start(const std::string& directory) {
  ShadowDisk disk(directory);
  SteppingClock clock;
  NoNetwork network;
  NoService service;
  NoRemote remote;
  io::Ports ports{clock, network, disk, service, remote};
  Rehearsal rehearsal;
  node::DriverOptions options;  // whose directory it is, the directory says
  options.peer_batch_codec = &wire::kPeerBatchCodec;
  options.client_reply_codec = &wire::kClientReplyCodec;
  options.node.group.passes_over_machines = true;  // they are in their owner's program
  node::Driver driver(options, ports, nullptr,
                      [&rehearsal](const node::Stop& stop) { rehearsal.refusal = stop.why; });
  driver.on_start();
  while (rehearsal.refusal.empty() && !driver.node().ready()) {
    if (!disk.idle()) {
      driver.on_disk(disk.finish_next());
    } else if (clock.advance(kPatience)) {
      driver.on_wake();
    } else {
      rehearsal.refusal = "it waits for other nodes before it serves anybody";
    }
  }
  rehearsal.stamp = driver.stamp();
  if (rehearsal.refusal.empty()) rehearsal.status = driver.node().status();
  rehearsal.refusal = refusal_as_forgotten(directory).value_or(rehearsal.refusal);
  return rehearsal;
}

}  // namespace reel::harness
