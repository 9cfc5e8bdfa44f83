// Group: the host of one consensus core. It owns what the core does not want to know: bodies, timers, the state
// machine, clients. It turns the core's effects into journal records, messages and replies, and holds back each message
// until the tickets that it waits for are durable.
//
// Appends. Calls wait in a bounded queue, or are refused at its door (admission.h); whenever the journal has room, everything
// that waits (up to entry_bytes_max) becomes one entry: group commit, one consensus entry per batch. Ids, times and duplicates
// are decided there, on committed state plus the overlay of what is in flight, and written into the entry. So are lock
// verdicts; one that rests on an entry in flight is told when that entry is applied, and dies with leadership.
//
// Bodies. The newest are kept in a tail cache (never evicted before they are durable and applied); older ones are read
// back from the journal in chunks and verified. Whoever needs a body that is not here asks for it and tries again when
// it has come: the applier, messages to lagging followers, feeds.
//
// Damaged bodies (recovery.md §4.6). A body that cannot be read, or is not what its identity says, is read again, alone, and
// then given to the core as damaged. Whoever has that entry is asked for it: those that said so first, then the leader,
// then one member after the other. What comes is journalled in a new place, and is whole when that is durable. Nothing
// that follows is dropped, and nothing is applied or fed past it meanwhile.
//
// History. What is applied leaves the journal for segments, and the state is saved from time to time; then the log begins behind
// the snapshot before the newest, and the journal's front is given back (compactor.h). At boot the state comes from the newest
// snapshot, and the log is applied from there. Whoever lacks what the leader's log has no more, or can read none of its own
// snapshots, fetches one, and the history up to it (catch_up.h); meanwhile it takes part in consensus as long as its log is
// whole. Readers of old transactions get them from segments, or hear that those are dropped (retention.h); a
// damaged segment is made anew (mender.h). A log that came back from a backup may begin with a base in place of what nobody has
// any more (log_state.h).
//
// Bounds: admission, answers_waiting_max, entries_in_flight_max, cache_bytes + read_cache_bytes, feeds_waiting_max,
// reads_waiting_max, feed_scan_bytes_max.
#pragma once

#include <array>
#include <deque>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "io/ports/time.h"
#include "node/admission.h"
#include "node/archive_pace.h"
#include "node/catch_up.h"
#include "node/cluster/coordinator.h"
#include "node/commit_pause.h"
#include "node/compactor.h"
#include "node/copy_filter.h"
#include "node/disk_patience.h"
#include "node/effects.h"
#include "node/gathering.h"
#include "node/journal/journal.h"
#include "node/journal/tables.h"
#include "node/knob.h"
#include "node/late_appends.h"
#include "node/log/log_state.h"
#include "node/log/selection.h"
#include "node/mender.h"
#include "node/mending_tries.h"
#include "node/partial_partition.h"
#include "node/peer_lives.h"
#include "node/raft/raft.h"
#include "node/rare.h"
#include "node/segments/archive.h"
#include "node/state_reader.h"

