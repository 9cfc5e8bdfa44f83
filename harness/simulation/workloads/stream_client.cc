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
        options_(plan.appender),
        memory_(memory),
        oracles_(oracles),
        choices_(decisions, kStreamDraw, plan.self, memory.draws) {
    memory_.lost = memory_.streams - memory_.answered;
    options_.is_new = true;
  }

  void on_start() override {
    begin_stream();
    flush();
  }

  void on_alarm() override {
    for (std::uint64_t left = 1 + choices_.below(kStreamBurstMax); left > 0 && appender()->can_submit();
         --left)
      appender()->submit({});
    if (--bursts_ > 0) think();
  }

  void on_committed(const std::vector<CommittedRun>& runs) override {
    for (const CommittedRun& run : runs) oracles_.acknowledged(options_.group, options_.session, run);
  }

  void on_progress() override {
    if (memory_.answered + memory_.lost == memory_.streams) return;
    const auto& failure = appender()->failure();
    if (!failure && (bursts_ > 0 || appender()->outstanding() > 0)) return;
    if (failure && failure->code != ErrorCode::expired)
      return oracles_.complain("client-refused", "a stream was refused: " + failure->text);
    if (appender()->opened() > Index()) oracles_.mark("client.stream_opened_late");
    if (failure) oracles_.mark("client.stream_expired");
    ++memory_.answered;
    begin_stream();
  }

 private:
  void think() { set_alarm(ports().clock.now().monotonic + choices_.pause(plan_.think_mean)); }

  void begin_stream() {
    if (memory_.streams >= plan_.streams) return set_alarm(io::kNever);
    ++memory_.streams;
    // Unlike any other, whatever is left of the draws when a run is made smaller.
    options_.session = {choices_.bits(), plan_.self.value << 32 | memory_.streams};
    options_.seed = options_.session.high;
    options_.ordered = !choices_.one_in(3);
    // The command begins with the leader, too: else a dead node would cost each stream a timeout.
    if (appender() != nullptr)
      std::ranges::rotate(options_.nodes, std::ranges::find(options_.nodes, appender()->target()));
    open_appender(options_);
    oracles_.session_opened(options_.group, options_.session, options_.ordered);
    bursts_ = 1 + choices_.below(kStreamBurstsMax);
    think();
  }

  StreamPlan plan_;
  client::AppenderOptions options_;  // of this stream
  StreamMemory& memory_;
  Oracles& oracles_;
  ClientChoices choices_;
  std::uint64_t bursts_ = 0;  // that it has yet to submit
};

}  // namespace

std::unique_ptr<io::Host> make_stream_client(io::Ports& ports, const StreamPlan& plan, StreamMemory& memory,
                                             Oracles& oracles, sim::Decisions& decisions) {
  return std::make_unique<StreamProgram>(ports, plan, memory, oracles, decisions);
}

}  // namespace reel::harness
