#include "sim/network.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>

#include "sim/test_hosts.h"

namespace reel::sim {
namespace {

using io::NodeId;

// Machine 1 sends numbered messages to machine 2, one each millisecond; both write down what they hear.
struct Stream {
  explicit Stream(std::uint64_t seed, const NetworkOptions& network = {})
      : world({.seed = seed, .network = network}) {
    sender.start = [](io::Ports& ports) {
      ports.clock.wake_at(ports.clock.now().monotonic + io::milliseconds(1));
    };
    sender.wake = [this](io::Ports& ports) {
      ports.network.send(NodeId(2), text_parcel(std::to_string(sent++)));
      ports.clock.wake_at(ports.clock.now().monotonic + io::milliseconds(1));
    };
    add_script(world, 1, sender, heard[0]);
    add_script(world, 2, receiver, heard[1]);
    world.boot_all();
  }
  void run_ms(std::int64_t span) { world.run_for(io::milliseconds(span)); }
  LinkFaults& link() { return world.network().faults(0, 1); }
  std::vector<int> numbers() const {
    std::vector<int> found;
    for (const std::string& line : heard[1].lines) {
      if (line.starts_with("received 1 ")) found.push_back(std::stoi(line.substr(11)));
    }
    return found;
  }
  std::uint64_t fired(FaultKind kind) { return world.counters()[kind].fired; }

