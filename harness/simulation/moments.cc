#include "harness/simulation/moments.h"

namespace reel::harness {
namespace {

std::optional<Awaited> of_role(const node::NoteRole& role) {
  if (role.role == Role::candidate) return Awaited::campaign;
  if (role.role == Role::leader) return Awaited::leader_uncommitted;
  return std::nullopt;
}

std::optional<Awaited> of_append(const node::Node& node, const node::NoteAppended& appended) {
  const node::Group* group = node.group(appended.group);
  if (group == nullptr || group->core().role() != Role::follower) return std::nullopt;
  return Awaited::append_unsynced;
}

std::optional<Awaited> of_mark(std::string_view mark) {
  if (mark == "node.hands_over" || mark == "group.transfer_ordered") return Awaited::transfer;
  return std::nullopt;
}

}  // namespace

std::string_view name_of(Awaited moment) {
  switch (moment) {
    case Awaited::campaign: return "campaign";
    case Awaited::vote_unsynced: return "vote-unsynced";
    case Awaited::append_unsynced: return "append-unsynced";
    case Awaited::leader_uncommitted: return "leader-uncommitted";
    case Awaited::truncation: return "truncation";
    case Awaited::rebalance: return "rebalance";
    case Awaited::transfer: return "transfer";
    case Awaited::recovering: return "recovering";
    case Awaited::restoring: return "restoring";
  }
  return "?";
}

std::optional<Awaited> moment_of(const node::Node& node, const node::Note& note) {
  if (const auto* role = std::get_if<node::NoteRole>(&note)) return of_role(*role);
  if (std::holds_alternative<node::NoteHardState>(note)) return Awaited::vote_unsynced;
  if (const auto* appended = std::get_if<node::NoteAppended>(&note)) return of_append(node, *appended);
  if (std::holds_alternative<node::NoteTruncated>(note)) return Awaited::truncation;
  if (const auto* applied = std::get_if<node::NoteApplied>(&note)) {
    const bool cluster = applied->identity.kind == EntryKind::cluster;
    return cluster ? std::optional(Awaited::rebalance) : std::nullopt;
  }
  if (const auto* mark = std::get_if<node::NoteMark>(&note)) return of_mark(mark->name);
  if (std::holds_alternative<node::NoteBooted>(note)) {
    // The first life of a node is everybody's start.
    return node.stamp().incarnation.value > 1 ? std::optional(Awaited::recovering) : std::nullopt;
  }
  return std::nullopt;
}

std::optional<Awaited> moment_of(const node::Event& event) {
  const auto* request = std::get_if<node::Request>(&event);
  const bool restores = request != nullptr && call_in<RestoreCall>(request->body) != nullptr;
  return restores ? std::optional(Awaited::restoring) : std::nullopt;
}

std::vector<std::uint32_t> moment_skips_max() { return {16, 64, 1024, 8, 8, 32, 4, 8}; }

}  // namespace reel::harness
