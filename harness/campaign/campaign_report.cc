#include "harness/campaign/campaign_report.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "io/ports/bytes.h"
#include "io/ports/hex.h"

namespace reel::harness {
namespace {

using Json = nlohmann::ordered_json;

// A fault kind that a campaign must see fire and be noticed; from a thousand seeds on (design.md §11).
constexpr std::uint64_t kSeedsForCoverage = 1000;

// Rare branches that only clients of the workload `views` reach.
constexpr std::array<std::string_view, 2> kOnlyInViews = {"group.high_water_confirmed",
                                                          "client.question_moves"};

// What XML 1.0 cannot hold becomes '?': control characters, and bytes that may be no UTF-8.
std::string escaped(std::string_view text) {
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '<') {
      out += "&lt;";
    } else if (c == '>') {
      out += "&gt;";
    } else if (c == '&') {
      out += "&amp;";
    } else if (c == '"') {
      out += "&quot;";
    } else if (c == '\n') {
      out += "&#10;";
    } else {
      out += byte < ' ' || byte > '~' ? '?' : c;
    }
  }
  return out;
}

// All that a fault of this kind can meet, phase by phase.
std::vector<Cell> cells_of(sim::FaultKind kind) {
  std::vector<Cell> cells;
  for (std::size_t phase = 0; phase < kPhases; ++phase) {
    for (std::size_t standing = 0; standing < kStandings; ++standing) {
      const Cell cell{kind, static_cast<Phase>(phase), static_cast<Standing>(standing)};
      if (is_possible(cell.phase, cell.standing)) cells.push_back(cell);
    }
  }
  return cells;
}

// Whether runs of this workload have whoever notices the fault, or can bear it.
bool is_noticeable(sim::FaultKind kind, Workload workload) {
  const bool groups = workload == Workload::mixed || workload == Workload::groups;
  if (kind == sim::FaultKind::client_zombie) return groups;
  // Nobody else may write into their partitions.
  if (kind == sim::FaultKind::load_burst) return workload != Workload::views && workload != Workload::backups;
  // These repeat and contend on purpose: no fault is credited with that.
  const bool contends = workload == Workload::locks || workload == Workload::bank ||
                        workload == Workload::lists || workload == Workload::views ||
                        workload == Workload::backups;
  if (kind == sim::FaultKind::client_duplicate || kind == sim::FaultKind::load_hot_key) return !contends;
  if (kind != sim::FaultKind::admin_truncate) return true;
  return groups || workload == Workload::append || workload == Workload::machines ||
         workload == Workload::overload;
}

bool is_in_matrix(const CampaignReport& report, sim::FaultKind kind) {
  return report.faults[kind].fired > 0 || obstacle_to(kind, report.simulation) == nullptr;
}

}  // namespace

std::uint64_t CampaignReport::add(const RunRecord& record, std::uint64_t sources) {
  const auto [known, is_new] =
      runs_.emplace(std::pair{record.seed, record.respin}, Run{record.chain, sources});
  // Also of one that is known: the chain does not cover what is found at a run's end, or by running it twice.
  if (record.failure && !std::exchange(known->second.failed, true)) add_failure(record, *record.failure);
  if (!is_new) {
    if (known->second.chain == record.chain || known->second.sources != sources) return 0;
    add_failure(record, {FailureClass::determinism,
                         "determinism",
                         "merge",
                         "determinism | merge",
                         "seed " + std::to_string(record.seed) + " was another run elsewhere",
                         {}});
    return 0;
  }
  ++seeds;
  if (record.repeated) ++repeated;
  if (record.respin != 0) ++respun;
  events += record.events;
  simulated_ns += std::min(record.simulated_ns, INT64_MAX - simulated_ns);
  commits += record.commits;
  elections += record.elections;
  commits_of.push_back(record.commits);
  elections_of.push_back(record.elections);
  faults_of.push_back(record.faults.fired_total());
  faults += record.faults;
  for (const std::string& mark : record.marks) ++marks[mark];
  for (const auto& [cell, count] : record.cells) cells[cell] += count;
  const std::size_t met = situations.size();
  situations.insert(record.situations.begin(), record.situations.end());
  return situations.size() - met;
}

void CampaignReport::add_failure(const RunRecord& record, const FailureRecord& failure) {
  ++failures;
  ++failures_of[static_cast<std::size_t>(failure.kind)];
  FailureKind& kind = failing[failure.signature];
  if (kind.seeds == 0 ||
      std::tie(record.seed, record.respin) < std::tie(kind.first_seed, kind.first_respin)) {
    kind.first_seed = record.seed;
    kind.first_respin = record.respin;
  }
  const bool is_faster =
      kind.seeds == 0 || std::tie(record.events, record.seed) < std::tie(kind.events, kind.seed);
  ++kind.seeds;
  if (!is_faster) return;
  kind.failure = failure;
  kind.seed = record.seed;
  kind.respin = record.respin;
  kind.events = record.events;
}