  ScriptHost::Script sender, receiver;
  Heard heard[2];
  World world;
  int sent = 0;
};

TEST(Network, CalmLinksDeliverEverythingInOrder) {
  // Without faults something could be lost, doubled or overtaken.
  Stream stream(1);
  stream.run_ms(500);
  const std::vector<int> numbers = stream.numbers();
  ASSERT_GT(numbers.size(), 450u);
  for (std::size_t i = 0; i < numbers.size(); ++i) ASSERT_EQ(numbers[i], static_cast<int>(i));
  EXPECT_EQ(stream.world.counters().fired_total(), 0u);
  EXPECT_EQ(stream.heard[0].count("up 2"), 1u);
  EXPECT_EQ(stream.heard[1].count("up 1"), 1u);
  EXPECT_EQ(stream.heard[1].lines[1], "up 1");  // before the first message
}

TEST(Network, OrderHoldsWhenDelaysAreLong) {
  // An in-order link could let a fast message overtake a slow one.
  Stream stream(2);
  stream.link().delay_mean = io::milliseconds(20);
  stream.link().tail_permille = 100;
  stream.link().tail_mean = io::milliseconds(300);
  stream.run_ms(2000);
  const std::vector<int> numbers = stream.numbers();
  EXPECT_TRUE(std::is_sorted(numbers.begin(), numbers.end()));
  EXPECT_GT(stream.fired(FaultKind::net_delay), 50u);
}

TEST(Network, DropLosesAboutItsShare) {
  // A drop rate could be ignored, or applied to everything.
  Stream stream(3);
  stream.link().drop_permille = 300;
  stream.run_ms(2000);
  const auto received = static_cast<double>(stream.numbers().size());
  EXPECT_NEAR(received / stream.sent, 0.7, 0.05);
  // At most two are still under way.
  EXPECT_NEAR(received + static_cast<double>(stream.fired(FaultKind::net_drop)), stream.sent, 2);
}

TEST(Network, DuplicateComesTwiceAndLater) {
  // A duplicate could be swallowed, or come at once and never test anything.
  Stream stream(4);
  stream.link().duplicate_permille = 200;
  stream.run_ms(2000);
  std::vector<int> numbers = stream.numbers();
  EXPECT_FALSE(std::is_sorted(numbers.begin(), numbers.end()));
  std::sort(numbers.begin(), numbers.end());
  const auto last = std::unique(numbers.begin(), numbers.end());
  const auto doubled = static_cast<std::uint64_t>(numbers.end() - last);
  EXPECT_GT(doubled, 200u);
  EXPECT_NEAR(static_cast<double>(doubled), static_cast<double>(stream.fired(FaultKind::net_duplicate)), 30);
}

TEST(Network, ReorderOvertakesAndLosesNothing) {
  // The reorder fault could leave the order as it is.
  Stream stream(5);
  for (int i = 0; i < 20; ++i) stream.world.step();
  stream.link().reorder_permille = 500;
  stream.link().delay_mean = io::milliseconds(5);
  stream.run_ms(2000);
  stream.link() = {};
  stream.run_ms(500);
  std::vector<int> numbers = stream.numbers();
  EXPECT_FALSE(std::is_sorted(numbers.begin(), numbers.end()));
  std::sort(numbers.begin(), numbers.end());
  for (std::size_t i = 0; i < numbers.size(); ++i) ASSERT_EQ(numbers[i], static_cast<int>(i));
  EXPECT_GT(stream.fired(FaultKind::net_reorder), 500u);
}

TEST(Network, ClogHoldsBackAndThenDeliversInOrder) {
  // A clog could lose what it held back, reorder it, or not hold at all.
  Stream stream(6);
  stream.run_ms(100);
  const std::size_t before = stream.numbers().size();
  stream.world.network().clog(0, 1, stream.world.time() + io::milliseconds(200));
  stream.run_ms(150);
  stream.world.network().clog(0, 1, stream.world.time() + io::milliseconds(100));  // longer than planned
  stream.run_ms(90);
  EXPECT_LE(stream.numbers().size(), before);
  stream.run_ms(100);
  const std::vector<int> numbers = stream.numbers();
  ASSERT_GT(numbers.size(), before + 200);
  for (std::size_t i = 0; i < numbers.size(); ++i) ASSERT_EQ(numbers[i], static_cast<int>(i));
  EXPECT_GE(stream.fired(FaultKind::net_clog), 1u);
}

TEST(Network, CutsSwallowOneDirectionAndCountOnce) {
  // A one-way cut could cut both ways, or a cut could leak.
  Stream stream(7);
  stream.receiver.received = [](io::Ports& ports, NodeId from, const io::Parcel&) {
    ports.network.send(from, text_parcel("answer"));
  };
  stream.run_ms(100);
  LinkFaults& back = stream.world.network().faults(1, 0);
  back.cut = true;
  back.cut_kind = FaultKind::net_partition_oneway;
  back.program = 7;
  const std::size_t before = stream.numbers().size();
  const std::size_t answers = stream.heard[0].count("received");
  stream.run_ms(100);
  EXPECT_GT(stream.numbers().size(), before + 90);
  EXPECT_EQ(stream.heard[0].count("received"), answers);
  EXPECT_EQ(stream.fired(FaultKind::net_partition_oneway), 1u);
  back = {};
  stream.run_ms(100);
  EXPECT_GT(stream.heard[0].count("received"), answers + 90);
}

TEST(Network, QueuesAreBounded) {
  // A clogged link could take memory without end.
  NetworkOptions options;
  options.link_parcels_max = 50;
  Stream stream(8, options);
  stream.run_ms(10);
  stream.world.network().clog(0, 1, stream.world.time() + io::seconds(2));
  stream.run_ms(1000);
  EXPECT_GT(stream.world.network().counters().dropped_overflow, 900u);
  EXPECT_LT(stream.world.pending(), 100u);
}

TEST(Network, ResetsBreakConnectionsAndNewOnesOpen) {
  // A reset could go unheard, leave parcels of the old connection alive, or stop the pair from talking again.
  std::size_t downs = 0, lost = 0, silent = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    Stream stream(seed);
    stream.link().delay_mean = io::milliseconds(5);
    stream.run_ms(200);
    EXPECT_TRUE(stream.world.network().reset(0, 1));
    stream.run_ms(400);
    const std::vector<int> numbers = stream.numbers();
    for (std::size_t i = 1; i < numbers.size(); ++i) {
      ASSERT_GT(numbers[i], numbers[i - 1]);
      lost += static_cast<std::size_t>(numbers[i] - numbers[i - 1] - 1);
    }
    // Both hosts hear up again, and down before it, sooner or later.
    EXPECT_EQ(stream.heard[0].count("up"), 2u);
    EXPECT_EQ(stream.heard[1].count("up"), 2u);
    EXPECT_EQ(stream.heard[0].count("down"), 1u);
    EXPECT_EQ(stream.heard[1].count("down"), 1u);
    downs += 2;
    const auto& lines = stream.heard[1].lines;
    const auto down = std::find(lines.begin(), lines.end(), "down 1");
    silent += std::next(down) != lines.end() && *std::next(down) == "up 1" ? 1 : 0;
  }
  EXPECT_EQ(downs, 80u);
  EXPECT_GT(lost, 40u);
  EXPECT_GT(silent, 5u);
}

TEST(Network, AHalfOpenConnectionIsBelievedByOneEnd) {
  // Both ends could learn of it, which is a reset; or the believer could never get away from it.
  Stream stream(9);
  stream.run_ms(100);
  EXPECT_FALSE(stream.world.network().half_open(0, 2, io::Instant{1})) << "there is no such connection";
  ASSERT_TRUE(stream.world.network().half_open(0, 1, stream.world.time() + io::milliseconds(300)));
  stream.run_ms(290);
  const std::size_t arrived = stream.numbers().size();
  EXPECT_LT(arrived, 110u) << "what is sent on it is lost";
  EXPECT_EQ(stream.heard[0].count("down"), 0u);
  EXPECT_EQ(stream.fired(FaultKind::net_half_open), 1u);
  stream.run_ms(200);
  EXPECT_GT(stream.numbers().size(), arrived + 100);
  EXPECT_EQ(stream.heard[0].count("up 2"), 2u);
}

TEST(Network, ALimitedLinkMakesParcelsWaitAndDropsWhatWouldWaitTooLong) {
  // A slow link could be slow for one parcel only, reorder, or hold an endless queue.
  Stream stream(10);
  stream.link().kib_per_second =
      20;  // a parcel of some 65 bytes takes over 3 ms, and one comes each millisecond
  stream.link().queue_max = io::milliseconds(100);
  stream.run_ms(1000);
  const std::vector<int> numbers = stream.numbers();
  EXPECT_TRUE(std::is_sorted(numbers.begin(), numbers.end()));
  EXPECT_GT(numbers.size(), 200u);
  EXPECT_LT(numbers.size(), 400u);
  EXPECT_GT(stream.fired(FaultKind::net_bandwidth), 500u);
  stream.world.network().clear_faults();
  stream.run_ms(300);
  EXPECT_GT(stream.numbers().size(), numbers.size() + 250);
}

TEST(Network, AFlakyLinkIsBadInOneDirectionOfOnePair) {
  // The fault of one link could be credited to net.drop, or spread.
  Stream stream(11);
  stream.link().flaky_permille = 900;
  stream.run_ms(1000);
  EXPECT_LT(stream.numbers().size(), 250u);
  EXPECT_GT(stream.fired(FaultKind::net_flaky_link), 700u);
  EXPECT_EQ(stream.fired(FaultKind::net_drop), 0u);
}

// One word, which its codec knows by heart, or takes as it comes.
const io::ParcelCodec& checked_codec(bool really) {
  static const io::ParcelCodec codecs[2] = {
      {.name = "unchecked",
       .size = [](const void*) -> std::size_t { return 8; },
       .encode =
           [](const void* value) {
             const std::uint64_t word = *static_cast<const std::uint64_t*>(value);
             return io::Bytes::copy_of(std::as_bytes(std::span(&word, 1)));
           },
       .decode = [](const io::Bytes& bytes) -> std::expected<io::Parcel, std::string> {
         std::uint64_t word = 0;
         std::memcpy(&word, bytes.data(), sizeof word);
         return io::Parcel::of(word, checked_codec(false));
       },
       .digest = [](const void* value) { return *static_cast<const std::uint64_t*>(value); }},
      {.name = "checked",
       .size = [](const void*) -> std::size_t { return 8; },
       .encode =
           [](const void* value) {
             const std::uint64_t word = *static_cast<const std::uint64_t*>(value);
             return io::Bytes::copy_of(std::as_bytes(std::span(&word, 1)));
           },
       .decode = [](const io::Bytes& bytes) -> std::expected<io::Parcel, std::string> {
         std::uint64_t word = 0;
         std::memcpy(&word, bytes.data(), sizeof word);
         if (word != 0x1234'5678'9abc'def0) return std::unexpected("damaged");
         return io::Parcel::of(word, checked_codec(true));
       },
       .digest = [](const void* value) { return *static_cast<const std::uint64_t*>(value); }}};
  return codecs[really ? 1 : 0];
}
io::Parcel checked_parcel(bool really) {
  return io::Parcel::of(std::uint64_t{0x1234'5678'9abc'def0}, checked_codec(really));
}

TEST(Network, DamagedParcelsAreRefusedOrFailTheRun) {
  // Damage could reach a host; or a codec without a checksum could pass for one that has it.
  for (const bool checked : {true, false}) {
    Heard heard[2];
    ScriptHost::Script sender, receiver;
    sender.start = sender.wake = [checked](io::Ports& ports) {
      ports.network.send(NodeId(2), checked_parcel(checked));
      ports.clock.wake_at(ports.clock.now().monotonic + io::milliseconds(1));
    };
    World world({.seed = 3, .network = {.codec_permille = 1000}});
    add_script(world, 1, sender, heard[0]);
    add_script(world, 2, receiver, heard[1]);
    world.boot_all();
    world.network().faults(0, 1).corrupt_permille = 300;
    world.run_for(io::milliseconds(500));
    EXPECT_EQ(world.failed(), !checked);
    if (!checked) {
      EXPECT_EQ(world.failure()->signature, "accepted:unchecked");
      continue;
    }
    const std::uint64_t damaged = world.counters()[FaultKind::net_corrupt].fired;
    EXPECT_GT(damaged, 100u);
    EXPECT_EQ(world.network().counters().refused, damaged);
    EXPECT_GT(heard[1].count("received"), 100u);
    EXPECT_GT(heard[1].count("down"), 10u) << "a stream that cannot be read is closed";
  }
}

TEST(Network, AStreamIsCutAnywhereAndLosesNothing) {
  // Frames could be lost at a cut, come twice, or out of order; a cut that never falls into a frame tests nothing.
  Stream stream(21, {.jitter_mean = io::milliseconds(3)});
  stream.link().stream = true;
  stream.run_ms(500);
  const std::vector<int> numbers = stream.numbers();
  ASSERT_GT(numbers.size(), 400u);
  for (std::size_t i = 0; i < numbers.size(); ++i) ASSERT_EQ(numbers[i], static_cast<int>(i));
  EXPECT_GT(stream.fired(FaultKind::net_stream), 100u);
  EXPECT_GT(stream.world.network().counters().pieced, 100u);
  // Back to whole parcels: what the stream still held comes first.
  stream.link().stream = false;
  stream.run_ms(200);
  const std::vector<int> all = stream.numbers();
  ASSERT_GT(all.size(), numbers.size() + 100);
  for (std::size_t i = 0; i < all.size(); ++i) ASSERT_EQ(all[i], static_cast<int>(i));
}

TEST(Network, AStreamBeginsAnewWithItsConnection) {
  // The rest of a frame of the old connection would be taken for the head of the new one's first.
  Stream stream(22);
  stream.link().stream = true;
  for (int i = 0; i < 40; ++i) {
    stream.run_ms(10);
    stream.world.network().reset(0, 1);
  }
  stream.run_ms(50);
  ASSERT_FALSE(stream.world.failed()) << stream.world.failure()->text;
  const std::vector<int> numbers = stream.numbers();
  EXPECT_GT(numbers.size(), 250u);
  EXPECT_TRUE(std::is_sorted(numbers.begin(), numbers.end()));
}

TEST(Network, CrashIsNoticedOrNot) {
  // The surviving end could always be told of a crash, or never.
  std::size_t told = 0, silent = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    Stream stream(seed);
    stream.run_ms(50);
    stream.world.crash(NodeId(2), {});
    stream.run_ms(1000);
    ++(stream.heard[0].count("down 2") == 1 ? told : silent);
  }
  EXPECT_GT(told, 10u);
  EXPECT_GT(silent, 4u);
}

TEST(Network, ParcelsPassThroughTheirCodec) {
  // A codec that loses something could go unseen because the simulator passes values.
  NetworkOptions options;
  options.codec_permille = 1000;
  Stream good(1, options);
  good.run_ms(50);
  EXPECT_FALSE(good.world.failed());
  EXPECT_GT(good.world.network().counters().encoded, 40u);

  static constexpr auto kZero = [](const void*) -> std::uint64_t { return 0; };
  static const io::ParcelCodec kRefusing{
      .name = "refusing",
      .size = [](const void*) -> std::size_t { return 1; },
      .encode = [](const void*) { return io::Bytes::copy_of(std::string_view("x")); },
      .decode = [](const io::Bytes&) -> std::expected<io::Parcel, std::string> {
        return std::unexpected("planted");
      },
      .digest = kZero,
  };
  Stream bad(1, options);
  bad.sender.wake = [](io::Ports& ports) {
    ports.network.send(NodeId(2), io::Parcel::of<int>(1, kRefusing));
  };
  bad.run_ms(50);
  ASSERT_TRUE(bad.world.failed());
  EXPECT_EQ(bad.world.failure()->oracle, "wire");
  EXPECT_EQ(bad.world.failure()->signature, "refused:refusing");
}

// Machine 100 calls machine 1 once at its start.
struct Calling {
  explicit Calling(std::uint64_t seed) : world({.seed = seed}) {
    client.start = [](io::Ports& ports) { ports.remote.call(NodeId(1), io::CallId(5), text_parcel("ask")); };
    server.call = [](io::Ports& ports, io::CallId call, const io::Parcel&) {
      ports.service.reply(call, text_parcel("told"));
    };
    add_script(world, 1, server, heard_server);
    add_script(world, 100, client, heard_client, MachineRole::client);
    world.boot(NodeId(1));
    world.run_until(io::Instant{1'000'000});
  }
  ScriptHost::Script server, client;
  Heard heard_server, heard_client;
  World world;
};

TEST(Network, CallsAreAnswered) {
  // A reply could miss its caller, or come twice.
  Calling calling(1);
  calling.world.boot(NodeId(100));
  calling.world.run_until(io::Instant{100'000'000});
  EXPECT_EQ(calling.heard_server.count("call ask"), 1u);
  EXPECT_EQ(calling.heard_client.count("reply 5 told"), 1u);
  EXPECT_EQ(calling.world.network().open_calls(calling.world.index_of(NodeId(100))), 0u);
}

TEST(Network, DuplicatedCallsAreAnsweredOnce) {
  // A call that arrives twice could be answered twice to the caller.
  Calling calling(2);
  calling.world.network().faults(1, 0).duplicate_permille = 1000;
  calling.world.network().faults(0, 1).duplicate_permille = 1000;
  calling.world.boot(NodeId(100));
  calling.world.run_until(io::Instant{100'000'000});
  EXPECT_EQ(calling.heard_server.count("call ask"), 2u);
  EXPECT_EQ(calling.heard_client.count("reply"), 1u);
}

TEST(Network, ACopiedCallReachesAnotherServerAndIsAnsweredOnce) {
  // The caller could get the copy's answer as well, or instead.
  World world({.seed = 23});
  ScriptHost::Script server, caller;
  std::uint64_t calls = 0;
  server.call = [](io::Ports& ports, io::CallId call, const io::Parcel& body) {
    ports.service.reply(call, body);
  };
  caller.start = [](io::Ports& ports) {
    ports.clock.wake_at(ports.clock.now().monotonic + io::milliseconds(1));
  };
  caller.wake = [&calls](io::Ports& ports) {
    ports.remote.call(NodeId(1), io::CallId(++calls), text_parcel("please"));
    ports.clock.wake_at(ports.clock.now().monotonic + io::milliseconds(1));
  };
  Heard asked, other, heard;
  add_script(world, 1, server, asked);
  add_script(world, 2, server, other);
  add_script(world, 100, caller, heard, MachineRole::client);
  world.boot_all();
  world.network().faults(2, 0).copy_permille = 500;
  world.run_for(io::milliseconds(400));
  EXPECT_GT(world.counters()[FaultKind::client_duplicate].fired, 100u);
  const std::size_t soon = other.count("call");
  world.network().faults(2, 0).copy_permille = 0;
  world.run_for(io::seconds(10));
  EXPECT_EQ(other.count("call"), world.counters()[FaultKind::client_duplicate].fired);
  EXPECT_GT(other.count("call"), soon + 30) << "some are late";
  EXPECT_GT(asked.count("call"), 300u);
  EXPECT_LE(heard.count("reply"), asked.count("call")) << "one answer for each call";
  EXPECT_GE(heard.count("reply") + 5, asked.count("call"));
}

TEST(Network, CallsToTheDeadFailOrStaySilent) {
  // A caller could always learn of a dead server at once, which no real network promises; or never.
  std::size_t failed = 0, silent = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    Calling calling(seed);
    calling.server.call = [](io::Ports&, io::CallId, const io::Parcel&) {};  // takes its time
    calling.world.boot(NodeId(100));
    calling.world.run_until(io::Instant{10'000'000});
    EXPECT_EQ(calling.heard_server.count("call"), 1u);
    calling.world.crash(NodeId(1), {});
    calling.world.run_until(io::Instant{2'000'000'000});
    ++(calling.heard_client.count("failed 5") == 1 ? failed : silent);
    EXPECT_EQ(calling.heard_client.count("reply"), 0u);
  }
  EXPECT_GT(failed, 10u);
  EXPECT_GT(silent, 4u);
}

TEST(Network, ServersLearnThatCallersAreGone) {
  // Calls of dead or impatient clients could stay open at the server for ever.
  std::size_t told = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    Calling calling(seed);
    calling.server.call = [](io::Ports&, io::CallId, const io::Parcel&) {};
    if (seed % 2 == 0) {
      calling.client.wake = [](io::Ports& ports) { ports.remote.cancel(io::CallId(5)); };
      const auto start = calling.client.start;
      calling.client.start = [start](io::Ports& ports) {
        start(ports);
        ports.clock.wake_at(ports.clock.now().monotonic + io::milliseconds(10));
      };
    }
    calling.world.boot(NodeId(100));
    calling.world.run_until(io::Instant{20'000'000});
    if (seed % 2 == 1) calling.world.crash(NodeId(100), {});
    calling.world.run_until(io::Instant{2'000'000'000});
    const std::size_t cancelled = calling.heard_server.count("cancelled 1");
    EXPECT_LE(cancelled, 1u);
    if (seed % 2 == 0) {
      EXPECT_EQ(cancelled, 1u);
    }
    told += cancelled;
  }
  EXPECT_GT(told, 25u);
}

}  // namespace
}  // namespace reel::sim
