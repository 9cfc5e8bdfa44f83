// Fault programs that strike disks.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <set>

#include "sim/test_faults.h"

namespace reel::sim::fault_disk_test {
namespace {

using io::NodeId;

// A machine that makes files, and writes, syncs and reads its first one, all the time and whatever becomes of it. A later
// life opens the very first.
class DiskHost final : public io::Host {
 public:
  explicit DiskHost(io::Ports& ports, std::uint32_t life) : ports_(ports), life_(life) {}
  void on_start() override {
    if (life_ > 1) submit(io::DiskVerb::open, 0);
    make();
  }
  void on_wake() override {
    if (awaited_ == 0) ++step_ % 64 == 0 ? make() : work();
    ports_.clock.wake_at(ports_.clock.now().monotonic + io::milliseconds(1));
  }
  void on_disk(io::DiskResult result) override {
    --awaited_;
    if (result.verb == io::DiskVerb::create) {
      if (result.file.value == 1) open_ = result.status == io::DiskStatus::ok;
      submit(io::DiskVerb::sync_directory, 0);
    }
    if (result.verb == io::DiskVerb::write) submit(io::DiskVerb::sync, 0);
    if (result.verb == io::DiskVerb::sync && open_) submit(io::DiskVerb::read, 0);
    ports_.clock.wake_at(ports_.clock.now().monotonic + io::milliseconds(1));
  }
  void on_received(io::NodeId, io::Parcel) override {}

 private:
  void make() {
    ++file_;
    submit(io::DiskVerb::create, 0);
  }
  void work() {
    if (open_) submit(io::DiskVerb::write, step_ % 8);
  }
  void submit(io::DiskVerb verb, std::uint64_t page) {
    ++awaited_;
    io::DiskRequest request;
    request.op = io::DiskOpId(++op_);
    request.verb = verb;
    request.file = io::FileId(verb == io::DiskVerb::create ? file_ : 1);
    request.offset = page * io::kSectorBytes;
    if (verb == io::DiskVerb::open) {
      request.file = io::FileId(UINT32_MAX);
      request.name = "f1-1";
    }
    if (verb == io::DiskVerb::create)
      request.name = "f" + std::to_string(life_) + "-" + std::to_string(file_);
    if (verb == io::DiskVerb::create || verb == io::DiskVerb::read) request.length = 16 * io::kSectorBytes;
    if (verb == io::DiskVerb::write) {
      io::Buffer buffer = io::Buffer::allocate(2 * io::kSectorBytes);
      std::memset(buffer.data(), static_cast<int>(1 + step_ % 255), buffer.size());
      request.length = buffer.size();
      request.data = {std::move(buffer).freeze()};
    }
    ports_.disk.submit(std::move(request));
  }

  io::Ports& ports_;
  std::uint32_t life_;
  std::uint32_t file_ = 0;
  std::uint64_t op_ = 0;
  std::uint64_t step_ = 0;
  std::uint32_t awaited_ = 0;
  bool open_ = false;
};

// Five such machines under one plan.
struct Disks {
  explicit Disks(FaultPlan plan, LedgerMode mode = LedgerMode::unbounded)
      : world({.seed = 3}), ledger(mode), faults(world, ledger, std::move(plan)) {
    for (const NodeId node : kNodes) {
      MachineOptions machine;
      machine.id = node;
      machine.factory = [this, node](io::Ports& ports) -> std::unique_ptr<io::Host> {
        return std::make_unique<DiskHost>(ports, world.life(node));
      };
      world.add(std::move(machine));
    }
    world.boot_all();
    faults.start();
  }

