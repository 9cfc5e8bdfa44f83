#include <fmt/core.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <set>
#include <utility>

#include "harness/campaign/campaign.h"
#include "harness/command/command.h"
#include "harness/command/output_file.h"
#include "harness/command/simulation_flags.h"
#include "harness/process/interruption.h"
#include "harness/process/progress.h"
#include "harness/replay/exploration.h"
#include "harness/replay/other_worlds.h"
#include "harness/replay/recording.h"

namespace reel::harness {
namespace {

struct SimCommand {
  SimulationFlags flags;
  SeedFlags which;
  std::string like;
  std::uint64_t worlds = 0;
  std::string seeds;
  double minutes = 0;
  std::uint32_t jobs = 0;
  std::string shard = "1/1";
  std::uint32_t failures = 20;
  std::uint32_t cpu_seconds = 300;
  std::string file;
  std::string resume;
  std::string junit;
  bool json = false;
  bool matrix = false;
  std::string trace;
  std::vector<std::string> marks;
  std::size_t last_events = 0;
  std::string traces;
  std::string of_campaigns;  // a flag that was given, and means nothing to a single run
  std::string of_the_run;    // one that a trace or a campaign's file has settled

  Exit run() const;
  Exit run_one(const SimulationOptions& options, const std::vector<sim::Override>& overrides = {}) const;
  Exit run_like() const;
  CampaignOptions campaign() const;
};

struct MergeCommand {
  std::vector<std::string> files;
  std::string junit;
  bool json = false;
  bool matrix = false;
  bool partial = false;

  Exit run() const;
};

// Of several kinds of failures the one that says most: a run that died or was two runs may hide anything.
Exit exit_of(const CampaignReport& report, const std::vector<std::string>& missing) {
  const auto any = [&](FailureClass kind) { return report.failures_of[static_cast<std::size_t>(kind)] > 0; };
  if (any(FailureClass::crash)) return Exit::crash;
  if (any(FailureClass::determinism)) return Exit::determinism;
  if (any(FailureClass::safety)) return Exit::finding;
  if (any(FailureClass::liveness)) return Exit::liveness;
  if (!missing.empty() || !report.gaps.empty()) return Exit::finding;
  return report.interrupted ? Exit::interrupted : Exit::ok;
}

std::string run_in_words(std::uint64_t seed, std::uint64_t respin) {
  return respin == 0 ? std::to_string(seed) : fmt::format("{} respin {}", seed, respin);
}

// One line that changes, and one that stays for each new kind of failure; on a terminal only.
class Display {
 public:
  void operator()(const CampaignReport& report) {
    if (isatty(STDERR_FILENO) == 0) return;
    const double now = report.wall_seconds.value_or(0);
    const bool is_time = now - shown_at_ >= 0.1;
    for (const auto& [signature, kind] : report.failing) {
      if (!known_.insert(signature).second) continue;
      show_done();
      say(fmt::format("seed {}: {}: {}", run_in_words(kind.seed, kind.respin), name_of(kind.failure.kind),
                      shown(signature)));
    }
    if (!is_time) return;
    shown_at_ = now;
    std::string line = fmt::format("{} seeds, {:.1f}/s, {:.2f} M events/s, {} faults fired, {} situations",
                                   report.seeds, report.seeds_per_second(), report.events_per_second() / 1e6,
                                   report.faults.fired_total(), report.situations.size());
    if (report.failures > 0)
      line += fmt::format(", {} failures of {} kinds", report.failures, report.failing.size());
    show(line);
  }

