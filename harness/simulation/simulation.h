// One simulated run: a cluster of the production code in a seeded world, clients, faults, oracles.
//
// Storm: faults on, clients at work. Then the ledger picks a core, everything in it heals, everything else stays
// broken for ever, and the core must answer every request and agree within a bound (bounded mode); how many are still to come
// then, the shape says. Then it must be of use (simulation_canaries.cc). At the end the oracles look back at the whole run, and the
// clients' histories are judged on their own.
// Some runs then go on until the whole cluster rests (simulation_rest.cc).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "harness/simulation/mischief.h"
#include "harness/simulation/moments.h"
#include "harness/simulation/noticed.h"
#include "harness/simulation/rest_watch.h"
#include "harness/simulation/shape.h"
#include "harness/simulation/simulated_cluster.h"
#include "harness/simulation/situations.h"
#include "harness/simulation/traffic.h"
#include "harness/simulation/workloads/backup_client.h"
#include "harness/simulation/workloads/bank_client.h"
#include "harness/simulation/workloads/bulk_client.h"
#include "harness/simulation/workloads/canary.h"
#include "harness/simulation/workloads/group_admin_client.h"
#include "harness/simulation/workloads/group_client.h"
#include "harness/simulation/workloads/list_client.h"
#include "harness/simulation/workloads/lock_client.h"
#include "harness/simulation/workloads/log_client.h"
#include "harness/simulation/workloads/overload_client.h"
#include "harness/simulation/workloads/programs.h"
#include "harness/simulation/workloads/query_client.h"
#include "harness/simulation/workloads/stream_client.h"
#include "harness/simulation/workloads/view_client.h"
#include "sim/fault.h"
#include "sim/ledger.h"
#include "sim/priorities.h"
#include "sim/world.h"

namespace reel::harness {

struct RpcMachineOptions;
class AlarmWatch;
class CoordinatorWatch;
class LeadershipWatch;
class ServiceWatch;

// Of a run whose clients' history the checker of linearizability gave up on: only the oracles have judged it.
inline constexpr std::string_view kUndecidedMark = "harness.history_undecided";

struct RunReport {
  std::uint64_t seed = 0;
  std::optional<sim::Failure> failure;
  std::uint64_t chain = 0;
  std::uint64_t events = 0;
  std::int64_t simulated_ns = 0;
  std::uint64_t commits = 0;  // acknowledged transactions
  std::uint64_t elections = 0;
  sim::FaultCounters faults;
  std::map<std::string, std::uint64_t> marks;  // how often each coverage mark was reached
  std::map<Cell, std::uint64_t> cells;         // which faults met a replica in which phase and role
  std::vector<std::uint64_t> situations;       // that the cluster was in, as hashes (situations.h)
  std::uint32_t nodes = 0;
};

class Simulation final : private sim::Observer, private sim::FiringListener, private node::StepObserver {
 public:
  // Before faults begin: a first leader, so that storms do not all hit an empty cluster.
  static constexpr io::Duration kQuietStart = io::milliseconds(400);

  // `between`, for tests that break things: what stands between a replica and its ports. It outlives the run.
  using Between = std::function<io::Ports&(NodeId, io::Ports&)>;
  // `listener` hears every draw, of the shape, too; it outlives the run.
  explicit Simulation(const SimulationOptions& options, std::span<const sim::Override> overrides = {},
                      Between between = {}, sim::DecisionListener* listener = nullptr);
  ~Simulation() override;

  // The whole run. Once.
  RunReport run();

