#include "harness/process/child_process.h"

#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <string>

#include "harness/process/refusal.h"
#include "harness/process/streams.h"

namespace reel::harness {
namespace {

[[noreturn]] void refuse_child() {
  refuse(std::string("cannot start another process (") + std::strerror(errno) +
         "): use fewer --jobs, or raise the limit");
}

}  // namespace

std::array<int, 2> make_pipe() {
  std::array<int, 2> ends{};
  if (pipe(ends.data()) != 0) refuse_child();
  return ends;
}

pid_t fork_child() {
  std::fflush(nullptr);
  const pid_t child = fork();
  if (child < 0) refuse_child();
  return child;
}

int wait_for_end(pid_t child) {
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  return status;
}

void write_or_end(int descriptor, std::string_view bytes) {
  if (write_all(descriptor, bytes)) _exit(1);
}

}  // namespace reel::harness
