#include "harness/simulation/byte_streams.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"
#include "io/ports/endian.h"
#include "io/ports/hex.h"
#include "io/real/transport.h"

namespace reel::harness {
namespace {

constexpr std::size_t kHeadBytes = 41;
constexpr std::uint8_t kFromOpener = 1;
constexpr std::uint8_t kOpens = 2;  // its sender has not heard of the other side yet
constexpr std::uint8_t kEnds = 4;   // nothing comes behind its bytes
constexpr std::uint8_t kReset = 8;

constexpr io::Duration kTimeoutMin = io::milliseconds(50);
constexpr io::Duration kDoubledMax = io::milliseconds(800);
// Sent again at each timeout: a probe, not a burst.
constexpr int kAgainMax = 4;

enum class Purpose : std::uint64_t { id = 1, fragment, damage };

kj::Exception gone(const char* why) { return KJ_EXCEPTION(DISCONNECTED, why); }

struct SegmentHead {
  std::uint8_t flags;
  std::uint64_t id, offset, next;
  io::Instant sent_at, echo;
};

SegmentHead head_of_segment(std::span<const std::byte> segment) {
  REEL_CHECK(segment.size() >= kHeadBytes);  // both ends of this network are ours
  const auto word = [segment](std::size_t at) { return io::load<std::uint64_t>(segment.data() + at); };
  const auto time = [&word](std::size_t at) { return io::Instant{static_cast<std::int64_t>(word(at))}; };
  return {static_cast<std::uint8_t>(segment[0]), word(1), word(9), word(17), time(25), time(33)};
}

io::Parcel segment_of(const SegmentHead& head, std::span<const std::byte> bytes) {
  io::Buffer segment = io::Buffer::allocate_unaligned(kHeadBytes + bytes.size());
  segment.data()[0] = std::byte{head.flags};
  io::store(segment.data() + 1, head.id);
  io::store(segment.data() + 9, head.offset);
  io::store(segment.data() + 17, head.next);
  io::store(segment.data() + 25, static_cast<std::uint64_t>(head.sent_at.ns));
  io::store(segment.data() + 33, static_cast<std::uint64_t>(head.echo.ns));
  std::ranges::copy(bytes, segment.data() + kHeadBytes);
  return io::parcel_of(std::move(segment).freeze());
}

// RFC 6298 §2, beginning at zero.
class RoundTrip {
 public:
  void measured(io::Duration sample) {
    variation_ = (variation_ * 3 + std::max(sample - smoothed_, smoothed_ - sample)) / 4;
    smoothed_ = (smoothed_ * 7 + sample) / 8;
  }
  // Leaves time for another try before the other end counts as gone.
  io::Duration timeout() const {
    return std::clamp(smoothed_ + variation_ * 4, kTimeoutMin, real::kSilenceMax / 2);
  }

 private:
  io::Duration smoothed_;
  io::Duration variation_;
};

}  // namespace

std::string describe_segment(std::span<const std::byte> segment) {
  const SegmentHead head = head_of_segment(segment);
  const std::string stream = "RPC stream " + io::hex(head.id, 4);
  if ((head.flags & kReset) != 0) return "resets " + stream;
  if (const std::size_t bytes = segment.size() - kHeadBytes; bytes > 0)
    return "bytes " + std::to_string(head.offset) + " to " + std::to_string(head.offset + bytes - 1) +
           " of " + stream;
  if ((head.flags & kEnds) != 0) return "ends " + stream;
  if ((head.flags & kOpens) != 0) return "opens " + stream;
  return "acknowledges " + std::to_string(head.next) + " bytes of " + stream;
}

// Both directions of one stream, as this end knows them. Offsets count from 0; a closed direction's end is one byte.
struct ByteStreams::Stream {
  io::NodeId peer;
  std::uint64_t id = 0;
  bool opener = false;
  bool heard = false;  // the other side has answered
  const char* broken = nullptr;
  bool end_is_gone = false;

  // What is said: out[0] is the byte at `acknowledged`.
  std::vector<std::byte> out;
  std::uint64_t acknowledged = 0;
  std::uint64_t sent = 0;
  std::uint64_t written = 0;
  bool closed = false;
  bool speaks_first = false;  // the segment that opens it has not left
  io::Instant again_at = io::kNever;
  io::Instant silent_at = io::kNever;  // gone, if nothing is acknowledged until then
  RoundTrip round_trip;
  io::Duration timeout = kTimeoutMin;
  kj::Own<kj::PromiseFulfiller<void>> writer;
  kj::Own<kj::PromiseFulfiller<kj::Own<kj::AsyncIoStream>>> dialler;

