#include "harness/replay/trace_difference.h"

#include <algorithm>
#include <functional>
#include <map>

#include "harness/replay/inspection.h"
#include "harness/replay/recording.h"
#include "harness/replay/words.h"
#include "harness/simulation/libraries.h"

namespace reel::harness {
namespace {

constexpr std::size_t kOverridesShown = 5;
constexpr std::size_t kValueShown = 60;

std::string text_of(const sim::ChoiceKey& key) {
  return std::string(sim::name_of(key.kind)) + " place " + std::to_string(key.place) + " node " +
         std::to_string(key.node) + " #" + std::to_string(key.counter);
}

std::string shown(const std::string& value) {
  std::string text = value.substr(0, kValueShown);
  std::replace(text.begin(), text.end(), '\n', ';');
  return value.size() > kValueShown ? text + "..." : text;
}

std::optional<std::string> value_of(const sim::Trace& trace, const std::string& option) {
  const auto found = trace.options.find(option);
  if (found == trace.options.end()) return std::nullopt;
  return found->second;
}

std::vector<std::string> made_from(const sim::Trace& left, const sim::Trace& right) {
  std::vector<std::string> lines;
  if (left.seed != right.seed)
    lines.push_back("seed " + std::to_string(left.seed) + " / " + std::to_string(right.seed));
  std::map<std::string, std::pair<std::string, std::string>> options;
  for (const auto& [key, value] : left.options) options[key].first = "'" + shown(value) + "'";
  for (const auto& [key, value] : right.options) options[key].second = "'" + shown(value) + "'";
  for (const auto& [key, values] : options) {
    const auto& [a, b] = values;
    // Both are cut short where they are shown, so they are compared where they are whole.
    if (value_of(left, key) == value_of(right, key)) continue;
    lines.push_back("option " + key + ": " + (a.empty() ? "not given" : a) + " / " +
                    (b.empty() ? "not given" : b));
  }
  const auto only = [&lines](const sim::Trace& in, const sim::Trace& other, const char* where) {
    std::size_t count = 0;
    for (const sim::Override& entry : in.overrides) {
      const auto& all = other.overrides;
      if (std::find(all.begin(), all.end(), entry) != all.end()) continue;
      if (++count <= kOverridesShown)
        lines.push_back("override " + text_of(entry.key) + " = " + std::to_string(entry.value) +
                        " only in the " + where);
    }
    if (count > kOverridesShown)
      lines.push_back("and " + std::to_string(count - kOverridesShown) + " overrides more only in the " +
                      where);
  };
  only(left, right, "first");
  only(right, left, "second");
  return lines;
}

const sim::TraceRecord* record_at(const sim::Trace& trace, std::uint64_t index) {
  if (index < trace.skipped || index - trace.skipped >= trace.records.size()) return nullptr;
  return &trace.records[index - trace.skipped];
}

// Up to a record, as far as the run goes.
struct Beginning {
  std::vector<sim::Override> draws;
  Shape shape;
  std::string event;  // that record in words, if this build plays it as it was recorded
};

Beginning replay_until(const sim::Trace& trace, std::uint64_t index) {
  const auto options = options_of(trace);
  if (!options) return {};
  sim::DecisionLog log;
  Simulation simulation(*options, trace.overrides, {}, &log);
  const Narrator narrator(simulation);
  class Hook final : public sim::Observer {
   public:
    void on_event(const sim::EventRecord& record) override { hears(record); }
    std::function<void(const sim::EventRecord&)> hears;
  } hook;
  std::uint64_t seen = 0;
  std::string event;
  hook.hears = [&](const sim::EventRecord& record) {
    const sim::TraceRecord* const kept = seen++ == index ? record_at(trace, index) : nullptr;
    if (kept == nullptr || !agree(*kept, sim::abridge(record))) return;
    if (sim::is_counted(record.kind)) event = narrator.last();
    if (record.kind == sim::EventKind::fault) event = describe_fault(record, simulation);
  };
  simulation.world().add_observer(&hook);
  simulation.between_events([&] { return seen <= index; });
  (void)simulation.run();
  simulation.world().remove_observer(&hook);
  return {log.draws(), simulation.shape(), event.substr(0, event.find('\n'))};
}

std::string first_choice(const Beginning& left, const Beginning& right, bool same_options) {
  const std::vector<sim::Override>& a = left.draws;
  const std::vector<sim::Override>& b = right.draws;
  if (a.empty() || b.empty()) return "this build does not know the options of one of them";
  const auto [x, y] = std::mismatch(a.begin(), a.end(), b.begin(), b.end());
  if (x == a.end() || y == b.end()) {
    return std::string("every choice is the same up to there: ") +
           (same_options ? "one was made by another program" : "their options make the difference");
  }
  if (const std::string knob = std::max(knob_of(x->key, left.shape), knob_of(y->key, right.shape));
      !knob.empty()) {
    const auto in = [&knob](const Shape& shape) {
      return shape.knobs.contains(knob) ? std::to_string(shape.knobs.at(knob)) : "its default";
    };
    return "the knob " + knob + " is " + in(left.shape) + " in the first and " + in(right.shape) +
           " in the second";
  }
  if (x->key == y->key) {
    return "the choice " + text_of(x->key) + " is " + std::to_string(x->value) + " in the first and " +
           std::to_string(y->value) + " in the second";
  }
  return "the first asks for the choice " + text_of(x->key) + " where the second asks for " + text_of(y->key);
}

}  // namespace

TraceDifference difference_of(const sim::Trace& left, const sim::Trace& right) {
  TraceDifference difference;
  difference.made_from = made_from(left, right);
  const std::uint64_t from = std::max(left.skipped, right.skipped);
  const std::uint64_t end =
      std::max(left.skipped + left.records.size(), right.skipped + right.records.size());
  std::uint64_t vouched = from;  // records
  for (std::uint64_t index = from; index < end && !difference.index; ++index) {
    const sim::TraceRecord* const a = record_at(left, index);
    const sim::TraceRecord* const b = record_at(right, index);
    if (a != nullptr && b != nullptr && agree(*a, *b)) {
      if (a->chain != 0 && b->chain != 0) vouched = index + 1;
      continue;
    }
    difference.index = index;
    const sim::Trace& longer = a != nullptr ? left : right;
    difference.event = sim::events_before(longer, index) + 1;
    difference.doubted = sim::events_before(longer, vouched) + 1;
    if (a != nullptr) difference.left = *a;
    if (b != nullptr) difference.right = *b;
  }
  difference.may_be_earlier = difference.index == from && from > 0;
  if (!difference.index && left.chain != right.chain)
    difference.verdict = "the chains over all events differ";
  if (left.failure != right.failure) {
    const auto verdict = [](const sim::Trace& trace) {
      return trace.failure ? "fails by " + trace.failure->oracle + " (" + trace.failure->text + ")"
                           : "passes";
    };
    difference.verdict = "the first " + verdict(left) + ", the second " + verdict(right);
  }
  if (!difference.index) return difference;
  const Beginning first = replay_until(left, *difference.index),
                  second = replay_until(right, *difference.index);
  difference.left_event = first.event;
  difference.right_event = second.event;
  difference.why = first_choice(first, second, left.options == right.options);
  const std::string_view a = libraries_of(left.build), b = libraries_of(right.build);
  if (!a.empty() && !b.empty() && a != b)
    difference.why +=
        "; the first was recorded with " + std::string(a) + ", the second with " + std::string(b);
  return difference;
}

std::string describe(const TraceDifference& difference) {
  if (difference.same()) return "the same run\n";
  std::string text;
  for (const std::string& line : difference.made_from) text += line + "\n";
  if (difference.index) {
    const auto record = [](const std::optional<sim::TraceRecord>& one, const std::string& event) {
      return (one ? sim::describe(*one) : "the run is over") + (event.empty() ? "" : "\n          " + event);
    };
    text += "event " + std::to_string(difference.event) + " is the first that differs" +
            (difference.may_be_earlier ? ", of those that both kept" : "") + "\n";
    text += "  first:  " + record(difference.left, difference.left_event) +
            "\n  second: " + record(difference.right, difference.right_event) + "\n";
    if (difference.doubted < difference.event) {
      text += "  effects may differ from event " + std::to_string(difference.doubted) +
              " on: a trace keeps their hash for every fourth\n";
    }
    text += "why: " + difference.why + "\n";
  }
  if (!difference.index && difference.verdict.empty()) text += "yet every event is the same\n";
  if (!difference.verdict.empty()) text += difference.verdict + "\n";
  return text;
}

}  // namespace reel::harness
