#include "harness/replay/culprit.h"

#include <gtest/gtest.h>

#include <optional>

#include "io/ports/checksum.h"

namespace reel::harness {
namespace {

using PerCent = std::function<std::uint64_t(std::uint64_t events)>;

// Of a run of 9,000 events whose futures fail so often, and that can be stopped after every `step` of them.
std::optional<std::uint64_t> blamed(std::uint64_t seed, const PerCent& fails, std::uint64_t step = 1) {
  const Culprit culprit = find_culprit(
      9000, kFuturesOfAPoint, [&](std::uint64_t events, std::uint32_t first, std::uint32_t count) {
        Futures futures;
        futures.events = (events + step - 1) / step * step;
        futures.count = count;
        for (std::uint32_t number = first; number < first + count; ++number) {
          if (io::keyed_hash(seed, {futures.events, number}) % 100 < fails(futures.events)) ++futures.alike;
        }
        return futures;
      });
  return culprit.confirmed ? std::optional(culprit.curve[culprit.jump].events) : std::nullopt;
}

// Where many futures fail on both sides of the jump, the luck of a dozen would be blamed on some harmless event.
TEST(Culprit, IsFoundInSpiteOfChance) {
  int right = 0;
  int wrong = 0;
  for (std::uint64_t seed = 1; seed <= 500; ++seed) {
    const auto event = blamed(seed, [seed](std::uint64_t events) { return events < 17 * seed ? 40u : 85u; });
    if (event) ++(*event == 17 * seed ? right : wrong);
  }
  EXPECT_GE(right, 475);
  EXPECT_LE(wrong, 5);
}

// Some rise is always the largest, also where no event matters more than its neighbours.
TEST(Culprit, IsNotInvented) {
  int invented = 0;
  for (std::uint64_t seed = 1; seed <= 250; ++seed) {
    if (blamed(seed, [](std::uint64_t) { return 50u; })) ++invented;
    if (blamed(seed, [](std::uint64_t events) { return events / 90; })) ++invented;
  }
  EXPECT_LE(invented, 5);
  EXPECT_EQ(blamed(1, [](std::uint64_t) { return 100u; }), std::nullopt);
}

// The search could try for ever to stop the run in the middle of one step.
TEST(Culprit, MayBeAStepOfSeveralEvents) {
  EXPECT_EQ(blamed(1, [](std::uint64_t events) { return events < 4003 ? 0u : 100u; }, 5), 4005u);
}

}  // namespace
}  // namespace reel::harness
