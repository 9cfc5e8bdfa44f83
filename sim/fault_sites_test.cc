#include <gtest/gtest.h>

#include <set>
#include <string>

#include "sim/fault.h"
#include "sim/test_hosts.h"

namespace reel::sim::fault_sites_test {
namespace {

using enum io::DiskVerb;

constexpr io::NodeId kBusy(1);
constexpr std::uint64_t kSeeds = 100;
constexpr std::uint32_t kSteps = 1000;

io::DiskRequest request_of(io::DiskVerb verb, std::string name = "") {
  io::DiskRequest request;
  request.verb = verb;
  request.file = io::FileId(1);
  request.name = std::move(name);
  if (verb == create) request.length = io::kSectorBytes;
  return request;
}

class KindsByLength final : public Mischief {
 public:
  bool strike(const FaultProgram&, io::NodeId, std::uint64_t) override { return false; }
  bool hold(const FaultProgram&, io::NodeId, bool) override { return false; }
  std::uint64_t kind_of(const io::Parcel& parcel) const override { return parcel.size(); }
};

// A machine that does the same each millisecond, and once something else; and one that listens.
struct Routine {
  Routine(std::uint64_t seed, const std::string& program, const std::string& more = "",
          ChoiceSet neutral = {})
      : world({.seed = seed, .neutral = neutral}),
        faults(world, ledger,
               FaultPlan::parse(program + " id=1 start=0 end=2000000000 targets=1\n" + more).value()) {
    busy.start = [](io::Ports& ports) {
      ports.clock.wake_at(ports.clock.now().monotonic + io::milliseconds(1));
    };
    busy.wake = [this](io::Ports& ports) {
      const bool is_rare = ++steps == kSteps / 2;
      faults.mark(is_rare ? "rare" : "usual", kBusy);
      ports.network.send(io::NodeId(2), text_parcel(is_rare ? "rare" : "usual"));
      const io::DiskRequest request = later && steps > 1 ? *later : request_of(usual, "usual");
      ports.disk.submit(is_rare ? request_of(create, "made") : request);
      if (steps < kSteps) busy.start(ports);
    };
    add_script(world, 1, busy, did);
    add_script(world, 2, idle, heard);
    faults.set_mischief(&kinds);
    faults.start();
    world.boot_all();
  }
  void run() {
    world.run_for(io::seconds(3));
    EXPECT_FALSE(world.failed());
  }
  // Until the rare step is just over.
  void run_half() {
    (void)world.run_while([this] { return steps < kSteps / 2; }, io::kNever);
    world.run_for(io::nanoseconds(1));
  }

