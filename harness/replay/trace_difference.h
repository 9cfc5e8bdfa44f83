// Where two recorded runs part, and why: what they were made from, the first event that differs, and the first choice
// before it that differs, found by playing both again.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/trace.h"

namespace reel::harness {

struct TraceDifference {
  std::vector<std::string> made_from;  // seed, options and overrides that differ, a line each
  std::optional<std::uint64_t> index;  // of the first record that differs, from the start of the run
  std::uint64_t event = 0;             // that it is, or leads to, as --until and --step count
  std::uint64_t doubted = 0;  // the first event whose effects may differ: not every chain is kept (sim::thin)
  std::optional<sim::TraceRecord> left;  // absent: that run is over by then
  std::optional<sim::TraceRecord> right;
  std::string left_event;  // the same in words; empty if this build plays it otherwise
  std::string right_event;
  // Runs of which only the last events were kept may have parted before.
  bool may_be_earlier = false;
  std::string verdict;  // how their ends differ; empty: in nothing
  std::string why;      // one sentence

  bool same() const { return made_from.empty() && !index && verdict.empty(); }
};

[[nodiscard]] TraceDifference difference_of(const sim::Trace& left, const sim::Trace& right);
// For people: a line for each fact.
[[nodiscard]] std::string describe(const TraceDifference& difference);

}  // namespace reel::harness
