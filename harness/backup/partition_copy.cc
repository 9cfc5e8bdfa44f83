#include "harness/backup/partition_copy.h"

#include "harness/backup/entries.h"
#include "harness/backup/reader.h"
#include "harness/process/refusal.h"

namespace reel::harness {

using segments::Position;

PartitionCopy::PartitionCopy(BackupQuestions& cluster, const BackupDirectory& backup,
                             const CopyOptions& options, GroupId group, TxnId low_water)
    : cluster_(cluster), backup_(backup), options_(options), group_(group), end_(backup.end(group)) {
  refuse_if_unread();
  const std::optional<CopiedRange> known = backup.promised(group);
  const bool has_one_entry = end_.entry.index == Index(1);
  const auto beginning = base_of(backup, group);
  if (!beginning && (!known || has_one_entry)) refuse(beginning.error());
  met_damage_ = !beginning;
  const std::optional<log::Base> base = beginning.value_or(std::nullopt);
  bare_ = base && has_one_entry;
  promised_ = known || end_ != Position{};
  first_ = promised_ ? TxnId() : low_water;
  if (known) first_ = known->first;
  if (base) first_ = base->next;
}

// A file of which not even a seal could be read would count as missing, and be written over, maybe with less.
void PartitionCopy::refuse_if_unread() const {
  for (const SealedFinding& finding : backup_.findings) {
    const bool is_unknown = finding.is_unread && finding.first != Index() && finding.last == Index();
    if (finding.group != group_ || !is_unknown) continue;
    refuse(backup_.files.path_of(finding.file) + ": " + finding.verdict + ": " + advice_for(finding) +
           "; meanwhile `--except " + std::to_string(group_.value - 1) + "` copies the other partitions");
  }
}

void PartitionCopy::run(TxnId until, Index through) {
  constexpr std::uint64_t kShownEntries = 256;
  if (until < end_.next_id) NewEntries::refuse_other(group_);
  // What is damaged may be all that is left of the rest.
  if (const auto known = backup_.promised(group_); known && until < known->next) {
    refuse(text_of(group_) + ": the last finished run came to transaction " +
           std::to_string(known->next.value) + ", and this one would end at " + std::to_string(until.value) +
           ": give another directory; or, to give up what is missing, remove " + kBackupManifest);
  }
  for (const BackupDirectory::Gap& gap : backup_.gaps(group_)) fill(gap);
  if (until == end_.next_id && (bare_ || through == Index())) return;
  const Position end = bare_ ? Position{} : end_;
  NewEntries entries(cluster_, group_, {entry_before(end), first_, promised_, until, through});
  BackupWriter writer(backup_.files, options_.cluster, group_, end, options_.sizes);
  if (const auto it = backup_.segments.find(group_); it != backup_.segments.end() && !bare_) {
    if (!writer.take_over(it->second.back())) met_damage_ = true;
  }
  for (std::uint64_t count = 0; const auto entry = entries.next(); ++count) {
    add(writer, *entry);
    if (count % kShownEntries != 0) continue;
    options_.progress(text_of(group_) + ": " + std::to_string(writer.end().next_id.value) + " of " +
                      std::to_string(until.value) + " transactions");
  }
  finish(writer);
  first_ = entries.first();
  end_ = writer.end();
}

void PartitionCopy::fill(const BackupDirectory::Gap& gap) {
  NewEntries entries(cluster_, group_,
                     {entry_before(gap.begin), first_, promised_, gap.end.next_id, Index(UINT64_MAX)});
  BackupWriter writer(backup_.files, options_.cluster, group_, gap.begin, options_.sizes);
  while (writer.end().entry.index < gap.end.entry.index) {
    const auto entry = entries.next();
    if (!entry) break;
    const bool is_last = writer.end().entry.index + 1 == gap.end.entry.index;
    if (is_last && !joins(*entry, entries, gap.end)) break;  // before add(), which may write its file
    add(writer, *entry);
  }
  // Burns at the edge of history may be gone, though all transactions are there.
  if (writer.end() != gap.end) {
    refuse(text_of(group_) + ": what the backup lacks before transaction " +
           std::to_string(gap.end.next_id.value) +
           " does not come as it was: the cluster has dropped a part of it, or has another log: give another "
           "directory");
  }
  finish(writer);
}

// Burns take no id, and those at the edge of history come or not. So as many entries as a gap had may end at its transaction, and
// yet reach into the burns behind it, or fall short of its own. What is behind it is read only then: it may be damaged, too.
bool PartitionCopy::joins(const Bytes& last, NewEntries& rest, const Position& place) const {
  const auto following = [&] { return entry_near(place, place.entry.index + 1); };
  const log::EntryHeader header = header_of(last);
  if (header.transactions == 0 && header.time >= header_of(following()).time) return false;
  const std::optional<Bytes> burn = rest.next();
  return !burn || *burn == following();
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
  return entry_near(place, place.entry.index);
}

Bytes PartitionCopy::entry_near(const Position& place, Index index) const {
  BackupReader reader(backup_, group_, place.next_id == TxnId() ? TxnId() : TxnId(place.next_id.value - 1));
  while (true) {
    const auto entry = reader.next();
    if (!entry) refuse(backup_.files.path_of(entry.error()));
    if (!*entry) NewEntries::refuse_other(group_);
    if ((*entry)->identity.index == index) return (*entry)->payload;
  }
}

}  // namespace reel::harness
