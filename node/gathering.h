// Gathering: how long a leader that could propose waits for more. Clients that wait for each answer would form two halves, of which
// one is always under way: each entry would be half as large as it could be, and each call wait for two. So whoever was answered
// has a moment to ask again.
//
// Those who had nothing else here most often ask at once, as fast as their connections carry it: as long as they keep coming they
// are waited for. Others come whenever they like, and are waited for no longer than the entry took.
#pragma once

#include <cstddef>
#include <vector>

#include "io/ports/time.h"
#include "node/types.h"

namespace reel::node {

class Gathering {
 public:
  // Calls were answered `took` after their entry was proposed, and `queued` others wait. `idle`: the sessions among them that have
  // nothing else here.
  void begin(io::Instant now, io::Duration took, std::size_t queued, std::size_t answered,
             std::vector<SessionId> idle);
  void on_call(const SessionId& session, io::Instant now);
  // Forgets what is over.
  void look(io::Instant now);

  // While so many calls are queued.
  bool waits(std::size_t queued) const { return until_ != io::kNever && queued < calls_; }
  io::Instant until() const { return until_; }  // kNever: nobody is waited for

 private:
  io::Instant until_ = io::kNever;
  io::Instant end_ = io::kNever;       // for all
  io::Instant idle_end_ = io::kNever;  // for those who had nothing else here
  std::size_t calls_ = 0;              // are in the queue when all have asked again
  std::vector<SessionId> idle_;        // in order
};

}  // namespace reel::node