namespace reel::node {

struct GroupOptions {
  REEL_KNOBS(GroupOptions, "group");
  // T: [T, 2T) before campaigning
  REEL_KNOB(io::Duration, election_timeout, io::milliseconds(600), io::milliseconds(50), io::seconds(1))
  REEL_KNOB(io::Duration, heartbeat_interval, io::milliseconds(60), io::milliseconds(5),
            io::milliseconds(250))
  // Until followers hear of a commit that no append has told them of.
  REEL_KNOB(io::Duration, commit_notice, io::milliseconds(1), io::microseconds(50), io::milliseconds(50))
  // Of one group-commit batch; a single call may exceed it.
  REEL_KNOB(std::uint32_t, entry_bytes_max, 1u << 20, 256, 1u << 16)
  std::uint32_t transaction_bytes_max = kTransactionBytesMax;  // of one's data; at most that
  std::uint32_t call_bytes_max = kAppendCallBytesMax;          // of one append's block; at most that
  std::uint32_t call_transactions_max = kAppendCallCountMax;   // likewise
  REEL_KNOB(std::uint32_t, entries_in_flight_max, 32, 1, 16)   // proposed, not yet committed
  AdmissionOptions admission;  // of appends and resolves: the queue in front of the log
  // Calls in flight, joined ones too; beyond: they stay in the queue.
  REEL_KNOB(std::uint32_t, answers_waiting_max, 65536, 4, 256)
  REEL_KNOB(std::uint64_t, cache_bytes, 64u << 20, 4096, 1u << 18)
  REEL_KNOB(std::uint64_t, read_cache_bytes, 8u << 20, 4096, 1u << 18)
  REEL_KNOB(std::uint32_t, read_chunk_bytes, 1u << 20, 4096, 1u << 17)
  REEL_KNOB(std::uint32_t, reads_in_flight_max, 4, 1, 8)
  // Lookups that wait for a body among them.
  REEL_KNOB(std::uint32_t, feeds_waiting_max, 65536, 8, 64)
  // Of payload that one answer with a filter looks at; one entry at least.
  REEL_KNOB(std::uint32_t, feed_scan_bytes_max, 4u << 20, 256, 1u << 16)
  // Of one answer without a filter; at most kFeedEntriesMax.
  REEL_KNOB(std::uint32_t, feed_entries_max, kFeedEntriesMax, 1, 16)
  // Of payload that feeds that have waited are given or look at in one step; one feed at least. The others come with the next.
  REEL_KNOB(std::uint32_t, feed_step_bytes_max, 8u << 20, 1u << 12, 1u << 16)
  REEL_KNOB(std::uint32_t, reads_waiting_max, 16384, 4, 64)  // linearizable high-water marks
  REEL_KNOB(io::Duration, feed_wait_max, io::seconds(60), io::milliseconds(10), io::seconds(1))
  // Messages that wait for bodies from disk; beyond: dropped.
  REEL_KNOB(std::uint32_t, sends_waiting_max, 256, 1, 64)
  // Between two slices of background work, each some 0.1 ms.
  REEL_KNOB(io::Duration, compaction_pause, io::microseconds(100), io::microseconds(50), io::milliseconds(5))
  REEL_KNOB(std::uint32_t, compactions_max, 2, 1, 4)  // partitions of a node that do such work at once
  CompactorOptions compactor;
  log::LogOptions log;       // the same on every node
  MachineFactory machine{};  // likewise: a user's own state of each partition; may be empty
  // What users' machines saved is not looked at: for whoever only tries out whether a node would start, and has no machines.
  bool passes_over_machines = false;
  raft::Options raft;  // self, group, incarnation and rare branches are filled in by Node
  Rares rare{};        // none in production
};

class Findings;

// What a group shares with its node for the time of one step.
struct Context {
  io::Now now;  // `wall` is borne out by other nodes' clocks (quorum_clock.h)
  Effects& out;
  journal::Journal& journal;
  journal::HardStateTable& hard_states;
  journal::Manifest& manifest;
  segments::Archive& archive;
  const cluster::ClusterState* cluster;  // as far as this node has applied it; nullptr: it has no partitions
  std::uint32_t& compactions;            // that are under way
  std::optional<GroupId>
      pinned;              // whose entries keep the journal above its budget, or what is full or damaged
  bool lacks_room;         // the journal: they are to go not for damage alone
  bool lacks_space;        // what is left of the journal is not for clients
  DiskPatience& patience;  // with this node's disk
  ArchivePace& pace;       // of what is brought to other nodes
  Findings& findings;      // of damage on this disk
  const journal::Stamp& stamp;
  std::uint64_t seed;
};

class Group {
 public:
  // The cluster's group gets a coordinator. `snapshots`: of states at or behind the log's beginning and within the log, the one
  // to be tried first first; none are needed while the log begins with its first entry.
  Group(GroupId id, const GroupOptions& options, const raft::Recovered& recovered,
        std::vector<segments::Summary> snapshots = {},
        std::optional<cluster::Coordinator> coordinator = std::nullopt);

  // Reads the whole log once: applies what is committed, verifies the rest. Until replayed() nothing else happens.
  void replay(Context& context);
  bool replayed() const { return replayed_; }

