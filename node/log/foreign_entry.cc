#include "node/log/foreign_entry.h"

#include <algorithm>
#include <vector>

namespace reel::log {
namespace {

// Beyond any log and any clock: what comes later can still count up from here.
constexpr std::uint64_t kFarthest = std::uint64_t{1} << 62;

bool records_hold(const SectionView& section) {
  std::span<const std::byte> rest = section.records;
  std::uint64_t changes = 0;
  for (std::uint32_t i = 0; i < section.header.transactions(); ++i) {
    const auto record = parse_record(rest);
    if (!record) return false;
    rest = rest.subspan(record->size);
    changes += std::uint32_t{record->write_locks} + record->append_locks;
  }
  return rest.empty() && changes == section.header.changes;
}

// Decided once within the entry.
bool sequences_are_apart(const EntryView& entry) {
  std::vector<const SectionHeader*> sections;
  sections.reserve(entry.sections.size());
  for (const SectionView& section : entry.sections) sections.push_back(&section.header);
  std::ranges::sort(sections, {},
                    [](const SectionHeader* one) { return std::pair(one->session, one->first); });
  for (std::size_t i = 1; i < sections.size(); ++i) {
    const SectionHeader& before = *sections[i - 1];
    if (before.session == sections[i]->session && before.first + before.count > sections[i]->first)
      return false;
  }
  return true;
}

}  // namespace

std::expected<EntryView, std::string_view> parse_foreign_entry(std::span<const std::byte> payload) {
  if (payload.size() > kEntryBytesMax) return std::unexpected("entry larger than allowed");
  auto entry = parse_entry(payload);
  if (!entry) return entry;
  const EntryHeader& header = entry->header;
  if (header.time == 0 || header.time > kFarthest || header.first_id.value > kFarthest)
    return std::unexpected("entry with an impossible id or time");
  const auto base = base_in(header);
  if (base && !base->is_possible()) return std::unexpected("entry without sections that is no base");
  for (const SectionView& section : entry->sections) {
    if (section.header.first.value > kSequenceInLogMax)
      return std::unexpected("section with an impossible sequence");
    if (!records_hold(section)) return std::unexpected("section with other records than it says");
  }
  if (!sequences_are_apart(*entry)) return std::unexpected("entry that decides a request twice");
  return entry;
}

bool is_undecided(const EntryView& entry, const SessionTable& sessions, const SessionOverlay& overlay) {
  return std::ranges::all_of(entry.sections, [&](const SectionView& section) {
    const SectionHeader& header = section.header;
    const Session* session = sessions.find(header.session);
    const bool decided =
        session != nullptr && (session->outcome(header.first).has_value() ||
                               session->undecided(header.first, header.count) < header.count);
    return !decided && !overlay.pending(header.session, header.first) &&
           overlay.unseen(header.session, header.first, header.count) == header.count;
  });
}

}  // namespace reel::log
