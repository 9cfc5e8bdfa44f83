#include "node/segments/archive.h"

#include <gtest/gtest.h>

#include <bit>
#include <set>

#include "node/journal/sector.h"
#include "node/segments/test_shelf.h"

namespace reel::segments {
namespace {

using io::DiskVerb;

// Small, so that few entries make many blocks and writes.
WriterOptions small_blocks() {
  WriterOptions options;
  options.block_bytes = 1000;
  options.write_bytes = 4096;
  options.unwritten_bytes_max = 8192;
  return options;
}

// The same number for the same key, below `limit`.
std::uint64_t draw(std::uint64_t a, std::uint64_t b, std::uint64_t limit) {
  return io::keyed_hash(5, {a, b}) % limit;
}

// Could an entry come back changed, from another place, or not at all, whatever the sizes of entries, blocks and
// writes?
TEST(Archive, GivesBackWhatWasWritten) {
  for (std::uint64_t seed = 0; seed < 60 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    WriterOptions options;
    options.block_bytes = static_cast<std::uint32_t>(256 << draw(seed, 1, 8));
    options.write_bytes = static_cast<std::uint32_t>(4096 << draw(seed, 2, 5));
    options.unwritten_bytes_max = draw(seed, 3, 1 << 16);
    ArchiveOptions archive;
    archive.cache_bytes = draw(seed, 4, 1 << 18);
    archive.read_ahead = static_cast<std::uint32_t>(draw(seed, 5, 4));
    archive.files_open_max = static_cast<std::uint32_t>(1 + draw(seed, 6, 3));
    archive.reads_in_flight_max = static_cast<std::uint32_t>(1 + draw(seed, 7, 3));
    const History history = test_history(seed, 120, static_cast<std::uint32_t>(16 << draw(seed, 8, 11)));
    Shelf shelf({}, archive);
    for (std::size_t from = 0; from < history.entries.size();) {
      const std::size_t to = std::min(history.entries.size(), from + 1 + draw(seed, from + 10, 50));
      shelf.write(history, from, to, options);
      from = to;
    }
    ASSERT_TRUE(holds(shelf, history, 0, history.entries.size()));
    Shelf again(TestDisk(shelf.disk.image()), archive);
    ASSERT_TRUE(holds(again, history, 0, history.entries.size()));
    EXPECT_EQ(again.archive.end(history.group), history.positions.back());
    EXPECT_TRUE(again.archive.damages(history.group).empty());
    EXPECT_EQ(again.archive.files(history.group, FileKind::segment),
              shelf.archive.files(history.group, FileKind::segment));
  }
}

// Many readers at once, each in a file of its own. Would their descriptors and indexes stay for as long as the node lives?
TEST(Archive, FilesAboveTheLimitAreClosedAgain) {
  constexpr std::size_t kFiles = 10;
  const History history = test_history(1, kFiles, 300);
  for (const bool verifies : {false, true}) {
    Shelf shelf({}, {.files_open_max = 2});
    for (std::size_t i = 0; i < kFiles; ++i) shelf.write(history, i, i + 1, small_blocks());
    for (Index index(1); index < Index(kFiles); ++index)
      (void)shelf.archive.read(history.group, index, shelf.queue);
    shelf.settle();
    ASSERT_EQ(shelf.disk.open_files(), kFiles - 1);
    ASSERT_TRUE(verifies ? shelf.archive.verify({history.group, FileKind::segment, Index(1)}, 0, shelf.queue)
                         : shelf.read(history.group, Index(kFiles)).has_value());
    shelf.settle();
    EXPECT_EQ(shelf.disk.open_files(), 2u);
  }
}

// Could readers of other files close the one that is to be verified, each time before it is, so that no round ever ends?
TEST(Archive, AFileStaysOpenUntilItIsVerified) {
  const History history = test_history(1, 2, 300);
  Shelf shelf({}, {.files_open_max = 1});
  for (std::size_t i = 0; i < 2; ++i) shelf.write(history, i, i + 1, small_blocks());
  const FileName first{history.group, FileKind::segment, Index(1)};
  ASSERT_FALSE(shelf.archive.verify(first, 0, shelf.queue));
  shelf.settle();
  ASSERT_TRUE(shelf.read(history.group, Index(2)).has_value());
  EXPECT_TRUE(shelf.archive.verify(first, 0, shelf.queue));
  shelf.settle();
  EXPECT_EQ(shelf.disk.open_files(), 1u);
}

// Could a reader that begins at a transaction or at a time miss the first one, or be sent too far?
TEST(Archive, FindsTransactionsAndTimes) {
  const History history = test_history(1, 100, 300);
  Shelf shelf;
  for (std::size_t from = 0; from < 100; from += 20) shelf.write(history, from, from + 20, small_blocks());
  const Position& end = history.positions.back();
  const auto holds_entry = [&](const Target& target, std::size_t entry) {
    const auto block = shelf.read(history.group, target);
    return block && block->begin.entry.index.value <= entry && entry < block->end.entry.index.value;
  };
  std::size_t entry = 0;
  for (std::uint64_t id = 0; id < end.next_id.value; ++id) {
    while (history.positions[entry + 1].next_id.value <= id) ++entry;
    EXPECT_TRUE(holds_entry(TxnId(id), entry)) << id;
  }
  entry = 0;
  for (std::uint64_t time = 1; time <= end.time; ++time) {
    while (history.positions[entry + 1].time < time) ++entry;
    EXPECT_TRUE(holds_entry(CommitTime(time), entry)) << time;
  }
  EXPECT_EQ(shelf.read(history.group, end.next_id).error(), Lack::beyond);
  EXPECT_EQ(shelf.read(history.group, CommitTime(end.time + 1)).error(), Lack::beyond);
  EXPECT_EQ(shelf.read(history.group, end.entry.index + 1).error(), Lack::beyond);
  EXPECT_EQ(shelf.read(history.group + 1, Index(1)).error(), Lack::beyond);
}

// Could a file differ, or a writer stop, when writes are completed in another order than asked for?
TEST(Archive, WritesCompleteInAnyOrder) {
  const History history = test_history(2, 80, 2000);
  Shelf first;
  const Seal seal = first.write(history, 0, 80, small_blocks());
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    Shelf shelf;
    SegmentWriter segment(kTestStamp, history.group, {}, {seal.summary.blocks, seal.summary.raw_bytes},
                          small_blocks());
    shelf.writer = [&](const auto& result, auto& out) { return segment.on_disk(result, out); };
    segment.start(shelf.queue);
    for (std::size_t i = 0; i < 80; ++i)
      segment.add(history.entries[i], history.transactions[i], shelf.queue);
    segment.seal(shelf.queue);
    shelf.disk.take(shelf.queue);
    for (std::uint64_t i = 0; shelf.disk.pending() > 0; ++i)
      shelf.finish(draw(seed, i, shelf.disk.pending()));
    ASSERT_TRUE(segment.done());
    shelf.archive.add(segment.written());
    EXPECT_TRUE(holds(shelf, history, 0, 80));
  }
}

// Could a slow disk let what waits for it grow without a bound?
TEST(Archive, AWriterSaysWhenToWait) {
  const History history = test_history(7, 200, 2000);
  node::DiskQueue queue;
  SegmentWriter segment(kTestStamp, history.group, {}, {200, 1 << 20}, small_blocks());
  segment.start(queue);
  std::size_t added = 0;
  for (; segment.has_room(); ++added) segment.add(history.entries[added], history.transactions[added], queue);
  EXPECT_LT(added, 60u);
}

// Could two readers of one block read it twice, or one that reads on wait for every single block?
TEST(Archive, ReadersShareAndReadAhead) {
  const History history = test_history(4, 60, 900);
  Shelf writing;
  const std::uint32_t blocks = writing.write(history, 0, 60, small_blocks()).summary.blocks;
  Shelf shelf(TestDisk(writing.disk.image()));
  const auto ask = [&] { return shelf.archive.read(history.group, Index(1), shelf.queue); };
  EXPECT_EQ(ask().error(), Lack::pending);
  EXPECT_EQ(ask().error(), Lack::pending);
  shelf.settle();  // the index
  EXPECT_EQ(shelf.archive.take_served(), std::set<GroupId>{history.group});
  EXPECT_EQ(ask().error(), Lack::pending);
  EXPECT_EQ(ask().error(), Lack::pending);
  shelf.settle();
  EXPECT_EQ(shelf.archive.take_served(), std::set<GroupId>{history.group});
  EXPECT_TRUE(ask().has_value());
  EXPECT_EQ(shelf.archive.totals().blocks_read, 1u + ArchiveOptions{}.read_ahead);
  EXPECT_TRUE(holds(shelf, history, 0, 60));
  EXPECT_TRUE(holds(shelf, history, 0, 60));
  EXPECT_EQ(shelf.archive.totals().blocks_read, blocks);
}

// Another node gets what is at hand, and asks again. Could that be three blocks for each round trip; or could many of them push out of
// the cache what was read ahead for the others?
TEST(Archive, ReadsAheadForOtherNodesAsFarAsItLasts) {
  constexpr std::size_t kFiles = 12, kEntries = 400;
  const History history = test_history(4, kFiles * kEntries, 900);
  Shelf writing;
  std::vector<Summary> files;
  files.reserve(kFiles);
  for (std::size_t i = 0; i < kFiles; ++i)
    files.push_back(writing.write(history, i * kEntries, (i + 1) * kEntries, small_blocks()).summary);
  for (const std::size_t readers : {std::size_t{1}, kFiles}) {
    ArchiveOptions options;
    options.cache_bytes = 100 * kSectorBytes;
    Shelf shelf(TestDisk(writing.disk.image()), options);
    std::vector<std::uint32_t> next(readers);
    std::uint32_t answers = 0, blocks = 0;
    for (std::size_t i = 0; next[i] < 100; i = (i + 1) % readers, ++answers) {
      ASSERT_TRUE(shelf.read_stored(files[i].name(), next[i]).has_value());
      for (; shelf.archive.read_stored(files[i].name(), next[i], shelf.queue); ++next[i]) ++blocks;
      shelf.settle();
    }
    EXPECT_GT(blocks, readers == 1 ? 8 * answers : 2 * answers);
    EXPECT_LT(shelf.archive.totals().blocks_read, blocks * 3 / 2);
  }
}

// Could a state that has grown be one that no node can save?
TEST(Archive, LargeStatesHaveLargerBlocks) {
  const WriterOptions usual;
  const std::uint64_t most = std::uint64_t{usual.block_bytes} * kBlocksMax - 1;
  EXPECT_EQ(options_for_stream(most, usual).block_bytes, usual.block_bytes);
  for (const std::uint64_t bytes : {most, most + 1, kStreamBytesMax}) {
    const WriterOptions options = options_for_stream(bytes, usual);
    EXPECT_LE(options.block_bytes, kRawBytesMax);
    EXPECT_GE(std::uint64_t{bound_of_stream(bytes, options).blocks} * options.block_bytes, bytes);
  }
}

// Could the cache outgrow its bound, or a payload that somebody holds go with its block?
TEST(Archive, TheCacheIsBounded) {
  const History history = test_history(4, 100, 900);
  ArchiveOptions options;
  options.cache_bytes = 10'000;
  Shelf shelf({}, options);
  shelf.write(history, 0, 100, small_blocks());
  std::vector<Entry> held;
  for (std::size_t i = 0; i < 100; ++i) {
    const auto block = shelf.read(history.group, Index(i + 1));
    ASSERT_TRUE(block.has_value());
    held.push_back(block->entries[i - block->begin.entry.index.value]);
    EXPECT_LE(shelf.archive.totals().cached_bytes, options.cache_bytes);
  }
  EXPECT_EQ(held, history.entries);
}

// Could a damaged sector change what a reader gets, take more than its own blocks with it, or go unnoticed?
TEST(Archive, DamageOfAnySectorIsFoundOrHarmless) {
  const History history = test_history(6, 40, 1500);
  Shelf writing;
  const Seal seal = writing.write(history, 0, 40, small_blocks());
  const TestDisk::Image image = writing.disk.image();
  const std::string name = text_of(seal.summary.name());
  std::uint64_t found = 0;
  for (const auto& [sector, bytes] : image.at(name).sectors) {
    for (const bool zeroed : {false, true}) {
      std::vector<std::byte> damaged(bytes.span().begin(), bytes.span().end());
      damaged[draw(sector, 1, kSectorBytes / 2)] ^= std::byte{4};
      if (zeroed) std::ranges::fill(damaged, std::byte{});
      if (Bytes::copy_of(damaged) == bytes) continue;
      TestDisk::Image broken = image;
      broken[name].sectors[sector] = Bytes::copy_of(damaged);
      Shelf shelf{TestDisk(broken)};
      std::vector<bool> lost(40);
      for (std::size_t i = 0; i < 40; ++i) {
        const auto block = shelf.read(history.group, Index(i + 1));
        lost[i] = !block.has_value();
        if (block) {
          EXPECT_EQ(block->entries[i - block->begin.entry.index.value], history.entries[i]);
        } else {
          EXPECT_EQ(block.error(), Lack::damaged);
        }
      }
      std::vector<bool> told(40);
      for (const Damage& damage : shelf.archive.damages(history.group)) {
        for (std::uint64_t i = damage.first.value; i <= damage.last.value; ++i) told[i - 1] = true;
      }
      EXPECT_EQ(lost, told) << sector;
      const bool seals = sector == 0 || sector == seal.last_sector() / kSectorBytes;
      const bool index = !seals && (sector + 1) * kSectorBytes > seal.index_at();
      const auto count = std::ranges::count(lost, true);
      EXPECT_LT(count, seals ? 1 : index ? 41 : 20) << sector;
      if (count > 0) ++found;
    }
  }
  EXPECT_GT(found, 5u);
}

// Could an error that passes cost a block, or one that stays be asked about again and again?
TEST(Archive, ReadsAreTriedThreeTimes) {
  const History history = test_history(4, 20, 900);
  ArchiveOptions options;
  options.read_ahead = 0;
  Shelf shelf({}, options);
  const Seal seal = shelf.write(history, 0, 20, small_blocks());
  std::uint32_t errors = 2;
  std::uint32_t asked = 0;
  shelf.disk.fault = [&](const io::DiskRequest& request) {
    if (request.verb != DiskVerb::read || request.offset != kSectorBytes) return io::DiskStatus::ok;
    return asked++ < errors ? io::DiskStatus::io_error : io::DiskStatus::ok;
  };
  EXPECT_TRUE(shelf.read_stored(seal.summary.name(), 0).has_value());
  EXPECT_EQ(asked, 3u);
  errors = UINT32_MAX;
  EXPECT_EQ(shelf.read(history.group, Index(1)).error(), Lack::damaged);
  EXPECT_EQ(shelf.read_stored(seal.summary.name(), 0).error(), Lack::damaged);
  EXPECT_EQ(asked, 6u);
  EXPECT_EQ(shelf.read(history.group, Index(1)).error(), Lack::damaged);
  EXPECT_EQ(asked, 6u);
  const std::vector<Damage> damages = shelf.archive.damages(history.group);
  ASSERT_FALSE(damages.empty());
  EXPECT_EQ(damages[0].problem, Problem::unreadable);
  EXPECT_EQ(damages[0].first, Index(1));
  EXPECT_TRUE(shelf.archive.is_damaged(history.group));
  EXPECT_FALSE(shelf.archive.is_damaged(GroupId(history.group.value + 1)));
  shelf.archive.remove(seal.summary.name(), shelf.queue);
  EXPECT_FALSE(shelf.archive.is_damaged(history.group));
}

// Could a sealed file be removed as unfinished, since the first read of each seal brings what was there before?
TEST(Archive, SealsThatSeemToBeMissingAreReadAgain) {
  const History history = test_history(4, 20, 900);
  Shelf before;
  const Seal seal = before.write(history, 0, 20, small_blocks());
  for (const bool first_is_lost : {false, true}) {
    TestDisk::Image image = before.disk.image();
    image.at(text_of(seal.summary.name()))
        .sectors.erase(first_is_lost ? 0 : seal.last_sector() / kSectorBytes);
    TestDisk disk(image);
    std::set<std::uint64_t> read;
    disk.misread = [&](const io::DiskRequest& request, std::span<std::byte> bytes) {
      if (read.insert(request.offset).second) std::ranges::fill(bytes, std::byte{0});
    };
    Shelf shelf(std::move(disk));
    EXPECT_TRUE(holds(shelf, history, 0, 20));
  }
}

// Could the read that is made to be sure be the one that goes wrong, and a file with damaged seals go as unfinished, blocks and all?
TEST(Archive, NoSingleMisreadChangesWhatAFileIsTakenFor) {
  const History history = test_history(4, 20, 900);
  Shelf before;
  const Seal seal = before.write(history, 0, 20, small_blocks());
  const FileName name = seal.summary.name();
  TestDisk::Image image = before.disk.image();
  for (const std::uint64_t sector : {std::uint64_t{0}, seal.last_sector() / kSectorBytes})
    image.at(text_of(name)).sectors.at(sector) = Bytes::copy_of(std::string(kSectorBytes, 'z'));
  for (std::size_t struck = 0, reads = 1; struck < reads; ++struck) {
    TestDisk disk(image);
    reads = 0;
    disk.misread = [&](const io::DiskRequest&, std::span<std::byte> bytes) {
      if (reads++ == struck) std::ranges::fill(bytes, std::byte{0});
    };
    const Shelf shelf(std::move(disk));
    EXPECT_EQ(shelf.archive.broken(name), Problem::damaged) << struck;
  }
}

// Could a whole file pass for damaged, and be given up, since the disk does not take its first seal just now?
TEST(Archive, ASealThatCannotBeWrittenStopsTheStart) {
  const History history = test_history(4, 20, 900);
  Shelf before;
  const std::string name = text_of(before.write(history, 0, 20, small_blocks()).summary.name());
  TestDisk::Image image = before.disk.image();
  image.at(name).sectors.erase(0);
  for (const int refused : {0, 1, 2}) {  // sync, write, sync
    TestDisk disk(image);
    int asked = 0;
    disk.fault = [&](const io::DiskRequest& request) {
      const bool mends = request.verb == DiskVerb::sync || request.verb == DiskVerb::write;
      return mends && asked++ == refused ? io::DiskStatus::no_space : io::DiskStatus::ok;
    };
    const Shelf stopped(std::move(disk));
    EXPECT_TRUE(stopped.archive.failure().value_or("").starts_with(name + " is whole")) << refused;
    EXPECT_TRUE(stopped.archive.device_failed());
    Shelf again{TestDisk(stopped.disk.image())};
    EXPECT_TRUE(holds(again, history, 0, 20));
  }
}

// Could lost files go unnoticed, or a node refuse to start for them?
TEST(Archive, MissingAndDamagedFilesAreFindings) {
  const History history = test_history(9, 60, 200);
  Shelf writing;
  for (std::size_t from = 0; from < 60; from += 10) writing.write(history, from, from + 10, small_blocks());
  TestDisk::Image image = writing.disk.image();
  const auto name = [&](std::uint64_t index) {
    return FileName{history.group, FileKind::segment, Index(index)};
  };
  image.erase(text_of(name(11)));
  image.erase(text_of(name(21)));
  image[text_of(name(41))].sectors.begin()->second =
      Bytes::copy_of(std::vector<std::byte>(kSectorBytes, std::byte{1}));
  image[text_of(name(41))].sectors.rbegin()->second =
      Bytes::copy_of(std::vector<std::byte>(kSectorBytes, std::byte{1}));
  image[text_of(name(51))] = image[text_of(name(31))];  // as a confused restore would leave it
  Shelf shelf{TestDisk(image)};
  const std::vector<Damage> expected{{name(11), Problem::missing, Index(11), Index(30)},
                                     {name(41), Problem::damaged, Index(41), Index(50)},
                                     {name(51), Problem::damaged, Index(51), Index(0)}};
  EXPECT_EQ(shelf.archive.damages(history.group), expected);
  EXPECT_TRUE(holds(shelf, history, 0, 10));
  EXPECT_TRUE(holds(shelf, history, 30, 40));
  for (const std::uint64_t index : {11u, 30u, 41u, 51u, 60u}) {
    EXPECT_EQ(shelf.read(history.group, Index(index)).error(), Lack::damaged) << index;
  }
  // Retention is no damage.
  shelf.archive.remove(name(1), shelf.queue);
  shelf.settle();
  EXPECT_EQ(shelf.read(history.group, Index(5)).error(), Lack::before);
  EXPECT_EQ(shelf.archive.damages(history.group).size(), 2u);
}

// Holes are kept account of as segments come and go: could one be overlooked, or stay when it is closed or has become the front?
TEST(Archive, HolesFollowTheSegmentsThatComeAndGo) {
  constexpr std::uint32_t kSegments = 4;
  const History history = test_history(9, kSegments * 10, 200);
  for (std::uint32_t before = 0; before < 1u << kSegments; ++before) {
    for (std::uint32_t changed = 0; changed < kSegments; ++changed) {
      Shelf shelf;
      const auto write = [&](std::uint32_t i) { shelf.write(history, i * 10, i * 10 + 10, small_blocks()); };
      for (std::uint32_t i = 0; i < kSegments; ++i) {
        if ((before >> i & 1) != 0) write(i);
      }
      const std::uint32_t after = before ^ 1u << changed;
      if (after > before) {
        write(changed);
      } else {
        shelf.archive.remove({history.group, FileKind::segment, Index(changed * 10 + 1)}, shelf.queue);
      }
      const bool are_apart = std::popcount(after & ~(after << 1)) > 1;  // more than one run of ones
      EXPECT_EQ(shelf.archive.needs_mending(history.group), are_apart) << before << " to " << after;
      EXPECT_EQ(shelf.archive.damages(history.group).size(), are_apart ? 1u : 0u);
      EXPECT_FALSE(shelf.archive.needs_mending(GroupId(history.group.value - 1)));
    }
  }
}

// Three segments of ten entries each, of which the boot could open none.
class DeniedSegments : public testing::Test {
 protected:
  DeniedSegments() : shelf_(denying_disk()) {}

