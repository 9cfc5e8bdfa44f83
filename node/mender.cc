#include "node/mender.h"

#include <algorithm>

#include "io/ports/assert.h"
#include "node/retention.h"

namespace reel::node {
namespace {

using segments::FileKind;
using segments::Lack;
using segments::Position;

// One larger than the longest entry: whoever stops behind the limit is within the bound.
constexpr std::uint64_t kSlackBytes = 2 * std::uint64_t{segments::kRawBytesMax};

// More than any segment holds, with the heads of its entries: behind a broken file that seems larger, others are gone.
constexpr std::uint64_t kRoomBytesMax = 2 * kCompactionBytesMax;
constexpr std::uint64_t kRoomGrowth = 4;

// The damage that takes this entry away from readers, if there is one.
const segments::Damage* damage_at(const std::vector<segments::Damage>& damages, Index index) {
  const auto found = std::ranges::find_if(damages, [index](const segments::Damage& damage) {
    return damage.file.kind == FileKind::segment && damage.first.value > 0 && damage.first <= index &&
           (damage.last.value == 0 || index <= damage.last);
  });
  return found == damages.end() ? nullptr : &*found;
}

// Of the entries up to `end`, the last one that history lacks, unless that precedes all files; 0: none.
Index last_lacking(const std::vector<segments::Summary>& files, const std::vector<segments::Damage>& damages,
                   Index end) {
  if (files.empty() || files.back().end.entry.index < end) return end;
  Index last;
  for (const segments::Damage& each : damages) {
    if (each.file.kind == FileKind::segment && each.first.value > 0 && each.first <= end)
      last = std::max(last, std::min(each.last_or(end), end));
  }
  return last;
}

// next_mending(), of one group.
struct MendingSearch {
  const segments::Archive& archive;
  GroupId group;
  Position written;
  TxnId low_water;
  std::uint64_t draw;
  std::optional<Position> log;
  Index log_lacks_to;
  std::vector<segments::Summary> files = archive.files(group, FileKind::segment);
  std::vector<segments::Damage> damages = archive.damages(group);
  Index lacks_to = last_lacking(files, damages, std::min(log_lacks_to, written.entry.index));

