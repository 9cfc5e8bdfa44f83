#include "harness/replay/shrink.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <numeric>
#include <set>
#include <utility>

#include "harness/replay/other_worlds.h"
#include "harness/simulation/simulation.h"
#include "io/ports/checksum.h"

namespace reel::harness {
namespace {

using sim::Choice;
using Clock = std::chrono::steady_clock;

// How late, how fast, in which order: what every run has, and few failures need.
constexpr std::array kTiming{Choice::tie,         Choice::wake_late, Choice::boot_delay,  Choice::net_base,
                             Choice::net_latency, Choice::net_codec, Choice::disk_latency};
// What faults, cores and clients choose while they go on.
constexpr std::array kOther{
    Choice::priority,   Choice::net_reset,   Choice::core,          Choice::disk_garbage, Choice::disk_sector,
    Choice::disk_crash, Choice::crash_point, Choice::net_duplicate, Choice::net_reorder,  Choice::net_tail,
    Choice::net_drop,   Choice::workload,    Choice::fault_strike};
// Of those, what befalls a parcel; its link is the place.
constexpr std::array kOfParcels{Choice::net_duplicate, Choice::net_reorder, Choice::net_tail,
                                Choice::net_drop};
// The faults that make those choices, for a share of all parcels.
constexpr std::array kShares{sim::FaultKind::net_delay,      sim::FaultKind::net_drop,
                             sim::FaultKind::net_duplicate,  sim::FaultKind::net_reorder,
                             sim::FaultKind::net_flaky_link, sim::FaultKind::client_duplicate};
// Kinds with delays, which can be steady.
constexpr std::array kDelays{Choice::wake_late, Choice::net_latency,   Choice::disk_latency,
                             Choice::net_tail,  Choice::net_duplicate, Choice::net_reorder};
// A run that shrinks should not become longer; one that is stuck until its end may be somewhat.
constexpr std::uint64_t kEventsFactor = 3;
constexpr std::uint64_t kEventsSpare = 200'000;
constexpr std::uint64_t kEndless = 3'000'000;
// Of a run so long a few candidates use up the budget: what makes it long goes first, whatever its timing.
constexpr std::uint64_t kLongRun = 500'000;
constexpr io::Duration kStormMin = io::milliseconds(50);
// Worlds in which a candidate is tried, by round: more when little else is left to try.
constexpr std::array<std::uint64_t, 7> kWorlds{1, 3, 8, 24, 72, 216, 648};
// A run of so few decisions can be read, and is not worth the later rounds.
constexpr std::uint64_t kFewDecisions = 20;
constexpr std::uint64_t kWorldsForFew = 24;
// For each world of a round, the choices of one kind are divided into so many parts: one by one, thousands would take any budget.
constexpr std::uint64_t kPartsPerWorld = 8;
// So many are made before it is known what became of any: no number of jobs changes that.
constexpr std::uint64_t kAtOnce = 16;
// Of the budget, for the parts of a run; the rest is for its single choices.
constexpr double kShareOfParts = 0.3;
// Of what a client chooses one after the other, so many are cut out at once. A request that takes more stays.
constexpr std::uint64_t kStretchMax = 12;
constexpr std::uint32_t kNodesEnough = 3;
constexpr std::uint64_t kWorldsForTiming = 8;
constexpr std::uint64_t kWorldsForLinks = 24;
constexpr std::uint64_t kWorldsForKinds = 4;
// Other seeds, of clusters of the same workload, that are hunted for the same failure without timing noise.
constexpr std::uint64_t kSeedsHunted = 120;
constexpr std::uint64_t kHunted = 0x68'756e'7465'64;
// A candidate that has not failed by so long after its original passes.
constexpr io::Duration kTimeSpare = io::milliseconds(500);
constexpr io::Duration kHuntMin = io::seconds(5);
// For so long a candidate must be stuck at first, and whenever that has proved too short.
constexpr std::array kPatience{io::seconds(4), io::seconds(16)};

bool is_among(std::span<const Choice> kinds, Choice kind) {
  return std::ranges::find(kinds, kind) != kinds.end();
}
std::size_t index_of(Choice kind) { return static_cast<std::size_t>(kind); }

// Delays keep their mean at first: that is the nearest to the run as it was.
void make_neutral(Trial& trial, Choice kind) {
  Cuts& cuts = trial.options.cuts;
  if (cuts.neutral[index_of(kind)]) return;
  cuts.neutral.set(index_of(kind));
  cuts.steady.set(index_of(kind), is_among(kDelays, kind));
}

std::uint64_t decisions_of(const Trial& trial, const std::vector<sim::Override>& draws) {
  std::uint64_t count = trial.options.cuts.steady.count();
  for (const sim::Override& draw : draws) {
    if (is_among(kTiming, draw.key.kind) || is_among(kOther, draw.key.kind) || is_knob(draw.key)) ++count;
  }
  for (const sim::FaultProgram& program : trial.options.cuts.plan->programs) {
    if (!sim::strikes(program.kind) && program.sites == sim::Sites::none) ++count;
  }
  return count;
}

// As if its place had not been asked for so many choices from this one on: those that follow move up.
void cut_out(std::vector<sim::Override>& overrides, const sim::ChoiceKey& first, std::uint64_t count) {
  const auto follows = [&first](const sim::ChoiceKey& key) {
    return key.kind == first.kind && key.place == first.place && key.node == first.node &&
           key.counter >= first.counter;
  };
  std::erase_if(overrides, [&](const sim::Override& each) {
    return follows(each.key) && each.key.counter - first.counter < count;
  });
  for (sim::Override& each : overrides) {
    if (follows(each.key)) each.key.counter -= count;
  }
}

template <class Item>
std::vector<Item> without(std::vector<Item> items, std::size_t first, std::size_t count) {
  const auto from = items.begin() + static_cast<std::ptrdiff_t>(first);
  items.erase(from, from + static_cast<std::ptrdiff_t>(std::min(count, items.size() - first)));
  return items;
}

std::uint64_t digest_of(const Trial& trial) {
  io::Hasher hasher(trial.options.seed);
  for (const auto& [key, value] : trial.options.to_map())
    hasher.add(std::as_bytes(std::span(key))).add(std::as_bytes(std::span(value)));
  for (const sim::Override& each : trial.overrides)
    hasher.add(sim::ChoiceKeyHash()(each.key)).add(each.value);
  return hasher.value();
}

class Shrinker {
 public:
  explicit Shrinker(const ShrinkOptions& options) : options_(options) {}