  void on_message(NodeId from, const PeerMessage& message, Context& context);
  void on_peer_reset(NodeId peer, Context& context);
  // A later life of this peer was heard of.
  void on_new_life(NodeId peer);
  // Tells a peer what is known of it.
  void remind(NodeId peer, const Reminder& reminder, Context& context);
  void on_append(io::CallId call, const AppendCall& append, Context& context);
  void on_resolve(io::CallId call, const ResolveCall& resolve, Context& context);
  void on_restore(io::CallId call, const RestoreCall& restore, Context& context);
  void on_feed(io::CallId call, const FeedCall& feed, Context& context);
  void on_lookup(io::CallId call, const TransactionCall& wanted, Context& context);
  void on_high_water(io::CallId call, const HighWaterCall& wanted, Context& context);
  void on_query(io::CallId call, const QueryCall& wanted, Context& context);
  // An operator's order. Refused unless this node leads; malformed unless `to` is a voter of this partition.
  void on_transfer(io::CallId call, const TransferCall& wanted, Context& context);
  void on_pause(io::CallId call, const PauseCommitsCall& wanted, Context& context);
  // A call to a partition that is not here: there is none, or this node has not heard of it yet. Whoever leads the cluster's
  // group knows. Requires a coordinator.
  void on_unknown_partition(io::CallId call, GroupId partition, Context& context);
  // Calls about partitions and reader groups. Requires a coordinator.
  void on_cluster_call(io::CallId call, const ClientCall& body, Context& context);
  // What is before these transactions is to be dropped (retention.h). Requires a coordinator.
  void raise_low_water(const std::vector<cluster::LowWater>& marks) { coordinator_->raise_low_water(marks); }
  // The peers that lack entries up to this one, as far as a leader knows.
  std::vector<NodeId> peers_behind(Index entry) const;
  // This partition's mark: as this node has applied it, or as it was told by who has.
  TxnId low_water(const cluster::ClusterState* cluster) const;
  bool was_told_low_water() const { return told_low_water_ > TxnId(); }
  void tell_low_water(NodeId peer, Context& context);
  // Who needs what is to go, for whoever asks (cluster/coordinator.h). Likewise.
  void set_need(GroupId group, std::string who) { coordinator_->set_need(group, std::move(who)); }
  void forget_needs() { coordinator_->forget_needs(); }
  // What is before the mark is to leave the log too, however little that is (retention.h); 0: it may stay. Said again at each look.
  void trim(TxnId mark, Context& context);
  // What is before the mark is to be in segments, however small.
  void pack_before(TxnId mark) {
    packs_early_ = packs_early_ || (!is_loading() && compactor_->written().next_id < mark);
  }
  // Where the next segment begins, whatever has become of those before; nowhere while there is no state.
  segments::Position packed() const { return compactor_ ? compactor_->written() : segments::Position{}; }
  // Nobody waits for the answers any more. In order. False if none was waited for here.
  bool on_cancelled(std::span<const io::CallId> calls);
  // A result that belongs to DiskOwner::reader and to one of this group's reads; false if it is not ours.
  bool on_read(const io::DiskResult& result, Context& context);
  // A result that belongs to DiskOwner::archive and to a file that is made for this group; false if it is not ours.
  bool on_archive(const io::DiskResult& result, Context& context);
  // The archive has served this group, or retention has removed some of its files: whoever waits for it may ask again.
  void on_history(Context& context);
  // Fires due timers, collects durability, proposes, applies, answers. Call at the end of each step, before the
  // journal forms batches; true if anything happened.
  bool pump(Context& context);
  // Reads bodies back from the journal, from `from` to `to`, and holds them against their checksums; what does not hold is brought
  // back from other nodes. Nothing of it is kept in memory.
  struct Verified {
    Index next;               // where to go on
    std::uint64_t bytes = 0;  // that are read for it; 0: too much is being read just now
  };
  // nullopt: there is nothing behind. At most `bytes_max`, but always one body.
  std::optional<Verified> verify_bodies(Index from, Index to, std::uint64_t bytes_max, Context& context);
  // An allocation limit: the queue and the caches take no more than this together from now on, whatever they were given. What is
  // in them stays until it leaves; calls that find no room are refused. 0: as they were given.
  void limit_memory(std::uint64_t bytes);
  // Packs and saves as soon as it can what is applied and not saved yet, however little that is.
  void save_now() { saves_now_ = true; }
  // Hands leadership to another voter, if this node leads (raft::Transfer).
  void transfer(NodeId target, Context& context);
  // Of this partition, if this node leads it: voters that are here, hold all that is committed, and have space for more.
  std::vector<NodeId> able_to_lead() const;
  // Likewise: some voter has not answered for an election timeout.
  bool misses_a_voter(io::Instant now) const;
  // To one of those that are able, and hold the log up to there. False: there is none.
  bool hand_over_by_lot(Index held, Context& context);
  // When this node became its leader the last time.
  io::Instant leads_since() const { return leads_since_; }

