// Reads a backup: all of it to see whether it is whole, or a partition's entries in order.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "harness/backup/directory.h"
#include "node/log/record.h"

namespace reel::harness {

// Holds every block, entry and transaction against its checksums, the clients' own among them, and adds to the findings what is
// wrong. `read`: is told how many bytes were read, now and then.
void check_content(BackupDirectory& backup, const std::function<void(std::uint64_t)>& read);

// What the partition's copy begins with, if that is a base. An error is a sentence: nobody can tell.
[[nodiscard]] std::expected<std::optional<log::Base>, std::string> base_of(const BackupDirectory& backup,
                                                                           GroupId group);

class BackupReader {
 public:
  // From the entry on that holds this transaction; 0: from the first. The directory stays as it is meanwhile.
  BackupReader(const BackupDirectory& backup, GroupId group, TxnId from);

  // The next entry; nothing at the end. An error is a sentence.
  [[nodiscard]] std::expected<std::optional<Entry>, std::string> next();

 private:
  [[nodiscard]] std::expected<void, std::string> read_block();

  const std::vector<SealedFinding>& findings_;
  const std::vector<SealedFile>* files_ = nullptr;  // nullptr: there are none
  SegmentReader source_;
  std::size_t file_ = 0;
  std::uint32_t block_ = 0;  // of files_[file_], to be read next
  std::vector<Entry> entries_;
  std::size_t at_ = 0;
  TxnId from_;
  bool begun_;  // everything from here on, burned requests too
};

}  // namespace reel::harness
