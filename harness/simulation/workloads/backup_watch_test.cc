#include "harness/simulation/workloads/backup_watch.h"

#include <gtest/gtest.h>

#include "harness/simulation/simulated_files.h"

namespace reel::harness::backup_watch_test {
namespace {

// Seed 573036. A run had filled a gap but for its last entry, and the dropped burn was looked for where the gap began now.
TEST(BackupWatch, AGapThatWasFilledShortIsStillOvertaken) {
  constexpr GroupId kGroup{2};
  // A transaction, a burn, and three more transactions: where the log stands behind each entry.
  std::vector<segments::Position> behind(1);
  model::BackupOracle logs;
  for (const std::uint64_t next : {1u, 1u, 2u, 3u, 4u}) {
    const Index index(behind.size());
    logs.applied(kGroup, index, behind.back().next_id, TxnId(next), Bytes::copy_of("entry"));
    behind.push_back({{Term(1), index}, TxnId(next), index.value});
  }
  SimulatedFiles files("backup");
  const auto with_a_gap_behind = [&](std::size_t entry) {
    std::vector<SealedFile> sealed(2);
    sealed[0].seal.summary.end = behind[entry];
    sealed[1].seal.summary.begin = behind[4];
    sealed[1].seal.summary.end = behind[5];
    return BackupDirectory{files, std::nullopt, {{kGroup, sealed}}, {}, {}};
  };
  BackupWatch watch;
  watch.dropped(kGroup, TxnId(1));
  EXPECT_FALSE(watch.is_overtaken(with_a_gap_behind(3), kGroup, logs)) << "nothing of that gap is dropped";
  watch.copies(with_a_gap_behind(1), kGroup);
  EXPECT_TRUE(watch.is_overtaken(with_a_gap_behind(3), kGroup, logs));
  watch.mended();
  EXPECT_FALSE(watch.is_overtaken(with_a_gap_behind(3), kGroup, logs));
}

}  // namespace
}  // namespace reel::harness::backup_watch_test
