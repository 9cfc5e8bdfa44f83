// CopyFilter: keeps a partition from sending a large answer again while the first one may still be on its way.
//
// Whoever lacks bodies, history or a snapshot asks again after a fixed time, since the one asked may be dead. On a link that needs longer
// for an answer, each would be sent several times, and the next would wait behind all those copies, and be asked for more often still
// (congestion collapse: Nagle, RFC 896). Only who answers knows the size. So a copy is dropped for as long as the answer takes at an
// assumed rate. That halves with each copy that does leave, and doubles when the next question comes early.
//
// Only liveness depends on it. Bounds: a lost answer of n bytes is withheld for n / kSlowestBytesPerS at most, and not at all once its
// connection or its receiver is gone. Memory: two records for each peer that was sent a large answer.
#pragma once

#include <cstdint>
#include <map>
#include <tuple>
#include <utility>

#include "io/ports/time.h"
#include "node/message.h"

namespace reel::node {

class CopyFilter {
 public:
  static constexpr std::int64_t kSmallBytes = 4096;  // of payload: such answers always leave
  static constexpr std::int64_t kSlowestBytesPerS = 32 << 10;
  static constexpr std::int64_t kFirstBytesPerS = 256 << 10;
  static constexpr std::int64_t kFastestBytesPerS = 4 << 20;

  // Of any message. True: it is taken to have left.
  [[nodiscard]] bool admits(NodeId to, const PeerBody& body, io::Instant now);
  // What was on its way there is lost.
  void forget(NodeId peer);

 private:
  enum class Kind : std::uint8_t { bodies, archive };
  // Snapshot or not, entry, block. Copies may end elsewhere.
  using Beginning = std::tuple<bool, Index, std::uint32_t>;
  struct Last {
    Beginning beginning{};
    std::int64_t bytes = 0;
    io::Instant left_at{};
    std::int64_t bytes_per_s = kFirstBytesPerS;
    bool is_copy = false;  // then the next question may follow the original, and says nothing (Karn's rule)
  };
  bool admits(NodeId to, Kind kind, const Beginning& beginning, std::int64_t bytes, io::Instant now);

  std::map<std::pair<NodeId, Kind>, Last> last_;
};

}  // namespace reel::node
