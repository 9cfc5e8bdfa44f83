// The capabilities of peers (peers.capnp): a link, and the batches that come over it.
#include "io/real/rpc_messages.h"
#include "io/real/rpc_server_inbound.h"
#include "io/wire/codec.h"
#include "io/wire/limits.h"

namespace reel::real {
namespace {

std::uint64_t words_of(const io::Parcel& parcel) {
  if (!parcel.is<PeerBatch>()) return parcel.size() / sizeof(capnp::word);
  std::uint64_t words = 0;
  for (const PeerMessage& message : parcel.get<PeerBatch>().messages) words += real::words_of(message);
  return words;
}

}  // namespace

class RpcServer::PeerLink final : public schema::PeerLink::Server {
 public:
  PeerLink(BackPointer back, std::uint64_t inbound, NodeId from, std::uint32_t version)
      : back_(std::move(back)), inbound_(inbound), from_(from), version_(version) {}

 protected:
  kj::Promise<void> deliver(DeliverContext context) override {
    RpcServer& server = back_->get();
    Inbound* inbound = server.find(inbound_);
    if (inbound == nullptr) return KJ_EXCEPTION(DISCONNECTED, "the connection is closed");
    std::expected<std::vector<io::Parcel>, std::string> parcels;
    const auto broken = kj::runCatchingExceptions(
        [&] { parcels = unpack(context.getParams().getBatch(), *inbound->connection.stream().memory()); });
    if (broken != nullptr) parcels = std::unexpected("it is not a well-formed message");
    if (!parcels) {
      ++server.transport_.counters().frames_refused;
      server.close(inbound_, parcels.error().c_str());
      return KJ_EXCEPTION(FAILED, "batch refused");
    }
    context.releaseParams();
    std::uint64_t words = 0;
    for (io::Parcel& parcel : *parcels) {
      words += words_of(parcel);
      server.deliver(from_, std::move(parcel));
    }
    context.allowCancellation();  // if the connection ends first, nobody waits for the receipt
    return inbound->receipts.owe(words);
  }

 private:
  std::expected<std::vector<io::Parcel>, std::string> unpack(schema::PeerBatch::Reader from,
                                                             const FrameMemory& memory) const;

  BackPointer back_;
  std::uint64_t inbound_;
  NodeId from_;
  std::uint32_t version_;  // of the protocol
};

std::expected<std::vector<io::Parcel>, std::string> RpcServer::PeerLink::unpack(
    schema::PeerBatch::Reader from, const FrameMemory& memory) const {
  std::vector<io::Parcel> parcels;
  PeerBatch batch;
  const auto messages = from.getMessages();
  if (messages.size() > kPeerBatchMessagesMax) return std::unexpected("it has too many messages");
  batch.messages.reserve(messages.size());
  std::uint64_t sum = 0;
  bool all_known = true;
  for (const auto message : messages) {
    if (message.isOpaque()) {
      const auto content = message.getOpaque();
      if (content.size() > kEntryBytesMax) return std::unexpected("an opaque message is larger than allowed");
      if (!batch.messages.empty()) parcels.push_back(wire::parcel(std::exchange(batch, {})));
      Bytes bytes = memory.share(content);
      sum = io::digest64(bytes.span(), sum);
      parcels.push_back(io::parcel_of(std::move(bytes)));
      continue;
    }
    auto value = read(message, memory);
    if (!value) return std::unexpected(value.error());
    sum = wire::checksum_of(*value, sum);
    all_known = all_known && wire::knows(version_, *value);
    batch.messages.push_back(std::move(*value));
  }
  if (sum != from.getChecksum()) return std::unexpected("the batch differs from its checksum");
  if (!all_known) return std::unexpected("it says what the agreed version of the protocol does not have");
  if (!batch.messages.empty()) parcels.push_back(wire::parcel(std::move(batch)));
  return parcels;
}

class RpcServer::Peers final : public schema::Peers::Server {
 public:
  Peers(BackPointer back, std::uint64_t inbound, std::uint32_t version)
      : back_(std::move(back)), inbound_(inbound), version_(version) {}

 protected:
  kj::Promise<void> link(LinkContext context) override {
    RpcServer& server = back_->get();
    const auto params = context.getParams();
    const NodeId from(params.getNode());
    auto results = context.getResults();
    server.describe(results.initSelf(), version_);
    if (io::ClusterId(params.getCluster()) != server.options_.cluster) {
      write(results.initError(), error_of(ErrorCode::unauthorized, "this node belongs to another cluster"));
    } else if (from == server.options_.self || from == NodeId(0)) {
      write(results.initError(), error_of(ErrorCode::unauthorized, "two nodes have the same id"));
    } else {
      server.linked(inbound_, from);
      results.setLink(kj::heap<PeerLink>(back_, inbound_, from, version_));
    }
    return kj::READY_NOW;
  }

 private:
  BackPointer back_;
  std::uint64_t inbound_;
  std::uint32_t version_;
};

schema::Peers::Client RpcServer::new_peers(std::uint64_t inbound, std::uint32_t version) {
  return kj::heap<Peers>(back_, inbound, version);
}

void RpcServer::linked(std::uint64_t inbound, NodeId peer) {
  const auto [link, fresh] = links_.try_emplace(peer, inbound);
  if (fresh || link->second == inbound) return;
  close(std::exchange(link->second, inbound), nullptr);
}

void RpcServer::deliver(NodeId from, io::Parcel parcel) {
  const bool typed = parcel.is<PeerBatch>();
  transport_.counters().peer_messages_received += typed ? parcel.get<PeerBatch>().messages.size() : 1;
  if (host_ != nullptr) host_->on_received(from, std::move(parcel));
}

}  // namespace reel::real
