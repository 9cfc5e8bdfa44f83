// A file of a data directory, read from outside.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdint>
#include <optional>
#include <string>

#include "io/ports/bytes.h"

namespace reel::harness {

class OpenFile {
 public:
  explicit OpenFile(const std::string& path) : handle_(::open(path.c_str(), O_RDONLY | O_CLOEXEC)) {}
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;
  ~OpenFile() {
    if (handle_ >= 0) ::close(handle_);
  }
  bool good() const { return handle_ >= 0; }  // else errno says why
  std::uint64_t size() const {
    struct stat status{};
    return handle_ >= 0 && ::fstat(handle_, &status) == 0 ? static_cast<std::uint64_t>(status.st_size) : 0;
  }
  // nullopt: the device fails, or the file is shorter.
  std::optional<io::Bytes> read(std::uint64_t at, std::uint64_t bytes) const {
    io::Buffer buffer = io::Buffer::allocate(bytes);
    std::size_t done = 0;
    while (done < bytes) {
      const ssize_t part =
          ::pread(handle_, buffer.data() + done, bytes - done, static_cast<off_t>(at + done));
      if (part <= 0) return std::nullopt;
      done += static_cast<std::size_t>(part);
    }
    return std::move(buffer).freeze();
  }

 private:
  int handle_;
};

}  // namespace reel::harness
