#include "model/explorer/explorer.h"

#include <algorithm>
#include <cstring>
#include <deque>
#include <utility>

#include "io/ports/assert.h"
#include "model/explorer/dead_ends.h"
#include "model/explorer/lasting_search.h"
#include "model/explorer/visited.h"
#include "model/explorer/world.h"

namespace reel::explorer {
namespace {

constexpr std::size_t kChunkBytes = std::size_t{1} << 20;
constexpr std::uint64_t kExpansionsBetweenReports = 4096;

// States that wait, first in, first out, as bytes: 4 for each node and the history, 1 for each budget, 3 for each message.
class Frontier {
 public:
  explicit Frontier(const Bounds& bounds)
      : nodes_(bounds.nodes), slots_(std::size_t{bounds.nodes} * bounds.nodes * bounds.in_flight) {}

  void push(const World& world) {
    if (chunks_.empty() || write_ + kPackedMax > kChunkBytes) {
      if (!chunks_.empty()) chunks_.back().used = write_;
      chunks_.push_back({std::make_unique<std::byte[]>(kChunkBytes), 0});
      write_ = 0;
    }
    std::byte* const first = chunks_.back().bytes.get() + write_;
    std::byte* at = first;
    const auto put = [&at](const void* from, std::size_t size) {
      std::memcpy(at, from, size);
      at += size;
    };
    put(world.nodes.data(), nodes_ * sizeof(ReplicaNumber));
    put(&world.history, sizeof world.history);
    put(&world.used, sizeof world.used);
    std::byte* const count = at++;
    std::uint8_t messages = 0;
    for (std::size_t slot = 0; slot < slots_; ++slot) {
      if (world.in_flight[slot] == 0) continue;
      const auto place = static_cast<std::uint8_t>(slot);
      put(&place, 1);
      put(&world.in_flight[slot], sizeof(MessageNumber));
      ++messages;
    }
    *count = std::byte{messages};
    write_ += static_cast<std::size_t>(at - first);
    ++size_;
  }

  // Requires size() > 0.
  World pop() {
    if (chunks_.size() > 1 && read_ == chunks_.front().used) {
      chunks_.pop_front();
      read_ = 0;
    }
    World world;
    const std::byte* at = chunks_.front().bytes.get() + read_;
    const std::byte* const first = at;
    const auto get = [&at](void* to, std::size_t size) {
      std::memcpy(to, at, size);
      at += size;
    };
    get(world.nodes.data(), nodes_ * sizeof(ReplicaNumber));
    get(&world.history, sizeof world.history);
    get(&world.used, sizeof world.used);
    for (auto messages = static_cast<std::uint8_t>(*at++); messages > 0; --messages) {
      std::uint8_t slot = 0;
      get(&slot, 1);
      get(&world.in_flight[slot], sizeof(MessageNumber));
    }
    read_ += static_cast<std::size_t>(at - first);
    --size_;
    return world;
  }

  std::uint64_t size() const { return size_; }
  std::uint64_t bytes() const { return chunks_.size() * kChunkBytes; }

 private:
  static constexpr std::size_t kPackedMax = 512;
  struct Chunk {
    std::unique_ptr<std::byte[]> bytes;
    std::size_t used = 0;
  };
  std::size_t nodes_;
  std::size_t slots_;
  std::deque<Chunk> chunks_;
  std::size_t write_ = 0;  // in the last chunk
  std::size_t read_ = 0;   // in the first
  std::uint64_t size_ = 0;
};

// Where a state was found: from the how manieth state, as the how manieth of its successors.
struct Origin {
  std::uint32_t parent = 0;
  std::uint32_t successor = 0;
};

class Search {
 public:
  Search(const Bounds& bounds, const Limits& limits, const Reductions& reductions, bool remembers)
      : bounds_(bounds),
        limits_(limits),
        steps_(bounds, limits.shapes != nullptr),
        successors_(bounds, reductions, steps_),
        dead_ends_(bounds, steps_, successors_.histories(), reductions.symmetry),
        frontier_(bounds),
        remembers_(remembers) {}

  Exploration run();
  // After a run that remembered and found a violation.
  std::vector<Act> path();

 private:
  bool visit(const World& world, std::uint64_t fingerprint);
  void expand(const World& world);
  std::optional<End> must_end();
  Progress progress() const;
  std::uint64_t bytes() const;
  void add_acts(const Choice& choice, std::vector<Act>& acts) const;

