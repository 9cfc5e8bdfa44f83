#include "sim/disk.h"

#include <gtest/gtest.h>

#include <cstring>
#include <set>
#include <string>

#include "io/ports/assert.h"

namespace reel::sim {
namespace {

using io::DiskRequest;
using io::DiskResult;
using io::DiskStatus;
using io::DiskVerb;
using io::FileId;
using io::kSectorBytes;

io::Bytes page_of(char fill, std::size_t pages = 1) {
  io::Buffer buffer = io::Buffer::allocate(pages * kSectorBytes);
  std::memset(buffer.data(), fill, buffer.size());
  return std::move(buffer).freeze();
}

// A disk, driven to completion by hand.
struct Bench {
  explicit Bench(std::uint64_t seed = 1, const DiskOptions& options = {})
      : decisions(seed), disk(options, decisions, counters, recent, 0) {}

  Disk::Submitted submit(DiskRequest request) {
    request.op = io::DiskOpId(++op);
    return disk.submit(std::move(request), now);
  }
  DiskResult run(DiskRequest request) {
    const Disk::Submitted submitted = submit(std::move(request));
    now = std::max(now, submitted.done);
    return disk.complete(submitted.slot);
  }
  static DiskRequest request(DiskVerb verb, std::uint32_t file = 1, std::string name = {}) {
    DiskRequest made;
    made.verb = verb;
    made.file = FileId(file);
    made.name = std::move(name);
    return made;
  }
  static DiskRequest write_of(std::uint64_t page, const io::Bytes& data, std::uint32_t file = 1) {
    DiskRequest made = request(DiskVerb::write, file);
    made.offset = page * kSectorBytes;
    made.length = data.size();
    made.data = {data};
    return made;
  }
  DiskResult create(const std::string& name, std::uint64_t pages, std::uint32_t file = 1) {
    DiskRequest made = request(DiskVerb::create, file, name);
    made.length = pages * kSectorBytes;
    return run(std::move(made));
  }
  DiskResult write(std::uint64_t page, const io::Bytes& data, std::uint32_t file = 1) {
    return run(write_of(page, data, file));
  }
  DiskResult read(std::uint64_t page, std::uint64_t pages, std::uint32_t file = 1) {
    DiskRequest made = request(DiskVerb::read, file);
    made.offset = page * kSectorBytes;
    made.length = pages * kSectorBytes;
    return run(std::move(made));
  }
  DiskResult sync(std::uint32_t file = 1) { return run(request(DiskVerb::sync, file)); }
  DiskResult sync_directory() { return run(request(DiskVerb::sync_directory)); }
  // A durable file of zeros, open.
  void durable_file(std::uint64_t pages) {
    ASSERT_EQ(create("a", pages).status, DiskStatus::ok);
    sync();
    sync_directory();
  }
  char visible_at(std::uint64_t page, const std::string& name = "a") {
    const auto content = disk.visible(name);
    return content && content->size() > page * kSectorBytes
               ? static_cast<char>((*content)[page * kSectorBytes])
               : '?';
  }
  char durable_at(std::uint64_t page) {
    const auto content = disk.durable("a");
    return content ? static_cast<char>((*content)[page * kSectorBytes]) : '?';
  }

