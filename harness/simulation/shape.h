// The shape of one simulated run, drawn from its seed: cluster, knobs, clients. Half of the dimensions stay at their
// defaults in any one run (swarm testing: features that are off let others go far). A shape is a pure function of
// (seed, options), so a trace needs to name only those.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "harness/simulation/options.h"
#include "node/client/appender.h"
#include "node/client/client.h"
#include "node/node.h"
#include "sim/world.h"

namespace reel::harness {

enum class ClientKind : std::uint8_t {
  counted,  // appends a given number
  greedy,   // by the clock until the storm is over: more than there can be
  modest,   // likewise: little
};

struct ClientShape {
  ClientKind kind = ClientKind::counted;
  std::uint64_t total = 0;
  std::optional<std::uint64_t> after_storm;  // of those, at most so many are begun when it is over
  std::uint32_t burst = 1;
  io::Duration think_mean;
  std::uint32_t bytes_max = 64;
  bool ordered = true;
  std::uint32_t outstanding_max = 256;
  std::uint32_t call_transactions_max = 64;
  std::uint32_t calls_in_flight_max = 4;
};

// What a reader asks for.
struct ReaderShape {
  std::uint32_t header_mask = 0;
  std::uint32_t header_value = 0;
  std::optional<std::uint32_t> lock_key;  // of the lock clients, whose partition it then reads
  std::optional<io::Duration> from_time;  // into the storm
  std::uint32_t bytes_max = 16384;
  bool looks_up = false;
};

// What one node takes of a client, in place of node::GroupOptions'.
struct CallLimits {
  static constexpr std::uint32_t kBytesMost = 64;  // as of the data of list clients, streams and files
  std::uint32_t transaction_bytes_max = 0;
  std::uint32_t call_transactions_max = 0;
};

struct Shape {
  std::uint32_t nodes = 3;
  node::NodeOptions node;
  std::vector<ClientShape> appenders;
  std::vector<ReaderShape> readers;
  std::uint32_t log_clients = 0;             // whose history is judged for linearizability
  std::uint32_t log_operations = 0;          // of each
  std::uint32_t lock_clients = 0;            // that contend for keys
  std::uint32_t lock_operations = 0;         // of each
  std::uint32_t lock_keys = 8;               // shared by all of them
  std::uint32_t stream_clients = 0;          // that append among them, each time in a new session
  std::uint32_t streams = 0;                 // of each
  std::uint32_t bulk_clients = 0;            // that submit files there, and to the partition before
  std::uint32_t bulk_files = 0;              // of each
  std::uint32_t bank_clients = 0;            // tellers of the bank
  std::uint32_t bank_operations = 0;         // of each
  std::uint32_t bank_accounts = 4;           // shared by all of them; at least 2
  std::uint32_t bank_outstanding = 4;        // submits of each at once
  std::uint32_t list_clients = 0;            // whose transactions on lists are judged by their histories
  std::uint32_t list_operations = 0;         // of each
  std::uint32_t list_keys = 4;               // shared by all of them
  std::uint32_t list_outstanding = 4;        // submits of each at once
  std::vector<CallLimits> call_limits;       // by node; none: all have those of `node`
  std::uint32_t group_members = 0;           // of one reader group
  std::uint32_t group_guests = 0;            // among them; one member stays
  std::uint32_t group_visits = 0;            // of each guest
  bool guests_close = false;                 // their clients, to end the last visit
  std::uint32_t latecomers = 0;              // members of a second one, which begins in the storm
  bool latecomers_do_everything = false;     // they are in both groups, and have a view
  std::uint32_t group_partitions = 0;        // that an operator creates for it
  std::uint32_t group_transactions = 0;      // to each of those
  std::uint32_t group_admin_operations = 0;  // of somebody who describes and removes it
  io::Duration group_patience = io::seconds(1);
  bool group_retention = false;        // the operator limits history: others than the group would lose theirs
  bool overtakes_readers = false;      // history goes although feeds and views have not read it
  bool crowds_readers = false;         // bursts of load take the room that they wait in
  std::uint32_t view_clients = 0;      // that keep views of several partitions
  std::uint32_t view_operations = 0;   // of each
  std::uint32_t view_partitions = 1;   // that each of them mounts
  std::uint32_t view_outstanding = 4;  // submissions of each at once
  bool view_durable = false;           // their views survive their crashes
  std::optional<std::uint32_t> apply_attempts_max;  // of views and members, in place of a dead-letter hook
  bool machines = false;                            // each partition has a state machine
  std::uint32_t query_clients = 0;                  // that ask them
  std::uint32_t query_operations = 0;               // of each
  std::uint32_t backup_generations = 0;      // of logs that are restored from the one before; 0: no backups
  std::uint32_t backup_runs = 0;             // before each restore
  bool strikes_restores = false;             // the storm waits for the first one
  bool lock_looks = false;                   // they ask what became of a request before they resolve it
  bool rests = false;                        // it has a third phase
  bool can_rest = false;                     // it has one after a node has lost much content
  bool rpc = false;                          // Wire::rpc
  std::uint32_t stream_damage_permille = 0;  // of segments under net.corrupt, at least
  bool plain_frames = false;  // between replicas, as earlier releases have them (io/real/rpc_frame.h)
  io::Duration storm = io::seconds(10);  // how long faults go on
  client::AppenderOptions appender;      // how calls are made: whom they are for is filled in
  client::ClientOptions client;  // likewise, of whoever submits, reads, or is a member of a reader group
  io::Duration report_delay;     // of members
  std::uint64_t rare_seed = 0;   // arms rare branches (node/rare.h); 0: none
  sim::WorldOptions world;
  std::map<std::string, std::uint64_t> knobs;  // that were drawn, by name, as drawn; times in nanoseconds
};

// Replicas have ids 1, 2, …; clients start here.
inline constexpr std::uint64_t kFirstClient = 101;

[[nodiscard]] Shape draw_shape(const SimulationOptions& options, sim::Decisions& decisions);
// For node.retune: some knobs of one node of this shape get other values in this life, and its next journal files may get another size.
// What has to be the same on all nodes stays. Returns what has changed, for people.
[[nodiscard]] std::string draw_other_settings(const Shape& shape, NodeId node, std::uint32_t life,
                                              sim::Decisions& decisions, node::NodeOptions& options);
// Is it about one dimension's leaving its default? Then 0 says no.
[[nodiscard]] bool is_knob(const sim::ChoiceKey& key);
// Which of the knobs that were drawn this choice is about; empty: none.
[[nodiscard]] std::string knob_of(const sim::ChoiceKey& key, const Shape& shape);

}  // namespace reel::harness
