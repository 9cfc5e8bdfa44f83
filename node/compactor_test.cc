#include "node/compactor.h"

#include <gtest/gtest.h>

#include "node/test_packing.h"

namespace reel::node::packing {
namespace {

// Could an entry get lost between two segments, or a saved state be another one than what was applied?
TEST(Compactor, WhatLeavesTheLogIsHistoryAndState) {
  Partition partition;
  for (const bool save : {true, false, true}) {
    partition.grow(40);
    partition.compact(save);
  }
  expect_history(partition.shelf, partition.entries, Index(1));
  EXPECT_EQ(partition.shelf.archive.files(kGroup, FileKind::segment).size(), 3u);
  const PartitionState loaded = load(partition.shelf);
  EXPECT_EQ(loaded.log.digest(), partition.state.digest());
  EXPECT_EQ(loaded.log.next_id(), partition.state.next_id());
}

// Could a snapshot name another entry than the last one of a term, or ever more of them?
TEST(Compactor, ASnapshotNamesTheEndsOfTheLatestTerms) {
  Partition partition;
  for (const std::size_t more : {5, 20, 9 * int{kTermEndsMax}}) {
    partition.grow(more);
    partition.compact(true);
    std::vector<EntryId> ends;
    for (std::size_t i = 1; i < partition.entries.size(); ++i) {
      const EntryId before = partition.entries[i - 1].identity.id();
      if (before.term != partition.entries[i].identity.term) ends.push_back(before);
    }
    if (ends.size() > kTermEndsMax) ends.erase(ends.begin(), ends.end() - kTermEndsMax);
    EXPECT_EQ(partition.shelf.archive.files(kGroup, FileKind::snapshot).back().term_ends, ends);
  }
}

// Could a small addition to a large state have all of it written again?
TEST(Compactor, SavesTheStateWhenEnoughWasAdded) {
  Partition partition;
  partition.options.growth_per_snapshot = 1000;
  Compactor::Start start{{log::LogState(), {}}, kConfiguration, {}, 4096};
  Compactor compactor(segments::kTestStamp, kGroup, partition.options, std::move(start));
  partition.shelf.writer = [&](const auto& result, auto& out) { return compactor.on_disk(result, out); };
  partition.grow(10);
  compactor.begin(Index(10), 100'000, false, partition.shelf.queue);
  while (compactor.wants_entry())
    ASSERT_TRUE(compactor.take(partition.entries[compactor.next().value - 1], partition.shelf.queue));
  partition.shelf.settle();
  EXPECT_TRUE(compactor.idle());
  ASSERT_EQ(compactor.take_sealed().size(), 1u);
  // Then another node needs it after all, and nothing was appended since.
  compactor.begin(Index(10), 0, true, partition.shelf.queue);
  while (!compactor.idle()) {
    (void)compactor.save(partition.shelf.queue);
    partition.shelf.settle();
  }
  for (const segments::Seal& seal : compactor.take_sealed()) partition.shelf.archive.add(seal);
  EXPECT_EQ(load(partition.shelf).log.digest(), partition.state.digest());
}

// Could a node whose state is older than its segments write them again, or leave the rest out?
TEST(Compactor, GoesOnBehindSegmentsThatAreNewerThanTheState) {
  Partition partition;
  partition.grow(30);
  partition.compact(true);
  PartitionState saved = load(partition.shelf);
  partition.grow(30);
  partition.compact(false);
  const segments::Position end = *partition.shelf.archive.end(kGroup);
  Compactor again(segments::kTestStamp, kGroup, partition.options,
                  {std::move(saved), kConfiguration, end, 0});
  EXPECT_EQ(again.next(), Index(31));
  partition.shelf.writer = [&](const auto& result, auto& out) { return again.on_disk(result, out); };
  partition.grow(30);
  again.begin(Index(90), 1 << 20, true, partition.shelf.queue);
  while (!again.idle()) {
    while (again.wants_entry())
      ASSERT_TRUE(again.take(partition.entries[again.next().value - 1], partition.shelf.queue));
    (void)again.save(partition.shelf.queue);
    partition.shelf.disk.take(partition.shelf.queue);
    if (partition.shelf.disk.pending() > 0) partition.shelf.finish(0);
    for (const segments::Seal& seal : again.take_sealed()) partition.shelf.archive.add(seal);
  }
  EXPECT_EQ(partition.shelf.archive.files(kGroup, FileKind::segment).size(), 3u);
  expect_history(partition.shelf, partition.entries, Index(1));
  EXPECT_EQ(load(partition.shelf).log.digest(), partition.state.digest());
}

}  // namespace
}  // namespace reel::node::packing
