#include "io/wire/versions.h"

#include <algorithm>

namespace reel::wire {
namespace {

std::string text_of(Versions versions) {
  if (versions.oldest == versions.newest) return "version " + std::to_string(versions.newest);
  return "versions " + std::to_string(versions.oldest) + " to " + std::to_string(versions.newest);
}

}  // namespace

std::uint32_t agreed(Versions one, Versions other) {
  const std::uint32_t highest = std::min(one.newest, other.newest);
  return highest >= std::max(one.oldest, other.oldest) ? highest : 0;
}

std::string disagreement(Versions node, Versions caller) {
  return "the node speaks " + text_of(node) + " of the protocol, and its caller " + text_of(caller) +
         ": upgrade the older one, a release at a time";
}

bool knows(std::uint32_t version, const PeerMessage& message) {
  if (version < kTellsTime && message.wall.ns != 0) return false;
  if (version < kTellsLowWater && std::holds_alternative<LowWaterNotice>(message.body)) return false;
  const auto* archive = std::get_if<ArchiveReply>(&message.body);
  if (version < kTellsTermEnds && archive != nullptr && archive->head && !archive->head->term_ends.empty())
    return false;
  if (version >= kTellsOfSpace) return true;
  const auto* reply = std::get_if<AppendReply>(&message.body);
  return reply == nullptr || !reply->lacks_space;
}

std::optional<PeerMessage> said_in(std::uint32_t version, PeerMessage message) {
  if (version < kTellsLowWater && std::holds_alternative<LowWaterNotice>(message.body)) return std::nullopt;
  auto* reply = std::get_if<AppendReply>(&message.body);
  if (version < kTellsOfSpace && reply != nullptr) reply->lacks_space = false;
  auto* archive = std::get_if<ArchiveReply>(&message.body);
  if (version < kTellsTermEnds && archive != nullptr && archive->head) archive->head->term_ends.clear();
  if (version < kTellsTime) message.wall = {};
  return message;
}

}  // namespace reel::wire
