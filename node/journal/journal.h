// The journal: one per node for all its groups. Entries go in through append(), become durable in LSN order,
// and are found again by (group, index). Pure: it sees disk results and asks for disk requests, nothing else.
//
// On disk (format.h defines it, FORMAT.md draws it): files of fixed size, written with zeros first and
// overwritten through direct I/O. A batch is one identity sector (4 KiB, in the file's identity zone) plus
// the bodies of its records (in the body zone, each on a sector boundary), written in parallel, awaited, then
// covered by one data sync.
//
// Invariants
// - durable() only rises, and record n is released only when all of 1..n are durable.
// - LSNs are never reused, also not after a cut; a sector with acknowledged bytes is never rewritten, and a
//   slot of the identity zone is written once in the file's life.
// - The synced mark stays below every UNDECIDED record until it is repaired or cut, durably.
// - At most Options::batches_in_flight_max batches are between "formed" and "durable".
// - A file is given back when nothing in it or before it is needed: no entry that a group still has, no read under way, no
//   batch that is not durable. First the superblock says where the journal begins, durably; then the files in front of that
//   go, and whatever a crash leaves of them is no part of the journal any more. So no boot has to guess what is missing.
// - After the first failed write, sync or creation nothing is released any more: failed() is set for ever
//   (recovery.md §4.6: no retry of fsync).
// - A file whose header or identities are damaged (inspector.h) takes no more batches and goes with all before it, as soon as groups
//   let it go: what it says is in memory, and no later life has to read it then.
// - A disk that has no room for the next file is no failure: what is left of the last one is used up, and somebody asks for
//   another try now and then. The last quarter is not for clients (lacks_space()): with it a cluster whose disks are all full can
//   still elect, and be told what it may drop. A little of that is kept for later lives, each of which begins with a batch.
//
// Cost per record: one 128-byte header and one 64-byte identity are written; no copy of the payload.
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/disk_queue.h"
#include "node/journal/format.h"
#include "node/knob.h"
#include "node/rare.h"
#include "node/stop.h"
#include "node/types.h"

namespace reel::journal {

struct Options {
  REEL_KNOBS(Options, "journal");
  std::uint64_t file_bytes = 64u << 20;   // of files made from now on: [256 KiB, 1 GiB], whole sectors
  std::uint32_t identity_sectors = 2048;  // of each; the rest, less two headers, is the body zone
  REEL_KNOB(std::uint32_t, batches_in_flight_max, 4, 1, 8)  // [1, kBatchesInFlightMax]
  // At least 1. Behind so many in flight, a batch that has room for more waits: it would for a sync anyway, and each one costs an
  // identity sector and a write.
  REEL_KNOB(std::uint32_t, eager_batches_max, 2, 1, 8)
  REEL_KNOB(std::uint32_t, syncs_in_flight_max, 2, 1, 4)  // [1, 4]; three at once take twice as long as one
  REEL_KNOB(std::uint32_t, batch_bytes_max, 4u << 20, 1u << 12, 1u << 18)  // of bodies, but always one record
  REEL_KNOB(std::uint32_t, batch_records_max, 48, 1, 48)                   // [1, kIdentitiesPerSector]
  // Zero-written files kept ready; 0: the journal waits at every roll.
  REEL_KNOB(std::uint32_t, files_ahead, 1, 1, 3)
  // Files given back that wait to become the next ones, at most 16; others are removed.
  std::uint32_t spare_files_max = 2;
  Rares rare{};  // none in production
  // Formatter only: pages of the tables beside the journal, four sectors each (node/journal/tables.h).
  std::uint32_t hard_state_pages = 128;  // of 166 groups
  std::uint32_t manifest_pages = 512;    // of some 55 groups with three voters

  Geometry geometry() const { return {file_bytes, identity_sectors}; }  // of files made from now on
};
// One sentence if these options are out of bounds or do not fit each other.
[[nodiscard]] std::optional<std::string> problem_with(const Options& options);
// The largest payload that fits into a file made with these options; at most kEntryBytesMax.
[[nodiscard]] std::uint32_t payload_bytes_max(const Options& options);

// A payload in the one aligned buffer that is journal write, message body and cache at once:
// kRecordHeaderBytes of headroom that belong to the journal, the payload, zeros up to the sector's end. The
// payload never changes; the headroom is written once, by the journal, when the record gets its place. Copies
// share the buffer.
class Body {
 public:
  Body() = default;
  const Bytes& payload() const { return payload_; }
  const Bytes& whole() const { return whole_; }

