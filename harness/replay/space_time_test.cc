#include "harness/replay/space_time.h"

#include <gtest/gtest.h>

#include "harness/replay/lines_for_tests.h"
#include "harness/simulation/tampering_for_tests.h"

namespace reel::harness {
namespace {

SimulationOptions harsh(std::uint64_t seed) {
  SimulationOptions options;
  options.seed = seed;
  options.setting = Setting::harsh;
  return options;
}

void acknowledge_another_id(ClientReply& reply) {
  auto* result = std::get_if<AppendResult>(&reply);
  if (result != nullptr && !result->runs.empty()) ++result->runs.front().id;
}

// A diagram that does not fit on a screen, or breaks its lines, is not read.
TEST(SpaceTime, FitsOnAScreen) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    for (const SpaceTimeSize size : {SpaceTimeSize{}, SpaceTimeSize{24, 80}, SpaceTimeSize{10, 40}}) {
      const std::vector<std::string> lines = lines_of(draw_space_time({harsh(seed), {}, {}}, size));
      EXPECT_LE(lines.size(), size.lines_max);
      EXPECT_GE(lines.size(), size.lines_max / 2);
      for (const std::string& line : lines) EXPECT_LE(line.size(), size.columns_max) << line;
    }
  }
}

// The turning points of a short run could be missing, or stand in another machine's column.
TEST(SpaceTime, ShowsElectionsMessagesAndTheFailure) {
  Tampering tampering;
  tampering.replies = acknowledge_another_id;
  SimulationOptions options = harsh(1);
  options.setting = Setting::calm;
  options.workload = Workload::append;
  options.nodes = 3;
  options.cuts.requests = 3;
  const std::string text = draw_space_time({options, {}, tampering.between()}, {});
  for (const char* words :
       {"node 1", "node 3", "client 101", "boots", "LEADS t1", "vote? t1", "vote yes t1", "append ",
        "commits ", "> append #1", "FAILS: durability", "had asked: append #1", "has just answered: #1"}) {
    EXPECT_NE(text.find(words), std::string::npos) << words << "\n" << text;
  }
}

// On a narrow screen the sentence that says what is wrong was cut short.
TEST(SpaceTime, SaysAllOfTheFailure) {
  Tampering tampering;
  tampering.replies = acknowledge_another_id;
  Simulation simulation(harsh(1), {}, tampering.between());
  const SpaceTime diagram(simulation);
  const std::string sentence = simulation.run().failure.value().text;
  const SpaceTimeSize size{24, 80};
  ASSERT_GT(sentence.size(), size.columns_max);
  const std::vector<std::string> lines = lines_of(diagram.text(size));
  std::string joined;
  for (const std::string& line : lines) joined += " " + line.substr(line.find_first_not_of(' '));
  EXPECT_TRUE(joined.contains(sentence)) << joined;
  EXPECT_LE(lines.size(), size.lines_max);
}

// What goes on for ever in a run that is stuck could be lost among heartbeats.
TEST(SpaceTime, ShowsWhatAStuckRunRepeats) {
  Tampering tampering;
  tampering.replies = withhold_shares;
  SimulationOptions options = harsh(1);
  options.setting = Setting::calm;
  options.workload = Workload::groups;
  options.nodes = 3;
  options.cuts.requests = 3;
  const std::string text = draw_space_time({options, {}, tampering.between()}, {});
  EXPECT_NE(text.find("> report"), std::string::npos) << text;
  EXPECT_NE(text.find("the reader group is behind"), std::string::npos) << text;
  EXPECT_EQ(text.find("holds"), std::string::npos) << text;
}

// Of many clients the last ones could have no column, and so no rows; damage to a sector names no program; healing is no event.
TEST(SpaceTime, LosesNoMachineAndNoFault) {
  SimulationOptions options = harsh(1);
  options.nodes = 3;
  options.faults = std::vector{sim::FaultKind::disk_rot};
  options.cuts.requests = 20;
  Simulation simulation(options);
  const SpaceTime diagram(simulation);
  (void)simulation.run();
  const std::string text = diagram.text({100'000, 80});
  ASSERT_TRUE(text.contains("clients\n"));
  for (const NodeId client : simulation.clients())
    EXPECT_TRUE(text.contains(std::to_string(client.value) + " boots")) << client.value;
  for (const char* words : {"FAULT disk.rot #", "FAULT disk.rot: ", "ALL FAULTS END for nodes "})
    EXPECT_TRUE(text.contains(words)) << words;
}

// What one partition has after a boot could hide what another one has; a request that fails could go without its name.
TEST(SpaceTime, TellsPartitionsAndRequestsApart) {
  SimulationOptions options = harsh(1);
  options.nodes = 1;
  options.workload = Workload::lists;
  options.cuts.requests = 5;
  options.cuts.plan =
      sim::FaultPlan::parse("disk.sync_error id=1 start=400000000 end=2000000000 requests=1").value();
  Simulation simulation(options);
  const SpaceTime diagram(simulation);
  (void)simulation.run();
  const std::string text = diagram.text({100'000, 200});
  ASSERT_GE(simulation.partitions(), 3u);
  for (const char* words : {"g2 has ", "g3 has ", "FAULT disk.sync_error: sync of superblock"})
    EXPECT_TRUE(text.contains(words)) << words;
}

// A run that stands still beside a chronic fault could show only the storm, in which that had ended.
TEST(SpaceTime, NamesAChronicFault) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SimulationOptions options = harsh(seed);
    options.cuts.requests = 5;
    options.cuts.plan =
        sim::FaultPlan::parse("net.bandwidth id=1 start=400000000 end=500000000 permille=900 length=9000000")
            .value();
    Simulation simulation(options);
    const SpaceTime diagram(simulation);
    simulation.between_events([&] { return simulation.faults().chronic() == nullptr; });
    (void)simulation.run();
    if (simulation.faults().chronic() == nullptr) continue;
    EXPECT_TRUE(diagram.text({100'000, 200}).contains(" s on, 900 KiB/s"));
    return;
  }
  FAIL() << "no run had one";
}

// Watching could change the run that is watched.
TEST(SpaceTime, ChangesNothing) {
  Simulation watched(harsh(2));
  RunReport report;
  {
    const SpaceTime diagram(watched);
    report = watched.run();
  }
  EXPECT_EQ(report.chain, Simulation(harsh(2)).run().chain);
}

}  // namespace
}  // namespace reel::harness
