// The state machine of a log partition: what the committed entries, applied in order, amount to. A pure function of
// them: every node that applied the same prefix holds the same state, and the same digest.
//
// apply() never refuses (design.md §11): ids, times and duplicates were decided by the leader and stand in the entry;
// here they are asserted. Cost: O(sections) per entry, and O(locks) for transactions that change keys; others are not
// walked.
//
// A state can be written out and read back (log_snapshot.h), and then goes on as the original would. Only where the
// transactions lie is not in it: that is known of what was applied since, and as far back as the log itself goes.
//
// A log that was restored begins with a base (record.h). Clients know by which index they drew a session, and those of the log that
// was copied say nothing here: it had more entries. So sessions count from base_index(), which is beyond them all, and one of that log
// is never taken for new once it was dropped.
//
// A base may also stand for transactions that nobody has any more. What they did is not known:
// - whoever is based on something before the last of them is stale, since their locks are forgotten;
// - a session that they may have used is expired, whatever follows of it, since it may have more outcomes than are told.
#pragma once

#include <deque>
#include <expected>
#include <memory>
#include <optional>
#include <string_view>

#include "node/built_in_machine.h"
#include "node/log/locks.h"
#include "node/log/record.h"
#include "node/log/sessions.h"
#include "node/types.h"

namespace reel::log {

// Part of the state machine: the same on every node of a cluster, for ever.
struct LogOptions {
  std::uint32_t lock_keys_max = 1u << 20;
  SessionLimits sessions;
  std::uint64_t secret = 0;  // as in LockTable; of one life, and no part of the state
};

class LogLoader;

class LogState final : public node::BuiltInMachine {
 public:
  explicit LogState(const LogOptions& options = {})
      : options_(options), sessions_(options.sessions), locks_(options.lock_keys_max, options.secret) {}

  std::string name() const override { return "log 1"; }
  // Entries must come in order of index, starting behind `applied()`. An unreadable payload is an error: the
  // host stops the group.
  std::expected<void, std::string_view> apply(const EntryIdentity& identity,
                                              std::span<const std::byte> payload) override;
  Snapshot snapshot() const override;
  std::uint64_t snapshot_bytes_max() const override;
  std::expected<void, std::string> restore(const Bytes& item) override;
  std::size_t wants() override;
  // What is to be restored has a base: for whoever cuts it by wants(), before the first item.
  void expect_base(bool with_index);

  Index applied() const { return applied_; }
  // What a client that draws a session now is to say of it (AppendCall::opened): applied(), unless the log has a base.
  Index session_index() const { return session_index(applied_); }
  TxnId next_id() const { return next_id_; }              // the high-water mark
  std::uint64_t last_time() const { return last_time_; }  // of the newest entry or transaction; 0 for none
  // Of the whole state, as a chain: equal states have equal digests, and one differing step makes all later differ.
  std::uint64_t digest() const { return digest_; }
  const SessionTable& sessions() const { return sessions_; }
  const LockTable& locks() const { return locks_; }

  // {}: the log was not restored.
  const Base& base() const { return base_; }
  Index base_index() const { return base_.index == Index() ? Index(base_.time / 1000) : base_.index; }
  // The first transaction that entry_of() can place; next_id() if there is none.
  TxnId first_id() const { return steps_.empty() ? next_id_ : steps_.front().first; }
  // The applied entry that holds transaction `id`. Requires first_id() <= id < next_id(). O(log entries).
  Index entry_of(TxnId id) const;
  // The first transaction whose commit time is `time` or later; next_id() if there is none. nullopt if it may be one before
  // first_id(): if it is not, it is first_id(). O(log entries).
  std::optional<TxnId> first_at(std::uint64_t time) const;
  // The log begins with entry `first` now: forgets where the transactions before it lie. Amortised O(1).
  void forget_before(Index first);

 private:
  friend class LogSaver;
  friend class LogLoader;

  std::string_view take(std::span<const std::byte> bytes) override;
  LogLoader& loader();
  void begin_at(const Base& base);
  [[nodiscard]] bool change_keys(const SectionView& section, TxnId first);
  Index session_index(Index applied) const { return applied + base_index().value; }

  struct Step {
    Index index;
    TxnId first;
    std::uint64_t time;  // of `first`; both count up with each transaction of the entry
  };
  LogOptions options_;
  std::shared_ptr<LogLoader> loader_;  // while it is restored
  bool restored_ = false;
  Index applied_;
  TxnId next_id_;
  std::uint64_t last_time_ = 0;
  std::uint64_t digest_ = 0;
  Base base_;
  SessionTable sessions_;
  LockTable locks_;
  std::deque<Step> steps_;            // entries with transactions, by index, by id and by time
  std::uint64_t forgotten_time_ = 0;  // no transaction before first_id() is later than this
};

}  // namespace reel::log
