// Calls of a command-line program, made until they have an answer.
#pragma once

#include <string>

#include "harness/process/blocking_calls.h"
#include "harness/real/real_client.h"
#include "node/client_message.h"

namespace reel::harness {

// Waits by running the loop; loop.stop() interrupts. Attaches itself to the client: attach yours afterwards.
class RealCalls final : public BlockingCalls {
 public:
  RealCalls(real::Loop& loop, RealClient& client);
  void on_start() override {}

 private:
  bool is_interrupted() const override { return loop_.heard_stop_signal(); }
  bool block() override;
  void unblock() override;

  real::Loop& loop_;
  bool unblocked_ = false;
};

// BlockingCalls::insist, for a single call.
[[nodiscard]] ClientReply insist(real::Loop& loop, RealClient& client, const ClientCall& call,
                                 io::Duration patience, const std::string& who);

// The status of a node that serves, and has this partition (0: any) if any of them has; within `patience`, or else of whoever
// answers.
[[nodiscard]] StatusResult insist_on_status(real::Loop& loop, RealClient& client, GroupId partition,
                                            io::Duration patience, const std::string& who);

}  // namespace reel::harness
