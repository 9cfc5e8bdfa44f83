#include "harness/backup/restore_stream.h"

#include <utility>

#include "harness/backup/questions.h"
#include "harness/process/refusal.h"
#include "io/wire/codec.h"

namespace reel::harness {
namespace {

constexpr std::size_t kCallsMax = 6;  // a node takes 8
constexpr io::Duration kAnswerPatience = io::seconds(4);

}  // namespace

RestoreStream::RestoreStream(real::Loop& loop, RealClient& client, GroupId group, Source next)
    : loop_(loop), ports_(client.ports()), group_(group), next_(std::move(next)) {
  client.attach(*this);
}

bool RestoreStream::run(NodeId to) {
  to_ = to;
  send();
  if (calls_.empty()) return true;
  loop_.run();
  for (const io::CallId call : std::exchange(calls_, {})) ports_.remote.cancel(call);
  if (!ended_) refuse(text_of(group_) + ": interrupted; the same command goes on from there");
  return *ended_;
}

void RestoreStream::send() {
  while (!exhausted_ && calls_.size() < kCallsMax) {
    std::vector<Bytes> entries = next_();
    exhausted_ = entries.empty();
    if (exhausted_) break;
    const io::CallId call(++last_call_);
    calls_.insert(call);
    ports_.remote.call(to_, call, wire::parcel(ClientCall(RestoreCall{group_, std::move(entries)})));
  }
  ports_.clock.wake_at(ports_.clock.now().monotonic + kAnswerPatience);
}

void RestoreStream::end(bool well) {
  if (ended_) return;
  ended_ = well;
  loop_.stop();
}

void RestoreStream::on_wake() { end(false); }

void RestoreStream::on_call_failed(io::CallId call) {
  if (calls_.erase(call) > 0) end(false);
}

void RestoreStream::on_reply(io::CallId call, io::Parcel body) {
  if (calls_.erase(call) == 0 || ended_) return;
  const auto* reply = body.is<ClientReply>() ? &body.get<ClientReply>() : nullptr;
  if (reply != nullptr && std::holds_alternative<HighWaterResult>(*reply)) {
    send();
    if (calls_.empty()) end(true);
    return;
  }
  if (const auto* error = reply == nullptr ? nullptr : std::get_if<CallError>(reply)) {
    leader_ = error->hint;
    error_ = *error;
  }
  end(false);
}

}  // namespace reel::harness
