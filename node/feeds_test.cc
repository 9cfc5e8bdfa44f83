// What one step of a node does for feeds, and what one answer holds, is bounded.
#include <gtest/gtest.h>

#include "node/log/record.h"
#include "node/test_alone.h"

namespace reel::node {
namespace {

// A node that is a whole cluster, with a client.
struct Fed {
  explicit Fed(const NodeOptions& options) : alone(fresh(), 1, options) {
    REEL_CHECK(alone.until([&] { return alone.leads(1); }));
  }
  void append() {
    std::vector<std::byte> block;
    log::append_record(block, {});
    alone.ask(++calls,
              AppendCall{GroupId(1), {1, 1}, {}, Sequence(++appended), 1, false, Bytes::copy_of(block)});
    ASSERT_TRUE(alone.until([&] { return alone.answered<AppendResult>(calls); })) << alone.halted;
  }
  void feed(const FeedFilter& filter = {}) {
    FeedCall feed;
    feed.filter = filter;
    feed.group = GroupId(1);
    feed.bytes_max = kFeedCallBytesMax;
    feed.wait = io::seconds(60);
    alone.ask(++calls, feed);
  }

  Alone alone;
  std::uint64_t calls = 0;
  std::uint64_t appended = 0;
};

// Thousands wait for one entry: the node would be deaf until all have it; or those that are put off would be forgotten.
TEST(Feeds, ThatWaitAreAnsweredByTurns) {
  constexpr std::size_t kFeeds = 5000;
  Fed fed(small());
  for (std::size_t i = 0; i < kFeeds; ++i) fed.feed();
  fed.append();
  EXPECT_LT(fed.alone.replies.size(), kFeeds / 2);
  const io::Instant committed = fed.alone.time();
  ASSERT_TRUE(fed.alone.until([&] { return fed.alone.replies.size() == kFeeds + 1; }));
  EXPECT_LT(fed.alone.time() - committed, io::milliseconds(1));
}

// Much credit and tiny entries: a client would refuse the answer, and ask for the same again.
TEST(Feeds, GetNoMoreEntriesThanAnAnswerMayHold) {
  NodeOptions options = small();
  options.group.feed_entries_max = 3;
  options.group.compactor.segment_bytes = 4096;
  options.group.compactor.growth_per_snapshot = 1;
  Fed fed(options);
  const auto answer = [&](const FeedFilter& filter) {
    fed.feed(filter);
    REEL_CHECK(fed.alone.until([&] { return fed.alone.answered<FeedResult>(fed.calls); }));
    return *fed.alone.answer<FeedResult>(fed.calls);
  };
  for (int i = 0; i < 5; ++i) fed.append();
  EXPECT_EQ(answer({}).entries.size(), 3u) << "of the log";
  const auto is_history = [&] { return fed.alone.node().group(GroupId(1))->state().first_id() > TxnId(5); };
  for (int i = 0; i < 2000 && !is_history(); ++i) {
    fed.append();
    for (int j = 0; j < 20; ++j) fed.alone.go_on();
  }
  ASSERT_TRUE(is_history());
  EXPECT_EQ(answer({}).entries.size(), 3u) << "of history";
  // That is no bound on what a filter looks through.
  EXPECT_GE(answer({.header_mask = 1, .header_value = 1, .lock = {}}).next, TxnId(5));
}

}  // namespace
}  // namespace reel::node