  std::expected<Shrunk, std::string> run(const Trial& failing) {
    current_ = failing;
    limits_.jobs = std::max(1u, options_.jobs);
    const TrialOutcome first = run_current();
    if (first.end == TrialEnd::passed)
      return std::unexpected("the run does not fail: there is nothing to shrink");
    signature_ = signature_of(first.failure);
    events_ = first.events;
    limits_.events_max = first.events * kEventsFactor + kEventsSpare;
    // What goes on for ever does so at its first few million events as well as at its last.
    endless_ = first.end == TrialEnd::unending;
    if (endless_) limits_.events_max = std::min(limits_.events_max, kEndless);
    limits_.time_max = later_than(first.time_ns);
    learn();
    Shrunk shrunk;
    shrunk.before = size_of(current_, first);
    if (first.failure.oracle == "liveness") be_more_patient();
    do {
      run_all();
    } while (!confirm() && !spent());
    limits_.patience.reset();
    shrunk.complete = !spent();
    shrunk.trial = current_;
    limits_.time_max = io::kNever;
    const TrialOutcome last = run_current();
    if (!last.has(signature_))
      return std::unexpected("the same run ended in two ways: it reads something undrawn");
    shrunk.end = last;
    shrunk.end.draws.clear();
    shrunk.signature = signature_;
    shrunk.after = size_of(current_, last);
    shrunk.runs = runs_;
    shrunk.seconds = seconds();
    return shrunk;
  }

 private:
  // With more time than a candidate gets, or a long run that fails late counts as endless.
  TrialOutcome run_current() const {
    TrialLimits limits = limits_;
    if (!endless_) limits.cpu_seconds_max = kRunCpuSecondsMax;
    return run_trial(current_, limits, true);
  }

  double seconds() const { return std::chrono::duration<double>(Clock::now() - start_).count(); }
  std::uint64_t runs_left() const {
    if (options_.runs_max == 0) return UINT64_MAX;
    const std::uint64_t allowed =
        share_ < 1 ? static_cast<std::uint64_t>(share_ * static_cast<double>(options_.runs_max))
                   : options_.runs_max;
    return allowed - std::min(runs_, allowed);
  }
  bool spent() const {
    if (options_.interrupted && options_.interrupted()) return true;
    return runs_left() == 0 || (options_.seconds_max > 0 && seconds() > share_ * options_.seconds_max);
  }

