// What parents and forked children do to each other, signals that come between or not.
#pragma once

#include <sys/types.h>

#include <string_view>

namespace reel::harness {

// Waits until the child has ended; its status is waitpid's.
int wait_for_end(pid_t child);
// Of a child: writes all of it, or ends, for nobody listens any more.
void write_or_end(int descriptor, std::string_view bytes);

}  // namespace reel::harness
