// The faults of sim::Disk that need no crash: sectors at rest, operations that fail, whole disks.
#include <algorithm>
#include <cstring>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"
#include "sim/disk.h"
#include "sim/packed_page.h"

namespace reel::sim {
namespace {

constexpr std::size_t kBlockBytes = 512;  // what rot damages within a sector

// Draw places of Choice::disk_fault.
enum Place : std::uint32_t { kPrefix, kGone, kRotBlock, kRotBits, kForgets, kForgetsBehind, kForgotten };

bool is_of_names(io::DiskVerb verb) {
  return verb == io::DiskVerb::list || verb == io::DiskVerb::open || verb == io::DiskVerb::create ||
         verb == io::DiskVerb::rename || verb == io::DiskVerb::remove;
}

}  // namespace

void Disk::fired(FaultKind kind) {
  counters_.fire(kind, machine_);
  ever_.set(static_cast<std::size_t>(kind));
  if (makes_forget(kind)) ++amnesias_;
  lately_.set(static_cast<std::size_t>(kind));
}

// ---- operations -------------------------------------------------------------------------------------------

void Disk::set_faults(const DiskFaults& faults) {
  if (faults.room_bytes != faults_.room_bytes) full_at_bytes_ = used_bytes() + faults.room_bytes;
  faults_ = faults;
  troubled_ = next_.any() || names_before_failure_ || faults_.sync_fails || faults_.read_only || faults_.full;
}

void Disk::fail_next(FaultKind kind) {
  REEL_CHECK(kind == FaultKind::disk_eio || kind == FaultKind::disk_short ||
             kind == FaultKind::disk_sync_error);
  next_.set(static_cast<std::size_t>(kind));
  set_faults(faults_);
}

void Disk::fail_of_names(std::uint32_t after) {
  names_before_failure_ = after;
  set_faults(faults_);
}

void Disk::deny(const std::string& name, io::Instant until) {
  const Inode inode = durable_inode(name);
  REEL_CHECK(inode != kNoInode);
  inodes_[inode].denied_until = std::max(inodes_[inode].denied_until, until);
}

bool Disk::is_denied(const std::string& name, io::Instant now) const {
  const auto found = visible_names_.find(name);
  return found != visible_names_.end() && now < inodes_[found->second].denied_until;
}

void Disk::end_failures() {
  for (File& file : inodes_) file.denied_until = {};
  for (Pending& pending : pending_) {
    pending.fails.reset();
    pending.cut_short = false;
  }
  names_before_failure_.reset();
  next_.reset();
  misread_.reset();
  outage_ = {};
  set_faults({});
}

// The fault was ordered for the next operation; it is spent now.
bool Disk::met(FaultKind kind) {
  if (!next_[static_cast<std::size_t>(kind)]) return false;
  next_.reset(static_cast<std::size_t>(kind));
  set_faults(faults_);
  fired(kind);
  return true;
}

io::DiskStatus Disk::failure_of(const Pending& pending) {
  const io::DiskVerb verb = pending.request.verb;
  if (faults_.read_only && changes_something(verb)) {
    fired(FaultKind::disk_read_only);
    return io::DiskStatus::read_only;
  }
  const bool takes_space =
      faults_.full_at_write || (verb == io::DiskVerb::write && inodes_[pending.inode].sparse);
  const bool full = verb == io::DiskVerb::create || (takes_space && verb == io::DiskVerb::write) ||
                    (faults_.full_at_sync && is_sync(verb));
  if (faults_.full && full && (faults_.room_bytes == 0 || !has_room(pending, full_at_bytes_))) {
    fired(FaultKind::disk_full);
    return io::DiskStatus::no_space;
  }
  if (is_sync(verb) && faults_.sync_fails) {
    fired(FaultKind::disk_sync_error_sticky);
    return io::DiskStatus::io_error;
  }
  if (pending.fails) {
    fired(*pending.fails);
    if (pending.fails == FaultKind::disk_denied) return io::DiskStatus::refused;
    return pending.fails == FaultKind::disk_full ? io::DiskStatus::no_space : io::DiskStatus::io_error;
  }
  if (is_sync(verb) && met(FaultKind::disk_sync_error)) return io::DiskStatus::io_error;
  if (moves_bytes(verb) && met(FaultKind::disk_eio)) return io::DiskStatus::io_error;
  if (names_before_failure_ && is_of_names(verb) && (*names_before_failure_)-- == 0) {
    names_before_failure_.reset();
    set_faults(faults_);
    fired(FaultKind::disk_eio);
    return io::DiskStatus::io_error;
  }
  // A write that was cut short: there is no partial success, so it failed, and its beginning may be there.
  if (verb == io::DiskVerb::write && pending.request.length > io::kSectorBytes &&
      met(FaultKind::disk_short)) {
    return io::DiskStatus::io_error;
  }
  return io::DiskStatus::ok;
}

// Of a write that failed some sectors may have arrived, from the first on. Neutral: none.
void Disk::fail_write(const Pending& pending) {
  if (faults_.read_only) return;
  const std::uint64_t sectors = pending.request.length / io::kSectorBytes;
  const std::uint64_t arrived = draw(Choice::disk_fault, kPrefix, pending.serial, sectors + 1);
  if (arrived == 0) return;
  File& file = inodes_[pending.inode];
  VolatileWrite part{.first_page = pending.request.offset / io::kSectorBytes,
                     .pages = pending.pages,
                     .serial = pending.serial,
                     .completed = completions_,
                     .acknowledged = true};
  part.pages.resize(arrived);
  for (std::uint64_t i = 0; i < arrived; ++i) file.unreadable.erase(part.first_page + i);
  apply(file.visible, part);
  file.writes.push_back(std::move(part));
}

// After a failed sync each write that it covered is durable or gone, and nobody will try again: a second sync
// that succeeds says nothing about them (the lesson of PostgreSQL's fsync, 2018). Neutral: durable.
void Disk::fail_sync(const Pending& pending) {
  if (faults_.read_only) return;
  File& file = inodes_[pending.inode];
  if (lies_) sync(file, file.confirmed);
  std::vector<VolatileWrite> covered;
  while (!file.writes.empty() && file.writes.front().completed <= pending.covered) {
    covered.push_back(std::move(file.writes.front()));
    file.writes.erase(file.writes.begin());
  }
  for (VolatileWrite& write : covered) {
    if (draw(Choice::disk_fault, kGone, write.serial, 2) == 0) make_durable(file, std::move(write));
  }
  file.visible = file.durable;
  for (const VolatileWrite& write : file.writes) apply(file.visible, write);
}

// Whole sectors, at least one, and fewer than were asked for. Neutral: one.
void Disk::shorten(io::DiskResult& result, const Pending& pending) {
  const std::uint64_t sectors = result.data.size() / io::kSectorBytes;
  if (sectors < 2) return;
  if (pending.cut_short) {
    fired(FaultKind::disk_short);
  } else if (!met(FaultKind::disk_short)) {
    return;
  }
  const std::uint64_t kept = 1 + draw(Choice::disk_fault, kPrefix, pending.serial, sectors - 1);
  result.data = result.data.slice(0, kept * io::kSectorBytes);
}

void Disk::misread(const Pending& pending, io::Buffer& buffer) {
  const io::DiskRequest& request = pending.request;
  const std::uint64_t offset = misread_->page * io::kSectorBytes;
  const bool covers = offset >= request.offset && offset - request.offset < request.length;
  if (pending.inode != misread_->inode || !covers) return;
  std::byte* const at = buffer.data() + (offset - request.offset);
  unpack(misread_->shows, at);
  read_.add(misread_->page).add(misread_->shows.span());
  fired(misread_->kind);
  misread_.reset();
}

// ---- sectors at rest --------------------------------------------------------------------------------------

Disk::Inode Disk::durable_inode(const std::string& name) const {
  const auto found = durable_names_.find(name);
  return found == durable_names_.end() ? kNoInode : found->second;
}

bool Disk::rests(const DiskSector& sector) const {
  const Inode inode = durable_inode(sector.file);
  const auto visible = visible_names_.find(sector.file);
  if (inode == kNoInode || visible == visible_names_.end() || visible->second != inode) return false;
  const File& file = inodes_[inode];
  const std::uint64_t page = sector.page;
  if (page >= file.durable.size() || (file.sparse && file.durable[page].empty()) || file.size_volatile)
    return false;
  for (const VolatileWrite& write : file.writes) {
    if (page >= write.first_page && page - write.first_page < write.pages.size()) return false;
  }
  return std::none_of(pending_.begin(), pending_.end(), [&](const Pending& pending) {
    const std::uint64_t at = page * io::kSectorBytes;
    return pending.live && pending.inode == inode && pending.request.verb == io::DiskVerb::write &&
           at >= pending.request.offset && at - pending.request.offset < pending.request.length;
  });
}

bool Disk::settled(const DiskSector& sector) const {
  return rests(sector) && !inodes_[durable_inode(sector.file)].durable[sector.page].empty();
}

std::vector<DiskSector> Disk::settled_sectors() const {
  std::vector<DiskSector> sectors;
  for (const auto& named : durable_names_) {
    inodes_[named.second].durable.each([&](std::uint64_t page) {
      const DiskSector sector{named.first, page};
      if (settled(sector)) sectors.push_back(sector);
    });
  }
  return sectors;
}

void Disk::change(const DiskSector& sector, Page page) {
  REEL_CHECK(rests(sector));
  File& file = inodes_[durable_inode(sector.file)];
  file.durable.set(sector.page, page);
  file.visible.set(sector.page, std::move(page));
}

void Disk::rewrite(const DiskSector& sector, io::Bytes page) {
  REEL_CHECK(settled(sector));
  change(sector, std::move(page));
}

void Disk::garble(const DiskSector& sector) {
  const Page before = durable_page(sector);
  io::Buffer buffer = io::Buffer::allocate(io::kSectorBytes);
  std::memset(buffer.data(), 0, io::kSectorBytes);
  std::ranges::copy(before.span(), buffer.data());
  const std::uint64_t number = damages_++;
  // Where something stands: damage to the zeros behind it is seen by nobody who does not look there.
  const std::uint64_t bytes = before.empty() ? io::kSectorBytes : before.size();
  const std::uint64_t blocks = (bytes + kBlockBytes - 1) / kBlockBytes;
  const std::uint64_t at = draw(Choice::disk_fault, kRotBlock, number, blocks) * kBlockBytes;
  const std::uint64_t used = std::min<std::uint64_t>(kBlockBytes, bytes - at);
  const std::uint64_t bits = decisions_.bits({Choice::disk_fault, kRotBits, machine_, number});
  const std::uint64_t first = at + bits % used;
  buffer.data()[first] ^= std::byte{static_cast<unsigned char>(1 + (bits >> 32) % 255)};
  const std::uint64_t length = std::min<std::uint64_t>(at + used - first, (bits >> 48) % kBlockBytes);
  for (std::uint64_t i = 1; i < length; ++i) {
    buffer.data()[first + i] = std::byte{static_cast<unsigned char>(io::keyed_hash(bits, {i}))};
  }
  change(sector, std::move(buffer).freeze());
}

void Disk::rot(const DiskSector& sector, FaultKind as) {
  garble(sector);
  fired(as);
}

void Disk::scratch(std::span<const DiskSector> rotten, std::span<const DiskSector> unreadable) {
  for (const DiskSector& sector : rotten) garble(sector);
  for (const DiskSector& sector : unreadable) {
    REEL_CHECK(settled(sector));
    inodes_[durable_inode(sector.file)].unreadable.emplace(sector.page, true);
  }
  fired(FaultKind::disk_scratch);
}

void Disk::lose_write(const DiskSector& sector) {
  REEL_CHECK(settled(sector));
  change(sector, inodes_[durable_inode(sector.file)].before[sector.page]);
  fired(FaultKind::disk_lost_write);
}

bool Disk::is_as_before_its_last_write(const DiskSector& sector) const {
  const File& file = inodes_[durable_inode(sector.file)];
  return file.durable[sector.page] == file.before[sector.page];
}

void Disk::misdirect_write(const DiskSector& from, const DiskSector& to) {
  REEL_CHECK(from != to && settled(from) && settled(to));
  change(to, durable_page(from));
  change(from, inodes_[durable_inode(from.file)].before[from.page]);
  fired(FaultKind::disk_misdirect_write);
}

void Disk::fail_reads(const DiskSector& sector) {
  REEL_CHECK(rests(sector));
  inodes_[durable_inode(sector.file)].unreadable.emplace(sector.page, false);
}

std::vector<DiskSector> Disk::unreadable_sectors() const {
  std::vector<DiskSector> sectors;
  for (const auto& [name, inode] : visible_names_) {
    for (const auto& [page, was_met] : inodes_[inode].unreadable) sectors.push_back({name, page});
  }
  return sectors;
}

void Disk::stale_once(const DiskSector& sector) {
  REEL_CHECK(settled(sector) && !misread_);
  const Inode inode = durable_inode(sector.file);
  misread_ = {FaultKind::disk_stale_read, inode, sector.page, inodes_[inode].before[sector.page]};
}

void Disk::misread_once(const DiskSector& sector, const DiskSector& other) {
  REEL_CHECK(settled(sector) && !misread_);
  misread_ = {FaultKind::disk_misdirect_read, durable_inode(sector.file), sector.page, durable_page(other)};
}

void Disk::lose_file(const std::string& name, std::optional<Remains> remains) {
  const Inode old = durable_inode(name);
  REEL_CHECK(old != kNoInode && handles_.empty() && in_flight_ == 0 && names_.empty());
  visible_names_.erase(name);
  durable_names_.erase(name);
  if (remains) {
    REEL_CHECK(remains->content <= remains->size && remains->size <= inodes_[old].durable.size());
    const Inode inode = visible_names_[name] = durable_names_[name] = new_inode(remains->size);
    File& file = inodes_[inode];
    const File& was = inodes_[old];
    was.durable.each([&](std::uint64_t page) {
      if (page < remains->content) file.durable.set(page, was.durable[page]);
    });
    file.visible = file.durable;
    file.sparse = was.sparse;
    file.unreadable.insert(was.unreadable.begin(), was.unreadable.lower_bound(remains->content));
  }
  collect();
}

// ---- whole disks ------------------------------------------------------------------------------------------

void Disk::clear() {
  REEL_CHECK(handles_.empty() && in_flight_ == 0);
  visible_names_.clear();
  durable_names_.clear();
  names_.clear();
  misread_.reset();
  collect();
}

void Disk::wipe() {
  clear();
  fired(FaultKind::disk_wiped);
}

void Disk::replace() {
  lie(false);
  image_.reset();
  clear();
  ever_.reset();
  lately_.reset();
}

void Disk::keep_image(bool on) {
  image_.reset();
  if (!on) return;
  image_.emplace();
  image_of_a_lie_ = lies_;
  for (const auto& [name, inode] : durable_names_) {
    image_->push_back({name, inodes_[inode].durable, inodes_[inode].sparse});
  }
}

void Disk::restore_image() {
  REEL_CHECK(image_.has_value());
  clear();
  for (ImageFile& file : *image_) {
    const Inode inode = new_inode(file.pages.size());
    inodes_[inode].sparse = file.sparse;
    inodes_[inode].durable = std::move(file.pages);
    inodes_[inode].visible = inodes_[inode].durable;
    visible_names_[file.name] = durable_names_[file.name] = inode;
  }
  image_.reset();
  fired(FaultKind::disk_old_copy);
  if (image_of_a_lie_) fired(FaultKind::disk_lying_sync);
}

void Disk::lie(bool on) {
  if (on == lies_) return;
  if (!on) keep_what_was_confirmed();
  lies_ = on;
  lies_since_ = completions_;
}

// Its cache reaches the platter after all.
void Disk::keep_what_was_confirmed() {
  for (File& file : inodes_) {
    if (file.used) sync(file, std::exchange(file.confirmed, 0));
  }
  sync_directory(std::exchange(names_confirmed_, 0));
}

// Of what is volatile nothing is left; or what came first; or some of it. Neutral: nothing.
void Disk::lose_what_was_confirmed() {
  enum Way : std::uint64_t { kAll, kBehind, kSome, kWays };
  const std::uint64_t way = draw(Choice::disk_fault, kForgets, completions_, kWays);
  const std::uint64_t since = completions_ - lies_since_ + 1;
  const std::uint64_t last = lies_since_ + draw(Choice::disk_fault, kForgetsBehind, completions_, since);
  const auto survives = [&](std::uint64_t serial, std::uint64_t completed) {
    if (way == kBehind) return completed <= last;
    return way == kSome && draw(Choice::disk_fault, kForgotten, serial, 2) == 1;
  };
  bool lied = false;
  for (File& file : inodes_) {
    for (VolatileWrite& write : file.writes) {
      if (survives(write.serial, write.completed)) {
        make_durable(file, std::move(write));
      } else {
        lied = lied || write.completed <= file.confirmed;
      }
    }
    file.writes.clear();
    file.visible = file.durable;
    file.size_volatile = false;
  }
  for (const VolatileName& name : names_) {
    if (survives(name.serial, name.completed)) {
      make_durable(name);
    } else {
      lied = lied || name.completed <= names_confirmed_;
    }
  }
  names_.clear();
  visible_names_ = durable_names_;
  if (lied) fired(FaultKind::disk_lying_sync);
}

void Disk::exchange_with(Disk& other) {
  REEL_CHECK(handles_.empty() && in_flight_ == 0 && other.handles_.empty() && other.in_flight_ == 0);
  std::swap(inodes_, other.inodes_);
  std::swap(free_inodes_, other.free_inodes_);
  std::swap(visible_names_, other.visible_names_);
  std::swap(durable_names_, other.durable_names_);
  std::swap(names_, other.names_);
  misread_.reset();
  other.misread_.reset();
}

}  // namespace reel::sim
