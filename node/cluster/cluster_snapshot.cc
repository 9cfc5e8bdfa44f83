#include "node/cluster/cluster_snapshot.h"

#include <algorithm>
#include <utility>

#include "io/ports/assert.h"
#include "io/ports/endian.h"
#include "node/raft/configuration_codec.h"

namespace reel::cluster {
namespace {

using io::load;
using io::store;

constexpr std::size_t kHeaderBytes = 48;
constexpr std::size_t kRemovedEpochBytes = 8;
constexpr std::uint32_t kHasRemovedEpoch = 1u << 31;
constexpr std::size_t kHeadBytes = 8;  // of a configuration or a reader group
constexpr std::size_t kHistoryBytes = 32;
constexpr std::size_t kHistoryBeforeBytes = 8;
constexpr std::size_t kMemberBytes = 24;
constexpr std::size_t kShareBytes = 48;

// Room for one more item; zeros.
std::byte* add(std::vector<std::byte>& out, std::size_t bytes) {
  out.resize(out.size() + bytes);
  return out.data() + out.size() - bytes;
}

void store_member(std::byte* at, const MemberId& member) {
  store(at, member.high);
  store(at + 8, member.low);
}

void store_limits(std::byte* at, const HistoryLimits& limits) {
  store(at, limits.bytes_max);
  store(at + 8, age_bits(limits));
}
HistoryLimits load_limits(const std::byte* at) {
  HistoryLimits limits;
  limits.bytes_max = load<std::uint64_t>(at);
  set_age_bits(limits, load<std::uint64_t>(at + 8));
  return limits;
}

MemberId load_member(const std::byte* at) { return {load<std::uint64_t>(at), load<std::uint64_t>(at + 8)}; }

}  // namespace

// ---- as a state machine

ClusterState::Snapshot ClusterState::snapshot() const { return items_of(ClusterSaver(*this)); }
std::uint64_t ClusterState::snapshot_bytes_max() const { return ClusterSaver(*this).bytes_bound(); }
std::size_t ClusterState::wants() { return restored_ ? 0 : loader().wants(); }

ClusterLoader& ClusterState::loader() {
  if (!loader_) loader_ = std::make_shared<ClusterLoader>();
  return *loader_;
}

std::string_view ClusterState::take(std::span<const std::byte> bytes) {
  const std::string_view wrong = loader().take(bytes);
  if (!wrong.empty() || loader_->wants() > 0) return wrong;
  *this = loader_->finish();
  restored_ = true;
  return {};
}

// ---- writing

ClusterSaver::ClusterSaver(const ClusterState& state)
    : state_(state),
      created_(state.created_.begin()),
      history_(state.histories_.begin()),
      next_group_(state.groups_.begin()) {}

std::uint64_t ClusterSaver::bytes_bound() const {
  std::uint64_t bytes = kHeaderBytes + state_.created_.size() * (kHeadBytes + raft::kConfigurationBytesMax) +
                        state_.histories_.size() * (kHistoryBytes + kHistoryBeforeBytes);
  if (state_.removed_epoch_ != Epoch()) bytes += kRemovedEpochBytes;
  for (const auto& [name, group] : state_.groups_) {
    bytes += kHeadBytes + name.size() + group.members().size() * kMemberBytes +
             group.shares().size() * kShareBytes;
  }
  return bytes;
}

bool ClusterSaver::done() const {
  return begun_ && created_ == state_.created_.end() && history_ == state_.histories_.end() &&
         group_ == nullptr && next_group_ == state_.groups_.end();
}

void ClusterSaver::write(std::vector<std::byte>& out) {
  REEL_ASSERT(!done());
  if (!begun_) {
    write_header(out);
  } else if (created_ != state_.created_.end()) {
    write_configuration(out);
  } else if (history_ != state_.histories_.end()) {
    write_history(out);
  } else if (group_ == nullptr) {
    write_group(out);
  } else if (member_ != group_->members().end()) {
    write_member(out);
  } else {
    write_share(out);
  }
}

void ClusterSaver::write_header(std::vector<std::byte>& out) {
  std::byte* at = add(out, kHeaderBytes);
  store(at, state_.partitions_);
  store(at + 4, state_.created_from_);
  store(at + 8, static_cast<std::uint32_t>(state_.created_.size()));
  const bool removed = state_.removed_epoch_ != Epoch();
  store(at + 12, static_cast<std::uint32_t>(state_.groups_.size()) | (removed ? kHasRemovedEpoch : 0));
  store(at + 16, state_.digest_);
  store_limits(at + 24, state_.limits_);
  store(at + 40, static_cast<std::uint32_t>(state_.histories_.size()));
  store(at + 44, state_.forced_at_s_);
  if (removed) store(add(out, kRemovedEpochBytes), state_.removed_epoch_.value);
  begun_ = true;
}

void ClusterSaver::write_configuration(std::vector<std::byte>& out) {
  const auto& [last_group, configuration] = *created_++;
  const Bytes body = raft::encode_configuration(configuration);
  std::byte* at = add(out, kHeadBytes);
  store(at, last_group.value);
  store(at + 4, static_cast<std::uint32_t>(body.size()));
  out.insert(out.end(), body.data(), body.data() + body.size());
}

void ClusterSaver::write_history(std::vector<std::byte>& out) {
  const auto& [group, history] = *history_++;
  std::byte* at = add(out, kHistoryBytes);
  store(at, group.value);
  const HistoryLimits limits = history.limits.value_or(HistoryLimits());
  const bool before = limits.before > TxnId();
  store(at + 4, std::uint32_t{(history.limits ? 1u : 0u) | (before ? 2u : 0u)});
  store_limits(at + 8, limits);
  store(at + 24, history.low_water.value);
  if (before) store(add(out, kHistoryBeforeBytes), limits.before.value);
}

void ClusterSaver::write_group(std::vector<std::byte>& out) {
  const auto& [name, group] = *next_group_++;
  REEL_ASSERT(!group.shares().empty() && group.shares().size() == state_.partitions_);
  group_ = &group;
  member_ = group.members().begin();
  share_ = 0;
  std::byte* at = add(out, kHeadBytes);
  store(at, static_cast<std::uint32_t>(group.members().size()));
  store(at + 4, static_cast<std::uint32_t>(name.size()));
  const auto bytes = std::as_bytes(std::span(name));
  out.insert(out.end(), bytes.begin(), bytes.end());
}

void ClusterSaver::write_member(std::vector<std::byte>& out) {
  const auto& [member, patience] = *member_++;
  std::byte* at = add(out, kMemberBytes);
  store_member(at, member);
  store(at + 16, static_cast<std::uint64_t>(patience.ns));
}

void ClusterSaver::write_share(std::vector<std::byte>& out) {
  const ReaderGroup::Share& share = group_->shares()[share_];
  std::byte* at = add(out, kShareBytes);
  store_member(at, share.owner);
  store_member(at + 16, share.heir);
  store(at + 32, share.epoch.value);
  store(at + 40, share.next.value);
  if (++share_ == group_->shares().size()) group_ = nullptr;
}

// ---- reading

ClusterLoader::Item ClusterLoader::next_item() const {
  if (!begun_) return Item::header;
  if (removed_epoch_) return Item::removed_epoch;
  if (body_bytes_ > 0) return configurations_ > 0 ? Item::configuration_body : Item::name;
  if (configurations_ > 0) return Item::configuration;
  if (history_before_) return Item::history_before;
  if (histories_ > 0) return Item::history;
  if (members_ > 0) return Item::member;
  if (shares_ > 0) return Item::share;
  return groups_ > 0 ? Item::group : Item::end;
}

std::size_t ClusterLoader::wants() const {
  switch (next_item()) {
    case Item::header: return kHeaderBytes;
    case Item::removed_epoch: return kRemovedEpochBytes;
    case Item::configuration:
    case Item::group: return kHeadBytes;
    case Item::configuration_body:
    case Item::name: return body_bytes_;
    case Item::history: return kHistoryBytes;
    case Item::history_before: return kHistoryBeforeBytes;
    case Item::member: return kMemberBytes;
    case Item::share: return kShareBytes;
    case Item::end: break;
  }
  return 0;
}

std::string_view ClusterLoader::take(std::span<const std::byte> item) {
  REEL_ASSERT(!item.empty() && item.size() == wants());
  switch (next_item()) {
    case Item::header: return take_header(item.data());
    case Item::removed_epoch: return take_removed_epoch(item.data());
    case Item::configuration: return take_configuration(item.data());
    case Item::configuration_body: return take_configuration_body(item);
    case Item::history: return take_history(item.data());
    case Item::history_before: return take_history_before(item.data());
    case Item::group: return take_group(item.data());
    case Item::name: return take_name(item);
    case Item::member: return take_member(item.data());
    case Item::share: return take_share(item.data());
    case Item::end: break;
  }
  return "bytes behind the end";
}

ClusterState ClusterLoader::finish() {
  REEL_ASSERT(wants() == 0);
  return std::move(state_);
}

std::string_view ClusterLoader::take_header(const std::byte* at) {
  state_.partitions_ = load<std::uint32_t>(at);
  state_.created_from_ = load<std::uint32_t>(at + 4);
  configurations_ = load<std::uint32_t>(at + 8);
  groups_ = load<std::uint32_t>(at + 12);
  removed_epoch_ = (groups_ & kHasRemovedEpoch) != 0;
  groups_ &= ~kHasRemovedEpoch;
  state_.digest_ = load<std::uint64_t>(at + 16);
  state_.limits_ = load_limits(at + 24);
  histories_ = load<std::uint32_t>(at + 40);
  begun_ = true;
  const std::uint32_t partitions = state_.partitions_;
  if (partitions > kGroupsMax) return "state with too many partitions";
  const std::uint32_t from = state_.created_from_;
  if ((from == 0) != (configurations_ == 0) || from > partitions ||
      configurations_ > partitions - from + (from > 0 ? 1 : 0)) {
    return "state with an impossible number of configurations";
  }
  if (groups_ > kReaderGroupsMax || groups_ * std::uint64_t{partitions} > kReaderSharesMax ||
      (groups_ > 0 && partitions == 0)) {
    return "state with too many reader groups";
  }
  state_.forced_at_s_ = load<std::uint32_t>(at + 44);
  if (histories_ > partitions) return "state with too many limits of history";
  return {};
}

std::string_view ClusterLoader::take_removed_epoch(const std::byte* at) {
  state_.removed_epoch_ = Epoch(load<std::uint64_t>(at));
  removed_epoch_ = false;
  if (state_.removed_epoch_ == Epoch()) return "removed reader group that never had a member";
  return {};
}

std::string_view ClusterLoader::take_configuration(const std::byte* at) {
  last_group_ = GroupId(load<std::uint32_t>(at));
  body_bytes_ = load<std::uint32_t>(at + 4);
  const std::uint32_t before =
      state_.created_.empty() ? state_.created_from_ - 1 : state_.created_.rbegin()->first.value;
  if (last_group_.value <= before || last_group_.value > state_.partitions_) {
    return "configurations out of order";
  }
  if (body_bytes_ == 0 || body_bytes_ > raft::kConfigurationBytesMax)
    return "configuration of impossible size";
  return {};
}

std::string_view ClusterLoader::take_configuration_body(std::span<const std::byte> item) {
  auto configuration = raft::decode_configuration(item);
  if (!configuration) return "configuration that cannot be read";
  state_.created_.emplace_hint(state_.created_.end(), last_group_, std::move(*configuration));
  body_bytes_ = 0;
  --configurations_;
  return {};
}

std::string_view ClusterLoader::take_history(const std::byte* at) {
  const GroupId group(load<std::uint32_t>(at));
  const auto flags = load<std::uint32_t>(at + 4);
  const HistoryLimits limits = load_limits(at + 8);
  ClusterState::History history{{}, TxnId(load<std::uint64_t>(at + 24))};
  history_before_ = flags == 3;
  if (flags == 1 || history_before_) history.limits = limits;
  const GroupId before = state_.histories_.empty() ? GroupId() : state_.histories_.rbegin()->first;
  if (group <= before || group.value > state_.partitions_) return "histories out of order";
  if (flags > 3 || flags == 2 || (flags == 0 && limits != HistoryLimits()) || history.says_nothing()) {
    return "history with impossible limits";
  }
  state_.histories_.emplace_hint(state_.histories_.end(), group, history);
  --histories_;
  return {};
}

std::string_view ClusterLoader::take_history_before(const std::byte* at) {
  const TxnId before(load<std::uint64_t>(at));
  history_before_ = false;
  if (before == TxnId()) return "history with impossible limits";
  state_.histories_.rbegin()->second.limits->before = before;
  return {};
}

std::string_view ClusterLoader::take_group(const std::byte* at) {
  members_ = load<std::uint32_t>(at);
  body_bytes_ = load<std::uint32_t>(at + 4);
  --groups_;
  if (members_ > kReaderGroupMembersMax) return "reader group with too many members";
  if (body_bytes_ == 0 || body_bytes_ > kReaderGroupNameBytesMax)
    return "reader group with an impossible name";
  return {};
}

std::string_view ClusterLoader::take_name(std::span<const std::byte> item) {
  std::string name(reinterpret_cast<const char*>(item.data()), item.size());
  if (!is_reader_group_name(name)) return "reader group with an impossible name";
  if (!state_.groups_.empty() && state_.groups_.rbegin()->first >= name) return "reader groups out of order";
  group_ = &state_.groups_.try_emplace(std::move(name)).first->second;
  group_->shares_.reserve(state_.partitions_);
  shares_ = state_.partitions_;
  loads_.clear();
  body_bytes_ = 0;
  return {};
}

std::string_view ClusterLoader::take_member(const std::byte* at) {
  const MemberId member = load_member(at);
  const auto patience = load<std::uint64_t>(at + 16);
  if (member == MemberId() || (!loads_.empty() && member <= loads_.back().member)) {
    return "members out of order";
  }
  if (patience > static_cast<std::uint64_t>(kReaderPatienceMax.ns)) return "member with too much patience";
  group_->members_.emplace_hint(group_->members_.end(), member,
                                io::nanoseconds(static_cast<std::int64_t>(patience)));
  loads_.push_back({member, 0});
  --members_;
  return {};
}

std::string_view ClusterLoader::take_share(const std::byte* at) {
  const ReaderGroup::Share share{load_member(at), load_member(at + 16), Epoch(load<std::uint64_t>(at + 32)),
                                 TxnId(load<std::uint64_t>(at + 40))};
  const GroupId group(static_cast<std::uint32_t>(group_->shares_.size() + 1));
  if (share.next < state_.low_water(group)) return "reader group that needs what is dropped";
  const bool waits = share.heir != MemberId();
  if (loads_.empty()) {
    if (share.owner != MemberId() || waits) return "partition of somebody who is no member";
  } else {
    Load* load = load_of(waits ? share.heir : share.owner);
    if (load == nullptr || load_of(share.owner) == nullptr) return "partition of somebody who is no member";
    if (share.heir == share.owner || share.epoch == Epoch(0)) return "partition that was never handed over";
    ++load->shares;
  }
  group_->shares_.push_back(share);
  if (waits) ++group_->waiting_;
  if (--shares_ == 0 && !is_balanced()) return "reader group whose members do not share alike";
  return {};
}

ClusterLoader::Load* ClusterLoader::load_of(const MemberId& member) {
  const auto it =
      std::lower_bound(loads_.begin(), loads_.end(), member,
                       [](const Load& load, const MemberId& wanted) { return load.member < wanted; });
  return it != loads_.end() && it->member == member ? &*it : nullptr;
}

// As ReaderGroup::assign() leaves them, and nothing but that changes who is to have what.
bool ClusterLoader::is_balanced() const {
  return std::all_of(loads_.begin(), loads_.end(), [this](const Load& load) {
    const std::size_t least = state_.partitions_ / loads_.size();
    return load.shares == least || (load.shares == least + 1 && state_.partitions_ % loads_.size() != 0);
  });
}

}  // namespace reel::cluster