  // When pump() must be called again at the latest.
  io::Instant deadline() const;
  // Behind pump(): until then, or until something else is called here, pump() would do nothing; unless this group pins the
  // journal. False in doubt.
  bool rests() const;
  const raft::Core& core() const { return core_; }
  GroupId id() const { return id_; }
  const log::LogState& state() const { return state_; }
  // A leader's: locks of what is not applied yet.
  const log::LockOverlay& locks_in_flight() const { return lock_overlay_; }
  // A user's, with everything that is applied; nullptr: there is none.
  const StateMachine* machine() const { return machine_.get(); }
  const std::optional<cluster::Coordinator>& coordinator() const { return coordinator_; }
  // The entry that no node can bring, as far as this one has found out when it was elected: nobody leads because of it.
  std::optional<Index> lost() const;
  bool compacts() const { return compactor_ && !compactor_->idle(); }
  const std::optional<CatchUp>& catching_up() const { return catch_up_; }
  // It has decided that what was brought takes the place of its log, and waits for the manifest.
  bool installs() const { return installing_.has_value(); }
  // It has decided that its log is to begin behind this entry, and waits for the manifest.
  std::optional<Index> lets_go() const { return front_ ? std::optional(front_->last.index) : std::nullopt; }
  bool mends() const { return mender_.has_value(); }
  GroupStatus status() const;
  // Who may join the queue of appends, and how many stand in it.
  const Admission& admission() const { return admission_; }
  std::size_t queued() const { return queue_.size(); }
  // Messages that wait until what they promise is durable.
  std::size_t held() const { return held_.size(); }
  // What it keeps in memory for others, for whoever looks for leaks: counted anew, in O(1).
  struct Footprint {
    std::size_t calls = 0;            // without an answer; appends and resolves also when they are cancelled
    std::size_t calls_to_leader = 0;  // of them: what only a leader can go on with
    std::size_t asks = 0;             // of other nodes, without an answer
    std::size_t sessions_in_flight = 0;  // of entries that are not applied
    Index first_in_tail;                 // from there on the log's bodies are at hand
    std::uint64_t bodies_read = 0;       // how many others it has ever read back and kept
    bool loading = false;                // it has no state that it could answer from
  };
  Footprint footprint() const;
  // Of those that it still keeps, but for the largest: counted anew, in O(bodies). It grows only with `bodies_read`.
  std::uint64_t bytes_read() const;
  // When the timer fires; kNever if it is not set.
  io::Instant timer(raft::Timer timer) const { return deadlines_[static_cast<std::size_t>(timer)]; }
  // The message of the error that stopped this group, if one did.
  const std::optional<Stop>& failure() const { return failure_; }

 private:
  // An append, or a request to resolve one sequence: then the block is empty.
  struct QueuedCall {
    io::CallId call;
    AppendCall append;
    log::Survey survey;
    bool resolve = false;
    bool burn = false;  // the sequence to resolve, if nothing is known of it
  };
  struct Waiter {
    io::CallId call;
    SessionId session;
    Sequence first;
    std::uint32_t count = 0;
    bool resolve = false;
    std::vector<Refusal> refusals;  // by sequence
  };
  // A call with entries that go on from a backup, and how many of them stand in the log.
  struct Restoring {
    io::CallId call;
    std::vector<Bytes> entries;
    std::size_t proposed = 0;
    Index last;  // of these
  };
  struct WaitingFeed {
    io::CallId call;
    FeedCall feed;
    io::Instant asked_at;
    io::Instant deadline;
  };
  // What a reader gets at once, or has looked through for it; one entry in any case.
  struct Portion {
    std::uint64_t bytes_max = 0;
    std::size_t entries_max = SIZE_MAX;
    // For one more entry behind so many, with which it would have `bytes`.
    bool has_room(std::size_t entries, std::uint64_t bytes) const {
      return entries == 0 || (entries < entries_max && bytes <= bytes_max);
    }
  };
  // Of sealed files: payloads of transaction entries, and the entry up to which there are no others.
  struct History {
    std::vector<Bytes> payloads;
    Index last;
  };
  struct WaitingLookup {
    io::CallId call;
    TxnId id;
    io::Instant asked_at;
  };
  struct WaitingRead {
    io::CallId call;
    GroupId partition;  // whether there is such a one; 0: that is not the question
    // For the user's state machine or the coordinator; neither: asks for the high-water mark.
    std::optional<ClientCall> question;
    Index index;  // to be applied first
  };
  // A body that was brought back, on its way to the disk.
  struct Repair {
    Lsn lsn;
    EntryId entry;
    Bytes payload;
  };
  // What another node wants, and when it is its turn.
  struct Ask {
    NodeId from;
    PeerBody body;
    ArchivePace::Turn turn;
  };
  struct ReadInFlight {
    Index first;
    std::vector<EntryIdentity> identities;
    std::vector<journal::Location> locations;
    bool verifies = false;  // and nobody waits for it
  };
  // Of catching up, since the last time that it did what it was for.
  struct Setbacks {
    std::uint32_t failures = 0;
    bool skipped = false;  // somebody lacked history that the log here may have
    bool any() const { return failures > 0 || skipped; }
  };
  // Where the log is to begin, when the manifest says so.
  struct Front {
    EntryId last;             // before it
    std::uint64_t saved = 0;  // the manifest's number
  };
  template <class Number>
  struct Durability {
    Ticket ticket;
    Number number;
    Index last{};  // of an append: as far as what it writes is in the log still
  };
  // The last entry that a peer has acknowledged to the leader of `term`, and in which of its lives.
  struct Acknowledged {
    Term term;
    Incarnation life;
    EntryId entry;
  };
  // What a peer said last of its disk, and when.
  struct Space {
    bool lacks = false;
    bool forgot = false;  // it does not count yet
    io::Instant heard{};
  };
  // Sequences that a proposal adds to the log: a slice of one call's block, or a burn.
  struct Section {
    const QueuedCall* from = nullptr;
    std::uint32_t skip = 0;
    std::uint32_t count = 0;
    std::size_t offset = 0;
    std::size_t bytes = 0;
    log::SectionKind kind = log::SectionKind::transactions;
    bool opens = false;
    std::uint32_t changes = 0;
  };
  // The next entry while it is put together.
  struct Proposal {
    Index index;
    TxnId next_id;  // of its next transaction
    std::size_t bytes = log::kEntryHeaderBytes;
    std::vector<Section> sections;
  };