  FaultCounters counters;
  Decisions decisions;
  RecentPages recent;
  Disk disk;
  io::Instant now;
  std::uint64_t op = 0;
};

TEST(Disk, DigestsTellEveryByte) {
  // Sectors are digested without their zeros: two runs could write or read different things, and have one chain.
  std::set<std::uint64_t> written;
  std::set<std::uint64_t> read;
  for (std::size_t at = 0; at < 2 * kSectorBytes; ++at) {
    io::Buffer buffer = io::Buffer::allocate(2 * kSectorBytes);
    std::memset(buffer.data(), 0, buffer.size());
    buffer.data()[at] = std::byte{1};
    Bench bench;
    bench.durable_file(2);
    const Disk::Submitted write = bench.submit(Bench::write_of(0, std::move(buffer).freeze()));
    ASSERT_EQ(bench.disk.complete(write.slot).status, DiskStatus::ok);
    ASSERT_EQ(bench.read(0, 2).data.data()[at], std::byte{1});
    ASSERT_TRUE(written.insert(write.digest).second) << at;
    ASSERT_TRUE(read.insert(bench.disk.read_digest()).second) << at;
  }
}

TEST(Disk, SharesPagesThatAreAlikeAndNoOthers) {
  // Pages are looked for by a few of their bytes: one that differs elsewhere could be taken for another, or none be found at all.
  RecentPages recent;
  const io::Bytes plain = page_of('x');
  for (std::size_t at = 0; at < kSectorBytes; ++at) {
    const Page first = recent.like(plain.span());
    ASSERT_EQ(recent.like(page_of('x').span()).data(), first.data());
    std::vector<std::byte> other(plain.span().begin(), plain.span().end());
    other[at] = std::byte{'y'};
    ASSERT_TRUE(recent.like(other) == io::Bytes::unowned(other)) << at;
    ASSERT_TRUE(first == plain) << at;
  }
}

TEST(Disk, FilesAreZerosThenWhatWasWritten) {
  // A new file could show foreign bytes, or a read could miss a completed write.
  Bench bench;
  bench.durable_file(8);
  EXPECT_EQ(bench.disk.pages_held(), 0u);  // zeros take no memory
  DiskResult result = bench.read(0, 8);
  EXPECT_EQ(result.data.size(), 8 * kSectorBytes);
  for (const std::byte value : result.data.span()) ASSERT_EQ(value, std::byte{0});
  bench.write(2, page_of('x', 3));
  result = bench.read(1, 5);
  EXPECT_EQ(result.data.text()[0], 0);
  EXPECT_EQ(result.data.text()[kSectorBytes], 'x');
  EXPECT_EQ(result.data.text()[4 * kSectorBytes - 1], 'x');
  EXPECT_EQ(result.data.text()[4 * kSectorBytes], 0);
}

TEST(Disk, NamesAreCheckedAndListed) {
  // Names that a real directory would refuse could pass in the simulator.
  Bench bench;
  for (const char* bad : {"", "A", "a/b", "ä", "a b", "_"}) {
    EXPECT_EQ(bench.create(bad, 1).status, DiskStatus::refused) << bad;
  }
  EXPECT_EQ(bench.create(std::string(65, 'a'), 1).status, DiskStatus::refused);
  EXPECT_EQ(bench.create("b", 1, 1).status, DiskStatus::ok);
  EXPECT_EQ(bench.create("b", 1, 2).status, DiskStatus::exists);
  EXPECT_EQ(bench.create("a.1-z", 2, 3).status, DiskStatus::ok);
  EXPECT_EQ(bench.run(Bench::request(DiskVerb::open, 4, "c")).status, DiskStatus::not_found);
  EXPECT_EQ(bench.run(Bench::request(DiskVerb::open, 4, "b")).size, kSectorBytes);
  EXPECT_EQ(bench.run(Bench::request(DiskVerb::remove, 0, "c")).status, DiskStatus::not_found);
  const std::vector<io::FileEntry> expected = {{"a.1-z", 2 * kSectorBytes}, {"b", kSectorBytes}};
  EXPECT_EQ(bench.run(Bench::request(DiskVerb::list)).files, expected);
}

TEST(Disk, CapacityIsRefused) {
  // A full disk could accept a file.
  DiskOptions options;
  options.capacity_bytes = 4 * kSectorBytes;
  Bench bench(1, options);
  EXPECT_EQ(bench.create("a", 3, 1).status, DiskStatus::ok);
  EXPECT_EQ(bench.create("b", 2, 2).status, DiskStatus::no_space);
  EXPECT_EQ(bench.create("b", 1, 2).status, DiskStatus::ok);
}

TEST(Disk, SyncCoversWhatHadCompletedBefore) {
  // A sync could cover a write that completed after it was submitted, and so hide a missing wait.
  Bench bench;
  bench.durable_file(4);
  bench.write(0, page_of('a'));
  const Disk::Submitted late = bench.submit(Bench::write_of(1, page_of('b')));
  const Disk::Submitted sync = bench.submit(Bench::request(DiskVerb::sync));
  (void)bench.disk.complete(late.slot);
  (void)bench.disk.complete(sync.slot);
  EXPECT_EQ(bench.durable_at(0), 'a');
  EXPECT_EQ(bench.durable_at(1), 0);
  EXPECT_EQ(bench.visible_at(1), 'b');
  EXPECT_EQ(bench.disk.volatile_operations(), 1u);
  bench.sync();
  EXPECT_EQ(bench.durable_at(1), 'b');
  EXPECT_EQ(bench.disk.volatile_operations(), 0u);
}

TEST(Disk, SyncedDataSurvivesEveryCrash) {
  // A crash could take what a sync had covered; then every finding of the simulator would be suspect.
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    Bench bench(seed);
    bench.durable_file(6);
    bench.write(0, page_of('a', 6));
    bench.sync();
    bench.write(3, page_of('b', 2));
    (void)bench.submit(Bench::write_of(5, page_of('c')));
    bench.disk.crash({.power = true, .loss = true, .torn = true, .durable = true});
    for (std::uint64_t page = 0; page < 3; ++page) ASSERT_EQ(bench.visible_at(page), 'a') << seed;
  }
}

// What a page holds after the crash of a disk whose page held 'o' durably, then 'n' in a completed write.
std::set<char> outcomes_of_completed(const DiskCrash& how, FaultCounters& counters) {
  std::set<char> seen;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Bench bench(seed);
    bench.durable_file(1);
    bench.write(0, page_of('o'));
    bench.sync();
    bench.write(0, page_of('n'));
    bench.disk.crash(how);
    seen.insert(bench.visible_at(0));
    for (const FaultKind kind :
         {FaultKind::disk_crash_loss, FaultKind::disk_crash_torn, FaultKind::disk_crash_durable}) {
      counters[kind].fired += bench.counters[kind].fired;
    }
  }
  return seen;
}

