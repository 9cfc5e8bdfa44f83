// Sealed files of a data directory, looked at from outside (node/segments/FORMAT.md). It only reads, so the node may be running:
// files that come and go meanwhile are no findings.
//
// Memory: one block. Cost: one reading of everything.
#pragma once

#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "harness/process/files.h"
#include "node/segments/block.h"
#include "node/segments/format.h"

namespace reel::harness {

// What is wrong, and what is lost by it.
struct SealedFinding {
  std::string file;                    // missing: as it would be called
  std::optional<std::uint32_t> block;  // nullopt: of the file as a whole
  std::string verdict;                 // a few words
  GroupId group;
  segments::FileKind kind{};
  Index first;             // entries that cannot be read; both 0: none
  Index last;              // 0, with a first one: nobody knows how far
  bool is_unread = false;  // opening or reading has failed: what lies there may be whole
};

// The verdict of a file that others around it say there was.
inline constexpr const char* kNoSuchFile = "there is no such file";
// Of a block or a file: the device has failed.
inline constexpr const char* kUnread = "it cannot be read";

struct SealedFile {
  segments::Seal seal;
  std::vector<segments::BlockPlace> blocks;  // none if the index is damaged, and blocks, too
  bool index_is_damaged = false;             // then `blocks` are as they say themselves
  bool seal_is_damaged = false;              // one of the two; a first one that is not written yet is not
};

struct SealedDirectory {
  std::vector<SealedFile> files;  // those with a whole seal, in the order of their names
  std::vector<SealedFinding> findings;
  std::vector<std::string> names;  // of all that is there
  std::uint64_t unfinished = 0;    // files that are being made, or that a crash left: the node removes those
  std::uint64_t bytes = 0;         // that were read
};

// Beside the segments of a backup (backup/directory.h); a node has no such file.
inline constexpr const char* kBackupManifest = "backup.json";

// Seals and indexes; with `content` every block, too. An error is a sentence.
[[nodiscard]] std::expected<SealedDirectory, std::string> read_sealed_files(Files& files, bool content);
// Of a real directory.
[[nodiscard]] std::expected<SealedDirectory, std::string> read_sealed_files(const std::string& directory,
                                                                            bool content);

// The blocks of segments, one by one.
class SegmentReader {
 public:
  explicit SegmentReader(Files& files) : files_(files) {}

  // Checked in full; else what is wrong with it, in a few words. Requires one of the file's blocks.
  [[nodiscard]] std::expected<segments::EntryBlock, std::string> read(const SealedFile& file,
                                                                      std::uint32_t block);
  // As it lies there, head included; not checked.
  [[nodiscard]] std::expected<Bytes, std::string> read_stored(const SealedFile& file, std::uint32_t block);

 private:
  Files& files_;
  segments::Decompressor decompressor_;
  std::unique_ptr<File> open_;  // the file that was read last
  segments::FileName open_name_;
};

}  // namespace reel::harness
