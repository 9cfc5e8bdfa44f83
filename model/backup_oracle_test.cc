#include "model/backup_oracle.h"

#include <gtest/gtest.h>

#include <string_view>

namespace reel::model::backup_oracle_test {
namespace {

constexpr GroupId kOne{1};
constexpr GroupId kOther{2};

// A letter is an entry: a capital one has a transaction.
std::vector<Bytes> entries_of(std::string_view letters) {
  std::vector<Bytes> entries;
  for (std::size_t i = 0; i < letters.size(); ++i) entries.push_back(Bytes::copy_of(letters.substr(i, 1)));
  return entries;
}

void add(BackupOracle& oracle, GroupId group, std::string_view letters) {
  for (const Bytes& entry : entries_of(letters)) {
    const auto log = oracle.log(group);
    const TxnId first = log.empty() ? TxnId() : log.back().next;
    const std::uint64_t count = entry.span()[0] < std::byte{'a'} ? 1 : 0;
    for (int node = 0; node < 2; ++node)
      oracle.applied(group, Index(log.size() + 1), first, first + count, entry);
  }
}

TEST(BackupOracle, ACopyLacksNothingThatWasThere) {
  // Burns could be missed at either end, or demanded though they came later, or were dropped.
  BackupOracle oracle;
  add(oracle, kOne, "aBcDe");
  const auto begun = oracle.now();
  add(oracle, kOne, "fG");
  const auto is_right = [&](std::string_view letters, TxnId first = {}, std::optional<TxnId> dropped = {}) {
    return !oracle.copied(kOne, {entries_of(letters), first, TxnId(2), begun, dropped});
  };
  for (const char* right : {"aBcDe", "aBcDef"}) EXPECT_TRUE(is_right(right)) << right;
  for (const char* wrong : {"BcDe", "aBDe", "aBcD", "aBce", "aBcDee", "aBcDefG", ""})
    EXPECT_FALSE(is_right(wrong)) << wrong;
  EXPECT_TRUE(is_right("De", TxnId(1), TxnId(1)));
  EXPECT_FALSE(is_right("D", TxnId(1), TxnId(1)));
  EXPECT_FALSE(is_right("cDe", TxnId(1)));
  EXPECT_FALSE(oracle.restored(kOne, entries_of("aBcDefG")));
  EXPECT_TRUE(oracle.restored(kOne, entries_of("aBcDeG")));
}

TEST(BackupOracle, OneMomentHasAllThatCameBefore) {
  // An effect could be taken without its cause.
  BackupOracle oracle;
  add(oracle, kOne, "A");
  add(oracle, kOther, "bC");
  add(oracle, kOne, "dE");
  const auto is_right = [&](std::uint64_t one, std::uint64_t other) {
    return !oracle.of_one_moment({{kOne, TxnId(one)}, {kOther, TxnId(other)}});
  };
  EXPECT_TRUE(is_right(0, 0) && is_right(1, 0) && is_right(1, 1) && is_right(2, 1));
  EXPECT_FALSE(is_right(0, 1));
  EXPECT_FALSE(is_right(2, 0));
}

}  // namespace
}  // namespace reel::model::backup_oracle_test
