// What partitions at rest cost one that works: processor time of a node for an append to one partition, while all others have
// nothing to do; and for an entry at a start, when all have written by turns. One node is the whole cluster, on a disk in memory.
// Prints one JSON line of each for each number of partitions. Not a timed test: figures belong into reports.
//
//   node_partitions_benchmark

#include <chrono>
#include <cstdio>
#include <cstdlib>

#include "node/log/record.h"
#include "node/test_alone.h"

namespace reel::node {
namespace {

using Clock = std::chrono::steady_clock;

constexpr int kAppends = 2000;
constexpr std::uint32_t kEntriesAtStart = 8192;

NodeOptions options() {
  NodeOptions options;
  options.journal.file_bytes = 4u << 20;
  options.journal.identity_sectors = 512;
  options.journal.hard_state_pages = 16;
  options.journal.manifest_pages = 32;
  return options;
}

void append(Alone& alone, std::uint64_t number, std::uint32_t group = 1) {
  std::vector<std::byte> block;
  log::append_record(block, {});
  AppendCall call;
  call.group = GroupId(group);
  call.session = {1, 1};
  call.first = Sequence(number);
  call.count = 1;
  call.block = Bytes::copy_of(block);
  alone.ask(number, call);
  if (!alone.until([&] { return !alone.replies.empty(); }) || !alone.answered<AppendResult>(number))
    std::abort();
  alone.replies.clear();
}

void measure(std::uint32_t partitions) {
  const raft::Configuration self{{journal::kTestNode}, {}, {}};
  std::vector<journal::GroupManifest> groups;
  for (std::uint32_t i = 1; i <= partitions; ++i) groups.push_back({GroupId(i), Index(1), Index(), self});
  Alone alone(journal::formatted(options().journal, groups), 1, options());
  const auto all_lead = [&] {
    for (std::uint32_t i = 1; i <= partitions; ++i) {
      if (!alone.leads(i)) return false;
    }
    return true;
  };
  while (!alone.until(all_lead)) {
    if (!alone.halted.empty()) std::abort();
  }
  std::uint64_t number = 0;
  for (int i = 0; i < kAppends / 10; ++i) append(alone, ++number);
  const auto begin = Clock::now();
  for (int i = 0; i < kAppends; ++i) append(alone, ++number);
  const std::chrono::duration<double, std::micro> took = Clock::now() - begin;
  std::printf("{\"what\":\"append\",\"partitions\":%u,\"us_per_append\":%.1f}\n", partitions,
              took.count() / kAppends);

  for (std::uint32_t i = 0; i < kEntriesAtStart; ++i) append(alone, ++number, 1 + i % partitions);
  Alone again(alone.disk.image(), 2, options());
  const auto started = Clock::now();
  while (!again.until([&] { return again.node().ready(); })) {
    if (!again.halted.empty()) std::abort();
  }
  const std::chrono::duration<double, std::micro> start = Clock::now() - started;
  std::printf("{\"what\":\"start\",\"partitions\":%u,\"us_per_entry\":%.1f}\n", partitions,
              start.count() / kEntriesAtStart);
}

}  // namespace
}  // namespace reel::node

int main() {
  for (const std::uint32_t partitions : {1u, 16u, 128u, 1024u}) reel::node::measure(partitions);
}