  sim::World& world() const { return cluster_->world(); }
  const Shape& shape() const { return shape_; }
  // Those that are created while it runs included.
  std::uint32_t partitions() const { return total_; }
  // The replica's driver, or nullptr while it is down.
  const node::Driver* driver(NodeId id) const { return cluster_->driver(id); }
  // Stops the run before it goes beyond this time (time travel); run() then reports what there is.
  void stop_at(io::Instant time) { stop_at_ = time; }
  // The healed core counts as stuck as soon as no client has had an answer for so long. A guess, for searches: it may only be slow.
  void lose_patience_after(io::Duration span) { patience_ = span; }
  // Called after every entry of the world's queue and after healing, outside of every host: may look at everything, and fork(2).
  // False: the run stops here; run() then reports what there is.
  using BetweenEvents = std::function<bool()>;
  void between_events(BetweenEvents function) { between_events_ = std::move(function); }
  // Between events: when the next thing happens. The harness heals by no entry of the queue.
  [[nodiscard]] io::Instant next_time() const;
  // What is to be held beside the oracles' own view: hears of every step of every replica. Outlives the run.
  void add_step_observer(node::StepObserver* observer) { cluster_->add_step_observer(observer); }
  void remove_step_observer(node::StepObserver* observer) { cluster_->remove_step_observer(observer); }
  // Messages between nodes are in it only if the run has RPC: else the world knows better.
  const Traffic& traffic() const { return traffic_; }
  const sim::FaultPlan& plan() const { return faults_->plan(); }
  const sim::Faults& faults() const { return *faults_; }
  io::Instant storm_end() const;
  // The replicas that heal then; nobody before.
  const std::vector<NodeId>& core() const { return core_; }
  const std::vector<NodeId>& replicas() const { return voters_; }
  const std::vector<NodeId>& clients() const { return clients_; }
  // False: this client never starts (Cuts::without).
  bool takes_part(NodeId client) const;

 private:
  // Places of Choice::harness draws behind those of the shape. Values are part of old traces: append, never renumber.
  enum class Drawn : std::uint32_t {
    entropy = 100,
    clock_offset,
    client_nodes,
    client_seed,
    session,
    restart,
    streams,
    new_disk,
    keeps_an_hour,
    last_limit,
    early_limit,
    restore_calls
  };
  static sim::ChoiceKey key(Drawn place, NodeId node, std::uint64_t counter = 0) {
    return {sim::Choice::harness, static_cast<std::uint32_t>(place), static_cast<std::uint32_t>(node.value),
            counter};
  }

  Oracles& oracles() const { return cluster_->oracles(); }
  void on_event(const sim::EventRecord& record) override;
  void on_firing(sim::FaultKind kind, std::uint32_t machine) override;
  void on_step(const node::Node& node, const io::Now& now, const node::Event& event,
               const node::Effects& effects) override;
  RpcMachineOptions rpc_machine(NodeId id);
  void add_nodes();
  void add_mischief();
  std::optional<std::string> retune(NodeId id);
  std::vector<GroupId> spare_histories() const;
  // As many as the shape wants, or Cuts::requests.
  std::uint64_t capped(std::uint64_t requests) const;

  // simulation_clients.cc
  // A client that has a number of operations to make.
  struct Asker {
    struct Progress {
      std::uint64_t ended = 0;
      std::uint64_t all = 0;
      bool is_done() const { return ended >= all; }
    };
    std::string_view name;
    NodeId client;
    std::function<Progress()> progress;
  };
  // The healed core has to bring `ended`, which lies in the client's memory, to `all`.
  void await(std::string_view name, NodeId client, const std::uint32_t* ended, std::uint32_t all);
  void add_clients();
  void add_appenders();
  void add_readers();
  void add_log_clients();
  void add_lock_clients();
  void add_stream_clients();
  void add_bulk_clients();
  void add_bank_clients();
  void add_list_clients();
  void add_group_clients();
  void add_group_admin();
  void add_view_clients();
  void add_query_clients();
  void add_backup_client();
  // Of the next client.
  SubmittingPlan submitting_plan(GroupId group, std::uint32_t operations, std::uint32_t outstanding);
  CallbackHabits* draw_habits(NodeId client);
  // Until then a client with habits stood still, by its own clock.
  io::Instant woke_at(NodeId client);
  // All nodes, beginning with one that is drawn for this client.
  std::vector<NodeId> nodes_from_anywhere(NodeId client);
  // `conduct`: of one that uses the client library.
  void add_client(NodeId id, std::optional<Conduct> conduct, sim::HostFactory factory,
                  io::Rights more = io::Rights::none);

