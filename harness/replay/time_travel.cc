#include "harness/replay/time_travel.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <memory>

#include "harness/process/child_process.h"
#include "harness/replay/recording.h"
#include "harness/replay/step_command.h"
#include "harness/simulation/libraries.h"

namespace reel::harness {
namespace {

// Processes that wait behind a run that is stepped through.
constexpr std::uint64_t kCheckpoints = 48;
constexpr std::uint64_t kCheckpointEventsMin = 500;
// A future that goes on for so long is given up.
constexpr std::uint32_t kFutureCpuSeconds = 20;
// Keys the seeds of futures.
constexpr std::uint64_t kFuture = 0x6675'7475'7265;

std::expected<Trial, std::string> trial_of(const sim::Trace& trace) {
  const auto options = options_of(trace);
  if (!options) return std::unexpected(options.error());
  return Trial{*options, trace.overrides, {}};
}

}  // namespace

std::expected<void, std::string> play_until(const sim::Trace& trace, const Moment& moment,
                                            const std::function<void(Simulation&)>& look,
                                            std::uint64_t entries_max) {
  const auto trial = trial_of(trace);
  if (!trial) return std::unexpected(trial.error());
  Simulation simulation(trial->options, trial->overrides);
  sim::World& world = simulation.world();
  std::optional<sim::Replayer> replayer;
  if (!ends_its_process(trace)) replayer.emplace(world, trace);
  std::uint64_t entries = 0;
  std::optional<std::uint64_t> looked_at;
  const auto goes_on = [&] {
    if (!looked_at && (is_reached(moment, simulation) || entries >= entries_max)) {
      looked_at = world.events();
      look(simulation);
    }
    return !looked_at || (replayer && replayer->confirmed_events() < *looked_at);
  };
  if (goes_on()) {
    simulation.between_events([&] {
      ++entries;
      return goes_on();
    });
    (void)simulation.run();
  }
  const bool is_over = goes_on();  // and nobody has stopped it
  if (replayer && is_over) (void)replayer->finish();
  if (replayer && replayer->divergence())
    return std::unexpected(replayer->divergence()->text + other_libraries(trace.build));
  if (!looked_at) look(simulation);
  return {};
}

// ---- stepping -----------------------------------------------------------------------------------------------------

namespace {

class Stepper {
 public:
  Stepper(const sim::Trace& trace, Trial trial, int in)
      : trial_(std::move(trial)),
        in_(in),
        every_(std::max(kCheckpointEventsMin, trace.events / kCheckpoints)) {}

  std::expected<void, std::string> run() {
    void* const page =
        mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (page == MAP_FAILED) return std::unexpected("no memory to share with the run's processes");
    shared_ = new (page) Shared();
    shared_->target = 0;
    const bool child = leave_checkpoint(0);
    if (child) play();  // does not return
    const bool died = shared_->died;
    munmap(page, sizeof(Shared));
    if (died) return std::unexpected("the process that played the run died");
    return {};
  }

 private:
  // What the processes of one run tell each other; only one of them runs at a time.
  struct Shared {
    std::uint64_t target = 0;  // events after which the next command is read
    bool quit = false;
    bool died = false;
    bool seen_end = false;
    std::uint64_t end = 0;  // events of the whole run, once it was seen
  };

  // True in the process that goes on. The one that stays behind returns, with false, when all is over (only the first), or
  // ends when somebody wants to go back beyond it.
  bool leave_checkpoint(std::uint64_t here) {
    while (true) {
      std::fflush(nullptr);
      const pid_t child = fork();
      if (child == 0) return true;
      if (child < 0) {
        shared_->died = shared_->quit = true;
      } else {
        int status = 0;
        status = wait_for_end(child);
        if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) shared_->died = shared_->quit = true;
      }
      if (shared_->quit || shared_->target < here) {
        if (here == 0) return false;
        _exit(0);
      }
    }
  }

  [[noreturn]] void play() {
    Simulation simulation(trial_.options, trial_.overrides, trial_.between);
    const Narrator narrator(simulation);
    simulation_ = &simulation;
    narrator_ = &narrator;
    serve();
    simulation.between_events([this] {
      const std::uint64_t events = simulation_->world().events();
      if (events == stepped_) return true;  // a function of the harness, or something void
      before_ = std::exchange(stepped_, events);
      if (events >= checkpoint_ + every_ && events < shared_->target) {
        checkpoint_ = events;
        (void)leave_checkpoint(events);
      }
      serve();
      return true;
    });
    (void)simulation.run();
    shared_->seen_end = true;
    shared_->end = simulation.world().events();
    shared_->target = shared_->end;
    ended_ = true;
    if (shared_->end != stepped_) before_ = stepped_;
    while (true) serve();
  }

