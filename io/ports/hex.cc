#include "io/ports/hex.h"

namespace reel::io {
namespace {

constexpr const char* kHexDigits = "0123456789abcdef";

}  // namespace

std::string hex(std::uint64_t value, std::size_t digits) {
  std::string text(digits, '0');
  for (std::size_t i = digits; i-- > 0; value >>= 4) text[i] = kHexDigits[value & 15];
  return text;
}

std::string hex(std::span<const std::byte> bytes) {
  std::string text(2 * bytes.size(), '0');
  auto next = text.begin();
  for (const std::byte byte : bytes) {
    const auto value = std::to_integer<unsigned>(byte);
    *next++ = kHexDigits[value >> 4];
    *next++ = kHexDigits[value & 15];
  }
  return text;
}

}  // namespace reel::io
