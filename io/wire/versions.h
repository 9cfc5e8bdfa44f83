// Versions of the protocol of io/schema: which one two programs speak, so that a cluster can be upgraded node by node.
//
// Each program speaks a range of them, and a connection the highest that both ends have. Nothing is said on it that this
// version does not have: peers' messages are under a checksum of all their fields, so an older program could not even
// ignore a new one.
//
//   1  everything else
//   2  AppendReply.lacks_space
//   3  PeerMessage.wall, LowWaterNotice, SnapshotHead.term_ends
//
// To clients all are the same.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "node/message.h"

namespace reel::wire {

struct Versions {
  std::uint32_t oldest = 1;
  std::uint32_t newest = 1;
  bool include(std::uint32_t version) const { return oldest <= version && version <= newest; }
  bool operator==(const Versions&) const = default;
};
// The least that a release speaks: its own version and that of the one before.
[[nodiscard]] constexpr Versions of_release(std::uint32_t newest) {
  return {newest > 1 ? newest - 1 : newest, newest};
}
// This program's. It keeps the first one, which clients name that were written for it.
inline constexpr Versions kVersions{1, 3};
// The first versions in which peers do so.
inline constexpr std::uint32_t kTellsOfSpace = 2;
inline constexpr std::uint32_t kTellsTime = 3;
inline constexpr std::uint32_t kTellsLowWater = 3;
inline constexpr std::uint32_t kTellsTermEnds = 3;

// The highest that both speak; 0: there is none.
[[nodiscard]] std::uint32_t agreed(Versions one, Versions other);
// Why there is none, and what to do.
[[nodiscard]] std::string disagreement(Versions node, Versions caller);

// Has this version all that the message says?
[[nodiscard]] bool knows(std::uint32_t version, const PeerMessage& message);
// The message as this version can say it; nothing: not at all.
[[nodiscard]] std::optional<PeerMessage> said_in(std::uint32_t version, PeerMessage message);

}  // namespace reel::wire
