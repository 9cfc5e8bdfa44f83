#include "harness/campaign/campaign.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace reel::harness {
namespace {

// A run that is none: what it is depends on its seed.
RunReport pretend(const SimulationOptions& options) {
  RunReport report;
  report.seed = options.seed;
  report.chain = io::keyed_hash(7, {options.seed});
  report.events = 1000 - options.seed;
  report.commits = options.seed;
  report.simulated_ns = 5;
  report.marks["even"] = 1;
  if (options.seed % 2 == 1) report.marks["odd"] = options.seed;
  report.faults.arm(sim::FaultKind::net_drop);
  report.faults.fire(sim::FaultKind::net_drop, 0);
  return report;
}

RunReport failing(RunReport report, const std::string& oracle, const std::string& text) {
  report.failure = sim::Failure{oracle, oracle, text, {}, 0};
  return report;
}

// Every third seed breaks one rule, every fifth another.
RunReport break_rules(const SimulationOptions& options) {
  RunReport report = pretend(options);
  if (options.seed % 3 == 0)
    return failing(report, "log-order", "node " + std::to_string(options.seed) + " skips 7");
  if (options.seed % 5 == 0) return failing(report, "liveness", "client 101 waits");
  return report;
}

CampaignOptions campaign_of(std::uint64_t seeds, Play play = pretend, std::uint32_t jobs = 2) {
  CampaignOptions options;
  options.seeds.last = seeds;
  options.jobs = jobs;
  options.failures_max = 0;
  options.play = std::move(play);
  return options;
}

CampaignReport run(const CampaignOptions& options) {
  auto report = run_campaign(options, {});
  EXPECT_TRUE(report.has_value()) << report.error();
  return report ? *std::move(report) : CampaignReport();
}

std::uint64_t count_of(const CampaignReport& report, FailureClass kind) {
  return report.failures_of[static_cast<std::size_t>(kind)];
}

void expect_alike(const CampaignReport& one, const CampaignReport& other) {
  EXPECT_EQ(one.seeds, other.seeds);
  EXPECT_EQ(one.chain(), other.chain());
  EXPECT_EQ(one.commits, other.commits);
  EXPECT_EQ(one.events, other.events);
  EXPECT_EQ(one.marks, other.marks);
  EXPECT_EQ(one.failures, other.failures);
  EXPECT_EQ(one.faults[sim::FaultKind::net_drop], other.faults[sim::FaultKind::net_drop]);
  ASSERT_EQ(one.failing.size(), other.failing.size());
  for (const auto& [signature, kind] : one.failing) {
    const FailureKind& same = other.failing.at(signature);
    EXPECT_EQ(kind.failure, same.failure);
    EXPECT_EQ(kind.seed, same.seed);
    EXPECT_EQ(kind.seeds, same.seeds);
    EXPECT_EQ(kind.first_seed, same.first_seed);
  }
}

class CampaignFiles : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string path = (std::filesystem::temp_directory_path() / "reel-campaign-XXXXXX").string();
    ASSERT_NE(mkdtemp(path.data()), nullptr);
    directory_ = path;
  }
  void TearDown() override { std::filesystem::remove_all(directory_); }

  std::string file(const std::string& name) const { return directory_ / name; }
  std::string content(const std::string& name) const {
    std::ifstream in(file(name), std::ios::binary);
    return {std::istreambuf_iterator<char>(in), {}};
  }
  void write(const std::string& name, const std::string& bytes) const {
    std::ofstream(file(name), std::ios::binary) << bytes;
  }
  void make_older(const std::string& name) const {
    std::string bytes = content(name);
    write(name, bytes.replace(bytes.find(source_digest()), 3, "old"));
  }

  std::filesystem::path directory_;
};

// Processes that share anything, or results that are lost on their way, would make a campaign depend on how many there are.
TEST(Campaign, OfRealRunsDoesNotDependOnItsJobs) {
  CampaignOptions options = campaign_of(6, simulate, 0);
  options.simulation.cuts.storm = io::seconds(1);  // short runs will do
  const CampaignReport here = run(options);
  EXPECT_EQ(here.seeds, 6u);
  EXPECT_GT(here.commits, 0u);
  EXPECT_GT(here.marks.size(), 3u);
  for (const std::uint32_t jobs : {1u, 3u}) {
    options.jobs = jobs;
    expect_alike(here, run(options));
  }
}

