#include "harness/replay/shrink.h"

#include <fmt/core.h>

#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>

#include "harness/command/command.h"
#include "harness/command/output_file.h"
#include "harness/command/screen.h"
#include "harness/command/simulation_flags.h"
#include "harness/process/interruption.h"
#include "harness/process/progress.h"
#include "harness/replay/exploration.h"
#include "harness/replay/recording.h"
#include "harness/replay/space_time.h"
#include "harness/simulation/libraries.h"

namespace reel::harness {
namespace {

struct ShrinkCommand {
  SimulationFlags flags;
  SeedFlags which;
  std::string path;
  std::string out;
  std::uint64_t runs = 0;
  double seconds = 60;
  std::uint32_t jobs = 0;
  bool json = false;
  std::string of_the_run;  // a flag that was given, and that a trace has settled

  Exit run() const;
  Exit print_counterexample(const sim::Trace& trace) const;
  Trial trial() const;
  std::string where() const;
  void print(const Shrunk& shrunk) const;
};

Trial ShrinkCommand::trial() const {
  Trial trial;
  if (!path.empty()) {
    const auto trace = read_trace(path);
    if (!trace) refuse(trace.error());
    const auto options = options_of(*trace);
    if (!options) refuse(path + ": " + options.error());
    trial.options = *options;
    trial.overrides = trace->overrides;
    return trial;
  }
  trial.options = which.of_seed(flags.options());
  return trial;
}

std::string ShrinkCommand::where() const {
  if (!out.empty()) return out;
  if (path.empty()) return "seed-" + which.seed + ".min.trace";
  return std::filesystem::path(path).replace_extension(".min.trace").string();
}

void show_progress(const ShrinkProgress& progress) {
  show(fmt::format("{} runs, {:.0f} s, {}", progress.runs, progress.seconds, progress.pass));
}

nlohmann::ordered_json json_of(const Size& size) {
  return {{"decisions", size.decisions}, {"nodes", size.nodes},
          {"clients", size.clients},     {"commits", size.commits},
          {"events", size.events},       {"sim_seconds", static_cast<double>(size.time_ns) / 1e9}};
}

std::string text_of(const Size& size) {
  return fmt::format("{} decisions, {} nodes, {} clients, {} commits, {} events, {:.3f} s", size.decisions,
                     size.nodes, size.clients, size.commits, size.events,
                     static_cast<double>(size.time_ns) / 1e9);
}

void ShrinkCommand::print(const Shrunk& shrunk) const {
  if (json) {
    const nlohmann::ordered_json object{{"seed", shrunk.trial.options.seed},
                                        {"oracle", shrunk.end.failure.oracle},
                                        {"signature", shrunk.signature},
                                        {"text", shrunk.end.failure.text},
                                        {"before", json_of(shrunk.before)},
                                        {"after", json_of(shrunk.after)},
                                        {"runs", shrunk.runs},
                                        {"seconds", shrunk.seconds},
                                        {"complete", shrunk.complete},
                                        {"trace", where()}};
    fmt::print("{}\n", object.dump());
    return;
  }
  // What ends its process is drawn as far as it goes well.
  const bool ends = shrunk.end.failure.oracle == kProcess;
  const SpaceTimeSize size = diagram_size(ends ? 4 : 3);
  fmt::print("{}", draw_space_time(shrunk.trial, size, ends ? shrunk.end.entries : UINT64_MAX));
  if (ends) fmt::print("then {}\n", shrunk.end.failure.text);
  fmt::print("before: {}\nafter:  {}\n", text_of(shrunk.before), text_of(shrunk.after));
  fmt::print("{}: {} runs, {:.1f} s{}\n", where(), shrunk.runs, shrunk.seconds,
             shrunk.complete ? "" : "; the budget was used up, more may be possible");
}

// Breadth first, and without any step that can be left out: there is nothing to take away.
Exit ShrinkCommand::print_counterexample(const sim::Trace& trace) const {
  const auto counterexample = counterexample_of(trace);
  if (!counterexample) refuse(path + ": " + counterexample.error());
  const PlayedCounterexample whole = play(*counterexample);
  if (whole.impossible || !whole.violation) {
    refuse(path + " does not fail in this build, so there is nothing to shrink: " +
           whole.impossible.value_or("its steps break no rule"));
  }
  demand_room_for(OutputKind::trace, where());
  const std::vector<explorer::Act> fewer = explorer::shortened(counterexample->bounds, counterexample->acts);
  const auto written = write_trace(trace_of({counterexample->bounds, fewer}), where());
  if (!written) refuse(written.error());
  const PlayedCounterexample played = play({counterexample->bounds, fewer});
  if (json) {
    const nlohmann::ordered_json object{{"before", {{"events", counterexample->acts.size()}}},
                                        {"after", {{"events", fewer.size()}}},
                                        {"steps", played.steps},
                                        {"trace", where()}};
    fmt::print("{}\n", object.dump());
    return Exit::ok;
  }
  for (const std::string& step : played.steps) fmt::print("{}\n", step);
  fmt::print("{}: {} of {} steps\n", where(), fewer.size(), counterexample->acts.size());
  return Exit::ok;
}

Exit ShrinkCommand::run() const {
  if (path.empty() == which.seed.empty()) misuse("give a trace or --seed, one of them");
  if (!path.empty() && !of_the_run.empty())
    misuse("a trace has its own seed and options: leave out " + of_the_run);
  if (!(seconds >= 0)) misuse("--seconds must be a number, and not negative");
  std::string its_failure;
  std::string hint;  // if that does not happen here
  if (!path.empty()) {
    const auto trace = read_trace(path);
    if (!trace) refuse(trace.error());
    if (is_exploration(*trace)) return print_counterexample(*trace);
    if (trace->failure) {
      its_failure = signature_of(*trace->failure);
      hint = other_libraries(trace->build);
    }
  }
  const Trial failing = trial();
  demand_room_for(OutputKind::trace, where());
  count_interruptions();
  ShrinkOptions options;
  options.interrupted = [] { return interruptions() != 0; };
  options.runs_max = runs;
  options.seconds_max = runs != 0 ? 0 : seconds;
  options.jobs = processes_of(jobs);
  options.progress = show_progress;
  const auto shrunk = shrink(failing, options);
  show_done();
  if (!shrunk) refuse(shrunk.error() + hint);
  if (!its_failure.empty() && its_failure != shrunk->signature) {
    say(fmt::format(
        "{} is of another failure, '{}': this version of Reel fails otherwise, and that was shrunk", path,
        its_failure));
  }
  if (shrunk->end.failure.oracle == kProcess) {
    const auto written = write_trace(trace_of_end(shrunk->trial, shrunk->end), where());
    if (!written) refuse(written.error());
  } else {
    RecordingOptions recording;
    recording.overrides = shrunk->trial.overrides;
    const auto recorded = record_run(shrunk->trial.options, where(), recording);
    if (!recorded) refuse(recorded.error());
  }
  print(*shrunk);
  return interruptions() != 0 ? Exit::interrupted : Exit::ok;
}

}  // namespace

void add_shrink(CLI::App& app, Run& run) {
  CLI::App* command = app.add_subcommand(
      "shrink", "Make a failing run minimal: the fewest decisions that fail in the same way");
  command->footer(
      "Example: reel shrink --seed 42 --workload locks\n"
      "         reel shrink failing.trace --seconds 20    # writes failing.min.trace\n\n"
      "Ctrl-C ends the search, and keeps the smallest run so far; the third one keeps nothing.");
  auto state = std::make_shared<ShrinkCommand>();
  state->flags.add_to(*command);
  state->which.add_to(*command, "a failing seed, with the flags that it was run with");
  const std::vector<CLI::Option*> choose_the_run = command->get_options();
  command->add_option("trace", state->path, "trace of a failing run");
  command->add_option("--out", state->out,
                      "where the minimal trace goes (default: beside the trace, .min.trace)");
  command->add_option("--seconds", state->seconds, "begin no candidate after this long")
      ->capture_default_str();
  command->add_option("--runs", state->runs,
                      "instead: try so many candidates; then the result does not depend on the machine");
  command->add_option("--jobs", state->jobs, "runs at once (default: one per core)");
  command->add_flag("--json", state->json, "end with one JSON object");
  command->callback([state, choose_the_run, &run] {
    state->of_the_run = given_among(choose_the_run);
    run = [state] { return state->run(); };
  });
}

}  // namespace reel::harness
