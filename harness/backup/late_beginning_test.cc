// A backup that was begun when the first transactions had been dropped already, as it lies on the disk.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "harness/backup/reader.h"
#include "harness/backup/writer.h"
#include "harness/disk/image_directory_for_tests.h"
#include "harness/process/real_files.h"
#include "node/log/record.h"
#include "node/log/test_entry.h"

namespace reel::harness {
namespace {

constexpr GroupId kGroup{1};
constexpr io::ClusterId kCluster{7};
constexpr TxnId kFirst{5'000'000'000};  // more than fits into 32 bits
constexpr std::uint64_t kTime = 1'700'000'000'000'000'000;

// One transaction, at the time that belongs to it.
Bytes entry_of(TxnId id) {
  const auto record = log::test_records(1, "transaction " + std::to_string(id.value));
  return Bytes::copy_of(log::test_payload(id, kTime + id.value, {{1, 2}, Sequence(id.value + 1), 1}, record));
}

class LateBeginning : public testing::Test {
 protected:
  // Adds transactions [from, to) to the backup, as one run does.
  void run(TxnId from, TxnId to) {
    const auto before = open_backup(files);
    ASSERT_TRUE(before.has_value()) << before.error();
    BackupWriter writer(files, kCluster, kGroup, before->end(kGroup));
    if (from == kFirst) {
      const log::Base base{kFirst, kTime + kFirst.value - 1};
      ASSERT_TRUE(writer.add(Bytes::copy_of(log::encode_base(base))).has_value());
    } else {
      ASSERT_TRUE(writer.take_over(before->segments.at(kGroup).back()));
    }
    for (TxnId id = from; id < to; ++id) {
      const auto added = writer.add(entry_of(id));
      ASSERT_TRUE(added.has_value()) << added.error();
    }
    ASSERT_TRUE(writer.finish().has_value());
  }

  ImageDirectory directory{{}};
  RealFiles files{directory.path().string()};
};

// The second run could take the base for damage, or not find where it has to go on.
TEST_F(LateBeginning, IsWholeAndGoesOn) {
  run(kFirst, kFirst + 10);
  run(kFirst + 10, kFirst + 25);
  auto backup = open_backup(files);
  ASSERT_TRUE(backup.has_value()) << backup.error();
  check_content(*backup, [](std::uint64_t) {});
  EXPECT_TRUE(backup->findings.empty());
  EXPECT_EQ(backup->end(kGroup).next_id, kFirst + 25);
  const auto base = base_of(*backup, kGroup).value();
  ASSERT_TRUE(base.has_value());
  EXPECT_EQ(base->next, kFirst);
  BackupReader reader(*backup, kGroup, kFirst + 12);
  const auto entry = reader.next();
  ASSERT_TRUE(entry.has_value() && entry->has_value());
  EXPECT_EQ((*entry)->payload, entry_of(kFirst + 12));
}

// A base that comes later would hide what was lost between.
TEST_F(LateBeginning, OnlyTheFirstEntryMayBeABase) {
  BackupWriter writer(files, kCluster, kGroup, {});
  ASSERT_TRUE(writer.add(entry_of(TxnId(0))).has_value());
  EXPECT_FALSE(writer.add(Bytes::copy_of(log::encode_base({kFirst, kTime + kFirst.value}))).has_value());
}

// What an interrupted run left could be restored together with partitions that are older.
TEST_F(LateBeginning, WhatBelongsToTheLastFinishedRunIsKnown) {
  run(kFirst, kFirst + 10);
  EXPECT_EQ(open_backup(files)->cut(kGroup), kFirst + 10);
  BackupManifest manifest;
  manifest.cluster = kCluster.value;
  manifest.partitions = 2;
  manifest.copied[0] = {kFirst, kFirst + 10};
  manifest.one_moment = true;
  ASSERT_TRUE(write_manifest(files, manifest).has_value());
  run(kFirst + 10, kFirst + 25);
  const auto backup = open_backup(files);
  ASSERT_TRUE(backup.has_value()) << backup.error();
  EXPECT_EQ(backup->manifest, manifest);
  EXPECT_EQ(backup->end(kGroup).next_id, kFirst + 25);
  EXPECT_EQ(backup->cut(kGroup), kFirst + 10);
  EXPECT_EQ(backup->cut(GroupId(2)), TxnId());
}

}  // namespace
}  // namespace reel::harness
