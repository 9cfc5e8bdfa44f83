#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "harness/backup/reader.h"
#include "harness/backup/restorable.h"
#include "harness/command/admin.h"
#include "harness/command/connect_flags.h"
#include "harness/process/progress.h"
#include "harness/process/real_files.h"
#include "harness/real/insistent_call.h"

namespace reel::harness {
namespace {

struct RestoreFlags {
  ConnectFlags connect;
  std::string directory;
  bool unfinished = false;
  bool json = false;
};

// Of the sessions in a backup its manifest knows. For those that were drawn later: no log has more entries than microseconds
// have passed since it began, or was restored.
PartitionRestore restore_of(BackupQuestions& cluster, const BackupDirectory& backup, GroupId group,
                            TxnId until) {
  const auto now = std::chrono::duration_cast<std::chrono::microseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  PartitionRestore::Source source = source_of(backup, group, until, show);
  source.opened_max = std::max(source.opened_max, Index(static_cast<std::uint64_t>(now.count())));
  return {cluster, group, std::move(source)};
}

// Reader groups begin where history does. The cluster finds that out by itself, for some partitions at a time; unless somebody has
// joined a group already, and it waits for what is gone.
void wait_for_beginnings(BackupQuestions& cluster, const Marks& firsts) {
  constexpr int kTriesMax = 100;
  constexpr io::Duration kPause = io::milliseconds(100);
  std::size_t missing = firsts.size();
  for (int tries = 0; missing > 0 && tries < kTriesMax; ++tries) {
    const auto kept = cluster.ask<RetentionResult>(RetentionCall{}, "what history is kept").partitions;
    const auto is_late = [&](const PartitionRetention& one) {
      const auto first = firsts.find(one.group);
      return first != firsts.end() && one.low_water < first->second;
    };
    const auto late = static_cast<std::size_t>(std::ranges::count_if(kept, is_late));
    if (late < std::exchange(missing, late)) tries = 0;
    if (late > 0) cluster.calls().sleep(kPause, "what history is kept");
  }
}

// Positions never fall, so that groups which are at work already lose nothing. False: shares are another member's, and stand
// before their marks.
bool restore_positions(BackupQuestions& cluster, const std::string& name, const Marks& positions) {
  const std::string who = "reader group " + name;
  // Always the same member: one that an interrupted restore has left would keep the shares from another.
  constexpr MemberId kRestorer{0x7265'656c, 0x72'6573'746f'7265};
  ReaderGroupCall call{name, kRestorer, ReaderGroupCall::Verb::join, io::seconds(60), {}};
  const auto given = cluster.ask<ReaderGroupResult>(call, who);
  for (const ReaderShare& share : given.shares) {
    const auto it = positions.find(share.group);
    if (it != positions.end()) call.progress.push_back({share.group, share.epoch, it->second, false});
  }
  call.verb = ReaderGroupCall::Verb::report;
  static_cast<void>(cluster.ask<ReaderGroupResult>(call, who));
  call.verb = ReaderGroupCall::Verb::leave;
  static_cast<void>(cluster.answer(call, who));
  const auto is_behind = [&](const ReaderPosition& position) {
    const auto mark = positions.find(position.group);
    return mark != positions.end() && position.next < mark->second;
  };
  const auto groups = cluster.ask<ReaderGroupsResult>(ReaderGroupsCall{name}, who).groups;
  return groups.size() == 1 && std::ranges::none_of(groups.front().positions, is_behind);
}

void restore_readers(BackupQuestions& cluster, const BackupDirectory& backup, const Marks& ends) {
  std::map<std::string, Marks> marks;
  for (const ReaderMark& mark : backup.manifest ? backup.manifest->readers : std::vector<ReaderMark>()) {
    const GroupId group(mark.partition + 1);
    const auto end = ends.find(group);
    Marks& positions = marks[mark.group];  // also if all that it has read is of other partitions
    if (end != ends.end()) positions[group] = std::min(mark.next, end->second);
  }
  std::string busy;
  for (const auto& [name, positions] : marks) {
    if (!restore_positions(cluster, name, positions)) busy = name;
  }
  if (busy.empty()) return;
  refuse("the transactions are restored, but not how far reader group " + busy +
         " had come, for it has members already: end them, and run this again when `reel admin group "
         "describe` shows none");
}

Exit restore(const RestoreFlags& flags) {
  RealFiles files(flags.directory);
  const auto whole = open_for_restoring(files, flags.unfinished, show);
  show_done();
  if (!whole) refuse(whole.error());
  const BackupDirectory& backup = *whole;
  real::Loop::capture_stop_signals();
  real::Loop loop;
  loop.on_stop_signal([&](int) { loop.stop(); });
  RealClient client(loop, flags.connect, kOperatorPatience);
  if (client.cluster().value != backup.cluster()) {
    refuse("the backup is of cluster " + std::to_string(backup.cluster()) + ", and this is " +
           std::to_string(client.cluster().value) + ": make the new cluster with `reel node init --cluster " +
           std::to_string(backup.cluster()) +
           "`, or `reel up --cluster`, for hashes of lock keys depend on it");
  }
  RealCalls calls(loop, client);
  BackupQuestions cluster(calls);
  const auto existing =
      cluster.ask<RetentionResult>(RetentionCall{}, "the cluster's partitions").partitions.size();
  const Marks ends = ends_of(backup, flags.unfinished);
  Marks before;
  for (const auto& [group, end] : ends) {
    if (group.value <= existing) before[group] = restore_of(cluster, backup, group, end).compare();
  }
  std::uint32_t total = backup.manifest ? backup.manifest->partitions : 1;
  if (!backup.segments.empty()) total = std::max(total, backup.segments.rbegin()->first.value);
  if (total > existing)
    static_cast<void>(cluster.ask<PartitionsResult>(CreatePartitionsCall{total}, "its partitions"));
  // Before the first entry: whatever interrupts this, nobody takes the result for a whole log.
  if (const std::uint32_t forced_at_s = backup.forced_at_s(flags.unfinished); forced_at_s != 0)
    static_cast<void>(cluster.ask<PartitionsResult>(MarkForcedCall{forced_at_s}, "the mark"));

  std::uint64_t transactions = 0;
  Marks firsts;
  for (const auto& [group, end] : ends) {
    try {
      restore_of(cluster, backup, group, end).run();
    } catch (const CommandError&) {
      if (loop.heard_stop_signal())
        refuse(text_of(group) + ": interrupted; the same command goes on from there");
      throw;
    }
    const auto base = base_of(backup, group);
    if (!base) refuse(base.error());
    if (*base) firsts[group] = (*base)->next;
    transactions += end - std::max(before[group], *base ? (*base)->next : TxnId());
  }
  wait_for_beginnings(cluster, firsts);
  restore_readers(cluster, backup, ends);
  show_done();
  if (flags.json) {
    fmt::print("{}\n",
               nlohmann::ordered_json{
                   {"cluster", backup.cluster()}, {"partitions", total}, {"transactions", transactions}}
                   .dump());
  } else {
    fmt::print("{} transactions of {} partitions restored\n", transactions, ends.size());
  }
  return Exit::ok;
}

}  // namespace

void add_admin_restore(CLI::App& admin, Run& run) {
  CLI::App* command = admin.add_subcommand(
      "restore",
      "Bring a backup into a new, empty cluster of the same number; again: go on after an interruption");
  command->footer(
      "Example: reel admin restore --dir /backup/reel --token-file reel-data/token\n"
      "All of the backup is verified before anything is written. Partitions come back as the last finished\n"
      "run found them: transactions with their ids, commit times, headers and locks, the sessions and\n"
      "outcomes that make retries safe, and how far reader groups have come. If history had been dropped\n"
      "before the first run, whoever asks for it is told where it begins. Limits of retention do not come\n"
      "back: set them again. Of a backup that was made with --unsafe, `reel status` tells for ever.");
  auto flags = std::make_shared<RestoreFlags>();
  add_connect_flags(*command, flags->connect);
  command->add_option("--dir", flags->directory, "what `reel admin backup` has made")->required();
  command->add_flag("--unfinished", flags->unfinished,
                    "also what interrupted runs have left: partitions of different times, or only some, and "
                    "no reader groups");
  command->add_flag("--json", flags->json, "one JSON object");
  command->callback([flags, &run] { run = [flags] { return restore(*flags); }; });
}

}  // namespace reel::harness
