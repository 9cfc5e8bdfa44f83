// Why a node does not go on with its journal, entry by entry. Recovery refuses with the first thing that it finds; this reads
// whatever proves by itself where it belongs, identities and bodies alike, and tells which acknowledged entries are not whole.
//
// Nothing here relies on headers, on the chain of batches, or on a file's being there. It only reads.
// Memory: one identity of each record. Cost: one reading of the journal, sector by sector.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "node/journal/journal.h"
#include "node/journal/verdict.h"

namespace reel::harness {

// One entry with a damaged body, or several in a row whose identities are gone.
struct LostEntries {
  GroupId group;
  Index first;
  Index last;
  journal::Verdict verdict{};
  journal::Location at;  // of the first one's body; nowhere: nothing is left of it
};

// In order of group and index. `stamp` says whose journal it is, `marks` what the manifest says of each group.
[[nodiscard]] std::vector<LostEntries> find_lost_entries(const std::string& directory,
                                                         const journal::Stamp& stamp,
                                                         const std::map<GroupId, journal::GroupMarks>& marks);

}  // namespace reel::harness
