#include "model/transactions.h"

#include <algorithm>
#include <iterator>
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

bool rollbacks_excuse(std::span<const ClientTransaction> history, const TransactionCheckOptions& options) {
  if (std::ranges::count(history, Fate::unknown, &ClientTransaction::fate) == 0) return false;
  std::vector<ClientTransaction> rolled_back(history.begin(), history.end());
  for (ClientTransaction& each : rolled_back) {
    if (each.fate == Fate::unknown) each.fate = Fate::aborted;
  }
  const auto report = check_transactions(rolled_back, options);
  return report && !report->violates(Isolation::read_uncommitted);
}

}  // namespace

bool TransactionReport::violates(Isolation model) const {
  if (model == Isolation::read_uncommitted && rollbacks_excuse) return false;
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
  if (!violates(model)) return nullptr;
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
  report.rollbacks_excuse =
      report.violates(Isolation::read_uncommitted) && rollbacks_excuse(history, options);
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

}  // namespace reel::model
