#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "model/explorer/explorer.h"

namespace reel::explorer {
namespace {

void expect_no_dead_end(const Bounds& bounds, Limits limits = {}) {
  limits.liveness = true;
  const Exploration found = explore(bounds, limits);
  EXPECT_EQ(found.end, End::exhausted) << (found.violation ? found.violation->sentence : "");
  EXPECT_GT(found.healings, 0u);
}

Bounds all_lose_power(std::uint32_t nodes, std::uint32_t terms, std::uint32_t entries) {
  Bounds bounds;
  bounds.nodes = bounds.slow_disks = bounds.torn = nodes;
  bounds.terms = terms;
  bounds.entries = entries;
  bounds.crashes = 0;
  bounds.power_losses = 1;
  return bounds;
}

// Whatever each node loses when the power fails everywhere at once: no rule is broken by anything that can follow, and where
// nothing else goes wrong they agree again, on all that was committed and without anything that nobody can read.
void expect_all_recover(const Bounds& bounds) {
  std::set<std::vector<const Replica*>> seen;
  std::size_t torn = 0;
  Limits limits;
  limits.power_lost = [&](std::span<const Replica* const> nodes) {
    seen.insert({nodes.begin(), nodes.end()});
    const auto is_torn = [](const Replica* node) { return !node->core().faults().empty(); };
    if (std::ranges::all_of(nodes, is_torn)) ++torn;
  };
  expect_no_dead_end(bounds, limits);
  EXPECT_GT(seen.size(), 100u);
  EXPECT_GT(torn, 0u) << "nowhere has everybody an entry that never became whole";
}

// An entry that never became whole anywhere could count as committed, or hold everybody up for ever.
TEST(PowerLoss, TwoNodesRecoverWhateverTheyLose) { expect_all_recover(all_lose_power(2, 2, 1)); }

// Two that lost it could outvote the one that has it.
TEST(PowerLoss, ThreeNodesRecoverWhateverTheyLose) { expect_all_recover(all_lose_power(3, 1, 0)); }

void expect_no_dead_end_with_one_of(std::uint32_t Bounds::* bound) {
  Bounds bounds{.terms = 1, .entries = 1, .crashes = 0, .heartbeats = 1, .slow_disks = 0};
  bounds.*bound = 1;
  expect_no_dead_end(bounds);
}

// A node without memory could wait for ever, or keep the others waiting.
TEST(Liveness, NoLostDiskIsADeadEnd) { expect_no_dead_end_with_one_of(&Bounds::wipes); }

// A read, a snapshot or a rotten body could leave a majority waiting for ever.
TEST(Liveness, NoStateIsADeadEnd) {
  for (const auto bound : {&Bounds::reads, &Bounds::snapshots, &Bounds::rots})
    expect_no_dead_end_with_one_of(bound);
  expect_no_dead_end({.entries = 0, .crashes = 0, .slow_disks = 0});
  expect_no_dead_end({.nodes = 2, .entries = 1, .crashes = 0, .in_flight = 1, .slow_disks = 0});
}

// A transfer, a new connection, a stalled disk or a full window could.
TEST(Liveness, NoMoveOfALeaderIsADeadEnd) {
  const Bounds plain{.nodes = 2, .crashes = 0};
  const std::uint64_t without = explore(plain).progress.states;
  for (const auto bound :
       {&Bounds::transfers, &Bounds::resets, &Bounds::stalls, &Bounds::window, &Bounds::batch}) {
    Bounds bounds = plain;
    bounds.*bound = 1;
    EXPECT_NE(explore(bounds).progress.states, without);
    expect_no_dead_end(bounds);
  }
}

// Two quorums could miss each other while the voters change, or none be left that can elect.
TEST(Changes, AnyVotersBecomeAnyOthers) {
  Bounds bounds{.entries = 0, .crashes = 0, .slow_disks = 0, .changes = 2};
  EXPECT_EQ(explore(bounds).end, End::exhausted);
  bounds.spares = bounds.learners = 1;
  expect_no_dead_end(bounds);
}

// A leader that cuts a torn configuration entry could need the voters of the one before, and send them nothing.
TEST(Changes, ATornOneIsTakenBack) {
  expect_no_dead_end({.nodes = 2, .entries = 0, .torn = 1, .changes = 2});
}

// A removed leader that cannot read its log could keep the one voter from campaigning.
TEST(Changes, ARemovedLeaderThatCannotBeginMakesRoom) {
  expect_no_dead_end(
      {.nodes = 2, .entries = 1, .crashes = 0, .rots = 1, .slow_disks = 0, .changes = 2, .spares = 1});
}

// A candidate could go on when a snapshot has told it that it is no voter.
TEST(Changes, ASnapshotEndsTheCampaignOfWhoWasRemoved) {
  expect_no_dead_end(
      {.nodes = 2, .entries = 0, .crashes = 0, .snapshots = 1, .slow_disks = 0, .changes = 3, .learners = 1});
}

// A node without memory could wait for ever, because all had answered before they were a quorum.
TEST(Changes, WhoForgotIsReadmittedByOtherVoters) {
  expect_no_dead_end(
      {.terms = 1, .entries = 0, .crashes = 0, .wipes = 1, .slow_disks = 0, .changes = 1, .spares = 1});
}

// An entry that was acknowledged and has rotted could be cut, because a restart takes it for torn.
TEST(Liveness, WhatOnlySeemsTornIsKept) {
  Bounds bounds{.terms = 1, .entries = 0, .rots = 1, .slow_disks = 0};
  const std::uint64_t without = explore(bounds).progress.states;
  bounds.torn = 1;
  EXPECT_GT(explore(bounds).progress.states, without);
  expect_no_dead_end(bounds);
}

// Nodes that agree could pass for well, whatever they agree on.
TEST(Liveness, DemandsWhatWasCommitted) {
  const Bounds bounds{.nodes = 1};
  const Replica node(bounds, NodeId(1));
  const std::array nodes{&node};
  EXPECT_FALSE(judge_liveness(bounds, nodes, NodeSet(1), {}));
  const auto wrong = judge_liveness(bounds, nodes, NodeSet(1), {.committed = {16, 17}, .count = 2});
  EXPECT_STREQ(wrong.value().oracle, "leader-completeness");
}

// A trace could name nodes that are not there, or too few.
TEST(Liveness, AHealingIsAnActOfATrace) {
  Playback playback({});
  for (const char* text : {"heal 1 3", "heal 1 2 3"}) {
    EXPECT_EQ(to_text(parse_act(text).value()), text);
    EXPECT_TRUE(playback.play(parse_act(text).value()));
  }
  for (const char* text : {"heal 2", "heal 1 4"})
    EXPECT_FALSE(playback.play(parse_act(text).value())) << text;
  for (const char* text : {"heal", "heal 0 1", "heal 2 1", "heal 1 1", "heal 1 6"})
    EXPECT_FALSE(parse_act(text)) << text;
  EXPECT_FALSE(playback.violation());
}

}  // namespace
}  // namespace reel::explorer
