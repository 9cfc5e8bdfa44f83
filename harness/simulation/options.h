// What is asked of a simulated run, and its names on the command line and in the header of a trace. All else is drawn (shape.h).
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "harness/simulation/cuts.h"
#include "sim/fault_kind.h"

namespace reel::harness {

enum class Mode : std::uint8_t { bounded, unbounded };
enum class Setting : std::uint8_t {
  calm,    // no faults at all: happy path, liveness, speed
  normal,  // the default swarm
  harsh,   // every fault kind that is asked for (else three of four) is on, and twice as often
};
enum class Workload : std::uint8_t {
  mixed,
  append,
  feed,
  log,
  locks,
  bank,
  groups,
  lists,
  views,
  overload,
  machines,
  backups
};

// How parcels travel in the simulated network.
enum class Wire : std::uint8_t {
  values,   // as they are
  encoded,  // through the codecs of io/wire, all of them
  rpc,      // through the production RPC adapters, over byte streams (rpc_machine.h)
};

struct SimulationOptions {
  std::uint64_t seed = 1;
  Mode mode = Mode::bounded;
  Setting setting = Setting::normal;
  Workload workload = Workload::mixed;
  std::optional<std::vector<sim::FaultKind>> faults;  // only these kinds; nullopt: all
  std::optional<std::uint32_t> nodes;                 // fixed cluster size
  std::optional<Wire> wire;                           // drawn if not given
  std::uint32_t scale = 1;                            // multiplies the clients' transactions: long runs
  bool priorities = false;                            // nodes may live behind others (sim/priorities.h)
  bool sites = false;  // faults strike at sites of the code (sim/fault.h); not with priorities
  Cuts cuts;           // what a shrinker has left out

  // As strings, for the header of a trace; from_map refuses unknown keys and values with a sentence.
  [[nodiscard]] std::map<std::string, std::string> to_map() const;
  [[nodiscard]] static std::expected<SimulationOptions, std::string> from_map(
      const std::map<std::string, std::string>& map);
};

[[nodiscard]] const char* name_of(Mode mode);
[[nodiscard]] const char* name_of(Setting setting);
[[nodiscard]] const char* name_of(Workload workload);
[[nodiscard]] const char* name_of(Wire wire);
[[nodiscard]] std::optional<Mode> mode_by_name(std::string_view name);
[[nodiscard]] std::optional<Setting> setting_by_name(std::string_view name);
[[nodiscard]] std::optional<Workload> workload_by_name(std::string_view name);
[[nodiscard]] std::optional<Wire> wire_by_name(std::string_view name);

// Why no run of these options has this fault, for people; nullptr: nothing is known against it.
[[nodiscard]] const char* obstacle_to(sim::FaultKind kind, const SimulationOptions& options);

}  // namespace reel::harness