  // -- the core and its effects
  void run(const raft::Input& input, Context& context);
  void note_changes(Context& context);
  void handle(raft::SetTimer& effect, Context& context);
  void handle(raft::StopTimer& effect, Context& context);
  void handle(raft::Outgoing& effect, Context& context);
  void handle(raft::AppendToLog& effect, Context& context);
  void handle(raft::SaveHardState& effect, Context& context);
  void handle(raft::Committed& effect, Context& context);
  void handle(raft::RoleChanged& effect, Context& context);
  void handle(raft::ReadReady& effect, Context& context);
  void handle(raft::ReadRefused& effect, Context& context);
  void handle(raft::Proposed& effect, Context& context);
  void handle(raft::SnapshotNeeded& effect, Context& context);
  io::Instant next_timer() const;
  bool fire_timers(Context& context);
  void mind_append(Term term, const AppendRequest& append, const Context& context);
  bool is_loyal(io::Instant now) const;
  bool is_save_overdue(io::Instant now) const;
  void time_out(raft::Timer timer, Context& context);
  bool end_pause(Context& context);
  void mind_disk(Context& context);
  void mind_silent_disk(Context& context);
  void mind_space(Context& context);
  void mind_damage(Context& context);
  bool lacks_what_others_may_need() const;
  void mind_stall(Context& context);
  void make_room(const char* mark, Context& context);
  bool collect_durability(Context& context);
  bool release_held(Context& context);
  bool may_leave(const raft::Outgoing& message) const;
  void send(raft::Outgoing&& message, Context& context);

  // -- appends
  bool leads() const;
  bool has_room_for_entry(const Context& context) const;
  bool may_propose(const Context& context) const;
  bool is_writing() const { return core_.durable_index() < core_.last_index(); }
  bool is_worth_waiting() const;
  bool is_gathering() const;
  io::Duration notice_delay() const;
  void take_over(const Context& context);
  void watch_disk(const Context& context);
  bool propose(Context& context);
  bool propose_commands(Context& context);
  void propose_entry(EntryKind kind, journal::Body body, Context& context);
  void reply_for_cluster(cluster::Answer answer, Context& context) const;
  void reply_all(cluster::Answers answers, Context& context) const;
  void enqueue(QueuedCall queued, Context& context);
  bool refuses(const QueuedCall& queued, Context& context) const;
  void admit(const QueuedCall& queued, Proposal& proposal, Context& context);
  void judge(Section all, Proposal& proposal, Waiter& waiter, Index& wait_for, Context& context);
  void add(const Section& section, Proposal& proposal);
  std::uint64_t next_time(const Context& context) const;
  void build_entry(const Proposal& proposal, Context& context);
  void answer_waiters(Context& context);
  std::optional<ClientReply> answer_of(const Waiter& waiter) const;
  void fail_clients(Context& context);

  // -- entries of another log
  bool propose_restored(Context& context);
  bool take_restored(const Bytes& payload, Context& context);
  void answer_restored(Context& context);

  // -- what is damaged everywhere
  void look_for_loss(Context& context);

  // -- bodies
  const Bytes* body_of(Index index) const;
  std::optional<Entry> entry_at_hand(Index index, Context& context);
  void remember(Index index, journal::Body body);
  void forget_from(Index index);
  void evict();
  void trim_read_cache();
  void want(Index index, Context& context);
  std::uint64_t read_bodies(ReadInFlight read, std::uint64_t bytes_max, Context& context);
  bool apply(Context& context);
  std::expected<void, std::string_view> apply_commands(std::span<const std::byte> payload);
  bool retry_sends(Context& context);

