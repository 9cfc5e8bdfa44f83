#include "harness/process/whole_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <vector>

#include "harness/process/streams.h"

namespace reel::harness {
namespace {

constexpr std::size_t kBlockBytes = 256u << 10;

std::unexpected<std::error_code> failure(int number) {
  return std::unexpected(std::error_code(number, std::generic_category()));
}

std::expected<std::string, std::error_code> read_rest(int descriptor, std::size_t bytes_max) {
  std::string content;
  if (struct stat file{}; ::fstat(descriptor, &file) == 0 && S_ISREG(file.st_mode)) {
    const auto bytes = static_cast<std::size_t>(file.st_size);
    if (bytes > bytes_max) return failure(EFBIG);
    content.reserve(bytes);
  }
  for (std::vector<char> block(kBlockBytes);;) {
    const auto got = read_some(descriptor, block);
    if (!got) return std::unexpected(got.error());
    if (*got == 0) return content;
    if (*got > bytes_max - content.size()) return failure(EFBIG);
    content.append(block.data(), *got);
  }
}

}  // namespace

std::expected<std::string, std::error_code> read_whole_file(const std::string& path, std::size_t bytes_max) {
  const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) return failure(errno);
  auto content = read_rest(descriptor, bytes_max);
  ::close(descriptor);
  return content;
}

std::expected<std::string, std::error_code> read_whole_input(const std::string& path, std::size_t bytes_max) {
  return path == "-" ? read_rest(STDIN_FILENO, bytes_max) : read_whole_file(path, bytes_max);
}

}  // namespace reel::harness