  // What is heard.
  std::vector<std::byte> in;  // arrived and not read, from `read_from` on
  std::size_t read_from = 0;
  std::uint64_t next = 0;
  io::Instant echo;
  std::map<std::uint64_t, std::vector<std::byte>> early;
  std::optional<std::uint64_t> ends_at;
  bool owes_acknowledgement = false;
  std::byte* to = nullptr;
  std::size_t least = 0;
  std::size_t most = 0;
  kj::Own<kj::PromiseFulfiller<std::size_t>> reader;

  std::uint64_t end() const { return written + (closed ? 1 : 0); }
  bool all_is_taken() const { return acknowledged == end(); }
  bool all_has_come() const { return ends_at && next > *ends_at; }

  void serve() {
    if (reader.get() == nullptr) return;
    if (!reader->isWaiting()) return void(reader = nullptr);
    if (broken != nullptr) {
      auto failing = kj::mv(reader);
      return failing->reject(gone(broken));
    }
    const std::size_t there = in.size() - read_from;
    if (there < least && !all_has_come()) return;
    const std::size_t count = std::min(there, most);
    if (count > 0) std::memcpy(to, in.data() + read_from, count);
    read_from += count;
    if (read_from == in.size()) {
      in.clear();
      read_from = 0;
    }
    auto waiting = kj::mv(reader);
    waiting->fulfill(kj::cp(count));
  }
};

class ByteStreams::End final : public kj::AsyncIoStream {
 public:
  explicit End(std::shared_ptr<Stream> stream) : stream_(std::move(stream)) {}
  ~End() noexcept {
    shutdownWrite();
    stream_->end_is_gone = true;
    stream_->reader = nullptr;
    stream_->writer = nullptr;
  }

  kj::Promise<std::size_t> tryRead(void* buffer, std::size_t least, std::size_t most) override {
    REEL_CHECK(stream_->reader.get() == nullptr || !stream_->reader->isWaiting());
    auto waiting = kj::newPromiseAndFulfiller<std::size_t>();
    stream_->to = static_cast<std::byte*>(buffer);
    stream_->least = least;
    stream_->most = most;
    stream_->reader = kj::mv(waiting.fulfiller);
    stream_->serve();
    return kj::mv(waiting.promise);
  }
  kj::Promise<void> write(const void* buffer, std::size_t size) override {
    if (stream_->broken != nullptr) return gone(stream_->broken);
    REEL_CHECK(!stream_->closed);
    const auto* bytes = static_cast<const std::byte*>(buffer);
    stream_->out.insert(stream_->out.end(), bytes, bytes + size);
    stream_->written += size;
    if (stream_->out.size() <= kOutMax) return kj::READY_NOW;
    auto waiting = kj::newPromiseAndFulfiller<void>();
    stream_->writer = kj::mv(waiting.fulfiller);
    return kj::mv(waiting.promise);
  }
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) override {
    std::vector<std::byte> all;
    for (const auto& piece : pieces) {
      const auto* bytes = reinterpret_cast<const std::byte*>(piece.begin());
      all.insert(all.end(), bytes, bytes + piece.size());
    }
    return write(all.data(), all.size());
  }
  kj::Promise<void> whenWriteDisconnected() override { return kj::NEVER_DONE; }
  void shutdownWrite() override { stream_->closed = true; }

 private:
  std::shared_ptr<Stream> stream_;
};

ByteStreams::ByteStreams(io::Network& network, ByteStreamOptions options)
    : network_(network), options_(std::move(options)) {}

ByteStreams::~ByteStreams() = default;

kj::Promise<kj::Own<kj::AsyncIoStream>> ByteStreams::dial(io::NodeId peer, io::Instant now) {
  auto stream = std::make_shared<Stream>();
  stream->peer = peer;
  stream->id = io::keyed_hash(options_.seed, {static_cast<std::uint64_t>(Purpose::id), ++opened_});
  stream->opener = true;
  stream->speaks_first = true;
  stream->silent_at = now + real::kSilenceMax;
  auto waiting = kj::newPromiseAndFulfiller<kj::Own<kj::AsyncIoStream>>();
  stream->dialler = kj::mv(waiting.fulfiller);
  const bool fresh = streams_.emplace(Key(peer, stream->id), stream).second;
  REEL_CHECK(fresh);
  return kj::mv(waiting.promise);
}

// ---- arriving

