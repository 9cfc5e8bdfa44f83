// Workers: processes that run what they are told, one run after the other, and tell what came of it. A run that dies or never
// ends takes its worker with it and nothing else; the next run gets a new one. SIGKILL comes from outside, from an operator
// or a kernel short of memory: it is held against a run only when it meets that one twice.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "harness/campaign/run_record.h"
#include "harness/replay/trial.h"

namespace reel::harness {

struct Job {
  std::uint64_t seed = 0;
  std::uint64_t respin = 0;    // Cuts::respin
  bool twice = false;          // run it again, and hold the runs against each other
  std::string record_as = {};  // not empty: record the failing run into this file, instead of judging it
  bool operator==(const Job&) const = default;
};

struct WorkerLimits {
  std::uint32_t jobs = 1;
  std::uint32_t cpu_seconds_max = kRunCpuSecondsMax;
};

// How a seed is run; tests that need runs that fail, die or hang have their own.
using Play = std::function<RunReport(const SimulationOptions&)>;
[[nodiscard]] RunReport simulate(const SimulationOptions& options);

// Does what a job asks, here.
[[nodiscard]] RunRecord do_job(const SimulationOptions& options, const Play& play, const Job& job);

class Workers {
 public:
  // nullopt: there is nothing to do, now or ever.
  using Next = std::function<std::optional<Job>()>;
  using Done = std::function<void(const Job&, RunRecord)>;
  Workers(const SimulationOptions& options, Play play, const WorkerLimits& limits)
      : options_(options), play_(std::move(play)), limits_(limits) {}
  ~Workers();
  Workers(const Workers&) = delete;
  Workers& operator=(const Workers&) = delete;

  // Until next() has nothing and all are done. tick() is called several times a second; false kills what runs.
  void run(const Next& next, const Done& done, const std::function<bool()>& tick);

 private:
  struct Worker {
    pid_t process = 0;
    int orders = -1;   // written to
    int reports = -1;  // read from
    RunLineReader reader = {};
    std::string bytes = {};
    std::optional<Job> job = {};
    bool was_killed_before = false;  // at this job, another worker
  };
  Worker start();
  bool hand_out(Worker& worker, const Next& next);
  // False: it is gone.
  bool hear(Worker& worker, const Done& done);
  void bury(Worker& worker, const Done& done);
  // Gives its status, as waitpid does.
  static int dismiss(Worker& worker);

  SimulationOptions options_;
  Play play_;
  WorkerLimits limits_;
  std::vector<Worker> workers_;
  std::deque<Job> killed_;  // to be handed out again
};

}  // namespace reel::harness
