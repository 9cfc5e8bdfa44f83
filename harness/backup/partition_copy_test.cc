// A backup has lost the second of three files, and is filled by a node that gives other burns than it was given before, or the same.
#include "harness/backup/partition_copy.h"

#include <gtest/gtest.h>

#include "harness/backup/one_node_for_tests.h"
#include "harness/process/refusal.h"
#include "harness/simulation/simulated_files.h"

namespace reel::harness::partition_copy_test {
namespace {

using Entries = std::vector<Bytes>;

constexpr GroupId kGroup{1};
constexpr io::ClusterId kCluster{7};

class GapInABackup : public testing::Test {
 protected:
  // The name of the file.
  std::string write(const Entries& entries) {
    BackupWriter writer(files, kCluster, kGroup, open_backup(files).value().end(kGroup));
    const segments::FileName name{kGroup, segments::FileKind::segment, writer.end().entry.index + 1};
    for (const Bytes& entry : entries) EXPECT_TRUE(writer.add(entry).has_value());
    EXPECT_TRUE(writer.finish().has_value());
    return text_of(name);
  }

  // The name of the file behind the gap.
  std::string lose(const Entries& lost, const Entries& behind) {
    write({zero});
    const std::string name = write(lost);
    std::string next = write(behind);
    EXPECT_FALSE(files.remove(name));
    return next;
  }

  // Why it is refused; empty: it is not. Each entry is a file, so that nothing waits for the end to be written.
  std::string fill(const Entries& log, TxnId low_water) {
    StillWorld world;
    CallsToOneNode calls(world, log, low_water);
    BackupQuestions cluster(calls);
    const BackupDirectory backup = open_backup(files).value();
    try {
      PartitionCopy(cluster, backup, {kCluster, show_nothing, {.file_bytes = 1}}, kGroup, low_water)
          .run(TxnId(3), Index());
    } catch (const CommandError& error) {
      return error.text;
    }
    return "";
  }

  bool has_a_gap() { return !open_backup(files).value().gaps(kGroup).empty(); }

  const Bytes zero = entry_of(Sequence(1), log::SectionKind::transactions, TxnId(0));
  const Bytes early_burn = entry_of(Sequence(2), log::SectionKind::burn, TxnId(1));
  const Bytes one = entry_of(Sequence(3), log::SectionKind::transactions, TxnId(1));
  const Bytes late_burn = entry_of(Sequence(4), log::SectionKind::burn, TxnId(2));
  const Bytes two = entry_of(Sequence(5), log::SectionKind::transactions, TxnId(2));
  const Entries all{zero, early_burn, one, late_burn, two};
  SimulatedFiles files{"backup"};
};

// Seed 74006943. The burn in front was dropped, the one behind made up the number, and the backup had that one twice.
TEST_F(GapInABackup, IsNotFilledWithTheBurnsBehindIt) {
  lose({early_burn, one}, {late_burn, two});
  EXPECT_TRUE(fill(all, TxnId(1)).contains("does not come as it was"));
  EXPECT_TRUE(has_a_gap());
}

// A node that has not yet heard that the burn in front is dropped gives it, and the gap's own burn would be lost without a word.
TEST_F(GapInABackup, IsNotFilledShortOfItsOwnBurns) {
  lose({one, late_burn}, {two});
  EXPECT_TRUE(fill(all, TxnId(0)).contains("does not come as it was"));
  EXPECT_TRUE(has_a_gap());
}

// The look at what follows could refuse a gap that is as it was.
TEST_F(GapInABackup, IsFilledInFrontOfABurn) {
  lose({early_burn, one}, {late_burn, two});
  EXPECT_EQ(fill(all, TxnId(0)), "");
  EXPECT_FALSE(has_a_gap());
}

// Likewise, where that burn is its own last entry.
TEST_F(GapInABackup, IsFilledUpToABurn) {
  lose({early_burn, one, late_burn}, {two});
  EXPECT_EQ(fill(all, TxnId(0)), "");
  EXPECT_FALSE(has_a_gap());
}

// History may be gone before an operator has dealt with other damage: without burns at its end a gap needs nothing behind it.
TEST_F(GapInABackup, IsFilledInFrontOfDamage) {
  files.damage(lose({early_burn, one}, {two}), [](SimulatedFiles::Content& content) {
    content[segments::kSectorBytes + segments::kBlockHeadBytes] ^= std::byte{1};
  });
  EXPECT_EQ(fill({zero, early_burn, one, two}, TxnId(0)), "");
  EXPECT_FALSE(has_a_gap());
}

}  // namespace
}  // namespace reel::harness::partition_copy_test
