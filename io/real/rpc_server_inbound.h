// What the server keeps for a connection, and how its capabilities reach that. Internal to rpc_server*.cc.
#pragma once

#include <utility>

#include "io/real/rpc_server.h"

namespace reel::real {

// Calls of a peer that were taken and not yet returned. To return each at once would cost both nodes a write and
// a wake-up per message, more than the message itself.
class Receipts {
 public:
  explicit Receipts(kj::Timer& timer) : timer_(timer) {}

  kj::Promise<void> owe(std::uint64_t words) {
    auto receipt = kj::newPromiseAndFulfiller<void>();
    owed_.push_back(kj::mv(receipt.fulfiller));
    words_ += words;
    if (owed_.size() >= kCallsMax || words_ >= kWordsMax) {
      give();
    } else if (!std::exchange(armed_, true)) {
      alarm_ = timer_.afterDelay(kDelayMax)
                   .then([this] {
                     armed_ = false;
                     give();
                   })
                   .eagerlyEvaluate(nullptr);
    }
    return kj::mv(receipt.promise);
  }

 private:
  // As peers.capnp promises.
  static constexpr std::size_t kCallsMax = 64;
  static constexpr std::uint64_t kWordsMax = (512u << 10) / sizeof(capnp::word);
  static constexpr kj::Duration kDelayMax = 50 * kj::MILLISECONDS;

  void give() {
    words_ = 0;
    for (auto& receipt : std::exchange(owed_, {})) receipt->fulfill();
  }

  kj::Timer& timer_;
  std::vector<kj::Own<kj::PromiseFulfiller<void>>> owed_;
  std::uint64_t words_ = 0;
  bool armed_ = false;
  kj::Promise<void> alarm_ = nullptr;
};

// One connection, from its acceptance to its end.
struct RpcServer::Inbound {
  Inbound(Transport& transport, kj::Own<kj::AsyncIoStream> stream, capnp::Capability::Client door)
      : receipts(transport.timer()), connection(transport, kj::mv(stream), kj::mv(door)) {}

  std::uint64_t id = 0;
  std::uint64_t filled_bytes = 0;   // of answers in this turn, which may not be sent yet
  std::uint64_t unread_before = 0;  // when it began
  std::uint64_t filled_in = 0;      // Transport::turns()
  bool tried = false;               // a login was refused: there is no second one
  bool known = false;
  bool client = false;  // known, and not as a peer
  bool closing = false;
  std::shared_ptr<char> objects = std::make_shared<char>();  // each that it holds has a copy
  Receipts receipts;                                         // of a peer's messages
  RpcConnection connection;
  kj::Promise<void> deadline = nullptr;  // until somebody logs in
  kj::Promise<void> ending = nullptr;
};

// What every capability knows: its server, if that still lives, and its connection.
struct RpcServer::Back {
  RpcServer* server = nullptr;

  RpcServer& get() const {
    if (server == nullptr) kj::throwFatalException(KJ_EXCEPTION(DISCONNECTED, "the node is shutting down"));
    return *server;
  }
};

}  // namespace reel::real
