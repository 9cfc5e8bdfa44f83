#include "node/compactor.h"

#include <algorithm>

#include "io/ports/assert.h"
#include "io/ports/endian.h"
#include "node/raft/configuration_codec.h"

namespace reel::node {

Bytes encode_configuration_at(const raft::ConfigurationAt& at) {
  std::vector<std::byte> bytes(sizeof(std::uint64_t));
  io::store(bytes.data(), at.index.value);
  const Bytes encoded = raft::encode_configuration(at.configuration);
  bytes.insert(bytes.end(), encoded.span().begin(), encoded.span().end());
  return Bytes::copy_of(bytes);
}

std::optional<raft::ConfigurationAt> decode_configuration_at(const Bytes& bytes) {
  if (bytes.size() < sizeof(std::uint64_t)) return std::nullopt;
  auto configuration = raft::decode_configuration(bytes.span().subspan(sizeof(std::uint64_t)));
  if (!configuration) return std::nullopt;
  return raft::ConfigurationAt{Index(io::load<std::uint64_t>(bytes.data())), std::move(*configuration)};
}

std::optional<segments::Transactions> transactions_in(const Entry& entry) {
  if (entry.identity.kind != EntryKind::transactions) return segments::Transactions{};
  const auto parsed = log::parse_entry(entry.payload.span());
  if (!parsed) return std::nullopt;
  if (const auto base = log::base_in(parsed->header)) {
    if (base->time < base->next.value) return std::nullopt;
    return segments::Transactions{TxnId(), base->next.value, base->time - base->next.value + 1};
  }
  return segments::Transactions{parsed->header.first_id, parsed->header.transactions, parsed->header.time};
}

Compactor::Compactor(const journal::Stamp& stamp, GroupId group, const CompactorOptions& options, Start start)
    : stamp_(stamp),
      group_(group),
      options_(options),
      state_(std::move(start.state)),
      configuration_(std::move(start.configuration)),
      term_ends_(std::move(start.term_ends)),
      applied_(start.last),
      written_(start.written),
      snapshot_bytes_(start.snapshot_bytes) {
  REEL_ASSERT(written_.entry.index >= state_.log.applied());
}

void Compactor::skip_to(const segments::Position& written) {
  REEL_ASSERT(idle());
  if (written.entry.index > written_.entry.index) written_ = written;
}

// After a restart the state may be behind what is written, and after a failure ahead of it.
Index Compactor::next() const {
  if (state_.log.applied() < written_.entry.index) return state_.log.applied() + 1;
  return (segment_ ? segment_->end() : written_).entry.index + 1;
}

void Compactor::begin(Index last, std::uint64_t payload_bytes, bool save, DiskQueue& out, bool replaces) {
  REEL_ASSERT(idle() && last >= written_.entry.index && last >= state_.log.applied());
  REEL_ASSERT(last >= next() || save);
  phase_ = Phase::taking;
  last_ = last;
  replaces_ = replaces;
  added_bytes_ += payload_bytes;
  save_ = save || added_bytes_ >= snapshot_bytes_ * options_.growth_per_snapshot;
  if (last < next()) return begin_snapshot(out);
  if (last == written_.entry.index) return;
  const std::uint64_t entries = last - written_.entry.index;
  segment_.emplace(stamp_, group_, written_,
                   segments::bound_of_entries(entries, payload_bytes, options_.writer), options_.writer);
  segment_->start(out);
}

bool Compactor::wants_entry() const { return phase_ == Phase::taking && (!segment_ || segment_->has_room()); }

std::expected<void, std::string_view> Compactor::take(const Entry& entry, DiskQueue& out) {
  const Index index = entry.identity.index;
  REEL_ASSERT(wants_entry() && index == next() && index <= last_);
  if (index > state_.log.applied()) {
    if (auto applied = apply(entry); !applied) return applied;
  }
  if (index > written_.entry.index) segment_->add(entry, transactions_in(entry).value(), out);
  if (index < last_) return {};
  if (segment_) {
    segment_->seal(out);
    phase_ = Phase::sealing;
  } else {
    end_segment(out);
  }
  return {};
}

void Compactor::give_up(DiskQueue& out) {
  REEL_ASSERT(wants_entry());
  phase_ = segment_ ? Phase::giving_up : Phase::idle;
  if (segment_) segment_->give_up("one of its entries is not to be had", out);
}

std::expected<void, std::string_view> Compactor::apply(const Entry& entry) {
  if (auto applied = state_.apply(entry.identity, entry.payload.span()); !applied) return applied;
  state_.log.forget_before(entry.identity.index + 1);  // nobody asks this one where a transaction lies
  if (applied_ != EntryId() && applied_.term != entry.identity.term) {
    if (term_ends_.size() >= kTermEndsMax) term_ends_.erase(term_ends_.begin());
    term_ends_.push_back(applied_);
  }
  applied_ = entry.identity.id();
  if (entry.identity.kind == EntryKind::configuration) {
    auto configuration = raft::decode_configuration(entry.payload.span());
    if (!configuration) return std::unexpected("a configuration that cannot be read");
    configuration_ = {entry.identity.index, std::move(*configuration)};
  }
  return {};
}

void Compactor::end_segment(DiskQueue& out) {
  REEL_ASSERT(written_.entry.index == state_.log.applied() && written_.next_id == state_.log.next_id());
  segment_.reset();
  if (save_) return begin_snapshot(out);
  phase_ = Phase::idle;
}

void Compactor::begin_snapshot(DiskQueue& out) {
  phase_ = Phase::saving;
  saver_.emplace(state_);
  if (saver_->measure(kStatePieceBytes)) start_snapshot(out);
}

void Compactor::start_snapshot(DiskQueue& out) {
  const segments::SnapshotFacts facts{group_, written_, encode_configuration_at(configuration_),
                                      state_.log.digest(), term_ends_};
  const segments::WriterOptions writer = segments::options_for_stream(saver_->bytes_bound(), options_.writer);
  snapshot_.emplace(stamp_, facts, segments::bound_of_stream(saver_->bytes_bound(), writer), writer,
                    replaces_);
  snapshot_->start(out);
}

bool Compactor::save(DiskQueue& out) {
  if (phase_ != Phase::saving) return false;
  if (!snapshot_) {
    if (saver_->measure(kStatePieceBytes)) start_snapshot(out);
    return true;
  }
  if (!snapshot_->has_room()) return false;
  piece_.clear();
  saver_->next(piece_, kStatePieceBytes);
  snapshot_->add(piece_, out);
  if (!saver_->done()) return true;
  snapshot_->seal(out);
  phase_ = Phase::sealing_snapshot;
  return true;
}

bool Compactor::on_disk(const io::DiskResult& result, DiskQueue& out) {
  if (segment_ && segment_->on_disk(result, out)) {
    if (segment_->failure()) {
      failure_ = segment_->failure();
      leftover_ = segment_->left_behind();
      segment_.reset();
      phase_ = Phase::idle;
    } else if (segment_->done()) {
      written_ = segment_->end();
      sealed_.push_back(segment_->written());
      end_segment(out);
    }
    return true;
  }
  if (!snapshot_ || !snapshot_->on_disk(result, out)) return false;
  if (!snapshot_->failure() && !snapshot_->done()) return true;
  if (snapshot_->failure()) {
    failure_ = snapshot_->failure();
    leftover_ = snapshot_->left_behind();
  } else {
    sealed_.push_back(snapshot_->written());
    snapshot_bytes_ = snapshot_->bytes();
    added_bytes_ = 0;
  }
  snapshot_.reset();
  saver_.reset();
  phase_ = Phase::idle;
  return true;
}

}  // namespace reel::node
