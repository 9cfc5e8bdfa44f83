// A teller of the simulated bank: accounts are its view of the log, in memory, and each operation is checked against that
// view and submitted with the locks that make the view the right one. Several tellers work on few accounts, some of their
// submits have hardly any time, some are cancelled. Every outcome goes to the oracles: the bank's own books, the lock rule,
// exactly once, burns; and every submit must end in time. At the end the histories of all tellers are judged by themselves for
// strict serializability: the existence of an account and its balance are lists of the operations on them, a read lock is a
// read, an append lock an append, a write lock both.
//
//   operation                 locks
//   open an account           write its existence
//   deposit                   read its existence, append to its balance: deposits do not hinder each other
//   transfer                  read the existence of both, write both balances
//   close, paying out         write its existence and its balance
#pragma once

#include <cstdint>
#include <memory>

#include "harness/simulation/workloads/submitting_program.h"

namespace reel::harness {

// `accounts`: shared by all tellers.
[[nodiscard]] std::unique_ptr<io::Host> make_bank_client(io::Ports& ports, const SubmittingPlan& plan,
                                                         std::uint32_t accounts, SubmittingMemory& memory,
                                                         Oracles& oracles, sim::Decisions& decisions);

}  // namespace reel::harness
