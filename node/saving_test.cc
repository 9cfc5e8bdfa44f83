// Orders to save at once (SaveNow).
#include <gtest/gtest.h>

#include "node/log/record.h"
#include "node/test_alone.h"

namespace reel::node {
namespace {

using journal::TestDisk;

AppendCall numbered_append(std::uint64_t number) {
  return single_append(GroupId(1), {1, 1}, Sequence(number));
}

std::size_t files_of(const Alone& alone, segments::FileKind kind) {
  return alone.node().archive()->files(GroupId(1), kind).size();
}

TEST(SavingNow, SavesWhatIsNewAndNothingTwice) {
  // Who only saves when enough has come would let an operator wait for ever; who saves the same again fills the disk.
  Alone alone(fresh(), 1);
  ASSERT_TRUE(alone.until([&] { return alone.leads(1); })) << alone.halted;
  for (std::uint64_t number = 1; number <= 2; ++number) {
    alone.ask(number, numbered_append(number));
    ASSERT_TRUE(alone.until([&] { return alone.answered<AppendResult>(number); })) << alone.halted;
    EXPECT_EQ(files_of(alone, segments::FileKind::snapshot), number - 1);
    for (int order = 0; order < 2; ++order) {
      alone.step(SaveNow{});
      ASSERT_TRUE(alone.until([&] { return files_of(alone, segments::FileKind::snapshot) == number; }))
          << alone.halted;
      for (int i = 0; i < 50; ++i) alone.go_on();
      EXPECT_EQ(files_of(alone, segments::FileKind::snapshot), number);
      EXPECT_EQ(files_of(alone, segments::FileKind::segment), number);
    }
  }
}

TEST(SavingNow, AtAnyMomentAndWhateverCrashFollows) {
  // An order in the middle of a boot, of another save or of the log's front being given back could lose what was acknowledged.
  Alone alone(fresh(), 1);
  std::uint64_t asked = 0;
  for (int steps = 0; steps < 500 && alone.halted.empty(); ++steps) {
    const bool answered = asked == 0 || alone.answered<AppendResult>(asked);
    if (answered && alone.leads(1)) {
      ++asked;
      alone.ask(asked, numbered_append(asked));
    }
    alone.step(SaveNow{});
    alone.go_on();
    if (steps % 11 != 0) continue;
    const std::uint64_t acknowledged = asked == 0 || alone.answered<AppendResult>(asked) ? asked : asked - 1;
    for (const TestDisk::Fate fate : {TestDisk::Fate::lost, TestDisk::Fate::kept}) {
      Alone next(alone.disk.crash(std::vector(alone.disk.units().size(), fate)), 2);
      ASSERT_TRUE(next.until([&] { return next.leads(1); })) << next.halted << " after " << steps << " steps";
      EXPECT_GE(next.node().group(GroupId(1))->state().next_id(), TxnId(acknowledged));
    }
  }
  EXPECT_EQ(alone.halted, "");
  EXPECT_GT(asked, 3u);
}

// Every sealed file is gone. Would a node give up its votes and its log, though the others have all that it lacks? With the manifest
// of an earlier version it must; and the boot ends there, or the next partition would take the place of this one.
TEST(SavedStates, TheManifestAloneSaysWhereALogBegins) {
  const raft::Configuration three{
      {journal::kTestNode, journal::kTestNode + 1, journal::kTestNode + 2}, {}, {}};
  for (const Term said : {Term(3), Term()}) {
    Alone alone(journal::formatted(small().journal, {{GroupId(1), Index(8), Index(7), three, 0, said},
                                                     {GroupId(2), Index(1), Index(), three}}),
                1);
    (void)alone.until([&] { return alone.marks.contains("group.no_snapshot_can_be_read"); });
    if (said == Term()) {
      EXPECT_TRUE(alone.halted.starts_with("no snapshot that partition 0 could begin with")) << alone.halted;
      EXPECT_TRUE(alone.node().status().groups.empty());
      continue;
    }
    ASSERT_EQ(alone.halted, "");
    EXPECT_EQ(alone.node().group(GroupId(1))->core().base(), (EntryId{said, Index(7)}));
  }
}

// The state that the log was to begin behind is gone. Would all that only it could have used be kept, damaged or not, for as long as
// nobody appends?
TEST(SavedStates, TheLogBeginsBehindTheOneThatIsLeft) {
  const auto without_oldest = [](TestDisk::Image image) {
    const auto oldest = std::ranges::find_if(image, [](const auto& file) {
      const auto name = segments::name_from(file.first);
      return name && name->kind == segments::FileKind::snapshot;
    });
    EXPECT_NE(oldest, image.end());
    image.erase(oldest);
    return image;
  };
  const auto base_of = [](const Alone& alone) { return alone.node().group(GroupId(1))->core().base(); };
  Alone first(fresh(), 1);
  ASSERT_TRUE(first.until([&] { return first.leads(1); })) << first.halted;
  for (std::uint64_t number = 1; number <= 4; ++number) {
    first.ask(number, numbered_append(number));
    ASSERT_TRUE(first.until([&] { return first.answered<AppendResult>(number); })) << first.halted;
    first.step(SaveNow{});
    for (int i = 0; i < 100; ++i) first.go_on();
  }
  ASSERT_EQ(files_of(first, segments::FileKind::snapshot), 2u);
  Alone second(without_oldest(first.disk.image()), 2);
  ASSERT_TRUE(second.until([&] { return second.leads(1); })) << second.halted;
  const EntryId base = base_of(second);
  EXPECT_GT(base, base_of(first));
  for (int i = 0; i < 100; ++i) second.go_on();
  // Without any state only the manifest says where the log begins.
  Alone third(without_oldest(second.disk.image()), 3);
  (void)third.until([&] { return third.node().group(GroupId(1)) != nullptr; });
  EXPECT_EQ(base_of(third), base);
}

TEST(SavingNow, ALogOfOlderTermsDoesNotOutliveItsSnapshot) {
  // A crash within an installation leaves it there, and an earlier truncation at the same index would pass for its restart.
  NodeOptions options = small();
  options.group.compactor.snapshots_kept = 1;
  Alone first(fresh(), 1, options);
  ASSERT_TRUE(first.until([&] { return first.leads(1); }));
  Alone second(first.disk.image(), 2, options);
  ASSERT_TRUE(second.until([&] { return second.leads(1); }));
  second.step(SaveNow{});
  const EntryId base{Term(2), Index(2)};
  ASSERT_TRUE(second.until([&] { return second.node().group(GroupId(1))->core().base() == base; }));
  journal::Life stale(second.disk.image(), options.journal, 3, {{GroupId(1), {base.index + 1, base.index}}});
  stale.term = Term(1);
  stale.truncate(GroupId(1), base.index + 1);
  stale.append(GroupId(1), 0, EntryKind::empty);
  stale.settle();
  Alone next(stale.disk.image(), 4, options);
  ASSERT_TRUE(next.until([&] { return next.node().group(GroupId(1)) != nullptr; })) << next.halted;
  EXPECT_EQ(next.node().group(GroupId(1))->core().last_id(), base);
}

}  // namespace
}  // namespace reel::node
