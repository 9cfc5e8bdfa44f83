#include "harness/simulation/disk_survey.h"

#include <algorithm>
#include <array>

#include "node/journal/page_table.h"
#include "node/journal/tables.h"
#include "node/segments/format.h"

namespace reel::harness {
namespace {

using io::kSectorBytes;
using journal::IdentitySector;
using sim::DiskItem;
using sim::DiskSector;
using sim::Exposure;

using Sector = std::array<std::byte, kSectorBytes>;

Sector sector_at(const sim::Disk& disk, const DiskSector& at) {
  Sector sector{};
  const io::Bytes page = disk.durable_page(at);
  std::copy(page.span().begin(), page.span().end(), sector.begin());
  return sector;
}

std::uint64_t pages_of_table(const sim::Disk& disk, const std::string& name) {
  return disk.durable_pages(name) / journal::kPageSectors;
}

std::vector<journal::Page> copies_of(const sim::Disk& disk, journal::PageKind kind, std::uint64_t page) {
  const std::string name = table_name(kind);
  return journal::newest_copies(kind, pages_of_table(disk, name), page, [&](std::uint64_t at) {
    return journal::decode_page(sector_at(disk, {name, at / kSectorBytes}));
  });
}

// Beside a twin that was lost, and shows an older generation whole, an unreadable copy seems to be of that one (page_table.h).
Exposure exposure_of_last_copy(const sim::Disk& disk, const journal::Page& copy) {
  const std::string name = table_name(copy.kind);
  const auto at = [&](std::uint64_t which) {
    return journal::page_at(pages_of_table(disk, name), copy.page, copy.generation, which);
  };
  const DiskSector twin{name, at(copy.offset == at(0) ? 1 : 0) / kSectorBytes};
  const bool misleads = disk.is_as_before_its_last_write(twin) && journal::decode_page(sector_at(disk, twin));
  return misleads ? Exposure::silent : Exposure::forgetful;
}

void survey_table(const sim::Disk& disk, journal::PageKind kind, std::vector<DiskItem>& items) {
  const std::string name = table_name(kind);
  for (std::uint64_t page = 0; page < pages_of_table(disk, name); ++page) {
    const std::vector<journal::Page> copies = copies_of(disk, kind, page);
    for (const journal::Page& copy : copies) {
      const Exposure exposure = copies.size() > 1 ? Exposure::masked : exposure_of_last_copy(disk, copy);
      items.push_back({name, copy.offset / kSectorBytes, 1, exposure, 0, false});
    }
  }
}

// Where the journal begins, by the newest page of the superblock.
journal::Front front_of(const sim::Disk& disk) {
  if (pages_of_table(disk, table_name(journal::PageKind::superblock)) == 0) return {};
  const std::vector<journal::Page> copies = copies_of(disk, journal::PageKind::superblock, 0);
  if (copies.empty()) return {};
  const auto content = journal::decode_superblock(copies[0].content);
  return content ? content->front : journal::Front();
}

struct Batch {
  std::string file;
  std::uint64_t sector = 0;
  IdentitySector content;
};

// All batches of all journal files, in the order of places on disk.
std::vector<Batch> batches_of(const sim::Disk& disk, std::uint64_t first_file, std::vector<DiskItem>& items) {
  std::vector<Batch> batches;
  for (const io::FileEntry& entry : disk.files()) {
    const std::uint64_t pages = disk.durable_pages(entry.name);
    const std::uint64_t sequence = journal::sequence_of(entry.name);
    if (sequence < first_file || pages == 0) continue;
    // A file that was given back may have its old headers still under its new name.
    const auto header_at = [&](std::uint64_t page) {
      auto found = journal::decode_file_header(sector_at(disk, {entry.name, page}));
      return found && found->file_sequence >= first_file ? std::optional(*found) : std::nullopt;
    };
    auto header = header_at(0);
    const auto copy = header_at(pages - 1);
    const Exposure exposure = header && copy ? Exposure::masked : Exposure::forgetful;
    for (const std::uint64_t at : {std::uint64_t{0}, pages - 1})
      items.push_back({entry.name, at, 1, exposure, 0, false});
    if (!header) header = copy;
    if (!header || header->geometry.file_bytes > pages * kSectorBytes) continue;  // it was being made
    for (std::uint32_t slot = 0; slot < header->geometry.identity_sectors; ++slot) {
      const std::uint64_t at = header->geometry.identity_at(slot) / kSectorBytes;
      if (disk.durable_page({entry.name, at}).empty()) continue;
      auto found = journal::decode_identity_sector(sector_at(disk, {entry.name, at}));
      const bool counts = found && found->file_sequence > header->recycled;
      if (counts) batches.push_back({entry.name, at, *std::move(found)});
    }
  }
  return batches;
}

// Of those that count, in order: a later life that follows an earlier batch voids what came after that one.
std::vector<const Batch*> history_of(const std::vector<Batch>& batches, const io::Checksum& before) {
  std::vector<const Batch*> history;
  for (const Batch& batch : batches) {
    std::size_t keep = history.size();
    while (keep > 0 && history[keep - 1]->content.checksum != batch.content.previous) --keep;
    if (keep == 0 && batch.content.previous != before) continue;
    history.resize(keep);
    history.push_back(&batch);
  }
  return history;
}

// The second was formed when the first was durable: that tells of it where marks are held back.
bool is_outlived(const IdentitySector& batch, const IdentitySector& with_records) {
  return with_records.stamp.incarnation > batch.stamp.incarnation ||
         with_records.batch >= batch.batch + journal::kBatchesInFlightMax;
}

void survey_batch(const Batch& batch, Exposure identity, bool proven, std::vector<DiskItem>& items) {
  items.push_back({batch.file, batch.sector, 1, identity, 0, false});
  for (const journal::RecordIdentity& record : batch.content.records) {
    if (!has_body(record.kind)) continue;
    const std::uint64_t same = io::keyed_hash(
        record.group.value,
        {record.identity.index.value, record.identity.term.value, record.identity.checksum.low});
    items.push_back({batch.file, record.body_offset / kSectorBytes,
                     journal::record_bytes(record.identity.size) / kSectorBytes,
                     proven ? Exposure::detectable : Exposure::forgetful, same | 1, true});
  }
}

std::optional<segments::Seal> seal_at(const sim::Disk& disk, const DiskSector& at) {
  auto seal = segments::decode_seal(sector_at(disk, at));
  if (!seal || seal->offset != at.page * kSectorBytes ||
      seal->file_bytes != disk.durable_pages(at.file) * kSectorBytes)
    return std::nullopt;
  return std::move(*seal);
}

std::vector<segments::BlockPlace> index_of(const sim::Disk& disk, const std::string& file,
                                           const segments::Seal& seal) {
  const std::uint64_t first = seal.index_at() / kSectorBytes;
  const std::uint64_t end = (seal.index_at() + seal.index_bytes() + kSectorBytes - 1) / kSectorBytes;
  std::vector<std::byte> bytes;
  for (std::uint64_t page = first; page < end; ++page) {
    const Sector sector = sector_at(disk, {file, page});
    bytes.insert(bytes.end(), sector.begin(), sector.end());
  }
  const std::span<const std::byte> index =
      std::span<const std::byte>(bytes).subspan(seal.index_at() % kSectorBytes, seal.index_bytes());
  return segments::decode_index(seal, index).value_or(std::vector<segments::BlockPlace>{});
}

// Blocks lie back to back: a sector holds the history of all that touch it, and the index that of the whole file.
void survey_segment(const sim::Disk& disk, const std::string& file, const segments::Seal& seal,
                    std::vector<DiskItem>& items) {
  const std::uint64_t history = io::keyed_hash(seal.summary.group.value, {0x686973746f7279ull}) | 1;
  const std::vector<segments::BlockPlace> blocks = index_of(disk, file, seal);
  if (blocks.empty()) return;
  const std::uint64_t index_page = seal.index_at() / kSectorBytes;
  const std::uint64_t index_end = (seal.index_at() + seal.index_bytes() + kSectorBytes - 1) / kSectorBytes;
  const std::uint64_t before = seal.summary.begin.entry.index.value;
  std::size_t first = 0;
  for (std::uint64_t page = 1; page < index_page; ++page) {
    while (blocks[first].at + blocks[first].bytes <= page * kSectorBytes) ++first;
    std::size_t last = first;
    while (last + 1 < blocks.size() && blocks[last + 1].at < (page + 1) * kSectorBytes) ++last;
    items.push_back({file, page, 1, Exposure::detectable, history, true,
                     first == 0 ? before : blocks[first - 1].end, blocks[last].end});
  }
  items.push_back({file, index_page, index_end - index_page, Exposure::detectable, history, true, before,
                   blocks.back().end});
}

void survey_sealed(const sim::Disk& disk, std::vector<DiskItem>& items) {
  for (const io::FileEntry& entry : disk.files()) {
    const std::uint64_t pages = disk.durable_pages(entry.name);
    if (!segments::name_from(entry.name) || pages < 3) continue;
    const auto first = seal_at(disk, {entry.name, 0});
    const auto last = seal_at(disk, {entry.name, pages - 1});
    if (!first && !last) continue;  // it is being made, or was cut
    const segments::Seal& seal = first ? *first : *last;
    const Exposure exposure = first && last ? Exposure::masked : Exposure::forgetful;
    const std::size_t of_others = items.size();
    for (const std::uint64_t at : {std::uint64_t{0}, pages - 1})
      items.push_back({entry.name, at, 1, exposure, 0, false});
    if (seal.summary.kind == segments::FileKind::segment) {
      survey_segment(disk, entry.name, seal, items);
    } else {
      const std::uint64_t end = (seal.index_at() + seal.index_bytes() + kSectorBytes - 1) / kSectorBytes;
      items.push_back({entry.name, 1, end - 1, Exposure::detectable, 0, false});
    }
    for (DiskItem& item : std::span(items).subspan(of_others)) item.file_is_fetchable = true;
  }
}

// As a process sees the file: a killed one may have left batches in the cache.
bool hangs_on(const sim::Disk& disk, const DiskSector& at, std::span<const DiskSector> unreadable) {
  const std::vector<std::byte> content = disk.visible(at.file).value();
  const std::uint64_t last = content.size() / kSectorBytes - 1;
  const auto sector = [&](std::uint64_t page) {
    const bool fails = std::ranges::count(unreadable, DiskSector{at.file, page}) > 0;
    return std::span(content).subspan(page * kSectorBytes, fails ? 0 : kSectorBytes);
  };
  const auto header_at = [&](std::uint64_t page) {
    const auto found = journal::decode_file_header(sector(page));
    return found && found->file_sequence == journal::sequence_of(at.file) ? std::optional(*found)
                                                                          : std::nullopt;
  };
  const auto header = header_at(0) ? header_at(0) : header_at(last);
  if (!header) return true;
  const std::uint64_t slots = std::min<std::uint64_t>(header->geometry.identity_sectors, last);
  if (at.page == 0 || at.page > slots) return false;
  if (at.page <= journal::kBatchesInFlightMax) return true;
  for (std::uint64_t page = at.page - journal::kBatchesInFlightMax; page <= slots; ++page) {
    if (sector(page).empty()) continue;
    const auto batch = journal::decode_identity_sector(sector(page));
    if (batch ? batch->file_sequence > header->recycled : batch.error() != journal::DecodeError::empty)
      return true;
  }
  return false;
}

}  // namespace

bool journal_hangs_on_what_is_unreadable(const sim::Disk& disk) {
  const std::vector<DiskSector> unreadable = disk.unreadable_sectors();
  return std::ranges::any_of(unreadable, [&](const DiskSector& at) {
    return journal::sequence_of(at.file) != 0 && hangs_on(disk, at, unreadable);
  });
}

std::vector<DiskItem> survey_disk(const sim::Disk& disk) {
  std::vector<DiskItem> items;
  for (const journal::PageKind kind : journal::kPageKinds) survey_table(disk, kind, items);
  survey_sealed(disk, items);
  const journal::Front front = front_of(disk);
  const std::vector<Batch> batches = batches_of(disk, front.file_sequence, items);
  const std::vector<const Batch*> history = history_of(batches, front.follows.checksum);
  if (history.empty()) return items;
  // The two largest marks, and who bears the largest: nobody, if it is that of the files that were given back.
  std::uint64_t mark = front.follows.reach.value, second = mark;
  const Batch* bearer = nullptr;
  for (const Batch& batch : batches) {
    const std::uint64_t synced = batch.content.synced.value;
    if (synced > mark) {
      second = mark;
      mark = synced;
      bearer = &batch;
    } else {
      second = std::max(second, synced);
    }
  }
  std::size_t proven = history.size();
  const auto proves = [&](const IdentitySector& sector) {
    return !sector.records.empty() && sector.reach().value <= mark;
  };
  while (proven > 0 && !proves(history[proven - 1]->content)) --proven;
  const auto newest = std::find_if(history.rbegin(), history.rend(),
                                   [](const Batch* one) { return !one->content.records.empty(); });
  for (std::size_t i = 0; i < history.size(); ++i) {
    const Batch& batch = *history[i];
    const std::uint64_t before = i == 0 ? front.follows.reach.value : history[i - 1]->content.reach().value;
    const std::uint64_t told = &batch == bearer ? second : mark;
    // The last mark, too: what is written next will hang on it.
    const bool missed =
        told > before || (newest != history.rend() && is_outlived(batch.content, (*newest)->content));
    const Exposure identity = missed ? Exposure::detectable : Exposure::forgetful;
    // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): a kept batch is never null
    survey_batch(batch, identity, i < proven, items);
  }
  // Journal files are known by their numbers alone.
  const std::string& in_use = batches.back().file;
  const bool is_newest = disk.durable_pages(journal::file_name(journal::sequence_of(in_use) + 1)) == 0;
  for (DiskItem& item : items) item.file_is_unlisted = is_newest && item.file == in_use;
  return items;
}

}  // namespace reel::harness
