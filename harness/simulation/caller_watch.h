// How the client library treats a cluster, as its calls show (oracle `conduct`). A client that hammers a node, or sits at a dead one,
// gets all its answers in the end. A *conversation* is a client's writes to one partition, its feed of one, or its reports as a member.
//
//   window    a request is in one call at a time, a partition has one feed; writes keep to their window, which is one call from a
//             failure to the next success, and to the size of a call
//   timeout   a silent call is given up when its time is over, and not before; that time doubles at most once in a round of all nodes,
//             and for each report whose answer took three quarters of it; a report's never exceeds the member's patience
//   pause     after a failure it doubles from backoff_min to backoff_max, less a jitter of up to a half; it is as long as an overloaded
//             node has asked for; the first hint may be followed without one
//   target    a hint is followed, a silent node is left, a leader that answers is kept
//   progress  while a submit is open and need not wait for its view, no longer than a pause goes by without a write under way. Its
//             deadline would end one that is forgotten, and with a true outcome
//   lease     a member reports once in a third of its patience, and has feeds only of shares that the last answer has left it, until
//             its patience from that report is over; never of one that it has released. A feed that follows one that was given up
//             may stay open beyond the patience. The leader's side is in coordinator_watch.h
//
// A client is judged by its own clock. Time in which it had asked to be woken, and was not, does not count against it.
//
// Cost: O(open calls) for a call and for a turn.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "harness/simulation/workloads/operation_count.h"
#include "io/ports/service.h"
#include "io/ports/time.h"
#include "node/client_message.h"

namespace reel::harness {

// Of a conversation: what the library's options of these names say.
struct Pace {
  io::Duration call_timeout{};
  io::Duration backoff_min{};
  io::Duration backoff_max{};
  std::uint32_t calls_in_flight_max = 1;
  std::uint32_t call_transactions_max = 0;
  std::uint32_t call_bytes_max = 0;
};

// What one client is held to. Without a pace a conversation has one rule: nothing is in two calls at once.
struct Conduct {
  std::size_t nodes = 1;
  std::optional<Pace> writes{};
  std::optional<Pace> feeds{};
  std::optional<Pace> reports{};
  io::Duration patience{};  // of one that reports
  // Of one that submits to the only partition that it reads. The count outlives the watch.
  const OperationCount* submits = nullptr;
  io::Duration retry_max{};
};

// Of one life of one client.
class CallerWatch {
 public:
  explicit CallerWatch(const Conduct& conduct) : conduct_(conduct) {}

  // Before the client hears of anything. `alarm`: when it has asked to be woken.
  void on_turn(io::Instant now, io::Instant alarm);
  // Time may have passed since the turn began.
  void on_call(io::Instant now, io::CallId id, NodeId to, const ClientCall& body);
  // nullptr: the call failed.
  void on_reply(io::CallId id, const ClientReply* reply);
  void on_cancel(io::Instant now, io::CallId id);
  void on_turn_end(io::Instant now) { now_ = now; }

  // The first thing that was wrong; nullptr: nothing.
  const char* complaint() const { return complaint_; }

 private:
  static constexpr io::Instant kLongAgo{INT64_MIN};

  enum class Topic : std::uint8_t { writes, feed, reports };
  // What a call is about: sequences of a session, or a member.
  struct Subject {
    SessionId session{};
    Sequence first{};
    std::uint32_t count = 0;  // 0: it is no append
    MemberId member{};
    bool leaves = false;
    bool operator==(const Subject&) const = default;
  };
  // Of the next call of a conversation.
  struct Expectation {
    NodeId to{};      // 0: anybody,
    NodeId not_to{};  // but this one
    io::Instant not_before = kLongAgo;
    io::Instant due = io::kNever;  // if it repeats `failed`
    Subject failed{};
  };
  struct Conversation {
    Topic topic{};
    GroupId group{};
    std::optional<Pace> pace{};
    Subject last{};
    Expectation next{};
    bool is_confirmed = false;   // a call has succeeded since the last failure
    bool is_unanswered = false;  // since a call was given up
    // Since the last success. Calls that were under way together may count as one failure, or each.
    std::uint32_t failures_min = 0;
    std::uint32_t failures_max = 0;
    std::uint32_t given_up = 0;      // calls, ever
    std::uint32_t just_in_time = 0;  // reports, ever
    std::uint64_t failed_in = 0;     // the turn of the last failure
  };
  struct Call {
    io::CallId id;
    NodeId to;
    Conversation* conversation = nullptr;
    Subject subject;
    std::uint64_t turn = 0;
    io::Instant made_at;
    io::Instant expires_min = io::kNever;
    io::Instant expires_max = io::kNever;
  };

  Conversation* conversation_of(const ClientCall& body);
  Conversation* conversation_of(io::CallId id) const;
  static Subject subject_of(const ClientCall& body);
  void check_window(const Call& call);
  void check_expectation(const Call& call);
  void check_progress(io::Instant alarm);
  void check_lease(GroupId read, io::Instant until);
  std::optional<Call> end(io::CallId id);
  void failed(const Call& call, const CallError* error);
  void complain_if(bool wrong, const char* sentence);

  Conduct conduct_;
  std::map<std::pair<Topic, GroupId>, Conversation> conversations_;
  std::vector<Call> open_;  // the oldest first
  std::vector<ReaderShare> shares_;
  std::map<GroupId, Epoch> released_;
  io::Instant lease_end_ = kLongAgo;
  TxnId viewed_;                          // all before are applied
  TxnId needed_;                          // all before may have refused a submit
  io::Instant put_off_until_ = kLongAgo;  // by a node
  io::Instant write_due_ = io::kNever;
  std::uint64_t turn_ = 0;
  io::Instant now_ = kLongAgo;
  io::Instant idle_until_ = kLongAgo;  // of its own will
  const char* complaint_ = nullptr;
};

}  // namespace reel::harness
