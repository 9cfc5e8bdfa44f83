// Node: everything a replica decides, as a value with one verb (design.md §2). It boots from its disk, hosts its groups
// on one journal, talks to peers and clients, and never touches anything but its Effects.
//
// Boot: hard states, manifest and sealed files, then the journal's identities, then every group reads its state and replays its
// log; only then do the groups' timers start and clients get anything but `unavailable`.
// Partitions. Those of the manifest boot with the node; more are created while it runs, when the cluster's log says so
// (node/cluster): a new group takes part only when the manifest that names it is durable, so whatever a group wrote, the
// next life knows of it. Several that a crash cut apart are made again from the log.
//
// After a failed write or sync, or damage to what was acknowledged, the node halts with one sentence (recovery by
// restart); a halted node ignores every event.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "io/ports/network.h"
#include "io/ports/parcel.h"
#include "node/archive_pace.h"
#include "node/clock_signs.h"
#include "node/disk_patience.h"
#include "node/effects.h"
#include "node/findings.h"
#include "node/group.h"
#include "node/knob.h"
#include "node/leader_balance.h"
#include "node/peer_lives.h"
#include "node/quorum_clock.h"
#include "node/rare.h"
#include "node/scrubber.h"
#include "node/segments/archive.h"

namespace reel::node {

struct NodeOptions {
  journal::Options journal;
  GroupOptions group;
  segments::ArchiveOptions archive;
  ScrubberOptions scrubber;
  ArchivePaceOptions archive_pace;
  REEL_KNOBS(NodeOptions, "node");
  // A leader whose disk makes nothing durable for so long makes room, however slow disks are here (disk_patience.h).
  REEL_KNOB(io::Duration, disk_patience_max, io::seconds(5), io::milliseconds(100), io::seconds(5))
  // Of the journal's files; above it, whoever keeps the oldest of them has to save its state, however little was added.
  REEL_KNOB(std::uint64_t, journal_bytes_max, 1u << 30, 2u << 20, 16u << 20)
  // Idle for this long: write the synced mark.
  REEL_KNOB(io::Duration, mark_delay, io::milliseconds(20), io::milliseconds(1), io::seconds(2))
  // Persist commit indexes at most this often.
  REEL_KNOB(io::Duration, manifest_interval, io::seconds(2), io::milliseconds(20), io::seconds(20))
  std::uint32_t partitions_max = 1024;  // that may be created while it runs, if the tables have room for them
  // Between two looks at what history may go, some partitions at a time (retention.h).
  REEL_KNOB(io::Duration, retention_interval, io::seconds(1), io::milliseconds(20), io::seconds(1))
  // leader_balance.h; 0: leaders stay where elections put them.
  REEL_KNOB(io::Duration, balance_interval, io::seconds(1), io::milliseconds(100), io::seconds(5))
  Rares rare{};  // of all of the node, told apart by node, life and partition; none in production
  // The network has compared each payload with its checksum, so the node does not do it again. Never in a simulation: there the
  // second look is what judges the network.
  bool network_verifies = false;
  std::string version = "0.1";
  LastStop last_stop;  // of an earlier life in the same process: status() tells it
};

// ---- events

// First event of a life. The Driver has raised and synced the incarnation.
struct Boot {
  journal::Stamp stamp;
  std::uint64_t entropy = 0;       // seeds the keyed draws of this life
  journal::Front journal_front{};  // from the superblock, too
};
struct Tick {};  // the time asked for by wake_at has come
struct ReceivedParcel {
  NodeId from;
  io::Parcel parcel;  // a PeerBatch; anything else is refused
};
struct PeerUp {
  NodeId peer;
  io::ConnectionId connection;
};
struct PeerDown {
  NodeId peer;
  io::ConnectionId connection;
};
struct DiskDone {
  io::DiskResult result;
};
struct Request {
  io::CallId call;
  io::Rights rights{};
  io::Parcel body;  // a ClientCall; anything else is malformed
};
struct Cancelled {
  io::CallId call;
};
// From now on memory is short: queues and caches of each partition take no more than so many bytes together. 0: no longer.
struct MemoryLimited {
  std::uint64_t bytes = 0;
};
// Each partition packs what is committed into a segment, and saves its state, as soon as it can and whatever the options say.
// Legal at any time, and as often as one likes: whoever has nothing new does nothing. It costs small files.
struct SaveNow {};
using Event = std::variant<Boot, Tick, ReceivedParcel, PeerUp, PeerDown, DiskDone, Request, Cancelled,
                           MemoryLimited, SaveNow>;

struct DiskReport {
  DiskCondition condition{};
  std::string text;  // "ok", or what is wrong, and what to do
};

class Node {
 public:
  explicit Node(const NodeOptions& options);
  const NodeOptions& options() const { return options_; }
  void step(const io::Now& now, const Event& event, Effects& out);

  bool ready() const;                           // recovered and serving
  bool has_served() const { return serving_; }  // perhaps until it halted
  bool halted() const { return halted_; }
  // Until then it has nothing to do unless something comes, as of its last step. It may have asked to be woken sooner.
  io::Instant idle_until() const { return idle_until_; }
  const journal::Stamp& stamp() const { return stamp_; }
  StatusResult status() const;
  DiskReport disk_report() const;
  const DiskPatience& disk_patience() const { return patience_; }
  const Findings& findings() const { return findings_; }
  // As far as it has applied the log of partition 0, which it must have.
  const cluster::ClusterState& cluster_state() const { return groups_.front()->coordinator()->state(); }
  const Group* group(GroupId id) const {
    return id.value == 0 || id.value > groups_.size() ? nullptr : groups_[id.value - 1].get();
  }
  // Sealed files; nullptr before they are looked at.
  const segments::Archive* archive() const { return archive_ ? &*archive_ : nullptr; }
  // The sequence of the one that takes the next batch. Requires ready().
  std::uint64_t journal_file() const { return journal_->current_file(); }
  // Peer batches and calls that were refused as impossible, since boot.
  std::uint64_t refused() const { return refused_; }

