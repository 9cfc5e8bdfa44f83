#include "harness/campaign/workers.h"

#include <fmt/core.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <sstream>

#include "harness/campaign/determinism.h"
#include "harness/process/child_process.h"
#include "harness/process/last_words.h"
#include "harness/process/progress.h"
#include "harness/process/streams.h"
#include "harness/replay/recording.h"
#include "io/ports/assert.h"

namespace reel::harness {
namespace {

constexpr int kTickMs = 200;
// Of a failing run its last events are kept: a run that is stuck may have very many.
constexpr std::size_t kFailureRecordsMax = 2'000'000;

// ---- the worker's side

void limit_cpu(std::uint32_t seconds) {
  rusage used{};
  (void)getrusage(RUSAGE_SELF, &used);
  rlimit limit{};
  (void)getrlimit(RLIMIT_CPU, &limit);
  limit.rlim_cur = static_cast<rlim_t>(used.ru_utime.tv_sec + used.ru_stime.tv_sec) + seconds + 1;
  if (limit.rlim_max != RLIM_INFINITY && limit.rlim_cur > limit.rlim_max) limit.rlim_cur = limit.rlim_max;
  (void)setrlimit(RLIMIT_CPU, &limit);
}

// An order is "SEED RESPIN TWICE PATH", the path may be empty.
std::string order_of(const Job& job) {
  return std::to_string(job.seed) + " " + std::to_string(job.respin) + (job.twice ? " 1 " : " 0 ") +
         job.record_as + "\n";
}
Job job_of(const std::string& order) {
  Job job;
  std::istringstream in(order);
  in >> job.seed >> job.respin >> job.twice;
  REEL_CHECK(in.good() && in.get() == ' ');
  std::getline(in, job.record_as);
  return job;
}

[[noreturn]] void serve(const SimulationOptions& options, const Play& play, const WorkerLimits& limits,
                        int orders, int reports) {
  (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
  // A terminal's Ctrl-C reaches all, and so does what ends a service; whoever gives the orders decides.
  std::signal(SIGINT, SIG_IGN);
  std::signal(SIGTERM, SIG_IGN);
  const rlimit core{0, 0};
  (void)setrlimit(RLIMIT_CORE, &core);
  tell_last_words_to(reports);
  std::uint32_t plays = 0;  // of this order
  const Play limited = [&](const SimulationOptions& run) {
    constexpr std::uint32_t kRunsThatExplain = 7;  // may follow the second one, if that was another
    limit_cpu(limits.cpu_seconds_max * (++plays == 2 ? 1 + kRunsThatExplain : 1));
    return play(run);
  };
  RunLineWriter writer;
  std::string bytes;
  char buffer[4096];
  while (true) {
    const std::size_t got = read_some(orders, buffer).value_or(0);
    if (got == 0) _exit(0);
    bytes.append(buffer, got);
    for (std::size_t end = bytes.find('\n'); end != std::string::npos; end = bytes.find('\n')) {
      limit_cpu(limits.cpu_seconds_max);  // of a recording
      plays = 0;
      write_or_end(reports, writer.line(do_job(options, limited, job_of(bytes.substr(0, end)))) + "\n");
      bytes.erase(0, end + 1);
    }
  }
}

}  // namespace

RunReport simulate(const SimulationOptions& options) { return Simulation(options).run(); }

RunRecord do_job(const SimulationOptions& options, const Play& play, const Job& job) {
  SimulationOptions one = options;
  one.seed = job.seed;
  if (job.respin != 0) one.cuts.respin = job.respin;
  if (!job.record_as.empty()) {
    auto run = record_run(one, job.record_as, {{}, kFailureRecordsMax});
    RunRecord record = run ? record_of(*run) : RunRecord{};
    record.seed = job.seed;
    record.respin = job.respin;
    if (record.failure) record.failure->trace = job.record_as;
    return record;
  }
  RunRecord record = record_of(play(one));
  record.respin = job.respin;
  if (!job.twice) return record;
  const RunReport again = play(one);
  record.repeated = again.chain == record.chain;
  if (!record.repeated) record.failure = explain_difference(one, record.chain, again.chain);
  if (!record.failure) record.failure = record_of(again).failure;  // at its end, which no chain covers
  return record;
}

// ---- the other side

Workers::~Workers() {
  for (Worker& worker : workers_) {
    kill(worker.process, SIGKILL);
    dismiss(worker);
  }
}

Workers::Worker Workers::start() {
  const auto orders = make_pipe();
  const auto reports = make_pipe();
  const pid_t process = fork_child();
  if (process == 0) {
    close(orders[1]);
    close(reports[0]);
    for (const Worker& other : workers_) {
      close(other.orders);
      close(other.reports);
    }
    serve(options_, play_, limits_, orders[0], reports[1]);
  }
  close(orders[0]);
  close(reports[1]);
  return {process, orders[1], reports[0]};
}

bool Workers::hand_out(Worker& worker, const Next& next) {
  worker.was_killed_before = !killed_.empty();
  worker.job = worker.was_killed_before ? killed_.front() : next();
  if (worker.was_killed_before) killed_.pop_front();
  if (!worker.job) return false;
  const std::string order = order_of(*worker.job);
  // If it has died meanwhile, its reports end.
  (void)!write(worker.orders, order.data(), order.size());
  return true;
}

bool Workers::hear(Worker& worker, const Done& done) {
  char buffer[65536];
  const ssize_t got = read(worker.reports, buffer, sizeof buffer);
  if (got < 0 && (errno == EINTR || errno == EAGAIN)) return true;
  if (got <= 0) {
    bury(worker, done);
    return false;
  }
  worker.bytes.append(buffer, static_cast<std::size_t>(got));
  const std::size_t end = worker.bytes.find('\n');
  if (end == std::string::npos || worker.bytes.starts_with(kLastWords)) return true;
  auto record = worker.reader.read(std::string_view(worker.bytes).substr(0, end));
  REEL_CHECK(record.has_value() && worker.job.has_value());
  worker.bytes.erase(0, end + 1);
  const Job job = *std::exchange(worker.job, std::nullopt);
  done(job, *std::move(record));
  return true;
}

// What its death says of the run that it was at.
void Workers::bury(Worker& worker, const Done& done) {
  const int status = dismiss(worker);
  if (!worker.job) return;
  if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL && !worker.was_killed_before) {
    say(fmt::format("the process of seed {} was killed from outside: it runs once more", worker.job->seed));
    return killed_.push_back(*worker.job);
  }
  RunRecord record;
  record.seed = worker.job->seed;
  record.respin = worker.job->respin;
  std::string words = worker.bytes.substr(0, worker.bytes.find('\n'));
  std::string how = WIFSIGNALED(status) ? std::string("died: ") + strsignal(WTERMSIG(status))
                                        : "ended with status " + std::to_string(WEXITSTATUS(status));
  const bool endless = WIFSIGNALED(status) && WTERMSIG(status) == SIGXCPU;
  if (endless) how = "did not end within " + std::to_string(limits_.cpu_seconds_max) + " s of processor time";
  const std::string where = place_of_death(words);
  const std::string stack = where.empty() ? "" : ", at " + stack_of_death(words);
  std::string site = endless ? "endless" : "dead";
  record.failure = {FailureClass::crash,
                    "process",
                    site,
                    "process | " + how + (where.empty() ? "" : " | " + where),
                    "the process " + how + stack,
                    {}};
  done(*worker.job, std::move(record));
}

int Workers::dismiss(Worker& worker) {
  close(worker.orders);
  close(worker.reports);
  return wait_for_end(worker.process);
}

void Workers::run(const Next& next, const Done& done, const std::function<bool()>& tick) {
  const auto ignore_pipes = std::signal(SIGPIPE, SIG_IGN);
  bool exhausted = false;
  while (true) {
    for (Worker& worker : workers_) {
      if (!worker.job && !exhausted) exhausted = !hand_out(worker, next);
    }
    while (!exhausted && workers_.size() < std::max(1u, limits_.jobs)) {
      workers_.push_back(start());
      exhausted = !hand_out(workers_.back(), next);
    }
    // The last ones may have given work to those that had none (a recording of what they found).
    if (exhausted) {
      bool busy = false;
      for (const Worker& worker : workers_) busy = busy || worker.job.has_value();
      if (!busy) break;
    }
    std::vector<pollfd> waiting;
    waiting.reserve(workers_.size());
    for (const Worker& worker : workers_) waiting.push_back({worker.reports, POLLIN, 0});
    const int ready = poll(waiting.data(), waiting.size(), kTickMs);
    if (!tick()) break;
    if (ready <= 0) continue;
    for (std::size_t i = workers_.size(); i-- > 0;) {
      if (waiting[i].revents == 0) continue;
      if (!hear(workers_[i], done)) workers_.erase(workers_.begin() + static_cast<std::ptrdiff_t>(i));
      exhausted = false;  // what was done may be followed by more
    }
  }
  for (Worker& worker : workers_) {
    if (worker.job) kill(worker.process, SIGKILL);
    dismiss(worker);
  }
  workers_.clear();
  std::signal(SIGPIPE, ignore_pipes);
}

}  // namespace reel::harness
