// A small durable table of pages, one sector each: two generations of two copies, a whole copy of the newest
// never overwritten.
//
// Page p of a table of n pages has its copy c of generation g at sector ((g mod 2) * 2 + c) * n + p: the four
// lie far apart, and generation g + 1 overwrites g - 1. A round writes both copies of every changed page,
// awaits them, syncs. So of every acknowledged generation two copies are whole, a torn round leaves the one
// before it, and a generation with a single whole copy after a crash gets its second one before anything else
// is done. The page's layout is drawn in FORMAT.md.
//
// A read can go wrong, too; a stale one shows a table that is whole, as it was one round before. So a boot reads all of it twice,
// and of each sector the later page counts. A copy that stays unreadable may be half of a round that
// never ended: the boot writes the next generation, so that it cannot come back. If that round ends half way too, two copies of one
// generation differ. Neither was acknowledged; that of the later life counts.
//
// While the table is open its content is in memory: copies that rot meanwhile are written anew by verify(), all four of a page if
// need be. A boot that found only the older generation whole would forget what the newer one had promised.
//
// What two copies cannot do: if both of the newest generation go before a verify() or a round comes, a boot notices only a device error
// beside a copy that is not whole. Two that rot read like a torn round. A device error beside a lost write reads like one bad sector of
// the older generation, which must not cost a directory. Either is amnesia, as a sync that lies is.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/disk_queue.h"
#include "node/journal/format.h"
#include "node/journal/journal.h"

namespace reel::journal {

enum class PageKind : std::uint32_t { superblock = 1, hard_state = 2, manifest = 3 };
inline constexpr std::array<PageKind, 3> kPageKinds{PageKind::hard_state, PageKind::manifest,
                                                    PageKind::superblock};
// The name of its file.
[[nodiscard]] const char* table_name(PageKind kind);

inline constexpr std::size_t kPageHeadBytes = 72;
inline constexpr std::size_t kPageContentMax = kSectorBytes - kPageHeadBytes - 16;
inline constexpr std::uint64_t kPageSectors = 4;  // two generations of two copies

struct Page {
  PageKind kind{};
  Stamp stamp;
  std::uint64_t page = 0;
  std::uint64_t offset = 0;        // of this copy, bytes
  std::uint64_t generation = 0;    // at least 1
  std::vector<std::byte> content;  // at most kPageContentMax
  std::uint32_t pages = 0;         // of its table; 0: an earlier version wrote it, which did not say
  bool operator==(const Page&) const = default;
};
void encode_page(const Page& page, std::span<std::byte, kSectorBytes> out);
[[nodiscard]] std::expected<Page, DecodeError> decode_page(std::span<const std::byte> sector);

// Where a copy lies, bytes.
[[nodiscard]] constexpr std::uint64_t page_at(std::uint64_t pages, std::uint64_t page,
                                              std::uint64_t generation, std::uint64_t copy) {
  return ((generation % 2 * 2 + copy) * pages + page) * kSectorBytes;
}
// For whoever looks at a table from outside: the whole copies of what a boot would choose for this page; none, one or two. `read`
// gives the page that lies at an offset, if it is whole.
[[nodiscard]] std::vector<Page> newest_copies(
    PageKind kind, std::uint64_t pages, std::uint64_t page,
    const std::function<std::expected<Page, DecodeError>(std::uint64_t)>& read);
// The first generation of a whole new table, as two writes for a file of zeros (Formatter).
[[nodiscard]] std::vector<io::DiskRequest> first_generation(
    PageKind kind, const Stamp& stamp, io::FileId file, const std::vector<std::vector<std::byte>>& contents);

class PageTable {
 public:
  // cluster or node 0 in `stamp`: take what the pages say.
  PageTable(node::DiskOwner owner, PageKind kind, const Stamp& stamp);

  void recover(node::DiskQueue& out);
  bool recovered() const { return step_ == Step::ready; }
  const std::optional<RecoveryError>& error() const { return error_; }
  void refuse(RecoveryError error);  // its content makes no sense to its owner

  // After recovered().
  const Stamp& stamp() const { return stamp_; }
  void become(const Stamp& stamp) { stamp_ = stamp; }  // of pages written from now on
  std::size_t pages() const { return pages_.size(); }
  const std::vector<std::byte>& content(std::size_t page) const { return pages_[page].content; }
  void put(std::size_t page, std::vector<std::byte> content);
  // Starts a round if something changed and none is running; true if it did.
  bool pump(node::DiskQueue& out);
  void on_disk(const io::DiskResult& result, node::DiskQueue& out);
  // Changes that were put() before the last pump() that returned true are durable.
  bool round_running() const { return !awaited_.empty(); }
  bool failed() const { return failure_ != io::DiskStatus::ok; }
  // What the first write or sync that failed ended with, and what to do. Requires failed().
  std::string failure() const;

  // Nothing is read or written, nor waits for it.
  bool at_rest() const {
    return recovered() && !failed() && awaited_.empty() && reads_.empty() && changed_.empty();
  }
  // Reads all copies of `count` pages from `first` on again; what does not hold is written anew by the next rounds, which begin
  // when all is read. Requires at_rest().
  void verify(std::size_t first, std::size_t count, node::DiskQueue& out);
  // Offsets of copies that were whole once and did not hold.
  [[nodiscard]] std::vector<std::uint64_t> take_damages() { return std::exchange(damages_, {}); }

 private:
  enum class Step : std::uint8_t { idle, opening, reading, reading_again, healing, ready };
  struct Copy {
    bool device_error = false;  // in either pass: the other one alone may be a misread
    std::optional<Page> page;
  };
  struct Slot {
    std::uint64_t generation = 0;
    std::vector<std::byte> content;
    std::uint64_t whole_from = 0;  // both copies of this generation and of later ones were whole
  };
  struct ReadOp {
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
    std::uint32_t attempts = 0;
  };

  void fail_recovery(RecoveryError::Code code, const std::string& what);
  void on_open(const io::DiskResult& result, node::DiskQueue& out);
  void read_all(node::DiskQueue& out);
  void read(const ReadOp& op, node::DiskQueue& out);
  void on_read(const ReadOp& op, const io::DiskResult& result, node::DiskQueue& out);
  void on_sector(std::uint64_t offset, std::span<const std::byte> sector);
  void choose(node::DiskQueue& out);
  void heal(std::vector<Page> single, node::DiskQueue& out);
  void start_round(node::DiskQueue& out);
  void write_copy(Page& page, std::uint64_t copy, node::DiskQueue& out);
  void sync(node::DiskQueue& out);
  void on_verified(const ReadOp& op, const io::DiskResult& result, node::DiskQueue& out);
  bool holds(std::uint64_t offset, std::span<const std::byte> sector) const;
  void write_anew(std::uint64_t offset);

  node::DiskOwner owner_;
  PageKind kind_;
  std::string name_;
  Stamp stamp_;
  Step step_ = Step::idle;
  io::FileId file_;
  io::DiskOpId opening_;
  std::map<io::DiskOpId, ReadOp> reads_;
  std::vector<Copy> copies_;  // in order of sector; empty once recovered
  std::vector<Slot> pages_;
  std::set<std::size_t> changed_;
  std::set<std::size_t> next_changed_;  // for the round after that
  std::vector<std::uint64_t> damages_;
  std::vector<io::DiskOpId> awaited_;  // of the running round
  bool syncing_ = false;
  io::DiskStatus failure_ = io::DiskStatus::ok;
  std::optional<RecoveryError> error_;
};

}  // namespace reel::journal
