// What a backup fetches of a node that simulated runs no longer have: one of an earlier release.
#include "harness/backup/new_entries.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "harness/backup/entries.h"
#include "harness/unused_ports.h"
#include "io/wire/codec.h"
#include "node/log/test_entry.h"

namespace reel::harness::new_entries_test {
namespace {

// Of one request.
Bytes entry_of(Sequence sequence, log::SectionKind kind, TxnId next) {
  const log::SectionHeader section{{1, 2}, sequence, 1, 0, kind};
  return Bytes::copy_of(
      log::test_payload(next, sequence.value, section, log::test_records(section.transactions())));
}

struct StillWorld final : io::Clock, io::Remote {
  io::Now now() const override { return {}; }
  void wake_at(io::Instant) override {}
  void call(NodeId, io::CallId id, io::Parcel body) override {
    asked = {id, std::get<FeedCall>(body.get<ClientCall>())};
  }
  void cancel(io::CallId) override {}

  std::pair<io::CallId, FeedCall> asked;
  NoNetwork network;
  NoDisk disk;
  NoService service;
  io::Ports ports{*this, network, disk, service, *this};
};

// It has dropped entry 1, which had no transaction. `log` is what follows.
class CallsToOneNode final : public BlockingCalls {
 public:
  CallsToOneNode(StillWorld& world, std::vector<Bytes> log)
      : BlockingCalls(world.ports, {NodeId(1)}), world_(world), log_(std::move(log)) {}
  void on_start() override {}

 private:
  ClientReply answer(const FeedCall& feed) const {
    if (feed.entry == Index(1)) return error_of(ErrorCode::truncated, "history begins with transaction 0");
    const auto first =
        std::ranges::find_if(log_, [&](const Bytes& entry) { return end_of(header_of(entry)) > feed.from; });
    return FeedResult{.high_water = end_of(header_of(log_.back())),
                      .entries = {first, log_.end()},
                      .next_entry = Index(2 + log_.size())};
  }
  bool block() override {
    on_reply(world_.asked.first, wire::parcel(answer(world_.asked.second)));
    return true;
  }
  void unblock() override {}

  StillWorld& world_;
  std::vector<Bytes> log_;
};

// Told that something is dropped, it could go on with its next transaction, and lack the burns before that.
TEST(NewEntries, SkipNoMoreThanIsDropped) {
  using enum log::SectionKind;
  const std::vector entries{entry_of(Sequence(1), transactions, TxnId(0)),
                            entry_of(Sequence(2), burn, TxnId(1)),
                            entry_of(Sequence(3), transactions, TxnId(1))};
  StillWorld world;
  CallsToOneNode calls(world, entries);
  BackupQuestions cluster(calls);
  NewEntries fetched(cluster, GroupId(1), {entries[0], TxnId(0), true, TxnId(2), Index(4)});
  EXPECT_EQ(fetched.next(), entries[1]);
  EXPECT_EQ(fetched.next(), entries[2]);
  EXPECT_EQ(fetched.next(), std::nullopt);
}

}  // namespace
}  // namespace reel::harness::new_entries_test
