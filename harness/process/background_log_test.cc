#include "harness/process/background_log.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <string>

namespace reel::harness {
namespace {

std::string next_line(int descriptor) {
  std::string line;
  for (char byte = 0; ::read(descriptor, &byte, 1) == 1 && byte != '\n';) line += byte;
  return line;
}

// A log that nobody reads could hold up whoever speaks, grow without a bound, or lose lines in silence.
TEST(BackgroundLog, KeepsTheLastLinesAndCountsTheOthers) {
  constexpr std::size_t kLeftOut = 7;
  std::array<int, 2> ends{};
  ASSERT_EQ(::pipe(ends.data()), 0);
  const auto room = static_cast<std::size_t>(::fcntl(ends[1], F_SETPIPE_SZ, 4096));
  testing::internal::CaptureStderr();
  {
    BackgroundLog log;
    log.say(ends[1], "begun\n" + std::string(3 * room, 'x'));
    EXPECT_EQ(next_line(ends[0]), "begun");  // and the rest does not fit
    for (std::size_t i = 0; i < kLeftOut + BackgroundLog::kLinesMax; ++i) log.say(ends[1], std::to_string(i));
    EXPECT_EQ(next_line(ends[0]).size(), 3 * room);
    for (std::size_t i = 0; i < BackgroundLog::kLinesMax; ++i)
      EXPECT_EQ(next_line(ends[0]), std::to_string(kLeftOut + i));
    log.say(STDERR_FILENO, "last words");
  }
  EXPECT_EQ(testing::internal::GetCapturedStderr(),
            "reel: 7 lines are left out: the log did not take them\nlast words\n");
  for (const int end : ends) ::close(end);
}

}  // namespace
}  // namespace reel::harness
