#include "model/order_search.h"

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "io/ports/assert.h"

namespace reel::model {
namespace {

constexpr std::uint32_t kNoMember = UINT32_MAX;
constexpr std::size_t kNotYet = SIZE_MAX;

void sort_uniquely(std::vector<std::uint32_t>& numbers) {
  std::sort(numbers.begin(), numbers.end());
  numbers.erase(std::unique(numbers.begin(), numbers.end()), numbers.end());
}

// Of one transaction: what it saw of others, and what it left. By key; nothing: as it was at first.
struct Outside {
  std::map<std::uint64_t, std::optional<std::uint64_t>> seen;
  std::map<std::uint64_t, std::uint64_t> left;
  bool consistent = true;  // each read agrees with what it read and wrote before
};

Outside outside_of(const ClientTransaction& transaction) {
  Outside outside;
  for (const Access& access : transaction.accesses) {
    if (access.verb == Access::Verb::write) outside.left[access.key] = access.value;
    if (access.verb == Access::Verb::write || !access.known) continue;
    const auto value = access.seen.empty() ? std::nullopt : std::optional(access.seen[0]);
    const auto own = outside.left.find(access.key);
    const std::optional<std::uint64_t> expected =
        own != outside.left.end() ? own->second : outside.seen.try_emplace(access.key, value).first->second;
    if (value != expected) outside.consistent = false;
  }
  return outside;
}

class Search {
 public:
  // `timely_writes`: beside the rules, writers commit in the order of real time.
  Search(std::span<const ClientTransaction> history, OrderRules rules, bool timely_writes,
         std::uint64_t steps_max)
      : history_(history),
        rules_(rules),
        timely_writes_(timely_writes),
        steps_max_(steps_max),
        members_(history.size()) {}

  OrderSearch run(std::span<const AssumedOrder> assumed) {
    // As choices that rest on no free one, so none of them is ever dropped.
    for (const auto& [first, second, met_by] : assumed) {
      Causes causes{{}, {first, second, met_by[0], met_by[1]}};
      sort_uniquely(causes.members);
      choose_the_opposite({second, first}, std::move(causes));
    }
    found_.verdict = settle() ? search() : Verdict::illegal;
    if (found_.verdict == Verdict::ok) found_.order = std::move(order_);
    return std::move(found_);
  }

 private:
  // Members of which the first `done` need no look. Whoever is taken back from among those lowers it.
  struct Queue {
    std::vector<std::uint32_t> members;
    std::size_t done = 0;
  };
  struct Version {
    std::uint32_t writer = kNoMember;  // nobody: it was there at first
    Queue readers;                     // done: they have begun
    std::uint32_t key = 0;
    std::size_t overwritten = kNotYet;  // where in order_ the next writer began
  };
  struct Read {
    std::uint32_t version = 0;
    std::size_t place = 0;  // among its readers
  };
  struct Write {
    std::uint32_t key = 0;
    std::uint32_t version = 0;
    std::uint32_t overwrites = 0;  // once it has begun
  };
  // A transaction, if it counts.
  struct Member {
    bool counts = false;
    std::vector<Read> reads;
    std::vector<Write> writes;
    std::uint32_t process = 0;                                        // in processes_
    std::size_t place = 0, place_in_process = 0, writers_before = 0;  // by its return
    std::vector<std::uint32_t> choices;                               // in which it is the second
    std::size_t begun = kNotYet;                                      // in order_
    bool committed = false;
    bool wanted[2] = {};                 // its beginning, its commit: among the goals
    std::uint64_t met_in = 0;            // the last walk through ancestors that came here
    std::vector<std::uint32_t> may_see;  // versions, ascending: it depends on nobody who overwrote them
  };
  // Two writers of a key: the first commits before the second begins.
  struct Pair {
    std::uint32_t first = kNoMember, second = kNoMember;
  };
  struct Goal {
    std::uint32_t member = 0;
    bool commit = true;        // or its snapshot
    Pair given{};              // the goal below needs it if these came in this order; nobody: in any case
    std::size_t looks_at = 0;  // which of its conditions was last found unmet
  };
  // Why something cannot be.
  struct Causes {
    std::vector<std::uint32_t> choices;  // free ones, ascending
    std::vector<std::uint32_t> members;  // ascending
  };
  struct Choice {
    Pair pair;
    Causes causes;  // of a free one: itself
  };
  // A member on which a reader depends.
  struct Ancestor {
    std::uint32_t member = 0;
    std::size_t of = 0;             // who depends on it, in ancestors_
    bool as_writer = false;         // that one comes behind it as a writer; else it has read from it
    std::uint32_t key = kNoMember;  // if that is only how they stand now: where
  };

