#include "model/order_search.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "model/test_transactions.h"

namespace reel::model::testing::order_search_test {
namespace {

bool has_order(const std::vector<ClientTransaction>& history, OrderRules rules) {
  const Judge judge{history, DataType::reg, rules.kept};
  if (rules.sight == Sight::views) return judge.has_consistent_views();
  return rules.sight == Sight::snapshots ? judge.snapshot_isolated() : judge.serializable();
}

std::optional<std::string> replay(const History& history, const std::vector<std::uint32_t>& order,
                                  OrderRules rules) {
  return check_order(history.transactions, order, DataType::reg, rules);
}

// These alone, all of which happened; nobody knows what they read of the others.
std::vector<ClientTransaction> only(const History& history, const std::vector<std::uint32_t>& kept) {
  std::set<std::uint64_t> gone;
  for (std::uint32_t each = 0; each < history.transactions.size(); ++each) {
    if (std::ranges::binary_search(kept, each)) continue;
    for (const Access& access : history.transactions[each].accesses) gone.insert(access.value);
  }
  std::vector<ClientTransaction> part;
  for (const std::uint32_t each : kept) {
    part.push_back(history.transactions[each]);
    part.back().fate = Fate::committed;
    for (Access& access : part.back().accesses) {
      if (!access.seen.empty() && gone.contains(access.seen[0])) access.known = false;
    }
  }
  return part;
}

// Gives how many were illegal although no order of versions that can be inferred gives it away.
std::uint64_t expect_an_exact_search(Isolation model, std::uint64_t histories,
                                     std::uint64_t transactions_max) {
  const OrderRules rules = order_rules_of(model).value_or(OrderRules{});
  Tally tally;
  std::uint64_t beyond = 0, unknown = 0;
  for (std::uint64_t seed = 0; seed < histories && !::testing::Test::HasFailure(); ++seed) {
    Draw draw(seed ^ 0x4e6);
    const History history = Generator(draw, DataType::reg, draw_plan(draw, transactions_max)).run();
    const TransactionReport report = check(history, DataType::reg);
    const auto where = [&] {
      return "seed " + std::to_string(seed) + ", " + name_of(model) + ": " + text_of(history, report);
    };
    const bool legal = has_order(history.transactions, rules);
    const OrderSearch found = find_order(history.transactions, rules, 1'000'000);
    EXPECT_EQ(found.verdict, legal ? Verdict::ok : Verdict::illegal) << where();
    if (legal) {
      EXPECT_EQ(replay(history, found.order, rules), std::nullopt) << where();
      EXPECT_FALSE(report.violates(model)) << where();
    } else if (!report.violates(model) && (report.found & set_of(Anomaly::internal)) == 0) {
      ++beyond;
      EXPECT_FALSE(has_order(only(history, found.contradictory), rules)) << where();
    }
    const Verdict poor = find_order(history.transactions, rules, 6).verdict;
    EXPECT_TRUE(poor == Verdict::unknown || poor == found.verdict) << where();
    unknown += poor == Verdict::unknown ? 1 : 0;
    tally.count(legal, found.verdict == Verdict::illegal);
  }
  tally.expect_both_kinds(histories);
  EXPECT_GT(unknown * 10, histories);
  return beyond;
}

TEST(OrderSearch, IsExactForSerialOrders) {
  // A choice could be dropped that leads to the only order that there is, an order be given that explains nothing, a transaction be
  // left out of a contradiction that it is part of; and a budget that is spent could be taken for a verdict.
  for (const Isolation model : kSerializable) EXPECT_GT(expect_an_exact_search(model, 40'000, 8), 10u);
}

TEST(OrderSearch, IsExactForSnapshots) {
  // The same; and two writers of a key could overlap.
  for (const Isolation model : kSnapshot) EXPECT_GT(expect_an_exact_search(model, 12'000, 5), 5u);
}

TEST(OrderSearch, IsExactForViews) {
  // The same; and of two blind writers a reader could see half of each.
  EXPECT_GT(expect_an_exact_search(Isolation::consistent_view, 12'000, 6), 5u);
}

// Of three sites that hear of each other's transactions late, but before they write where another one has. They return in their
// order, give or take `jitter` places. With `careless_percent` a read is from another site, which may show.
struct Sites {
  DataType type = DataType::reg;
  std::uint64_t transactions = 0, keys = 0, jitter = 0, careless_percent = 0;

  History run(Draw& draw) const {
    using Heard = std::array<std::uint64_t, 3>;  // so many transactions of each site
    struct Version {
      Heard heard{};
      List value;
    };
    const auto hear = [](Heard& one, const Heard& other) {
      std::ranges::transform(one, other, one.begin(), std::ranges::max);
    };
    std::array<Heard, 3> sites{};
    std::vector<std::vector<Version>> versions(keys, {Version{}});
    History history;
    for (std::uint64_t each = 1; each <= transactions; ++each) {
      const std::uint64_t site = draw.below(3);
      if (draw.chance(10)) hear(sites[site], sites[draw.below(3)]);
      std::set<std::uint64_t> written;
      for (std::uint64_t left = draw.below(3); left > 0; --left) written.insert(draw.below(keys));
      for (const std::uint64_t key : written) hear(sites[site], versions[key].back().heard);
      std::vector<Access> accesses;
      for (std::uint64_t left = written.empty() ? 3 : draw.below(2); left > 0; --left) {
        const std::uint64_t key = draw.below(keys);
        const Heard& heard = sites[draw.chance(careless_percent) ? draw.below(3) : site];
        auto seen = versions[key].rbegin();
        while (!std::ranges::equal(seen->heard, heard, std::less_equal())) ++seen;
        accesses.push_back(history.read(key, seen->value));
      }
      ++sites[site][site];
      for (const std::uint64_t key : written) {
        accesses.push_back(History::write(key, each));
        versions[key].push_back({sites[site], type == DataType::list ? versions[key].back().value : List()});
        versions[key].back().value.push_back(each);
      }
      history.add(each, each, each + draw.below(jitter + 1), std::move(accesses));
    }
    return history;
  }
};

constexpr OrderRules kViews{Sight::views, Level::plain};

TEST(OrderSearch, ViewsMayForkAndNotBreak) {
  // One true state seldom gives views that are no snapshots: the search could refuse those, or its replay take anything.
  std::uint64_t forked = 0, beyond = 0;
  for (std::uint64_t seed = 0; seed < 20'000 && !HasFailure(); ++seed) {
    Draw draw(seed ^ 0x517e);
    const DataType type = seed % 4 == 0 ? DataType::list : DataType::reg;
    const History history = Sites{type, 7, 2 + draw.below(2), 20, 30}.run(draw);
    const TransactionReport report = check(history, type);
    const std::vector<std::uint32_t> order{0, 1, 2, 3, 4, 5, 6};
    const bool replays = !check_view_order(history.transactions, order, type);
    if (report.violates(Isolation::consistent_view)) {
      EXPECT_FALSE(replays) << "seed " << seed << ": " << text_of(history, report);
      continue;
    }
    const bool legal = Judge{history.transactions, type, Level::plain}.has_consistent_views();
    const OrderSearch found =
        find_order(type == DataType::list ? as_registers(history.transactions) : history.transactions, kViews,
                   1'000'000);
    ASSERT_EQ(found.verdict, legal ? Verdict::ok : Verdict::illegal)
        << "seed " << seed << ": " << text_of(history, report);
    EXPECT_TRUE(legal ? !check_view_order(history.transactions, found.order, type) : !replays)
        << "seed " << seed;
    forked += legal && report.violates(Isolation::snapshot_isolation) ? 1 : 0;
    beyond += legal ? 0 : 1;
  }
  EXPECT_GT(forked, 100u);
  EXPECT_GT(beyond, 20u);
}

TEST(OrderSearch, ViewsOfALongHistoryAreFound) {
  // A search that is exact and always out of steps would be of less use than none.
  for (const std::uint64_t keys : {8u, 100u}) {
    Draw draw(keys);
    const History history = Sites{DataType::reg, 20'000, keys, 10}.run(draw);
    const OrderSearch found = find_order(history.transactions, kViews, 2'000'000);
    EXPECT_EQ(found.verdict, Verdict::ok) << keys;
    EXPECT_EQ(replay(history, found.order, kViews), std::nullopt);
  }
}

TEST(OrderSearch, ALongPartitionIsWalkedOnce) {
  // Each reader of an old version could go through all that its side has done since.
  History h;
  for (std::uint64_t each = 0; each < 20'000; ++each)
    h.add({h.read(each % 2, {}), h.write(1 - each % 2, each)});
  const OrderSearch found = find_order(h.transactions, kViews, 400'000);
  EXPECT_EQ(found.verdict, Verdict::ok);
  EXPECT_EQ(replay(h, found.order, kViews), std::nullopt);
}

TEST(OrderSearch, OnlyInternalAnomaliesAreLeftOut) {
  // One that stays would make the search refuse what a weak model allows; and more could go than has to.
  for (std::uint64_t seed = 0; seed < 10'000 && !HasFailure(); ++seed) {
    Draw draw(seed ^ 0x171);
    const DataType type = seed % 2 == 0 ? DataType::list : DataType::reg;
    History history = Generator(draw, type, draw_plan(draw, 6)).run();
    const Anomalies before = check(history, type).found;
    history.transactions = without_internal_anomalies(history.transactions, type);
    const Anomalies after = check(history, type).found;
    EXPECT_EQ(after & set_of(Anomaly::internal), 0u) << "seed " << seed;
    EXPECT_TRUE(after == before || (before & set_of(Anomaly::internal)) != 0) << "seed " << seed;
  }
}

// In this serial order nobody meets an older version of a key than somebody has left who precedes it.
bool keeps_versions(const Judge& time, const std::vector<std::uint32_t>& order) {
  std::map<std::uint64_t, std::map<std::uint32_t, std::pair<int, int>>>
      met;  // by key and transaction: first, last
  std::map<std::uint64_t, int> versions;
  for (const std::uint32_t each : order) {
    for (const Access& access : time.history[each].accesses) {
      if (access.verb == Access::Verb::read && !access.known) continue;
      const int version = versions[access.key] += access.verb == Access::Verb::write ? 1 : 0;
      met[access.key].try_emplace(each, version, version).first->second.second = version;
    }
  }
  for (const auto& [key, all] : met) {
    for (const auto& [a, of_a] : all) {
      for (const auto& [b, of_b] : all) {
        if (time.precedes(a, b) && of_b.first < of_a.second) return false;
      }
    }
  }
  return true;
}

TEST(OrderSearch, KeepsToWhatIsAssumedOfVersions) {
  // Where no cycle shows it, an order could be given that the store was said not to have.
  std::uint64_t mattered = 0;
  for (std::uint64_t seed = 0; seed < 20'000 && !HasFailure(); ++seed) {
    Draw draw(seed ^ 0x7e5);
    const History history = Generator(draw, DataType::reg, draw_plan(draw, 6)).run();
    const bool by_process = seed % 4 == 0;
    const Judge time{history.transactions, DataType::reg, by_process ? Level::process : Level::realtime};
    const VersionOrder versions = by_process ? VersionOrder::process : VersionOrder::linearizable;
    const auto report =
        check_transactions(history.transactions, {.type = DataType::reg, .versions = versions}).value();
    const OrderRules rules{Sight::serial, Level::plain};
    OrderSearch any = find_order(history.transactions, rules, 1'000'000);
    if (report.violates(Isolation::serializable) || any.verdict != Verdict::ok) continue;
    const auto is_good = [&](const std::vector<std::uint32_t>& order) {
      return !replay(history, order, rules) && keeps_versions(time, order);
    };
    mattered += is_good(any.order) ? 0 : 1;
    const OrderSearch found = find_order(history.transactions, rules, 1'000'000, report.assumed);
    if (found.verdict == Verdict::ok) {
      EXPECT_EQ(!check_order(history.transactions, any.order, DataType::reg, rules, report.assumed),
                is_good(any.order))
          << "seed " << seed;
      EXPECT_TRUE(is_good(found.order)) << "seed " << seed << ": " << text_of(history, report);
      continue;
    }
    std::ranges::sort(any.order);
    do {
      EXPECT_FALSE(is_good(any.order)) << "seed " << seed << ": " << text_of(history, report);
    } while (std::ranges::next_permutation(any.order).found);
  }
  EXPECT_GT(mattered, 5u);
}

TEST(OrderSearch, ListsAsRegistersHaveTheSameSnapshots) {
  // What a list tells of the order of its appends could be lost on the way, or more be told than it knows.
  std::uint64_t beyond = 0;
  for (std::uint64_t seed = 0; seed < 30'000 && !HasFailure(); ++seed) {
    Draw draw(seed ^ 0x115);
    History history = Generator(draw, DataType::list, draw_plan(draw, 4)).run();
    for (ClientTransaction& transaction : history.transactions) {
      for (Access& access : transaction.accesses) access.known &= transaction.fate == Fate::committed;
    }
    const TransactionReport report = check(history);
    for (const Level level : {Level::plain, Level::process, Level::realtime}) {
      if (report.violates(kSnapshot[static_cast<std::size_t>(level)])) continue;
      const OrderSearch found =
          find_order(as_registers(history.transactions), {Sight::snapshots, level}, 1'000'000);
      const bool legal = found.verdict == Verdict::ok;
      beyond += legal ? 0 : 1;
      EXPECT_TRUE(legal ? !check_snapshot_order(history.transactions, found.order, DataType::list, level)
                        : !(Judge{history.transactions, DataType::list, level}.snapshot_isolated()))
          << "seed " << seed << ": " << text_of(history, report);
    }
  }
  EXPECT_GT(beyond, 5u);
}

TEST(OrderSearch, AnOrderOfManyRegistersIsFoundInLinearTime) {
  // Blind writes that overlap are often guessed wrong: each such guess could cost as much as all that came behind it.
  Draw draw(3);
  const Plan plan{
      .transactions = 20'000, .processes = 20, .keys = 8, .accesses_max = 4, .atomic_percent = 100};
  const History history = Generator(draw, DataType::reg, plan).run();
  for (const OrderRules rules : {OrderRules{Sight::serial},
                                 {Sight::snapshots},
                                 {Sight::serial, Level::plain},
                                 {Sight::snapshots, Level::plain}}) {
    const OrderSearch found = find_order(history.transactions, rules, 100 * plan.transactions);
    EXPECT_EQ(found.verdict, Verdict::ok);
    EXPECT_EQ(replay(history, found.order, rules), std::nullopt);
  }
}

TEST(OrderSearch, WhatWasLookedAtIsNotLookedAtAgainAndAgain) {
  // Whoever waits for many could begin anew after each of them: the readers of what it overwrites, the writers of what it reads.
  History hot, wide;
  hot.add({hot.read(1, {}), hot.write(1, 1)});
  std::vector<Access> all;
  for (std::uint64_t each = 0; each < 4'000; ++each) {
    hot.add({hot.read(1, {})});
    wide.add({wide.write(each, 1)}, Fate::unknown);
    all.push_back(wide.read(each, {1}));
  }
  wide.add(all);
  for (const Sight sight : {Sight::serial, Sight::snapshots}) {
    EXPECT_EQ(find_order(hot.transactions, {sight}, 50'000).verdict, Verdict::ok);
    EXPECT_EQ(find_order(wide.transactions, {sight}, 50'000).verdict, Verdict::ok);
    EXPECT_LT(find_order(wide.transactions, {sight}, 100).steps, 200u);
  }
}

}  // namespace
}  // namespace reel::model::testing::order_search_test
