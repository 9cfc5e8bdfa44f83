#include "harness/backup/marks.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "harness/backup/questions.h"
#include "node/commit_pause.h"

namespace reel::harness {
namespace {

constexpr io::Duration kMarksPatience = io::seconds(60);
constexpr const char* kMarks = "high-water marks";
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
    calls_.sleep(next - now(), kMarks);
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
    if (!answer && answer.error().code == ErrorCode::deadline_exceeded)
      BlockingCalls::refuse_silence(text_of(group), kMarksPatience);
    if (!answer) BackupQuestions::refuse_reply(answer.error(), text_of(group));
    marks.emplace(group, std::get<HighWaterResult>(*answer).high_water);
  }
  return marks;
}

MarkReader::Answers MarkReader::ask(const std::set<GroupId>& groups, const CallTo& call,
                                    io::Duration patience) {
  std::map<GroupId, client::Question> open;
  for (const GroupId group : groups) {
    open.emplace(group,
                 client::Question({.nodes = calls_.nodes(),
                                   .first = leaders_.try_emplace(group, calls_.answering()).first->second,
                                   .body = call(group),
                                   .deadline = now() + patience,
                                   .seed = group.value}));
  }
  Answers answers;
  std::map<io::CallId, GroupId> asked;
  while (true) {
    const io::Now turn = calls_.now();
    io::Instant until = io::kNever;
    for (auto& [group, question] : open) {
      question.pump(turn, calls_.out());
      if (const auto& made = calls_.out().calls(); !made.empty()) asked.try_emplace(made.back().call, group);
      until = std::min(until, question.deadline());
      if (!question.answer()) continue;
      const client::Answer& answer = answers.emplace(group, *question.answer()).first->second;
      if (answer) {
        leaders_[group] = question.place();
      } else if (answer.error().code == ErrorCode::unauthorized) {
        calls_.cancel_all();
        BackupQuestions::refuse_reply(answer.error(), text_of(group));
      }
    }
    std::erase_if(open, [](const auto& one) { return one.second.answer().has_value(); });
    if (open.empty()) break;
    for (const BlockingCalls::Reply& reply : calls_.wait(until, kMarks))
      calls_.tell(open.at(asked.at(reply.call)), reply);
  }
  calls_.cancel_all();
  return answers;
}

}  // namespace reel::harness