TEST(Disk, CrashLossTakesCompletedWritesAndOnlyThen) {
  // An unsynced write could always survive, so that a missing sync is never found; or be lost by a mere SIGKILL.
  FaultCounters lossy, calm, killed;
  EXPECT_EQ(outcomes_of_completed({.power = true, .loss = true}, lossy), (std::set<char>{'n', 'o'}));
  EXPECT_GT(lossy[FaultKind::disk_crash_loss].fired, 20u);
  EXPECT_EQ(outcomes_of_completed({.power = true}, calm), (std::set<char>{'n'}));
  EXPECT_EQ(outcomes_of_completed({.power = false, .loss = true}, killed), (std::set<char>{'n'}));
  EXPECT_EQ(calm.fired_total() + killed.fired_total(), 0u);
}

TEST(Disk, KilledProcessLeavesTheCacheToALaterPowerLoss) {
  // Data that a restarted process read, and believed durable, could be beyond the reach of the next power loss.
  std::set<char> seen;
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    Bench bench(seed);
    bench.durable_file(1);
    bench.write(0, page_of('n'));
    bench.disk.crash({.power = false});
    EXPECT_EQ(bench.run(Bench::request(DiskVerb::open, 7, "a")).status, DiskStatus::ok);
    EXPECT_EQ(bench.visible_at(0), 'n');
    bench.disk.crash({.power = true, .loss = true});
    seen.insert(bench.visible_at(0));
  }
  EXPECT_EQ(seen, (std::set<char>{'n', 0}));
}

TEST(Disk, CrashDurableKeepsWhatWasNeverAcknowledged) {
  // An operation in flight could always vanish, so that an unacknowledged entry never comes back.
  std::set<char> with, without;
  std::uint64_t fired = 0;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    for (const bool durable : {true, false}) {
      for (const bool power : {true, false}) {
        Bench bench(seed);
        bench.durable_file(1);
        (void)bench.submit(Bench::write_of(0, page_of('n')));
        bench.disk.crash({.power = power, .durable = durable});
        (durable ? with : without).insert(bench.visible_at(0));
        fired += bench.counters[FaultKind::disk_crash_durable].fired;
        EXPECT_EQ(bench.disk.in_flight(), 0u);
      }
    }
  }
  EXPECT_EQ(with, (std::set<char>{'n', 0}));
  EXPECT_EQ(without, (std::set<char>{0}));
  EXPECT_GT(fired, 50u);
}

TEST(Disk, TornWritesShowEveryShape) {
  // A torn write could be only ever a prefix, and code that trusts a good last sector would pass.
  std::set<std::string> shapes;
  bool zero = false, garbage = false, split = false;
  for (std::uint64_t seed = 1; seed <= 2000; ++seed) {
    Bench bench(seed);
    bench.durable_file(3);
    bench.write(0, page_of('o', 3));
    bench.sync();
    bench.write(0, page_of('n', 3));
    bench.disk.crash({.power = true, .loss = true, .torn = true});
    const auto content = bench.disk.visible("a");
    ASSERT_TRUE(content.has_value());
    std::string shape;
    for (std::size_t page = 0; page < 3; ++page) {
      std::set<char> values;
      for (std::size_t i = 0; i < kSectorBytes; ++i) {
        values.insert(static_cast<char>((*content)[page * kSectorBytes + i]));
      }
      char mark = values.size() == 1 ? *values.begin() : '?';
      if (mark == 0) zero = true;
      if (values == std::set<char>{'n', 'o'}) split = true;
      if (values.size() > 2) garbage = true;
      shape += mark == 0 ? 'z' : mark;
    }
    shapes.insert(shape);
  }
  for (const char* shape : {"ooo", "nnn", "noo", "nno", "oon", "onn", "non", "ono"}) {
    EXPECT_TRUE(shapes.contains(shape)) << shape;
  }
  EXPECT_TRUE(zero);
  EXPECT_TRUE(garbage);
  EXPECT_TRUE(split);
}

TEST(Disk, DirectoryEntriesNeedTheirOwnSync) {
  // A created or removed name could be durable without a sync of the directory.
  bool created_lost = false, created_kept = false, removed_lost = false, removed_kept = false,
       short_size = false;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Bench bench(seed);
    bench.durable_file(4);
    EXPECT_EQ(bench.create("b", 4, 2).status, DiskStatus::ok);
    bench.run(Bench::request(DiskVerb::remove, 0, "a"));
    EXPECT_EQ(bench.disk.files().size(), 1u);
    bench.disk.crash({.power = true, .loss = true});
    (bench.disk.visible("b") ? created_kept : created_lost) = true;
    (bench.disk.visible("a") ? removed_lost : removed_kept) = true;
    // The size of a file that was never synced is in doubt, too.
    if (const auto content = bench.disk.visible("b")) short_size |= content->size() < 4 * kSectorBytes;
  }
  EXPECT_TRUE(created_lost && created_kept && removed_lost && removed_kept && short_size);
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    Bench bench(seed);
    bench.durable_file(4);
    bench.run(Bench::request(DiskVerb::remove, 0, "a"));
    bench.create("b", 4, 2);
    bench.sync(2);
    bench.sync_directory();
    bench.disk.crash({.power = true, .loss = true, .torn = true, .durable = true});
    const std::vector<io::FileEntry> expected = {{"b", 4 * kSectorBytes}};
    EXPECT_EQ(bench.disk.files(), expected);
  }
}

