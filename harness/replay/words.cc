#include "harness/replay/words.h"

#include <algorithm>
#include <cstdio>

#include "harness/simulation/moments.h"
#include "node/describe.h"

namespace reel::harness {
namespace {

std::string span_text(std::int64_t ns) {
  char text[32];
  std::snprintf(text, sizeof text, ns < 1'000'000'000 ? "%.4g ms" : "%.4g s",
                static_cast<double>(ns) / (ns < 1'000'000'000 ? 1e6 : 1e9));
  return text;
}

}  // namespace

std::string seconds_of(io::Instant time) {
  char text[32];
  std::snprintf(text, sizeof text, "%.9f s", static_cast<double>(time.ns) / 1e9);
  return text;
}

std::string name_of(NodeId machine) {
  if (machine == NodeId()) return "the world";
  return (machine.value < kFirstClient ? "node " : "client ") + std::to_string(machine.value);
}

std::string describe(const std::vector<PeerMessage>& messages) {
  std::string text;
  for (const PeerMessage& message : messages) {
    const std::string one = node::describe(message);
    text += (text.empty() ? "" : "; ") + (one.empty() ? "heartbeat" : one);
  }
  return text;
}

std::string describe(const io::Parcel& parcel) {
  if (parcel.is<ClientCall>()) return node::describe(parcel.get<ClientCall>());
  if (parcel.is<ClientReply>()) return node::describe(parcel.get<ClientReply>());
  if (!parcel.is<PeerBatch>()) return "";
  return describe(parcel.get<PeerBatch>().messages);
}

std::string describe(const sim::FaultProgram& program, const Simulation& simulation) {
  const io::Instant end = std::max(program.start, std::min(program.end, simulation.storm_end()));
  std::string text = "fault " + std::string(sim::name_of(program.kind)) + " #" + std::to_string(program.id) +
                     " from " + span_text(program.start.ns) +
                     (program.end == io::kNever ? " on" : " to " + span_text(end.ns));
  const char* const unit = program.kind == sim::FaultKind::net_bandwidth ? " KiB/s" : " permille";
  if (program.permille != 0) text += ", " + std::to_string(program.permille) + unit;
  if (program.count != 0) text += ", count " + std::to_string(program.count);
  if (program.mean.ns != 0) text += ", mean " + span_text(program.mean.ns);
  if (program.length.ns != 0) text += ", length " + span_text(program.length.ns);
  if (program.backward) text += ", backward";
  if (program.moment != 0 && program.moment <= kMoments)
    text += ", begins at " + std::string(name_of(static_cast<Awaited>(program.moment)));
  if (program.sites != sim::Sites::none)
    text +=
        ", at " + std::string(sim::name_of(program.sites)) + " by odds of " + std::to_string(program.odds);
  for (std::size_t i = 0; i < program.targets.size(); ++i)
    text += (i == 0 ? ", of " : " ") + std::to_string(program.targets[i].value);
  return text;
}

std::string describe_fault(const sim::EventRecord& record, const Simulation& simulation) {
  const sim::FaultRecord& fault = simulation.world().last_fault();
  const std::string kind(sim::name_of(fault.kind));
  if (record.machine != NodeId()) return "FAULT " + kind + (fault.where.empty() ? "" : ": " + fault.where);
  const std::string name = kind + " #" + std::to_string(fault.detail);
  const bool goes_on =
      std::ranges::count(simulation.faults().active(), fault.detail, &sim::FaultProgram::id) > 0;
  return goes_on ? "FAULT " + name : "fault " + name + " ends";
}

std::string describe_healing(const Simulation& simulation) {
  std::string text = "ALL FAULTS END for nodes";
  for (const NodeId node : simulation.core()) text += " " + std::to_string(node.value);
  return text;
}

}  // namespace reel::harness
