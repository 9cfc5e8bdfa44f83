#include "node/state_snapshot.h"

#include <algorithm>
#include <utility>

#include "io/ports/assert.h"
#include "io/ports/endian.h"

namespace reel::node {
namespace {

constexpr std::uint16_t kVersion = 1;
constexpr std::uint16_t kWithCluster = 1;
constexpr std::uint16_t kWithBase = 2;
constexpr std::uint16_t kWithBaseIndex = 4;
constexpr std::size_t kHeaderBytes = 8;
constexpr std::size_t kItemSizeBytes = sizeof(std::uint32_t);

std::string described(std::string_view machine) {
  return machine.empty() ? "no state machine" : "the state machine '" + std::string(machine) + "'";
}

std::vector<std::byte> header_of(int parts, std::string_view machine) {
  std::vector<std::byte> header(kHeaderBytes + machine.size());
  io::store(header.data(), kVersion);
  io::store(header.data() + 2, static_cast<std::uint16_t>(parts));
  io::store(header.data() + 4, static_cast<std::uint32_t>(machine.size()));
  std::ranges::copy(std::as_bytes(std::span(machine)), header.data() + kHeaderBytes);
  return header;
}

}  // namespace

// ---- writing

StateSaver::StateSaver(const log::LogState& log, const cluster::ClusterState* cluster,
                       const StateMachine* machine) {
  const std::string name = machine == nullptr ? "" : machine->name();
  REEL_CHECK(name.empty() == (machine == nullptr) && name.size() <= kMachineNameBytesMax);
  item_ = header_of((cluster != nullptr ? kWithCluster : 0) | (log.base() != log::Base() ? kWithBase : 0) |
                        (log.base().index != Index() ? kWithBaseIndex : 0),
                    name);
  bytes_bound_ = item_.size();
  const BuiltInMachine* const built_in[] = {&log, cluster};
  for (const BuiltInMachine* part : built_in) {
    if (part == nullptr) continue;
    parts_.push_back({.items = part->snapshot()});
    bytes_bound_ += part->snapshot_bytes_max();
  }
  if (machine == nullptr) return;
  measured_ = machine->snapshot();
  parts_.push_back({.items = machine->snapshot(), .with_sizes = true});
  bytes_bound_ += kItemSizeBytes;
}

bool StateSaver::measure(std::size_t bytes_max) {
  for (std::size_t bytes = 0; measured_ && bytes < bytes_max;) {
    const auto item = measured_();
    if (!item) {
      measured_ = nullptr;
      break;
    }
    bytes += kItemSizeBytes + item->size();
    bytes_bound_ += kItemSizeBytes + item->size();
  }
  return !measured_;
}

std::uint64_t StateSaver::bytes_bound() const {
  REEL_ASSERT(!measured_);
  return bytes_bound_;
}

void StateSaver::next(std::vector<std::byte>& out, std::size_t bytes_max) {
  REEL_ASSERT(!done() && !measured_ && bytes_max > 0);
  while (bytes_max > 0 && !done()) {
    const auto told = std::span(item_).subspan(item_at_, std::min(bytes_max, item_.size() - item_at_));
    out.insert(out.end(), told.begin(), told.end());
    bytes_max -= told.size();
    item_at_ += told.size();
    if (item_at_ == item_.size()) fetch();
  }
}

// An item ahead, so that the end is known with the last byte.
void StateSaver::fetch() {
  item_.clear();
  item_at_ = 0;
  while (item_.empty() && !parts_.empty()) {
    const auto item = parts_.front().items();
    REEL_CHECK(!item || (!item->empty() && item->size() <= kMachineItemBytesMax));
    if (parts_.front().with_sizes) {
      item_.resize(kItemSizeBytes);
      io::store(item_.data(), static_cast<std::uint32_t>(item ? item->size() : 0));
    }
    if (item) {
      item_.insert(item_.end(), item->span().begin(), item->span().end());
    } else {
      parts_.erase(parts_.begin());
    }
  }
}

// ---- reading

StateLoader::StateLoader(const StateKind& kind)
    : state_(kind.begin()), passes_over_machine_(kind.passes_over_machine) {}

BuiltInMachine* StateLoader::next_part() {
  if (state_.log.wants() > 0) return &state_.log;
  return state_.cluster && state_.cluster->wants() > 0 ? &*state_.cluster : nullptr;
}

std::size_t StateLoader::wants() {
  switch (step_) {
    case Step::header: return kHeaderBytes;
    case Step::parts: return next_part()->wants();
    case Step::item_size: return kItemSizeBytes;
    case Step::name:
    case Step::item: return size_;
    case Step::end: break;
  }
  return 0;
}

std::expected<void, std::string> StateLoader::take(std::span<const std::byte> piece) {
  while (error_.empty() && !piece.empty()) {
    const std::size_t bytes = wants();
    if (bytes == 0) {
      error_ = "bytes behind the end of the state";
      break;
    }
    const std::size_t taken = std::min(bytes - part_.size(), piece.size());
    if (taken == bytes) {
      error_ = take_item(piece.first(taken));
    } else {
      part_.insert(part_.end(), piece.begin(), piece.begin() + static_cast<std::ptrdiff_t>(taken));
      if (part_.size() == bytes) {
        error_ = take_item(part_);
        part_.clear();
      }
    }
    piece = piece.subspan(taken);
  }
  if (!error_.empty()) return std::unexpected(error_);
  return {};
}

std::string StateLoader::take_item(std::span<const std::byte> item) {
  switch (step_) {
    case Step::header: return take_header(item.data());
    case Step::name: return take_name({reinterpret_cast<const char*>(item.data()), item.size()});
    case Step::parts: return take_part(item);
    case Step::item_size:
      size_ = io::load<std::uint32_t>(item.data());
      step_ = size_ == 0 ? Step::end : Step::item;
      return size_ > kMachineItemBytesMax ? "an item of a state machine that is larger than allowed" : "";
    case Step::item: return take_machine_item(item);
    case Step::end: break;
  }
  return "bytes behind the end of the state";
}

std::string StateLoader::take_header(const std::byte* at) {
  if (io::load<std::uint16_t>(at) != kVersion) return "state of an unknown version";
  size_ = io::load<std::uint32_t>(at + 4);
  const auto parts = io::load<std::uint16_t>(at + 2);
  const int of_base = (parts & kWithBase) != 0 ? kWithBase | kWithBaseIndex : 0;
  if ((parts & ~of_base) != (state_.cluster ? kWithCluster : 0) || size_ > kMachineNameBytesMax) {
    return "state of another kind of partition";
  }
  if (of_base != 0) state_.log.expect_base((parts & kWithBaseIndex) != 0);
  step_ = Step::name;
  return size_ == 0 ? take_name({}) : "";
}

std::string StateLoader::take_name(std::string_view saved) {
  step_ = Step::parts;
  machine_follows_ = !saved.empty();
  const std::string here = state_.machine ? state_.machine->name() : "";
  if (saved == here || passes_over_machine_) return "";
  refused_by_machine_ = true;
  return "it was saved with " + described(saved) + ", and this node is started with " + described(here) +
         ": start it with what it had";
}

std::string StateLoader::take_part(std::span<const std::byte> item) {
  if (const auto restored = next_part()->restore(Bytes::unowned(item)); !restored) return restored.error();
  if (next_part() == nullptr) step_ = machine_follows_ ? Step::item_size : Step::end;
  return "";
}

std::string StateLoader::take_machine_item(std::span<const std::byte> item) {
  step_ = Step::item_size;
  if (passes_over_machine_) return "";
  const auto restored = state_.machine->restore(Bytes::copy_of(item));
  if (restored) return "";
  refused_by_machine_ = true;
  return described(state_.machine->name()) + " refuses what was saved: " + restored.error();
}

std::expected<PartitionState, std::string> StateLoader::finish() {
  if (error_.empty() && step_ != Step::end) error_ = "state that was cut off";
  if (!error_.empty()) return std::unexpected(error_);
  error_ = "state that was taken already";
  return std::move(state_);
}

}  // namespace reel::node
