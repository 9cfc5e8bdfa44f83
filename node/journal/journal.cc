#include "node/journal/journal.h"

#include <algorithm>
#include <deque>
#include <set>

#include "io/ports/assert.h"
#include "node/journal/file_maker.h"
#include "node/journal/patience.h"
#include "node/journal/tables.h"

namespace reel::journal {

std::optional<std::string> problem_with(const Options& options) {
  const Geometry geometry = options.geometry();
  if (!geometry.valid()) {
    return "journal files must have 256 KiB to 1 GiB in whole sectors of 4 KiB, with room for identities and "
           "bodies";
  }
  if (options.batches_in_flight_max < 1 || options.batches_in_flight_max > kBatchesInFlightMax) {
    return "batches_in_flight_max must be 1 to 16";
  }
  if (options.eager_batches_max < 1) return "eager_batches_max must be at least 1";
  if (options.syncs_in_flight_max < 1 || options.syncs_in_flight_max > 4)
    return "syncs_in_flight_max must be 1 to 4";
  if (options.batch_records_max < 1 || options.batch_records_max > kIdentitiesPerSector) {
    return "batch_records_max must be 1 to 48";
  }
  if (options.files_ahead > 4) return "files_ahead must be at most 4";
  if (options.spare_files_max > 16) return "spare_files_max must be at most 16";
  if (options.hard_state_pages < 1 || options.manifest_pages < 1) return "a table has at least one page";
  if (options.hard_state_pages > 4096 || options.manifest_pages > 4096)
    return "a table has at most 4096 pages";
  return std::nullopt;
}

std::uint32_t payload_bytes_max(const Options& options) {
  const Geometry geometry = options.geometry();
  const std::uint64_t zone = geometry.body_end() - geometry.body_begin();
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(zone - kRecordHeaderBytes, kEntryBytesMax));
}

// A part of the identity sectors that are left when the disk is full.
constexpr std::uint32_t kForLaterLives = 16;

class Journal::Impl {
 public:
  Impl(const Options& options, const Stamp& stamp, Recovered recovered);

  Lsn append(GroupId group, const EntryIdentity& identity, Body body);
  Lsn truncate(GroupId group, Index from);
  Lsn repair(GroupId group, const EntryIdentity& identity, Body body);
  void pump(node::DiskQueue& out);
  void on_disk(const io::DiskResult& result, node::DiskQueue& out);
  void mark_synced(node::DiskQueue& out);
  bool mark_is_due() const { return mark_due_ || mark() > marked_; }
  bool busy() const { return !flights_.empty(); }
  bool has_room() const {
    return !failure_ && queue_.empty() && flights_.size() < options_.batches_in_flight_max;
  }
  void forget(GroupId group, Index first);
  Lsn restart(GroupId group, Index first);
  std::optional<GroupId> pinned_by() const;
  bool lacks_room(std::uint64_t bytes_max) const { return bytes() > bytes_max || waits_for_space_; }
  std::optional<Location> find(GroupId group, Index index) const;
  io::FileId begin_read(std::uint64_t file_sequence);
  void end_read(std::uint64_t file_sequence);
  std::optional<Zone> zone_behind(std::uint64_t file_sequence) const;
  std::uint64_t first_file() const { return files_.front().sequence; }
  std::uint64_t current_file() const { return files_[current_].sequence; }
  void let_go(std::uint64_t file_sequence) { let_go_ = std::max(let_go_, file_sequence); }
  bool lets_go() const { return let_go_ >= first_file(); }
  PageTable* superblock(node::DiskQueue& out);

  Lsn durable() const { return durable_; }
  Lsn last() const { return last_; }
  const std::optional<node::Stop>& failure() const { return failure_; }
  std::uint64_t syncs() const { return sync_count_; }
  std::uint64_t bytes() const { return file_bytes_ + spares_.size() * options_.file_bytes; }
  std::uint64_t files() const { return files_.size(); }
  bool waits_for_space() const { return waits_for_space_; }
  void look_for_space() { looks_again_ = !maker_.has_value(); }
  bool lacks_space() const;

