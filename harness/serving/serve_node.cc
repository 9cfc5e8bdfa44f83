#include "harness/serving/serve_node.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "harness/process/background_log.h"
#include "harness/real/real_node.h"
#include "harness/serving/readmission.h"
#include "io/real/clock.h"

namespace reel::harness {
namespace {

// What one life came to. `why` it ended: empty if it was told to.
struct Life {
  node::StopCode code{};
  std::string why;
  bool served = false;
  bool device_failed = false;
};

Life live(real::Loop& loop, const NodeConfig& config, BackgroundLog& log) {
  Life life;
  RealNode::Events events;
  events.online = [&] {
    log.say(STDOUT_FILENO, fmt::format("node {} of cluster {} serves on {}", config.node.value,
                                       config.cluster.value, config.listen));
  };
  events.log = [&](const std::string& line) { log.say(STDERR_FILENO, line); };
  events.halted = [&](const node::Stop& stop) {
    life.code = stop.code;
    life.why = stop.why;
    loop.stop();
  };
  events.disk = [&](const node::DiskReport& report) {
    log.say(STDERR_FILENO, fmt::format("reel: the disk of node {}: {}", config.node.value, report.text));
  };
  auto node = RealNode::start(loop, config, std::move(events));
  if (!node) {
    life.why = node.error();
    life.device_failed = true;  // as far as can be told: its directory does not open
    return life;
  }
  if (!(*node)->notice().empty()) log.say(STDERR_FILENO, "reel: " + (*node)->notice());
  if (life.why.empty()) loop.run();
  life.served = (*node)->has_served();
  if (life.why.empty()) return life;
  life.device_failed = (*node)->device_failed();
  life.why = "node " + std::to_string(config.node.value) + " stopped: " + life.why;
  return life;
}

}  // namespace

std::expected<void, std::string> serve_node(NodeConfig config) {
  constexpr io::Duration kPauseMin = io::seconds(1);
  constexpr io::Duration kPauseMax = io::seconds(60);
  constexpr io::Duration kWell =
      io::seconds(600);  // a life of this length begins anew with the shortest pause
  if (auto refusal = refusal_for_few_files()) return std::unexpected(*std::move(refusal));
  real::Loop::capture_stop_signals();
  real::Loop loop;
  finish_readmission(config);
  BackgroundLog log;
  bool told = false;
  bool served = false;
  loop.on_stop_signal([&](int) {
    told = true;
    loop.stop();
  });
  for (io::Duration pause = kPauseMin;; pause = std::min(pause * 2, kPauseMax)) {
    const io::Instant born = real::monotonic_now();
    const Life life = live(loop, config, log);
    if (life.why.empty() || told) return {};
    served = served || life.served;
    // What keeps it from serving again is often only a consequence.
    LastStop& last = config.options.last_stop;
    if (life.served || last.why.empty()) last = {life.why, static_cast<std::uint32_t>(std::time(nullptr))};
    if (config.readmits_itself && may_readmit_itself(loop, config, life.code, told)) {
      const auto readmitted = readmit(config);
      if (!readmitted) return std::unexpected(life.why + " (tried that: " + readmitted.error() + ")");
      log.say(
          STDERR_FILENO,
          fmt::format("reel: {}\nreel: done so, with the help of the others. What it held is in {}: remove "
                      "that when `reel status` calls every disk ok, or the node will not do so another time",
                      life.why, readmitted->aside));
      config.record.clear();
      continue;
    }
    if (told) return {};
    const bool may_help = served && life.device_failed && !real::RealDisk::any_hangs_for_ever();
    if (!may_help) return std::unexpected(life.why);
    if (real::monotonic_now() - born >= kWell) pause = kPauseMin;
    log.say(STDERR_FILENO,
            fmt::format("reel: {}; it starts again in {} s", life.why, pause.ns / 1'000'000'000));
    if (!loop.run_for(pause) || told) return {};
    config.record.clear();  // a recording is of one life
  }
}

}  // namespace reel::harness
