#include "harness/simulation/mischief.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <string>
#include <utility>

#include "harness/simulation/later_version.h"
#include "io/wire/codec.h"
#include "io/wire/limits.h"
#include "node/log/record.h"

namespace reel::harness {
namespace {

constexpr GroupId kWhere{1};
constexpr std::size_t kOpenMax = 256;
constexpr std::uint32_t kBurstBytes = 4096;

// Hears answers, and forgets them.
class Deaf final : public io::Host {
 public:
  void on_start() override {}
};

std::vector<std::byte> bytes_of(std::uint64_t draw, std::size_t count) {
  std::vector<std::byte> bytes(count);
  for (std::size_t i = 0; i < count; i += 8) {
    const std::uint64_t word = io::keyed_hash(draw, {i / 8});
    std::memcpy(bytes.data() + i, &word, std::min(sizeof word, count - i));
  }
  return bytes;
}

void add_machine(sim::World& world, io::NodeId id, io::Rights rights) {
  sim::MachineOptions machine;
  machine.id = id;
  machine.role = sim::MachineRole::client;
  machine.rights = rights;
  machine.factory = [](io::Ports&) { return std::make_unique<Deaf>(); };
  world.add(machine);
}

// Below 4.
std::uint32_t variety_of(const PeerBody& body) {
  const auto of = [](bool one, bool other) { return (one ? 1u : 0u) + (other ? 2u : 0u); };
  if (const auto* request = std::get_if<VoteRequest>(&body)) return of(request->pre, request->transfer);
  if (const auto* reply = std::get_if<VoteReply>(&body)) return of(reply->pre, reply->granted);
  if (const auto* reply = std::get_if<AppendReply>(&body)) return of(reply->accepted, reply->forgot);
  if (const auto* reply = std::get_if<ArchiveReply>(&body)) return of(reply->snapshot, reply->blocks.empty());
  return 0;
}

}  // namespace

ClusterMischief::ClusterMischief(sim::World& world, const MischiefOptions& options,
                                 std::function<node::Driver*(io::NodeId)> driver)
    : world_(world), options_(options), driver_(std::move(driver)) {
  add_machine(world, options.self, io::Rights::read | io::Rights::append | io::Rights::admin);
  add_machine(world, options.powerless, io::Rights::read);
}

void ClusterMischief::call(io::NodeId from, io::NodeId to, ClientCall body) {
  send(from, to, io::Parcel::of(std::move(body), wire::kClientCallCodec));
}

void ClusterMischief::send(io::NodeId from, io::NodeId to, io::Parcel body) {
  if (!world_.running(from)) return;
  const io::CallId call(++calls_);
  open_.emplace_back(from, call);
  if (open_.size() > kOpenMax) {
    const auto [who, oldest] = open_.front();
    open_.pop_front();
    world_.network().cancel(world_.index_of(who), oldest);
  }
  world_.network().call(world_.index_of(from), world_.index_of(to), call, std::move(body));
}

bool ClusterMischief::strike(const sim::FaultProgram& program, io::NodeId node, std::uint64_t draw) {
  const GroupId group(1 + static_cast<std::uint32_t>(draw % options_.partitions));
  switch (program.kind) {
    case sim::FaultKind::client_garbage: garbage(node, draw); return true;
    case sim::FaultKind::load_burst:
      if (options_.reads && io::keyed_hash(draw, {}) % 2 == 0) {
        crowd_of_readers(group, program.count, draw);
        return true;
      }
      if (options_.writes) crowd(node, program.count, kBurstBytes, draw, false);
      return options_.writes;
    case sim::FaultKind::load_hot_key:
      if (options_.writes) crowd(node, program.count, 16, draw, true);
      return options_.writes;
    case sim::FaultKind::admin_transfer:
      order(TransferCall{group, node});
      return world_.machines(sim::MachineRole::node).size() > 1;
    case sim::FaultKind::admin_pause: order(PauseCommitsCall{group, program.length}); return true;
    case sim::FaultKind::admin_snapshot: {
      node::Driver* const driver = driver_(node);
      if (driver != nullptr) driver->save_now();
      return driver != nullptr;
    }
    case sim::FaultKind::admin_truncate: return truncate(program.length);
    default: return false;
  }
}

void ClusterMischief::order(const ClientCall& body) {
  for (const io::NodeId asked : world_.machines(sim::MachineRole::node)) call(options_.self, asked, body);
}

// Somebody needs space at once, what lies in logs too, and thinks better of it. An order that meets no leader is lost.
bool ClusterMischief::truncate(io::Duration length) {
  constexpr HistoryLimits kNearlyNothing{1, io::milliseconds(1)};
  constexpr HistoryLimits kAnHour{0, io::seconds(3600)};
  if (!options_.spare_histories) return false;
  const std::vector<GroupId> groups = options_.spare_histories();
  if (groups.empty()) return false;
  limit_history(groups, options_.keeps_an_hour ? kAnHour : kNearlyNothing);
  if (!options_.keeps_an_hour) world_.after(length, [this, groups] { limit_history(groups, {}); });
  return true;
}

void ClusterMischief::limit_history(const std::vector<GroupId>& groups, const HistoryLimits& limits) {
  for (const io::NodeId asked : world_.machines(sim::MachineRole::node)) {
    for (const GroupId group : groups) call(options_.self, asked, RetentionCall{group, limits});
  }
}

// Which calls, replies or messages it has; a refusal is another kind than a consent.
std::uint64_t ClusterMischief::kind_of(const io::Parcel& parcel) const {
  if (parcel.is<ClientCall>()) {
    const auto* member = std::get_if<ReaderGroupCall>(&parcel.get<ClientCall>());
    return io::keyed_hash(
        1, {parcel.get<ClientCall>().index(), member ? static_cast<std::uint64_t>(member->verb) : 0});
  }
  if (parcel.is<ClientReply>()) {
    const auto* error = std::get_if<CallError>(&parcel.get<ClientReply>());
    return io::keyed_hash(
        2, {parcel.get<ClientReply>().index(), error ? static_cast<std::uint64_t>(error->code) : 0});
  }
  if (!parcel.is<PeerBatch>()) return 0;
  static_assert(4 * std::variant_size_v<PeerBody> <= 64);
  std::uint64_t kinds = 0;
  for (const PeerMessage& message : parcel.get<PeerBatch>().messages)
    kinds |= std::uint64_t{1} << (4 * message.body.index() + variety_of(message.body));
  return kinds;
}

bool ClusterMischief::hold(const sim::FaultProgram& program, io::NodeId node, bool on) {
  node::Driver* const driver = driver_(node);
  if (driver == nullptr || program.kind != sim::FaultKind::node_memory) return false;
  driver->limit_memory(on ? std::uint64_t{program.count} << 10 : 0);
  return true;
}

std::optional<std::string> ClusterMischief::retune(io::NodeId node) {
  return options_.retune ? options_.retune(node) : std::nullopt;
}

std::vector<sim::Rewritten> ClusterMischief::as_of_a_later_version(const sim::Disk& disk,
                                                                   std::uint64_t draw) {
  return harness::as_of_a_later_version(disk, draw);
}

AppendCall ClusterMischief::append(std::uint64_t draw, std::uint32_t bytes, bool locked) {
  const std::array<log::LockKey, 1> keys{log::lock_key("the hot key", 1)};
  const std::vector<std::byte> data = bytes_of(draw, bytes);
  log::TransactionInput input;
  input.data = data;
  if (locked) {
    input.write_locks = keys;
    input.based_on = TxnId(0);
  }
  std::vector<std::byte> block;
  log::append_record(block, input);
  AppendCall call;
  call.group = kWhere;
  call.session = kMischiefSession;
  call.first = Sequence(++sequence_);
  call.count = 1;
  call.block = Bytes::copy_of(block);
  return call;
}

// All at one instant, to one node or, since most are no leaders, to each.
void ClusterMischief::crowd(io::NodeId node, std::uint32_t calls, std::uint32_t bytes, std::uint64_t draw,
                            bool locked) {
  const bool everywhere = draw % 4 != 0;
  for (std::uint32_t i = 0; i < calls; ++i) {
    const AppendCall one = append(draw + i, bytes, locked);
    for (const io::NodeId to : world_.machines(sim::MachineRole::node)) {
      if (everywhere || to == node) call(options_.self, to, one);
    }
  }
}

// To each node. Feeds wait for the next entry, which wakes all of them at once, or for one that never comes; among them are lookups of
// any age. Or all want a linearizable answer.
void ClusterMischief::crowd_of_readers(GroupId group, std::uint32_t calls, std::uint64_t draw) {
  constexpr std::uint32_t kCreditBytes = 4096;
  constexpr std::uint64_t kNeverThere = std::uint64_t{1} << 40;
  const std::uint64_t kind = io::keyed_hash(draw, {1}) % 3;
  for (const io::NodeId to : world_.machines(sim::MachineRole::node)) {
    const node::Driver* const driver = driver_(to);
    const node::Group* const there = driver == nullptr ? nullptr : driver->node().group(group);
    const TxnId end = there == nullptr ? TxnId() : there->state().next_id();
    for (std::uint32_t i = 0; i < calls; ++i) {
      if (kind == 0) {
        call(options_.self, to, HighWaterCall{group, true});
      } else if (i % 8 == 7) {
        call(options_.self, to,
             TransactionCall{group, TxnId(io::keyed_hash(draw, {2, i}) % (end.value + 1))});
      } else {
        call(options_.self, to,
             FeedCall{group, kind == 1 ? end : end + kNeverThere, kCreditBytes, io::seconds(1)});
      }
    }
  }
}

// Well-formed, and about the first or last thing that a number can say.
ClientCall ClusterMischief::extreme(std::uint64_t draw) {
  auto number = [draw, i = std::uint64_t{0}](std::uint64_t most = UINT64_MAX) mutable {
    constexpr std::array<std::uint64_t, 9> kEnds{kSequenceMax,   0,          1,
                                                 1u << 31,       UINT32_MAX, INT64_MAX,
                                                 UINT64_MAX - 1, UINT64_MAX, std::uint64_t{1} << 63};
    return std::min(most, kEnds[io::keyed_hash(draw, {++i}) % kEnds.size()]);
  };
  const std::array groups{GroupId(), kWhere, GroupId(options_.partitions), GroupId(options_.partitions + 1),
                          GroupId(UINT32_MAX)};
  const GroupId group = groups[io::keyed_hash(draw, {0}) % groups.size()];
  switch (draw / 256 % 7) {
    case 0: {
      FeedCall feed{group, TxnId(number()), static_cast<std::uint32_t>(number(kFeedCallBytesMax)),
                    io::Duration{static_cast<std::int64_t>(number(INT64_MAX))}};
      feed.from_time = number();
      feed.filter.header_mask = static_cast<std::uint32_t>(number());
      return feed;
    }
    case 1: return TransactionCall{group, TxnId(number())};
    case 2: return HighWaterCall{group, draw % 2 == 0};
    case 3:
      return ResolveCall{group, kExtremeSession, Index(), Sequence(number(kSequenceMax)), options_.writes};
    case 4: {
      // In a reader group of its own, which goes again: it would keep history for ever.
      const ReaderProgress progress{group, Epoch(number()), TxnId(number(wire::kCounterMax)), draw % 2 == 0};
      const auto verb = static_cast<ReaderGroupCall::Verb>(draw / 2048 % 3);
      const io::Duration patience{static_cast<std::int64_t>(number(INT64_MAX))};
      return ReaderGroupCall{
          "mischief", {7, 7}, verb, draw % 3 == 0 ? patience : kReaderPatienceMin, {progress}};
    }
    case 5: return RemoveReaderGroupCall{"mischief"};
    default: {
      AppendCall one = append(draw, 16, false);
      one.session = kExtremeSession;
      one.first = Sequence(number(kSequenceMax));
      if (draw % 2 == 0) {
        std::vector<std::byte> twice(one.block.span().begin(), one.block.span().end());
        twice.insert(twice.end(), one.block.span().begin(), one.block.span().end());
        one.block = Bytes::copy_of(twice);
        one.count = 2;
      }
      if (!options_.writes) one.count = 0;
      return one;
    }
  }
}

void ClusterMischief::garbage(io::NodeId node, std::uint64_t draw) {
  AppendCall one;
  one.group = kWhere;
  one.session = kGarbageSession;
  one.first = Sequence(1);
  one.count = 1;
  one.block = Bytes::copy_of(bytes_of(draw, 64));
  AppendCall sound = append(draw, 32, false);
  sound.session = kGarbageSession;
  switch (draw / 16 % 14) {
    case 0: one.count = 0; break;
    case 1: break;  // no record at all
    case 2: one.count = 3; break;
    case 3: one.first = Sequence(0); break;
    case 4: one.block = Bytes::copy_of(std::vector<std::byte>(options_.call_bytes_max + 1)); break;
    case 5: return call(options_.powerless, node, sound);
    case 6:
      sound.ordered = true;
      sound.first = Sequence(1000);
      return call(options_.self, node, sound);
    case 7:
      return call(options_.self, node, ResolveCall{kWhere, kGarbageSession, Index(), Sequence(0), true});
    case 8: return call(options_.powerless, node, TransferCall{kWhere, node});
    case 9: return call(options_.self, node, CreatePartitionsCall{0});
    case 10:
    case 11:
    case 12: {
      const ClientCall last = extreme(draw);
      if (wire::check(last)) call(options_.self, node, last);  // the rest never gets into a message
      return;
    }
    default: return send(options_.self, node, io::parcel_of(Bytes::copy_of(bytes_of(draw, 100))));
  }
  call(options_.self, node, one);
}

}  // namespace reel::harness