  ScriptHost::Script busy, idle;
  Heard did, heard;
  KindsByLength kinds;
  io::DiskVerb usual = remove;
  std::optional<io::DiskRequest> later;  // in place of that, from the second step on
  std::uint32_t steps = 0;
  World world;
  Ledger ledger{LedgerMode::bounded};
  Faults faults;
};

TEST(DiskSites, AreOfTheKindOfFileAndOfWhatCameBefore) {
  // Each new file could be a new site, and draw all strikes; or a boot's sync could be taken for one of the many others.
  const auto sync_after = [](io::DiskVerb verb, const char* name) {
    DiskSites sites;
    (void)sites.site_of(request_of(verb, name), 1);
    return sites.site_of(request_of(sync), 1);
  };
  EXPECT_EQ(sync_after(create, "log-009"), sync_after(create, "log-00a"));
  const std::set others{sync_after(create, "log-009"), sync_after(open, "log-009"),
                        sync_after(create, "log-009.new"), sync_after(create, "table")};
  EXPECT_EQ(others.size(), 4u);
}

TEST(FaultSites, ARareRequestFailsAsOftenAsItsOddsSay) {
  // Strikes could go by the number of passes after all.
  std::size_t rare = 0, usual = 0;
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Routine routine(seed, "disk.eio requests=2");
    routine.run();
    rare += routine.did.count("disk create I/O error");
    usual += routine.did.count("disk remove I/O error");
  }
  EXPECT_NEAR(static_cast<double>(rare) / kSeeds, 0.5, 0.15);
  EXPECT_NEAR(static_cast<double>(usual) / kSeeds, 3.74, 0.6);  // half the harmonic number of 999
}

TEST(FaultSites, TheSameReadFailsAgainOnlyWhereTheLedgerAllowsDamage) {
  // Errors that pass could make the only node give up a file, and the run blame it for that.
  for (const bool is_alone : {true, false}) {
    Routine routine(1, "disk.eio requests=1");
    routine.usual = open;
    if (is_alone) routine.ledger.describe(1, 0, {kBusy});
    routine.run();
    EXPECT_EQ(routine.did.count("disk open I/O error") == 1, is_alone);
    EXPECT_NE(routine.ledger.lost(kBusy), is_alone);
    EXPECT_NE(routine.world.disk(kBusy).ever(FaultKind::disk_latent), is_alone);
  }
}

TEST(FaultSites, WhatIsBeingReadRotsIfTheLedgerAllowsIt) {
  // Rot could hit a sector that nobody looks at, or come behind the read, or take the only copy.
  for (const bool is_alone : {true, false}) {
    Routine routine(1, "disk.rot requests=1");
    if (is_alone) routine.ledger.describe(1, 0, {kBusy});
    Disk& disk = routine.world.disk(kBusy);
    const std::vector<std::byte> content(50 * io::kSectorBytes, std::byte{1});
    disk.install("usual", content);
    routine.usual = open;
    routine.later = request_of(read);
    routine.later->offset = 7 * io::kSectorBytes;
    routine.later->length = io::kSectorBytes;
    (void)routine.world.run_while([&] { return routine.did.count("disk read") == 0; }, io::kNever);
    const auto differs = std::ranges::mismatch(content, disk.durable("usual").value()).in1;
    EXPECT_EQ(static_cast<std::size_t>(differs - content.begin()) / io::kSectorBytes, is_alone ? 50u : 7u);
  }
}

TEST(FaultSites, AReadIsMisreadJustThen) {
  // The strike could miss the sector that is being read.
  Routine routine(1, "disk.stale_read requests=1");
  routine.world.disk(kBusy).install("usual", std::vector<std::byte>(io::kSectorBytes, std::byte{1}));
  routine.usual = open;
  routine.later = request_of(read);
  routine.later->length = io::kSectorBytes;
  routine.run_half();
  EXPECT_EQ(routine.world.counters()[FaultKind::disk_stale_read].fired, 1u);
}

TEST(FaultSites, AReadIsCutShortAndDoesNotFail) {
  // It could end in an error, as a write does: then nobody would be tried with a part of what was asked for.
  Routine routine(1, "disk.short requests=1");
  routine.ledger.describe(1, 0, {kBusy});
  routine.world.disk(kBusy).install("usual", std::vector<std::byte>(2 * io::kSectorBytes, std::byte{1}));
  routine.usual = open;
  routine.later = request_of(read);
  routine.later->length = 2 * io::kSectorBytes;
  routine.run_half();
  EXPECT_EQ(routine.world.counters()[FaultKind::disk_short].fired, 1u);
  EXPECT_EQ(routine.did.count("disk read I/O error"), 0u);
}

TEST(FaultSites, ALifeMeetsOneOutage) {
  // One after the other could take all attempts at a place, and the run blame the node for giving it up.
  Routine routine(1, "disk.read_outage requests=1 length=10000");
  routine.usual = open;
  routine.run_half();
  EXPECT_EQ(routine.did.count("disk open I/O error"), 1u);
  EXPECT_FALSE(routine.ledger.lost(kBusy));
}

TEST(FaultSites, OneRequestFindsNoSpaceAndOthersDo) {
  // The disk could be full for as long as the program lasts, as it is by the clock.
  Routine often(1, "disk.full requests=1"), never(1, "disk.full requests=1000000");
  often.run();
  never.run();
  EXPECT_EQ(often.did.count("disk create no space"), 1u);
  EXPECT_EQ(never.did.count("disk create ok"), 1u);
}

TEST(FaultSites, OneRequestOrParcelIsStruckAndOthersPassIt) {
  // All that follows could wait for it, as behind a clog; or it could still be under way when its program has ended.
  const std::string for_ever = " length=1000000000000";
  Routine stalled(1, "disk.stall requests=1" + for_ever), late(1, "net.reorder parcels=1" + for_ever);
  Routine twice(1, "net.duplicate parcels=1 length=1000000"), lost(1, "net.drop parcels=1");
  for (Routine* routine : {&stalled, &late, &twice, &lost}) routine->world.run_for(io::milliseconds(1500));
  EXPECT_EQ(stalled.did.count("disk create") + late.heard.count("received 1 rare"), 0u);
  EXPECT_GT(stalled.did.count("disk remove"), kSteps - 20);
  EXPECT_GT(late.heard.count("received 1 usual"), kSteps - 20);
  for (Routine* routine : {&stalled, &late, &lost}) routine->run();
  EXPECT_EQ(stalled.did.count("disk"), kSteps);
  EXPECT_EQ(late.heard.count("received"), kSteps);
  EXPECT_EQ(twice.heard.count("received 1 rare"), 2u);
  EXPECT_EQ(lost.heard.count("received 1 rare"), 0u);
}

TEST(FaultSites, AMarkIsStruckRightBehindItsStep) {
  // The strike could come when what the mark tells of is over.
  Routine routine(1, "node.pause marks=1 length=1000000");
  routine.run_half();
  EXPECT_TRUE(routine.world.paused(kBusy));
}

TEST(FaultSites, WhatAKillLeavesInTheCacheGoesWithALaterPowerLoss) {
  // A file that one life has seen could always be there for the next.
  std::size_t chains = 0;
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Routine routine(
        seed, "node.crash requests=1 length=1000000",
        "disk.crash_loss id=2 start=0 end=2000000000\ndisk.crash_durable id=3 start=0 end=2000000000\n");
    routine.run_half();
    ASSERT_FALSE(routine.world.running(kBusy));
    const Disk& disk = routine.world.disk(kBusy);
    const bool is_cached = disk.visible("made") && !disk.durable("made");
    EXPECT_EQ(disk.caches_for_an_earlier_life(), is_cached);
    routine.run();
    chains += is_cached && !disk.visible("made") ? 1 : 0;
  }
  EXPECT_GE(chains, 2u);
}

TEST(FaultSites, NoneIsStruckByNeutralChoicesOrAfterTheStorm) {
  // A shrinker could be unable to take them away; a healed node could fail of what was ordered before.
  Routine shrunk(1, "disk.eio requests=1", "",
                 ChoiceSet().set(static_cast<std::size_t>(Choice::fault_strike)));
  shrunk.run();
  EXPECT_EQ(shrunk.world.counters()[FaultKind::disk_eio].fired, 0u);
  Routine healed(1, "disk.eio requests=1");
  healed.run_half();
  healed.faults.heal(healed.world.machines(MachineRole::node));
  healed.run();
  EXPECT_EQ(healed.did.count("disk create ok"), 1u);
}

}  // namespace
}  // namespace reel::sim::fault_sites_test
