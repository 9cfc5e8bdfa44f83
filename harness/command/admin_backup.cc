#include <fmt/core.h>

#include <algorithm>
#include <ctime>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>
#include <string>

#include "harness/backup/lock.h"
#include "harness/backup/reader.h"
#include "harness/backup/run.h"
#include "harness/command/admin.h"
#include "harness/command/connect_flags.h"
#include "harness/process/progress.h"
#include "harness/process/real_files.h"
#include "harness/real/cluster_survey.h"
#include "harness/real/insistent_call.h"

namespace reel::harness {
namespace {

using nlohmann::ordered_json;

struct BackupFlags {
  ConnectFlags connect;
  std::string directory;
  PartitionChoice partitions;
  bool verify = false;
  bool unsafe = false;
  bool json = false;
};

// ---- looking at one

void print(const SealedFinding& finding) {
  const std::string block = finding.block ? ", block " + std::to_string(*finding.block) : "";
  fmt::print("{}{}: {}; {}: {}; {}\n", finding.file, block, finding.verdict, text_of(finding.group),
             finding.first == Index() ? "nothing is lost" : "a part cannot be restored", advice_for(finding));
}

// Transactions before it had been dropped when the first run began.
TxnId first_in(const BackupDirectory& backup, GroupId group) {
  const auto base = base_of(backup, group);
  if (!base) return backup.promised(group).value_or(CopiedRange{}).first;
  return *base ? (*base)->next : TxnId();
}

ordered_json json_of(const BackupDirectory& backup) {
  ordered_json partitions = ordered_json::array();
  for (const auto& [group, files] : backup.segments) {
    partitions.push_back({{"partition", group.value - 1},
                          {"first_transaction", first_in(backup, group).value},
                          {"next_transaction", backup.end(group).next_id.value},
                          {"files", files.size()}});
  }
  ordered_json findings = ordered_json::array();
  for (const SealedFinding& finding : backup.findings) {
    findings.push_back({{"file", finding.file},
                        {"verdict", finding.verdict},
                        {"partition", finding.group.value - 1},
                        {"loses", finding.first != Index()},
                        {"advice", advice_for(finding)}});
  }
  return {{"cluster", backup.cluster()},
          {"finished", backup.manifest.has_value()},
          {"one_moment", backup.manifest && backup.manifest->one_moment},
          {"partitions", partitions},
          {"findings", findings}};
}

const char* sentence_of(bool one_moment) {
  return one_moment ? "all partitions are as they were at one moment"
                    : "the partitions are as they were at moments that lie a little apart";
}

Exit verify(const BackupFlags& flags) {
  RealFiles directory(flags.directory);
  auto backup = open_backup(directory);
  if (!backup) refuse(backup.error());
  if (backup->cluster() == 0) refuse(flags.directory + " holds no backup");
  check_content(*backup, [](std::uint64_t bytes) {
    show(std::to_string(bytes >> 20) + " MiB are what they should be");
  });
  show_done();
  if (flags.json) {
    fmt::print("{}\n", json_of(*backup).dump());
  } else {
    for (const SealedFinding& finding : backup->findings) print(finding);
    for (const auto& [group, files] : backup->segments) {
      const TxnId first = first_in(*backup, group);
      fmt::print("{}: {} transactions in {} files{}\n", text_of(group), backup->end(group).next_id - first,
                 files.size(), first == TxnId() ? "" : ", from " + std::to_string(first.value) + " on");
      if (const std::uint64_t more = backup->end(group).next_id - std::max(first, backup->cut(group));
          more > 0)
        fmt::print("  {} of them belong to no finished run: only `restore --unfinished` takes them\n", more);
    }
    if (backup->manifest) fmt::print("{}\n", sentence_of(backup->manifest->one_moment));
    if (!backup->manifest) fmt::print("its first run has not finished: run `reel admin backup` again\n");
    fmt::print("cluster {}, {} findings\n", backup->cluster(), backup->findings.size());
  }
  return backup->findings.empty() && backup->manifest ? Exit::ok : Exit::finding;
}

// ---- making one

using Statuses = std::map<NodeId, StatusResult>;

// What each partition holds, as far as anybody knows.
Marks known_ends(const Statuses& nodes) {
  Marks ends;
  for (const auto& [node, status] : nodes) {
    for (const GroupStatus& group : status.groups) {
      ends[group.group] = std::max(ends[group.group], group.high_water);
    }
  }
  if (ends.empty()) refuse("no node knows any partition: see `reel status`");
  return ends;
}

// As far as nodes know that have no leader. Without one of partition 0 no partition can be copied in any other way.
BackupExtent extent_without_leader(const Statuses& nodes, const BackupFlags& flags) {
  BackupExtent extent;
  extent.unsafe = true;
  Marks ends = known_ends(nodes);
  extent.manifest.partitions = ends.rbegin()->first.value;
  extent.manifest.forced_at_s = static_cast<std::uint32_t>(std::time(nullptr));
  for (const auto& [node, status] : nodes) {
    for (const GroupStatus& group : status.groups)
      extent.manifest.opened_max = std::max(extent.manifest.opened_max, group.last + group.base_index.value);
  }
  const bool cluster_is_led = leader_of(nodes, kClusterGroup) != NodeId();
  for (const GroupId group : flags.partitions.groups(extent.manifest.partitions)) {
    const NodeId leader = leader_of(nodes, group);
    if (cluster_is_led && leader != NodeId()) {
      refuse("node " + std::to_string(leader.value) + " leads " + text_of(group) +
             ", so there is a majority: leave out --unsafe");
    }
    extent.ends[group] = ends[group];
  }
  return extent;
}

// It would be waited for in vain.
void refuse_what_is_lost(const Statuses& nodes, const BackupFlags& flags) {
  const auto is_lost = [](const GroupStatus& group) { return group.lost != Index(); };
  if (std::ranges::none_of(nodes,
                           [&](const auto& one) { return std::ranges::any_of(one.second.groups, is_lost); }))
    return;
  std::set<GroupId> needed = flags.partitions.groups(known_ends(nodes).rbegin()->first.value);
  needed.insert(kClusterGroup);  // it knows how many partitions there are, and the readers
  for (const GroupId group : needed) {
    const Index lost = lost_in(nodes, group);
    if (lost == Index()) continue;
    const std::string number = std::to_string(group.value - 1);
    const std::string others =
        group == kClusterGroup ? "" : "go on without it by `--except " + number + "`, and ";
    refuse(text_of(group) + " serves nothing from entry " + std::to_string(lost.value) +
           " on, which is damaged on every node: " + others + "copy what it has before that by `--unsafe" +
           (group == kClusterGroup ? "`, which then copies all partitions" : " --partition " + number + "`"));
  }
}

Exit backup(const BackupFlags& flags) {
  real::Loop::capture_stop_signals();
  real::Loop loop;
  loop.on_stop_signal([&](int) { loop.stop(); });
  RealClient client(loop, flags.connect, kOperatorPatience);
  const auto lock = BackupLock::take(flags.directory);
  if (!lock) refuse(lock.error());
  RealFiles files(flags.directory);
  const auto before = open_for_writing(files, client.cluster());
  if (!before) refuse(before.error());
  const auto nodes = survey(loop, client);
  RealCalls calls(loop, client);
  BackupQuestions cluster(calls);
  if (!flags.unsafe) refuse_what_is_lost(nodes, flags);
  BackupExtent extent =
      flags.unsafe ? extent_without_leader(nodes, flags) : extent_of(cluster, flags.partitions);
  for (const auto& [node, status] : nodes) {
    extent.manifest.forced_at_s = std::max(extent.manifest.forced_at_s, status.forced_at_s);
  }

  BackupRun run(cluster, *before, extent, {client.cluster(), show});
  ordered_json partitions = ordered_json::array();
  std::uint64_t transactions = 0;
  for (const auto& [group, end] : extent.ends) {
    const CopiedRange added = run.copy(group);
    transactions += added.next - added.first;
    partitions.push_back({{"partition", group.value - 1},
                          {"from", added.first.value},
                          {"next_transaction", added.next.value}});
  }
  run.finish();
  const BackupManifest& manifest = run.manifest();
  show_done();
  if (flags.json) {
    fmt::print("{}\n", ordered_json{{"cluster", manifest.cluster},
                                    {"transactions", transactions},
                                    {"written_bytes", run.written_bytes()},
                                    {"one_moment", manifest.one_moment},
                                    {"partitions", partitions}}
                           .dump());
  } else {
    fmt::print("{} new transactions of {} partitions, {} bytes written; {}\n", transactions,
               partitions.size(), run.written_bytes(), sentence_of(manifest.one_moment));
  }
  run.check();
  return Exit::ok;
}

}  // namespace

void add_admin_backup(CLI::App& admin, Run& run) {
  CLI::App* command = admin.add_subcommand(
      "backup", "Copy what is committed into a directory while the cluster runs; again: only what is new");
  command->footer(
      "Example: reel admin backup --dir /backup/reel --token-file reel-data/token\n"
      "         reel admin backup --dir /backup/reel --verify\n"
      "         reel admin backup --dir /backup/reel --unsafe --connect SURVIVOR --token-file "
      "reel-data/token\n"
      "The first run begins where history begins. Each partition is copied up to where it ended when the\n"
      "command began: all of them at one moment. Under load they are asked to hold back their commits for "
      "it,\n"
      "for 10 to 100 ms. If that does not help, they are copied as they were at moments a little apart;\n"
      "`one_moment` says which. What an interrupted run has written is good, and the next one goes on "
      "there.\n"
      "`reel admin restore` says what comes back of it.\n"
      "When a majority of the nodes is lost for good, --unsafe copies what the others know to be committed;\n"
      "with --partition of one alone that nobody can lead, because it is damaged on every node.\n"
      "What clients were told in the last moment may be missing, or in the last seconds if those nodes were\n"
      "started again. A cluster that is restored from it says so for ever.");
  auto flags = std::make_shared<BackupFlags>();
  add_connect_flags(*command, flags->connect);
  command->add_option("--dir", flags->directory, "empty, not there yet, or an earlier backup of this cluster")
      ->required();
  CLI::Option* partitions =
      command->add_option("--partition", flags->partitions.only, "only this one; may be repeated")
          ->check(CLI::Range(0u, kGroupsMax - 1));
  CLI::Option* except =
      command->add_option("--except", flags->partitions.except, "all but this one; may be repeated")
          ->check(CLI::Range(0u, kGroupsMax - 1))
          ->excludes(partitions);
  command->add_flag("--verify", flags->verify, "copy nothing: read the backup, and say what is wrong with it")
      ->excludes(partitions)
      ->excludes(except);
  command
      ->add_flag("--unsafe", flags->unsafe,
                 "of what has lost its majority, or its leader for good: whatever is left")
      ->excludes("--verify");
  command->add_flag("--json", flags->json, "one JSON object");
  command->callback(
      [flags, &run] { run = [flags] { return flags->verify ? verify(*flags) : backup(*flags); }; });
}

}  // namespace reel::harness
