// A cluster of one node with a given log, which answers a backup's feeds at once.
#pragma once

#include <algorithm>
#include <vector>

#include "harness/backup/entries.h"
#include "harness/backup/questions.h"
#include "harness/unused_ports.h"
#include "io/wire/codec.h"
#include "node/log/test_entry.h"

namespace reel::harness {

// Of one request.
inline Bytes entry_of(Sequence sequence, log::SectionKind kind, TxnId next) {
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

// It has dropped entry 1, which had no transaction. `log` is what follows; of that it gives nothing before `low_water`.
class CallsToOneNode final : public BlockingCalls {
 public:
  CallsToOneNode(StillWorld& world, std::vector<Bytes> log, TxnId low_water = {})
      : BlockingCalls(world.ports, {NodeId(1)}), world_(world), log_(std::move(log)), low_water_(low_water) {}
  void on_start() override {}

 private:
  ClientReply answer(const FeedCall& feed) const {
    if (feed.entry == Index(1) || feed.from < low_water_)
      return error_of(ErrorCode::truncated, "history begins later", low_water_.value);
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
  TxnId low_water_;
};

}  // namespace reel::harness
