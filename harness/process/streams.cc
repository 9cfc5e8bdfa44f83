#include "harness/process/streams.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdio>

namespace reel::harness {
namespace {

// After a call that has failed. False: errno says why it is no use.
bool may_try_again(int descriptor, short events) {
  if (errno != EAGAIN) return errno == EINTR;
  pollfd ready{descriptor, events, 0};
  return ::poll(&ready, 1, -1) >= 0 || errno == EINTR;
}

bool is_told_to_stop() {
  sigset_t pending;
  return ::sigpending(&pending) == 0 &&
         (sigismember(&pending, SIGINT) == 1 || sigismember(&pending, SIGTERM) == 1);
}

// False: it is given up. An error is left to the write that follows.
bool wait_for_room(int descriptor) {
  constexpr auto kLook = std::chrono::milliseconds(100);
  pollfd ready{descriptor, POLLOUT, 0};
  for (std::chrono::milliseconds told{0}; told < kStalled;) {
    const int found = ::poll(&ready, 1, kLook.count());
    if (found > 0 || (found < 0 && errno != EINTR)) return true;
    if (is_told_to_stop()) told += kLook;
  }
  return false;
}

// What a stream that has room takes without waiting for its reader.
std::size_t room_of(int descriptor) {
  const int size = ::fcntl(descriptor, F_GETPIPE_SZ);
  int unread = 0;
  const bool empty_pipe = size > 0 && ::ioctl(descriptor, FIONREAD, &unread) == 0 && unread == 0;
  return empty_pipe ? static_cast<std::size_t>(size) : PIPE_BUF;
}

bool has_a_reader(int descriptor) {
  struct stat status{};
  return ::fstat(descriptor, &status) == 0 && (S_ISFIFO(status.st_mode) || S_ISSOCK(status.st_mode) ||
                                               (S_ISCHR(status.st_mode) && ::isatty(descriptor) != 0));
}

template <int kDescriptor>
void make_patient(std::FILE*& stream, int buffering) {
  if ((::fcntl(kDescriptor, F_GETFL) & O_NONBLOCK) == 0) return;
  cookie_io_functions_t functions{};
  functions.write = [](void*, const char* bytes, std::size_t size) {
    return write_all(kDescriptor, {bytes, size}) ? ssize_t{0} : static_cast<ssize_t>(size);
  };
  std::FILE* const patient = ::fopencookie(nullptr, "w", functions);
  if (patient == nullptr) return;
  std::setvbuf(patient, nullptr, buffering, BUFSIZ);
  stream = patient;
}

}  // namespace

std::expected<std::size_t, std::error_code> read_some(int descriptor, std::span<char> into) {
  while (true) {
    const ssize_t got = ::read(descriptor, into.data(), into.size());
    if (got >= 0) return static_cast<std::size_t>(got);
    if (!may_try_again(descriptor, POLLIN))
      return std::unexpected(std::error_code(errno, std::generic_category()));
  }
}

std::error_code write_all(int descriptor, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(descriptor, bytes.data(), bytes.size());
    if (written >= 0) {
      bytes.remove_prefix(static_cast<std::size_t>(written));
    } else if (!may_try_again(descriptor, POLLOUT)) {
      return {errno, std::generic_category()};
    }
  }
  return {};
}

std::error_code write_lines(int descriptor, std::string_view lines) {
  if (lines.empty() || !has_a_reader(descriptor)) return write_all(descriptor, lines);
  while (!lines.empty()) {
    if (!wait_for_room(descriptor)) return std::make_error_code(std::errc::interrupted);
    std::string_view piece = lines.substr(0, room_of(descriptor));
    if (const std::size_t end = piece.rfind('\n'); end != std::string_view::npos)
      piece = piece.substr(0, end + 1);
    if (const std::error_code error = write_all(descriptor, piece)) return error;
    lines.remove_prefix(piece.size());
  }
  return {};
}

void prepare_standard_streams() {
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(stream, F_GETFD) >= 0) continue;
    static_cast<void>(
        ::open("/dev/null", stream == STDIN_FILENO ? O_WRONLY : O_RDONLY));  // the lowest that is free
  }
  make_patient<STDOUT_FILENO>(stdout, ::isatty(STDOUT_FILENO) != 0 ? _IOLBF : _IOFBF);
  make_patient<STDERR_FILENO>(stderr, _IONBF);
}

}  // namespace reel::harness
