#include "node/mender.h"

#include <gtest/gtest.h>

#include "node/retention.h"
#include "node/test_packing.h"

namespace reel::node::packing {
namespace {

// As a scrubber does.
void verify_everything(Shelf& shelf) {
  for (auto file = shelf.archive.next_file({}); file; file = shelf.archive.next_file(file->name())) {
    for (std::uint32_t block = 0; block <= file->blocks; ++block) {
      while (!shelf.archive.verify(file->name(), block, shelf.queue)) shelf.settle();
      shelf.settle();
    }
  }
}

// One byte of so many sectors of its segments is wrong.
journal::TestDisk damaged(const journal::TestDisk& disk, std::uint64_t seed, std::uint64_t sectors) {
  journal::TestDisk::Image image = disk.image();
  for (std::uint64_t i = 0; i < sectors; ++i) {
    auto file = std::next(image.begin(), static_cast<std::ptrdiff_t>(draw(seed, 10 + i, image.size())));
    if (!file->first.starts_with("segment")) continue;
    auto sector = std::next(file->second.sectors.begin(),
                            static_cast<std::ptrdiff_t>(draw(seed, 30 + i, file->second.sectors.size())));
    std::vector<std::byte> bytes(sector->second.span().begin(), sector->second.span().end());
    bytes[draw(seed, 50 + i, bytes.size())] ^= std::byte{16};
    sector->second = Bytes::copy_of(bytes);
  }
  return journal::TestDisk(image);
}

void drop_unneeded(Shelf& shelf, const segments::Position& written, TxnId low_water) {
  for (const segments::FileName& name :
       unneeded_segments(shelf.archive, kGroup, written.entry.index, low_water))
    shelf.archive.remove(name, shelf.queue);
  shelf.settle();
}

// Up to so many completions of the disk; true if nothing was left to do. `asked`: the entries that the other was asked for.
bool mend(Shelf& shelf, Shelf& from, const segments::Position& written,
          std::uint64_t completions = UINT64_MAX, TxnId low_water = TxnId(),
          std::vector<Index>* asked = nullptr) {
  std::optional<Mending> rest;
  while (const auto what = rest ? rest : next_mending(shelf.archive, kGroup, written, low_water)) {
    if (what->needed_from && what->end && what->end->next_id <= low_water) {  // nothing of it is kept
      drop_unneeded(shelf, written, low_water);
      if (!shelf.archive.free({kGroup, FileKind::segment, what->first})) return false;
      continue;
    }
    Mender mender(segments::kTestStamp, kGroup, small_options(), *what);
    shelf.writer = [&](const auto& result, auto& out) { return mender.on_disk(result, out); };
    while (!mender.written() && !mender.failed()) {
      while (mender.step(shelf.archive, shelf.queue)) {
      }
      if (const auto question = mender.question()) {
        if (asked != nullptr) asked->push_back(question->index);
        const bool helped = mender.take(answer(from, *question, 2), shelf.queue);
        EXPECT_TRUE(helped);
        if (!helped) return false;
      }
      shelf.disk.take(shelf.queue);
      if (shelf.disk.pending() == 0) continue;
      if (completions-- == 0) return false;
      shelf.finish(0);
    }
    rest = mender.rest();
    if (rest) continue;
    EXPECT_FALSE(mender.failed());
    if (mender.failed()) return false;
    shelf.archive.replace(*mender.written(), shelf.queue);
    shelf.disk.take(shelf.queue);
    for (; shelf.disk.pending() > 0; shelf.finish(0)) {
      if (completions-- == 0) return false;
    }
  }
  return true;
}

struct Damaged {
  Partition leader;
  Partition follower;
  segments::Position written;

