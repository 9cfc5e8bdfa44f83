// How whoever reads a disk at boot, or much later, deals with it.
#pragma once

#include <cstdint>

namespace reel::journal {

// An error of the device, or between it and us, may pass; refusing the start is the last resort.
inline constexpr std::uint32_t kAttemptsMax = 3;
// Large files are read in such pieces.
inline constexpr std::uint64_t kChunkBytes = 1u << 20;
// What to do when the device refuses a boot.
inline constexpr const char* kCheckTheDevice =
    "check the device and its permissions, then start the node again";

}  // namespace reel::journal
