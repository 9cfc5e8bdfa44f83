#include <fmt/core.h>

#include <charconv>
#include <fstream>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>

#include "harness/command/command.h"
#include "harness/command/screen.h"
#include "harness/process/progress.h"
#include "harness/replay/culprit.h"
#include "harness/replay/exploration.h"
#include "harness/replay/recording.h"
#include "harness/replay/space_time.h"
#include "harness/replay/time_travel.h"
#include "harness/replay/trace_difference.h"

namespace reel::harness {
namespace {

struct ReplayCommand {
  std::vector<std::string> paths;
  bool json = false;
  std::string until;
  std::vector<std::string> inspected;
  bool steps = false;
  std::uint32_t futures = 0;
  std::string at;
  bool culprit = false;
  std::uint32_t jobs = 0;

  Exit run() const;
  Exit run_one(const std::string& path) const;
  Exit run_to_its_end(const std::string& path, const sim::Trace& trace) const;
  Exit play_counterexample(const std::string& path, const sim::Trace& trace) const;
  bool travels() const { return !until.empty() || steps || futures != 0 || culprit || !at.empty(); }
  Exit travel() const;
  Exit travel_in_counterexample(const sim::Trace& trace) const;
  Exit show_state(const sim::Trace& trace, std::uint64_t entries_max) const;
  Exit show_futures(const sim::Trace& trace) const;
  Exit show_culprit(const sim::Trace& trace) const;
};

constexpr std::uint32_t kFuturesMax = 10'000;

sim::Trace trace_at(const std::string& path) {
  auto trace = read_trace(path);
  if (!trace) refuse(trace.error());
  return std::move(*trace);
}

Counterexample counterexample_at(const std::string& path, const sim::Trace& trace) {
  auto counterexample = counterexample_of(trace);
  if (!counterexample) refuse(path + ": " + counterexample.error());
  return *std::move(counterexample);
}

// Empty: none.
std::string divergence_of(const PlayedCounterexample& played, const sim::Trace& trace) {
  if (played.impossible) return *played.impossible;
  const bool same = played.chain == trace.chain && (played.violation ? played.violation->sentence : "") ==
                                                       (trace.failure ? trace.failure->text : "");
  return same ? "" : "it ends in another state";
}

Exit ReplayCommand::play_counterexample(const std::string& path, const sim::Trace& trace) const {
  const PlayedCounterexample played = play(counterexample_at(path, trace));
  const std::string failure = played.violation ? played.violation->sentence : "";
  const std::string divergence = divergence_of(played, trace);
  const bool same = divergence.empty();
  if (json) {
    const nlohmann::ordered_json object{{"trace", path},
                                        {"same", same},
                                        {"events", played.steps.size()},
                                        {"divergence", divergence},
                                        {"failure", failure}};
    fmt::print("{}\n", object.dump());
    return same ? Exit::ok : Exit::finding;
  }
  for (std::size_t i = 0; i < played.steps.size(); ++i) fmt::print("{:>4}  {}\n", i + 1, played.steps[i]);
  fmt::print("{}: {}{}\n", path, same ? "the same steps" : divergence,
             failure.empty() ? "" : ", and the rule that is broken: " + failure);
  return same ? Exit::ok : Exit::finding;
}

// In a process of its own, which it ends.
Exit ReplayCommand::run_to_its_end(const std::string& path, const sim::Trace& trace) const {
  const auto options = options_of(trace);
  if (!options) refuse(path + ": " + options.error());
  const std::string difference = replay_end(trace, *options).difference;
  if (json) {
    const nlohmann::ordered_json object{
        {"trace", path},          {"seed", trace.seed},       {"same", difference.empty()},
        {"events", trace.events}, {"divergence", difference}, {"failure", trace.failure->text}};
    fmt::print("{}\n", object.dump());
  } else {
    fmt::print("{}: {}\n", path,
               difference.empty() ? "the same run and the same end: " + trace.failure->text : difference);
  }
  return difference.empty() ? Exit::ok : Exit::finding;
}

Exit ReplayCommand::run_one(const std::string& path) const {
  const sim::Trace trace = trace_at(path);
  if (is_exploration(trace)) return play_counterexample(path, trace);
  if (ends_its_process(trace)) return run_to_its_end(path, trace);
  auto replayed = replay(trace);
  if (!replayed) refuse(path + ": " + replayed.error());
  // Whoever broke a rule when it was recorded may do what is no step.
  const bool refines = replayed->refinement.empty() || trace.failure;
  const bool same = !replayed->divergence && replayed->missed.empty() && refines;
  if (json) {
    nlohmann::ordered_json object{
        {"trace", path}, {"seed", trace.seed}, {"same", same}, {"events", replayed->report.events}};
    object["divergence"] = replayed->divergence ? replayed->divergence->text : "";
    object["missed_marks"] = replayed->missed;
    object["refinement"] = replayed->refinement;
    object["failure"] = replayed->report.failure ? replayed->report.failure->text : "";
    fmt::print("{}\n", object.dump());
  } else if (same) {
    fmt::print("{}: the same run, {} events, chain {:016x}{}\n", path, replayed->report.events, trace.chain,
               trace.failure ? ", and the same failure: " + trace.failure->text : "");
  } else if (replayed->divergence) {
    fmt::print("{}: {}\n", path, replayed->divergence->text);
  } else if (!refines) {
    fmt::print("{}: no step of the specification of Raft: {}\n", path, replayed->refinement);
  } else {
    fmt::print("{}: the run no longer reaches the mark {}\n", path, replayed->missed.front());
  }
  return same ? Exit::ok : Exit::finding;
}

Moment moment_of(const std::string& text) {
  const auto moment = parse_moment(text);
  if (!moment) misuse(moment.error());
  return *moment;
}

[[noreturn]] void no_such_machine(const std::string& name) {
  misuse("this run has no machine '" + name + "': name one such as node1 or client101");
}

Exit ReplayCommand::show_state(const sim::Trace& trace, std::uint64_t entries_max) const {
  const Moment moment = moment_of(until);
  std::string unknown;
  std::string state;
  const auto look = [&](Simulation& simulation) {
    std::vector<NodeId> machines;
    for (const std::string& name : inspected) {
      const auto machine = machine_by_name(simulation, name);
      if (!machine) unknown = name;
      if (machine) machines.push_back(*machine);
    }
    if (inspected.empty()) machines = simulation.replicas();
    if (!unknown.empty()) return;
    for (const NodeId machine : machines) state += inspect(simulation, machine);
    if (const auto& failure = simulation.world().failure())
      state += "the run has failed: " + failure->text + "\n";
  };
  const auto played = play_until(trace, moment, look, entries_max);
  if (!played) refuse(paths.front() + ": " + played.error());
  if (!unknown.empty()) no_such_machine(unknown);
  fmt::print("{}", state);
  return Exit::ok;
}

void print_futures(const Futures& futures) {
  constexpr std::uint32_t kBar = 40;
  const std::uint32_t length = futures.count == 0 ? 0 : futures.alike * kBar / futures.count;
  std::string rest;
  if (futures.failed > futures.alike) rest = fmt::format("{} in other ways", futures.failed - futures.alike);
  if (futures.unended > 0)
    rest += fmt::format("{}{} without an end", rest.empty() ? "" : ", ", futures.unended);
  fmt::print("{:>9}  {:>12.6f} s  {:>4} of {:<4} {:<40}  {}\n", futures.events,
             static_cast<double>(futures.time.ns) / 1e9, futures.alike, futures.count,
             std::string(length, '#'), rest);
}

Exit ReplayCommand::show_futures(const sim::Trace& trace) const {
  const auto past = past_of(trace);
  if (!past) refuse(paths.front() + ": " + past.error());
  const Futures found =
      fork_at(*past, moment_of(at), futures == 0 ? kFuturesOfAPoint : futures, processes_of(jobs));
  if (!ends_its_process(trace) && found.events >= trace.events)
    refuse(fmt::format("the run is over by then, and has no other future: give --at below {}", trace.events));
  std::map<std::string, std::uint32_t> signatures;
  for (const std::string& signature : found.signatures) ++signatures[signature];
  if (json) {
    const nlohmann::ordered_json object{{"trace", paths.front()},  {"events", found.events},
                                        {"futures", found.count},  {"failed", found.failed},
                                        {"alike", found.alike},    {"unended", found.unended},
                                        {"signatures", signatures}};
    fmt::print("{}\n", object.dump());
    return Exit::ok;
  }
  fmt::print("{}\n{} futures from here: {} fail, {} of them as the trace does\n", found.last, found.count,
             found.failed, found.alike);
  for (const auto& [signature, count] : signatures) fmt::print("  {:>4}  {}\n", count, signature);
  if (found.unended > 0) fmt::print("  {:>4}  came to no end: they may fail or not\n", found.unended);
  return Exit::ok;
}

Exit ReplayCommand::show_culprit(const sim::Trace& trace) const {
  if (!trace.failure) refuse(paths.front() + " is of a run that does not fail: there is no culprit");
  if (ends_its_process(trace))
    refuse(paths.front() +
           " is of a run that dies or never ends, and would take the search with it: use --fork with --at");
  const auto past = past_of(trace);
  if (!past) refuse(paths.front() + ": " + past.error());
  const Culprit found = find_culprit(past->events, futures == 0 ? kFuturesOfAPoint : futures,
                                     [&](std::uint64_t events, std::uint32_t first, std::uint32_t count) {
                                       Futures point =
                                           fork_at(*past, {events, {}}, count, processes_of(jobs), first);
                                       show(fmt::format("{} futures; event {}: {} of {} fail", first + count,
                                                        point.events, point.alike, point.count));
                                       return point;
                                     });
  show_done();
  const Futures& after = found.curve[found.jump];
  if (json) {
    nlohmann::ordered_json object{{"trace", paths.front()},
                                  {"event", after.events},
                                  {"last", after.last},
                                  {"confirmed", found.confirmed}};
    object["curve"] = nlohmann::ordered_json::array();
    for (const Futures& point : found.curve)
      object["curve"].push_back({{"events", point.events},
                                 {"futures", point.count},
                                 {"alike", point.alike},
                                 {"unended", point.unended}});
    fmt::print("{}\n", object.dump());
    return Exit::ok;
  }
  fmt::print("    event          time  futures that fail as the trace does\n");
  for (const Futures& point : found.curve) print_futures(point);
  if (found.jump == 0) {
    fmt::print("no event is the culprit: the failure is as likely from the start as it ever gets\n");
    return Exit::ok;
  }
  const Futures& before = found.curve[found.jump - 1];
  const std::string rise =
      fmt::format("between events {} and {} it rises from {} of {} to {} of {}", before.events, after.events,
                  before.alike, before.count, after.alike, after.count);
  if (found.confirmed) {
    fmt::print("culprit: {}\n{}\n", rise, after.last);
  } else {
    fmt::print(
        "no single event is clearly the culprit; {}, which may be chance. A larger --fork looks longer\n",
        rise);
  }
  return Exit::ok;
}

// Or whoever looks into it is shown a run that never was recorded. Returns how many entries of the world's queue may be played
// before it ends its process.
std::uint64_t demand_the_same_run(const std::string& path, const sim::Trace& trace) {
  std::string divergence;
  std::uint64_t entries = UINT64_MAX;
  if (is_exploration(trace)) {
    divergence = divergence_of(play(counterexample_at(path, trace)), trace);
  } else if (ends_its_process(trace)) {
    const auto options = options_of(trace);
    if (!options) refuse(path + ": " + options.error());
    const ReplayedEnd end = replay_end(trace, *options);
    divergence = end.difference;
    entries = end.entries;
  } else {
    const auto replayed = replay(trace);
    if (!replayed) refuse(path + ": " + replayed.error());
    if (replayed->divergence) divergence = replayed->divergence->text;
  }
  if (!divergence.empty()) refuse(path + " is another run in this build: " + divergence);
  return entries;
}

Exit ReplayCommand::travel_in_counterexample(const sim::Trace& trace) const {
  const std::string& path = paths.front();
  if (!steps && until.empty())
    refuse(path + " is a counterexample of an exploration: it draws nothing, so it has no other futures");
  demand_the_same_run(path, trace);
  const Counterexample counterexample = counterexample_at(path, trace);
  if (steps) {
    step_through(counterexample, STDIN_FILENO);
    return Exit::ok;
  }
  const Moment moment = moment_of(until);
  if (!moment.events) misuse(kCounterexamplesHaveNoTime);
  for (const std::string& name : inspected.empty() ? std::vector<std::string>(1) : inspected) {
    const auto state = inspect(counterexample, *moment.events, name);
    if (!state) no_such_machine(name);
    fmt::print("{}", *state);
  }
  return Exit::ok;
}

Exit ReplayCommand::travel() const {
  if (paths.size() != 1) misuse("--until, --step, --fork and --culprit go through one trace");
  if (!until.empty() + steps + culprit + !at.empty() > 1)
    misuse("give one of --until, --step, --fork with --at, and --culprit");
  if (futures != 0 && at.empty() && !culprit)
    misuse("--fork needs --at: a time such as 12.3s, or a number of events");
  if (futures > kFuturesMax) misuse("--fork is at most 10000");
  if (json && (steps || !until.empty())) misuse("--until and --step show text for people: leave out --json");
  const sim::Trace trace = trace_at(paths.front());
  if (is_exploration(trace)) return travel_in_counterexample(trace);
  // On the way to a moment the run is held against the records, if there are any before it.
  const bool has_all_records = trace.skipped == 0 && !ends_its_process(trace);
  const std::uint64_t entries =
      !until.empty() && has_all_records ? UINT64_MAX : demand_the_same_run(paths.front(), trace);
  if (!until.empty()) return show_state(trace, entries);
  if (culprit) return show_culprit(trace);
  if (!at.empty()) return show_futures(trace);
  const auto stepped = step_through(trace, STDIN_FILENO);
  if (!stepped) refuse(paths.front() + ": " + stepped.error());
  return Exit::ok;
}

Exit ReplayCommand::run() const {
  if (!inspected.empty() && until.empty())
    misuse("--inspect needs --until: a time such as 12.3s, or a number of events");
  if (travels()) return travel();
  Exit worst = Exit::ok;
  for (const std::string& path : paths) {
    try {
      worst = std::max(worst, run_one(path));
    } catch (const CommandError& error) {  // of this file: the others are played all the same
      say("reel: " + error.text);
      worst = std::max(worst, error.code);
    }
  }
  return worst;
}

Exit print_hash(const std::string& path) {
  const sim::Trace trace = trace_at(path);
  fmt::print("{:016x}\n", trace.chain);
  return Exit::ok;
}

Exit view(const std::string& path, const SpaceTimeSize& size) {
  if (size.lines_max < kDiagramMin.lines_max || size.columns_max < kDiagramMin.columns_max ||
      size.columns_max > kDiagramColumnsMax)
    misuse("a diagram has at least 10 lines and 40 to 1000 columns");
  const sim::Trace trace = trace_at(path);
  const std::uint64_t entries = demand_the_same_run(path, trace);
  if (is_exploration(trace)) {
    for (const std::string& step : play(counterexample_at(path, trace)).steps) fmt::print("{}\n", step);
    return Exit::ok;
  }
  const auto options = options_of(trace);
  if (!options) refuse(path + ": " + options.error());
  fmt::print("{}", draw_space_time({*options, trace.overrides, {}}, size, entries));
  if (ends_its_process(trace)) fmt::print("then {}\n", trace.failure->text);
  return Exit::ok;
}

Exit diff(const std::vector<std::string>& paths) {
  const sim::Trace left = trace_at(paths[0]);
  const sim::Trace right = trace_at(paths[1]);
  if (is_exploration(left) != is_exploration(right))
    refuse("one is a counterexample of an exploration and one a simulated run: they have nothing in common");
  const TraceDifference difference = difference_of(left, right);
  fmt::print("{}", describe(difference));
  return difference.same() ? Exit::ok : Exit::finding;
}

Exit dump(const std::string& path, std::uint64_t limit) {
  const sim::Trace trace = trace_at(path);
  fmt::print("seed {}  build {}  events {}  end {:.6f} s  chain {:016x}\n", trace.seed, trace.build,
             trace.events, static_cast<double>(trace.end.ns) / 1e9, trace.chain);
  for (const auto& [key, value] : trace.options) fmt::print("option {} = {}\n", key, value);
  for (const sim::Override& entry : trace.overrides) {
    fmt::print("override {} place {} node {} #{} = {}\n", sim::name_of(entry.key.kind), entry.key.place,
               entry.key.node, entry.key.counter, entry.value);
  }
  for (const std::string& mark : trace.marks) fmt::print("must reach {}\n", mark);
  std::uint64_t shown = 0;
  std::uint64_t event = sim::events_before(trace, trace.skipped);
  for (const sim::TraceRecord& record : trace.records) {
    if (limit != 0 && shown++ >= limit) break;
    fmt::print("{:>7}  {}\n", sim::is_counted(record.kind) ? std::to_string(++event) : "",
               sim::describe(record));
  }
  if (trace.failure) fmt::print("failed: {}: {}\n", trace.failure->oracle, trace.failure->text);
  return Exit::ok;
}

}  // namespace

void add_replay(CLI::App& app, Run& run) {
  CLI::App* command =
      app.add_subcommand("replay", "Play recorded runs again and stop at the first difference");
  command->footer(
      "Example: reel replay traces/*.trace\n"
      "         reel replay failing.trace --until 2.5s --inspect node2\n"
      "         reel replay failing.trace --step            # next, back, go 1.5s, inspect node1, quit\n"
      "         reel replay failing.trace --fork 100 --at 2.4s\n"
      "         reel replay failing.trace --culprit");
  auto state = std::make_shared<ReplayCommand>();
  command->add_option("traces", state->paths, "trace files")->required();
  command->add_flag("--json", state->json, "one JSON object for each trace");
  command->add_option("--until", state->until,
                      "play to this moment, a time (12.3s, 450ms) or a number of events, and show the state");
  command
      ->add_option("--inspect", state->inspected,
                   "with --until: this machine (node2, client101) and no other")
      ->allow_extra_args(false);
  command->add_flag("--step", state->steps,
                    "read commands from the input: forward and backward, event by event");
  command->add_option("--fork", state->futures,
                      "run so many other futures from --at on, and count those that fail; with --culprit: at "
                      "first, from each moment");
  command->add_option("--at", state->at, "where --fork begins: a time, or a number of events");
  command->add_flag("--culprit", state->culprit,
                    "find the event at which the failure becomes likely, by futures from many moments");
  command->add_option("--jobs", state->jobs,
                      "with --fork or --culprit: processes at once (default: one per core)");
  command->callback([state, &run] { run = [state] { return state->run(); }; });
}

void add_trace(CLI::App& app, Run& run) {
  CLI::App* command = app.add_subcommand("trace", "Look into recorded runs");
  command->footer("Example: reel trace dump --limit 50 seven.trace");
  command->require_subcommand(1);
  auto path = std::make_shared<std::string>();
  auto limit = std::make_shared<std::uint64_t>(0);
  CLI::App* hash = command->add_subcommand("hash", "Print the hash of the whole run");
  hash->footer("Example: reel trace hash seven.trace");
  hash->add_option("trace", *path, "trace file")->required();
  hash->callback([path, &run] { run = [path] { return print_hash(*path); }; });
  CLI::App* dumped = command->add_subcommand("dump", "Print the run, an event a line");
  dumped->footer("Example: reel trace dump --limit 50 seven.trace");
  dumped->add_option("trace", *path, "trace file")->required();
  dumped->add_option("--limit", *limit, "at most so many events; 0: all");
  auto size = std::make_shared<SpaceTimeSize>(diagram_size(1));
  CLI::App* viewed = command->add_subcommand("view", "Play the run and draw it: a column for each machine");
  viewed->footer("Example: reel trace view failing.min.trace");
  viewed->add_option("trace", *path, "trace file")->required();
  viewed->add_option("--lines", size->lines_max, "at most so many; the default goes by the terminal")
      ->capture_default_str();
  viewed->add_option("--columns", size->columns_max, "at most so wide; likewise")->capture_default_str();
  viewed->callback([path, size, &run] { run = [path, size] { return view(*path, *size); }; });
  auto pair = std::make_shared<std::vector<std::string>>();
  CLI::App* compared =
      command->add_subcommand("diff", "Name the first event in which two runs differ, and why");
  compared->footer("Example: reel trace diff one.trace other.trace");
  compared->add_option("traces", *pair, "two trace files")->required()->expected(2);
  compared->callback([pair, &run] { run = [pair] { return diff(*pair); }; });
  dumped->callback([path, limit, &run] { run = [path, limit] { return dump(*path, *limit); }; });
}

}  // namespace reel::harness
