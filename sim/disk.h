// The disk of one machine: files in memory that survive crashes. Per file there is what reads see (the
// cache), what is durable, and the ordered list of volatile operations between the two. Disks share full pages that
// are alike (recent_pages.h), others are kept without their zeros (packed_page.h), and pages of zeros take no memory.
//
// A crash draws the fate of every volatile operation and of every operation in flight
// (reference/simulation.md §6.4). The contract of io/ports/disk.h is asserted: overlap, alignment, unknown
// files.
//
// Beside crashes there are faults of three kinds: of sectors at rest (what was durable is damaged, and stays so until
// it is written again), of operations (the next one fails, or all of them for a while), and of the whole disk. Files are
// overwritten through direct I/O, so there is no cache that would show a process what the device has lost: a sector that
// is damaged or gone is so for everybody at once. Their cost is a flag per operation while none is on.
#pragma once

#include <algorithm>
#include <bitset>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "io/ports/checksum.h"
#include "io/ports/disk.h"
#include "io/ports/time.h"
#include "sim/decisions.h"
#include "sim/fault_kind.h"
#include "sim/pages.h"
#include "sim/recent_pages.h"

namespace reel::sim {

struct DiskOptions {
  io::Duration read_base = io::microseconds(60);
  io::Duration write_base = io::microseconds(70);
  io::Duration sync_base = io::microseconds(80);
  io::Duration jitter_mean = io::microseconds(20);  // exponential, on top of the base
  std::int64_t ns_per_kib = 500;                    // shared by all operations of the device
  std::uint64_t capacity_bytes = 0;                 // no_space beyond it; 0: no limit
};

// What a crash does to the disk. Without `power` the page cache survives (SIGKILL): only operations in flight
// are in doubt, and what was completed but not synced stays volatile, for a later power loss to take.
struct DiskCrash {
  bool power = false;
  bool loss = false;       // disk.crash_loss: with power, completed but unsynced operations may be lost
  bool torn = false;       // disk.crash_torn: a write in doubt may survive in part
  bool durable = false;    // disk.crash_durable: an operation in flight may survive
  bool dirents = false;    // disk.dirent_loss: with power, names that no directory sync covered may be undone
  bool lies = false;       // disk.lying_sync: with power, what a sync has confirmed while it lied may be lost
  bool data_only = false;  // `loss` spares names and sizes, as where those have a journal of their own
};

// What fault programs have switched on for one disk; rebuilt whenever a program starts or ends.
struct DiskFaults {
  bool sync_fails = false;  // disk.sync_error_sticky: every sync
  bool read_only = false;   // disk.read_only: whatever changes something
  // disk.full. Making a file fails; with some file systems overwriting fails, too, and with others the sync.
  bool full = false;
  bool full_at_write = false;
  bool full_at_sync = false;
  // Not 0: it is full only when it holds so much more than it did when this began. What is removed makes room.
  std::uint64_t room_bytes = 0;
};

// disk.read_outage: what is submitted before this time fails, and nothing that lies on the disk changes by it.
struct ReadOutage {
  io::Instant until{};
  bool reads = false;  // a path to the device is down
  bool opens = false;  // likewise, or no descriptor is left
};

// What befalls one request, and no other.
struct RequestFault {
  io::Duration delay{};  // disk.stall
  // disk.eio, disk.sync_error, disk.full, disk.denied; disk.short of a write.
  std::optional<FaultKind> fails{};
  bool cut_short = false;  // disk.short of a read
  // The same read has failed before: ever() takes that for disk.latent, as the process must.
  bool again = false;
};

constexpr bool changes_a_name(io::DiskVerb verb) {
  return verb == io::DiskVerb::create || verb == io::DiskVerb::remove || verb == io::DiskVerb::rename;
}
constexpr bool is_sync(io::DiskVerb verb) {
  return verb == io::DiskVerb::sync || verb == io::DiskVerb::sync_directory;
}
constexpr bool changes_something(io::DiskVerb verb) {
  return verb == io::DiskVerb::write || is_sync(verb) || changes_a_name(verb);
}

// One sector of a file.
struct DiskSector {
  std::string file;
  std::uint64_t page = 0;
  auto operator<=>(const DiskSector&) const = default;
};
// "manifest, sector 2".
[[nodiscard]] std::string describe(const DiskSector& sector);

class Disk {
 public:
  Disk(const DiskOptions& options, Decisions& decisions, FaultCounters& counters, RecentPages& recent,
       std::uint32_t machine)
      : options_(options), decisions_(decisions), counters_(counters), recent_(recent), machine_(machine) {}

