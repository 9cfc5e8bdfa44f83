#include "node/peer_lives.h"

#include <gtest/gtest.h>

#include "node/test_alone.h"

namespace reel::node {
namespace {

constexpr std::uint64_t kOwnLife = 4;

// Node 1 of five, which nobody but the test talks to.
class OneOfFive {
 public:
  explicit OneOfFive(const journal::TestDisk::Image& image = directory(journal::Past::none),
                     std::uint64_t life = kOwnLife)
      : alone_(image, life) {
    EXPECT_TRUE(alone_.until([&] { return alone_.node().ready(); }));
  }
  static journal::TestDisk::Image directory(journal::Past past) {
    return journal::formatted(journal::small_options(), {{GroupId(1), Index(1), Index(), voters()}}, past);
  }
  OneOfFive restarted() const { return OneOfFive(alone_.disk.image(), kOwnLife + 1); }
  void hear(NodeId from, std::uint64_t life, std::uint64_t term, PeerBody body) {
    alone_.step(ReceivedParcel{
        from, test_parcel(PeerBatch{{{GroupId(1), Term(term), Incarnation(life), std::move(body)}}})});
  }
  bool ends_its_amnesia() {
    return alone_.until([&] { return alone_.marks.contains("node.readmitted"); });
  }
  bool forgot() const { return alone_.node().group(GroupId(1))->core().hard_state().forgot; }
  void finish_writes() {
    EXPECT_TRUE(alone_.until([&] { return alone_.disk.pending() == 0; }));
  }
  void win_term_1() {
    EXPECT_TRUE(alone_.until([&] { return !take_sent<VoteRequest>().empty(); }));
    for (const bool pre : {true, false}) {
      for (const NodeId voter : {NodeId(9), NodeId(10)})
        hear(voter, 1, pre ? 0 : 1, VoteReply{pre, true, Term(1)});
      finish_writes();
    }
  }
  // Since the last time.
  template <class Body>
  std::vector<Body> take_sent() {
    std::vector<Body> bodies;
    for (const PeerMessage& message : std::exchange(alone_.sent, {})) {
      if (const auto* body = std::get_if<Body>(&message.body)) bodies.push_back(*body);
    }
    return bodies;
  }
  NodeId vote() const { return alone_.node().group(GroupId(1))->core().vote(); }
  Term term() const { return alone_.node().group(GroupId(1))->core().term(); }
  const std::string& halted() const { return alone_.halted; }
  StopCode halted_by() const { return alone_.halted_by; }

