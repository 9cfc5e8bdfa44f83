#include "harness/replay/trial.h"

#include <poll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <type_traits>
#include <unordered_set>

#include "harness/process/child_process.h"
#include "harness/process/last_words.h"
#include "harness/simulation/libraries.h"
#include "io/ports/assert.h"
#include "sim/leak_guard.h"

namespace reel::harness {
namespace {

// ---- signatures ---------------------------------------------------------------------------------------------------

// Numbers become '#', and several of them in a row one.
std::string without_numbers(std::string_view text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (std::isdigit(static_cast<unsigned char>(text[i])) == 0) {
      out += text[i];
      continue;
    }
    if (out.ends_with('#')) continue;
    if (out.ends_with("#, ") || out.ends_with("#,") || out.ends_with("# ")) {
      out.resize(out.rfind('#') + 1);
    } else {
      out += '#';
    }
  }
  return out;
}

// Checkers of histories name the anomaly first and then tell an example of it.
bool tells_examples(std::string_view oracle) {
  return oracle == "linearizability" || oracle == "strict-serializability";
}

// ---- what a child tells its parent --------------------------------------------------------------------------------

// Memory that both see: what is left of a child that dies. Written after each event, and at each draw.
struct Shared {
  static constexpr std::size_t kDrawsMax = 1u << 21;

  std::int64_t time_ns;
  std::uint64_t events;
  std::uint64_t chain;
  std::uint64_t entries;
  std::uint64_t draws;
  sim::Override drawn[kDrawsMax];  // only what is written takes memory
};
static_assert(std::is_trivially_copyable_v<sim::Override>);

// Says how a child ended that was in the middle of a step for too long, and ends it.
constexpr std::string_view kStuck = "stuck in a step\n";
#if defined(__SANITIZE_ADDRESS__)
constexpr int kStuckMs = 10'000;  // of processor time; everything is slower
#else
constexpr int kStuckMs = 500;
#endif
// A step is some microseconds of work. Judging at the end may take long, and is no step.
class StepWatch {
 public:
  StepWatch(int told, const Shared& shared) {
    listener_ = told;
    shared_ = &shared;
    std::signal(SIGPROF, look);
    constexpr long kTickUs = kStuckMs * 1000L / kTicks;
    constexpr timeval kTick{kTickUs / 1'000'000,
                            kTickUs % 1'000'000};  // a whole second in tv_usec is refused
    const itimerval ticks{kTick, kTick};
    REEL_CHECK(setitimer(ITIMER_PROF, &ticks, nullptr) == 0);
  }

 private:
  static constexpr int kTicks = 5;
  static void look(int) {
    if (!sim::LeakGuard::armed() || shared_->events != seen_) {
      seen_ = shared_->events;
      ticks_ = 0;
    } else if (++ticks_ >= kTicks) {
      (void)!write(listener_, kStuck.data(), kStuck.size());
      _exit(1);
    }
  }
  // Of a process of its own: for its signal handler.
  static int listener_;
  static const Shared* shared_;
  static std::uint64_t seen_;
  static int ticks_;
};
int StepWatch::listener_ = -1;
const Shared* StepWatch::shared_ = nullptr;
std::uint64_t StepWatch::seen_ = 0;
int StepWatch::ticks_ = 0;

class Writer {
 public:
  void number(std::uint64_t value) {
    bytes_.append(reinterpret_cast<const char*>(&value), sizeof value);  // the same process image reads it
  }
  void text(const std::string& value) {
    number(value.size());
    bytes_ += value;
  }
  const std::string& bytes() const { return bytes_; }

