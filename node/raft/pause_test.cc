// Commits that are held back for a moment, as transcripts.
#include <gtest/gtest.h>

#include "node/raft/test_network.h"

namespace reel::raft::pause_test {
namespace {

constexpr NodeId kA(1);
constexpr NodeId kB(2);

class Pause : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(network_.elect(kA));
    network_.input(kA, PauseCommits{true});
    before_ = network_.core(kA).commit();
  }
  void TearDown() override { EXPECT_EQ(network_.failure().value_or(""), ""); }

  TestNetwork network_{3};
  Index before_;
};

TEST_F(Pause, HoldsBackNothingButTheCommitIndex) {
  // Whoever fell behind in it would be late long after it, and a read that waited for its end would see what came meanwhile.
  const EntryId last = network_.propose(kA);
  network_.read(kA, 1);
  network_.settle();
  for (int i = 0; i < 3; ++i) network_.heartbeat(kA);
  for (const NodeId node : {kA, kB}) {
    EXPECT_EQ(network_.core(node).durable_index(), last.index);
    EXPECT_EQ(network_.core(node).commit(), before_);
  }
  ASSERT_EQ(network_.node(kA).ready.size(), 1u);
  EXPECT_EQ(network_.node(kA).ready[0].index, before_);
  // Nobody has to say anything more.
  network_.input(kA, PauseCommits{false});
  EXPECT_EQ(network_.core(kA).commit(), last.index);
}

TEST_F(Pause, EndsWithTheLeadership) {
  // The next leader was not asked, and the one after it may be this node again.
  const EntryId last = network_.propose(kA);
  network_.settle();
  network_.input(kA, Transfer{kB});
  network_.settle();
  ASSERT_EQ(network_.core(kB).role(), Role::leader);
  EXPECT_GT(network_.core(kB).commit(), last.index);
  network_.input(kB, Transfer{kA});
  network_.settle();
  const EntryId next = network_.propose(kA);
  network_.settle();
  EXPECT_EQ(network_.core(kA).commit(), next.index);
}

TEST_F(Pause, IsNotForWhoeverHasCommittedNothing) {
  // A follower's would begin when it leads; and a leader that does not know yet what is committed could answer no read.
  network_.input(kB, PauseCommits{true});
  EXPECT_FALSE(network_.core(kB).commits_paused());
  network_.lose_contact();
  network_.lose = [](const Flight& flight) {
    const auto* append = std::get_if<AppendRequest>(&flight.message.body);
    return append != nullptr && !append->entries.empty();
  };
  ASSERT_TRUE(network_.elect(kB));
  network_.input(kB, PauseCommits{true});
  EXPECT_FALSE(network_.core(kB).commits_paused());
  network_.lose = nullptr;
  network_.heartbeat(kB);
  network_.heartbeat(kB);
  EXPECT_TRUE(network_.core(kB).has_committed_in_term());
}

}  // namespace
}  // namespace reel::raft::pause_test
