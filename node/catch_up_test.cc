#include "node/catch_up.h"

#include <gtest/gtest.h>

#include "node/test_packing.h"

namespace reel::node::packing {
namespace {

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

}  // namespace
}  // namespace reel::node::packing
