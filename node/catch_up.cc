#include "node/catch_up.h"

#include <algorithm>

#include "io/ports/assert.h"

namespace reel::node {
namespace {

// Of one segment that is brought: a bound for its index, which costs nothing where it is not reached.
constexpr std::uint32_t kBlocksEnough = 1u << 14;
// Every node saves its own states: whoever had the one that was begun may be slow, or not the first who is asked for the rest.
constexpr std::uint32_t kRefusalsMax = 4;

}  // namespace

CatchUp::CatchUp(const journal::Stamp& stamp, GroupId group, const CompactorOptions& options, Index wanted,
                 const segments::Position& history, const std::optional<segments::Summary>& snapshot)
    : stamp_(stamp), group_(group), options_(options), wanted_(wanted), history_(history) {
  if (!snapshot) return;
  REEL_ASSERT(snapshot->end.entry.index >= wanted);
  snapshot_ = *snapshot;
  found_snapshot_ = true;
  next_segment();
}

void CatchUp::resume(const segments::Seal& draft, DiskQueue& out) {
  REEL_ASSERT(step_ == Step::snapshot && !snapshot_file_ && draft.summary.end.entry.index >= wanted_);
  snapshot_ = draft.summary;
  snapshot_.stored_bytes = 0;
  make_snapshot_file();
  resumes_ = true;
  snapshot_file_->resume(out);
}

void CatchUp::want(Index offered) {
  if (!has_begun()) wanted_ = offered;
}

std::optional<ArchiveRequest> CatchUp::question() const {
  if (step_ == Step::snapshot) {
    if (snapshot_file_ && !snapshot_file_->has_room()) return std::nullopt;
    return ArchiveRequest{true, snapshot_file_ ? snapshot_.end.entry.index : wanted_, block_};
  }
  if (step_ != Step::history || (segment_ && !segment_->has_room())) return std::nullopt;
  return ArchiveRequest{false, ahead_.asks.value_or(next_entry()), 0};
}

bool CatchUp::take(NodeId from, const ArchiveReply& reply, DiskQueue& out) {
  const auto asked = question();
  if (!asked || reply.snapshot != asked->snapshot || reply.block != asked->block) return false;
  const bool is_later = reply.snapshot && reply.block == 0 && reply.index > asked->index;
  if (reply.index != asked->index && !is_later) return false;
  if (ahead_.asks) {
    take_ahead(reply);
    return true;
  }
  if (is_later && snapshot_file_) return drop_snapshot(out);  // of which no block has come yet
  const bool somebody_had_it = source_ != NodeId() || resumed();
  if (reply.blocks.empty() && somebody_had_it && from != source_ && ++refusals_ < kRefusalsMax) return false;
  if (!take_answer(reply, out)) return false;
  source_ = from;
  refusals_ = 0;
  return true;
}

void CatchUp::give_up(DiskQueue& out) {
  REEL_ASSERT(step_ == Step::history);
  step_ = segment_ ? Step::giving_up : Step::failed;
  if (segment_) segment_->give_up("the history up to the snapshot is not to be had now", out);
}

bool CatchUp::take_answer(const ArchiveReply& reply, DiskQueue& out) {
  if (reply.snapshot) return take_snapshot(reply, out);
  if (reply.blocks.empty() && segment_ && segment_bytes_ > 0) {  // that was all there is
    step_ = Step::sealing_history;
    segment_->seal(out);
  } else if (reply.blocks.empty()) {
    give_up(out);  // the snapshot is of a node that had more than this one: begin anew with another
  }
  bool any = false;
  for (const Bytes& block : reply.blocks) {
    if (step_ != Step::history || !take_history(block, out)) break;
    any = true;
  }
  return any;
}

// ---- the snapshot

bool CatchUp::take_snapshot(const ArchiveReply& reply, DiskQueue& out) {
  if (reply.blocks.empty() && snapshot_file_) return drop_snapshot(out);
  if (reply.blocks.empty() || (!snapshot_file_ && !begin_snapshot(reply, out))) return false;
  bool any = false;
  for (const Bytes& block : reply.blocks) {
    if (block_ == snapshot_.blocks || !snapshot_file_->add_stored(block, out)) break;
    ++block_;
    any = true;
  }
  // This one has cut it into other blocks, which is as good as not having it.
  if (!any && ++refusals_ >= kRefusalsMax) return drop_snapshot(out);
  if (block_ < snapshot_.blocks) return any;
  seal_snapshot(out);
  return true;
}

// As many blocks have come as its head has promised; but they may be the smaller ones of another node.
void CatchUp::seal_snapshot(DiskQueue& out) {
  if (snapshot_file_->bytes() != snapshot_.raw_bytes) {
    drop_snapshot(out);
    return;
  }
  step_ = Step::sealing_snapshot;
  snapshot_file_->seal(out);
}

// It was given up there for a newer one, or whoever had it is gone.
bool CatchUp::drop_snapshot(DiskQueue& out) {
  step_ = Step::giving_up;
  snapshot_file_->give_up("the snapshot is not to be had any more", out);
  return false;
}

bool CatchUp::begin_snapshot(const ArchiveReply& reply, DiskQueue& out) {
  if (!reply.head) return false;
  const SnapshotHead& head = *reply.head;
  const auto configuration = decode_configuration_at(head.configuration);
  const bool sound = head.last.index >= wanted_ && head.last.index == reply.index &&
                     head.last.term.value > 0 && configuration && configuration->index <= head.last.index &&
                     head.blocks > 0 && head.blocks <= segments::kBlocksMax &&
                     head.raw_bytes >= head.blocks &&
                     head.raw_bytes <= std::uint64_t{head.blocks} * segments::kRawBytesMax &&
                     segments::are_term_ends(head.term_ends, head.last);
  if (!sound) return false;
  snapshot_ = {};
  snapshot_.kind = segments::FileKind::snapshot;
  snapshot_.group = group_;
  snapshot_.end = {head.last, head.next_id, head.time};
  snapshot_.configuration = head.configuration;
  snapshot_.digest = head.digest;
  snapshot_.term_ends = head.term_ends;
  snapshot_.blocks = head.blocks;
  snapshot_.raw_bytes = head.raw_bytes;
  make_snapshot_file();
  if (replaces_) {
    snapshot_file_->start(out);
  } else {
    snapshot_file_->start_draft(out);
  }
  return true;
}

void CatchUp::make_snapshot_file() {
  const segments::SnapshotFacts facts{group_, snapshot_.end, snapshot_.configuration, snapshot_.digest,
                                      snapshot_.term_ends};
  snapshot_file_.emplace(stamp_, facts, segments::bound_of(snapshot_), options_.writer, replaces_);
}

// ---- history

void CatchUp::begin_segment(const segments::Position& at, DiskQueue& out) {
  const segments::Bound bound{2 * kBlocksEnough,
                              options_.segment_bytes + std::uint64_t{4} * segments::kRawBytesMax};
  segment_.emplace(stamp_, group_, at, bound, options_.writer);
  segment_bytes_ = 0;
  segment_->start(out);
}

std::optional<segments::BlockHead> CatchUp::head_of_history(const Bytes& block) const {
  if (block.size() < segments::kBlockHeadBytes) return std::nullopt;
  const auto head = segments::decode_block_head(block.span().first(segments::kBlockHeadBytes));
  if (!head || head->cluster != stamp_.cluster || head->group != group_ ||
      head->kind != segments::FileKind::segment) {
    return std::nullopt;
  }
  return *head;
}

// Of its first block, if it brings the history that comes next.
std::optional<segments::BlockHead> CatchUp::head_of_answer(const ArchiveReply& reply) const {
  if (!brings_history() || reply.snapshot || reply.index != next_entry() || reply.blocks.empty())
    return std::nullopt;
  return head_of_history(reply.blocks.front());
}

bool CatchUp::skips(const ArchiveReply& reply, TxnId low_water) const {
  const auto head = head_of_answer(reply);
  return head && head->begin.entry.index >= next_entry() && head->begin.next_id > low_water;
}

std::optional<Index> CatchUp::segment_begun_by(const ArchiveReply& reply) const {
  const auto head = head_of_answer(reply);
  if (!head || segment_ || ahead_.asks || head->begin.entry.index >= snapshot_.end.entry.index)
    return std::nullopt;
  return std::max(head->begin.entry.index + 1, next_entry());
}

bool CatchUp::look_ahead() {
  REEL_ASSERT(brings_history());
  if (ahead_.from != next_entry())
    ahead_ = {next_entry(), next_entry(), next_entry() - 1, std::nullopt, std::move(ahead_.landmarks)};
  return ahead_.asks.has_value();
}

void CatchUp::take_ahead(const ArchiveReply& reply) {
  REEL_ASSERT(ahead_.asks == reply.index && ahead_.from == next_entry());
  ahead_.asks.reset();
  if (const auto head = reply.blocks.empty() ? std::nullopt : head_of_history(reply.blocks.front())) {
    if (!ahead_.found) ahead_.landmarks.clear();
    ahead_.landmarks.insert(ahead_.landmarks.end(), {head->begin.entry, head->end.entry});
    ahead_.found = std::min(reply.index, head->begin.entry.index + 1);
  } else {
    ahead_.lacking = reply.index;
  }
  if (ahead_.found) {
    if (ahead_.lacking + 1 < *ahead_.found)
      ahead_.asks = ahead_.lacking + (*ahead_.found - ahead_.lacking) / 2;
  } else if (reply.index < snapshot_.end.entry.index) {
    ahead_.asks = std::min(reply.index + (reply.index - ahead_.from + 1), snapshot_.end.entry.index);
  }
}

std::vector<EntryId> CatchUp::landmarks() const {
  std::vector<EntryId> all = ahead_.landmarks;
  all.insert(all.end(), snapshot_.term_ends.begin(), snapshot_.term_ends.end());
  all.push_back(snapshot_.end.entry);
  return all;
}

bool CatchUp::take_history(const Bytes& block, DiskQueue& out) {
  const auto head = head_of_history(block);
  if (!head) return false;
  const Index target = snapshot_.end.entry.index;
  if (!segment_) {
    // Whoever answered has nothing older: then neither has anybody, soon. If that is true of all up to the snapshot, it will do;
    // whoever has it after all fills the gap later.
    const bool gap = head->begin.entry.index > history_.entry.index;
    if (gap && head->begin.entry.index >= target) {
      history_is_gone_ = true;
      step_ = Step::whole;
      return true;
    }
    begin_segment(gap ? head->begin : history_, out);
  }
  if (head->begin.entry.index > segment_->end().entry.index) {
    // What follows went while this segment came: it ends here, and the next one begins behind the gap.
    if (segment_bytes_ == 0) {
      step_ = Step::giving_up;
      segment_->give_up("its history has gone meanwhile", out);
    } else {
      step_ = Step::sealing_history;
      segment_->seal(out);
    }
    return true;
  }
  const bool fits = head->begin == segment_->end() && head->end.entry.index <= target;
  if (fits ? !segment_->add_stored(block, out) : !unpack_history(*head, block, out)) return false;
  count_and_seal(head->raw_bytes, out);
  return true;
}

void CatchUp::take(const Entry& entry, DiskQueue& out) {
  REEL_ASSERT(step_ == Step::history && entry.identity.index == next_entry());
  ahead_.asks.reset();
  if (!segment_) begin_segment(history_, out);
  const auto transactions = transactions_in(entry);
  if (!transactions || !segments::may_follow(segment_->end(), entry.identity, *transactions)) {
    step_ = Step::giving_up;
    return segment_->give_up("the log does not go on where history ends", out);
  }
  segment_->add(entry, *transactions, out);
  count_and_seal(segments::kEntryHeadBytes + entry.payload.size(), out);
}

// The segment has got so much more, which may have been a block; it ends if that is enough.
void CatchUp::count_and_seal(std::uint64_t raw_bytes, DiskQueue& out) {
  segment_bytes_ += std::max(raw_bytes, options_.segment_bytes / kBlocksEnough + 1);
  if (segment_->end().entry.index == snapshot_.end.entry.index || segment_bytes_ >= options_.segment_bytes) {
    step_ = Step::sealing_history;
    segment_->seal(out);
  }
}

// A block that begins before what is wanted, or ends behind it.
bool CatchUp::unpack_history(const segments::BlockHead& head, const Bytes& block, DiskQueue& out) {
  const auto raw = decompressor_.decompress(head, block);
  if (!raw) return false;
  const auto content = segments::unpack_entries(head, *raw);
  if (!content) return false;
  bool any = false;
  for (const Entry& entry : content->entries) {
    if (entry.identity.index <= segment_->end().entry.index) continue;
    if (entry.identity.index > snapshot_.end.entry.index) break;
    const auto transactions = transactions_in(entry);
    const bool fits = transactions && io::checksum(entry.payload.span()) == entry.identity.checksum &&
                      segments::may_follow(segment_->end(), entry.identity, *transactions);
    if (!fits) return any;
    segment_->add(entry, *transactions, out);
    any = true;
  }
  return any;
}

void CatchUp::next_segment() {
  has_snapshot_ = true;
  segment_.reset();
  const bool lacks = with_history_ && history_.entry.index < snapshot_.end.entry.index;
  step_ = lacks ? Step::history : Step::whole;
}

bool CatchUp::on_disk(const io::DiskResult& result, DiskQueue& out) {
  if (snapshot_file_ && snapshot_file_->on_disk(result, out)) {
    if (snapshot_file_->failure()) {
      leftover_ = snapshot_file_->left_behind();
      step_ = Step::failed;
    } else if (snapshot_file_->done()) {
      sealed_.push_back(snapshot_file_->written());
      snapshot_file_.reset();
      next_segment();
    } else if (resumes_ && snapshot_file_->has_room()) {
      resumes_ = false;
      block_ = snapshot_file_->blocks();
      resumed_ = block_ > 0;
      if (block_ == snapshot_.blocks) seal_snapshot(out);
    }
    return true;
  }
  if (!segment_ || !segment_->on_disk(result, out)) return false;
  if (segment_->failure()) {
    leftover_ = segment_->left_behind();
    step_ = Step::failed;
  } else if (segment_->done()) {
    history_ = segment_->end();
    sealed_.push_back(segment_->written());
    next_segment();
  }
  return true;
}

}  // namespace reel::node