 private:
  struct Queued {
    Lsn lsn;
    RecordIdentity record;
    Body body;
  };
  // What find() learns when a record is durable.
  struct Placed {
    GroupId group;
    Index index;
    Lsn lsn;
    Location at;
    Location repairs;  // the place that it replaces; {} of an entry that is new
  };
  struct Cut {
    GroupId group;
    Index from;
    Lsn lsn;
  };
  // A batch between formed and durable.
  struct Flight {
    enum class State : std::uint8_t { writing, written, syncing, durable };
    std::uint64_t batch = 0;
    Lsn reach;
    io::FileId file;
    std::uint64_t file_sequence = 0;
    State state = State::writing;
    std::vector<io::DiskOpId> writes;
    std::vector<Placed> placed;
    std::vector<Cut> cuts;
  };
  struct Sync {
    io::DiskOpId op;
    std::uint64_t first_batch = 0;
    std::uint64_t last_batch = 0;
    bool done = false;
  };
  struct Places {
    Index first;
    // A record that is not durable yet has file_sequence 0 and its LSN in `offset`.
    std::deque<Location> at;
    Lsn last_lsn;
    // In order of LSN. What a truncation voids stays in it until that is durable: a crash may bring it back.
    std::vector<LogStart> starts;
    std::uint32_t cuts = 0;       // truncations that are not durable yet
    Lsn last_cut{};               // of those that are in a batch
    std::uint64_t kept_from = 0;  // the file of the first start, as kept_ has it; 0: none
  };
  // How many queued records the next batch takes.
  struct Plan {
    std::size_t records = 0;
    std::uint64_t body_bytes = 0;
  };

  JournalFile& current() { return files_[current_]; }
  bool is_last() const { return current_ + 1 == files_.size(); }
  // Only a file with a batch can be given back.
  bool is_to_roll() const { return current_file() <= let_go_ && files_[current_].identities_used > 0; }
  // The next record has no place before there is another file.
  bool is_stuck() const { return is_last() && !queue_.empty() && plan().records == 0; }
  JournalFile& file_at(std::uint64_t sequence);
  Places& places_of(GroupId group, Index first);
  Plan plan() const;
  bool form(node::DiskQueue& out);
  void write_batch(const Plan& plan, node::DiskQueue& out);
  void write_bodies(const IdentitySector& batch, const Plan& plan, Flight& flight, node::DiskQueue& out);
  void roll();
  void note_start(const LogStart& start, GroupId group);
  void keep_from_first_start(GroupId group, Places& places);
  void drop_undecided(GroupId group, Index from, Index end);
  void ask_for_files(node::DiskQueue& out);
  std::uint64_t first_needed() const;
  void open_superblock(node::DiskQueue& out);
  void give_back(node::DiskQueue& out);
  void on_superblock(const io::DiskResult& result, node::DiskQueue& out);
  void drop_files(node::DiskQueue& out);
  void on_write(Flight& flight, const io::DiskResult& result);
  void start_syncs(node::DiskQueue& out);
  void on_sync(Sync& sync, const io::DiskResult& result);
  void release();
  void place(const Placed& placed);
  // What is durable, as far as a batch may say so.
  Lsn mark() const;
  void fail(std::string why, node::StopCode code = node::StopCode::other);

  Options options_;
  Stamp stamp_;
  std::vector<JournalFile> files_;
  std::uint64_t file_bytes_ = 0;  // of all those: every step asks
  std::size_t current_ = 0;
  std::optional<FileMaker> maker_;
  std::vector<JournalFile> spares_;  // given back, and open
  std::map<GroupId, Places> groups_;
  std::map<std::uint64_t, std::set<GroupId>> kept_;  // by the first file that a group needs
  std::optional<PageTable> superblock_;  // opened when a file is given back, or when it is verified
  std::optional<Front> front_;           // on its way to the superblock
  std::set<io::DiskOpId> dropping_;
  std::uint64_t let_go_ = 0;  // the last file that is damaged

  std::deque<Queued> queue_;
  std::deque<Flight> flights_;  // in order of batch, whose numbers are contiguous
  std::deque<Sync> syncs_;      // in order of submission
  std::uint64_t next_batch_;
  Checksum last_batch_;  // of the batch formed last
  Lsn formed_;           // reach of the batch formed last
  Lsn last_;
  Lsn durable_;
  Lsn marked_;                                          // highest `synced` that was written
  std::map<std::pair<GroupId, Index>, Lsn> undecided_;  // or unreadable: a later boot may find that they are
  bool mark_due_;
  bool waits_for_space_ = false;
  bool looks_again_ = false;
  std::uint64_t sync_count_ = 0;
  std::optional<node::Stop> failure_;
};

Journal::Impl::Impl(const Options& options, const Stamp& stamp, Recovered recovered)
    : options_(options),
      stamp_(stamp),
      files_(std::move(recovered.files)),
      current_(recovered.current),
      next_batch_(recovered.next_batch),
      last_batch_(recovered.last_batch),
      formed_(recovered.next_lsn - 1),
      last_(formed_),
      durable_(formed_),
      marked_(formed_),
      mark_due_(recovered.mark_due) {
  REEL_ASSERT(!problem_with(options) && current_ < files_.size());
  REEL_ASSERT(recovered.next_lsn.value > 0 && next_batch_ > 0);
  for (const JournalFile& file : files_) file_bytes_ += file.geometry.file_bytes;
  for (auto& [group, log] : recovered.groups) {
    for (const Damage& damage : log.damages) {
      if (damage.undecided || damage.unreadable)
        undecided_.emplace(std::pair(group, damage.index), damage.lsn);
    }
    Places places{log.first, {log.locations.begin(), log.locations.end()}, log.last_lsn, {}};
    places.starts = std::move(log.starts);
    keep_from_first_start(group, groups_.emplace(group, std::move(places)).first->second);
  }
  if (!undecided_.empty()) marked_ = recovered.synced;  // the mark lags until they are repaired or cut
}

