#include "harness/backup/new_entries.h"

#include <algorithm>
#include <utility>

#include "harness/backup/entries.h"
#include "harness/process/refusal.h"

namespace reel::harness {

// A backup does not know the cluster's indexes: its last transaction is fetched again. That also tells whether this is its log.
NewEntries::NewEntries(BackupQuestions& cluster, GroupId group, Range range)
    : cluster_(cluster),
      group_(group),
      range_(std::move(range)),
      end_(range_.last ? end_of(header_of(*range_.last)) : range_.first),
      from_(range_.last && end_ > TxnId() ? TxnId(end_.value - 1) : end_),
      entry_(from_ == TxnId() ? 1 : 0),
      begun_(range_.last.has_value()) {}

std::optional<Bytes> NewEntries::next() {
  while (fetched_.empty() && !has_fetched_all()) fetch();
  if (range_.last) refuse_other(group_);  // it was not met
  if (!std::exchange(begun_, true)) {
    if (auto first = base()) return first;
  }
  if (fetched_.empty()) return std::nullopt;
  Bytes entry = std::move(fetched_.front());
  fetched_.pop_front();
  return entry;
}

bool NewEntries::has_fetched_all() const {
  return from_ >= range_.until && (entry_ == Index() || entry_ > range_.through);
}

void NewEntries::fetch() {
  const auto feed = cluster_.feed(group_, from_, entry_);
  if (!feed) return go_on_at(feed.error());
  entry_ = feed->next_entry;
  for (const Bytes& entry : feed->entries) {
    const log::EntryHeader header = header_of(entry);
    if (header.time == 0) refuse(text_of(group_) + ": the cluster sent a damaged entry: see `reel status`");
    if (lies_behind(header, range_.until)) {
      entry_ = Index();
      return;
    }
    from_ = end_of(header);
    if (log::base_in(header) || !is_new(entry)) continue;  // each restore makes its own base
    end_ = from_;
    fetched_.push_back(entry);
  }
}

// The backup's last entry is forgotten when it is met.
bool NewEntries::is_new(const Bytes& entry) {
  if (!range_.last) return true;
  if (from_ > end_) refuse_other(group_);
  if (entry == *range_.last) range_.last.reset();
  return false;
}

// What was asked for is dropped. If that is only what the backup has, or burns, it goes on by id.
void NewEntries::go_on_at(TxnId kept) {
  if (entry_ != Index() && kept <= from_ && from_ < end_) {  // only what lay before the first transaction
    entry_ = Index();
    return;
  }
  const bool lacks = kept > end_ && end_ < range_.until;
  if (lacks && (begun_ || range_.promised)) {
    refuse(text_of(group_) + ": the cluster has dropped its history before transaction " +
           std::to_string(kept.value) + ", and the backup lacks everything from " +
           std::to_string(end_.value) +
           " on: it cannot go on; one in a new directory would begin where history begins, and has to come "
           "again before retention (`reel admin retention`) overtakes it");
  }
  if (lacks ? kept > range_.until : entry_ == Index() && from_ == end_) {
    refuse(text_of(group_) + ": history went faster than it was copied: run it again, or keep more of it " +
           "(`reel admin retention`)");
  }
  if (lacks) range_.first = end_ = kept;
  range_.last.reset();
  from_ = end_;
  entry_ = Index();
}

std::optional<Bytes> NewEntries::base() {
  // Later than all that was dropped, if there is nothing behind it that would tell.
  auto time = std::max(static_cast<std::uint64_t>(cluster_.calls().now().wall.ns), range_.first.value);
  if (!fetched_.empty()) {
    const log::EntryHeader header = header_of(fetched_.front());
    if (range_.promised && header.first_id != range_.first) refuse_other(group_);
    range_.first = header.first_id;  // entries are copied as they are
    time = header.time - 1;
  }
  if (range_.first == TxnId()) return std::nullopt;
  return Bytes::copy_of(log::encode_base({range_.first, time}));
}

void NewEntries::refuse_other(GroupId group) {
  refuse(text_of(group) +
         ": the cluster's log is not the one that this backup is a copy of: give another directory");
}

}  // namespace reel::harness
