#include "node/raft/identity_log.h"

#include <algorithm>

#include "io/ports/assert.h"

namespace reel::raft {

void IdentityLog::truncate(Index from) {
  REEL_ASSERT(from > base_.index && from <= last_index());
  items_.resize(head_ + (from.value - base_.index.value - 1));
}

void IdentityLog::forget_to(Index index) {
  const EntryId base = at(index).id();
  head_ += index.value - base_.index.value;
  base_ = base;
  if (head_ * 2 < items_.size()) return;
  const auto left = entries();
  items_ = std::vector(left.begin(), left.end());
  head_ = 0;
}

void IdentityLog::restart(EntryId base) {
  items_ = std::vector<EntryIdentity>();
  head_ = 0;
  base_ = base;
}

bool IdentityLog::operator==(const IdentityLog& other) const {
  return base_ == other.base_ && std::ranges::equal(entries(), other.entries());
}

}  // namespace reel::raft
