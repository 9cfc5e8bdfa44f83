// All that lies sealed on one node's disk, of all its groups.
//
// A reader asks for what it wants and gets it if it is in memory. If not, it hears Lack::pending: the block is
// read, once for all who want it, and when its group is among take_served() the reader asks again, before the next
// result comes. So the archive knows no readers, and one that goes away leaves nothing behind; whoever hosts them
// bounds how many there are.
//
// What cannot be read, or is not what it should be, is tried twice more and then remembered as damaged. Damage is
// no refusal to start: damages() says which entries have to come from other replicas. Whoever repairs a file makes it anew
// beside the damaged one, which serves what it still has until then, and has it replaced. A file of another node's, or of
// a newer version, stops the start: it is not this node's to remove. So does a disk that does not take the seal of a whole file.
// A file that cannot be opened may be whole, and the cause the same on all replicas (a wrong owner): reopen() tries it again.
//
// Memory: cache_bytes of blocks, but always the newest one, and the indexes of files_open_max files, each about a
// thousandth of what the file holds.
#pragma once

#include <deque>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "node/disk_queue.h"
#include "node/knob.h"
#include "node/segments/block.h"
#include "node/segments/file_check.h"

namespace reel::segments {

struct ArchiveOptions {
  REEL_KNOBS(ArchiveOptions, "archive");
  REEL_KNOB(std::uint64_t, cache_bytes, 32u << 20, 1u << 12, 1u << 20)
  REEL_KNOB(std::uint32_t, read_ahead, 2, 0, 4)            // blocks, for whoever reads on in a file
  REEL_KNOB(std::uint32_t, reads_in_flight_max, 16, 1, 8)  // of blocks; at least 1
  // At least 1. More only if all of them were read from at once, or the scrubber waits for one; and until one is opened or verified.
  REEL_KNOB(std::uint32_t, files_open_max, 64, 1, 8)
};

using CommitTime = io::Strong<struct CommitTimeTag>;  // nanoseconds, as in log::EntryHeader
// The entry with this index, with this transaction, or with the first transaction of this time or later.
using Target = std::variant<Index, TxnId, CommitTime>;

enum class Lack : std::uint8_t {
  pending,  // ask again when the group is served
  before,   // history begins later; there is no such file any more
  beyond,   // not here yet: the journal has it
  damaged,  // other replicas have it
};

struct Damage {
  FileName file;      // missing: as a file would be called that begins there
  Problem problem{};  // never unsupported or foreign: those stop the start
  // Of a snapshot both are where it was taken. 0: all content is whole, and a seal or the index is not.
  Index first;
  Index last;  // 0: nothing follows that would say it
  // Of a segment, in a history that is known to reach so far.
  Index last_or(Index end) const { return last.value > 0 ? last : end; }
  bool operator==(const Damage&) const = default;
};

struct ArchiveTotals {
  std::uint64_t files = 0;  // whole ones
  std::uint64_t blocks = 0;
  std::uint64_t raw_bytes = 0;
  std::uint64_t stored_bytes = 0;
  std::uint64_t damaged = 0;       // files and blocks
  std::uint64_t cached_bytes = 0;  // in memory
  std::uint64_t blocks_read = 0;   // from the disk, in this life
  bool operator==(const ArchiveTotals&) const = default;
};

class Archive {
 public:
  Archive(const Stamp& stamp, const ArchiveOptions& options);

  // Once, before anything else: looks at one or two sectors of each sealed file, removes those that were never
  // done, and makes sure that what it found is durable.
  void recover(node::DiskQueue& out);
  bool recovered() const { return boot_ == Boot::done; }
  // recover() came to nothing: the directory fails, or holds what this node may neither read nor remove. A sentence.
  const std::optional<std::string>& failure() const { return failure_; }
  bool device_failed() const { return device_failed_; }  // that is why

  // False if the result is not one of its own: then it belongs to a writer.
  bool on_disk(const io::DiskResult& result, node::DiskQueue& out);
  // Groups whose readers should ask again.
  [[nodiscard]] std::set<GroupId> take_served() { return std::exchange(served_, {}); }

  // ---- files, once recovered

