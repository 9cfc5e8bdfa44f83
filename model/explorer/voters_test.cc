#include "model/explorer/voters.h"

#include <gtest/gtest.h>

#include "model/explorer/explorer.h"
#include "node/raft/configuration_codec.h"

namespace reel::explorer::voters_test {
namespace {

// The judges could count otherwise than the core, or read other voters from an entry than the core from its payload.
TEST(Voters, AreThoseOfTheCore) {
  const Bounds bounds{.nodes = 4, .changes = 1, .learners = 1};
  for (std::uint8_t incoming = 1; incoming < 16; ++incoming) {
    for (std::uint8_t outgoing = 0; outgoing < 16; ++outgoing) {
      const Voters voters{incoming, outgoing};
      const raft::Propose proposed = proposal_of(voters, bounds);
      const raft::Configuration decoded = raft::decode_configuration(proposed.payload.span()).value();
      EXPECT_EQ(voters_of(decoded), voters);
      EXPECT_EQ(voters_of(EntryIdentity{Term(1), Index(1), proposed.kind, proposed.size, proposed.checksum}),
                voters);
      EXPECT_EQ(decoded.learners.size(), voters.all().count() < 4 ? 1u : 0u);
      for (std::uint8_t nodes = 0; nodes < 16; ++nodes) {
        const auto among = [nodes](NodeId node) { return (only(node) & NodeSet(nodes)).count(); };
        EXPECT_EQ(voters.have_quorum_in(nodes), raft::quorum_value(decoded, among) == 1);
      }
    }
  }
}

bool plays(Playback& playback, const char* act) { return playback.play(parse_act(act).value()).has_value(); }

// Recovery could be demanded of nodes that cannot decide, or not of those that can.
TEST(Voters, SayWhoMayBeHealed) {
  Playback playback({.slow_disks = 0, .changes = 1, .spares = 2});
  EXPECT_TRUE(plays(playback, "heal 1"));
  EXPECT_FALSE(plays(playback, "heal 2 3"));
  ASSERT_TRUE(plays(playback, "campaign 1") && plays(playback, "enter-joint 1 4"));
  EXPECT_FALSE(plays(playback, "heal 1 2"));
  EXPECT_TRUE(plays(playback, "heal 1 3"));
  EXPECT_FALSE(playback.violation());
}

// A new member could hear nothing before the next heartbeat; a search without any would never get to it.
TEST(Voters, ThatAreNewAreSentTheirEntryAtOnce) {
  Playback playback({.slow_disks = 0, .changes = 1, .spares = 2});
  ASSERT_TRUE(plays(playback, "campaign 1") && plays(playback, "enter-joint 1 7"));
  EXPECT_EQ(playback.in_flight().size(), 2u);
}

// A trace could name voters that are not there, or make a log longer than the judge has room for.
TEST(Voters, AreChangedWithinTheBounds) {
  Playback playback({.slow_disks = 0, .changes = 1, .spares = 2});
  ASSERT_TRUE(plays(playback, "campaign 1"));
  EXPECT_FALSE(parse_act("set-voters 1 0") || parse_act("set-voters 1 32"));
  EXPECT_FALSE(plays(playback, "enter-joint 1 8"));
  EXPECT_TRUE(plays(playback, "set-voters 1 1"));
  EXPECT_FALSE(plays(playback, "set-voters 1 1"));
  for (const Bounds& wrong : {Bounds{.spares = 3}, Bounds{.changes = 5}, Bounds{.learners = 1}})
    EXPECT_FALSE(wrong.check());
}

}  // namespace
}  // namespace reel::explorer::voters_test
