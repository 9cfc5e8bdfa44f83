#include "harness/disk/stored_transactions.h"

#include <filesystem>
#include <memory>
#include <utility>

#include "harness/disk/journal_files.h"
#include "harness/process/real_files.h"

namespace reel::harness {
namespace {

bool lets_through(const StoredFilter& filter, GroupId group, const EntryIdentity& identity) {
  return identity.kind == EntryKind::transactions && filter.group.value_or(group) == group &&
         filter.entry.value_or(identity.index) == identity.index;
}

void visit_payload(const StoredAt& at, const Bytes& payload, const StoredFilter& filter,
                   const StoredVisitor& visitor) {
  const bool whole =
      log::for_each_transaction(payload.span(), filter.first, [&](const log::Transaction& transaction) {
        if (transaction.id > filter.last) return false;
        visitor.on_transaction(at, transaction);
        return true;
      });
  if (!whole) visitor.on_damage(at, "its transactions are malformed");
}

std::optional<Bytes> payload_of(const RealFile& file, const journal::IdentitySector& batch,
                                const journal::RecordIdentity& record) {
  const auto bytes = file.read(record.body_offset, journal::record_bytes(record.identity.size));
  if (!bytes) return std::nullopt;
  auto payload = journal::verify_record(*bytes, batch.stamp, record.group, record.identity,
                                        {batch.file_sequence, record.body_offset});
  if (!payload) return std::nullopt;
  return std::move(*payload);
}

// Has a segment's block something for the filter? It holds the entries behind `begin` up to `last`, and transactions below `next`.
bool may_hold(const StoredFilter& filter, const segments::Position& begin, Index last, TxnId next) {
  const bool entry = !filter.entry || (begin.entry.index < *filter.entry && *filter.entry <= last);
  return entry && next > filter.first && begin.next_id <= filter.last;
}

}  // namespace

void visit_journal_transactions(const std::string& directory, const StoredFilter& filter,
                                const StoredVisitor& visitor) {
  std::unique_ptr<RealFile> open;
  JournalVisitor journal;
  journal.on_file = [&](const std::string& file, const std::optional<journal::FileHeader>& header) {
    open = std::make_unique<RealFile>((std::filesystem::path(directory) / file).string());
    if (!header) visitor.on_damage({file, 0, {}, {}}, "no whole header: it is being made, or damaged");
  };
  journal.on_batch = [&](const std::string& file, std::uint64_t offset,
                         const std::expected<journal::IdentitySector, journal::DecodeError>& batch) {
    if (!batch) return visitor.on_damage({file, offset, {}, {}}, journal::name_of(batch.error()));
    for (const journal::RecordIdentity& record : batch->records) {
      if (!has_body(record.kind) || !lets_through(filter, record.group, record.identity)) continue;
      const StoredAt at{file, record.body_offset, record.group, record.identity.id()};
      if (const auto payload = payload_of(*open, *batch, record)) {
        visit_payload(at, *payload, filter, visitor);
      } else {
        visitor.on_damage(at, "its body is not whole");
      }
    }
  };
  visit_journal(directory, journal);
}

void visit_segment_transactions(const std::string& directory, const SealedDirectory& sealed,
                                const StoredFilter& filter, const StoredVisitor& visitor) {
  RealFiles files(directory);
  SegmentReader reader(files);
  for (const SealedFile& file : sealed.files) {
    const segments::Summary& summary = file.seal.summary;
    if (summary.kind != segments::FileKind::segment || filter.group.value_or(summary.group) != summary.group)
      continue;
    segments::Position begin = summary.begin;
    for (std::uint32_t i = 0; i < file.blocks.size(); ++i) {
      const segments::BlockPlace& block = file.blocks[i];
      const bool wanted = may_hold(filter, begin, Index(block.end), block.next_id);
      StoredAt at{text_of(summary.name()), block.at, summary.group, {Term(), begin.entry.index + 1}};
      begin.entry.index = Index(block.end);
      begin.next_id = block.next_id;
      if (!wanted) continue;
      const auto entries = reader.read(file, i);
      if (!entries && !std::filesystem::exists(std::filesystem::path(directory) / at.file))
        break;  // it has gone
      if (!entries) {
        visitor.on_damage(at, entries.error());
        continue;
      }
      for (const Entry& entry : entries->entries) {
        if (!lets_through(filter, summary.group, entry.identity)) continue;
        at.entry = entry.identity.id();
        visit_payload(at, entry.payload, filter, visitor);
      }
    }
  }
}

}  // namespace reel::harness
