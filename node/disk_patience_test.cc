#include "node/disk_patience.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

namespace reel::node {
namespace {

constexpr io::Duration kTimeout = io::milliseconds(600);
constexpr io::Duration kMost = io::seconds(5);
constexpr io::Duration kHeartbeat = io::milliseconds(60);

// A journal whose records become durable after given times, and a process that looks at it with every heartbeat.
class Disk {
 public:
  // The others have it after `others`. How long it took until a leader would make room; nothing: it would not.
  std::optional<io::Duration> write(io::Duration takes, io::Duration others) {
    ++last_;
    look();
    const io::Instant begin = now;
    const io::Instant done = now + takes;
    std::optional<io::Duration> lost;
    for (now = now + kHeartbeat; now < done; now = now + kHeartbeat) {
      look();
      if (begin + others <= now) patience.overtaken();
      if (!lost && patience.is_lost()) lost = now - begin;
    }
    now = done;
    ++durable_;
    look();
    return lost;
  }
  void idle(io::Duration span) {
    for (const io::Instant end = now + span; now < end; now = now + kHeartbeat) look();
  }
  void look() { patience.look(now, Lsn(durable_), Lsn(last_)); }

  DiskPatience patience{kTimeout, kMost, kHeartbeat};
  io::Instant now{1'000'000'000};

 private:
  std::uint64_t durable_ = 7;
  std::uint64_t last_ = 7;
};

// Could a leader keep its lead because its disk hangs, be it for the first time or again and again?
TEST(DiskPatience, ADiskThatHangsGetsAnElectionTimeout) {
  Disk disk;
  for (int i = 0; i < 100; ++i) {
    const auto lost = disk.write(io::seconds(10), io::milliseconds(5));
    ASSERT_TRUE(lost.has_value());
    EXPECT_LE(*lost, kTimeout + kHeartbeat);
    EXPECT_FALSE(disk.write(io::milliseconds(2), io::milliseconds(1)));
  }
}

// Could leadership move for nothing, because every disk hangs?
TEST(DiskPatience, OthersThatAreNoFasterAreNoReason) {
  Disk disk;
  EXPECT_FALSE(disk.write(io::seconds(10), io::seconds(20)));
  EXPECT_EQ(disk.patience.waited(), io::Duration{0});
  EXPECT_EQ(disk.patience.patience(), kTimeout);
  EXPECT_FALSE(disk.write(io::milliseconds(1900), io::seconds(1)));
}

// Could it move again and again, because this disk has a heavy neighbour?
TEST(DiskPatience, WhatIsUsualIsBorne) {
  Disk disk;
  for (const int wait_ms : {250, 400, 700, 1100}) {
    for (int i = 0; i < 2; ++i) disk.write(io::milliseconds(wait_ms), io::milliseconds(1));
    EXPECT_GE(disk.patience.patience(), io::milliseconds(std::int64_t{2} * wait_ms));
    EXPECT_LE(disk.patience.patience(), std::max(kTimeout, io::milliseconds(std::int64_t{4} * wait_ms)));
    EXPECT_FALSE(disk.write(io::milliseconds(std::int64_t{2} * wait_ms), io::milliseconds(1)));
  }
  for (int i = 0; i < 3; ++i) disk.write(io::seconds(4), io::milliseconds(1));
  EXPECT_EQ(disk.patience.patience(), kMost) << "and no more than that";
}

// Could a few long waits among very many make a leader patient with a disk that hangs?
TEST(DiskPatience, OneInAThousandIsNotUsual) {
  Disk disk;
  const auto fast = [&](int count) {
    for (int i = 0; i < count; ++i) disk.write(io::milliseconds(2), io::milliseconds(1));
  };
  fast(10'000);
  for (int i = 0; i < 10; ++i) disk.write(io::seconds(1), io::milliseconds(1));
  EXPECT_EQ(disk.patience.patience(), kTimeout);
  for (int i = 0; i < 10; ++i) disk.write(io::seconds(1), io::milliseconds(1));
  EXPECT_GE(disk.patience.patience(), io::seconds(2));
  fast(10'000);
  EXPECT_EQ(disk.patience.patience(), kTimeout);
}

// Could a bad hour make a node patient for good?
TEST(DiskPatience, ItIsForgotten) {
  Disk disk;
  for (int i = 0; i < 100; ++i) disk.write(io::seconds(1), io::seconds(1));
  EXPECT_GT(disk.patience.patience(), io::seconds(2));
  disk.idle(io::seconds(std::int64_t{3600} * 2));
  EXPECT_EQ(disk.patience.patience(), kTimeout);
}

// Could the time without work count as a wait, or a process that stood still take its own sleep for the disk's?
TEST(DiskPatience, OnlyWaitingCounts) {
  Disk disk;
  disk.idle(io::seconds(30));
  EXPECT_FALSE(disk.write(io::milliseconds(500), io::milliseconds(1)));

  DiskPatience patience(kTimeout, kMost, kHeartbeat);
  io::Instant now{1'000'000'000};
  patience.look(now, Lsn(1), Lsn(2));
  patience.overtaken();
  now = now + io::seconds(30);
  patience.look(now, Lsn(1), Lsn(2));
  EXPECT_FALSE(patience.is_lost());
  for (int i = 0; i < 10; ++i) patience.look(now = now + kHeartbeat, Lsn(1), Lsn(2));
  EXPECT_TRUE(patience.is_lost());
  EXPECT_FALSE(patience.is_at_its_limit());
}

// Could status praise a disk that is slow, or blame a fast one for the one time that it was?
TEST(DiskPatience, TellsHowLongItWaits) {
  Disk disk;
  EXPECT_EQ(disk.patience.waits(), DiskWaits());
  disk.write(io::microseconds(1500), io::milliseconds(1));
  EXPECT_EQ(disk.patience.waits().median, disk.patience.waits().p999);
  for (int i = 0; i < 1998; ++i) disk.write(io::microseconds(1500), io::milliseconds(1));
  disk.write(io::milliseconds(900), io::milliseconds(1));
  const auto is_told = [](io::Duration seen, io::Duration told) { return seen <= told && told < seen * 2; };
  EXPECT_TRUE(is_told(io::microseconds(1500), disk.patience.waits().median));
  EXPECT_TRUE(is_told(io::microseconds(1500), disk.patience.waits().p999));
  for (int i = 0; i < 20; ++i) disk.write(io::milliseconds(900), io::milliseconds(1));
  EXPECT_TRUE(is_told(io::microseconds(1500), disk.patience.waits().median));
  EXPECT_TRUE(is_told(io::milliseconds(900), disk.patience.waits().p999));
}

// Could a disk pass for silent that was not asked, that answers something else, or whose process stood still?
TEST(DiskPatience, SilenceIsWaitingForAnyAnswer) {
  Disk disk;
  disk.idle(kMost * 2);
  disk.patience.asked(2);
  disk.idle(kMost * 3 / 4);
  EXPECT_FALSE(disk.patience.is_silent());
  disk.patience.answered();
  disk.idle(kMost * 3 / 4);
  disk.now = disk.now + kMost;
  disk.look();
  EXPECT_FALSE(disk.patience.is_silent());
  disk.idle(kMost / 2);
  EXPECT_TRUE(disk.patience.is_silent());
  disk.patience.answered();
  EXPECT_FALSE(disk.patience.is_silent());
}

}  // namespace
}  // namespace reel::node
