#include <fmt/core.h>

#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>

#include "harness/command/command.h"
#include "harness/command/output_file.h"
#include "harness/process/huge_pages.h"
#include "harness/process/interruption.h"
#include "harness/process/progress.h"
#include "harness/replay/exploration.h"
#include "harness/replay/recording.h"
#include "model/explorer/explorer.h"

namespace reel::harness {
namespace {

constexpr const char* kCounterexample = "counterexample.trace";

using WallClock = std::chrono::steady_clock;

double seconds_since(WallClock::time_point start) {
  return std::chrono::duration<double>(WallClock::now() - start).count();
}

struct ExploreCommand {
  explorer::Bounds bounds;
  double minutes = 15;
  std::uint64_t memory = 6;
  std::uint64_t states = UINT64_MAX;
  std::string trace = kCounterexample;
  bool json = false;
  bool liveness = false;
  bool ladder = false;

  Exit run() const;
  Exit climb() const;
  explorer::Exploration search(double& seconds) const;
  Exit tell(const explorer::Exploration& found, double seconds) const;
  void print(const explorer::Exploration& found, double seconds) const;
  void print_json(const explorer::Exploration& found, double seconds) const;
  std::string claim(const explorer::Exploration& found) const;
};

std::string line_of(const explorer::Progress& progress, double seconds) {
  return fmt::format("{:.0f} s: {} states, {} steps deep, {} waiting, {:.0f} states/s, {} MiB", seconds,
                     progress.states, progress.depth, progress.frontier,
                     static_cast<double>(progress.states) / std::max(seconds, 1e-3), progress.bytes >> 20);
}

explorer::Exploration ExploreCommand::search(double& seconds) const {
  const WallClock::time_point start = WallClock::now();
  double shown = 1;
  bool large = false;  // it lasts long enough to be shown
  explorer::Limits limits;
  limits.bytes_max = memory << 30;
  limits.states_max = states;
  limits.liveness = liveness;
  limits.go_on = [&](const explorer::Progress& progress) {
    const double now = seconds_since(start);
    if (now - shown >= 1) {
      if (!large) prefer_huge_pages(limits.bytes_max);
      large = true;
      shown = now;
      show(line_of(progress, now));
    }
    return interruptions() == 0 && now < minutes * 60;
  };
  explorer::Exploration found = explorer::explore(bounds, limits);
  seconds = seconds_since(start);
  if (large) show_done();
  return found;
}

std::string bounds_in_words(const explorer::Bounds& bounds) {
  std::string text = fmt::format(
      "{} nodes ({} with slow disks), {} terms, {} entries, {} crashes, {} heartbeats, {} step-downs",
      bounds.nodes, std::min(bounds.nodes, bounds.slow_disks), bounds.terms, bounds.entries, bounds.crashes,
      bounds.heartbeats, bounds.step_downs);
  if (bounds.reads != 0) text += fmt::format(", {} reads", bounds.reads);
  if (bounds.rots != 0) text += fmt::format(", {} rotten bodies", bounds.rots);
  if (bounds.snapshots != 0) text += fmt::format(", {} compactions", bounds.snapshots);
  if (bounds.wipes != 0) text += fmt::format(", {} lost disks", bounds.wipes);
  if (bounds.power_losses != 0) text += fmt::format(", {} power losses of all nodes", bounds.power_losses);
  if (bounds.torn != 0) text += fmt::format(", {} crashes that tear bodies", bounds.torn);
  if (bounds.spares != 0) text += fmt::format(", {} spares", bounds.spares);
  if (bounds.changes != 0) text += fmt::format(", {} configuration entries", bounds.changes);
  if (bounds.learners != 0) text += fmt::format(", {} learners", bounds.learners);
  if (bounds.transfers != 0) text += fmt::format(", {} transfers of the lead", bounds.transfers);
  if (bounds.resets != 0) text += fmt::format(", {} new connections", bounds.resets);
  if (bounds.stalls != 0) text += fmt::format(", {} stalled disks", bounds.stalls);
  if (bounds.window != 0) text += fmt::format(", windows of {} appends", bounds.window);
  if (bounds.batch != 0) text += fmt::format(", appends of {} entries", bounds.batch);
  text += bounds.pre_campaigns == 0 ? ", pre-votes granted whenever wanted"
                                    : fmt::format(", {} pre-campaigns", bounds.pre_campaigns);
  text += bounds.in_flight == 0
              ? "; messages lost, late, out of order and twice without bound"
              : fmt::format("; {} in flight on a link, {} duplicates, loss and order without bound",
                            bounds.in_flight, bounds.duplicates);
  return text;
}

// No more than what was done.
std::string ExploreCommand::claim(const explorer::Exploration& found) const {
  const std::string within = bounds_in_words(bounds) + (liveness ? "; with healing after each" : "");
  switch (found.end) {
    case explorer::End::exhausted: return "exhausted: every interleaving of " + within;
    case explorer::End::violated: return "violated, within " + within;
    case explorer::End::out_of_memory:
    case explorer::End::stopped: break;
  }
  return fmt::format("not exhausted ({}): every interleaving of at most {} steps, of {}",
                     found.end != explorer::End::stopped ? "out of memory; see --memory"
                     : interruptions() != 0              ? "interrupted"
                     : found.progress.states >= states   ? "enough states; see --states"
                                                         : "out of time",
                     found.progress.depth, within);
}

const char* name_of(explorer::End end) {
  switch (end) {
    case explorer::End::exhausted: return "exhausted";
    case explorer::End::violated: return "violated";
    case explorer::End::out_of_memory: return "out of memory";
    case explorer::End::stopped: return "stopped";
  }
  return "";
}

void ExploreCommand::print_json(const explorer::Exploration& found, double seconds) const {
  nlohmann::ordered_json object{
      {"end", name_of(found.end)},
      {"states", found.progress.states},
      {"transitions", found.progress.transitions},
      {"depth", found.progress.depth},
      {"frontier", found.progress.frontier},
      {"seconds", seconds},
      {"states_per_s", static_cast<double>(found.progress.states) / std::max(seconds, 1e-3)},
      {"mib", found.progress.bytes >> 20},
      {"replicas", found.replicas},
      {"messages", found.messages},
      {"core_moves", found.moves},
      {"healings", found.healings},
      {"stale_heeded", found.stale_heeded}};
  object["bounds"] = bounds.to_map();
  object["claim"] = claim(found);
  object["oracle"] = found.violation ? found.violation->oracle : "";
  object["text"] = found.violation ? found.violation->sentence : "";
  object["steps"] = found.acts.size();
  object["trace"] = found.acts.empty() ? "" : trace;
  fmt::print("{}\n", object.dump());
}

void ExploreCommand::print(const explorer::Exploration& found, double seconds) const {
  fmt::print(
      "{} states, {} transitions, {} steps deep, {} states of a node, {} messages, {} moves of the core; "
      "{:.1f} s, {:.0f} states/s, {} MiB\n",
      found.progress.states, found.progress.transitions, found.progress.depth, found.replicas, found.messages,
      found.moves, seconds, static_cast<double>(found.progress.states) / std::max(seconds, 1e-3),
      found.progress.bytes >> 20);
  if (liveness) fmt::print("{} different majorities were healed\n", found.healings);
  if (found.stale_heeded) fmt::print("a message that its receiver is past for good is heeded\n");
  if (found.violation) {
    const PlayedCounterexample played = play({bounds, found.acts});
    for (std::size_t i = 0; i < played.steps.size(); ++i) fmt::print("{:>4}  {}\n", i + 1, played.steps[i]);
    fmt::print("{}: {}\n", found.violation->oracle, found.violation->sentence);
    if (!found.acts.empty())
      fmt::print("{}: {} steps; `reel replay` plays it again\n", trace, found.acts.size());
  }
  fmt::print("{}\n", claim(found));
}

// A counterexample that cannot be kept is told all the same: it may have taken hours.
Exit ExploreCommand::tell(const explorer::Exploration& found, double seconds) const {
  if (json) {
    print_json(found, seconds);
  } else {
    print(found, seconds);
  }
  if (!found.acts.empty()) {
    demand_room_for(OutputKind::trace, trace);
    if (const auto written = write_trace(trace_of({bounds, found.acts}), trace); !written)
      refuse(written.error());
  }
  if (found.end == explorer::End::violated) return Exit::finding;
  return interruptions() != 0 ? Exit::interrupted : Exit::ok;
}

// Smaller bounds first, one thing more at a time: so at the end stands the largest that was exhausted.
Exit ExploreCommand::climb() const {
  const WallClock::time_point start = WallClock::now();
  ExploreCommand step = *this;
  step.bounds.entries = step.bounds.crashes = 0;
  std::string exhausted = "none of them was exhausted";
  while (true) {
    step.minutes = minutes - seconds_since(start) / 60;
    if (step.minutes <= 0) break;
    double seconds = 0;
    const explorer::Exploration found = step.search(seconds);
    if (found.end == explorer::End::violated) return step.tell(found, seconds);
    fmt::print("{:.1f} s, {} states: {}\n", seconds, found.progress.states, step.claim(found));
    std::fflush(stdout);
    if (found.end != explorer::End::exhausted) break;
    exhausted = "the largest that was " + step.claim(found);
    const bool more_entries = step.bounds.entries < bounds.entries;
    if (!more_entries && step.bounds.crashes == bounds.crashes) break;
    const bool crash =
        step.bounds.crashes < bounds.crashes && (!more_entries || step.bounds.crashes <= step.bounds.entries);
    ++(crash ? step.bounds.crashes : step.bounds.entries);
  }
  fmt::print("{}\n", exhausted);
  return interruptions() != 0 ? Exit::interrupted : Exit::ok;
}

Exit ExploreCommand::run() const {
  if (const auto good = bounds.check(); !good) misuse(good.error());
  if (memory == 0 || memory > 4096) misuse("--memory is 1 to 4096 GiB");
  if (states == 0) misuse("--states must be above 0");
  if (!(minutes > 0)) misuse("--minutes must be above 0");
  // Most searches write nothing, and may run where they could not.
  if (trace != kCounterexample) demand_room_for(OutputKind::trace, trace);
  count_interruptions();
  if (ladder) return climb();
  double seconds = 0;
  const explorer::Exploration found = search(seconds);
  return tell(found, seconds);
}

}  // namespace

void add_explore(CLI::App& app, Run& run) {
  CLI::App* command = app.add_subcommand(
      "explore",
      "Run the consensus code through every interleaving of a small cluster, and say what was exhausted");
  command->footer(
      "Example: reel explore --nodes 3 --terms 2 --entries 1 --crashes 1\n"
      "         reel explore --nodes 2 --in-flight 2 --duplicates 1 --heartbeats 1\n"
      "         reel explore --entries 1 --reads 1 --heartbeats 1 --minutes 5\n"
      "         reel explore --entries 0 --crashes 1 --rots 1\n"
      "         reel explore --entries 0 --snapshots 1 --heartbeats 1 --liveness\n"
      "         reel explore --entries 0 --crashes 0 --slow-disks 0 --changes 2 --liveness\n"
      "         reel explore --nodes 2 --slow-disks 2 --crashes 0 --power-losses 1 --torn 2\n"
      "         reel explore --entries 2 --crashes 1 --ladder\n"
      "Exit status 1 if a rule is broken; then a way there is printed, and written as a trace: the shortest, "
      "unless that takes far longer to find.");
  auto state = std::make_shared<ExploreCommand>();
  explorer::Bounds& bounds = state->bounds;
  const auto bound = [&](const char* flag, std::uint32_t& value, const char* text) {
    command->add_option(flag, value, text)->capture_default_str();
  };
  bound("--nodes", bounds.nodes, "1 to 5; all but the spares are voters");
  bound("--terms", bounds.terms, "1 to 6: nobody campaigns above it");
  bound("--entries", bounds.entries, "0 to 6: what clients propose, beside each leader's first entry");
  bound("--crashes", bounds.crashes, "of all nodes together; each may lose any part of what is not synced");
  bound("--power-losses", bounds.power_losses,
        "times that all nodes crash at once; each may lose any part of what is not synced");
  bound("--slow-disks", bounds.slow_disks,
        "of so many nodes writes stay unsynced as long as they like; of others, never");
  bound("--in-flight", bounds.in_flight,
        "messages from one node to another; 0: whatever was sent may arrive at any time and any number of "
        "times");
  bound("--duplicates", bounds.duplicates, "with --in-flight: so many messages arrive once more");
  bound("--heartbeats", bounds.heartbeats, "firings of heartbeat timers");
  bound("--step-downs", bounds.step_downs, "leaders that lose their quorum");
  bound("--reads", bounds.reads, "0 to 2: linearizable reads, which must never be stale");
  bound("--rots", bounds.rots,
        "bodies of durable entries that cannot be read any more, until somebody brings them back");
  bound("--snapshots", bounds.snapshots,
        "logs that are compacted; who needs what a leader forgot gets its snapshot");
  bound("--wipes", bounds.wipes, "disks that are lost; such a node has to be readmitted");
  bound("--torn", bounds.torn, "crashes that keep entries whose bodies never became whole (of slow disks)");
  bound("--pre-campaigns", bounds.pre_campaigns,
        "pre-votes are messages, and so many pre-campaigns begin; 0: they are granted whenever wanted");
  bound("--changes", bounds.changes,
        "configuration entries, with any voters; into a joint configuration and out of it are two");
  bound("--spares", bounds.spares, "so many of the nodes are no voters at first");
  bound("--learners", bounds.learners, "so many of those who are no voters get the log");
  bound("--transfers", bounds.transfers, "leaders that are told to hand over");
  bound("--resets", bounds.resets, "times that a leader hears that a connection is new");
  bound("--stalls", bounds.stalls, "leaders that lose patience with a slow disk");
  bound("--window", bounds.window, "appends to one follower without an answer; 0: more than there are");
  bound("--batch", bounds.batch, "entries in one append; 0: more than there are");
  command->add_flag("--liveness", state->liveness,
                    "from each state every majority must come to one leader and one log; much slower");
  command->add_option("--minutes", state->minutes, "stop after this long")->capture_default_str();
  command->add_option("--states", state->states,
                      "end soon after so many states: at the same one on every machine");
  command->add_option("--memory", state->memory, "GiB for states")->capture_default_str();
  command->add_option("--trace", state->trace, "where a counterexample goes")->capture_default_str();
  CLI::Option* as_json = command->add_flag("--json", state->json, "end with one JSON object");
  command
      ->add_flag("--ladder", state->ladder,
                 "fewer entries and crashes first, one more at a time; ends with the largest bounds that "
                 "were exhausted")
      ->excludes(as_json);
  command->callback([state, &run] { run = [state] { return state->run(); }; });
}

}  // namespace reel::harness
