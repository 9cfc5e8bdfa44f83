#include "io/real/frame_network.h"

#include <algorithm>
#include <utility>

#include "io/ports/assert.h"

namespace reel::real {

using Side = capnp::rpc::twoparty::Side;
using Line = capnp::TwoPartyVatNetworkBase::Connection;

class FrameNetwork::Outgoing final : public capnp::OutgoingRpcMessage, public kj::Refcounted {
 public:
  Outgoing(FrameNetwork& network, unsigned first_segment_words)
      : network_(network),
        room_words_(first_segment_words == 0 ? capnp::SUGGESTED_FIRST_SEGMENT_WORDS : first_segment_words),
        message_(room_words_) {}

  capnp::AnyPointer::Builder getBody() override { return message_.getRoot<capnp::AnyPointer>(); }
  void send() override { network_.send(*this); }
  std::size_t sizeInWords() override { return message_.sizeInWords(); }
  Segments segments() { return message_.getSegmentsForOutput(); }
  std::size_t memory_bytes() {
    return sizeof *this + std::max<std::size_t>(room_words_, sizeInWords()) * sizeof(capnp::word);
  }

 private:
  FrameNetwork& network_;  // the RPC system sends nothing when it is gone, but may hold the message
  const unsigned room_words_;
  capnp::MallocMessageBuilder message_;
};

FrameNetwork::FrameNetwork(FrameStream& stream, Side side, capnp::ReaderOptions limits)
    : stream_(stream), side_(side), limits_(limits), peer_(4) {
  peer_.initRoot<capnp::rpc::twoparty::VatId>().setSide(side == Side::CLIENT ? Side::SERVER : Side::CLIENT);
  auto end = kj::newPromiseAndFulfiller<void>();
  let_go_ = kj::mv(end.fulfiller);
  disconnected_ = end.promise.fork();
}

FrameNetwork::~FrameNetwork() noexcept(false) = default;

kj::Own<Line> FrameNetwork::lend() {
  ++lent_;
  return kj::Own<Line>(this, kj::NullDisposer::instance).attach(kj::defer([this] {
    if (--lent_ == 0) let_go_->fulfill();
  }));
}

kj::Maybe<kj::Own<Line>> FrameNetwork::connect(capnp::rpc::twoparty::VatId::Reader to) {
  if (to.getSide() == side_) return nullptr;
  return lend();
}

kj::Promise<kj::Own<Line>> FrameNetwork::accept() {
  if (side_ == Side::SERVER && !std::exchange(accepted_, true)) return lend();
  return kj::NEVER_DONE;  // there is one connection
}

kj::Own<capnp::RpcFlowController> FrameNetwork::newStream() {
  return capnp::RpcFlowController::newFixedWindowController(kWindowBytes);
}

capnp::rpc::twoparty::VatId::Reader FrameNetwork::getPeerVatId() {
  return peer_.getRoot<capnp::rpc::twoparty::VatId>();
}

kj::Own<capnp::OutgoingRpcMessage> FrameNetwork::newOutgoingMessage(unsigned first_segment_words) {
  return kj::refcounted<Outgoing>(*this, first_segment_words);
}

// Nobody hears of an error here: the stream ends its reading, too, and there the RPC system learns of it.
void FrameNetwork::send(Outgoing& message) {
  if (waiting_.empty() && stream_.say(message.segments())) return;
  waiting_bytes_ += message.memory_bytes();
  waiting_.push_back(kj::addRef(message));
  if (waiting_.size() > 1) return;
  writing_ = kj::evalLater([this] { return write_waiting(); }).eagerlyEvaluate([this](kj::Exception&&) {
    waiting_.clear();
    waiting_bytes_ = 0;
  });
}

kj::Promise<void> FrameNetwork::write_waiting() {
  return stream_.say_large(waiting_.front()->segments()).then([this]() -> kj::Promise<void> {
    waiting_bytes_ -= waiting_.front()->memory_bytes();
    waiting_.pop_front();
    if (waiting_.empty()) return kj::READY_NOW;
    return write_waiting();
  });
}

kj::Promise<kj::Maybe<kj::Own<capnp::IncomingRpcMessage>>> FrameNetwork::receiveIncomingMessage() {
  return stream_.receive(limits_);
}

kj::Promise<void> FrameNetwork::shutdown() {
  return std::exchange(writing_, kj::READY_NOW).then([this] { return stream_.end(); });
}

}  // namespace reel::real
