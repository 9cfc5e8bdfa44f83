#include "model/raft_specification.h"

#include <gtest/gtest.h>

namespace reel::model::raft_specification_test {
namespace {

constexpr GroupId kGroup{1};
constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};

EntryIdentity entry(std::uint64_t term, std::uint64_t index) {
  return {Term(term), Index(index), EntryKind::transactions, 1, Checksum{term, index}};
}

// A run that is legal so far; breaks() is the note that is none of its steps.
class Told {
 public:
  Told() {
    for (const NodeId node : {kA, kB, kC}) step(node, booted(0, {}));
  }
  static node::Note booted(std::uint64_t term, EntryId last, NodeId vote = {}) {
    return node::NoteBooted{kGroup, {Term(term), vote}, Index(1), last, Index()};
  }
  static node::Note state(std::uint64_t term, NodeId vote) {
    return node::NoteHardState{kGroup, {Term(term), vote}};
  }
  static node::Note leads(NodeId node, std::uint64_t term) {
    return node::NoteRole{kGroup, Role::leader, Term(term), node};
  }
  static node::Note appended(const EntryIdentity& identity) { return node::NoteAppended{kGroup, identity}; }
  static node::Note durable(std::uint64_t index) { return node::NoteDurable{kGroup, Index(index)}; }
  static node::Note committed(std::uint64_t index) { return node::NoteCommitted{kGroup, Index(index)}; }
  static node::Note cut(std::uint64_t from) { return node::NoteTruncated{kGroup, Index(from)}; }

  Told& step(NodeId node, const node::Note& note) {
    const auto wrong = specification_.observe(node, note);
    EXPECT_FALSE(wrong) << wrong->sentence;
    return *this;
  }
  // The name of the step that it would have to be.
  std::string breaks(NodeId node, const node::Note& note) {
    const auto wrong = specification_.observe(node, note);
    if (!wrong) return "nothing";
    EXPECT_STREQ(wrong->oracle, "refinement");
    return wrong->sentence.substr(0, wrong->sentence.find(':'));
  }
  // A leads term 1 by B's vote, with one entry that B holds, too.
  Told& elect() {
    step(kA, state(1, kA)).step(kB, state(1, kA)).step(kA, leads(kA, 1));
    step(kA, appended(entry(1, 1))).step(kA, durable(1));
    return step(kB, appended(entry(1, 1))).step(kB, durable(1));
  }

