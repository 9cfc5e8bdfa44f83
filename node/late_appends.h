// LateAppends: what a follower learns from large appends that come when their term is over.
//
// On a thin link one append may take longer than an election timeout T, and no heartbeat overtakes it. So its receiver helps to elect
// another leader, refuses the append, and all begins anew with the next one: for ever. Who has met that in two terms stays loyal to a
// silent leader for 4 T: it neither campaigns nor grants pre-votes. Each further term doubles that, up to 32 T. A link on which one
// append takes still longer needs a larger T.
//
// If the leader is dead after all, its successor comes so much later. Only liveness depends on this. Cost: O(1).
#pragma once

#include <algorithm>
#include <cstdint>

#include "io/ports/time.h"
#include "node/message.h"

namespace reel::node {

class LateAppends {
 public:
  // Less cannot take so long on a link that carries heartbeats.
  static bool is_large(const AppendRequest& append) {
    std::uint64_t bytes = 0;
    for (const Entry& entry : append.entries) bytes += entry.identity.size;
    return bytes >= kLargeBytes;
  }
  // After late appends of so many terms.
  static constexpr io::Duration loyalty(std::uint32_t terms, io::Duration timeout) {
    return terms < 2 ? io::Duration{} : timeout * (std::int64_t{1} << std::min(terms, kDoublingsMax));
  }

  // A large append of this term, with entries that the log lacks.
  void came_late(Term term, io::Instant now, io::Duration timeout) {
    if (term == last_term_) return;
    terms_ = now < forgotten_at_ ? std::min(terms_ + 1, kDoublingsMax) : 1;
    last_term_ = term;
    forgotten_at_ = now + timeout * kMemory;
    expects_one_ = true;
  }
  // Likewise, of the current term. Its sender may have stepped down for want of answers: now anybody may follow.
  void came_in_time() { expects_one_ = false; }
  void heard_leader(io::Instant now) { heard_at_ = now; }

  [[nodiscard]] bool waits(io::Instant now, io::Duration timeout) const {
    return expects_one_ && now < forgotten_at_ && now < heard_at_ + loyalty(terms_, timeout);
  }

 private:
  static constexpr std::uint64_t kLargeBytes = 2048;  // of payloads
  static constexpr std::uint32_t kDoublingsMax = 5;
  static constexpr std::int64_t kMemory = 3 << kDoublingsMax;  // times T

  Term last_term_;
  std::uint32_t terms_ = 0;
  bool expects_one_ = false;
  io::Instant heard_at_{INT64_MIN};
  io::Instant forgotten_at_{INT64_MIN};
};

}  // namespace reel::node
