// The contract of io::Disk across a power loss, as a list of tests written against the port alone: the same list runs on crash
// images of the real disk (crash_image.h) and on the simulated one. Each case has all outcomes that the contract allows, and over
// enough seeds a world must show every one of them and no other: a model that never loses what it may lose proves nothing, and one
// that loses more finds bugs that are none. A device may tear within a sector, too: where a write is in doubt, its sector may hold
// anything.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "io/real/disk_contract.h"

namespace reel::real {

class PowerWorld : public DiskWorld {
 public:
  // All that no sync covers is in doubt; then the disk is opened again.
  virtual void lose_power() = 0;
};

struct PowerContractCase {
  const char* name;
  std::set<std::string> outcomes;
  std::string (*run)(PowerWorld& world);
  bool in_doubt = false;  // a write is: outcomes with spoiled sectors must be seen, too
};

// `run_in_a_new_world(one, seed)` gives the outcome of a case.
template <class Run>
void expect_all_outcomes(const PowerContractCase& one, std::uint64_t seeds, const Run& run_in_a_new_world) {
  std::set<std::string> seen;
  std::set<std::string> spoiled;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const std::string outcome = run_in_a_new_world(one, seed);
    const bool is_spoiled = one.in_doubt && outcome.find_first_of("0?") != std::string::npos;
    (is_spoiled ? spoiled : seen).insert(outcome);
  }
  EXPECT_EQ(seen, one.outcomes);
  EXPECT_EQ(!spoiled.empty(), one.in_doubt);
}

namespace contract {

// Of each sector, which of the patterns 1 … 9 it holds; 0: zeros.
inline std::string patterns_in(const io::Bytes& content) {
  std::string found;
  for (std::size_t at = 0; at < content.size(); at += kSector) {
    const io::Bytes sector = content.slice(at, kSector);
    char which = all_zero(sector) ? '0' : '?';
    for (std::uint64_t seed = 1; seed <= 9; ++seed) {
      if (sector == Script::pattern(seed, 1)) which = static_cast<char>('0' + seed);
    }
    found += which;
  }
  return found;
}

inline void expect_ok(const io::DiskResult& result) { EXPECT_EQ(result.status, DiskStatus::ok); }

// What is under a name after the power came back.
inline std::string found_as(Script& script, const std::string& name) {
  const io::DiskResult opened = script.run(Script::open(FileId(9), name));
  if (opened.status == DiskStatus::not_found) return "gone";
  EXPECT_EQ(opened.status, DiskStatus::ok);
  if (opened.size == 0) return "empty";
  const std::string found = patterns_in(script.run(Script::read(FileId(9), 0, opened.size)).data);
  expect_ok(script.run(Script::close(FileId(9))));
  return found;
}
inline std::string after_power_loss(PowerWorld& world, const std::string& name) {
  world.lose_power();
  Script script(world);
  return found_as(script, name);
}

// A file of so many sectors, each with pattern 1, name and all durable.
inline void make_durable_file(Script& script, const std::string& name, std::uint64_t sectors) {
  expect_ok(script.run(Script::create(FileId(1), name, sectors * kSector)));
  for (std::uint64_t i = 0; i < sectors; ++i)
    expect_ok(script.run(Script::write(FileId(1), i * kSector, {Script::pattern(1, 1)})));
  expect_ok(script.run(Script::sync(FileId(1))));
  expect_ok(script.run(Script::sync_directory()));
}

inline std::string what_was_synced_stays(PowerWorld& world) {
  Script script(world);
  make_durable_file(script, "a", 2);
  expect_ok(script.run(Script::write(FileId(1), 0, {Script::pattern(2, 1)})));
  expect_ok(script.run(Script::sync(FileId(1))));
  return after_power_loss(world, "a");
}

inline std::string an_unsynced_write_survives_by_sectors(PowerWorld& world) {
  Script script(world);
  make_durable_file(script, "a", 2);
  expect_ok(script.run(Script::write(FileId(1), 0, {Script::pattern(2, 1), Script::pattern(3, 1)})));
  return after_power_loss(world, "a");
}

inline std::string a_later_write_may_survive_an_earlier_one(PowerWorld& world) {
  Script script(world);
  make_durable_file(script, "a", 2);
  expect_ok(script.run(Script::write(FileId(1), 0, {Script::pattern(2, 1)})));
  expect_ok(script.run(Script::write(FileId(1), kSector, {Script::pattern(3, 1)})));
  return after_power_loss(world, "a");
}

inline std::string a_sync_covers_no_write_that_was_under_way(PowerWorld& world) {
  Script script(world);
  make_durable_file(script, "a", 1);
  const io::DiskOpId write = script.start(Script::write(FileId(1), 0, {Script::pattern(2, 1)}));
  const io::DiskOpId sync = script.start(Script::sync(FileId(1)));
  expect_ok(script.wait(write));
  expect_ok(script.wait(sync));
  return after_power_loss(world, "a");
}

inline std::string a_sync_of_one_file_covers_no_other(PowerWorld& world) {
  Script script(world);
  make_durable_file(script, "a", 1);
  expect_ok(script.run(Script::create(FileId(2), "b", kSector)));
  expect_ok(script.run(Script::write(FileId(1), 0, {Script::pattern(2, 1)})));
  expect_ok(script.run(Script::sync(FileId(2))));
  return after_power_loss(world, "a");
}

inline std::string a_name_needs_a_sync_of_the_directory(PowerWorld& world) {
  Script script(world);
  expect_ok(script.run(Script::create(FileId(1), "a", kSector)));
  expect_ok(script.run(Script::write(FileId(1), 0, {Script::pattern(1, 1)})));
  expect_ok(script.run(Script::sync(FileId(1))));
  return after_power_loss(world, "a");
}

inline std::string a_removed_file_may_come_back_whole(PowerWorld& world) {
  Script script(world);
  make_durable_file(script, "a", 2);
  expect_ok(script.run(Script::remove("a")));
  return after_power_loss(world, "a");
}

inline std::string a_removed_file_stays_away_after_a_sync(PowerWorld& world) {
  Script script(world);
  make_durable_file(script, "a", 2);
  expect_ok(script.run(Script::remove("a")));
  expect_ok(script.run(Script::sync_directory()));
  return after_power_loss(world, "a");
}

inline std::string a_renamed_file_is_under_one_of_its_names(PowerWorld& world) {
  Script script(world);
  make_durable_file(script, "a", 1);
  expect_ok(script.run(Script::rename("a", "b")));
  world.lose_power();
  Script later(world);
  const std::string old_name = found_as(later, "a");
  return old_name + " " + found_as(later, "b");
}

inline std::string a_new_name_stays_after_a_sync(PowerWorld& world) {
  Script script(world);
  make_durable_file(script, "a", 1);
  expect_ok(script.run(Script::rename("a", "b")));
  expect_ok(script.run(Script::sync_directory()));
  return after_power_loss(world, "b");
}

}  // namespace contract

