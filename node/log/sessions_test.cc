#include "node/log/sessions.h"

#include <gtest/gtest.h>

#include "node/log/log_state.h"
#include "node/log/record.h"
#include "node/log/test_entry.h"

namespace reel::log {
namespace {

Outcome run(std::uint64_t first, std::uint32_t count, std::uint64_t id) {
  return {Sequence(first), count, false, TxnId(id), 1000 + id};
}
Outcome burn(std::uint64_t first, std::uint32_t count) { return {Sequence(first), count, true, {}, 0}; }

// A repeated request could get another outcome than its original, or none.
TEST(Session, AnswersFromTheMiddleOfARun) {
  Session session;
  session.decide(run(1, 10, 100));
  session.decide(run(11, 5, 200));
  EXPECT_EQ(session.outcome(Sequence(4)), (Outcome{Sequence(4), 7, false, TxnId(103), 1103}));
  EXPECT_EQ(session.outcome(Sequence(12))->id, TxnId(201));
  EXPECT_FALSE(session.outcome(Sequence(16)).has_value());
  EXPECT_EQ(session.last(), Sequence(15));
}

// A burned request could commit after "never" was said, or burn its neighbours.
TEST(Session, RemembersWhatIsBurned) {
  Session session;
  session.decide(burn(5, 1));
  EXPECT_TRUE(session.outcome(Sequence(5))->burned);
  EXPECT_FALSE(session.outcome(Sequence(4)).has_value());
  EXPECT_EQ(session.undecided(Sequence(1), 100), 4u);
  session.decide(run(1, 4, 30));
  session.decide(run(6, 2, 40));
  EXPECT_EQ(session.outcome(Sequence(2)), (Outcome{Sequence(2), 3, false, TxnId(31), 1031}));
  EXPECT_TRUE(session.outcome(Sequence(5))->burned);
}

// Committed, and then forgotten in the same entry: its client would be told that nobody knows.
TEST(SessionTable, KnowsWhoIsTooOldForTheNextEntry) {
  SessionTable table;
  const std::uint64_t expiry = SessionLimits().session_expiry;
  table.decide({1, 1}, true, 1000, Index(1), run(1, 1, 0));
  table.decide({2, 2}, true, 5000, Index(2), run(1, 1, 1));
  EXPECT_FALSE(table.is_too_old({1, 1}, 1000 + expiry));
  EXPECT_TRUE(table.is_too_old({1, 1}, 1001 + expiry));
  EXPECT_FALSE(table.is_too_old({2, 2}, 1001 + expiry));
  EXPECT_FALSE(table.is_too_old({3, 3}, UINT64_MAX));
}

// A session that was dropped while a request of it was on its way would be taken for a known one, and an older copy commit again.
TEST(SessionOverlay, KnowsWhatIsOpenedByWhatIsOnItsWay) {
  SessionOverlay overlay;
  overlay.add({1, 1}, {Sequence(5), 1, Index(7), false});
  overlay.add({2, 2}, {Sequence(1), 1, Index(7), true});
  overlay.add({2, 2}, {Sequence(2), 1, Index(8), false});
  EXPECT_FALSE(overlay.opens({1, 1}));
  EXPECT_TRUE(overlay.opens({2, 2}));
  overlay.applied(Index(7));
  EXPECT_FALSE(overlay.opens({2, 2}));
  EXPECT_TRUE(overlay.has({2, 2}));
}

// A late request that fills a gap could be taken for a duplicate, or overlap what is there.
TEST(Session, FillsGapsOfIndependentRequests) {
  Session session;
  session.decide(run(1, 2, 0));
  session.decide(run(8, 2, 2));
  EXPECT_FALSE(session.outcome(Sequence(3)).has_value());
  EXPECT_EQ(session.undecided(Sequence(3), 100), 5u);
  session.decide(run(3, 5, 4));
  EXPECT_EQ(session.outcome(Sequence(7))->id, TxnId(8));
  EXPECT_EQ(session.undecided(Sequence(10), 100), 100u);
}

// The window could grow without bound, or forget what it still promises.
TEST(Session, ForgetsOnlyBelowItsFloor) {
  Session session;
  for (std::uint64_t i = 0; i < 3 * kSessionWindow; i += 16) session.decide(run(1 + i, 16, i));
  EXPECT_EQ(session.floor(), Sequence(2 * kSessionWindow));
  EXPECT_TRUE(session.outcome(session.floor() + 1).has_value());
  EXPECT_FALSE(session.outcome(Sequence(1)).has_value());
}

// A dropped session could look new, and its requests commit a second time; or a new one could be taken for a dropped one.
TEST(SessionTable, DropsTheOneUsedLongestAgoAndRaisesItsFloor) {
  SessionTable table({.sessions_max = 2, .session_expiry = 1'000'000});
  table.decide({1, 1}, true, 10, Index(5), run(1, 5, 0));
  table.decide({2, 2}, true, 11, Index(8), run(1, 3, 5));
  table.decide({1, 1}, true, 12, Index(9), run(6, 1, 8));
  EXPECT_EQ(table.floor(), Index(0));
  table.decide({3, 3}, true, 13, Index(10), run(1, 1, 9));
  EXPECT_EQ(table.find({2, 2}), nullptr);
  EXPECT_NE(table.find({1, 1}), nullptr);
  EXPECT_EQ(table.floor(),
            Index(8));  // drawn before 8: may have been here; drawn at 8 or later: cannot have been
}

// An entry that was on its way when its session was dropped could open it again, and what it had committed before could
// commit a second time.
TEST(SessionTable, ADroppedSessionIsNotOpenedByWhatWasOnItsWay) {
  SessionTable table({.sessions_max = 1, .session_expiry = 1'000'000});
  table.decide({1, 1}, true, 10, Index(5), run(4, 1, 0));
  table.decide({2, 2}, true, 11, Index(6), run(1, 1, 1));
  EXPECT_FALSE(table.decide({1, 1}, false, 12, Index(7), run(5, 1, 2)));
  EXPECT_EQ(table.find({1, 1}), nullptr);
  EXPECT_EQ(table.floor(), Index(7));
}

// Expiry could follow a clock, or a busy session expire with its idle neighbours.
TEST(SessionTable, ExpiresByLogTime) {
  SessionTable table({.sessions_max = 10, .session_expiry = 100});
  table.decide({1, 1}, true, 1000, Index(1), run(1, 1, 0));
  table.decide({2, 2}, true, 1050, Index(2), run(1, 1, 1));
  table.decide({3, 3}, true, 1100, Index(3), run(1, 1, 2));
  EXPECT_EQ(table.size(), 3u);
  table.decide({2, 2}, true, 1101, Index(4), run(2, 1, 3));
  EXPECT_EQ(table.find({1, 1}), nullptr);
  EXPECT_EQ(table.size(), 2u);
  EXPECT_EQ(table.floor(), Index(1));
}

// One client could make everybody forget what they had done, or the table grow without a bound: whoever has more than its
// share gives way, the one that was used longest ago first, and no more than there must be.
TEST(SessionTable, TheGreedyMakeRoom) {
  SessionTable table({.sessions_max = 4, .runs_max = 12, .session_expiry = 1'000'000});  // a share is 3
  std::uint64_t id = 0;
  const auto use = [&](std::uint64_t session, std::uint64_t first) {
    ++id;
    table.decide({0, session}, true, id, Index(id), run(first, 1, id));
  };
  for (std::uint64_t i = 1; i <= 3; ++i) use(1, i);
  for (std::uint64_t i = 1; i <= 5; ++i) use(2, i);
  for (std::uint64_t i = 1; i <= 4; ++i) use(3, i);
  EXPECT_EQ(table.runs(), 12u);
  EXPECT_EQ(table.shortened(), 0u);
  use(3, 5);
  use(3, 6);
  EXPECT_EQ(table.runs(), 12u);
  EXPECT_EQ(table.find({0, 2})->floor(), Sequence(2));  // used before session 3, which has more
  EXPECT_FALSE(table.find({0, 2})->outcome(Sequence(2)).has_value());
  EXPECT_TRUE(table.find({0, 2})->outcome(Sequence(3)).has_value());
  use(3, 7);
  EXPECT_EQ(table.find({0, 1})->runs(), 3u);
  EXPECT_EQ(table.find({0, 2})->runs(), 3u);
  EXPECT_EQ(table.find({0, 3})->floor(), Sequence(1));
  for (std::uint64_t i = 1; i <= 3; ++i) use(4, i);
  for (std::uint64_t session = 1; session <= 4; ++session) EXPECT_EQ(table.find({0, session})->runs(), 3u);
  use(5, 1);  // session 1 is dropped, and what it had is room
  EXPECT_EQ(table.runs(), 10u);
  EXPECT_EQ(table.find({0, 3})->floor(), Sequence(4));
}

// An overlay run could outlive the entry that holds it, or be dropped too early.
TEST(SessionOverlay, LivesUntilItsEntryIsApplied) {
  SessionOverlay overlay;
  const SessionId a{1, 1};
  const SessionId b{2, 2};
  overlay.add(a, {Sequence(1), 3, Index(10)});
  overlay.add(a, {Sequence(4), 1, Index(10)});
  overlay.add(b, {Sequence(1), 1, Index(11)});
  overlay.add(a, {Sequence(5), 2, Index(12)});
  EXPECT_EQ(overlay.last(a), Sequence(6));
  EXPECT_EQ(overlay.pending(a, Sequence(4))->index, Index(10));
  EXPECT_EQ(overlay.unseen(a, Sequence(7), 50), 50u);
  overlay.applied(Index(11));
  EXPECT_FALSE(overlay.has(b));
  EXPECT_FALSE(overlay.pending(a, Sequence(1)).has_value());
  EXPECT_EQ(overlay.pending(a, Sequence(6))->count, 1u);
  overlay.clear();
  EXPECT_EQ(overlay.sessions(), 0u);
}

Bytes payload_of(std::uint64_t first_id, std::uint64_t time, SessionId session, std::uint64_t first,
                 std::uint32_t count) {
  const SectionHeader section{
      .session = session, .first = Sequence(first), .count = count, .opens = first == 1};
  return Bytes::copy_of(test_payload(TxnId(first_id), time, section, test_records(count)));
}

EntryIdentity identity_of(std::uint64_t index, EntryKind kind, const Bytes& payload) {
  return {Term(1), Index(index), kind, static_cast<std::uint32_t>(payload.size()),
          io::checksum(payload.span())};
}

// Entries without transactions could take an id, or a lookup by id land in the wrong entry.
TEST(LogState, FindsTheEntryOfEveryTransaction) {
  LogState state;
  const Bytes empty;
  ASSERT_TRUE(state.apply(identity_of(1, EntryKind::empty, empty), empty.span()).has_value());
  const Bytes a = payload_of(0, 50, {1, 1}, 1, 3);
  ASSERT_TRUE(state.apply(identity_of(2, EntryKind::transactions, a), a.span()).has_value());
  ASSERT_TRUE(state.apply(identity_of(3, EntryKind::empty, empty), empty.span()).has_value());
  const Bytes b = payload_of(3, 60, {1, 1}, 4, 2);
  ASSERT_TRUE(state.apply(identity_of(4, EntryKind::transactions, b), b.span()).has_value());
  EXPECT_EQ(state.next_id(), TxnId(5));
  EXPECT_EQ(state.last_time(), 61u);
  EXPECT_EQ(state.entry_of(TxnId(0)), Index(2));
  EXPECT_EQ(state.entry_of(TxnId(2)), Index(2));
  EXPECT_EQ(state.entry_of(TxnId(3)), Index(4));
  EXPECT_EQ(state.sessions().find({1, 1})->outcome(Sequence(5))->id, TxnId(4));
}

// Two nodes could hold different states and the same digest.
TEST(LogState, DigestTellsDifferentHistoriesApart) {
  LogState one;
  LogState two;
  const Bytes a = payload_of(0, 50, {1, 1}, 1, 1);
  const Bytes b = payload_of(0, 51, {1, 1}, 1, 1);
  ASSERT_TRUE(one.apply(identity_of(1, EntryKind::transactions, a), a.span()).has_value());
  ASSERT_TRUE(two.apply(identity_of(1, EntryKind::transactions, b), b.span()).has_value());
  EXPECT_NE(one.digest(), two.digest());
}

// A damaged entry could be applied in part.
TEST(LogState, RefusesWhatItCannotRead) {
  LogState state;
  const Bytes a = payload_of(0, 50, {1, 1}, 1, 1);
  const Bytes cut = a.slice(0, a.size() - 8);
  EXPECT_FALSE(state.apply(identity_of(1, EntryKind::transactions, cut), cut.span()).has_value());
  EXPECT_EQ(state.applied(), Index(0));
  EXPECT_EQ(state.digest(), 0u);
}

}  // namespace
}  // namespace reel::log