// ---- in

// Of a group that has none yet they begin with `first`.
Journal::Impl::Places& Journal::Impl::places_of(GroupId group, Index first) {
  const auto [it, fresh] = groups_.try_emplace(group);
  if (fresh) it->second.first = first;
  return it->second;
}

Lsn Journal::Impl::append(GroupId group, const EntryIdentity& identity, Body body) {
  REEL_ASSERT(identity.size == body.payload().size() && identity.size <= payload_bytes_max(options_));
  REEL_ASSERT(group.value != 0 && body.header_ != nullptr);
  Places& places = places_of(group, identity.index);
  REEL_ASSERT(identity.index == places.first + places.at.size());
  const Lsn lsn = ++last_;
  Queued queued{lsn, {group, RecordKind::entry, identity, 0, places.last_lsn, {}}, std::move(body)};
  if (identity.kind == EntryKind::configuration) {
    REEL_ASSERT(identity.size <= inline_room(1));
    queued.record.configuration = queued.body.payload();
  }
  places.at.push_back({0, lsn.value});
  places.last_lsn = lsn;
  queue_.push_back(std::move(queued));
  return lsn;
}

Lsn Journal::Impl::truncate(GroupId group, Index from) {
  REEL_ASSERT(group.value != 0 && from.value != 0);
  Places& places = places_of(group, from);
  REEL_ASSERT(from >= places.first);
  if (from - places.first < places.at.size()) places.at.resize(from - places.first);
  const Lsn lsn = ++last_;
  EntryIdentity identity;
  identity.index = from;
  queue_.push_back({lsn, {group, RecordKind::truncation, identity, 0, places.last_lsn, {}}, {}});
  places.last_lsn = lsn;
  ++places.cuts;
  return lsn;
}

Lsn Journal::Impl::repair(GroupId group, const EntryIdentity& identity, Body body) {
  REEL_ASSERT(identity.size == body.payload().size() && identity.size <= payload_bytes_max(options_));
  REEL_ASSERT(find(group, identity.index).has_value() && body.header_ != nullptr);
  Places& places = groups_.at(group);
  const Lsn lsn = ++last_;
  Queued queued{lsn, {group, RecordKind::repair, identity, 0, places.last_lsn, {}}, std::move(body)};
  if (identity.kind == EntryKind::configuration) queued.record.configuration = queued.body.payload();
  places.last_lsn = lsn;
  queue_.push_back(std::move(queued));
  return lsn;
}

// ---- what is needed no more

void Journal::Impl::forget(GroupId group, Index first) {
  const auto it = groups_.find(group);
  if (it == groups_.end() || first <= it->second.first) return;
  Places& places = it->second;
  const std::uint64_t count = first - places.first;
  REEL_ASSERT(count <= places.at.size());
  places.at.erase(places.at.begin(), places.at.begin() + static_cast<std::ptrdiff_t>(count));
  places.first = first;
  drop_undecided(group, Index(), first);
  keep_from_first_start(group, places);
}

Lsn Journal::Impl::restart(GroupId group, Index first) {
  const Lsn lsn = truncate(group, first);
  Places& places = groups_.at(group);
  places.at.clear();
  places.first = first;
  drop_undecided(group, Index(), first);
  keep_from_first_start(group, places);
  return lsn;
}

void Journal::Impl::drop_undecided(GroupId group, Index from, Index end) {
  undecided_.erase(undecided_.lower_bound({group, from}), undecided_.lower_bound({group, end}));
}

// An entry begins its group's share of a file if it is the first there, or the first since a truncation, which may take that one.
// Its index does not tell: the log may have gone on from elsewhere since.
void Journal::Impl::note_start(const LogStart& start, GroupId group) {
  Places& places = groups_.at(group);
  if (!places.starts.empty() && places.starts.back().file_sequence == start.file_sequence &&
      places.starts.back().lsn > places.last_cut)
    return;
  places.starts.push_back(start);
  keep_from_first_start(group, places);
}

