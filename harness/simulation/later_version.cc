#include "harness/simulation/later_version.h"

#include <algorithm>
#include <map>
#include <optional>

#include "harness/simulation/disk_survey.h"
#include "node/journal/page_table.h"
#include "node/journal/sector.h"
#include "node/segments/format.h"

namespace reel::harness {
namespace {

using io::kSectorBytes;

constexpr std::size_t kVersionAt = 8;  // behind the magic number

io::Buffer sector_of(const Bytes& page) {
  io::Buffer sector = io::Buffer::allocate(kSectorBytes);
  std::fill(std::copy(page.span().begin(), page.span().end(), sector.data()), sector.data() + kSectorBytes,
            std::byte{0});
  return sector;
}

// Nothing if it is no such structure.
std::optional<Bytes> of_a_later_version(const Bytes& page) {
  io::Buffer sector = sector_of(page);
  const std::span<std::byte> bytes(sector.data(), kSectorBytes);
  const auto version = io::load<std::uint32_t>(bytes.data() + kVersionAt);
  const auto magic = io::load<std::uint64_t>(bytes.data());
  if (page.empty() || !journal::check_sealed(bytes, kSectorBytes, magic, version)) return std::nullopt;
  const bool is_seal = segments::decode_seal(bytes) || segments::decode_draft(bytes);
  io::store(bytes.data() + kVersionAt, (is_seal ? segments::kSealVersionWithTermEnds : version) + 1);
  journal::seal(bytes);
  return std::move(sector).freeze();
}

// A table keeps two generations, and only the newest is the later version's.
bool is_outdated(const sim::Disk& disk, const sim::DiskSector& at) {
  const auto page_at = [&disk](const sim::DiskSector& one) {
    io::Buffer sector = sector_of(disk.durable_page(one));
    return journal::decode_page(std::span<const std::byte>(sector.data(), kSectorBytes));
  };
  const auto page = page_at(at);
  if (!page) return false;
  const std::uint64_t pages = disk.durable_pages(at.file) / journal::kPageSectors;
  for (std::uint64_t copy = 0; copy < journal::kPageSectors; ++copy) {
    const auto other = page_at({at.file, copy * pages + at.page % pages});
    if (other && other->generation > page->generation) return true;
  }
  return false;
}

}  // namespace

std::vector<sim::Rewritten> as_of_a_later_version(const sim::Disk& disk, std::uint64_t draw) {
  std::vector<std::string> files;  // that a node looks at when it boots
  for (const sim::DiskItem& item : survey_disk(disk)) {
    if (std::find(files.begin(), files.end(), item.file) == files.end()) files.push_back(item.file);
  }
  std::vector<sim::Rewritten> rewritten;
  if (files.empty()) return rewritten;
  const std::string& name = files[draw % files.size()];
  for (std::uint64_t page = 0; page < disk.durable_pages(name); ++page) {
    const sim::DiskSector at{name, page};
    if (!disk.settled(at) || is_outdated(disk, at)) continue;
    const Bytes before = disk.durable_page(at);
    if (auto later = of_a_later_version(before)) rewritten.push_back({at, before, *std::move(later)});
  }
  return rewritten;
}

}  // namespace reel::harness