double CampaignReport::per_second(std::uint64_t count) const {
  return static_cast<double>(count) / std::max(wall_seconds.value_or(0), 1e-3);
}

double CampaignReport::seeds_per_second() const { return per_second(seeds - resumed.seeds); }

double CampaignReport::events_per_second() const { return per_second(events - resumed.events); }

std::uint64_t CampaignReport::undecided() const {
  const auto found = marks.find(kUndecidedMark);
  return found == marks.end() ? 0 : found->second;
}

std::uint64_t CampaignReport::chain() const {
  if (runs_.size() == 1) return runs_.begin()->second.chain;
  io::Hasher hasher;
  for (const auto& [run, value] : runs_) {
    hasher.add(run.first);
    if (run.second != 0) hasher.add(run.second);
    hasher.add(value.chain);
  }
  return hasher.value();
}

std::vector<std::string> missing_faults(const CampaignReport& report) {
  const SimulationOptions& simulation = report.simulation;
  std::vector<std::string> missing;
  // A shape arms the same faults and rare branches in each of its worlds.
  if (report.seeds - report.respun < kSeedsForCoverage || simulation.setting == Setting::calm) return missing;
  if (simulation.nodes && *simulation.nodes < 3) return missing;
  for (std::size_t kind = 0; kind < sim::kFaultKinds; ++kind) {
    const auto which = static_cast<sim::FaultKind>(kind);
    if (obstacle_to(which, simulation) != nullptr) continue;
    if (!is_noticeable(which, simulation.workload)) continue;
    if (report.faults[which].fired == 0 || report.faults[which].noticed == 0)
      missing.emplace_back(sim::name_of(which));
  }
  if (simulation.workload != Workload::mixed || simulation.faults) return missing;
  for (const RarePlace& place : kRarePlaces) {
    const std::string mark = "rare." + std::string(place.name);
    const bool elsewhere =
        std::find(kOnlyInViews.begin(), kOnlyInViews.end(), place.name) != kOnlyInViews.end();
    if (!elsewhere && !report.marks.contains(mark)) missing.push_back(mark);
  }
  return missing;
}

std::string advice_on_missing(const CampaignReport& report, std::string_view missing) {
  std::string advice = "the campaign proves nothing about it";
  const auto kind = sim::fault_by_name(missing);
  if (kind && report.faults[*kind].downgraded > report.faults[*kind].fired) {
    advice +=
        "; mostly it was downgraded, since the cluster could spare no more: name fewer faults beside it";
  }
  return advice;
}

std::vector<Cell> never_visited(const CampaignReport& report) {
  std::vector<Cell> never;
  for (std::size_t i = 0; i < sim::kFaultKinds; ++i) {
    const auto kind = static_cast<sim::FaultKind>(i);
    if (!is_in_matrix(report, kind)) continue;
    for (const Cell& cell : cells_of(kind)) {
      if (!report.cells.contains(cell)) never.push_back(cell);
    }
  }
  return never;
}

std::string matrix_of(const CampaignReport& report) {
  const auto padded = [](std::string text, std::size_t width) {
    text.insert(0, text.size() < width ? width - text.size() : 0, ' ');
    return text;
  };
  constexpr std::size_t kWidth = 10;
  std::string text = std::string(24, ' ');
  for (const Cell& cell : cells_of({})) text += padded(name_of(cell.phase), kWidth);
  text += "\n" + std::string(24, ' ');
  for (const Cell& cell : cells_of({})) text += padded(name_of(cell.standing), kWidth);
  text += "\n";
  for (std::size_t i = 0; i < sim::kFaultKinds; ++i) {
    const auto kind = static_cast<sim::FaultKind>(i);
    if (!is_in_matrix(report, kind)) continue;
    std::string name(sim::name_of(kind));
    name.resize(std::max<std::size_t>(name.size(), 24), ' ');
    text += name;
    for (const Cell& cell : cells_of(kind)) {
      const auto found = report.cells.find(cell);
      text += padded(found == report.cells.end() ? "-" : std::to_string(found->second), kWidth);
    }
    text += "\n";
  }
  return text;
}

std::uint64_t median_of(std::vector<std::uint64_t> values) {
  if (values.empty()) return 0;
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>(values.size() / 2);
  std::nth_element(values.begin(), middle, values.end());
  return *middle;
}

