#include "harness/bench/interval.h"

#include <algorithm>

#include "harness/process/refusal.h"
#include "io/real/clock.h"

namespace reel::harness {
namespace {

constexpr io::Duration kWatchEvery = io::milliseconds(500);
constexpr io::Duration kAskEvery = io::milliseconds(20);

double seconds_of(io::Duration span) { return static_cast<double>(span.ns) / 1e9; }

}  // namespace

double run_measured(real::Loop& loop, const Interval& interval, const std::string& error,
                    const std::function<void(bool)>& mark, const std::function<void(double)>& watch) {
  const auto run = [&](io::Instant end, const std::function<bool()>& enough,
                       const std::function<void()>& look) {
    for (io::Duration left = end - real::monotonic_now(); left.ns > 0; left = end - real::monotonic_now()) {
      if (enough && enough()) return;
      const bool ended = loop.run_for(std::min(left, enough ? kAskEvery : kWatchEvery));
      if (!error.empty()) refuse(error);
      if (!ended) refuse("interrupted");
      look();
    }
  };
  run(real::monotonic_now() + interval.warm_up, {}, [&] { watch(0); });
  mark(true);
  const io::Instant began = real::monotonic_now();
  run(began + interval.duration, interval.enough, [&] { watch(seconds_of(real::monotonic_now() - began)); });
  const double seconds = seconds_of(real::monotonic_now() - began);
  mark(false);
  return seconds;
}

}  // namespace reel::harness
