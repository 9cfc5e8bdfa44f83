// What many runs add up to. It does not depend on the order in which they end: runs may be added from several processes,
// machines and days. A seed that is added twice must have been the same run both times; if not, that is a failure by itself.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "harness/campaign/run_record.h"

namespace reel::harness {

// Failing runs of one signature.
struct FailureKind {
  FailureRecord failure;           // of the fastest run that failed so: the one with the fewest events
  std::uint64_t seed = 0;          // that run's
  std::uint64_t respin = 0;        // likewise
  std::uint64_t events = 0;        // likewise
  std::uint64_t seeds = 0;         // how many runs failed so
  std::uint64_t first_seed = 0;    // the lowest of them
  std::uint64_t first_respin = 0;  // of that run
};

class CampaignReport {
 public:
  // Gives how many of its situations no run before it had met. `sources`: a hash of those that it was run from; a seed
  // must be the same run only where they are the same.
  std::uint64_t add(const RunRecord& record, std::uint64_t sources = 0);

  SimulationOptions simulation;  // of every run; its seed means nothing
  std::uint64_t seeds = 0;
  std::uint64_t failures = 0;  // failing runs
  std::uint64_t repeated = 0;  // runs that were the same a second time
  std::uint64_t respun = 0;    // of the runs: of a shape that another one has, too
  std::uint64_t events = 0;
  std::int64_t simulated_ns = 0;       // stops at 292 years
  std::optional<double> wall_seconds;  // of the campaign that ran last; merged ones have none
  struct Resumed {
    std::uint64_t seeds = 0, failures = 0, events = 0;
  } resumed;  // of all those, what its file had when `wall_seconds` began
  std::uint64_t commits = 0;
  std::uint64_t elections = 0;
  sim::FaultCounters faults;
  std::map<std::string, std::uint64_t, std::less<>> marks;   // runs that reached the mark
  std::map<std::string, FailureKind, std::less<>> failing;   // by signature
  std::array<std::uint64_t, kFailureClasses> failures_of{};  // by class
  // Per run, for medians; in no order.
  std::vector<std::uint64_t> commits_of, elections_of, faults_of;
  std::map<Cell, std::uint64_t> cells;  // how often a fault met a replica in that phase and role
  std::set<std::uint64_t> situations;   // different ones (situations.h)
  bool interrupted = false;
  // Of merged ones, in sentences: shards that are not among them, files that lack seeds of theirs or are of other sources.
  std::vector<std::string> gaps;

  double simulated_seconds() const { return static_cast<double>(simulated_ns) / 1e9; }
  // During `wall_seconds`.
  [[nodiscard]] double seeds_per_second() const;
  [[nodiscard]] double events_per_second() const;
  bool has(std::uint64_t seed) const { return runs_.contains({seed, 0}); }
  [[nodiscard]] std::uint64_t undecided() const;  // runs with kUndecidedMark
  // A hash over all runs' chains, in order of seed; of a single run its own.
  [[nodiscard]] std::uint64_t chain() const;

 private:
  void add_failure(const RunRecord& record, const FailureRecord& failure);
  double per_second(std::uint64_t count) const;

  struct Run {
    std::uint64_t chain = 0;
    std::uint64_t sources = 0;
    bool failed = false;
  };
  std::map<std::pair<std::uint64_t, std::uint64_t>, Run> runs_;  // by seed and respin
};

// Fault kinds that such a campaign must see fire and be noticed, and did not (design.md §11: from a thousand shapes on); and rare
// branches ("rare." and their names, node/rare.h) that it never took, if its workload reaches them. Empty for smaller ones, calm
// ones, and those of fewer than three nodes: these can spare none, so the ledger refuses much, and peers notice most of the rest.
[[nodiscard]] std::vector<std::string> missing_faults(const CampaignReport& report);
// Of one of those, for people: what that means, and what may help.
[[nodiscard]] std::string advice_on_missing(const CampaignReport& report, std::string_view missing);

// Fault by fault, in which phases and roles of a replica it struck, for people; and those that it never did, of the kinds that
// its options allow.
[[nodiscard]] std::string matrix_of(const CampaignReport& report);
[[nodiscard]] std::vector<Cell> never_visited(const CampaignReport& report);

// The upper one of two; 0 of nothing.
[[nodiscard]] std::uint64_t median_of(std::vector<std::uint64_t> values);
// The object that `reel sim --json` prints (design.md §10).
[[nodiscard]] std::string to_json(const CampaignReport& report, const std::vector<std::string>& missing);
// For CI systems: a case for all runs, one for each signature that failed, one for each fault kind that must be seen, and
// for each gap; an interruption is one.
// `command` repeats a run when a seed is appended to it.
[[nodiscard]] std::string to_junit(const CampaignReport& report, const std::vector<std::string>& missing,
                                   std::string_view command);

}  // namespace reel::harness
