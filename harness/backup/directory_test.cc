// What a backup's directory makes of rot in its manifest, and of files that cannot be read.
#include "harness/backup/directory.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "harness/backup/writer.h"
#include "harness/process/durable_file.h"
#include "harness/simulation/simulated_files.h"
#include "node/log/record.h"

namespace reel::harness {
namespace {

class BackupOnDisk : public testing::Test {
 protected:
  void SetUp() override {
    BackupWriter writer(files, io::ClusterId(7), GroupId(1), {});
    ASSERT_TRUE(writer.add(Bytes::copy_of(log::encode_base({TxnId(35), 1000}))));
    ASSERT_TRUE(writer.finish());
    manifest.cluster = 7;
    manifest.partitions = 2;
    manifest.copied[0] = {TxnId(35), TxnId(35), Index(1)};
    manifest.readers = {{"auditors", 0, TxnId(35)}};
    ASSERT_TRUE(write_manifest(files, manifest));
  }

  SimulatedFiles files{"backup"};
  BackupManifest manifest;
};

// A digit that becomes another one would restore less, or let a reader group skip transactions.
TEST_F(BackupOnDisk, NoBitMakesAnotherManifest) {
  const std::uint64_t bits = 8 * files.open(kBackupManifest, Files::Access::read).value()->size();
  for (std::uint64_t bit = 0; bit < bits; ++bit) {
    const auto flip = [bit](SimulatedFiles::Content& content) {
      content[bit / 8] ^= std::byte{1} << bit % 8;
    };
    files.damage(kBackupManifest, flip);
    const auto backup = open_backup(files);
    ASSERT_TRUE(backup ? backup->manifest == manifest : backup.error().contains("is damaged")) << bit;
    files.damage(kBackupManifest, flip);
  }
}

// It could be taken for one that is not written yet, and the file would hang on the other one for ever.
TEST_F(BackupOnDisk, AFirstSealOfZerosIsMended) {
  files.damage(files.list()->back(), [](SimulatedFiles::Content& content) {
    std::fill_n(content.begin(), io::kSectorBytes, std::byte{0});
  });
  EXPECT_EQ(open_for_writing(files, io::ClusterId(7)).value().findings.size(), 1u);
  EXPECT_TRUE(open_backup(files).value().findings.empty());
}

// What an interrupted run has copied without a majority could be restored as a whole log; or a stranger's file be taken for ours.
TEST_F(BackupOnDisk, AForcedRunCountsForWhatIsUnfinished) {
  ASSERT_TRUE(add_forced_run(files, 1000));
  ASSERT_TRUE(add_forced_run(files, 200));
  const BackupDirectory backup = open_for_writing(files, io::ClusterId(7)).value();
  EXPECT_EQ(backup.forced_at_s(true), 1000u);
  EXPECT_EQ(backup.forced_at_s(false), 0u);
  remove_forced_run(files, 1000);
  EXPECT_EQ(open_backup(files).value().forced_at_s(true), 200u);
  for (const char* name : {"forced-", "forced-07", "forced-7.txt", "forced-4294967296"}) {
    ASSERT_TRUE(write_durably(files, name, {}));
    EXPECT_FALSE(open_for_writing(files, io::ClusterId(7))) << name;
    ASSERT_EQ(files.remove(name), std::error_code());
  }
}

// Backups of earlier versions could be refused.
TEST_F(BackupOnDisk, AManifestWithoutAChecksumIsRead) {
  const std::string_view text =
      R"({"format": 2, "cluster": 7, "partitions": 1, "readers": [], "forced_at_s": 0,
      "copied": [{"partition": 0, "first_transaction": 35, "next_transaction": 35}]})";
  ASSERT_TRUE(write_durably(files, kBackupManifest, {std::as_bytes(std::span(text))}));
  const BackupDirectory backup = open_backup(files).value();
  EXPECT_TRUE(backup.findings.empty());
  EXPECT_EQ(backup.cut(GroupId(1)), TxnId(35));
}

// Without a checksum, a number that no version writes could be taken for some other one.
TEST_F(BackupOnDisk, OnlyWholeNumbersInRangeAreRead) {
  for (const std::string number : {"1000", "1e00", "1.5", "-1", "true", "4294967297"}) {
    const std::string text =
        R"({"format": 2, "cluster": 7, "partitions": 1, "readers": [], "copied": [], "forced_at_s": )" +
        number + "}";
    ASSERT_TRUE(write_durably(files, kBackupManifest, {std::as_bytes(std::span(text))}));
    EXPECT_EQ(open_backup(files).has_value(), number == "1000") << number;
  }
}

// Whoever runs the command as another user could be told to remove the only copy.
TEST_F(BackupOnDisk, WhatCannotBeReadIsNotGivenUp) {
  using enum SimulatedFiles::Fault::Kind;
  for (const auto kind : {opens, reads}) {
    bool has_struck = true;
    for (std::uint64_t spared = 0; has_struck; ++spared) {
      files.arm({kind, spared, UINT64_MAX});
      const auto backup = open_for_writing(files, io::ClusterId(7));
      has_struck = files.disarm();
      if (!backup) {
        EXPECT_FALSE(backup.error().contains("remove")) << backup.error();
        continue;
      }
      EXPECT_EQ(backup->manifest, manifest);
      EXPECT_TRUE(std::ranges::none_of(backup->findings, asks_for_removal));
    }
  }
}

}  // namespace
}  // namespace reel::harness
