// Programs of the reader-group workload: members that read the cluster's partitions together, and an operator that creates
// partitions and writes to them meanwhile. In some runs it limits their history, too, to nearly nothing: then what the group has
// read goes, and the operator checks that no more does, and that the rest can be read from where history is said to begin.
//
// A member is done with what it was handed at once, or after a while, or with part of it; fails at transactions, which it
// tries again, skips or stops at; it leaves and joins, is slow to release, and crashes (then a new member comes). What happens
// goes to the oracle (model/reader_group_oracle.h), and what is handed over to the feed's. At the end the group must have come to
// the end of every partition, and each member must wait there for more. Leaving must end within its timeout (`leave-deadline`).
// One without a dead-letter hook stops after just so many attempts as it has joined with (`view-poison`); then it may skip by hand.
//
// A guest is a member that comes a few times, hardly long enough to be given a share, and then stays away. Without guests a group
// never becomes smaller, and the next rebalancing heals whatever the last one has left undone.
//
// *Latecomers* are the members of a second reader group. It begins where history does by then, and holds that back like the first.
// Some have one client for everything: it is a member of both groups, and keeps a view of a partition that they read.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "harness/simulation/oracles.h"
#include "harness/simulation/workloads/callback_habits.h"
#include "harness/simulation/workloads/programs.h"
#include "node/client/client.h"
#include "node/client_message.h"
#include "sim/decisions.h"

namespace reel::harness {

struct MemberMemory {
  struct Part {
    std::uint32_t moves = 0;
    std::uint32_t visits = 0;
    std::vector<client::ShareState> unsettled;  // the shares at whose end it does not wait
  };
  std::uint64_t draws = 0;
  std::array<Part, kReaderGroups.size()> parts;  // by reader group
};

struct MemberPlan {
  const io::ParcelCodec* call_codec = nullptr;
  std::vector<NodeId> nodes;  // the first is asked first
  NodeId self;
  std::size_t readers = 0;           // its reader group
  CallbackHabits* habits = nullptr;  // outlives the client
  io::Duration patience = io::seconds(1);
  std::uint32_t moves_max = 6;   // in all its lives: leaving and joining again, silences
  std::uint32_t visits = 0;      // of a guest, in all its lives; 0: it is none
  io::Duration absence_mean{};   // before each visit; of another member, before each life's first joining
  bool closes = false;           // its client, to end its last visit
  ReaderMemory* view = nullptr;  // of a latecomer that is in the first group, too; outlives the client
  std::optional<std::uint32_t> attempts_max;  // of an application, in place of a dead-letter hook
  client::ClientOptions client{};             // how calls are made; the rest is filled in
  io::Duration report_delay = io::milliseconds(100);
  std::function<io::Instant()> woke_at;  // as in SubmitWatch::ended
  std::uint64_t seed = 0;
};

[[nodiscard]] std::unique_ptr<io::Host> make_group_member(io::Ports& ports, const MemberPlan& plan,
                                                          MemberMemory& memory, Oracles& oracles,
                                                          sim::Decisions& decisions);

// Survives the operator's crashes.
struct OperatorMemory {
  std::uint32_t partitions = 0;  // that are there, as it knows
  std::uint64_t lives = 0;
  std::uint64_t draws = 0;
  // Of the appends to each partition that it created.
  struct Stream {
    SessionId session;
    std::uint64_t submitted = 0;
    std::uint64_t answered = 0;
  };
  std::map<GroupId, Stream> streams;
};

struct OperatorPlan {
  const io::ParcelCodec* call_codec = nullptr;
  std::vector<NodeId> nodes;
  NodeId self;
  std::uint32_t partitions_from = 1;   // there are from the start
  std::uint32_t partitions_total = 1;  // that it creates, one after the other
  std::uint32_t transactions = 50;     // to each that it created
  io::Duration think_mean = io::milliseconds(300);
  bool limits_history = false;
  std::uint64_t seed = 0;
};

[[nodiscard]] std::unique_ptr<io::Host> make_operator(io::Ports& ports, const OperatorPlan& plan,
                                                      OperatorMemory& memory, Oracles& oracles,
                                                      sim::Decisions& decisions);

}  // namespace reel::harness
