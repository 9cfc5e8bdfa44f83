#include "harness/campaign/campaign.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <filesystem>
#include <set>
#include <tuple>

#include "harness/campaign/workers.h"
#include "harness/replay/recording.h"
#include "io/ports/checksum.h"
#include "io/ports/hex.h"

namespace reel::harness {
namespace {

using Clock = std::chrono::steady_clock;

class Campaign {
 public:
  explicit Campaign(const CampaignOptions& options,
                    const std::function<void(const CampaignReport&)>& progress)
      : options_(options), progress_(progress), next_(options.seeds.first), start_(Clock::now()) {
    report_.simulation = options.simulation;
  }

  std::expected<CampaignReport, std::string> run() {
    if (auto opened = open_file(); !opened) return std::unexpected(opened.error());
    tick();
    work([this] { return take_job(); },
         [this](const Job& job, RunRecord record) { done(job, std::move(record)); });
    for (auto& [signature, kind] : report_.failing) {
      std::error_code ignored;
      if (!std::filesystem::is_regular_file(kind.failure.trace, ignored)) kind.failure.trace.clear();
    }
    report_.wall_seconds = seconds_so_far();
    report_.interrupted = options_.interruptions() != 0;
    if (!broken_.empty()) return std::unexpected(broken_);
    return std::move(report_);
  }

 private:
  double seconds_so_far() const { return std::chrono::duration<double>(Clock::now() - start_).count(); }

  void work(const Workers::Next& next, const Workers::Done& ended) {
    if (options_.jobs > 0) {
      Workers workers(options_.simulation, options_.play, {options_.jobs, options_.cpu_seconds_max});
      return workers.run(next, ended, [this] { return tick(); });
    }
    while (const auto job = next()) {
      ended(*job, do_job(options_.simulation, options_.play, *job));
      tick();
    }
  }

  std::expected<void, std::string> open_file() {
    if (options_.file.empty()) return {};
    if (!options_.resume) {
      auto made =
          CampaignFile::create(options_.file, {options_.simulation, options_.seeds, options_.strategy});
      if (!made) return std::unexpected(made.error());
      file_.emplace(*std::move(made));
      return {};
    }
    auto content = read_campaign(options_.file);
    if (!content) return std::unexpected(content.error());
    // What other code has passed says nothing of this.
    if (content->head.sources != sources_here()) {
      return std::unexpected(
          "'" + options_.file +
          "' was run from other sources or libraries: go on with the build that began it, or begin anew");
    }
    if (content->head.seeds.last == kNoLastSeed && options_.minutes == 0)
      return std::unexpected("'" + options_.file + "' has no last seed: give --minutes");
    auto opened = CampaignFile::resume(options_.file, *content);
    if (!opened) return std::unexpected(opened.error());
    file_.emplace(*std::move(opened));
    options_.simulation = content->head.simulation;
    options_.seeds = content->head.seeds;
    options_.strategy = content->head.strategy;
    next_ = options_.seeds.first;
    begun_ = content->runs;
    novelty_ = std::move(content->novelty);
    report_ = std::move(content->report);
    report_.resumed = {report_.seeds, report_.failures, report_.events};
    return {};
  }

  // Recordings come first: they are few, and the report names them, also that of a run that was interrupted.
  std::optional<Job> take_job() {
    if (!broken_.empty()) return std::nullopt;
    if (!recordings_.empty()) {
      Job job = recordings_.front();
      recordings_.pop_front();
      return job;
    }
    if (options_.interruptions() != 0) return std::nullopt;
    if (options_.minutes > 0 && seconds_so_far() > options_.minutes * 60) return std::nullopt;
    if (options_.failures_max != 0 && report_.failures - report_.resumed.failures >= options_.failures_max)
      return std::nullopt;
    if (options_.strategy == Strategy::novelty) {
      // As many runs as the range has seeds, whatever they are of.
      if (begun_ >= options_.seeds.count()) return std::nullopt;
      if (const auto again = novelty_.next(begun_++)) return job_for(again->first, again->second);
    }
    while (!exhausted_ && (!options_.seeds.takes(next_) || report_.has(next_))) advance();
    if (exhausted_) return std::nullopt;
    Job job = job_for(next_, 0);
    advance();
    return job;
  }

  void advance() {
    exhausted_ = next_ == options_.seeds.last;
    ++next_;
  }

  void done(const Job& job, RunRecord record) {
    if (!job.record_as.empty()) return;  // it is judged already
    std::string signature;
    if (record.failure) {
      signature = record.failure->signature;
      if (!options_.trace_directory.empty() && record.failure->kind != FailureClass::crash) {
        if (const std::string path = trace_of(job); !is_there(path) || read_trace(path))
          record.failure->trace = path;
      }
    }
    const std::uint64_t fresh = report_.add(record);
    if (options_.strategy == Strategy::novelty) novelty_.learn(record, fresh);
    if (file_) {
      if (auto added = file_->add(record); !added) broken_ = added.error();
    }
    if (signature.empty() || options_.trace_directory.empty()) return;
    // The one that is kept now is this one: it has a recording, and the one before it needs none any more.
    const FailureKind& kind = report_.failing.at(signature);
    if (kind.seed != record.seed || kind.respin != record.respin || kind.failure.trace.empty()) return;
    std::string& recorded = recorded_[signature];
    if (!recorded.empty()) {
      std::erase_if(recordings_, [&](const Job& waiting) { return waiting.record_as == recorded; });
      std::error_code ignored;
      std::filesystem::remove(recorded, ignored);
    }
    recorded = is_there(kind.failure.trace) ? "" : kind.failure.trace;
    recordings_.push_back({record.seed, record.respin, false, kind.failure.trace});
  }

