#include "harness/simulation/history_watch.h"

#include <algorithm>
#include <iterator>
#include <ranges>
#include <utility>

#include "harness/simulation/stopping.h"
#include "node/log/record.h"
#include "node/segments/block.h"

namespace reel::harness {
namespace {

constexpr std::uint32_t kRefusalsRepeated = 2;

// Of a segment, or of its successor.
std::optional<GroupId> group_of_segment(const std::string& file) {
  auto name = segments::name_from(file);
  if (!name) name = segments::successor_from(file);
  return name && name->kind == segments::FileKind::segment ? std::optional(name->group) : std::nullopt;
}

std::optional<segments::Seal> either_seal(const sim::Disk& disk, const io::FileEntry& file) {
  if (!segments::is_size_of_a_file(file.size)) return std::nullopt;
  for (const std::uint64_t offset : {std::uint64_t{0}, file.size - io::kSectorBytes}) {
    auto seal = segments::decode_seal(disk.peek(file.name, offset, io::kSectorBytes));
    if (seal && seal->offset == offset && seal->file_bytes == file.size) return std::move(*seal);
  }
  return std::nullopt;
}

// Those that a reader would find and accept, and that have a transaction of [from, to).
std::vector<segments::BlockHead> whole_blocks(const sim::Disk& disk, const io::FileEntry& file, TxnId from,
                                              TxnId to) {
  const auto has_any = [&](const auto& part) {
    return std::max(part.begin.next_id, from) < std::min(part.end.next_id, to);
  };
  const auto seal = either_seal(disk, file);
  if (!seal || !has_any(seal->summary)) return {};
  const auto index =
      segments::decode_index(*seal, disk.peek(file.name, seal->index_at(), seal->index_bytes()));
  if (!index) return {};
  std::vector<segments::BlockHead> whole;
  for (const segments::BlockPlace& place : *index) {
    const std::vector<std::byte> block = disk.peek(file.name, place.at, place.bytes);
    const auto head = segments::decode_block_head(block);
    if (head && head->checksum == place.head && has_any(*head) && segments::content_holds(*head, block))
      whole.push_back(*head);
  }
  return whole;
}

// The same of all other segments of that file's group, in order of their beginnings. Of damage that it has yet to find, a node cannot know.
std::vector<segments::BlockHead> whole_blocks_beside(const segments::Archive& archive, const sim::Disk& disk,
                                                     const std::string& file, TxnId from, TxnId to) {
  const GroupId group = group_of_segment(file).value();
  std::vector<segments::BlockHead> whole;
  for (const io::FileEntry& other : disk.files()) {
    if (other.name != file && group_of_segment(other.name) == group)
      std::ranges::copy(whole_blocks(disk, other, from, to), std::back_inserter(whole));
  }
  for (const segments::Summary& other : archive.files(group, segments::FileKind::segment)) {
    if (!archive.has_whole_segment(group, other.name().index, other.end.entry.index)) continue;
    segments::BlockHead& all = whole.emplace_back();
    all.begin = other.begin;
    all.end = other.end;
  }
  std::ranges::sort(whole, {}, [](const segments::BlockHead& block) { return block.begin.next_id; });
  return whole;
}

// Of this part of history, the first transaction from the mark on that none of the blocks has. They are in order of their beginnings.
template <class Part>
std::optional<TxnId> first_lacking(const Part& part, TxnId mark,
                                   const std::vector<segments::BlockHead>& blocks) {
  TxnId next = std::max(mark, part.begin.next_id);
  for (const segments::BlockHead& block : blocks) {
    if (block.begin.next_id <= next) next = std::max(next, block.end.next_id);
  }
  return next < part.end.next_id ? std::optional(next) : std::nullopt;
}

// From the log, as far as the node knows; or by the catch-up that has brought it, and has yet to end.
bool can_be_made_again(const segments::BlockHead& block, const raft::Core& core) {
  const auto is_within = [&](const raft::Fault& fault) {
    return block.begin.entry.index < fault.index && fault.index <= block.end.entry.index;
  };
  return block.end.entry.index > core.base().index && std::ranges::none_of(core.faults(), is_within);
}

}  // namespace

void HistoryWatch::Waits::on_mark(std::string_view name) {
  if (name == "group.disk_refuses_a_try") {
    was_refused = true;
    owes_a_try = ++refusals <= kRefusalsRepeated;
  } else if (name == "group.catch_up_waits_for_the_mender" || name == "group.journal_waits_for_the_mender") {
    any = true;
    was_refused = owes_a_try = false;
  } else if (name == "group.segment_mended") {
    was_refused = owes_a_try = false;
  }
}

void HistoryWatch::Waits::on_state_brought() {
  if (was_refused && !std::exchange(disk_recovered, true)) owes_a_try = true;
}

std::optional<model::Violation> HistoryWatch::on_step(const node::Node& node, const node::Effects& effects,
                                                      const sim::Disk& disk,
                                                      const cluster::ClusterState& cluster) {
  for (const node::Note& note : effects.notes) {
    if (auto found = on_note(note, disk, cluster)) return found;
  }
  for (GroupId id(1); const node::Group* group = node.group(id); ++id) {
    if (auto found = on_group(*group, effects, *node.archive(), cluster)) return found;
  }
  for (const io::DiskRequest& request : effects.disk.requests()) {
    if (!sim::changes_a_name(request.verb)) continue;
    if (auto found = on_name(node, request, disk, cluster)) return found;
  }
  return std::nullopt;
}

std::optional<model::Violation> HistoryWatch::on_group(const node::Group& group, const node::Effects& effects,
                                                       const segments::Archive& archive,
                                                       const cluster::ClusterState& cluster) {
  Partition& here = partition(group.id());
  if (!group.catching_up()) here.durable = group.core().durable_index();
  for (const raft::Fault& fault : group.core().faults()) {
    const auto at = std::ranges::lower_bound(here.entries, fault.index, {}, &Applied::entry);
    if (at != here.entries.end() && at->entry == fault.index) here.entries.erase(at);
  }
  if (const auto& catch_up = group.catching_up();
      catch_up && catch_up->has_snapshot() && !catch_up->found_snapshot())
    here.waits.on_state_brought();
  if (!std::exchange(here.installs, group.installs()) && here.installs && !here.waits.suffice()) {
    const Index packed = std::min(group.state().applied(), archive.reach(group.id()).entry.index);
    if (auto found = decides(group, packed, archive, cluster.low_water(group.id()))) return found;
  }
  if (here.lets_go == group.lets_go()) return std::nullopt;
  here.lets_go = group.lets_go();
  if (!here.lets_go) return std::nullopt;
  const bool cannot_wait =
      here.waits.suffice() && std::ranges::any_of(effects.notes, [](const node::Note& note) {
        return is_mark(note, "group.log_cannot_wait_for_the_mender");
      });
  return cannot_wait ? std::nullopt : decides(group, *here.lets_go, archive, cluster.low_water(group.id()));
}

HistoryWatch::Partition& HistoryWatch::partition(GroupId group) {
  if (partitions_.size() < group.value) partitions_.resize(group.value);
  return partitions_[group.value - 1];
}

std::optional<model::Violation> HistoryWatch::on_note(const node::Note& note, const sim::Disk& disk,
                                                      const cluster::ClusterState& cluster) {
  if (const auto* applied = std::get_if<node::NoteApplied>(&note)) {
    Partition& here = partition(applied->group);
    const TxnId first = std::exchange(here.next, applied->next);
    const bool is_base = applied->payload.size() == log::kEntryHeaderBytes;
    if (first >= here.next || is_base) return std::nullopt;
    here.entries.push_back({applied->identity.index, here.next});
    if (here.known.empty() || here.known.back().entry < applied->identity.index)
      here.known.push_back(here.entries.back());
  } else if (const auto* booted = std::get_if<node::NoteBooted>(&note)) {
    Partition& here = partition(booted->group);
    here = {.damaged_to = here.damaged_to, .known = std::move(here.known)};
    abandoned_.clear();
  } else if (const auto* restored = std::get_if<node::NoteRestored>(&note)) {
    partition(restored->group).next = restored->next;
    return lets_go(restored->group, restored->last.index, disk, cluster.low_water(restored->group));
  } else if (const auto* compacted = std::get_if<node::NoteCompacted>(&note)) {
    return lets_go(compacted->group, compacted->base.index, disk, cluster.low_water(compacted->group));
  } else if (const auto* mark = std::get_if<node::NoteMark>(&note);
             mark != nullptr && mark->group != GroupId()) {
    partition(mark->group).waits.on_mark(mark->name);
  }
  return std::nullopt;
}

std::optional<model::Violation> HistoryWatch::lets_go(GroupId group, Index last, const sim::Disk& disk,
                                                      TxnId mark) {
  Partition& here = partition(group);
  here.waits.was_refused = false;
  while (!here.known.empty() && here.known.front().entry <= last) here.known.pop_front();
  std::vector<Index> going;
  for (; !here.entries.empty() && here.entries.front().entry <= last; here.entries.pop_front()) {
    const auto& [entry, next] = here.entries.front();
    if (next > mark && entry > here.damaged_to && entry <= here.durable) going.push_back(entry);
  }
  if (going.empty() || disk.ever(sim::FaultKind::disk_lost_file)) return std::nullopt;
  const std::vector<io::FileEntry> files = disk.files();
  for (const io::FileEntry& file : files | std::views::reverse) {
    if (group_of_segment(file.name) != group) continue;
    const auto seal = either_seal(disk, file);
    const bool may_have_them = !seal && segments::name_from(file.name) && explains_damage(disk);
    std::erase_if(going, [&](Index entry) {
      return seal ? seal->summary.begin.entry.index < entry && entry <= seal->summary.end.entry.index
                  : may_have_them;
    });
    if (going.empty()) return std::nullopt;
  }
  return model::violation("history-loss", "a log lets go of what is in no segment; entry ", going.front(),
                          " of group ", group);
}

std::optional<model::Violation> HistoryWatch::decides(const node::Group& group, Index last,
                                                      const segments::Archive& archive, TxnId mark) {
  const std::deque<Applied>& known = partition(group.id()).known;
  const auto first = std::ranges::partition_point(
      known, [&](const Applied& one) { return one.next <= mark || one.entry < group.core().first_index(); });
  const auto end = std::ranges::upper_bound(known, last, {}, &Applied::entry);
  if (first >= end || archive.holds(group.id(), first->entry, std::prev(end)->entry)) return std::nullopt;
  // A catch-up cuts history where others do, and may have brought all that a broken file held.
  const auto is_kept = [&](const Applied& one) {
    return archive.has_whole_segment(group.id(), one.entry, one.entry);
  };
  if (std::all_of(first, end, is_kept)) return std::nullopt;
  return model::violation("history-loss", "a log does not wait until history has its entries; ", first->entry,
                          " to ", std::prev(end)->entry, " of group ", group.id());
}

std::optional<model::Violation> HistoryWatch::on_name(const node::Node& node, const io::DiskRequest& request,
                                                      const sim::Disk& disk,
                                                      const cluster::ClusterState& cluster) {
  const std::optional<GroupId> id = group_of_segment(request.name);
  if (!id) return std::nullopt;
  if (request.verb == io::DiskVerb::rename) abandoned_.erase(request.new_name);
  const std::vector<io::FileEntry> files = disk.files();
  const auto file = std::ranges::find(files, request.name, &io::FileEntry::name);
  if (file == files.end()) {
    heirs_.erase(request.name);
    abandoned_.erase(request.name);
    return std::nullopt;
  }
  const node::Group* const group = node.group(*id);
  if (request.verb != io::DiskVerb::remove || group == nullptr) return std::nullopt;
  const auto name = segments::name_from(request.name);
  if (name && node.archive()->free(*name)) abandoned_.insert(request.name);
  if (name ? abandoned_.contains(request.name) : !heirs_.contains(request.name)) return std::nullopt;
  return removes(*group, *node.archive(), *file, disk, cluster.low_water(*id));
}

std::optional<model::Violation> HistoryWatch::removes(const node::Group& group,
                                                      const segments::Archive& archive,
                                                      const io::FileEntry& file, const sim::Disk& disk,
                                                      TxnId mark) {
  std::vector<segments::BlockHead> going = whole_blocks(disk, file, mark, TxnId(UINT64_MAX));
  if (const auto seal = either_seal(disk, file); !seal || first_lacking(seal->summary, mark, going)) {
    Index& damaged_to = partition(group.id()).damaged_to;
    damaged_to = std::max(damaged_to, seal ? seal->summary.end.entry.index : group.core().last_index());
  }
  std::erase_if(going, [&](const auto& block) { return can_be_made_again(block, group.core()); });
  if (going.empty()) return std::nullopt;
  if (const auto name = segments::name_from(file.name)) heirs_.insert(text_of_successor(*name));
  const auto staying =
      whole_blocks_beside(archive, disk, file.name, going.front().begin.next_id, going.back().end.next_id);
  for (const segments::BlockHead& block : going) {
    if (const auto lost = first_lacking(block, mark, staying)) {
      return model::violation("history-loss",
                              "a node removes history that it could read, and has nowhere else; transaction ",
                              *lost, " of ", file.name);
    }
  }
  return std::nullopt;
}

}  // namespace reel::harness
