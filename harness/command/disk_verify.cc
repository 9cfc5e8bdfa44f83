#include <fmt/core.h>

#include <filesystem>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>

#include "harness/command/command.h"
#include "harness/disk/forgotten.h"
#include "harness/disk/journal_files.h"
#include "harness/disk/rehearsal.h"
#include "harness/disk/sealed_files.h"
#include "node/segments/file_check.h"

namespace reel::harness {
namespace {

using nlohmann::ordered_json;
using segments::FileKind;

constexpr const char* kDoesNotStart = "the node does not start";

struct VerifyFlags {
  std::string directory;
  bool json = false;
};

// What journal and sealed files have in common here.
struct Finding {
  std::string file;
  std::string place;  // in it; may be empty
  std::string verdict;
  GroupId group;  // 0: it concerns them all
  Index first;
  Index last;
  std::string loss;
  std::string advice;
};

std::string loss_of(const SealedFinding& finding) {
  if (finding.first == Index()) return "nothing is lost";
  if (finding.kind == FileKind::snapshot) {
    return "the saved state behind entry " + std::to_string(finding.last.value) + " is lost";
  }
  const std::string last = finding.last == Index() ? "on" : "to " + std::to_string(finding.last.value);
  return "entries from " + std::to_string(finding.first.value) + " " + last + " are lost here";
}

Finding told(const SealedFinding& finding) {
  const char* advice =
      finding.kind == FileKind::snapshot
          ? "let the node run: it saves its state anew; if it refuses to start, make its directory anew from "
            "its peers"
          : "let the node run: it makes the file anew, with its peers' help";
  return {finding.file,     finding.block ? "block " + std::to_string(*finding.block) : "",
          finding.verdict,  finding.group,
          finding.first,    finding.last,
          loss_of(finding), advice};
}

std::string loss_of(const JournalFinding& finding) {
  if (finding.refusal) return kDoesNotStart;
  if (finding.entry == Index()) return "nothing is lost";
  if (finding.last != finding.entry) {
    return "entries from " + std::to_string(finding.entry.value) + " to " +
           std::to_string(finding.last.value) + " are lost here";
  }
  const std::string entry = "entry " + std::to_string(finding.entry.value);
  return entry +
         (finding.undecided ? " may never have been acknowledged, and cannot be read" : " is lost here");
}

Finding told(const JournalFinding& finding) {
  return {finding.file,     finding.file.empty() ? "" : "byte " + std::to_string(finding.offset),
          finding.verdict,  finding.group,
          finding.entry,    finding.last,
          loss_of(finding), finding.advice};
}

void print(const Finding& finding) {
  const std::string where = finding.file + (finding.place.empty() ? "" : ", " + finding.place);
  const std::string partition =
      finding.group == GroupId() ? "" : "partition " + std::to_string(finding.group.value - 1) + ": ";
  fmt::print("{}{}{}; {}{}{}{}\n", where, where.empty() ? "" : ": ", finding.verdict, partition, finding.loss,
             finding.advice.empty() ? "" : "; ", finding.advice);
}

ordered_json json_of(const Finding& finding) {
  ordered_json json{{"file", finding.file}, {"place", finding.place}, {"verdict", finding.verdict}};
  if (finding.group != GroupId()) {
    json["partition"] = finding.group.value - 1;
    json["first_entry"] = finding.first.value;
    json["last_entry"] = finding.last.value;
  }
  json["loss"] = finding.loss;
  json["advice"] = finding.advice;
  return json;
}

// Of a group, by names and sizes alone, since a running node replaces files.
struct Newest {
  Index snapshot;  // its last entry
  Index segment;   // its first one
};

std::optional<std::map<GroupId, Newest>> newest_files(const std::string& directory) {
  std::map<GroupId, Newest> newest;
  std::error_code error;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    const auto name = segments::name_from(it->path().filename().string());
    if (!name) continue;
    std::error_code gone;
    const bool is_cut = !segments::is_size_of_a_file(it->file_size(gone)) && !gone;
    Newest& known = newest[name->group];
    if (name->kind == FileKind::segment) known.segment = std::max(known.segment, name->index);
    if (name->kind == FileKind::snapshot && !is_cut) known.snapshot = std::max(known.snapshot, name->index);
  }
  return error ? std::nullopt : std::optional(newest);
}

// A log that does not begin with its first entry needs a state to go on from, and history up to there.
std::vector<SealedFinding> missing_files(const std::string& directory, const SealedDirectory& sealed) {
  const auto tables = read_tables(directory);
  auto newest = newest_files(directory);
  if (!tables || !newest) return {};
  std::map<GroupId, Index> ends;
  for (const SealedFile& file : sealed.files) {
    const segments::Summary& summary = file.seal.summary;
    if (summary.kind == FileKind::segment)
      ends[summary.group] = std::max(ends[summary.group], summary.end.entry.index);
  }
  std::vector<SealedFinding> missing, history;
  for (const auto& [group, log] : tables->manifest) {
    if (log.first <= Index(1)) continue;
    const Index first = ends[group] + 1, last = log.first - 1;
    if ((*newest)[group].snapshot < last) {
      missing.push_back({text_of(segments::FileName{group, FileKind::snapshot, last}), std::nullopt,
                         kNoSuchFile, group, FileKind::snapshot, last, last});
    }
    // A later segment than those that were read is told as damaged, or a running node has just made it.
    if (first > last || (*newest)[group].segment >= first) continue;
    history.push_back({text_of(segments::FileName{group, FileKind::segment, first}), std::nullopt,
                       std::string(kNoSuchFile) + " (no harm if retention has dropped all that)", group,
                       FileKind::segment, first, last});
  }
  // What is dropped stands in the cluster's log, which takes a node to read.
  if (!history.empty() && rehearse_start(directory).status.damaged > 0)
    missing.insert(missing.end(), history.begin(), history.end());
  return missing;
}

Exit verify(const VerifyFlags& flags) {
  const auto journal = survey_journal(flags.directory);
  if (!journal) refuse(journal.error());
  const auto sealed = read_sealed_files(flags.directory, true);
  if (!sealed) refuse(sealed.error());
  std::vector<Finding> findings;
  if (const auto refusal = refusal_as_forgotten(flags.directory))
    findings.push_back({"", "", *refusal, GroupId(), Index(), Index(), kDoesNotStart, ""});
  for (const JournalFinding& finding : journal->findings) findings.push_back(told(finding));
  for (const SealedFinding& finding : sealed->findings) findings.push_back(told(finding));
  for (const SealedFinding& finding : missing_files(flags.directory, *sealed))
    findings.push_back(told(finding));
  if (flags.json) {
    ordered_json all = ordered_json::array();
    for (const Finding& finding : findings) all.push_back(json_of(finding));
    fmt::print("{}\n", ordered_json{{"journal_files", journal->files},
                                    {"journal_entries", journal->entries},
                                    {"files", sealed->files.size()},
                                    {"bytes", journal->bytes + sealed->bytes},
                                    {"unfinished", sealed->unfinished},
                                    {"findings", all}}
                           .dump());
  } else {
    for (const Finding& finding : findings) print(finding);
    fmt::print("{} entries in {} journal files, {} sealed files, {} bytes read, {} findings\n",
               journal->entries, journal->files, sealed->files.size(), journal->bytes + sealed->bytes,
               findings.size());
  }
  return findings.empty() ? Exit::ok : Exit::finding;
}

}  // namespace

void add_disk_verify(CLI::App& disk, Run& run) {
  auto flags = std::make_shared<VerifyFlags>();
  CLI::App* command = disk.add_subcommand(
      "verify",
      "Check a data directory: its tables, journal, segments and snapshots; the node may be running");
  command->footer(
      "Example: reel disk verify /var/lib/reel\n"
      "It never writes. Exit status 1: something is damaged, and each finding says what is lost and what to "
      "do.\nIf the node does not start with its journal, the first finding says why, and the others which "
      "entries "
      "it lacks.\nWhether the oldest segments were lost or dropped only a running cluster knows: see reel "
      "status.");
  command->add_option("DIR", flags->directory, "the data directory")->required();
  command->add_flag("--json", flags->json, "one JSON object");
  command->callback([flags, &run] { run = [flags] { return verify(*flags); }; });
}

}  // namespace reel::harness
