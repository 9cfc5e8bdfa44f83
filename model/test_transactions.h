// For tests of the judges of transactions: histories by hand and at random, and a reference that tries every order.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "io/ports/draw_for_tests.h"
#include "model/order_witness.h"
#include "model/transactions.h"

namespace reel::model::testing {

using Verb = Access::Verb;
using List = std::vector<std::uint64_t>;

// A history and the lists that it shows.
struct History {
  std::vector<ClientTransaction> transactions;
  std::deque<List> lists;

  Access read(std::uint64_t key, List list) {
    lists.push_back(std::move(list));
    return {Verb::read, true, key, 0, lists.back()};
  }
  static Access write(std::uint64_t key, std::uint64_t value) { return {Verb::write, true, key, value, {}}; }
  // Committed, and concurrent with all others that were added so.
  std::uint32_t add(std::vector<Access> accesses, Fate fate = Fate::committed) {
    const std::uint64_t end = fate == Fate::committed ? 1'000'000 : ClientTransaction::kOpen;
    return add(transactions.size(), 0, end, std::move(accesses), fate);
  }
  std::uint32_t add(std::uint64_t process, std::uint64_t call, std::uint64_t returned,
                    std::vector<Access> accesses, Fate fate = Fate::committed) {
    transactions.push_back({process, call, returned, fate, std::move(accesses)});
    return static_cast<std::uint32_t>(transactions.size() - 1);
  }
};

inline TransactionReport check(const History& history, DataType type = DataType::list) {
  const auto report = check_transactions(history.transactions, {.type = type});
  EXPECT_TRUE(report.has_value()) << report.error();
  return report.value_or(TransactionReport{});
}

inline std::string names_of(const TransactionReport& report) {
  std::string names;
  for (const AnomalyReport& each : report.anomalies)
    names += std::string(names.empty() ? "" : " ") + name_of(each.anomaly);
  return names;
}
inline std::string names_of(const std::vector<Isolation>& models) {
  std::string names;
  for (const Isolation each : models) names += std::string(names.empty() ? "" : " ") + name_of(each);
  return names;
}

// ---- the reference: every order is tried ---------------------------------------------------------------------------

using io::Draw;

using State = std::map<std::uint64_t, List>;

inline void write_to(State& state, DataType type, const Access& access) {
  List& value = state[access.key];
  if (type == DataType::reg) value.clear();
  value.push_back(access.value);
}

// Could the transaction have seen what it saw, from this state on? Leaves the state as it made it.
inline bool execute(State& state, DataType type, const ClientTransaction& transaction) {
  for (const Access& access : transaction.accesses) {
    if (access.verb == Verb::write) {
      write_to(state, type, access);
    } else if (access.known) {
      const List& value = state[access.key];
      if (!std::equal(value.begin(), value.end(), access.seen.begin(), access.seen.end())) return false;
    }
  }
  return true;
}

// Snapshots and commits so far.
struct Snapshots {
  State state;
  std::map<std::uint64_t, std::uint64_t> changed;  // when, by key
  std::uint64_t time = 0;
  std::map<std::size_t, std::uint64_t> begun;  // when
  std::uint64_t ended = 0;
};

struct Judge {
  const std::vector<ClientTransaction>& history;
  DataType type;
  Level level;

  bool precedes(std::size_t a, std::size_t b) const {
    const ClientTransaction& first = history[a];
    const ClientTransaction& second = history[b];
    if (level == Level::plain || first.fate != Fate::committed || first.returned >= second.call) return false;
    return level == Level::realtime || first.process == second.process;
  }
  // All that must come before it came, if it takes part at all.
  bool may_begin(std::size_t each, std::uint64_t ended) const {
    if (history[each].fate == Fate::aborted) return false;
    for (std::size_t other = 0; other < history.size(); ++other) {
      if ((ended >> other & 1) == 0 && precedes(other, each)) return false;
    }
    return true;
  }
  bool complete(std::uint64_t ended) const {
    for (std::size_t each = 0; each < history.size(); ++each) {
      if (history[each].fate == Fate::committed && (ended >> each & 1) == 0) return false;
    }
    return true;
  }

  bool serializable(const State& state = {}, std::uint64_t ended = 0) const {
    if (complete(ended)) return true;
    for (std::size_t each = 0; each < history.size(); ++each) {
      if ((ended >> each & 1) != 0 || !may_begin(each, ended)) continue;
      State next = state;
      if (execute(next, type, history[each]) && serializable(next, ended | std::uint64_t{1} << each))
        return true;
    }
    return false;
  }