  // What a writer has written(). Requires that the name is free but for that file.
  void add(const Seal& seal);
  // What a writer has left_behind(). It counts as damaged, as does whatever cannot be removed, until somebody tries again.
  // A file that is known here stays what it is.
  void add_leftover(const FileName& name);
  // Forgets the file at once, whole or damaged, and removes it in the background; nothing happens if there is none.
  void remove(const FileName& name, node::DiskQueue& out);
  // What a writer has written() as a successor takes the place of the file of this name, be that whole, damaged or missing. A
  // crash leaves one of them. Whoever reads the group waits meanwhile. The successor may be the last copy, so it is never given up: where
  // the disk refuses, it stalls, and counts as damage that no reader waits for.
  void replace(const Seal& successor, node::DiskQueue& out);
  // Goes on with those that have stalled; false if there are none.
  bool resume_replacing(GroupId group, node::DiskQueue& out);
  // Looks again, as a boot does, at the files that could not be opened; false if there are none. Those that are sealed now no longer
  // count as damaged, unless another segment has got some of their entries. One that ends behind `last` is left for a later call.
  // Requires !is_busy(), and that nobody writes a segment of entries up to `last`.
  bool reopen(GroupId group, Index last, node::DiskQueue& out);
  // Until replace() or reopen() has ended, or the removal of a stray. Meanwhile nobody may begin a successor.
  [[nodiscard]] bool is_busy(GroupId group) const;
  // An error has left the successor of this file on the disk, unfinished.
  void add_stray(const FileName& name) { strays_.try_emplace(name); }
  // For when nothing of the group is left to mend. True if there are any: call it again later, since the disk may refuse.
  // Requires !is_busy(), and that no successor is being written.
  [[nodiscard]] bool remove_strays(GroupId group, node::DiskQueue& out);
  // This file, or a later one of its group and kind, is on its way out. Until that has ended, nobody may make one of its name.
  [[nodiscard]] bool removes_from(const FileName& first) const;
  // A snapshot of this entry or a later one that a life before had begun to bring (FileWriter::start_draft): it belongs to the caller
  // now, who goes on with it or leaves it to the next boot.
  [[nodiscard]] std::optional<Seal> take_draft(GroupId group, Index wanted);
  // Of entries up to this one: they are in the way of what is made here.
  void remove_drafts(GroupId group, Index last, node::DiskQueue& out);
  // Nothing is left of a file of this name: a writer may make one.
  [[nodiscard]] bool free(const FileName& name) const;
  // Of a file that is there, and of which no seal will do: why.
  [[nodiscard]] std::optional<Problem> broken(const FileName& name) const;
  // All that is known against this file is that it could not be opened.
  [[nodiscard]] bool is_unopened(const FileName& name) const { return unopened_.contains(name); }
  [[nodiscard]] bool has_unopened(GroupId group, FileKind kind, Index from = {}) const;
  [[nodiscard]] std::size_t unopened() const { return unopened_.size(); }
  // One segment holds all of these entries, and no damage of it is known.
  [[nodiscard]] bool has_whole_segment(GroupId group, Index first, Index last) const;
  // The whole ones, in the order of their indexes.
  [[nodiscard]] std::vector<Summary> files(GroupId group, FileKind kind) const;
  // The whole segments of a group by number, from the oldest on; nullptr: there are not so many. Valid until the next call that
  // is not const.
  [[nodiscard]] const Summary* segment(GroupId group, std::size_t number) const;
  // Of all of them together, as they lie there.
  [[nodiscard]] std::uint64_t segment_bytes(GroupId group) const;
  // Of all groups, the next one in the order of names.
  [[nodiscard]] std::optional<Summary> next_file(const FileName& after) const;
  // Behind the group's last segment: where the next one begins. nullopt: it has none.
  [[nodiscard]] std::optional<Position> end(GroupId group) const;
  // The same; without any, where a log begins.
  [[nodiscard]] Position reach(GroupId group) const { return end(group).value_or(Position{}); }
  // The entry before `first`, if a segment ends or begins there.
  [[nodiscard]] std::optional<EntryId> entry_before(GroupId group, Index first) const;
  // Some of ArchiveTotals::damaged is of this group.
  [[nodiscard]] bool is_damaged(GroupId group) const { return damaged_.contains(group); }
  // Between two of its whole segments, of which the later one begins with transaction `from` or behind it. Looks at its holes only.
  [[nodiscard]] bool has_hole(GroupId group, TxnId from = {}) const;
  // Either of the two; else there are no damages(). Cheap enough for each result of the disk.
  [[nodiscard]] bool needs_mending(GroupId group) const { return is_damaged(group) || has_hole(group); }
  // What is known so far: files at once, blocks when somebody reads them. In order. Looks at all files of the group.
  [[nodiscard]] std::vector<Damage> damages(GroupId group) const;
  // One of those is an error of the device, which may pass.
  [[nodiscard]] bool is_unreadable(GroupId group, FileKind kind) const;
  // Entries [first, last], all of them, without any known damage.
  [[nodiscard]] bool holds(GroupId group, Index first, Index last) const;
  [[nodiscard]] ArchiveTotals totals() const;
  // Where damage was met since the last call, the last kFoundMax times.
  struct Found {
    FileName file;
    std::uint64_t offset = 0;  // in it
  };
  [[nodiscard]] std::vector<Found> take_found() { return std::exchange(found_, {}); }