 private:
  friend class BodyBuilder;
  friend class Journal;
  Bytes whole_;
  Bytes payload_;
  std::byte* header_ = nullptr;
};

class BodyBuilder {
 public:
  // Room for up to `payload_bytes_max` (<= kEntryBytesMax) bytes.
  explicit BodyBuilder(std::size_t payload_bytes_max);
  // Where the payload goes.
  std::span<std::byte> room();
  // The first `payload_bytes` of room() are the payload. The builder is spent.
  [[nodiscard]] Body finish(std::size_t payload_bytes) &&;
  // The copy that a follower makes of a received payload.
  [[nodiscard]] static Body copy_of(std::span<const std::byte> payload);

 private:
  io::Buffer buffer_;
  std::size_t room_bytes_ = 0;
};

// An entry whose identity is known and whose body is not whole.
struct Damage {
  Index index;
  // Above the synced mark: its body never became whole, so it was perhaps never acknowledged. Else it was, and rotted.
  bool undecided = false;
  Lsn lsn;  // of its record
  // The device did not give it. So it may have been acknowledged, and is not undecided; but a later boot may find that it is.
  bool unreadable = false;
  bool operator==(const Damage&) const = default;
};

// Where in one file a group's entries begin: the record of the first one of them there. What the log needs begins in the
// first of these files, wherever repairs have put the bodies.
struct LogStart {
  std::uint64_t file_sequence = 0;
  Index index;
  Lsn lsn;
  bool operator==(const LogStart&) const = default;
};

// What is known of one group's log on this disk.
struct GroupLog {
  // The entry before `first`, if this disk still has one there. Another one than the snapshot stands for that was installed
  // says that the log was to be restarted, and a crash came first.
  std::optional<EntryId> before;
  Index first{1};
  std::vector<EntryIdentity> entries;  // entries[0] has index `first`
  std::vector<Location> locations;     // same length
  // The payloads of all configuration entries in it, in order of index: they are stored beside their
  // identities.
  std::vector<std::pair<Index, Bytes>> configurations;
  Lsn last_lsn;  // of the group's last record, truncations included
  // As far as bodies were read: above the mark. In order of index.
  std::vector<Damage> damages;
  std::vector<LogStart> starts;  // in order of file
};

// Tells a term from the 65,534 on either side of it; never 0, which says nothing.
[[nodiscard]] constexpr std::uint16_t tag_of(Term term) {
  return static_cast<std::uint16_t>(1 + term.value % UINT16_MAX);
}

// What the manifest says of a group, durably.
struct GroupMarks {
  Index first{1};                // entries before it are not needed, and may be gone
  Index commit;                  // a lower bound: what is at or below it and damaged can only be rot
  std::uint16_t commit_tag = 0;  // tag_of() that entry's term
};

// What to do about a directory that no node can go on with.
inline constexpr const char* kMakeAnew = "make this node's directory anew with `reel node readmit`";
// Before advice that gives a directory up, where errors of the device are all that is known against it.
inline constexpr const char* kDeviceFirst =
    "check the device and start the node again; if that does not help, ";

struct RecoveryError {
  enum class Code : std::uint8_t {
    empty_directory,  // no superblock: `reel node init` makes one
    not_empty,        // Formatter only: something is there already
    foreign,          // another cluster's, another node's, or another file's bytes
    rot,              // acknowledged bytes are damaged
    unreadable,       // a table without a readable copy, or an identity sector that may count
    unsupported,      // a newer format
    io,               // the device said no
    inconsistent,     // valid records that contradict each other
    senseless,  // a whole superblock with content that no version writes: it cannot tell what was promised
  };
  Code code{};
  std::string text;  // one sentence: what, where, what to do
};
// Of a node that cannot start with it, or go on. A sentence advises kMakeAnew exactly if the stop's code is `damaged`.
[[nodiscard]] node::Stop stop_of(const RecoveryError& error);

struct JournalFile {
  std::uint64_t sequence = 0;
  io::FileId file;                    // open handle
  Geometry geometry;                  // its own: options may have changed since it was made
  std::uint32_t identities_used = 0;  // slots of the identity zone up to and with the last one ever written
  std::uint64_t body_end = 0;         // next free byte of the body zone
  BatchEnd follows;                   // of the files before it; known when it takes its first batch
  std::uint64_t recycled = 0;         // as its header says
  std::uint32_t reads = 0;            // under way: begin_read()
  std::vector<std::uint32_t> void_slots{};  // of those used, in order: a crash left no whole batch there
};

struct Recovered {
  std::map<GroupId, GroupLog> groups;
  std::vector<JournalFile> files;  // in order of sequence
  std::size_t current = 0;         // files[current] takes the next batch; those behind it are ready
  Lsn next_lsn;                    // above every LSN that any life can have used, also of lost records
  std::uint64_t next_batch = 0;    // batch sequence, likewise
  Checksum last_batch;             // of the batch to chain on: the opening batch of this life
  Lsn synced;                      // highest LSN that a batch on disk proves durable
  bool mark_due = false;           // records above it were kept (and are durable now)
  std::uint64_t cut_records = 0;   // TORN records, and those behind them, that were cut now
  std::uint64_t cut_batches = 0;
  std::uint64_t bytes = 0;          // of all journal files
  std::uint64_t removed_files = 0;  // that were given back, and that a crash left
  std::uint64_t damaged_identities =
      0;                         // sectors of identity zones that are neither empty nor whole: torn, once
  std::uint64_t misreads = 0;    // what was whole only when it was read again
  std::uint64_t unreadable = 0;  // bodies and spare identity slots that the device did not give
  std::uint64_t half_made_files = 0;  // that a crash left, and that are removed now: 0 or 1
  Incarnation last_life;              // the newest life that any batch names; 0: there is none
};

// Reads every identity zone, decides a verdict for each record above the synced mark
// (node/journal/verdict.h), and returns the surviving logs. Bodies at or below the mark are not read here:
// Reader verifies them as they are used.
//
// Before it is done it makes its decision durable: it writes the *opening batch* of this life, without
// records, which follows the last batch that was kept, and syncs. So what was kept is durable whatever cache
// it was read from, and what was cut is dead at every later boot, whatever else survives (format.h: a batch
// names the one that it follows).
//
// Bodies that are not whole become damages of their group's log: the group's consensus brings them back, or rules them
// out. An UNDECIDED record stays one at every later boot, because the mark is held below it until it is repaired or cut
// (recovery.md, correction 1). Likewise below one that the device does not give.
//
// Deviations of this version from the verdict: acknowledged identities that are lost, and an uncertain head, refuse the
// start.
class Recovery {
 public:
  // `stamp.incarnation` must be above that of every earlier life, and the superblock that says `front` durable. A group's log
  // begins at the first index of its marks; the log of one that has none, where its first entry lies.
  Recovery(const Options& options, const Stamp& stamp, std::map<GroupId, GroupMarks> marks,
           const Front& front = {});
  Recovery(Recovery&&) noexcept;
  Recovery& operator=(Recovery&&) noexcept;
  ~Recovery();
  void start(node::DiskQueue& out);
  void on_disk(io::DiskResult result, node::DiskQueue& out);
  bool done() const;
  // Once, when done().
  std::expected<Recovered, RecoveryError> take();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

class PageTable;

class Journal {
 public:
  Journal(const Options& options, const Stamp& stamp, Recovered recovered);
  Journal(Journal&&) noexcept;
  Journal& operator=(Journal&&) noexcept;
  ~Journal();

