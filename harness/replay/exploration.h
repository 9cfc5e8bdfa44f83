// Counterexamples of an exploration as traces: the same files as recorded runs (sim/trace.h), with the option `kind` =
// `exploration`, the bounds, and one option for each act. They are played by model/explorer/playback.h.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/explorer/playback.h"
#include "sim/trace.h"

namespace reel::harness {

struct Counterexample {
  explorer::Bounds bounds;
  std::vector<explorer::Act> acts;
};

[[nodiscard]] bool is_exploration(const sim::Trace& trace);
// Requires that the acts can be played.
[[nodiscard]] sim::Trace trace_of(const Counterexample& counterexample);
// The error is a sentence.
[[nodiscard]] std::expected<Counterexample, std::string> counterexample_of(const sim::Trace& trace);

struct PlayedCounterexample {
  std::vector<std::string> steps;  // a line each, for people
  std::optional<model::Violation> violation;
  std::uint64_t chain = 0;
  std::optional<std::string> impossible;  // one sentence: this act cannot happen any more
};
[[nodiscard]] PlayedCounterexample play(const Counterexample& counterexample);

// Time travel. Both require that the acts can be played.
inline constexpr const char* kCounterexamplesHaveNoTime =
    "a counterexample has no time: give a number of steps";
// After so many steps, or all: what a node ("node2"; empty: each) remembers, has on its disk, and is sent. nullopt: there is no such node.
[[nodiscard]] std::optional<std::string> inspect(const Counterexample& counterexample, std::uint64_t steps,
                                                 std::string_view node);
// Reads commands (step_command.h) from the file descriptor `in`, and prints what they ask for.
void step_through(const Counterexample& counterexample, int in);

}  // namespace reel::harness
