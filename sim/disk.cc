#include "sim/disk.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <set>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"
#include "sim/packed_page.h"

namespace reel::sim {
namespace {

constexpr std::size_t kSplitBytes = 512;
constexpr std::uint64_t kFileBytesMax = 1ull << 34;  // an address space of pages that stays small
constexpr std::size_t kInFlightMax = 65'536;

bool aligned(std::uint64_t value) { return value % io::kSectorBytes == 0; }

bool uses_a_handle(io::DiskVerb verb) {
  return verb == io::DiskVerb::read || verb == io::DiskVerb::write || verb == io::DiskVerb::sync ||
         verb == io::DiskVerb::close;
}

// Draw places of one crash: one per question, so that an override can name it.
enum CrashPlace : std::uint32_t { kFate, kPattern, kBoundary, kSector, kDamage, kNameFate, kSizeFate };

// In the serial of an operation whose fate was drawn once: that in a later power loss is another draw.
constexpr std::uint64_t kOutlivedAKill = std::uint64_t{1} << 40;

std::uint64_t sector_key(std::uint64_t serial, std::uint64_t sector) { return (serial << 20) | sector; }

// What is written stays for long, and is mostly zeros: small records in whole sectors. Kept as it was written, a long run with
// small entries would hold gigabytes.
std::vector<Page> pages_of(const std::vector<io::Bytes>& parts, std::uint64_t bytes, RecentPages& recent) {
  std::vector<Page> pages;
  if (!parts.empty()) pages.reserve(bytes / io::kSectorBytes);
  for (const io::Bytes& part : parts) {
    for (std::size_t at = 0; at < part.size(); at += io::kSectorBytes) {
      const auto sector = part.span().subspan(at, io::kSectorBytes);
      Page& page = pages.emplace_back(packed(sector));
      if (page.empty()) page = recent.like(sector);
      if (page.size() == 1) page = {};  // all zeros
    }
  }
  return pages;
}

std::uint64_t digest_of(const io::DiskRequest& request, const std::vector<Page>& pages) {
  io::Hasher hasher;
  hasher.add((static_cast<std::uint64_t>(request.verb) << 32) | request.file.value);
  hasher.add(request.op.value).add(request.offset).add(request.length);
  if (!request.name.empty()) hasher.add(std::as_bytes(std::span(request.name)));
  if (!request.new_name.empty()) hasher.add(std::as_bytes(std::span(request.new_name)));
  if (request.sparse) hasher.add(std::uint64_t{1});
  for (const Page& page : pages) hasher.add(page.span());
  return hasher.value();
}

}  // namespace

// ---- life of an operation ---------------------------------------------------------------------------------

Disk::Submitted Disk::submit(io::DiskRequest&& request, io::Instant now, const RequestFault& fault) {
  REEL_CHECK(in_flight_ < kInFlightMax);
  Inode inode = kNoInode;
  if (uses_a_handle(request.verb)) {
    inode = inode_of(request.file);
    REEL_CHECK(inode != kNoInode && "disk request for a file that is not open");
  }
  check_contract(request, inode);
  Submitted submitted;
  std::vector<Page> pages = pages_of(std::exchange(request.data, {}), request.length, recent_);
  submitted.digest = digest_of(request, pages);
  submitted.done = completion_time(request, now) + fault.delay;
  if (free_pending_.empty()) {
    free_pending_.push_back(static_cast<std::uint32_t>(pending_.size()));
    pending_.emplace_back();
  }
  submitted.slot = free_pending_.back();
  free_pending_.pop_back();
  Pending& pending = pending_[submitted.slot];
  pending.request = std::move(request);
  pending.pages = std::move(pages);
  pending.inode = inode;
  pending.serial = submissions_++;
  pending.covered = completions_;
  pending.fails = fault.fails;
  pending.cut_short = fault.cut_short;
  if (pending.request.verb == io::DiskVerb::open && is_denied(pending.request.name, now))
    pending.fails = FaultKind::disk_denied;
  if (now < outage_.until) [[unlikely]] {
    const io::DiskVerb verb = pending.request.verb;
    if ((verb == io::DiskVerb::read && outage_.reads) || (verb == io::DiskVerb::open && outage_.opens))
      pending.fails = FaultKind::disk_read_outage;
  }
  if (fault.again) ever_.set(static_cast<std::size_t>(FaultKind::disk_latent));
  pending.live = true;
  ++in_flight_;
  return submitted;
}

io::DiskResult Disk::complete(std::uint32_t slot) {
  REEL_CHECK(slot < pending_.size() && pending_[slot].live);
  Pending& pending = pending_[slot];
  const io::DiskRequest& request = pending.request;
  ++completions_;
  io::DiskResult result;
  result.op = request.op;
  result.verb = request.verb;
  result.file = request.file;
  if (troubled_ || pending.fails) [[unlikely]]
    result.status = failure_of(pending);
  if (options_.capacity_bytes != 0 && result.status == io::DiskStatus::ok &&
      !has_room(pending, options_.capacity_bytes)) {
    result.status = io::DiskStatus::no_space;
    fired(FaultKind::disk_full);
  }
  if (result.status == io::DiskStatus::ok) {
    result.status = carry_out(pending, result);
  } else if (request.verb == io::DiskVerb::write) {
    fail_write(pending);
  } else if (request.verb == io::DiskVerb::sync) {
    fail_sync(pending);
  }
  completed_.request = std::move(pending.request);
  completed_.inode = pending.inode;
  completed_.status = result.status;
  pending.live = false;
  free_pending_.push_back(slot);
  --in_flight_;
  return result;
}

io::DiskStatus Disk::carry_out(Pending& pending, io::DiskResult& result) {
  const io::DiskRequest& request = pending.request;
  switch (request.verb) {
    case io::DiskVerb::list: result.files = files(); break;
    case io::DiskVerb::create: return create(pending, result);
    case io::DiskVerb::open: return open(request, result);
    case io::DiskVerb::close: close(request.file); break;
    case io::DiskVerb::read: return read(pending, result);
    case io::DiskVerb::write: write(pending, true); break;
    case io::DiskVerb::sync:
      if (lies_) {
        std::uint64_t& confirmed = inodes_[pending.inode].confirmed;
        confirmed = std::max(confirmed, pending.covered);
      } else {
        sync(inodes_[pending.inode], pending.covered);
      }
      break;
    case io::DiskVerb::remove: return remove(pending);
    case io::DiskVerb::sync_directory:
      if (lies_) {
        names_confirmed_ = std::max(names_confirmed_, pending.covered);
      } else {
        sync_directory(pending.covered);
      }
      break;
    case io::DiskVerb::rename: return rename(pending);
  }
  return io::DiskStatus::ok;
}

void Disk::check_contract(const io::DiskRequest& request, Inode inode) const {
  if (request.verb == io::DiskVerb::create || request.verb == io::DiskVerb::open) {
    REEL_CHECK(inode_of(request.file) == kNoInode && "a handle that is in use already");
  }
  if (request.verb == io::DiskVerb::create) {
    REEL_CHECK(request.length > 0 && aligned(request.length) && request.length <= kFileBytesMax);
  }
  if (moves_bytes(request.verb)) {
    REEL_CHECK(aligned(request.offset) && aligned(request.length) && request.length > 0);
    const std::uint64_t size = inodes_[inode].visible.size() * io::kSectorBytes;
    REEL_CHECK(request.offset <= size && request.length <= size - request.offset &&
               "beyond the end of the file");
  }
  if (request.verb == io::DiskVerb::write) {
    std::uint64_t total = 0;
    for (const io::Bytes& part : request.data) {
      REEL_CHECK(aligned(part.size()) && aligned(reinterpret_cast<std::uintptr_t>(part.data())));
      total += part.size();
    }
    REEL_CHECK(total == request.length);
  }
  if (inode == kNoInode || in_flight_ == 0) return;
  for (const Pending& other : pending_) {
    if (!other.live || other.inode != inode) continue;
    REEL_CHECK(request.verb != io::DiskVerb::close && other.request.verb != io::DiskVerb::close &&
               "close with operations in flight");
    if (!moves_bytes(request.verb) || !moves_bytes(other.request.verb)) continue;
    if (request.verb == io::DiskVerb::read && other.request.verb == io::DiskVerb::read) continue;
    const bool apart = request.offset + request.length <= other.request.offset ||
                       other.request.offset + other.request.length <= request.offset;
    REEL_CHECK(apart && "overlapping disk operations in flight");
  }
}

io::Instant Disk::completion_time(const io::DiskRequest& request, io::Instant now) {
  const bool zeroes = request.verb == io::DiskVerb::create && !request.sparse;
  const std::uint64_t bytes = moves_bytes(request.verb) || zeroes ? request.length : 0;
  busy_until_ = std::max(busy_until_, now) +
                io::nanoseconds(static_cast<std::int64_t>(bytes / 1024) * options_.ns_per_kib);
  io::Duration base = options_.write_base;
  if (request.verb == io::DiskVerb::read || request.verb == io::DiskVerb::list) base = options_.read_base;
  if (request.verb == io::DiskVerb::sync || request.verb == io::DiskVerb::sync_directory)
    base = options_.sync_base;
  const ChoiceKey key{Choice::disk_latency, 0, machine_, submissions_};
  const auto jitter = decisions_.exponential(key, static_cast<std::uint64_t>(options_.jitter_mean.ns));
  io::Instant done = busy_until_ + base + io::nanoseconds(static_cast<std::int64_t>(jitter));
  if (extra_mean_.ns > 0) {
    const ChoiceKey extra_key{Choice::disk_latency, 1, machine_, submissions_};
    const auto extra = decisions_.exponential(extra_key, static_cast<std::uint64_t>(extra_mean_.ns));
    done = done + io::nanoseconds(static_cast<std::int64_t>(extra));
    if (!extra_fired_) counters_.fire(FaultKind::disk_latency, machine_);
    extra_fired_ = true;
  }
  return done;
}

// ---- names and handles ------------------------------------------------------------------------------------

Disk::Inode Disk::inode_of(io::FileId file) const {
  for (const auto& [id, inode] : handles_) {
    if (id == file) return inode;
  }
  return kNoInode;
}

Disk::Inode Disk::new_inode(std::uint64_t pages) {
  if (free_inodes_.empty()) {
    free_inodes_.push_back(static_cast<Inode>(inodes_.size()));
    inodes_.emplace_back();
  }
  const Inode inode = free_inodes_.back();
  free_inodes_.pop_back();
  File& file = inodes_[inode];
  file.used = true;
  file.visible.resize(pages);
  file.durable.resize(pages);
  file.before.resize(pages);
  return inode;
}

// A file that is removed and closed takes none, even while a power loss could bring it back: a file system that needs its space makes
// the removal durable first.
std::uint64_t Disk::used_bytes() const {
  std::set<Inode> there;
  for (const auto& [name, inode] : visible_names_) there.insert(inode);
  for (const auto& [id, inode] : handles_) there.insert(inode);
  std::uint64_t pages = 0;
  for (const Inode inode : there) {
    const File& file = inodes_[inode];
    pages += file.sparse ? file.visible.held() : file.visible.size();
  }
  return pages * io::kSectorBytes;
}

// Only a new file that is not sparse takes any, and a write into a hole.
bool Disk::has_room(const Pending& pending, std::uint64_t capacity_bytes) const {
  const io::DiskRequest& request = pending.request;
  std::uint64_t needed = 0;
  if (request.verb == io::DiskVerb::create && !request.sparse && !visible_names_.contains(request.name)) {
    needed = request.length;
  } else if (request.verb == io::DiskVerb::write && inodes_[pending.inode].sparse) {
    for (std::uint64_t at = request.offset; at < request.offset + request.length; at += io::kSectorBytes)
      needed += inodes_[pending.inode].visible[at / io::kSectorBytes].empty() ? io::kSectorBytes : 0;
  }
  return needed == 0 || used_bytes() + needed <= capacity_bytes;
}

// Frees the files that neither a name of either directory, nor a name in doubt, nor a handle refers to.
void Disk::collect() {
  std::vector<bool> referred(inodes_.size(), false);
  for (const auto& [name, inode] : visible_names_) referred[inode] = true;
  for (const auto& [name, inode] : durable_names_) referred[inode] = true;
  for (const VolatileName& name : names_) {
    if (name.inode != kNoInode) referred[name.inode] = true;
  }
  for (const auto& [id, inode] : handles_) referred[inode] = true;
  for (Inode inode = 0; inode < inodes_.size(); ++inode) {
    if (referred[inode] || !inodes_[inode].used) continue;
    inodes_[inode] = File{};
    free_inodes_.push_back(inode);
    if (misread_ && misread_->inode == inode) misread_.reset();
  }
}

io::DiskStatus Disk::create(const Pending& pending, io::DiskResult& result) {
  const io::DiskRequest& request = pending.request;
  if (!io::disk_name_allowed(request.name)) return io::DiskStatus::refused;
  if (visible_names_.contains(request.name)) return io::DiskStatus::exists;
  const Inode inode = new_inode(request.length / io::kSectorBytes);
  inodes_[inode].size_volatile = true;
  inodes_[inode].sparse = request.sparse;
  inodes_[inode].created = completions_;
  inodes_[inode].serial = pending.serial;
  visible_names_[request.name] = inode;
  names_.push_back({.create = true,
                    .name = request.name,
                    .inode = inode,
                    .serial = pending.serial,
                    .completed = completions_,
                    .acknowledged = true});
  handles_.emplace_back(request.file, inode);
  result.size = request.length;
  return io::DiskStatus::ok;
}

io::DiskStatus Disk::open(const io::DiskRequest& request, io::DiskResult& result) {
  if (!io::disk_name_allowed(request.name)) return io::DiskStatus::refused;
  const auto found = visible_names_.find(request.name);
  if (found == visible_names_.end()) return io::DiskStatus::not_found;
  handles_.emplace_back(request.file, found->second);
  result.size = inodes_[found->second].visible.size() * io::kSectorBytes;
  return io::DiskStatus::ok;
}

io::DiskStatus Disk::remove(const Pending& pending) {
  const std::string& name = pending.request.name;
  if (!io::disk_name_allowed(name)) return io::DiskStatus::refused;
  const auto found = visible_names_.find(name);
  if (found == visible_names_.end()) return io::DiskStatus::not_found;
  inodes_[found->second].removed = true;
  visible_names_.erase(found);
  names_.push_back({.create = false,
                    .name = name,
                    .inode = kNoInode,
                    .serial = pending.serial,
                    .completed = completions_,
                    .acknowledged = true});
  return io::DiskStatus::ok;
}

io::DiskStatus Disk::rename(const Pending& pending) {
  const io::DiskRequest& request = pending.request;
  if (!io::disk_name_allowed(request.name) || !io::disk_name_allowed(request.new_name)) {
    return io::DiskStatus::refused;
  }
  if (visible_names_.contains(request.new_name)) return io::DiskStatus::exists;
  const auto found = visible_names_.find(request.name);
  if (found == visible_names_.end()) return io::DiskStatus::not_found;
  names_.push_back({.create = true,
                    .name = request.new_name,
                    .inode = found->second,
                    .serial = pending.serial,
                    .completed = completions_,
                    .acknowledged = true,
                    .renames = true});
  visible_names_[request.new_name] = found->second;
  visible_names_.erase(request.name);
  return io::DiskStatus::ok;
}

io::DiskStatus Disk::change_name(const Pending& pending) {
  io::DiskResult ignored;
  switch (pending.request.verb) {
    case io::DiskVerb::create: return create(pending, ignored);
    case io::DiskVerb::remove: return remove(pending);
    default: return rename(pending);
  }
}

void Disk::close(io::FileId file) {
  const bool removed = inodes_[inode_of(file)].removed;
  std::erase_if(handles_, [file](const auto& handle) { return handle.first == file; });
  if (removed) collect();
}

// ---- content ----------------------------------------------------------------------------------------------

io::DiskStatus Disk::read(const Pending& pending, io::DiskResult& result) {
  const io::DiskRequest& request = pending.request;
  File& file = inodes_[pending.inode];
  const std::uint64_t first = request.offset / io::kSectorBytes;
  const std::uint64_t count = request.length / io::kSectorBytes;
  if (!file.unreadable.empty()) [[unlikely]] {
    const auto bad = file.unreadable.lower_bound(first);
    if (bad != file.unreadable.end() && bad->first < first + count) {
      if (!std::exchange(bad->second, true)) fired(FaultKind::disk_latent);
      return io::DiskStatus::io_error;
    }
  }
  io::Buffer buffer = io::Buffer::allocate(request.length);
  for (std::uint64_t i = 0; i < count; ++i) {
    const Page& page = file.visible[first + i];
    unpack(page, buffer.data() + i * io::kSectorBytes);
    read_.add(page.span());
  }
  if (misread_) [[unlikely]]
    misread(pending, buffer);
  result.data = std::move(buffer).freeze();
  if (troubled_ || pending.cut_short) [[unlikely]]
    shorten(result, pending);
  return io::DiskStatus::ok;
}

void Disk::write(Pending& pending, bool acknowledged) {
  File& file = inodes_[pending.inode];
  VolatileWrite write{.first_page = pending.request.offset / io::kSectorBytes,
                      .pages = std::move(pending.pages),
                      .serial = pending.serial,
                      .completed = completions_,
                      .acknowledged = acknowledged};
  if (acknowledged) apply(file.visible, write);
  if (acknowledged && !file.unreadable.empty()) [[unlikely]] {
    for (std::size_t i = 0; i < write.pages.size(); ++i) file.unreadable.erase(write.first_page + i);
  }
  // Its misread was granted for what it held: of what it holds now, nothing else may tell.
  if (misread_ && misread_->inode == pending.inode && misread_->page >= write.first_page &&
      misread_->page - write.first_page < write.pages.size()) [[unlikely]] {
    misread_.reset();
  }
  file.writes.push_back(std::move(write));
}

void Disk::apply(Pages& image, const VolatileWrite& write) {
  for (std::size_t i = 0; i < write.pages.size(); ++i) {
    const std::uint64_t page = write.first_page + i;
    // A file whose size was lost has fewer pages than the write knew.
    if (page < image.size()) image.set(page, write.pages[i]);
  }
}

void Disk::make_durable(File& file, VolatileWrite&& write) {
  for (std::size_t i = 0; i < write.pages.size(); ++i) {
    const std::uint64_t page = write.first_page + i;
    if (page >= file.durable.size()) break;
    Page held = file.durable.set(page, std::move(write.pages[i]));
    if (!held.empty()) file.before.set(page, std::move(held));
  }
}

void Disk::sync(File& file, std::uint64_t covered) {
  std::size_t count = 0;
  while (count < file.writes.size() && file.writes[count].completed <= covered) {
    make_durable(file, std::move(file.writes[count++]));
  }
  file.writes.erase(file.writes.begin(), file.writes.begin() + static_cast<std::ptrdiff_t>(count));
  if (file.created <= covered) file.size_volatile = false;
}

// A file has one name: the new one takes the place of the old. True if a file may have lost its last one.
bool Disk::make_durable(const VolatileName& name) {
  if (!name.create) {
    durable_names_.erase(name.name);
    return true;
  }
  if (name.renames)
    std::erase_if(durable_names_, [&](const auto& entry) { return entry.second == name.inode; });
  return !durable_names_.insert_or_assign(name.name, name.inode).second;
}

void Disk::sync_directory(std::uint64_t covered) {
  std::size_t count = 0;
  bool nameless = false;
  while (count < names_.size() && names_[count].completed <= covered)
    nameless |= make_durable(names_[count++]);
  names_.erase(names_.begin(), names_.begin() + static_cast<std::ptrdiff_t>(count));
  if (nameless) collect();
}

// ---- crash ------------------------------------------------------------------------------------------------

void Disk::crash(const DiskCrash& how) {
  crashed_at_ = completions_;
  lately_.reset();
  if (lies_ && how.power) {
    if (how.lies) lose_what_was_confirmed();
    keep_what_was_confirmed();
  }
  handles_.clear();
  crash_in_flight(how);
  if (how.power) {
    for (File& file : inodes_) {
      if (file.used) crash_file(file, how);
    }
    crash_names(how);
    busy_until_ = {};
  }
  collect();
}

// Operations in flight either never happened or join the volatile ones as unacknowledged.
void Disk::crash_in_flight(const DiskCrash& how) {
  for (std::uint32_t slot = 0; slot < pending_.size(); ++slot) {
    Pending& pending = pending_[slot];
    if (!pending.live) continue;
    const io::DiskVerb verb = pending.request.verb;
    if (verb == io::DiskVerb::write && (how.durable || how.torn)) {
      write(pending, false);
      File& file = inodes_[pending.inode];
      if (!how.power) {
        // The page cache keeps whole sectors of what had arrived; a later power loss may still take them.
        VolatileWrite& last = file.writes.back();
        const Fate fate = fate_of_write(last, how);
        if (fate == Fate::partial) tear(last, file.visible, true);
        if (fate == Fate::lost) {
          file.writes.pop_back();
        } else {
          last.acknowledged = true;
          last.serial |= kOutlivedAKill;
          apply(file.visible, last);
        }
      }
    } else if (changes_a_name(verb) && how.durable) {
      if (!how.power && !survives(pending.serial, false, how)) {
        // Never reached the directory.
      } else {
        const std::size_t before = names_.size();
        (void)change_name(pending);
        // With the power gone, crash_names() draws whether it happened.
        if (names_.size() > before) {
          names_.back().acknowledged = !how.power;
          if (!how.power) names_.back().serial |= kOutlivedAKill;
        }
        handles_.clear();
      }
    }
    pending.live = false;
    free_pending_.push_back(slot);
  }
  in_flight_ = 0;
}

bool Disk::survives(std::uint64_t serial, bool acknowledged, const DiskCrash& how) {
  if (acknowledged && (!how.loss || how.data_only)) return true;
  const bool kept = draw(Choice::disk_crash, kNameFate, serial, 2) == 0;
  if (acknowledged && !kept) counters_.fire(FaultKind::disk_crash_loss, machine_);
  if (!acknowledged && kept) counters_.fire(FaultKind::disk_crash_durable, machine_);
  return kept;
}

bool Disk::name_survives(const VolatileName& name, const DiskCrash& how) {
  if (!name.acknowledged || !how.dirents) return survives(name.serial, name.acknowledged, how);
  const bool kept = draw(Choice::disk_crash, kNameFate, name.serial, 2) == 0;
  if (!kept) fired(FaultKind::disk_dirent_loss);
  return kept;
}

void Disk::crash_names(const DiskCrash& how) {
  for (const VolatileName& name : names_) {
    if (name_survives(name, how)) make_durable(name);
  }
  names_.clear();
  visible_names_ = durable_names_;
}

void Disk::crash_file(File& file, const DiskCrash& how) {
  for (VolatileWrite& write : file.writes) {
    const Fate fate = fate_of_write(write, how);
    if (fate == Fate::lost) continue;
    if (fate == Fate::partial) tear(write, file.durable, false);
    make_durable(file, std::move(write));
  }
  file.writes.clear();
  if (file.size_volatile && how.loss && !how.data_only) {
    // Of a file that was never synced, the name may survive without the size.
    const std::uint64_t quarters = 4 - draw(Choice::disk_crash, kSizeFate, file.serial, 5);
    if (quarters < 4) counters_.fire(FaultKind::disk_crash_loss, machine_);
    file.durable.resize(file.durable.size() * quarters / 4);
  }
  file.size_volatile = false;
  file.visible = file.durable;
}

// Neutral: what was acknowledged stays, what was not is lost.
Disk::Fate Disk::fate_of_write(const VolatileWrite& write, const DiskCrash& how) {
  if (write.acknowledged && !how.loss) return Fate::applied;
  constexpr Fate kWhenAcknowledged[] = {Fate::applied, Fate::lost, Fate::partial};
  constexpr Fate kInFlight[] = {Fate::lost, Fate::partial, Fate::applied};
  Fate fate = Fate::lost;
  if (write.acknowledged) {
    fate = kWhenAcknowledged[draw(Choice::disk_crash, kFate, write.serial, how.torn ? 3 : 2)];
  } else if (how.torn) {
    fate = kInFlight[draw(Choice::disk_crash, kFate, write.serial, how.durable ? 3 : 2)];
  } else {
    fate = draw(Choice::disk_crash, kFate, write.serial, 2) == 0 ? Fate::lost : Fate::applied;
  }
  if (fate == Fate::lost && write.acknowledged) counters_.fire(FaultKind::disk_crash_loss, machine_);
  if (fate == Fate::partial) counters_.fire(FaultKind::disk_crash_torn, machine_);
  if (fate == Fate::applied && !write.acknowledged) counters_.fire(FaultKind::disk_crash_durable, machine_);
  return fate;
}

// Replaces the sectors of a write that did not survive by what is there, and at most one by something
// damaged. `cached`: the machine has power, so sectors are old or new, and whole.
void Disk::tear(VolatileWrite& write, const Pages& image, bool cached) {
  enum Pattern : std::uint64_t { kPrefix, kSuffix, kHoles, kOneBad, kPatterns };
  const std::uint64_t count = write.pages.size();
  const auto before = [&](std::uint64_t i) {
    const std::uint64_t page = write.first_page + i;
    return page < image.size() ? image[page] : Page();
  };
  const std::uint64_t pattern = draw(Choice::disk_crash, kPattern, write.serial, kPatterns);
  const std::uint64_t boundary = draw(Choice::disk_crash, kBoundary, write.serial, count);
  for (std::uint64_t i = 0; i < count; ++i) {
    bool kept = true;
    if (pattern == kPrefix) kept = i < boundary;
    if (pattern == kSuffix) kept = i > boundary;
    if (pattern == kHoles) kept = draw(Choice::disk_sector, kSector, sector_key(write.serial, i), 2) == 1;
    if (i == boundary && !cached) {
      write.pages[i] = damaged(before(i), write.pages[i], sector_key(write.serial, i));
    } else if (!kept || (cached && i == boundary)) {
      write.pages[i] = before(i);
    }
  }
}

Page Disk::damaged(const Page& before, const Page& after, std::uint64_t key) {
  enum Damage : std::uint64_t { kOld, kNew, kZero, kGarbage, kSplit, kDamages };
  const std::uint64_t damage = draw(Choice::disk_sector, kDamage, key, kDamages);
  if (damage == kOld) return before;
  if (damage == kNew) return after;
  if (damage == kZero) return Page();
  io::Buffer buffer = io::Buffer::allocate(io::kSectorBytes);
  unpack(before, buffer.data());
  std::array<std::byte, io::kSectorBytes> next;
  unpack(after, next.data());
  for (std::size_t at = 0; at < io::kSectorBytes; at += kSplitBytes) {
    const std::uint64_t bits =
        decisions_.bits({Choice::disk_garbage, 0, machine_, key * 8 + at / kSplitBytes});
    if (damage == kSplit) {
      if ((bits & 1) == 0) continue;
      std::memcpy(buffer.data() + at, next.data() + at, kSplitBytes);
      continue;
    }
    for (std::size_t word = 0; word < kSplitBytes; word += sizeof bits) {
      const std::uint64_t noise = io::keyed_hash(bits, {word});
      std::memcpy(buffer.data() + at + word, &noise, sizeof noise);
    }
  }
  return std::move(buffer).freeze();
}

// ---- inspection -------------------------------------------------------------------------------------------

std::string Disk::file_name_of(Inode inode) const {
  const auto named = std::ranges::find(visible_names_, inode, [](const auto& each) { return each.second; });
  return named == visible_names_.end() ? "" : named->first;
}

std::vector<std::string> Disk::open_files() const {
  std::vector<std::string> names;
  names.reserve(handles_.size());
  for (const auto& [id, inode] : handles_) names.push_back(file_name_of(inode));
  return names;
}

void Disk::install(const std::string& name, std::span<const std::byte> content, std::uint64_t size) {
  REEL_CHECK(io::disk_name_allowed(name) && handles_.empty() && in_flight_ == 0);
  const std::uint64_t bytes = std::max<std::uint64_t>(size, content.size());
  REEL_CHECK(bytes > 0 && bytes <= kFileBytesMax);
  const std::uint64_t pages = (bytes + io::kSectorBytes - 1) / io::kSectorBytes;
  const Inode inode = new_inode(pages);
  std::array<std::byte, io::kSectorBytes> last{};
  std::ranges::copy(content.last(content.size() % io::kSectorBytes), last.begin());
  for (std::uint64_t i = 0; i * io::kSectorBytes < content.size(); ++i) {
    const auto sector = content.subspan(i * io::kSectorBytes);
    const auto whole = sector.size() >= io::kSectorBytes ? sector.first(io::kSectorBytes) : std::span(last);
    // Somebody has written this, zeros too: so none of these pages is empty.
    Page page = packed(whole);
    if (page.empty()) page = io::Bytes::copy_of(whole);
    inodes_[inode].durable.set(i, std::move(page));
  }
  inodes_[inode].visible = inodes_[inode].durable;
  visible_names_[name] = inode;
  durable_names_[name] = inode;
  std::erase_if(names_, [&](const VolatileName& entry) { return entry.name == name; });
  collect();
}

std::vector<io::FileEntry> Disk::files() const {
  std::vector<io::FileEntry> entries;
  entries.reserve(visible_names_.size());
  for (const auto& [name, inode] : visible_names_) {
    entries.push_back({name, inodes_[inode].visible.size() * io::kSectorBytes});
  }
  return entries;
}

std::vector<std::byte> Disk::content_of(const Pages& pages) {
  std::vector<std::byte> content(pages.size() * io::kSectorBytes);
  for (std::size_t i = 0; i < pages.size(); ++i) {
    unpack(pages[i], content.data() + i * io::kSectorBytes);
  }
  return content;
}

std::optional<std::vector<std::byte>> Disk::visible(const std::string& name) const {
  const auto found = visible_names_.find(name);
  if (found == visible_names_.end()) return std::nullopt;
  return content_of(inodes_[found->second].visible);
}

std::optional<std::vector<std::byte>> Disk::durable(const std::string& name) const {
  const auto found = durable_names_.find(name);
  if (found == durable_names_.end()) return std::nullopt;
  return content_of(inodes_[found->second].durable);
}

std::vector<std::byte> Disk::peek(const std::string& name, std::uint64_t offset, std::uint64_t bytes) const {
  const File& file = inodes_[visible_names_.at(name)];
  const std::uint64_t first = offset / io::kSectorBytes;
  const std::uint64_t end = (offset + bytes + io::kSectorBytes - 1) / io::kSectorBytes;
  if (file.unreadable.lower_bound(first) != file.unreadable.lower_bound(end)) return {};
  std::vector<std::byte> sectors((end - first) * io::kSectorBytes);
  for (std::uint64_t page = first; page < end; ++page)
    unpack(file.visible[page], sectors.data() + (page - first) * io::kSectorBytes);
  const auto wanted = std::span(sectors).subspan(offset % io::kSectorBytes, bytes);
  return {wanted.begin(), wanted.end()};
}

std::uint64_t Disk::durable_pages(const std::string& name) const {
  const Inode inode = durable_inode(name);
  return inode == kNoInode ? 0 : inodes_[inode].durable.size();
}

io::Bytes Disk::durable_page(const DiskSector& sector) const {
  const Inode inode = durable_inode(sector.file);
  REEL_CHECK(inode != kNoInode && sector.page < inodes_[inode].durable.size());
  const Page& page = inodes_[inode].durable[sector.page];
  if (!is_packed(page)) return page;
  io::Buffer whole = io::Buffer::allocate(io::kSectorBytes);
  unpack(page, whole.data());
  return std::move(whole).freeze();
}

std::size_t Disk::volatile_operations() const {
  std::size_t count = names_.size();
  for (const File& file : inodes_) count += file.writes.size();
  return count;
}

bool Disk::caches_for_an_earlier_life() const {
  const auto begins_early = [this](const auto& list) {
    return !list.empty() && list.front().completed <= crashed_at_;
  };
  return begins_early(names_) || std::ranges::any_of(inodes_, begins_early, &File::writes);
}

std::uint64_t Disk::pages_held() const {
  std::uint64_t held = 0;
  for (const File& file : inodes_) held += file.visible.held() + file.durable.held();
  return held;
}

}  // namespace reel::sim
