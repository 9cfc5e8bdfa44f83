// Writes a partition's entries into a backup, as they come from a feed. Memory: one file.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <vector>

#include "harness/backup/directory.h"
#include "node/segments/block.h"

namespace reel::harness {

struct BackupSizes {
  std::uint64_t block_bytes = 256u << 10;     // before compression; an entry may be larger
  std::uint64_t file_bytes = 32u << 20;       // likewise; then the file is written
  std::uint64_t small_file_bytes = 4u << 20;  // on the disk: worth to be written again
};

class BackupWriter {
 public:
  // The first entry comes behind `begin`.
  BackupWriter(Files& files, io::ClusterId cluster, GroupId group, const segments::Position& begin,
               const BackupSizes& sizes = {});

  // The file before, if that is small and ends where this begins, is written anew together with what follows, so that many
  // runs leave few files. Before the first entry. False: it is damaged, and stays as it is.
  [[nodiscard]] bool take_over(const SealedFile& last);

  // The next entry's payload. An error is a sentence: it is damaged, or does not follow, or there is no room; what was written
  // before is safe.
  [[nodiscard]] std::expected<void, std::string> add(const Bytes& payload);
  // Writes out what is left.
  [[nodiscard]] std::expected<void, std::string> finish();

  const segments::Position& end() const { return end_; }
  std::uint64_t written_bytes() const { return written_bytes_; }

 private:
  void cut();
  [[nodiscard]] std::expected<void, std::string> write_file();

  Files& files_;
  BackupSizes sizes_;
  io::ClusterId cluster_;
  GroupId group_;
  segments::Position begin_;     // of the file
  segments::Position cut_;       // behind its last block
  segments::Position end_;       // behind the last entry
  std::vector<std::byte> raw_;   // of the next block
  std::vector<std::byte> body_;  // blocks
  std::vector<segments::BlockPlace> blocks_;
  std::uint64_t raw_bytes_ = 0;
  std::uint64_t fresh_ = 0;  // entries that are in no file yet
  segments::Compressor compressor_;
  std::uint64_t written_bytes_ = 0;
};

}  // namespace reel::harness
