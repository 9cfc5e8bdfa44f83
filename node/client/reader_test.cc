#include "node/client/reader.h"

#include <gtest/gtest.h>

#include <map>

namespace reel::client::reader_test {
namespace {

// One of three nodes is gone without a word, and the log is at its end: what comes next would wait for that one's timeout, again
// and again.
TEST(Reader, HardlyEverAsksWhoeverIsSilent) {
  ReaderOptions options;
  options.nodes = {NodeId(1), NodeId(2), NodeId(3)};
  Reader reader(options);
  Calls calls;
  io::Now now{};
  std::map<std::uint64_t, int> asked;
  io::Duration lost{};
  while (now.monotonic < io::Instant{} + io::seconds(3600)) {
    reader.pump(now, calls);
    for (const OutgoingCall& call : std::exchange(calls.calls(), {})) {
      ++asked[call.to.value];
      if (call.to == NodeId(2)) {
        lost = lost + (reader.deadline() - now.monotonic);
        continue;
      }
      now.monotonic = now.monotonic + std::get<FeedCall>(call.body).wait;
      EXPECT_TRUE(reader.on_reply(call.call, FeedResult{}, now, calls));
    }
    now.monotonic = std::max(now.monotonic, reader.deadline());
  }
  EXPECT_GT(asked[1], 100);
  EXPECT_GT(asked[3], 100);
  EXPECT_GT(asked[2], 5) << "it may come back";
  EXPECT_LT(lost, io::seconds(120));
}

}  // namespace
}  // namespace reel::client::reader_test
