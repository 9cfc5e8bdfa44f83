#include "harness/simulation/disk_survey.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "harness/simulation/simulation.h"
#include "harness/simulation/stopping.h"
#include "node/journal/journal.h"
#include "node/journal/page_table.h"
#include "node/journal/tables.h"
#include "node/journal/test_life.h"

namespace reel::harness {
namespace {

using journal::Recovered;
using journal::RecoveryError;
using sim::DiskItem;
using sim::Exposure;

// Every request at once, until it asks for no more.
void serve(sim::Disk& disk, auto& asker, node::DiskQueue& queue) {
  while (!queue.requests().empty()) {
    for (io::DiskRequest& request : std::exchange(queue.requests(), {})) {
      const auto submitted = disk.submit(std::move(request), io::Instant());
      asker.on_disk(disk.complete(submitted.slot), queue);
    }
  }
}

// Boots the journal on a copy of a disk.
std::expected<Recovered, RecoveryError> boot(sim::Disk disk, const journal::Options& options,
                                             const journal::Stamp& stamp, const journal::Front& front = {},
                                             const std::map<GroupId, journal::GroupMarks>& marks = {}) {
  journal::Recovery recovery(options, stamp, marks, front);
  node::DiskQueue queue;
  recovery.start(queue);
  serve(disk, recovery, queue);
  EXPECT_TRUE(recovery.done());
  return recovery.take();
}

// The disk of a node in the middle of its work, as it was when the power went, and who it belongs to.
struct Stopped {
  explicit Stopped(std::uint64_t seed) : simulation(options_of(seed)) {
    simulation.stop_at(io::Instant{} + io::seconds(3));
    EXPECT_FALSE(simulation.run().failure.has_value());
    sim::Disk& disk = simulation.world().disk(NodeId(1));
    disk.crash({.power = true});
    const journal::Page superblock = newest_page("superblock");
    stamp = superblock.stamp;
    front = journal::decode_superblock(superblock.content).value().front;
    const auto manifests = journal::decode_manifests(newest_page("manifest").content);
    for (const journal::StoredManifest& one : manifests.value()) {
      marks[one.group.group] = {one.group.first, Index()};
    }
    ++stamp.incarnation;
  }
  static SimulationOptions options_of(std::uint64_t seed) {
    SimulationOptions options;
    options.seed = seed;
    options.setting = Setting::calm;
    options.workload = Workload::append;
    options.nodes = 3;
    return options;
  }
  // Of a table of one page.
  journal::Page newest_page(const std::string& table) {
    journal::Page newest;
    for (std::uint64_t copy = 0; copy < disk().durable_pages(table); ++copy) {
      std::vector<std::byte> sector(io::kSectorBytes);
      const io::Bytes bytes = disk().durable_page({table, copy});
      std::copy(bytes.span().begin(), bytes.span().end(), sector.begin());
      const auto found = journal::decode_page(std::span(sector).first<io::kSectorBytes>());
      if (found && found->generation > newest.generation) newest = *found;
    }
    return newest;
  }
  std::expected<Recovered, RecoveryError> boot_with(const sim::Disk& disk) {
    return boot(disk, simulation.shape().node.journal, stamp, front, marks);
  }
  const sim::Disk& disk() { return simulation.world().disk(NodeId(1)); }

