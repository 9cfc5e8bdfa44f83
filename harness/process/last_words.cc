#include "harness/process/last_words.h"

#include <unistd.h>

#include <algorithm>

namespace reel::harness {

std::string place_of_death(std::string_view words) {
  constexpr int kFrames = 2;
  char path[4096];
  const ssize_t length = readlink("/proc/self/exe", path, sizeof path);
  std::string_view self(path, length > 0 ? static_cast<std::size_t>(length) : 0);
  self.remove_prefix(self.rfind('/') == std::string_view::npos ? 0 : self.rfind('/') + 1);
  std::string found;
  int count = 0;
  while (!words.empty() && count < kFrames) {
    const std::size_t end = std::min(words.find_first_of(" \n"), words.size());
    const std::string_view word = words.substr(0, end);
    words.remove_prefix(std::min(end + 1, words.size()));
    if (!word.starts_with(self) || word.substr(self.size(), 3) != "+0x") continue;
    found += (count++ == 0 ? "" : " ") + std::string(word);
  }
  return found;
}

std::string stack_of_death(std::string_view words) {
  const std::size_t first = words.find("+0x");
  return first == std::string_view::npos ? "" : std::string(words.substr(words.rfind(' ', first) + 1));
}

}  // namespace reel::harness

#if defined(__SANITIZE_ADDRESS__)

namespace reel::harness {
void tell_last_words_to(int) {}
}  // namespace reel::harness

#else

#include <dlfcn.h>
#include <execinfo.h>

#include <array>
#include <csignal>
#include <cstddef>
#include <cstdio>
#include <cstring>
#include <string>

#include "io/ports/assert.h"

namespace reel::harness {
namespace {

constexpr std::array<int, 5> kDeadly = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};
constexpr std::size_t kStackBytes = 64u << 10;

int listener = -1;  // of this process, for the handler

std::string place_of(void* frame) {
  Dl_info info{};
  if (dladdr(frame, &info) == 0 || info.dli_fname == nullptr) return {};
  char offset[20];
  std::snprintf(offset, sizeof offset, "%tx",
                static_cast<const char*>(frame) - static_cast<const char*>(info.dli_fbase));
  const char* const slash = std::strrchr(info.dli_fname, '/');
  return std::string(" ") + (slash != nullptr ? slash + 1 : info.dli_fname) + "+0x" + offset;
}

// It allocates, which a process that dies inside of its allocator cannot: the alarm then ends it without a word.
void speak_and_die(int signal) {
  (void)alarm(2);
  std::array<void*, 24> frames{};
  const int count = backtrace(frames.data(), static_cast<int>(frames.size()));
  std::string words(kLastWords);
  words += strsignal(signal);
  for (int i = 2; i < count; ++i)
    words += place_of(frames[static_cast<std::size_t>(i)]);  // without the handler's
  words += "\n";
  (void)!write(listener, words.data(), words.size());
  std::signal(signal, SIG_DFL);
  (void)raise(signal);
}

}  // namespace

void tell_last_words_to(int descriptor) {
  listener = descriptor;
  void* warm[1];
  (void)backtrace(warm, 1);  // loads what it needs now, not while dying
  // With a stack of its own: what overflowed one may not use it.
  static std::array<std::byte, kStackBytes> stack;
  const stack_t alternative{stack.data(), 0, stack.size()};
  REEL_CHECK(sigaltstack(&alternative, nullptr) == 0);
  struct sigaction action{};
  action.sa_handler = speak_and_die;
  action.sa_flags = SA_ONSTACK | static_cast<int>(SA_RESETHAND);
  for (const int signal : kDeadly) REEL_CHECK(sigaction(signal, &action, nullptr) == 0);
}

}  // namespace reel::harness

#endif
