#include "io/real/rpc_frame.h"

#include <algorithm>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"
#include "io/ports/endian.h"

namespace reel::real {
namespace {

constexpr std::size_t kWordBytes = sizeof(capnp::word);
constexpr std::size_t kFieldBytes = sizeof(std::uint32_t);

constexpr std::size_t table_bytes(std::size_t segments) { return (segments / 2 + 1) * kWordBytes; }

std::span<const std::byte> bytes_of(kj::ArrayPtr<const capnp::word> segment) {
  return std::as_bytes(std::span(segment.begin(), segment.size()));
}

std::size_t count_in_frame(Segments segments, Framing framing) {
  return framing == Framing::plain ? segments.size() : segments.size() / 2 * 2 + 2;
}

// Field 0 of a table is its count; then come the lengths, and the padding.
std::uint32_t table_field(std::span<const std::byte> table, std::size_t number) {
  REEL_CHECK((number + 1) * kFieldBytes <= table.size());
  return io::load<std::uint32_t>(table.data() + number * kFieldBytes);
}
std::size_t count_in(std::span<const std::byte> table) { return std::size_t{table_field(table, 0)} + 1; }

std::uint32_t table_checksum(std::span<const std::byte> table) {
  return static_cast<std::uint32_t>(io::digest64(table.first((count_in(table) + 1) * kFieldBytes))) |
         1u << 31;
}

}  // namespace

std::size_t frame_bytes(Segments segments, Framing framing) {
  std::size_t words = framing == Framing::checked ? 1 : 0;
  for (const auto& segment : segments) words += segment.size();
  return table_bytes(count_in_frame(segments, framing)) + words * kWordBytes;
}

void append_frame(std::vector<std::byte>& to, Segments segments, Framing framing) {
  const auto append = [&to](std::span<const std::byte> bytes) {
    to.insert(to.end(), bytes.begin(), bytes.end());
  };
  append_table(to, segments, framing);
  for (const auto& segment : segments) append(bytes_of(segment));
  if (framing == Framing::plain) return;
  const std::uint64_t checksum = frame_checksum(segments);
  append(std::as_bytes(std::span(&checksum, 1)));
}

void append_table(std::vector<std::byte>& to, Segments segments, Framing framing) {
  REEL_CHECK(segments.size() > 0);
  const std::size_t count = count_in_frame(segments, framing);
  to.resize(to.size() + table_bytes(count));
  const std::span<std::byte> table = std::span(to).last(table_bytes(count));
  const auto put = [table](std::size_t number, std::size_t value) {
    io::store(table.data() + number * kFieldBytes, static_cast<std::uint32_t>(value));
  };
  put(0, count - 1);
  for (std::size_t i = 0; i < segments.size(); ++i) put(i + 1, segments[i].size());
  if (framing == Framing::plain) return;
  put(count, 1);
  put(count + 1, table_checksum(table));
}

std::uint64_t frame_checksum(Segments segments) {
  std::uint64_t sum = 0;
  for (const auto& segment : segments) sum = io::digest64(bytes_of(segment), sum);
  const bool has_an_empty_one = segments.size() % 2 == 0;
  return has_an_empty_one ? io::digest64({}, sum) : sum;
}

FrameHead head_of_frame(std::span<const std::byte> begun) {
  if (begun.size() < kWordBytes) return {.needed = kWordBytes};
  const std::size_t count = count_in(begun);
  if (count > kSegmentsMax) return {.has_too_many_segments = true};
  FrameHead head{.bytes = table_bytes(count)};
  const std::size_t known = std::min(count, begun.size() / kFieldBytes - 1);
  for (std::size_t i = 1; i <= known; ++i) head.bytes += std::uint64_t{table_field(begun, i)} * kWordBytes;
  if (begun.size() < table_bytes(count)) {
    head.needed = (begun.size() / kWordBytes + 1) * kWordBytes;  // the rest may never come
  } else if (count % 2 == 0 && table_field(begun, count + 1) != 0) {
    head.framing = Framing::checked;
  }
  return head;
}

bool is_table_intact(std::span<const std::byte> begun) {
  const std::size_t count = count_in(begun);
  return count % 2 == 0 && table_field(begun, count) == 1 &&
         table_field(begun, count + 1) == table_checksum(begun);
}

bool are_segments_intact(std::span<const std::byte> frame) {
  const std::size_t count = count_in(frame);
  std::span<const std::byte> rest = frame.subspan(table_bytes(count));
  std::uint64_t sum = 0;
  for (std::size_t i = 1; i < count; ++i) {
    const std::size_t bytes = table_field(frame, i) * kWordBytes;
    REEL_CHECK(bytes < rest.size());
    sum = io::digest64(rest.first(bytes), sum);
    rest = rest.subspan(bytes);
  }
  REEL_CHECK(rest.size() == kWordBytes);
  return sum == io::load<std::uint64_t>(rest.data());
}

}  // namespace reel::real
