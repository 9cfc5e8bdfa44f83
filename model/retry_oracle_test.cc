#include "model/retry_oracle.h"

#include <gtest/gtest.h>

namespace reel::model::retry_oracle_test {
namespace {

class RetryOracleTest : public testing::Test {
 protected:
  // Who complains of so many requests with this result; empty: nobody.
  std::string_view tries(std::uint32_t times, io::DiskVerb verb, io::DiskStatus status, io::Duration pause) {
    for (std::uint32_t i = 0; i < times; ++i) {
      io::DiskRequest request;
      io::DiskResult result;
      result.op = request.op = ++op;
      result.verb = request.verb = verb;
      request.name = name;
      result.status = status;
      now = now + pause;
      if (const auto found = oracle.asked(NodeId(1), request, now)) return found->oracle;
      now = now + io::milliseconds(5);  // what the disk takes is no pause
      if (const auto found = oracle.answered(NodeId(1), result, now)) return found->oracle;
    }
    return {};
  }
  std::string_view finds_taken(std::uint32_t times) {
    return tries(times, io::DiskVerb::create, io::DiskStatus::exists, io::seconds(1));
  }
  std::string_view fails_to_remove(std::uint32_t times, io::Duration pause) {
    return tries(times, io::DiskVerb::remove, io::DiskStatus::read_only, pause);
  }

  RetryOracle oracle;
  std::string name = "a";
  io::DiskOpId op;
  io::Instant now;
};

// A node could be blamed for a disk that does not let go of a file, or for its last life; or be excused by another file.
TEST_F(RetryOracleTest, ANameThatIsTakenWantsAnAttemptToFreeIt) {
  EXPECT_EQ(finds_taken(RetryOracle::kTakenMax), "");
  EXPECT_EQ(fails_to_remove(1, {}), "");
  EXPECT_EQ(finds_taken(RetryOracle::kTakenMax), "");
  oracle.crashed(NodeId(1));
  EXPECT_EQ(finds_taken(RetryOracle::kTakenMax), "");
  name = "b";
  EXPECT_EQ(fails_to_remove(1, {}), "");
  name = "a";
  EXPECT_EQ(finds_taken(1), "name-taken");
}

// Patience, or work that succeeds, could pass for a storm.
TEST_F(RetryOracleTest, WhatIsRefusedWantsAPause) {
  EXPECT_EQ(tries(100, io::DiskVerb::remove, io::DiskStatus::ok, {}), "");
  EXPECT_EQ(fails_to_remove(100, RetryOracle::kPauseMin), "");
  EXPECT_EQ(fails_to_remove(RetryOracle::kAtOnceMax, {}), "");
  EXPECT_EQ(fails_to_remove(1, {}), "retry-storm");
}

}  // namespace
}  // namespace reel::model::retry_oracle_test
