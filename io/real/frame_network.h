// FrameNetwork: what Cap'n Proto's RPC system sees of one connection. It does what TwoPartyVatNetwork does, for streams that
// collect what is said: a small message is copied to where the stream writes it from, and costs no promise; so does one that
// has arrived. Only large messages, and those behind them, wait for the socket.
#pragma once

#include <capnp/rpc-twoparty.h>

#include <deque>

#include "io/real/transport.h"

namespace reel::real {

class FrameNetwork final : public capnp::TwoPartyVatNetworkBase,
                           private capnp::TwoPartyVatNetworkBase::Connection {
 public:
  FrameNetwork(FrameStream& stream, capnp::rpc::twoparty::Side side, capnp::ReaderOptions limits);
  ~FrameNetwork() noexcept(false);

  // Ready when the RPC system has let go of the connection.
  [[nodiscard]] kj::Promise<void> on_disconnect() { return disconnected_.addBranch(); }
  // The memory of messages that wait for the socket.
  [[nodiscard]] std::size_t waiting_bytes() const { return waiting_bytes_; }

  kj::Maybe<kj::Own<capnp::TwoPartyVatNetworkBase::Connection>> connect(
      capnp::rpc::twoparty::VatId::Reader to) override;
  kj::Promise<kj::Own<capnp::TwoPartyVatNetworkBase::Connection>> accept() override;

 private:
  class Outgoing;

  kj::Own<capnp::TwoPartyVatNetworkBase::Connection> lend();
  void send(Outgoing& message);
  kj::Promise<void> write_waiting();

  kj::Own<capnp::RpcFlowController> newStream() override;
  capnp::rpc::twoparty::VatId::Reader getPeerVatId() override;
  kj::Own<capnp::OutgoingRpcMessage> newOutgoingMessage(unsigned first_segment_words) override;
  kj::Promise<kj::Maybe<kj::Own<capnp::IncomingRpcMessage>>> receiveIncomingMessage() override;
  kj::Promise<void> shutdown() override;

  FrameStream& stream_;
  const capnp::rpc::twoparty::Side side_;
  const capnp::ReaderOptions limits_;
  capnp::MallocMessageBuilder peer_;
  bool accepted_ = false;
  std::uint32_t lent_ = 0;
  // Not a chain of promises: KJ destroys one by recursion, and there may be more of them than a stack holds.
  std::deque<kj::Own<Outgoing>> waiting_;
  std::size_t waiting_bytes_ = 0;
  kj::Promise<void> writing_ = kj::READY_NOW;  // until none waits
  kj::Own<kj::PromiseFulfiller<void>> let_go_;
  kj::ForkedPromise<void> disconnected_ = nullptr;
};

}  // namespace reel::real
