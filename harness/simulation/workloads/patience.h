// How long simulated clients wait for one operation, and what that allows them to expect.
#pragma once

#include <algorithm>
#include <cstddef>

#include "io/ports/time.h"

namespace reel::harness {

inline constexpr io::Duration kPatience = io::seconds(4);
// What a submitter has after its deadline to find out what became of a transaction.
inline constexpr io::Duration kGrace = io::seconds(2);
// How late a program may hear of an end that is due: its alarm may come late, and what is submitted again at once waits a
// turn.
inline constexpr io::Duration kSlack = io::milliseconds(200);

constexpr io::Duration doubled(io::Duration span, std::size_t times) {
  constexpr std::size_t kTimesMax = 20;  // beyond the end of any run
  return {span.ns << std::min(times, kTimesMax)};
}

}  // namespace reel::harness
