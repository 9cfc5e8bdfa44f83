// Sees when a node that was started with nothing has everything that the others have.
#pragma once

#include <memory>
#include <optional>

#include "harness/bench/local_cluster.h"
#include "harness/real/real_client.h"

namespace reel::harness {

class CatchUpWatch {
 public:
  // Of partition 0. All three outlive it.
  CatchUpWatch(real::Loop& loop, const LocalCluster& cluster, std::uint32_t node);
  ~CatchUpWatch();

  // Call it now and then, between turns of the loop: true as soon as the node has all of the history, and has applied all that
  // any other node had applied a few milliseconds before.
  [[nodiscard]] bool done();
  // Requires done(): when that was seen, to some milliseconds, and how many transactions it had then.
  io::Instant when() const;
  std::uint64_t transactions() const;

 private:
  class Rounds;
  real::Loop& loop_;
  const LocalCluster& cluster_;
  std::uint32_t node_;
  std::unique_ptr<RealClient> client_;
  std::unique_ptr<Rounds> rounds_;
};

}  // namespace reel::harness
