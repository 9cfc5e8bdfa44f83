#include "harness/process/interruption.h"

#include <atomic>
#include <csignal>
#include <cstdlib>

#include "harness/process/refusal.h"

namespace reel::harness {
namespace {

std::atomic<int> counted{0};

void count_one(int /*signal*/) {
  if (++counted > 2) std::_Exit(static_cast<int>(Exit::interrupted));
}

}  // namespace

void count_interruptions() {
  std::signal(SIGINT, count_one);
  std::signal(SIGTERM, count_one);
}

int interruptions() { return counted; }

}  // namespace reel::harness
