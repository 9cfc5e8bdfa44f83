#include "node/compactor.h"

#include <gtest/gtest.h>

#include "node/catch_up.h"
#include "node/log/test_entry.h"
#include "node/mender.h"
#include "node/retention.h"
#include "node/segments/test_shelf.h"
#include "node/state_reader.h"

namespace reel::node {
namespace {

using segments::FileKind;
using segments::Shelf;

constexpr GroupId kGroup{4};
constexpr NodeId kOther{2};
const raft::ConfigurationAt kConfiguration{Index(), {{NodeId(1), NodeId(2), NodeId(3)}, {}, {}}};

std::uint64_t draw(std::uint64_t a, std::uint64_t b, std::uint64_t limit) {
  return io::keyed_hash(7, {a, b}) % limit;
}

// The next entry of a log in which each has some transactions of one session.
Entry next_entry(const log::LogState& state) {
  const std::uint64_t number = state.applied().value;
  const auto count = static_cast<std::uint32_t>(1 + draw(number, 1, 4));
  const std::string text(draw(number, 2, 700), static_cast<char>('a' + number % 20));
  const log::SectionHeader section{
      .session = {9, 9}, .first = Sequence(number * 10 + 1), .count = count, .opens = number == 0};
  const Bytes bytes = Bytes::copy_of(
      log::test_payload(state.next_id(), state.last_time() + 1, section, log::test_records(count, text)));
  return {{Term(1 + number / 9), Index(number + 1), EntryKind::transactions,
           static_cast<std::uint32_t>(bytes.size()), io::checksum(bytes.span())},
          bytes};
}

CompactorOptions small_options() {
  CompactorOptions options;
  options.segment_bytes = 4096;
  options.writer.block_bytes = 600;
  options.writer.write_bytes = 4096;
  options.writer.unwritten_bytes_max = 8192;
  return options;
}

CompactorOptions with_blocks_of(std::uint32_t bytes) {
  CompactorOptions options = small_options();
  options.writer.block_bytes = bytes;
  return options;
}

// A partition's log, and one node's compactor on a disk of its own.
struct Partition {
  log::LogState state;
  std::vector<Entry> entries;
  Shelf shelf;
  CompactorOptions options;
  Compactor compactor{segments::kTestStamp, kGroup, options, {{log::LogState(), {}}, kConfiguration, {}, 0}};

