#include "harness/process/blocking_calls.h"

#include <utility>

#include "harness/process/refusal.h"
#include "io/ports/assert.h"
#include "io/wire/codec.h"

namespace reel::harness {

void BlockingCalls::send() {
  for (const io::CallId call : std::exchange(out_.cancels(), {})) {
    if (open_.erase(call) > 0) ports_.remote.cancel(call);
  }
  for (client::OutgoingCall& call : std::exchange(out_.calls(), {})) {
    open_.insert(call.call);
    ports_.remote.call(call.to, call.call, wire::parcel(std::move(call.body)));
  }
}

std::vector<BlockingCalls::Reply> BlockingCalls::wait(io::Instant until, const std::string& who) {
  if (!is_interrupted()) {
    send();
    ports_.clock.wake_at(until);
    const bool goes_on = block();
    ports_.clock.wake_at(io::kNever);
    if (goes_on) return std::exchange(replies_, {});
  }
  cancel_all();
  refuse(who + ": interrupted before there was an answer");
}

void BlockingCalls::cancel_all() {
  out_.calls().clear();
  out_.cancels().clear();
  for (const io::CallId call : std::exchange(open_, {})) ports_.remote.cancel(call);
}

void BlockingCalls::sleep(io::Duration span, const std::string& who) {
  REEL_CHECK(open_.empty());
  const io::Instant end = now().monotonic + span;
  while (now().monotonic < end) static_cast<void>(wait(end, who));
}

ClientReply BlockingCalls::insist(const ClientCall& call, io::Duration patience, const std::string& who,
                                  std::size_t first) {
  REEL_CHECK(open_.empty());
  client::QuestionOptions options;
  options.nodes = nodes_;
  options.first = first;
  options.body = call;
  if (patience.ns > 0) options.deadline = now().monotonic + patience;
  client::Question question(std::move(options));
  for (question.pump(now(), out_); !question.answer(); question.pump(now(), out_)) {
    for (const Reply& reply : wait(question.deadline(), who)) tell(question, reply);
  }
  cancel_all();
  answering_ = question.place();
  const client::Answer& answer = *question.answer();
  if (answer) return *answer;
  if (answer.error().code != ErrorCode::deadline_exceeded) return answer.error();
  refuse_silence(who, patience);
}

void BlockingCalls::refuse_silence(const std::string& who, io::Duration patience) {
  lose_patience(who + ": no answer for " + std::to_string(patience.ns / 1'000'000'000) +
                " s: see `reel status`; is a majority of the nodes up?");
}

void BlockingCalls::tell(client::Question& question, const Reply& reply) const {
  if (reply.body) {
    question.on_reply(reply.call, *reply.body, now());
  } else {
    question.on_failed(reply.call, now());
  }
}

void BlockingCalls::on_reply(io::CallId call, io::Parcel body) {
  if (!body.is<ClientReply>()) return on_call_failed(call);
  take({call, body.get<ClientReply>()});
}

void BlockingCalls::on_call_failed(io::CallId call) { take({call, std::nullopt}); }

void BlockingCalls::take(Reply reply) {
  if (open_.erase(reply.call) == 0) return;
  replies_.push_back(std::move(reply));
  unblock();
}

}  // namespace reel::harness
