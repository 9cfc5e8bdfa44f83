#include "harness/replay/exploration.h"

#include <fmt/core.h>

#include <algorithm>

#include "harness/replay/step_command.h"
#include "io/ports/assert.h"
#include "node/describe.h"

namespace reel::harness {
namespace {

constexpr const char* kKind = "kind";
constexpr const char* kExploration = "exploration";
constexpr const char* kActPrefix = "act.";

std::string said(const PeerMessage& message) {
  if (const auto* snapshot = std::get_if<FetchReply>(&message.body))
    return fmt::format("a snapshot up to {}", snapshot->entries.back().identity.index.value);
  std::string text = node::describe(message);
  if (!text.empty()) return text;
  if (const auto* request = std::get_if<AppendRequest>(&message.body)) {
    return fmt::format("heartbeat t{} at {} c{}", message.term.value, request->previous.index.value,
                       request->commit.value);
  }
  return fmt::format("answer t{}", message.term.value);
}

// "{1 3}"
std::string nodes_in_words(explorer::NodeSet nodes) {
  std::string text;
  for (std::size_t place = 0; place < nodes.size(); ++place) {
    if (nodes[place]) text += fmt::format("{}{}", text.empty() ? "" : " ", place + 1);
  }
  return "{" + text + "}";
}

std::string done_by(const explorer::Move& move) {
  switch (move.kind) {
    case explorer::MoveKind::campaign: return "hears of no leader and campaigns";
    case explorer::MoveKind::heartbeat: return "sends a heartbeat";
    case explorer::MoveKind::lose_quorum: return "lost its quorum and steps down";
    case explorer::MoveKind::forget_leader: return "has not heard of its leader for long";
    case explorer::MoveKind::propose: return fmt::format("is given proposal {}", move.number);
    case explorer::MoveKind::read: return fmt::format("is asked for read {}", move.number);
    case explorer::MoveKind::append_durable: return "its oldest unfinished journal write is durable";
    case explorer::MoveKind::hard_state_durable: return "its oldest unfinished hard state is durable";
    case explorer::MoveKind::crash:
      return fmt::format(
          "crashes and restarts; of what was unfinished {} journal writes and {} hard states are there{}{}",
          move.appends, move.saves, move.mark ? ", its commit index, too" : "",
          move.torn == 0      ? ""
          : move.appends == 0 ? "; its rotten last body seems torn"
                              : fmt::format("; the last {} bodies are not whole", move.torn));
    case explorer::MoveKind::rot:
      return fmt::format("cannot read the body of entry {} any more", move.number);
    case explorer::MoveKind::repair: return fmt::format("gets the body of entry {} back", move.number);
    case explorer::MoveKind::compact: return "puts what is committed into a snapshot and forgets its log";
    case explorer::MoveKind::wipe: return "loses its disk, and boots on one that was made anew";
    case explorer::MoveKind::transfer: return fmt::format("is told to hand over to node {}", move.number);
    case explorer::MoveKind::reset: return fmt::format("has a new connection to node {}", move.number);
    case explorer::MoveKind::stall: return "loses patience with its disk";
    case explorer::MoveKind::enter_joint:
      return "is asked to begin a change of the voters to " + nodes_in_words(move.number);
    case explorer::MoveKind::set_voters:
      return "is asked to have no voters but " + nodes_in_words(move.number);
    case explorer::MoveKind::check_quorum: return "looks whether a quorum has answered";
    case explorer::MoveKind::receive: break;
  }
  return "";
}

// "[1/1] 2/1 | 3/2": index and term; in brackets the last that a snapshot stands for; what stands behind the bar is not committed
// here. "3/2{1 2}{2 3}": a configuration entry, with its outgoing voters, if any, and its incoming ones.
std::string log_of(const raft::Core& core) {
  std::string text;
  if (core.base() != EntryId{})
    text = fmt::format("[{}/{}] ", core.base().index.value, core.base().term.value);
  for (const EntryIdentity& entry : core.log()) {
    if (entry.index == core.commit() + 1) text += "| ";
    text += fmt::format("{}/{}", entry.index.value, entry.term.value);
    if (const auto voters = explorer::voters_of(entry))
      text +=
          (voters->outgoing == 0 ? "" : nodes_in_words(voters->outgoing)) + nodes_in_words(voters->incoming);
    text += ' ';
  }
  return text;
}

std::string line_of(const explorer::Act& act, const explorer::Playback& playback,
                    const explorer::Playback::Done& done) {
  if (act.kind == explorer::ActKind::heal)
    return to_text(act) +
           ": what is in flight is lost, nothing else goes wrong for these nodes, and all others are silent";
  const std::uint64_t node = act.node.value;
  std::string what;
  if (act.kind == explorer::ActKind::move) {
    what = fmt::format("node {} {}", node, done_by(act.move));
  } else {
    const char* const fate = act.kind == explorer::ActKind::lose ? "is lost"
                             : act.kind == explorer::ActKind::deliver_and_keep
                                 ? "arrives (and stays in flight)"
                                 : "arrives";
    what = fmt::format("{} -> {}: {} {}", act.from.value, node, done.delivered ? said(*done.delivered) : "?",
                       fate);
  }
  const raft::Core& core = playback.replica(act.node).core();
  return fmt::format("{:<72} node {}: {} t{}  {}", what, node, name_of(core.role()), core.term().value,
                     log_of(core));
}

std::string vote_of(const HardState& state) {
  return fmt::format("t{}, voted for {}{}", state.term.value,
                     state.vote == NodeId() ? "nobody" : std::to_string(state.vote.value),
                     state.forgot ? ", without memory" : "");
}

std::string state_of(const explorer::Playback& playback, NodeId node) {
  const explorer::Replica& replica = playback.replica(node);
  const raft::Core& core = replica.core();
  std::string text = fmt::format("node {}: {} {}; log {}\n  disk: {}; log", node.value, name_of(core.role()),
                                 vote_of(core.hard_state()), log_of(core), vote_of(replica.saved()));
  for (const EntryIdentity& entry : replica.disk())
    text += fmt::format(" {}/{}", entry.index.value, entry.term.value);
  for (const raft::Fault& fault : replica.disk_faults())
    text += fmt::format("; body {} is not whole", fault.index.value);
  text += fmt::format("\n  not durable yet: {} journal writes, {} hard states\n",
                      replica.unfinished_appends(), replica.unfinished_saves());
  for (const explorer::Playback::Flight& flight : playback.in_flight()) {
    if (flight.to == node)
      text += fmt::format("  under way from {}: {}\n", flight.from.value, said(flight.message));
  }
  return text;
}

}  // namespace

bool is_exploration(const sim::Trace& trace) {
  const auto kind = trace.options.find(kKind);
  return kind != trace.options.end() && kind->second == kExploration;
}

sim::Trace trace_of(const Counterexample& counterexample) {
  sim::Trace trace;
  trace.build = kExploration;
  trace.options = counterexample.bounds.to_map();
  trace.options[kKind] = kExploration;
  for (std::size_t i = 0; i < counterexample.acts.size(); ++i)
    trace.options[fmt::format("{}{:05}", kActPrefix, i + 1)] = to_text(counterexample.acts[i]);
  const PlayedCounterexample played = play(counterexample);
  REEL_CHECK(!played.impossible);
  trace.events = counterexample.acts.size();
  trace.chain = played.chain;
  if (played.violation)
    trace.failure = {played.violation->oracle, played.violation->oracle, played.violation->sentence};
  return trace;
}

std::expected<Counterexample, std::string> counterexample_of(const sim::Trace& trace) {
  if (!is_exploration(trace)) return std::unexpected("it is no trace of an exploration");
  const auto bounds = explorer::Bounds::from_map(trace.options);
  if (!bounds) return std::unexpected(bounds.error());
  Counterexample counterexample{*bounds, {}};
  for (const auto& [key, value] : trace.options) {
    if (!key.starts_with(kActPrefix)) continue;
    const auto act = explorer::parse_act(value);
    if (!act) return std::unexpected(act.error());
    counterexample.acts.push_back(*act);
  }
  return counterexample;
}

PlayedCounterexample play(const Counterexample& counterexample) {
  explorer::Playback playback(counterexample.bounds);
  PlayedCounterexample played;
  for (const explorer::Act& act : counterexample.acts) {
    const auto done = playback.play(act);
    if (!done) {
      played.impossible =
          fmt::format("step {}: '{}': {}", played.steps.size() + 1, to_text(act), done.error());
      break;
    }
    played.steps.push_back(line_of(act, playback, *done));
  }
  played.violation = playback.violation();
  played.chain = playback.chain();
  return played;
}

std::optional<std::string> inspect(const Counterexample& counterexample, std::uint64_t steps,
                                   std::string_view node) {
  explorer::Playback playback(counterexample.bounds);
  for (std::size_t at = 0; at < steps && at < counterexample.acts.size(); ++at) {
    const bool possible = playback.play(counterexample.acts[at]).has_value();
    REEL_CHECK(possible);
  }
  std::string text;
  for (std::uint32_t each = 1; each <= counterexample.bounds.nodes; ++each) {
    if (node.empty() || machine_by_name(node) == NodeId(each)) text += state_of(playback, NodeId(each));
  }
  return text.empty() ? std::nullopt : std::optional(text);
}

void step_through(const Counterexample& counterexample, int in) {
  const PlayedCounterexample played = play(counterexample);
  std::uint64_t here = 0;
  for (StepCommand command{StepCommand::Verb::go, {0, {}}}; command.verb != StepCommand::Verb::quit;
       command = read_step_command(in, here)) {
    if (command.verb == StepCommand::Verb::inspect) {
      fmt::print("{}", inspect(counterexample, here, command.machine)
                           .value_or("this run has no machine '" + command.machine + "'\n"));
    } else if (!command.moment.events) {
      fmt::print("{}\n", kCounterexamplesHaveNoTime);
    } else {
      here = std::min<std::uint64_t>(*command.moment.events, played.steps.size());
      fmt::print("step {}: {}\n", here, here == 0 ? "nothing has happened" : played.steps[here - 1]);
      if (here == played.steps.size() && played.violation)
        fmt::print("the rule that is broken: {}\n", played.violation->sentence);
    }
  }
}

}  // namespace reel::harness
