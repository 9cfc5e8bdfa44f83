// The switches of a program that holds all mutants (mutants.py): one byte for each, in a file that it shares with whoever runs it. Only
// rewritten copies of sources include this.
#pragma once

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <type_traits>

// A call that does not return may be left out.
#pragma GCC diagnostic ignored "-Wreturn-type"

namespace reel::mutation {

inline constexpr unsigned char kOn = 1;
inline constexpr unsigned char kMet = 2;

inline unsigned char* map_switches() {
  const char* const path = std::getenv("REEL_MUTANTS");
  const int file = path == nullptr ? -1 : ::open(path, O_RDWR);
  const auto bytes = static_cast<std::size_t>(::lseek(file, 0, SEEK_END));
  void* const mapped = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (mapped == MAP_FAILED) {
    std::fputs("REEL_MUTANTS names no file of switches: fuzz/mutation/run starts this program\n", stderr);
    std::_Exit(2);
  }
  ::close(file);
  return static_cast<unsigned char*>(mapped);
}

inline unsigned char* const kSwitches = map_switches();

// Asked only where the answer decides something.
constexpr bool is_on(std::size_t mutant) {
  if (std::is_constant_evaluated()) return false;
  return ((kSwitches[mutant] |= kMet) & kOn) != 0;
}

}  // namespace reel::mutation
