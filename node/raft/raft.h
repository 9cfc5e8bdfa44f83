// The consensus core: Raft as a regular value. It has no clock, no disk, no network and no randomness; its
// host owns time and durability. step(input) changes the state and appends what must happen to an Output.
//
// The same code runs in production, in the simulator, and in model/'s exhaustive exploration, so a Core is
// copyable, comparable and hashable, and its log holds identities only: bodies live with the host
// (node/group.h).
//
// The log may begin behind a snapshot (Raft §7), of which the core knows nothing but the last entry that it stands for: the
// base. Whatever lies at or before it is committed, and so equal wherever it is held. Making, moving and installing
// snapshots is the host's: it says Compact and Restored, and hears of SnapshotNeeded.
//
// Durability is data, not a comment: whatever promises something carries the tickets it waits for. The host
// may perform every other output at once.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "node/client_message.h"
#include "node/knob.h"
#include "node/message.h"
#include "node/raft/identity_log.h"
#include "node/raft/progress.h"
#include "node/raft/quorum.h"
#include "node/rare.h"
#include "node/types.h"

namespace reel::raft {

struct Options {
  NodeId self;
  GroupId group;
  Incarnation incarnation;
  REEL_KNOBS(Options, "raft");
  // Pipelined appends to one follower: not more than this many messages and payload bytes without an answer.
  REEL_KNOB(std::uint32_t, inflight_messages_max, 64, 1, 16)
  REEL_KNOB(std::uint32_t, inflight_bytes_max, 16u << 20, 256, 1u << 16)
  // One AppendRequest: at most this many entries and payload bytes (but always one entry).
  REEL_KNOB(std::uint32_t, append_entries_max, 64, 1, 8)
  REEL_KNOB(std::uint32_t, append_bytes_max, 1u << 20, 256, 1u << 16)
  Rares rare{};  // none in production
  bool operator==(const Options&) const = default;
};

// The host keeps one deadline per timer; setting it again replaces it. Delays are the host's:
// election: [T, 2T) drawn from keyed_hash(seed, group, term, times set); heartbeat: T/10 or so; contact and
// quorum: T; notice: some milliseconds, in which an append most often tells it.
enum class Timer : std::uint8_t {
  election,   // follower, candidate: nobody leads
  contact,    // follower: the leader was heard of less than T ago; until it fires, votes are refused
              // (stickiness)
  heartbeat,  // leader
  quorum,     // leader: CheckQuorum, step down unless a quorum answered since the timer was set
  notice,     // leader: followers that hold what is committed may not know it yet
};
inline constexpr std::size_t kTimers = 5;

// How much of its own log a node can rely on (recovery.md §4.6).
enum class Condition : std::uint8_t {
  normal,
  // Some bodies cannot be read, all identities are known: votes and campaigns (after an intact node had its chance), takes
  // and acknowledges entries below the first such body that is not committed.
  repairing,
  // What it promised before is not known any more (HardState::forgot): neither votes nor campaigns nor counts.
  forgetful,
};

// A configuration and the entry that brought it; index 0: the initial one.
struct ConfigurationAt {
  Index index;
  Configuration configuration;
  bool operator==(const ConfigurationAt&) const = default;
};

// ---- inputs

struct TimedOut {
  Timer timer{};
};
// Once a TermRequest was given to the core, no VoteReply of an earlier life of its sender may be, also after a restart: it could elect
// a second leader where two disks were lost (readmission.cc).
struct Received {
  NodeId from;
  // Entries carry payloads, or none where the host keeps no bodies; configuration entries always do.
  PeerMessage message;
};
// Leader only: append this entry (term and index are filled in by the core). Refused with Proposed{{0, 0}}
// when this node does not lead or hands leadership over, when the payload is above kEntryBytesMax, and for a
// configuration also before the own term's first commit (S1), while another one is uncommitted, or when it is
// no legal step. The host bounds what is uncommitted: the core keeps one identity per entry and nothing else.
struct Propose {
  EntryKind kind{};
  std::uint32_t size = 0;
  Checksum checksum;
  Bytes payload;
};
// The journal operation named by `ticket`, and all before it, are durable. Tickets come back in order.
struct AppendDurable {
  Ticket ticket;
};
struct HardStateDurable {
  Ticket ticket;
};
// A linearizable read (thesis §6.4): answered by ReadReady with the index to wait for, or by ReadRefused.
struct Read {
  std::uint64_t context = 0;
};
// Whatever was in flight to this peer is lost: go back to probing.
struct PeerReset {
  NodeId peer;
};
// Hand leadership to `target` (thesis §3.10). Proposals are refused meanwhile; given up at the second firing
// of the quorum timer, that is after [T, 2T). Ignored unless this node leads and `target` is another voter.
struct Transfer {
  NodeId target;
};
// The body of this entry cannot be read any more. A leader that has not committed it makes room: only a new leadership may
// find out whether it was acknowledged, before it writes (recovery.md §4.6, trap 1).
struct Damaged {
  Index index;
};
// The body of this entry is whole again, and durable.
struct Repaired {
  EntryId entry;
};
// Everything up to `index` is in a durable snapshot: the log forgets it. Requires index <= min(commit(), durable_index());
// ignored if the log begins behind it already.
struct Compact {
  Index index;
};
// The host holds durably the state after `last`, which came from another node, and its journal says so too: the log as the
// rule below leaves it, which is durable up to `last` at least. `configuration` is the one in force after `last`.
//
// A log that holds `last` forgets what that stands for and keeps the rest (S42). Any other goes as a whole: what it had
// behind its commit index was never committed, or is covered. Journal operations that were asked for before may still be
// reported as durable. There is no Committed for it: the host knows.
// Ignored if the log begins at `last` or behind it already.
struct Restored {
  EntryId last;
  ConfigurationAt configuration;
};
// The disk no longer accepts writes, or hangs: a leader steps down, and asks another voter to campaign at once (S17); nobody
// campaigns until something becomes durable again. Say it only while something is on its way to the disk, or say
// DiskRecovered when it is back. For how long a disk may make nothing durable, the host knows (node/disk_patience.h).
struct DiskFailed {};
struct DiskRecovered {};
// A leader steps down, and asks the voter that has most to campaign at once; a candidate gives up.
struct Resign {};
// Leader only: its commit index stays where it is, until this is taken back or it leads no more. All else goes on, and what is held
// back follows at once: a commit may always be late. How late, the host bounds. Ignored before the own term's first commit.
struct PauseCommits {
  bool on = false;
};

using Input =
    std::variant<TimedOut, Received, Propose, AppendDurable, HardStateDurable, Read, PeerReset, Transfer,
                 Damaged, Repaired, Compact, Restored, DiskFailed, DiskRecovered, Resign, PauseCommits>;

// ---- outputs

struct SetTimer {
  Timer timer{};
};
struct StopTimer {
  Timer timer{};
};
// To be sent when append ticket `after_append` and hard-state ticket `after_hard_state` are durable (0: at
// once). For entries the host fills in payloads from its own log. Tickets rise over both kinds of operation.
struct Outgoing {
  NodeId to;
  Ticket after_append;
  Ticket after_hard_state;
  PeerMessage message;
};
// Write these to the journal, in this order, before anything asked for later: first, if set, cut everything
// from `truncate_from` on, then append `entries` (payloads as received or proposed).
struct AppendToLog {
  Ticket ticket;
  std::optional<Index> truncate_from;
  std::vector<Entry> entries;
};
struct SaveHardState {
  Ticket ticket;
  HardState state;
};
struct Committed {
  Index index;  // everything up to here is committed
};
struct RoleChanged {
  Role role{};
  Term term;
  NodeId leader;  // 0: unknown
};
struct ReadReady {
  std::uint64_t context = 0;
  Index index;
};
struct ReadRefused {
  std::uint64_t context = 0;
  NodeId leader;
};
// A proposal became the entry `id`, or was refused because this node does not lead (then id is {0, 0}).
struct Proposed {
  EntryId id;
};
// Entries that this node lacks, or cannot read, are nowhere to be had but in a snapshot: the host should fetch one of the
// state after `last` or later, `from` there or from anybody, and say Restored. Said again until that has happened.
struct SnapshotNeeded {
  NodeId from;
  EntryId last;
};

using Effect = std::variant<SetTimer, StopTimer, Outgoing, AppendToLog, SaveHardState, Committed, RoleChanged,
                            ReadReady, ReadRefused, Proposed, SnapshotNeeded>;
using Output = std::vector<Effect>;

// What a core needs to know from stable storage when its node boots.
struct Recovered {
  HardState hard_state;
  EntryId base;                    // the entry before the log's first; {0, 0}: the log begins at index 1
  ConfigurationAt configuration;   // in force after `base`
  std::vector<EntryIdentity> log;  // behind `base`, all durable
  // A persisted lower bound. The host persists at most min(commit(), durable_index()): a follower may know of
  // a commit before its own disk holds it. What is at `base` or before it is committed anyway.
  Index commit;
  std::vector<Fault> faults;  // entries of the log whose bodies cannot be read, in order
  // Those that the log's configuration entries above `commit` hold, decoded (configuration_codec.h), in
  // order: they are rolled back if the log is.
  std::vector<ConfigurationAt> configurations;
};

// What was not done, and why; for reports, never for decisions.
struct Counters {
  // Messages that no correct peer sends: wrong group, broken order, above a limit.
  std::uint64_t malformed = 0;
  // Messages that contradict what is known: two leaders in a term, another entry where one is committed.
  std::uint64_t impossible = 0;
  // Late answers: of another term, campaign, probe or life.
  std::uint64_t stale = 0;
  // Statistics are no state: cores that differ in nothing else behave the same.
  bool operator==(const Counters&) const { return true; }
};

class Core {
 public:
  // Requires recovered.log to be contiguous behind recovered.base with terms that never fall, and recovered.commit to
  // lie no further than its end.
  Core(const Options& options, Recovered recovered);

