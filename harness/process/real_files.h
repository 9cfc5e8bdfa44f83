// Files (files.h) of the operating system.
#pragma once

#include <fcntl.h>

#include "harness/process/files.h"

namespace reel::harness {

// A regular file. Of one that could not be opened every operation fails.
class RealFile final : public File {
 public:
  // `flags` and `mode` as of open(2).
  explicit RealFile(const std::string& path, int flags = O_RDONLY, unsigned mode = 0);
  RealFile(const RealFile&) = delete;
  RealFile& operator=(const RealFile&) = delete;
  ~RealFile() override;

  std::error_code error() const { return error_; }  // of opening it
  std::uint64_t size() const override { return size_; }
  std::optional<io::Bytes> read(std::uint64_t at, std::uint64_t bytes) const override;
  std::error_code write(std::uint64_t at, std::span<const std::byte> bytes) override;
  std::error_code sync() override;

 private:
  int handle_;
  std::error_code error_;
  std::uint64_t size_ = 0;
};

class RealFiles final : public Files {
 public:
  // `mode`: of new files.
  explicit RealFiles(std::string path, unsigned mode = 0600) : Files(std::move(path)), mode_(mode) {}

  std::expected<std::vector<std::string>, std::error_code> list() override;
  Opened open(const std::string& name, Access access) override;
  std::error_code rename(const std::string& name, const std::string& new_name) override;
  std::error_code remove(const std::string& name) override;
  std::error_code sync() override;

 private:
  unsigned mode_;
};

// What errno says.
[[nodiscard]] std::error_code last_system_error();

}  // namespace reel::harness