 private:
  RaftSpecification specification_{{kA, kB, kC}};
};

// A specification that refuses what is right is switched off by the first who meets it.
TEST(RaftSpecification, ALegalRunHasOnlySteps) {
  Told run;
  run.elect().step(kA, Told::committed(1)).step(kB, Told::committed(1));
  run.step(kA, Told::appended(entry(1, 2)));
  run.step(kC, Told::state(1, {}))
      .step(kC, Told::state(2, kC))
      .step(kB, Told::booted(1, entry(1, 1).id(), kA));
  run.step(kB, Told::state(2, {}))
      .step(kB, Told::state(3, kB))
      .step(kC, Told::state(3, {}))
      .step(kC, Told::state(3, kB))
      .step(kB, Told::leads(kB, 3));
  run.step(kB, Told::appended(entry(3, 2))).step(kB, Told::durable(2));
  run.step(kA, Told::state(3, {}))
      .step(kA, Told::cut(2))
      .step(kA, Told::appended(entry(3, 2)))
      .step(kA, Told::durable(2));
  run.step(kB, Told::committed(2)).step(kA, Told::committed(2));
}

// Whoever changes terms or votes otherwise than Raft does can elect two leaders, sooner or later.
TEST(RaftSpecification, TermsAndVotesChangeOnlyForAReason) {
  EXPECT_EQ(Told().breaks(kA, Told::state(2, kA)), "campaign");
  EXPECT_EQ(Told().breaks(kA, Told::state(1, {})), "raise-term");
  EXPECT_EQ(Told().breaks(kB, Told::state(1, kA)), "raise-term");
  EXPECT_EQ(Told().step(kC, Told::state(1, kC)).breaks(kB, Told::state(1, kA)), "grant-vote");
  EXPECT_EQ(Told().elect().step(kC, Told::state(1, kC)).breaks(kB, Told::state(1, kC)), "grant-vote");
  EXPECT_EQ(
      Told().elect().step(kC, Told::state(1, {})).step(kC, Told::state(2, kC)).breaks(kB, Told::state(2, kC)),
      "grant-vote");
  EXPECT_EQ(Told().step(kA, Told::state(1, kA)).breaks(kA, Told::leads(kA, 1)), "become-leader");
  EXPECT_EQ(Told().elect().breaks(kA, Told::leads(kA, 1)), "become-leader");
}

// A log that is not the leader's, even for a moment, is one that an election may believe.
TEST(RaftSpecification, LogsFollowTheLeaderOfTheTerm) {
  EXPECT_EQ(Told().elect().breaks(kA, Told::appended(entry(2, 2))), "make-entry");
  EXPECT_EQ(Told().elect().breaks(kB, Told::appended(entry(1, 2))), "follow");
  EXPECT_EQ(Told().elect().breaks(kB, Told::appended(entry(1, 3))), "follow");
  EXPECT_EQ(Told().elect().breaks(kB, Told::cut(1)), "cut");
  EXPECT_EQ(Told().elect().step(kA, Told::appended(entry(1, 2))).breaks(kA, Told::cut(2)), "rule-out");
}

// A commit that is not on a majority's disks, or of an earlier term, may be undone (Raft §5.4.2).
TEST(RaftSpecification, CommitsNeedAMajorityAndTheOwnTerm) {
  EXPECT_EQ(Told()
                .elect()
                .step(kA, Told::appended(entry(1, 2)))
                .step(kA, Told::durable(2))
                .breaks(kA, Told::committed(2)),
            "commit");
  EXPECT_EQ(Told().elect().breaks(kB, Told::committed(1)), "learn-commit");
  Told again;
  again.elect().step(kA, Told::state(2, kA)).step(kB, Told::state(2, kA)).step(kA, Told::leads(kA, 2));
  EXPECT_EQ(again.breaks(kA, Told::committed(1)), "commit");
}

// What a restart may find decides what an acknowledgement was worth.
TEST(RaftSpecification, RestartsKeepWhatWasDurableAndCounted) {
  EXPECT_EQ(Told().elect().breaks(kB, Told::booted(1, {}, kA)), "restart");
  EXPECT_EQ(Told().elect().breaks(kB, Told::booted(0, entry(1, 1).id())), "restart");
  EXPECT_EQ(Told().elect().breaks(kC, Told::booted(1, entry(1, 7).id())), "restart");
}

// A crash may come between an installation and the note of it; only what was committed may take the place of what was durable.
TEST(RaftSpecification, ARestartMayFindASnapshotInstalled) {
  for (const bool committed : {false, true}) {
    Told told;
    told.elect().step(kA, Told::appended(entry(1, 2))).step(kA, Told::durable(2));
    told.step(kB, Told::state(2, kB)).step(kC, Told::state(2, kB)).step(kB, Told::leads(kB, 2));
    told.step(kB, Told::appended(entry(2, 2))).step(kB, Told::durable(2));
    told.step(kC, Told::appended(entry(1, 1)))
        .step(kC, Told::appended(entry(2, 2)))
        .step(kC, Told::durable(2));
    if (committed) told.step(kB, Told::committed(2));
    const node::NoteBooted booted{kGroup, {Term(1), kA}, Index(3), entry(2, 2).id(), Index()};
    EXPECT_EQ(told.breaks(kA, booted), committed ? "nothing" : "restart");
  }
}

// What a snapshot stands for is no step of the abstract log, and must not be taken for one that is missing.
TEST(RaftSpecification, SnapshotsAreOfWhatWasCommitted) {
  const auto restored = [](std::uint64_t term, std::uint64_t index) {
    return node::NoteRestored{kGroup, {Term(term), Index(index)}, {}, 0};
  };
  const auto compacted = [](std::uint64_t index) {
    return node::NoteCompacted{kGroup, {Term(1), Index(index)}};
  };
  Told told;
  told.elect();
  EXPECT_EQ(told.breaks(kA, compacted(1)), "compact");
  EXPECT_EQ(told.breaks(kC, restored(1, 1)), "install");
  told.step(kA, Told::committed(1)).step(kA, compacted(1)).step(kC, restored(1, 1));
  told.step(kA, Told::appended(entry(1, 2))).step(kA, Told::durable(2));
  told.step(kC, Told::state(1, {})).step(kC, Told::appended(entry(1, 2))).step(kC, Told::durable(2));
  told.step(kA, Told::committed(2));  // by a majority of which one has a snapshot
  EXPECT_EQ(told.breaks(kB, compacted(2)), "compact");
}

}  // namespace
}  // namespace reel::model::raft_specification_test