  // Starts the timers of a follower, and saves the hard state if the log is ahead of it. First call.
  void start(Output& out);
  void step(const Input& input, Output& out);

  Role role() const { return role_; }
  Term term() const { return hard_.term; }
  NodeId vote() const { return hard_.vote; }
  const HardState& hard_state() const { return hard_; }
  NodeId leader() const { return leader_; }  // 0: unknown
  // The entry before the first: the last one that a snapshot stands for; {0, 0}: none does.
  EntryId base() const { return log_.base(); }
  Index first_index() const { return base().index + 1; }
  Index last_index() const { return log_.last_index(); }
  EntryId last_id() const { return log_.last_id(); }  // base() if the log is empty
  Index commit() const { return commit_; }
  Condition condition() const {
    if (hard_.forgot) return Condition::forgetful;
    return faults_.empty() ? Condition::normal : Condition::repairing;
  }
  // Entries whose bodies cannot be read, in order.
  const std::vector<Fault>& faults() const { return faults_; }
  const Fault* fault_at(Index index) const;
  bool is_damaged_up_to(Index index) const { return !faults_.empty() && faults_.front().index <= index; }
  // Of a leader that cannot begin: the entry that it waits for, when every other voter has said in this term that it cannot bring it
  // either. Nobody can lead then, until somebody comes back with another disk.
  std::optional<Index> lost() const;
  // Who said in this term that it has the entry; 0: nobody yet.
  NodeId holder_of(Index index) const { return who_said(index, Holding::have); }
  // A leader that finds out first what becomes of entries that it cannot read: it has written nothing in its term.
  bool resolving() const { return resolving_; }
  const Configuration& configuration() const { return configurations_.back().configuration; }
  // The newest committed one, and those that follow it in the log. A snapshot of the state after commit() has the first.
  const std::vector<ConfigurationAt>& configurations() const { return configurations_; }
  std::span<const EntryIdentity> log() const { return log_.entries(); }  // log()[0] has first_index()
  std::optional<EntryIdentity> at(Index index) const;                    // nullopt outside the log
  // Requires base().index <= index <= last_index().
  Term term_at(Index index) const { return index == base().index ? base().term : log_.at(index).term; }
  Index durable_index() const { return durable_; }  // own log is durable up to here
  // Leader only; in order of node id; without this node.
  const std::vector<std::pair<NodeId, Progress>>& progress() const { return progress_; }
  const Progress* progress_of(NodeId node) const;  // nullptr: it is none of them
  // Leader only: a quorum has answered since the quorum timer fired last.
  bool quorum_is_active() const;
  // True once an entry of the own term is committed: then the state machine's knowledge is complete (Raft
  // §8).
  bool has_committed_in_term() const { return commit_.value > 0 && term_at(commit_) == term(); }
  bool commits_paused() const { return commits_paused_; }
  // A leader was heard of within the contact timer, or this node is one: votes are refused (stickiness).
  bool in_contact() const { return contact_ || role_ == Role::leader; }
  bool hard_state_durable() const { return hard_durable_ == hard_ticket_; }
  std::uint64_t round() const { return round_; }
  // 0: no transfer is under way.
  NodeId transfer_target() const { return transfer_target_; }
  const Counters& counters() const { return counters_; }
  const Options& options() const { return options_; }