  // ---- who counts, and what each of them saw of others. False: no order can explain it.

  bool settle() {
    // Key and value, nothing for the first: the version. Keys: their number.
    std::map<std::pair<std::uint64_t, std::optional<std::uint64_t>>, std::uint32_t> named;
    std::map<std::uint64_t, std::uint32_t> keys;
    const auto add_version = [&](std::uint64_t key, std::optional<std::uint64_t> value, std::uint32_t by) {
      versions_.push_back({by, {}, keys.at(key)});
      return named[{key, value}] = static_cast<std::uint32_t>(versions_.size() - 1);
    };
    for (std::uint32_t each = 0; each < history_.size(); ++each) {
      for (const Access& access : history_[each].accesses) {
        if (!keys.try_emplace(access.key, static_cast<std::uint32_t>(keys.size())).second) continue;
        latest_.push_back(add_version(access.key, std::nullopt, kNoMember));
      }
      if (history_[each].fate == Fate::aborted) continue;
      for (const auto& [key, value] : outside_of(history_[each]).left) {
        members_[each].writes.push_back({keys.at(key), add_version(key, value, each), 0});
      }
      if (history_[each].fate == Fate::committed) count(each);
    }
    std::vector<std::pair<std::uint32_t, std::uint32_t>> reads, updates;  // who, and which version
    for (std::size_t at = 0; at < all_.members.size(); ++at) {            // grows
      const std::uint32_t each = all_.members[at];
      const Outside outside = outside_of(history_[each]);
      bool possible = outside.consistent;
      for (const auto& [key, value] : outside.seen) {
        const auto version = named.find({key, value});
        possible = possible && version != named.end();
        if (!possible) break;
        (outside.left.contains(key) ? updates : reads).emplace_back(each, version->second);
        if (versions_[version->second].writer != kNoMember) count(versions_[version->second].writer);
      }
      if (possible) continue;
      found_.contradictory = {each};
      return false;
    }
    // Who overwrites what it read does not wait for itself: in front of other readers it would keep them from being done.
    for (const auto* all : {&reads, &updates}) {
      for (const auto& [reader, version] : *all) add_read(reader, version);
    }
    sort_by_returns();
    return true;
  }

  void count(std::uint32_t each) {
    if (!std::exchange(members_[each].counts, true)) all_.members.push_back(each);
  }

  void add_read(std::uint32_t reader, std::uint32_t version) {
    std::vector<std::uint32_t>& readers = versions_[version].readers.members;
    members_[reader].reads.push_back({version, readers.size()});
    readers.push_back(reader);
  }

  std::uint64_t returned(std::uint32_t each) const {
    return history_[each].fate == Fate::committed ? history_[each].returned : ClientTransaction::kOpen;
  }

  void sort_by_returns() {
    std::sort(all_.members.begin(), all_.members.end(), [this](std::uint32_t a, std::uint32_t b) {
      return std::pair(returned(a), a) < std::pair(returned(b), b);
    });
    std::map<std::uint64_t, std::uint32_t> processes;
    for (std::size_t place = 0; place < all_.members.size(); ++place) {
      const std::uint32_t each = all_.members[place];
      Member& member = members_[each];
      member.process =
          processes.try_emplace(history_[each].process, static_cast<std::uint32_t>(processes.size()))
              .first->second;
      processes_.resize(processes.size());
      member.place = place;
      member.place_in_process = processes_[member.process].members.size();
      processes_[member.process].members.push_back(each);
      member.writers_before = writers_.members.size();
      if (!member.writes.empty()) writers_.members.push_back(each);
    }
  }

