// What the callbacks of a real application do, and those of a test seldom: they take time, and they call the library that has called them.
//
// Time passes within a turn: the program's clock runs ahead of its machine's. Until that has caught up the program hears nothing, and
// the calls that it has made since are held back. So the world sees a thread that was blocked.
//
// Cost: a choice for each callback of a client that has the habit.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "harness/simulation/workloads/client_choices.h"
#include "io/ports/host.h"
#include "sim/world.h"

namespace reel::harness {

// Of one client, through all its lives. It has either habit or not, and keeps to it while `is_allowed`.
class CallbackHabits {
 public:
  CallbackHabits(sim::Decisions& decisions, NodeId client, std::function<bool()> is_allowed);
  CallbackHabits(const CallbackHabits&) = delete;
  CallbackHabits& operator=(const CallbackHabits&) = delete;

  // One life of the program.
  [[nodiscard]] std::unique_ptr<io::Host> run(io::Ports& ports, const sim::HostFactory& program);

  // From a callback, with the program's clock. Now and then it takes from a millisecond to four seconds.
  void work(io::Instant now);
  // Whether this callback is to call the library.
  [[nodiscard]] bool reenters();
  bool is_slow() const { return is_slow_; }
  io::Instant busy_until() const { return busy_until_; }

 private:
  std::uint64_t draws_ = 0;
  ClientChoices choices_;
  std::function<bool()> is_allowed_;
  bool is_slow_;
  bool is_reentrant_;
  io::Instant busy_until_;
};

}  // namespace reel::harness