  explicit Partition(const CompactorOptions& with = small_options()) : options(with) {
    shelf.writer = [this](const auto& result, auto& out) { return compactor.on_disk(result, out); };
  }
  void grow(std::size_t count) {
    for (; count > 0; --count) {
      entries.push_back(next_entry(state));
      const auto applied = state.apply(entries.back().identity, entries.back().payload.span());
      ASSERT_TRUE(applied.has_value()) << applied.error();
    }
  }
  void add_sealed() {
    for (const segments::Seal& seal : compactor.take_sealed()) shelf.archive.add(seal);
  }
  // Everything there is, until the compactor has nothing to do.
  void compact(bool save) {
    std::uint64_t bytes = 0;
    for (const Entry& entry : entries) bytes += entry.payload.size();
    compactor.begin(state.applied(), bytes, save, shelf.queue);
    while (!compactor.idle()) {
      bool any = compactor.save(shelf.queue);
      while (compactor.wants_entry()) {
        any = true;
        ASSERT_TRUE(compactor.take(entries[compactor.next().value - 1], shelf.queue));
      }
      shelf.disk.take(shelf.queue);
      if (shelf.disk.pending() > 0) {
        shelf.finish(0);
      } else {
        ASSERT_TRUE(any || compactor.idle());
      }
      add_sealed();
    }
  }
};

void expect_history(Shelf& shelf, const std::vector<Entry>& entries, Index from) {
  for (Index at = from; at.value <= entries.size();) {
    const auto block = shelf.read(kGroup, at);
    ASSERT_TRUE(block.has_value()) << at.value;
    for (const Entry& entry : block->entries) EXPECT_EQ(entry, entries[entry.identity.index.value - 1]);
    at = block->end.entry.index + 1;
  }
}

PartitionState load(Shelf& shelf) {
  std::vector<segments::Summary> snapshots = shelf.archive.files(kGroup, FileKind::snapshot);
  StateReader reader({snapshots.back()}, {});
  for (;;) {
    const auto outcome = reader.step(shelf.archive, shelf.queue);
    shelf.disk.take(shelf.queue);
    if (outcome == StateReader::Outcome::done) return reader.take().first;
    REEL_CHECK(outcome != StateReader::Outcome::nothing);
    if (outcome == StateReader::Outcome::waiting) shelf.finish(0);
  }
}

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

// ---- catching up

// What a node with these files answers (node/group_history.cc does the same for a group).
ArchiveReply answer(Shelf& shelf, const ArchiveRequest& request, std::size_t blocks_max) {
  ArchiveReply reply{request.snapshot, request.index, request.block, {}, {}};
  if (request.snapshot) {
    const auto snapshots = shelf.archive.files(kGroup, FileKind::snapshot);
    const segments::Summary& one = snapshots.back();
    if (one.end.entry.index < request.index) return reply;
    reply.index = one.end.entry.index;
    if (request.block == 0) {
      reply.head = SnapshotHead{one.end.entry, one.end.next_id, one.end.time,  one.configuration,
                                one.digest,    one.blocks,      one.raw_bytes, one.term_ends};
    }
    for (std::uint32_t i = request.block; i < one.blocks && reply.blocks.size() < blocks_max; ++i)
      reply.blocks.push_back(*shelf.read_stored(one.name(), i));
    return reply;
  }
  const Index first = shelf.archive.files(kGroup, FileKind::segment).front().begin.entry.index + 1;
  Index at = std::max(request.index, first);
  while (reply.blocks.size() < blocks_max) {
    const auto block = shelf.answer([&] { return shelf.archive.read_stored(kGroup, at, shelf.queue); });
    if (!block) break;
    at = segments::decode_block_head(block->span().first(segments::kBlockHeadBytes))->end.entry.index + 1;
    reply.blocks.push_back(*block);
  }
  return reply;
}

void bring(CatchUp& catch_up, Shelf& from, Shelf& to, std::size_t blocks_max) {
  to.writer = [&](const auto& result, auto& out) { return catch_up.on_disk(result, out); };
  for (int turn = 0; turn < 10'000 && !catch_up.whole() && !catch_up.failed(); ++turn) {
    if (const auto question = catch_up.question()) {
      EXPECT_TRUE(catch_up.take(kOther, answer(from, *question, blocks_max), to.queue));
    }
    to.settle();
    for (const segments::Seal& seal : catch_up.take_sealed()) {
      const auto end = to.archive.end(kGroup);
      if (seal.summary.kind == FileKind::segment && end && *end != seal.summary.begin) {
        for (const auto& old : to.archive.files(kGroup, FileKind::segment))
          to.archive.remove(old.name(), to.queue);
      }
      to.archive.add(seal);
    }
  }
}

// Could what is brought from another node differ from what it has, wherever the own history ends and however answers are cut?
TEST(CatchUp, BringsTheStateAndTheHistoryUpToIt) {
  for (std::uint64_t seed = 0; seed < 30 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Partition leader;
    Partition follower;
    leader.options.writer.block_bytes = static_cast<std::uint32_t>(300 << draw(seed, 1, 5));
    const std::size_t shared = draw(seed, 2, 50);
    follower.grow(shared);
    if (shared > 0) follower.compact(false);
    for (int i = 0; i < 4; ++i) {
      leader.grow(20 + draw(seed, 3, 20));
      leader.compact(i == 3);
    }
    CatchUp catch_up(segments::kTestStamp, kGroup, follower.options, Index(shared + 1),
                     follower.shelf.archive.reach(kGroup), std::nullopt);
    bring(catch_up, leader.shelf, follower.shelf, 1 + draw(seed, 4, 9));
    ASSERT_TRUE(catch_up.whole());
    expect_history(follower.shelf, leader.entries, Index(1));
    EXPECT_EQ(follower.shelf.archive.end(kGroup)->entry, leader.entries.back().identity.id());
    EXPECT_EQ(load(follower.shelf).log.digest(), leader.state.digest());
    EXPECT_EQ(follower.shelf.archive.files(kGroup, FileKind::snapshot).back().term_ends,
              leader.shelf.archive.files(kGroup, FileKind::snapshot).back().term_ends);
  }
}

// Could another node's ends of terms that are none stop this one?
TEST(CatchUp, BelievesNoEndsOfTermsThatCannotBe) {
  Partition leader;
  leader.grow(20);
  leader.compact(true);
  Shelf shelf;
  CatchUp catch_up(segments::kTestStamp, kGroup, leader.options, Index(1), {}, std::nullopt);
  ArchiveReply reply = answer(leader.shelf, catch_up.question().value(), 1);
  reply.head->term_ends.push_back(reply.head->last);
  EXPECT_FALSE(catch_up.take(kOther, reply, shelf.queue));
}

// Could a restart in the middle of it cost what had come, or mix two states?
TEST(CatchUp, GoesOnWithTheSnapshotAfterARestart) {
  Partition leader;
  leader.grow(1500);
  leader.compact(true);
  const std::uint32_t blocks = leader.shelf.archive.files(kGroup, FileKind::snapshot).back().blocks;
  ASSERT_GT(blocks, 20u);
  segments::TestDisk disk;
  std::uint32_t brought = 0;
  std::uint32_t lives = 0;
  for (bool whole = false; !whole && lives < 20; ++lives) {
    Shelf shelf{segments::TestDisk(disk.image())};
    CatchUp catch_up(segments::kTestStamp, kGroup, leader.options, Index(1500), {}, std::nullopt);
    catch_up.leave_history_out();
    shelf.writer = [&](const auto& result, auto& out) { return catch_up.on_disk(result, out); };
    if (const auto draft = shelf.archive.take_draft(kGroup, Index(1500)))
      catch_up.resume(*draft, shelf.queue);
    shelf.settle();
    EXPECT_EQ(catch_up.resumed(), lives > 0);
    for (int turn = 0; turn < 5 && catch_up.question(); ++turn) {
      EXPECT_TRUE(catch_up.take(kOther, answer(leader.shelf, *catch_up.question(), 4), shelf.queue));
      shelf.settle();
      brought += 4;
    }
    whole = catch_up.whole();
    if (whole) {
      for (const segments::Seal& seal : catch_up.take_sealed()) shelf.archive.add(seal);
      EXPECT_EQ(load(shelf).log.digest(), leader.state.digest());
    }
    disk = std::move(shelf.disk);
  }
  EXPECT_GT(lives, 3u);
  EXPECT_LT(brought, 2 * blocks);  // what had not filled a write comes again
}

// Could a node wait for ever for the rest of a snapshot that nobody has any more, or has in other pieces?
TEST(CatchUp, BeginsAnewWhenTheRestIsNotToBeHad) {
  for (const bool other_pieces : {false, true}) {
    SCOPED_TRACE(other_pieces);
    Partition leader;
    leader.grow(500);
    leader.compact(true);
    Shelf first;
    {
      CatchUp begun(segments::kTestStamp, kGroup, leader.options, Index(500), {}, std::nullopt);
      first.writer = [&](const auto& result, auto& out) { return begun.on_disk(result, out); };
      for (int turn = 0; turn < 3; ++turn) {
        EXPECT_TRUE(begun.take(kOther, answer(leader.shelf, *begun.question(), 5), first.queue));
        first.settle();
      }
    }
    CompactorOptions finer = small_options();
    finer.writer.block_bytes = 450;
    Partition next(finer);
    next.grow(other_pieces ? 500 : 530);
    next.compact(true);
    Shelf shelf{segments::TestDisk(first.disk.image())};
    CatchUp catch_up(segments::kTestStamp, kGroup, leader.options, Index(500), {}, std::nullopt);
    shelf.writer = [&](const auto& result, auto& out) { return catch_up.on_disk(result, out); };
    catch_up.resume(*shelf.archive.take_draft(kGroup, Index(500)), shelf.queue);
    shelf.settle();
    ASSERT_TRUE(catch_up.resumed());
    for (int turn = 0; turn < 10 && !catch_up.failed(); ++turn) {
      ArchiveReply reply = answer(next.shelf, *catch_up.question(), 5);
      if (!other_pieces) reply = {true, catch_up.question()->index, catch_up.question()->block, {}, {}};
      EXPECT_FALSE(catch_up.take(kOther, reply, shelf.queue));
      shelf.settle();
    }
    EXPECT_TRUE(catch_up.failed());
    EXPECT_TRUE(shelf.disk.image().empty());
  }
}

// Seed 284808087602000071. Who had begun it was gone, and the other's snapshot of that entry was cut elsewhere: it was asked for ever.
// And if no block has come yet, could as many of the other's as were promised be sealed as the whole state?
TEST(CatchUp, BeginsAnewWhenTheNextOneCutsItOtherwise) {
  CompactorOptions finer = small_options();
  finer.writer.block_bytes = 450;
  Partition first, next(finer);
  for (Partition* each : {&first, &next}) {
    each->grow(500);
    each->compact(true);
  }
  for (const bool a_block_came : {true, false}) {
    Shelf shelf;
    CatchUp catch_up(segments::kTestStamp, kGroup, first.options, Index(500), {}, std::nullopt);
    shelf.writer = [&](const auto& result, auto& out) { return catch_up.on_disk(result, out); };
    ArchiveReply begun = answer(first.shelf, *catch_up.question(), 1);
    if (!a_block_came) begun.blocks = {Bytes::copy_of("damaged")};
    EXPECT_EQ(catch_up.take(kOther, begun, shelf.queue), a_block_came);
    shelf.settle();
    for (int turn = 0; turn < 100 && catch_up.question() && !catch_up.has_snapshot(); ++turn) {
      (void)catch_up.take(NodeId(3), answer(next.shelf, *catch_up.question(), 5), shelf.queue);
      shelf.settle();
    }
    EXPECT_TRUE(catch_up.failed()) << a_block_came;
    EXPECT_TRUE(shelf.disk.image().empty()) << a_block_came;
  }
}

// Who is slow to answer has somebody else asked, who saved other states and may lack history. Could its word cost all that has come?
TEST(CatchUp, OnlyWhoBroughtItCanSayThatItIsGone) {
  Partition leader;
  leader.grow(200);
  leader.compact(true);
  for (const bool gone : {false, true}) {
    Partition follower;
    CatchUp catch_up(segments::kTestStamp, kGroup, follower.options, Index(200), {}, std::nullopt);
    follower.shelf.writer = [&](const auto& result, auto& out) { return catch_up.on_disk(result, out); };
    while (const auto question = catch_up.question()) {
      const ArchiveReply nothing{question->snapshot, question->index, question->block, {}, {}};
      const bool begun = catch_up.source() == kOther;
      EXPECT_FALSE(catch_up.take(gone && begun ? kOther : NodeId(3), nothing, follower.shelf.queue));
      if (!gone || !begun) {
        ASSERT_TRUE(catch_up.take(kOther, answer(leader.shelf, *question, 1), follower.shelf.queue));
      }
      follower.shelf.settle();
    }
    EXPECT_TRUE(gone ? catch_up.failed() : catch_up.whole());
  }
}

// Could a node whose history ends before anybody else's begins be stuck, or keep a hole?
TEST(CatchUp, HistoryBeginsAnewWhereNobodyHasWhatIsBetween) {
  Partition leader;
  Partition follower;
  follower.grow(10);
  follower.compact(true);
  for (int i = 0; i < 3; ++i) {
    leader.grow(30);
    leader.compact(true);
  }
  const auto segments = leader.shelf.archive.files(kGroup, FileKind::segment);
  leader.shelf.archive.remove(segments.front().name(), leader.shelf.queue);
  leader.shelf.settle();
  CatchUp catch_up(segments::kTestStamp, kGroup, follower.options, Index(11),
                   *follower.shelf.archive.end(kGroup), std::nullopt);
  bring(catch_up, leader.shelf, follower.shelf, 5);
  ASSERT_TRUE(catch_up.whole());
  expect_history(follower.shelf, leader.entries, Index(31));
  EXPECT_EQ(follower.shelf.read(kGroup, Index(1)).error(), segments::Lack::before);
}

// Could a node ask for ever for what nobody has, when history goes that it has half?
TEST(CatchUp, HistoryMayGoWhileItComes) {
  for (const std::size_t blocks : {0, 1, 3}) {
    SCOPED_TRACE(blocks);
    Partition leader;
    leader.options.writer.block_bytes = 300;
    for (int i = 0; i < 3; ++i) {
      leader.grow(30);
      leader.compact(true);
    }
    Partition follower;
    CatchUp catch_up(segments::kTestStamp, kGroup, follower.options, Index(90), {}, std::nullopt);
    follower.shelf.writer = [&](const auto& result, auto& out) { return catch_up.on_disk(result, out); };
    while (catch_up.question()->snapshot) {
      ASSERT_TRUE(
          catch_up.take(kOther, answer(leader.shelf, *catch_up.question(), 100), follower.shelf.queue));
      follower.shelf.settle();
    }
    if (blocks > 0) {
      EXPECT_TRUE(
          catch_up.take(kOther, answer(leader.shelf, *catch_up.question(), blocks), follower.shelf.queue));
    }
    for (int i = 0; i < 2; ++i) {
      leader.shelf.archive.remove(leader.shelf.archive.files(kGroup, FileKind::segment).front().name(),
                                  leader.shelf.queue);
    }
    leader.shelf.settle();
    bring(catch_up, leader.shelf, follower.shelf, 5);
    ASSERT_TRUE(catch_up.whole());
    expect_history(follower.shelf, leader.entries, Index(61));
  }
}

// Could a node wait for ever for a snapshot that died with whoever offered it, while the next leader has an older one?
TEST(CatchUp, TakesTheSnapshotThatIsOfferedNow) {
  Partition leader;
  leader.grow(30);
  leader.compact(true);
  Partition follower;
  CatchUp catch_up(segments::kTestStamp, kGroup, follower.options, Index(31), {}, std::nullopt);
  EXPECT_FALSE(catch_up.take(kOther, answer(leader.shelf, *catch_up.question(), 5), follower.shelf.queue));
  catch_up.want(Index(30));
  bring(catch_up, leader.shelf, follower.shelf, 5);
  ASSERT_TRUE(catch_up.whole());
  EXPECT_EQ(load(follower.shelf).log.digest(), leader.state.digest());
}

// Could damage to the only history that is left keep a node away for ever, although the state is there?
TEST(CatchUp, TakesTheStateWithoutHistoryIfNothingElseHelps) {
  Partition leader;
  leader.grow(30);
  leader.compact(true);
  Partition follower;
  CatchUp catch_up(segments::kTestStamp, kGroup, follower.options, Index(30), {}, std::nullopt);
  catch_up.leave_history_out();
  bring(catch_up, leader.shelf, follower.shelf, 5);
  ASSERT_TRUE(catch_up.whole());
  EXPECT_TRUE(follower.shelf.archive.files(kGroup, FileKind::segment).empty());
  EXPECT_EQ(load(follower.shelf).log.digest(), leader.state.digest());
}

// Could a peer end this node by history that does not follow its own?
TEST(CatchUp, TakesOnlyHistoryThatFollows) {
  Partition leader;
  leader.grow(30);
  leader.compact(true);
  Partition follower;
  follower.grow(10);
  follower.compact(true);
  segments::Position history = *follower.shelf.archive.end(kGroup);
  history.entry.term = Term(1000);  // later than anything that the other one has
  CatchUp catch_up(segments::kTestStamp, kGroup, follower.options, Index(11), history, std::nullopt);
  follower.shelf.writer = [&](const auto& result, auto& out) { return catch_up.on_disk(result, out); };
  while (catch_up.question()->snapshot) {
    ASSERT_TRUE(catch_up.take(kOther, answer(leader.shelf, *catch_up.question(), 100), follower.shelf.queue));
    follower.shelf.settle();
  }
  EXPECT_FALSE(catch_up.take(kOther, answer(leader.shelf, *catch_up.question(), 100), follower.shelf.queue));
  EXPECT_FALSE(catch_up.whole());
}

// Could a damaged or misplaced answer get into a file, or stop everything?
TEST(CatchUp, BelievesNothing) {
  Partition leader;
  leader.grow(60);
  leader.compact(true);
  Partition follower;
  CatchUp catch_up(segments::kTestStamp, kGroup, follower.options, Index(1), {}, std::nullopt);
  follower.shelf.writer = [&](const auto& result, auto& out) { return catch_up.on_disk(result, out); };
  for (std::uint64_t turn = 0; turn < 10'000 && !catch_up.whole(); ++turn) {
    const auto question = catch_up.question();
    if (question) {
      ArchiveReply reply = answer(leader.shelf, *question, 3);
      std::vector<std::byte> bytes(reply.blocks[0].span().begin(), reply.blocks[0].span().end());
      bytes[draw(turn, 1, bytes.size())] ^= std::byte{4};
      ArchiveReply damaged = reply;
      damaged.blocks = {Bytes::copy_of(bytes)};
      EXPECT_FALSE(catch_up.take(kOther, damaged, follower.shelf.queue));
      EXPECT_TRUE(catch_up.take(kOther, reply, follower.shelf.queue));
    }
    follower.shelf.settle();
    for (const segments::Seal& seal : catch_up.take_sealed()) follower.shelf.archive.add(seal);
  }
  expect_history(follower.shelf, leader.entries, Index(1));
  EXPECT_EQ(load(follower.shelf).log.digest(), leader.state.digest());
}

// ---- mending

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
}  // namespace reel::node
