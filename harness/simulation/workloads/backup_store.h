// The directory that a simulated operator keeps a backup in: what befalls it, and what the operator does about damage.
//
// A command is killed (`client.crash`) or meets errors (`disk.eio`) at a drawn operation. Between commands the power is lost
// (`disk.crash_loss`), and files rot (`disk.rot`) or go (`disk.lost_file`). No node's disk is concerned, so the ledger is not asked.
#pragma once

#include <functional>
#include <memory>

#include "harness/simulation/oracles.h"
#include "harness/simulation/simulated_files.h"
#include "harness/simulation/workloads/backup_watch.h"
#include "harness/simulation/workloads/client_choices.h"
#include "sim/fault_kind.h"

namespace reel::harness {

class BackupStore {
 public:
  BackupStore(Oracles& oracles, ClientChoices choices, std::function<bool(sim::FaultKind)> is_allowed);
  BackupStore(const BackupStore&) = delete;
  BackupStore& operator=(const BackupStore&) = delete;

  Files& files() { return *files_; }  // until after_command()
  BackupWatch& watch() { return watch_; }
  const BackupSizes& sizes() const { return sizes_; }

  // Before a command.
  void maybe_damage();
  void maybe_arm();
  // However it has ended. Judges what is there, and what a loss of power would leave. True: a fault has struck the command.
  bool after_command();

  // Removes what `reel admin backup --verify` says to remove. False: that was done already, and nothing was damaged since.
  bool follow_advice();
  bool waits_for_a_run() const { return watch_.is_damaged() && is_advised_; }

 private:
  void rot(SimulatedFiles::Content& content);
  void on_rename(const std::string& name);
  std::unique_ptr<SimulatedFiles> judge_power_loss();  // returns what it would leave
  void judge(Files& files);

  Oracles& oracles_;
  ClientChoices choices_;
  std::function<bool(sim::FaultKind)> is_allowed_;
  std::unique_ptr<SimulatedFiles> files_;
  BackupSizes sizes_;
  BackupWatch watch_;
  bool is_advised_ = true;
  bool follows_a_fault_ = false;  // and nothing was renamed since
};

}  // namespace reel::harness
