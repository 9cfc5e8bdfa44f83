#include "harness/real/insistent_call.h"

#include <algorithm>
#include <utility>

#include "harness/process/refusal.h"

namespace reel::harness {

RealCalls::RealCalls(real::Loop& loop, RealClient& client)
    : BlockingCalls(client.ports(), client.everyone()), loop_(loop) {
  client.attach(*this);
}

bool RealCalls::block() {
  loop_.run();
  return std::exchange(unblocked_, false);
}

void RealCalls::unblock() {
  unblocked_ = true;
  loop_.stop();
}

ClientReply insist(real::Loop& loop, RealClient& client, const ClientCall& call, io::Duration patience,
                   const std::string& who) {
  return RealCalls(loop, client).insist(call, patience, who);
}

StatusResult insist_on_status(real::Loop& loop, RealClient& client, GroupId partition, io::Duration patience,
                              const std::string& who) {
  constexpr io::Duration kPause = io::milliseconds(100);  // a node that starts reads its disk first
  RealCalls calls(loop, client);
  const io::Instant begun = calls.now().monotonic;
  StatusResult best;
  while (true) {
    for (std::size_t first = 0; first < client.everyone().size(); ++first) {
      const ClientReply reply = calls.insist(StatusCall{}, patience, who, first);
      const auto* status = std::get_if<StatusResult>(&reply);
      if (status == nullptr)
        refuse("the cluster does not say what partitions it has: check the token's rights");
      const bool has =
          partition == GroupId() ||
          std::ranges::find(status->groups, partition, &GroupStatus::group) != status->groups.end();
      if (status->ready && has) return *status;
      if (!best.ready) best = *status;
    }
    const bool late = patience.ns > 0 && calls.now().monotonic - begun >= patience;
    if (best.ready || late) return best;
    calls.sleep(kPause, who);
  }
}

}  // namespace reel::harness
