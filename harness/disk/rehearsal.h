// Starts a stopped node on its own directory without changing it: what it writes stays in memory, and it hears of nobody. It is
// the very code that runs in production, so what it says is what the node will say.
//
// Memory: what the start writes, and the node's caches. Cost: one reading of the journal and of the newest snapshots.
#pragma once

#include <optional>
#include <string>

#include "node/client_message.h"
#include "node/journal/format.h"

namespace reel::harness {

struct Rehearsal {
  std::optional<journal::Stamp> stamp;  // whose directory it is; nothing if that cannot be read
  std::string refusal;                  // the sentence with which the node refuses; empty: it serves
  StatusResult status;                  // then, as it knows itself
};

// Unless the caller keeps others out of the directory, what they change may pass for damage.
[[nodiscard]] Rehearsal rehearse_start(const std::string& directory);

}  // namespace reel::harness