// The same bug would be told a hundred times, or two bugs once, and the slowest run of it would be kept.
TEST(Campaign, FailuresOfOneSignatureAreOneWithItsFastestRun) {
  const CampaignReport report = run(campaign_of(30, break_rules));
  EXPECT_EQ(report.seeds, 30u);
  EXPECT_EQ(report.failures, 14u);
  EXPECT_EQ(count_of(report, FailureClass::safety), 10u);
  EXPECT_EQ(count_of(report, FailureClass::liveness), 4u);
  ASSERT_EQ(report.failing.size(), 2u);
  for (const auto& [signature, kind] : report.failing) {
    const bool order = kind.failure.oracle == "log-order";
    EXPECT_EQ(kind.seed, order ? 30u : 25u) << "runs of higher seeds have fewer events here";
    EXPECT_EQ(kind.first_seed, order ? 3u : 5u);
    EXPECT_EQ(kind.seeds, order ? 10u : 4u);
  }
}

// A run that dies would take the campaign, or its neighbours, with it, or be forgotten.
TEST(Campaign, ARunThatDiesIsAFailureOfItsSeedAlone) {
  const CampaignReport report = run(campaign_of(12, [](const SimulationOptions& options) {
    if (options.seed == 4) (void)raise(SIGSEGV);
    if (options.seed == 9) _exit(3);
    return pretend(options);
  }));
  EXPECT_EQ(report.seeds, 12u);
  EXPECT_EQ(report.commits, 12u * 13 / 2 - 4 - 9);
  EXPECT_EQ(count_of(report, FailureClass::crash), 2u);
  ASSERT_EQ(report.failing.size(), 2u);
  std::set<std::uint64_t> seeds;
  for (const auto& [signature, kind] : report.failing) seeds.insert(kind.seed);
  EXPECT_EQ(seeds, (std::set<std::uint64_t>{4, 9}));
}

// One place of death would be as many failures as there are ways to it.
TEST(Campaign, ADeathIsKnownByItsPlace) {
  const std::function<void(std::uint64_t)> descend = [&descend](std::uint64_t depth) {
    if (depth == 0) (void)raise(SIGSEGV);
    descend(depth - 1);
    ADD_FAILURE();
  };
  const CampaignReport report = run(campaign_of(3, [&](const SimulationOptions& options) {
    descend(options.seed);
    return pretend(options);
  }));
  ASSERT_EQ(report.failing.size(), 1u);
  EXPECT_FALSE(report.failing.begin()->second.failure.text.contains("at fault"));
}

// A run that never ends would hold up its campaign for ever.
TEST(Campaign, ARunThatNeverEndsCountsAsDead) {
  CampaignOptions options = campaign_of(4, [](const SimulationOptions& one) {
    volatile std::uint64_t turns = 0;
    while (one.seed == 2) turns = turns + 1;
    return pretend(one);
  });
  options.cpu_seconds_max = 1;
  const CampaignReport report = run(options);
  EXPECT_EQ(report.seeds, 4u);
  ASSERT_EQ(report.failing.size(), 1u);
  EXPECT_EQ(report.failing.begin()->second.seed, 2u);
  EXPECT_EQ(report.failing.begin()->second.failure.kind, FailureClass::crash);
}

// A run that depends on more than its seed would pass as long as it does not fail.
TEST(Campaign, OneRunInTwentyIsRepeated) {
  int runs = 0;
  const CampaignReport alike = run(campaign_of(40, pretend));
  EXPECT_EQ(alike.repeated, 2u);
  EXPECT_EQ(alike.failures, 0u);
  CampaignOptions options = campaign_of(
      40,
      [&runs](const SimulationOptions& one) {
        RunReport report = pretend(one);
        report.chain += static_cast<std::uint64_t>(++runs);
        return report;
      },
      0);
  // To tell where they part real runs are made, which need not be long.
  options.simulation.setting = Setting::calm;
  options.simulation.cuts.storm = io::milliseconds(500);
  options.simulation.cuts.requests = 20;
  const CampaignReport unlike = run(options);
  EXPECT_EQ(unlike.repeated, 0u);
  EXPECT_EQ(count_of(unlike, FailureClass::determinism), 2u);
  EXPECT_EQ(unlike.failing.size(), 1u);
}