  // ---- what must come first

  std::uint32_t first_uncommitted(Queue& queue) {
    for (; queue.done < queue.members.size(); ++queue.done, ++found_.steps) {
      if (!members_[queue.members[queue.done]].committed) return queue.members[queue.done];
    }
    return kNoMember;
  }

  // Conditions of its snapshot: time, each read, each choice, each write.
  static std::size_t conditions_of_snapshot(const Member& member) {
    return 1 + member.reads.size() + member.choices.size() + member.writes.size();
  }

  std::optional<Goal> before_snapshot(std::uint32_t each, std::size_t condition) {
    const Member& member = members_[each];
    const auto unless_committed = [this](std::uint32_t other, Pair given) {
      return other == kNoMember || members_[other].committed ? std::nullopt
                                                             : std::optional(Goal{other, true, given});
    };
    if (condition-- == 0) {
      if (rules_.kept == Level::plain) return std::nullopt;
      const std::uint32_t earlier =
          first_uncommitted(rules_.kept == Level::process ? processes_[member.process] : all_);
      return unless_committed(returned(earlier) < history_[each].call ? earlier : kNoMember, {});
    }
    if (condition < member.reads.size())
      return unless_committed(versions_[member.reads[condition].version].writer, {});
    condition -= member.reads.size();
    const std::uint32_t first =
        condition < member.choices.size()
            ? choices_[member.choices[condition]].pair.first
            : versions_[latest_[member.writes[condition - member.choices.size()].key]].writer;
    return unless_committed(first, {first, each});
  }

  // Values are unique, so a version is overwritten once: not before everybody who read it has begun.
  std::optional<Goal> before_commit(std::uint32_t each, const Write& write) {
    if (timely_writes_) {
      const std::uint32_t earlier = first_uncommitted(writers_);
      if (returned(earlier) < history_[each].call) return Goal{earlier};
    }
    if (rules_.sight == Sight::views) return std::nullopt;
    Version& version = versions_[members_[each].begun == kNotYet ? latest_[write.key] : write.overwrites];
    Queue& readers = version.readers;
    for (std::size_t at = readers.done; at < readers.members.size(); ++at, ++found_.steps) {
      const std::uint32_t reader = readers.members[at];
      if (members_[reader].begun != kNotYet) {
        if (at == readers.done) ++readers.done;
      } else if (reader != each) {
        return Goal{reader, rules_.sight == Sight::serial, {version.writer, each}};
      }
    }
    return std::nullopt;
  }

  // Once round all its conditions, from where it stood: what is done for one may undo another.
  std::optional<Goal> before(Goal& goal) {
    const Member& member = members_[goal.member];
    const bool begins = member.begun == kNotYet;
    if (begins && goal.commit && rules_.sight == Sight::snapshots) return Goal{goal.member, false};
    const std::size_t of_snapshot = begins ? conditions_of_snapshot(member) : 0;
    const std::size_t all = of_snapshot + (goal.commit ? member.writes.size() : 0);
    for (std::size_t met = 0; met < all; ++met, goal.looks_at = (goal.looks_at + 1) % all) {
      ++found_.steps;
      const std::optional<Goal> first =
          goal.looks_at < of_snapshot
              ? before_snapshot(goal.member, goal.looks_at)
              : before_commit(goal.member, member.writes[goal.looks_at - of_snapshot]);
      if (first) return first;
    }
    return std::nullopt;
  }

  // ---- views

  // Of the last in the order: the cycle by which it depends on a write that it has not seen; nothing if there is none.
  std::vector<Goal> find_missed_write(std::uint32_t reader) {
    for (const Read& read : members_[reader].reads) {
      const Version& version = versions_[read.version];
      if (version.overwritten >= members_[reader].begun) continue;
      if (walk_to_an_overwriter(reader, read.version))
        return way_to_the_reader({reader, true, {version.writer, ancestors_.back().member}});
      for (const Ancestor& each : ancestors_) {
        std::vector<std::uint32_t>& known = members_[each.member].may_see;
        known.insert(std::ranges::lower_bound(known, read.version), read.version);
      }
    }
    return {};
  }

