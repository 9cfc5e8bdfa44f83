#include "model/order_witness.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace reel::model {
namespace {

std::optional<std::string> take_once(std::span<const ClientTransaction> history, std::uint32_t each,
                                     std::vector<bool>& placed) {
  const std::string name = "T" + std::to_string(each);
  if (each >= history.size() || placed[each]) return name + " is not in the history, or twice in the order";
  if (history[each].fate == Fate::aborted) return name + " was aborted";
  placed[each] = true;
  return std::nullopt;
}

std::optional<std::string> find_missing(std::span<const ClientTransaction> history,
                                        const std::vector<bool>& placed) {
  for (std::size_t each = 0; each < history.size(); ++each) {
    if (history[each].fate == Fate::committed && !placed[each])
      return "T" + std::to_string(each) + " is missing";
  }
  return std::nullopt;
}

// Transactions are named by their places in the order.
class ViewReplay {
 public:
  explicit ViewReplay(DataType type) : type_(type) {}

  // Takes the next one. False: it saw what no view shows.
  bool take(const ClientTransaction& transaction) {
    const std::size_t place = parents_.size();
    parents_.emplace_back();
    std::map<std::uint64_t, std::vector<std::uint64_t>> own;  // by key
    std::set<std::size_t> missed;
    for (const Access& access : transaction.accesses) {
      if (access.verb == Access::Verb::write) {
        own[access.key].push_back(access.value);
      } else if (access.known && !read(keys_[access.key], access.seen, own[access.key], missed)) {
        return false;
      }
    }
    for (const auto& [name, values] : own) {
      if (values.empty()) continue;
      Key& key = keys_[name];
      if (!key.writers.empty()) parents_[place].push_back(key.writers.back());
      key.values.insert(key.values.end(), values.begin(), values.end());
      key.writers.resize(key.values.size(), place);
      key.lengths[values.back()] = key.values.size();
    }
    return std::ranges::none_of(missed, [&](std::size_t writer) { return depends(place, writer); });
  }

 private:
  using Values = std::span<const std::uint64_t>;
  struct Key {
    std::vector<std::uint64_t> values;  // all that were ever written
    std::vector<std::size_t> writers;   // of each of them
    std::map<std::uint64_t, std::size_t>
        lengths;  // by the last value of a transaction: how many there were then
  };

  bool read(const Key& key, Values seen, Values own, std::set<std::size_t>& missed) {
    if (type_ == DataType::reg && !own.empty()) return std::ranges::equal(seen, own.last(1));
    if (seen.size() < own.size() || !std::ranges::equal(seen.last(own.size()), own)) return false;
    seen = seen.first(seen.size() - own.size());
    if (!seen.empty() && !key.lengths.contains(seen.back())) return false;
    const std::size_t length = seen.empty() ? 0 : key.lengths.at(seen.back());
    if (length > 0) parents_.back().push_back(key.writers[length - 1]);
    if (length < key.writers.size()) missed.insert(key.writers[length]);
    return type_ == DataType::reg || std::ranges::equal(seen, Values(key.values).first(length));
  }

  // Once it is true, the replay is over.
  bool depends(std::size_t reader, std::size_t writer) {
    std::vector<bool>& asked = independent_[writer];
    asked.resize(reader - writer + 1);
    for (std::vector<std::size_t> open{reader}; !open.empty();) {
      const std::size_t each = open.back();
      open.pop_back();
      if (each == writer) return true;
      if (each < writer || asked[each - writer]) continue;
      asked[each - writer] = true;
      open.insert(open.end(), parents_[each].begin(), parents_[each].end());
    }
    return false;
  }

  DataType type_;
  std::map<std::size_t, std::vector<bool>>
      independent_;  // of a writer: who is known to be, from its place on
  std::map<std::uint64_t, Key> keys_;
  std::vector<std::vector<std::size_t>> parents_;  // whom each has read or overwritten
};

}  // namespace

std::optional<std::string> check_serial_order(std::span<const ClientTransaction> history,
                                              std::span<const std::uint32_t> order, DataType type,
                                              Level kept) {
  std::map<std::uint64_t, std::vector<std::uint64_t>> state;  // by key
  std::vector<bool> placed(history.size());
  std::uint64_t latest_call_of_all = 0;
  std::map<std::uint64_t, std::uint64_t> latest_calls;  // by process
  for (const std::uint32_t each : order) {
    const std::string name = "T" + std::to_string(each);
    if (auto complaint = take_once(history, each, placed)) return complaint;
    const ClientTransaction& transaction = history[each];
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
  return find_missing(history, placed);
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

std::optional<std::string> check_view_order(std::span<const ClientTransaction> history,
                                            std::span<const std::uint32_t> order, DataType type) {
  ViewReplay replay(type);
  std::vector<bool> placed(history.size());
  for (const std::uint32_t each : order) {
    if (auto complaint = take_once(history, each, placed)) return complaint;
    if (!replay.take(history[each])) return "T" + std::to_string(each) + " saw what is in no consistent view";
  }
  return find_missing(history, placed);
}

std::optional<std::string> check_order(std::span<const ClientTransaction> history,
                                       std::span<const std::uint32_t> order, DataType type, OrderRules rules,
                                       std::span<const AssumedOrder> assumed) {
  auto complaint = rules.sight == Sight::serial      ? check_serial_order(history, order, type, rules.kept)
                   : rules.sight == Sight::snapshots ? check_snapshot_order(history, order, type, rules.kept)
                                                     : check_view_order(history, order, type);
  if (complaint) return complaint;
  std::vector<std::size_t> commits(history.size(), SIZE_MAX);
  for (std::size_t place = 0; place < order.size(); ++place) commits[order[place]] = place;
  for (const AssumedOrder& each : assumed) {
    if (commits[each.first] < commits[each.second]) continue;
    return "T" + std::to_string(each.first) + " is assumed to write before T" + std::to_string(each.second);
  }
  return std::nullopt;
}

}  // namespace reel::model
