// Readers: feeds, lookups, high-water marks (group.h).
#include <algorithm>

#include "io/ports/assert.h"
#include "node/group.h"
#include "node/log/selection.h"

namespace reel::node {
namespace {

std::optional<CommittedRecord> find_transaction(const Bytes& payload, TxnId id) {
  std::optional<CommittedRecord> found;
  log::for_each_transaction(payload.span(), id, [&](const log::Transaction& transaction) {
    found = log::cut_out(payload, transaction);
    return false;
  });
  return found;
}

FeedResult result_of(log::Selection& selection, TxnId high_water) {
  FeedResult result;
  result.high_water = high_water;
  result.matches = std::move(selection.matches());
  result.next = selection.next();
  return result;
}

// When a reader that found no room may ask again; what fills that room is readers that wait for something to happen.
constexpr io::Duration kReadAgain = io::milliseconds(50);

// What users' machines answer in one step: so many questions, or fewer large answers. The others come with the next one.
constexpr std::size_t kAnswersAtOnce = 64;
constexpr std::size_t kAnswersAtOnceBytes = 1u << 20;
constexpr io::Duration kBetweenAnswers = io::microseconds(50);
// An answer to a feed, however small, takes about as long as so much payload.
constexpr std::uint64_t kFeedAnswerBytes = 8u << 10;

}  // namespace

void Group::on_feed(io::CallId call, const FeedCall& feed, Context& context) {
  if (refuse_crowded(call, context)) return;
  const bool selects = feed.from_time != 0 || !feed.filter.empty();
  if ((feed.filter.header_value & ~feed.filter.header_mask) != 0 || (feed.entry && selects)) {
    return refuse(call, ErrorCode::malformed, context);
  }
  const auto at = static_cast<std::uint64_t>(context.now.monotonic.ns);
  io::Duration wait = std::clamp(feed.wait, io::Duration{0}, options_.feed_wait_max);
  if (REEL_BUGGIFY(options_.rare, "group.feed_impatient", feed.from.value, at)) wait = {};
  WaitingFeed waiting{call, feed, context.now.monotonic, context.now.monotonic + wait};
  waiting.feed.bytes_max = std::clamp(feed.bytes_max, 1u, kFeedCallBytesMax);
  if (REEL_BUGGIFY(options_.rare, "group.feed_small", feed.from.value, at)) waiting.feed.bytes_max = 1;
  if (answer_feed(waiting, context)) return;
  keep_waiting(waiting, context);
}

// False: it waits, for what is not committed yet or for a body. What it will not look at again moves its `from`.
bool Group::answer_feed(WaitingFeed& waiting, Context& context) {
  FeedCall& feed = waiting.feed;
  if (is_loading()) return refuse_late(waiting, context);
  if (feed.from_time > 0) {
    auto first = first_at(feed.from_time, context);
    // A reader whose filter has not matched yet still names its time, long after it has passed it.
    if (!first && is_dropped(first.error(), context) && feed.from >= low_water(context.cluster))
      first = feed.from;
    if (!first) return refuse_lack(waiting.call, std::nullopt, first.error(), context);
    feed.from = std::max(feed.from, *first);
    // Found for good: looking again would take another block, and a small cache has room for one of the two.
    if (*first < state_.next_id()) feed.from_time = 0;
  }
  if (feed.from < state_.base().next) return refuse_dropped(waiting.call, context);
  const Index entry = feed.entry.value_or(Index());
  if (entry == Index() ? feed.from < state_.next_id() : entry <= state_.applied()) {
    return feed.filter.empty() ? answer_entries(waiting, context) : answer_matches(waiting, context);
  }
  if (waiting.deadline > context.now.monotonic) return false;
  FeedResult nothing;
  nothing.high_water = state_.next_id();
  if (!feed.filter.empty()) nothing.next = feed.from;
  reply(waiting.call, std::move(nothing), context);
  return true;
}

std::expected<TxnId, segments::Lack> Group::first_at(std::uint64_t time, Context& context) {
  if (time <= state_.base().time) return TxnId();  // it may be one of those that nobody has any more
  if (const auto known = state_.first_at(time)) return *known;
  return first_in_history(time, context);
}

// False: there is room for one more reader to wait.
bool Group::refuse_crowded(io::CallId call, Context& context) const {
  if (feeds_.size() + lookups_.size() < options_.feeds_waiting_max) return false;
  note(NoteMark{"group.no_room_for_a_reader"}, context);
  refuse_overloaded(call, kReadAgain, context);
  return true;
}

// While the state is read from a snapshot, nothing can be said of it.
bool Group::refuse_late(const WaitingFeed& waiting, Context& context) const {
  if (waiting.deadline > context.now.monotonic) return false;
  refuse(waiting.call, ErrorCode::unavailable, context);
  return true;
}

// False: it waits for the body. A repair takes a round trip, and no reader is to hear of it; but this node may be cut off from those
// who have the body, and the reader not.
bool Group::refuse_damaged(io::CallId call, io::Instant asked_at, Index body, Context& context) const {
  if (core_.fault_at(body) == nullptr || context.now.monotonic - asked_at < options_.election_timeout * 2)
    return false;
  note(NoteMark{"group.repair_is_overdue"}, context);
  refuse(call, ErrorCode::unavailable, context);
  return true;
}

// False: it waits for the disk. `id`: what cannot be read, if that is known.
bool Group::refuse_lack(io::CallId call, std::optional<TxnId> id, segments::Lack lack,
                        Context& context) const {
  if (lack == segments::Lack::pending) return false;
  if ((id && *id < low_water(context.cluster)) || is_dropped(lack, context))
    return refuse_dropped(call, context);
  note(NoteMark{"group.history_is_elsewhere"}, context);
  refuse(call, ErrorCode::unavailable, context);
  return true;
}

bool Group::refuse_dropped(io::CallId call, Context& context) const {
  note(NoteMark{"group.history_is_dropped"}, context);
  refuse(call, ErrorCode::truncated, context, std::max(low_water(context.cluster), state_.base().next).value);
  return true;
}

// What lies before history, or between it and the log, is dropped if this node has everything that is kept; else others may have it.
bool Group::is_dropped(segments::Lack lack, const Context& context) const {
  if (lack == segments::Lack::beyond) return state_.first_id() <= low_water(context.cluster);
  const segments::Summary* oldest = context.archive.segment(id_, 0);
  return lack == segments::Lack::before && oldest != nullptr && context.cluster != nullptr &&
         oldest->begin.next_id <= low_water(context.cluster);
}

bool Group::answer_entries(const WaitingFeed& waiting, Context& context) {
  FeedResult result;
  result.high_water = state_.next_id();
  const Portion portion{waiting.feed.bytes_max, options_.feed_entries_max};
  std::uint64_t bytes = 0;
  Index at = waiting.feed.entry.value_or(Index());
  if (at == Index() ? waiting.feed.from < state_.first_id() : at < core_.first_index()) {
    auto history = read_history(waiting.feed.from, portion, context, at);
    if (!history) return refuse_lack(waiting.call, waiting.feed.from, history.error(), context);
    note(NoteMark{"group.feeds_history"}, context);
    result.entries = std::move(history->payloads);
    for (const Bytes& payload : result.entries) bytes += payload.size();
    fed_bytes_ += bytes;
    at = history->last + 1;
  } else if (at == Index()) {
    at = state_.entry_of(waiting.feed.from);
  }
  for (; at >= core_.first_index() && at <= state_.applied(); ++at) {
    const EntryIdentity identity = *core_.at(at);
    if (identity.kind != EntryKind::transactions) continue;
    if (!portion.has_room(result.entries.size(), bytes + identity.size)) break;
    const Bytes* body = body_of(at);
    if (body == nullptr) {
      want(at, context);
      if (result.entries.empty()) return refuse_damaged(waiting.call, waiting.asked_at, at, context);
      break;
    }
    bytes += body->size();
    fed_bytes_ += body->size();
    result.entries.push_back(*body);
  }
  if (waiting.feed.entry) result.next_entry = at;
  reply(waiting.call, std::move(result), context);
  return true;
}

// Looks at no more than feed_scan_bytes_max of payload, or one entry: then it says how far it came, though nothing matched.
bool Group::answer_matches(WaitingFeed& waiting, Context& context) {
  FeedCall& feed = waiting.feed;
  log::Selection selection(feed.filter, feed.from, feed.bytes_max);
  std::uint64_t scanned = 0;
  const bool little = REEL_BUGGIFY(options_.rare, "group.feed_scans_little", feed.from.value);
  const std::uint64_t scan_max = little ? 0 : options_.feed_scan_bytes_max;
  bool enough = false;
  std::optional<Index> missing;
  if (feed.from < state_.first_id()) {
    const auto history = read_history(feed.from, {std::max<std::uint64_t>(scan_max, 1)}, context);
    if (!history) return refuse_lack(waiting.call, feed.from, history.error(), context);
    return answer_selected(waiting, selection, history->payloads, context);
  }
  for (Index at = state_.entry_of(feed.from); at <= state_.applied() && !enough && !missing; ++at) {
    const EntryIdentity identity = *core_.at(at);
    if (identity.kind != EntryKind::transactions) continue;
    if (scanned > 0 && scanned + identity.size > scan_max) {
      note(NoteMark{"group.feed_scan_bounded"}, context);
      enough = true;
      continue;
    }
    const Bytes* body = body_of(at);
    if (body == nullptr) {
      want(at, context);
      missing = at;
      continue;
    }
    scanned += body->size();
    fed_bytes_ += body->size();
    const auto walk = selection.walk(*body);
    if (walk == log::Selection::Walk::malformed) {
      fail("entry " + std::to_string(at.value) + " holds records that cannot be read: restore the node");
      return false;
    }
    if (walk == log::Selection::Walk::full) {
      note(NoteMark{"group.feed_credit_used"}, context);
      enough = true;
    }
  }
  if (selection.matches().empty() && !enough) {
    feed.from = selection.next();
    if (missing) return refuse_damaged(waiting.call, waiting.asked_at, *missing, context);
    if (waiting.deadline > context.now.monotonic) return false;
  }
  reply(waiting.call, result_of(selection, state_.next_id()), context);
  return true;
}

// Of history: what was looked at is told, though nothing matched, since the next part may have to come from the disk.
bool Group::answer_selected(const WaitingFeed& waiting, log::Selection& selection,
                            const std::vector<Bytes>& payloads, Context& context) {
  for (const Bytes& payload : payloads) {
    fed_bytes_ += payload.size();
    const auto walk = selection.walk(payload);
    if (walk == log::Selection::Walk::malformed)
      return refuse_lack(waiting.call, std::nullopt, segments::Lack::damaged, context);
    if (walk == log::Selection::Walk::full) break;
  }
  reply(waiting.call, result_of(selection, state_.next_id()), context);
  return true;
}

void Group::on_lookup(io::CallId call, const TransactionCall& wanted, Context& context) {
  if (refuse_crowded(call, context)) return;
  const WaitingLookup waiting{call, wanted.id, context.now.monotonic};
  if (!answer_lookup(waiting, context)) lookups_.push_back(waiting);
}

// False: it waits for a body.
bool Group::answer_lookup(const WaitingLookup& waiting, Context& context) {
  TransactionResult result;
  result.high_water = state_.next_id();
  if (is_loading()) {
    refuse(waiting.call, ErrorCode::unavailable, context);
    return true;
  }
  if (waiting.id < state_.base().next) return refuse_dropped(waiting.call, context);
  if (waiting.id < state_.first_id()) {
    const auto history = read_history(waiting.id, {.bytes_max = 1}, context);
    if (!history) return refuse_lack(waiting.call, waiting.id, history.error(), context);
    result.transaction = find_transaction(history->payloads.front(), waiting.id);
  } else if (waiting.id < state_.next_id()) {
    const Index at = state_.entry_of(waiting.id);
    const Bytes* body = body_of(at);
    if (body == nullptr) {
      want(at, context);
      return refuse_damaged(waiting.call, waiting.asked_at, at, context);
    }
    result.transaction = find_transaction(*body, waiting.id);
  }
  if (waiting.id < state_.next_id() && !result.transaction) {
    fail("transaction " + std::to_string(waiting.id.value) +
         " lies among records that cannot be read: restore the node");
    return false;
  }
  reply(waiting.call, std::move(result), context);
  return true;
}

bool Group::answer_lookups(Context& context) {
  return std::erase_if(lookups_,
                       [&](const WaitingLookup& waiting) { return answer_lookup(waiting, context); }) > 0;
}

void Group::wake_feeds() {
  feeds_due_ = feeds_.size();
  feed_deadline_ = io::kNever;
}

// By turns. Thousands may wait for one large entry, and a leader that is silent for as long as that takes is deposed.
bool Group::answer_feeds(Context& context) {
  if (feeds_at_ != io::kNever && feeds_at_ > context.now.monotonic) return false;
  REEL_ASSERT(feeds_due_ <= feeds_.size());
  bool any = false;
  for (fed_bytes_ = 0; feeds_due_ > 0 && fed_bytes_ < options_.feed_step_bytes_max; --feeds_due_) {
    WaitingFeed waiting = feeds_.front();
    feeds_.pop_front();
    if (answer_feed(waiting, context)) {
      fed_bytes_ += kFeedAnswerBytes;
      any = true;
    } else {
      keep_waiting(waiting, context);
    }
  }
  if (feeds_due_ > 0) note(NoteMark{"group.feeds_by_turns"}, context);
  feeds_at_ = feeds_due_ > 0 ? context.now.monotonic + kBetweenAnswers : io::kNever;
  return any;
}

// Whose time is up waits for a body, and is looked at when that comes, or is asked for again.
void Group::keep_waiting(const WaitingFeed& waiting, const Context& context) {
  if (waiting.deadline > context.now.monotonic) feed_deadline_ = std::min(feed_deadline_, waiting.deadline);
  feeds_.push_back(waiting);
}

void Group::on_high_water(io::CallId call, const HighWaterCall& wanted, Context& context) {
  const bool confirm = wanted.linearizable || (core_.role() == Role::leader &&
                                               REEL_BUGGIFY(options_.rare, "group.high_water_confirmed",
                                                            last_read_context_, state_.next_id().value));
  if (!confirm) return reply(call, HighWaterResult{state_.next_id()}, context);
  start_read({call, GroupId(), {}, Index()}, context);
}

void Group::on_query(io::CallId call, const QueryCall& wanted, Context& context) {
  if (!machine_) return refuse(call, ErrorCode::no_state_machine, context);
  if (wanted.linearizable) return start_read({call, GroupId(), wanted, Index()}, context);
  if (is_loading()) return refuse(call, ErrorCode::unavailable, context);
  answer_query(call, wanted, context);
}

// The size of the answer.
std::size_t Group::answer_query(io::CallId call, const QueryCall& wanted, Context& context) const {
  QueryResult result{state_.next_id(), machine_->query(wanted.question)};
  const std::size_t bytes = result.answer.size();
  if (bytes <= kQueryAnswerBytesMax) {
    reply(call, std::move(result), context);
    return bytes;
  }
  reply(call,
        error_of(ErrorCode::too_large, "the answer is above the limit: ask for less at a time",
                 kQueryAnswerBytesMax),
        context);
  return bytes;
}

void Group::on_unknown_partition(io::CallId call, GroupId partition, Context& context) {
  if (core_.role() != Role::leader) return refuse(call, ErrorCode::not_leader, context);
  start_read({call, partition, {}, Index()}, context);
}

void Group::start_read(const WaitingRead& read, Context& context) {
  if (read_contexts_.size() + reads_ready_.size() >= options_.reads_waiting_max) {
    return refuse_overloaded(read.call, kReadAgain, context);
  }
  const std::uint64_t number = ++last_read_context_;
  read_contexts_.emplace(number, read);
  run(raft::Read{number}, context);
}

// A user's machine takes time and memory for each answer, and very many may be due at once: no more than some in one step.
bool Group::answer_reads(Context& context) {
  if (answers_at_ != io::kNever && answers_at_ > context.now.monotonic) return false;
  answers_at_ = io::kNever;
  std::size_t asked_bytes = 0;
  const std::size_t answered = std::erase_if(reads_ready_, [&](const WaitingRead& read) {
    if (read.index > state_.applied() || asked_bytes >= kAnswersAtOnceBytes) return false;
    const auto* query = read.question ? std::get_if<QueryCall>(&*read.question) : nullptr;
    if (query == nullptr) {
      answer_read(read, context);
    } else {
      asked_bytes += kAnswersAtOnceBytes / kAnswersAtOnce + answer_query(read.call, *query, context);
    }
    return true;
  });
  if (asked_bytes >= kAnswersAtOnceBytes) answers_at_ = context.now.monotonic + kBetweenAnswers;
  return answered > 0;
}

void Group::answer_read(const WaitingRead& read, Context& context) {
  if (read.question) return reply_for_cluster({read.call, coordinator_->answer(*read.question)}, context);
  if (read.partition == GroupId())
    return reply(read.call, HighWaterResult{state_.next_id(), state_.applied(), state_.base_index()},
                 context);
  const bool exists = read.partition.value <= coordinator_->partitions();
  refuse(read.call, exists ? ErrorCode::unavailable : ErrorCode::no_such_partition, context);
}

void Group::on_cluster_call(io::CallId call, const ClientCall& body, Context& context) {
  REEL_ASSERT(coordinator_.has_value());
  if (core_.role() != Role::leader) return refuse(call, ErrorCode::not_leader, context);
  if (context.out.wants_notes && coordinator_->speaks_of_a_lost_share(body)) {
    note(NoteMark{"group.report_of_an_old_epoch"}, context);
  }
  cluster::Answers answers;
  const bool confirm = coordinator_->on_call(call, body, context.now, answers);
  reply_all(std::move(answers), context);
  if (confirm) start_read({call, GroupId(), body, Index()}, context);
}

bool Group::on_cancelled(std::span<const io::CallId> calls) {
  const auto is_one = [calls](const auto& waiting) {
    return std::binary_search(calls.begin(), calls.end(), waiting.call);
  };
  // An append that is admitted stays: its outcome is decided whether or not anybody waits.
  std::size_t ended = std::erase_if(restoring_, is_one);
  ended += std::erase_if(feeds_, is_one);
  feeds_due_ = std::min(feeds_due_, feeds_.size());
  if (feeds_.empty()) feed_deadline_ = feeds_at_ = io::kNever;
  ended += std::erase_if(lookups_, is_one);
  ended += std::erase_if(read_contexts_, [&](const auto& entry) { return is_one(entry.second); });
  ended += std::erase_if(reads_ready_, is_one);
  if (coordinator_) coordinator_->on_cancelled(calls);
  return ended > 0;
}

}  // namespace reel::node
