#include "harness/disk/lost_entries.h"

#include <algorithm>
#include <limits>

#include "harness/disk/journal_files.h"
#include "harness/process/real_files.h"

namespace reel::harness {
namespace {

using journal::IdentitySector;
using journal::RecordHeader;
using journal::RecordKind;

// A record, as far as anything tells of it.
struct Remains {
  GroupId group;
  RecordKind kind = RecordKind::entry;  // a body does not say whether it is a repair
  EntryIdentity identity;
  journal::Location at;
  bool named = false;  // by an identity sector
  bool whole = false;  // its body
};

class Remnants {
 public:
  explicit Remnants(const journal::Stamp& stamp) : stamp_(stamp) {}

  void read(const std::string& path, std::uint64_t sequence) {
    const RealFile file(path);
    const std::uint64_t end = file.size();
    for (std::uint64_t at = 0; at + io::kSectorBytes <= end;) {
      const auto sector = file.read(at, io::kSectorBytes);
      std::uint64_t bytes = io::kSectorBytes;
      if (sector) {
        const auto batch = journal::decode_identity_sector(sector->span());
        const auto header = journal::decode_record_header(sector->span());
        if (batch && is_in_place(*batch, stamp_, sequence, at)) add(*batch);
        if (header && is_in_place(*header, stamp_, sequence, at)) {
          bytes = journal::record_bytes(header->identity.size);
          add(*header, file.read(at, bytes));
        }
      }
      at += bytes;
    }
  }

  // Without those that a later batch says were cut: they lie between it and the one that it follows.
  std::map<Lsn, Remains> take() {
    Lsn cut(std::numeric_limits<std::uint64_t>::max());
    auto batch = batches_.rbegin();
    for (auto record = records_.end(); record != records_.begin();) {
      --record;
      for (; batch != batches_.rend() && batch->first > record->first; ++batch)
        cut = std::min(cut, batch->second);
      if (record->first > cut) record = records_.erase(record);
    }
    return std::move(records_);
  }
  Lsn mark() const { return mark_; }

 private:
  void add(const IdentitySector& batch) {
    mark_ = std::max(mark_, batch.synced);
    const auto [known, fresh] = batches_.emplace(batch.first_lsn, batch.previous_lsn);
    if (!fresh) known->second = std::min(known->second, batch.previous_lsn);
    for (std::size_t i = 0; i < batch.records.size(); ++i) {
      const journal::RecordIdentity& record = batch.records[i];
      records_[batch.first_lsn + i] = {
          record.group, record.kind,           record.identity, {batch.file_sequence, record.body_offset},
          true,         !has_body(record.kind)};
    }
  }

  // Bodies lie behind the identities of their file.
  void add(const RecordHeader& header, const std::optional<io::Bytes>& record) {
    const journal::Location at{header.file_sequence, header.offset};
    const bool whole =
        record && verify_record(*record, header.stamp, header.group, header.identity, at).has_value();
    Remains& known = records_[header.lsn];
    if (!known.named) known = {header.group, RecordKind::entry, header.identity, at, false, whole};
    if (known.group == header.group && known.identity == header.identity && known.at == at)
      known.whole = whole;
  }

  journal::Stamp stamp_;
  std::map<Lsn, Remains> records_;
  std::map<Lsn, Lsn> batches_;  // the first record of each, and the last one before it
  Lsn mark_;
};

struct LastRemains {
  Lsn lsn;
  Remains record;
};
using Log = std::map<Index, LastRemains>;

// As journal recovery replays them, but for what is missing.
std::map<GroupId, Log> logs_of(const std::map<Lsn, Remains>& records) {
  std::map<GroupId, Log> logs;
  for (const auto& [lsn, record] : records) {
    Log& log = logs[record.group];
    const auto there = log.find(record.identity.index);
    const bool again =
        has_body(record.kind) && there != log.end() && there->second.record.identity == record.identity;
    if (again) {  // a repair: what came to nothing leaves the old place
      if (record.whole) there->second.record = record;
      continue;
    }
    log.erase(log.lower_bound(record.identity.index), log.end());
    if (has_body(record.kind)) log.emplace(record.identity.index, LastRemains{lsn, record});
  }
  return logs;
}

class Losses {
 public:
  Losses(GroupId group, const journal::GroupMarks& marks, Lsn mark)
      : group_(group), marks_(marks), mark_(mark) {}

  void look_at(const Log& log) {
    Index end = marks_.commit;
    for (const auto& [index, last] : log)
      if (last.lsn <= mark_) end = std::max(end, index);
    Index next = marks_.first;
    for (auto it = log.lower_bound(next); it != log.end() && it->first <= end; ++it) {
      if (next < it->first) add(next, it->first - 1, nullptr);
      add(it->first, it->first, &it->second);
      next = it->first + 1;
    }
    if (next <= end) add(next, end, nullptr);
  }
  std::vector<LostEntries> take() { return std::move(lost_); }

 private:
  // nullptr: nothing is left of them. They lie before one that was acknowledged, so they were, too.
  void add(Index first, Index last, const LastRemains* remains) {
    journal::Evidence evidence;
    evidence.identity = remains != nullptr && remains->record.named ? journal::IdentityState::valid
                                                                    : journal::IdentityState::missing;
    evidence.body = remains == nullptr      ? journal::BodyState::unread
                    : remains->record.whole ? journal::BodyState::valid
                                            : journal::BodyState::bad;
    evidence.at_or_below_mark = true;
    const journal::Verdict verdict = judge(evidence);
    if (verdict == journal::Verdict::intact) return;
    const journal::Location at = remains == nullptr ? journal::Location() : remains->record.at;
    const bool goes_on = !lost_.empty() && verdict == journal::Verdict::rot_identity_unknown &&
                         lost_.back().verdict == verdict && lost_.back().last + 1 == first &&
                         lost_.back().at.file_sequence == at.file_sequence;
    if (goes_on) {
      lost_.back().last = last;
    } else {
      lost_.push_back({group_, first, last, verdict, at});
    }
  }

  GroupId group_;
  journal::GroupMarks marks_;
  Lsn mark_;
  std::vector<LostEntries> lost_;
};

}  // namespace

std::vector<LostEntries> find_lost_entries(const std::string& directory, const journal::Stamp& stamp,
                                           const std::map<GroupId, journal::GroupMarks>& marks) {
  Remnants remnants(stamp);
  for (const auto& [sequence, name] : journal_names(directory))
    remnants.read(directory + "/" + name, sequence);
  std::map<GroupId, Log> logs = logs_of(remnants.take());
  std::vector<LostEntries> all;
  for (const auto& [group, known] : marks) {
    Losses losses(group, known, remnants.mark());
    losses.look_at(logs[group]);
    for (const LostEntries& lost : losses.take()) all.push_back(lost);
  }
  return all;
}

}  // namespace reel::harness
