#include "harness/simulation/workloads/callback_habits.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

namespace reel::harness {
namespace {

enum : std::uint32_t { kHabitDraw = 120 };

// Between a program and its ports. One that is never busy cannot tell that it is there.
class BlockingHost final : public io::Host, private io::Remote, private io::Clock {
 public:
  BlockingHost(io::Ports& ports, const sim::HostFactory& program, const CallbackHabits& habits)
      : outer_(ports),
        habits_(habits),
        ports_{*this, ports.network, ports.disk, ports.service, *this},
        program_(program(ports_)) {}

  void on_start() override {
    program_->on_start();
    end_turn();
  }
  void on_wake() override {
    if (is_blocked_) return unblock();
    alarm_ = io::kNever;
    program_->on_wake();
    end_turn();
  }
  void on_reply(io::CallId id, io::Parcel body) override {
    inbox_.push_back({id, std::move(body)});
    deliver();
  }
  void on_call_failed(io::CallId id) override {
    inbox_.push_back({id, std::nullopt});
    deliver();
  }

 private:
  struct Message {
    io::CallId id;
    std::optional<io::Parcel> body;  // nothing: the call has failed, or is cancelled
    NodeId to{};
  };

  io::Now now() const override {
    io::Now now = outer_.clock.now();
    now.monotonic = std::max(now.monotonic, habits_.busy_until());
    return now;
  }
  void wake_at(io::Instant time) override {
    alarm_ = time;
    outer_.clock.wake_at(time);
  }
  void call(NodeId to, io::CallId id, io::Parcel body) override { send({id, std::move(body), to}); }
  void cancel(io::CallId id) override {
    std::erase_if(inbox_, [id](const Message& answer) { return answer.id == id; });
    send({id, std::nullopt});
  }

  bool is_busy() const { return outer_.clock.now().monotonic < habits_.busy_until(); }
  void send(Message message) {
    if (is_busy()) return outbox_.push_back(std::move(message));
    if (message.body) return outer_.remote.call(message.to, message.id, std::move(*message.body));
    outer_.remote.cancel(message.id);
  }
  void end_turn() {
    is_blocked_ = is_busy();
    if (is_blocked_) outer_.clock.wake_at(habits_.busy_until());
  }
  void unblock() {
    for (Message& message : std::exchange(outbox_, {})) {
      if (message.body) {
        send(std::move(message));
      } else {
        cancel(message.id);  // its answer may have come meanwhile
      }
    }
    outer_.clock.wake_at(alarm_);
    end_turn();
    deliver();
  }
  void deliver() {
    while (!is_blocked_ && !inbox_.empty()) {
      Message answer = std::move(inbox_.front());
      inbox_.pop_front();
      if (answer.body) {
        program_->on_reply(answer.id, std::move(*answer.body));
      } else {
        program_->on_call_failed(answer.id);
      }
      end_turn();
    }
  }

  io::Ports outer_;
  const CallbackHabits& habits_;
  std::deque<Message> inbox_;
  std::deque<Message> outbox_;
  io::Instant alarm_ = io::kNever;
  bool is_blocked_ = false;
  io::Ports ports_;
  std::unique_ptr<io::Host> program_;
};

}  // namespace

CallbackHabits::CallbackHabits(sim::Decisions& decisions, NodeId client, std::function<bool()> is_allowed)
    : choices_(decisions, kHabitDraw, client, draws_),
      is_allowed_(std::move(is_allowed)),
      is_slow_(choices_.one_in(4)),
      is_reentrant_(choices_.one_in(3)) {}

std::unique_ptr<io::Host> CallbackHabits::run(io::Ports& ports, const sim::HostFactory& program) {
  busy_until_ = io::Instant();
  return is_slow_ ? std::make_unique<BlockingHost>(ports, program, *this) : program(ports);
}

void CallbackHabits::work(io::Instant now) {
  if (!is_slow_ || !is_allowed_() || !choices_.one_in(24)) return;
  busy_until_ = now + io::milliseconds(std::int64_t{1} << choices_.below(13));
}

bool CallbackHabits::reenters() { return is_reentrant_ && is_allowed_() && choices_.one_in(6); }

}  // namespace reel::harness
