// A disk's requests in words, for whoever looks into a run. Nothing in the run depends on them.
#include <algorithm>

#include "io/ports/assert.h"
#include "sim/disk.h"

namespace reel::sim {

std::string describe(const DiskSector& sector) {
  return sector.file + ", sector " + std::to_string(sector.page);
}

std::string Disk::describe(const io::DiskRequest& request, Inode inode) const {
  std::string verb = io::name_of(request.verb);
  if (request.verb == io::DiskVerb::list || request.verb == io::DiskVerb::sync_directory) return verb;
  if (request.verb == io::DiskVerb::rename) return verb + " of " + request.name + " to " + request.new_name;
  if (!request.name.empty()) return verb + " of " + request.name;
  std::string file = file_name_of(inode);
  if (file.empty()) file = "a removed file";
  if (!io::moves_bytes(request.verb)) return verb + " of " + file;
  const std::uint64_t first = request.offset / io::kSectorBytes, count = request.length / io::kSectorBytes;
  if (count == 1) return verb + " of " + sim::describe(DiskSector{file, first});
  return verb + " of " + file + ", sectors " + std::to_string(first) + ".." +
         std::to_string(first + count - 1);
}

std::string Disk::describe(const io::DiskRequest& request) const {
  return describe(request, inode_of(request.file));
}

std::string Disk::describe_pending(std::uint32_t slot) const {
  REEL_CHECK(slot < pending_.size() && pending_[slot].live);
  return describe(pending_[slot].request, pending_[slot].inode);
}

std::string Disk::describe_completed() const {
  std::string text = describe(completed_.request, completed_.inode);
  if (completed_.status != io::DiskStatus::ok) text += std::string(": ") + io::name_of(completed_.status);
  return text;
}

}  // namespace reel::sim