  FileName name(std::uint64_t first) const { return {history_.group, FileKind::segment, Index(first)}; }
  void allow(std::uint64_t first) { denied_.erase(text_of(name(first))); }
  void begin_reopening(Index last = Index(UINT64_MAX)) {
    ASSERT_TRUE(shelf_.archive.reopen(history_.group, last, shelf_.queue));
  }
  void reopen(Index last = Index(UINT64_MAX)) {
    begin_reopening(last);
    shelf_.settle();
    EXPECT_FALSE(shelf_.archive.is_busy(history_.group));
  }

  TestDisk denying_disk() {
    Shelf writing;
    for (std::size_t from = 0; from < 30; from += 10)
      denied_.insert(text_of(writing.write(history_, from, from + 10, small_blocks()).summary.name()));
    TestDisk disk(writing.disk.image());
    disk.fault = [this](const io::DiskRequest& request) {
      const bool fails = request.verb == DiskVerb::open && denied_.contains(request.name);
      return fails ? io::DiskStatus::io_error : io::DiskStatus::ok;
    };
    return disk;
  }

  const History history_ = test_history(9, 30, 200);
  std::set<std::string> denied_;
  Shelf shelf_;
};

// Could one that stays closed keep those behind it from coming back, or pass for a gap between them?
TEST_F(DeniedSegments, ComeBackInAnyOrder) {
  ASSERT_EQ(shelf_.archive.unopened(), 3u);
  for (const std::uint64_t first : {1, 21}) allow(first);
  reopen();
  const std::vector<Damage> expected{{name(11), Problem::unreadable, Index(11), Index(20)}};
  EXPECT_EQ(shelf_.archive.damages(history_.group), expected);
  EXPECT_TRUE(holds(shelf_, history_, 0, 10) && holds(shelf_, history_, 20, 30));
  allow(11);
  reopen();
  EXPECT_TRUE(holds(shelf_, history_, 0, 30));
  EXPECT_FALSE(shelf_.archive.is_damaged(history_.group));
  EXPECT_FALSE(shelf_.archive.reopen(history_.group, Index(UINT64_MAX), shelf_.queue));
}

// Could history grow into entries that a writer is packing just then; or the file be forgotten for that?
TEST_F(DeniedSegments, BehindTheLimitAreLeftForLater) {
  denied_.clear();
  reopen(Index(29));
  EXPECT_EQ(shelf_.archive.reach(history_.group), history_.positions[20]);
  EXPECT_TRUE(shelf_.archive.is_unopened(name(21)));
  reopen(Index(30));
  EXPECT_TRUE(holds(shelf_, history_, 0, 30));
}

// Could two segments have the same entries, when history was brought meanwhile and is cut elsewhere?
TEST_F(DeniedSegments, StayOutWhereAnotherOneHasTheirEntries) {
  shelf_.write(history_, 15, 20, small_blocks());
  denied_.clear();
  reopen();
  std::vector<FileName> whole;
  for (const Summary& each : shelf_.archive.files(history_.group, FileKind::segment))
    whole.push_back(each.name());
  EXPECT_EQ(whole, (std::vector{name(1), name(16), name(21)}));
  EXPECT_TRUE(shelf_.archive.broken(name(11)).has_value());
}

// One that opened again needed its first seal written, the disk refused, and it counted as ruined from then on: so it was removed.
TEST_F(DeniedSegments, WhoseSealCannotBeWrittenAreLeftForLater) {
  shelf_.disk.fail_reads(text_of(name(11)), 0);
  shelf_.disk.fault = [](const io::DiskRequest& request) {
    return request.verb == DiskVerb::sync ? io::DiskStatus::no_space : io::DiskStatus::ok;
  };
  reopen();
  EXPECT_TRUE(shelf_.archive.is_unopened(name(11)));
  shelf_.disk.fault = {};
  reopen();
  EXPECT_TRUE(holds(shelf_, history_, 0, 30));
}

// Could one that is removed while it is looked at come back, or stay on the disk?
TEST_F(DeniedSegments, CanBeRemovedWhileTheyAreOpened) {
  denied_.clear();
  begin_reopening();
  shelf_.archive.remove(name(1), shelf_.queue);
  shelf_.settle();
  EXPECT_TRUE(shelf_.archive.free(name(1)));
  EXPECT_FALSE(shelf_.disk.image().contains(text_of(name(1))));
  EXPECT_FALSE(shelf_.archive.is_damaged(history_.group));
  EXPECT_TRUE(holds(shelf_, history_, 10, 30));
}

// Could one lost segment hide where the log begins, although the next one begins there, too?
TEST(Archive, EitherNeighbourSaysWhatLiesBetweenThem) {
  const History history = test_history(9, 40, 200);
  Shelf writing;
  for (std::size_t from = 0; from < 40; from += 10) writing.write(history, from, from + 10, small_blocks());
  TestDisk::Image image = writing.disk.image();
  image.erase(text_of({history.group, FileKind::segment, Index(21)}));
  Shelf shelf{TestDisk(image)};
  for (const std::size_t edge : {10u, 20u, 30u, 40u}) {
    EXPECT_EQ(shelf.archive.entry_before(history.group, Index(edge + 1)), history.positions[edge].entry);
  }
  EXPECT_EQ(shelf.archive.entry_before(history.group, Index(26)), std::nullopt);
}

// Could a node serve for ever with a file that it may neither read nor make anew?
TEST(Archive, FilesOfOthersAndOfTheFutureStopTheStart) {
  const History history = test_history(9, 20, 200);
  Shelf writing;
  const Seal seal = writing.write(history, 0, 20, small_blocks());
  const auto failure_of = [](const Stamp& stamp, const TestDisk::Image& image) {
    TestDisk disk(image);
    node::DiskQueue queue;
    Archive archive(stamp, {});
    archive.recover(queue);
    journal::run_to_end(archive, disk, queue);
    EXPECT_EQ(disk.image().size(), image.size());  // it is not this node's to remove
    return archive.failure().value_or("");
  };
  EXPECT_EQ(failure_of(kTestStamp, writing.disk.image()), "");
  const std::string name = text_of(seal.summary.name());
  EXPECT_TRUE(failure_of({kTestStamp.cluster, NodeId(4), Incarnation(1)}, writing.disk.image())
                  .starts_with(name + ": this file belongs to another cluster or node; move it back"));
  const auto raise_version = [](Bytes& sector) {
    std::vector<std::byte> bytes(sector.span().begin(), sector.span().end());
    bytes[8] = std::byte{kSealVersionWithTermEnds + 1};  // and a checksum that holds
    journal::seal(bytes);
    sector = Bytes::copy_of(bytes);
  };
  const std::string of_the_future = name + ": this file is of a newer version; start the";
  TestDisk::Image newer = writing.disk.image();
  raise_version(newer[name].sectors.begin()->second);
  EXPECT_TRUE(failure_of(kTestStamp, newer).starts_with(of_the_future));
  // Whoever sealed it got no further than the last sector.
  TestDisk::Image halfway = writing.disk.image();
  halfway[name].sectors.erase(halfway[name].sectors.begin());
  EXPECT_TRUE(failure_of({kTestStamp.cluster, NodeId(4), Incarnation(1)}, halfway)
                  .starts_with(name + ": this file belongs to another cluster or node; move it back"));
  raise_version(halfway[name].sectors.rbegin()->second);
  EXPECT_TRUE(failure_of(kTestStamp, halfway).starts_with(of_the_future));
}

// Could a file that is removed while it is read come back, hold its name for ever, or leave its bytes in memory?
TEST(Archive, RemovedFilesAreGone) {
  const History history = test_history(4, 40, 900);
  for (std::size_t completions = 0; completions < 8; ++completions) {
    Shelf shelf;
    const FileName name = shelf.write(history, 0, 40, small_blocks()).summary.name();
    EXPECT_EQ(shelf.archive.read(history.group, Index(1), shelf.queue).error(), Lack::pending);
    shelf.disk.take(shelf.queue);
    for (std::size_t i = 0; i < completions && shelf.disk.pending() > 0; ++i) {
      shelf.finish(0);
      (void)shelf.archive.read(history.group, Index(1), shelf.queue);
      shelf.disk.take(shelf.queue);
    }
    shelf.archive.remove(name, shelf.queue);
    EXPECT_EQ(shelf.archive.read(history.group, Index(1), shelf.queue).error(), Lack::beyond);
    EXPECT_FALSE(shelf.archive.free(name));
    shelf.settle();
    EXPECT_TRUE(shelf.archive.free(name));
    ArchiveTotals nothing;
    nothing.blocks_read = shelf.archive.totals().blocks_read;
    EXPECT_EQ(shelf.archive.totals(), nothing);
    EXPECT_TRUE(shelf.disk.image().empty() && shelf.disk.units().empty());
    shelf.write(history, 0, 40, small_blocks());
    EXPECT_TRUE(holds(shelf, history, 0, 40));
  }
}

// Could a replica take over blocks that are damaged, or of another place, or change them on their way?
TEST(Archive, BlocksAreTakenOverAsTheyAre) {
  const History history = test_history(8, 60, 900);
  Shelf from;
  const Seal seal = from.write(history, 0, 60, small_blocks());
  Shelf to;
  const Stamp stamp{kTestStamp.cluster, kTestStamp.node, Incarnation(9)};
  SegmentWriter segment(stamp, history.group, {}, bound_of(seal.summary), small_blocks());
  to.writer = [&](const auto& result, auto& out) { return segment.on_disk(result, out); };
  segment.start(to.queue);
  for (std::uint32_t i = 0; i < seal.summary.blocks; ++i) {
    const auto block = from.read_stored(seal.summary.name(), i);
    ASSERT_TRUE(block.has_value());
    std::vector<std::byte> damaged(block->span().begin(), block->span().end());
    damaged[draw(i, 1, damaged.size())] ^= std::byte{1};
    EXPECT_FALSE(segment.add_stored(Bytes::copy_of(damaged), to.queue).has_value());
    ASSERT_TRUE(segment.add_stored(*block, to.queue).has_value());
    EXPECT_EQ(segment.add_stored(*block, to.queue).error(), DecodeError::malformed);  // twice
  }
  segment.seal(to.queue);
  to.settle();
  ASSERT_TRUE(segment.done());
  EXPECT_EQ(segment.written().summary, seal.summary);
  EXPECT_EQ(segment.written().index, seal.index);
  to.archive.add(segment.written());
  EXPECT_TRUE(holds(to, history, 0, 60));
}

// Could blocks of other nodes push a file beyond the length that it was given?
TEST(Archive, BlocksBeyondTheBoundAreRefused) {
  const History history = test_history(8, 60, 900);
  Shelf from;
  const Seal seal = from.write(history, 0, 60, small_blocks());
  for (const Bound& bound : {Bound{3, 1 << 20}, Bound{1000, 1900}}) {
    node::DiskQueue queue;
    SegmentWriter segment(kTestStamp, history.group, {}, bound, small_blocks());
    segment.start(queue);
    std::uint32_t taken = 0;
    while (taken < 10 && segment.add_stored(*from.read_stored(seal.summary.name(), taken), queue)) ++taken;
    EXPECT_GT(taken, 0u);
    EXPECT_LT(taken, 4u);
  }
}

// Could a snapshot lose a byte at the edge of a block, or forget what its owner said of it?
TEST(Archive, SnapshotsComeBack) {
  for (const std::size_t size : {1u, 999u, 1000u, 1001u, 50'000u}) {
    std::vector<std::byte> stream(size);
    for (std::size_t i = 0; i < size; ++i)
      stream[i] = static_cast<std::byte>(i % 300 < 200 ? i : draw(i, 0, 256));
    const SnapshotFacts facts{
        GroupId(3), {{Term(2), Index(70)}, TxnId(11), 900}, Bytes::copy_of(std::string_view("voters")), 42};
    const auto check = [&](Shelf& shelf) {
      const std::vector<Summary> files = shelf.archive.files(facts.group, FileKind::snapshot);
      ASSERT_EQ(files.size(), 1u);
      EXPECT_EQ(files[0].end, facts.end);
      EXPECT_EQ(files[0].configuration, facts.configuration);
      EXPECT_EQ(files[0].digest, facts.digest);
      std::vector<std::byte> read;
      for (std::uint32_t i = 0; i < files[0].blocks; ++i) {
        const auto part = shelf.read_snapshot(files[0].name(), i);
        ASSERT_TRUE(part.has_value());
        read.insert(read.end(), part->span().begin(), part->span().end());
      }
      EXPECT_EQ(read, stream);
      EXPECT_EQ(shelf.read_snapshot(files[0].name(), files[0].blocks).error(), Lack::beyond);
    };
    Shelf shelf;
    SnapshotWriter snapshot(kTestStamp, facts, bound_of_stream(size, small_blocks()), small_blocks());
    shelf.writer = [&](const auto& result, auto& out) { return snapshot.on_disk(result, out); };
    snapshot.start(shelf.queue);
    for (std::size_t at = 0; at < size; at += 700) {
      snapshot.add(std::span(stream).subspan(at, std::min<std::size_t>(700, size - at)), shelf.queue);
    }
    snapshot.seal(shelf.queue);
    shelf.settle();
    ASSERT_TRUE(snapshot.done());
    shelf.archive.add(snapshot.written());
    check(shelf);

    Shelf other;
    const Summary& summary = snapshot.written().summary;
    SnapshotWriter copy(kTestStamp, facts, bound_of(summary), small_blocks());
    other.writer = [&](const auto& result, auto& out) { return copy.on_disk(result, out); };
    copy.start(other.queue);
    for (std::uint32_t i = 0; i < summary.blocks; ++i) {
      const auto block = shelf.read_stored(summary.name(), i);
      ASSERT_TRUE(block && copy.add_stored(*block, other.queue));
      EXPECT_FALSE(copy.add_stored(*block, other.queue).has_value());
    }
    copy.seal(other.queue);
    other.settle();
    ASSERT_TRUE(copy.done());
    Shelf later{TestDisk(other.disk.image())};
    check(later);
  }
}

// Could a byte go bad where nobody looks, before a node that starts needs it? Or could looking cost readers their cache?
TEST(Archive, VerifyingFindsAnyDamage) {
  const History history = test_history(4, 200, 900);
  Shelf writing;
  const Seal seal = writing.write(history, 0, 200, small_blocks());
  const FileName name = seal.summary.name();
  const auto verify = [&](Shelf& shelf) {
    for (std::uint32_t block = 0; block <= seal.summary.blocks; ++block) {
      while (!shelf.archive.verify(name, block, shelf.queue)) shelf.settle();
      shelf.settle();
    }
  };
  Shelf whole{TestDisk(writing.disk.image())};
  verify(whole);
  EXPECT_TRUE(whole.archive.damages(history.group).empty());
  EXPECT_EQ(whole.archive.totals().cached_bytes, 0u);
  Shelf hasty{TestDisk(writing.disk.image())};
  std::set<std::uint64_t> places;
  hasty.disk.shortened = [&](const io::DiskRequest& request) { return places.insert(request.offset).second; };
  verify(hasty);
  EXPECT_TRUE(hasty.archive.damages(history.group).empty()) << "a read that is cut short once is no damage";
  const TestDisk::Image image = writing.disk.image();
  for (const auto& [number, sector] : image.at(text_of(name)).sectors) {
    Shelf shelf{TestDisk(image)};
    // A sector that goes bad while the node runs.
    std::vector<std::byte> bytes(sector.span().begin(), sector.span().end());
    bytes[0] ^= std::byte{1};
    shelf.disk.damage(text_of(name), number, Bytes::copy_of(bytes));
    verify(shelf);
    EXPECT_FALSE(shelf.archive.damages(history.group).empty()) << number;
  }
}

// Could a writer that fails or is given up leave a file that stands in the way of the next attempt?
TEST(Archive, FailedWritersLeaveNothing) {
  const History history = test_history(4, 30, 900);
  std::uint32_t failures = 0;
  for (std::uint32_t request = 0; request < 40; ++request) {
    for (const bool given_up : {false, true}) {
      Shelf shelf;
      SegmentWriter segment(kTestStamp, history.group, {}, {30, 1 << 16}, small_blocks());
      std::uint32_t completed = 0;
      shelf.disk.fault = [&](const io::DiskRequest&) {
        return completed++ == request && !given_up ? io::DiskStatus::no_space : io::DiskStatus::ok;
      };
      shelf.fill(segment, history, 0, 30);
      while (shelf.disk.pending() > 0) {
        if (given_up && completed == request) segment.give_up("not wanted", shelf.queue);
        shelf.finish(0);
      }
      if (segment.done()) continue;
      ++failures;
      ASSERT_TRUE(segment.failure().has_value());
      EXPECT_TRUE(shelf.disk.image().empty()) << request;
      shelf.disk.fault = nullptr;
      shelf.write(history, 0, 30, small_blocks());
      EXPECT_TRUE(holds(shelf, history, 0, 30));
    }
  }
  EXPECT_GT(failures, 20u);
}

// Could a new file of a name that is taken remove the one that has it?
TEST(Archive, ATakenNameIsLeftAlone) {
  const History history = test_history(4, 30, 900);
  Shelf shelf;
  shelf.write(history, 0, 30, small_blocks());
  SegmentWriter segment(kTestStamp, history.group, {}, {30, 1 << 16}, small_blocks());
  shelf.fill(segment, history, 0, 20);
  shelf.settle();
  EXPECT_TRUE(segment.failure().has_value());
  EXPECT_TRUE(holds(shelf, history, 0, 30));
}

// Could a file that somebody has cut short pass for one that was never done, and be removed?
TEST(Archive, AFileOfAnOddSizeStaysIfItWasSealed) {
  const History history = test_history(4, 30, 900);
  Shelf shelf;
  const std::string name = text_of(shelf.write(history, 0, 30, small_blocks()).summary.name());
  for (const bool sealed : {true, false}) {
    TestDisk::Image image = shelf.disk.image();
    --image.at(name).size;
    if (!sealed) image.at(name).sectors.erase(0);
    Shelf again{TestDisk(image)};
    EXPECT_EQ(again.disk.image().size(), sealed ? 1u : 0u);
    EXPECT_EQ(again.archive.totals().damaged, sealed ? 1u : 0u);
  }
}

// Could a successor that an error has left on the disk be in the way of every later one?
TEST(Archive, WhatIsLeftOfASuccessorCostsOneAttempt) {
  const History history = test_history(4, 30, 900);
  Shelf shelf;
  const auto attempt = [&] {
    SegmentWriter segment(kTestStamp, history.group, {}, {30, 1 << 16}, small_blocks(), true);
    shelf.fill(segment, history, 0, 30);
    shelf.settle();
    return segment.done();
  };
  shelf.disk.fault = [](const io::DiskRequest& request) {
    const bool fails = request.verb == DiskVerb::sync || request.verb == DiskVerb::remove;
    return fails ? io::DiskStatus::io_error : io::DiskStatus::ok;
  };
  ASSERT_FALSE(attempt());
  ASSERT_FALSE(shelf.disk.image().empty());
  shelf.disk.fault = nullptr;
  EXPECT_TRUE(attempt() || attempt());
}

// Could a successor that never took its place keep its room until the next boot, if nobody needs another?
TEST(Archive, AStrayGoesWhenTheDiskLetsIt) {
  const History history = test_history(4, 30, 900);
  Shelf shelf;
  shelf.disk.fault = [](const io::DiskRequest& request) {
    const bool fails = request.verb == DiskVerb::sync || request.verb == DiskVerb::remove;
    return fails ? io::DiskStatus::io_error : io::DiskStatus::ok;
  };
  SegmentWriter segment(kTestStamp, history.group, {}, {30, 1 << 16}, small_blocks(), true);
  shelf.fill(segment, history, 0, 30);
  shelf.settle();
  ASSERT_TRUE(segment.left_behind());
  shelf.archive.add_stray(*segment.left_behind());
  for (const bool refuses : {true, false}) {
    if (!refuses) shelf.disk.fault = nullptr;
    ASSERT_TRUE(shelf.archive.remove_strays(history.group, shelf.queue));
    shelf.settle();
    EXPECT_NE(shelf.disk.image().empty(), refuses);
  }
  EXPECT_FALSE(shelf.archive.remove_strays(history.group, shelf.queue));
}

// Could a disk that refuses a change of names for a while cost both the old file and its successor, or let readers wait that long?
TEST(Archive, ASuccessorWaitsUntilTheDiskLetsItIn) {
  const History history = test_history(4, 30, 900);
  for (const DiskVerb failing : {DiskVerb::remove, DiskVerb::rename}) {
    Shelf shelf;
    shelf.write(history, 0, 30, small_blocks());
    SegmentWriter segment(kTestStamp, history.group, {}, {30, 1 << 16}, small_blocks(), true);
    shelf.fill(segment, history, 0, 30);
    shelf.settle();
    shelf.disk.fault = [failing](const io::DiskRequest& request) {
      return request.verb == failing ? io::DiskStatus::io_error : io::DiskStatus::ok;
    };
    shelf.archive.replace(segment.written(), shelf.queue);
    for (const bool refuses : {true, true, true, false}) {
      shelf.settle();
      EXPECT_TRUE(shelf.archive.is_busy(history.group) && shelf.archive.is_damaged(history.group));
      EXPECT_FALSE(shelf.read(history.group, Index(1)).has_value());
      if (!refuses) shelf.disk.fault = nullptr;
      ASSERT_TRUE(shelf.archive.resume_replacing(history.group, shelf.queue));
    }
    EXPECT_TRUE(holds(shelf, history, 0, 30));
    EXPECT_FALSE(shelf.archive.is_busy(history.group) || shelf.archive.is_damaged(history.group));
    EXPECT_EQ(shelf.disk.image().size(), 1u);
  }
}

// Could a file of which nobody knows keep its name until the next boot; or a whole one be taken for such a file?
TEST(Archive, WhatIsInAWritersWayIsDamageUnlessItIsKnown) {
  const History history = test_history(4, 30, 900);
  for (const bool known : {true, false}) {
    Shelf shelf;
    SegmentWriter first(kTestStamp, history.group, {}, {30, 1 << 16}, small_blocks());
    SegmentWriter second(kTestStamp, history.group, {}, {30, 1 << 16}, small_blocks());
    for (SegmentWriter* writer : {&first, &second}) {
      shelf.fill(*writer, history, 0, 30);
      shelf.settle();
    }
    if (known) shelf.archive.add(first.written());
    ASSERT_EQ(second.left_behind(), first.written().summary.name());
    shelf.archive.add_leftover(*second.left_behind());
    EXPECT_EQ(shelf.archive.totals().damaged, known ? 0u : 1u);
  }
}

// Could an entry of the largest size not fit into a block, or ruin the bound of its file?
TEST(Archive, TheLargestEntryFits) {
  History history{GroupId(1), {}, {}};
  const Bytes payload = Bytes::copy_of(std::vector<std::byte>(kEntryBytesMax, std::byte{9}));
  for (std::uint64_t i = 1; i <= 3; ++i) {
    const Bytes part = i == 2 ? payload : payload.slice(0, 10);
    const auto size = static_cast<std::uint32_t>(part.size());
    history.add({{Term(1), Index(i), EntryKind::empty, size, io::checksum(part.span())}, part});
  }
  Shelf shelf;
  EXPECT_EQ(shelf.write(history, 0, 3, {}).summary.blocks, 3u);
  EXPECT_TRUE(holds(shelf, history, 0, 3));
}

}  // namespace
}  // namespace reel::segments
