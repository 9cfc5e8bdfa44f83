#include "node/client/call_timeout.h"

#include <gtest/gtest.h>

#include <map>

#include "node/client/appender.h"
#include "node/client/question.h"
#include "node/client/reader.h"
#include "node/client/submitter.h"

namespace reel::client::call_timeout_test {
namespace {

constexpr std::uint64_t kLarge = 1u << 20;
const std::vector<NodeId> kNodes = {NodeId(1), NodeId(2), NodeId(3)};

// Leaving one dead node, or coming back after an outage with small calls, could take longer than it need.
TEST(CallTimeout, GrowsOnlyForLargeCallsThatNobodyAnswers) {
  CallTimeout timeout(io::seconds(2), 3);
  for (int i = 0; i < 10; ++i) {
    timeout.expired(kLarge);
    timeout.expired(kLarge);
    timeout.succeeded(io::seconds(1));
  }
  for (int i = 0; i < 99; ++i) timeout.expired(10);
  EXPECT_EQ(timeout.of(kLarge), io::seconds(2));
  for (int i = 0; i < 99; ++i) timeout.expired(kLarge);
  EXPECT_EQ(timeout.of(kLarge), io::seconds(66));
  EXPECT_EQ(timeout.of(10), io::seconds(2));
}

// Answers that are late now and then could be so for ever; or the time that they have got could stay when they are quick again.
TEST(CallTimeout, GrowsForASmallCallThatWasOnlyJustInTime) {
  const io::Duration more_max = io::seconds(8);
  CallTimeout timeout(io::seconds(4), 3);
  const auto answer_after = [&](std::int64_t ms) {
    timeout.succeeded(timeout.of(more_max) - io::milliseconds(ms), more_max);
    return timeout.of(more_max);
  };
  EXPECT_EQ(answer_after(3000), io::seconds(4));
  EXPECT_EQ(answer_after(3100), io::seconds(8));
  EXPECT_EQ(answer_after(4100), io::seconds(8));
  EXPECT_EQ(answer_after(7000), io::seconds(12)) << "and no more than it may";
  EXPECT_EQ(answer_after(100), io::seconds(8));
}

// It could be forgotten while it is needed, or never.
TEST(CallTimeout, ShrinksWhenTheLinkIsFastAgain) {
  CallTimeout timeout(io::seconds(2), 1);
  for (int i = 0; i < 3; ++i) timeout.expired(kLarge);
  ASSERT_EQ(timeout.of(kLarge), io::seconds(16));
  timeout.succeeded(io::seconds(6));
  EXPECT_EQ(timeout.of(kLarge), io::seconds(16));
  for (int i = 0; i < 20; ++i) timeout.succeeded(timeout.of(kLarge) - io::milliseconds(1));
  EXPECT_LT(timeout.of(kLarge), io::milliseconds(2001));
}

// Over this link a large call takes half a minute. True if `part` waits for one so long, within ten minutes.
template <class Part>
bool waits_long_enough(Part& part) {
  Calls calls;
  std::map<io::CallId, io::Instant> sent;
  for (io::Now now{}; now.monotonic < io::Instant{} + io::seconds(600); now.monotonic.ns += 100'000'000) {
    part.pump(now, calls);
    for (const io::CallId call : std::exchange(calls.cancels(), {})) sent.erase(call);
    for (const OutgoingCall& call : std::exchange(calls.calls(), {})) {
      if constexpr (std::is_same_v<Part, Submitter>) {
        if (std::holds_alternative<ResolveCall>(call.body) &&
            part.on_reply(call.call, ResolveResult{}, now, calls))
          continue;
      }
      sent.emplace(call.call, now.monotonic);
    }
    if (!sent.empty() && now.monotonic - sent.begin()->second >= io::seconds(30)) return true;
  }
  return false;
}

// Each attempt would be given up before it has arrived.
TEST(CallTimeout, LetsEveryKindOfCallThroughASlowLink) {
  const std::vector<std::byte> data(kLarge);
  AppenderOptions appending;
  appending.nodes = kNodes;
  Appender appender(appending);
  log::TransactionInput input;
  input.data = data;
  appender.submit(input);
  EXPECT_TRUE(waits_long_enough(appender));

  SubmitterOptions submitting;
  submitting.nodes = kNodes;
  Submitter submitter(submitting);
  const auto execute = [&](const View&) -> std::optional<Prepared> {
    Prepared prepared;
    prepared.data = data;
    return prepared;
  };
  submitter.submit({execute, io::kNever});
  EXPECT_TRUE(waits_long_enough(submitter));

  ReaderOptions reading;
  reading.nodes = kNodes;
  Reader reader(reading);
  EXPECT_TRUE(waits_long_enough(reader));

  Question question({.nodes = kNodes, .body = TransactionCall{GroupId(1), TxnId(1)}});
  EXPECT_TRUE(waits_long_enough(question));
}

}  // namespace
}  // namespace reel::client::call_timeout_test
