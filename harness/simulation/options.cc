#include "harness/simulation/options.h"

#include <algorithm>
#include <charconv>
#include <initializer_list>

namespace reel::harness {
namespace {

template <class Enum>
std::optional<Enum> by_name(std::string_view name, std::initializer_list<Enum> all) {
  for (const Enum each : all) {
    if (name == name_of(each)) return each;
  }
  return std::nullopt;
}

}  // namespace

const char* name_of(Mode mode) { return mode == Mode::bounded ? "bounded" : "unbounded"; }

const char* name_of(Setting setting) {
  switch (setting) {
    case Setting::calm: return "calm";
    case Setting::normal: return "normal";
    case Setting::harsh: return "harsh";
  }
  return "?";
}

const char* name_of(Workload workload) {
  switch (workload) {
    case Workload::mixed: return "mixed";
    case Workload::append: return "append";
    case Workload::feed: return "feed";
    case Workload::log: return "log";
    case Workload::locks: return "locks";
    case Workload::bank: return "bank";
    case Workload::groups: return "groups";
    case Workload::lists: return "lists";
    case Workload::views: return "views";
    case Workload::overload: return "overload";
    case Workload::machines: return "machines";
    case Workload::backups: return "backups";
  }
  return "?";
}

const char* name_of(Wire wire) {
  switch (wire) {
    case Wire::values: return "values";
    case Wire::encoded: return "encoded";
    case Wire::rpc: return "rpc";
  }
  return "?";
}

std::optional<Mode> mode_by_name(std::string_view name) {
  return by_name(name, {Mode::bounded, Mode::unbounded});
}

std::optional<Setting> setting_by_name(std::string_view name) {
  return by_name(name, {Setting::calm, Setting::normal, Setting::harsh});
}

std::optional<Workload> workload_by_name(std::string_view name) {
  using enum Workload;
  return by_name(name,
                 {mixed, append, feed, log, locks, bank, groups, lists, views, overload, machines, backups});
}

std::optional<Wire> wire_by_name(std::string_view name) {
  return by_name(name, {Wire::values, Wire::encoded, Wire::rpc});
}

std::map<std::string, std::string> SimulationOptions::to_map() const {
  std::map<std::string, std::string> map;
  map["mode"] = name_of(mode);
  map["setting"] = name_of(setting);
  map["workload"] = name_of(workload);
  map["scale"] = std::to_string(scale);
  if (wire) map["wire"] = name_of(*wire);
  if (nodes) map["nodes"] = std::to_string(*nodes);
  if (faults) {
    std::string list;
    for (const sim::FaultKind kind : *faults)
      list += (list.empty() ? "" : ",") + std::string(sim::name_of(kind));
    map["faults"] = list;
  }
  if (priorities) map["strategy"] = "priorities";
  if (sites) map["strategy"] = "sites";
  cuts.add_to(map);
  return map;
}

std::expected<SimulationOptions, std::string> SimulationOptions::from_map(
    const std::map<std::string, std::string>& map) {
  SimulationOptions options;
  auto number = [](const std::string& text, std::uint32_t low,
                   std::uint32_t high) -> std::optional<std::uint32_t> {
    std::uint32_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc() || end != text.data() + text.size() || value < low || value > high)
      return std::nullopt;
    return value;
  };
  for (const auto& [key, value] : map) {
    bool good = false;
    if (key == "mode") {
      if (const auto mode = mode_by_name(value)) options.mode = *mode, good = true;
    } else if (key == "setting") {
      if (const auto setting = setting_by_name(value)) options.setting = *setting, good = true;
    } else if (key == "workload") {
      if (const auto workload = workload_by_name(value)) options.workload = *workload, good = true;
    } else if (key == "wire") {
      options.wire = wire_by_name(value);
      good = options.wire.has_value();
    } else if (key == "scale") {
      if (const auto scale = number(value, 1, 1000)) options.scale = *scale, good = true;
    } else if (key == "nodes") {
      options.nodes = number(value, 1, 7);
      good = options.nodes.has_value();
    } else if (key == "faults") {
      options.faults.emplace();
      good = true;
      for (std::string_view rest(value); good && !value.empty();) {
        const std::size_t comma = std::min(rest.find(','), rest.size());
        const auto kind = sim::fault_by_name(rest.substr(0, comma));
        if (kind) options.faults->push_back(*kind);
        good = kind.has_value();
        if (comma == rest.size()) break;
        rest.remove_prefix(comma + 1);
      }
    } else if (key == "strategy") {
      options.priorities = value == "priorities";
      options.sites = value == "sites";
      good = options.priorities || options.sites;
    } else if (Cuts::knows(key)) {
      good = options.cuts.set(key, value);
    } else {
      return std::unexpected("unknown option '" + key + "'");
    }
    if (!good)
      return std::unexpected(
          std::string("option '").append(key).append("' cannot be '").append(value).append("'"));
  }
  return options;
}

const char* obstacle_to(sim::FaultKind kind, const SimulationOptions& options) {
  using enum sim::FaultKind;
  const auto allowed = [&options](sim::FaultKind each) {
    return !options.faults || std::ranges::count(*options.faults, each) > 0;
  };
  if (options.setting == Setting::calm) return "a calm run has no faults: give another --setting";
  if (!allowed(kind)) return "--faults does not name it";
  if (options.mode == Mode::bounded && sim::only_unbounded(kind))
    return "a bounded run never has it: give --mode unbounded";
  if (sim::is_of_a_crash(kind) && !allowed(node_crash) && !allowed(node_crash_loop) &&
      !allowed(node_restart_all))
    return "it needs a crash: add node.crash";
  if (kind == net_corrupt && options.wire == Wire::values) return "it needs bytes: give another --wire";
  if (options.nodes && *options.nodes < sim::nodes_needed_by(kind)) return "it needs more --nodes";
  return nullptr;
}

}  // namespace reel::harness
