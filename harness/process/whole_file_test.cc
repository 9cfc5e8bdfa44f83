#include "harness/process/whole_file.h"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

namespace reel::harness::whole_file_test {
namespace {

std::string path_of(int descriptor) { return "/proc/self/fd/" + std::to_string(descriptor); }

// A trace or a history without an end took all memory before its size was looked at.
TEST(WholeFile, RefusesWhatHasNoEnd) {
  EXPECT_EQ(read_whole_file("/dev/zero", 1u << 20).error(), std::errc::file_too_large);
}

// Could the bound be off by one, or a large file be read before it is refused?
TEST(WholeFile, TakesAFileUpToTheBound) {
  const int file = ::memfd_create("whole", MFD_CLOEXEC);
  ASSERT_EQ(::write(file, "abc", 3), 3);
  EXPECT_EQ(read_whole_file(path_of(file), 3), "abc");
  EXPECT_EQ(read_whole_file(path_of(file), 2).error(), std::errc::file_too_large);
  ASSERT_EQ(::ftruncate(file, off_t{1} << 41), 0);
  EXPECT_EQ(read_whole_file(path_of(file), std::size_t{1} << 40).error(), std::errc::file_too_large);
  ::close(file);
}

// Could what cannot be read pass for an empty file?
TEST(WholeFile, SaysWhyItCannotRead) {
  EXPECT_EQ(read_whole_file("/", 1).error(), std::errc::is_a_directory);
  EXPECT_EQ(read_whole_file("", 1).error(), std::errc::no_such_file_or_directory);
  EXPECT_EQ(read_whole_file("/dev/null", 0), "");
}

}  // namespace
}  // namespace reel::harness::whole_file_test
