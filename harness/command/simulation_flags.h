// The flags that describe simulated runs, shared by `reel sim`, `reel shrink` and `reel bench sim`.
#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

#include "harness/campaign/campaign_file.h"
#include "harness/campaign/search.h"
#include "harness/simulation/options.h"

namespace reel::harness {

struct SimulationFlags {
  std::string workload = "mixed";
  std::string mode = "bounded";
  std::string setting = "normal";
  std::string faults;
  std::string wire;
  std::optional<std::uint32_t> nodes;
  std::uint32_t scale = 1;

  void add_to(CLI::App& command);
  // Refuses (CommandError) what is not known.
  [[nodiscard]] SimulationOptions options() const;
};

// Which run it is, among those of a strategy: whatever `reel sim` found, `reel shrink` can be told by the same words.
struct SeedFlags {
  std::string seed;
  std::string strategy = "uniform";
  std::uint64_t respin = 0;

  void add_to(CLI::App& command, const std::string& which_seed);
  // These refuse (CommandError) what is not known.
  [[nodiscard]] Strategy known_strategy() const;
  // `options` as all runs of the strategy have them, and as this one has them.
  [[nodiscard]] SimulationOptions of_strategy(SimulationOptions options) const;
  [[nodiscard]] SimulationOptions of_seed(const SimulationOptions& options) const;
};

// The name of one that was given; empty: none was.
[[nodiscard]] std::string given_among(const std::vector<CLI::Option*>& options);

// "7" or "1..200"; refuses anything else.
void parse_seeds(const std::string& text, std::uint64_t& first, std::uint64_t& last);
// "2/3"; likewise.
void parse_shard(const std::string& text, SeedRange& seeds);

}  // namespace reel::harness