TEST(Disk, ARenameHappensAsAWholeOrNotAtAll) {
  // A crash could leave a renamed file under both names, or under none; or a synced rename could be undone.
  std::set<std::string> completed, in_flight;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    for (const bool waited : {true, false}) {
      Bench bench(seed);
      bench.durable_file(1);
      DiskRequest rename = Bench::request(DiskVerb::rename, 0, "a");
      rename.new_name = "b";
      if (waited) {
        EXPECT_EQ(bench.run(rename).status, DiskStatus::ok);
        rename.name = "b";
        rename.new_name = "c";
      }
      (void)bench.submit(rename);
      bench.disk.crash({.power = true, .loss = true, .durable = true});
      ASSERT_EQ(bench.disk.files().size(), 1u) << seed;
      (waited ? completed : in_flight).insert(bench.disk.files().front().name);
    }
  }
  EXPECT_EQ(completed, (std::set<std::string>{"a", "b", "c"}));
  EXPECT_EQ(in_flight, (std::set<std::string>{"a", "b"}));
  Bench bench;
  bench.durable_file(1);
  DiskRequest rename = Bench::request(DiskVerb::rename, 0, "a");
  rename.new_name = "b";
  bench.run(rename);
  bench.sync_directory();
  bench.disk.crash({.power = true, .loss = true, .dirents = true});
  EXPECT_EQ(bench.disk.files().front().name, "b");
}

TEST(Disk, AHoleTakesSpaceWhenItIsWritten) {
  // A sparse file could find space for everything, and code that relies on it pass.
  DiskOptions options;
  options.capacity_bytes = 4 * kSectorBytes;
  Bench bench(1, options);
  DiskRequest create = Bench::request(DiskVerb::create, 1, "a");
  create.length = 100 * kSectorBytes;
  create.sparse = true;
  ASSERT_EQ(bench.run(create).status, DiskStatus::ok);
  EXPECT_EQ(bench.write(50, page_of('x', 4)).status, DiskStatus::ok);
  EXPECT_EQ(bench.write(51, page_of('y', 2)).status, DiskStatus::ok) << "no hole any more";
  EXPECT_EQ(bench.write(10, page_of('z')).status, DiskStatus::no_space);
  EXPECT_EQ(bench.create("b", 1, 2).status, DiskStatus::no_space);
}

TEST(Disk, OneThatFillsHasRoomAgainForWhatIsRemoved) {
  // It could be full from the start; or stay so until its directory is synced, which no file system does.
  Bench bench;
  bench.durable_file(16);
  bench.disk.set_faults({.full = true, .room_bytes = 4 * kSectorBytes});
  EXPECT_EQ(bench.create("b", 5, 2).status, DiskStatus::no_space);
  EXPECT_EQ(bench.create("b", 4, 3).status, DiskStatus::ok);
  EXPECT_EQ(bench.write(0, page_of('x', 16)).status, DiskStatus::ok);
  bench.run(Bench::request(DiskVerb::remove, 0, "a"));
  EXPECT_EQ(bench.create("c", 1, 4).status, DiskStatus::no_space) << "it is still open";
  bench.run(Bench::request(DiskVerb::close, 1));
  EXPECT_EQ(bench.create("c", 16, 5).status, DiskStatus::ok);
}

TEST(Disk, MemoryIsGivenBack) {
  // Removed files and overwritten pages could pile up over a long run.
  Bench bench;
  bench.durable_file(16);
  for (int round = 0; round < 50; ++round) {
    bench.write(0, page_of('x', 16));
    bench.sync();
  }
  EXPECT_EQ(bench.disk.pages_held(), 32u);
  bench.run(Bench::request(DiskVerb::remove, 0, "a"));
  bench.sync_directory();
  bench.run(Bench::request(DiskVerb::close, 1));
  EXPECT_EQ(bench.disk.pages_held(), 0u);
}

