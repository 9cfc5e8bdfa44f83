#include "model/transactions.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "model/dependencies.h"

namespace reel::model {
namespace {

constexpr std::size_t kTransactionsMax = std::size_t{1} << 31;

AnomalyReport report_of(const Cycle& cycle, const Dependencies& dependencies) {
  AnomalyReport report;
  report.anomaly = cycle.anomaly;
  const char* divider = "";
  for (const CycleStep& step : cycle.steps) {
    report.transactions.push_back(step.from);
    report.text += divider + dependencies.explain(step);
    divider = "; ";
  }
  for (const CycleStep& step : cycle.steps) report.text += "; " + dependencies.describe(step.from);
  return report;
}

// Models in `of` that no other in it is stronger than, or with `weakest` weaker than.
std::vector<Isolation> extremes(const std::vector<Isolation>& of, bool weakest) {
  std::vector<Isolation> result;
  for (const Isolation model : of) {
    bool beaten = false;
    for (const Isolation other : of) {
      beaten = beaten || (other != model && (weakest ? implies(model, other) : implies(other, model)));
    }
    if (!beaten) result.push_back(model);
  }
  return result;
}

bool implies_any(Isolation model, const std::vector<Isolation>& of) {
  return std::ranges::any_of(of, [model](Isolation each) { return implies(model, each); });
}

template <class Wanted>
std::vector<Isolation> models(const Wanted& wanted) {
  std::vector<Isolation> result;
  for (std::size_t each = 0; each < kIsolations; ++each) {
    if (wanted(static_cast<Isolation>(each))) result.push_back(static_cast<Isolation>(each));
  }
  return result;
}

}  // namespace

bool TransactionReport::violates(Isolation model) const {
  return (found & forbidden_by(model)) != 0 || implies_any(model, refuted);
}

bool TransactionReport::satisfies(Isolation model) const {
  return !violates(model) && (undecided & forbidden_by(model)) == 0 && !implies_any(model, unproven);
}

std::vector<Isolation> TransactionReport::strongest() const {
  return extremes(models([this](Isolation model) { return satisfies(model); }), false);
}

std::vector<Isolation> TransactionReport::weakest_violated() const {
  return extremes(models([this](Isolation model) { return violates(model); }), true);
}

const AnomalyReport* TransactionReport::worst(Isolation model) const {
  const AnomalyReport* worst = nullptr;
  std::size_t models_against = 0;
  for (const AnomalyReport& each : anomalies) {
    if ((set_of(each.anomaly) & forbidden_by(model)) == 0) continue;
    const std::size_t against =
        models([&](Isolation other) { return (set_of(each.anomaly) & forbidden_by(other)) != 0; }).size();
    if (against <= models_against) continue;
    worst = &each;
    models_against = against;
  }
  return worst;
}

std::expected<TransactionReport, std::string> check_transactions(std::span<const ClientTransaction> history,
                                                                 const TransactionCheckOptions& options) {
  if (history.size() > kTransactionsMax) return std::unexpected("it has more than 2^31 transactions");
  Dependencies dependencies(history, options);
  if (auto wrong = dependencies.index()) return std::unexpected(std::move(*wrong));
  dependencies.infer();
  TransactionReport report;
  report.counted = dependencies.counted();
  report.dependencies = dependencies.graph().dependencies();
  const std::vector<AnomalyReport>& plain = dependencies.anomalies();
  const auto is_of_versions = [](const AnomalyReport& each) {
    return each.anomaly >= Anomaly::cyclic_versions;
  };
  std::ranges::remove_copy_if(plain, std::back_inserter(report.anomalies), is_of_versions);
  const Cycles cycles = dependencies.graph().find_cycles(options.steps_max);
  for (const Cycle& cycle : cycles.found) {
    std::erase_if(report.anomalies,
                  [&cycle](const AnomalyReport& each) { return each.anomaly == cycle.anomaly; });
    report.anomalies.push_back(report_of(cycle, dependencies));
  }
  // Mostly a cycle of transactions tells the same, and better.
  std::ranges::copy_if(plain, std::back_inserter(report.anomalies), is_of_versions);
  for (const AnomalyReport& each : report.anomalies) report.found |= set_of(each.anomaly);
  report.undecided = cycles.undecided;
  report.assumed = std::move(dependencies.assumed());
  if (options.type == DataType::list && !report.violates(Isolation::serializable)) {
    Level kept = Level::realtime;
    if (report.violates(Isolation::strict_serializable)) kept = Level::process;
    if (report.violates(Isolation::strong_session_serializable)) kept = Level::plain;
    report.order = dependencies.graph().order(kept);
    std::erase_if(report.order, [&dependencies](std::uint32_t each) { return !dependencies.counts(each); });
  }
  return report;
}

std::optional<std::string> check_serial_order(std::span<const ClientTransaction> history,
                                              std::span<const std::uint32_t> order, DataType type,
                                              Level kept) {
  std::map<std::uint64_t, std::vector<std::uint64_t>> state;  // by key
  std::vector<bool> placed(history.size());
  std::uint64_t latest_call_of_all = 0;
  std::map<std::uint64_t, std::uint64_t> latest_calls;  // by process
  for (const std::uint32_t each : order) {
    const std::string name = "T" + std::to_string(each);
    if (each >= history.size() || placed[each]) return name + " is not in the history, or twice in the order";
    placed[each] = true;
    const ClientTransaction& transaction = history[each];
    if (transaction.fate == Fate::aborted) return name + " was aborted";
    std::uint64_t& latest_call =
        kept == Level::process ? latest_calls[transaction.process] : latest_call_of_all;
    if (kept != Level::plain && transaction.fate == Fate::committed && transaction.returned < latest_call) {
      return name + " returned before another was called that stands before it";
    }
    latest_call = std::max(latest_call, transaction.call);
    for (const Access& access : transaction.accesses) {
      std::vector<std::uint64_t>& value = state[access.key];
      if (access.verb == Access::Verb::write) {
        if (type == DataType::reg) value.clear();
        value.push_back(access.value);
      } else if (access.known &&
                 !std::equal(value.begin(), value.end(), access.seen.begin(), access.seen.end())) {
        return name + " saw something else in key " + std::to_string(access.key);
      }
    }
  }
  for (std::size_t each = 0; each < history.size(); ++each) {
    if (history[each].fate == Fate::committed && !placed[each])
      return "T" + std::to_string(each) + " is missing";
  }
  return std::nullopt;
}

std::optional<std::string> check_snapshot_order(std::span<const ClientTransaction> history,
                                                std::span<const std::uint32_t> order, DataType type,
                                                Level kept) {
  using Values = std::map<std::uint64_t, std::vector<std::uint64_t>>;  // by key
  Values state;
  std::map<std::uint32_t, Values> running;              // what each will leave
  std::map<std::uint64_t, std::uint32_t> last_writers;  // by key: who began last
  std::vector<bool> ended(history.size());
  std::map<std::uint64_t, std::uint64_t> latest_calls;  // by process, or of all
  for (const std::uint32_t each : order) {
    const std::string name = "T" + std::to_string(each);
    if (each >= history.size() || ended[each]) return name + " is not in the history, or thrice in the order";
    const ClientTransaction& transaction = history[each];
    if (transaction.fate == Fate::aborted) return name + " was aborted";
    std::uint64_t& latest_call = latest_calls[kept == Level::process ? transaction.process : 0];
    if (const auto left = running.extract(each)) {
      if (kept != Level::plain && transaction.fate == Fate::committed && transaction.returned < latest_call) {
        return name + " returned before another was called that began before it ended";
      }
      for (const auto& [key, value] : left.mapped()) state[key] = value;
      ended[each] = true;
      continue;
    }
    latest_call = std::max(latest_call, transaction.call);
    Values& own = running[each];
    for (const Access& access : transaction.accesses) {
      if (access.verb == Access::Verb::write) {
        const std::uint32_t other =
            std::exchange(last_writers.try_emplace(access.key, each).first->second, each);
        if (other != each && !ended[other])
          return name + " overlaps another writer of key " + std::to_string(access.key);
        std::vector<std::uint64_t>& value = own.try_emplace(access.key, state[access.key]).first->second;
        if (type == DataType::reg) value.clear();
        value.push_back(access.value);
      } else if (access.known &&
                 !std::ranges::equal((own.contains(access.key) ? own : state)[access.key], access.seen)) {
        return name + " saw something else in key " + std::to_string(access.key);
      }
    }
  }
  for (std::uint32_t each = 0; each < history.size(); ++each) {
    if ((history[each].fate == Fate::committed || running.contains(each)) && !ended[each])
      return "T" + std::to_string(each) + " is missing, or its end";
  }
  return std::nullopt;
}

}  // namespace reel::model
