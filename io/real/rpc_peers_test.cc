// Links between nodes, over real loopback sockets.
#include <gtest/gtest.h>

#include <functional>

#include "io/real/rpc_fixture_for_tests.h"
#include "io/wire/limits.h"
#include "io/wire/samples_for_tests.h"

namespace reel::real {
namespace {

TEST_F(Rpc, PeersMessagesArriveInOrderAndBatched) {
  // A message lost, changed or overtaken on a healthy link would look like a faulty peer; one call each would
  // cap it.
  serve(server_options(NodeId(1)));
  RpcNetwork& peers = network(NodeId(2));
  peers.set_peer(NodeId(1), address());
  ASSERT_TRUE(until([&] { return sender.ups.size() == 1; }));
  EXPECT_TRUE(peers.connected(NodeId(1)));
  std::vector<PeerMessage> sent;
  const std::uint64_t writes = transport.counters().writes;
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    const PeerBatch batch = wire::sample_batch(seed);
    for (const PeerMessage& message : batch.messages) sent.push_back(message);
    peers.send(NodeId(1), wire::parcel(batch));
  }
  ASSERT_TRUE(until([&] { return host.messages() == sent.size(); }));
  EXPECT_EQ(host.received.size(), 1u);  // one turn, one batch
  EXPECT_LE(transport.counters().writes - writes, 4u);
  EXPECT_EQ(host.received[0].from, NodeId(2));
  EXPECT_EQ(host.received[0].parcel.get<PeerBatch>().messages, sent);
  EXPECT_EQ(transport.counters().peer_messages_dropped, 0u);
}

TEST_F(Rpc, TheWindowOpensAgain) {
  // Returns of a peer's calls are collected; if some were kept, the sender would fall silent once its window is
  // full.
  serve(server_options(NodeId(1)));
  RpcNetwork& peers = network(NodeId(2));
  peers.set_peer(NodeId(1), address());
  ASSERT_TRUE(until([&] { return sender.ups.size() == 1; }));
  const std::string block(kWindowBytes / 16, 'w');
  for (std::size_t turn = 1; turn <= 64; ++turn) {  // four windows, in large pieces
    peers.send(NodeId(1), io::parcel_of(Bytes::copy_of(block)));
    ASSERT_TRUE(until([&] { return host.received.size() == turn; })) << turn;
  }
  for (std::size_t turn = 1; turn <= 300; ++turn) {  // more calls than are collected, in small ones
    peers.send(NodeId(1), io::parcel_of(Bytes::copy_of(std::string_view("small"))));
    ASSERT_TRUE(until([&] { return host.received.size() == 64 + turn; })) << turn;
  }
  for (std::size_t i = 0; i < 40; ++i) peers.send(NodeId(1), io::parcel_of(Bytes::copy_of(block)));
  ASSERT_TRUE(until([&] { return host.received.size() == 404; }));  // more than a window at once
  EXPECT_EQ(transport.counters().peer_messages_dropped, 0u);
}

TEST_F(Rpc, LargeEntriesAndOpaqueParcelsPass) {
  // The largest legal message must not be refused by our own limits; a program's own bytes keep their place
  // in line.
  serve(server_options(NodeId(1)));
  RpcNetwork& peers = network(NodeId(2));
  peers.set_peer(NodeId(1), address());
  ASSERT_TRUE(until([&] { return sender.ups.size() == 1; }));
  PeerMessage message;
  message.group = GroupId(1);
  message.term = Term(3);
  AppendRequest request;
  for (std::uint64_t i = 1; i <= 2; ++i) {
    Entry entry;
    entry.payload = Bytes::copy_of(std::string(kEntryBytesMax, static_cast<char>('a' + i)));
    entry.identity.term = Term(1);
    entry.identity.index = Index(i);
    entry.identity.kind = EntryKind::transactions;
    entry.identity.size = kEntryBytesMax;
    entry.identity.checksum = io::checksum(entry.payload.span());
    request.entries.push_back(entry);
  }
  message.body = request;
  peers.send(NodeId(1), wire::parcel(PeerBatch{{message}}));
  peers.send(NodeId(1), io::parcel_of(Bytes::copy_of(std::string_view("between"))));
  peers.send(NodeId(1), wire::parcel(PeerBatch{{message, message}}));
  ASSERT_TRUE(until([&] { return host.messages() == 4; }));
  EXPECT_EQ(host.received[0].parcel.get<PeerBatch>().messages[0], message);
  EXPECT_EQ(host.received[1].parcel.get<Bytes>().text(), "between");
  EXPECT_EQ(transport.counters().frames_refused, 0u);
}

TEST_F(Rpc, LinksComeBackAfterTheirPeerRestarts) {
  // Without a new connection, and word of it, Raft would wait for answers to messages that were lost.
  serve(server_options(NodeId(1)));
  RpcNetwork& peers = network(NodeId(2));
  peers.set_peer(NodeId(1), address());
  ASSERT_TRUE(until([&] { return sender.ups.size() == 1; }));
  stop_serving();
  ASSERT_TRUE(until([&] { return sender.downs.size() == 1; }));
  EXPECT_EQ(sender.downs[0], sender.ups[0]);
  peers.send(NodeId(1), wire::parcel(wire::sample_batch(1)));  // nobody is there
  EXPECT_GT(transport.counters().peer_messages_dropped, 0u);
  settle();
  serve(server_options(NodeId(1)), port_);
  ASSERT_TRUE(until([&] { return sender.ups.size() == 2; }));
  EXPECT_NE(sender.ups[1], sender.ups[0]);
  peers.send(NodeId(1), wire::parcel(wire::sample_batch(2)));
  ASSERT_TRUE(until([&] { return !host.received.empty(); }));
  EXPECT_EQ(host.received[0].parcel.get<PeerBatch>(), wire::sample_batch(2));
}

TEST_F(Rpc, OneLinePerOutage) {
  // A line per attempt would bury what matters; a line for each short break would cry wolf at every start.
  serve(server_options(NodeId(1)));
  const std::string old = address();
  stop_serving();
  RpcNetworkOptions options;
  options.self = NodeId(2);
  options.cluster = kCluster;
  options.token = "peers";
  options.backoff_min = options.backoff_max = io::milliseconds(5);
  options.notice_after = io::milliseconds(300);
  RpcNetwork peers(transport, dialer, options);
  peers.attach(&sender);
  const kj::TimePoint begun = transport.timer().now();
  peers.set_peer(NodeId(1), old);
  ASSERT_TRUE(until([&] { return !notices.empty(); }));
  EXPECT_GE((transport.timer().now() - begun) / kj::NANOSECONDS, options.notice_after.ns);
  (void)loop.run_until([] { return false; }, io::milliseconds(100));
  ASSERT_EQ(notices.size(), 1u);
  EXPECT_NE(notices[0].find(old), std::string::npos);
  // The next outage is another one.
  serve(server_options(NodeId(1)), port_);
  ASSERT_TRUE(until([&] { return sender.ups.size() == 1; }));
  transport.timer().afterDelay(options.notice_after.ns * kj::NANOSECONDS).wait(loop.wait_scope());
  stop_serving();
  ASSERT_TRUE(until([&] { return notices.size() == 2; }));
}

// Whose first name server is dead.
class SlowNames final : public kj::Network {
 public:
  SlowNames(kj::Network& inner, kj::Timer& timer) : inner_(inner), timer_(timer) {}
  kj::Promise<kj::Own<kj::NetworkAddress>> parseAddress(kj::StringPtr address, unsigned port) override {
    return timer_.afterDelay(500 * kj::MILLISECONDS).then([this, address = kj::str(address), port] {
      return inner_.parseAddress(address, port);
    });
  }
  kj::Own<kj::NetworkAddress> getSockaddr(const void*, unsigned) override { KJ_UNREACHABLE; }
  kj::Own<kj::Network> restrictPeers(kj::ArrayPtr<const kj::StringPtr>,
                                     kj::ArrayPtr<const kj::StringPtr>) override {
    KJ_UNREACHABLE;
  }