  void advance(io::Instant until);
  void storm();
  void end_load();
  bool over() const;  // failed, or as far as it was told to go
  bool nobody_needs_the_memory_of(NodeId node) const;
  void judge();
  void judge_replicas();
  void judge_transactions();
  void judge_service();
  void judge_status(const node::Node& node);
  void found_damage(const node::Node& node);
  void lost_its_state(NodeId node);
  void stopped(NodeId node, const node::Stop& stop);
  void reached(std::string_view mark);
  // No fault has to be behind this mark: what the run itself does on purpose reaches it.
  bool is_deliberate(std::string_view mark) const;
  sim::FaultPlan draw_plan();
  void hold_back_for_a_restore(sim::FaultPlan& plan);

  // simulation_liveness.cc
  struct Laggard {
    const char* what;
    NodeId node;             // none: it is a client
    GroupId group;           // none: all of them
    std::string_view who{};  // if `what` does not say so
  };
  // A client or a replica, in one thing that it has to get done.
  struct Party {
    std::string_view name;
    std::uint64_t number = 0;  // tells those of that name apart
    GroupId group{};           // that it follows; none: it asks
    auto operator<=>(const Party&) const = default;
  };
  template <class Predicate>
  bool advance_while(const Predicate& keep_going, io::Duration span);
  void wait(io::Duration span);
  void heal_and_settle();
  std::vector<NodeId> healed() const;
  void settle();
  bool is_left_to_an_operator();
  template <class Visit>
  void for_each_following_client(const Visit& visit) const;
  bool clients_done() const;
  std::uint64_t answered_to_operator() const;
  std::uint64_t requests_ended() const;
  bool settle_within(io::Duration span);
  bool operator_done() const;
  std::optional<Laggard> first_laggard() const;
  const char* lack_of(NodeId node, const node::Group* group) const;
  const node::Node& foremost_in(GroupId group) const;
  bool is_lost_in_core(GroupId group, TxnId next) const;
  bool core_lacks_history() const;
  bool history_may_heal(NodeId node, GroupId group) const;
  bool history_may_grow(NodeId node, GroupId group) const;
  std::string who_waits() const;
  std::string unanswered_clients() const;
  std::string reader_positions(GroupId group) const;
  std::string core_state(GroupId only) const;
  bool something_was_destroyed() const;
  bool waits_for_the_silent() const;
  bool is_ruled_out_by_core(GroupId group, EntryId entry) const;
  bool is_whole_in_core(GroupId group, EntryId entry) const;
  void widen_core();
  std::uint32_t kib_per_second_min() const;
  TxnId next_id_at(NodeId node, GroupId group) const;
  void sealed_a_segment(const node::Node& node);
  TxnId progress_at(NodeId node, GroupId group) const;
  std::uint64_t work_done() const;
  std::map<Party, std::uint64_t> unfinished() const;
  bool everybody_moves(io::Duration span);
  void bear_chronic_fault();
  void end_partial_cuts();
  bool is_settled() const;
  bool needs_the_silent() const;

  // simulation_canaries.cc
  void send_canaries();
  std::optional<std::string> unavailable() const;

  // simulation_rest.cc
  void rest();
  bool rests_after_power_loss();
  std::vector<NodeId> healed_and_operator() const;
  // What else has to come about, as RestWatch::unrest says it.
  using Unrest = std::function<std::optional<std::string>()>;
  Unrest dropping_all_history();
  bool drop_in_core(const Unrest& undropped);
  bool settles_again();
  bool come_to_rest(const Unrest& also = {});
  std::optional<std::string> first_unrest();