  Bounds bounds_;
  Limits limits_;
  Steps steps_;
  Successors successors_;
  DeadEnds dead_ends_;
  Visited visited_;
  Frontier frontier_;
  bool remembers_;
  std::vector<Origin> origins_;
  std::vector<Successor> found_;
  std::optional<model::Violation> violation_;
  Origin broken_;
  std::optional<Act> healing_;  // that broke it instead of a successor
  std::uint64_t expanded_ = 0;
  std::uint64_t transitions_ = 0;
  std::uint32_t depth_ = 0;
};

bool Search::visit(const World& world, std::uint64_t fingerprint) {
  if (!visited_.insert(fingerprint)) return false;
  frontier_.push(world);
  if (limits_.shapes != nullptr) limits_.shapes->push_back(successors_.shape(world));
  return true;
}

// Fingerprints first, so that the memory is on its way when it is asked.
void Search::expand(const World& world) {
  if (auto dead = limits_.liveness ? dead_ends_.find(world.nodes, world.history) : std::nullopt) {
    violation_ = std::move(dead->violation);
    broken_.parent = static_cast<std::uint32_t>(expanded_);
    healing_ = dead->healing;
    return;
  }
  successors_.of(world, found_);
  transitions_ += found_.size();
  for (const Successor& successor : found_) visited_.prefetch(successor.fingerprint);
  for (std::size_t i = 0; i < found_.size(); ++i) {
    const Successor& successor = found_[i];
    const Origin origin{static_cast<std::uint32_t>(expanded_), static_cast<std::uint32_t>(i)};
    if (successor.broken) {
      violation_ = successors_.violation(*successor.broken);
      broken_ = origin;
      return;
    }
    if (visit(successor.world, successor.fingerprint) && remembers_) origins_.push_back(origin);
  }
}

std::uint64_t Search::bytes() const {
  return visited_.bytes() + frontier_.bytes() + steps_.bytes() + successors_.bytes() + dead_ends_.bytes() +
         origins_.capacity() * sizeof(Origin);
}

Progress Search::progress() const {
  return {visited_.size(), transitions_, depth_, frontier_.size(), bytes()};
}

std::optional<End> Search::must_end() {
  if (violation_) return End::violated;
  if (steps_.messages() > kNumbersMax) return End::out_of_memory;
  if (expanded_ % kExpansionsBetweenReports != 0) return {};
  if (bytes() > limits_.bytes_max || visited_.size() > UINT32_MAX - 1) return End::out_of_memory;
  if (visited_.size() >= limits_.states_max) return End::stopped;
  if (limits_.go_on && !limits_.go_on(progress())) return End::stopped;
  return {};
}

Exploration Search::run() {
  const World first = successors_.initial();
  visit(first, successors_.fingerprint(first));
  if (remembers_) origins_.push_back({});
  std::optional<End> end;
  std::uint64_t left = 1;  // of this depth
  while (frontier_.size() > 0 && !end) {
    if (left == 0) {
      left = frontier_.size();
      ++depth_;
    }
    expand(frontier_.pop());
    --left;
    ++expanded_;
    end = must_end();
  }
  Exploration done;
  done.end = end.value_or(End::exhausted);
  done.progress = progress();
  done.replicas = steps_.replicas();
  done.messages = steps_.messages();
  done.moves = steps_.transitions();
  done.healings = dead_ends_.healings();
  done.violation = violation_;
  return done;
}

void Search::add_acts(const Choice& choice, std::vector<Act>& acts) const {
  const ActKind delivery = choice.keeps ? ActKind::deliver_and_keep : ActKind::deliver;
  if (!choice.loses_only)
    explorer::add_acts(steps_, choice.node, choice.move, choice.forgets, delivery, acts);
  for (std::size_t i = 0; i < choice.lost; ++i) {
    Act loss{ActKind::lose, NodeId(choice.lost_link[i] % bounds_.nodes + 1u), {}, {}, 0};
    loss.from = NodeId(choice.lost_link[i] / bounds_.nodes + 1u);
    loss.digest = digest_of(steps_.message(choice.lost_message[i]));
    acts.push_back(loss);
  }
}

// The successors of a state come in the same order each time, so their places are the path.
std::vector<Act> Search::path() {
  std::vector<std::uint32_t> places;
  if (!healing_) places.push_back(broken_.successor);
  for (std::uint32_t state = broken_.parent; state != 0; state = origins_[state].parent)
    places.push_back(origins_[state].successor);
  std::reverse(places.begin(), places.end());
  std::vector<Act> acts;
  World world = successors_.initial();
  for (const std::uint32_t place : places) {
    successors_.of(world, found_);
    REEL_CHECK(place < found_.size());
    add_acts(found_[place].choice, acts);
    world = found_[place].world;
  }
  if (healing_) acts.push_back(*healing_);
  return acts;
}

}  // namespace

Exploration explore(const Bounds& bounds, const Limits& limits, const Reductions& reductions) {
  REEL_CHECK(bounds.check().has_value());
  if (bounds.in_flight == 0) return explore_lasting(bounds, limits, reductions);
  Exploration found = Search(bounds, limits, reductions, false).run();
  if (found.end != End::violated) return found;
  Search again(bounds, limits, reductions, true);
  if (again.run().end == End::violated) found.acts = again.path();
  return found;
}

}  // namespace reel::explorer