  // Called by the world. ------------------------------------------------------------------------------------
  struct Submitted {
    std::uint32_t slot = 0;    // of the pending operation
    io::Instant done;          // when complete() is due, in world time
    std::uint64_t digest = 0;  // of the request
  };
  [[nodiscard]] Submitted submit(io::DiskRequest&& request, io::Instant now, const RequestFault& fault = {});
  // The operation takes effect and its slot is free again.
  [[nodiscard]] io::DiskResult complete(std::uint32_t slot);
  // Everything in flight and every handle is gone. The counters learn which kinds changed anything.
  void crash(const DiskCrash& how);

  // Faults. -------------------------------------------------------------------------------------------------
  // disk.latency: an exponential of this mean on top of every operation; zero ends it.
  void set_extra_latency(io::Duration mean) {
    extra_mean_ = mean;
    extra_fired_ = false;
  }
  // disk.stall: nothing completes before this time.
  void stall_until(io::Instant time) {
    stalled_until_ = time;
    stall_fired_ = false;
  }
  io::Instant stalled_until() const { return stalled_until_; }
  void set_faults(const DiskFaults& faults);
  const DiskFaults& faults() const { return faults_; }
  // disk.eio, disk.short, disk.sync_error: the next operation that can meet it does.
  void fail_next(FaultKind kind);
  // disk.eio of a list, open, create, rename or remove, after so many others. It has no effect.
  void fail_of_names(std::uint32_t after);
  void set_outage(const ReadOutage& outage) { outage_ = outage; }
  // disk.denied: until then the durable file of this name cannot be opened, whatever it is renamed to. Its handles go on working.
  void deny(const std::string& name, io::Instant until);
  bool is_denied(const std::string& name, io::Instant now) const;
  // No operation fails any more because of what was ordered before. Damage stays.
  void end_failures();
  // Of sectors at rest. Each requires settled().
  // Written, durable, and touched by nothing that is volatile or in flight.
  bool settled(const DiskSector& sector) const;
  // The same, or it has its place on the device and was never written. That will do for rot() and fail_reads().
  bool rests(const DiskSector& sector) const;
  std::vector<DiskSector> settled_sectors() const;
  void rot(const DiskSector& sector, FaultKind as = FaultKind::disk_rot);  // bits change
  void lose_write(const DiskSector& sector);  // what it held before its last write is back
  // So it is after lose_write(), until the next write.
  bool is_as_before_its_last_write(const DiskSector& sector) const;
  // The last write of `from` went to `to`.
  void misdirect_write(const DiskSector& from, const DiskSector& to);
  void fail_reads(const DiskSector& sector);           // disk.latent: EIO until it is written again
  std::vector<DiskSector> unreadable_sectors() const;  // of the files that a process sees
  // disk.scratch, which fires once: these sectors rot, and those cannot be read until they are written again.
  void scratch(std::span<const DiskSector> rotten, std::span<const DiskSector> unreadable);
  // Unless the sector is written first, its next read brings what it held before, or the bytes of another one. One at a time.
  void stale_once(const DiskSector& sector);
  void misread_once(const DiskSector& sector, const DiskSector& other);
  bool misread_is_due() const { return misread_.has_value(); }
  // disk.lying_sync: syncs succeed, and nothing becomes durable. What they have confirmed is safe but in a crash that `lies`, and
  // durable when this ends.
  void lie(bool on);
  bool has_lied() const { return lies_; }
  // How often it has lost what it had confirmed, by either of the two.
  std::uint64_t amnesias() const { return amnesias_; }
  // disk.old_copy: remembers what is durable now, as long as `on`.
  void keep_image(bool on);
  bool has_image() const { return image_.has_value(); }
  // As another program than the machine's has left it. Requires settled().
  void rewrite(const DiskSector& sector, io::Bytes page);
  // disk.lost_file; the machine is down, and the power is gone. Without `remains` the name goes, too.
  struct Remains {
    std::uint64_t size = 0;     // in sectors; at most what it was
    std::uint64_t content = 0;  // of those, so many stay what they are; the others are zeros
  };
  void lose_file(const std::string& name, std::optional<Remains> remains);
  // Of the whole disk; likewise.
  void restore_image();
  void wipe();
  // Another one takes its place: empty, honest, and nothing ever happened to it. Likewise.
  void replace();
  void exchange_with(Disk& other);
  // Counts a fault that was done to this disk from outside.
  void fired(FaultKind kind);
  // Did this kind ever meet this disk, or did it since the machine died last?
  bool ever(FaultKind kind) const { return ever_[static_cast<std::size_t>(kind)]; }
  bool in_this_life(FaultKind kind) const { return lately_[static_cast<std::size_t>(kind)]; }
  // True once per stall: an operation has to wait for its end.
  bool stall_begins_to_bite() { return !std::exchange(stall_fired_, true); }

