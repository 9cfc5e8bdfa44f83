// What parents and forked children do to each other, signals that come between or not.
#pragma once

#include <sys/types.h>

#include <array>
#include <string_view>

namespace reel::harness {

// As pipe(2), and fork(2) after all streams are flushed. They refuse (CommandError) when the system gives no more.
[[nodiscard]] std::array<int, 2> make_pipe();
[[nodiscard]] pid_t fork_child();
// Waits until the child has ended; its status is waitpid's.
int wait_for_end(pid_t child);
// Of a child: writes all of it, or ends, for nobody listens any more.
void write_or_end(int descriptor, std::string_view bytes);

}  // namespace reel::harness
