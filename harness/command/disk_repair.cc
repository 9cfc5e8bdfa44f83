#include <fmt/core.h>

#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>

#include "harness/command/command.h"
#include "harness/disk/journal_files.h"
#include "harness/disk/rehearsal.h"
#include "harness/disk/sealed_repair.h"
#include "harness/process/real_files.h"
#include "io/real/disk.h"
#include "node/journal/page_table.h"

namespace reel::harness {
namespace {

using nlohmann::ordered_json;

struct RepairFlags {
  std::string directory;
  bool dry = false;
  bool json = false;
};

std::string remains_of(const Rehearsal& rehearsal, const SealedDirectory& sealed) {
  if (!rehearsal.refusal.empty()) return "the node does not start: " + rehearsal.refusal;
  const std::uint64_t damaged = std::max<std::uint64_t>(rehearsal.status.damaged, sealed.findings.size());
  if (damaged == 0) return "the node starts, and nothing is damaged";
  return "the node starts; " + std::to_string(damaged) +
         " damaged places are left, which it mends with its peers' help: see `reel disk verify`";
}

Exit repair(const RepairFlags& flags) {
  std::error_code error;
  const auto superblock = std::filesystem::path(flags.directory) / table_name(journal::PageKind::superblock);
  if (!std::filesystem::exists(superblock, error)) {
    refuse(flags.directory + " holds no node's data: give a data directory");
  }
  real::Loop loop;
  real::DiskOptions options;
  options.directory = flags.directory;
  const auto lock = real::RealDisk::open(loop, options);  // no node starts meanwhile
  if (!lock) refuse(lock.error().text);

  Rehearsal rehearsal = rehearse_start(flags.directory);
  RealFiles files(flags.directory);
  auto sealed = read_sealed_files(files, true);
  if (!sealed) refuse(sealed.error());
  std::vector<SealedRepair> repairs;
  // If the tables do not bear the superblock out, that may be the stranger here, and all the files at home.
  const auto tables = read_tables(flags.directory);
  if (rehearsal.stamp && tables && tables->refusal.empty()) {
    auto done = repair_sealed_files(files, *sealed, *rehearsal.stamp, flags.dry);
    if (!done) refuse(done.error());
    repairs = std::move(*done);
  }
  if (!repairs.empty() && !flags.dry) {
    rehearsal = rehearse_start(flags.directory);
    sealed = read_sealed_files(files, true);
    if (!sealed) refuse(sealed.error());
  }
  const std::string remains = remains_of(rehearsal, *sealed);
  if (flags.json) {
    ordered_json all = ordered_json::array();
    for (const SealedRepair& one : repairs) all.push_back({{"file", one.file}, {"what", one.what}});
    fmt::print("{}\n", ordered_json{{"changed", !flags.dry && !repairs.empty()},
                                    {"repairs", all},
                                    {"starts", rehearsal.refusal.empty()},
                                    {"refusal", rehearsal.refusal},
                                    {"damaged", sealed->findings.size()}}
                           .dump());
  } else {
    for (const SealedRepair& one : repairs) {
      fmt::print("{}{}: {}\n", flags.dry ? "not done: " : "", one.file, one.what);
    }
    fmt::print("{}\n", remains);
  }
  return rehearsal.refusal.empty() ? Exit::ok : Exit::finding;
}

}  // namespace

void add_disk_repair(CLI::App& disk, Run& run) {
  auto flags = std::make_shared<RepairFlags>();
  CLI::App* command = disk.add_subcommand(
      "repair",
      "Do what can be done for a stopped node's directory without its peers, and say whether it would start");
  command->footer(
      "Example: reel disk repair /var/lib/reel --dry-run\n"
      "A node repairs most things by itself: torn writes and damaged copies of its tables when it starts, "
      "segments, snapshots\n"
      "and journal entries with its peers' help while it serves. What is left for this command: seals are "
      "written again from\n"
      "their copies, and files of other nodes, at which a start is refused, are set aside. Then the start is "
      "tried in memory.\n"
      "Nothing that was acknowledged is dropped. Exit status 1: the node would refuse to start.");
  command->add_option("DIR", flags->directory, "the data directory")->required();
  command->add_flag("--dry-run", flags->dry, "change nothing: only say it");
  command->add_flag("--json", flags->json, "one JSON object");
  command->callback([flags, &run] { run = [flags] { return repair(*flags); }; });
}

}  // namespace reel::harness