TEST(Disk, LatencyAndStall) {
  // A slow disk could be slow in name only.
  Bench bench;
  bench.durable_file(4);
  std::int64_t normal = 0, slow = 0;
  for (int i = 0; i < 200; ++i) {
    const io::Instant before = bench.now;
    bench.write(0, page_of('x'));
    normal += (bench.now - before).ns;
  }
  bench.disk.set_extra_latency(io::milliseconds(5));
  for (int i = 0; i < 200; ++i) {
    const io::Instant before = bench.now;
    bench.write(0, page_of('x'));
    slow += (bench.now - before).ns;
  }
  EXPECT_LT(normal / 200, 200'000);
  EXPECT_GT(slow / 200, 3'000'000);
  EXPECT_EQ(bench.counters[FaultKind::disk_latency].fired, 1u);
}

TEST(Disk, SectorsComeBackAsTheyWereWritten) {
  // A sector could lose what stands behind its zeros, or gain something, once it is durable and kept without them.
  Bench bench;
  const std::vector<std::pair<std::size_t, std::size_t>> filled = {
      {0, 0},       {0, 1},       {0, 9},       {0, 17},   {4095, 4096}, {4080, 4096}, {4079, 4096},
      {2040, 2049}, {2048, 4096}, {1000, 1001}, {0, 4096}, {4072, 4080}, {0, 2048},
  };
  bench.durable_file(2 * filled.size());
  std::vector<io::Bytes> written;
  for (std::size_t i = 0; i < 2 * filled.size(); ++i) {
    const auto [begin, end] = filled[i / 2];
    io::Buffer buffer = io::Buffer::allocate(kSectorBytes);
    std::memset(buffer.data(), 0, kSectorBytes);
    std::memset(buffer.data() + begin, 'x', end - begin);
    if (i % 2 == 1) std::memset(buffer.data() + kSectorBytes - 16, 'y', 16);  // as a checksum
    written.push_back(std::move(buffer).freeze());
    bench.write(i, written.back());
  }
  bench.sync();
  for (std::size_t i = 0; i < written.size(); ++i) {
    EXPECT_EQ(bench.read(i, 1).data, written[i]) << i;
    Bench installed;
    installed.disk.install("a", written[i].span());
    EXPECT_EQ(installed.disk.durable("a"), std::vector(written[i].span().begin(), written[i].span().end()))
        << i;
  }
}

TEST(Disk, InstalledFilesAreDurable) {
  // A provisioned file could vanish at the first crash.
  Bench bench;
  const std::string text = "cluster 7";
  bench.disk.install("superblock", std::as_bytes(std::span(text)), 3 * kSectorBytes);
  bench.disk.crash({.power = true, .loss = true});
  const auto content = bench.disk.durable("superblock");
  ASSERT_TRUE(content.has_value());
  EXPECT_EQ(content->size(), 3 * kSectorBytes);
  EXPECT_EQ(std::memcmp(content->data(), text.data(), text.size()), 0);
}

// A durable file whose pages hold their number, written twice: first as capitals.
void lettered_file(Bench& bench, std::uint64_t pages) {
  bench.durable_file(pages);
  for (const char first : {'A', 'a'}) {
    for (std::uint64_t page = 0; page < pages; ++page)
      bench.write(page, page_of(static_cast<char>(first + page)));
    bench.sync();
  }
}

TEST(Disk, DamageAtRestStaysUntilTheSectorIsWritten) {
  // Damage could reach neighbours, vanish by itself, survive a rewrite, or spare what a crash brings back.
  Bench bench;
  lettered_file(bench, 6);
  bench.disk.rot({"a", 0});
  bench.disk.lose_write({"a", 1});
  bench.disk.misdirect_write({"a", 2}, {"a", 3});
  bench.disk.fail_reads({"a", 4});
  const io::Bytes rotten = bench.read(0, 1).data;
  const io::Bytes whole = page_of('a');
  std::size_t changed = 0, blocks = 0;
  for (std::size_t at = 0; at < kSectorBytes; at += 512) {
    const bool other = std::memcmp(rotten.data() + at, whole.data() + at, 512) != 0;
    blocks += other ? 1 : 0;
  }
  for (std::size_t i = 0; i < kSectorBytes; ++i) changed += rotten.data()[i] != whole.data()[i] ? 1 : 0;
  EXPECT_GT(changed, 0u);
  EXPECT_EQ(blocks, 1u) << "rot is of one block of 512 bytes";
  EXPECT_EQ(bench.visible_at(1), 'B') << "what was there before the write that was lost";
  EXPECT_EQ(bench.visible_at(2), 'C');
  EXPECT_EQ(bench.visible_at(3), 'c') << "the bytes that were meant for their neighbour";
  EXPECT_EQ(bench.read(4, 1).status, DiskStatus::io_error);
  EXPECT_EQ(bench.read(3, 3).status, DiskStatus::io_error) << "a longer read meets it, too";
  EXPECT_EQ(bench.read(5, 1).status, DiskStatus::ok);
  EXPECT_EQ(bench.counters[FaultKind::disk_latent].fired, 1u);
  bench.disk.crash({.power = true});
  EXPECT_EQ(bench.durable_at(1), 'B');
  EXPECT_EQ(bench.run(Bench::request(DiskVerb::open, 1, "a")).status, DiskStatus::ok);
  EXPECT_EQ(std::memcmp(bench.read(0, 1).data.data(), rotten.data(), kSectorBytes), 0);
  EXPECT_EQ(bench.read(4, 1).status, DiskStatus::io_error);
  bench.write(4, page_of('x'));
  EXPECT_EQ(bench.read(4, 1).status, DiskStatus::ok);
  EXPECT_TRUE(bench.disk.ever(FaultKind::disk_rot));
  EXPECT_FALSE(bench.disk.in_this_life(FaultKind::disk_rot));
}

TEST(Disk, SectorsThatWereNeverWrittenGoBadToo) {
  // Only what was written could be struck, though a reader of a whole zone meets the rest; or a write could leave the damage there.
  Bench bench;
  bench.durable_file(3);
  ASSERT_TRUE(bench.disk.rests({"a", 0}) && !bench.disk.settled({"a", 0}));
  EXPECT_FALSE(bench.disk.rests({"a", 3}));
  bench.disk.rot({"a", 0});
  bench.disk.fail_reads({"a", 1});
  EXPECT_NE(bench.read(0, 1).data, page_of('\0'));
  EXPECT_EQ(bench.read(1, 2).status, DiskStatus::io_error);
  EXPECT_EQ(bench.disk.unreadable_sectors(), (std::vector<DiskSector>{{"a", 1}}));
  bench.write(0, page_of('a', 2));
  EXPECT_EQ(bench.read(0, 2).data, page_of('a', 2));
  EXPECT_TRUE(bench.disk.unreadable_sectors().empty());
}

TEST(Disk, OnlySettledSectorsAreDamaged) {
  // A fault at rest could hit what a sync has not covered: then it would be a crash fault that nobody booked.
  Bench bench;
  lettered_file(bench, 4);
  EXPECT_TRUE(bench.disk.settled({"a", 1}));
  (void)bench.submit(Bench::write_of(1, page_of('x')));
  EXPECT_FALSE(bench.disk.settled({"a", 1})) << "a write is in flight";
  bench.write(2, page_of('x'));
  EXPECT_FALSE(bench.disk.settled({"a", 2})) << "written and not synced";
  EXPECT_FALSE(bench.disk.settled({"a", 4}));
  EXPECT_FALSE(bench.disk.settled({"b", 0}));
  EXPECT_EQ(bench.disk.settled_sectors(), (std::vector<DiskSector>{{"a", 0}, {"a", 3}}));
}

TEST(Disk, AMisreadComesOnce) {
  // A read that went wrong could go wrong for ever, or harm what is stored.
  Bench bench;
  lettered_file(bench, 6);
  bench.disk.stale_once({"a", 1});
  EXPECT_EQ(bench.read(0, 3).data.text()[kSectorBytes], 'B');
  EXPECT_EQ(bench.read(0, 3).data.text()[kSectorBytes], 'b');
  bench.disk.misread_once({"a", 1}, {"a", 5});
  EXPECT_EQ(bench.read(2, 2).data.text()[0], 'c');
  EXPECT_EQ(bench.read(1, 1).data.text()[0], 'f');
  EXPECT_EQ(bench.read(1, 1).data.text()[0], 'b');
  EXPECT_EQ(bench.counters[FaultKind::disk_stale_read].fired, 1u);
  EXPECT_EQ(bench.counters[FaultKind::disk_misdirect_read].fired, 1u);
}

TEST(Disk, AMisreadIsOfWhatTheSectorHeld) {
  // A sector is written again, under another name too, or its file goes: then the ledger has granted nothing, and the
  // node might be unable to tell that something is missing.
  Bench bench;
  lettered_file(bench, 6);
  bench.disk.stale_once({"a", 1});
  bench.write(2, page_of('x'));
  EXPECT_TRUE(bench.disk.misread_is_due()) << "another sector";
  bench.write(0, page_of('y', 2));
  EXPECT_FALSE(bench.disk.misread_is_due());
  EXPECT_EQ(bench.read(1, 1).data.text()[0], 'y');
  bench.disk.stale_once({"a", 4});
  bench.run(Bench::request(DiskVerb::close));
  bench.run(Bench::request(DiskVerb::remove, 0, "a"));
  bench.sync_directory();
  EXPECT_FALSE(bench.disk.misread_is_due());
  ASSERT_EQ(bench.create("b", 6, 2).status, DiskStatus::ok);
  EXPECT_EQ(bench.read(4, 1, 2).data.text()[0], 0) << "a new file in its place";
  EXPECT_EQ(bench.counters[FaultKind::disk_stale_read].fired, 0u);
}

TEST(Disk, AFailedSyncIsNotMadeGoodByTheNext) {
  // The next sync could make durable what the failed one lost, and nobody would ever learn to distrust it.
  int gone = 0, kept = 0;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    Bench bench(seed);
    bench.durable_file(8);
    bench.write(1, page_of('x'));
    const Disk::Submitted later = bench.submit(Bench::write_of(2, page_of('y')));
    bench.disk.fail_next(FaultKind::disk_sync_error);
    EXPECT_EQ(bench.sync().status, DiskStatus::io_error);
    EXPECT_EQ(bench.disk.complete(later.slot).status, DiskStatus::ok);
    EXPECT_EQ(bench.sync().status, DiskStatus::ok);
    EXPECT_EQ(bench.durable_at(2), 'y') << "it was not covered by the sync that failed";
    EXPECT_EQ(bench.visible_at(1), bench.durable_at(1)) << "direct I/O shows what the device has";
    (bench.durable_at(1) == 'x' ? kept : gone)++;
  }
  EXPECT_GT(gone, 10);
  EXPECT_GT(kept, 10);
}

