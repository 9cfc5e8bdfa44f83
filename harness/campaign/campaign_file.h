// Campaign files: what a campaign has found so far, a line for each run, so that it can be interrupted, resumed, spread over
// machines and merged. The first line says which campaign it is; a line that a killed process left unfinished is dropped when
// the campaign goes on, and its seed runs again.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <expected>
#include <iosfwd>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "harness/campaign/campaign_report.h"
#include "harness/campaign/run_record.h"
#include "harness/campaign/search.h"
#include "harness/simulation/libraries.h"

namespace reel::harness {

inline constexpr std::uint32_t kShardsMax = 65536;
inline constexpr std::uint64_t kNoLastSeed = UINT64_MAX - 1;  // of a campaign that ends by time

// Seeds A..B, of which shard I of N takes every Nth.
struct SeedRange {
  std::uint64_t first = 1;
  std::uint64_t last = 1;   // inclusive
  std::uint32_t shard = 1;  // 1 … shards
  std::uint32_t shards = 1;

  bool takes(std::uint64_t seed) const { return (seed - first) % shards == shard - 1; }
  // Of all seeds there are, one less.
  std::uint64_t count() const {
    return last - first < shard - 1 ? 0 : std::min((last - first - (shard - 1)) / shards, UINT64_MAX - 1) + 1;
  }
  bool operator==(const SeedRange&) const = default;
};

// Of the sources that decide what a seed's run is, as they were when this program was built; the same with every compiler.
[[nodiscard]] const char* source_digest();

// Those, and the libraries that decide it, too.
[[nodiscard]] inline std::string sources_here() { return source_digest() + (" with " + libraries()); }

struct CampaignHead {
  SimulationOptions simulation;  // its seed means nothing
  SeedRange seeds;
  Strategy strategy = Strategy::uniform;
  std::string sources = sources_here();
};

struct CampaignContent {
  CampaignHead head;
  CampaignReport report;
  NoveltySearch novelty;           // as these runs have left it
  std::vector<std::string> names;  // of marks, as the file numbers them
  std::uint64_t runs = 0;          // in this file
  std::uint64_t whole_bytes = 0;   // up to the last whole line
};
// Adds its runs to those of `so_far`. The error is a sentence that names the line.
[[nodiscard]] std::expected<CampaignContent, std::string> read_campaign(const std::string& path,
                                                                        CampaignReport so_far = {});
[[nodiscard]] std::expected<CampaignContent, std::string> read_campaign(std::istream& in,
                                                                        CampaignReport so_far = {});

class CampaignFile {
 public:
  // A new file, or, with what read_campaign() found, the rest of one. The error is a sentence; a new campaign overwrites
  // nothing, and a file has one writer at a time.
  [[nodiscard]] static std::expected<CampaignFile, std::string> create(const std::string& path,
                                                                       const CampaignHead& head);
  [[nodiscard]] static std::expected<CampaignFile, std::string> resume(const std::string& path,
                                                                       const CampaignContent& content);

  // The error is a sentence: what was found is not in the file.
  [[nodiscard]] std::expected<void, std::string> add(const RunRecord& record);

 private:
  struct Close {
    void operator()(std::FILE* file) const { std::fclose(file); }
  };
  CampaignFile(std::FILE* file, std::string path, RunLineWriter writer)
      : file_(file), path_(std::move(path)), writer_(std::move(writer)) {}
  [[nodiscard]] std::expected<void, std::string> lock();
  [[nodiscard]] std::expected<void, std::string> put(const std::string& line);

  std::unique_ptr<std::FILE, Close> file_;
  std::string path_;
  RunLineWriter writer_;
};

}  // namespace reel::harness
