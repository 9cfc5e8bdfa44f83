#include "node/journal/journal.h"

#include <gtest/gtest.h>

#include "node/journal/test_life.h"

namespace reel::journal {
namespace {

// Completes the first pending request with this verb; false if there is none.
bool finish_one(Life& life, io::DiskVerb verb) {
  for (std::size_t i = 0; i < life.disk.pending(); ++i) {
    if (life.disk.request(i).verb != verb) continue;
    life.finish(i);
    return true;
  }
  return false;
}

std::size_t pending(const Life& life, io::DiskVerb verb) {
  std::size_t count = 0;
  for (std::size_t i = 0; i < life.disk.pending(); ++i) count += life.disk.request(i).verb == verb ? 1 : 0;
  return count;
}

Life fresh(const Options& options = small_options()) {
  Life life(formatted(options), options, 1);
  EXPECT_FALSE(life.error.has_value());
  life.settle();
  return life;
}

// Could a record be called durable before its sync, or with only one of its two writes done?
TEST(Journal, DurableOnlyAfterBothWritesAndASync) {
  Life life = fresh();
  const Lsn before = life.journal->durable();
  EXPECT_EQ(before, life.journal->last());
  const Lsn lsn = life.append(GroupId(1), 10).lsn;
  EXPECT_FALSE(life.journal->has_room());
  life.pump();
  EXPECT_TRUE(life.journal->has_room());
  ASSERT_EQ(pending(life, io::DiskVerb::write), 2u);
  EXPECT_TRUE(finish_one(life, io::DiskVerb::write));
  EXPECT_EQ(pending(life, io::DiskVerb::sync), 0u);
  EXPECT_TRUE(finish_one(life, io::DiskVerb::write));
  ASSERT_EQ(pending(life, io::DiskVerb::sync), 1u);
  EXPECT_EQ(life.journal->durable(), before);
  EXPECT_EQ(life.journal->find(GroupId(1), Index(1)), std::nullopt);
  EXPECT_TRUE(finish_one(life, io::DiskVerb::sync));
  EXPECT_EQ(life.journal->durable(), lsn);
  EXPECT_TRUE(life.read(GroupId(1), life.written[0].identity).has_value());
  EXPECT_EQ(life.journal->syncs(), 1u);
}

// Could a later batch, written and synced first, be released before an earlier one?
TEST(Journal, ReleasesInOrderOfLsn) {
  Life life = fresh();
  const Lsn before = life.journal->durable();
  for (int i = 0; i < 3; ++i) {
    life.append(GroupId(1), 10);
    life.pump();
  }
  while (life.disk.pending() > 2) life.finish(2);    // batches 2 and 3 are written
  EXPECT_EQ(pending(life, io::DiskVerb::sync), 0u);  // behind a gap a sync would be wasted
  EXPECT_EQ(life.journal->durable(), before);
  life.finish(0);
  life.finish(0);
  ASSERT_EQ(pending(life, io::DiskVerb::sync), 1u);  // one for all three
  life.finish(0);
  EXPECT_EQ(life.journal->durable(), life.written[2].lsn);
}

// Could a sync that was asked for before a write completed be taken to cover it?
TEST(Journal, ASyncCoversOnlyWhatWasWrittenBefore) {
  Life life = fresh();
  life.append(GroupId(1), 10);
  life.pump();
  finish_one(life, io::DiskVerb::write);
  finish_one(life, io::DiskVerb::write);
  life.append(GroupId(1), 10);
  life.pump();
  finish_one(life, io::DiskVerb::write);
  finish_one(life, io::DiskVerb::write);
  ASSERT_EQ(pending(life, io::DiskVerb::sync), 2u);
  // The second comes back first: nothing is released until the first is known to have succeeded.
  life.finish(1);
  EXPECT_LT(life.journal->durable(), life.written[0].lsn);
  life.finish(0);
  EXPECT_EQ(life.journal->durable(), life.written[1].lsn);
}

// Could more batches be in flight than the verdict allows for?
TEST(Journal, TheWindowIsBounded) {
  Life life = fresh();
  for (int i = 0; i < 10; ++i) {
    life.append(GroupId(1), 10);
    life.pump();
  }
  EXPECT_EQ(pending(life, io::DiskVerb::write), 2 * life.options.batches_in_flight_max);
  EXPECT_FALSE(life.journal->has_room());
  life.settle();
  EXPECT_EQ(life.journal->durable(), life.written.back().lsn);
  EXPECT_LE(life.journal->syncs(), 5u);  // what had to wait travelled together
}

// Could each record of a stream cost an identity sector? Or a full batch wait, although the window has room?
TEST(Journal, BehindTheFirstBatchesOnlyFullOnesLeave) {
  Options options = small_options();
  options.eager_batches_max = 2;
  options.batch_records_max = 3;
  Life life = fresh(options);
  for (const std::size_t batches : {1u, 2u, 2u, 2u, 3u, 3u}) {
    life.append(GroupId(1), 10);
    life.pump();
    EXPECT_EQ(pending(life, io::DiskVerb::write), 2 * batches);
  }
  life.settle();
  EXPECT_EQ(life.journal->durable(), life.written.back().lsn);
}

// Could a batch exceed its limits, or a record that exceeds them alone never leave?
TEST(Journal, BatchesRespectTheirLimits) {
  Options options = small_options();
  options.batch_bytes_max = 3 * kSectorBytes;
  options.batch_records_max = 5;
  options.batches_in_flight_max = kBatchesInFlightMax;
  Life life = fresh(options);
  for (int i = 0; i < 4; ++i) life.append(GroupId(1), 10);                    // three fit by bytes
  life.append(GroupId(1), 5 * kSectorBytes);                                  // alone
  for (std::uint32_t i = 0; i < 6; ++i) life.truncate(GroupId(2), Index(1));  // five fit by count
  life.pump();
  std::vector<std::uint64_t> bodies;  // sectors
  for (std::size_t i = 0; i < life.disk.pending(); ++i) {
    const io::DiskRequest& request = life.disk.request(i);
    if (request.offset >= life.recovered.files[0].geometry.body_begin())
      bodies.push_back(request.length / kSectorBytes);
  }
  EXPECT_EQ(bodies, (std::vector<std::uint64_t>{3, 1, 6}));
  EXPECT_EQ(pending(life, io::DiskVerb::write), 5u + bodies.size());
  life.settle();
  EXPECT_EQ(life.journal->durable(), life.written.back().lsn);
  Life again(life.disk.image(), options, 2);
  ASSERT_FALSE(again.error.has_value()) << again.error->text;
  EXPECT_EQ(again.logs, life.logs);
}

// Could anything be released after a write, a sync or a creation failed, or after it was tried again?
TEST(Journal, AFailureLatchesForEver) {
  for (const io::DiskVerb verb : {io::DiskVerb::write, io::DiskVerb::sync, io::DiskVerb::create}) {
    Options options = small_options();
    options.identity_sectors = 4;
    Life life = fresh(options);
    life.append(GroupId(1), 10);
    life.settle();
    const io::DiskStatus status = io::DiskStatus::io_error;
    bool fired = false;
    life.disk.fault = [&](const io::DiskRequest& request) {
      if (request.verb != verb || fired) return io::DiskStatus::ok;  // once: later ones would succeed
      fired = true;
      return status;
    };
    Lsn durable;
    for (int i = 0; i < 12 && !life.journal->failed(); ++i) {
      durable = life.journal->durable();
      life.append(GroupId(1), 10);
      life.settle();
    }
    ASSERT_TRUE(life.journal->failed()) << io::name_of(verb);
    EXPECT_FALSE(life.journal->failure().why.empty());
    durable = std::max(durable, life.journal->durable());
    life.append(GroupId(1), 10);
    life.settle();
    EXPECT_EQ(life.journal->durable(), durable);
    EXPECT_FALSE(life.journal->has_room());
    EXPECT_FALSE(life.journal->failure().why.find(io::name_of(status)) == std::string::npos)
        << life.journal->failure().why;
  }
}

// Could a full disk stop a node that has room left, let clients take all of it, or be full for ever?
TEST(Journal, AFullDiskIsWaitedFor) {
  Options options = small_options();
  options.identity_sectors = 32;
  Life life = fresh(options);
  bool full = true;
  life.disk.fault = [&](const io::DiskRequest& request) {
    return full && request.verb == io::DiskVerb::create ? io::DiskStatus::no_space : io::DiskStatus::ok;
  };
  std::uint64_t before = 0;
  while (!life.journal->lacks_space()) {
    ASSERT_LT(++before, 100u);
    life.append(GroupId(1), 10);
    life.settle();
    ASSERT_EQ(life.journal->durable(), life.written.back().lsn);
  }
  EXPECT_TRUE(life.journal->waits_for_space());
  std::uint64_t behind = 0;  // what elections may need
  for (; life.journal->durable() == life.written.back().lsn; ++behind) {
    ASSERT_LT(behind, 100u);
    life.append(GroupId(1), 10);
    life.settle();
  }
  EXPECT_GE(behind, 4u);
  EXPECT_TRUE(life.journal->lacks_space());
  life.journal->look_for_space();
  EXPECT_TRUE(life.journal->lacks_space()) << "nobody knows yet";
  life.settle();
  EXPECT_TRUE(life.journal->waits_for_space());
  EXPECT_FALSE(life.journal->failed()) << life.journal->failure().why;
  full = false;
  life.settle();
  EXPECT_LT(life.journal->durable(), life.written.back().lsn) << "somebody has to ask for another try";
  life.journal->look_for_space();
  life.settle();
  EXPECT_EQ(life.journal->durable(), life.written.back().lsn);
  EXPECT_FALSE(life.journal->waits_for_space());
  EXPECT_FALSE(life.journal->lacks_space());
}

// Could a failed sync be forgotten because a younger one, in flight with it, came back first and well?
TEST(Journal, NothingIsReleasedByASyncThatFlewWithAFailedOne) {
  Life life = fresh();
  const Lsn before = life.journal->durable();
  for (int i = 0; i < 2; ++i) {
    life.append(GroupId(1), 10);
    life.pump();
    finish_one(life, io::DiskVerb::write);
    finish_one(life, io::DiskVerb::write);
  }
  ASSERT_EQ(pending(life, io::DiskVerb::sync), 2u);
  life.finish(1);
  life.disk.fault = [](const io::DiskRequest&) { return io::DiskStatus::io_error; };
  life.finish(0);
  EXPECT_TRUE(life.journal->failed());
  EXPECT_EQ(life.journal->durable(), before);
}

// Could a roll stall the journal, or lose the order between two files?
TEST(Journal, RollsToAFileThatWasMadeAhead) {
  Options options = small_options();
  options.identity_sectors = 4;
  Life life = fresh(options);
  ASSERT_EQ(life.journal->files(), 2u);
  for (int i = 0; i < 3; ++i) {  // with the opening batch the zone is full
    life.append(GroupId(1), 10);
    life.settle();
  }
  life.append(GroupId(1), 10);
  life.pump();
  EXPECT_EQ(pending(life, io::DiskVerb::write), 2u);  // it goes into the ready file at once
  EXPECT_EQ(pending(life, io::DiskVerb::create), 1u);
  life.settle();
  EXPECT_EQ(life.journal->find(GroupId(1), Index(4))->file_sequence, 2u);
  EXPECT_EQ(life.journal->files(), 3u);
  EXPECT_EQ(life.journal->bytes(), 3 * kFileBytesMin);
  for (const TestRecord& record : life.written)
    EXPECT_TRUE(life.read(record.group, record.identity).has_value());
  Life again(life.disk.image(), options, 2);
  ASSERT_FALSE(again.error.has_value()) << again.error->text;
  EXPECT_EQ(again.logs, life.logs);
}

// Could a journal without files ahead, or with a body zone that fills first, get stuck?
TEST(Journal, RollsWhenBodiesFillTheFileAndNothingIsReady) {
  Options options = small_options();
  options.files_ahead = 0;
  Life life = fresh(options);
  EXPECT_EQ(life.journal->files(), 1u);
  for (int i = 0; i < 10; ++i) life.append(GroupId(1), 60'000);
  life.settle();
  EXPECT_EQ(life.journal->durable(), life.written.back().lsn);
  EXPECT_GE(life.journal->files(), 3u);
  Life again(life.disk.image(), options, 2);
  ASSERT_FALSE(again.error.has_value()) << again.error->text;
  EXPECT_EQ(again.logs, life.logs);
}

// Could find() show a cut entry, or a new entry under the old one's place?
TEST(Journal, TruncationVoidsPlaces) {
  Life life = fresh();
  for (int i = 0; i < 3; ++i) life.append(GroupId(1), 10);
  life.settle();
  const auto second = life.journal->find(GroupId(1), Index(2));
  life.append(GroupId(1), 10);  // index 4, cut before it is durable
  life.pump();
  life.truncate(GroupId(1), Index(2));
  EXPECT_EQ(life.journal->find(GroupId(1), Index(2)), std::nullopt);
  EXPECT_NE(life.journal->find(GroupId(1), Index(1)), std::nullopt);
  for (int i = 0; i < 3; ++i) life.append(GroupId(1), 10);
  life.settle();
  EXPECT_NE(life.journal->find(GroupId(1), Index(2)), second);
  for (std::size_t i = 5; i < 8; ++i)
    EXPECT_TRUE(life.read(GroupId(1), life.written[i].identity).has_value());
  EXPECT_EQ(life.journal->find(GroupId(1), Index(5)), std::nullopt);
  EXPECT_EQ(life.journal->find(GroupId(2), Index(1)), std::nullopt);
}

// Could an idle node leave its last batches above the mark, where a fault could pass for a power loss?
TEST(Journal, TheMarkCatchesUpWhenIdle) {
  Life life = fresh();
  EXPECT_FALSE(life.journal->mark_is_due());
  life.append(GroupId(1), 10);
  life.settle();
  EXPECT_TRUE(life.journal->mark_is_due());
  life.journal->mark_synced(life.queue);
  life.settle();
  EXPECT_FALSE(life.journal->mark_is_due());
  Life again(life.disk.image(), life.options, 2);
  EXPECT_EQ(again.recovered.synced, life.written[0].lsn);
  EXPECT_EQ(again.logs, life.logs);
  EXPECT_FALSE(again.journal->mark_is_due());
}

// Could the payload of a configuration entry be known only from a body that may rot?
TEST(Journal, ConfigurationsAreStoredBesideTheirIdentities) {
  Life life = fresh();
  life.append(GroupId(1), 30, EntryKind::configuration);
  life.append(GroupId(1), 10);
  life.append(GroupId(1), kInlineBytesMax, EntryKind::configuration);
  life.append(GroupId(1), 40, EntryKind::configuration);
  life.truncate(GroupId(1), Index(4));
  life.settle();
  Life again(life.disk.image(), life.options, 2);
  ASSERT_FALSE(again.error.has_value()) << again.error->text;
  const auto& configurations = again.recovered.groups.at(GroupId(1)).configurations;
  ASSERT_EQ(configurations.size(), 2u);
  EXPECT_EQ(configurations[0].first, Index(1));
  EXPECT_EQ(configurations[0].second.text(), life.written[0].payload);
  EXPECT_EQ(configurations[1].second.text(), life.written[2].payload);
}

// Could a payload be copied on its way to the disk, or its padding carry what was in memory before?
TEST(Journal, ABodyIsWrittenWhereItLies) {
  BodyBuilder builder(100'000);
  std::memset(builder.room().data(), 0xab, builder.room().size());
  const Body body = std::move(builder).finish(5000);
  EXPECT_EQ(body.payload().size(), 5000u);
  EXPECT_EQ(body.whole().size(), record_bytes(5000));
  EXPECT_EQ(body.payload().data(), body.whole().data() + kRecordHeaderBytes);
  EXPECT_TRUE(is_zero(body.whole().span().subspan(kRecordHeaderBytes + 5000)));
  Life life = fresh();
  const EntryIdentity identity{Term(1), Index(1), EntryKind::transactions, 5000,
                               io::checksum(body.payload().span())};
  life.journal->append(GroupId(1), identity, body);
  life.pump();
  bool found = false;
  for (std::size_t i = 0; i < life.disk.pending(); ++i) {
    const io::DiskRequest& request = life.disk.request(i);
    if (request.verb == io::DiskVerb::write && request.length == record_bytes(5000)) {
      found = request.data.at(0).data() == body.whole().data();
    }
  }
  EXPECT_TRUE(found);
}

// ---- files that are given back

Options small_files(std::uint32_t spare_files) {
  Options options = small_options();
  options.identity_sectors = 4;
  options.spare_files_max = spare_files;
  return options;
}

std::uint64_t file_of_last(const Life& life, GroupId group) {
  return life.journal->find(group, life.logs.at(group).back().index)->file_sequence;
}

// Both groups write in turn until their entries lie in this file.
void write_up_to_file(Life& life, std::uint64_t file) {
  do {
    life.append(GroupId(1), 100);
    life.append(GroupId(2), 100);
    life.settle();
  } while (file_of_last(life, GroupId(2)) < file);
}

void forget_all_but_last(Life& life, GroupId group) { life.forget(group, life.logs.at(group).back().index); }

// Could a file go that a group still needs, or stay when nobody does?
TEST(Journal, GivesBackWhatNobodyNeeds) {
  Life life = fresh(small_files(0));
  write_up_to_file(life, 4);
  EXPECT_EQ(life.journal->pinned_by(), GroupId(1));
  forget_all_but_last(life, GroupId(1));
  life.settle();
  EXPECT_EQ(life.journal->pinned_by(), GroupId(2));
  EXPECT_TRUE(life.disk.image().contains(file_name(1)));
  EXPECT_EQ(life.journal->find(GroupId(1), Index(1)), std::nullopt);
  life.forget(GroupId(2), Index(4));
  const std::uint64_t oldest = life.journal->find(GroupId(2), Index(4))->file_sequence;
  ASSERT_EQ(oldest, 2u);
  life.settle();
  EXPECT_FALSE(life.disk.image().contains(file_name(1)));
  EXPECT_TRUE(life.disk.image().contains(file_name(2)));
  forget_all_but_last(life, GroupId(2));
  life.settle();
  EXPECT_EQ(life.journal->pinned_by(), std::nullopt);
  EXPECT_FALSE(life.disk.image().contains(file_name(3)));
  EXPECT_TRUE(life.disk.units().empty() || life.disk.pending() == 0);
  for (std::uint64_t incarnation = 2; incarnation < 5; ++incarnation) {
    Life next(life.disk.image(), life.options, incarnation, marks_of(life));
    ASSERT_FALSE(next.error.has_value()) << next.error->text;
    EXPECT_EQ(next.logs, life.logs);
    EXPECT_EQ(next.recovered.files.front().sequence, 4u);
    EXPECT_TRUE(next.read(GroupId(1), next.logs.at(GroupId(1)).front()).has_value());
    EXPECT_GT(next.recovered.next_lsn, life.journal->last());
  }
}

// Could a file go because a truncation took its entries, and a crash take that truncation back?
TEST(Journal, AFileStaysUntilTheTruncationThatFreesItIsDurable) {
  Life life = fresh();
  const GroupId group(1);
  while (life.journal->zone_behind(0)->identities < life.options.identity_sectors) {
    life.append(group, 10);
    life.settle();
  }
  const Logs acknowledged = life.logs;
  life.truncate(group, Index(1));
  life.append(group, 10);
  life.pump();
  ASSERT_EQ(life.journal->current_file(), 2u);
  ASSERT_EQ(pending(life, io::DiskVerb::write), 2u);
  // Everything ends but the two writes of that batch, which were asked for first.
  for (; life.disk.pending() > 2; life.pump()) life.finish(2);
  const std::vector all_lost(life.disk.units().size(), TestDisk::Fate::lost);
  const Life next(life.disk.crash(all_lost), life.options, 2, marks_of(life));
  ASSERT_FALSE(next.error.has_value()) << next.error->text;
  EXPECT_EQ(next.logs, acknowledged);
  life.settle();
  EXPECT_EQ(life.journal->first_file(), 2u);
}

// Could a file go with acknowledged entries in it, because the one that kept it was cut, and the log went on from a later index?
TEST(Journal, WhatFollowsACutAndARestartKeepsItsFile) {
  Life life = fresh();
  life.append(GroupId(1), 10);
  life.truncate(GroupId(1), Index(1));
  life.restart(GroupId(1), Index(5));
  life.append(GroupId(1), 10);
  while (life.journal->current_file() < 3) {
    life.forget(GroupId(2), life.append(GroupId(2), 10).identity.index + 1);
    life.settle();
  }
  EXPECT_EQ(Life(life.disk.image(), life.options, 2, marks_of(life)).logs, life.logs);
}

// Could the superblock rot while a node is up, until the next life looks for files that were given back?
TEST(Journal, ASuperblockThatRotsIsWrittenAnew) {
  Life first = fresh(small_files(0));
  write_up_to_file(first, 3);
  forget_all_but_last(first, GroupId(1));
  forget_all_but_last(first, GroupId(2));
  first.settle();
  Life life(first.disk.image(), first.options, 2, marks_of(first));
  const std::uint64_t front = life.journal->first_file();
  ASSERT_GT(front, 1u);
  const std::vector<std::byte> garbage(kSectorBytes, std::byte{0x5a});
  // First before it is opened: then the older generation is all there is.
  for (int round = 0; round < 3; ++round) {
    std::map<std::uint64_t, std::vector<std::uint64_t>> generations;
    const auto image = life.disk.image();
    for (const auto& [sector, content] : image.at("superblock").sectors) {
      if (const auto page = decode_page(content.span())) generations[page->generation].push_back(sector);
    }
    for (const std::uint64_t sector : generations.rbegin()->second)
      life.disk.damage("superblock", sector, Bytes::copy_of(garbage));
    PageTable* table = life.journal->superblock(life.queue);
    EXPECT_EQ(table == nullptr, round == 0);
    life.settle();
    table = life.journal->superblock(life.queue);
    life.settle();
    ASSERT_TRUE(table != nullptr && table->at_rest());
    table->verify(0, 1, life.queue);
    life.settle();
    node::DiskQueue queue;
    TestDisk after(life.disk.image());
    EXPECT_EQ(front_of(after, queue).file_sequence, front);
  }
}

// Could a file go while somebody reads in it, so that he gets the bytes of another one?
TEST(Journal, AReadKeepsItsFile) {
  Life life = fresh(small_files(2));
  write_up_to_file(life, 3);
  (void)life.journal->begin_read(1);
  forget_all_but_last(life, GroupId(1));
  forget_all_but_last(life, GroupId(2));
  life.settle();
  EXPECT_EQ(life.journal->files(), 4u);  // and one ahead
  life.journal->end_read(1);
  life.settle();
  EXPECT_EQ(life.journal->files(), 2u);
}

// Could files be made of zeros for ever, although others come free; or spare ones pile up?
TEST(Journal, FilesThatAreGivenBackBecomeTheNextOnes) {
  for (const std::uint32_t spare_files : {0u, 1u, 2u}) {
    Life life = fresh(small_files(spare_files));
    std::uint64_t created = 0;
    life.disk.fault = [&created](const io::DiskRequest& request) {
      created += request.verb == io::DiskVerb::create ? 1 : 0;
      return io::DiskStatus::ok;
    };
    for (std::uint64_t file = 3; file < 40; file += 3) {
      write_up_to_file(life, file);
      forget_all_but_last(life, GroupId(1));
      forget_all_but_last(life, GroupId(2));
      life.settle();
      EXPECT_LE(life.disk.image().size(), 3u + 2 + spare_files);  // tables, the current one, one ahead
      EXPECT_LE(life.journal->bytes(), (2 + spare_files) * kFileBytesMin);
    }
    EXPECT_EQ(created > 30, spare_files == 0) << created;
    if (spare_files == 2) {
      EXPECT_LT(created, 18u);
    }
    Life next(life.disk.image(), life.options, 2, marks_of(life));
    ASSERT_FALSE(next.error.has_value()) << next.error->text;
    EXPECT_EQ(next.logs, life.logs);
    EXPECT_EQ(next.recovered.removed_files, spare_files);
  }
}

// Could entries that a group gave up for a snapshot come back, or those that it wrote behind it be lost?
TEST(Journal, ALogGoesOnFromElsewhere) {
  for (const std::uint64_t first : {4u, 100u}) {
    Life life = fresh(small_files(1));
    write_up_to_file(life, 3);
    life.restart(GroupId(1), Index(first));
    life.append(GroupId(1), 100);
    EXPECT_EQ(life.written.back().identity.index, Index(first));
    // The crash comes before the record: what is left is void, and the host says so again.
    std::vector<TestDisk::Fate> lost(life.disk.units().size(), TestDisk::Fate::lost);
    Life again(life.disk.crash(lost), life.options, 2, marks_of(life));
    ASSERT_FALSE(again.error.has_value()) << again.error->text;
    EXPECT_EQ(again.logs.contains(GroupId(1)), first == 4);
    again.restart(GroupId(1), Index(first));
    again.append(GroupId(1), 100);
    forget_all_but_last(again, GroupId(2));
    again.settle();
    life.settle();
    for (const Life* crashed : {&life, &again}) {
      Life next(crashed->disk.image(), life.options, 3, marks_of(*crashed));
      ASSERT_FALSE(next.error.has_value()) << next.error->text;
      EXPECT_EQ(next.logs, crashed->logs);
      EXPECT_EQ(next.logs.at(GroupId(1)).size(), 1u);
    }
    EXPECT_EQ(again.journal->pinned_by(), std::nullopt);
  }
}

// Could a node whose last entries were never committed be kept from starting by the snapshot that took their place?
TEST(Journal, ALogGoesOnInALowerTermBehindASnapshot) {
  Life life = fresh();
  life.term = Term(3);
  for (int i = 0; i < 4; ++i) life.append(GroupId(1), 100);
  life.restart(GroupId(1), Index(4));
  life.term = Term(2);
  life.append(GroupId(1), 100);
  life.settle();
  const Life next(life.disk.image(), life.options, 4, marks_of(life));
  ASSERT_FALSE(next.error.has_value()) << next.error->text;
  EXPECT_EQ(next.logs, life.logs);
}

// Could verify_record accept another record, or a damaged one, in the place of the one that was asked for?
TEST(Journal, AReadRecordMustProveItself) {
  Life life = fresh();
  life.append(GroupId(1), 5000);
  life.append(GroupId(2), 5000);
  life.settle();
  const EntryIdentity identity = life.written[0].identity;
  const Location at = *life.journal->find(GroupId(1), Index(1));
  io::DiskRequest request;
  request.verb = io::DiskVerb::read;
  request.file = life.journal->begin_read(at.file_sequence);
  request.offset = at.offset;
  request.length = record_bytes(identity.size);
  life.queue.submit(node::DiskOwner::reader, std::move(request));
  life.disk.take(life.queue);
  const Bytes good = life.disk.finish(0).data;
  ASSERT_EQ(verify_record(good, test_stamp(1), GroupId(1), identity, at)->text(), life.written[0].payload);
  EXPECT_FALSE(verify_record(good, test_stamp(1), GroupId(2), identity, at).has_value());
  EXPECT_FALSE(verify_record(good, test_stamp(1), GroupId(1), life.written[1].identity, at).has_value());
  EXPECT_FALSE(verify_record(good, test_stamp(1), GroupId(1), identity, {at.file_sequence + 1, at.offset})
                   .has_value());
  EXPECT_FALSE(verify_record(good, test_stamp(1), GroupId(1), identity, {at.file_sequence, 0}).has_value());
  EXPECT_FALSE(
      verify_record(good.slice(0, kSectorBytes), test_stamp(1), GroupId(1), identity, at).has_value());
  EXPECT_FALSE(verify_record(good.slice(0, 5), test_stamp(1), GroupId(1), identity, at).has_value());
  EXPECT_EQ(verify_record(good, {io::ClusterId(1), kTestNode, Incarnation(1)}, GroupId(1), identity, at)
                .error()
                .code,
            RecoveryError::Code::foreign);
  for (const std::size_t byte : {3u, 60u, 200u, 5100u}) {
    std::vector<std::byte> bad(good.data(), good.data() + good.size());
    bad[byte] ^= std::byte{4};
    EXPECT_EQ(verify_record(Bytes::copy_of(bad), test_stamp(1), GroupId(1), identity, at).error().code,
              RecoveryError::Code::rot);
  }
}

// Could nonsensical options be accepted?
TEST(Journal, OptionsAreChecked) {
  EXPECT_EQ(problem_with(Options{}), std::nullopt);
  EXPECT_EQ(problem_with(small_options()), std::nullopt);
  const auto refused = [](auto change) {
    Options options;
    change(options);
    return problem_with(options).has_value();
  };
  EXPECT_TRUE(refused([](Options& o) { o.file_bytes = 100'000; }));
  EXPECT_TRUE(refused([](Options& o) { o.file_bytes += 1; }));
  EXPECT_TRUE(refused([](Options& o) { o.identity_sectors = 1u << 20; }));
  EXPECT_TRUE(refused([](Options& o) { o.batches_in_flight_max = 17; }));
  EXPECT_TRUE(refused([](Options& o) { o.eager_batches_max = 0; }));
  EXPECT_TRUE(refused([](Options& o) { o.batch_records_max = 49; }));
  EXPECT_TRUE(refused([](Options& o) { o.syncs_in_flight_max = 0; }));
  EXPECT_TRUE(refused([](Options& o) { o.manifest_pages = 0; }));
  EXPECT_EQ(payload_bytes_max(Options{}), kEntryBytesMax);
  EXPECT_LT(payload_bytes_max(small_options()), kFileBytesMin);
}

}  // namespace
}  // namespace reel::journal
