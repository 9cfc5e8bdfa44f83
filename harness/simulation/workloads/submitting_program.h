// What tellers and list clients have in common: a view of one partition that each life reads from the beginning, and submits that are
// made from it, a few at a time. Some have hardly any time, some are cancelled; each is watched (submit_watch.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "harness/simulation/oracles.h"
#include "harness/simulation/workloads/callback_habits.h"
#include "harness/simulation/workloads/canary.h"
#include "harness/simulation/workloads/client_choices.h"
#include "harness/simulation/workloads/client_history.h"
#include "harness/simulation/workloads/operation_count.h"
#include "harness/simulation/workloads/programs.h"
#include "harness/simulation/workloads/submit_watch.h"
#include "node/client/driver.h"

namespace reel::harness {

// Survives the client's crashes.
struct SubmittingMemory {
  OperationCount operations;
  std::uint64_t lives = 0;
  std::uint64_t draws = 0;  // so that no life repeats another
  ClientHistory history;
  TxnId position;  // in the feed
};

struct SubmittingPlan {
  std::vector<NodeId> nodes;  // the first is asked first
  NodeId self;
  GroupId group;
  Canary* canary = nullptr;          // outlives the client
  CallbackHabits* habits = nullptr;  // likewise
  std::uint32_t operations = 0;
  std::uint32_t outstanding = 4;                     // submits at once
  bool impatient = true;                             // some submits have hardly any time, some are cancelled
  std::uint32_t bytes_taken = kTransactionBytesMax;  // of data, by every node
  io::Duration think_mean = io::milliseconds(30);
  std::uint64_t seed = 0;
  std::function<std::uint64_t()> clock;  // one clock for all clients: the world's
  std::function<io::Instant()> woke_at;  // as in SubmitWatch::ended
  client::ReaderOptions reader{};        // how calls are made; the rest is filled in
  client::SubmitterOptions submitter{};  // likewise
};

class SubmittingProgram : public client::Driver {
 public:
  void on_start() final;
  void on_transaction(const log::Transaction& transaction) final;
  void on_submitted(const client::SubmitOutcome& outcome) final;
  void on_progress() final;

 protected:
  // `place`: that of ClientChoices.
  SubmittingProgram(io::Ports& ports, const SubmittingPlan& plan, SubmittingMemory& memory, Oracles& oracles,
                    sim::Decisions& decisions, std::uint32_t place);

  // Draws what this submit is to do, and returns draw_patience().
  virtual io::Duration draw(client::SubmitId id) = 0;
  virtual std::optional<client::Prepared> execute(const client::View& view) = 0;
  virtual void apply(const log::Transaction& transaction) = 0;
  virtual void end(const client::SubmitOutcome& outcome) = 0;
  io::Duration draw_patience();

  SubmittingPlan plan_;
  SubmittingMemory& memory_;
  Oracles& oracles_;
  ClientChoices choices_;

 private:
  io::Instant now() { return ports().clock.now().monotonic; }
  void on_alarm() final;
  void submit();
  std::optional<client::Prepared> attempt(const client::View& view);
  void cancel_one();

  std::map<client::SubmitId, SubmitWatch> open_;
  client::SubmitId last_;
  RepeatMarks repeats_;
};

}  // namespace reel::harness