  bool operator==(const Core&) const = default;
  // Of everything that can influence later behaviour, so equal states have equal digests. O(log).
  std::uint64_t digest() const;

 private:
  friend std::optional<std::string> check(const Core& core);  // invariants.h
  friend class NormalForm;                                    // normal_form.h

  // An unfinished journal operation: when it is durable, the log is durable through `last`, provided that it
  // is still the log that the leader of term `accepted` wrote (S30, S31).
  struct PendingAppend {
    Ticket ticket;
    Index last;
    Term accepted;
    bool operator==(const PendingAppend&) const = default;
  };
  struct PendingRead {
    std::uint64_t context = 0;
    Index index;              // 0: not known before the own term's first commit (S46)
    std::uint64_t round = 0;  // confirmed when a quorum answered this round
    bool operator==(const PendingRead&) const = default;
  };
  // What a voter said of one of the damaged entries, in the current term.
  struct Said {
    Index index;
    NodeId node;
    Holding holding{};
    bool operator==(const Said&) const = default;
  };
  // How received entries meet the log.
  struct Fit {
    std::size_t held = 0;     // so many of the first are in the log already
    bool conflict = false;    // the next one contradicts an entry of the log: another term at the same index
    bool impossible = false;  // one has the term and index of ours, and is another entry
  };
  // ---- raft.cc: inputs, terms, hard state
  void on(const TimedOut& input, Output& out);
  void on(const Received& input, Output& out);
  void on(const Propose& input, Output& out);
  void on(const AppendDurable& input, Output& out);
  void on(const HardStateDurable& input, Output& out);
  void on(const Read& input, Output& out);
  void on(const PeerReset& input, Output& out);
  void on(const Transfer& input, Output& out);
  void on(const Damaged& input, Output& out);
  void on(const Repaired& input, Output& out);
  void on(const DiskFailed& input, Output& out);
  void on(const DiskRecovered& input, Output& out);
  void on(const Compact& input, Output& out);
  void on(const Restored& input, Output& out);
  void on(const Resign& input, Output& out);
  void on(const PauseCommits& input, Output& out);
  bool is_plausible(const Received& received) const;
  void become_follower(Term term, NodeId leader, Output& out);
  void set_role(Role role, NodeId leader, bool term_changed, Output& out);
  void set_contact(bool contact, Output& out);
  void save_hard_state(Output& out);
  Ticket promise_ticket() const;
  void send(NodeId to, PeerBody&& body, Output& out, Ticket after_append = {}, Ticket after_hard_state = {});