  static io::Instant later_than(std::int64_t time_ns) {
    return io::Instant{time_ns} + io::nanoseconds(time_ns / 2) + kTimeSpare;
  }

  // What the run is made of, for passes that leave parts of it out.
  void learn() {
    const Simulation made(current_.options, current_.overrides);
    clients_ = made.clients();
    if (!current_.options.cuts.plan) current_.options.cuts.plan = made.plan();
    nodes_ = made.shape().nodes;
    storm_ = made.shape().storm;
  }

  Size size_of(const Trial& trial, const TrialOutcome& outcome) const {
    Size size;
    size.decisions = decisions_of(trial, outcome.draws);
    size.nodes = trial.options.nodes.value_or(nodes_);
    const std::vector<NodeId>& without = trial.options.cuts.without;
    size.clients =
        static_cast<std::uint32_t>(std::count_if(clients_.begin(), clients_.end(), [&](NodeId client) {
          return std::find(without.begin(), without.end(), client) == without.end();
        }));
    size.commits = outcome.commits;
    size.events = outcome.events;
    size.time_ns = outcome.time_ns;
    return size;
  }

  // The first candidate that fails in the same way becomes the run; nullopt if none does. None is run twice.
  std::optional<std::size_t> adopt_first(const std::vector<Trial>& candidates) {
    for (std::size_t next = 0; next < candidates.size() && !spent();) {
      // In small parts, so that the bound in seconds is looked at.
      const std::uint64_t most = std::min(2 * std::uint64_t{limits_.jobs}, runs_left());
      std::vector<Trial> part;
      std::vector<std::size_t> places;
      for (; next < candidates.size() && part.size() < most; ++next) {
        if (!tried_.insert(digest_of(candidates[next])).second) continue;
        part.push_back(candidates[next]);
        places.push_back(next);
      }
      const auto found = first_with(signature_, part, limits_);
      runs_ += found ? found->index + 1 : part.size();
      if (options_.progress) options_.progress({runs_, seconds(), pass_});
      if (!found) continue;
      for (std::size_t i = found->index + 1; i < part.size(); ++i) tried_.erase(digest_of(part[i]));
      if (limits_.patience) unconfirmed_.push_back(std::move(current_));
      current_ = std::move(part[found->index]);
      limits_.time_max = std::min(limits_.time_max, later_than(found->outcome.time_ns));
      events_ = found->outcome.events;
      changed_ = true;
      return places[found->index];
    }
    return std::nullopt;
  }

  // The candidates by turns, so many runs in all. Which of them became the run, if any.
  std::optional<std::size_t> adopt_elsewhere(std::span<const Trial> candidates, std::uint64_t tries) {
    for (std::uint64_t from = 0; from < tries && !spent(); from += kAtOnce) {
      const auto turn = [&](std::size_t i) { return (from + i) % candidates.size(); };
      std::vector<Trial> others;
      for (std::size_t i = 0; i < std::min(kAtOnce, tries - from); ++i)
        others.push_back(other_worlds_.next(candidates[turn(i)]));
      const auto found = adopt_first(others);
      if (!found && spent()) break;  // some were not run: nothing is known of their worlds
      for (std::size_t i = 0; i < (found ? *found + 1 : others.size()); ++i)
        other_worlds_.learn(candidates[turn(i)], others[i], found == i);
      if (found) return turn(*found);
    }
    return std::nullopt;
  }
  // The first that fails in its own world, or else in one of the round's.
  bool adopt_any(const std::vector<Trial>& candidates) {
    return adopt_first(candidates) || adopt_elsewhere(candidates, (worlds_ - 1) * candidates.size());
  }
  bool adopt(const Trial& candidate, std::uint64_t worlds) {
    return adopt_first({candidate}) || adopt_elsewhere({&candidate, 1}, worlds - 1);
  }

