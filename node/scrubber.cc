#include "node/scrubber.h"

#include <algorithm>
#include <array>
#include <utility>

#include "io/ports/assert.h"
#include "node/findings.h"

namespace reel::node {
namespace {

// Bodies of many groups lie among each other, and each is a read of its own: so many of them cost as much as a piece.
constexpr std::uint32_t kReadsOfAPiece = 16;

}  // namespace

Scrubber::Scrubber(const ScrubberOptions& options) : options_(options) {
  REEL_ASSERT(options.bytes_per_second > 0 && options.piece_bytes > 0);
}

void Scrubber::step(std::span<const std::unique_ptr<Group>> groups, Context& context) {
  if (std::exchange(lets_go_, context.journal.lets_go()) && !lets_go_ && context.out.wants_notes)
    context.out.notes.push_back(NoteMark{"node.damaged_journal_file_is_gone"});
  if (at_ > context.now.monotonic) return;
  const bool bodies = part_ == Part::bodies;
  std::uint64_t read = 0;
  switch (part_) {
    case Part::sealed_files: read = verify_files(context); break;
    case Part::bodies: read = verify_bodies(groups, context); break;
    case Part::journal: read = verify_journal(context); break;
    case Part::tables: read = verify_tables(context); break;
    case Part::none: break;
  }
  bytes_ += read;
  // Also when there was nothing to read yet.
  const std::uint32_t least = options_.piece_bytes / (bodies && read > 0 ? kReadsOfAPiece : 1);
  const std::uint64_t counted = std::max<std::uint64_t>(read, least);
  at_ = context.now.monotonic +
        io::nanoseconds(static_cast<std::int64_t>(counted * 1'000'000'000 / options_.bytes_per_second + 1));
  if (part_ != Part::none) return;
  ++rounds_;
  if (context.out.wants_notes) context.out.notes.push_back(NoteMark{"node.disk_verified"});
  at_ = context.now.monotonic + options_.pause;
  begin_anew();
}

void Scrubber::begin_anew() {
  part_ = Part::sealed_files;
  file_ = begun_ = {};
  group_ = 0;
  body_ = Index();
  table_ = 0;
}

// The one that was begun may have gone since.
std::optional<segments::Summary> Scrubber::next_file(const segments::Archive& archive) {
  while (auto file = archive.next_file(file_)) {
    const segments::FileName name = file->name();
    if (name.group != begun_.group) {
      // No way back to what the last one saves meanwhile.
      file_ = {name.group, segments::FileKind{}, Index()};
      const auto snapshots = archive.files(name.group, segments::FileKind::snapshot);
      last_ = std::max(archive.reach(name.group).entry.index,
                       snapshots.empty() ? Index() : snapshots.back().end.entry.index);
    }
    if (std::exchange(begun_, name) != name) block_ = 0;
    if (name.index <= last_) return file;
    file_ = {name.group, name.kind, Index(UINT64_MAX)};
  }
  last_.reset();
  return std::nullopt;
}

std::uint64_t Scrubber::verify_files(Context& context) {
  std::uint64_t read = 0;
  while (read < options_.piece_bytes) {
    const auto file = next_file(context.archive);
    if (!file) {
      part_ = Part::bodies;
      break;
    }
    if (!context.archive.verify(file->name(), block_, context.out.disk)) break;  // its index comes first
    read += block_ < file->blocks ? file->stored_bytes / file->blocks : 3 * io::kSectorBytes;
    if (block_++ >= file->blocks) file_ = file->name();
  }
  return read;
}

std::uint64_t Scrubber::verify_bodies(std::span<const std::unique_ptr<Group>> groups, Context& context) {
  while (group_ < groups.size()) {
    if (!last_) last_ = groups[group_]->core().last_index();
    const auto verified = groups[group_]->verify_bodies(body_, *last_, options_.piece_bytes, context);
    if (verified) {
      body_ = verified->next;
      return verified->bytes;
    }
    ++group_;
    last_.reset();
    body_ = Index();
  }
  part_ = Part::journal;
  return 0;
}

std::uint64_t Scrubber::verify_journal(Context& context) {
  const auto read = inspector_.step(options_.piece_bytes, context.journal, context.out.disk);
  if (!read) part_ = Part::tables;
  return read.value_or(0);
}

bool Scrubber::on_disk(const io::DiskResult& result, Context& context) {
  const std::uint64_t doubts = inspector_.doubts();
  if (!inspector_.on_disk(result, context.stamp, context.journal, context.out.disk)) return false;
  if (inspector_.doubts() > doubts && context.out.wants_notes)
    context.out.notes.push_back(NoteMark{"node.journal_read_again"});
  for (const journal::Inspector::Damage& damage : inspector_.take_damages()) {
    if (context.out.wants_notes) context.out.notes.push_back(NoteMark{"node.damaged_journal_file"});
    DiskFinding finding;
    finding.what = damage.header ? "a header of the journal" : "identities of the journal";
    finding.file = journal::file_name(damage.file_sequence);
    finding.offset = damage.offset;
    context.findings.add(Findings::JournalFile{damage.file_sequence}, std::move(finding), context.now.wall);
  }
  return true;
}

// A table is gone on with when all that was asked of it is read, and written anew if need be.
std::uint64_t Scrubber::verify_tables(Context& context) {
  using enum journal::PageKind;
  const journal::PageKind kind = journal::kPageKinds[table_];
  journal::PageTable* const table = kind == hard_state ? &context.hard_states.table()
                                    : kind == manifest ? &context.manifest.table()
                                                       : context.journal.superblock(context.out.disk);
  const bool unreadable = table != nullptr && table->error().has_value();
  if (table == nullptr || (!unreadable && !table->at_rest())) return 0;
  const auto report = [&](std::string what, std::uint64_t offset, Findings::Cause cause) {
    if (context.out.wants_notes) context.out.notes.push_back(NoteMark{"node.damaged_table"});
    DiskFinding finding;
    finding.what = std::move(what);
    finding.file = table_name(kind);
    finding.offset = offset;
    context.findings.add(cause, std::move(finding), context.now.wall);
  };
  if (unreadable) report(table->error()->text, 0, Findings::Unreadable{});
  for (const std::uint64_t offset : table->take_damages())
    report("a copy of a page", offset, Findings::Mended{});
  if (unreadable || page_ == table->pages()) {
    page_ = 0;
    if (++table_ == journal::kPageKinds.size()) part_ = Part::none;
    return 0;
  }
  constexpr std::uint64_t kPageBytes = journal::kPageSectors * io::kSectorBytes;
  const std::size_t count = std::min<std::size_t>(
      std::max<std::uint64_t>(1, options_.piece_bytes / kPageBytes), table->pages() - page_);
  table->verify(page_, count, context.out.disk);
  page_ += count;
  return count * kPageBytes;
}

}  // namespace reel::node
