// A backup: a directory with the transactions of a cluster's partitions, from the first one on that the cluster still had.
//
//   backup.json                         which cluster, how many partitions, and what the last finished run has of each
//   segment-00000001-0000000000000001   the first entries of partition 0
//   segment-00000001-0000000000000c35   …
//   forced-1767225600                   empty: an interrupted run has left what no majority vouched for at this time
//
// Segments are laid out as those of a node (node/segments/FORMAT.md), so `reel disk verify` and `reel disk dump` read them, too.
// Their entries are numbered anew, 1, 2, 3, … in term 1: only those with transactions are here, and terms and indexes belong to
// the cluster that they come from. Their node is 0. If transactions had been dropped before, the first entry is a base
// (node/log/record.h) that stands for them.
//
// What the last finished run has is a *cut*: of one moment for all partitions, if one was found (one_moment.h). An interrupted run
// leaves more than that; it is not restored unless somebody wants it.
//
// A file gets its name when it is whole and durable, so whatever ends a run leaves a shorter backup, and the next run goes on
// there. backup.json is replaced at the end of a run: files that are lost later are missed. It has a checksum, unless an
// earlier version has written it.
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "harness/disk/sealed_files.h"

namespace reel::harness {

// How far a reader group has come.
struct ReaderMark {
  std::string group;
  std::uint32_t partition = 0;
  TxnId next;
  bool operator==(const ReaderMark&) const = default;
};

// Transactions [first, next) of a partition.
struct CopiedRange {
  TxnId first;
  TxnId next;
  Index last_entry{};  // as the backup counts, for burns take no id; 0: none, or not told
  bool operator==(const CopiedRange&) const = default;
};

struct BackupManifest {
  std::uint64_t cluster = 0;
  std::uint32_t partitions = 0;                 // of the cluster
  std::map<std::uint32_t, CopiedRange> copied;  // of each partition that is here
  bool one_moment = false;                      // all of them end where they were at one moment
  std::vector<ReaderMark> readers;
  Index opened_max;               // AppendCall::opened, of any session with a transaction in the cut
  std::uint32_t forced_at_s = 0;  // the latest time at which no majority vouched for it; 0: never
  bool suspect = false;           // a run has met damage, and none has found all content whole since
  bool operator==(const BackupManifest&) const = default;
};

struct BackupDirectory {
  Files& files;
  std::optional<BackupManifest> manifest;  // none: no run was finished
  std::map<GroupId, std::vector<SealedFile>> segments;
  std::vector<SealedFinding> findings;  // of seals, indexes, and what is missing between or behind files
  std::set<std::uint32_t> forced_runs;  // the forced_at_s of interrupted ones

  // Where the partition's copy ends.
  [[nodiscard]] segments::Position end(GroupId group) const;
  // What the last finished run says of it.
  [[nodiscard]] std::optional<CopiedRange> promised(GroupId group) const;
  // Where the last finished run ended, as far as that is here; without one, end().
  [[nodiscard]] TxnId cut(GroupId group) const;
  // What is missing before that, in order.
  struct Gap {
    segments::Position begin;
    segments::Position end;
  };
  [[nodiscard]] std::vector<Gap> gaps(GroupId group) const;
  // As BackupManifest::forced_at_s; `unfinished`: also of what interrupted runs have left.
  [[nodiscard]] std::uint32_t forced_at_s(bool unfinished) const;
  // Of any partition; 0: there is nothing here.
  [[nodiscard]] std::uint64_t cluster() const;
};

// Reads names, seals and indexes. An error is a sentence: this is no backup, or it cannot be read.
[[nodiscard]] std::expected<BackupDirectory, std::string> open_backup(Files& files);

// For the only run that is going to write into it (lock.h). What a crash has left half made is removed; what is damaged and can be
// told from the rest of its file is written again.
[[nodiscard]] std::expected<BackupDirectory, std::string> open_for_writing(Files& files,
                                                                           io::ClusterId cluster);
// Those that were found damaged, from the other seal or from the blocks. The error is a sentence.
[[nodiscard]] std::expected<void, std::string> mend_seals_and_indexes(const BackupDirectory& backup,
                                                                      io::ClusterId cluster);

// As a file with this name, all of it or the one before.
[[nodiscard]] std::expected<void, std::string> write_manifest(Files& files, const BackupManifest& manifest);

// Before a run writes what no majority has vouched for; until a manifest says as much, or a majority has.
[[nodiscard]] std::expected<void, std::string> add_forced_run(Files& files, std::uint32_t forced_at_s);
// One that stays makes a restore too careful, and does no other harm.
void remove_forced_run(Files& files, std::uint32_t forced_at_s);

// What an operator is to do about a finding, and whether that begins with removing its file.
[[nodiscard]] const char* advice_for(const SealedFinding& finding);
[[nodiscard]] bool asks_for_removal(const SealedFinding& finding);

}  // namespace reel::harness