  // In every order, each with every set of those before it as its view: one that holds the views of its members, and all writers
  // of the keys that it writes (the axioms of Cerone, Bernardi and Gotsman, CONCUR 2015).
  using Views = std::vector<std::pair<std::size_t, std::uint64_t>>;
  bool has_consistent_views(Views views = {}, std::uint64_t ended = 0) const {
    if (complete(ended)) return true;
    for (std::size_t each = 0; each < history.size(); ++each) {
      if ((ended >> each & 1) != 0 || history[each].fate == Fate::aborted) continue;
      for (std::uint64_t view = 0; view <= ended; ++view) {
        if ((view & ~ended) != 0 || !may_see(each, view, views)) continue;
        views.emplace_back(each, view);
        if (has_consistent_views(views, ended | std::uint64_t{1} << each)) return true;
        views.pop_back();
        break;  // the least one: any other holds it, and only binds those who come later
      }
    }
    return false;
  }
  bool may_see(std::size_t each, std::uint64_t view, const Views& views) const {
    State state;
    for (const auto& [other, its_view] : views) {
      const bool seen = (view >> other & 1) != 0;
      if (seen && (its_view & ~view) != 0) return false;
      for (const Access& access : history[other].accesses) {
        if (access.verb != Verb::write) continue;
        const auto conflicts = [&](const Access& own) {
          return own.verb == Verb::write && own.key == access.key;
        };
        if (!seen && std::ranges::any_of(history[each].accesses, conflicts)) return false;
        if (seen) write_to(state, type, access);
      }
    }
    return execute(state, type, history[each]);
  }

  // Snapshots and commits in every order; the first committer of a key wins.
  bool snapshot_isolated(const Snapshots& now = {}) const {
    if (complete(now.ended)) return true;
    for (std::size_t each = 0; each < history.size(); ++each) {
      if ((now.ended >> each & 1) != 0) continue;
      Snapshots next = now;
      ++next.time;
      const auto begun = now.begun.find(each);
      if (begun == now.begun.end()) {
        State seen = now.state;
        if (!may_begin(each, now.ended) || !execute(seen, type, history[each])) continue;
        next.begun[each] = next.time;
      } else if (!commit(next, each, begun->second)) {
        continue;
      }
      if (snapshot_isolated(next)) return true;
    }
    return false;
  }
  bool commit(Snapshots& next, std::size_t each, std::uint64_t begun) const {
    for (const Access& access : history[each].accesses) {
      if (access.verb != Verb::write) continue;
      const auto changed = next.changed.find(access.key);
      if (changed != next.changed.end() && changed->second > begun && changed->second != next.time)
        return false;
      next.changed[access.key] = next.time;
      write_to(next.state, type, access);
    }
    next.begun.erase(each);
    next.ended |= std::uint64_t{1} << each;
    return true;
  }
};

// ---- random histories: transactions that run more or less atomically on a true state --------------------------------

struct Plan {
  std::uint64_t transactions = 5;
  std::uint64_t processes = 3;
  std::uint64_t keys = 2;
  std::uint64_t accesses_max = 3;
  std::uint64_t atomic_percent = 50;  // of transactions, that happen at one instant
  std::uint64_t aborts_percent = 10;
  std::uint64_t unknown_percent = 20;
  std::uint64_t dirt_percent = 0;  // of aborted ones, that leave their writes
  std::uint64_t lies = 0;          // reads that show less than they should, or in another order
  bool reads_all = false;          // in the end
};

class Generator {
 public:
  Generator(Draw& draw, DataType type, const Plan& plan) : draw_(draw), type_(type), plan_(plan) {}

