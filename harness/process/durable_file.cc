#include "harness/process/durable_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

namespace reel::harness {
namespace {

// `file` is what open(2) has just said of `temporary`.
std::expected<void, std::string> fill_and_rename(int file, const std::string& temporary,
                                                 const std::filesystem::path& path,
                                                 const std::vector<std::span<const std::byte>>& parts) {
  if (file < 0) return std::unexpected(cannot_be(temporary, "made"));
  bool good = true;
  for (std::span<const std::byte> rest : parts) {
    while (good && !rest.empty()) {
      const ssize_t wrote = ::write(file, rest.data(), rest.size());
      good = wrote > 0 || (wrote < 0 && errno == EINTR);
      if (wrote > 0) rest = rest.subspan(static_cast<std::size_t>(wrote));
    }
  }
  good = good && ::fsync(file) == 0;
  const std::string why = good ? "" : cannot_be(temporary, "written");
  ::close(file);
  if (!good) {
    ::unlink(temporary.c_str());
    return std::unexpected(why + ": make room, or give another directory");
  }
  if (::rename(temporary.c_str(), path.c_str()) != 0)
    return std::unexpected(cannot_be(path.string(), "made"));
  return sync_directory(path.parent_path());
}

}  // namespace

std::string cannot_be(const std::string& path, const char* verb) {
  return path + " cannot be " + verb + " (" + std::strerror(errno) + ")";
}

std::expected<void, std::string> sync_directory(const std::string& directory) {
  const int handle = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const bool synced = handle >= 0 && ::fsync(handle) == 0;
  const std::string why = synced ? "" : cannot_be(directory, "synced");
  if (handle >= 0) ::close(handle);
  if (!synced) return std::unexpected(why);
  return {};
}

std::expected<void, std::string> write_durably(const std::string& directory, const std::string& name,
                                               const std::vector<std::span<const std::byte>>& parts,
                                               unsigned mode) {
  const std::filesystem::path path = std::filesystem::path(directory) / name;
  const std::string temporary = path.string() + kUnfinished;
  const int file = ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
  return fill_and_rename(file, temporary, path, parts);
}

std::expected<void, std::string> replace_durably(const std::string& path, std::span<const std::byte> bytes) {
  std::error_code error;
  const std::filesystem::path target = weakly_canonical(std::filesystem::absolute(path, error), error);
  if (error) return std::unexpected(path + ": " + error.message());
  const std::filesystem::file_status before = status(target, error);
  const unsigned mode = exists(before) ? static_cast<unsigned>(before.permissions()) : 0666;
  for (std::uint64_t number = 1;; ++number) {
    const std::string temporary = target.string() + kUnfinished + std::to_string(number);
    const int file = ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (file >= 0 || errno != EEXIST) return fill_and_rename(file, temporary, target, {bytes});
  }
}

}  // namespace reel::harness
