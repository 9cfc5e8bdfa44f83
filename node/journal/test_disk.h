// A disk in memory whose every crash can be enumerated: it keeps what is durable, and each sector write,
// creation and removal that is not yet durable as a unit of its own, so a test can let any subset of them
// survive. Requests complete when the test says so, in any order.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "io/ports/assert.h"
#include "io/ports/checksum.h"
#include "io/ports/disk.h"
#include "node/disk_queue.h"
#include "node/types.h"

namespace reel::journal {

class TestDisk {
 public:
  using Inode = std::uint32_t;
  struct File {
    std::uint64_t size = 0;
    std::map<std::uint64_t, Bytes> sectors;  // by number; what is missing is zero
  };
  using Image = std::map<std::string, File>;  // what a crash leaves

  // What became of one volatile unit.
  enum class Fate : std::uint8_t { lost, kept, garbage };
  struct Unit {
    enum class Kind : std::uint8_t { write, link, unlink } kind{};  // link: create, or rename to this name
    Inode inode = 0;
    std::uint64_t sector = 0;
    Bytes data;
    std::string name;
    std::uint64_t completed = 0;  // 0: still in flight
    io::DiskOpId op;
  };

  TestDisk() = default;
  explicit TestDisk(const Image& image) {
    for (const auto& [name, file] : image) {
      const Inode inode = ++last_inode_;
      durable_[inode] = visible_[inode] = file;
      durable_names_[name] = visible_names_[name] = inode;
    }
  }

  // Decides the status of each request when it completes; the default is that all goes well.
  std::function<io::DiskStatus(const io::DiskRequest&)> fault;
  // Decides which reads bring only their first sector.
  std::function<bool(const io::DiskRequest&)> shortened;
  // May change what a read brings.
  std::function<void(const io::DiskRequest&, std::span<std::byte>)> misread;
  std::uint64_t syncs = 0;
  std::uint64_t bytes_read = 0;

  // Takes the requests of a step.
  void take(node::DiskQueue& queue) {
    for (io::DiskRequest& request : queue.requests()) submit(std::move(request));
    queue.requests().clear();
  }
  std::size_t pending() const { return pending_.size(); }
  std::size_t open_files() const { return handles_.size(); }
  const io::DiskRequest& request(std::size_t i) const { return pending_[i].request; }

  // Completes the i-th pending request.
  io::DiskResult finish(std::size_t i) {
    Pending pending = std::move(pending_[i]);
    pending_.erase(pending_.begin() + static_cast<std::ptrdiff_t>(i));
    return carry_out(pending);
  }

  // Everything that a crash now could take away or let through, in order of submission.
  const std::vector<Unit>& units() const { return units_; }

  // The disk after a crash that gives each of units() its fate.
  Image crash(const std::vector<Fate>& fates) const {
    REEL_CHECK(fates.size() == units_.size());
    std::map<Inode, File> files = durable_;
    std::map<std::string, Inode> names = durable_names_;
    for (std::size_t i = 0; i < units_.size(); ++i) {
      const Unit& unit = units_[i];
      if (fates[i] == Fate::lost) continue;
      if (unit.kind == Unit::Kind::write) {
        files[unit.inode].sectors[unit.sector] = fates[i] == Fate::kept ? unit.data : garbage(unit);
      } else {
        apply(names, unit);
      }
    }
    Image image;
    for (const auto& [name, inode] : names) image[name] = files[inode];
    return image;
  }
  // The process is gone (SIGKILL), the machine is not: what was in flight never happens, what was completed
  // stays as volatile as it was.
  void kill() {
    pending_.clear();
    handles_.clear();
    std::erase_if(units_, [](const Unit& unit) { return unit.completed == 0; });
    for (Unit& unit : units_) unit.op = {};  // the next life counts from the beginning
  }
  // A durable sector of a file goes bad.
  void damage(const std::string& name, std::uint64_t sector, const Bytes& content) {
    const Inode inode = visible_names_.at(name);
    visible_.at(inode).sectors[sector] = durable_.at(inode).sectors[sector] = content;
  }
  // Every read that touches this sector fails.
  void fail_reads(const std::string& name, std::uint64_t sector) {
    unreadable_.emplace(visible_names_.at(name), sector);
  }
  // As a reader sees it now.
  Image image() const {
    Image image;
    for (const auto& [name, inode] : visible_names_) image[name] = visible_.at(inode);
    return image;
  }

 private:
  struct Pending {
    io::DiskRequest request;
    std::uint64_t submitted = 0;  // completions before it
  };

