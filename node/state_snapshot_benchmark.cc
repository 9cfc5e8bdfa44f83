// What writing and reading a partition's state costs, and how long a single piece takes: as many keys and sessions as there may
// be, changed and used in random order. Prints one JSON line. Not a timed test: figures belong into reports.
//
//   node_state_snapshot_benchmark

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <vector>

#include "io/ports/checksum.h"
#include "node/log/test_entry.h"
#include "node/state_snapshot.h"

namespace reel::node {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::uint64_t kKeys = 1'000'000;
constexpr std::uint32_t kBatch = 64;

// An entry of transactions that change one key each.
void apply_one(log::LogState& state, std::uint64_t number) {
  std::vector<std::byte> records;
  for (std::uint32_t i = 0; i < kBatch; ++i) {
    const std::uint64_t key = io::keyed_hash(1, {number, i}) % kKeys;
    const LockKey lock{io::keyed_hash(2, {key}), io::keyed_hash(3, {key})};
    log::TransactionInput input;
    input.write_locks = {&lock, 1};
    log::append_record(records, input);
  }
  log::SectionHeader section;
  section.session = {0, io::keyed_hash(4, {number}) % log::kSessionsMax};
  const log::Session* session = state.sessions().find(section.session);
  section.first = session == nullptr ? Sequence(1) : session->last() + 1;
  section.opens = session == nullptr;
  section.count = section.changes = kBatch;
  const auto payload = log::test_payload(state.next_id(), state.last_time() + 1, section, records);
  EntryIdentity identity;
  identity.index = state.applied() + 1;
  identity.kind = EntryKind::transactions;
  if (!state.apply(identity, payload)) std::abort();
}

// How long pieces took: all together, and those that 99 of 100 do not exceed.
class Pieces {
 public:
  template <class Work>
  void time(Work&& work) {
    const auto start = Clock::now();
    work();
    us_.push_back(std::chrono::duration<double, std::micro>(Clock::now() - start).count());
  }
  double total_ms() const {
    double total = 0;
    for (const double us : us_) total += us / 1000;
    return total;
  }
  double percentile_us(std::size_t percent) {
    std::sort(us_.begin(), us_.end());
    return us_[(us_.size() - 1) * percent / 100];
  }

 private:
  std::vector<double> us_;
};

int run() {
  log::LogState state;
  for (std::uint64_t number = 0; number < 20 * kKeys / kBatch; ++number) apply_one(state, number);
  std::vector<std::vector<std::byte>> saved;
  Pieces saving;
  StateSaver saver(state, nullptr);
  while (!saver.done()) {
    std::vector<std::byte>& piece = saved.emplace_back();
    piece.reserve(2 * kStatePieceBytes);
    saving.time([&] { saver.next(piece, kStatePieceBytes); });
  }
  Pieces loading;
  StateLoader loader(StateKind{});
  for (const std::vector<std::byte>& piece : saved) {
    loading.time([&] {
      if (!loader.take(piece)) std::abort();
    });
  }
  const auto loaded = loader.finish();
  if (!loaded || loaded->log.digest() != state.digest()) std::abort();
  std::printf(
      "{\"what\":\"state snapshot\",\"keys\":%u,\"sessions\":%zu,\"runs\":%lu,\"mib\":%.1f,\"save_ms\":%.1f,"
      "\"save_piece_p50_us\":%.1f,\"save_piece_p99_us\":%.1f,\"load_ms\":%.1f,\"load_piece_p50_us\":%.1f,"
      "\"load_piece_p99_us\":%.1f}\n",
      state.locks().size(), state.sessions().size(), state.sessions().runs(),
      static_cast<double>(saver.bytes_bound()) / (1u << 20), saving.total_ms(), saving.percentile_us(50),
      saving.percentile_us(99), loading.total_ms(), loading.percentile_us(50), loading.percentile_us(99));
  return 0;
}

}  // namespace
}  // namespace reel::node

int main() { return reel::node::run(); }
