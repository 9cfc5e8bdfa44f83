#include "harness/backup/restorable.h"

#include <fmt/core.h>

#include "harness/backup/entries.h"
#include "harness/backup/reader.h"
#include "harness/process/refusal.h"

namespace reel::harness {

std::expected<BackupDirectory, std::string> open_for_restoring(Files& files, bool unfinished,
                                                               ShowProgress progress) {
  const std::string& directory = files.path();
  auto backup = open_backup(files);
  if (!backup) return backup;
  if (backup->cluster() == 0) return std::unexpected(directory + " holds no backup");
  check_content(*backup,
                [progress](std::uint64_t bytes) { progress(std::to_string(bytes >> 20) + " MiB verified"); });
  if (!backup->manifest && !unfinished) {
    return std::unexpected(
        directory +
        ": no run of `reel admin backup` has finished, so whole partitions may be missing; nothing was "
        "restored: finish it, or take what there is with --unfinished");
  }
  std::erase_if(backup->findings, [](const SealedFinding& finding) { return finding.first == Index(); });
  if (!backup->findings.empty()) {
    const SealedFinding& first = backup->findings.front();
    return std::unexpected(files.path_of(first.file) + ": " + first.verdict +
                           (backup->findings.size() == 1 ? "" : ", and more is wrong") +
                           "; nothing was restored: see `reel admin backup --dir " + directory +
                           " --verify`");
  }
  return backup;
}

Marks ends_of(const BackupDirectory& backup, bool unfinished) {
  Marks ends;
  if (backup.manifest) {
    for (const auto& [partition, range] : backup.manifest->copied)
      ends[GroupId(partition + 1)] = backup.cut(GroupId(partition + 1));
  }
  if (!unfinished) return ends;
  for (const auto& [group, files] : backup.segments) ends[group] = backup.end(group).next_id;
  return ends;
}

PartitionRestore::Source source_of(const BackupDirectory& backup, GroupId group, TxnId until,
                                   ShowProgress progress) {
  const auto open = [&backup, group, until, progress](TxnId from) {
    return [&backup, group, until, progress,
            reader = std::make_shared<BackupReader>(backup, group, from)]() -> std::optional<Bytes> {
      constexpr std::uint64_t kShownEntries = 256;
      auto entry = reader->next();
      if (!entry) refuse(backup.files.path_of(entry.error()));
      if (!*entry) return std::nullopt;
      if ((*entry)->identity.index.value % kShownEntries == 1) {
        progress(fmt::format("{}: {} of {} transactions", text_of(group),
                             header_of((*entry)->payload).first_id.value, until.value));
      }
      return std::move((*entry)->payload);
    };
  };
  return {open, until, backup.manifest ? backup.manifest->opened_max : Index()};
}

}  // namespace reel::harness
