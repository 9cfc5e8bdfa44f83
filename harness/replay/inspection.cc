#include "harness/replay/inspection.h"

#include <algorithm>
#include <charconv>

#include "harness/replay/words.h"
#include "harness/simulation/byte_streams.h"
#include "io/ports/hex.h"
#include "node/describe.h"

namespace reel::harness {
namespace {

constexpr std::size_t kUnderWayMax = 24;

// The number in front of `unit`, in nanoseconds; up to nine digits behind the point.
std::optional<std::int64_t> read_time(std::string_view number, std::int64_t unit_ns) {
  const std::size_t point = std::min(number.find('.'), number.size());
  std::int64_t whole = 0;
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage)
  const auto [end, error] = std::from_chars(number.data(), number.data() + point, whole);
  if (error != std::errc() || end != number.data() + point || whole < 0 || whole > 1'000'000'000)
    return std::nullopt;
  std::int64_t ns = whole * unit_ns;
  std::int64_t digit = unit_ns;
  for (std::size_t i = point + 1; i < number.size(); ++i) {
    if (number[i] < '0' || number[i] > '9') return std::nullopt;
    digit /= 10;
    ns += digit * (number[i] - '0');
  }
  if (point + 1 == number.size()) return std::nullopt;
  return ns;
}

}  // namespace

std::expected<Moment, std::string> parse_moment(std::string_view text) {
  struct Unit {
    std::string_view name;
    std::int64_t ns;
  };
  for (const Unit& unit :
       {Unit{"ns", 1}, Unit{"us", 1'000}, Unit{"ms", 1'000'000}, Unit{"s", 1'000'000'000}}) {
    if (!text.ends_with(unit.name)) continue;
    const auto ns = read_time(text.substr(0, text.size() - unit.name.size()), unit.ns);
    if (ns) return Moment{std::nullopt, io::Instant{*ns}};
    break;
  }
  std::uint64_t events = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), events);
  if (error == std::errc() && end == text.data() + text.size()) return Moment{events, {}};
  return std::unexpected(
      "'" + std::string(text) +
      "' is no moment of a run: give a time such as 12.3s or 450ms, or a number of events");
}

bool is_reached(const Moment& moment, const Simulation& simulation) {
  const sim::World& world = simulation.world();
  if (moment.events) return world.events() >= *moment.events;
  return world.events() > 0 && simulation.next_time() > moment.time;  // before the first boot nothing waits
}

std::optional<NodeId> machine_by_name(std::string_view name) {
  const bool says_node = name.starts_with("node"), says_client = name.starts_with("client");
  for (const std::string_view word : {"node", "client"}) {
    if (!name.starts_with(word)) continue;
    name.remove_prefix(word.size());
    if (name.starts_with(' ')) name.remove_prefix(1);
    break;
  }
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  if (error != std::errc() || end != name.data() + name.size()) return std::nullopt;
  if (number < kFirstClient ? says_client : says_node) return std::nullopt;
  return NodeId(number);
}

std::optional<NodeId> machine_by_name(const Simulation& simulation, std::string_view name) {
  const std::optional<NodeId> id = machine_by_name(name);
  for (const sim::MachineRole role : {sim::MachineRole::node, sim::MachineRole::client}) {
    if (id && std::ranges::count(simulation.world().machines(role), *id) > 0) return id;
  }
  return std::nullopt;
}

namespace {

// As a node's state names it.
std::string session_of(const io::Parcel& call) {
  const auto* append = call_in<AppendCall>(call);
  return append == nullptr ? "" : " of session " + io::hex(append->session.high >> 32, 8) + "…";
}

// From it, or to it.
std::string calls_of(const Traffic& traffic, NodeId machine) {
  std::size_t count = 0;
  std::string out;
  for (const auto& [client, calls] : traffic.open_calls()) {
    for (const Traffic::Call& call : calls) {
      if (client != machine && call.to != machine) continue;
      if (++count > kUnderWayMax) continue;
      out += client == machine ? "  to " + name_of(call.to) : "  from " + name_of(client);
      out += ": " + describe(call.body) + session_of(call.body) + "\n";
    }
  }
  if (count > kUnderWayMax) out += "  ... and " + std::to_string(count - kUnderWayMax) + " more\n";
  return "calls without an answer: " + std::to_string(count) + "\n" + out;
}

std::string unheard_by(const Traffic& traffic, NodeId machine) {
  std::string out;
  for (const auto& [link, messages] : traffic.unheard()) {
    if (link.second != machine || messages.empty()) continue;
    out += "in RPC from " + name_of(link.first) +
           ", or lost: " + (messages.size() == Traffic::kUnheardMax ? "...; " : "") +
           describe(std::vector(messages.begin(), messages.end())) + "\n";
  }
  return out;
}

// "node 1 -> node 2: cut by net.partition, 0 in flight": only those that do not deliver.
std::string links_of(Simulation& simulation, NodeId machine) {
  sim::World& world = simulation.world();
  std::string out;
  const auto tell = [&](NodeId from, NodeId to) {
    const sim::LinkState link = world.network().state_of(world.index_of(from), world.index_of(to));
    if (!link.cut && !link.clogged_until && link.held == 0) return;
    out += name_of(from) + " -> " + name_of(to) + ":";
    if (link.cut) {
      out += link.cut_for_good ? std::string(" cut for good")
                               : " cut by " + std::string(sim::name_of(*link.cut));
    }
    if (link.cut && link.clogged_until) out += ",";
    if (link.clogged_until) out += " clogged until " + seconds_of(*link.clogged_until);
    out +=
        ", " + std::to_string(link.in_flight) + " in flight, " + std::to_string(link.held) + " held back\n";
  };
  for (const auto* others : {&simulation.replicas(), &simulation.clients()}) {
    for (const NodeId other : *others) {
      if (other == machine) continue;
      tell(machine, other);
      tell(other, machine);
    }
  }
  return out;
}

// Programs that name it, or nobody.
std::string faults_of(const Simulation& simulation, NodeId machine) {
  std::string out;
  for (const sim::FaultProgram& program : simulation.faults().active()) {
    const bool named = program.targets.empty() || std::ranges::count(program.targets, machine) > 0;
    if (named) out += describe(program, simulation) + "\n";
  }
  return out;
}

std::string line_of(const sim::World::UnderWay& coming, bool rpc) {
  std::string line = seconds_of(coming.time) + " " + std::string(sim::name_of(coming.kind));
  if (coming.kind == sim::EventKind::disk) return line + " " + coming.request;
  if (coming.peer.value != 0) line += " from " + name_of(coming.peer);
  const io::Parcel& parcel = coming.parcel;
  if (coming.is_piece)
    return line + ": a piece of " + std::to_string(parcel.get<io::Bytes>().size()) + " bytes";
  // Calls of mischief go past the adapters, and may be any bytes.
  const bool is_segment = rpc && coming.kind == sim::EventKind::message && parcel.is<io::Bytes>();
  const std::string words = is_segment ? describe_segment(parcel.get<io::Bytes>().span()) : describe(parcel);
  return words.empty() ? line : line + ": " + words;
}

}  // namespace

