#include "harness/process/progress.h"

#include <unistd.h>

#include <cstdio>

namespace reel::harness {

void say(const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); }

void show(const std::string& line) {
  if (isatty(STDERR_FILENO) == 0) return;
  std::fprintf(stderr, "\r%-100s", line.c_str());
  std::fflush(stderr);
}

void show_done() {
  if (isatty(STDERR_FILENO) == 0) return;
  std::fprintf(stderr, "\r%-100s\r", "");
  std::fflush(stderr);
}

}  // namespace reel::harness
