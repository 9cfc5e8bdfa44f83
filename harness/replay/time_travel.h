// Going through a recorded run: to a moment, forward and backward from there, and into other futures.
//
// Backward is forward from an earlier checkpoint: a process that fork(2) left behind, waiting (fiber stacks cannot be
// copied within one). Other futures are forks, too: the same past, and from one moment on choices of another seed.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <string>
#include <vector>

#include "harness/replay/inspection.h"
#include "harness/replay/trial.h"
#include "sim/trace.h"

namespace reel::harness {

// Plays a trace up to a moment and calls `look` there, once; at the run's end if that comes first. The run is held against
// the trace on the way, and some events beyond: what `look` saw counts only if there is no error. The error is a sentence: it is
// another run, or one of options that this build does not know. Of a run that ends its process there are no records:
// replay_end() says whether it is the same, and after how many entries of the world's queue it has to stop.
[[nodiscard]] std::expected<void, std::string> play_until(const sim::Trace& trace, const Moment& moment,
                                                          const std::function<void(Simulation&)>& look,
                                                          std::uint64_t entries_max = UINT64_MAX);

// Reads commands, a line each, from the file descriptor `in` until its end or "quit", and prints what they ask for. The
// error is a sentence.
[[nodiscard]] std::expected<void, std::string> step_through(const sim::Trace& trace, int in);

// A run whose other futures are asked for.
struct Past {
  Trial trial;
  std::uint64_t events = 0;
  std::string signature;  // of its failure (trial.h); empty: it passes
};
// The error is a sentence: options that this build does not know.
[[nodiscard]] std::expected<Past, std::string> past_of(const sim::Trace& trace);

struct Futures {
  std::uint64_t events = 0;  // of the past that they share
  io::Instant time;
  std::string last;  // what its last event was
  std::uint32_t count = 0;
  std::uint32_t failed = 0;             // in any way
  std::uint32_t alike = 0;              // as the past's own future did
  std::uint32_t unended = 0;            // took too long, were killed, or could not be started
  std::vector<std::string> signatures;  // of each that failed, in order
};
// `count` futures from a moment on, `jobs` at once. They are numbered from `first` on, and depend on the past, the moment and
// their number alone. If the run ends before the moment, so do its futures: they are that run.
[[nodiscard]] Futures fork_at(const Past& past, const Moment& moment, std::uint32_t count, std::uint32_t jobs,
                              std::uint32_t first = 0);

}  // namespace reel::harness
