// How a program refuses: one line on stderr (what happened, and what to do) and an exit status: 0 success, 1 a finding or
// a refusal, 2 wrong use. Simulated runs tell some findings apart: 1 safety was broken, or a campaign proves nothing about a
// fault; 3 liveness; 4 the same seed was two runs; 5 a run died or never ended. 130, as of shells: it was interrupted before
// it was through, and what it did found nothing.
#pragma once

#include <exception>
#include <string>
#include <string_view>

namespace reel::harness {

enum class Exit : int {
  ok = 0,
  finding = 1,
  usage = 2,
  liveness = 3,
  determinism = 4,
  crash = 5,
  interrupted = 130
};

// Ends the command; main() prints "reel: text".
struct CommandError {
  Exit code;
  std::string text;
};
// One that says only that the cluster did not serve it in time.
struct OutOfPatience : CommandError {};
// Control characters become spaces: a part of the text may come from anybody's file.
[[noreturn]] void refuse(std::string text);
[[noreturn]] void lose_patience(std::string text);
[[noreturn]] void misuse(std::string text);

// What a library has thrown, as that one line.
[[nodiscard]] std::string words_of(const std::exception& error);

// Text from a file or an argument, fit to be a part of that one line: no control characters, at most 100 bytes.
[[nodiscard]] std::string shown(std::string_view text);

}  // namespace reel::harness
