#include "harness/disk/sealed_repair.h"

#include <algorithm>
#include <array>

namespace reel::harness {
namespace {

using segments::kSectorBytes;
using segments::Seal;

// Nodes look at names of small letters only.
constexpr const char* kAside = "ASIDE-";

// True if something else was there.
std::expected<bool, std::string> overwrite(Files& files, const std::string& name, std::uint64_t at,
                                           std::span<const std::byte> wanted, bool dry) {
  const auto opened = files.open(name, dry ? Files::Access::read : Files::Access::write);
  if (!opened) return std::unexpected(cannot_be(files.path_of(name), "opened", opened.error()));
  File& file = **opened;
  const auto there = file.read(at, wanted.size());
  if (there && std::ranges::equal(there->span(), wanted)) return false;
  if (dry) return true;
  std::error_code error = file.write(at, wanted);
  if (!error) error = file.sync();
  if (error) return std::unexpected(cannot_be(files.path_of(name), "written", error) + ": check the device");
  return true;
}

// It is whole or not there at any time, as the other seal is.
std::array<std::byte, kSectorBytes> sector_of(Seal seal, std::uint64_t at) {
  seal.offset = at;
  std::array<std::byte, kSectorBytes> sector{};
  encode_seal(seal, sector);
  return sector;
}

}  // namespace

std::expected<std::vector<SealedRepair>, std::string> repair_sealed_files(Files& files,
                                                                          const SealedDirectory& found,
                                                                          const segments::Stamp& owner,
                                                                          bool dry) {
  std::vector<SealedRepair> repairs;
  for (const SealedFile& file : found.files) {
    const std::string name = text_of(file.seal.summary.name());
    const segments::Stamp& stamp = file.seal.stamp;
    if (!same_owner(stamp, owner)) {
      const std::error_code error = dry ? std::error_code() : files.rename(name, kAside + name);
      if (error) return std::unexpected(cannot_be(files.path_of(name), "renamed", error));
      repairs.push_back({name, "it belongs to node " + std::to_string(stamp.node.value) + " of cluster " +
                                   std::to_string(stamp.cluster.value) + ": set aside as " + kAside + name});
      continue;
    }
    if (file.index_is_damaged && !file.blocks.empty()) {
      // From what the blocks say of themselves; the seal vouches for it.
      const auto written = overwrite(files, name, file.seal.index_at(), encode_index(file.blocks), dry);
      if (!written) return std::unexpected(written.error());
      repairs.push_back({name, "its index was damaged: written again from its blocks"});
    }
    if (!file.seal_is_damaged) continue;
    for (const std::uint64_t at : {file.seal.last_sector(), std::uint64_t{0}}) {
      const auto written = overwrite(files, name, at, sector_of(file.seal, at), dry);
      if (!written) return std::unexpected(written.error());
      if (*written) {
        repairs.push_back({name, std::string(at == 0 ? "its first" : "its last") +
                                     " seal was damaged: written again from the other one"});
      }
    }
  }
  return repairs;
}

}  // namespace reel::harness
