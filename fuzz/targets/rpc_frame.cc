// Frames come from anybody who connects. Whatever the bytes: no beginning of a frame promises more than its whole table, Cap'n Proto
// finds its end where we do, and its segments make a checked frame that is intact.
//
// input: a frame, and whatever follows it.
#include "io/real/rpc_frame.h"

#include <capnp/serialize.h>

#include <algorithm>
#include <cstdint>
#include <span>

#include "io/ports/assert.h"

namespace {
using namespace reel;

void try_whole(std::span<const std::byte> frame) {
  // In one that the fuzzer has made up they hardly ever are; but they must be safe to ask.
  if (real::is_table_intact(frame)) (void)real::are_segments_intact(frame);
  kj::Array<capnp::word> words = kj::heapArray<capnp::word>(frame.size() / sizeof(capnp::word));
  std::ranges::copy(frame, reinterpret_cast<std::byte*>(words.begin()));
  capnp::FlatArrayMessageReader reader(words);
  REEL_CHECK(reader.getEnd() == words.end());
  std::vector<kj::ArrayPtr<const capnp::word>> segments;
  for (unsigned i = 0; i <= static_cast<unsigned>(frame[0]) && i < real::kSegmentsMax - 2; ++i)
    segments.push_back(reader.getSegment(i));
  std::vector<std::byte> checked;
  real::append_frame(checked, kj::arrayPtr(segments.data(), segments.size()), real::Framing::checked);
  const real::FrameHead head = real::head_of_frame(checked);
  REEL_CHECK(head.framing == real::Framing::checked && head.bytes == checked.size());
  REEL_CHECK(real::is_table_intact(checked) && real::are_segments_intact(checked));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::span<const std::byte> input = std::as_bytes(std::span(data, size));
  real::FrameHead head = real::head_of_frame({});
  while (head.needed != 0 && head.needed <= size) {
    const real::FrameHead before = head;
    head = real::head_of_frame(input.first(before.needed));
    REEL_CHECK(head.has_too_many_segments || head.bytes >= before.bytes);
    REEL_CHECK(head.needed == 0 || head.needed > before.needed);
  }
  if (head.has_too_many_segments || head.needed != 0 || head.bytes > size) return 0;
  try_whole(input.first(head.bytes));
  return 0;
}
