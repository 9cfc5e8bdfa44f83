#include "harness/backup/marks.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "harness/backup/questions.h"
#include "harness/process/refusal.h"
#include "io/wire/codec.h"
#include "node/commit_pause.h"

namespace reel::harness {
namespace {

constexpr io::Duration kMarksPatience = io::seconds(60);
constexpr io::Duration kLookAgain = io::milliseconds(5);  // for questions that are late
constexpr std::size_t kRoundsMin = 3;
constexpr io::Duration kUndisturbed = io::milliseconds(100);
constexpr int kPauses = 8;
constexpr io::Duration kPauseMin = io::milliseconds(10);
constexpr io::Duration kPauseMax = node::CommitPause::kLongest;

}  // namespace

Cut MarkReader::read(const std::set<GroupId>& groups) {
  if (auto marks = look(groups, kUndisturbed)) return {std::move(*marks), true};
  io::Duration length = kPauseMin;
  for (int i = 0; i < kPauses; ++i) {
    const io::Duration between = pause(groups, length);
    const io::Instant next = now() + between;
    if (auto marks = look(groups, length)) return {std::move(*marks), true};
    if (!loop_.run_for(std::max(next - now(), io::Duration{0})))
      refuse("interrupted while it waited for the partitions to pause");
    length = std::min(length * 2, kPauseMax);
  }
  Cut cut;
  for (auto group = groups.rbegin(); group != groups.rend(); ++group) cut.marks.merge(round({*group}));
  return cut;
}

std::optional<Marks> MarkReader::look(const std::set<GroupId>& groups, io::Duration span) {
  OneMoment moment;
  const io::Instant end = now() + span;
  for (std::size_t rounds = 0; rounds < kRoundsMin || now() < end; ++rounds) {
    if (auto marks = moment.add(round(groups))) return marks;
  }
  return std::nullopt;
}

// Whoever has not answered by its end cannot pause together with the others.
io::Duration MarkReader::pause(const std::set<GroupId>& groups, io::Duration length) {
  constexpr std::int64_t kOfTime = node::CommitPause::kOfTime;
  const auto pause_of = [length](GroupId group) { return PauseCommitsCall{group, length}; };
  io::Duration next{};
  for (const auto& [group, answer] : ask(groups, pause_of, length)) {
    next = std::max(next, answer ? std::min(std::get<PauseCommitsResult>(*answer).left, kPauseMax) * kOfTime
                                 : answer.error().retry_after);
  }
  return std::min(next, kPauseMax * kOfTime);
}

Marks MarkReader::round(const std::set<GroupId>& groups) {
  Marks marks;
  const auto mark_of = [](GroupId group) { return HighWaterCall{group, true}; };
  for (const auto& [group, answer] : ask(groups, mark_of, kMarksPatience)) {
    if (!answer) BackupQuestions::refuse_reply(answer.error(), "high-water marks");
    marks.emplace(group, std::get<HighWaterResult>(*answer).high_water);
  }
  return marks;
}

MarkReader::Answers MarkReader::ask(const std::set<GroupId>& groups, const CallTo& call,
                                    io::Duration patience) {
  client_.attach(*this);
  for (const GroupId group : groups) {
    client::QuestionOptions options;
    options.nodes = client_.everyone();
    options.first = leaders_[group];
    options.body = call(group);
    options.deadline = now() + patience;
    options.seed = group.value;
    questions_.emplace(group, client::Question(std::move(options)));
  }
  // They are sent when the loop runs: the last one may be too late already, and would stop the next run otherwise.
  client_.ports().clock.wake_at(now());
  if (!questions_.empty()) loop_.run();
  client_.ports().clock.wake_at(io::kNever);
  if (!questions_.empty()) refuse("interrupted before all partitions had said how far they are");
  return std::exchange(answers_, {});
}

void MarkReader::pump(GroupId group) {
  const auto found = questions_.find(group);
  if (found == questions_.end()) return;
  client::Question& question = found->second;
  question.pump(client_.ports().clock.now(), calls_);
  send(group);
  if (!question.answer()) return;
  answers_.emplace(group, *question.answer());
  if (*question.answer()) {
    const std::vector<NodeId> nodes = client_.everyone();
    leaders_[group] = static_cast<std::size_t>(std::ranges::find(nodes, question.target()) - nodes.begin());
  }
  questions_.erase(found);
  if (questions_.empty()) loop_.stop();
}

void MarkReader::send(GroupId group) {
  io::Ports& ports = client_.ports();
  for (const io::CallId cancelled : std::exchange(calls_.cancels(), {})) {
    asked_.erase(cancelled);
    ports.remote.cancel(cancelled);
  }
  for (client::OutgoingCall& call : std::exchange(calls_.calls(), {})) {
    asked_.emplace(call.call, group);
    ports.remote.call(call.to, call.call, io::Parcel::of(std::move(call.body), wire::kClientCallCodec));
  }
}

void MarkReader::on_wake() {
  std::vector<GroupId> late;
  for (const auto& [group, question] : questions_) late.push_back(group);
  for (const GroupId group : late) pump(group);
  client_.ports().clock.wake_at(now() + kLookAgain);
}

void MarkReader::on_reply(io::CallId call, io::Parcel body) {
  const auto found = asked_.find(call);
  if (found == asked_.end()) return;
  const GroupId group = found->second;
  if (!body.is<ClientReply>()) return on_call_failed(call);
  asked_.erase(found);
  const auto question = questions_.find(group);
  if (question == questions_.end()) return;
  question->second.on_reply(call, body.get<ClientReply>(), client_.ports().clock.now());
  pump(group);
}

void MarkReader::on_call_failed(io::CallId call) {
  const auto found = asked_.find(call);
  if (found == asked_.end()) return;
  const GroupId group = found->second;
  asked_.erase(found);
  const auto question = questions_.find(group);
  if (question == questions_.end()) return;
  question->second.on_failed(call, client_.ports().clock.now());
  pump(group);
}

}  // namespace reel::harness
