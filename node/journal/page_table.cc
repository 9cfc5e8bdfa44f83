#include "node/journal/page_table.h"

#include <algorithm>

#include "io/ports/assert.h"
#include "node/journal/file_maker.h"
#include "node/journal/patience.h"
#include "node/journal/sector.h"

namespace reel::journal {
namespace {

using Code = RecoveryError::Code;

constexpr std::uint64_t kPageMagic = magic("REELPAGE");
constexpr std::uint64_t kPagesMax = 4096;

// Earlier ones have zeros in place of what came later, and are read alike.
constexpr std::uint32_t kPageVersion = 3;

// The last one whose pages did not say how many there are.
std::uint32_t version_without_count(PageKind kind) { return kind == PageKind::manifest ? 2 : 1; }

std::pair<std::uint64_t, Incarnation> rank_of(const Page& page) {
  return {page.generation, page.stamp.incarnation};
}

// A page that does not was misdirected: as good as damaged.
bool belongs_at(const Page& page, PageKind kind, std::uint64_t pages, std::uint64_t offset) {
  const std::uint64_t at = offset / kSectorBytes;
  return page.kind == kind && page.offset == offset && page.page == at % pages &&
         page.generation % 2 == at / pages / 2;
}

}  // namespace

const char* table_name(PageKind kind) {
  switch (kind) {
    case PageKind::superblock: return "superblock";
    case PageKind::hard_state: return "hardstate";
    case PageKind::manifest: return "manifest";
  }
  std::unreachable();
}

void encode_page(const Page& page, std::span<std::byte, kSectorBytes> out) {
  REEL_ASSERT(page.generation > 0 && page.content.size() <= kPageContentMax);
  Writer to(out);
  to.u64(kPageMagic);
  to.u32(page.pages > 0 ? kPageVersion : version_without_count(page.kind));
  to.u32(static_cast<std::uint32_t>(page.kind));
  to.u64(page.stamp.cluster.value);
  to.u64(page.stamp.node.value);
  to.u64(page.stamp.incarnation.value);
  to.u64(page.page);
  to.u64(page.offset);
  to.u64(page.generation);
  to.u32(static_cast<std::uint32_t>(page.content.size()));
  to.u32(page.pages);
  REEL_ASSERT(to.at() == kPageHeadBytes);
  to.bytes(page.content);
  to.zeros();
  seal(out);
}

std::expected<Page, DecodeError> decode_page(std::span<const std::byte> sector) {
  const auto whole = check_sealed(sector, kSectorBytes, kPageMagic, kPageVersion);
  if (!whole && whole.error() != DecodeError::unsupported) return std::unexpected(whole.error());
  Reader from(sector.first(kSectorBytes - kChecksumBytes));
  from.skip(8);
  Page page;
  const std::uint32_t version = from.u32();
  const std::uint32_t kind = from.u32();
  if (!whole && (version == 0 || version > version_without_count(static_cast<PageKind>(kind))))
    return std::unexpected(DecodeError::unsupported);
  from.require(kind >= static_cast<std::uint32_t>(PageKind::superblock) &&
               kind <= static_cast<std::uint32_t>(PageKind::manifest));
  page.kind = static_cast<PageKind>(kind);
  page.stamp.cluster = io::ClusterId(from.u64());
  page.stamp.node = NodeId(from.u64());
  page.stamp.incarnation = Incarnation(from.u64());
  page.page = from.u64();
  page.offset = from.u64();
  page.generation = from.u64();
  const std::uint32_t content_bytes = from.u32();
  page.pages = from.u32();
  from.require(version == kPageVersion ? page.page < page.pages && page.pages <= kPagesMax : page.pages == 0);
  from.require(page.page < kPagesMax && page.offset % kSectorBytes == 0);
  from.require(page.generation > 0 && page.generation < UINT64_MAX && content_bytes <= kPageContentMax);
  if (from.ok()) {
    const auto content = from.bytes(content_bytes);
    page.content.assign(content.begin(), content.end());
    from.require_zeros();
  }
  if (!from.ok()) return std::unexpected(DecodeError::malformed);
  return page;
}

std::vector<Page> newest_copies(PageKind kind, std::uint64_t pages, std::uint64_t page,
                                const std::function<std::expected<Page, DecodeError>(std::uint64_t)>& read) {
  std::vector<Page> newest;
  for (std::uint64_t place = 0; place < kPageSectors; ++place) {
    const std::uint64_t at = page_at(pages, page, place / 2, place % 2);
    auto found = read(at);
    if (!found || !belongs_at(*found, kind, pages, at)) continue;
    if (!newest.empty() && rank_of(*found) > rank_of(newest[0])) newest.clear();
    if (newest.empty() || (rank_of(*found) == rank_of(newest[0]) && found->content == newest[0].content))
      newest.push_back(std::move(*found));
  }
  return newest;
}

std::vector<io::DiskRequest> first_generation(PageKind kind, const Stamp& stamp, io::FileId file,
                                              const std::vector<std::vector<std::byte>>& contents) {
  std::vector<io::DiskRequest> writes;
  for (const std::uint64_t copy : {0u, 1u}) {
    io::Buffer buffer = io::Buffer::allocate(contents.size() * kSectorBytes);
    for (std::size_t i = 0; i < contents.size(); ++i) {
      const Page page{kind,
                      stamp,
                      i,
                      page_at(contents.size(), i, 1, copy),
                      1,
                      contents[i],
                      static_cast<std::uint32_t>(contents.size())};
      encode_page(page, buffer.span().subspan(i * kSectorBytes).first<kSectorBytes>());
    }
    io::DiskRequest write;
    write.verb = io::DiskVerb::write;
    write.file = file;
    write.offset = page_at(contents.size(), 0, 1, copy);
    write.length = buffer.size();
    write.data.push_back(std::move(buffer).freeze());
    writes.push_back(std::move(write));
  }
  return writes;
}

PageTable::PageTable(node::DiskOwner owner, PageKind kind, const Stamp& stamp)
    : owner_(owner), kind_(kind), name_(table_name(kind)), stamp_(stamp) {}

void PageTable::refuse(RecoveryError error) {
  if (!error_) error_ = std::move(error);
}

void PageTable::fail_recovery(Code code, const std::string& what) {
  const char* advice = kMakeAnew;
  if (code == Code::foreign) advice = "give this node its own data directory back";
  if (code == Code::unsupported) advice = "start the version of Reel that wrote it, or a newer one";
  if (code == Code::io) advice = failed() ? advice_after(failure_) : kCheckTheDevice;
  if (code == Code::empty_directory) advice = "make a data directory with `reel node init`";
  refuse({code, name_ + ": " + what + "; " + advice});
}

// ---- recovery

void PageTable::recover(node::DiskQueue& out) {
  REEL_ASSERT(step_ == Step::idle);
  step_ = Step::opening;
  file_ = out.new_file();
  io::DiskRequest request;
  request.verb = io::DiskVerb::open;
  request.file = file_;
  request.name = name_;
  opening_ = out.submit(owner_, std::move(request));
}

void PageTable::on_open(const io::DiskResult& result, node::DiskQueue& out) {
  if (result.status == io::DiskStatus::not_found) {
    return fail_recovery(kind_ == PageKind::superblock ? Code::empty_directory : Code::unreadable,
                         "there is no such file in the data directory");
  }
  if (result.status != io::DiskStatus::ok) {
    return fail_recovery(Code::io, std::string("opening failed (") + io::name_of(result.status) + ")");
  }
  const std::uint64_t pages = result.size / (kPageSectors * kSectorBytes);
  if (pages == 0 || pages > kPagesMax || result.size % (kPageSectors * kSectorBytes) != 0) {
    return fail_recovery(Code::unreadable, "the file has a size that no table has");
  }
  pages_.resize(pages);
  copies_.resize(pages * kPageSectors);
  step_ = Step::reading;
  read_all(out);
}

void PageTable::read_all(node::DiskQueue& out) {
  const std::uint64_t bytes = copies_.size() * kSectorBytes;
  for (std::uint64_t at = 0; at < bytes; at += kChunkBytes)
    read({at, std::min(kChunkBytes, bytes - at), 0}, out);
}

void PageTable::read(const ReadOp& op, node::DiskQueue& out) {
  io::DiskRequest request;
  request.verb = io::DiskVerb::read;
  request.file = file_;
  request.offset = op.offset;
  request.length = op.length;
  reads_.emplace(out.submit(owner_, std::move(request)), op);
}

// A device error in a long read is narrowed down to its sectors, and asked again there before it counts.
void PageTable::on_read(const ReadOp& op, const io::DiskResult& result, node::DiskQueue& out) {
  if (result.status == io::DiskStatus::ok && result.data.size() == op.length) {
    for (std::uint64_t at = 0; at < op.length; at += kSectorBytes) {
      on_sector(op.offset + at, result.data.span().subspan(at, kSectorBytes));
    }
  } else if (op.length > kSectorBytes) {
    for (std::uint64_t at = 0; at < op.length; at += kSectorBytes)
      read({op.offset + at, kSectorBytes, 0}, out);
  } else if (op.attempts + 1 < kAttemptsMax) {
    read({op.offset, op.length, op.attempts + 1}, out);
  } else {
    copies_[op.offset / kSectorBytes].device_error = true;
  }
  if (!reads_.empty() || error_) return;
  if (step_ == Step::reading_again) return choose(out);
  step_ = Step::reading_again;
  read_all(out);
}

void PageTable::on_sector(std::uint64_t offset, std::span<const std::byte> sector) {
  auto page = decode_page(sector);
  if (!page) {
    if (page.error() == DecodeError::unsupported)
      fail_recovery(Code::unsupported, "a page is of a newer version");
    return;  // torn, rotten or empty: another copy will do
  }
  const bool same_cluster = stamp_.cluster.value == 0 || page->stamp.cluster == stamp_.cluster;
  const bool same_node = stamp_.node.value == 0 || page->stamp.node == stamp_.node;
  if (!same_cluster || !same_node) {
    return fail_recovery(Code::foreign, "a page belongs to cluster " +
                                            std::to_string(page->stamp.cluster.value) + " node " +
                                            std::to_string(page->stamp.node.value));
  }
  if (stamp_.incarnation.value != 0 && page->stamp.incarnation > stamp_.incarnation) {
    return fail_recovery(Code::inconsistent, "a page is newer than the superblock");
  }
  // The beginning of a table looks like a smaller one, as it was at some time.
  if (page->kind == kind_ && page->pages > 0 && page->pages != pages_.size()) {
    return fail_recovery(Code::unreadable, "the file is damaged: it has room for " +
                                               std::to_string(pages_.size()) + " of its " +
                                               std::to_string(page->pages) + " pages");
  }
  if (!belongs_at(*page, kind_, pages_.size(), offset)) return;
  std::optional<Page>& known = copies_[offset / kSectorBytes].page;
  if (!known || rank_of(*page) > rank_of(*known)) known = std::move(*page);
}

void PageTable::choose(node::DiskQueue& out) {
  // Of a device that reads nothing at all nobody knows what it still has.
  if (std::ranges::all_of(copies_, &Copy::device_error)) {
    return fail_recovery(Code::io,
                         std::string("reading failed (") + io::name_of(io::DiskStatus::io_error) + ")");
  }
  const std::size_t pages = pages_.size();
  std::vector<Page> single;
  for (std::size_t i = 0; i < pages; ++i) {
    std::array<Copy*, kPageSectors> four{};
    for (std::size_t region = 0; region < kPageSectors; ++region) four[region] = &copies_[region * pages + i];
    const Page* newest = nullptr;
    for (const Copy* copy : four) {
      if (copy->page && (newest == nullptr || rank_of(*copy->page) > rank_of(*newest))) newest = &*copy->page;
    }
    const bool unread = std::ranges::any_of(four, &Copy::device_error);
    // A generation whose copies cannot be read at all may be the newest one: nothing is torn by a device
    // error.
    const auto hidden = [](const Copy* a, const Copy* b) {
      return !a->page && !b->page && (a->device_error || b->device_error);
    };
    if (newest == nullptr || hidden(four[0], four[1]) || hidden(four[2], four[3])) {
      const char* const first = unread ? kDeviceFirst : "";
      return refuse({Code::unreadable,
                     name_ + ": page " + std::to_string(i) + " has no readable copy; " + first + kMakeAnew});
    }
    // No life writes a generation twice; but a boot copies the superblock forward in the name of the life before.
    std::size_t whole = 0;
    for (const Copy* copy : four) {
      if (!copy->page || rank_of(*copy->page) != rank_of(*newest)) continue;
      if (copy->page->content == newest->content) {
        ++whole;
      } else if (kind_ != PageKind::superblock) {
        return fail_recovery(Code::inconsistent, "page " + std::to_string(i) + " has two copies that differ");
      }
    }
    pages_[i] = {newest->generation, newest->content, newest->generation};
    stamp_.cluster = newest->stamp.cluster;
    stamp_.node = newest->stamp.node;
    if (stamp_.incarnation.value == 0 || kind_ == PageKind::superblock)
      stamp_.incarnation = newest->stamp.incarnation;
    if (whole < 2) single.push_back(*newest);
    if (unread) changed_.insert(i);
  }
  copies_ = std::vector<Copy>();
  heal(std::move(single), out);
}

// What was read may have come from a cache: it counts when it is synced, changed or not. Only when both of its copies are may the
// generation before it be written over.
void PageTable::heal(std::vector<Page> single, node::DiskQueue& out) {
  step_ = Step::healing;
  for (Page& page : single) {
    const bool is_first = page.offset == page_at(pages_.size(), page.page, page.generation, 0);
    write_copy(page, is_first ? 1 : 0, out);
  }
  if (awaited_.empty()) sync(out);
}

// ---- rounds

void PageTable::put(std::size_t page, std::vector<std::byte> content) {
  REEL_ASSERT(recovered() && page < pages_.size() && content.size() <= kPageContentMax);
  pages_[page].content = std::move(content);
  changed_.insert(page);
}

std::string PageTable::failure() const {
  REEL_ASSERT(failed());
  return std::string("writing the node's tables failed (") + io::name_of(failure_) +
         "): " + advice_after(failure_);
}

bool PageTable::pump(node::DiskQueue& out) {
  if (step_ != Step::ready || failed() || round_running() || changed_.empty()) return false;
  if (!reads_.empty()) return false;  // what is verified stays as it is meanwhile
  start_round(out);
  return true;
}

void PageTable::start_round(node::DiskQueue& out) {
  REEL_ASSERT(awaited_.empty() && !syncing_ && !changed_.empty());
  for (const std::size_t i : changed_) {
    Slot& slot = pages_[i];
    ++slot.generation;
    Page page{kind_, stamp_, i, 0, slot.generation, slot.content, static_cast<std::uint32_t>(pages_.size())};
    for (const std::uint64_t copy : {0u, 1u}) write_copy(page, copy, out);
  }
  changed_ = std::exchange(next_changed_, {});
}

void PageTable::write_copy(Page& page, std::uint64_t copy, node::DiskQueue& out) {
  page.offset = page_at(pages_.size(), page.page, page.generation, copy);
  auto write = sector_write(file_, page.offset, [&](auto sector) { encode_page(page, sector); });
  awaited_.push_back(out.submit(owner_, std::move(write)));
}

void PageTable::sync(node::DiskQueue& out) {
  REEL_ASSERT(awaited_.empty());
  io::DiskRequest request;
  request.verb = io::DiskVerb::sync;
  request.file = file_;
  awaited_.push_back(out.submit(owner_, std::move(request)));
  syncing_ = true;
}

void PageTable::on_disk(const io::DiskResult& result, node::DiskQueue& out) {
  if (result.verb == io::DiskVerb::open && result.op == opening_) return on_open(result, out);
  if (const auto it = reads_.find(result.op); it != reads_.end()) {
    const ReadOp op = it->second;
    reads_.erase(it);
    return step_ == Step::ready ? on_verified(op, result, out) : on_read(op, result, out);
  }
  const auto it = std::find(awaited_.begin(), awaited_.end(), result.op);
  if (it == awaited_.end()) return;
  awaited_.erase(it);
  if (result.status != io::DiskStatus::ok) {
    if (!failed()) failure_ = result.status;
    if (step_ == Step::healing) {
      fail_recovery(Code::io, std::string("writing failed (") + io::name_of(result.status) + ")");
    }
  }
  if (failed() || !awaited_.empty()) return;
  if (!syncing_) return sync(out);
  syncing_ = false;
  if (step_ != Step::healing) return;
  if (!changed_.empty()) return start_round(out);
  step_ = Step::ready;
}

// ---- verification

void PageTable::verify(std::size_t first, std::size_t count, node::DiskQueue& out) {
  REEL_ASSERT(at_rest() && count > 0 && first + count <= pages_.size());
  for (std::uint64_t region = 0; region < kPageSectors; ++region) {
    read({(region * pages_.size() + first) * kSectorBytes, count * kSectorBytes, 0}, out);
  }
}

// As at a boot: a copy counts as damaged when it was read alone some times.
void PageTable::on_verified(const ReadOp& op, const io::DiskResult& result, node::DiskQueue& out) {
  const bool read_whole = result.status == io::DiskStatus::ok && result.data.size() == op.length;
  const bool alone = op.length == kSectorBytes;
  for (std::uint64_t at = 0; at < op.length; at += kSectorBytes) {
    const std::uint64_t offset = op.offset + at;
    if (read_whole && holds(offset, result.data.span().subspan(at, kSectorBytes))) continue;
    if (alone && op.attempts + 1 == kAttemptsMax) {
      write_anew(offset);
    } else {
      read({offset, kSectorBytes, alone ? op.attempts + 1 : 0}, out);
    }
  }
}

// Is this what the last rounds have left there?
bool PageTable::holds(std::uint64_t offset, std::span<const std::byte> sector) const {
  const std::uint64_t at = offset / kSectorBytes;
  const std::uint64_t newest = pages_[at % pages_.size()].generation;
  const std::uint64_t expected = at / pages_.size() / 2 == newest % 2 ? newest : newest - 1;
  const auto page = decode_page(sector);
  if (!page) return expected == 0 && page.error() == DecodeError::empty;
  return same_owner(page->stamp, stamp_) && belongs_at(*page, kind_, pages_.size(), offset) &&
         page->generation == expected;
}

// Each round writes over the older generation. What a crash has torn there is written anew, too, and is no damage.
void PageTable::write_anew(std::uint64_t offset) {
  const std::uint64_t at = offset / kSectorBytes;
  const std::size_t page = at % pages_.size();
  const Slot& slot = pages_[page];
  const bool newest = at / pages_.size() / 2 == slot.generation % 2;
  changed_.insert(page);
  if (newest) next_changed_.insert(page);
  if (slot.generation - (newest ? 0u : 1u) >= slot.whole_from) damages_.push_back(offset);
}

}  // namespace reel::journal
