// Whether a node's alarm knows all that waits for a time. A deadline that is missing from it is met with the next heartbeat, and nobody
// complains of some milliseconds. But a node is sometimes woken early (node.wakes_early): if that found nothing to do, and the next event is
// another such wake-up, then only time has passed, and none that the node has named.
//
//   oversleep   it does something all the same
//
// Not judged is what a node looks for with its heartbeats on purpose: a disk that hangs, the pauses between attempts at damage and at files
// that could not be opened, and the time after which a call is refused. Rare waits have tests: node/alarms_test.cc.
//
// Cost: O(1) a step; O(partitions) if an early wake-up does something.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "model/violation.h"
#include "node/node.h"

namespace reel::harness {

class AlarmWatch {
 public:
  explicit AlarmWatch(std::size_t nodes) : lives_(nodes) {}

  // Of every step of every node, whose ids are 1 to `nodes`.
  [[nodiscard]] std::optional<model::Violation> on_step(const node::Node& node, io::Instant now,
                                                        const node::Event& event,
                                                        const node::Effects& effects);

 private:
  struct Life {
    io::Instant idle_until{INT64_MIN};
    bool woke_in_vain = false;  // in its last step
  };

  std::vector<Life> lives_;
};

}  // namespace reel::harness