// Some machines would never notice that their runs differ, and others do all their work twice.
TEST(Campaign, EveryShardAndEveryRespinHasItsShareOfRepeatedRuns) {
  for (const std::uint64_t shards : {2u, 4u, 5u, 20u}) {
    for (std::uint64_t shard = 1; shard <= shards; ++shard) {
      for (const std::uint64_t respin : {0u, 1u, 2u}) {
        int repeated = 0;
        for (std::uint64_t i = 0; i < 4000; ++i)
          repeated += job_for(shard + i * shards, respin).twice ? 1 : 0;
        EXPECT_NEAR(repeated, 200, 60) << shard << "/" << shards << ", respin " << respin;
      }
    }
  }
}

// What only the second run of a seed finds, or what no checker could decide, would count as passed like all else.
TEST(Campaign, NoVerdictIsSwallowed) {
  int times = 0;
  const CampaignReport report = run(campaign_of(20, [&times](const SimulationOptions& one) {
    RunReport played = pretend(one);
    if (one.seed <= 3) played.marks[std::string(kUndecidedMark)] = 1;
    return job_for(one.seed, 0).twice && ++times == 2 ? failing(played, "log-order", "late") : played;
  }));
  EXPECT_EQ(report.failures, 1u);
  EXPECT_NE(to_json(report, {}).find("\"undecided\":3"), std::string::npos);
}

// Shapes of even seeds show something new each time, some more, some less; those of odd ones never do.
RunReport even_shapes_are_rich(const SimulationOptions& one) {
  RunReport report = pretend(one);
  report.chain += one.cuts.respin;
  report.situations = {1, 2};
  const std::uint64_t fresh = one.seed % 2 == 0 ? 1 + io::keyed_hash(5, {one.seed, one.cuts.respin}) % 3 : 0;
  for (std::uint64_t each = 0; each < fresh; ++each)
    report.situations.push_back(io::keyed_hash(3, {one.seed, one.cuts.respin, each}));
  return one.seed == 2 && one.cuts.respin >= 5 ? failing(report, "rare", "deep in one shape") : report;
}

// A search that forgets shapes would be uniform, and one that never leaves a shape would see nothing else.
TEST(Campaign, NoveltyGoesWhereSituationsAreNew) {
  CampaignOptions options = campaign_of(300, even_shapes_are_rich);
  const CampaignReport uniform = run(options);
  options.strategy = Strategy::novelty;
  const CampaignReport novelty = run(options);
  EXPECT_EQ(uniform.seeds, 300u);
  EXPECT_EQ(novelty.seeds, 300u);
  EXPECT_GT(novelty.situations.size(), uniform.situations.size() + 100);
  EXPECT_GT(novelty.marks.at("odd"), 30u) << "new seeds are tried all the same";
  for (const auto& [signature, kind] : novelty.failing) EXPECT_GE(kind.respin, 5u);
}

// Without its respin, the first failing seed is one that passes.
TEST(CampaignReports, NameTheFirstFailingRunWhole) {
  CampaignReport report;
  for (const std::uint64_t respin : {7u, 2u, 5u}) {
    RunRecord record = record_of(failing(pretend({}), "rare", "deep in one shape"));
    record.respin = respin;
    report.add(record);
  }
  EXPECT_EQ(report.failing.begin()->second.first_respin, 2u);
}

// Five seeds of a thousand would be all green.
TEST(CampaignReports, OfAnInterruptedOneSaySo) {
  CampaignReport report;
  report.interrupted = true;
  EXPECT_TRUE(to_junit(report, {}, "").contains("failures=\"1\""));
}

// A campaign that fails at every seed would fill a disk with the same.
TEST(Campaign, StopsAfterSoManyFailures) {
  CampaignOptions options = campaign_of(1000, break_rules, 1);
  options.failures_max = 5;
  const CampaignReport report = run(options);
  EXPECT_EQ(report.failures, 5u);
  EXPECT_LT(report.seeds, 20u);
}