  // True: the last of ancestors_ is one. The fewer guesses a way has the more it teaches, so the other dependencies come first.
  bool walk_to_an_overwriter(std::uint32_t reader, std::uint32_t version) {
    ++walks_;
    ancestors_.clear();
    for (to_visit_.assign(1, {reader}); !to_visit_.empty(); ++found_.steps) {
      const Ancestor ancestor = to_visit_.front();
      to_visit_.pop_front();
      if (ancestor.member == kNoMember) continue;
      Member& member = members_[ancestor.member];
      if (member.begun < versions_[version].overwritten || std::exchange(member.met_in, walks_) == walks_)
        continue;
      if (std::ranges::binary_search(member.may_see, version)) continue;
      ancestors_.push_back(ancestor);
      if (ancestor.member != reader &&
          std::ranges::count(member.writes, versions_[version].key, &Write::key) > 0)
        return true;
      visit_parents_of_the_last();
    }
    return false;
  }

  void visit_parents_of_the_last() {
    const std::size_t last = ancestors_.size() - 1;
    const Ancestor& child = ancestors_[last];
    const Member& member = members_[child.member];
    REEL_CHECK(member.committed);
    for (const Write& write : member.writes) {
      // Writers of one key in a row are one guess: who stands between its ends is of no account.
      const std::size_t of = write.key == child.key ? child.of : last;
      to_visit_.push_back({versions_[write.overwrites].writer, of, true, write.key});
    }
    for (const std::uint32_t choice : member.choices)
      to_visit_.push_front({choices_[choice].pair.first, last, true});
    for (const Read& read : member.reads) to_visit_.push_front({versions_[read.version].writer, last});
  }

  std::vector<Goal> way_to_the_reader(const Goal& reader) const {
    std::vector<Goal> cycle{reader};
    for (std::size_t at = ancestors_.size() - 1; at != 0; at = ancestors_[at].of) {
      const Ancestor& each = ancestors_[at];
      cycle.push_back(
          {each.member, true, each.as_writer ? Pair{each.member, ancestors_[each.of].member} : Pair{}});
    }
    return cycle;
  }

  // ---- the order so far

  void reach(const Goal& goal) {
    Member& member = members_[goal.member];
    REEL_CHECK(!member.committed && (goal.commit || member.begun == kNotYet));
    if (member.begun == kNotYet) {
      member.begun = order_.size();
      for (Write& write : member.writes) {
        write.overwrites = std::exchange(latest_[write.key], write.version);
        versions_[write.overwrites].overwritten = member.begun;
      }
    }
    member.committed = goal.commit;
    order_.push_back(goal.member);
  }

  // Until this one has not begun.
  void take_back(std::uint32_t each) {
    const auto lower = [](Queue& queue, std::size_t place) { queue.done = std::min(queue.done, place); };
    for (; members_[each].begun != kNotYet; ++found_.steps) {
      Member& member = members_[order_.back()];
      order_.pop_back();
      member.committed = false;
      lower(all_, member.place);
      lower(writers_, member.writers_before);
      lower(processes_[member.process], member.place_in_process);
      if (member.begun != order_.size()) continue;
      member.begun = kNotYet;
      member.may_see.clear();
      for (const Write& write : member.writes) {
        latest_[write.key] = write.overwrites;
        versions_[write.overwrites].overwritten = kNotYet;
      }
      for (const Read& read : member.reads) lower(versions_[read.version].readers, read.place);
    }
  }

  // ---- choices

  const Choice* chosen(Pair pair) const {
    for (const std::uint32_t choice : members_[pair.second].choices) {
      if (choices_[choice].pair.first == pair.first) return &choices_[choice];
    }
    return nullptr;
  }

