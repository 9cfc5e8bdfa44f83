// How far a simulated client has come with its operations, through all its lives.
#pragma once

#include <cstdint>

namespace reel::harness {

struct OperationCount {
  std::uint32_t begun = 0;
  std::uint32_t ended = 0;  // answered, or open for ever

  bool any_open() const { return ended < begun; }
  // At the beginning of a life: nobody waits any more for what the last one left open.
  void give_up_open() { ended = begun; }
};

}  // namespace reel::harness
