#include "model/state_machine_oracle.h"

#include <gtest/gtest.h>

namespace reel::model::state_machine_oracle_test {
namespace {

// A machine that lacks a transaction, or has one twice, could pass for one that is only behind or ahead.
TEST(StateMachineOracle, AMachineIsWhatItsTransactionsAmountTo) {
  StateMachineOracle oracle(7);
  EXPECT_FALSE(oracle.stands(TxnId(0), 7));
  EXPECT_TRUE(oracle.stands(TxnId(0), 8));
  EXPECT_FALSE(oracle.committed(10));
  EXPECT_FALSE(oracle.committed(20));
  EXPECT_EQ(oracle.next(), TxnId(2));
  EXPECT_FALSE(oracle.stands(TxnId(1), 10));
  EXPECT_FALSE(oracle.stands(TxnId(2), 20));
  EXPECT_TRUE(oracle.stands(TxnId(2), 10));
  EXPECT_TRUE(oracle.stands(TxnId(1), 20));
}

// What a machine was before its transactions were known here could be forgotten.
TEST(StateMachineOracle, AMachineThatIsAheadIsJudgedLater) {
  StateMachineOracle oracle(7);
  EXPECT_FALSE(oracle.stands(TxnId(1), 10));
  EXPECT_FALSE(oracle.stands(TxnId(2), 21));
  EXPECT_FALSE(oracle.committed(10));
  EXPECT_TRUE(oracle.committed(20));
}

// An old answer could pass for a new one.
TEST(StateMachineOracle, AnswersKnowWhatSomebodyWasTold) {
  StateMachineOracle oracle(0);
  oracle.told(TxnId(5));
  oracle.told(TxnId(3));
  EXPECT_EQ(oracle.told(), TxnId(5));
  EXPECT_FALSE(oracle.answered(TxnId(5), TxnId(5)));
  EXPECT_FALSE(oracle.answered(TxnId(5), TxnId(9)));
  EXPECT_TRUE(oracle.answered(TxnId(5), TxnId(4)));
}

}  // namespace
}  // namespace reel::model::state_machine_oracle_test
