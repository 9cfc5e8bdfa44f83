// Files that a program writes at once: whatever fails or crashes, there is all of it, or the one before. Errors are sentences.
#pragma once

#include <cstddef>
#include <expected>
#include <span>
#include <string>
#include <vector>

namespace reel::harness {

inline constexpr const char* kUnfinished =
    ".new";  // behind its name until it is whole, as segments::text_of_successor()

// `name` is its name in the directory; `mode` as of open(2).
[[nodiscard]] std::expected<void, std::string> write_durably(
    const std::string& directory, const std::string& name,
    const std::vector<std::span<const std::byte>>& parts, unsigned mode = 0600);
[[nodiscard]] std::expected<void, std::string> sync_directory(const std::string& directory);
// "PATH cannot be VERB", and why, by errno.
[[nodiscard]] std::string cannot_be(const std::string& path, const char* verb);

}  // namespace reel::harness