  // Inspection and provisioning (tests, oracles, `init`): at rest, without events. --------------------------
  // A durable file with this content, zero-filled to `size` if that is longer; replaces one of this name. The
  // size is rounded up to whole sectors. The machine is down.
  void install(const std::string& name, std::span<const std::byte> content, std::uint64_t size = 0);
  [[nodiscard]] std::vector<io::FileEntry> files() const;  // as a process sees them
  // The name of each handle's file; empty if it has none any more.
  [[nodiscard]] std::vector<std::string> open_files() const;
  // What reads see, or what the loss of everything volatile would leave; nullopt if there is no such file.
  [[nodiscard]] std::optional<std::vector<std::byte>> visible(const std::string& name) const;
  [[nodiscard]] std::optional<std::vector<std::byte>> durable(const std::string& name) const;
  // Of what reads see, so many bytes from there on; none if a sector among them cannot be read. The file has them.
  [[nodiscard]] std::vector<std::byte> peek(const std::string& name, std::uint64_t offset,
                                            std::uint64_t bytes) const;
  // Sectors of the durable file of this name, 0 if there is none; and the content of one, without the zeros at its end.
  std::uint64_t durable_pages(const std::string& name) const;
  [[nodiscard]] io::Bytes durable_page(const DiskSector& sector) const;
  // Of all sectors that were read so far, as they are kept: their zeros cost nothing.
  std::uint64_t read_digest() const { return read_.value(); }
  // For people: "write of manifest, sectors 2..3". A request that is about to be submitted; one in flight; and the one that was
  // completed last, with its error if it had one.
  [[nodiscard]] std::string describe(const io::DiskRequest& request) const;
  [[nodiscard]] std::string describe_pending(std::uint32_t slot) const;
  [[nodiscard]] std::string describe_completed() const;
  std::size_t in_flight() const { return in_flight_; }
  std::size_t volatile_operations() const;
  // One of those is of a process that was killed: the present one sees it, and a power loss may still take it.
  bool caches_for_an_earlier_life() const;
  // 4 KiB pages that hold memory, in both images; a page that is in both counts twice.
  std::uint64_t pages_held() const;
  const DiskOptions& options() const { return options_; }
  void set_options(const DiskOptions& options) { options_ = options; }

 private:
  using Inode = std::uint32_t;
  static constexpr Inode kNoInode = UINT32_MAX;

  struct VolatileWrite {
    std::uint64_t first_page = 0;
    std::vector<Page> pages;
    std::uint64_t serial = 0;     // of its submission: keys the draws of its fate
    std::uint64_t completed = 0;  // position in the order of completions
    bool acknowledged = true;     // false: it was in flight at the crash
  };
  struct File {
    bool used = false;
    Pages visible;
    Pages durable;
    std::vector<VolatileWrite> writes;         // not yet synced, in order of completion
    Pages before;                              // what durable pages held before they were overwritten
    std::map<std::uint64_t, bool> unreadable;  // pages, and whether that has fired
    bool size_volatile = false;                // created, and not synced since
    bool removed = false;                      // its name was, at some time
    bool sparse = false;                       // its zeros take no space: a write may find none
    std::uint64_t created = 0;                 // completion of its create
    std::uint64_t serial = 0;                  // submission of its create
    std::uint64_t confirmed = 0;               // completions that a lying sync has covered
    io::Instant denied_until{};
  };
  struct VolatileName {
    bool create = false;  // or rename to this name; else remove
    std::string name;
    Inode inode = kNoInode;
    std::uint64_t serial = 0;
    std::uint64_t completed = 0;
    bool acknowledged = true;
    bool renames = false;
  };
  struct Pending {
    io::DiskRequest request;  // without its data
    std::vector<Page> pages;  // of a write
    Inode inode = kNoInode;
    std::uint64_t serial = 0;
    std::uint64_t covered = 0;  // completions that had happened at submission: what a sync covers
    std::optional<FaultKind> fails;
    bool cut_short = false;
    bool live = false;
  };
  struct Completed {
    io::DiskRequest request;
    Inode inode = kNoInode;
    io::DiskStatus status{};
  };
  enum class Fate : std::uint8_t { applied, lost, partial };

  io::Instant completion_time(const io::DiskRequest& request, io::Instant now);
  void check_contract(const io::DiskRequest& request, Inode inode) const;
  Inode inode_of(io::FileId file) const;
  std::string describe(const io::DiskRequest& request, Inode inode) const;
  std::string file_name_of(Inode inode) const;
  Inode new_inode(std::uint64_t pages);
  std::uint64_t used_bytes() const;
  void collect();
  void clear();

