#include "harness/simulation/rpc_machine.h"

#include <kj/async-io.h>
#include <kj/timer.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "io/ports/assert.h"
#include "io/real/rpc_network.h"
#include "io/real/rpc_remote.h"
#include "io/real/rpc_server.h"

namespace reel::harness {
namespace {

constexpr const char* kPeerToken = "peers";

std::string token_of(io::Rights rights) { return "rights " + std::to_string(static_cast<int>(rights)); }
std::string token_of(io::NodeId client) { return "client " + std::to_string(client.value); }
std::string address_of(io::NodeId node) { return std::to_string(node.value); }
kj::TimePoint point(io::Instant time) { return kj::origin<kj::TimePoint>() + time.ns * kj::NANOSECONDS; }

class NeverWaits final : public kj::EventPort {
 public:
  bool wait() override { io::assertion_failed("a simulated loop never waits", __FILE__, __LINE__); }
  bool poll() override { return false; }
};

// Flushes at the end of a turn, when no other event is left (io/real/event_loop.h).
class StepReactor final : public real::Reactor {
 public:
  explicit StepReactor(io::Instant now) : timer_(point(now)) {}
  ~StepReactor() noexcept override {}
  kj::Timer& timer() override { return timer_; }
  void add_flusher(real::Flusher& flusher) override { flushers_.push_back(&flusher); }
  void remove_flusher(real::Flusher& flusher) override { std::erase(flushers_, &flusher); }
  void request_flush() override {
    if (std::exchange(armed_, true)) return;
    task_ = kj::evalLast([this] {
              armed_ = false;
              done_ = kj::mv(task_);  // it runs now
              for (real::Flusher* flusher : flushers_) flusher->flush();
            }).eagerlyEvaluate(nullptr);
  }
  void note_activity() override {}

  void advance(io::Instant now) { timer_.advanceTo(point(now)); }
  io::Instant next() {
    KJ_IF_MAYBE (time, timer_.nextEvent()) {
      return {(*time - kj::origin<kj::TimePoint>()) / kj::NANOSECONDS};
    }
    return io::kNever;
  }

 private:
  kj::TimerImpl timer_;
  std::vector<real::Flusher*> flushers_;
  bool armed_ = false;
  kj::Promise<void> task_ = nullptr;
  kj::Promise<void> done_ = nullptr;  // may be the one that runs
};

// The program's alarm, beside those of the adapters.
class ProgramClock final : public io::Clock {
 public:
  explicit ProgramClock(io::Clock& outside) : outside_(outside) {}
  [[nodiscard]] io::Now now() const override { return outside_.now(); }
  void wake_at(io::Instant time) override { wanted_ = time; }
  io::Instant wanted() const { return wanted_; }
  // True once for each alarm that is due.
  bool rings(io::Instant now) {
    if (wanted_ > now) return false;
    wanted_ = io::kNever;
    return true;
  }

 private:
  io::Clock& outside_;
  io::Instant wanted_ = io::kNever;
};

// Assertions that fail while a loop runs: KJ would take them for failures of a promise.
class AssertionWatch {
 public:
  AssertionWatch() : outer_(std::exchange(current_, this)), world_(io::set_assertion_hook(&hear)) {}
  ~AssertionWatch() {
    io::set_assertion_hook(world_);
    current_ = outer_;
  }
  AssertionWatch(const AssertionWatch&) = delete;
  AssertionWatch& operator=(const AssertionWatch&) = delete;

  bool failed() const { return text_ != nullptr; }
  // To the world, if there is something to tell.
  void tell() const {
    if (failed() && world_ != nullptr) world_(text_, file_, line_);
  }

 private:
  struct Failed {};
  static void hear(const char* text, const char* file, int line) {
    AssertionWatch& watch = *current_;
    if (watch.text_ == nullptr) {
      watch.text_ = text;
      watch.file_ = file;
      watch.line_ = line;
    }
    if (watch.world_ == nullptr) return;  // outside of a world an assertion ends the process
    throw Failed();
  }

