// The identities of a log's entries, which may begin behind a snapshot (Raft §7). Contiguous; indexes are those of the
// entries. It is a value: two logs with the same base and entries are equal, however they came about.
//
// Forgetting the front costs O(1) an entry, amortised: the memory is given back when half of it is forgotten.
#pragma once

#include <cstddef>
#include <span>
#include <utility>
#include <vector>

#include "io/ports/assert.h"
#include "node/types.h"

namespace reel::raft {

class IdentityLog {
 public:
  IdentityLog() = default;
  // The entries behind `base`, in order. {0, 0}: the log begins at index 1.
  IdentityLog(EntryId base, std::vector<EntryIdentity> entries) : base_(base), items_(std::move(entries)) {}

  // The entry before the first: the last one that a snapshot stands for.
  EntryId base() const { return base_; }
  Index last_index() const { return base_.index + size(); }
  EntryId last_id() const { return empty() ? base_ : items_.back().id(); }
  bool empty() const { return head_ == items_.size(); }
  std::size_t size() const { return items_.size() - head_; }
  // Requires base().index < index <= last_index().
  const EntryIdentity& at(Index index) const {
    REEL_CHECK(index > base_.index && index <= last_index());
    return items_[head_ + (index.value - base_.index.value - 1)];
  }
  std::span<const EntryIdentity> entries() const { return std::span(items_).subspan(head_); }

  void push_back(const EntryIdentity& entry) { items_.push_back(entry); }
  // Cuts everything from here on. Requires base().index < from.
  void truncate(Index from);
  // The log begins behind this entry of its own.
  void forget_to(Index index);
  // Nothing is left but a new beginning.
  void restart(EntryId base);

  bool operator==(const IdentityLog& other) const;

 private:
  EntryId base_;
  std::vector<EntryIdentity> items_;  // the log is [head_, end)
  std::size_t head_ = 0;
};

// An entry of the own log whose identity is known and whose body cannot be read.
struct Fault {
  Index index;
  // Its body never became whole, so that it was perhaps never acknowledged; else it was, and is damaged since.
  bool undecided = false;
  bool operator==(const Fault&) const = default;
};

}  // namespace reel::raft