  SimulationOptions options_;
  Between between_;
  segments::CompressionContext compression_{256u << 10};  // of all nodes
  Traffic traffic_;                                       // outlives the hosts
  std::map<NodeId, CallbackHabits> habits_;               // likewise
  std::unique_ptr<SimulatedCluster> cluster_;
  Shape shape_;
  std::uint64_t journal_bytes_kept_ = 0;  // at most, by all options that a node has had
  std::vector<NodeId> voters_;
  std::uint32_t partitions_ = 1;                 // from the start
  std::uint32_t total_ = 1;                      // with those that the operator creates
  std::unique_ptr<sim::Priorities> priorities_;  // nullptr: no node lives behind the others
  std::unique_ptr<Noticed> noticed_;
  std::unique_ptr<Situations> situations_;
  std::optional<RestWatch> rest_watch_;  // in the third phase
  std::unique_ptr<ServiceWatch> service_watch_;
  std::unique_ptr<LeadershipWatch> leadership_watch_;
  std::unique_ptr<CoordinatorWatch> coordinator_watch_;
  std::unique_ptr<AlarmWatch> alarm_watch_;
  std::optional<model::Violation> bad_service_;  // the first that these four have found
  sim::Ledger ledger_;
  std::unique_ptr<ClusterMischief> mischief_;
  std::unique_ptr<sim::Faults> faults_;
  std::vector<NodeId> clients_;
  std::vector<NodeId> token_holders_;  // of them, those that can bear admin.revoke
  std::vector<Asker> askers_;          // those that take part
  std::vector<NodeId> core_;
  std::vector<NodeId> partly_cut_;  // from it; while there are any, clients are judged, and replicas are not
  std::map<std::pair<NodeId, GroupId>, TxnId> sealed_to_;  // the furthest since healing
  std::set<NodeId> without_disk_;  // whoever runs them makes them a new one before they start again
  std::vector<std::unique_ptr<AppendMemory>> append_memories_;
  std::vector<std::unique_ptr<OverloadMemory>> overload_memories_;  // by client; nullptr: no such client
  std::vector<std::uint64_t> answered_by_second_;                   // of an overload, warm
  // Nothing but its plan breaks anything: no rare branches, no lags.
  bool is_gentle() const { return shape_.rare_seed == 0 && priorities_ == nullptr; }
  bool quiet_ = false;  // nothing breaks in this run
  std::vector<std::unique_ptr<ReaderMemory>> reader_memories_;
  std::vector<std::unique_ptr<LogClientMemory>> log_memories_;
  std::vector<std::unique_ptr<LockClientMemory>> lock_memories_;
  std::vector<std::unique_ptr<StreamMemory>> stream_memories_;
  std::vector<std::unique_ptr<BulkMemory>> bulk_memories_;
  std::vector<std::unique_ptr<SubmittingMemory>> bank_memories_;
  std::vector<std::unique_ptr<ListMemory>> list_memories_;
  std::vector<NodeId> members_;  // of reader groups
  std::vector<std::unique_ptr<MemberMemory>> member_memories_;
  GroupAdminMemory group_admin_memory_;
  std::unique_ptr<OperatorMemory> operator_memory_;
  std::vector<std::unique_ptr<ViewMemory>> view_memories_;
  ViewTruth view_truth_;
  std::map<NodeId, Canary> canaries_;  // by client
  std::vector<std::unique_ptr<QueryMemory>> query_memories_;
  std::unique_ptr<BackupMemory> backup_memory_;
  RareCounts rare_counts_{};
  Rares rare_;                             // told apart by machine
  std::set<std::size_t> working_readers_;  // the reader groups of which a member takes part that is no guest
  bool operator_takes_part_ = false;
  std::optional<io::Instant> stop_at_;
  std::optional<io::Duration> patience_;
  io::Instant settles_until_;  // once there is a core
  BetweenEvents between_events_;
  bool stopped_ = false;                // by between_events_
  bool settled_ = false;                // the core answered everything, and agrees
  std::uint64_t steps_ = 0;             // of all nodes
  std::uint64_t refused_ = 0;           // of the parcels that a codec refused, those that were told
  std::uint64_t pieced_ = 0;            // likewise, of frames that came in pieces
  io::Instant handed_over_{INT64_MIN};  // a node, to spread the load
};

}  // namespace reel::harness