void ByteStreams::received(io::NodeId from, const io::Parcel& parcel, io::Instant now) {
  REEL_CHECK(parcel.is<io::Bytes>());
  const std::span<const std::byte> segment = parcel.get<io::Bytes>().span();
  const auto [flags, id, offset, next, sent_at, echo] = head_of_segment(segment);
  auto found = streams_.find(Key(from, id));
  if ((flags & kReset) != 0) {
    if (found == streams_.end()) return;
    reached("stream.reset");
    const std::shared_ptr<Stream> kept = found->second;
    return reset(*kept, "the other end has reset the connection");
  }
  if (found == streams_.end()) {
    constexpr std::uint8_t kFirst = kFromOpener | kOpens;
    if ((flags & kFirst) != kFirst || !accept_) return refuse(from, id);
    auto stream = std::make_shared<Stream>();
    stream->peer = from;
    stream->id = id;
    stream->heard = true;
    stream->owes_acknowledgement = true;
    found = streams_.emplace(Key(from, id), stream).first;
    accept_(kj::heap<End>(stream));
  }
  const std::shared_ptr<Stream> stream = found->second;
  if (stream->end_is_gone && offset + (segment.size() - kHeadBytes) > stream->next) {
    reset(*stream, "closed");
    return refuse(from, id);  // what it says is read by nobody
  }
  // A late copy of the segment that opened a stream opens it once more; what speaks of the first one is out of place.
  if (next > stream->end()) {
    reset(*stream, "out of step");
    return refuse(from, id);
  }
  if (!std::exchange(stream->heard, true)) {
    auto dialler = kj::mv(stream->dialler);
    if (dialler->isWaiting()) {
      dialler->fulfill(kj::heap<End>(stream));
    } else {
      stream->closed = stream->end_is_gone = true;  // whoever dialled has given up
    }
  }
  acknowledge(*stream, next, echo, now);
  const std::span<const std::byte> bytes = segment.subspan(kHeadBytes);
  const bool ends = (flags & kEnds) != 0;
  const std::uint64_t before = stream->next;
  if (!bytes.empty() || ends) take(*stream, offset, bytes, ends);
  if (stream->next > before) stream->echo = sent_at;
}

void ByteStreams::acknowledge(Stream& stream, std::uint64_t next, io::Instant echo, io::Instant now) {
  REEL_CHECK(next <= stream.end());
  if (next <= stream.acknowledged) return;
  const std::uint64_t bytes = std::min(next, stream.written) - std::min(stream.acknowledged, stream.written);
  stream.out.erase(stream.out.begin(), stream.out.begin() + static_cast<std::ptrdiff_t>(bytes));
  stream.acknowledged = next;
  stream.sent = std::max(stream.sent, next);
  stream.round_trip.measured(now - echo);
  stream.timeout = stream.round_trip.timeout();
  const bool waits = stream.acknowledged < stream.sent;
  stream.again_at = waits ? now + stream.timeout : io::kNever;
  stream.silent_at = waits ? now + real::kSilenceMax : io::kNever;
  if (stream.writer.get() != nullptr && stream.out.size() <= kOutMax) {
    auto writer = kj::mv(stream.writer);
    writer->fulfill();
  }
}

void ByteStreams::take(Stream& stream, std::uint64_t offset, std::span<const std::byte> bytes, bool ends) {
  stream.owes_acknowledgement = true;
  if (ends) stream.ends_at = offset + bytes.size();
  if (offset > stream.next) {
    reached("stream.out_of_order");
    if (stream.early.size() < kWindowSegments) stream.early.try_emplace(offset, bytes.begin(), bytes.end());
    return;
  }
  const auto append = [&stream](std::uint64_t from, std::span<const std::byte> content) {
    if (from + content.size() <= stream.next) return;
    const auto fresh = content.subspan(stream.next - from);
    if (!stream.end_is_gone) stream.in.insert(stream.in.end(), fresh.begin(), fresh.end());
    stream.next += fresh.size();
  };
  const std::size_t before = stream.in.size();
  append(offset, bytes);
  while (!stream.early.empty() && stream.early.begin()->first <= stream.next) {
    append(stream.early.begin()->first, stream.early.begin()->second);
    stream.early.erase(stream.early.begin());
  }
  if (stream.ends_at && stream.next == *stream.ends_at) ++stream.next;
  const std::size_t fresh = stream.in.size() - before;
  if (fresh > 0 && options_.damages) {
    const std::uint64_t drawn =
        io::keyed_hash(options_.seed, {static_cast<std::uint64_t>(Purpose::damage), stream.id, offset});
    if (options_.damages(stream.peer, offset, static_cast<std::uint32_t>(drawn % 1000))) {
      reached("stream.damaged");
      stream.in[before + (drawn >> 16) % fresh] ^= std::byte{static_cast<unsigned char>(1u << (drawn >> 61))};
    }
  }
  stream.serve();
}

