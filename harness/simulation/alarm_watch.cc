#include "harness/simulation/alarm_watch.h"

#include <algorithm>
#include <utility>

namespace reel::harness {
namespace {

// nullptr: nothing leaves the node.
const char* deed_of(const node::Effects& effects) {
  if (!effects.disk.requests().empty()) return "turns to its disk";
  if (!effects.sends.empty()) return "sends a message";
  return effects.replies.empty() ? nullptr : "answers a call";
}

bool may_have_polled(const node::Node& node, const node::Effects& effects) {
  const node::DiskPatience& disk = node.disk_patience();
  if (disk.is_lost() || disk.is_at_its_limit() || disk.is_silent()) return true;
  for (GroupId id(1); const node::Group* group = node.group(id); ++id) {
    if (group->catching_up() || group->mends() || group->footprint().loading) return true;
  }
  const auto opens = [](const io::DiskRequest& request) { return request.verb == io::DiskVerb::open; };
  const auto refuses = [](const node::Reply& reply) { return std::holds_alternative<CallError>(reply.body); };
  // This rare branch acts before its time, at whichever step comes.
  const bool hands_over = std::ranges::any_of(
      effects.notes, [](const node::Note& note) { return is_mark(note, "node.hands_over"); });
  return std::ranges::any_of(effects.disk.requests(), opens) ||
         std::ranges::any_of(effects.replies, refuses) ||
         (hands_over && node.options().rare.armed(rare_place("node.balances_early")));
}

}  // namespace

std::optional<model::Violation> AlarmWatch::on_step(const node::Node& node, io::Instant now,
                                                    const node::Event& event, const node::Effects& effects) {
  Life& life = lives_[node.stamp().node.value - 1];
  const Life before = std::exchange(life, {node.idle_until(), false});
  if (!std::holds_alternative<node::Tick>(event) || now >= before.idle_until) return std::nullopt;
  const char* const deed = deed_of(effects);
  life.woke_in_vain = deed == nullptr;
  if (deed == nullptr || !before.woke_in_vain || may_have_polled(node, effects)) return std::nullopt;
  return model::violation("oversleep", "a node ", deed, " at a time for which it has set no alarm");
}

}  // namespace reel::harness
