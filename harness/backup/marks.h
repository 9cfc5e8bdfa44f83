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
#include "harness/real/real_client.h"
#include "node/client/question.h"

namespace reel::harness {

struct Cut {
  Marks marks;
  // False: there was no moment at which all partitions but one stood still for some rounds. Then each partition
  // has all that clients had seen of it before they appended to one with a higher number. The other way round, what they did while
  // the marks were read may lack its cause.
  bool one_moment = false;
};

class MarkReader final : public io::Host {
 public:
  MarkReader(real::Loop& loop, RealClient& client) : loop_(loop), client_(client) {}

  // Looks for one moment for some seconds. Refuses (CommandError) when a partition gives no answer for a minute.
  [[nodiscard]] Cut read(const std::set<GroupId>& groups);

  void on_start() override {}
  void on_wake() override;
  void on_reply(io::CallId call, io::Parcel body) override;
  void on_call_failed(io::CallId call) override;

 private:
  using Answers = std::map<GroupId, client::Answer>;
  using CallTo = std::function<ClientCall(GroupId)>;

  std::optional<Marks> look(const std::set<GroupId>& groups, io::Duration span);
  // After which time they may be asked again.
  io::Duration pause(const std::set<GroupId>& groups, io::Duration length);
  Marks round(const std::set<GroupId>& groups);
  // Of each partition's leader. An error is the last one within `patience`.
  Answers ask(const std::set<GroupId>& groups, const CallTo& call, io::Duration patience);
  void pump(GroupId group);
  void send(GroupId group);
  io::Instant now() const { return client_.ports().clock.now().monotonic; }

  real::Loop& loop_;
  RealClient& client_;
  client::Calls calls_;
  std::map<GroupId, client::Question> questions_;  // without an answer yet
  std::map<io::CallId, GroupId> asked_;
  std::map<GroupId, std::size_t> leaders_;  // who answered last, by place among everyone()
  Answers answers_;
};

}  // namespace reel::harness
