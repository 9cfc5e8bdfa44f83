#include "sim/event.h"

#include <gtest/gtest.h>

#include <map>
#include <tuple>

#include "io/ports/checksum.h"

namespace reel::sim {
namespace {

// Could an event that was planned long ago be overtaken by one of its instant that was planned just now, or the other way round?
TEST(EventQueue, OrdersByTimeTieAndSequenceHoweverFarAhead) {
  EventQueue queue;
  std::map<std::tuple<std::int64_t, std::uint64_t, std::uint64_t>, EventSlot> expected;
  io::Instant now;
  for (std::uint64_t step = 0; step < 20'000 || !expected.empty(); ++step) {
    if (step < 20'000 && (expected.empty() || io::keyed_hash(1, {step}) % 100 < 55)) {
      // Whole milliseconds and few ties, so that many are equal.
      const std::uint64_t ahead = io::keyed_hash(2, {step}) % (step % 2 == 0 ? 4 : 100);
      const io::Instant time = now + io::milliseconds(static_cast<std::int64_t>(ahead));
      const std::uint64_t tie = io::keyed_hash(3, {step}) % 3;
      const EventSlot slot = queue.make();
      queue.schedule(time, tie, slot);
      expected[{time.ns, tie, step}] = slot;
    } else {
      const auto first = expected.extract(expected.begin());
      ASSERT_EQ(queue.next_time().ns, std::get<0>(first.key()));
      ASSERT_EQ(queue.pop(&now), first.mapped());
      ASSERT_EQ(now.ns, std::get<0>(first.key()));
      queue.recycle(first.mapped());
    }
    ASSERT_EQ(queue.size(), expected.size());
  }
  EXPECT_TRUE(queue.empty());
  EXPECT_EQ(queue.next_time(), io::kNever);
}

}  // namespace
}  // namespace reel::sim
