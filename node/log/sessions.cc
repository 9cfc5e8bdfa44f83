#include "node/log/sessions.h"

#include <algorithm>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"

namespace reel::log {

void Session::decide(const Outcome& outcome) {
  REEL_ASSERT(outcome.count > 0 && outcome.first.value > 0);
  REEL_ASSERT(!this->outcome(outcome.first).has_value());  // exactly once
  const auto place = outcome.first > last_
                         ? outcomes_.end()
                         : std::upper_bound(outcomes_.begin(), outcomes_.end(), outcome.first,
                                            [](Sequence s, const Outcome& other) { return s < other.first; });
  REEL_ASSERT(place == outcomes_.end() || outcome.first + outcome.count <= place->first);
  outcomes_.insert(place, outcome);
  last_ = std::max(last_, outcome.first + (outcome.count - 1));
  if (last_.value > kSessionWindow) floor_ = std::max(floor_, Sequence(last_.value - kSessionWindow));
  while (!outcomes_.empty() && outcomes_.front().first + (outcomes_.front().count - 1) <= floor_) {
    outcomes_.pop_front();
  }
}

void Session::forget_oldest() {
  REEL_ASSERT(outcomes_.size() > 1);
  const Outcome& oldest = outcomes_.front();
  floor_ = std::max(floor_, oldest.first + (oldest.count - 1));
  outcomes_.pop_front();
  REEL_ASSERT(floor_ < last_);
}

std::optional<Outcome> Session::outcome(Sequence sequence) const {
  if (sequence > last_) return std::nullopt;  // nearly always: a search would miss the cache at each step
  const auto after = std::upper_bound(outcomes_.begin(), outcomes_.end(), sequence,
                                      [](Sequence s, const Outcome& other) { return s < other.first; });
  if (after == outcomes_.begin()) return std::nullopt;
  Outcome found = *std::prev(after);
  if (sequence >= found.first + found.count) return std::nullopt;
  const std::uint64_t skip = sequence - found.first;
  found.first = sequence;
  found.count -= static_cast<std::uint32_t>(skip);
  if (!found.burned) {
    found.id += skip;
    found.time += skip;
  }
  return found;
}

std::uint32_t Session::undecided(Sequence sequence, std::uint32_t limit) const {
  if (sequence >= last_) return limit;
  const auto next = std::upper_bound(outcomes_.begin(), outcomes_.end(), sequence,
                                     [](Sequence s, const Outcome& other) { return s < other.first; });
  if (next == outcomes_.end()) return limit;
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(limit, next->first - sequence));
}

SessionTable::SessionTable(const SessionLimits& limits) : limits_(limits) {
  REEL_CHECK(limits.sessions_max > 0 && limits.runs_max >= limits.sessions_max);
}

const Session* SessionTable::find(const SessionId& id) const {
  const auto it = sessions_.find(id);
  return it == sessions_.end() ? nullptr : &it->second.session;
}

void SessionTable::begin_at(Index floor) {
  REEL_ASSERT(sessions_.empty() && floor >= floor_);
  floor_ = floor;
}

bool SessionTable::decide(const SessionId& id, bool fresh, std::uint64_t time, Index index,
                          const Outcome& outcome) {
  Kept* kept = use(id, fresh, time, index);
  if (kept == nullptr) return false;
  runs_ -= kept->session.runs();
  kept->session.decide(outcome);
  runs_ += kept->session.runs();
  place(*kept);
  while (runs_ > limits_.runs_max) shorten();
  return true;
}

bool SessionTable::is_too_old(const SessionId& id, std::uint64_t time) const {
  const auto expires = [&](const Use& use) {
    return time > use.time && time - use.time > limits_.session_expiry;
  };
  if (uses_.empty() || !expires(uses_.front())) return false;
  const auto it = sessions_.find(id);
  return it != sessions_.end() && expires(*it->second.last_use);
}

SessionTable::Kept* SessionTable::use(const SessionId& id, bool fresh, std::uint64_t time, Index index) {
  const auto it = sessions_.find(id);
  if (it == sessions_.end()) {
    if (!fresh) {
      floor_ = std::max(floor_, index);
      return nullptr;
    }
    if (sessions_.size() >= limits_.sessions_max) drop_oldest();
  }
  Kept& kept = it == sessions_.end() ? open(id) : it->second;
  const auto use = kept.last_use;
  uses_.splice(uses_.end(), uses_, use);
  use->time = time;
  use->index = index;
  while (time - uses_.front().time > limits_.session_expiry) drop_oldest();
  return &kept;
}

