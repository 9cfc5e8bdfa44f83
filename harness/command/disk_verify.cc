#include <fmt/core.h>

#include <filesystem>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>

#include "harness/command/command.h"
#include "harness/disk/journal_files.h"
#include "harness/disk/rehearsal.h"
#include "harness/disk/sealed_files.h"
#include "node/segments/file_check.h"

namespace reel::harness {
namespace {

using nlohmann::ordered_json;
using segments::FileKind;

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
  if (finding.refusal) return "the node does not start";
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

// A log that does not begin with its first entry needs a state to go on from. By names and sizes alone, since a running node replaces them.
std::vector<SealedFinding> missing_states(const std::string& directory) {
  const auto tables = read_tables(directory);
  if (!tables) return {};
  std::map<GroupId, Index> saved;
  std::error_code error;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    const auto name = segments::name_from(it->path().filename().string());
    std::error_code gone;
    const bool is_cut = !segments::is_size_of_a_file(it->file_size(gone)) && !gone;
    if (name && name->kind == FileKind::snapshot && !is_cut)
      saved[name->group] = std::max(saved[name->group], name->index);
  }
  std::vector<SealedFinding> missing;
  for (const auto& [group, log] : tables->manifest) {
    if (error || saved[group] + 1 >= log.first) continue;
    const Index last = log.first - 1;
    missing.push_back({text_of(segments::FileName{group, FileKind::snapshot, last}), std::nullopt,
                       kNoSuchFile, group, FileKind::snapshot, last, last});
  }
  return missing;
}

// And history up to there. A later segment than those that were read is told as damaged, or a running node has just made it.
std::vector<SealedFinding> missing_ends(const std::string& directory, const SealedDirectory& sealed) {
  const auto tables = read_tables(directory);
  if (!tables) return {};
  std::map<GroupId, Index> ends;
  for (const SealedFile& file : sealed.files) {
    const segments::Summary& summary = file.seal.summary;
    if (summary.kind == FileKind::segment)
      ends[summary.group] = std::max(ends[summary.group], summary.end.entry.index);
  }
  std::set<GroupId> going_on;
  std::error_code error;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    const auto name = segments::name_from(it->path().filename().string());
    if (name && name->kind == FileKind::segment && name->index > ends[name->group])
      going_on.insert(name->group);
  }
  std::vector<SealedFinding> missing;
  for (const auto& [group, log] : tables->manifest) {
    const Index first = ends[group] + 1;
    if (error || going_on.contains(group) || first >= log.first) continue;
    missing.push_back({text_of(segments::FileName{group, FileKind::segment, first}), std::nullopt,
                       std::string(kNoSuchFile) + " (no harm if retention has dropped all that)", group,
                       FileKind::segment, first, log.first - 1});
  }
  // What is dropped stands in the cluster's log, which takes a node to read.
  if (!missing.empty() && rehearse_start(directory).status.damaged == 0) missing.clear();
  return missing;
}

Exit verify(const VerifyFlags& flags) {
  const auto journal = survey_journal(flags.directory);
  if (!journal) refuse(journal.error());
  const auto sealed = read_sealed_files(flags.directory, true);
  if (!sealed) refuse(sealed.error());
  std::vector<Finding> findings;
  for (const JournalFinding& finding : journal->findings) findings.push_back(told(finding));
  for (const SealedFinding& finding : sealed->findings) findings.push_back(told(finding));
  for (const SealedFinding& finding : missing_states(flags.directory)) findings.push_back(told(finding));
  for (const SealedFinding& finding : missing_ends(flags.directory, *sealed))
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
      "it lacks.");
  command->add_option("DIR", flags->directory, "the data directory")->required();
  command->add_flag("--json", flags->json, "one JSON object");
  command->callback([flags, &run] { run = [flags] { return verify(*flags); }; });
}

}  // namespace reel::harness
