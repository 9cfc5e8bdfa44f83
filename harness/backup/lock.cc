#include "harness/backup/lock.h"

#include <sys/file.h>
#include <unistd.h>

#include <filesystem>

#include "harness/process/durable_file.h"
#include "harness/process/real_files.h"

namespace reel::harness {
namespace {

// With those above it, so that a loss of power takes none of them. What cannot be made shows when it is opened.
std::expected<void, std::string> make_durably(const std::filesystem::path& directory) {
  std::error_code error;
  std::filesystem::path made;
  for (const std::filesystem::path& part : directory) {
    RealFiles parent(made.empty() ? "." : made.string());
    made /= part;
    if (!std::filesystem::create_directory(made, error)) continue;
    if (auto synced = sync_directory(parent); !synced) return synced;
  }
  return {};
}

}  // namespace

std::expected<BackupLock, std::string> BackupLock::take(const std::string& path) {
  if (const auto made = make_durably(path); !made) return std::unexpected(made.error());
  const int handle = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (handle < 0) return std::unexpected(cannot_be(path, "opened", last_system_error()));
  BackupLock lock(handle);
  if (::flock(handle, LOCK_EX | LOCK_NB) != 0) {
    return std::unexpected(path + " is in use by another backup: wait for it, or give another directory");
  }
  return lock;
}

BackupLock::~BackupLock() {
  if (handle_ >= 0) ::close(handle_);
}

}  // namespace reel::harness
