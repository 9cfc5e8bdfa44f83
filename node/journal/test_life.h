// One life of a journal in a test: recovers on a disk, appends records with unique payloads, completes
// requests on demand, and remembers what it wrote and what was acknowledged.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/journal/journal.h"
#include "node/journal/page_table.h"
#include "node/journal/tables.h"
#include "node/journal/test_disk.h"

namespace reel::journal {

inline constexpr io::ClusterId kTestCluster{77};
inline constexpr NodeId kTestNode{3};

inline Options small_options() {
  Options options;
  options.file_bytes = kFileBytesMin;
  options.identity_sectors = 16;
  options.eager_batches_max = kBatchesInFlightMax;  // so that few records fill the window
  options.hard_state_pages = 2;
  options.manifest_pages = 2;
  return options;
}

inline Stamp test_stamp(std::uint64_t incarnation) {
  return {kTestCluster, kTestNode, Incarnation(incarnation)};
}

// A data directory as `reel node init` makes it.
inline TestDisk::Image formatted(const Options& options, std::vector<GroupManifest> groups = {},
                                 Past past = Past::none) {
  TestDisk disk;
  node::DiskQueue queue;
  Formatter formatter({kTestCluster, kTestNode, Incarnation(0)}, options, std::move(groups), past);
  formatter.start(queue);
  run_to_end(formatter, disk, queue);
  REEL_CHECK(formatter.done() && formatter.take().has_value() && disk.units().empty());
  return disk.image();
}

// Only so many sectors are left of this file.
inline void cut(TestDisk::Image& image, const std::string& name, std::uint64_t sectors) {
  TestDisk::File& file = image.at(name);
  file.size = sectors * kSectorBytes;
  file.sectors.erase(file.sectors.lower_bound(sectors), file.sectors.end());
}

// Where the journal of a disk begins, durably. Before the first file was given back there is nothing to read.
inline Front front_of(TestDisk& disk, node::DiskQueue& queue) {
  PageTable table(node::DiskOwner::superblock, PageKind::superblock,
                  {kTestCluster, kTestNode, Incarnation(0)});
  const auto sectors = disk.image()["superblock"].sectors;
  const bool given_back = std::any_of(sectors.begin(), sectors.end(), [](const auto& sector) {
    const auto page = decode_page(sector.second.span());
    return page && page->content.size() == kSuperblockBytes;
  });
  if (!given_back) return {};
  table.recover(queue);
  run_to_end(table, disk, queue);
  REEL_CHECK(table.recovered());
  return decode_superblock(table.content(0))->front;
}

inline std::expected<Recovered, RecoveryError> recover(TestDisk& disk, node::DiskQueue& queue,
                                                       const Options& options, std::uint64_t incarnation,
                                                       std::map<GroupId, GroupMarks> marks = {}) {
  const Front front = front_of(disk, queue);
  Recovery recovery(options, test_stamp(incarnation), std::move(marks), front);
  recovery.start(queue);
  run_to_end(recovery, disk, queue);
  REEL_CHECK(recovery.done());
  return recovery.take();
}

// Whoever acts on a refusal goes by the code, people by the sentence.
inline bool says_what_its_code_says(const RecoveryError& error) {
  const bool is_to_be_made_anew = error.text.find(kMakeAnew) != std::string::npos;
  return is_to_be_made_anew == (stop_of(error).code == node::StopCode::damaged);
}

// The log of every group, as bare identities: what two recoveries must agree on.
using Logs = std::map<GroupId, std::vector<EntryIdentity>>;
inline Logs logs_of(const std::map<GroupId, GroupLog>& groups) {
  Logs logs;
  for (const auto& [group, log] : groups) {
    if (!log.entries.empty()) logs[group] = log.entries;  // from log.first on
  }
  return logs;
}

// A record as a test asked for it.
struct TestRecord {
  GroupId group;
  RecordKind kind{};
  EntryIdentity identity;
  Lsn lsn;
  std::string payload;
};

// `first`: where the group's log begins.
inline void replay(Logs& logs, const TestRecord& record, Index first = Index(1)) {
  auto& log = logs[record.group];
  const Index index = record.identity.index;
  if (record.kind == RecordKind::truncation) {
    log.resize(std::min<std::size_t>(log.size(), index <= first ? 0 : index - first));
  } else {
    REEL_CHECK(index == first + log.size());
    log.push_back(record.identity);
  }
  if (log.empty()) logs.erase(record.group);
}

// Moves the beginning of one log.
inline void begin_at(Logs& logs, GroupId group, Index from, Index to) {
  const auto log = logs.find(group);
  if (log == logs.end() || to <= from) return;
  const std::uint64_t count = std::min<std::uint64_t>(to - from, log->second.size());
  log->second.erase(log->second.begin(), log->second.begin() + static_cast<std::ptrdiff_t>(count));
  if (log->second.empty()) logs.erase(log);
}

class Life {
 public:
  Life(const TestDisk::Image& image, const Options& with, std::uint64_t number,
       std::map<GroupId, GroupMarks> marks = {})
      : Life(TestDisk(image), with, number, std::move(marks)) {}
  Life(TestDisk with_disk, const Options& with, std::uint64_t number,
       std::map<GroupId, GroupMarks> marks = {})
      : options(with), incarnation(number), term(number), disk(std::move(with_disk)) {
    auto result = recover(disk, queue, options, incarnation, std::move(marks));
    if (!result) {
      error = result.error();
      return;
    }
    recovered = std::move(*result);
    logs = logs_of(recovered.groups);
    for (const auto& [group, log] : recovered.groups) first[group] = log.first;
    journal.emplace(options, test_stamp(incarnation), recovered);
  }

