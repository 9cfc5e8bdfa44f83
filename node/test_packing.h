// For tests of who writes sealed files (compactor, catch-up, mender): a partition's log, packed on a disk of its own.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "node/compactor.h"
#include "node/log/test_entry.h"
#include "node/segments/test_shelf.h"
#include "node/state_reader.h"

namespace reel::node::packing {

using segments::FileKind;
using segments::Shelf;

inline constexpr GroupId kGroup{4};
inline constexpr NodeId kOther{2};
inline const raft::ConfigurationAt kConfiguration{Index(), {{NodeId(1), NodeId(2), NodeId(3)}, {}, {}}};

inline std::uint64_t draw(std::uint64_t a, std::uint64_t b, std::uint64_t limit) {
  return io::keyed_hash(7, {a, b}) % limit;
}

// The next entry of a log in which each has some transactions of one session.
inline Entry next_entry(const log::LogState& state) {
  const std::uint64_t number = state.applied().value;
  const auto count = static_cast<std::uint32_t>(1 + draw(number, 1, 4));
  const std::string text(draw(number, 2, 700), static_cast<char>('a' + number % 20));
  const log::SectionHeader section{
      .session = {9, 9}, .first = Sequence(number * 10 + 1), .count = count, .opens = number == 0};
  const Bytes bytes = Bytes::copy_of(
      log::test_payload(state.next_id(), state.last_time() + 1, section, log::test_records(count, text)));
  return {{Term(1 + number / 9), Index(number + 1), EntryKind::transactions,
           static_cast<std::uint32_t>(bytes.size()), io::checksum(bytes.span())},
          bytes};
}

inline CompactorOptions small_options() {
  CompactorOptions options;
  options.segment_bytes = 4096;
  options.writer.block_bytes = 600;
  options.writer.write_bytes = 4096;
  options.writer.unwritten_bytes_max = 8192;
  return options;
}

inline CompactorOptions with_blocks_of(std::uint32_t bytes) {
  CompactorOptions options = small_options();
  options.writer.block_bytes = bytes;
  return options;
}

// A partition's log, and one node's compactor on a disk of its own.
struct Partition {
  log::LogState state;
  std::vector<Entry> entries;
  Shelf shelf;
  CompactorOptions options;
  Compactor compactor{segments::kTestStamp, kGroup, options, {{log::LogState(), {}}, kConfiguration, {}, 0}};

  explicit Partition(const CompactorOptions& with = small_options()) : options(with) {
    shelf.writer = [this](const auto& result, auto& out) { return compactor.on_disk(result, out); };
  }
  void grow(std::size_t count) {
    for (; count > 0; --count) {
      entries.push_back(next_entry(state));
      const auto applied = state.apply(entries.back().identity, entries.back().payload.span());
      ASSERT_TRUE(applied.has_value()) << applied.error();
    }
  }
  void add_sealed() {
    for (const segments::Seal& seal : compactor.take_sealed()) shelf.archive.add(seal);
  }
  // Everything there is, until the compactor has nothing to do.
  void compact(bool save) {
    std::uint64_t bytes = 0;
    for (const Entry& entry : entries) bytes += entry.payload.size();
    compactor.begin(state.applied(), bytes, save, shelf.queue);
    while (!compactor.idle()) {
      bool any = compactor.save(shelf.queue);
      while (compactor.wants_entry()) {
        any = true;
        ASSERT_TRUE(compactor.take(entries[compactor.next().value - 1], shelf.queue));
      }
      shelf.disk.take(shelf.queue);
      if (shelf.disk.pending() > 0) {
        shelf.finish(0);
      } else {
        ASSERT_TRUE(any || compactor.idle());
      }
      add_sealed();
    }
  }
};

inline void expect_history(Shelf& shelf, const std::vector<Entry>& entries, Index from) {
  for (Index at = from; at.value <= entries.size();) {
    const auto block = shelf.read(kGroup, at);
    ASSERT_TRUE(block.has_value()) << at.value;
    for (const Entry& entry : block->entries) EXPECT_EQ(entry, entries[entry.identity.index.value - 1]);
    at = block->end.entry.index + 1;
  }
}

inline PartitionState load(Shelf& shelf) {
  std::vector<segments::Summary> snapshots = shelf.archive.files(kGroup, FileKind::snapshot);
  StateReader reader({snapshots.back()}, {});
  for (;;) {
    const auto outcome = reader.step(shelf.archive, shelf.queue);
    shelf.disk.take(shelf.queue);
    if (outcome == StateReader::Outcome::done) return reader.take().first;
    REEL_CHECK(outcome != StateReader::Outcome::nothing);
    if (outcome == StateReader::Outcome::waiting) shelf.finish(0);
  }
}

// What a node with these files answers (node/group_history.cc does the same for a group).
inline ArchiveReply answer(Shelf& shelf, const ArchiveRequest& request, std::size_t blocks_max) {
  ArchiveReply reply{request.snapshot, request.index, request.block, {}, {}};
  if (request.snapshot) {
    const auto snapshots = shelf.archive.files(kGroup, FileKind::snapshot);
    const segments::Summary& one = snapshots.back();
    if (one.end.entry.index < request.index) return reply;
    reply.index = one.end.entry.index;
    if (request.block == 0) {
      reply.head = SnapshotHead{one.end.entry, one.end.next_id, one.end.time,  one.configuration,
                                one.digest,    one.blocks,      one.raw_bytes, one.term_ends};
    }
    for (std::uint32_t i = request.block; i < one.blocks && reply.blocks.size() < blocks_max; ++i)
      reply.blocks.push_back(*shelf.read_stored(one.name(), i));
    return reply;
  }
  const Index first = shelf.archive.files(kGroup, FileKind::segment).front().begin.entry.index + 1;
  Index at = std::max(request.index, first);
  while (reply.blocks.size() < blocks_max) {
    const auto block = shelf.answer([&] { return shelf.archive.read_stored(kGroup, at, shelf.queue); });
    if (!block) break;
    at = segments::decode_block_head(block->span().first(segments::kBlockHeadBytes))->end.entry.index + 1;
    reply.blocks.push_back(*block);
  }
  return reply;
}

}  // namespace reel::node::packing
