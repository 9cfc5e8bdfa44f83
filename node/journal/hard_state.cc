#include <algorithm>

#include "io/ports/assert.h"
#include "io/ports/endian.h"
#include "node/journal/tables.h"

namespace reel::journal {
namespace {

constexpr std::size_t kHeadBytes = 8;
constexpr std::size_t kEntryBytes = 24;

}  // namespace

std::vector<std::byte> encode_hard_states(const std::map<GroupId, HardState>& states) {
  REEL_ASSERT(states.size() <= kHardStatesPerPage);
  std::vector<std::byte> content(kHeadBytes + states.size() * kEntryBytes);
  io::store(content.data(), static_cast<std::uint32_t>(states.size()));
  std::byte* to = content.data() + kHeadBytes;
  for (const auto& [group, state] : states) {
    io::store(to, group.value);
    io::store(to + 4, std::uint32_t{state.forgot ? 1u : 0u});
    io::store(to + 8, state.term.value);
    io::store(to + 16, state.vote.value);
    to += kEntryBytes;
  }
  return content;
}

std::optional<std::map<GroupId, HardState>> decode_hard_states(std::span<const std::byte> content) {
  if (content.size() < kHeadBytes || (content.size() - kHeadBytes) % kEntryBytes != 0) return std::nullopt;
  const std::size_t count = (content.size() - kHeadBytes) / kEntryBytes;
  if (io::load<std::uint32_t>(content.data()) != count || io::load<std::uint32_t>(content.data() + 4) != 0) {
    return std::nullopt;
  }
  std::map<GroupId, HardState> states;
  GroupId before(0);
  for (std::size_t i = 0; i < count; ++i) {
    const std::byte* at = content.data() + kHeadBytes + i * kEntryBytes;
    const GroupId group(io::load<std::uint32_t>(at));
    const auto forgot = io::load<std::uint32_t>(at + 4);
    if ((i > 0 && group <= before) || forgot > 1) return std::nullopt;
    before = group;
    const HardState state{Term(io::load<std::uint64_t>(at + 8)), NodeId(io::load<std::uint64_t>(at + 16)),
                          forgot == 1};
    if (group == GroupId(0) && state != HardState{{}, {}, true}) return std::nullopt;
    const bool is_life = group.value > kGroupsMax;
    if (is_life && (group.value > kGroupsMax + kPeersMax || forgot == 1 || state.vote == NodeId()))
      return std::nullopt;
    states.emplace_hint(states.end(), group, state);
  }
  return states;
}

HardStateTable::HardStateTable(const Stamp& stamp, const Rares& rare)
    : table_(node::DiskOwner::hard_state, PageKind::hard_state, stamp), rare_(rare) {}

void HardStateTable::recover(node::DiskQueue& out) { table_.recover(out); }
bool HardStateTable::recovered() const { return read_; }
std::optional<RecoveryError> HardStateTable::error() const { return table_.error(); }
bool HardStateTable::failed() const { return full_ || table_.failed(); }
std::uint64_t HardStateTable::saved() const { return saved_; }

void HardStateTable::read_pages() {
  pages_.resize(table_.pages());
  for (std::size_t page = 0; page < table_.pages(); ++page) {
    auto states = decode_hard_states(table_.content(page));
    bool sound = states.has_value();
    if (sound) {
      for (const auto& [group, state] : *states) sound = home_.emplace(group, page).second && sound;
      pages_[page] = std::move(*states);
    }
    if (sound) continue;
    return table_.refuse({RecoveryError::Code::inconsistent,
                          "hardstate: page " + std::to_string(page) + " makes no sense; " + kMakeAnew});
  }
  read_ = true;
}

HardState HardStateTable::get(GroupId group) const {
  auto home = home_.find(group);
  if (home == home_.end()) home = home_.find(kAnyGroup);
  return home == home_.end() ? HardState{} : pages_[home->second].at(home->first);
}

// First fit; a group never moves, so one page decides about it.
std::size_t HardStateTable::page_of(GroupId group) {
  if (const auto home = home_.find(group); home != home_.end()) return home->second;
  std::size_t page = 0;
  while (page < pages_.size() && pages_[page].size() == kHardStatesPerPage) ++page;
  while (page + 1 < pages_.size() && pages_[page + 1].size() < kHardStatesPerPage &&
         REEL_BUGGIFY(rare_, "hard_state.page_full", group.value, page)) {
    ++page;
  }
  if (page < pages_.size()) home_.emplace(group, page);
  return page;
}

std::uint64_t HardStateTable::save(GroupId group, const HardState& state) {
  REEL_ASSERT(read_ && group.value != 0);
  const HardState before = get(group);
  REEL_ASSERT(state.term >= before.term);
  REEL_ASSERT(state.term > before.term || before.vote.value == 0 || before.vote == state.vote);
  ++last_save_;
  const std::size_t page = page_of(group);
  if (page == pages_.size()) {
    full_ = true;  // then nothing is durable any more: the host sees failed()
    return last_save_;
  }
  pages_[page][group] = state;
  table_.put(page, encode_hard_states(pages_[page]));
  return last_save_;
}

void HardStateTable::trust_new_groups() {
  const auto home = home_.find(kAnyGroup);
  if (home == home_.end()) return;
  pages_[home->second].erase(kAnyGroup);
  table_.put(home->second, encode_hard_states(pages_[home->second]));
  home_.erase(home);
  ++last_save_;
}

std::map<NodeId, Incarnation> HardStateTable::lives() const {
  std::map<NodeId, Incarnation> lives;
  for (auto home = home_.upper_bound(GroupId(kGroupsMax)); home != home_.end(); ++home) {
    const HardState& stored = pages_[home->second].at(home->first);
    lives[stored.vote] = Incarnation(stored.term.value);
  }
  return lives;
}

void HardStateTable::save_life(NodeId peer, Incarnation life) {
  for (std::uint32_t i = 1; i <= kPeersMax; ++i) {
    const GroupId place(kGroupsMax + i);
    const auto home = home_.find(place);
    if (home != home_.end() && pages_[home->second].at(place).vote != peer) continue;
    const bool full =
        std::ranges::all_of(pages_, [](const auto& page) { return page.size() == kHardStatesPerPage; });
    if (home != home_.end() || !full) last_life_ = save(place, {Term(life.value), peer});
    return;
  }
}

void HardStateTable::pump(node::DiskQueue& out) {
  if (!read_ || full_) return;
  if (table_.pump(out)) in_round_ = last_save_;
}

void HardStateTable::on_disk(const io::DiskResult& result, node::DiskQueue& out) {
  table_.on_disk(result, out);
  if (!read_ && table_.recovered() && !table_.error()) read_pages();
  if (failed() || table_.round_running()) return;
  saved_ = in_round_;
  pump(out);
}

}  // namespace reel::journal
