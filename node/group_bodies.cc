// Bodies: where an entry's payload is kept, read back from, and brought back from when it is damaged (group.h).
#include <algorithm>

#include "io/ports/assert.h"
#include "node/findings.h"
#include "node/group.h"

namespace reel::node {
namespace {

// A body that could not be read so often is damaged: a device may fail once, and bytes may go astray on their way.
constexpr std::uint32_t kReadAttemptsMax = 3;
// Payload of one answer to a fetch, but always one entry.
constexpr std::uint64_t kFetchBytesMax = 1u << 20;

std::vector<Entry>* bodies_in(PeerMessage& message) {
  if (auto* append = std::get_if<AppendRequest>(&message.body)) return &append->entries;
  if (auto* fetched = std::get_if<FetchReply>(&message.body)) return &fetched->entries;
  return nullptr;
}

}  // namespace

const Bytes* Group::body_of(Index index) const {
  if (index >= tail_first_ && index < tail_first_ + tail_.size())
    return &tail_[index - tail_first_].payload();
  const auto it = read_cache_.find(index);
  return it == read_cache_.end() ? nullptr : &it->second;
}

// Of the log, with its body; nothing as long as that has to be read first.
std::optional<Entry> Group::entry_at_hand(Index index, Context& context) {
  const EntryIdentity identity = *core_.at(index);
  const Bytes* body = body_of(index);
  if (body != nullptr || identity.size == 0) return Entry{identity, body == nullptr ? Bytes() : *body};
  want(index, context);
  return std::nullopt;
}

void Group::remember(Index index, journal::Body body) {
  if (tail_.empty()) tail_first_ = index;
  REEL_ASSERT(index == tail_first_ + tail_.size());
  tail_bytes_ += body.whole().size();
  tail_.push_back(std::move(body));
  evict();
}

void Group::forget_from(Index index) {
  const Index kept = index == Index() ? index : index - 1;
  for (Durability<Lsn>& append : appends_) append.last = std::min(append.last, kept);
  while (!tail_.empty() && tail_first_ + (tail_.size() - 1) >= index) {
    tail_bytes_ -= tail_.back().whole().size();
    tail_.pop_back();
  }
  for (auto it = read_cache_.lower_bound(index); it != read_cache_.end();) {
    read_bytes_ -= it->second.size();
    it = read_cache_.erase(it);
  }
  suspects_.erase(suspects_.lower_bound(index), suspects_.end());
}

void Group::evict() {
  const bool all = REEL_BUGGIFY(options_.rare, "group.tail_forgotten", core_.last_index().value);
  const std::uint64_t bytes_max = all ? 0 : std::min(options_.cache_bytes, memory_bytes_);
  // What is to be applied soon stays; not while there is no state to apply it to, or a damaged entry before it.
  const bool stands = is_loading() || core_.fault_at(state_.applied() + 1) != nullptr;
  const Index last = stands ? core_.durable_index() : std::min(state_.applied(), core_.durable_index());
  while (tail_.size() > 1 && tail_bytes_ > bytes_max && tail_first_ <= last) {
    tail_bytes_ -= tail_.front().whole().size();
    tail_.pop_front();
    ++tail_first_;
  }
}

// Asks for a chunk of bodies from `index` on, and for the chunks behind it, unless they are on their way. All that is on
// its way together fits into the cache, or else each chunk would drive out the one before it.
void Group::want(Index index, Context& context) {
  if (core_.fault_at(index) != nullptr) return;  // it comes from elsewhere
  const bool one = REEL_BUGGIFY(options_.rare, "group.reads_one_body", index.value);
  const std::uint64_t chunk_bytes =
      one ? 0
          : std::min<std::uint64_t>(options_.read_chunk_bytes,
                                    options_.read_cache_bytes / options_.reads_in_flight_max);
  Index at = index;
  while (reads_.size() < options_.reads_in_flight_max && at <= core_.last_index()) {
    bool moved = true;
    while (moved) {  // skip what is here or coming
      moved = false;
      while (at <= core_.last_index() && (body_of(at) != nullptr || core_.fault_at(at) != nullptr)) {
        ++at;
        moved = true;
      }
      for (const auto& [op, read] : reads_) {
        if (read.verifies) continue;
        if (at >= read.first && at < read.first + read.identities.size()) {
          at = read.first + read.identities.size();
          moved = true;
        }
      }
    }
    if (at > core_.last_index() || at - index > 4096) return;
    const std::uint64_t before = reads_.size();
    ReadInFlight read;
    read.first = at;
    read_bodies(std::move(read), chunk_bytes, context);
    if (reads_.size() == before) return;
    at += reads_.rbegin()->second.identities.size();
  }
}

// One read of bodies that lie behind each other, up to one that is damaged or suspected, or, unless it verifies, at hand. Returns
// its bytes.
std::uint64_t Group::read_bodies(ReadInFlight read, std::uint64_t bytes_max, Context& context) {
  std::uint64_t bytes = 0;
  for (Index i = read.first; i <= core_.last_index() && (i == read.first || bytes < bytes_max); ++i) {
    if (!read.verifies && body_of(i) != nullptr) break;
    const auto identity = core_.at(i);
    const auto location = context.journal.find(id_, i);
    REEL_ASSERT(identity.has_value());
    if (!identity || !location || core_.fault_at(i) != nullptr) break;
    const bool alone = suspects_.contains(i);
    if (!read.locations.empty() && alone) break;
    if (!read.locations.empty() && (location->file_sequence != read.locations.front().file_sequence ||
                                    location->offset != read.locations.front().offset + bytes)) {
      break;
    }
    read.identities.push_back(*identity);
    read.locations.push_back(*location);
    bytes += journal::record_bytes(identity->size);
    if (alone) break;
  }
  if (read.identities.empty()) return 0;
  io::DiskRequest request;
  request.verb = io::DiskVerb::read;
  request.file = context.journal.begin_read(read.locations.front().file_sequence);
  request.offset = read.locations.front().offset;
  request.length = bytes;
  const io::DiskOpId op = context.out.disk.submit(DiskOwner::reader, std::move(request));
  reads_.emplace(op, std::move(read));
  return bytes;
}

bool Group::on_read(const io::DiskResult& result, Context& context) {
  const auto it = reads_.find(result.op);
  if (it == reads_.end()) return false;
  const ReadInFlight read = std::move(it->second);
  reads_.erase(it);
  context.journal.end_read(read.locations.front().file_sequence);
  bodies_arrived_ = true;  // or there is room for another read
  if (result.status != io::DiskStatus::ok) {
    note(NoteMark{"group.read_failed"}, context);
    if (read.identities.size() == 1) suspect(read.first, context);
    for (std::size_t i = 0; read.identities.size() > 1 && i < read.identities.size(); ++i) {
      if (core_.at(read.first + i) == read.identities[i]) suspects_.try_emplace(read.first + i, 0);
    }
    return true;
  }
  std::uint64_t offset = 0;
  for (std::size_t i = 0; i < read.identities.size(); ++i) {
    const std::uint64_t bytes = journal::record_bytes(read.identities[i].size);
    if (offset + bytes > result.data.size()) {
      note(NoteMark{"group.short_read"}, context);  // what is missing is asked for again
      break;
    }
    const Bytes record = result.data.slice(offset, bytes);
    offset += bytes;
    const Index index = read.first + i;
    if (core_.at(index) != read.identities[i] || (read_cache_.contains(index) && !read.verifies))
      continue;  // truncated meanwhile
    auto payload = journal::verify_record(record, context.stamp, id_, read.identities[i], read.locations[i]);
    if (!payload) {
      note(NoteMark{"group.body_not_what_it_should_be"}, context);
      suspect(index, context);
      continue;
    }
    suspects_.erase(index);
    if (!read.verifies) keep(index, std::move(*payload));
  }
  return true;
}

void Group::keep(Index index, Bytes payload) {
  const std::uint64_t bytes = payload.size();
  // A little one would hold whole sectors, which nobody counts.
  if (bytes < io::kSectorBytes / 2) payload = Bytes::copy_of(payload.span());
  if (!read_cache_.emplace(index, std::move(payload)).second) return;
  read_bytes_ += bytes;
  ++bodies_read_;
  read_order_.push_back(index);
}

// ---- damaged bodies -----------------------------------------------------------------------------------------------

void Group::suspect(Index index, Context& context) {
  if (++suspects_[index] < kReadAttemptsMax) return;
  suspects_.erase(index);
  note(NoteMark{"group.body_damaged"}, context);
  if (const auto at = context.journal.find(id_, index))
    context.findings.add(Findings::Body{id_, index, *at}, context.now.wall);
  run(raft::Damaged{index}, context);
  fetch_at_ = context.now.monotonic;
}

NodeId Group::whom_to_ask() {
  for (const raft::Fault& fault : core_.faults()) {
    if (const NodeId holder = core_.holder_of(fault.index); holder != NodeId()) return holder;
  }
  const std::uint64_t attempt = fetches_++;
  const NodeId self = core_.options().self;
  if (attempt % 2 == 0 && core_.leader() != NodeId() && core_.leader() != self) return core_.leader();
  std::vector<NodeId> members = core_.configuration().members();
  std::erase(members, self);
  return members.empty() ? NodeId() : members[attempt / 2 % members.size()];
}

bool Group::is_coming(EntryId entry) const {
  return std::any_of(repairs_.begin(), repairs_.end(),
                     [entry](const Repair& repair) { return repair.entry == entry; });
}

// Again and again, until nothing is damaged any more: whoever can help may come back later.
bool Group::ask_for_bodies(Context& context) {
  REEL_ASSERT(!core_.faults().empty());
  if (fetch_at_ == io::kNever) fetch_at_ = context.now.monotonic;
  if (fetch_at_ > context.now.monotonic) return false;
  fetch_at_ = context.now.monotonic + options_.heartbeat_interval;
  FetchRequest request;
  FetchReply empty;  // their identities say all
  for (const raft::Fault& fault : core_.faults()) {
    if (request.wanted.size() + empty.entries.size() == kQuestionsMax) break;
    const EntryIdentity identity = *core_.at(fault.index);
    if (is_coming(identity.id())) continue;
    if (identity.size == 0) {
      empty.entries.push_back({identity, {}});
    } else {
      request.wanted.push_back(identity.id());
    }
  }
  if (!empty.entries.empty()) {
    note(NoteMark{"group.repairs_an_empty_entry"}, context);
    take_bodies(empty, context);
    return true;
  }
  const NodeId to = request.wanted.empty() ? NodeId() : whom_to_ask();
  if (to == NodeId()) return false;
  send({to, {}, {}, {id_, core_.term(), core_.options().incarnation, std::move(request)}}, context);
  return true;
}

// Out of the log, or, where that begins behind the entry, out of history. False: it waits for the disk, and what is not here is
// struck from the request: else blocks that the cache cannot hold at once would be read by turns for ever.
bool Group::bring_bodies(NodeId to, FetchRequest& request, Context& context) {
  FetchReply reply;
  std::uint64_t bytes = 0;
  std::vector<EntryId> pending;
  for (const EntryId wanted : request.wanted) {
    std::expected<Entry, segments::Lack> found = std::unexpected(segments::Lack::beyond);
    if (wanted.index <= core_.base().index || core_.fault_at(wanted.index) != nullptr) {
      found = entry_in_history(wanted.index, context);  // also what is damaged in the log alone
    } else if (const auto identity = core_.at(wanted.index)) {
      found = Entry{*identity, {}};
    }
    if (!found && found.error() == segments::Lack::pending) pending.push_back(wanted);
    if (!found || found->identity.id() != wanted) continue;
    bytes += found->identity.size;
    if (bytes > kFetchBytesMax && !reply.entries.empty()) break;
    reply.entries.push_back(std::move(*found));
  }
  if (reply.entries.empty()) {
    request.wanted = std::move(pending);
    return request.wanted.empty();
  }
  note(NoteMark{"group.brings_bodies"}, context);
  send({to, {}, {}, {id_, core_.term(), core_.options().incarnation, std::move(reply)}}, context);
  return true;
}

// Its payloads are what their identities say: the node has checked that.
void Group::take_bodies(const FetchReply& reply, Context& context) {
  for (const Entry& entry : reply.entries) {
    const EntryId id = entry.identity.id();
    if (is_coming(id) || core_.fault_at(id.index) == nullptr || core_.at(id.index) != entry.identity)
      continue;
    journal::Body body = journal::BodyBuilder::copy_of(entry.payload.span());
    const Bytes payload = body.payload();
    repairs_.push_back({context.journal.repair(id_, entry.identity, std::move(body)), id, payload});
  }
  if (repairs_.size() < core_.faults().size()) fetch_at_ = context.now.monotonic;
}

bool Group::collect_repairs(Context& context) {
  bool any = false;
  while (!repairs_.empty() && repairs_.front().lsn <= context.journal.durable()) {
    Repair repair = std::move(repairs_.front());
    repairs_.pop_front();
    any = true;
    if (core_.fault_at(repair.entry.index) == nullptr || core_.at(repair.entry.index)->id() != repair.entry)
      continue;  // it was cut meanwhile
    note(NoteMark{"group.body_repaired"}, context);
    keep(repair.entry.index, std::move(repair.payload));
    bodies_arrived_ = true;
    run(raft::Repaired{repair.entry}, context);
    if (core_.faults().empty() && !catch_up_) setbacks_ = {};  // what they were for has come
  }
  return any;
}

// ---- bodies, applied and sent -------------------------------------------------------------------------------------

// At the end of a turn only: whoever waited for what was just read has seen it by then, however small the cache is.
void Group::trim_read_cache() {
  if (read_order_.size() <= 1) return;
  const bool all = REEL_BUGGIFY(options_.rare, "group.read_cache_forgotten", read_order_.back().value);
  const std::uint64_t bytes_max = all ? 0 : std::min(options_.read_cache_bytes, memory_bytes_);
  while (read_bytes_ > bytes_max && read_order_.size() > 1) {
    const auto oldest = read_cache_.find(read_order_.front());
    read_order_.pop_front();
    if (oldest == read_cache_.end()) continue;
    read_bytes_ -= oldest->second.size();
    read_cache_.erase(oldest);
  }
}

bool Group::apply(Context& context) {
  bool any = false;
  if (is_loading()) return false;
  const Index limit = replayed_ ? core_.commit() : std::min(boot_commit_, core_.last_index());
  while (state_.applied() < limit && !failure_) {
    const Index next = state_.applied() + 1;
    const EntryIdentity identity = *core_.at(next);
    const Bytes* body = body_of(next);
    if (core_.fault_at(next) != nullptr) break;  // until it is brought back
    if (body == nullptr && identity.size > 0) {
      want(next, context);
      break;
    }
    const std::span<const std::byte> payload = body == nullptr ? std::span<const std::byte>() : body->span();
    auto applied = state_.apply(identity, payload);
    if (identity.kind == EntryKind::cluster && applied) applied = apply_commands(payload);
    if (machine_ && applied) applied = machine_->apply(identity, payload);
    if (!applied) {
      fail("entry " + std::to_string(next.value) + " cannot be applied: " + std::string(applied.error()));
      return true;
    }
    overlay_.applied(next);
    lock_overlay_.applied(next);
    uncompacted_bytes_ += identity.size;
    note(NoteApplied{id_, identity, state_.next_id(), state_.digest(), body == nullptr ? Bytes() : *body},
         context);
    any = true;
  }
  if (any && replayed_) {
    if (core_.role() == Role::leader) answer_waiters(context);
    evict();
  }
  return any;
}

std::expected<void, std::string_view> Group::apply_commands(std::span<const std::byte> payload) {
  if (!coordinator_) return std::unexpected(kNotOfTheCluster);
  return coordinator_->apply(payload);
}

// Puts bodies behind the identities of an append; false while one of them has to come from disk. It keeps those that it
// has, so a message that is larger than the read cache is filled all the same. Entries that left the log meanwhile end
// the message early: the follower takes a shorter append as it is.
bool Group::fill(PeerMessage& message, Context& context) {
  std::vector<Entry>* entries = bodies_in(message);
  if (entries == nullptr) return true;
  std::optional<Index> missing;
  for (std::size_t i = 0; i < entries->size(); ++i) {
    Entry& entry = (*entries)[i];
    if (entry.identity.size == 0 || !entry.payload.empty()) continue;
    if (core_.at(entry.identity.index) != entry.identity) {
      entries->resize(i);
      break;
    }
    if (const Bytes* body = body_of(entry.identity.index)) {
      entry.payload = *body;
    } else if (!missing) {
      missing = entry.identity.index;
    }
  }
  if (missing) want(*missing, context);
  return !missing;
}

bool Group::retry_sends(Context& context) {
  bool any = false;
  for (std::size_t i = waiting_sends_.size(); i > 0; --i) {
    raft::Outgoing message = std::move(waiting_sends_.front());
    waiting_sends_.pop_front();
    if (message.message.term != core_.term()) continue;  // of a leadership that ended
    send(std::move(message), context);
    any = true;
  }
  return any;
}

}  // namespace reel::node
