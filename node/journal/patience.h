// How whoever uses a disk at boot, or much later, deals with its errors.
#pragma once

#include <cstdint>

#include "io/ports/disk.h"

namespace reel::journal {

// An error of the device, or between it and us, may pass; refusing the start is the last resort.
inline constexpr std::uint32_t kAttemptsMax = 3;
// Large files are read in such pieces.
inline constexpr std::uint64_t kChunkBytes = 1u << 20;
// What to do when the device refuses a boot.
inline constexpr const char* kCheckTheDevice =
    "check the device and its permissions, then start the node again";

// What to do when the disk has answered a write or a sync so.
[[nodiscard]] constexpr const char* advice_after(io::DiskStatus status) {
  return status == io::DiskStatus::no_space ? "free some space, then start the node again"
                                            : "check the device, then start the node again";
}

}  // namespace reel::journal
