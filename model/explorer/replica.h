// One node of an explored world: the production core (node/raft) with a disk below it, as a value. A move goes in; the
// next replica, the messages that leave and what must be judged beside the others come out. It performs the core's
// outputs as their contract says (raft.h): what a message waits for is durable before it leaves.
//
// A crash and the restart after it are one move: a node that is down takes no part, and so does one that is up and is
// given no move. What is not durable may be lost from any point on, in the journal and in the hard state's table apart,
// and the persisted commit index may be old or new.
//
// A snapshot is the entries that it stands for. Whoever offers one sends it along, as the FetchReply that it would be if bodies
// were all there is to it; so it arrives at any time, late, or unasked, and is installed if it is news.
//
// Cost of a move: a copy of the core and its step, a microsecond or two; steps.h makes each of them once.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "model/explorer/bounds.h"
#include "model/explorer/voters.h"
#include "node/raft/invariants.h"
#include "node/raft/raft.h"

namespace reel::explorer {

// What may happen at one node. In an exploration, and in the trace of a counterexample.
enum class MoveKind : std::uint8_t {
  receive = 1,     // `from`, `message`
  campaign,        // the election timer fires
  heartbeat,       // the heartbeat timer fires
  lose_quorum,     // the quorum timer fires twice, and nobody answers in between: the leader steps down
  forget_leader,   // the contact timer fires
  propose,         // `number`: the how manieth proposal of all
  read,            // `number`: the how manieth read of all
  append_durable,  // the oldest unfinished journal operation is done
  hard_state_durable,
  // `appends` and `saves` of the unfinished operations survive, the bodies of the last `torn` entries of these are not whole;
  // `mark`: the commit index was persisted. `torn` without `appends`: see Replica::may_seem_torn
  crash,
  rot,           // `number`: the index of a durable entry, whose body cannot be read any more
  repair,        // `number`: the index of a damaged entry, whose body was brought back
  compact,       // everything committed and durable goes into a snapshot
  wipe,          // the disk is lost, and the node boots on one that was made anew
  transfer,      // `number`: who is to lead
  reset,         // `number`: to whom a leader's connection is new
  stall,         // a leader is told that its disk hangs
  enter_joint,   // `number`: the bits of the voters that are proposed beside those there are
  set_voters,    // likewise, in their place
  check_quorum,  // the quorum timer fires once; no search makes this move, but liveness.h does
};
inline constexpr std::uint8_t kMoveKindMax = static_cast<std::uint8_t>(MoveKind::check_quorum);
inline constexpr std::uint32_t kTornMax = 2;

struct Move {
  MoveKind kind{};
  NodeId from;
  const PeerMessage* message = nullptr;  // of receive
  std::uint8_t number = 0;
  std::uint8_t appends = 0;
  std::uint8_t saves = 0;
  bool mark = false;
  std::uint8_t torn = 0;
};

// Entries as numbers: term · 16 + the proposal's number, 0 for a leader's first entry. Two different entries of one index
// have different codes, but for configurations of one term, which take two leaders in it.
using Code = std::uint8_t;
inline constexpr Code kConfigurationNumber = kProposalsMax + 1;
using CodeLog = std::array<Code, kLogMax>;  // [0] is index 1; 0 behind the end
[[nodiscard]] Code code_of(const EntryIdentity& entry);

class Replica {
 public:
  Replica(const Bounds& bounds, NodeId self);

  struct Sent {
    NodeId to;
    PeerMessage message;
  };
  struct Outcome {
    std::vector<Sent> sent;
    bool became_leader = false;
    bool committed = false;  // the commit index rose
    bool truncated = false;  // entries left the log, or the disk
    std::vector<raft::ReadReady> ready;
    std::string violation;  // what this node alone did wrong; empty: nothing
  };
  // May this move be made now, within the bounds that concern one node? Of receive: always.
  [[nodiscard]] bool allows(const Move& move, const Bounds& bounds) const;
  [[nodiscard]] Outcome step(const Move& move, const Bounds& bounds);

