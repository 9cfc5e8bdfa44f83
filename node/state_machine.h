// StateMachine: a state of your own that the log keeps, in each partition that you give one. It is made of the partition's
// transactions, saved with the log's own state, restored from that, brought to nodes that lag or lost their disk, and can be
// asked (QueryCall): with the guarantees of the log, and in the simulator as in production. The log's own sessions and locks, and
// the cluster's reader groups, are StateMachines too (built_in_machine.h). Yours is most likely a TransactionMachine:
//
//   class Counter final : public node::TransactionMachine {
//    public:
//     std::string name() const override { return "counter 1"; }
//     void apply_transaction(const log::Transaction& one) override { total_ += one.record.data.size(); }
//     Bytes query(const Bytes&) const override { return Bytes::copy_of(std::to_string(total_)); }
//     Snapshot snapshot() const override {
//       return [this, done = false]() mutable -> std::optional<Bytes> {
//         if (std::exchange(done, true)) return std::nullopt;
//         return Bytes::copy_of(std::to_string(total_));
//       };
//     }
//     std::expected<void, std::string> restore(const Bytes& item) override { … }
//   };
//   options.group.machine = [](std::uint32_t partition) { return std::make_unique<Counter>(); };
//
// What it may rely on
// - apply_transaction() gets every committed transaction of its partition once, in order of id, without gaps: from 0 on, or from behind
//   what was restored. What was refused or burned never comes.
// - All calls come from one thread, one after the other. While it is saved, nothing is applied to it.
//
// What the nodes rely on
// - Deterministic: its state, its answers and its snapshot are functions of the transactions alone, the same on every node, in
//   every build. No clock (a transaction has its time), no chance, no order of addresses or hashes.
// - Applying cannot fail, since it is committed: whoever may append may append anything, and what makes no sense is passed over.
//   Nothing here throws.
// - Every node of the cluster is given the same machines, and a partition has its own from its first transaction on. A node stops,
//   in one sentence, rather than read a state that was saved by another machine, or by none.
//
// Costs: there are two of each machine on every node, one that serves and one that trails behind it to be saved: twice the memory,
// and everything is applied twice. While one of its functions runs, all partitions of the node wait: 0.1 ms is nothing, and what
// takes longer than a heartbeat interval may cost leaderships. What is saved of one partition must stay below 255 GiB.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "node/log/record.h"
#include "node/types.h"

namespace reel::node {

inline constexpr std::size_t kMachineNameBytesMax = 64;
inline constexpr std::size_t kMachineItemBytesMax = 4u << 20;  // room for whatever came in one transaction

class StateMachine {
 public:
  virtual ~StateMachine() = default;

  // Which machine this is: 1 to kMachineNameBytesMax bytes that stand in everything that it saves. Another name is another
  // machine; one that still reads what its predecessor saved keeps the name.
  virtual std::string name() const = 0;

  // The next committed entry, of whatever kind (log/record.h has the layout of those with transactions). It lies in the log's memory:
  // what is to stay has to be copied. An error is a constant that says why it cannot be read, and stops the node. A log that came
  // back from a backup has the same transactions, but need not have the same entries.
  virtual std::expected<void, std::string_view> apply(const EntryIdentity& identity,
                                                      std::span<const std::byte> payload) = 0;

  // Answers a client, from everything that is applied. The question is untrusted, at most kQueryBytesMax; an answer above
  // kQueryAnswerBytesMax does not reach the client, who hears that instead. One that takes no questions answers nothing.
  virtual Bytes query(const Bytes& /*question*/) const { return {}; }

  // Gives the state item by item, of 1 to kMachineItemBytesMax bytes each, then nothing. The machine stands still, and stays, until
  // the last call. The items are asked for twice: first to know how large they are together.
  using Snapshot = std::function<std::optional<Bytes>()>;
  virtual Snapshot snapshot() const = 0;

  // Takes the next item of a snapshot, whole; of a machine that nothing was applied to yet, in order. Another version of this code
  // may have written it: an error is a sentence that says why it cannot be used, and stops the node.
  virtual std::expected<void, std::string> restore(const Bytes& item) = 0;
};

// One that cares for transactions, and not for the entries that they came in.
class TransactionMachine : public StateMachine {
 public:
  // The next transaction. It lies in the log's memory: what is to stay has to be copied.
  virtual void apply_transaction(const log::Transaction& transaction) = 0;

  std::expected<void, std::string_view> apply(const EntryIdentity& identity,
                                              std::span<const std::byte> payload) final {
    if (identity.kind != EntryKind::transactions) return {};
    const bool readable = log::for_each_transaction(
        payload, TxnId(), [this](const log::Transaction& transaction) { apply_transaction(transaction); });
    if (!readable) return std::unexpected("its records cannot be read");
    return {};
  }
};

// Makes the machine of a partition (0, 1, …) as it is before the first transaction; nullptr: this partition has none.
using MachineFactory = std::function<std::unique_ptr<StateMachine>(std::uint32_t partition)>;

}  // namespace reel::node
