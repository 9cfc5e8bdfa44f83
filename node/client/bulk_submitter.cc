#include "node/client/bulk_submitter.h"

#include <algorithm>

#include "io/ports/assert.h"

namespace reel::client {
namespace {

using Kind = SubmitOutcome::Kind;
using Ending = SubmitOutcome::Ending;

constexpr io::Instant kAtOnce{INT64_MIN};

Ending ending_of(const CallError& error) {
  if (error.code == ErrorCode::expired) return Ending::expired;
  return error.code == ErrorCode::deadline_exceeded ? Ending::deadline : Ending::refused;
}

void take_commit(const CommittedRun& run, SubmitOutcome& outcome) {
  outcome.kind = Kind::committed;
  outcome.id = run.id;
  outcome.time = run.time;
}

void take_result(const AppendResult& result, SubmitOutcome& outcome) {
  if (!result.runs.empty()) return take_commit(result.runs.front(), outcome);
  if (result.refusals.empty()) {
    outcome.ending = Ending::refused;
    outcome.error =
        error_of(ErrorCode::malformed, "the node answered with something else: check its version");
    return;
  }
  const Refusal& refusal = result.refusals.front();
  outcome.kind = Kind::burned;  // by an earlier run
  if (refusal.code == RefusalCode::burned) return;
  outcome.kind = refusal.code == RefusalCode::conflict ? Kind::conflict : Kind::stale;
  outcome.ending = Ending::attempts;
  outcome.refusal = refusal;
  outcome.refused = 1;
}

}  // namespace

BulkSubmitter::BulkSubmitter(BulkOptions options) : options_(std::move(options)) {
  REEL_ASSERT(!options_.nodes.empty());
  REEL_ASSERT(options_.outstanding_max > 0 && options_.outstanding_max <= log::kSessionWindow / 2);
}

bool BulkSubmitter::can_submit() const {
  const bool is_far = !requests_.empty() && last_ + 1 - requests_.begin()->first >= log::kSessionWindow / 2;
  return !is_shut_out_ && !is_far && requests_.size() < options_.outstanding_max;
}

SubmitId BulkSubmitter::submit(GroupId group, Bytes record, io::Instant deadline) {
  REEL_ASSERT(can_submit());
  const SubmitId id = ++last_;
  AppendCall append;
  append.group = group;
  append.session = options_.session;
  append.opened = options_.partitions.at(group).opened;
  append.first = ++last_sequences_[group];
  append.count = 1;
  append.block = std::move(record);
  const Sequence sequence = append.first;
  Request request{group, sequence, question_of(id, group, std::move(append), deadline)};
  wake_at(id, requests_.emplace(id, std::move(request)).first->second, kAtOnce);
  return id;
}

Question BulkSubmitter::question_of(SubmitId id, GroupId group, ClientCall body, io::Instant deadline) const {
  const auto leader = std::ranges::find(options_.nodes, options_.partitions.at(group).leader);
  return Question({.nodes = options_.nodes,
                   .first = static_cast<std::size_t>(leader - options_.nodes.begin()),
                   .body = std::move(body),
                   .deadline = deadline,
                   .seed = options_.session.high + id.value,
                   .rare = options_.rare});
}

void BulkSubmitter::wake_at(SubmitId id, Request& request, io::Instant time) {
  due_.erase({request.due, id});
  request.due = time;
  if (time != io::kNever) due_.emplace(time, id);
}

// It is looked at by the next pump().
BulkSubmitter::Request* BulkSubmitter::take_owner(io::CallId call, const io::Now& now) {
  const auto owner = owners_.extract(call);
  if (owner.empty()) return nullptr;
  Request& request = requests_.at(owner.mapped());
  wake_at(owner.mapped(), request, now.monotonic);
  return &request;
}

bool BulkSubmitter::on_reply(io::CallId call, const ClientReply& reply, const io::Now& now) {
  Request* request = take_owner(call, now);
  return request != nullptr && request->question.on_reply(call, reply, now);
}

bool BulkSubmitter::on_failed(io::CallId call, const io::Now& now) {
  Request* request = take_owner(call, now);
  return request != nullptr && request->question.on_failed(call, now);
}

void BulkSubmitter::pump(const io::Now& now, Calls& out) {
  while (deadline() <= now.monotonic) {
    const SubmitId id = due_.begin()->second;
    Request& request = requests_.at(id);
    ask(id, request, now, out);
    if (!request.question.answer()) continue;
    const Answer& answer = *request.question.answer();
    if (answer) options_.partitions.at(request.group).leader = request.question.target();
    is_shut_out_ = is_shut_out_ || (!answer && answer.error().code == ErrorCode::unauthorized);
    if (answer || request.given_up || answer.error().code == ErrorCode::expired) {
      outcomes_.push_back(outcome_of(id, request));
      requests_.erase(id);
      continue;
    }
    request.given_up = answer.error();
    const Index opened = options_.partitions.at(request.group).opened;
    const ResolveCall resolve{request.group, options_.session, opened, request.sequence};
    request.question = question_of(id, request.group, resolve, now.monotonic + kGrace);
    wake_at(id, request, now.monotonic);
  }
}

void BulkSubmitter::ask(SubmitId id, Request& request, const io::Now& now, Calls& out) {
  const std::size_t calls = out.calls().size();
  const std::size_t cancels = out.cancels().size();
  request.question.pump(now, out);
  if (out.cancels().size() > cancels) owners_.erase(out.cancels().back());
  if (out.calls().size() > calls) owners_.emplace(out.calls().back().call, id);
  REEL_ASSERT(request.question.deadline() > now.monotonic);
  wake_at(id, request, request.question.deadline());
}

SubmitOutcome BulkSubmitter::outcome_of(SubmitId id, const Request& request) const {
  SubmitOutcome outcome;
  outcome.submit = id;
  outcome.kind = Kind::unknown;
  outcome.session = options_.session;
  outcome.sequence = request.sequence;
  outcome.attempts = 1;
  const Answer& answer = *request.question.answer();
  if (!answer) {
    outcome.ending = ending_of(answer.error());
    outcome.error = answer.error();
  } else if (!request.given_up) {
    take_result(std::get<AppendResult>(*answer), outcome);
  } else if (const auto& committed = std::get<ResolveResult>(*answer).committed) {
    take_commit(*committed, outcome);
  } else {
    outcome.ending = ending_of(*request.given_up);
    outcome.kind = outcome.ending == Ending::deadline ? Kind::burned : Kind::failed;
    if (outcome.kind == Kind::failed) outcome.error = request.given_up;
  }
  return outcome;
}

}  // namespace reel::client
