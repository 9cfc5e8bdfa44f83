// What tests of formats share: golden samples as text, and what every sealed structure must stand.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "io/ports/hex.h"
#include "node/journal/format.h"

namespace reel::journal {

using Sector = std::array<std::byte, kSectorBytes>;

// Offset and 16 bytes per line; lines of zeros are left out.
inline std::string dump(std::span<const std::byte> bytes) {
  std::string text;
  for (std::size_t at = 0; at < bytes.size(); at += 16) {
    if (is_zero(bytes.subspan(at, 16))) continue;
    text += io::hex(at, 4);
    for (std::size_t i = at; i < at + 16; ++i) text += ' ' + io::hex(bytes.subspan(i, 1));
    text += '\n';
  }
  return text;
}

inline std::vector<std::byte> undump(const std::string& text, std::size_t size) {
  std::vector<std::byte> bytes(size);
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::size_t at = 0;
    words >> std::hex >> at;
    for (unsigned value = 0; words >> value; ++at) bytes.at(at) = static_cast<std::byte>(value);
  }
  return bytes;
}

inline std::string golden_path(const std::string& name) {
  return std::string(REEL_GOLDEN_DIR) + "/" + name + ".hex";
}

inline std::string golden(const std::string& name) {
  std::ifstream file(golden_path(name));
  std::stringstream text;
  text << file.rdbuf();
  return text.str();
}

template <class Encode>
Sector sector_of(Encode encode) {
  Sector sector;
  sector.fill(std::byte{0xee});  // whatever was there, encoding leaves nothing of it
  encode(std::span<std::byte, kSectorBytes>(sector));
  return sector;
}

// A deliberate change of the format writes its samples anew: REEL_GOLDEN_WRITE=1 with its test (FORMAT.md).
inline void expect_golden(const std::string& name, std::span<const std::byte> bytes) {
  if (std::getenv("REEL_GOLDEN_WRITE") != nullptr) std::ofstream(golden_path(name)) << dump(bytes);
  EXPECT_EQ(dump(bytes), golden(name));
}

template <class Decode>
void expect_every_bit_matters(std::span<const std::byte> good, Decode decode) {
  std::vector<std::byte> bytes(good.begin(), good.end());
  ASSERT_TRUE(decode(bytes).has_value());
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    for (const unsigned bit : {0u, 3u, 7u}) {
      bytes[at] ^= static_cast<std::byte>(1u << bit);
      ASSERT_FALSE(decode(bytes).has_value()) << "byte " << at << " bit " << bit;
      bytes[at] ^= static_cast<std::byte>(1u << bit);
    }
  }
  for (std::size_t size = 0; size < bytes.size(); size += 13) {
    ASSERT_FALSE(decode(std::span<const std::byte>(bytes).first(size)).has_value()) << size;
  }
}

// A little deterministic noise; not a stream that any format depends on.
inline std::uint64_t noise(std::uint64_t i, std::uint64_t k) { return io::keyed_hash(1, {i, k}); }

// Garbles a few bytes behind a checksum that holds. Must neither crash nor decode to something out of bounds;
// what decodes must encode to the same bytes again.
template <class Decode, class Encode, class Seal>
void expect_sealed_garbage_is_harmless(std::span<const std::byte> good, Decode decode, Encode encode,
                                       Seal seal) {
  std::uint64_t accepted = 0;
  for (std::uint64_t round = 0; round < 20'000; ++round) {
    std::vector<std::byte> bytes(good.begin(), good.end());
    const std::uint64_t changes = 1 + noise(round, 0) % 3;
    for (std::uint64_t i = 1; i <= changes; ++i) {
      // Mostly where the fields are.
      const std::uint64_t range =
          noise(round, 10 + i) % 4 == 0 ? bytes.size() : std::min<std::size_t>(360, bytes.size());
      bytes[noise(round, 20 + i) % range] =
          static_cast<std::byte>(noise(round, 30 + i) % 7 == 0 ? 255 : noise(round, 40 + i));
    }
    seal(bytes);
    const auto value = decode(bytes);
    if (!value) continue;
    ++accepted;
    EXPECT_EQ(encode(*value), bytes);
  }
  EXPECT_GT(accepted, 0u);
}

template <class Value, class Encode>
std::vector<std::byte> encoded(const Value& value, Encode encode) {
  std::vector<std::byte> out(kSectorBytes);
  encode(value, std::span<std::byte, kSectorBytes>(out));
  return out;
}

}  // namespace reel::journal
