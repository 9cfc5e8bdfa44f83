// What the benchmarks share on the command line: options with their defaults, and the words in which a value is refused.
#pragma once

#include <fmt/core.h>

#include <CLI/CLI.hpp>
#include <cstdint>
#include <string>

#include "harness/process/refusal.h"
#include "node/log/sessions.h"
#include "node/types.h"

namespace reel::harness {

// Transactions of one session without an answer at once.
inline constexpr std::uint32_t kOutstandingMax = log::kSessionWindow / 2;

// `why`: behind the bounds, like ": the others have to serve".
inline void check_bounds(const char* option, double value, double least, double most, const char* why = "") {
  if (!(value >= least && value <= most))
    misuse(fmt::format("{} must be from {} to {}{}", option, least, most, why));
}

inline void add_json_flag(CLI::App& command, bool& json) {
  command.add_flag("--json", json, "end with one JSON object");
}

// What --help says where a benchmark says nothing else.
struct ClusterTexts {
  const char* dir = "where to make the data directories: on a disk";
  const char* nodes = "processes, 1 to 7";
  const char* size = "bytes of a transaction's data";
};

// Of a cluster that lives as long as its benchmark.
struct ClusterFlags {
  std::string dir = "/var/tmp";
  std::uint32_t nodes = 3;
  std::uint32_t size = 128;
  bool json = false;  // add_json_flag(), where --help is to have it

  void add_to(CLI::App& command, const ClusterTexts& texts = {}) {
    command.add_option("--dir", dir, texts.dir)->capture_default_str();
    command.add_option("--nodes", nodes, texts.nodes)->capture_default_str();
    command.add_option("--size", size, texts.size)->capture_default_str();
  }
  void check_nodes(std::uint32_t least = 1, const char* why = "") const {
    check_bounds("--nodes", nodes, least, 7, why);
  }
  void check_size() const {
    if (size > kTransactionBytesMax) misuse("--size must be at most " + std::to_string(kTransactionBytesMax));
  }
};

}  // namespace reel::harness
