// The transactions of a data directory, where they lie: in the journal's records, whether those count still or not, and in
// segments. So one can be in several places. It only reads, so the node may be running.
//
// Memory: one entry, or one block. Cost: ids stand in no record's identity, so of the journal every entry is read that the filter
// lets through by partition and index; of segments only the blocks that can hold what is wanted.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "harness/disk/sealed_files.h"
#include "node/log/record.h"

namespace reel::harness {

struct StoredAt {
  std::string file;
  std::uint64_t offset = 0;  // of the journal's record, or of the segment's block
  GroupId group;             // 0, and no entry: nobody can tell
  EntryId entry;
};

struct StoredFilter {
  std::optional<GroupId> group;
  std::optional<Index> entry;
  TxnId first;
  TxnId last{UINT64_MAX};
};

struct StoredVisitor {
  std::function<void(const StoredAt& at, const log::Transaction& transaction)> on_transaction;
  // What lies there cannot be read, and why, in a few words.
  std::function<void(const StoredAt& at, const std::string& why)> on_damage;
};

void visit_journal_transactions(const std::string& directory, const StoredFilter& filter,
                                const StoredVisitor& visitor);
// Requires the files of this directory, as read_sealed_files() found them.
void visit_segment_transactions(const std::string& directory, const SealedDirectory& sealed,
                                const StoredFilter& filter, const StoredVisitor& visitor);

}  // namespace reel::harness
