#include "harness/simulation/traffic.h"

#include <algorithm>

#include "harness/simulation/caller_watch.h"

namespace reel::harness {

// Between a client's program and its ports. A client has no peers, and nobody calls it.
class Traffic::TappedClient final : public io::Host, private io::Remote, private io::Clock {
 public:
  TappedClient(Traffic& traffic, const sim::World& world, NodeId self, io::Ports& ports,
               const sim::HostFactory& program, const std::optional<Conduct>& conduct)
      : traffic_(traffic),
        world_(world),
        self_(self),
        outer_(ports),
        open_(traffic.open_calls_[self]),
        watch_(conduct),
        ports_{*this, ports.network, ports.disk, ports.service, *this},
        program_(program(ports_)) {}
  ~TappedClient() override {
    watch_.reset();
    program_.reset();  // it may still call
    open_.clear();
    traffic_.unauthorized_.erase(self_);
  }

  void on_start() override {
    turn([&] { program_->on_start(); });
  }
  void on_wake() override {
    turn([&] { program_->on_wake(); });
  }
  void on_disk(io::DiskResult result) override {
    turn([&] { program_->on_disk(std::move(result)); });
  }
  void on_reply(io::CallId id, io::Parcel body) override {
    turn([&] {
      end(id, body);
      program_->on_reply(id, std::move(body));
    });
  }
  void on_call_failed(io::CallId id) override {
    turn([&] {
      end(id, std::nullopt);
      program_->on_call_failed(id);
    });
  }

 private:
  io::Now now() const override { return outer_.clock.now(); }
  void wake_at(io::Instant time) override {
    alarm_ = time;
    outer_.clock.wake_at(time);
  }
  void call(NodeId to, io::CallId id, io::Parcel body) override {
    open_.push_back({id, to, body});
    if (watch_) watch_->on_call(now().monotonic, id, to, body.get<ClientCall>());
    outer_.remote.call(to, id, std::move(body));
  }
  void cancel(io::CallId id) override {
    std::erase_if(open_, [id](const Call& each) { return each.id == id; });
    if (watch_) watch_->on_cancel(now().monotonic, id);
    outer_.remote.cancel(id);
  }

  template <class Tell>
  void turn(const Tell& tell) {
    if (watch_) watch_->on_turn(now().monotonic, alarm_);
    tell();
    if (watch_) watch_->on_turn_end(now().monotonic);
    if (!watch_ || watch_->complaint() == nullptr || traffic_.misconduct_) return;
    traffic_.misconduct_ = model::violation("conduct", watch_->complaint(), "; it was client ", self_,
                                            ", in event ", world_.events());
  }
  void end(io::CallId id, std::optional<io::Parcel> reply) {
    const auto call = std::ranges::find(open_, id, &Call::id);
    if (call == open_.end()) return;
    const ClientReply* body = reply && reply->is<ClientReply>() ? &reply->get<ClientReply>() : nullptr;
    if (watch_) watch_->on_reply(id, body);
    if (const auto* error = std::get_if<CallError>(body); error && error->code == ErrorCode::unauthorized)
      traffic_.unauthorized_[self_].insert(error->text);
    traffic_.last_exchange_ = {world_.events(), self_, std::move(*call), std::move(reply)};
    open_.erase(call);
  }

  Traffic& traffic_;
  const sim::World& world_;
  NodeId self_;
  io::Ports outer_;
  std::vector<Call>& open_;
  std::optional<CallerWatch> watch_;
  io::Instant alarm_ = io::kNever;
  io::Ports ports_;
  std::unique_ptr<io::Host> program_;
};

std::unique_ptr<io::Host> Traffic::tap(const sim::World& world, NodeId client, io::Ports& ports,
                                       const sim::HostFactory& program,
                                       const std::optional<Conduct>& conduct) {
  return std::make_unique<TappedClient>(*this, world, client, ports, program, conduct);
}

bool Traffic::quotes_unauthorized(NodeId client, std::string_view why) const {
  const auto texts = unauthorized_.find(client);
  return texts != unauthorized_.end() &&
         std::ranges::any_of(texts->second, [why](const std::string& text) { return why.contains(text); });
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