  // Delta debugging: as few of `items` as do, divided into no more than so many parts. make(kept) is the candidate that has only
  // those. The fewer the parts, the more worlds each of them is worth.
  template <class Item, class Make>
  void reduce(std::vector<Item> items, const Make& make, std::uint64_t parts_max = UINT64_MAX) {
    if (items.empty() || spent()) return;
    if (adopt(make(std::vector<Item>{}), worlds_)) return;
    for (std::size_t part = (items.size() + 1) / 2; part > 0 && items.size() / part <= parts_max; part /= 2) {
      for (std::size_t at = 0; at < items.size() && items.size() > part && !spent();) {
        std::vector<Trial> candidates;
        for (std::size_t from = at; from < items.size() && candidates.size() < kAtOnce; from += part)
          candidates.push_back(make(without(items, from, part)));
        auto found = adopt_first(candidates);
        if (!found)
          found = adopt_elsewhere(candidates, (worlds_ - 1) * candidates.size() * part / items.size());
        at += found.value_or(candidates.size()) * part;
        if (found) items = without(std::move(items), at, part);
      }
    }
  }

  // ---- runs that are stuck

  // With the next patience by which the run fails as it does in full; at last with all of the bound.
  void be_more_patient() {
    limits_.time_max = io::kNever;
    TrialOutcome outcome;
    do {
      const auto next = std::ranges::upper_bound(kPatience, limits_.patience.value_or(io::Duration()));
      limits_.patience = next == kPatience.end() ? std::nullopt : std::optional(*next);
      outcome = run_current();
      ++runs_;
    } while (limits_.patience && !outcome.has(signature_));
    limits_.time_max = later_than(outcome.time_ns) + limits_.patience.value_or(io::Duration());
    events_ = outcome.events;
    tried_.clear();
    drawn_ = std::move(outcome.draws);
    drawn_of_ = digest_of(current_);
  }

  bool stays_stuck(const Trial& trial) {
    ++runs_;
    return run_trial(trial, {.events_max = limits_.events_max, .cpu_seconds_max = kRunCpuSecondsMax})
        .has(signature_);
  }

  // False: the run was only slow, and is a former one again that is stuck for all of the bound.
  bool confirm() {
    std::vector<Trial> former = std::exchange(unconfirmed_, {});
    if (former.empty() || stays_stuck(current_)) return true;
    std::size_t stuck = 0;
    for (std::size_t slow = former.size(); slow - stuck > 1;) {
      const std::size_t middle = std::midpoint(stuck, slow);
      (stays_stuck(former[middle]) ? stuck : slow) = middle;
    }
    current_ = std::move(former[stuck]);
    learn();
    const bool goes_on = share_ < 1 || !spent();  // behind a share of the budget comes the rest
    if (goes_on) be_more_patient();
    changed_ = true;
    return false;
  }

  // ---- passes

  void run_all() {
    if (events_ > kLongRun) {
      cut_time();
      drop_clients();
      drop_programs();
      drop_nodes();
    }
    pass_ = "timing";
    do {
      quiet_timing();
    } while (!confirm());
    // Whatever that takes: among the single choices of a large run any budget is lost.
    worlds_ = 1;
    do {
      changed_ = false;
      drop_parts();
    } while (changed_ && !spent());
    drop_parts_in_rounds();
    drop_choices_in_rounds();
  }

  // Choices that are kept one by one are the same in every world: so they wait until far worlds have given what they have.
  void drop_parts_in_rounds() {
    share_ = kShareOfParts;
    for (std::size_t round = 0; kWorlds[round] <= kWorldsForFew && !other_worlds_.is_rare() && !spent();) {
      changed_ = false;
      worlds_ = kWorlds[round];
      neutralise(kTiming);
      drop_parts();
      fail_sooner();
      if (!changed_) ++round;
    }
    share_ = 1;
  }

  void drop_choices_in_rounds() {
    for (std::size_t round = 0; round < kWorlds.size() && !spent();) {
      const std::uint64_t before = decisions();
      worlds_ = kWorlds[round];
      if (before <= kFewDecisions) worlds_ = std::min(worlds_, kWorldsForFew);
      changed_ = false;
      neutralise(kTiming);
      harden_programs(draws_of(kOfParcels));
      drop_links();
      drop_choices(kTiming);
      drop_choices(kOfParcels);
      for (const Choice kind : kOther) drop_choices({&kind, 1});
      drop_stretches();
      drop_parts();
      if (spent() || (!changed_ && before <= kFewDecisions && worlds_ == kWorldsForFew)) return;
      // Crumbs are no reason to stay with few worlds.
      const bool crumbs = decisions() > before - before / 8 && round + 1 < kWorlds.size();
      if (!changed_ || crumbs) ++round;
    }
  }

  std::uint64_t decisions() { return decisions_of(current_, draws()); }