  // ---- content, once recovered

  // The block of a segment that holds the target. Valid until the next call that is not const; payloads as long as
  // they are held.
  [[nodiscard]] std::expected<const EntryBlock*, Lack> read(GroupId group, const Target& target,
                                                            node::DiskQueue& out);
  // Reads a block of a whole file, or behind the last one its index and both seals, and holds them against their checksums. What
  // is wrong stands among damages() then; nothing is kept in memory. False: not yet, ask again when the group is served.
  [[nodiscard]] bool verify(const FileName& name, std::uint32_t block, node::DiskQueue& out);
  // The next part of a snapshot's stream: blocks [0, Summary::blocks).
  [[nodiscard]] std::expected<Bytes, Lack> read_snapshot(const FileName& name, std::uint32_t block,
                                                         node::DiskQueue& out);
  // A block as it lies in the file, head included, for another node's add_stored(); its checksums hold.
  [[nodiscard]] std::expected<Bytes, Lack> read_stored(const FileName& name, std::uint32_t block,
                                                       node::DiskQueue& out);
  // The same, of the segment's block that holds this entry.
  [[nodiscard]] std::expected<Bytes, Lack> read_stored(GroupId group, Index index, node::DiskQueue& out);

 private:
  enum class Boot : std::uint8_t { idle, listing, placing, checking, syncing, done };
  enum class Form : std::uint8_t { content, stored, verified };  // the last is not kept
  struct BlockKey {
    FileName file;
    std::uint32_t block = 0;
    Form form{};
    auto operator<=>(const BlockKey&) const = default;
  };
  struct Item {
    std::optional<EntryBlock> entries;  // of a segment's content
    Bytes bytes;                        // of all else
    std::uint64_t charge = 0;
    std::uint64_t used = 0;
  };
  struct File {
    enum class Open : std::uint8_t { closed, opening, indexing, ready } open{};
    Seal seal;
    io::FileId handle;
    std::uint64_t used = 0;
    // It is opened to be verified. Readers ask again at once, but the scrubber at its own pace: they could close its file every time.
    bool awaited = false;
    std::uint32_t wanted = 0;    // blocks
    std::uint32_t requests = 0;  // in flight
    std::uint32_t attempts = 0;  // to open it and to read its index, that failed
    std::vector<BlockPlace> index;
    std::optional<Problem> problem;           // of the file or its index: nothing in it can be found
    std::map<std::uint32_t, Damage> damages;  // by block
  };
  // A file on its way out of the directory, as soon as no request of it is in flight.
  struct Leaving {
    bool open = false;
    bool removed = false;
    io::FileId handle;
    std::uint32_t requests = 0;
    std::optional<Seal> successor;  // takes its place
    bool placed = false;
    bool stalled = false;  // with a successor, and nothing is in flight
  };
  // Of one group, a file at a time, in the order of names.
  struct Reopening {
    FileCheck check;
    Index last;
  };
  enum class Purpose : std::uint8_t { open, index, block, close, leave, verify };
  enum Part : std::uint32_t { kFirstSeal, kIndex, kLastSeal, kParts };  // of a file, around its blocks
  struct Op {
    Purpose purpose{};
    BlockKey key;
    std::uint32_t attempts = 0;
  };

  // Recovery.
  bool on_boot(const io::DiskResult& result, node::DiskQueue& out);
  void on_list(const io::DiskResult& result, node::DiskQueue& out);
  void on_placed(const io::DiskResult& result, node::DiskQueue& out);
  void check_more(node::DiskQueue& out);
  void take(FileCheck& check);
  void fail(const std::string& what, io::DiskVerb verb, io::DiskStatus status);
  void fail(const io::DiskResult& result);
  bool reopen_from(const FileName& first, Index last, node::DiskQueue& out);
  bool on_reopening(const io::DiskResult& result, node::DiskQueue& out);
  void take_back(const Reopening& done);
  bool overlaps(const Summary& summary) const;

