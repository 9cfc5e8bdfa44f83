#include "harness/backup/reader.h"

#include <algorithm>

#include "node/log/foreign_entry.h"

namespace reel::harness {
namespace {

// nullptr: it is as its clients sent it, and may be committed again.
const char* problem_with(const segments::EntryBlock& block) {
  TxnId next = block.begin.next_id;
  for (const Entry& entry : block.entries) {
    const auto parsed = log::parse_foreign_entry(entry.payload.span());
    if (!parsed) return "its entries are not what they say";
    const log::EntryHeader& header = parsed->header;
    const bool follows = log::base_in(header) ? next == TxnId() : header.first_id == next;
    if (!follows) return "its entries are not what they say";
    next = header.first_id + header.transactions;
    bool whole = true;
    log::for_each_transaction(entry.payload.span(), TxnId(), [&](const log::Transaction& transaction) {
      whole = io::checksum(transaction.record.data) == transaction.record.checksum;
      return whole;
    });
    if (!whole) return "a transaction is not what its client sent";
  }
  return next == block.end.next_id ? nullptr : "its entries are not what they say";
}

}  // namespace

void check_content(BackupDirectory& backup, const std::function<void(std::uint64_t)>& read) {
  SegmentReader source(backup.files);
  std::uint64_t bytes = 0;
  for (const auto& [group, files] : backup.segments) {
    for (const SealedFile& file : files) {
      Index before = file.seal.summary.begin.entry.index;
      for (std::uint32_t i = 0; i < file.blocks.size(); ++i) {
        const auto block = source.read(file, i);
        const char* wrong = block ? problem_with(*block) : block.error().c_str();
        const Index last(file.blocks[i].end);
        if (wrong != nullptr) {
          backup.findings.push_back({text_of(file.seal.summary.name()), i, wrong, group,
                                     segments::FileKind::segment, before + 1, last,
                                     !block && block.error() == kUnread});
        }
        before = last;
        bytes += file.blocks[i].bytes;
      }
      read(bytes);
    }
  }
}

std::expected<std::optional<log::Base>, std::string> base_of(const BackupDirectory& backup, GroupId group) {
  BackupReader reader(backup, group, TxnId());
  const auto entry = reader.next();
  if (!entry) return std::unexpected(backup.files.path_of(entry.error()));
  if (!*entry) return std::nullopt;
  const auto parsed = log::parse_entry((*entry)->payload.span());
  return parsed ? log::base_in(parsed->header) : std::nullopt;
}

BackupReader::BackupReader(const BackupDirectory& backup, GroupId group, TxnId from)
    : findings_(backup.findings), source_(backup.files), from_(from), begun_(from == TxnId()) {
  const auto it = backup.segments.find(group);
  if (it == backup.segments.end()) return;
  files_ = &it->second;
  if (begun_) return;
  while (file_ < files_->size() && (*files_)[file_].seal.summary.end.next_id <= from) ++file_;
  if (file_ == files_->size()) return;
  const std::vector<segments::BlockPlace>& blocks = (*files_)[file_].blocks;
  while (block_ < blocks.size() && blocks[block_].next_id <= from) ++block_;
}

std::expected<void, std::string> BackupReader::read_block() {
  const SealedFile& file = (*files_)[file_];
  if (block_ >= file.blocks.size()) {
    const std::string name = text_of(file.seal.summary.name());
    const bool is_unread = std::ranges::any_of(findings_, [&name](const SealedFinding& finding) {
      return finding.file == name && finding.is_unread;
    });
    return std::unexpected(name + (is_unread ? " cannot be read" : " is damaged") +
                           ": see `reel admin backup --verify`");
  }
  auto block = source_.read(file, block_);
  if (!block) {
    return std::unexpected(text_of(file.seal.summary.name()) + ", block " + std::to_string(block_) + ": " +
                           block.error() + ": see `reel admin backup --verify`");
  }
  entries_ = std::move(block->entries);
  at_ = 0;
  if (++block_ < file.blocks.size()) return {};
  ++file_;
  block_ = 0;
  return {};
}

std::expected<std::optional<Entry>, std::string> BackupReader::next() {
  while (true) {
    while (at_ < entries_.size()) {
      Entry entry = std::move(entries_[at_++]);
      const auto parsed = log::parse_entry(entry.payload.span());
      if (!parsed) return std::unexpected("an entry is damaged: see `reel admin backup --verify`");
      begun_ = begun_ || parsed->header.first_id + parsed->header.transactions > from_;
      if (begun_) return entry;
    }
    if (files_ == nullptr || file_ == files_->size()) return std::nullopt;
    if (const auto read = read_block(); !read) return std::unexpected(read.error());
  }
}

}  // namespace reel::harness
