// DeviceCheck: tells a sector that cannot be read from a device that reads nothing just now (a path to it is down, no descriptor is
// left). Whoever reads gives a place up after some errors in a row, and those take less than a millisecond: a short outage would
// pass for damage of all that was read meanwhile, and at a boot it could cost the directory.
//
// So all requests of a node go through here. An I/O error of a read or an open reaches its owner only when a control read that began
// after it has succeeded: one outage costs a request at most one of its attempts. If none succeeds the device has failed, as after
// an error of a write, and the node stops with everything as it was.
//
// Control reads are of the first and the last sector of two tables, one after the other, so that no single bad place stops a node.
// Those tables' own requests wait meanwhile: reads and writes of a sector must not overlap (io/ports/disk.h).
//
// Cost: two comparisons for a request; three requests for all errors that come together. Memory: what their owners had in flight.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "io/ports/disk.h"

namespace reel::node {

class DeviceCheck {
 public:
  explicit DeviceCheck(io::Disk& disk) : disk_(disk) {}

  // In place of io::Disk::submit().
  void submit(io::DiskRequest&& request);
  // Every result comes here first. False: it is its owner's now. Else look at failed() and take_errors(). Requires !failed().
  [[nodiscard]] bool keeps(const io::DiskResult& result);
  // Those that were kept, and are their owners' now, in the order in which they came.
  [[nodiscard]] std::vector<io::DiskResult> take_errors() { return std::exchange(confirmed_, {}); }
  // For good.
  bool failed() const { return step_ == Step::failed; }

 private:
  enum class Step : std::uint8_t { idle, opening, reading_first, reading_last, closing, failed };
  // As far as it has come.
  struct Check {
    std::size_t errors = 0;  // the first so many of kept_ came before it
    std::size_t table = 0;
    std::uint64_t sectors = 0;  // of that one
    bool has_read = false;
    bool met_an_error = false;
  };

  void begin_if_due();
  void ask(Step step);
  void on_control(const io::DiskResult& result);
  void next_table();

  io::Disk& disk_;
  Step step_ = Step::idle;
  Check check_;
  std::uint64_t asked_ = 0;               // control requests of this life
  std::uint32_t tables_in_flight_ = 0;    // their own requests
  std::vector<io::DiskRequest> waiting_;  // likewise, while any error is kept
  std::vector<io::DiskResult> kept_;
  std::vector<io::DiskResult> confirmed_;
};

}  // namespace reel::node