 private:
  kj::Network& inner_;
  kj::Timer& timer_;
};

TEST_F(Rpc, APeerIsReachedThoughItsNameTakesLongerThanAnAttempt) {
  // Each attempt would begin the lookup anew, and give it up.
  serve(server_options(NodeId(1)));
  SlowNames names(loop.io().provider->getNetwork(), transport.timer());
  SocketDialer slow(names);
  RpcNetworkOptions options;
  options.self = NodeId(2);
  options.cluster = kCluster;
  options.token = "peers";
  options.connect_timeout = io::milliseconds(200);
  options.backoff_max = io::milliseconds(50);
  RpcNetwork peers(transport, slow, options);
  peers.attach(&sender);
  peers.set_peer(NodeId(1), address());
  EXPECT_TRUE(until([&] { return !sender.ups.empty(); }));
}

TEST_F(Rpc, StrangePeersAreRefused) {
  // A node of another cluster, with another's id, or without the token must not get a word into consensus.
  serve(server_options(NodeId(1)));
  const auto expect_refusal = [&](RpcNetwork& peers, NodeId peer, const char* why) {
    peers.set_peer(peer, address());
    EXPECT_TRUE(until([&] { return peers.last_error(peer).contains(why); }))
        << why << ": " << peers.last_error(peer);
  };
  expect_refusal(network(NodeId(2), "writer"), NodeId(1), "token");
  expect_refusal(network(NodeId(2), "peers", io::ClusterId(78)), NodeId(1), "another cluster");
  expect_refusal(network(NodeId(1)), NodeId(3), "same id");
  expect_refusal(network(NodeId(2)), NodeId(3), "another node");
  settle();
  EXPECT_TRUE(sender.ups.empty());
}

TEST_F(Rpc, TheNewerLinkOfAPeerReplacesTheOlder) {
  // A half-open connection of an earlier life must not deliver beside the new one for ever.
  serve(server_options(NodeId(1)));
  network(NodeId(2)).set_peer(NodeId(1), address());
  ASSERT_TRUE(until([&] { return sender.ups.size() == 1; }));
  RecordingHost other;
  RpcNetworkOptions options;
  options.self = NodeId(2);
  options.cluster = kCluster;
  options.token = "peers";
  RpcNetwork newer(transport, dialer, options);
  newer.attach(&other);
  newer.set_peer(NodeId(1), address());
  ASSERT_TRUE(until([&] { return sender.downs.size() == 1 && other.ups.size() == 1; }));
}

TEST_F(Rpc, AFullQueueDropsTheNewestAndCounts) {
  // A slow peer must cost a bounded amount of memory, and what was accepted must still arrive in order.
  serve(server_options(NodeId(1)));
  RpcNetworkOptions options;
  options.self = NodeId(2);
  options.cluster = kCluster;
  options.token = "peers";
  options.queue_messages_max = 10;
  RpcNetwork peers(transport, dialer, options);
  peers.attach(&sender);
  peers.set_peer(NodeId(1), address());
  ASSERT_TRUE(until([&] { return sender.ups.size() == 1; }));
  wire::Draw draw(1);
  std::vector<PeerMessage> sent;
  for (int i = 0; i < 25; ++i) {
    sent.push_back(wire::sample_message(draw, 0));
    peers.send(NodeId(1), wire::parcel(PeerBatch{{sent.back()}}));
  }
  EXPECT_EQ(transport.counters().peer_messages_dropped, 15u);
  ASSERT_TRUE(until([&] { return host.messages() == 10; }));
  sent.resize(10);
  EXPECT_EQ(host.received[0].parcel.get<PeerBatch>().messages, sent);
}

TEST_F(Rpc, PeersThatBreakARuleLoseTheirConnection) {
  // A batch whose checksum or shape is wrong must neither reach the core nor be followed by another.
  serve(server_options(NodeId(1)));
  const auto breaks = [&](const std::function<void(schema::PeerBatch::Builder)>& fill) {
    const std::uint64_t before = transport.counters().frames_refused;
    auto link = raw_link(2);
    auto request = link.deliverRequest();
    fill(request.initBatch());
    auto sending = request.send().ignoreResult().eagerlyEvaluate([](kj::Exception&&) {});
    bool gone = false;
    auto watching = raw->on_disconnect().then([&] { gone = true; }).eagerlyEvaluate([&](kj::Exception&&) {
      gone = true;
    });
    EXPECT_TRUE(until([&] { return gone; }));
    return transport.counters().frames_refused - before;
  };
  const auto wrong_sum = [](schema::PeerBatch::Builder batch) {
    batch.initMessages(1)[0].setTimeoutNow();
    batch.setChecksum(1);
  };
  const auto too_many = [](schema::PeerBatch::Builder batch) {
    batch.initMessages(kPeerBatchMessagesMax + 1);
  };
  const auto gap = [](schema::PeerBatch::Builder batch) {
    batch.initMessages(1)[0].initAppendRequest().initEntries(1)[0].initId().setIndex(7);
  };
  EXPECT_EQ(breaks(wrong_sum), 1u);
  EXPECT_EQ(breaks(too_many), 1u);
  EXPECT_EQ(breaks(gap), 1u);
  EXPECT_TRUE(host.received.empty());
}

}  // namespace
}  // namespace reel::real
