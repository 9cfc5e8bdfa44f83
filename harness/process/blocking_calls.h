// Calls to a cluster, for a program that waits for their answers. How it waits is all that differs between a command
// (real/insistent_call.h) and a simulated run (simulation/workloads/backup_client.h).
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "io/ports/host.h"
#include "node/client/question.h"

namespace reel::harness {

class BlockingCalls : public io::Host {
 public:
  struct Reply {
    io::CallId call;
    std::optional<ClientReply> body;  // nothing: the call failed
  };

  BlockingCalls(io::Ports& ports, std::vector<NodeId> nodes) : ports_(ports), nodes_(std::move(nodes)) {}

  const std::vector<NodeId>& nodes() const { return nodes_; }
  io::Now now() const { return ports_.clock.now(); }

  // What is put here is sent by the next wait().
  client::Calls& out() { return out_; }
  // What has come, as soon as there is anything, or at `until`. Refuses (CommandError) when the program is interrupted, beginning
  // with `who`, which names what is waited for. So do sleep() and insist().
  [[nodiscard]] std::vector<Reply> wait(io::Instant until, const std::string& who);
  // Nothing comes any more of the calls so far.
  void cancel_all();
  // Requires that no call is open.
  void sleep(io::Duration span, const std::string& who);

  // Asks node after node, and the leader that they name, until one gives a result, or an error that asking again does not
  // change; `first` says which of nodes() is asked first, round and round. Only for calls that may be repeated, while no other is
  // open. Refuses (OutOfPatience) after `patience` (0: never).
  [[nodiscard]] ClientReply insist(const ClientCall& call, io::Duration patience, const std::string& who,
                                   std::size_t first = 0);
  // As insist() does then.
  [[noreturn]] static void refuse_silence(const std::string& who, io::Duration patience);
  // Which of nodes() has answered insist() last: whoever asks it first does not wait for a silent one each time.
  std::size_t answering() const { return answering_; }
  // Hands the reply to the question that it may be of.
  void tell(client::Question& question, const Reply& reply) const;

  void on_wake() override { unblock(); }
  void on_reply(io::CallId call, io::Parcel body) override;
  void on_call_failed(io::CallId call) override;

 private:
  virtual bool is_interrupted() const { return false; }
  // Lets the world go on until unblock(). False: the program was interrupted.
  [[nodiscard]] virtual bool block() = 0;
  virtual void unblock() = 0;
  void send();
  void take(Reply reply);

  io::Ports& ports_;
  std::vector<NodeId> nodes_;
  std::size_t answering_ = 0;
  client::Calls out_;
  std::set<io::CallId> open_;
  std::vector<Reply> replies_;
};

}  // namespace reel::harness
