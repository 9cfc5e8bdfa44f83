// What lies on a node's disk, and what the node would make of damage to it: the description that the ledger asks for
// before it lets a fault touch a sector. It reads the durable bytes by FORMAT.md and decides on its own, so a recovery
// that judges wrongly is found out rather than followed.
//
// The rules (recovery.md, corrections): of a table page the newest generation counts, and a second whole copy masks the
// first. A batch that disappears takes all behind it along; the node can tell if another sector's `synced` says that more
// was durable. Bodies of batches up to there are verified when they are read; behind it a bad body looks torn.
//
// Of sealed files either seal vouches for the other; the last whole one must stay, since a file without any looks unfinished.
// History comes back from whoever has all of it sealed, wherever that cuts it. A snapshot is missed: it may be the only one.
//
// Cost: one decoding of each identity sector that was ever written; some milliseconds of a long run's disk.
#pragma once

#include <vector>

#include "sim/disk.h"
#include "sim/ledger.h"

namespace reel::harness {

// In order of name and place. Sectors that nothing hangs on are left out.
[[nodiscard]] std::vector<sim::DiskItem> survey_disk(const sim::Disk& disk);

// Could a boot miss something for a sector of a journal file that cannot be read? Not for a body, which peers have; nor for a header
// with a copy; nor for an identity slot further from the used ones than batches can be in flight.
[[nodiscard]] bool journal_hangs_on_what_is_unreadable(const sim::Disk& disk);

}  // namespace reel::harness
