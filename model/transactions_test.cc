#include "model/transactions.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "model/test_transactions.h"

namespace reel::model::testing::transactions_test {
namespace {

// ---- each anomaly by itself: the smallest history that shows it, and what it leaves standing -----------------------

struct Expected {
  const char* anomalies;
  const char* strongest;
};
void expect(const History& history, const Expected& expected, DataType type = DataType::list) {
  const TransactionReport report = check(history, type);
  EXPECT_EQ(names_of(report), expected.anomalies);
  EXPECT_EQ(names_of(report.strongest()), expected.strongest);
  for (const AnomalyReport& each : report.anomalies) EXPECT_FALSE(each.text.empty());
}

// A detector could fire where nothing is wrong.
TEST(Transactions, NothingIsWrongWithALegalHistory) {
  History h;
  h.add(1, 0, 10, {h.read(1, {}), h.write(1, 5), h.read(1, {5})});
  h.add(2, 5, 20, {h.write(1, 6), h.write(2, 1)});
  h.add(1, 21, 30, {h.read(1, {5, 6}), h.read(2, {1}), h.write(2, 2), h.read(2, {1, 2})});
  h.add(3, 0, 40, {h.read(1, {5}), h.read(2, {})});
  expect(h, {"", "strict-serializable"});
  EXPECT_EQ(check(h).counted, 4u);
  EXPECT_GT(check(h).dependencies, 4u);
  expect(History{}, {"", "strict-serializable"});
}

TEST(Transactions, G0) {
  // Two transactions could write between each other's writes.
  History h;
  h.add({h.write(1, 1), h.write(2, 1)});
  h.add({h.write(1, 2), h.write(2, 2)});
  h.add({h.read(1, {1, 2})});
  h.add({h.read(2, {2, 1})});
  expect(h, {"G0", ""});
}

TEST(Transactions, WhatWasReadUncommittedMayBeRolledBack) {
  // A transaction without an outcome could be taken for committed where a dirty read explains all; or excuse a G0 of others.
  History h;
  h.add({h.write(1, 1), h.write(2, 1)});
  h.add({h.write(1, 2), h.write(2, 2)}, Fate::unknown);
  h.add({h.read(1, {1, 2}), h.read(2, {2, 1})});
  expect(h, {"G0", "read-uncommitted"});
  EXPECT_EQ(check(h).worst(Isolation::read_uncommitted), nullptr);
  h.add({h.write(3, 1), h.write(4, 1)});
  h.add({h.write(3, 2), h.write(4, 2)});
  h.add({h.read(3, {1, 2}), h.read(4, {2, 1})});
  expect(h, {"G0", ""});
}

TEST(Transactions, G1a) {
  // A write that never happened could be read.
  History h;
  h.add({h.write(1, 1)}, Fate::aborted);
  h.add({h.read(1, {1})});
  expect(h, {"G1a", "read-uncommitted"});
}

TEST(Transactions, DirtyUpdate) {
  // Or built upon.
  History h;
  h.add({h.write(1, 1)}, Fate::aborted);
  h.add({h.write(1, 2)});
  h.add({h.read(1, {1, 2})});
  expect(h, {"G1a dirty-update", "read-uncommitted"});
}

TEST(Transactions, G1b) {
  // Half of a transaction could be read.
  History h;
  h.add({h.write(1, 1), h.write(1, 2)});
  h.add({h.read(1, {1})});
  EXPECT_TRUE(check(h).violates(Isolation::read_committed));
  EXPECT_FALSE(check(h).violates(Isolation::read_uncommitted));
  EXPECT_EQ(check(h).anomalies.front().anomaly, Anomaly::g1b);
}

TEST(Transactions, G1c) {
  // Two transactions could read from each other.
  History h;
  h.add({h.write(1, 1), h.read(2, {1})});
  h.add({h.write(2, 1), h.read(1, {1})});
  expect(h, {"G1c", "read-uncommitted"});
}

TEST(Transactions, GSingle) {
  // A reader could see a transaction in one key and miss it in the other.
  History h;
  h.add({h.write(1, 1), h.write(2, 1)});
  h.add({h.read(1, {1}), h.read(2, {})});
  h.add({h.read(2, {1})});
  expect(h, {"G-single", "cursor-stability"});
}

TEST(Transactions, LostUpdate) {
  // Two transactions could write on top of the same version.
  History h;
  h.add({h.read(1, {}), h.write(1, 1)});
  h.add({h.read(1, {}), h.write(1, 2)});
  h.add({h.read(1, {1, 2})});
  expect(h, {"lost-update G-single", "read-committed"});
  // Also if nobody sees what became of it.
  h.transactions.pop_back();
  expect(h, {"lost-update G2-item", "read-committed"});
}

TEST(Transactions, GNonadjacent) {
  // Two readers could see two independent transactions in opposite orders: a long fork.
  History h;
  h.add({h.write(1, 1)});
  h.add({h.write(2, 1)});
  h.add({h.read(1, {1}), h.read(2, {})});
  h.add({h.read(1, {}), h.read(2, {1})});
  expect(h, {"G-nonadjacent", "consistent-view"});
}

TEST(Transactions, G2Item) {
  // Write skew: each could read what the other changes.
  History h;
  h.add({h.write(1, 1), h.read(2, {})});
  h.add({h.write(2, 1), h.read(1, {})});
  h.add({h.read(1, {1}), h.read(2, {1})});
  expect(h, {"G2-item", "strong-snapshot-isolation"});
}

TEST(Transactions, Internal) {
  // A transaction could forget what it did itself.
  History h;
  h.add({h.write(1, 1), h.read(1, {})});
  expect(h, {"internal", "repeatable-read"});
}

TEST(Transactions, AReadThatWaversDependsOnBothVersions) {
  // "internal" is allowed to weak models, and what made the second read another one was not looked at any more.
  for (const DataType type : {DataType::list, DataType::reg}) {
    History aborted;
    aborted.add({aborted.read(1, {}), aborted.read(1, {1})});
    aborted.add({aborted.write(1, 1)}, Fate::aborted);
    EXPECT_TRUE(check(aborted, type).violates(Isolation::read_committed));
    History committed;
    committed.add({committed.read(1, {}), committed.read(1, {1})});
    committed.add({committed.write(1, 1)});
    EXPECT_TRUE(check(committed, type).violates(Isolation::repeatable_read));
    EXPECT_FALSE(check(committed, type).violates(Isolation::read_committed));
    // It writes on top of what it saw last, and loses nothing.
    History writes;
    writes.add({writes.read(1, {}), writes.read(1, {1}), writes.write(1, 2)});
    writes.add({writes.read(1, {}), writes.write(1, 1)});
    EXPECT_EQ(names_of(check(writes, type)).find("lost-update"), std::string::npos);
  }
}

TEST(Transactions, ReadsByTurnsAreNoMoreThanOnce) {
  // A client between two replicas, one of them stuck: an edge for each pair of its reads is gigabytes.
  History h;
  h.add(1, 0, 1, {h.write(1, 1)});
  h.add(1, 2, 3, {h.write(1, 2)});
  constexpr std::uint64_t kReads = 20'000;
  for (std::uint64_t i = 0; i < kReads; ++i) h.add(2, 10 + 2 * i, 11 + 2 * i, {h.read(1, {1 + i % 2})});
  EXPECT_LT(check(h, DataType::reg).dependencies, 20 * kReads);
}

TEST(Transactions, FutureRead) {
  // Or foresee it.
  History h;
  h.add({h.read(1, {1}), h.write(1, 1)});
  expect(h, {"future-read", "read-uncommitted"});
}

TEST(Transactions, DuplicateElements) {
  // A transaction could be applied twice.
  History h;
  h.add({h.write(1, 1)});
  h.add({h.read(1, {1, 1})});
  expect(h, {"duplicate-elements", ""});
}

TEST(Transactions, IncompatibleOrder) {
  // Two readers could see two orders of one key.
  History h;
  h.add({h.write(1, 1)});
  h.add({h.write(1, 2)});
  h.add({h.read(1, {1, 2})});
  h.add({h.read(1, {2, 1})});
  EXPECT_EQ(names_of(check(h)), "incompatible-order G0");
}

TEST(Transactions, AnIncompatibleOrderHidesNoCycleOfWrites) {
  // Read uncommitted allows the one, and the other could show only in the list that was read first.
  for (const bool short_first : {false, true}) {
    History h;
    h.add({h.write(1, 1), h.write(1, 3)});
    h.add({h.write(1, 2)});
    for (const bool is_short : {short_first, !short_first})
      h.add({h.read(1, is_short ? List{2} : List{1, 2, 3})});
    EXPECT_TRUE(check(h).violates(Isolation::read_uncommitted));
  }
}

TEST(Transactions, AnIncompatibleOrderInventsNoCycleOfWrites) {
  // What only the second list shows could pass for unread, and so for later than all of the first.
  History h;
  h.add({h.write(1, 1)});
  h.add({h.write(1, 2)});
  h.add({h.read(1, {2})});
  h.add({h.read(1, {1, 2})});
  EXPECT_FALSE(check(h).violates(Isolation::read_uncommitted));
}

TEST(Transactions, AppendsOfOneTransactionKeepTheirOrder) {
  // No dependency leads from a transaction to itself: they could be read in any order, or only the later ones.
  for (const List& seen : {List{2, 1, 3}, List{1, 3}, List{2, 3}}) {
    History h;
    h.add({h.write(1, 1), h.write(1, 2), h.write(1, 3)});
    h.add({h.read(1, seen)});
    EXPECT_EQ(check(h).anomalies.at(0).anomaly, Anomaly::incompatible_order);
    EXPECT_EQ(names_of(check(h).strongest()), "read-uncommitted");
  }
}

TEST(Transactions, AnInternalAnomalyHidesNoOther) {
  // Weak models allow it, and what else the read shows could pass with it.
  for (const DataType type : {DataType::list, DataType::reg}) {
    History h;
    h.add({h.write(1, 1), h.read(1, {9})});
    expect(h, {"internal garbage-read", ""}, type);
    h.add({h.write(1, 9)}, Fate::aborted);
    expect(h, {"internal G1a", "read-uncommitted"}, type);
    History half;
    half.add({half.write(1, 1), half.write(1, 2)});
    half.add({half.write(1, 3), half.read(1, {1})});
    expect(half, {"internal G1b", "read-uncommitted"}, type);
    History circle;
    circle.add({circle.write(1, 1), circle.write(2, 1), circle.read(1, {2})});
    circle.add({circle.write(1, 2), circle.read(2, {1})});
    expect(circle, {"internal G1c", "read-uncommitted"}, type);
  }
  History unisolated;
  unisolated.add({unisolated.write(1, 1), unisolated.write(2, 1), unisolated.read(1, {1, 2})});
  unisolated.add({unisolated.write(1, 2), unisolated.write(2, 2), unisolated.read(2, {2, 1})});
  expect(unisolated, {"internal G0", ""});
}

TEST(Transactions, ADirtyReadThatIsInternalOrdersNothing) {
  // An element that was rolled back could make all later reads incompatible: that hides a G0, or invents one.
  for (const Fate fate : {Fate::aborted, Fate::unknown}) {
    History h;
    h.add({h.write(1, 7), h.read(1, {7, 9})});
    h.add({h.write(1, 9), h.write(2, 9)}, fate);
    h.add({h.write(1, 1), h.write(2, 1), h.write(3, 1)});
    h.add({h.read(1, {7, 1}), h.read(2, {1})});
    EXPECT_FALSE(check(h).violates(Isolation::read_uncommitted));
    h.add({h.write(1, 2), h.write(3, 2)});
    h.add({h.read(1, {7, 1, 2}), h.read(3, {2, 1})});
    EXPECT_TRUE(check(h).violates(Isolation::read_uncommitted));
  }
}

TEST(Transactions, AnIncompatibleOrderHidesNoDuplicate) {
  // Read uncommitted allows the one, and not the other.
  History h;
  h.add({h.write(1, 1)});
  h.add({h.write(1, 2)});
  h.add({h.read(1, {1})});
  h.add({h.read(1, {2, 2})});
  expect(h, {"duplicate-elements incompatible-order", ""});
}

TEST(Transactions, AReadThatDoesNotRepeatNeedsNoOrderOfVersions) {
  // Between two blind writes there is no edge, and so there would be no cycle.
  History h;
  h.add({h.write(1, 1)});
  h.add({h.write(1, 2)});
  h.add({h.read(1, {1}), h.read(1, {2})});
  expect(h, {"internal G-single", "cursor-stability"}, DataType::reg);
}

TEST(Transactions, CyclicVersions) {
  // A stale read could be called a dirty write, or, of the initial version, break an assumption unseen.
  for (const List& stale : {List{1}, List{}}) {
    History h;
    h.add(1, 0, 1, {h.write(1, 1)});
    h.add(2, 2, 3, {h.write(1, 2)});
    h.add(3, 4, 5, {h.read(1, stale)});
    const auto report =
        check_transactions(h.transactions, {.type = DataType::reg, .versions = VersionOrder::linearizable});
    EXPECT_EQ(report->anomalies.back().anomaly, Anomaly::cyclic_versions);
    EXPECT_EQ(names_of(*report).find("G0"), std::string::npos);
    EXPECT_NE(report->anomalies.back().text.find("T1 had 2, and when it had ended, T2 had "),
              std::string::npos);
  }
}

TEST(Transactions, GarbageRead) {
  // Something could be read that nobody wrote.
  History h;
  h.add({h.write(1, 1)});
  h.add({h.read(1, {1, 7})});
  expect(h, {"garbage-read", ""});
}

TEST(Transactions, TheOrderOfAProcessCountsForItsSession) {
  // A client could miss its own write.
  History h;
  h.add(1, 0, 10, {h.write(1, 1)});
  h.add(1, 11, 20, {h.read(1, {})});
  expect(h, {"G-single-process", "serializable"});
}

TEST(Transactions, RealTimeCountsForStrictModels) {
  // A client could miss what another was told is done.
  History h;
  h.add(1, 0, 10, {h.write(1, 1)});
  h.add(2, 11, 20, {h.read(1, {})});
  expect(h, {"G-single-realtime", "strong-session-serializable"});
  // The intervals are closed: who is called when the other returns is concurrent with it.
  h.transactions[1].call = 10;
  expect(h, {"", "strict-serializable"});
}

TEST(Transactions, WhatNobodyReadMayNotHaveHappened) {
  // A transaction of unknown outcome could be held to be lost, or to be there only in part.
  History h;
  h.add({h.write(1, 1), h.read(2, {9})}, Fate::unknown);
  h.add(1, 11, 20, {h.read(1, {}), h.read(3, {})});
  expect(h, {"", "strict-serializable"});
  EXPECT_EQ(check(h).counted, 1u);
  // It happens after those who missed it, however late it is seen.
  h.add(2, 21, 30, {h.read(1, {1})});
  EXPECT_EQ(names_of(check(h)), "garbage-read");  // and then its own read must be explained too
  h.transactions[0].accesses[1].known = false;
  expect(h, {"", "strict-serializable"});
  EXPECT_EQ(check(h).counted, 3u);
}

TEST(Transactions, WhatIsSeenInPartHappenedAsAWhole) {
  // An unknown transaction that was read could be allowed to have done only half of its writes.
  History h;
  h.add(1, 0, ClientTransaction::kOpen, {h.write(1, 1), h.write(2, 1)}, Fate::unknown);
  h.add(2, 11, 20, {h.read(1, {1}), h.read(2, {})});
  EXPECT_TRUE(check(h).violates(Isolation::serializable));
}

TEST(Transactions, ReadersAndWritersOfTheEndOfAListAreKeptApart) {
  // Appends that nobody read could seem to depend on themselves, if they also read or wrote what stands before.
  History h;
  h.add({h.write(1, 1)});
  h.add({h.read(1, {1})});
  h.add({h.read(1, {1})});
  h.add({h.read(1, {1}), h.write(1, 2)});
  h.add({h.write(1, 3)});
  h.add({h.write(1, 4), h.write(1, 5)});
  expect(h, {"", "strict-serializable"});
}

TEST(Transactions, RefusesWhatIsNoHistory) {
  // A file that somebody wrote could make the checker say anything.
  History twice;
  twice.add({twice.write(1, 1)});
  twice.add({twice.write(1, 1)}, Fate::aborted);
  EXPECT_FALSE(check_transactions(twice.transactions).has_value());
  History backwards;
  backwards.add(1, 5, 4, {});
  EXPECT_FALSE(check_transactions(backwards.transactions).has_value());
  History endless;
  endless.add(1, 5, ClientTransaction::kOpen, {});
  EXPECT_FALSE(check_transactions(endless.transactions).has_value());
  History broad;
  broad.add({broad.read(1, {1, 2})});
  EXPECT_FALSE(check_transactions(broad.transactions, {.type = DataType::reg}).has_value());
}

TEST(Transactions, RegistersAreOrderedByWhatIsKnown) {
  // Registers show no order by themselves: it could be forgotten, or invented.
  History blind;
  blind.add({blind.write(1, 1)});
  blind.add({blind.write(1, 2)});
  blind.add({blind.read(1, {1})});
  blind.add({blind.read(1, {2})});
  expect(blind, {"", "strict-serializable"}, DataType::reg);
  History skew;
  skew.add({skew.read(1, {}), skew.write(2, 1)});
  skew.add({skew.read(2, {}), skew.write(1, 1)});
  expect(skew, {"G2-item", "strong-snapshot-isolation"}, DataType::reg);
  History lost;
  lost.add({lost.write(1, 1)});
  lost.add({lost.read(1, {1}), lost.write(1, 2)});
  lost.add({lost.read(1, {1}), lost.write(1, 3)});
  expect(lost, {"lost-update G2-item", "read-committed"}, DataType::reg);
  History stale;
  stale.add(1, 0, 1, {stale.write(1, 1)});
  stale.add(2, 2, 3, {stale.write(1, 2)});
  stale.add(3, 4, 5, {stale.read(1, {1})});
  expect(stale, {"G-single-realtime cyclic-versions-realtime", "strong-session-serializable"}, DataType::reg);
  History intermediate;
  intermediate.add({intermediate.write(1, 1), intermediate.write(1, 2)});
  intermediate.add({intermediate.read(1, {1})});
  expect(intermediate, {"G1b", "read-uncommitted"}, DataType::reg);
}

TEST(Transactions, ABudgetNeverHidesAViolation) {
  // A search that was ended could pass for one that found nothing.
  History h;
  h.add({h.write(1, 1), h.write(2, 1)});
  h.add({h.read(1, {1}), h.read(2, {})});
  const auto report = check_transactions(h.transactions, {.steps_max = 0});
  ASSERT_TRUE(report.has_value());
  EXPECT_TRUE(report->violates(Isolation::serializable));
  EXPECT_TRUE(report->violates(Isolation::snapshot_isolation));
  EXPECT_FALSE(report->violates(Isolation::consistent_view));
  EXPECT_FALSE(report->satisfies(Isolation::consistent_view));
}

TEST(Transactions, ACycleIsExplained) {
  // A verdict without its reason would have to be believed.
  History h;
  h.add(7, 10, 20, {h.write(1, 1), h.write(2, 1)});
  h.add(8, 15, 25, {h.read(1, {1}), h.read(2, {})});
  const TransactionReport report = check(h);
  const AnomalyReport* worst = report.worst(Isolation::serializable);
  ASSERT_NE(worst, nullptr);
  EXPECT_EQ(worst->text,
            "T1 before T0: T1 read key 2 as it was at first and not what T0 wrote, 1; "
            "T0 before T1: T0 wrote 1 to key 1, and T1 read it; "
            "T1 (process 8, from 15 to 25): read key 1 as [1], read key 2 as []; "
            "T0 (process 7, from 10 to 20): wrote 1 to key 1, wrote 1 to key 2");
}

// ---- against every order that there is -------------------------------------------------------------------------------

TEST(TransactionsBruteForce, ListsAreJudgedExactly) {
  // The checker could miss an anomaly, or see one in a history that some order explains: at each level.
  Tally tally[3];
  for (std::uint64_t seed = 0; seed < 40'000 && !HasFailure(); ++seed) {
    Draw draw(seed);
    const History history = Generator(draw, DataType::list, draw_plan(draw, 6)).run();
    const TransactionReport report = check(history);
    for (const Level level : {Level::plain, Level::process, Level::realtime}) {
      const auto each = static_cast<std::size_t>(level);
      const bool legal = Judge{history.transactions, DataType::list, level}.serializable();
      EXPECT_EQ(!report.violates(kSerializable[each]), legal)
          << name_of(kSerializable[each]) << " seed " << seed << ": " << text_of(history, report);
      tally[each].count(legal, report.violates(kSerializable[each]));
      if (!legal) continue;
      EXPECT_EQ(check_serial_order(history.transactions, report.order, DataType::list, level), std::nullopt)
          << "seed " << seed;
    }
  }
  for (const Tally& each : tally) each.expect_both_kinds(40'000);
}

TEST(TransactionsBruteForce, SnapshotIsolationOfLists) {
  // Read skew and long forks could be taken for write skew, which snapshots allow. Two writers of a key whose order nobody
  // saw conflict under snapshots in either order: only then may an anomaly be missed.
  Tally tally[3];
  for (std::uint64_t seed = 0; seed < 12'000 && !HasFailure(); ++seed) {
    Draw draw(seed ^ 0x51);
    const Plan plan = draw_plan(draw, 4);
    const History history = Generator(draw, DataType::list, plan).run();
    const TransactionReport report = check(history);
    for (const Level level : {Level::plain, Level::process, Level::realtime}) {
      const auto each = static_cast<std::size_t>(level);
      const bool legal = Judge{history.transactions, DataType::list, level}.snapshot_isolated();
      const bool violated = report.violates(kSnapshot[each]);
      EXPECT_TRUE(violated != legal || (!violated && !plan.reads_all))
          << name_of(kSnapshot[each]) << " seed " << seed << ": " << text_of(history, report);
      tally[each].count(legal, violated);
    }
  }
  for (const Tally& each : tally) each.expect_both_kinds(12'000);
}

TEST(TransactionsBruteForce, RegistersAreNeverWronglyAccused) {
  // An order of versions could be inferred that need not be; what cannot be inferred is allowed to be missed.
  Tally tally[3];
  for (std::uint64_t seed = 0; seed < 40'000 && !HasFailure(); ++seed) {
    Draw draw(seed ^ 0x4e6);
    const History history = Generator(draw, DataType::reg, draw_plan(draw, 6)).run();
    const TransactionReport report = check(history, DataType::reg);
    for (const Level level : {Level::plain, Level::process, Level::realtime}) {
      const auto each = static_cast<std::size_t>(level);
      const bool legal = Judge{history.transactions, DataType::reg, level}.serializable();
      if (legal) {
        EXPECT_FALSE(report.violates(kSerializable[each]))
            << name_of(kSerializable[each]) << " seed " << seed << ": " << text_of(history, report);
      }
      tally[each].count(legal, report.violates(kSerializable[each]));
    }
  }
  for (const Tally& each : tally) {
    each.expect_both_kinds(40'000);
    EXPECT_LT(each.missed * 10, each.illegal);
  }
}

TEST(TransactionsBruteForce, AssumptionsAccuseOnlyWhoBreaksThem) {
  // What is assumed of the order of versions could be held against a history that keeps to it; and what is not assumed could
  // be used all the same.
  std::uint64_t kept = 0, more = 0, fewer = 0;
  for (std::uint64_t seed = 0; seed < 20'000 && !HasFailure(); ++seed) {
    Draw draw(seed ^ 0xa55);
    const History history = Generator(draw, DataType::reg, draw_plan(draw, 5)).run();
    const auto found = [&](VersionOrder versions, bool writes_follow_reads) {
      const auto report = check_transactions(
          history.transactions,
          {.type = DataType::reg, .writes_follow_reads = writes_follow_reads, .versions = versions});
      return report.has_value() ? report->found : Anomalies{0};
    };
    const Anomalies plain = found(VersionOrder::unknown, true);
    const Anomalies process = found(VersionOrder::process, true);
    const Anomalies linearizable = found(VersionOrder::linearizable, true);
    const Anomalies least = found(VersionOrder::unknown, false);
    // Whoever is strictly serializable keeps to every assumption.
    if (Judge{history.transactions, DataType::reg, Level::realtime}.serializable()) {
      ++kept;
      EXPECT_EQ(plain | process | linearizable | least, 0u) << "seed " << seed;
    }
    if (Judge{history.transactions, DataType::reg, Level::process}.serializable()) {
      EXPECT_EQ(process & forbidden_by(Isolation::serializable), 0u) << "seed " << seed;
    }
    EXPECT_TRUE(plain != 0 || least == 0) << "seed " << seed;
    EXPECT_TRUE(linearizable != 0 || plain == 0) << "seed " << seed;
    const Anomalies serializable = forbidden_by(Isolation::serializable);
    more += (linearizable & serializable) != 0 && (plain & serializable) == 0 ? 1 : 0;
    fewer += (least & serializable) == 0 && (plain & serializable) != 0 ? 1 : 0;
  }
  // Each of them must matter somewhere.
  EXPECT_GT(kept, 1'000u);
  EXPECT_GT(more, 100u);
  EXPECT_GT(fewer, 0u);
}

// ---- long histories -------------------------------------------------------------------------------------------------

// Serial, in real time too: what one client after the other does to lists that are left when they are long.
History long_history(std::uint64_t transactions, std::uint64_t concurrency, std::uint64_t seed) {
  Draw draw(seed);
  History history;
  State truth;
  std::uint64_t values = 0;
  std::vector<std::uint64_t> keys(16);
  for (std::uint64_t key = 0; key < keys.size(); ++key) keys[key] = key;
  for (std::uint64_t each = 0; each < transactions; ++each) {
    std::vector<Access> accesses;
    for (std::uint64_t count = 1 + draw.below(4); count > 0; --count) {
      std::uint64_t& key = keys[draw.below(keys.size())];
      if (truth[key].size() >= 64) key += keys.size();
      if (draw.chance(50)) {
        accesses.push_back(history.read(key, truth[key]));
      } else {
        accesses.push_back(History::write(key, ++values));
        truth[key].push_back(values);
      }
    }
    const std::uint64_t at = each * 10 + 10 * concurrency;
    history.add(each % concurrency, at - draw.below(5 * concurrency), at + draw.below(5 * concurrency),
                std::move(accesses));
  }
  return history;
}

// A cost that grows with the square of the history would make a long run impossible to judge.
TEST(Transactions, AHundredThousandAreJudged) {
  const History history = long_history(100'000, 20, 1);
  const TransactionReport report = check(history);
  EXPECT_EQ(names_of(report), "");
  EXPECT_EQ(report.counted, 100'000u);
  EXPECT_GT(report.dependencies, 200'000u);
  EXPECT_EQ(names_of(report.strongest()), "strict-serializable");
  EXPECT_EQ(check_serial_order(history.transactions, report.order), std::nullopt);
}

TEST(Transactions, AWrongOrderIsRefused) {
  // A proof that accepts everything proves nothing.
  History h;
  h.add(1, 0, 10, {h.write(1, 1)});
  h.add(2, 5, 20, {h.read(1, {1})});
  h.add(3, 15, 30, {h.read(1, {1})});
  h.add(4, 0, 30, {h.write(1, 2)}, Fate::aborted);
  const auto wrong = [&h](std::vector<std::uint32_t> order) {
    return check_serial_order(h.transactions, order).has_value();
  };
  EXPECT_FALSE(wrong({0, 1, 2}));
  EXPECT_FALSE(wrong({0, 2, 1}));
  EXPECT_TRUE(wrong({1, 0, 2}));     // saw something else
  EXPECT_TRUE(wrong({0, 1}));        // one is missing
  EXPECT_TRUE(wrong({0, 1, 2, 2}));  // twice
  EXPECT_TRUE(wrong({0, 1, 2, 3}));  // aborted
  EXPECT_TRUE(wrong({0, 1, 2, 9}));  // from elsewhere
  h.transactions[0].accesses.clear();
  h.transactions[1].accesses.clear();
  h.transactions[2].accesses.clear();
  EXPECT_FALSE(wrong({1, 0, 2}));
  EXPECT_TRUE(wrong({2, 0, 1}));  // real time
}

TEST(Transactions, WrongSnapshotsAreRefused) {
  // Nor does this one.
  History h;
  h.add(1, 0, 10, {h.read(1, {}), h.write(2, 1), h.read(2, {1})});
  h.add(2, 0, 20, {h.read(2, {}), h.write(1, 1)});
  h.add(3, 15, 30, {h.write(2, 2)});
  h.add(4, 0, 30, {h.write(3, 2)}, Fate::aborted);
  h.add(1, 25, 30, {});
  const auto wrong = [&h](std::vector<std::uint32_t> order, Level kept = Level::plain) {
    return check_snapshot_order(h.transactions, order, DataType::reg, kept).has_value();
  };
  EXPECT_FALSE(wrong({0, 1, 0, 2, 1, 2, 4, 4}, Level::realtime));
  EXPECT_TRUE(wrong({0, 0, 1, 1, 2, 2, 4, 4}));        // saw something else
  EXPECT_TRUE(wrong({0, 1, 2, 0, 1, 2, 4, 4}));        // two writers of a key at once
  EXPECT_TRUE(wrong({0, 1, 0, 1, 2, 2, 4}));           // does not end
  EXPECT_TRUE(wrong({0, 1, 0, 1, 2, 2, 4, 4, 4, 4}));  // happens again
  EXPECT_TRUE(wrong({0, 1, 0, 1, 2, 2, 3, 3, 4, 4}));  // aborted
  EXPECT_FALSE(wrong({0, 1, 0, 4, 1, 2, 2, 4}, Level::process));
  EXPECT_TRUE(wrong({0, 1, 0, 4, 1, 2, 2, 4}, Level::realtime));
  EXPECT_TRUE(wrong({0, 1, 4, 0, 1, 2, 2, 4}, Level::process));
}

// Each mutation of a legal history must be found, as what it is, however long the history.
TEST(Transactions, OneLieAmongTenThousandIsFound) {
  const History legal = long_history(10'000, 10, 2);
  std::uint64_t found = 0;
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    Draw draw(seed);
    History lying = legal;
    ClientTransaction& liar = lying.transactions[draw.below(lying.transactions.size())];
    Access& access = liar.accesses[draw.below(liar.accesses.size())];
    if (access.verb != Verb::read || access.seen.empty()) continue;
    const bool repeated = std::count_if(liar.accesses.begin(), liar.accesses.end(),
                                        [&](const Access& each) { return each.key == access.key; }) > 1;
    access.seen = access.seen.first(access.seen.size() - 1);
    const TransactionReport report = check(lying);
    if (repeated) {
      EXPECT_NE(report.found, 0u) << seed;
      continue;
    }
    // Its real time is some 200 transactions wide: most reads are found out.
    found += report.violates(Isolation::strict_serializable) ? 1 : 0;
    EXPECT_FALSE(report.violates(Isolation::read_uncommitted)) << names_of(report);
  }
  EXPECT_GT(found, 30u);
}

}  // namespace
}  // namespace reel::model::testing::transactions_test
