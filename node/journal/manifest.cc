#include <algorithm>

#include "io/ports/assert.h"
#include "io/ports/endian.h"
#include "node/journal/tables.h"
#include "node/raft/configuration_codec.h"

namespace reel::journal {
namespace {

constexpr std::size_t kEntryHeadBytes = 32;
// An entry without a base term keeps the size that earlier versions gave it, whose pages may be full.
constexpr std::size_t kBaseTermBytes = 8;
constexpr std::uint16_t kHasBaseTerm = 0x8000;  // beside the bytes of the configuration
static_assert(kManifestHeadBytes + kEntryHeadBytes + kBaseTermBytes + raft::kConfigurationBytesMax <=
              kPageContentMax);
static_assert(raft::kConfigurationBytesMax <= kInlineBytesMax);

std::uint32_t groups_min_of(std::span<const std::byte> content) {
  return io::load<std::uint32_t>(content.data() + 4);
}

std::vector<std::byte> join(const std::vector<Bytes>& entries, std::uint32_t groups_min) {
  std::vector<std::byte> content(kManifestHeadBytes);
  io::store(content.data(), static_cast<std::uint32_t>(entries.size()));
  io::store(content.data() + 4, groups_min);
  for (const Bytes& entry : entries) content.insert(content.end(), entry.data(), entry.data() + entry.size());
  return content;
}

}  // namespace

Bytes encode_manifest_entry(const StoredManifest& stored) {
  const Bytes configuration = raft::encode_configuration(stored.group.configuration);
  const bool has_base_term = stored.group.base_term != Term();
  std::vector<std::byte> out(kEntryHeadBytes + (has_base_term ? kBaseTermBytes : 0));
  io::store(out.data(), stored.group.group.value);
  io::store(out.data() + 4,
            static_cast<std::uint16_t>(configuration.size() | (has_base_term ? kHasBaseTerm : 0u)));
  io::store(out.data() + 6, stored.group.commit_tag);
  io::store(out.data() + 8, stored.group.first.value);
  io::store(out.data() + 16, stored.group.commit.value);
  io::store(out.data() + 24, stored.revision);
  if (has_base_term) io::store(out.data() + kEntryHeadBytes, stored.group.base_term.value);
  out.insert(out.end(), configuration.data(), configuration.data() + configuration.size());
  return Bytes::copy_of(out);
}

std::optional<std::vector<StoredManifest>> decode_manifests(std::span<const std::byte> content) {
  if (content.size() < kManifestHeadBytes) return std::nullopt;
  const auto count = io::load<std::uint32_t>(content.data());
  if (groups_min_of(content) > kGroupsMax) return std::nullopt;
  content = content.subspan(kManifestHeadBytes);
  std::vector<StoredManifest> entries;
  GroupId before(0);
  for (std::uint32_t i = 0; i < count; ++i) {
    if (content.size() < kEntryHeadBytes) return std::nullopt;
    const auto length = io::load<std::uint16_t>(content.data() + 4);
    const bool has_base_term = (length & kHasBaseTerm) != 0;
    const std::size_t head_bytes = kEntryHeadBytes + (has_base_term ? kBaseTermBytes : 0);
    const std::size_t configuration_bytes = length % kHasBaseTerm;
    if (head_bytes + configuration_bytes > content.size()) return std::nullopt;
    const auto configuration = raft::decode_configuration(content.subspan(head_bytes, configuration_bytes));
    StoredManifest stored;
    stored.group.group = GroupId(io::load<std::uint32_t>(content.data()));
    stored.group.first = Index(io::load<std::uint64_t>(content.data() + 8));
    stored.group.commit = Index(io::load<std::uint64_t>(content.data() + 16));
    stored.group.commit_tag = io::load<std::uint16_t>(content.data() + 6);
    stored.revision = io::load<std::uint64_t>(content.data() + 24);
    if (has_base_term)
      stored.group.base_term = Term(io::load<std::uint64_t>(content.data() + kEntryHeadBytes));
    if (has_base_term && (stored.group.base_term == Term() || stored.group.first <= Index(1)))
      return std::nullopt;
    const bool sound = configuration && stored.group.group > before && stored.group.first.value > 0 &&
                       stored.revision > 0 && stored.revision < UINT64_MAX;
    if (!sound) return std::nullopt;
    before = stored.group.group;
    stored.group.configuration = *configuration;
    entries.push_back(std::move(stored));
    content = content.subspan(head_bytes + configuration_bytes);
  }
  if (!content.empty()) return std::nullopt;
  return entries;
}

std::uint32_t groups_max(const Options& options, const raft::Configuration& configuration) {
  const std::size_t entry =
      encode_manifest_entry({1, {GroupId(1), Index(1), Index(), configuration}}).size() + kBaseTermBytes;
  const std::size_t in_manifest = (kPageContentMax - kManifestHeadBytes) / entry * options.manifest_pages;
  const std::size_t in_hard_states = kHardStatesPerPage * options.hard_state_pages - kPeersMax;
  return static_cast<std::uint32_t>(std::min<std::size_t>({kGroupsMax, in_manifest, in_hard_states}));
}

Manifest::Manifest(const Stamp& stamp, const Rares& rare)
    : table_(node::DiskOwner::manifest, PageKind::manifest, stamp), rare_(rare) {}

void Manifest::recover(node::DiskQueue& out) { table_.recover(out); }
bool Manifest::recovered() const { return read_; }
std::optional<RecoveryError> Manifest::error() const { return table_.error(); }
bool Manifest::failed() const { return full_ || table_.failed(); }
const std::map<GroupId, GroupManifest>& Manifest::groups() const { return groups_; }

void Manifest::read_pages() {
  pages_.resize(table_.pages());
  for (std::size_t page = 0; page < table_.pages(); ++page) {
    auto entries = decode_manifests(table_.content(page));
    if (!entries) {
      return table_.refuse({RecoveryError::Code::inconsistent,
                            "manifest: page " + std::to_string(page) + " makes no sense; " + kMakeAnew});
    }
    groups_min_ = std::max(groups_min_, groups_min_of(table_.content(page)));
    for (StoredManifest& stored : *entries) {
      const GroupId group = stored.group.group;
      revision_ = std::max(revision_, stored.revision);
      pages_[page].emplace(group, Stored{stored.revision, encode_manifest_entry(stored)});
      const auto [home, fresh] = home_.try_emplace(group, page);
      if (!fresh) {  // a crash came between the two steps of a move
        const bool newer = stored.revision > pages_[home->second].at(group).revision;
        moved_.emplace_back(newer ? home->second : page, group);
        if (!newer) continue;
        home->second = page;
      }
      groups_[group] = std::move(stored.group);
    }
  }
  begin_round();  // all that was read is durable: of two copies the older can go
  if (groups_in_round_ < groups_min_) {
    return table_.refuse(
        {RecoveryError::Code::inconsistent,
         "manifest: partition " + std::to_string(groups_in_round_) + " is missing; " + kMakeAnew});
  }
  read_ = true;
}

void Manifest::begin_round() {
  moved_in_round_ = std::exchange(moved_, {});
  while (groups_.contains(GroupId(groups_in_round_ + 1))) ++groups_in_round_;
}

// Puts a group into a page if it fits there beside the others.
bool Manifest::place(std::size_t page, GroupId group, const Stored& stored) {
  std::size_t bytes = kManifestHeadBytes + stored.encoded.size();
  for (const auto& [other, entry] : pages_[page]) {
    if (other != group) bytes += entry.encoded.size();
  }
  if (bytes > kPageContentMax) return false;
  pages_[page][group] = stored;
  put(page);
  return true;
}

// Likewise, into one that is neither its home nor an older place that is still to be cleared.
bool Manifest::move_to(std::size_t page, GroupId group, const Stored& stored) {
  if (pages_[page].contains(group) || !place(page, group, stored)) return false;
  const auto [home, fresh] = home_.try_emplace(group, page);
  if (!fresh) moved_.emplace_back(std::exchange(home->second, page), group);
  return true;
}

void Manifest::put(std::size_t page) {
  std::vector<Bytes> entries;
  for (const auto& [group, entry] : pages_[page]) entries.push_back(entry.encoded);
  table_.put(page, join(entries, groups_min_));
}

std::uint64_t Manifest::update(const GroupManifest& group) {
  REEL_ASSERT(read_ && group.group.value != 0 && group.first.value > 0);
  groups_[group.group] = group;
  const Stored stored{revision_ + 1, encode_manifest_entry({revision_ + 1, group})};
  ++revision_;
  if (REEL_BUGGIFY(rare_, "manifest.page_full", revision_) &&
      move_to(revision_ % pages_.size(), group.group, stored))
    return revision_;
  const auto home = home_.find(group.group);
  if (home != home_.end() && place(home->second, group.group, stored)) return revision_;
  for (std::size_t page = 0; page < pages_.size(); ++page) {
    if (move_to(page, group.group, stored)) return revision_;
  }
  full_ = true;  // then nothing is durable any more: the host sees failed()
  return revision_;
}

void Manifest::pump(node::DiskQueue& out) {
  if (!read_ || full_) return;
  if (!table_.pump(out)) return;
  in_round_ = revision_;
  begin_round();
}

void Manifest::on_disk(const io::DiskResult& result, node::DiskQueue& out) {
  table_.on_disk(result, out);
  if (!read_ && table_.recovered() && !table_.error()) read_pages();
  if (!read_ || failed() || table_.round_running()) return;
  saved_ = in_round_;
  for (const auto& [page, group] : moved_in_round_) {
    groups_min_ = groups_in_round_;
    pages_[page].erase(group);
    put(page);
  }
  moved_in_round_.clear();
  pump(out);
}

}  // namespace reel::journal