  void choose_the_opposite(Pair pair, Causes causes) {
    take_back(pair.first);
    members_[pair.first].choices.push_back(static_cast<std::uint32_t>(choices_.size()));
    choices_.push_back({{pair.second, pair.first}, std::move(causes)});
  }

  Causes causes_of(std::span<const Goal> cycle) {
    Causes causes;
    for (const Goal& goal : cycle) {
      causes.members.push_back(goal.member);
      if (goal.given.first == kNoMember) continue;
      const Causes& more = chosen(goal.given)->causes;
      causes.choices.insert(causes.choices.end(), more.choices.begin(), more.choices.end());
      causes.members.insert(causes.members.end(), more.members.begin(), more.members.end());
    }
    found_.steps += causes.choices.size() + causes.members.size();
    sort_uniquely(causes.choices);
    sort_uniquely(causes.members);
    return causes;
  }

  // Each goal needs the next, and the last the first. False: nothing can break it.
  bool break_up(std::span<const Goal> cycle) {
    Pair guess;
    for (const Goal& goal : cycle) {
      const Pair pair = goal.given;
      if (pair.first == kNoMember || chosen(pair) != nullptr) continue;
      if (guess.first == kNoMember || members_[pair.first].begun > members_[guess.first].begun) guess = pair;
    }
    if (guess.first != kNoMember) {
      choose_the_opposite(guess,
                          {{static_cast<std::uint32_t>(choices_.size())}, {guess.first, guess.second}});
      return true;
    }
    Causes causes = causes_of(cycle);
    if (causes.choices.empty()) {
      found_.contradictory = std::move(causes.members);
      return false;
    }
    const std::uint32_t latest = causes.choices.back();
    causes.choices.pop_back();
    const Pair refuted = choices_[latest].pair;
    for (; choices_.size() > latest; choices_.pop_back())
      members_[choices_.back().pair.second].choices.pop_back();
    choose_the_opposite(refuted, std::move(causes));
    return true;
  }

  // ---- the search

  bool& wanted(const Goal& goal) { return members_[goal.member].wanted[goal.commit ? 1 : 0]; }

  // Commits it, behind all that it needs; or gives the cycle that is in the way. Or the budget is spent.
  std::vector<Goal> commit(std::uint32_t each) {
    for (const Goal& given_up : goals_) wanted(given_up) = false;
    goals_.assign(1, Goal{each});
    wanted(goals_.back()) = true;
    while (!goals_.empty() && found_.steps <= steps_max_) {
      const std::optional<Goal> first = before(goals_.back());
      if (!first) {
        reach(goals_.back());
        wanted(goals_.back()) = false;
        goals_.pop_back();
        if (rules_.sight != Sight::views) continue;
        std::vector<Goal> cycle = find_missed_write(order_.back());
        if (cycle.empty()) continue;
        take_back(order_.back());
        return cycle;
      }
      goals_.push_back(*first);
      if (!std::exchange(wanted(*first), true)) continue;
      const auto again = std::find_if(goals_.begin(), goals_.end(), [&](const Goal& goal) {
        return goal.member == first->member && goal.commit == first->commit;
      });
      return {again + 1, goals_.end()};
    }
    return {};
  }

  Verdict search() {
    for (std::uint32_t next = 0; (next = first_uncommitted(all_)) != kNoMember;) {
      if (found_.steps > steps_max_) return Verdict::unknown;
      const std::vector<Goal> cycle = commit(next);
      if (!cycle.empty() && !break_up(cycle)) return Verdict::illegal;
    }
    return Verdict::ok;
  }

