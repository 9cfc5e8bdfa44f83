// Coordinator: partition 0's leader as the cluster's: takes calls about partitions, their history and reader groups, says what is
// to be proposed, and answers when that is applied. It notices members that fell silent and partitions that are not released,
// on the leader's own clock, and has both decided by the log. On a follower it only applies.
//
// Invariants
// - Every call is answered once: when its command is applied, when it turns out to need none, or as "not the leader" when
//   leadership ends. Any of them may be repeated (cluster_state.h).
// - Whatever is answered is applied here, so it is committed. What says nothing new is answered without the log, but only
//   when the host has confirmed that this node still leads (ReadIndex): a deposed leader would show a member its past.
// - While this node leads, each member's silence is watched from when it is applied at the latest: one whose only word was a
//   delayed copy of its joining is put out like any other.
// - A member is put out only after its leader has not heard of it for its whole patience; a new leader begins to count
//   anew.
// - So an answer is a lease, for the member's patience from when its call arrived. Between the decision to put a member out, or to
//   take a share from it, and that being applied, the member gets none: it is told to ask again.
// - A partition that another member waits for goes to it at the latest when its owner's patience has passed since the
//   leader noticed.
//
// Bounds: kWaitingCallsMax calls wait; one entry carries kEntryCommandsMax commands of kEntryBytes.
// Cost: O(log members) a call; an alarm per member or partition that is late; O(those partitions) an entry.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "io/ports/time.h"
#include "node/client_message.h"
#include "node/cluster/cluster_state.h"
#include "node/rare.h"

namespace reel::cluster {

struct Answer {
  io::CallId call;
  ClientReply body;
};
using Answers = std::vector<Answer>;

struct LowWater {
  GroupId group;
  TxnId next;
  bool operator==(const LowWater&) const = default;
};

class Coordinator {
 public:
  static constexpr std::size_t kWaitingCallsMax = 16384;
  static constexpr std::size_t kEntryCommandsMax = 1024;
  static constexpr std::size_t kEntryBytes = 512u << 10;

  // `partitions` were there when the node booted; up to `partitions_max` may be created.
  Coordinator(std::uint32_t partitions, std::uint32_t partitions_max, const Rares& rare = {})
      : booted_with_(partitions), partitions_max_(partitions_max), rare_(rare) {}

  const ClusterState& state() const { return state_; }
  std::uint32_t partitions() const;

  // ---- every node
  std::expected<void, std::string_view> apply(std::span<const std::byte> payload);
  // Goes on from a state that was loaded, in place of the entries it stands for. Requires !leads().
  void install(ClusterState state);

  // ---- the leader. Calls come while this node leads; those that come before lead() wait for it.
  // True: nothing has to be proposed; the host confirms its leadership and calls answer() for it.
  [[nodiscard]] bool on_call(io::CallId call, const ClientCall& body, const io::Now& now, Answers& out);
  // Of a well-formed call, as of what is applied.
  ClientReply answer(const ClientCall& body) const;
  // A member reports on a partition that is not its own any more, or not in that epoch: it will not count. For marks.
  bool speaks_of_a_lost_share(const ClientCall& body) const;
  // Leads, and all that was inherited is applied.
  void lead(const io::Now& now);
  bool leads() const { return leads_; }
  // Leadership ended: nothing more is proposed, and whoever waits is told.
  void follow(Answers& out);
  void on_cancelled(std::span<const io::CallId> calls);  // in order
  // That wait for their answers. O(commands that are not proposed yet).
  std::size_t calls() const;
  // What is before these transactions is to be dropped, if no reader group needs it. Nothing happens while earlier marks wait
  // to be proposed: then it is said again.
  void raise_low_water(const std::vector<LowWater>& marks);
  // Who needs history that is to go by its limits, as this node sees it: for answers. Empty: nobody.
  void set_need(GroupId group, std::string who);
  std::string need_of(GroupId group) const;
  void forget_needs() { needs_.clear(); }
  // Puts out who is late. Call before has_commands().
  void wake(const io::Now& now);
  io::Instant deadline() const;
  bool has_commands() const { return leads_ && !queue_.empty(); }
  // The payload of the entry `index`, which must be proposed; empty if nothing is to be said. Partitions that it creates
  // begin with `configuration`.
  std::vector<std::byte> take_entry(Index index, const raft::Configuration& configuration);
  // Answers whose command is applied.
  void answer_applied(Index applied, Answers& out);

 private:
  struct MemberKey {
    std::string name;
    MemberId member;
    auto operator<=>(const MemberKey&) const = default;
  };
  struct ShareKey {
    std::string name;
    GroupId group;
    Epoch epoch;
    MemberId heir;  // whoever waits next does so for as long again
    auto operator<=>(const ShareKey&) const = default;
  };
  // Alarms by key and by time.
  template <class Key>
  class Alarms {
   public:
    void set(const Key& key, io::Instant at) {
      clear(key);
      at_[key] = at;
      by_time_.emplace(at, key);
    }
    void clear(const Key& key) {
      const auto it = at_.find(key);
      if (it == at_.end()) return;
      by_time_.erase({it->second, key});
      at_.erase(it);
    }
    template <class Predicate>
    void clear_if(const Predicate& is_void) {
      std::erase_if(at_, [&](const auto& alarm) {
        return is_void(alarm.first) && by_time_.erase({alarm.second, alarm.first}) > 0;
      });
    }
    bool has(const Key& key) const { return at_.contains(key); }
    io::Instant first() const { return by_time_.empty() ? io::kNever : by_time_.begin()->first; }
    std::optional<Key> take_due(io::Instant now) {
      if (first() > now) return std::nullopt;
      Key key = by_time_.begin()->second;
      clear(key);
      return key;
    }
    void clear() {
      at_.clear();
      by_time_.clear();
    }

   private:
    std::map<Key, io::Instant> at_;
    std::set<std::pair<io::Instant, Key>> by_time_;
  };
  struct Queued {
    io::CallId call;
    std::variant<ClientCall, Command> what;  // a command is the leader's own
    std::optional<MemberKey> loser{};        // whom that takes something from
  };
  struct Waiter {
    io::CallId call;
    ClientCall body;
  };

  void hear(const ReaderGroupCall& call, const io::Now& now);
  void watch_releases(const io::Now& now);
  // nullptr: that heir waits for it no more.
  const ReaderGroup::Share* awaited(const ShareKey& key) const;
  void take_from(const MemberKey& loser, Command command);
  bool says_something_new(const ClientCall& body) const;
  ClientReply retention_of(GroupId wanted) const;
  Command command_of(const ClientCall& body, const raft::Configuration& configuration) const;

  std::uint32_t booted_with_;
  std::uint32_t partitions_max_;
  Rares rare_;
  ClusterState state_;

  bool leads_ = false;
  bool changed_ = false;  // something was applied since releases were looked at
  std::deque<Queued> queue_;
  std::multimap<Index, Waiter> waiters_;
  Alarms<MemberKey> silences_;
  std::vector<MemberKey> joined_;  // applied since the last wake()
  Alarms<ShareKey> releases_;
  std::multiset<MemberKey> losers_;  // of commands that are queued, or proposed and not applied
  std::deque<std::pair<Index, MemberKey>> losses_;  // those that are proposed, in order
  std::map<GroupId, std::string> needs_;            // none is empty
};

}  // namespace reel::cluster
