// The oracles of one simulated run, bound to its cluster: every step of every node goes through them, every answer to a
// client, and every transaction that a reader saw. The first violation stops the run.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "harness/simulation/simulated_machine.h"
#include "model/backup_oracle.h"
#include "model/bank_oracle.h"
#include "model/consensus_oracle.h"
#include "model/feed_oracle.h"
#include "model/lock_oracle.h"
#include "model/log_oracle.h"
#include "model/overload_oracle.h"
#include "model/reader_group_oracle.h"
#include "model/retry_oracle.h"
#include "model/state_machine_oracle.h"
#include "model/time_oracle.h"
#include "node/cluster/cluster_state.h"
#include "node/driver.h"

namespace reel::harness {

// The partition of list clients. Locks there are judged by nobody but the checker of their histories.
inline constexpr GroupId kListGroup{5};
// The reader groups that are judged. A run that has any has the first; whoever speaks of `readers` means an index here.
inline constexpr std::array<const char*, 2> kReaderGroups{"readers", "latecomers"};

struct OracleOptions {
  std::uint32_t partitions = 1;
  std::uint32_t lock_keys_max = 0;  // the state machine's own
  bool bank = false;                // kBankGroup is the bank's
  bool lists = false;               // kListGroup is the list clients'
  bool machines = false;            // each partition has a SimulatedMachine
  bool backups = false;             // somebody makes some
};

class Oracles final : public node::StepObserver {
 public:
  // `marked` hears of every coverage mark that the code under test reaches.
  Oracles(std::vector<NodeId> voters, const OracleOptions& options,
          std::function<void(std::string_view)> marked);

  // ---- from nodes
  void on_step(const node::Node& node, const io::Now& now, const node::Event& event,
               const node::Effects& effects) override;
  void crashed(NodeId node);
  void forgot(NodeId node) { consensus_.forgot(node); }
  // A node is of a release that does not tell its peers the time.
  void excuse_times() { times_.excuse_times(); }
  void demand_leases();
  // Says whether a client that gives up now for this reason is shut out. Without it: none is.
  using ShutOut = std::function<bool(NodeId client, const std::string& why)>;
  void allow_refusals(ShutOut is_shut_out) { is_shut_out_ = std::move(is_shut_out); }
  // Nothing of this session may ever commit: its calls are none.
  void forbid(SessionId session) { forbidden_ = session; }

  // ---- from clients
  void session_opened(GroupId group, SessionId session, bool ordered);
  void submitted(GroupId group, SessionId session, Sequence sequence, const log::TransactionInput& input);
  void acknowledged(GroupId group, SessionId session, const CommittedRun& run);
  void conflicted(GroupId group, const model::LockRequest& request, std::uint32_t lock, TxnId by);
  void stale(GroupId group, const model::LockRequest& request, TxnId floor);
  void burned(GroupId group, SessionId session, Sequence sequence);
  // What a submit of the bank ended in (model/bank_oracle.h).
  void banked(const model::BankRequest& request, model::BankOutcome outcome, TxnId id, std::uint64_t attempt);
  // What all accounts hold in the view on which a teller executes one.
  void bank_viewed(std::optional<TxnId> applied, std::uint64_t held) { take(bank_.viewed(applied, held)); }
  void feed_opened(GroupId group, NodeId reader, TxnId from);
  void fed(GroupId group, NodeId reader, const log::Transaction& transaction);
  // Of readers that do not get everything: with a filter, or from a time on.
  void selection_opened(GroupId group, NodeId reader, TxnId from, const model::Wanted& wanted);
  void selected(GroupId group, NodeId reader, const log::Transaction& transaction);
  void passed(GroupId group, NodeId reader, TxnId next);
  // Of any reader, and of lookups: what it asked for is dropped.
  void truncated(GroupId group, NodeId reader, TxnId next, std::uint64_t time_min, TxnId begins);
  // Of members of a reader group (model/reader_group_oracle.h).
  void group_gained(std::size_t readers, const MemberId& member, GroupId group, Epoch epoch, TxnId next);
  void group_handed(std::size_t readers, const MemberId& member, GroupId group, Epoch epoch, TxnId id);
  void group_skipped(std::size_t readers, const MemberId& member, GroupId group, Epoch epoch, TxnId id);
  void group_done(std::size_t readers, const MemberId& member, GroupId group, Epoch epoch, TxnId next);
  void group_kept(std::size_t readers, const MemberId& member, GroupId group, Epoch epoch, TxnId next);
  const model::ReaderGroupOracle& reader_group(std::size_t readers = 0) const {
    return reader_groups_.at(readers);
  }
  // Of its operator.
  void group_described(std::size_t readers, model::ReaderGroupOracle::Position before,
                       const ReaderPosition& answer);
  void group_gone(std::size_t readers, GroupId group, model::ReaderGroupOracle::Position before);
  // Of partitions' state machines (model/state_machine_oracle.h). One is being saved:
  void saves(GroupId group, const SimulatedMachine& machine);
  // What somebody was told is committed; and the answer to a question that was asked when that was `before`.
  TxnId told(GroupId group) const { return machines_.at(group.value - 1).oracle.told(); }
  void answered(const QueryCall& asked, TxnId before, const QueryResult& result);
  // Requires OracleOptions::backups.
  const model::BackupOracle& backups() const { return backups_.value(); }
  // Of clients that overload the cluster (model/overload_oracle.h).
  void told_to_wait(NodeId client, NodeId node, io::Instant until);
  void free_to_ask(NodeId client) { overload_.free_to_ask(client); }
  void asks(NodeId client, NodeId node, io::Instant at);
  void waited_too_long(NodeId client);
  void bore_load(std::span<const model::ClientLoad> clients, std::span<const std::uint64_t> answered);
  // A coverage mark that a client's logic reached.
  void mark(std::string_view name) { marked_(name); }
  // At the end: everything acknowledged is on every node of the core.
  void finish(std::span<const NodeId> core);
  // Replicas that have applied the same entries would save the same bytes. Digests do not tell: they are chains over what was applied,
  // and come back from a snapshot whatever else it has lost. O(all states).
  void compare_states(std::span<const node::Node* const> nodes);
  // Whether the client was told this with an error `unauthorized`, and its token is revoked; then it leaves a mark.
  [[nodiscard]] bool is_shut_out(NodeId client, const std::string& why);
  // A client's library has given up, for this reason. That is a complaint, unless it is shut out.
  void gave_up(NodeId client, const std::string& oracle, const std::string& why);
  // A client's own complaint (a damaged or skipping feed, a refusal that cannot be).
  void complain(const std::string& oracle, const std::string& text);