void ByteStreams::reset(Stream& stream, const char* why) {
  stream.broken = why;
  stream.out.clear();
  stream.again_at = stream.silent_at = io::kNever;
  streams_.erase(Key(stream.peer, stream.id));
  auto writer = kj::mv(stream.writer);
  auto dialler = kj::mv(stream.dialler);
  if (writer.get() != nullptr) writer->reject(gone(why));
  if (dialler.get() != nullptr) dialler->reject(gone(why));
  stream.serve();
}

void ByteStreams::peer_down(io::NodeId peer) {
  std::vector<std::shared_ptr<Stream>> lost;
  for (auto at = streams_.lower_bound(Key(peer, 0)); at != streams_.end() && at->first.first == peer; ++at) {
    lost.push_back(at->second);
  }
  if (!lost.empty()) reached("stream.connection_lost");
  for (const auto& stream : lost) reset(*stream, "the connection has ended");
}

// ---- leaving

// Mostly as much as was written, and every eighth time a shred of it.
std::uint64_t ByteStreams::fragment(const Stream& stream, std::uint64_t offset) const {
  const std::uint64_t drawn =
      io::keyed_hash(options_.seed, {static_cast<std::uint64_t>(Purpose::fragment), stream.id, offset});
  switch (drawn % 8) {
    case 0: return 1 + (drawn >> 8) % 16;
    case 1: return 1 + (drawn >> 8) % 512;
    default: return kSegmentBytesMax;
  }
}

// The segment that begins there, as it is cut whenever it is sent.
void ByteStreams::emit(Stream& stream, std::uint64_t offset, io::Instant now) {
  REEL_CHECK(offset >= stream.acknowledged && offset <= stream.end());
  const std::uint64_t left = offset < stream.written ? stream.written - offset : 0;
  const std::uint64_t size = std::min(left, fragment(stream, offset));
  const bool ends = stream.closed && offset + size == stream.written;
  std::uint8_t flags = 0;
  if (stream.opener) flags |= kFromOpener;
  if (!stream.heard) flags |= kOpens;
  if (ends) flags |= kEnds;
  std::span<const std::byte> bytes;
  if (size > 0) bytes = std::span(stream.out).subspan(offset - stream.acknowledged, size);
  stream.owes_acknowledgement = false;
  stream.sent = std::max(stream.sent, offset + size + (ends ? 1 : 0));
  network_.send(stream.peer, segment_of({flags, stream.id, offset, stream.next, now, stream.echo}, bytes));
}

void ByteStreams::refuse(io::NodeId to, std::uint64_t id) {
  network_.send(to, segment_of({kReset, id, 0, 0, {}, {}}, {}));
}

void ByteStreams::flush(io::Instant now) {
  std::vector<std::shared_ptr<Stream>> over;
  for (auto& [key, kept] : streams_) {
    Stream& stream = *kept;
    if (stream.silent_at <= now || (stream.end_is_gone && stream.all_is_taken())) {
      over.push_back(kept);
      continue;
    }
    if (std::exchange(stream.speaks_first, false)) {
      emit(stream, 0, now);
      stream.again_at = now + stream.timeout;
    }
    if (stream.again_at <= now) {
      reached("stream.sent_again");
      std::uint64_t offset = stream.acknowledged;
      for (int i = 0; i < kAgainMax && (i == 0 || offset < stream.sent); ++i) {
        emit(stream, offset, now);
        if (offset >= stream.written) break;
        offset += std::min(stream.written - offset, fragment(stream, offset));
      }
      stream.timeout = std::max(stream.timeout, std::min(stream.timeout * 2, kDoubledMax));
      stream.again_at = now + stream.timeout;
    }
    std::uint64_t segments = (stream.sent - stream.acknowledged) / kSegmentBytesMax;
    const bool waits = stream.sent > stream.acknowledged;
    bool spoke = false;
    for (; stream.sent < stream.end() && segments < kWindowSegments; ++segments, spoke = true) {
      emit(stream, stream.sent, now);
    }
    if (spoke && !waits) {
      stream.again_at = now + stream.timeout;
      stream.silent_at = now + real::kSilenceMax;
    }
    if (stream.owes_acknowledgement) emit(stream, stream.sent, now);
  }
  for (const auto& stream : over) {
    if (stream->silent_at <= now) reached("stream.silent");
    reset(*stream, "the other end is silent");
  }
}

io::Instant ByteStreams::due() const {
  io::Instant due = io::kNever;
  for (const auto& [key, stream] : streams_) {
    due = std::min(due, std::min(stream->again_at, stream->silent_at));
  }
  return due;
}

}  // namespace reel::harness
