// What can be done for the sealed files of a stopped node without its peers, and without forgetting anything.
#pragma once

#include <expected>
#include <string>
#include <vector>

#include "harness/disk/sealed_files.h"

namespace reel::harness {

struct SealedRepair {
  std::string file;
  std::string what;  // was wrong, and is done about it
};

// Seals that are damaged are written again from the file's other one, and an index from its blocks. Files of another node's or
// cluster's, at which a node refuses to start, get a name that it does not look at. With `dry` it is only said. An error is a
// sentence.
[[nodiscard]] std::expected<std::vector<SealedRepair>, std::string> repair_sealed_files(
    Files& files, const SealedDirectory& found, const segments::Stamp& owner, bool dry);

}  // namespace reel::harness
