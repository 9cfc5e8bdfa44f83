#include "harness/backup/partition_copy.h"

#include "harness/backup/new_entries.h"
#include "harness/backup/reader.h"
#include "harness/process/progress.h"
#include "harness/process/refusal.h"

namespace reel::harness {

using segments::Position;

PartitionCopy::PartitionCopy(BackupQuestions& cluster, const BackupDirectory& backup, io::ClusterId number,
                             GroupId group, TxnId low_water)
    : cluster_(cluster), backup_(backup), number_(number), group_(group), next_(backup.end(group).next_id) {
  const auto base = base_of(backup, group);
  bare_ = base && backup.end(group).entry.index == Index(1);
  std::optional<CopiedRange> known;
  if (backup.manifest) {
    const auto copied = backup.manifest->copied.find(group.value - 1);
    if (copied != backup.manifest->copied.end()) known = copied->second;
  }
  promised_ = known || backup.end(group) != Position{};
  first_ = promised_ ? TxnId() : low_water;
  if (known) first_ = known->first;
  if (base) first_ = base->next;
}

void PartitionCopy::run(TxnId until, Index through) {
  constexpr std::uint64_t kShownEntries = 256;
  if (until < next_) NewEntries::refuse_other(group_);
  for (const BackupDirectory::Gap& gap : backup_.gaps(group_)) fill(gap);
  if (until == next_ && (bare_ || through == Index())) return;
  const Position end = bare_ ? Position{} : backup_.end(group_);
  NewEntries entries(cluster_, group_, {entry_before(end), first_, promised_, until, through});
  BackupWriter writer(backup_.path, number_, group_, end);
  if (const auto it = backup_.segments.find(group_); it != backup_.segments.end() && !bare_) {
    met_damage_ = !writer.take_over(it->second.back());
  }
  for (std::uint64_t count = 0; const auto entry = entries.next(); ++count) {
    add(writer, *entry);
    if (count % kShownEntries != 0) continue;
    show(text_of(group_) + ": " + std::to_string(writer.end().next_id.value) + " of " +
         std::to_string(until.value) + " transactions");
  }
  finish(writer);
  first_ = entries.first();
  next_ = writer.end().next_id;
}

void PartitionCopy::fill(const BackupDirectory::Gap& gap) {
  NewEntries entries(cluster_, group_,
                     {entry_before(gap.begin), first_, promised_, gap.end.next_id, Index(UINT64_MAX)});
  BackupWriter writer(backup_.path, number_, group_, gap.begin);
  while (writer.end().entry.index < gap.end.entry.index) {
    const auto entry = entries.next();
    if (!entry) break;
    add(writer, *entry);
  }
  if (writer.end() != gap.end) NewEntries::refuse_other(group_);
  finish(writer);
}

void PartitionCopy::add(BackupWriter& writer, const Bytes& entry) const {
  if (const auto added = writer.add(entry); !added) refuse(text_of(group_) + ": " + added.error());
}

void PartitionCopy::finish(BackupWriter& writer) {
  if (const auto written = writer.finish(); !written) refuse(written.error());
  written_bytes_ += writer.written_bytes();
}

std::optional<Bytes> PartitionCopy::entry_before(const Position& place) const {
  if (place == Position{}) return std::nullopt;
  BackupReader reader(backup_, group_, place.next_id == TxnId() ? TxnId() : TxnId(place.next_id.value - 1));
  while (true) {
    const auto entry = reader.next();
    if (!entry) refuse(backup_.path + "/" + entry.error());
    if (!*entry) NewEntries::refuse_other(group_);
    if ((*entry)->identity.index == place.entry.index) return (*entry)->payload;
  }
}

}  // namespace reel::harness