 private:
  std::set<std::string> known_;
  double shown_at_ = -1;
};

void print_report(const CampaignReport& report, const std::vector<std::string>& missing,
                  const std::string& like) {
  std::string wall = report.wall_seconds ? fmt::format(" in {:.1f} s", *report.wall_seconds) : "";
  if (report.resumed.seeds > 0)
    wall = fmt::format(" (the last {} seeds{})", report.seeds - report.resumed.seeds, wall);
  fmt::print(
      "{}{} seeds, {} failures, {} events, {:.1f} simulated seconds{}, {} commits, {} elections, {} "
      "situations; "
      "{} run twice\n",
      report.interrupted ? "interrupted after " : "", report.seeds, report.failures, report.events,
      report.simulated_seconds(), wall, report.commits, report.elections, report.situations.size(),
      report.repeated);
  for (std::size_t kind = 0; kind < sim::kFaultKinds; ++kind) {
    const auto which = static_cast<sim::FaultKind>(kind);
    const sim::FaultCount& count = report.faults[which];
    if (count == sim::FaultCount{}) continue;
    fmt::print("  {:<22} armed {:>8}  fired {:>9}  noticed {:>8}  downgraded {:>6}\n", sim::name_of(which),
               count.armed, count.fired, count.noticed, count.downgraded);
  }
  for (const auto& [signature, kind] : report.failing) {
    fmt::print("{}: {}: {}: {}{}{}\n",
               like.empty() ? "seed " + run_in_words(kind.seed, kind.respin) : "like " + like,
               name_of(kind.failure.kind), kind.failure.oracle, kind.failure.text,
               kind.seeds > 1 ? fmt::format(" [{} seeds, the first is {}]", kind.seeds,
                                            run_in_words(kind.first_seed, kind.first_respin))
                              : "",
               kind.failure.trace.empty() ? "" : " (" + kind.failure.trace + ")");
  }
  if (report.undecided() > 0) {
    fmt::print(
        "{} of them had a history that the checker of linearizability gave up on: only the oracles have "
        "judged those\n",
        report.undecided());
  }
  for (const std::string& fault : missing) {
    fmt::print("{} never happened or was never noticed: {}\n", fault, advice_on_missing(report, fault));
  }
}

// The words that repeat a run when a seed follows.
std::string command_of(const SimulationOptions& simulation) {
  std::string command = "reel sim";
  for (const auto& [key, value] : simulation.to_map()) {
    command.append(" --").append(key).append(" ").append(value.empty() ? "none" : value);
  }
  return command;
}

struct Telling {
  bool json = false;
  bool matrix = false;
  std::string junit;
  std::string like = {};  // the trace that the run is made from: its seed alone is another run
};

Exit tell(const CampaignReport& report, const Telling& how) {
  const std::vector<std::string> missing = missing_faults(report);
  if (how.json) {
    fmt::print("{}\n", to_json(report, missing));
  } else {
    print_report(report, missing, how.like);
    if (how.matrix) fmt::print("\n{}", matrix_of(report));
  }
  if (!how.junit.empty()) {
    std::ofstream out(how.junit, std::ios::binary | std::ios::trunc);
    out << to_junit(report, missing, command_of(report.simulation));
    if (!out.flush()) refuse("cannot write '" + how.junit + "'");
  }
  return exit_of(report, missing);
}

CampaignOptions SimCommand::campaign() const {
  CampaignOptions options;
  options.simulation = which.of_strategy(flags.options());
  options.seeds.last = 100;
  if (!file.empty() && !resume.empty())
    misuse("--file begins a campaign and --resume goes on with one: give one of them");
  if (!resume.empty() && (!of_the_run.empty() || shard != "1/1"))
    misuse("--resume takes seeds and options from its file: leave out " +
           (of_the_run.empty() ? "--shard" : of_the_run));
  if (!seeds.empty()) parse_seeds(seeds, options.seeds.first, options.seeds.last);
  if (!(minutes >= 0)) misuse("--minutes must be a number, and not negative");
  if (minutes > 0 && seeds.empty()) options.seeds.last = kNoLastSeed;
  parse_shard(shard, options.seeds);
  if (resume.empty() && options.seeds.count() == 0) misuse("--shard " + shard + " has none of so few seeds");
  options.strategy = which.known_strategy();
  options.interruptions = interruptions;
  options.minutes = minutes;
  options.jobs = processes_of(jobs);
  options.failures_max = failures;
  if (cpu_seconds < 1 || cpu_seconds > 86'400) misuse("--cpu-seconds must be from 1 to 86400");
  options.cpu_seconds_max = cpu_seconds;
  options.file = resume.empty() ? file : resume;
  options.resume = !resume.empty();
  options.trace_directory = traces;
  if (!traces.empty()) {
    std::error_code error;
    std::filesystem::create_directories(traces, error);
    if (error) refuse("cannot make the directory '" + traces + "' for traces: " + error.message());
  }
  return options;
}

Exit SimCommand::run_one(const SimulationOptions& options,
                         const std::vector<sim::Override>& overrides) const {
  RunReport run;
  bool is_first = true;
  const Play play = [&](const SimulationOptions& one) {
    if (!std::exchange(is_first, false)) return Simulation(one, overrides).run();
    if (trace.empty()) return run = Simulation(one, overrides).run();
    auto recorded = record_run(one, trace, {marks, last_events, overrides});
    if (!recorded) refuse(recorded.error());
    return run = std::move(*recorded);
  };
  // As a campaign does, or what that found by a second run would not show again.
  Job job = job_for(options.seed, options.cuts.respin);
  if (!overrides.empty()) job.twice = false;  // no campaign has made this run
  RunRecord record = do_job(options, play, job);
  if (record.failure) record.failure->trace = trace;
  CampaignReport report;
  report.simulation = options;
  report.add(record);
  report.marks.clear();
  report.marks.insert(run.marks.begin(), run.marks.end());  // of one run: how often
  const Exit exit = tell(report, {json, matrix, junit, like});
  if (!json) fmt::print("chain {:016x}\n", run.chain);
  return exit;
}

// Unlike a replay it goes on where this build does something else: so it tells whether a counterexample is mended.
Exit SimCommand::run_like() const {
  if (!junit.empty()) misuse("--junit names runs by their seeds: leave it out with --like");
  const auto model = read_trace(like);
  if (!model) refuse(model.error());
  if (is_exploration(*model)) refuse(like + " is a counterexample of an exploration: `reel replay` plays it");
  const auto options = options_of(*model);
  if (!options) refuse(like + ": " + options.error());
  Trial trial{*options, model->overrides};
  if (worlds > 0) {
    // What a shrinker has left is no fair world, and may well be stuck in another way.
    const std::string signature = model->failure ? signature_of(*model->failure) : "";
    const auto failing = first_failing_world(
        trial, signature, worlds, {.cpu_seconds_max = kRunCpuSecondsMax, .jobs = processes_of(jobs)},
        [this](std::uint64_t done) { show(fmt::format("{} of {} worlds", done, worlds)); });
    show_done();
    if (failing) trial = *failing;
    if (!failing && !json)
      fmt::print("none of {} other worlds fails{}; its own:\n", worlds, model->failure ? " as it did" : "");
  }
  return run_one(trial.options, trial.overrides);
}

Exit SimCommand::run() const {
  if (!like.empty() && !of_the_run.empty())
    misuse("--like takes seed and options from its trace: leave out " + of_the_run);
  if (like.empty() && worlds != 0) misuse("--worlds are those of a trace: give --like");
  if (trace.empty() && (!marks.empty() || last_events != 0))
    misuse("--mark and --last shape a recording: give --trace");
  if (!which.seed.empty() || !like.empty()) {
    if (!seeds.empty()) misuse("give --seed or --seeds, not both");
    if (!of_campaigns.empty()) misuse(of_campaigns + " is for campaigns: give --seeds, which may be one");
    if (is_one_file(trace, junit)) misuse("--trace and --junit name the same file");
    demand_room_for(OutputKind::trace, trace);
    demand_room_for(OutputKind::junit, junit);
    return like.empty() ? run_one(which.of_seed(flags.options())) : run_like();
  }
  if (which.respin != 0) misuse("--respin is of one seed: give --seed");
  if (!trace.empty())
    misuse("--trace records one run: give --seed; for failing runs of a campaign use --traces");
  const CampaignOptions options = campaign();
  if (is_one_file(file, junit)) misuse("--junit names the campaign's file");
  demand_room_for(OutputKind::junit, junit);
  count_interruptions();
  Display display;
  bool begun = false;
  const auto report = run_campaign(options, [&](const CampaignReport& so_far) {
    // If this one is killed, an old report must not pass for its own.
    if (!std::exchange(begun, true) && !junit.empty()) std::ofstream(junit, std::ios::trunc).close();
    display(so_far);
  });
  show_done();
  if (!report) refuse(report.error());
  const Exit exit = tell(*report, {json, matrix, junit});
  std::fflush(stdout);  // in a log of both streams, what follows would tear a line of the report
  for (const auto& [signature, kind] : report->failing) {
    if (traces.empty() || !kind.failure.trace.empty()) continue;
    say(fmt::format("seed {} has no trace in '{}': {}", run_in_words(kind.seed, kind.respin), traces,
                    kind.failure.kind == FailureClass::crash
                        ? "reel shrink --seed records a run that dies, too"
                        : "--seed with --trace records one, or says why not"));
  }
  if (report->interrupted && !options.file.empty()) {
    say(fmt::format("`reel sim --resume {}{}` goes on", options.file,
                    minutes > 0 ? fmt::format(" --minutes {}", minutes) : ""));
  }
  return exit;
}

Exit MergeCommand::run() const {
  demand_room_for(OutputKind::junit, junit);
  auto merged = merge_campaigns(files);
  if (!merged) refuse(merged.error());
  for (const std::string& gap : merged->gaps) say("not the whole campaign: " + gap);
  if (partial) merged->gaps.clear();
  return tell(*merged, {json, matrix, junit});
}

}  // namespace

void add_sim(CLI::App& app, Run& run) {
  CLI::App* command = app.add_subcommand("sim", "Run seeded simulations of a whole cluster under faults");
  command->footer(
      "Example: reel sim --seeds 1..200 --jobs 2\n         reel sim --seed 7 --trace seven.trace\n"
      "         reel sim --like failing.min.trace --worlds 1000\n"
      "         reel sim --seeds 1..100000 --shard 2/3 --file two.campaign\n\n"
      "Exit status: 0 no failure, 1 safety was broken (or a fault was never noticed), 3 liveness, 4 the same "
      "seed\n"
      "was two runs, 5 a run died or never ended, 130 interrupted without a failure so far.\n"
      "--seed runs in this very process, for debuggers: it dies with its run, and has no limit of time.");
  auto state = std::make_shared<SimCommand>();
  state->flags.add_to(*command);
  state->which.add_to(*command, "one seed; for a range --seeds");
  command->add_option("--seeds", state->seeds, "a range of seeds, A..B (default 1..100)");
  const std::vector<CLI::Option*> choose_the_run = command->get_options();
  command->add_option(
      "--like", state->like,
      "one run with the seed, options and decisions of this trace, whatever this build makes of them");
  command->add_option("--worlds", state->worlds,
                      "with --like: if it no longer fails, try it with up to so many other timings and "
                      "draws; the first that fails is the run");
  command->add_option("--minutes", state->minutes, "stop starting seeds after this long");
  command->add_option("--jobs", state->jobs, "processes (default: one per core)");
  command->add_option("--shard", state->shard, "of the seeds, share I of N, as I/N")->capture_default_str();
  command
      ->add_option("--failures", state->failures, "stop starting seeds after so many failing ones; 0: never")
      ->capture_default_str();
  command->add_option("--cpu-seconds", state->cpu_seconds, "a run that takes longer counts as dead")
      ->capture_default_str();
  command->add_option("--file", state->file, "keep what is found in this new file, to go on or to merge");
  command->add_option("--resume", state->resume,
                      "go on with the campaign of this file; options, seeds and strategy are the file's");
  command->add_option("--junit", state->junit, "write a report of JUnit's XML into this file");
  command->add_option("--trace", state->trace, "with --seed or --like: record the run into this file");
  command->add_option("--mark", state->marks,
                      "with --trace: a coverage mark that the run, and every replay, must reach");
  command->add_option("--last", state->last_events,
                      "with --trace: keep only the last so many events (the hash covers all)");
  command->add_option("--traces", state->traces, "record failing runs into this directory");
  command->add_flag("--json", state->json, "end with one JSON object");
  command->add_flag("--matrix", state->matrix,
                    "also print which fault struck in which phase and role of a replica");
  CLI::App* merge = command->add_subcommand("merge", "Several campaign files as one report");
  merge->footer(
      "Example: reel sim merge one.campaign two.campaign three.campaign --json\n\n"
      "Exit status: as of `reel sim`; 1 also if shards or seeds are missing, or if the files are\nfrom "
      "different sources of Reel.");
  auto merging = std::make_shared<MergeCommand>();
  merge->add_option("FILE", merging->files, "campaign files, of the same options")->required();
  merge->add_flag("--json", merging->json, "end with one JSON object");
  merge->add_flag("--matrix", merging->matrix,
                  "also print which fault struck in which phase and role of a replica");
  merge->add_option("--junit", merging->junit, "write a report of JUnit's XML into this file");
  merge->add_flag("--partial", merging->partial,
                  "shards or seeds that are missing, or from other sources, are no failure");
  command->require_subcommand(0, 1);
  command->callback([state, merging, command, merge, choose_the_run, &run] {
    state->of_the_run = given_among(choose_the_run);
    for (const char* flag : {"--minutes", "--shard", "--cpu-seconds", "--file", "--resume", "--traces"}) {
      if (command->count(flag) > 0) state->of_campaigns = flag;
    }
    const bool misplaced = !command->parse_order().empty();
    run = [state, merging, misplaced, is_merge = merge->parsed()] {
      if (is_merge && misplaced) misuse("the options of `reel sim merge` stand behind `merge`");
      return is_merge ? merging->run() : state->run();
    };
  });
}

}  // namespace reel::harness
