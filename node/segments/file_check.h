// What a boot makes of one file of the directory: it is sealed, it was never done and goes, or it is damaged and
// stays.
//
// The seal in the first sector is written when the one in the last sector is durable, and that one when all the
// rest is. So either of them vouches for the file; and a file whose first sector was never written was never
// promised to anybody. If only the last one is there, sealing was cut short or the first sector is lost: it is
// written anew, since neither may stay alone. If the disk refuses that, the file is neither damaged nor to be counted on.
// What a newer version or another node sealed halfway is theirs to end or to remove.
// A snapshot that was on its way from another node stays, for whoever goes on with it. That a seal is not there takes two reads
// that agree (journal/doubt.h).
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <variant>

#include "node/disk_queue.h"
#include "node/journal/doubt.h"
#include "node/segments/format.h"

namespace reel::segments {

// Two seals, and whole sectors between them.
[[nodiscard]] bool is_size_of_a_file(std::uint64_t bytes);

enum class Problem : std::uint8_t {
  missing,      // files before and behind are there, but none with these entries
  unreadable,   // the device fails
  damaged,      // the bytes are not what was written
  unsupported,  // written by a newer version of Reel
  foreign,      // of another cluster or node
};
[[nodiscard]] const char* name_of(Problem problem);

class FileCheck {
 public:
  struct Unfinished {};  // and removed
  struct Draft {
    Seal seal;  // as it is going to be (format.h)
  };
  struct HalfSealed {  // whole, and the first seal could not be made durable
    io::DiskVerb verb;
    io::DiskStatus status;
  };
  using Verdict = std::variant<Seal, Unfinished, Draft, HalfSealed, Problem>;

  FileCheck(const Stamp& stamp, const FileName& name, std::uint64_t file_bytes);
  void start(node::DiskQueue& out);
  // False if the result is not one of its own.
  bool on_disk(const io::DiskResult& result, node::DiskQueue& out);
  // When all is done.
  const std::optional<Verdict>& verdict() const { return verdict_; }
  const FileName& name() const { return name_; }
  std::uint64_t file_bytes() const { return file_bytes_; }
  // Else the verdict says nothing of what is in it.
  bool was_opened() const { return step_ != Step::opening; }

 private:
  enum class Step : std::uint8_t {
    opening,
    reading_first,
    reading_last,
    syncing_last,  // it may have come from a cache
    mending,
    syncing,
    closing,
    removing
  };
  void submit(Step step, node::DiskQueue& out);
  void judge(Verdict verdict, node::DiskQueue& out);
  bool is_in_place(const Seal& seal, std::uint64_t offset) const;
  std::expected<Seal, Problem> seal_in(const io::DiskResult& result, std::uint64_t offset) const;
  bool doubted(const io::DiskResult& result, node::DiskQueue& out);
  void on_first(const io::DiskResult& result, node::DiskQueue& out);
  void on_last(const io::DiskResult& result, node::DiskQueue& out);

  Stamp stamp_;
  FileName name_;
  std::uint64_t file_bytes_;
  Step step_ = Step::opening;
  std::uint32_t attempts_ = 0;  // of this step, that failed
  journal::Doubt doubt_;        // of this step
  io::FileId file_;
  io::DiskOpId awaited_;
  Problem first_{};  // why the first sector does not do; missing: it was never written
  Seal seal_;
  Verdict coming_;
  std::optional<Verdict> verdict_;
};

}  // namespace reel::segments
