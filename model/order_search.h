// Is there one order of register transactions that explains what each of them saw: a serial one, one of snapshots, or one of views?
// Complete within its budget, where the inference of transactions.h is only sound: it needs no order of versions, it tries them.
//
// Who counts is settled first: what was committed, and what of unknown outcome was read, as a whole, by somebody who counts;
// everybody else may be left out. All that is open then is which of two writers of a key came first (the polygraph of
// Papadimitriou, JACM 1979; for snapshots Huang et al., "PolySI", VLDB 2023). The search guesses that they came as they returned:
// - It commits whoever returned next, and before that whatever must come before: the writers of what it read, the readers of what it
//   overwrites, and who precedes it in time. That either ends, or runs into a cycle.
//   Readers of views are not waited for: when one is there, all that it depends on is searched for a write that it has missed.
// - If a guess is part of the cycle, the latest one is turned round. That is a choice, and holds until it is refuted.
// - A cycle of choices alone refutes the latest choice on which it rests: later ones are dropped untried, and the opposite holds for
//   as long as the other causes do (conflict-directed backjumping, Prosser 1993). With no cause left, there is no order.
//
// Cost: linear in the accesses, and each choice does again what came since its writer began; exponential at worst, for the
// problem is NP-complete. The budget counts what is looked at: some ten steps a transaction. The less of time is kept, the later a
// wrong guess shows: so an order in which at least writers keep real time is looked for first, with a budget of its own.
// With views, each version that is read after it was overwritten costs a step for each dependency in between, once.
// Memory: linear, and what the causes of choices take, at most 4 bytes a step.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "model/isolation.h"
#include "model/linearizability.h"
#include "model/order_witness.h"
#include "model/transactions.h"

namespace reel::model {

// Nothing: no order stands for this model.
[[nodiscard]] std::optional<OrderRules> order_rules_of(Isolation model);

struct OrderSearch {
  Verdict verdict = Verdict::unknown;
  // ok: everybody who counts; with snapshots twice, for the snapshot and for the commit. check_order() says so, too.
  std::vector<std::uint32_t> order;
  // illegal: no order explains these, ascending, whatever the others did. Not always the fewest.
  std::vector<std::uint32_t> contradictory;
  std::uint64_t steps = 0;
};

// Requires a history that check_transactions() takes. `assumed`: of its report, if that has nothing against the model.
[[nodiscard]] OrderSearch find_order(std::span<const ClientTransaction> history, OrderRules rules,
                                     std::uint64_t steps_max, std::span<const AssumedOrder> assumed = {});

// Nobody knows any more what the reads returned that contradict their own transactions. Weak models allow those, and no order explains
// them: if the rest has none, the whole is illegal. Refers to the same lists.
[[nodiscard]] std::vector<ClientTransaction> without_internal_anomalies(
    std::span<const ClientTransaction> history, DataType type);

// A history of lists as one of registers that has the same orders: a list is its last element, and who appended something that was
// read has read what stands before it. Requires that check_transactions() finds nothing internal and nothing against a consistent
// view, and that only reads of committed transactions are known. Refers to the same lists. O(n log n).
[[nodiscard]] std::vector<ClientTransaction> as_registers(std::span<const ClientTransaction> lists);

}  // namespace reel::model