  std::optional<Mending> damage(Index behind) const;
  std::optional<Mending> end(Index behind) const;
  std::optional<Mending> front(Index behind) const;
  std::optional<Mending> lacking(Index first, Index last, Index behind) const;
};

std::optional<Mending> MendingSearch::damage(Index behind) const {
  for (const segments::Damage& each : damages) {
    if (each.file.kind != FileKind::segment) continue;
    const auto old = std::ranges::find(files, each.file, &segments::Summary::name);
    if (old == files.end()) {
      // What lies behind `written` is the compactor's, who may be making it just now.
      const Index last = std::min(each.last_or(written.entry.index), written.entry.index);
      if (auto what = lacking(each.first, last, behind)) return what;
    } else if (each.file.index > behind) {
      if (old + 1 != files.end() && is_superseded(*old, old[1], low_water)) continue;
      return Mending{old->begin.entry.index + 1, old->end.entry.index, old->begin, old->end, bound_of(*old)};
    }
  }
  return std::nullopt;
}

std::optional<Mending> MendingSearch::end(Index behind) const {
  // Others may have dropped it; and retention drops what is before it here, once a segment follows.
  if (low_water > TxnId() && written.next_id <= low_water) return std::nullopt;
  const Index held = files.empty() ? Index() : files.back().end.entry.index;
  if (written.next_id == TxnId() && behind > held) return std::nullopt;  // no transaction is searched for
  return lacking(held + 1, written.entry.index, behind);
}

std::optional<Mending> MendingSearch::front(Index behind) const {
  if (files.empty() || files.front().begin.next_id <= low_water) return std::nullopt;
  auto what = lacking(Index(1), files.front().begin.entry.index, behind);
  if (!what) return std::nullopt;
  if (!log || what->begin != log || log->next_id < low_water) what->begin.reset();
  what->low_water = low_water;
  return what;
}

// Entries of which no file can be opened. A broken one is replaced as a whole or not at all: it may be read again some day.
std::optional<Mending> MendingSearch::lacking(Index first, Index last, Index behind) const {
  if (last < first || last <= behind) return std::nullopt;
  const segments::Damage* cause = damage_at(damages, last);
  Mending what{first, last};
  what.is_gap = cause == nullptr || archive.free(cause->file);
  what.may_be_whole = !what.is_gap && cause->problem == segments::Problem::unreadable;
  if (first <= behind && !what.is_gap) return std::nullopt;
  const bool may_have_more = !what.is_gap && last < lacks_to && archive.is_unopened(cause->file);
  if (may_have_more) return std::nullopt;
  const bool log_is_ahead = log && behind <= log->entry.index && log->entry.index < last;
  if (first <= behind) what.first = log_is_ahead ? log->entry.index + 1 : behind + 1 + draw % (last - behind);
  if (log && what.first == log->entry.index + 1) what.begin = log;
  if (what.first == Index(1)) what.begin = Position{};
  if (last == written.entry.index) what.end = written;
  for (const segments::Summary& file : files) {
    if (file.end.entry.index + 1 == what.first) what.begin = file.end;
    if (file.begin.entry.index == last) what.end = file.begin;
  }
  return what;
}

}  // namespace

std::optional<Mending> next_mending(const segments::Archive& archive, GroupId group, const Position& written,
                                    TxnId low_water, const MendingRound& round) {
  if (archive.is_busy(group)) return std::nullopt;
  const MendingSearch search{archive, group, written, low_water, round.draw, round.log, round.log_lacks_to};
  if (auto what = search.damage(round.behind.entry)) {
    if (!what->is_gap) what->needed_from = low_water;
    return what;
  }
  if (auto what = search.end(round.behind.entry)) return what;
  return search.front(round.behind.in_front);
}

Mender::Mender(const journal::Stamp& stamp, GroupId group, const CompactorOptions& options,
               const Mending& what)
    : stamp_(stamp), group_(group), options_(options), what_(what) {
  REEL_ASSERT(what.first.value > 0 && what.last >= what.first);
  REEL_ASSERT(!what.begin || what.begin->entry.index + 1 == what.first);
}

void Mender::begin(const Position& at, DiskQueue& out) {
  REEL_ASSERT(!file_ && at.entry.index + 1 == what_.first);
  const std::uint64_t raw_bytes = std::max(what_.bound.raw_bytes, options_.segment_bytes) + kSlackBytes;
  const std::uint64_t blocks =
      2 * (raw_bytes / options_.writer.block_bytes) + 2 + 2 * std::uint64_t{what_.bound.blocks};
  const segments::Bound bound{
      static_cast<std::uint32_t>(std::min<std::uint64_t>(blocks, segments::kBlocksMax)), raw_bytes};
  file_.emplace(stamp_, group_, at, bound, options_.writer, true);
  file_->start(out);
}

// ---- from here

bool Mender::step(segments::Archive& archive, DiskQueue& out) {
  if (failed_ || sealing_ || next() <= elsewhere_ || (file_ && !file_->has_room())) return false;
  const auto block = archive.read_stored(group_, next(), out);
  if (!block && block.error() == Lack::pending) return false;
  if (!file_ && what_.begin) begin(*what_.begin, out);
  if (block && file_) {
    const auto head = segments::decode_block_head(block->span().first(segments::kBlockHeadBytes));
    if (head->end.entry.index <= what_.last && file_->add_stored(*block, out)) {
      raw_bytes_ += head->raw_bytes;
      end_if_full(out);
      return true;
    }
    // A rest begins within a block; and another segment that holds these entries too may be cut elsewhere.
    elsewhere_ = std::min(head->end.entry.index, what_.last);
    if (take_block(*block, out)) return true;
  }
  const std::vector<segments::Damage> damages = archive.damages(group_);
  const segments::Damage* damage = damage_at(damages, next());
  const bool known = damage != nullptr && damage->last.value > 0;
  elsewhere_ = known ? std::min(damage->last, what_.last) : what_.last;
  return true;
}

void Mender::end_if_full(DiskQueue& out) {
  const bool full = raw_bytes_ >= std::max(what_.bound.raw_bytes, options_.segment_bytes);
  if (next() <= what_.last && !full) return;
  if (next() <= what_.last && what_.may_be_whole && raw_bytes_ < kRoomBytesMax) {
    give_up(out);
    rest_ = what_;
    rest_->bound.raw_bytes = std::min(kRoomGrowth * raw_bytes_, kRoomBytesMax);
    return;
  }
  // Whoever told all that says another history than this node has: then nothing of it is kept.
  if (next() > what_.last && what_.end && file_->end() != *what_.end) return give_up(out);
  sealing_ = true;
  file_->seal(out);
}

// ---- from others

std::optional<ArchiveRequest> Mender::question() const {
  if (failed_ || sealing_ || next() > elsewhere_ || (file_ && !file_->has_room())) return std::nullopt;
  return ArchiveRequest{false, next(), 0};
}

std::optional<Index> Mender::wanted_of_log() const {
  const auto asked = question();
  if (!asked || (!file_ && !what_.begin)) return std::nullopt;
  return asked->index;
}

void Mender::take(const Entry& entry, DiskQueue& out) {
  REEL_ASSERT(wanted_of_log() == entry.identity.index);
  if (!file_) begin(*what_.begin, out);
  const auto transactions = transactions_in(entry);
  if (!transactions || !segments::may_follow(file_->end(), entry.identity, *transactions))
    return give_up(out);
  add(entry, *transactions, out);
}

void Mender::add(const Entry& entry, const segments::Transactions& transactions, DiskQueue& out) {
  file_->add(entry, transactions, out);
  raw_bytes_ += segments::kEntryHeadBytes + entry.payload.size();
  end_if_full(out);
}

bool Mender::take(const ArchiveReply& reply, DiskQueue& out) {
  const auto asked = question();
  if (!asked || reply.snapshot || reply.index != asked->index || reply.block != 0) return false;
  // All that has come: else each further damaged block among it would cost a whole answer of its own.
  const Index damage_ends = std::exchange(elsewhere_, what_.last);
  const auto taken =
      std::ranges::count_if(reply.blocks, [&](const Bytes& block) { return take_block(block, out); });
  elsewhere_ = damage_ends;
  return taken > 0;
}

// As much of a block as is wanted: other nodes cut their history elsewhere.
bool Mender::take_block(const Bytes& block, DiskQueue& out) {
  if (sealing_ || failed_ || next() > elsewhere_ || block.size() < segments::kBlockHeadBytes) return false;
  const auto head = segments::decode_block_head(block.span().first(segments::kBlockHeadBytes));
  if (!head || head->cluster != stamp_.cluster || head->group != group_ || head->kind != FileKind::segment ||
      head->end.entry.index < next()) {
    return false;
  }
  if (head->begin.entry.index >= next()) {
    if (what_.needed_from) return skip_to(head->begin, out);
    if (!what_.low_water || file_) return false;
    if (head->begin.entry.index >= what_.last) {  // whoever was asked has no more than this node
      give_up(out);
      return true;
    }
    what_.first = head->begin.entry.index + 1;
  }
  const auto raw = decompressor_.decompress(*head, block);
  const auto content = raw ? segments::unpack_entries(*head, *raw) : std::unexpected(raw.error());
  if (!content) return false;
  Position at = head->begin;
  for (const Entry& entry : content->entries) {
    const auto transactions = transactions_in(entry);
    const bool fits = transactions && io::checksum(entry.payload.span()) == entry.identity.checksum &&
                      segments::may_follow(at, entry.identity, *transactions);
    if (!fits) return false;
    const Position behind = segments::behind(at, entry.identity, *transactions);
    if (what_.low_water && !file_ && behind.next_id <= *what_.low_water)
      what_.first = std::clamp(entry.identity.index + 1, what_.first, what_.last);
    if (entry.identity.index == next() && entry.identity.index <= elsewhere_) {
      if (!file_) begin(at, out);
      if (file_->end() != at) return false;
      add(entry, *transactions, out);
      if (sealing_ || failed_) return true;
    }
    at = behind;
  }
  return true;
}

// False if what lies before is needed, or nothing lies behind.
bool Mender::skip_to(const Position& later, DiskQueue& out) {
  REEL_ASSERT(what_.needed_from && later.entry.index >= next());
  if (later.next_id > *what_.needed_from || later.entry.index >= what_.last) return false;
  give_up(out);
  rest_ = what_;
  rest_->first = later.entry.index + 1;
  rest_->begin = later;
  return true;
}

// ---- the end

void Mender::end_here(DiskQueue& out) {
  REEL_ASSERT(question().has_value());
  if (!what_.is_gap || raw_bytes_ == 0) return give_up(out);
  sealing_ = true;
  file_->seal(out);
}

void Mender::give_up(DiskQueue& out) {
  REEL_ASSERT(!written());
  rest_.reset();
  gave_up_ = true;
  if (!file_) {
    failed_ = true;
  } else if (!failed_ && !file_->failure()) {
    sealing_ = true;
    file_->give_up("it is not wanted any more", out);
  }
}

bool Mender::on_disk(const io::DiskResult& result, DiskQueue& out) {
  if (!file_ || !file_->on_disk(result, out)) return false;
  failed_ = failed_ || file_->failure().has_value();
  return true;
}

}  // namespace reel::node