// A start goes when the next one is early enough: then whatever a crash leaves, the log of the files from there on begins in
// time, or is empty. One that is not durable does not stand for what a truncation took that is not durable either: a crash may
// bring that back. All go when nothing is left of the log and no crash can bring any of it back.
void Journal::Impl::keep_from_first_start(GroupId group, Places& places) {
  std::vector<LogStart>& starts = places.starts;
  std::size_t gone = 0;
  const auto stands = [&](const LogStart& start) { return places.cuts == 0 || start.lsn <= durable_; };
  while (gone + 1 < starts.size() && starts[gone + 1].index <= places.first && stands(starts[gone + 1]))
    ++gone;
  if (places.at.empty() && places.cuts == 0) gone = starts.size();
  starts.erase(starts.begin(), starts.begin() + static_cast<std::ptrdiff_t>(gone));
  const std::uint64_t from = starts.empty() ? 0 : starts.front().file_sequence;
  if (from == places.kept_from) return;
  if (const auto old = kept_.find(places.kept_from); old != kept_.end()) {
    old->second.erase(group);
    if (old->second.empty()) kept_.erase(old);
  }
  if (from != 0) kept_[from].insert(group);
  places.kept_from = from;
}

std::optional<GroupId> Journal::Impl::pinned_by() const {
  if (kept_.empty() || kept_.begin()->first >= files_[current_].sequence) return std::nullopt;
  return *kept_.begin()->second.begin();
}

std::uint64_t Journal::Impl::first_needed() const {
  std::uint64_t first = files_[current_].sequence;
  if (!flights_.empty()) first = std::min(first, flights_.front().file_sequence);
  if (!kept_.empty()) first = std::min(first, kept_.begin()->first);
  for (const JournalFile& file : files_) {
    if (file.sequence >= first || file.reads > 0) return std::min(first, file.sequence);
  }
  return first;
}

void Journal::Impl::open_superblock(node::DiskQueue& out) {
  superblock_.emplace(node::DiskOwner::journal, PageKind::superblock, stamp_);
  superblock_->recover(out);
}

// The disk may have kept an older generation only: what stands there is known here.
PageTable* Journal::Impl::superblock(node::DiskQueue& out) {
  if (failure_) return nullptr;
  if (!superblock_) open_superblock(out);
  if (superblock_->error()) return &*superblock_;
  if (!superblock_->recovered()) return nullptr;
  std::vector<std::byte> content =
      encode_superblock(stamp_.incarnation, {files_.front().sequence, files_.front().follows});
  if (superblock_->at_rest() && superblock_->content(0) != content) {
    superblock_->become(stamp_);
    superblock_->put(0, std::move(content));
    superblock_->pump(out);
  }
  return &*superblock_;
}

void Journal::Impl::give_back(node::DiskQueue& out) {
  if (front_) return;
  const std::uint64_t first = first_needed();
  if (first == files_.front().sequence) return;
  if (!superblock_) return open_superblock(out);
  if (const auto& error = superblock_->error()) return fail(error->text, stop_of(*error).code);
  if (!superblock_->at_rest()) return;
  front_ = Front{first, file_at(first).follows};
  superblock_->become(stamp_);
  superblock_->put(0, encode_superblock(stamp_.incarnation, *front_));
  REEL_ASSERT(!superblock_->round_running());
  superblock_->pump(out);
}

void Journal::Impl::on_superblock(const io::DiskResult& result, node::DiskQueue& out) {
  superblock_->on_disk(result, out);
  if (superblock_->failed()) return fail(superblock_->failure());
  if (const auto& error = superblock_->error()) {
    if (error->code == RecoveryError::Code::io) fail(error->text);
    return;  // whoever has to write it fails
  }
  if (front_ && !superblock_->round_running()) drop_files(out);
  if (!front_) superblock_->pump(out);  // what was damaged
}

// The superblock is durable: a boot does not look for these files any more, and removes what it finds of them. So nothing here
// needs to be awaited, or to succeed.
void Journal::Impl::drop_files(node::DiskQueue& out) {
  std::size_t count = 0;
  for (; files_[count].sequence < front_->file_sequence; ++count) {
    const JournalFile& file = files_[count];
    REEL_ASSERT(file.reads == 0 && count < current_);
    file_bytes_ -= file.geometry.file_bytes;
    const bool fits = file.geometry == options_.geometry() && file.sequence > let_go_;
    if (fits && spares_.size() < options_.spare_files_max) {
      spares_.push_back(file);
      continue;
    }
    for (const io::DiskVerb verb : {io::DiskVerb::close, io::DiskVerb::remove}) {
      io::DiskRequest request;
      request.verb = verb;
      request.file = file.file;
      if (verb == io::DiskVerb::remove) request.name = file_name(file.sequence);
      dropping_.insert(out.submit(node::DiskOwner::journal, std::move(request)));
    }
  }
  files_.erase(files_.begin(), files_.begin() + static_cast<std::ptrdiff_t>(count));
  current_ -= count;
  front_.reset();
}

