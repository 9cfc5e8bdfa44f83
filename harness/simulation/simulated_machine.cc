#include "harness/simulation/simulated_machine.h"

#include <optional>
#include <utility>
#include <vector>

#include "io/ports/checksum.h"
#include "io/ports/endian.h"

namespace reel::harness {
namespace {

constexpr std::uint64_t kSlots = 64;
constexpr std::size_t kHeadBytes = 16;

std::uint64_t digest_of(const log::Transaction& transaction) {
  io::Hasher hasher;
  hasher.add(transaction.id.value).add(transaction.time);
  hasher.add(transaction.session.high).add(transaction.session.low).add(transaction.sequence.value);
  return hasher.add(transaction.record.whole()).value();
}

std::uint64_t digest_of(std::uint64_t slot, const Bytes& content) {
  return io::Hasher().add(slot).add(content.span()).value();
}

}  // namespace

Bytes SimulatedMachine::answer(const Bytes& question, std::uint64_t digest) {
  std::vector<std::byte> answer(sizeof digest);
  io::store(answer.data(), io::digest64(question.span(), digest));
  return Bytes::copy_of(answer);
}

void SimulatedMachine::apply_transaction(const log::Transaction& transaction) {
  ++next_;
  order_ = io::keyed_hash(order_, {digest_of(transaction)});
  put(order_ % kSlots, Bytes::copy_of(transaction.record.data));
}

void SimulatedMachine::put(std::uint64_t slot, Bytes content) {
  const auto [held, is_new] = slots_.try_emplace(slot);
  if (!is_new) parts_ ^= digest_of(slot, held->second);
  held->second = std::move(content);
  parts_ ^= digest_of(slot, held->second);
}

// First what it has come to, then the slots, each behind its number.
node::StateMachine::Snapshot SimulatedMachine::snapshot() const {
  if (saved_) saved_(*this);
  return [this, begun = false, slot = slots_.begin()]() mutable -> std::optional<Bytes> {
    std::vector<std::byte> item(kHeadBytes);
    if (!std::exchange(begun, true)) {
      io::store(item.data(), next_.value);
      io::store(item.data() + 8, order_);
      return Bytes::copy_of(item);
    }
    if (slot == slots_.end()) return std::nullopt;
    io::store(item.data(), slot->first);
    item.resize(8);
    item.insert(item.end(), slot->second.span().begin(), slot->second.span().end());
    ++slot;
    return Bytes::copy_of(item);
  };
}

std::expected<void, std::string> SimulatedMachine::restore(const Bytes& item) {
  const bool first = next_ == TxnId() && slots_.empty() && order_ == 0;
  if (item.size() < (first ? kHeadBytes : 8)) return std::unexpected("an item is too short");
  const auto number = io::load<std::uint64_t>(item.data());
  if (first) {
    next_ = TxnId(number);
    order_ = io::load<std::uint64_t>(item.data() + 8);
  } else {
    put(number, item.slice(8, item.size() - 8));
  }
  return {};
}

}  // namespace reel::harness