  // Reads commands as long as they are about this moment.
  void serve() {
    while (simulation_->world().events() >= shared_->target) {
      show();
      const StepCommand command = read_step_command(in_, simulation_->world().events());
      switch (command.verb) {
        case StepCommand::Verb::go: go(command.moment); break;
        case StepCommand::Verb::inspect: look(command.machine); break;
        case StepCommand::Verb::quit: finish();
      }
    }
  }

  void show() {
    const std::uint64_t events = simulation_->world().events();
    if (shown_ && shown_at_ == events) return;
    shown_ = true;
    shown_at_ = events;
    if (events == 0) {
      std::printf("event 0: nothing has happened\n");
    } else {
      std::printf("%s\n", narrator_->last().c_str());
    }
    const auto& failure = simulation_->world().failure();
    if (ended_ || failure)
      std::printf("%s\n", failure ? ("the run fails: " + failure->text).c_str() : "the run is over");
    std::fflush(stdout);
  }

  [[noreturn]] void finish() {
    shared_->quit = true;
    std::fflush(nullptr);
    _exit(0);
  }

  void go(const Moment& moment) {
    if (moment.events) return jump(*moment.events);
    // How many events there are until then, another process has to find out.
    std::uint64_t* const found = static_cast<std::uint64_t*>(
        mmap(nullptr, sizeof(std::uint64_t), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0));
    if (found == MAP_FAILED) return;
    const pid_t child = fork();
    if (child == 0) {
      Simulation simulation(trial_.options, trial_.overrides, trial_.between);
      simulation.stop_at(moment.time);
      simulation.between_events([&] { return !is_reached(moment, simulation); });
      (void)simulation.run();
      *found = simulation.world().events();
      _exit(0);
    }
    if (child > 0) (void)wait_for_end(child);
    const std::uint64_t events = *found;
    munmap(found, sizeof(std::uint64_t));
    jump(events);
  }

  void jump(std::uint64_t target) {
    if (shared_->seen_end) target = std::min(target, shared_->end);
    // Two events may be one step of the world: who went back between them would be here again.
    if (target > before_ && target < simulation_->world().events()) target = before_;
    shared_->target = target;
    shown_ = false;
    if (target >= simulation_->world().events()) return;
    std::fflush(nullptr);
    _exit(0);  // the checkpoint before the target goes on
  }

  void look(const std::string& name) const {
    if (!name.empty()) {
      const auto machine = machine_by_name(*simulation_, name);
      std::printf("%s", machine ? inspect(*simulation_, *machine).c_str()
                                : ("this run has no machine '" + name + "'\n").c_str());
    } else {
      for (const NodeId node : simulation_->replicas())
        std::printf("%s", inspect(*simulation_, node).c_str());
    }
    std::fflush(stdout);
  }

  Trial trial_;
  int in_;
  std::uint64_t every_;
  Shared* shared_ = nullptr;
  Simulation* simulation_ = nullptr;
  const Narrator* narrator_ = nullptr;
  std::uint64_t stepped_ = 0;
  std::uint64_t before_ = 0;  // events of the step before this one
  std::uint64_t checkpoint_ = 0;
  bool ended_ = false;
  bool shown_ = false;
  std::uint64_t shown_at_ = 0;
};

}  // namespace

std::expected<void, std::string> step_through(const sim::Trace& trace, int in) {
  auto trial = trial_of(trace);
  if (!trial) return std::unexpected(trial.error());
  return Stepper(trace, *std::move(trial), in).run();
}

// ---- other futures ------------------------------------------------------------------------------------------------

namespace {

struct Future {
  pid_t process = 0;
  int pipe = -1;
  std::uint32_t number = 0;
  std::string said;
};

// Forks futures off a run.
class Forker {
 public:
  Forker(const Past& past, std::uint32_t first, std::uint32_t count, std::uint32_t jobs)
      : trial_(past.trial),
        wanted_(past.signature),
        first_(first),
        count_(count),
        jobs_(std::max(1u, jobs)) {}

  // A future never returns from here.
  Futures at(const Moment& moment) {
    Simulation simulation(trial_.options, trial_.overrides, trial_.between);
    const Narrator narrator(simulation);
    std::optional<Futures> found;
    const auto goes_on = [&] {
      if (!tells_ && !found && is_reached(moment, simulation)) found = fork_all(simulation, narrator);
      return !found;
    };
    if (goes_on()) {
      simulation.between_events(goes_on);
      (void)simulation.run();
    }
    if (tells_) tell(simulation);
    if (found) return *std::move(found);
    // Beyond the run's end there is nothing to choose any more.
    Futures futures = past(simulation, narrator);
    if (const auto& failure = simulation.world().failure()) {
      const std::string signature = signature_of({failure->oracle, failure->signature, failure->text});
      futures.failed = count_;
      futures.alike = signature == wanted_ ? count_ : 0;
      futures.signatures.assign(count_, signature);
    }
    return futures;
  }