  Simulation simulation;
  journal::Stamp stamp;
  journal::Front front;
  std::map<GroupId, journal::GroupMarks> marks;
};

bool is_identity(const DiskItem& item, const sim::Disk& disk) {
  return journal::sequence_of(item.file) != 0 && !item.bulk && item.first_sector != 0 &&
         item.first_sector + 1 != disk.durable_pages(item.file);
}

std::size_t entries_of(const Recovered& recovered) {
  std::size_t sum = 0;
  for (const auto& [group, log] : recovered.groups) sum += log.entries.size();
  return sum;
}

// The survey could promise that a node can tell what it cannot: then a run would lose what it had acknowledged, and the
// cluster would be blamed. Or it could promise too little, and the faults would hardly ever touch anything.
TEST(DiskSurvey, SaysWhatRecoveryFindsOut) {
  std::size_t told = 0, forgotten = 0, bodies = 0, headers = 0;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    Stopped stopped(seed);
    const auto whole = stopped.boot_with(stopped.disk());
    ASSERT_TRUE(whole.has_value()) << whole.error().text;
    const std::vector<DiskItem> items = survey_disk(stopped.disk());
    ASSERT_GT(items.size(), 100u);
    for (std::size_t i = 0; i < items.size(); i += 1 + items.size() / 150) {
      const DiskItem& item = items[i];
      if (journal::sequence_of(item.file) == 0) continue;
      sim::Disk disk = stopped.disk();
      if (!disk.settled({item.file, item.first_sector})) continue;
      disk.rot({item.file, item.first_sector});
      const auto recovered = stopped.boot_with(disk);
      if (is_identity(item, disk) && item.exposure == Exposure::detectable) {
        ++told;
        ASSERT_FALSE(recovered.has_value()) << item.file << " " << item.first_sector;
        EXPECT_EQ(recovered.error().code, RecoveryError::Code::rot);
        EXPECT_STREQ(verdict_of_stop(recovered.error().text), "node.stopped_by.damage");
        EXPECT_TRUE(explains(disk, verdict_of_stop(recovered.error().text)));
        continue;
      }
      ASSERT_TRUE(recovered.has_value()) << recovered.error().text;
      if (is_identity(item, disk)) {
        ++forgotten;
        continue;
      }
      if (item.exposure == Exposure::forgetful) continue;
      (item.bulk ? bodies : headers)++;
      EXPECT_EQ(entries_of(*recovered), entries_of(*whole)) << item.file << " " << item.first_sector;
    }
    // The end of the journal is known to nobody else; all the rest is.
    std::size_t forgetful = 0;
    for (const DiskItem& item : items) forgetful += item.exposure == Exposure::forgetful ? 1 : 0;
    EXPECT_LT(forgetful * 5, items.size());
    EXPECT_GT(forgetful, 0u);
  }
  EXPECT_GT(told, 50u);
  EXPECT_GT(bodies, 50u);
  EXPECT_GT(headers + forgotten, 0u);
}

// The hard state of the first group, unless the boot refuses. Then it saves the next term, and the power goes.
std::optional<Term> live_a_term(sim::Disk& disk, const journal::Stamp& stamp) {
  journal::HardStateTable table(stamp);
  node::DiskQueue queue;
  table.recover(queue);
  serve(disk, table, queue);
  if (table.error()) return std::nullopt;
  const Term found = table.get(kClusterGroup).term;
  table.save(kClusterGroup, {found + 1, NodeId()});
  table.pump(queue);
  serve(disk, table, queue);
  disk.crash({.power = true});
  return found;
}

// Two faults could take a promise back that the survey says they cannot; or it could spare a table what the table can bear.
TEST(DiskSurvey, SparesATableExactlyWhatWouldGoUnnoticed) {
  using enum sim::FaultKind;
  Stopped stopped(1);
  sim::Disk whole = stopped.disk();
  const Term promised = live_a_term(whole, stopped.stamp).value() + 1;
  const auto strike = [](sim::Disk& disk, sim::FaultKind kind, const DiskItem& item) {
    const sim::DiskSector sector{item.file, item.first_sector};
    if (kind == disk_rot) disk.rot(sector);
    if (kind == disk_latent) disk.fail_reads(sector);
    if (kind == disk_lost_write) disk.lose_write(sector);
  };
  for (const std::size_t copy : {0u, 1u}) {
    for (const sim::FaultKind first : {disk_rot, disk_lost_write}) {  // after an error a node gets no more
      for (const sim::FaultKind second : {disk_rot, disk_lost_write, disk_latent}) {
        sim::Disk disk = whole;
        strike(disk, first, survey_disk(disk)[copy]);
        const DiskItem last = survey_disk(disk)[0];
        ASSERT_EQ(last.file, table_name(journal::PageKind::hard_state));
        strike(disk, second, last);
        const bool forgets = live_a_term(disk, stopped.stamp).value_or(promised) < promised;
        EXPECT_EQ(goes_unnoticed(second, last.exposure), forgets)
            << name_of(first) << ", " << name_of(second);
      }
    }
  }
}

// The survey could take the end of a file that became another one for the journal's, or look for its beginning where nothing
// is any more: then faults would be told to do harm that they cannot do.
TEST(DiskSurvey, KnowsAJournalWhoseFrontIsGone) {
  journal::Options options = journal::small_options();
  options.identity_sectors = 6;
  journal::Life life(journal::formatted(options), options, 1);
  for (int i = 0; i < 60; ++i) {
    life.append(GroupId(1), 100);
    if (i % 10 == 9) life.forget(GroupId(1), life.logs.at(GroupId(1)).back().index - 7);
    life.settle();
  }
  const journal::Front front = journal::front_of(life.disk, life.queue);
  ASSERT_GT(front.file_sequence, 5u);
  sim::Decisions decisions(1);
  sim::FaultCounters counters;
  sim::RecentPages recent;
  sim::Disk disk({}, decisions, counters, recent, 0);
  for (const auto& [name, file] : life.disk.image()) {
    std::vector<std::byte> content(file.size);
    for (const auto& [number, sector] : file.sectors)
      std::copy(sector.span().begin(), sector.span().end(), content.data() + number * io::kSectorBytes);
    disk.install(name, content);
  }
  const journal::Stamp stamp = journal::test_stamp(2);
  const auto whole = boot(disk, options, stamp, front);
  ASSERT_TRUE(whole.has_value()) << whole.error().text;
  std::size_t told = 0, forgotten = 0;
  for (const DiskItem& item : survey_disk(disk)) {
    if (!is_identity(item, disk)) continue;
    EXPECT_GE(journal::sequence_of(item.file), front.file_sequence);
    sim::Disk damaged = disk;
    damaged.rot({item.file, item.first_sector});
    const auto recovered = boot(damaged, options, stamp, front);
    const bool detectable = item.exposure == Exposure::detectable;
    EXPECT_EQ(recovered.has_value(), !detectable) << item.file << " " << item.first_sector;
    (detectable ? told : forgotten)++;
  }
  EXPECT_GE(told, 7u);
  EXPECT_LE(forgotten, 2u);
}

// An unreadable sector could excuse any stop at all; or a node could be blamed that rightly does not start.
TEST(DiskSurvey, SaysWhichUnreadableSectorsStopABoot) {
  std::size_t stops = 0, boots = 0;
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    Stopped stopped(seed);
    for (const io::FileEntry& file : stopped.disk().files()) {
      if (journal::sequence_of(file.name) < stopped.front.file_sequence) continue;
      const std::uint64_t pages = file.size / io::kSectorBytes;
      for (std::uint64_t page = 0; page < pages; page += 1 + pages / 40) {
        sim::Disk disk = stopped.disk();
        if (!disk.rests({file.name, page})) continue;
        disk.fail_reads({file.name, page});
        const auto recovered = stopped.boot_with(disk);
        ++(recovered ? boots : stops);
        EXPECT_EQ(explains(disk, "node.stopped_by.device_error"), !recovered) << file.name << " " << page;
        if (recovered) continue;
        EXPECT_STREQ(verdict_of_stop(recovered.error().text), "node.stopped_by.device_error");
      }
    }
  }
  EXPECT_GT(stops, 20u);
  EXPECT_GT(boots, 20u);
}