  // Queues one record, in order; returns its LSN. The index must follow the group's last one (asserted); the
  // payload must match the identity (asserted on size), fit payload_bytes_max(), and inline_room(1) if a
  // configuration.
  Lsn append(GroupId group, const EntryIdentity& identity, Body body);
  // Everything of the group from `from` on is void. Requires from >= the group's first index.
  Lsn truncate(GroupId group, Index from);
  // A new place for the body of an entry that is in the group's log, and durable; find() names it when this record is
  // durable. Idempotent: a crash in between leaves the old place.
  Lsn repair(GroupId group, const EntryIdentity& identity, Body body);
  // Entries of the group before `first` are not asked for any more, in this life or a later one. Call it when the manifest
  // that says so is durable. At most the index after the last one; what is forgotten already is no error. Files that nobody
  // needs go by themselves. Cost: of the entries forgotten.
  void forget(GroupId group, Index first);
  // The group goes on from elsewhere, with `first` as its next index: all that the journal has of it is void, and forgotten.
  // Call it when the manifest that says so is durable, and what comes before `first`, too.
  //
  // A crash can come before this record is durable, or before a truncation whose new entries are forgotten already. Then a boot
  // finds a log that begins with a term below that of the entry before `first`: none of it continues that entry, and the host
  // calls this again.
  Lsn restart(GroupId group, Index first);
  // Forms batches while the window has room, and asks for the next file. Call once at the end of a step.
  void pump(node::DiskQueue& out);
  // A result that belongs to DiskOwner::journal.
  void on_disk(const io::DiskResult& result, node::DiskQueue& out);
  // Writes a batch without records, so that `synced` on disk catches up with durable(): when idle. Does
  // nothing while records are queued (their batch carries the mark) or the window or file is full.
  void mark_synced(node::DiskQueue& out);
  bool mark_is_due() const;  // durable() is above what any batch on disk says