  const std::optional<model::Violation>& violation() const { return violation_; }
  const model::ConsensusOracle::Counters& consensus() const { return consensus_.counters(); }
  // Transactions that clients were told are committed.
  std::uint64_t acknowledged_total() const { return acknowledged_; }
  Index committed(GroupId group) const { return consensus_.committed(group); }
  // Of all commands that anybody has applied.
  const cluster::ClusterState& cluster() const { return cluster_; }
  // Whether a node's log still has the entry of the newest transaction that anybody has applied.
  bool logs_the_last_transaction(const node::Group& group) const;

 private:
  void take(std::optional<model::Violation>&& violation) {
    if (violation && !violation_) [[unlikely]]
      violation_ = std::move(violation);
  }
  void on_event(const node::Node& node, const io::Now& now, const node::Event& event);
  void follow_reader_group(std::size_t readers, const cluster::Command& applied);
  void on_low_water(const cluster::RaiseLowWater& raised);
  void on_note(NodeId node, Incarnation life, const node::Note& note);
  void on_applied(NodeId node, const node::NoteApplied& applied);
  void on_base(NodeId node, const node::NoteApplied& applied);
  void on_commands(const node::NoteApplied& applied);
  void keep_for_backups(const node::Node& node, const node::Effects& effects);
  void on_bank(const log::Transaction& transaction);
  void on_machine(const node::Group& group);
  model::LogOracle& log_of(GroupId group) { return logs_[group.value - 1]; }
  model::LockOracle& locks_of(GroupId group) { return locks_[group.value - 1]; }
  model::FeedOracle& feeds_of(GroupId group) { return feeds_[group.value - 1]; }

  model::TimeOracle times_;
  model::ConsensusOracle consensus_;
  model::RetryOracle retries_;
  std::vector<model::LogOracle> logs_;    // by partition
  std::vector<model::LockOracle> locks_;  // likewise
  std::vector<Index> last_transactions_;  // likewise: the entry of each; 0: none
  std::optional<SessionId> forbidden_;
  bool has_bank_;
  bool has_lists_;
  model::BankOracle bank_;
  std::vector<model::FeedOracle> feeds_;  // likewise
  std::array<model::ReaderGroupOracle, kReaderGroups.size()> reader_groups_;
  cluster::ClusterState cluster_;
  Index cluster_applied_;
  model::OverloadOracle overload_;
  std::optional<model::BackupOracle> backups_;
  struct Machine {
    SimulatedMachine truth;  // that takes its transactions straight from the log
    model::StateMachineOracle oracle{truth.digest()};
  };
  std::vector<Machine> machines_;  // by partition; none: they have no machines
  std::function<void(std::string_view)> marked_;
  ShutOut is_shut_out_;
  std::optional<model::Violation> violation_;
  std::string complaint_;  // keeps the name of a complaint alive
  std::uint64_t acknowledged_ = 0;
};

}  // namespace reel::harness