// A stop that nothing explains could be excused by what happened to another disk, or long ago.
TEST(Stopping, ExplainsByThisDiskAndThisLife) {
  Stopped stopped(4);
  sim::Disk disk = stopped.disk();
  EXPECT_FALSE(explains(disk, "node.stopped_by.damage"));
  disk.rot({"superblock", 0});
  EXPECT_TRUE(explains(disk, "node.stopped_by.damage"));
  EXPECT_FALSE(explains(disk, "node.stopped_by.no_space"));
  disk.fired(sim::FaultKind::disk_full);
  EXPECT_TRUE(explains(disk, "node.stopped_by.no_space"));
  disk.crash({});
  EXPECT_FALSE(explains(disk, "node.stopped_by.no_space")) << "there was space in this life";
  EXPECT_TRUE(explains(disk, "node.stopped_by.damage")) << "damage stays";
  EXPECT_FALSE(explains(disk, verdict_of_stop("an invariant is broken")));
  EXPECT_FALSE(explains(disk, "node.stopped_by.a_gap_in_a_log"));
  disk.fired(sim::FaultKind::disk_lying_sync);
  EXPECT_TRUE(explains(disk, "node.stopped_by.a_gap_in_a_log"));
}

// A sentence that names both the tables and an error of the device could get the verdict of either.
TEST(Stopping, OnlyTablesHaveTheirVerdict) {
  for (const std::string answer : {"no space", "read-only", "I/O error", "short"}) {
    EXPECT_STRNE(verdict_of_stop("writing the journal failed (" + answer + ")"),
                 "node.stopped_by.failed_tables");
  }
  for (const std::string answer : {"I/O error", "short"}) {
    EXPECT_STREQ(verdict_of_stop("writing the node's tables failed (" + answer + ")"),
                 "node.stopped_by.failed_tables");
  }
}

// A node could blame the device for a full disk, or the other way round, and be excused because its tables did fail.
TEST(Stopping, TablesThatFailAreJudgedByWhatTheDiskAnswered) {
  const std::pair<sim::FaultKind, std::string> causes[] = {{sim::FaultKind::disk_full, "no space"},
                                                           {sim::FaultKind::disk_read_only, "read-only"},
                                                           {sim::FaultKind::disk_eio, "I/O error"}};
  Stopped stopped(4);
  for (const auto& [fault, its_answer] : causes) {
    sim::Disk disk = stopped.disk();
    disk.fired(fault);
    for (const auto& [other, answer] : causes) {
      const char* verdict = verdict_of_stop("writing the node's tables failed (" + answer + ")");
      EXPECT_EQ(explains(disk, verdict), other == fault) << answer << " after " << its_answer;
    }
  }
}

}  // namespace
}  // namespace reel::harness