  // ---- repair.cc: entries whose bodies are damaged
  std::vector<EntryId> questions() const;
  std::vector<Answer> answers_to(const std::vector<EntryId>& questions) const;
  Holding holding_of(EntryId entry) const;
  NodeId who_said(Index index, Holding holding) const;
  bool has_voter(NodeId node) const;
  std::vector<NodeId> other_voters() const;  // of all configurations, in order
  void note_answers(NodeId from, const PeerMessage& message, const VoteReply& reply);
  void ask_again(Output& out);
  bool is_ruled_out(const Fault& fault) const;
  bool withholds_its_log() const;
  // The lowest damaged entry that is not known to be committed, here or by a voter's snapshot; nullptr: none.
  const Fault* first_uncertain() const;
  void prepare_to_make_room(Output& out);
  void resolve(Output& out);
  void begin_term(std::optional<Index> cut, Output& out);

  // ---- readmission.cc: whoever forgot what it promised
  struct Recalled {
    NodeId node;
    Term term;
    bool remembers = false;
    bool operator==(const Recalled&) const = default;
  };
  void receive(NodeId from, const PeerMessage& message, const TermRequest& request, Output& out);
  void receive(NodeId from, const PeerMessage& message, const TermReply& reply, Output& out);
  void ask_for_terms(Output& out);
  std::vector<Recalled>::const_iterator recalled_of(NodeId node) const;
  bool all_recalled() const;
  Term highest_recalled() const;
  void raise_barrier(Output& out);
  void readmit(Output& out);

  // ---- election.cc: campaigns, votes, leadership
  void receive(NodeId from, const PeerMessage& message, const VoteRequest& request, Output& out);
  void receive(NodeId from, const PeerMessage& message, const VoteReply& reply, Output& out);
  void receive(NodeId from, const PeerMessage& message, const TimeoutNow& order, Output& out);
  // Bodies are the host's: it answers, and tells by Repaired what came of it.
  void receive(NodeId from, const PeerMessage&, const FetchRequest& request, Output& out);
  void receive(NodeId, const PeerMessage&, const FetchReply&, Output&) {}
  void on_election_timeout(Output& out);
  void on_quorum_timeout(Output& out);
  bool may_campaign() const;
  void campaign(bool pre, bool transfer, Output& out);
  void ask_for_votes(bool pre, bool transfer, Output& out);
  void count_campaign(Output& out);
  bool is_up_to_date(EntryId candidate) const;
  bool may_vote(NodeId candidate, const VoteRequest& request) const;
  bool would_vote(NodeId candidate, Term asked, const VoteRequest& request) const;
  void become_leader(Output& out);
  void name_successor(Output& out);
  bool is_alone() const;
  void finish_transfer(Output& out);

