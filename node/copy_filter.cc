#include "node/copy_filter.h"

#include <algorithm>

namespace reel::node {

bool CopyFilter::admits(NodeId to, const PeerBody& body, io::Instant now) {
  std::int64_t bytes = 0;
  if (const auto* archive = std::get_if<ArchiveReply>(&body)) {
    for (const Bytes& block : archive->blocks) bytes += std::ssize(block);
    return admits(to, Kind::archive, {archive->snapshot, archive->index, archive->block}, bytes, now);
  }
  const auto* bodies = std::get_if<FetchReply>(&body);
  if (bodies == nullptr || bodies->entries.empty()) return true;
  for (const Entry& entry : bodies->entries) bytes += entry.identity.size;
  return admits(to, Kind::bodies, {false, bodies->entries.front().identity.index, 0}, bytes, now);
}

bool CopyFilter::admits(NodeId to, Kind kind, const Beginning& beginning, std::int64_t bytes,
                        io::Instant now) {
  if (bytes <= kSmallBytes) return true;
  const auto [at, is_first] = last_.try_emplace({to, kind}, Last{beginning, bytes, now});
  if (is_first) return true;
  Last& last = at->second;
  const io::Duration takes = io::seconds(last.bytes) / last.bytes_per_s;
  const io::Duration passed = now - last.left_at;
  if (beginning == last.beginning) {
    if (passed < takes) return false;
    last.bytes_per_s = std::max(last.bytes_per_s / 2, kSlowestBytesPerS);
  } else if (passed < takes / 4 && !last.is_copy) {
    last.bytes_per_s = std::min(last.bytes_per_s * 2, kFastestBytesPerS);
  }
  last = {beginning, bytes, now, last.bytes_per_s, beginning == last.beginning};
  return true;
}

void CopyFilter::forget(NodeId peer) {
  std::erase_if(last_, [peer](const auto& one) { return one.first.first == peer; });
}

}  // namespace reel::node
