#include "node/log/log_state.h"

#include <gtest/gtest.h>

#include "node/log/test_entry.h"

namespace reel::log {
namespace {

// An entry of `count` transactions, without locks or data.
std::vector<std::byte> entry_of(TxnId first, std::uint32_t count, std::uint64_t time) {
  const SectionHeader section{
      .session = {1, 2}, .first = Sequence(first.value + 1), .count = count, .opens = true};
  return test_payload(first, time, section, test_records(count));
}

void apply(LogState& state, std::uint32_t count, std::uint64_t time) {
  const auto payload = entry_of(state.next_id(), count, time);
  EntryIdentity identity;
  identity.index = state.applied() + 1;
  identity.term = Term(1);
  identity.kind = EntryKind::transactions;
  ASSERT_TRUE(state.apply(identity, payload));
}

// A feed from a time could begin one transaction late, at the edges of entries above all, and miss it for ever.
TEST(LogState, TheFirstTransactionOfATimeIsFound) {
  LogState state;
  EXPECT_EQ(state.first_at(0), TxnId(0));
  EXPECT_EQ(state.first_at(99), TxnId(0));  // nothing is there: the next one may be the first
  std::vector<std::uint64_t> times;
  const auto add = [&](std::uint32_t count, std::uint64_t time) {
    apply(state, count, time);
    for (std::uint32_t i = 0; i < count; ++i) times.push_back(time + i);
  };
  add(1, 100);
  add(3, 101);  // directly behind
  add(2, 110);
  add(1, 112);
  add(4, 200);
  for (std::uint64_t time = 95; time < 210; ++time) {
    const auto found = std::lower_bound(times.begin(), times.end(), time);
    EXPECT_EQ(state.first_at(time), TxnId(static_cast<std::uint64_t>(found - times.begin()))) << time;
  }
}

// Where transactions lie could be kept for ever; or a feed from a time begin behind what only the old segments hold.
TEST(LogState, ForgetsWhatLiesBeforeTheLog) {
  LogState state;
  apply(state, 2, 100);
  apply(state, 3, 110);
  apply(state, 1, 200);
  state.forget_before(Index(2));
  EXPECT_EQ(state.first_id(), TxnId(2));
  EXPECT_EQ(state.entry_of(TxnId(4)), Index(2));
  EXPECT_FALSE(state.first_at(101).has_value());  // transaction 1
  EXPECT_EQ(state.first_at(102), TxnId(2));
  EXPECT_EQ(state.first_at(111), TxnId(3));
  state.forget_before(Index(4));
  EXPECT_EQ(state.first_id(), state.next_id());
  EXPECT_FALSE(state.first_at(200).has_value());
  EXPECT_EQ(state.first_at(201), TxnId(6));
  apply(state, 1, 300);
  EXPECT_EQ(state.first_id(), TxnId(6));
  EXPECT_EQ(state.entry_of(TxnId(6)), Index(4));
  EXPECT_EQ(state.first_at(201), TxnId(6));
}

}  // namespace
}  // namespace reel::log
