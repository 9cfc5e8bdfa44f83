#include "harness/simulation/rest_watch.h"

#include <algorithm>

namespace reel::harness {
namespace {

// A removed file takes its space as long as it is open, and a process has only so many descriptors.
std::optional<std::string> leak_among(std::vector<std::string> open, std::size_t sealed_max) {
  // The driver has its own of the superblock, once in a life.
  const auto of_the_driver = std::ranges::find(open, table_name(journal::PageKind::superblock));
  if (of_the_driver != open.end()) open.erase(of_the_driver);
  std::ranges::sort(open);
  if (!open.empty() && open.front().empty()) return "a node keeps a removed file open";
  if (const auto twice = std::ranges::adjacent_find(open); twice != open.end())
    return "a node has a file open twice; " + *twice;
  std::erase_if(open, [](const std::string& name) { return !segments::name_from(name); });
  if (open.size() > sealed_max)
    return "a node has more sealed files open than it may; " + std::to_string(open.size());
  return std::nullopt;
}

}  // namespace

// A journal cannot give back the file in use, nor those that are ready or spare; a rare branch makes one more.
std::uint64_t RestWatch::bytes_kept_by(const journal::Options& journal) {
  return journal.file_bytes * (2 + journal.files_ahead + journal.spare_files_max);
}

void RestWatch::on_step(const node::Node& node, const node::Effects& effects, io::Instant now) {
  Seen& seen = nodes_[node.stamp().node];
  if (seen.life != node.stamp().incarnation) {
    // Who serves may be in the middle of a round.
    seen = {node.stamp().incarnation, node.status().verified_rounds + (node.ready() ? 2 : 1), now, now};
  }
  if (!seen.journal_file && node.ready()) seen.journal_file = node.journal_file();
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
  for (GroupId id(1); const node::Group* group = node.group(id); ++id) {
    if (group->footprint().asks > 0)
      return "a node does not get done with what another has asked; in group " + std::to_string(id.value);
  }
  if (status.journal_bytes > std::max(node.options().journal_bytes_max, journal_bytes_kept_))
    return "a journal stays larger than it may; " + std::to_string(status.journal_bytes) + " bytes";
  for (const io::FileEntry& file : disk.files()) {
    const auto name = segments::name_from(file.name);
    if (name ? node.archive()->free(*name) : segments::successor_from(file.name).has_value())
      return "a node keeps a file that it does not know; " + file.name;
  }
  return leak_among(disk.open_files(), node.options().archive.files_open_max);
}

}  // namespace reel::harness
