// A program on client::Client: views of several partitions that it mounts and unmounts, submissions that contend for few
// keys, poison transactions in every log, questions, flushes and clean ends. Between it and its ports stands a garbler: some
// answers come twice, or as something else, or not at all.
//
// What is demanded of the client, besides what the log's and the locks' oracles know, and submit_watch.h:
//   view-order      a view is applied to in order of id, each transaction once, from where it was mounted; one that retention
//                   overtakes fails once, and is mounted again where history begins
//   view-poison     nothing is applied past a poison transaction that was not skipped; failures are counted, and without a
//                   dead-letter hook a view stops after just so many as it was mounted with
//   submit-outcome  each submission ends once, and as it says: what is told as applied is in the view, and is its own
//   question-deadline   questions, flushes and closing end in time
//   question-room   so many questions are open at most as the client has room for, and flushes; only one that is too many is refused
//   flush           it waits for all that was before it, and is late only after its timeout
//   high-water      a linearizable one is not below what anybody was told before
//   lookup          it finds what is committed, and nothing else
//   resolve         it says of an ended request what its outcome said
//   availability    its canary requests succeed (canary.h): questions with less time than a call to a silent node takes, also of a
//                   partition that it has just mounted; and its view has what it commits within a second
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "harness/simulation/oracles.h"
#include "harness/simulation/workloads/callback_habits.h"
#include "harness/simulation/workloads/canary.h"
#include "harness/simulation/workloads/operation_count.h"
#include "node/client/client.h"
#include "sim/decisions.h"

namespace reel::harness {

// Survives the client's crashes.
struct ViewMemory {
  OperationCount operations;  // submissions
  std::uint64_t lives = 0;
  std::uint64_t draws = 0;           // so that no life repeats another
  std::map<GroupId, TxnId> applied;  // how far its views are: the next id of each
  bool closed = false;               // it follows no longer
};

// What all clients of a run together were told.
struct ViewTruth {
  std::map<GroupId, TxnId> acknowledged;  // one above the highest id
};

struct ViewPlan {
  const io::ParcelCodec* call_codec = nullptr;
  std::vector<NodeId> nodes;
  NodeId self;
  Canary* canary = nullptr;          // outlives the client
  CallbackHabits* habits = nullptr;  // likewise
  std::uint32_t partitions = 1;      // groups 1, 2, …
  std::uint32_t operations = 0;
  std::uint32_t outstanding = 4;
  bool queries = false;                       // the partitions have state machines
  std::optional<std::uint32_t> attempts_max;  // of an application, in place of a dead-letter hook
  bool durable = false;                       // its views survive a crash; else they begin anew
  bool troubled = true;                       // garbled answers, hardly any time, cancellations, poison
  bool is_gentle = false;                     // no rare branch makes it, or a node, waste time
  io::Duration think_mean = io::milliseconds(30);
  client::ClientOptions client{};        // how calls are made; the rest is filled in
  std::function<io::Instant()> woke_at;  // as in SubmitWatch::ended
};

[[nodiscard]] std::unique_ptr<io::Host> make_view_client(io::Ports& ports, const ViewPlan& plan,
                                                         ViewMemory& memory, ViewTruth& truth,
                                                         Oracles& oracles, sim::Decisions& decisions);

}  // namespace reel::harness