  struct Misread {
    FaultKind kind{};
    Inode inode = kNoInode;
    std::uint64_t page = 0;
    Page shows;
  };

  io::DiskStatus carry_out(Pending& pending, io::DiskResult& result);
  io::DiskStatus failure_of(const Pending& pending);
  bool met(FaultKind kind);
  void fail_write(const Pending& pending);
  void fail_sync(const Pending& pending);
  void shorten(io::DiskResult& result, const Pending& pending);
  void misread(const Pending& pending, io::Buffer& buffer);
  Inode durable_inode(const std::string& name) const;
  void change(const DiskSector& sector, Page page);
  void garble(const DiskSector& sector);

  io::DiskStatus create(const Pending& pending, io::DiskResult& result);
  io::DiskStatus open(const io::DiskRequest& request, io::DiskResult& result);
  io::DiskStatus remove(const Pending& pending);
  io::DiskStatus rename(const Pending& pending);
  io::DiskStatus change_name(const Pending& pending);
  bool make_durable(const VolatileName& name);
  bool has_room(const Pending& pending, std::uint64_t capacity_bytes) const;
  void close(io::FileId file);
  io::DiskStatus read(const Pending& pending, io::DiskResult& result);
  void write(Pending& pending, bool acknowledged);
  void sync(File& file, std::uint64_t covered);
  void sync_directory(std::uint64_t covered);

  void crash_in_flight(const DiskCrash& how);
  void crash_names(const DiskCrash& how);
  void crash_file(File& file, const DiskCrash& how);
  Fate fate_of_write(const VolatileWrite& write, const DiskCrash& how);
  bool name_survives(const VolatileName& name, const DiskCrash& how);
  bool survives(std::uint64_t serial, bool acknowledged, const DiskCrash& how);
  void keep_what_was_confirmed();
  void lose_what_was_confirmed();
  static void apply(Pages& image, const VolatileWrite& write);
  static void make_durable(File& file, VolatileWrite&& write);
  void tear(VolatileWrite& write, const Pages& image, bool cached);
  Page damaged(const Page& before, const Page& after, std::uint64_t key);
  std::uint64_t draw(Choice kind, std::uint32_t place, std::uint64_t counter, std::uint64_t bound) {
    return decisions_.below({kind, place, machine_, counter}, bound);
  }
  static std::vector<std::byte> content_of(const Pages& pages);

  DiskOptions options_;
  Decisions& decisions_;
  FaultCounters& counters_;
  RecentPages& recent_;
  std::uint32_t machine_;

  std::vector<File> inodes_;
  std::vector<Inode> free_inodes_;
  std::map<std::string, Inode> visible_names_;
  std::map<std::string, Inode> durable_names_;
  std::vector<VolatileName> names_;                    // not yet synced, in order of completion
  std::vector<std::pair<io::FileId, Inode>> handles_;  // a handful: scanned
  std::vector<Pending> pending_;
  std::vector<std::uint32_t> free_pending_;
  Completed completed_;
  std::size_t in_flight_ = 0;
  std::uint64_t submissions_ = 0;
  std::uint64_t completions_ = 0;
  std::uint64_t crashed_at_ = 0;  // completions before the last crash
  io::Hasher read_;
  io::Duration extra_mean_;
  bool extra_fired_ = false;
  bool stall_fired_ = false;
  io::Instant stalled_until_;
  io::Instant busy_until_;
  ReadOutage outage_;
  DiskFaults faults_;
  std::uint64_t full_at_bytes_ = 0;  // by faults_.room_bytes
  std::bitset<kFaultKinds> next_;    // what the next operation meets
  std::optional<std::uint32_t> names_before_failure_;
  bool troubled_ = false;  // anything of the three is on
  std::optional<Misread> misread_;
  struct ImageFile {
    std::string name;
    Pages pages;
    bool sparse = false;
  };
  std::optional<std::vector<ImageFile>> image_;
  bool image_of_a_lie_ = false;  // it may lack what syncs had confirmed
  bool lies_ = false;
  std::uint64_t lies_since_ = 0;       // completions that had happened before
  std::uint64_t names_confirmed_ = 0;  // that a lying sync of the directory has covered
  std::bitset<kFaultKinds> ever_;
  std::bitset<kFaultKinds> lately_;
  std::uint64_t amnesias_ = 0;
  std::uint64_t damages_ = 0;  // counts draws
};

}  // namespace reel::sim
