#include "harness/history/judge.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <tuple>
#include <utility>

#include "harness/history/contradiction.h"
#include "harness/history/minimal_core.h"
#include "harness/history/object_part.h"
#include "io/ports/assert.h"
#include "model/order_search.h"
#include "model/witness.h"

namespace reel::harness {
namespace {

using model::CheckResult;
using model::Operation;
using model::Verdict;
using model::WhyUnknown;

constexpr std::uint64_t kCoreSteps = 20'000'000;

// Runs f(0) to f(count - 1), each once. What it throws on any thread, as when memory ends, is thrown here.
template <class Work>
void on_threads(unsigned threads, std::size_t count, const Work& work) {
  std::atomic<std::size_t> next{0};
  const auto loop = [&] {
    for (std::size_t at = next++; at < count; at = next++) work(at);
  };
  // Where the system gives no thread, nothing is left to do for the deferred one.
  std::vector<std::future<void>> others;
  for (std::size_t each = 1; each < std::min<std::size_t>(threads, count); ++each)
    others.push_back(std::async(std::launch::async | std::launch::deferred, loop));
  loop();
  for (std::future<void>& other : others) other.get();
}

// What had happened by then.
std::vector<Operation> cut(const std::vector<Operation>& operations, std::uint64_t time) {
  std::vector<Operation> before;
  for (const Operation& operation : operations) {
    if (operation.call > time) break;  // they are in the order of their calls
    before.push_back(operation);
    if (operation.returned <= time) continue;
    before.back().returned = Operation::kOpen;
    before.back().output = {};
  }
  return before;
}

// The end of the shortest prefix that is illegal. Where the budget decides nothing, a longer one is taken.
// `found`: where the check of the whole ended, which knows what pending operations return later, so it is never behind.
std::uint64_t first_bad_time(const ObjectHistory& history, const ObjectPart& part,
                             const JudgeOptions& options, std::uint64_t found) {
  std::vector<std::uint64_t> returns;
  for (const Operation& operation : part.operations) {
    if (!operation.open() && operation.returned >= found) returns.push_back(operation.returned);
  }
  std::sort(returns.begin(), returns.end());
  const auto legal = [&](std::uint64_t time) {
    const model::CheckOptions check{.steps_max = options.steps_max, .witness = false};
    return check_part(history, cut(part.operations, time), options.by_key, check).verdict != Verdict::illegal;
  };
  if (!legal(found)) return found;
  // The whole is illegal.
  const auto first = std::partition_point(returns.begin(), returns.end() - 1, legal);
  return *first;
}

struct BadEnd {
  std::uint64_t time = Operation::kOpen;
  std::uint32_t operation = 0;  // of the history
};

// Until an operation has failed it is pending like any other, and may explain what nothing explains afterwards. `time`: where the
// shortest illegal prefix ends if those that fail are left out from the start.
BadEnd first_bad_end(const ObjectHistory& history, const ObjectPart& part, const JudgeOptions& options,
                     std::uint64_t time) {
  std::vector<BadEnd> ends;
  for (std::size_t at = 0; at < part.operations.size(); ++at) {
    const Operation& operation = part.operations[at];
    if (!operation.open() && operation.returned >= time)
      ends.push_back({operation.returned, part.numbers[at]});
  }
  for (const auto& [number, operation] : part.without_effect) {
    if (operation.returned > time) ends.push_back({operation.returned, number});
  }
  std::ranges::sort(ends, {}, &BadEnd::time);
  const auto legal = [&](const BadEnd& end) {
    std::vector<Operation> operations = part.operations;
    for (const auto& [number, operation] : part.without_effect) {
      if (operation.call <= end.time && operation.returned > end.time) operations.push_back(operation);
    }
    if (operations.size() == part.operations.size()) return false;
    std::ranges::sort(operations, {}, &Operation::call);
    const model::CheckOptions check{.steps_max = options.steps_max, .witness = false};
    return check_part(history, cut(operations, end.time), options.by_key, check).verdict != Verdict::illegal;
  };
  return legal(ends.front()) ? *std::partition_point(ends.begin() + 1, ends.end() - 1, legal) : ends.front();
}

std::string why_unknown(const ObjectHistory& history, const ObjectPart& part, const CheckResult& result,
                        const JudgeOptions& options) {
  const std::uint32_t at = part.numbers[result.offender];
  std::size_t open = 0;
  for (const Operation& operation : part.operations) open += operation.open() ? 1 : 0;
  std::string text = history.keys() > 1 && options.by_key
                         ? "key " + history.key_name(history.source(at).key) + ": "
                         : std::string();
  text += result.why == WhyUnknown::window
              ? "more than 256 operations were pending at once"
              : "the budget of " + std::to_string(options.steps_max) + " steps was spent";
  return text + " at the operation of " + history.lines(at) + "; " + std::to_string(open) + " of " +
         std::to_string(part.operations.size()) + " operations never returned";
}

void explain(const ObjectHistory& history, const ObjectPart& part, std::uint64_t time,
             const JudgeOptions& options, Judgement& judgement) {
  const std::vector<Operation> before = cut(part.operations, time);
  std::uint32_t offender = 0;
  while (before[offender].returned != time) ++offender;
  if (!options.core) return;
  Core core =
      minimal_core(history, before, offender, options.by_key, std::min(options.steps_max, kCoreSteps));
  judgement.core = std::move(core.operations);
  judgement.core_is_minimal = core.is_minimal;
  judgement.reason = contradiction(history, part, before, offender, judgement.core);
  for (CoreOperation& each : judgement.core) each.operation = part.numbers[each.operation];
}

// Orders of the parts make one of the whole (Herlihy and Wing, 1990, theorem 1): each operation takes effect when the last of
// those up to it in its part was called, which lies within its interval.
void merge_orders(const ObjectHistory& history, const std::vector<ObjectPart>& parts,
                  const std::vector<CheckResult>& results, bool by_key, Judgement& judgement) {
  std::vector<std::tuple<std::uint64_t, std::uint32_t, std::uint32_t>>
      points;  // time, part, place in its order
  const auto fail = [&](const std::string& complaint) {
    judgement.verdict = Verdict::unknown;
    judgement.why_unknown = "the checker found an order that its own replay refuses: " + complaint;
  };
  for (std::uint32_t part = 0; part < parts.size(); ++part) {
    const std::vector<std::uint32_t>& order = results[part].order;
    if (const auto complaint = check_order(history, parts[part], by_key, order)) return fail(*complaint);
    std::uint64_t time = 0;
    for (std::uint32_t place = 0; place < order.size(); ++place) {
      time = std::max(time, parts[part].operations[order[place]].call);
      points.emplace_back(time, part, place);
    }
  }
  std::sort(points.begin(), points.end());
  for (const auto& [time, part, place] : points) {
    judgement.witness.push_back(parts[part].numbers[results[part].order[place]]);
  }
  // Real time across the parts.
  std::uint64_t first_return = Operation::kOpen;
  for (auto at = judgement.witness.rbegin(); at != judgement.witness.rend(); ++at) {
    const Operation& operation = history.operations()[*at];
    first_return = std::min(first_return, operation.returned);
    if (operation.call > first_return) return fail("real time across keys");
  }
}

}  // namespace

Judgement judge(const ObjectHistory& history, const JudgeOptions& options) {
  REEL_CHECK(options.threads > 0);
  const std::vector<ObjectPart> parts = parts_of(history, options.by_key);
  std::vector<CheckResult> results(parts.size());
  std::vector<std::uint64_t> bad_times(parts.size(), Operation::kOpen);
  std::vector<BadEnd> bad_ends(parts.size());
  on_threads(options.threads, parts.size(), [&](std::size_t at) {
    results[at] = check_part(history, parts[at].operations, options.by_key,
                             {.steps_max = options.steps_max, .witness = true});
    if (results[at].verdict == Verdict::illegal) {
      const std::uint64_t found = parts[at].operations[results[at].offender].returned;
      bad_times[at] = first_bad_time(history, parts[at], options, found);
      bad_ends[at] = first_bad_end(history, parts[at], options, bad_times[at]);
    }
  });
  Judgement judgement;
  judgement.objects = parts.size();
  for (std::size_t at = 0; at < parts.size(); ++at) {
    judgement.steps += results[at].steps;
    if (results[at].verdict != Verdict::unknown || judgement.verdict != Verdict::ok) continue;
    judgement.verdict = Verdict::unknown;
    judgement.why_unknown = why_unknown(history, parts[at], results[at], options);
  }
  const auto worst = std::min_element(bad_times.begin(), bad_times.end());
  if (worst != bad_times.end() && *worst != Operation::kOpen) {
    judgement.verdict = Verdict::illegal;
    judgement.why_unknown.clear();
    judgement.first_bad = std::ranges::min(bad_ends, {}, &BadEnd::time).operation;
    explain(history, parts[static_cast<std::size_t>(worst - bad_times.begin())], *worst, options, judgement);
  } else if (judgement.verdict == Verdict::ok) {
    merge_orders(history, parts, results, options.by_key, judgement);
  }
  return judgement;
}

namespace {

// At most so many are named.
constexpr std::size_t kContradictoryShown = 12;

std::string no_order_explains(const std::vector<std::uint32_t>& transactions) {
  std::string text = "no order explains what was read and written by";
  for (std::size_t at = 0; at < std::min(transactions.size(), kContradictoryShown); ++at) {
    text += (at == 0 ? " T" : ", T") + std::to_string(transactions[at]);
  }
  if (transactions.size() <= kContradictoryShown) return text;
  return text + " and " + std::to_string(transactions.size() - kContradictoryShown) + " more";
}

// What a search has to decide of this model, against which nothing was found; nothing: there is none for it, or cycles say all.
std::optional<model::OrderRules> left_to_search(model::Isolation model, model::DataType type) {
  // Without predicates only `internal` tells repeatable read from serializability.
  const auto rules = model::order_rules_of(
      model == model::Isolation::repeatable_read ? model::Isolation::serializable : model);
  return rules && (rules->sight != model::Sight::serial || type == model::DataType::reg) ? rules
                                                                                         : std::nullopt;
}

bool has_internal(const model::TransactionReport& report) {
  return (report.found & model::set_of(model::Anomaly::internal)) != 0;
}

model::OrderSearch search(std::span<const model::ClientTransaction> history, model::OrderRules rules,
                          const model::TransactionCheckOptions& options,
                          const model::TransactionReport& report) {
  std::vector<model::ClientTransaction> rest;
  std::span<const model::AssumedOrder> assumed = report.assumed;
  if (has_internal(report)) {
    history = rest = model::without_internal_anomalies(history, options.type);
    assumed = {};  // it may be of those who count no more
  }
  if (options.type == model::DataType::reg)
    return model::find_order(history, rules, options.steps_max, assumed);
  return model::find_order(model::as_registers(history), rules, options.steps_max);
}

// What is wrong with it, as a name or a few words; nothing: it is legal, or nobody knows.
std::optional<std::string> what_is_wrong(std::span<const model::ClientTransaction> history,
                                         model::Isolation wanted,
                                         const model::TransactionCheckOptions& options) {
  const auto report = model::check_transactions(history, options);
  if (!report) return std::nullopt;
  if (const model::AnomalyReport* worst = report->worst(wanted)) return model::name_of(worst->anomaly);
  const auto rules = left_to_search(wanted, options.type);
  if (!rules) return std::nullopt;
  const model::OrderSearch found = search(history, *rules, options, *report);
  if (found.verdict != Verdict::illegal) return std::nullopt;
  return no_order_explains(found.contradictory);
}

// Backward in steps that double from where it is illegal, then by halves: the end is mostly near the last of the anomaly.
void find_first_bad(const TransactionHistory& history, model::Isolation wanted,
                    const model::TransactionCheckOptions& options, TransactionJudgement& judgement) {
  std::vector<std::pair<std::uint64_t, std::uint32_t>> ends;  // event, transaction
  for (std::uint32_t each = 0; each < history.ends().size(); ++each) {
    if (history.ends()[each] != model::ClientTransaction::kOpen)
      ends.emplace_back(history.ends()[each], each);
  }
  std::sort(ends.begin(), ends.end());
  const auto wrong = [&](std::size_t end) {
    const std::vector<model::ClientTransaction> cut = history.until(ends[end].first);
    return what_is_wrong(cut, wanted, options);
  };
  std::size_t bad = ends.size();
  // Not beyond the last of any anomaly that was found.
  for (const model::AnomalyReport& each : judgement.report.anomalies) {
    if ((model::set_of(each.anomaly) & model::forbidden_by(wanted)) == 0) continue;
    std::uint64_t last = 0;
    for (const std::uint32_t transaction : each.transactions) {
      const std::uint64_t end = history.ends()[transaction];
      if (end != model::ClientTransaction::kOpen) last = std::max(last, end);
    }
    const auto at = std::lower_bound(ends.begin(), ends.end(), std::pair(last, std::uint32_t{0}));
    bad = std::min(bad, static_cast<std::size_t>(at - ends.begin()));
  }
  if (ends.empty()) return;
  bad = std::min(bad, ends.size() - 1);
  std::optional<std::string> what = wrong(bad);
  if (!what && bad + 1 < ends.size()) what = wrong(bad = ends.size() - 1);
  if (!what) return;     // what was called behind the last end plays a part
  std::size_t good = 0;  // all before this one are
  for (std::size_t stride = 1; bad > 0; stride *= 2) {
    const std::size_t at = bad - std::min(bad, stride);
    auto earlier = wrong(at);
    if (!earlier) {
      good = at + 1;
      break;
    }
    bad = at;
    what = std::move(earlier);
  }
  while (good < bad) {
    const std::size_t middle = good + (bad - good) / 2;
    auto earlier = wrong(middle);
    if (earlier) {
      bad = middle;
      what = std::move(earlier);
    } else {
      good = middle + 1;
    }
  }
  judgement.first_bad = ends[bad].second;
  judgement.first_anomaly = *what;
}

// An order that explains the history counts only if its replay has no complaint.
void take_witness(std::vector<std::uint32_t> order, model::Isolation of,
                  const std::optional<std::string>& complaint, TransactionJudgement& judgement) {
  judgement.verdict = complaint ? Verdict::unknown : Verdict::ok;
  judgement.why_unknown =
      complaint ? "the checker found an order that its own replay refuses: " + *complaint : "";
  if (complaint) return;
  judgement.witness = std::move(order);
  judgement.witness_of = of;
}

// The search decides what inference left open, from the strongest model on; an order for one will do for all that it
// implies. Of use even if the verdict is known: no model may be named as satisfied where the search knows better.
// Gives the model by which the history is illegal, if it is: the wanted one, or a weaker one where that was not decided.
model::Isolation search_orders(std::span<const model::ClientTransaction> history, model::Isolation wanted,
                               const model::TransactionCheckOptions& options,
                               TransactionJudgement& judgement) {
  model::Isolation decisive = wanted;
  std::vector<model::Isolation> proven;
  for (std::size_t number = model::kIsolations; number-- > 0;) {
    const auto each = static_cast<model::Isolation>(number);
    const auto rules = left_to_search(each, options.type);
    const auto implies_it = [each](model::Isolation other) { return model::implies(other, each); };
    if (judgement.report.violates(each) || std::ranges::any_of(proven, implies_it)) continue;
    if (!rules) {
      const auto serial = model::order_rules_of(each);  // of lists: inference has the order
      if (!serial || !judgement.report.satisfies(each)) continue;
      proven.push_back(each);
      if (!model::implies(each, wanted) || judgement.witness) continue;
      const std::vector<std::uint32_t>& order = judgement.report.order;
      take_witness(order, each, model::check_serial_order(history, order, options.type, serial->kept),
                   judgement);
      continue;
    }
    const model::OrderSearch found = search(history, *rules, options, judgement.report);
    if (found.verdict == Verdict::ok) {
      proven.push_back(each);
      if (has_internal(judgement.report)) continue;  // the order is of the rest
      judgement.report.undecided &= ~model::forbidden_by(each);
      if (!model::implies(each, wanted) || judgement.witness) continue;
      take_witness(found.order, each,
                   model::check_order(history, found.order, options.type, *rules, judgement.report.assumed),
                   judgement);
    } else if (found.verdict == Verdict::illegal) {
      judgement.report.refuted.push_back(each);
      if (!model::implies(wanted, each) || judgement.verdict == Verdict::illegal) continue;
      decisive = each;
      judgement.verdict = Verdict::illegal;
      judgement.why_unknown.clear();
      judgement.why_illegal = no_order_explains(found.contradictory);
    } else {
      judgement.report.unproven.push_back(each);
      if (!model::implies(wanted, each) || judgement.verdict != Verdict::ok) continue;
      judgement.verdict = Verdict::unknown;
      judgement.why_unknown = "nothing speaks against it, and the budget of " +
                              std::to_string(options.steps_max) +
                              " steps was spent before an order was found";
    }
  }
  return decisive;
}

}  // namespace

std::expected<TransactionJudgement, std::string> judge(const TransactionHistory& history,
                                                       model::Isolation wanted,
                                                       model::TransactionCheckOptions options) {
  options.type =
      history.rules().model == CheckModel::list_append ? model::DataType::list : model::DataType::reg;
  options.names = history.names();
  auto report = model::check_transactions(history.transactions(), options);
  if (!report) return std::unexpected(std::move(report.error()));
  TransactionJudgement judgement;
  judgement.report = std::move(*report);
  if (judgement.report.violates(wanted)) {
    judgement.verdict = Verdict::illegal;
  } else if (!judgement.report.satisfies(wanted)) {
    judgement.verdict = Verdict::unknown;
    judgement.why_unknown = "the budget of " + std::to_string(options.steps_max) +
                            " edges was spent before every kind of cycle was looked for";
  }
  const model::Isolation decisive = search_orders(history.transactions(), wanted, options, judgement);
  if (judgement.verdict == Verdict::illegal) find_first_bad(history, decisive, options, judgement);
  return judgement;
}

}  // namespace reel::harness