// ---- batches

// The next file takes the next batch.
void Journal::Impl::roll() {
  ++current_;
  REEL_ASSERT(current_ < files_.size());
  current().follows = {last_batch_, formed_, next_batch_ - 1};
}

// As many queued records as one identity sector, the limits, and the file's zones take.
Journal::Impl::Plan Journal::Impl::plan() const {
  const JournalFile& file = files_[current_];
  Plan plan;
  const std::uint32_t kept =
      waits_for_space_ && is_last() ? file.geometry.identity_sectors / kForLaterLives : 0;
  if (file.identities_used + kept >= file.geometry.identity_sectors) return plan;
  const std::uint64_t room = file.geometry.body_end() - file.body_end;
  const bool tiny = REEL_BUGGIFY(options_.rare, "journal.tiny_batch", next_batch_);
  const std::size_t records_max = tiny ? 1 : options_.batch_records_max;
  std::size_t inline_bytes = 0;
  for (const Queued& queued : queue_) {
    if (plan.records == records_max) break;
    inline_bytes += queued.record.configuration.size();
    if (inline_bytes > inline_room(plan.records + 1)) break;
    const std::uint64_t bytes = plan.body_bytes + queued.body.whole().size();
    if (bytes > room || (bytes > options_.batch_bytes_max && plan.records > 0)) break;
    plan.body_bytes = bytes;
    ++plan.records;
  }
  return plan;
}

// Forms one batch of what is queued, or rolls to the next file; false if neither is possible now.
bool Journal::Impl::form(node::DiskQueue& out) {
  if (flights_.size() >= options_.batches_in_flight_max) return false;
  if (!flights_.empty() && REEL_BUGGIFY(options_.rare, "journal.small_window", next_batch_)) return false;
  const bool ready = current_ + 1 < files_.size() && current().identities_used > 0;
  if (ready && REEL_BUGGIFY(options_.rare, "journal.rolls_early", next_batch_, current().sequence)) roll();
  const Plan next = plan();
  const bool could_grow = next.records == queue_.size() && next.records < options_.batch_records_max;
  if (could_grow && flights_.size() >= options_.eager_batches_max) return false;
  if (next.records > 0) {
    write_batch(next, out);
    return true;
  }
  if (is_last()) return false;
  roll();
  return true;
}

void Journal::Impl::write_batch(const Plan& plan, node::DiskQueue& out) {
  JournalFile& file = current();
  IdentitySector batch;
  batch.stamp = stamp_;
  batch.file_sequence = file.sequence;
  batch.offset = file.geometry.identity_at(file.identities_used);
  batch.batch = next_batch_;
  batch.first_lsn = formed_ + 1;
  batch.previous_lsn = formed_;
  batch.previous = last_batch_;
  batch.synced = mark();
  batch.body_offset = plan.body_bytes == 0 ? 0 : file.body_end;
  batch.body_bytes = plan.body_bytes;
  Flight flight;
  flight.batch = next_batch_;
  flight.file = file.file;
  flight.file_sequence = file.sequence;
  flight.writes.reserve(2);
  flight.placed.reserve(plan.records);
  batch.records.reserve(plan.records);
  write_bodies(batch, plan, flight, out);
  for (std::size_t i = 0; i < plan.records; ++i) {
    Queued& queued = queue_.front();
    REEL_ASSERT(queued.lsn == batch.first_lsn + i);
    const GroupId group = queued.record.group;
    const Index index = queued.record.identity.index;
    const Location at{file.sequence, queued.record.body_offset};
    switch (queued.record.kind) {
      case RecordKind::entry:
        flight.placed.push_back({group, index, queued.lsn, at, {}});
        note_start({file.sequence, index, queued.lsn}, group);
        break;
      case RecordKind::repair:
        flight.placed.push_back({group, index, queued.lsn, at, find(group, index).value_or(Location{})});
        break;
      case RecordKind::truncation:
        flight.cuts.push_back({group, index, queued.lsn});
        groups_.at(group).last_cut = queued.lsn;
        break;
    }
    batch.records.push_back(std::move(queued.record));
    queue_.pop_front();
  }
  io::DiskRequest write = sector_write(
      file.file, batch.offset, [&](auto sector) { last_batch_ = encode_identity_sector(batch, sector); });
  flight.writes.push_back(out.submit(node::DiskOwner::journal, std::move(write)));
  flight.reach = batch.reach();
  formed_ = batch.reach();
  marked_ = batch.synced;
  mark_due_ = false;
  ++next_batch_;
  ++file.identities_used;
  file.body_end += plan.body_bytes;
  REEL_ASSERT(file.body_end <= file.geometry.body_end());
  flights_.push_back(std::move(flight));
}