  // -- lives
  void on_refused_append(NodeId from, const PeerMessage& message, Context& context);
  void take_reminder(NodeId from, Term term, const Reminder& reminder, Context& context);

  // -- damaged bodies
  void suspect(Index index, Context& context);
  bool ask_for_bodies(Context& context);
  NodeId whom_to_ask();
  bool is_coming(EntryId entry) const;
  bool bring_bodies(NodeId to, FetchRequest& request, Context& context);
  void take_bodies(const FetchReply& reply, Context& context);
  bool collect_repairs(Context& context);
  void keep(Index index, Bytes payload);
  bool fill(PeerMessage& message, Context& context);

  // -- the state, from this disk
  // The state is older than the log: it is read from a snapshot, or comes from another node first.
  bool is_loading() const { return reader_.has_value() || !compactor_; }
  StateKind state_kind() const;
  bool load_state(Context& context);
  void take_state(PartitionState live, PartitionState trailing, const segments::Summary& snapshot,
                  Context& context);
  void begin_states(Context& context);

  // -- out of the journal
  void compact(Context& context);
  bool is_saved(Index last, const Context& context) const;
  std::pair<Index, std::uint64_t> next_compaction(Index end) const;
  bool has_enough_to_pack() const {
    return packs_early_ || uncompacted_bytes_ >= options_.compactor.segment_bytes;
  }
  bool has_reason_to_compact(const Context& context) const;
  bool is_in_the_way(const segments::FileName& snapshot, const Context& context) const;
  bool begin_compaction(Context& context);
  bool hand_over(Context& context);
  void keep_sealed(const std::vector<segments::Seal>& sealed, Context& context);
  bool makes_room(const Context& context) const;
  void choose_front(bool newest, Context& context);
  void mind_full_journal(Context& context);
  std::size_t states_kept(const std::vector<segments::Summary>& snapshots) const;
  bool is_settled(const segments::Summary& snapshot) const;
  Index last_before(TxnId mark, const Context& context) const;
  std::optional<Index> next_trim(const Context& context) const;
  std::uint64_t save_front(const segments::Summary& snapshot, Context& context);
  void advance_front(Context& context);
  void forget_to(Index last, Context& context);

  // -- from other nodes
  bool log_was_faster(Index last) const;
  void catch_up(Context& context);
  bool can_begin_segment(const Context& context) const;
  bool waits_for_name(Index first, Context& context);
  bool has_name_for(const ArchiveReply& reply, Context& context);
  bool may_rescue() const;
  std::optional<Index> next_to_rescue() const;
  bool rescue_from_log(Context& context);
  void begin_catch_up(Index wanted, NodeId from, Context& context);
  bool lacks_snapshot() const;
  bool may_need_unopened(const Context& context) const;
  bool waits_for_its_segments(const Context& context) const;
  bool has_unopened_ahead(const Context& context) const;
  bool may_reopen(const Context& context);
  void turn_to_own_files(Context& context);
  bool holds(EntryId entry) const;
  std::vector<segments::Summary> usable_snapshots(const Context& context) const;
  bool make_way_for_snapshot(Index last, Context& context);
  void remove_brought_snapshots(Context& context);
  void take_archive(NodeId from, const ArchiveReply& reply, Context& context);
  void install(Context& context);
  void restore_log(const segments::Summary& snapshot, Context& context);
  void end_catch_up(const Context& context);
  bool repair_from_history(Index last, Context& context);
  bool is_before_low_water(Index entry, const Context& context) const;

  // -- damaged files
  void mend(Context& context);
  void end_failed_mending(Context& context);
  [[nodiscard]] std::optional<Index> next_from_log() const;
  bool can_mend_from_log(Index entry) const;
  bool mend_from_log(Context& context);
  bool has_last_copies(Index last, const Context& context) const;
  std::optional<segments::Position> place_of_log(const Context& context) const;
  std::optional<Mending> mending_before_log_goes(const Context& context) const;
  bool is_mending_in_vain() const;
  bool mends_before_log_goes(const char* mark, Context& context);
  void begin_mending(const Mending& what, Context& context);
  void look_for_damage(Context& context);
  std::vector<segments::FileName> damaged_snapshots(const Context& context) const;
  // As far as is known; the oldest first.
  std::vector<segments::Summary> whole_snapshots(const Context& context) const;
  bool is_empty_and_gone(const segments::Damage& damage, const Context& context) const;
  const char* why_needless(const segments::Damage& damage, const Context& context) const;
  void remove_needless_damage(Context& context);
  void give_up_damaged_snapshots(Context& context);

