// The bytes of frames: what a stranger was told of them, and what other readers make of them.
#include "io/real/rpc_frame.h"

#include <capnp/serialize.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "io/ports/hex.h"

namespace reel::real {
namespace {

// Segment n has n words, each of the byte n.
class Sample {
 public:
  explicit Sample(std::size_t segments) {
    for (std::size_t n = 1; n <= segments; ++n) {
      kj::Array<capnp::word>& words = words_.emplace_back(kj::heapArray<capnp::word>(n));
      std::ranges::fill(words.asBytes(), static_cast<kj::byte>(n));
      segments_.push_back(words);
    }
  }
  Segments segments() const { return kj::arrayPtr(segments_.data(), segments_.size()); }
  std::vector<std::byte> frame(Framing framing) const {
    std::vector<std::byte> bytes;
    append_frame(bytes, segments(), framing);
    return bytes;
  }

 private:
  std::vector<kj::Array<capnp::word>> words_;
  std::vector<kj::ArrayPtr<const capnp::word>> segments_;
};

// Programs of two releases would refuse each other's every message.
TEST(RpcFrame, KeepsItsLayout) {
  EXPECT_EQ(io::hex(Sample(1).frame(Framing::checked)),
            "010000000100000001000000"
            "195beec2"
            "0101010101010101"
            "661dfbb0e002e771");
  EXPECT_EQ(io::hex(Sample(2).frame(Framing::checked)),
            "0300000001000000020000000000000001000000"
            "c8db2eb4"
            "010101010101010102020202020202020202020202020202"
            "968d78dc382239ee");
}

// A node that knows nothing of checksums could misread a client that does, or a stock client what a node says.
TEST(RpcFrame, IsReadByCapnProtoItself) {
  for (std::size_t count = 1; count <= 5; ++count) {
    const Sample sample(count);
    const kj::Array<capnp::word> stock = capnp::messageToFlatArray(sample.segments());
    EXPECT_TRUE(std::ranges::equal(sample.frame(Framing::plain),
                                   std::as_bytes(std::span(stock.begin(), stock.size()))));
    const std::vector<std::byte> checked = sample.frame(Framing::checked);
    ASSERT_EQ(checked.size(), frame_bytes(sample.segments(), Framing::checked));
    kj::Array<capnp::word> words = kj::heapArray<capnp::word>(checked.size() / sizeof(capnp::word));
    std::ranges::copy(checked, reinterpret_cast<std::byte*>(words.begin()));
    capnp::FlatArrayMessageReader reader(words);
    EXPECT_EQ(reader.getEnd(), words.end());
    for (unsigned i = 0; i < count; ++i)
      EXPECT_TRUE(reader.getSegment(i).asBytes() == sample.segments()[i].asBytes());
  }
}

// Whoever waits for the bytes that a damaged table promises takes all later frames for them, and its connection stands still.
TEST(RpcFrame, NoFlippedBitIsBelievedOrWaitedFor) {
  for (std::size_t count = 1; count <= 9; ++count) {
    std::vector<std::byte> frame = Sample(count).frame(Framing::checked);
    const auto is_refused = [&frame] {
      const FrameHead head = head_of_frame(frame);
      if (head.has_too_many_segments || head.bytes > UINT32_MAX) return true;
      return head.needed == 0 && !(is_table_intact(frame) && are_segments_intact(frame));
    };
    ASSERT_FALSE(is_refused());
    for (std::size_t bit = 0; bit < frame.size() * 8; ++bit) {
      const auto flip = static_cast<std::byte>(1u << bit % 8);
      frame[bit / 8] ^= flip;
      EXPECT_TRUE(is_refused()) << count << " segments, bit " << bit;
      frame[bit / 8] ^= flip;
    }
  }
}

}  // namespace
}  // namespace reel::real
