#include "harness/process/durable_file.h"

#include <filesystem>

#include "harness/process/real_files.h"

namespace reel::harness {
namespace {

std::error_code fill(File& file, const FileParts& parts) {
  std::uint64_t at = 0;
  for (const std::span<const std::byte> part : parts) {
    if (const std::error_code error = file.write(at, part)) return error;
    at += part.size();
  }
  return file.sync();
}

// `file` has just been made as `temporary`.
std::expected<void, std::string> fill_and_rename(Files& files, Files::Opened file,
                                                 const std::string& temporary, const std::string& name,
                                                 const FileParts& parts) {
  if (!file) return std::unexpected(cannot_be(files.path_of(temporary), "made", file.error()));
  const std::error_code unfilled = fill(**file, parts);
  file->reset();
  if (unfilled) {
    std::ignore = files.remove(temporary);  // it only takes room
    return std::unexpected(cannot_be(files.path_of(temporary), "written", unfilled) +
                           ": make room, or give another directory");
  }
  if (const std::error_code error = files.rename(temporary, name))
    return std::unexpected(cannot_be(files.path_of(name), "made", error));
  return sync_directory(files);
}

}  // namespace

std::expected<void, std::string> sync_directory(Files& files) {
  if (const std::error_code error = files.sync())
    return std::unexpected(cannot_be(files.path(), "synced", error));
  return {};
}

std::expected<void, std::string> write_durably(Files& files, const std::string& name,
                                               const FileParts& parts) {
  const std::string temporary = name + kUnfinished;
  return fill_and_rename(files, files.open(temporary, Files::Access::truncate), temporary, name, parts);
}

std::expected<void, std::string> replace_durably(const std::string& path, std::span<const std::byte> bytes) {
  std::error_code error;
  const std::filesystem::path target = weakly_canonical(std::filesystem::absolute(path, error), error);
  if (error) return std::unexpected(path + ": " + error.message());
  const std::filesystem::file_status before = status(target, error);
  RealFiles files(target.parent_path(), exists(before) ? static_cast<unsigned>(before.permissions()) : 0666);
  const std::string name = target.filename();
  for (std::uint64_t number = 1;; ++number) {
    const std::string temporary = name + kUnfinished + std::to_string(number);
    Files::Opened file = files.open(temporary, Files::Access::create);
    if (file || file.error() != std::errc::file_exists)
      return fill_and_rename(files, std::move(file), temporary, name, {bytes});
  }
}

}  // namespace reel::harness
