// Numbers and bytes as lower-case hexadecimal digits, whatever the locale: for the names of files, and for people.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

namespace reel::io {

// Exactly so many digits: the lowest ones, with zeros in front.
[[nodiscard]] std::string hex(std::uint64_t value, std::size_t digits = 16);
// Two digits for each byte, in their order.
[[nodiscard]] std::string hex(std::span<const std::byte> bytes);

}  // namespace reel::io
