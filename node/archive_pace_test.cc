#include "node/archive_pace.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <optional>

namespace reel::node {
namespace {

constexpr ArchivePaceOptions kOptions{.bytes_per_second = 10u << 20, .answer_bytes = 1u << 20};
constexpr io::Duration kMoment = io::milliseconds(50);

// Those who ask, each of them again as soon as it is answered, for so long; the disk has read so much ahead. How many bytes each
// has got.
template <std::size_t kAskers>
std::array<std::uint64_t, kAskers> bring(ArchivePace& pace, bool writes, io::Duration span,
                                         std::uint64_t at_hand = UINT64_MAX) {
  std::array<std::uint64_t, kAskers> got{};
  std::array<std::optional<ArchivePace::Turn>, kAskers> turns;
  Lsn last;
  const io::Instant begin{5'000'000'000};
  for (io::Instant now = begin; now < begin + span; now = now + io::microseconds(500)) {
    if (writes) pace.look(now, ++last);
    for (std::size_t i = 0; i < kAskers; ++i) {
      if (!turns[i]) turns[i] = pace.turn(now);
      if (pace.opens(*turns[i]) > now) continue;
      const std::uint64_t bytes = std::min(pace.answer_bytes(now), at_hand);
      got[i] += bytes;
      pace.brought(*turns[i], bytes);
      turns[i].reset();
    }
  }
  return got;
}

// Could a node that comes back take the disk from those who append, or wait for ever because they never stop?
TEST(ArchivePace, WhoeverAppendsLeavesTheRestARate) {
  ArchivePace pace(kOptions, kMoment);
  const auto got = bring<3>(pace, true, io::seconds(10));
  std::uint64_t all = 0;
  for (const std::uint64_t each : got) {
    EXPECT_GT(each, 30u << 20) << "everybody has their turn";
    all += each;
  }
  EXPECT_GE(all, 99u << 20);
  EXPECT_LE(all, 102u << 20);
}

// Could answers that have little take as long as those that have much?
TEST(ArchivePace, TheRateIsOfWhatIsBrought) {
  ArchivePace pace(kOptions, kMoment);
  std::uint64_t all = 0;
  for (const std::uint64_t each : bring<3>(pace, true, io::seconds(10), 40'000)) all += each;
  EXPECT_GE(all, 95u << 20);
  EXPECT_LE(all, 102u << 20);
}

// Could the rate hold only between the pauses in which whoever asks seals a segment? Or a long pause be made good at once, at the
// cost of those who append?
TEST(ArchivePace, ShortPausesAreMadeGoodAndLongOnesAreNot) {
  const auto at_once_after = [](io::Duration pause) {
    ArchivePace pace(kOptions, kMoment);
    Lsn last;
    const io::Instant begin{5'000'000'000};
    const io::Instant end = begin + pause;
    for (io::Instant now = begin; now <= end; now = now + io::milliseconds(1)) pace.look(now, ++last);
    int answers = 0;
    while (pace.turn(end).at == end) ++answers;
    return answers;
  };
  EXPECT_EQ(at_once_after(io::Duration{0}), 1);
  EXPECT_EQ(at_once_after(kMoment), 2);
  EXPECT_EQ(at_once_after(io::seconds(10)), 3);
}

// Could a node be held back although nobody appends?
TEST(ArchivePace, NothingElseToDoMeansAtOnce) {
  ArchivePace pace(kOptions, kMoment);
  EXPECT_GE(bring<1>(pace, false, io::seconds(1))[0], 1000u << 20);
  const io::Instant now{20'000'000'000};
  pace.look(now, Lsn(1'000'000));
  for (int i = 0; i < 100; ++i) (void)pace.turn(now);
  const ArchivePace::Turn late = pace.turn(now);
  EXPECT_GT(late.at, now + io::seconds(4));
  EXPECT_LE(pace.opens(late), now + io::seconds(1)) << "by then the last append is long ago";
}

// Could an answer take so long at a low rate that whoever asked turns to somebody else, and to the next one after that?
TEST(ArchivePace, AnAnswerTakesNoLongerThanAMoment) {
  ArchivePace pace({.bytes_per_second = 1u << 20, .answer_bytes = 1u << 20}, kMoment);
  const io::Instant now{1'000'000'000};
  EXPECT_EQ(pace.answer_bytes(now), 1u << 20);
  pace.look(now, Lsn(1));
  const ArchivePace::Turn first = pace.turn(now);
  EXPECT_EQ(first.at, now);
  EXPECT_LE(pace.turn(now).at, now + kMoment);
  // One block is always brought, however large; those that follow wait for it.
  pace.brought(first, 1u << 20);
  EXPECT_GT(pace.turn(now).at, now + io::milliseconds(900));
}

}  // namespace
}  // namespace reel::node