  static bool is_there(const std::string& path) {
    std::error_code ignored;
    return std::filesystem::exists(path, ignored);
  }

  // Campaigns may share the directory: with other options a seed is another run.
  std::string trace_of(const Job& job) const {
    std::string name = "seed-" + std::to_string(job.seed);
    if (job.respin != 0) name += "-" + std::to_string(job.respin);
    if (const auto options = options_.simulation.to_map(); options != SimulationOptions().to_map()) {
      io::Hasher hasher;
      for (const auto& [key, value] : options)
        hasher.add(std::as_bytes(std::span(key))).add(std::as_bytes(std::span(value)));
      name += "." + io::hex(hasher.value() >> 32, 8);
    }
    return options_.trace_directory + "/" + name + ".trace";
  }

  bool tick() {
    report_.wall_seconds = seconds_so_far();
    if (progress_) progress_(report_);
    return options_.interruptions() < 2;
  }

  CampaignOptions options_;
  std::function<void(const CampaignReport&)> progress_;
  std::uint64_t next_;
  bool exhausted_ = false;
  Clock::time_point start_;
  std::optional<CampaignFile> file_;
  std::string broken_;  // why the file cannot be written any more
  NoveltySearch novelty_;
  std::uint64_t begun_ = 0;  // runs of a search for novelty
  std::deque<Job> recordings_;
  std::map<std::string, std::string> recorded_;  // by signature; only files that this campaign has made
  CampaignReport report_;
};

void name_missing_shards(const std::vector<SeedRange>& ranges, std::vector<std::string>& gaps) {
  std::map<std::tuple<std::uint64_t, std::uint64_t, std::uint32_t>, std::set<std::uint32_t>> given;
  for (const SeedRange& range : ranges) given[{range.first, range.last, range.shards}].insert(range.shard);
  for (const auto& [range, shards] : given) {
    const std::uint32_t all = std::get<2>(range);
    const auto covers = [&wanted = range](const auto& other) {
      const auto [first, last, count] = other.first;
      const bool has_all = other.second.size() == count && last != kNoLastSeed;
      return has_all && first <= std::get<0>(wanted) && std::get<1>(wanted) <= last;
    };
    if (shards.size() == all || std::ranges::any_of(given, covers)) continue;
    std::uint32_t first = 1;
    while (shards.contains(first)) ++first;
    gaps.push_back(fmt::format("{} of {} shards are there, and not {}/{}", shards.size(), all, first, all));
  }
}

}  // namespace

Job job_for(std::uint64_t seed, std::uint64_t respin) {
  constexpr std::uint64_t kRepeatOneIn = 20;
  // Not always the same one of the twenty: a shard takes every Nth seed, and would have all of them or none.
  const std::uint64_t place = io::keyed_hash(respin, {(seed - 1) / kRepeatOneIn}) % kRepeatOneIn;
  return {seed, respin, seed % kRepeatOneIn == place};
}

std::expected<CampaignReport, std::string> run_campaign(
    const CampaignOptions& options, const std::function<void(const CampaignReport&)>& progress) {
  return Campaign(options, progress).run();
}

std::expected<CampaignReport, std::string> merge_campaigns(const std::vector<std::string>& files) {
  std::string sources;  // of the first
  std::optional<CampaignContent> merged;
  std::vector<std::string> gaps;
  std::vector<SeedRange> ranges;
  for (const std::string& path : files) {
    // Read one by one into the same report: a seed that two of them ran must have been the same run.
    auto content = read_campaign(path, merged ? std::move(merged->report) : CampaignReport());
    if (!content) return std::unexpected(content.error());
    if (merged && content->head.simulation.to_map() != merged->head.simulation.to_map()) {
      return std::unexpected("'" + path + "' is a campaign of other options than '" + files.front() + "'");
    }
    const SeedRange& seeds = ranges.emplace_back(content->head.seeds);
    if (seeds.last != kNoLastSeed && content->runs < seeds.count())
      gaps.push_back(fmt::format("'{}' has {} of its {} seeds", path, content->runs, seeds.count()));
    if (seeds.last == kNoLastSeed && content->runs == 0) gaps.push_back("'" + path + "' has no run");
    if (!merged) sources = content->head.sources;
    if (content->head.sources != sources)
      gaps.push_back(
          fmt::format("'{}' was run from other sources or libraries than '{}'", path, files.front()));
    merged = *std::move(content);
  }
  if (!merged) return std::unexpected("there is nothing to merge");
  name_missing_shards(ranges, gaps);
  merged->report.gaps = std::move(gaps);
  return std::move(merged->report);
}

}  // namespace reel::harness