  static thread_local AssertionWatch* current_;
  AssertionWatch* outer_;
  io::AssertionHook world_;
  const char* text_ = nullptr;
  const char* file_ = nullptr;
  int line_ = 0;
};
thread_local AssertionWatch* AssertionWatch::current_ = nullptr;

// In the id of a call that did not come through the server, which counts its own from 1.
constexpr std::uint64_t kOfTheWorld = std::uint64_t{1} << 63;

class NoNetwork final : public io::Network {
 public:
  void send(io::NodeId, io::Parcel) override { REEL_CHECK(false && "a client has no peers"); }
};
class NoRemote final : public io::Remote {
 public:
  void call(io::NodeId, io::CallId, io::Parcel) override { REEL_CHECK(false && "a node calls nobody"); }
  void cancel(io::CallId) override {}
};

real::RpcServerOptions server_options(const RpcMachineOptions& machine) {
  real::RpcServerOptions options;
  options.self = machine.self;
  options.cluster = machine.cluster;
  for (std::uint8_t rights = 1; rights < 8; ++rights) {
    options.tokens.push_back({token_of(io::Rights{rights}), io::Rights{rights}});
  }
  for (const auto& [client, rights] : machine.own_tokens) {
    if (rights != io::Rights::none) options.tokens.push_back({token_of(client), rights});
  }
  options.peer_token = kPeerToken;
  options.versions = machine.versions;
  for (const io::NodeId node : machine.nodes) options.members.push_back({node, address_of(node)});
  return options;
}

real::RpcNetworkOptions network_options(const RpcMachineOptions& machine) {
  real::RpcNetworkOptions options;
  options.self = machine.self;
  options.cluster = machine.cluster;
  options.token = kPeerToken;
  options.seed = machine.streams.seed;
  options.versions = machine.versions;
  options.framing = machine.framing_to_peers;
  return options;
}

real::RpcRemoteOptions remote_options(const RpcMachineOptions& machine) {
  real::RpcRemoteOptions options;
  options.token = machine.holds_own_token ? token_of(machine.self) : token_of(machine.rights);
  options.seed = machine.streams.seed;
  options.versions = machine.versions;
  return options;
}

// Of what the adapters tell an operator, that which is a coverage mark here.
const char* mark_of_notice(const std::string& notice) {
  if (notice.find("of the protocol, older than") != std::string::npos) return "wire.peer_is_older";
  if (notice.find("what the agreed version") != std::string::npos) return "wire.beyond_the_version";
  if (notice.find("the network damages") != std::string::npos) return "wire.damaged_frame";
  return nullptr;
}

}  // namespace

struct RpcMachine::Loop {
  NeverWaits port;
  kj::EventLoop loop{port};
};

// In the order in which they may die, the last ones first; while the loop is the thread's.
struct RpcMachine::Inside final : io::Service {
  Inside(io::Ports& ports, const RpcMachineOptions& machine)
      : outside(ports),
        options(machine),
        clock(ports.clock),
        reactor(ports.clock.now().monotonic),
        streams(ports.network, machine.streams),
        transport(reactor,
                  [this](const std::string& notice) {
                    const char* const mark = mark_of_notice(notice);
                    if (mark != nullptr && options.streams.reached) options.streams.reached(mark);
                  }),
        dialer(*this) {
    if (options.serves) {
      server = std::make_unique<real::RpcServer>(transport, server_options(options));
      network = std::make_unique<real::RpcNetwork>(transport, dialer, network_options(options));
    } else {
      remote = std::make_unique<real::RpcRemote>(transport, dialer, remote_options(options));
      for (const io::NodeId node : options.nodes) remote->set_address(node, address_of(node));
    }
    given.emplace(io::Ports{clock, options.serves ? static_cast<io::Network&>(*network) : no_network,
                            ports.disk, *this,
                            options.serves ? static_cast<io::Remote&>(no_remote) : *remote});
  }

  void reply(io::CallId call, io::Parcel body) override {
    REEL_CHECK(server != nullptr && "nobody calls a client");
    if (call.value < kOfTheWorld) return server->reply(call, std::move(body));
    outside.service.reply(io::CallId(call.value - kOfTheWorld), std::move(body));
  }

  class StreamDialer final : public real::Dialer {
   public:
    explicit StreamDialer(Inside& inside) : inside_(inside) {}
    kj::Promise<kj::Own<kj::AsyncIoStream>> dial(const std::string& address) override {
      return inside_.streams.dial(io::NodeId(std::stoull(address)), inside_.clock.now().monotonic);
    }

