#include "sim/event.h"

#include "io/ports/assert.h"

namespace reel::sim {

std::string_view name_of(EventKind kind) {
  switch (kind) {
    case EventKind::boot: return "boot";
    case EventKind::wake: return "wake";
    case EventKind::disk: return "disk";
    case EventKind::message: return "message";
    case EventKind::peer_up: return "peer_up";
    case EventKind::peer_down: return "peer_down";
    case EventKind::call: return "call";
    case EventKind::call_cancelled: return "call_cancelled";
    case EventKind::reply: return "reply";
    case EventKind::call_failed: return "call_failed";
    case EventKind::crash: return "crash";
    case EventKind::pause: return "pause";
    case EventKind::resume: return "resume";
    case EventKind::fault: return "fault";
    case EventKind::control: return "control";
    case EventKind::note: return "note";
  }
  return "?";
}

void EventQueue::grow() {
  const auto base = static_cast<EventSlot>(chunks_.size() * kChunk);
  chunks_.push_back(std::make_unique<Event[]>(kChunk));
  // The lowest slot is used first.
  for (EventSlot i = kChunk; i > 0; --i) free_.push_back(base + i - 1);
}

void EventQueue::schedule(io::Instant time, std::uint64_t tie, EventSlot slot) {
  constexpr std::uint64_t kSequenceMax = 1ull << 40;
  constexpr io::Duration kSoon = io::milliseconds(8);
  REEL_CHECK(time.ns >= 0 && tie < (1u << 24) && sequence_ < kSequenceMax);
  const Key key{static_cast<std::uint64_t>(time.ns), (tie << 40) | sequence_++, slot};
  if (time - popped_at_ < kSoon && soon_.size() < kSoonMax) {
    push_soon(key);
  } else {
    push_later(key);
  }
}

EventSlot EventQueue::pop(io::Instant* time) {
  REEL_CHECK(!empty());
  const bool is_soon = later_.empty() || (!soon_.empty() && soon_.back().before(later_.front()));
  const Key first = is_soon ? soon_.back() : later_.front();
  if (is_soon) {
    soon_.pop_back();
  } else {
    drop_first_later();
  }
  *time = popped_at_ = first.instant();
  return first.slot;
}

void EventQueue::push_soon(const Key& key) {
  std::size_t hole = soon_.size();
  soon_.push_back(key);
  for (; hole > 0 && soon_[hole - 1].before(key); --hole) soon_[hole] = soon_[hole - 1];
  soon_[hole] = key;
}

void EventQueue::push_later(const Key& key) {
  std::size_t hole = later_.size();
  later_.push_back(key);
  while (hole > 0) {
    const std::size_t parent = (hole - 1) / 4;
    if (!key.before(later_[parent])) break;
    later_[hole] = later_[parent];
    hole = parent;
  }
  later_[hole] = key;
}

void EventQueue::drop_first_later() {
  const Key moved = later_.back();
  later_.pop_back();
  const std::size_t count = later_.size();
  if (count == 0) return;
  std::size_t hole = 0;
  for (std::size_t child = 1; child < count; child = 4 * hole + 1) {
    std::size_t least = child;
    const std::size_t end = child + 4 < count ? child + 4 : count;
    for (std::size_t other = child + 1; other < end; ++other) {
      if (later_[other].before(later_[least])) least = other;
    }
    if (!later_[least].before(moved)) break;
    later_[hole] = later_[least];
    hole = least;
  }
  later_[hole] = moved;
}

}  // namespace reel::sim
