#include "harness/process/streams.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

namespace reel::harness {
namespace {

// After a call that has failed. False: errno says why it is no use.
bool may_try_again(int descriptor, short events) {
  if (errno != EAGAIN) return errno == EINTR;
  pollfd ready{descriptor, events, 0};
  return ::poll(&ready, 1, -1) >= 0 || errno == EINTR;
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
