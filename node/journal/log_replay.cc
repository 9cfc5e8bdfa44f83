#include "node/journal/log_replay.h"

#include <algorithm>

namespace reel::journal {

std::optional<std::string> LogReplay::add(const RecordIdentity& record, Lsn lsn, Location at,
                                          std::optional<Damage> damage) {
  const bool begins = log_.last_lsn == Lsn() && front_is_gone_;
  if (!begins && record.previous != log_.last_lsn) return "a record does not follow its group's last one";
  log_.last_lsn = lsn;
  switch (record.kind) {
    case RecordKind::entry: return append(record, lsn, at, damage);
    case RecordKind::truncation: return truncate(record.identity.index);
    case RecordKind::repair: return repair(record, at, damage);
  }
  return "a record of no kind";
}

void LogReplay::begin(Index index) {
  const Lsn last = log_.last_lsn;
  log_ = {};
  log_.first = index;
  log_.last_lsn = last;
}

std::optional<std::string> LogReplay::append(const RecordIdentity& record, Lsn lsn, Location at,
                                             std::optional<Damage> damage) {
  const Index index = record.identity.index;
  const Index next = log_.first + log_.entries.size();
  // A snapshot may take the place of a log that ends in other terms than what follows it.
  const bool other =
      index == next && !log_.entries.empty() && record.identity.term < log_.entries.back().term;
  if (!begun() || ((index > next || other) && index <= first_)) {
    begin(index);
  } else if (index != next) {
    return "an entry does not follow its group's last one";
  }
  if (!log_.entries.empty() && record.identity.term < log_.entries.back().term)
    return "terms fall in a group's log";
  if (log_.starts.empty() || log_.starts.back().file_sequence != at.file_sequence)
    log_.starts.push_back({at.file_sequence, index, lsn});
  log_.entries.push_back(record.identity);
  log_.locations.push_back(at);
  if (damage) log_.damages.push_back(*damage);
  if (record.identity.kind == EntryKind::configuration)
    log_.configurations.emplace_back(index, record.configuration);
  return std::nullopt;
}

std::optional<std::string> LogReplay::truncate(Index index) {
  if (begun() && index < log_.first && !front_is_gone_) return "a record lies before its group's log";
  if (index == first_) log_.before = EntryId();  // what follows was written after that, behind the base
  if (!begun() || index < log_.first) begin(index);
  const std::uint64_t position = index - log_.first;
  if (position < log_.entries.size()) {
    log_.entries.resize(position);
    log_.locations.resize(position);
  }
  const auto cut = [index](auto& list, auto index_of) {
    while (!list.empty() && index_of(list.back()) >= index) list.pop_back();
  };
  cut(log_.configurations, [](const auto& entry) { return entry.first; });
  cut(log_.damages, [](const Damage& damage) { return damage.index; });
  cut(log_.starts, [](const LogStart& start) { return start.index; });
  return std::nullopt;
}

std::optional<std::string> LogReplay::repair(const RecordIdentity& record, Location at,
                                             std::optional<Damage> damage) {
  const Index index = record.identity.index;
  if (front_is_gone_ && (!begun() || index < log_.first)) return std::nullopt;  // of what is forgotten
  const std::uint64_t position = index - log_.first;
  if (index < log_.first || position >= log_.entries.size() || log_.entries[position] != record.identity)
    return "a repair is of another entry than its group's log has";
  const auto known = std::ranges::find(log_.damages, index, &Damage::index);
  if (damage && damage->unreadable && known != log_.damages.end()) {
    known->undecided = false;  // the repair may have been whole, and the entry acknowledged since
    known->unreadable = true;
  }
  if (damage) return std::nullopt;  // it came to nothing: the old place counts, whatever is there
  log_.locations[position] = at;
  if (known != log_.damages.end()) log_.damages.erase(known);
  return std::nullopt;
}

bool begin_at(GroupLog& log, Index first) {
  if (log.first == Index()) log.first = first;
  if (log.first > first) return false;
  const auto count =
      static_cast<std::ptrdiff_t>(std::min<std::uint64_t>(first - log.first, log.entries.size()));
  if (log.before) {
    log.before.reset();
  } else if (count > 0 && log.first + static_cast<std::uint64_t>(count) == first) {
    log.before = log.entries[static_cast<std::size_t>(count) - 1].id();
  }
  log.entries.erase(log.entries.begin(), log.entries.begin() + count);
  log.locations.erase(log.locations.begin(), log.locations.begin() + count);
  std::erase_if(log.configurations, [first](const auto& entry) { return entry.first < first; });
  std::erase_if(log.damages, [first](const Damage& damage) { return damage.index < first; });
  while (log.starts.size() > 1 && log.starts[1].index <= first) log.starts.erase(log.starts.begin());
  if (log.entries.empty()) log.starts.clear();
  log.first = first;
  return true;
}

}  // namespace reel::journal