  Lsn durable() const;           // all records up to here are durable
  Lsn last() const;              // last LSN handed out
  bool busy() const;             // batches are on their way to the disk
  bool has_room() const;         // nothing is queued and the window is not full: a good moment to batch
  bool waits_for_space() const;  // to make the next file
  void look_for_space();         // tries that again
  bool lacks_space() const;  // the next record has no place, or what is left is kept for others than clients
  bool failed() const;
  node::Stop failure() const;   // requires failed()
  std::uint64_t syncs() const;  // data syncs of batches asked for in this life
  std::uint64_t bytes() const;  // of all files, spare ones included
  std::uint64_t files() const;  // without them

  // It is larger than that, or waits for space.
  bool lacks_room(std::uint64_t bytes_max) const;
  // The oldest file had better go: for that reason, or because it lets a file go.
  bool is_pressed(std::uint64_t bytes_max) const;
  // Whose entries keep the oldest file: forget() of this one first. nullopt if it takes batches still.
  std::optional<GroupId> pinned_by() const;

  // Where an entry lies; nullopt until its record is durable, and outside the log.
  std::optional<Location> find(GroupId group, Index index) const;
  // The file of a place that find() named, for one read; it stays until end_read().
  io::FileId begin_read(std::uint64_t file_sequence);
  void end_read(std::uint64_t file_sequence);

  // What stands in front of one file's bodies for good, for whoever looks whether it still does.
  struct Zone {
    std::uint64_t file_sequence = 0;
    Geometry geometry;
    std::uint64_t end = 0;  // bytes, from the file's beginning on, that nothing is written to any more
    std::uint32_t identities = 0;
    std::vector<std::uint32_t> void_slots;  // of them: JournalFile
  };
  // Of the next file behind this one, up to the current one; nullopt: there is none.
  std::optional<Zone> zone_behind(std::uint64_t file_sequence) const;
  std::uint64_t first_file() const;
  std::uint64_t current_file() const;  // takes the next batch
  // This file is damaged: it goes, with all before it. Groups that keep them are named by pinned_by().
  void let_go(std::uint64_t file_sequence);
  bool lets_go() const;  // and it is not gone yet
  // Where the superblock is verified, and written anew. Opened by the first call; nullptr: that takes a while.
  PageTable* superblock(node::DiskQueue& out);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

// Checks one record as read from its place: header, stamp, identity, payload checksum. Returns the payload, a
// slice.
[[nodiscard]] std::expected<Bytes, RecoveryError> verify_record(const Bytes& record, const Stamp& stamp,
                                                                GroupId group, const EntryIdentity& identity,
                                                                const Location& at);

}  // namespace reel::journal