// What was found would be lost with the process, or runs be counted twice when it goes on.
TEST_F(CampaignFiles, GoOnWhereTheyWereLeft) {
  CampaignOptions options = campaign_of(30, break_rules);
  options.simulation.setting = Setting::harsh;
  const CampaignReport whole = run(options);
  options.file = file("a");
  options.play = [](const SimulationOptions& one) { return break_rules(one); };
  (void)run(options);
  const std::string lines = content("a");
  // A kill in the middle of a line, anywhere.
  for (const std::size_t cut : {lines.size() / 3, lines.size() / 2, lines.size() - 1}) {
    write("b", lines.substr(0, cut));
    CampaignOptions rest;
    rest.jobs = 2;
    rest.failures_max = 0;
    rest.play = break_rules;
    rest.file = file("b");
    rest.resume = true;
    const CampaignReport resumed = run(rest);
    expect_alike(whole, resumed);
    EXPECT_EQ(resumed.simulation.setting, Setting::harsh) << "the file says what its runs are";
    const auto again = read_campaign(file("b"));
    ASSERT_TRUE(again.has_value()) << again.error();
    expect_alike(whole, again->report);
  }
}

// The work of a night would be divided by the seconds since the morning.
TEST_F(CampaignFiles, RatesAreOfWhatRanSinceTheyWereResumed) {
  CampaignOptions options = campaign_of(4, break_rules, 0);
  options.file = file("a");
  options.failures_max = 1;
  ASSERT_EQ(run(options).seeds, 3u);
  options.resume = true;
  CampaignReport resumed = run(options);
  ASSERT_EQ(resumed.seeds, 4u);
  resumed.wall_seconds = 2;
  EXPECT_EQ(resumed.seeds_per_second(), 0.5);
  EXPECT_EQ(resumed.events_per_second(), (1000 - 4) / 2.0);
}

// A search that goes on could have forgotten what it had learned, or run again what it had run.
TEST_F(CampaignFiles, ASearchGoesOnAsItWouldHave) {
  CampaignOptions options = campaign_of(120, even_shapes_are_rich, 0);
  options.strategy = Strategy::novelty;
  options.seeds.shard = options.seeds.shards = 3;
  options.file = file("a");
  const CampaignReport whole = run(options);
  EXPECT_EQ(whole.seeds, 40u);
  const std::string lines = content("a");
  for (const std::size_t cut : {lines.size() / 3, lines.size() / 2, lines.size()}) {
    write("b", lines.substr(0, cut));
    CampaignOptions rest = campaign_of(1, even_shapes_are_rich, 0);
    rest.file = file("b");
    rest.resume = true;
    expect_alike(whole, run(rest));
    EXPECT_EQ(content("b"), lines);
  }
}

// A campaign that was started again by mistake would overwrite what the first found.
TEST_F(CampaignFiles, AreNotOverwritten) {
  CampaignOptions options = campaign_of(3);
  options.file = file("a");
  (void)run(options);
  const auto again = run_campaign(options, {});
  ASSERT_FALSE(again.has_value());
  EXPECT_NE(again.error().find("exists"), std::string::npos) << again.error();
}

