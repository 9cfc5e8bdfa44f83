#include "harness/campaign/run_record.h"

#include <array>
#include <charconv>
#include <nlohmann/json.hpp>

#include "harness/replay/trial.h"
#include "harness/shallow_json.h"
#include "io/ports/hex.h"

namespace reel::harness {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::size_t kNamesMax = 4096;
constexpr std::size_t kNameBytesMax = 128;
constexpr std::array<const char*, kFailureClasses> kClassNames = {"safety", "liveness", "determinism",
                                                                  "crash"};

// Thrown and caught in this file only.
struct Wrong {
  std::string why;
};

const Json& at(const Json& json, const char* key) {
  const auto found = json.find(key);
  if (found == json.end()) throw Wrong{std::string("it has no '") + key + "'"};
  return *found;
}
std::uint64_t number(const Json& json, const char* what) {
  const auto found = whole_number(json);
  if (!found) throw Wrong{std::string("'") + what + "' is not a whole number"};
  return *found;
}
std::uint64_t number_at(const Json& json, const char* key) { return number(at(json, key), key); }
std::string text_at(const Json& json, const char* key) {
  const Json& value = at(json, key);
  if (!value.is_string()) throw Wrong{std::string("'") + key + "' is not a text"};
  return value.get<std::string>();
}
const Json& array_at(const Json& json, const char* key) {
  const Json& value = at(json, key);
  if (!value.is_array()) throw Wrong{std::string("'") + key + "' is not an array"};
  return value;
}

std::uint64_t hex_at(const Json& json, const char* key) {
  const std::string text = text_at(json, key);
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, 16);
  if (error != std::errc() || end != text.data() + text.size()) {
    throw Wrong{std::string("'") + key + "' is not a hexadecimal number"};
  }
  return value;
}

FailureClass class_at(const Json& json, const char* key) {
  const std::string text = text_at(json, key);
  for (std::size_t i = 0; i < kFailureClasses; ++i) {
    if (text == kClassNames[i]) return static_cast<FailureClass>(i);
  }
  throw Wrong{"it knows no failure of the class '" + text.substr(0, kNameBytesMax) + "'"};
}

Json json_of(const FailureRecord& failure) {
  return {{"class", name_of(failure.kind)}, {"oracle", failure.oracle}, {"site", failure.site},
          {"signature", failure.signature}, {"text", failure.text},     {"trace", failure.trace}};
}

FailureRecord failure_of(const Json& json) {
  if (!json.is_object()) throw Wrong{"its failure is not an object"};
  return {class_at(json, "class"),    text_at(json, "oracle"), text_at(json, "site"),
          text_at(json, "signature"), text_at(json, "text"),   text_at(json, "trace")};
}

// Only the kinds that were part of the run.
Json json_of(const sim::FaultCounters& faults) {
  Json counts = Json::array();
  for (std::size_t kind = 0; kind < sim::kFaultKinds; ++kind) {
    const sim::FaultCount& count = faults[static_cast<sim::FaultKind>(kind)];
    if (count == sim::FaultCount{}) continue;
    counts.push_back({sim::name_of(static_cast<sim::FaultKind>(kind)), count.armed, count.fired,
                      count.noticed, count.downgraded});
  }
  return counts;
}

sim::FaultCounters faults_of(const Json& counts) {
  sim::FaultCounters faults;
  for (const Json& each : counts) {
    if (!each.is_array() || each.size() != 5 || !each[0].is_string())
      throw Wrong{"its faults are not as they are written"};
    const auto kind = sim::fault_by_name(each[0].get<std::string>());
    if (!kind) throw Wrong{"it names a fault that this build does not know"};
    faults[*kind] = {number(each[1], "faults"), number(each[2], "faults"), number(each[3], "faults"),
                     number(each[4], "faults")};
  }
  return faults;
}

std::map<Cell, std::uint64_t> cells_of(const Json& counts) {
  std::map<Cell, std::uint64_t> cells;
  for (const Json& each : counts) {
    if (!each.is_array() || each.size() != 4 || !each[0].is_string()) {
      throw Wrong{"its cells are not as they are written"};
    }
    const auto kind = sim::fault_by_name(each[0].get<std::string>());
    const std::uint64_t phase = number(each[1], "cells");
    const std::uint64_t standing = number(each[2], "cells");
    if (!kind || phase >= kPhases || standing >= kStandings)
      throw Wrong{"it names a cell that this build does not know"};
    cells[{*kind, static_cast<Phase>(phase), static_cast<Standing>(standing)}] = number(each[3], "cells");
  }
  return cells;
}

}  // namespace

