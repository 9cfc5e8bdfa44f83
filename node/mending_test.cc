// Two nodes with disks of their own: what rots on one of them, with nobody reading it, comes back from the other, or from its own log.
#include <gtest/gtest.h>

#include <memory>

#include "node/test_pair.h"

namespace reel::node {
namespace {

using segments::FileKind;

constexpr GroupId kGroup{1};

class Mending : public testing::Test {
 protected:
  void SetUp() override {
    for (int i = 0; i < 400 && (pair_.files(pair_.one, FileKind::segment).size() < 4 ||
                                pair_.files(pair_.two, FileKind::segment).size() < 4);
         ++i) {
      pair_.append();
      ASSERT_EQ(pair_.halted, "");
    }
    ASSERT_GE(pair_.files(pair_.two, FileKind::segment).size(), 4u);
  }
  // Everything was read twice again, and nothing is wrong.
  void expect_whole() {
    const int rounds = pair_.two.marks["node.disk_verified"] + 2;
    ASSERT_TRUE(pair_.until([&] { return pair_.two.marks["node.disk_verified"] >= rounds; })) << pair_.halted;
    EXPECT_TRUE(pair_.two.node.archive()->damages(kGroup).empty());
    EXPECT_TRUE(pair_.two.node.group(kGroup)->core().faults().empty());
    const Index end = pair_.two.node.archive()->end(kGroup)->entry.index;
    EXPECT_TRUE(pair_.two.node.archive()->holds(kGroup, Index(1), end));
  }
  Pair pair_;
};

// Could history rot unseen until nobody has it any more, or a damaged file stay damaged?
TEST_F(Mending, ADamagedSegmentIsFoundAndMadeAnew) {
  for (const std::uint64_t sector : {0u, 1u}) {
    for (std::size_t file = 0; file < 3; ++file) {
      const int mended = pair_.two.marks["group.segment_mended"];
      rot(pair_.two.disk, pair_.files(pair_.two, FileKind::segment)[file].name(), sector);
      ASSERT_TRUE(pair_.until([&] { return pair_.two.marks["group.segment_mended"] > mended; }))
          << pair_.halted;
      expect_whole();
    }
  }
}

// Could a snapshot that rots be the one that the next life begins with?
TEST_F(Mending, ADamagedSnapshotGivesWayToAWholeOne) {
  const auto snapshots = pair_.files(pair_.two, FileKind::snapshot);
  ASSERT_FALSE(snapshots.empty());
  for (const segments::Summary& snapshot : snapshots) rot(pair_.two.disk, snapshot.name(), 1);
  for (int i = 0; i < 60 && pair_.two.marks["group.damaged_snapshot_goes"] == 0; ++i) {
    const int rounds = pair_.two.marks["node.disk_verified"] + 2;
    ASSERT_TRUE(pair_.until([&] { return pair_.two.marks["node.disk_verified"] >= rounds; })) << pair_.halted;
    pair_.append();
  }
  EXPECT_GT(pair_.two.marks["group.damaged_snapshot_goes"], 0);
  expect_whole();
}

// Could the state of a partition that nobody writes to stay damaged, because its place is taken?
TEST_F(Mending, ADamagedSnapshotOfTheLastEntryIsMadeAnew) {
  const auto damaged = [&] {
    return std::ranges::any_of(pair_.two.node.archive()->damages(kGroup), [](const segments::Damage& damage) {
      return damage.file.kind == FileKind::snapshot;
    });
  };
  for (int round = 0; round < 3; ++round) {
    for (const auto& snapshot : pair_.files(pair_.two, FileKind::snapshot)) {
      rot(pair_.two.disk, snapshot.name(), 1);
    }
    ASSERT_TRUE(pair_.until(damaged)) << pair_.halted;
    ASSERT_TRUE(pair_.until([&] {
      return !damaged() && !pair_.files(pair_.two, FileKind::snapshot).empty();
    })) << pair_.halted;
  }
  const Index last = pair_.two.node.group(kGroup)->core().last_index();
  EXPECT_EQ(pair_.files(pair_.two, FileKind::snapshot).back().end.entry.index, last);
  expect_whole();
}

// The manifest that lets the log begin behind the newer of two states is on its way, and that one rots. Could it go since the older one is
// whole, and then the older one since the log has left it behind?
TEST(DamagedStates, TheOlderOneIsNoSubstituteWhileTheLogLeavesIt) {
  NodeOptions options = pair_options();
  options.journal = small().journal;
  options.group.entry_bytes_max = small().group.entry_bytes_max;
  options.group.compactor.snapshots_kept = 1;
  Alone alone(fresh(), 1, options);
  ASSERT_TRUE(alone.until([&] { return alone.leads(1); })) << alone.halted;
  const segments::Archive& archive = *alone.node().archive();
  const auto base = [&] { return alone.node().group(kGroup)->core().base().index; };
  const auto states = [&] { return archive.files(kGroup, FileKind::snapshot); };
  for (std::uint64_t number = 1; number <= 2; ++number) {
    alone.ask(number, single_append(kGroup, {1, 1}, Sequence(number)));
    ASSERT_TRUE(alone.until([&] { return alone.answered<AppendResult>(number); })) << alone.halted;
    alone.step(SaveNow{});
    ASSERT_TRUE(alone.until([&] { return number == 1 ? base() > Index() : states().size() == 2; }))
        << alone.halted;
  }
  const segments::Summary newer = states().back();
  rot(alone.disk, newer.name(), 1);
  ASSERT_TRUE(alone.until([&] { return alone.node().findings().newest_first().size() == 1; }))
      << alone.halted;
  ASSERT_LT(base(), newer.end.entry.index) << "found too late for this test";
  EXPECT_TRUE(alone.until([&] {
    return base() == newer.end.entry.index && states().size() == 1 && !archive.is_damaged(kGroup);
  }));
  Alone next(alone.disk.image(), 2, options);
  EXPECT_TRUE(next.until([&] { return next.leads(1); })) << next.halted;
}

// The only state has rotted, and the disk has no room for another. Could a full journal let go of the entries that it was made of?
TEST(DamagedStates, TheLogDoesNotLeaveWhatOnlyOneOfThemHas) {
  NodeOptions options = pair_options();
  options.journal = small().journal;
  options.journal_bytes_max = 4 * options.journal.file_bytes;
  options.group = small().group;
  Alone alone(fresh(), 1, options);
  ASSERT_TRUE(alone.until([&] { return alone.leads(1); })) << alone.halted;
  const segments::Archive& archive = *alone.node().archive();
  const auto base = [&] { return alone.node().group(kGroup)->core().base().index; };
  std::uint64_t appended = 0;
  const auto append = [&] {
    ++appended;
    alone.ask(appended, single_append(kGroup, {1, 1}, Sequence(appended)));
    return alone.until([&] { return alone.answered<AppendResult>(appended); });
  };
  ASSERT_TRUE(append()) << alone.halted;
  alone.step(SaveNow{});
  ASSERT_TRUE(alone.until([&] { return !archive.files(kGroup, FileKind::snapshot).empty(); }));
  alone.disk.fault = [](const io::DiskRequest& request) {
    const auto name =
        segments::name_from(request.name).or_else([&] { return segments::successor_from(request.name); });
    const bool refuses = request.verb == io::DiskVerb::create && name && name->kind == FileKind::snapshot;
    return refuses ? io::DiskStatus::no_space : io::DiskStatus::ok;
  };
  rot(alone.disk, archive.files(kGroup, FileKind::snapshot).back().name(), 1);
  ASSERT_TRUE(alone.until([&] { return archive.is_damaged(kGroup); })) << alone.halted;
  while (appended < 200) ASSERT_TRUE(append()) << alone.halted;
  EXPECT_FALSE(alone.until([&] { return base() > Index(); }));
  ASSERT_TRUE(alone.marks.contains("group.compacts_for_the_journal"));
  Alone next(alone.disk.image(), 2, options);
  EXPECT_TRUE(next.until([&] { return next.leads(1); })) << next.halted;
  alone.disk.fault = nullptr;
  EXPECT_TRUE(alone.until([&] { return base() > Index() && !archive.is_damaged(kGroup); }));
}

// Entries that were never committed are asked for, too. Could the blocks that have others in their places push each other out of the
// cache, and be read for ever?
TEST(Bodies, WhatIsNotInHistoryIsLookedForOnce) {
  NodeOptions options = pair_options();
  options.archive.cache_bytes = 1;
  Pair pair(options);
  const auto group = [&] { return pair.one.node.group(kGroup); };
  for (int i = 0; i < 400 && (i == 0 || group()->core().base().index < Index(20)); ++i) pair.append();
  ASSERT_GE(group()->core().base().index, Index(20));
  pair.tell(pair.one, FetchRequest{{{Term(99), Index(2)}, {Term(99), Index(10)}, {Term(99), Index(20)}}});
  ASSERT_EQ(group()->footprint().asks, 1u);
  EXPECT_TRUE(pair.until([&] { return group()->footprint().asks == 0; })) << pair.halted;
  EXPECT_EQ(pair.one.marks["group.brings_bodies"], 0);
}

// Could one segment that nobody can complete keep all others damaged?
TEST_F(Mending, WhatIsLostEverywhereHoldsUpNothingElse) {
  const auto files = pair_.files(pair_.two, FileKind::segment);
  const auto is_damaged = [&](const segments::Summary& file) {
    const auto damages = pair_.two.node.archive()->damages(kGroup);
    return std::ranges::find(damages, file.name(), &segments::Damage::file) != damages.end();
  };
  rot(pair_.one.disk, pair_.files(pair_.one, FileKind::segment).front().name(), 1);
  rot(pair_.two.disk, files.front().name(), 1);
  ASSERT_TRUE(pair_.until([&] { return is_damaged(files.front()); })) << pair_.halted;
  rot(pair_.two.disk, files.back().name(), 1);
  ASSERT_TRUE(pair_.until([&] { return is_damaged(files.back()); })) << pair_.halted;
  ASSERT_TRUE(pair_.until([&] { return !is_damaged(files.back()); })) << pair_.halted;
  EXPECT_TRUE(is_damaged(files.front()));
}

// A body that does not hold is read again before it counts as damaged. Could a round end before that, so that the damage waits for
// the next one, a day later?
TEST_F(Mending, ARoundEndsWhenAllIsCertain) {
  const auto rounds = [&] { return pair_.two.marks["node.disk_verified"]; };
  const int before = rounds();
  ASSERT_TRUE(pair_.until([&] { return rounds() > before; })) << pair_.halted;
  const raft::Core& core = pair_.two.node.group(kGroup)->core();
  const std::uint64_t bodies = core.last_index().value - core.base().index.value;
  rot_bodies(pair_.two.disk);
  ASSERT_TRUE(pair_.until([&] { return rounds() > before + 1; })) << pair_.halted;
  EXPECT_EQ(pair_.two.marks["group.body_damaged"], bodies);
  expect_whole();
}

// Could a node serve well and be unable to start again, because nobody looks at what its journal hangs on?
TEST_F(Mending, AJournalThatRotsIsLeftBehind) {
  const std::vector<std::byte> garbage(io::kSectorBytes, std::byte{0x5a});
  for (const std::uint64_t sector : {0u, 1u}) {
    pair_.append();  // a file is looked at when it has a batch
    for (const auto& [name, file] : pair_.two.disk.image()) {
      if (journal::sequence_of(name) != 0) pair_.two.disk.damage(name, sector, Bytes::copy_of(garbage));
    }
    const auto findings = [&] { return pair_.two.node.status().findings; };
    const auto is_found = [&] {
      return std::ranges::count(findings(), sector * io::kSectorBytes, &DiskFinding::offset) > 0;
    };
    ASSERT_TRUE(pair_.until(is_found)) << pair_.halted;
    // The file that was ready for later is damaged as well, and goes when it has been used.
    const auto all_healed = [&] { return std::ranges::all_of(findings(), &DiskFinding::healed); };
    for (int i = 0; i < 20 && !all_healed(); ++i) {
      pair_.append();
      expect_whole();
    }
    EXPECT_TRUE(all_healed());
    EXPECT_GT(pair_.two.marks["node.damaged_journal_file_is_gone"], 0);
  }
}

// What the log holds still needs nobody else: would a node that is alone for now, or for ever, stay damaged?
TEST_F(Mending, WhatTheLogHoldsComesFromThere) {
  const segments::Summary last = pair_.files(pair_.two, FileKind::segment).back();
  ASSERT_GT(last.end.entry.index, pair_.two.node.group(kGroup)->core().first_index());
  pair_.cut = true;
  rot(pair_.two.disk, last.name(), 1);
  ASSERT_TRUE(pair_.until([&] { return pair_.two.marks["group.segment_mended"] > 0; })) << pair_.halted;
  pair_.cut = false;
  expect_whole();
}

// Could a reader go on waiting for its repair, though history has it?
TEST(ADamagedBody, ThatLeavesTheLogIsWaitedForNoLonger) {
  NodeOptions options = pair_options();
  options.group.cache_bytes = options.group.read_cache_bytes = 1024;
  options.scrubber.pause = io::seconds(3600);
  Pair pair(options);
  for (int i = 0; i < 400 && pair.files(pair.one, FileKind::segment).empty(); ++i) pair.append();
  for (int i = 0; i < 5; ++i) pair.append();
  pair.cut = true;
  const Group& group = *pair.one.node.group(kGroup);
  ASSERT_EQ(group.state().first_id(), TxnId());
  for (const auto& [name, file] : pair.one.disk.image()) {
    for (const auto& [sector, content] : file.sectors) {
      if (journal::sequence_of(name) != 0 && content.text().contains(std::string(300, 'a')))
        pair.one.disk.damage(name, sector, Bytes::copy_of(std::string(io::kSectorBytes, 'z')));
    }
  }
  const std::size_t other_calls = group.footprint().calls;
  pair.order(pair.one, TransactionCall{kGroup, TxnId()});
  ASSERT_TRUE(pair.until([&] { return !group.core().faults().empty(); })) << pair.halted;
  pair.save_now(pair.one);
  ASSERT_TRUE(pair.until([&] { return group.core().faults().empty(); })) << pair.halted;
  ASSERT_EQ(pair.one.marks["group.repair_is_overdue"], 0);
  const io::Instant due = pair.time() + io::milliseconds(10);
  ASSERT_TRUE(pair.until([&] { return pair.time() > due; })) << pair.halted;
  EXPECT_EQ(group.footprint().calls, other_calls);
}

// Each leader begins with one. Could a partition stop for good because no copy is left of nothing?
TEST(AnEmptyEntry, IsRepairedFromItsIdentity) {
  Pair pair;
  pair.leader();
  pair.cut = true;
  for (Pair::Replica* replica : {&pair.one, &pair.two}) {
    rot_bodies(replica->disk);
    ASSERT_TRUE(pair.until([&] { return replica->marks["group.body_repaired"] > 0; })) << pair.halted;
    EXPECT_TRUE(replica->node.group(kGroup)->core().faults().empty());
  }
}

class MendingFromAnother : public testing::Test {
 protected:
  // All that the second one has packed is damaged.
  static std::unique_ptr<Pair> damaged_pair(const NodeOptions& of_the_other) {
    auto pair = std::make_unique<Pair>(of_the_other);
    pair->pack_and_rot(pair->two);
    EXPECT_TRUE(pair->until([&] { return damages(*pair) > 0; })) << pair->halted;
    return pair;
  }
  static std::size_t damages(const Pair& pair) { return pair.two.node.archive()->damages(kGroup).size(); }
};

// What one node has packed, others may have in their logs only: would it stay damaged until somebody appends more?
TEST_F(MendingFromAnother, WhoHasNotPackedItYet) {
  NodeOptions options = pair_options();
  options.group.compactor.segment_bytes = 1u << 20;
  const auto pair = damaged_pair(options);
  EXPECT_TRUE(pair->until([&] { return damages(*pair) == 0; })) << pair->halted;
}

// Could whoever always has something to append never get to help others?
TEST_F(MendingFromAnother, WhoIsBusy) {
  NodeOptions options = pair_options();
  options.archive_pace.bytes_per_second = 100'000;
  const auto pair = damaged_pair(options);
  for (int i = 0; i < 3000 && damages(*pair) > 0; ++i) pair->append();
  EXPECT_EQ(damages(*pair), 0u) << pair->halted;
  EXPECT_GT(pair->one.marks["group.history_has_to_wait"], 0);
}

// A node without others, whose log has the last copy of a ruined segment, and whose disk takes everything but a successor of that.
class AFullJournal : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(alone_->until([&] { return alone_->leads(1); })) << alone_->halted;
    for (std::size_t saved = 1; saved <= 2; ++saved) {
      append();
      alone_->step(SaveNow{});
      ASSERT_TRUE(alone_->until([&] { return files(FileKind::snapshot).size() == saved && is_at_rest(); }));
    }
    ruined_ = files(FileKind::segment).back();
    ASSERT_LE(log_begins(), ruined_.name().index);
    journal::TestDisk::Image image = alone_->disk.image();
    for (auto& [sector, content] : image.at(text_of(ruined_.name())).sectors)
      content = Bytes::copy_of(std::string(io::kSectorBytes, 'z'));
    alone_ = std::make_unique<Alone>(image, 2, options());
    alone_->disk.fault = [this](const io::DiskRequest& request) {
      const bool refuses = refusals_.size() < refusals_max_ && segments::successor_from(request.name);
      if (!refuses || request.verb != io::DiskVerb::create) return io::DiskStatus::ok;
      if (alone_->marks.erase("group.journal_waits_for_the_mender") > 0) refusals_.push_back(alone_->time());
      return io::DiskStatus::no_space;
    };
    ASSERT_TRUE(alone_->until([&] { return alone_->leads(1); })) << alone_->halted;
  }
  void append_until_the_log_goes() {
    while (log_begins() <= ruined_.end.entry.index && appended_ < 2000 && !HasFailure()) append();
    ASSERT_GT(log_begins(), ruined_.end.entry.index);
  }
  static NodeOptions options() {
    NodeOptions options = small();
    options.journal_bytes_max = 4 * options.journal.file_bytes;
    return options;
  }

