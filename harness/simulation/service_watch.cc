#include "harness/simulation/service_watch.h"

#include <algorithm>

#include "node/log/record.h"

namespace reel::harness {
namespace {

// Longer than the pause between two turns of answers.
constexpr io::Duration kIdleFor = io::milliseconds(1);

// nullptr: it is no feed and no lookup, or its partition is not here.
const node::Group* group_read_by(const node::Node& node, const io::Parcel& body) {
  if (const auto* feed = call_in<FeedCall>(body)) return node.group(feed->group);
  const auto* lookup = call_in<TransactionCall>(body);
  return lookup == nullptr ? nullptr : node.group(lookup->group);
}

GroupId confirmer_of(const node::Node& node, const io::Parcel& body) {
  if (call_in<HighWaterCall>(body) == nullptr && call_in<QueryCall>(body) == nullptr) return {};
  const GroupId group = *group_of(body.get<ClientCall>());
  return node.group(group) == nullptr ? GroupId() : group;
}

// Then it is decided, and answered, whether or not anybody waits.
bool joins_a_queue(const node::Node& node, const io::Parcel& body) {
  const bool writes = call_in<AppendCall>(body) != nullptr || call_in<ResolveCall>(body) != nullptr;
  return writes && node.group(*group_of(body.get<ClientCall>())) != nullptr;
}

io::Duration wait_of(const FeedCall& feed, const node::Node& node) {
  return std::min(feed.wait, node.options().group.feed_wait_max);
}

bool is_above_limits(const AppendCall& append, const node::GroupOptions& limits) {
  if (append.count > limits.call_transactions_max || append.block.size() > limits.call_bytes_max) return true;
  for (auto rest = append.block.span(); rest.size() > limits.transaction_bytes_max;) {
    const auto record = log::parse_record(rest);
    if (!record || record->data.size() > limits.transaction_bytes_max) return true;
    rest = rest.subspan(record->size);
  }
  return false;
}

bool gives_advice(const CallError& error) {
  if (error.code == ErrorCode::overloaded && error.retry_after.ns <= 0) return false;
  return !error.text.empty() && (error.code != ErrorCode::too_large || error.limit > 0);
}

ServiceWatch::Finding check_feed(const node::Node& node, const FeedCall& feed, const FeedResult& fed,
                                 io::Duration waited) {
  std::uint64_t bytes = 0;
  for (const Bytes& entry : fed.entries) bytes += entry.size();
  if (fed.entries.size() > 1 && bytes > feed.bytes_max)
    return model::violation("call-answer", "a feed gets ", bytes, " bytes for a credit of ", feed.bytes_max);
  const bool says_nothing =
      fed.entries.empty() && fed.next.value_or(feed.from) == feed.from && fed.next_entry == Index();
  if (says_nothing && waited < wait_of(feed, node) &&
      !node.options().rare.armed(rare_place("group.feed_impatient")))
    return model::violation("call-answer", "a feed ends before its time, with nothing");
  return std::nullopt;
}

ServiceWatch::Finding check_footprints(const node::Node& node, std::size_t open,
                                       std::vector<std::uint64_t>& bodies_read) {
  std::size_t held = 0;
  for (GroupId id(1); const node::Group* group = node.group(id); ++id) {
    const node::Group::Footprint footprint = group->footprint();
    const bool leads = group->core().role() == Role::leader;
    held += footprint.calls;
    if (!leads && footprint.calls_to_leader > 0)
      return model::violation("call-overdue", "a node holds calls to the leader of group ", id,
                              ", and is none");
    const bool proposes = leads && group->state().applied() < group->core().last_index();
    if (!proposes && footprint.sessions_in_flight + group->locks_in_flight().size() > 0)
      return model::violation("footprint", "group ", id,
                              " keeps sessions or locks of entries that are not in flight");
    if (bodies_read.size() < id.value) bodies_read.resize(id.value);
    const bool has_read =
        std::exchange(bodies_read[id.value - 1], footprint.bodies_read) != footprint.bodies_read;
    if (has_read && group->bytes_read() > node.options().group.read_cache_bytes)
      return model::violation("footprint", "group ", id, " keeps ", group->bytes_read(),
                              " bytes that it has read back");
  }
  if (held == open) return std::nullopt;
  return model::violation(held < open ? "call-lost" : "footprint", "a node holds ", held, " calls, and has ",
                          open, " to answer");
}

// Right after it has grown. Each body takes a sector at least; beyond the limit stays what is about to be written or applied.
ServiceWatch::Finding check_tail(const node::Node& node, const node::Group& group) {
  const node::Group::Footprint footprint = group.footprint();
  const raft::Core& core = group.core();
  const std::uint64_t room = node.options().group.cache_bytes / io::kSectorBytes;
  const Index applied = group.state().applied();
  const bool stands = footprint.loading || core.fault_at(applied + 1) != nullptr;
  const Index needless = stands ? core.durable_index() : std::min(applied, core.durable_index());
  if (footprint.first_in_tail + room >= needless) return std::nullopt;
  return model::violation("footprint", "group ", group.id(), " keeps the bodies of entries ",
                          footprint.first_in_tail, " to ", needless, " in a cache for ", room);
}

}  // namespace

ServiceWatch::Finding ServiceWatch::on_step(const node::Node& node, const io::Now& now,
                                            const node::Event& event, const node::Effects& effects) {
  if (node.halted()) return std::nullopt;
  if (lives_.size() <= node.stamp().node.value) lives_.resize(node.stamp().node.value + 1);
  Life& life = lives_[node.stamp().node.value];
  on_event(life, node, now.monotonic, event);
  life.on_disk += effects.disk.requests().size();
  for (const node::Reply& reply : effects.replies) {
    const auto call = life.open.extract(reply.call);
    if (!call) return model::violation("call-answer", "call ", reply.call, " is answered, and is not open");
    if (Finding wrong = check_answer(node, call.mapped(), reply.body, now.monotonic)) return wrong;
    if (Finding wrong = check_sent_away(node, life, call.mapped(), reply.body)) return wrong;
  }
  // Calls and cancellations are looked at in the step that follows them.
  if (++life.steps < kStepsPerAudit || effects.wake_at.value_or(now.monotonic) <= now.monotonic)
    return std::nullopt;
  life.steps = 0;
  for (const io::CallId call : life.cancelled) life.open.erase(call);
  life.cancelled.clear();
  if (Finding wrong = check_footprints(node, life.open.size(), life.bodies_read)) return wrong;
  if (Finding wrong = check_rooms(node, life)) return wrong;
  for (const node::Note& note : effects.notes) {
    const auto* appended = std::get_if<node::NoteAppended>(&note);
    if (appended == nullptr || !std::holds_alternative<node::ReceivedParcel>(event)) continue;
    if (Finding wrong = check_tail(node, *node.group(appended->group))) return wrong;
  }
  if (life.on_disk > 0 || *effects.wake_at < now.monotonic + kIdleFor) return std::nullopt;
  for (const auto& [id, call] : life.open) {
    if (Finding wrong = check_idle(node, call, now.monotonic)) return wrong;
  }
  return std::nullopt;
}

void ServiceWatch::on_event(Life& life, const node::Node& node, io::Instant now, const node::Event& event) {
  if (std::holds_alternative<node::DiskDone>(event)) {
    --life.on_disk;
  } else if (const auto* request = std::get_if<node::Request>(&event)) {
    const node::Group* group = group_read_by(node, request->body);
    life.open[request->call] = {request->body, now,
                                group == nullptr ? std::nullopt : std::optional(group->state().next_id()),
                                joins_a_queue(node, request->body), confirmer_of(node, request->body)};
  } else if (const auto* cancelled = std::get_if<node::Cancelled>(&event)) {
    const auto call = life.open.find(cancelled->call);
    if (call != life.open.end() && !call->second.outlives_its_caller) life.cancelled.push_back(call->first);
  } else if (std::holds_alternative<node::Boot>(event)) {
    life = {};
  }
}

ServiceWatch::Finding ServiceWatch::check_answer(const node::Node& node, const Call& call,
                                                 const ClientReply& reply, io::Instant now) {
  if (const auto* error = std::get_if<CallError>(&reply)) {
    if (gives_advice(*error)) return std::nullopt;
    return model::violation("call-answer", "an error does not say what to do: ", name_of(error->code));
  }
  if (const auto* append = call_in<AppendCall>(call.body);
      append != nullptr && is_above_limits(*append, node.options().group))
    return model::violation("call-answer", "an append above the limits is not refused");
  const node::Group* group = group_read_by(node, call.body);
  if (group == nullptr) return std::nullopt;
  const auto* fed = std::get_if<FeedResult>(&reply);
  const TxnId told = fed == nullptr ? std::get<TransactionResult>(reply).high_water : fed->high_water;
  // The step that brought the call may have applied more behind its answer.
  const TxnId least = now == call.asked_at ? TxnId() : call.high_water.value_or(TxnId());
  if (told < least || told > group->state().next_id()) {
    return model::violation("call-answer", "a reader is told of a high-water mark of ", told,
                            ", which has gone from ", least, " to ", group->state().next_id());
  }
  return fed == nullptr ? std::nullopt
                        : check_feed(node, *call_in<FeedCall>(call.body), *fed, now - call.asked_at);
}

ServiceWatch::Finding ServiceWatch::check_rooms(const node::Node& node, const Life& life) {
  const node::GroupOptions& limits = node.options().group;
  if (life.open.size() <= std::min(limits.feeds_waiting_max, limits.reads_waiting_max)) return std::nullopt;
  std::map<GroupId, std::uint32_t> feeds, reads;
  for (const auto& [id, call] : life.open) {
    if (call.high_water && ++feeds[group_read_by(node, call.body)->id()] > limits.feeds_waiting_max)
      return model::violation("footprint", "a node holds more feeds and lookups than ",
                              limits.feeds_waiting_max);
    if (call.confirmed_by != GroupId() && ++reads[call.confirmed_by] > limits.reads_waiting_max)
      return model::violation("footprint", "a node holds more linearizable reads than ",
                              limits.reads_waiting_max);
  }
  return std::nullopt;
}

// Those that were cancelled since the last audit may count still.
ServiceWatch::Finding ServiceWatch::check_sent_away(const node::Node& node, const Life& life,
                                                    const Call& call, const ClientReply& reply) {
  const auto* error = std::get_if<CallError>(&reply);
  if (!call.high_water || error == nullptr || error->code != ErrorCode::overloaded) return std::nullopt;
  const node::Group* group = group_read_by(node, call.body);
  const auto others = std::ranges::count_if(life.open, [&](const auto& other) {
    return other.second.high_water && group_read_by(node, other.second.body) == group;
  });
  if (others >= node.options().group.feeds_waiting_max) return std::nullopt;
  return model::violation("call-answer", "a reader of group ", group->id(),
                          " is sent away although there is room");
}

ServiceWatch::Finding ServiceWatch::check_idle(const node::Node& node, const Call& call, io::Instant now) {
  // Who asked for a partition that was not here waits for a majority of partition 0, also when it has come meanwhile.
  if (!call.high_water) return std::nullopt;
  const node::Group* group = group_read_by(node, call.body);
  const node::GroupOptions& options = node.options().group;
  const io::Duration repair_max = options.election_timeout * 2 + options.heartbeat_interval;
  if (!group->core().faults().empty() && now - call.asked_at <= repair_max) return std::nullopt;
  const auto* feed = call_in<FeedCall>(call.body);
  if (feed == nullptr)
    return model::violation("call-overdue", "an idle node holds a lookup in group ", group->id());
  if (now - call.asked_at >= wait_of(*feed, node))
    return model::violation("call-overdue", "an idle node holds a feed of group ", group->id(),
                            " whose time is up");
  const bool wants_any = feed->filter.empty() && feed->from_time == 0 && !feed->entry;
  if (!wants_any || group->footprint().loading || feed->from >= group->state().next_id()) return std::nullopt;
  return model::violation("call-overdue", "an idle node holds a feed of group ", group->id(),
                          " from transaction ", feed->from, ", and has ", group->state().next_id());
}

}  // namespace reel::harness