// Shards would leave seeds out, or run some twice; and a seed that is another run on another machine would not be noticed.
TEST_F(CampaignFiles, ShardsMergeIntoTheWhole) {
  const CampaignReport whole = run(campaign_of(31, break_rules));
  std::vector<std::string> files;
  for (std::uint32_t shard = 1; shard <= 3; ++shard) {
    CampaignOptions options = campaign_of(31, break_rules);
    options.seeds.shard = shard;
    options.seeds.shards = 3;
    files.push_back(file("shard" + std::to_string(shard)));
    options.file = files.back();
    (void)run(options);
  }
  auto merged = merge_campaigns(files);
  ASSERT_TRUE(merged.has_value()) << merged.error();
  expect_alike(whole, *merged);
  EXPECT_TRUE(whole.wall_seconds.has_value());
  EXPECT_FALSE(merged->wall_seconds.has_value()) << "nobody ran them together";
  EXPECT_TRUE(merged->gaps.empty());
  EXPECT_EQ(merge_campaigns({files[0], files[2]}).value().gaps,
            std::vector<std::string>{"2 of 3 shards are there, and not 2/3"});
  CampaignOptions unsharded = campaign_of(31, break_rules);
  unsharded.file = file("unsharded");
  (void)run(unsharded);
  EXPECT_TRUE(merge_campaigns({files[0], unsharded.file}).value().gaps.empty());
  const std::string cut = file("cut");
  std::filesystem::copy_file(files[0], cut);
  std::filesystem::resize_file(cut, std::filesystem::file_size(cut) - 1);
  EXPECT_EQ(merge_campaigns({cut, files[1], files[2]}).value().gaps,
            std::vector<std::string>{"'" + cut + "' has 10 of its 11 seeds"});
  files.push_back(files.front());  // the same once more changes nothing
  merged = merge_campaigns(files);
  ASSERT_TRUE(merged.has_value()) << merged.error();
  expect_alike(whole, *merged);

  CampaignOptions other = campaign_of(31, [](const SimulationOptions& options) {
    RunReport report = pretend(options);
    report.chain += options.seed == 17 ? 1 : 0;
    return report;
  });
  other.file = file("other");
  (void)run(other);
  files.push_back(other.file);
  merged = merge_campaigns(files);
  ASSERT_TRUE(merged.has_value()) << merged.error();
  EXPECT_EQ(count_of(*merged, FailureClass::determinism), 1u);
  make_older("other");
  EXPECT_EQ(count_of(merge_campaigns(files).value(), FailureClass::determinism), 0u)
      << "other sources make other runs";

  CampaignOptions harsh = campaign_of(3);
  harsh.simulation.setting = Setting::harsh;
  harsh.file = file("harsh");
  (void)run(harsh);
  files.push_back(harsh.file);
  EXPECT_FALSE(merge_campaigns(files).has_value()) << "campaigns of other options say nothing together";
}

// What one machine found at a run's end would be lost behind another one that did not, and what is missing be told to people only.
TEST_F(CampaignFiles, MergeLosesNoFailureAndNoGap) {
  for (const bool fails : {false, true}) {
    CampaignOptions options = campaign_of(8, fails ? break_rules : pretend);
    options.seeds.shards = 2;
    options.file = file(fails ? "bad" : "good");
    (void)run(options);
  }
  const CampaignReport merged = merge_campaigns({file("good"), file("bad")}).value();
  EXPECT_EQ(merged.failures, 2u);
  expect_alike(merged, merge_campaigns({file("bad"), file("good"), file("bad")}).value());
  EXPECT_NE(to_junit(merged, {}, "").find("tests=\"4\" failures=\"3\""), std::string::npos);
  EXPECT_NE(to_json(merged, {}).find("\"gaps\":[\"1 of 2 shards"), std::string::npos);
}

// Seeds that passed before the code was changed would count for it.
TEST_F(CampaignFiles, GoOnWithTheirOwnBuildOnly) {
  CampaignOptions options = campaign_of(3);
  options.file = file("a");
  (void)run(options);
  make_older("a");
  const std::string before = content("a");
  options.resume = true;
  const auto resumed = run_campaign(options, {});
  ASSERT_FALSE(resumed.has_value());
  EXPECT_NE(resumed.error().find("from other sources"), std::string::npos) << resumed.error();
  EXPECT_EQ(content("a"), before);
}

// With another release of zstd some seeds are other runs; a merge would call that a lack of determinism.
TEST_F(CampaignFiles, OfOtherLibrariesAreAGap) {
  CampaignOptions options = campaign_of(2);
  options.file = file("a");
  (void)run(options);
  std::string bytes = content("a");
  write("b", bytes.replace(bytes.find("zstd 1"), 6, "zstd 0"));
  EXPECT_EQ(merge_campaigns({file("a"), file("b")}).value().gaps.size(), 1u);
  options.file = file("b");
  options.resume = true;
  EXPECT_FALSE(run_campaign(options, {}).has_value());
}

// A machine with yesterday's build would vouch for its share of the seeds.
TEST_F(CampaignFiles, OfAnotherBuildAreAGap) {
  for (const std::uint32_t number : {1u, 2u}) {
    CampaignOptions options = campaign_of(4);
    options.seeds.shard = number;
    options.seeds.shards = 2;
    options.file = file(std::to_string(number));
    (void)run(options);
  }
  const auto gaps = [this] { return merge_campaigns({file("1"), file("2")}).value().gaps; };
  EXPECT_TRUE(gaps().empty());
  make_older("2");
  EXPECT_EQ(gaps(), std::vector{"'" + file("2") + "' was run from other sources or libraries than '" +
                                file("1") + "'"});
  make_older("1");
  EXPECT_TRUE(gaps().empty()) << "any build may add them up";
}

