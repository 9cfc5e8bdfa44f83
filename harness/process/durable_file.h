// Files that a program writes at once: whatever fails or crashes, there is all of it, or the one before. Errors are sentences.
#pragma once

#include <cstddef>
#include <expected>
#include <span>
#include <string>
#include <vector>

namespace reel::harness {

// Behind its name until it is whole, as segments::text_of_successor().
inline constexpr const char* kUnfinished = ".new";

// In a directory of our own, where an unfinished one is written over. `mode` as of open(2).
[[nodiscard]] std::expected<void, std::string> write_durably(
    const std::string& directory, const std::string& name,
    const std::vector<std::span<const std::byte>>& parts, unsigned mode = 0600);
// In anybody's directory: no other file is touched, and its mode is no wider than that of the one before.
[[nodiscard]] std::expected<void, std::string> replace_durably(const std::string& path,
                                                               std::span<const std::byte> bytes);
[[nodiscard]] std::expected<void, std::string> sync_directory(const std::string& directory);
// "PATH cannot be VERB", and why, by errno.
[[nodiscard]] std::string cannot_be(const std::string& path, const char* verb);

}  // namespace reel::harness