TEST(Disk, OperationsFailOnceOrAsLongAsTheFaultLasts) {
  // A fault could fail the wrong operation, never end, or pass for success.
  Bench bench;
  lettered_file(bench, 8);
  bench.disk.fail_next(FaultKind::disk_eio);
  EXPECT_EQ(bench.sync().status, DiskStatus::ok) << "not an operation that moves bytes";
  EXPECT_EQ(bench.read(0, 1).status, DiskStatus::io_error);
  EXPECT_EQ(bench.read(0, 1).status, DiskStatus::ok);
  bench.disk.fail_of_names(1);
  EXPECT_EQ(bench.run(Bench::request(DiskVerb::list, 0, "")).status, DiskStatus::ok);
  EXPECT_EQ(bench.read(0, 1).status, DiskStatus::ok);
  EXPECT_EQ(bench.run(Bench::request(DiskVerb::remove, 1, "a")).status, DiskStatus::io_error);
  EXPECT_EQ(bench.run(Bench::request(DiskVerb::list, 0, "")).files.size(), 1u);
  bench.disk.fail_next(FaultKind::disk_short);
  EXPECT_EQ(bench.read(0, 1).data.size(), kSectorBytes) << "one sector cannot be shortened";
  const DiskResult cut = bench.read(0, 8);
  EXPECT_EQ(cut.status, DiskStatus::ok);
  EXPECT_GE(cut.data.size(), kSectorBytes);
  EXPECT_LT(cut.data.size(), 8 * kSectorBytes);
  EXPECT_EQ(bench.read(0, 8).data.size(), 8 * kSectorBytes);
  bench.disk.set_faults({.read_only = true});
  EXPECT_EQ(bench.write(0, page_of('x')).status, DiskStatus::read_only);
  EXPECT_EQ(bench.sync().status, DiskStatus::read_only);
  EXPECT_EQ(bench.create("b", 1, 2).status, DiskStatus::read_only);
  EXPECT_EQ(bench.run(Bench::request(DiskVerb::remove, 1, "a")).status, DiskStatus::read_only);
  EXPECT_EQ(bench.read(0, 1).data.text()[0], 'a') << "nothing of the write arrived";
  bench.disk.set_faults({.full = true});
  EXPECT_EQ(bench.write(0, page_of('x')).status, DiskStatus::ok) << "the file has its space";
  EXPECT_EQ(bench.create("b", 1, 2).status, DiskStatus::no_space);
  bench.disk.set_faults({.full = true, .full_at_write = true});
  EXPECT_EQ(bench.write(0, page_of('x')).status, DiskStatus::no_space);
  bench.disk.set_faults({.full = true, .full_at_sync = true});
  EXPECT_EQ(bench.sync().status, DiskStatus::no_space);
  bench.disk.set_faults({.sync_fails = true});
  for (int i = 0; i < 3; ++i) EXPECT_EQ(bench.sync().status, DiskStatus::io_error);
  bench.disk.end_failures();
  EXPECT_EQ(bench.sync().status, DiskStatus::ok);
  EXPECT_EQ(bench.create("b", 1, 2).status, DiskStatus::ok);
}

