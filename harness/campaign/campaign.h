// A campaign: many seeds on several processes. What it finds does not depend on how many there are, only the order does.
//
// A run that breaks an oracle, dies, hangs, or is another run the second time (one in twenty is repeated) is a failure of its
// seed; the campaign goes on. Failures of one signature count as one bug, and the fastest failing run is kept and recorded.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <string>
#include <vector>

#include "harness/campaign/campaign_file.h"
#include "harness/campaign/campaign_report.h"
#include "harness/campaign/search.h"
#include "harness/campaign/workers.h"

namespace reel::harness {

struct CampaignOptions {
  SimulationOptions simulation;  // its seed is replaced
  SeedRange seeds;
  Strategy strategy = Strategy::uniform;  // others stop after as many runs as there are seeds
  std::uint32_t jobs =
      1;               // processes; 0: none but this one, and then a run that dies takes the campaign with it
  double minutes = 0;  // > 0: stop starting seeds after this long
  std::string trace_directory;          // failing runs are recorded here; empty: not recorded
  std::uint32_t failures_max = 20;      // stop starting seeds after so many failing ones; 0: never
  std::uint32_t cpu_seconds_max = 300;  // of a run; what takes longer counts as dead
  std::string file;                     // keeps what was found (campaign_file.h); empty: nowhere
  bool resume = false;                  // the file exists, and the campaign is the one that it names
  Play play = simulate;
  // How often it was told to stop: once, after the runs that are under way; twice, without them.
  std::function<int()> interruptions = [] { return 0; };
};

// `progress` is called once its file is open, then several times a second; it may be empty. The error is a sentence about the file.
[[nodiscard]] std::expected<CampaignReport, std::string> run_campaign(
    const CampaignOptions& options, const std::function<void(const CampaignReport&)>& progress);

// How a campaign runs this seed: of 1 to 20 one twice, of 21 to 40 one, and so on; for each respin another one.
[[nodiscard]] Job job_for(std::uint64_t seed, std::uint64_t respin);

// Several campaigns of the same options as one. The error is a sentence. Files from different sources are a gap.
[[nodiscard]] std::expected<CampaignReport, std::string> merge_campaigns(
    const std::vector<std::string>& files);

}  // namespace reel::harness
