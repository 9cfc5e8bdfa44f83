// Programs of different versions of the protocol on one connection.
#include <gtest/gtest.h>

#include "io/real/rpc_fixture_for_tests.h"
#include "io/wire/codec.h"

namespace reel::real {
namespace {

PeerMessage from_a_full_disk() {
  PeerMessage message;
  message.group = GroupId(1);
  message.term = Term(3);
  AppendReply reply;
  reply.accepted = true;
  reply.lacks_space = true;
  message.body = reply;
  message.wall.ns = 1'700'000'000'000'000'000;
  return message;
}

TEST_F(Rpc, AnOlderPeerIsToldOnlyWhatItKnows) {
  // A peer that was not upgraded yet would hang up on a newer field again and again, and be out of the quorum.
  RpcServerOptions older = server_options(NodeId(1));
  older.versions = {1, 1};
  serve(older);
  RpcNetwork& peers = network(NodeId(2));
  peers.set_peer(NodeId(1), address());
  ASSERT_TRUE(until([&] { return sender.ups.size() == 1; }));
  const PeerMessage message = from_a_full_disk();
  const PeerMessage older_one = wire::said_in(1, message).value();
  const PeerMessage unknown{GroupId(1), Term(3), {}, LowWaterNotice{TxnId(4)}};
  peers.send(NodeId(1), wire::parcel(PeerBatch{{message, unknown, older_one}}));
  ASSERT_TRUE(until([&] { return host.messages() == 2; }));
  const PeerBatch expected{{older_one, older_one}};
  EXPECT_EQ(host.received[0].parcel.get<PeerBatch>(), expected);
  ASSERT_EQ(notices.size(), 1u);
  EXPECT_NE(notices[0].find("speaks version 1 of the protocol, older than"), std::string::npos) << notices[0];
  // When it has been upgraded it is told everything.
  stop_serving();
  ASSERT_TRUE(until([&] { return sender.downs.size() == 1; }));
  host.received.clear();
  serve(server_options(NodeId(1)), port_);
  ASSERT_TRUE(until([&] { return sender.ups.size() == 2; }));
  peers.send(NodeId(1), wire::parcel(PeerBatch{{message}}));
  ASSERT_TRUE(until([&] { return host.messages() == 1; }));
  EXPECT_EQ(host.received[0].parcel.get<PeerBatch>().messages[0], message);
}

TEST_F(Rpc, WhatTheAgreedVersionDoesNotHaveIsRefused) {
  // Where the newer version is understood anyway, a peer that says too much would only be found out by older nodes.
  serve(server_options(NodeId(1)));
  auto link = raw_link(2);  // says nothing of versions: it speaks the first
  auto request = link.deliverRequest();
  auto batch = request.initBatch();
  write(batch.initMessages(1)[0], from_a_full_disk());
  batch.setChecksum(wire::checksum_of(from_a_full_disk(), 0));
  auto sending = request.send().ignoreResult().eagerlyEvaluate([](kj::Exception&&) {});
  ASSERT_TRUE(until([&] { return transport.counters().frames_refused == 1; }));
  EXPECT_TRUE(host.received.empty());
}

TEST_F(Rpc, WithoutACommonVersionBothSidesHearWhy) {
  // An operator who skips a release must read so, not look for a broken network.
  RpcServerOptions later = server_options(NodeId(1));
  later.versions = {4, 5};
  serve(later);
  const std::string why = "the node speaks versions 4 to 5 of the protocol, and its caller versions 1 to 3";
  RpcRemote& calls = remote("writer");
  calls.call(NodeId(1), io::CallId(1), wire::parcel(ClientCall(StatusCall{})));
  ASSERT_TRUE(until([&] { return client.replies.size() == 1; }));
  EXPECT_EQ(std::get<CallError>(client.replies[0].reply).code, ErrorCode::no_common_version);
  EXPECT_NE(calls.last_error(NodeId(1)).find(why), std::string::npos) << calls.last_error(NodeId(1));
  const auto found = calls.discover({address()}).wait(loop.wait_scope());
  EXPECT_TRUE(found.front().incompatible);
  EXPECT_FALSE(found.front().unauthorized);
  RpcNetwork& peers = network(NodeId(2));
  peers.set_peer(NodeId(1), address());
  ASSERT_TRUE(until([&] { return !peers.last_error(NodeId(1)).empty(); }));
  EXPECT_NE(peers.last_error(NodeId(1)).find(why), std::string::npos) << peers.last_error(NodeId(1));
  EXPECT_TRUE(sender.ups.empty());
  EXPECT_TRUE(host.calls.empty());
}

// Nodes of the first version name it, whatever their callers speak.
class FirstDoor final : public schema::Door::Server {
 protected:
  kj::Promise<void> login(schema::Reel::Server::LoginContext context) override {
    context.getResults().initNode().setSchemaVersion(1);
    return kj::READY_NOW;
  }
  kj::Promise<void> login(schema::PeerEntrance::Server::LoginContext context) override {
    context.getResults().setPeers(kj::heap<FirstPeers>());
    return kj::READY_NOW;
  }

 private:
  struct FirstPeers final : schema::Peers::Server {
    kj::Promise<void> link(LinkContext context) override {
      auto self = context.getResults().initSelf();
      self.setNode(1);
      self.setSchemaVersion(1);
      return kj::READY_NOW;
    }
  };
};

class FirstNode final : public Dialer {
 public:
  explicit FirstNode(Transport& transport) : transport_(transport) {}
  kj::Promise<kj::Own<kj::AsyncIoStream>> dial(const std::string&) override {
    auto pipe = kj::newTwoWayPipe();
    connections_.push_back(kj::heap<RpcConnection>(transport_, kj::mv(pipe.ends[0]),
                                                   schema::Door::Client(kj::heap<FirstDoor>())));
    return kj::mv(pipe.ends[1]);
  }

 private:
  Transport& transport_;
  std::vector<kj::Own<RpcConnection>> connections_;
};

TEST_F(Rpc, ANodeThatAsksNobodyIsJudgedByItsAnswer) {
  // It would be told what it does not know, and hang up.
  FirstNode first(transport);
  RpcRemoteOptions calling;
  calling.versions = {2, 3};
  RpcRemote calls(transport, first, calling);
  EXPECT_TRUE(calls.discover({"first"}).wait(loop.wait_scope()).front().incompatible);
  RpcNetworkOptions speaking;
  speaking.self = NodeId(2);
  speaking.versions = {2, 3};
  RpcNetwork peers(transport, first, speaking);
  peers.set_peer(NodeId(1), "first");
  ASSERT_TRUE(until([&] { return !peers.last_error(NodeId(1)).empty(); }));
  EXPECT_NE(peers.last_error(NodeId(1)).find("the node speaks version 1 "), std::string::npos)
      << peers.last_error(NodeId(1));
}

}  // namespace
}  // namespace reel::real