 private:
  std::string bytes_;
};

class Reader {
 public:
  explicit Reader(std::string_view bytes) : rest_(bytes) {}
  std::uint64_t number() {
    std::uint64_t value = 0;
    if (rest_.size() < sizeof value) {
      whole_ = false;
      return 0;
    }
    std::memcpy(&value, rest_.data(), sizeof value);
    rest_.remove_prefix(sizeof value);
    return value;
  }
  std::string text() {
    const std::uint64_t size = number();
    if (size > rest_.size()) {
      whole_ = false;
      return {};
    }
    const std::string value(rest_.substr(0, size));
    rest_.remove_prefix(size);
    return value;
  }
  bool whole() const { return whole_ && rest_.empty(); }

 private:
  std::string_view rest_;
  bool whole_ = true;
};

std::string encode(const TrialOutcome& outcome) {
  Writer out;
  out.number(static_cast<std::uint64_t>(outcome.end));
  out.text(outcome.failure.oracle);
  out.text(outcome.failure.signature);
  out.text(outcome.failure.text);
  out.number(static_cast<std::uint64_t>(outcome.time_ns));
  out.number(outcome.events);
  out.number(outcome.commits);
  return out.bytes();
}

std::optional<TrialOutcome> decode(std::string_view bytes) {
  Reader in(bytes);
  TrialOutcome outcome;
  outcome.end = static_cast<TrialEnd>(in.number());
  outcome.failure.oracle = in.text();
  outcome.failure.signature = in.text();
  outcome.failure.text = in.text();
  outcome.time_ns = static_cast<std::int64_t>(in.number());
  outcome.events = in.number();
  outcome.commits = in.number();
  if (!in.whole()) return std::nullopt;
  return outcome;
}

// ---- the child ----------------------------------------------------------------------------------------------------

class Chosen final : public sim::DecisionListener {
 public:
  explicit Chosen(Shared& shared) : shared_(shared) {}
  void on_draw(const sim::ChoiceKey& key, std::uint64_t value) override {
    if (shared_.draws == Shared::kDrawsMax || !known_.insert(key).second) return;  // some ask the same again
    shared_.drawn[shared_.draws++] = {key, value};
  }
  void on_default(const sim::ChoiceKey&, std::uint64_t) override {}
  void on_identity(const sim::ChoiceKey&, std::uint64_t) override {}