  // ---- log.cc: the own log, durability, commit, configuration
  EntryId id_at(Index index) const;
  bool holds(EntryId id) const;
  EntryId last_with(Index index_max, Term term_max) const;
  Fit fit(const std::vector<Entry>& entries) const;
  bool may_truncate(Index from) const;
  void truncate(Index from);
  void forget_to(Index index);
  void replace_log(const Restored& input, Output& out);
  void append(std::optional<Index> truncate_from, std::span<const Entry> entries, Output& out);
  Index proven_by(const PendingAppend& pending) const;
  Ticket append_ticket(Index index) const;
  Index countable(Index index) const;
  bool may_commit_by_count(Index index) const;
  void commit_by_quorum(Output& out);
  Index checked_commit(Index leader_commit, Index checked) const;
  void set_commit(Index index, Output& out);
  bool may_propose_configuration(const Configuration& next) const;
  void configuration_changed();
  void forget_old_configurations();

  // ---- replication.cc: leader to follower and back, reads
  void receive(NodeId from, const PeerMessage& message, const AppendRequest& request, Output& out);
  void receive(NodeId from, const PeerMessage& message, const AppendReply& reply, Output& out);
  void receive(NodeId from, const PeerMessage& message, const SnapshotOffer& offer, Output& out);
  bool heed_leader(NodeId from, Term of, Output& out);
  void follow(NodeId leader, const AppendRequest& request, Output& out);
  void reject(NodeId leader, const AppendRequest& request, Output& out);
  void answer(NodeId leader, AppendReply reply, Output& out, Ticket after_append = {},
              Ticket after_hard_state = {});
  const Progress* voice_of(NodeId node) const;
  Progress* mutable_progress_of(NodeId node);
  Progress fresh_progress() const;
  void notice_life(Progress& peer, Incarnation incarnation);
  void probe(Progress& peer, Index from) const;
  void offer_snapshot(NodeId to, Output& out);
  void on_accepted(NodeId from, Progress& peer, const AppendReply& reply, Output& out);
  void on_rejected(NodeId from, Progress& peer, const AppendReply& reply, Output& out);
  void replicate(Output& out);
  void replicate_to(NodeId node, Progress& peer, Output& out);
  Index match_of(NodeId node) const;
  std::uint32_t take_entries(Index from, std::vector<Entry>& entries) const;
  void heartbeat(Output& out);
  void start_round(Output& out);
  Index heartbeat_position(Progress& peer);
  void send_append(NodeId to, Progress& peer, Index previous, std::vector<Entry> entries, Output& out);
  void arm_notice(Output& out);
  bool lacks_commit(const Progress& peer) const;
  void tell_commit(Output& out);
  std::uint64_t confirmed_round() const;
  void release_reads(Output& out);
  void refuse_reads(Output& out);

  Options options_;
  Role role_ = Role::follower;
  NodeId leader_;
  bool contact_ = false;
  bool disk_failed_ = false;
  bool campaign_deferred_ = false;  // repairing: an intact node may win first; or for no reason (rare)

  HardState hard_;    // in memory; durable up to hard_durable_
  HardState saving_;  // the newest that was handed out to be saved
  Ticket hard_ticket_;
  Ticket hard_durable_;
  Ticket last_ticket_;

  IdentityLog log_;
  std::vector<Fault> faults_;  // in order of index
  Index commit_;
  Index durable_;
  Term accepted_term_;                           // of the leader that wrote to the log last
  std::vector<PendingAppend> pending_;           // in order of ticket
  std::vector<ConfigurationAt> configurations_;  // the newest committed one and what follows it; never empty

  std::vector<std::pair<NodeId, bool>> votes_;  // candidates: answers of this campaign, in order of node id
  std::vector<Said> said_;  // candidates, and leaders while they resolve: in order of index, then node
  std::vector<Recalled> recalled_;  // forgetful: the others' terms, in order of node
  // Forgetful, and until its readmission is durable: no promise of its own is of a term above it.
  std::optional<Term> barrier_;
  bool resolving_ = false;
  bool resolving_checked_ = false;  // the quorum timer fired once since
  std::vector<std::pair<NodeId, Progress>> progress_;
  std::uint64_t round_ = 0;         // of this life; never reused (S47)
  std::vector<PendingRead> reads_;  // in order of round
  bool notice_armed_ = false;
  bool commits_paused_ = false;
  NodeId transfer_target_;
  bool transfer_checked_ = false;  // the quorum timer fired once since

  Counters counters_;
};

}  // namespace reel::raft
