#include "harness/disk/sealed_files.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "harness/disk/image_directory_for_tests.h"
#include "node/segments/test_shelf.h"

namespace reel::harness {
namespace {

using segments::FileKind;

class SealedFiles : public testing::Test {
 protected:
  SealedDirectory read() const { return *read_sealed_files(directory_.string(), true); }
  std::filesystem::path path_of(std::size_t file) const { return directory_ / name_of(file); }
  void flip(std::size_t file, std::uint64_t at) const { image_.flip(name_of(file), at); }

  segments::History history_ = segments::test_history(4, 60, 900);
  segments::Shelf shelf_ = shelf_of(history_);
  ImageDirectory image_{shelf_.disk.image()};
  std::filesystem::path directory_ = image_.path();

  // A snapshot of which nothing but its end has come yet.
  void write_draft(const std::string& name) const {
    segments::Seal draft;
    draft.stamp = segments::kTestStamp;
    draft.file_bytes = 4 * segments::kSectorBytes;
    draft.offset = draft.last_sector();
    draft.summary.kind = segments::FileKind::snapshot;
    draft.summary.group = GroupId(5);
    draft.summary.end = {{Term(1), Index(255)}, TxnId(3), 9};
    draft.summary.blocks = 1;
    draft.summary.raw_bytes = 100;
    draft.summary.stored_bytes = 100 + segments::kBlockHeadBytes;
    std::vector<std::byte> bytes(draft.file_bytes);
    segments::encode_draft(draft, std::span(bytes).last<segments::kSectorBytes>());
    std::ofstream(directory_ / name)
        .write(reinterpret_cast<const char*>(bytes.data()), static_cast<std::streamsize>(bytes.size()));
  }

 private:
  static segments::Shelf shelf_of(const segments::History& history) {
    segments::Shelf shelf;
    segments::WriterOptions options;
    options.block_bytes = 1000;
    for (std::size_t from = 0; from < 60; from += 20) shelf.write(history, from, from + 20, options);
    return shelf;
  }
  std::string name_of(std::size_t file) const {
    return text_of(shelf_.archive.files(history_.group, FileKind::segment).at(file).name());
  }
};

// Could a whole directory be called damaged, or one that a running node is writing into?
TEST_F(SealedFiles, WholeOnesAreNoFindings) {
  std::ofstream(directory_ / "segment-00000005-00000000000000ff")
      .write(std::string(16384, '\0').data(), 16384);
  std::ofstream(directory_ / "segment-00000005-0000000000000001.new").put('x');
  write_draft("snapshot-00000005-00000000000000ff");
  const SealedDirectory found = read();
  EXPECT_EQ(found.files.size(), 3u);
  EXPECT_EQ(found.unfinished, 3u);
  EXPECT_TRUE(found.findings.empty());
  EXPECT_FALSE(read_sealed_files((directory_ / "nowhere").string(), true).has_value());
}

// A segment was made for a gap, and later the one before it anew with the same entries. Could the node be told to mend a gap that is none?
TEST_F(SealedFiles, WhatTwoFilesHoldIsNoGap) {
  segments::Shelf shelf;
  shelf.write(history_, 30, 40, {});
  const ImageDirectory other(shelf.disk.image());
  std::filesystem::copy(other.path(), directory_, std::filesystem::copy_options::recursive);
  const SealedDirectory found = read();
  EXPECT_EQ(found.files.size(), 4u);
  EXPECT_TRUE(found.findings.empty());
  std::filesystem::remove(path_of(1));
  ASSERT_EQ(read().findings.size(), 1u);
  EXPECT_EQ(read().findings[0].first, Index(21));
  EXPECT_EQ(read().findings[0].last, Index(30));
}

// Could a damaged block be overlooked, or the wrong entries be called lost?
TEST_F(SealedFiles, ADamagedBlockIsNamedWithItsEntries) {
  const SealedFile file = read().files[1];
  for (std::uint32_t block = 0; block < file.blocks.size(); ++block) {
    const std::uint64_t at = file.blocks[block].at + file.blocks[block].bytes - 1;
    flip(1, at);
    const SealedDirectory found = read();
    ASSERT_EQ(found.findings.size(), 1u);
    EXPECT_EQ(found.findings[0].block, block);
    EXPECT_EQ(found.findings[0].first.value, block == 0 ? 21 : file.blocks[block - 1].end + 1);
    EXPECT_EQ(found.findings[0].last.value, file.blocks[block].end);
    flip(1, at);
  }
  EXPECT_TRUE(read().findings.empty());
}

// Could a file that is gone, or that nothing vouches for any more, be passed over in silence?
TEST_F(SealedFiles, SealsIndexesAndGaps) {
  const segments::Seal seal = read().files[1].seal;
  const std::vector<segments::BlockPlace> blocks = read().files[1].blocks;
  flip(1, seal.index_at());
  ASSERT_EQ(read().findings.size(), 1u);
  EXPECT_EQ(read().findings[0].first, Index()) << "the blocks say it, too";
  EXPECT_EQ(read().files[1].blocks, blocks);
  flip(1, segments::kSectorBytes);
  ASSERT_EQ(read().findings.size(), 1u);
  EXPECT_EQ(read().findings[0].first, Index(21));
  EXPECT_EQ(read().findings[0].last, Index(40));
  flip(1, segments::kSectorBytes);
  flip(1, seal.index_at());
  flip(1, 100);
  ASSERT_EQ(read().findings.size(), 1u);
  EXPECT_EQ(read().findings[0].first, Index());
  flip(1, seal.last_sector() + 100);
  ASSERT_EQ(read().findings.size(), 1u);
  EXPECT_EQ(read().findings[0].first, Index(21));
  std::filesystem::remove(path_of(1));
  ASSERT_EQ(read().findings.size(), 1u);
  EXPECT_EQ(read().findings[0].first, Index(21));
  EXPECT_EQ(read().findings[0].last, Index(40));
}

}  // namespace
}  // namespace reel::harness
