// The retry oracle: a node that its disk refuses a name must get over that. A node that never saves its state again, or keeps a
// failing disk busy, answers every client all the same, for longer than any run lasts: no other oracle sees it.
//
//   name-taken    a file was not created because its name is taken, time after time, and nobody tried to get that out of the way
//   retry-storm   the disk refused to create, remove or rename a file, and was asked again at once, time after time
//
// Cost: a lookup for each request that names a file, and for its result. Memory: the names that stand refused.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "io/ports/disk.h"
#include "io/ports/time.h"
#include "model/violation.h"
#include "node/types.h"

namespace reel::model {

class RetryOracle {
 public:
  static constexpr std::uint32_t kTakenMax = 4;
  static constexpr std::uint32_t kAtOnceMax = 32;
  static constexpr io::Duration kPauseMin = io::milliseconds(1);

  // Times are the node's own.
  [[nodiscard]] std::optional<Violation> asked(NodeId node, const io::DiskRequest& request, io::Instant at);
  [[nodiscard]] std::optional<Violation> answered(NodeId node, const io::DiskResult& result, io::Instant at);
  void crashed(NodeId node) { lives_.erase(node); }

 private:
  using Request = std::pair<io::DiskVerb, std::string>;
  struct Refusals {
    io::Instant last;
    std::uint32_t taken = 0;    // since somebody tried to free the name
    std::uint32_t at_once = 0;  // since the last pause
  };
  struct Life {
    std::map<io::DiskOpId, Request> in_flight;
    std::map<Request, Refusals> refused;
  };
  std::map<NodeId, Life> lives_;
};

}  // namespace reel::model
