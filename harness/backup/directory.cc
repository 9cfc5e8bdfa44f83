#include "harness/backup/directory.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <span>
#include <utility>

#include "harness/disk/sealed_repair.h"
#include "harness/process/durable_file.h"
#include "harness/shallow_json.h"
#include "node/cluster/commands.h"

namespace reel::harness {
namespace {

using nlohmann::ordered_json;
using segments::FileKind;
using segments::Position;

constexpr std::uintmax_t kManifestBytesMax = 256u << 20;
constexpr int kFormat = 2;
constexpr int kFormatWithoutCut = 1;  // each partition from its first transaction on
constexpr std::string_view kForcedRun = "forced-";
constexpr const char* kUnreadAdvice =
    "check its permissions and the device, and try again; only if it is lost for good, take it away and run "
    "`reel admin backup`";

ordered_json json_of(const BackupManifest& manifest) {
  ordered_json copied = ordered_json::array();
  for (const auto& [partition, range] : manifest.copied) {
    copied.push_back({{"partition", partition},
                      {"first_transaction", range.first.value},
                      {"next_transaction", range.next.value},
                      {"last_entry", range.last_entry.value}});
  }
  ordered_json readers = ordered_json::array();
  for (const ReaderMark& reader : manifest.readers) {
    readers.push_back(
        {{"group", reader.group}, {"partition", reader.partition}, {"next_transaction", reader.next.value}});
  }
  return {
      {"format", kFormat},  {"cluster", manifest.cluster},         {"partitions", manifest.partitions},
      {"copied", copied},   {"one_moment", manifest.one_moment},   {"suspect", manifest.suspect},
      {"readers", readers}, {"forced_at_s", manifest.forced_at_s}, {"opened_max", manifest.opened_max.value}};
}

// Of all its other fields, known or not, without white space.
std::string checksum_of(ordered_json json) {
  json.erase("checksum");
  const std::string text = json.dump();
  return fmt::format("{:016x}", io::digest64(std::as_bytes(std::span(text))));
}

struct NoSuchNumber {};

template <class Number>
Number number(const ordered_json& json) {
  const auto found = whole_number<Number>(json);
  if (!found) throw NoSuchNumber{};
  return *found;
}

// Of a field that earlier versions did not write.
std::uint64_t number_or_zero(const ordered_json& json, const char* key) {
  return json.contains(key) ? number<std::uint64_t>(json[key]) : 0;
}

// Of anything that claims to be one.
std::optional<BackupManifest> manifest_from(const ordered_json& json) {
  try {
    BackupManifest manifest;
    manifest.cluster = number<std::uint64_t>(json.at("cluster"));
    manifest.partitions = number<std::uint32_t>(json.at("partitions"));
    manifest.forced_at_s = number<std::uint32_t>(json.at("forced_at_s"));
    manifest.one_moment = json.value("one_moment", false);
    manifest.opened_max = Index(number_or_zero(json, "opened_max"));
    manifest.suspect = json.value("suspect", false);
    const auto known = [&](std::uint32_t partition) { return partition < manifest.partitions; };
    bool sound = manifest.cluster != 0 && manifest.partitions > 0 && manifest.partitions <= kGroupsMax;
    for (const ordered_json& one : json.at("copied")) {
      const auto partition = number<std::uint32_t>(one.at("partition"));
      const CopiedRange range{TxnId(number_or_zero(one, "first_transaction")),
                              TxnId(number<std::uint64_t>(one.at("next_transaction"))),
                              Index(number_or_zero(one, "last_entry"))};
      sound = sound && known(partition) && range.first <= range.next;
      // They came together, and a name may rot, too.
      sound = sound && one.contains("last_entry") == json.contains("checksum");
      manifest.copied[partition] = range;
    }
    for (const ordered_json& one : json.at("readers")) {
      manifest.readers.push_back({one.at("group").get<std::string>(),
                                  number<std::uint32_t>(one.at("partition")),
                                  TxnId(number<std::uint64_t>(one.at("next_transaction")))});
      const ReaderMark& reader = manifest.readers.back();
      sound = sound && known(reader.partition) && cluster::is_reader_group_name(reader.group);
    }
    if (sound) return manifest;
    return std::nullopt;
  } catch (const nlohmann::json::exception&) {
    return std::nullopt;
  } catch (const NoSuchNumber&) {
    return std::nullopt;
  }
}

std::expected<std::optional<BackupManifest>, std::string> read_manifest(Files& files) {
  const std::string path = files.path_of(kBackupManifest);
  const auto file = files.open(kBackupManifest, Files::Access::read);
  if (is_absent(file)) return std::nullopt;
  const std::string damaged =
      path + " is damaged: remove it, and run `reel admin backup` into the directory again";
  if (!file) return std::unexpected(cannot_be(path, "opened", file.error()) + ": " + kUnreadAdvice);
  if ((*file)->size() > kManifestBytesMax) return std::unexpected(damaged);
  const auto text = (*file)->read(0, (*file)->size());
  if (!text) return std::unexpected(path + " cannot be read: " + kUnreadAdvice);
  const ordered_json json = parse_shallow_json(std::string(text->text()));
  if (!json.is_object()) return std::unexpected(damaged);
  if (json.contains("checksum") && json["checksum"] != checksum_of(json)) return std::unexpected(damaged);
  const ordered_json format = json.value("format", ordered_json());
  if (format != kFormat && format != kFormatWithoutCut) {
    if (!json.contains("checksum")) return std::unexpected(damaged);  // later versions have one
    return std::unexpected(path + " is of another version: use the `reel` that made it");
  }
  auto manifest = manifest_from(json);
  if (!manifest) return std::unexpected(damaged);
  return manifest;
}

// What seals alone do not tell: that a partition begins late, or ends early.
void look_for_missing(BackupDirectory& backup) {
  const auto add = [&](GroupId group, const Position& from, Index last) {
    const segments::FileName name{group, FileKind::segment, from.entry.index + 1};
    const std::string file = text_of(name);
    const bool told = std::ranges::any_of(backup.findings,
                                          [&](const SealedFinding& finding) { return finding.file == file; });
    if (told) return;
    backup.findings.push_back({file, std::nullopt, kNoSuchFile, group, FileKind::segment, name.index, last});
  };
  for (const auto& [group, segments] : backup.segments) {
    for (const BackupDirectory::Gap& gap : backup.gaps(group)) add(group, gap.begin, gap.end.entry.index);
  }
  if (!backup.manifest) return;
  for (const auto& [partition, range] : backup.manifest->copied) {
    const GroupId group(partition + 1);
    const Position end = backup.end(group);
    if (end.next_id < range.next || end.entry.index < range.last_entry) add(group, end, Index());
  }
}

std::string name_of_forced_run(std::uint32_t at_s) { return std::string(kForcedRun) + std::to_string(at_s); }

std::optional<std::uint32_t> forced_run_from(std::string_view name) {
  if (!name.starts_with(kForcedRun)) return std::nullopt;
  std::uint32_t at_s = 0;
  std::from_chars(name.data() + kForcedRun.size(), name.data() + name.size(), at_s);
  return name == name_of_forced_run(at_s) ? std::optional(at_s) : std::nullopt;
}

bool is_unfinished(std::string_view name) {
  if (segments::successor_from(name)) return true;
  if (!name.ends_with(kUnfinished)) return false;
  name.remove_suffix(std::string_view(kUnfinished).size());
  return name == kBackupManifest || forced_run_from(name);
}

std::expected<void, std::string> remove_unfinished(Files& files) {
  const auto names = files.list();
  if (!names) return std::unexpected(files.path() + ": " + names.error().message());
  const auto belongs = [](const std::string& name) {
    return name == kBackupManifest || segments::name_from(name) || forced_run_from(name) ||
           is_unfinished(name);
  };
  if (!std::ranges::all_of(*names, belongs))
    return std::unexpected(files.path() +
                           " holds something else: give a directory that is empty, or a backup");
  for (const std::string& name : *names) {
    if (is_unfinished(name)) std::ignore = files.remove(name);  // it only takes room
  }
  return {};
}

}  // namespace

Position BackupDirectory::end(GroupId group) const {
  const auto it = segments.find(group);
  return it == segments.end() ? Position{} : it->second.back().seal.summary.end;
}

std::optional<CopiedRange> BackupDirectory::promised(GroupId group) const {
  if (!manifest || !manifest->copied.contains(group.value - 1)) return std::nullopt;
  return manifest->copied.at(group.value - 1);
}

TxnId BackupDirectory::cut(GroupId group) const {
  if (!manifest) return end(group).next_id;
  return std::min(promised(group).value_or(CopiedRange{}).next, end(group).next_id);
}

std::vector<BackupDirectory::Gap> BackupDirectory::gaps(GroupId group) const {
  std::vector<Gap> gaps;
  const auto it = segments.find(group);
  if (it == segments.end()) return gaps;
  Position at;
  for (const SealedFile& file : it->second) {
    const segments::Summary& summary = file.seal.summary;
    if (summary.begin != at) gaps.push_back({at, summary.begin});
    at = summary.end;
  }
  return gaps;
}

std::uint32_t BackupDirectory::forced_at_s(bool unfinished) const {
  const std::uint32_t finished = manifest ? manifest->forced_at_s : 0;
  return unfinished && !forced_runs.empty() ? std::max(finished, *forced_runs.rbegin()) : finished;
}

std::uint64_t BackupDirectory::cluster() const {
  if (manifest) return manifest->cluster;
  return segments.empty() ? 0 : segments.begin()->second.front().seal.stamp.cluster.value;
}

std::expected<BackupDirectory, std::string> open_backup(Files& files) {
  auto manifest = read_manifest(files);
  auto sealed = read_sealed_files(files, false);
  if (!sealed) return std::unexpected(sealed.error());
  if (!manifest) return std::unexpected(manifest.error());
  BackupDirectory backup{files, std::move(*manifest), {}, std::move(sealed->findings), {}};
  for (const std::string& name : sealed->names) {
    if (const auto at_s = forced_run_from(name)) backup.forced_runs.insert(*at_s);
  }
  for (SealedFile& file : sealed->files) {
    const bool ours = file.seal.stamp.node == NodeId() && file.seal.summary.kind == FileKind::segment;
    if (!ours)
      return std::unexpected(files.path() + " is a node's directory, and no backup: give another one");
    backup.segments[file.seal.summary.group].push_back(std::move(file));
  }
  for (const auto& [group, segments] : backup.segments) {
    for (const SealedFile& file : segments) {
      if (file.seal.stamp.cluster.value != backup.cluster()) {
        return std::unexpected(files.path_of(text_of(file.seal.summary.name())) +
                               " is of another cluster than the rest: take it away");
      }
    }
  }
  look_for_missing(backup);
  return backup;
}

std::expected<BackupDirectory, std::string> open_for_writing(Files& files, io::ClusterId cluster) {
  if (const auto removed = remove_unfinished(files); !removed) return std::unexpected(removed.error());
  // A run that was killed may have left a name that is not durable, and this one builds on it.
  if (const auto synced = sync_directory(files); !synced) return std::unexpected(synced.error());
  auto backup = open_backup(files);
  if (!backup) return backup;
  if (backup->cluster() != 0 && backup->cluster() != cluster.value) {
    return std::unexpected(files.path() + " is a backup of cluster " + std::to_string(backup->cluster()) +
                           ", and this is " + std::to_string(cluster.value) + ": give another directory");
  }
  if (const auto mended = mend_seals_and_indexes(*backup, cluster); !mended)
    return std::unexpected(mended.error());
  return backup;
}

std::expected<void, std::string> mend_seals_and_indexes(const BackupDirectory& backup,
                                                        io::ClusterId cluster) {
  if (backup.findings.empty()) return {};
  SealedDirectory sealed;
  for (const auto& [group, segments] : backup.segments) {
    sealed.files.insert(sealed.files.end(), segments.begin(), segments.end());
  }
  const segments::Stamp owner{cluster, NodeId(), Incarnation()};
  const auto mended = repair_sealed_files(backup.files, sealed, owner, false);
  if (!mended) return std::unexpected(mended.error());
  return {};
}

std::expected<void, std::string> write_manifest(Files& files, const BackupManifest& manifest) {
  ordered_json json = json_of(manifest);
  json["checksum"] = checksum_of(json);
  const std::string text = json.dump(1) + "\n";
  return write_durably(files, kBackupManifest, {std::as_bytes(std::span(text.data(), text.size()))});
}

std::expected<void, std::string> add_forced_run(Files& files, std::uint32_t forced_at_s) {
  return write_durably(files, name_of_forced_run(forced_at_s), {});
}

void remove_forced_run(Files& files, std::uint32_t forced_at_s) {
  std::ignore = files.remove(name_of_forced_run(forced_at_s));
}

const char* advice_for(const SealedFinding& finding) {
  if (finding.is_unread && finding.first != Index()) return kUnreadAdvice;
  return asks_for_removal(finding)
             ? "remove the file, then run `reel admin backup` again while the cluster has that history"
             : "run `reel admin backup` again while the cluster has that history";
}

bool asks_for_removal(const SealedFinding& finding) {
  return finding.verdict != kNoSuchFile && finding.first != Index() && !finding.is_unread;
}

}  // namespace reel::harness
