// Reads all of a file that anybody may have named: also a pipe, or a device without an end.
#pragma once

#include <cstddef>
#include <expected>
#include <string>
#include <system_error>

namespace reel::harness {

// std::errc::file_too_large: it has more than `bytes_max`. Of a plain file nothing is read then; of others one block more at most.
[[nodiscard]] std::expected<std::string, std::error_code> read_whole_file(const std::string& path,
                                                                          std::size_t bytes_max);
// The same, but "-" is what is left of the standard input.
[[nodiscard]] std::expected<std::string, std::error_code> read_whole_input(const std::string& path,
                                                                           std::size_t bytes_max);

}  // namespace reel::harness