  std::span<const ClientTransaction> history_;
  OrderRules rules_;
  bool timely_writes_;
  std::uint64_t steps_max_;
  std::vector<Member> members_;  // as in the history
  std::vector<Version> versions_;
  std::vector<std::uint32_t> latest_;  // by key: the version of the writer that began last
  Queue all_;                          // who counts, by their returns; done: committed
  std::vector<Queue> processes_;       // likewise
  Queue writers_;                      // likewise
  std::vector<std::uint32_t> order_;
  std::vector<Goal> goals_;  // each needs the next
  std::vector<Choice> choices_;
  std::uint64_t walks_ = 0;
  std::vector<Ancestor> ancestors_;  // of the last walk; the first is the reader
  std::deque<Ancestor> to_visit_;
  OrderSearch found_;
};

}  // namespace

std::optional<OrderRules> order_rules_of(Isolation model) {
  switch (model) {
    case Isolation::consistent_view: return OrderRules{Sight::views, Level::plain};
    case Isolation::snapshot_isolation: return OrderRules{Sight::snapshots, Level::plain};
    case Isolation::strong_session_snapshot_isolation: return OrderRules{Sight::snapshots, Level::process};
    case Isolation::strong_snapshot_isolation: return OrderRules{Sight::snapshots, Level::realtime};
    case Isolation::serializable: return OrderRules{Sight::serial, Level::plain};
    case Isolation::strong_session_serializable: return OrderRules{Sight::serial, Level::process};
    case Isolation::strict_serializable: return OrderRules{Sight::serial, Level::realtime};
    default: return std::nullopt;
  }
}

OrderSearch find_order(std::span<const ClientTransaction> history, OrderRules rules, std::uint64_t steps_max,
                       std::span<const AssumedOrder> assumed) {
  REEL_CHECK(rules.sight != Sight::views || rules.kept == Level::plain);
  // Most stores that show the past still commit in time; and where they must, a wrong guess shows at once.
  if (rules.kept != Level::realtime) {
    OrderSearch timely = Search(history, rules, true, steps_max).run(assumed);
    if (timely.verdict == Verdict::ok) return timely;
  }
  return Search(history, rules, false, steps_max).run(assumed);
}

std::vector<ClientTransaction> without_internal_anomalies(std::span<const ClientTransaction> history,
                                                          DataType type) {
  std::vector<ClientTransaction> rest(history.begin(), history.end());
  for (ClientTransaction& transaction : rest) {
    struct Known {
      std::vector<std::uint64_t> end;  // of the value
      bool is_all = false;
    };
    std::map<std::uint64_t, Known> keys;
    for (Access& access : transaction.accesses) {
      Known& known = keys[access.key];
      if (access.verb == Access::Verb::write) {
        if (type == DataType::reg) known.end.clear();
        known.end.push_back(access.value);
      } else if (access.known) {
        const auto end =
            known.is_all ? access.seen : access.seen.last(std::min(access.seen.size(), known.end.size()));
        access.known = std::ranges::equal(end, known.end);
        if (access.known) known = {{access.seen.begin(), access.seen.end()}, true};
      }
    }
  }
  return rest;
}

std::vector<ClientTransaction> as_registers(std::span<const ClientTransaction> lists) {
  using List = std::span<const std::uint64_t>;
  const auto last_of = [](List list) { return list.last(std::min<std::size_t>(list.size(), 1)); };
  std::map<std::uint64_t, List> longest;  // by key
  for (const ClientTransaction& transaction : lists) {
    for (const Access& access : transaction.accesses) {
      if (access.verb == Access::Verb::write || !access.known) continue;
      REEL_CHECK(transaction.fate == Fate::committed);
      if (access.seen.size() > longest[access.key].size()) longest[access.key] = access.seen;
    }
  }
  std::map<std::pair<std::uint64_t, std::uint64_t>, List> before;  // by key and element
  for (const auto& [key, list] : longest) {
    for (std::size_t at = 0; at < list.size(); ++at) before[{key, list[at]}] = last_of(list.first(at));
  }
  std::vector<ClientTransaction> registers(lists.begin(), lists.end());
  for (ClientTransaction& transaction : registers) {
    for (Access access : std::exchange(transaction.accesses, {})) {
      const auto read =
          access.verb == Access::Verb::write ? before.find({access.key, access.value}) : before.end();
      if (read != before.end())
        transaction.accesses.push_back({Access::Verb::read, true, access.key, 0, read->second});
      access.seen = last_of(access.seen);
      transaction.accesses.push_back(access);
    }
  }
  return registers;
}

}  // namespace reel::model