 private:
  Shared& shared_;
  std::unordered_set<sim::ChoiceKey, sim::ChoiceKeyHash> known_;  // looked up, never iterated
};

TrialOutcome play(const Trial& trial, const TrialLimits& limits, bool wants_draws, Shared& shared) {
  Chosen chosen(shared);
  Simulation simulation(trial.options, trial.overrides, trial.between, wants_draws ? &chosen : nullptr);
  if (limits.time_max != io::kNever) simulation.stop_at(limits.time_max);
  if (limits.patience) simulation.lose_patience_after(*limits.patience);
  if (wants_draws) {
    simulation.between_events([&shared] {
      ++shared.entries;
      return true;
    });
  }
  bool unending = false;
  class Bound final : public sim::Observer {
   public:
    Bound(sim::World& world, std::uint64_t events_max, bool& exceeded, Shared& state)
        : world_(world), events_max_(events_max), exceeded_(exceeded), state_(state) {}
    void on_event(const sim::EventRecord&) override {
      state_.time_ns = world_.time().ns;
      state_.events = world_.events();
      state_.chain = world_.chain();
      if (world_.events() <= events_max_ || world_.failed()) return;
      exceeded_ = true;
      world_.fail("bound", "bound", "more events than a trial may have");
    }

   private:
    sim::World& world_;
    std::uint64_t events_max_;
    bool& exceeded_;
    Shared& state_;
  };
  Bound bound(simulation.world(), limits.events_max, unending, shared);
  simulation.world().add_observer(&bound);
  const RunReport report = simulation.run();
  simulation.world().remove_observer(&bound);
  TrialOutcome outcome;
  outcome.end = unending ? TrialEnd::unending : report.failure ? TrialEnd::failed : TrialEnd::passed;
  if (report.failure)
    outcome.failure = {report.failure->oracle, report.failure->signature, report.failure->text};
  if (unending) outcome.failure = {kProcess, "endless", "events go on for ever"};
  outcome.time_ns = report.simulated_ns;
  outcome.events = report.events;
  outcome.commits = report.commits;
  return outcome;
}

struct Child {
  pid_t process = 0;
  int pipe = -1;
  Shared* shared = nullptr;
  std::size_t index = 0;
  std::string bytes;
};

Child start(const Trial& trial, const TrialLimits& limits, bool wants_draws) {
  const auto ends = make_pipe();
  Child child;
  void* const memory = mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE,
                            MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  REEL_CHECK(memory != MAP_FAILED);
  child.shared = static_cast<Shared*>(memory);  // zeros
  child.process = fork_child();
  if (child.process > 0) {
    close(ends[1]);
    child.pipe = ends[0];
    return child;
  }
  close(ends[0]);
  const rlimit cpu{limits.cpu_seconds_max, limits.cpu_seconds_max + 1};
  const rlimit core{0, 0};
  (void)setrlimit(RLIMIT_CPU, &cpu);
  (void)setrlimit(RLIMIT_CORE, &core);
  tell_last_words_to(ends[1]);
  const StepWatch watch(ends[1], *child.shared);
  const std::string bytes = encode(play(trial, limits, wants_draws, *child.shared));
  write_or_end(ends[1], bytes);
  _exit(0);
}

// Waits until one of them has more to say; true if it has said everything.
bool read_more(Child& child) {
  char buffer[65536];
  const ssize_t got = read(child.pipe, buffer, sizeof buffer);
  if (got > 0) child.bytes.append(buffer, static_cast<std::size_t>(got));
  return got == 0 || (got < 0 && errno != EINTR && errno != EAGAIN);
}

// Of a child that did not come to its end: what was seen of it, and what it said.
TrialOutcome outcome_of_end(const Child& child, int status) {
  TrialOutcome outcome;
  outcome.time_ns = child.shared->time_ns;
  outcome.events = child.shared->events;
  outcome.chain = child.shared->chain;
  outcome.signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
  if (child.bytes.ends_with(kStuck)) {
    outcome.end = TrialEnd::unending;
    outcome.failure = {kProcess, "endless", "a step does not end"};
  } else if (outcome.signal == SIGXCPU || outcome.signal == SIGKILL) {
    outcome.end = TrialEnd::unending;
    outcome.failure = {kProcess, "endless", "events go on for ever"};
  } else {
    outcome.end = TrialEnd::crashed;
    const std::size_t words = child.bytes.rfind(kLastWords);
    const std::string where =
        words == std::string::npos ? "" : place_of_death(std::string_view(child.bytes).substr(words));
    outcome.failure = death_of(status);
    if (!where.empty()) outcome.failure.text += kDiedAt + where;
  }
  return outcome;
}

TrialOutcome finish(Child& child) {
  close(child.pipe);
  const int status = wait_for_end(child.process);
  std::optional<TrialOutcome> outcome;
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) outcome = decode(child.bytes);
  if (!outcome) outcome = outcome_of_end(child, status);
  outcome->entries = child.shared->entries;
  outcome->draws.assign(child.shared->drawn, child.shared->drawn + child.shared->draws);
  munmap(child.shared, sizeof(Shared));
  return *std::move(outcome);
}

void stop(Child& child) {
  kill(child.process, SIGKILL);
  (void)finish(child);
}

}  // namespace

sim::TraceFailure death_of(int status) {
  const std::string how = WIFSIGNALED(status) ? strsignal(WTERMSIG(status))
                                              : "exit status " + std::to_string(WEXITSTATUS(status));
  return {kProcess, "dead", "the process died: " + how};
}