// Gives each record its place and its header; one gathered write, no copy.
void Journal::Impl::write_bodies(const IdentitySector& batch, const Plan& plan, Flight& flight,
                                 node::DiskQueue& out) {
  if (plan.body_bytes == 0) return;
  io::DiskRequest write;
  write.verb = io::DiskVerb::write;
  write.file = flight.file;
  write.offset = batch.body_offset;
  write.length = plan.body_bytes;
  write.data.reserve(plan.records);
  std::uint64_t at = batch.body_offset;
  for (std::size_t i = 0; i < plan.records; ++i) {
    Queued& queued = queue_[i];
    if (!has_body(queued.record.kind)) continue;
    queued.record.body_offset = at;
    const RecordHeader header{stamp_,
                              batch.file_sequence,
                              at,
                              batch.batch,
                              queued.lsn,
                              queued.record.group,
                              queued.record.identity};
    const std::span<std::byte, kRecordHeaderBytes> place(queued.body.header_, kRecordHeaderBytes);
    REEL_ASSERT(is_zero(place));  // a body is journalled once
    encode_record_header(header, place);
    at += queued.body.whole().size();
    write.data.push_back(queued.body.whole());
  }
  REEL_ASSERT(at == batch.body_offset + batch.body_bytes);
  flight.writes.push_back(out.submit(node::DiskOwner::journal, std::move(write)));
}

// One file at a time is made, in order, so at most the newest file can be half made after a crash.
void Journal::Impl::ask_for_files(node::DiskQueue& out) {
  if (maker_ || (waits_for_space_ && !looks_again_ && spares_.empty())) return;
  const std::size_t ready = files_.size() - 1 - current_;
  const bool stalled = is_stuck() || is_to_roll();
  const bool early = ready == options_.files_ahead &&
                     REEL_BUGGIFY(options_.rare, "journal.makes_file_early", files_.back().sequence);
  looks_again_ = false;
  if (ready >= options_.files_ahead && !stalled && !early) {
    waits_for_space_ = false;
    return;
  }
  const std::uint64_t next = files_.back().sequence + 1;
  if (spares_.empty()) {
    const Geometry geometry = options_.geometry();
    maker_.emplace(node::DiskOwner::journal, stamp_, geometry, next);
  } else {
    maker_.emplace(node::DiskOwner::journal, stamp_, spares_.back(), next);
    spares_.pop_back();
  }
  maker_->start(out);
}

bool Journal::Impl::lacks_space() const {
  constexpr std::uint64_t kKept = 4;  // a part of the last file
  if (!waits_for_space_ || !is_last()) return false;
  const JournalFile& file = files_[current_];
  const Geometry& geometry = file.geometry;
  const bool much_is_left =
      geometry.body_end() - file.body_end >= (geometry.body_end() - geometry.body_begin()) / kKept &&
      geometry.identity_sectors - file.identities_used >= geometry.identity_sectors / kKept;
  return !much_is_left || is_stuck();
}

void Journal::Impl::pump(node::DiskQueue& out) {
  if (failure_) return;
  if (is_to_roll() && !is_last()) roll();
  while (!queue_.empty() && form(out)) {
  }
  if (current_file() <= let_go_ && current().identities_used == 0) {  // no other batch may come for long
    mark_due_ = true;
    mark_synced(out);
  }
  ask_for_files(out);
  give_back(out);
}

void Journal::Impl::mark_synced(node::DiskQueue& out) {
  if (failure_ || !mark_is_due() || !queue_.empty() || waits_for_space_) return;
  if (flights_.size() >= options_.batches_in_flight_max) return;
  if (current().identities_used >= current().geometry.identity_sectors) {
    if (is_last()) return;
    roll();
  }
  write_batch(Plan{}, out);
}

// ---- completions

void Journal::Impl::on_disk(const io::DiskResult& result, node::DiskQueue& out) {
  if (maker_ && maker_->on_disk(result, out)) {
    if (maker_->failure() && !maker_->lacks_space()) return fail(*maker_->failure());
    if (!maker_->done() && !maker_->lacks_space()) return;
    waits_for_space_ = maker_->lacks_space();
    if (maker_->done()) file_bytes_ += files_.emplace_back(maker_->file()).geometry.file_bytes;
    maker_.reset();
    return;
  }
  for (Sync& sync : syncs_) {
    if (sync.op != result.op) continue;
    on_sync(sync, result);
    return start_syncs(out);
  }
  for (Flight& flight : flights_) {
    if (std::find(flight.writes.begin(), flight.writes.end(), result.op) == flight.writes.end()) continue;
    on_write(flight, result);
    return start_syncs(out);
  }
  if (dropping_.erase(result.op) > 0) return;
  REEL_ASSERT(superblock_.has_value() || failure_.has_value());
  if (superblock_ && !failure_) on_superblock(result, out);
}

