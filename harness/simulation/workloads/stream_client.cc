#include "harness/simulation/workloads/stream_client.h"

#include <algorithm>

#include "harness/simulation/workloads/client_choices.h"
#include "io/wire/codec.h"
#include "node/client/driver.h"

namespace reel::harness {
namespace {

enum : std::uint32_t { kStreamDraw = 110 };
constexpr std::uint64_t kStreamBurstsMax = 3;
constexpr std::uint64_t kStreamBurstMax = 4;

class StreamProgram final : public client::Driver {
 public:
  StreamProgram(io::Ports& ports, const StreamPlan& plan, StreamMemory& memory, Oracles& oracles,
                sim::Decisions& decisions)
      : Driver(ports, wire::kClientCallCodec),
        plan_(plan),
        memory_(memory),
        oracles_(oracles),
        choices_(decisions, kStreamDraw, plan.self, memory.draws) {
    memory_.operations.give_up_open();
    plan_.appender.is_new = true;
  }

  void on_start() override {
    begin_stream();
    flush();
  }

  void on_alarm() override {
    for (std::uint64_t left = 1 + choices_.below(kStreamBurstMax); left > 0 && appender()->can_submit();
         --left)
      submit();
    if (--bursts_ > 0) think();
  }

  void on_committed(const std::vector<CommittedRun>& runs) override {
    for (const CommittedRun& run : runs)
      oracles_.acknowledged(plan_.appender.group, plan_.appender.session, run);
  }

  void on_progress() override {
    if (!memory_.operations.any_open()) return;
    const auto& failure = appender()->failure();
    if (!failure && (bursts_ > 0 || appender()->outstanding() > 0)) return;
    const bool is_too_large = failure && failure->code == ErrorCode::too_large && is_oversized_;
    if (is_too_large) oracles_.mark("client.stream_too_large");
    if (failure && failure->code != ErrorCode::expired && !is_too_large)
      oracles_.gave_up(plan_.self, "client-refused", "a stream was refused: " + failure->text);
    if (failure && appender()->untouched()) say_that_nothing_commits();
    if (appender()->opened() > Index()) oracles_.mark("client.stream_opened_late");
    if (failure && failure->code == ErrorCode::expired) oracles_.mark("client.stream_expired");
    ++memory_.operations.ended;
    begin_stream();
  }

 private:
  void think() { set_alarm(ports().clock.now().monotonic + choices_.pause(plan_.think_mean)); }

  void submit() {
    const bool has_data = plan_.bytes_max > 0 && choices_.one_in(4);
    const std::vector<std::byte> data(has_data ? choices_.below(plan_.bytes_max + 1) : 0);
    is_oversized_ = is_oversized_ || data.size() > plan_.bytes_taken;
    log::TransactionInput input;
    input.data = data;
    oracles_.submitted(plan_.appender.group, plan_.appender.session, appender()->submit(input), input);
  }

  // As `reel append` does.
  void say_that_nothing_commits() {
    oracles_.mark("client.stream_untouched");
    for (Sequence sequence(1); sequence <= appender()->last_submitted(); ++sequence)
      oracles_.burned(plan_.appender.group, plan_.appender.session, sequence);
  }

  void begin_stream() {
    if (memory_.operations.begun >= plan_.streams) return set_alarm(io::kNever);
    ++memory_.operations.begun;
    client::AppenderOptions& options = plan_.appender;
    // Unlike any other, whatever is left of the draws when a run is made smaller.
    options.session = {choices_.bits(), plan_.self.value << 32 | memory_.operations.begun};
    options.seed = options.session.high;
    options.ordered = !choices_.one_in(3);
    // The command begins with the leader, too: else a dead node would cost each stream a timeout.
    if (appender() != nullptr)
      std::ranges::rotate(options.nodes, std::ranges::find(options.nodes, appender()->target()));
    open_appender(options);
    oracles_.session_opened(options.group, options.session, options.ordered);
    is_oversized_ = false;
    bursts_ = 1 + choices_.below(kStreamBurstsMax);
    think();
  }

  StreamPlan plan_;  // with the appender of this stream
  StreamMemory& memory_;
  Oracles& oracles_;
  ClientChoices choices_;
  std::uint64_t bursts_ = 0;   // that it has yet to submit
  bool is_oversized_ = false;  // for some node, a transaction of this stream
};

}  // namespace

std::unique_ptr<io::Host> make_stream_client(io::Ports& ports, const StreamPlan& plan, StreamMemory& memory,
                                             Oracles& oracles, sim::Decisions& decisions) {
  return std::make_unique<StreamProgram>(ports, plan, memory, oracles, decisions);
}

}  // namespace reel::harness
