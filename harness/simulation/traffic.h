// What programs have said and wait for, as they see it: the simulated network knows of RPC only the bytes. For people who inspect a
// run, and for oracles (caller_watch.h, Oracles::is_shut_out).
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/violation.h"
#include "node/driver.h"
#include "sim/world.h"

namespace reel::harness {

struct Conduct;

class Traffic final : public node::StepObserver {
 public:
  static constexpr std::size_t kUnheardMax = 16;  // of a link; the oldest are forgotten

  struct Call {
    io::CallId id;
    NodeId to;
    io::Parcel body;
  };

  struct Exchange {
    std::uint64_t event = 0;  // in which it ended, as World::events() counts; 0: there was none yet
    NodeId client;
    Call call;
    std::optional<io::Parcel> reply;  // none: the call failed
  };

  // Makes the program of a client, and listens to its calls. What it gives must not outlive this. Without a `conduct` it is
  // not judged.
  [[nodiscard]] std::unique_ptr<io::Host> tap(const sim::World& world, NodeId client, io::Ports& ports,
                                              const sim::HostFactory& program,
                                              const std::optional<Conduct>& conduct);
  void on_step(const node::Node& node, const io::Now& now, const node::Event& event,
               const node::Effects& effects) override;

  // By client: those of its present life that have not ended, the oldest first.
  const std::map<NodeId, std::vector<Call>>& open_calls() const { return open_calls_; }
  // The last call of any client that was answered or failed.
  const Exchange& last_exchange() const { return last_exchange_; }
  // By sender and receiver, if steps are observed: what was sent since the last message that arrived. It is under way, or lost.
  const std::map<std::pair<NodeId, NodeId>, std::deque<PeerMessage>>& unheard() const { return unheard_; }
  // Whether `why` holds the words of an error `unauthorized` that the client was given in its present life.
  bool quotes_unauthorized(NodeId client, std::string_view why) const;
  // The first of any client.
  const std::optional<model::Violation>& misconduct() const { return misconduct_; }

 private:
  class TappedClient;

  std::map<NodeId, std::vector<Call>> open_calls_;
  std::map<NodeId, std::set<std::string>> unauthorized_;  // the texts
  Exchange last_exchange_;
  std::map<std::pair<NodeId, NodeId>, std::deque<PeerMessage>> unheard_;
  std::optional<model::Violation> misconduct_;
};

}  // namespace reel::harness
