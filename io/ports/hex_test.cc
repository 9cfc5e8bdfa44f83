#include "io/ports/hex.h"

#include <gtest/gtest.h>

namespace reel::io {
namespace {

TEST(Hex, NumbersHaveTheWidthAskedFor) {
  // Names of files would no longer sort as their numbers do.
  EXPECT_EQ(hex(0xfedcba9876543210), "fedcba9876543210");
  EXPECT_EQ(hex(0xab), "00000000000000ab");
  EXPECT_EQ(hex(0x12345, 4), "2345");
}

TEST(Hex, BytesKeepTheirOrder) {
  // Data would be shown as other data.
  const std::byte bytes[] = {std::byte{0x00}, std::byte{0xf1}, std::byte{0x2e}};
  EXPECT_EQ(hex(bytes), "00f12e");
  EXPECT_EQ(hex(std::span<const std::byte>()), "");
}

}  // namespace
}  // namespace reel::io
