// Sealed files in a test: a history to fill them with, and one life of an Archive on a disk in memory.
#pragma once

#include <functional>
#include <vector>

#include "node/journal/test_disk.h"
#include "node/segments/archive.h"
#include "node/segments/writer.h"

namespace reel::segments {

using journal::TestDisk;

inline constexpr Stamp kTestStamp{io::ClusterId(77), NodeId(3), Incarnation(4)};

// A group's log from its first entry on, with what its owner knows of it.
struct History {
  GroupId group;
  std::vector<Entry> entries;
  std::vector<Transactions> transactions;  // of each entry
  std::vector<Position> positions{{}};     // before each entry, and behind the last one

  void add(const Entry& entry, const Transactions& of_entry = {}) {
    entries.push_back(entry);
    transactions.push_back(of_entry);
    positions.push_back(behind(positions.back(), entry.identity, of_entry));
  }
};

// Text, noise or nothing, the same for the same draw.
inline Bytes test_payload(std::uint64_t draw, std::uint32_t bytes_max) {
  const std::uint64_t bytes = io::keyed_hash(draw, {1}) % (bytes_max + 1);
  const bool text = io::keyed_hash(draw, {2}) % 2 == 0;
  std::vector<std::byte> payload(bytes);
  for (std::size_t i = 0; i < bytes; ++i) {
    payload[i] =
        static_cast<std::byte>(text ? "commit the order "[(i + draw) % 17] : io::keyed_hash(draw, {3, i}));
  }
  return Bytes::copy_of(payload);
}

inline History test_history(std::uint64_t seed, std::uint32_t entries, std::uint32_t payload_bytes_max) {
  History history{GroupId(static_cast<std::uint32_t>(seed % 5 + 1)), {}, {}};
  for (std::uint32_t i = 0; i < entries; ++i) {
    const std::uint64_t draw = io::keyed_hash(seed, {i});
    const Position& at = history.positions.back();
    const Bytes payload = test_payload(draw, payload_bytes_max);
    const EntryIdentity identity{Term(1 + i / 7), at.entry.index + 1, static_cast<EntryKind>(draw % 3),
                                 static_cast<std::uint32_t>(payload.size()), io::checksum(payload.span())};
    Transactions transactions;
    if (identity.kind == EntryKind::transactions) {
      transactions = {at.next_id, static_cast<std::uint32_t>(draw / 8 % 4), at.time + 1 + draw / 64 % 100};
    }
    history.add({identity, payload}, transactions);
  }
  return history;
}

class Shelf {
 public:
  using OnDisk = std::function<bool(const io::DiskResult&, node::DiskQueue&)>;

  explicit Shelf(TestDisk with_disk = {}, const ArchiveOptions& options = {})
      : disk(std::move(with_disk)), archive(kTestStamp, options) {
    archive.recover(queue);
    settle();
  }

  void finish(std::size_t i) {
    const io::DiskResult result = disk.finish(i);
    if (!archive.on_disk(result, queue)) REEL_CHECK(writer && writer(result, queue));
    disk.take(queue);
  }
  // Completes everything, in order.
  void settle() {
    disk.take(queue);
    while (disk.pending() > 0) finish(0);
  }

  // Entries [from, to) of the history, counted from 0.
  void fill(SegmentWriter& segment, const History& history, std::size_t from, std::size_t to) {
    writer = [&segment](const auto& result, auto& out) { return segment.on_disk(result, out); };
    segment.start(queue);
    for (std::size_t i = from; i < to; ++i) {
      disk.take(queue);
      while (!segment.has_room()) finish(0);
      segment.add(history.entries[i], history.transactions[i], queue);
    }
    segment.seal(queue);
    disk.take(queue);
  }
  Seal write(const History& history, std::size_t from, std::size_t to, const WriterOptions& options) {
    std::uint64_t bytes = 0;
    for (std::size_t i = from; i < to; ++i) bytes += history.entries[i].payload.size();
    SegmentWriter segment(kTestStamp, history.group, history.positions[from],
                          bound_of_entries(to - from, bytes, options), options);
    fill(segment, history, from, to);
    settle();
    REEL_CHECK(segment.done() && segment.end() == history.positions[to]);
    archive.add(segment.written());
    return segment.written();
  }

  // Asks until there is an answer.
  template <class Ask>
  auto answer(Ask ask) {
    for (;;) {
      auto answer = ask();
      disk.take(queue);
      if (answer || answer.error() != Lack::pending) return answer;
      REEL_CHECK(disk.pending() > 0);
      finish(0);
    }
  }
  std::expected<EntryBlock, Lack> read(GroupId group, const Target& target) {
    return answer([&]() -> std::expected<EntryBlock, Lack> {
      const auto block = archive.read(group, target, queue);
      if (!block) return std::unexpected(block.error());
      return **block;
    });
  }
  std::expected<Bytes, Lack> read_stored(const FileName& name, std::uint32_t block) {
    return answer([&] { return archive.read_stored(name, block, queue); });
  }
  std::expected<Bytes, Lack> read_snapshot(const FileName& name, std::uint32_t block) {
    return answer([&] { return archive.read_snapshot(name, block, queue); });
  }

  TestDisk disk;
  node::DiskQueue queue;
  Archive archive;
  OnDisk writer;  // whose results the archive does not know
};

// Reads entries [from, to) one block after the other; the first difference or lack ends it.
inline bool holds(Shelf& shelf, const History& history, std::size_t from, std::size_t to) {
  while (from < to) {
    const auto block = shelf.read(history.group, Index(from + 1));
    if (!block || block->begin != history.positions[block->begin.entry.index.value]) return false;
    std::size_t at = block->begin.entry.index.value;
    if (at > from || at + block->entries.size() <= from) return false;
    for (const Entry& entry : block->entries) {
      if (entry != history.entries[at++]) return false;
    }
    if (block->end != history.positions[at]) return false;
    from = at;
  }
  return true;
}

}  // namespace reel::segments
