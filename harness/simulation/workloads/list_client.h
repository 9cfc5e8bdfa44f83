// A client whose transactions read and append to lists, as Elle's list-append does: lists are its view of the log, reads come
// from there, and locks make the view the right one. What it saw is judged for strict serializability at the end of the run,
// from the histories of all of these clients alone; the lock oracle does not watch their partition.
//
//   a transaction's key is   locked for
//   read                     read
//   appended to              append, or now and then write
//   read and appended to     write, or read and append
//
// A list that is long enough is left for a new one, so that there are always some that nobody has written to.
#pragma once

#include <cstdint>
#include <memory>

#include "harness/simulation/workloads/submitting_program.h"

namespace reel::harness {

struct ListMemory : SubmittingMemory {
  std::uint64_t values = 0;  // that were appended: no life repeats one
};

// `keys`: lists at one time, shared by all clients.
[[nodiscard]] std::unique_ptr<io::Host> make_list_client(io::Ports& ports, const SubmittingPlan& plan,
                                                         std::uint32_t keys, ListMemory& memory,
                                                         Oracles& oracles, sim::Decisions& decisions);

}  // namespace reel::harness