  std::unique_ptr<Alone> alone_ = std::make_unique<Alone>(fresh(), 1, options());
  segments::Summary ruined_;
  std::size_t refusals_max_ = SIZE_MAX;
  std::vector<io::Instant> refusals_;  // of the tries for which the journal waits

 private:
  void append() {
    ++appended_;
    alone_->ask(appended_, single_append(kGroup, {1, 1}, Sequence(appended_)));
    EXPECT_TRUE(alone_->until([&] { return alone_->answered<AppendResult>(appended_); })) << alone_->halted;
    // Time passes, too.
    const io::Instant next = alone_->time() + io::milliseconds(1);
    EXPECT_TRUE(alone_->until([&] { return alone_->time() >= next; })) << alone_->halted;
  }
  std::vector<segments::Summary> files(FileKind kind) const {
    return alone_->node().archive()->files(kGroup, kind);
  }
  Index log_begins() const { return alone_->node().group(kGroup)->core().first_index(); }
  bool is_at_rest() const { return alone_->disk.pending() == 0; }

  std::uint64_t appended_ = 0;
};

// Could a moment without space use up all tries, and the last copy go with the log?
TEST_F(AFullJournal, WaitsUntilTheDiskTakesATry) {
  refusals_max_ = MendingTries::kRefusalsMax - 1;
  ASSERT_NO_FATAL_FAILURE(append_until_the_log_goes());
  ASSERT_EQ(refusals_.size(), refusals_max_);
  EXPECT_GE(refusals_[1] - refusals_[0], options().group.election_timeout);
  EXPECT_TRUE(alone_->node().archive()->holds(kGroup, Index(1), ruined_.end.entry.index));
}

// Could one file that cannot be made let the journal of all partitions fill the disk?
TEST_F(AFullJournal, DoesNotWaitForADiskThatTakesNone) {
  ASSERT_NO_FATAL_FAILURE(append_until_the_log_goes());
  EXPECT_EQ(refusals_.size(), MendingTries::kRefusalsMax);
}

}  // namespace
}  // namespace reel::node
