#include "harness/process/refusal.h"

#include <algorithm>
#include <utility>

namespace reel::harness {
namespace {

std::string one_line(std::string text) {
  std::ranges::replace_if(text, [](unsigned char c) { return c < ' ' || c == 0x7f; }, ' ');
  return text;
}

}  // namespace

void refuse(std::string text) { throw CommandError{Exit::finding, one_line(std::move(text))}; }
void lose_patience(std::string text) { throw OutOfPatience{{Exit::finding, one_line(std::move(text))}}; }
void misuse(std::string text) { throw CommandError{Exit::usage, one_line(std::move(text))}; }

std::string shown(std::string_view text) {
  constexpr std::size_t kShownBytesMax = 100;
  std::string line = one_line(std::string(text.substr(0, kShownBytesMax)));
  if (text.size() > kShownBytesMax) line += "...";
  return line;
}

}  // namespace reel::harness
