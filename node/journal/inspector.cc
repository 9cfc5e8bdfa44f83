#include "node/journal/inspector.h"

#include <algorithm>

#include "io/ports/assert.h"
#include "node/journal/patience.h"

namespace reel::journal {
namespace {

bool is_header(const Geometry& geometry, std::uint64_t offset) {
  return offset == 0 || offset == geometry.header_copy_at();
}

// Where no batch was written, or a crash left none, all that matters is that a boot can read the sector when batches come near.
bool holds(const Journal::Zone& zone, std::uint64_t offset, std::span<const std::byte> sector,
           const Stamp& stamp) {
  if (is_header(zone.geometry, offset)) {
    const auto header = decode_file_header(sector);
    return header && is_in_place(*header, stamp, zone.file_sequence, offset) &&
           header->geometry == zone.geometry;
  }
  const auto slot = static_cast<std::uint32_t>(offset / kSectorBytes - 1);
  if (slot >= zone.identities || std::ranges::binary_search(zone.void_slots, slot)) return true;
  const auto batch = decode_identity_sector(sector);
  return batch && is_in_place(*batch, stamp, zone.file_sequence, offset);
}

}  // namespace

void Inspector::read(const Piece& piece, Journal& journal, node::DiskQueue& out) {
  io::DiskRequest request;
  request.verb = io::DiskVerb::read;
  request.file = journal.begin_read(piece.file_sequence);
  request.offset = piece.offset;
  request.length = piece.length;
  reads_.emplace(out.submit(node::DiskOwner::reader, std::move(request)), piece);
}

// The last file of a round is the one that takes batches when it begins: whoever writes faster than this reads does not keep it
// going for ever.
std::optional<std::uint64_t> Inspector::step(std::uint64_t bytes_max, Journal& journal,
                                             node::DiskQueue& out) {
  if (!reads_.empty()) return 0;
  if (last_ == 0) last_ = journal.current_file();
  const auto zone = journal.zone_behind(done_);
  if (!zone || zone->file_sequence > last_) {
    last_ = done_ = file_ = next_ = 0;
    return std::nullopt;
  }
  if (zone->file_sequence != file_) {
    file_ = zone->file_sequence;
    next_ = 0;
  }
  if (next_ >= zone->end) {
    done_ = file_;
    read({file_, zone->geometry.header_copy_at(), kSectorBytes, 0}, journal, out);
    return kSectorBytes;
  }
  const std::uint64_t whole_sectors = std::max(kSectorBytes, bytes_max - bytes_max % kSectorBytes);
  const std::uint64_t length = std::min(whole_sectors, zone->end - next_);
  read({file_, next_, length, 0}, journal, out);
  next_ += length;
  return length;
}

bool Inspector::on_disk(const io::DiskResult& result, const Stamp& stamp, Journal& journal,
                        node::DiskQueue& out) {
  const auto it = reads_.find(result.op);
  if (it == reads_.end()) return false;
  const Piece piece = it->second;
  reads_.erase(it);
  const auto zone = journal.zone_behind(piece.file_sequence - 1);
  REEL_ASSERT(zone && zone->file_sequence == piece.file_sequence);  // the read has kept it
  const bool alone = piece.length == kSectorBytes;
  const std::uint64_t bytes = result.status == io::DiskStatus::ok ? result.data.size() : 0;
  for (std::uint64_t at = 0; at < piece.length; at += kSectorBytes) {
    const std::uint64_t offset = piece.offset + at;
    if (at + kSectorBytes <= bytes &&
        holds(*zone, offset, result.data.span().subspan(at, kSectorBytes), stamp))
      continue;
    ++doubts_;
    if (!alone || piece.attempts + 1 < kAttemptsMax) {
      read({piece.file_sequence, offset, kSectorBytes, alone ? piece.attempts + 1 : 0}, journal, out);
      continue;
    }
    damages_.push_back({piece.file_sequence, offset, is_header(zone->geometry, offset)});
    journal.let_go(piece.file_sequence);
  }
  journal.end_read(piece.file_sequence);
  return true;
}

}  // namespace reel::journal