std::string signature_of(const sim::TraceFailure& failure) {
  if (failure.oracle == kProcess) return failure.oracle + " | " + failure.signature + " | " + failure.text;
  std::string_view text = failure.text;
  if (failure.oracle == "assertion") text = text.substr(0, text.rfind(" ("));  // the place in a file moves
  text = text.substr(0, text.find("; "));
  if (tells_examples(failure.oracle)) text = text.substr(0, text.find(':'));
  std::string signature = failure.oracle + " | ";
  // Oracles that have more than one place name it in their own signature; an assertion's is its text and a path.
  if (failure.oracle != "assertion") signature += failure.signature + " | ";
  return signature + without_numbers(text);
}

TrialOutcome run_trial(const Trial& trial, const TrialLimits& limits, bool wants_draws) {
  Child child = start(trial, limits, wants_draws);
  while (!read_more(child)) {
  }
  return finish(child);
}

sim::Trace trace_of_end(const Trial& trial, const TrialOutcome& outcome) {
  REEL_CHECK(outcome.failure.oracle == kProcess);
  sim::Trace trace;
  trace.seed = trial.options.seed;
  trace.build = this_build();
  trace.options = trial.options.to_map();
  trace.overrides = trial.overrides;
  trace.skipped = outcome.events;
  trace.events = outcome.events;
  trace.chain = outcome.chain;
  trace.end = io::Instant{outcome.time_ns};
  trace.failure = outcome.failure;
  return trace;
}

bool ends_its_process(const sim::Trace& trace) { return trace.failure && trace.failure->oracle == kProcess; }

ReplayedEnd replay_end(const sim::Trace& trace, const SimulationOptions& options) {
  TrialLimits limits;
  // Events that go on for ever were cut off where the recording was.
  const bool by_events = trace.failure->text == "events go on for ever";
  if (by_events) limits.events_max = trace.events - 1;
  const TrialOutcome outcome = run_trial({options, trace.overrides, {}}, limits, true);
  const std::string hint = other_libraries(trace.build);
  if (outcome.end == TrialEnd::passed) return {"the run comes to its end" + hint};
  // Another build has its frames elsewhere.
  if (outcome.failure.oracle != kProcess || outcome.failure.signature != trace.failure->signature) {
    return {"the run ends in another way: " + outcome.failure.text + hint};
  }
  if (!by_events && (outcome.events != trace.events || outcome.chain != trace.chain)) {
    return {"the run ends so after " + std::to_string(outcome.events) + " events, chain " +
            std::to_string(outcome.chain) + ", and not after " + std::to_string(trace.events) + ", chain " +
            std::to_string(trace.chain) + hint};
  }
  return {"", outcome.entries};
}

std::optional<Found> first_with(const std::string& signature, std::span<const Trial> trials,
                                const TrialLimits& limits) {
  std::vector<Child> running;
  std::size_t next = 0;
  Found best{trials.size(), {}};
  while (true) {
    while (next < best.index && running.size() < std::max(1u, limits.jobs)) {
      running.push_back(start(trials[next], limits, false));
      running.back().index = next++;
    }
    if (running.empty()) break;
    std::vector<pollfd> waiting;
    waiting.reserve(running.size());
    for (const Child& child : running) waiting.push_back({child.pipe, POLLIN, 0});
    if (poll(waiting.data(), waiting.size(), -1) < 0) continue;
    for (std::size_t i = running.size(); i-- > 0;) {
      if (waiting[i].revents == 0 || !read_more(running[i])) continue;
      const std::size_t index = running[i].index;
      TrialOutcome outcome = finish(running[i]);
      if (index < best.index && outcome.has(signature)) best = {index, std::move(outcome)};
      running.erase(running.begin() + static_cast<std::ptrdiff_t>(i));
    }
    for (std::size_t i = running.size(); i-- > 0;) {
      if (running[i].index < best.index) continue;
      stop(running[i]);
      running.erase(running.begin() + static_cast<std::ptrdiff_t>(i));
    }
  }
  if (best.index == trials.size()) return std::nullopt;
  return best;
}

}  // namespace reel::harness