  // -- history, for others
  void on_ask(NodeId from, const PeerBody& body, Context& context);
  bool answer_ask(Ask& ask, Context& context);
  void retry_asks(Context& context);
  bool answer_archive(const Ask& ask, Context& context);
  bool add_snapshot(ArchiveReply& reply, Context& context);
  bool add_history(ArchiveReply& reply, Context& context);
  // `first`: the entry to begin with; 0: the one that holds `from`.
  std::expected<History, segments::Lack> read_history(TxnId from, Portion portion, Context& context,
                                                      Index first = {});
  std::expected<Entry, segments::Lack> entry_in_history(Index index, Context& context);
  std::expected<TxnId, segments::Lack> first_in_history(std::uint64_t time, Context& context);

  // -- readers
  void wake_feeds();
  bool answer_feeds(Context& context);
  void keep_waiting(const WaitingFeed& waiting, const Context& context);
  bool answer_feed(WaitingFeed& waiting, Context& context);
  bool answer_entries(const WaitingFeed& waiting, Context& context);
  bool answer_matches(WaitingFeed& waiting, Context& context);
  bool answer_selected(const WaitingFeed& waiting, log::Selection& selection,
                       const std::vector<Bytes>& payloads, Context& context);
  std::expected<TxnId, segments::Lack> first_at(std::uint64_t time, Context& context);
  bool refuse_crowded(io::CallId call, Context& context) const;
  bool refuse_late(const WaitingFeed& waiting, Context& context) const;
  bool refuse_damaged(io::CallId call, io::Instant asked_at, Index body, Context& context) const;
  bool refuse_lack(io::CallId call, std::optional<TxnId> id, segments::Lack lack, Context& context) const;
  bool refuse_dropped(io::CallId call, Context& context) const;
  bool is_dropped(segments::Lack lack, const Context& context) const;
  bool answer_lookups(Context& context);
  bool answer_lookup(const WaitingLookup& waiting, Context& context);
  void start_read(const WaitingRead& read, Context& context);
  bool answer_reads(Context& context);
  void answer_read(const WaitingRead& read, Context& context);
  std::size_t answer_query(io::CallId call, const QueryCall& wanted, Context& context) const;

  void reply(io::CallId call, ClientReply body, Context& context) const;
  void refuse(io::CallId call, ErrorCode code, Context& context, std::uint64_t limit = 0) const;
  bool lacks_space(NodeId peer) const;
  bool any_peer_lacks_space() const;
  bool refuses_for_space(const Context& context) const;
  bool waits_for_space(const Context& context) const;
  void refuse_for_space(io::CallId call, Context& context) const;
  void refuse_overloaded(io::CallId call, io::Duration retry_after, Context& context) const;
  void refuse_for_now(io::CallId call, io::Duration retry_after, std::string why, Context& context) const;
  void note(Note note, Context& context) const {
    if (context.out.wants_notes) context.out.notes.push_back(std::move(note));
  }
  void fail(std::string why, StopCode code = StopCode::other) { failure_ = Stop{code, std::move(why)}; }

  GroupId id_;
  GroupOptions options_;
  std::uint64_t memory_bytes_ = UINT64_MAX;  // of the queue and each of the caches; limit_memory()
  raft::Core core_;
  log::LogState state_;
  std::optional<cluster::Coordinator> coordinator_;
  std::unique_ptr<StateMachine> machine_;
  raft::Output effects_;
  std::array<io::Instant, raft::kTimers> deadlines_;
  io::Instant leads_since_{};
  std::uint64_t elections_timed_ = 0;
  CampaignBackoff campaign_backoff_;  // since the last commit
  StallPatience stall_patience_;
  LateAppends late_appends_;
  Index commit_at_look_;
  CommitPause pause_;
  HardState noted_;
  Index noted_durable_;
  std::deque<Durability<Lsn>> appends_;
  std::deque<Durability<std::uint64_t>> saves_;
  io::Instant saving_since_{};  // the first of them
  Ticket append_durable_;
  Ticket hard_state_durable_;
  std::deque<raft::Outgoing> held_;

  std::map<NodeId, Acknowledged> acknowledged_;  // by those who came back since
  std::map<NodeId, Space> spaces_;

  std::deque<QueuedCall> queue_;
  std::deque<QueuedCall> taken_;   // from it, while an entry is put together
  bool left_silent_disk_ = false;  // and it has not answered yet
  bool was_writing_ = false;
  // What the disk has may be committed soon. kNever: nobody waits for that.
  io::Instant quorum_until_ = io::kNever;
  io::Instant proposed_at_{};      // the last entry was
  io::Duration entry_interval_{};  // between it and the one before it
  Gathering gathering_;
  Admission admission_;  // of what stands in the queue
  log::SessionOverlay overlay_;
  log::LockOverlay lock_overlay_;
  bool inherits_ = false;        // leads since a moment ago: next_id_ and last_time_ are not taken over yet
  TxnId next_id_;                // leader: after everything in its log
  std::uint64_t last_time_ = 0;  // likewise
  Index base_;                   // leader: appends wait until this entry is applied, a base
  journal::Body proposing_;
  std::optional<EntryId> proposed_;
  std::multimap<Index, Waiter> waiters_;
  std::deque<Restoring> restoring_;  // in the order of the calls

