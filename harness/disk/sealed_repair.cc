#include "harness/disk/sealed_repair.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>

namespace reel::harness {
namespace {

using segments::kSectorBytes;
using segments::Seal;

// Nodes look at names of small letters only.
constexpr const char* kAside = "ASIDE-";

// True if the sector was another one. It is whole or not there at any time, as the other seal is.
std::expected<bool, std::string> write_seal(const std::string& path, Seal seal, std::uint64_t at, bool dry) {
  seal.offset = at;
  std::array<std::byte, kSectorBytes> wanted{};
  std::array<std::byte, kSectorBytes> there{};
  encode_seal(seal, wanted);
  const int file = ::open(path.c_str(), (dry ? O_RDONLY : O_RDWR) | O_CLOEXEC);
  if (file < 0) return std::unexpected(path + " cannot be opened (" + std::strerror(errno) + ")");
  const auto offset = static_cast<off_t>(at);
  const bool read = ::pread(file, there.data(), there.size(), offset) == static_cast<ssize_t>(there.size());
  const bool differs = !read || there != wanted;
  const bool done =
      !differs || dry ||
      (::pwrite(file, wanted.data(), wanted.size(), offset) == static_cast<ssize_t>(wanted.size()) &&
       ::fsync(file) == 0);
  const std::string why = done ? "" : std::strerror(errno);
  ::close(file);
  if (!done) return std::unexpected(path + " cannot be written (" + why + "): check the device");
  return differs;
}

// The index, from what the blocks say of themselves; the seal vouches for it.
std::expected<void, std::string> write_index(const std::string& path, const SealedFile& sealed) {
  const std::vector<std::byte> index = encode_index(sealed.blocks);
  const int file = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
  const bool done = file >= 0 &&
                    ::pwrite(file, index.data(), index.size(), static_cast<off_t>(sealed.seal.index_at())) ==
                        static_cast<ssize_t>(index.size()) &&
                    ::fsync(file) == 0;
  const std::string why = done ? "" : std::strerror(errno);
  if (file >= 0) ::close(file);
  if (!done) return std::unexpected(path + " cannot be written (" + why + "): check the device");
  return {};
}

}  // namespace

std::expected<std::vector<SealedRepair>, std::string> repair_sealed_files(const std::string& directory,
                                                                          const SealedDirectory& found,
                                                                          const segments::Stamp& owner,
                                                                          bool dry) {
  std::vector<SealedRepair> repairs;
  for (const SealedFile& file : found.files) {
    const std::string name = text_of(file.seal.summary.name());
    const std::filesystem::path path = std::filesystem::path(directory) / name;
    const segments::Stamp& stamp = file.seal.stamp;
    if (!same_owner(stamp, owner)) {
      std::error_code error;
      if (!dry) std::filesystem::rename(path, std::filesystem::path(directory) / (kAside + name), error);
      if (error) return std::unexpected(path.string() + " cannot be renamed (" + error.message() + ")");
      repairs.push_back({name, "it belongs to node " + std::to_string(stamp.node.value) + " of cluster " +
                                   std::to_string(stamp.cluster.value) + ": set aside as " + kAside + name});
      continue;
    }
    if (file.index_is_damaged && !file.blocks.empty()) {
      const auto written = dry ? std::expected<void, std::string>() : write_index(path.string(), file);
      if (!written) return std::unexpected(written.error());
      repairs.push_back({name, "its index was damaged: written again from its blocks"});
    }
    if (!file.seal_is_damaged) continue;
    for (const std::uint64_t at : {file.seal.last_sector(), std::uint64_t{0}}) {
      const auto written = write_seal(path.string(), file.seal, at, dry);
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
