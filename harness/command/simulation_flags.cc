#include "harness/command/simulation_flags.h"

#include <algorithm>
#include <charconv>

#include "harness/command/command.h"
#include "sim/fault.h"

namespace reel::harness {

void SimulationFlags::add_to(CLI::App& command) {
  command
      .add_option(
          "--workload", workload,
          "mixed, append, feed, log, locks, bank, groups, lists, views, overload, machines or backups")
      ->capture_default_str();
  command.add_option("--mode", mode, "bounded: being stuck after healing is a bug; unbounded: only safety")
      ->capture_default_str();
  command.add_option("--setting", setting, "calm, normal or harsh")->capture_default_str();
  command.add_option("--faults", faults,
                     "only these kinds: all, none, net, disk, clock, node, client, net.drop, …");
  command.add_option(
      "--wire", wire,
      "how messages travel: values, encoded (all through their codecs) or rpc (the production RPC "
      "adapters over simulated byte streams); drawn if not given");
  command.add_option("--nodes", nodes, "size of the cluster, 1 to 7; drawn if not given");
  command.add_option("--scale", scale, "multiplies the length of a run, 1 to 1000")->capture_default_str();
}

SimulationOptions SimulationFlags::options() const {
  SimulationOptions options;
  const auto known_workload = workload_by_name(workload);
  if (!known_workload)
    misuse(
        "unknown workload '" + workload +
        "': use mixed, append, feed, log, locks, bank, groups, lists, views, overload, machines or backups");
  options.workload = *known_workload;
  const auto known_mode = mode_by_name(mode);
  if (!known_mode) misuse("unknown mode '" + mode + "': use bounded or unbounded");
  options.mode = *known_mode;
  const auto known_setting = setting_by_name(setting);
  if (!known_setting) misuse("unknown setting '" + setting + "': use calm, normal or harsh");
  options.setting = *known_setting;
  if (!faults.empty() && faults != "all") {
    const auto set = sim::parse_fault_set(faults);
    if (!set) misuse(set.error());
    options.faults.emplace();
    for (std::size_t kind = 0; kind < sim::kFaultKinds; ++kind) {
      if (set->test(kind)) options.faults->push_back(static_cast<sim::FaultKind>(kind));
    }
  }
  if (!wire.empty()) {
    options.wire = wire_by_name(wire);
    if (!options.wire) misuse("unknown wire '" + wire + "': use values, encoded or rpc");
  }
  if (nodes && (*nodes < 1 || *nodes > 7)) misuse("--nodes must be from 1 to 7");
  options.nodes = nodes;
  if (scale < 1 || scale > 1000) misuse("--scale must be from 1 to 1000");
  options.scale = scale;
  const auto obstacle = [&options](sim::FaultKind kind) { return obstacle_to(kind, options); };
  if (options.faults && !options.faults->empty() && std::ranges::all_of(*options.faults, obstacle)) {
    const sim::FaultKind first = options.faults->front();
    misuse("--faults names only what cannot happen; " + std::string(sim::name_of(first)) + ": " +
           obstacle(first));
  }
  return options;
}

void SeedFlags::add_to(CLI::App& command, const std::string& which_seed) {
  command.add_option("--seed", seed, which_seed);
  command
      .add_option(
          "--strategy", strategy,
          "uniform: seeds in their order; novelty: as many runs, up to half of shapes that reach rare "
          "marks or new situations; priorities: seeds in their order, but in half of the runs nodes live "
          "behind others, and change places; sites: seeds in their order, with faults where the code "
          "seldom is")
      ->capture_default_str();
  command.add_option("--respin", respin,
                     "with --seed: the cluster of that seed in another world; as novelty names it");
}

Strategy SeedFlags::known_strategy() const {
  const auto known = strategy_by_name(strategy);
  if (!known) misuse("unknown strategy '" + strategy + "': use uniform, novelty, priorities or sites");
  return *known;
}

SimulationOptions SeedFlags::of_strategy(SimulationOptions options) const {
  options.priorities = known_strategy() == Strategy::priorities;
  options.sites = known_strategy() == Strategy::sites;
  return options;
}

SimulationOptions SeedFlags::of_seed(const SimulationOptions& options) const {
  SimulationOptions one = of_strategy(options);
  std::uint64_t last = 0;
  parse_seeds(seed, one.seed, last);
  if (last != one.seed) misuse("--seed takes one seed");
  one.cuts.respin = respin;
  return one;
}

std::string given_among(const std::vector<CLI::Option*>& options) {
  for (const CLI::Option* option : options) {
    if (option->count() > 0) return option->get_name();
  }
  return {};
}

void parse_seeds(const std::string& text, std::uint64_t& first, std::uint64_t& last) {
  const char* const end = text.data() + text.size();
  const auto [after, error] = std::from_chars(text.data(), end, first);
  if (error == std::errc() && after == end) {
    last = first;
    return;
  }
  if (error == std::errc() && end - after > 2 && after[0] == '.' && after[1] == '.') {
    const auto [stop, wrong] = std::from_chars(after + 2, end, last);
    if (wrong == std::errc() && stop == end && first <= last) return;
  }
  misuse("'" + text + "' is neither a seed nor a range of seeds such as 1..200");
}

void parse_shard(const std::string& text, SeedRange& seeds) {
  const char* const end = text.data() + text.size();
  const auto [slash, error] = std::from_chars(text.data(), end, seeds.shard);
  if (error == std::errc() && slash != end && *slash == '/') {
    const auto [stop, wrong] = std::from_chars(slash + 1, end, seeds.shards);
    if (wrong == std::errc() && stop == end && seeds.shard >= 1 && seeds.shard <= seeds.shards &&
        seeds.shards <= kShardsMax) {
      return;
    }
  }
  misuse("'" + text + "' is not a share of the seeds such as 2/3: I from 1 to N, N at most " +
         std::to_string(kShardsMax));
}

}  // namespace reel::harness