const char* name_of(FailureClass kind) { return kClassNames[static_cast<std::size_t>(kind)]; }

FailureClass class_of_oracle(std::string_view oracle) {
  if (oracle == "liveness" || oracle == "rest" || oracle == "busy-loop" || oracle == "name-taken" ||
      oracle == "retry-storm" || oracle == "call-lost" || oracle == "call-overdue" ||
      oracle == "availability" || oracle == "leadership" || oracle == "conduct" || oracle == "oversleep")
    return FailureClass::liveness;
  if (oracle == "replay") return FailureClass::determinism;
  return FailureClass::safety;
}

RunRecord record_of(const RunReport& report) {
  RunRecord record;
  record.seed = report.seed;
  record.chain = report.chain;
  record.events = report.events;
  record.simulated_ns = report.simulated_ns;
  record.commits = report.commits;
  record.elections = report.elections;
  record.faults = report.faults;
  for (const auto& [mark, count] : report.marks) record.marks.push_back(mark);
  record.cells = report.cells;
  record.situations = report.situations;
  if (report.failure) {
    const sim::Failure& failure = *report.failure;
    record.failure = {class_of_oracle(failure.oracle),
                      failure.oracle,
                      failure.signature,
                      signature_of({failure.oracle, failure.signature, failure.text}),
                      failure.text,
                      {}};
  }
  return record;
}

RunLineWriter::RunLineWriter(const std::vector<std::string>& names, const std::set<std::uint64_t>& situations)
    : told_(situations.begin(), situations.end()) {
  for (const std::string& name : names) numbers_.emplace(name, numbers_.size());
}

std::string RunLineWriter::line(const RunRecord& record) {
  Json json;
  json["seed"] = record.seed;
  if (record.respin != 0) json["respin"] = record.respin;
  json["chain"] = io::hex(record.chain);
  json["events"] = record.events;
  json["sim_ns"] = record.simulated_ns;
  json["commits"] = record.commits;
  json["elections"] = record.elections;
  if (record.repeated) json["repeated"] = true;
  json["faults"] = json_of(record.faults);
  json["marks"] = Json::array();
  for (const std::string& mark : record.marks) {
    const auto [place, is_new] = numbers_.emplace(mark, numbers_.size());
    json["marks"].push_back(is_new ? Json(mark) : Json(place->second));
  }
  json["cells"] = Json::array();
  for (const auto& [cell, count] : record.cells) {
    json["cells"].push_back({sim::name_of(cell.kind), cell.phase, cell.standing, count});
  }
  json["situations"] = Json::array();
  for (const std::uint64_t situation : record.situations) {
    if (told_.insert(situation).second) json["situations"].push_back(situation);
  }
  if (record.failure) json["failure"] = json_of(*record.failure);
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

std::expected<RunRecord, std::string> RunLineReader::read(std::string_view line) {
  if (line.size() > kRunLineBytesMax) return std::unexpected("it is longer than any that is written");
  const Json json = parse_shallow_json(line);
  if (!json.is_object()) return std::unexpected("it is not an object of JSON");
  try {
    RunRecord record;
    record.seed = number_at(json, "seed");
    if (json.contains("respin")) record.respin = number_at(json, "respin");
    record.chain = hex_at(json, "chain");
    record.events = number_at(json, "events");
    record.simulated_ns = static_cast<std::int64_t>(number_at(json, "sim_ns"));
    if (record.simulated_ns < 0) throw Wrong{"'sim_ns' is beyond the end of any run"};
    record.commits = number_at(json, "commits");
    record.elections = number_at(json, "elections");
    record.repeated = json.contains("repeated");
    record.faults = faults_of(array_at(json, "faults"));
    for (const Json& mark : array_at(json, "marks")) {
      if (mark.is_string()) {
        std::string name = mark.get<std::string>();
        if (names_.size() == kNamesMax || name.size() > kNameBytesMax)
          throw Wrong{"it names too many marks, or one too long"};
        names_.push_back(name);
        record.marks.push_back(std::move(name));
        continue;
      }
      const std::uint64_t which = number(mark, "marks");
      if (which >= names_.size()) throw Wrong{"it means a mark that no line before it names"};
      record.marks.push_back(names_[which]);
    }
    record.cells = cells_of(array_at(json, "cells"));
    for (const Json& situation : array_at(json, "situations")) {
      record.situations.push_back(number(situation, "situations"));
    }
    if (const auto failure = json.find("failure"); failure != json.end())
      record.failure = failure_of(*failure);
    return record;
  } catch (const Wrong& wrong) {
    return std::unexpected(wrong.why);
  }
}

}  // namespace reel::harness
