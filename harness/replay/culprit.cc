#include "harness/replay/culprit.h"

#include <algorithm>
#include <map>

#include "io/ports/assert.h"

namespace reel::harness {
namespace {

constexpr std::uint64_t kFirstStretches = 10;
// In standard errors: of a rise that is worth a closer look, and of one that is believed.
constexpr double kPromising = 2;
constexpr double kConvincing = 3;

double share_of(const Futures& point) { return static_cast<double>(point.alike) / point.count; }

// The z-test of two proportions, one-sided.
bool rises(const Futures& before, const Futures& after, double standard_errors) {
  const double rise = share_of(after) - share_of(before);
  const double pooled = static_cast<double>(before.alike + after.alike) / (before.count + after.count);
  const double variance = pooled * (1 - pooled) * (1.0 / before.count + 1.0 / after.count);
  return rise > 0 && rise * rise >= standard_errors * standard_errors * variance;
}

class CulpritSearch {
 public:
  CulpritSearch(std::uint32_t futures, const ForkFutures& fork) : futures_(futures), fork_(fork) {}

  Culprit run(std::uint64_t events) {
    for (std::uint64_t i = 0; i <= kFirstStretches; ++i) sample(events * i / kFirstStretches, futures_);
    while (found_.jump != 0 && !found_.confirmed && forked_ < kCulpritBudget * futures_) look_closer();
    return std::move(found_);
  }

 private:
  void look_closer() {
    const std::size_t jump = found_.jump;
    const Futures before = found_.curve[jump - 1];
    const Futures after = found_.curve[jump];
    const std::uint64_t room = asked_as_.at(after.events) - before.events;
    if (!rises(before, after, kPromising)) {
      const Futures& poorer = before.count < after.count ? before : after;
      sample(poorer.events, poorer.count);
    } else if (room > 1) {
      sample(before.events + room / 2, futures_);
    } else {
      const std::uint32_t count = std::max({4 * futures_, before.count, after.count});
      const Futures new_before = sample(before.events, count);
      const Futures new_after = sample(after.events, count);
      found_.confirmed = found_.jump == jump && rises(new_before, new_after, kConvincing);
    }
  }

  // Gives the new futures alone.
  Futures sample(std::uint64_t events, std::uint32_t count) {
    Futures fresh = fork_(events, forked_, count);
    REEL_CHECK(fresh.count == count && fresh.events >= events);
    forked_ += count;
    fresh.signatures.clear();
    const auto [asked, is_new] = asked_as_.emplace(fresh.events, events);
    asked->second = std::min(asked->second, events);
    const auto point = std::ranges::lower_bound(found_.curve, fresh.events, {}, &Futures::events);
    if (is_new) {
      found_.curve.insert(point, fresh);
    } else {
      point->count += fresh.count;
      point->failed += fresh.failed;
      point->alike += fresh.alike;
      point->unended += fresh.unended;
    }
    found_.jump = largest_rise();
    return fresh;
  }

  std::size_t largest_rise() const {
    std::size_t best = 0;
    double most = 0;
    for (std::size_t i = 1; i < found_.curve.size(); ++i) {
      const double rise = share_of(found_.curve[i]) - share_of(found_.curve[i - 1]);
      if (rise <= most) continue;
      best = i;
      most = rise;
    }
    return best;
  }

  std::uint32_t futures_;
  const ForkFutures& fork_;
  std::uint32_t forked_ = 0;
  // Of each point, the fewest events that led to it: one step of the world may be several events.
  std::map<std::uint64_t, std::uint64_t> asked_as_;
  Culprit found_;
};

}  // namespace

Culprit find_culprit(std::uint64_t events, std::uint32_t futures, const ForkFutures& fork) {
  REEL_CHECK(futures > 0);
  return CulpritSearch(futures, fork).run(events);
}

}  // namespace reel::harness
