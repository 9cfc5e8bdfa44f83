// What all nodes of a cluster say of themselves, in the text format that Prometheus reads (`reel status --metrics`). README.md
// lists the names; they and their meaning stay.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "node/client_message.h"

namespace reel::harness {

// `silent`: members that did not answer.
[[nodiscard]] std::string metrics_of(const std::map<NodeId, StatusResult>& statuses,
                                     const std::vector<NodeId>& silent);

}  // namespace reel::harness