  // Files.
  std::expected<File*, Lack> locate(GroupId group, const Target& target);
  std::expected<std::pair<File*, BlockKey>, Lack> find(GroupId group, const Target& target, Form form,
                                                       node::DiskQueue& out);
  bool broken_within(GroupId group, Index after, Index last) const;
  std::expected<void, Lack> make_ready(File& file, node::DiskQueue& out);
  void open(File& file, node::DiskQueue& out);
  void close_idle(std::size_t kept, node::DiskQueue& out);
  void close(File& file, node::DiskQueue& out);
  void read_index(File& file, node::DiskQueue& out);
  void on_open(File& file, const io::DiskResult& result, node::DiskQueue& out);
  void on_index(File& file, const io::DiskResult& result, node::DiskQueue& out);
  void give_up(File& file, Problem problem);
  void mind_hole_before(const std::vector<File*>& run, std::vector<File*>::const_iterator segment);
  void count_damage(GroupId group, std::int64_t more);
  void note_found(const FileName& file, std::uint64_t offset);
  void remove(const FileName& name, std::optional<Seal> successor, node::DiskQueue& out);
  void on_leaving(const Op& op, const io::DiskResult& result, node::DiskQueue& out);
  void leave(const FileName& name, node::DiskQueue& out);
  bool may_bring_back(GroupId group) const;
  bool on_stray(const io::DiskResult& result);

  // Blocks.
  std::expected<const Item*, Lack> read(File& file, const BlockKey& key, node::DiskQueue& out);
  std::expected<Bytes, Lack> read_bytes(const BlockKey& key, node::DiskQueue& out);
  void want(File& file, const BlockKey& key, node::DiskQueue& out);
  std::uint32_t blocks_ahead(const BlockKey& key) const;
  void read_ahead(File& file, const BlockKey& key, node::DiskQueue& out);
  void submit_wanted(node::DiskQueue& out);
  void submit_block(const BlockKey& key, std::uint32_t attempts, node::DiskQueue& out);
  void on_block(File& file, const Op& op, const io::DiskResult& result, node::DiskQueue& out);
  void verify_part(File& file, std::uint32_t part, std::uint32_t attempts, node::DiskQueue& out);
  void on_verified(File& file, const Op& op, const io::DiskResult& result, node::DiskQueue& out);
  bool belongs(const File& file, std::uint32_t block, const BlockHead& head) const;
  std::expected<Item, Problem> decode(const File& file, const BlockKey& key, const io::DiskResult& result);
  void note_damage(File& file, std::uint32_t block, std::uint64_t offset, Problem problem);
  void keep(const BlockKey& key, Item item);
  void touch(const BlockKey& key, Item& item);
  void forget(const FileName& name);
  io::DiskOpId submit(io::DiskRequest request, const Op& op, node::DiskQueue& out);

  Stamp stamp_;
  ArchiveOptions options_;
  Decompressor decompressor_;

  Boot boot_ = Boot::idle;
  std::uint32_t attempts_ = 0;                                // to list the directory, that failed
  io::DiskOpId awaited_;                                      // of the directory
  std::deque<std::pair<FileName, std::uint64_t>> unchecked_;  // and their sizes
  std::set<io::DiskOpId> placing_;                            // successors that a crash left
  std::vector<FileCheck> checks_;                             // running
  std::optional<std::string> failure_;
  bool device_failed_ = false;

  std::map<FileName, File> files_;
  std::map<GroupId, std::vector<File*>> runs_;      // segments in order; never empty
  std::map<GroupId, std::uint64_t> segment_bytes_;  // of each run
  std::set<FileName> behind_holes_;     // of the runs: those that begin later than the one before ends
  std::map<FileName, Problem> broken_;  // without a seal that holds
  std::map<FileName, std::uint64_t> unopened_;  // the sizes of those, in either table, whose open has failed
  std::map<GroupId, Reopening> reopenings_;
  std::map<FileName, Seal> drafts_;
  std::map<FileName, Leaving> leaving_;
  std::map<FileName, io::DiskOpId> strays_;  // and their removals in flight, or 0
  std::set<FileName> open_;
  ArchiveTotals totals_;
  std::map<GroupId, std::int64_t> damaged_;  // of the totals; never 0
  static constexpr std::size_t kFoundMax = 16;
  std::vector<Found> found_;

  std::map<BlockKey, Item> cache_;
  std::map<std::uint64_t, BlockKey> by_use_;
  std::uint64_t clock_ = 0;  // counts uses of files and items
  std::set<BlockKey> wanted_;
  std::deque<BlockKey> waiting_;  // of them, not yet asked for
  std::uint32_t in_flight_ = 0;   // reads of blocks
  std::map<io::DiskOpId, Op> ops_;
  std::set<GroupId> served_;
};

}  // namespace reel::segments