   private:
    Inside& inside_;
  };

  io::Ports& outside;
  RpcMachineOptions options;
  bool broken = false;  // an assertion has failed: nothing runs any more
  ProgramClock clock;
  NoNetwork no_network;
  NoRemote no_remote;
  StepReactor reactor;
  ByteStreams streams;
  real::Transport transport;
  StreamDialer dialer;
  std::unique_ptr<real::RpcServer> server;
  std::unique_ptr<real::RpcNetwork> network;
  std::unique_ptr<real::RpcRemote> remote;
  std::optional<io::Ports> given;
  std::unique_ptr<io::Host> program;
};

RpcMachine::RpcMachine(io::Ports& outside, const RpcMachineOptions& options)
    : loop_(std::make_unique<Loop>()) {
  const kj::WaitScope scope(loop_->loop);
  inside_ = std::make_unique<Inside>(outside, options);
}

RpcMachine::~RpcMachine() {
  const kj::WaitScope scope(loop_->loop);
  inside_ = nullptr;
}

io::Ports& RpcMachine::ports() { return *inside_->given; }

void RpcMachine::run(std::unique_ptr<io::Host> program) {
  Inside& inside = *inside_;
  REEL_CHECK(inside.program == nullptr);
  inside.program = std::move(program);
  if (inside.server) inside.server->attach(inside.program.get());
  if (inside.network) inside.network->attach(inside.program.get());
  if (inside.remote) inside.remote->attach(inside.program.get());
}

void RpcMachine::go_online(io::Incarnation incarnation) {
  Inside& inside = *inside_;
  inside.server->set_incarnation(incarnation);
  inside.network->set_incarnation(incarnation);
  inside.streams.listen(
      [&inside](kj::Own<kj::AsyncIoStream> stream) { inside.server->accept(kj::mv(stream)); });
  for (const io::NodeId node : inside.options.nodes) {
    if (node != inside.options.self) inside.network->set_peer(node, address_of(node));
  }
}

// What the world asked for, everything that follows from it, and what leaves.
template <class Step>
void RpcMachine::step(Step&& what) {
  Inside& inside = *inside_;
  if (inside.broken) return;
  const AssertionWatch watch;
  const io::Instant now = inside.clock.now().monotonic;
  {
    const kj::WaitScope scope(loop_->loop);
    try {
      inside.reactor.advance(now);
      what(*inside.program);
      // What a stream's end sets free is part of the same step.
      do {
        while (!watch.failed() && loop_->loop.isRunnable()) loop_->loop.run(1);
        if (!watch.failed()) inside.streams.flush(now);
      } while (!watch.failed() && loop_->loop.isRunnable());
    } catch (...) {
      if (!watch.failed()) throw;
    }
  }
  inside.broken = watch.failed();
  watch.tell();
  const io::Instant due = std::min({inside.clock.wanted(), inside.reactor.next(), inside.streams.due()});
  if (due != io::kNever) inside.outside.clock.wake_at(due);
}

void RpcMachine::on_start() {
  step([](io::Host& program) { program.on_start(); });
}

void RpcMachine::on_wake() {
  step([this](io::Host& program) {
    if (inside_->clock.rings(inside_->clock.now().monotonic)) program.on_wake();
  });
}

void RpcMachine::on_disk(io::DiskResult result) {
  step([&](io::Host& program) { program.on_disk(std::move(result)); });
}

void RpcMachine::on_received(io::NodeId from, io::Parcel parcel) {
  step([&](io::Host&) { inside_->streams.received(from, parcel, inside_->clock.now().monotonic); });
}

void RpcMachine::on_peer_down(io::NodeId peer, io::ConnectionId) {
  step([&](io::Host&) { inside_->streams.peer_down(peer); });
}

void RpcMachine::on_call(io::CallId call, io::Rights rights, io::Parcel body) {
  step([&](io::Host& program) { program.on_call(call + kOfTheWorld, rights, std::move(body)); });
}

void RpcMachine::on_call_cancelled(io::CallId call) {
  step([&](io::Host& program) { program.on_call_cancelled(call + kOfTheWorld); });
}

}  // namespace reel::harness