  const raft::Core& core() const { return *core_; }
  NodeId id() const { return self_; }
  bool leads() const { return core_->role() == Role::leader; }
  bool has_forgotten() const { return core_->hard_state().forgot; }
  const HardState& saved() const { return disk_hard_; }
  const std::vector<EntryIdentity>& disk() const { return disk_log_; }
  // Entries of disk() whose bodies are not whole, in order.
  const std::vector<raft::Fault>& disk_faults() const { return disk_faults_; }
  // Those that a snapshot stands for; the core's log follows them.
  std::span<const EntryIdentity> covered() const { return std::span(disk_log_).first(disk_base_.value); }
  // By the last configuration entry of those and the log.
  Voters voters() const { return voters_after(core_->log(), voters_after(covered(), first_voters_)); }
  // Of the disk's log so much stays, whatever becomes of the unfinished operations.
  std::size_t disk_kept() const;
  // What it has acknowledged for good. Of a node without memory that is what it had before: it is in no quorum until it has it
  // again.
  std::vector<EntryIdentity> acknowledged() const;
  std::size_t unfinished_appends() const { return appends_.size(); }
  std::size_t unfinished_saves() const { return saves_.size(); }
  // Its entry is on the disk for good, and whole.
  bool may_rot(Index index) const;
  // Its last entry has rotted, and nothing behind it says that it was ever whole: a restart may take it for torn. Of two such copies,
  // or the only one, nothing is promised (recovery.md §4.6).
  bool may_seem_torn(const Bounds& bounds) const;
  // Of this life: neither answered nor refused.
  std::uint32_t open_reads() const { return open_reads_; }
  // A crash may find the commit index persisted higher than a former one did.
  bool may_mark() const { return std::min(core_->commit(), core_->durable_index()) > disk_commit_; }

  // The whole state in words: equal for replicas that behave alike (normal_form.h).
  void put_words(std::span<const NodeId> names, const raft::Ignored& ignored,
                 std::vector<std::uint64_t>& words) const;

 private:
  void boot(const Bounds& bounds, Outcome& outcome, bool seems_torn = false);
  void crash(const Move& move, const Bounds& bounds, Outcome& outcome);
  void give(const raft::Input& input, Outcome& outcome);
  void put_on_disk(const raft::AppendToLog& operation);
  void tear(std::size_t entries);
  void damage(Index index, Outcome& outcome);
  void repair(Index index, Outcome& outcome);
  void compact(Outcome& outcome);
  void wipe(const Bounds& bounds, Outcome& outcome);
  void receive(NodeId from, PeerMessage message, const Bounds& bounds, Outcome& outcome);
  void install(const std::vector<Entry>& entries, const Bounds& bounds, Outcome& outcome);
  void cover(Index index);
  void complete_append(Outcome& outcome);
  void complete_save(Outcome& outcome);
  void campaign(const Bounds& bounds, Outcome& outcome);
  void grant_pre_votes(const Bounds& bounds, Outcome& outcome);
  void perform(raft::Output& out, Outcome& outcome);
  void release(Outcome& outcome);
  void hold_once();
  void judge(Outcome& outcome);
  std::optional<std::string> judge_timers() const;
  std::optional<std::string> judge_disk() const;
  std::optional<std::string> judge_answers(const Outcome& outcome) const;
  bool timer(raft::Timer timer) const { return timers_[static_cast<std::size_t>(timer)]; }

  NodeId self_;
  Voters first_voters_;
  std::optional<raft::Core> core_;
  Incarnation incarnation_;
  std::array<bool, raft::kTimers> timers_{};
  HardState disk_hard_;
  std::vector<EntryIdentity> disk_log_;   // from index 1
  std::vector<EntryIdentity> lost_;       // what was on the disk before it, as long as it is forgotten
  Index disk_base_;                       // up to here it is a snapshot
  std::vector<raft::Fault> disk_faults_;  // entries of the disk's log whose bodies are not whole, in order
  Index disk_commit_;
  std::vector<raft::AppendToLog> appends_;  // not yet durable, in order
  std::vector<raft::SaveHardState> saves_;  // likewise, another stream
  std::vector<raft::Outgoing> held_;        // wait for a ticket
  Ticket append_durable_;
  Ticket hard_state_durable_;
  std::uint32_t open_reads_ = 0;
  raft::Remembered before_;
};

// A step in which an assertion of the core is an error and not the end of the program; the replica is of no use then.
[[nodiscard]] std::expected<Replica::Outcome, std::string> step_guarded(Replica& replica, const Move& move,
                                                                        const Bounds& bounds);

// The words of a message: with the nodes at its ends they are all there is to it.
void put_words(const PeerMessage& message, std::vector<std::uint64_t>& words);

}  // namespace reel::explorer
