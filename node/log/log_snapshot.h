// A partition's log state as bytes, and back. A saver and a loader go item by item, so that whoever calls them stops
// whenever enough is done; node/state_snapshot.h cuts the items into pieces. All integers are little-endian.
//
//   header    0  u64 applied       8  u64 next id      16  u64 last time     24  u64 digest
//            32  u64 floor of the sessions             40  u64 floor of the locks
//            48  u64 session expiry                    56  u64 digest of the runs that had to make room
//            64  u32 sessions max  68  u32 runs max    72  u32 lock keys max
//            76  u32 sessions      80  u32 runs        84  u32 keys
//            88  u64 first id      96  u64 time of its base; not there if the log has none: whoever keeps the bytes knows
//           104  u64 index of its base; likewise
//   sessions, the one that was used longest ago first, each
//             0  u64 high          8  u64 low          16  u64 time of its last use
//            24  u64 index of that 32  u64 floor       40  u32 runs = n        44  u32 zero
//     n runs  0  u64 first         8  u32 count        12  u32 flags (1 burned)
//            16  u64 id           24  u64 time
//   keys, the one that was changed longest ago first, each
//             0  u64 low           8  u64 high         16  u64 id
//
// Equal states give equal bytes: nothing depends on where things lie in memory. What loads obeys every invariant of
// sessions.h and locks.h, and the limits of a state are part of it: one with others is refused.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <span>
#include <string_view>
#include <vector>

#include "node/log/log_state.h"

namespace reel::log {

// The state must stand still, and stay, until all is written.
class LogSaver {
 public:
  explicit LogSaver(const LogState& state);

  // Of all items together. O(1).
  std::uint64_t bytes() const;
  bool done() const;
  // Appends the next item, 112 bytes at most. O(1). Requires !done().
  void write(std::vector<std::byte>& out);

 private:
  void write_header(std::vector<std::byte>& out);
  void write_run(std::vector<std::byte>& out);
  void write_session(std::vector<std::byte>& out);
  void write_key(std::vector<std::byte>& out);

  const LogState& state_;
  bool begun_ = false;
  std::list<SessionTable::Use>::const_iterator use_;  // the next session
  const Session* session_ = nullptr;                  // whose runs are being written
  std::size_t run_ = 0;
  LockTable::Slot key_ = 0;
};

class LogLoader {
 public:
  explicit LogLoader(const LogOptions& options) : options_(options), state_(options) {}

  // The log has a base. Before the first item.
  void expect_base(bool with_index);
  // Bytes of the next item; 0: the state is whole.
  std::size_t wants() const;
  // Takes exactly that. What is wrong with it; empty for nothing, else the loader is of no more use. O(log sessions).
  [[nodiscard]] std::string_view take(std::span<const std::byte> item);
  // Requires wants() == 0.
  LogState finish();

 private:
  std::string_view take_header(const std::byte* at);
  std::string_view take_base(const std::byte* at);
  std::string_view take_session(const std::byte* at);
  std::string_view take_run(const std::byte* at);
  std::string_view take_key(const std::byte* at);

  LogOptions options_;
  LogState state_;
  std::size_t base_bytes_ = 0;
  bool begun_ = false;
  // Still to come.
  std::uint32_t sessions_ = 0;
  std::uint32_t runs_ = 0;
  std::uint32_t keys_ = 0;
  std::uint32_t runs_of_session_ = 0;
  SessionTable::Kept* session_ = nullptr;  // the last one
  TxnId key_id_;                           // of the last key
};

}  // namespace reel::log
