#include "harness/campaign/campaign_file.h"

#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <nlohmann/json.hpp>

#include "harness/shallow_json.h"

namespace reel::harness {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::uint64_t kVersion = 2;

std::string because(const std::string& what, const std::string& path) {
  return "cannot " + what + " the campaign file '" + path + "': " + std::strerror(errno);
}

std::string head_line(const CampaignHead& head) {
  Json json;
  json["reel_campaign"] = kVersion;
  json["first"] = head.seeds.first;
  json["last"] = head.seeds.last;
  json["shard"] = head.seeds.shard;
  json["shards"] = head.seeds.shards;
  json["strategy"] = name_of(head.strategy);
  json["sources"] = head.sources;
  json["options"] = head.simulation.to_map();
  return json.dump();
}

std::expected<CampaignHead, std::string> parse_head(std::string_view line) {
  const Json json = parse_shallow_json(line);
  if (!json.is_object() || !json.contains("reel_campaign")) return std::unexpected("it is no campaign file");
  if (json["reel_campaign"] != kVersion) return std::unexpected("it is of another version of campaign files");
  CampaignHead head;
  const auto number = [&](const char* key) -> std::uint64_t {
    return json.contains(key) ? whole_number(json[key]).value_or(0) : 0;
  };
  head.seeds.first = number("first");
  head.seeds.last = number("last");
  const std::uint64_t shard = number("shard");
  const std::uint64_t shards = number("shards");
  if (shard < 1 || shard > shards || shards > kShardsMax || head.seeds.first > head.seeds.last) {
    return std::unexpected("its seeds are no range, or its shard is none");
  }
  head.seeds.shard = static_cast<std::uint32_t>(shard);
  head.seeds.shards = static_cast<std::uint32_t>(shards);
  const Json named = json.value("strategy", Json(name_of(head.strategy)));
  const auto strategy = named.is_string() ? strategy_by_name(named.get<std::string>()) : std::nullopt;
  if (!strategy) return std::unexpected("its strategy is none that this build knows");
  head.strategy = *strategy;
  const Json sources = json.value("sources", Json());
  if (!sources.is_string()) return std::unexpected("it does not name its sources");
  head.sources = sources.get<std::string>();
  if (!json.contains("options") || !json["options"].is_object()) return std::unexpected("it has no options");
  std::map<std::string, std::string> options;
  for (const auto& [key, value] : json["options"].items()) {
    if (!value.is_string()) return std::unexpected("its option '" + key + "' is not a text");
    options[key] = value.get<std::string>();
  }
  auto simulation = SimulationOptions::from_map(options);
  if (!simulation) return std::unexpected(simulation.error());
  head.simulation = *std::move(simulation);
  return head;
}

// False: the file ends, or is too long a line. A last line without an end does not count.
bool next_line(std::istream& in, std::string& line) {
  line.clear();
  for (int c = in.get(); c != std::char_traits<char>::eof(); c = in.get()) {
    if (c == '\n') return true;
    line += static_cast<char>(c);
    if (line.size() > kRunLineBytesMax) return true;
  }
  return false;
}

}  // namespace

std::expected<CampaignContent, std::string> read_campaign(const std::string& path, CampaignReport so_far) {
  std::ifstream in(path, std::ios::binary);
  if (!in) return std::unexpected(because("read", path));
  auto content = read_campaign(in, std::move(so_far));
  if (!content) return std::unexpected("'" + path + "', " + content.error());
  return content;
}

std::expected<CampaignContent, std::string> read_campaign(std::istream& in, CampaignReport so_far) {
  const auto wrong = [](std::uint64_t number, const std::string& why) {
    return std::unexpected("line " + std::to_string(number) + ": " + why);
  };
  std::string line;
  if (!next_line(in, line)) return wrong(1, "it is no campaign file");
  auto head = parse_head(line);
  if (!head) return wrong(1, head.error());
  CampaignContent content;
  content.head = *std::move(head);
  content.report = std::move(so_far);
  content.report.simulation = content.head.simulation;
  content.whole_bytes = line.size() + 1;
  const std::uint64_t sources = std::hash<std::string>()(content.head.sources);
  RunLineReader reader;
  for (std::uint64_t number = 2; next_line(in, line); ++number) {
    const auto record = reader.read(line);
    if (!record) return wrong(number, record.error());
    const std::uint64_t fresh = content.report.add(*record, sources);
    if (content.head.strategy == Strategy::novelty) content.novelty.learn(*record, fresh);
    ++content.runs;
    content.whole_bytes += line.size() + 1;
  }
  content.names = reader.names();
  return content;
}

std::expected<CampaignFile, std::string> CampaignFile::create(const std::string& path,
                                                              const CampaignHead& head) {
  std::FILE* const file = std::fopen(path.c_str(), "wxe");
  if (file == nullptr && errno == EEXIST) {
    return std::unexpected("'" + path + "' exists: go on with it (--resume), or name another file");
  }
  if (file == nullptr) return std::unexpected(because("make", path));
  CampaignFile campaign(file, path, {});
  if (auto locked = campaign.lock(); !locked) return std::unexpected(locked.error());
  if (auto put = campaign.put(head_line(head)); !put) return std::unexpected(put.error());
  return campaign;
}

std::expected<CampaignFile, std::string> CampaignFile::resume(const std::string& path,
                                                              const CampaignContent& content) {
  std::FILE* const file = std::fopen(path.c_str(), "r+e");
  if (file == nullptr) return std::unexpected(because("go on with", path));
  CampaignFile campaign(file, path, RunLineWriter(content.names, content.report.situations));
  if (auto locked = campaign.lock(); !locked) return std::unexpected(locked.error());
  const auto whole = static_cast<off_t>(content.whole_bytes);
  if (ftruncate(fileno(file), whole) != 0 || fseeko(file, whole, SEEK_SET) != 0) {
    return std::unexpected(because("go on with", path));
  }
  return campaign;
}

// A file system that has no locks is no reason not to work.
std::expected<void, std::string> CampaignFile::lock() {
  if (flock(fileno(file_.get()), LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return {};
  return std::unexpected("the campaign of '" + path_ + "' is still running: wait for it, or interrupt it");
}

std::expected<void, std::string> CampaignFile::add(const RunRecord& record) {
  return put(writer_.line(record));
}

std::expected<void, std::string> CampaignFile::put(const std::string& line) {
  const bool written = std::fwrite(line.data(), 1, line.size(), file_.get()) == line.size() &&
                       std::fputc('\n', file_.get()) != EOF && std::fflush(file_.get()) == 0;
  if (!written) return std::unexpected(because("write to", path_));
  return {};
}

}  // namespace reel::harness
