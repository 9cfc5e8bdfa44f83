#include "harness/simulation/traffic.h"

#include <algorithm>

namespace reel::harness {
namespace {

// Between a client's program and its ports. A client has no peers, and nobody calls it.
class TappedClient final : public io::Host, private io::Remote {
 public:
  TappedClient(const sim::World& world, NodeId self, io::Ports& ports, const sim::HostFactory& program,
               std::vector<Traffic::Call>& open, Traffic::Exchange& last)
      : world_(world),
        self_(self),
        remote_(ports.remote),
        open_(open),
        last_(last),
        ports_{ports.clock, ports.network, ports.disk, ports.service, *this},
        program_(program(ports_)) {}
  ~TappedClient() override {
    program_.reset();  // it may still call
    open_.clear();
  }

  void on_start() override { program_->on_start(); }
  void on_wake() override { program_->on_wake(); }
  void on_disk(io::DiskResult result) override { program_->on_disk(std::move(result)); }
  void on_reply(io::CallId id, io::Parcel body) override {
    end(id, body);
    program_->on_reply(id, std::move(body));
  }
  void on_call_failed(io::CallId id) override {
    end(id, std::nullopt);
    program_->on_call_failed(id);
  }

 private:
  void call(NodeId to, io::CallId id, io::Parcel body) override {
    open_.push_back({id, to, body});
    remote_.call(to, id, std::move(body));
  }
  void cancel(io::CallId id) override {
    std::erase_if(open_, [id](const Traffic::Call& each) { return each.id == id; });
    remote_.cancel(id);
  }
  void end(io::CallId id, std::optional<io::Parcel> reply) {
    const auto call = std::ranges::find(open_, id, &Traffic::Call::id);
    if (call == open_.end()) return;
    last_ = {world_.events(), self_, std::move(*call), std::move(reply)};
    open_.erase(call);
  }

  const sim::World& world_;
  NodeId self_;
  io::Remote& remote_;
  std::vector<Traffic::Call>& open_;
  Traffic::Exchange& last_;
  io::Ports ports_;
  std::unique_ptr<io::Host> program_;
};

}  // namespace

std::unique_ptr<io::Host> Traffic::tap(const sim::World& world, NodeId client, io::Ports& ports,
                                       const sim::HostFactory& program) {
  return std::make_unique<TappedClient>(world, client, ports, program, open_calls_[client], last_exchange_);
}

void Traffic::on_step(const node::Node& node, const io::Now&, const node::Event& event,
                      const node::Effects& effects) {
  if (const auto* received = std::get_if<node::ReceivedParcel>(&event);
      received != nullptr && received->parcel.is<PeerBatch>()) {
    std::deque<PeerMessage>& link = unheard_[{received->from, node.stamp().node}];
    for (const PeerMessage& message : received->parcel.get<PeerBatch>().messages) {
      const auto sent = std::ranges::find(link, message);
      if (sent != link.end()) link.erase(link.begin(), sent + 1);
    }
  }
  for (const node::Send& send : effects.sends) {
    std::deque<PeerMessage>& link = unheard_[{node.stamp().node, send.to}];
    link.insert(link.end(), send.batch.messages.begin(), send.batch.messages.end());
    while (link.size() > kUnheardMax) link.pop_front();
  }
}

}  // namespace reel::harness
