// What a process says when it dies of a signal: which, and where.
#pragma once

#include <string>
#include <string_view>

namespace reel::harness {

// The line begins so; the signal's name and the frames follow, as offsets in their files, which are the same in every life of
// a build.
inline constexpr std::string_view kLastWords = "died ";

// From now on this process writes that line to the descriptor before it dies. Nothing under sanitizers, which tell better.
void tell_last_words_to(int descriptor);

// Of last words, the innermost frames of this program: its libraries' are how it died, and callers are how it came there.
[[nodiscard]] std::string place_of_death(std::string_view words);
// All their frames; empty if there are none.
[[nodiscard]] std::string stack_of_death(std::string_view words);

}  // namespace reel::harness
