// `reel node`: one node in a process of its own.
#pragma once

#include <expected>
#include <string>

#include "harness/real/node_config.h"

namespace reel::harness {

// Runs a node until the process is told to stop (SIGTERM, SIGINT); says on standard output when it serves, and on standard error what
// is wrong with its disk, each time that changes. This is `reel node`, and what a program of your own calls that gives its nodes a
// state machine (NodeConfig::options.group.machine). After an error of the device a node that has served starts again, clean,
// and later each time that this does not help: at most a minute. One whose directory is damaged begins anew where the others can
// help it (readmission.h), unless its configuration says otherwise. The error is one sentence: why it could not start, or stopped
// for good.
[[nodiscard]] std::expected<void, std::string> serve_node(NodeConfig config);

}  // namespace reel::harness
