// DiskPatience: how long a leader bears it that its disk makes nothing durable. One whose disk hangs has to make room, and its
// heartbeats, which need no disk, must not hide that. But beside a heavy writer a single sync may take longer than an election
// timeout; a new leader's takes as long, and leadership would move again and again for nothing.
//
// So it follows this disk: twice as long as it lets others wait at times, which is what no more than one wait in a thousand
// exceeds, and one more that may be a mishap. Never less than what a fast disk gets, never more than a limit; a wait that reached
// the limit was a disk that hung, and says nothing of what is usual. What is remembered is halved every ten minutes.
//
// And only if others are better: if a quorum had something in half the time that this disk needs for it. Three disks that hang
// together are no reason to move.
//
// Reads may hang while nothing waits to be durable. So it also tells of a disk that has answered nothing at all for as long as the limit.
//
// Memory: two hundred bytes. Cost: O(1).
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "io/ports/time.h"
#include "node/client_message.h"
#include "node/types.h"

namespace reel::node {

class DiskPatience {
 public:
  // `least` is for a disk that is fast, whatever `most` says. Somebody calls look() at least every `heartbeat`; if much later,
  // this process, or its machine, stood still, and that is not the disk's fault.
  DiskPatience(io::Duration least, io::Duration most, io::Duration heartbeat);

  // What the journal says now: records up to `durable` are, out of those up to `last`. Neither ever falls.
  void look(io::Instant now, Lsn durable, Lsn last);
  // Something is committed that this disk does not hold, as of the last look(). Say it each time.
  void overtaken() { overtaken_at_ = std::min(overtaken_at_, looked_at_); }
  // Of all requests to the disk.
  void asked(std::size_t requests) { unanswered_ += requests; }
  void answered();

  // So long has nothing become durable, as of the last look(), although somebody waits for it.
  io::Duration waited() const { return waits_ ? looked_at_ - since_ : io::Duration{0}; }
  io::Duration patience() const { return patience_; }
  // It is at its end, and another leader would do better.
  bool is_lost() const { return waited() >= patience_ && overtaken_at_ - since_ <= waited() / 2; }
  // Nobody bears more, whatever was usual.
  bool is_at_its_limit() const { return waited() >= most_; }
  io::Duration silence() const { return silence_; }
  bool is_silent() const { return silence_ >= most_; }
  // Those that have ended, but for disks that hung.
  DiskWaits waits() const;

 private:
  // Of the nth: less than 2^n times 131 us.
  static constexpr std::size_t kLengths = 19;
  void remember(io::Duration wait);
  void decide();
  // What no more than so many of the waits exceed.
  io::Duration longest_but(std::uint64_t exceptions) const;
  std::uint64_t count() const;

  io::Duration least_;
  io::Duration most_;
  io::Duration heartbeat_;
  io::Duration patience_;
  std::array<std::uint32_t, kLengths> waits_of_{};
  io::Instant halved_at_;
  io::Instant looked_at_;
  io::Instant since_;  // when something became durable last, or the first one began to wait
  io::Instant overtaken_at_ = io::kNever;  // for the first time since then
  Lsn durable_;
  bool waits_ = false;
  std::size_t unanswered_ = 0;
  bool was_awaited_ = false;  // at the last look, and it has not answered since
  io::Duration silence_{};
};

}  // namespace reel::node
