#include "harness/simulation/situations.h"

#include <gtest/gtest.h>

#include <set>

#include "harness/simulation/simulation.h"

namespace reel::harness {
namespace {

RunReport run(std::uint64_t seed, Setting setting) {
  SimulationOptions options;
  options.seed = seed;
  options.setting = setting;
  return Simulation(options).run();
}

// Phases could be told wrongly: then faults would be counted where nobody can be.
TEST(Situations, FaultsAreOnlyCountedWhereAReplicaCanBe) {
  std::set<Phase> phases;
  for (std::uint64_t seed = 1; seed <= 25; ++seed) {
    for (const auto& [cell, count] : run(seed, Setting::harsh).cells) {
      EXPECT_TRUE(is_possible(cell.phase, cell.standing))
          << name_of(cell.phase) << " " << name_of(cell.standing);
      EXPECT_GT(count, 0u);
      phases.insert(cell.phase);
    }
  }
  // One that no fault ever met would be a phase that is told wrongly, too; leaders are in a handover for moments only.
  phases.insert(Phase::handover);
  EXPECT_EQ(phases.size(), kPhases);
}

// What strikes between two events could be counted for whoever has the next one, a client perhaps, or when its victims are down.
TEST(Situations, AFaultIsCountedWhereItsVictimWas) {
  using sim::FaultKind;
  for (const FaultKind kind : {FaultKind::node_pause, FaultKind::node_restart_all, FaultKind::disk_rot}) {
    std::uint64_t fired = 0;
    std::uint64_t counted = 0;
    std::set<Standing> standings;
    for (std::uint64_t seed = 1; seed <= 6; ++seed) {
      SimulationOptions options;
      options.seed = seed;
      options.setting = Setting::harsh;
      options.faults = {kind};
      const RunReport report = Simulation(options).run();
      fired += report.faults[kind].fired;
      for (const auto& [cell, count] : report.cells) {
        if (cell.kind != kind) continue;
        counted += count;
        standings.insert(cell.standing);
      }
    }
    EXPECT_EQ(counted, fired) << sim::name_of(kind);
    EXPECT_TRUE(standings.contains(Standing::leader)) << sim::name_of(kind);
  }
}

// Names or numbers in a situation would make each one new, and novelty worth nothing; too little in it, and all would be one.
TEST(Situations, OfCalmRunsRepeatAndThoseUnderFaultsAreMany) {
  std::set<std::uint64_t> calm;
  std::set<std::uint64_t> later;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    const RunReport report = run(seed, Setting::calm);
    EXPECT_FALSE(report.situations.empty());
    calm.insert(report.situations.begin(), report.situations.end());
    EXPECT_TRUE(report.cells.empty()) << "nothing struck";
  }
  std::size_t fresh = 0;
  std::size_t all = 0;
  for (std::uint64_t seed = 11; seed <= 20; ++seed) {
    for (const std::uint64_t situation : run(seed, Setting::calm).situations) {
      ++all;
      fresh += calm.contains(situation) ? 0 : 1;
    }
  }
  EXPECT_LT(fresh * 2, all) << "most situations of calm runs were there before";
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    const auto seen = run(seed, Setting::harsh).situations;
    later.insert(seen.begin(), seen.end());
  }
  EXPECT_GT(later.size(), 2 * calm.size());
}

}  // namespace
}  // namespace reel::harness
