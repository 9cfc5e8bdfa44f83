#include "sim/network.h"

#include <algorithm>
#include <string>

#include "io/ports/assert.h"
#include "sim/machine.h"

namespace reel::sim {
namespace {

// Event::flags of network events.
constexpr std::uint8_t kOnLink = 1;    // counts as in flight on its link, and may be cut or held back
constexpr std::uint8_t kReleased = 2;  // a clog had held it back; its new place in the order stands
constexpr std::uint8_t kPiece = 4;     // of a byte stream

// Draw places of Choice::net_reset beside the pair: what the draw is about.
enum ResetPlace : std::uint32_t { kLearns = 0, kWhen = 1, kDrains = 2 };
// How often what a process had sent before it died still arrives.
constexpr std::uint32_t kDrainsPermille = 750;

// Draw places of Choice::net_codec and net_duplicate beside the link: 0 and 1 are those of whole parcels.
enum StreamPlace : std::uint32_t { kPieces = 2, kKeepsTail = 3, kCut = 8 };
enum CopyPlace : std::uint32_t { kCopies = 2, kToWhom = 3, kCopyIsLate = 4, kCopyDelay = 5 };
// A late copy outlasts an election.
constexpr std::uint64_t kCopyDelayMeanNs = 500'000'000;
constexpr std::uint64_t kPiecesMax = 4;
// How long a tail waits for more to go with.
constexpr io::Duration kFlush = io::milliseconds(1);

}  // namespace

// ---- machines and links -----------------------------------------------------------------------------------

void Network::add_machine() {
  const auto index = static_cast<std::uint32_t>(machines_.size());
  machines_.emplace_back();
  if (machines_.size() > capacity_) grow(std::max<std::uint32_t>(8, 2 * capacity_));
  const auto low = static_cast<std::uint64_t>(options_.base_min.ns);
  const auto high = std::max(low, static_cast<std::uint64_t>(options_.base_max.ns));
  for (std::uint32_t other = 0; other <= index; ++other) {
    const std::uint64_t base =
        world_.decisions_.range({Choice::net_base, place(other, index), 0, 0}, low, high);
    link(other, index).base_ns = static_cast<std::int64_t>(base);
    link(index, other).base_ns = static_cast<std::int64_t>(base);
  }
}

void Network::grow(std::uint32_t machines) {
  std::vector<Link> links(static_cast<std::size_t>(machines) * machines);
  std::vector<Pair> pairs(static_cast<std::size_t>(machines) * machines);
  for (std::uint32_t from = 0; from < capacity_; ++from) {
    for (std::uint32_t to = 0; to < capacity_; ++to) {
      links[static_cast<std::size_t>(from) * machines + to] = std::move(link(from, to));
      pairs[static_cast<std::size_t>(from) * machines + to] = pairs_[from * capacity_ + to];
    }
  }
  links_ = std::move(links);
  pairs_ = std::move(pairs);
  capacity_ = machines;
}

void Network::clear_faults() {
  for (Link& link : links_) link.faults = {};
}

void Network::clog(std::uint32_t from, std::uint32_t to, io::Instant until) {
  Link& clogged = link(from, to);
  clogged.clogged_until = std::max(clogged.clogged_until, until.ns);
  clogged.clog_counted = false;
}

void Network::unclog(std::uint32_t from, std::uint32_t to) {
  link(from, to).clogged_until = 0;
  release(from, to);
}

LinkState Network::state_of(std::uint32_t from, std::uint32_t to) const {
  const Link& used = links_[from * capacity_ + to];
  LinkState state;
  if (used.faults.cut) {
    state.cut = used.faults.cut_kind;
    state.cut_for_good = used.faults.program == 0;
  }
  if (used.clogged_until > world_.now_.ns) state.clogged_until = io::Instant{used.clogged_until};
  state.in_flight = used.in_flight;
  state.held = static_cast<std::uint32_t>(used.held.size());
  return state;
}

// True if the link is cut; the fault counts as fired, once per program and link.
bool Network::swallowed_by_cut(std::uint32_t from, std::uint32_t to) {
  Link& used = link(from, to);
  if (!used.faults.cut) [[likely]]
    return false;
  // Program 0: cut for good after the storm, which is no fault of the catalogue.
  if (used.faults.program != 0 && used.cut_fired != used.faults.program) {
    used.cut_fired = used.faults.program;
    world_.counters_.fire(used.faults.cut_kind, from);
  }
  return true;
}

// ---- connections ------------------------------------------------------------------------------------------

bool Network::learns_of_reset(std::uint32_t machine, std::uint32_t peer, io::Duration* delay) {
  const std::uint64_t counter = link(peer, machine).resets++;
  const std::uint32_t where = place(machine, peer);
  if (!world_.decisions_.permille({Choice::net_reset, where, kLearns, counter}, options_.reset_permille))
    return false;
  const auto longest = static_cast<std::uint64_t>(options_.reset_delay_max.ns);
  const std::uint64_t extra = world_.decisions_.range({Choice::net_reset, where, kWhen, counter}, 0, longest);
  *delay = span_of(static_cast<std::uint64_t>(link(peer, machine).base_ns) + extra);
  return true;
}

void Network::connect(std::uint32_t from, std::uint32_t to, Pair& opened) {
  opened.open = true;
  ++opened.epoch;
  link(from, to).believed_until = link(to, from).believed_until = 0;
  ++counters_.connections;
  // The answer to the handshake takes a round trip; the other end learns with the first parcel.
  const EventSlot slot = world_.queue_.make();
  Event& event = world_.queue_[slot];
  event.kind = EventKind::peer_up;
  event.machine = from;
  event.life = world_.life_at(from);
  event.peer = to;
  event.a = opened.epoch;
  world_.schedule(world_.now_ + io::nanoseconds(2 * link(from, to).base_ns),
                  {Choice::tie, place(from, to), 1, opened.epoch}, slot);
}

void Network::break_connection(std::uint32_t machine, std::uint32_t peer, std::uint64_t epoch) {
  io::Duration delay;
  if (!learns_of_reset(machine, peer, &delay)) return;
  const EventSlot slot = world_.queue_.make();
  Event& event = world_.queue_[slot];
  event.kind = EventKind::peer_down;
  event.machine = machine;
  event.life = world_.life_at(machine);
  event.peer = peer;
  event.a = epoch;
  world_.schedule(world_.now_ + delay, {Choice::tie, place(peer, machine), 2, epoch}, slot);
}

bool Network::reset(std::uint32_t a, std::uint32_t b) {
  const bool of_a = lose_calls(a, b);
  const bool of_b = lose_calls(b, a);
  Pair& broken = pair(a, b);
  if (!broken.open) return of_a || of_b;
  broken.open = false;
  break_connection(a, b, broken.epoch);
  break_connection(b, a, broken.epoch);
  return true;
}

bool Network::half_open(std::uint32_t believer, std::uint32_t other, io::Instant until) {
  Pair& broken = pair(believer, other);
  if (!broken.open) return false;
  broken.open = false;
  break_connection(other, believer, broken.epoch);
  Link& used = link(believer, other);
  used.believed_until = until.ns;
  used.belief_counted = false;
  return true;
}

// What is sent on a connection that only this end believes in.
bool Network::lost_in_half_open(std::uint32_t from, std::uint32_t to) {
  Link& used = link(from, to);
  if (world_.now_.ns >= used.believed_until) [[likely]]
    return false;
  if (!used.belief_counted) world_.counters_.fire(FaultKind::net_half_open, from);
  used.belief_counted = true;
  return true;
}

void Network::on_crash(std::uint32_t machine) {
  const auto count = static_cast<std::uint32_t>(machines_.size());
  for (std::uint32_t peer = 0; peer < count; ++peer) {
    if (peer == machine) continue;
    Pair& shared = pair(machine, peer);
    link(machine, peer).believed_until = 0;  // a new process opens new connections
    shared.heard[machine < peer ? 0 : 1] = 0;
    if (shared.open) {
      shared.open = false;
      const ChoiceKey drains{Choice::net_reset, place(machine, peer), kDrains, shared.epoch};
      if (world_.decisions_.permille(drains, kDrainsPermille)) {
        shared.draining = shared.epoch;
        shared.draining_from = machine;
      }
      if (world_.up(peer)) break_connection(peer, machine, shared.epoch);
    }
  }
  for (std::uint32_t client = 0; client < count; ++client) {
    if (client == machine || !world_.up(client)) continue;
    for (const MadeCall& call : machines_[client].made) {
      if (call.server == machine) fail_call(client, call);
    }
  }
  for (std::uint32_t server = 0; server < count; ++server) {
    if (server == machine || !world_.up(server)) continue;
    for (const TakenCall& call : machines_[server].taken) {
      if (call.client == machine) cancel_taken(server, call);
    }
  }
  machines_[machine].made.clear();
  machines_[machine].taken.clear();
}

// ---- sending ----------------------------------------------------------------------------------------------

void Network::send(std::uint32_t from, std::uint32_t to, io::Parcel parcel) {
  ++counters_.sent;
  std::uint64_t epoch = 0;
  if (from != to) [[likely]] {
    Pair& used = pair(from, to);
    if (!used.open) {
      const bool cut = swallowed_by_cut(from, to) || swallowed_by_cut(to, from);
      world_.fold(parcel.digest());
      if (cut || !world_.up(to) || lost_in_half_open(from, to)) return;
      connect(from, to, used);
    }
    epoch = used.epoch;
  }
  transmit(EventKind::message, from, to, epoch, 0, std::move(parcel));
}

io::Parcel Network::through_codec(io::Parcel parcel) {
  if (parcel.codec() == nullptr) return parcel;
  ++counters_.encoded;
  const std::string name = parcel.codec()->name;
  std::expected<io::Parcel, std::string> decoded = parcel.codec()->decode(parcel.encode());
  if (!decoded) {
    world_.fail("wire", "refused:" + name, "a codec refuses what it encoded itself: " + decoded.error());
    return parcel;
  }
  if (decoded->digest() != parcel.digest()) {
    world_.fail("wire", "changed:" + name, "a parcel changed on its way through its codec");
  }
  return *std::move(decoded);
}

void Network::transmit(EventKind kind, std::uint32_t from, std::uint32_t to, std::uint64_t a, std::uint64_t b,
                       io::Parcel parcel, io::Duration held_up) {
  Link& used = link(from, to);
  Decisions& decisions = world_.decisions_;
  const std::uint64_t counter = used.sent++;
  const std::uint32_t where = place(from, to);
  const std::uint64_t digest = parcel.digest();
  world_.fold((static_cast<std::uint64_t>(kind) << 32) | to);
  world_.fold(digest);
  if (used.in_flight >= options_.link_parcels_max) {
    ++counters_.dropped_overflow;
    return;
  }
  if (decisions.permille({Choice::net_drop, where, 0, counter}, used.faults.drop_permille)) {
    world_.counters_.fire(FaultKind::net_drop, from);
    return;
  }
  if (decisions.permille({Choice::net_drop, where, 1, counter}, used.faults.flaky_permille)) {
    world_.counters_.fire(FaultKind::net_flaky_link, from);
    return;
  }
  if (decisions.permille({Choice::net_codec, where, 0, counter}, options_.codec_permille)) {
    if (decisions.permille({Choice::net_corrupt, where, 0, counter}, used.faults.corrupt_permille)) {
      return corrupt(from, to, counter, parcel);
    }
    parcel = through_codec(std::move(parcel));
  }
  if (kind == EventKind::message && from != to) {
    if (used.faults.stream && parcel.codec() != nullptr) return stream(from, to, a, counter, parcel);
    if (!streams_.empty()) [[unlikely]]
      flush(from, to, a);
  }
  std::uint64_t wait_ns = 0;
  if (used.faults.kib_per_second != 0 && !waits_for_link(used, from, parcel, &wait_ns)) [[unlikely]]
    return;
  const ParcelFault fault = tap_ && from != to ? tap_(world_.id_of(from), parcel) : ParcelFault{};
  if (fault.lost) return world_.counters_.fire(FaultKind::net_drop, from);
  if (fault.late.ns > 0) world_.counters_.fire(FaultKind::net_reorder, from);
  const bool twice = fault.again.ns > 0 || decisions.permille({Choice::net_duplicate, where, 0, counter},
                                                              used.faults.duplicate_permille);
  const auto launch = [&](io::Parcel one, bool duplicate) {
    const EventSlot slot = world_.queue_.make();
    Event& event = world_.queue_[slot];
    event.kind = kind;
    event.flags = kOnLink;
    event.machine = to;
    event.life = world_.life_at(to);
    event.peer = from;
    event.a = a;
    event.b = b;
    event.digest = digest;
    event.parcel = std::move(one);
    schedule(used, where, slot, counter, duplicate, wait_ns,
             held_up + (duplicate ? fault.again : fault.late));
  };
  if (twice) launch(parcel, false);
  launch(std::move(parcel), twice);
  if (twice) world_.counters_.fire(FaultKind::net_duplicate, from);
}

// ---- byte streams -----------------------------------------------------------------------------------------

// A parcel becomes a frame of its connection's stream, which goes out in drawn pieces; the last one may wait for what is
// written next, so that a piece holds the end of one frame and the beginning of another.
void Network::stream(std::uint32_t from, std::uint32_t to, std::uint64_t epoch, std::uint64_t counter,
                     const io::Parcel& parcel) {
  const std::uint32_t where = place(from, to);
  Stream& used = streams_[where];
  if (used.epoch != epoch) used = Stream{.epoch = epoch, .unsent = {}};
  ++counters_.encoded;
  wire::append_to_stream(used.unsent, parcel.encode());
  used.codecs.push_back(parcel.codec());
  Decisions& decisions = world_.decisions_;
  const std::uint64_t pieces = decisions.range({Choice::net_codec, where, kPieces, counter}, 1, kPiecesMax);
  for (std::uint32_t piece = 0; piece < pieces && !used.unsent.empty(); ++piece) {
    const ChoiceKey cut{Choice::net_codec, where, kCut + piece, counter};
    send_piece(from, to, used, decisions.range(cut, 1, used.unsent.size()));
  }
  if (used.unsent.empty()) return;
  world_.counters_.fire(FaultKind::net_stream, from);
  if (!decisions.permille({Choice::net_codec, where, kKeepsTail, counter}, 500)) {
    return send_piece(from, to, used, used.unsent.size());
  }
  world_.after(kFlush, [this, from, to, epoch] { flush(from, to, epoch); });
}

bool Network::is_piece(const Event& event) {
  return event.kind == EventKind::message && (event.flags & kPiece) != 0;
}

void Network::send_piece(std::uint32_t from, std::uint32_t to, Stream& used, std::size_t bytes) {
  const std::span<const std::byte> piece = std::span(used.unsent).first(bytes);
  const EventSlot slot = world_.queue_.make();
  Event& event = world_.queue_[slot];
  event.kind = EventKind::message;
  event.flags = kOnLink | kPiece;
  event.machine = to;
  event.life = world_.life_at(to);
  event.peer = from;
  event.a = used.epoch;
  event.b = std::exchange(used.sent, used.sent + bytes);
  event.parcel = io::parcel_of(io::Bytes::copy_of(piece));
  event.digest = event.parcel.digest();
  used.unsent.erase(used.unsent.begin(), used.unsent.begin() + static_cast<std::ptrdiff_t>(bytes));
  // Pieces of a stream keep their order, whatever else overtakes what on this link.
  Link& carrier = link(from, to);
  const std::uint64_t counter = carrier.sent++;
  const ChoiceKey jitter{Choice::net_latency, place(from, to), 2, counter};
  const std::uint64_t extra =
      world_.decisions_.exponential(jitter, static_cast<std::uint64_t>(options_.jitter_mean.ns));
  const std::int64_t arrival = world_.now_.ns + carrier.base_ns + static_cast<std::int64_t>(extra);
  carrier.last_arrival = std::max(carrier.last_arrival + 1, arrival);
  ++carrier.in_flight;
  world_.schedule(io::Instant{carrier.last_arrival}, {Choice::tie, place(from, to), 6, counter}, slot);
}

// What a connection still owes goes out.
void Network::flush(std::uint32_t from, std::uint32_t to, std::uint64_t epoch) {
  const auto found = streams_.find(place(from, to));
  if (found == streams_.end() || found->second.epoch != epoch || found->second.unsent.empty()) return;
  send_piece(from, to, found->second, found->second.unsent.size());
}

// One that lost bytes is over, whether its connection is open or only drains.
void Network::lose_stream(const Event& event) {
  const auto found = streams_.find(place(event.peer, event.machine));
  if (found == streams_.end() || found->second.epoch != event.a) return;
  found->second.epoch = 0;
  const Pair& used = pair(event.peer, event.machine);
  if (used.open && used.epoch == event.a) (void)reset(event.peer, event.machine);
}

// True if the host got a frame.
bool Network::deliver_piece(Event& event) {
  const std::uint32_t to = event.machine;
  const auto found = streams_.find(place(event.peer, to));
  if (found == streams_.end() || found->second.epoch != event.a) return false;
  Stream& used = found->second;
  used.early.emplace(event.b, event.parcel.get<io::Bytes>());
  while (!used.early.empty() && used.early.begin()->first == used.arrived) {
    const io::Bytes piece = std::move(used.early.begin()->second);
    used.early.erase(used.early.begin());
    used.arrived += piece.size();
    used.reader.take(piece.span());
  }
  World::Machine& machine = world_.at_index(to);
  const io::NodeId from = world_.id_of(event.peer);
  bool any = false;
  while (world_.up(to) && world_.life_at(to) == event.life) {
    auto frame = used.reader.next();
    if (!frame) {
      world_.fail("wire", "stream", frame.error());
      return any;
    }
    if (!*frame) break;
    const io::ParcelCodec* const codec = used.codecs.front();
    used.codecs.pop_front();
    std::expected<io::Parcel, std::string> parcel = codec->decode(**std::move(frame));
    if (!parcel) {
      world_.fail("wire", std::string("refused:") + codec->name,
                  "a codec refuses what it encoded itself: " + parcel.error());
      return any;
    }
    ++counters_.delivered;
    world_.enter(machine, EventKind::message, parcel->digest(),
                 [&](io::Host& host) { host.on_received(from, *std::move(parcel)); });
    any = true;
  }
  counters_.pieced += used.reader.pieced() - used.told;
  used.told = used.reader.pieced();
  return any;
}

// Bits flip on the way. A codec that has a checksum refuses, and a stream that cannot be read is closed; what
// it takes as good must not differ. Plain bytes have nobody to look at them: the stream below does.
void Network::corrupt(std::uint32_t from, std::uint32_t to, std::uint64_t counter, const io::Parcel& parcel) {
  world_.counters_.fire(FaultKind::net_corrupt, from);
  if (parcel.codec() != nullptr && parcel.codec() != &io::kBytesCodec) {
    ++counters_.encoded;
    const io::Bytes sent = parcel.encode();
    io::Buffer arrived = io::Buffer::allocate_unaligned(sent.size());
    std::copy(sent.span().begin(), sent.span().end(), arrived.data());
    const std::uint32_t where = place(from, to);
    Decisions& decisions = world_.decisions_;
    const std::uint64_t at = decisions.below({Choice::net_corrupt, where, 1, counter}, sent.size());
    const std::uint64_t flipped = decisions.range({Choice::net_corrupt, where, 2, counter}, 1, 255);
    arrived.data()[at] ^= std::byte{static_cast<unsigned char>(flipped)};
    const std::expected<io::Parcel, std::string> decoded =
        parcel.codec()->decode(std::move(arrived).freeze());
    if (!decoded) ++counters_.refused;
    if (decoded && decoded->digest() != parcel.digest()) {
      return world_.fail("wire", std::string("accepted:") + parcel.codec()->name,
                         "a codec accepts a parcel whose bits have changed on the way");
    }
  }
  if (from != to) (void)reset(from, to);
}

// False: too much waits for this link already.
bool Network::waits_for_link(Link& used, std::uint32_t from, const io::Parcel& parcel,
                             std::uint64_t* wait_ns) {
  constexpr std::int64_t kHeadBytes = 64;
  const std::int64_t wait = std::max<std::int64_t>(0, used.busy_until - world_.now_.ns);
  if (wait > 0) world_.counters_.fire(FaultKind::net_bandwidth, from);
  if (wait > used.faults.queue_max.ns) return false;
  const std::int64_t bytes = static_cast<std::int64_t>(parcel.size()) + kHeadBytes;
  used.busy_until = world_.now_.ns + wait +
                    bytes * 1'000'000'000 / (static_cast<std::int64_t>(used.faults.kib_per_second) * 1024);
  *wait_ns = static_cast<std::uint64_t>(used.busy_until - world_.now_.ns);
  return true;
}

void Network::schedule(Link& used, std::uint32_t where, EventSlot slot, std::uint64_t counter, bool duplicate,
                       std::uint64_t wait_ns, io::Duration held_up) {
  Decisions& decisions = world_.decisions_;
  const LinkFaults& faults = used.faults;
  const std::uint32_t from = world_.queue_[slot].peer;
  // The copy of a duplicated parcel has draws of its own.
  const std::uint32_t copy = duplicate ? 1 : 0;
  std::uint64_t ns = static_cast<std::uint64_t>(used.base_ns);
  ns += decisions.exponential({Choice::net_latency, where, copy, counter},
                              static_cast<std::uint64_t>(options_.jitter_mean.ns));
  if (faults.delay_mean.ns > 0) [[unlikely]] {
    ns += decisions.exponential({Choice::net_tail, where, copy, counter},
                                static_cast<std::uint64_t>(faults.delay_mean.ns));
    if (decisions.permille({Choice::net_tail, where, 2 + copy, counter}, faults.tail_permille)) {
      ns += decisions.exponential({Choice::net_tail, where, 4 + copy, counter},
                                  static_cast<std::uint64_t>(faults.tail_mean.ns));
      world_.counters_.fire(FaultKind::net_delay, from);
    }
  }
  if (duplicate) ns += decisions.exponential({Choice::net_duplicate, where, 1, counter}, 10 * ns);
  io::Instant arrival = world_.now_ + span_of(ns + wait_ns) + held_up;
  const bool reordered =
      decisions.permille({Choice::net_reorder, where, copy, counter}, faults.reorder_permille);
  if (reordered) {
    const std::uint64_t late = decisions.exponential({Choice::net_reorder, where, 2 + copy, counter}, 4 * ns);
    arrival = arrival + span_of(late);
    world_.counters_.fire(FaultKind::net_reorder, from);
  } else if (!duplicate && held_up.ns == 0) {
    arrival.ns = std::max(arrival.ns, used.last_arrival + 1);
    used.last_arrival = arrival.ns;
  }
  ++used.in_flight;
  world_.schedule(arrival, {Choice::tie, where, 4 + copy, counter}, slot);
}

// ---- arriving ---------------------------------------------------------------------------------------------

// True if the parcel has to wait: the link is clogged, or others that waited have not left yet.
bool Network::hold_back(Link& used, EventSlot slot) {
  Event& event = world_.queue_[slot];
  if ((event.flags & kReleased) != 0) return false;
  const bool clogged = world_.now_.ns < used.clogged_until;
  if (!clogged && used.held.empty()) [[likely]]
    return false;
  if (clogged && !used.clog_counted) {
    used.clog_counted = true;
    world_.counters_.fire(FaultKind::net_clog, event.peer);
  }
  if (used.held.empty()) plan_release(event.peer, event.machine);
  used.held.push_back(slot);
  return true;
}

void Network::plan_release(std::uint32_t from, std::uint32_t to) {
  const EventSlot slot = world_.queue_.make();
  Event& event = world_.queue_[slot];
  event.kind = EventKind::control;
  event.flags = World::kReleasesLink;
  event.machine = to;
  event.peer = from;
  const std::int64_t until = std::max(link(from, to).clogged_until, world_.now_.ns);
  world_.queue_.schedule(io::Instant{until}, 0, slot);
}

void Network::release(std::uint32_t from, std::uint32_t to) {
  Link& used = link(from, to);
  if (used.held.empty()) return;
  if (world_.now_.ns < used.clogged_until) return plan_release(from, to);
  // Tie 0: the order of holding back is the order of release.
  for (const EventSlot slot : used.held) {
    world_.queue_[slot].flags |= kReleased | World::kHadToWait;  // or those that had would overtake it
    world_.queue_.schedule(world_.now_, 0, slot);
  }
  used.held.clear();
}

bool Network::deliver(EventSlot slot, bool* kept) {
  Event& event = world_.queue_[slot];
  if ((event.flags & kOnLink) != 0) {
    Link& used = link(event.peer, event.machine);
    *kept = hold_back(used, slot);
    if (*kept) return false;
    discard(event);
    if (swallowed_by_cut(event.peer, event.machine)) {
      if (is_piece(event)) lose_stream(event);
      return false;
    }
  }
  switch (event.kind) {
    case EventKind::message: return deliver_message(event);
    case EventKind::peer_up: return deliver_up(event.machine, event.life, event.peer, event.a);
    case EventKind::peer_down: return deliver_down(event);
    case EventKind::call: return deliver_call(event);
    case EventKind::call_cancelled: return deliver_cancel(event);
    case EventKind::reply: return deliver_reply(event);
    case EventKind::call_failed: return deliver_failure(event);
    default: REEL_CHECK(false && "not an event of the network");
  }
  return false;
}

void Network::discard(const Event& event) {
  if ((event.flags & kOnLink) == 0) return;
  Link& used = link(event.peer, event.machine);
  REEL_CHECK(used.in_flight > 0);
  --used.in_flight;
}

bool Network::deliver_message(Event& event) {
  const std::uint32_t to = event.machine;
  if (event.peer != to) [[likely]] {
    const Pair& used = pair(event.peer, to);
    if (!carries(used, event.a, event.peer)) return false;
    const std::uint64_t& heard = used.heard[to < event.peer ? 0 : 1];
    if (heard != event.a) deliver_up(to, event.life, event.peer, event.a);
    if (heard != event.a) return false;
  }
  if (!world_.up(to) || world_.life_at(to) != event.life) return false;
  if (is_piece(event)) [[unlikely]]
    return deliver_piece(event);
  ++counters_.delivered;
  World::Machine& machine = world_.at_index(to);
  const io::NodeId from = world_.id_of(event.peer);
  world_.enter(machine, EventKind::message, event.digest,
               [&](io::Host& host) { host.on_received(from, std::move(event.parcel)); });
  return true;
}

// The host of `to` learns that the connection is up, once; of an older one it learns first that it is gone.
bool Network::deliver_up(std::uint32_t to, std::uint32_t life, std::uint32_t peer, std::uint64_t epoch) {
  if (!world_.up(to) || world_.life_at(to) != life) return false;
  Pair& used = pair(to, peer);
  std::uint64_t& heard = used.heard[to < peer ? 0 : 1];
  if (!carries(used, epoch, peer) || heard >= epoch) return false;
  World::Machine& machine = world_.at_index(to);
  const io::NodeId from = world_.id_of(peer);
  if (heard != 0) {
    const io::ConnectionId old(std::exchange(heard, 0));
    world_.enter(machine, EventKind::peer_down, old.value,
                 [&](io::Host& host) { host.on_peer_down(from, old); });
    if (!world_.up(to) || world_.life_at(to) != life) return true;
  }
  heard = epoch;
  world_.enter(machine, EventKind::peer_up, epoch,
               [&](io::Host& host) { host.on_peer_up(from, io::ConnectionId(epoch)); });
  return true;
}

bool Network::deliver_down(Event& event) {
  const std::uint32_t to = event.machine;
  if (!world_.up(to) || world_.life_at(to) != event.life) return false;
  Pair& broken = pair(to, event.peer);
  if (broken.draining == event.a) broken.draining = 0;
  std::uint64_t& heard = broken.heard[to < event.peer ? 0 : 1];
  if (heard != event.a) return false;
  heard = 0;
  const io::NodeId from = world_.id_of(event.peer);
  world_.enter(world_.at_index(to), EventKind::peer_down, event.a,
               [&](io::Host& host) { host.on_peer_down(from, io::ConnectionId(event.a)); });
  return true;
}

// ---- calls ------------------------------------------------------------------------------------------------

void Network::call(std::uint32_t from, std::uint32_t to, io::CallId id, io::Parcel body) {
  Machine& client = machines_[from];
  for (const MadeCall& open : client.made) REEL_CHECK(open.id != id && "a call id that is in use");
  const MadeCall made{.id = id, .server = to, .serial = ++serial_};
  client.made.push_back(made);
  if (!world_.up(to)) {
    world_.fold(body.digest());
    if (!swallowed_by_cut(from, to)) fail_call(from, made);
    return;
  }
  if (link(from, to).faults.copy_permille != 0) [[unlikely]]
    copy_call(from, to, body);
  transmit(EventKind::call, from, to, made.serial, world_.life_at(from), std::move(body));
}

// client.duplicate: another server gets the same request, and whatever it answers, nobody waits for it. Half of the copies are late:
// who gets one at once is seldom in charge, and only sends it away.
void Network::copy_call(std::uint32_t from, std::uint32_t to, const io::Parcel& body) {
  const std::uint64_t counter = link(from, to).sent;
  const std::uint32_t where = place(from, to);
  Decisions& decisions = world_.decisions_;
  const ChoiceKey copies{Choice::net_duplicate, where, kCopies, counter};
  if (!decisions.permille(copies, link(from, to).faults.copy_permille)) return;
  std::vector<std::uint32_t> others;
  for (std::uint32_t machine = 0; machine < machines_.size(); ++machine) {
    const bool serves = world_.at_index(machine).role == MachineRole::node;
    if (serves && machine != to && world_.up(machine)) others.push_back(machine);
  }
  if (others.empty()) return;
  const std::uint64_t which =
      decisions.below({Choice::net_duplicate, where, kToWhom, counter}, others.size());
  world_.counters_.fire(FaultKind::client_duplicate, from);
  const bool late = decisions.one_in({Choice::net_duplicate, where, kCopyIsLate, counter}, 2);
  const std::uint64_t delay_ns =
      decisions.exponential({Choice::net_duplicate, where, kCopyDelay, counter}, late ? kCopyDelayMeanNs : 0);
  transmit(EventKind::call, from, others[which], ++serial_, world_.life_at(from), body, span_of(delay_ns));
}

void Network::cancel(std::uint32_t from, io::CallId id) {
  std::vector<MadeCall>& made = machines_[from].made;
  const auto found =
      std::find_if(made.begin(), made.end(), [id](const MadeCall& call) { return call.id == id; });
  if (found == made.end()) return;  // the answer is already there
  const MadeCall call = *found;
  made.erase(found);
  if (world_.up(call.server)) transmit(EventKind::call_cancelled, from, call.server, call.serial, 0, {});
}

void Network::reply(std::uint32_t from, io::CallId id, io::Parcel body) {
  std::vector<TakenCall>& taken = machines_[from].taken;
  const auto found =
      std::find_if(taken.begin(), taken.end(), [id](const TakenCall& call) { return call.id == id; });
  if (found == taken.end()) return;  // cancelled meanwhile
  const TakenCall call = *found;
  taken.erase(found);
  if (!world_.up(call.client) || world_.life_at(call.client) != call.client_life) return;
  transmit(EventKind::reply, from, call.client, call.serial, 0, std::move(body));
}

// False if there were none.
bool Network::lose_calls(std::uint32_t client, std::uint32_t server) {
  bool any = false;
  for (MadeCall& call : machines_[client].made) {
    if (call.server != server || std::exchange(call.lost, true)) continue;
    any = true;
    fail_call(client, call);
  }
  for (const TakenCall& call : machines_[server].taken) {
    if (call.client == client) cancel_taken(server, call);
  }
  return any;
}

// The client learns that the call will not be answered, or it does not: both are drawn.
void Network::fail_call(std::uint32_t client, const MadeCall& call) {
  io::Duration delay;
  if (!learns_of_reset(client, call.server, &delay)) return;
  const EventSlot slot = world_.queue_.make();
  Event& event = world_.queue_[slot];
  event.kind = EventKind::call_failed;
  event.machine = client;
  event.life = world_.life_at(client);
  event.peer = call.server;
  event.a = call.serial;
  world_.schedule(world_.now_ + delay, {Choice::tie, place(call.server, client), 3, call.serial}, slot);
}

void Network::cancel_taken(std::uint32_t server, const TakenCall& call) {
  io::Duration delay;
  if (!learns_of_reset(server, call.client, &delay)) return;
  const EventSlot slot = world_.queue_.make();
  Event& event = world_.queue_[slot];
  event.kind = EventKind::call_cancelled;
  event.machine = server;
  event.life = world_.life_at(server);
  event.peer = call.client;
  event.a = call.serial;
  world_.schedule(world_.now_ + delay, {Choice::tie, place(call.client, server), 3, call.serial}, slot);
}

bool Network::deliver_call(Event& event) {
  const std::uint32_t to = event.machine;
  const std::uint32_t from = event.peer;
  if (!world_.up(to) || world_.life_at(to) != event.life) {
    // The server died under way: what its machine answers, if anything, is a refusal.
    for (const MadeCall& call : machines_[from].made) {
      if (call.serial == event.a) {
        fail_call(from, call);
        break;
      }
    }
    return false;
  }
  Machine& server = machines_[to];
  if (server.taken.size() >= kTakenCallsMax) {
    ++counters_.dropped_overflow;
    return false;
  }
  const io::CallId id(++server.calls_taken);
  const auto client_life = static_cast<std::uint32_t>(event.b);
  server.taken.push_back({.id = id, .client = from, .client_life = client_life, .serial = event.a});
  const io::Rights rights = faults(from, to).rights_left.value_or(world_.rights_at(from));
  world_.enter(world_.at_index(to), EventKind::call, event.digest,
               [&](io::Host& host) { host.on_call(id, rights, std::move(event.parcel)); });
  return true;
}

bool Network::deliver_cancel(Event& event) {
  const std::uint32_t to = event.machine;
  bool any = false;
  // A duplicated call was taken twice.
  while (world_.up(to) && world_.life_at(to) == event.life) {
    std::vector<TakenCall>& taken = machines_[to].taken;
    const auto found = std::find_if(taken.begin(), taken.end(),
                                    [&](const TakenCall& call) { return call.serial == event.a; });
    if (found == taken.end()) break;
    const io::CallId id = found->id;
    taken.erase(found);
    world_.enter(world_.at_index(to), EventKind::call_cancelled, id.value,
                 [&](io::Host& host) { host.on_call_cancelled(id); });
    any = true;
  }
  return any;
}

// The id of the open call with this serial, which is closed thereby; nothing if it was answered or given up
// before.
std::optional<io::CallId> Network::close_made(const Event& event) {
  const std::uint32_t client = event.machine;
  if (!world_.up(client) || world_.life_at(client) != event.life) return std::nullopt;
  std::vector<MadeCall>& made = machines_[client].made;
  const auto found =
      std::find_if(made.begin(), made.end(), [&](const MadeCall& call) { return call.serial == event.a; });
  if (found == made.end() || (found->lost && event.kind == EventKind::reply)) return std::nullopt;
  const io::CallId id = found->id;
  made.erase(found);
  return id;
}

bool Network::deliver_reply(Event& event) {
  const std::optional<io::CallId> id = close_made(event);
  if (!id) return false;
  world_.enter(world_.at_index(event.machine), EventKind::reply, event.digest,
               [&](io::Host& host) { host.on_reply(*id, std::move(event.parcel)); });
  return true;
}

bool Network::deliver_failure(Event& event) {
  const std::optional<io::CallId> id = close_made(event);
  if (!id) return false;
  world_.enter(world_.at_index(event.machine), EventKind::call_failed, id->value,
               [&](io::Host& host) { host.on_call_failed(*id); });
  return true;
}

}  // namespace reel::sim
