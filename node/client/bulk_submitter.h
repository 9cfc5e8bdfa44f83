// BulkSubmitter: transactions that are made already, for any partitions, each with an outcome of its own, as pure logic. It is what
// `reel submit` does with a file. Each is one request, asked until it is answered; they may commit in any order.
//
// Invariants
// - A request id is the session and the transaction's place among those of its partition. So the same transactions under the same
//   session are the same requests, and whoever has crashed may submit them all again: each commits at most once.
// - "Never commits" is only said of what the lock rule has refused, or is burned in the log. A node that refuses a call speaks only for
//   that copy of it: limits and tokens are each node's own, and an earlier run may have sent one. So that request is resolved, like
//   one whose time is up.
// - No request falls behind the newest one by more than half of what a session remembers.
//
// Bounds: outstanding_max requests, each in one call at a time; an outcome at the latest kGrace after the deadline or the refusal,
// counted from the first pump() behind it.
//
// Cost: O(log outstanding) for each call.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "node/client/question.h"
#include "node/client/submitter.h"

namespace reel::client {

struct BulkPartition {
  Index opened;     // AppendCall::opened
  NodeId leader{};  // who is asked first; 0: unknown
};

struct BulkOptions {
  std::vector<NodeId> nodes;  // whom to ask; not empty
  SessionId session;
  std::map<GroupId, BulkPartition> partitions;
  std::uint32_t outstanding_max = 256;  // from 1 to kSessionWindow / 2
  Rares rare{};                         // none in production
};

class BulkSubmitter {
 public:
  // To resolve. Each silent node costs one Question::kCallTimeout of it, and up to three of seven may be.
  static constexpr io::Duration kGrace = io::seconds(10);

  explicit BulkSubmitter(BulkOptions options);

  // False: wait for outcomes first; or, if it is idle(), it is shut out.
  bool can_submit() const;
  // `group` is one of the options' partitions; `record` as log::append_record makes it.
  SubmitId submit(GroupId group, Bytes record, io::Instant deadline);
  // Of what was submitted last to this partition; something was.
  Sequence last_sequence(GroupId group) const { return last_sequences_.at(group); }

  // Sends what may be sent. Call once after submits, replies and wakes.
  void pump(const io::Now& now, Calls& out);
  // True if the call was this submitter's.
  bool on_reply(io::CallId call, const ClientReply& reply, const io::Now& now);
  bool on_failed(io::CallId call, const io::Now& now);
  // When pump() must be called again at the latest.
  io::Instant deadline() const { return due_.empty() ? io::kNever : due_.begin()->first; }
  // What has ended since the last time, in the order in which it ended. None is `vetoed`.
  std::vector<SubmitOutcome> take_outcomes() { return std::exchange(outcomes_, {}); }
  bool has_outcomes() const { return !outcomes_.empty(); }

  // Every outcome has been taken.
  bool idle() const { return requests_.empty() && outcomes_.empty(); }
  // Its token was refused, so it takes no more: each would only end as unknown.
  bool is_shut_out() const { return is_shut_out_; }

 private:
  struct Request {
    GroupId group;
    Sequence sequence;
    Question question;
    io::Instant due = io::kNever;
    std::optional<CallError> given_up{};  // why; since then the question is a resolve
  };

  Question question_of(SubmitId id, GroupId group, ClientCall body, io::Instant deadline) const;
  void wake_at(SubmitId id, Request& request, io::Instant time);
  Request* take_owner(io::CallId call, const io::Now& now);
  void ask(SubmitId id, Request& request, const io::Now& now, Calls& out);
  SubmitOutcome outcome_of(SubmitId id, const Request& request) const;

  BulkOptions options_;
  std::map<GroupId, Sequence> last_sequences_;
  SubmitId last_;
  std::map<SubmitId, Request> requests_;
  std::set<std::pair<io::Instant, SubmitId>> due_;
  std::map<io::CallId, SubmitId> owners_;
  std::vector<SubmitOutcome> outcomes_;
  bool is_shut_out_ = false;
};

}  // namespace reel::client
