#include "node/raft/damage.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

namespace reel::raft::damage_test {
namespace {

// What is true of one voter's copy of an entry.
enum class Copy : std::uint8_t {
  whole,       // acknowledged, and readable
  rotten,      // acknowledged, and damaged since
  unfinished,  // its identity is on the disk, its body never was: not acknowledged
  absent,      // never held, or lost before it was acknowledged
  other,       // an entry of another term stands there
  covered,     // behind the start of the log: committed
  silent,      // whatever it is, nobody hears of it
};
constexpr std::size_t kCopies = 7;

std::optional<Holding> said_of(Copy copy) {
  switch (copy) {
    case Copy::whole: return Holding::have;
    case Copy::rotten: return Holding::faulty;
    case Copy::unfinished: return Holding::undecided;
    case Copy::absent:
    case Copy::other: return Holding::nack;
    case Copy::covered: return Holding::covered;
    case Copy::silent: return std::nullopt;
  }
  return std::nullopt;
}

// The oracle: a commit needs a majority that acknowledged the entry. Who is silent may have.
bool could_be_committed(const std::vector<Copy>& copies) {
  std::size_t acknowledged = 0;
  for (const Copy copy : copies) {
    if (copy == Copy::covered) return true;
    if (copy == Copy::whole || copy == Copy::rotten || copy == Copy::silent) ++acknowledged;
  }
  return acknowledged >= majority(copies.size());
}

Configuration voters(std::size_t count) {
  Configuration configuration;
  for (std::size_t i = 1; i <= count; ++i) configuration.voters.push_back(NodeId(i));
  return configuration;
}

// Every assignment of copies to `count` nodes.
template <class Visit>
void for_each_world(std::size_t count, const Visit& visit) {
  std::vector<Copy> copies(count, Copy::whole);
  std::size_t worlds = 1;
  for (std::size_t i = 0; i < count; ++i) worlds *= kCopies;
  for (std::size_t world = 0; world < worlds; ++world) {
    std::size_t left = world;
    for (Copy& copy : copies) {
      copy = static_cast<Copy>(left % kCopies);
      left /= kCopies;
    }
    visit(copies);
  }
}

class Damage : public testing::TestWithParam<std::size_t> {};

TEST_P(Damage, NothingThatCouldBeCommittedIsRuledOut) {
  // One nack too few in the rule, or a rotten copy taken for a nack, and an acknowledged entry is cut. Every assignment of
  // copies to 3, 4 and 5 voters, each damaged one asking.
  const Configuration configuration = voters(GetParam());
  std::size_t asked = 0;
  std::size_t ruled_out = 0;
  for_each_world(GetParam(), [&](const std::vector<Copy>& copies) {
    for (std::size_t self = 0; self < copies.size(); ++self) {
      if (copies[self] != Copy::rotten && copies[self] != Copy::unfinished) continue;
      ++asked;
      const bool out = is_ruled_out(configuration, NodeId(self + 1), copies[self] == Copy::unfinished,
                                    [&](NodeId node) { return said_of(copies[node.value - 1]); });
      if (!out) continue;
      ++ruled_out;
      EXPECT_FALSE(could_be_committed(copies)) << "asked by node " << self + 1;
    }
  });
  EXPECT_GT(asked, 1u);
  EXPECT_GT(ruled_out, 0u);
}

TEST_P(Damage, WhatCannotBeCommittedIsRuledOutOrBrought) {
  // A rule that waits for more than it needs stops a group that could go on: when all have answered, nobody has the entry,
  // and too few acknowledged it to commit it, the leader must come to an end, unless it is itself a rotten copy whose fellows
  // would make a quorum.
  const Configuration configuration = voters(GetParam());
  std::size_t worlds = 0;
  for_each_world(GetParam(), [&](const std::vector<Copy>& copies) {
    const auto count = [&](Copy copy) {
      return static_cast<std::size_t>(std::count(copies.begin(), copies.end(), copy));
    };
    if (count(Copy::silent) + count(Copy::covered) + count(Copy::whole) > 0) return;
    for (std::size_t self = 0; self < copies.size(); ++self) {
      if (copies[self] != Copy::rotten && copies[self] != Copy::unfinished) continue;
      ++worlds;
      const bool out = is_ruled_out(configuration, NodeId(self + 1), copies[self] == Copy::unfinished,
                                    [&](NodeId node) { return said_of(copies[node.value - 1]); });
      const std::size_t nacks = count(Copy::absent) + count(Copy::other);
      const bool provable = nacks >= blocking(copies.size()) || count(Copy::rotten) == 0;
      EXPECT_EQ(out, provable);
    }
  });
  EXPECT_GT(worlds, 0u);
}

INSTANTIATE_TEST_SUITE_P(Voters, Damage, testing::Values(1, 2, 3, 4, 5),
                         [](const auto& voters_of) { return std::to_string(voters_of.param); });

TEST(Damage, BothHalvesOfAJointConfigurationMustBeAsked) {
  // The entry may have been acknowledged before the configuration was entered, or after it was left: a blocked half alone
  // proves nothing.
  Configuration joint = voters(3);
  joint.outgoing = {NodeId(1), NodeId(4), NodeId(5)};
  std::vector<std::optional<Holding>> said(6);
  const auto ruled_out = [&] {
    return is_ruled_out(joint, NodeId(1), false, [&](NodeId node) { return said[node.value]; });
  };
  said[2] = said[3] = Holding::nack;
  EXPECT_FALSE(ruled_out());
  said[4] = Holding::nack;
  EXPECT_FALSE(ruled_out());
  said[5] = Holding::nack;
  EXPECT_TRUE(ruled_out());
}

}  // namespace
}  // namespace reel::raft::damage_test
