#include "harness/simulation/rest_watch.h"

#include <algorithm>

namespace reel::harness {

// A journal cannot give back the file in use, nor those that are ready or spare; a rare branch makes one more.
RestWatch::RestWatch(const node::NodeOptions& options, bool rare_branches)
    : journal_bytes_max_(std::max(
          options.journal_bytes_max,
          options.journal.file_bytes * (2 + options.journal.files_ahead + options.journal.spare_files_max))),
      may_write_(rare_branches) {}

void RestWatch::on_step(const node::Node& node, const node::Effects& effects, io::Instant now) {
  Seen& seen = nodes_[node.stamp().node];
  if (seen.life != node.stamp().incarnation) {
    // Who serves may be in the middle of a round.
    seen = {node.stamp().incarnation, node.status().verified_rounds + (node.ready() ? 2 : 1), now, now};
  }
  if (std::ranges::any_of(effects.disk.requests(), sim::changes_something, &io::DiskRequest::verb))
    seen.wrote_at = now;
  for (const node::Send& send : effects.sends) {
    for (const PeerMessage& message : send.batch.messages) {
      if (std::holds_alternative<ArchiveRequest>(message.body)) seen.asked_at = now;
    }
  }
}

std::optional<std::string> RestWatch::unrest(const node::Node& node, const sim::Disk& disk,
                                             io::Instant now) const {
  const StatusResult status = node.status();
  const auto seen = nodes_.find(status.node);
  if (seen == nodes_.end() || status.verified_rounds < seen->second.rounds_due)
    return "a scrubber does not end its round";
  if (status.health.disk != DiskCondition::ok) return "a node is not whole; its disk: " + status.disk;
  if (!may_write_ && now - seen->second.wrote_at < kStill) return "a node keeps writing";
  if (now - seen->second.asked_at < kStill) return "a node keeps asking for history";
  if (status.journal_bytes > journal_bytes_max_)
    return "a journal stays larger than it may; " + std::to_string(status.journal_bytes) + " bytes";
  for (const io::FileEntry& file : disk.files()) {
    const auto name = segments::name_from(file.name);
    if (name ? node.archive()->free(*name) : segments::successor_from(file.name).has_value())
      return "a node keeps a file that it does not know; " + file.name;
  }
  return std::nullopt;
}

}  // namespace reel::harness
