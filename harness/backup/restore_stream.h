// Sends entries to the leader of a partition, several calls at once, in order.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "harness/real/real_client.h"
#include "node/client_message.h"

namespace reel::harness {

class RestoreStream final : public io::Host {
 public:
  // Gives what comes next, and at the end nothing.
  using Source = std::function<std::vector<Bytes>()>;

  // Attaches itself to the client.
  RestoreStream(real::Loop& loop, RealClient& client, GroupId group, Source next);

  // Sends everything to this node, once. False: what became of it has to be looked up; leader() may say whom to ask then. Refuses
  // (CommandError) when loop.stop() is called meanwhile.
  [[nodiscard]] bool run(NodeId to);
  // As the last node that did not lead said; 0: it did not know.
  NodeId leader() const { return leader_; }
  // The last error that a node gave; none if it was silent.
  const std::optional<CallError>& error() const { return error_; }

  void on_start() override {}
  void on_wake() override;
  void on_reply(io::CallId call, io::Parcel body) override;
  void on_call_failed(io::CallId call) override;

 private:
  void send();
  void end(bool well);

  real::Loop& loop_;
  io::Ports& ports_;
  GroupId group_;
  Source next_;
  NodeId to_;
  NodeId leader_;
  std::optional<CallError> error_;
  std::set<io::CallId> calls_;
  std::uint64_t last_call_ = 0;
  bool exhausted_ = false;
  std::optional<bool> ended_;  // well or not
};

}  // namespace reel::harness