  explicit Damaged(std::uint64_t seed) : leader(with_blocks_of(300u << draw(seed, 1, 5))) {
    for (Partition* node : {&leader, &follower}) {
      for (std::uint64_t i = 0; i < 4; ++i) {
        node->grow(node == &leader ? 20 : 5 + draw(seed, 2 + i, 15));
        if (i == 3) node->grow(80 - node->entries.size());
        node->compact(i == 3);
      }
    }
    written = *follower.shelf.archive.end(kGroup);
  }
};

// Could damage anywhere in a segment stay, or an entry come back changed, whatever is left of the file and however others cut it?
TEST(Mender, MakesWholeWhatWasDamaged) {
  std::uint64_t found = 0;
  for (std::uint64_t seed = 0; seed < 60 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Damaged nodes(seed);
    Shelf shelf(damaged(nodes.follower.shelf.disk, seed, 1 + draw(seed, 9, 5)));
    verify_everything(shelf);
    const std::vector<segments::Damage> damages = shelf.archive.damages(kGroup);
    found += damages.empty() ? 0 : 1;
    std::vector<Index> asked;
    ASSERT_TRUE(mend(shelf, nodes.leader.shelf, nodes.written, UINT64_MAX, {}, &asked));
    for (const Index index : asked) {  // others may have damage of their own where this disk has none
      EXPECT_TRUE(std::ranges::any_of(damages, [index](const segments::Damage& damage) {
        return damage.first <= index && (index <= damage.last || damage.last == Index());
      })) << index.value;
    }
    verify_everything(shelf);
    EXPECT_TRUE(shelf.archive.damages(kGroup).empty());
    EXPECT_EQ(shelf.archive.totals().damaged, 0u);
    expect_history(shelf, nodes.leader.entries, Index(1));
    EXPECT_EQ(shelf.archive.end(kGroup), nodes.written);
  }
  EXPECT_GT(found, 40u);
}

// Could files that are gone stay away, at the end or all of them?
TEST(Mender, BringsBackWhatIsGone) {
  for (const std::size_t kept : {0u, 1u, 3u}) {
    Damaged nodes(3);
    const auto files = nodes.follower.shelf.archive.files(kGroup, FileKind::segment);
    for (std::size_t i = kept; i < files.size(); ++i)
      nodes.follower.shelf.archive.remove(files[i].name(), nodes.follower.shelf.queue);
    nodes.follower.shelf.settle();
    ASSERT_TRUE(mend(nodes.follower.shelf, nodes.leader.shelf, nodes.written));
    expect_history(nodes.follower.shelf, nodes.leader.entries, Index(1));
  }
}

// Could a node that has lost its oldest files keep what is left for all there is, or ask for ever for what nobody has?
TEST(Mender, BringsBackTheFrontAsFarAsItIsKept) {
  for (const std::size_t dropped : {0u, 1u}) {
    SCOPED_TRACE(dropped);
    Damaged nodes(3);
    Shelf& shelf = nodes.follower.shelf;
    Shelf& leader = nodes.leader.shelf;
    const auto remove = [](Shelf& from, std::size_t count) {
      const auto files = from.archive.files(kGroup, FileKind::segment);
      for (std::size_t i = 0; i < count; ++i) from.archive.remove(files[i].name(), from.queue);
      from.settle();
    };
    remove(leader, dropped);
    const segments::Position begin = leader.archive.segment(kGroup, 0)->begin;
    remove(shelf, 3);
    const segments::Position left = shelf.archive.segment(kGroup, 0)->begin;
    ASSERT_LT(begin.entry.index, left.entry.index);
    ASSERT_TRUE(mend(shelf, leader, nodes.written, UINT64_MAX, begin.next_id));
    EXPECT_EQ(shelf.archive.segment(kGroup, 0)->begin, begin);
    expect_history(shelf, nodes.leader.entries, begin.entry.index + 1);

    // Those that are asked have no more than this node.
    const auto what = next_mending(shelf.archive, kGroup, nodes.written, TxnId());
    ASSERT_EQ(what.has_value(), begin.next_id > TxnId());
    if (!what) continue;
    Mender mender(segments::kTestStamp, kGroup, small_options(), *what);
    while (mender.step(shelf.archive, shelf.queue)) {
    }
    ASSERT_TRUE(mender.question().has_value());
    EXPECT_TRUE(mender.take(answer(leader, *mender.question(), 2), shelf.queue));
    EXPECT_TRUE(mender.failed());
  }
}

// Could it begin with what others only keep since it lies in one file with more? That is dropped here, and all begins again.
TEST(Mender, BringsNoFrontThatIsDropped) {
  Damaged nodes(3);
  Shelf& shelf = nodes.follower.shelf;
  const auto files = shelf.archive.files(kGroup, FileKind::segment);
  for (std::size_t i = 0; i < 3; ++i) shelf.archive.remove(files[i].name(), shelf.queue);
  shelf.settle();
  const TxnId low_water = files[2].begin.next_id;
  ASSERT_TRUE(mend(shelf, nodes.leader.shelf, nodes.written, UINT64_MAX, low_water));
  const segments::Position begin = shelf.archive.segment(kGroup, 0)->begin;
  EXPECT_EQ(begin.next_id, low_water);
  expect_history(shelf, nodes.leader.entries, begin.entry.index + 1);
}

// Retention has taken the leader's first segment, and what it could of the follower's.
struct Retained : Damaged {
  explicit Retained(std::uint64_t seed)
      : Damaged(seed), begin(leader.shelf.archive.segment(kGroup, 1)->begin) {
    drop_unneeded(leader.shelf, written, begin.next_id);
    drop_unneeded(follower.shelf, written, begin.next_id);
  }
  segments::Position begin;
};

// Could the oldest segment stay damaged because others have dropped its front, or a crash leave it beside its rest?
TEST(Mender, MakesTheRestOfWhatOthersHaveDropped) {
  std::uint64_t shortened = 0;
  for (std::uint64_t seed = 0; seed < 30 && !HasFailure(); ++seed) {
    Retained nodes(seed);
    const TxnId mark = nodes.begin.next_id;
    bool done = false;
    for (std::uint64_t completions = 0; !done && !HasFailure(); ++completions) {
      SCOPED_TRACE(testing::Message() << "seed " << seed << ", completions " << completions);
      Shelf first(damaged(nodes.follower.shelf.disk, seed, 20));
      verify_everything(first);
      done = mend(first, nodes.leader.shelf, nodes.written, completions, mark);
      Shelf shelf{journal::TestDisk(first.disk.image())};
      verify_everything(shelf);
      ASSERT_TRUE(mend(shelf, nodes.leader.shelf, nodes.written, UINT64_MAX, mark));
      drop_unneeded(shelf, nodes.written, mark);
      verify_everything(shelf);
      EXPECT_TRUE(shelf.archive.damages(kGroup).empty());
      const segments::Position begin = shelf.archive.segment(kGroup, 0)->begin;
      EXPECT_LE(begin.next_id, mark);
      expect_history(shelf, nodes.leader.entries, begin.entry.index + 1);
      shortened += done && begin != nodes.follower.shelf.archive.segment(kGroup, 0)->begin;
    }
  }
  EXPECT_GE(shortened, 5u);
}

// Could it leave out what is still kept, because the one who is asked has lost it?
TEST(Mender, LeavesOutNothingThatIsKept) {
  Retained nodes(3);
  Shelf empty;
  Mender mender(
      segments::kTestStamp, kGroup, small_options(),
      {.first = Index(1), .last = nodes.written.entry.index, .needed_from = nodes.begin.next_id - 1});
  while (mender.step(empty.archive, empty.queue)) empty.settle();
  EXPECT_FALSE(mender.take(answer(nodes.leader.shelf, mender.question().value(), 2), empty.queue));
  EXPECT_FALSE(mender.rest());
}

// Could a file that cannot be opened today give way to the part of it that others have, or get a neighbour in its middle?
TEST(Mender, ReplacesABrokenFileOnlyAsAWhole) {
  Damaged nodes(3);
  for (const segments::Summary& file : nodes.follower.shelf.archive.files(kGroup, FileKind::segment)) {
    journal::TestDisk::Image image = nodes.follower.shelf.disk.image();
    for (auto& [at, sector] : image.at(text_of(file.name())).sectors)
      sector = Bytes::copy_of(std::vector(sector.size(), std::byte{1}));
    Shelf shelf{journal::TestDisk(image)};
    const auto what = next_mending(shelf.archive, kGroup, nodes.written, TxnId());
    ASSERT_TRUE(what && what->first == file.name().index);
    Mender mender(segments::kTestStamp, kGroup, small_options(), *what);
    shelf.writer = [&](const auto& result, auto& out) { return mender.on_disk(result, out); };
    while (mender.step(shelf.archive, shelf.queue)) shelf.settle();
    mender.take(nodes.leader.entries.at(what->first.value - 1), shelf.queue);
    shelf.settle();
    const MendingPlace place = mender.place({});
    mender.end_here(shelf.queue);
    shelf.settle();
    EXPECT_TRUE(mender.failed());
    EXPECT_FALSE(next_mending(shelf.archive, kGroup, nodes.written, TxnId(UINT64_MAX), {.behind = place}));
  }
}

// Seed 16304. A catch-up had made it across the next name, and it gave way to its first entry.
TEST(Mender, ReplacesAnUnopenedFileOnlyWhenAllBehindItIsWhole) {
  Damaged nodes(3);
  const auto files = nodes.follower.shelf.archive.files(kGroup, FileKind::segment);
  const auto first_mended = [&](std::optional<std::size_t> lost, const MendingRound& round) {
    journal::TestDisk::Image image = nodes.follower.shelf.disk.image();
    if (lost) image.erase(text_of(files.at(*lost).name()));
    journal::TestDisk disk(image);
    disk.fault = [&](const io::DiskRequest& request) {
      const bool is_denied = request.verb == io::DiskVerb::open && request.name == text_of(files[0].name());
      return is_denied ? io::DiskStatus::io_error : io::DiskStatus::ok;
    };
    const auto what = next_mending(Shelf(disk).archive, kGroup, nodes.written, TxnId(), round);
    return what ? what->first : Index();
  };
  const Index end = nodes.written.entry.index;
  EXPECT_EQ(first_mended(std::nullopt, {.log_lacks_to = end}), Index(1));
  for (std::size_t lost = 2; lost < files.size(); ++lost) {
    const segments::Summary& file = files[lost];
    EXPECT_EQ(first_mended(lost, {.log_lacks_to = end}), file.name().index);
    EXPECT_EQ(first_mended(lost, {.behind = {file.end.entry.index}, .log_lacks_to = end}), Index())
        << "nobody has it";
    EXPECT_EQ(first_mended(lost, {.log_lacks_to = file.begin.entry.index}), Index(1)) << "the log has it";
  }
}

// Could a file that cannot be read today give way to its own beginning, because it is larger than this node makes them?
TEST(Mender, MakesRoomForAllOfAFileThatMayBeWhole) {
  Damaged nodes(3);
  CompactorOptions options = small_options();
  options.segment_bytes = 1;
  for (const bool may_be_whole : {false, true}) {
    std::optional<Mending> what{
        {.first = Index(1), .last = nodes.written.entry.index, .may_be_whole = may_be_whole}};
    std::optional<segments::Position> end;
    for (Shelf shelf; what;) {
      Mender mender(segments::kTestStamp, kGroup, options, *what);
      shelf.writer = [&](const auto& result, auto& out) { return mender.on_disk(result, out); };
      for (; !mender.written() && !mender.failed(); shelf.settle()) {
        mender.step(shelf.archive, shelf.queue);
        if (const auto question = mender.question())
          mender.take(answer(nodes.leader.shelf, *question, 2), shelf.queue);
      }
      if (mender.written()) end = mender.written()->summary.end;
      what = mender.rest();
    }
    ASSERT_TRUE(end.has_value());
    EXPECT_EQ(*end == nodes.written, may_be_whole);
  }
}

// A node has lost its states, and packs its log anew. Could the mender make the very segment that the compactor is at?
TEST(Mender, LeavesWhatIsYetToBePackedAlone) {
  Damaged nodes(3);
  const auto files = nodes.follower.shelf.archive.files(kGroup, FileKind::segment);
  journal::TestDisk::Image image = nodes.follower.shelf.disk.image();
  for (const segments::Summary& file : std::span(files).subspan(1)) {
    for (auto& [at, sector] : image.at(text_of(file.name())).sectors)
      sector = Bytes::copy_of(std::vector(sector.size(), std::byte{1}));
  }
  image.erase(text_of(files.at(1).name()));
  Shelf shelf{journal::TestDisk(image)};
  EXPECT_TRUE(next_mending(shelf.archive, kGroup, nodes.written, TxnId()));
  EXPECT_FALSE(next_mending(shelf.archive, kGroup, files[0].end, TxnId()));
}

// Of a gap that nobody else can fill, could the part that the log has wait for a lucky draw, or for a place that only others know?
TEST(Mender, BeginsWhereTheLogDoes) {
  Damaged nodes(3);
  const auto files = nodes.follower.shelf.archive.files(kGroup, FileKind::segment);
  journal::TestDisk::Image image = nodes.follower.shelf.disk.image();
  for (const segments::Summary& file : std::span(files).first(2)) image.erase(text_of(file.name()));
  const Shelf shelf{journal::TestDisk(image)};
  const auto next = [&](const segments::Position& log, Index behind, TxnId low_water) {
    return next_mending(shelf.archive, kGroup, nodes.written, low_water,
                        {.behind = {.in_front = behind}, .log = log})
        .value();
  };
  EXPECT_EQ(next({}, Index(), TxnId()).begin, segments::Position());
  EXPECT_EQ(next({}, Index(), TxnId(1)).begin, std::nullopt) << "retention would drop that again";
  EXPECT_EQ(next(files[1].begin, Index(), TxnId()).first, Index(1)) << "others are asked for all of it first";
  EXPECT_EQ(next(files[1].begin, Index(1), TxnId()).begin, files[1].begin);
}

// Segments may overlap. Could a block of one that goes on behind the end of another make each try at that one fail?
TEST(Mender, TakesOfABlockHereWhatIsWanted) {
  Partition node(with_blocks_of(1u << 13));  // several entries in each
  node.grow(20);
  node.compact(false);
  for (Index last(1); last < Index(12); ++last) {
    Shelf shelf{journal::TestDisk(node.shelf.disk.image())};
    Mender mender(segments::kTestStamp, kGroup, small_options(),
                  {.first = Index(1), .last = last, .begin = segments::Position{}, .bound = {64, 1u << 20}});
    shelf.writer = [&](const auto& result, auto& out) { return mender.on_disk(result, out); };
    for (int turn = 0; turn < 100; ++turn) {
      mender.step(shelf.archive, shelf.queue);
      shelf.settle();
    }
    ASSERT_NE(mender.written(), nullptr) << last.value;
    EXPECT_EQ(mender.written()->summary.end.entry.index, last);
  }
}

// Could a crash while a file is replaced take what could still be read before, or leave a half-made one that counts?
TEST(Mender, ACrashMakesNothingWorse) {
  std::uint64_t crashes = 0;
  for (std::uint64_t seed = 0; seed < 12 && !HasFailure(); ++seed) {
    Damaged nodes(seed);
    const journal::TestDisk before = damaged(nodes.follower.shelf.disk, seed, 1);
    Shelf whole{journal::TestDisk(before)};
    verify_everything(whole);
    const auto lost = whole.archive.damages(kGroup);
    bool done = false;
    for (std::uint64_t completions = 0; !done && !HasFailure(); ++completions) {
      Shelf shelf{journal::TestDisk(before)};
      verify_everything(shelf);
      done = mend(shelf, nodes.leader.shelf, nodes.written, completions);
      for (std::uint64_t crash = 0; crash < 6; ++crash, ++crashes) {
        std::vector<journal::TestDisk::Fate> fates(shelf.disk.units().size());
        for (std::size_t i = 0; i < fates.size(); ++i) {
          const std::uint64_t fate = crash < 2 ? crash : draw(crash, i + completions, 2);
          fates[i] = fate == 0 ? journal::TestDisk::Fate::lost : journal::TestDisk::Fate::kept;
        }
        Shelf next{journal::TestDisk(shelf.disk.crash(fates))};
        verify_everything(next);
        for (Index at(1); at <= nodes.written.entry.index; ++at) {
          const bool was_lost = std::ranges::any_of(
              lost, [at](const segments::Damage& one) { return one.first <= at && at <= one.last; });
          EXPECT_TRUE(was_lost || next.read(kGroup, at)) << at.value << " after " << completions;
        }
        ASSERT_TRUE(mend(next, nodes.leader.shelf, nodes.written));
        expect_history(next, nodes.leader.entries, Index(1));
      }
    }
  }
  EXPECT_GT(crashes, 300u);
}

}  // namespace
}  // namespace reel::node::packing
