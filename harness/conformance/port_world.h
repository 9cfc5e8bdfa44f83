// What the contracts of io::Clock, io::Network and io::Service are checked against: a little cluster of three nodes and a
// client, in any world, real or simulated.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "io/ports/host.h"
#include "io/wire/codec.h"
#include "node/client_message.h"

namespace reel::harness {

inline constexpr std::size_t kContractNodes = 3;  // participants 0, 1, 2: nodes 1, 2, 3
inline constexpr std::size_t kContractClient = 3;
inline constexpr std::size_t kContractParticipants = 4;
[[nodiscard]] inline io::NodeId id_of(std::size_t participant) {
  return io::NodeId(participant == kContractClient ? 101 : participant + 1);
}

// Keeps all that a participant heard, over all its lives.
struct ContractHost final : io::Host {
  struct Message {
    io::NodeId from;
    std::string text;
  };
  struct Call {
    io::CallId call;
    io::Rights rights{};
    std::uint64_t number = 0;
  };
  struct Reply {
    io::CallId call;
    std::uint64_t number = 0;
  };
  struct Peer {
    io::NodeId peer;
    io::ConnectionId connection;
  };

  // A call is one for the high-water mark of a partition of this number; its answer tells this number back.
  static io::Parcel call_of(std::uint64_t number) {
    return wire::parcel(ClientCall(HighWaterCall{GroupId(number), false}));
  }
  static io::Parcel answer_of(std::uint64_t number) {
    return wire::parcel(ClientReply(HighWaterResult{TxnId(number)}));
  }

  void on_start() override { ++starts; }
  void on_wake() override {
    const Entered entered(*this);
    wakes.push_back(ports->clock.now().monotonic);
    if (at_wake) at_wake();
  }
  void on_received(io::NodeId from, io::Parcel parcel) override {
    const Entered entered(*this);
    messages.push_back({from, std::string(parcel.get<io::Bytes>().text())});
    if (at_message) at_message(messages.back());
  }
  void on_peer_up(io::NodeId peer, io::ConnectionId connection) override {
    const Entered entered(*this);
    ups.push_back({peer, connection});
  }
  void on_peer_down(io::NodeId peer, io::ConnectionId connection) override {
    const Entered entered(*this);
    downs.push_back({peer, connection});
  }
  void on_call(io::CallId call, io::Rights rights, io::Parcel body) override {
    const Entered entered(*this);
    calls.push_back({call, rights, std::get<HighWaterCall>(body.get<ClientCall>()).group.value});
    if (at_call) at_call(calls.back());
  }
  void on_call_cancelled(io::CallId call) override {
    const Entered entered(*this);
    cancelled.push_back(call);
  }
  void on_reply(io::CallId call, io::Parcel reply) override {
    const Entered entered(*this);
    replies.push_back({call, std::get<HighWaterResult>(reply.get<ClientReply>()).high_water.value});
    if (at_reply) at_reply(replies.back());
  }
  void on_call_failed(io::CallId call) override {
    const Entered entered(*this);
    failed.push_back(call);
  }

  io::Ports* ports = nullptr;  // of the life that is under way
  std::function<void()> at_wake;
  std::function<void(const Message&)> at_message;
  std::function<void(const Call&)> at_call;
  std::function<void(const Reply&)> at_reply;
  std::vector<io::Instant> wakes;
  std::vector<Message> messages;
  std::vector<Peer> ups;
  std::vector<Peer> downs;
  std::vector<Call> calls;
  std::vector<io::CallId> cancelled;
  std::vector<Reply> replies;
  std::vector<io::CallId> failed;
  std::uint64_t starts = 0;
  std::uint64_t entered_twice = 0;

 private:
  class Entered {
   public:
    explicit Entered(ContractHost& host) : host_(host) { host_.entered_twice += host_.depth_++ == 0 ? 0 : 1; }
    ~Entered() { --host_.depth_; }
    Entered(const Entered&) = delete;
    Entered& operator=(const Entered&) = delete;

   private:
    ContractHost& host_;
  };
  int depth_ = 0;
};

// All participants are up at birth.
class PortWorld {
 public:
  virtual ~PortWorld() = default;
  virtual ContractHost& host(std::size_t participant) = 0;
  // Lets the world go on until `done`; false if that took longer than `limit` of its time.
  [[nodiscard]] virtual bool run_until(const std::function<bool()>& done, io::Duration limit) = 0;
  // The process of this participant ends in order, and comes back, as a new life.
  virtual void stop(std::size_t participant) = 0;
  virtual void start(std::size_t participant) = 0;
  // The connections that others have made to this node break, and both ends hear of it.
  virtual void reset(std::size_t node) = 0;
};

// One rule. It leaves its complaints with GoogleTest.
struct PortContractCase {
  const char* name;
  void (*check)(PortWorld& world);
};
[[nodiscard]] const std::vector<PortContractCase>& port_contract();

}  // namespace reel::harness