 private:
  Futures past(Simulation& simulation, const Narrator& narrator) const {
    Futures futures;
    futures.count = count_;
    futures.events = simulation.world().events();
    futures.time = simulation.world().time();
    futures.last = futures.events == 0 ? "event 0: nothing has happened" : narrator.last();
    return futures;
  }

  // Nothing in a future, which is to go on with its run.
  std::optional<Futures> fork_all(Simulation& simulation, const Narrator& narrator) {
    Futures futures = past(simulation, narrator);
    std::vector<std::optional<std::string>> said(count_);  // at its end; empty: it passes
    std::vector<Future> running;
    std::size_t jobs = jobs_;
    for (std::uint32_t next = 0; next < count_ || !running.empty();) {
      if (next < count_ && running.size() < jobs) {
        Future future;
        if (start(simulation, next, future)) return std::nullopt;
        if (future.process <= 0 && !running.empty()) {
          jobs = running.size();  // the system gives no more at once
          continue;
        }
        if (future.process > 0) running.push_back(future);
        ++next;
        continue;
      }
      collect(running, said);
    }
    for (const std::optional<std::string>& signature : said) {
      if (!signature) ++futures.unended;
      if (!signature || signature->empty()) continue;
      ++futures.failed;
      // Of a future that dies it is not known where.
      if (*signature == wanted_ || wanted_.starts_with(*signature + kDiedAt)) ++futures.alike;
      futures.signatures.push_back(*signature);
    }
    return futures;
  }

  // True in the future.
  bool start(Simulation& simulation, std::uint32_t number, Future& future) {
    int ends[2];
    if (pipe(ends) != 0) return false;
    std::fflush(nullptr);
    future.process = fork();
    future.number = number;
    future.pipe = ends[0];
    if (future.process != 0) {
      close(ends[1]);
      if (future.process < 0) close(ends[0]);
      return false;
    }
    close(ends[0]);
    const rlimit cpu{kFutureCpuSeconds, kFutureCpuSeconds + 1};
    const rlimit core{0, 0};
    (void)setrlimit(RLIMIT_CPU, &cpu);
    (void)setrlimit(RLIMIT_CORE, &core);
    tells_ = true;
    tells_to_ = ends[1];
    sim::World& world = simulation.world();
    world.decisions().reseed(io::keyed_hash(trial_.options.seed, {kFuture, world.events(), first_ + number}));
    return true;
  }

  [[noreturn]] void tell(Simulation& simulation) const {
    if (const auto& failure = simulation.world().failure())
      write_or_end(tells_to_, signature_of({failure->oracle, failure->signature, failure->text}));
    _exit(0);
  }

  // Waits until one of them has said something or ended.
  static void collect(std::vector<Future>& running, std::vector<std::optional<std::string>>& said) {
    if (running.empty()) return;
    std::vector<pollfd> waiting;
    waiting.reserve(running.size());
    for (const Future& future : running) waiting.push_back({future.pipe, POLLIN, 0});
    if (poll(waiting.data(), waiting.size(), -1) < 0) return;
    for (std::size_t i = running.size(); i-- > 0;) {
      if (waiting[i].revents == 0) continue;
      char buffer[4096];
      const ssize_t got = read(running[i].pipe, buffer, sizeof buffer);
      if (got > 0) {
        running[i].said.append(buffer, static_cast<std::size_t>(got));
        continue;
      }
      close(running[i].pipe);
      const int status = wait_for_end(running[i].process);
      const int signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
      std::optional<std::string>& end = said[running[i].number];
      if (status == 0) {
        end = running[i].said;
      } else if (signal != SIGXCPU && signal != SIGKILL) {
        end = signature_of(death_of(status));
      }
      running.erase(running.begin() + static_cast<std::ptrdiff_t>(i));
    }
  }

  Trial trial_;
  std::string wanted_;
  std::uint32_t first_;
  std::uint32_t count_;
  std::uint32_t jobs_;
  bool tells_ = false;  // this process is a future
  int tells_to_ = -1;
};

}  // namespace

std::expected<Past, std::string> past_of(const sim::Trace& trace) {
  auto trial = trial_of(trace);
  if (!trial) return std::unexpected(trial.error());
  return Past{*std::move(trial), trace.events, trace.failure ? signature_of(*trace.failure) : ""};
}

Futures fork_at(const Past& past, const Moment& moment, std::uint32_t count, std::uint32_t jobs,
                std::uint32_t first) {
  return Forker(past, first, count, jobs).at(moment);
}

}  // namespace reel::harness
