// One machine's end of all its byte streams, over the parcels of a simulated network: a small TCP, so that the real RPC
// adapters (io/real) meet in the simulator what they meet on a machine: bytes in fragments that respect no message, order
// although parcels come late, twice or never, peers that vanish in the middle of a frame, and damage that no checksum
// below them has caught.
//
// A stream is opened by whoever dials and named by 64 bits that its opener drew. Each segment is one parcel:
//
//   0       1            9            17          25        33      41
//   | flags | stream id  | offset     | next      | sent at | echo  | bytes …
//
//   offset  of the first byte in this direction of the stream; its end, once it is closed, counts as one byte more
//   next    the first offset of the other direction that has not arrived: everything below is acknowledged
//   echo    `sent at` of the segment that has moved `next` last, by its sender's clock (RFC 7323 §4)
//
// What is not acknowledged is sent again after a timeout that follows the round trip (RFC 6298), and doubles: a fixed one would fill a
// thin link with copies. Who acknowledges nothing for kSilenceMax (io/real/transport.h) is gone, as with SocketDialer. A segment of a
// stream that nobody knows is answered with a reset. When the world says that the connection of a pair has ended (net.reset, a crash),
// every stream between them is reset.
//
// Bounds: kWindowSegments on their way, kOutMax written and not yet acknowledged before a writer waits. Cost: a copy into the
// segment and one out of it. Nothing here draws: fragments and damage are keyed hashes of a seed, the stream and the offset.
#pragma once

#include <kj/async-io.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "io/ports/network.h"
#include "io/ports/time.h"

namespace reel::harness {

struct ByteStreamOptions {
  std::uint64_t seed = 0;  // of ids, fragments and damage
  // Whether a bit flips in the segment that has come from there with this offset, and has drawn this number below 1000; may be
  // empty: never.
  std::function<bool(io::NodeId peer, std::uint64_t offset, std::uint32_t drawn)> damages;
  std::function<void(std::string_view)> reached;  // coverage marks; may be empty
};

// For people: "bytes 96 to 135 of RPC stream 3fa1".
[[nodiscard]] std::string describe_segment(std::span<const std::byte> segment);

class ByteStreams {
 public:
  static constexpr std::uint64_t kWindowSegments = 256;
  static constexpr std::uint64_t kOutMax = 1u << 20;
  static constexpr std::uint64_t kSegmentBytesMax = 16u << 10;
  // Until somebody takes streams; empty: whoever dials is refused.
  using Accept = std::function<void(kj::Own<kj::AsyncIoStream>)>;

  ByteStreams(io::Network& network, ByteStreamOptions options);
  ~ByteStreams();
  ByteStreams(const ByteStreams&) = delete;
  ByteStreams& operator=(const ByteStreams&) = delete;

  void listen(Accept accept) { accept_ = std::move(accept); }
  // Ready when the other machine has answered; fails when it refuses, or is silent for kSilenceMax.
  [[nodiscard]] kj::Promise<kj::Own<kj::AsyncIoStream>> dial(io::NodeId peer, io::Instant now);

  void received(io::NodeId from, const io::Parcel& parcel, io::Instant now);
  void peer_down(io::NodeId peer);
  // Sends what was written, acknowledges what has come, sends again what is due. At the end of every step of the machine.
  void flush(io::Instant now);
  // When flush() has something to do although nothing happens; kNever: not before.
  [[nodiscard]] io::Instant due() const;

 private:
  struct Stream;
  class End;
  using Key = std::pair<io::NodeId, std::uint64_t>;

  void emit(Stream& stream, std::uint64_t offset, io::Instant now);
  void reset(Stream& stream, const char* why);
  void refuse(io::NodeId to, std::uint64_t id);
  void take(Stream& stream, std::uint64_t offset, std::span<const std::byte> bytes, bool ends);
  void acknowledge(Stream& stream, std::uint64_t next, io::Instant echo, io::Instant now);
  [[nodiscard]] std::uint64_t fragment(const Stream& stream, std::uint64_t offset) const;
  void reached(std::string_view mark) const {
    if (options_.reached) options_.reached(mark);
  }

  io::Network& network_;
  ByteStreamOptions options_;
  Accept accept_;
  std::uint64_t opened_ = 0;
  std::map<Key, std::shared_ptr<Stream>> streams_;
};

}  // namespace reel::harness
