// Makes one journal file in a way that a crash can interrupt anywhere: zeros, or the new name of a file that was given back;
// the header's copy, data sync, the header, data sync, directory sync. Until done() nothing of it counts, and Recovery removes a
// file that was only half made.
#pragma once

#include <optional>
#include <string>

#include "node/journal/journal.h"

namespace reel::journal {

class FileMaker {
 public:
  FileMaker(node::DiskOwner owner, const Stamp& stamp, const Geometry& geometry, std::uint64_t sequence);
  // Out of `spare`, which is open, and before the front of the journal.
  FileMaker(node::DiskOwner owner, const Stamp& stamp, const JournalFile& spare, std::uint64_t sequence);
  void start(node::DiskQueue& out);
  // False if the result is not one of its own.
  bool on_disk(const io::DiskResult& result, node::DiskQueue& out);
  bool done() const { return step_ == Step::done; }
  const std::optional<std::string>& failure() const { return failure_; }
  // The reason of the failure: there is no room for a new file. Nothing of it is there, and another maker may try again.
  bool lacks_space() const { return lacks_space_; }
  // Open, when done().
  const JournalFile& file() const { return file_; }

 private:
  enum class Step : std::uint8_t {
    idle,
    naming,
    writing_copy,
    syncing_copy,
    writing,
    syncing,
    syncing_directory,
    done
  };
  void write_header(std::uint64_t offset, node::DiskQueue& out);
  void submit(io::DiskVerb verb, node::DiskQueue& out);

  node::DiskOwner owner_;
  Stamp stamp_;
  JournalFile file_;
  std::uint64_t recycled_ = 0;
  Step step_ = Step::idle;
  std::optional<io::DiskOpId> awaited_;
  std::optional<std::string> failure_;
  bool lacks_space_ = false;
};

// A write of one sector; `fill` gets the whole sector.
template <class Fill>
io::DiskRequest sector_write(io::FileId file, std::uint64_t offset, Fill fill) {
  io::Buffer buffer = io::Buffer::allocate(kSectorBytes);
  fill(buffer.span().first<kSectorBytes>());
  io::DiskRequest request;
  request.verb = io::DiskVerb::write;
  request.file = file;
  request.offset = offset;
  request.length = kSectorBytes;
  request.data.push_back(std::move(buffer).freeze());
  return request;
}

}  // namespace reel::journal
