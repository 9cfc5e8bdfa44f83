#include "reel/node.h"

#include <utility>

#include "harness/real/thrown.h"
#include "harness/serving/serve_node.h"

namespace reel {

std::expected<void, std::string> serve_node(const std::string& config_file, node::MachineFactory machines) {
  try {
    harness::NodeConfig config = harness::read_node_config(config_file);
    config.options.group.machine = std::move(machines);
    return harness::serve_node(std::move(config));
  } catch (...) {
    return std::unexpected(harness::what_was_thrown());
  }
}

}  // namespace reel