  // A file has one name: the new one takes the place of the old.
  static void apply(std::map<std::string, Inode>& names, const Unit& unit) {
    if (unit.kind == Unit::Kind::unlink) {
      names.erase(unit.name);
      return;
    }
    std::erase_if(names, [&](const auto& entry) { return entry.second == unit.inode; });
    names[unit.name] = unit.inode;
  }

  static Bytes garbage(const Unit& unit) {
    std::vector<std::byte> bytes(unit.data.size());  // a split sector: the first half is old, or gone
    std::memcpy(bytes.data() + bytes.size() / 2, unit.data.data() + bytes.size() / 2, bytes.size() / 2);
    return Bytes::copy_of(bytes);
  }

  void submit(io::DiskRequest request) {
    if (request.verb == io::DiskVerb::write) add_units(request);
    pending_.push_back({std::move(request), completions_});
  }

  void add_units(const io::DiskRequest& request) {
    REEL_CHECK(request.offset % io::kSectorBytes == 0 && request.length % io::kSectorBytes == 0);
    std::uint64_t sector = request.offset / io::kSectorBytes;
    const Inode inode = handles_.at(request.file);
    for (const Pending& other : pending_) {
      const bool clash = other.request.file == request.file &&
                         other.request.offset < request.offset + request.length &&
                         request.offset < other.request.offset + other.request.length;
      REEL_CHECK(!clash);
    }
    std::uint64_t length = 0;
    for (const Bytes& part : request.data) {
      REEL_CHECK(reinterpret_cast<std::uintptr_t>(part.data()) % io::kSectorBytes == 0);
      length += part.size();
      for (std::size_t at = 0; at < part.size(); at += io::kSectorBytes) {
        units_.push_back(
            {Unit::Kind::write, inode, sector++, part.slice(at, io::kSectorBytes), {}, 0, request.op});
      }
    }
    REEL_CHECK(length == request.length && sector * io::kSectorBytes <= visible_.at(inode).size);
  }

  bool meets_unreadable(const io::DiskRequest& read) const {
    const Inode inode = handles_.at(read.file);
    return unreadable_.lower_bound({inode, read.offset / io::kSectorBytes}) !=
           unreadable_.lower_bound({inode, (read.offset + read.length) / io::kSectorBytes});
  }

  io::DiskResult carry_out(const Pending& pending) {
    const io::DiskRequest& request = pending.request;
    io::DiskResult result{request.op, request.verb, request.file, io::DiskStatus::ok, 0, {}, {}};
    if (fault) result.status = fault(request);
    if (request.verb == io::DiskVerb::read && meets_unreadable(request))
      result.status = io::DiskStatus::io_error;
    if (result.status != io::DiskStatus::ok) return result;
    ++completions_;
    switch (request.verb) {
      case io::DiskVerb::list:
        for (const auto& [name, inode] : visible_names_) result.files.push_back({name, visible_[inode].size});
        break;
      case io::DiskVerb::create: create(request, result); break;
      case io::DiskVerb::open:
        if (!visible_names_.contains(request.name)) {
          result.status = io::DiskStatus::not_found;
          break;
        }
        handles_[request.file] = visible_names_[request.name];
        result.size = visible_[visible_names_[request.name]].size;
        break;
      case io::DiskVerb::close: handles_.erase(request.file); break;
      case io::DiskVerb::read:
        result.data = read(request);
        if (shortened && shortened(request)) result.data = result.data.slice(0, io::kSectorBytes);
        break;
      case io::DiskVerb::write: write(request); break;
      case io::DiskVerb::remove:
        visible_names_.erase(request.name);
        units_.push_back({Unit::Kind::unlink, 0, 0, {}, request.name, completions_, request.op});
        break;
      case io::DiskVerb::sync:
        ++syncs;
        make_durable(pending.submitted, [&](const Unit& unit) {
          return unit.kind == Unit::Kind::write && unit.inode == handles_.at(request.file);
        });
        break;
      case io::DiskVerb::sync_directory:
        make_durable(pending.submitted, [](const Unit& unit) { return unit.kind != Unit::Kind::write; });
        break;
      case io::DiskVerb::rename: result.status = rename(request); break;
    }
    return result;
  }

  void create(const io::DiskRequest& request, io::DiskResult& result) {
    if (visible_names_.contains(request.name)) {
      result.status = io::DiskStatus::exists;
      return;
    }
    const Inode inode = ++last_inode_;
    durable_[inode] = visible_[inode] = File{request.length, {}};
    visible_names_[request.name] = inode;
    handles_[request.file] = inode;
    result.size = request.length;
    units_.push_back({Unit::Kind::link, inode, 0, {}, request.name, completions_, request.op});
  }

