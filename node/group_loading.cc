// Loading: a group's state begins with its log, or is read from a snapshot on this disk (group.h, state_reader.h).
#include "io/ports/assert.h"
#include "node/group.h"

namespace reel::node {

StateKind Group::state_kind() const {
  StateKind kind{options_.log, coordinator_.has_value()};
  kind.passes_over_machine = options_.passes_over_machines;
  if (options_.machine) kind.machine = [make = options_.machine, id = id_] { return make(id.value - 1); };
  return kind;
}

// True when there is nothing (more) to load. While others are served, one block for each call.
bool Group::load_state(Context& context) {
  while (reader_) {
    const StateReader::Outcome outcome = reader_->step(context.archive, context.out.disk);
    compact_at_ = io::kNever;
    if (outcome == StateReader::Outcome::waiting) return false;
    if (outcome == StateReader::Outcome::nothing) {
      reader_.reset();
      if (core_.base() == EntryId()) return true;  // the log has everything
      if (core_.configuration().members().size() > 1) {
        note(NoteMark{"group.no_snapshot_can_be_read"}, context);
        replay_next_ = core_.first_index();
        return true;
      }
      const bool may_pass = context.archive.is_unreadable(id_, segments::FileKind::snapshot);
      fail("no snapshot of partition " + std::to_string(id_.value - 1) +
           " can be read, and there is no other node that has its state: " +
           (may_pass ? journal::kDeviceFirst : "") + "restore this one from a backup");
      return false;
    }
    if (outcome == StateReader::Outcome::refused) {
      fail("the saved state of partition " + std::to_string(id_.value - 1) +
           " cannot be used: " + reader_->refusal());
      return false;
    }
    if (outcome == StateReader::Outcome::reading) {
      if (!replayed_) continue;
      compact_at_ = context.now.monotonic + options_.compaction_pause;
      return false;
    }
    const segments::Summary snapshot = reader_->snapshot();
    auto [live, trailing] = reader_->take();
    reader_.reset();
    take_state(std::move(live), std::move(trailing), snapshot, context);
    wake_feeds();
  }
  return true;
}

void Group::take_state(PartitionState live, PartitionState trailing, const segments::Summary& snapshot,
                       Context& context) {
  if (live.log.applied() > state_.applied()) {  // else only the trailing one was wanted (install)
    state_ = std::move(live.log);
    machine_ = std::move(live.machine);
    if (coordinator_) coordinator_->install(std::move(*live.cluster));
    restored_ = snapshot.end;
  }
  auto configuration = decode_configuration_at(snapshot.configuration);
  REEL_ASSERT(
      configuration.has_value());  // checked when it was brought, and by its checksum when it was read
  segments::Position written = snapshot.end;
  if (const auto end = context.archive.end(id_); end && end->entry.index > written.entry.index)
    written = *end;
  compactor_ = std::make_unique<Compactor>(
      context.stamp, id_, options_.compactor,
      Compactor::Start{std::move(trailing), std::move(*configuration), written, snapshot.raw_bytes,
                       snapshot.term_ends, snapshot.end.entry});
  uncompacted_bytes_ = 0;
  for (Index i = snapshot.end.entry.index + 1; i <= state_.applied(); ++i)
    uncompacted_bytes_ += core_.at(i)->size;
  compact_at_ = context.now.monotonic;
  if (!replayed_) {
    note(NoteRestored{id_, snapshot.end.entry, snapshot.end.next_id, snapshot.digest}, context);
    replay_next_ = state_.applied() + 1;
  }
}

// Nothing was ever saved: both states begin with the log.
void Group::begin_states(Context& context) {
  compactor_ =
      std::make_unique<Compactor>(context.stamp, id_, options_.compactor,
                                  Compactor::Start{state_kind().begin(),
                                                   {Index(), context.manifest.groups().at(id_).configuration},
                                                   context.archive.reach(id_),
                                                   0});
}

}  // namespace reel::node
