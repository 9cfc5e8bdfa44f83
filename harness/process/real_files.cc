#include "harness/process/real_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>

namespace reel::harness {
namespace {

std::error_code error_unless(bool good) { return good ? std::error_code() : last_system_error(); }

int flags_of(Files::Access access) {
  switch (access) {
    case Files::Access::read: return O_RDONLY;
    case Files::Access::write: return O_RDWR;
    case Files::Access::truncate: return O_RDWR | O_CREAT | O_TRUNC;
    case Files::Access::create: return O_RDWR | O_CREAT | O_EXCL;
  }
  std::unreachable();
}

}  // namespace

std::error_code last_system_error() { return {errno, std::generic_category()}; }

// O_NONBLOCK: a pipe of that name would wait for a writer.
RealFile::RealFile(const std::string& path, int flags, unsigned mode)
    : handle_(::open(path.c_str(), flags | O_CLOEXEC | O_NONBLOCK, mode)) {
  struct stat status{};
  if (handle_ < 0 || ::fstat(handle_, &status) != 0) {
    error_ = last_system_error();
  } else if (!S_ISREG(status.st_mode)) {
    error_ = make_error_code(S_ISDIR(status.st_mode) ? std::errc::is_a_directory : std::errc::invalid_seek);
  } else {
    size_ = static_cast<std::uint64_t>(status.st_size);
  }
  if (error_ && handle_ >= 0) ::close(std::exchange(handle_, -1));
}

RealFile::~RealFile() {
  if (handle_ >= 0) ::close(handle_);
}

std::optional<io::Bytes> RealFile::read(std::uint64_t at, std::uint64_t bytes) const {
  if (bytes == 0) return io::Bytes();
  io::Buffer buffer = io::Buffer::allocate(bytes);
  std::size_t done = 0;
  while (done < bytes) {
    const ssize_t part = ::pread(handle_, buffer.data() + done, bytes - done, static_cast<off_t>(at + done));
    if (part < 0 && errno == EINTR) continue;
    if (part <= 0) return std::nullopt;
    done += static_cast<std::size_t>(part);
  }
  return std::move(buffer).freeze();
}

std::error_code RealFile::write(std::uint64_t at, std::span<const std::byte> bytes) {
  std::size_t done = 0;
  while (done < bytes.size()) {
    const ssize_t part = ::pwrite(handle_, &bytes[done], bytes.size() - done, static_cast<off_t>(at + done));
    if (part < 0 && errno == EINTR) continue;
    if (part <= 0) return part < 0 ? last_system_error() : make_error_code(std::errc::io_error);
    done += static_cast<std::size_t>(part);
  }
  return {};
}

std::error_code RealFile::sync() { return error_unless(::fsync(handle_) == 0); }

std::expected<std::vector<std::string>, std::error_code> RealFiles::list() {
  std::error_code error;
  std::vector<std::string> names;
  for (std::filesystem::directory_iterator it(path(), error), end; !error && it != end; it.increment(error))
    names.push_back(it->path().filename().string());
  if (error) return std::unexpected(error);
  std::ranges::sort(names);
  return names;
}

Files::Opened RealFiles::open(const std::string& name, Access access) {
  auto file = std::make_unique<RealFile>(path_of(name), flags_of(access), mode_);
  if (file->error()) return std::unexpected(file->error());
  return file;
}

std::error_code RealFiles::rename(const std::string& name, const std::string& new_name) {
  return error_unless(std::rename(path_of(name).c_str(), path_of(new_name).c_str()) == 0);
}

std::error_code RealFiles::remove(const std::string& name) {
  return error_unless(std::remove(path_of(name).c_str()) == 0);
}

std::error_code RealFiles::sync() {
  const int handle = ::open(path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const std::error_code error = error_unless(handle >= 0 && ::fsync(handle) == 0);
  if (handle >= 0) ::close(handle);
  return error;
}

}  // namespace reel::harness
