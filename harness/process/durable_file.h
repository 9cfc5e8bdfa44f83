// Files that a program writes at once: whatever fails or crashes, there is all of it, or the one before. Errors are sentences.
#pragma once

#include <cstddef>
#include <expected>
#include <span>
#include <string>
#include <vector>

#include "harness/process/files.h"

namespace reel::harness {

// Behind its name until it is whole, as segments::text_of_successor().
inline constexpr const char* kUnfinished = ".new";

using FileParts = std::vector<std::span<const std::byte>>;

// In a directory of our own, where an unfinished one is written over.
[[nodiscard]] std::expected<void, std::string> write_durably(Files& files, const std::string& name,
                                                             const FileParts& parts);
// In anybody's directory: no other file is touched, and its mode is no wider than that of the one before.
[[nodiscard]] std::expected<void, std::string> replace_durably(const std::string& path,
                                                               std::span<const std::byte> bytes);
[[nodiscard]] std::expected<void, std::string> sync_directory(Files& files);

}  // namespace reel::harness
