#include <gtest/gtest.h>

#include "node/test_alone.h"

namespace reel::node {
namespace {

// A token that may read could write or give orders, if an adapter ever let it ask; or a new kind of call needs no right of its own.
TEST(Rights, EachCallNeedsItsOwnAndNoOther) {
  using enum io::Rights;
  const std::pair<ClientCall, io::Rights> needs[] = {{AppendCall{}, append},
                                                     {ResolveCall{}, append},
                                                     {FeedCall{}, read},
                                                     {HighWaterCall{}, read},
                                                     {StatusCall{}, read},
                                                     {TransactionCall{}, read},
                                                     {QueryCall{}, read},
                                                     {ReaderGroupCall{}, read},
                                                     {ReaderGroupsCall{}, read},
                                                     {CreatePartitionsCall{}, admin},
                                                     {RemoveReaderGroupCall{}, admin},
                                                     {TransferCall{}, admin},
                                                     {RetentionCall{}, admin},
                                                     {RestoreCall{}, admin},
                                                     {MarkForcedCall{}, admin},
                                                     {PauseCommitsCall{}, admin}};
  static_assert(std::extent_v<decltype(needs)> == std::variant_size_v<ClientCall>);
  Alone alone(fresh(), 1);
  ASSERT_TRUE(alone.until([&] { return alone.leads(1); }));
  std::uint64_t calls = 0;
  for (const auto& [call, needed] : needs) {
    for (std::uint8_t held = 0; held < 8; ++held) {
      alone.step(Request{io::CallId(++calls), io::Rights{held}, test_parcel(call)});
      const CallError* error = alone.answer<CallError>(calls);
      EXPECT_EQ(error != nullptr && error->code == ErrorCode::unauthorized,
                !io::includes(io::Rights{held}, needed))
          << "call of kind " << call.index() << " with rights " << int{held};
    }
  }
}

}  // namespace
}  // namespace reel::node
