#include "harness/backup/partition_copy.h"

#include <algorithm>
#include <chrono>

#include "harness/backup/reader.h"
#include "harness/process/progress.h"
#include "harness/process/refusal.h"
#include "io/real/clock.h"

namespace reel::harness {
namespace {

using segments::Position;

log::EntryHeader header_of(const Bytes& entry) {
  const auto parsed = log::parse_entry(entry.span());
  return parsed ? parsed->header : log::EntryHeader{};
}

// Requests that were burned take no place.
bool lies_behind(const Bytes& entry, TxnId until) {
  const log::EntryHeader header = header_of(entry);
  return header.transactions > 0 && header.first_id >= until;
}

Bytes encode(const log::Base& base) { return Bytes::copy_of(log::encode_base(base)); }

// What is later than all that was dropped, if there is nothing behind that would tell.
std::uint64_t now_ns() {
  const auto since = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::nanoseconds>(since).count());
}

}  // namespace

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
  promised_ = known || next_ > TxnId();
  first_ = promised_ ? TxnId() : low_water;
  if (known) first_ = known->first;
  if (base) first_ = base->next;
}

void PartitionCopy::run(TxnId until, NodeId leader) {
  if (until < next_) refuse_other();
  if (bare_ && until == next_) return;
  until_ = until;
  for (const BackupDirectory::Gap& gap : backup_.gaps(group_)) fill(gap);
  const Position end = bare_ ? Position{} : backup_.end(group_);
  last_ = entry_before(end);
  BackupWriter writer(backup_.path, number_, group_, end);
  if (const auto it = backup_.segments.find(group_); it != backup_.segments.end() && !bare_) {
    met_damage_ = !writer.take_over(it->second.back());
  }
  copy(writer, leader);
  finish(writer);
  next_ = writer.end().next_id;
}

void PartitionCopy::copy(BackupWriter& writer, NodeId leader) {
  while (writer.end().next_id < until_ && first_ < until_) {
    for (const Bytes& entry : next_entries(writer.end())) {
      if (lies_behind(entry, until_)) break;
      add(writer, entry);
    }
    show(text_of(group_) + ": " + std::to_string(writer.end().next_id.value) + " of " +
         std::to_string(until_.value) + " transactions");
  }
  if (writer.end() == Position{} && first_ > TxnId() && first_ == until_) {  // all of it was dropped
    return add(writer, encode({first_, std::max(now_ns(), first_.value)}));
  }
  // Behind the last transaction, too: whoever was told that a request is burned may rely on it after a restore.
  if (!last_ || leader == NodeId()) return;
  cluster_.prefer(leader);
  for (const Bytes& entry : entries_behind(writer.end())) {
    if (lies_behind(entry, until_)) return;
    add(writer, entry);
  }
}

void PartitionCopy::fill(const BackupDirectory::Gap& gap) {
  last_ = entry_before(gap.begin);
  BackupWriter writer(backup_.path, number_, group_, gap.begin);
  while (writer.end().entry.index < gap.end.entry.index) {
    for (const Bytes& entry : next_entries(writer.end())) {
      if (writer.end().entry.index < gap.end.entry.index) add(writer, entry);
    }
  }
  if (writer.end() != gap.end) refuse_other();
  finish(writer);
}

void PartitionCopy::add(BackupWriter& writer, const Bytes& entry) {
  if (const auto added = writer.add(entry); !added) refuse(text_of(group_) + ": " + added.error());
  last_ = entry;
}

void PartitionCopy::finish(BackupWriter& writer) {
  if (const auto written = writer.finish(); !written) refuse(written.error());
  written_bytes_ += writer.written_bytes();
}

std::optional<Bytes> PartitionCopy::entry_before(const Position& place) const {
  if (place.next_id == TxnId()) return std::nullopt;
  BackupReader reader(backup_, group_, TxnId(place.next_id.value - 1));
  while (true) {
    const auto entry = reader.next();
    if (!entry) refuse(backup_.path + "/" + entry.error());
    if (!*entry) refuse_other();
    if ((*entry)->identity.index == place.entry.index) return (*entry)->payload;
  }
}