void Journal::Impl::on_write(Flight& flight, const io::DiskResult& result) {
  if (result.status != io::DiskStatus::ok) {
    return fail(std::string("a write to the journal failed (") + io::name_of(result.status) +
                "): " + advice_after(result.status));
  }
  std::erase(flight.writes, result.op);
  if (flight.writes.empty()) flight.state = Flight::State::written;
}

// A sync covers what was written before it was asked for. Only a batch whose predecessors are all written (or
// further) is worth one: nothing behind a gap can be released. Batches in two files need a sync each.
void Journal::Impl::start_syncs(node::DiskQueue& out) {
  std::size_t at = 0;
  while (!failure_ && syncs_.size() < options_.syncs_in_flight_max) {
    if (!syncs_.empty() && REEL_BUGGIFY(options_.rare, "journal.one_sync", sync_count_)) return;
    while (at < flights_.size() && flights_[at].state >= Flight::State::syncing) ++at;
    const std::size_t first = at;
    while (at < flights_.size() && flights_[at].state == Flight::State::written &&
           flights_[at].file == flights_[first].file) {
      flights_[at++].state = Flight::State::syncing;
      if (REEL_BUGGIFY(options_.rare, "journal.sync_for_one", sync_count_)) break;
    }
    if (at == first) return;
    io::DiskRequest request;
    request.verb = io::DiskVerb::sync;
    request.file = flights_[first].file;
    const io::DiskOpId op = out.submit(node::DiskOwner::journal, std::move(request));
    syncs_.push_back({op, flights_[first].batch, flights_[at - 1].batch, false});
    ++sync_count_;
  }
}

// A sync counts only when all that were asked for before it have succeeded: after an error nothing that was
// in flight with it may be trusted, whatever came back first.
void Journal::Impl::on_sync(Sync& sync, const io::DiskResult& result) {
  if (result.status != io::DiskStatus::ok) {
    return fail(std::string("a sync of the journal failed (") + io::name_of(result.status) +
                "): " + advice_after(result.status));
  }
  sync.done = true;
  if (failure_) return;
  while (!syncs_.empty() && syncs_.front().done) {
    for (Flight& flight : flights_) {
      if (flight.batch >= syncs_.front().first_batch && flight.batch <= syncs_.front().last_batch) {
        REEL_ASSERT(flight.state == Flight::State::syncing);
        flight.state = Flight::State::durable;
      }
    }
    syncs_.pop_front();
  }
  release();
}

void Journal::Impl::release() {
  while (!flights_.empty() && flights_.front().state == Flight::State::durable) {
    const Flight& flight = flights_.front();
    REEL_ASSERT(flight.reach >= durable_);
    durable_ = flight.reach;
    for (const Placed& placed : flight.placed) place(placed);
    for (const Cut& cut : flight.cuts) {
      drop_undecided(cut.group, cut.from, Index(UINT64_MAX));
      Places& places = groups_.at(cut.group);
      std::erase_if(places.starts,
                    [&cut](const LogStart& start) { return start.index >= cut.from && start.lsn < cut.lsn; });
      --places.cuts;
      keep_from_first_start(cut.group, places);
    }
    flights_.pop_front();
  }
  REEL_ASSERT(durable_ <= last_);
}

// Unless it was cut meanwhile: then the place is another record's, or gone.
void Journal::Impl::place(const Placed& placed) {
  Places& places = groups_.at(placed.group);
  if (placed.index < places.first || placed.index - places.first >= places.at.size()) return;
  Location& at = places.at[placed.index - places.first];
  const bool repairs = placed.repairs != Location{};
  if (at != (repairs ? placed.repairs : Location{0, placed.lsn.value})) return;
  at = placed.at;
  if (repairs) undecided_.erase({placed.group, placed.index});
}

Lsn Journal::Impl::mark() const {
  Lsn mark = durable_;
  for (const auto& [entry, lsn] : undecided_) mark = std::min(mark, lsn - 1);
  return mark;
}

void Journal::Impl::fail(std::string why, node::StopCode code) {
  if (!failure_) failure_ = node::Stop{code, std::move(why)};
}

// ---- out

std::optional<Location> Journal::Impl::find(GroupId group, Index index) const {
  const auto it = groups_.find(group);
  if (it == groups_.end() || index < it->second.first) return std::nullopt;
  const std::uint64_t at = index - it->second.first;
  if (at >= it->second.at.size() || it->second.at[at].file_sequence == 0) return std::nullopt;
  return it->second.at[at];
}