 private:
  void on_event(const io::Now& now, const Event& event, Effects& out);
  void on_boot(const Boot& boot, Effects& out);
  void on_order(const Event& event);
  void hear_time(const ReceivedParcel& received, const io::Now& now);
  void tell_time(const io::Now& now, Effects& out);
  void on_connection(const Event& event, const io::Now& now, Effects& out);
  void on_disk(const io::DiskResult& result, const io::Now& now, Effects& out);
  void on_archive(const io::DiskResult& result, const io::Now& now, Effects& out);
  void on_batch(const ReceivedParcel& received, Context& context);
  void greet(NodeId peer, Context& context);
  bool is_of_a_life_that_is_over(NodeId from, const PeerMessage& message, Context& context);
  void on_request(const Request& request, Context& context);
  void on_request_early(const Request& request, Effects& out) const;
  void continue_boot(const io::Now& now, Effects& out);
  void note_recovery(const journal::Recovered& recovered, Effects& out) const;
  void add_group(const journal::GroupManifest& group, journal::GroupLog log, Effects& out);
  bool lacks_groups() const;
  void create_groups(Effects& out);
  void balance(const io::Now& now, Effects& out);
  void watch_created_groups(Context& context);
  void drop_history(const io::Now& now, Effects& out);
  bool drop_segments(Group& group, io::Duration look, Context& context);
  TxnId next_low_water(const Group& group, io::Duration look, const Context& context);
  TxnId first_kept(const Group& group) const;
  void settle(const io::Now& now, Effects& out);
  bool lacks_history(const Group& group) const;
  std::uint64_t damaged_places() const;
  bool is_healed(const Findings::Cause& cause) const;
  void keep_tables(const io::Now& now, Effects& out);
  void end_amnesia(Effects& out);
  void merge_sends(Effects& out) const;
  void check_failures(Effects& out);
  void halt(const journal::RecoveryError& error, Effects& out);
  void halt(Stop stop, Effects& out, DiskCondition condition = DiskCondition::stopped);
  Context context(const io::Now& now, Effects& out);
  // Whoever gets it may change it: it is looked at in this step.
  Group* find(GroupId id);
  void wake(std::size_t group) { due_[group] = kAwake; }
  void wake_all() { std::fill(due_.begin(), due_.end(), kAwake); }
  // Runs all that are awake or due, until nothing moves any more.
  void pump_groups(Context& context);
  void pump_resting(std::size_t group, Context& context);

  NodeOptions options_;
  journal::Stamp stamp_;
  std::uint64_t seed_ = 0;
  std::vector<io::CallId> cancelled_;  // since the groups were told
  bool booted_ = false;
  bool serving_ = false;
  bool halted_ = false;
  std::string halt_reason_;
  DiskCondition halted_by_{};
  std::optional<journal::HardStateTable> hard_states_;
  std::optional<journal::Manifest> manifest_;
  journal::Front journal_front_;
  std::optional<journal::Recovery> recovery_;
  std::optional<journal::Journal> journal_;
  DiskPatience patience_;
  ArchivePace pace_;
  std::optional<segments::Archive> archive_;
  Scrubber scrubber_;
  Findings findings_;
  std::uint32_t compactions_ = 0;               // groups that leave the journal now
  std::vector<std::unique_ptr<Group>> groups_;  // by id
  // When each is looked at again. Most partitions rest most of the time, and a step costs them one comparison.
  static constexpr io::Instant kAwake{INT64_MIN};
  std::vector<io::Instant> due_;
  std::size_t replayed_ = 0;  // the first so many have read their logs
  PeerLives peer_lives_;
  std::uint32_t creating_ = 0;        // groups up to here are written to the manifest
  std::uint64_t creating_saved_ = 0;  // when its updates up to here are durable, they are there
  std::optional<LeaderBalance> balance_;
  StallPatience stall_patience_;  // with created partitions
  io::Instant stall_look_at_{INT64_MIN};
  io::Instant retention_at_ = io::kNever;
  // Than those that it has applied: a partition has a base in place of its first transactions, or was told of a mark.
  bool has_other_marks_ = false;
  Index commit_at_look_;            // of partition 0, at the last look at history
  std::size_t retained_ = 0;        // partitions whose history was looked at
  std::vector<GroupId> overgrown_;  // had more to drop than goes at once: they do not wait for their turn
  struct Trim {
    TxnId mark;
    io::Instant at{};
  };
  std::map<GroupId, Trim>
      trims_;  // the last mark of each partition that lay in its log, while this node leads the cluster
  QuorumClock clock_;
  io::Duration clock_ahead_;  // at the last step
  ClockSigns clocks_;         // looked at only when somebody listens
  Lsn marked_;                // durable() when the mark's delay began
  io::Instant idle_until_{INT64_MIN};
  io::Instant mark_at_ = io::kNever;
  io::Instant manifest_at_ = io::kNever;
  bool lacks_space_ = false;           // as every group knows
  io::Instant space_at_ = io::kNever;  // when to look again whether there is some
  std::uint64_t refused_ = 0;
  std::uint64_t memory_bytes_ = 0;  // 0: no limit beside the options'
};

}  // namespace reel::node
