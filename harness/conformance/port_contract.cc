// The contracts of io::Clock, io::Network, io::Service and io::Remote (their headers) as a list of rules, written against the
// ports alone. What may differ between worlds (how long something takes, whether what was sent without a connection arrives)
// is not in it.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "harness/conformance/port_world.h"

namespace reel::harness {
namespace {

constexpr io::Duration kLimit = io::seconds(10);
constexpr io::Duration kMoment = io::milliseconds(60);

io::Clock& clock_of(PortWorld& world, std::size_t who) { return world.host(who).ports->clock; }
io::Instant time_of(PortWorld& world, std::size_t who) { return clock_of(world, who).now().monotonic; }

void pass(PortWorld& world, io::Duration time) {
  (void)world.run_until([] { return false; }, time);
}

void say(PortWorld& world, std::size_t from, std::size_t to, std::string_view text) {
  world.host(from).ports->network.send(id_of(to), io::parcel_of(io::Bytes::copy_of(text)));
}

// A connection is there once something that was said comes through.
void connect(PortWorld& world, std::size_t from, std::size_t to) {
  ContractHost& host = world.host(to);
  const std::size_t before = host.messages.size();
  for (int i = 0; i < 200 && host.messages.size() == before; ++i) {
    say(world, from, to, "hello");
    (void)world.run_until([&] { return host.messages.size() > before; }, io::milliseconds(50));
  }
  ASSERT_GT(host.messages.size(), before) << "nothing that was said was ever heard";
  pass(world, kMoment);  // whatever else was said before arrives, too
  host.messages.clear();
}

// ---- the clock ----

// Time that goes back would end leases early, or late.
void time_never_goes_back(PortWorld& world) {
  io::Instant last = time_of(world, 0);
  for (int i = 0; i < 200; ++i) {
    pass(world, io::microseconds(50));
    const io::Instant now = time_of(world, 0);
    EXPECT_GE(now, last);
    last = now;
  }
}

void an_alarm_is_late_perhaps_and_early_never(PortWorld& world) {
  ContractHost& host = world.host(0);
  for (const std::int64_t us : {0, 1, 70, 900, 5000, 20000}) {
    host.wakes.clear();
    const io::Instant wanted = time_of(world, 0) + io::microseconds(us);
    clock_of(world, 0).wake_at(wanted);
    ASSERT_TRUE(world.run_until([&] { return !host.wakes.empty(); }, kLimit)) << us << " us";
    EXPECT_GE(host.wakes.front(), wanted);
  }
}

// A host that was woken once for each time that it asked would work for alarms that it had put off.
void a_later_alarm_replaces_an_earlier_one(PortWorld& world) {
  ContractHost& host = world.host(0);
  const io::Instant start = time_of(world, 0);
  clock_of(world, 0).wake_at(start + io::milliseconds(5));
  clock_of(world, 0).wake_at(start + io::milliseconds(40));
  ASSERT_TRUE(world.run_until([&] { return !host.wakes.empty(); }, kLimit));
  EXPECT_GE(host.wakes.front(), start + io::milliseconds(40));
  host.wakes.clear();
  clock_of(world, 0).wake_at(time_of(world, 0) + io::seconds(30));
  clock_of(world, 0).wake_at(time_of(world, 0) + io::milliseconds(1));
  ASSERT_TRUE(world.run_until([&] { return !host.wakes.empty(); }, kLimit));
  pass(world, kMoment);
  EXPECT_EQ(host.wakes.size(), 1u) << "one alarm rings once";
}

void an_alarm_that_is_never_does_not_ring(PortWorld& world) {
  ContractHost& host = world.host(0);
  clock_of(world, 0).wake_at(time_of(world, 0) + io::milliseconds(5));
  clock_of(world, 0).wake_at(io::kNever);
  pass(world, kMoment);
  EXPECT_TRUE(host.wakes.empty());
}

// A host that is entered while it sets its alarm would find itself in the middle of a step.
void an_alarm_for_the_past_rings_soon_and_never_inside_of_the_host(PortWorld& world) {
  ContractHost& host = world.host(0);
  host.at_wake = [&] {
    if (host.wakes.size() < 5) clock_of(world, 0).wake_at(time_of(world, 0) - io::seconds(1));
  };
  clock_of(world, 0).wake_at(io::Instant{});
  EXPECT_TRUE(host.wakes.empty());
  ASSERT_TRUE(world.run_until([&] { return host.wakes.size() == 5; }, kLimit));
  pass(world, kMoment);
  EXPECT_EQ(host.wakes.size(), 5u);
}

// Without anything to do a world could stand still, and timeouts would never come.
void time_passes_while_nothing_happens(PortWorld& world) {
  const io::Now before = clock_of(world, 0).now();
  clock_of(world, 0).wake_at(before.monotonic + io::milliseconds(50));
  ASSERT_TRUE(world.run_until([&] { return !world.host(0).wakes.empty(); }, kLimit));
  const io::Now after = clock_of(world, 0).now();
  EXPECT_GE(after.monotonic - before.monotonic, io::milliseconds(50));
  // The two clocks of a machine may drift apart by what the wall clock may be wrong, and jump by no more.
  const io::Duration apart = {(after.wall.ns - before.wall.ns) - (after.monotonic.ns - before.monotonic.ns)};
  const io::Duration error = before.wall_error + after.wall_error + io::milliseconds(50);
  EXPECT_LE(std::abs(apart.ns), error.ns);
}

// ---- the network ----

void what_was_said_arrives_whole_and_unchanged(PortWorld& world) {
  connect(world, 0, 1);
  std::vector<std::string> texts = {"", "x", std::string(4096, 'y')};
  std::string large;
  for (int i = 0; i < 300'000; ++i) large += static_cast<char>('a' + i % 23);
  texts.push_back(large);
  for (const std::string& text : texts) say(world, 0, 1, text);
  ContractHost& host = world.host(1);
  ASSERT_TRUE(world.run_until([&] { return host.messages.size() == texts.size(); }, kLimit));
  for (std::size_t i = 0; i < texts.size(); ++i) {
    EXPECT_EQ(host.messages[i].from, id_of(0));
    EXPECT_TRUE(host.messages[i].text == texts[i]) << "message " << i;
  }
}

// Raft's followers would refuse, and leaders send again, what arrives in another order.
void order_holds_per_direction_within_a_connection(PortWorld& world) {
  connect(world, 0, 1);
  connect(world, 2, 1);
  constexpr int kMessages = 300;
  for (int i = 0; i < kMessages; ++i) {
    say(world, 0, 1, std::to_string(i));
    say(world, 2, 1, std::to_string(i));
    if (i % 50 == 0) pass(world, io::microseconds(100));
  }
  ContractHost& host = world.host(1);
  ASSERT_TRUE(world.run_until([&] { return host.messages.size() == std::size_t{2} * kMessages; }, kLimit));
  std::map<io::NodeId, int> next;
  for (const ContractHost::Message& message : host.messages) {
    EXPECT_EQ(message.text, std::to_string(next[message.from]++)) << "from node " << message.from.value;
  }
}

// Who answers inside of on_received() would be entered again by what that answer causes.
void hosts_that_answer_at_once_are_not_entered_twice(PortWorld& world) {
  connect(world, 0, 1);
  connect(world, 1, 0);
  for (const std::size_t who : {0, 1}) {
    world.host(who).at_message = [&world, who](const ContractHost::Message& message) {
      const int count = std::stoi(message.text);
      if (count > 0) say(world, who, 1 - who, std::to_string(count - 1));
      world.host(who).ports->clock.wake_at(world.host(who).ports->clock.now().monotonic);
    };
  }
  say(world, 0, 1, "100");
  ASSERT_TRUE(world.run_until(
      [&] { return world.host(0).messages.size() + world.host(1).messages.size() == 101; }, kLimit));
}

void what_is_said_to_nobody_is_dropped(PortWorld& world) {
  world.host(0).ports->network.send(io::NodeId(77), io::parcel_of(io::Bytes::copy_of("lost")));
  pass(world, kMoment);
  for (std::size_t who = 0; who < kContractParticipants; ++who) EXPECT_TRUE(world.host(who).messages.empty());
}

// A leader that is not told would wait for answers that are lost.
void a_peer_that_ends_goes_down_and_comes_back_as_another_connection(PortWorld& world) {
  connect(world, 0, 1);
  ContractHost& host = world.host(0);
  ASSERT_TRUE(world.run_until([&] { return !host.ups.empty(); }, kLimit));
  const auto of_peer = [&](const std::vector<ContractHost::Peer>& heard) {
    std::vector<std::uint64_t> connections;
    for (const ContractHost::Peer& each : heard) {
      if (each.peer == id_of(1)) connections.push_back(each.connection.value);
    }
    return connections;
  };
  ASSERT_EQ(of_peer(host.ups).size(), 1u);
  world.stop(1);
  for (int i = 0; i < 5; ++i) {
    say(world, 0, 1, "into the void");
    pass(world, kMoment);
  }
  EXPECT_TRUE(world.host(1).messages.empty()) << "who has ended hears nothing";
  world.start(1);
  connect(world, 0, 1);
  ASSERT_TRUE(world.run_until([&] { return of_peer(host.ups).size() == 2; }, kLimit));
  EXPECT_EQ(of_peer(host.downs), std::vector<std::uint64_t>{of_peer(host.ups)[0]})
      << "the one that went up before";
  EXPECT_GT(of_peer(host.ups)[1], of_peer(host.ups)[0]) << "connections have numbers of their own";
}

// ---- calls ----

void a_call_has_one_answer_and_the_caller_s_rights(PortWorld& world) {
  ContractHost& client = world.host(kContractClient);
  for (std::size_t who = 0; who < kContractNodes; ++who) {
    world.host(who).at_call = [&world, who](const ContractHost::Call& call) {
      world.host(who).ports->service.reply(call.call, ContractHost::answer_of(call.number + who));
    };
  }
  for (std::uint64_t i = 0; i < 30; ++i) {
    client.ports->remote.call(id_of(i % kContractNodes), io::CallId(i + 1), ContractHost::call_of(100 * i));
  }
  ASSERT_TRUE(world.run_until([&] { return client.replies.size() == 30; }, kLimit));
  pass(world, kMoment);
  EXPECT_EQ(client.replies.size(), 30u);
  EXPECT_TRUE(client.failed.empty());
  std::set<std::uint64_t> answered;
  for (const ContractHost::Reply& reply : client.replies) {
    const std::uint64_t i = reply.call.value - 1;
    answered.insert(i);
    EXPECT_EQ(reply.number, 100 * i + i % kContractNodes) << "the answer of another call, or node";
  }
  EXPECT_EQ(answered.size(), 30u);
  for (std::size_t who = 0; who < kContractNodes; ++who) {
    EXPECT_EQ(world.host(who).calls.size(), 10u);
    for (const ContractHost::Call& call : world.host(who).calls) {
      EXPECT_TRUE(io::includes(call.rights, io::Rights::read)) << "what the call needs";
      EXPECT_TRUE(io::includes(io::Rights::read | io::Rights::append, call.rights))
          << "more than the caller has";
    }
  }
}

// Answers that had to come in the order of the calls would make every call wait for the slowest.
void answers_come_in_any_order(PortWorld& world) {
  ContractHost& client = world.host(kContractClient);
  ContractHost& node = world.host(0);
  constexpr std::uint64_t kCalls = 40;
  for (std::uint64_t i = 1; i <= kCalls; ++i)
    client.ports->remote.call(id_of(0), io::CallId(i), ContractHost::call_of(i));
  ASSERT_TRUE(world.run_until([&] { return node.calls.size() == kCalls; }, kLimit));
  std::set<std::uint64_t> ids;
  for (auto call = node.calls.rbegin(); call != node.calls.rend(); ++call) {
    ids.insert(call->call.value);
    node.ports->service.reply(call->call, ContractHost::answer_of(call->number));
    if (call->number % 8 == 0) pass(world, io::milliseconds(2));
  }
  EXPECT_EQ(ids.size(), kCalls) << "each call has a number of its own";
  ASSERT_TRUE(world.run_until([&] { return client.replies.size() == kCalls; }, kLimit));
  for (const ContractHost::Reply& reply : client.replies) EXPECT_EQ(reply.number, reply.call.value);
}

// A node would work for callers that are gone, or a caller hear of what it gave up.
void a_cancelled_call_is_over_on_both_sides(PortWorld& world) {
  ContractHost& client = world.host(kContractClient);
  ContractHost& node = world.host(0);
  client.ports->remote.call(id_of(0), io::CallId(1), ContractHost::call_of(1));
  client.ports->remote.call(id_of(0), io::CallId(2), ContractHost::call_of(2));
  ASSERT_TRUE(world.run_until([&] { return node.calls.size() == 2; }, kLimit));
  client.ports->remote.cancel(io::CallId(1));
  ASSERT_TRUE(world.run_until([&] { return !node.cancelled.empty(); }, kLimit));
  for (const ContractHost::Call& call : node.calls) {
    if (call.number == 1) {
      EXPECT_EQ(node.cancelled.front(), call.call);
    }
    node.ports->service.reply(call.call, ContractHost::answer_of(call.number));
  }
  ASSERT_TRUE(world.run_until([&] { return !client.replies.empty(); }, kLimit));
  pass(world, kMoment);
  ASSERT_EQ(client.replies.size(), 1u);
  EXPECT_EQ(client.replies.front().call, io::CallId(2));
  EXPECT_TRUE(client.failed.empty());
  client.ports->remote.cancel(io::CallId(2));   // it is over
  client.ports->remote.cancel(io::CallId(99));  // there never was one
  pass(world, kMoment);
}

// A caller that hears nothing would wait for its deadline each time that a node dies; one that hears twice would answer twice.
void calls_to_a_node_that_ends_fail_once(PortWorld& world) {
  ContractHost& client = world.host(kContractClient);
  for (std::uint64_t i = 1; i <= 10; ++i)
    client.ports->remote.call(id_of(0), io::CallId(i), ContractHost::call_of(i));
  ASSERT_TRUE(world.run_until([&] { return world.host(0).calls.size() == 10; }, kLimit));
  world.stop(0);
  client.ports->remote.call(id_of(0), io::CallId(200),
                            ContractHost::call_of(0));  // and one that comes too late
  ASSERT_TRUE(world.run_until([&] { return client.failed.size() == 11; }, kLimit));
  pass(world, kMoment);
  std::set<std::uint64_t> failed;
  for (const io::CallId call : client.failed)
    EXPECT_TRUE(failed.insert(call.value).second) << "call " << call.value;
  EXPECT_TRUE(client.replies.empty());
  client.failed.clear();
  world.start(0);
  world.host(0).at_call = [&world](const ContractHost::Call& call) {
    world.host(0).ports->service.reply(call.call, ContractHost::answer_of(call.number));
  };
  for (std::uint64_t i = 11; i < 200 && client.replies.empty(); ++i) {
    client.ports->remote.call(id_of(0), io::CallId(i), ContractHost::call_of(i));
    (void)world.run_until([&] { return !client.replies.empty(); }, io::milliseconds(100));
  }
  ASSERT_FALSE(client.replies.empty()) << "a node that is back is reached again";
  for (const io::CallId call : client.failed) EXPECT_GT(call.value, 10u) << "a call failed again";
}

// Where calls outlive their connection, no caller ever hears that one has failed which a living node still carries out.
void calls_end_with_their_connection(PortWorld& world) {
  ContractHost& client = world.host(kContractClient);
  ContractHost& node = world.host(0);
  client.ports->remote.call(id_of(0), io::CallId(1), ContractHost::call_of(1));
  client.ports->remote.call(id_of(0), io::CallId(2), ContractHost::call_of(2));
  ASSERT_TRUE(world.run_until([&] { return node.calls.size() == 2; }, kLimit));
  world.reset(0);
  node.ports->service.reply(node.calls[0].call, ContractHost::answer_of(1));
  ASSERT_TRUE(world.run_until([&] { return client.failed.size() == 2 && !node.cancelled.empty(); }, kLimit));
  EXPECT_EQ(node.cancelled, std::vector{node.calls[1].call});
  EXPECT_TRUE(client.replies.empty());
  client.ports->remote.call(id_of(0), io::CallId(3), ContractHost::call_of(3));
  EXPECT_TRUE(world.run_until([&] { return node.calls.size() == 3; }, kLimit)) << "on a new one";
}

// A late answer would reach somebody else's call.
void answers_of_a_former_life_reach_nobody(PortWorld& world) {
  ContractHost& client = world.host(kContractClient);
  ContractHost& node = world.host(0);
  client.ports->remote.call(id_of(0), io::CallId(1), ContractHost::call_of(1));
  ASSERT_TRUE(world.run_until([&] { return !node.calls.empty(); }, kLimit));
  world.stop(kContractClient);
  ASSERT_TRUE(world.run_until([&] { return !node.cancelled.empty(); }, kLimit));
  EXPECT_EQ(node.cancelled, std::vector{node.calls.front().call});
  world.start(kContractClient);
  client.ports->remote.call(id_of(0), io::CallId(1), ContractHost::call_of(2));
  ASSERT_TRUE(world.run_until([&] { return node.calls.size() == 2; }, kLimit));
  node.ports->service.reply(node.calls.front().call, ContractHost::answer_of(1));
  pass(world, kMoment);
  EXPECT_TRUE(client.replies.empty());
  EXPECT_TRUE(client.failed.empty());
}

}  // namespace

const std::vector<PortContractCase>& port_contract() {
  static const std::vector<PortContractCase> kCases = {
      {"TimeNeverGoesBack", time_never_goes_back},
      {"AnAlarmIsLatePerhapsAndEarlyNever", an_alarm_is_late_perhaps_and_early_never},
      {"ALaterAlarmReplacesAnEarlierOne", a_later_alarm_replaces_an_earlier_one},
      {"AnAlarmThatIsNeverDoesNotRing", an_alarm_that_is_never_does_not_ring},
      {"AnAlarmForThePastRingsSoonAndNeverInsideOfTheHost",
       an_alarm_for_the_past_rings_soon_and_never_inside_of_the_host},
      {"TimePassesWhileNothingHappens", time_passes_while_nothing_happens},
      {"WhatWasSaidArrivesWholeAndUnchanged", what_was_said_arrives_whole_and_unchanged},
      {"OrderHoldsPerDirectionWithinAConnection", order_holds_per_direction_within_a_connection},
      {"HostsThatAnswerAtOnceAreNotEnteredTwice", hosts_that_answer_at_once_are_not_entered_twice},
      {"WhatIsSaidToNobodyIsDropped", what_is_said_to_nobody_is_dropped},
      {"APeerThatEndsGoesDownAndComesBackAsAnotherConnection",
       a_peer_that_ends_goes_down_and_comes_back_as_another_connection},
      {"ACallHasOneAnswerAndTheCallersRights", a_call_has_one_answer_and_the_caller_s_rights},
      {"AnswersComeInAnyOrder", answers_come_in_any_order},
      {"ACancelledCallIsOverOnBothSides", a_cancelled_call_is_over_on_both_sides},
      {"CallsToANodeThatEndsFailOnce", calls_to_a_node_that_ends_fail_once},
      {"CallsEndWithTheirConnection", calls_end_with_their_connection},
      {"AnswersOfAFormerLifeReachNobody", answers_of_a_former_life_reach_nobody},
  };
  return kCases;
}

}  // namespace reel::harness