// Whoever kills a worker would make a good seed fail; or a run that always takes all memory would be tried for ever.
TEST_F(CampaignFiles, AKillCountsWhenItComesAgain) {
  const CampaignReport report = run(campaign_of(6, [this](const SimulationOptions& options) {
    const bool once = options.seed == 6 && std::filesystem::create_directory(file("killed"));
    if (once || options.seed == 2) (void)raise(SIGKILL);
    return pretend(options);
  }));
  EXPECT_EQ(report.seeds, 6u);
  ASSERT_EQ(report.failures, 1u);
  EXPECT_EQ(report.failing.begin()->second.seed, 2u);
}

// Two that write into one file leave nothing that can be read.
TEST_F(CampaignFiles, HaveOneWriter) {
  CampaignOptions options = campaign_of(1);
  options.file = file("a");
  options.resume = true;
  {
    const auto running = CampaignFile::create(options.file, {});
    const auto second = run_campaign(options, {});
    ASSERT_FALSE(second.has_value());
    EXPECT_TRUE(second.error().contains("still running")) << second.error();
  }
  EXPECT_EQ(run(options).seeds, 1u);
}

// A report would name a trace that could not be written.
TEST_F(CampaignFiles, OnlyTracesThatAreThereAreNamed) {
  for (const bool possible : {false, true}) {
    CampaignOptions options = campaign_of(3, break_rules);
    options.simulation.cuts.storm = io::milliseconds(500);
    options.trace_directory = possible ? directory_.string() : file("none");
    EXPECT_EQ(run(options).failing.begin()->second.failure.trace.empty(), !possible);
  }
}

// What lies where a trace would go could be overwritten, or removed when a faster run is found.
TEST_F(CampaignFiles, TracesTakeNothingThatWasThere) {
  CampaignOptions options = campaign_of(1, [](const SimulationOptions& one) {
    SimulationOptions failing = one;
    failing.seed = 3;
    RunReport report = break_rules(failing);
    report.seed = one.seed;
    report.events = 100 - one.seed;
    return report;
  });
  options.jobs = 0;
  options.trace_directory = directory_.string();
  (void)run(options);
  write("seed-3.trace", "notes");
  options.seeds.last = 4;
  EXPECT_EQ(run(options).failing.begin()->second.failure.trace, file("seed-4.trace"));
  EXPECT_TRUE(std::filesystem::exists(file("seed-1.trace")));
  EXPECT_FALSE(std::filesystem::exists(file("seed-2.trace")));
  EXPECT_EQ(content("seed-3.trace"), "notes");
}

// One campaign would overwrite the trace that the report of another names.
TEST_F(CampaignFiles, TracesOfOtherOptionsHaveOtherNames) {
  CampaignOptions options = campaign_of(3, break_rules);
  options.trace_directory = directory_.string();
  std::set<std::string> names{run(options).failing.begin()->second.failure.trace};
  EXPECT_EQ(*names.begin(), file("seed-3.trace"));
  for (const int storm_ms : {400, 500}) {
    options.simulation.cuts.storm = io::milliseconds(storm_ms);
    names.insert(run(options).failing.begin()->second.failure.trace);
  }
  EXPECT_EQ(names.size(), 3u);
  for (const std::string& name : names) EXPECT_TRUE(std::filesystem::exists(name)) << name;
}

