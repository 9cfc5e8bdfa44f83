// What a backup fetches of a node that simulated runs no longer have: one of an earlier release.
#include "harness/backup/new_entries.h"

#include <gtest/gtest.h>

#include "harness/backup/one_node_for_tests.h"

namespace reel::harness::new_entries_test {
namespace {

// Told that something is dropped, it could go on with its next transaction, and lack the burns before that.
TEST(NewEntries, SkipNoMoreThanIsDropped) {
  using enum log::SectionKind;
  const std::vector entries{entry_of(Sequence(1), transactions, TxnId(0)),
                            entry_of(Sequence(2), burn, TxnId(1)),
                            entry_of(Sequence(3), transactions, TxnId(1))};
  StillWorld world;
  CallsToOneNode calls(world, entries);
  BackupQuestions cluster(calls);
  NewEntries fetched(cluster, GroupId(1), {entries[0], TxnId(0), true, TxnId(2), Index(4)});
  EXPECT_EQ(fetched.next(), entries[1]);
  EXPECT_EQ(fetched.next(), entries[2]);
  EXPECT_EQ(fetched.next(), std::nullopt);
}

}  // namespace
}  // namespace reel::harness::new_entries_test