// Where history begins. If that has moved on since somebody asked, the copy begins there, unless there is one that began earlier.
std::vector<Bytes> PartitionCopy::first_entries() {
  ClientReply reply = cluster_.feed(group_, first_);
  while (const auto* error = std::get_if<CallError>(&reply)) {
    if (error->code != ErrorCode::truncated || error->limit <= first_.value) break;
    if (promised_) refuse_gap(first_, TxnId(error->limit));
    if (error->limit > until_.value) {
      refuse(text_of(group_) + ": history went faster than it was copied: run it again, or keep more of it " +
             "(`reel admin retention`)");
    }
    first_ = TxnId(error->limit);
    reply = cluster_.feed(group_, first_);
  }
  auto* feed = std::get_if<FeedResult>(&reply);
  if (feed == nullptr) BackupQuestions::refuse_reply(reply, text_of(group_));
  std::vector<Bytes> entries = std::move(feed->entries);
  if (entries.empty()) return entries;
  const log::EntryHeader header = header_of(entries.front());
  if (!promised_) first_ = header.first_id;  // entries are copied as they are
  if (header.first_id != first_) refuse_other();
  if (first_ == TxnId()) return entries;
  entries.insert(entries.begin(), encode({first_, header.time - 1}));
  return entries;
}

// Requests that were burned take no id, and are seen only behind a transaction: so the last entry is fetched again. It also tells
// whether this is the log that the backup is of.
std::vector<Bytes> PartitionCopy::entries_behind(const Position& place) {
  const TxnId next = place.next_id;
  ClientReply reply = cluster_.feed(group_, last_ ? TxnId(next.value - 1) : next);
  const auto* error = std::get_if<CallError>(&reply);
  const bool dropped = error != nullptr && error->code == ErrorCode::truncated;
  if (dropped && error->limit > next.value) refuse_gap(next, TxnId(error->limit));
  if (dropped) reply = cluster_.feed(group_, next);  // it was the last one that is gone
  auto* feed = std::get_if<FeedResult>(&reply);
  if (feed == nullptr) BackupQuestions::refuse_reply(reply, text_of(group_));
  std::vector<Bytes> entries = std::move(feed->entries);
  if (!last_ || dropped) return entries;
  const auto known = std::ranges::find_if(
      entries, [time = time_of(*last_)](const Bytes& one) { return time_of(one) >= time; });
  if (known != entries.end()) {
    if (*known != *last_) refuse_other();
    entries.erase(entries.begin(), known + 1);
  } else {
    entries.clear();
  }
  return entries;
}

// The same, and waits a moment if the node that was asked has no more yet.
std::vector<Bytes> PartitionCopy::next_entries(const Position& place) {
  std::vector<Bytes> entries = place == Position{} ? first_entries() : entries_behind(place);
  if (!entries.empty()) {
    idle_since_.reset();
    return entries;
  }
  const io::Instant now = real::monotonic_now();
  if (!idle_since_) idle_since_ = now;
  if (now - *idle_since_ > BackupQuestions::kPatience) {
    refuse(text_of(group_) + ": no node that answers has transaction " + std::to_string(place.next_id.value) +
           ": see `reel status`, and run it again when a majority is up, or with --unsafe");
  }
  if (last_) static_cast<void>(cluster_.feed(group_, place.next_id));
  return entries;
}

void PartitionCopy::refuse_gap(TxnId next, TxnId first) const {
  refuse(
      text_of(group_) + ": the cluster has dropped its history before transaction " +
      std::to_string(first.value) + ", and the backup lacks everything from " + std::to_string(next.value) +
      " on: it cannot go on; one in a new directory would begin where history begins, and has to come again "
      "before retention (`reel admin retention`) overtakes it");
}

void PartitionCopy::refuse_other() const {
  refuse(text_of(group_) + ": the cluster's log is not the one that " + backup_.path +
         " is a copy of: give another directory");
}

}  // namespace reel::harness
