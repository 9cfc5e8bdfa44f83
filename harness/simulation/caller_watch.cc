#include "harness/simulation/caller_watch.h"

#include <algorithm>

#include "harness/simulation/workloads/patience.h"

namespace reel::harness {
namespace {

io::Duration pause_after(std::uint32_t failures, const Pace& pace) {
  return std::min(pace.backoff_max, doubled(pace.backoff_min, failures - 1));
}

bool asks_for_a_repeat(ErrorCode code) {
  return code == ErrorCode::not_leader || code == ErrorCode::overloaded || code == ErrorCode::unavailable ||
         code == ErrorCode::out_of_order;
}

bool is_oversized(const ClientCall& body, const Pace& pace) {
  const auto* append = std::get_if<AppendCall>(&body);
  return append != nullptr && append->count > 1 &&
         (append->count > pace.call_transactions_max || append->block.size() > pace.call_bytes_max);
}

}  // namespace

void CallerWatch::on_turn(io::Instant now, io::Instant alarm) {
  const bool has_slept = alarm > now_;
  if (has_slept) idle_until_ = std::min(now, alarm);
  if (conduct_.submits != nullptr && conduct_.writes) check_progress(alarm);
  now_ = now;
  ++turn_;
  for (const Call& call : open_) {
    complain_if(has_slept && alarm > call.expires_max, "a client waits for an answer beyond its timeout");
    if (conduct_.reports && call.conversation->topic == Topic::feed)
      check_lease(call.conversation->group, call.conversation->is_unanswered ? call.made_at : alarm);
  }
}

void CallerWatch::on_call(io::Instant now, io::CallId id, NodeId to, const ClientCall& body) {
  now_ = now;
  Conversation* conversation = conversation_of(body);
  if (conversation == nullptr) return;
  Call call{id, to, conversation, subject_of(body), turn_, now_};
  // A new member knows nothing of the last, and one that leaves does not wait.
  if (conversation->topic == Topic::reports &&
      std::exchange(conversation->last, call.subject) != call.subject) {
    conversation->next = {};
    conversation->failures_min = 0;
  }
  if (const auto* report = std::get_if<ReaderGroupCall>(&body)) {
    for (const ReaderProgress& progress : report->progress) {
      if (progress.released) released_[progress.group] = progress.epoch;
    }
  }
  const auto* feed = std::get_if<FeedCall>(&body);
  if (feed != nullptr) viewed_ = feed->from;
  check_window(call);
  if (const auto& pace = conversation->pace) {
    check_expectation(call);
    complain_if(is_oversized(body, *pace), "a client makes a call that is larger than it may be");
    const io::Instant answer_due = feed == nullptr ? now_ : now_ + feed->wait;
    call.expires_min = answer_due + pace->call_timeout;
    const std::size_t doublings = conversation->given_up / conduct_.nodes + conversation->just_in_time;
    io::Duration longest = doubled(pace->call_timeout, doublings);
    if (conversation->topic == Topic::reports) longest = std::min(longest, conduct_.patience);
    call.expires_max = answer_due + longest;
  }
  conversation->next = {};
  open_.push_back(call);
}

void CallerWatch::on_reply(io::CallId id, const ClientReply* reply) {
  if (Conversation* answered = conversation_of(id); answered != nullptr && reply != nullptr)
    answered->is_unanswered = false;
  const std::optional<Call> call = end(id);
  if (!call) return;
  const auto* error = std::get_if<CallError>(reply);
  if (error != nullptr) put_off_until_ = std::max(put_off_until_, now_ + error->retry_after);
  if (reply == nullptr || error != nullptr) return failed(*call, error);
  Conversation& conversation = *call->conversation;
  conversation.is_confirmed = true;
  conversation.failures_min = conversation.failures_max = 0;
  if (conversation.topic != Topic::feed && call->turn >= conversation.failed_in)
    conversation.next.to = call->to;
  if (const auto* appended = std::get_if<AppendResult>(reply)) {
    for (const Refusal& refusal : appended->refusals) needed_ = std::max(needed_, refusal.id + 1);
  } else if (const auto* granted = std::get_if<ReaderGroupResult>(reply)) {
    const auto& pace = conversation.pace;
    if (pace && now_ - call->made_at >= pace->call_timeout * 3 / 4) ++conversation.just_in_time;
    shares_ = granted->shares;
    lease_end_ = call->made_at + conduct_.patience;
    conversation.next.due = std::max(now_, call->made_at + conduct_.patience / 3);
  }
}

void CallerWatch::on_cancel(io::Instant now, io::CallId id) {
  now_ = now;
  if (Conversation* left = conversation_of(id)) left->is_unanswered = true;
  const std::optional<Call> call = end(id);
  if (!call) return;
  Conversation& conversation = *call->conversation;
  const auto oldest = std::ranges::find(open_, &conversation, &Call::conversation);
  const io::Instant expires =
      std::min(call->expires_min, oldest == open_.end() ? io::kNever : oldest->expires_min);
  if (conversation.failed_in == turn_ && now_ < expires) return;  // along with one that has failed
  // A member that is gone does not wait for its last answer.
  complain_if(now_ < expires && conversation.topic != Topic::reports,
              "a client gives a call up before its timeout");
  ++conversation.given_up;
  failed(*call, nullptr);
}

// nullptr: a question. Many may be under way, and nothing tells which of them a call repeats.
CallerWatch::Conversation* CallerWatch::conversation_of(const ClientCall& body) {
  const auto about = [&](Topic topic, const std::optional<Pace>& pace) {
    const auto [at, is_new] = conversations_.try_emplace({topic, *group_of(body)});
    if (is_new) at->second = {topic, at->first.second, pace};
    return &at->second;
  };
  if (std::holds_alternative<FeedCall>(body)) return about(Topic::feed, conduct_.feeds);
  if (std::holds_alternative<ReaderGroupCall>(body)) return about(Topic::reports, conduct_.reports);
  const bool writes = std::holds_alternative<AppendCall>(body) || std::holds_alternative<ResolveCall>(body);
  return writes ? about(Topic::writes, conduct_.writes) : nullptr;
}

CallerWatch::Conversation* CallerWatch::conversation_of(io::CallId id) const {
  const auto call = std::ranges::find(open_, id, &Call::id);
  return call == open_.end() ? nullptr : call->conversation;
}

CallerWatch::Subject CallerWatch::subject_of(const ClientCall& body) {
  if (const auto* append = std::get_if<AppendCall>(&body))
    return {append->session, append->first, append->count};
  if (const auto* resolve = std::get_if<ResolveCall>(&body)) return {resolve->session, resolve->sequence};
  const auto* report = std::get_if<ReaderGroupCall>(&body);
  if (report == nullptr) return {};
  return {.member = report->member, .leaves = report->verb == ReaderGroupCall::Verb::leave};
}

void CallerWatch::check_window(const Call& call) {
  const Conversation& conversation = *call.conversation;
  const Subject& own = call.subject;
  std::uint32_t appends = own.count > 0 ? 1 : 0;
  for (const Call& other : open_) {
    if (other.conversation != &conversation) continue;
    const Subject& its = other.subject;
    const bool overlaps = its.count > 0 && own.count > 0 && its.session == own.session &&
                          its.first < own.first + own.count && own.first < its.first + its.count;
    complain_if(overlaps || (conversation.pace && its == own) || conversation.topic != Topic::writes,
                "a client asks for the same thing in two calls");
    if (!conversation.pace) continue;
    complain_if(!conversation.is_confirmed, "a client makes a second call to a node that has not taken one");
    appends += its.count > 0 ? 1 : 0;
    complain_if(appends > conversation.pace->calls_in_flight_max, "a client has more calls than its window");
  }
}

void CallerWatch::check_expectation(const Call& call) {
  const Expectation& next = call.conversation->next;
  complain_if(next.to != NodeId() && call.to != next.to, "a client does not ask the leader that it knows of");
  complain_if(call.to == next.not_to, "a client stays with a node that does not serve it");
  complain_if(now_ < next.not_before, "a client asks again too soon");
  // Whoever writes may have had nothing to say meanwhile.
  const bool repeats = call.conversation->topic != Topic::writes ||
                       (call.subject.count > 0 && call.subject.session == next.failed.session &&
                        call.subject.first == next.failed.first);
  complain_if(repeats && idle_until_ > next.due, "a client asks again too late");
}

// As the last turn has left it.
void CallerWatch::check_progress(io::Instant alarm) {
  const auto writes = [](const Call& call) { return call.conversation->topic == Topic::writes; };
  if (!conduct_.submits->any_open() || viewed_ < needed_ || std::ranges::any_of(open_, writes)) {
    write_due_ = io::kNever;
    return;
  }
  write_due_ = std::min(write_due_, now_ + std::max(conduct_.writes->backoff_max, conduct_.retry_max));
  complain_if(alarm > std::max({write_due_, put_off_until_, now_}),
              "a client does nothing for an open submit");
}

void CallerWatch::check_lease(GroupId read, io::Instant until) {
  const auto share = std::ranges::find(shares_, read, &ReaderShare::group);
  complain_if(share == shares_.end() || share->revoked || until > lease_end_,
              "a member reads a partition that may be another's");
  complain_if(share != shares_.end() && share->epoch == released_[read],
              "a member reads a share that it has released");
}

// Nothing, if no more is to be judged of that call.
std::optional<CallerWatch::Call> CallerWatch::end(io::CallId id) {
  const auto at = std::ranges::find(open_, id, &Call::id);
  if (at == open_.end()) return std::nullopt;
  const Call call = *at;
  open_.erase(at);
  return call.conversation->pace ? std::optional(call) : std::nullopt;
}

// Without an error the node was silent.
void CallerWatch::failed(const Call& call, const CallError* error) {
  Conversation& conversation = *call.conversation;
  Expectation& next = conversation.next;
  ++conversation.failures_max;
  const bool is_news = call.turn >= std::exchange(conversation.failed_in, turn_);
  if (call.to == next.not_to) return;  // it has been left
  next = {};
  if (error != nullptr && !asks_for_a_repeat(error->code)) {
    conversation.failures_min = 0;  // the program may begin anew
    return;
  }
  conversation.is_confirmed = false;
  const bool is_overloaded = error != nullptr && error->code == ErrorCode::overloaded;
  if (is_overloaded) next.not_before = now_ + error->retry_after;
  if (!is_news) return;

  if (error != nullptr && conversation.topic != Topic::feed) {
    if (is_overloaded || error->code == ErrorCode::out_of_order) next.to = call.to;
    if (error->code == ErrorCode::not_leader) next.to = error->hint;
  }
  // A reader prefers one that has answered anything to those who were silent.
  const bool leaves =
      conduct_.nodes > 1 && next.to != call.to && (error == nullptr || conversation.topic != Topic::feed);
  if (leaves) next.not_to = call.to;
  const bool may_hurry = ++conversation.failures_min == 1 && leaves && next.to != NodeId();
  if (!may_hurry)
    next.not_before =
        std::max(next.not_before, now_ + pause_after(conversation.failures_min, *conversation.pace) / 2);
  // Who stays may wait for the rest of its window.
  if (!leaves && std::ranges::count(open_, &conversation, &Call::conversation) > 0) return;
  next.failed = call.subject;
  next.due = now_ + std::max(pause_after(conversation.failures_max, *conversation.pace),
                             error == nullptr ? io::Duration() : error->retry_after);
}

void CallerWatch::complain_if(bool wrong, const char* sentence) {
  if (wrong && complaint_ == nullptr) complaint_ = sentence;
}

}  // namespace reel::harness