std::string inspect(Simulation& simulation, NodeId machine) {
  sim::World& world = simulation.world();
  const std::uint32_t life = world.life(machine);
  std::string out = name_of(machine) + " at " + seconds_of(world.time()) + ", event " +
                    std::to_string(world.events()) + ": " +
                    (!world.running(machine) ? std::string("down")
                     : world.paused(machine) ? "stands still, " + std::to_string(world.waiting_for(machine)) +
                                                   " arrived meanwhile"
                                             : "runs") +
                    ", booted " + std::to_string(life) + " times\n";
  if (const node::Driver* driver = simulation.driver(machine))
    out += node::describe(driver->node(), world.now_at(machine).monotonic);
  const sim::Disk& disk = world.disk(machine);
  out += "disk: " + std::to_string(disk.in_flight()) + " operations in flight, " +
         std::to_string(disk.volatile_operations()) + " not synced";
  if (const io::Instant end = disk.stalled_until(); end > world.time())
    out += end == io::kNever ? ", hangs for good" : ", hangs until " + seconds_of(end);
  out += "\n";
  for (const io::FileEntry& file : disk.files())
    out += "  " + file.name + " " + std::to_string(file.size) + " bytes\n";
  out += calls_of(simulation.traffic(), machine);
  out += unheard_by(simulation.traffic(), machine);
  out += faults_of(simulation, machine);
  out += links_of(simulation, machine);
  const std::vector<sim::World::UnderWay> coming = world.under_way(machine);
  out += "under way to it: " + std::to_string(coming.size()) + "\n";
  for (std::size_t i = 0; i < coming.size(); ++i) {
    if (i == kUnderWayMax) {
      out += "  ... and " + std::to_string(coming.size() - i) + " more\n";
      break;
    }
    out += "  " + line_of(coming[i], simulation.shape().rpc) + "\n";
  }
  return out;
}

// ---- the narrator -------------------------------------------------------------------------------------------------

Narrator::Narrator(Simulation& simulation) : simulation_(simulation) {
  simulation_.world().add_observer(this);
  simulation_.add_step_observer(this);
}

Narrator::~Narrator() {
  simulation_.world().remove_observer(this);
  simulation_.remove_step_observer(this);
}

void Narrator::on_event(const sim::EventRecord& record) {
  if (!healed_ && !simulation_.core().empty()) {
    healed_ = true;
    coming_ += "\n  after " + seconds_of(simulation_.storm_end()) + "  " + describe_healing(simulation_);
  }
  if (!sim::is_counted(record.kind)) {
    if (record.kind != sim::EventKind::fault) return;
    coming_ += "\n  after " + seconds_of(record.time) + "  " + name_of(record.machine) + ": " +
               describe_fault(record, simulation_);
    return;
  }
  // One strike may be several events at once, of which only the last is told.
  if (record.time != record_.time) faults_.clear();
  faults_ += std::exchange(coming_, {});
  record_ = record;
  number_ = simulation_.world().events();
  text_ = std::move(step_);
  step_.clear();
  const Traffic::Exchange& exchange = simulation_.traffic().last_exchange();
  if (exchange.event == number_) {
    text_ = "from " + name_of(exchange.call.to) + ", to \"" + describe(exchange.call.body) +
            "\": " + (exchange.reply ? describe(*exchange.reply) : "no answer");
  }
  if (record.kind == sim::EventKind::disk)
    text_ = simulation_.world().disk(record.machine).describe_completed();
  if (text_.empty() && record.kind == sim::EventKind::message && simulation_.shape().rpc)
    text_ = "with a piece of an RPC stream";
}

void Narrator::on_step(const node::Node&, const io::Now&, const node::Event& event, const node::Effects&) {
  const char* const also = step_.empty() ? "" : "; ";  // a piece of a stream may complete several
  if (const auto* received = std::get_if<node::ReceivedParcel>(&event)) {
    step_ += also + ("from " + name_of(received->from)) + ": " + describe(received->parcel);
  } else if (const auto* request = std::get_if<node::Request>(&event)) {
    step_ += also + describe(request->body);
  }
}

std::string Narrator::last() const {
  return "event " + std::to_string(number_) + "  " + seconds_of(record_.time) + "  " +
         name_of(record_.machine) + ": " + std::string(sim::name_of(record_.kind)) +
         (text_.empty() ? "" : " " + text_) + faults_;
}

}  // namespace reel::harness
