// What history costs: packs transactions of 128 bytes into entries as a leader does, seals them into a segment on a
// disk in memory, and reads them all again, down to every record. Once with text-like data, once with noise. Prints
// one JSON line for each; exit 1 if a transaction is missing. Not a timed test: figures belong into reports.
//
//   segments_benchmark [TRANSACTIONS [BLOCK_KIB [LEVEL]]]

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <ctime>
#include <optional>
#include <string_view>
#include <vector>

#include "node/log/test_entry.h"
#include "node/segments/test_shelf.h"

namespace reel::segments {
namespace {

constexpr std::uint32_t kDataBytes = 128;
constexpr std::uint32_t kEntryTransactions = 64;

// Of this process: neighbours on the same machine do not count.
double cpu_seconds() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

// What a service might append: words that come back, numbers that do not.
void fill(std::vector<std::byte>& data, std::uint64_t number, bool text) {
  if (text) {
    char line[2 * kDataBytes];
    const int size = std::snprintf(
        line, sizeof line,
        "{\"order\":%lu,\"customer\":\"c-%06lu\",\"status\":\"%s\",\"currency\":\"EUR\",\"amount\":%lu,"
        "\"warehouse\":\"north-%lu\"}",
        number, io::keyed_hash(1, {number}) % 1'000'000, number % 3 == 0 ? "created" : "shipped",
        io::keyed_hash(2, {number}) % 100'000, number % 4);
    std::ranges::fill(data, std::byte{' '});
    std::memcpy(data.data(), line, std::min<std::size_t>(kDataBytes, static_cast<std::size_t>(size)));
    return;
  }
  for (std::size_t at = 0; at < kDataBytes; at += 8) {
    const std::uint64_t word = io::keyed_hash(3, {number, at});
    std::memcpy(data.data() + at, &word, sizeof word);
  }
}

Entry make_entry(std::uint64_t index, bool text) {
  const std::uint64_t first = (index - 1) * kEntryTransactions;
  std::vector<std::byte> records;
  std::vector<std::byte> data(kDataBytes);
  for (std::uint32_t i = 0; i < kEntryTransactions; ++i) {
    fill(data, first + i, text);
    log::TransactionInput transaction;
    transaction.header = i % 4;
    transaction.data = data;
    transaction.based_on = TxnId(first);
    log::append_record(records, transaction);
  }
  const auto payload = log::test_payload(
      TxnId(first), 1 + first, {.session = {1, 1}, .first = Sequence(1 + first), .count = kEntryTransactions},
      records);
  const EntryIdentity identity{Term(1), Index(index), EntryKind::transactions,
                               static_cast<std::uint32_t>(payload.size()), io::checksum(payload)};
  return {identity, Bytes::copy_of(payload)};
}

// Of `transactions`, a multiple of kEntryTransactions; false if not all came back.
bool measure(std::uint64_t transactions, const WriterOptions& options, bool text) {
  History history{GroupId(1), {}, {}};
  std::uint64_t bytes = 0;
  for (std::uint64_t i = 0; i < transactions / kEntryTransactions; ++i) {
    history.add(make_entry(i + 1, text),
                {TxnId(i * kEntryTransactions), kEntryTransactions, 1 + i * kEntryTransactions});
    bytes += history.entries.back().payload.size();
  }
  Shelf shelf;
  double start = cpu_seconds();
  const Summary summary = shelf.write(history, 0, history.entries.size(), options).summary;
  const double write_s = cpu_seconds() - start;
  start = cpu_seconds();
  std::uint64_t read = 0;
  std::uint64_t data_bytes = 0;
  for (Index next(1); next <= summary.end.entry.index;) {
    const auto block = shelf.archive.read(history.group, next, shelf.queue);
    shelf.disk.take(shelf.queue);
    if (!block && block.error() != Lack::pending) break;
    if (!block) {
      shelf.finish(0);
      continue;
    }
    for (const Entry& entry : (*block)->entries) {
      log::for_each_transaction(entry.payload.span(), TxnId(), [&](const log::Transaction& transaction) {
        ++read;
        data_bytes += transaction.record.data.size();
      });
    }
    next = (*block)->end.entry.index + 1;
  }
  const double read_s = cpu_seconds() - start;
  const auto count = static_cast<double>(transactions);
  std::printf(
      "{\"what\":\"segments\",\"data\":\"%s\",\"transactions\":%lu,\"block_kib\":%u,\"level\":%u,\"ratio\":%."
      "2f,"
      "\"write_tps\":%.0f,\"read_tps\":%.0f,\"write_us_per_block\":%.1f,\"read_us_per_block\":%.1f}\n",
      text ? "text" : "noise", transactions, options.block_bytes >> 10, options.level,
      static_cast<double>(bytes) / static_cast<double>(summary.stored_bytes), count / write_s, count / read_s,
      write_s * 1e6 / summary.blocks, read_s * 1e6 / summary.blocks);
  return read == transactions && data_bytes == transactions * kDataBytes;
}

std::optional<std::uint32_t> number_of(std::string_view text, std::uint32_t high) {
  std::uint32_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size() || number == 0 || number > high)
    return std::nullopt;
  return number;
}

}  // namespace
}  // namespace reel::segments

int main(int argc, char** argv) {
  using namespace reel::segments;
  WriterOptions options;
  const auto transactions = number_of(argc > 1 ? argv[1] : "1000000", 10'000'000);
  const auto block_kib = number_of(argc > 2 ? argv[2] : "64", 1024);
  const auto level = number_of(argc > 3 ? argv[3] : "1", 19);
  if (argc > 4 || !transactions || !block_kib || !level) {
    std::fprintf(stderr, "usage: segments_benchmark [TRANSACTIONS [BLOCK_KIB [LEVEL]]]\n");
    return 2;
  }
  options.block_bytes = *block_kib << 10;
  options.level = *level;
  const std::uint64_t whole =
      (std::uint64_t{*transactions} + kEntryTransactions - 1) / kEntryTransactions * kEntryTransactions;
  const bool text = measure(whole, options, true);
  return measure(whole, options, false) && text ? 0 : 1;
}
