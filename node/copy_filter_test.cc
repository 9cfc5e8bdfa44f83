#include "node/copy_filter.h"

#include <gtest/gtest.h>

namespace reel::node {
namespace {

class CopyFilterTest : public testing::Test {
 protected:
  static constexpr NodeId kAsker{2};

  // By default, what takes a second at the first rate.
  static PeerBody history(std::uint64_t index, std::size_t bytes = CopyFilter::kFirstBytesPerS) {
    return ArchiveReply{false, Index(index), 0, {}, {Bytes::copy_of(std::string(bytes, 'h'))}};
  }
  // Offers it until it leaves.
  std::int64_t waits_ms(const PeerBody& body, NodeId to = kAsker) {
    std::int64_t waited = 0;
    for (; !filter_.admits(to, body, now_); ++waited) now_ = now_ + io::milliseconds(1);
    return waited;
  }

  CopyFilter filter_;
  io::Instant now_{};
};

TEST_F(CopyFilterTest, CopiesWaitEverLongerUpToABound) {
  // They could keep pace with the questions, or a lost answer never come.
  for (const std::int64_t ms : {0, 1000, 2000, 4000, 8000, 8000}) EXPECT_EQ(waits_ms(history(1)), ms);
}

TEST_F(CopyFilterTest, OnlyALargeCopyForTheSamePeerWaits) {
  // What nobody was sent yet could be withheld.
  EXPECT_EQ(waits_ms(history(1)), 0);
  EXPECT_EQ(waits_ms(history(1), NodeId(3)), 0);
  EXPECT_EQ(waits_ms(history(1, CopyFilter::kSmallBytes)), 0);
  EXPECT_EQ(waits_ms(FetchReply{}), 0);
  const PeerBody bodies =
      FetchReply{{Entry{{Term(1), Index(1), {}, 2 * CopyFilter::kFirstBytesPerS, {}}, {}}}};
  EXPECT_EQ(waits_ms(bodies), 0);
  EXPECT_EQ(waits_ms(history(1, CopyFilter::kSmallBytes + 1)), 1000);
  EXPECT_EQ(waits_ms(bodies), 1000);
}

TEST_F(CopyFilterTest, AFastLinkGetsItsCopySoon) {
  // Each loss could cost seconds where an answer takes milliseconds.
  for (std::uint64_t index = 1; index <= 10; ++index) EXPECT_EQ(waits_ms(history(index)), 0);
  EXPECT_EQ(waits_ms(history(10)), 63);
}

TEST_F(CopyFilterTest, AQuestionBehindACopyProvesNoSpeed) {
  // The original may have arrived just then: every answer would be sent twice.
  for (const std::int64_t ms : {0, 1000}) EXPECT_EQ(waits_ms(history(1)), ms);
  for (const std::int64_t ms : {0, 2000}) EXPECT_EQ(waits_ms(history(2)), ms);
}

TEST_F(CopyFilterTest, WhatWentWithItsConnectionComesAtOnce) {
  // A node that starts again could wait for what its former life was sent.
  for (const NodeId to : {kAsker, NodeId(3)}) EXPECT_EQ(waits_ms(history(1), to), 0);
  filter_.forget(kAsker);
  EXPECT_EQ(waits_ms(history(1)), 0);
  EXPECT_EQ(waits_ms(history(1), NodeId(3)), 1000);
}

}  // namespace
}  // namespace reel::node
