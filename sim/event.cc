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
  push(time - popped_at_ < kSoon ? soon_ : later_, key);
}

EventSlot EventQueue::pop(io::Instant* time) {
  REEL_CHECK(!empty());
  const bool is_soon = later_.empty() || (!soon_.empty() && soon_.front().before(later_.front()));
  Heap& heap = is_soon ? soon_ : later_;
  const Key first = heap.front();
  drop_first(heap);
  *time = popped_at_ = first.instant();
  return first.slot;
}

void EventQueue::push(Heap& heap, const Key& key) {
  std::size_t hole = heap.size();
  heap.push_back(key);
  while (hole > 0) {
    const std::size_t parent = (hole - 1) / 4;
    if (!key.before(heap[parent])) break;
    heap[hole] = heap[parent];
    hole = parent;
  }
  heap[hole] = key;
}

void EventQueue::drop_first(Heap& heap) {
  const Key moved = heap.back();
  heap.pop_back();
  const std::size_t count = heap.size();
  if (count == 0) return;
  std::size_t hole = 0;
  for (std::size_t child = 1; child < count; child = 4 * hole + 1) {
    std::size_t least = child;
    const std::size_t end = child + 4 < count ? child + 4 : count;
    for (std::size_t other = child + 1; other < end; ++other) {
      if (heap[other].before(heap[least])) least = other;
    }
    if (!heap[least].before(moved)) break;
    heap[hole] = heap[least];
    hole = least;
  }
  heap[hole] = moved;
}

}  // namespace reel::sim