TEST(Disk, AnOutageFailsWhatItNamesAndLeavesNoTrace) {
  // It could fail writes too, or outlast healing, or be damage after all.
  Bench bench;
  lettered_file(bench, 8);
  bench.disk.set_outage({.until = io::kNever, .reads = true});
  for (int i = 0; i < 3; ++i) EXPECT_EQ(bench.read(0, 1).status, DiskStatus::io_error);
  EXPECT_EQ(bench.write(1, page_of('x')).status, DiskStatus::ok);
  EXPECT_EQ(bench.run(Bench::request(DiskVerb::open, 2, "a")).status, DiskStatus::ok);
  bench.disk.set_outage({.until = io::kNever, .opens = true});
  EXPECT_EQ(bench.run(Bench::request(DiskVerb::open, 3, "a")).status, DiskStatus::io_error);
  EXPECT_EQ(bench.read(0, 1).data.text()[0], 'a');
  bench.disk.end_failures();
  EXPECT_EQ(bench.run(Bench::request(DiskVerb::open, 3, "a")).status, DiskStatus::ok);
}

TEST(Disk, AWriteThatFailedMayHaveBegun) {
  // A failed write could always leave nothing, so that nobody has to expect its beginning.
  std::set<std::string> seen;
  for (std::uint64_t seed = 1; seed <= 80; ++seed) {
    Bench bench(seed);
    bench.durable_file(8);
    bench.disk.fail_next(seed % 2 == 0 ? FaultKind::disk_eio : FaultKind::disk_short);
    EXPECT_EQ(bench.write(2, page_of('x', 3)).status, DiskStatus::io_error);
    std::string what;
    for (std::uint64_t page = 2; page < 5; ++page) what += bench.visible_at(page) == 'x' ? 'x' : '-';
    seen.insert(what);
  }
  EXPECT_EQ(seen, (std::set<std::string>{"---", "x--", "xx-", "xxx"}));
}