SessionTable::Kept& SessionTable::open(const SessionId& id) {
  Kept& kept = sessions_.try_emplace(id).first->second;
  kept.last_use = uses_.insert(uses_.end(), Use{id, 0, {}, &kept});
  return kept;
}

// Puts the session that was used last among the greedy ones, or takes it away from them.
void SessionTable::place(Kept& newest) {
  const bool greedy = newest.session.runs() > share();
  if (greedy && newest.greedy) return greedy_.splice(greedy_.end(), greedy_, *newest.greedy);
  if (newest.greedy) greedy_.erase(*newest.greedy);
  newest.greedy.reset();
  if (greedy) newest.greedy = greedy_.insert(greedy_.end(), &newest);
}

void SessionTable::shorten() {
  REEL_ASSERT(!greedy_.empty());  // all shares together have room
  Kept& kept = *greedy_.front();
  kept.session.forget_oldest();
  --runs_;
  shortened_ = io::Hasher(shortened_).add(kept.last_use->id.low).add(kept.session.floor().value).value();
  if (kept.session.runs() > share()) return;
  greedy_.pop_front();
  kept.greedy.reset();
}

std::vector<SessionId> SessionTable::newest(std::size_t count) const {
  std::vector<SessionId> ids;
  for (auto use = uses_.rbegin(); use != uses_.rend() && ids.size() < count; ++use) ids.push_back(use->id);
  return ids;
}

void SessionTable::drop_oldest() {
  const Kept& kept = *uses_.front().kept;
  runs_ -= kept.session.runs();
  if (kept.greedy) greedy_.erase(*kept.greedy);
  floor_ = std::max(floor_, uses_.front().index);
  sessions_.erase(uses_.front().id);
  uses_.pop_front();
}

void SessionOverlay::add(const SessionId& session, const Run& run) {
  REEL_ASSERT(run.count > 0);
  std::vector<Run>& runs = runs_[session];
  if (!runs.empty()) {
    Run& back = runs.back();
    REEL_ASSERT(back.index <= run.index);
    if (back.index == run.index && back.first + back.count == run.first) {
      back.count += run.count;
      return;
    }
  }
  runs.push_back(run);
  touched_.push_back({run.index, session});
}

void SessionOverlay::applied(Index index) {
  while (!touched_.empty() && touched_.front().index <= index) {
    const auto it = runs_.find(touched_.front().session);
    touched_.pop_front();
    if (it == runs_.end() || it->second.front().index > index) continue;  // by index: none of them, then
    std::erase_if(it->second, [index](const Run& run) { return run.index <= index; });
    if (it->second.empty()) runs_.erase(it);
  }
}

bool SessionOverlay::opens(const SessionId& session) const {
  const auto it = runs_.find(session);
  return it != runs_.end() && it->second.front().opens;
}

void SessionOverlay::clear() {
  runs_.clear();
  touched_.clear();
}

std::optional<SessionOverlay::Run> SessionOverlay::pending(const SessionId& session,
                                                           Sequence sequence) const {
  const auto it = runs_.find(session);
  if (it == runs_.end()) return std::nullopt;
  for (const Run& run : it->second) {
    if (run.first <= sequence && sequence < run.first + run.count) {
      return Run{sequence, static_cast<std::uint32_t>(run.count - (sequence - run.first)), run.index};
    }
  }
  return std::nullopt;
}

Sequence SessionOverlay::last(const SessionId& session) const {
  Sequence highest;
  const auto it = runs_.find(session);
  if (it == runs_.end()) return highest;
  for (const Run& run : it->second) highest = std::max(highest, run.first + (run.count - 1));
  return highest;
}

std::uint32_t SessionOverlay::unseen(const SessionId& session, Sequence sequence, std::uint32_t limit) const {
  const auto it = runs_.find(session);
  if (it == runs_.end()) return limit;
  std::uint64_t count = limit;
  for (const Run& run : it->second) {
    if (run.first > sequence) count = std::min(count, run.first - sequence);
  }
  return static_cast<std::uint32_t>(count);
}

}  // namespace reel::log
