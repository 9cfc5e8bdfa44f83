// Scrubber: reads everything again that this node keeps, slowly, so that damage is found while other nodes can still help: sealed
// files (node/segments), then the bodies in the journal, what holds the journal together, and the tables beside it; then after a
// pause from the front.
//
// It only looks. What is wrong stands among the archive's damages() and the core's faults() then, and whoever owns it brings it
// back (mender.h, group_bodies.cc). A journal file whose header or identities are damaged is let go, and a table's page is written
// anew, both from what is in memory (journal/inspector.h, journal/page_table.h). Nothing that it reads stays in a cache.
//
// A round reads of each group what was there when it came to that group, so it ends however fast they grow.
//
// Cost: bytes_per_second of reads, piece_bytes at once; a read of bodies counts as a sixteenth of a piece at least; a file whose
// index has to be read first, and each read of the inspector, as a whole one.
#pragma once

#include <memory>
#include <span>

#include "node/group.h"
#include "node/journal/inspector.h"
#include "node/knob.h"

namespace reel::node {

struct ScrubberOptions {
  REEL_KNOBS(ScrubberOptions, "scrubber");
  REEL_KNOB(std::uint64_t, bytes_per_second, 4u << 20, 1u << 18, 4u << 20)
  REEL_KNOB(std::uint32_t, piece_bytes, 256u << 10, 1u << 15, 1u << 18)
  // Between the end of a round and the next one.
  REEL_KNOB(io::Duration, pause, io::seconds(86400), io::milliseconds(500), io::seconds(30))
};

class Scrubber {
 public:
  explicit Scrubber(const ScrubberOptions& options);

  // Looks at the next piece, if it is due. `groups` by id.
  void step(std::span<const std::unique_ptr<Group>> groups, Context& context);
  // A result that belongs to DiskOwner::reader; false if it is not the scrubber's.
  bool on_disk(const io::DiskResult& result, Context& context);
  io::Instant due() const { return at_; }
  std::uint64_t bytes() const { return bytes_; }    // that were read, in this life
  std::uint64_t rounds() const { return rounds_; }  // through everything, likewise

 private:
  std::uint64_t verify_files(Context& context);
  std::optional<segments::Summary> next_file(const segments::Archive& archive);
  std::uint64_t verify_bodies(std::span<const std::unique_ptr<Group>> groups, Context& context);
  std::uint64_t verify_journal(Context& context);
  std::uint64_t verify_tables(Context& context);
  void begin_anew();

  ScrubberOptions options_;
  io::Instant at_;
  segments::FileName file_{};   // behind it comes the next one
  segments::FileName begun_{};  // the last one that was the next
  std::uint32_t block_ = 0;     // of that, the next one
  std::optional<Index> last_;   // of the group whose turn it is: what came later is for the next round
  enum class Part : std::uint8_t { sealed_files, bodies, journal, tables, none } part_{};
  std::size_t group_ = 0;
  Index body_;
  journal::Inspector inspector_;
  bool lets_go_ = false;   // as the journal did when it was looked at last
  std::size_t table_ = 0;  // of journal::kPageKinds
  std::size_t page_ = 0;   // of that, the next one
  std::uint64_t bytes_ = 0;
  std::uint64_t rounds_ = 0;
};

}  // namespace reel::node
