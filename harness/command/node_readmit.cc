#include <fmt/core.h>

#include <memory>

#include "harness/command/command.h"
#include "harness/real/node_config.h"
#include "harness/serving/readmission.h"

namespace reel::harness {
namespace {

struct ReadmitFlags {
  std::string config;
  std::uint32_t partitions = 0;
  std::uint64_t after_life = 0;
};

Exit run_readmit(const ReadmitFlags& flags) {
  if (flags.partitions > 1024) misuse("--partitions must be from 1 to 1024");
  const NodeConfig config = read_node_config(flags.config);
  const auto made = readmit(config, flags.partitions, flags.after_life);
  if (!made) refuse(made.error());
  fmt::print("made {} anew for node {} of cluster {}, with {} partitions\n", config.dir, config.node.value,
             config.cluster.value, made->partitions);
  if (!made->stranger.empty()) {
    fmt::print("what it held is in {}: that belongs to {}, which may need it\n", made->aside, made->stranger);
  } else if (!made->aside.empty()) {
    fmt::print("what it held is in {}: remove that when `reel status` calls every disk ok\n", made->aside);
  }
  fmt::print("start the node: it counts again when every other node of the cluster has answered it once\n");
  return Exit::ok;
}

}  // namespace

void add_node_readmit(CLI::App& node, Run& run) {
  auto flags = std::make_shared<ReadmitFlags>();
  CLI::App* command = node.add_subcommand(
      "readmit",
      "Make the data directory of a stopped node anew, because it was damaged, swapped, lost or restored");
  command->footer(
      "Example: reel node readmit --config /etc/reel.toml\n"
      "`reel admin node readmit` is the same command.\n"
      "The old directory is kept beside the new one. The node brings everything from the others, and does "
      "not vote "
      "before it\ncan break no promise that it has forgotten.");
  command->add_option("--config", flags->config, "the node's configuration (TOML)")->required();
  command->add_option("--partitions", flags->partitions,
                      "of the cluster; only needed if the old directory does not say so any more");
  command->add_option("--after-life", flags->after_life,
                      "a life of this node that others have heard of, if its clock was ahead then");
  command->callback([flags, &run] { run = [flags] { return run_readmit(*flags); }; });
}

}  // namespace reel::harness
