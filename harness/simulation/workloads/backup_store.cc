#include "harness/simulation/workloads/backup_store.h"

#include <algorithm>

#include "harness/backup/reader.h"

namespace reel::harness {

BackupStore::BackupStore(Oracles& oracles, ClientChoices choices,
                         std::function<bool(sim::FaultKind)> is_allowed)
    : oracles_(oracles),
      choices_(choices),
      is_allowed_(std::move(is_allowed)),
      files_(
          std::make_unique<SimulatedFiles>("backup", [this](const std::string& name) { on_rename(name); })) {
  // A simulated log has some kilobytes.
  sizes_.block_bytes = 4096u >> choices_.below(6);
  sizes_.file_bytes = 16384u >> choices_.below(7);
  sizes_.small_file_bytes = sizes_.file_bytes >> choices_.below(6);
}

void BackupStore::maybe_damage() {
  while (choices_.one_in(4)) {
    const std::vector<std::string> names = files_->list().value();
    const bool is_lost = choices_.one_in(4);
    if (names.empty() || !is_allowed_(is_lost ? sim::FaultKind::disk_lost_file : sim::FaultKind::disk_rot))
      return;
    const std::string& name = names[choices_.below(names.size())];
    if (is_lost) {
      REEL_CHECK(!files_->remove(name));
    } else {
      files_->damage(name, [this](SimulatedFiles::Content& content) { rot(content); });
    }
    oracles_.mark("client.backup_damaged");
    watch_.damaged();
    is_advised_ = false;
    judge(*files_);
  }
}

// Most of a small file is padding, which nobody reads.
void BackupStore::rot(SimulatedFiles::Content& content) {
  std::vector<std::size_t> used;
  for (std::size_t at = 0; at < content.size(); ++at) {
    if (content[at] != std::byte{0}) used.push_back(at);
  }
  if (used.empty()) return;
  const std::size_t at = used[choices_.below(used.size())];
  const std::size_t sector = at - at % io::kSectorBytes;
  if (!choices_.one_in(3)) {
    content[at] ^= std::byte{1} << choices_.below(8);
  } else if (choices_.one_in(2)) {
    content.resize(choices_.one_in(2) ? at : sector);
  } else {
    const std::size_t rest = content.size() - sector;
    std::fill_n(&content[sector], choices_.one_in(2) ? rest : std::min<std::size_t>(rest, io::kSectorBytes),
                std::byte{0});
  }
}

void BackupStore::maybe_arm() {
  using Kind = SimulatedFiles::Fault::Kind;
  if (choices_.below(3) == 0) return;
  SimulatedFiles::Fault fault;
  fault.kind = static_cast<Kind>(choices_.below(std::to_underlying(Kind::reads) + 1));
  fault.spared = choices_.below(8u << choices_.below(4));
  fault.count = 1u << choices_.below(4);
  if (is_allowed_(fault.kind == Kind::kill ? sim::FaultKind::client_crash : sim::FaultKind::disk_eio))
    files_->arm(fault);
}

bool BackupStore::after_command() {
  const bool was_struck = files_->disarm();
  if (was_struck) {
    oracles_.mark("client.backup_struck");
    watch_.interrupted();
    follows_a_fault_ = true;
  }
  judge(*files_);
  auto left = judge_power_loss();
  if (is_allowed_(sim::FaultKind::disk_crash_loss) && choices_.one_in(4)) files_ = std::move(left);
  return was_struck;
}

// A kill would seldom hit these moments, at which all that the new name builds on has to be durable: what the manifest tells of, and
// what the command before has left.
void BackupStore::on_rename(const std::string& name) {
  if (std::exchange(follows_a_fault_, false) || name == kBackupManifest) judge_power_loss();
}

std::unique_ptr<SimulatedFiles> BackupStore::judge_power_loss() {
  auto left = files_->after_power_loss([this] { return choices_.one_in(2); });
  judge(*left);
  return left;
}

bool BackupStore::follow_advice() {
  if (std::exchange(is_advised_, true)) return false;
  if (const auto first = open_backup(*files_); !first && first.error().contains("is damaged: remove it"))
    std::ignore = files_->remove(kBackupManifest);
  auto backup = open_backup(*files_);
  if (!backup) return false;
  check_content(*backup, [](std::uint64_t) {});
  for (const SealedFinding& finding : backup->findings) {
    if (asks_for_removal(finding)) std::ignore = files_->remove(finding.file);  // it may be named twice
  }
  REEL_CHECK(!files_->sync());
  return true;
}

void BackupStore::judge(Files& files) {
  if (const auto finding = watch_.judge(files, oracles_.backups()))
    oracles_.complain(finding->oracle, finding->sentence);
}

}  // namespace reel::harness
