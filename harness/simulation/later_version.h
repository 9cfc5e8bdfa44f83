// Files as a later version of Reel would have left them, for a node that comes back as the earlier one (node.upgrade, undone).
//
// Every structure that finds others begins a sector with its magic number and its format's version, and ends it with a checksum
// (node/journal/sector.h). A later version that has changed the format of one kind of file writes another number there. What else
// it would write does not matter: nobody may look at it.
#pragma once

#include <cstdint>
#include <vector>

#include "sim/disk.h"
#include "sim/fault.h"

namespace reel::harness {

// Of one file, which is drawn: a table, a file of the journal, or a sealed one. In order of place; empty if there is none.
[[nodiscard]] std::vector<sim::Rewritten> as_of_a_later_version(const sim::Disk& disk, std::uint64_t draw);

}  // namespace reel::harness