  void drop_parts() {
    cut_time();
    drop_clients();
    drop_programs();
    hasten_programs();
    harden_programs({});
    neutralise(kOther);
    drop_nodes();
    drop_knobs();
    drop_requests();
    drop_steady_delays();
    (void)confirm();
  }

  // The same run without timing noise; or one of another seed that fails so: what chance alone brought about in this
  // cluster, it brings about in others. Else as many kinds of it as may go.
  void quiet_timing() {
    Trial candidate = current_;
    for (const Choice kind : kTiming) make_neutral(candidate, kind);
    if (adopt(candidate, kWorldsForTiming)) return;
    // That some links are slow is a choice for each of them, and not one for each parcel.
    Trial uneven = candidate;
    uneven.options.cuts.neutral.reset(index_of(Choice::net_base));
    if (!current_.options.cuts.neutral[index_of(Choice::net_base)] && adopt(uneven, kWorldsForLinks)) return;
    pass_ = "other seeds";
    const io::Instant time_max = limits_.time_max;
    limits_.time_max = std::max(time_max, io::Instant{} + kHuntMin);
    const sim::ChoiceSet neutral = candidate.options.cuts.neutral;
    candidate.overrides.clear();
    candidate.options.cuts = {};  // of another cluster's clients and programs
    candidate.options.cuts.neutral = neutral;
    std::vector<Trial> candidates(kSeedsHunted, candidate);
    for (std::uint64_t i = 0; i < candidates.size(); ++i) {
      SimulationOptions& options = candidates[i].options;
      options.seed = io::keyed_hash(current_.options.seed, {kHunted, i});
      options.nodes = std::min(nodes_, kNodesEnough);
      if (i % 2 == 1 && options.setting == Setting::normal) options.setting = Setting::harsh;
    }
    if (adopt_first(candidates)) return learn();
    limits_.time_max = time_max;
    worlds_ = kWorldsForKinds;
    neutralise(kTiming);
  }

  // All at once first: of most kinds a run makes no choice that matters, and each would cost a whole run.
  void neutralise(std::span<const Choice> kinds) {
    pass_ = "kinds of choices";
    Trial all = current_;
    for (const Choice kind : kinds) make_neutral(all, kind);
    if ((all.options.cuts.neutral ^ current_.options.cuts.neutral).count() > 1 && adopt(all, 1)) return;
    for (const Choice kind : kinds) {
      const Trial candidate = with_only({&kind, 1}, {});
      if (digest_of(candidate) != digest_of(current_))
        (void)adopt(candidate, std::max(worlds_, kWorldsForKinds));
    }
  }

  void drop_steady_delays() {
    pass_ = "delays";
    std::vector<std::size_t> steady;
    for (const Choice kind : kDelays) {
      if (current_.options.cuts.steady[index_of(kind)]) steady.push_back(index_of(kind));
    }
    reduce(steady, [this](const std::vector<std::size_t>& kept) {
      Trial candidate = current_;
      candidate.options.cuts.steady.reset();
      for (const std::size_t kind : kept) candidate.options.cuts.steady.set(kind);
      return candidate;
    });
  }

  void cut_time() {
    pass_ = "time";
    bool shorter = true;
    while (shorter && !spent()) {
      const io::Duration now = current_.options.cuts.storm.value_or(storm_);
      if (now < kStormMin) break;
      std::vector<Trial> candidates;
      for (const std::int64_t share : {8, 4, 2}) {
        candidates.push_back(current_);
        candidates.back().options.cuts.storm = now / share;
      }
      shorter = adopt_any(candidates);
    }
  }

  // The same parts, in a world where they fail after fewer events: less is chosen until then.
  void fail_sooner() {
    pass_ = "time";
    if (endless_) return;  // the bound of events is its failure
    const Trial same = current_;
    const std::uint64_t events_max =
        std::exchange(limits_.events_max, events_ - std::min(events_, events_ / 32 + 1));
    (void)adopt_elsewhere({&same, 1}, worlds_ - 1);
    limits_.events_max = events_max;
  }