TEST(Disk, NamesThatNoDirectorySyncCoveredMayBeUndone) {
  // disk.dirent_loss could spare names, or take them after the directory was synced.
  int undone = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    Bench bench(seed);
    bench.durable_file(4);
    ASSERT_EQ(bench.create("b", 4, 2).status, DiskStatus::ok);
    bench.sync(2);
    bench.disk.crash({.power = true, .dirents = true});
    EXPECT_TRUE(bench.disk.durable("a").has_value());
    undone += bench.disk.durable("b").has_value() ? 0 : 1;
    EXPECT_EQ(bench.counters[FaultKind::disk_dirent_loss].fired,
              bench.disk.durable("b").has_value() ? 0u : 1u);
  }
  EXPECT_GT(undone, 8);
  EXPECT_LT(undone, 32);
}

TEST(Disk, WholeDisksAreWipedAndSwapped) {
  // A swap could mix two disks, or leave a handle into the other one.
  Bench one, other;
  lettered_file(one, 2);
  other.durable_file(3);
  other.write(0, page_of('z'));
  other.sync();
  for (Bench* bench : {&one, &other}) bench->disk.crash({.power = true});
  one.disk.exchange_with(other.disk);
  EXPECT_EQ(one.durable_at(0), 'z');
  EXPECT_EQ(one.disk.durable_pages("a"), 3u);
  EXPECT_EQ(other.durable_at(1), 'b');
  one.disk.wipe();
  EXPECT_TRUE(one.disk.files().empty());
  EXPECT_EQ(one.run(Bench::request(DiskVerb::open, 1, "a")).status, DiskStatus::not_found);
  EXPECT_EQ(other.disk.files().size(), 1u);
}

TEST(Disk, WhatALyingSyncHasConfirmedIsLostOnlyByACrashThatLies) {
  // Any crash could bring the lie out, though nobody had asked the ledger; or none.
  for (const bool lies : {false, true}) {
    int lost = 0;
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
      Bench bench(seed);
      lettered_file(bench, 2);
      bench.disk.lie(true);
      bench.write(0, page_of('x'));
      EXPECT_EQ(bench.sync().status, DiskStatus::ok);
      EXPECT_EQ(bench.durable_at(0), 'a');
      bench.write(1, page_of('y'));
      bench.disk.crash({.power = true, .loss = !lies, .lies = lies});
      lost += bench.durable_at(0) == 'a' ? 1 : 0;
      EXPECT_EQ(bench.disk.in_this_life(FaultKind::disk_lying_sync), bench.durable_at(0) == 'a');
    }
    EXPECT_EQ(lost > 0, lies);
    EXPECT_LT(lost, 20);
  }
  Bench bench;
  lettered_file(bench, 2);
  bench.disk.lie(true);
  bench.write(0, page_of('x'));
  bench.sync();
  bench.disk.lie(false);
  EXPECT_EQ(bench.durable_at(0), 'x') << "its cache was never written";
}

TEST(Disk, AnOldImageIsAllThatThereIsAfterwards) {
  // Files or sectors of the time since could survive it.
  Bench bench;
  lettered_file(bench, 2);
  bench.disk.keep_image(true);
  bench.write(0, page_of('x'));
  bench.sync();
  bench.create("later", 1, 2);
  bench.sync_directory();
  bench.disk.crash({.power = true});
  bench.disk.restore_image();
  EXPECT_EQ(bench.durable_at(0), 'a');
  EXPECT_EQ(bench.durable_at(1), 'b');
  EXPECT_EQ(bench.disk.files().size(), 1u);
  EXPECT_FALSE(bench.disk.has_image());
}

// Assertions as exceptions, so that a test may go on after one.
struct Refused {};
struct Expecting {
  Expecting() : previous(io::set_assertion_hook([](const char*, const char*, int) { throw Refused{}; })) {}
  ~Expecting() { io::set_assertion_hook(previous); }
  io::AssertionHook previous;
};

TEST(Disk, BreachesOfTheContractAreFound) {
  // Code that breaks the contract of io/ports/disk.h could pass in the simulator and fail on a real disk.
  const Expecting expecting;
  Bench bench;
  bench.durable_file(8);
  const io::Bytes two = page_of('x', 2);
  (void)bench.submit(Bench::write_of(2, two));
  EXPECT_THROW((void)bench.submit(Bench::write_of(3, two)), Refused) << "overlapping writes";
  DiskRequest read = Bench::request(DiskVerb::read);
  read.offset = 3 * kSectorBytes;
  read.length = kSectorBytes;
  EXPECT_THROW((void)bench.submit(read), Refused) << "a read over a write in flight";
  read.offset = 8 * kSectorBytes;
  EXPECT_THROW((void)bench.submit(read), Refused) << "beyond the end";
  read.offset = 100;
  EXPECT_THROW((void)bench.submit(read), Refused) << "misaligned";
  EXPECT_THROW((void)bench.submit(Bench::write_of(0, two, 9)), Refused) << "unknown file";
  EXPECT_THROW((void)bench.submit(Bench::request(DiskVerb::close)), Refused)
      << "close with operations in flight";
  EXPECT_THROW((void)bench.submit(Bench::request(DiskVerb::open, 1, "a")), Refused) << "a handle in use";
  DiskRequest odd = Bench::write_of(5, page_of('x', 3).slice(512, 2 * kSectorBytes));
  EXPECT_THROW((void)bench.submit(odd), Refused) << "a misaligned buffer";
}

}  // namespace
}  // namespace reel::sim
