// The journal of a data directory and the tables beside it, looked at from outside (node/journal/FORMAT.md). What is made of them is
// what the node itself makes of them: its recovery runs on a shadow of the directory. It only reads, so the node may be running: what
// was under way is looked at again, and is no finding.
//
// Memory: the identities of all entries in the journal, and one body. Cost: one reading of the journal, or a few if something is
// found. Of a journal that no node goes on with every acknowledged entry is named that it has lost (lost_entries.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "node/journal/tables.h"

namespace reel::harness {

struct JournalFinding {
  std::string file;  // empty: it is said of the directory as a whole
  std::uint64_t offset = 0;
  std::string verdict;  // a few words, or the sentence with which the node refuses to start
  GroupId group;        // whose entry is damaged; 0: no entry is
  Index entry;
  Index last;              // of several in a row; else the same
  bool undecided = false;  // it was perhaps never acknowledged
  std::string advice;
  std::optional<journal::RecoveryError::Code> refusal;  // the node does not start

  // What a second look knows it by. Sentences name where damage begins, and then places that move on while a node writes.
  auto key() const {
    const std::size_t number = std::min(verdict.find_first_of("0123456789"), verdict.size());
    const std::size_t end = std::min(verdict.find_first_not_of("0123456789", number), verdict.size());
    return std::tuple(refusal, verdict.substr(0, end), file, offset, group, entry, last, undecided);
  }
};

struct JournalSurvey {
  std::uint64_t files = 0;
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0;  // of bodies that were read
  std::vector<JournalFinding> findings;
};
// A backup has no journal, and no findings here. An error is a sentence: this is no node's directory.
[[nodiscard]] std::expected<JournalSurvey, std::string> survey_journal(const std::string& directory);

// What the tables say, as far as they can be read.
struct TableContents {
  std::string refusal;  // the sentence with which the node refuses to go on with them; empty: it does not
  std::optional<journal::SuperblockContent> superblock;  // with the life that last booted
  std::map<GroupId, HardState> votes;                    // of the manifest's groups
  std::map<NodeId, Incarnation> lives;
  std::map<GroupId, journal::GroupManifest> manifest;
};
[[nodiscard]] std::expected<TableContents, std::string> read_tables(const std::string& directory);

// The journal's files, by their sequences.
[[nodiscard]] std::map<std::uint64_t, std::string> journal_names(const std::string& directory);

// Every journal file in its order, and every batch in it, whether it counts still or not. A sector that is not whole is an error.
struct JournalVisitor {
  // nullopt: both headers are damaged, or the file is being made, or cut short. Then nothing is known of its batches.
  std::function<void(const std::string& file, const std::optional<journal::FileHeader>& header)> on_file;
  std::function<void(const std::string& file, std::uint64_t offset,
                     const std::expected<journal::IdentitySector, journal::DecodeError>& batch)>
      on_batch;
};
void visit_journal(const std::string& directory, const JournalVisitor& visitor);

}  // namespace reel::harness
