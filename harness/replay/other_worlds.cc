#include "harness/replay/other_worlds.h"

#include <algorithm>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"

namespace reel::harness {
namespace {

// From what a parcel takes to a good part of an election timeout, each power of two alike.
constexpr io::Duration kShiftMin = io::microseconds(500);
constexpr std::uint64_t kShiftDoublings = 8;
constexpr std::uint64_t kFarTries = 100;
constexpr std::uint64_t kWorldsPerJob = 16;  // that are made at once

enum class Varied : std::uint64_t { distance, doublings, shift, all, program };

}  // namespace

Trial OtherWorlds::next(Trial candidate) {
  Cuts& cuts = candidate.options.cuts;
  REEL_CHECK(cuts.plan.has_value());
  std::vector<sim::FaultProgram>& programs = cuts.plan->programs;
  if (++made_ == cuts.respin) ++made_;
  const auto below = [this](Varied what, std::uint64_t bound, std::uint64_t which = 0) {
    return io::keyed_hash(made_, {static_cast<std::uint64_t>(what), which}) % bound;
  };
  const std::uint64_t far_eighths = far_failed_ ? 6 : is_rare() ? 1 : 4;
  if (programs.empty() || below(Varied::distance, 8) < far_eighths) {
    cuts.respin = made_;
    return candidate;
  }
  const auto reach = static_cast<std::uint64_t>(kShiftMin.ns) << below(Varied::doublings, kShiftDoublings);
  const io::Duration shift = sim::span_of(below(Varied::shift, 2 * reach)) - sim::span_of(reach);
  // All of them against timers and clients, or some against the others.
  const bool all = below(Varied::all, 2) == 0;
  const std::uint32_t surely = programs[below(Varied::program, programs.size())].id;
  for (sim::FaultProgram& program : programs) {
    if (!all && program.id != surely && below(Varied::program, 2, program.id) == 0) continue;
    if (program.start + shift < io::Instant{Simulation::kQuietStart.ns / 2}) continue;
    program.start = program.start + shift;
    program.end = program.end + shift;
  }
  return candidate;
}

void OtherWorlds::learn(const Trial& candidate, const Trial& tried, bool failed) {
  if (tried.options.cuts.respin == candidate.options.cuts.respin) return;
  far_failed_ = far_failed_ || failed;
  if (!failed) ++far_in_vain_;
}

bool OtherWorlds::is_rare() const { return !far_failed_ && far_in_vain_ >= kFarTries; }

std::optional<Trial> first_failing_world(const Trial& trial, const std::string& signature,
                                         std::uint64_t worlds, const TrialLimits& limits,
                                         const std::function<void(std::uint64_t)>& progress) {
  if (first_with(signature, {&trial, 1}, limits)) return trial;
  Trial planned = trial;
  if (!planned.options.cuts.plan)
    planned.options.cuts.plan = Simulation(trial.options, trial.overrides).plan();
  OtherWorlds others;
  for (std::uint64_t done = 0; done < worlds;) {
    std::vector<Trial> part(std::min(kWorldsPerJob * std::max(1u, limits.jobs), worlds - done));
    for (Trial& each : part) each = others.next(planned);
    if (const auto found = first_with(signature, part, limits)) return std::move(part[found->index]);
    done += part.size();
    progress(done);
  }
  return std::nullopt;
}

}  // namespace reel::harness
