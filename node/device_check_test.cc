// Errors of a place against errors of the whole device.
#include "node/device_check.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "node/journal/test_disk.h"

namespace reel::node {
namespace {

// A directory with both tables and a file of bodies, which are open.
class Device : public testing::Test, private io::Disk {
 protected:
  static constexpr std::uint64_t kSectors = 8;

  void SetUp() override {
    open(table_, "hardstate");
    open(bodies_, "bodies");
    finish_all();
    told_.clear();
  }
  void open(io::FileId file, std::string name) {
    io::DiskRequest request;
    request.op = DiskQueue::op_of(DiskOwner::archive, ++asked_);
    request.verb = io::DiskVerb::open;
    request.file = file;
    request.name = std::move(name);
    check_.submit(std::move(request));
  }
  io::DiskOpId read(DiskOwner owner, io::FileId file, std::uint64_t sector) {
    io::DiskRequest request;
    const io::DiskOpId op = request.op = DiskQueue::op_of(owner, ++asked_);
    request.verb = io::DiskVerb::read;
    request.file = file;
    request.offset = sector * io::kSectorBytes;
    request.length = io::kSectorBytes;
    check_.submit(std::move(request));
    return op;
  }
  void finish(std::size_t place) {
    const io::DiskResult result = disk_.finish(place);
    if (!check_.keeps(result)) told_.push_back(result.op);
    for (const io::DiskResult& error : check_.take_errors()) told_.push_back(error.op);
  }
  void finish_all() {
    while (disk_.pending() > 0 && !check_.failed()) finish(0);
  }
  void fail_each(io::DiskVerb verb) {
    disk_.fault = [verb](const io::DiskRequest& request) {
      return request.verb == verb ? io::DiskStatus::io_error : io::DiskStatus::ok;
    };
  }

  static constexpr std::uint64_t kBytes = kSectors * io::kSectorBytes;
  journal::TestDisk disk_{
      {{"hardstate", {kBytes, {}}}, {"manifest", {kBytes, {}}}, {"bodies", {kBytes, {}}}}};
  DeviceCheck check_{*this};
  const io::FileId table_{1};
  const io::FileId bodies_{2};
  std::vector<io::DiskOpId> told_;  // to their owners

 private:
  void submit(io::DiskRequest request) override {
    DiskQueue queue;
    queue.requests().push_back(std::move(request));
    disk_.take(queue);
  }

  std::uint64_t asked_ = 0;
};

// Could a bad sector stop a node, because it is one that control reads look at?
TEST_F(Device, HasNotFailedWhileOneControlReadSucceeds) {
  disk_.fail_reads("bodies", 3);
  for (const auto& [name, sector] : {std::pair<std::string, std::uint64_t>("hardstate", 0),
                                     {"hardstate", kSectors - 1},
                                     {"manifest", 0}}) {
    disk_.fail_reads(name, sector);
    const io::DiskOpId op = read(DiskOwner::reader, bodies_, 3);
    finish_all();
    ASSERT_FALSE(check_.failed());
    EXPECT_EQ(std::exchange(told_, {}), std::vector{op});
  }
}

// Could an owner hear of errors that say nothing of its places?
TEST_F(Device, ThatReadsNothingHasFailed) {
  fail_each(io::DiskVerb::read);
  read(DiskOwner::reader, bodies_, 0);
  finish_all();
  EXPECT_TRUE(check_.failed());
  EXPECT_TRUE(told_.empty());
}

// The same of a process that has no descriptor left.
TEST_F(Device, ThatOpensNothingHasFailed) {
  fail_each(io::DiskVerb::open);
  open(io::FileId(3), "bodies");
  finish_all();
  EXPECT_TRUE(check_.failed());
  EXPECT_TRUE(told_.empty());
}

// An outage may begin behind a control read: could that vouch for its errors?
TEST_F(Device, IsCheckedAnewForALaterError) {
  disk_.fail_reads("bodies", 3);
  const io::DiskOpId first = read(DiskOwner::reader, bodies_, 3);
  while (disk_.request(0).verb != io::DiskVerb::close) finish(0);
  fail_each(io::DiskVerb::read);
  read(DiskOwner::reader, bodies_, 0);
  finish(1);
  finish_all();
  EXPECT_TRUE(check_.failed());
  EXPECT_EQ(told_, std::vector{first});
}

// Could a control read meet a request of the table that it reads, or keep one for ever, or keep the journal waiting?
TEST_F(Device, IsCheckedWhileTheTablesRest) {
  disk_.fail_reads("bodies", 3);
  const io::DiskOpId failing = read(DiskOwner::reader, bodies_, 3);
  const io::DiskOpId before = read(DiskOwner::hard_state, table_, 0);
  finish(0);
  const io::DiskOpId behind = read(DiskOwner::hard_state, table_, 1);
  const io::DiskOpId other = read(DiskOwner::journal, bodies_, 0);
  ASSERT_EQ(disk_.pending(), 2u);
  finish_all();
  EXPECT_EQ(told_, (std::vector{before, other, failing, behind}));
}

}  // namespace
}  // namespace reel::node
