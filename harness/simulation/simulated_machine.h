// The state machine that simulated partitions have: it remembers in which order it got its transactions, and the newest of some of
// them whole, so that its state has many parts. Every error of whoever keeps it shows in its digest.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "node/state_machine.h"

namespace reel::harness {

class SimulatedMachine final : public node::TransactionMachine {
 public:
  // Hears of the machine whenever it is to be saved.
  using Saved = std::function<void(const SimulatedMachine&)>;
  explicit SimulatedMachine(Saved saved = {}) : saved_(std::move(saved)) {}

  // How many transactions it has, and what they amount to.
  TxnId next() const { return next_; }
  std::uint64_t digest() const { return io::keyed_hash(order_, {next_.value, parts_}); }
  // What a state of this digest answers.
  [[nodiscard]] static Bytes answer(const Bytes& question, std::uint64_t digest);

  std::string name() const override { return "simulated 1"; }
  void apply_transaction(const log::Transaction& transaction) override;
  Bytes query(const Bytes& question) const override { return answer(question, digest()); }
  Snapshot snapshot() const override;
  std::expected<void, std::string> restore(const Bytes& item) override;

 private:
  void put(std::uint64_t slot, Bytes content);

  Saved saved_;
  TxnId next_;
  std::uint64_t order_ = 0;               // of the transactions, as a chain
  std::map<std::uint64_t, Bytes> slots_;  // the newest transaction of each
  std::uint64_t parts_ = 0;               // of the slots, whatever their order
};

}  // namespace reel::harness
