#include "node/segments/archive.h"

#include <algorithm>

#include "io/ports/assert.h"
#include "node/journal/patience.h"

namespace reel::segments {
namespace {

using journal::kAttemptsMax;

// For another node, which waits a round trip for each answer: as many blocks as an answer has room for.
constexpr std::uint32_t kStoredAheadMax = 16;

// Does the target lie before this place?
bool lies_before(const Target& target, const Position& place) {
  if (const Index* index = std::get_if<Index>(&target)) return *index <= place.entry.index;
  if (const TxnId* id = std::get_if<TxnId>(&target)) return *id < place.next_id;
  return std::get<CommitTime>(target).value <= place.time;
}

Position end_of(const BlockPlace& block) { return {{Term(), Index(block.end)}, block.next_id, block.time}; }

// The whole sectors around some bytes of a file.
io::DiskRequest read_around(io::FileId file, std::uint64_t at, std::uint64_t bytes) {
  io::DiskRequest request;
  request.verb = io::DiskVerb::read;
  request.file = file;
  request.offset = at / kSectorBytes * kSectorBytes;
  request.length = (at + bytes - request.offset + kSectorBytes - 1) / kSectorBytes * kSectorBytes;
  return request;
}

// Of what read_around() brought, the bytes that were meant; nothing if it failed or was cut short.
std::optional<Bytes> part_of(const io::DiskResult& result, std::uint64_t at, std::uint64_t bytes) {
  const std::uint64_t skipped = at % kSectorBytes;
  if (result.status != io::DiskStatus::ok || result.data.size() < skipped + bytes) return std::nullopt;
  return result.data.slice(skipped, bytes);
}

// Of a remove or a rename. One that has failed may have happened all the same: then the next try finds it done.
bool is_refusal_of_a_name(const io::DiskResult& result) {
  const bool is_done = result.status == io::DiskStatus::ok || result.status == io::DiskStatus::not_found ||
                       result.status == io::DiskStatus::exists;
  return (result.verb == io::DiskVerb::remove || result.verb == io::DiskVerb::rename) && !is_done;
}

}  // namespace

Archive::Archive(const Stamp& stamp, const ArchiveOptions& options) : stamp_(stamp), options_(options) {
  REEL_ASSERT(options.reads_in_flight_max > 0);
}

bool Archive::on_disk(const io::DiskResult& result, node::DiskQueue& out) {
  if (boot_ != Boot::done) return on_boot(result, out);
  const auto it = ops_.find(result.op);
  if (it == ops_.end()) return on_stray(result) || on_reopening(result, out);
  const Op op = it->second;
  ops_.erase(it);
  if (op.purpose == Purpose::block) --in_flight_;
  if (leaving_.contains(op.key.file)) {
    on_leaving(op, result, out);
  } else {
    File& file = files_.at(op.key.file);
    --file.requests;
    if (op.purpose == Purpose::open) on_open(file, result, out);
    if (op.purpose == Purpose::index) on_index(file, result, out);
    if (op.purpose == Purpose::block) on_block(file, op, result, out);
    if (op.purpose == Purpose::close) served_.insert(op.key.file.group);  // somebody may want it open again
    if (op.purpose == Purpose::verify) on_verified(file, op, result, out);
    const bool is_of_the_scrubber = op.purpose == Purpose::verify || op.key.form == Form::verified;
    if (is_of_the_scrubber) close_idle(options_.files_open_max, out);  // perhaps no other is ever opened
  }
  submit_wanted(out);
  return true;
}

io::DiskOpId Archive::submit(io::DiskRequest request, const Op& op, node::DiskQueue& out) {
  const io::DiskOpId id = out.submit(node::DiskOwner::archive, std::move(request));
  ops_.emplace(id, op);
  return id;
}

// ---- files

void Archive::add(const Seal& seal) {
  const Summary& summary = seal.summary;
  const FileName name = summary.name();
  REEL_ASSERT(free(name));
  File& file = files_[name];
  file.seal = seal;
  ++totals_.files;
  totals_.blocks += summary.blocks;
  totals_.raw_bytes += summary.raw_bytes;
  totals_.stored_bytes += summary.stored_bytes;
  if (name.kind != FileKind::segment) return;
  segment_bytes_[name.group] += summary.stored_bytes;
  std::vector<File*>& run = runs_[name.group];
  const auto behind =
      std::ranges::partition_point(run, [&](const File* other) { return other->seal.summary.name() < name; });
  const auto added = run.insert(behind, &file);
  mind_hole_before(run, added);
  mind_hole_before(run, added + 1);
}

void Archive::add_leftover(const FileName& name) {
  if (!free(name)) return;
  broken_.emplace(name, Problem::unreadable);
  count_damage(name.group, 1);
  served_.insert(name.group);
}

bool Archive::free(const FileName& name) const {
  return !files_.contains(name) && !broken_.contains(name) && !drafts_.contains(name) &&
         !leaving_.contains(name);
}

std::optional<Problem> Archive::broken(const FileName& name) const {
  const auto it = broken_.find(name);
  return it == broken_.end() ? std::nullopt : std::optional(it->second);
}

std::optional<Seal> Archive::take_draft(GroupId group, Index wanted) {
  const auto it = drafts_.lower_bound({group, FileKind::snapshot, wanted});
  if (it == drafts_.end() || it->first.group != group) return std::nullopt;
  Seal draft = std::move(it->second);
  drafts_.erase(it);
  return draft;
}

void Archive::remove_drafts(GroupId group, Index last, node::DiskQueue& out) {
  while (!drafts_.empty()) {
    const auto it = drafts_.lower_bound({group, FileKind::snapshot, Index()});
    if (it == drafts_.end() || it->first.group != group || it->first.index > last) return;
    remove(FileName(it->first), out);
  }
}

void Archive::remove(const FileName& name, node::DiskQueue& out) { remove(name, std::nullopt, out); }

void Archive::replace(const Seal& successor, node::DiskQueue& out) {
  REEL_ASSERT(successor.stamp == stamp_);
  strays_.erase(successor.summary.name());
  remove(successor.summary.name(), successor, out);
}

bool Archive::resume_replacing(GroupId group, node::DiskQueue& out) {
  bool any = false;
  for (auto& [name, leaving] : leaving_) {
    if (name.group != group || !std::exchange(leaving.stalled, false)) continue;
    count_damage(group, -1);
    leave(name, out);
    any = true;
  }
  return any;
}

// What a reader lacks may be there when the requests in flight have ended.
bool Archive::may_bring_back(GroupId group) const {
  const auto is_stalled = [group](const auto& each) {
    return each.first.group == group && each.second.stalled;
  };
  return is_busy(group) && std::ranges::none_of(leaving_, is_stalled);
}

bool Archive::is_busy(GroupId group) const {
  const auto is_replaced = [group](const auto& each) {
    return each.first.group == group && each.second.successor.has_value();
  };
  const auto is_removed = [group](const auto& each) {
    return each.first.group == group && each.second != io::DiskOpId();
  };
  return reopenings_.contains(group) || std::ranges::any_of(leaving_, is_replaced) ||
         std::ranges::any_of(strays_, is_removed);
}

// No sync: what a crash brings back, the boot finds.
bool Archive::remove_strays(GroupId group, node::DiskQueue& out) {
  REEL_ASSERT(!is_busy(group));
  for (auto& [name, removal] : strays_) {
    if (name.group != group) continue;
    io::DiskRequest request;
    request.verb = io::DiskVerb::remove;
    request.name = text_of_successor(name);
    removal = out.submit(node::DiskOwner::archive, std::move(request));
  }
  return is_busy(group);
}

bool Archive::on_stray(const io::DiskResult& result) {
  const auto stray =
      std::ranges::find_if(strays_, [&](const auto& each) { return each.second == result.op; });
  if (stray == strays_.end()) return false;
  served_.insert(stray->first.group);
  stray->second = {};
  if (!is_refusal_of_a_name(result)) strays_.erase(stray);
  return true;
}

bool Archive::removes_from(const FileName& first) const {
  const auto next = leaving_.lower_bound(first);
  return next != leaving_.end() && next->first.group == first.group && next->first.kind == first.kind;
}

void Archive::remove(const FileName& name, std::optional<Seal> successor, node::DiskQueue& out) {
  Leaving leaving;
  if (broken_.erase(name) != 0) {
    count_damage(name.group, -1);
  } else if (const auto it = files_.find(name); it != files_.end()) {
    File& file = it->second;
    leaving = {file.open == File::Open::indexing || file.open == File::Open::ready,
               false,
               file.handle,
               file.requests,
               {}};
    forget(name);
  } else if (drafts_.erase(name) == 0 && !successor) {
    return;
  }
  if (const auto it = leaving_.find(name); it != leaving_.end()) {  // of the one that was there before
    it->second.successor = std::move(successor);
    return;
  }
  leaving.successor = std::move(successor);
  unopened_.erase(name);
  const auto reopening = reopenings_.find(name.group);
  if (reopening != reopenings_.end() && reopening->second.check.name() == name) ++leaving.requests;
  const bool at_rest = leaving.requests == 0;
  leaving_.emplace(name, std::move(leaving));
  if (at_rest) leave(name, out);
}

// Takes a file out of every table but leaving_.
void Archive::forget(const FileName& name) {
  const auto it = files_.find(name);
  File& file = it->second;
  const auto of_this_file = [&](const BlockKey& key) { return key.file == name; };
  std::erase_if(wanted_, of_this_file);
  std::erase_if(waiting_, of_this_file);
  for (auto item = cache_.lower_bound({name, 0, {}}); item != cache_.end() && item->first.file == name;) {
    totals_.cached_bytes -= item->second.charge;
    by_use_.erase(item->second.used);
    item = cache_.erase(item);
  }
  open_.erase(name);
  const Summary& summary = file.seal.summary;
  --totals_.files;
  totals_.blocks -= summary.blocks;
  totals_.raw_bytes -= summary.raw_bytes;
  totals_.stored_bytes -= summary.stored_bytes;
  count_damage(name.group, -std::ssize(file.damages) - (file.problem ? 1 : 0));
  if (name.kind == FileKind::segment) {
    segment_bytes_.at(name.group) -= summary.stored_bytes;
    const auto run = runs_.find(name.group);
    behind_holes_.erase(name);
    mind_hole_before(run->second, run->second.erase(std::ranges::find(run->second, &file)));
    if (run->second.empty()) {
      runs_.erase(run);
      segment_bytes_.erase(name.group);
    }
  }
  files_.erase(it);
}

void Archive::on_leaving(const Op& op, const io::DiskResult& result, node::DiskQueue& out) {
  Leaving& leaving = leaving_.at(op.key.file);
  --leaving.requests;
  const bool ok = result.status == io::DiskStatus::ok;
  const bool is_refused = is_refusal_of_a_name(result);
  if (op.purpose == Purpose::open && ok) leaving.open = true;
  if (result.verb == io::DiskVerb::sync_directory && leaving.successor && !leaving.placed) {
    leave(op.key.file, out);  // it came late
  } else if (result.verb == io::DiskVerb::sync_directory) {
    // After an error it may be back at the next boot, as if nobody had removed it.
    const std::optional<Seal> successor = std::move(leaving.successor);
    leaving_.erase(op.key.file);
    if (!successor) return;
    add(*successor);
    served_.insert(op.key.file.group);
  } else if (is_refused && leaving.successor) {
    leaving.removed = result.verb == io::DiskVerb::rename;
    leaving.placed = false;
    leaving.stalled = true;
    count_damage(op.key.file.group, 1);
    served_.insert(op.key.file.group);
  } else if (is_refused) {
    leaving_.erase(op.key.file);
    add_leftover(op.key.file);
  } else if (leaving.requests == 0) {
    leave(op.key.file, out);
  }
}

// The next step out: close, remove, let the successor in, sync the directory.
void Archive::leave(const FileName& name, node::DiskQueue& out) {
  Leaving& leaving = leaving_.at(name);
  io::DiskRequest request;
  request.file = leaving.handle;
  request.name = text_of(name);
  request.verb = io::DiskVerb::sync_directory;
  if (leaving.open) {
    request.verb = io::DiskVerb::close;
    leaving.open = false;
  } else if (!leaving.removed) {
    request.verb = io::DiskVerb::remove;
    leaving.removed = true;
  } else if (leaving.successor && !leaving.placed) {
    request.verb = io::DiskVerb::rename;
    request.new_name = std::exchange(request.name, text_of_successor(name));
    leaving.placed = true;
  }
  ++leaving.requests;
  submit(std::move(request), {Purpose::leave, {name, 0, {}}, 0}, out);
}

std::vector<Summary> Archive::files(GroupId group, FileKind kind) const {
  std::vector<Summary> found;
  for (auto it = files_.lower_bound({group, kind, Index()}); it != files_.end(); ++it) {
    if (it->first.group != group || it->first.kind != kind) break;
    found.push_back(it->second.seal.summary);
  }
  return found;
}

const Summary* Archive::segment(GroupId group, std::size_t number) const {
  const auto run = runs_.find(group);
  if (run == runs_.end() || number >= run->second.size()) return nullptr;
  return &run->second[number]->seal.summary;
}

std::uint64_t Archive::segment_bytes(GroupId group) const {
  const auto bytes = segment_bytes_.find(group);
  return bytes == segment_bytes_.end() ? 0 : bytes->second;
}

std::optional<Summary> Archive::next_file(const FileName& after) const {
  const auto next = files_.upper_bound(after);
  if (next == files_.end()) return std::nullopt;
  return next->second.seal.summary;
}

std::optional<Position> Archive::end(GroupId group) const {
  const auto run = runs_.find(group);
  if (run == runs_.end()) return std::nullopt;
  return run->second.back()->seal.summary.end;
}

std::optional<EntryId> Archive::entry_before(GroupId group, Index first) const {
  const auto run = runs_.find(group);
  if (run == runs_.end()) return std::nullopt;
  for (const File* file : run->second) {
    for (const Position& edge : {file->seal.summary.begin, file->seal.summary.end}) {
      if (edge.entry.index + 1 == first) return edge.entry;
    }
  }
  return std::nullopt;
}

ArchiveTotals Archive::totals() const { return totals_; }

// ---- damage

// It has got another neighbour in front, or lost the last one. May be the end of the run.
void Archive::mind_hole_before(const std::vector<File*>& run, std::vector<File*>::const_iterator segment) {
  if (segment == run.end()) return;
  const Summary& summary = (*segment)->seal.summary;
  if (segment != run.begin() && summary.begin.entry.index > segment[-1]->seal.summary.end.entry.index) {
    behind_holes_.insert(summary.name());
  } else {
    behind_holes_.erase(summary.name());
  }
}

bool Archive::has_hole(GroupId group, TxnId from) const {
  auto name = behind_holes_.lower_bound({group, FileKind::segment, Index()});
  for (; name != behind_holes_.end() && name->group == group; ++name) {
    if (files_.at(*name).seal.summary.begin.next_id >= from) return true;
  }
  return false;
}

std::vector<Damage> Archive::damages(GroupId group) const {
  if (!needs_mending(group)) return {};
  struct Piece {
    FileName name;
    const File* file;  // nullptr: broken
    Problem problem;
  };
  std::vector<Piece> pieces;
  const auto of_this_group = [group](const auto& each) { return each.first.group == group; };
  const FileName first{group, FileKind::segment, Index()};
  for (auto it = files_.lower_bound(first); it != files_.end() && of_this_group(*it); ++it) {
    pieces.push_back({it->first, &it->second, {}});
  }
  for (auto it = broken_.lower_bound(first); it != broken_.end() && of_this_group(*it); ++it) {
    pieces.push_back({it->first, nullptr, it->second});
  }
  std::ranges::sort(pieces, {}, &Piece::name);
  std::vector<Damage> found;
  Index next;  // the first one that is not accounted for; 0: nobody knows
  for (std::size_t i = 0; i < pieces.size(); ++i) {
    const auto& [name, file, problem] = pieces[i];
    const bool segment = name.kind == FileKind::segment;
    if (segment && next.value != 0 && name.index > next) {
      found.push_back({{group, FileKind::segment, next}, Problem::missing, next, name.index - 1});
    }
    Index last = name.index;
    if (segment && file != nullptr) last = file->seal.summary.end.entry.index;
    if (segment && file == nullptr) {
      const bool followed = i + 1 < pieces.size() && pieces[i + 1].name.kind == FileKind::segment;
      last = followed ? pieces[i + 1].name.index - 1 : Index();
    }
    if (file == nullptr) {
      found.push_back({name, problem, name.index, last});
    } else if (file->problem) {
      found.push_back({name, *file->problem, name.index, last});
    } else {
      for (const auto& [block, damage] : file->damages) found.push_back(damage);
    }
    next = last.value == 0 ? last : last + 1;
  }
  return found;
}

bool Archive::is_unreadable(GroupId group, FileKind kind) const {
  return std::ranges::any_of(damages(group), [kind](const Damage& damage) {
    return damage.file.kind == kind && damage.problem == Problem::unreadable;
  });
}

bool Archive::holds(GroupId group, Index first, Index last) const {
  const std::vector<Summary> segments = files(group, FileKind::segment);
  if (segments.empty() || segments.front().begin.entry.index >= first ||
      segments.back().end.entry.index < last)
    return false;
  return std::ranges::none_of(damages(group), [&](const Damage& damage) {
    return damage.file.kind == FileKind::segment && damage.first <= last &&
           (damage.last.value == 0 || damage.last >= first) && damage.first.value > 0;
  });
}

bool Archive::has_whole_segment(GroupId group, Index first, Index last) const {
  const auto behind = files_.upper_bound({group, FileKind::segment, first});
  if (behind == files_.begin()) return false;
  const auto& [name, file] = *std::prev(behind);
  return name.group == group && name.kind == FileKind::segment && file.seal.summary.end.entry.index >= last &&
         !file.problem && file.damages.empty();
}

void Archive::count_damage(GroupId group, std::int64_t more) {
  totals_.damaged += static_cast<std::uint64_t>(more);
  const std::int64_t left = damaged_[group] += more;
  REEL_ASSERT(left >= 0);
  if (left == 0) damaged_.erase(group);
}

void Archive::note_found(const FileName& file, std::uint64_t offset) {
  if (found_.size() == kFoundMax) found_.erase(found_.begin());
  found_.push_back({file, offset});
}

void Archive::note_damage(File& file, std::uint32_t block, std::uint64_t offset, Problem problem) {
  const FileName name = file.seal.summary.name();
  Damage damage{name, problem, name.index, name.index};
  if (block == file.seal.summary.blocks) {
    damage.first = damage.last = Index();
  } else if (name.kind == FileKind::segment) {
    if (block > 0) damage.first = Index(file.index[block - 1].end + 1);
    damage.last = Index(file.index[block].end);
  }
  if (!file.damages.emplace(block, damage).second) return;
  count_damage(name.group, 1);
  note_found(name, offset);
}

// ---- which file, and its index

// Is there a file without a seal that might hold entries behind `after`, up to `last`?
bool Archive::broken_within(GroupId group, Index after, Index last) const {
  const auto it = broken_.upper_bound({group, FileKind::segment, after});
  return it != broken_.end() && it->first.group == group && it->first.kind == FileKind::segment &&
         it->first.index <= last;
}

std::expected<Archive::File*, Lack> Archive::locate(GroupId group, const Target& target) {
  const Index* index = std::get_if<Index>(&target);
  const auto found = runs_.find(group);
  const std::vector<File*> none;
  const std::vector<File*>& run = found == runs_.end() ? none : found->second;
  const auto it = std::ranges::partition_point(
      run, [&](const File* file) { return !lies_before(target, file->seal.summary.end); });
  if (it != run.end() && !lies_before(target, (*it)->seal.summary.begin)) return *it;
  if (it != run.end() && it != run.begin()) return std::unexpected(Lack::damaged);  // a hole
  const Index after = it == run.end() && !run.empty() ? run.back()->seal.summary.end.entry.index : Index();
  const Index last = it == run.end() ? Index(UINT64_MAX) : (*it)->seal.summary.begin.entry.index;
  if (broken_within(group, after, index != nullptr ? std::min(*index, last) : last))
    return std::unexpected(Lack::damaged);
  return std::unexpected(it == run.end() ? Lack::beyond : Lack::before);
}

std::expected<void, Lack> Archive::make_ready(File& file, node::DiskQueue& out) {
  if (file.problem) return std::unexpected(Lack::damaged);
  file.used = ++clock_;
  if (file.open == File::Open::ready) return {};
  if (file.open == File::Open::closed && file.requests == 0) {  // else it is being closed still
    close_idle(options_.files_open_max - 1, out);
    open(file, out);
  }
  return std::unexpected(Lack::pending);
}

void Archive::open(File& file, node::DiskQueue& out) {
  const FileName name = file.seal.summary.name();
  file.open = File::Open::opening;
  file.handle = out.new_file();
  ++file.requests;
  open_.insert(name);
  io::DiskRequest request;
  request.verb = io::DiskVerb::open;
  request.file = file.handle;
  request.name = text_of(name);
  submit(std::move(request), {Purpose::open, {name, 0, {}}, 0}, out);
}

// Until only so many are open, or all of them are read from; those that were used last stay.
void Archive::close_idle(std::size_t kept, node::DiskQueue& out) {
  while (open_.size() > kept) {
    File* oldest = nullptr;
    for (const FileName& name : open_) {
      File& file = files_.at(name);
      const bool is_idle = file.wanted == 0 && file.requests == 0 && !file.awaited;
      if (is_idle && (oldest == nullptr || file.used < oldest->used)) oldest = &file;
    }
    if (oldest == nullptr) return;
    close(*oldest, out);
  }
}

void Archive::close(File& file, node::DiskQueue& out) {
  const FileName name = file.seal.summary.name();
  file.open = File::Open::closed;
  file.index = std::vector<BlockPlace>();  // with its memory
  open_.erase(name);
  ++file.requests;
  io::DiskRequest request;
  request.verb = io::DiskVerb::close;
  request.file = file.handle;
  submit(std::move(request), {Purpose::close, {name, 0, {}}, 0}, out);
}

void Archive::on_open(File& file, const io::DiskResult& result, node::DiskQueue& out) {
  if (result.status == io::DiskStatus::ok) {
    file.open = File::Open::indexing;
    return read_index(file, out);
  }
  if (++file.attempts < kAttemptsMax) return open(file, out);
  file.open = File::Open::closed;
  open_.erase(file.seal.summary.name());
  unopened_.emplace(file.seal.summary.name(), file.seal.file_bytes);
  give_up(file, Problem::unreadable);
}

void Archive::read_index(File& file, node::DiskQueue& out) {
  ++file.requests;
  submit(read_around(file.handle, file.seal.index_at(), file.seal.index_bytes()),
         {Purpose::index, {file.seal.summary.name(), 0, {}}, 0}, out);
}

void Archive::on_index(File& file, const io::DiskResult& result, node::DiskQueue& out) {
  Problem problem = Problem::unreadable;
  if (const auto bytes = part_of(result, file.seal.index_at(), file.seal.index_bytes())) {
    if (auto index = decode_index(file.seal, bytes->span())) {
      file.index = std::move(*index);
      file.open = File::Open::ready;
      file.attempts = 0;
      served_.insert(file.seal.summary.group);
      return;
    }
    problem = Problem::damaged;
  }
  if (++file.attempts < kAttemptsMax) return read_index(file, out);
  close(file, out);
  give_up(file, problem);
}

void Archive::give_up(File& file, Problem problem) {
  file.problem = problem;
  count_damage(file.seal.summary.group, 1);
  note_found(file.seal.summary.name(), file.seal.index_at());
  served_.insert(file.seal.summary.group);
}

// ---- blocks

std::expected<std::pair<Archive::File*, Archive::BlockKey>, Lack> Archive::find(GroupId group,
                                                                                const Target& target,
                                                                                Form form,
                                                                                node::DiskQueue& out) {
  const auto file = locate(group, target);
  if (!file) return std::unexpected(may_bring_back(group) ? Lack::pending : file.error());
  if (const auto ready = make_ready(**file, out); !ready) return std::unexpected(ready.error());
  const auto& index = (*file)->index;
  const auto place = std::ranges::partition_point(
      index, [&](const BlockPlace& block) { return !lies_before(target, end_of(block)); });
  REEL_ASSERT(place != index.end());  // the last block ends where the file does
  const auto number = static_cast<std::uint32_t>(place - index.begin());
  return std::pair(*file, BlockKey{(*file)->seal.summary.name(), number, form});
}

std::expected<const EntryBlock*, Lack> Archive::read(GroupId group, const Target& target,
                                                     node::DiskQueue& out) {
  const auto found = find(group, target, Form::content, out);
  if (!found) return std::unexpected(found.error());
  const auto item = read(*found->first, found->second, out);
  if (!item) return std::unexpected(item.error());
  return &*(*item)->entries;
}

std::expected<Bytes, Lack> Archive::read_stored(GroupId group, Index index, node::DiskQueue& out) {
  const auto found = find(group, index, Form::stored, out);
  if (!found) return std::unexpected(found.error());
  const auto item = read(*found->first, found->second, out);
  if (!item) return std::unexpected(item.error());
  return (*item)->bytes;
}

std::expected<Bytes, Lack> Archive::read_snapshot(const FileName& name, std::uint32_t block,
                                                  node::DiskQueue& out) {
  REEL_ASSERT(name.kind == FileKind::snapshot);
  return read_bytes({name, block, Form::content}, out);
}

std::expected<Bytes, Lack> Archive::read_stored(const FileName& name, std::uint32_t block,
                                                node::DiskQueue& out) {
  return read_bytes({name, block, Form::stored}, out);
}

std::expected<Bytes, Lack> Archive::read_bytes(const BlockKey& key, node::DiskQueue& out) {
  const auto file = files_.find(key.file);
  if (file == files_.end()) return std::unexpected(broken_.contains(key.file) ? Lack::damaged : Lack::before);
  if (key.block >= file->second.seal.summary.blocks) return std::unexpected(Lack::beyond);
  if (const auto ready = make_ready(file->second, out); !ready) return std::unexpected(ready.error());
  const auto item = read(file->second, key, out);
  if (!item) return std::unexpected(item.error());
  return (*item)->bytes;
}

std::expected<const Archive::Item*, Lack> Archive::read(File& file, const BlockKey& key,
                                                        node::DiskQueue& out) {
  if (file.damages.contains(key.block)) return std::unexpected(Lack::damaged);
  const auto it = cache_.find(key);
  if (it == cache_.end()) want(file, key, out);
  read_ahead(file, key, out);
  if (it == cache_.end()) return std::unexpected(Lack::pending);
  touch(key, it->second);
  return &it->second;
}

void Archive::want(File& file, const BlockKey& key, node::DiskQueue& out) {
  if (!wanted_.insert(key).second) return;
  ++file.wanted;
  waiting_.push_back(key);
  submit_wanted(out);
}

// Stored blocks: half as many as are still here of those before, of this answer and of the last. So many last in the cache until
// their reader is back, however many others read. The idea is that of context readahead in Linux (Fengguang Wu).
std::uint32_t Archive::blocks_ahead(const BlockKey& key) const {
  if (key.form != Form::stored || options_.read_ahead == 0) return options_.read_ahead;
  std::uint32_t kept = 0;
  while (kept < std::min(key.block, 2 * kStoredAheadMax) &&
         cache_.contains({key.file, key.block - kept - 1, key.form}))
    ++kept;
  return std::max(kept / 2, options_.read_ahead);
}

// Whoever has come from the block before, or begins with the file, will want the next ones too.
void Archive::read_ahead(File& file, const BlockKey& key, node::DiskQueue& out) {
  if (key.block > 0 && !cache_.contains({key.file, key.block - 1, key.form})) return;
  // What would push itself out of the cache is read for nothing.
  const std::uint64_t room = options_.cache_bytes / 2 / file.index[key.block].raw_bytes;
  if (room <= options_.read_ahead) return;
  const std::uint64_t ahead = std::min<std::uint64_t>(blocks_ahead(key), room - 1);
  BlockKey next = key;
  for (std::uint32_t i = 0; i < ahead && waiting_.empty(); ++i) {
    if (++next.block >= file.index.size()) return;
    if (!cache_.contains(next) && !file.damages.contains(next.block)) want(file, next, out);
  }
}

void Archive::submit_wanted(node::DiskQueue& out) {
  while (!waiting_.empty() && in_flight_ < options_.reads_in_flight_max) {
    const BlockKey key = waiting_.front();
    waiting_.pop_front();
    submit_block(key, 0, out);
  }
}

void Archive::submit_block(const BlockKey& key, std::uint32_t attempts, node::DiskQueue& out) {
  File& file = files_.at(key.file);
  REEL_ASSERT(file.open == File::Open::ready);  // it is not closed while blocks are wanted of it
  const BlockPlace& place = file.index[key.block];
  ++file.requests;
  ++in_flight_;
  ++totals_.blocks_read;
  submit(read_around(file.handle, place.at, place.bytes), {Purpose::block, key, attempts}, out);
}

void Archive::on_block(File& file, const Op& op, const io::DiskResult& result, node::DiskQueue& out) {
  auto item = decode(file, op.key, result);
  if (!item && op.attempts + 1 < kAttemptsMax) return submit_block(op.key, op.attempts + 1, out);
  wanted_.erase(op.key);
  --file.wanted;
  if (item && op.key.form == Form::verified) return;  // nobody waits for it
  served_.insert(op.key.file.group);
  if (!item) {
    note_damage(file, op.key.block, file.index[op.key.block].at, item.error());
  } else {
    keep(op.key, std::move(*item));
  }
}

bool Archive::verify(const FileName& name, std::uint32_t block, node::DiskQueue& out) {
  const auto it = files_.find(name);
  if (it == files_.end()) return true;
  if (!waiting_.empty()) return false;  // readers come first
  File& file = it->second;
  const std::uint32_t blocks = file.seal.summary.blocks;
  const auto ready = make_ready(file, out);
  file.awaited = !ready && ready.error() == Lack::pending;
  if (!ready) return !file.awaited;
  if (block > blocks || file.damages.contains(block)) return true;
  if (block < blocks) {
    want(file, {name, block, Form::verified}, out);
  } else {
    for (std::uint32_t part = 0; part < kParts; ++part) verify_part(file, part, 0, out);
  }
  return true;
}

void Archive::verify_part(File& file, std::uint32_t part, std::uint32_t attempts, node::DiskQueue& out) {
  const Seal& seal = file.seal;
  io::DiskRequest request = part == kIndex
                                ? read_around(file.handle, seal.index_at(), seal.index_bytes())
                                : read_around(file.handle, part == kFirstSeal ? 0 : seal.last_sector(), 1);
  ++file.requests;
  submit(std::move(request), {Purpose::verify, {seal.summary.name(), part, {}}, attempts}, out);
}

void Archive::on_verified(File& file, const Op& op, const io::DiskResult& result, node::DiskQueue& out) {
  const std::uint32_t part = op.key.block;
  const bool read = result.status == io::DiskStatus::ok;
  bool whole = false;
  if (part == kIndex) {
    const auto bytes = part_of(result, file.seal.index_at(), file.seal.index_bytes());
    whole = bytes && io::checksum(bytes->span()) == file.seal.index;
  } else if (read) {
    Seal expected = file.seal;
    expected.offset = part == kFirstSeal ? 0 : expected.last_sector();
    const auto seal = decode_seal(result.data.span());
    whole = seal && *seal == expected;
  }
  if (whole) return;
  if (op.attempts + 1 < kAttemptsMax) return verify_part(file, part, op.attempts + 1, out);
  const std::uint64_t last = part == kIndex ? file.seal.index_at() : file.seal.last_sector();
  const std::uint64_t offset = part == kFirstSeal ? 0 : last;
  note_damage(file, file.seal.summary.blocks, offset, read ? Problem::damaged : Problem::unreadable);
  served_.insert(file.seal.summary.group);
}

// Is this the block that the index means? Its checksum says so, unless somebody made up the index.
bool Archive::belongs(const File& file, std::uint32_t block, const BlockHead& head) const {
  const Summary& summary = file.seal.summary;
  const BlockPlace& place = file.index[block];
  if (head.checksum != place.head || head.cluster != stamp_.cluster) return false;
  if (head.group != summary.group || head.kind != summary.kind || head.raw_bytes != place.raw_bytes)
    return false;
  if (head.kind == FileKind::snapshot) return head.offset + head.raw_bytes == place.end;
  const Index before = block == 0 ? summary.begin.entry.index : Index(file.index[block - 1].end);
  return head.begin.entry.index == before && head.end.entry.index.value == place.end;
}

std::expected<Archive::Item, Problem> Archive::decode(const File& file, const BlockKey& key,
                                                      const io::DiskResult& result) {
  const BlockPlace& place = file.index[key.block];
  const auto block = part_of(result, place.at, place.bytes);
  if (!block) return std::unexpected(Problem::unreadable);
  const auto head = decode_block_head(block->span());
  if (!head || !belongs(file, key.block, *head)) return std::unexpected(Problem::damaged);
  Item item;
  item.charge = result.data.size();
  if (key.form != Form::content) {
    if (!content_holds(*head, block->span())) return std::unexpected(Problem::damaged);
    item.bytes = *block;
    return item;
  }
  auto raw = decompressor_.decompress(*head, *block);
  if (!raw) return std::unexpected(Problem::damaged);
  if (head->codec != Codec::none) item.charge = raw->size();
  if (head->kind == FileKind::snapshot) {
    item.bytes = std::move(*raw);
    return item;
  }
  auto entries = unpack_entries(*head, *raw);
  if (!entries) return std::unexpected(Problem::damaged);
  item.charge += entries->entries.size() * sizeof(Entry);
  item.entries = std::move(*entries);
  return item;
}

// ---- the cache

void Archive::keep(const BlockKey& key, Item item) {
  totals_.cached_bytes += item.charge;
  const auto [it, fresh] = cache_.emplace(key, std::move(item));
  REEL_ASSERT(fresh);
  touch(key, it->second);
  while (totals_.cached_bytes > options_.cache_bytes && cache_.size() > 1) {
    const auto oldest = cache_.find(by_use_.begin()->second);
    totals_.cached_bytes -= oldest->second.charge;
    by_use_.erase(by_use_.begin());
    cache_.erase(oldest);
  }
}

void Archive::touch(const BlockKey& key, Item& item) {
  by_use_.erase(item.used);
  item.used = ++clock_;
  by_use_.emplace(item.used, key);
}

}  // namespace reel::segments
