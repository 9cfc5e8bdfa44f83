// A group and the lives of its peers: a node that refuses what it has acknowledged is told so, and stops if it is true.
//
// Rule: what was acknowledged and is committed is held, whatever else happens to the node. Anything else a later leader may have cut, and
// the node's term does not tell: a crash may keep the cut and lose the term that it came with.
#include "node/group.h"

namespace reel::node {
namespace {

// {0, 0}: nothing, or it lies before what the leader's own log still has.
EntryId id_in(const raft::Core& core, Index index) {
  if (index < core.base().index) return {};
  const auto entry = core.at(index);
  return entry ? entry->id() : core.base();
}

EntryId held_by(const raft::Core& core, const raft::Progress* progress) {
  return progress == nullptr ? EntryId() : id_in(core, progress->match);
}

}  // namespace

// The core forgets now what the life before has acknowledged.
void Group::on_new_life(NodeId peer) {
  copies_.forget(peer);
  const raft::Progress* progress = core_.role() == Role::leader ? core_.progress_of(peer) : nullptr;
  const EntryId held = held_by(core_, progress);
  if (progress != nullptr && held.index > Index())
    acknowledged_[peer] = {core_.term(), progress->incarnation, held};
}

void Group::on_refused_append(NodeId from, const PeerMessage& message, Context& context) {
  const AppendReply& reply = std::get<AppendReply>(message.body);
  if (core_.role() != Role::leader || message.term != core_.term()) return;
  Acknowledged held;
  if (const auto former = acknowledged_.find(from); former != acknowledged_.end()) held = former->second;
  if (held.term != core_.term()) held = {};
  const raft::Progress* progress = core_.progress_of(from);
  if (const EntryId now = held_by(core_, progress); progress != nullptr && now.index > held.entry.index)
    held = {core_.term(), progress->incarnation, now};
  if (reply.rejected == Index() || reply.rejected > held.entry.index) return;
  if (held.entry.index > core_.commit()) held.entry = id_in(core_, core_.commit());
  if (held.entry == EntryId()) return;
  // Often it is but a late answer: whoever is asked knows.
  remind(from, {held.life, held.entry}, context);
}

void Group::remind(NodeId peer, const Reminder& reminder, Context& context) {
  send({peer, {}, {}, {id_, core_.term(), core_.options().incarnation, reminder}}, context);
}

void Group::take_reminder(NodeId from, Term term, const Reminder& reminder, Context& context) {
  const Incarnation life = core_.options().incarnation;
  const EntryId entry = reminder.entry;
  const bool is_copy = reminder.life > life;
  const auto held = core_.at(entry.index);
  const bool lacks = entry.index > core_.base().index && (!held || held->id() != entry);
  const bool lost = term == core_.term() && lacks && same_directory(reminder.life, life);
  if (!is_copy && !lost) return;
  note(NoteMark{is_copy ? "group.is_an_old_copy" : "group.lost_what_it_acknowledged"}, context);
  const std::string what =
      is_copy ? "has heard of a later life of this node (" + std::to_string(reminder.life.value) +
                    "; this is " + std::to_string(life.value) + ")"
              : "knows that it acknowledged entry " + std::to_string(entry.index.value) + " of term " +
                    std::to_string(entry.term.value) + ", which it does not hold";
  // Lives are numbered by the clock that their directory was made by, and an earlier one's may have been ahead.
  const std::string after =
      same_directory(reminder.life, life) ? "" : ", and --after-life " + std::to_string(reminder.life.value);
  fail("this node has forgotten what it promised: node " + std::to_string(from.value) + " " + what +
           "; its directory is an old copy, or its device loses what was synced: " + journal::kMakeAnew +
           after,
       StopCode::forgotten);
}

}  // namespace reel::node
