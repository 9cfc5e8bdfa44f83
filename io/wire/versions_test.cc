#include "io/wire/versions.h"

#include <gtest/gtest.h>

#include "io/wire/codec.h"
#include "io/wire/samples_for_tests.h"

namespace reel::wire {
namespace {

TEST(ProtocolVersions, TheHighestThatBothSpeakCounts) {
  // Two programs that come to different conclusions would take each other's messages for damage.
  EXPECT_EQ(agreed({1, 2}, {1, 2}), 2u);
  EXPECT_EQ(agreed({1, 2}, {1, 1}), 1u);
  EXPECT_EQ(agreed({1, 2}, {2, 3}), 2u);
  EXPECT_EQ(agreed({2, 3}, {1, 1}), 0u);
  EXPECT_EQ(agreed({1, 2}, {7, 2}), 0u);  // no range at all
  for (std::uint32_t oldest = 1; oldest <= 4; ++oldest) {
    const Versions other{oldest, 4};
    EXPECT_EQ(agreed(kVersions, other), agreed(other, kVersions));
  }
}

// Each kind of message as a build of the first version wrote it.
PeerBatch first_version() {
  PeerBatch batch = sample_batch(1, 13);
  for (PeerMessage& message : batch.messages) message = said_in(1, std::move(message)).value();
  return batch;
}

TEST(ProtocolVersions, AnOlderOneIsSaidAsItWas) {
  // A node of that version sums up the fields that it knows: one bit more, and it hangs up.
  PeerMessage full;
  full.term = Term(7);
  full.body = AppendReply();
  std::get<AppendReply>(full.body).lacks_space = true;
  EXPECT_FALSE(knows(1, full));
  EXPECT_TRUE(knows(2, full));
  EXPECT_EQ(said_in(2, full), full);
  PeerMessage older = full;
  std::get<AppendReply>(older.body).lacks_space = false;
  EXPECT_EQ(said_in(1, full), older);
  PeerMessage timed = full;
  timed.wall.ns = 5;
  EXPECT_FALSE(knows(2, timed));
  EXPECT_TRUE(knows(3, timed));
  EXPECT_EQ(said_in(2, timed), full);
  PeerMessage notice;
  notice.body = LowWaterNotice{TxnId(4)};
  EXPECT_FALSE(knows(2, notice));
  EXPECT_EQ(said_in(2, notice), std::nullopt);
  EXPECT_EQ(said_in(3, notice), notice);
  PeerMessage state;
  state.body = ArchiveReply{true, Index(5), 0, SnapshotHead(), {}};
  PeerMessage with_terms = state;
  std::get<ArchiveReply>(with_terms.body).head->term_ends = {{Term(1), Index(2)}};
  EXPECT_FALSE(knows(2, with_terms));
  EXPECT_EQ(said_in(2, with_terms), state);
  EXPECT_EQ(said_in(3, with_terms), with_terms);
  std::uint64_t sum = 0;
  for (const PeerMessage& message : first_version().messages) {
    EXPECT_TRUE(knows(1, message));
    sum = checksum_of(message, sum);
  }
  // Golden, and never to be changed while kVersions has version 1: the checksum that its nodes compute.
  EXPECT_EQ(sum, 6409682441317002800u);
}

}  // namespace
}  // namespace reel::wire
