// The small durable tables beside the journal, all of them PageTables: pages of one 4 KiB sector each, in two
// generations of two copies, the newest never overwritten in place (recovery.md, correction 3).
//
//   superblock   who this directory belongs to, and the incarnation: raised and synced before Boot; later in a life the
//                journal writes it, whenever it gives files back
//   hardstate    term and vote of every group: synced before the first vote or acknowledgement of a term; and the latest lives
//                of this node's peers
//   manifest     every group's first index, a lower bound of its commit index, and its configuration
//
// A page with no readable copy makes the node refuse to start (`unreadable`): promises are personal, and
// nobody else can tell them. A page whose newer generation is torn is read from the older: the newer was
// never acknowledged.
#pragma once

#include <expected>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "node/disk_queue.h"
#include "node/journal/journal.h"
#include "node/journal/page_table.h"
#include "node/raft/quorum.h"
#include "node/types.h"

namespace reel::journal {

struct SuperblockContent {
  io::ClusterId cluster;
  NodeId node;
  Incarnation incarnation;
  Front front{};  // of the journal; Formatter: there is only one
  bool operator==(const SuperblockContent&) const = default;
};

// Opens the superblock, checks it against who we think we are, raises the incarnation by one, syncs.
class Superblock {
 public:
  // cluster or node 0: take what the disk says.
  Superblock(io::ClusterId cluster, NodeId node);
  void start(node::DiskQueue& out);
  void on_disk(const io::DiskResult& result, node::DiskQueue& out);
  bool done() const;
  std::expected<SuperblockContent, RecoveryError> take();  // with the raised incarnation

 private:
  PageTable table_;
  std::optional<SuperblockContent> raised_;
};

class HardStateTable {
 public:
  explicit HardStateTable(const Stamp& stamp, const Rares& rare = {});
  void recover(node::DiskQueue& out);
  bool recovered() const;
  std::optional<RecoveryError> error() const;
  HardState get(
      GroupId group) const;  // as saved last, durable or not; for a group never saved {0, 0}, or forgotten

  // This directory was made anew: of every group that it has no state of, the node may have promised something that nobody knows
  // any more. From trust_new_groups() on such a group is a new one. Requires that what has been saved for all older ones is
  // durable.
  bool distrusts_new_groups() const { return home_.contains(kAnyGroup); }
  void trust_new_groups();

  // The latest life that was heard of each of the first kPeersMax peers (node/peer_lives.h).
  std::map<NodeId, Incarnation> lives() const;
  void save_life(NodeId peer, Incarnation life);
  bool are_lives_durable() const { return saved_ >= last_life_; }

  // Saves and syncs; several saves in one step share writes and sync. Numbers rise from 1. Requires that the
  // term does not fall and that a vote does not change within a term.
  std::uint64_t save(GroupId group, const HardState& state);
  void pump(node::DiskQueue& out);
  void on_disk(const io::DiskResult& result, node::DiskQueue& out);
  std::uint64_t saved() const;           // every save up to this number is durable
  bool failed() const;                   // for ever: also when full()
  bool full() const { return full_; }    // there is no room for another group
  PageTable& table() { return table_; }  // to be verified

 private:
  static constexpr GroupId kAnyGroup{0};  // stands for those without a state of their own
  using Entries = std::map<GroupId, HardState>;
  void read_pages();
  std::size_t page_of(GroupId group);

  PageTable table_;
  Rares rare_;
  bool read_ = false;
  std::vector<Entries> pages_;
  std::map<GroupId, std::size_t> home_;
  std::uint64_t last_save_ = 0;
  std::uint64_t last_life_ = 0;  // the number of its save
  std::uint64_t in_round_ = 0;
  std::uint64_t saved_ = 0;
  bool full_ = false;
};

struct GroupManifest {
  GroupId group;
  Index first{1};
  Index commit;  // a lower bound, and durable on this node (Recovery relies on it)
  raft::Configuration configuration;
  // tag_of() the term at `commit`. A disk that loses what it has confirmed may bring back an entry that had been cut from there.
  std::uint16_t commit_tag = 0;
  // Of the entry before `first`: a node can begin its log without any sealed file. 0: there is none, or an earlier version did not say.
  Term base_term{};

  GroupMarks marks() const { return {first, commit, commit_tag}; }
  void raise_commit(EntryId entry) {
    if (entry.index <= commit) return;
    commit = entry.index;
    commit_tag = tag_of(entry.term);
  }
  bool operator==(const GroupManifest&) const = default;
};

class Manifest {
 public:
  explicit Manifest(const Stamp& stamp, const Rares& rare = {});
  void recover(node::DiskQueue& out);
  bool recovered() const;
  std::optional<RecoveryError> error() const;
  const std::map<GroupId, GroupManifest>& groups() const;

  // Replaces what is known of one group; written and synced lazily by pump(), newest content wins. Numbers rise from 1.
  std::uint64_t update(const GroupManifest& group);
  std::uint64_t saved() const { return saved_; }  // every update of this life up to this number is durable
  void pump(node::DiskQueue& out);
  void on_disk(const io::DiskResult& result, node::DiskQueue& out);
  bool failed() const;  // for ever: also when full()
  bool full() const { return full_; }
  PageTable& table() { return table_; }  // to be verified

