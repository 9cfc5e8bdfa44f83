// Entries of another log, committed as they are: a partition that goes on from a backup (group.h). They are checked, since no
// leader of this cluster has decided them, and taken only where the log ends. So it is the log that they come from, or its
// beginning. The first of them is a base (log/log_state.h), which an empty partition takes, and no other.
#include <algorithm>

#include "io/ports/assert.h"
#include "node/group.h"
#include "node/log/foreign_entry.h"

namespace reel::node {
namespace {

// Calls at once, each of 4 MiB at most: enough to keep disks and network busy.
constexpr std::size_t kRestoringMax = 8;
constexpr io::Duration kRestoreAgain = io::milliseconds(20);

CallError out_of_place(TxnId next) {
  return error_of(ErrorCode::out_of_order,
                  "the log ends at transaction " + std::to_string(next.value) +
                      ", and the entry does not go on from there: see what the partition holds",
                  next.value);
}

bool stands_for_transactions(const Bytes& entry) {
  const auto parsed = log::parse_entry(entry.span());
  return parsed && log::base_in(parsed->header) && parsed->header.first_id > TxnId();
}

}  // namespace

void Group::on_restore(io::CallId call, const RestoreCall& restore, Context& context) {
  if (core_.role() != Role::leader) return refuse(call, ErrorCode::not_leader, context);
  if (restoring_.size() >= kRestoringMax) return refuse_overloaded(call, kRestoreAgain, context);
  if (refuses_for_space(context)) return refuse_for_space(call, context);
  const bool sound = !restore.entries.empty() && std::ranges::all_of(restore.entries, [](const Bytes& entry) {
    return log::parse_foreign_entry(entry.span()).has_value();
  });
  if (!sound) return refuse(call, ErrorCode::malformed, context);
  if (machine_ && std::ranges::any_of(restore.entries, stands_for_transactions)) {
    constexpr const char* kWhy =
        "the partition has a state machine, which needs all transactions, and the first ones are gone: "
        "restore into nodes without one, or a backup that has them";
    return reply(call, error_of(ErrorCode::truncated, kWhy), context);
  }
  restoring_.push_back({call, restore.entries, 0, {}});
}

bool Group::propose_restored(Context& context) {
  bool any = false;
  for (std::size_t i = 0; i < restoring_.size();) {
    if (restoring_[i].proposed == restoring_[i].entries.size()) {
      ++i;
      continue;
    }
    if (!has_room_for_entry(context) || waits_for_space(context)) break;
    if (std::exchange(inherits_, false)) take_over(context);
    any = true;
    const Bytes payload = std::exchange(restoring_[i].entries[restoring_[i].proposed], {});
    const bool taken = take_restored(payload, context);
    REEL_ASSERT(i < restoring_.size());  // whoever proposes stays the leader meanwhile
    if (taken) {
      ++restoring_[i].proposed;
      restoring_[i].last = core_.last_index();
    } else {
      reply(restoring_[i].call, out_of_place(next_id_), context);
      restoring_.erase(restoring_.begin() + static_cast<std::ptrdiff_t>(i));
    }
  }
  answer_restored(context);  // those that were all passed over
  return any;
}

// False: it does not go on where this log ends.
bool Group::take_restored(const Bytes& payload, Context& context) {
  const auto entry = log::parse_foreign_entry(payload.span());
  REEL_ASSERT(entry.has_value());  // or it was refused at the door
  const log::EntryHeader& header = entry->header;
  const bool is_restored = base_ != Index() || state_.base() != log::Base();
  const bool has_it = header.transactions == 0 && header.first_id == next_id_ && header.time <= last_time_;
  if (is_restored && has_it) {
    note(NoteMark{"group.restored_again"}, context);
    return true;
  }
  if (const auto base = log::base_in(header)) {
    if (next_id_ != TxnId() || last_time_ != 0) return false;
    next_id_ = base->next;
    last_time_ = base->time;
    base_ = core_.last_index() + 1;
    note(NoteMark{"group.begins_with_a_base"}, context);
    propose_entry(EntryKind::transactions, journal::BodyBuilder::copy_of(payload.span()), context);
    return true;
  }
  if (header.first_id != next_id_ || header.time <= last_time_ ||
      !log::is_undecided(*entry, state_.sessions(), overlay_)) {
    return false;
  }
  const Index index = core_.last_index() + 1;
  TxnId id = next_id_;
  for (const log::SectionView& section : entry->sections) {
    overlay_.add(section.header.session,
                 {section.header.first, section.header.count, index, section.header.opens});
    std::span<const std::byte> rest = section.records;
    for (std::uint32_t i = 0; i < section.header.transactions(); ++i, ++id) {
      const auto record = log::parse_record(rest);
      rest = rest.subspan(record->size);
      for (std::uint32_t lock = 0; lock < record->lock_count(); ++lock) {
        if (record->lock_is_changed(lock)) lock_overlay_.change(record->lock(lock), {id, index});
      }
    }
  }
  next_id_ = id;
  last_time_ = header.time + std::max(header.transactions, 1u) - 1;
  propose_entry(EntryKind::transactions, journal::BodyBuilder::copy_of(payload.span()), context);
  return true;
}

void Group::answer_restored(Context& context) {
  while (!restoring_.empty()) {
    const Restoring& first = restoring_.front();
    if (first.proposed < first.entries.size() || first.last > state_.applied()) return;
    reply(first.call, HighWaterResult{state_.next_id()}, context);
    restoring_.pop_front();
  }
}

}  // namespace reel::node
