// What somebody who steps through a trace asks for, a line at a time: next [N], back [N], go MOMENT, inspect [MACHINE], quit.
#pragma once

#include <cstdint>
#include <string>

#include "harness/replay/inspection.h"

namespace reel::harness {

struct StepCommand {
  enum class Verb : std::uint8_t { go, inspect, quit };

  Verb verb = Verb::quit;
  Moment moment{};        // go
  std::string machine{};  // inspect; empty: all replicas
};

// The next command from the file descriptor `in`, given after `here` events; at the input's end: quit. Prompts on a terminal, and
// says what is wrong with lines that are none. Reads nothing behind the line: that belongs to whichever process goes on.
[[nodiscard]] StepCommand read_step_command(int in, std::uint64_t here);

}  // namespace reel::harness