 private:
  struct Stored {
    std::uint64_t revision = 0;  // of all copies of a group the one with the highest counts
    Bytes encoded;
  };
  using Entries = std::map<GroupId, Stored>;
  void read_pages();
  void begin_round();
  bool place(std::size_t page, GroupId group, const Stored& stored);
  bool move_to(std::size_t page, GroupId group, const Stored& stored);
  void put(std::size_t page);

  PageTable table_;
  Rares rare_;
  bool read_ = false;
  std::map<GroupId, GroupManifest> groups_;
  std::vector<Entries> pages_;
  std::map<GroupId, std::size_t> home_;
  // A group that outgrew its page is removed from the old one only when it is durable in the new one.
  std::vector<std::pair<std::size_t, GroupId>> moved_;
  std::vector<std::pair<std::size_t, GroupId>> moved_in_round_;
  // A sync that lies may keep the second step of a move and lose the first. So pages say that the groups from 1 up to this one were
  // durable when one last left a page.
  std::uint32_t groups_min_ = 0;
  std::uint32_t groups_in_round_ = 0;
  std::uint64_t revision_ = 0;
  std::uint64_t in_round_ = 0;
  std::uint64_t saved_ = 0;
  bool full_ = false;
};

// How many groups of this configuration the tables of such a directory have room for.
[[nodiscard]] std::uint32_t groups_max(const Options& options, const raft::Configuration& configuration);

class FileMaker;

// What the node did before its directory is made.
enum class Past : std::uint8_t {
  none,  // nothing: the cluster is new
  lost,  // nobody knows: it takes part when the others have told it what it forgot (raft/readmission.cc)
};

// Makes a data directory: hardstate, manifest and the first journal file, each synced, then the superblock,
// so a directory that was only half made is refused as empty. Refuses a directory that holds anything. The
// life that formats is `who.incarnation`; the first one that boots raises it. After a lost past it has to be above all earlier
// ones.
class Formatter {
 public:
  Formatter(const SuperblockContent& who, const Options& options, std::vector<GroupManifest> groups,
            Past past = Past::none);
  Formatter(Formatter&&) noexcept;
  Formatter& operator=(Formatter&&) noexcept;
  ~Formatter();
  void start(node::DiskQueue& out);
  void on_disk(const io::DiskResult& result, node::DiskQueue& out);
  bool done() const;
  std::expected<void, RecoveryError> take();

 private:
  enum class Step : std::uint8_t {
    idle,
    listing,
    tables,
    tables_written,
    tables_synced,
    journal,
    superblock,
    superblock_written,
    superblock_synced,
    directory,
    done
  };
  struct TableFile {
    PageKind kind{};
    io::FileId file;
    std::vector<std::vector<std::byte>> contents;
  };
  void advance(node::DiskQueue& out);
  void create(const TableFile& table, node::DiskQueue& out);
  void write(const TableFile& table, node::DiskQueue& out);
  void submit(io::DiskRequest request, node::DiskQueue& out);
  void fail(RecoveryError::Code code, std::string text);

  Stamp stamp_;
  Options options_;
  Past past_;
  std::vector<GroupManifest> groups_;
  Step step_ = Step::idle;
  std::vector<io::DiskOpId> awaited_;
  std::vector<TableFile> tables_;
  TableFile superblock_;
  std::unique_ptr<FileMaker> maker_;
  std::optional<RecoveryError> error_;
};

// The contents of the pages. Decoding refuses everything that encoding would not have made.
struct StoredSuperblock {
  Incarnation incarnation;
  Front front;
  bool operator==(const StoredSuperblock&) const = default;
};
inline constexpr std::size_t kSuperblockBytes = 48;  // 8 before any file was given back
[[nodiscard]] std::vector<std::byte> encode_superblock(Incarnation incarnation, const Front& front = {});
[[nodiscard]] std::optional<StoredSuperblock> decode_superblock(std::span<const std::byte> content);
inline constexpr std::size_t kHardStatesPerPage = (kPageContentMax - 8) / 24;
// Lives of peers are kept as if they were votes, of groups behind the last one that can be: the term is the life.
inline constexpr std::uint32_t kPeersMax = 64;
// Group 0 stands for all without an entry, and may only be forgotten.
[[nodiscard]] std::vector<std::byte> encode_hard_states(const std::map<GroupId, HardState>& states);
[[nodiscard]] std::optional<std::map<GroupId, HardState>> decode_hard_states(
    std::span<const std::byte> content);
struct StoredManifest {
  std::uint64_t revision = 0;
  GroupManifest group;
  bool operator==(const StoredManifest&) const = default;
};
inline constexpr std::size_t kManifestHeadBytes = 8;  // of a page's content
[[nodiscard]] Bytes encode_manifest_entry(const StoredManifest& stored);
[[nodiscard]] std::optional<std::vector<StoredManifest>> decode_manifests(std::span<const std::byte> content);

}  // namespace reel::journal