inline const std::vector<PowerContractCase>& power_contract() {
  static const std::vector<PowerContractCase> kCases = {
      {"WhatWasSyncedStays", {"21"}, contract::what_was_synced_stays},
      {"UnsyncedWriteSurvivesBySectors",
       {"11", "13", "21", "23"},
       contract::an_unsynced_write_survives_by_sectors,
       true},
      {"LaterWriteMaySurviveAnEarlierOne",
       {"11", "13", "21", "23"},
       contract::a_later_write_may_survive_an_earlier_one,
       true},
      {"SyncCoversNoWriteThatWasUnderWay",
       {"1", "2"},
       contract::a_sync_covers_no_write_that_was_under_way,
       true},
      {"SyncOfOneFileCoversNoOther", {"1", "2"}, contract::a_sync_of_one_file_covers_no_other, true},
      {"NameNeedsASyncOfTheDirectory", {"1", "gone"}, contract::a_name_needs_a_sync_of_the_directory},
      {"RemovedFileMayComeBackWhole", {"11", "gone"}, contract::a_removed_file_may_come_back_whole},
      {"RemovedFileStaysAwayAfterASync", {"gone"}, contract::a_removed_file_stays_away_after_a_sync},
      {"RenamedFileIsUnderOneOfItsNames",
       {"1 gone", "gone 1"},
       contract::a_renamed_file_is_under_one_of_its_names},
      {"NewNameStaysAfterASync", {"1"}, contract::a_new_name_stays_after_a_sync},
  };
  return kCases;
}

}  // namespace reel::real
