#include "io/real/transport.h"

#include <capnp/rpc.capnp.h>
#include <capnp/serialize.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>

#include "io/ports/assert.h"

namespace reel::real {
namespace {

constexpr std::size_t kStrangerBufferBytes = 4u << 10;
constexpr std::size_t kBufferBytes = 64u << 10;
// Messages from this size on are written from where they lie.
constexpr std::size_t kDirectBytes = 64u << 10;
// A writer that gets this far ahead of the socket waits.
constexpr std::size_t kOutBytesMax = 1u << 20;
// So often within a turn those who speak come before the streams.
constexpr std::uint32_t kRoundsMax = 4;

constexpr const char* kDamaged = "it differs from its checksum: the network damages what it carries";

}  // namespace

// ---- addresses

void limit_silence(kj::AsyncIoStream& stream) {
  const unsigned silence_ms = static_cast<unsigned>(kSilenceMax.ns / 1'000'000);
  const int on = 1;
  const int idle_s = 2;
  const int interval_s = 1;
  // A stream that is not a socket says "unimplemented"; it has no silence to limit.
  auto ignored = kj::runCatchingExceptions([&] {
    stream.setsockopt(IPPROTO_TCP, TCP_USER_TIMEOUT, &silence_ms, sizeof silence_ms);
    stream.setsockopt(SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    stream.setsockopt(IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
    stream.setsockopt(IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof interval_s);
  });
  (void)ignored;
}

struct SocketDialer::Lookup {
  kj::Own<kj::NetworkAddress> found;
  kj::Maybe<kj::Exception> error;
  kj::ForkedPromise<void> ended = nullptr;
};

kj::Promise<kj::Own<kj::AsyncIoStream>> SocketDialer::dial(const std::string& address) {
  std::shared_ptr<Lookup>& lookup = lookups_[address];
  if (lookup == nullptr) {
    lookup = std::make_shared<Lookup>();
    lookup->ended =
        kj::evalNow([&] { return network_.parseAddress(kj::StringPtr(address.c_str())); })
            .then([&own = *lookup](kj::Own<kj::NetworkAddress>&& found) { own.found = kj::mv(found); },
                  [&own = *lookup](kj::Exception&& error) { own.error = kj::mv(error); })
            .fork();
  }
  return lookup->ended.addBranch()
      .then([this, address, lookup]() -> kj::Promise<kj::Own<kj::AsyncIoStream>> {
        lookups_.erase(address);
        KJ_IF_MAYBE (error, lookup->error) return kj::cp(*error);
        return lookup->found->connect().attach(std::shared_ptr(lookup));
      })
      .then([](kj::Own<kj::AsyncIoStream>&& stream) {
        limit_silence(*stream);
        return kj::mv(stream);
      });
}

// ---- Transport

Transport::Transport(Reactor& reactor, Notice notice) : reactor_(reactor), notice_(std::move(notice)) {
  reactor_.add_flusher(*this);
}

Transport::~Transport() noexcept { reactor_.remove_flusher(*this); }

void Transport::mark(Outlet& outlet) {
  if (outlet.marked_) return;
  outlet.marked_ = true;
  outlets_of(outlet).push_back(&outlet);
  reactor_.request_flush();
}

void Transport::forget(Outlet& outlet) {
  for (Outlets* outlets : {&speakers_, &streams_, &flushing_}) {
    std::replace(outlets->begin(), outlets->end(), &outlet, static_cast<Outlet*>(nullptr));
  }
}

void Transport::notice_sparingly(std::string line) {
  if (timer().now() >= notices_until_) {
    if (notices_ > kNoticesMax)
      line += " (" + std::to_string(notices_ - kNoticesMax) + " such lines were left out)";
    notices_ = 0;
    notices_until_ = timer().now() + kNoticesSpan;
  }
  if (++notices_ == kNoticesMax) line += " (more of such lines within this minute are left out)";
  if (notices_ <= kNoticesMax) notice(line);
}

void Transport::count_taken(std::uint64_t bytes) {
  turn_bytes_ += bytes;
  if (turn_bytes_ >= kTurnBytesMax) await_turn();
  let_in();
}

kj::Promise<void> Transport::next_turn() {
  auto place = kj::newPromiseAndFulfiller<void>();
  waiting_.push_back(kj::mv(place.fulfiller));
  await_turn();
  return kj::mv(place.promise);
}

// A timer rings when nothing is left to do, and the loop has looked at its sockets.
void Transport::await_turn() {
  if (std::exchange(turn_awaited_, true)) return;
  turn_ = timer().afterDelay(0 * kj::NANOSECONDS).then([this] { begin_turn(); }).eagerlyEvaluate(nullptr);
}

void Transport::begin_turn() {
  turn_bytes_ = 0;
  done_turn_ = kj::mv(turn_);  // it runs now
  turn_awaited_ = false;
  let_in();
  if (!waiting_.empty()) await_turn();
}

// One after the other: whoever is let in may have nothing yet.
void Transport::let_in() {
  while (!waiting_.empty() && !waiting_.front()->isWaiting())
    waiting_.pop_front();  // their connections ended
  if (waiting_.empty() || turn_bytes_ >= kTurnBytesMax) return;
  auto first = kj::mv(waiting_.front());
  waiting_.pop_front();
  first->fulfill();
}

// What speakers say reaches their streams when the RPC system has had its turn, and that may make others speak.
void Transport::flush() {
  ++turns_;
  if (!speakers_.empty() && rounds_++ < kRoundsMax) {
    flush(speakers_);
    return reactor_.request_flush();
  }
  rounds_ = 0;
  flush(streams_);
  if (!speakers_.empty()) reactor_.request_flush();
}

void Transport::flush(Outlets& outlets) {
  REEL_CHECK(flushing_.empty());
  flushing_.swap(outlets);
  // By index: an outlet may make others die, which replaces them by nullptr here.
  for (std::size_t i = 0; i < flushing_.size(); ++i) {
    if (flushing_[i] == nullptr) continue;
    flushing_[i]->marked_ = false;
    flushing_[i]->flush();
  }
  flushing_.clear();
}

// ---- FrameMemory

// A received message in memory of exactly its size.
class LiveFrame final : public capnp::FlatArrayMessageReader, public capnp::IncomingRpcMessage {
 public:
  using Memory = std::shared_ptr<capnp::word[]>;
  LiveFrame(std::shared_ptr<FrameMemory> frames, Memory memory, std::size_t words,
            capnp::ReaderOptions limits)
      : FlatArrayMessageReader(kj::arrayPtr(memory.get(), words), limits),
        frames_(std::move(frames)),
        memory_(std::move(memory)),
        bytes_(words * sizeof(capnp::word)) {
    frames_->live_.push_back(this);
  }
  ~LiveFrame() noexcept(false) override { std::erase(frames_->live_, this); }

  capnp::AnyPointer::Reader getBody() override { return getRoot<capnp::AnyPointer>(); }
  std::size_t sizeInWords() override { return MessageReader::sizeInWords(); }

  bool holds(kj::ArrayPtr<const kj::byte> content) const {
    const auto* first = reinterpret_cast<const kj::byte*>(memory_.get());
    return content.begin() >= first && content.end() <= first + bytes_;
  }
  std::size_t bytes() const { return bytes_; }
  const Memory& memory() const { return memory_; }

 private:
  std::shared_ptr<FrameMemory> frames_;
  Memory memory_;
  std::size_t bytes_;
};

io::Bytes FrameMemory::share(kj::ArrayPtr<const kj::byte> content) const {
  const std::span<const std::byte> span = std::as_bytes(std::span(content.begin(), content.size()));
  if (span.empty()) return {};
  // The newest is the likeliest.
  for (auto frame = live_.rbegin(); frame != live_.rend(); ++frame) {
    if (!(*frame)->holds(content)) continue;
    if (span.size() * 8 < (*frame)->bytes()) break;
    return io::Bytes::kept_by((*frame)->memory(), span);
  }
  return io::Bytes::copy_of(span);
}

// ---- FrameStream, reading

FrameStream::FrameStream(Transport& transport, kj::Own<kj::AsyncIoStream> inner, bool trusted,
                         Framing framing)
    : Outlet(Kind::stream),
      transport_(transport),
      inner_(kj::mv(inner)),
      memory_(std::make_shared<FrameMemory>()),
      trusted_(trusted),
      said_(framing),
      in_(trusted ? kBufferBytes : kStrangerBufferBytes) {}

FrameStream::~FrameStream() noexcept { transport_.forget(*this); }

FrameStream::Read FrameStream::receive(capnp::ReaderOptions options) {
  if (takes_turns_ && transport_.turn_is_full()) {
    return transport_.next_turn().then([this, options] { return next(options); });
  }
  // Whoever has much to say must keep neither others waiting, nor the answers to what it has said.
  if (taken_ - rested_ >= kBufferBytes) {
    return kj::evalLater([this, options] {
      rested_ = taken_;
      return next(options);
    });
  }
  return next(options);
}

void FrameStream::authenticate(std::uint64_t frame_bytes_max) {
  REEL_CHECK(frame_bytes_max <= kFrameBytesMax);
  // A caller that logs in twice keeps the larger right.
  frame_bytes_max_ = trusted_ ? std::max(frame_bytes_max_, frame_bytes_max) : frame_bytes_max;
  trusted_ = true;
}

const char* FrameStream::refusal_of(const FrameHead& head) const {
  if (head.has_too_many_segments) return "it has too many segments";
  if (head.needed == 0 && heard_ == Framing::checked && !is_table_intact(begun())) return kDamaged;
  if (head.bytes > frame_bytes_max_) return "it is larger than allowed";
  if (!trusted_ && taken_ + head.bytes > kStrangerBytesMax) return "it is more than a stranger may send";
  return nullptr;
}

FrameStream::Read FrameStream::next(capnp::ReaderOptions options) {
  const FrameHead head = head_of_frame(begun());
  if (taken_ == 0 && head.framing == Framing::checked) heard_ = said_ = Framing::checked;
  if (const char* const refusal = refusal_of(head)) return refuse(refusal);
  if (head.needed != 0) return fill(head.needed, options);
  if (buffered() >= head.bytes) return read_rest(head.bytes, options);
  // A short rest is worth reading together with what follows it; a long one goes to its place directly.
  const bool fits = head.bytes <= in_.size();
  if (fits && head.bytes - buffered() <= in_.size() / 4) return fill(head.bytes, options);
  return read_rest(head.bytes, options);
}

FrameStream::Read FrameStream::fill(std::size_t wanted, capnp::ReaderOptions options) {
  if (begin_ != 0) {
    std::memmove(in_.data(), in_.data() + begin_, buffered());
    end_ -= begin_;
    begin_ = 0;
  }
  if (trusted_ && in_.size() < kBufferBytes) in_.resize(kBufferBytes);
  REEL_CHECK(wanted > end_ && wanted <= in_.size());
  const std::size_t missing = wanted - end_;
  return kj::evalNow([&] { return inner_->tryRead(in_.data() + end_, missing, in_.size() - end_); })
      .then([this, missing, options](std::size_t got) -> Read {
        received(got);
        end_ += got;
        if (got >= missing) return next(options);
        if (buffered() == 0) return Message(nullptr);
        return KJ_EXCEPTION(DISCONNECTED, "the connection ended in the middle of a message");
      });
}

FrameStream::Read FrameStream::read_rest(std::uint64_t bytes, capnp::ReaderOptions options) {
  const std::size_t words = bytes / sizeof(capnp::word);
  // Pointers may share a target, and a list of nothing may have any length: reading a small message could take for ever, and
  // copying it all memory.
  constexpr std::uint64_t kReadingsMax = 8;
  constexpr std::uint64_t kWordsMore = 1024;
  if (!trusted_ || takes_turns_) {
    options.traversalLimitInWords =
        std::min<std::uint64_t>(options.traversalLimitInWords, kReadingsMax * words + kWordsMore);
  }
  auto memory = std::make_shared_for_overwrite<capnp::word[]>(words);
  auto* to = reinterpret_cast<std::byte*>(memory.get());
  const std::size_t have = std::min<std::size_t>(buffered(), bytes);
  std::memcpy(to, in_.data() + begin_, have);
  begin_ += have;
  taken_ += bytes;
  const auto finish = [this, memory, words, options]() -> Read {
    if (heard_ == Framing::checked && !are_segments_intact(std::as_bytes(std::span(memory.get(), words))))
      return refuse(kDamaged);
    auto frame = kj::heap<LiveFrame>(memory_, memory, words, options);
    if (takes_turns_ && !take_of_caller(*frame, words * sizeof(capnp::word)))
      return refuse("its answers were to stay here");
    return Message(kj::Own<capnp::IncomingRpcMessage>(kj::mv(frame)));
  };
  if (have == bytes) return finish();
  const std::size_t missing = bytes - have;
  return kj::evalNow([&] { return inner_->tryRead(to + have, missing, missing); })
      .then([this, missing, finish](std::size_t got) -> Read {
        received(got);
        if (got < missing)
          return KJ_EXCEPTION(DISCONNECTED, "the connection ended in the middle of a message");
        return finish();
      });
}

// False: a call asks for its results to be kept for another call. Nobody of ours does, and nothing bounds them.
bool FrameStream::take_of_caller(capnp::MessageReader& message, std::uint64_t bytes) {
  constexpr std::uint64_t kCallBytes = 1024;  // what a small one costs beside its bytes
  transport_.count_taken(bytes + kCallBytes);
  bool keeps = false;
  // What is no message at all is the RPC system's to refuse.
  [[maybe_unused]] const auto unreadable = kj::runCatchingExceptions([&] {
    const auto root = message.getRoot<capnp::rpc::Message>();
    if (root.isCall() || root.isBootstrap()) ++open_calls_;
    if (root.isFinish() && open_calls_ > 0) --open_calls_;
    keeps = root.isCall() && !root.getCall().getSendResultsTo().isCaller();
  });
  if (watcher_) watcher_();
  return !keeps;
}

FrameStream::Read FrameStream::refuse(const char* why) {
  ++transport_.counters().frames_refused;
  transport_.notice_sparingly(std::string("closed a connection: its message was refused, ") + why);
  return KJ_EXCEPTION(FAILED, "message refused", why);
}

void FrameStream::received(std::size_t bytes) {
  transport_.counters().bytes_received += bytes;
  transport_.note_activity();
}

// ---- FrameStream, writing

bool FrameStream::say(Segments segments) {
  if (broken_ != nullptr) return true;  // nobody hears it
  const std::size_t bytes = frame_bytes(segments, said_);
  if (bytes >= kDirectBytes || out_.size() + bytes >= kOutBytesMax) return false;
  append_frame(out_, segments, said_);
  transport_.mark(*this);
  return true;
}

kj::Promise<void> FrameStream::say_large(Segments segments) {
  KJ_IF_MAYBE (exception, broken_) return kj::cp(*exception);
  if (say(segments)) return kj::READY_NOW;
  return write_directly(segments);
}

void FrameStream::flush() {
  if (writing_ || out_.empty() || write_at_once()) return;
  write_task_ = write_out().eagerlyEvaluate([this](kj::Exception&& exception) { fail(kj::mv(exception)); });
}

// Mostly a socket takes all of it. What it does not take, and every error, is left to the stream.
bool FrameStream::write_at_once() {
  KJ_IF_MAYBE (socket, inner_->getFd()) {
    const ssize_t size = ::send(*socket, out_.data(), out_.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (size <= 0) return false;
    const auto sent = static_cast<std::size_t>(size);
    transport_.counters().bytes_sent += sent;
    ++transport_.counters().writes;
    if (sent < out_.size()) {
      out_.erase(out_.begin(), out_.begin() + size);
      return false;
    }
    out_.clear();
    written();
    return true;
  }
  return false;
}

void FrameStream::written() {
  KJ_IF_MAYBE (waiter, idle_) {
    (*waiter)->fulfill();
    idle_ = nullptr;
  }
}

kj::Promise<void> FrameStream::write_out() {
  REEL_CHECK(!writing_ && !out_.empty());
  writing_ = true;
  flushing_.swap(out_);
  transport_.counters().bytes_sent += flushing_.size();
  ++transport_.counters().writes;
  // evalNow: a socket that is already broken throws here, instead of giving a broken promise.
  return kj::evalNow([this] { return inner_->write(flushing_.data(), flushing_.size()); }).then([this] {
    flushing_.clear();
    writing_ = false;
    written();
    if (!out_.empty()) transport_.mark(*this);
  });
}

kj::Promise<void> FrameStream::write_directly(Segments segments) {
  if (writing_) return until_idle().then([this, segments] { return write_directly(segments); });
  writing_ = true;
  flushing_.swap(out_);
  append_table(flushing_, segments, said_);
  const bool is_checked = said_ == Framing::checked;
  auto pieces = kj::heapArray<kj::ArrayPtr<const kj::byte>>(segments.size() + (is_checked ? 2 : 1));
  pieces[0] = kj::arrayPtr(reinterpret_cast<const kj::byte*>(flushing_.data()), flushing_.size());
  for (std::size_t i = 0; i < segments.size(); ++i) pieces[i + 1] = segments[i].asBytes();
  if (is_checked) {
    direct_checksum_ = frame_checksum(segments);
    pieces.back() = kj::arrayPtr(&direct_checksum_, 1).asBytes();
  }
  for (const auto& piece : pieces) transport_.counters().bytes_sent += piece.size();
  ++transport_.counters().writes;
  auto writing = kj::evalNow([&] { return inner_->write(pieces); });
  return writing.attach(kj::mv(pieces))
      .then(
          [this] {
            flushing_.clear();
            writing_ = false;
            if (!out_.empty()) transport_.mark(*this);
          },
          [this](kj::Exception&& exception) { kj::throwRecoverableException(fail(kj::mv(exception))); });
}

kj::Promise<void> FrameStream::until_idle() {
  KJ_IF_MAYBE (exception, broken_) return kj::cp(*exception);
  if (!writing_ && out_.empty()) return kj::READY_NOW;
  // The RPC system says one message after the other, so there is one to wait.
  REEL_CHECK(idle_ == nullptr);
  auto waiting = kj::newPromiseAndFulfiller<void>();
  idle_ = kj::mv(waiting.fulfiller);
  return kj::mv(waiting.promise);
}

kj::Exception FrameStream::fail(kj::Exception&& exception) {
  KJ_IF_MAYBE (waiter, idle_) {
    (*waiter)->reject(kj::cp(exception));
    idle_ = nullptr;
  }
  if (broken_ == nullptr) broken_ = kj::cp(exception);
  // The reader learns of it too, else a connection that is only listened to would never end. A socket that is
  // already gone refuses, which is just as well.
  auto ignored = kj::runCatchingExceptions([this] { inner_->abortRead(); });
  (void)ignored;
  return kj::mv(exception);
}

kj::Promise<void> FrameStream::end() {
  return until_idle().then([this]() -> kj::Promise<void> {
    if (writing_ || !out_.empty()) return end();
    inner_->shutdownWrite();
    return kj::READY_NOW;
  });
}

}  // namespace reel::real