  World world;
  Ledger ledger;
  Faults faults;
};

TEST(Faults, EveryKindOfDiskFaultFiresInItsIntervalOnly) {
  // The same of what needs a program that uses its disk.
  for (std::size_t i = 0; i < kFaultKinds; ++i) {
    const auto kind = static_cast<FaultKind>(i);
    if (!is_of_disks(kind)) continue;
    FaultPlan plan = plan_of(program_of(kind, 200, 2000));
    plan.programs.front().count = 1;
    Disks run(plan);
    run.world.run_for(io::milliseconds(199));
    EXPECT_EQ(run.world.counters().fired_total(), 0u) << name_of(kind);
    run.world.run_for(io::milliseconds(1801));
    EXPECT_GT(run.world.counters()[kind].fired, 0u) << name_of(kind);
    EXPECT_EQ(run.world.counters()[kind].fired, run.world.counters().fired_total()) << name_of(kind);
    run.world.run_for(io::milliseconds(1000));
    const std::uint64_t before = run.world.counters()[kind].fired;
    run.world.run_for(io::milliseconds(1000));
    EXPECT_EQ(run.world.counters()[kind].fired, before) << name_of(kind);
    ASSERT_FALSE(run.world.failed()) << run.world.failure()->text;
  }
}

TEST(Faults, DamageSparesAQuorumAndRefusalsAreCounted) {
  // In bounded mode damage could take a quorum; or the ledger could refuse everything, and nobody would see it.
  for (const FaultKind kind : {FaultKind::disk_rot, FaultKind::disk_latent, FaultKind::disk_lost_write,
                               FaultKind::disk_misdirect_write, FaultKind::disk_wiped}) {
    FaultProgram program = program_of(kind, 200, 8000);
    program.mean = io::milliseconds(20);
    Disks run(plan_of(program), LedgerMode::bounded);
    run.ledger.describe(1, 0, kNodes);
    run.world.run_for(io::milliseconds(8000));
    const auto lost =
        std::count_if(kNodes.begin(), kNodes.end(), [&](NodeId node) { return run.ledger.lost(node); });
    EXPECT_EQ(lost, 2) << name_of(kind);
    EXPECT_GT(run.world.counters()[kind].downgraded, 0u) << name_of(kind);
    for (const NodeId node : run.ledger.pick_core(run.world.decisions(), kNodes)) {
      EXPECT_FALSE(run.ledger.lost(node)) << name_of(kind);
    }
  }
}

void describe_as_forgetful(Disks& run) {
  run.ledger.describe_disks([&run](NodeId node) {
    std::vector<DiskItem> items;
    for (const io::FileEntry& file : run.world.disk(node).files()) {
      items.push_back({file.name, 0, file.size / io::kSectorBytes, Exposure::forgetful, 0, true});
    }
    return items;
  });
}

// Every sector of every file, as the one or the other.
void describe_as(Disks& run, bool fetchable) {
  run.ledger.describe_disks([&run, fetchable](NodeId node) {
    std::vector<DiskItem> items;
    for (const DiskSector& sector : run.world.disk(node).settled_sectors())
      items.push_back({.file = sector.file,
                       .first_sector = sector.page,
                       .exposure = Exposure::forgetful,
                       .file_is_fetchable = fetchable});
    return items;
  });
}

TEST(Faults, AScratchTakesMuchOfWhatCanBeFetchedAndNothingElse) {
  // It could be one sector like any other fault, take a quorum, or take what a node could not tell that it has lost.
  for (const bool fetchable : {false, true}) {
    FaultProgram program = program_of(FaultKind::disk_scratch, 200, 4000);
    program.mean = io::milliseconds(50);
    Disks run(plan_of(program), LedgerMode::bounded);
    run.ledger.describe(1, 0, kNodes);
    describe_as(run, fetchable);
    std::size_t most = 0;
    while (run.world.time() < program.end) {
      run.world.run_for(io::milliseconds(1));
      for (const NodeId node : kNodes)
        most = std::max(most, run.world.disk(node).unreadable_sectors().size());
    }
    EXPECT_EQ(most > 1, fetchable);
    EXPECT_EQ(std::ranges::count_if(kNodes, [&](NodeId node) { return run.ledger.lost(node); }),
              fetchable ? 2 : 0);
    EXPECT_EQ(run.world.counters()[FaultKind::disk_scratch].fired > 2, fetchable);  // again and again
    EXPECT_TRUE(std::ranges::none_of(kNodes, [&](NodeId node) { return run.ledger.beyond_mending(node); }));
  }
}

TEST(Faults, FilesAreLostInEveryWayButNoneThatNobodyWouldMiss) {
  // A node could only ever lose a file whole, lose one that it cannot know of, or be counted on without one that promises hang on.
  FaultProgram program = program_of(FaultKind::disk_lost_file, 200, 8000);
  Disks run(plan_of(program), LedgerMode::bounded);
  run.ledger.describe(1, 0, kNodes);
  run.ledger.describe_disks([&run](NodeId node) {
    std::vector<DiskItem> items;
    for (const DiskSector& sector : run.world.disk(node).settled_sectors()) {
      const bool is_first = sector.file == "f1-1";
      items.push_back({.file = sector.file,
                       .first_sector = sector.page,
                       .file_is_fetchable = !is_first,
                       .file_is_unlisted = is_first});
    }
    return items;
  });
  std::string told;
  while (run.world.time() < program.end && run.world.step()) {
    if (!told.ends_with(run.world.last_fault().where)) told += run.world.last_fault().where;
  }
  for (const char* fate : {" is gone", " ends before sector ", " is zeros from sector "})
    EXPECT_TRUE(told.contains(fate)) << fate;
  EXPECT_FALSE(told.contains("f1-1 "));
  EXPECT_EQ(std::ranges::count_if(kNodes, [&](NodeId node) { return run.ledger.lost(node); }), 2);
  EXPECT_TRUE(std::ranges::none_of(kNodes, [&](NodeId node) { return run.ledger.beyond_mending(node); }));
}

TEST(Faults, DeniedFilesAreRefusedForAWhileAndLoseNothing) {
  // A denial could outlast its program, or make the ledger give a node up.
  FaultProgram program = program_of(FaultKind::disk_denied, 200, 2000);
  program.length = io::seconds(60);
  Disks run(plan_of(program), LedgerMode::bounded);
  run.ledger.describe(1, 0, kNodes);
  const auto refusals_of_a_start = [&run] {
    const std::uint64_t before = run.world.counters()[FaultKind::disk_denied].fired;
    for (const NodeId node : kNodes) run.world.crash(node, {.restart_after = io::microseconds(1)});
    run.world.run_for(io::milliseconds(5));
    return run.world.counters()[FaultKind::disk_denied].fired - before;
  };
  run.world.run_until(program.end - io::milliseconds(10));
  EXPECT_GT(refusals_of_a_start(), 0u);
  run.world.run_until(program.end);
  EXPECT_EQ(refusals_of_a_start(), 0u);
  EXPECT_TRUE(std::ranges::none_of(kNodes, [&](NodeId node) { return run.ledger.lost(node); }));
}

TEST(Faults, WhatShowsSparesNothing) {
  // The sectors whose loss nobody could tell could be spared misreads and errors, too: there a boot must doubt most.
  for (const FaultKind kind :
       {FaultKind::disk_stale_read, FaultKind::disk_misdirect_read, FaultKind::disk_latent}) {
    FaultPlan plan;
    plan.programs = {program_of(kind, 200, 4000)};
    Disks run(plan);
    describe_as_forgetful(run);
    run.world.run_for(io::milliseconds(4500));
    EXPECT_GT(run.world.counters()[kind].fired, 0u) << name_of(kind);
  }
}

TEST(Faults, WhatNothingHangsOnIsStruckToo) {
  // Sectors that no item covers could be spared for ever, though whoever reads a whole file meets them; or their rot could cost a node.
  for (const FaultKind kind : {FaultKind::disk_rot, FaultKind::disk_latent}) {
    FaultProgram program = program_of(kind, 200, 4000);
    program.mean = io::milliseconds(20);
    Disks run(plan_of(program));
    run.ledger.describe_disks([&run](NodeId node) {
      std::vector<DiskItem> items;
      for (const DiskSector& sector : run.world.disk(node).settled_sectors())
        items.push_back({sector.file, sector.page, 1, Exposure::silent, 0, true});
      return items;
    });
    run.world.run_for(io::milliseconds(4500));
    EXPECT_GT(run.world.counters()[kind].fired, 0u) << name_of(kind);
    EXPECT_EQ(std::ranges::any_of(kNodes, [&](NodeId node) { return run.ledger.lost(node); }),
              kind == FaultKind::disk_latent);
  }
}

TEST(Faults, TheSameSectorIsMisreadOnlyOnce) {
  // Misreads could follow each other until they are damage, which the ledger has not granted.
  FaultPlan plan;
  plan.programs = {program_of(FaultKind::disk_stale_read, 200, 4000)};
  plan.programs[0].targets = {kNodes[0]};
  Disks run(plan);
  run.ledger.describe_disks(
      [](NodeId) { return std::vector<DiskItem>{{"f1-1", 0, 1, Exposure::forgetful, 0, true}}; });
  run.world.run_for(io::milliseconds(4500));
  EXPECT_EQ(run.world.counters()[FaultKind::disk_stale_read].fired, 1u);
  EXPECT_GT(run.world.counters()[FaultKind::disk_stale_read].downgraded, 0u);
}

TEST(Faults, NobodyMayForget) {
  // Damage that a node takes for a write that never ended could be done: then an acknowledgement is forgotten, and the
  // data that depended on it may be lost by right.
  for (const LedgerMode mode : {LedgerMode::bounded, LedgerMode::unbounded}) {
    FaultPlan plan;
    std::uint32_t id = 0;
    for (const FaultKind kind : {FaultKind::disk_rot, FaultKind::disk_misdirect_write,
                                 FaultKind::disk_lost_write, FaultKind::disk_rot_quorum}) {
      plan.programs.push_back(program_of(kind, 200, 4000));
      plan.programs.back().id = ++id;
    }
    Disks run(plan, mode);
    describe_as_forgetful(run);
    run.world.run_for(io::milliseconds(4500));
    EXPECT_EQ(run.world.counters().fired_total(), 0u);
    EXPECT_GT(run.world.counters()[FaultKind::disk_rot].downgraded, 0u);
  }
}

TEST(Faults, ANodeForgetsOnlyWhenNobodyNeedsItsMemory) {
  // Amnesia could strike while an acknowledgement rests on it, or one node after the other until no quorum remembers.
  for (const FaultKind kind : {FaultKind::disk_lying_sync, FaultKind::disk_old_copy}) {
    bool needed = true;
    FaultPlan plan;
    for (const NodeId node : kNodes) {
      plan.programs.push_back(program_of(kind, 200, 4000));
      plan.programs.back().id = static_cast<std::uint32_t>(node.value);
      plan.programs.back().targets = {node};
    }
    Disks run(plan, LedgerMode::bounded);
    run.ledger.describe(1, 0, kNodes);
    run.ledger.describe_memories([&needed](NodeId) { return !needed; });
    run.world.run_for(io::milliseconds(3000));
    EXPECT_EQ(run.world.counters().fired_total(), 0u) << name_of(kind);
    needed = false;
    run.world.run_for(io::milliseconds(2000));
    EXPECT_EQ(run.world.counters()[kind].fired, 2u) << name_of(kind);
    const auto lost =
        std::count_if(kNodes.begin(), kNodes.end(), [&](NodeId node) { return run.ledger.lost(node); });
    EXPECT_EQ(lost, 2) << name_of(kind);
  }
}

TEST(Faults, SwappedDisksAreSwappedBack) {
  // After healing, a machine of the core could still hold another one's disk.
  FaultProgram program = program_of(FaultKind::disk_swapped, 200, 4000);
  program.length = io::seconds(100);
  Disks run(plan_of(program));
  run.world.run_for(io::milliseconds(190));
  const auto first_names = [&run] {
    std::vector<std::string> names;
    names.reserve(kNodes.size());
    for (const NodeId node : kNodes) names.push_back(run.world.disk(node).files().front().name);
    return names;
  };
  for (const NodeId node : kNodes) {
    io::Buffer mine = io::Buffer::allocate(io::kSectorBytes);
    std::memset(mine.data(), static_cast<int>(node.value), mine.size());
    run.world.crash(node, {.disk = {.power = true}});
    run.world.disk(node).install("0-of-" + std::to_string(node.value), mine.span());
    run.world.boot(node);
  }
  const std::vector<std::string> before = first_names();
  run.world.run_for(io::milliseconds(2000));
  EXPECT_NE(first_names(), before);
  EXPECT_TRUE(
      std::any_of(kNodes.begin(), kNodes.end(), [&](NodeId node) { return run.faults.swapped(node); }));
  run.faults.heal(kNodes);
  run.world.run_for(io::milliseconds(10));
  EXPECT_EQ(first_names(), before);
  for (const NodeId node : kNodes) EXPECT_TRUE(run.world.running(node));
}

}  // namespace
}  // namespace reel::sim::fault_disk_test