  void drop_clients() {
    pass_ = "clients";
    const std::vector<NodeId>& absent = current_.options.cuts.without;
    std::vector<NodeId> there;
    for (const NodeId client : clients_) {
      if (std::ranges::find(absent, client) == absent.end()) there.push_back(client);
    }
    reduce(there, [this](const std::vector<NodeId>& kept) {
      Trial candidate = current_;
      candidate.options.cuts.without.clear();
      for (const NodeId client : clients_) {
        if (std::find(kept.begin(), kept.end(), client) == kept.end())
          candidate.options.cuts.without.push_back(client);
      }
      return candidate;
    });
  }

  void drop_programs() {
    pass_ = "fault programs";
    std::vector<std::uint32_t> ids;
    for (const sim::FaultProgram& program : current_.options.cuts.plan->programs) ids.push_back(program.id);
    reduce(ids, [this](const std::vector<std::uint32_t>& kept) {
      Trial candidate = current_;
      std::erase_if(candidate.options.cuts.plan->programs, [&kept](const sim::FaultProgram& program) {
        return std::ranges::find(kept, program.id) == kept.end();
      });
      return candidate;
    });
  }

  // Clients choose all the time while they wait for the first fault.
  void hasten_programs() {
    pass_ = "fault programs";
    const std::vector<sim::FaultProgram>& programs = current_.options.cuts.plan->programs;
    if (programs.empty()) return;
    const io::Duration idle = std::ranges::min(programs, {}, &sim::FaultProgram::start).start -
                              io::Instant{Simulation::kQuietStart.ns};
    if (idle < kStormMin) return;
    Trial candidate = current_;
    for (sim::FaultProgram& program : candidate.options.cuts.plan->programs) {
      program.start = program.start - idle;
      program.end = program.end - idle;
    }
    (void)adopt(candidate, worlds_);
  }

  // What befalls every parcel is one decision, and what befalls some is one for each. Of those, `kept` stay beside it.
  void harden_programs(const std::vector<sim::Override>& kept) {
    pass_ = "fault programs";
    if (draws_of(kOfParcels).size() <= kFewDecisions) return;
    const std::vector<sim::FaultProgram>& programs = current_.options.cuts.plan->programs;
    std::vector<Trial> candidates;
    for (std::size_t i = 0; i < programs.size(); ++i) {
      if (programs[i].permille >= 1000 || programs[i].sites != sim::Sites::none ||
          std::ranges::count(kShares, programs[i].kind) == 0)
        continue;
      candidates.push_back(with_only(kOfParcels, kept));
      candidates.back().options.cuts.plan->programs[i].permille = 1000;
    }
    (void)adopt_any(candidates);
  }

  void drop_nodes() {
    pass_ = "nodes";
    const std::uint32_t nodes = current_.options.nodes.value_or(nodes_);
    std::vector<Trial> candidates;
    for (std::uint32_t fewer = 1; fewer < nodes; ++fewer) {
      candidates.push_back(current_);
      candidates.back().options.nodes = fewer;
    }
    // Hardly any failure needs more, and nothing makes all later candidates so much cheaper.
    if (!adopt_any(candidates) && nodes > kNodesEnough)
      (void)adopt(candidates[kNodesEnough - 1], kWorldsForFew);
  }

  void drop_knobs() {
    pass_ = "options";
    if (spent()) return;
    std::vector<sim::ChoiceKey> on;
    for (const sim::Override& draw : draws()) {
      if (is_knob(draw.key)) on.push_back(draw.key);
    }
    reduce(on, [this, on](const std::vector<sim::ChoiceKey>& kept) {
      Trial candidate = current_;
      for (const sim::ChoiceKey& key : on) {
        std::erase_if(candidate.overrides, [&key](const sim::Override& each) { return each.key == key; });
        if (std::find(kept.begin(), kept.end(), key) == kept.end()) candidate.overrides.push_back({key, 0});
      }
      return candidate;
    });
  }

  void drop_requests() {
    pass_ = "requests";
    const std::uint32_t now = current_.options.cuts.requests.value_or(UINT32_MAX);
    std::vector<Trial> candidates;
    for (const std::uint32_t fewer : {1u, 2u, 3u, 5u, 8u, 16u, 32u, 64u, 128u}) {
      if (fewer >= now) break;
      candidates.push_back(current_);
      candidates.back().options.cuts.requests = fewer;
    }
    (void)adopt_any(candidates);
  }