std::string to_json(const CampaignReport& report, const std::vector<std::string>& missing) {
  Json json;
  json["seeds"] = report.seeds;
  json["failures"] = report.failures;
  json["events"] = report.events;
  json["sim_seconds"] = report.simulated_seconds();
  json["wall_seconds"] = report.wall_seconds ? Json(*report.wall_seconds) : Json();
  json["resumed"] = {{"seeds", report.resumed.seeds}, {"events", report.resumed.events}};
  json["commits"] = report.commits;
  json["elections"] = report.elections;
  json["repeated"] = report.repeated;
  json["undecided"] = report.undecided();
  json["interrupted"] = report.interrupted;
  json["median"] = {{"commits", median_of(report.commits_of)},
                    {"elections", median_of(report.elections_of)},
                    {"faults", median_of(report.faults_of)}};
  json["chain"] = io::hex(report.chain());
  Json faults = Json::object();
  for (std::size_t kind = 0; kind < sim::kFaultKinds; ++kind) {
    const auto which = static_cast<sim::FaultKind>(kind);
    const sim::FaultCount& count = report.faults[which];
    faults[std::string(sim::name_of(which))] = {{"armed", count.armed},
                                                {"fired", count.fired},
                                                {"noticed", count.noticed},
                                                {"downgraded", count.downgraded}};
  }
  json["faults"] = faults;
  json["missing"] = missing;
  json["gaps"] = report.gaps;
  json["situations"] = report.situations.size();
  json["never"] = Json::array();
  for (const Cell& cell : never_visited(report)) {
    json["never"].push_back(std::string(sim::name_of(cell.kind)) + " " + name_of(cell.phase) + " " +
                            name_of(cell.standing));
  }
  json["marks"] = report.marks;
  json["failures_of"] = Json::object();
  for (std::size_t kind = 0; kind < kFailureClasses; ++kind) {
    json["failures_of"][name_of(static_cast<FailureClass>(kind))] = report.failures_of[kind];
  }
  json["failing"] = Json::array();
  for (const auto& [signature, kind] : report.failing) {
    json["failing"].push_back({{"seed", kind.seed},
                               {"respin", kind.respin},
                               {"oracle", kind.failure.oracle},
                               {"signature", signature},
                               {"class", name_of(kind.failure.kind)},
                               {"text", kind.failure.text},
                               {"trace", kind.failure.trace},
                               {"events", kind.events},
                               {"seeds", kind.seeds},
                               {"first_seed", kind.first_seed},
                               {"first_respin", kind.first_respin}});
  }
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

std::string to_junit(const CampaignReport& report, const std::vector<std::string>& missing,
                     std::string_view command) {
  std::vector<std::string> gaps = report.gaps;
  if (report.interrupted) gaps.emplace_back("it was interrupted");
  const std::size_t failures = report.failing.size() + missing.size() + gaps.size();
  const std::string seconds = std::to_string(report.wall_seconds.value_or(0));
  const std::string counts = "tests=\"" + std::to_string(1 + failures) + "\" failures=\"" +
                             std::to_string(failures) + "\" time=\"" + seconds + "\"";
  std::string xml = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites " + counts +
                    ">\n<testsuite name=\"reel sim\" " + counts +
                    ">\n<testcase classname=\"reel.sim\" name=\"" +
                    std::to_string(report.seeds - std::min(report.seeds, report.failures)) +
                    " runs without a failure\" time=\"" + seconds + "\"/>\n";
  const auto failed = [&](const std::string& name, std::string_view type, const std::string& message,
                          const std::string& text) {
    xml += "<testcase classname=\"reel.sim\" name=\"" + escaped(name) + "\" time=\"0\"><failure type=\"" +
           escaped(type) + "\" message=\"" + escaped(message) + "\">" + escaped(text) +
           "</failure></testcase>\n";
  };
  for (const auto& [signature, kind] : report.failing) {
    std::string text = kind.failure.text + "\n" + std::to_string(kind.seeds) +
                       " runs failed so; again: " + std::string(command) + " --seed " +
                       std::to_string(kind.seed);
    if (kind.respin != 0) text += " --respin " + std::to_string(kind.respin);
    if (!kind.failure.trace.empty()) text += "\ntrace: " + kind.failure.trace;
    failed(signature, name_of(kind.failure.kind), kind.failure.text, text);
  }
  for (const std::string& fault : missing) {
    failed("fault " + fault, "coverage", "it never fired or was never noticed",
           advice_on_missing(report, fault));
  }
  for (const std::string& gap : gaps) failed(gap, "coverage", "it is not the whole campaign", gap);
  return xml + "</testsuite>\n</testsuites>\n";
}

}  // namespace reel::harness