  // Appends the group's next entry; its payload is unique in the test.
  const TestRecord& append(GroupId group, std::size_t payload_bytes,
                           EntryKind kind = EntryKind::transactions) {
    TestRecord record{group, RecordKind::entry, {}, {}, {}};
    // Unique in every sector: a tail that an earlier life left in the same place must not be taken for this
    // one's.
    const std::string text =
        "life " + std::to_string(incarnation) + " record " + std::to_string(written.size()) + " ";
    while (record.payload.size() < payload_bytes) record.payload += text;
    record.payload.resize(payload_bytes);
    const auto content = std::as_bytes(std::span(record.payload.data(), record.payload.size()));
    const auto log = logs.find(group);
    const Index begin = first.try_emplace(group, Index(1)).first->second;
    record.identity = {term, begin + (log == logs.end() ? 0 : log->second.size()), kind,
                       static_cast<std::uint32_t>(payload_bytes), io::checksum(content)};
    record.lsn = journal->append(group, record.identity, BodyBuilder::copy_of(content));
    replay(logs, record, begin);
    written.push_back(std::move(record));
    return written.back();
  }
  const TestRecord& truncate(GroupId group, Index from) {
    TestRecord record{group, RecordKind::truncation, {}, {}, {}};
    record.identity.index = from;
    record.lsn = journal->truncate(group, from);
    replay(logs, record, first.try_emplace(group, Index(1)).first->second);
    written.push_back(std::move(record));
    return written.back();
  }
  // As a host does whose manifest says so durably.
  void forget(GroupId group, Index from) {
    journal->forget(group, from);
    begin_at(logs, group, first[group], from);
    first[group] = from;
  }
  const TestRecord& restart(GroupId group, Index from) {
    TestRecord record{group, RecordKind::truncation, {}, {}, {}};
    record.identity.index = from;
    record.lsn = journal->restart(group, from);
    logs.erase(group);
    first[group] = from;
    written.push_back(std::move(record));
    return written.back();
  }
  void pump() {
    journal->pump(queue);
    disk.take(queue);
  }
  void finish(std::size_t i) {
    journal->on_disk(disk.finish(i), queue);
    disk.take(queue);
  }
  // Completes everything, files made in advance included.
  void settle() {
    pump();
    while (disk.pending() > 0) {
      finish(0);
      pump();
    }
  }
  // The payload of a recovered or durable entry, read from its place and verified.
  std::expected<Bytes, RecoveryError> read(GroupId group, const EntryIdentity& identity) {
    const auto at = journal->find(group, identity.index);
    if (!at) return std::unexpected(RecoveryError{RecoveryError::Code::inconsistent, "no place"});
    io::DiskRequest request;
    request.verb = io::DiskVerb::read;
    request.file = journal->begin_read(at->file_sequence);
    request.offset = at->offset;
    request.length = record_bytes(identity.size);
    queue.submit(node::DiskOwner::reader, std::move(request));
    disk.take(queue);
    const io::DiskResult result = disk.finish(disk.pending() - 1);
    journal->end_read(at->file_sequence);
    return verify_record(result.data, test_stamp(incarnation), group, identity, *at);
  }

  Options options;
  std::uint64_t incarnation;
  Term term;  // of what is appended
  node::DiskQueue queue;
  TestDisk disk;
  std::optional<RecoveryError> error;
  Recovered recovered;
  std::optional<Journal> journal;
  Logs logs;                        // as the host believes
  std::map<GroupId, Index> first;   // where they begin
  std::vector<TestRecord> written;  // in this life
};

// What the manifest would say at its end.
inline std::map<GroupId, GroupMarks> marks_of(const Life& life) {
  std::map<GroupId, GroupMarks> marks;
  for (const auto& [group, first] : life.first) marks[group] = {first, first - 1};
  return marks;
}

}  // namespace reel::journal
