// A server's bounds against strangers and clients who mean harm.
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cstring>
#include <functional>

#include "io/real/few_descriptors_for_tests.h"
#include "io/real/rpc_fixture_for_tests.h"
#include "io/wire/samples_for_tests.h"

namespace reel::real {
namespace {

// Connected, without the loop having run.
kj::AutoCloseFd plain_socket(unsigned port) {
  kj::AutoCloseFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in to{};
  to.sin_family = AF_INET;
  to.sin_port = htons(static_cast<std::uint16_t>(port));
  to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  REEL_CHECK(::connect(socket, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0);
  return socket;
}

// A stream that at some time begins no more reads.
class Deafened final : public kj::AsyncIoStream {
 public:
  explicit Deafened(kj::Own<kj::AsyncIoStream> inner) : inner_(kj::mv(inner)) {}
  void deafen() { deaf_ = true; }
  kj::Promise<std::size_t> tryRead(void* to, std::size_t least, std::size_t most) override {
    if (deaf_) return kj::NEVER_DONE;
    return inner_->tryRead(to, least, most);
  }
  kj::Promise<void> write(const void* from, std::size_t size) override { return inner_->write(from, size); }
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) override {
    return inner_->write(pieces);
  }
  kj::Promise<void> whenWriteDisconnected() override { return inner_->whenWriteDisconnected(); }
  void shutdownWrite() override { inner_->shutdownWrite(); }

 private:
  kj::Own<kj::AsyncIoStream> inner_;
  bool deaf_ = false;
};

// What a stranger sends, and whether the server hangs up on it.
class Hostile : public Rpc {
 protected:
  bool hangs_up_on(const std::vector<std::byte>& bytes) {
    auto stream = stranger();
    bool ended = false;
    auto writing = stream->write(bytes.data(), bytes.size()).eagerlyEvaluate([](kj::Exception&&) {});
    std::vector<std::byte> sink(4096);
    const std::function<kj::Promise<void>()> drain = [&] {
      return stream->tryRead(sink.data(), 1, sink.size()).then([&](std::size_t got) -> kj::Promise<void> {
        if (got != 0) return drain();
        ended = true;
        return kj::READY_NOW;
      });
    };
    auto reading = drain().eagerlyEvaluate([&](kj::Exception&&) { ended = true; });
    return loop.run_until([&] { return ended; }, io::seconds(2));
  }
  static std::vector<std::byte> words(std::initializer_list<std::uint32_t> halves) {
    std::vector<std::byte> bytes;
    for (const std::uint32_t half : halves) {
      bytes.resize(bytes.size() + 4);
      std::memcpy(bytes.data() + bytes.size() - 4, &half, 4);
    }
    return bytes;
  }
};

TEST_F(Hostile, StrangersWhoAnnounceMuchAreHungUpOn) {
  // A header of eight bytes must not make us take gigabytes, nor a stranger more than 64 KiB.
  serve(server_options(NodeId(1)));
  EXPECT_TRUE(hangs_up_on(words({0, 0xffffffffu})));
  EXPECT_TRUE(hangs_up_on(words({0xffffffffu, 1})));
  EXPECT_TRUE(hangs_up_on(words({0, static_cast<std::uint32_t>(kStrangerBytesMax / 8)})));
  EXPECT_EQ(transport.counters().frames_refused, 3u);
  EXPECT_EQ(server->connections(), 0u);
}

TEST_F(Hostile, ManySmallMessagesOfAStrangerAddUp) {
  // Many messages below the limit must not do what one large one may not.
  serve(server_options(NodeId(1)));
  std::vector<std::byte> many;
  for (int i = 0; i < 200; ++i) {
    std::vector<std::byte> one(8 + 512);
    const std::uint32_t size = 512 / 8;
    std::memcpy(one.data() + 4, &size, 4);
    many.insert(many.end(), one.begin(), one.end());
  }
  EXPECT_TRUE(hangs_up_on(many));
}

TEST_F(Hostile, NoiseIsHungUpOn) {
  // Bytes that are no protocol at all, a lost HTTP client say, must cost one connection and nothing else.
  serve(server_options(NodeId(1)));
  wire::Draw draw(3);
  for (int i = 0; i < 30; ++i) {
    std::vector<std::byte> noise(64 + draw.below(1000));
    for (std::byte& byte : noise) byte = static_cast<std::byte>(draw.u64());
    EXPECT_TRUE(hangs_up_on(noise));
  }
  RpcRemote& calls = remote("writer");
  calls.call(NodeId(1), io::CallId(1), wire::parcel(ClientCall(StatusCall{})));
  EXPECT_TRUE(until([&] { return client.replies.size() == 1; }));
}

TEST_F(Hostile, StrangersDoNotFillTheLog) {
  // A line for each of them fills a disk, or a pipe, and then the node stands still.
  serve(server_options(NodeId(1)));
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(hangs_up_on(words({0xffffffffu, 1})));
  EXPECT_EQ(transport.counters().frames_refused, 50u);
  EXPECT_EQ(notices.size(), Transport::kNoticesMax);
}

TEST_F(Hostile, ACrowdOfStrangersDoesNotMakeOneTurn) {
  // As long as somebody waits to be accepted no timer would ring, and no heartbeat be sent.
  serve(server_options(NodeId(1)));
  std::vector<kj::AutoCloseFd> crowd;
  crowd.reserve(120);
  for (int i = 0; i < 120; ++i) crowd.push_back(plain_socket(port_));
  std::uint64_t before = 0;
  std::uint64_t most = 0;  // between two rings
  const std::function<kj::Promise<void>()> ring = [&]() -> kj::Promise<void> {
    most =
        std::max(most, transport.counters().accepted - std::exchange(before, transport.counters().accepted));
    if (before == crowd.size()) return kj::READY_NOW;
    return transport.timer().afterDelay(0 * kj::NANOSECONDS).then([&] { return ring(); });
  };
  ring().wait(loop.wait_scope());
  EXPECT_LT(most, crowd.size());
}

TEST_F(Hostile, ThePortHearsAgainWhenThereAreDescriptors) {
  // The first accept that failed was tried again, the second was not: the node never took another connection.
  serve(server_options(NodeId(1)));
  const kj::AutoCloseFd caller = plain_socket(port_);
  {
    const FewDescriptors none(0);
    ASSERT_TRUE(until([&] { return notices.size() >= 2; }));
  }
  EXPECT_TRUE(until([&] { return transport.counters().accepted == 1; }));
}

TEST_F(Hostile, AClientThatReadsNothingLosesItsConnection) {
  // Its answers would pile up without end where the host never hears of its calls; and when they go, they could take the stack along.
  RpcServerOptions options = server_options(NodeId(1));
  options.calls_max = options.held_max = 1u << 20;
  serve(options);
  // No socket: one that takes nothing is ended by the kernel after kSilenceMax, on a slow machine before the bound is reached.
  auto pipe = kj::newTwoWayPipe();
  server->accept(kj::mv(pipe.ends[0]));
  auto deaf = kj::heap<Deafened>(kj::mv(pipe.ends[1]));
  Deafened& stream = *deaf;
  raw = kj::heap<RpcConnection>(transport, kj::mv(deaf), Framing::plain);
  auto login = raw->bootstrap().castAs<schema::Reel>().loginRequest();
  login.setToken("reader");
  write(login, wire::kVersions);
  auto session = login.send().wait(loop.wait_scope()).getSession();
  stream.deafen();
  for (int round = 0; round < 2000 && notices.empty(); ++round) {
    for (int i = 0; i < 500; ++i) {
      const auto given_up = session.adminRequest().send();
    }
    static_cast<void>(loop.run_until([] { return false; }, io::milliseconds(1)));
  }
  ASSERT_EQ(notices, std::vector<std::string>{"closed a connection: it does not read its answers"});
  EXPECT_TRUE(until([&] { return server->connections() == 0; }));
}

TEST_F(Hostile, AClientThatLetsGoOfNothingLosesItsConnection) {
  // Each object, and each answer that is kept, takes a node's memory.
  RpcServerOptions options = server_options(NodeId(1));
  options.calls_max = options.held_max = 100;
  serve(options);
  const auto survives = [&](const auto& keep) {
    notices.clear();
    auto session = raw_session("reader");
    std::vector<decltype(keep(session))> kept;
    static_cast<void>(kj::runCatchingExceptions([&] {
      while (kept.size() < 300) kept.push_back(keep(session));
    }));
    return notices.empty();
  };
  const auto reader = [&](auto& session) {
    return session.readerRequest().send().wait(loop.wait_scope()).getReader();
  };
  EXPECT_TRUE(survives([&](auto& session) {
    reader(session);
    return 0;
  }));
  EXPECT_FALSE(survives(reader));
  EXPECT_FALSE(
      survives([&](auto& session) { return session.adminRequest().send().wait(loop.wait_scope()); }));
}

TEST_F(Hostile, SilentStrangersAreHungUpOn) {
  // Connections that never log in would keep their descriptors for ever.
  RpcServerOptions options = server_options(NodeId(1));
  options.login_deadline = io::milliseconds(30);
  serve(options);
  EXPECT_TRUE(hangs_up_on({}));
  EXPECT_EQ(transport.counters().logins_late, 1u);
  EXPECT_EQ(server->connections(), 0u);
}

TEST_F(Hostile, SilentStrangersMakeRoom) {
  // Connections that never log in must not use up the room of those who would.
  RpcServerOptions options = server_options(NodeId(1));
  options.strangers_max = 2;
  serve(options);
  auto first = stranger();
  auto second = stranger();
  ASSERT_TRUE(until([&] { return server->connections() == 2; }));
  RpcRemote& calls = remote("writer");  // the first one makes room for whoever comes
  calls.call(NodeId(1), io::CallId(1), wire::parcel(ClientCall(StatusCall{})));
  ASSERT_TRUE(until([&] { return host.calls.size() == 1; }));
  EXPECT_EQ(transport.counters().refused, 1u);
  ASSERT_TRUE(until([&] { return server->connections() == 1; }));
  EXPECT_EQ(transport.counters().logins_late, 1u);
}

}  // namespace
}  // namespace reel::real