  io::DiskStatus rename(const io::DiskRequest& request) {
    if (visible_names_.contains(request.new_name)) return io::DiskStatus::exists;
    const auto found = visible_names_.find(request.name);
    if (found == visible_names_.end()) return io::DiskStatus::not_found;
    units_.push_back({Unit::Kind::link, found->second, 0, {}, request.new_name, completions_, request.op});
    apply(visible_names_, units_.back());
    return io::DiskStatus::ok;
  }

  Bytes read(const io::DiskRequest& request) {
    const File& file = visible_.at(handles_.at(request.file));
    REEL_CHECK(request.offset % io::kSectorBytes == 0 && request.length % io::kSectorBytes == 0);
    REEL_CHECK(request.length > 0 && request.offset + request.length <= file.size);
    io::Buffer buffer = io::Buffer::allocate(request.length);
    std::memset(buffer.data(), 0, buffer.size());
    bytes_read += request.length;
    const std::uint64_t first = request.offset / io::kSectorBytes;
    const std::uint64_t end = first + request.length / io::kSectorBytes;
    for (auto it = file.sectors.lower_bound(first); it != file.sectors.end() && it->first < end; ++it) {
      std::memcpy(buffer.data() + (it->first - first) * io::kSectorBytes, it->second.data(),
                  io::kSectorBytes);
    }
    if (misread) misread(request, buffer.span());
    return std::move(buffer).freeze();
  }

  void write(const io::DiskRequest& request) {
    for (Unit& unit : units_) {
      if (unit.op != request.op) continue;
      unit.completed = completions_;
      visible_.at(unit.inode).sectors[unit.sector] = unit.data;
    }
  }

  template <class Covers>
  void make_durable(std::uint64_t submitted, Covers covers) {
    std::erase_if(units_, [&](const Unit& unit) {
      if (unit.completed == 0 || unit.completed > submitted || !covers(unit)) return false;
      if (unit.kind == Unit::Kind::write) durable_.at(unit.inode).sectors[unit.sector] = unit.data;
      if (unit.kind != Unit::Kind::write) apply(durable_names_, unit);
      return true;
    });
  }

  std::map<Inode, File> durable_;
  std::map<Inode, File> visible_;
  std::map<std::string, Inode> durable_names_;
  std::map<std::string, Inode> visible_names_;
  std::map<io::FileId, Inode> handles_;
  std::vector<Pending> pending_;
  std::set<std::pair<Inode, std::uint64_t>> unreadable_;
  std::vector<Unit> units_;
  std::uint64_t completions_ = 0;
  Inode last_inode_ = 0;
};

// Calls visit with every assignment of `kinds` fates to the units of the disk.
template <class Visit>
void for_each_crash(const TestDisk& disk, std::uint32_t kinds, Visit visit) {
  using Fate = TestDisk::Fate;
  std::vector<Fate> fates(disk.units().size(), Fate::lost);
  for (;;) {
    visit(fates);
    std::size_t i = 0;
    while (i < fates.size() && static_cast<std::uint32_t>(fates[i]) + 1 == kinds) fates[i++] = Fate::lost;
    if (i == fates.size()) return;
    fates[i] = static_cast<Fate>(static_cast<std::uint32_t>(fates[i]) + 1);
  }
}

// One of those assignments, by a seed: all kept, all lost, all torn, or any mixture.
inline std::vector<TestDisk::Fate> drawn_fates(const TestDisk& disk, std::uint64_t seed) {
  using Fate = TestDisk::Fate;
  const std::uint64_t kept_below = seed % 9;
  const std::uint64_t torn_below = kept_below + seed / 9 % (9 - kept_below);
  std::vector<Fate> fates;
  for (const TestDisk::Unit& unit : disk.units()) {
    const std::uint64_t draw = io::keyed_hash(seed, {fates.size()}) % 8;
    const bool tears = draw < torn_below && unit.kind == TestDisk::Unit::Kind::write;
    fates.push_back(draw < kept_below ? Fate::kept : tears ? Fate::garbage : Fate::lost);
  }
  return fates;
}

// Lets a component run until it is done, every request completing at once and in order.
template <class Component>
void run_to_end(Component& component, TestDisk& disk, node::DiskQueue& queue) {
  disk.take(queue);
  while (disk.pending() > 0) {
    component.on_disk(disk.finish(0), queue);
    disk.take(queue);
  }
}

}  // namespace reel::journal
