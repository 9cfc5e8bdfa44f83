// Trials: runs that may fail, abort or hang, each in a process of its own, several at once. What they find does not depend
// on how many run at once.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "harness/simulation/simulation.h"
#include "sim/trace.h"

namespace reel::harness {

// Unless somebody says otherwise, a run that takes longer counts as dead.
inline constexpr std::uint32_t kRunCpuSecondsMax = 300;

// One run: everything that it depends on.
struct Trial {
  SimulationOptions options;
  std::vector<sim::Override> overrides{};
  Simulation::Between between{};  // for tests that break things
};

// What a shrinker must keep: oracle, site, and the words of the complaint without its numbers, names of files and
// examples; of a process that died, what it died of and the innermost frames. Two failures of one signature are taken for the
// same bug.
[[nodiscard]] std::string signature_of(const sim::TraceFailure& failure);

enum class TrialEnd : std::uint8_t {
  passed,
  failed,    // an oracle or an assertion said so
  crashed,   // the process died
  unending,  // a step that does not end, or above the bounds of TrialLimits
};
// The oracle of those that crashed or did not end.
inline constexpr const char* kProcess = "process";
// Of a process that ended with this status of wait(2). Where that is known, kDiedAt and the place follow in its text.
[[nodiscard]] sim::TraceFailure death_of(int status);
inline constexpr const char* kDiedAt = ", at ";

struct TrialOutcome {
  TrialEnd end = TrialEnd::passed;
  sim::TraceFailure failure;  // unless it passed
  int signal = 0;             // crashed: what it died of
  std::int64_t time_ns = 0;  // of the world, at the end; of what crashed or did not end, after its last event
  std::uint64_t events = 0;  // likewise
  std::uint64_t chain = 0;   // likewise
  std::uint64_t entries = 0;  // when asked for: of the world's queue, those that were done with
  std::uint64_t commits = 0;
  std::vector<sim::Override>
      draws;  // when asked for: those that are not neutral, in order, without identities

  // Every failure has the empty signature.
  bool has(const std::string& signature) const {
    return end != TrialEnd::passed && (signature.empty() || signature_of(failure) == signature);
  }
};

struct TrialLimits {
  std::uint64_t events_max = UINT64_MAX;   // of the world; the run counts as unending beyond
  std::uint32_t cpu_seconds_max = 20;      // likewise
  io::Instant time_max = io::kNever;       // of the world: what has not failed by then passes
  std::uint32_t jobs = 1;                  // processes at once
  std::optional<io::Duration> patience{};  // Simulation::lose_patience_after
};

[[nodiscard]] TrialOutcome run_trial(const Trial& trial, const TrialLimits& limits, bool wants_draws = false);

// The trace of a run that ends its process or does not end: no events, but how many there were, and the chain after them.
[[nodiscard]] sim::Trace trace_of_end(const Trial& trial, const TrialOutcome& outcome);
[[nodiscard]] bool ends_its_process(const sim::Trace& trace);
struct ReplayedEnd {
  std::string difference;     // empty: it ended in the same way, after the same events
  std::uint64_t entries = 0;  // as in TrialOutcome
};
// Plays it again in a process of its own.
[[nodiscard]] ReplayedEnd replay_end(const sim::Trace& trace, const SimulationOptions& options);

struct Found {
  std::size_t index = 0;
  TrialOutcome outcome;
};
// The first of them that has this signature, in their order; nullopt if none does. Those behind it may run, too,
// and are stopped.
[[nodiscard]] std::optional<Found> first_with(const std::string& signature, std::span<const Trial> trials,
                                              const TrialLimits& limits);

}  // namespace reel::harness