JournalFile& Journal::Impl::file_at(std::uint64_t sequence) {
  REEL_ASSERT(sequence >= files_.front().sequence && sequence <= files_.back().sequence);
  return files_[sequence - files_.front().sequence];
}

io::FileId Journal::Impl::begin_read(std::uint64_t file_sequence) {
  JournalFile& file = file_at(file_sequence);
  ++file.reads;
  return file.file;
}

void Journal::Impl::end_read(std::uint64_t file_sequence) {
  JournalFile& file = file_at(file_sequence);
  REEL_ASSERT(file.reads > 0);
  --file.reads;
}

// Slots are written in order, so what is on its way lies behind the rest. What is being given back is nobody's any more.
std::optional<Journal::Zone> Journal::Impl::zone_behind(std::uint64_t file_sequence) const {
  const std::uint64_t first = std::max(file_sequence + 1, front_ ? front_->file_sequence : 0);
  if (first > current_file()) return std::nullopt;
  const std::size_t at = first - std::min(first, first_file());
  const JournalFile& file = files_[at];
  const auto on_their_way =
      static_cast<std::uint32_t>(std::ranges::count(flights_, file.sequence, &Flight::file_sequence));
  Zone zone{file.sequence, file.geometry, 0, file.identities_used - on_their_way, file.void_slots};
  const bool may_grow = at == current_ || on_their_way > 0;
  zone.end = may_grow ? file.geometry.identity_at(zone.identities) : file.geometry.body_begin();
  return zone;
}

Journal::Journal(const Options& options, const Stamp& stamp, Recovered recovered)
    : impl_(std::make_unique<Impl>(options, stamp, std::move(recovered))) {}
Journal::Journal(Journal&&) noexcept = default;
Journal& Journal::operator=(Journal&&) noexcept = default;
Journal::~Journal() = default;
Lsn Journal::append(GroupId group, const EntryIdentity& identity, Body body) {
  return impl_->append(group, identity, std::move(body));
}
Lsn Journal::truncate(GroupId group, Index from) { return impl_->truncate(group, from); }
Lsn Journal::repair(GroupId group, const EntryIdentity& identity, Body body) {
  return impl_->repair(group, identity, std::move(body));
}
void Journal::pump(node::DiskQueue& out) { impl_->pump(out); }
void Journal::on_disk(const io::DiskResult& result, node::DiskQueue& out) { impl_->on_disk(result, out); }
void Journal::mark_synced(node::DiskQueue& out) { impl_->mark_synced(out); }
bool Journal::mark_is_due() const { return impl_->mark_is_due(); }
Lsn Journal::durable() const { return impl_->durable(); }
Lsn Journal::last() const { return impl_->last(); }
bool Journal::busy() const { return impl_->busy(); }
bool Journal::has_room() const { return impl_->has_room(); }
bool Journal::waits_for_space() const { return impl_->waits_for_space(); }
void Journal::look_for_space() { impl_->look_for_space(); }
bool Journal::lacks_space() const { return impl_->lacks_space(); }
bool Journal::failed() const { return impl_->failure().has_value(); }
node::Stop Journal::failure() const { return impl_->failure().value(); }
std::uint64_t Journal::syncs() const { return impl_->syncs(); }
std::uint64_t Journal::bytes() const { return impl_->bytes(); }
std::uint64_t Journal::files() const { return impl_->files(); }
std::optional<Location> Journal::find(GroupId group, Index index) const { return impl_->find(group, index); }
io::FileId Journal::begin_read(std::uint64_t file_sequence) { return impl_->begin_read(file_sequence); }
void Journal::end_read(std::uint64_t file_sequence) { impl_->end_read(file_sequence); }
std::optional<Journal::Zone> Journal::zone_behind(std::uint64_t file_sequence) const {
  return impl_->zone_behind(file_sequence);
}
std::uint64_t Journal::first_file() const { return impl_->first_file(); }
std::uint64_t Journal::current_file() const { return impl_->current_file(); }
void Journal::let_go(std::uint64_t file_sequence) { impl_->let_go(file_sequence); }
bool Journal::lets_go() const { return impl_->lets_go(); }
PageTable* Journal::superblock(node::DiskQueue& out) { return impl_->superblock(out); }
void Journal::forget(GroupId group, Index first) { impl_->forget(group, first); }
Lsn Journal::restart(GroupId group, Index first) { return impl_->restart(group, first); }
bool Journal::lacks_room(std::uint64_t bytes_max) const { return impl_->lacks_room(bytes_max); }
bool Journal::is_pressed(std::uint64_t bytes_max) const { return lacks_room(bytes_max) || lets_go(); }
std::optional<GroupId> Journal::pinned_by() const { return impl_->pinned_by(); }

}  // namespace reel::journal
