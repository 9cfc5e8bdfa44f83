#include "harness/process/refusal.h"

#include <algorithm>
#include <new>
#include <system_error>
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

std::string words_of(const std::exception& error) {
  if (dynamic_cast<const std::bad_alloc*>(&error) != nullptr) return "the system gives no more memory";
  const auto* failed = dynamic_cast<const std::system_error*>(&error);
  if (failed != nullptr &&
      failed->code() == std::errc::resource_unavailable_try_again)  // as std::thread says it
    return "the system gives no more threads: raise `ulimit -u` or `-v`, or TasksMax of the service";
  const std::string_view text = error.what();  // KJ's has a second line, of addresses
  return "unexpected: " + std::string(text.substr(0, text.find('\n')));
}

std::string shown(std::string_view text) {
  constexpr std::size_t kShownBytesMax = 100;
  std::string line = one_line(std::string(text.substr(0, kShownBytesMax)));
  if (text.size() > kShownBytesMax) line += "...";
  return line;
}

}  // namespace reel::harness
