#include "harness/backup/directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <span>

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

ordered_json json_of(const BackupManifest& manifest) {
  ordered_json copied = ordered_json::array();
  for (const auto& [partition, range] : manifest.copied) {
    copied.push_back({{"partition", partition},
                      {"first_transaction", range.first.value},
                      {"next_transaction", range.next.value}});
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

// Of anything that claims to be one.
std::optional<BackupManifest> manifest_from(const ordered_json& json) {
  try {
    BackupManifest manifest;
    manifest.cluster = json.at("cluster").get<std::uint64_t>();
    manifest.partitions = json.at("partitions").get<std::uint32_t>();
    manifest.forced_at_s = json.at("forced_at_s").get<std::uint32_t>();
    manifest.one_moment = json.value("one_moment", false);
    manifest.opened_max = Index(json.value("opened_max", std::uint64_t{0}));
    manifest.suspect = json.value("suspect", false);
    const auto known = [&](std::uint32_t partition) { return partition < manifest.partitions; };
    bool sound = manifest.cluster != 0 && manifest.partitions > 0 && manifest.partitions <= kGroupsMax;
    for (const ordered_json& one : json.at("copied")) {
      const auto partition = one.at("partition").get<std::uint32_t>();
      const CopiedRange range{TxnId(one.value("first_transaction", std::uint64_t{0})),
                              TxnId(one.at("next_transaction").get<std::uint64_t>())};
      sound = sound && known(partition) && range.first <= range.next;
      manifest.copied[partition] = range;
    }
    for (const ordered_json& one : json.at("readers")) {
      manifest.readers.push_back({one.at("group").get<std::string>(),
                                  one.at("partition").get<std::uint32_t>(),
                                  TxnId(one.at("next_transaction").get<std::uint64_t>())});
      const ReaderMark& reader = manifest.readers.back();
      sound = sound && known(reader.partition) && cluster::is_reader_group_name(reader.group);
    }
    if (sound) return manifest;
    return std::nullopt;
  } catch (const nlohmann::json::exception&) {
    return std::nullopt;
  }
}

std::expected<std::optional<BackupManifest>, std::string> read_manifest(
    const std::filesystem::path& directory) {
  const std::filesystem::path path = directory / kBackupManifest;
  std::error_code error;
  if (!std::filesystem::exists(path, error)) return std::nullopt;
  const std::string damaged =
      path.string() + " is damaged: remove it, and run `reel admin backup` into the directory again";
  if (std::filesystem::file_size(path, error) > kManifestBytesMax || error) return std::unexpected(damaged);
  std::ifstream in(path, std::ios::binary);
  const ordered_json json = parse_shallow_json(std::string(std::istreambuf_iterator<char>(in), {}));
  if (!json.is_object()) return std::unexpected(damaged);
  const ordered_json format = json.value("format", ordered_json());
  if (format != kFormat && format != kFormatWithoutCut) {
    return std::unexpected(path.string() + " is of another version: use the `reel` that made it");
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
  for (const auto& [group, files] : backup.segments) {
    for (const BackupDirectory::Gap& gap : backup.gaps(group)) add(group, gap.begin, gap.end.entry.index);
  }
  if (!backup.manifest) return;
  for (const auto& [partition, range] : backup.manifest->copied) {
    const GroupId group(partition + 1);
    if (backup.end(group).next_id < range.next) add(group, backup.end(group), Index());
  }
}

bool is_unfinished(const std::string& name) {
  return name == std::string(kBackupManifest) + kUnfinished || segments::successor_from(name);
}

// With those above it, so that a loss of power takes none of them. What cannot be made shows when it is opened.
std::expected<void, std::string> make_durably(const std::filesystem::path& directory) {
  std::error_code error;
  std::filesystem::path made;
  for (const std::filesystem::path& part : directory) {
    const std::string parent = made.empty() ? "." : made.string();
    made /= part;
    if (!std::filesystem::create_directory(made, error)) continue;
    if (auto synced = sync_directory(parent); !synced) return synced;
  }
  return {};
}

}  // namespace

Position BackupDirectory::end(GroupId group) const {
  const auto it = segments.find(group);
  return it == segments.end() ? Position{} : it->second.back().seal.summary.end;
}

TxnId BackupDirectory::cut(GroupId group) const {
  if (!manifest) return end(group).next_id;
  const auto copied = manifest->copied.find(group.value - 1);
  return copied == manifest->copied.end() ? TxnId() : std::min(copied->second.next, end(group).next_id);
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

std::uint64_t BackupDirectory::cluster() const {
  if (manifest) return manifest->cluster;
  return segments.empty() ? 0 : segments.begin()->second.front().seal.stamp.cluster.value;
}

std::expected<BackupDirectory, std::string> open_backup(const std::string& path) {
  auto manifest = read_manifest(path);
  if (!manifest) return std::unexpected(manifest.error());
  auto sealed = read_sealed_files(path, false);
  if (!sealed) return std::unexpected(sealed.error());
  BackupDirectory backup{path, std::move(*manifest), {}, std::move(sealed->findings)};
  for (SealedFile& file : sealed->files) {
    const bool ours = file.seal.stamp.node == NodeId() && file.seal.summary.kind == FileKind::segment;
    if (!ours) return std::unexpected(path + " is a node's directory, and no backup: give another one");
    backup.segments[file.seal.summary.group].push_back(std::move(file));
  }
  for (const auto& [group, files] : backup.segments) {
    for (const SealedFile& file : files) {
      if (file.seal.stamp.cluster.value != backup.cluster()) {
        return std::unexpected(path + "/" + text_of(file.seal.summary.name()) +
                               " is of another cluster than the rest: take it away");
      }
    }
  }
  look_for_missing(backup);
  return backup;
}

std::expected<BackupDirectory, std::string> open_and_mend_backup(const std::string& path) {
  auto backup = open_backup(path);
  if (!backup || backup->findings.empty()) return backup;
  SealedDirectory sealed;
  for (const auto& [group, files] : backup->segments) {
    sealed.files.insert(sealed.files.end(), files.begin(), files.end());
  }
  const segments::Stamp owner{io::ClusterId(backup->cluster()), NodeId(), Incarnation()};
  const auto mended = repair_sealed_files(path, sealed, owner, false);
  if (!mended) return std::unexpected(mended.error());
  return backup;
}

std::expected<void, std::string> write_manifest(const std::string& directory,
                                                const BackupManifest& manifest) {
  const std::string text = json_of(manifest).dump(1) + "\n";
  return write_durably(directory, kBackupManifest, {std::as_bytes(std::span(text.data(), text.size()))});
}

std::expected<BackupLock, std::string> BackupLock::take(const std::string& path) {
  std::error_code error;
  if (const auto made = make_durably(path); !made) return std::unexpected(made.error());
  const int handle = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (handle < 0) return std::unexpected(cannot_be(path, "opened"));
  BackupLock lock(handle);
  if (::flock(handle, LOCK_EX | LOCK_NB) != 0) {
    return std::unexpected(path + " is in use by another backup: wait for it, or give another directory");
  }
  bool strange = false;
  bool known = false;
  for (std::filesystem::directory_iterator it(path, error), end; !error && it != end; it.increment(error)) {
    const std::string name = it->path().filename().string();
    const bool part = name == kBackupManifest || segments::name_from(name) || is_unfinished(name);
    known = known || part;
    strange = strange || !part;
  }
  if (error) return std::unexpected(path + ": " + error.message());
  if (strange)
    return std::unexpected(path + " holds something else: give a directory that is empty, or a backup");
  if (!known) return lock;
  for (std::filesystem::directory_iterator it(path, error), end; !error && it != end; it.increment(error)) {
    if (is_unfinished(it->path().filename().string())) std::filesystem::remove(it->path(), error);
  }
  return lock;
}

BackupLock::~BackupLock() {
  if (handle_ >= 0) ::close(handle_);
}

}  // namespace reel::harness