  std::deque<journal::Body> tail_;
  Index tail_first_;
  std::uint64_t tail_bytes_ = 0;
  std::map<Index, Bytes> read_cache_;
  std::deque<Index> read_order_;
  std::uint64_t read_bytes_ = 0;
  std::uint64_t bodies_read_ = 0;
  std::map<io::DiskOpId, ReadInFlight> reads_;
  std::deque<raft::Outgoing> waiting_sends_;
  std::map<Index, std::uint32_t> suspects_;  // how often a body could not be read; they are read alone
  std::deque<Repair> repairs_;
  io::Instant fetch_at_ = io::kNever;  // when damaged bodies are asked for
  CopyFilter copies_;
  std::uint64_t fetches_ = 0;
  Index lost_;  // when this node led last, and could not begin

  std::unique_ptr<Compactor> compactor_;  // none while there is no state
  std::optional<StateReader> reader_;
  segments::Position restored_;          // where the snapshot ends that the state comes from
  std::uint64_t uncompacted_bytes_ = 0;  // of payloads that were applied since it began
  std::uint64_t compacted_bytes_ = 0;    // that it is at
  io::Instant compact_at_ = io::kNever;  // the next slice of background work
  std::optional<Front> front_;
  bool front_waits_ = false;  // for the mender
  std::optional<CatchUp> catch_up_;
  NodeId catch_up_from_;
  Index made_way_;  // the name of the broken segment that this catch-up has last tried to remove
  io::Instant ask_at_ = io::kNever;
  bool asked_ = false;  // and nothing came since
  Setbacks setbacks_;
  io::Instant catch_up_again_at_{INT64_MIN};  // after very many of those
  std::optional<std::uint64_t> installing_;   // the manifest's number
  std::deque<Ask> asks_;                      // of others, that wait for this disk, or for their turn
  io::Instant asks_at_ = io::kNever;          // which comes then
  io::Instant reopen_at_{INT64_MIN};  // files that could not be opened; never: the pause has yet to begin
  std::optional<Mender> mender_;
  io::Instant mend_at_ = io::kNever;  // the next slice of it, or the next look for damage
  io::Instant mend_ask_at_;           // other nodes
  std::uint32_t mends_in_vain_ = 0;   // questions in a row
  NodeId mend_helper_;                // who answered the last question; nobody: it is another one's turn
  MendingPlace mend_behind_;          // nobody has what is lacking up to here
  MendingTries tries_;                // before the log goes
  bool saves_anew_ = false;           // no snapshot is whole, or another node needs a later one
  bool saves_now_ = false;            // it was told to (save_now)
  bool packs_early_ = false;          // another node lacks history that is only in the log here
  TxnId told_low_water_;              // the highest LowWaterNotice of this life
  Index trims_to_;                    // the last entry that is to leave the log early; 0: none
  bool compacts_later_ = false;       // there is enough to save, and something else comes first
  // In a row, at which the log has ended with trims_to_.
  std::uint64_t looks_at_the_end_ = 0;
  // Of the last look, or the last state that was saved. In between no state grows older: no alarm would say so.
  io::WallTime aged_at_{};

  std::deque<WaitingFeed> feeds_;
  std::size_t feeds_due_ = 0;               // the first so many were not looked at since something happened
  io::Instant feeds_at_ = io::kNever;       // when they are, if it is not at once
  io::Instant feed_deadline_ = io::kNever;  // the earliest of the others
  std::uint64_t fed_bytes_ = 0;             // that feeds have cost in this step
  std::deque<WaitingLookup> lookups_;
  std::map<std::uint64_t, WaitingRead> read_contexts_;
  std::uint64_t last_read_context_ = 0;
  std::vector<WaitingRead> reads_ready_;
  io::Instant answers_at_ = io::kNever;  // of the rest that a user's machine is asked

  Index boot_commit_;          // replay: apply up to here
  bool found_log_ = false;     // this is not the node's first life
  bool found_leader_ = false;  // in this life somebody led
  Index replay_next_{1};
  bool boot_noted_ = false;
  bool replayed_ = false;
  bool bodies_arrived_ = false;
  std::optional<Stop> failure_;
};

}  // namespace reel::node
