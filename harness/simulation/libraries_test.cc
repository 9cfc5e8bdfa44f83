#include "harness/simulation/libraries.h"

#include <gtest/gtest.h>

#include "harness/replay/recording.h"
#include "harness/replay/trace_difference.h"

namespace reel::harness {
namespace {

constexpr const char* kElsewhere = "gcc 9 with zstd 1.0.0 and Cap'n Proto 0.1.0";

sim::Trace short_run() {
  SimulationOptions options;
  options.seed = 1;
  options.setting = Setting::calm;
  options.cuts.requests = 3;
  return record(options).trace;
}

// With another release of zstd a trace was another run, and nothing said why.
TEST(Libraries, AreNamedWhenATraceDiffersElsewhere) {
  const sim::Trace here = short_run();
  ASSERT_EQ(libraries_of(here.build), libraries());
  sim::Trace other = here;
  ++other.records.back().content;
  EXPECT_FALSE(replay(other)->divergence.value().text.contains("zstd"));
  EXPECT_FALSE(difference_of(here, other).why.contains("zstd"));
  other.build = kElsewhere;
  for (const std::string& text : {replay(other)->divergence.value().text, difference_of(here, other).why}) {
    EXPECT_TRUE(text.contains("zstd 1.0.0")) << text;
    EXPECT_TRUE(text.contains(libraries())) << text;
  }
}

// Most runs are the same with other libraries, and could be refused for nothing.
TEST(Libraries, AreNoDifferenceByThemselves) {
  const sim::Trace here = short_run();
  sim::Trace other = here;
  other.build = kElsewhere;
  EXPECT_FALSE(replay(other)->divergence.has_value());
  EXPECT_TRUE(difference_of(here, other).same());
}

// A stranger's trace could write to the terminal, or break a line of JSON; an old one names a compiler only.
TEST(Libraries, OfAStrangerAreAShortPrintableLineOrNothing) {
  for (const std::string& build : std::vector<std::string>{"gcc 12.2.0", "x with ", "x with \x1b[2J",
                                                           "x with \xff", "x with " + std::string(81, 'z')}) {
    EXPECT_EQ(other_libraries(build), "") << build;
  }
}

}  // namespace
}  // namespace reel::harness