 private:
  static raft::Configuration voters() {
    return {{journal::kTestNode, NodeId(8), NodeId(9), NodeId(10), NodeId(11)}, {}, {}};
  }
  Alone alone_;
};

// An old copy of a disk has forgotten for whom it voted, and could elect a second leader.
TEST(PeerLives, WhoComesBackInAnEarlierLifeIsNotHeard) {
  OneOfFive node;
  node.hear(NodeId(8), 7, 3, AppendRequest{});
  node.hear(NodeId(9), 2, 3, AppendReply{});
  node.hear(NodeId(8), 6, 5, VoteRequest{false, true, {}});
  EXPECT_EQ(node.term(), Term(3)) << "a copy's campaign was heard";
  node.hear(NodeId(8), 7, 5, VoteRequest{false, true, {}});
  EXPECT_EQ(node.vote(), NodeId(8)) << "the life that goes on was not heard";
}

// A node that goes on after it was told what it has forgotten would promise the opposite, and so would one that is started again.
TEST(PeerLives, WhoHasForgottenStops) {
  OneOfFive copy;
  copy.hear(NodeId(8), 7, 3, Reminder{Incarnation(kOwnLife + 1), {}});
  EXPECT_NE(copy.halted().find("node 8 has heard of a later life"), std::string::npos) << copy.halted();
  EXPECT_EQ(copy.halted_by(), StopCode::forgotten);

  OneOfFive lost;
  lost.hear(NodeId(8), 7, 3, AppendRequest{});
  lost.hear(NodeId(8), 7, 3, Reminder{Incarnation(kOwnLife - 1), {Term(3), Index(2)}});
  EXPECT_NE(lost.halted().find("acknowledged entry 2 of term 3"), std::string::npos) << lost.halted();
  EXPECT_EQ(lost.halted_by(), StopCode::forgotten);
}

// Reminders also answer late messages, and what a later leader has cut was lawfully forgotten.
TEST(PeerLives, WhoHasForgottenNothingGoesOn) {
  OneOfFive node;
  node.hear(NodeId(8), 7, 3, AppendRequest{});
  node.hear(NodeId(8), 7, 3, Reminder{Incarnation(kOwnLife), {}});
  node.hear(NodeId(8), 7, 2, Reminder{Incarnation(kOwnLife), {Term(2), Index(2)}});
  node.hear(NodeId(8), 7, 3, Reminder{Incarnation(kOwnLife - 1), {}});
  EXPECT_EQ(node.halted(), "");
}

// A later leader cuts an entry, a crash keeps that and loses its term: a sound node could be told to throw its directory away.
TEST(PeerLives, OnlyWhatIsCommittedIsHeldAgainstANode) {
  OneOfFive leader;
  leader.win_term_1();
  const AppendReply holds{true, Index(1), {}, {}};
  const AppendReply lacks{false, {}, {}, Index(1)};
  leader.hear(NodeId(8), 1, 1, holds);
  leader.hear(NodeId(8), 2, 1, lacks);
  EXPECT_TRUE(leader.take_sent<Reminder>().empty());
  for (const NodeId other : {NodeId(9), NodeId(10)}) leader.hear(other, 1, 1, holds);
  leader.hear(NodeId(8), 2, 1, lacks);
  EXPECT_EQ(leader.take_sent<Reminder>(), (std::vector{Reminder{Incarnation(1), {Term(1), Index(1)}}}));
}

// After a crash, the late vote of a lost disk could count beside the one that its successor gives in the same term.
TEST(PeerLives, ATermIsToldWhenTheLifeThatAsksIsDurable) {
  OneOfFive node;
  node.hear(NodeId(8), 7, 0, TermRequest{});
  EXPECT_TRUE(node.take_sent<TermReply>().empty());
  node.finish_writes();
  node.hear(NodeId(8), 7, 0, TermRequest{});
  EXPECT_EQ(node.take_sent<TermReply>().size(), 1u);
}

// Its readmission is durable, its commit index is not: it could take a partition that the lost disk had for a new one, and vote in it.
TEST(PeerLives, AmnesiaOutlastsARestartThatLowersTheCommitIndex) {
  OneOfFive node(OneOfFive::directory(journal::Past::lost));
  for (std::uint64_t other = 8; other <= 11; ++other)
    node.hear(NodeId(other), 1, 1, TermReply{Incarnation(kOwnLife), true});
  const EntryIdentity first{Term(3), Index(1), EntryKind::empty, 0,
                            io::checksum(std::span<const std::byte>())};
  const AppendRequest committed{{}, Index(1), 0, {{first, {}}}};
  node.hear(NodeId(8), 1, 3, committed);
  node.finish_writes();
  OneOfFive again = node.restarted();
  ASSERT_FALSE(again.forgot());
  EXPECT_FALSE(again.ends_its_amnesia());
  again.hear(NodeId(8), 1, 3, committed);
  EXPECT_TRUE(again.ends_its_amnesia());
}

// A directory that was made anew answers for nothing that the one before had promised.
TEST(PeerLives, ADirectoryThatWasMadeAnewIsLaterThanAllLivesOfTheOneBefore) {
  const Incarnation before(life_that_formats(1'800'000'000).value + 999'999);
  const Incarnation anew(life_that_formats(1'800'000'001).value + 1);
  EXPECT_GT(anew, before);
  EXPECT_FALSE(same_directory(anew, before));
  PeerLives lives;
  EXPECT_EQ(lives.hear(NodeId(2), before), PeerLives::Heard::first);
  EXPECT_EQ(lives.hear(NodeId(2), anew), PeerLives::Heard::later);
  EXPECT_EQ(lives.hear(NodeId(2), before), PeerLives::Heard::over);
  EXPECT_EQ(lives.latest(NodeId(2)), anew);
}

}  // namespace
}  // namespace reel::node
