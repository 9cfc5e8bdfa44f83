// Makes the directory of a backup if it is missing, and keeps other runs out of it.
#pragma once

#include <expected>
#include <string>
#include <utility>

namespace reel::harness {

class BackupLock {
 public:
  // An error is a sentence.
  [[nodiscard]] static std::expected<BackupLock, std::string> take(const std::string& path);
  BackupLock(BackupLock&& other) noexcept : handle_(std::exchange(other.handle_, -1)) {}
  BackupLock& operator=(BackupLock&&) = delete;
  ~BackupLock();

 private:
  explicit BackupLock(int handle) : handle_(handle) {}
  int handle_;
};

}  // namespace reel::harness