  History run() {
    std::vector<Process> processes(plan_.processes);
    while (history_.transactions.size() < plan_.transactions || running_ > 0) {
      step(processes, draw_.below(processes.size()));
    }
    for (std::uint64_t lie = 0; lie < plan_.lies; ++lie) tell_lie();
    if (plan_.reads_all) {
      std::vector<Access> all;
      for (const auto& [key, list] : truth_) all.push_back(history_.read(key, list));
      history_.add(1'000, time_ + 1, time_ + 2, std::move(all));
    }
    return std::move(history_);
  }

 private:
  struct Process {
    bool busy = false;
    std::size_t transaction = 0;
    std::size_t next = 0;  // access
    bool atomic = false;
    bool idle = false;  // aborted, or unknown and not happening
    std::uint64_t life = 0;
  };

  void step(std::vector<Process>& processes, std::size_t number) {
    Process& process = processes[number];
    if (!process.busy) {
      if (history_.transactions.size() == plan_.transactions) return;
      return begin(process, number);
    }
    ClientTransaction& transaction = history_.transactions[process.transaction];
    if (process.next < transaction.accesses.size()) {
      do perform(process, transaction.accesses[process.next++]);
      while (process.atomic && process.next < transaction.accesses.size());
      return;
    }
    if (transaction.fate == Fate::committed) transaction.returned = ++time_;
    if (transaction.fate == Fate::unknown) ++process.life;  // its client is another one now
    process.busy = false;
    --running_;
  }
  void begin(Process& process, std::size_t number) {
    ClientTransaction transaction;
    transaction.process = number + 100 * process.life;
    transaction.call = draw_.chance(80) ? ++time_ : time_;
    transaction.fate = draw_.chance(plan_.aborts_percent)    ? Fate::aborted
                       : draw_.chance(plan_.unknown_percent) ? Fate::unknown
                                                             : Fate::committed;
    for (std::uint64_t each = draw_.below(plan_.accesses_max) + 1; each > 0; --each) {
      const std::uint64_t key = draw_.below(plan_.keys);
      const bool writes = draw_.chance(50);
      transaction.accesses.push_back(writes ? History::write(key, ++values_)
                                            : Access{Verb::read, true, key, 0, {}});
    }
    process.transaction = history_.transactions.size();
    process.busy = true;
    process.next = 0;
    process.atomic = draw_.chance(plan_.atomic_percent);
    process.idle = transaction.fate == Fate::aborted   ? !draw_.chance(plan_.dirt_percent)
                   : transaction.fate == Fate::unknown ? draw_.chance(50)
                                                       : false;
    history_.transactions.push_back(std::move(transaction));
    ++running_;
  }
  void perform(const Process& process, Access& access) {
    if (access.verb == Verb::read) {
      const Access shown = history_.read(access.key, truth_[access.key]);
      access.seen = shown.seen;
      access.known = !draw_.chance(5);
    } else if (!process.idle) {
      write_to(truth_, type_, access);
    }
  }
  void tell_lie() {
    if (history_.transactions.empty()) return;
    ClientTransaction& transaction = history_.transactions[draw_.below(history_.transactions.size())];
    Access& access = transaction.accesses[draw_.below(transaction.accesses.size())];
    if (access.verb != Verb::read || access.seen.empty()) return;
    List list(access.seen.begin(), access.seen.end());
    const auto at = list.begin() + static_cast<std::ptrdiff_t>(draw_.below(list.size()));
    switch (list.size() > 1 ? draw_.below(3) : 0) {
      case 0: list.erase(at, list.end()); break;
      case 1: list.erase(at); break;
      default: std::iter_swap(list.begin(), at);
    }
    access.seen = history_.read(access.key, std::move(list)).seen;
  }

  Draw& draw_;
  DataType type_;
  Plan plan_;
  History history_;
  State truth_;
  std::uint64_t time_ = 0;
  std::uint64_t values_ = 0;
  std::size_t running_ = 0;
};

inline Plan draw_plan(Draw& draw, std::uint64_t transactions_max) {
  Plan plan;
  plan.transactions = 3 + draw.below(transactions_max - 2);
  plan.processes = 2 + draw.below(4);
  plan.keys = 1 + draw.below(3);
  plan.accesses_max = 2 + draw.below(3);
  plan.atomic_percent = draw.chance(25) ? 100 : draw.below(80);
  plan.dirt_percent = draw.chance(20) ? 30 : 0;
  plan.lies = draw.chance(50) ? draw.below(3) : 0;
  plan.reads_all = draw.chance(50);
  return plan;
}

struct Tally {
  std::uint64_t legal = 0;
  std::uint64_t illegal = 0;
  std::uint64_t missed = 0;  // illegal, and not found out

  void count(bool is_legal, bool violated) {
    ++(is_legal ? legal : illegal);
    if (!is_legal && !violated) ++missed;
  }
  // A comparison on histories of one kind only would prove little.
  void expect_both_kinds(std::uint64_t histories) const {
    EXPECT_GT(legal * 4, histories);
    EXPECT_GT(illegal * 8, histories);
  }
};

inline std::string text_of(const History& history, const TransactionReport& report) {
  std::string text = names_of(report);
  for (const AnomalyReport& each : report.anomalies) text += "\n  " + each.text;
  for (std::size_t i = 0; i < history.transactions.size(); ++i) {
    const ClientTransaction& t = history.transactions[i];
    text += "\n  T" + std::to_string(i) + " process " + std::to_string(t.process) + " " +
            std::to_string(t.call) + ".." +
            (t.fate == Fate::committed ? std::to_string(t.returned)
             : t.fate == Fate::aborted ? "aborted"
                                       : "?");
    for (const Access& a : t.accesses) {
      text += a.verb == Verb::write ? " w" : a.known ? " r" : " r?";
      text += std::to_string(a.key) + "=";
      if (a.verb == Verb::write) text += std::to_string(a.value);
      for (const std::uint64_t value : a.seen) text += std::to_string(value) + ",";
    }
  }
  return text;
}

inline constexpr Isolation kSerializable[] = {Isolation::serializable, Isolation::strong_session_serializable,
                                              Isolation::strict_serializable};
inline constexpr Isolation kSnapshot[] = {Isolation::snapshot_isolation,
                                          Isolation::strong_session_snapshot_isolation,
                                          Isolation::strong_snapshot_isolation};

}  // namespace reel::model::testing