// A file that is damaged, or no campaign at all, would crash the reader or be counted as runs.
TEST_F(CampaignFiles, RefuseWhatTheyAreNot) {
  CampaignOptions options = campaign_of(3, break_rules);
  options.file = file("a");
  (void)run(options);
  const std::string good = content("a");
  const std::size_t head = good.find('\n') + 1;
  const auto refused = [&](const std::string& bytes) {
    write("b", bytes);
    const auto content = read_campaign(file("b"));
    return content ? std::string() : content.error();
  };
  EXPECT_EQ(refused(good), "");
  EXPECT_NE(refused(""), "");
  EXPECT_NE(refused("{}\n"), "");
  EXPECT_NE(refused("no json\n" + good), "");
  EXPECT_NE(refused(good.substr(0, head) + "{\"seed\":1}\n").find("line 2"), std::string::npos);
  EXPECT_NE(refused(good.substr(0, head) + std::string(kRunLineBytesMax + 1, 'x') + "\n"), "");
  EXPECT_TRUE(refused(good + R"({"seed":1,"chain":"0","events":1,"sim_ns":9223372036854775808})" + "\n")
                  .contains("sim_ns"));
  const std::string deep = "{\"a\":" + std::string(200'000, '[') + std::string(200'000, ']') + ",\"b\":1}\n";
  EXPECT_NE(refused(deep), "");
  EXPECT_NE(refused(good + deep), "");
  // Any one byte of it may be another.
  for (std::size_t i = 0; i < good.size(); ++i) {
    std::string bytes = good;
    bytes[i] = '9';
    (void)refused(bytes);
  }
}

// A fault that never struck would be left out of the report; or one that cannot would fail a campaign.
TEST(CampaignReports, MissWhatCouldHaveHappened) {
  using enum sim::FaultKind;
  using Names = std::vector<std::string>;
  CampaignReport report;
  report.seeds = 2000;
  report.simulation.faults = {disk_crash_torn, net_corrupt, admin_snapshot};
  EXPECT_EQ(missing_faults(report), (Names{"net.corrupt", "admin.snapshot"}));
  report.simulation.wire = Wire::values;
  EXPECT_EQ(missing_faults(report), Names{"admin.snapshot"});
  const std::vector<Cell> never = never_visited(report);
  EXPECT_EQ(std::ranges::count(never, admin_snapshot, &Cell::kind), std::ssize(never));
  EXPECT_EQ(std::ranges::count(never, Cell{admin_snapshot, Phase::voting, Standing::candidate}), 1);
  report.simulation.nodes = 1;
  EXPECT_EQ(missing_faults(report), Names());
}

// Who names many faults could be told that one is missing, and not that the others have crowded it out.
TEST(CampaignReports, SayWhenAFaultWasCrowdedOut) {
  CampaignReport report;
  report.faults[sim::FaultKind::disk_lying_sync] = {.armed = 2492, .downgraded = 2439};
  report.faults[sim::FaultKind::disk_rot] = {.armed = 100, .fired = 90, .downgraded = 10};
  EXPECT_TRUE(advice_on_missing(report, "disk.lying_sync").contains("downgraded"));
  EXPECT_FALSE(advice_on_missing(report, "disk.rot").contains("downgraded"));
  EXPECT_FALSE(advice_on_missing(report, "rare.node.wakes_early").contains("downgraded"));
}

// A search that returns to few shapes could be failed for what none of them arms.
TEST(CampaignReports, OweCoverageByShapesNotByRuns) {
  CampaignReport report;
  report.simulation.faults = {sim::FaultKind::admin_snapshot};
  RunRecord record;
  for (record.seed = 1; record.seed < 1000; ++record.seed) {
    for (const std::uint64_t respin : {0, 1}) {
      record.respin = respin;
      report.add(record);
    }
  }
  EXPECT_TRUE(missing_faults(report).empty());
  record.respin = 0;
  report.add(record);
  EXPECT_EQ(missing_faults(report), std::vector<std::string>{"admin.snapshot"});
}

// Text of a failure could end the XML around it.
TEST(CampaignReports, AreWellFormedWhateverTheTextsAre) {
  CampaignReport report;
  SimulationOptions third;
  third.seed = 3;
  const RunRecord record = record_of(failing(pretend(third), "a<b&\"c", "x < y && \"z\"\n\x01\xff"));
  report.add(record);
  const std::string xml = to_junit(report, {"net.drop"}, "reel sim");
  EXPECT_EQ(xml.find("a<b"), std::string::npos);
  EXPECT_EQ(xml.find('\x01'), std::string::npos);
  EXPECT_NE(xml.find("tests=\"3\" failures=\"2\""), std::string::npos) << xml;
  EXPECT_NE(xml.find("x &lt; y &amp;&amp; &quot;z&quot;"), std::string::npos) << xml;
  EXPECT_NE(to_json(report, {}).find("\"first_seed\":3"), std::string::npos);
}

}  // namespace
}  // namespace reel::harness
