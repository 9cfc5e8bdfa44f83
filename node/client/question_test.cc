#include "node/client/question.h"

#include <gtest/gtest.h>

namespace reel::client::question_test {
namespace {

// Could an overloaded leader be asked again before the time that it gave, or that time put off the question's own end?
TEST(Question, WaitsAsLongAsAnOverloadedNodeAsks) {
  io::Now now;
  const io::Instant end = now.monotonic + io::milliseconds(1500);
  Question question(
      {.nodes = {NodeId(1), NodeId(2)}, .body = HighWaterCall{GroupId(1), true}, .deadline = end});
  CallError overloaded;
  overloaded.code = ErrorCode::overloaded;
  overloaded.hint = NodeId(1);
  overloaded.retry_after = io::seconds(1);
  Calls out;
  for (const io::Instant next : {now.monotonic + overloaded.retry_after, end}) {
    question.pump(now, out);
    ASSERT_TRUE(question.on_reply(out.calls().back().call, overloaded, now));
    question.pump(now, out);
    ASSERT_EQ(question.deadline(), next);
    now.monotonic = next;
  }
  question.pump(now, out);
  EXPECT_EQ(out.calls().size(), 2u);
  EXPECT_EQ(question.answer().value().error().code, ErrorCode::deadline_exceeded);
}

// Whoever had waited a minute for a leader was told to "ask the leader and repeat the request".
TEST(Question, DoesNotPassOnAdviceThatItHasFollowedInVain) {
  const io::Instant end = io::Instant{} + io::seconds(1);
  Question question({.nodes = {NodeId(1)}, .body = HighWaterCall{GroupId(1), true}, .deadline = end});
  io::Now now{};
  Calls out;
  question.pump(now, out);
  ASSERT_TRUE(
      question.on_reply(out.calls().back().call, error_of(ErrorCode::not_leader, "ask the leader"), now));
  now.monotonic = end;
  question.pump(now, out);
  EXPECT_TRUE(question.answer().value().error().text.starts_with("no leader answered"));
}

}  // namespace
}  // namespace reel::client::question_test
