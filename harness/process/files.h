// The files of one directory, for a program that waits for each operation: real ones (real_files.h), or those of a simulated run
// (simulation/simulated_files.h). Nodes never wait, and have io/ports/disk.h.
//
// The contract is what POSIX leaves of it (Pillai et al., "All File Systems Are Not Created Equal", OSDI 2014):
// - What is written is durable after a sync of its file; until then a loss of power keeps any of its sectors.
// - Names are durable after a sync of the directory; until then a loss of power keeps any of their changes, each whole or not at all.
// - An open file stays the same file, whatever becomes of its name.
// - Anything may fail; a write that fails may have written a part.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "io/ports/bytes.h"

namespace reel::harness {

class File {
 public:
  virtual ~File() = default;
  virtual std::uint64_t size() const = 0;  // when it was opened
  // nullopt: the device fails, or the file is shorter.
  [[nodiscard]] virtual std::optional<io::Bytes> read(std::uint64_t at, std::uint64_t bytes) const = 0;
  [[nodiscard]] virtual std::error_code write(std::uint64_t at, std::span<const std::byte> bytes) = 0;
  [[nodiscard]] virtual std::error_code sync() = 0;
};

class Files {
 public:
  enum class Access : std::uint8_t {
    read,
    write,     // and read
    truncate,  // an empty one, whether there was one or not
    create,    // an empty one; `file_exists` if there was one
  };
  using Opened = std::expected<std::unique_ptr<File>, std::error_code>;

  explicit Files(std::string path) : path_(std::move(path)) {}
  virtual ~Files() = default;

  const std::string& path() const { return path_; }
  std::string path_of(const std::string& name) const {
    return path_ + (path_.ends_with('/') ? "" : "/") + name;
  }

  // All names, in order.
  [[nodiscard]] virtual std::expected<std::vector<std::string>, std::error_code> list() = 0;
  // What is opened does not outlive this.
  [[nodiscard]] virtual Opened open(const std::string& name, Access access) = 0;
  // In place of one that has the new name.
  [[nodiscard]] virtual std::error_code rename(const std::string& name, const std::string& new_name) = 0;
  [[nodiscard]] virtual std::error_code remove(const std::string& name) = 0;
  [[nodiscard]] virtual std::error_code sync() = 0;

 private:
  std::string path_;
};

// Any other error leaves open whether there is one.
[[nodiscard]] inline bool is_absent(const Files::Opened& file) {
  return !file && file.error() == std::errc::no_such_file_or_directory;
}

[[nodiscard]] inline std::string cannot_be(const std::string& path, const char* verb, std::error_code error) {
  return path + " cannot be " + verb + " (" + error.message() + ")";
}

}  // namespace reel::harness
