// Asks a running cluster for the high-water marks of its partitions, of one moment if it can be found (one_moment.h).
//
// A cluster that many write to never stands still for some rounds by itself. So after a short look all partitions are asked to pause
// their commits, for some milliseconds at first, and for longer if that was not enough. Nothing rests on it: a partition whose leader
// changes, or does not know how to pause, goes on, and the rounds tell.
#pragma once

#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "harness/backup/one_moment.h"
#include "harness/process/blocking_calls.h"

namespace reel::harness {

struct Cut {
  Marks marks;
  // False: there was no moment at which all partitions but one stood still for some rounds. Then each partition
  // has all that clients had seen of it before they appended to one with a higher number. The other way round, what they did while
  // the marks were read may lack its cause.
  bool one_moment = false;
};

class MarkReader {
 public:
  explicit MarkReader(BlockingCalls& calls) : calls_(calls) {}

  // Looks for one moment for some seconds. Refuses (CommandError) when a partition gives no answer for a minute, or
  // the token is refused.
  [[nodiscard]] Cut read(const std::set<GroupId>& groups);

 private:
  using Answers = std::map<GroupId, client::Answer>;
  using CallTo = std::function<ClientCall(GroupId)>;

  std::optional<Marks> look(const std::set<GroupId>& groups, io::Duration span);
  // After which time they may be asked again.
  io::Duration pause(const std::set<GroupId>& groups, io::Duration length);
  Marks round(const std::set<GroupId>& groups);
  // Of each partition's leader. An error is the last one within `patience`; a token that is refused ends the command.
  Answers ask(const std::set<GroupId>& groups, const CallTo& call, io::Duration patience);
  io::Instant now() const { return calls_.now().monotonic; }

  BlockingCalls& calls_;
  std::map<GroupId, std::size_t> leaders_;  // who answered last, by place among the nodes
};

}  // namespace reel::harness
