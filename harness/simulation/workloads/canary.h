// Canary requests. What has a deadline ends whether or not anything works, so a client that a storm has wedged would count as answered.
// Hence each such client, as the storm left it, makes some last requests of the settled core, again and again until they succeed.
#pragma once

#include "io/ports/time.h"

namespace reel::harness {

// Between the run and one client.
struct Canary {
  // A client that has nothing else to do looks so often whether it is due.
  static constexpr io::Duration kLook = io::milliseconds(100);

  enum class State { to_come, due, over } state{};
  const char* request = "a commit";  // that has yet to succeed

  bool is_due() const { return state == State::due; }
  bool is_over() const { return state == State::over; }
  void end() { state = State::over; }
};

}  // namespace reel::harness
