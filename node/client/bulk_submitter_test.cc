// What the simulator's short files do not show (harness/simulation/workloads/bulk_client.h).
#include "node/client/bulk_submitter.h"

#include <gtest/gtest.h>

namespace reel::client::bulk_submitter_test {
namespace {

constexpr GroupId kGroup{1};

class Bulk : public ::testing::Test {
 protected:
  OutgoingCall send() {
    submitter_.submit(kGroup, Bytes(), io::kNever);
    submitter_.pump(now_, out_);
    return out_.calls().back();
  }
  void answer(const OutgoingCall& call, const ClientReply& reply) {
    ASSERT_TRUE(submitter_.on_reply(call.call, reply, now_));
    submitter_.pump(now_, out_);
  }
  void commit(const OutgoingCall& call) {
    answer(call, AppendResult{{{std::get<AppendCall>(call.body).first, 1, TxnId(), 0}}, {}});
  }

  io::Now now_;
  Calls out_;
  BulkSubmitter submitter_{{{NodeId(1), NodeId(2)}, SessionId{1, 2}, {{kGroup, {Index(), NodeId(2)}}}}};
};

// Could so many overtake one request that its session has forgotten it when it is answered?
TEST_F(Bulk, WaitsForOneThatIsFarBehind) {
  const OutgoingCall slow = send();
  while (submitter_.can_submit()) commit(send());
  EXPECT_EQ(submitter_.last_sequence(kGroup), Sequence(log::kSessionWindow / 2));
  commit(slow);
  EXPECT_TRUE(submitter_.can_submit());
}

// Could each request of a long file go to a former leader first?
TEST_F(Bulk, KeepsToWhoeverHasAnswered) {
  const OutgoingCall first = send();
  EXPECT_EQ(first.to, NodeId(2));
  CallError moved = error_of(ErrorCode::not_leader, "");
  moved.hint = NodeId(1);
  answer(first, moved);
  commit(OutgoingCall(out_.calls().back()));
  EXPECT_EQ(send().to, NodeId(1));
}

// Could all the rest of a file be sent with a token that is revoked, and so become unknown?
TEST_F(Bulk, TakesNoMoreWhenItsTokenIsRefused) {
  const CallError refused = error_of(ErrorCode::unauthorized, "");
  answer(send(), refused);
  EXPECT_FALSE(submitter_.can_submit());
  answer(OutgoingCall(out_.calls().back()), refused);
  EXPECT_EQ(submitter_.take_outcomes().at(0).kind, SubmitOutcome::Kind::unknown);
  EXPECT_TRUE(submitter_.idle());
}

}  // namespace
}  // namespace reel::client::bulk_submitter_test
