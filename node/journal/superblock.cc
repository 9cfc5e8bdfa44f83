#include "io/ports/assert.h"
#include "node/journal/sector.h"
#include "node/journal/tables.h"

namespace reel::journal {

std::vector<std::byte> encode_superblock(Incarnation incarnation, const Front& front) {
  const BatchEnd& follows = front.follows;
  const std::array<std::uint64_t, kSuperblockBytes / 8> words{incarnation.value,    front.file_sequence,
                                                              follows.checksum.low, follows.checksum.high,
                                                              follows.reach.value,  follows.batch};
  std::vector<std::byte> content(front == Front{} ? 8 : kSuperblockBytes);
  for (std::size_t at = 0; at < content.size(); at += 8) io::store(content.data() + at, words[at / 8]);
  return content;
}

std::optional<StoredSuperblock> decode_superblock(std::span<const std::byte> content) {
  if (content.size() != 8 && content.size() != kSuperblockBytes) return std::nullopt;
  Reader from(content);
  StoredSuperblock stored;
  stored.incarnation = Incarnation(from.u64());
  if (content.size() == 8) return stored;
  stored.front.file_sequence = from.u64();
  stored.front.follows.checksum = from.checksum();
  stored.front.follows.reach = Lsn(from.u64());
  stored.front.follows.batch = from.u64();
  // The files that were given back held a batch, unless crashes tore all that was written to them.
  const BatchEnd& follows = stored.front.follows;
  from.require(stored.front.file_sequence > 1);
  from.require((follows.batch != 0 && follows.checksum != Checksum{}) || follows == BatchEnd{});
  from.require(follows.batch < UINT64_MAX - kBatchGap - 1 && follows.reach.value < UINT64_MAX - 2 * kLsnGap);
  return from.ok() ? std::optional(stored) : std::nullopt;
}

Superblock::Superblock(io::ClusterId cluster, NodeId node)
    : table_(node::DiskOwner::superblock, PageKind::superblock, Stamp{cluster, node, Incarnation(0)}) {}

void Superblock::start(node::DiskQueue& out) { table_.recover(out); }

void Superblock::on_disk(const io::DiskResult& result, node::DiskQueue& out) {
  table_.on_disk(result, out);
  if (raised_ || table_.error() || !table_.recovered()) return;
  const auto stored = decode_superblock(table_.content(0));
  // The page's stamp says the same: they are written together.
  if (!stored || stored->incarnation != table_.stamp().incarnation ||
      stored->incarnation.value == UINT64_MAX) {
    return table_.refuse({RecoveryError::Code::senseless,
                          "superblock: its content makes no sense; admit this node as a new replica"});
  }
  Stamp stamp = table_.stamp();
  ++stamp.incarnation;
  table_.become(stamp);
  table_.put(0, encode_superblock(stamp.incarnation, stored->front));
  table_.pump(out);
  raised_ = SuperblockContent{stamp.cluster, stamp.node, stamp.incarnation, stored->front};
}

bool Superblock::done() const {
  if (table_.error() || table_.failed()) return true;
  return raised_.has_value() && !table_.round_running();
}

std::expected<SuperblockContent, RecoveryError> Superblock::take() {
  REEL_ASSERT(done());
  if (table_.error()) return std::unexpected(*table_.error());
  if (table_.failed())
    return std::unexpected(RecoveryError{RecoveryError::Code::io, "superblock: " + table_.failure()});
  return *raised_;
}

}  // namespace reel::journal