  // None when the budget is spent.
  std::vector<sim::Override> draws_of(std::span<const Choice> kinds) {
    if (spent()) return {};
    std::vector<sim::Override> chosen = draws();
    std::erase_if(chosen, [kinds](const sim::Override& draw) { return !is_among(kinds, draw.key.kind); });
    return chosen;
  }
  // The run with no choices of these kinds but `kept`; the others are neutral.
  Trial with_only(std::span<const Choice> kinds, const std::vector<sim::Override>& kept) const {
    Trial candidate = current_;
    for (const Choice kind : kinds) make_neutral(candidate, kind);
    std::erase_if(candidate.overrides,
                  [kinds](const sim::Override& each) { return is_among(kinds, each.key.kind); });
    candidate.overrides.insert(candidate.overrides.end(), kept.begin(), kept.end());
    return candidate;
  }

  // A link counts its parcels. Without one of its faults, those that follow meet other parcels; those of other links mostly do not.
  void drop_links() {
    pass_ = "links";
    const std::vector<sim::Override> chosen = draws_of(kOfParcels);
    std::set<std::uint32_t> links;
    for (const sim::Override& draw : chosen) links.insert(draw.key.place);
    reduce(std::vector(links.begin(), links.end()), [&](const std::vector<std::uint32_t>& kept) {
      std::vector<sim::Override> rest = chosen;
      std::erase_if(rest, [&kept](const sim::Override& draw) {
        return !std::ranges::binary_search(kept, draw.key.place);
      });
      return with_only(kOfParcels, rest);
    });
  }

  // A few are tried one by one at once. Of many the last ones go first: whatever happened before them happens again.
  void drop_choices(std::span<const Choice> kinds) {
    pass_ = "single choices";
    std::vector<sim::Override> chosen = draws_of(kinds);
    const bool many = chosen.size() > kFewDecisions;
    if (many) std::ranges::reverse(chosen);
    const auto make = [&](std::vector<sim::Override> kept) {
      if (many) std::ranges::reverse(kept);
      return with_only(kinds, kept);
    };
    reduce(std::move(chosen), make, many ? kPartsPerWorld * worlds_ : UINT64_MAX);
  }

  // A client counts its choices. So a request that the failure does not need cannot be made neutral if it then takes fewer of them:
  // it is cut out (MacIver and Donaldson, "Test-Case Reduction via Test-Case Generation", 2020).
  void drop_stretches() {
    pass_ = "requests";
    if (!current_.options.cuts.neutral[index_of(Choice::workload)]) return;
    const auto asked = std::ranges::count(current_.overrides, Choice::workload,
                                          [](const sim::Override& each) { return each.key.kind; });
    if (static_cast<std::uint64_t>(asked) > kPartsPerWorld * worlds_) return;
    for (std::size_t at = 0; at < current_.overrides.size() && !spent();) {
      const sim::ChoiceKey first = current_.overrides[at].key;
      std::vector<Trial> candidates;
      for (std::uint64_t count = kStretchMax; count > 0 && first.kind == Choice::workload; --count) {
        candidates.push_back(current_);
        cut_out(candidates.back().overrides, first, count);
      }
      if (!adopt_first(candidates)) ++at;
    }
  }

  // What the run chooses that is not neutral. A run of its own, asked for again only when something has changed.
  const std::vector<sim::Override>& draws() {
    if (drawn_of_ != digest_of(current_)) {
      drawn_ = run_current().draws;
      drawn_of_ = digest_of(current_);
      ++runs_;
    }
    return drawn_;
  }

  ShrinkOptions options_;
  Clock::time_point start_ = Clock::now();
  TrialLimits limits_;
  bool endless_ = false;  // that is its failure
  Trial current_;
  std::uint64_t events_ = 0;  // until it fails
  // Its predecessors, from the last one on that was stuck for all of the bound; empty if that is itself.
  std::vector<Trial> unconfirmed_;
  std::string signature_;
  std::vector<NodeId> clients_;
  std::uint32_t nodes_ = 0;
  io::Duration storm_;
  std::uint64_t runs_ = 0;
  double share_ = 1;  // of the budget, that may be spent by now
  std::uint64_t worlds_ = 1;
  OtherWorlds other_worlds_;
  bool changed_ = false;
  const char* pass_ = "";
  std::vector<sim::Override> drawn_;
  std::optional<std::uint64_t> drawn_of_;
  std::set<std::uint64_t> tried_;  // digests of candidates
};

}  // namespace

std::expected<Shrunk, std::string> shrink(const Trial& failing, const ShrinkOptions& options) {
  return Shrinker(options).run(failing);
}

}  // namespace reel::harness
