// The same rules for real files and for simulated ones; and that a simulated loss of power takes all that it may, and no more.
#include <gtest/gtest.h>

#include <set>

#include "harness/disk/image_directory_for_tests.h"
#include "harness/process/durable_file.h"
#include "harness/process/real_files.h"
#include "harness/simulation/simulated_files.h"

namespace reel::harness {
namespace {

using Access = Files::Access;
using FileNames = std::vector<std::string>;

std::span<const std::byte> as_content(std::string_view text) { return std::as_bytes(std::span(text)); }

std::unique_ptr<File> put_file(Files& files, const std::string& name, std::string_view text) {
  auto file = files.open(name, Access::truncate).value();
  EXPECT_FALSE(file->write(0, as_content(text)));
  return file;
}

std::string content_of(Files& files, const std::string& name) {
  const auto file = files.open(name, Access::read);
  return file ? std::string((*file)->read(0, (*file)->size()).value().text()) : "none";
}

class FilesContract : public testing::TestWithParam<std::string> {
 protected:
  ImageDirectory directory{{}};
  RealFiles real{directory.path().string()};
  SimulatedFiles simulated{"simulated"};
  Files& files = GetParam() == "real" ? static_cast<Files&>(real) : simulated;
};
INSTANTIATE_TEST_SUITE_P(Both, FilesContract, testing::Values("real", "simulated"));

// A missing file could look like a failing device, or be made by who looks for it.
TEST_P(FilesContract, WhatIsNotThere) {
  EXPECT_TRUE(is_absent(files.open("a", Access::read)));
  EXPECT_TRUE(is_absent(files.open("a", Access::write)));
  EXPECT_EQ(files.rename("a", "b"), std::errc::no_such_file_or_directory);
  EXPECT_EQ(files.remove("a"), std::errc::no_such_file_or_directory);
  EXPECT_EQ(files.list(), FileNames{});
}

// Old content could stay behind the new, or somebody else's file be written over.
TEST_P(FilesContract, EachAccessDoesWhatItSays) {
  put_file(files, "a", "long");
  put_file(files, "a", "ab");
  EXPECT_EQ(files.open("a", Access::create).error(), std::errc::file_exists);
  EXPECT_TRUE(files.open("a", Access::read).value()->write(0, as_content("x")));
  const auto file = files.open("a", Access::write).value();
  EXPECT_FALSE(file->write(3, as_content("d")));
  EXPECT_EQ(file->size(), 2u);
  EXPECT_FALSE(file->read(3, 2));
  EXPECT_EQ(content_of(files, "a"), std::string("ab\0d", 4));
}

// A reader could get parts of two files while a run replaces one.
TEST_P(FilesContract, AnOpenFileOutlivesItsName) {
  put_file(files, "c", "new");
  const auto replaced = put_file(files, "b", "old");
  put_file(files, "a", "");
  EXPECT_FALSE(files.rename("c", "b"));
  EXPECT_FALSE(files.sync());
  EXPECT_EQ(files.list(), (FileNames{"a", "b"}));
  EXPECT_EQ(content_of(files, "a") + content_of(files, "b"), "new");
  EXPECT_EQ(replaced->read(0, 3).value().text(), "old");
}

using Fates = std::set<std::string>;

Fates fates_of(const SimulatedFiles& files, const std::string& name) {
  Fates fates;
  for (unsigned kept = 0; kept < 64; ++kept) {
    unsigned asked = 0;
    fates.insert(content_of(*files.after_power_loss([&] { return (kept >> asked++ & 1) != 0; }), name));
  }
  return fates;
}

// A model that keeps too much would hide a missing sync.
TEST(ALossOfPower, TakesWhatIsNotSynced) {
  SimulatedFiles files("simulated");
  const auto file = put_file(files, "a", "x");
  EXPECT_EQ(fates_of(files, "a"), (Fates{"none", "", std::string(1, '\0'), "x"}));
  EXPECT_FALSE(file->sync());
  EXPECT_EQ(fates_of(files, "a"), (Fates{"none", "x"}));
  EXPECT_FALSE(files.sync());
  EXPECT_EQ(fates_of(files, "a"), Fates{"x"});
}

// An error at any step could leave half a file under the name.
TEST(ALossOfPower, LeavesADurableFileOrTheOneBefore) {
  for (std::uint64_t spared = 0;; ++spared) {
    SimulatedFiles files("simulated");
    ASSERT_TRUE(write_durably(files, "a", {as_content("old")}));
    files.arm({SimulatedFiles::Fault::Kind::changes, spared, UINT64_MAX});
    const bool is_done = write_durably(files, "a", {as_content("n"), as_content("ew")}).has_value();
    ASSERT_EQ(files.disarm(), !is_done);
    for (const std::string& fate : fates_of(files, "a"))
      EXPECT_TRUE(fate == "new" || (fate == "old" && !is_done)) << fate;
    if (is_done) return;
  }
}

}  // namespace
}  // namespace reel::harness
