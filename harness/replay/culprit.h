// The event after which a failure is likely: where the share of futures that fail like the recorded run rises most.
//
// Shares of a dozen futures differ by chance as much as most real rises do. So the search goes, again and again, to the largest
// rise between two neighbouring points. If chance could explain it, one of the two gets twice its futures; if not, a point is put
// between them. Where there is no room for one, the rise has to show once more in new futures alone: it was chosen for looking large.
// A rise that only makes up for a fall between the same two points is not seen, however large it is.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "harness/replay/time_travel.h"

namespace reel::harness {

// So many futures, numbered from `first` on, after so many events or the next moment at which the run can be stopped: as fork_at().
using ForkFutures = std::function<Futures(std::uint64_t events, std::uint32_t first, std::uint32_t count)>;

inline constexpr std::uint32_t kFuturesOfAPoint = 12;
inline constexpr std::uint32_t kCulpritBudget =
    200;  // the search ends after the futures of so many new points

struct Culprit {
  std::vector<Futures> curve;  // by events, without signatures: how likely the failure is after each of them
  std::size_t jump = 0;        // the largest rise is from curve[jump - 1] to curve[jump]; 0: there is none
  bool confirmed = false;      // those are neighbouring moments, and the rise is no chance
};
// Of a run of so many events. A point begins with `futures`, at least 1.
[[nodiscard]] Culprit find_culprit(std::uint64_t events, std::uint32_t futures, const ForkFutures& fork);

}  // namespace reel::harness
