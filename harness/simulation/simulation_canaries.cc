// A core that agrees, and owes no answer, may still be of no use (oracle `availability`): every partition must have a leader, the
// clients' canary requests must succeed (workloads/canary.h), and the cluster must keep how far the reader group has come; all while
// everything outside of the core stays broken.
#include "harness/simulation/simulation.h"

namespace reel::harness {

void Simulation::send_canaries() {
  constexpr io::Duration kCanariesMax = io::seconds(60);
  for (auto& [client, canary] : canaries_) {
    if (takes_part(client) && !canary.is_over()) canary.state = Canary::State::due;
  }
  if (!unavailable()) return;
  settled_ = false;
  const io::Instant end = world().time() + kCanariesMax;
  while (!over() && unavailable() && world().time() < end) wait(Canary::kLook / 4);
  if (over()) return;
  if (const auto what = unavailable()) {
    if (!waits_for_the_silent() && !core_lacks_history())
      return world().fail("availability", "availability", *what + core_state({}));
    noticed_->marked("harness.canaries_wait_for_the_silent", world().time());
    for (auto& [client, canary] : canaries_) canary.end();
  }
  settle();
}

// In words, with what is the same in all such runs before the first semicolon; nothing: all has succeeded.
std::optional<std::string> Simulation::unavailable() const {
  for (const NodeId id : core_) {
    if (driver(id) == nullptr || !driver(id)->node().ready())
      return "a node of the settled core does not serve; node " + std::to_string(id.value);
    if (!partly_cut_.empty()) continue;
    for (GroupId number(1); const node::Group* group = driver(id)->node().group(number); ++number) {
      if (group->core().leader() != NodeId() && group->core().has_committed_in_term()) continue;
      return "a partition of the settled core has no leader that commits; group " +
             std::to_string(number.value) + ", for all that node " + std::to_string(id.value) + " knows";
    }
  }
  for (const auto& [client, canary] : canaries_) {
    if (!canary.is_due()) continue;
    return std::string("the core has settled, and ") + canary.request + " does not succeed; it is client " +
           std::to_string(client.value);
  }
  for (const std::size_t readers : working_readers_) {
    const cluster::ReaderGroup* kept =
        foremost_in(kClusterGroup).cluster_state().find(kReaderGroups[readers]);
    for (GroupId group(1); group.value <= total_; ++group) {
      const auto* share = kept == nullptr ? nullptr : kept->find(group);
      if ((share == nullptr ? TxnId() : share->next) < oracles().reader_group(readers).done_with(group))
        return "the cluster does not keep how far the reader group has come; in group " +
               std::to_string(group.value);
    }
  }
  return std::nullopt;
}

}  // namespace reel::harness
