// What recovery makes of damage: what is rot, what was only torn, what belongs to somebody else.
#include <gtest/gtest.h>

#include "node/journal/file_maker.h"
#include "node/journal/test_life.h"

namespace reel::journal {
namespace {

using Code = RecoveryError::Code;
using Fate = TestDisk::Fate;

const std::string kFirst = file_name(1);

std::vector<std::byte> sector_of(const TestDisk::Image& image, const std::string& name,
                                 std::uint64_t number) {
  std::vector<std::byte> bytes(kSectorBytes);
  const auto& sectors = image.at(name).sectors;
  if (const auto it = sectors.find(number); it != sectors.end())
    std::memcpy(bytes.data(), it->second.data(), kSectorBytes);
  return bytes;
}

void put(TestDisk::Image& image, const std::string& name, std::uint64_t number,
         const std::vector<std::byte>& bytes) {
  image.at(name).sectors[number] = Bytes::copy_of(bytes);
}

void flip(TestDisk::Image& image, const std::string& name, std::uint64_t number) {
  std::vector<std::byte> bytes = sector_of(image, name, number);
  bytes[150] ^= std::byte{16};
  put(image, name, number, bytes);
}

void zero(TestDisk::Image& image, const std::string& name, std::uint64_t number) {
  put(image, name, number, std::vector<std::byte>(kSectorBytes));
}

// Four acknowledged batches of one entry each, in slots 1 to 4 (0 is the opening); bodies from sector 17 on.
Life four_batches() {
  Life life(formatted(small_options()), small_options(), 1);
  for (int i = 0; i < 4; ++i) {
    life.append(GroupId(1), 1000);
    life.settle();
  }
  return life;
}
constexpr std::uint64_t kIdentity = 1;  // sector of slot 0
constexpr std::uint64_t kBody = 17;     // sector of the first body

std::expected<Recovered, RecoveryError> boot(const TestDisk::Image& image,
                                             const std::map<GroupId, Index>& committed = {},
                                             std::uint64_t incarnation = 2) {
  TestDisk disk(image);
  node::DiskQueue queue;
  std::map<GroupId, GroupMarks> marks;
  for (const auto& [group, commit] : committed) marks[group].commit = commit;
  auto recovered = recover(disk, queue, small_options(), incarnation, std::move(marks));
  EXPECT_TRUE(recovered || says_what_its_code_says(recovered.error())) << recovered.error().text;
  return recovered;
}

std::size_t entries(const std::expected<Recovered, RecoveryError>& recovered) {
  const auto it = recovered->groups.find(GroupId(1));
  return it == recovered->groups.end() ? 0 : it->second.entries.size();
}

// Could damage below the synced mark be cut away like a torn tail?
TEST(Recovery, AMissingIdentityBelowTheMarkIsRot) {
  for (std::uint64_t batch = 1; batch <= 3;
       ++batch) {  // the fourth batch says that the first three were synced
    TestDisk::Image image = four_batches().disk.image();
    flip(image, kFirst, kIdentity + batch);
    EXPECT_EQ(boot(image).error().code, Code::rot) << batch;
    zero(image, kFirst, kIdentity + batch);
    EXPECT_EQ(boot(image).error().code, Code::rot) << batch;
  }
  TestDisk::Image image = four_batches().disk.image();
  zero(image, kFirst, kIdentity);  // this life's own opening
  EXPECT_EQ(boot(image).error().code, Code::rot);
}

// Could the last batch, of which nobody can know whether it was acknowledged, keep the node from starting?
TEST(Recovery, AboveTheMarkATornBatchIsCut) {
  TestDisk::Image image = four_batches().disk.image();
  ASSERT_EQ(entries(boot(image)), 4u);
  TestDisk::Image torn = image;
  flip(torn, kFirst, kIdentity + 4);  // TORN
  EXPECT_EQ(entries(boot(torn)), 3u);
  EXPECT_EQ(boot(torn)->cut_records, 0u);  // nothing is left of it to be counted
}

std::vector<Damage> damages(const Recovered& recovered) { return recovered.groups.at(GroupId(1)).damages; }
std::vector<Damage> damages(const std::expected<Recovered, RecoveryError>& recovered) {
  return damages(*recovered);
}

// Could an entry that had been cut pass for the one that was committed in its place, on a disk that has lost the cut?
TEST(Recovery, AnEntryOfAnotherTermAtTheCommitIndexIsRefused) {
  const TestDisk::Image image = four_batches().disk.image();
  const Term term = boot(image)->groups.at(GroupId(1)).entries.at(2).term;
  const auto refuses = [&](std::uint16_t tag) {
    return Life(image, small_options(), 2, {{GroupId(1), {Index(1), Index(3), tag}}}).error.has_value();
  };
  EXPECT_FALSE(refuses(0));
  EXPECT_FALSE(refuses(tag_of(term)));
  EXPECT_TRUE(refuses(tag_of(term + 1)));
}

// Could an entry whose body never became whole be cut, although it may have been acknowledged; or be taken for one that was,
// at a later boot, so that its group waits for it for ever (recovery.md, correction 1)?
TEST(Recovery, AboveTheMarkABodyThatIsNotWholeIsUndecidedForGood) {
  TestDisk::Image image = four_batches().disk.image();
  flip(image, kFirst, kBody + 3);
  const auto recovered = boot(image);
  EXPECT_EQ(entries(recovered), 4u);
  EXPECT_EQ(recovered->cut_records, 0u);
  ASSERT_EQ(damages(recovered).size(), 1u);
  EXPECT_EQ(damages(recovered)[0].index, Index(4));
  EXPECT_TRUE(damages(recovered)[0].undecided);
  for (std::uint64_t incarnation = 2; incarnation < 6; ++incarnation) {
    Life life(image, small_options(), incarnation);
    for (int i = 0; i < 3; ++i) {
      life.append(GroupId(1), 100);
      life.settle();
    }
    life.journal->mark_synced(life.queue);
    life.settle();
    image = life.disk.image();
    ASSERT_EQ(damages(boot(image, {}, incarnation + 1)).size(), 1u);
    EXPECT_TRUE(damages(boot(image, {}, incarnation + 1))[0].undecided) << incarnation;
  }
}

// While the marks are held below an undecided entry, could damage to an identity cut everything that was acknowledged since?
TEST(Recovery, WhatIsOutlivedIsNoTornTail) {
  Options options = small_options();
  options.identity_sectors = 30;  // and room for as many bodies
  Life before(formatted(options), options, 1);
  before.append(GroupId(1), 100);
  before.settle();
  TestDisk::Image image = before.disk.image();
  flip(image, kFirst, kIdentity + options.identity_sectors);  // its body
  constexpr std::uint64_t kBatches = 25;
  Life life(image, options, 2);
  ASSERT_TRUE(damages(life.recovered)[0].undecided);
  for (std::uint64_t i = 0; i < kBatches; ++i) {
    life.append(GroupId(1), 100);
    life.settle();
  }
  ASSERT_EQ(life.recovered.files[0].identities_used, 3u);  // the opening batches, and one between them
  for (std::uint64_t batch = 0; batch <= kBatches; ++batch) {
    TestDisk::Image rotten = life.disk.image();
    flip(rotten, kFirst, kIdentity + 2 + batch);
    Life next(rotten, options, 3);
    const bool proven = batch == 0 || batch + kBatchesInFlightMax <= kBatches;
    ASSERT_EQ(next.error.has_value(), proven) << batch;
    if (proven) {
      EXPECT_EQ(next.error->code, Code::rot);
    } else {
      EXPECT_EQ(next.logs.at(GroupId(1)).size(), batch);  // nobody can tell: format.h says how many at most
    }
  }
  image = life.disk.image();
  flip(image, kFirst, kIdentity);  // the first of all: then no batch is kept
  EXPECT_EQ(Life(image, options, 3).error.value().code, Code::rot);
}

// Could a body that was brought back be lost again, or a torn copy of it pass for whole?
TEST(Recovery, ARepairedBodyLiesInItsNewPlace) {
  const Life before = four_batches();
  const TestRecord wanted = before.written[3];
  TestDisk::Image image = before.disk.image();
  flip(image, kFirst, kBody + 3);
  Life life(image, small_options(), 2);
  const auto content = std::as_bytes(std::span(wanted.payload.data(), wanted.payload.size()));
  const Location old = *life.journal->find(GroupId(1), Index(4));
  life.journal->repair(GroupId(1), wanted.identity, BodyBuilder::copy_of(content));
  EXPECT_FALSE(life.read(GroupId(1), wanted.identity).has_value());
  life.pump();
  // A crash before the new place is durable leaves the old one, whatever survives of it.
  for (const Fate identity : {Fate::lost, Fate::kept}) {
    std::vector<Fate> fates(life.disk.units().size(), Fate::lost);
    for (std::size_t i = 0; i < fates.size(); ++i) {
      if (life.disk.units()[i].sector < kBody) fates[i] = identity;
    }
    Life torn(life.disk.crash(fates), small_options(), 3);
    ASSERT_FALSE(torn.error.has_value()) << torn.error->text;
    EXPECT_EQ(torn.recovered.groups.at(GroupId(1)).damages.size(), 1u);
    EXPECT_EQ(torn.journal->find(GroupId(1), Index(4)), old);
  }
  life.settle();
  EXPECT_TRUE(life.read(GroupId(1), wanted.identity).has_value());
  life.journal->mark_synced(life.queue);
  life.settle();
  Life later(life.disk.image(), small_options(), 3);
  EXPECT_TRUE(later.recovered.groups.at(GroupId(1)).damages.empty());
  EXPECT_TRUE(later.read(GroupId(1), wanted.identity).has_value());
  EXPECT_FALSE(later.recovered.mark_due);  // the mark has gone on
}

// Could the mark wait for ever for an entry that consensus has ruled out?
TEST(Recovery, CuttingAnUndecidedEntryLetsTheMarkGoOn) {
  TestDisk::Image image = four_batches().disk.image();
  flip(image, kFirst, kBody + 3);
  Life life(image, small_options(), 2);
  life.settle();
  EXPECT_FALSE(life.journal->mark_is_due() && [&] {
    life.journal->mark_synced(life.queue);
    life.settle();
    return life.journal->mark_is_due();
  }());
  life.truncate(GroupId(1), Index(4));
  life.append(GroupId(1), 100);
  life.settle();
  EXPECT_TRUE(life.journal->mark_is_due());
  life.journal->mark_synced(life.queue);
  life.settle();
  EXPECT_TRUE(damages(boot(life.disk.image(), {}, 3)).empty());
}

// Could the mark wait for ever for an entry that nobody needs any more?
TEST(Recovery, ForgettingAnUndecidedEntryLetsTheMarkGoOn) {
  TestDisk::Image image = four_batches().disk.image();
  flip(image, kFirst, kBody + 3);
  Life life(image, small_options(), 2);
  life.append(GroupId(1), 100);
  life.settle();
  life.forget(GroupId(1), Index(5));
  ASSERT_TRUE(life.journal->mark_is_due());
  life.journal->mark_synced(life.queue);
  life.settle();
  EXPECT_FALSE(life.journal->mark_is_due());
  Life next(life.disk.image(), small_options(), 3, {{GroupId(1), {Index(5), Index(4)}}});
  ASSERT_FALSE(next.error.has_value()) << next.error->text;
  EXPECT_EQ(next.recovered.synced, life.journal->durable());
  EXPECT_TRUE(next.recovered.groups.at(GroupId(1)).damages.empty());
}

// Could a file that nobody gave back be missed, or one that was be looked for; or its remains be read?
TEST(Recovery, KnowsWhereTheJournalBegins) {
  Options options = small_options();
  options.identity_sectors = 4;
  options.spare_files_max = 0;
  Life life(formatted(options), options, 1);
  while (life.journal->files() < 6) {
    life.append(GroupId(1), 100);
    life.settle();
  }
  const TestDisk::Image before = life.disk.image();
  const Index first = life.logs.at(GroupId(1)).back().index - 4;
  life.forget(GroupId(1), first);
  life.settle();
  const std::uint64_t front = life.journal->find(GroupId(1), first)->file_sequence;
  ASSERT_GT(front, 2u);
  const std::map<GroupId, GroupMarks> marks{{GroupId(1), {first, first - 1}}};
  TestDisk::Image image = life.disk.image();
  ASSERT_FALSE(image.contains(file_name(front - 1)));
  // A crash may leave any of them, whole or not.
  TestDisk::Image leftovers = image;
  leftovers[file_name(1)] = before.at(file_name(1));
  leftovers[file_name(2)].size = kSectorBytes;
  Life next(leftovers, options, 2, marks);
  ASSERT_FALSE(next.error.has_value()) << next.error->text;
  EXPECT_EQ(next.logs, life.logs);
  EXPECT_EQ(next.recovered.removed_files, 2u);
  EXPECT_FALSE(next.disk.image().contains(file_name(1)));
  for (const std::uint64_t missing : {front, front + 1}) {
    TestDisk::Image bad = image;
    bad.erase(file_name(missing));
    EXPECT_EQ(Life(bad, options, 2, marks).error->code, Code::rot) << missing;
  }
  // The first batch behind the front is acknowledged like any other.
  flip(image, file_name(front), kIdentity);
  EXPECT_EQ(Life(image, options, 2, marks).error->code, Code::rot);
  // And what the manifest still asks for was not the journal's to give back.
  EXPECT_EQ(Life(life.disk.image(), options, 2, {{GroupId(1), {Index(2), Index(1)}}}).error->code, Code::rot);
}

// Could a new life write over what a crash left, so that nobody can look at it any more, or old and new bytes
// mix?
TEST(Recovery, ANewLifeWritesBehindEverything) {
  TestDisk::Image image = four_batches().disk.image();
  flip(image, kFirst, kIdentity + 4);  // a damaged identity is still in the way
  put(image, kFirst, kIdentity + 6, std::vector<std::byte>(kSectorBytes, std::byte{1}));
  const auto recovered = boot(image);
  ASSERT_TRUE(recovered.has_value());
  EXPECT_EQ(recovered->files[0].identities_used, 8u);  // slots 0..6, and the opening batch
  TestDisk::Image undecided = four_batches().disk.image();
  flip(undecided, kFirst, kBody + 3);
  EXPECT_EQ(boot(undecided)->files[0].body_end, (kBody + 4) * kSectorBytes);
}

// Could a commit mark be ignored, and a committed record be cut?
TEST(Recovery, CommittedRecordsAreNeverCut) {
  TestDisk::Image image = four_batches().disk.image();
  flip(image, kFirst, kIdentity + 4);
  EXPECT_EQ(entries(boot(image, {{GroupId(1), Index(3)}})), 3u);
  EXPECT_EQ(boot(image, {{GroupId(1), Index(4)}}).error().code, Code::rot);
  image = four_batches().disk.image();
  flip(image, kFirst, kBody + 3);
  EXPECT_TRUE(damages(boot(image, {{GroupId(1), Index(3)}}))[0].undecided);
  EXPECT_FALSE(damages(boot(image, {{GroupId(1), Index(4)}}))[0].undecided);  // committed here: it was whole
  EXPECT_EQ(boot(four_batches().disk.image(), {{GroupId(2), Index(1)}}).error().code, Code::rot);
  EXPECT_TRUE(boot(four_batches().disk.image(), {{GroupId(2), Index(0)}}).has_value());
}

// Could a rotten body below the mark slow down or stop a start? It is found when it is read.
TEST(Recovery, BodiesBelowTheMarkAreNotRead) {
  Life life = four_batches();
  TestDisk::Image image = life.disk.image();
  flip(image, kFirst, kBody + 1);
  Life again(image, small_options(), 2);
  ASSERT_FALSE(again.error.has_value());
  EXPECT_EQ(again.logs, life.logs);
  const auto payload = again.read(GroupId(1), life.written[1].identity);
  ASSERT_FALSE(payload.has_value());
  EXPECT_EQ(payload.error().code, Code::rot);
  EXPECT_TRUE(again.read(GroupId(1), life.written[2].identity).has_value());
}

// Could the loss of one header, or a file that was only half made, be fatal; or the loss of both go
// unnoticed?
TEST(Recovery, HeadersHaveACopyAndHalfMadeFilesGo) {
  const TestDisk::Image image = four_batches().disk.image();
  ASSERT_TRUE(image.contains(file_name(2)));  // made ahead
  const std::uint64_t last = kFileBytesMin / kSectorBytes - 1;
  TestDisk::Image bad = image;
  flip(bad, kFirst, 0);
  EXPECT_EQ(entries(boot(bad)), 4u);
  flip(bad, kFirst, last);
  EXPECT_EQ(boot(bad).error().code, Code::rot);
  // That of another file in the place of one: misdirected, or misread once. The copy knows better.
  bad = image;
  put(bad, kFirst, 0, sector_of(image, file_name(2), 0));
  EXPECT_EQ(entries(boot(bad)), 4u);
  bad = image;
  bad.at(file_name(2)).sectors.clear();
  auto recovered = boot(bad);
  ASSERT_TRUE(recovered.has_value());
  EXPECT_EQ(recovered->files.size(), 1u);
  for (const std::uint64_t size : {std::uint64_t{0}, std::uint64_t{kSectorBytes}, kFileBytesMin / 2}) {
    bad.at(file_name(2)).size = size;
    recovered = boot(bad);
    ASSERT_TRUE(recovered.has_value()) << recovered.error().text;
    EXPECT_EQ(recovered->files.size(), 1u);
  }
  // A second file that did hold batches is no half-made file.
  Life life = four_batches();
  for (int i = 0; i < 20; ++i) {
    life.append(GroupId(1), 1000);
    life.settle();
  }
  ASSERT_EQ(life.journal->find(GroupId(1), Index(24))->file_sequence, 2u);
  bad = life.disk.image();
  bad.erase(file_name(3));
  flip(bad, file_name(2), 0);
  flip(bad, file_name(2), last);
  EXPECT_EQ(boot(bad).error().code, Code::rot);
  bad = life.disk.image();
  bad.erase(file_name(2));
  EXPECT_EQ(boot(bad).error().code, Code::rot);
  bad.clear();
  EXPECT_EQ(boot(bad).error().code, Code::rot);
}

// Could a file of another node, another cluster, another name, or a sector of another place be taken for our
// own?
TEST(Recovery, ForeignBytesAreRefused) {
  const TestDisk::Image image = four_batches().disk.image();
  TestDisk disk(image);
  node::DiskQueue queue;
  for (const Stamp& stamp :
       {Stamp{io::ClusterId(1), kTestNode, Incarnation(2)}, Stamp{kTestCluster, NodeId(1), Incarnation(2)}}) {
    Recovery recovery(small_options(), stamp, {});
    recovery.start(queue);
    run_to_end(recovery, disk, queue);
    EXPECT_EQ(recovery.take().error().code, Code::foreign);
  }
  TestDisk::Image bad = image;
  std::swap(bad.at(kFirst), bad.at(file_name(2)));
  EXPECT_EQ(boot(bad).error().code, Code::foreign);
  bad = image;
  put(bad, kFirst, kIdentity + 9, sector_of(image, kFirst, kIdentity + 2));  // a misdirected write
  EXPECT_EQ(boot(bad).error().code, Code::rot);  // this is its own directory: no other one would help
  EXPECT_EQ(boot(image, {}, 1).error().code, Code::inconsistent);  // an old superblock with a newer journal
}

// Could a newer format be cut away as damage?
TEST(Recovery, NewerFormatsAreRefused) {
  for (const std::uint64_t sector : {std::uint64_t{0}, kIdentity + 4}) {
    TestDisk::Image image = four_batches().disk.image();
    std::vector<std::byte> bytes = sector_of(image, kFirst, sector);
    bytes[8] = std::byte{9};
    seal_sector(std::span<std::byte, kSectorBytes>(bytes));
    put(image, kFirst, sector, bytes);
    EXPECT_EQ(boot(image).error().code, Code::unsupported);
  }
}

// Could whole sectors that contradict each other be believed?
TEST(Recovery, ContradictionsAreRefused) {
  const auto with = [](auto change) {
    TestDisk::Image image = four_batches().disk.image();
    const std::vector<std::byte> old = sector_of(image, kFirst, kIdentity + 4);
    IdentitySector batch = *decode_identity_sector(old);
    change(batch);
    std::vector<std::byte> bytes(kSectorBytes);
    encode_identity_sector(batch, std::span<std::byte, kSectorBytes>(bytes));
    put(image, kFirst, kIdentity + 4, bytes);
    const auto recovered = boot(image);
    return recovered ? Code::io : recovered.error().code;
  };
  EXPECT_EQ(with([](IdentitySector&) {}), Code::io);  // the unchanged one is fine
  EXPECT_EQ(with([](IdentitySector& b) { b.batch = 1; }), Code::inconsistent);
  EXPECT_EQ(with([](IdentitySector& b) { b.previous_lsn = Lsn(1); }), Code::inconsistent);
  EXPECT_EQ(with([](IdentitySector& b) { b.stamp.incarnation = Incarnation(0); }), Code::inconsistent);
  EXPECT_EQ(with([](IdentitySector& b) { b.stamp.incarnation = Incarnation(7); }), Code::inconsistent);
  EXPECT_EQ(with([](IdentitySector& b) {
              b.body_offset = b.records[0].body_offset = kFileBytesMin - kSectorBytes;
            }),
            Code::inconsistent);
  EXPECT_EQ(with([](IdentitySector& b) {  // no bodies, so nothing but the replay can object
              b.records[0] = {GroupId(1), RecordKind::truncation, {}, 0, Lsn(1), {}};
              b.records[0].identity.index = Index(2);
              b.body_offset = b.body_bytes = 0;
            }),
            Code::inconsistent);
}

// Could one passing device error at start lose data or refuse the start, or a lasting one be read as zeros?
TEST(Recovery, DeviceErrorsAreAskedAgainAndThenRefused) {
  const TestDisk::Image image = four_batches().disk.image();
  for (const std::uint64_t lasting : {1u, 2u, 1000u}) {
    for (const std::uint64_t sector : {kIdentity, kBody + 3}) {
      TestDisk disk(image);
      std::uint64_t failures = 0;
      disk.fault = [&](const io::DiskRequest& request) {
        const bool hit = request.verb == io::DiskVerb::read && request.offset == sector * kSectorBytes &&
                         failures < lasting;
        failures += hit ? 1 : 0;
        return hit ? io::DiskStatus::io_error : io::DiskStatus::ok;
      };
      node::DiskQueue queue;
      const auto recovered = recover(disk, queue, small_options(), 2);
      if (lasting >= 3 && sector == kIdentity) {
        EXPECT_EQ(recovered.error().code, Code::unreadable);
        continue;
      }
      EXPECT_EQ(entries(recovered), 4u);
      EXPECT_EQ(damages(recovered).size(), lasting < 3 ? 0u : 1u);
    }
  }
  for (const io::DiskVerb verb : {io::DiskVerb::write, io::DiskVerb::sync, io::DiskVerb::sync_directory}) {
    TestDisk disk(image);
    disk.fault = [verb](const io::DiskRequest& request) {
      return request.verb == verb ? io::DiskStatus::io_error : io::DiskStatus::ok;
    };
    node::DiskQueue queue;
    EXPECT_EQ(recover(disk, queue, small_options(), 2).error().code, Code::io);
  }
}

// Could one unreadable sector stop a node for good, though it has a copy; or, if it has none, cost a directory that may be whole?
TEST(Recovery, AnUnreadableHeaderHasACopy) {
  for (const bool has_copy : {true, false}) {
    TestDisk::Image image = four_batches().disk.image();
    if (!has_copy) flip(image, kFirst, small_options().file_bytes / kSectorBytes - 1);
    TestDisk disk(image);
    disk.fault = [](const io::DiskRequest& request) {
      return request.verb == io::DiskVerb::read && request.offset == 0 ? io::DiskStatus::io_error
                                                                       : io::DiskStatus::ok;
    };
    node::DiskQueue queue;
    const auto recovered = recover(disk, queue, small_options(), 2);
    ASSERT_EQ(recovered.has_value(), has_copy);
    EXPECT_TRUE(has_copy ? entries(recovered) == 4 : recovered.error().code == Code::io);
  }
}

TestDisk with_unreadable(const TestDisk::Image& image, const std::string& name, std::uint64_t first,
                         std::uint64_t count = 1) {
  TestDisk disk(image);
  for (std::uint64_t sector = first; sector < first + count; ++sector) disk.fail_reads(name, sector);
  return disk;
}

// Could a file that was cut short be blamed on the device, and the node be started again for ever, since its last sector is unreadable?
TEST(Recovery, AFileThatWasCutIsCalledSo) {
  constexpr std::uint64_t kLeft = 20;
  TestDisk::Image image = four_batches().disk.image();
  cut(image, kFirst, kLeft);
  TestDisk disk = with_unreadable(image, kFirst, kLeft - 1);
  node::DiskQueue queue;
  const auto recovered = recover(disk, queue, small_options(), 2);
  ASSERT_FALSE(recovered.has_value());
  EXPECT_EQ(recovered.error().code, Code::rot);
  EXPECT_TRUE(recovered.error().text.contains("at byte 81920: the rest of this journal file is missing"))
      << recovered.error().text;
}

// Could an unreadable sector stop a node though nothing hangs on it, or its peers have it; or take more along than its own entry; or
// pass for a torn one? Each sector of the journal in turn.
TEST(Recovery, AnUnreadableSectorCostsWhatHangsOnItAndNoMore) {
  Options options = small_options();
  options.identity_sectors = 32;
  Life life(formatted(options), options, 1);
  life.append(GroupId(1), 1000);
  life.settle();
  for (int i = 0; i < 3; ++i)
    life.append(GroupId(1), kSectorBytes);  // one batch above the mark; two sectors each
  life.settle();
  ASSERT_EQ(life.journal->files(), 2u);
  const std::uint64_t tail = life.journal->find(GroupId(1), Index(2))->offset / kSectorBytes;
  for (const std::uint64_t file : {1u, 2u}) {
    const std::uint64_t used = file == 1 ? 3 : 0;
    for (std::uint64_t sector = 0; sector < options.file_bytes / kSectorBytes; ++sector) {
      SCOPED_TRACE(file_name(file) + ", sector " + std::to_string(sector));
      const Life next(with_unreadable(life.disk.image(), file_name(file), sector), options, 2);
      ASSERT_EQ(next.error.has_value(),
                sector >= kIdentity && sector < kIdentity + used + kBatchesInFlightMax);
      if (next.error) {
        EXPECT_EQ(next.error->code, Code::unreadable);
        EXPECT_TRUE(says_what_its_code_says(*next.error) && next.error->text.contains(kDeviceFirst));
        continue;
      }
      EXPECT_EQ(next.logs, life.logs);
      std::vector<Damage> expected;
      if (file == 1 && sector >= tail && sector < tail + 6) {
        const TestRecord& record = life.written[1 + (sector - tail) / 2];
        expected.push_back({record.identity.index, false, record.lsn, true});
      }
      EXPECT_EQ(next.recovered.groups.at(GroupId(1)).damages, expected);
    }
  }
}

// Could a slot that a crash left void stop a later life, when it cannot be read any more?
TEST(Recovery, AnUnreadableSlotThatTheChainPassesIsVoid) {
  TestDisk::Image image = four_batches().disk.image();
  flip(image, kFirst, kIdentity + 4);
  Life life(image, small_options(), 2);
  life.append(GroupId(1), 10);
  life.settle();
  const Life next(with_unreadable(life.disk.image(), kFirst, kIdentity + 4), small_options(), 3);
  EXPECT_EQ(next.logs, life.logs);
}

// Could a torn body that one boot cannot read pass for acknowledged ever after; or an entry count as never whole, though its repair may be?
TEST(Recovery, AnUnreadableBodyIsJudgedAgainWhenItCanBeRead) {
  const Life before = four_batches();
  TestDisk::Image image = before.disk.image();
  flip(image, kFirst, kBody + 3);
  Life blind(with_unreadable(image, kFirst, kBody + 3), small_options(), 2);
  blind.append(GroupId(1), 100);
  blind.settle();
  blind.journal->mark_synced(blind.queue);
  blind.settle();
  Life seeing(blind.disk.image(), small_options(), 3);
  EXPECT_TRUE(seeing.recovered.groups.at(GroupId(1)).damages.at(0).undecided);
  const TestRecord& wanted = before.written[3];
  seeing.journal->repair(GroupId(1), wanted.identity,
                         BodyBuilder::copy_of(std::as_bytes(std::span(wanted.payload))));
  seeing.settle();
  const std::uint64_t repair = seeing.journal->find(GroupId(1), Index(4))->offset / kSectorBytes;
  const Life last(with_unreadable(seeing.disk.image(), kFirst, repair), small_options(), 4);
  EXPECT_EQ(last.recovered.groups.at(GroupId(1)).damages,
            (std::vector<Damage>{{Index(4), false, wanted.lsn, true}}));
}

// Could a device that gives next to nothing be asked sector by sector for hours, or cost the directory?
TEST(Recovery, ManyUnreadableSectorsAreTheDevice) {
  Options options = small_options();
  options.file_bytes *= 4;
  options.identity_sectors = 200;
  Life life(formatted(options), options, 1);
  EXPECT_FALSE(Life(with_unreadable(life.disk.image(), kFirst, 100, 64), options, 2).error.has_value());
  EXPECT_EQ(Life(with_unreadable(life.disk.image(), kFirst, 100, 65), options, 2).error.value().code,
            Code::io);
}

// Could a node whose first file never took a whole batch refuse its own superblock, once that file is given back?
TEST(Recovery, AFirstFileWithoutABatchIsGivenBack) {
  TestDisk disk(formatted(small_options()));
  disk.damage(file_name(1), small_options().identity_sectors, Bytes::copy_of(std::string(kSectorBytes, 'x')));
  Life life(disk.image(), small_options(), 1);
  life.append(GroupId(1), 10);
  life.settle();
  ASSERT_EQ(life.journal->first_file(), 2u);
  TestDisk left(life.disk.image());
  Superblock superblock(kTestCluster, kTestNode);
  superblock.start(life.queue);
  run_to_end(superblock, left, life.queue);
  ASSERT_TRUE(superblock.take().has_value());
  EXPECT_EQ(Life(left.image(), small_options(), 2).logs, life.logs);
}

// A life that is killed in its recovery, as soon as it has made or written something `changes` times.
void kill_recovery(TestDisk& disk, const Options& options, std::uint64_t life, int changes) {
  node::DiskQueue queue;
  Recovery recovery(options, test_stamp(life), {}, {});
  recovery.start(queue);
  for (disk.take(queue); disk.pending() > 0 && changes > 0; disk.take(queue)) {
    const io::DiskResult result = disk.finish(0);
    if (result.verb == io::DiskVerb::create || result.verb == io::DiskVerb::write) --changes;
    recovery.on_disk(result, queue);
  }
  disk.kill();
}

// Could killed lives fill a file that only a cache knows of, and make the next, so that a power loss leaves a gap?
TEST(Recovery, NothingIsBuiltOnAFileThatAKilledLifeWasMaking) {
  Options options = small_options();
  options.identity_sectors = 2;
  for (int changes = 1; changes <= 4; ++changes) {
    const Life first(formatted(options), options, 1);
    TestDisk disk(Life(first.disk.image(), options, 2).disk.image());  // two openings: the file is full
    for (std::uint64_t life = 3; life <= 7; ++life) {
      kill_recovery(disk, options, life, life == 3 ? changes : 1);
      for (std::size_t lost = 0; lost < disk.units().size(); ++lost) {
        std::vector fates(disk.units().size(), TestDisk::Fate::kept);
        fates[lost] = TestDisk::Fate::lost;
        const Life next(disk.crash(fates), options, life + 1);
        EXPECT_FALSE(next.error) << next.error->text;
      }
    }
  }
}

// Could a node that crashes at every boot wear out its identity zone, and then not start any more?
TEST(Recovery, ACrashLoopRollsToANewFile) {
  Life life = four_batches();
  TestDisk::Image image = life.disk.image();
  Lsn next = life.recovered.next_lsn;
  for (std::uint64_t incarnation = 2; incarnation < 60; ++incarnation) {
    Life again(image, small_options(), incarnation);
    ASSERT_FALSE(again.error.has_value()) << again.error->text;
    ASSERT_EQ(again.logs, life.logs);
    ASSERT_GT(again.recovered.next_lsn, next);
    next = again.recovered.next_lsn;
    image = again.disk.image();
  }
  EXPECT_TRUE(image.contains(file_name(4)));
  // And a full disk at that moment is told as such.
  Life full(image, small_options(), 60);
  for (std::uint64_t incarnation = 61;; ++incarnation) {
    TestDisk disk(image);
    disk.fault = [](const io::DiskRequest& request) {
      return request.verb == io::DiskVerb::create ? io::DiskStatus::no_space : io::DiskStatus::ok;
    };
    node::DiskQueue queue;
    const auto recovered = recover(disk, queue, small_options(), incarnation);
    if (!recovered) {
      EXPECT_EQ(recovered.error().code, Code::io);
      EXPECT_NE(recovered.error().text.find("no space"), std::string::npos);
      break;
    }
    image = disk.image();
    ASSERT_LT(incarnation, 100u);
  }
}

// Could one read that brings other bytes cost the last acknowledged batch, or the directory; or hide a batch behind a torn one, so
// that the next life writes in front of it; or pass a half-made file off as a stranger's? Each read of a boot in turn, all of it.
TEST(Recovery, NoSingleMisreadChangesWhatIsFound) {
  const TestDisk::Image whole = four_batches().disk.image();
  Life life = four_batches();
  for (int i = 0; i < 2; ++i) {
    life.append(GroupId(1), 1000);
    life.journal->pump(life.queue);
  }
  life.settle();
  TestDisk::Image torn = life.disk.image();
  zero(torn, kFirst, kIdentity + 5);
  ASSERT_EQ(boot(torn).value().cut_batches, 1u);
  TestDisk::Image half_made = whole;
  half_made.at(file_name(2)).sectors.clear();
  for (const TestDisk::Image& image : {whole, torn, half_made}) {
    const std::vector<std::vector<std::byte>> others{
        std::vector<std::byte>(kSectorBytes), sector_of(image, kFirst, kIdentity + 1),
        sector_of(image, kFirst, 0), sector_of(image, file_name(2), 0)};
    const Recovered truth = boot(image).value();
    for (const std::vector<std::byte>& other : others) {
      for (std::size_t struck = 0, reads = 1; struck < reads; ++struck) {
        SCOPED_TRACE(struck);
        TestDisk disk(image);
        reads = 0;
        disk.misread = [&](const io::DiskRequest&, std::span<std::byte> bytes) {
          if (reads++ != struck) return;
          for (std::size_t at = 0; at < bytes.size(); at += kSectorBytes)
            std::ranges::copy(other, &bytes[at]);
        };
        node::DiskQueue queue;
        const auto found = recover(disk, queue, small_options(), 2);
        ASSERT_TRUE(found.has_value()) << found.error().text;
        EXPECT_EQ(found->last_batch,
                  truth.last_batch);  // its opening: where it lies, what it follows, its numbers
        EXPECT_EQ(damages(found).size() + found->damaged_identities, 0u);
        EXPECT_EQ(found->half_made_files, truth.half_made_files);
      }
    }
  }
}

// Could the start of a node with much log read all of it?
TEST(Recovery, ReadsIdentitiesAndTheTailOnly) {
  Options options = small_options();
  options.file_bytes = 8u << 20;
  options.identity_sectors = 256;
  Life life(formatted(options), options, 1);
  for (int i = 0; i < 60; ++i) {
    for (int k = 0; k < 8; ++k) life.append(GroupId(1), 60'000);
    life.settle();
  }
  EXPECT_GT(life.journal->bytes(), 30u << 20);
  Life again(life.disk.image(), options, 2);
  ASSERT_FALSE(again.error.has_value()) << again.error->text;
  EXPECT_EQ(again.logs, life.logs);
  EXPECT_LT(again.disk.bytes_read, again.journal->bytes() / 6);
}

}  // namespace
}  // namespace reel::journal
